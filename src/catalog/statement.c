#include "catalog/statement.h"

#include "base/memory.h"
#include "catalog/file/guard.h"
#include "catalog/tables/access.h"
#include "catalog/tables/chunks.h"
#include "catalog/tables/code.h"
#include "catalog/tables/forks.h"
#include "catalog/tables/idempotency.h"
#include "catalog/tables/images.h"
#include "catalog/tables/instance_options.h"
#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/jobs/job_rollouts.h"
#include "catalog/tables/jobs/job_schedules.h"
#include "catalog/tables/pending.h"
#include "catalog/tables/requests.h"
#include "catalog/tables/secrets.h"
#include "records/part.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define CHECKPOINT(column) "(SELECT " column " FROM pi_checkpoint WHERE instance = ?1)"
#define OPEN_AT_CHECKPOINT "(SELECT value FROM json_each(" CHECKPOINT("open_refs") "))"
#define CALLS_SINCE_CHECKPOINT \
	"SELECT " ROW_NAMES(CALL_COLUMNS) " FROM pi_call WHERE instance = ?1 AND ref IN " OPEN_AT_CHECKPOINT " UNION ALL " \
	"SELECT " ROW_NAMES(CALL_COLUMNS) " FROM pi_call WHERE instance = ?1 AND ref > coalesce(" CHECKPOINT("last_ref") ", 0)"
#define HISTORY_UP_TO(seq) " FROM pi_history WHERE instance = ?1 AND seq <= " seq " AND kind <> 'start'"
#define IN_RANGE(table) " FROM " table " WHERE instance BETWEEN ?1 AND ?2"
#define COUNT_IN_RANGE(table) "(SELECT count(*) FROM (SELECT 1" IN_RANGE(table) " LIMIT ?3))"
#define CALL_ROW_UPDATE_COLUMNS(FIRST, NEXT) CALL_UPDATE_COLUMNS(FIRST, NEXT) CALL_SHARING_COLUMNS(NEXT, NEXT)
#define CHANGE_ROW "(?, ?, ?, ?, ?, ?, ?)"
#define TWICE(rows) rows ", " rows
#define NEWEST_IDEMPOTENCY_KEY "(SELECT max(id) FROM idempotency_key)"

