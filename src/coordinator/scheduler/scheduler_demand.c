/* Answers how many of a job's waiting tasks could go to a node, and what they would need there. Most jobs ask for room
 * for one task at a time. A job whose tasks start together asks for all of them, and so does the replacement of a group. */
#include "coordinator/scheduler/scheduler_parts.h"

uint32_t job_demand(const struct job *job)
{
	return job->replacement != NULL ? job->replacement->tasks : job_least(job);
}

static uint32_t least(uint32_t one, uint32_t other)
{
	return one < other ? one : other;
}

bool task_may_go_to(const struct scheduler *scheduler, struct job *job, uint32_t task, uint32_t slot)
{
	bool required = false;
	if (job_may_have_data(job->settings))
		return home_slot(scheduler, job, task, &required) == slot || !required;
	return job->settings->placement != JOB_PINNED ||
	       (task < job->settings->node_count && job_pins(scheduler, job)[task] == slot);
}

/* Counts the waiting tasks that are tied to no other node, up to `most`. */
static uint32_t count_untied(const struct scheduler *scheduler, struct job *job, uint32_t slot, uint32_t most)
{
	uint32_t count = 0;
	if (!job_may_have_data(job->settings) && job->settings->placement != JOB_PINNED)
		return least(job->ready, most);
	for (size_t i = 0; i < job->range_count; i++) {
		for (uint32_t task = job->ranges[i].from; task < job->ranges[i].to && count < most; task++)
			count += task_may_go_to(scheduler, job, task, slot);
	}
	return count;
}

/* Returns how many tasks of the demand the job's settings allow on the node, whatever room it has. */
static uint32_t allowed_on(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	const struct request *request = job_request(job);
	uint32_t most = request->free_ports < request->port_count ? 1 : job_demand(job);
	if (job->replacement != NULL)
		return least(most, replacement_quota(scheduler, job, slot));
	if (job_is_system(job))
		return system_lacks(scheduler, job, slot);
	if (job->settings->placement == JOB_RANDOM)
		most = tally(scheduler, job, slot) == 0;
	return count_untied(scheduler, job, slot, least(most, own_quota(scheduler, job, slot)));
}

struct request job_demand_on(const struct scheduler *scheduler, const struct job *job, uint32_t slot, uint32_t tasks)
{
	struct request request = *job_request(job);
	request.cpu *= tasks;
	request.memory = request.memory <= MEMORY_MOST / tasks ? request.memory * tasks : MEMORY_MOST;
	request.free_ports *= tasks;
	for (uint32_t i = 0; i < request.resources.count; i++) {
		int64_t number = (int64_t)request.resources.items[i].number * tasks;
		request.resources.items[i].number = number < INT32_MAX ? (int32_t)number : INT32_MAX;
	}
	return job->replacement != NULL ? replacement_needs(scheduler, job, slot, &request) : request;
}

bool job_fits_when_idle(const struct scheduler *scheduler, const struct job *job, uint32_t slot, uint32_t tasks)
{
	const struct request request = job_demand_on(scheduler, job, slot, tasks);
	return fits_without_batch(scheduler, &request, slot);
}

uint32_t job_idle_capacity(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	if (!bit_get(job->shape->class->bits, slot) || (job_is_system(job) && tally(scheduler, job, slot) > 0) ||
	    !job_fits_when_idle(scheduler, job, slot, 1))
		return 0;
	uint32_t high = allowed_on(scheduler, job, slot), low = least(1, high);
	while (low < high) {
		uint32_t middle = high - (high - low) / 2;
		if (job_fits_when_idle(scheduler, job, slot, middle))
			low = middle;
		else
			high = middle - 1;
	}
	return low;
}

void scheduler_each_in_the_way(const struct scheduler *scheduler, uint64_t id, scheduler_job_visitor *visit,
                               void *context)
{
	struct job *job = scheduler_job_find(scheduler, id | REPLACEMENT_JOB);
	if (scheduler_without_room(scheduler, id) > 0)
		job = scheduler_job_find(scheduler, id);
	if (job == NULL || job->settings == NULL || !job_could_start_when_idle(scheduler, job))
		return;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		uint32_t tasks = job_idle_capacity(scheduler, job, slot);
		if (tasks == 0)
			continue;
		const struct request request = job_demand_on(scheduler, job, slot, tasks);
		for (uint32_t i = 0; i < node->batch.count; i++) {
			const struct allocation *one = &scheduler->allocations[node->batch.slots[i]];
			if (one->job != job->slot && batch_takes_from(scheduler, one, &request))
				visit(context, scheduler->jobs[one->job]->id);
		}
	}
}

bool job_could_start_when_idle(const struct scheduler *scheduler, struct job *job)
{
	uint64_t room = 0;
	for (uint32_t slot = 0; slot < scheduler->slot_count && room < job_demand(job); slot++)
		room += job_idle_capacity(scheduler, job, slot);
	return room >= job_demand(job);
}
