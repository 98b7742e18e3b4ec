/* The handle's inside: prepared statements, kept once made; binding without copying; SQLite's result codes as ERR_. */
#ifndef CLUSTERD_CATALOG_STATEMENT_H
#define CLUSTERD_CATALOG_STATEMENT_H

#include "base/buffer.h"
#include "catalog/catalog.h"
#include "catalog/tables/columns.h"
#include "catalog/tables/access_statements.h"
#include "catalog/tables/backups.h"
#include "catalog/tables/call_queues.h"
#include "catalog/tables/chunk_statements.h"
#include "catalog/tables/code_statements.h"
#include "catalog/tables/elections.h"
#include "catalog/tables/event_statements.h"
#include "catalog/tables/held.h"
#include "catalog/tables/jobs/job_statements.h"
#include "catalog/tables/jobs/networks.h"
#include "catalog/tables/jobs/services.h"
#include "catalog/tables/key_buffer.h"
#include "catalog/tables/namespaces.h"
#include "catalog/tables/operating_statements.h"
#include "catalog/tables/problems.h"
#include "catalog/tables/remembered_keys.h"
#include "catalog/tables/retention.h"
#include "catalog/tables/unpublished.h"
#include "catalog/tables/call_values.h"
#include "catalog/tables/value_types.h"
#include "catalog/tables/stored_files.h"
#include "base/error.h"
#include "base/time.h"

#include <sqlite3.h>
#include <stdbool.h>

