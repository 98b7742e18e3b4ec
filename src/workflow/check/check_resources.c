/* Checks the settings `gpus` and `resources`, which together make one struct resource_request. */
#include "workflow/check/check_settings.h"

static void add(const struct setting_context *context, const struct syntax_name *key, struct slice name,
                const struct syntax_value *value, struct resource_request *request)
{
	struct checker *checker = context->checker;
	uint32_t count = 0;
	if (!setting_integer(context, key, value, 0, RESOURCE_IDS_MAX, &count) || count == 0 ||
	    !setting_fits(context, key, value, request->count + 1, RESOURCE_NAMES_MAX))
		return;
	if (resource_request_count(request, name) > 0) {
		diagnostics_error(checker->diagnostics, key->span, "the resource `%.*s` is requested twice",
		                  SLICE_ARGS(name));
		return;
	}
	if (request->items == NULL)
		request->items = arena_alloc(&checker->unit->arena, RESOURCE_NAMES_MAX * sizeof *request->items);
	request->items[request->count++] = (struct resource_amount){unit_keep(checker->unit, name), count};
}

void setting_resources(const struct setting_context *context, const struct syntax_setting *setting,
                       struct resource_request *request)
{
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, "an object such as {license: 1}");
		return;
	}
	if (!setting_fits(context, &setting->key, value, value->entry_count, RESOURCE_NAMES_MAX))
		return;
	for (uint32_t i = 0; i < value->entry_count; i++) {
		const struct syntax_entry *entry = &value->entries[i];
		if (slice_is(entry->key.text, "cpu") || slice_is(entry->key.text, "memory"))
			diagnostics_error(context->checker->diagnostics, entry->key.span,
			                  "`%.*s` is a setting of its own, not a counted resource",
			                  SLICE_ARGS(entry->key.text));
		else if (resource_name_is_valid(entry->key.text))
			add(context, &entry->key, entry->key.text, entry->value, request);
		else
			diagnostics_error(context->checker->diagnostics, entry->key.span,
			                  "a resource's name has up to %u lower-case letters, digits and _, and starts "
			                  "with a letter",
			                  RESOURCE_NAME_SIZE_MAX);
	}
}

static void warn_of_visible_devices(const struct setting_context *context)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	const struct job_settings *job = context->definition->kind == DEFINITION_JOB ? context->definition->job : NULL;
	const struct process_variable *env = job != NULL ? job->env : context->definition->settings.env;
	uint32_t count = job != NULL ? job->env_count : context->definition->settings.env_count;
	const struct syntax_setting *setting = settings_get(context, "env");
	setting = setting != NULL ? setting : settings_get(context, "gpus"); /* `env` is inherited */
	for (uint32_t i = 0; setting != NULL && i < count; i++) {
		if (!slice_is(env[i].name, "CUDA_VISIBLE_DEVICES"))
			continue;
		struct diagnostic *warning = diagnostics_warning(diagnostics, setting->key.span,
		                                                 "CUDA_VISIBLE_DEVICES in `env` replaces the ids that "
		                                                 "`gpus` reserves, so tasks may use the same GPU");
		diagnostics_hint(diagnostics, warning, "remove the variable; each task gets it with its own ids");
	}
}

void settings_check_gpus(const struct setting_context *context, const struct resource_request *request)
{
	const struct isolation_settings *isolation = settings_isolation(context);
	struct diagnostics *diagnostics = context->checker->diagnostics;
	bool has_cuda_advice = context->checker->version >= FEATURE_CUDA_WARNING;
	if (has_cuda_advice && resource_request_count(request, SLICE(RESOURCE_GPU)) > 0)
		warn_of_visible_devices(context);
	if (resource_request_count(request, SLICE(RESOURCE_GPU)) == 0 || !isolation_asks_for_sandbox(isolation) ||
	    isolation_names_device(isolation))
		return;
	const struct syntax_setting *setting = settings_get(context, "gpus");
	setting = setting != NULL ? setting : settings_get(context, "resources");
	struct span place = setting != NULL ? setting->key.span : context->declared->syntax->name.span; /* inherited */
	diagnostics_hint(diagnostics, diagnostics_error(diagnostics, place, GPUS_NEED_DEVICES), "%s",
	                 has_cuda_advice ? GPUS_DEVICES_HINT GPUS_ALL_DEVICES : GPUS_DEVICES_HINT);
}

/* Only a node that declares the resources gets such a job. */
void job_gpus(struct setting_context *context, const struct syntax_setting *setting)
{
	add(context, &setting->key, SLICE(RESOURCE_GPU), setting->value, &context->definition->job->resources);
}

void job_resources(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_resources(context, setting, &context->definition->job->resources);
}
