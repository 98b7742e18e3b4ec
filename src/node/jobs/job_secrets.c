/* Keeps tasks from starting without their secrets. A job is not scheduled while one of its secrets is missing, or the
 * leader cannot decrypt it. A task that was placed nevertheless, because a secret was deleted a moment later or because
 * only its own node lacks the key, is ignored by that node, and the leader orders it again when something changes. */
#include "node/jobs/placing_internal.h"

bool job_lacks_secrets(const struct node *node, const struct job *job)
{
	return secrets_obstacle(node, job_next_definition(node, job)->job->secrets, node->id, NULL) != NULL ||
	       templates_fail(node, job, NULL);
}

static bool may_wait_for_secrets(const struct allocation *allocation)
{
	return allocation->phase == ALLOCATION_PLACED && allocation->definition->job->secrets.count > 0;
}

void placing_secrets_changed(struct node *node)
{
	struct placing *placing = node->placing;
	if (!placing->leading)
		return;
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (job_next_definition(node, job)->job->secrets.count > 0)
			job_review_hold(node, job);
		for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
			if (may_wait_for_secrets(one) && group_is_placed(job) && !allocation_is_unwanted(one))
				ids_add(&tenant_of(placing, one->node)->orders, one->id);
		}
	}
}

void task_order_add_secrets(const struct node *node, const struct allocation *allocation,
                            Clusterd__Wire__TaskOrder *order, struct arena *arena)
{
	struct buffer bundle = BUFFER_EMPTY;
	if (!may_wait_for_secrets(allocation))
		return;
	secrets_bundle(node, allocation->definition->job->secrets, &bundle);
	order->secrets = (ProtobufCBinaryData){bundle.size, (uint8_t *)arena_string(arena, buffer_slice(&bundle))};
	buffer_finish(&bundle);
}

const char *job_explain_secrets(const struct node *node, const struct job *job, struct buffer *why)
{
	const struct definition *placed = job_next_definition(node, job);
	bool needed = job->state != JOB_STOPPING && scheduler_waiting(node->placing->scheduler, job->id) > 0;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		needed = needed || allocation_is_outdated(one);
		const char *reason = may_wait_for_secrets(one)
		                             ? secrets_obstacle(node, one->definition->job->secrets, one->node, why)
		                             : NULL;
		if (reason != NULL)
			return reason;
	}
	const char *reason = needed ? secrets_obstacle(node, placed->job->secrets, node->id, why) : NULL;
	return reason == NULL && templates_fail(node, job, why) ? "template" : reason;
}