/* Whatever gives several rows has a total order. */
static const char *const texts[STATEMENT_COUNT] = {
	[STATEMENT_BEGIN] = "BEGIN IMMEDIATE",
	[STATEMENT_COMMIT] = "COMMIT",
	[STATEMENT_PROBE] = "SELECT 1 FROM meta LIMIT 1",
	[STATEMENT_META_GET] = "SELECT value FROM meta WHERE key = ?1",
	[STATEMENT_META_SET] = "INSERT OR REPLACE INTO meta (key, value) VALUES (?1, ?2)",
	[STATEMENT_SETTING_SET] = "INSERT OR REPLACE INTO setting (name, value) VALUES (?1, ?2)",
	[STATEMENT_SETTINGS] = "SELECT name, value FROM setting ORDER BY name",
	[STATEMENT_UNIT_INSERT] = "INSERT INTO unit (id, files, attachments, registered_ms, by_admin)"
	                          " VALUES (?1, ?2, ?3, ?4, " SQL_BY_ADMIN_OF("?5") ")",
	[STATEMENT_UNITS] = "SELECT id, files, attachments, " SQL_REGISTRAR " FROM unit ORDER BY id",
	[STATEMENT_UNIT_READ] = "SELECT id, files, attachments, " SQL_REGISTRAR " FROM unit WHERE ?1 > 0 ORDER BY id LIMIT 1 OFFSET ?1 - 1",
	[STATEMENT_FILE_INSERT] = "INSERT INTO file (hash, executable, content) VALUES (?1, ?2, ?3)"
				  " ON CONFLICT (hash) DO NOTHING",
	[STATEMENT_FILE_READ] = "SELECT executable, content FROM file WHERE hash = ?1"
				" UNION ALL SELECT 0, content FROM private_file WHERE hash = ?1",
	[STATEMENT_PROCESS_INSERT] = "INSERT INTO process" ROW_INSERT(PROCESS_COLUMNS),
	/* OR FAIL spares SQLite the journal with which it could undo a part of the statement. */
	[STATEMENT_INSTANCES_INSERT] = "INSERT OR FAIL" INTO_FROM_PENDING("pi_instance", INSTANCE_COLUMNS),
	/* The usual case, which leaves the index on finished_ms alone. */
	[STATEMENT_INSTANCE_SAVE] = "UPDATE pi_instance SET state = iif(state = 'paused', state, ?2), result = ?3, error = ?4,"
				    " step = ?5, failing = ?6, phase = ?9 WHERE id = ?1 AND finished_ms IS NULL",
	[STATEMENT_INSTANCE_PAUSE] = "UPDATE pi_instance SET state = iif(?2, 'paused', 'running') WHERE id = ?1",
	[STATEMENT_INSTANCE_UPDATE] = "UPDATE OR FAIL pi_instance SET state = ?2, result = ?3, error = ?4, step = ?5, failing = ?6,"
				      " finished_ms = ?7, limits = coalesce(?8, limits), phase = ?9 WHERE id = ?1",
	[STATEMENT_INSTANCE_READ] = "SELECT " ROW_NAMES(INSTANCE_COLUMNS) " FROM pi_instance WHERE id = ?1",
	[STATEMENT_INSTANCE_BY_KEY] = "SELECT id, process = ?2 FROM pi_instance WHERE key = ?1",
	[STATEMENT_INSTANCES_OPEN] = "SELECT id FROM pi_instance INDEXED BY pi_instance_finished"
				     " WHERE finished_ms IS NULL AND id > ?1 ORDER BY id LIMIT ?2",
	[STATEMENT_INSTANCES_EXPIRED] = "SELECT id FROM pi_instance INDEXED BY pi_instance_finished"
					" WHERE finished_ms >= " OLDEST_NOT_KEPT " AND finished_ms < ?1 AND" MAY_EXPIRE
					" ORDER BY finished_ms, id",
	[STATEMENT_INSTANCES_FINISHED] = "SELECT count(*) FROM pi_instance INDEXED BY pi_instance_finished"
					 " WHERE finished_ms IS NOT NULL",
	[STATEMENT_INSTANCE_DELETE] = "DELETE FROM pi_instance WHERE id = ?1",
	[STATEMENT_INSTANCE_PARTIAL] = "UPDATE pi_instance SET state = 'expired' WHERE id = ?1",
	/* With this time it is the first that retention deletes. */
	[STATEMENT_INSTANCE_DISCARD] = "UPDATE pi_instance SET key = NULL, finished_ms = 1 WHERE id = ?1",
	[STATEMENT_INSTANCE_DROP_KEY] = "UPDATE pi_instance SET key = NULL WHERE id = ?1",
	[STATEMENT_INSTANCE_SET_KEY] = "UPDATE pi_instance SET key = ?2 WHERE id = ?1",
	/* The events that a failed instance keeps come after its end, and do not count. */
	[STATEMENT_LAST_EVENT] = "SELECT kind, detail FROM pi_history WHERE instance = ?1 AND kind <> 'signal'"
				 " AND (kind = 'key_released' OR NOT ?2) ORDER BY seq DESC LIMIT 1",
	OPERATING_STATEMENTS(CODE_STATEMENT_TEXT)
	EVENT_STATEMENTS(CODE_STATEMENT_TEXT)
	CALL_QUEUE_STATEMENTS(CODE_STATEMENT_TEXT)
	BACKUP_STATEMENTS(CODE_STATEMENT_TEXT)
	STORED_FILE_STATEMENTS(CODE_STATEMENT_TEXT)
	PROBLEM_STATEMENTS(CODE_STATEMENT_TEXT)
	RETENTION_STATEMENTS(CODE_STATEMENT_TEXT)
	UNPUBLISHED_STATEMENTS(CODE_STATEMENT_TEXT)
	VALUE_TYPES_STATEMENTS(CODE_STATEMENT_TEXT)
	CALL_VALUE_STATEMENTS(CODE_STATEMENT_TEXT)
	HELD_STATEMENTS(CODE_STATEMENT_TEXT)
	NAMESPACE_STATEMENTS(CODE_STATEMENT_TEXT)
	REMEMBERED_KEY_STATEMENTS(CODE_STATEMENT_TEXT)
	[STATEMENT_QUEUE_JOIN] = "INSERT INTO queue_entry (instance, queue, position) VALUES (?1, ?2, ?3)",
	[STATEMENT_QUEUE_LEAVE] = "DELETE FROM queue_entry WHERE instance = ?1",
	[STATEMENT_QUEUE_FIRST] = "SELECT instance FROM queue_entry WHERE queue = ?1 ORDER BY position LIMIT 1",
	[STATEMENT_RANGE_COUNT] = "SELECT " COUNT_IN_RANGE("request") ", " COUNT_IN_RANGE("pi_call_row") ", "
				  COUNT_IN_RANGE("pi_history") ", " COUNT_IN_RANGE("signal") ", " COUNT_IN_RANGE("pi_checkpoint") ", "
				  COUNT_IN_RANGE("stream") ", " COUNT_IN_RANGE("stream_chunk") ", "
				  COUNT_IN_RANGE("stream_writer") ", " COUNT_IN_RANGE("file_owner") ", "
				  COUNT_IN_RANGE("instance_parent") ", " COUNT_IN_RANGE("published") ", "
				  COUNT_IN_RANGE("pi_usage") ", " COUNT_IN_RANGE("step_result") ", " COUNT_IN_RANGE("value_types"),
	CODE_STATEMENTS(CODE_STATEMENT_TEXT)
	[STATEMENT_RANGE_CALLS] = "DELETE" IN_RANGE("pi_call_row"),
	[STATEMENT_RANGE_HISTORY] = "DELETE" IN_RANGE("pi_history"),
	[STATEMENT_RANGE_SIGNALS] = "DELETE" IN_RANGE("signal"),
	[STATEMENT_RANGE_CHECKPOINTS] = "DELETE" IN_RANGE("pi_checkpoint"),
	[STATEMENT_RANGE_INSTANCES] = "DELETE FROM pi_instance WHERE id BETWEEN ?1 AND ?2",
	/* A row keeps its place in the table. Without the WHERE, the parser would take ON for a part of a join. */
	[STATEMENT_CALLS_PUT] = "INSERT OR FAIL" INTO_FROM_PENDING("pi_call_row", CALL_ROW_COLUMNS) " WHERE true"
				ROW_UPSERT(CALL_ROW_UPDATE_COLUMNS),
	[STATEMENT_CALL_USED] = "UPDATE pi_call_row SET attempt = ?3 WHERE instance = ?1 AND ref = ?2 AND attempt < ?3"
				" AND state IN ('failed', 'cancelled')",
	[STATEMENT_CALLS_BY_REF] = CALLS_SINCE_CHECKPOINT " ORDER BY ref",
	[STATEMENT_CALLS_BY_STEP] = "SELECT * FROM (" CALLS_SINCE_CHECKPOINT ") WHERE step > 0 ORDER BY step, ref",
	[STATEMENT_CALLS_ALL_BY_STEP] = "SELECT " ROW_NAMES(CALL_COLUMNS) " FROM pi_call"
					" WHERE instance = ?1 AND step > 0 ORDER BY step, ref",
	[STATEMENT_CALLS_ALL_BY_REF] = "SELECT " ROW_NAMES(CALL_COLUMNS) " FROM pi_call WHERE instance = ?1 ORDER BY ref",
	[STATEMENT_CHECKPOINT_OMITS] = "SELECT 1 FROM pi_checkpoint WHERE instance = ?1 AND last_ref > json_array_length(open_refs)",
	[STATEMENT_CALLS_DELETE] = "DELETE FROM pi_call_row WHERE instance = ?1 AND ref <= (SELECT max(ref) FROM"
				   " (SELECT ref FROM pi_call WHERE instance = ?1 ORDER BY ref LIMIT ?2))",
	[STATEMENT_HISTORY_APPEND] = "INSERT OR FAIL" INTO_FROM_PENDING("pi_history", HISTORY_COLUMNS),
	[STATEMENT_ENDED_BY_LIMITS] = "SELECT kind IN ('runaway', 'overflow') FROM pi_history WHERE instance = ?1"
				      " AND kind <> 'signal' ORDER BY seq DESC LIMIT 1",
	[STATEMENT_HISTORY_DELETE] = "DELETE FROM pi_history WHERE instance = ?1 AND seq <= (SELECT max(seq) FROM"
				     " (SELECT seq FROM pi_history WHERE instance = ?1 ORDER BY seq LIMIT ?2))",
	[STATEMENT_CHECKPOINT_PUT] = "INSERT OR REPLACE INTO pi_checkpoint (instance, step, last_ref, open_refs, seq, state, oldest_ms)"
				     " VALUES (?1, ?2, ?3, ?4, ?5, ?6, (SELECT time_ms" HISTORY_UP_TO("?5") " ORDER BY seq LIMIT 1))",
	[STATEMENT_CHECKPOINT_READ] = "SELECT step, state FROM pi_checkpoint WHERE instance = ?1",
	[STATEMENT_CHECKPOINT_DELETE] = "DELETE FROM pi_checkpoint WHERE instance = ?1 AND ?2 > 0",
	[STATEMENT_CHECKPOINT_EXPIRED] = "SELECT instance FROM pi_checkpoint WHERE oldest_ms < ?1 ORDER BY oldest_ms, instance LIMIT 1",
	[STATEMENT_CHECKPOINT_ADVANCE] = "UPDATE pi_checkpoint SET oldest_ms = (SELECT time_ms" HISTORY_UP_TO("pi_checkpoint.seq")
					 " ORDER BY seq LIMIT 1) WHERE instance = ?1",
	[STATEMENT_HISTORY_EXPIRED] = "SELECT max(seq), max(ref) FROM (SELECT seq, ref, time_ms" HISTORY_UP_TO(CHECKPOINT("seq"))
				      " ORDER BY seq LIMIT ?3) WHERE time_ms < ?2",
	[STATEMENT_HISTORY_TRIM] = "DELETE" HISTORY_UP_TO("?2"),
	[STATEMENT_CALLS_TRIM] = "DELETE FROM pi_call_row WHERE instance = ?1 AND ref <= min(?2, " CHECKPOINT("last_ref") ")"
				 " AND returned_ms < ?3 AND ref NOT IN " OPEN_AT_CHECKPOINT,
	[STATEMENT_TIMER_INSERT] = "INSERT OR REPLACE INTO timer" ROW_INSERT(TIMER_COLUMNS),
	[STATEMENT_TIMER_DELETE] = "DELETE FROM timer WHERE due_ms = ?1 AND instance = ?2 AND ref = ?3",
	[STATEMENT_TIMER_NEXT] = "SELECT due_ms FROM timer ORDER BY due_ms LIMIT 1",
	[STATEMENT_TIMERS_DUE] = "SELECT " ROW_NAMES(TIMER_COLUMNS) " FROM timer WHERE due_ms <= ?1"
				 " ORDER BY due_ms, instance, ref LIMIT ?2",
	[STATEMENT_SIGNAL_PUSH] = "INSERT INTO signal (instance, name, key, seq, value) VALUES (?1, ?2, ?3, ?4, ?5)",
	[STATEMENT_SIGNAL_FIRST] = "SELECT seq, value FROM signal WHERE instance = ?1 AND name = ?2 AND key = ?3"
				   " ORDER BY seq LIMIT 1",
	[STATEMENT_SIGNAL_DELETE] = "DELETE FROM signal WHERE instance = ?1 AND name = ?2 AND key = ?3 AND seq = ?4",
	[STATEMENT_SIGNALS_DELETE] = "DELETE FROM signal WHERE instance = ?1 AND (name, key, seq) <= (SELECT name, key, seq FROM"
				     " (SELECT name, key, seq FROM signal WHERE instance = ?1 ORDER BY name, key, seq LIMIT ?2)"
				     " ORDER BY name DESC, key DESC, seq DESC LIMIT 1)",
	[STATEMENT_RATE_ADD] = "INSERT INTO rate_window (process, time_ms, starts) VALUES (?1, ?2, 1)"
			       " ON CONFLICT (process, time_ms) DO UPDATE SET starts = starts + 1",
	[STATEMENT_RATE_EXPIRE] = "DELETE FROM rate_window WHERE process = ?1 AND time_ms IN (SELECT time_ms FROM rate_window"
				  " WHERE process = ?1 AND time_ms <= ?2 ORDER BY time_ms LIMIT 2)",
	[STATEMENT_RATE_STARTS] = "SELECT time_ms, starts FROM rate_window WHERE process = ?1 AND time_ms > ?2 ORDER BY time_ms",
	[STATEMENT_VALUE_RATE_ADD] = "INSERT INTO rate_value_window (process, time_ms, value, starts) VALUES (?1, ?2, ?3, 1)"
				     " ON CONFLICT (process, time_ms, value) DO UPDATE SET starts = starts + 1",
	[STATEMENT_VALUE_RATE_EXPIRE] = "DELETE FROM rate_value_window WHERE process = ?1 AND (time_ms, value) IN"
					" (SELECT time_ms, value FROM rate_value_window WHERE process = ?1 AND time_ms <= ?2"
					" ORDER BY time_ms, value LIMIT 2)",
	[STATEMENT_VALUE_RATE_STARTS] = "SELECT time_ms, starts, value FROM rate_value_window WHERE process = ?1 AND time_ms > ?2"
					" ORDER BY time_ms, value",
	[STATEMENT_IMAGE_PUT] = "INSERT OR REPLACE INTO image" ROW_INSERT(IMAGE_COLUMNS),
	[STATEMENT_IMAGE_DELETE] = "DELETE FROM image WHERE name = ?1",
	[STATEMENT_IMAGES] = "SELECT " ROW_NAMES(IMAGE_COLUMNS) " FROM image ORDER BY name",
	[STATEMENT_SECRET_PUT] = "INSERT OR REPLACE INTO secret" ROW_INSERT(SECRET_COLUMNS),
	[STATEMENT_SECRET_ORIGIN] = "SELECT version, created_ms FROM secret WHERE name = ?1",
	[STATEMENT_SECRET_DELETE] = "DELETE FROM secret WHERE name = ?1",
	[STATEMENT_SECRETS] = "SELECT " ROW_NAMES(SECRET_COLUMNS) " FROM secret ORDER BY name",
	[STATEMENT_SECRET_ENVELOPE_NEXT] = "SELECT name, envelope FROM secret WHERE name > ?1 AND substr(envelope, 2, 8) <> ?2"
					  " ORDER BY name LIMIT 1",
	[STATEMENT_SECRET_ENVELOPE_SET] = "UPDATE secret SET envelope = ?3 WHERE name = ?1 AND substr(envelope, 1, length(?2)) = ?2",
	[STATEMENT_TOKEN_ENVELOPE_NEXT] = "SELECT name, envelope FROM token WHERE name > ?1 AND substr(envelope, 2, 8) <> ?2"
					  " ORDER BY name LIMIT 1",
	[STATEMENT_TOKEN_ENVELOPE_SET] = "UPDATE token SET envelope = ?3 WHERE name = ?1 AND substr(envelope, 1, length(?2)) = ?2",
	[STATEMENT_SESSION_PUT] = "INSERT OR REPLACE INTO session" ROW_INSERT(SESSION_COLUMNS),
	[STATEMENT_SESSION_DELETE] = "DELETE FROM session WHERE id = ?1",
	[STATEMENT_SESSIONS] = "SELECT " ROW_NAMES(SESSION_COLUMNS) " FROM session ORDER BY id",
	[STATEMENT_IDEMPOTENCY_READ] = "SELECT " ROW_NAMES(IDEMPOTENCY_COLUMNS) " FROM idempotency_key WHERE key = ?1",
	[STATEMENT_IDEMPOTENCY_INSERT] = "INSERT INTO idempotency_key" ROW_INSERT(IDEMPOTENCY_COLUMNS),
	[STATEMENT_IDEMPOTENCY_EXPIRE] = "DELETE FROM idempotency_key WHERE id IN (SELECT id FROM idempotency_key ORDER BY id LIMIT 2)"
					 " AND (created_ms < ?1 OR id <= " NEWEST_IDEMPOTENCY_KEY " - ?2)",
	[STATEMENT_IDEMPOTENCY_TRIM] = "DELETE FROM idempotency_key WHERE id = " NEWEST_IDEMPOTENCY_KEY " - ?1 AND key GLOB '*.generated'",
	[STATEMENT_IDEMPOTENCY_PURGE] = "DELETE FROM idempotency_key WHERE id IN (SELECT id FROM idempotency_key"
					" WHERE id <= " NEWEST_IDEMPOTENCY_KEY " - ?1 ORDER BY id LIMIT 1024)",
	[STATEMENT_TOKENS] = "SELECT " ROW_NAMES(TOKEN_COLUMNS) " FROM token ORDER BY name",
	[STATEMENT_TOKEN_INSERT] = "INSERT INTO token" ROW_INSERT(TOKEN_COLUMNS),
	[STATEMENT_TOKEN_DELETE] = "DELETE FROM token WHERE name = ?1",
	[STATEMENT_TOKENS_EXPIRE] = "DELETE FROM token WHERE expires_ms <= ?1",
	ACCESS_STATEMENTS(CODE_STATEMENT_TEXT)
	CHUNK_STATEMENTS(CODE_STATEMENT_TEXT)
	ELECTION_STATEMENTS(CODE_STATEMENT_TEXT)
	[STATEMENT_NODE_PUT] = "INSERT INTO node (id, " ROW_NAMES(NODE_PUT_COLUMNS) ") VALUES (?, " ROW_MARKS(NODE_PUT_COLUMNS) ")"
			       ROW_UPSERT(NODE_PUT_COLUMNS),
	[STATEMENT_NODE_DELETE] = "DELETE FROM node WHERE id = ?1",
	[STATEMENT_NODE_ELIGIBLE] = "UPDATE node SET eligible = ?2 WHERE id = ?1",
	[STATEMENT_NODE_DRAIN] = "UPDATE node SET drain = ?2, drain_until_ms = ?3, drain_awaits_people = ?4 WHERE id = ?1",
	[STATEMENT_KEY_READ] = "SELECT " ROW_NAMES(KEY_COLUMNS) " FROM kv WHERE key = ?1",
	[STATEMENT_KEY_STAT] = "SELECT " ROW_NAMES(KEY_STAT_COLUMNS) " FROM kv WHERE key = ?1",
	/* REPLACE would move the row, and so write the index too. */
	[STATEMENT_KEY_PUT] = "INSERT OR FAIL INTO kv (" ROW_NAMES(KEY_COLUMNS) ") VALUES (?1, ?2, ?3, ?4, ?5)"
			      " ON CONFLICT (key) DO UPDATE SET value = ?2, version = ?3, lease = ?4, created = ?5",
	[STATEMENT_KEY_UPSERT] = "INSERT OR FAIL INTO kv (" ROW_NAMES(KEY_COLUMNS) ") VALUES (?1, ?2, ?3, ?4, ?5)"
				 " ON CONFLICT (key) DO UPDATE SET value = ?2, version = ?3, lease = ?4,"
				 " created = note_stored(created, lease)",
	[STATEMENT_KEY_DELETE] = "DELETE FROM kv WHERE key = ?1",
	[STATEMENT_KEYS] = "SELECT " ROW_NAMES(KEY_COLUMNS) " FROM kv WHERE key >= ?1 ORDER BY key",
	[STATEMENT_CHANGE_APPEND] = "INSERT INTO kv_change (" ROW_NAMES(KEY_COLUMNS) ", seq, bytes)"
				    " VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)",
	/* OR FAIL needs no statement journal. */
	[STATEMENT_CHANGES_APPEND] = "INSERT OR FAIL INTO kv_change (" ROW_NAMES(KEY_COLUMNS) ", seq, bytes)"
				     " VALUES " TWICE(TWICE(TWICE(TWICE(TWICE(CHANGE_ROW))))),
	[STATEMENT_CHANGES] = "SELECT " ROW_NAMES(KEY_COLUMNS) ", seq, bytes FROM kv_change WHERE seq >= ?1 ORDER BY seq",
	/* The client chooses the version of a renewal, so its change may be at any later one. */
	[STATEMENT_LAST_VERSIONS] = "SELECT key, iif(instr(key, '" RENEWAL_KEY "'), 0x7fffffffffffffff, version) FROM kv"
				    " WHERE key >= ?1 UNION ALL SELECT key, version FROM kv_change"
				    " WHERE value IS NULL AND key >= ?1 ORDER BY key",
	[STATEMENT_CHANGE_SIZES] = "SELECT " ROW_NAMES(CHANGE_SIZE_COLUMNS) " FROM kv_change WHERE seq >= ?1 ORDER BY seq",
	[STATEMENT_CHANGE_FIRST] = "SELECT " ROW_NAMES(CHANGE_SIZE_COLUMNS) " FROM kv_change ORDER BY seq LIMIT 1",
	[STATEMENT_CHANGE_LAST] = "SELECT " ROW_NAMES(CHANGE_SIZE_COLUMNS) " FROM kv_change ORDER BY seq DESC LIMIT 1",
	[STATEMENT_CHANGE_VERSION] = "SELECT version FROM kv_change WHERE seq = ?1",
	[STATEMENT_CHANGES_DELETE] = "DELETE FROM kv_change WHERE seq < ?1",
	[STATEMENT_LEASE_PUT] = "INSERT OR REPLACE INTO lease" ROW_INSERT(LEASE_ROW_COLUMNS),
	[STATEMENT_LEASE_END] = "UPDATE lease SET state = 'ending' WHERE id = ?1",
	[STATEMENT_LEASE_DELETE] = "DELETE FROM lease WHERE id = ?1",
	[STATEMENT_LEASES] = "SELECT " ROW_NAMES(LEASE_ROW_COLUMNS) " FROM lease ORDER BY id",
	[STATEMENT_LEASE_OF_OWNER] = "SELECT 1 FROM lease WHERE id = ?1 AND instr(owner, ?2) = 1",
	[STATEMENT_LEASE_KEY_INSERT] = "INSERT OR REPLACE INTO lease_key (lease, key) VALUES (?1, ?2)",
	[STATEMENT_LEASE_KEY_DELETE] = "DELETE FROM lease_key WHERE lease = ?1 AND key = ?2",
	[STATEMENT_LEASE_KEY_FIRST] = "SELECT key FROM lease_key WHERE lease = ?1 ORDER BY key LIMIT 1",
	[STATEMENT_NODES] = "SELECT " ROW_NAMES(NODE_COLUMNS) " FROM node ORDER BY id",
	[STATEMENT_JOB_INSERT] = "INSERT INTO job" ROW_INSERT(JOB_COLUMNS),
	[STATEMENT_JOB_UPDATE] = "UPDATE job" ROW_SET(JOB_UPDATE_COLUMNS) " WHERE id = ?",
	[STATEMENT_JOB_BY_KEY] = "SELECT id, name = ?2 FROM job WHERE key = ?1",
	[STATEMENT_JOB_ARGS] = "SELECT args FROM job WHERE id = ?1 AND args IS NOT NULL",
	[STATEMENT_JOB_VERSION] = "SELECT version, name = ?2 FROM job WHERE key = ?1",
	[STATEMENT_JOB_STATE] = "SELECT state, coalesce(error, '') FROM job WHERE id = ?1",
	[STATEMENT_JOBS_OPEN] = "SELECT " ROW_NAMES(JOB_COLUMNS) " FROM job WHERE finished_ms IS NULL ORDER BY id",
	[STATEMENT_JOBS_EXPIRE] = "DELETE FROM job WHERE id IN (" EXPIRED_JOBS ")",
	[STATEMENT_JOB_EXPIRED] = "SELECT 1 FROM job INDEXED BY job_finished WHERE finished_ms < ?1" JOB_IS_NOT_KEPT " LIMIT 1",
	[STATEMENT_ALLOCATION_PUT] = "INSERT OR REPLACE INTO allocation" ROW_INSERT(ALLOCATION_COLUMNS),
	[STATEMENT_ALLOCATIONS_OPEN] = "SELECT " ROW_NAMES(ALLOCATION_COLUMNS) " FROM allocation WHERE finished_ms IS NULL ORDER BY id",
	[STATEMENT_ALLOCATIONS_EXPIRE] = "DELETE FROM allocation WHERE id IN (SELECT id FROM allocation"
					 " INDEXED BY allocation_finished WHERE finished_ms < ?1 ORDER BY finished_ms, id LIMIT ?2)",
	[STATEMENT_ALLOCATION_EXPIRED] = "SELECT 1 FROM allocation INDEXED BY allocation_finished WHERE finished_ms < ?1 LIMIT 1",
	[STATEMENT_TASK_PUT] = "INSERT OR REPLACE INTO job_task" ROW_INSERT(JOB_TASK_COLUMNS),
	[STATEMENT_TASK_DELETE] = "DELETE FROM job_task WHERE job = ?1 AND task = ?2",
	[STATEMENT_TASKS_DELETE] = "DELETE FROM job_task WHERE job = ?1 AND task >= ?2",
	[STATEMENT_ROLLOUT_PUT] = "INSERT OR REPLACE INTO rollout" ROW_INSERT(ROLLOUT_COLUMNS),
	JOB_STATEMENTS(JOB_STATEMENT_TEXT)
	SERVICE_STATEMENTS(JOB_STATEMENT_TEXT)
	NETWORK_STATEMENTS(JOB_STATEMENT_TEXT)
	[STATEMENT_ROLLOUT_DELETE] = "DELETE FROM rollout WHERE job = ?1",
	[STATEMENT_ROLLOUTS] = "SELECT " ROW_NAMES(ROLLOUT_COLUMNS) " FROM rollout ORDER BY job",
	[STATEMENT_JOB_PORT_PUT] = "INSERT OR REPLACE INTO job_port" ROW_INSERT(JOB_PORT_COLUMNS),
	[STATEMENT_JOB_PORTS_DELETE] = "DELETE FROM job_port WHERE job = ?1",
	[STATEMENT_TASKS] = "SELECT " ROW_NAMES(JOB_TASK_COLUMNS) " FROM job_task ORDER BY job, task",
	[STATEMENT_TOPIC_PUT] = "INSERT INTO topic" ROW_INSERT(TOPIC_COLUMNS),
	[STATEMENT_TOPIC_VERSION] = "UPDATE topic SET version = ?2 WHERE id = ?1",
	[STATEMENT_TOPIC_DELETE] = "DELETE FROM topic WHERE id = ?1",
	[STATEMENT_TOPICS] = "SELECT " ROW_NAMES(TOPIC_COLUMNS) " FROM topic ORDER BY id",
	[STATEMENT_PUBLICATION_PUT] = "INSERT INTO publication" ROW_INSERT(PUBLICATION_COLUMNS),
	[STATEMENT_PUBLICATION_DELETE] = "DELETE FROM publication WHERE id = ?1",
	[STATEMENT_PUBLICATIONS] = "SELECT " ROW_NAMES(PUBLICATION_COLUMNS) " FROM publication ORDER BY id",
	[STATEMENT_SUBSCRIPTION_PUT] = "INSERT INTO subscription" ROW_INSERT(SUBSCRIPTION_COLUMNS),
	[STATEMENT_SUBSCRIPTION_DELETE] = "DELETE FROM subscription WHERE id = ?1",
	[STATEMENT_SUBSCRIPTIONS] = "SELECT " ROW_NAMES(SUBSCRIPTION_COLUMNS) " FROM subscription ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_EXECUTOR] = "SELECT * FROM executor WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_JOB] = "SELECT * FROM job WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_ALLOCATION] = "SELECT * FROM allocation WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_TOPIC] = "SELECT * FROM topic WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_PUBLICATION] = "SELECT * FROM publication WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_SUBSCRIPTION] = "SELECT * FROM subscription WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[(int)STATEMENT_ROWS_FIRST + CATALOG_MEMBER] = "SELECT id, name, role, address, datacenter, state, generation, tags FROM node"
						  " WHERE id BETWEEN ?1 AND ?2 ORDER BY id",
	[STATEMENT_PAGES] = "PRAGMA page_count",
	[STATEMENT_FREE_PAGES] = "PRAGMA freelist_count",
	[STATEMENT_VACUUM] = "PRAGMA incremental_vacuum(64)",
};

