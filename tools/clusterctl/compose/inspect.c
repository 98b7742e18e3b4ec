/* `compose ps` and `logs`. They find a project's jobs in the catalog, so with --project-name they need no file. */
#include "compose.h"

#include "jobs/logs.h"
#include "workflows/registration.h"

#include "wire/listings.h"
#include "workflow/job.h"
#include "workflow/version.h"

/* The unfinished jobs, and the newest of each service, unless it is a one-off task. */
#define CURRENT                                                                                                    \
	"j.parent IS NULL AND (j.finished_ms IS NULL OR s.value NOT LIKE '% (run)' AND j.id IN (SELECT max(j.id) " \
	"FROM " PROJECT_JOBS " WHERE j.parent IS NULL GROUP BY j.name))"
#define OF_JOB "a.job IN (SELECT j.id UNION ALL SELECT id FROM job WHERE parent = j.id)"

/* The table has only tasks and jobs, and these services may have neither. */
static int report_steps(struct compose *compose)
{
	static const char sql[] =
		"SELECT service, CASE state WHEN 'blocked' THEN 'the last change did not reach it: ' || reason"
		" WHEN 'waiting' THEN 'its change waits for other services'"
		" ELSE 'its update is unfinished: ' || reason END"
		" FROM project_service WHERE project = ?1 AND (state IN ('waiting', 'blocked')"
		" OR reason IS NOT NULL AND step NOT IN ('up', 'recreate')) ORDER BY 1";
	struct compose_words cells = {0};
	int code = cluster_has_feature(compose->context, FEATURE_PROJECTS) == 1
	                   ? compose_query(compose, sql, NULL, &cells)
	                   : EXIT_DONE;
	for (size_t i = 0; i < cells.count; i += 2)
		fprintf(stderr, "%s: %s\n", cells.all[i], cells.all[i + 1]);
	return code;
}

static int ps(struct compose *compose)
{
	static const char sql[] =
		"SELECT s.value AS service, j.name AS job, a.task, a.id AS allocation, n.name AS node,"
		" CASE WHEN a.id IS NULL THEN CASE j.state WHEN 'running' THEN 'idle' ELSE j.state END"
		"  WHEN a.finished_ms IS NULL AND n.state IS NOT 'alive' THEN 'unreachable'"
		"  WHEN a.finished_ms IS NULL THEN CASE WHEN a.stopping THEN 'stopping' WHEN a.state = 'placed' THEN "
		"'starting' ELSE a.state END"
		"  WHEN EXISTS (SELECT 1 FROM job_task WHERE job = j.id AND task = a.task) THEN 'restarting'"
		"  WHEN a.exit_code >= 0 THEN 'exited (' || a.exit_code "
		"|| ')' ELSE a.state END AS state,"
		" CASE WHEN a.finished_ms IS NULL AND n.state = 'alive'"
		"  THEN nullif(trim(CASE a.healthy WHEN 1 THEN 'healthy' WHEN 0 THEN 'unhealthy' ELSE '' END"
		"   || iif(" ALLOCATION_SERVING " AND NOT a.stopping, ', serving', ''), ', '), '') END AS health,"
		" (SELECT group_concat(e.address || ':' || e.port || '->' || CASE WHEN e.port_name GLOB 'p[0-9]*'"
		"   THEN CAST(substr(e.port_name, 2) AS INTEGER) ELSE e.port_name END, ', ')"
		"  FROM " HEALTHY_ENDPOINTS " AS e WHERE e.allocation = a.id AND NOT EXISTS"
		"  (SELECT 1 FROM job_setting AS o, job AS i WHERE o.name = e.job AND o.version = e.version"
		"   AND o.setting = 'route_only.' || e.port_name AND i.name = '" INGRESS_JOB "'"
		"   AND i.type = 'system' AND i.state IN ('pending', 'running'))) AS ports"
		" FROM " PROJECT_JOBS " LEFT JOIN allocation AS a ON " OF_JOB
		" AND (a.finished_ms IS NULL OR a.job = j.id AND a.state <> 'stopped'"
		"  AND a.id = (SELECT max(id) FROM allocation WHERE job = j.id AND task = a.task)) LEFT JOIN node AS n "
		"ON n.id = a.node"
		" WHERE " CURRENT " AND (a.id IS NOT NULL OR j.finished_ms IS NULL) ORDER BY 1, 3, 4";
	struct reply reply;
	int code = compose_find_name(compose);
	if (code == EXIT_DONE && (code = ask_query(compose->context, sql, &compose->name, 1, &reply)) == EXIT_DONE) {
		output_report(compose->context->form, &reply, stdout);
		reply_finish(&reply);
		code = report_steps(compose);
	}
	return code;
}

int run_compose_ps(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, ps);
}

static int logs(struct compose *compose)
{
	bool with_time = flag_value(compose->arguments, "--timestamps") != NULL;
	int code = compose_find_name(compose);
	return code != EXIT_DONE ? code
	                         : print_chosen_logs(compose->context, compose->arguments, compose->name, with_time);
}

int run_compose_logs(struct context *context, const struct arguments *arguments)
{
	return compose_with(context, arguments, logs);
}
