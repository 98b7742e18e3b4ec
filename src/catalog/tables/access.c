/* Reads and writes the tables `token` and `audit`. The times of audit rows never decrease, so the oldest come first.
 *
 * The audit rows of each person's tokens form a share, and all other rows form the share with the empty name. Each share
 * numbers its rows consecutively, so the limit on their count never lets one share displace another. A row from before
 * FEATURE_POLICY has no number, and its id stands for it. */
#include "catalog/tables/access.h"

#include "catalog/statement.h"

int catalog_tokens(struct catalog *catalog, void (*each)(void *context, const struct catalog_token *row), void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_TOKENS, &statement);
	while (statement_next(catalog, statement, &result)) {
		ROW_READ(struct catalog_token, TOKEN_COLUMNS);
		each(context, &row);
	}
	return result;
}

int catalog_token_insert(struct catalog *catalog, const struct catalog_token *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOKEN_INSERT, ROW_VALUES(TOKEN_COLUMNS));
}

int catalog_token_delete(struct catalog *catalog, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOKEN_DELETE, sql_name(name));
}

int catalog_tokens_delete_of(struct catalog *catalog, struct slice namespace, struct slice kept)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOKENS_DELETE_OF, sql_name(namespace), sql_name(kept));
}

int catalog_tokens_delete_expired(struct catalog *catalog, msec now)
{
	return STATEMENT_RUN(catalog, STATEMENT_TOKENS_EXPIRE, sql_number(now));
}

int catalog_ended_logins(struct catalog *catalog, void (*each)(void *context, struct slice identity, msec expires),
                         void *context)
{
	sqlite3_stmt *statement;
	int result = statement_get(catalog, STATEMENT_ENDED_LOGINS, &statement);
	while (statement_next(catalog, statement, &result))
		each(context, column_bytes(statement, 0), (msec)column_number(statement, 1));
	return result;
}

int catalog_login_end(struct catalog *catalog, struct slice identity, msec expires, uint64_t most)
{
	uint64_t others;
	int code = STATEMENT_NUMBER(catalog, STATEMENT_ENDED_LOGINS_COUNT, &others, sql_bytes(identity),
	                            sql_number(expires));
	if (code != 0 || others >= most)
		return code != 0 ? code : 1;
	return STATEMENT_RUN(catalog, STATEMENT_ENDED_LOGIN_PUT, sql_bytes(identity), sql_number(expires));
}

int catalog_ended_logins_expire(struct catalog *catalog, msec before)
{
	return STATEMENT_RUN(catalog, STATEMENT_ENDED_LOGINS_EXPIRE, sql_number(before > 0 ? before : 0));
}

int catalog_lease_is_of(struct catalog *catalog, uint64_t lease, struct slice prefix)
{
	return lease > INT64_MAX
	               ? 0
	               : STATEMENT_HAS_ROW(catalog, STATEMENT_LEASE_OF_OWNER, sql_number(lease), sql_name(prefix));
}

int catalog_audit_insert(struct catalog *catalog, const struct catalog_audit *row, bool has_shares)
{
	return STATEMENT_RUN(catalog, STATEMENT_AUDIT_INSERT, ROW_VALUES(AUDIT_COLUMNS) sql_number(has_shares));
}

int catalog_audit_has_expired(struct catalog *catalog, msec before, uint64_t kept)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_AUDIT_HAS_EXPIRED, sql_number(before > 0 ? (uint64_t)before : 0),
	                         sql_number(kept));
}

int catalog_audit_expire(struct catalog *catalog, msec before, uint64_t kept)
{
	return STATEMENT_RUN(catalog, STATEMENT_AUDIT_EXPIRE, sql_number(before > 0 ? (uint64_t)before : 0),
	                     sql_number(kept));
}