/* --- result codes ------------------------------------------------------------------------------------------------- */

static int error_code_of(sqlite3 *database, int code)
{
	switch (code & 0xFF) {
	case SQLITE_FULL:
		return ERR_NO_SPACE;
	case SQLITE_IOERR: {
		int cause = database != NULL ? sqlite3_system_errno(database) : 0;
		return cause == ENOSPC || cause == EDQUOT ? ERR_NO_SPACE : ERR_IO;
	}
	case SQLITE_NOTADB:
	case SQLITE_CORRUPT:
	case SQLITE_SCHEMA:
	case SQLITE_ERROR: /* our own SQL does not fit the tables */
		return ERR_CORRUPT;
	case SQLITE_BUSY:
		return ERR_BUSY;
	case SQLITE_CONSTRAINT:
		return ERR_EXISTS;
	case SQLITE_TOOBIG:
		return ERR_LIMIT;
	default:
		return ERR_IO;
	}
}

/* SQLite does not record errno for a write that fails during COMMIT, but the WAL's file handle does. */
static int system_errno(sqlite3 *database, int code)
{
	int cause = sqlite3_system_errno(database);
	sqlite3_file *wal = cause == 0 && code == SQLITE_IOERR_WRITE ? sqlite_wal_file(database) : NULL;
	if (wal != NULL)
		wal->pMethods->xFileControl(wal, SQLITE_FCNTL_LAST_ERRNO, &cause);
	return cause;
}

