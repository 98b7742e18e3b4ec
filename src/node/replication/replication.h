/* The lowest part of the node: Raft, the end of the log, linearizable reads and timestamps. It reports to the parts
 * above it through the node_on_ events. */
#ifndef CLUSTERD_NODE_REPLICATION_REPLICATION_H
#define CLUSTERD_NODE_REPLICATION_REPLICATION_H

#include "node/node_internal.h"
#include "node/replication/bulk.h"
#include "node/replication/tail.h"

/* backpressure.c: whether the leader may propose these now. Only applying entries makes room. */
bool backpressure_admits_bulk(const struct node *node);
bool backpressure_admits_results(const struct node *node);

/* clocks.c */
/* Since 1970: by this machine's clock, but no more than the setting `drift` ahead of most voters'. */
msec node_wall(const struct node *node);
/* Whether the clocks of a majority of the voters are within `tolerance` of node_wall. */
bool clocks_agree(const struct node *node, msec tolerance);
/* How far the clock of a server is ahead of the median of the voters; 0 if it has not been heard. */
msec clocks_ahead_of_most(const struct node *node, uint64_t member);

/* lag.c, on the leader. Both are false for an agent. */
bool lag_exceeds(const struct node *node, uint64_t member, msec time); /* it has not caught up for so long */
/* Whether clients of the server may learn of the committed entry more than `time` late. */
bool lag_may_hide(const struct node *node, uint64_t member, uint64_t index, msec time);

/* reads.c */
/* The result follows as node_on_read_ready, immediately or later. An id is never used twice. */
void node_read(struct node *node, uint64_t id, bool lease);
void reads_applied(struct node *node);
void reads_expire(struct node *node, msec now);
msec reads_deadline(const struct node *node);

/* replica.c */
/* Starts with the state machine that the node has loaded. On failure there is nothing to destroy. */
int replica_create(struct node *node, const struct node_config *config, struct error *error);
void replica_destroy(struct node *node);
/* Starts the Raft configuration with the identity's initial voters. */
int replica_found(struct node *node, uint64_t seed, struct error *error);
/* Appends a command to the batch. The stamp, version and index are given here. */
void node_propose(struct node *node, Log__Entry *command, bool urgent);
bool node_overloaded(const struct node *node);
void replica_message(struct node *node, uint64_t member, const Clusterd__Wire__RaftMessage *packed,
                     struct slice payload);
void replica_flush(struct node *node); /* all that waits goes to the disk as one batch, unless one is under way */
void replica_turn(struct node *node, msec now);                      /* Raft's ticks that are due */
int replica_step(struct node *node, const struct raft_event *event); /* the result of its effects */
uint64_t replica_applicable(const struct node *node);                /* entries up to it may be applied */
/* The index of the last entry that this node has proposed and that can register definitions; 0: none. */
uint64_t replica_last_registration(const struct node *node);
void replica_applied(struct node *node); /* lets go of entries that nobody needs in memory */
void replica_vote_saved(struct node *node);
/* Entries that were read with any tag but NODE_READ_APPLY. */
void replica_entries(struct node *node, uint64_t tag, const struct wal_record *records, size_t count);
void replica_snapshot_installed(struct node *node); /* the state machine has been reloaded */

/* replica_state.c */
bool node_leads(const struct node *node); /* it is ready to, and a quorum has heard it within the election timeout */
msec node_time(const struct node *node);  /* by which what has a stamp falls due */
/* The state machine version that entries proposed now carry. */
uint32_t versions_current(const struct node *node);
void replica_clock_turn(struct node *node, msec now);
void replica_raise_clock(struct node *node, uint64_t stamp); /* later entries get a higher timestamp */
/* Entries that this leader proposes from now on carry this state machine version. */
void replica_raise_version(struct node *node, uint32_t version);
const struct tail *replica_tail(const struct node *node);   /* the entries in memory */
void replica_entry_applied(struct node *node, size_t size); /* one of them, with a body of this size */
bool replica_disk_busy(const struct node *node);            /* a batch is being written */
bool replica_urgent(const struct node *node);               /* an entry of the next batch should not wait for others */
bool replica_has_unwritten(const struct node *node);        /* an entry has not been given to the disk */
msec replica_sync_ms(const struct node *node);              /* the shortest of the last three writes to the log */
msec replica_election_timeout(const struct node *node);
bool replica_saving_vote(const struct node *node);
/* Whether this follower has applied all that was committed when it first heard from its leader. */
bool replica_caught_up(const struct node *node);
/* Returns how many entries this follower must still apply to catch up, or 0 if it has not heard from a leader. */
uint64_t replica_entries_missing(const struct node *node);
bool node_settled(const struct node *node);   /* other connections to the catalog see all that was applied */
void node_request_commit(struct node *node);  /* nothing more is applied until that is so */
bool replica_await_commit(struct node *node); /* blocks until a running commit ends; false: the node has failed */

/* replica_status.c */
void replica_status_indexes(const struct node *node, struct buffer *out);
void replica_status_backlog(const struct node *node, struct buffer *out);
void replica_status_raft(const struct node *node, struct buffer *out);
void replica_status_writes(const struct node *node, struct buffer *out);

/* standing.c */
/* That this node's data directory is outdated. Without a reason, it was rolled back. */
void standing_told(struct node *node, uint64_t member, struct slice reason);

/* standstill.c */
void standstill_look(struct node *node, msec now);
msec standstill_time(
	const struct node
		*node); /* something waits to be applied, and nothing was for so long, which is too long; else 0 */

#endif
