/* See submit.h. */
#include "apps/submit.h"

#include "apps/job_text.h"

#include <inttypes.h>
#include <string.h>

static void write_settings(struct job_text *job, const struct submitted_settings *settings)
{
	if (settings->cpu != 0)
		job_text_set(job, "cpu", "%" PRIu64 ".%03" PRIu64, settings->cpu / 1000, settings->cpu % 1000);
	if (settings->memory != 0)
		job_text_set(job, "memory", "%" PRIu64, settings->memory);
	if (settings->gpus != 0)
		job_text_set(job, "gpus", "%" PRIu64, settings->gpus);
	if (settings->priority != 0)
		job_text_set(job, "priority", "%" PRIu64, settings->priority);
	if (settings->max_failures != 0)
		job_text_set(job, "max_failures", "%" PRIu64, settings->max_failures);
	if (settings->timeout != 0)
		job_text_set(job, "timeout", "%lldms", (long long)settings->timeout);
	job_text_set_variables(job, "env", settings->env.all, settings->env.count);
	for (const struct submitted_setting *one = settings->more; one != NULL; one = one->next)
		job_text_set(job, one->name, "%s", one->value);
}

bool submit_has_setting(const struct submitted_settings *settings, const char *name)
{
	const struct submitted_setting *one = settings->more;
	while (one != NULL && strcmp(one->name, name) != 0)
		one = one->next;
	return one != NULL;
}

void submit_write_changes(const struct submitted_settings *settings, struct buffer *out)
{
	struct job_text *job = job_text_begin("changed");
	write_settings(job, settings);
	job_text_end_settings(job, out);
}

/* Plain jobs and personal jobs both have these settings. */
static void write_shared(struct job_text *job, const struct submitted_program *program)
{
	if (!submit_has_setting(&program->settings, "indexes"))
		job_text_set(job, "count", "%" PRIu64, program->tasks);
	job_text_set(job, "placement", "%s", program->placement);
	if (program->node_count != 0)
		job_text_set_list(job, "nodes", program->nodes, program->node_count);
	if (program->workers != 0)
		job_text_set(job, "workers", "%" PRIu64, program->workers);
	if (program->group != NULL) {
		job_text_set(job, "group", "%s", program->group);
		job_text_set(job, "ports", "[\"peer\"]");
	}
	write_settings(job, &program->settings);
}

void submit_write_settings(const struct submitted_program *program, struct buffer *out)
{
	struct job_text *job = job_text_begin("personal");
	struct submitted_program public = *program;
	public.settings.env.count = 0; /* The variables of a personal job are part of its private input. */
	write_shared(job, &public);
	job_text_end_settings(job, out);
}

void submit_write_job(const struct submitted_program *program, struct buffer *out)
{
	struct job_text *job = job_text_begin(program->name);
	job_text_set(job, "type", "batch");
	if (program->group == NULL || strcmp(program->group, "restart") != 0)
		job_text_set(job, "retries", "0");
	job_text_set(job, "program", "{path: \"%s\", sha256: \"%s\", size: %" PRIu64 ", at: [%s]}", program->name,
	             program->hash, program->size, job_text_join(job, program->holders, program->holder_count, ", "));
	job_text_set(job, "exec", "[\"./%s\"%s%s]", program->name, program->argument_count != 0 ? ", " : "",
	             job_text_join(job, program->arguments, program->argument_count, ", "));
	write_shared(job, program);
	job_text_end(job, out);
}
