/* The part of migration 11 that gives each event its own error. Only schema.c includes this file. */
#ifndef CLUSTERD_CATALOG_SCHEMA11_EVENTS_H
#define CLUSTERD_CATALOG_SCHEMA11_EVENTS_H

/* The detail of a failure that a fork has copied has no message, so that event takes the error of its call. */
/* clang-format off */
#define SCHEMA_11_EVENTS \
	"DROP VIEW pi_event;" \
	"CREATE VIEW pi_event AS SELECT h.seq, h.instance, h.time_ms, h.kind, h.ref, c.process," \
	"  CASE h.kind WHEN 'call' THEN c.args WHEN 'start' THEN i.args END AS args," \
	"  CASE h.kind WHEN 'return' THEN c.result WHEN 'result' THEN i.result END AS result," \
	"  CASE WHEN h.kind IN ('attempt_failed', 'call_failed', 'blocked', 'failed', 'cancelled', 'terminated', 'no_result'," \
	"   'runaway', 'overflow') THEN coalesce((SELECT d.value FROM json_each(h.detail) AS d WHERE d.key = 'message')," \
	"   c.error, i.error) END AS error, h.detail" \
	" FROM pi_history AS h LEFT JOIN pi_call AS c ON c.instance = h.instance AND c.ref = h.ref" \
	" LEFT JOIN pi_instance AS i ON i.id = h.instance AND h.ref IS NULL;"
/* clang-format on */

#endif
