/* Reads and writes the table idempotency_key. Each row takes the next id, so old rows are found without an index. */
#include "catalog/tables/idempotency.h"

#include "catalog/statement.h"

int catalog_idempotency_read(struct catalog *catalog, struct slice key, struct buffer *storage,
                             struct catalog_idempotency *ret_row)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_IDEMPOTENCY_READ, &statement, sql_name(key));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_idempotency, IDEMPOTENCY_COLUMNS);
		buffer_clear(storage);
		buffer_append_slice(storage, row.fingerprint);
		buffer_append_slice(storage, row.text);
		row.key = key;
		row.fingerprint.data = buffer_string(storage);
		if (row.text.data != NULL)
			row.text.data = row.fingerprint.data + row.fingerprint.size;
		*ret_row = row;
	}
	statement_end(statement);
	return result;
}

int catalog_idempotency_insert(struct catalog *catalog, const struct catalog_idempotency *row, msec expired_before,
                               uint64_t kept, bool counts_all)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_IDEMPOTENCY_INSERT, ROW_VALUES(IDEMPOTENCY_COLUMNS));
	if (result == 0 && !counts_all)
		result = STATEMENT_RUN(catalog, STATEMENT_IDEMPOTENCY_TRIM, sql_number(kept));
	if (result != 0)
		return result;
	return STATEMENT_RUN(catalog, STATEMENT_IDEMPOTENCY_EXPIRE, sql_number(expired_before),
	                     sql_number(counts_all ? kept : INT64_MAX));
}

int catalog_idempotency_purge(struct catalog *catalog, uint64_t kept)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_IDEMPOTENCY_PURGE, sql_number(kept));
	return result != 0 ? result : sqlite3_changes(catalog->database);
}
