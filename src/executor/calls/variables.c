#include "executor/calls/variables.h"

#include "base/name_index.h"

#include <stdio.h>
#include <string.h>

void variables_set(struct variables *variables, struct slice name, struct slice value)
{
	char *text = arena_alloc(variables->arena, name.size + value.size + 2);
	memcpy(text, name.data, name.size);
	text[name.size] = '=';
	memcpy(text + name.size + 1, value.data, value.size);
	size_t place = name_index_add(&variables->index, variables->arena, (struct slice){text, name.size}, variables->count);
	variables->list[place] = text;
	variables->count += place == variables->count;
}

void variables_set_number(struct variables *variables, const char *name, uint64_t number)
{
	char digits[32];
	snprintf(digits, sizeof digits, "%llu", (unsigned long long)number);
	variables_set(variables, slice_of(name), slice_of(digits));
}
