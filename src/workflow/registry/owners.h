/* The names that applied projects own. The newest version of a definition says which project that is, and the registry
 * refuses a further version from anyone else. So no way of registering can miss the check.
 *
 * A pruned name has no owner. It cannot be started, and no new definition can use it, until it is registered again. */
#ifndef CLUSTERD_WORKFLOW_OWNERS_H
#define CLUSTERD_WORKFLOW_OWNERS_H

#include "base/name_map.h"
#include "workflow/registry/registry.h"

/* These three take the newest version of a name, or NULL. */
struct slice definition_owner(const struct definition *newest); /* empty: none */
int definition_check_unowned(const struct definition *newest, struct error *error);
int definition_check_unpruned(const struct definition *newest, struct error *error);

/* The names that a definition calls, schedules, needs or reads in a template. Returns false after the last one. */
bool definition_use(const struct definition *definition, uint32_t index, struct slice *ret_name);
/* Maps each name to its struct registered. */
struct name_map registration_names(const struct registration *registration);
/* Refuses to change a name that has an owner, or to use one that is pruned. */
int registration_check_owners(const struct registry *registry, const struct registration *registration,
                              struct error *error);

/* These two are in registry.c. The first is registry_register_at without that check if `is_applied` is set. */
int registry_register_as(struct registry *registry, uint64_t version, bool is_applied, enum registrar registrar,
                         const struct source_file *files, size_t file_count, const struct attachment *attachments,
                         size_t attachment_count, bool dry_run, struct registration *ret_registration,
                         struct buffer *diagnostics, struct error *error);
void registry_set_project(struct registry *registry, const struct definition *newest, struct slice project,
                          bool pruned);

#endif
