/* The SQL with which clusterctl reads instances. A node runs no other SQL for the client of an `app` token, and limits
 * these statements to the token's workflows (catalog/viewer_views.h). List a new one in instance_statements.c.
 *
 * A node of the previous release refuses a statement that is new or changed. A command that has worked without that
 * statement must then still work, as tests/compat/scoped_commands.sh checks. */
#ifndef CLUSTERD_QUERIES_INSTANCE_STATEMENTS_H
#define CLUSTERD_QUERIES_INSTANCE_STATEMENTS_H

#include "queries/instance_query.h"

/* clang-format off */
/* The columns of lists. */
#define SQL_LIST_COLUMNS INSTANCE_QUERY_COLUMNS ", " INSTANCE_WAIT_COLUMNS
#define SQL_LIST_TABLE_COLUMNS \
	"id, process || '@' || version AS process, " \
	"state || coalesce(' (' || " INSTANCE_NEWER_COLUMN("phase") " || ')', '') AS state, key, " \
	"datetime(started_ms / 1000, 'unixepoch') AS started, finished_ms - started_ms AS ms, coalesce(result, error) AS outcome"
#define SQL_MACHINE_VERSION "SELECT value FROM meta WHERE key = 'machine_version'"
#define SQL_LABELED_COLUMNS SQL_LIST_COLUMNS ", " INSTANCE_OPTION_COLUMNS
#define SQL_ID_AND_IS_FUNCTION                                                                        \
	"id, EXISTS (SELECT 1 FROM process AS p WHERE p.name = pi_instance.process"                   \
	" AND p.version = pi_instance.version AND p.source GLOB '# Declared by a worker' || char(10) || '*')"
#define SQL_KEPT_COLUMNS SQL_LABELED_COLUMNS ", " INSTANCE_NEWER_COLUMN("keep_id") " AS keep_id"
#define SQL_LABELED_TABLE_COLUMNS SQL_LIST_TABLE_COLUMNS ", " INSTANCE_LABELS("group_concat(name || '=' || value, ' ')") " AS labels"

/* In these, ?1 is the id of an instance. */
#define SQL_INSTANCE_EXISTS "SELECT 1 FROM pi_instance WHERE id = CAST(?1 AS INTEGER)"
#define SQL_INSTANCE_MAY_LOG \
	SQL_INSTANCE_EXISTS " AND finished_ms IS NULL AND NOT EXISTS (SELECT 1 FROM pi_call WHERE instance = id" \
	" AND ref = CAST(?2 AS INTEGER) AND returned_ms IS NOT NULL)"
#define SQL_HAS_ARGUMENT "SELECT 1 FROM pi_instance WHERE id = CAST(?1 AS INTEGER) AND instr(args, ?2)"
#define SQL_INSTANCE_RESULT "SELECT process, version, coalesce(result, '') FROM pi_instance WHERE id = CAST(?1 AS INTEGER)"
#define SQL_EVENTS_AFTER " FROM pi_event WHERE instance = CAST(?1 AS INTEGER) AND seq > CAST(?2 AS INTEGER) ORDER BY seq"
#define SQL_HISTORY "SELECT seq, instance, time_ms, kind, ref, process, args, result, detail" SQL_EVENTS_AFTER
#define SQL_HISTORY_TABLE \
	"SELECT seq, strftime('%H:%M:%f', time_ms / 1000.0, 'unixepoch') AS time, kind, nullif(ref, 0) AS ref, process, " \
	"coalesce(args, result, detail) AS what" SQL_EVENTS_AFTER
#define SQL_INSTANCE_OPTIONS "SELECT " INSTANCE_OPTION_COLUMNS ", worker_job || '@' || build, refusal" \
	" FROM pi_instance WHERE id = CAST(?1 AS INTEGER)"
/* It has a row if the instance is on an old build, and has failed or is repeating a step that fails. */
#define SQL_FAILS_ON_OLD_BUILD \
	"SELECT i.state = 'failed' FROM pi_instance AS i WHERE i.id = CAST(?1 AS INTEGER)" \
	" AND (i.worker_job, i.build) IN (SELECT job, build FROM build WHERE state = 'old')" \
	" AND (i.state = 'failed' OR i.finished_ms IS NULL AND EXISTS (SELECT 1 FROM pi_call AS c WHERE c.instance = i.id" \
	" AND c.state IN ('ready', 'running', 'backoff') AND c.attempts - c.lost - c.earlier > (c.state = 'running')))"
