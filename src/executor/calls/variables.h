/* The environment of a child while it is put together: "NAME=value" texts in an arena. */
#ifndef CLUSTERD_EXECUTOR_CALLS_VARIABLES_H
#define CLUSTERD_EXECUTOR_CALLS_VARIABLES_H

#include "base/arena.h"
#include "base/slice.h"

#include <stdint.h>

struct variables {
	struct arena *arena;
	const char **list;
	size_t count;
	struct name_index *index; /* of those that variables_set has added */
};

/* A later one of the same name replaces an earlier one. The list has room. */
void variables_set(struct variables *variables, struct slice name, struct slice value);
void variables_set_number(struct variables *variables, const char *name, uint64_t number);
/* Sets what work without an image expects. If the work switches its user, the runner adds USER and LOGNAME. */
void variables_set_host(struct variables *variables, const char *home, bool switches_user);
/* Returns a copy of `env` that begins with `variable`, which is NAME=value. Just NAME removes that variable. */
const char *const *variables_with(const char *const *env, const char *variable, struct arena *arena);

#endif
