#include "coordinator/state/instances/control.h"

#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/good_versions.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/job_verdicts.h"
#include "base/json.h"
#include "base/memory.h"
#include "catalog/tables/problems.h"
#include "catalog/tables/jobs/builds.h"
#include "coordinator/state/jobs/conflicts.h"
#include "coordinator/state/jobs/policy.h"
#include "coordinator/state/jobs/job_arrays.h"
#include "coordinator/state/jobs/job_files.h"
#include "coordinator/state/projects/changes.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/state/jobs/images.h"
#include "workflow/registry/owners.h"
#include "workflow/jobs/step_job.h"
#include "workflow/types/file_value.h"
#include "coordinator/state/keys/internal.h"
#include "catalog/tables/jobs/job_history.h"
#include "catalog/tables/jobs/job_rollouts.h"
#include "catalog/tables/jobs/job_schedules.h"
#include "coordinator/state/workload.h"

#include <assert.h>
#include <inttypes.h>

/* Jobs: how they begin, change and end. What becomes of their tasks is in allocations.c. */

struct job *job_find(const struct machine *machine, uint64_t id)
{
	struct job *job;
	HASH_FIND(hh, machine->jobs, &id, sizeof id, job);
	return job;
}

struct job *job_named(const struct machine *machine, struct slice name)
{
	struct job *job;
	HASH_FIND(by_name, machine->jobs_by_name, name.data, name.size, job);
	return job;
}

void job_changed(struct machine *machine, struct job *job)
{
	struct effect *effect = effect_add(machine, EFFECT_JOB_CHANGED, 0);
	effect->job = job->id;
	effect->state = job_state_names[job->state];
	if (job_is_over(job->state))
		effect->error = text_hold(job->error);
	job_dirty(machine, job);
}

/* --- beginning ----------------------------------------------------------------------------------------------------- */

static struct slice or_none(struct slice text)
{
	return text.size != 0 ? text : (struct slice){0};
}

enum word_form machine_job_word_form(const struct machine *machine, const struct job *job)
{
	struct catalog_instance row;
	struct instance_limits limits;
	bool renewed;
	if (machine->version < FEATURE_NORMAL_TEXT || job->id <= machine->last_old_job)
		return WORDS_AS_WRITTEN;
	if (job->call.of.ref == 0)
		return WORDS_NORMAL;
	const struct running *owner = machine_find(machine, job->call.of.instance);
	if (owner != NULL)
		return running_word_form(owner);
	bool old = catalog_instance_read(machine->catalog, job->call.of.instance, &row) == 0 &&
	           limits_parse(row.limits, &limits, &renewed) && limits.text_keeps_layout;
	return old ? WORDS_AS_WRITTEN : WORDS_NORMAL;
}

/* The job of a call belongs to the token that started the instance, and a scheduled run to the token that started the schedule. */
static struct text *find_starter(struct machine *machine, const struct job_origin *origin)
{
	if (origin->call.ref != 0)
		return text_hold(machine_find(machine, origin->call.instance)->started_by);
	const struct job *parent = machine->requester.size == 0 && origin->parent != 0 ? job_find(machine, origin->parent) : NULL;
	return parent != NULL ? text_hold(parent->started_by) : started_by_text(machine->requester);
}

