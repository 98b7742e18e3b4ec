/* A hash over what the catalog says, whatever its pages look like. */
#include "catalog/catalog.h"
#include "catalog/tables/pending.h"
#include "catalog/statement.h"

#include <assert.h>
#include <endian.h>
#include <xxhash.h>

/* Every table but those of tables/call_queues.h, with the order of its primary key. */
static const char *const tables[] = {
	"SELECT * FROM meta ORDER BY key",
	"SELECT * FROM setting ORDER BY name",
	"SELECT * FROM unit ORDER BY id",
	"SELECT hash, executable, content FROM file ORDER BY hash",
	"SELECT * FROM private_file ORDER BY hash",
	"SELECT * FROM process ORDER BY name, version",
	"SELECT * FROM pi_instance ORDER BY id",
	"SELECT * FROM pi_call ORDER BY instance, ref",
	"SELECT * FROM pi_usage ORDER BY instance, ref, attempt, allocation",
	"SELECT * FROM step_result ORDER BY instance, ref",
	"SELECT * FROM outdated_result ORDER BY key",
	"SELECT * FROM rerun ORDER BY workflow, process",
	"SELECT * FROM pi_history ORDER BY instance, seq",
	"SELECT * FROM pi_checkpoint ORDER BY instance",
	"SELECT * FROM instance_parent ORDER BY instance, parent, ref",
	"SELECT * FROM published ORDER BY instance, name",
	"SELECT * FROM timer ORDER BY due_ms, instance, ref",
	"SELECT * FROM signal ORDER BY instance, name, key, seq",
	"SELECT * FROM request ORDER BY id",
	"SELECT * FROM queue_entry ORDER BY instance",
	"SELECT * FROM queue_limit ORDER BY is_prefix, name",
	"SELECT * FROM paused_process ORDER BY name",
	"SELECT * FROM instance_label ORDER BY instance, name",
	"SELECT * FROM instance_deadline ORDER BY instance",
	"SELECT * FROM instance_date ORDER BY instance, due_ms, ref",
	"SELECT * FROM instance_fork ORDER BY instance",
	"SELECT * FROM workflow_activity ORDER BY minute_ms, process",
	"SELECT * FROM problem_record ORDER BY kind, subject",
	"SELECT * FROM rate_window ORDER BY process, time_ms",
	"SELECT * FROM rate_value_window ORDER BY process, time_ms, value",
	"SELECT * FROM secret ORDER BY name",
	"SELECT * FROM image ORDER BY name",
	"SELECT * FROM session ORDER BY id",
	"SELECT * FROM idempotency_key ORDER BY id",
	"SELECT * FROM token ORDER BY name",
	"SELECT * FROM audit ORDER BY id",
	"SELECT * FROM link_revocation ORDER BY target",
	"SELECT * FROM file_owner ORDER BY hash, name, instance",
	"SELECT * FROM file_upload ORDER BY hash, owner",
	"SELECT * FROM stored_file ORDER BY hash_prefix",
	"SELECT * FROM file_release ORDER BY instance",
	"SELECT * FROM stream ORDER BY instance, name",
	"SELECT * FROM stream_chunk ORDER BY instance, stream, position",
	"SELECT * FROM stream_writer ORDER BY instance, ref",
	"SELECT * FROM node ORDER BY id",
	"SELECT * FROM kv ORDER BY key",
	"SELECT * FROM kv_change ORDER BY seq",
	"SELECT * FROM lease ORDER BY id",
	"SELECT * FROM lease_key ORDER BY lease, key",
	"SELECT * FROM job ORDER BY id",
	"SELECT * FROM allocation ORDER BY id",
	"SELECT * FROM job_task ORDER BY job, task",
	"SELECT * FROM incomplete_task ORDER BY job, first_task",
	"SELECT * FROM rollout ORDER BY job",
	"SELECT * FROM verdict ORDER BY job",
	"SELECT * FROM waiting_part ORDER BY seq",
	"SELECT * FROM awaited_service ORDER BY job_name",
	"SELECT * FROM build ORDER BY job, build",
	"SELECT * FROM task_build ORDER BY process, version",
	"SELECT * FROM released_version ORDER BY name, version",
	"SELECT * FROM reverted_version ORDER BY name, version",
	"SELECT * FROM early_expiry ORDER BY process",
	"SELECT * FROM expired_job ORDER BY name",
	"SELECT * FROM node_restart ORDER BY node",
	"SELECT * FROM volume ORDER BY job, name, task",
	"SELECT * FROM schedule ORDER BY job",
	"SELECT * FROM schedule_queue ORDER BY job, backfill, due_ms",
	"SELECT * FROM schedule_skip ORDER BY job, seq",
	"SELECT * FROM route_order ORDER BY job_name",
	"SELECT * FROM job_port ORDER BY job, version, position",
	"SELECT * FROM job_setting ORDER BY name, version, setting",
	"SELECT * FROM definition_reference ORDER BY name, version, kind, target, target_version",
	"SELECT * FROM project ORDER BY name",
	"SELECT * FROM project_revision ORDER BY project, revision",
	"SELECT * FROM project_service ORDER BY job_name",
	"SELECT * FROM project_source ORDER BY project, revision",
	"SELECT * FROM project_definition ORDER BY name",
	"SELECT * FROM network_address ORDER BY address",
	"SELECT * FROM network_tunnel ORDER BY node",
	"SELECT * FROM topic ORDER BY id",
	"SELECT * FROM publication ORDER BY id",
	"SELECT * FROM subscription ORDER BY id",
};

