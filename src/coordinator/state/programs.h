/* Applies the member `program` of a declaration, which is NAME or NAME@RUN. Private to the state machine. The functions
 * return the catalog's code unless they say otherwise. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROGRAMS_H
#define CLUSTERD_COORDINATOR_STATE_PROGRAMS_H

#include "coordinator/state/internal.h"

/* Returns 1 if a worker of an earlier run repeats its declaration, which must then change nothing. `ret_registration` then
 * has the versions that it declared before, and the caller finishes it. */
int program_is_outdated(struct machine *machine, const Log__Entry *command, struct registration *ret_registration,
                        struct buffer *diagnostics);
/* Makes the run the latest one of its program, and replaces the subscriptions of the program. Those that the same run has
 * declared stay. */
int program_follow(struct machine *machine, const Log__Entry *command, const struct registration *registration);

#endif
