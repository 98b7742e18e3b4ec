/* Writes the JSON of a response to ReadUsage: one node's part, and the merged parts of all nodes. A job has a row for
 * each node, because peaks on different nodes cannot be added. */
#ifndef CLUSTERD_DAEMON_USAGE_USAGE_REPORT_H
#define CLUSTERD_DAEMON_USAGE_USAGE_REPORT_H

#include "base/json_writer.h"
#include "daemon/usage/usage_store.h"

#define USAGE_JOBS_MAX 1000 /* rows; those with the least memory are left out, and counted */

struct usage_report {
	const char *node;
	const char *job;       /* the only one to write; NULL: all */
	const char *detailed;  /* the series whose points are written; NULL: none */
	const char *namespace; /* Only its jobs are written. NULL or an empty text stands for all. */
	msec step;             /* 0: the table has the present values */
};

/* Appends a node's part, an object. */
void usage_report_write(const struct usage_report *report, const struct usage_series *table, struct buffer *out);
/* Writes the members "nodes", by name, "jobs", by descending memory, and "omitted". A part may be empty. Only
 * the jobs of the namespace are listed, or all if it is empty. */
void usage_report_merge(const struct slice *parts, size_t count, const char *namespace, struct json_writer *json);

#endif
