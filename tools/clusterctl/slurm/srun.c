/* Outside a job, `srun` submits an `attached` job that runs the same command line as a step, and relays its streams.
 * The node stops that job if this process disappears. */
#include "interrupt.h"
#include "jobs/exec.h"
#include "jobs.h"
#include "request.h"
#include "runner.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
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

static int follow(struct context *context, const struct slurm_arguments *arguments, uint64_t id)
{
	struct exec_call call = {
		.input = STDIN_FILENO, .output = STDOUT_FILENO, .terminal = slurm_option(arguments, "pty") != NULL};
	struct waiting waiting = {.context = context, .interval = 20, .interval_max = 1000};
	bool has_run = false, has_told = slurm_option(arguments, "quiet") != NULL;
	struct slurm_rows rows;
	while (!interrupt_has_come() && slurm_rows_of_job(context, id, &rows) == 0 && rows.count == 1) {
		struct slurm_row *row = &rows.all[0];
		if (row->state > STATE_COMPLETING)
			return tell_end(context, row);
		if (has_run && (row->state == STATE_PENDING || row->allocation != call.allocation))
			return slurm_error(
				"job %" PRIu64 " was preempted or requeued, and srun does not start it again", id);
		if (!has_run && row->state == STATE_RUNNING) {
			call.allocation = row->allocation;
			call.node = row->node_id;
			int code = exec_run(context, &call);
			has_run = code != EXEC_NOT_WAITING;
			if (has_run && code != EXIT_DONE)
				return EXIT_FAILED;
			waiting.start = has_run ? 0 : waiting.start;
		}
		if (!has_told && row->state == STATE_PENDING && waiting_time(&waiting) >= QUEUED_MS) {
			fprintf(stderr, "srun: job %" PRIu64 " queued and waiting for resources\n", id);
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
	if (job_filter_add_ids(&filter, id) != 0 ||
	    (filter.id_count == 1 && slurm_rows_load(context, &filter, &rows) != 0))
		return EXIT_FAILED;
	if (rows.count != 1)
		return slurm_error("Unable to confirm allocation for job %s: --jobid needs one running job or task",
		                   id);
	return exec_run(context, &(struct exec_call){.allocation = rows.all->allocation,
	                                             .node = rows.all->node_id,
	                                             .argv = words.all,
	                                             .argc = words.count,
	                                             .terminal = slurm_option(arguments, "pty") != NULL,
	                                             .input = STDIN_FILENO,
	                                             .output = STDOUT_FILENO});
}

int run_srun(struct context *context, const struct slurm_arguments *arguments)
{
	uint64_t id;
	if (arguments->word_count == 0)
		return slurm_error("No command given to execute.");
	for (int i = 1; i < arguments->word_count; i++) {
		if (strcmp(arguments->words[i], ":") == 0)
			return slurm_error("heterogeneous jobs are not supported; run each part with its own srun");
	}
	const char *job = slurm_option(arguments, "jobid");
	bool is_inside = getenv("SLURM_JOB_ID") != NULL && getenv(VARIABLE_STEPS) != NULL;
	if ((job != NULL || is_inside) && slurm_options_check_step(arguments) != 0)
		return EXIT_FAILED;
	if ((job != NULL || is_inside) && slurm_option(arguments, "test-only") != NULL)
		return 0;
	if (job != NULL && (getenv(VARIABLE_STEPS) == NULL || strcmp(job, runner_variable("SLURM_JOB_ID", "")) != 0))
		return enter_job(context, arguments, job);
	if (is_inside)
		return step_run(arguments);
	struct slurm_request request = {
		.arguments = arguments, .name = basename(arguments->words[0]), .command = arguments->words[0]};
	int signals = interrupt_open();
	signal(SIGPIPE, SIG_IGN);
	int code = slurm_request_submit(context, &request, &id);
	if (code == 0 && id != 0 && (code = follow(context, arguments, id)) != 0)
		try_ask(context, REQUEST(stop_job, StopJob, .job = id), NULL); /* The job may have ended already. */
	int interrupted = interrupt_close(signals);
	return interrupted != 0 ? interrupted : code;
}
