/* What the leader looks up about earlier jobs and allocations, and the table node_restart. */
#ifndef CLUSTERD_CATALOG_JOB_HISTORY_H
#define CLUSTERD_CATALOG_JOB_HISTORY_H

#include "catalog/catalog.h"

/* Finds the node of the task's newest allocation of this version, or of any version if that is 0. */
int catalog_task_last_node(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t version, uint64_t *ret_node);
/* Finds the node of the task's latest ended allocation that has overlapped with this one. ERR_NOT_FOUND: none has. */
int catalog_task_partner_node(struct catalog *catalog, uint64_t job, uint32_t task, uint64_t allocation, msec placed_ms,
                              uint64_t *ret_node);
/* Whether this version of the task crashed at or before `since`, and every later attempt has crashed within `stable`.
 * Returns 1, 0 or an error. ERR_NOT_FOUND: all attempts that the catalog has are such later crashes. */
int catalog_task_crashes_since(struct catalog *catalog, uint64_t job, uint32_t task, uint32_t version, msec since,
                               msec stable);
/* These write the nodes of up to `limit` failed allocations, the latest first, and return their number or an error.
 * The first considers only allocations with an id above `after`. */
int catalog_task_failed_nodes(struct catalog *catalog, uint64_t job, uint32_t task, uint64_t after, uint32_t limit,
                              uint64_t *ret_nodes);
int catalog_job_failed_nodes(struct catalog *catalog, uint64_t job, uint32_t limit, uint64_t *ret_nodes);

struct catalog_job_outcome {
	uint64_t id; /* 0: there is no such job */
	bool completed;
	bool active;
};

/* The newest job of this name that is not a run of a periodic job. It may have expired. */
int catalog_job_newest(struct catalog *catalog, struct slice name, struct catalog_job_outcome *ret_outcome);

/* What a job ran with. The caller starts it as all zero, and finishes the buffers. */
struct catalog_job_run {
	uint64_t id;
	struct buffer name, args;
	uint32_t version, count;
	uint32_t newest_version; /* It differs from `version` after an unfinished update. */
	bool is_part;            /* of another job, or of a workflow */
	bool paused;
	uint64_t parent, instance;
};

/* Changes nothing if there is no such job. */
int catalog_job_run_read(struct catalog *catalog, uint64_t id, struct catalog_job_run *run);
/* Makes catalog_job_run_read give this version instead of the job's last one, unless it is 0, and this value of `paused`. */
int catalog_job_set_start(struct catalog *catalog, uint64_t id, uint32_t version, bool paused);
/* Keeps the outcomes of the jobs that catalog_jobs_expire may delete with the same arguments: one row for each name. */
int catalog_jobs_remember(struct catalog *catalog, msec before, int count);

/* Records that this generation of a node's daemon stops on purpose, so that the view `endpoint` keeps its tasks. */
int catalog_node_restarts(struct catalog *catalog, uint64_t node, uint64_t generation);

#endif
