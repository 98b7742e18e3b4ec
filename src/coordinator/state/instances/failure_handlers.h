/* Starts the workflow that `on_failure` names. Private to the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_FAILURE_HANDLERS_H
#define CLUSTERD_COORDINATOR_STATE_FAILURE_HANDLERS_H

#include "coordinator/state/internal.h"

/* Call this when an instance fails or ends at its deadline. Its handler starts at the end of the same command. */
void failure_handler_request(struct machine *machine, const struct running *running);

#endif
