/* Decides the steps of `up`, `revert` and the other commands of Compose. `apply` shares the rules for one service. */
#include "coordinator/state/projects/internal.h"

#include "base/json_writer.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/namespaces.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/jobs/task_ends.h"
#include "coordinator/state/owners.h"
#include "workflow/registry/trust.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

bool project_names_have(const ProtobufCBinaryData *names, size_t count, struct slice name)
{
	for (size_t i = 0; i < count; i++) {
		if (slice_equal(to_slice(names[i]), name) || slice_equal(to_slice(names[i]), name_short(name)))
			return true;
	}
	return false;
}

bool plan_is_for_run(const struct plan *plan)
{
	return plan->change->action == PROJECT_UP && CHANGE_NAMES(plan->change, services, SLICE(PROJECT_FOR_RUN));
}

bool plan_has_step(const struct plan *plan, const struct project_service *service)
{
	return service->entry == plan->entry;
}

/* Why the service's last update is unfinished, once it has a step that does not update it. Empty: it is not. */
static struct slice why_unfinished(const struct plan *plan, const struct project_service *service,
                                   enum project_step step)
{
	const struct job *job = machine_job(plan->machine, service->job);
	if (step == STEP_STOP && job != NULL && job_kind(job) == JOB_BATCH)
		return SLICE("it was stopped before it had completed");
	if (!project_step_updates(service) || service->state == STEP_BLOCKED)
		return service->reason;
	bool is_pending = service->state == STEP_WAITING && service->version != service->target;
	return is_pending ? SLICE("it was stopped before its update") : SLICE("");
}

static void set_step(const struct plan *plan, struct project_service *service, enum project_step step)
{
	bool settles = step == STEP_UP || step == STEP_RECREATE || step == STEP_REMOVE;
	service->reason = settles ? SLICE("") : why_unfinished(plan, service, step);
	service->step = step;
	service->state = STEP_WAITING;
	service->entry = plan->entry;
}

static void respond_with(struct plan *plan, const struct project_service *service, const struct definition *definition,
                         const char *change)
{
	const struct job *job = job_named(plan->machine, service->job_name);
	json_begin_object(&plan->json, NULL);
	json_write_slice(&plan->json, "service", service->name);
	json_write_slice(&plan->json, "job", service->job_name);
	json_write_string(&plan->json, "change", change);
	if (job != NULL && job_kind(job) == JOB_SERVICE && project_step_updates(service) &&
	    !plan->project->is_applied && job->count != definition->job->count) {
		json_write_uint(&plan->json, "previous_count", job->count);
		json_write_uint(&plan->json, "count", definition->job->count);
	}
	if (plan->machine->version >= FEATURE_STEP_NEEDS) {
		json_begin_array(&plan->json, "needs");
		for (uint32_t i = 0; definition != NULL && i < definition->job->need_count; i++)
			json_write_slice(&plan->json, NULL, definition->job->needs[i]);
		json_end_array(&plan->json);
	}
	json_end_object(&plan->json);
}

static void respond(struct plan *plan, const struct project_service *service, const char *change)
{
	respond_with(plan, service, project_step_definition(plan->machine, service), change);
}

static void set_target(struct plan *plan, struct project_service *service, const struct definition *definition,
                       const char *change)
{
	const struct job *job = job_named(plan->machine, service->job_name);
	const struct definition *before = job != NULL ? job->definition
	                                              : registry_find(plan->machine->registry, service->job_name,
	                                                              service->target);
	if (!plan->project->is_applied)
		changes_add_version(&plan->changes, before, definition);
	changes_add(&plan->changes.jobs, before, definition, change);
	service->target = definition->version;
	respond_with(plan, service, definition, change);
}

void plan_batch(struct plan *plan, struct project_service *service, const struct definition *definition, bool runs)
{
	set_step(plan, service, runs ? STEP_RECREATE : STEP_UP);
	set_target(plan, service, definition, runs ? "started" : "unchanged");
}

