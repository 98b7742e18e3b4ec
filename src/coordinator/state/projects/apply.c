/* `apply`: makes the definitions of some files those of a project. Its services, schedules and the batch jobs that they
 * need get steps, as those of Compose do. The dry run finds all refusals, and always precedes the real one. */
#include "coordinator/state/projects/internal.h"

#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/owners.h"

#include <assert.h>

#define SUMMARY_SIZE_MAX 200

struct applying {
	struct plan *plan;
	const struct registration *registration;
	struct name_map declared;   /* the struct registered of each name in the files */
	struct change_list missing; /* what the project has, and the files lack */
	struct buffer *warnings;
	bool makes_revision;
};

static bool is_own(const struct applying *applying, const struct definition *newest)
{
	return slice_equal(definition_owner(newest), applying->plan->project->name);
}

static bool is_being_pruned(const struct applying *applying, struct slice name)
{
	return !applying->plan->change->release && name_map_get(&applying->declared, name) == NULL &&
	       is_own(applying, registry_find(applying->plan->machine->registry, name, 0));
}

static void find_missing(void *context, const struct definition *newest)
{
	struct applying *applying = context;
	if (is_own(applying, newest) && name_map_get(&applying->declared, newest->name) == NULL)
		changes_add(&applying->missing, newest, NULL, applying->plan->change->release ? "released" : "pruned");
}

/* --- definitions, in the dry run --- */

static void plan_name(struct plan *plan, const struct definition *definition)
{
	static const char *const owners[] = {
		[OWNED_BY_APPLY] = "project", [OWNED_BY_COMPOSE] = "Compose project", [OWNED_BY_WORKER] = "worker job"};
	struct slice name = definition->name;
	struct name_owner owner = owner_of_name(plan->machine, name);
	const struct definition *newest = registry_find(plan->machine->registry, name, 0);
	const struct definition *before = definition_in_effect(plan->machine, name);
	bool was_own = newest != NULL && slice_equal(newest->project, plan->project->name);
	if (newest == NULL || (was_own && !newest->pruned)) {
		changes_add_version(&plan->changes, before, definition);
	} else if (owner.kind != OWNED_BY_NOBODY) {
		changes_refuse(&plan->changes, "%.*s belongs to the %s %.*s; choose another name", SLICE_ARGS(name),
		               owners[owner.kind], SLICE_ARGS(owner.name));
	} else {
		changes_add(&plan->changes.definitions, before, definition, was_own ? "restored" : "adopted");
		if (!was_own && before != definition && !plan->change->adopt)
			changes_refuse(&plan->changes,
			               "%.*s already exists with another definition, from %.*s; choose another name, "
			               "or add --adopt to replace it",
			               SLICE_ARGS(name),
			               SLICE_ARGS(before->path.size != 0 ? before->path : SLICE("a program")));
	}
}

static void check_definition(const struct applying *applying, const struct definition *definition)
{
	struct plan *plan = applying->plan;
	const struct job *job = job_named(plan->machine, definition->name);
	struct error error;
	struct slice used;
	if (definition->kind == DEFINITION_JOB && definition->job->project.size != 0)
		changes_refuse(&plan->changes, "job %.*s has the setting `project`, which is for Compose; remove it",
		               SLICE_ARGS(definition->name));
	if (job != NULL && (definition->kind != DEFINITION_JOB || definition->job->type == JOB_BATCH))
		changes_refuse(&plan->changes, "%.*s is an active %s job; stop it first with `clusterctl job stop`",
		               SLICE_ARGS(definition->name), job_type_name(job_kind(job)));
	for (uint32_t i = 0; definition_use(definition, i, &used); i++) {
		if (is_being_pruned(applying, used))
			changes_refuse(&plan->changes, "%.*s uses %.*s, which the files no longer declare",
			               SLICE_ARGS(definition->name), SLICE_ARGS(used));
		else if (name_map_get(&applying->declared, used) == NULL &&
		         definition_check_unpruned(registry_find(plan->machine->registry, used, 0), &error) != 0)
			changes_refuse(&plan->changes, "%.*s: %s", SLICE_ARGS(definition->name), error.text);
	}
}

