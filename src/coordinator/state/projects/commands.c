/* Applies a user's command to a project. Everything that can refuse it comes first, and changes only the project in
 * memory. After that nothing can be refused, so the command takes effect whole or not at all. */
#include "coordinator/state/projects/internal.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/tables/jobs/job_history.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/jobs/conflicts.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/jobs/task_ends.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct plan {
	struct machine *machine;
	const struct command *command;
	const struct project_change *change;
	struct project *project;
	struct error refusal;
	bool secrets_change;
	uint64_t reverted_to;
	struct json_writer json; /* the response, within its array `services` */
};

static bool is_listed(struct project_names names, struct slice name)
{
	for (size_t i = 0; i < names.count; i++) {
		if (slice_equal(names.all[i], name))
			return true;
	}
	return false;
}

static bool is_for_run(const struct plan *plan)
{
	return plan->change->action == PROJECT_UP && is_listed(plan->change->services, SLICE(PROJECT_FOR_RUN));
}

static bool has_step(const struct plan *plan, const struct project_service *service)
{
	return service->entry == plan->machine->applied_index;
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
	service->entry = plan->machine->applied_index;
}

static void respond(struct plan *plan, const struct project_service *service, const char *change)
{
	const struct definition *definition = project_step_definition(plan->machine, service);
	const struct job *job = job_named(plan->machine, service->job_name);
	json_begin_object(&plan->json, NULL);
	json_write_slice(&plan->json, "service", service->name);
	json_write_slice(&plan->json, "job", service->job_name);
	json_write_string(&plan->json, "change", change);
	if (job != NULL && job_kind(job) == JOB_SERVICE && project_step_updates(service) &&
	    job->count != definition->job->count) {
		json_write_uint(&plan->json, "previous_count", job->count);
		json_write_uint(&plan->json, "count", definition->job->count);
	}
	json_end_object(&plan->json);
}

static void plan_stop(struct plan *plan, struct project_service *service, enum project_step step)
{
	set_step(plan, service, step);
	service->target = step == STEP_REMOVE ? 0 : service->target;
	if (machine_job(plan->machine, service->job) != NULL)
		respond(plan, service, "stopped");
}

/* --- up and revert --- */

static bool is_new_secret(const struct plan *plan, const struct project_item *secret)
{
	return secret->equal.size == 0 || !slice_equal(secret->equal, machine_secret(plan->machine, secret->name));
}

