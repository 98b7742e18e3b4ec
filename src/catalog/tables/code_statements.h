/* The statements of tables/code.c and tables/requests.c, for the list in statement.h and the table in statement.c. */
#ifndef CLUSTERD_CATALOG_CODE_STATEMENTS_H
#define CLUSTERD_CATALOG_CODE_STATEMENTS_H

/* clang-format off */
#define OPEN_REQUESTS " FROM request INDEXED BY request_open WHERE instance = ?1 AND finished_ms IS NULL"
#define SUPERSEDED_STEP "2147483647" /* CALL_SUPERSEDED */
#define LISTED_REFS(list) "(SELECT value FROM json_each(" list "))"
/* The failure of a superseded operation stays. */
#define UNSETTLED_FAILURE(settled, listed) \
	"instance = ?1 AND kind = 'call_failed' AND (seq > " settled " OR ref IN " LISTED_REFS(listed) ")" \
	" AND NOT EXISTS (SELECT 1 FROM pi_call AS c WHERE c.instance = ?1 AND c.ref = pi_history.ref AND step = " SUPERSEDED_STEP ")"

#define CODE_STATEMENTS(X) \
	X(STATEMENT_JOURNAL, \
	  "SELECT " ROW_NAMES(JOURNAL_COLUMNS) \
	  " FROM pi_history AS h LEFT JOIN pi_call AS c ON c.instance = h.instance AND c.ref = h.ref" \
	  " WHERE h.instance = ?1 AND h.seq > ?2" \
	  " AND h.kind IN ('call', 'return', 'call_failed', 'cancel_raised', 'restarted') ORDER BY h.seq") \
	X(STATEMENT_CALL_READ, "SELECT " ROW_NAMES(CALL_COLUMNS) " FROM pi_call WHERE instance = ?1 AND ref = ?2") \
	X(STATEMENT_CALLS_UNSETTLED, \
	  "SELECT ref FROM pi_call WHERE instance = ?1 AND ref >= ?2 AND state = 'cancelled' AND (step = 0 OR" \
	  " (ref IN " LISTED_REFS("?4") " AND step <> " SUPERSEDED_STEP " AND (kind <> 'signal' OR attempt = 0)))" \
	  " UNION SELECT ref FROM pi_history WHERE " UNSETTLED_FAILURE("?3", "?4") " ORDER BY ref") \
	X(STATEMENT_FAILURES_FORGET, \
	  "UPDATE pi_history SET kind = 'attempt_failed' WHERE " UNSETTLED_FAILURE("?2", "?3")) \
	X(STATEMENT_SIGNAL_FORGET, \
	  "UPDATE pi_history SET kind = 'signal_warning', detail = '{\"message\":\"the cancellation dropped a signal," \
	  " because the function was blocked before it received it\"}' WHERE instance = ?1 AND seq = ?2") \
	X(STATEMENT_LINK_PUT, "INSERT OR REPLACE INTO instance_parent (instance, " ROW_NAMES(LINK_COLUMNS) ")" \
	  " VALUES (?, " ROW_MARKS(LINK_COLUMNS) ")") \
	X(STATEMENT_LINKS_ANY, "SELECT 1 FROM instance_parent LIMIT 1") \
	X(STATEMENT_LINKS_OF_CHILD, "SELECT " ROW_NAMES(LINK_COLUMNS) ", instance FROM instance_parent" \
	  " WHERE instance = ?1 ORDER BY parent, ref") \
	X(STATEMENT_LINK_OF_PARENT, "SELECT " ROW_NAMES(LINK_COLUMNS) ", instance FROM instance_parent" \
	  " WHERE parent = ?1 AND ref = ?2 ORDER BY instance DESC LIMIT 1") \
	X(STATEMENT_LINKS_DISOWN, "UPDATE instance_parent SET started = 0 WHERE instance = ?1 AND started AND NOT detached") \
	X(STATEMENT_LINKS_DELETE, "DELETE FROM instance_parent WHERE instance = ?1 AND ?2 > 0") \
	X(STATEMENT_RANGE_LINKS, "DELETE FROM instance_parent WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_REQUEST_PUT, "INSERT OR REPLACE INTO request" ROW_INSERT(REQUEST_COLUMNS)) \
	X(STATEMENT_REQUEST_UPDATE, "UPDATE request" ROW_SET(REQUEST_UPDATE_COLUMNS) ", start = iif(?, start, NULL) WHERE id = ?") \
	X(STATEMENT_REQUEST_READ, "SELECT " ROW_NAMES(REQUEST_COLUMNS) " FROM request WHERE id = ?1") \
	X(STATEMENT_REQUEST_OF_SIGNAL, "SELECT " ROW_NAMES(REQUEST_COLUMNS) " FROM request WHERE instance = ?1 AND seq = ?2") \
	X(STATEMENT_REQUESTS_OPEN, "SELECT id" OPEN_REQUESTS " AND received = ?2 ORDER BY seq") \
	X(STATEMENT_REDELIVERY_FAILED, "UPDATE pi_history SET kind = 'signal_unhandled', detail = ?3" \
	  " WHERE instance = ?1 AND seq = (SELECT seq FROM pi_history WHERE instance = ?1 AND kind = 'redelivered'" \
	  " AND detail ->> 'name' = ?2 AND detail ->> 'request' IS NULL ORDER BY seq DESC LIMIT 1)") \
	X(STATEMENT_UNHANDLED_PUT, "INSERT OR REPLACE INTO unhandled_signal SELECT process, id," \
	  " iif(?4, ?4, finished_ms), iif(?2, 1 +" \
	  " ifnull((SELECT signals FROM unhandled_signal WHERE process = i.process AND time_ms >= ?3), 0), NULL)" \
	  " FROM pi_instance AS i WHERE id = ?1 AND (state = 'completed' OR ?2 AND state = 'cancelled' OR ?4)") \
	X(STATEMENT_ABANDONED_PUT, "INSERT OR REPLACE INTO abandoned_child VALUES (?1, ?2, ?3, 1 +" \
	  " ifnull((SELECT children FROM abandoned_child WHERE process = ?1 AND time_ms >= ?4), 0))") \
	X(STATEMENT_ABANDONED_SINCE, "SELECT process, instance, children FROM abandoned_child WHERE time_ms >= ?1 ORDER BY 1") \
	X(STATEMENT_UNHANDLED_SINCE, \
	  "SELECT process, instance, ifnull(signals, 1) FROM unhandled_signal WHERE time_ms >= ?1 ORDER BY 1") \
	X(STATEMENT_QUEUED_SIGNALS, "SELECT " ROW_NAMES(QUEUED_SIGNAL_COLUMNS) " FROM (SELECT *, EXISTS (SELECT 1 FROM request" \
	  " WHERE instance = ?1 AND seq = s.seq AND (id <> seq OR start IS NOT NULL AND (?2 OR start ->> 'default' IS NULL)))" \
	  " AS is_settled" \
	  " FROM signal AS s WHERE instance = ?1) ORDER BY seq") \
	X(STATEMENT_HAS_RECEIVED, "SELECT 1 WHERE (SELECT count(*) FROM signal WHERE instance = ?1) <" \
	  " (SELECT count(*) FROM pi_history WHERE instance = ?1 AND kind = 'signal')") \
	X(STATEMENT_FIRST_SEQ, "SELECT min(seq) FROM pi_history WHERE instance = ?1") \
	X(STATEMENT_SIGNAL_RETURNED_BY, "SELECT ref FROM pi_history WHERE instance = ?1 AND seq > ?2" \
	  " AND kind = 'signal_returned' AND detail ->> 'signal' = ?2") \
	X(STATEMENT_CALL_DETAIL, "SELECT detail FROM pi_history WHERE instance = ?1 AND ref = ?2 AND kind = 'call'" \
	  " ORDER BY seq DESC LIMIT 1") \
	X(STATEMENT_CALLS_SUPERSEDE, "UPDATE pi_call_row SET step = " SUPERSEDED_STEP \
	  " WHERE instance = ?1 AND ref IN " LISTED_REFS("?2")) \
	X(STATEMENT_HAS_FAILED_WORK, "SELECT 1 FROM pi_call WHERE instance = ?1 AND ref >= ?2 AND state = 'failed'" \
	  " AND kind IN ('run', 'process', 'child')") \
	X(STATEMENT_HAS_PROGRESS, "SELECT 1 FROM pi_call WHERE instance = ?1 AND (state = 'done' OR attempts > 0)" \
	  " AND kind IN ('run', 'process', 'child', 'send', 'ask', 'signal') AND process NOT GLOB 'clusterd:*'" \
	  " AND NOT EXISTS (SELECT 1 FROM pi_history WHERE instance = ?1 AND kind = 'call' AND (instr(detail, ',\"purpose\":')" \
	  " OR seq > (SELECT min(seq) FROM pi_history WHERE instance = ?1 AND kind = 'cancel_raised')))") \
	X(STATEMENT_REQUESTS_COUNT_OPEN, "SELECT count(*)" OPEN_REQUESTS) \
	X(STATEMENT_REQUESTS_TRIM, "DELETE FROM request WHERE instance = ?1 AND seq <= ?2 AND finished_ms < ?3") \
	X(STATEMENT_REQUESTS_DELETE, \
	  "DELETE FROM request WHERE id IN (SELECT id FROM request WHERE instance = ?1 ORDER BY seq LIMIT ?2)") \
	X(STATEMENT_RANGE_REQUESTS, "DELETE FROM request WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_SIGNAL_VALUE, "SELECT value FROM signal WHERE instance = ?1 AND name = ?2 AND key = ?3 AND seq = ?4") \
	X(STATEMENT_FIRST_EVENT, "SELECT detail FROM pi_history WHERE instance = ?1 ORDER BY seq LIMIT 1") \
	X(STATEMENT_PUBLISHED_PUT, \
	  "INSERT OR REPLACE INTO published (instance, name, time_ms, value) VALUES (?1, ?2, ?3, ?4)") \
	X(STATEMENT_PUBLISHED_HAS, "SELECT 1 FROM published WHERE instance = ?1 AND name = ?2") \
	X(STATEMENT_PUBLISHED_DELETE, "DELETE FROM published WHERE instance = ?1 AND ?2 > 0") \
	X(STATEMENT_RANGE_PUBLISHED, "DELETE FROM published WHERE instance BETWEEN ?1 AND ?2")
/* clang-format on */

#define CODE_STATEMENT_ID(id, sql) id,
#define CODE_STATEMENT_TEXT(id, sql) [id] = (sql),

#endif