void plan_stop(struct plan *plan, struct project_service *service, enum project_step step)
{
	const struct job *job = machine_job(plan->machine, service->job);
	if (job != NULL && job->state != JOB_STOPPING)
		changes_add(&plan->changes.jobs, job->definition, NULL, "stopped");
	if (service->target != 0 && !plan->project->is_applied)
		changes_add(&plan->changes.definitions,
		            registry_find(plan->machine->registry, service->job_name, service->target), NULL,
		            "removed");
	set_step(plan, service, step);
	service->target = step == STEP_REMOVE ? 0 : service->target;
	if (job != NULL)
		respond(plan, service, "stopped");
}

/* --- up and revert --- */

static bool is_new_secret(const struct plan *plan, const Log__ProjectItem *secret)
{
	return secret->equal.len == 0 ||
	       !slice_equal(to_slice(secret->equal), machine_secret(plan->machine, to_slice(secret->name)));
}

static bool changes_secret(const struct plan *plan, struct slice name)
{
	for (size_t i = 0; i < plan->change->n_items; i++) {
		if (slice_equal(name, to_slice(plan->change->items[i]->name)))
			return is_new_secret(plan, plan->change->items[i]);
	}
	return false;
}

static bool restarts_for_secret(const struct plan *plan, const struct job_settings *job)
{
	if (job->templates.count > 0 && job->templates.on_change != TEMPLATE_CHANGE_RESTART)
		return false;
	for (uint32_t i = 0; i < job->secrets.count; i++) {
		if (changes_secret(plan, job->secrets.items[i].name))
			return true;
	}
	return false;
}

/* Gives a service that keeps running its step. Returns whether that starts something which was not already under way. */
bool plan_service(struct plan *plan, struct project_service *service, const struct definition *definition)
{
	const struct job *job = job_named(plan->machine, service->job_name);
	bool is_under_way = service->state == STEP_WAITING && project_step_updates(service) &&
	                    service->target == definition->version;
	bool is_forced = CHANGE_NAMES(plan->change, recreate, service->name);
	bool for_secret = restarts_for_secret(plan, definition->job) &&
	                  (job == NULL || restarts_for_secret(plan, job->definition->job));
	bool recreates = is_forced || for_secret || (service->step == STEP_RECREATE && service->state != STEP_DONE);
	bool differs = job == NULL || job->definition != definition || job_retries_build(job);
	set_step(plan, service, recreates ? STEP_RECREATE : STEP_UP);
	set_target(plan, service, definition,
	           job == NULL                               ? "started"
	           : differs                                 ? "updated"
	           : job_update_has_failed(job)              ? "retried"
	           : for_secret                              ? "secret"
	           : job_secret_has_failed(job)              ? "restarted"
	           : recreates                               ? "restarted"
	           : job_has_ended_tasks(plan->machine, job) ? "started"
	                                                     : "unchanged");
	/* Release 0.5 gave some files another min_healthy. That replaces no task, and must not run the migrations. */
	const struct job_settings *old = job != NULL ? job->definition->job : definition->job;
	bool is_retimed = plan->machine->version >= FEATURE_GOOD_VERSIONS &&
	                  job_same_tasks(plan->machine, old, definition->job) &&
	                  old->update.min_healthy != definition->job->update.min_healthy;
	return is_forced || (differs && !is_under_way && !is_retimed);
}

/* Whether this version has completed, is running, or is about to run. */
static int is_batch_current(const struct plan *plan, const struct project_service *service,
                            const struct definition *definition)
{
	const struct job *job = machine_job(plan->machine, service->job);
	struct catalog_job_outcome last;
	if (project_skips(plan->project, service) && job == NULL)
		return service->target == definition->version;
	if (service->step == STEP_RECREATE && service->state != STEP_DONE)
		return service->state == STEP_WAITING && service->target == definition->version;
	int code = catalog_job_newest(plan->machine->catalog, service->job_name, &last);
	return code != 0 ? code
	                 : service->version == definition->version &&
	                           (job != NULL ? job->state != JOB_STOPPING : last.completed);
}

