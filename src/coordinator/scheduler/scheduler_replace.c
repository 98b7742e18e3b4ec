/* The replacement of a running task waits in the queue like any other lasting work, and so it can hold a node or preempt.
 * It is a job of one task, with its own settings. Its id is that of the real job with REPLACEMENT_JOB set, and it counts
 * the real job's tasks on each node as its own. The replacement of a group is never placed. It only holds the nodes for
 * all the new tasks, until the caller stops the old ones. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

static const struct allocation *old_of(const struct scheduler *scheduler, const struct job *job)
{
	const struct allocation *old = allocation_with_id(scheduler, job->replacement->asked.old);
	assert(old != NULL && "a request ends with the allocation that it replaces");
	return old;
}

static uint32_t placement_of(const struct scheduler *scheduler, const struct job *job)
{
	return table_get(&scheduler->singles, pair_key(job->slot, old_of(scheduler, job)->task), NO_SLOT);
}

static uint32_t count_pinned(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	const struct replacement *replacement = job->replacement;
	uint32_t first = replacement->asked.group_tasks > 0 ? 0 : replacement->task, count = 0;
	for (uint32_t task = first; task < first + replacement->tasks && task < job->settings->node_count; task++)
		count += job_pins(scheduler, job)[task] == slot;
	return count;
}

uint32_t replacement_quota(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	const struct replacement *replacement = job->replacement;
	const struct job_settings *settings = job->settings;
	const struct allocation *old = old_of(scheduler, job);
	uint32_t most = settings->placement == JOB_RANDOM ? 1 : settings->max_per_node;
	if (!bit_get(job->shape->class->bits, slot) || (replacement->asked.stays && slot != old->node))
		return 0;
	uint32_t count = settings->placement == JOB_PINNED ? count_pinned(scheduler, job, slot) : replacement->tasks;
	uint32_t staying = tally(scheduler, job, slot) - (replacement->stops_first && slot == old->node);
	uint32_t taken = replacement->asked.group_tasks > 0 ? 0 : staying;
	if (most == 0 || taken + count <= most)
		return count;
	return taken < most ? most - taken : 0;
}

static struct request request_after_group(const struct scheduler *scheduler, const struct job *job,
                                          const struct node *node, struct request request)
{
	for (const struct level *level = node->levels; level < node->levels + node->level_count; level++) {
		for (uint32_t slot = level->first; slot != NO_SLOT; slot = scheduler->allocations[slot].next) {
			if (scheduler->allocations[slot].job == job->tally_slot)
				request = request_after(scheduler, &request, &scheduler->allocations[slot]);
		}
	}
	return request;
}

struct request replacement_needs(const struct scheduler *scheduler, const struct job *job, uint32_t slot,
                                 const struct request *request)
{
	struct request shared = *request;
	if (job->replacement->asked.group_tasks > 0)
		return request_after_group(scheduler, job, scheduler->nodes[slot], shared);
	if (old_of(scheduler, job)->node != slot)
		return shared;
	const struct request rest = request_after(scheduler, request, old_of(scheduler, job));
	shared.cpu = rest.cpu;
	return job->replacement->stops_first ? rest : shared;
}

/* Without batch work, no CPU would be shared. */
static bool fits_when_idle(const struct scheduler *scheduler, struct job *job, bool stops_first)
{
	job->replacement->stops_first = stops_first;
	if (stops_first)
		return job_could_start_when_idle(scheduler, job);
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		if (replacement_quota(scheduler, job, slot) > 0 &&
		    fits_without_batch(scheduler, job_request(job), slot))
			return true;
	}
	return false;
}

bool place_replacement(struct scheduler *scheduler, struct job *job)
{
	const struct allocation old = *old_of(scheduler, job);
	job->replacement->was_tried = true;
	if (job->replacement->stops_first)
		return false;
	bool is_suspect;
	uint32_t slot = find_for_replacement(scheduler, job, &old, &is_suspect);
	const struct request shared = job_demand_on(scheduler, job, old.node, 1);
	bool shares = (slot == NO_SLOT || is_suspect) && replacement_quota(scheduler, job, old.node) > 0 &&
	              !old.leaving && node_fits(scheduler, &shared, old.node) &&
	              restraint_quota(scheduler, job, &shared, old.node) > 0;
	if (slot == NO_SLOT && !shares)
		return false;
	tasks_remove(scheduler, job, old.task);
	uint32_t placement = placement_make(scheduler, job, old.task, shares ? old.node : slot);
	if (shares)
		allocation_borrow_cpu(scheduler, placement, old.cpu);
	outbox_add(scheduler, placement);
	return true;
}

void scheduler_withdraw_replacement(struct scheduler *scheduler, uint64_t id)
{
	struct job *job = scheduler_job_find(scheduler, id | REPLACEMENT_JOB);
	if (job == NULL)
		return;
	if (placement_of(scheduler, job) != NO_SLOT)
		placement_take_back(scheduler, placement_of(scheduler, job));
	job_close(scheduler, job);
	job_let_go(scheduler, job);
}

