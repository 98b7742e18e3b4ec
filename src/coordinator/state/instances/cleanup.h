/* What a start or a signal has to know about an instance that is cleaning up. */
#ifndef CLUSTERD_COORDINATOR_STATE_CLEANUP_H
#define CLUSTERD_COORDINATOR_STATE_CLEANUP_H

#include "coordinator/state/machine.h"

/* Whether a loaded instance is past taking a request: it was cancelled or has failed and has not finished yet, or runs
 * its last `finally`. With the name of a signal, false if the clean-up waits for that signal. Always false before
 * FEATURE_ORDERED_RETRIES. */
bool running_is_ending(const struct machine *machine, const struct running *running, struct slice signal);

/* Applies COMMAND_SIGNAL, and warns if the instance is ending. Private to the state machine. */
int apply_signal_or_warn(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                         struct error *error);
/* Adds the same warning to the history of a function that has sent the signal. Returns the catalog's code. */
int warn_of_signal_to_cleanup(struct machine *machine, uint64_t sender, uint64_t target);

#endif