static bool changes_secret(const struct plan *plan, struct slice name)
{
	for (size_t i = 0; i < plan->change->item_count; i++) {
		if (slice_equal(name, plan->change->items[i].name))
			return is_new_secret(plan, &plan->change->items[i]);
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
static bool plan_service(struct plan *plan, struct project_service *service, const struct definition *definition)
{
	const struct job *job = job_named(plan->machine, service->job_name);
	bool is_under_way = service->state == STEP_WAITING && project_step_updates(service) &&
	                    service->target == definition->version;
	bool is_forced = is_listed(plan->change->recreate, service->name);
	bool for_secret = restarts_for_secret(plan, definition->job) &&
	                  (job == NULL || restarts_for_secret(plan, job->definition->job));
	bool recreates = is_forced || for_secret || (service->step == STEP_RECREATE && service->state != STEP_DONE);
	bool differs = job == NULL || job->definition != definition || job_retries_build(job);
	set_step(plan, service, recreates ? STEP_RECREATE : STEP_UP);
	service->target = definition->version;
	respond(plan, service,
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
	if (service->step == STEP_RECREATE && service->state != STEP_DONE)
		return service->state == STEP_WAITING && service->target == definition->version;
	int code = catalog_job_newest(plan->machine->catalog, service->job_name, &last);
	return code != 0 ? code
	                 : service->version == definition->version &&
	                           (job != NULL ? job->state != JOB_STOPPING : last.completed);
}

/* The batch jobs run again if anything else starts or changes, and also if there is nothing else. */
static int plan_versions(struct plan *plan, const struct registered *versions, size_t count)
{
	bool changes = plan->secrets_change;
	bool has_service = plan->change->services.count > (is_for_run(plan) ? 1U : 0U);
	for (size_t i = 0; i < count; i++) {
		const struct definition *definition = versions[i].definition;
		struct project_service *service = project_service_add(plan->project, definition);
		bool is_batch = definition->job->type == JOB_BATCH;
		int current = is_batch ? is_batch_current(plan, service, definition)
		                       : !plan_service(plan, service, definition);
		if (current < 0)
			return current;
		changes = changes || !current || is_listed(plan->change->recreate, service->name);
		has_service = has_service || !is_batch;
	}
	int code = 0;
	for (size_t i = 0; i < count && code == 0; i++) {
		struct project_service *service = project_service_of(plan->project, versions[i].definition->name);
		if (versions[i].definition->job->type != JOB_BATCH)
			continue;
		bool runs = changes || !has_service ||
		            (service->step == STEP_RECREATE && service->state == STEP_WAITING);
		set_step(plan, service, runs ? STEP_RECREATE : STEP_UP);
		service->target = versions[i].definition->version;
		respond(plan, service, runs ? "started" : "unchanged");
		if (runs && !project_batch_is_busy(plan->machine, service))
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
		is_awaited = is_awaited ||
		             (other->state == STEP_WAITING && project_step_updates(other) && !has_step(plan, other));
	if (is_awaited && !project_step_stops(service))
		service->entry = plan->machine->applied_index;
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
			return error_set(refusal, ERR_CONFLICT,
			                 "the service %.*s" PROJECT_OLD_VARIABLE
			                 "; give the new text of %.*s another name",
			                 SLICE_ARGS(job->project_service), SLICE_ARGS(use->name));
	}
	return 0;
}

/* The projects my-app and my_app would have the same jobs, and so the same anonymous volumes. */
static int check_definition(const struct plan *plan, const struct definition *definition, struct error *refusal)
{
	const struct definition *newest = registry_find(plan->machine->registry, definition->name, 0);
	struct slice project = plan->project->name;
	struct slice owner = newest != NULL && newest->kind == DEFINITION_JOB ? newest->job->project : SLICE("");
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

/* Secrets belong to the whole cluster, so a misspelt name could replace that of another application. */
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

static int check_up(struct plan *plan, struct error *refusal)
{
	struct registration trial = {0};
	size_t secrets = machine_secret_count(plan->machine);
	for (const struct project_item *item = plan->change->items;
	     item < plan->change->items + plan->change->item_count; item++) {
		secrets += machine_secret(plan->machine, item->name).size == 0;
		plan->secrets_change = plan->secrets_change || is_new_secret(plan, item);
	}
	if (secrets > USER_SECRETS_MAX)
		return error_set(refusal, ERR_LIMIT, "the cluster would exceed its limit of %d secrets; delete some",
		                 USER_SECRETS_MAX);
	if (plan->command->registering.file_count == 0)
		return 0;
	int code = register_command(plan->machine, plan->command, true, &trial, NULL, refusal);
	if (code != 0)
		return code;
	if (trial.count > PROJECT_SERVICES_MAX)
		code = error_set(refusal, ERR_LIMIT, "a project can have at most %u services", PROJECT_SERVICES_MAX);
	for (uint32_t i = 0; i < trial.count && code == 0; i++)
		code = check_definition(plan, trial.entries[i].definition, refusal);
	for (size_t i = 0; i < plan->change->item_count && code == 0; i++)
		code = check_secret(plan, &trial, plan->change->items[i].name, refusal);
	registration_finish(&trial);
	return code;
}

static int put_secrets(struct plan *plan)
{
	int code = 0;
	for (size_t i = 0; i < plan->change->item_count && code == 0; i++) {
		const struct project_item *item = &plan->change->items[i];
		struct command put = {.kind = COMMAND_PUT_SECRET,
		                      .secret = {.name = item->name, .envelope = item->value}};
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
	if (target == entry->definition || target->fingerprint != entry->definition->fingerprint)
		return 0;
	int code = project_check_version(plan->machine, target, &refusal);
	entry->definition = refusal.code == 0 ? target : entry->definition;
	return code;
}

static int up(struct plan *plan, struct buffer *diagnostics)
{
	struct registration registration = {0};
	struct answer answer = {0};
	int code = 0;
	if (check_up(plan, &plan->refusal) != 0)
		return 0;
	if (plan->command->registering.file_count > 0) {
		if ((code = register_unit(plan->machine, plan->command, &registration, diagnostics, &answer)) != 0)
			return code;
		assert(answer.code == 0);
		for (uint32_t i = 0; i < registration.count && code == 0; i++)
			code = prefer_target(plan, &registration.entries[i]);
		code = code != 0 ? code : plan_versions(plan, registration.entries, registration.count);
		registration_finish(&registration);
	}
	EACH_SERVICE (service, plan->project) {
		if (has_step(plan, service))
			continue;
		if (is_listed(plan->change->services, service->name)) {
			plan_keep(plan, service);
			respond(plan, service, "kept");
		} else if (plan->change->remove_orphans || is_listed(plan->change->remove, service->name)) {
			plan_stop(plan, service, STEP_REMOVE);
		}
	}
	plan->project->volumes = plan->change->volumes;
	return code != 0 ? code : put_secrets(plan);
}

/* `adopted` stands for the first revision, if that is not stored yet. */
static int revert(struct plan *plan, struct slice adopted, struct buffer *diagnostics)
{
	struct project *project = plan->project;
	uint64_t revision = plan->change->revert_to;
	int code = revision == 0 ? project_way_back(plan->machine, project, &revision, diagnostics) : 0;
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
	code = plan_versions(plan, versions, count);
	EACH_SERVICE (service, project) {
		if (!has_step(plan, service))
			plan_stop(plan, service, STEP_REMOVE);
	}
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

static int control(struct plan *plan)
{
	const struct project_change *change = plan->change;
	bool *selected = arena_alloc(&plan->project->arena, (plan->project->count + 1) * sizeof *selected);
	bool is_for_all = change->services.count == 0;
	bool any = false;
	for (size_t i = 0; i < change->services.count; i++) {
		bool found = false;
		EACH_SERVICE (service, plan->project) {
			if (!is_present(plan, service) || !slice_equal(service->name, change->services.all[i]))
				continue;
			select_service(plan, service, selected);
			found = true;
		}
		if (!found) {
			error_set(&plan->refusal, ERR_NOT_FOUND,
			          "the project %.*s has no service \"%.*s\"; `up` adds one", SLICE_ARGS(change->name),
			          SLICE_ARGS(change->services.all[i]));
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
			plan_start(plan, service, is_listed(change->services, service->name));
		any = true;
	}
	if (!any && change->action != PROJECT_DOWN)
		error_set(&plan->refusal, ERR_CONFLICT, "the project %.*s is down; use `up` or `revert`",
		          SLICE_ARGS(change->name));
	bool stops_one_offs = change->action == PROJECT_DOWN && is_for_all;
	return stops_one_offs ? project_stop_jobs(plan->machine, plan->project, SLICE("")) : 0;
}

/* --- the command --- */

static int save(struct plan *plan, struct slice adopted, struct slice before, struct slice newest)
{
	static const char *const actions[PROJECT_ACTION_END] = {
		[PROJECT_UP] = "up", [PROJECT_DOWN] = "down", [PROJECT_REVERT] = "revert"};
	struct machine *machine = plan->machine;
	struct project *project = plan->project;
	struct slice after = project_print_targets(project);
	int code = adopted.data != NULL
	                   ? catalog_project_revision_put(machine->catalog, project, "adopt", machine->now, adopted)
	                   : 0;
	bool is_release = actions[plan->change->action] != NULL && (!is_for_run(plan) || project->revision == 0);
	if (code == 0 && is_release &&
	    (plan->secrets_change || !slice_equal(before, after) || !slice_equal(newest, after))) {
		project->revision++;
		code = catalog_project_revision_put(machine->catalog, project, actions[plan->change->action],
		                                    machine->now, after);
	}
	project->entry = machine->applied_index;
	return code != 0 || project->count == 0 ? code : catalog_project_put(machine->catalog, project);
}

static void warn_of_conflicts(const struct plan *plan, struct buffer *diagnostics)
{
	struct job_intent *intents = arena_alloc(&plan->project->arena, (plan->project->count + 1) * sizeof *intents);
	size_t count = 0;
	EACH_SERVICE (service, plan->project) {
		const struct definition *definition = project_step_definition(plan->machine, service);
		if (definition != NULL && (has_step(plan, service) || service->state == STEP_WAITING))
			intents[count++] = (struct job_intent){definition, project_step_stops(service),
			                                       project_continued_job(plan->machine, service)};
	}
	jobs_warn_of_conflicts(plan->machine, intents, count, diagnostics);
}

static int change_project(struct plan *plan, struct buffer *diagnostics)
{
	const struct project_change *change = plan->change;
	struct project *project = plan->project;
	if (change->conditional && change->expected != project->revision) {
		error_set(&plan->refusal, ERR_CONFLICT,
		          "another command has changed the project %.*s from revision %" PRIu64 " to %" PRIu64
		          ", so this one has changed nothing; repeat it if it still applies",
		          SLICE_ARGS(project->name), change->expected, project->revision);
		return 0;
	}
	int code = project_adopt(plan->machine, project);
	struct slice before = project_print_targets(project);
	struct slice adopted = project->revision == 0 && !slice_is(before, "[]") ? before : (struct slice){0};
	project->revision += adopted.size != 0;
	struct slice newest = before; /* They differ once `run` has changed a version. */
	if (code == 0 && project->revision > 0 && adopted.size == 0)
		code = catalog_project_revision_read(plan->machine->catalog, project, project->revision, &newest);
	struct slice crashing = {0};
	int is_rolled_out = code != 0 || !slice_equal(newest, before)
	                            ? code
	                            : project_is_rolled_out(plan->machine, project, &crashing);
	if (is_rolled_out < 0)
		return is_rolled_out;
	if (change->action == PROJECT_UP)
		code = up(plan, diagnostics);
	else if (change->action == PROJECT_REVERT && project->revision > 0)
		code = revert(plan, adopted, diagnostics);
	else if (change->action == PROJECT_DOWN || (project->count > 0 && change->action != PROJECT_REVERT))
		code = control(plan);
	else
		error_set(&plan->refusal, ERR_NOT_FOUND, "there is no project %.*s", SLICE_ARGS(project->name));
	if (code != 0 || plan->refusal.code != 0)
		return code;
	warn_of_conflicts(plan, diagnostics);
	code = is_rolled_out ? catalog_project_mark_rolled_out(plan->machine->catalog, project, crashing) : 0;
	code = code != 0 ? code : project_note_awaited(plan->machine, project, change);
	return code != 0 ? code : save(plan, adopted, before, newest);
}

int apply_project(struct machine *machine, const struct command *command, struct answer *ret_answer)
{
	struct project project;
	struct buffer response = BUFFER_EMPTY;
	struct buffer diagnostics = BUFFER_EMPTY;
	struct plan plan = {machine, command, command->registering.project, &project, .json = {.out = &response}};
	int code = catalog_project_read(machine->catalog, plan.change->name, &project);
	json_begin_object(&plan.json, NULL);
	json_begin_array(&plan.json, "services");
	if (code == 0)
		code = plan.change->action == PROJECT_ADVANCE ? project_advance(machine, &project, plan.change)
		                                              : change_project(&plan, &diagnostics);
	json_end_array(&plan.json);
	json_write_uint(&plan.json, "revision", project.revision);
	if (plan.reverted_to != 0)
		json_write_uint(&plan.json, "reverted_to", plan.reverted_to);
	json_write_slice(&plan.json, "diagnostics", buffer_slice(&diagnostics));
	json_end_object(&plan.json);
	*ret_answer = plan.refusal.code != 0 ? answer_error(plan.refusal.code, "%s", plan.refusal.text)
	                                     : (struct answer){.text = text_create(buffer_slice(&response))};
	effect_add(machine, EFFECT_PROJECT_CHANGED, 0);
	buffer_finish(&response);
	buffer_finish(&diagnostics);
	project_finish(&project);
	return code;
}

static int compare_names(const void *left, const void *right)
{
	return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

void projects_warn_of_size(const struct registration *registration, struct buffer *warnings)
{
	struct slice *projects = mem_array(registration->count + 1, sizeof *projects);
	size_t count = 0;
	for (uint32_t i = 0; i < registration->count; i++) {
		const struct definition *definition = registration->entries[i].definition;
		if (definition->kind == DEFINITION_JOB && definition->job->project.size != 0)
			projects[count++] = definition->job->project;
	}
	qsort(projects, count, sizeof *projects, compare_names);
	for (size_t i = 0, first = 0; i < count; i++) {
		if (!slice_equal(projects[i], projects[first]))
			first = i;
		if (i - first == PROJECT_SERVICES_MAX)
			buffer_format(warnings,
			              "warning: project %.*s has more than %u services, which `compose up` refuses; "
			              "split it\n",
			              SLICE_ARGS(projects[i]), PROJECT_SERVICES_MAX);
	}
	mem_free(projects);
}
