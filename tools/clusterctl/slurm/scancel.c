/* `scancel` stops jobs or single tasks of arrays, or signals them through their runner. */
#include "jobs/job_query.h"
#include "jobs.h"
#include "runner.h"

#include "wire/actions.h"

#include <inttypes.h>
#include <signal.h>

#define EXIT_DENIED 210 /* These are the last bytes of Slurm's own error numbers. */
#define EXIT_PENDING 228

static int tell_failure(const struct context *context, uint64_t job)
{
	bool is_denied = context->error.code == ERR_DENIED;
	slurm_error("Kill job error on job id %" PRIu64 ": %s", job,
	            is_denied ? "Access/permission denied" : context->error.text);
	return is_denied ? EXIT_DENIED : EXIT_FAILED;
}

/* A job that has ended meanwhile needs no stop. */
static int send_stop(struct context *context, uint64_t job, Clusterd__Wire__Request *request)
{
	int code = try_ask(context, request, NULL);
	return code == 0 || code == ERR_CONFLICT || code == ERR_NOT_FOUND ? 0 : tell_failure(context, job);
}

/* The rows are those of one job. Waiting tasks go first, so that they do not take the place of the running ones. */
static int stop_rows(struct context *context, const struct slurm_row *rows, size_t count)
{
	uint64_t job = rows->job->id;
	size_t tasks = 0;
	int code = 0;
	for (size_t i = 0; i < count; i++)
		tasks += rows[i].index_count;
	if (tasks == rows->job->active_tasks)
		return send_stop(context, job, REQUEST(stop_job, StopJob, .job = job));
	for (size_t i = count; i-- > 0;) {
		for (size_t j = 0; j < rows[i].index_count && code == 0; j++)
			code = send_stop(context, job,
			                 REQUEST(control_schedule, ControlSchedule, .job = job,
			                         .action = SCHEDULE_ON_WIRE(STOP_TASK), .task = rows[i].indexes[j]));
	}
	return code;
}

/* A job of `submit --here` has no runner, so its first process gets the signal itself. */
static int signal_rows(struct context *context, const struct slurm_row *rows, size_t count, int number,
                       enum runner_recipients recipients)
{
	bool has_runner = slurm_job_variable(context, rows->job, VARIABLE_CPUS) != NULL, has_any = false;
	if (rows->job->input == NULL)
		return tell_failure(context, rows->job->id);
	for (const struct slurm_row *row = rows; row < rows + count; row++) {
		size_t nodes = row->state == STATE_PENDING ? 0 : recipients == TO_SCRIPT ? 1 : row->node_count;
		has_any |= nodes > 0;
		for (size_t i = 0; i < nodes; i++) {
			const struct slurm_row *member = slurm_row_member(row, i);
			if (try_ask(context,
			            REQUEST(signal_task, TaskControl, .node = member->node_id,
			                    .allocation = member->allocation,
			                    .signal = (uint32_t)(has_runner ? runner_encode_signal(number, recipients)
			                                                    : number)),
			            NULL) != 0)
				return tell_failure(context, row->job->id);
		}
	}
	if (!has_any)
		slurm_error("Kill job error on job id %" PRIu64 ": Job is pending execution", rows->job->id);
	return has_any ? 0 : EXIT_PENDING;
}

static int read_filter(struct context *context, const struct slurm_arguments *arguments, struct job_filter *filter)
{
	struct slurm_list ids = {unconst(arguments->words), (size_t)arguments->word_count};
	if (job_filter_read(context, arguments, filter) != 0 || job_filter_add_ids(filter, list_join(ids, ",")) != 0)
		return EXIT_FAILED;
	for (size_t i = 0; i < filter->id_count; i++) {
		if (filter->ids[i].step != NULL)
			return slurm_error(
				"single steps cannot be cancelled; signal all steps of the job with --signal");
	}
	/* An empty variable in a script must not turn `scancel --me "$ID"` into a request for all jobs. */
	if (filter->id_count == 0 &&
	    (ids.count > 0 || filter->users.count + filter->names.count + filter->partitions.count +
	                                      filter->nodes.count + filter->states ==
	                              0))
		return slurm_error("No job identification provided");
	static const char *const selectors[] = {"user", "name", "partition", "nodelist", "states"};
	for (size_t i = 0; i < sizeof selectors / sizeof *selectors; i++) {
		const char *value = slurm_option(arguments, selectors[i]);
		if (value != NULL && list_split(value, ", ").count == 0)
			return slurm_error("--%s is empty", selectors[i]);
	}
	filter->states = filter->states == 0 ? ACTIVE_STATES : (filter->states & ACTIVE_STATES) | 1U << 31;
	return filter->id_count > 0 || filter->users.count > 0 ? 0 : job_filter_add_caller(context, filter);
}

int run_scancel(struct context *context, const struct slurm_arguments *arguments)
{
	struct job_filter filter = {.ended_since = MSEC_NEVER};
	struct slurm_rows rows;
	const char *name = slurm_option(arguments, "signal");
	enum runner_recipients recipients = slurm_option(arguments, "full") != NULL    ? TO_WHOLE_JOB
	                                    : slurm_option(arguments, "batch") != NULL ? TO_SCRIPT
	                                                                               : TO_STEPS;
	int number = name != NULL ? signal_named(name) : SIGKILL, code = 0;
	if (number != SIGKILL && runner_encode_signal(number, recipients) == 0)
		return slurm_error("Unknown job signal: %s; the signals are KILL, " RUNNER_SIGNAL_NAMES, name);
	if (read_filter(context, arguments, &filter) != 0 || slurm_rows_load(context, &filter, &rows) != 0)
		return EXIT_FAILED;
	/* The newest job goes first, so that no job starts because the one that it waits for has been cancelled. */
	for (size_t end = rows.count, first; end > 0; end = first) {
		for (first = end - 1; first > 0 && rows.all[first - 1].job == rows.all[first].job;)
			first--;
		int own = number == SIGKILL ? stop_rows(context, rows.all + first, end - first)
		                            : signal_rows(context, rows.all + first, end - first, number, recipients);
		code = own > code ? own : code;
	}
	for (size_t i = 0; i < filter.id_count && slurm_option(arguments, "quiet") == NULL; i++) {
		if (!filter.ids[i].is_found || (number != SIGKILL && rows.count == 0))
			slurm_error("Kill job error on job id %" PRIu64 ": Invalid job id specified",
			            filter.ids[i].job);
	}
	return code == 0 && number != SIGKILL && filter.id_count > 0 && rows.count == 0 ? EXIT_FAILED : code;
}