static struct job *open_request(struct scheduler *scheduler, const struct scheduler_replacement *asked)
{
	const struct allocation *old = allocation_with_id(scheduler, asked->old);
	uint64_t id = scheduler->jobs[old->job]->id | REPLACEMENT_JOB;
	struct job *job = scheduler_job_find(scheduler, id);
	if (job != NULL && job->replacement->asked.old == asked->old &&
	    job->replacement->asked.settings == asked->settings &&
	    job->replacement->asked.group_tasks == asked->group_tasks)
		return job;
	scheduler_withdraw_replacement(scheduler, id);
	job = job_open(scheduler, id);
	job->tally_slot = old->job;
	job->replacement = mem_zero(sizeof *job->replacement);
	job->replacement->asked = *asked;
	job->replacement->settings = *asked->settings;
	job->replacement->settings.type = JOB_SERVICE; /* A system job, too, asks for only one task. */
	job->replacement->settings.group = false;
	job->replacement->task = old->task;
	job->replacement->tasks = asked->group_tasks > 0 ? asked->group_tasks : 1;
	scheduler_job_add(scheduler, id, &job->replacement->settings, old->task, old->task + 1);
	return job;
}

static enum replacement_state update_request(struct scheduler *scheduler, struct job *job,
                                             const struct scheduler_replacement *asked)
{
	struct replacement *replacement = job->replacement;
	uint32_t slot = placement_of(scheduler, job);
	if (slot != NO_SLOT && scheduler->allocations[slot].eviction != NULL)
		return REPLACEMENT_PREEMPTS;
	if (slot != NO_SLOT && scheduler->allocations[slot].outbox_index != HEAP_OUT)
		return REPLACEMENT_QUEUED;
	if (slot != NO_SLOT) /* The state machine has refused it. */
		placement_take_back(scheduler, slot);
	bool is_new = slot != NO_SLOT || replacement->stops_first ||
	              asked->may_preempt != replacement->asked.may_preempt;
	replacement->asked = *asked;
	if (asked->stops_first || !fits_when_idle(scheduler, job, false) || job_is_over_quota(scheduler, job))
		return fits_when_idle(scheduler, job, true) && !job_is_over_quota(scheduler, job)
		               ? REPLACEMENT_STOPS_FIRST
		               : REPLACEMENT_NEVER_FITS;
	if (is_new) {
		replacement->was_tried = false;
		queue_wake(scheduler, job);
	}
	return replacement->was_tried ? REPLACEMENT_KEPT_OUT : REPLACEMENT_QUEUED;
}

enum replacement_state scheduler_replace(struct scheduler *scheduler, const struct scheduler_replacement *asked)
{
	assert((asked->group_tasks == 0 || asked->stops_first) && "two versions of a group never run together");
	if (allocation_with_id(scheduler, asked->old) == NULL)
		return REPLACEMENT_NEVER_FITS;
	struct job *job = open_request(scheduler, asked);
	enum replacement_state state = update_request(scheduler, job, asked);
	if (state != REPLACEMENT_QUEUED && state != REPLACEMENT_PREEMPTS)
		reservation_give_up(scheduler, job_public_id(job), job->replacement->task);
	return state;
}

/* A new leader cannot know whether a pair on one node shares its CPU. It assumes so, because the sum might not fit. */
bool replacement_confirm(struct scheduler *scheduler, const struct scheduler_allocation *facts)
{
	const struct job *job = facts->replaces != 0 ? scheduler_job_find(scheduler, facts->job | REPLACEMENT_JOB)
	                                             : NULL;
	if (job == NULL || job->replacement->asked.old != facts->replaces)
		return facts->replaces != 0;
	uint32_t slot = placement_of(scheduler, job);
	bool shares = slot == NO_SLOT || scheduler->allocations[slot].borrowed_cpu > 0;
	scheduler_withdraw_replacement(scheduler, facts->job);
	return shares;
}

void replacement_note_end(struct scheduler *scheduler, const struct allocation *ended)
{
	const struct job *job = scheduler_job_find(scheduler, scheduler->jobs[ended->job]->id | REPLACEMENT_JOB);
	uint32_t borrower = table_get(&scheduler->allocation_slots, ended->borrower, NO_SLOT);
	if (job != NULL && job->replacement->asked.old == ended->id)
		scheduler_withdraw_replacement(scheduler, job->id);
	if (borrower != NO_SLOT)
		allocation_borrow_cpu(scheduler, borrower, 0);
}

void scheduler_explain_replacement(const struct scheduler *scheduler, uint64_t job, struct buffer *out)
{
	scheduler_explain(scheduler, job | REPLACEMENT_JOB, out);
}
