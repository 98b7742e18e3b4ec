#include "executor/calls/variables.h"

#include "base/name_index.h"
#include "process/unix_user.h"
#include "sandbox/words.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"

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

void variables_set_host(struct variables *variables, const char *home, bool switches_user)
{
	static struct arena lookup; /* The name is looked up once, because that can block. */
	static const char *own_name;
	const char *path = getenv("PATH");
	variables_set(variables, SLICE("PATH"), slice_of(path != nullptr ? path : DEFAULT_PATH));
	variables_set(variables, SLICE("HOME"), slice_of(home));
	if (switches_user)
		return;
	if (own_name == nullptr && (own_name = unix_user_own_name(&lookup)) == nullptr)
		own_name = text_format(&lookup, "%u", geteuid());
	variables_set(variables, SLICE("USER"), slice_of(own_name));
	variables_set(variables, SLICE("LOGNAME"), slice_of(own_name));
}

const char *const *variables_with(const char *const *env, const char *variable, struct arena *arena)
{
	size_t size = strcspn(variable, "=");
	size_t count = 0;
	while (env[count] != NULL)
		count++;
	const char **changed = arena_alloc(arena, (count + 2) * sizeof *changed);
	changed[0] = variable;
	for (count = variable[size] == '='; *env != NULL; env++) {
		if (strncmp(*env, variable, size) != 0 || (*env)[size] != '=')
			changed[count++] = *env;
	}
	changed[count] = NULL;
	return changed;
}