int job_create(struct machine *machine, const struct definition *definition, const struct job_origin *origin,
               struct job **ret_job)
{
	const struct job_settings *settings = definition->job;
	struct job *job = job_add(machine, machine->next_job++, definition, origin->parent, JOB_PENDING);
	machine->next_job += settings->task_ids ? settings->count : 0; /* See personal_task_id. */
	job->args = origin->args.size != 0 ? text_create(origin->args) : NULL;
	job->started_by = find_starter(machine, origin);
	job->call.of = origin->call;
	job->call.attempt = origin->attempt;
	job->call.form = origin->form;
	if (origin->call.instance != 0)
		job_link(machine, job);
	job->count = job_kind(job) == JOB_SYSTEM || job_kind(job) == JOB_PERIODIC || job_is_workflow_run(job) ? 0 : settings->count;
	job->submitted_ms = machine->now;
	if (job_kind(job) == JOB_PERIODIC || job_is_workflow_run(job)) {
		job->state = JOB_RUNNING;
		job->started_ms = machine->now;
	}
	struct catalog_job row = {
		.id = job->id,
		.key = or_none(origin->key),
		.started_by = started_by_slice(job->started_by),
		.parent = origin->parent,
		.instance = origin->call.instance,
		.ref = (uint32_t)origin->call.ref,
		.attempt = origin->attempt,
		.output = origin->call.ref != 0 ? slice_of(stdout_form_names[origin->form]) : (struct slice){0},
		.name = definition->name,
		.version = definition->version,
		.type = slice_of(job_is_build(job) ? "build" : job_is_step(job) ? STEP_JOB_TYPE : job_type_name(job_kind(job))),
		.state = slice_of(job_state_names[job->state]),
		.args = or_none(origin->args),
		.count = job->count,
		.submitted_ms = job->submitted_ms,
		.started_ms = job->started_ms,
		.priority = settings->priority,
	};
	if (origin->personal != NULL) {
		row.job_owner = origin->personal->owner;
		row.job_label = origin->personal->label;
		row.input_name = origin->personal->input_name;
	}
	*ret_job = job;
	job_changed(machine, job);
	int code = catalog_job_insert(machine->catalog, &row);
	if (code == 0 && settings->paused && !origin->is_retry)
		code = job_pause_batch(machine, job, true);
	if (code == 0)
		code = job_ports_record(machine, job, definition);
	return code == 0 ? rollout_start(machine, job) : code;
}

/* Of those that wait for another attempt, from `from` on. */
static int forget_waiting(struct machine *machine, struct job *job, uint32_t from)
{
	struct job_task *waiting;
	struct job_task *next;
	bool any = false;
	HASH_ITER (hh, job->waiting, waiting, next) {
		if (waiting->task < from)
			continue;
		HASH_DELETE(hh, job->waiting, waiting);
		mem_free(waiting);
		any = true;
	}
	return any ? catalog_tasks_delete(machine->catalog, job->id, from) : 0;
}

/* Tasks that a service has no more count as never placed, so that they are when it has them again. Those that run are ended even if that is
 * soon: their nodes have been told. */
int job_resize(struct machine *machine, struct job *job, uint32_t count)
{
	for (struct allocation *allocation = job->allocations; allocation != NULL; allocation = allocation_next(allocation)) {
		if (allocation->task >= count)
			allocation_stop(machine, allocation);
	}
	job->count = count;
	if (job->next_task > count)
		job->next_task = count;
	return forget_waiting(machine, job, count);
}

static bool has_tasks(const struct job *job)
{
	const struct allocation *allocation = job->allocations;
	while (allocation != NULL && allocation->task >= job->count)
		allocation = allocation->by_task.next;
	return allocation != NULL;
}

uint32_t job_next_count(const struct job *job, const struct definition *definition)
{
	bool may_keep = !definition->job->group || (job->definition->job->group && definition->job->placement != JOB_PINNED);
	bool scaled = may_keep && job->count != job->definition->job->count;
	return scaled ? job->count : definition->job->count;
}

bool job_same_tasks(const struct machine *machine, const struct job_settings *one, const struct job_settings *other)
{
	if (one->task_hash != other->task_hash)
		return false;
	/* The hash has the contents of the files in their order, but not their paths. */
	for (uint32_t i = 0; i < one->file_count && machine->version >= FEATURE_RENAMED_FILES; i++) {
		if (i == other->file_count || !slice_equal(one->files[i].path, other->files[i].path))
			return false;
	}
	return true;
}

/* Allocations that the new version would start in the same way become allocations of that version. */
static void adopt_allocations(struct machine *machine, const struct job *job)
{
	const struct definition *definition = job->definition;
	for (struct allocation *allocation = job->allocations; allocation != NULL; allocation = allocation_next(allocation)) {
		if (allocation->replaces != NULL && definition->job->group)
			allocation_stop(machine, allocation); /* a group has no replacements */
		if (allocation->definition == definition || !job_same_tasks(machine, allocation->definition->job, definition->job))
			continue;
		allocation->definition = definition;
		allocation_dirty(machine, allocation);
	}
}