/* Bytes are gathered before they are hashed: most are numbers. */
struct hashing {
	XXH3_state_t *state;
	size_t size;
	unsigned char bytes[4096];
};

static void flush(struct hashing *hashing)
{
	XXH3_64bits_update(hashing->state, hashing->bytes, hashing->size);
	hashing->size = 0;
}

static inline void hash_bytes(struct hashing *hashing, const void *data, size_t size)
{
	if (sizeof hashing->bytes - hashing->size < size)
		flush(hashing);
	if (size > sizeof hashing->bytes) {
		XXH3_64bits_update(hashing->state, data, size);
	} else if (size != 0) {
		memcpy(hashing->bytes + hashing->size, data, size);
		hashing->size += size;
	}
}

static void hash_number(struct hashing *hashing, uint64_t number)
{
	uint64_t little = htole64(number);
	hash_bytes(hashing, &little, sizeof little);
}

/* Type, size and bytes, so that no two different rows give the same sequence of bytes. A column's value is "unprotected" in SQLite's
 * words, which means nothing for a connection without a mutex, as all of ours are. */
static void hash_value(struct hashing *hashing, sqlite3_value *value)
{
	int type = sqlite3_value_type(value);
	hash_number(hashing, (uint64_t)type);
	if (type == SQLITE_INTEGER) {
		hash_number(hashing, (uint64_t)sqlite3_value_int64(value));
	} else if (type != SQLITE_NULL) {
		const void *data = sqlite3_value_blob(value);
		size_t size = (size_t)sqlite3_value_bytes(value);
		hash_number(hashing, size);
		hash_bytes(hashing, data, size);
	}
}

static int hash_table(sqlite3 *database, const char *sql, struct hashing *hashing)
{
	sqlite3_stmt *statement;
	int code = sqlite3_prepare_v2(database, sql, -1, &statement, NULL);
	if (code != SQLITE_OK)
		return code;
	int columns = sqlite3_column_count(statement);
	uint64_t rows = 0;
	while ((code = sqlite3_step(statement)) == SQLITE_ROW) {
		for (int i = 0; i < columns; i++)
			hash_value(hashing, sqlite3_column_value(statement, i));
		rows++;
	}
	hash_number(hashing, rows);
	sqlite3_finalize(statement);
	return code == SQLITE_DONE ? SQLITE_OK : code;
}

/* A code of SQLite's. */
static int hash_tables(sqlite3 *database, uint64_t *ret_hash)
{
	struct hashing hashing = {.state = XXH3_createState()};
	assert(hashing.state != NULL);
	XXH3_64bits_reset(hashing.state);
	int code = SQLITE_OK;
	for (size_t i = 0; i < sizeof tables / sizeof tables[0] && code == SQLITE_OK; i++)
		code = hash_table(database, tables[i], &hashing);
	flush(&hashing);
	*ret_hash = XXH3_64bits_digest(hashing.state);
	XXH3_freeState(hashing.state);
	return code;
}

int catalog_hash(struct catalog *catalog, uint64_t *ret_hash)
{
	if (keys_store(catalog) != 0 || pending_write_all(catalog) != 0)
		return catalog->failed;
	int code = hash_tables(catalog->database, ret_hash);
	return code == SQLITE_OK ? 0 : catalog_failure(catalog, code, "hash");
}

int catalog_view_open(const char *path, struct catalog_view **ret_view, struct error *error)
{
	sqlite3 *database;
	int result = sqlite_open_file(path, SQLITE_OPEN_READONLY, NULL, &database, error);
	if (result != 0)
		return result;
	/* A transaction sees what there is when it reads first. */
	int code = sqlite3_exec(database, "BEGIN; SELECT count(*) FROM meta", NULL, NULL, NULL);
	if (code != SQLITE_OK) {
		result = sqlite_read_failure(database, code, error, "read", path);
		sqlite3_close(database);
		return result;
	}
	*ret_view = (struct catalog_view *)database;
	return 0;
}

int catalog_view_hash(struct catalog_view *view, uint64_t *ret_hash, struct error *error)
{
	sqlite3 *database = (sqlite3 *)view;
	int code = hash_tables(database, ret_hash);
	return code == SQLITE_OK ? 0 : sqlite_read_failure(database, code, error, "read", sqlite3_db_filename(database, "main"));
}

void catalog_view_close(struct catalog_view *view)
{
	sqlite3_close((sqlite3 *)view);
}
