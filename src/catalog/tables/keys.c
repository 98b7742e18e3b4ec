/* kv and kv_change: keys with their values, and their recent changes. Writes go to the transaction's buffer
 * (key_buffer.h), and reads combine it with the stored rows. */
#include "catalog/catalog.h"
#include "catalog/statement.h"

#include "base/memory.h"

#define CHANGE_GAP "table kv_change has a gap in its sequence numbers"

/* A write outside a transaction is stored immediately. */
static int end_write(struct catalog *catalog)
{
	if (catalog->lent)
		return 0;
	return catalog->in_transaction || catalog->begin_deferred ? catalog->failed : keys_flush(catalog, &catalog->keys);
}

int keys_store(struct catalog *catalog)
{
	int result = catalog_resume(catalog);
	return result != 0 ? result : keys_flush(catalog, &catalog->keys);
}

bool catalog_keys_full(const struct catalog *catalog)
{
	return key_buffer_full(&catalog->keys);
}

static int complete(struct catalog *catalog, struct buffered_key *key)
{
	int result = catalog_commit_wait(catalog);
	return result == 0 && key->unread ? keys_read_stored(catalog, key) : result;
}

static int read_buffered(struct catalog *catalog, struct buffered_key *key, struct catalog_key *ret_key)
{
	int result = complete(catalog, key);
	if (result != 0 || key->deleted)
		return result;
	*ret_key = buffered_key_row(key);
	ret_key->key = ret_key->value = (struct slice){0};
	return 1;
}

static struct catalog_key column_key(sqlite3_stmt *statement)
{
	ROW_READ(struct catalog_key, KEY_COLUMNS);
	return row;
}

int catalog_key_read(struct catalog *catalog, struct slice key, struct catalog_key *ret_key, struct buffer *ret_value)
{
	sqlite3_stmt *statement;
	struct buffered_key *buffered = key_buffer_find(&catalog->keys, key);
	if (buffered != NULL) {
		buffer_append_slice(ret_value, buffered->row.value);
		return read_buffered(catalog, buffered, ret_key);
	}
	int result = STATEMENT_BIND(catalog, STATEMENT_KEY_READ, &statement, sql_text(key));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		struct catalog_key found = column_key(statement);
		buffer_append_slice(ret_value, found.value);
		*ret_key = (struct catalog_key){.version = found.version, .lease = found.lease, .created = found.created};
	}
	statement_end(statement);
	return result;
}

int catalog_key_stat(struct catalog *catalog, struct slice key, struct catalog_key *ret_key)
{
	sqlite3_stmt *statement;
	struct buffered_key *buffered = key_buffer_find(&catalog->keys, key);
	if (buffered != NULL)
		return read_buffered(catalog, buffered, ret_key);
	int result = STATEMENT_BIND(catalog, STATEMENT_KEY_STAT, &statement, sql_text(key));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		ROW_READ(struct catalog_key, KEY_STAT_COLUMNS);
		*ret_key = row;
	}
	statement_end(statement);
	return result;
}

static int replace(struct catalog *catalog, const struct catalog_key *row, bool deleted)
{
	bool added;
	struct buffered_key *key = key_buffer_get(&catalog->keys, row->key, &added);
	key->row = (struct catalog_key){key->row.key, key_buffer_copy(&catalog->keys, row->value), row->version, row->lease,
	                                row->created};
	key->deleted = deleted;
	key->inherits = false;
	return end_write(catalog);
}

int catalog_key_put(struct catalog *catalog, const struct catalog_key *key)
{
	return replace(catalog, key, false);
}

int catalog_key_delete(struct catalog *catalog, struct slice key)
{
	return replace(catalog, &(struct catalog_key){.key = key}, true);
}

static bool begins_with(struct slice text, struct slice prefix)
{
	return text.size >= prefix.size && slice_equal((struct slice){text.data, prefix.size}, prefix);
}

struct listing {
	struct slice prefix, after;
	size_t position; /* of the next buffered key */
	int (*each)(void *context, const struct catalog_key *key);
	void *context;
};

static int list_row(const struct listing *listing, const struct catalog_key *row)
{
	return listing->after.size != 0 && slice_equal(row->key, listing->after) ? 0 : listing->each(listing->context, row);
}

/* Lists the buffered keys up to a stored one, and then that one unless the buffer replaces it. NULL: all that remain. */
static int list_up_to(struct catalog *catalog, struct listing *listing, const struct catalog_key *stored)
{
	while (listing->position < catalog->keys.key_count) {
		struct buffered_key *key = catalog->keys.keys[listing->position].key;
		int order = stored != NULL ? slice_compare(key->row.key, stored->key) : -1;
		if (order > 0 || !begins_with(key->row.key, listing->prefix))
			break;
		listing->position++;
		int result = complete(catalog, key);
		struct catalog_key row = buffered_key_row(key);
		if (result == 0 && !key->deleted)
			result = list_row(listing, &row);
		if (result != 0 || order == 0)
			return result;
	}
	return stored != NULL ? list_row(listing, stored) : 0;
}

