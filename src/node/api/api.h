/* The highest part of the node: it routes and answers the requests of clients, and keeps their sessions, leases and
 * watches. It may use every other part. */
#ifndef CLUSTERD_NODE_API_API_H
#define CLUSTERD_NODE_API_API_H

#include "node/api/waiters.h"
#include "node/node_internal.h"

/* answers.c */
/* Answer the requests that wait for an effect. */
void deliver_answer(struct node *node, const struct effect *effect);
void deliver_finished(struct node *node, const struct effect *effect);
void deliver_reply(struct node *node, const struct effect *effect);
void deliver_growth(struct node *node, const struct effect *effect);
void deliver_chunks(struct node *node, uint64_t instance); /* wakes the readers of its streams; 0: of all instances */

/* api.c */
void node_tell(struct node *node, enum wait_kind kind, uint64_t first); /* whoever waits for (first, 0): it has come */
void api_create(struct node *node, const struct node_config *config);
void api_destroy(struct node *node);
void api_leave_refused(struct node *node, const struct error *error);
void api_stepped_down(struct node *node);
void api_entry_truncated(struct node *node, uint64_t index);
void api_snapshot_installed(struct node *node);
void api_turn(struct node *node, msec now);
void api_end_turn(struct node *node); /* answers the clients that watch this node's status */
msec api_deadline(const struct node *node);

/* commit_waits.c */
void api_committed(struct node *node); /* continues the requests and responses that waited for a commit */

/* consistency.c */
void consistency_read_ready(struct node *node, uint64_t id, int result); /* see node_on_read_ready */

/* followers.c */
void followers_members_changed(struct node *node);

/* forward.c */
/* Who leads may have changed; does what follows. Call it after whatever may change it, before entries are applied. */
void forward_look(struct node *node);
void forward_applied(struct node *node); /* serves the requests that waited for the entries just applied */
void forward_peer_up(struct node *node, uint64_t member);
void forward_peer_down(struct node *node, uint64_t member);
/* Whether a connection to the member is open. */
bool forward_reaches(const struct node *node, uint64_t member);
/* FRAME_FORWARD, FRAME_FORWARDED, FRAME_FORWARD_CANCEL of a member. */
void forward_message(struct node *node, uint64_t member, int frame_type, uint32_t stream,
                     const ProtobufCMessage *message, struct slice payload);

/* leases.c */
void leases_changed(struct node *node, const struct effect *effect);
void leases_granted(struct node *node); /* a new leader grants all their full time */
void leases_end(struct node *node);     /* proposes the end of those that have run out */

/* presence.c */
bool sessions_keep(struct node *node,
                   msec now);             /* housekeeping: expiry. Whether some have a time to live of their own */
void sessions_granted(struct node *node); /* a new leader grants all their full time */
void presence_heard(struct node *node, const Clusterd__Wire__Presence *presence);
void session_gone(struct node *node, uint64_t id);

/* requests_stored_files.c */
void uploads_recorded(struct node *node, uint64_t index); /* responds to the nodes that wait for this entry */

/* requests_jobs.c */
void jobs_changed(struct node *node, const struct effect *effect); /* whoever waits for it may be answered */

/* requests_topics.c */
void topics_changed(struct node *node, const struct effect *effect); /* whoever waits for the topic is to look at it */
void topics_sweep(struct node *node);                                /* what has lost its session or its topic goes */

/* tokens.c */
void tokens_changed(struct node *node); /* in the catalog */
struct problem_list;
void tokens_find_problems(const struct node *node, struct problem_list *problems); /* those in use that expire soon */
void tokens_members_changed(struct node *node);
void tokens_peer_changed(struct node *node, uint64_t member); /* its connection has opened or closed */
void tokens_message(struct node *node, uint64_t member, const Clusterd__Wire__Tokens *message);

/* watches.c */
void watches_changed(struct node *node, const struct effect *effect); /* whoever watches the key is to be answered */
bool watches_wait_for(struct node *node, struct slice key);           /* a change of the key would wake a watch */
void watches_answer(struct node *node);

#endif
