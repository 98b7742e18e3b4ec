/* Builds a server's inventory of stored files. The daemon does so on a thread, and the simulator between events. */
#include "coordinator/file_inventory.h"

#include <stdlib.h>

void file_inventory_end(struct file_inventory *inventory)
{
	if (inventory->sorted_count == inventory->mentioned.count)
		return;
	file_ids_unique(&inventory->mentioned);
	file_ids_unique(&inventory->required);
	file_ids_unique(&inventory->unrecorded);
	inventory->sorted_count = inventory->mentioned.count;
}

static void add_reference(void *context, const struct file_reference *reference)
{
	struct file_inventory *inventory = context;
	file_ids_add_hash(&inventory->mentioned, reference->hash, reference->size);
	if (reference->required)
		file_ids_add_hash(&inventory->required, reference->hash, reference->size);
	if (!reference->recorded)
		file_ids_add_hash(&inventory->unrecorded, reference->hash, FILE_SIZE_UNKNOWN);
	/* A file can be mentioned very often. */
	if (inventory->mentioned.count > 2 * inventory->sorted_count + 1024)
		file_inventory_end(inventory);
}

static void add_released(void *context, struct slice hash)
{
	struct file_inventory *inventory = context;
	file_ids_add_hash(&inventory->released, hash, FILE_SIZE_UNKNOWN);
	if (inventory->released.count <= 2 * inventory->sorted_released + 1024)
		return;
	file_ids_unique(&inventory->released);
	inventory->sorted_released = inventory->released.count;
}

static int compare_prefix(const void *prefix, const void *file)
{
	return strncmp(prefix, ((const struct file_id *)file)->hash, STORED_FILE_PREFIX_DIGITS);
}

static void add_stored(void *context, const struct stored_file *row)
{
	struct file_inventory *inventory = context;
	const struct file_ids *mentioned = &inventory->mentioned;
	file_inventory_end(inventory);
	bool used = mentioned->count > 0 && bsearch(row->hash_prefix.data, mentioned->all, mentioned->count,
	                                            sizeof *mentioned->all, compare_prefix) != NULL;
	inventory->has_unused |= !used;
	if (!used && row->kept_until_ms <= inventory->now)
		file_ids_add_hash(&inventory->unused, row->hash_prefix, row->size);
	else if (used && slice_is(row->state, STORED_UNUSED))
		file_ids_add_hash(&inventory->used, row->hash_prefix, row->size);
}

/* The next search finds those that do not fit. */
static void add_ended_release(void *context, uint64_t instance)
{
	struct file_inventory *inventory = context;
	if (inventory->ended_release_count < ENDED_RELEASES_MAX)
		inventory->ended_releases[inventory->ended_release_count++] = instance;
}

struct file_search file_inventory_begin(struct file_inventory *inventory, msec now)
{
	*inventory = (struct file_inventory){.now = now};
	return (struct file_search){add_reference, add_stored, add_ended_release, inventory, add_released, false};
}

void file_inventory_finish(struct file_inventory *inventory)
{
	file_ids_finish(&inventory->mentioned);
	file_ids_finish(&inventory->required);
	file_ids_finish(&inventory->unrecorded);
	file_ids_finish(&inventory->released);
	file_ids_finish(&inventory->used);
	file_ids_finish(&inventory->unused);
}
