/* The fair queue has three layers: a list of the priorities in use, the owners of each priority in the order of their
 * turns, and the entries of each owner. */
#include "coordinator/dispatcher/fair_queue.h"

#include "base/memory.h"
#include "base/word_hash.h"

struct fair_level {
	int32_t priority;
	TAILQ_HEAD(, fair_owner) owners;
	TAILQ_ENTRY(fair_level) link;
};

struct fair_owner {
	uint64_t id;
	struct fair_level *level;
	TAILQ_HEAD(, fair_entry) entries;
	TAILQ_ENTRY(fair_owner) link;
	UT_hash_handle hh;
};

void fair_queue_init(struct fair_queue *queue)
{
	queue->owners = NULL;
	TAILQ_INIT(&queue->levels);
}

static struct fair_level *need_level(struct fair_queue *queue, int32_t priority)
{
	struct fair_level *next = TAILQ_FIRST(&queue->levels);
	while (next != NULL && next->priority > priority)
		next = TAILQ_NEXT(next, link);
	if (next != NULL && next->priority == priority)
		return next;
	struct fair_level *level = mem_zero(sizeof *level);
	level->priority = priority;
	TAILQ_INIT(&level->owners);
	if (next != NULL)
		TAILQ_INSERT_BEFORE(next, level, link);
	else
		TAILQ_INSERT_TAIL(&queue->levels, level, link);
	return level;
}

void fair_queue_add(struct fair_queue *queue, struct fair_entry *entry, uint64_t owner_id, int32_t priority)
{
	struct fair_owner *owner;
	WORD_HASH_FIND(queue->owners, &owner_id, owner);
	if (owner == NULL) {
		owner = mem_zero(sizeof *owner);
		owner->id = owner_id;
		owner->level = need_level(queue, priority);
		TAILQ_INIT(&owner->entries);
		TAILQ_INSERT_TAIL(&owner->level->owners, owner, link);
		WORD_HASH_ADD(queue->owners, id, owner);
	}
	entry->owner = owner;
	TAILQ_INSERT_TAIL(&owner->entries, entry, link);
}

void fair_queue_remove(struct fair_queue *queue, struct fair_entry *entry, bool served)
{
	struct fair_owner *owner = entry->owner;
	struct fair_level *level = owner->level;
	TAILQ_REMOVE(&owner->entries, entry, link);
	entry->owner = NULL;
	if (!TAILQ_EMPTY(&owner->entries)) {
		if (served) {
			TAILQ_REMOVE(&level->owners, owner, link);
			TAILQ_INSERT_TAIL(&level->owners, owner, link);
		}
		return;
	}
	TAILQ_REMOVE(&level->owners, owner, link);
	HASH_DELETE(hh, queue->owners, owner);
	mem_free(owner);
	if (TAILQ_EMPTY(&level->owners)) {
		TAILQ_REMOVE(&queue->levels, level, link);
		mem_free(level);
	}
}

size_t fair_queue_owner_count(const struct fair_queue *queue)
{
	return HASH_COUNT(queue->owners);
}

static struct fair_entry *first_of(const struct fair_level *level)
{
	return level != NULL ? TAILQ_FIRST(&TAILQ_FIRST(&level->owners)->entries) : NULL;
}

struct fair_entry *fair_queue_first(const struct fair_queue *queue)
{
	return first_of(TAILQ_FIRST(&queue->levels));
}

struct fair_entry *fair_queue_next(const struct fair_entry *entry)
{
	return TAILQ_NEXT(entry, link) != NULL ? TAILQ_NEXT(entry, link) : fair_queue_next_owner(entry);
}

struct fair_entry *fair_queue_next_owner(const struct fair_entry *entry)
{
	const struct fair_owner *owner = TAILQ_NEXT(entry->owner, link);
	return owner != NULL ? TAILQ_FIRST(&owner->entries) : first_of(TAILQ_NEXT(entry->owner->level, link));
}