int catalog_keys(struct catalog *catalog, struct slice prefix, struct slice after,
                 int (*each)(void *context, const struct catalog_key *key), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_KEYS, &statement);
	if (result != 0)
		return result;
	struct slice from = slice_compare(after, prefix) > 0 ? after : prefix;
	struct listing listing = {prefix, after, key_buffer_seek(&catalog->keys, from), each, context};
	bind_name(statement, 1, from);
	while ((result = statement_row(catalog, statement)) == 1) {
		struct catalog_key key = column_key(statement);
		if (!begins_with(key.key, prefix)) {
			result = 0;
			break;
		}
		result = list_up_to(catalog, &listing, &key);
		if (result != 0)
			break;
	}
	statement_end(statement);
	return result == 0 ? list_up_to(catalog, &listing, NULL) : result;
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

static int append(struct catalog *catalog, uint64_t seq, struct buffered_change change)
{
	struct key_buffer *buffer = &catalog->keys;
	struct change_sizes *sizes = &catalog->change_sizes;
	if (seq != change_sizes_end(sizes)) { /* the first one since the catalog was opened or replaced */
		if (buffer->change_count != 0)
			return catalog->failed = catalog_refuse(catalog, ERR_CORRUPT, CHANGE_GAP);
		sizes->head = sizes->count = 0;
		sizes->first_seq = seq;
	}
	if (buffer->change_count == 0)
		buffer->first_seq = seq;
	mem_grow(buffer->changes, buffer->change_capacity, buffer->change_count + 1);
	buffer->changes[buffer->change_count++] = change;
	change_sizes_add(sizes, (struct change_size){change.key.version, change.bytes}, buffer->first_seq);
	return end_write(catalog);
}

int catalog_change_append(struct catalog *catalog, const struct catalog_change *change)
{
	struct catalog_key key = change->key;
	const struct buffered_key *buffered = key_buffer_find(&catalog->keys, key.key);
	bool same = buffered != NULL && key.value.size != 0 && slice_equal(buffered->row.value, key.value);
	key.key = buffered != NULL ? buffered->row.key : key_buffer_copy(&catalog->keys, key.key);
	key.value = same ? buffered->row.value : key_buffer_copy(&catalog->keys, key.value);
	return append(catalog, change->seq, (struct buffered_change){key, change->bytes, NULL});
}

int catalog_key_set(struct catalog *catalog, const struct catalog_change *change)
{
	bool added;
	struct buffered_key *key = key_buffer_get(&catalog->keys, change->key.key, &added);
	int result = key->row.lease != 0 ? catalog_lease_key_delete(catalog, key->row.lease, key->row.key) : 0;
	if (result != 0)
		return result;
	if (added) {
		key->unread = key->inherits = true;
		key->stored_created = change->key.version;
	} else if (key->deleted) {
		key->deleted = false;
		key->row.created = change->key.version;
	}
	key->row.value = key_buffer_copy(&catalog->keys, change->key.value);
	key->row.version = change->key.version;
	key->row.lease = 0;
	return append(catalog, change->seq, (struct buffered_change){key->row, change->bytes, key->inherits ? key : NULL});
}

bool catalog_change_in_memory(const struct catalog *catalog, uint64_t seq)
{
	return change_sizes_find(&catalog->change_sizes, seq) != NULL;
}

static uint64_t skip_deleted(const struct catalog *catalog, uint64_t seq)
{
	return seq > catalog->keys.delete_before ? seq : catalog->keys.delete_before;
}

static int buffered_changes(struct catalog *catalog, uint64_t seq,
                            int (*each)(void *context, const struct catalog_change *change), void *context)
{
	const struct key_buffer *buffer = &catalog->keys;
	int result = 0;
	for (size_t i = seq > buffer->first_seq ? seq - buffer->first_seq : 0; i < buffer->change_count && result == 0; i++) {
		if (buffer->changes[i].inherits != NULL)
			result = complete(catalog, buffer->changes[i].inherits);
		struct catalog_change change = buffered_change_row(buffer, i);
		if (result == 0)
			result = each(context, &change);
	}
	return result;
}

bool key_is_selected(struct key_selection selection, struct slice key)
{
	return selection.is_prefix ? begins_with(key, selection.key) : slice_equal(key, selection.key);
}

/* Finds the last version at which a wanted key has changed, after which no stored change needs to be read. There may be
 * far more such keys than changes, so the search advances by one key for each change that was read in vain. */
struct last_change {
	struct key_selection wanted;
	sqlite3_stmt *versions;
	uint64_t version;
	bool is_known;
};

/* Returns 1 if the stored changes from this version on are all unwanted, or else 0 or an ERR_. */
static int is_past_last_change(struct catalog *catalog, struct last_change *last, uint64_t version)
{
	int result = last->is_known ? 0 : statement_row(catalog, last->versions);
	if (result < 0)
		return result;
	last->is_known = result == 0 || !key_is_selected(last->wanted, column_text(last->versions, 0));
	if (!last->is_known && column_number(last->versions, 1) > last->version)
		last->version = column_number(last->versions, 1);
	return last->is_known && version > last->version;
}

