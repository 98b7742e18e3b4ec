/* `workflow keep`, which exempts an instance and its descendants from retention. Their files and reusable results last as
 * long as their rows do, unless cluster/stored_files.h releases them. catalog/tables/retention.h describes what is stored. */
#ifndef CLUSTERD_COORDINATOR_STATE_KEEPING_H
#define CLUSTERD_COORDINATOR_STATE_KEEPING_H

#include "coordinator/state/instances/internal.h"

int keeping_apply(struct machine *machine, uint64_t id, bool keeps, struct answer *ret_answer);
/* Call it for a child that has just been started. */
int keeping_inherit(struct machine *machine, uint64_t parent, uint64_t child);
/* Sets an error as the answer if the instance is kept. */
int keeping_check_delete(struct machine *machine, uint64_t id, struct answer *ret_answer);

#endif
