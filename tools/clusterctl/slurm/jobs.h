/* Lists personal jobs as Slurm does. A row is a job, one task of an array, or all tasks of an array that have no attempt.
 * The tasks of a group make one row, because they are one job on several nodes.
 *
 * Only an attempt in the catalog makes a task count as ended or running, and a failed query gives no rows at all. So a
 * change of the leader, or a change between two queries, cannot make a running job look finished. */
#ifndef CLUSTERCTL_SLURM_JOBS_H
#define CLUSTERCTL_SLURM_JOBS_H

#include "options.h"

#include "workflow/jobs/job.h"

/* The states after STATE_COMPLETING are final. */
enum slurm_state {
	STATE_PENDING,
	STATE_RUNNING,
	STATE_COMPLETING,
	STATE_COMPLETED,
	STATE_CANCELLED,
	STATE_FAILED,
	STATE_TIMEOUT,
	STATE_NODE_FAIL,
	STATE_OUT_OF_MEMORY,
};
#define LAUNCH_FAILURE 53 /* Slurm gives this as the signal of a job that could not be started. */
#define ACTIVE_STATES (1U << STATE_PENDING | 1U << STATE_RUNNING | 1U << STATE_COMPLETING)

extern const char *const slurm_state_names[][2];   /* Each state has a long and a short name. */
extern const char *const slurm_dependency_names[]; /* These are in the order of enum job_outcome. */

struct slurm_job {
	uint64_t id;
	const char *user, *name, *partition;
	const struct job_settings *settings;
	bool is_array, is_held, is_failed;
	bool is_ending; /* It is stopping, or has ended. */
	bool has_begun; /* Its state is `running`, so all tasks of a group have started. */
	bool awaits_others, awaits_namesake;
	uint32_t priority, next_task, running;
	msec submitted, finished;
	const char *waiting, *stopped; /* These are the last two columns of PERSONAL_JOBS. */
	size_t active_tasks;           /* This also counts the tasks that the filter has left out. */
	bool has_asked;                /* The next member has been read. */
	const Clusterd__Wire__PersonalInput *input;
};

struct slurm_row {
	struct slurm_job *job;
	const uint32_t *indexes;
	size_t index_count;
	enum slurm_state state;
	const char *node; /* This and the following members are zero without an attempt. */
	uint64_t allocation, node_id, cpu_ms, peak_memory;
	msec started, finished;
	int exit_code, exit_signal, restarts;
	const char *step; /* `sacct` sets this for the line of the job's script. */
	uint64_t memory;  /* `sstat` sets this to what the task uses now. */
	size_t node_count;
	const struct slurm_row *members; /* A group has a row here for each of its nodes. */
	bool has_outcome;                /* A task of the group has ended by itself, so nobody has cancelled the job. */
};

static inline const struct slurm_row *slurm_row_member(const struct slurm_row *row, size_t position)
{
	return row->members != NULL ? &row->members[position] : row;
}

struct slurm_rows {
	struct slurm_row *all;
	size_t count;
};

/* An id such as 12, 12_3, 12_[1-4] or 12.batch. */
struct job_selector {
	uint64_t job;
	struct job_indexes tasks; /* Without any, it selects the whole job. */
	const char *step;
	bool is_found; /* slurm_rows_load sets this if the job exists, and then also the time of its end. */
	msec finished;
};

/* A member that is empty selects everything. */
struct job_filter {
	struct job_selector *ids;
	size_t id_count;
	struct slurm_list users, names, partitions, nodes;
	unsigned states;  /* This has a bit for each state. */
	msec ended_since; /* MSEC_NEVER selects only what has not ended. */
	bool expands;     /* Each task of an array gets a row. */
};

/* These return an exit code, after printing what is wrong. */
int job_filter_add_ids(struct job_filter *filter, const char *text);
int job_filter_add_caller(struct context *context, struct job_filter *filter);
/* Reads the options that `squeue`, `sacct` and `scancel` share. */
int job_filter_read(struct context *context, const struct slurm_arguments *arguments, struct job_filter *filter);
/* The rows are in the order of their jobs' ids. The id of an array's task becomes a selector of that task. */
int slurm_rows_load(struct context *context, struct job_filter *filter, struct slurm_rows *ret_rows);
int slurm_rows_of_job(struct context *context, uint64_t id, struct slurm_rows *ret_rows);

/* Returns the first selector of the job, or NULL. The others follow it, and a zeroed one ends the array. */
struct job_selector *job_filter_find(const struct job_filter *filter, uint64_t job);
void job_filter_sort(struct job_filter *filter); /* Call this after changing the selectors. */
bool job_filter_has_task(const struct job_filter *filter, uint64_t job, uint32_t index);
bool job_filter_has_row(const struct job_filter *filter, const struct slurm_row *row);
/* Reads the private inputs of the rows' jobs, which is faster than reading them one by one. */
void slurm_rows_read_inputs(struct context *context, const struct slurm_row *rows, size_t count);
/* Returns the job's private input, or NULL if the caller may not read it. */
const Clusterd__Wire__PersonalInput *slurm_job_input(struct context *context, struct slurm_job *job);
/* Returns a variable of that input, or NULL. */
const char *slurm_job_variable(struct context *context, struct slurm_job *job, const char *name);

#endif
