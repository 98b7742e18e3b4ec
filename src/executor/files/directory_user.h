/* A step or task with its working directory. A node measures these to find out what has filled its disk. */
#ifndef CLUSTERD_EXECUTOR_FILES_DIRECTORY_USER_H
#define CLUSTERD_EXECUTOR_FILES_DIRECTORY_USER_H

#include "base/slice.h"

#include <stdbool.h>
#include <stdint.h>

struct directory_user {
	const char *directory;
	struct slice name;        /* of the process or job */
	uint64_t instance;        /* 0: it is not one step, but a task or the child of a pool */
	uint64_t job, allocation; /* 0: it does not run as a task */
	bool is_batch;            /* it is a running task of a batch job */
	uint32_t ref;             /* These two are for the other steps. */
	uint64_t attempt;
};

typedef void directory_user_visitor(void *context, const struct directory_user *user);

#endif
