/* Chooses the queue that the dispatcher serves next. Within a namespace, the highest priority goes first, and definitions of
 * equal priority take turns. A free slot for `exec` goes to the namespace that uses the fewest, and among equals to the one
 * that has waited longest.
 *
 * Workers and pools serve only one namespace, and the scheduler has its own turns. So a call that goes there does not count
 * against its namespace when slots are given out. */
#include "coordinator/dispatcher/dispatch_internal.h"

#include "base/memory.h"

#include <stdio.h>

static bool queue_before(const void *left_item, const void *right_item)
{
	const struct waiting *left = left_item;
	const struct waiting *right = right_item;
	/* Runs that have begun occupy their slots already, so no other call may be given those. */
	if ((left->process->duty == DUTY_STARTED) != (right->process->duty == DUTY_STARTED))
		return left->process->duty == DUTY_STARTED;
	return left->priority != right->priority ? left->priority > right->priority : left->turn < right->turn;
}

static void queue_moved(void *item, size_t index)
{
	((struct waiting *)item)->heap_index = index;
}

struct namespace_queues *namespace_queues_of(struct dispatch *dispatch, struct slice prefix)
{
	struct namespace_queues *namespace;
	HASH_FIND(hh, dispatch->namespaces, prefix.data, prefix.size, namespace);
	if (namespace != nullptr)
		return namespace;
	namespace = mem_zero(sizeof *namespace);
	snprintf(namespace->prefix, sizeof namespace->prefix, "%.*s", SLICE_ARGS(prefix));
	namespace->runnable = (struct heap){.before = queue_before, .moved = queue_moved};
	namespace->lowest_priority = INT64_MIN;
	HASH_ADD_KEYPTR(hh, dispatch->namespaces, namespace->prefix, prefix.size, namespace);
	return namespace;
}

void namespace_queues_clear(struct dispatch *dispatch)
{
	struct namespace_queues *namespace, *next;
	HASH_ITER (hh, dispatch->namespaces, namespace, next) {
		HASH_DELETE(hh, dispatch->namespaces, namespace);
		heap_finish(&namespace->runnable);
		mem_free(namespace);
	}
}

void runnable_add(struct dispatch *dispatch, struct waiting *queue)
{
	if (queue->namespace->runnable.size == 0)
		LIST_INSERT_HEAD(&dispatch->runnable, queue->namespace, link);
	heap_insert(&queue->namespace->runnable, queue);
}

void runnable_remove(struct waiting *queue)
{
	heap_remove(&queue->namespace->runnable, queue->heap_index);
	if (queue->namespace->runnable.size == 0)
		LIST_REMOVE(queue->namespace, link);
}

static bool needs_slot(const struct waiting *queue)
{
	return queue->place_count != 0 && queue->places[0]->kind == PLACE_EXEC;
}

static uint32_t slots_against(const struct waiting *queue)
{
	return needs_slot(queue) ? queue->namespace->slots : 0;
}

static uint64_t *last_turn(const struct waiting *queue)
{
	return needs_slot(queue) ? &queue->namespace->slot_turn : &queue->namespace->other_turn;
}

/* Compares the first queues of two namespaces. */
static bool namespace_before(const struct waiting *one, const struct waiting *other)
{
	if (slots_against(one) != slots_against(other))
		return slots_against(one) < slots_against(other);
	return *last_turn(one) != *last_turn(other) ? *last_turn(one) < *last_turn(other) : one->turn < other->turn;
}

struct waiting *runnable_first(const struct dispatch *dispatch)
{
	struct waiting *first = nullptr;
	const struct namespace_queues *namespace;
	LIST_FOREACH (namespace, &dispatch->runnable, link) {
		struct waiting *queue = heap_top(&namespace->runnable);
		if (queue->priority < namespace->lowest_priority && queue->process->duty != DUTY_STARTED)
			continue;
		if (first == nullptr || namespace_before(queue, first))
			first = queue;
	}
	return first;
}

void runnable_note_turn(struct dispatch *dispatch, struct waiting *queue)
{
	*last_turn(queue) = queue->turn = ++dispatch->turns;
}

void dispatch_hold_below(struct dispatch *dispatch, struct slice prefix, int64_t priority)
{
	struct namespace_queues *namespace = namespace_queues_of(dispatch, prefix);
	if (priority > namespace->lowest_priority)
		namespace->lowest_priority = priority;
	dispatch->holds_priorities = true;
}

void dispatch_release_priorities(struct dispatch *dispatch)
{
	if (!dispatch->holds_priorities)
		return;
	for (struct namespace_queues *each = dispatch->namespaces; each != nullptr; each = each->hh.next)
		each->lowest_priority = INT64_MIN;
	dispatch->holds_priorities = false;
}

void dispatch_check_namespaces(struct dispatch *dispatch, dispatch_secrets_check *check)
{
	dispatch->namespace_check = check;
}

void dispatch_forget_namespace(struct dispatch *dispatch, struct slice prefix)
{
	struct namespace_queues *namespace = namespace_queues_of(dispatch, prefix);
	dispatch_drop_queues(dispatch, namespace);
	limits_forget_namespace(dispatch, prefix);
	HASH_DELETE(hh, dispatch->namespaces, namespace);
	heap_finish(&namespace->runnable);
	mem_free(namespace);
}
