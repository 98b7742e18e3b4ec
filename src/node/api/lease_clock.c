#include "node/api/lease_clock.h"

#include "base/heap.h"
#include "base/memory.h"

#include <uthash.h>

/* A heap by the time for which each entry was put where it is. Keeping a lease alive, which is what happens most, only notes its new
 * time: the entry sinks when its turn comes. */

struct entry {
	uint64_t lease;
	msec ttl;
	msec until;
	bool revoked;
	msec placed; /* its time in the heap; never later than `until` */
	size_t at;   /* in the heap; HEAP_OUT: it has run out */
	UT_hash_handle hh;
};

struct lease_clock {
	struct entry *entries;
	struct heap heap;
};

static bool entry_before(const void *left, const void *right)
{
	return ((const struct entry *)left)->placed < ((const struct entry *)right)->placed;
}

static void entry_moved(void *item, size_t index)
{
	((struct entry *)item)->at = index;
}

struct lease_clock *lease_clock_create(void)
{
	struct lease_clock *clock = mem_zero(sizeof *clock);
	clock->heap = (struct heap){.before = entry_before, .moved = entry_moved};
	return clock;
}

void lease_clock_clear(struct lease_clock *clock)
{
	struct entry *entry;
	struct entry *next;
	HASH_ITER(hh, clock->entries, entry, next) {
		HASH_DELETE(hh, clock->entries, entry);
		mem_free(entry);
	}
	heap_finish(&clock->heap);
}

void lease_clock_destroy(struct lease_clock *clock)
{
	if (clock == NULL)
		return;
	lease_clock_clear(clock);
	mem_free(clock);
}

/* --- leases -------------------------------------------------------------------------------------------------------- */

static struct entry *find(const struct lease_clock *clock, uint64_t lease)
{
	struct entry *entry;
	HASH_FIND(hh, clock->entries, &lease, sizeof lease, entry);
	return entry;
}

void lease_clock_grant(struct lease_clock *clock, uint64_t lease, msec ttl, msec now)
{
	struct entry *entry = find(clock, lease);
	if (entry == NULL) {
		entry = mem_zero(sizeof *entry);
		entry->lease = lease;
		entry->at = HEAP_OUT;
		HASH_ADD(hh, clock->entries, lease, sizeof entry->lease, entry);
	}
	if (entry->at != HEAP_OUT)
		heap_remove(&clock->heap, entry->at);
	entry->ttl = ttl;
	entry->until = now + ttl;
	entry->placed = entry->until;
	heap_insert(&clock->heap, entry);
}

bool lease_clock_keep(struct lease_clock *clock, uint64_t lease, msec now)
{
	struct entry *entry = find(clock, lease);
	if (entry == NULL || entry->at == HEAP_OUT || entry->until <= now)
		return false;
	entry->until = now + entry->ttl;
	return true;
}

void lease_clock_forget(struct lease_clock *clock, uint64_t lease)
{
	struct entry *entry = find(clock, lease);
	if (entry == NULL)
		return;
	if (entry->at != HEAP_OUT)
		heap_remove(&clock->heap, entry->at);
	HASH_DELETE(hh, clock->entries, entry);
	mem_free(entry);
}

bool lease_clock_expired(struct lease_clock *clock, msec now, uint64_t *ret_lease)
{
	struct entry *entry;
	while ((entry = heap_top(&clock->heap)) != NULL && entry->placed <= now) {
		if (entry->until <= now) {
			heap_remove(&clock->heap, entry->at);
			*ret_lease = entry->lease;
			return true;
		}
		entry->placed = entry->until;
		heap_fix(&clock->heap, entry->at);
	}
	return false;
}

msec lease_clock_deadline(const struct lease_clock *clock)
{
	const struct entry *first = heap_top(&clock->heap);
	return first != NULL ? first->placed : MSEC_NEVER;
}

msec lease_clock_remaining(const struct lease_clock *clock, uint64_t lease, msec now)
{
	const struct entry *entry = find(clock, lease);
	return entry != NULL && entry->at != HEAP_OUT && entry->until > now ? entry->until - now : 0;
}

size_t lease_clock_count(const struct lease_clock *clock)
{
	return HASH_COUNT(clock->entries);
}

void lease_clock_note_revocation(struct lease_clock *clock, uint64_t lease)
{
	struct entry *entry = find(clock, lease);
	if (entry != NULL)
		entry->revoked = true;
}

bool lease_clock_may_end(const struct lease_clock *clock, uint64_t lease, msec now)
{
	return lease_clock_remaining(clock, lease, now) == 0 || find(clock, lease)->revoked;
}
