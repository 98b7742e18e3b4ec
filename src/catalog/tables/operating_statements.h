/* The statements of instance_options.c, forks.c, queue_limits.c and other small files, for the list in statement.h and the table
 * in statement.c. */
#ifndef CLUSTERD_CATALOG_OPERATING_STATEMENTS_H
#define CLUSTERD_CATALOG_OPERATING_STATEMENTS_H

#include "catalog/fork_queries.h"
#include "catalog/tables/partial_indexes.h"

#define SQL_HAS_GIVEN_UP "state IN ('failed', 'cancelled', 'stuck')"

/* clang-format off */
/* The table `up` has the instance ?2 and those that await it, directly or through others. */
#define WITH_ANCESTORS "WITH RECURSIVE up(id) AS (SELECT ?2 UNION" \
	" SELECT parent FROM up CROSS JOIN instance_parent ON instance = id WHERE NOT detached)"

/* The listeners of an event that have no open wait for it. The instance that has waited most recently comes first. */
#define IDLE_LISTENERS \
	"SELECT instance FROM event_listener AS l INDEXED BY event_listener_event" \
	" WHERE name = ?1 AND key = ?2 AND prefix = ?3 AND wait_seq > 0 AND NOT EXISTS (SELECT 1 FROM pi_call_row" \
	" INDEXED BY pi_call_event WHERE process = ?1 AND args = ?2 AND instance = l.instance AND " SQL_IS_EVENT_WAIT ")" \
	" ORDER BY wait_seq DESC, instance DESC"
#define COPYING_LISTENER "event_listener (instance, name, key, prefix, wait_seq)"
#define LAST_RUN "(SELECT max(seq) FROM program_run WHERE program = ?1)"

