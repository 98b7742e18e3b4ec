/* `compose ps` and `ls`. They find a project's jobs in the catalog, so with --project-name they need no file. */
#include "compose.h"

#include "workflows/registration.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "queries/listings.h"
#include "workflow/job.h"
#include "workflow/version.h"

#include <time.h>

/* The unfinished jobs, and the newest of each service, unless it is a one-off task. */
#define CURRENT                                                                                                    \
	"j.parent IS NULL AND (j.finished_ms IS NULL OR s.value NOT LIKE '% (run)' AND j.id IN (SELECT max(j.id) " \
	"FROM " PROJECT_JOBS " WHERE j.parent IS NULL GROUP BY j.name))"
#define WANTS_JSON(compose) (GIVEN(compose, "--format") && strcmp(compose_option(compose, "--format"), "json") == 0)
#define OF_JOB "a.job IN (SELECT j.id UNION ALL SELECT id FROM job WHERE parent = j.id)"
#define SETTING_OF_PORT(prefix)                                                                            \
	"(SELECT value FROM job_setting WHERE name = e.job AND version = e.version AND setting = '" prefix \
	"' || e.port_name)"
#define PORT_ADDRESS "coalesce(" SETTING_OF_PORT("address.") ", e.address)"
#define PORT_TARGET "iif(e.port_name GLOB 'p[0-9]*', CAST(substr(e.port_name, 2) AS INTEGER), e.port_name)"
#define PUBLISHED_PORTS                                                                \
	HEALTHY_ENDPOINTS " AS e WHERE e.port AND (" SETTING_OF_PORT(                  \
		"route_only.") " IS NULL OR NOT EXISTS"                                \
			       " (SELECT 1 FROM job AS i WHERE i.name = '" INGRESS_JOB \
			       "' AND i.type = 'system' AND i.state IN ('pending', 'running')))"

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
	if (!bare && !GIVEN(compose, "--all") &&
	    memmem(reply.payload.data, reply.payload.size, "\"exited (", 9) != NULL)
		compose_note(compose, "exited tasks are listed even without --all");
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
	const char *text = compose_format(
		&compose->arena,
		"json_object('ID', '' || allocation, 'Name', ?1 || '-' || service || '-' || (task + 1), 'Project', ?1,"
		" 'Service', service, 'Image', (SELECT value FROM job_setting AS s, allocation AS a WHERE a.id = "
		"listed.allocation"
		"  AND s.name = listed.job AND s.version = a.version AND setting = 'image'),"
		" 'State', rtrim(state, ' (0123456789)'), 'Status', iif(state = 'running', 'Up', upper(substr(state, "
		"1, 1)) || substr(state, 2)),"
		" 'ExitCode', CAST(substr(state, 9) AS INT),"
		" 'Health', iif(health IS NULL AND state = 'running' AND EXISTS (SELECT 1 FROM job_port AS p, "
		"allocation AS a"
		"  WHERE a.id = listed.allocation AND p.job = a.job AND p.version = a.version AND p.checked)"
		"  OR health = 'unhealthy' AND (SELECT started_ms FROM allocation WHERE id = "
		"listed.allocation)"
		"  + ('%s' ->> job) > %lld, 'starting', replace(coalesce(health, ''), ', serving', '')),"
		" 'Ports', coalesce(ports, ''), 'Publishers', json((SELECT "
		"json_group_array(json_object('URL', " PORT_ADDRESS ","
		"  'TargetPort', " PORT_TARGET ", 'PublishedPort', e.port, 'Protocol', 'tcp'))"
		"  FROM %s AND e.allocation = listed.allocation)))",
		buffer_string(&patience), (long long)time(NULL) * 1000, PUBLISHED_PORTS);
	buffer_finish(&patience);
	return text;
}