/* Of a service or system job that runs: tasks of the old version are replaced one by one, which the leader sees to. A periodic job goes by
 * the new one from the next time on. What becomes a group has as many tasks as its text says; it begins anew when one of the old ones ends,
 * or now when there are none. */
int job_set_version(struct machine *machine, struct job *job, const struct definition *definition)
{
	uint32_t count = job_next_count(job, definition);
	int code = schedule_update(machine, job, definition);
	if (code != 0)
		return code;
	job->definition = definition;
	if (machine->version >= FEATURE_ROLLOUTS)
		adopt_allocations(machine, job);
	if (job_kind(job) != JOB_SERVICE && job_kind(job) != JOB_WORKER)
		job->count = 0;
	else
		code = job_resize(machine, job, count);
	bool scaled_to_none = count == 0 && definition->job->count != 0;
	if (job_kind(job) == JOB_SERVICE && definition->job->group && job->state == JOB_RUNNING && !has_tasks(job) && !scaled_to_none)
		job->state = JOB_PENDING;
	job_changed(machine, job);
	return code == 0 ? job_ports_record(machine, job, definition) : code;
}

static const char *const change_names[] = {"unchanged", "updated", "started", "checking"};
enum change { CHANGE_NONE, CHANGE_UPDATED, CHANGE_STARTED, CHANGE_CHECKING };

int job_default_args(const struct definition *definition, struct buffer *out, struct error *error)
{
	buffer_clear(out);
	return definition->param_count > 0 ? definition_accept_args(definition, SLICE("{}"), out, error) : 0;
}

/* A build that has failed has no tasks that would try again, so running it once more does. */
bool job_retries_build(const struct job *job)
{
	return job_kind(job) == JOB_WORKER && job->rollout.state == ROLLOUT_FAILED;
}

static enum change change_of(const struct machine *machine, const struct definition *definition)
{
	const struct job *job = definition->job->type == JOB_BATCH ? NULL : job_named(machine, definition->name);
	if (job == NULL)
		return CHANGE_STARTED;
	return job->definition == definition && !job_retries_build(job) ? CHANGE_NONE : CHANGE_UPDATED;
}

const char *job_run_change(const struct machine *machine, const struct definition *definition)
{
	return change_names[change_of(machine, definition)];
}

static int run_job(struct machine *machine, const struct definition *definition, struct job **ret_job,
                   enum change *ret_change)
{
	*ret_change = change_of(machine, definition);
	int noted = version_note_deployed(machine, definition);
	if (*ret_change == CHANGE_STARTED) {
		struct buffer args = BUFFER_EMPTY;
		job_default_args(definition, &args, NULL);
		int code = job_create(machine, definition, &(struct job_origin){.args = buffer_slice(&args)}, ret_job);
		buffer_finish(&args);
		return noted != 0 ? noted : code;
	}
	*ret_job = job_named(machine, definition->name);
	return noted == 0 && *ret_change == CHANGE_UPDATED ? rollout_update(machine, *ret_job, definition) : noted;
}

int job_run(struct machine *machine, const struct definition *definition, struct job **ret_job)
{
	enum change change;
	return run_job(machine, definition, ret_job, &change);
}

static void warn_if_scaled(const struct machine *machine, const struct definition *definition, struct buffer *out)
{
	const struct job *job = job_named(machine, definition->name);
	uint32_t count = definition->job->count;
	if (machine->version < FEATURE_STOP_FIRST || job == NULL || job->definition->job->type != JOB_SERVICE ||
	    job_next_count(job, definition) == count || job->definition->job->count == count)
		return;
	buffer_format(out,
	              "warning: job %.*s keeps the %u tasks that `job scale` gave it; to apply `count = %u`, run"
	              " `clusterctl job scale %.*s %u`\n",
	              SLICE_ARGS(definition->name), job->count, count, SLICE_ARGS(definition->name), count);
}

