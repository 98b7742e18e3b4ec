/* The scheduler: which node runs which task of which job. Pure; the leader's soft state, filled anew from the catalog by each leader.
 *
 * It knows nodes (what they have), jobs (what their tasks ask for, and how many wait), and allocations (what is taken). What it
 * decides is only proposed: the state machine checks it once more against what is written down (two decisions may cross), so that
 * ports and resources are never given twice.
 *
 * Feasible is a node that is eligible and up, has the tags, is in the data centre, is among the job's nodes, and has cpu, memory,
 * ports and counted resources left. Among feasible ones the best score counts:
 *   PACK    the part of cpu and memory that is in use afterwards, the higher the better (best fit, as Borg and Nomad pack)
 *   SPREAD  the fewest allocations of the job, then the lower part in use
 *   RANDOM  one that has none of the job, drawn evenly
 * A job that has many tasks does not look at all nodes for each: it looks at a sample of feasible ones (power of two choices and
 * more; Sparrow, Nomad's limit), which is what makes 5,000 nodes cheap. A job for which few nodes are feasible finds them
 * nevertheless: a full look before it is said that nothing fits.
 *
 * People and namespaces are owners, which take turns by the share that they use (scheduler_people.c). Against other owners, the priority
 * of a namespace's job counts only up to the `max_priority` of its quota, and unless that is raised the job preempts only within it.
 *
 * An owner's jobs wait in the order of priority; among those of one priority services and system jobs come first, then the one with the
 * smallest dominant share of the cluster (Ghodsi et al., Dominant Resource Fairness, §4), by tasks where nobody asks for resources. One
 * for which nothing fits does not hold up others, and is looked at again when something that matters to it has changed. The steps of
 * workflows have an order among themselves (scheduler_steps.c), and a job that is overtaken for long holds a node (scheduler_hold.c).
 * Services, system jobs and workers are *lasting* work: they hold a node at once, and keep their room between two attempts.
 *
 * Preemption: a task of priority p that fits nowhere may put out allocations of priority ≤ p − 10, the fewest and lowest, on one node;
 * never of a system job: of the nodes those where the highest victim is the lowest, of them the one with the fewest. The victims are
 * told first; the place is kept for the task until they are gone. Groups and RANDOM put nobody out, and nobody goes for the sake of free
 * port numbers. */
#ifndef CLUSTERD_COORDINATOR_SCHEDULER_SCHEDULER_H
#define CLUSTERD_COORDINATOR_SCHEDULER_SCHEDULER_H

#include "base/buffer.h"
#include "base/error.h"
#include "base/random.h"
#include "base/slice.h"
#include "records/policy.h"
#include "workflow/jobs/job.h"

struct scheduler;

#define TAG_NO_INBOUND "clusterd.no-inbound" /* a node with it gets no task with `ports`, `network` or `group` */

struct scheduler_node {
	uint64_t id;
	struct slice name;
	struct slice host; /* of its address, without the port */
	struct slice datacenter;
	const struct slice *tags;
	size_t tag_count;
	uint32_t cpu;                 /* thousandths of a processor */
	uint64_t memory;              /* bytes */
	uint16_t port_low, port_high; /* the range of free ports, both included; 0: none */
	struct slice resources;       /* the ids that it declares; see workflow/steps/resources.h */
	bool eligible;                /* `node eligibility`, not draining, and its disk has room */
	bool up;
};

/* `seed` for what is drawn. */
struct scheduler *scheduler_create(uint64_t seed);
void scheduler_destroy(struct scheduler *scheduler);

/* Makes it known, or replaces what is known of it; everything is copied. Allocations on it stay. */
void scheduler_node_set(struct scheduler *scheduler, const struct scheduler_node *node);
void scheduler_node_remove(struct scheduler *scheduler, uint64_t id); /* its allocations must have been released */

