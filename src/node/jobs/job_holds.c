/* Decides whether the scheduler may place the tasks of a job. It may not while the job is paused or lacks a secret, or
 * while the step that it runs is paused or is a cleanup that must wait. A task that was placed just before the pause still starts. */
#include "node/jobs/placing_internal.h"

#include "coordinator/state/instances/paused_processes.h"
#include "node/calls/calls.h"

bool job_is_paused_step(const struct node *node, const struct job *job)
{
	struct catalog_instance row;
	if (job->call.of.ref == 0)
		return false;
	if (job_process_is_paused(node->machine, job) == 1)
		return true;
	const struct running *running = machine_find(node->machine, job->call.of.instance);
	if (running != NULL)
		return running->paused;
	return catalog_instance_read(node->catalog, job->call.of.instance, &row) == 0 && slice_is(row.state, "paused");
}

bool job_is_held_cleanup(const struct node *node, const struct job *job)
{
	const struct call *call = machine_call(node->machine, job->call.of.instance, (uint32_t)job->call.of.ref);
	return call != NULL && stops_hold(node, call);
}

void job_review_hold(struct node *node, const struct job *job)
{
	templates_watch(node, job);
	if (job->priority != 0)
		scheduler_job_priority(node->placing->scheduler, job->id, job->priority);
	scheduler_job_hold(node->placing->scheduler, job->id,
	                   job_after_holds(node, job) || job->schedule.paused || job_lacks_secrets(node, job) ||
	                           job_is_paused_step(node, job) || job_is_held_cleanup(node, job) ||
	                           job_order_holds(node, job));
}

void placing_process_pause_changed(struct node *node)
{
	const struct job *job = node->placing->leading ? machine_jobs(node->machine) : NULL;
	for (; job != NULL; job = job->hh.next) {
		if (job->call.of.ref != 0)
			job_review_hold(node, job);
	}
}

void placing_pause_changed(struct node *node, uint64_t instance)
{
	const struct running *running = node->placing->leading ? machine_find(node->machine, instance) : NULL;
	for (const struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next) {
		const struct job *job = machine_job_of(node->machine, call);
		if (job != NULL)
			job_review_hold(node, job);
	}
}
