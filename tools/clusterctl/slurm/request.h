/* Turns the options of `sbatch` and `srun` into a personal job. */
#ifndef CLUSTERCTL_SLURM_REQUEST_H
#define CLUSTERCTL_SLURM_REQUEST_H

#include "options.h"
#include "partitions.h"

#include "workflow/jobs/job.h"

#define EXIT_BAD_VALUE 255
#define SUBMISSION_FAILED "Batch job submission failed: "

/* The resources that options ask for. A number that is 0 was not asked for, but the first four are at least 1. */
struct slurm_resources {
	uint64_t tasks, nodes;
	uint64_t most_nodes;            /* The options allow up to this many nodes. */
	uint64_t cpus, gpus, megabytes; /* These are for each node, and suffice for the one with the most tasks. */
	uint64_t all_gpus;              /* --gpus asks for these on all nodes together. */
	uint64_t gpus_per_task, minutes;
	uint64_t cpus_per_task, megabytes_per_cpu, megabytes_per_gpu;
	bool has_tasks;         /* An option gives their number. */
	bool wants_all_memory;  /* The option was --mem=0. */
	struct slurm_list tags; /* These are the types of resources. */
	struct slurm_list other_names, other_counts;
};

struct slurm_request {
	const struct slurm_arguments *arguments;
	const char *name;    /* This is the default for the job's name. */
	const char *command; /* `scontrol` shows this path. It may be NULL. */
	struct slice script; /* Without a script, the job runs the command line of `srun`, or waits for `salloc`. */
	struct slurm_resources resources;
	const struct partition *partition;
	bool is_in_policy;           /* The administrator has declared that partition. */
	msec time_limit;             /* This is 0 if no option gives it, and NO_TIME_LIMIT for --time=0. */
	struct job_indexes indexes;  /* These are those of an array. */
	struct slurm_list variables; /* These describe the job, as NAME=VALUE. */
	struct job_text *settings;
};

/* Each of these returns an exit code, after printing what is wrong. */

/* resources.c: `tasks` applies if no option gives their number, and 0 means one for each node. The number of nodes is as
 * close to `nodes` as the options allow. */
int slurm_resources_read(const struct slurm_arguments *arguments, uint64_t tasks, uint64_t nodes,
                         struct slurm_resources *ret_resources);
/* placement.c: sets the partition and the settings that choose a node, and refuses a job that no node could run. It
 * also decides the number of nodes, and what --exclusive and --mem=0 amount to. */
int slurm_request_place(struct context *context, struct slurm_request *request);
/* Gives 0 as the id for --test-only. */
int slurm_request_submit(struct context *context, struct slurm_request *request, uint64_t *ret_job);
/* Changes this process's variables as --export says. */
void slurm_export(const struct slurm_arguments *arguments);

#endif