enum statement_id {
	STATEMENT_BEGIN,
	STATEMENT_COMMIT,
	STATEMENT_PROBE,
	STATEMENT_META_GET,
	STATEMENT_META_SET,
	STATEMENT_SETTING_SET,
	STATEMENT_SETTINGS,
	STATEMENT_UNIT_INSERT,
	STATEMENT_UNITS,
	STATEMENT_UNIT_READ,
	STATEMENT_FILE_INSERT,
	STATEMENT_FILE_READ,
	STATEMENT_PROCESS_INSERT,
	STATEMENT_INSTANCES_INSERT,
	STATEMENT_INSTANCE_SAVE,
	STATEMENT_INSTANCE_UPDATE,
	STATEMENT_INSTANCE_PAUSE,
	STATEMENT_INSTANCE_READ,
	STATEMENT_INSTANCE_BY_KEY,
	STATEMENT_INSTANCES_OPEN,
	STATEMENT_INSTANCES_EXPIRED,
	STATEMENT_INSTANCES_FINISHED,
	STATEMENT_INSTANCE_DELETE,
	STATEMENT_INSTANCE_PARTIAL,
	STATEMENT_INSTANCE_DISCARD,
	STATEMENT_INSTANCE_DROP_KEY,
	STATEMENT_INSTANCE_SET_KEY,
	STATEMENT_LAST_EVENT,
	STATEMENT_QUEUE_JOIN,
	STATEMENT_QUEUE_LEAVE,
	STATEMENT_QUEUE_FIRST,
	OPERATING_STATEMENTS(CODE_STATEMENT_ID)
	EVENT_STATEMENTS(CODE_STATEMENT_ID)
	CALL_QUEUE_STATEMENTS(CODE_STATEMENT_ID)
	BACKUP_STATEMENTS(CODE_STATEMENT_ID)
	STORED_FILE_STATEMENTS(CODE_STATEMENT_ID)
	PROBLEM_STATEMENTS(CODE_STATEMENT_ID)
	RETENTION_STATEMENTS(CODE_STATEMENT_ID)
	UNPUBLISHED_STATEMENTS(CODE_STATEMENT_ID)
	VALUE_TYPES_STATEMENTS(CODE_STATEMENT_ID)
	CALL_VALUE_STATEMENTS(CODE_STATEMENT_ID)
	HELD_STATEMENTS(CODE_STATEMENT_ID)
	NAMESPACE_STATEMENTS(CODE_STATEMENT_ID)
	REMEMBERED_KEY_STATEMENTS(CODE_STATEMENT_ID)
	STATEMENT_RANGE_COUNT,
	STATEMENT_RANGE_CALLS,
	STATEMENT_RANGE_HISTORY,
	STATEMENT_RANGE_SIGNALS,
	STATEMENT_RANGE_CHECKPOINTS,
	STATEMENT_RANGE_INSTANCES,
	STATEMENT_CALLS_PUT,
	STATEMENT_CALL_USED,
	STATEMENT_CALLS_BY_REF,
	STATEMENT_CALLS_BY_STEP,
	STATEMENT_CALLS_ALL_BY_STEP,
	STATEMENT_CALLS_ALL_BY_REF,
	STATEMENT_CHECKPOINT_OMITS,
	STATEMENT_CALLS_DELETE,
	STATEMENT_HISTORY_APPEND,
	STATEMENT_ENDED_BY_LIMITS,
	STATEMENT_HISTORY_DELETE,
	STATEMENT_CHECKPOINT_PUT,
	STATEMENT_CHECKPOINT_READ,
	STATEMENT_CHECKPOINT_DELETE,
	CODE_STATEMENTS(CODE_STATEMENT_ID)
	STATEMENT_CHECKPOINT_EXPIRED,
	STATEMENT_CHECKPOINT_ADVANCE,
	STATEMENT_HISTORY_EXPIRED,
	STATEMENT_HISTORY_TRIM,
	STATEMENT_CALLS_TRIM,
	STATEMENT_TIMER_INSERT,
	STATEMENT_TIMER_DELETE,
	STATEMENT_TIMER_NEXT,
	STATEMENT_TIMERS_DUE,
	STATEMENT_SIGNAL_PUSH,
	STATEMENT_SIGNAL_FIRST,
	STATEMENT_SIGNAL_DELETE,
	STATEMENT_SIGNALS_DELETE,
	STATEMENT_RATE_ADD,
	STATEMENT_RATE_EXPIRE,
	STATEMENT_RATE_STARTS,
	STATEMENT_VALUE_RATE_ADD,
	STATEMENT_VALUE_RATE_EXPIRE,
	STATEMENT_VALUE_RATE_STARTS,
	STATEMENT_IMAGE_PUT,
	STATEMENT_IMAGE_DELETE,
	STATEMENT_IMAGES,
	STATEMENT_SECRET_PUT,
	STATEMENT_SECRET_ORIGIN,
	STATEMENT_SECRET_DELETE,
	STATEMENT_SECRETS,
	STATEMENT_SECRET_ENVELOPE_NEXT,
	STATEMENT_SECRET_ENVELOPE_SET,
	STATEMENT_TOKEN_ENVELOPE_NEXT,
	STATEMENT_TOKEN_ENVELOPE_SET,
	STATEMENT_SESSION_PUT,
	STATEMENT_SESSION_DELETE,
	STATEMENT_SESSIONS,
	STATEMENT_IDEMPOTENCY_READ,
	STATEMENT_IDEMPOTENCY_INSERT,
	STATEMENT_IDEMPOTENCY_EXPIRE,
	STATEMENT_IDEMPOTENCY_TRIM,
	STATEMENT_IDEMPOTENCY_PURGE,
	STATEMENT_TOKENS,
	STATEMENT_TOKEN_INSERT,
	STATEMENT_TOKEN_DELETE,
	STATEMENT_TOKENS_EXPIRE,
	ACCESS_STATEMENTS(CODE_STATEMENT_ID)
	CHUNK_STATEMENTS(CODE_STATEMENT_ID)
	ELECTION_STATEMENTS(CODE_STATEMENT_ID)
	STATEMENT_NODE_PUT,
	STATEMENT_NODE_DELETE,
	STATEMENT_KEY_READ,
	STATEMENT_KEY_STAT,
	STATEMENT_KEY_PUT,
	STATEMENT_KEY_UPSERT,
	STATEMENT_KEY_DELETE,
	STATEMENT_KEYS,
	STATEMENT_CHANGE_APPEND,
	STATEMENT_CHANGES_APPEND,
	STATEMENT_CHANGES,
	STATEMENT_LAST_VERSIONS,
	STATEMENT_CHANGE_SIZES,
	STATEMENT_CHANGE_FIRST,
	STATEMENT_CHANGE_LAST,
	STATEMENT_CHANGE_VERSION,
	STATEMENT_CHANGES_DELETE,
	STATEMENT_LEASE_PUT,
	STATEMENT_LEASE_END,
	STATEMENT_LEASE_DELETE,
	STATEMENT_LEASES,
	STATEMENT_LEASE_OF_OWNER,
	STATEMENT_LEASE_KEY_INSERT,
	STATEMENT_LEASE_KEY_DELETE,
	STATEMENT_LEASE_KEY_FIRST,
	STATEMENT_NODES,
	STATEMENT_NODE_ELIGIBLE,
	STATEMENT_NODE_DRAIN,
	STATEMENT_JOB_INSERT,
	STATEMENT_JOB_UPDATE,
	STATEMENT_JOB_BY_KEY,
	STATEMENT_JOB_ARGS,
	STATEMENT_JOB_VERSION,
	STATEMENT_JOB_STATE,
	STATEMENT_JOBS_OPEN,
	STATEMENT_JOBS_EXPIRE,
	STATEMENT_JOB_EXPIRED,
	STATEMENT_ALLOCATION_PUT,
	STATEMENT_ALLOCATIONS_OPEN,
	STATEMENT_ALLOCATIONS_EXPIRE,
	STATEMENT_ALLOCATION_EXPIRED,
	STATEMENT_TASK_PUT,
	STATEMENT_TASK_DELETE,
	STATEMENT_TASKS_DELETE,
	STATEMENT_TASKS,
	JOB_STATEMENTS(JOB_STATEMENT_ID)
	SERVICE_STATEMENTS(JOB_STATEMENT_ID)
	NETWORK_STATEMENTS(JOB_STATEMENT_ID)
	STATEMENT_ROLLOUT_PUT,
	STATEMENT_ROLLOUT_DELETE,
	STATEMENT_ROLLOUTS,
	STATEMENT_JOB_PORT_PUT,
	STATEMENT_JOB_PORTS_DELETE,
	STATEMENT_TOPIC_PUT,
	STATEMENT_TOPIC_VERSION,
	STATEMENT_TOPIC_DELETE,
	STATEMENT_TOPICS,
	STATEMENT_PUBLICATION_PUT,
	STATEMENT_PUBLICATION_DELETE,
	STATEMENT_PUBLICATIONS,
	STATEMENT_SUBSCRIPTION_PUT,
	STATEMENT_SUBSCRIPTION_DELETE,
	STATEMENT_SUBSCRIPTIONS,
	STATEMENT_ROWS_FIRST, /* one for each of enum catalog_table, in its order */
	STATEMENT_ROWS_LAST = STATEMENT_ROWS_FIRST + CATALOG_TABLE_COUNT - 1,
	STATEMENT_PAGES,
	STATEMENT_FREE_PAGES,
	STATEMENT_VACUUM,
	STATEMENT_COUNT
};

