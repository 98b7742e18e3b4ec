/* The services of a project: how they are adopted from its jobs, and how a revision lists them. */
#include "coordinator/state/projects/internal.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/jobs/good_versions.h"

#include <inttypes.h>
#include <stdlib.h>

#define ONE_OFF_SUFFIX " (run)"

bool project_is_one_off(const struct definition *definition)
{
	struct slice service = definition->job->project_service;
	size_t size = strlen(ONE_OFF_SUFFIX);
	return service.size > size && memcmp(service.data + service.size - size, ONE_OFF_SUFFIX, size) == 0;
}

static int compare_job_name(const void *name, const void *service)
{
	return slice_compare(*(const struct slice *)name, ((const struct project_service *)service)->job_name);
}

struct project_service *project_service_of(const struct project *project, struct slice job_name)
{
	if (project->count == 0)
		return NULL;
	return bsearch(&job_name, project->services, project->count, sizeof *project->services, compare_job_name);
}

/* The services stay in the order of their job names, so that equal revisions have equal texts. */
struct project_service *project_service_add(struct project *project, const struct definition *definition)
{
	struct project_service *service = project_service_of(project, definition->name);
	if (service == NULL) {
		mem_grow(project->services, project->capacity, project->count + 1);
		service = project->services + project->count++;
		for (; service > project->services && slice_compare(service[-1].job_name, definition->name) > 0;
		     service--)
			*service = service[-1];
		*service = (struct project_service){.job_name = definition->name};
	}
	service->name = project->is_applied ? definition->name : definition->job->project_service;
	return service;
}

const struct definition *job_serving_definition(const struct job *job)
{
	if (job->rollout.kind == ROLLOUT_KIND_UPDATE && job->rollout.state == ROLLOUT_RUNNING)
		return job->rollout.previous;
	return job->started_ms != 0 ? job_placed_definition(job) : NULL;
}

struct adoption {
	struct machine *machine;
	struct project *project;
	int code;
};

static void adopt_job(void *context, const struct definition *newest)
{
	struct adoption *adoption = context;
	struct catalog_job_outcome last;
	if (newest->kind != DEFINITION_JOB || !slice_equal(newest->job->project, adoption->project->name) ||
	    project_is_one_off(newest) || adoption->code != 0)
		return;
	adoption->code = catalog_job_newest(adoption->machine->catalog, newest->name, &last);
	if (adoption->code != 0 || last.id == 0)
		return;
	struct project_service *service = project_service_add(adoption->project, newest);
	const struct job *job = job_named(adoption->machine, newest->name);
	bool is_known = service->job == last.id;
	service->job = last.id;
	if (job != NULL && (!is_known || service->version != job->definition->version || job_update_has_failed(job))) {
		const struct definition *serving = job_serving_definition(job);
		service->version = serving != NULL ? serving->version : 0;
	} else if (!is_known) {
		service->version = newest->job->type == JOB_BATCH ? newest->version : 0;
	}
	if (job != NULL)
		service->count = job->count;
	if (job != NULL && adoption->project->revision == 0)
		service->target = service->version != 0 ? service->version : job->definition->version;
}

/* A first revision has the jobs that run, and the batch jobs that they need. Others may have left the file long ago. */
static bool add_needed(const struct machine *machine, struct project *project)
{
	bool added = false;
	EACH_SERVICE (service, project) {
		const struct definition *definition = service->target != 0
		                                              ? registry_find(machine->registry, service->job_name,
		                                                              service->target)
		                                              : NULL;
		for (uint32_t i = 0; definition != NULL && i < definition->job->need_count; i++) {
			struct project_service *needed = project_service_of(project, definition->job->needs[i]);
			if (needed == NULL || needed->target != 0 || needed->version == 0)
				continue;
			needed->target = needed->version;
			added = true;
		}
	}
	return added;
}

/* The jobs of an applied project may have been started or reverted by the `job` commands. */
static void follow_jobs(const struct machine *machine, struct project *project)
{
	EACH_SERVICE (service, project) {
		const struct job *job = job_named(machine, service->job_name);
		if (job == NULL || service->target == 0)
			continue;
		if (service->version != job->definition->version)
			service->workflow_version = 0;
		service->job = job->id;
		service->version = job->definition->version;
	}
}