#define OPERATING_STATEMENTS(X) \
	X(STATEMENT_LABEL_PUT, "INSERT INTO instance_label (instance, name, value) VALUES (?1, ?2, ?3)" \
	  " ON CONFLICT (instance, name) DO UPDATE SET value = ?3 WHERE value <> ?3") \
	X(STATEMENT_LABEL_DELETE, "DELETE FROM instance_label WHERE instance = ?1 AND name = ?2") \
	X(STATEMENT_LABELS, "SELECT name, value FROM instance_label WHERE instance = ?1 ORDER BY name") \
	X(STATEMENT_DEADLINE_PUT, "INSERT OR REPLACE INTO instance_deadline (instance, " ROW_NAMES(DEADLINE_COLUMNS) ")" \
	  " VALUES (?, " ROW_MARKS(DEADLINE_COLUMNS) ")") \
	X(STATEMENT_DEADLINE_READ, "SELECT " ROW_NAMES(DEADLINE_COLUMNS) " FROM instance_deadline WHERE instance = ?1") \
	X(STATEMENT_RANGE_LABELS, "DELETE FROM instance_label WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_RANGE_DEADLINES, "DELETE FROM instance_deadline WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_INSTANCE_REPLACE, "UPDATE pi_instance SET version = ?2, args = ?3, due_ms = ?4 WHERE id = ?1") \
	X(STATEMENT_DATE_PUT, "INSERT OR IGNORE INTO instance_date VALUES (?1, ?2, ?3)") \
	X(STATEMENT_DATE_READ, "SELECT 1 FROM instance_date WHERE instance = ?1 AND due_ms = ?2 AND ref = ?3") \
	X(STATEMENT_DATES_PASSED, "DELETE FROM instance_date WHERE instance = ?1 AND due_ms <= ?2") \
	X(STATEMENT_RANGE_DATES, "DELETE FROM instance_date WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_RANGE_FORKS, "DELETE FROM instance_fork WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_FORK_PUT, "INSERT INTO instance_fork (instance, origin) VALUES (?1, ?2)") \
	X(STATEMENT_FORK_OF_LINE, SQL_FORKS_OF_LINE("?1") " ORDER BY 1 LIMIT 1") \
	X(STATEMENT_FORK_IN_FORCE, \
	  "WITH RECURSIVE line(member) AS (SELECT id FROM pi_instance WHERE id = ?1 AND " SQL_HAS_GIVEN_UP \
	  " UNION SELECT id FROM line CROSS JOIN instance_parent ON instance = member AND started" \
	  " CROSS JOIN pi_instance ON id = parent AND " SQL_HAS_GIVEN_UP ")," \
	  " family(root, member, descends) AS (SELECT member, member, 1 FROM line" \
	  " UNION SELECT root, CASE origin WHEN member THEN instance ELSE origin END, descends AND origin = member" \
	  " FROM family CROSS JOIN instance_fork ON origin = member OR instance = member)" \
	  " SELECT id FROM family CROSS JOIN pi_instance ON id = member" \
	  " WHERE state IN ('running', 'paused', 'completed') AND (descends OR EXISTS (" \
	  "SELECT 1 FROM pi_history WHERE instance = member AND kind IN ('forked', 'retried') AND seq > (" \
	  "SELECT seq FROM pi_history WHERE instance = root" \
	  " AND kind IN ('failed', 'cancelled', 'terminated', 'no_result', 'runaway', 'overflow')" \
	  " ORDER BY seq DESC LIMIT 1))) ORDER BY id LIMIT 1") \
	X(STATEMENT_FAILED_DESCENDANTS, \
	  "WITH RECURSIVE line(member) AS (SELECT ?1" \
	  " UNION SELECT instance FROM line JOIN instance_parent ON parent = member AND started)" \
	  " SELECT id FROM line CROSS JOIN pi_instance ON id = member" \
	  " WHERE id <> ?1 AND key IS NOT NULL AND " SQL_HAS_GIVEN_UP " ORDER BY id") \
	X(STATEMENT_INCOMPLETE_DESCENDANTS, \
	  "WITH RECURSIVE line(member) AS (SELECT ?1 UNION SELECT id FROM line" \
	  " CROSS JOIN instance_parent ON parent = member AND started AND NOT detached AND (member <> ?1 OR ref >= ?2)" \
	  " CROSS JOIN pi_instance ON id = instance AND state <> 'completed')" \
	  " SELECT member FROM line WHERE member <> ?1 ORDER BY 1") \
	X(STATEMENT_HAS_CLEANED_UP, "SELECT 1 FROM pi_history WHERE instance = ?1" \
	  " AND (kind = 'cancel_raised' OR (kind = 'call' AND instr(detail, ',\"purpose\":'))) LIMIT 1") \
	X(STATEMENT_FORK_EVENTS, "SELECT " ROW_NAMES(FORK_EVENT_COLUMNS) " FROM pi_history WHERE instance = ?1 AND seq >= ?2" \
	  " AND (kind IN ('begin', 'cancel_raised') OR (ref BETWEEN ?3 AND ?4" \
	  " AND kind IN ('restarted', 'call', 'return', 'call_failed', 'call_cancelled'))) ORDER BY seq") \
	X(STATEMENT_QUEUE_LIMIT_PUT, "INSERT OR REPLACE INTO queue_limit (is_prefix, name, concurrency) VALUES (?1, ?2, ?3)") \
	X(STATEMENT_QUEUE_LIMIT_DELETE, "DELETE FROM queue_limit WHERE is_prefix = ?1 AND name = ?2") \
	X(STATEMENT_QUEUE_LIMIT_BELOW, \
	  "SELECT name, concurrency FROM queue_limit WHERE is_prefix = ?1 AND name <= ?2 ORDER BY name DESC LIMIT 1") \
	X(STATEMENT_PAUSED_PROCESSES, "SELECT name FROM paused_process ORDER BY name") \
	X(STATEMENT_PROCESS_PAUSE, "INSERT INTO paused_process (name, paused_ms) VALUES (?1, ?2)") \
	X(STATEMENT_PROCESS_RESUME, "DELETE FROM paused_process WHERE name = ?1") \
	X(STATEMENT_QUEUE_LIMIT_COUNT, "SELECT count(*) FROM queue_limit") \
	X(STATEMENT_QUEUE_LIMIT_COUNT_IN, "SELECT count(*) FROM queue_limit AS q LEFT JOIN namespace AS n" \
	  " ON n.name = substr(q.name, 1, instr(q.name, '~') - 1) WHERE coalesce(n.name || '~', '') = ?1") \
	X(STATEMENT_QUEUE_FRONT, "SELECT instance FROM queue_entry WHERE queue = ?1 ORDER BY position LIMIT ?2") \
	X(STATEMENT_QUEUE_FROM, "SELECT queue FROM queue_entry WHERE queue >= ?1 ORDER BY queue LIMIT 1") \
	X(STATEMENT_QUEUE_PLACE, "INSERT OR REPLACE INTO queue_entry (instance, queue, position) VALUES (?1, ?2, ?3)") \
	X(STATEMENT_QUEUE_POSITION, "SELECT position FROM queue_entry WHERE instance = ?1") \
	X(STATEMENT_QUEUE_COUNT, "SELECT count(*) FROM queue_entry WHERE queue = ?1 AND position < ?2") \
	X(STATEMENT_QUEUE_NEXT, "SELECT instance FROM queue_entry WHERE queue = ?1 AND position >= ?2 AND position < ?3" \
	  " ORDER BY position LIMIT 1") \
	X(STATEMENT_QUEUE_LAST, "SELECT instance FROM queue_entry WHERE queue = ?1 ORDER BY position DESC LIMIT 1") \
	X(STATEMENT_QUEUE_OLDER, "SELECT instance FROM queue_entry INDEXED BY queue_entry_order" \
	  " WHERE queue = ?1 AND instance < ?2 AND position < ?3 ORDER BY position DESC LIMIT 1") \
	X(STATEMENT_QUEUE_ANCESTOR, WITH_ANCESTORS \
	  " SELECT max(id) FROM up CROSS JOIN queue_entry NOT INDEXED ON instance = id WHERE queue = ?1 AND id <> ?3") \
	X(STATEMENT_IS_ANCESTOR, WITH_ANCESTORS \
	  " SELECT 1 FROM up CROSS JOIN pi_instance USING (id) WHERE id = ?1 AND finished_ms IS NULL") \
	X(STATEMENT_QUEUE_RATE, "SELECT iif(sum(starts) >= ?4, min(time_ms), 0) FROM rate_value_window" \
	  " INDEXED BY rate_value_window_queue WHERE process = ?1 AND " SQL_IS_RATE_OF_QUEUE " AND value = ?2 AND time_ms > ?3") \
	X(STATEMENT_QUEUE_NEWER, "SELECT instance FROM queue_entry INDEXED BY queue_entry_order" \
	  " WHERE queue = ?1 AND instance > ?2 ORDER BY position DESC LIMIT 1") \
	X(STATEMENT_QUEUE_COMPLETED, "SELECT id FROM pi_instance INDEXED BY pi_instance_queue" \
	  " WHERE queue = ?1 AND id > ?2 AND state = 'completed' ORDER BY id LIMIT 1") \
	X(STATEMENT_BACKLOGS, "SELECT process, phase = 'queued', count(*) FROM pi_instance INDEXED BY pi_instance_waiting" \
	  " WHERE " SQL_INSTANCE_WAITS " GROUP BY process, phase ORDER BY process, phase") \
	X(STATEMENT_INSTANCE_SET_QUEUE, "UPDATE pi_instance SET queue = ?2 WHERE id = ?1") \
	X(STATEMENT_REPLACED_PUT, "INSERT OR IGNORE INTO replaced_instance VALUES (?1, ?2)") \
	X(STATEMENT_REPLACED_READ, "SELECT successor FROM replaced_instance WHERE instance = ?1") \
	X(STATEMENT_REPLACED_OLDER, "INSERT OR IGNORE INTO replaced_instance SELECT id, ?2 FROM pi_instance" \
	  " INDEXED BY pi_instance_queue WHERE queue = ?1 AND id < ?2 AND state <> 'expired' AND id > coalesce((" \
	  "SELECT id FROM pi_instance INDEXED BY pi_instance_queue CROSS JOIN replaced_instance ON instance = id" \
	  " WHERE queue = ?1 AND id < ?2 AND successor > id ORDER BY id DESC LIMIT 1), 0)") \
	X(STATEMENT_RANGE_REPLACED, "DELETE FROM replaced_instance WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_DISPLACED_PUT, "INSERT INTO displaced_start VALUES (?1, coalesce(iif(?2," \
	  " (SELECT max(seq) + 1 FROM displaced_start WHERE instance = ?1)," \
	  " (SELECT min(seq) - 1 FROM displaced_start WHERE instance = ?1)), 0), ?3, ?4, ?5)") \
	X(STATEMENT_DISPLACED_LAST, "SELECT seq, version, args, types FROM displaced_start WHERE instance = ?1" \
	  " ORDER BY seq DESC LIMIT 1") \
	X(STATEMENT_DISPLACED_DELETE, "DELETE FROM displaced_start WHERE instance = ?1 AND seq >= ?2") \
	X(STATEMENT_EVENT_WAITS, "SELECT c.instance FROM (SELECT instance FROM pi_call_row INDEXED BY pi_call_event" \
	  " WHERE process = ?1 AND args = ?2 AND " SQL_IS_EVENT_WAIT ") AS c CROSS JOIN pi_instance AS i ON i.id = c.instance" \
	  " WHERE substr(i.process, 1, instr(i.process, '~')) = ?3 ORDER BY c.instance LIMIT ?4") \
	X(STATEMENT_LISTENER_PUT, "INSERT OR REPLACE INTO " COPYING_LISTENER " VALUES (?1, ?2, ?3, ?4, ?5)") \
	X(STATEMENT_LISTENER_MISSED, "SELECT 1 FROM event_listener WHERE instance = ?1 AND name = ?2 AND key = ?3" \
	  " AND wait_seq = 0") \
	X(STATEMENT_LISTENERS_IDLE, IDLE_LISTENERS " LIMIT ?4") \
	X(STATEMENT_LISTENERS_MISS, "UPDATE event_listener SET wait_seq = 0 WHERE name = ?1 AND key = ?2" \
	  " AND instance IN (" IDLE_LISTENERS " LIMIT -1 OFFSET ?4)") \
	X(STATEMENT_LISTENERS_RESTORE, "INSERT OR IGNORE INTO " COPYING_LISTENER " SELECT instance, process, args, ?3, ?4" \
	  " FROM pi_call WHERE instance = ?1 AND ref >= ?2 AND kind = 'signal' AND args <> ?5 AND " SQL_IS_EVENT("process")) \
	X(STATEMENT_LISTENERS_MOVE, "UPDATE event_listener SET instance = ?2 WHERE instance = ?1") \
	X(STATEMENT_RANGE_LISTENERS, "DELETE FROM event_listener WHERE instance BETWEEN ?1 AND ?2") \
	X(STATEMENT_KEPT_EVENTS_DELETE, "DELETE FROM signal WHERE instance = ?1 AND " SQL_IS_EVENT("name")) \
	X(STATEMENT_SUBSCRIBER_PUT, "INSERT OR REPLACE INTO event_subscriber VALUES (?1, ?2, ?3, 0)") \
	X(STATEMENT_SUBSCRIBERS_DROP, "UPDATE event_subscriber SET dropped = 1 WHERE program = ?1" \
	  " AND (program_run <> ?2 OR ?2 = '')") \
	X(STATEMENT_SUBSCRIBER_DROPPED, "SELECT 1 FROM event_subscriber WHERE process = ?1 AND dropped") \
	X(STATEMENT_PROGRAM_RUN_PUT, "INSERT OR REPLACE INTO program_run SELECT ?1, ?2, coalesce(max(seq), 0) + 1" \
	  " FROM program_run WHERE program = ?1 AND run <> ?2") \
	X(STATEMENT_PROGRAM_RUNS_TRIM, "DELETE FROM program_run WHERE program = ?1 AND seq <= " LAST_RUN " - ?2") \
	X(STATEMENT_PROGRAM_RUN_OLD, "SELECT 1 FROM program_run WHERE program = ?1 AND run = ?2 AND seq < " LAST_RUN) \
	X(STATEMENT_SIGNAL_BATCH, "SELECT seq, length(CAST(value AS BLOB)) FROM signal" \
	  " WHERE instance = ?1 AND name = ?2 AND key = ?3 ORDER BY seq") \
	X(STATEMENT_ACTIVITY_ADD, "INSERT INTO workflow_activity VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)" \
	  " ON CONFLICT (minute_ms, process) DO UPDATE SET started = started + ?3, retried = retried + ?4," \
	  " completed = completed + ?5, failed = failed + ?6, cancelled = cancelled + ?7, total_ms = total_ms + ?8," \
	  " longest_ms = max(longest_ms, ?9)") \
	X(STATEMENT_ACTIVITY_EXPIRE, "DELETE FROM workflow_activity WHERE minute_ms < ?1")
/* clang-format on */

#endif
