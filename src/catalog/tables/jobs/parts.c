/* See parts.h. */
#include "catalog/tables/jobs/parts.h"

#include "catalog/statement.h"

int catalog_part_add(struct catalog *catalog, const struct catalog_part *row)
{
	return STATEMENT_RUN(catalog, STATEMENT_PART_ADD, ROW_VALUES(PART_COLUMNS));
}

int catalog_part_next(struct catalog *catalog, struct arena *arena, struct catalog_part *cursor)
{
	sqlite3_stmt *statement;
	int result = STATEMENT_BIND(catalog, STATEMENT_PART_NEXT, &statement, sql_number(cursor->seq));
	if (result != 0)
		return result;
	if ((result = statement_row(catalog, statement)) == 1) {
		ROW_READ(struct catalog_part, PART_COLUMNS);
		ROW_KEEP(arena, PART_COLUMNS);
		*cursor = row;
	}
	statement_end(statement);
	return result;
}

int catalog_parts_delete(struct catalog *catalog, uint64_t seq, uint32_t kind, struct slice name)
{
	return STATEMENT_RUN(catalog, STATEMENT_PARTS_DELETE, sql_number(seq), sql_number(kind), sql_name(name));
}
