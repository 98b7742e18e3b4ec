/* The environment that a child is executed with (LANGUAGE: "How a child is run"). */
#ifndef CLUSTERD_EXECUTOR_CALLS_COMMAND_LINE_H
#define CLUSTERD_EXECUTOR_CALLS_COMMAND_LINE_H

#include "base/arena.h"
#include "base/error.h"
#include "executor/calls/executor.h"

struct environment {
	const char *home;               /* the working directory */
	const char *node;
	struct slice process;
	const struct executor_key *key; /* NULL: of a pool child, which is nobody's in particular */
	const struct process_variable *variables; /* `env`: may replace any of the others */
	uint32_t variable_count;
	bool in_image; /* which provides PATH and HOME */
	const char *traceparent; /* empty: none */
	const char *lineage;     /* of the cluster; NULL: unknown */
	bool hides_gpus;         /* The node has GPUs, which CUDA must not offer to work that has not reserved them. */
	bool switches_user;
};

struct variables;
void command_line_set_variables(struct variables *variables, const struct environment *environment);
/* "NAME=value", NULL at the end; in the arena. */
const char *const *command_line_environment(const struct environment *environment, struct arena *arena);

#endif
