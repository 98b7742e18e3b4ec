/* Keeps a replica's records in SQLite, and decides which version of a key wins and when a tombstone may go. The digests,
 * the counts and the summary are cached in memory, and are loaded again after a change is rolled back. */
#include "replica.h"

#include <errno.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_FORMAT 1
#define PURGE_BATCH 10000
#define DAMAGED_MAX 256 /* that are repaired at one time */

enum statement {
	FIND,
	SCAN,
	SCAN_ALL,
	SCAN_NAMES,
	STORE,
	EXPIRED,
	REMOVE,
	LOAD_STATE,
	SAVE_STATE,
	LOAD_OWNER,
	SAVE_OWNER,
	SAVE_CHECKSUM,
	STATEMENT_COUNT
};

#define VERSION_COLUMNS "name, timestamp, origin, deleted"

static const char *const statement_texts[STATEMENT_COUNT] = {
	[FIND] = "SELECT " VERSION_COLUMNS
		 ", iif(?3, value, NULL), iif(?3, (SELECT hash FROM checksums WHERE name = ?2), NULL)"
		 " FROM records WHERE bucket = ?1 AND name = ?2",
	[SAVE_CHECKSUM] = "REPLACE INTO checksums VALUES (?1, ?2)",
	[SCAN] = "SELECT " VERSION_COLUMNS ", NULL FROM records WHERE bucket = ?1 AND name > ?2 ORDER BY name",
	[SCAN_ALL] = "SELECT " VERSION_COLUMNS ", NULL FROM records",
	[SCAN_NAMES] = "SELECT " VERSION_COLUMNS ", NULL FROM records WHERE name >= ?2 ORDER BY name",
	[STORE] = "REPLACE INTO records VALUES (?1, ?2, ?3, ?4, ?5, ?6)",
	[EXPIRED] = "SELECT " VERSION_COLUMNS ", NULL FROM records WHERE deleted AND timestamp <= ?1 LIMIT 1",
	[REMOVE] = "DELETE FROM records WHERE bucket = ?1 AND name = ?2",
	[LOAD_STATE] = "SELECT format, replica, summary FROM state",
	[SAVE_STATE] = "REPLACE INTO state (rowid, format, replica, summary) VALUES (1, ?1, ?2, ?3)",
	[LOAD_OWNER] = "SELECT node FROM owner",
	[SAVE_OWNER] = "REPLACE INTO owner (rowid, node) VALUES (1, ?1)",
};

/* Because of the triggers, a version that writes no checksums leaves no stale ones. */
static const char schema[] =
	"PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; BEGIN;"
	"CREATE TABLE IF NOT EXISTS state (format INTEGER, replica INTEGER, summary BLOB);"
	"CREATE TABLE IF NOT EXISTS owner (node INTEGER);"
	"CREATE TABLE IF NOT EXISTS records (bucket INTEGER, name BLOB, timestamp INTEGER, origin INTEGER,"
	" deleted INTEGER, value BLOB, UNIQUE (bucket, name));"
	"CREATE TABLE IF NOT EXISTS checksums (name BLOB PRIMARY KEY, hash INTEGER) WITHOUT ROWID;"
	"CREATE TRIGGER IF NOT EXISTS stored AFTER INSERT ON records"
	" BEGIN DELETE FROM checksums WHERE name = new.name; END;"
	"CREATE TRIGGER IF NOT EXISTS removed AFTER DELETE ON records"
	" BEGIN DELETE FROM checksums WHERE name = old.name; END;"
	"CREATE INDEX IF NOT EXISTS names ON records (name);"
	"CREATE INDEX IF NOT EXISTS tombstones ON records (timestamp) WHERE deleted; COMMIT";

struct replica {
	struct replica_config config;
	sqlite3 *db;
	sqlite3_stmt *statements[STATEMENT_COUNT];
	struct clusterd_error failure; /* of the current transaction */
	bool loaded;
	bool changed; /* in the current transaction */
	uint64_t id;
	struct summary summary;
	struct replica_stats stats;
	struct bytes damaged; /* names */
	uint32_t scrubbed;    /* counts buckets */
	uint64_t digests[BUCKETS];
};

static bool failed(const struct replica *replica)
{
	return replica->failure.code != 0;
}

void replica_fail(struct replica *replica, int code, const char *text)
{
	if (!failed(replica))
		clusterd_error_set(&replica->failure, code, "%s", text);
}

