/* The SQL about the owners of jobs. See jobs.h for the conventions. The owner of a personal job is its Unix user, and the
 * owner of any other job is the token that started it. */
#ifndef CLUSTERD_QUERIES_PEOPLE_H
#define CLUSTERD_QUERIES_PEOPLE_H

#include "queries/jobs.h"

/* clang-format off */

/* This gives the version of the state machine, the name of the caller's token, and the Unix user of a personal token.
 * The server replaces both parameters with those names. */
#define WHO_ASKS "SELECT value, ?1 AS token, ?2 AS user FROM meta WHERE key = 'machine_version'"

/* This follows WITH_LISTED_JOBS, and defines `shown_job`, which adds `owner` and `label`. */
#define SHOWN_JOBS \
	", shown_job AS NOT MATERIALIZED (SELECT *, coalesce(job_owner, started_by) AS owner, job_label AS label" \
	" FROM listed_job) "

/* The Unix socket and DIR/token count as one caller, since both stand for the cluster's administrator. */
#define CALLER_OF(token) "iif(" token " = 'local', 'cluster', " token ")"

/* This is JOB_OF_NAME for a caller who may have jobs of that name: those that the token ?2 has made with plain `submit`,
 * and the personal jobs of the user ?3 with that label. If there are any, the name means no other caller's submission.
 * It still means the jobs of a registered definition too, unless ?2 is empty, as it is for a personal token.
 * A third column has the id of the newest of all these jobs, or NULL if the caller has none. */
#define JOB_OF_OWN_NAME \
	"WITH submitted AS MATERIALIZED (SELECT version FROM process WHERE name = ?1 AND source LIKE " SUBMITTED_SOURCE ")," \
	" own AS MATERIALIZED (SELECT id, finished_ms, state FROM (SELECT 1 FROM submitted LIMIT 1) CROSS JOIN job" \
	"  WHERE name = ?1 AND parent IS NULL AND version IN submitted AND " CALLER_OF("started_by") " = " CALLER_OF("?2") \
	"  UNION ALL SELECT id, finished_ms, state FROM job WHERE job_owner = ?3 AND job_label = ?1)," \
	" meant AS (SELECT id, finished_ms IS NULL AND state <> 'stopping' AS active FROM (SELECT * FROM own UNION ALL" \
	"  SELECT id, finished_ms, state FROM (SELECT 1 FROM own WHERE ?2 <> '' LIMIT 1) CROSS JOIN job" \
	"  WHERE name = ?1 AND parent IS NULL AND version NOT IN submitted))" \
	" SELECT coalesce(max(iif(active, id, NULL)), max(id)), sum(active), max(id) FROM meant HAVING count(*) > 0" \
	" UNION ALL SELECT *, NULL FROM (" JOB_OF_NAME ") WHERE NOT EXISTS (SELECT 1 FROM own)"

/* This adds two columns. If the name means an ended job while another token's job of that name is active, they have the
 * id of that job and the token. A personal token must not use it, since its names never mean the jobs of others. */
#define JOB_OF_OWN_NAME_AND_RIVAL \
	"WITH found(id, active, newest) AS (" JOB_OF_OWN_NAME ") SELECT found.*, rival.id, rival.started_by FROM found" \
	" LEFT JOIN job AS rival ON rival.id = (SELECT max(id) FROM job INDEXED BY job_finished" \
	"  WHERE finished_ms IS NULL AND state <> 'stopping' AND name = ?1 AND parent IS NULL)" \
	" AND (SELECT finished_ms FROM job WHERE id = found.id) IS NOT NULL"
#define RIVAL_FORMAT \
	"your job %lld named %s has ended, but job %lld of the token %s has that name too and is active; give an id"

/* The Unix user of the job ?1. There is a row only if that is a personal job. */
#define USER_OF_JOB "SELECT job_owner FROM job WHERE id = CAST(?1 AS INTEGER) AND job_owner IS NOT NULL"

/* What each task of the job ?1 reserves. */
#define REQUEST_OF_JOB \
	"SELECT r.cpu / 1000.0 AS cpu, r.memory," \
	" (SELECT group_concat(value || ' ' || key, ', ') FROM json_each(r.resources)) AS resources," \
	" (SELECT timeout_ms / 1000.0 FROM personal_settings WHERE name = j.name AND version = j.version) AS limit_seconds" \
	" FROM job AS j JOIN task_request AS r ON r.name = j.name AND r.version = j.version AND r.attempt = 1" \
	" WHERE j.id = CAST(?1 AS INTEGER)"

/* The name, id and token of each job that met a need of the job ?1, if another token started it. ?2 is a JSON array of the
 * needed names. A need means the newest job of its name at the time when the first task is placed. */
#define NEEDS_MET_BY_OTHERS \
	"SELECT n.name, n.id, n.started_by FROM job AS j, json_each(?2) AS need CROSS JOIN job AS n" \
	" ON n.id = (SELECT id FROM job WHERE name = need.value AND parent IS NULL AND submitted_ms <=" \
	"  (SELECT min(placed_ms) FROM allocation WHERE job IN " JOB_AND_BUILDS ") ORDER BY id DESC LIMIT 1)" \
	" WHERE j.id = CAST(?1 AS INTEGER) AND " CALLER_OF("n.started_by") " <> " CALLER_OF("j.started_by")

#define PARTITION_TABLE \
	"SELECT name, iif(is_default, 'yes', 'no') AS \"default\", tag, default_time_ms / 1000.0 AS default_seconds," \
	" max_time_ms / 1000.0 AS max_seconds, memory_per_cpu, max_memory FROM partition ORDER BY name"

/* The columns say whether the partition ?1 has no node, and whether no partition is the default. The third is the tag. */
#define PARTITION_GAPS \
	"SELECT p.tag <> '*' AND NOT EXISTS (SELECT 1 FROM node, json_each(node.tags) AS t" \
	"  WHERE p.tag IN (t.key, t.key || '=' || t.value))," \
	" (SELECT NOT max(is_default) FROM partition), p.tag FROM (SELECT 1) LEFT JOIN partition AS p ON p.name = ?1"

/* clang-format on */

#endif
