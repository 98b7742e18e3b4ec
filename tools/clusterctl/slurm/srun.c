/* Outside a job, `srun` submits an `attached` job that runs the same command line as a step, and relays its streams.
 * The node stops that job if this process disappears. `salloc` submits such a job too, which only waits for the exit code
 * of a command on this machine. An `srun` below that command runs on the job's first node, as it would in a script. */
#include "interrupt.h"
#include "jobs/exec.h"
#include "jobs.h"
#include "remote.h"
#include "request.h"
#include "runner.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define QUEUED_MS 1000 /* After this long, the user is told that the job waits. */

static int tell_end(struct context *context, struct slurm_row *row)
{
	if (row->state == STATE_COMPLETED || (row->state == STATE_FAILED && row->exit_code > 0))
		return row->exit_code;
	slurm_error("job %" PRIu64 " has ended as %s", row->job->id, slurm_state_names[row->state][0]);
	if (row->state == STATE_FAILED || row->started == 0)
		call_command(context, "job wait", (const char *[]){DECIMAL(row->job->id), NULL},
		             NULL); /* It prints the cause. */
	return row->exit_signal != 0 && row->state != STATE_OUT_OF_MEMORY ? EXIT_SIGNAL + row->exit_signal
	                                                                  : EXIT_FAILED;
}

/* Runs in a child of `salloc`, which passes the command's exit code to the job through `out`. */
static _Noreturn void run_command(const struct slurm_arguments *arguments, const struct slurm_row *row, int out)
{
	char *shell[] = {unconst(runner_variable("SHELL", "/bin/sh")), NULL},
	     **words = arguments->word_count > 0 ? arguments->words : shell;
	int status = 0;
	dup3(out, STDERR_FILENO + 1, O_CLOEXEC);
	closefrom(STDERR_FILENO + 2);
	runner_set("SLURM_JOB_ID SLURM_JOBID", DECIMAL(row->job->id));
	runner_set("SLURM_JOB_NAME", row->job->name);
	runner_describe_nodes(list_split(row->node, ","), row->job->settings->cpu / 1000);
	runner_set("SLURM_MEM_PER_NODE",
	           slurm_option(arguments, "mem") != NULL ? DECIMAL(row->job->settings->memory / MEBIBYTE) : NULL);
	pid_t pid = fork();
	if (pid == 0) {
		interrupt_allow();
		signal(SIGPIPE, SIG_DFL);
		execvp(words[0], words);
		_exit(slurm_error("Unable to exec command \"%s\": %s", words[0], strerror(errno)));
	}
	unsigned char code = (unsigned char)(pid < 0 || waitpid(pid, &status, 0) != pid ? EXIT_FAILED
	                                     : WIFSIGNALED(status)                      ? EXIT_SIGNAL + WTERMSIG(status)
	                                                                                : WEXITSTATUS(status));
	if (slurm_option(arguments, "quiet") == NULL)
		fprintf(stderr, "salloc: Relinquishing job allocation %" PRIu64 "\n", row->job->id);
	_exit(write(STDERR_FILENO + 1, &code, 1) != 1);
}

/* Returns the input for the job of `salloc`, or -1. */
static int start_command(const struct slurm_arguments *arguments, const struct slurm_row *row)
{
	int ends[2];
	if (slurm_option(arguments, "quiet") == NULL)
		fprintf(stderr, "salloc: Granted job allocation %" PRIu64 "\n", row->job->id);
	pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
	if (pid < 0) {
		slurm_error("cannot start the command: %s", strerror(errno));
		return -1;
	}
	if (pid == 0)
		run_command(arguments, row, ends[1]);
	close(ends[1]);
	signal(SIGINT, SIG_IGN); /* The terminal's keys are for the command. */
	signal(SIGQUIT, SIG_IGN);
	sigset_t key;
	sigemptyset(&key);
	sigaddset(&key, SIGINT);
	sigprocmask(SIG_UNBLOCK, &key, NULL);
	return ends[0];
}

static int follow(struct context *context, const struct slurm_arguments *arguments, uint64_t id)
{
	struct exec_call call = {.input = arguments->command == SRUN ? STDIN_FILENO : -1,
	                         .output = STDOUT_FILENO,
	                         .terminal = slurm_option(arguments, "pty") != NULL};
	struct waiting waiting = {.context = context, .interval = 20, .interval_max = 1000};
	bool has_run = false, has_told = slurm_option(arguments, "quiet") != NULL;
	struct slurm_rows rows;
	while (!interrupt_has_come() && slurm_rows_of_job(context, id, &rows) == 0 && rows.count == 1) {
		struct slurm_row *row = &rows.all[0];
		if (row->state > STATE_COMPLETING)
			return tell_end(context, row);
		if (has_run && (row->state == STATE_PENDING || row->allocation != call.allocation))
			return slurm_error("job %" PRIu64 " was preempted or requeued, and %s does not start it again",
			                   id, slurm_name);
		if (!has_run && row->state == STATE_RUNNING) {
			if (call.input < 0 && (call.input = start_command(arguments, row)) < 0)
				return EXIT_FAILED;
			call.allocation = row->allocation;
			call.node = row->node_id;
			int code = exec_run(context, &call);
			has_run = code != EXEC_NOT_WAITING;
			if (has_run && code != EXIT_DONE)
				return EXIT_FAILED;
			waiting.start = has_run ? 0 : waiting.start;
		}
		if (!has_told && row->state == STATE_PENDING && waiting_time(&waiting) >= QUEUED_MS) {
			fprintf(stderr, "%s: job %" PRIu64 " queued and waiting for resources\n", slurm_name, id);
			has_told = true;
		}
		wait_more(&waiting, NULL);
	}
	return EXIT_FAILED;
}

