/* The state machine's part of the list of problems. It stores what the leader has decided, starts the workflow of a
 * notice, and keeps the calls that have had trouble in a list, so that the leader never looks at healthy instances. */
#ifndef CLUSTERD_COORDINATOR_STATE_PROBLEMS_H
#define CLUSTERD_COORDINATOR_STATE_PROBLEMS_H

#include "coordinator/state/machine.h"

/* The calls in memory of which an attempt has failed or was blocked, linked by `trouble_link`. Some may be closed. */
const struct call *machine_troubled_calls(const struct machine *machine);
/* Appends `args` as the workflow accepts them. Returns NULL and the reason if it cannot take them. */
const struct definition *machine_accept_notice(const struct machine *machine, struct slice workflow, struct slice args,
                                               struct buffer *out, struct error *error);

/* For the other files of the state machine. */
void call_note_trouble(struct machine *machine, struct call *call);
int apply_problems(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int problems_set_notice_workflow(struct machine *machine, struct slice name, struct answer *ret_answer);

#endif
