/* Keeps a request from starving while smaller ones take each bit of room that comes free. The request holds a node on
 * which it would fit without batch work, and scheduler_restraint.c then keeps new batch work out of the room that it needs.
 *
 * Lasting work holds a node as soon as it waits. Batch work must first be overtaken on that node, and wait for
 * SCHEDULER_OVERTAKEN_MS. A hold moves to a node with a better forecast. A node has one holder.
 *
 * A task that the holder awaits may itself wait for restrained work. So a hold lapses after SCHEDULER_STALL_MS in which no
 * such task has ended. That time doubles with each lapse, so it eventually exceeds the longest task. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>
#include <inttypes.h>

#define REVIEW_MS 1000
#define LAPSES_MAX 20

/* The values of `hold.nodes`. After a lapse, a request returns to a node only when other work has started there. */
enum { NOT_OVERTAKEN, OVERTAKEN, LAPSED };

static bool goes_before(const struct job *job, const struct job *other)
{
	if (job_outranks(job, other) || job_outranks(other, job))
		return job_outranks(job, other);
	if (settings_last(job->settings) != settings_last(other->settings))
		return settings_last(job->settings);
	return job->hold.overtaken_at != other->hold.overtaken_at ? job->hold.overtaken_at < other->hold.overtaken_at
	                                                          : job->id < other->id;
}

static bool takes_over(const struct job *job, const struct job *holder)
{
	return job_outranks(job, holder) ||
	       (job->priority == holder->priority && settings_last(job->settings) && !settings_last(holder->settings));
}

struct job *hold_choose(const struct scheduler *scheduler, struct job *first)
{
	struct job *job = NULL, *one;
	LIST_FOREACH (one, &scheduler->holds.holders, hold.link) {
		if (!settings_last(one->settings) && job_fits(scheduler, one, one->hold.node) &&
		    (job == NULL || goes_before(one, job)))
			job = one;
	}
	if (job == NULL || first == NULL)
		return job != NULL ? job : first;
	const struct shape *steps = heap_top(&scheduler->queues[true]); /* They may be behind a plain job. */
	return takes_over(first, job) || (steps != NULL && job_outranks(heap_top(&steps->jobs), job)) ? first : job;
}

/* --- where a request could go --- */

static bool task_may_go_to(const struct scheduler *scheduler, struct job *job, uint32_t task, uint32_t slot)
{
	bool required = false;
	if (job->settings->volume_count > 0)
		return home_slot(scheduler, job, task, &required) == slot || !required;
	return job->settings->placement != JOB_PINNED ||
	       (task < job->settings->node_count && job_pins(scheduler, job)[task] == slot);
}

static bool may_go_to(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	if (job->replacement != NULL)
		return replacement_may_go_to(scheduler, job, slot);
	if (job_is_system(job))
		return system_lacks(scheduler, job, slot);
	if (own_quota(scheduler, job, slot) == 0 ||
	    (job->settings->placement == JOB_RANDOM && tally(scheduler, job, slot) > 0))
		return false;
	for (size_t i = 0; i < job->range_count; i++) {
		for (uint32_t task = job->ranges[i].from; task < job->ranges[i].to; task++) {
			if (task_may_go_to(scheduler, job, task, slot))
				return true;
		}
	}
	return false;
}

static bool would_fit(const struct scheduler *scheduler, struct job *job, uint32_t slot)
{
	if (!bit_get(job->shape->class->bits, slot) || (job_is_system(job) && tally(scheduler, job, slot) > 0))
		return false;
	const struct request request = job_request_on(scheduler, job, slot);
	return fits_without_batch(scheduler, &request, slot) && may_go_to(scheduler, job, slot);
}

static struct forecast forecast_on(const struct scheduler *scheduler, const struct job *job, uint32_t slot)
{
	const struct request request = job_request_on(scheduler, job, slot);
	return batch_forecast(scheduler, &request, slot);
}

/* --- events --- */

static void review_by(struct scheduler *scheduler, msec time)
{
	scheduler->holds.review_at = msec_earlier(scheduler->holds.review_at, time);
}

/* The next review wakes the work that was restrained, because the queue may be changing now. */
static void let_go(struct scheduler *scheduler, struct job *job)
{
	if (!job->hold.has_node)
		return;
	struct node *node = scheduler->nodes[job->hold.node];
	assert(node->holder == job);
	node->holder = NULL;
	node->was_held = true;
	job->hold.has_node = job->hold.lapsed = false;
	LIST_REMOVE(job, hold.link);
	review_by(scheduler, 0);
}

void hold_forget(struct scheduler *scheduler, struct job *job)
{
	let_go(scheduler, job);
	table_finish(&job->hold.nodes);
	job->hold = (struct hold){0};
}

/* When the job may hold a node, if its shape is blocked. */
static msec hold_due(const struct scheduler *scheduler, const struct job *job)
{
	if (job_least(job) > 1 || scheduler->batch_tasks == 0)
		return MSEC_NEVER;
	if (settings_last(job->settings))
		return 0;
	return job->hold.overtaken_at != 0 ? job->hold.overtaken_at + SCHEDULER_OVERTAKEN_MS : MSEC_NEVER;
}

