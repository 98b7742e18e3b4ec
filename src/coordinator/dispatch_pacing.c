/* Keeps instances of a workflow function from beginning faster than the workers take their runs.
 *
 * Activations need no credit, so in a burst every instance would begin at once and then wait for a slot. The workers'
 * caches would overflow, and each function would be replayed for its run and again for the run's outcome. New instances
 * therefore wait while many others of their workflow wait for a slot. If those wait for long, the steps are slow, replays
 * cost little beside them, and new instances begin so that they can set their timers and take their signals.
 * One run of a higher priority counts as many, because a function that begins may take a free slot for its first run. */
#include "coordinator/dispatch_internal.h"

#define BACKLOG_INSTANCES 64
#define BACKLOG_AGE_MS 5000

bool work_begins_instance(const struct work *work)
{
	return work->queue->process->duty == DUTY_ACTIVATION && (work->key.ref & INT32_MAX) == 1;
}

bool pacing_holds(struct dispatch *dispatch, const struct work *work, msec now)
{
	if (!work_begins_instance(work))
		return false;
	const struct definition *run = work->queue->process - DUTY_ACTIVATION + DUTY_RUN;
	const struct waiting *runs = dispatch_queue_find(dispatch, run, work->queue->group);
	const struct lane *lane = runs != NULL ? heap_top(&runs->lanes) : NULL;
	if (lane == NULL || lane->priority < work->options.priority ||
	    (lane->priority == work->options.priority && fair_queue_owner_count(&lane->works) < BACKLOG_INSTANCES))
		return false;
	msec until = ((const struct work *)fair_queue_first(&lane->works))->since + BACKLOG_AGE_MS;
	if (until <= now)
		return false;
	dispatch->paced_until = msec_earlier(dispatch->paced_until, until);
	return true;
}

/* A worker that gets a free slot wakes the queue earlier, like every queue that it serves. */
void pacing_wake(struct dispatch *dispatch, msec now)
{
	if (dispatch->paced_until > now)
		return;
	dispatch->paced_until = MSEC_NEVER;
	while (!TAILQ_EMPTY(&dispatch->blocked))
		dispatch_queue_enter(dispatch, TAILQ_FIRST(&dispatch->blocked), QUEUE_RUNNABLE);
}