/* Looks at a definition outside the project, which may use one that is being pruned. */
static void check_user(void *context, const struct definition *newest)
{
	const struct applying *applying = context;
	struct plan *plan = applying->plan;
	struct slice used;
	if (newest->pruned || is_own(applying, newest) || name_map_get(&applying->declared, newest->name) != NULL)
		return;
	for (uint32_t i = 0; definition_use(newest, i, &used); i++) {
		if (!is_being_pruned(applying, used))
			continue;
		struct slice owner = owner_of_name(plan->machine, newest->name).name;
		if (owner.size != 0)
			changes_refuse(&plan->changes,
			               "%.*s cannot be pruned, because %.*s of the project %.*s uses it",
			               SLICE_ARGS(used), SLICE_ARGS(newest->name), SLICE_ARGS(owner));
		else
			buffer_format(applying->warnings,
			              "warning: %.*s is pruned, but the %s %.*s outside the project uses it\n",
			              SLICE_ARGS(used), definition_kind_name(newest->kind), SLICE_ARGS(newest->name));
	}
}

struct worker_search {
	const struct machine *machine;
	struct slice job;
};

static bool is_of_worker(void *context, struct slice workflow, uint32_t version, struct slice job)
{
	const struct worker_search *search = context;
	struct name_owner owner = owner_of_name(search->machine, workflow);
	(void)version;
	(void)job;
	return owner.kind == OWNED_BY_WORKER && slice_equal(owner.name, search->job);
}

/* The instances of a worker's functions cannot finish without it. */
static int check_worker(struct plan *plan, const struct definition *job)
{
	struct buffer group = BUFFER_EMPTY;
	int found = catalog_next_open_group(plan->machine->catalog, &group, is_of_worker,
	                                    &(struct worker_search){plan->machine, job->name});
	buffer_finish(&group);
	if (found == 1)
		changes_refuse(&plan->changes,
		               "the worker job %.*s has unfinished instances; let them finish, or stop it first with "
		               "`clusterctl job stop`",
		               SLICE_ARGS(job->name));
	return found < 0 ? found : 0;
}

static int plan_definitions(struct applying *applying)
{
	struct plan *plan = applying->plan;
	int code = 0;
	for (uint32_t i = 0; i < applying->registration->count; i++) {
		plan_name(plan, applying->registration->entries[i].definition);
		check_definition(applying, applying->registration->entries[i].definition);
	}
	for (size_t i = 0; i < applying->missing.count; i++) {
		const struct definition *gone = applying->missing.all[i].before;
		changes_add(&plan->changes.definitions, gone, NULL, applying->missing.all[i].word);
		if (!plan->change->remove_orphans && !plan->change->release)
			changes_refuse(&plan->changes,
			               "the %s %.*s is missing from the files; add --prune to remove it",
			               definition_kind_name(gone->kind), SLICE_ARGS(gone->name));
		else if (!plan->change->release && gone->kind == DEFINITION_JOB && gone->job->worker.enabled &&
		         code == 0)
			code = check_worker(plan, gone);
	}
	if (applying->missing.count > 0)
		registry_each_newest(plan->machine->registry, check_user, applying);
	return code;
}

/* --- jobs --- */

/* Whether the last run of a batch job had this version, and has completed or is under way. */
static int has_run(const struct plan *plan, struct project_service *service, const struct definition *definition)
{
	struct catalog_job_outcome last = {0};
	struct catalog_job_run run = {0};
	int code = catalog_job_newest(plan->machine->catalog, definition->name, &last);
	code = code != 0 ? code : catalog_job_run_read(plan->machine->catalog, last.id, &run);
	buffer_finish(&run.name);
	buffer_finish(&run.args);
	/* The version of a run that has expired is known only if the project has seen it, or if there is just one. */
	if (run.version != 0 || service->job != last.id)
		service->version = run.version != 0 ? run.version : definition->version == 1;
	service->job = last.id;
	const struct job *job = machine_job(plan->machine, last.id);
	return code != 0 ? code
	                 : service->version == definition->version &&
	                           (job != NULL ? job->state != JOB_STOPPING : last.completed);
}

static void check_options(const struct applying *applying)
{
	struct plan *plan = applying->plan;
	plan_check_skips(plan);
	if (plan->machine->version >= FEATURE_APPLY_SKIPS && !applying->makes_revision &&
	    plan->command->register_->commit.len != 0)
		buffer_append_string(applying->warnings,
		                     "warning: the message is not kept, because there is no new revision\n");
}

/* A schedule that starts a workflow cannot have `needs`. So if either changes, both stay as they are until all the batch
 * jobs of the release have completed. That requires the workflow to be still in the files. */
