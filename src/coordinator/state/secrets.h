/* Applies the commands that change users' secrets and stored envelopes. Private to the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_SECRETS_H
#define CLUSTERD_COORDINATOR_STATE_SECRETS_H

#include "coordinator/state/machine.h"

/* Applies COMMAND_PUT_SECRET, COMMAND_DELETE_SECRET or COMMAND_REENCRYPT. Returns 0, or the catalog's error. */
int apply_secrets(struct machine *machine, const struct command *command, struct answer *ret_answer);

#endif