/* The batch jobs run again if anything else starts or changes, and also if there is nothing else. */
static int plan_versions(struct plan *plan, const struct registered *versions, size_t count, struct buffer *warnings)
{
	bool changes = plan->secrets_change;
	bool has_service = plan->change->n_services - plan_skip_count(plan) > (plan_is_for_run(plan) ? 1U : 0U);
	for (size_t i = 0; i < count; i++) {
		const struct definition *definition = versions[i].definition;
		struct project_service *service = project_service_add(plan->project, definition);
		bool is_batch = definition->job->type == JOB_BATCH;
		int current = is_batch ? is_batch_current(plan, service, definition)
		                       : !plan_service(plan, service, definition);
		if (current < 0)
			return current;
		changes = changes || !current || CHANGE_NAMES(plan->change, recreate, service->name);
		has_service = has_service || !is_batch;
	}
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		struct project_service *service = project_service_of(plan->project, versions[i].definition->name);
		if (versions[i].definition->job->type != JOB_BATCH)
			continue;
		bool runs = changes || !has_service ||
		            (service->step == STEP_RECREATE && service->state == STEP_WAITING);
		bool is_unchanged = !runs && machine_job(plan->machine, service->job) == NULL;
		if (plan_skip(plan, service, versions[i].definition, is_unchanged, warnings))
			continue;
		plan_batch(plan, service, versions[i].definition, runs);
		if (runs && plan->trial == NULL && !project_batch_is_busy(plan->machine, service))
			code = project_stop_jobs(plan->machine, plan->project, service->job_name);
	}
	return code;
}

/* A step that has not been taken stays as it is, and so does one whose outcome the steps of an earlier command await. */
static void plan_keep(struct plan *plan, struct project_service *service)
{
	bool is_awaited = false;
	if (service->state == STEP_WAITING && project_step_updates(service))
		return;
	EACH_SERVICE (other, plan->project)
		is_awaited = is_awaited || (other->state == STEP_WAITING && project_step_updates(other) &&
		                            !plan_has_step(plan, other));
	if ((is_awaited && !project_step_stops(service)) || project_skips(plan->project, service))
		service->entry = plan->entry;
	else
		set_step(plan, service, STEP_KEEP);
}

/* Release 0.4 kept a variable that contains a secret under one name for all versions. A new text would reach the running
 * version at once, and the old one would be lost. The client answers this refusal with a name for the new text. */
static int check_variables(const struct plan *plan, const struct definition *definition, struct error *refusal)
{
	const struct job_settings *job = definition->job;
	char name[256];
	for (uint32_t i = 0; i < job->secrets.count && job_named(plan->machine, definition->name) != NULL; i++) {
		const struct secret_use *use = &job->secrets.items[i];
		snprintf(name, sizeof name, "%.*s.%.*s.env.%.*s", SLICE_ARGS(job->project),
		         SLICE_ARGS(job->project_service), SLICE_ARGS(use->variable));
		if (slice_is(use->name, name) && machine_secret(plan->machine, use->name).size != 0 &&
		    changes_secret(plan, use->name))
			return error_set(
				refusal, ERR_CONFLICT,
				"the service %.*s has a changed variable that release 0.4 stored outside its version"
				"; give the new text of %.*s another name",
				SLICE_ARGS(job->project_service), SLICE_ARGS(use->name));
	}
	return 0;
}