/* Tasks `from` to `to` − 1 of the job wait, in addition to those that wait already. `settings` is borrowed until scheduler_job_remove.
 * Replacements of lost tasks wait with scheduler_task_waits. `not_before`: a task in backoff is not looked at earlier. A system job
 * waits for every feasible node by itself; its tasks are numbers that nodes have for as long as they are known. After one was
 * released its node is without it until `not_before`; MSEC_NEVER: for good. What is placed as a group waits as a whole, too: it is
 * looked at when as many tasks wait and are due as the last `to` says, or `count` when there was none. */
void scheduler_job_add(struct scheduler *scheduler, uint64_t job, const struct job_settings *settings, uint32_t from,
                       uint32_t to);
void scheduler_task_waits(struct scheduler *scheduler, uint64_t job, uint32_t task, msec not_before);
void scheduler_task_ended(struct scheduler *scheduler, uint64_t job, uint32_t task); /* It no longer waits. It has no placement. */
/* What decides a job's turn besides its settings. It lasts until scheduler_job_remove, and may be given before scheduler_job_add. */
struct scheduler_role {
	uint64_t instance; /* whose step it runs; 0: none */
	int32_t priority;  /* of that instance */
	bool yields; /* a hold may restrain it, if it is a step with resources or scheduler_restrain_jobs says so */
	uint64_t owner; /* the worker job whose build it is; 0: none */
	uint32_t needed_at; /* It waits as lasting work of this priority does, because such work needs it. 0: none does. */
};
void scheduler_job_role(struct scheduler *scheduler, uint64_t job, struct scheduler_role role);
/* Overrides the priority in the settings of a known job, also for its allocations. */
void scheduler_job_priority(struct scheduler *scheduler, uint64_t job, uint32_t priority);
void scheduler_restrain_jobs(struct scheduler *scheduler, bool restrain);
/* The node that a job or its replacement holds, or the first of several. */
struct scheduler_hold {
	uint64_t node; /* 0: there is no hold */
	bool stalled; /* no awaited task has ended for SCHEDULER_STALL_MS or more, so it restrains nothing */
};
#define SCHEDULER_OVERTAKEN_MS 30000
#define SCHEDULER_STALL_MS 600000
struct scheduler_hold scheduler_hold_of(const struct scheduler *scheduler, uint64_t job);
/* Whether the job has been overtaken for SCHEDULER_OVERTAKEN_MS by jobs that only scheduler_restrain_jobs would restrain. */
bool scheduler_is_starving(const struct scheduler *scheduler, uint64_t job);

/* Keeps waiting tasks off each node that ranks below one where they could fit, and off those of rank 0. The job neither
 * holds such a node nor preempts there. Returns false if no node above rank 0 could fit it. Repeat it when nodes change.
 * A group must fit as a whole. The choice is also made for a replacement that may run beside its old task. */
typedef unsigned scheduler_node_ranker(void *context, uint64_t node);
bool scheduler_avoid_nodes(struct scheduler *scheduler, uint64_t job, scheduler_node_ranker *rank, void *context);

/* While a job is held, its tasks wait but are not placed. An unknown job is ignored, and removing a job ends its hold. */
void scheduler_job_hold(struct scheduler *scheduler, uint64_t job, bool held);
/* Nothing of it waits any more, and placements that are not confirmed are taken back: one that is written down nevertheless comes with
 * scheduler_allocated. Its allocations stay until they are released. */
void scheduler_job_remove(struct scheduler *scheduler, uint64_t job);

/* An allocation that is written down: counts against its node, whatever is left of it, also where the node is not known. Its task no
 * longer waits: a new leader tells allocations first, then what waits. `ports`: as many as the job has. Of a known one,
 * only `timeout_at` is taken. */
struct scheduler_allocation {
	uint64_t id;
	uint64_t job;
	uint32_t task;
	uint64_t node;
	const uint16_t *ports;
	msec timeout_at; /* when its timeout ends it; 0: never */
	uint64_t replaces; /* the allocation beside which it runs; 0: none */
};
void scheduler_allocated(struct scheduler *scheduler, const struct scheduler_allocation *allocation,
                         const struct job_settings *settings);
/* It has ended and everything of it is gone. */
void scheduler_released(struct scheduler *scheduler, uint64_t allocation);

