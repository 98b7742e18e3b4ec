/* The conditions of the partial indexes of migrations 13 and 14. A query must repeat a condition to use its index. */
#ifndef CLUSTERD_CATALOG_PARTIAL_INDEXES_H
#define CLUSTERD_CATALOG_PARTIAL_INDEXES_H

#define SQL_INSTANCE_WAITS "(phase = 'delayed' OR phase = 'queued')"
#define SQL_IS_RATE_OF_QUEUE "substr(process, -1) = '['"
/* The text is EVENT_WAIT_PREFIX of records/events.h. */
#define SQL_IS_EVENT(column) "substr(" column ", 1, 15) = 'clusterd:event:'"
#define SQL_IS_EVENT_WAIT "kind = 'signal' AND state = 'running' AND " SQL_IS_EVENT("process")
/* A label can mention a stored file only if its name and value together are longer than a hash. */
#define SQL_LABEL_HAS_ROOM_FOR_HASH "length(CAST(name || value AS BLOB)) > 64"

#endif
