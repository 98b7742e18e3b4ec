/* The statements of event_log.c, for the list in statement.h and the table in statement.c. */
#ifndef CLUSTERD_CATALOG_EVENT_STATEMENTS_H
#define CLUSTERD_CATALOG_EVENT_STATEMENTS_H

#include "catalog/tables/partial_indexes.h"

/* clang-format off */
/* In these two, ?1 to ?3 are the members of struct event_address, and ?4 is an instance. */
#define EVENTS_AT_ADDRESS " FROM event INDEXED BY event_address WHERE name = ?3 || substr(?1, 16) AND key = ?2"
#define THE_LISTENER " WHERE instance = ?4 AND name = ?1 AND key = ?2 AND prefix = ?3"
/* This compares a listener with the event `e`. */
#define LISTENS_FOR_EVENT(l) \
	l ".name = 'clusterd:event:' || substr(e.name, instr(e.name, '~') + 1) AND " l ".key = e.key AND " \
	l ".prefix = substr(e.name, 1, instr(e.name, '~'))"
#define HAS_HAD(instance, event) \
	"EXISTS (SELECT 1 FROM event_receipt AS r INDEXED BY event_receipt_event WHERE r.event = " event \
	" AND r.instance = " instance " AND role IN ('started', 'merged', 'received', 'missed'))"
#define LISTENER_COLUMNS \
	"event_listener (name, key, prefix, instance, wait_seq, first_event, next_event, counts_from_ms, holds_events," \
	" restarted_from_ms)"
#define FIRST_ORIGIN(id) "ifnull((SELECT first_origin FROM instance_fork WHERE instance = " id "), " id ")"
#define MERGES " FROM event_listener WHERE instance = ?1 AND name = ''"
#define LAST_DISPLACED "ifnull((SELECT max(seq) FROM displaced_start WHERE instance = ?1), -1)"
#define OLDEST_EVENTS(state) \
	"SELECT id, time_ms, next_instance FROM event INDEXED BY event_state WHERE state = '" state "' AND held_ms IS NULL" \
	" ORDER BY id LIMIT 1"

