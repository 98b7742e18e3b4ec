/* The leader's windows onto the queues of ready calls (coordinator/state/instances/call_queues.h). The dispatcher gets the
 * calls in the windows, and the others wait in the catalog. For the files of this part.
 *
 *   window  of a queue: its lanes that the leader knows of
 *   lane    the calls with one value of `limit_by`
 *   visit   the calls of one instance in a lane, while the dispatcher has them
 *
 * A new call goes straight to the dispatcher if there is room and nothing waits before it. Otherwise it is deferred, and a
 * pass over the index finds it. A lane's passes read its instances in the order of their ids, and a window's passes read
 * its lanes in the order of their arrival. Three rules keep the dispatcher's choice what it would be with all calls:
 *
 * 1. When a lane runs empty, it is refilled before any call of the same or a lower priority is dispatched in its
 *    namespace.
 * 2. While others wait outside the window, an instance or a lane that has had its turn leaves it until the next pass.
 * 3. While lanes wait outside the window, one that is at its limit leaves it until the limit allows a start. */
#ifndef CLUSTERD_NODE_CALLS_BACKLOG_H
#define CLUSTERD_NODE_CALLS_BACKLOG_H

#include "base/heap.h"
#include "coordinator/state/instances/call_queues.h"
#include "node/calls/calls.h"
#include "node/node_internal.h"

struct backlog {
	uint32_t window_size; /* 0: it follows from instances_cached */
	struct window *windows;
	struct window_lane *lanes;
	struct visit *visits;
	TAILQ_HEAD(, window) unfinished; /* those with lanes to open or to refill */
	struct heap limited;             /* lanes under rule 3, by the end of their wait */
	size_t weight;                   /* of all visits */
	bool has_work;                   /* which could not be done in the last turn */
	bool has_read;                   /* in this turn; the first read does not depend on the time */
	msec timeouts_at;                /* when a deferred call may reach its start_timeout */
};

/* backlog.c */
void backlog_prepare(struct backlog *backlog, uint32_t window_size);
void backlog_lead(struct node *node);
void backlog_clear(struct node *node); /* after the dispatcher */
/* Offers a ready call that is not offered, or defers it. */
void backlog_admit(struct node *node, const struct call *call);
/* A call that is held back for a reason of its own does not stand for its lane. */
void backlog_exempt(struct node *node, const struct call *call);
void backlog_begin_turn(struct node *node);
/* Before each dispatch. It reads the catalog until `until_us` at most, and tells the dispatcher what must wait for more. */
void backlog_fill(struct node *node, long long until_us);
msec backlog_deadline(const struct node *node);
void backlog_limits_changed(struct node *node);
void backlog_count(const struct node *node); /* tells the dispatcher how many calls are deferred */
/* For struct dispatch_source. */
void backlog_call_left(void *node, void *ticket, bool served);
bool backlog_has_deferred(const void *ticket);
void backlog_limit_released(void *node, uint64_t value);

/* deferred.c */
static inline bool call_is_deferred(const struct call *call)
{
	return !call->offered && call_queue_is_ready(call->entry.queue);
}
bool call_became_ready_in_term(const struct node *node, const struct call *call);
uint64_t deferred_count(const struct node *node);
/* Since when a call of this process has waited, on the dispatcher's clock. */
msec deferred_since(const struct node *node, const struct definition *process, msec ready_ms);
msec deferred_earlier_wait(const struct node *node, const struct call *call); /* before this node began to lead */
/* Loads the first call of the queue. NULL: the queue is empty, or the node has failed. */
const struct call *deferred_sample(struct node *node, const struct call_queue *queue);
void deferred_expire(struct node *node, job_explainer *explain_job);
msec deferred_deadline(const struct node *node);
bool calls_catalog_ok(struct node *node, int code); /* fails the node if `code` is an error of the catalog */

#endif
