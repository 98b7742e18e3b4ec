/* The parts of the views of public_views.c that keep a caller within its namespace. `kind` is from
 * query_viewer_kind. */
#ifndef CLUSTERD_CATALOG_NAMESPACE_VIEWS_H
#define CLUSTERD_CATALOG_NAMESPACE_VIEWS_H

#include "catalog/query_viewer.h"

#include <sqlite3.h>

/* A row of namespace_list.h. */
struct namespace_table {
	const char *name;
	const char *link; /* NULL: the table is about the whole cluster. */
	const char *names;
	const char *messages;
	bool is_of_all_work; /* A personal token sees the public columns of all its rows. */
	unsigned kind;
};

struct namespace_table namespace_table_find(const char *name, unsigned kind);
/* These append SQL about the row `t`: whether the caller sees it, and the value of a column without the prefix. */
void namespace_table_write_condition(const struct namespace_table *table, struct buffer *sql);
void namespace_table_write_value(const struct namespace_table *table, const char *column, struct buffer *sql);
/* Whether queries need an index on a column of this name. It has only ids or states, which all callers may learn. */
bool namespace_column_is_index(const struct namespace_table *table, const char *column);
/* Whether the caller reads this view of the catalog as it is. */
bool namespace_view_counts_all_work(const char *view, unsigned kind);
int namespace_functions_add(sqlite3 *database, struct query_viewer *viewer); /* Returns SQLite's code. */

#endif
