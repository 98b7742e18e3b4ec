/* Tells whether an instance of a workflow that is written in the language has nothing left to do but clean up. */
#ifndef CLUSTERD_WORKFLOW_ENGINE_CLEANUP_H
#define CLUSTERD_WORKFLOW_ENGINE_CLEANUP_H

#include "workflow/engine/instance.h"

/* Between steps. True after a cancellation or a failure that nothing catches, and while a `finally` runs that nothing
 * follows. */
bool instance_only_cleans_up(const struct instance *instance);

#endif
