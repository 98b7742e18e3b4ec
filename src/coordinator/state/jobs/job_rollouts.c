/* The replicated state of rollouts (struct rollout). The leader decides which task to replace next, and when a rollout
 * is complete or late (coordinator/verdict.h). The failure of a new task is handled here, in the command that records it,
 * so that no further task is replaced in between. Rollouts exist since state machine version 3. */
#include "coordinator/state/jobs/internal.h"

#include "catalog/tables/jobs/builds.h"
#include "catalog/tables/jobs/job_rollouts.h"
#include "coordinator/state/jobs/conflicts.h"
#include "coordinator/state/jobs/good_versions.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "coordinator/state/jobs/task_ends.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/verdict.h"

#include <inttypes.h>

static const char *const kind_names[] = {
	[ROLLOUT_KIND_START] = "start",
	[ROLLOUT_KIND_UPDATE] = "update",
	[ROLLOUT_KIND_RESTART] = "restart",
	[ROLLOUT_KIND_REVERT] = "revert",
};

const char *const rollout_state_names[] = {
	[ROLLOUT_NONE] = "",
	[ROLLOUT_RUNNING] = "running",
	[ROLLOUT_PAUSED] = "paused",
	[ROLLOUT_COMPLETED] = "completed",
	[ROLLOUT_FAILED] = "failed",
	[ROLLOUT_REVERTING] = "reverting",
	[ROLLOUT_REVERTED] = "reverted",
};

static int load_row(void *context, const struct catalog_rollout *row)
{
	struct machine *machine = context;
	struct job *job = job_find(machine, row->job);
	int kind = job_name_index(kind_names, ROLLOUT_KIND_REVERT + 1, row->kind);
	int state = job_name_index(rollout_state_names, ROLLOUT_REVERTED + 1, row->state);
	const struct definition *previous = NULL;
	if (job == NULL || kind < 0 || state <= ROLLOUT_NONE)
		return ERR_CORRUPT;
	if (row->previous_version != 0) {
		previous = registry_find(machine->registry, job->definition->name, row->previous_version);
		if (previous == NULL || previous->kind != DEFINITION_JOB)
			return ERR_CORRUPT;
	}
	job->rollout = (struct rollout){
		.kind = (enum rollout_kind)kind,
		.state = (enum rollout_state)state,
		.version = row->version,
		.previous = previous,
		.reason = row->reason.data != NULL ? text_create(row->reason) : NULL,
		.started_ms = row->started_ms,
		.finished_ms = row->finished_ms,
		.promoted = row->promoted,
		.was_unhealthy = row->was_unhealthy,
		.restart = row->restart,
		.first_allocation = row->first_allocation,
		.revision = row->revision,
	};
	return 0;
}

int rollouts_load(struct machine *machine)
{
	int code = catalog_rollouts(machine->catalog, load_row, machine);
	return code != 0 ? code : verdicts_load(machine);
}

static int save(struct machine *machine, struct job *job)
{
	struct rollout *rollout = &job->rollout;
	rollout->revision = machine->applied_index;
	const struct catalog_rollout row = {
		.job = job->id,
		.kind = slice_of(kind_names[rollout->kind]),
		.state = slice_of(rollout_state_names[rollout->state]),
		.version = rollout->version,
		.previous_version = rollout->previous != NULL ? rollout->previous->version : 0,
		.reason = rollout->reason != NULL ? text_slice(rollout->reason) : (struct slice){0},
		.started_ms = rollout->started_ms,
		.finished_ms = rollout->finished_ms,
		.promoted = rollout->promoted,
		.was_unhealthy = rollout->was_unhealthy,
		.restart = rollout->restart,
		.first_allocation = rollout->first_allocation,
		.revision = rollout->revision,
	};
	job_changed(machine, job);
	return catalog_rollout_put(machine->catalog, &row);
}

static int save_and_reset_verdict(struct machine *machine, struct job *job)
{
	int code = save(machine, job);
	return code != 0 ? code : verdict_reset(machine, job);
}

static int set_state(struct machine *machine, struct job *job, enum rollout_state state)
{
	bool over = state == ROLLOUT_COMPLETED || state == ROLLOUT_FAILED || state == ROLLOUT_REVERTED;
	job->rollout.state = state;
	job->rollout.finished_ms = over ? machine->now : 0;
	return save(machine, job);
}

