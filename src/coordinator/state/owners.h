/* Finds the owner of a name. The table project_definition stores the names of applied projects (workflow/registry/owners.h).
 * Functions that return an int fail only if the catalog does. */
#ifndef CLUSTERD_COORDINATOR_STATE_OWNERS_H
#define CLUSTERD_COORDINATOR_STATE_OWNERS_H

#include "workflow/registry/owners.h"

struct machine;

struct name_owner {
	enum { OWNED_BY_NOBODY, OWNED_BY_APPLY, OWNED_BY_COMPOSE, OWNED_BY_WORKER } kind;
	struct slice name; /* of the project or the worker job */
};

struct name_owner owner_of_name(const struct machine *machine, struct slice name);

int name_owners_load(struct machine *machine);
/* An empty `project` leaves the name without an owner. */
int name_set_project(struct machine *machine, const struct definition *newest, struct slice project, bool pruned);
/* After a registration outside a project: the pruned names that it declares can be used again. */
int names_restore(struct machine *machine, const struct registration *registration);

/* registration_warnings.c: warns of definitions that replace those of another file, and with `runs_jobs` of batch jobs
 * that a step also starts. The registration may be a dry run. */
int registration_warn(const struct machine *machine, const struct registration *registration, bool runs_jobs,
                      struct buffer *out);
/* Warns if the `limit_by` of a new version makes its rate count afresh. `old` may be NULL. */
void rate_warn(const struct machine *machine, const struct definition *old, const struct definition *new,
               struct buffer *out);
/* The same for each new version of a registration, which may be a dry run too. */
void rates_warn(const struct machine *machine, const struct registration *registration, struct buffer *out);

#endif
