/* Reads the output of a task as the daemon does for a client. */
#ifndef CLUSTERD_UNIT_TASK_OUTPUT_H
#define CLUSTERD_UNIT_TASK_OUTPUT_H

#include "executor/tasks/allocations.h"
#include "process/output_log.h"

#include <limits.h>

/* `ret_ended` says that nothing more will follow these bytes. */
static inline int allocations_read_output(struct allocations *allocations, uint64_t id, bool standard_error,
                                          int64_t offset, size_t size, struct buffer *out, uint64_t *ret_offset,
                                          bool *ret_ended, struct error *error)
{
	char path[PATH_MAX];
	bool at_end = false;
	bool ended = false;
	int code = allocations_find_output(allocations, id, path, sizeof path, &ended, error);
	if (code == 0)
		code = output_log_read(path, standard_error ? "stderr" : "stdout", offset, size, out, ret_offset,
		                       &at_end, error);
	*ret_ended = ended && at_end;
	return code;
}

#endif
