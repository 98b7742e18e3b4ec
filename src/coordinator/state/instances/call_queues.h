/* Sorts the open calls of steps into queues, and keeps an index of them in the catalog, so that they can wait there.
 *
 * The calls of one queue agree in everything that decides whether and where they can start: the definition, the priority,
 * the build, and so on. Within a queue, a lane has those with the same value of `limit_by`. So if one call of a lane cannot
 * start, none can, and the leader needs only a few of each in memory (node/calls/backlog.h).
 *
 * A call changes its queue at the end of the commands that changed it. Its row is written later, by the commit or when the
 * leader reads the index, so a quick call never has one. Nothing here affects what a command does. */
#ifndef CLUSTERD_COORDINATOR_STATE_CALL_QUEUES_H
#define CLUSTERD_COORDINATOR_STATE_CALL_QUEUES_H

#include "coordinator/state/machine.h"

enum call_queue_state {
	CALLS_ACTIVE, /* they run, or need the leader's attention for another reason; they stay in memory */
	CALLS_READY,
	CALLS_HELD, /* ready, but paused or behind a cancellation */
	CALLS_BACKOFF,
};

#define ACTIVE_QUEUE 1 /* the id of the only queue in that state; it has only the lane 0 */

struct call_queue {
	uint64_t id; /* a hash of what its calls have in common, and so the same on all servers */
	enum call_queue_state state;
	const struct definition *process; /* as registered; NULL in the active queue */
	int32_t priority;
	struct text *limit_by; /* the parameter by which its lanes were made */
	bool troubled;         /* its calls are blocked, or keep failing */
	uint64_t calls;
	uint64_t offered; /* see struct call */
	uint64_t calls_written;
	struct call_share *shares; /* see workload.h */
	UT_hash_handle hh;
};

static inline bool call_queue_is_ready(const struct call_queue *queue)
{
	return queue != NULL && (queue->state == CALLS_READY || queue->state == CALLS_HELD);
}

/* The entry of its process's `memory` that the next attempt of a waiting call gets. */
static inline uint32_t call_memory_index(const struct call *call)
{
	return process_memory_index(&call->process->settings, attempt_number(call->attempt) + 1);
}

const struct call_queue *machine_call_queues(const struct machine *machine); /* continue with hh.next; some are empty */
const struct call_queue *machine_call_queue(const struct machine *machine, uint64_t id);
bool call_is_of_notice(const struct call *call); /* its instance delivers one */
bool call_has_failed_often(const struct call *call);

/* For the leader. */
void machine_set_leading(struct machine *machine, bool leading); /* no call is offered afterwards */
void machine_set_offered(struct machine *machine, const struct call *call, bool offered);
/* Takes a ready call that has changed its queue or lane without EFFECT_CALL_READY. NULL: there is none. */
const struct call *machine_take_moved_call(struct machine *machine);
bool machine_has_moved_calls(const struct machine *machine);
uint64_t machine_last_instance(const struct machine *machine);
/* Whether the index is up to date, or call_index_write can make it so without waiting for SQLite. */
bool call_index_is_available(const struct machine *machine);
int call_index_write(struct machine *machine); /* returns the catalog's code */
size_t call_index_unwritten(const struct machine *machine);

/* The index needs work that no command causes: after an upgrade, and after a change of `limit_by`. */
bool call_index_needs_work(const struct machine *machine);
bool call_index_is_complete(
	const struct machine *machine); /* false until all instances of an older release are in it */
int call_index_work(struct machine *machine, struct error *error); /* a few instances; in a transaction */

/* For the other files of the state machine. */
struct call_queues {
	struct call_queue *all;
	TAILQ_HEAD(, call) changed, unwritten, moved;
	size_t unwritten_count;
	struct old_entry *old; /* rows to delete, and lanes that may have become empty */
	size_t old_count, old_capacity;
	uint64_t next_unindexed; /* an instance; 0: none */
	uint64_t units_seen;
	bool has_outdated; /* a queue's `limit_by` may not be that of its process any more */
	bool leading;
};

void call_queues_init(struct machine *machine);
int call_queues_load(struct machine *machine, struct error *error);
void call_queues_release(struct machine *machine);
void call_changed(struct machine *machine, struct call *call);
void running_calls_changed(struct machine *machine, const struct running *running);
void call_became_ready(struct machine *machine, struct call *call);
void call_queues_sort(struct machine *machine); /* between commands */
int call_queues_commit(struct machine *machine);
int call_queues_attach(struct machine *machine, struct running *running); /* it has been loaded */
void call_queues_detach(struct machine *machine, struct call *call);      /* it is closed, or leaves memory */

#endif
