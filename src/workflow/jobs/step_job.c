/* See step_job.h. */
#include "workflow/jobs/step_job.h"

#define STOP_GRACE_MS 5000 /* as for other steps */
#define PERSON_CPU 1000    /* A person's step reserves this many thousandths by default. */

static void derive_tags(const struct process_settings *process, struct job_settings *job, struct arena *arena)
{
	job->on = arena_alloc(arena, (process->on_count + 1) * sizeof *job->on);
	for (const struct slice *tag = process->on; job->on_count < process->on_count; tag++) {
		bool without = tag->size != 0 && tag->data[0] == '!';
		job->on[job->on_count++] = (struct job_tag){{tag->data + without, tag->size - without}, without};
	}
	if (isolation_asks_for_sandbox(&process->isolation))
		job->on[job->on_count++] = (struct job_tag){
			slice_of(process->isolation.image.name.size != 0 ? TAG_NO_IMAGES : TAG_NO_SANDBOX), true};
	else if (isolation_is_required(&process->isolation))
		job->on[job->on_count++] = (struct job_tag){SLICE(TAG_NO_ISOLATION), true};
}

/* A `with` may meet a newer version of its process that has the GPUs in the other setting. `gpus` counts then. */
struct resource_request step_job_resources(const struct process_settings *process, struct arena *arena)
{
	struct resource_request request = {arena_alloc(arena, RESOURCE_NAMES_MAX * sizeof *request.items), 0};
	if (process->gpus != 0)
		request.items[request.count++] = (struct resource_amount){SLICE(RESOURCE_GPU), process->gpus};
	for (uint32_t i = 0; i < process->resources.count && request.count < RESOURCE_NAMES_MAX; i++) {
		if (resource_request_count(&request, process->resources.items[i].name) == 0)
			request.items[request.count++] = process->resources.items[i];
	}
	return request;
}

const struct definition *step_job_derive(const struct definition *process, const struct step_demand *demand,
                                         struct arena *arena)
{
	const struct process_settings *settings = &process->settings;
	struct job_settings *job = arena_alloc(arena, sizeof *job);
	*job = (struct job_settings){.type = JOB_BATCH, .step_of = process};
	job_set_defaults(job);
	job->retries = 0;
	job->stop_grace = STOP_GRACE_MS;
	job->timeout = demand->timeout; /* The node enforces it, as it does for other steps. */
	job->cpu = demand->cpu == 0 && settings->isolation.is_of_person ? PERSON_CPU : demand->cpu;
	job->memory = demand->memory;
	job->resources = step_job_resources(settings, arena);
	job->exec = settings->exec;
	job->exec_count = settings->exec_count;
	job->files = settings->files;
	job->file_count = settings->file_count;
	job->env = settings->env;
	job->env_count = settings->env_count;
	job->secrets = settings->secrets;
	job->isolation = settings->isolation;
	job->is_confined = settings->isolation.is_of_person;
	derive_tags(settings, job, arena);
	struct definition *definition = arena_alloc(arena, sizeof *definition);
	*definition = *process;
	definition->kind = DEFINITION_JOB;
	definition->settings = (struct process_settings){0};
	definition->result = NULL;
	definition->newer = NULL;
	definition->job = job;
	return definition;
}
