/* Checks the settings that say how a task's process starts and stops: `init`, `stop_children` and `root_disk`. */
#include "workflow/check/check_settings.h"

bool setting_switch(const struct setting_context *context, const struct syntax_name *key,
                    const struct syntax_value *value)
{
	if (value->kind != SYNTAX_VALUE_TRUE && value->kind != SYNTAX_VALUE_FALSE)
		setting_refuse(context, key, value, "true or false");
	return value->kind == SYNTAX_VALUE_TRUE;
}

void job_need_image(const struct setting_context *context, const struct syntax_name *key)
{
	if (settings_get(context, "image") == NULL)
		diagnostics_error(context->checker->diagnostics, key->span, "`%.*s` needs `image`",
		                  SLICE_ARGS(key->text));
}

bool job_container_object(const struct setting_context *context, const struct syntax_setting *setting,
                          const char *expected, uint32_t limit)
{
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, expected);
		return false;
	}
	return value->entry_count > 0 && setting_fits(context, &setting->key, value, value->entry_count, limit);
}

void job_init(struct setting_context *context, const struct syntax_setting *setting)
{
	job_need_image(context, &setting->key);
	context->definition->job->isolation.init = setting_switch(context, &setting->key, setting->value) ? INIT_OURS
	                                                                                                  : INIT_NEVER;
}

void job_stop_children(struct setting_context *context, const struct syntax_setting *setting)
{
	context->definition->job->stop_alone = !setting_switch(context, &setting->key, setting->value);
}

void job_root_disk(struct setting_context *context, const struct syntax_setting *setting)
{
	job_need_image(context, &setting->key);
	setting_bytes(context, setting, "the node's default", &context->definition->job->isolation.root_disk);
}

/* A version from before FEATURE_CONTAINERS was written for our init, and is always compiled as it was then. */
void job_default_to_docker(const struct setting_context *context)
{
	struct job_settings *job = context->definition->job;
	if (context->checker->version < FEATURE_CONTAINERS)
		return;
	if (settings_get(context, "init") == NULL)
		job->isolation.init = INIT_IF_NEEDED;
	/* A worker must get the signal, also behind a wrapper such as npm. */
	if (settings_get(context, "stop_children") == NULL && !(job->worker.enabled && context->checker->is_strict))
		job->stop_alone = true;
}