#define EVENT_STATEMENTS(X) \
	X(STATEMENT_EVENT_INSERT, "INSERT INTO event (id, name, key, time_ms, sender, sender_instance, state, position," \
	  " next_instance, size, traceparent, types, args_types, value)" \
	  " VALUES (?1, ?2, ?3, ?4, ?5, ?6, 'stored', ?7, ?8, ?9, ?10, ?11, ?12, ?13)") \
	X(STATEMENT_EVENT_READ, "SELECT name, key, traceparent, types, args_types, value FROM event" \
	  " WHERE id = ?1 AND state <> 'expired'") \
	X(STATEMENT_EVENT_AFTER_START, "SELECT ifnull((SELECT max(first_event)" MERGES "), (" \
	  "SELECT id FROM event INDEXED BY event_order WHERE next_instance > " FIRST_ORIGIN("?1") \
	  " ORDER BY next_instance, id LIMIT 1))") \
	X(STATEMENT_MERGE_PUT, "INSERT OR REPLACE INTO " LISTENER_COLUMNS \
	  " VALUES ('', " LAST_DISPLACED ", '', ?1, 1, ?2, ?2, 0, 0, 0)") \
	X(STATEMENT_MERGES_UNDO, "DELETE" MERGES " AND CAST(key AS INTEGER) > " LAST_DISPLACED) \
	X(STATEMENT_CURSORS_DELETE, "DELETE FROM event_listener WHERE instance = ?1 AND name <> ''") \
	X(STATEMENT_EVENT_AT_TIME, "SELECT id FROM event INDEXED BY event_time WHERE time_ms >= ?1 ORDER BY time_ms, id LIMIT 1") \
	X(STATEMENT_EVENT_NEXT, "SELECT id, position" EVENTS_AT_ADDRESS " AND id >= ?5 AND time_ms >= ?6" \
	  " AND NOT " HAS_HAD("?4", "event.id") " ORDER BY id LIMIT 1") \
	X(STATEMENT_EVENT_NEXT_WHOLE, "SELECT id" EVENTS_AT_ADDRESS " AND id > ?4 AND state <> 'expired' ORDER BY id LIMIT 1") \
	X(STATEMENT_EVENT_IS_HAD, "SELECT 1 WHERE " HAS_HAD("?1", "?2")) \
	X(STATEMENT_RECEIPT_PUT, "INSERT OR REPLACE INTO event_receipt VALUES (?1, ?2, ?3, ?4, ?5)") \
	X(STATEMENT_RECEIPT_READ, "SELECT event, position FROM event_receipt WHERE instance = ?1 AND ref = ?2 AND role = ?3" \
	  " ORDER BY event DESC LIMIT 1") \
	X(STATEMENT_RECEIPT_DELETE, "DELETE FROM event_receipt WHERE instance = ?1 AND ref = ?2 AND event = ?3 AND role = ?4") \
	X(STATEMENT_RECEIPT_RETURNED, "SELECT ref FROM event_receipt INDEXED BY event_receipt_event" \
	  " WHERE instance = ?1 AND event = ?2 AND role = 'returned' ORDER BY ref LIMIT 1") \
	X(STATEMENT_CURSOR_READ, "SELECT wait_seq = 0, first_event, next_event, counts_from_ms FROM event_listener" THE_LISTENER) \
	X(STATEMENT_CURSOR_PUT, "INSERT INTO " LISTENER_COLUMNS " VALUES (?1, ?2, ?3, ?4, NOT ?5, ?6, ?7, ?8, 1, 0)" \
	  " ON CONFLICT DO UPDATE SET wait_seq = NOT ?5, next_event = ?7, counts_from_ms = ?8") \
	X(STATEMENT_CURSORS_RESTART, "UPDATE event_listener SET restarted_from_ms = counts_from_ms" \
	  " WHERE instance = ?1 AND restarted_from_ms <> counts_from_ms") \
	X(STATEMENT_CURSORS_HOLD, "UPDATE event_listener SET holds_events = ?2 WHERE instance = ?1") \
	X(STATEMENT_CURSORS_BEGIN, "UPDATE event_listener SET holds_events = 1" \
	  " WHERE EXISTS (SELECT 1 FROM pi_instance WHERE id = instance AND finished_ms IS NULL)") \
	X(STATEMENT_COPIES_DELETE, "DELETE FROM signal WHERE instance = ?1 AND name = ?2 AND key = ?3" \
	  " AND ifnull((SELECT time_ms FROM pi_history AS h WHERE h.instance = ?1 AND h.seq = signal.seq), 0) < ?4") \
	X(STATEMENT_FORK_BEGINNING, "UPDATE instance_fork SET first_origin = " FIRST_ORIGIN("?2") " WHERE instance = ?1") \
	X(STATEMENT_FORK_RECEIPTS, "INSERT INTO event_receipt SELECT ?1, ref, event, role, position FROM event_receipt" \
	  " WHERE instance = ?2 AND (role = 'merged' OR ref BETWEEN 1 AND ?3 - 1 AND role <> 'offered')") \
	X(STATEMENT_FORK_CURSORS, "INSERT INTO " LISTENER_COLUMNS " SELECT name, key, prefix, ?1, wait_seq, first_event," \
	  " first_event, iif(?3, restarted_from_ms, 0), 1, iif(?3, restarted_from_ms, 0) FROM event_listener WHERE instance = ?2") \
	X(STATEMENT_FORK_WAITS, "INSERT INTO " LISTENER_COLUMNS " SELECT process, args, ?4, ?1, 1, first, first, since, 1, 0" \
	  " FROM (SELECT c.process, c.args, iif(count(detail ->> 'since_ms'), ?5, ifnull(min(r.event), ?6)) AS first," \
	  " ifnull(max(iif(c.ref < ?3, detail ->> 'since_ms', 0)), 0) AS since FROM pi_history AS h" \
	  " CROSS JOIN pi_call AS c ON c.instance = ?2 AND c.ref = h.ref" \
	  " LEFT JOIN event_receipt AS r ON r.instance = ?2 AND r.ref = c.ref" \
	  " WHERE h.instance = ?2 AND h.kind = 'call' AND c.kind = 'signal' AND " SQL_IS_EVENT("c.process") " AND c.args <> ?7" \
	  " GROUP BY 1, 2) WHERE true ON CONFLICT DO UPDATE SET counts_from_ms = max(counts_from_ms, excluded.counts_from_ms)") \
	X(STATEMENT_EVENT_OLDEST, OLDEST_EVENTS("stored")) \
	X(STATEMENT_EVENT_OLDEST_TRACE, OLDEST_EVENTS("expired")) \
	X(STATEMENT_EVENT_HELD_BEFORE, "SELECT id FROM event INDEXED BY event_state WHERE state = 'held' AND held_ms < ?1" \
	  " ORDER BY held_ms, id LIMIT 1") \
	/* The listener that has come furthest has the most room. */ \
	X(STATEMENT_EVENT_IS_AWAITED, "SELECT 1 FROM event AS e WHERE id = ?1 AND (" \
	  "EXISTS (SELECT 1 FROM event_receipt WHERE event = ?1 AND role = 'offered') OR (" \
	  "SELECT (SELECT count(*) < ?2 AND (count(*) = 0 OR sum(k.size) + e.size <= ?3) FROM event AS k INDEXED BY event_held" \
	  " WHERE k.state = 'held' AND k.name = e.name AND k.key = e.key AND k.id >= l.next_event AND k.id < e.id)" \
	  " FROM event_listener AS l INDEXED BY event_listener_holding WHERE holds_events AND " LISTENS_FOR_EVENT("l") \
	  " AND next_event <= e.id AND counts_from_ms <= e.time_ms AND NOT " HAS_HAD("l.instance", "e.id") \
	  " ORDER BY next_event DESC LIMIT 1))") \
	X(STATEMENT_EVENT_HOLD, "UPDATE event SET state = 'held', held_ms = ?2 WHERE id = ?1") \
	X(STATEMENT_EVENT_EXPIRE, "UPDATE event SET state = 'expired', held_ms = NULL, sender = NULL, sender_instance = NULL," \
	  " size = 0, traceparent = NULL, types = NULL, args_types = NULL, value = NULL WHERE id = ?1") \
	X(STATEMENT_OLDEST_LISTENER, "SELECT min(id) FROM (" \
	  "SELECT min(id) AS id FROM pi_instance INDEXED BY pi_instance_finished WHERE finished_ms IS NULL" \
	  " UNION ALL SELECT min(id) FROM pi_instance INDEXED BY pi_instance_state" \
	  " WHERE state <> 'running' AND state <> 'completed' AND state = 'failed'" \
	  " UNION ALL SELECT (SELECT first_origin FROM instance_fork INDEXED BY instance_fork_first" \
	  " CROSS JOIN pi_instance ON id = instance WHERE first_origin IS NOT NULL AND first_origin < ?1" \
	  " AND (finished_ms IS NULL OR state = 'failed') ORDER BY first_origin LIMIT 1))") \
	X(STATEMENT_EVENT_DELETE, "DELETE FROM event WHERE id = ?1") \
	X(STATEMENT_RECEIPTS_DELETE, "DELETE FROM event_receipt WHERE event = ?1 AND role <> 'offered'")
/* clang-format on */

#endif