static void hold_workflow(const struct applying *applying, struct project_service *service, const struct job *job)
{
	if (applying->plan->machine->version < FEATURE_APPLY_SKIPS || job == NULL ||
	    job->definition->job->workflow.size == 0)
		return;
	const struct registered *workflow = name_map_get(&applying->declared, job->definition->job->workflow);
	if (workflow == NULL)
		service->workflow_version = 0;
	else if (service->workflow_version == 0 && (workflow->is_new || service->target != job->definition->version))
		service->workflow_version = workflow->definition->version - workflow->is_new;
	if (service->workflow_version != 0) {
		service->version = job->definition->version;
		service->state = STEP_WAITING;
	}
}

/* Gives a job its step, and then the batch jobs that it needs. */
static int plan_job(const struct applying *applying, const struct definition *definition)
{
	struct plan *plan = applying->plan;
	struct project_service *service = project_service_add(plan->project, definition);
	const struct job *job = job_named(plan->machine, definition->name);
	struct error error;
	int code = 0;
	if (plan_has_step(plan, service))
		return 0;
	if (job_check_run(plan->machine, definition, &error) != 0)
		changes_refuse(&plan->changes, "%s", error.text);
	service->job = job != NULL ? job->id : service->job;
	bool is_skipped = plan_skip(plan, service, definition, !applying->makes_revision, applying->warnings);
	if (definition->job->type != JOB_BATCH)
		plan_service(plan, service, definition);
	else if (!is_skipped && (code = has_run(plan, service, definition)) >= 0)
		plan_batch(plan, service, definition, code == 0);
	/* An unchanged job does not wait for others, so their failure cannot block it. */
	if (code >= 0 && !is_skipped &&
	    strcmp(plan->changes.jobs.all[plan->changes.jobs.count - 1].word, "unchanged") == 0) {
		service->state = STEP_DONE;
		service->version = definition->version;
	}
	hold_workflow(applying, service, job);
	for (uint32_t i = 0; i < definition->job->need_count && code >= 0; i++) {
		const struct registered *needed = name_map_get(&applying->declared, definition->job->needs[i]);
		if (needed != NULL && needed->definition->job->type == JOB_BATCH)
			code = plan_job(applying, needed->definition);
	}
	return code < 0 ? code : 0;
}

/* For a job that the project no longer runs. A batch job is never stopped, because it may be the step of a workflow. */
static void plan_departure(const struct applying *applying, struct project_service *service)
{
	struct plan *plan = applying->plan;
	const struct definition *newest = registry_find(plan->machine->registry, service->job_name, 0);
	bool is_unfinished = service->step == STEP_REMOVE && service->state != STEP_DONE && newest->pruned;
	if ((is_unfinished || is_being_pruned(applying, service->job_name)) && newest->kind == DEFINITION_JOB &&
	    newest->job->type != JOB_BATCH)
		plan_stop(plan, service, STEP_REMOVE);
	else if (service->target != 0 || service->state != STEP_DONE)
		*service = (struct project_service){.job_name = service->job_name, .name = service->name};
}

static int plan_jobs(const struct applying *applying)
{
	int code = 0;
	for (uint32_t i = 0; i < applying->registration->count && code == 0; i++) {
		const struct definition *definition = applying->registration->entries[i].definition;
		if (definition->kind == DEFINITION_JOB && definition->job->type != JOB_BATCH)
			code = plan_job(applying, definition);
	}
	EACH_SERVICE (service, applying->plan->project) {
		if (!plan_has_step(applying->plan, service))
			plan_departure(applying, service);
	}
	return code;
}

/* --- writing --- */

static void summarize(struct buffer *summary, const char *sign, const struct definition *definition)
{
	if (summary->size >= SUMMARY_SIZE_MAX)
		return;
	buffer_format(summary, "%s%s%.*s@%u", summary->size > 0 ? " " : "", sign, SLICE_ARGS(definition->name),
	              definition->version);
	if (summary->size >= SUMMARY_SIZE_MAX)
		buffer_append_string(summary, " …");
}

static int save_owners(const struct applying *applying)
{
	struct plan *plan = applying->plan;
	bool prunes = !plan->change->release;
	int code = 0;
	for (size_t i = 0; i < applying->missing.count && code == 0; i++) {
		summarize(&plan->summary, "-", applying->missing.all[i].before);
		code = name_set_project(plan->machine, applying->missing.all[i].before,
		                        prunes ? plan->project->name : SLICE(""), prunes);
	}
	for (uint32_t i = 0; i < applying->registration->count && code == 0; i++) {
		const struct definition *definition = applying->registration->entries[i].definition;
		if (is_own(applying, definition))
			continue;
		summarize(&plan->summary, "", definition);
		code = name_set_project(plan->machine, definition, plan->project->name, false);
	}
	return code;
}

