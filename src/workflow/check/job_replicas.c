/* Checks the setting `keys`, with which the tasks of a job can be replicas of each other. */
#include "workflow/check/check_settings.h"

#include <stdio.h>

#define KEYS_NAME_MAX 110 /* The prefix must fit into the scope of a token. */

static bool is_given(struct slice variable)
{
	return slice_is(variable, "CLUSTERD_URL") || slice_is(variable, "CLUSTERD_TOKEN") ||
	       slice_is(variable, "CLUSTERD_KEYS");
}

static const char *keys_conflict(const struct job_settings *job)
{
	bool replaces = false;
	for (uint32_t i = 0; i < job->env_count; i++)
		replaces = replaces || is_given(job->env[i].name);
	for (uint32_t i = 0; i < job->secrets.count; i++)
		replaces = replaces || is_given(job->secrets.items[i].variable);
	if (replaces)
		return "it sets CLUSTERD_URL, CLUSTERD_TOKEN or CLUSTERD_KEYS itself";
	if (job->worker.enabled || job->group)
		return "the tasks of a worker job or a group need their token for another purpose";
	return job->networks.closed ? "with `outbound = false`, its tasks cannot reach their node" : NULL;
}

void job_keys(struct setting_context *context, const struct syntax_setting *setting)
{
	struct diagnostics *diagnostics = context->checker->diagnostics;
	struct job_settings *job = context->definition->job;
	struct slice name = context->declared->syntax->name.text;
	char prefix[sizeof JOB_KEYS_PREFIX + KEYS_NAME_MAX + 1];
	if (!setting_switch(context, &setting->key, setting->value))
		return;
	if (keys_conflict(job) != NULL)
		diagnostics_error(diagnostics, setting->key.span, "this job cannot have `keys`: %s",
		                  keys_conflict(job));
	if (name.size > KEYS_NAME_MAX)
		diagnostics_error(diagnostics, setting->key.span, "the name of a job with `keys` has up to %d bytes",
		                  KEYS_NAME_MAX);
	snprintf(prefix, sizeof prefix, JOB_KEYS_PREFIX "%.*s/", SLICE_ARGS(name));
	job->keys = slice_of(arena_string(&context->checker->unit->arena, slice_of(prefix)));
}
