/* The scenario of --liveness in which one server is behind a slow link, while a client writes large values. */
#ifndef CLUSTERD_SIM_SIM_BANDWIDTH_H
#define CLUSTERD_SIM_SIM_BANDWIDTH_H

#include "sim/sim.h"

void bandwidth_begin(struct sim *sim);
void bandwidth_end(struct sim *sim); /* checks that all was written, without an election */
/* How long a packet that is sent now takes to cross the slow link; 0 if it does not. */
msec bandwidth_delay(struct sim *sim, uint32_t from, uint32_t to, size_t size);
/* false: the connection belongs to another client. */
bool bandwidth_response(struct sim *sim, uint64_t connection, const Clusterd__Wire__Response *response);

#endif
