/* Limits a query about instances to those of some workflows. */
#ifndef CLUSTERD_CATALOG_SCOPED_QUERY_H
#define CLUSTERD_CATALOG_SCOPED_QUERY_H

#include "base/buffer.h"

/* `sql` must be a statement of clusterd's own: any other could read more tables, or name the real ones. `workflows` is
 * empty or a valid list of records/name_patterns.h. */
void scoped_query_write(const char *sql, struct slice workflows, bool in_namespace, struct buffer *out);
/* The same for a single instance. */
void scoped_query_of_instance(const char *sql, uint64_t instance, struct buffer *out);

#endif
