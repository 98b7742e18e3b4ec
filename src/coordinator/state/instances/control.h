/* The functions of control.c. Private to the state machine. */
#ifndef CLUSTERD_COORDINATOR_STATE_CONTROL_H
#define CLUSTERD_COORDINATOR_STATE_CONTROL_H

#include "coordinator/state/internal.h"

/* Applies COMMAND_CONTROL or COMMAND_CANCEL. */
int apply_control(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error);

/* Adds a warning to the answer of a start whose key exists with other arguments. Returns the catalog's code. */
int start_compare_arguments(struct machine *machine, const Log__Entry *command, struct answer *answer);
/* The same for the dispatch of a job. */
int dispatch_compare_arguments(struct machine *machine, const Log__Entry *command, struct answer *answer);
/* Accounts for a dispatched attempt before the call's state changes: its start counts against the process's rate, and
 * an attempt that it replaces is recorded as lost. `call` may be NULL. Returns the catalog's code. */
int attempt_record(struct machine *machine, struct call *call, const Log__Assignment *assignment);

/* Whether two JSON texts mean the same. */
bool same_value(struct slice left, struct slice right);
/* A number below 2^63 that is equal for values that are the same. */
uint64_t value_hash(struct slice value);
/* Returns 1 and sets the response if the key of a start is that of a deleted instance, or else 0 or an error. */
int start_find_remembered(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

#endif
