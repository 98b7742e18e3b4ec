/* The tables rollout and job_port. Both describe active jobs only. */
#ifndef CLUSTERD_CATALOG_JOB_ROLLOUTS_H
#define CLUSTERD_CATALOG_JOB_ROLLOUTS_H

#include "catalog/catalog.h"

struct catalog_rollout {
	uint64_t job;
	struct slice kind;
	struct slice state;
	uint32_t version;
	uint32_t previous_version; /* 0: NULL */
	struct slice reason;       /* no data: NULL */
	msec started_ms;
	msec finished_ms; /* 0: NULL */
	bool promoted;
	bool restart;
	uint64_t first_allocation;
	uint64_t revision;
};

int catalog_rollout_put(struct catalog *catalog, const struct catalog_rollout *rollout);
/* Calls `each` for all rows, ordered by job, until it returns an error. */
int catalog_rollouts(struct catalog *catalog, int (*each)(void *context, const struct catalog_rollout *rollout),
                     void *context);

struct catalog_job_port {
	uint64_t job;
	uint32_t version;
	uint32_t position;
	struct slice name; /* no data: NULL */
	bool checked;
};

int catalog_job_port_put(struct catalog *catalog, const struct catalog_job_port *port);
/* Deletes the rows of a job from both tables. */
int catalog_job_details_delete(struct catalog *catalog, uint64_t job);

#endif
