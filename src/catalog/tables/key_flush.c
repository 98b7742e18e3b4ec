/* Writes a key buffer to kv, kv_change and lease_key. This runs on the thread that commits, so it uses nothing of the
 * handle except the connection and its statements. */
#include "catalog/statement.h"

#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

#define PREFETCH_DISTANCE 8
#define KEYS_PER_RESIZE 512
#define CACHE_ROOM_KIB 4096

/* utf8_is_text, eight bytes at a time for as long as they are ASCII other than NUL. */
static bool is_text(struct slice value)
{
	const uint64_t ones = UINT64_C(0x0101010101010101);
	uint64_t word;
	for (; value.size >= sizeof word; value.data += sizeof word, value.size -= sizeof word) {
		memcpy(&word, value.data, sizeof word);
		if (((word | (word - ones)) & ones << 7) != 0)
			break;
	}
	return utf8_is_text(value);
}

/* Readable values are stored as text, so that SQL tools show them. Others are blobs. */
static void bind_value(sqlite3_stmt *statement, int index, struct slice value)
{
	if (value.data == NULL)
		sqlite3_bind_null(statement, index);
	else if (is_text(value))
		bind_text(statement, index, value);
	else
		bind_bytes(statement, index, value);
}

static void bind_key(sqlite3_stmt *statement, int first, const struct catalog_key *key)
{
	bind_text(statement, first, key->key);
	bind_value(statement, first + 1, key->value);
	bind_number(statement, first + 2, key->version);
	bind_id(statement, first + 3, key->lease);
	bind_number(statement, first + 4, key->created);
}

/* The SQL function note_stored(created, lease), by which STATEMENT_KEY_UPSERT reports the row that it replaces.
 * RETURNING would create a temporary table for each row, and could not return the former lease. */
static void note_stored(sqlite3_context *context, int count, sqlite3_value **arguments)
{
	struct buffered_key *key = ((struct catalog *)sqlite3_user_data(context))->upserted;
	(void)count;
	key->stored_created = (uint64_t)sqlite3_value_int64(arguments[0]);
	key->stored_lease = (uint64_t)sqlite3_value_int64(arguments[1]);
	sqlite3_result_int64(context, (sqlite3_int64)key->stored_created);
}

int keys_register(struct catalog *catalog)
{
	int code = sqlite3_create_function(catalog->database, "note_stored", 2, SQLITE_UTF8 | SQLITE_DIRECTONLY,
	                                   catalog, note_stored, NULL, NULL);
	return code == SQLITE_OK ? 0 : catalog_failure(catalog, code, "set up");
}

int keys_read_stored(struct catalog *catalog, struct buffered_key *key)
{
	sqlite3_stmt *statement;
	int result = statement_prepare(catalog, STATEMENT_KEY_STAT, &statement);
	if (result != 0)
		return result;
	bind_text(statement, 1, key->row.key);
	result = statement_row(catalog, statement);
	if (result == 1) {
		ROW_READ(struct catalog_key, KEY_STAT_COLUMNS);
		key->stored_lease = row.lease;
		key->stored_created = row.created;
	}
	statement_end(statement);
	key->unread = false;
	return result < 0 ? result : 0;
}

struct catalog_key buffered_key_row(const struct buffered_key *key)
{
	struct catalog_key row = key->row;
	row.created = key->inherits ? key->stored_created : row.created;
	return row;
}

struct catalog_change buffered_change_row(const struct key_buffer *buffer, size_t position)
{
	const struct buffered_change *change = &buffer->changes[position];
	struct catalog_key key = change->key;
	if (change->inherits != NULL)
		key.created = change->inherits->stored_created;
	return (struct catalog_change){.seq = buffer->first_seq + position, .key = key, .bytes = change->bytes};
}

static int write_key(struct catalog *catalog, struct buffered_key *key)
{
	sqlite3_stmt *statement;
	int result = key->unread && !key->inherits ? keys_read_stored(catalog, key) : 0;
	enum statement_id put = key->unread ? STATEMENT_KEY_UPSERT : STATEMENT_KEY_PUT;
	if (result == 0)
		result = statement_prepare(catalog, key->deleted ? STATEMENT_KEY_DELETE : put, &statement);
	if (result != 0)
		return result;
	struct catalog_key row = buffered_key_row(key);
	if (key->deleted)
		bind_text(statement, 1, row.key);
	else
		bind_key(statement, 1, &row);
	catalog->upserted = key;
	return statement_run(catalog, statement);
}

