/* Stores and searches the values of an outline. json.c finds them, and json_walk.c uses them. */
#include "base/json_outline.h"

#include "base/memory.h"

#include <stdlib.h>

void json_outline_add(struct json_outline *outline, size_t index, struct slice value)
{
	index = index < outline->count ? index : outline->count;
	mem_grow(outline->values, outline->capacity, outline->count + 1);
	memmove(&outline->values[index + 1], &outline->values[index], (outline->count++ - index) * sizeof value);
	outline->values[index] = value;
}

static int compare_start(const void *start, const void *value)
{
	const char *wanted = start, *found = ((const struct slice *)value)->data;
	return (wanted > found) - (wanted < found);
}

const char *json_outline_find(const struct json_outline *outline, const char *start)
{
	if (outline == nullptr || outline->count == 0)
		return nullptr;
	const struct slice *value = bsearch(start, outline->values, outline->count, sizeof *value, compare_start);
	return value != nullptr ? value->data + value->size : nullptr;
}

void json_outline_finish(struct json_outline *outline)
{
	mem_free(outline->values);
	*outline = (struct json_outline){};
}
