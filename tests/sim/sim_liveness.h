/* The run of --liveness, in which a fault stays and the cluster must work around it. See sim_liveness.c. */
#ifndef CLUSTERD_SIM_SIM_LIVENESS_H
#define CLUSTERD_SIM_SIM_LIVENESS_H

#include "sim/sim_load.h"

bool liveness_has_nat(const struct sim *sim); /* then it needs two agents */
bool liveness_is_outbound_only(const struct server *server);
bool liveness_done(struct sim *sim);

#endif
