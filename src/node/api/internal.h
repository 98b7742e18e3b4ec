/* The state of the api part, and the functions that its files share. request.h has those that work on one request. */
#ifndef CLUSTERD_NODE_API_INTERNAL_H
#define CLUSTERD_NODE_API_INTERNAL_H

#include "node/api/api.h"
#include "node/jobs/jobs.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "node/replication/replication.h"
#include "node/api/lease_clock.h"

#define STATUS_INACTIVE "inactive"

/* When a session was last heard of; leader's soft state. */
struct session_seen {
	uint64_t session;
	uint64_t connection; /* keeps it alive while it is open; 0: none */
	msec seen;
	uint64_t ending; /* the term in which this leader has proposed its end; 0: none */
	UT_hash_handle hh;
};

struct availability {
	msec leaderless_since; /* MSEC_NEVER: the node has a leader */
	msec stalled_since;    /* MSEC_NEVER: nothing waits for the disk */
	uint64_t applied;      /* the index at which it has stalled */
};

struct api {
	struct availability availability;
	struct forwarding *forwarding;
	struct consistency *consistency;
	struct credentials *credentials;
	struct credential task_credential; /* what scope_credential last returned for a task */
	struct tokens *tokens;
	struct survey *surveys; /* This list belongs to requests/left_volumes.c. */
	uint32_t own_stream;    /* the last one used on OWN_CONNECTION */
	struct session_seen *sessions;
	msec next_presence;
	msec checked_ttl; /* session_ttl when this node last looked for expired sessions */
	struct lease_clock *leases;
	uint64_t next_nonce;
	bool handing_over;    /* as a request asked: it is answered when another leads, or when that came to nothing */
	uint64_t successor;   /* the member that the request named; 0: any other */
	uint64_t submissions; /* This node has proposed this many personal jobs. */
	bool after_commit;    /* responses made now are held until all that was applied is committed */
	struct waiter *woken; /* watchers of keys or topics that changed in this transaction */
	size_t woken_count;
	size_t woken_capacity;
	size_t changes_looked_at; /* in this turn, for all who watch keys */
	uint64_t catalog_told;    /* what has changed of the catalog up to this number, who watches it has seen */
	struct {                  /* followers.c: of what was told last */
		const char *state;
		uint64_t leader, term;
		uint64_t configuration;
		bool members_changed; /* since */
		uint64_t seen;        /* its number: another one with each change */
	} told;
};

/* answers.c */
void respond_error(struct node *node, uint64_t connection, uint32_t stream, int code, struct slice text);
/* The same with the code and the reason of `like`. */
void respond_error_like(struct node *node, uint64_t connection, uint32_t stream, const struct error *like,
                        struct slice text);
/* leader_warnings.c: returns the answer's text with the lines of `warnings` added. That text is a JSON object, or
 * else the warning of a start. The caller releases the result. */
struct text *answer_text_with_warnings(const struct answer *answer, bool is_object, struct slice warnings);
void respond_answer(struct node *node, const struct waiter *waiter, const struct answer *answer);
void respond_finished(struct node *node, const struct waiter *waiter, uint64_t instance, const char *state,
                      struct slice result, bool may_have_types, struct slice error);
void respond_grown(struct node *node, const struct waiter *waiter, uint64_t instance, uint64_t seq, bool finished);

/* availability.c */
void availability_turn(struct node *node);
void availability_answer(struct node *node, uint64_t connection, uint32_t stream); /* answers a probe */

/* followers.c */
void followers_turn(struct node *node);
/* What there is to say now of the members, or of this node. */
void followers_answer(struct node *node, uint64_t connection, uint32_t stream, bool members);

/* presence.c */
void session_touch(struct node *node, uint64_t id, uint64_t connection); /* it was heard of */
bool session_is_ending(const struct node *node, uint64_t id);            /* its end is proposed, in this term */
void waiters_not_leader(struct node *node); /* what was proposed may come to nothing: whoever waits is to ask again */
void presence_turn(struct node *node, msec now); /* a node that does not lead tells the leader who is there */
msec presence_deadline(const struct node *node);
void sessions_destroy(struct node *node);

/* requests.c */
void requests_dropped(struct node *node, uint64_t connection); /* its requests are not to be answered any more */

/* requests_catalog.c */
void catalog_watches_late(struct node *node, struct waiter *waiter); /* it is to be answered */
void catalog_watches_turn(struct node *node);                        /* those for whom rows may have changed */

/* requests_read.c */
void requests_look_again(
	struct node *node); /* the catalog has become another: who waits for an instance or a job may have missed it */

/* requests_topics.c */
/* Answers it, or it waits again; `late`: it is to be answered. */
void topics_go_on(struct node *node, struct waiter *take_waiter, bool late);
/* Sends the subscribers that await publishers to the next leader, once this node no longer leads. */
void topics_turn(struct node *node);

/* status.c */
const char *status_state(const struct node *node); /* inactive, primary or secondary; who is ready is not inactive */
void status_print(struct node *node, struct buffer *out);
int inspect_process(struct node *node, const Clusterd__Wire__InspectProcess *what, struct buffer *out,
                    struct error *error);
int inspect_instance(struct node *node, const Clusterd__Wire__InspectInstance *what, struct buffer *out,
                     struct error *error);

/* watches.c */
void watches_changed_all(struct node *node);    /* the catalog has become another */
void watches_turn(struct node *node, msec now); /* those who have waited for long */

#endif
