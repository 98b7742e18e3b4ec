#include "node/api/waiters.h"

#include "base/memory.h"
#include "base/word_hash.h"
#include "base/heap.h"

#include <assert.h>
#include <string.h>
#include <sys/queue.h>

struct waiting_for {
	uint64_t kind, first, second;
};

struct item {
	struct waiter waiter;
	struct awaited *awaited;
	struct connected *connected;
	uint64_t number; /* in the order in which they came */
	size_t at;       /* in `timed`; HEAP_OUT: its time never comes */
	TAILQ_ENTRY(item) by_awaited;
	TAILQ_ENTRY(item) by_connection;
};

TAILQ_HEAD(item_list, item);

struct awaited {
	struct waiting_for key;
	struct item_list items;
	TAILQ_ENTRY(awaited) of_kind;
	UT_hash_handle hh;
};

TAILQ_HEAD(awaited_list, awaited);

struct connected {
	uint64_t connection;
	struct item_list items;
	uint32_t count;
	UT_hash_handle hh;
};

struct waiters {
	struct awaited *awaited;
	struct awaited_list kinds[WAIT_KIND_COUNT];
	struct connected *connected;
	uint32_t count;
	uint32_t watches;
	struct heap timed; /* by `until` */
	uint64_t added;
	uint32_t prefixes[WAITERS_PREFIX_MAX + 1]; /* how many wait for one of this size */
};

static bool item_before(const void *left, const void *right)
{
	const struct item *a = left;
	const struct item *b = right;
	return a->waiter.until != b->waiter.until ? a->waiter.until < b->waiter.until : a->number < b->number;
}

static void item_moved(void *item, size_t index)
{
	((struct item *)item)->at = index;
}

struct waiters *waiters_create(void)
{
	struct waiters *waiters = mem_zero(sizeof *waiters);
	waiters->timed = (struct heap){.before = item_before, .moved = item_moved};
	for (int i = 0; i < WAIT_KIND_COUNT; i++)
		TAILQ_INIT(&waiters->kinds[i]);
	return waiters;
}

/* It is to be answered in time. */
static bool is_timed(const struct waiter *waiter)
{
	enum wait_kind kind = waiter->kind;
	return waiter->until != MSEC_NEVER && (kind == WAIT_KEY || kind == WAIT_PREFIX || kind == WAIT_TOPIC ||
	                                       kind == WAIT_LOOKUP || kind == WAIT_CATALOG);
}

static void count_watch(struct waiters *waiters, const struct waiter *waiter, int change)
{
	if (waiter->kind == WAIT_KEY || waiter->kind == WAIT_PREFIX)
		waiters->watches += (uint32_t)change;
	if (waiter->kind == WAIT_PREFIX)
		waiters->prefixes[waiter->second] += (uint32_t)change;
}

/* What it holds is the caller's. */
static void item_remove(struct waiters *waiters, struct item *item)
{
	struct awaited *awaited = item->awaited;
	struct connected *connected = item->connected;
	TAILQ_REMOVE(&awaited->items, item, by_awaited);
	TAILQ_REMOVE(&connected->items, item, by_connection);
	if (item->at != HEAP_OUT)
		heap_remove(&waiters->timed, item->at);
	connected->count--;
	waiters->count--;
	count_watch(waiters, &item->waiter, -1);
	if (TAILQ_EMPTY(&awaited->items)) {
		TAILQ_REMOVE(&waiters->kinds[awaited->key.kind], awaited, of_kind);
		HASH_DELETE(hh, waiters->awaited, awaited);
		mem_free(awaited);
	}
	if (TAILQ_EMPTY(&connected->items)) {
		HASH_DELETE(hh, waiters->connected, connected);
		mem_free(connected);
	}
	mem_free(item);
}

void waiters_destroy(struct waiters *waiters)
{
	if (waiters == NULL)
		return;
	while (waiters->awaited != NULL) {
		struct item *item = TAILQ_FIRST(&waiters->awaited->items);
		text_release(item->waiter.text);
		item_remove(waiters, item);
	}
	heap_finish(&waiters->timed);
	mem_free(waiters);
}

static struct awaited *awaited_find(const struct waiters *waiters, enum wait_kind kind, uint64_t first, uint64_t second)
{
	struct waiting_for key = {(uint64_t)kind, first, second};
	struct awaited *awaited = NULL;
	if (!TAILQ_EMPTY(&waiters->kinds[kind]))
		WORD_HASH_FIND(waiters->awaited, &key, awaited);
	return awaited;
}