#define CHANGES_PER_APPEND 32 /* rows of STATEMENT_CHANGES_APPEND */

/* What has changed of late: a ring of numbers `begin` … `end` − 1, by their index. */
struct recent {
	struct recent_change *ring;
	size_t capacity;
	uint64_t begin, end;
	uint64_t known_from; /* all that has changed from this index on is there */
	uint64_t index;      /* of the entry that is being applied */
};

#define CACHE_SIZE_KIB 32768 /* of SQLite's pages; the changed pages of a transaction may exceed it */

struct catalog {
	struct recent recent;
	sqlite3 *database;
	struct wal_writes *writes;
	sqlite3_stmt *statements[STATEMENT_COUNT]; /* prepared at their first use */
	enum rows_needed { ROWS_NONE, ROWS_FINISHED, ROWS_ALL } rows_needed[STATEMENT_COUNT]; /* of the pending ones */
	struct pending *pending;
	struct expiry_group *expiry_groups;        /* NULL until they are first needed */
	struct expiry_mark expiry_mark;
	int failed;                                /* the I/O error that ended this handle; 0: none */
	bool is_scratch;                           /* See catalog_open_scratch. */
	bool in_transaction;
	bool foreign_write;        /* another program has changed the tables */
	bool installing;           /* from catalog_expect_install to catalog_accept */
	struct searched_rows *searched_rows;
	uint64_t applied_index;    /* as this handle last wrote or found it */
	uint64_t deadlines_up_to;  /* this handle has stored no deadline of a higher instance */
	unsigned int data_version; /* of the file, after our last commit */
	uint32_t page_size;
	_Atomic uint64_t wal_size;
	struct buffer row;         /* what catalog_instance_read gave out */
	struct error error;

