/* Carries out the steps whose turn it is, with the same functions as `job run`, `job restart`, `job scale` and `job stop`. */
#include "coordinator/state/projects/internal.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/jobs/job_volumes.h"
#include "catalog/tables/jobs/services.h"
#include "catalog/tables/jobs/verdicts.h"
#include "coordinator/state/jobs/job_files.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/jobs/task_ends.h"

int project_cancel_step(struct machine *machine, const struct definition *definition)
{
	if (machine->version < FEATURE_PROJECTS ||
	    (definition->job->project.size == 0 && machine->version < FEATURE_APPLY))
		return 0;
	int code = catalog_awaited_put(machine->catalog, definition->name, NULL);
	return code != 0 ? code : catalog_project_service_cancel(machine->catalog, definition->name);
}

static msec bounded(struct slice object, const char *name)
{
	return msec_earlier(json_get_number(object, name), JOB_DELAY_MAX);
}

/* A command that only awaits a service must not change what another has asked for its update. */
int project_note_awaited(struct machine *machine, struct project *project, const Log__ProjectChange *change)
{
	int code = 0;
	EACH_SERVICE (service, project) {
		struct catalog_awaited row = {0};
		if (code != 0 || service->entry != machine->applied_index || service->state != STEP_WAITING ||
		    machine->version < FEATURE_VERDICTS)
			continue;
		if (service->step == STEP_KEEP &&
		    ((code = catalog_awaited_read(machine->catalog, service->job_name, service->job, &row)) != 0 ||
		     row.undo))
			continue;
		struct slice asked = json_get(to_slice(change->awaited),
		                              arena_string(&project->arena, name_short(service->job_name)));
		row = (struct catalog_awaited){bounded(asked, "grace_ms"), bounded(asked, "interval_ms"),
		                               bounded(asked, "timeout_ms"), (uint32_t)bounded(asked, "retries"),
		                               json_get_bool(asked, "undo") && project_step_updates(service)};
		bool is_asked = (row.retries > 0 || row.undo) && !project_step_stops(service);
		code = catalog_awaited_put(machine->catalog, service->job_name, is_asked ? &row : NULL);
	}
	return code;
}

const struct definition *project_step_definition(const struct machine *machine, const struct project_service *service)
{
	const struct job *job = machine_job(machine, service->job);
	uint32_t version = project_step_updates(service) ? service->target : service->version;
	if (job != NULL && project_step_stops(service))
		return job->definition;
	return version != 0 ? registry_find(machine->registry, service->job_name, version) : NULL;
}

uint64_t project_continued_job(const struct machine *machine, const struct project_service *service)
{
	bool continues = service->step == STEP_START || service->step == STEP_RESTART;
	return continues && machine->version >= FEATURE_APPLY ? service->job : 0;
}

bool project_batch_is_busy(const struct machine *machine, const struct project_service *service)
{
	const struct job *job = machine_job(machine, service->job);
	return job != NULL && job_kind(job) == JOB_BATCH && job->allocations != NULL;
}

bool job_update_has_failed(const struct job *job)
{
	const struct rollout *rollout = &job->rollout;
	return rollout->state == ROLLOUT_FAILED && rollout->kind == ROLLOUT_KIND_UPDATE && rollout->previous != NULL;
}

/* An import goes with its volume, and a task that names it would wait for ever. */
static int check_imports(const struct machine *machine, const struct definition *definition, struct error *refusal)
{
	int code = 0;
	for (uint32_t i = 0; i < definition->job->volume_count && code == 0; i++) {
		const struct catalog_volume volume = {SLICE(SHARED_VOLUME_JOB), definition->job->volumes[i].name, 0};
		if (definition->job->volumes[i].import.size != 0)
			code = catalog_volume_read(machine->catalog, &volume, &(struct catalog_volume_row){0});
		if (code == ERR_NOT_FOUND)
			error_set(refusal, ERR_CONFLICT,
			          "the volume %.*s of job %.*s has been deleted; run `up` to import its source again",
			          SLICE_ARGS(definition->job->volumes[i].name), SLICE_ARGS(definition->name));
	}
	return code == ERR_NOT_FOUND ? 0 : code;
}