/* The next decision; false: none now. A placement counts against its node at once, until it is confirmed by scheduler_allocated with
 * the same job and task, or taken back by scheduler_refused (the state machine did not take it; the task waits again). */
struct scheduler_placement {
	uint64_t job;
	uint32_t task;
	uint64_t node;
	uint16_t ports[JOB_PORTS_MAX];
	const uint64_t
		*victims;    /* allocations to be stopped first: the placement itself comes once they were released */
	size_t victim_count; /* 0: place it now */
	uint64_t replaces;   /* see scheduler_replace; 0: none */
};
bool scheduler_next(struct scheduler *scheduler, msec now, struct scheduler_placement *ret_placement);
void scheduler_refused(struct scheduler *scheduler, uint64_t job, uint32_t task);
/* What was decided last takes the number of the first task from `from` to `to` − 1 that waits for victims, and that one takes its number:
 * tasks are alike, but for those that are PINNED. Returns the number that it has now. */
uint32_t scheduler_renumber(struct scheduler *scheduler, const struct scheduler_placement *placement, uint32_t from,
                            uint32_t to);
/* A group is placed whole or not at all: its tasks come one after another from scheduler_next, never a part of them. */

/* When scheduler_next may have something, if nothing else happens; 0: now; MSEC_NEVER. */
msec scheduler_deadline(const struct scheduler *scheduler);
uint32_t scheduler_waiting(const struct scheduler *scheduler, uint64_t job); /* 0: all jobs together */
/* How many tasks are due, and fit nowhere; not of a system job. */
uint32_t scheduler_without_room(const struct scheduler *scheduler, uint64_t job);
/* Whether they would not fit even if all batch tasks and all tasks of worker jobs ended. */
bool scheduler_is_stuck(const struct scheduler *scheduler, uint64_t job);
/* Whether a node lacks the system job that had it or has room for it, and can run tasks. So does one that is about to get it. */
bool scheduler_system_is_missed(const struct scheduler *scheduler, uint64_t job);

/* Why nothing of the job is placed, for a person: how many nodes are left out by what, one line for each reason, the most frequent
 * first ("3 of 5 nodes: memory: 512 MiB requested, at most 200 MiB free"); what would help. Appended as plain text; empty when nothing of
 * it waits. */
void scheduler_explain(const struct scheduler *scheduler, uint64_t job, struct buffer *out);

/* Whether the job could be placed at all on the nodes that are known, however little they have left now: 0; ERR_CONFLICT when RANDOM
 * asks for more different nodes than suit it, ERR_NOT_FOUND when PINNED names one that is none. Nodes that are down or not eligible
 * count: they may come back. To be asked before a job is begun, by a leader that knows the nodes. */
int scheduler_check(struct scheduler *scheduler, const struct job_settings *settings, uint32_t tasks,
                    struct error *error);

/* Whether this many tasks would fit together if all known nodes were empty, up and eligible. If not, it appends lines
 * that say why. Without a known node it returns true. */
bool scheduler_can_ever_fit(struct scheduler *scheduler, const struct job_settings *settings, uint32_t tasks,
                            struct buffer *why);

/* Where `job plan` says that tasks would run: what scheduler_next would decide if the job were added now, with nothing changed that
 * could be seen; those that wait already keep waiting. At most `count` are written, and their number returned; the rest finds no
 * place, and why is appended to `ret_why` (NULL: it is not asked). Ports are those that would be given. Where others would have to go
 * first, `victim_count` says how many, and `victims` is NULL. */
size_t scheduler_plan(struct scheduler *scheduler, const struct job_settings *settings, uint32_t tasks,
                      struct scheduler_placement *ret_placements, size_t count, struct buffer *ret_why);
/* The same for a new version of a job, which has the room of the old one. */
size_t scheduler_plan_update(struct scheduler *scheduler, uint64_t job, const struct job_settings *settings,
                             uint32_t tasks, struct scheduler_placement *ret_placements, size_t count,
                             struct buffer *ret_why);

/* Whether this many tasks of the job find another node now, beside all that it has, and nobody has to go for them. Never those that are
 * PINNED. */
