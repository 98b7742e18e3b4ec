/* `compose ps` and `ls`. They find a project's jobs in the catalog, so with --project-name they need no file. */
#include "compose.h"

#include "workflows/registration.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "workflow/jobs/job.h"

#include <time.h>

#define WANTS_JSON(compose) (GIVEN(compose, "--format") && strcmp(compose_option(compose, "--format"), "json") == 0)

/* The table has only tasks and jobs, and these services may have neither. */
static int report_steps(struct compose *compose)
{
	struct compose_words cells = {0};
	int code = compose_query(compose, PROJECT_UNFINISHED_STEPS, NULL, &cells);
	for (size_t i = 0; i < cells.count; i += 2)
		fprintf(stderr, "%s: %s\n", cells.all[i], cells.all[i + 1]);
	if (code != EXIT_DONE)
		return code;
	code = compose_query(compose, WITH_LISTED_JOBS PROJECT_BAD_VERDICTS, compose_join(compose, compose->named),
	                     &cells);
	for (size_t i = 0; i < cells.count; i += 2)
		fprintf(stderr, "%s: %s\n", cells.all[i], cells.all[i + 1]);
	return code;
}

int compose_print_rows(struct compose *compose, const char *sql, size_t count, bool bare)
{
	const char *parameters[] = {compose->name, compose_join(compose, compose->named)};
	const char *format = compose_option(compose, "--format");
	struct reply reply;
	if (format != NULL && strcmp(format, "json") != 0 && strcmp(format, "table") != 0)
		return FAIL_WITH(EXIT_USAGE, "--format takes table or json; in place of a template, pipe json to jq");
	int code = ask_query(compose->context, sql, parameters, count, &reply);
	if (code != EXIT_DONE)
		return code;
	JSON_EACH (row, bare ? reply.payload : SLICE("[]"))
		puts(json_keep(&compose->arena, json_at(row, 0)));
	if (!bare)
		output_report(compose->context->form, &reply, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* A row of `ps` with Compose's names. There, a container is `starting` until its check has used up its retries. */
static const char *as_docker(struct compose *compose)
{
	struct buffer patience = BUFFER_EMPTY;
	struct json_writer json = {.out = &patience};
	json_begin_object(&json, NULL);
	for (size_t i = 0; i < compose->project.job_count; i++) {
		const struct compose_check *check = &compose->project.jobs[i].check;
		json_write_int(&json, compose->project.jobs[i].name, check->grace + check->retries * check->interval);
	}
	json_end_object(&json);
	const char *text = compose_format(&compose->arena, PS_AS_DOCKER_FORMAT, buffer_string(&patience),
	                                  (long long)time(NULL) * 1000, PUBLISHED_PORTS);
	buffer_finish(&patience);
	return text;
}

static int ps(struct compose *compose)
{
	const char *status = compose_option(compose, "--status");
	bool all = GIVEN(compose, "--all") || status != NULL;
	if (status != NULL && strcmp(status, "running") != 0 && strcmp(status, "exited") != 0 &&
	    strcmp(status, "restarting") != 0)
		return FAIL_WITH(EXIT_USAGE, "--status takes running, restarting or exited");
	int code = compose_find_named(compose);
	const char *column = GIVEN(compose, "--services") ? "DISTINCT service"
	                     : GIVEN(compose, "--quiet")  ? "'' || allocation"
	                     : WANTS_JSON(compose)        ? as_docker(compose)
	                                                  : "*";
	bool bare = column[0] != '*';
	const char *text = compose_format(&compose->arena, PS_FORMAT, all, column, PS_TASKS,
	                                  all ? PS_IS_NOT_REMOVED : "0", status != NULL ? status : "", !bare,
	                                  GIVEN(compose, "--all"));
	code = code == EXIT_DONE ? compose_print_rows(compose, text, 2, bare) : code;
	return code == EXIT_DONE ? report_steps(compose) : code;
}
COMPOSE_HANDLER(ps)

static int ls(struct compose *compose)
{
	const char *column = GIVEN(compose, "--quiet") ? "name"
	                     : WANTS_JSON(compose)     ? "json_group_array(json_object('Name', name, 'Status', status))"
	                                               : "*";
	const char *sql = compose_format(&compose->arena, LS_FORMAT, column, GIVEN(compose, "--all"));
	return compose_print_rows(compose, sql, 0, column[0] != '*');
}
COMPOSE_HANDLER(ls)
