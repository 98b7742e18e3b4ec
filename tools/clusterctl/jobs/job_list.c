/* `job list`. Its table for programs has a row for each job. On a terminal, the runs of a schedule are folded into the
 * schedule's row, and the state gives way to the job's health. */
#include "aliases.h"
#include "ask.h"
#include "job_query.h"
#include "workflows/registration.h"

#include "base/memory.h"
#include "queries/health.h"
#include "workflow/version.h"
#include "queries/jobs.h"

#include <unistd.h>

static bool check_choice(const struct arguments *arguments, const char *name, const char *choices)
{
	bool valid = !flag_given(arguments, name) || is_among(flag_value(arguments, name), choices);
	if (!valid)
		print_error("%s must be one of %s", name, choices);
	return valid;
}

int job_health_sql(struct context *context, const char **ret_sql)
{
	int code = need_client(context);
	int known = code == EXIT_DONE ? cluster_has_feature(context, FEATURE_PROBLEMS) : 0;
	*ret_sql = known == 1 ? JOB_HEALTH("j") : "j.state";
	return known < 0 ? report(context) : code;
}

int run_job_list(struct context *context, const struct arguments *arguments)
{
	const char *parameters[] = {flag_or(arguments, "--name", ""), flag_or(arguments, "--type", ""),
	                            flag_or(arguments, "--state", ""), flag_given(arguments, "--active") ? "1" : ""};
	bool is_table = context->form == OUTPUT_TABLE;
	bool on_terminal = is_table && isatty(STDOUT_FILENO);
	const char *health;
	if (!check_choice(arguments, "--type", "service,batch,periodic,system,worker") ||
	    !check_choice(arguments, "--state",
	                  "pending,running,stopping,completed,failed,stopped," JOB_HEALTH_WORDS) ||
	    !check_text(parameters[0], "the name"))
		return EXIT_USAGE;
	int code = job_health_sql(context, &health);
	if (code != EXIT_DONE)
		return code;
	bool folds = on_terminal && !flag_given(arguments, "--all");
	bool adds_health = on_terminal || !is_table || flag_given(arguments, "--state"); /* scripts count columns */
	char *column = mem_format(", %s AS health", health);
	char *sql = folds ? mem_format(JOBS_FOR_PEOPLE, health, health)
	                  : mem_format(JOBS_FOR_PROGRAMS, adds_health ? column : "", health);
	code = print_query(context, sql, parameters, 4);
	mem_free(sql);
	mem_free(column);
	return code;
}
