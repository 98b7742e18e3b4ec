/* The scheduler's private interface to holds, reservations and replacements, which share the nodes between lasting work
 * and batch work. Include scheduler_parts.h to get it. */
#include "coordinator/scheduler/scheduler_parts.h" /* It includes this header where it needs it. */

#ifndef CLUSTERD_COORDINATOR_SCHEDULER_SCHEDULER_ROOM_H
#define CLUSTERD_COORDINATOR_SCHEDULER_SCHEDULER_ROOM_H

/* --- scheduler_hold.c --- */

/* Begins, moves or ends holds, if that is due. */
void hold_review(struct scheduler *scheduler);
/* The job to place next: `first`, which may be NULL, or the one whose held nodes have room now. */
struct job *hold_choose(const struct scheduler *scheduler, struct job *first);
enum hold_kind hold_kind_for(const struct node *node, const struct request *request);
void hold_note_placement(struct scheduler *scheduler, uint32_t placement);
void hold_note_end(struct scheduler *scheduler, const struct allocation *allocation);
void hold_forget(struct scheduler *scheduler, struct job *job); /* It has had its turn, or no longer waits. */
void hold_note_block(struct scheduler *scheduler, const struct job *job);
void hold_note_quota(struct scheduler *scheduler, const struct owner *owner); /* Less of it may be left. */
void hold_note_node(struct scheduler *scheduler, uint32_t slot); /* Its state or its lasting work has changed. */
void hold_explain(const struct scheduler *scheduler, const struct job *job, struct buffer *out);

/* --- scheduler_demand.c --- */

/* Returns how many tasks need room before any of them can start. */
uint32_t job_demand(const struct job *job);
/* Returns what must be free on the node for this many of those tasks. */
struct request job_demand_on(const struct scheduler *scheduler, const struct job *job, uint32_t slot, uint32_t tasks);
/* A node is idle when its batch tasks have ended. The first function ignores the job's constraints. */
bool job_fits_when_idle(const struct scheduler *scheduler, const struct job *job, uint32_t slot, uint32_t tasks);
uint32_t job_idle_capacity(const struct scheduler *scheduler, struct job *job, uint32_t slot);
bool job_could_start_when_idle(const struct scheduler *scheduler, struct job *job);
/* Whether neither its volumes nor `pinned` tie the task to another node. */
bool task_may_go_to(const struct scheduler *scheduler, struct job *job, uint32_t task, uint32_t slot);

/* --- scheduler_batch.c --- */

bool allocation_is_batch(const struct allocation *allocation); /* It must also take something. */
void batch_count(struct scheduler *scheduler, uint32_t slot, int32_t sign);
bool fits_without_batch(const struct scheduler *scheduler, const struct request *request, uint32_t slot);
struct forecast batch_forecast(const struct scheduler *scheduler, const struct request *request, uint32_t slot);
/* Whether the placement takes a resource of which its node now has too little for the request. */
bool batch_takes_from(const struct scheduler *scheduler, const struct allocation *placed,
                      const struct request *request);
bool request_has_port(const struct request *request, uint16_t port); /* Only fixed ports count. */
/* What the request needs beyond the resources of an allocation that ends first. */
struct request request_after(const struct scheduler *scheduler, const struct request *request,
                             const struct allocation *ending);
/* If the request lacks room that the end of any one batch task would give it, returns what it needs beyond that task.
 * Otherwise returns the request. */
struct request request_before_next_end(const struct scheduler *scheduler, const struct request *request, uint32_t slot);

/* --- scheduler_reservation.c --- */

enum reservation_state {
	RESERVATION_ENDED,  /* It keeps nothing until its claim changes. */
	RESERVATION_KEPT,   /* It is in the list of its node. */
	RESERVATION_PLACED, /* Its task has a placement, and gets the room back if that is refused. */
};

struct reservation {
	struct reservation_key {
		uint64_t job;
		uint32_t task, is_fallback;
	} key;
	struct scheduler_claim claim;
	enum reservation_state state;
	uint64_t owner; /* This is the job, or the worker job whose build it is. */
	uint32_t node;
	uint32_t priority;
	struct owner *priority_of; /* It holds a reference to the owner of its job. */
	bool has_room;             /* The node has the room for it. Only then does lasting work respect it. */
	bool lost_room;            /* It had the room, but work that it does not restrain has taken that. */
	bool has_ids;              /* The ports and counted resources of a stopping task of its group count for it. */
	bool needs_node;
	bool may_search; /* All other claims have had their own nodes, so this one may look at every node. */
	uint64_t revision;
	struct request request;
	LIST_ENTRY(reservation) of_node, of_job;
	UT_hash_handle hh;
};

struct job_room {
	uint64_t job;
	uint64_t revision; /* This counts the calls of scheduler_set_room. */
	LIST_HEAD(, reservation) reservations;
	UT_hash_handle hh;
};

struct job_room *job_room_find(const struct scheduler *scheduler, uint64_t job);
bool reservations_expire(struct scheduler *scheduler); /* Returns whether any has ended. */
void reservation_note_placement(struct scheduler *scheduler, const struct job *job, uint32_t task, bool is_placed);
void reservation_give_up(struct scheduler *scheduler, uint64_t job,
                         uint32_t task); /* Its replacement has had its turn. */
/* The reservations that were made on the node while it could not be used may have their room now. */
void reservations_note_usable(struct scheduler *scheduler, uint32_t slot);
/* Finds the reservations whose room has been taken. Call it before a lasting task frees room on the node, because they
 * would otherwise claim that room, which the task needs for its own next attempt. */
void reservations_note_losses(struct scheduler *scheduler, uint32_t slot);
void reservations_leave_node(struct scheduler *scheduler, uint32_t slot);
void reservations_finish(struct scheduler *scheduler);

/* --- scheduler_restraint.c --- */

/* Work that asks for room beside the reservations. */
struct claimant {
	uint64_t job, owner; /* Both are 0 for batch work. */
	uint32_t task;       /* It may use the reservation of this task of its job. May be NO_TASK or ALL_TASKS. */
	/* It may use reservations of a lower priority. */
	struct priority priority;
};

struct restraint {
	uint64_t job; /* The room is kept for this job. */
	bool lasts, outranks;
};

bool job_outranks(const struct job *job, const struct job *other);
bool job_takes_over(const struct job *job, const struct job *holder);
bool hold_would_restrain(const struct scheduler *scheduler, const struct job *holder, const struct job *job);
/* These return how many tasks the node's reservations allow, and how many they and its holders allow. */
uint32_t reservations_quota(const struct scheduler *scheduler, const struct claimant *claimant,
                            const struct request *each, uint32_t slot);
uint32_t restraint_quota(const struct scheduler *scheduler, const struct job *job, const struct request *each,
                         uint32_t slot);
struct restraint restraint_cause(const struct scheduler *scheduler, const struct job *job,
                                 uint32_t slot); /* They allow none. */

/* --- scheduler_replace.c --- */

/* Returns how many of its tasks the settings allow on the node, if it has room. */
uint32_t replacement_quota(const struct scheduler *scheduler, struct job *job, uint32_t slot);
/* Returns the request without what the replacement gets from its predecessors on the node. */
struct request replacement_needs(const struct scheduler *scheduler, const struct job *job, uint32_t slot,
                                 const struct request *request);
bool place_replacement(struct scheduler *scheduler, struct job *job);
/* Ends the request that has led to this allocation. Returns whether the pair shares its CPU, if it is on one node. */
bool replacement_confirm(struct scheduler *scheduler, const struct scheduler_allocation *facts);
void replacement_note_end(struct scheduler *scheduler, const struct allocation *ended);

#endif
