/* Warns the user who changes jobs of the routes and names that will then not lead to the job that declares them. The ingress
 * serves the route of the older job, and the first of a task's networks that has a name answers. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_CONFLICTS_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_CONFLICTS_H

#include "coordinator/state/jobs/jobs.h"

struct job_intent {
	const struct definition *definition; /* that the job of this name is to have; the job may not exist yet */
	bool stops;
	uint64_t continued; /* the stopped job whose routes a new one takes over, or 0 */
};

void jobs_warn_of_conflicts(const struct machine *machine, const struct job_intent *intents, size_t count,
                            struct buffer *warnings);

/* Host names are global. Returns ERR_CONFLICT if a route's host overlaps that of a job in another namespace, even a
 * stopped one. This reads the table `job`, so a command must have called jobs_flush. */
int routes_check_hosts(const struct machine *machine, const struct definition *definition, struct error *error);

#endif