#define SQL_KEEP_ID "SELECT " INSTANCE_NEWER_COLUMN("keep_id") " FROM pi_instance WHERE id = CAST(?1 AS INTEGER)"
#define SQL_PURGEABLE "SELECT (SELECT count(*) FROM pi_instance WHERE held_by > 0 AND keep_id IS NULL" \
	" AND finished_ms IS NOT NULL), (SELECT count(*) FROM remembered_key)"
#define SQL_MOVES \
	"SELECT json_group_array(json_object('time_ms', time_ms, 'from', detail ->> '$.from', 'to', detail ->> '$.build'))," \
	" group_concat(coalesce('from ' || (detail ->> '$.from') || ' ', '') || 'to ' || (detail ->> '$.build') || ' at '" \
	" || datetime(time_ms / 1000, 'unixepoch'), ', ') FROM (SELECT * FROM (SELECT seq, time_ms, detail FROM pi_history" \
	" WHERE instance = CAST(?1 AS INTEGER) AND kind = 'moved' ORDER BY seq DESC LIMIT 10) ORDER BY seq)"
#define SQL_PARENT "SELECT parent FROM instance_parent WHERE instance = ?1 AND started"
#define SQL_WARNINGS \
	"SELECT ref, json_extract(detail, '$.message') FROM pi_history WHERE instance = ?1 AND kind GLOB '*_warning'" \
	" ORDER BY seq DESC LIMIT 10"
/* This is a page of the finished steps of an instance after the call ?2, and the next statement lists its children. */
#define SQL_FINISHED_STEPS \
	"SELECT ref, process, version, args, result FROM pi_call WHERE instance = CAST(?1 AS INTEGER)" \
	" AND ref > CAST(?2 AS INTEGER) AND kind = 'process' AND state = 'done' ORDER BY ref LIMIT 1000"
#define SQL_STARTED_CHILDREN \
	"SELECT instance FROM instance_parent WHERE parent = CAST(?1 AS INTEGER) AND started ORDER BY instance"
/* This lists the first distinct warnings of the steps of an instance and of its descendants. The columns are the
 * process, the message, the number of its calls, and the number of distinct warnings. */
#define SQL_STEP_WARNINGS \
	"WITH RECURSIVE family (id) AS (SELECT CAST(?1 AS INTEGER) UNION SELECT instance FROM family CROSS JOIN" \
	" instance_parent ON parent = id AND started)" \
	" SELECT process, detail ->> '$.message', count(*), count(*) OVER ()" \
	" FROM family CROSS JOIN pi_history AS h ON h.instance = id CROSS JOIN pi_call AS c ON c.instance = id" \
	" AND c.ref = h.ref WHERE h.kind = 'step_warning' GROUP BY 1, 2" \
	" ORDER BY row_number() OVER (PARTITION BY process ORDER BY min(seq)), min(seq) LIMIT 10"
#define SQL_STREAMS "SELECT name, chunks, bytes FROM stream WHERE instance = ?1 ORDER BY name"
#define SQL_REQUESTS_OWED \
	"SELECT id, name, datetime(created_ms / 1000, 'unixepoch') FROM request" \
	" WHERE instance = ?1 AND received AND finished_ms IS NULL ORDER BY seq LIMIT 1000"
/* The other kinds of call store the worker's command, of which only the user's value is of interest. */
#define SQL_CALL_ARGS \
	"iif(kind IN ('process', 'sleep', 'signal', 'restart'), args, coalesce(args -> '$.value', args -> '$.args'))"
/* ?2 is a JSON array of refs. */
#define SQL_VALUES_OF_CALLS \
	"SELECT ref, " SQL_CALL_ARGS ", result FROM pi_call WHERE instance = CAST(?1 AS INTEGER)" \
	" AND ref IN (SELECT value FROM json_each(?2)) ORDER BY ref"
#define SQL_ERROR_OF_CALL "SELECT error FROM pi_call WHERE instance = CAST(?1 AS INTEGER) AND ref = CAST(?2 AS INTEGER)"
/* The calls that the instance's error names, if their process has other calls too. */
#define SQL_FAILED_ITEMS \
	"SELECT c.ref, c.process, c.args FROM pi_instance AS i JOIN pi_call AS c ON c.instance = i.id" \
	" WHERE i.id = CAST(?1 AS INTEGER) AND c.state = 'failed' AND c.kind = 'process' AND c.args <> '{}'" \
	" AND instr(i.error, ' (call ' || c.ref || ') failed')" \
	" AND EXISTS (SELECT 1 FROM pi_call WHERE instance = i.id AND process = c.process AND ref <> c.ref) ORDER BY c.ref"
#define SQL_WHOLE_VALUE "value"
#define SQL_SHORT_VALUE "substr(value, 1, 256)"
#define SQL_PUBLISHED(value) "SELECT name, " value " FROM published WHERE instance = ?1 ORDER BY name"

