/* The replacement of a running task waits in the queue like any other lasting work, and so it can hold a node or preempt.
 * It is a job of one task, with its own settings. Its id is that of the real job with REPLACEMENT_JOB set, and it counts
 * the real job's tasks on each node as its own. */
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

bool replacement_may_go_to(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	const struct scheduler_replacement *asked = &job->replacement->asked;
	const struct job_settings *settings = job->settings;
	const struct allocation *old = old_of(scheduler, job);
	uint32_t most = settings->placement == JOB_RANDOM ? 1 : settings->max_per_node;
	if (!bit_get(job->shape->class->bits, slot) || (asked->stays && slot != old->node))
		return false;
	if (settings->placement == JOB_PINNED &&
	    (old->task >= settings->node_count || job_pins(scheduler, job)[old->task] != slot))
		return false;
	return most == 0 || tally(scheduler, job, slot) - (job->replacement->stops_first && slot == old->node) < most;
}

struct request job_request_on(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	struct request request = *job_request(job);
	if (job->replacement == NULL || old_of(scheduler, job)->node != slot)
		return request;
	const struct request rest = request_after(scheduler, &request, old_of(scheduler, job));
	request.cpu = job->replacement->asked.may_share_cpu ? rest.cpu : request.cpu;
	return job->replacement->stops_first ? rest : request;
}

/* Without batch work, no CPU would be shared. */
static bool fits_when_idle(const struct scheduler *scheduler, struct job *job, bool stops_first)
{
	job->replacement->stops_first = stops_first;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct request request = stops_first ? job_request_on(scheduler, job, slot) : *job_request(job);
		if (replacement_may_go_to(scheduler, job, slot) && fits_without_batch(scheduler, &request, slot))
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
	uint32_t slot = find_for_replacement(scheduler, job, &old);
	const struct request shared = job_request_on(scheduler, job, old.node);
	if (slot == NO_SLOT &&
	    (!replacement_may_go_to(scheduler, job, old.node) || old.leaving ||
	     !node_fits(scheduler, &shared, old.node) || restraint_quota(scheduler, job, &shared, old.node) == 0))
		return false;
	tasks_remove(scheduler, job, old.task);
	uint32_t placement = placement_make(scheduler, job, old.task, slot != NO_SLOT ? slot : old.node);
	if (slot == NO_SLOT)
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
	    job->replacement->asked.settings == asked->settings)
		return job;
	scheduler_withdraw_replacement(scheduler, id);
	job = job_open(scheduler, id);
	job->tally_slot = old->job;
	job->replacement = mem_zero(sizeof *job->replacement);
	job->replacement->asked = *asked;
	job->replacement->settings = *asked->settings;
	job->replacement->settings.type = JOB_SERVICE; /* A system job, too, asks for only one task. */
	scheduler_job_add(scheduler, id, &job->replacement->settings, old->task, old->task + 1);
	return job;
}

enum replacement_state scheduler_replace(struct scheduler *scheduler, const struct scheduler_replacement *asked)
{
	assert(!asked->settings->group);
	if (allocation_with_id(scheduler, asked->old) == NULL)
		return REPLACEMENT_NEVER_FITS;
	struct job *job = open_request(scheduler, asked);
	struct replacement *replacement = job->replacement;
	uint32_t slot = placement_of(scheduler, job);
	if (slot != NO_SLOT && scheduler->allocations[slot].eviction != NULL)
		return REPLACEMENT_PREEMPTS;
	if (slot != NO_SLOT && scheduler->allocations[slot].outbox_index != HEAP_OUT)
		return REPLACEMENT_QUEUED;
	if (slot != NO_SLOT) /* The state machine has refused it. */
		placement_take_back(scheduler, slot);
	bool is_new = slot != NO_SLOT || replacement->stops_first ||
	              asked->may_preempt != replacement->asked.may_preempt ||
	              asked->may_share_cpu != replacement->asked.may_share_cpu;
	replacement->asked = *asked;
	if (asked->stops_first || !fits_when_idle(scheduler, job, false))
		return fits_when_idle(scheduler, job, true) ? REPLACEMENT_STOPS_FIRST : REPLACEMENT_NEVER_FITS;
	if (is_new) {
		replacement->was_tried = false;
		queue_wake(scheduler, job);
	}
	return replacement->was_tried ? REPLACEMENT_KEPT_OUT : REPLACEMENT_QUEUED;
}

/* A new leader cannot know whether a pair on one node shares its CPU. It assumes so, because the sum might not fit. */
bool replacement_confirm(struct scheduler *scheduler, const struct scheduler_allocation *facts)
{
	const struct job *job = facts->replaces != 0 ? scheduler_job_find(scheduler, facts->job | REPLACEMENT_JOB)
	                                             : NULL;
	if (job == NULL || job->replacement->asked.old != facts->replaces)
		return facts->may_share_cpu;
	uint32_t slot = placement_of(scheduler, job);
	bool shares = slot != NO_SLOT ? scheduler->allocations[slot].borrowed_cpu > 0 : facts->may_share_cpu;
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
