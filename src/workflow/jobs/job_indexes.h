/* The setting `indexes` gives the tasks of an array other indexes than 0, 1, 2 and so on. In memory and in the log, tasks
 * are still numbered from 0 without gaps. The catalog, the task itself and all messages have the index instead. */
#ifndef CLUSTERD_WORKFLOW_JOBS_JOB_INDEXES_H
#define CLUSTERD_WORKFLOW_JOBS_JOB_INDEXES_H

#include "base/arena.h"
#include "base/error.h"
#include "base/slice.h"

#include <stdint.h>

#define JOB_INDEX_MAX 999999999U

/* The tasks from `first_task` up to the next run have the indexes `first`, `first + step` and so on. */
struct index_run {
	uint32_t first_task, first, step;
};

/* Without runs, each task's index is its number. */
struct job_indexes {
	const struct index_run *runs;
	uint32_t run_count;
	uint32_t tasks;
};

/* Reads a list such as "1,4,10-20:2", with at most `most` indexes. Their order and repetitions do not matter.
 * Returns ERR_INVALID or ERR_LIMIT with an explanation. */
int job_indexes_parse(struct slice text, uint32_t most, struct arena *arena, struct job_indexes *ret_indexes,
                      struct error *error);
uint32_t job_index_of(const struct job_indexes *indexes, uint32_t task);
/* Returns the task that has the index, or UINT32_MAX. */
uint32_t job_task_at(const struct job_indexes *indexes, uint32_t index);

#endif
