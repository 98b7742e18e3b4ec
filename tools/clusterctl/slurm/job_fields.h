/* The values that `squeue`, `sacct` and `scontrol` print of a row. Each command spells some of them in its own way. */
#ifndef CLUSTERCTL_SLURM_JOB_FIELDS_H
#define CLUSTERCTL_SLURM_JOB_FIELDS_H

#include "columns.h"
#include "jobs.h"

/* clang-format off */
enum job_value {
	/* These are texts. */
	VALUE_NONE, VALUE_ID, VALUE_RAW_ID, VALUE_ARRAY_TASKS, VALUE_NAME, VALUE_USER, VALUE_PARTITION, VALUE_CLUSTER, VALUE_STATE,
	VALUE_SHORT_STATE, VALUE_REASON, VALUE_NODE, VALUE_FIRST_NODE, VALUE_NODE_OR_REASON, VALUE_ASKED_NODES,
	VALUE_FEATURES, VALUE_DEPENDENCY,
	VALUE_GRES, VALUE_TRES, VALUE_EXIT_CODE, VALUE_COMMENT, VALUE_COMMAND, VALUE_DIRECTORY, VALUE_OUTPUT, VALUE_ERRORS,
	/* These are numbers. */
	VALUE_ARRAY_ID, VALUE_UID, VALUE_ONE, VALUE_NODES, VALUE_CPUS, VALUE_TASKS, VALUE_CPUS_PER_TASK, VALUE_PRIORITY, VALUE_RESTARTS,
	VALUE_STATUS, VALUE_ELAPSED_RAW, VALUE_CPU_TIME_RAW, VALUE_LIMIT_RAW,
	/* These are sizes. */
	VALUE_MEMORY, VALUE_PEAK_MEMORY, VALUE_USED_MEMORY,
	/* These are durations. */
	VALUE_ELAPSED, VALUE_LIMIT, VALUE_LEFT, VALUE_CPU_TIME, VALUE_USED_CPU, VALUE_MEASURED_CPU,
	/* These are dates. */
	VALUE_SUBMITTED, VALUE_STARTED, VALUE_ENDED,
};

/* clang-format on */

/* The result is valid until the next call. */
const char *job_value_text(struct context *context, const struct slurm_arguments *arguments,
                           const struct slurm_row *row, enum job_value value);
/* Returns -1 for a text, and for a value that is unknown or unlimited. */
int64_t job_value_number(struct context *context, const struct slurm_row *row, enum job_value value);
void job_row_print(struct context *context, const struct slurm_arguments *arguments,
                   const struct slurm_columns *columns, const struct slurm_row *row);

#endif