int project_adopt(struct machine *machine, struct project *project)
{
	struct adoption adoption = {machine, project, 0};
	if (project->is_applied) {
		follow_jobs(machine, project);
		return 0;
	}
	registry_each_newest(machine->registry, adopt_job, &adoption);
	while (project->revision == 0 && add_needed(machine, project))
		continue;
	return adoption.code;
}

static int is_rolled_out(const struct machine *machine, const struct project *project, struct json_writer *crashing)
{
	EACH_SERVICE (service, project) {
		const struct job *job = machine_job(machine, service->job);
		struct catalog_job_outcome last;
		if (service->target == 0 || project_skips(project, service))
			continue;
		if (service->version != service->target ||
		    (project_step_updates(service) ? service->state != STEP_DONE : service->reason.size != 0))
			return 0;
		int code = catalog_job_newest(machine->catalog, service->job_name, &last);
		if (code != 0)
			return code;
		bool has_run = job == NULL || job->rollout.state == ROLLOUT_NONE ||
		               job->rollout.state == ROLLOUT_COMPLETED || job->rollout.kind == ROLLOUT_KIND_RESTART;
		if (registry_find(machine->registry, service->job_name, service->target)->job->type == JOB_BATCH)
			has_run = last.completed || (job != NULL && job_kind(job) == JOB_PERIODIC);
		int crashes = version_keeps_crashing(machine, service->job_name, service->target);
		if (crashes == 1 && revert_overlooks_unchanged(machine))
			json_write_slice(crashing, NULL, service->job_name);
		else if (crashes != 0 || !has_run)
			return crashes < 0 ? crashes : 0;
	}
	return 1;
}

int project_is_rolled_out(const struct machine *machine, struct project *project, struct slice *ret_crashing)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	int result = is_rolled_out(machine, project, &json);
	json_end_array(&json);
	*ret_crashing = slice_of(arena_string(&project->arena, buffer_slice(&text)));
	buffer_finish(&text);
	return result;
}

struct slice project_print_targets(struct project *project)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_array(&json, NULL);
	EACH_SERVICE (service, project) {
		if (service->target == 0)
			continue;
		json_begin_object(&json, NULL);
		json_write_slice(&json, "service", service->name);
		json_write_slice(&json, "job", service->job_name);
		json_write_uint(&json, "version", service->target);
		json_end_object(&json);
	}
	json_end_array(&json);
	struct slice kept = {arena_string(&project->arena, buffer_slice(&text)), text.size};
	buffer_finish(&text);
	return kept;
}

static const struct definition *listed_version(const struct machine *machine, struct project *project,
                                               struct slice item)
{
	const char *name = json_keep(&project->arena, json_get(item, "job"));
	return registry_find(machine->registry, slice_of(name), (uint32_t)json_get_number(item, "version"));
}

int project_note_reverted(struct machine *machine, struct project *project, struct slice before)
{
	int code = 0;
	JSON_EACH (item, before) {
		const struct definition *left = listed_version(machine, project, item);
		uint32_t target = project_service_of(project, left->name)->target;
		if (code == 0 && target != left->version)
			code = version_note_reverted(machine, left, target);
	}
	return code;
}

/* A second revert undoes the first, so it may return to the revision that the first has ended. */
static int find_reverted(const struct machine *machine, struct project *project, uint64_t revision,
                         struct slice services, struct buffer *why)
{
	int code = revision + 1 == project->revision ? catalog_project_is_revert(machine->catalog, project) : 0;
	JSON_EACH (item, services) {
		const struct definition *listed = listed_version(machine, project, item);
		if (code == 0 && (code = version_was_reverted(machine, listed)) == 1)
			buffer_format(why, "version %u of %s was reverted", listed->version,
			              json_keep(&project->arena, json_get(item, "service")));
	}
	return code < 0 ? code : 0;
}

