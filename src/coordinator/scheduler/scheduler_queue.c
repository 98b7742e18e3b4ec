/* Whose turn it is. Jobs that have tasks to place lie in the heap of their shape; shapes that may fit somewhere lie in their
 * owner's heap, by the first of their jobs. A shape that fits nowhere is blocked until a node gains what it needs. The owners
 * compete only with their first jobs, so a change of what an owner uses reorders no heap. */
#include "coordinator/scheduler/scheduler_parts.h"

#include "base/memory.h"

#include <assert.h>

/* The jobs of a person go by their age. */
static uint64_t share_of(const struct job *job)
{
	return job->owner->kind == OF_PERSON ? 0 : job->share;
}

static uint32_t live_of(const struct job *job)
{
	return job->owner->kind == OF_PERSON ? 0 : job->live;
}

static bool job_before(const void *left, const void *right)
{
	const struct job *one = left, *other = right;
	if (job_rank(one) != job_rank(other))
		return job_rank(one) > job_rank(other);
	if (job_lasts(one) != job_lasts(other))
		return job_lasts(one);
	if ((one->replacement == NULL) != (other->replacement == NULL))
		return one->replacement == NULL; /* A task that is down is more urgent than one that is outdated. */
	if (one->step_queue != NULL && other->step_queue != NULL)
		return one->role.priority != other->role.priority ? one->role.priority > other->role.priority
		                                                  : one->turn < other->turn;
	if (share_of(one) != share_of(other))
		return share_of(one) < share_of(other);
	if (live_of(one) != live_of(other))
		return live_of(one) < live_of(other);
	return one->id < other->id;
}

static void job_moved(void *item, size_t index)
{
	((struct job *)item)->heap_index = index;
}

static bool shape_before(const void *left, const void *right)
{
	const struct shape *one = left, *other = right;
	return job_before(one->jobs.items[0], other->jobs.items[0]);
}

static void shape_moved(void *item, size_t index)
{
	((struct shape *)item)->queue_index = index;
}

void shape_init_heap(struct shape *shape)
{
	shape->jobs.before = job_before;
	shape->jobs.moved = job_moved;
}

void owner_init_heaps(struct owner *owner)
{
	owner->queues[false] = owner->queues[true] = (struct heap){.before = shape_before, .moved = shape_moved};
}

void queue_finish(struct scheduler *scheduler)
{
	heap_finish(&scheduler->delays);
	mem_free(scheduler->blocked);
}

static void unblock(struct scheduler *scheduler, struct shape *shape)
{
	struct shape *last = scheduler->blocked[--scheduler->blocked_count];
	scheduler->blocked[shape->blocked_index] = last;
	last->blocked_index = shape->blocked_index;
	shape->blocked_index = HEAP_OUT;
}

/* In its owner's heap, at its place, when it has jobs and is not blocked. */
static void shape_settle(struct shape *shape)
{
	if (shape->queue_index != HEAP_OUT)
		heap_fix(&shape->owner->queues[shape->key.of_steps], shape->queue_index);
	else if (shape->jobs.size > 0 && shape->blocked_index == HEAP_OUT && !shape->is_parked)
		heap_insert(&shape->owner->queues[shape->key.of_steps], shape);
}

/* Before its last job goes. */
static void shape_empties(struct scheduler *scheduler, struct shape *shape)
{
	if (shape->queue_index != HEAP_OUT)
		heap_remove(&shape->owner->queues[shape->key.of_steps], shape->queue_index);
	if (shape->blocked_index != HEAP_OUT)
		unblock(scheduler, shape);
	if (shape->is_parked)
		LIST_REMOVE(shape, of_owner);
	shape->is_parked = false;
}

bool job_wants(const struct job *job)
{
	if (job->settings == NULL || job->held || job_is_at_limit(job))
		return false;
	if (job_is_system(job))
		return true;
	if (job->settings->group)
		return job->ready > 0 && (job->ready == job->whole || job->ready == job->refused);
	return job->ready > 0;
}

void queue_update(struct scheduler *scheduler, struct job *job)
{
	if (!job_wants(job))
		queue_leave(scheduler, job);
	else if (job->step_queue != NULL)
		step_queue_update(scheduler, job, true);
	else
		queue_enter_heap(job);
}

