/* The first process of a job from `sbatch` or `srun`, which the node starts as `clusterctl --slurm-job`.
 *
 * The node can signal only that process, but Slurm's signals have three kinds of recipients. A real-time signal
 * therefore tells the runner which signal to pass on, and to whom. Waiting jobs outlive an upgrade, so those numbers and
 * the variables below must keep their meaning. */
#ifndef CLUSTERCTL_SLURM_RUNNER_H
#define CLUSTERCTL_SLURM_RUNNER_H

#include "options.h"

#include "process/script_copy.h"

#include <signal.h>
#include <sys/resource.h>

#define RUNNER_ARGUMENT SCRIPT_RUNNER_ARGUMENT
#define RUNNER_WARNING_SIGNAL \
	SIGWINCH /* This is the job's `timeout_signal`, at which the runner sends that of --signal. */
#define RUNNER_SIGNAL_NAMES "HUP, INT, QUIT, USR1, USR2, ALRM, TERM, CONT, STOP and TSTP"

/* The submitter sets these. */
#define VARIABLE_CPUS "CLUSTERD_SLURM_CPUS"       /* This has the CPUs at submission. Every job with a runner has it. */
#define VARIABLE_LIMITS "CLUSTERD_SLURM_LIMITS"   /* This has the soft value, or -, for each of runner_limits. */
#define VARIABLE_WARNING "CLUSTERD_SLURM_WARNING" /* This has the recipients and the signal of --signal. */
#define VARIABLE_INPUT "CLUSTERD_SLURM_INPUT"
#define VARIABLE_COMMENT "CLUSTERD_SLURM_COMMENT"
#define VARIABLE_COMMAND "CLUSTERD_SLURM_COMMAND"
#define VARIABLE_LOGIN \
	"CLUSTERD_SLURM_LOGIN" /* The job gets a login's variables. With "PATH", that also replaces its PATH. */
#define VARIABLE_KEY "CLUSTERD_SLURM_KEY" /* A job has this random text if steps come to its runners from elsewhere. */
#define VARIABLE_BESIDE "CLUSTERD_SLURM_BESIDE" /* `srun --jobid` sets this for a second runner in the same task. */
/* The runner sets this to the path of a file in which the steps count themselves, and lock the job's CPUs and GPUs. */
#define VARIABLE_STEPS "CLUSTERD_SLURM_STEPS"
#define FIRST_STEP_BYTE (1L << 21) /* Each step also locks the byte at this offset plus its process id. */
#define STEPS_CLOSED (1L << 30) /* The file gets this size when the job is stopped, so that no further step starts. */

#define GPU_VARIABLES "CUDA_VISIBLE_DEVICES,ROCR_VISIBLE_DEVICES,GPU_DEVICE_ORDINAL"

#define RUNNER_LIMIT_NAMES "STACK,NOFILE,CORE"
static const __rlimit_resource_t runner_limits[] = {RLIMIT_STACK, RLIMIT_NOFILE, RLIMIT_CORE};
#define RUNNER_LIMIT_COUNT (sizeof runner_limits / sizeof *runner_limits)

enum runner_recipients { TO_STEPS, TO_SCRIPT, TO_WHOLE_JOB };

/* `argv` has the script's copy and its arguments, the command line of `srun`, "salloc", or the arguments of a relay. */
int runner_main(char **argv);
/* Returns the command that runs this command line of `srun` or `salloc` below a runner. */
struct slurm_list runner_step_command(const struct slurm_arguments *arguments);
/* Returns the real-time signal for that request, or 0 if the signal is not one of RUNNER_SIGNAL_NAMES. */
int runner_encode_signal(int number, enum runner_recipients recipients);
/* Gives the file name that a pattern means inside a job. */
const char *runner_file_name(const char *pattern, const char *step, const char *rank);
const char *runner_variable(const char *name, const char *otherwise);
/* Gives the value to each of the variables, whose names are separated by spaces or commas. NULL leaves them as they are. */
void runner_set(const char *names, const char *value);
/* Sets the variables that describe a job's nodes. */
void runner_describe_nodes(struct slurm_list nodes, uint64_t cpus);
struct slurm_list runner_nodes(void); /* These are the job's nodes, in the order of its tasks. */
size_t runner_position(void);         /* This is the position of this node among them. */
void runner_check_tmpdir(void);
void runner_tell_of_memory(void);
/* A child of the runner calls the first before it runs anything. The second takes the command line of `srun`. */
void runner_prepare_child(void);
int runner_run_step(char **argv);

/* step.c: starts the tasks of `srun` inside a job, and returns the exit code. */
int step_run(const struct slurm_arguments *arguments);

#endif