static void check(struct replica *replica, int result)
{
	if (result == SQLITE_OK || result == SQLITE_ROW || result == SQLITE_DONE || failed(replica))
		return;
	int code = result == SQLITE_FULL ? CLUSTERD_ERR_NO_SPACE : CLUSTERD_ERR_IO;
	const char *advice = "";
	if (result == SQLITE_CORRUPT || result == SQLITE_NOTADB) {
		code = CLUSTERD_ERR_CORRUPT;
		advice = "; it is rebuilt as soon as another replica is alive, or restore a backup";
		replica->stats.unreadable = true;
	}
	clusterd_error_set(&replica->failure, code, "cannot use %s: %s%s", replica->config.path,
	                   sqlite3_errmsg(replica->db), advice);
}

static void execute(struct replica *replica, const char *sql)
{
	if (!failed(replica))
		check(replica, sqlite3_exec(replica->db, sql, NULL, NULL, NULL));
}

/* Returns NULL if the transaction has failed. */
static sqlite3_stmt *prepare(struct replica *replica, enum statement which)
{
	sqlite3_stmt **statement = &replica->statements[which];
	if (!failed(replica) && *statement == NULL)
		check(replica, sqlite3_prepare_v2(replica->db, statement_texts[which], -1, statement, NULL));
	sqlite3_reset(*statement);
	return failed(replica) ? NULL : *statement;
}

static bool step(struct replica *replica, sqlite3_stmt *statement)
{
	if (failed(replica))
		return false;
	int result = sqlite3_step(statement);
	check(replica, result);
	return result == SQLITE_ROW;
}

static void bind_span(struct replica *replica, sqlite3_stmt *statement, int index, struct span span)
{
	check(replica,
	      sqlite3_bind_blob(statement, index, span.size != 0 ? span.data : "", (int)span.size, SQLITE_TRANSIENT));
}

static sqlite3_stmt *prepare_at(struct replica *replica, enum statement which, uint32_t bucket, struct span name)
{
	sqlite3_stmt *statement = prepare(replica, which);
	if (statement != NULL) {
		sqlite3_bind_int64(statement, 1, bucket);
		bind_span(replica, statement, 2, name);
	}
	return statement;
}

static struct span column_span(sqlite3_stmt *statement, int index)
{
	const char *data = sqlite3_column_blob(statement, index);
	return data != NULL ? (struct span){data, (size_t)sqlite3_column_bytes(statement, index)}
	                    : (struct span){"", 0};
}

static bool next_record(struct replica *replica, sqlite3_stmt *statement, struct record *ret_record)
{
	if (!step(replica, statement))
		return false;
	*ret_record = (struct record){.name = column_span(statement, 0),
	                              .timestamp = (uint64_t)sqlite3_column_int64(statement, 1),
	                              .origin = (uint64_t)sqlite3_column_int64(statement, 2),
	                              .deleted = sqlite3_column_int(statement, 3) != 0,
	                              .value = column_span(statement, 4)};
	return true;
}

/* Adds a record to the digests and counts (+1), or removes it (-1). */
static void account(struct replica *replica, const struct record *record, int change)
{
	uint64_t hash = span_hash(record->name);
	replica->digests[hash % BUCKETS] ^= hash_mix(hash_mix(hash_mix(hash + record->deleted) ^ record->timestamp) ^
	                                             record->origin);
	*(record->deleted ? &replica->stats.tombstones : &replica->stats.keys) += change;
}

static void advance(struct replica *replica, uint64_t origin, uint64_t timestamp)
{
	struct progress *progress = summary_find(&replica->summary, origin);
	if (progress == NULL)
		bytes_append(&replica->summary.vector, &(struct progress){origin, timestamp}, sizeof *progress);
	else if (progress->timestamp < timestamp)
		progress->timestamp = timestamp;
	else
		return;
	replica->changed = true;
}

static void raise_purged(struct replica *replica, uint64_t timestamp)
{
	if (timestamp > replica->summary.purged) {
		replica->summary.purged = timestamp;
		replica->changed = true;
	}
}

void replica_renew_id(struct replica *replica)
{
	uint64_t highest = replica_highest(replica);
	replica->id = replica->config.new_id;
	replica->config.new_id = hash_mix(replica->id);
	advance(replica, replica->id, highest);
}

