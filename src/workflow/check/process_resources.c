/* Checks the settings with which a process asks the scheduler for resources (workflow/jobs/step_job.h), and `timeout`. */
#include "records/policy.h"
#include "workflow/check/check_settings.h"
#include "workflow/jobs/step_job.h"

static bool is_expression(const struct syntax_value *value)
{
	return value->kind == SYNTAX_VALUE_EXPR || value->kind == SYNTAX_VALUE_LOWER;
}

/* Compiles the value as an expression of the parameters, which `attempt` follows. Returns NULL after an error. */
static const struct definition *take_expression(const struct setting_context *context,
                                                const struct syntax_setting *setting, const struct type *type)
{
	struct checker *checker = context->checker;
	const struct syntax_value *value = setting->value;
	const struct syntax_expr name = {.kind = SYNTAX_EXPR_NAME, .span = value->span, .name = value->text};
	struct definition owner = *context->definition;
	check_needs_version(checker, FEATURE_SCRIPTS, value->span, "an expression in this setting");
	owner.params = arena_alloc(&checker->unit->arena, (owner.param_count + 1) * sizeof *owner.params);
	for (uint32_t i = 0; i < owner.param_count; i++) {
		owner.params[i] = context->definition->params[i];
		if (slice_is(owner.params[i].name, "attempt"))
			diagnostics_error(
				checker->diagnostics, value->span,
				"in this expression `attempt` is the number of the attempt; rename the parameter");
	}
	owner.params[owner.param_count++] = (struct param){.name = SLICE("attempt"), .type = &check_type_number};
	const struct definition *expression = check_pure_expression(
		checker, &owner, value->kind == SYNTAX_VALUE_EXPR ? value->expr : &name);
	if (expression == NULL || expression->result->kind == type->kind)
		return expression;
	setting_refuse(context, &setting->key, value,
	               check_format(checker, "an expression of type %s, and this is %s", check_show(checker, type),
	                            check_show(checker, expression->result)));
	return NULL;
}

void process_cpu(struct setting_context *context, const struct syntax_setting *setting)
{
	struct process_settings *settings = &context->definition->settings;
	settings->cpu = 0;
	settings->cpu_expression = NULL;
	if (is_expression(setting->value))
		settings->cpu_expression = take_expression(context, setting, &check_type_number);
	else
		setting_cores(context, setting, 0, JOB_CPU_MAX, &settings->cpu);
}

/* With an expression, `timeout` is the time for which the leader waits for news from the step's node. */
void process_timeout(struct setting_context *context, const struct syntax_setting *setting)
{
	struct process_settings *settings = &context->definition->settings;
	settings->has_timeout = true;
	settings->timeout = PROCESS_TIMEOUT_DEFAULT;
	settings->timeout_expression = NULL;
	if (is_expression(setting->value))
		settings->timeout_expression = take_expression(context, setting, &check_type_duration);
	else
		setting_duration(context, &setting->key, setting->value, 1, DURATION_MAX_MS, &settings->timeout);
}

void process_memory(struct setting_context *context, const struct syntax_setting *setting)
{
	struct process_settings *settings = &context->definition->settings;
	const struct syntax_value *value = setting->value;
	bool is_list = value->kind == SYNTAX_VALUE_LIST;
	uint32_t count = is_list ? value->item_count : 1;
	settings->memory_count = 0;
	settings->memory_expression = is_expression(value) ? take_expression(context, setting, &check_type_number)
	                                                   : NULL;
	if (is_expression(value))
		return;
	if (count == 0)
		setting_refuse(context, &setting->key, value, "a size, or a list with a size for each attempt");
	if (count == 0 || !setting_fits(context, &setting->key, value, count, PROCESS_MEMORY_ENTRIES_MAX))
		return;
	settings->memory = arena_alloc(&context->checker->unit->arena, count * sizeof *settings->memory);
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

void process_partition(struct setting_context *context, const struct syntax_setting *setting)
{
	struct slice name;
	struct error error;
	if (!setting_text(context, &setting->key, setting->value, "the name of a partition", &name))
		return;
	if (context->checker->unit->person.size == 0)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "only the process of a personal token has a `partition`; choose nodes with `on`");
	else if (partition_check_name(name, &error) != 0)
		diagnostics_error(context->checker->diagnostics, setting->key.span, "%s", error.text);
	else
		context->definition->settings.partition = name;
}

void process_check_resources(const struct setting_context *context)
{
	static const char *const names[] = {"rate", "cpu", "memory", "gpus", "resources", NULL};
	const struct process_settings *settings = &context->definition->settings;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (settings->timeout_expression != NULL && settings->exec_count == 0 && diagnostics->error_count == 0)
		diagnostics_error(diagnostics, place_of(context, (const char *const[]){"timeout", NULL}),
		                  "`timeout` can be an expression only with `exec` or `script`; give a duration");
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