void queue_leave(struct scheduler *scheduler, struct job *job)
{
	if (job->step_queue != NULL)
		step_queue_update(scheduler, job, false);
	else
		queue_leave_heap(scheduler, job);
}

static uint64_t part(int64_t used, int64_t all)
{
	__extension__ typedef unsigned __int128 wide;
	if (used <= 0)
		return 0;
	return all <= 0 ? UINT64_MAX : (uint64_t)(((wide)(uint64_t)used << 32) / (uint64_t)all);
}

static uint64_t dominant_share(const struct scheduler *scheduler, int64_t cpu, int64_t memory)
{
	uint64_t of_cpu = part(cpu, scheduler->cpu), of_memory = part(memory, scheduler->memory);
	return of_cpu > of_memory ? of_cpu : of_memory;
}

/* A step that waits uses nothing, so a fan-out would leave an array only one task. Against a batch job that runs, all steps
 * with resources of its owner therefore count as one job. */
static bool step_before(const struct scheduler *scheduler, const struct job *step, const struct job *job)
{
	if (step->settings->step_of == NULL || job_rank(step) != job_rank(job) || job_lasts(job) || live_of(job) == 0)
		return job_before(step, job);
	return dominant_share(scheduler, job->owner->steps.cpu, job->owner->steps.memory) <= share_of(job);
}

/* Steps and other jobs have heaps of their own, because no single order agrees with both of theirs. */
static struct job *first_of(const struct scheduler *scheduler, const struct owner *owner)
{
	const struct shape *plain = heap_top(&owner->queues[false]), *steps = heap_top(&owner->queues[true]);
	struct job *job = plain != NULL ? heap_top(&plain->jobs) : NULL;
	struct job *step = steps != NULL ? heap_top(&steps->jobs) : NULL;
	return job == NULL || (step != NULL && step_before(scheduler, step, job)) ? step : job;
}

/* Compares the first jobs of two owners. The priority of an instance does not count here. */
static bool owner_before(const struct scheduler *scheduler, const struct job *one, const struct job *other)
{
	if (job_rank_against_others(one) != job_rank_against_others(other))
		return job_rank_against_others(one) > job_rank_against_others(other);
	if (job_lasts(one) != job_lasts(other))
		return job_lasts(one);
	if ((one->replacement == NULL) != (other->replacement == NULL))
		return one->replacement == NULL;
	const struct owner_use *left = job_lasts(one) ? &one->owner->lasting : &one->owner->batch;
	const struct owner_use *right = job_lasts(one) ? &other->owner->lasting : &other->owner->batch;
	uint64_t left_share = dominant_share(scheduler, left->cpu, left->memory);
	uint64_t right_share = dominant_share(scheduler, right->cpu, right->memory);
	if (left_share != right_share)
		return left_share < right_share;
	if (left->live != right->live)
		return left->live < right->live;
	return one->owner->turn != other->owner->turn ? one->owner->turn < other->owner->turn : one->id < other->id;
}

struct job *queue_first(const struct scheduler *scheduler)
{
	struct job *first = NULL;
	for (const struct owner *owner = scheduler->owners; owner != NULL; owner = owner->hh.next) {
		struct job *job = first_of(scheduler, owner);
		if (first == NULL || (job != NULL && owner_before(scheduler, job, first)))
			first = job;
	}
	return first;
}

void queue_enter_heap(struct job *job)
{
	struct shape *shape = job->shape;
	if (job->heap_index != HEAP_OUT)
		heap_fix(&shape->jobs, job->heap_index);
	else
		heap_insert(&shape->jobs, job);
	shape_settle(shape);
}

void queue_leave_heap(struct scheduler *scheduler, struct job *job)
{
	struct shape *shape = job->shape;
	if (job->heap_index == HEAP_OUT)
		return;
	hold_forget(scheduler, job);
	if (shape->jobs.size == 1)
		shape_empties(scheduler, shape);
	heap_remove(&shape->jobs, job->heap_index);
	if (shape->jobs.size > 0)
		shape_settle(shape);
}

