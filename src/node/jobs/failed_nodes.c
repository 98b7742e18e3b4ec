/* Tells the scheduler on which nodes a task has failed, because the cause may be the machine. The answer comes from the
 * catalog's allocations, so a new leader gives the same one. The nodes that this leader knows to be failing follow. */
#include "node/jobs/placing_internal.h"

#include "catalog/tables/jobs/job_history.h"
#include "node/cluster/cluster.h"

bool job_may_use_local_data(const struct job_settings *settings)
{
	const struct isolation_settings *isolation = &settings->isolation;
	for (uint32_t i = 0; i < isolation->container.mount_count; i++) {
		if (isolation->container.mounts[i].from == MOUNT_FROM_HOST)
			return true;
	}
	return settings->volume_count > 0 || isolation->read_only_count > 0 || isolation->writable_count > 0 ||
	       settings->fence || job_stops_first(settings);
}

static uint32_t capped(uint64_t failures)
{
	return failures < SCHEDULER_FAILURES_MAX ? (uint32_t)failures : SCHEDULER_FAILURES_MAX;
}

/* One failure restarts the whole group, so no other task should take that node either. */
static int find_for_group(struct catalog *catalog, const struct job *job, uint64_t *ret_nodes)
{
	uint64_t failures = 0;
	for (const struct job_task *waiting = job->waiting; waiting != NULL; waiting = waiting->hh.next)
		failures += waiting->failures;
	return failures > 0 ? catalog_job_failed_nodes(catalog, job->id, capped(failures), ret_nodes) : 0;
}

static int find_for_task(struct catalog *catalog, const struct job *job, uint32_t task, uint64_t *ret_nodes)
{
	const struct allocation *replaced;
	const struct job_task *waiting;
	HASH_FIND(by_task, job->allocations, &task, sizeof task, replaced);
	if (replaced != NULL) /* Only the earlier attempts to replace it count. */
		return catalog_task_failed_nodes(catalog, job->id, task, replaced->id, SCHEDULER_FAILURES_MAX,
		                                 ret_nodes);
	HASH_FIND(hh, job->waiting, &task, sizeof task, waiting);
	if (waiting == NULL || waiting->failures == 0)
		return 0;
	return catalog_task_failed_nodes(catalog, job->id, job_task_index(job, task), 0, capped(waiting->failures),
	                                 ret_nodes);
}

/* Each attempt that has failed had another job, so only the call knows. */
static struct scheduler_failures find_for_step(const struct node *node, const struct job *job)
{
	const struct call *call = machine_call(node->machine, job->call.of.instance, (uint32_t)job->call.of.ref);
	const struct node_use *use = call != NULL && call->state == CALL_READY && call->node != NULL
	                                     ? homes_live_node(node, call->node->data)
	                                     : NULL;
	return use != NULL ? (struct scheduler_failures){{use->id}, .count = 1} : (struct scheduler_failures){0};
}

struct scheduler_failures failed_nodes_find(void *context, uint64_t id, uint32_t task)
{
	const struct node *node = context;
	const struct job *job = machine_job(node->machine, id);
	struct scheduler_failures failures = {0};
	if (job != NULL && job_is_step(job))
		return find_for_step(node, job);
	if (job == NULL || job_may_use_local_data(job_placed_definition(job)->job))
		return failures;
	int count = job_placed_definition(job)->job->group ? find_for_group(node->catalog, job, failures.nodes)
	                                                   : find_for_task(node->catalog, job, task, failures.nodes);
	/* This is only a preference, so a failed read must not keep the task from running. */
	failures.count = count > 0 ? (uint32_t)count : 0;
	const struct job_settings *settings = job_placed_definition(job)->job;
	if (settings->type == JOB_SERVICE && settings->placement == JOB_SPREAD && !settings->group)
		failures.tolerated = failures.count;
	failures.count += (uint32_t)failing_nodes_avoided(node, failures.nodes + failures.count,
	                                                  SCHEDULER_FAILURES_MAX - failures.count);
	return failures;
}
