/* Keeps a request from starving while smaller ones take each bit of room that comes free. The request holds a node on
 * which it would fit without batch work, and scheduler_restraint.c then keeps new batch work out of the room that it needs.
 *
 * Lasting work holds a node as soon as it waits. Batch work must first be overtaken on that node, and wait for
 * SCHEDULER_OVERTAKEN_MS. A hold for one task moves to a node with a better forecast. A job whose tasks start together
 * holds nodes for all of them or for none, so two such jobs cannot block each other. A node has one holder of each kind.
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
	if (job_takes_over(job, other) || job_takes_over(other, job))
		return job_takes_over(job, other);
	return job->hold.overtaken_at != other->hold.overtaken_at ? job->hold.overtaken_at < other->hold.overtaken_at
	                                                          : job->id < other->id;
}

static uint32_t held_tasks(const struct scheduler *scheduler, struct held_node held)
{
	return scheduler->nodes[held.slot]->holders[held.kind].tasks;
}

static bool held_nodes_have_room(const struct scheduler *scheduler, const struct job *job)
{
	for (uint32_t i = 0; i < job->hold.held_count; i++) {
		uint32_t slot = job->hold.held[i].slot, tasks = held_tasks(scheduler, job->hold.held[i]);
		if (node_capacity(scheduler, job_request(job), slot) < tasks || quota(scheduler, job, slot) < tasks)
			return false;
	}
	return true;
}

struct job *hold_choose(const struct scheduler *scheduler, struct job *first)
{
	struct job *job = NULL, *one;
	LIST_FOREACH (one, &scheduler->holds.holders, hold.link) {
		if (!job_lasts(one) && held_nodes_have_room(scheduler, one) && (job == NULL || goes_before(one, job)))
			job = one;
	}
	if (job == NULL || first == NULL)
		return job != NULL ? job : first;
	const struct shape *steps = heap_top(&job->owner->queues[true]); /* They may be behind a plain job. */
	return job_takes_over(first, job) || (steps != NULL && job_outranks(heap_top(&steps->jobs), job)) ? first : job;
}

enum hold_kind hold_kind_for(const struct node *node, const struct request *request)
{
	bool lacks_resources = request->resources.count > 0 && resources_capacity(node, request, SUPPLY_FREE) == 0;
	return lacks_resources ? HOLD_FOR_RESOURCES : HOLD_FOR_ROOM;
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
	for (uint32_t i = 0; i < job->hold.held_count; i++) {
		struct node *node = scheduler->nodes[job->hold.held[i].slot];
		assert(node->holders[job->hold.held[i].kind].job == job);
		node->holders[job->hold.held[i].kind] = (struct holding){0};
		node->was_held = true;
	}
	mem_free(job->hold.held);
	job->hold.held = NULL;
	job->hold.held_count = 0;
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
	if (scheduler->batch_tasks == 0)
		return MSEC_NEVER;
	if (job_lasts(job))
		return 0;
	return job->hold.overtaken_at != 0 ? job->hold.overtaken_at + SCHEDULER_OVERTAKEN_MS : MSEC_NEVER;
}

void hold_note_block(struct scheduler *scheduler, const struct job *job)
{
	if (!job->hold.has_node)
		review_by(scheduler, hold_due(scheduler, job));
}

void hold_note_quota(struct scheduler *scheduler, const struct owner *owner)
{
	for (struct job *job = LIST_FIRST(&scheduler->holds.holders), *next; job != NULL; job = next) {
		next = LIST_NEXT(job, hold.link);
		if (job->owner == owner && job_is_over_quota(scheduler, job))
			hold_forget(scheduler, job);
	}
}

