/* A hash table of the keys that a transaction has written, sorted on demand. key_buffer.h describes its use. */
#include "catalog/tables/key_buffer.h"

#include "base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define SLOTS_MIN 64
#define FULL_BYTES (16U << 20)
/* In a large table each key is on a page of its own, so a commit writes up to 128 MiB. */
#define FULL_KEYS 32768
#define SIZES_KEPT 262144 /* 4 MiB; more than the default of the setting changes_kept */

void key_buffer_finish(struct key_buffer *buffer)
{
	arena_finish(&buffer->arena);
	mem_free(buffer->slots);
	mem_free(buffer->keys);
	mem_free(buffer->changes);
	*buffer = (struct key_buffer){0};
}

static struct buffered_key **find_slot(const struct key_buffer *buffer, struct slice key, uint32_t hash)
{
	for (size_t i = hash;; i++) {
		struct buffered_key **slot = &buffer->slots[i & (buffer->slot_count - 1)];
		if (*slot == NULL || ((*slot)->hash == hash && slice_equal((*slot)->row.key, key)))
			return slot;
	}
}

static uint32_t hash_of(struct slice key)
{
	return (uint32_t)XXH3_64bits(key.data, key.size);
}

struct buffered_key *key_buffer_find(const struct key_buffer *buffer, struct slice key)
{
	return buffer->key_count != 0 ? *find_slot(buffer, key, hash_of(key)) : NULL;
}

static void grow_slots(struct key_buffer *buffer)
{
	mem_free(buffer->slots);
	buffer->slot_count = buffer->slot_count != 0 ? 4 * buffer->slot_count : SLOTS_MIN;
	buffer->slots = mem_zero(buffer->slot_count * sizeof(struct buffered_key *));
	for (size_t i = 0; i < buffer->key_count; i++) {
		struct buffered_key *key = buffer->keys[i].key;
		*find_slot(buffer, key->row.key, key->hash) = key;
	}
}

static struct ordered_key ordered(struct buffered_key *key)
{
	struct slice name = key->row.key;
	uint64_t start = 0;
	for (size_t i = 0; i < sizeof start; i++)
		start = start << 8 | (i < name.size ? (unsigned char)name.data[i] : 0);
	return (struct ordered_key){start, key};
}

struct buffered_key *key_buffer_get(struct key_buffer *buffer, struct slice key, bool *ret_added)
{
	if (2 * buffer->key_count >= buffer->slot_count)
		grow_slots(buffer);
	uint32_t hash = hash_of(key);
	struct buffered_key **slot = find_slot(buffer, key, hash);
	*ret_added = *slot == NULL;
	if (*slot == NULL) {
		*slot = arena_alloc(&buffer->arena, sizeof **slot);
		(*slot)->row.key = key_buffer_copy(buffer, key);
		(*slot)->hash = hash;
		mem_grow(buffer->keys, buffer->key_capacity, buffer->key_count + 1);
		buffer->keys[buffer->key_count++] = ordered(*slot);
	}
	return *slot;
}

struct slice key_buffer_copy(struct key_buffer *buffer, struct slice value)
{
	if (value.size == 0)
		return (struct slice){value.data != NULL ? "" : NULL, 0};
	return (struct slice){memcpy(arena_alloc(&buffer->arena, value.size), value.data, value.size), value.size};
}

static int compare_keys(const void *left, const void *right)
{
	const struct ordered_key *a = left;
	const struct ordered_key *b = right;
	if (a->start != b->start)
		return a->start < b->start ? -1 : 1;
	return slice_compare(a->key->row.key, b->key->row.key);
}

/* Sorts the keys added since the last call, and merges them into the others from the end. */
static void sort_keys(struct key_buffer *buffer)
{
	size_t old = buffer->sorted_count;
	size_t added = buffer->key_count - old;
	if (added == 0)
		return;
	struct ordered_key *keys = buffer->keys;
	struct ordered_key *run = mem_copy(keys + old, added * sizeof *run);
	qsort(run, added, sizeof *run, compare_keys);
	for (size_t end = buffer->key_count; added > 0;) {
		bool take_old = old > 0 && compare_keys(&keys[old - 1], &run[added - 1]) > 0;
		keys[--end] = take_old ? keys[--old] : run[--added];
	}
	mem_free(run);
	buffer->sorted_count = buffer->key_count;
}

size_t key_buffer_seek(struct key_buffer *buffer, struct slice from)
{
	size_t low = 0;
	size_t high = buffer->key_count;
	sort_keys(buffer);
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (slice_compare(buffer->keys[middle].key->row.key, from) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool key_buffer_full(const struct key_buffer *buffer)
{
	return buffer->key_count >= FULL_KEYS ||
	       buffer->arena.used + buffer->change_count * sizeof *buffer->changes >= FULL_BYTES;
}

uint64_t change_sizes_end(const struct change_sizes *sizes)
{
	return sizes->first_seq + (sizes->count - sizes->head);
}

const struct change_size *change_sizes_find(const struct change_sizes *sizes, uint64_t seq)
{
	if (seq < sizes->first_seq || seq >= change_sizes_end(sizes))
		return NULL;
	return &sizes->items[sizes->head + (seq - sizes->first_seq)];
}

void change_sizes_add(struct change_sizes *sizes, struct change_size size, uint64_t keep_from)
{
	if (sizes->count - sizes->head >= SIZES_KEPT && sizes->first_seq < keep_from)
		change_sizes_drop(sizes, sizes->first_seq + 1);
	if (sizes->count == sizes->capacity && sizes->head > sizes->count / 8) {
		sizes->count -= sizes->head;
		memmove(sizes->items, sizes->items + sizes->head, sizes->count * sizeof *sizes->items);
		sizes->head = 0;
	}
	mem_grow(sizes->items, sizes->capacity, sizes->count + 1);
	sizes->items[sizes->count++] = size;
}

void change_sizes_drop(struct change_sizes *sizes, uint64_t before)
{
	uint64_t end = change_sizes_end(sizes);
	uint64_t first = before < end ? before : end;
	if (first <= sizes->first_seq)
		return;
	sizes->head += first - sizes->first_seq;
	sizes->first_seq = first;
}
