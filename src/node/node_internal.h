/* The state that all parts of a node share, and the events by which a part notifies those above it.
 *
 * From top to bottom the parts are api, jobs, calls, cluster and replication. Each is a directory with one header for
 * the others, PART/PART.h, and calls only the parts below it. The files in this directory are above all of them.
 * tests/layers enforces this order. */
#ifndef CLUSTERD_NODE_NODE_INTERNAL_H
#define CLUSTERD_NODE_NODE_INTERNAL_H

#include "base/json.h"
#include "coordinator/mentioned_hashes.h"
#include "coordinator/state/machine.h"
#include "cron/timetable.h"
#include "election/raft.h"
#include "membership/gossip.h"
#include "node/metrics.h"
#include "node/node.h"

#include <inttypes.h>
#include <sys/queue.h>
#include <uthash.h>

struct problem_list;

struct node_counts {
	uint64_t requests;
	uint64_t refused;
	uint64_t entries;
	uint64_t batches;
	uint64_t busy;
	uint64_t forwarded;
	uint64_t elections;
	uint64_t results_ignored;
	uint64_t messages_refused; /* of other nodes: what cannot be */
	uint64_t set_back;         /* members that came back with less than they had */
};

struct node {
	const struct node_host *host;
	void *context;
	struct catalog *catalog;
	struct machine *machine;
	struct raft *raft;
	struct gossip *gossip;
	const struct secret *secret; /* may be NULL */

	/* The state of each part, private to it. */
	struct apply *apply;
	struct api *api;
	struct waiters *waiters; /* api */
	struct placing *placing; /* jobs, on the leader */
	struct tasks *tasks;     /* jobs, on every node */
	msec projects_at;        /* projects, on the leader: when to look at the steps that wait */
	uint64_t projects_awaited; /* the stamp of the last command that it proposed for them */
	struct calls *calls;
	struct deletions *deletions; /* jobs, of namespaces */
	struct cluster *cluster;
	struct replica *replica;
	struct problem_watch *problems; /* on the leader */
	struct mentioned_hashes mentioned;
	uint64_t uploads_proposed; /* on the leader: the index of the last entry that records uploads */

	char *name, *address, *tags;
	char *listening, *network_id; /* may be NULL */
	uint64_t id;
	struct node_identity identity;
	uint64_t generation;
	bool agent; /* it only runs calls: it keeps no log, and is of no group */

	bool leader;
	bool ready;      /* an entry of the own term was applied */
	bool installing; /* the catalog is becoming another: nobody may touch it */
	bool commit_wanted; /* something waits until all that was applied is committed */
	bool draining;
	bool failed;
	bool refused; /* see node_on_refused */
	enum node_room room;
	uint64_t spare_bytes, largest_value; /* see calls/result_room.c */
	char *refusal; /* why nothing new is begun; NULL: it is */
	msec next_housekeeping;

	struct node_counts counts;
	struct node_metrics metrics;
	struct arena arena;    /* of the command that is being made or decoded */
	struct arena encoding; /* of the command that is being encoded */
	struct buffer scratch;
};

/* Events, defined in node.c. They are the only calls that go upward. */
void node_fail(struct node *node, const struct error *error); /* the node stops; any part may raise it */

/* From replication. */
void node_on_term_started(struct node *node); /* this node leads, and knows the last timestamp in the log */
void node_on_stepped_down(struct node *node);
void node_on_applicable(struct node *node, uint64_t index); /* entries up to it may be applied */
void node_on_entry_truncated(struct node *node, uint64_t index);
/* 0: all that was acknowledged before node_read has been applied; ERR_NOT_LEADER: try again later; ERR_BUSY. */
void node_on_read_ready(struct node *node, uint64_t id, int result);

/* From cluster. */
void node_on_member_updated(struct node *node, uint64_t member); /* it joined, or its metadata changed */
void node_on_member_alive(struct node *node, uint64_t member, const char *name);
void node_on_member_dead(struct node *node, uint64_t member, const char *name); /* it failed or left */
void node_on_members_changed(struct node *node);                                /* in any way */
void node_on_log_conflict(struct node *node, const struct error *error); /* stops the node */
void node_on_tags_changed(struct node *node);                                   /* of this node */
void node_on_voter_replaced(struct node *node, uint64_t member);
void node_on_left(struct node *node); /* this node leaves the cluster now */
void node_on_leave_refused(struct node *node, const struct error *error);

/* The definitions of a deleted namespace were gone at this applied index. Returns whether that has been committed. */
bool node_on_namespace_forgotten(struct node *node, struct slice prefix, uint64_t index);

/* Append one field to the JSON object of `status`. */
static inline void status_text(struct buffer *out, const char *name, const char *value)
{
	buffer_format(out, ",\"%s\":", name);
	json_quote(out, slice_of(value));
}

static inline void status_number(struct buffer *out, const char *name, uint64_t value)
{
	buffer_format(out, ",\"%s\":%" PRIu64, name, value);
}

#endif
