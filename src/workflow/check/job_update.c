/* Checks the `update` setting of a job, and computes the hash that tells whether a new version of a job has to replace
 * the running tasks. */
#include "workflow/check/check_settings.h"

#include <xxhash.h>

static void take_entry(const struct setting_context *context, const struct syntax_entry *entry,
                       struct job_update *update)
{
	const struct syntax_name *key = &entry->key;
	const struct syntax_value *value = entry->value;
	if (slice_is(key->text, "max_parallel")) {
		setting_integer(context, key, value, 1, JOB_COUNT_MAX, &update->max_parallel);
	} else if (slice_is(key->text, "canary")) {
		setting_integer(context, key, value, 0, JOB_COUNT_MAX, &update->canary);
	} else if (slice_is(key->text, "min_healthy")) {
		setting_duration(context, key, value, 0, JOB_DELAY_MAX, &update->min_healthy);
	} else if (slice_is(key->text, "deadline")) {
		setting_duration(context, key, value, 1, JOB_DELAY_MAX, &update->deadline);
	} else if (slice_is(key->text, "auto_revert")) {
		update->auto_revert = value->kind == SYNTAX_VALUE_TRUE;
		if (!update->auto_revert && value->kind != SYNTAX_VALUE_FALSE)
			setting_refuse(context, key, value, "true or false");
	} else if (slice_is(key->text, "stop_first") && context->checker->version >= FEATURE_STOP_FIRST) {
		update->stop_first = value->kind == SYNTAX_VALUE_TRUE ? JOB_STOP_FIRST_ON : JOB_STOP_FIRST_OFF;
		if (value->kind != SYNTAX_VALUE_TRUE && value->kind != SYNTAX_VALUE_FALSE)
			setting_refuse(context, key, value, "true or false");
	} else if (slice_is(key->text, "drain") && context->checker->version >= FEATURE_STOP_FIRST) {
		setting_duration(context, key, value, 0, JOB_DELAY_MAX, &update->drain);
	} else {
		struct diagnostics *diagnostics = context->checker->diagnostics;
		struct diagnostic *diagnostic = diagnostics_error(diagnostics, key->span, "`update` has no `%.*s`",
		                                                  SLICE_ARGS(key->text));
		diagnostics_hint(
			diagnostics, diagnostic,
			context->checker->version < FEATURE_STOP_FIRST
				? "it has max_parallel, min_healthy, deadline, auto_revert and canary"
				: "it has max_parallel, min_healthy, deadline, auto_revert, canary, stop_first "
				  "and drain");
	}
}

void job_update_policy(struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, value, "an object such as {max_parallel: 2, min_healthy: 30s}");
		return;
	}
	for (uint32_t i = 0; i < value->entry_count; i++)
		take_entry(context, &value->entries[i], &job->update);
	if (job->update.deadline <= job->update.min_healthy)
		diagnostics_error(diagnostics, value->span,
		                  "`deadline` (%lld ms) must be longer than `min_healthy` (%lld ms)",
		                  (long long)job->update.deadline, (long long)job->update.min_healthy);
	if (job->group && job->update.canary > 0)
		diagnostics_error(diagnostics, value->span,
		                  "a task group is replaced as a whole and cannot have a `canary`");
}

void job_check_overlap(const struct setting_context *context)
{
	const struct job_settings *job = context->definition->job;
	if (job->worker.enabled)
		return; /* job_check_worker refuses `group` and `fence`. */
	if (job->update.stop_first == JOB_STOP_FIRST_OFF && (job->type == JOB_SYSTEM || job->group || job->fence))
		diagnostics_error(context->checker->diagnostics, settings_get(context, "update")->value->span,
		                  "`stop_first: false` is not possible for a system job, a task group or a fenced job");
}

void job_hash_tasks(const struct setting_context *context)
{
	struct job_settings *job = context->definition->job;
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < context->rule_count; i++) {
		const struct syntax_setting *setting = context->found[i];
		/* Each task of a group is given the addresses of all others, so its count matters. */
		if (setting == NULL || (context->rules[i].flags & KEEPS_TASKS) != 0 ||
		    (slice_is(setting->key.text, "count") && !job->group))
			continue;
		buffer_format(&text, "\n%s=", context->rules[i].name);
		check_render_value(setting->value, &text);
	}
	for (uint32_t i = 0; i < job->file_count; i++)
		buffer_append_slice(&text, job->files[i].hash);
	for (uint32_t i = 0; i < job->templates.count; i++)
		buffer_append_slice(&text, job->templates.all[i].hash);
	job->task_hash = XXH3_64bits(text.data, text.size);
	buffer_finish(&text);
}