int sqlite_failure(sqlite3 *database, int code, struct error *error, const char *action, const char *path)
{
	int error_code = error_code_of(database, code);
	int cause = database != NULL ? system_errno(database, code) : 0;
	bool system = cause != 0 && ((code & 0xFF) == SQLITE_IOERR || (code & 0xFF) == SQLITE_CANTOPEN);
	bool known = database != NULL && sqlite3_errcode(database) != SQLITE_OK; /* not of a call to one of its files */
	const char *message = known ? sqlite3_errmsg(database) : sqlite3_errstr(code);
	error_set(error, error_code, "cannot %s %s: %s (SQLite code %d)%s%s", action, path, message, code, system ? ": " : "",
	          system ? strerror(cause) : "");
	return error_caused(error, error_code, system ? cause : 0);
}

int sqlite_read_failure(sqlite3 *database, int code, struct error *error, const char *action, const char *path)
{
	int result = sqlite_failure(database, code, error, action, path);
	if (code == SQLITE_IOERR_READ || code == SQLITE_IOERR_SHORT_READ || code == SQLITE_IOERR_CORRUPTFS)
		result = error->code = ERR_CORRUPT;
	return result;
}

int catalog_failure(struct catalog *catalog, int code, const char *action)
{
	assert((code & 0xFF) != SQLITE_MISUSE && (code & 0xFF) != SQLITE_RANGE);
	const char *path = sqlite3_db_filename(catalog->database, "main");
	int error_code = sqlite_failure(catalog->database, code, &catalog->error, action, path != NULL ? path : "catalog");
	if (error_code != ERR_BUSY && error_code != ERR_EXISTS && error_code != ERR_LIMIT)
		catalog->failed = error_code;
	return error_code;
}

