/* The model of the function that replies to the requests of sim_requests.c. */
#ifndef CLUSTERD_SIM_SIM_REQUESTS_H
#define CLUSTERD_SIM_SIM_REQUESTS_H

#include "sim/sim_client.h"

/* Appends the commands of Till for the outcomes in `entries` up to `until`, separated by commas. */
void till_answer(struct slice entries, uint64_t until, struct buffer *out);

#endif