void waiters_add(struct waiters *waiters, const struct waiter *take_waiter)
{
	const struct waiter *waiter = take_waiter;
	struct awaited *awaited = awaited_find(waiters, waiter->kind, waiter->first, waiter->second);
	struct connected *connected;
	assert(waiter->kind != WAIT_PREFIX || waiter->second <= WAITERS_PREFIX_MAX);
	WORD_HASH_FIND(waiters->connected, &waiter->connection, connected);
	if (awaited == NULL) {
		awaited = mem_zero(sizeof *awaited);
		awaited->key = (struct waiting_for){(uint64_t)waiter->kind, waiter->first, waiter->second};
		TAILQ_INIT(&awaited->items);
		TAILQ_INSERT_TAIL(&waiters->kinds[waiter->kind], awaited, of_kind);
		WORD_HASH_ADD(waiters->awaited, key, awaited);
	}
	if (connected == NULL) {
		connected = mem_zero(sizeof *connected);
		connected->connection = waiter->connection;
		TAILQ_INIT(&connected->items);
		WORD_HASH_ADD(waiters->connected, connection, connected);
	}
	struct item *item = mem_zero(sizeof *item);
	item->waiter = *waiter;
	item->awaited = awaited;
	item->connected = connected;
	item->number = waiters->added++;
	item->at = HEAP_OUT;
	TAILQ_INSERT_TAIL(&awaited->items, item, by_awaited);
	TAILQ_INSERT_TAIL(&connected->items, item, by_connection);
	connected->count++;
	waiters->count++;
	count_watch(waiters, waiter, 1);
	if (is_timed(waiter))
		heap_insert(&waiters->timed, item);
}

static bool take_first(struct waiters *waiters, struct awaited *awaited, struct waiter *ret_waiter)
{
	if (awaited == NULL)
		return false;
	struct item *item = TAILQ_FIRST(&awaited->items);
	*ret_waiter = item->waiter;
	item_remove(waiters, item);
	return true;
}

bool waiters_take(struct waiters *waiters, enum wait_kind kind, uint64_t first, uint64_t second,
                  struct waiter *ret_waiter)
{
	return take_first(waiters, awaited_find(waiters, kind, first, second), ret_waiter);
}

bool waiters_take_any(struct waiters *waiters, enum wait_kind kind, struct waiter *ret_waiter)
{
	return take_first(waiters, TAILQ_FIRST(&waiters->kinds[kind]), ret_waiter);
}

void waiters_each(struct waiters *waiters, enum wait_kind kind, uint64_t first, uint64_t second,
                  void (*call)(void *context, struct waiter *waiter), void *context)
{
	struct awaited *awaited = awaited_find(waiters, kind, first, second);
	struct item *item;
	if (awaited == NULL)
		return;
	TAILQ_FOREACH(item, &awaited->items, by_awaited)
		call(context, &item->waiter);
}

bool waiters_take_stream(struct waiters *waiters, uint64_t connection, uint32_t stream, struct waiter *ret_waiter)
{
	struct connected *connected;
	struct item *item;
	WORD_HASH_FIND(waiters->connected, &connection, connected);
	if (connected == NULL)
		return false;
	TAILQ_FOREACH(item, &connected->items, by_connection) {
		if (item->waiter.stream == stream) {
			*ret_waiter = item->waiter;
			item_remove(waiters, item);
			return true;
		}
	}
	return false;
}

bool waiters_take_connection(struct waiters *waiters, uint64_t connection, struct waiter *ret_waiter)
{
	struct connected *connected;
	struct item *item;
	WORD_HASH_FIND(waiters->connected, &connection, connected);
	if (connected == NULL)
		return false;
	item = TAILQ_FIRST(&connected->items);
	*ret_waiter = item->waiter;
	item_remove(waiters, item);
	return true;
}

uint32_t waiters_count(const struct waiters *waiters)
{
	return waiters->count;
}

uint32_t waiters_count_connection(const struct waiters *waiters, uint64_t connection)
{
	const struct connected *connected;
	WORD_HASH_FIND(waiters->connected, &connection, connected);
	return connected != NULL ? connected->count : 0;
}

uint32_t waiters_count_watches(const struct waiters *waiters)
{
	return waiters->watches;
}

bool waiters_any_prefix(const struct waiters *waiters, uint64_t size)
{
	return size <= WAITERS_PREFIX_MAX && waiters->prefixes[size] > 0;
}

size_t waiters_take_late(struct waiters *waiters, msec now, struct waiter *ret_waiters, size_t count)
{
	size_t taken = 0;
	while (taken < count && waiters_deadline(waiters) <= now) {
		struct item *item = heap_top(&waiters->timed);
		ret_waiters[taken++] = item->waiter;
		item_remove(waiters, item);
	}
	return taken;
}

msec waiters_deadline(const struct waiters *waiters)
{
	const struct item *item = heap_top(&waiters->timed);
	return item != NULL ? item->waiter.until : MSEC_NEVER;
}
