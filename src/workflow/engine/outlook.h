/* Which processes a workflow may call, from its start or from the state of an instance. Every branch counts. */
#ifndef CLUSTERD_WORKFLOW_ENGINE_OUTLOOK_H
#define CLUSTERD_WORKFLOW_ENGINE_OUTLOOK_H

#include "workflow/engine/instance.h"

/* `waits`: the visit stands for one call that only waits for its arguments. Otherwise it stands for any number of calls. */
typedef void outlook_visitor(void *context, const struct definition *process, bool waits);

/* The workflow must have a program. With `@latest`, the later versions are visited too. */
void outlook_of_workflow(const struct definition *workflow, outlook_visitor *visit, void *context);
/* Leaves out the open calls. */
void outlook_of_instance(const struct instance *instance, outlook_visitor *visit, void *context);
/* Visits the JSON of every value that the instance may still use. A value with parts may be visited part by part. */
void outlook_of_values(const struct instance *instance, void (*visit)(void *context, struct slice json), void *context);

#endif
