/* Keeps the types of a value (records/value_types.h) with that value, wherever the state machine moves it. Only functions
 * and plain tasks read types, so an instance of a .flow workflow stores none. The functions return the catalog's code. */
#ifndef CLUSTERD_COORDINATOR_STATE_TYPES_H
#define CLUSTERD_COORDINATOR_STATE_TYPES_H

#include "catalog/tables/value_types.h"
#include "coordinator/state/machine.h"

/* Empty `types` remove the earlier ones. */
int types_put(struct machine *machine, struct running *running, enum value_kind kind, uint64_t position,
              struct slice types);
/* Appends nothing for a value without types. */
int types_read(struct machine *machine, const struct running *running, enum value_kind kind, uint64_t position,
               struct buffer *out);
/* Gives a value of `running` the types of another one, which may belong to a finished instance. */
int types_copy(struct machine *machine, struct value_place from, struct running *running, enum value_kind kind,
               uint64_t position);

#endif