static int ps(struct compose *compose)
{
	static const char sql[] =
		"SELECT s.value AS service, j.name AS job, a.task, a.id AS allocation, n.name AS node,"
		" CASE WHEN a.id IS NULL THEN CASE j.state WHEN 'running' THEN 'idle' ELSE j.state END"
		"  WHEN a.finished_ms IS NULL AND n.state IS NOT 'alive' THEN 'unreachable'"
		"  WHEN a.finished_ms IS NULL THEN iif(a.stopping, 'stopping', replace(a.state, 'placed', 'starting'))"
		"  WHEN EXISTS (SELECT 1 FROM job_task WHERE job = j.id AND task = a.task) THEN 'restarting'"
		"  WHEN a.exit_code >= 0 OR stopped THEN 'exited (' || " EXIT_STATUS
		" || ')' ELSE a.state END AS state,"
		" CASE WHEN a.finished_ms IS NULL AND n.state = 'alive'"
		"  THEN nullif(trim(CASE a.healthy WHEN 1 THEN 'healthy' WHEN 0 THEN 'unhealthy' ELSE '' END"
		"   || iif(" ALLOCATION_SERVING " AND NOT a.stopping, ', serving', ''), ', '), '') END AS health,"
		" (SELECT group_concat(" PORT_ADDRESS " || ':' || e.port || '->' || " PORT_TARGET ", ', ')"
		"  FROM " PUBLISHED_PORTS " AND e.allocation = a.id) AS ports"
		" FROM wanted, " PROJECT_JOBS " LEFT JOIN allocation AS a ON " OF_JOB
		" AND (a.finished_ms IS NULL OR a.job = j.id AND (a.state <> 'stopped' OR stopped AND a.task < "
		"max(j.count, 1))"
		"  AND a.id = (SELECT max(id) FROM allocation WHERE job = j.id AND task = a.task)) LEFT JOIN node AS n "
		"ON n.id = a.node"
		" WHERE " CURRENT " AND (a.id IS NOT NULL OR j.finished_ms IS NULL) AND " IS_NAMED;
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
	/* Without any of the newer options, a task that has exited by itself stays in the list even after `down`. */
	bool strict = bare || status != NULL || compose->project.like_docker;
	const char *ended = !all ? "0"
	                         : "j.id NOT IN (SELECT job FROM project_service WHERE step = 'remove' AND job > 0)";
	const char *text = compose_format(
		&compose->arena,
		"WITH wanted AS (SELECT %d AS stopped) SELECT %s FROM (%s AND (a.finished_ms IS NULL OR %s"
		" OR %d AND a.state <> 'stopped' OR (j.id, a.task) IN (SELECT job, task FROM job_task)))"
		" AS listed WHERE state GLOB '%s*' AND (allocation OR %d) AND (service NOT LIKE '%% (run)' OR %d) "
		"ORDER BY service, task, allocation",
		all, column, sql, ended, !strict, status != NULL ? status : "", !bare,
		GIVEN(compose, "--all") || !compose->project.like_docker);
	code = code == EXIT_DONE ? compose_print_rows(compose, text, 2, bare) : code;
	return code == EXIT_DONE ? report_steps(compose) : code;
}
COMPOSE_HANDLER(ps)

static int ls(struct compose *compose)
{
	const char *column = GIVEN(compose, "--quiet") ? "name"
	                     : WANTS_JSON(compose)     ? "json_group_array(json_object('Name', name, 'Status', status))"
	                                               : "*";
	const char *sql = compose_format(
		&compose->arena,
		"SELECT %s FROM (SELECT project AS name, iif(sum(running), 'running(' || sum(running), 'exited(' || "
		"count(*))"
		" || ')' AS status FROM project_service AS s LEFT JOIN job AS j ON j.id = s.job WHERE target > 0"
		" GROUP BY project HAVING %d OR max(j.id AND j.finished_ms IS NULL) ORDER BY 1)",
		column, GIVEN(compose, "--all"));
	return compose_print_rows(compose, sql, 0, column[0] != '*');
}
COMPOSE_HANDLER(ls)
