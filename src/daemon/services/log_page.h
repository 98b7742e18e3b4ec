/* Reads one page of a workflow's step logs on this node.
 *
 * A page continues from a cursor "LAST.LOG.OFFSET.LOG.OFFSET...": the client has read all logs with ids up to LAST,
 * except for those listed, which it has read up to the given offsets. */
#ifndef CLUSTERD_DAEMON_SERVICES_LOG_PAGE_H
#define CLUSTERD_DAEMON_SERVICES_LOG_PAGE_H

#include "base/buffer.h"
#include "executor/calls/step_logs.h"
#include "executor/tasks/allocations.h"

struct log_page;

struct log_page_query {
	uint64_t instance;
	uint32_t ref; /* 0: all calls */
	struct slice cursor;
	size_t size; /* bytes of output at most */
	const char *node_name;
	bool only_waits; /* See ReadLogs. */
};

/* Selects the logs to read; on the loop's thread. The cursor consists of digits and dots. */
struct log_page *log_page_create(const struct step_logs *logs, const struct allocations *allocations,
                                 const struct log_page_query *query);
/* Reads them, on any thread, and appends {"items", "next", "more"}. */
void log_page_read(struct log_page *page, struct buffer *out);
void log_page_destroy(struct log_page *page);

#endif
