/* The commands that control the schedule of a periodic job or steer a batch job, and the schedule's part of `job status`. */
#include "ask.h"
#include "files.h"
#include "job_query.h"
#include "parse_time.h"
#include "workflows/registration.h"

#include "queries/jobs.h"
#include "workflow/jobs/job.h"
#include "wire/actions.h"

#include <time.h>

#define DAY_MS 86400000

static int control(struct context *context, const char *word, Clusterd__Wire__ControlSchedule *body)
{
	struct job_ref job;
	struct slice json, queued;
	int code = find_job(context, word, &job);
	if (code != 0)
		return code;
	if (job.ambiguous)
		return FAIL_WITH(EXIT_FAILED,
		                 "several active jobs are named %s; specify an id\nSee: clusterctl job list", word);
	body->job = job.id;
	if ((code = ask_json(context, REQUEST_WITH(control_schedule, body), &json)) != 0)
		return code;
	if (json.size != 0 && context->form != OUTPUT_TABLE)
		output_json(json, stdout);
	else if (json.size != 0 && json_member(json, SLICE("queued"), &queued))
		printf("queued %.*s run%s\n", SLICE_ARGS(queued), slice_is(queued, "1") ? "" : "s");
	return EXIT_DONE;
}

int run_job_pause(struct context *context, const struct arguments *arguments)
{
	return control(context, arguments->values[0],
	               &(Clusterd__Wire__ControlSchedule){.action = SCHEDULE_ON_WIRE(PAUSE)});
}

int run_job_resume(struct context *context, const struct arguments *arguments)
{
	return control(context, arguments->values[0],
	               &(Clusterd__Wire__ControlSchedule){.action = SCHEDULE_ON_WIRE(RESUME)});
}

int run_job_priority(struct context *context, const struct arguments *arguments)
{
	uint64_t priority;
	if (!parse_number(arguments->values[1], "the priority", &priority))
		return EXIT_USAGE;
	if (priority < 1 || priority > JOB_PRIORITY_MAX)
		return FAIL_WITH(EXIT_USAGE, "the priority must be from 1 to %u", JOB_PRIORITY_MAX);
	Clusterd__Wire__ControlSchedule body = {.action = SCHEDULE_ON_WIRE(SET_PRIORITY),
	                                        .priority = (uint32_t)priority};
	struct job_ref job;
	struct slice row;
	int code = find_job(context, arguments->values[0], &job);
	if (code != 0 || (code = need_client(context)) != 0)
		return code;
	bool lowers = try_row(context, SQL(PRIORITY_OF_JOB, job.text), &row) != 0 ||
	              cell_number(row, 0) > (long long)priority;
	code = control(context, arguments->values[0], &body);
	if (code == 0 && lowers && priority + JOB_PREEMPTION_DISTANCE <= JOB_PRIORITY_MAX)
		print_error("jobs with a priority of %u or more can now preempt its running tasks, unless they are "
		            "personal jobs; "
		            "the default is 50",
		            body.priority + JOB_PREEMPTION_DISTANCE);
	return code;
}

int steer_task(struct context *context, const char *job, const char *task, Clusterd__Wire__ScheduleAction action)
{
	uint64_t index;
	if (!parse_number(task, "--task", &index))
		return EXIT_USAGE;
	if (index > JOB_INDEX_MAX)
		return FAIL_WITH(EXIT_USAGE, "--task must be at most %u", JOB_INDEX_MAX);
	return control(context, job, &(Clusterd__Wire__ControlSchedule){.action = action, .task = (uint32_t)index});
}

int run_job_requeue(struct context *context, const struct arguments *arguments)
{
	const char *task = flag_value(arguments, "--task");
	if (task != NULL)
		return steer_task(context, arguments->values[0], task, SCHEDULE_ON_WIRE(REQUEUE_TASK));
	return control(context, arguments->values[0],
	               &(Clusterd__Wire__ControlSchedule){.action = SCHEDULE_ON_WIRE(REQUEUE)});
}

