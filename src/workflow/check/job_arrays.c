/* Checks the settings that say which tasks a batch job has and when they start: `indexes`, `max_running`,
 * `requeue` and `after`. */
#include "workflow/check/check_settings.h"

#include "workflow/jobs/job_outcomes.h"

/* These settings depend on the numbers of the tasks, or start all tasks at once. */
static void refuse_beside(const struct setting_context *context, const struct syntax_setting *setting,
                          const char *const *others, enum job_placement placement)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	for (; *others != NULL; others++) {
		if (settings_get(context, *others) != NULL)
			diagnostics_error(diagnostics, setting->key.span, "`%.*s` cannot be combined with `%s`",
			                  SLICE_ARGS(setting->key.text), *others);
	}
	if (context->definition->job->placement == placement)
		diagnostics_error(diagnostics, setting->key.span, "`%.*s` cannot be combined with `placement = %s`",
		                  SLICE_ARGS(setting->key.text), placement == JOB_PINNED ? "pinned" : "random");
}

void job_indexes_setting(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	struct slice text;
	struct error error;
	refuse_beside(context, setting, (const char *const[]){"count", "group", "volumes", "network", NULL},
	              JOB_PINNED);
	if (!setting_text(context, &setting->key, setting->value, "a text such as \"1-100\" or \"1,4,10-20:2\"", &text))
		return;
	if (job_indexes_parse(text, JOB_COUNT_MAX, &context->checker->unit->arena, &job->indexes, &error) == 0)
		job->count = job->indexes.tasks;
	else
		diagnostics_error(context->checker->diagnostics, setting->value->span, "%s", error.text);
}

void job_max_running(struct setting_context *context, const struct syntax_setting *setting)
{
	refuse_beside(context, setting, (const char *const[]){"group", NULL}, JOB_RANDOM);
}

void job_requeue(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct job_settings *job = context->definition->job;
	if (settings_get(context, "group") == NULL)
		return;
	if (job->group_policy != JOB_GROUP_STOP || context->checker->version < FEATURE_PERSONAL_GROUPS)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "`requeue` cannot be combined with `group`%s",
		                  context->checker->version < FEATURE_PERSONAL_GROUPS ? "" : ", unless that is `stop`");
	else
		check_needs_version(context->checker, FEATURE_PERSONAL_GROUPS, setting->key.span,
		                    "`requeue` in a group");
}

static uint32_t count_ids(const struct syntax_value *value)
{
	return value->kind == SYNTAX_VALUE_LIST ? value->item_count : 1;
}

static void add_conditions(const struct setting_context *context, const struct syntax_entry *entry)
{
	struct job_settings *job = context->definition->job;
	enum job_outcome outcome = AFTER_SUCCESS;
	while (outcome <= AFTER_EACH && !slice_is(entry->key.text, job_outcome_names[outcome]))
		outcome++;
	bool has_each = context->checker->version >= FEATURE_BATCH_STARTS;
	if (outcome > (has_each ? AFTER_EACH : AFTER_END)) {
		diagnostics_error(context->checker->diagnostics, entry->key.span,
		                  "`after` has only `success`, `failure`%s",
		                  has_each ? ", `end` and `each`" : " and `end`");
		return;
	}
	if (outcome == AFTER_EACH) {
		check_needs_version(context->checker, FEATURE_BATCH_STARTS, entry->key.span, "`each`");
		if (job->group || job->placement == JOB_RANDOM)
			diagnostics_error(
				context->checker->diagnostics, entry->key.span,
				"`each` starts tasks one by one, so it excludes `group` and `placement = random`");
	}
	for (uint32_t i = 0; i < count_ids(entry->value); i++) {
		const struct syntax_value *item = entry->value->kind == SYNTAX_VALUE_LIST ? entry->value->items[i]
		                                                                          : entry->value;
		uint32_t id;
		if (setting_integer(context, &entry->key, item, 1, UINT32_MAX, &id))
			job->after[job->after_count++] = (struct job_condition){id, outcome};
	}
}

void job_after(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	struct job_settings *job = context->definition->job;
	uint32_t count = 0;
	if (value->kind != SYNTAX_VALUE_OBJECT || value->optional) {
		setting_refuse(context, &setting->key, value, "the ids of jobs, such as {success: [12, 13], end: 14}");
		return;
	}
	for (uint32_t i = 0; i < value->entry_count; i++)
		count += count_ids(value->entries[i].value);
	if (!setting_fits(context, &setting->key, value, count, JOB_AFTER_MAX))
		return;
	job->after = arena_alloc(&context->checker->unit->arena, (count + 1) * sizeof *job->after);
	for (uint32_t i = 0; i < value->entry_count; i++)
		add_conditions(context, &value->entries[i]);
}
