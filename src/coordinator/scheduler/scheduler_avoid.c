/* Keeps a step or an array off the nodes that it should avoid. Those nodes leave its class, so the rest of the
 * scheduler treats them like nodes without a required tag. */
#include "coordinator/scheduler/scheduler_parts.h"

/* Whether the node matches the job's settings, even if the job avoids it now. */
static bool matches(const struct job *job, const struct node *node)
{
	struct slice tag;
	enum mismatch mismatch = node != NULL && node->known ? class_match(job->shape->class, node, &tag) : NOT_LISTED;
	return mismatch == MATCHES || mismatch == AVOIDED;
}

bool scheduler_avoid_nodes(struct scheduler *scheduler, uint64_t id, scheduler_node_ranker *rank, void *context)
{
	struct job *job = scheduler_job_find(scheduler, id);
	struct buffer avoided = BUFFER_EMPTY;
	unsigned highest = 0;
	if (job == NULL || job->settings == NULL || (job->live > 0 && job->settings->count == 1))
		return true;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		if (matches(job, node) && rank(context, node->id) > highest &&
		    fits_without_batch(scheduler, job_request(job), slot))
			highest = rank(context, node->id);
	}
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		if (matches(job, node) && rank(context, node->id) < (highest > 0 ? highest : 1))
			buffer_append_slice(&avoided, (struct slice){(const char *)&node->id, sizeof node->id});
	}
	bool changes = !slice_equal(buffer_slice(&avoided), buffer_slice(&job->avoided));
	buffer_finish(&job->avoided);
	job->avoided = avoided;
	if (changes) {
		job_take_settings(scheduler, job, job->settings);
		queue_update(scheduler, job);
		queue_wake(scheduler, job);
	}
	return highest > 0;
}