/* The projects my-app and my_app would have the same jobs, and so the same anonymous volumes. */
static int check_definition(const struct plan *plan, const struct definition *definition, struct error *refusal)
{
	struct name_owner known = owner_of_name(plan->machine, definition->name);
	struct slice project = plan->project->name;
	struct slice owner = known.kind == OWNED_BY_COMPOSE ? known.name : SLICE("");
	bool is_taken = owner.size != 0 && !slice_equal(owner, project);
	if (definition->kind != DEFINITION_JOB || !slice_equal(definition->job->project, project) ||
	    project_is_one_off(definition))
		return error_set(refusal, ERR_INVALID,
		                 "%.*s must be a job with the setting project = {name: \"%.*s\", service: …}",
		                 SLICE_ARGS(definition->name), SLICE_ARGS(project));
	for (const struct job *job = plan->machine->jobs; job != NULL && !is_taken; job = job->hh.next) {
		owner = job->definition->job->project;
		is_taken = slice_equal(job->definition->name, definition->name) && !slice_equal(owner, project);
	}
	if (is_taken)
		return error_set(refusal, ERR_CONFLICT,
		                 "the job name %.*s already belongs to %s%.*s; choose another project name",
		                 SLICE_ARGS(definition->name),
		                 owner.size != 0 ? "the project " : "a job outside any project", SLICE_ARGS(owner));
	int code = check_variables(plan, definition, refusal);
	return code != 0 ? code : job_check_run(plan->machine, definition, refusal);
}

static bool uses_secret(const struct definition *definition, struct slice name)
{
	for (uint32_t i = 0; definition != NULL && i < definition->job->secrets.count; i++) {
		if (slice_equal(definition->job->secrets.items[i].name, name))
			return true;
	}
	return false;
}

/* Secrets belong to the whole namespace, so a misspelt name could replace that of another application. */
static int check_secret(const struct plan *plan, const struct registration *trial, struct slice name,
                        struct error *refusal)
{
	bool used = false;
	struct slice example = SLICE("");
	for (uint32_t i = 0; i < trial->count; i++) {
		const struct secret_uses *uses = &trial->entries[i].definition->job->secrets;
		used = used || uses_secret(trial->entries[i].definition, name);
		example = uses->count > 0 ? uses->items[uses->count - 1].name : example;
	}
	EACH_SERVICE (service, plan->project)
		used = used ||
		       (service->target != 0 &&
		        uses_secret(registry_find(plan->machine->registry, service->job_name, service->target), name));
	if (used)
		return 0;
	return error_set(refusal, ERR_INVALID, "no service of the project uses the secret %.*s; leave it out%s%.*s",
	                 SLICE_ARGS(name), example.size > 0 ? ", or use a name that the jobs have, such as " : "",
	                 SLICE_ARGS(example));
}

/* A volume that the project has declared before is already shared, and stays so. */
static int check_own_volumes(const struct plan *plan, struct error *refusal)
{
	struct buffer found = BUFFER_EMPTY;
	if (plan->machine->version >= FEATURE_NAMESPACES && plan->change->volumes.len > strlen("[]") &&
	    catalog_project_find_shared_volume(plan->machine->catalog, plan->project->name,
	                                       to_slice(plan->change->volumes), &found) == 1)
		error_set(refusal, ERR_CONFLICT,
		          "the volume %s; to share it, mark it `external`, or else give it another name or use a "
		          "namespace",
		          buffer_string(&found));
	buffer_finish(&found);
	return refusal->code;
}