void hold_note_node(struct scheduler *scheduler, uint32_t slot)
{
	struct node *node = scheduler->nodes[slot];
	for (enum hold_kind kind = 0; kind < HOLD_KINDS && !node_is_usable(node); kind++) {
		if (node->holders[kind].job != NULL)
			let_go(scheduler, node->holders[kind].job);
	}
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
	uint32_t tasks = job_idle_capacity(scheduler, passed, placed->node);
	if (tasks == 0)
		return;
	const struct request request = job_demand_on(scheduler, passed, placed->node, tasks);
	if (!batch_takes_from(scheduler, placed, &request))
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
	if (job->owner->kind != OF_DEFAULT)
		hold_note_quota(scheduler, job->owner);
	if (placed->lasts)
		hold_note_node(scheduler, placed->node);
	for (size_t i = 0; job->shape->key.yields && allocation_is_batch(placed) && i < scheduler->blocked_count; i++) {
		struct job *passed = heap_top(&scheduler->blocked[i]->jobs);
		if (passed != job && !job_outranks(job, passed) && !job_is_over_quota(scheduler, passed))
			note_overtaking(scheduler, passed, placed);
	}
}

void hold_note_end(struct scheduler *scheduler, const struct allocation *allocation)
{
	for (enum hold_kind kind = 0; kind < HOLD_KINDS && allocation->awaited; kind++) {
		struct job *holder = scheduler->nodes[allocation->node]->holders[kind].job;
		if (holder != NULL && allocation_is_batch(allocation))
			holder->hold.has_progressed = true;
	}
	if (allocation->lasts || !LIST_EMPTY(&scheduler->holds.holders))
		hold_note_node(scheduler, allocation->node);
}

void scheduler_restrain_jobs(struct scheduler *scheduler, bool restrain)
{
	const struct job *job;
	if (scheduler->holds.restrain_jobs == restrain)
		return;
	scheduler->holds.restrain_jobs = restrain;
	LIST_FOREACH (job, &scheduler->holds.holders, hold.link) {
		for (uint32_t i = 0; i < job->hold.held_count; i++)
			node_gained(scheduler, job->hold.held[i].slot);
	}
}

/* --- reviews --- */

static void await_present_tasks(struct scheduler *scheduler, const struct node *node)
{
	for (uint32_t i = 0; i < node->batch.count; i++)
		scheduler->allocations[node->batch.slots[i]].awaited = true;
}

static void forecast_add(struct forecast *all, struct forecast one)
{
	all->fits_at = one.fits_at > all->fits_at ? one.fits_at : all->fits_at;
	all->lack += one.lack;
}

/* Returns false if the held nodes could no longer take the job. */
static bool renew_forecast(const struct scheduler *scheduler, struct job *job)
{
	uint64_t all = 0;
	job->hold.forecast = (struct forecast){0};
	for (uint32_t i = 0; i < job->hold.held_count; i++) {
		const struct held_node held = job->hold.held[i];
		uint32_t tasks = held_tasks(scheduler, held);
		if (job_idle_capacity(scheduler, job, held.slot) < tasks)
			return false;
		const struct request request = job_demand_on(scheduler, job, held.slot, tasks);
		if (held.kind < hold_kind_for(scheduler->nodes[held.slot], &request))
			return false;
		forecast_add(&job->hold.forecast, batch_forecast(scheduler, &request, held.slot));
		all += tasks;
	}
	return all == job_demand(job);
}

static void review_holder(struct scheduler *scheduler, struct job *job)
{
	struct hold *hold = &job->hold;
	if (!renew_forecast(scheduler, job)) {
		let_go(scheduler, job);
		return;
	}
	msec lapses_at = hold->progress_at + ((msec)SCHEDULER_STALL_MS << hold->lapses);
	bool lapsed = !hold->has_progressed && (hold->lapsed || scheduler->now >= lapses_at);
	hold->progress_at = hold->has_progressed ? scheduler->now : hold->progress_at;
	hold->has_progressed = false;
	if (lapsed == hold->lapsed)
		return;
	hold->lapsed = lapsed;
	hold->lapses += lapsed && hold->lapses < LAPSES_MAX;
	for (uint32_t i = 0; i < hold->held_count; i++) {
		struct node *node = scheduler->nodes[hold->held[i].slot];
		node->was_held = true;
		table_put(&hold->nodes, node->id, lapsed ? LAPSED : OVERTAKEN);
		await_present_tasks(scheduler, node);
	}
}

