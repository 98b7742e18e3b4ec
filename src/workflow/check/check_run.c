#include "workflow/check/check_settings.h"

#include "cron/timetable.h"

#include <assert.h>
#include <signal.h>

/* Trying again. */

void job_retries(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	if (setting->value->kind == SYNTAX_VALUE_LOWER && slice_is(setting->value->text, "unlimited"))
		job->retries = JOB_UNLIMITED;
	else if (setting->value->kind == SYNTAX_VALUE_NUMBER)
		setting_integer(context, &setting->key, setting->value, 0, SETTING_RETRIES_MAX, &job->retries);
	else
		setting_refuse(
			context, &setting->key, setting->value,
			check_format(context->checker, "an integer from 0 to %u, or unlimited", SETTING_RETRIES_MAX));
}

/* Ending. */

#define SIGNAL_NAMES "the name of a signal: TERM, INT, QUIT, HUP, USR1, USR2, WINCH or KILL"

void setting_signal(const struct setting_context *context, const struct syntax_setting *setting, const char *due,
                    int *ret_signal)
{
	static const struct {
		const char *name;
		int number;
	} signals[] = {
		{"TERM", SIGTERM}, {"INT", SIGINT},   {"QUIT", SIGQUIT},   {"HUP", SIGHUP},
		{"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"WINCH", SIGWINCH}, {"KILL", SIGKILL},
	};
	const struct syntax_value *value = setting->value;
	bool bare = value->kind == SYNTAX_VALUE_UPPER || value->kind == SYNTAX_VALUE_LOWER;
	struct slice text = value->text;
	if (!bare && !setting_text(context, &setting->key, value, due, &text))
		return;
	size_t prefix = text.size > 3 && slice_is_any_case((struct slice){text.data, 3}, "SIG") ? 3 : 0;
	for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++) {
		if (!slice_is_any_case((struct slice){text.data + prefix, text.size - prefix}, signals[i].name))
			continue;
		if (bare || !slice_is(text, signals[i].name))
			check_needs_version(context->checker, FEATURE_COMMON_SPELLINGS, value->span, "this spelling");
		*ret_signal = signals[i].number;
		return;
	}
	setting_refuse(context, &setting->key, value, due);
}

void job_stop_signal(struct setting_context *context, const struct syntax_setting *setting)
{
	setting_signal(context, setting, SIGNAL_NAMES, &context->definition->job->stop_signal);
}

void job_timeout_signal(struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	const struct syntax_value *value = setting->value;
	const struct syntax_entry *signal = NULL, *before = NULL;
	for (uint32_t i = 0; value->kind == SYNTAX_VALUE_OBJECT && i < value->entry_count; i++) {
		signal = slice_is(value->entries[i].key.text, "signal") ? &value->entries[i] : signal;
		before = slice_is(value->entries[i].key.text, "before") ? &value->entries[i] : before;
	}
	if (signal == NULL || before == NULL || value->entry_count != 2) {
		setting_refuse(context, &setting->key, value, "an object such as {signal: \"USR1\", before: 5m}");
		return;
	}
	setting_signal(context, &(struct syntax_setting){signal->key, signal->value, setting->span}, SIGNAL_NAMES, &job->timeout_signal);
	if (!setting_duration(context, &before->key, before->value, 1, DURATION_MAX_MS, &job->timeout_signal_before))
		return;
	if (job->timeout_signal_before >= job->timeout)
		diagnostics_error(diagnostics, setting->key.span,
		                  "`timeout_signal` needs a `timeout` that is longer than its `before`");
}

/* Lost tasks. */

void job_on_lost(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const words[] = {"restart", "fail", NULL};
	uint32_t index;
	if (setting_choice(context, &setting->key, setting->value, words, &index))
		context->definition->job->fail_lost = index == 1;
}

struct slice job_tag_before(unsigned version)
{
	static_assert(MACHINE_VERSION == 13 && MACHINE_VERSION_OLDEST == 12, "the tag names this release");
	assert(version == MACHINE_VERSION);
	return SLICE(TAG_BEFORE "0.12");
}

struct job_tag *job_tags_without(const struct job_settings *job, struct slice tag, struct arena *arena)
{
	struct job_tag *on = arena_alloc(arena, (job->on_count + 1) * sizeof *on);
	for (uint32_t i = 0; i < job->on_count; i++)
		on[i] = job->on[i];
	on[job->on_count] = (struct job_tag){tag, true};
	return on;
}

