/* The SQL about definitions and queues; that about instances is in instance_*.h. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_WORKFLOWS_H
#define CLUSTERD_QUERIES_WORKFLOWS_H

#include "queries/people.h"

/* clang-format off */

/* The queries below list all versions of all definitions, or only the newest version of each. */
#define PROCESS_IS_PAUSED "name IN (SELECT name FROM paused_process)"
#define DEFINITION_VERSIONS "SELECT name, version, kind, signature, registered_ms, " PROCESS_IS_PAUSED " AS paused FROM process AS p"
#define DEFINITION_LISTING DEFINITION_VERSIONS " WHERE version = (SELECT max(version) FROM process WHERE name = p.name)"

/* Version ?2 of the definition ?1. Version 0 means the newest. */
#define DEFINITION_OF_NAME \
	"SELECT name, version, kind, signature, source, registered_ms FROM process" \
	" WHERE name = ?1 AND CAST(?2 AS INTEGER) IN (0, version) ORDER BY version DESC LIMIT 1"

/* Whether a running row of pi_call has a job in which no task has started. */
#define CALL_AWAITS_JOB "(kind = 'process' AND started_ms IS NULL)"

/* The calls of the instance ?1, counted by process and state. */
#define CALL_PROGRESS \
	"SELECT process, count(*), sum(state = 'done'), sum(state = 'running' AND NOT " CALL_AWAITS_JOB ")," \
	" sum(state = 'backoff'), sum(state = 'failed')," \
	" sum(state = 'done' AND kind = 'process' AND attempts = 0), sum(state = 'cancelled') FROM pi_call" \
	" WHERE instance = CAST(?1 AS INTEGER) GROUP BY process ORDER BY min(ref)"

#define ANY_RUNNING_STEP \
	"SELECT 1 FROM pi_call WHERE instance = CAST(?1 AS INTEGER) AND kind = 'process' AND state = 'running'" \
	" AND started_ms IS NOT NULL LIMIT 1"
/* This has a row unless the instance ?1 has finished. The row says whether one of its steps is running. */
#define UNFINISHED_INSTANCE_IS_BUSY \
	"SELECT EXISTS (" ANY_RUNNING_STEP ") FROM pi_instance WHERE id = CAST(?1 AS INTEGER) AND finished_ms IS NULL"

/* This finds the newest earlier instance of the same workflow as the instance ?1 that is still running, and that
 * the same token has started. */
#define EARLIER_RUNNING_INSTANCE \
	"SELECT o.id FROM pi_instance AS i JOIN pi_instance AS o ON o.process = i.process AND o.id < i.id" \
	" WHERE i.id = CAST(?1 AS INTEGER) AND o.finished_ms IS NULL AND o.state = 'running' AND o.phase IS NULL" \
	" AND " CALLER_OF("o.started_by") " IS " CALLER_OF("i.started_by") " ORDER BY o.id DESC LIMIT 1"

#define CALL_IS_IN_ERROR(call) "instr(coalesce(i.error, ''), ' (call ' || " call ".ref || ') failed')"
/* Lists the first failed steps that the workflow has handled, each with the number of all of them. A step that fails
 * after the last failure in the instance's error was only awaited. */
#define CAUGHT_FAILURES \
	"SELECT c.ref, c.process, c.args, c.error, count(*) OVER () FROM pi_instance AS i JOIN pi_call AS c ON c.instance = i.id" \
	" WHERE i.id = CAST(?1 AS INTEGER) AND c.state = 'failed' AND c.kind = 'process' AND c.result IS NOT NULL" \
	" AND i.state <> 'cancelled' AND NOT " CALL_IS_IN_ERROR("c") " AND c.step <= coalesce((SELECT max(f.step) FROM pi_call AS f" \
	"  WHERE f.instance = i.id AND f.state = 'failed' AND " CALL_IS_IN_ERROR("f") "), c.step) ORDER BY c.ref LIMIT 20"

#define REUSED_CALL_COUNTS \
	"SELECT process, count(source_ref), count(*) FROM pi_call LEFT JOIN reused_call USING (instance, ref)" \
	" WHERE instance = CAST(?1 AS INTEGER) AND kind = 'process' GROUP BY process ORDER BY min(ref)"

/* Each limit, and each queue that is not idle. Only a declared queue has the positions of declared_queues.c: an id, or 2^50
 * and above. The positions of other queues come from the history, which is always ahead of the ids. */
#define QUEUE_TABLE \
	"SELECT name || iif(is_prefix, '*', '') AS queue, concurrency, NULL AS running, NULL AS waiting" \
	" FROM queue_limit WHERE is_prefix OR name NOT IN (SELECT queue FROM queue_entry) UNION ALL" \
	" SELECT e.queue, coalesce(max(iif(position = e.instance OR position >= 1 << 50, 'declared', NULL))," \
	"  (SELECT concurrency FROM queue_limit WHERE is_prefix = 0 AND name = e.queue)," \
	"  (SELECT concurrency FROM queue_limit WHERE is_prefix = 1 AND name = substr(e.queue, 1, length(name))" \
	"   ORDER BY name DESC LIMIT 1), 1)," \
	" sum(ifnull(phase, '') NOT IN ('queued', 'delayed')), sum(ifnull(phase, '') IN ('queued', 'delayed'))" \
	" FROM queue_entry AS e JOIN pi_instance ON id = e.instance GROUP BY e.queue ORDER BY 1"

#define DEFINITION_TEXT "SELECT signature, source FROM (" DEFINITION_OF_NAME ")"
#define DEFINITION_EXISTS "SELECT name FROM process WHERE name = ?1"
#define NEWEST_VERSION "SELECT max(version) FROM process WHERE name = ?1"

/* The call that the instance's error names, or else the last failure, preferably one that no scope has caught. */
#define SQL_FAILED_CALL \
	"SELECT ref FROM pi_call WHERE instance = CAST(?1 AS INTEGER) AND state = 'failed' AND kind = 'process'" \
	" ORDER BY (SELECT instr(error, ' (call ' || ref || ') ') > 0 FROM pi_instance WHERE id = instance) DESC," \
	" result IS NOT NULL, returned_ms DESC, ref LIMIT 1"
#define SQL_LAST_FAILED_ATTEMPT \
	"SELECT detail ->> '$.attempt' FROM pi_history WHERE instance = CAST(?1 AS INTEGER) AND ref = CAST(?2 AS INTEGER)" \
	" AND kind IN ('attempt_failed', 'call_failed') ORDER BY seq DESC LIMIT 1"
#define SQL_NODES_OF_ATTEMPT "SELECT id, name FROM node WHERE ?1 IN ('', name) AND state <> 'left' ORDER BY state <> 'alive', name"
/* clang-format on */

#endif
