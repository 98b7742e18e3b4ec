/* The part of the state machine for the cluster itself. Private to the state machine.
 *   group.c        what Raft must find again: configuration, terms */
#ifndef CLUSTERD_COORDINATOR_STATE_CLUSTER_INTERNAL_H
#define CLUSTERD_COORDINATOR_STATE_CLUSTER_INTERNAL_H

#include "coordinator/state/internal.h"

/* group.c */
int group_load(struct machine *machine, struct error *error);
int group_note_term(struct machine *machine, uint64_t index, uint64_t term);
int apply_configuration(struct machine *machine, const Log__Entry *command);

#endif
