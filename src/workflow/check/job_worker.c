/* Checks the settings of a job with `type = worker`. Such a job is a service whose versions, the builds, run side by side
 * and are scaled by their backlog (coordinator/state/jobs/job_builds.h). */
#include "workflow/check/check_settings.h"
#include "workflow/steps/script.h"

#include "records/name_patterns.h"

#define IDLE_DEFAULT_MS 300000
#define IDLE_MIN_MS 100
#define MIN_HEALTHY_DEFAULT_MS 2000
#define PATTERNS_MAX 256
#define PREPARE_SIZE_MAX 65536U

void job_worker_defaults(struct job_settings *job)
{
	job->worker.max = 1;
	job->worker.idle = IDLE_DEFAULT_MS;
	job->update.min_healthy = MIN_HEALTHY_DEFAULT_MS;
	job->update.stop_first = JOB_STOP_FIRST_OFF;
}

void job_worker_count(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	if (value->kind != SYNTAX_VALUE_OBJECT) {
		setting_integer(context, &setting->key, value, 1, WORKER_TASKS_MAX, &job->count);
		job->worker.max = job->count;
		return;
	}
	bool has_max = false;
	for (uint32_t i = 0; i < value->entry_count; i++) {
		const struct syntax_entry *entry = &value->entries[i];
		bool is_max = slice_is(entry->key.text, "max");
		has_max = has_max || is_max;
		if (!is_max && !slice_is(entry->key.text, "min")) {
			diagnostics_error(diagnostics, entry->key.span, "`count` has `min` and `max`, but no `%.*s`",
			                  SLICE_ARGS(entry->key.text));
			return;
		}
		if (!setting_integer(context, &entry->key, entry->value, is_max, WORKER_TASKS_MAX,
		                     is_max ? &job->worker.max : &job->count))
			return;
	}
	if (!has_max)
		diagnostics_error(diagnostics, value->span, "`count` needs a `max`, as in {min: 0, max: 8}");
	else if (job->count > job->worker.max)
		diagnostics_error(diagnostics, value->span, "`min` (%u) must not be greater than `max` (%u)",
		                  job->count, job->worker.max);
}

static bool require_worker(const struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	if (!context->definition->job->worker.enabled && !context->type_unknown)
		diagnostics_hint(diagnostics,
		                 diagnostics_error(diagnostics, setting->key.span, "only a worker job has `%.*s`",
		                                   SLICE_ARGS(setting->key.text)),
		                 "type = worker");
	return context->definition->job->worker.enabled;
}

void job_worker_idle(struct setting_context *context, const struct syntax_setting *setting)
{
	if (require_worker(context, setting))
		setting_duration(context, &setting->key, setting->value, IDLE_MIN_MS, JOB_DELAY_MAX,
		                 &context->definition->job->worker.idle);
}

void job_worker_move(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const words[] = {"automatic", "never", NULL};
	uint32_t index;
	if (require_worker(context, setting) && setting_choice(context, &setting->key, setting->value, words, &index))
		context->definition->job->worker.move = index == 0 ? JOB_MOVE_AUTOMATIC : JOB_MOVE_NEVER;
}

void setting_prepare(const struct setting_context *context, const struct syntax_setting *setting,
                     struct slice *ret_command)
{
	static const char expected[] = "a shell command in quotes, such as \"npm ci\"";
	if (!setting_text(context, &setting->key, setting->value, expected, ret_command))
		return;
	if (setting->value->span.size >= 6 && memcmp(span_text(setting->value->span).data, "\"\"\"", 3) == 0)
		check_needs_version(context->checker, FEATURE_SCRIPTS, setting->key.span, "`prepare` with lines");
	if (ret_command->size == 0 || ret_command->size > PREPARE_SIZE_MAX)
		diagnostics_error(context->checker->diagnostics, setting->value->span,
		                  "`prepare` must have 1 to %u bytes", PREPARE_SIZE_MAX);
	else if (context->checker->is_strict)
		*ret_command = script_strict_prepare(*ret_command, &context->checker->unit->arena);
}

