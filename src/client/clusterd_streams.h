/* libclusterd: data between programs. What one program publishes goes straight to those that have subscribed, over a connection between
 * the two; nodes only say where. What clusterd.h says of threads, errors, time, memory and callbacks holds here, too.
 *
 * Messages have a time, a number that the publisher gives: all of one time are an epoch. The frontier says what is complete: nothing more
 * comes with a time before it. A subscriber is shown all of an epoch or none of it.
 *
 * Streams outlive nodes: while none can be reached, what is connected goes on, and connects again where it was.
 *
 * Connections use TLS 1.3. For a topic that is found through the cluster, the two sides get their keys from their nodes, and may have
 * different tokens or none. With `unlisted` or a fixed `address` both need the same token (`token` of the client); without one they
 * are not authenticated, and must be on one machine. */
#ifndef CLUSTERD_STREAMS_H
#define CLUSTERD_STREAMS_H

#include <clusterd.h>

#ifdef __cplusplus
extern "C" {
#endif

#define CLUSTERD_TIME_END UINT64_MAX /* a frontier: nothing more comes at all */
#define CLUSTERD_FROM_NOW UINT64_MAX
#define CLUSTERD_MESSAGE_MAX (16u << 20) /* bytes of a message, an item, a request or an answer of a service */

/* What becomes of a subscriber that cannot keep up, when more than `queue_size` waits for it. DROP and DISCONNECT do not
 * count the largest message or commit of a collection that waits, if that has 64 KiB or more. */
enum clusterd_slow {
	CLUSTERD_SLOW_BLOCK = 0,     /* the publisher waits for it: nothing can be sent (CLUSTERD_ERR_BUSY) */
	CLUSTERD_SLOW_DROP = 1,      /* it misses epochs, whole ones, and is told which; of a collection it gets the state again */
	CLUSTERD_SLOW_DISCONNECT = 2 /* it is disconnected; it may come back */
};

struct clusterd_publisher_news {
	size_t subscribers;
	bool ready;                         /* what could not be sent can be sent now */
	bool listed;                        /* that it is published is known to the cluster now */
	const struct clusterd_error *error; /* NULL, or why it is not known; it goes on trying, and the subscribers that it has stay.
	                                       CLUSTERD_ERR_EXISTS: another one publishes it */
};
/* Something of this has changed, or how many subscribers there are. */
typedef void clusterd_publisher_told(void *context, const struct clusterd_publisher_news *news);

struct clusterd_publisher_options {
	size_t size;
	const char *topic;     /* its name, of up to 200 bytes */
	const char *schema;    /* what its messages are, as text. NULL: "" */
	uint32_t partition;    /* which of … */
	uint32_t partitions;   /* … so many parts; 0: it is not divided */
	bool unlisted;         /* the cluster is not told: subscribers have to know the address */
	uint64_t allocation;   /* the task that publishes. 0: that in CLUSTERD_ALLOCATION, if the cluster has it */
	const char *listen;    /* HOST:PORT, port 0: a free one. NULL: as clusterd_reachable_find says; with `unlisted`, loopback */
	const char *advertise; /* HOST or HOST:PORT, as subscribers reach it. NULL: as it listens */
	int slow;              /* enum clusterd_slow */
	size_t queue_size;     /* bytes that may wait for a subscriber; what waits is in memory once for all. 0: 4 MiB */
	size_t kept_size;      /* bytes that are kept though all have them, for who comes back or asks for earlier epochs. 0: none */
	uint32_t subscribers_max; /* 0: 1000 */
	uint64_t life;         /* 0: epochs begin anew with this publisher. Else a number that names the run of epochs: who continues it
	                          says the same one, and subscribers go on behind the last epoch that they have seen. They have missed the
	                          epochs before this publisher's lowest one, unless it first advances to an earlier epoch. A collection
	                          ignores this option */
	clusterd_publisher_told *told; /* may be NULL */
	void *context;
	bool drop_unreachable; /* drop a subscriber once its session has expired and its machine does not answer, without waiting for TCP
	                          to give up. It misses messages if it returns. Not with `unlisted` */
	uint64_t flags;        /* 0 or CLUSTERD_WHOLE_EPOCHS */
};
/* The program sends each epoch at once, and limits its size. With DROP and DISCONNECT, an epoch then counts like one large message. */
#define CLUSTERD_WHOLE_EPOCHS 1u
#define CLUSTERD_PUBLISHER_OPTIONS \
	{sizeof(struct clusterd_publisher_options), NULL, NULL, 0, 0, false, 0, NULL, NULL, 0, 0, 0, 0, 0, NULL, NULL, false, 0}

struct clusterd_publisher;

/* A value for the option `listen` of a publisher or service that other machines can reach: the address of a node on this machine, with
 * a free port. It is for clusterd_free. Blocks. CLUSTERD_ERR_IO: all of the client's nodes are on other machines or networks. */
int clusterd_reachable_address(struct clusterd_client *client, char **ret_listen, int timeout_ms, struct clusterd_error *error);
/* The same, but it also works behind NAT. The values for `listen` and `advertise` are for clusterd_free, and the second may be NULL.
 * `ret_warning` gets NULL, or a constant text that says why other machines cannot connect all the same. */
int clusterd_reachable_find(struct clusterd_client *client, char **ret_listen, char **ret_advertise, const char **ret_warning,
                            int timeout_ms, struct clusterd_error *error);

/* Listens, and begins to list the name, without blocking. `told` and clusterd_publisher_flush report the outcome.
 * CLUSTERD_ERR_INVALID, CLUSTERD_ERR_LIMIT; CLUSTERD_ERR_IO: it cannot listen there; CLUSTERD_ERR_DENIED: it
 * would listen to other machines, is unlisted, and the client has no token. */
int clusterd_publisher_create(struct clusterd_client *client, const struct clusterd_publisher_options *options,
                              struct clusterd_publisher **ret_publisher, struct clusterd_error *error);
/* Messages that have not been delivered are lost: see clusterd_publisher_finish. Its name is given back, and nobody waits
 * for that: see clusterd_publisher_withdraw. */
void clusterd_publisher_destroy(struct clusterd_publisher *publisher);
/* Where it is reached. Without `listen`, this is a loopback address until it is listed; that address stays valid. */
const char *clusterd_publisher_address(const struct clusterd_publisher *publisher);
/* Once it is listed: NULL, or the warning of clusterd_reachable_find about its default address. */
const char *clusterd_publisher_warning(const struct clusterd_publisher *publisher);
/* One more message of an epoch that is not complete. It goes out with the next dispatch, or when many have come together.
 * CLUSTERD_ERR_BUSY: not now, see clusterd_publisher_wait; CLUSTERD_ERR_LIMIT: it is too large; CLUSTERD_ERR_INVALID: the epoch is
 * complete. */
int clusterd_publisher_send(struct clusterd_publisher *publisher, uint64_t time, const void *data, size_t size,
                            struct clusterd_error *error);
/* All epochs before `frontier` are complete. CLUSTERD_TIME_END: it was all. CLUSTERD_ERR_INVALID: the frontier is beyond that. */
int clusterd_publisher_advance(struct clusterd_publisher *publisher, uint64_t frontier, struct clusterd_error *error);
/* Blocks until something can be sent. With CLUSTERD_SLOW_BLOCK, a full queue waits for the name to be listed. Errors as below. */
int clusterd_publisher_wait(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error);
/* Blocks until the system has taken all for each subscriber that is there. The first flush also waits until the name is listed, and
 * then for at most 5 s until the subscribers that were waiting for the topic have connected. CLUSTERD_ERR_TIMEOUT, or why the name
 * was never listed: CLUSTERD_ERR_EXISTS if it is still taken at the timeout, CLUSTERD_ERR_IO if this machine has no node. */
int clusterd_publisher_flush(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error);
/* Ends the stream, and flushes. With CLUSTERD_SLOW_BLOCK it then blocks until each subscriber has left, or its machine has acknowledged
 * everything. CLUSTERD_ERR_IO: a subscriber was dropped meanwhile, because its machine stopped answering; CLUSTERD_ERR_TIMEOUT. */
int clusterd_publisher_finish(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error);
/* How many subscribers were dropped so far because their machines stopped answering. `told` is called when it grows. */
uint64_t clusterd_publisher_unreachable(const struct clusterd_publisher *publisher);
/* Blocks to ask whether another publisher has taken the name, of which `told` may not have heard yet. false also without an answer. */
bool clusterd_publisher_is_replaced(struct clusterd_publisher *publisher, int timeout_ms);
/* Gives its name back permanently, and blocks until another one can publish it; its subscribers stay until one does. After an error
 * (CLUSTERD_ERR_TIMEOUT) the name may be taken for ten more seconds in which the cluster has a leader. */
int clusterd_publisher_withdraw(struct clusterd_publisher *publisher, int timeout_ms, struct clusterd_error *error);

struct clusterd_publisher_figures {
	size_t size;
	size_t subscribers;
	size_t memory;      /* bytes of what waits or is kept */
	size_t waits;       /* bytes, for the subscriber for which most waits */
	uint64_t dropped;   /* times that one had to miss something */
	uint64_t disconnected; /* because they were slow */
	uint64_t admitted;  /* subscribers so far, including those that have left, such as readers of a state */
	size_t absent;      /* subscribers that were waiting for the topic, and have not connected within 5 s */
};
#define CLUSTERD_PUBLISHER_FIGURES {sizeof(struct clusterd_publisher_figures), 0, 0, 0, 0, 0, 0, 0}
void clusterd_publisher_figures(const struct clusterd_publisher *publisher, struct clusterd_publisher_figures *figures);

/* A message; or an item of a collection, `count` more of it (or less). */
struct clusterd_message {
	uint64_t time;
	const void *data;
	size_t size;
	int64_t count;  /* of a stream: 1 */
	uint32_t part;  /* of the topic */
	bool state;     /* of a collection: there are so many; else it is a change */
};

typedef void clusterd_message_came(void *context, const struct clusterd_message *message);

enum clusterd_subscriber_event {
	CLUSTERD_SUBSCRIBER_CONNECTED = 1,
	CLUSTERD_SUBSCRIBER_LOST,      /* `error` says why; it goes on trying */
	CLUSTERD_SUBSCRIBER_FRONTIER,  /* all that is before `from` is complete, in all parts; CLUSTERD_TIME_END: it was all */
	CLUSTERD_SUBSCRIBER_MISSED,    /* the epochs `from` ≤ time < `to` of this part were not shown, and will not be */
	CLUSTERD_SUBSCRIBER_RESTARTED, /* this part has a new publisher, with its own times; the old one's from `from` on may be missing,
	                                  unless `to` is CLUSTERD_TIME_END: the old one had ended its stream */
	CLUSTERD_SUBSCRIBER_RESET,     /* of a collection: forget this part; the state comes again, whole with the next frontier */
	CLUSTERD_SUBSCRIBER_FAILED     /* for good, as `error` says: destroy it, there or later */
};
struct clusterd_subscriber_news {
	int event; /* enum clusterd_subscriber_event */
	uint32_t part;
	uint64_t from;
	uint64_t to;
	const struct clusterd_error *error;
};
typedef void clusterd_subscriber_told(void *context, const struct clusterd_subscriber_news *news);

/* What is wanted of a collection. */
enum clusterd_wanted {
	CLUSTERD_STATE_AND_CHANGES = 0,
	CLUSTERD_STATE = 1,  /* and then the end */
	CLUSTERD_CHANGES = 2
};

struct clusterd_subscriber_options {
	size_t size;
	const char *topic;     /* all of it; "t.3": this part */
	const char *schema;    /* it must have; NULL: any */
	const char *address;   /* where the publisher is, when the cluster is not to be asked; NULL: ask it */
	bool collection;
	int wanted;            /* enum clusterd_wanted */
	bool keeper;           /* `topic` is a keeper: one of its workers is used, another one each time */
	bool wait;             /* for the topic to be there; else CLUSTERD_ERR_NOT_FOUND when it is not */
	uint64_t from;         /* the first epoch; CLUSTERD_FROM_NOW: the first one that begins from now on, which is the very
	                          first of a publisher that starts later */
	size_t held_max;       /* bytes of epochs that are not complete; of more, epochs are missed. 0: 64 MiB */
	clusterd_message_came *came;
	clusterd_subscriber_told *told; /* may be NULL */
	void *context;
	uint64_t life;         /* `from` counts the epochs of this clusterd_subscriber_life. Any other publisher is reported as RESTARTED,
	                          and read from its first epoch. A `from` above 0 requires it. */
	/* May be NULL. It is called when the state of a part, which RESET has announced, has arrived in full. */
	void (*state_complete)(void *context, uint32_t part);
};
#define CLUSTERD_SUBSCRIBER_OPTIONS \
	{sizeof(struct clusterd_subscriber_options), NULL, NULL, NULL, false, 0, false, false, CLUSTERD_FROM_NOW, \
	 0, NULL, NULL, NULL, 0, NULL}

struct clusterd_subscriber;

/* Subscribes at once; `came` and `told` come from dispatch. CLUSTERD_ERR_INVALID, CLUSTERD_ERR_LIMIT. */
int clusterd_subscriber_create(struct clusterd_client *client, const struct clusterd_subscriber_options *options,
                               struct clusterd_subscriber **ret_subscriber, struct clusterd_error *error);
void clusterd_subscriber_destroy(struct clusterd_subscriber *subscriber);
/* Nothing is read until it goes on; the publisher deals with it as with one that is slow. */
void clusterd_subscriber_pause(struct clusterd_subscriber *subscriber, bool pause);
uint64_t clusterd_subscriber_frontier(const struct clusterd_subscriber *subscriber);
/* Identifies the run of epochs that this part's messages now come from. With a message's `time`, it is a position to resume from.
 * Call it from `came`. It returns 0 for a part that the subscriber does not have. */
uint64_t clusterd_subscriber_life(const struct clusterd_subscriber *subscriber, uint32_t part);
/* 0 if each part has ended, or is connected to the publisher that the cluster lists and whose machine answers. Otherwise what the
 * subscriber has may be out of date. CLUSTERD_ERR_EXPIRED: a publisher is gone without ending its part, so messages may be missing;
 * CLUSTERD_ERR_NOT_FOUND: a part has had no publisher since the subscription began; CLUSTERD_ERR_BUSY: a collection's state has
 * not arrived yet; CLUSTERD_ERR_CLOSED: any other reason.
 * It never blocks; call it after each dispatch. */
int clusterd_subscriber_check(const struct clusterd_subscriber *subscriber, struct clusterd_error *error);

/* --- collections, keepers ------------------------------------------------------------------------------------------ */

/* A collection is a multiset of items, any bytes: how many there are of each. Who subscribes gets all of it as of an epoch, and then what
 * changes, summed up for each epoch. A keeper is a name under which any number of workers publish a collection, each its own: who
 * subscribes to it uses one of them, and the next one another.
 *
 * A collection has no state before its first commit, which may be empty. Until then its subscribers are counted but get nothing, and
 * those of a keeper use another worker. */
struct clusterd_collection;

/* `options`: as of a stream, without partitions for a keeper; who is slow and is to miss something (CLUSTERD_SLOW_DROP) gets all of it
 * again. `size_max`: bytes of all items; 0: 256 MiB. */
int clusterd_collection_create(struct clusterd_client *client, const struct clusterd_publisher_options *options, bool keeper,
                               size_t size_max, struct clusterd_collection **ret_collection, struct clusterd_error *error);
void clusterd_collection_destroy(struct clusterd_collection *collection);
/* `count` more of an item (less than 0: fewer) with the next commit. CLUSTERD_ERR_CONFLICT: so many are not there; CLUSTERD_ERR_LIMIT. */
int clusterd_collection_change(struct clusterd_collection *collection, const void *data, size_t size, int64_t count,
                               struct clusterd_error *error);
/* What was changed is one epoch, `ret_time`. CLUSTERD_ERR_BUSY: not now, see clusterd_publisher_wait. */
int clusterd_collection_commit(struct clusterd_collection *collection, uint64_t *ret_time, struct clusterd_error *error);
/* What was changed and not committed counts. */
int64_t clusterd_collection_count(const struct clusterd_collection *collection, const void *data, size_t size);
/* For its address, to wait, to flush, to withdraw, for figures; goes with the collection. */
struct clusterd_publisher *clusterd_collection_publisher(const struct clusterd_collection *collection);

/* --- services ------------------------------------------------------------------------------------------------------ */

/* Requests and their answers, any bytes, between programs: many under way at once, answered in any order. */
struct clusterd_service;
struct clusterd_service_request;

/* A request. It is answered or refused, there or later; it is valid until then, and no longer than the service. */
typedef void clusterd_service_called(void *context, struct clusterd_service_request *request);
/* `error` NULL: the service is known to the cluster. Else why not; it goes on trying, and callers that it has stay. */
typedef void clusterd_service_told(void *context, const struct clusterd_error *error);

struct clusterd_service_options {
	size_t size;
	const char *topic;     /* its name, of up to 200 bytes */
	const char *schema;    /* NULL: "" */
	bool unlisted;         /* the cluster is not told */
	uint64_t allocation;   /* as for a publisher */
	const char *listen;    /* as for a publisher */
	const char *advertise; /* HOST or HOST:PORT; NULL: as it listens */
	uint32_t callers_max;  /* connections; 0: 1000. Each may have 1000 requests, or 4 MiB of them, under way */
	clusterd_service_called *called;
	clusterd_service_told *told; /* may be NULL */
	void *context;
	bool keeper;           /* This is one of any number of servers with this name and schema, all of which set the option. */
};
#define CLUSTERD_SERVICE_OPTIONS {sizeof(struct clusterd_service_options), NULL, NULL, false, 0, NULL, NULL, 0, NULL, NULL, NULL, false}

/* As clusterd_publisher_create. */
int clusterd_service_announce(struct clusterd_client *client, const struct clusterd_service_options *options,
                              struct clusterd_service **ret_service, struct clusterd_error *error);
/* Blocks until the name has been listed. It fails as clusterd_publisher_flush does. */
int clusterd_service_wait(struct clusterd_service *service, int timeout_ms, struct clusterd_error *error);
/* As clusterd_publisher_withdraw; the callers that it has stay. */
int clusterd_service_withdraw(struct clusterd_service *service, int timeout_ms, struct clusterd_error *error);
/* Begins a stop in which no call fails: refuses new callers, tells the others to send nothing more, and withdraws as above. Then
 * dispatch while clusterd_service_is_busy, and destroy the service. If the name was refused and never listed, it returns the cause. */
int clusterd_service_stop(struct clusterd_service *service, int timeout_ms, struct clusterd_error *error);
/* Whether a caller waits for an answer, or the kernel has not yet taken all answers. */
bool clusterd_service_is_busy(const struct clusterd_service *service);
/* What was not answered is answered by the end of the connection. */
void clusterd_service_destroy(struct clusterd_service *service);
const char *clusterd_service_address(const struct clusterd_service *service);
const char *clusterd_service_warning(const struct clusterd_service *service); /* as clusterd_publisher_warning */
size_t clusterd_service_callers(const struct clusterd_service *service); /* connected now */

/* A NUL that does not count stands behind it. */
const char *clusterd_service_request_data(const struct clusterd_service_request *request, size_t *ret_size);
bool clusterd_service_request_is_wanted(const struct clusterd_service_request *request); /* who asked is there */
/* The caller's own. */
void clusterd_service_request_set_own(struct clusterd_service_request *request, void *own);
void *clusterd_service_request_own(const struct clusterd_service_request *request);
/* `request` is gone after either. */
void clusterd_service_answer(struct clusterd_service_request *request, const void *data, size_t size);
void clusterd_service_refuse(struct clusterd_service_request *request, const char *reason);

/* The other side. */
struct clusterd_binding;
struct clusterd_service_call;

struct clusterd_binding_options {
	size_t size;
	const char *topic;
	const char *schema;  /* that it must have; NULL: any */
	const char *address; /* when the cluster is not to be asked */
	bool wait;           /* for the service to be there; else a call fails with CLUSTERD_ERR_NOT_FOUND */
	uint32_t calls_max;  /* under way at once; 0: 1000 */
};
#define CLUSTERD_BINDING_OPTIONS {sizeof(struct clusterd_binding_options), NULL, NULL, NULL, false, 0}

/* Connects with the first call, and again with one that comes when the connection was lost. CLUSTERD_ERR_INVALID.
 * A binding uses one server of a keeper, and moves to another when that one stops or cannot be reached. It never sends a request twice. */
int clusterd_service_bind(struct clusterd_client *client, const struct clusterd_binding_options *options,
                          struct clusterd_binding **ret_binding, struct clusterd_error *error);
/* Calls that are under way are given up without a call of their functions. */
void clusterd_binding_destroy(struct clusterd_binding *binding);

/* The end of a call, called once: `error` is NULL, or there is no data. CLUSTERD_ERR_CLOSED: the service was lost, and may have done what
 * was asked, or cannot be reached; CLUSTERD_ERR_CONFLICT: it refused, with this text; CLUSTERD_ERR_TIMEOUT; CLUSTERD_ERR_BUSY: too much is
 * under way; CLUSTERD_ERR_NOT_FOUND; CLUSTERD_ERR_TYPE; CLUSTERD_ERR_DENIED; CLUSTERD_ERR_LIMIT. */
typedef void clusterd_service_answered(void *context, const void *data, size_t size, const struct clusterd_error *error);
/* Never NULL, never calls from inside. */
struct clusterd_service_call *clusterd_service_call_begin(struct clusterd_binding *binding, const void *data, size_t size,
                                                          int timeout_ms, clusterd_service_answered *answered, void *context);
void clusterd_service_call_cancel(struct clusterd_service_call *call); /* nobody is told */
/* `ret_data` is for clusterd_free; a NUL that does not count stands behind it. */
int clusterd_service_call(struct clusterd_binding *binding, const void *data, size_t size, char **ret_data, size_t *ret_size,
                          int timeout_ms, struct clusterd_error *error);

#ifdef __cplusplus
}
#endif

#endif
