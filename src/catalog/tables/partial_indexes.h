/* The conditions of the partial indexes in schema13/start_rules.h. A query must repeat a condition to use its index. */
#ifndef CLUSTERD_CATALOG_PARTIAL_INDEXES_H
#define CLUSTERD_CATALOG_PARTIAL_INDEXES_H

#define SQL_IS_RATE_OF_QUEUE "substr(process, -1) = '['"
/* The text is EVENT_WAIT_PREFIX of records/events.h. */
#define SQL_IS_EVENT(column) "substr(" column ", 1, 15) = 'clusterd:event:'"
#define SQL_IS_EVENT_WAIT "kind = 'signal' AND state = 'running' AND " SQL_IS_EVENT("process")

#endif