/* The step runs beside the job's runner, as a command of `clusterctl exec` does. */
static int enter_job(struct context *context, const struct slurm_arguments *arguments, const char *id)
{
	struct job_filter filter = {.states = 1U << STATE_RUNNING, .ended_since = MSEC_NEVER};
	struct slurm_list words = runner_step_command(arguments);
	struct slurm_rows rows = {0};
	remote_choose_token(context, strtoull(id, NULL, 10));
	if (job_filter_add_ids(&filter, id) != 0 ||
	    (filter.id_count == 1 && slurm_rows_load(context, &filter, &rows) != 0))
		return EXIT_FAILED;
	if (rows.count != 1)
		return slurm_error("Unable to confirm allocation for job %s: --jobid needs one running job or task",
		                   id);
	/* A terminal must be on the node of its task. Other steps are led from the first node. */
	const struct slurm_row *member = slurm_row_member(rows.all, 0);
	bool has_terminal = slurm_option(arguments, "pty") != NULL;
	struct slurm_list named = {0};
	slurm_read_hosts(has_terminal ? slurm_option(arguments, "nodelist") : NULL, &named);
	for (size_t i = 0; i < rows.all->node_count && named.count > 0 && !list_has(named, member->node); i++)
		member = slurm_row_member(rows.all, i);
	if (rows.all->job->settings->attached && remote_find_tasks(id, NULL) == NULL)
		return EXIT_FAILED;
	int signals = interrupt_open();
	int code = exec_run(context, &(struct exec_call){.allocation = member->allocation,
	                                                 .node = member->node_id,
	                                                 .argv = words.all,
	                                                 .argc = words.count,
	                                                 .env = (const char *[]){VARIABLE_BESIDE "=1"},
	                                                 .env_count = 1,
	                                                 .is_step = true,
	                                                 .terminal = has_terminal,
	                                                 .input = STDIN_FILENO,
	                                                 .output = STDOUT_FILENO});
	int interrupted = interrupt_close(signals);
	return interrupted != 0 ? interrupted : code;
}

static int run_below_salloc(const struct slurm_arguments *arguments)
{
	const struct remote_task *tasks = remote_find_tasks(runner_variable("SLURM_JOB_ID", ""), NULL);
	int signals = interrupt_open();
	signal(SIGPIPE, SIG_IGN);
	int code = tasks != NULL ? remote_run_step(tasks, arguments) : REMOTE_LOST,
	    interrupted = interrupt_close(signals);
	return interrupted != 0 ? interrupted : code != REMOTE_LOST ? code : EXIT_FAILED;
}

static int submit_and_follow(struct context *context, struct slurm_request *request)
{
	uint64_t id;
	int signals = interrupt_open();
	signal(SIGPIPE, SIG_IGN);
	int code = slurm_request_submit(context, request, &id);
	if (code == 0 && id != 0 && (code = follow(context, request->arguments, id)) != 0)
		try_ask(context, REQUEST(stop_job, StopJob, .job = id), NULL); /* The job may have ended already. */
	int interrupted = interrupt_close(signals);
	return interrupted != 0 ? interrupted : code;
}

/* As in Slurm, the command outlives a job that ends first, because it may be the user's shell. */
int run_salloc(struct context *context, const struct slurm_arguments *arguments)
{
	const char *command = arguments->word_count > 0 ? arguments->words[0] : NULL;
	int code = submit_and_follow(
		context, &(struct slurm_request){.arguments = arguments,
	                                         .name = command != NULL ? basename(command) : "interactive",
	                                         .command = command});
	wait(NULL);
	return code;
}

int run_srun(struct context *context, const struct slurm_arguments *arguments)
{
	if (arguments->word_count == 0)
		return slurm_error("No command given to execute.");
	for (int i = 1; i < arguments->word_count; i++) {
		if (strcmp(arguments->words[i], ":") == 0)
			return slurm_error("heterogeneous jobs are not supported; run each part with its own srun");
	}
	const char *own = getenv(VARIABLE_CPUS) != NULL || getenv(VARIABLE_STEPS) != NULL ? getenv("SLURM_JOB_ID")
	                                                                                  : NULL;
	const char *job = slurm_option(arguments, "jobid") != NULL ? slurm_option(arguments, "jobid") : own;
	if (job == NULL)
		return submit_and_follow(context, &(struct slurm_request){.arguments = arguments,
		                                                          .name = basename(arguments->words[0]),
		                                                          .command = arguments->words[0]});
	if (slurm_options_check_step(arguments) != 0)
		return EXIT_FAILED;
	if (slurm_option(arguments, "test-only") != NULL)
		return 0;
	const char *named = slurm_option(arguments, "nodelist");
	bool is_inside = getenv(VARIABLE_STEPS) != NULL;
	bool is_here = is_inside && (named == NULL || strcmp(named, runner_variable("CLUSTERD_NODE", "")) == 0);
	if (own == NULL || strcmp(job, own) != 0 || (slurm_option(arguments, "pty") != NULL && !is_here))
		return enter_job(context, arguments, job);
	return is_inside ? step_run(arguments) : run_below_salloc(arguments);
}