void hold_note_block(struct scheduler *scheduler, const struct job *job)
{
	if (!job->hold.has_node)
		review_by(scheduler, hold_due(scheduler, job));
}

void hold_note_node(struct scheduler *scheduler, uint32_t slot)
{
	struct node *node = scheduler->nodes[slot];
	if (node->holder != NULL && !node_is_usable(node))
		let_go(scheduler, node->holder);
	node->has_changed = true;
	if (scheduler->batch_tasks > 0 || !LIST_EMPTY(&scheduler->holds.holders))
		review_by(scheduler, 0);
}

static void note_overtaking(struct scheduler *scheduler, struct job *passed, const struct allocation *placed)
{
	struct hold *hold = &passed->hold;
	struct node *node = scheduler->nodes[placed->node];
	bool restrains = hold_would_restrain(scheduler, passed, scheduler->jobs[placed->job]);
	if (restrains ? table_get(&hold->nodes, node->id, NOT_OVERTAKEN) == OVERTAKEN : hold->starving_at != 0)
		return;
	const struct request request = job_request_on(scheduler, passed, placed->node);
	if (!would_fit(scheduler, passed, placed->node) || !batch_takes_from(scheduler, placed, &request))
		return;
	msec *since = restrains ? &hold->overtaken_at : &hold->starving_at;
	if (*since == 0)
		*since = scheduler->now > 0 ? scheduler->now : 1;
	if (!restrains)
		return;
	table_put(&hold->nodes, node->id, OVERTAKEN);
	node->has_changed = true;
	review_by(scheduler, scheduler->now + REVIEW_MS);
}

void hold_note_placement(struct scheduler *scheduler, uint32_t placement)
{
	const struct allocation *placed = &scheduler->allocations[placement];
	struct job *job = scheduler->jobs[placed->job];
	hold_forget(scheduler, job);
	if (placed->lasts)
		hold_note_node(scheduler, placed->node);
	for (size_t i = 0; job->shape->key.yields && allocation_is_batch(placed) && i < scheduler->blocked_count; i++) {
		struct job *passed = heap_top(&scheduler->blocked[i]->jobs);
		if (passed != job && !job_outranks(job, passed) && job_least(passed) <= 1)
			note_overtaking(scheduler, passed, placed);
	}
}

void hold_note_end(struct scheduler *scheduler, const struct allocation *allocation)
{
	struct job *holder = scheduler->nodes[allocation->node]->holder;
	if (holder != NULL && allocation_is_batch(allocation) && allocation->awaited)
		holder->hold.has_progressed = true;
	if (allocation->lasts || !LIST_EMPTY(&scheduler->holds.holders))
		hold_note_node(scheduler, allocation->node);
}

void scheduler_restrain_jobs(struct scheduler *scheduler, bool restrain)
{
	const struct job *job;
	if (scheduler->holds.restrain_jobs == restrain)
		return;
	scheduler->holds.restrain_jobs = restrain;
	LIST_FOREACH (job, &scheduler->holds.holders, hold.link)
		node_gained(scheduler, job->hold.node);
}

/* --- reviews --- */

static void await_present_tasks(struct scheduler *scheduler, const struct node *node)
{
	for (uint32_t i = 0; i < node->batch.count; i++)
		scheduler->allocations[node->batch.slots[i]].awaited = true;
}

static void review_holder(struct scheduler *scheduler, struct job *job)
{
	struct hold *hold = &job->hold;
	struct node *node = scheduler->nodes[hold->node];
	if (job_least(job) > 1 || !would_fit(scheduler, job, hold->node)) {
		let_go(scheduler, job);
		return;
	}
	hold->forecast = forecast_on(scheduler, job, hold->node);
	msec lapses_at = hold->progress_at + ((msec)SCHEDULER_STALL_MS << hold->lapses);
	bool lapsed = !hold->has_progressed && (hold->lapsed || scheduler->now >= lapses_at);
	hold->progress_at = hold->has_progressed ? scheduler->now : hold->progress_at;
	hold->has_progressed = false;
	if (lapsed == hold->lapsed)
		return;
	hold->lapsed = lapsed;
	hold->lapses += lapsed && hold->lapses < LAPSES_MAX;
	node->was_held = true;
	table_put(&hold->nodes, node->id, lapsed ? LAPSED : OVERTAKEN);
	await_present_tasks(scheduler, node);
}

static bool is_open_to(const struct node *node, const struct job *job)
{
	if (node->holder != NULL &&
	    (node->holder == job || !(node->holder->hold.lapsed || takes_over(job, node->holder))))
		return false;
	uint32_t state = table_get(&job->hold.nodes, node->id, NOT_OVERTAKEN);
	return settings_last(job->settings) ? state != LAPSED : state == OVERTAKEN;
}

static bool is_better(struct forecast one, struct forecast other)
{
	return one.fits_at != other.fits_at ? one.fits_at < other.fits_at : one.lack < other.lack;
}

