/* The load that replaces every server by one with a new name. */
#ifndef CLUSTERD_SIM_SIM_REPLACING_H
#define CLUSTERD_SIM_SIM_REPLACING_H

#include "sim/sim.h"

bool replacing_done(struct sim *sim);

#endif
