/* See value_types.h. */
#include "catalog/tables/value_types.h"

#include "catalog/statement.h"

static const char *const kinds[] = {"args", "result", "signal", "reply"};

#define PLACE(place) sql_number((place).instance), sql_name(slice_of(kinds[(place).kind])), sql_number((place).position)

int catalog_types_put(struct catalog *catalog, struct value_place place, struct slice types)
{
	return types.size != 0 ? STATEMENT_RUN(catalog, STATEMENT_TYPES_PUT, PLACE(place), sql_name(types))
	                       : STATEMENT_RUN(catalog, STATEMENT_TYPES_REMOVE, PLACE(place));
}

int catalog_types_read(struct catalog *catalog, struct value_place place, struct buffer *out)
{
	int found = STATEMENT_TEXT(catalog, STATEMENT_TYPES_READ, out, PLACE(place));
	return found < 0 ? found : 0;
}

int catalog_has_types(struct catalog *catalog, uint64_t instance)
{
	return STATEMENT_HAS_ROW(catalog, STATEMENT_TYPES_ANY, sql_number(instance));
}
