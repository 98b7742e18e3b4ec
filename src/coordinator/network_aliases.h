/* In a cluster network, the name of a task comes before an alias (overlay/names.h). The leader refuses an alias that
 * would lose in this way, so that it does not silently lead to another job. */
#ifndef CLUSTERD_COORDINATOR_NETWORK_ALIASES_H
#define CLUSTERD_COORDINATOR_NETWORK_ALIASES_H

#include "coordinator/state/jobs/jobs.h"

/* ERR_CONFLICT if `job`, which is about to run with the others of `registration`, has an alias that is the name of
 * another job's task, or the reverse. */
int network_aliases_check(const struct machine *machine, const struct registration *registration,
                          const struct definition *job, struct error *error);

#endif