static int run_registered(struct machine *machine, const struct registration *registration, const Log__Entry *command,
                          struct buffer *diagnostics, struct answer *ret_answer)
{
	bool check_build = command->register_->check_build;
	struct job_intent *intents = mem_zero((registration->count + 1) * sizeof *intents);
	size_t intent_count = 0;
	struct buffer text = BUFFER_EMPTY;
	int code = 0;
	buffer_append_string(&text, "{\"jobs\":[");
	for (uint32_t i = 0, count = 0; i < registration->count && code == 0; i++) {
		const struct definition *definition = registration->entries[i].definition;
		struct job *job = job_named(machine, definition->name);
		enum change change = CHANGE_CHECKING;
		if (definition->kind != DEFINITION_JOB)
			continue;
		warn_if_scaled(machine, definition, diagnostics);
		code = check_build ? build_begin_check(machine, definition) : run_job(machine, definition, &job, &change);
		if (code == 0)
			code = build_deployed(machine, definition, command, diagnostics);
		if (code == 0 && !check_build)
			code = project_cancel_step(machine, definition);
		if (code != 0)
			break;
		if (!check_build && machine->version >= FEATURE_INGRESS)
			intents[intent_count++].definition = definition;
		buffer_format(&text, "%s{\"id\":%" PRIu64 ",\"name\":", count++ > 0 ? "," : "", job->id);
		json_quote(&text, definition->name);
		buffer_format(&text, ",\"version\":%u,\"change\":\"%s\"}", definition->version, change_names[change]);
		if (ret_answer->number == 0)
			ret_answer->number = job->id;
	}
	jobs_warn_of_conflicts(machine, intents, intent_count, diagnostics);
	if (machine->version >= FEATURE_LARGE_PROJECTS)
		projects_warn_of_size(registration, diagnostics);
	mem_free(intents);
	buffer_append_string(&text, "],\"diagnostics\":");
	json_quote(&text, buffer_slice(diagnostics));
	buffer_append_char(&text, '}');
	ret_answer->text = text_create(buffer_slice(&text));
	buffer_finish(&text);
	return code;
}

int job_check_run(const struct machine *machine, const struct definition *definition, struct error *error)
{
	struct buffer args = BUFFER_EMPTY;
	struct error missing = {0};
	struct slice name = definition->name;
	const struct job *runs = job_named(machine, name);
	if (runs != NULL && job_kind(runs) != job_declared_type(definition->job))
		return error_set(error, ERR_CONFLICT,
		                 "job %.*s runs and is of type %s, which cannot become %s: stop it first (`clusterctl job stop %" PRIu64
		                 "`)",
		                 SLICE_ARGS(name), job_type_name(job_kind(runs)),
		                 job_type_name(job_declared_type(definition->job)), runs->id);
	if (routes_check_hosts(machine, definition, error) != 0)
		return ERR_CONFLICT;
	/* A catalog that fails stops the node after this command. */
	struct error refusal = {0};
	policy_check_job(machine, definition, runs != NULL ? runs->definition->job : NULL, &refusal);
	if (refusal.code != 0)
		return error_set(error, refusal.code, "%s", refusal.text);
	int code = job_default_args(definition, &args, &missing);
	buffer_finish(&args);
	if (code == 0)
		return 0;
	return error_set(error, ERR_TYPE,
	                 "job %.*s needs arguments (%s): register its file by `clusterctl process register`, then begin it by"
	                 " `clusterctl job dispatch %.*s ARG…`",
	                 SLICE_ARGS(name), missing.text, SLICE_ARGS(name));
}

int job_check_build(const struct machine *machine, const struct definition *definition, struct error *error)
{
	if (!definition->job->worker.enabled)
		return error_set(error, ERR_INVALID, "job %.*s is not a worker job, so it has no build to check",
		                 SLICE_ARGS(definition->name));
	if (job_named(machine, definition->name) == NULL)
		return error_set(error, ERR_CONFLICT,
		                 "job %.*s is not running, so it has no instances to check; deploy it without a check",
		                 SLICE_ARGS(definition->name));
	return 0;
}

