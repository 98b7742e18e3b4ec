/* Checks the settings with which a process asks the scheduler for resources (workflow/jobs/step_job.h). */
#include "workflow/check/check_settings.h"
#include "workflow/jobs/step_job.h"

void process_memory(struct setting_context *context, const struct syntax_setting *setting)
{
	struct process_settings *settings = &context->definition->settings;
	const struct syntax_value *value = setting->value;
	bool is_list = value->kind == SYNTAX_VALUE_LIST;
	uint32_t count = is_list ? value->item_count : 1;
	if (count == 0)
		setting_refuse(context, &setting->key, value, "a size, or a list with a size for each attempt");
	if (count == 0 || !setting_fits(context, &setting->key, value, count, PROCESS_MEMORY_ENTRIES_MAX))
		return;
	settings->memory = arena_alloc(&context->checker->unit->arena, count * sizeof *settings->memory);
	settings->memory_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct syntax_setting entry = *setting;
		entry.value = is_list ? value->items[i] : entry.value;
		setting_bytes(context, &entry, "no limit", &settings->memory[i]);
		if (settings->memory[i] != 0)
			settings->memory_count = count;
	}
}

void process_resources(struct setting_context *context, const struct syntax_setting *setting)
{
	context->definition->settings.resources = (struct resource_request){0}; /* those of a variant's base */
	setting_resources(context, setting, &context->definition->settings.resources);
}

/* The error points at one of these settings, unless all are inherited. */
static struct span place_of(const struct setting_context *context, const char *const *names)
{
	for (; *names != NULL; names++) {
		const struct syntax_setting *setting = settings_get(context, *names);
		if (setting != NULL)
			return setting->key.span;
	}
	return context->declared->syntax->name.span;
}

static void warn_of_unused_sizes(const struct setting_context *context)
{
	const struct process_settings *settings = &context->definition->settings;
	const struct syntax_setting *memory = settings_get(context, "memory");
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (memory == NULL || settings->memory_count <= (uint64_t)settings->retries + 1)
		return;
	diagnostics_hint(diagnostics,
	                 diagnostics_warning(diagnostics, memory->key.span,
	                                     "`memory` has more sizes than the step has attempts"),
	                 "set `retries = %u` to reach the last one", settings->memory_count - 1);
}

void process_check_resources(const struct setting_context *context)
{
	static const char *const names[] = {"rate", "cpu", "memory", "gpus", "resources", NULL};
	const struct process_settings *settings = &context->definition->settings;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (!process_asks_for_resources(settings) || diagnostics->error_count > 0)
		return;
	if (settings->exec_count == 0) {
		struct diagnostic *diagnostic = diagnostics_error(
			diagnostics, place_of(context, names + 1),
			"`cpu`, `memory`, `gpus` and `resources` need `exec` in a process");
		if (settings->job != NULL)
			diagnostics_hint(diagnostics, diagnostic, "set them in the job `%.*s`",
			                 SLICE_ARGS(settings->job->name));
		else
			diagnostics_hint(
				diagnostics, diagnostic,
				"a pool or a worker serves many calls in one program, so nothing can be reserved "
				"for one call");
	} else if (settings->rate_count != 0) {
		diagnostics_hint(diagnostics,
		                 diagnostics_error(diagnostics, place_of(context, names),
		                                   "a process that asks for resources cannot have a `rate`"),
		                 "it starts when a node has room; limit it with `concurrency`");
	}
	const struct resource_request request = step_job_resources(settings, &context->checker->arena);
	if (request.count < settings->resources.count + (settings->gpus != 0))
		diagnostics_error(diagnostics, place_of(context, names + 3),
		                  "`gpus` and `resources` may name up to %u resources together, and each only once",
		                  RESOURCE_NAMES_MAX);
	settings_check_gpus(context, &request);
	warn_of_unused_sizes(context);
}
