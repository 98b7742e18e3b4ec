/* Queries that read workflow history in order, shared by the HTTP API and extensions. */
#ifndef CLUSTERD_CATALOG_EVENT_QUERIES_H
#define CLUSTERD_CATALOG_EVENT_QUERIES_H

#define EVENT_COLUMNS "seq, instance, time_ms, kind, ref, process, args, result, error, detail"
#define EVENT_KIND_COLUMN 3

/* clang-format off */
/* The values of pi_history.kind, which the reference of the catalog describes. */
#define EVENT_KINDS \
	"start", "delayed", "queued", "begin", "call", "job", "return", "idle", "signal", "paused", "resumed", "retried", \
	"debounced", "rejected", "replaced", "key_released", "labeled", "forked", "deadline_exceeded", "moved", "reused", \
	"replied", "refused", "unanswered", "redelivered", "reply_warning", "queue_warning", "step_warning", \
	"attempt_failed", "attempt_lost", "call_failed", "call_cancelled", "cancelling", "child", \
	"published", "restarted", "cancel_raised", "blocked", "journal_warning", "signal_warning", "child_warning", \
	"signal_unhandled", "signal_returned", \
	"result", "failed", "cancelled", "terminated", "no_result", "runaway", "overflow"

#define EVENTS_OF_ONE "SELECT " EVENT_COLUMNS " FROM pi_event WHERE seq > ?1 AND instance = ?2 ORDER BY seq"

/* The first ?2 events after ?1. The history has no index on seq, which would slow down every workflow. Instead, a binary
 * search finds the first instance that started after event ?1. The events can only belong to instances that were still
 * unfinished when the one before it started, and that are at most ?2 instances later. For a scope
 * (viewer_views.h), only main.pi_instance has indexes, and pi_history drops the candidates that are out of scope. */
#define MID_ID "(low + high) / 2"
#define MID_IS_EARLIER \
	"(SELECT (SELECT min(seq) FROM pi_history WHERE instance = i.id) FROM pi_instance AS i" \
	" WHERE id >= " MID_ID " AND state <> 'expired' ORDER BY id LIMIT 1) <= CAST(?1 AS INTEGER)"
#define EVENTS_OF_PAGE(instances, columns) \
	"WITH RECURSIVE search(low, high) AS (SELECT 0, coalesce(max(id), 0) + 1 FROM pi_instance UNION ALL" \
	"  SELECT iif(" MID_IS_EARLIER ", " MID_ID " + 1, low), iif(" MID_IS_EARLIER ", high, " MID_ID ")" \
	"  FROM search WHERE low < high)," \
	" later(id) AS MATERIALIZED (SELECT max(low) FROM search)," \
	" bounds(since, last) AS MATERIALIZED (SELECT" \
	"  coalesce((SELECT started_ms FROM pi_instance WHERE id < later.id ORDER BY id DESC LIMIT 1), 0)," \
	"  (SELECT max(id) FROM (SELECT id FROM pi_instance WHERE id >= later.id - 1 AND state <> 'expired'" \
	"   ORDER BY id LIMIT ?2 + 1)) FROM later)," \
	" candidate(id) AS (" \
	"  SELECT id FROM " instances " WHERE finished_ms IS NULL" \
	"   AND id <= coalesce((SELECT last FROM bounds), id) UNION ALL" \
	"  SELECT id FROM " instances " WHERE finished_ms >= (SELECT since FROM bounds)" \
	"   AND id <= coalesce((SELECT last FROM bounds), id))," \
	" page(id, position) AS MATERIALIZED (SELECT id, seq FROM candidate CROSS JOIN pi_history" \
	"  WHERE instance = id AND seq > CAST(?1 AS INTEGER) ORDER BY seq LIMIT ?2)" \
	" SELECT " columns " FROM page CROSS JOIN pi_event WHERE instance = id AND seq = position"
#define INSTANCES_BY_END "main.pi_instance INDEXED BY pi_instance_finished"
#define EVENTS_OF_ALL_WITH(columns) EVENTS_OF_PAGE(INSTANCES_BY_END, columns) " ORDER BY seq"
#define EVENTS_OF_ALL EVENTS_OF_ALL_WITH(EVENT_COLUMNS)
/* The role `view` and the callers in a namespace cannot name the schema `main`, or an index of a view. */
#define PUBLIC_EVENTS_OF_ALL EVENTS_OF_PAGE("pi_instance", EVENT_COLUMNS) " ORDER BY seq"

/* The key with which an event's instance started. Releases before 0.7 did not record that, so its present key is used. */
#define EVENT_INSTANCE_KEY \
	"coalesce((SELECT iif(s.kind = 'start', json_extract(s.detail, '$.key'), NULL) FROM pi_history AS s" \
	"  WHERE s.instance = pi_event.instance ORDER BY s.seq LIMIT 1)," \
	" (SELECT key FROM pi_instance AS i WHERE i.id = pi_event.instance)) AS instance_key"

/* The copy of an event outside `default` has this kind, because nothing else tells its namespace once its instance is gone. */
#define FOREIGN_EVENT "foreign"
#define EVENT_IS_FOREIGN "(SELECT instr(process, '~') > 0 FROM pi_instance AS i WHERE i.id = pi_event.instance)"

/* The first ?2 events after ?1 with their keys, including those of deleted instances (tables/unpublished.h). While an
 * instance is being deleted, an event can be in both tables. The last column is 1 for an event outside `default`, which
 * the bridge needs only to tell it from a gap. For the copies that release 0.11 has made, only their names can tell. */
#define EVENTS_TO_PUBLISH \
	EVENTS_OF_PAGE(INSTANCES_BY_END, EVENT_COLUMNS ", " EVENT_INSTANCE_KEY ", " EVENT_IS_FOREIGN) \
	" AND position NOT IN (SELECT seq FROM unpublished_event)" \
	" UNION ALL SELECT " EVENT_COLUMNS ", instance_key, kind = '" FOREIGN_EVENT "' OR EXISTS (SELECT 1 FROM namespace" \
	"  WHERE instr(process, name || '~') = 1 OR instr(instance_key, name || '~') = 1)" \
	" FROM unpublished_event WHERE seq > CAST(?1 AS INTEGER) ORDER BY seq LIMIT ?2"

/* This item of `meta` is the seq of the last event before the state machine had version 12. The Kafka bridge of an older
 * release can have published only the calls up to that event. */
#define META_LAST_OLD_EVENT "last_old_event"
/* clang-format on */

#endif