static void set_reason(struct rollout *rollout, struct slice reason)
{
	text_release(rollout->reason);
	rollout->was_unhealthy = false;
	rollout->reason = reason.size != 0 ? text_create(reason) : NULL;
}

/* Starts a rollout of the job's current version. */
static int start(struct machine *machine, struct job *job, enum rollout_kind kind, const struct definition *previous,
                 bool restart)
{
	int code = verdict_note_secrets(machine, job);
	if (code != 0)
		return code;
	text_release(job->rollout.reason);
	job->rollout = (struct rollout){
		.kind = kind,
		.state = ROLLOUT_RUNNING,
		.version = job->definition->version,
		.previous = previous != job->definition ? previous : NULL,
		.started_ms = machine->now,
		.restart = restart,
		.first_allocation = machine->next_allocation,
	};
	code = job_kind(job) == JOB_WORKER ? build_open(machine, job->definition) : tasks_revive(machine, job);
	return code != 0 ? code : save_and_reset_verdict(machine, job);
}

int rollout_revive_tasks(struct machine *machine, struct job *job)
{
	if (!job_has_ended_tasks(machine, job))
		return 0;
	int code = tasks_revive(machine, job);
	return code != 0 ? code : save_and_reset_verdict(machine, job);
}

static bool has_rollouts(const struct machine *machine, const struct job *job)
{
	return machine->version >= FEATURE_ROLLOUTS && job_kind(job) != JOB_BATCH && job_kind(job) != JOB_PERIODIC;
}

int rollout_start(struct machine *machine, struct job *job)
{
	return has_rollouts(machine, job) && !job_is_build(job) ? start(machine, job, ROLLOUT_KIND_START, NULL, false)
	                                                        : 0;
}

int rollout_update(struct machine *machine, struct job *job, const struct definition *definition)
{
	struct rollout *rollout = &job->rollout;
	const struct definition *previous;
	bool continues = rollout->state >= ROLLOUT_RUNNING && rollout->state <= ROLLOUT_COMPLETED &&
	                 job_kind(job) != JOB_WORKER && job_same_tasks(machine, definition->job, job->definition->job);
	int code = job_find_fallback(machine, job, &previous);
	code = code != 0 ? code : verdict_keep_startup(machine, job, continues ? definition : NULL);
	code = code != 0 ? code : job_set_version(machine, job, definition);
	if (code != 0 || !has_rollouts(machine, job))
		return code;
	if (!continues)
		return start(machine, job, ROLLOUT_KIND_UPDATE, previous, false);
	rollout->version = definition->version;
	int reverted = version_was_reverted(machine, rollout->previous);
	if (reverted == 1) /* After this release, another revert no longer undoes the first. */
		rollout->previous = previous;
	return reverted < 0 ? reverted : save_and_reset_verdict(machine, job);
}

static int fail(struct machine *machine, struct job *job, struct slice reason)
{
	struct rollout *rollout = &job->rollout;
	bool reverts = job->definition->job->update.auto_revert && rollout_is_unfinished_update(rollout) &&
	               rollout->state != ROLLOUT_REVERTING;
	struct buffer text = BUFFER_EMPTY;
	buffer_append_slice(&text, reason);
	if (job->verdict.secrets != NULL)
		buffer_format(&text, VERDICT_SECRETS, SLICE_ARGS(text_slice(job->verdict.secrets)));
	set_reason(rollout, buffer_slice(&text));
	buffer_finish(&text);
	if (!reverts)
		return set_state(machine, job, ROLLOUT_FAILED);
	rollout->restart = false;
	int code = job_set_version(machine, job, rollout->previous);
	return code == 0 ? set_state(machine, job, ROLLOUT_REVERTING) : code;
}

/* The tasks that are stopped here start again with the previous version, as crashed ones do. */
static int undo(struct machine *machine, struct job *job, uint32_t cause, struct slice reason)
{
	for (struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (one->definition == job->definition && !allocation_passes(one))
			allocation_stop(machine, one);
	}
	int code = fail(machine, job, reason);
	job->rollout.was_unhealthy = cause == BECAUSE_UNHEALTHY && machine->version >= FEATURE_UNDO_CAUSES;
	return code == 0 && job->rollout.was_unhealthy ? save(machine, job) : code;
}

