/* Checks the setting `script` of processes and jobs, and the variables that it gets (workflow/steps/script.h). */
#include "workflow/check/check_settings.h"

#include "base/name_map.h"
#include "lang/literal.h"
#include "workflow/steps/script.h"

#define SCRIPT_SIZE_MAX 100000U /* Linux allows 128 KiB for one argument, which also has the prelude. */

struct variable_check {
	const struct setting_context *context;
	struct span place;
	struct name_map taken; /* This says for each name what has it. */
};

static void check_name(void *context, const struct script_variable *variable)
{
	struct variable_check *check = context;
	struct diagnostics *diagnostics = check->context->checker->diagnostics;
	const char *owner = name_map_get(&check->taken, slice_of(variable->name));
	const char *rest = variable->name;
	while (literal_is_word(*rest))
		rest++;
	if (*rest != '\0')
		diagnostics_error(diagnostics, check->place,
		                  "`%s` cannot be a variable of the script; rename the member, or use `exec`",
		                  variable->name);
	else if (owner != NULL)
		diagnostics_error(diagnostics, check->place,
		                  "a parameter would replace `%s` in the script, which is %s; rename the parameter",
		                  variable->name, owner);
	name_map_add(&check->taken, slice_of(variable->name), "the variable of another parameter");
}

/* A parameter begins with a lowercase letter, so it cannot replace PATH or its like. */
void settings_check_script(const struct setting_context *context)
{
	const struct definition *definition = context->definition;
	const struct process_settings *process = &definition->settings;
	const struct job_settings *job = definition->job;
	const struct command_word *exec = job != NULL ? job->exec : process->exec;
	const struct process_variable *env = job != NULL ? job->env : process->env;
	const struct secret_uses *secrets = job != NULL ? &job->secrets : &process->secrets;
	const struct syntax_setting *setting = settings_get(context, "script");
	uint32_t count = job != NULL ? job->exec_count : process->exec_count;
	if (count == 0 || !exec[count - 1].fills_variables)
		return;
	setting = setting != NULL ? setting : settings_get(context, "env");
	struct variable_check check = {.context = context,
	                               .place = setting != NULL ? setting->key.span
	                                                        : context->declared->syntax->name.span};
	name_map_add(&check.taken, SLICE("histchars"), "a variable of bash");
	name_map_add(&check.taken, SLICE("auto_resume"), "a variable of bash");
	for (uint32_t i = 0; i < (job != NULL ? job->env_count : process->env_count); i++)
		name_map_add(&check.taken, env[i].name, "set in `env`");
	for (uint32_t i = 0; i < secrets->count; i++)
		name_map_add(&check.taken, secrets->items[i].variable, "set in `secrets`");
	for (uint32_t i = 0; i < definition->param_count; i++)
		script_each_variable(&definition->params[i], SLICE("null"), check_name, &check);
	name_map_finish(&check.taken);
}

bool setting_script(const struct setting_context *context, const struct syntax_setting *setting,
                    struct command_word **ret_words, uint32_t *ret_count)
{
	const struct definition *definition = context->definition;
	struct slice text;
	if (!setting_text(context, &setting->key, setting->value,
	                  "a string, or lines between \"\"\"; the script reads a parameter as \"$name\"", &text))
		return false;
	if (text.size == 0 || text.size > SCRIPT_SIZE_MAX) {
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "`script` must have 1 to %u bytes; put a longer one into `files`", SCRIPT_SIZE_MAX);
		return false;
	}
	for (uint32_t i = 0; i < definition->param_count; i++) {
		if (definition->params[i].type == NULL)
			return false;
	}
	*ret_words = script_command(definition, text, &context->checker->unit->arena, ret_count);
	return true;
}

void job_script(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	static const char *const rivals[] = {"exec", "command", "program", "workflow"};
	for (size_t i = 0; i < sizeof rivals / sizeof *rivals; i++) {
		if (settings_get(context, rivals[i]) != NULL)
			diagnostics_error(context->checker->diagnostics, setting->key.span,
			                  "a job has `%s` or `script`, not both", rivals[i]);
	}
	if (!context->params_broken && setting_script(context, setting, &job->exec, &job->exec_count))
		settings_check_script(context);
}
