/* `job prune`: releases the files of a job's old versions. Nothing else removes them, since any version can be reverted
 * to or dispatched. The builds of worker jobs are the exception: they are released when nothing needs them. */
#include "coordinator/state/jobs/internal.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"
#include "coordinator/state/jobs/job_builds.h"

#define RELEASES_MAX 20 /* in one command, because each reads the lists of files of all units */

struct usage {
	const struct registry *registry;
	const struct definition *newest;
	bool *used; /* by version */
};

static void mark(struct usage *usage, const struct definition *definition)
{
	if (definition != NULL && slice_equal(definition->name, usage->newest->name))
		usage->used[definition->version] = true;
}

/* Any version of a process can still be called, by an instance or by a workflow that is bound to it. */
static void mark_bound(void *context, const struct definition *newest)
{
	struct usage *usage = context;
	for (uint32_t version = 1; version <= newest->version; version++)
		mark(usage, registry_find(usage->registry, newest->name, version)->settings.job);
}

static void mark_used(const struct machine *machine, struct usage *usage)
{
	for (const struct job *job = machine->jobs; job != NULL; job = job->hh.next) {
		mark(usage, job->definition);
		mark(usage, job->rollout.previous);
	}
	for (const struct allocation *one = machine->allocations; one != NULL; one = one->hh.next)
		mark(usage, one->definition);
	registry_each_newest(machine->registry, mark_bound, usage);
}

static int release_unused(struct machine *machine, const struct usage *usage, uint32_t last, struct json_writer *json)
{
	uint32_t count = 0;
	uint32_t version = 1;
	int code = 0;
	json_begin_array(json, "released");
	for (; version <= last && count < RELEASES_MAX && code == 0; version++) {
		const struct definition *definition = registry_find(machine->registry, usage->newest->name, version);
		if (usage->used[version] || definition->kind != DEFINITION_JOB ||
		    machine_build(machine, definition) != NULL)
			continue;
		int released = catalog_version_is_released(machine->catalog, definition->name, version);
		code = released == 0 ? version_release_files(machine, definition) : released < 0 ? released : 0;
		if (released == 0)
			json_write_uint(json, NULL, version);
		count += released == 0;
	}
	json_end_array(json);
	json_begin_array(json, "in_use");
	for (uint32_t each = 1; each <= last; each++) {
		if (usage->used[each] ||
		    machine_build(machine, registry_find(machine->registry, usage->newest->name, each)))
			json_write_uint(json, NULL, each);
	}
	json_end_array(json);
	json_write_bool(json, "more", version <= last);
	return code;
}

int job_prune(struct machine *machine, const Log__JobControl *control, struct answer *ret_answer)
{
	struct usage usage = {machine->registry, registry_find(machine->registry, to_slice(control->job_name), 0),
	                      NULL};
	uint32_t keep = control->task > 0 ? control->task : 1;
	if (usage.newest == NULL || usage.newest->kind != DEFINITION_JOB) {
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no job %.*s",
		                           SLICE_ARGS(to_slice(control->job_name)));
		return 0;
	}
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	usage.used = mem_zero((size_t)usage.newest->version + 1);
	mark_used(machine, &usage);
	json_begin_object(&json, NULL);
	int code = release_unused(machine, &usage, usage.newest->version > keep ? usage.newest->version - keep : 0,
	                          &json);
	json_end_object(&json);
	ret_answer->text = text_create(buffer_slice(&text));
	buffer_finish(&text);
	mem_free(usage.used);
	return code;
}