static bool can_run(const struct machine *machine, const struct registration *registration, bool check_build,
                    struct answer *ret_answer)
{
	uint32_t jobs = 0;
	bool good = true;
	for (uint32_t i = 0; i < registration->count && good; i++) {
		const struct definition *definition = registration->entries[i].definition;
		struct error error = {0};
		if (definition->kind != DEFINITION_JOB)
			continue;
		jobs++;
		good = job_check_run(machine, definition, &error) == 0 &&
		       (!check_build || job_check_build(machine, definition, &error) == 0);
		if (!good)
			*ret_answer = answer_error(error.code, "%s", error.text);
	}
	if (good && jobs == 0) {
		*ret_answer = answer_error(ERR_NOT_FOUND, WORDING(machine->version, "there is no job in what was given",
		        "the given files declare no job"));
		good = false;
	}
	return good;
}

int apply_run_jobs(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct registration registration;
	struct buffer diagnostics = BUFFER_EMPTY;
	int code = register_unit(machine, command, &registration, &diagnostics, ret_answer);
	if (code == 0 && ret_answer->code == 0) {
		for (uint32_t i = 0; i < registration.count && code == 0; i++) {
			const struct definition *one = registration.entries[i].definition;
			code = one->kind == DEFINITION_JOB && one->job->route_count > 0 ? jobs_flush(machine) : 0;
		}
		if (code == 0 && can_run(machine, &registration, command->register_->check_build, ret_answer))
			code = run_registered(machine, &registration, command, &diagnostics, ret_answer);
		registration_finish(&registration);
	}
	buffer_finish(&diagnostics);
	return code;
}

int apply_dispatch_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice name = to_slice(command->dispatch_job->name);
	struct slice key = to_slice(command->dispatch_job->key);
	struct buffer args = BUFFER_EMPTY;
	struct error refused = {0};
	struct job *job;
	uint64_t id = 0;
	int code = key.size != 0 ? catalog_job_by_key(machine->catalog, key, name, &id) : ERR_NOT_FOUND;
	if (answer_known(machine, code, key, id, "dispatched another job", name, ret_answer))
		return dispatch_compare_arguments(machine, command, ret_answer);
	if (code != ERR_NOT_FOUND)
		return code;
	code = 0;
	const struct definition *definition = registry_find(machine->registry, name, command->dispatch_job->version);
	bool is_periodic = definition != NULL && definition->kind == DEFINITION_JOB && definition->job->type == JOB_PERIODIC;
	struct job *periodic = is_periodic ? job_named(machine, name) : NULL;
	int released = definition != NULL && definition->newer != NULL
	                       ? catalog_version_is_released(machine->catalog, name, definition->version)
	                       : 0;
	if (released < 0)
		code = released;
	else if (definition == NULL || definition->kind != DEFINITION_JOB)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no job %.*s", SLICE_ARGS(name));
	else if (definition_check_unpruned(registry_find(machine->registry, name, 0), &refused) != 0)
		*ret_answer = answer_error(refused.code, "%s", refused.text);
	else if (released)
		*ret_answer = answer_error(ERR_CONFLICT, "the files of version %u of job %.*s have been released by `job prune`",
		                           definition->version, SLICE_ARGS(name));
	else if (definition->job->type != JOB_BATCH && definition->job->type != JOB_PERIODIC)
		*ret_answer = answer_error(ERR_INVALID,
		                           "job %.*s is of type %s: only a batch or periodic job can be dispatched",
		                           SLICE_ARGS(name), job_type_name(job_declared_type(definition->job)));
	else if (is_periodic && (periodic == NULL || job_kind(periodic) != JOB_PERIODIC))
		*ret_answer = answer_error(
			ERR_CONFLICT,
			WORDING(machine->version, "the periodic job %.*s has not been begun: `clusterctl job run` does",
		                "the periodic job %.*s is not active; start it with `clusterctl job run`"),
			SLICE_ARGS(name));
	else if (definition_accept_args(definition, to_slice(command->dispatch_job->args), &args, &refused) != 0)
		*ret_answer = answer_error(ERR_TYPE, "job %.*s: %s", SLICE_ARGS(name), refused.text);
	else {
		if (machine->version < FEATURE_DIRECTORIES)
			file_values_drop_modes(definition->argument_files, &args);
		code = periodic != NULL ? job_run_begin(machine, periodic, definition, buffer_slice(&args), key, &job)
		                        : job_create(machine, definition,
		                                     &(struct job_origin){.key = key, .args = buffer_slice(&args)}, &job);
		ret_answer->number = code == 0 ? job->id : 0;
	}
	buffer_finish(&args);
	return code;
}

