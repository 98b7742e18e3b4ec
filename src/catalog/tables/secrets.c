/* Reads and writes the table `secret`, and replaces envelopes after a rotation. The catalog never sees a value. */
#include "catalog/tables/secrets.h"

#include "catalog/statement.h"

#include <endian.h>

int catalog_secret_put(struct catalog *catalog, struct catalog_secret *row)
{
	sqlite3_stmt *statement;
	int found = STATEMENT_BIND(catalog, STATEMENT_SECRET_ORIGIN, &statement, sql_name(row->name));
	if (found != 0)
		return found;
	found = statement_row(catalog, statement);
	row->version = found == 1 ? column_number(statement, 0) + 1 : 1;
	row->created_ms = found == 1 ? (msec)column_number(statement, 1) : row->updated_ms;
	statement_end(statement);
	return found < 0 ? found : catalog_secret_write(catalog, row);
}

int catalog_secret_write(struct catalog *catalog, const struct catalog_secret *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_SECRET_PUT, ROW_VALUES(SECRET_COLUMNS));
}

int catalog_secret_delete(struct catalog *catalog, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_SECRET_DELETE, sql_name(name));
}

int catalog_secrets(struct catalog *catalog, void (*each)(void *context, const struct catalog_secret *row),
                    void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_SECRETS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_secret, SECRET_COLUMNS);
		each(context, &row);
	}
	return result;
}

struct envelope_statements {
	enum statement_id next, set;
};

static struct envelope_statements statements_of(struct slice kind)
{
	if (slice_is(kind, "token"))
		return (struct envelope_statements){STATEMENT_TOKEN_ENVELOPE_NEXT, STATEMENT_TOKEN_ENVELOPE_SET};
	if (slice_is(kind, "personal_input"))
		return (struct envelope_statements){STATEMENT_PERSONAL_ENVELOPE_NEXT, STATEMENT_PERSONAL_ENVELOPE_SET};
	return (struct envelope_statements){STATEMENT_SECRET_ENVELOPE_NEXT, STATEMENT_SECRET_ENVELOPE_SET};
}

int catalog_envelope_next(struct catalog *catalog, struct slice kind, uint64_t key_id, struct buffer *name,
                          struct buffer *envelope)
{
	sqlite3_stmt *statement;
	uint64_t stored_id = htole64(key_id);
	enum statement_id id = statements_of(kind).next;
	const struct slice key = {(const char *)&stored_id, sizeof stored_id};
	int result = STATEMENT_BIND(catalog, id, &statement, sql_name(buffer_slice(name)), sql_bytes(key));
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	if (result == 1) {
		buffer_clear(name);
		buffer_append_slice(name, column_text(statement, 0));
		buffer_clear(envelope);
		buffer_append_slice(envelope, column_bytes(statement, 1));
	}
	statement_end(statement);
	return result;
}

int catalog_envelope_replace(struct catalog *catalog, struct slice kind, struct slice name, struct slice previous,
                             struct slice envelope)
{
	enum statement_id id = statements_of(kind).set;
	int result = STATEMENT_RUN(catalog, id, sql_name(name), sql_bytes(previous), sql_bytes(envelope));
	return result != 0 ? result : sqlite3_changes(catalog->database);
}
