/* The private parts of `srun` inside a job, which step.c and step_nodes.c share.
 *
 * A step has one part on each of its nodes. The `srun` that the user has started leads the step: it chooses the nodes,
 * locks their CPUs and GPUs, and starts a child for each part. That child runs the same command line, on its node and with
 * VARIABLE_PART, and starts the part's tasks. A step whose only part is on the leader's node needs no such child. */
#ifndef CLUSTERCTL_SLURM_STEP_H
#define CLUSTERCTL_SLURM_STEP_H

#include "remote.h"
#include "request.h"
#include "runner.h"

#define VARIABLE_NESTED "CLUSTERD_SLURM_IN_STEP" /* A step inside a step uses the CPUs that the outer one has locked. */
#define VARIABLE_PART "CLUSTERD_SLURM_PART"      /* step_run_part writes this, and step_follow reads it. */

struct step_part {
	const char *node;
	size_t job_node;         /* This is the node's position in the job, and so the number of its task. */
	struct remote_task task; /* This is set only if the node is not that of the leader. */
	uint64_t position;       /* The parts of a step are numbered from 0. */
	uint64_t first_rank, tasks;
	struct slurm_list gpus; /* These are positions among the job's GPUs on that node. */
};

struct step {
	const struct slurm_arguments *arguments;
	struct slurm_resources resources;
	const char *id;
	struct step_part *parts; /* Only the leader has these. */
	size_t part_count;
	const struct step_part *own; /* If this is NULL, the children are parts instead of tasks. */
	bool follows;                /* Another process leads the step. */
	bool shares_terminal; /* The tasks stay in this process's group, because only that group may read the terminal. */
	pid_t *children;      /* A child that has ended has 0. */
	size_t count, running;
	bool is_killed;
	int code;
};

/* These return an exit code, after printing what is wrong. */

/* Reads the options, chooses the nodes, and waits until they have enough free CPUs and GPUs. */
int step_plan(struct step *step);
/* Reads VARIABLE_PART. */
int step_follow(struct step *step);
/* Runs in the leader's child, whose standard streams are those of the part. Ends by a signal if the node is lost. */
int step_run_part(const struct step *step, const struct step_part *part);
/* Passes a signal to a part on another node, without waiting. */
void step_signal_part(const struct step_part *part, int number);

#endif