static bool take_time(const char *text, const char *flag, uint64_t *ret_time)
{
	msec parsed;
	if (!parse_time(text, (msec)time(NULL) * 1000, &parsed) || parsed <= 0)
		return FAIL_WITH(false, "%s takes a time such as 2026-03-01T14:30:00Z, or an age such as 2h", flag);
	*ret_time = (uint64_t)parsed;
	return true;
}

/* A date means the beginning of that day. Only the node knows the job's time zone. */
static void warn_of_later_runs(struct context *context, const char *date, const Clusterd__Wire__ControlSchedule *body)
{
	Clusterd__Wire__InspectProcess what = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	struct slice row, json;
	if (try_row(context, SQL(JOB_NAME_AND_VERSION, DECIMAL(body->job)), &row) != 0 || row.size == 0)
		return;
	what.name = cell_text(context, row, 0);
	what.version = (uint32_t)cell_number(row, 1);
	what.next_after_ms = body->to_ms;
	msec later = try_describe(context, &what, &context->arena, &json) == 0
	                     ? json_get_number(json, "next_ms") - (msec)body->to_ms
	                     : 0;
	if (later > 0 && later < DAY_MS)
		print_error("warning: --to %s means 00:00 UTC, which leaves out that day's runs from "
		            "%sT%02d:%02d:%02dZ on; "
		            "to include them, give --to a time of day",
		            date, date, (int)(later / 3600000), (int)(later / 60000 % 60), (int)(later / 1000 % 60));
}

int run_job_backfill(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__ControlSchedule body = CLUSTERD__WIRE__CONTROL_SCHEDULE__INIT;
	const char *from = flag_value(arguments, "--from");
	const char *to = flag_value(arguments, "--to");
	bool cancel = flag_given(arguments, "--cancel");
	if (cancel ? from != NULL || to != NULL : from == NULL || to == NULL)
		return FAIL_WITH(EXIT_USAGE, "specify either --from and --to, or --cancel");
	if (!cancel && (!take_time(from, "--from", &body.from_ms) || !take_time(to, "--to", &body.to_ms)))
		return EXIT_USAGE;
	body.action = cancel ? SCHEDULE_ON_WIRE(CANCEL_BACKFILL) : SCHEDULE_ON_WIRE(BACKFILL);
	int code = control(context, arguments->values[0], &body);
	bool is_date = !cancel && strlen(to) == strlen("2026-03-01") && to[4] == '-';
	/* Also after a refusal, because the period may be empty for this reason. */
	if (is_date && body.job != 0 && code <= EXIT_USAGE)
		warn_of_later_runs(context, to, &body);
	return code;
}

int run_job_skipped(struct context *context, const struct arguments *arguments)
{
	struct job_ref job;
	const char *parameters[] = {job.text};
	int code = find_job(context, arguments->values[0], &job);
	if (code == 0)
		code = need_row(context, "job", "job", job.text);
	return code != 0 ? code : print_query(context, SKIPPED_TIMES, parameters, 1);
}

int print_schedule(struct context *context, const struct job_ref *job)
{
	const char *parameters[] = {job->text};
	struct slice row;
	bool has_namespace = context->namespace != NULL && context->namespace[0] != '\0';
	int code = ask_row(context, SQL(SCHEDULE_BACKLOG, job->text), &row);
	if (cell_number(row, 0) != 0)
		printf("\nThe schedule is paused. Continue with `clusterctl job resume %s%s%s`.\n", job->text,
		       has_namespace ? " --namespace " : "", has_namespace ? context->namespace : "");
	if (cell_number(row, 1) != 0)
		printf("\nScheduled times waiting for their run: %lld\n", cell_number(row, 1));
	return row.size != 0 ? print_part(context, "Newest skipped times", SKIPPED_TIMES " LIMIT 12", parameters)
	                     : code;
}
