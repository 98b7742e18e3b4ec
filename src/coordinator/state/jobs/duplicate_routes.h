/* Tells the user who runs a job that another one has the same route. The ingress serves that of the older job. */
#ifndef CLUSTERD_COORDINATOR_STATE_JOBS_DUPLICATE_ROUTES_H
#define CLUSTERD_COORDINATOR_STATE_JOBS_DUPLICATE_ROUTES_H

#include "coordinator/state/jobs/jobs.h"

/* Appends one warning for each other job that shares a route with this one. */
void routes_warn_of_duplicates(const struct machine *machine, const struct job *job, struct buffer *warnings);

#endif
