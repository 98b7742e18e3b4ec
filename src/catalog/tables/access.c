/* Reads and writes the tables `token` and `audit`. Audit ids are consecutive and times never decrease, so expired rows
 * are always the first ones. */
#include "catalog/tables/access.h"

#include "catalog/statement.h"

int catalog_tokens(struct catalog *catalog, void (*each)(void *context, const struct catalog_token *row), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TOKENS, &statement);
	if (result != 0)
		return result;
	while ((result = statement_row(catalog, statement)) == 1) {
		struct catalog_token row = {
			.name = column_text(statement, 0),
			.role = column_text(statement, 1),
			.created_ms = (msec)column_number(statement, 2),
			.expires_ms = (msec)column_number(statement, 3),
			.identity = column_bytes(statement, 4),
			.envelope = column_bytes(statement, 5),
			.workflows = column_text(statement, 6),
			.keys = column_text(statement, 7),
		};
		each(context, &row);
	}
	statement_end(statement);
	return result;
}

int catalog_token_insert(struct catalog *catalog, const struct catalog_token *row)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TOKEN_INSERT, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, row->name);
	bind_name(statement, 2, row->role);
	bind_number(statement, 3, (uint64_t)row->created_ms);
	bind_time(statement, 4, row->expires_ms);
	bind_bytes(statement, 5, row->identity);
	bind_bytes(statement, 6, row->envelope);
	bind_name(statement, 7, row->workflows);
	bind_name(statement, 8, row->keys);
	return statement_run(catalog, statement);
}

int catalog_token_delete(struct catalog *catalog, struct slice name)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TOKEN_DELETE, &statement);
	if (result != 0)
		return result;
	bind_name(statement, 1, name);
	return statement_run(catalog, statement);
}

int catalog_tokens_delete_expired(struct catalog *catalog, msec now)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TOKENS_EXPIRE, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, (uint64_t)now);
	return statement_run(catalog, statement);
}

int catalog_lease_is_of(struct catalog *catalog, uint64_t lease, struct slice prefix)
{
	sqlite3_stmt *statement;
	int result = lease <= INT64_MAX ? statement_get(catalog, STATEMENT_LEASE_OF_OWNER, &statement) : 0;
	if (result != 0 || lease > INT64_MAX)
		return result;
	bind_number(statement, 1, lease);
	bind_name(statement, 2, prefix);
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int catalog_audit_insert(struct catalog *catalog, const struct catalog_audit *row)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_AUDIT_INSERT, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, (uint64_t)row->time_ms);
	bind_name(statement, 2, row->token);
	bind_name(statement, 3, row->action);
	bind_name(statement, 4, row->object);
	return statement_run(catalog, statement);
}

int catalog_audit_has_expired(struct catalog *catalog, msec before, uint64_t kept)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_AUDIT_HAS_EXPIRED, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, before > 0 ? (uint64_t)before : 0);
	bind_number(statement, 2, kept);
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int catalog_audit_expire(struct catalog *catalog, msec before, uint64_t kept)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_AUDIT_EXPIRE, &statement);
	if (result != 0)
		return result;
	bind_number(statement, 1, before > 0 ? (uint64_t)before : 0);
	bind_number(statement, 2, kept);
	return statement_run(catalog, statement);
}
