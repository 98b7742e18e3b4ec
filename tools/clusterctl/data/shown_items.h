/* The items of a collection that `collection subscribe` has printed. When a partition's state arrives again, they tell
 * which items are gone, so that the output can remove them. */
#ifndef CLUSTERCTL_SHOWN_ITEMS_H
#define CLUSTERCTL_SHOWN_ITEMS_H

#include "client/clusterd_streams.h"

struct shown_item;

/* A zeroed struct is empty. */
struct shown_items {
	struct shown_item **parts; /* Each partition has a hash table. */
	size_t count;
	size_t capacity;
};

/* Records an item of a state, or a change. */
void shown_items_apply(struct shown_items *items, const struct clusterd_message *message);
/* Returns the count of the message's item in all partitions together. */
int64_t shown_items_total(const struct shown_items *items, const struct clusterd_message *message);
/* Notes that a new state of the partition begins. */
void shown_items_reset(struct shown_items *items, uint32_t part);
/* Calls `print` with a removal for each item that the new state has not had, and forgets those items. */
void shown_items_remove_gone(struct shown_items *items, uint32_t part, clusterd_message_came *print, void *context);
void shown_items_finish(struct shown_items *items);

#endif