static int check_up(struct plan *plan, struct error *refusal)
{
	struct registration trial = {0};
	size_t secrets = machine_secret_count(plan->machine, to_slice(plan->change->name));
	for (size_t i = 0; i < plan->change->n_items; i++) {
		const Log__ProjectItem *item = plan->change->items[i];
		secrets += machine_secret(plan->machine, to_slice(item->name)).size == 0;
		plan->secrets_change = plan->secrets_change || is_new_secret(plan, item);
		if (is_new_secret(plan, item))
			buffer_format(&plan->changes.secrets, "%.*s\n", SLICE_ARGS(to_slice(item->name)));
	}
	if (secrets > USER_SECRETS_MAX)
		return error_set(refusal, ERR_LIMIT, "the %s would exceed its limit of %d secrets; delete some",
		                 machine_secret_limit_owner(plan->machine), USER_SECRETS_MAX);
	if (check_own_volumes(plan, refusal) != 0 || plan->command->register_->n_files == 0)
		return refusal->code;
	int code = register_command(plan->machine, plan->command, true, &trial, NULL, refusal);
	if (code != 0)
		return code;
	code = project_check_size(plan->command, &trial, refusal);
	for (uint32_t i = 0; i < trial.count && code == 0; i++)
		code = check_definition(plan, trial.entries[i].definition, refusal);
	for (size_t i = 0; i < plan->change->n_items && code == 0; i++)
		code = check_secret(plan, &trial, to_slice(plan->change->items[i]->name), refusal);
	registration_finish(&trial);
	return code;
}

static int put_secrets(struct plan *plan)
{
	int code = 0;
	for (size_t i = 0; i < plan->change->n_items && code == 0; i++) {
		const Log__ProjectItem *item = plan->change->items[i];
		Log__Entry put = ENTRY_PUT_SECRET(.name = item->name, .envelope = item->value);
		struct answer answer = {0};
		code = is_new_secret(plan, item) ? apply_secrets(plan->machine, &put, &answer) : 0;
		assert(answer.code == 0);
	}
	return code;
}

/* The registry compares a text only with its newest version, which after a revert is not the one that the project has. */
static int prefer_target(const struct plan *plan, struct registered *entry)
{
	const struct project_service *service = project_service_of(plan->project, entry->definition->name);
	if (service == NULL || service->target == 0)
		return 0;
	const struct definition *target = registry_find(plan->machine->registry, service->job_name, service->target);
	struct error refusal = {0};
	if (target == entry->definition || !trust_repeats(target, entry->definition))
		return 0;
	int code = project_check_version(plan->machine, target, &refusal);
	entry->definition = refusal.code == 0 ? target : entry->definition;
	return code;
}

int plan_up(struct plan *plan, struct buffer *diagnostics)
{
	struct registration registration = {0};
	struct answer answer = {0};
	int code = 0;
	if (check_up(plan, &plan->refusal) != 0)
		return 0;
	if (plan->command->register_->n_files > 0) {
		const struct registration *versions = plan->trial != NULL ? plan->trial : &registration;
		if (plan->trial == NULL &&
		    (code = register_unit(plan->machine, plan->command, &registration, diagnostics, &answer)) != 0)
			return code;
		assert(answer.code == 0);
		for (uint32_t i = 0; i < versions->count && code == 0; i++)
			code = prefer_target(plan, &versions->entries[i]);
		code = code != 0 ? code : plan_versions(plan, versions->entries, versions->count, diagnostics);
		registration_finish(&registration);
	}
	EACH_SERVICE (service, plan->project) {
		if (plan_has_step(plan, service))
			continue;
		if (CHANGE_NAMES(plan->change, services, service->name)) {
			plan_keep(plan, service);
			respond(plan, service, "kept");
		} else if (plan->change->remove_orphans || CHANGE_NAMES(plan->change, remove, service->name)) {
			plan_stop(plan, service, STEP_REMOVE);
		}
	}
	plan->project->is_strict = plan->change->strict;
	plan->project->volumes = to_slice(plan->change->volumes);
	return code != 0 || plan->trial != NULL ? code : put_secrets(plan);
}

/* With jobs to skip, the command repeats a revert that has failed, instead of undoing it. */
static int find_default_revision(const struct plan *plan, uint64_t *ret_revision, struct buffer *diagnostics)
{
	struct project *project = plan->project;
	int is_revert = plan_skip_count(plan) > 0 ? catalog_project_is_revert(plan->machine->catalog, project) : 0;
	int is_done = is_revert == 1 ? project_is_rolled_out(plan->machine, project, &(struct slice){0}) : 1;
	if (is_revert < 0 || is_done < 0)
		return is_revert < 0 ? is_revert : is_done;
	*ret_revision = project->revision;
	return is_done ? project_way_back(plan->machine, project, ret_revision, diagnostics) : 0;
}

