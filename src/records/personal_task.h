/* The rules for a task of a personal job that the client and the node share: the names of its output files, and the
 * variables that it does not inherit from its submitter. */
#ifndef CLUSTERD_RECORDS_PERSONAL_TASK_H
#define CLUSTERD_RECORDS_PERSONAL_TASK_H

#include "base/buffer.h"
#include "base/error.h"

#include <stdint.h>

#define PERSONAL_OUTPUT_DEFAULT "%x-%j.%t.out"
#define PERSONAL_ERRORS_DEFAULT "%x-%j.%t.err"
/* A task of a group has a token in the first variable, with which it can run commands beside the other tasks of its job.
 * Only its own node knows that token, and the second variable has the address of that node. */
#define PERSONAL_GROUP_TOKEN "CLUSTERD_GROUP_TOKEN"
#define PERSONAL_GROUP_ADDRESS "CLUSTERD_GROUP_ADDRESS"
/* The first process of a task that has exceeded its memory gets this signal through sigqueue. It is ignored by default. */
#define PERSONAL_MEMORY_SIGNAL SIGURG

/* These values replace the fields of a pattern. */
struct personal_task_names {
	uint64_t job;       /* %j */
	uint32_t task;      /* %t */
	struct slice label; /* %x */
	struct slice owner; /* %u */
	struct slice node;  /* %N */
	uint64_t task_id;   /* %J; if this is 0, that field has the job's id */
};

/* With the setting `task_ids`, the ids after that of the job belong to its tasks. `position` counts them from 0. */
static inline uint64_t personal_task_id(uint64_t job, uint32_t position)
{
	return job + 1 + position;
}

/* Appends the file name that a pattern gives. One digit after the % pads a number with zeros, and %% is a percent sign.
 * An empty pattern is the default for that stream. Returns ERR_INVALID, with a message that does not quote the pattern. */
int personal_output_name(struct slice pattern, bool is_errors, const struct personal_task_names *names,
                         struct buffer *out, struct error *error);
/* Returns true if the variable describes one task, so that its inherited value would be wrong for another task. */
bool personal_describes_task(struct slice name);

#endif