static int save_revision(struct plan *plan)
{
	struct machine *machine = plan->machine;
	struct buffer files = BUFFER_EMPTY;
	struct buffer attachments = BUFFER_EMPTY;
	command_print_sources(plan->command, &files, &attachments);
	bool has_notes = machine->version >= FEATURE_APPLY_SKIPS;
	const struct project_source source = {buffer_slice(&files), buffer_slice(&attachments),
	                                      buffer_slice(&plan->summary),
	                                      has_notes ? to_slice(plan->command->register_->commit) : SLICE(""),
	                                      (enum registrar)plan->command->register_->registrar};
	int code = has_notes ? catalog_project_keep_outcome(machine->catalog, plan->project) : 0;
	plan->project->revision++;
	if (code == 0)
		code = catalog_project_revision_put(machine->catalog, plan->project,
		                                    plan->reverted_to != 0 ? "revert" : "apply", machine->now,
		                                    project_print_targets(plan->project));
	code = code != 0 ? code : catalog_project_source_put(machine->catalog, plan->project, &source);
	buffer_finish(&files);
	buffer_finish(&attachments);
	return code;
}

static bool has_unfinished_batch(const struct machine *machine, const struct project *project)
{
	EACH_SERVICE (service, project) {
		const struct definition *job = project_step_definition(machine, service);
		if (job != NULL && job->job->type == JOB_BATCH &&
		    (service->state == STEP_WAITING || machine_job(machine, service->job) != NULL))
			return true;
	}
	return false;
}

/* A schedule that has nothing to wait for switches in the same command as its workflow. */
static int switch_schedules(struct machine *machine, struct project *project)
{
	Log__ProjectItem *items = arena_alloc(&project->arena, (project->count + 1) * sizeof *items);
	Log__ProjectChange advance = LOG_PROJECT_CHANGE(.expected = project->entry,
	                                                .items = LOG_LIST(&project->arena, items, project->count));
	bool migrates = has_unfinished_batch(machine, project);
	EACH_SERVICE (service, project) {
		const struct definition *job = project_step_definition(machine, service);
		if (job != NULL && job->job->type == JOB_PERIODIC &&
		    ((job->job->need_count == 0 && !(migrates && service->workflow_version != 0)) ||
		     project_step_stops(service)))
			items[advance.n_items++] = LOG_PROJECT_ITEM(.name = to_bytes(service->job_name));
	}
	return project_advance(machine, project, &advance);
}

int plan_save_apply(struct plan *plan)
{
	int code = plan->summary.size > 0 ? save_revision(plan) : 0;
	plan->project->entry = plan->entry;
	code = code != 0 ? code : catalog_project_put(plan->machine->catalog, plan->project);
	return code != 0 ? code : switch_schedules(plan->machine, plan->project);
}

/* --- the command --- */

int plan_apply(struct plan *plan, struct buffer *diagnostics)
{
	struct registration real = {0};
	struct answer answer = {0};
	struct applying applying = {plan, plan->trial != NULL ? plan->trial : &real, .warnings = diagnostics};
	plan->project->is_applied = true;
	plan->reverted_to = plan->change->revert_to;
	int code = 0;
	if (plan->trial != NULL && CHANGE_NAMES(plan->change, services, SLICE(PROJECT_LAST_GOOD)))
		code = project_way_back(plan->machine, plan->project, &(uint64_t){0}, diagnostics);
	if (plan->trial == NULL)
		code = register_unit(plan->machine, plan->command, &real, diagnostics, &answer);
	if (code != 0)
		return code;
	assert(answer.code == 0);
	applying.declared = registration_names(applying.registration);
	registry_each_newest(plan->machine->registry, find_missing, &applying);
	applying.makes_revision = applying.missing.count > 0;
	for (uint32_t i = 0; i < applying.registration->count; i++)
		applying.makes_revision |= !is_own(&applying, applying.registration->entries[i].definition);
	if (applying.registration->count == 0 && plan->project->revision == 0)
		error_set(&plan->refusal, ERR_NOT_FOUND, "the files declare nothing, and there is no project %.*s",
		          SLICE_ARGS(plan->project->name));
	if (plan->trial != NULL)
		code = plan_definitions(&applying);
	code = code != 0 ? code : plan_jobs(&applying);
	if (code == 0 && plan->trial != NULL)
		check_options(&applying);
	if (code == 0 && plan->trial == NULL)
		code = save_owners(&applying);
	mem_free(applying.missing.all);
	name_map_finish(&applying.declared);
	registration_finish(&real);
	return code;
}
