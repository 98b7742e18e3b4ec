/* The setting `cache` of a process, and the settings of a job that go into the keys of its steps (workflow/steps/step_key.h). */
#include "workflow/check/check_settings.h"

#include "workflow/steps/step_key.h"

void process_cache(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	msec *cache = &context->definition->settings.cache;
	if (value->kind == SYNTAX_VALUE_FALSE)
		*cache = CACHE_NEVER;
	else if (value->kind == SYNTAX_VALUE_TRUE)
		setting_refuse(context, &setting->key, value, "how long a result stays valid, such as 7d, or `false`");
	else
		setting_duration(context, &setting->key, value, 1, DURATION_MAX_MS, cache);
}

void process_check_cache(const struct setting_context *context)
{
	const struct syntax_setting *setting = settings_get(context, "cache");
	if (setting == NULL)
		setting = settings_get(context, "job"); /* A variant can inherit `cache`. */
	if (setting == NULL || context->definition->settings.cache <= 0 ||
	    context->checker->diagnostics->error_count > 0)
		return;
	const char *why = step_why_never_reused(context->definition);
	if (why != NULL)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "`%.*s` cannot have `cache`, because %s", SLICE_ARGS(context->definition->name), why);
}

void job_note_key_settings(const struct setting_context *context)
{
	struct job_settings *job = context->definition->job;
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < context->rule_count && job->type == JOB_BATCH; i++) {
		if (context->found[i] == NULL || step_key_role(context->rules[i].name) != KEY_ROLE_SETTING)
			continue;
		buffer_format(&text, "\n%s=", context->rules[i].name);
		check_render_value(context->found[i]->value, &text);
	}
	job->key_settings = unit_keep(context->checker->unit, buffer_slice(&text));
	buffer_finish(&text);
}
