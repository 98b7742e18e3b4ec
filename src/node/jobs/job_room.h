/* The room that a lasting job keeps beyond its allocations. job_room.c derives it from the job's state, and rooms.c gives
 * it to the scheduler. Private to node/jobs. */
#ifndef CLUSTERD_NODE_JOBS_JOB_ROOM_H
#define CLUSTERD_NODE_JOBS_JOB_ROOM_H

#include "base/table.h"
#include "coordinator/scheduler/scheduler.h"
#include "node/jobs/jobs.h"

/* The nodes on which the tasks of one version ran before one rollout. job_room_derive reads them once from the catalog. */
struct earlier_nodes {
	const struct definition *version;
	uint64_t first_allocation; /* This identifies the rollout. */
	uint64_t *by_task;         /* An entry is 0 if the node is not known. */
	uint32_t count;
};

/* What the leader knows about the job beyond the state machine. */
struct room_decisions {
	const struct definition *next; /* Tasks that wait start with this version. */
	const struct table *stops;     /* The leader has proposed to stop the allocations with these ids. */
	struct earlier_nodes *earlier;
};

struct job_claims {
	struct scheduler_claim *all;
	size_t count, capacity;
};

/* Appends the claims of the job. `crashes` caches what the catalog says about crashed attempts, and may be NULL. */
void job_room_derive(const struct node *node, const struct job *job, const struct room_decisions *decisions,
                     struct table *crashes, struct job_claims *claims);

/* Whether a task of the previous version has to start again if it ends beside this canary before the promotion. */
bool canary_keeps_old_task(const struct node *node, const struct allocation *canary);
/* Returns the first canary beside which such a task is missing now, or NULL. */
const struct allocation *job_lone_canary(const struct node *node, const struct job *job, const struct table *stops);

/* Notes that the state of a job has changed. */
void rooms_mark(struct placing *placing, uint64_t job);
void rooms_mark_all(struct node *node);     /* The stored times have changed. */
void rooms_mark_volumes(struct node *node); /* The nodes that have volumes may have changed. */
/* Gives the scheduler the claims of all marked jobs. This must precede each decision that relies on free room. */
void rooms_settle(struct node *node);
/* Whether the scheduler has the claims that follow from the job's state, derived afresh. */
bool rooms_are_derived(const struct node *node, uint64_t job);

#endif