/* `adopted` stands for the first revision, if that is not stored yet. */
int plan_revert(struct plan *plan, struct slice adopted, struct buffer *diagnostics)
{
	struct project *project = plan->project;
	uint64_t revision = plan->change->revert_to;
	int code = revision == 0 ? find_default_revision(plan, &revision, diagnostics) : 0;
	struct slice services = revision == 1 ? adopted : (struct slice){0};
	if (code == 0 && services.data == NULL)
		code = catalog_project_revision_read(plan->machine->catalog, project, revision, &services);
	if (code == 0 && services.data == NULL)
		error_set(&plan->refusal, revision == 0 ? ERR_CONFLICT : ERR_NOT_FOUND,
		          "the project %.*s is at revision %" PRIu64 ", and has no %s; the last %d are kept%s%.*s",
		          SLICE_ARGS(project->name), project->revision,
		          plan->change->revert_to != 0 ? "such revision"
		                                       : "earlier revision that was rolled out with other versions",
		          PROJECT_REVISIONS_KEPT, diagnostics->size > 0 ? "\n" : "",
		          (int)diagnostics->size - (diagnostics->size > 0), buffer_string(diagnostics));
	if (code != 0 || services.data == NULL)
		return code;
	struct registered *versions = arena_alloc(&project->arena, (project->count + 1) * sizeof *versions);
	struct slice present = project_print_targets(project);
	size_t count = 0;
	project_set_targets(project, services);
	EACH_SERVICE (service, project) {
		if (service->target == 0 || code != 0 || plan->refusal.code != 0)
			continue;
		versions[count].definition = registry_find(plan->machine->registry, service->job_name, service->target);
		code = project_check_version(plan->machine, versions[count++].definition, &plan->refusal);
	}
	project_set_targets(project, present);
	if (code != 0 || plan->refusal.code != 0)
		return code;
	for (size_t i = 0; i < count && plan->machine->version >= FEATURE_GOOD_VERSIONS; i++) {
		struct error change;
		if (project_check_own_volumes(plan->machine, project, versions[i].definition, &change) == 0)
			continue;
		buffer_format(diagnostics, "warning: %s\n", change.text);
		if (plan->change->revert_to == 0)
			error_set(&plan->refusal, ERR_CONFLICT,
			          "%s; to keep the data, run `up` with the earlier file, or else `revert %" PRIu64 "`",
			          change.text, revision);
	}
	if (plan->refusal.code != 0)
		return 0;
	plan->reverted_to = revision;
	code = plan_versions(plan, versions, count, diagnostics);
	EACH_SERVICE (service, project) {
		if (!plan_has_step(plan, service))
			plan_stop(plan, service, STEP_REMOVE);
	}
	plan_check_skips(plan);
	return code;
}

/* --- down, stop, start and restart --- */

