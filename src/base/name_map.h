/* A hash table from names to pointers, for the duration of one computation. It starts as {0}. */
#ifndef CLUSTERD_BASE_NAME_MAP_H
#define CLUSTERD_BASE_NAME_MAP_H

#include "base/arena.h"

struct name_map {
	struct arena arena;
	struct name_map_entry *entries;
};

const void *name_map_get(const struct name_map *map, struct slice name); /* or NULL */
/* Copies the name. If the map has it already, this keeps the earlier value and returns false. */
bool name_map_add(struct name_map *map, struct slice name, const void *value);
void name_map_finish(struct name_map *map);

#endif
