/* The SQL about the catalog's own schema. See jobs.h for the conventions. */
#ifndef CLUSTERD_QUERIES_TABLES_H
#define CLUSTERD_QUERIES_TABLES_H

#include "base/buffer.h"

/* Appends the statement that lists the tables and views, with their columns and descriptions. For a terminal, the most
 * useful ones come first, and the description precedes the long list of columns. */
void table_listing_write(bool for_terminal, struct buffer *sql);
/* Returns the table that a user may have meant, or NULL. */
const char *table_suggest(struct slice unknown);

#endif
