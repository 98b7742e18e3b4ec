/* See owners.h. */
#include "workflow/registry/owners.h"

#include "workflow/jobs/job.h"

struct slice definition_owner(const struct definition *newest)
{
	return newest != NULL && newest->project.size != 0 && !newest->pruned ? newest->project : SLICE("");
}

int definition_check_unowned(const struct definition *newest, struct error *error)
{
	if (newest == NULL || definition_owner(newest).size == 0)
		return 0;
	return error_set(error, ERR_CONFLICT,
	                 "%.*s belongs to the project %.*s; change it with `clusterctl apply`, or choose another name",
	                 SLICE_ARGS(newest->name), SLICE_ARGS(newest->project));
}

int definition_check_unpruned(const struct definition *newest, struct error *error)
{
	if (newest == NULL || !newest->pruned)
		return 0;
	return error_set(error, ERR_NOT_FOUND, "%.*s was pruned from the project %.*s; apply a file that declares it",
	                 SLICE_ARGS(newest->name), SLICE_ARGS(newest->project));
}

bool definition_use(const struct definition *definition, uint32_t index, struct slice *ret_name)
{
	const struct job_settings *job = definition->job;
	if (index < definition->bound_count) {
		*ret_name = definition->bound[index]->name;
		return true;
	}
	if (definition->kind != DEFINITION_JOB)
		return false;
	index -= definition->bound_count;
	if (index < job->need_count) {
		*ret_name = job->needs[index];
		return true;
	}
	index -= job->need_count;
	for (uint32_t i = 0; i < job->templates.count; i++) {
		for (uint32_t k = 0; k < job->templates.all[i].input_count; k++) {
			*ret_name = job->templates.all[i].inputs[k].name;
			if (job->templates.all[i].inputs[k].kind == TEMPLATE_ENDPOINTS && index-- == 0)
				return true;
		}
	}
	*ret_name = job->workflow;
	return index == 0 && job->workflow.size != 0;
}

struct name_map registration_names(const struct registration *registration)
{
	struct name_map names = {0};
	for (uint32_t i = 0; i < registration->count; i++)
		name_map_add(&names, registration->entries[i].definition->name, &registration->entries[i]);
	return names;
}

int registration_check_owners(const struct registry *registry, const struct registration *registration,
                              struct error *error)
{
	struct name_map names = registration_names(registration);
	struct slice used;
	int code = 0;
	for (uint32_t i = 0; i < registration->count && code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (!registration->entries[i].is_new)
			continue;
		code = definition_check_unowned(registry_find(registry, definition->name, 0), error);
		for (uint32_t k = 0; code == 0 && definition_use(definition, k, &used); k++) {
			if (name_map_get(&names, used) == NULL)
				code = definition_check_unpruned(registry_find(registry, used, 0), error);
		}
	}
	name_map_finish(&names);
	return code;
}
