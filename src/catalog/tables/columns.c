/* Binds lists of values to statements, and reads their rows. See columns.h and statement.h. */
#include "catalog/statement.h"

#include "base/arena.h"

#include <assert.h>

int statement_bind(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                   sqlite3_stmt **ret_statement)
{
	int result = statement_get(catalog, id, ret_statement);
	if (result != 0)
		return result;
	sqlite3_stmt *statement = *ret_statement;
	assert((size_t)sqlite3_bind_parameter_count(statement) >= count);
	for (int index = 1; (size_t)index <= count; index++, values++) {
		int code = SQLITE_OK;
		if (values->form == SQL_IS_NUMBER || (values->form == SQL_IS_OPTIONAL && values->number != 0))
			code = sqlite3_bind_int64(statement, index, (sqlite3_int64)values->number);
		else if (values->form == SQL_IS_OPTIONAL || (values->form == SQL_IS_FILLED && values->slice.size == 0))
			code = sqlite3_bind_null(statement, index);
		else if (values->form == SQL_IS_NAME)
			bind_name(statement, index, values->slice);
		else if (values->form == SQL_IS_BYTES)
			bind_bytes(statement, index, values->slice);
		else
			bind_text(statement, index, values->slice);
		assert(code == SQLITE_OK);
	}
	return 0;
}

int statement_run_with(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count)
{
	sqlite3_stmt *statement;
	int result = statement_bind(catalog, id, values, count, &statement);
	return result != 0 ? result : statement_run(catalog, statement);
}

int statement_has_row(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count)
{
	sqlite3_stmt *statement;
	int result = statement_bind(catalog, id, values, count, &statement);
	if (result != 0)
		return result;
	result = statement_row(catalog, statement);
	statement_end(statement);
	return result;
}

int statement_number(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                     uint64_t *ret_number)
{
	sqlite3_stmt *statement;
	int result = statement_bind(catalog, id, values, count, &statement);
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) >= 0)
		*ret_number = result == 1 ? column_number(statement, 0) : 0;
	statement_end(statement);
	return result < 0 ? result : 0;
}

int statement_text(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                   struct buffer *out)
{
	sqlite3_stmt *statement;
	int result = statement_bind(catalog, id, values, count, &statement);
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1)
		buffer_append_slice(out, column_text(statement, 0));
	statement_end(statement);
	return result;
}

int statement_ids(struct catalog *catalog, enum statement_id id, const struct sql_value *values, size_t count,
                  uint64_t *ret_ids)
{
	sqlite3_stmt *statement = NULL;
	int found = 0;
	int result = statement_bind(catalog, id, values, count, &statement);
	while (statement_next(catalog, statement, &result))
		ret_ids[found++] = column_number(statement, 0);
	return result < 0 ? result : found;
}

bool statement_next(struct catalog *catalog, sqlite3_stmt *statement, int *result)
{
	if (*result == 0 && (*result = statement_row(catalog, statement)) == 1) {
		*result = 0;
		return true;
	}
	if (statement != NULL)
		statement_end(statement);
	return false;
}

struct maybe_number column_maybe(sqlite3_stmt *statement, int index)
{
	bool known = sqlite3_column_type(statement, index) != SQLITE_NULL;
	return (struct maybe_number){known, sqlite3_column_int64(statement, index)};
}

void row_keep(struct arena *arena, struct slice *const *slices, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (slices[i] != NULL && slices[i]->data != NULL)
			slices[i]->data = arena_string(arena, *slices[i]);
	}
}