/* These list events, newest first. ?1 is a name, ?2 a normalized key, ?3 and ?4 are times, and ?5 is an instance. Each of them
 * may be empty. ?6 limits the rows. The argument repeats the condition that an index can serve. */
#define SQL_EVENT_INSTANCES(roles) \
	"(SELECT group_concat(instance, ' ') FROM (SELECT DISTINCT instance FROM event_receipt WHERE event = event.id" \
	" AND role IN (" roles ") AND ?5 IN ('', CAST(instance AS TEXT)) ORDER BY instance LIMIT 20))"
#define SQL_EVENT_LOG(condition) \
	"SELECT id, name, key, strftime('%Y-%m-%d %H:%M:%f', time_ms / 1000.0, 'unixepoch') AS time, sender, state, " \
	SQL_EVENT_INSTANCES("'started', 'merged'") " AS started, " SQL_EVENT_INSTANCES("'received', 'offered'") " AS woken," \
	" value FROM event WHERE " condition " AND ?1 IN ('', name) AND ?2 IN ('', key)" \
	" AND time_ms >= CAST(?3 AS INTEGER) AND (?4 = '' OR time_ms < CAST(?4 AS INTEGER))" \
	" ORDER BY id DESC LIMIT CAST(?6 AS INTEGER)"
#define SQL_ALL_EVENTS SQL_EVENT_LOG("true")
#define SQL_EVENTS_OF_NAME SQL_EVENT_LOG("name = ?1")
#define SQL_EVENTS_OF_INSTANCE SQL_EVENT_LOG("id IN (SELECT event FROM event_receipt WHERE instance = CAST(?5 AS INTEGER))")
/* This has the last 1,000 events that have started or reached the instance ?1. */
#define SQL_RECEIPTS \
	"SELECT * FROM (SELECT event, name, key, role, nullif(ref, 0) AS ref FROM event_receipt JOIN event ON id = event" \
	" WHERE instance = CAST(?1 AS INTEGER) ORDER BY event DESC LIMIT 1000) ORDER BY event, ref"

/* These are formats. Each SQL_NUMBER takes an unsigned long long. */
#define SQL_NUMBER "%llu"
#define SQL_CHILDREN \
	"SELECT ref, id, process, state FROM instance_parent JOIN pi_instance ON id = instance WHERE parent = ?1" \
	" ORDER BY ref, id LIMIT " SQL_NUMBER
#define SQL_SIGNALS(value) \
	"SELECT seq, name, key, " value ", (SELECT count(*) FROM signal WHERE instance = " SQL_NUMBER ")" \
	" FROM signal WHERE instance = " SQL_NUMBER " ORDER BY seq LIMIT " SQL_NUMBER

/* These are formats, too, and are read in pages: SQL_PAGE completes them. */
#define SQL_PAGE(order) " " SQL_NUMBER " ORDER BY " order
/* Release 0.11 sends and allows only this text, which has the arguments of the first round. */
#define SQL_TIMELINE_FIRST_ROUND \
	"SELECT " SQL_LIST_COLUMNS ", CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)" \
	" FROM pi_instance WHERE id = " SQL_NUMBER " AND id >"
#define SQL_TIMELINE_INSTANCE \
	"SELECT id, key, process, version, state, " INSTANCE_ROUND_ARGS ", result, error, started_ms, finished_ms, " \
	INSTANCE_WAIT_COLUMNS ", CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)" \
	" FROM pi_instance WHERE id = " SQL_NUMBER " AND id >"
#define SQL_WHOLE_CALL_VALUES ", args, result, error"
#define SQL_SHORT_CALL_VALUES ", substr(" SQL_CALL_ARGS ", 1, 256), substr(result, 1, 256), substr(error, 1, 256)"
#define SQL_TIMELINE_CALLS(values) \
	"SELECT ref, process, kind, state, node, attempts, called_ms, iif(state IN ('ready', 'backoff'), NULL, started_ms)," \
	" returned_ms" values " FROM pi_call WHERE instance = " SQL_NUMBER " AND ref >"
#define SQL_TIMELINE_SOURCES \
	"SELECT ref, source_instance, source_ref FROM reused_call WHERE instance = " SQL_NUMBER " AND ref >"
#define SQL_TIMELINE_CAUSES \
	"SELECT seq, ref, kind = 'call' FROM pi_history WHERE instance = " SQL_NUMBER \
	" AND kind IN ('call', 'return', 'call_failed') AND seq >"
/* clang-format on */

/* Whether it is one of the statements above, or a list with the columns above or only with `id`. */
bool instance_statement_is_known(const char *sql, const char *const *parameters, size_t count);

#endif