int catalog_refuse(struct catalog *catalog, int error_code, const char *text)
{
	return error_set(&catalog->error, error_code, "%s", text);
}

void sqlite_set_up(void)
{
	int code = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
	assert(code == SQLITE_OK || code == SQLITE_MISUSE); /* the latter: SQLite is in use, so it was set up before */
	(void)code;
}

int sqlite_open_file(const char *path, int flags, const char *vfs, sqlite3 **ret_database, struct error *error)
{
	/* Names such as ":memory:" and "file:…" mean something else to SQLite, unless they begin as paths do. */
	char *name = mem_format("%s%s", path[0] == '/' ? "" : "./", path);
	sqlite3 *database = NULL;
	sqlite_set_up();
	int code = sqlite3_open_v2(name, &database, flags | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_PRIVATECACHE, vfs);
	mem_free(name);
	if (code != SQLITE_OK) {
		int result = sqlite_failure(database, code, error, "open", path);
		sqlite3_close(database);
		return result;
	}
	sqlite3_extended_result_codes(database, 1);
	sqlite3_db_config(database, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, NULL); /* see guard.h */
	*ret_database = database;
	return 0;
}

void catalog_note_version(struct catalog *catalog)
{
	sqlite3_file_control(catalog->database, "main", SQLITE_FCNTL_DATA_VERSION, &catalog->data_version);
}

