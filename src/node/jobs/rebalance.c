/* Decides whether `job rebalance` starts a rollout. The rollout is an ordinary restart: it places each replacement on the
 * node with the fewest tasks of the job, so the tasks are spread evenly when it ends. A task that stops first or is fenced
 * otherwise returns to its node, but in a restart it leaves for a node with fewer tasks. */
#include "node/jobs/placing_internal.h"

#include "coordinator/state/jobs/job_builds.h"

#include <inttypes.h>

/* Why no restart can spread the job's tasks, or NULL. */
static const char *why_fixed(const struct job *job)
{
	const struct job_settings *settings = job->definition->job;
	if (job_kind(job) != JOB_SERVICE)
		return "it is not a service";
	if (job->state == JOB_STOPPING)
		return "it is stopping";
	if (settings->volume_count > 0)
		return "its tasks stay with their volumes; move those with `clusterctl volume move`";
	if (settings->group)
		return "its tasks form a group; place them all again with `clusterctl job restart`";
	if (settings->placement != JOB_SPREAD)
		return "its placement is not `spread`";
	if (job_stays_with_paths(settings))
		return "its tasks stay with the host paths that they write to";
	return NULL;
}

static const char *why_refused(const struct job *job)
{
	enum rollout_state state = job->rollout.state;
	if (why_fixed(job) == NULL && state != ROLLOUT_NONE && state != ROLLOUT_COMPLETED && state != ROLLOUT_REVERTED)
		return "its last rollout has not completed; see `clusterctl job rollout`";
	return why_fixed(job);
}

bool rebalance_moves_tasks(const struct job *job)
{
	return job->rollout.restart && job->rollout.state == ROLLOUT_RUNNING && job_has_homes(job->definition->job) &&
	       why_fixed(job) == NULL;
}

bool rebalance_is_under_way(const struct node *node, const struct job *job)
{
	return rebalance_moves_tasks(job) && scheduler_is_uneven(node->placing->scheduler, job->id);
}

bool rebalance_is_needed(const struct node *node, const struct job *job)
{
	return job->count > 1 && !job_is_build(job) && why_refused(job) == NULL &&
	       scheduler_is_crowded(node->placing->scheduler, job->id);
}

int placing_check_rebalance(const struct node *node, uint64_t id, struct error *error)
{
	const struct job *job = machine_job(node->machine, id);
	if (!node->placing->leading)
		return error_set(error, ERR_BUSY, "the leader is not ready yet; try again");
	if (job == NULL)
		return error_set(error, ERR_NOT_FOUND, "there is no active job %" PRIu64, id);
	const char *why = why_refused(job);
	if (why != NULL)
		return error_set(error, ERR_CONFLICT, "cannot rebalance job %.*s, because %s",
		                 SLICE_ARGS(job->definition->name), why);
	if (!scheduler_is_uneven(node->placing->scheduler, id))
		return error_set(error, ERR_EXISTS,
		                 "the tasks of %.*s are already spread evenly over the nodes that have room",
		                 SLICE_ARGS(job->definition->name));
	return 0;
}