/* Appends why a revert without a number must skip this revision, if it must. */
static int find_flaw(const struct machine *machine, struct project *project, uint64_t revision, struct slice services,
                     struct buffer *why)
{
	struct slice crashing = {0};
	int code = catalog_project_read_mark(machine->catalog, project, revision, &crashing);
	if (crashing.data == NULL)
		buffer_append_string(why, "it was not rolled out completely");
	JSON_EACH (item, services) {
		const char *name = json_keep(&project->arena, json_get(item, "job"));
		const struct project_service *service = project_service_of(project, slice_of(name));
		uint32_t version = (uint32_t)json_get_number(item, "version");
		bool stays = service != NULL && service->target == version;
		if (code != 0 || why->size > 0 || (stays && revert_overlooks_unchanged(machine)))
			continue;
		code = version_keeps_crashing(machine, slice_of(name), version);
		JSON_EACH (marked, crashing)
			code = code == 0 ? json_is(marked, name) : code;
		if (code == 1)
			buffer_format(why, "version %u of %s keeps crashing", version,
			              json_keep(&project->arena, json_get(item, "service")));
	}
	if (code == 0 && why->size == 0)
		return find_reverted(machine, project, revision, services, why);
	return code < 0 ? code : 0;
}

int project_way_back(const struct machine *machine, struct project *project, uint64_t *ret_revision,
                     struct buffer *skipped)
{
	struct slice present = project_print_targets(project);
	struct slice services = present;
	struct project_source source = {0};
	struct buffer why = BUFFER_EMPTY;
	int code = 0;
	*ret_revision = 0;
	for (uint64_t revision = project->revision; revision > 0 && *ret_revision == 0 && code == 0; revision--) {
		code = catalog_project_revision_read(machine->catalog, project, revision, &services);
		if (code == 0 && project->is_applied)
			code = catalog_project_source_read(machine->catalog, project, revision, &source);
		if (code != 0 || (services.data == NULL && !project->is_applied))
			break;
		if (services.data == NULL) /* An older one may have been kept. */
			continue;
		buffer_clear(&why);
		if (project->is_applied ? revision == project->revision : slice_equal(services, present))
			buffer_append_string(&why, "it has the present versions, and a revert restores no secret");
		else if (project->is_applied && slice_is(source.files, "[]"))
			buffer_append_string(&why, "it has no files");
		else if (!project->is_applied && slice_is(services, "[]") && machine->version >= FEATURE_GOOD_VERSIONS)
			buffer_append_string(&why, "it has no services");
		else
			code = find_flaw(machine, project, revision, services, &why);
		if (why.size == 0)
			*ret_revision = revision;
		else if (skipped != NULL && revision < project->revision && machine->version >= FEATURE_VERDICTS)
			buffer_format(skipped, "warning: skipping revision %" PRIu64 ", because %s\n", revision,
			              buffer_string(&why));
	}
	buffer_finish(&why);
	return code;
}

int project_check_own_volumes(const struct machine *machine, const struct project *project,
                              const struct definition *earlier, struct error *error)
{
	const struct project_service *service = project_service_of(project, earlier->name);
	const struct job_settings *old = earlier->job;
	if (service->target == 0)
		return 0;
	const struct job_settings *now = registry_find(machine->registry, earlier->name, service->target)->job;
	for (const struct job_volume *own = now->volumes; own < now->volumes + now->volume_count; own++) {
		for (const struct job_volume *other = old->volumes; other < old->volumes + old->volume_count; other++) {
			if (!own->shared && !other->shared && slice_equal(own->path, other->path) &&
			    !slice_equal(own->name, other->name))
				return error_set(
					error, ERR_CONFLICT,
					"in that revision, %.*s has other data at %.*s: the volume %.*s, not %.*s",
					SLICE_ARGS(service->name), SLICE_ARGS(own->path), SLICE_ARGS(other->name),
					SLICE_ARGS(own->name));
		}
	}
	return 0;
}

void project_set_targets(struct project *project, struct slice services)
{
	EACH_SERVICE (service, project)
		service->target = 0;
	JSON_EACH (item, services) {
		struct project_service *service = project_service_of(
			project, slice_of(json_keep(&project->arena, json_get(item, "job"))));
		if (service != NULL)
			service->target = (uint32_t)json_get_number(item, "version");
	}
}