static void claim_file(struct replica *replica)
{
	sqlite3_stmt *statement = prepare(replica, LOAD_OWNER);
	if (step(replica, statement)) {
		if ((uint64_t)sqlite3_column_int64(statement, 0) == replica->config.node)
			return;
		replica_renew_id(replica);
	}
	statement = prepare(replica, SAVE_OWNER);
	if (statement == NULL)
		return;
	sqlite3_bind_int64(statement, 1, (int64_t)replica->config.node);
	step(replica, statement);
	replica->changed = true;
}

static void load(struct replica *replica)
{
	replica->id = hash_mix(~replica->config.new_id);
	replica->summary.purged = replica->summary.vector.size = 0;
	replica->stats.keys = replica->stats.tombstones = 0;
	memset(replica->digests, 0, sizeof replica->digests);
	sqlite3_stmt *statement = prepare(replica, LOAD_STATE);
	if (step(replica, statement)) {
		struct reader reader = {.rest = column_span(statement, 2)};
		replica->id = (uint64_t)sqlite3_column_int64(statement, 1);
		summary_read(&reader, &replica->summary);
		if (sqlite3_column_int(statement, 0) != FILE_FORMAT || reader.bad)
			clusterd_error_set(&replica->failure, CLUSTERD_ERR_VERSION,
			                   "%s is damaged or was written by a newer version", replica->config.path);
	}
	advance(replica, replica->id, 0);
	claim_file(replica);
	statement = prepare(replica, SCAN_ALL);
	for (struct record record; next_record(replica, statement, &record);)
		account(replica, &record, +1);
	replica->loaded = !failed(replica);
}

static void save_state(struct replica *replica)
{
	sqlite3_stmt *statement = prepare(replica, SAVE_STATE);
	if (statement == NULL)
		return;
	struct bytes summary = {0};
	summary_write(&summary, &replica->summary);
	sqlite3_bind_int(statement, 1, FILE_FORMAT);
	sqlite3_bind_int64(statement, 2, (int64_t)replica->id);
	bind_span(replica, statement, 3, bytes_span(&summary));
	step(replica, statement);
	bytes_finish(&summary);
}

static void open_file(struct replica *replica)
{
	check(replica, sqlite3_open(replica->config.path, &replica->db));
	execute(replica, schema);
	if (failed(replica)) {
		sqlite3_close(replica->db);
		replica->db = NULL;
	}
}

struct replica *replica_create(const struct replica_config *config)
{
	struct replica *replica = allocate(sizeof *replica);
	replica->config = *config;
	return replica;
}

static void close_file(struct replica *replica)
{
	for (int i = 0; i < STATEMENT_COUNT; i++) {
		sqlite3_finalize(replica->statements[i]);
		replica->statements[i] = NULL;
	}
	sqlite3_close(replica->db);
	replica->db = NULL;
	replica->loaded = false;
}

void replica_destroy(struct replica *replica)
{
	close_file(replica);
	bytes_finish(&replica->summary.vector);
	bytes_finish(&replica->damaged);
	free(replica);
}

int replica_set_aside(struct replica *replica, struct clusterd_error *error)
{
	static const char *const suffixes[] = {"-wal", "-shm", ""};
	int code = 0;
	close_file(replica);
	for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0] && code == 0; i++) {
		char *from = sqlite3_mprintf("%s%s", replica->config.path, suffixes[i]);
		char *to = sqlite3_mprintf("%s.damaged%s", replica->config.path, suffixes[i]);
		if (from == NULL || to == NULL)
			abort();
		if (rename(from, to) != 0 && errno != ENOENT)
			code = clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot rename %s: %s", from,
			                          strerror(errno));
		sqlite3_free(from);
		sqlite3_free(to);
	}
	replica->config.new_id = hash_mix(replica->config.new_id + 1);
	replica->damaged.size = 0;
	replica->stats = (struct replica_stats){.unreadable = code != 0, .merged = replica->stats.merged};
	return code;
}

struct replica_stats replica_stats(const struct replica *replica)
{
	struct replica_stats stats = replica->stats;
	const struct progress *own = replica->loaded ? summary_find(&replica->summary, replica->id) : NULL;
	if (own != NULL) {
		stats.id = replica->id;
		stats.highest = own->timestamp;
	}
	return stats;
}