/* Such a job would keep trying, and would take over the names and instances of the other job when that is stopped. */
static int fail_as_refused(struct machine *machine, struct job *job, struct slice reason)
{
	if (machine->version < FEATURE_REFUSED_BUILDS || job->state != JOB_PENDING)
		return fail(machine, job, reason);
	set_reason(&job->rollout, reason);
	int code = set_state(machine, job, ROLLOUT_FAILED);
	return code != 0 ? code : job_stop(machine, job, text_create(reason));
}

bool rollout_is_refused(const struct job *job)
{
	return job->rollout.state == ROLLOUT_RUNNING && job->rollout.reason != NULL;
}

/* Failing now would stop the worker while it prints the error. So a new job's failed rollout runs again until then. */
int rollout_refuse_build(struct machine *machine, struct job *job, struct slice reason)
{
	if (rollout_is_refused(job)) /* Each change of the rollout would postpone its deadline. */
		return 0;
	bool runs_again = job->rollout.state == ROLLOUT_FAILED && job->state == JOB_PENDING;
	if (job->rollout.state != ROLLOUT_RUNNING && !runs_again)
		return fail_as_refused(machine, job, reason);
	set_reason(&job->rollout, reason);
	return set_state(machine, job, ROLLOUT_RUNNING);
}

int rollout_forget_refusal(struct machine *machine, struct job *job)
{
	set_reason(&job->rollout, SLICE(""));
	return save(machine, job);
}

/* A refusal of its build is the real cause of a rollout's failure. */
static int fail_worker(struct machine *machine, struct job *job, struct slice reason)
{
	if (!rollout_is_refused(job))
		return fail(machine, job, reason);
	struct text *refusal = text_hold(job->rollout.reason);
	int code = fail_as_refused(machine, job, text_slice(refusal));
	text_release(refusal);
	return code;
}

static bool has_started(const struct job *job, const struct allocation *allocation)
{
	const struct rollout *rollout = &job->rollout;
	return (rollout->state == ROLLOUT_RUNNING || rollout->state == ROLLOUT_PAUSED) &&
	       allocation->id >= rollout->first_allocation && allocation->definition == job->definition;
}

int rollout_allocation_failed(struct machine *machine, const struct allocation *ended, const char *node)
{
	struct job *job = ended->job;
	struct buffer reason = BUFFER_EMPTY;
	if (!has_started(job, ended) && !job_is_build(job))
		return 0;
	buffer_format(&reason, "task %u of version %u failed on %s: ", ended->task, ended->definition->version, node);
	allocation_print_exit(ended, &reason);
	int code = has_started(job, ended) ? fail(machine, job, buffer_slice(&reason)) : 0;
	if (code == 0 && job_is_build(job))
		code = build_task_failed(machine, ended, buffer_slice(&reason));
	if (code == 0 && job_is_build(job) && has_started(job->periodic, ended))
		code = fail_worker(machine, job->periodic, buffer_slice(&reason));
	buffer_finish(&reason);
	return code;
}

bool rollout_abandoned(const struct allocation *allocation)
{
	const struct job *job = allocation->job;
	return job->rollout.state >= ROLLOUT_FAILED && allocation->definition->version == job->rollout.version &&
	       allocation->definition != job_placed_definition(job);
}

bool job_has_all_canaries(const struct machine *machine, const struct job *job)
{
	uint32_t wanted = job->definition->job->update.canary, count = 0;
	if (machine->version < FEATURE_TASK_VERSIONS || wanted == 0 || !job_is_rolling_out(job) ||
	    job->rollout.promoted || !job_mixes_versions(job))
		return false;
	for (const struct allocation *one = job->allocations; one != NULL && count < wanted; one = one->by_task.next)
		count += !allocation_is_outdated(one) ||
		         (one->replacement != NULL && !allocation_is_outdated(one->replacement));
	return count == wanted && !job_same_tasks(machine, job->rollout.previous->job, job->definition->job);
}

static bool has_healthy_canary(const struct job *job)
{
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		if (!allocation_is_outdated(one) && one->phase == ALLOCATION_RUNS && !one->stopping &&
		    allocation_passes_check(one))
			return true;
	}
	return job->allocations == NULL;
}