int project_check_version(const struct machine *machine, const struct definition *definition, struct error *refusal)
{
	int released = catalog_version_is_released(machine->catalog, definition->name, definition->version);
	if (released == 1)
		error_set(refusal, ERR_CONFLICT,
		          "the files of version %u of job %.*s have been released; run `up` with its file instead",
		          definition->version, SLICE_ARGS(definition->name));
	else if (released == 0)
		job_check_run(machine, definition, refusal);
	return released < 0 ? released : refusal->code == 0 ? check_imports(machine, definition, refusal) : 0;
}

/* The runs of a schedule finish, and so do the batch jobs of workflows. */
static int stop_applied_job(struct machine *machine, const struct project_service *service)
{
	struct job *job = job_named(machine, service->job_name);
	job = job != NULL ? job : job_find(machine, service->job);
	if (job == NULL || job->state == JOB_STOPPING || job->call.of.instance != 0)
		return 0;
	return job_kind(job) == JOB_PERIODIC ? schedule_retire(machine, job) : job_stop(machine, job, NULL);
}

int project_stop_jobs(struct machine *machine, const struct project *project, struct slice job_name)
{
	if (project->is_applied)
		return stop_applied_job(machine, project_service_of(project, job_name));
	int code = 0;
	for (struct job *job = machine->jobs; job != NULL && code == 0;) {
		const struct definition *definition = job->definition;
		bool stops = job->parent == 0 && job->state != JOB_STOPPING &&
		             slice_equal(definition->job->project, project->name) &&
		             (job_name.size != 0 ? slice_equal(definition->name, job_name)
		                                 : project_is_one_off(definition));
		code = stops ? job_stop(machine, job, NULL) : 0;
		job = stops ? machine->jobs : job->hh.next; /* A stop can remove several jobs from the list. */
	}
	return code;
}

/* These are refused only for jobs that they do not apply to, such as the restart of a periodic job. */
static int change_job(struct machine *machine, const Log__Entry *command)
{
	struct answer answer = {0};
	int code = command_kind(command) == COMMAND_ROLLOUT ? apply_rollout(machine, command, &answer)
	                                                    : apply_scale_job(machine, command, &answer);
	text_release(answer.text);
	return code;
}

static int restart(struct machine *machine, const struct job *job)
{
	return change_job(machine, &ENTRY_ROLLOUT(.job = job->id, .action = ROLLOUT_RESTART));
}

static int run(struct machine *machine, struct project *project, struct project_service *service,
               const struct definition *definition)
{
	struct job *job = job_named(machine, service->job_name);
	struct buffer warnings = BUFFER_EMPTY;
	bool restarts = false;
	if (job != NULL && job_kind(job) == JOB_WORKER)
		restarts = service->step != STEP_UP && job->definition == definition && !job_retries_build(job);
	else if (job != NULL)
		restarts = (job->definition == definition &&
		            (job_update_has_failed(job) || job_secret_has_failed(job))) ||
		           (service->step != STEP_UP &&
		            job_same_tasks(machine, job_placed_definition(job)->job, definition->job));
	int code = job_run(machine, definition, &job);
	if (code == 0)
		code = build_deployed(machine, definition, &ENTRY_REGISTER(), &warnings);
	if (project_step_updates(service))
		service->reason = (struct slice){arena_string(&project->arena, buffer_slice(&warnings)), warnings.size};
	else if (definition->job->type == JOB_BATCH && definition->version == service->target)
		service->reason = SLICE("");
	buffer_finish(&warnings);
	if (code == 0 && restarts)
		code = restart(machine, job);
	if (code == 0)
		code = rollout_revive_tasks(machine, job);
	uint64_t stopped = project_continued_job(machine, service);
	if (code == 0 && stopped != 0 && stopped != job->id && definition->job->route_count > 0)
		code = catalog_route_order_pass(machine->catalog, service->job_name, stopped, job->id);
	service->job = job->id;
	service->version = definition->version;
	service->count = project_step_updates(service) ? definition->job->count : service->count;
	if (code == 0 && job_kind(job) == JOB_SERVICE && job->count != service->count && !project->is_applied)
		code = change_job(machine, &ENTRY_SCALE_JOB(.job = job->id, .count = service->count));
	return code;
}

static void block(struct project *project, struct project_service *service, struct slice reason)
{
	service->state = STEP_BLOCKED;
	service->reason = (struct slice){arena_string(&project->arena, reason), reason.size};
}

