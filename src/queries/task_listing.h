/* The running tasks of a job with their image, volumes, CPU and memory, for `job status` and the HTTP API. The rows come
 * from the catalog, and the measurements from each task's node (ReadOutput.usage_of_job). */
#ifndef CLUSTERD_QUERIES_TASK_LISTING_H
#define CLUSTERD_QUERIES_TASK_LISTING_H

#include "base/json_writer.h"
#include "queries/jobs.h"
#define TASK_USAGE_WAIT_MS 3000 /* for one node */
#define TASKS_ASKED_TOGETHER 40 /* The most nodes that are asked at once. FIRST_RUNNING_TASKS has no more rows. */

/* clang-format off */
#define TASK_SETTING(name) \
	"(SELECT value FROM job_setting AS s WHERE s.name = j.name AND s.version = a.version AND setting = '" name "')"
/* The tasks of the job with the id ?1, or of its runs. It can be continued with " AND …". */
#define TASK_LISTING \
	"SELECT a.id, iif(n.state = 'alive', a.node, NULL), a.job, a.task, n.name, " TASK_SETTING("image") ", " \
	TASK_SETTING("volumes") " FROM allocation AS a JOIN job AS j ON j.id = a.job LEFT JOIN node AS n ON n.id = a.node" \
	" WHERE a.job IN " JOB_AND_RUNS " AND a.state = 'running'"
#define FIRST_RUNNING_TASKS TASK_LISTING " ORDER BY a.job DESC, a.task LIMIT 40"
/* clang-format on */

/* Finds the next node to ask, and the job to ask it about. Both start at 0. Returns false after the last. */
bool task_listing_next(struct slice rows, uint64_t *node, uint64_t *job);
/* Adds a node's response to `usage`, a JSON array that starts as an empty buffer. */
void task_listing_add_usage(struct buffer *usage, struct slice payload);
/* Writes an array of objects. The measurements of a task are null if its node has not responded. */
void task_listing_write(struct json_writer *json, const char *key, struct slice rows, struct slice usage);

#endif
