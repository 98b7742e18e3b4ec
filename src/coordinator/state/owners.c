/* See owners.h. */
#include "coordinator/state/owners.h"

#include "catalog/tables/jobs/projects.h"
#include "coordinator/state/jobs/internal.h"

struct name_owner owner_of_name(const struct machine *machine, struct slice name)
{
	const struct definition *newest = registry_find(machine->registry, name, 0);
	const struct build_name *declared = machine_name_owner(machine, name);
	if (definition_owner(newest).size != 0)
		return (struct name_owner){OWNED_BY_APPLY, definition_owner(newest)};
	if (newest != NULL && newest->kind == DEFINITION_JOB && newest->job->project.size != 0)
		return (struct name_owner){OWNED_BY_COMPOSE, newest->job->project};
	if (declared != NULL)
		return (struct name_owner){OWNED_BY_WORKER, declared->build->definition->name};
	return (struct name_owner){OWNED_BY_NOBODY, SLICE("")};
}

static int load_row(void *context, const struct project_definition *row)
{
	struct machine *machine = context;
	const struct definition *newest = registry_find(machine->registry, row->name, 0);
	if (newest == NULL || newest->version != row->version)
		return ERR_CORRUPT;
	registry_set_project(machine->registry, newest, row->project, row->pruned);
	return 0;
}

int name_owners_load(struct machine *machine)
{
	return catalog_project_definitions(machine->catalog, load_row, machine);
}

int name_set_project(struct machine *machine, const struct definition *newest, struct slice project, bool pruned)
{
	registry_set_project(machine->registry, newest, project, pruned);
	return catalog_project_definition_put(
		machine->catalog, &(struct project_definition){newest->name, project, newest->version, pruned});
}

int names_restore(struct machine *machine, const struct registration *registration)
{
	int code = 0;
	for (uint32_t i = 0; i < registration->count && code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		uint32_t before = definition->version - registration->entries[i].is_new;
		if (before != 0 && definition->newer == NULL &&
		    registry_find(machine->registry, definition->name, before)->pruned)
			code = name_set_project(machine, definition, SLICE(""), false);
	}
	return code;
}