static int take_step(struct machine *machine, struct project *project, struct project_service *service)
{
	const struct definition *definition = project_step_definition(machine, service);
	struct job *job = job_named(machine, service->job_name);
	const struct job *earlier = machine_job(machine, service->job);
	struct error refusal = {0};
	if (service->step == STEP_RECREATE && earlier != NULL && job_kind(earlier) == JOB_BATCH) {
		if (earlier->allocations != NULL)
			return 0;
		int code = project_stop_jobs(machine, project, service->job_name); /* between two attempts */
		if (code != 0)
			return code;
	}
	service->state = STEP_DONE;
	service->workflow_version = 0;
	service->count = job != NULL ? job->count : service->count;
	service->version = service->step == STEP_REMOVE ? 0 : service->version;
	if (project_step_stops(service)) {
		int code = job == NULL ? job_stop_failed(machine, service->job) : 0;
		return code != 0 ? code : project_stop_jobs(machine, project, service->job_name);
	}
	/* `job restart` would try a failed update again, but this restart is of the version that serves. */
	if (job != NULL && service->step == STEP_RESTART && !job_update_has_failed(job))
		return restart(machine, job);
	if (job != NULL && service->step == STEP_START)
		return rollout_revive_tasks(machine, job);
	if (definition == NULL && service->step != STEP_KEEP)
		block(project, service, SLICE("no version of it has ever started; use `up`"));
	if (definition == NULL || service->step == STEP_KEEP ||
	    (definition->job->type == JOB_BATCH && service->step == STEP_UP))
		return 0;
	int code = project_check_version(machine, definition, &refusal);
	if (refusal.code != 0)
		block(project, service, slice_of(refusal.text));
	return code != 0 || refusal.code != 0 ? code : run(machine, project, service, definition);
}

/* The services that `needed` has blocked stay as they are, but it is no longer to blame. */
static int excuse(struct machine *machine, struct project *project, const struct project_service *needed)
{
	char *blame = mem_format(PROJECT_NEEDS_FAILED, SLICE_ARGS(needed->name));
	int code = 0;
	EACH_SERVICE (service, project) {
		if (code != 0 || !slice_is(service->reason, blame))
			continue;
		service->reason = SLICE("a dependency held it back, and has been started again since; use `up`");
		code = catalog_project_service_put(machine->catalog, project->name, service);
	}
	mem_free(blame);
	return code;
}

/* A run that was dispatched while the update of its schedule waited has the new version. It cannot start once that
 * update is blocked, and the scheduled times would be skipped as overlaps. */
static int fail_early_runs(struct machine *machine, const struct project_service *service)
{
	struct job *schedule = job_named(machine, service->job_name);
	struct job *next;
	int code = 0;
	if (machine->version < FEATURE_APPLY_SKIPS || schedule == NULL || job_kind(schedule) != JOB_PERIODIC)
		return 0;
	for (struct job *one = LIST_FIRST(&schedule->runs); one != NULL && code == 0; one = next) {
		next = LIST_NEXT(one, of_periodic);
		if (one->state == JOB_PENDING && one->live == 0 &&
		    one->definition->version > schedule->definition->version)
			code = job_stop(machine, one, text_create(service->reason));
	}
	return code;
}

int project_advance(struct machine *machine, struct project *project, const Log__ProjectChange *change)
{
	if (project->entry != change->expected)
		return 0; /* Another command came after the leader's decision. */
	/* A step checks its hosts against the rows of stopped jobs. */
	int code = jobs_flush(machine);
	if (project->is_applied)
		project_note_progress(machine, project->name);
	for (size_t i = 0; i < change->n_items && code == 0; i++) {
		const Log__ProjectItem *item = change->items[i];
		struct project_service *service = project_service_of(project, to_slice(item->name));
		if (service == NULL || service->state != STEP_WAITING)
			continue;
		uint64_t earlier = service->job;
		bool restarts = item->value.len != 0 && slice_is(service->reason, RESTART_IF_BLOCKED);
		if (item->value.len != 0)
			block(project, service, to_slice(item->value));
		service->step = restarts ? STEP_RESTART : service->step;
		if (item->value.len == 0 || restarts)
			code = take_step(machine, project, service);
		if (code == 0 && service->state == STEP_DONE)
			code = verdict_reset(machine, job_find(machine, service->job));
		if (code == 0 && service->state == STEP_BLOCKED && project->is_applied)
			code = fail_early_runs(machine, service);
		if (code == 0 && service->job != earlier && !project->is_applied)
			code = excuse(machine, project, service);
		if (code == 0)
			code = catalog_project_service_put(machine->catalog, project->name, service);
	}
	return code;
}
