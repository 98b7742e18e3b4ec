/* Creates and deletes the rows of the table `namespace`. The first accepted write to a namespace creates its row. */
#ifndef CLUSTERD_COORDINATOR_NAMESPACES_H
#define CLUSTERD_COORDINATOR_NAMESPACES_H

#include "coordinator/state/internal.h"

/* Applies a command that has a prefix, or refuses it because its namespace cannot be created. */
int apply_in_namespace(struct machine *machine, const Log__Entry *command,
                       int (*apply)(struct machine *, const Log__Entry *, struct answer *, struct error *),
                       struct answer *ret_answer, struct error *error);
int apply_delete_namespace(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
/* Returns 1 if something has the prefix of this name, which no namespace has, and otherwise 0 or an ERR_. */
int namespace_name_is_used(struct catalog *catalog, struct slice name);

#endif
