/* The tables file_owner and file_upload. */
#include "catalog/tables/file_owners.h"

#include "catalog/statement.h"
#include "records/name_patterns.h"

int catalog_file_owner_put(struct catalog *catalog, struct slice hash, struct slice name, uint64_t instance)
{
	return STATEMENT_RUN(catalog, STATEMENT_FILE_OWNER_PUT, sql_name(hash), sql_name(name), sql_number(instance));
}

int catalog_file_upload_put(struct catalog *catalog, struct slice hash, struct slice owner, msec now, msec expired)
{
	int result = STATEMENT_RUN(catalog, STATEMENT_FILE_UPLOADS_RENEW, sql_number(expired), sql_number(now));
	if (result == 0)
		result = STATEMENT_RUN(catalog, STATEMENT_FILE_UPLOADS_EXPIRE, sql_number(expired));
	return result != 0 ? result
	                   : STATEMENT_RUN(catalog, STATEMENT_FILE_UPLOAD_PUT, sql_name(hash), sql_name(owner),
	                                   sql_number(now));
}

/* It looks at one row for each name, however many instances have the file. */
int catalog_file_has_owner(struct catalog *catalog, struct slice hash, struct slice patterns)
{
	struct buffer name = BUFFER_EMPTY;
	int result;
	do {
		sqlite3_stmt *statement;
		struct buffer next = BUFFER_EMPTY;
		result = STATEMENT_BIND(catalog, STATEMENT_FILE_OWNER_NEXT, &statement, sql_name(hash),
		                        sql_name(buffer_slice(&name)));
		if (result != 0)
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

int catalog_file_complete_hash(struct catalog *catalog, struct slice digits, struct buffer *out)
{
	return STATEMENT_TEXT(catalog, STATEMENT_FILE_HASH_COMPLETE, out, sql_name(digits));
}

int catalog_file_has_upload(struct catalog *catalog, struct slice hash, struct slice owner)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_FILE_UPLOAD_HAS, sql_name(hash), sql_name(owner));
}
