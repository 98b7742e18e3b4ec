/* Reads and writes the table idempotency_key. Its ids are consecutive, so old rows are found without an index. */
#include "catalog/tables/idempotency.h"

#include "catalog/statement.h"

int catalog_idempotency_read(struct catalog *catalog, struct slice key, struct buffer *storage,
                             struct catalog_idempotency *ret_row)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IDEMPOTENCY_READ, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, key);
	result = statement_row(catalog, statement);
	if (result == 1) {
		struct slice fingerprint = column_text(statement, 0);
		struct slice text = column_text(statement, 4);
		buffer_clear(storage);
		buffer_append_slice(storage, fingerprint);
		buffer_append_slice(storage, text);
		const char *copy = buffer_string(storage);
		*ret_row = (struct catalog_idempotency){
			.key = key,
			.fingerprint = {copy, fingerprint.size},
			.created_ms = (msec)column_number(statement, 1),
			.number = column_number(statement, 2),
			.existed = column_number(statement, 3) != 0,
			.text = {text.data != NULL ? copy + fingerprint.size : NULL, text.size},
		};
	}
	statement_end(statement);
	return result;
}

static int expire(struct catalog *catalog, msec before, uint64_t kept)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IDEMPOTENCY_EXPIRE, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, (uint64_t)before);
	bind_number(statement, 2, kept);
	return statement_run(catalog, statement);
}

int catalog_idempotency_insert(struct catalog *catalog, const struct catalog_idempotency *row, msec expired_before,
                               uint64_t kept)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_IDEMPOTENCY_INSERT, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, row->key);
	bind_name(statement, 2, row->fingerprint);
	bind_number(statement, 3, (uint64_t)row->created_ms);
	bind_number(statement, 4, row->number);
	bind_number(statement, 5, row->existed);
	bind_text(statement, 6, row->text);
	result = statement_run(catalog, statement);
	return result != 0 ? result : expire(catalog, expired_before, kept);
}
