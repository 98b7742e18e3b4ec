/* Periodic jobs that start a workflow: checks the settings `workflow` and `args`, and builds the arguments of one run.
 * The job refers to the workflow by name, and each run starts the version that is newest at that time. */
#include "workflow/check/check_settings.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "cron/calendar.h"
#include "workflow/check/check_namespace.h"

#include <stdio.h>

#define SCHEDULED SLICE("scheduled")
#define SECONDS_PER_DAY 86400

static bool takes_due_time(const struct definition *workflow)
{
	for (uint32_t i = 0; i < workflow->param_count; i++) {
		if (slice_equal(workflow->params[i].name, SCHEDULED))
			return workflow->params[i].type->kind == TYPE_TEXT;
	}
	return false;
}

/* In RFC 3339, and always in UTC: the state machine has no time zone rules. */
static void write_due_time(struct json_writer *json, msec due)
{
	struct date date = calendar_date(due / 1000 / SECONDS_PER_DAY);
	int second = (int)(due / 1000 % SECONDS_PER_DAY);
	char text[80];
	snprintf(text, sizeof text, "%04lld-%02u-%02uT%02d:%02d:%02dZ", (long long)date.year, date.month, date.day,
	         second / 3600, second / 60 % 60, second % 60);
	json_write_string(json, "scheduled", text);
}

int job_workflow_args(uint64_t version, const struct job_settings *settings, const struct definition *workflow,
                      msec due, struct buffer *out, struct error *error)
{
	struct buffer args = BUFFER_EMPTY;
	struct json_writer json = {.out = &args, .comma = json_count(settings->args) > 0};
	buffer_append(&args, settings->args.data, settings->args.size - 1); /* without the closing brace */
	if (takes_due_time(workflow))
		write_due_time(&json, due);
	json_end_object(&json);
	int code = definition_accept_sent_args(version, workflow, buffer_slice(&args), out, error);
	buffer_finish(&args);
	return code;
}

static struct slice keep(const struct setting_context *context, struct slice text)
{
	return (struct slice){arena_string(&context->checker->unit->arena, text), text.size};
}

void job_workflow(struct setting_context *context, const struct syntax_setting *setting)
{
	const struct syntax_value *value = setting->value;
	struct slice *name = &context->definition->job->workflow;
	if (value->kind == SYNTAX_VALUE_UPPER || value->kind == SYNTAX_VALUE_LOWER)
		*name = keep(context, value->text);
	else
		setting_refuse(context, &setting->key, value, "the name of a workflow, without quotes");
}

void job_args(struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct buffer json = BUFFER_EMPTY;
	struct error error = {0};
	struct slice unused;
	if (setting->value->kind != SYNTAX_VALUE_OBJECT) {
		setting_refuse(context, &setting->key, setting->value, "an object such as {depth: 3}");
		return;
	}
	check_render_value(setting->value, &json);
	if (json.size > CHECK_DEFAULT_SIZE_MAX)
		diagnostics_error(diagnostics, setting->value->span, "`args` takes %zu bytes as JSON; the limit is %u",
		                  json.size, CHECK_DEFAULT_SIZE_MAX);
	else if (json_check(buffer_slice(&json), &error) != 0)
		diagnostics_error(diagnostics, setting->value->span, "invalid `args`: %s", error.text);
	else if (json_member(buffer_slice(&json), SCHEDULED, &unused))
		diagnostics_error(diagnostics, setting->value->span,
		                  "`args` cannot set `scheduled`, which receives the due time");
	else
		context->definition->job->args = keep(context, buffer_slice(&json));
	buffer_finish(&json);
}

static void refuse_task_settings(const struct setting_context *context)
{
	static const char *const allowed[] = {"type",     "schedule", "timezone", "overlap",
	                                      "catch_up", "workflow", "args",     NULL};
	for (size_t i = 0; i < context->rule_count; i++) {
		const char *const *name = allowed;
		while (*name != NULL && strcmp(*name, context->rules[i].name) != 0)
			name++;
		if (*name == NULL && context->found[i] != NULL)
			diagnostics_error(context->checker->diagnostics, context->found[i]->key.span,
			                  "a job that starts a workflow has no `%s`, because it runs no tasks",
			                  context->rules[i].name);
	}
}

/* Returns NULL after an error has been reported, here or in the workflow's declaration. */
static const struct definition *find_workflow(struct checker *checker, struct slice name, struct span span)
{
	struct declared *declared;
	HASH_FIND(hh, checker->by_name, name.data, name.size, declared);
	const struct definition *found = declared != NULL ? declared->definition : check_registered(checker, name, 0);
	if (found == NULL || found->kind != DEFINITION_WORKFLOW) {
		diagnostics_error(checker->diagnostics, span, "there is no workflow `%.*s`", SLICE_ARGS(name));
		return NULL;
	}
	if (declared != NULL)
		check_signature(checker, declared);
	return declared != NULL && declared->broken ? NULL : found;
}

void job_check_workflow(const struct setting_context *context)
{
	const struct job_settings *job = context->definition->job;
	const struct syntax_setting *named = settings_get(context, "workflow");
	const struct syntax_setting *args = settings_get(context, "args");
	struct buffer accepted = BUFFER_EMPTY;
	struct error error = {0};
	if (job->workflow.size == 0 || job->type != JOB_PERIODIC)
		return;
	refuse_task_settings(context);
	const struct definition *workflow = find_workflow(context->checker, job->workflow, named->value->span);
	if (workflow != NULL && job_workflow_args(context->checker->version, job, workflow, 0, &accepted, &error) != 0)
		diagnostics_error(context->checker->diagnostics, (args != NULL ? args : named)->value->span,
		                  "invalid `args` for `%.*s`: %s", SLICE_ARGS(job->workflow), error.text);
	buffer_finish(&accepted);
}
