/* `job status`: the record of a job, and in a table also its parts. A personal job has only some of those parts. A
 * personal token sees of another's job only what is public. */
#include "ask.h"
#include "build_space.h"
#include "files.h"
#include "job_query.h"
#include "safe_streams.h"

#include "queries/people.h"
#include "queries/personal_tasks.h"

#include <string.h>

/* All tokens share the names in `needs`, so a colleague's job can meet a need that was meant for one's own. */
static void print_needs_met_by_others(struct context *context, const struct job_ref *job)
{
	Clusterd__Wire__InspectProcess what = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	struct slice row, described, needs, rows;
	if (try_row(context, SQL(JOB_NAME_AND_VERSION, job->text), &row) != 0 || row.size == 0)
		return;
	what.name = cell_text(context, row, 0);
	what.version = (uint32_t)cell_number(row, 1);
	if (try_describe(context, &what, &context->arena, &described) != 0 ||
	    !json_member(described, SLICE("needs"), &needs) ||
	    try_json(context, SQL(NEEDS_MET_BY_OTHERS, job->text, arena_string(&context->arena, needs)), &rows) != 0)
		return;
	JSON_EACH (need, rows)
		printf("\nIt needs %s. That was satisfied by job %lld, which another token started: %s\n",
		       cell_text(context, need, 0), cell_number(need, 1), cell_text(context, need, 2));
}

static int print_registered_job(struct context *context, const struct job_ref *job)
{
	const char *parameters[] = {job->text};
	print_problems_of_job(context, job->text);
	print_needs_met_by_others(context, job);
	print_rollout_summary(context, job);
	int code = print_builds(context, job);
	if (code == EXIT_DONE)
		code = print_build_space(context, job);
	if (code == EXIT_DONE)
		code = print_part(context, "Tasks by their newest attempt", TASK_COUNTS, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Tasks that did not complete", INCOMPLETE_TASKS, parameters);
	if (code == EXIT_DONE)
		print_waiting(context, job->id);
	if (code == EXIT_DONE)
		code = print_schedule(context, job);
	if (code == EXIT_DONE)
		code = print_volumes(context, job);
	if (code == EXIT_DONE)
		code = print_part(context, "Newest runs", WORKFLOW_RUNS " ORDER BY id DESC LIMIT 12", parameters);
	if (code == EXIT_DONE)
		print_usage(context, job);
	if (code == EXIT_DONE)
		code = print_part(context, "Newest attempts", NEWEST_ATTEMPTS, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Serving", SERVING_TASKS, parameters);
	return code != EXIT_DONE ? code : print_part(context, "Newest events", NEWEST_EVENTS, parameters);
}

static int print_public_parts(struct context *context, const struct job_ref *job)
{
	const char *parameters[] = {job->text};
	int code = print_part(context, "Each task reserves", REQUEST_OF_JOB, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Tasks by their newest attempt", TASK_COUNTS, parameters);
	if (code == EXIT_DONE)
		print_waiting(context, job->id);
	return code;
}

static int print_personal_job(struct context *context, const struct job_ref *job)
{
	const char *parameters[] = {job->text};
	int code = print_public_parts(context, job);
	if (code == EXIT_DONE)
		code = print_part(context, "Tasks that did not complete", INCOMPLETE_TASKS, parameters);
	if (code == EXIT_DONE)
		print_usage(context, job);
	if (code == EXIT_DONE)
		code = print_part(context, "What ended attempts have used, the largest first", HEAVIEST_ATTEMPTS,
		                  parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Newest attempts", NEWEST_ATTEMPTS, parameters);
	return code != EXIT_DONE ? code : print_part(context, "Newest events", NEWEST_EVENTS, parameters);
}

static int print_job_record(struct context *context, const struct job_ref *job, bool sees_all, bool with_program)
{
	bool is_table = context->form == OUTPUT_TABLE;
	const char *sql = is_table ? JOB_RECORD("NULL", "") : JOB_RECORD("NULL", ", " VERDICT_OF_LISTED_JOB);
	if (sees_all)
		sql = is_table ? JOB_RECORD(EXIT_OF_JOB, "") : JOB_RECORD(EXIT_OF_JOB, ", " VERDICT_OF_LISTED_JOB);
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "%s%s%s",
	              with_program ? "SELECT r.*, p.program, p.arguments, p.parameters, p.workers FROM (" : "",
	              with_listed_jobs(context, sql),
	              with_program ? ") AS r JOIN job_program AS p ON p.job = r.id" : "");
	int code = print_record(context, "job", job->text, buffer_string(&text));
	buffer_finish(&text);
	return code;
}

int run_job_status(struct context *context, const struct arguments *arguments)
{
	struct job_ref job;
	struct caller caller;
	const char *user;
	int code = find_job(context, arguments->values[0], &job);
	if (code != 0 || (code = find_caller(context, &caller)) != 0 ||
	    (code = find_job_user(context, &job, &user)) != 0)
		return code;
	bool sees_all = caller.person == NULL || (user != NULL && strcmp(user, caller.person) == 0);
	code = print_job_record(context, &job, sees_all, caller.person == NULL);
	if (code != EXIT_DONE || context->form != OUTPUT_TABLE)
		return code;
	safe_streams_begin_report();
	if (!sees_all)
		return print_public_parts(context, &job);
	return user != NULL ? print_personal_job(context, &job) : print_registered_job(context, &job);
}