void job_worker_prepare(struct setting_context *context, const struct syntax_setting *setting)
{
	if (require_worker(context, setting))
		setting_prepare(context, setting, &context->definition->job->worker.prepare);
}

void job_worker_workflows(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char expected[] = "a list of names or patterns such as [\"Mail\", \"Cart*\"]";
	struct buffer joined = BUFFER_EMPTY;
	struct slice *patterns;
	uint32_t count;
	if (!require_worker(context, setting) ||
	    !setting_texts(context, &setting->key, setting->value, expected, PATTERNS_MAX, &patterns, &count))
		return;
	for (uint32_t i = 0; i < count; i++)
		buffer_format(&joined, "%s%.*s", i > 0 ? "," : "", SLICE_ARGS(patterns[i]));
	if (count > 0 && !name_patterns_valid(buffer_slice(&joined)))
		setting_refuse(context, &setting->key, setting->value, expected);
	else if (name_patterns_name_events(buffer_slice(&joined)))
		check_needs_version(context->checker, FEATURE_EVENT_LOG, setting->key.span, "a pattern with . / or -");
	context->definition->job->worker.workflows = slice_of(
		arena_string(&context->checker->unit->arena, slice_of(buffer_string(&joined))));
	buffer_finish(&joined);
}

static void refuse(const struct setting_context *context, const char *name, const char *what)
{
	const struct syntax_setting *setting = settings_get(context, name);
	if (setting != NULL)
		diagnostics_error(context->checker->diagnostics, setting->key.span, "a worker job cannot have %s",
		                  what);
}

static bool is_given_by_node(struct slice variable)
{
	return slice_is(variable, "CLUSTERD_URL") || slice_is(variable, "CLUSTERD_TOKEN") ||
	       slice_is(variable, WORKER_BUILD_VARIABLE);
}

void job_check_worker(const struct setting_context *context)
{
	static const char own_variables[] = "its own CLUSTERD_URL, CLUSTERD_TOKEN or " WORKER_BUILD_VARIABLE
					    ", because each task is given them";
	const struct job_settings *job = context->definition->job;
	if (!job->worker.enabled)
		return;
	refuse(context, "group", "`group`, because its tasks start and stop one by one");
	refuse(context, "volumes", "`volumes`, because its builds run side by side");
	refuse(context, "fence", "`fence`, because its builds run side by side");
	refuse(context, "on_lost", "`on_lost`, because a lost task is always replaced");
	refuse(context, "serves", "`serves`, because its tasks fetch their work themselves");
	if (job->update.stop_first == JOB_STOP_FIRST_ON)
		refuse(context, "update", "`stop_first`, because the old build serves until the new one is healthy");
	if (job->placement == JOB_PINNED || job->placement == JOB_RANDOM)
		refuse(context, "placement",
		       "this placement, because its number of tasks changes; use `nodes` or `on`");
	if (settings_get(context, "exec") == NULL && settings_get(context, "script") == NULL)
		refuse(context, "prepare",
		       "`prepare` without `exec`, because the image's own command does not start in the prepared "
		       "directory");
	for (uint32_t i = 0; i < job->templates.count && job->worker.prepare.size != 0; i++) {
		if (job->templates.all[i].path.data[0] != '/')
			refuse(context, "templates",
			       "`prepare` and a template with a relative path, because its tasks share their working "
			       "directory");
	}
	for (uint32_t i = 0; i < job->env_count; i++) {
		if (is_given_by_node(job->env[i].name))
			refuse(context, "env", own_variables);
	}
	for (uint32_t i = 0; i < job->secrets.count; i++) {
		if (is_given_by_node(job->secrets.items[i].variable))
			refuse(context, "secrets", own_variables);
	}
}