/* Work that needs several nodes may also hold those on which nothing has overtaken it. */
static bool may_hold(const struct job *job, const struct node *node)
{
	uint32_t state = table_get(&job->hold.nodes, node->id, NOT_OVERTAKEN);
	if (node->holders[HOLD_FOR_ROOM].job == job || node->holders[HOLD_FOR_RESOURCES].job == job)
		return false;
	return job_lasts(job) || job_demand(job) > 1 ? state != LAPSED : state == OVERTAKEN;
}

static bool is_better(struct forecast one, struct forecast other)
{
	return one.fits_at != other.fits_at ? one.fits_at < other.fits_at : one.lack < other.lack;
}

/* What one node contributes to a new hold. */
struct offer {
	uint32_t slot, capacity;
	uint32_t tasks; /* This many have been chosen to go there. */
	enum hold_kind kind;
	bool is_open; /* The node can be held for one more task, with the following kind and forecast. */
	enum hold_kind next_kind;
	struct forecast next;
};

static void offer_next_task(const struct scheduler *scheduler, const struct job *job, struct offer *offer)
{
	const struct node *node = scheduler->nodes[offer->slot];
	offer->is_open = offer->tasks < offer->capacity;
	if (!offer->is_open)
		return;
	const struct request request = job_demand_on(scheduler, job, offer->slot, offer->tasks + 1);
	offer->next_kind = hold_kind_for(node, &request);
	const struct job *holder = node->holders[offer->next_kind].job;
	offer->is_open = holder == NULL || holder->hold.lapsed || job_takes_over(job, holder);
	if (offer->is_open)
		offer->next = batch_forecast(scheduler, &request, offer->slot);
}

/* Gives each task of the demand to the node that will have room for it soonest. Returns false if a task finds no
 * node. `ret_last` is the forecast for the last task. */
static bool distribute(const struct scheduler *scheduler, const struct job *job, struct offer *offers, uint32_t count,
                       struct forecast *ret_last)
{
	for (uint32_t task = 0; task < job_demand(job); task++) {
		struct offer *best = NULL;
		for (struct offer *offer = offers; offer < offers + count; offer++) {
			if (offer->is_open && (best == NULL || is_better(offer->next, best->next)))
				best = offer;
		}
		if (best == NULL)
			return false;
		*ret_last = best->next;
		best->kind = best->next_kind;
		best->tasks++;
		offer_next_task(scheduler, job, best);
	}
	return true;
}

static void take_nodes(struct scheduler *scheduler, struct job *job, const struct offer *offers, uint32_t count)
{
	struct hold *hold = &job->hold;
	let_go(scheduler, job);
	hold->held = mem_array(count, sizeof *hold->held);
	for (const struct offer *offer = offers; offer < offers + count; offer++) {
		struct node *node = scheduler->nodes[offer->slot];
		if (offer->tasks == 0)
			continue;
		if (node->holders[offer->kind].job != NULL)
			let_go(scheduler, node->holders[offer->kind].job);
		node->holders[offer->kind] = (struct holding){job, offer->tasks};
		hold->held[hold->held_count++] = (struct held_node){offer->slot, offer->kind};
		await_present_tasks(scheduler, node);
		node->was_held |= node->holders[!offer->kind].job !=
		                  NULL; /* The other holder may restrain it less now. */
	}
	hold->has_node = true;
	hold->progress_at = scheduler->now;
	LIST_INSERT_HEAD(&scheduler->holds.holders, job, hold.link);
	bool is_valid = renew_forecast(scheduler, job);
	assert(is_valid && "a job holds all the nodes that it needs, or none");
	(void)is_valid;
}

