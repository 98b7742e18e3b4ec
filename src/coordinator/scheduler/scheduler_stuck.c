/* Tells a job that waits for its turn from one whose turn never comes. */
#include "coordinator/scheduler/scheduler_parts.h"

/* Worker jobs shrink when they are idle. */
static bool is_temporary(const struct scheduler *scheduler, const struct allocation *allocation)
{
	const struct job_settings *settings = scheduler->jobs[allocation->job]->settings;
	return !allocation->system &&
	       (allocation->leaving || settings == NULL || settings->type != JOB_SERVICE || settings->worker.enabled);
}

/* How many tasks fit on the node once its temporary ones have ended, but at most `most`. */
static int64_t later_capacity(const struct scheduler *scheduler, const struct node *node, const struct request *request,
                              int64_t most)
{
	int64_t cpu = node->cpu - node->cpu_used + node->cpu_leaving;
	int64_t memory = node->memory - node->memory_used + node->memory_leaving;
	struct amounts supply = resources_supply(node, request, SUPPLY_AFTER_VICTIMS);
	for (const struct level *level = node->levels; level < node->levels + node->level_count; level++) {
		for (uint32_t slot = level->first; slot != NO_SLOT; slot = scheduler->allocations[slot].next) {
			const struct allocation *allocation = &scheduler->allocations[slot];
			cpu += is_temporary(scheduler, allocation) ? allocation->cpu : 0;
			memory += is_temporary(scheduler, allocation) ? allocation->memory : 0;
			supply_add(&supply, allocation, is_temporary(scheduler, allocation));
		}
	}
	for (uint32_t i = 0; i < request->port_count; i++) {
		size_t cursor = 0;
		uint32_t holder = request->ports[i] != 0 ? port_holder(node, request->ports[i], &cursor) : NO_SLOT;
		if (holder != NO_SLOT && !is_temporary(scheduler, &scheduler->allocations[holder]))
			return 0;
		most = request->ports[i] != 0 ? 1 : most;
	}
	if (cpu < 0 || memory < 0 || request->free_ports > (uint32_t)node->port_high - node->port_low + 1)
		return 0;
	if (supply_capacity(&supply, request) < most)
		most = supply_capacity(&supply, request);
	if (request->cpu > 0 && cpu / request->cpu < most)
		most = cpu / request->cpu;
	return request->memory > 0 && memory / request->memory < most ? memory / request->memory : most;
}

static bool is_wanted(const struct job *job, const struct node *node)
{
	for (uint32_t i = 0; job->settings->placement == JOB_PINNED && i < job->settings->node_count; i++) {
		if (task_is_ready(job, i) && node_is_named(node, job->settings->nodes[i]))
			return true;
	}
	return job->settings->placement != JOB_PINNED;
}

bool scheduler_is_stuck(const struct scheduler *scheduler, uint64_t id)
{
	if (scheduler_without_room(scheduler, id) == 0)
		return false;
	const struct job *job = scheduler_job_find(scheduler, id);
	int64_t missing = job_least(job);
	for (uint32_t slot = 0; slot < scheduler->slot_count && missing > 0; slot++) {
		const struct node *node = scheduler->nodes[slot];
		int64_t most = job->settings->placement == JOB_RANDOM ? 1 : missing;
		if (job->settings->type == JOB_SERVICE && own_quota(scheduler, job, slot) < most)
			most = own_quota(scheduler, job, slot);
		if (node != NULL && node_is_usable(node) && bit_get(job->shape->class->bits, slot) &&
		    is_wanted(job, node) && most > 0)
			missing -= later_capacity(scheduler, node, job_request(job), most);
	}
	return missing > 0;
}