	struct key_buffer keys;
	struct change_sizes change_sizes;
	struct buffered_key *upserted; /* the key that STATEMENT_KEY_UPSERT is writing */

	/* From catalog_commit_start to catalog_commit_finish, another thread owns the connection, its statements,
	 * `failed`, `error`, `in_transaction`, `data_version`, `upserted` and `committed_keys`. */
	bool lent;
	struct key_buffer committed_keys;
	void (*wait)(void *context);
	void *wait_context;
	uint64_t commit_waits;
	bool keeps_lock;     /* the write lock is held between SQLite's transactions */
	bool begin_deferred; /* a transaction has started, but SQLite's has not */
};

/* keys.c: stores the buffered keys now, so that SQL on this connection sees them. */
int keys_store(struct catalog *catalog);
/* key_flush.c */
int keys_register(struct catalog *catalog);
int keys_flush(struct catalog *catalog, struct key_buffer *buffer); /* empties the buffer */
int keys_read_stored(struct catalog *catalog, struct buffered_key *key);
struct catalog_key buffered_key_row(const struct buffered_key *key);
struct catalog_change buffered_change_row(const struct key_buffer *buffer, size_t position);

/* Result codes. A code that says that the file or the disk cannot be trusted is remembered: everything fails after
 * it. */
int catalog_failure(struct catalog *catalog, int code, const char *action);
int catalog_refuse(struct catalog *catalog, int error_code, const char *text);
/* For connections that are not the handle: ERR_ and a text. */
int sqlite_failure(sqlite3 *database, int code, struct error *error, const char *action, const char *path);
/* The same of a connection that reads the live catalog: ERR_CORRUPT, whatever keeps a page from being read. */
int sqlite_read_failure(sqlite3 *database, int code, struct error *error, const char *action, const char *path);
/* Before anything else of SQLite is called in this process; again: nothing. It does not count its memory then, which nobody asks for, and
 * for which each allocation would take a lock. */
void sqlite_set_up(void);
/* Opens `path` as the plain name of a file, whatever it looks like. */
int sqlite_open_file(const char *path, int flags, const char *vfs, sqlite3 **ret_database, struct error *error);
/* The WAL of a connection; NULL: it has not opened one so far. */
sqlite3_file *sqlite_wal_file(sqlite3 *database);
int sqlite_sync_wal(sqlite3 *database); /* SQLite's code */
void recent_row_written(void *context, int operation, const char *database, const char *table, sqlite3_int64 id);
/* Remembers what the file looks like after a write of our own. */
void catalog_note_version(struct catalog *catalog);