bool scheduler_can_move(struct scheduler *scheduler, uint64_t job, const struct job_settings *settings, uint32_t tasks);
/* Appends what each node lacks for one more task of the job. */
void scheduler_explain_move(struct scheduler *scheduler, uint64_t job, const struct job_settings *settings,
                            struct buffer *out);

/* The request for the replacement of an allocation. A job has one at a time. */
struct scheduler_replacement {
	uint64_t old;
	const struct job_settings *settings;
	uint32_t group_tasks; /* All tasks of the job stop, and this many start. 0: it is no group. */
	bool stops_first;     /* It must not run beside `old`. */
	bool stays;           /* It must run on the node of `old`. */
	bool may_preempt;     /* Only batch tasks are preempted. */
};
enum replacement_state {
	REPLACEMENT_QUEUED,      /* It has not had its turn yet. */
	REPLACEMENT_PREEMPTS,    /* It starts when its victims have ended. */
	REPLACEMENT_KEPT_OUT,    /* It would run beside `old` if there were no batch work. */
	REPLACEMENT_STOPS_FIRST, /* Even then it would fit only after `old`. It is not placed, but holds a node. */
	REPLACEMENT_NEVER_FITS,  /* Only the end of other lasting work, or another node, could make room. */
};
/* Puts the request into the queue, or updates it. scheduler_next returns its placement. Repeat the call only after that
 * placement has been applied or refused. The request ends with its allocation, with `old`, or with the job. */
enum replacement_state scheduler_replace(struct scheduler *scheduler, const struct scheduler_replacement *asked);
void scheduler_withdraw_replacement(struct scheduler *scheduler, uint64_t job);
void scheduler_explain_replacement(const struct scheduler *scheduler, uint64_t job, struct buffer *out);

/* Room that a lasting task keeps for its next attempt. The claim stops restraining others once the task is due and has had its
 * turn in the queue, or its replacement has. */
struct scheduler_claim {
	uint32_t task;
	uint32_t attempt;                    /* The task has made this many attempts. A new number renews the claim. */
	const struct job_settings *settings; /* These are the settings of the next attempt. */
	const struct job_settings *less;     /* If not NULL, the claim is only for what `settings` need beyond these. */
	uint64_t node;                       /* The room is kept on this node if possible. */
	uint64_t stopping;                   /* This allocation ends first, and its room counts. 0: none does. */
	bool may_move;                       /* If `node` lacks the room, another node may keep it. */
	bool awaits_event;                   /* The task cannot have its turn before the claim changes. */
	bool is_fallback;                    /* This second claim of the task has no turn. */
	bool restrains_only_batch;           /* Other lasting work may take the room of this fallback. */
};
/* Replaces all claims of the job. Claims that are unchanged keep their nodes. `owner` is as in scheduler_role. */
void scheduler_set_room(struct scheduler *scheduler, uint64_t job, uint64_t owner, const struct scheduler_claim *claims,
                        size_t count);
/* Looks on other nodes for the new claims that have found no room on their own. Call it after scheduler_set_room for all
 * jobs that have changed, so that no claim takes the room that another task has just left. */
void scheduler_search_room(struct scheduler *scheduler, uint64_t job);
/* Gives room back to the claims that have lost it to work which no reservation restrains, if it is free again. Call it after
 * scheduler_set_room for all jobs that have changed, for the same reason. */
void scheduler_restore_room(struct scheduler *scheduler);
/* Whether the job has exactly these claims. */
bool scheduler_has_room(const struct scheduler *scheduler, uint64_t job, const struct scheduler_claim *claims, size_t count);

/* Visits the job of each batch task that has what the job or its replacement waits for. A job may be visited repeatedly. */
typedef void scheduler_job_visitor(void *context, uint64_t job);
void scheduler_each_in_the_way(const struct scheduler *scheduler, uint64_t job, scheduler_job_visitor *visit, void *context);

