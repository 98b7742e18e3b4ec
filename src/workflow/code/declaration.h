/* The steps and workflows that workers declare in JSON instead of a .flow file. A declaration is registered, stored and
 * passed to other nodes as a source file with a special path. */
#ifndef CLUSTERD_WORKFLOW_CODE_DECLARATION_H
#define CLUSTERD_WORKFLOW_CODE_DECLARATION_H

#include "workflow/definitions/definition.h"

#define DECLARATION_PATH "<declaration>"

/* A worker that holds an activation for this long without a sign of life has lost it. */
#define ACTIVATION_HEARTBEAT_MS 15000

/* Returns definitions that have no version yet. They point into the arena and into `json`. The members `newest`,
 * `tasks` and `schedule` are accepted only if `ret_newest` is not NULL. `version` is that of the state machine.
 * ERR_INVALID. */
int declarations_read(struct arena *arena, uint64_t version, struct slice json, struct definition **ret_definitions,
                      uint32_t *ret_count, bool *ret_newest, struct error *error);
/* Gives a new definition its version, and a workflow its duties. */
void declaration_complete(struct arena *arena, struct definition *definition, uint32_t version, uint32_t since);

/* Moves a declared definition or schedule to the namespace with this prefix. Its source and fingerprint stay. */
void declaration_add_prefix(struct arena *arena, struct slice prefix, struct definition *definition);

#endif
