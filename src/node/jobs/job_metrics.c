/* The state of each service, system job and periodic job, for /metrics. Batch jobs are left out, because their names
 * are not bounded. */
#include "node/metrics.h"

#include "catalog/tables/jobs/services.h"
#include "node/jobs/placing_internal.h"

void job_count_tasks(const struct node *node, const struct job *job, struct job_metrics *metrics)
{
	bool system = job_kind(job) == JOB_SYSTEM;
	const struct job *child;
	LIST_FOREACH (child, &job->runs, of_periodic)
		job_count_tasks(node, child, metrics);
	if (job_kind(job) == JOB_WORKER)
		return;
	metrics->failures += job->failed;
	metrics->desired += system ? HASH_CNT(by_task, job->allocations) +
	                                     scheduler_waiting(node->placing->scheduler, job->id)
	                           : job->count;
	for (const struct allocation *one = job->allocations; one != NULL; one = one->by_task.next)
		metrics->healthy += task_health(node, one) == HEALTH_GOOD ||
		                    task_health(node, one->replacement) == HEALTH_GOOD;
}

size_t node_job_metrics(const struct node *node, struct job_metrics *ret_jobs, size_t limit)
{
	size_t count = 0;
	if (!node->placing->leading || !node->ready)
		return 0;
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL; job = job->by_name.next) {
		if (count++ >= limit)
			continue;
		struct job_metrics *metrics = &ret_jobs[count - 1];
		*metrics = (struct job_metrics){.name = job->definition->name,
		                                .periodic = job_kind(job) == JOB_PERIODIC};
		if (metrics->periodic)
			catalog_last_runs(node->catalog, job->id, &metrics->last_failed, &metrics->last_success_ms);
		else
			job_count_tasks(node, job, metrics);
	}
	return count;
}