/* The node to which a task returns, if job_has_homes. A required home without a node keeps the task waiting. */
struct scheduler_home {
	uint64_t node; /* 0: none */
	bool required;
	uint64_t later; /* without `node`: the one that has its volumes, which are still in use; 0: none */
	bool yields;    /* The task does not return if a node with room has fewer tasks of its job. */
};
typedef struct scheduler_home scheduler_home_finder(void *context, uint64_t job, uint32_t task);
void scheduler_set_homes(struct scheduler *scheduler, scheduler_home_finder *find, void *context);
/* The nodes on which a task has recently failed, the latest first. It goes to one of them only if no other node has
 * room, and then to the one whose failure is the oldest. The tasks of a group must all get the same answer.
 * A node is listed once for each failure. */
#define SCHEDULER_FAILURES_MAX 8U
struct scheduler_failures {
	uint64_t nodes[SCHEDULER_FAILURES_MAX];
	uint32_t count;
	uint32_t tolerated; /* Spreading matters more than a single failure among this many at the start of the list. */
};
typedef struct scheduler_failures scheduler_failure_finder(void *context, uint64_t job, uint32_t task);
void scheduler_set_failures(struct scheduler *scheduler, scheduler_failure_finder *find, void *context);
/* Tries to place the job's tasks again, because their homes have changed. */
void scheduler_job_wake(struct scheduler *scheduler, uint64_t job);
/* Whether a node with room for a task of the job has at least two fewer of its tasks than another node. */
bool scheduler_is_uneven(const struct scheduler *scheduler, uint64_t job);
/* Whether several tasks of the job share a node, while a node with room has none. */
bool scheduler_is_crowded(const struct scheduler *scheduler, uint64_t job);
/* Whether the node suits this task, and now has room for `count` such tasks beside the reservations of other jobs. max_per_node is not
 * considered. */
bool scheduler_can_take(struct scheduler *scheduler, uint64_t node, uint64_t job, const struct job_settings *settings,
                        uint32_t task, uint32_t count);
/* Whether the settings allow a task on this node, and on no other that is up and eligible, if all were empty. */
bool scheduler_needs_node(struct scheduler *scheduler, uint64_t node, const struct job_settings *settings);
/* Whether the node meets the constraints of these settings, whatever its state and its free capacity. */
bool scheduler_node_matches(struct scheduler *scheduler, uint64_t node, const struct job_settings *settings);
/* Whether a task with these settings fits on the allocation's node once the allocation has ended. */
bool scheduler_can_stay(struct scheduler *scheduler, uint64_t allocation, const struct job_settings *settings);
/* The nodes that may get a task with these settings once the allocation has ended: the suitable ones that run its job, and those with
 * room. `returns`: the task stays on its node if it fits. Returns their number; the caller frees the list. */
size_t scheduler_destinations(struct scheduler *scheduler, uint64_t allocation, const struct job_settings *settings,
                              bool returns, uint64_t **ret_nodes);

/* Keeps the tasks of each owner within a quota. The scheduler asks for an owner's quota when it first gets a job of that
 * owner, and for all of them during this call, so repeat the call after a change. */
typedef struct quota scheduler_quota_finder(void *context, struct slice owner);
void scheduler_set_quotas(struct scheduler *scheduler, scheduler_quota_finder *find, void *context);
/* Whether the job's next task would exceed its owner's quota. */
bool scheduler_is_over_quota(const struct scheduler *scheduler, uint64_t job);
/* Gives what the owner's allocations and placements have reserved. */
struct quota scheduler_used_by(const struct scheduler *scheduler, struct slice owner);
/* Appends the name of each person who has unfinished jobs, with a NUL after it. */
void scheduler_list_people(const struct scheduler *scheduler, struct buffer *out);

/* How many waiting tasks are in backoff, and so do not wait for a node. */
uint32_t scheduler_delayed(const struct scheduler *scheduler, uint64_t job);

/* Whether a new version of the job finds a place for this allocation's task once that has ended, though others may have to go for it. Of
 * a group: for so many tasks, once all that there is of it has ended. A system job may also go from a node that it is not for any more. */
bool scheduler_can_replace(struct scheduler *scheduler, uint64_t allocation, const struct job_settings *settings,
                           uint32_t tasks);

#endif