static int promote(struct machine *machine, struct job *job, struct answer *ret_answer)
{
	struct rollout *rollout = &job->rollout;
	bool starting = rollout->state == ROLLOUT_RUNNING && rollout_is_unfinished_update(rollout) &&
	                !rollout->promoted && job->definition->job->update.canary > 0;
	if (rollout->state == ROLLOUT_PAUSED && machine->version >= FEATURE_STOP_FIRST)
		starting = !has_healthy_canary(job);
	if (rollout->state != ROLLOUT_PAUSED || starting) {
		*ret_answer = answer_error(
			ERR_CONFLICT, "cannot promote job %.*s: %s", SLICE_ARGS(job->definition->name),
			starting ? "its canaries are not healthy yet; wait with `clusterctl job rollout --wait`"
				 : "no rollout is waiting for promotion");
		return 0;
	}
	rollout->promoted = true;
	int code = set_state(machine, job, ROLLOUT_RUNNING);
	return code != 0 ? code : verdict_reset(machine, job);
}

static int revert_to(struct machine *machine, struct job *job, const struct definition *target, uint32_t version,
                     struct answer *ret_answer)
{
	struct slice name = job->definition->name;
	const struct definition *previous;
	struct error taken;
	int released = target != NULL ? catalog_version_is_released(machine->catalog, name, target->version) : 0;
	if (released < 0)
		return released;
	if (target == NULL && version == 0)
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "job %.*s has no previous version to revert to; specify a version",
		                           SLICE_ARGS(name));
	else if (target == NULL)
		*ret_answer = answer_error(ERR_NOT_FOUND, "job %.*s has no version %u", SLICE_ARGS(name), version);
	else if (target->kind != DEFINITION_JOB || job_declared_type(target->job) != job_kind(job))
		*ret_answer = answer_error(ERR_CONFLICT, "version %u of %.*s is not a %s job", version,
		                           SLICE_ARGS(name), job_type_name(job_kind(job)));
	else if (released)
		*ret_answer = answer_error(
			ERR_CONFLICT,
			"the files of version %u of job %.*s have been released; run its code again instead",
			target->version, SLICE_ARGS(name));
	else if (target == job->definition)
		*ret_answer = answer_error(ERR_CONFLICT, "job %.*s is already at version %u", SLICE_ARGS(name),
		                           target->version);
	else if (machine->version >= FEATURE_KEPT_HOSTS && routes_check_hosts(machine, target, &taken) != 0)
		*ret_answer = answer_error(ERR_CONFLICT, "%s", taken.text);
	else {
		int code = job_find_fallback(machine, job, &previous);
		code = code != 0 ? code : project_keep_result(machine, job->id);
		code = code != 0 ? code : version_note_reverted(machine, job->definition, target->version);
		code = code != 0 ? code : version_note_deployed(machine, target);
		code = code != 0 ? code : job_set_version(machine, job, target);
		return code == 0 ? start(machine, job, ROLLOUT_KIND_REVERT, previous, false) : code;
	}
	return 0;
}

