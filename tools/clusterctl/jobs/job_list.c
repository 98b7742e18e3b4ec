/* `job list`. Its table for programs has a row for each job. On a terminal, the runs of a schedule are folded into the
 * schedule's row, and the state gives way to the job's health. */
#include "aliases.h"
#include "ask.h"
#include "job_query.h"
#include "workflows/registration.h"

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

bool check_job_filters(const struct arguments *arguments)
{
	return check_choice(arguments, "--type", "service,batch,periodic,system,worker,step") &&
	       check_choice(arguments, "--state",
	                    "pending,running,stopping,completed,failed,stopped," JOB_HEALTH_WORDS) &&
	       check_text(flag_or(arguments, "--name", ""), "the name");
}

int with_listed_jobs(struct context *context, const char *sql, struct buffer *out)
{
	int code = need_client(context);
	int verdicts = code == EXIT_DONE ? cluster_has_feature(context, FEATURE_VERDICTS) : 1;
	int problems = verdicts == 0 ? cluster_has_feature(context, FEATURE_PROBLEMS) : verdicts;
	buffer_format(out, "%s%s", WITH_LISTED_JOBS(problems == 1, verdicts == 1), sql);
	return problems < 0 ? report(context) : code;
}

int run_job_list(struct context *context, const struct arguments *arguments)
{
	const char *parameters[] = {flag_or(arguments, "--name", ""), flag_or(arguments, "--type", ""),
	                            flag_or(arguments, "--state", ""), flag_given(arguments, "--active") ? "1" : ""};
	bool is_table = context->form == OUTPUT_TABLE;
	bool on_terminal = is_table && isatty(STDOUT_FILENO);
	struct buffer sql = BUFFER_EMPTY;
	if (!check_job_filters(arguments))
		return EXIT_USAGE;
	bool folds = on_terminal && !flag_given(arguments, "--all");
	bool adds_health = on_terminal || flag_given(arguments, "--state"); /* scripts count columns */
	int code = with_listed_jobs(context,
	                            folds         ? JOBS_FOR_PEOPLE
	                            : !is_table   ? JOBS_FOR_PROGRAMS(", health, " VERDICT_OF_LISTED_JOB)
	                            : adds_health ? JOBS_FOR_PROGRAMS(", health")
	                                          : JOBS_FOR_PROGRAMS(""),
	                            &sql);
	code = code != EXIT_DONE ? code : print_query(context, buffer_string(&sql), parameters, 4);
	buffer_finish(&sql);
	return code;
}
