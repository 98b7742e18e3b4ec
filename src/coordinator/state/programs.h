/* Decides whether a declaration takes effect, and applies its member `program`, which is NAME or NAME@RUN. The functions
 * return the catalog's code unless they say otherwise. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROGRAMS_H
#define CLUSTERD_COORDINATOR_STATE_PROGRAMS_H

#include "coordinator/state/machine.h"

/* Returns 1 if a worker of an earlier run repeats its declaration, which must then change nothing. `ret_registration` then
 * has the versions that it declared before, and the caller finishes it. */
int program_is_outdated(struct machine *machine, const Log__Entry *command, struct registration *ret_registration,
                        struct buffer *diagnostics);
/* Makes the run the latest one of its program, and replaces the subscriptions of the program. Those that the same run has
 * declared stay. */
int program_follow(struct machine *machine, const Log__Entry *command, const struct registration *registration);
/* Appends the member `claims` of a response and a comma, unless a run decides which start rules apply. */
void program_print_claims(const struct machine *machine, const Log__Entry *command,
                          const struct registration *registration, struct buffer *out);

typedef bool rules_claimed(const void *context, const struct definition *newest);
/* The leader calls this before it proposes a command. If it returns true, the command would only restore earlier start rules
 * while a worker claims the newest ones, and `response` has the answer. See workflow/code/rule_claims.h. */
bool program_must_wait(struct machine *machine, const Log__Entry *command, rules_claimed *is_claimed,
                       const void *context, struct buffer *response);

#endif