static int revert(struct machine *machine, struct job *job, uint32_t version, struct answer *ret_answer)
{
	struct buffer skipped = BUFFER_EMPTY;
	const struct definition *target = registry_find(machine->registry, job->definition->name, version);
	int code = version == 0 ? job_find_revert_target(machine, job, &target, &skipped) : 0;
	code = code != 0 ? code : jobs_flush(machine);
	code = code != 0 ? code : revert_to(machine, job, target, version, ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = project_job_reverted(machine, job);
	if (ret_answer->code == 0 && skipped.size > 0)
		ret_answer->text = text_create(buffer_slice(&skipped));
	buffer_finish(&skipped);
	return code;
}

int rollout_restart_tasks(struct machine *machine, struct job *child)
{
	return start(machine, child, ROLLOUT_KIND_RESTART, NULL, true);
}

/* A candidate is tried again. One that has failed and been released is given up, and the current build is restarted. */
static int restart_builds(struct machine *machine, struct job *job)
{
	const struct build *build = machine_current_build(machine, job->definition->name);
	const struct definition *current = build != NULL ? build->definition : NULL;
	if (job->definition != current && machine_build(machine, job->definition) != NULL)
		return start(machine, job, ROLLOUT_KIND_UPDATE, current, false);
	int code = job->definition != current ? job_set_version(machine, job, current) : 0;
	for (struct job *child = LIST_FIRST(&job->runs); child != NULL && code == 0;
	     child = LIST_NEXT(child, of_periodic)) {
		if (child->live > 0)
			code = rollout_restart_tasks(machine, child);
	}
	return code != 0 ? code : start(machine, job, ROLLOUT_KIND_RESTART, job->rollout.previous, true);
}

/* Restarting during an update, or after it has failed, tries the update again with the same fallback. */
static int restart(struct machine *machine, struct job *job, struct answer *ret_answer)
{
	const struct rollout *rollout = &job->rollout;
	if (job_kind(job) == JOB_WORKER)
		return restart_builds(machine, job);
	int code = verdict_keep_startup(machine, job, NULL);
	if (code != 0)
		return code;
	bool updating = rollout_is_unfinished_update(rollout) && rollout->previous != job->definition;
	if (updating && job->definition->job->update.canary > 0 && machine->version >= FEATURE_TASK_VERSIONS)
		ret_answer->text = text_create(SLICE("an update is unfinished, so only the canaries restart now; "
		                                     "`clusterctl job promote` then replaces the other tasks"));
	return start(machine, job, updating ? ROLLOUT_KIND_UPDATE : ROLLOUT_KIND_RESTART, rollout->previous, true);
}

static int apply_decision(struct machine *machine, const Log__Entry *command)
{
	struct job *job = job_find(machine, command->rollout->job);
	if (job == NULL || job->state == JOB_STOPPING || job->rollout.state == ROLLOUT_NONE ||
	    job->rollout.revision != command->rollout->revision)
		return 0; /* the rollout changed after the leader decided */
	if (command->rollout->action == ROLLOUT_PAUSE)
		return set_state(machine, job, ROLLOUT_PAUSED);
	if (command->rollout->action == ROLLOUT_RESUME)
		return set_state(machine, job, ROLLOUT_RUNNING);
	if (command->rollout->action == ROLLOUT_UNDO)
		return undo(machine, job, command->rollout->version, to_slice(command->rollout->reason));
	if (command->rollout->action == ROLLOUT_FAIL && job_kind(job) == JOB_WORKER)
		return fail_worker(machine, job, to_slice(command->rollout->reason));
	if (command->rollout->action == ROLLOUT_FAIL)
		return fail(machine, job, to_slice(command->rollout->reason));
	struct error refusal = {0};
	int code = job_kind(job) == JOB_WORKER ? build_promote(machine, job, &refusal) : 0;
	if (code == 0 && refusal.code == ERR_DENIED)
		return fail_as_refused(machine, job, slice_of(refusal.text));
	if (code != 0 || refusal.code != 0)
		return code != 0 ? code : fail(machine, job, slice_of(refusal.text));
	if (job->rollout.version != job->definition->version)
		return set_state(machine, job, ROLLOUT_REVERTED);
	set_reason(&job->rollout, SLICE(""));
	return set_state(machine, job, ROLLOUT_COMPLETED);
}

int apply_rollout(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	if (command->rollout->action == ROLLOUT_JUDGE)
		return verdict_record(machine, command);
	if (command->rollout->action > ROLLOUT_RESTART)
		return apply_decision(machine, command);
	struct job *job = job_asked(machine, command->rollout->job, false, ret_answer);
	if (job == NULL || (command->session != 0 && job_refuse_if_build(job, ret_answer)))
		return 0;
	ret_answer->number = job->id;
	if (job->state == JOB_STOPPING)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " is stopping", job->id);
	else if (!has_rollouts(machine, job))
		*ret_answer = answer_error(ERR_INVALID,
		                           "job %" PRIu64 " is a %s job; only services and system jobs have rollouts",
		                           job->id, job_type_name(job_kind(job)));
	else if (command->rollout->action == ROLLOUT_PROMOTE)
		return promote(machine, job, ret_answer);
	else if (command->rollout->action == ROLLOUT_REVERT)
		return revert(machine, job, command->rollout->version, ret_answer);
	else
		return restart(machine, job, ret_answer);
	return 0;
}