/* --- statements --------------------------------------------------------------------------------------------------- */

/* The pending rows that must be written before a statement runs. */
static enum rows_needed rows_needed(enum statement_id id)
{
	switch (id) {
	case STATEMENT_INSTANCE_READ: /* the callers of these look for a pending row first */
	case STATEMENT_VALUE_COMPARE:
	case STATEMENT_VALUE_USE:
	case STATEMENT_VALUE_RETURN:
	case STATEMENT_VALUE_IS_ARGS:
	case STATEMENT_VALUE_IS_RESULT:
	case STATEMENT_INSTANCE_SAVE:
	case STATEMENT_INSTANCE_UPDATE:
	case STATEMENT_INSTANCE_BY_KEY:
	case STATEMENT_CHECKPOINT_EXPIRED: /* these use only pi_checkpoint */
	case STATEMENT_CHECKPOINT_READ:
	case STATEMENT_CHECKPOINT_OMITS:
	case STATEMENT_CHECKPOINT_DELETE:
	case STATEMENT_GROUPS_OF_RANGE: /* for the rest, see expiry_count */
	case STATEMENT_KEPT_BY:
	case STATEMENT_IS_EXEMPT:
	case STATEMENT_IS_HELD:
	case STATEMENT_HOLDS_ANY:
	case STATEMENT_FORKED_BEFORE:
		return ROWS_NONE;
	case STATEMENT_INSTANCES_EXPIRED:
	case STATEMENT_GROUP_OLDEST:
	case STATEMENT_RANGE_COUNT:
	case STATEMENT_RANGE_CALLS:
	case STATEMENT_RANGE_VALUES:
	case STATEMENT_RANGE_HISTORY:
	case STATEMENT_RANGE_CHECKPOINTS:
	case STATEMENT_RANGE_INSTANCES:
	case STATEMENT_RANGE_USAGE:
		return ROWS_FINISHED;
	case STATEMENT_COMMIT:
		return ROWS_ALL;
	default:
		return strstr(texts[id], " pi_") != NULL && strstr(texts[id], PENDING_ROWS) == NULL ? ROWS_ALL : ROWS_NONE;
	}
}

