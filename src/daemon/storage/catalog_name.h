/* A server's catalog is catalog.db, which people query with any SQLite client. An agent's catalog has the same tables,
 * but only the definitions that it has fetched, so such a query would give a wrong answer. It is therefore agent.db. */
#ifndef CLUSTERD_DAEMON_STORAGE_CATALOG_NAME_H
#define CLUSTERD_DAEMON_STORAGE_CATALOG_NAME_H

#include "base/error.h"

#include <stdbool.h>

/* Returns the path of the catalog in this data directory. The caller frees it. */
char *catalog_name_path(const char *directory);
/* Renames the catalog if it has the name for the other role. The caller must have locked the directory. */
int catalog_name_fit(const char *directory, bool is_agent, struct error *error);

#endif
