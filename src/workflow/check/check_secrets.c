/* Checks the setting `secrets` of processes and jobs. It only names secrets; whether they exist is a question for the
 * leader when the work is about to start. */
#include "workflow/check/check_settings.h"

#define VARIABLE_SIZE_MAX 256

static bool is_variable_name(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || (i > 0 && c >= '0' && c <= '9')))
			return false;
	}
	return name.size > 0 && name.size <= VARIABLE_SIZE_MAX;
}

static bool take_use(const struct setting_context *context, const struct syntax_name *key,
                     const struct syntax_entry *entry, struct secret_use *use)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	size_t errors = diagnostics->error_count;
	use->variable = unit_keep(context->checker->unit, entry->key.text);
	if (!is_variable_name(use->variable))
		diagnostics_error(
			diagnostics, entry->key.span,
			"a variable name has up to %d letters, digits and `_`, and does not start with a digit",
			VARIABLE_SIZE_MAX);
	else if (use->variable.size >= 9 && memcmp(use->variable.data, "CLUSTERD_", 9) == 0 &&
	         !slice_is(use->variable, "CLUSTERD_TOKEN"))
		diagnostics_error(diagnostics, entry->key.span, "variables that start with `CLUSTERD_` are reserved");
	if (setting_text(context, key, entry->value, "the names of secrets, in quotes", &use->name) &&
	    !user_secret_name_is_valid(use->name))
		diagnostics_hint(
			diagnostics,
			diagnostics_error(diagnostics, entry->value->span, "this is not the name of a secret"),
			"store the value with `clusterctl secret put NAME`; a name has " USER_SECRET_NAME_RULE);
	return diagnostics->error_count == errors;
}

static void take_uses(const struct setting_context *context, const struct syntax_setting *setting,
                      struct secret_uses *ret_uses)
{
	const struct syntax_value *value = setting->value;
	bool valid = true;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value,
		               "variables and secret names, such as {PGPASSWORD: \"db\"}");
		return;
	}
	if (!setting_fits(context, &setting->key, value, value->entry_count, SECRET_USES_MAX))
		return;
	struct secret_use *items = arena_alloc(&context->checker->unit->arena,
	                                       (value->entry_count + 1) * sizeof *items);
	for (uint32_t i = 0; i < value->entry_count; i++)
		valid = take_use(context, &setting->key, &value->entries[i], &items[i]) && valid;
	if (valid)
		*ret_uses = (struct secret_uses){items, value->entry_count};
}

/* Either setting may be inherited from the process that a variant or a `with` changes. */
static void check_conflicts(const struct setting_context *context, struct secret_uses uses,
                            const struct process_variable *env, uint32_t env_count)
{
	const struct syntax_setting *secrets = settings_get(context, "secrets");
	const struct syntax_setting *setting = secrets != NULL ? secrets : settings_get(context, "env");
	for (uint32_t i = 0; setting != NULL && i < uses.count; i++) {
		for (uint32_t k = 0; k < env_count; k++) {
			if (slice_equal(uses.items[i].variable, env[k].name))
				diagnostics_error(context->checker->diagnostics, setting->key.span,
				                  "`%.*s` is set by both `env` and `secrets`", SLICE_ARGS(env[k].name));
		}
	}
}

void process_secrets(struct setting_context *context, const struct syntax_setting *setting)
{
	take_uses(context, setting, &context->definition->settings.secrets);
}

void process_check_secrets(const struct setting_context *context)
{
	const struct process_settings *settings = &context->definition->settings;
	const struct syntax_setting *secrets = settings_get(context, "secrets");
	const struct syntax_setting *job = settings_get(context, "job");
	struct diagnostics *diagnostics = context->checker->diagnostics;
	bool runner_given = job != NULL || settings_get(context, "exec") != NULL ||
	                    settings_get(context, "pool") != NULL;
	if (settings->secrets.count == 0)
		return;
	if (settings->job != NULL && (secrets != NULL || job != NULL))
		diagnostics_hint(diagnostics,
		                 diagnostics_error(diagnostics, (secrets != NULL ? secrets : job)->key.span,
		                                   "a process that a job runs has no `secrets`"),
		                 "set `secrets` in the job `%.*s`", SLICE_ARGS(settings->job->name));
	else if (secrets != NULL && !runner_given && settings->exec_count + settings->pool_count == 0)
		diagnostics_hint(diagnostics,
		                 diagnostics_error(diagnostics, secrets->key.span, "`secrets` needs `exec` or `pool`"),
		                 "secrets are not sent to workers; run the worker as a job that has `secrets`");
	check_conflicts(context, settings->secrets, settings->env, settings->env_count);
}

void job_secrets(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	take_uses(context, setting, &job->secrets);
	check_conflicts(context, job->secrets, job->env, job->env_count);
}
