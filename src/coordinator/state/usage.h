/* Records the CPU time and peak memory of attempts that have ended. These functions fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_USAGE_H
#define CLUSTERD_COORDINATOR_STATE_USAGE_H

#include "coordinator/state/jobs/jobs.h"

/* The instance of the results must exist. */
int usage_record_results(struct machine *machine, const Log__Entry *results);
int usage_record_task(struct machine *machine, struct allocation *ended, struct program_usage usage);

#endif