static int end_stored_lease(struct catalog *catalog, const struct buffered_key *key)
{
	sqlite3_stmt *statement;
	if (key->stored_lease == 0 || key->stored_lease == key->row.lease)
		return 0;
	int result = statement_prepare(catalog, STATEMENT_LEASE_KEY_DELETE, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, key->stored_lease);
	bind_text(statement, 2, key->row.key);
	return statement_run(catalog, statement);
}

static int append_changes(struct catalog *catalog, const struct key_buffer *buffer, size_t position, int count)
{
	sqlite3_stmt *statement;
	int result = statement_prepare(catalog, count == 1 ? STATEMENT_CHANGE_APPEND : STATEMENT_CHANGES_APPEND,
	                               &statement);
	if (result != 0)
		return result;
	for (int i = 0; i < count; i++) {
		struct catalog_change change = buffered_change_row(buffer, position + (size_t)i);
		bind_key(statement, 7 * i + 1, &change.key);
		bind_number(statement, 7 * i + 6, change.seq);
		bind_number(statement, 7 * i + 7, change.bytes);
	}
	return statement_run(catalog, statement);
}

static int delete_changes(struct catalog *catalog, uint64_t before)
{
	sqlite3_stmt *statement;
	int result = statement_prepare(catalog, STATEMENT_CHANGES_DELETE, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, before);
	return statement_run(catalog, statement);
}

/* Key order is not the order in memory, so each key would otherwise cost several cache misses. */
static void prefetch(const struct key_buffer *buffer, size_t position)
{
	size_t near = position + PREFETCH_DISTANCE / 2;
	if (position + PREFETCH_DISTANCE >= buffer->key_count)
		return;
	__builtin_prefetch(buffer->keys[position + PREFETCH_DISTANCE].key);
	__builtin_prefetch(&buffer->keys[position + PREFETCH_DISTANCE].key->deleted);
	const struct catalog_key *row = &buffer->keys[near].key->row;
	__builtin_prefetch(row->key.data);
	for (size_t at = 0; at < row->value.size && at < 256; at += 64)
		__builtin_prefetch(row->value.data + at);
}

/* A failure costs only speed. */
static void set_cache_size(struct catalog *catalog, int kib)
{
	char sql[48];
	snprintf(sql, sizeof sql, "PRAGMA cache_size = -%d", kib);
	sqlite3_exec(catalog->database, sql, NULL, NULL, NULL);
}

/* Once changed pages fill its cache, SQLite keeps no others, and would read the whole path from the root for each key.
 * This drops the unchanged pages that exceed the usual size, and makes room for the next ones. */
static void make_cache_room(struct catalog *catalog)
{
	int bytes = 0;
	int unused;
	set_cache_size(catalog, CACHE_SIZE_KIB);
	sqlite3_db_status(catalog->database, SQLITE_DBSTATUS_CACHE_USED, &bytes, &unused, 0);
	if (bytes / 1024 + CACHE_ROOM_KIB > CACHE_SIZE_KIB)
		set_cache_size(catalog, bytes / 1024 + CACHE_ROOM_KIB);
}

int keys_flush(struct catalog *catalog, struct key_buffer *buffer)
{
	int result = 0;
	for (size_t i = key_buffer_seek(buffer, SLICE("")); i < buffer->key_count && result == 0; i++) {
		struct buffered_key *key = buffer->keys[i].key;
		if ((i + 1) % KEYS_PER_RESIZE == 0)
			make_cache_room(catalog);
		prefetch(buffer, i);
		result = write_key(catalog, key);
		if (result == 0)
			result = end_stored_lease(catalog, key);
	}
	/* Deleting comes first, so that the new changes reuse the pages. */
	if (result == 0 && buffer->delete_before != 0)
		result = delete_changes(catalog, buffer->delete_before);
	size_t position = buffer->delete_before > buffer->first_seq ? buffer->delete_before - buffer->first_seq : 0;
	while (position < buffer->change_count && result == 0) {
		int count = buffer->change_count - position >= CHANGES_PER_APPEND ? CHANGES_PER_APPEND : 1;
		result = append_changes(catalog, buffer, position, count);
		position += (size_t)count;
	}
	if (buffer->key_count >= KEYS_PER_RESIZE)
		set_cache_size(catalog, CACHE_SIZE_KIB);
	key_buffer_finish(buffer);
	if (result != 0)
		catalog->failed = result; /* writes that had been accepted are lost */
	return result;
}
