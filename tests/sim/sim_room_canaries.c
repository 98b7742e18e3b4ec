/* See sim_room.h. While roomwide waits for its promotion, its new version has only the canary, and an old task that has run
 * beside the canary starts again if it ends. The check reads only the leader's catalog. */
#include "sim/sim_room.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/node_internal.h"
#include "sim/sim_bugs.h"

#include <inttypes.h>

#define RESTART_MS 12000 /* This is somewhat more than the service's backoff. */

/* The canary that was last seen beside a task of the previous version. */
static struct {
	uint64_t canary;
	uint64_t old_node;
	uint64_t newest_allocation; /* No higher id had been given out when the old task was last seen. */
	bool owns_room;             /* Nothing may rightly have taken the old task's room since then. */
	msec could_start_since;
} pair;

void canaries_forget(void)
{
	pair.owns_room = false;
	pair.could_start_since = sim_running->now;
}

/* Returns the first allocation of the new version, and fails if another task has that version too. */
static const struct allocation *only_canary(const struct job *job)
{
	const struct allocation *canary = NULL;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (one->definition != job->definition || one->stopping)
			continue;
		if (canary != NULL && canary->task != one->task)
			sim_fail(sim_running,
			         "promise 3: two tasks of job %" PRIu64 " run the version that is not promoted",
			         job->id);
		canary = canary != NULL ? canary : one;
	}
	return canary;
}

static bool old_task_could_start(const struct node *leader, const struct job_settings *settings)
{
	const struct node_use *use = machine_node(leader->machine, pair.old_node);
	if (pair.owns_room && use != NULL && room_fits(leader, use, settings, pair.newest_allocation))
		return true;
	use = machine_nodes(leader->machine);
	while (use != NULL && !room_fits(leader, use, settings, UINT64_MAX))
		use = use->hh.next;
	return use != NULL && !room_is_contested(leader);
}

void canaries_check(const struct node *leader, uint64_t newest_allocation)
{
	const struct job *job = machine_job_named(leader->machine, SLICE("roomwide"));
	bool is_paused = job != NULL && job->rollout.state == ROLLOUT_PAUSED && job->rollout.previous != NULL &&
	                 machine_version(leader->machine) >= FEATURE_TASK_VERSIONS;
	const struct allocation *canary = is_paused ? only_canary(job) : NULL;
	const struct allocation *old = canary != NULL ? allocation_partner(canary) : NULL;
	if (old != NULL && old->definition == job->rollout.previous) {
		pair.canary = canary->id;
		pair.old_node = old->node;
		pair.newest_allocation = newest_allocation;
		/* On one node, the two tasks may share their CPU. */
		pair.owns_room = old->node != canary->node && old->use->drain == DRAIN_NONE;
	}
	if (canary == NULL || old != NULL || canary->id != pair.canary || canary->use->drain != DRAIN_NONE ||
	    !canary->use->alive || !old_task_could_start(leader, job->rollout.previous->job))
		pair.could_start_since = sim_running->now;
	if (sim_running->now - pair.could_start_since > RESTART_MS)
		sim_fail(sim_running, "promise 3: the old task beside canary %" PRIu64 " does not start again",
		         pair.canary);
}