void queue_wake(struct scheduler *scheduler, struct job *job)
{
	if (job->heap_index != HEAP_OUT && job->shape->is_parked && job->shape->own) /* It may need fewer tasks now. */
		queue_unpark(job->shape);
	if (job->heap_index == HEAP_OUT || job->shape->blocked_index == HEAP_OUT)
		return;
	unblock(scheduler, job->shape);
	shape_settle(job->shape);
}

void scheduler_queue_block(struct scheduler *scheduler, struct shape *shape, uint64_t missing)
{
	assert(shape->queue_index != HEAP_OUT && shape->blocked_index == HEAP_OUT);
	heap_remove(&shape->owner->queues[shape->key.of_steps], shape->queue_index);
	mem_grow(scheduler->blocked, scheduler->blocked_capacity, scheduler->blocked_count + 1);
	shape->blocked_index = scheduler->blocked_count;
	scheduler->blocked[scheduler->blocked_count++] = shape;
	shape->missing = missing;
}

void queue_park(struct shape *shape)
{
	assert(shape->queue_index != HEAP_OUT && !shape->is_parked);
	heap_remove(&shape->owner->queues[shape->key.of_steps], shape->queue_index);
	LIST_INSERT_HEAD(&shape->owner->parked, shape, of_owner);
	shape->is_parked = true;
}

void queue_unpark(struct shape *shape)
{
	LIST_REMOVE(shape, of_owner);
	shape->is_parked = false;
	shape_settle(shape);
}

/* How many tasks of the shape the node may take that it could not take before; no fewer than it does. */
static uint64_t gain_of(const struct scheduler *scheduler, const struct shape *shape, uint32_t slot)
{
	const struct job *job = shape->jobs.items[0];
	if (!bit_get(shape->class->bits, slot))
		return 0;
	if (job->replacement != NULL)
		return 1;
	if (shape->own && job_is_system(job) && tally(scheduler, job, slot) > 0)
		return 0;
	bool whole = shape->own && job_is_whole(job);
	if (!node_fits(scheduler, &shape->key.request, slot))
		return !whole && preemption_could_help(scheduler, job, slot);
	if (!whole)
		return 1;
	if (job->settings->placement == JOB_RANDOM)
		return tally(scheduler, job, slot) == 0;
	return node_capacity(scheduler, &shape->key.request, slot);
}

void queue_node_gained(struct scheduler *scheduler, uint32_t slot)
{
	for (size_t i = scheduler->blocked_count; i-- > 0;) {
		struct shape *shape = scheduler->blocked[i];
		uint64_t gain = gain_of(scheduler, shape, slot);
		if (gain < shape->missing) {
			shape->missing -= gain;
			continue;
		}
		unblock(scheduler, shape);
		shape_settle(shape);
	}
}

void queue_node_preemptible(struct scheduler *scheduler, uint32_t slot)
{
	for (size_t i = scheduler->blocked_count; i-- > 0;) {
		struct shape *shape = scheduler->blocked[i];
		const struct job *job = shape->jobs.items[0];
		if (!bit_get(shape->class->bits, slot) || job_is_whole(job) ||
		    !preemption_could_help(scheduler, job, slot))
			continue;
		unblock(scheduler, shape);
		shape_settle(shape);
	}
}

void job_update_share(const struct scheduler *scheduler, struct job *job)
{
	job->share = dominant_share(scheduler, job->cpu, job->memory);
}

void queue_reorder(struct scheduler *scheduler)
{
	scheduler->totals_changed = false;
	for (uint32_t i = 0; i < scheduler->job_count; i++) {
		if (scheduler->jobs[i] != NULL)
			job_update_share(scheduler, scheduler->jobs[i]);
	}
	for (uint32_t i = 0; i < scheduler->job_count; i++) {
		const struct job *job = scheduler->jobs[i];
		if (job != NULL && job->heap_index == 0)
			heap_order(&job->shape->jobs);
	}
	for (struct owner *owner = scheduler->owners; owner != NULL; owner = owner->hh.next) {
		heap_order(&owner->queues[false]);
		heap_order(&owner->queues[true]);
	}
}