/* --- ending -------------------------------------------------------------------------------------------------------- */

int job_finish(struct machine *machine, struct job *job, enum job_state state)
{
	assert(job->live == 0 && job->allocations == NULL && job_is_over(state));
	job->state = state;
	job->finished_ms = machine->now;
	job_call_finished(machine, job);
	job_unlink(machine, job);
	job_changed(machine, job);
	HASH_DELETE(hh, machine->jobs, job);
	bool has_details = job_has_endpoints(job, job->definition) || job_kind(job) == JOB_WORKER;
	int code = has_details ? catalog_job_details_delete(machine->catalog, job->id) : 0;
	if (code == 0 && (job_kind(job) == JOB_PERIODIC || job->schedule.paused))
		code = catalog_schedule_delete(machine->catalog, job->id);
	if (code == 0 && state == JOB_COMPLETED)
		code = project_job_completed(machine, job);
	return code == 0 ? job_run_ended(machine, job) : code;
}

int job_end_if_done(struct machine *machine, struct job *job)
{
	if (job->live > 0 || !LIST_EMPTY(&job->runs) || job_is_workflow_run(job))
		return 0;
	if (job->state == JOB_STOPPING)
		return job_finish(machine, job, job->error != NULL ? JOB_FAILED : JOB_STOPPED);
	if (job_kind(job) == JOB_BATCH && job->completed >= job->count)
		return job_finish(machine, job, JOB_COMPLETED);
	bool goes_on = job->definition->job->max_failures > 0 || (machine->version >= FEATURE_PEOPLE && job_is_array(machine, job));
	if (goes_on && job_kind(job) == JOB_BATCH && job->next_task == job->count && job->waiting == NULL)
		return job_fail_with_tasks(machine, job);
	return 0;
}

int job_stop(struct machine *machine, struct job *job, struct text *take_reason)
{
	assert(!job_is_over(job->state));
	int code = declared_schedules_stop(machine, job);
	code = code != 0 ? code : verdict_forget(machine, job);
	if (code == 0 && job->state != JOB_STOPPING)
		code = images_job_stops(machine, job);
	if (job_kind(job) == JOB_PERIODIC && job->state != JOB_STOPPING) { /* a problem with its schedule is no failure */
		text_release(job->error);
		job->error = NULL;
	}
	if (job->error == NULL)
		job->error = take_reason;
	else
		text_release(take_reason);
	if (code == 0 && job->state != JOB_STOPPING)
		code = job_save_for_start(machine, job);
	if (code == 0 && job->state != JOB_STOPPING)
		code = job_record_incomplete(machine, job);
	if (job->state != JOB_STOPPING && job_has_name(job))
		HASH_DELETE(by_name, machine->jobs_by_name, job);
	machine->builds.revision += job_kind(job) == JOB_WORKER;
	if (job_is_workflow_run(job))
		job_workflow_cancel(machine, job);
	else
		job_unlink(machine, job);
	job->state = JOB_STOPPING;
	job->next_ms = 0;
	job_changed(machine, job);
	code = code != 0 ? code : forget_waiting(machine, job, 0);
	bool over = code == 0 && LIST_EMPTY(&job->runs);
	if (code == 0 && !over)
		code = job_runs_stop(machine, job); /* the last of them ends this one, too */
	return over ? job_end_if_done(machine, job) : code;
}