void job_avoid_tag(const struct setting_context *context, struct job_settings *job, const char *tag)
{
	if (job->on_count > 0 && slice_is(job->on[job->on_count - 1].text, tag))
		return;
	job->on = job_tags_without(job, slice_of(tag), &context->checker->unit->arena);
	job->on_count++;
}

void job_avoid_nodes_before(const struct setting_context *context, unsigned version)
{
	if (version > MACHINE_VERSION_OLDEST)
		job_avoid_tag(context, context->definition->job, job_tag_before(version).data);
}

/* A fenced task is killed `lost_after` after its node last reached the leader, and is replaced only afterwards. Such a job
 * always has its own `lost_after`: node and leader must agree on it, and the cluster setting can change. */
void job_fence(struct setting_context *context, const struct syntax_setting *setting)
{
	struct job_settings *job = context->definition->job;
	if (job->fence && job->lost_after == JOB_LOST_AFTER_UNSET)
		job->lost_after = JOB_FENCE_DEFAULT_MS;
	if (job->fence && job->lost_after < JOB_FENCE_MIN_MS)
		diagnostics_error(context->checker->diagnostics, setting->key.span,
		                  "`fence` needs a `lost_after` of at least 1s");
}

/* Groups. */

void job_group(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const words[] = {"restart", "stop", NULL};
	static const enum job_group_policy values[] = {JOB_GROUP_RESTART, JOB_GROUP_STOP};
	uint32_t index;
	if (!setting_choice(context, &setting->key, setting->value, words, &index))
		return;
	context->definition->job->group = true;
	context->definition->job->group_policy = values[index];
}

/* Schedules. */

/* A part of a string's characters, where it stands in the source; all of it where escapes make them differ. */
static struct span part_of(const struct syntax_value *string, size_t offset, size_t size)
{
	struct span span = string->span;
	if (memchr(string->text.data, '\\', string->text.size) != NULL || size == 0)
		return span;
	span.offset += (uint32_t)offset + 1;
	span.size = (uint32_t)size;
	return span;
}

void job_schedule(struct setting_context *context, const struct syntax_setting *setting)
{
	const char *due = "five fields in quotes: minute, hour, day of the month, month, day of the week";
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct timetable schedule;
	struct timetable_fault fault;
	struct slice text;
	if (!setting_text(context, &setting->key, setting->value, due, &text))
		return;
	if (text.size > JOB_SCHEDULE_SIZE_MAX) {
		diagnostics_error(diagnostics, setting->value->span, "this schedule has %zu bytes; the limit is %u",
		                  text.size, JOB_SCHEDULE_SIZE_MAX);
	} else if (!timetable_parse(text, &schedule, &fault)) {
		struct diagnostic *diagnostic = diagnostics_error(
			diagnostics, part_of(setting->value, fault.offset, fault.size), "%s", fault.text);
		if (fault.size == text.size)
			diagnostics_hint(diagnostics, diagnostic, "\"30 3 * * mon-fri\", \"@daily\"");
	} else {
		if (schedule.extended)
			check_needs_version(context->checker, FEATURE_COMMON_SPELLINGS, setting->value->span, "this form of schedule");
		context->definition->job->schedule = text;
	}
}

/* As the files of the zone database are named: "Europe/Vienna", "Etc/GMT+5". */
bool job_is_zone_name(struct slice name)
{
	for (size_t i = 0; i < name.size; i++) {
		char c = name.data[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
		bool other = (c >= '0' && c <= '9') || c == '_' || c == '+' || c == '-' || c == '/';
		bool begins = i == 0 || name.data[i - 1] == '/';
		if (!letter && (!other || begins))
			return false;
	}
	return name.size > 0 && name.size <= JOB_NAME_SIZE_MAX && name.data[name.size - 1] != '/';
}

void job_timezone(struct setting_context *context, const struct syntax_setting *setting)
{
	const char *due = "the name of a time zone in quotes: \"UTC\", \"Europe/Vienna\"";
	struct slice name;
	if (!setting_text(context, &setting->key, setting->value, due, &name))
		return;
	if (job_is_zone_name(name))
		context->definition->job->timezone = name;
	else
		setting_refuse(context, &setting->key, setting->value, due);
}

void job_overlap(struct setting_context *context, const struct syntax_setting *setting)
{
	static const char *const words[] = {"skip", "allow", "replace", NULL};
	static const enum job_overlap values[] = {JOB_OVERLAP_SKIP, JOB_OVERLAP_ALLOW, JOB_OVERLAP_REPLACE};
	uint32_t index;
	if (setting_choice(context, &setting->key, setting->value, words, &index))
		context->definition->job->overlap = values[index];
}
