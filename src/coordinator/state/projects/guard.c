/* See guard.h. changes.c finds the volumes that no active job mounts any more, and this file decides which of them matter. */
#include "coordinator/state/projects/guard.h"

#include "base/json_reader.h"
#include "coordinator/state/projects/internal.h"

/* A client in a namespace may omit the prefix. */
static bool names_have(struct guard_names names, struct slice name)
{
	for (size_t i = 0; i < names.count; i++) {
		if (slice_equal(name_short(slice_of(names.all[i])), name_short(name)))
			return true;
	}
	return false;
}

struct search {
	struct guard *guard;
	const struct job_volume *volume;
	struct slice owner; /* This is the job under which the catalog has the volume. */
	bool found;
};

/* The definitions of a Compose project outlive their services, so those count only if the project still has them. */
static void find_mount(void *context, const struct definition *newest)
{
	struct search *search = context;
	const struct definition *job = name_map_get(&search->guard->resting, newest->name);
	if (job == nullptr && newest->kind == DEFINITION_JOB && newest->job->project.size == 0 && !newest->pruned &&
	    name_map_get(&search->guard->changed, newest->name) == nullptr)
		job = newest;
	for (uint32_t i = 0; job != nullptr && i < job->job->volume_count; i++) {
		const struct job_volume *other = &job->job->volumes[i];
		if (slice_equal(volume_job_name(other, job->name), search->owner) &&
		    slice_equal(other->name, search->volume->name))
			search->found = true;
	}
}

static void find_data(void *context, const struct catalog_volume *volume, const char *node,
                      const struct volume_stamp *stamp)
{
	struct search *search = context;
	(void)stamp;
	if (!search->found && slice_equal(volume->job, search->owner) &&
	    slice_equal(volume->name, search->volume->name))
		search->found = search->guard->is_written(search->guard->context, volume, node);
}

static void refuse_volume(const struct search *search, const struct definition *job)
{
	struct guard *guard = search->guard;
	struct slice name = search->volume->name;
	struct buffer both = BUFFER_EMPTY;
	buffer_format(&both, "%.*s %.*s", SLICE_ARGS(search->owner), SLICE_ARGS(name));
	if (name_map_add(&guard->refused, buffer_slice(&both), guard))
		buffer_format(&guard->details,
		              "error: this %s leaves behind the volume %.*s, with the data that %.*s has at %.*s\n"
		              "To keep using the data, restore the earlier mount, or copy it with `clusterctl volume "
		              "export %s`.\n",
		              guard->is_up ? "file" : "change", SLICE_ARGS(name),
		              SLICE_ARGS(job->job->project_service.size != 0 ? job->job->project_service : job->name),
		              SLICE_ARGS(search->volume->path), buffer_string(&both));
	if (name_map_add(&guard->refused, name, guard))
		buffer_format(&guard->options, " --abandon-volume %.*s", SLICE_ARGS(name));
	buffer_finish(&both);
}

/* The ingress of release 0.4 has a volume, from which `ingress enable` takes the data before it replaces that job. */
static bool is_disposable(const struct definition *job, const struct job_volume *volume)
{
	return project_is_one_off(job) || slice_is(volume->path, COMPOSE_ANCHOR_PATH) ||
	       slice_is(job->name, INGRESS_JOB);
}

void guard_judge(struct guard *guard, const struct planned *job, const struct job_volume *volume)
{
	const struct job_volume *successor = volume_successor(volume, job->after);
	struct search search = {guard, volume, .owner = volume_job_name(volume, job->before->name)};
	if (guard->is_written == nullptr || is_disposable(job->before, volume))
		return;
	if (successor == nullptr)
		registry_each_newest(guard->machine->registry, find_mount, &search);
	if (search.found || (successor != nullptr && !volume->shared && names_have(guard->renewed, successor->name)))
		return;
	name_map_add(&guard->left, name_short(volume->name), guard);
	if (!names_have(guard->abandoned, volume->name))
		catalog_volumes_each(guard->machine->catalog, find_data, &search);
	if (search.found)
		refuse_volume(&search, job->before);
}

