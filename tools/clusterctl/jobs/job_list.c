/* `job list`. Its table for programs has a row for each job. On a terminal, the runs of a schedule are folded into the
 * schedule's row, and the state gives way to the job's health. */
#include "aliases.h"
#include "ask.h"
#include "job_query.h"

#include "queries/health.h"
#include "queries/people.h"

#include <unistd.h>

static bool check_choice(const struct arguments *arguments, const char *name, const char *choices)
{
	bool valid = !flag_given(arguments, name) || is_among(flag_value(arguments, name), choices);
	if (!valid)
		print_error("%s must be one of %s", name, choices);
	return valid;
}

bool check_job_filters(const struct arguments *arguments)
{
	/* An empty owner is most likely an unset variable, and would match everybody's jobs. */
	if (flag_or(arguments, "--owner", "-")[0] == '\0')
		return FAIL_WITH(false, "--owner must not be empty");
	return check_choice(arguments, "--type", "service,batch,periodic,system,worker,step") &&
	       check_choice(arguments, "--state",
	                    "pending,running,stopping,completed,failed,stopped," JOB_HEALTH_WORDS) &&
	       check_text(flag_or(arguments, "--name", ""), "the name") &&
	       check_text(flag_or(arguments, "--owner", ""), "the owner");
}

const char *with_listed_jobs(struct context *context, const char *sql)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "%s%s%s", WITH_LISTED_JOBS, SHOWN_JOBS, sql);
	const char *whole = arena_string(&context->arena, buffer_slice(&text));
	buffer_finish(&text);
	return whole;
}

/* A table without the health does not show a pause, and neither does the health of a job that also has a problem. Scripts
 * read the table, so this goes to a terminal only. */
static void tell_of_hidden_pauses(struct context *context, const char *const *filters, bool shows_health)
{
	struct slice row = {0};
	try_row(context,
	        SQL(with_listed_jobs(context, PAUSED_JOBS), filters[0], filters[1], filters[2], filters[3], filters[4],
	            shows_health ? "paused" : ""),
	        &row);
	bool one = cell_number(row, 0) == 1;
	fflush(stdout);
	if (cell_number(row, 0) > 0)
		print_error("%s %s %s paused; see `clusterctl job resume`", one ? "job" : "jobs",
		            cell_text(context, row, 1), one ? "is" : "are");
}

int run_job_list(struct context *context, const struct arguments *arguments)
{
	const char *parameters[] = {flag_or(arguments, "--name", ""), flag_or(arguments, "--type", ""),
	                            flag_or(arguments, "--state", ""), flag_given(arguments, "--active") ? "1" : "",
	                            ""};
	bool is_table = context->form == OUTPUT_TABLE;
	bool on_terminal = is_table && isatty(STDOUT_FILENO);
	if (!check_job_filters(arguments))
		return EXIT_USAGE;
	parameters[4] = flag_or(arguments, "--owner", "");
	int code = need_client(context);
	if (code != EXIT_DONE)
		return code;
	bool folds = on_terminal && !flag_given(arguments, "--all");
	bool adds_health = on_terminal || flag_given(arguments, "--state"); /* scripts count columns */
	const char *sql = folds         ? JOBS_FOR_PEOPLE
	                  : !is_table   ? JOBS_AS_JSON
	                  : adds_health ? JOBS_AS_TABLE(", health")
	                                : JOBS_AS_TABLE("");
	code = print_query(context, with_listed_jobs(context, sql), parameters, 5);
	if (code == EXIT_DONE && is_table && isatty(STDERR_FILENO))
		tell_of_hidden_pauses(context, parameters, adds_health);
	return code;
}
