/* The simulator's use and checks of queues, their limits, and delays. */
#ifndef CLUSTERD_SIM_SIM_QUEUES_H
#define CLUSTERD_SIM_SIM_QUEUES_H

#include "sim/sim.h"

#include <sqlite3.h>

void queues_choose(const struct sim *sim, struct flow_run *run); /* when the run is created */
/* Adds the run's queue and delay, if it has them, to its start request. */
void queues_fill(const struct flow_run *run, Clusterd__Wire__Request *message);
void queues_audit(struct sim *sim, sqlite3 *database);
/* When a backup as of this entry is restored. */
void queues_forget_limits_after(uint64_t index);

#endif