int statement_prepare(struct catalog *catalog, enum statement_id id, sqlite3_stmt **ret_statement)
{
	if (catalog->failed != 0)
		return catalog->failed;
	sqlite3_stmt *statement = catalog->statements[id];
	if (statement == NULL) {
		int code = sqlite3_prepare_v3(catalog->database, texts[id], -1, SQLITE_PREPARE_PERSISTENT, &statement,
		                              NULL);
		if (code != SQLITE_OK)
			return catalog_failure(catalog, code, "prepare a statement for");
		catalog->statements[id] = statement;
		catalog->rows_needed[id] = rows_needed(id);
	}
	assert(!sqlite3_stmt_busy(statement)); /* called again from within its own callback */
	*ret_statement = statement;
	return 0;
}

int statement_get(struct catalog *catalog, enum statement_id id, sqlite3_stmt **ret_statement)
{
	*ret_statement = NULL; /* statement_next reads it even after a failure. */
	int result = catalog->lent ? catalog_commit_wait(catalog) : 0;
	if (result == 0)
		result = statement_prepare(catalog, id, ret_statement);
	if (result == 0 && catalog->rows_needed[id] != ROWS_NONE)
		result = catalog->rows_needed[id] == ROWS_ALL ? pending_write_all(catalog) : pending_write_finished(catalog);
	if (result == 0 && catalog->begin_deferred && !sqlite3_stmt_readonly(*ret_statement))
		result = catalog_resume(catalog);
	return result;
}

