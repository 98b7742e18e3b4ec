/* What the state machine tells a node about the deletions of namespaces. namespace_deletion.c describes the design. */
#ifndef CLUSTERD_COORDINATOR_NAMESPACE_DELETION_H
#define CLUSTERD_COORDINATOR_NAMESPACE_DELETION_H

#include "catalog/tables/namespace_deletion.h"
#include "coordinator/state/machine.h"

#define NAMESPACE_IS_BEING_DELETED "the namespace %.*s is being deleted; its name is free once that has finished"

const struct deletion_summary *machine_deletions(const struct machine *machine);
/* These return 1, 0 or the catalog's ERR_. The second tells that a deletion can only wait for tasks to end. */
int machine_is_deleting(const struct machine *machine, struct slice name);
int machine_deletion_awaits_tasks(const struct machine *machine, struct slice name);
/* On an agent, forgets the definitions of a deleted namespace. ERR_BUSY: another program has locked the catalog. */
int machine_forget_units(struct machine *machine, const struct namespace_deletion *deletion, struct error *error);

/* The rest is for the state machine. */
/* `author` is the name of the token that has asked for the deletion. */
int deletion_begin(struct machine *machine, struct slice name, struct slice author);
int deletion_continue(struct machine *machine, const Log__DeleteNamespace *command, struct error *error);

#endif