bool job_refuse_if_build(const struct job *job, struct answer *ret_answer)
{
	if (job_is_build(job))
		*ret_answer = answer_error(ERR_INVALID,
		                           "job %" PRIu64 " only holds the tasks of a build; change its worker job %.*s instead",
		                           job->id, SLICE_ARGS(job->definition->name));
	return job_is_build(job);
}

/* NULL: the answer says so. One that has ended is no error for who wants it to end. */
struct job *job_asked(struct machine *machine, uint64_t id, bool may_be_over, struct answer *ret_answer)
{
	struct job *job = job_find(machine, id);
	struct buffer state = BUFFER_EMPTY;
	struct buffer error = BUFFER_EMPTY;
	if (job != NULL)
		return job;
	int found = jobs_flush(machine); /* it may have ended a moment ago */
	if (found == 0)
		found = catalog_job_state(machine->catalog, id, &state, &error);
	buffer_finish(&state);
	buffer_finish(&error);
	if (found != 1)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no job %" PRIu64, id);
	else if (!may_be_over)
		*ret_answer = answer_error(ERR_CONFLICT, "job %" PRIu64 " has ended", id);
	return NULL;
}

int job_stop_failed(struct machine *machine, uint64_t id)
{
	int code = jobs_flush(machine); /* it may have failed a moment ago */
	return code != 0 ? code : catalog_failed_service_stop(machine->catalog, id);
}

/* The key stays if another job has taken the name. */
static int delete_options_key(struct machine *machine, uint64_t id)
{
	struct catalog_job_run run = {0};
	struct buffer key = BUFFER_EMPTY;
	struct catalog_key before = {0};
	int code = catalog_job_run_read(machine->catalog, id, &run);
	namespace_key_of_job(JOB_OPTIONS_KEY, slice_of(buffer_string(&run.name)), &key);
	if (code == 0 && !run.is_part && job_named(machine, buffer_slice(&run.name)) == NULL)
		code = key_stat(machine, buffer_slice(&key), &before);
	if (before.version != 0 && (code = key_remove(machine, buffer_slice(&key), &before)) == 0)
		code = changes_drop(machine);
	buffer_finish(&key);
	buffer_finish(&run.name);
	buffer_finish(&run.args);
	return code;
}

static int stop_as_asked(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	struct slice reason = to_slice(command->stop_job->reason);
	int code = project_keep_result(machine, command->stop_job->job);
	if (code != 0)
		return code;
	struct job *job = job_asked(machine, command->stop_job->job, true, ret_answer);
	if (job == NULL && ret_answer->code == 0 && reason.size == 0 && machine->version >= FEATURE_LASTING_PROBLEMS)
		return job_stop_failed(machine, command->stop_job->job);
	if (job == NULL || job->state == JOB_STOPPING || job_refuse_if_build(job, ret_answer))
		return 0;
	ret_answer->number = job->id;
	if (job->parent == 0)
		code = project_cancel_step(machine, job->definition);
	return code != 0 ? code : job_stop(machine, job, reason.size != 0 ? text_create(reason) : NULL);
}

/* A stop with a reason is a failure. The job keeps its options then, because it will probably be deployed again. */
int apply_stop_job(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	int code = stop_as_asked(machine, command, ret_answer);
	if (code != 0 || ret_answer->code != 0 || command->stop_job->reason.len != 0 ||
	    machine->version < FEATURE_OPTION_KEYS)
		return code;
	return delete_options_key(machine, command->stop_job->job);
}

/* --- reading ------------------------------------------------------------------------------------------------------- */

const struct job *machine_job(const struct machine *machine, uint64_t id)
{
	return job_find(machine, id);
}

const struct job *machine_job_named(const struct machine *machine, struct slice name)
{
	return job_named(machine, name);
}

const struct job *machine_jobs_named(const struct machine *machine)
{
	return machine->jobs_by_name;
}

/* uthash keeps the order in which they were added: of their ids, at start as later. */
const struct job *machine_jobs(const struct machine *machine)
{
	return machine->jobs;
}
