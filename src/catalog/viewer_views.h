/* The one filter for SQL. TEMP views on a connection show its viewer only the public columns of table_list.h, the rows of
 * a namespace, or the instances of a scope or a link. A pass over each statement keeps it from reaching past the views.
 * This header is private to the directory. */
#ifndef CLUSTERD_CATALOG_VIEWER_VIEWS_H
#define CLUSTERD_CATALOG_VIEWER_VIEWS_H

#include "base/buffer.h"
#include "base/error.h"
#include "catalog/query_viewer.h"

#include <sqlite3.h>

/* Whether every table and view is shadowed. Otherwise the viewer reads all of them, or runs only trusted statements. */
static inline bool viewer_views_hide_all(const struct query_viewer *viewer)
{
	return (query_viewer_kind(viewer) & ~(unsigned)(VIEWS_OF_SCOPE | VIEWS_OF_INSTANCE)) != 0;
}

/* Shadows what the viewer may see only in part, and returns SQLite's code. While a statement runs, `*viewer` is who it runs for. Its
 * kind must stay the same. */
int viewer_views_create(sqlite3 *database, struct query_viewer *viewer);

/* Appends the statement without its INDEXED BY clauses, which views refuse. Returns ERR_DENIED if it names the schema
 * `main`, which has the real tables. If the views hide all tables, every statement must pass through here. */
int viewer_views_rewrite(const char *sql, struct buffer *out, struct error *error);

#endif
