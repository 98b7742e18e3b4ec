/* Keeps a job off the nodes that it should avoid. Those nodes leave its class, so the rest of the
 * scheduler treats them like nodes without a required tag. */
#include "coordinator/scheduler/scheduler_parts.h"

#include <limits.h>

/* Whether the node matches the job's settings, even if the job avoids it now. */
static bool matches(const struct job *job, const struct node *node)
{
	struct slice tag;
	enum mismatch mismatch = node != NULL && node->known ? class_match(job->shape->class, node, &tag) : NOT_LISTED;
	return mismatch == MATCHES || mismatch == AVOIDED;
}

/* Returns how many tasks the node could take without its batch work, up to `most`. */
static uint32_t idle_room(const struct scheduler *scheduler, const struct job *job, uint32_t slot, uint32_t most)
{
	const struct request *request = job_request(job);
	uint32_t allowed = settings_last(job->settings) ? own_quota(scheduler, job, slot) : 1, count = 1;
	if (allowed == 0 || !fits_without_batch(scheduler, request, slot))
		return 0;
	while (request->free_ports == request->port_count && count < most && count < allowed &&
	       job_fits_when_idle(scheduler, job, slot, count + 1))
		count++;
	return count;
}

/* Returns the highest rank whose nodes, with those of higher ranks, could take the tasks that start together. */
static unsigned highest_rank(const struct scheduler *scheduler, const struct job *job, scheduler_node_ranker *rank,
                             void *context)
{
	uint32_t needed = job->settings->group && settings_last(job->settings) ? job->whole : 1;
	for (unsigned above = UINT_MAX;;) {
		unsigned next = 0;
		uint64_t room = 0;
		for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
			unsigned own = matches(job, scheduler->nodes[slot]) ? rank(context, scheduler->nodes[slot]->id)
			                                                    : 0;
			next = own < above && own > next ? own : next;
			room += own >= above && room < needed ? idle_room(scheduler, job, slot, needed) : 0;
		}
		if (room >= needed || next == 0)
			return room >= needed ? above : 0;
		above = next;
	}
}

static bool avoid_nodes(struct scheduler *scheduler, struct job *job, scheduler_node_ranker *rank, void *context)
{
	struct buffer avoided = BUFFER_EMPTY;
	if (job == NULL || job->settings == NULL ||
	    (job->live > 0 && job->settings->count == 1 && !settings_last(job->settings)))
		return true;
	unsigned highest = highest_rank(scheduler, job, rank, context);
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		if (matches(job, node) && rank(context, node->id) < (highest > 0 ? highest : 1))
			buffer_append_slice(&avoided, (struct slice){(const char *)&node->id, sizeof node->id});
	}
	bool changes = !slice_equal(buffer_slice(&avoided), buffer_slice(&job->avoided));
	buffer_finish(&job->avoided);
	job->avoided = avoided;
	if (changes) {
		uint32_t whole = job->whole;
		job_take_settings(scheduler, job, job->settings);
		job->whole = whole;
		queue_update(scheduler, job);
		queue_wake(scheduler, job);
	}
	return highest > 0;
}

bool scheduler_avoid_nodes(struct scheduler *scheduler, uint64_t id, scheduler_node_ranker *rank, void *context)
{
	struct job *request = scheduler_job_find(scheduler, id | REPLACEMENT_JOB);
	if (request != NULL && !request->replacement->asked.stops_first)
		avoid_nodes(scheduler, request, rank, context);
	return avoid_nodes(scheduler, scheduler_job_find(scheduler, id), rank, context);
}