int replica_copy(struct replica *replica, const char *path, struct clusterd_error *error)
{
	replica_begin(replica);
	if (replica_end(replica, error) != 0)
		return error->code;
	char *sql = sqlite3_mprintf("VACUUM INTO %Q", path);
	if (sql == NULL)
		abort();
	execute(replica, sql);
	sqlite3_free(sql);
	*error = replica->failure;
	return error->code;
}

/* The log of the deleted file must not be applied to the copy. */
int replica_keep_file(struct replica *replica, struct clusterd_error *error)
{
	const char *path = replica->config.path;
	if (replica->db == NULL || sqlite3_db_filename(replica->db, "main")[0] == '\0' || access(path, F_OK) == 0 ||
	    errno != ENOENT) {
		replica_begin(replica);
		return replica_end(replica, error);
	}
	char *copy = sqlite3_mprintf("%s.new", path);
	char *log = sqlite3_mprintf("%s-wal", path);
	char *index = sqlite3_mprintf("%s-shm", path);
	if (copy == NULL || log == NULL || index == NULL)
		abort();
	char *directory = sqlite3_mprintf("%.*s", (int)(strrchr(path, '/') - path), path);
	if (directory != NULL)
		mkdir(directory, 0700); /* It may have been deleted too. */
	sqlite3_free(directory);
	unlink(copy);
	int code = replica_copy(replica, copy, error);
	if (code == 0) {
		close_file(replica);
		unlink(log);
		unlink(index);
		if (rename(copy, path) != 0)
			code = clusterd_error_set(error, CLUSTERD_ERR_IO, "cannot rename %s: %s", copy,
			                          strerror(errno));
	}
	sqlite3_free(index);
	sqlite3_free(log);
	sqlite3_free(copy);
	return code;
}

void replica_begin(struct replica *replica)
{
	replica->failure.code = 0;
	replica->changed = false;
	if (replica->db == NULL)
		open_file(replica);
	execute(replica, "BEGIN");
	if (!replica->loaded)
		load(replica);
}

int replica_end(struct replica *replica, struct clusterd_error *error)
{
	if (replica->changed)
		save_state(replica);
	for (int i = 0; i < STATEMENT_COUNT; i++)
		sqlite3_reset(replica->statements[i]);
	execute(replica, "COMMIT");
	if (!failed(replica))
		return 0;
	if (replica->db != NULL)
		sqlite3_exec(replica->db, "ROLLBACK", NULL, NULL, NULL);
	if (replica->changed)
		replica->loaded = false;
	*error = replica->failure;
	return error->code;
}

static int64_t checksum(const struct record *record)
{
	return (int64_t)hash_mix(hash_mix(hash_mix(span_hash(record->value) + record->deleted) ^ record->timestamp) ^
	                         record->origin);
}

static void save_checksum(struct replica *replica, struct span name, int64_t hash)
{
	sqlite3_stmt *statement = prepare(replica, SAVE_CHECKSUM);
	if (statement == NULL)
		return;
	bind_span(replica, statement, 1, name);
	sqlite3_bind_int64(statement, 2, hash);
	step(replica, statement);
}

static void set_damaged(struct replica *replica, struct span name, bool damaged)
{
	if (damaged || replica->damaged.size != 0)
		replica->stats.damaged = (int64_t)names_set(&replica->damaged, name, damaged, DAMAGED_MAX);
}

enum finding { FOUND_NOTHING, FOUND_UNCHECKED, FOUND_INTACT, FOUND_DAMAGED };

static enum finding examine(struct replica *replica, struct span name, bool with_value, struct record *ret_record)
{
	sqlite3_stmt *statement = prepare_at(replica, FIND, bucket_of(name), name);
	if (statement == NULL)
		return FOUND_NOTHING;
	sqlite3_bind_int(statement, 3, with_value);
	if (!next_record(replica, statement, ret_record))
		return FOUND_NOTHING;
	if (sqlite3_column_type(statement, 5) == SQLITE_NULL)
		return FOUND_UNCHECKED;
	if (sqlite3_column_int64(statement, 5) == checksum(ret_record))
		return FOUND_INTACT;
	set_damaged(replica, name, true);
	return FOUND_DAMAGED;
}

bool replica_find(struct replica *replica, struct span name, bool with_value, struct record *ret_record)
{
	enum finding finding = examine(replica, name, with_value, ret_record);
	if (finding != FOUND_DAMAGED)
		return finding != FOUND_NOTHING;
	size_t key = strnlen(name.data, name.size - 1) + 1;
	clusterd_error_set(&replica->failure, CLUSTERD_ERR_CORRUPT,
	                   "key %.*s of keyspace %.*s is damaged on disk; it is repaired if another replica has it, or "
	                   "write it again",
	                   (int)(name.size - key < 100 ? name.size - key : 100), name.data + key, (int)key - 1,
	                   name.data);
	return false;
}