void guard_conclude(struct guard *guard, struct changes *changes, struct buffer *diagnostics)
{
	for (size_t i = 0; i < guard->abandoned.count && guard->is_written != nullptr; i++) {
		if (name_map_get(&guard->left, name_short(slice_of(guard->abandoned.all[i]))) == nullptr)
			buffer_format(
				diagnostics,
				"warning: --abandon-volume %s has no effect, because no such volume is left behind\n",
				guard->abandoned.all[i]);
	}
	if (guard->is_dry_run) {
		buffer_append_slice(diagnostics, buffer_slice(&guard->details));
		if (guard->options.size > 0)
			changes_refuse(changes, "a written volume would be left behind; to allow that, add%s",
			               buffer_string(&guard->options));
		return;
	}
	buffer_append_slice(&guard->refusal, buffer_slice(&changes->refusals));
	if (guard->options.size > 0)
		buffer_format(&guard->refusal, "%snothing has changed; to go on without that data, add%s",
		              buffer_string(&guard->details), buffer_string(&guard->options));
}

static bool is_dropped(const struct plan *plan, const struct project_service *service)
{
	return plan->change->remove_orphans || names_have(plan->guard->dropped, service->name);
}

/* After `down`, the project has no services, and the volumes at stake are those of the revision before. */
static void note_departed(struct plan *plan)
{
	struct project *project = plan->project;
	struct slice services = SLICE("[]");
	uint64_t revision = project->revision + 1;
	while (revision > 1 && slice_is(services, "[]"))
		catalog_project_revision_read(plan->machine->catalog, project, --revision, &services);
	if (revision >= project->revision || services.data == nullptr)
		return;
	JSON_EACH (item, services) {
		struct slice name = slice_of(json_keep(&project->arena, json_get(item, "job")));
		const struct project_service *service = project_service_of(project, name);
		const struct definition *last = registry_find(plan->machine->registry, name,
		                                              (uint32_t)json_get_number(item, "version"));
		if (service == nullptr || service->target != 0 || last == nullptr)
			continue;
		if (is_dropped(plan, service))
			changes_add(&plan->changes.departed, last, nullptr, "removed");
		else
			name_map_add(&plan->guard->resting, name, last);
	}
}

void guard_note_project(struct plan *plan)
{
	struct guard *guard = plan->guard;
	const struct change_list *definitions = &plan->changes.definitions;
	guard->is_up = plan->change->action == PROJECT_UP;
	for (const struct planned *one = definitions->all;
	     one != nullptr && one < definitions->all + definitions->count; one++) {
		if (one->before == nullptr || strcmp(one->word, "released") == 0)
			continue;
		name_map_add(&guard->changed, one->before->name, guard);
		if (guard->is_up && one->after == nullptr &&
		    !is_dropped(plan, project_service_of(plan->project, one->before->name)))
			name_map_add(&guard->resting, one->before->name, one->before); /* It is scaled to 0. */
	}
	if (!guard->is_up)
		return;
	EACH_SERVICE (service, plan->project) {
		const struct definition *target = registry_find(plan->machine->registry, service->job_name,
		                                                service->target);
		if (service->target != 0 && target != nullptr)
			name_map_add(&guard->resting, service->job_name, target);
	}
	note_departed(plan);
}

static void judge_registered(void *context, const struct planned *job, const struct job_volume *volume)
{
	guard_judge(context, job, volume);
}

void guard_registration(struct guard *guard, const struct registration *trial, bool runs_jobs,
                        struct buffer *diagnostics)
{
	struct changes changes = {.refuses_routes = runs_jobs, .leaves_volume = judge_registered, .context = guard};
	struct buffer unused = BUFFER_EMPTY;
	bool has_stakes = false;
	for (uint32_t i = 0; i < trial->count; i++) {
		const struct definition *after = trial->entries[i].definition;
		const struct definition *before = runs_jobs ? definition_in_effect(guard->machine, after->name)
		                                            : registry_find(guard->machine->registry, after->name, 0);
		bool is_job = after->kind == DEFINITION_JOB;
		if (before != nullptr && (before->kind != DEFINITION_JOB || before->pruned))
			before = nullptr;
		if (!is_job && before == nullptr)
			continue;
		changes_add(&changes.jobs, before, is_job ? after : nullptr, "updated");
		name_map_add(&guard->changed, after->name, guard);
		has_stakes = has_stakes || (is_job && after->job->route_count > 0) ||
		             (before != nullptr && before->job->volume_count > 0);
	}
	if (has_stakes) /* This visits all jobs of the cluster, which most registrations need not wait for. */
		changes_write(guard->machine, &changes, &(struct json_writer){.out = &unused});
	guard_conclude(guard, &changes, diagnostics);
	changes_finish(&changes);
	buffer_finish(&unused);
}

void guard_finish(struct guard *guard)
{
	name_map_finish(&guard->changed);
	name_map_finish(&guard->resting);
	name_map_finish(&guard->left);
	name_map_finish(&guard->refused);
	buffer_finish(&guard->refusal);
	buffer_finish(&guard->details);
	buffer_finish(&guard->options);
}