static void choose_nodes_for(struct scheduler *scheduler, struct job *job)
{
	bool is_settled = job->hold.has_node && !job->hold.lapsed;
	if (is_settled && job_demand(job) > 1)
		return;
	struct offer *offers = mem_array(scheduler->slot_count + 1, sizeof *offers);
	struct forecast last = {0};
	uint32_t count = 0;
	uint64_t capacity = 0;
	for (uint32_t slot = 0; slot < scheduler->slot_count; slot++) {
		const struct node *node = scheduler->nodes[slot];
		if (node == NULL || (is_settled && !node->has_changed) || !may_hold(job, node))
			continue;
		offers[count] = (struct offer){slot, .capacity = job_idle_capacity(scheduler, job, slot)};
		offer_next_task(scheduler, job, &offers[count]);
		capacity += offers[count].is_open ? offers[count].capacity : 0;
		count += offers[count].is_open;
	}
	if (capacity >= job_demand(job) && distribute(scheduler, job, offers, count, &last) &&
	    (!is_settled || is_better(last, job->hold.forecast)))
		take_nodes(scheduler, job, offers, count);
	mem_free(offers);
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
		if (!job->hold.has_node && job_is_over_quota(scheduler, job))
			hold_forget(scheduler, job); /* Only what overtakes it within its quota counts. */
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
		choose_nodes_for(scheduler, job);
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
	return (struct scheduler_hold){scheduler->nodes[job->hold.held[0].slot]->id, job->hold.lapsed};
}

bool scheduler_is_starving(const struct scheduler *scheduler, uint64_t id)
{
	const struct job *job = scheduler_job_find(scheduler, id);
	return job != NULL && job->hold.starving_at != 0 &&
	       scheduler->now - job->hold.starving_at >= SCHEDULER_OVERTAKEN_MS && !scheduler->holds.restrain_jobs &&
	       !scheduler_is_stuck(scheduler, id);
}

/* Returns a node that another job holds, and on which this job was overtaken. */
static const struct node *find_rival(const struct scheduler *scheduler, const struct job *job,
                                     const struct job **ret_holder)
{
	const struct job *other;
	LIST_FOREACH (other, &scheduler->holds.holders, hold.link) {
		for (uint32_t i = 0; i < other->hold.held_count; i++) {
			const struct node *node = scheduler->nodes[other->hold.held[i].slot];
			*ret_holder = other;
			if (table_get(&job->hold.nodes, node->id, NOT_OVERTAKEN) == OVERTAKEN)
				return node;
		}
	}
	return NULL;
}

static void explain_own_hold(const struct scheduler *scheduler, const struct hold *hold, struct buffer *out)
{
	buffer_append_string(out, hold->held_count == 1 ? "It holds node " : "It holds nodes ");
	for (uint32_t i = 0; i < hold->held_count; i++)
		buffer_format(out, "%.*s, ", SLICE_ARGS(scheduler->nodes[hold->held[i].slot]->name));
	buffer_format(out,
	              "and starts when enough batch tasks have ended there.%s"
	              " Work of a higher priority can take %s first.\n",
	              hold->lapsed ? " None has for ten minutes, so other work may start there again." : "",
	              hold->held_count == 1 ? "the node" : "a node");
}

void hold_explain(const struct scheduler *scheduler, const struct job *job, struct buffer *out)
{
	const struct job *other = NULL;
	const struct node *node = find_rival(scheduler, job, &other);
	bool is_behind = node != NULL && hold_due(scheduler, job) <= scheduler->now &&
	                 !scheduler_is_stuck(scheduler, job->id);
	if (job->hold.has_node)
		explain_own_hold(scheduler, &job->hold, out);
	else if (is_behind && job_outranks(other, job))
		buffer_format(out, "It can hold node %.*s only after job %" PRIu64 ", which has a higher priority.\n",
		              SLICE_ARGS(node->name), job_public_id(other));
	else if (is_behind)
		buffer_format(out, "Smaller work overtakes it, and it can hold a node only after job %" PRIu64 ".\n",
		              job_public_id(other));
	if (scheduler_is_starving(scheduler, job->id))
		buffer_append_string(out, "Smaller jobs keep overtaking it. A hold restrains them only after "
		                          "`clusterctl setting set hold_jobs true`.\n");
}
