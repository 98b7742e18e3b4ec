/* Delivers an event to the workflows that declare it and to the waits for it. Private to the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_EMITTING_H
#define CLUSTERD_COORDINATOR_STATE_EMITTING_H

#include "coordinator/state/internal.h"

/* The text of the answer is a refusal, after which nothing has changed, or else {"started": N, "woken": N}. */
int apply_emit(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);
/* Does the same for the function of the instance `sender`. */
int event_emit(struct machine *machine, const Log__Entry *command, uint64_t sender, struct answer *ret_answer,
               struct error *error);
/* Sets the answer if a failed instance is in the queue of no value of `limit_by`, because its event lacked that value. */
void misfit_check_retry(const struct machine *machine, const struct definition *workflow, struct slice queue,
                        struct slice args, struct answer *ret_answer);

#endif
