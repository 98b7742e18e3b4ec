/* See name_map.h. */
#include "base/name_map.h"

#include "base/memory.h"

#include <assert.h>
#include <uthash.h>

struct name_map_entry {
	const void *value;
	UT_hash_handle hh;
};

const void *name_map_get(const struct name_map *map, struct slice name)
{
	const struct name_map_entry *entry;
	HASH_FIND(hh, map->entries, name.data, name.size, entry);
	return entry != NULL ? entry->value : NULL;
}

bool name_map_add(struct name_map *map, struct slice name, const void *value)
{
	assert(value != NULL);
	if (name_map_get(map, name) != NULL)
		return false;
	struct name_map_entry *entry = arena_alloc(&map->arena, sizeof *entry);
	const char *key = arena_string(&map->arena, name);
	entry->value = value;
	HASH_ADD_KEYPTR(hh, map->entries, key, name.size, entry);
	return true;
}

void name_map_finish(struct name_map *map)
{
	HASH_CLEAR(hh, map->entries);
	arena_finish(&map->arena);
}
