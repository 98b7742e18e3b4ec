#include "base/heap.h"

#include "base/memory.h"

#include <assert.h>

void heap_finish(struct heap *heap)
{
	mem_free(heap->items);
	heap->items = NULL;
	heap->size = heap->capacity = 0;
}

static void put(struct heap *heap, size_t index, void *item)
{
	heap->items[index] = item;
	if (heap->moved != NULL)
		heap->moved(item, index);
}

static size_t up(struct heap *heap, size_t index)
{
	void *item = heap->items[index];
	for (; index > 0 && heap->before(item, heap->items[(index - 1) / 2]); index = (index - 1) / 2)
		put(heap, index, heap->items[(index - 1) / 2]);
	put(heap, index, item);
	return index;
}

static void down(struct heap *heap, size_t index)
{
	void *item = heap->items[index];
	for (size_t child; (child = 2 * index + 1) < heap->size; index = child) {
		if (child + 1 < heap->size && heap->before(heap->items[child + 1], heap->items[child]))
			child++;
		if (!heap->before(heap->items[child], item))
			break;
		put(heap, index, heap->items[child]);
	}
	put(heap, index, item);
}

void heap_insert(struct heap *heap, void *item)
{
	mem_grow(heap->items, heap->capacity, heap->size + 1);
	heap->items[heap->size++] = item;
	up(heap, heap->size - 1);
}

void heap_fix(struct heap *heap, size_t index)
{
	assert(index < heap->size);
	down(heap, up(heap, index));
}

void heap_remove(struct heap *heap, size_t index)
{
	assert(index < heap->size);
	void *item = heap->items[index], *last = heap->items[--heap->size];
	if (heap->moved != NULL)
		heap->moved(item, HEAP_OUT);
	if (item == last)
		return;
	put(heap, index, last);
	heap_fix(heap, index);
}

void heap_order(struct heap *heap)
{
	for (size_t i = heap->size / 2; i-- > 0;)
		down(heap, i);
}

/* Of the one at the index and all beneath it: beneath one that does not come before the item none does. */
static size_t count_before(const struct heap *heap, const void *item, size_t index)
{
	if (index >= heap->size || !heap->before(heap->items[index], item))
		return 0;
	return 1 + count_before(heap, item, 2 * index + 1) + count_before(heap, item, 2 * index + 2);
}

size_t heap_count_before(const struct heap *heap, const void *item)
{
	return count_before(heap, item, 0);
}
