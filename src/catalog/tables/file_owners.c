/* The tables file_owner and file_upload. */
#include "catalog/tables/file_owners.h"

#include "base/name_patterns.h"
#include "catalog/statement.h"

static int prepare(struct catalog *catalog, enum statement_id id, struct slice hash, struct slice name,
                   sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result == 0) {
		bind_name(*ret_statement, 1, hash);
		bind_name(*ret_statement, 2, name);
	}
	return result;
}

static int put(struct catalog *catalog, enum statement_id id, struct slice hash, struct slice name, uint64_t number)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, id, hash, name, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 3, number);
	return statement_run(catalog, statement);
}

int catalog_file_owner_put(struct catalog *catalog, struct slice hash, struct slice name, uint64_t instance)
{
	return put(catalog, STATEMENT_FILE_OWNER_PUT, hash, name, instance);
}

int catalog_file_upload_put(struct catalog *catalog, struct slice hash, struct slice owner, msec now, msec expired)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_FILE_UPLOADS_EXPIRE, &statement, sql_number(expired));
	if (result != 0)
		return result;
	result = statement_run(catalog, statement);
	return result != 0 ? result : put(catalog, STATEMENT_FILE_UPLOAD_PUT, hash, owner, (uint64_t)now);
}

/* It looks at one row for each name, however many instances have the file. */
int catalog_file_has_owner(struct catalog *catalog, struct slice hash, struct slice patterns)
{
	struct buffer name = BUFFER_EMPTY;
	int result;
	do {
		sqlite3_stmt *statement;
		struct buffer next = BUFFER_EMPTY;
		if ((result = prepare(catalog, STATEMENT_FILE_OWNER_NEXT, hash, buffer_slice(&name), &statement)) != 0)
			break;
		if ((result = statement_row(catalog, statement)) == 1)
			buffer_append_slice(&next, column_text(statement, 0));
		statement_end(statement);
		buffer_finish(&name);
		name = next;
	} while (result == 1 && !name_patterns_match(patterns, buffer_slice(&name)));
	buffer_finish(&name);
	return result;
}

int catalog_file_has_upload(struct catalog *catalog, struct slice hash, struct slice owner)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, STATEMENT_FILE_UPLOAD_HAS, hash, owner, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}
