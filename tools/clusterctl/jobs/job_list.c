/* `job list`. Its table for programs has a row for each job. On a terminal, the runs of a schedule are folded into the
 * schedule's row, and the state gives way to the job's health. */
#include "aliases.h"
#include "ask.h"
#include "job_query.h"
#include "workflows/registration.h"

#include "base/memory.h"
#include "queries/health.h"
#include "workflow/version.h"

#include <unistd.h>

/* ?1 is a part of the name, ?2 the type, ?3 the state or the health, and ?4 whether the job must be active. */
#define JOB_FILTERS                                                                                   \
	" FROM job AS j WHERE type <> 'build' AND instr(lower(name), lower(?1)) AND ?2 IN ('', type)" \
	" AND (?3 = '' OR ?3 IN (state, %s)) AND (?4 = '' OR finished_ms IS NULL)"

#define JOBS_FOR_PROGRAMS                                                                                            \
	"SELECT id, name, version, type, state, priority, count, running, completed, failed, submitted_ms, next_ms," \
	" finished_ms%s" JOB_FILTERS " ORDER BY id DESC"

#define JOBS_FOR_PEOPLE                                                                                              \
	"SELECT id, name, version, type, %s AS state, iif(type = 'periodic', NULL, running || iif(type = 'system', " \
	"'',"                                                                                                        \
	" '/' || count)) AS tasks, iif(type = 'periodic', (SELECT count(*) FROM job WHERE parent = j.id), NULL) AS " \
	"runs,"                                                                                                      \
	" iif(type = 'periodic', (SELECT state FROM job WHERE parent = j.id ORDER BY id DESC LIMIT 1), NULL) AS "    \
	"last_run,"                                                                                                  \
	" next_ms, submitted_ms" JOB_FILTERS " AND parent IS NULL ORDER BY finished_ms IS NOT NULL, id DESC"

static const char *option_or_empty(const struct arguments *arguments, const char *name)
{
	return flag_given(arguments, name) ? flag_value(arguments, name) : "";
}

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
	const char *parameters[] = {option_or_empty(arguments, "--name"), option_or_empty(arguments, "--type"),
	                            option_or_empty(arguments, "--state"),
	                            flag_given(arguments, "--active") ? "1" : ""};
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
	bool adds_health = on_terminal || !is_table;
	char *column = mem_format(", %s AS health", health);
	char *sql = folds ? mem_format(JOBS_FOR_PEOPLE, health, health)
	                  : mem_format(JOBS_FOR_PROGRAMS, adds_health ? column : "", health);
	code = print_query(context, sql, parameters, 4);
	mem_free(sql);
	mem_free(column);
	return code;
}