/* Ready to be bound. Ends with statement_run or statement_end. */
int statement_get(struct catalog *catalog, enum statement_id id, sqlite3_stmt **ret_statement);
/* The same for the thread that owns the connection: it neither waits for a commit nor starts a deferred transaction. */
int statement_prepare(struct catalog *catalog, enum statement_id id, sqlite3_stmt **ret_statement);
/* Runs it to its end. What is bound must live until then, not longer. */
int statement_run(struct catalog *catalog, sqlite3_stmt *statement);
/* 1: a row, 0: no more, or an ERR_. */
int statement_row(struct catalog *catalog, sqlite3_stmt *statement);
void statement_end(sqlite3_stmt *statement);
/* The condition of a loop over rows. `*result` begins as the result of statement_get or STATEMENT_BIND, and the body can
 * set it to stop the loop. Returns false, with the statement ended, after the last row or once `*result` is not 0. */
bool statement_next(struct catalog *catalog, sqlite3_stmt *statement, int *result);
/* These take the values of the statement's parameters, as in `sql_name(job), sql_number(task)`. STATEMENT_BIND is followed by
 * statement_row and statement_end, unless it fails. STATEMENT_HAS_ROW returns 1, 0 or an ERR_. STATEMENT_NUMBER reads
 * the first column of the first row, or 0 if there is none. STATEMENT_TEXT appends that column instead, and returns 1 if
 * there is a row. STATEMENT_IDS stores it for every row, which the statement must limit, and returns their number. */
#define SQL_VALUES(...) (const struct sql_value[]){__VA_ARGS__}, sizeof((const struct sql_value[]){__VA_ARGS__}) / sizeof(struct sql_value)
#define STATEMENT_BIND(catalog, id, ret_statement, ...) statement_bind(catalog, id, SQL_VALUES(__VA_ARGS__), ret_statement)
#define STATEMENT_RUN(catalog, id, ...) statement_run_with(catalog, id, SQL_VALUES(__VA_ARGS__))
#define STATEMENT_HAS_ROW(catalog, id, ...) statement_has_row(catalog, id, SQL_VALUES(__VA_ARGS__))
#define STATEMENT_NUMBER(catalog, id, ret_number, ...) statement_number(catalog, id, SQL_VALUES(__VA_ARGS__), ret_number)
#define STATEMENT_TEXT(catalog, id, out, ...) statement_text(catalog, id, SQL_VALUES(__VA_ARGS__), out)
#define STATEMENT_IDS(catalog, id, ret_ids, ...) statement_ids(catalog, id, SQL_VALUES(__VA_ARGS__), ret_ids)
int statement_text(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                   struct buffer *out);
int statement_ids(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                  uint64_t *ret_ids);
int statement_number(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                     uint64_t *ret_number);
int statement_bind(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                   sqlite3_stmt **ret_statement);
int statement_run_with(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count);
int statement_has_row(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count);
/* The id of the row with this key. ERR_NOT_FOUND; ERR_CONFLICT: it has another name. */
int statement_by_key(struct catalog *catalog, enum statement_id id, struct slice key, struct slice name, uint64_t *ret_id);

void bind_number(sqlite3_stmt *statement, int index, uint64_t value);
void bind_time(sqlite3_stmt *statement, int index, msec time);    /* 0: NULL */
void bind_id(sqlite3_stmt *statement, int index, uint64_t id);    /* 0: NULL */
void bind_text(sqlite3_stmt *statement, int index, struct slice text); /* data NULL: NULL */
void bind_name(sqlite3_stmt *statement, int index, struct slice text); /* data NULL: '' */
void bind_bytes(sqlite3_stmt *statement, int index, struct slice bytes);
uint64_t column_number(sqlite3_stmt *statement, int index);
struct maybe_number column_maybe(sqlite3_stmt *statement, int index);
struct slice column_bytes(sqlite3_stmt *statement, int index); /* text or blob; NULL: data NULL. Until the next step */
struct slice column_text(sqlite3_stmt *statement, int index); /* NULL: data NULL. Until the next step */

#endif
