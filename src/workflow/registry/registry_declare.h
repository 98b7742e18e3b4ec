/* Gives versions to what a worker declares. Its unit has JSON instead of .flow files. */
#ifndef CLUSTERD_WORKFLOW_REGISTRY_DECLARE_H
#define CLUSTERD_WORKFLOW_REGISTRY_DECLARE_H

#include "workflow/registry/unit.h"

/* The unit has steps, workflows and tasks. `version` is that of the state machine. */
int registry_declare_unit(struct registry *registry, uint64_t version, struct unit *unit,
                          struct registration *registration, struct error *error);
/* The unit has the schedule of one workflow. */
int registry_schedule_unit(struct registry *registry, uint64_t version, struct unit *unit,
                           struct registration *registration, struct error *error);

#endif