int catalog_changes(struct catalog *catalog, uint64_t seq, struct key_selection wanted,
                    int (*each)(void *context, const struct catalog_change *change), void *context)
{
	sqlite3_stmt *statement;
	struct last_change last = {.wanted = wanted};
	int result = statement_get(catalog, STATEMENT_CHANGES, &statement);
	if (result == 0)
		result = STATEMENT_BIND(catalog, STATEMENT_LAST_VERSIONS, &last.versions, sql_name(wanted.key));
	if (result != 0)
		return result;
	seq = skip_deleted(catalog, seq);
	bind_number(statement, 1, seq);
	int past = 0;
	while (past == 0 && (result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_key, KEY_COLUMNS);
		struct catalog_change change = {.key = row,
		                                .seq = column_number(statement, column),
		                                .bytes = column_number(statement, column + 1)};
		result = row.key.size != 0 ? each(context, &change) : 0; /* A deleted namespace leaves empty changes. */
		if (result != 0)
			break;
		if (!key_is_selected(wanted, row.key))
			past = is_past_last_change(catalog, &last, row.version);
	}
	statement_end(statement);
	statement_end(last.versions);
	return past < 0 ? past : result == 0 ? buffered_changes(catalog, seq, each, context) : result;
}

static struct catalog_change column_sizes(sqlite3_stmt *statement)
{
	ROW_READ(struct catalog_change, CHANGE_SIZE_COLUMNS);
	return row;
}

/* Advances `seq`, and stops where the sizes in memory start. */
static int stored_sizes(struct catalog *catalog, uint64_t *seq,
                        int (*each)(void *context, const struct catalog_change *change), void *context)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_CHANGE_SIZES, &statement, sql_number(*seq));
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		struct catalog_change change = column_sizes(statement);
		*seq = change.seq + 1;
		result = each(context, &change);
		if (result != 0 || catalog_change_in_memory(catalog, *seq))
			break;
	}
	statement_end(statement);
	return result;
}

int catalog_change_sizes(struct catalog *catalog, uint64_t seq,
                         int (*each)(void *context, const struct catalog_change *change), void *context)
{
	const struct change_sizes *sizes = &catalog->change_sizes;
	seq = skip_deleted(catalog, seq);
	int result = catalog_change_in_memory(catalog, seq) ? 0 : stored_sizes(catalog, &seq, each, context);
	for (seq = seq > sizes->first_seq ? seq : sizes->first_seq; seq < change_sizes_end(sizes) && result == 0; seq++) {
		const struct change_size *size = change_sizes_find(sizes, seq);
		result = each(context, &(struct catalog_change){.seq = seq, .key.version = size->version, .bytes = size->bytes});
	}
	return result;
}

static int read_change(struct catalog *catalog, enum statement_id id, struct catalog_change *ret_change)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, id, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1)
		*ret_change = column_sizes(statement);
	statement_end(statement);
	return result;
}

int catalog_changes_kept(struct catalog *catalog, struct catalog_change *ret_first, struct catalog_change *ret_last)
{
	int result = keys_store(catalog);
	if (result == 0)
		result = read_change(catalog, STATEMENT_CHANGE_FIRST, ret_first);
	return result == 1 ? read_change(catalog, STATEMENT_CHANGE_LAST, ret_last) : result;
}

static int change_version(struct catalog *catalog, uint64_t seq, uint64_t *ret_version)
{
	sqlite3_stmt *statement;
	const struct change_size *size = change_sizes_find(&catalog->change_sizes, seq);
	if (size != NULL) {
		*ret_version = size->version;
		return 0;
	}
	int result = STATEMENT_BIND(catalog, STATEMENT_CHANGE_VERSION, &statement, sql_number(seq));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1)
		*ret_version = column_number(statement, 0);
	statement_end(statement);
	if (result == 0)
		result = catalog_refuse(catalog, ERR_CORRUPT, CHANGE_GAP);
	return result < 0 ? result : 0;
}

int catalog_change_find(struct catalog *catalog, uint64_t first, uint64_t last, uint64_t version, uint64_t *ret_seq)
{
	uint64_t low = first;
	uint64_t high = last + 1;
	while (low < high) {
		uint64_t middle = low + (high - low) / 2;
		uint64_t found = 0;
		int result = change_version(catalog, middle, &found);
		if (result != 0)
			return result;
		if (found < version)
			low = middle + 1;
		else
			high = middle;
	}
	*ret_seq = low;
	return 0;
}

int catalog_changes_delete(struct catalog *catalog, uint64_t before)
{
	catalog->keys.delete_before = skip_deleted(catalog, before);
	change_sizes_drop(&catalog->change_sizes, before);
	return end_write(catalog);
}
