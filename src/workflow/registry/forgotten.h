/* Removes the definitions of a deleted namespace from the registry, in two steps, because calls that are still being
 * stopped may point to them. No definition refers to one of another namespace. */
#ifndef CLUSTERD_WORKFLOW_FORGOTTEN_H
#define CLUSTERD_WORKFLOW_FORGOTTEN_H

#include "workflow/registry/registry.h"

/* The names are no longer found, and their versions start again at 1. Pointers to the definitions stay valid. */
void registry_forget(struct registry *registry, struct slice prefix);
/* Frees what was forgotten with this prefix. */
void registry_free_forgotten(struct registry *registry, struct slice prefix);

#endif
