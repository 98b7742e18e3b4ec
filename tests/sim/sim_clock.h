/* A jump of all clocks, and its correction. */
#ifndef CLUSTERD_SIM_SIM_CLOCK_H
#define CLUSTERD_SIM_SIM_CLOCK_H

#include "sim/sim.h"

/* Runs the simulation until `done`, and fails after `limit`. */
typedef void sim_run_until(struct sim *sim, bool (*done)(struct sim *sim), msec limit, const char *what);

void clocks_jump(struct sim *sim, sim_run_until *run_until); /* when nothing else fails */

#endif
