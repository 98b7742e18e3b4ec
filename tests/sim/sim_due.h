/* Checks that each scheduled time of a periodic job fires once. */
#ifndef CLUSTERD_SIM_SIM_DUE_H
#define CLUSTERD_SIM_SIM_DUE_H

#include "coordinator/state/jobs/jobs.h"
#include "sim/sim.h"

#include <sqlite3.h>

/* The entry `index` has fired this time of the job. Every server reports it, also when it applies the entry again. */
void due_check(const struct job *job, msec due, uint64_t index);
/* Defines the SQL function repeats(job name, seconds since 1970): how often that time has fired again after a correction. */
void due_define_repeats(struct sim *sim, sqlite3 *database);

#endif
