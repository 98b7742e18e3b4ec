/* The interface for extensions: shared objects that run inside a clusterd node and use its membership, RPC, node
 * selection and clock. An extension defines one symbol, with CLUSTERD_EXTENSION, and links no clusterd library: the
 * node provides the functions of this header and of clusterd.h.
 *
 * Threads. All callbacks run on the node's event loop and must not block. Functions may be called only from those
 * callbacks, unless they are marked as thread-safe. No function calls a callback before it returns.
 *
 * Errors. Functions that return int return 0 or a negative enum clusterd_code. `error` arguments may be NULL.
 *
 * Memory. Arguments are copied. Pointers passed to a callback are valid until it returns.
 *
 * Compatibility. Within one CLUSTERD_EXTENSION_API, functions are only added. Structs that the extension allocates
 * keep their layout, and structs that the node passes by pointer may grow at the end. */
#ifndef CLUSTERD_EXTENSION_H
#define CLUSTERD_EXTENSION_H

#include <clusterd.h>

#ifdef __cplusplus
extern "C" {
#endif

#define CLUSTERD_EXTENSION_API 1

/* Life cycle */

struct clusterd_extension;

struct clusterd_extension_info {
	uint32_t api;
	const char *version; /* shown by `clusterctl extension list` */
	/* Returns 0, or a code and a text in `error`. After a failure the node releases what was registered, and calls
	 * no callback, not even stop. The cluster may have no other members and no leader yet. */
	int (*start)(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error);
	/* The last callback; may be NULL. By now the services are removed, open calls have ended with
	 * CLUSTERD_ERR_CLOSED, and all work is done. It must end the extension's own threads and destroy the watches,
	 * leases and workers of its client. The node destroys the remaining timers and descriptor watches. */
	void (*stop)(void *state);
};

extern __attribute__((visibility("default"))) const struct clusterd_extension_info clusterd_extension_info;

#define CLUSTERD_EXTENSION(version, start, stop) \
	const struct clusterd_extension_info clusterd_extension_info = {CLUSTERD_EXTENSION_API, version, start, stop}

/* Fills in `error` and returns `code`. Thread-safe. */
int clusterd_error_set(struct clusterd_error *error, int code, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* The value of an option given as KEY=VALUE when the extension was loaded, or NULL. Valid until stop returns. */
const char *clusterd_extension_option(const struct clusterd_extension *extension, const char *key);
/* The key of the option at `index`, or NULL after the last one. */
const char *clusterd_extension_option_key(const struct clusterd_extension *extension, size_t index);
/* Lets `clusterctl extension list` show the value of an option, which every token with the role `read` can then see.
 * The list has only the keys of the other options, because their values may be secrets. */
void clusterd_extension_show_option(struct clusterd_extension *extension, const char *key);
/* An existing directory for the extension's files. It survives restarts and unloading. */
const char *clusterd_extension_directory(const struct clusterd_extension *extension);

enum clusterd_log_level { CLUSTERD_LOG_ERROR, CLUSTERD_LOG_WARNING, CLUSTERD_LOG_INFO, CLUSTERD_LOG_DEBUG };
/* Writes a line to the node's log. Thread-safe. */
void clusterd_extension_log(const struct clusterd_extension *extension, enum clusterd_log_level level,
                            const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Sets a number that the node reports as extension_EXTENSION_NAME. A name consists of up to 63 lowercase letters,
 * digits and underscores (CLUSTERD_ERR_INVALID), and an extension has up to 64 of them (CLUSTERD_ERR_LIMIT). */
int clusterd_extension_metric(struct clusterd_extension *extension, const char *name, int64_t value);

/* Timers, descriptors and threads */

typedef void clusterd_callback(void *context);

/* A one-shot timer. It may be set or destroyed from its own callback. */
struct clusterd_timer;
struct clusterd_timer *clusterd_timer_create(struct clusterd_extension *extension, clusterd_callback *callback,
                                             void *context);
void clusterd_timer_set(struct clusterd_timer *timer, int64_t delay_ms);       /* a negative delay disarms it */
void clusterd_timer_destroy(struct clusterd_timer *timer);                     /* accepts NULL */
int64_t clusterd_extension_now_ms(const struct clusterd_extension *extension); /* monotonic */

/* A level-triggered watch on a descriptor, at first for reading. Destroy it before closing the descriptor. */
struct clusterd_io;
typedef void clusterd_io_callback(void *context, bool readable, bool writable);
struct clusterd_io *clusterd_io_create(struct clusterd_extension *extension, int descriptor,
                                       clusterd_io_callback *callback, void *context);
void clusterd_io_set(struct clusterd_io *io, bool reading, bool writing);
void clusterd_io_destroy(struct clusterd_io *io); /* accepts NULL */

/* Calls `run` on the extension's worker thread, then `done` (which may be NULL) on the event loop. Work items run one
 * at a time, in order. CLUSTERD_ERR_CLOSED: the extension is stopping; CLUSTERD_ERR_IO: no thread can be started. */
int clusterd_extension_work(struct clusterd_extension *extension, clusterd_callback *run, clusterd_callback *done,
                            void *context);

/* Client requests */

/* A client of this node, which the node dispatches and destroys. Use the _begin functions, watches, leases and workers
 * of clusterd.h with it; blocking functions fail with CLUSTERD_ERR_CONFLICT. In particular,
 * clusterd_member_watch_create reports all members and then every change, and clusterd_lead_watch_create reports the
 * leader. NULL if the system has no descriptor for it. */
struct clusterd_client *clusterd_extension_client(struct clusterd_extension *extension);

/* Like clusterd_workflow_signal_begin, but a repeated signal with the same `idempotency_key` is not delivered again. */
struct clusterd_request *clusterd_workflow_signal_once_begin(struct clusterd_client *client, uint64_t instance,
                                                             const char *name, const char *key, const char *value,
                                                             const char *idempotency_key, int timeout_ms,
                                                             clusterd_done *done, void *context);
/* The same, but it fails with CLUSTERD_ERR_REUSED if that key was used with another `fingerprint`, or with none. */
struct clusterd_request *clusterd_workflow_signal_checked_begin(struct clusterd_client *client, uint64_t instance,
                                                                const char *name, const char *key, const char *value,
                                                                const char *idempotency_key, const char *fingerprint,
                                                                int timeout_ms, clusterd_done *done, void *context);
/* True if a start's arguments were ignored, because an instance with its key was started with other ones. */
bool clusterd_reply_other_arguments(const struct clusterd_reply *reply);
/* Reads up to `limit` history events of all workflows whose seq is above `after`, in order. The reply is that of a
 * query, with the columns seq, instance, time_ms, kind, ref, process, args, result, error and detail. */
struct clusterd_request *clusterd_history_read_begin(struct clusterd_client *client, uint64_t after, uint32_t limit,
                                                     int timeout_ms, clusterd_done *done, void *context);
/* The same with one more column, instance_key: the key with which the instance started, or null. */
struct clusterd_request *clusterd_history_read_keyed_begin(struct clusterd_client *client, uint64_t after,
                                                           uint32_t limit, int timeout_ms, clusterd_done *done,
                                                           void *context);

/* Membership and node selection */

struct clusterd_node {
	uint64_t id;         /* stays the same across restarts */
	uint64_t generation; /* grows with each start */
	const char *name;
	const char *address;
	const char *datacenter;
	bool live; /* false: it has failed, and may come back */
};

struct clusterd_stats {
	size_t live; /* including this node */
	size_t dead; /* failed or left, and not yet forgotten */
	size_t datacenters;
};

void clusterd_extension_self(const struct clusterd_extension *extension, struct clusterd_node *ret_node);
bool clusterd_extension_is_leader(const struct clusterd_extension *extension);
void clusterd_extension_stats(const struct clusterd_extension *extension, struct clusterd_stats *ret_stats);
/* The members that have not left, including this node, ordered by id. The array is for clusterd_free. The strings in a
 * struct clusterd_node are valid until the current callback returns. */
struct clusterd_node *clusterd_extension_nodes(const struct clusterd_extension *extension, size_t *ret_count);

/* Sets a value on this member, or deletes it if `value` is NULL. Gossip spreads it, and every client that can list the
 * members sees it as EXTENSION.KEY in `values`, apart from the tags. It is deleted when the extension stops, or if the
 * node needs the room for its own state.
 *
 * CLUSTERD_ERR_INVALID: the key is not a name like that of a service, or the value is not UTF-8. CLUSTERD_ERR_LIMIT:
 * EXTENSION.KEY has more than 60 bytes, the extensions of this node would have more than 8 values or 256 bytes of such
 * names and values, or the node's tags leave no room. Deleting a value that is not set succeeds. */
int clusterd_extension_set_value(struct clusterd_extension *extension, const char *key, const char *value,
                                 struct clusterd_error *error);
/* Returns the value that the extension `owner`, or with NULL this extension, has set on the member `node`, or with 0 on
 * this one. Returns NULL if there is none. It is valid until the current callback returns. A member watch reports changes. */
const char *clusterd_extension_value(const struct clusterd_extension *extension, uint64_t node, const char *owner,
                                     const char *key);

/* Selects other live nodes for a consistency level: "none", "one", "two", "three", "quorum", "local_quorum",
 * "each_quorum" or "all". Quorums and "all" are counted over the live members. `ret_ids` is for clusterd_free.
 * CLUSTERD_ERR_BUSY: too few nodes are live; CLUSTERD_ERR_INVALID: there is no such level. */
int clusterd_extension_select(struct clusterd_extension *extension, const char *level, uint64_t **ret_ids,
                              size_t *ret_count, struct clusterd_error *error);

/* Chooses among `nodes`, the live members other than this node, and writes up to `count` ids to `ret_ids`. */
typedef int clusterd_selector(void *context, const char *level, const struct clusterd_node *nodes, size_t count,
                              uint64_t *ret_ids, size_t *ret_count, struct clusterd_error *error);
/* Makes clusterd_extension_select call `selector`, synchronously. NULL restores the data-centre-aware default. */
void clusterd_extension_set_selector(struct clusterd_extension *extension, clusterd_selector *selector, void *context);

/* The hybrid logical clock. A timestamp is (milliseconds since 1970) << 16 | counter. These are thread-safe. */

#define CLUSTERD_CLOCK_DRIFT_MS 60000

/* Returns a timestamp above all that this process has returned or observed. */
uint64_t clusterd_clock_now(struct clusterd_extension *extension);
/* Moves the clock past a timestamp. CLUSTERD_ERR_LIMIT: the timestamp is more than CLUSTERD_CLOCK_DRIFT_MS ahead of the
 * wall clock; it is counted and ignored. The node observes the timestamp of every RPC message. */
int clusterd_clock_observe(struct clusterd_extension *extension, uint64_t timestamp);
/* Orders two events by timestamp, then by the id of the node that created them. Returns -1, 0 or 1. */
int clusterd_clock_compare(uint64_t left, uint64_t left_node, uint64_t right, uint64_t right_node);

/* RPC
 *
 * A call starts with a request and ends with a reply or an error. In between, both sides of a streaming call may send
 * messages, which arrive in order. A call is identified by a number that is never 0 and never reused; a function that
 * is given a call that has ended returns CLUSTERD_ERR_CLOSED. Calls are not retried. Besides the handler's own errors:
 *
 *   CLUSTERD_ERR_NOT_FOUND    the node has no such service, or there is no such node
 *   CLUSTERD_ERR_CLOSED       the node has failed, the connection broke, the call was cancelled, or an extension stopped
 *   CLUSTERD_ERR_TIMEOUT      the deadline passed
 *   CLUSTERD_ERR_LIMIT        a message exceeds CLUSTERD_RPC_MESSAGE_MAX
 *   CLUSTERD_ERR_BUSY         too many calls are open, or too much is queued for the node
 *   CLUSTERD_ERR_UNSUPPORTED  the node runs a version without RPC */

#define CLUSTERD_RPC_MESSAGE_MAX (1u << 20)
#define CLUSTERD_RPC_NAME_MAX 63      /* of a service or method: letters, digits, '_', '-' and '.' */
#define CLUSTERD_RPC_TIMEOUT_MS 10000 /* used when timeout_ms is 0 or less */

struct clusterd_rpc_message {
	uint64_t call;
	uint64_t node;      /* the sender */
	uint64_t timestamp; /* of the sender's clock */
	const char *method; /* in a request; otherwise "" */
	const void *data;   /* points into the receive buffer: not aligned, and not terminated */
	size_t size;
	bool last; /* the sender will send no more messages */
};

typedef void clusterd_rpc_handler(void *context, const struct clusterd_rpc_message *message);
/* Called once, when a call ends. The caller gets either `reply` or `error`. The serving side is called only with an
 * error, and only if it did not end the call itself. */
typedef void clusterd_rpc_done(void *context, const struct clusterd_rpc_message *reply,
                               const struct clusterd_error *error);

/* `handler` receives each request, and ends the call, then or later, with clusterd_rpc_reply or clusterd_rpc_fail.
 * `clusterctl rpc call` reaches it too. CLUSTERD_ERR_EXISTS, CLUSTERD_ERR_INVALID. */
int clusterd_rpc_add_service(struct clusterd_extension *extension, const char *service, clusterd_rpc_handler *handler,
                             void *context);
/* Calls that the service has already received continue. CLUSTERD_ERR_NOT_FOUND. */
int clusterd_rpc_remove_service(struct clusterd_extension *extension, const char *service);
/* Ends the call, also if the reply is too large or cannot be queued. */
int clusterd_rpc_reply(struct clusterd_extension *extension, uint64_t call, const void *data, size_t size);
/* Ends the call with a negative enum clusterd_code. */
int clusterd_rpc_fail(struct clusterd_extension *extension, uint64_t call, int code, const char *text);

/* Starts a unary call. `node` 0 is this node. Every failure is reported to `done`, which may be NULL. Returns the call,
 * or 0 if the extension is stopping, in which case `done` is not called. */
uint64_t clusterd_rpc_call(struct clusterd_extension *extension, uint64_t node, const char *service, const char *method,
                           const void *data, size_t size, int timeout_ms, clusterd_rpc_done *done, void *context);
/* Ends a call without calling `done` on this side. */
int clusterd_rpc_cancel(struct clusterd_extension *extension, uint64_t call);

/* Any of these may be NULL. */
struct clusterd_rpc_callbacks {
	clusterd_rpc_handler *message; /* a message between the request and the reply */
	clusterd_callback *writable;   /* clusterd_rpc_send may be called again after CLUSTERD_ERR_BUSY */
	clusterd_rpc_done *done;
};

/* Like clusterd_rpc_call, but starts a streaming call. The deadline covers the whole call. */
uint64_t clusterd_rpc_open(struct clusterd_extension *extension, uint64_t node, const char *service, const char *method,
                           const void *data, size_t size, int timeout_ms,
                           const struct clusterd_rpc_callbacks *callbacks, void *context);
/* Lets the serving side receive further messages, or learn that the call was cancelled or timed out. */
int clusterd_rpc_accept(struct clusterd_extension *extension, uint64_t call,
                        const struct clusterd_rpc_callbacks *callbacks, void *context);
/* Sends a message. CLUSTERD_ERR_BUSY: the receiver is behind, and nothing was sent; wait for `writable`.
 * CLUSTERD_ERR_LIMIT: it is too large. CLUSTERD_ERR_CONFLICT: this side has sent its last message. */
int clusterd_rpc_send(struct clusterd_extension *extension, uint64_t call, const void *data, size_t size, bool last);
/* While a call is paused the sender gets no new credit, so at most 512 KiB and one more message arrive. */
int clusterd_rpc_pause(struct clusterd_extension *extension, uint64_t call, bool paused);

#ifdef __cplusplus
}
#endif

#endif
