/* Remembers the printed items of a collection; see shown_items.h. */
#include "shown_items.h"

#include "base/memory.h"

#include <string.h>
#include <uthash.h>

struct shown_item {
	UT_hash_handle hh;
	int64_t count;
	bool is_old; /* The state that is arriving has not had it yet. */
	size_t size;
	char data[];
};

static struct shown_item **table_of(struct shown_items *items, uint32_t part)
{
	mem_grow(items->parts, items->capacity, (size_t)part + 1);
	while (items->count <= part)
		items->parts[items->count++] = NULL;
	return &items->parts[part];
}

static void forget(struct shown_item **table, struct shown_item *item)
{
	HASH_DELETE(hh, *table, item);
	mem_free(item);
}

void shown_items_apply(struct shown_items *items, const struct clusterd_message *message)
{
	struct shown_item **table = table_of(items, message->part);
	struct shown_item *item;
	HASH_FIND(hh, *table, message->data, message->size, item);
	if (item == NULL) {
		item = mem_zero(sizeof *item + message->size);
		item->size = message->size;
		memcpy(item->data, message->data, message->size);
		HASH_ADD_KEYPTR(hh, *table, item->data, item->size, item);
	}
	item->count = message->state ? message->count : item->count + message->count;
	item->is_old = false;
	if (item->count == 0)
		forget(table, item);
}

int64_t shown_items_total(const struct shown_items *items, const struct clusterd_message *message)
{
	int64_t total = 0;
	for (size_t part = 0; part < items->count; part++) {
		struct shown_item *item;
		HASH_FIND(hh, items->parts[part], message->data, message->size, item);
		total += item != NULL ? item->count : 0;
	}
	return total;
}

void shown_items_reset(struct shown_items *items, uint32_t part)
{
	for (struct shown_item *item = *table_of(items, part); item != NULL; item = item->hh.next)
		item->is_old = true;
}

void shown_items_remove_gone(struct shown_items *items, uint32_t part, clusterd_message_came *print, void *context)
{
	struct shown_item **table = table_of(items, part);
	struct shown_item *item;
	struct shown_item *next;
	HASH_ITER (hh, *table, item, next) {
		if (!item->is_old)
			continue;
		struct clusterd_message removal = {.data = item->data, .size = item->size, .part = part};
		removal.count = -item->count;
		print(context, &removal);
		forget(table, item);
	}
}

void shown_items_finish(struct shown_items *items)
{
	for (size_t i = 0; i < items->count; i++) {
		struct shown_item *item = items->parts[i];
		HASH_CLEAR(hh, items->parts[i]);
		while (item != NULL) {
			struct shown_item *next = item->hh.next;
			mem_free(item);
			item = next;
		}
	}
	mem_free(items->parts);
}
