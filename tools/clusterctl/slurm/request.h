/* Turns the options of `sbatch` and `srun` into a personal job. */
#ifndef CLUSTERCTL_SLURM_REQUEST_H
#define CLUSTERCTL_SLURM_REQUEST_H

#include "options.h"

#define SUBMISSION_FAILED "Batch job submission failed: "

/* The resources that options ask for. A number that is 0 was not asked for, but `tasks` and `cpus` are at least 1. */
struct slurm_resources {
	uint64_t tasks, cpus, gpus, gpus_per_task, megabytes, minutes;
	uint64_t cpus_per_task, megabytes_per_cpu;
	bool has_tasks;         /* An option gives their number. */
	bool wants_all_memory;  /* The option was --mem=0. */
	struct slurm_list tags; /* These are the types of resources. */
	struct slurm_list other_names, other_counts;
};

struct slurm_request {
	const struct slurm_arguments *arguments;
	const char *name;    /* This is the default for the job's name. */
	const char *command; /* `scontrol` shows this path. It may be NULL. */
	struct slice script; /* Without a script, the job runs the command line of `srun`. */
	struct slurm_resources resources;
	const char *partition;
	struct slurm_list variables; /* These describe the job, as NAME=VALUE. */
	struct job_text *settings;
};

/* Each of these returns an exit code, after printing what is wrong. */

/* resources.c: `tasks` applies if no option gives their number. */
int slurm_resources_read(const struct slurm_arguments *arguments, uint64_t tasks,
                         struct slurm_resources *ret_resources);
/* placement.c: sets the partition and the settings that choose a node, and refuses a job that no node could run. It
 * also decides what --exclusive and --mem=0 amount to. */
int slurm_request_place(struct context *context, struct slurm_request *request);
/* Gives 0 as the id for --test-only. */
int slurm_request_submit(struct context *context, struct slurm_request *request, uint64_t *ret_job);
/* Changes this process's variables as --export says. */
void slurm_export(const struct slurm_arguments *arguments);

#endif