static bool collect_name(void *names, const struct record *record)
{
	write_string(names, record->name);
	return true;
}

void replica_scrub(struct replica *replica)
{
	struct bytes names = {0};
	struct record record;
	replica_scan(replica, replica->scrubbed++ % BUCKETS, (struct span){"", 0}, collect_name, &names);
	for (struct reader reader = {.rest = bytes_span(&names)}; reader_has_more(&reader);) {
		struct span name = read_string(&reader);
		if (examine(replica, name, true, &record) == FOUND_UNCHECKED)
			save_checksum(replica, name, checksum(&record));
	}
	bytes_finish(&names);
}

struct span replica_damaged(const struct replica *replica)
{
	return bytes_span(&replica->damaged);
}

void replica_scan(struct replica *replica, uint32_t bucket, struct span after, record_visitor *visit, void *context)
{
	sqlite3_stmt *statement = prepare_at(replica, SCAN, bucket, after);
	for (struct record record; next_record(replica, statement, &record);)
		if (!visit(context, &record))
			break;
}

void replica_scan_names(struct replica *replica, struct span from, record_visitor *visit, void *context)
{
	sqlite3_stmt *statement = prepare_at(replica, SCAN_NAMES, 0, from);
	for (struct record record; next_record(replica, statement, &record);)
		if (!visit(context, &record))
			break;
}

const uint64_t *replica_digests(const struct replica *replica)
{
	return replica->digests;
}

const struct summary *replica_summary(const struct replica *replica)
{
	return &replica->summary;
}

/* The replica's own entry in the vector is raised to every timestamp that it sees, and local writes lie above it. */
uint64_t replica_highest(struct replica *replica)
{
	return summary_find(&replica->summary, replica->id)->timestamp;
}

static void put_record(struct replica *replica, const struct record *record)
{
	struct record old;
	replica->changed = true;
	if (replica_find(replica, record->name, false, &old))
		account(replica, &old, -1);
	account(replica, record, +1);
	advance(replica, record->origin, 0);
	advance(replica, replica->id, record->timestamp);
	sqlite3_stmt *statement = prepare_at(replica, STORE, bucket_of(record->name), record->name);
	if (statement == NULL)
		return;
	sqlite3_bind_int64(statement, 3, (int64_t)record->timestamp);
	sqlite3_bind_int64(statement, 4, (int64_t)record->origin);
	sqlite3_bind_int(statement, 5, record->deleted);
	bind_span(replica, statement, 6, record->value);
	step(replica, statement);
	save_checksum(replica, record->name, checksum(record));
	set_damaged(replica, record->name, false);
}

void replica_write(struct replica *replica, struct record *record)
{
	uint64_t now = replica->config.now(replica->config.context);
	uint64_t highest = replica_highest(replica);
	record->timestamp = now > highest ? now : highest + 1;
	record->origin = replica->id;
	put_record(replica, record);
}

void replica_observe(struct replica *replica, uint64_t timestamp)
{
	if (timestamp > replica_highest(replica) && replica->config.observe(replica->config.context, timestamp) != 0)
		replica_fail(replica, CLUSTERD_ERR_LIMIT,
		             "a node has writes that are more than 60 s ahead of another's clock; correct the clocks");
}

void replica_pass(struct replica *replica, uint64_t timestamp)
{
	replica_observe(replica, timestamp);
	if (!failed(replica))
		advance(replica, replica->id, timestamp);
}

bool replica_wants(struct replica *replica, const struct record *record)
{
	struct record old;
	if (replica_find(replica, record->name, false, &old) && record_compare(record, &old) <= 0)
		return false;
	return !summary_covers(&replica->summary, record);
}

void replica_merge(struct replica *replica, const struct record *record)
{
	struct record old;
	if (replica_wants(replica, record) ||
	    (examine(replica, record->name, true, &old) == FOUND_DAMAGED && record_compare(record, &old) >= 0)) {
		put_record(replica, record);
		replica->stats.merged++;
	}
}