static void plan_start(struct plan *plan, struct project_service *service, bool is_named)
{
	bool restarts = plan->change->action == PROJECT_RESTART;
	const struct job *named = job_named(plan->machine, service->job_name);
	bool runs = named != NULL;
	const struct job *job = machine_job(plan->machine, service->job);
	const struct definition *last = service->version != 0 ? registry_find(plan->machine->registry,
	                                                                      service->job_name, service->version)
	                                                      : NULL;
	if (service->state == STEP_WAITING && project_step_updates(service)) {
		service->step = restarts && runs ? STEP_RECREATE : service->step;
		service->reason = restarts && runs ? SLICE(RESTART_IF_BLOCKED) : service->reason;
		respond(plan, service, runs ? "updated" : "started");
	} else if (runs && !restarts && job_has_ended_tasks(plan->machine, named)) {
		set_step(plan, service, STEP_START);
		respond(plan, service, "started");
	} else if (runs ? !restarts : job != NULL && job->state != JOB_STOPPING) { /* or a batch job that still runs */
		plan_keep(plan, service);
		respond(plan, service, "kept");
	} else if (runs || (last != NULL && (is_named || last->job->type != JOB_BATCH))) {
		set_step(plan, service, restarts ? STEP_RESTART : STEP_START);
		respond(plan, service, runs ? "restarted" : "started");
	} else if (is_named) {
		error_set(&plan->refusal, ERR_CONFLICT, "the service %.*s has no version to start; use `up`",
		          SLICE_ARGS(service->name));
	} else if (last == NULL && service->target != 0 &&
	           registry_find(plan->machine->registry, service->job_name, service->target)->job->type != JOB_BATCH) {
		set_step(plan, service, STEP_START); /* which is blocked, while the others start */
		respond(plan, service, "started");
	} else {
		plan_keep(plan, service); /* so that the order holds across it */
	}
}

/* The row of a service that has been removed remains, because an earlier revision may have it. */
static bool is_present(const struct plan *plan, const struct project_service *service)
{
	bool starts = plan->change->action == PROJECT_START || plan->change->action == PROJECT_RESTART;
	if (starts && service->step == STEP_REMOVE && service->state == STEP_DONE &&
	    plan->machine->version >= FEATURE_FINAL_DOWN)
		return service->target != 0;
	return service->target != 0 || machine_job(plan->machine, service->job) != NULL || service->step == STEP_STOP;
}

/* Selects the service, and for `start` all that it needs. */
static void select_service(const struct plan *plan, const struct project_service *service, bool *selected)
{
	if (service == NULL || selected[service - plan->project->services])
		return;
	selected[service - plan->project->services] = true;
	uint32_t version = service->version != 0 ? service->version : service->target;
	if (version == 0 || plan->change->action != PROJECT_START)
		return;
	const struct job_settings *job = registry_find(plan->machine->registry, service->job_name, version)->job;
	for (uint32_t i = 0; i < job->need_count; i++)
		select_service(plan, project_service_of(plan->project, job->needs[i]), selected);
}

int plan_control(struct plan *plan)
{
	const Log__ProjectChange *change = plan->change;
	bool *selected = arena_alloc(&plan->project->arena, (plan->project->count + 1) * sizeof *selected);
	bool is_for_all = change->n_services == 0;
	bool any = false;
	for (size_t i = 0; i < change->n_services; i++) {
		bool found = false;
		EACH_SERVICE (service, plan->project) {
			if (!is_present(plan, service) || !slice_equal(service->name, to_slice(change->services[i])))
				continue;
			select_service(plan, service, selected);
			found = true;
		}
		if (!found) {
			error_set(&plan->refusal, ERR_NOT_FOUND,
			          "the project %.*s has no service \"%.*s\"; `up` adds one",
			          SLICE_ARGS(to_slice(change->name)), SLICE_ARGS(to_slice(change->services[i])));
			return 0;
		}
	}
	EACH_SERVICE (service, plan->project) {
		if (!is_for_all && !selected[service - plan->project->services])
			continue;
		if (change->action == PROJECT_DOWN)
			plan_stop(plan, service, STEP_REMOVE);
		else if (!is_present(plan, service))
			continue;
		else if (change->action == PROJECT_STOP)
			plan_stop(plan, service, STEP_STOP);
		else
			plan_start(plan, service, CHANGE_NAMES(change, services, service->name));
		any = true;
	}
	if (!any && change->action != PROJECT_DOWN)
		error_set(&plan->refusal, ERR_CONFLICT, "the project %.*s is down; use `up` or `revert`",
		          SLICE_ARGS(to_slice(change->name)));
	bool stops_one_offs = change->action == PROJECT_DOWN && is_for_all;
	return stops_one_offs ? project_stop_jobs(plan->machine, plan->project, SLICE("")) : 0;
}