int statement_run(struct catalog *catalog, sqlite3_stmt *statement)
{
	int code;
	do
		code = sqlite3_step(statement);
	while (code == SQLITE_ROW);
	int result = code == SQLITE_DONE ? 0 : catalog_failure(catalog, code, "write to");
	statement_end(statement);
	if (!catalog->in_transaction)
		catalog_note_version(catalog);
	return result;
}

int statement_row(struct catalog *catalog, sqlite3_stmt *statement)
{
	int code = sqlite3_step(statement);
	if (code != SQLITE_ROW && code != SQLITE_DONE)
		return catalog_failure(catalog, code, "read");
	int result = catalog->in_transaction ? 0 : guard_check(catalog);
	return result != 0 ? result : code == SQLITE_ROW;
}

void statement_end(sqlite3_stmt *statement)
{
	sqlite3_reset(statement);
	sqlite3_clear_bindings(statement); /* what was bound is not ours */
}

int statement_by_key(struct catalog *catalog, enum statement_id id, struct slice key, struct slice name, uint64_t *ret_id)
{
	sqlite3_stmt *statement;
	bool same = false;
	int result = STATEMENT_BIND(catalog, id, &statement, sql_text(key), sql_text(name));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		*ret_id = column_number(statement, 0);
		same = column_number(statement, 1) != 0;
	}
	statement_end(statement);
	if (result != 1)
		return result == 0 ? ERR_NOT_FOUND : result;
	return same ? 0 : ERR_CONFLICT;
}

void bind_number(sqlite3_stmt *statement, int index, uint64_t value)
{
	int code = sqlite3_bind_int64(statement, index, (sqlite3_int64)value);
	assert(code == SQLITE_OK);
}

void bind_time(sqlite3_stmt *statement, int index, msec time)
{
	if (time != 0)
		bind_number(statement, index, (uint64_t)time);
	else
		sqlite3_bind_null(statement, index);
}

void bind_text(sqlite3_stmt *statement, int index, struct slice text)
{
	int code = sqlite3_bind_text64(statement, index, text.data, text.size, SQLITE_STATIC, SQLITE_UTF8);
	assert(code == SQLITE_OK);
}

void bind_name(sqlite3_stmt *statement, int index, struct slice text)
{
	bind_text(statement, index, text.data != NULL ? text : SLICE(""));
}

void bind_id(sqlite3_stmt *statement, int index, uint64_t id)
{
	if (id != 0)
		bind_number(statement, index, id);
	else
		sqlite3_bind_null(statement, index);
}

void bind_bytes(sqlite3_stmt *statement, int index, struct slice bytes)
{
	int code = sqlite3_bind_blob64(statement, index, bytes.data != NULL ? bytes.data : "", bytes.size, SQLITE_STATIC);
	assert(code == SQLITE_OK);
}

uint64_t column_number(sqlite3_stmt *statement, int index)
{
	return (uint64_t)sqlite3_column_int64(statement, index);
}

struct slice column_bytes(sqlite3_stmt *statement, int index)
{
	const char *data = sqlite3_column_blob(statement, index);
	if (data == NULL && sqlite3_column_type(statement, index) != SQLITE_NULL)
		data = "";
	return (struct slice){data, (size_t)sqlite3_column_bytes(statement, index)};
}

struct slice column_text(sqlite3_stmt *statement, int index)
{
	const char *data = (const char *)sqlite3_column_text(statement, index);
	return (struct slice){data, (size_t)sqlite3_column_bytes(statement, index)};
}

sqlite3_file *sqlite_wal_file(sqlite3 *database)
{
	sqlite3_file *file = NULL;
	int code = sqlite3_file_control(database, "main", SQLITE_FCNTL_JOURNAL_POINTER, &file);
	return code == SQLITE_OK && file != NULL && file->pMethods != NULL ? file : NULL;
}

int sqlite_sync_wal(sqlite3 *database)
{
	sqlite3_file *file = sqlite_wal_file(database);
	return file != NULL ? file->pMethods->xSync(file, SQLITE_SYNC_NORMAL) : SQLITE_OK;
}