/* Removing the record would not do: until the summary is adopted, a third replica could supply it again. */
void replica_discard(struct replica *replica, const struct record *record)
{
	struct record tombstone = *record;
	tombstone.deleted = true;
	tombstone.value.size = 0;
	put_record(replica, &tombstone);
}

void replica_introduce(struct replica *replica, uint64_t origin)
{
	advance(replica, origin, 0);
}

void replica_adopt(struct replica *replica, const struct summary *summary)
{
	size_t count;
	const struct progress *entries = summary_entries(summary, &count);
	for (size_t i = 0; i < count; i++) {
		advance(replica, entries[i].origin, entries[i].timestamp);
		advance(replica, replica->id, entries[i].timestamp);
	}
	raise_purged(replica, summary->purged);
}

static uint64_t earlier_by(uint64_t timestamp, int64_t milliseconds)
{
	return timestamp >> 16 > (uint64_t)milliseconds ? timestamp - ((uint64_t)milliseconds << 16) : 0;
}

static uint64_t purge_limit(const struct replica *replica)
{
	const struct replica_config *config = &replica->config;
	uint64_t now = config->now(config->context);
	if (earlier_by(summary_find(&replica->summary, replica->id)->timestamp, CLUSTERD_CLOCK_DRIFT_MS) > now)
		return 0; /* The vector cannot be trusted until replica_rewind has run. */
	uint64_t limit = earlier_by(now, config->retention_ms);
	size_t count;
	const struct progress *entries = summary_entries(&replica->summary, &count);
	for (size_t i = 0; i < count; i++)
		if (entries[i].timestamp < limit)
			limit = entries[i].timestamp;
	uint64_t forced = config->max_retention_ms != 0 ? earlier_by(now, config->max_retention_ms) : 0;
	return forced > limit ? forced : limit;
}

void replica_purge(struct replica *replica)
{
	uint64_t limit = purge_limit(replica);
	for (int i = 0; i < PURGE_BATCH; i++) {
		struct record record;
		sqlite3_stmt *expired = prepare(replica, EXPIRED);
		if (expired == NULL)
			break;
		sqlite3_bind_int64(expired, 1, (int64_t)limit);
		if (!next_record(replica, expired, &record))
			break;
		replica->changed = true;
		account(replica, &record, -1);
		raise_purged(replica, record.timestamp);
		set_damaged(replica, record.name, false);
		step(replica, prepare_at(replica, REMOVE, bucket_of(record.name), record.name));
	}
}

/* An entry from the future would cover writes that are yet to be made. */
static void rewind_summary(struct replica *replica, uint64_t limit)
{
	size_t count;
	struct progress *entries = summary_entries(&replica->summary, &count);
	if (replica->summary.purged > limit)
		replica->summary.purged = 0;
	for (size_t i = 0; i < count; i++)
		if (entries[i].timestamp > limit)
			entries[i].timestamp = replica->summary.purged;
	for (size_t i = 0; i < count; i++)
		advance(replica, replica->id, entries[i].timestamp);
	replica->changed = true;
}

/* The replica's own writes are repeated now. Those of others, whose clocks were wrong together with this one, get the
 * lowest timestamp that is not purged: their owners repeat them, and this copy may be stale. */
int64_t replica_rewind(struct replica *replica)
{
	uint64_t limit = replica->config.now(replica->config.context) + ((uint64_t)CLUSTERD_CLOCK_DRIFT_MS << 16);
	if (failed(replica) || replica_highest(replica) <= limit)
		return -1;
	struct bytes names = {0};
	struct bytes value = {0};
	struct record record;
	int64_t count = 0;
	rewind_summary(replica, limit);
	for (sqlite3_stmt *all = prepare(replica, SCAN_ALL); next_record(replica, all, &record);) {
		if (record.timestamp > limit)
			write_string(&names, record.name);
		else
			advance(replica, replica->id, record.timestamp);
	}
	for (struct reader reader = {.rest = bytes_span(&names)}; reader_has_more(&reader); count++) {
		struct span name = read_string(&reader);
		if (!replica_find(replica, name, true, &record))
			break;
		bytes_assign(&value, record.value);
		record.name = name;
		record.value = bytes_span(&value);
		if (record.origin == replica->id) {
			replica_write(replica, &record);
		} else {
			record.timestamp = replica->summary.purged + 1;
			record.origin = replica->id;
			put_record(replica, &record);
		}
	}
	bytes_finish(&names);
	bytes_finish(&value);
	return count;
}
