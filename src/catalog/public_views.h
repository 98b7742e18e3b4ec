/* What the role `view` and personal tokens see of the catalog. TEMP views hide the private columns of table_list.h on one
 * connection, and a pass over each statement keeps it from reaching past them. Private to this directory. */
#ifndef CLUSTERD_CATALOG_PUBLIC_VIEWS_H
#define CLUSTERD_CATALOG_PUBLIC_VIEWS_H

#include "base/buffer.h"
#include "base/error.h"
#include "catalog/query_viewer.h"

#include <sqlite3.h>

/* Shadows every table and view, and returns SQLite's code. While a statement runs, `*viewer` is who it runs for. Its
 * kind must stay the same. */
int public_views_create(sqlite3 *database, struct query_viewer *viewer);

/* Appends the statement without its INDEXED BY clauses, which views refuse. Returns ERR_DENIED if it names the schema
 * `main`, which has the real tables. Every statement for such a connection must pass through here. */
int public_views_rewrite(const char *sql, struct buffer *out, struct error *error);

#endif
