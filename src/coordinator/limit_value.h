/* Which calls of a process share its `concurrency` and `rate`: those with the same value of the `limit_by` parameter. */
#ifndef CLUSTERD_COORDINATOR_LIMIT_VALUE_H
#define CLUSTERD_COORDINATOR_LIMIT_VALUE_H

#include "workflow/definition.h"

/* A hash of the parameter's value in the arguments of a call, which is the same for equal values and is stored in the
 * catalog. 0 without `limit_by`, and for the call of an older version that lacks the parameter. */
uint64_t limit_value(const struct process_settings *settings, struct slice args);

#endif
