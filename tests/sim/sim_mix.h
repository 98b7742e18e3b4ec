/* What a seed chooses for its run. See sim_mix.c. */
#ifndef CLUSTERD_SIM_SIM_MIX_H
#define CLUSTERD_SIM_SIM_MIX_H

#include "sim/sim.h"

/* Seeds the random streams, and completes the options in sim->options. */
void mix_choose(struct sim *sim, const struct sim_options *options);
void mix_print(const struct sim *sim);

#endif