static void choose_node(struct scheduler *scheduler, struct job *job)
{
	struct hold *hold = &job->hold;
	bool is_settled = hold->has_node && !hold->lapsed;
	struct forecast forecast = hold->forecast;
	uint32_t best = NO_SLOT;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		if (node == NULL || (is_settled && !node->has_changed) || !is_open_to(node, job) ||
		    !would_fit(scheduler, job, slot))
			continue;
		const struct forecast there = forecast_on(scheduler, job, slot);
		if ((best == NO_SLOT && !is_settled) || is_better(there, forecast)) {
			best = slot;
			forecast = there;
		}
	}
	if (best == NO_SLOT)
		return;
	struct node *node = scheduler->nodes[best];
	let_go(scheduler, job);
	if (node->holder != NULL)
		let_go(scheduler, node->holder);
	node->holder = job;
	hold->has_node = true;
	hold->node = best;
	hold->forecast = forecast;
	hold->progress_at = scheduler->now;
	LIST_INSERT_HEAD(&scheduler->holds.holders, job, hold.link);
	await_present_tasks(scheduler, node);
}

static bool is_first(const void *left, const void *right)
{
	return goes_before(left, right);
}

static void choose_nodes(struct scheduler *scheduler)
{
	struct heap requests = {.before = is_first};
	struct job *job, *next;
	for (job = LIST_FIRST(&scheduler->holds.holders); job != NULL; job = next) {
		next = LIST_NEXT(job, hold.link);
		review_holder(scheduler, job);
		if (job->hold.has_node)
			heap_insert(&requests, job);
	}
	for (size_t i = 0; i < scheduler->blocked_count; i++) {
		job = heap_top(&scheduler->blocked[i]->jobs);
		msec due = job->hold.has_node ? MSEC_NEVER : hold_due(scheduler, job);
		if (due <= scheduler->now)
			heap_insert(&requests, job);
		else
			review_by(scheduler, due);
	}
	if (requests.size > 0)
		review_by(scheduler, scheduler->now + REVIEW_MS);
	while ((job = heap_top(&requests)) != NULL) {
		heap_remove(&requests, 0);
		choose_node(scheduler, job);
	}
	heap_finish(&requests);
}

/* A request that loses or leaves a node causes another round. Each such step raises the rank of a node's holder, improves
 * a forecast or ends a lapse, so the rounds end. */
void hold_review(struct scheduler *scheduler)
{
	while (scheduler->now >= scheduler->holds.review_at) {
		scheduler->holds.review_at = MSEC_NEVER;
		choose_nodes(scheduler);
		for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
			struct node *node = scheduler->nodes[slot];
			if (node == NULL)
				continue;
			if (node->was_held)
				node_gained(scheduler, slot);
			node->has_changed = node->was_held;
			node->was_held = false;
		}
	}
}

/* --- questions --- */

struct scheduler_hold scheduler_hold_of(const struct scheduler *scheduler, uint64_t id)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	if (job == NULL || !job->hold.has_node)
		job = scheduler_job_find(scheduler, id | REPLACEMENT_JOB);
	if (job == NULL || !job->hold.has_node)
		return (struct scheduler_hold){0};
	return (struct scheduler_hold){scheduler->nodes[job->hold.node]->id, job->hold.lapsed};
}

bool scheduler_is_starving(const struct scheduler *scheduler, uint64_t id)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	return job != NULL && job->hold.starving_at != 0 &&
	       scheduler->now - job->hold.starving_at >= SCHEDULER_OVERTAKEN_MS && !scheduler->holds.restrain_jobs &&
	       !scheduler_is_stuck(scheduler, id);
}

void hold_explain(const struct scheduler *scheduler, const struct job *job, struct buffer *out)
{
	const struct job *other = LIST_FIRST(&scheduler->holds.holders);
	while (other != NULL &&
	       table_get(&job->hold.nodes, scheduler->nodes[other->hold.node]->id, NOT_OVERTAKEN) != OVERTAKEN)
		other = LIST_NEXT(other, hold.link);
	bool is_behind = other != NULL && hold_due(scheduler, job) <= scheduler->now &&
	                 !scheduler_is_stuck(scheduler, job->id);
	if (job->hold.has_node)
		buffer_format(out,
		              "It holds node %.*s, and starts when enough batch tasks have ended there.%s"
		              " Work of a higher priority can take the node first.\n",
		              SLICE_ARGS(scheduler->nodes[job->hold.node]->name),
		              job->hold.lapsed ? " None has for ten minutes, so other work may start there again."
		                               : "");
	else if (is_behind && job_outranks(other, job))
		buffer_format(out, "It can hold node %.*s only after job %" PRIu64 ", which has a higher priority.\n",
		              SLICE_ARGS(scheduler->nodes[other->hold.node]->name), job_public_id(other));
	else if (is_behind)
		buffer_format(out, "Smaller work overtakes it, and it can hold a node only after job %" PRIu64 ".\n",
		              job_public_id(other));
	if (scheduler_is_starving(scheduler, job->id))
		buffer_append_string(out, "Smaller jobs keep overtaking it. A hold restrains them only after "
		                          "`clusterctl setting set hold_jobs true`.\n");
}
