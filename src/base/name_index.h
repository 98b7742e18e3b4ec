/* Finds the position of a name in a list that only grows. The index is a binary tree in an arena, in which the bits of
 * a name's hash choose the path. NULL is the empty index. */
#ifndef CLUSTERD_BASE_NAME_INDEX_H
#define CLUSTERD_BASE_NAME_INDEX_H

#include "base/arena.h"

#include <stdint.h>

struct name_index {
	struct slice name;
	size_t position;
	struct name_index *children[2];
};

/* Returns the position of the name. A new name gets `next`, and must last as long as the index. */
static inline size_t name_index_add(struct name_index **index, struct arena *arena, struct slice name, size_t next)
{
	uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a */
	for (size_t i = 0; i < name.size; i++)
		hash = (hash ^ (unsigned char)name.data[i]) * UINT64_C(1099511628211);
	for (; *index != NULL && !slice_equal((*index)->name, name); hash >>= 1)
		index = &(*index)->children[hash & 1];
	if (*index == NULL) {
		*index = arena_alloc(arena, sizeof **index);
		**index = (struct name_index){.name = name, .position = next};
	}
	return (*index)->position;
}

#endif
