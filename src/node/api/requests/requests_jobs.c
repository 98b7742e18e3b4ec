#include "node/api/access.h"
#include "node/api/handlers.h"

#include "catalog/tables/control.h"
#include "catalog/tables/jobs/job_history.h"

#include "coordinator/state/jobs/job_builds.h"
#include "coordinator/state/jobs/jobs.h"
#include "coordinator/state/projects/projects.h"
#include "node/jobs/jobs.h"
#include "wire/actions.h"
#include "workflow/jobs/backup_jobs.h"
#include "workflow/registry/owners.h"
#include "workflow/registry/trust.h"

#include <inttypes.h>

/* Requests of jobs; to register and run what files declare is a registration (requests_change.c). */

/* The version with which a schedule goes on after its project has reverted it or failed to update it, or else `newest`.
 * A run of the newest would wait for the failed migration, and the scheduled times would be skipped as overlaps. */
static const struct definition *version_in_use(const struct node *node, const struct definition *newest)
{
	const struct job *schedule = machine_job_named(node->machine, newest->name);
	struct project_service service;
	bool stays = schedule != NULL && job_kind(schedule) == JOB_PERIODIC &&
	             (definition_owner(newest).size != 0 || schedule->definition->job->project.size != 0) &&
	             catalog_project_service_read(node->catalog, newest->name, &service) == 0 &&
	             (service.state != STEP_WAITING || service.workflow_version != 0);
	return stays ? schedule->definition : newest;
}

/* A repeat is compared with the first dispatch, so it must get the defaults that the first one got. */
static const struct definition *version_to_dispatch(const struct request *request)
{
	const Clusterd__Wire__DispatchJob *body = request->message->dispatch_job;
	const struct registry *registry = machine_registry(request->node->machine);
	const struct definition *job = registry_find(registry, slice_of(body->name), body->version);
	uint64_t version = 0;
	if (job != NULL && body->version == 0)
		job = version_in_use(request->node, job);
	if (job == NULL || body->key[0] == '\0' ||
	    catalog_job_version(request->node->catalog, slice_of(body->key), job->name, &version) != 0)
		return job;
	const struct definition *first = registry_find(registry, job->name, (uint32_t)version);
	return first != NULL && request_args_fit(request, first, body->words, body->n_words) ? first : job;
}

/* `definition` may be NULL, for a command that the state machine will refuse. */
static void propose_tasks(const struct request *request, Log__Entry *command, const struct definition *definition,
                          uint32_t count)
{
	struct buffer warnings = BUFFER_EMPTY;
	if (definition != NULL)
		plan_warn_of_misfit(request->node, definition, count, &warnings);
	if (definition != NULL && command_kind(command) == COMMAND_SCALE_JOB)
		command->scale_job->fits = plan_growth(request->node, command->scale_job->job, count, &warnings);
	request_propose_warning(request, command, buffer_slice(&warnings));
	buffer_finish(&warnings);
}

/* The job would wait, and then act on the repository or on a volume when nobody expects it any more. */
static int check_backup_job(const struct node *node, struct slice name, struct error *error)
{
	bool is_tool = slice_is(name, BACKUP_TOOL_JOB);
	if (!machine_settings(node->machine)->paused ||
	    !(is_tool || slice_is(name, BACKUP_JOB) || slice_is(name, BACKUP_SETUP_JOB)))
		return 0;
	return error_set(error, ERR_CONFLICT,
	                 "the cluster is paused, so it cannot start the job %.*s; run `clusterctl setting set paused false`%s",
	                 SLICE_ARGS(name), is_tool ? ", or pass --repository and --password-file" : "");
}

void request_dispatch_job(const struct request *request)
{
	const Clusterd__Wire__DispatchJob *body = request->message->dispatch_job;
	const struct definition *job = version_to_dispatch(request);
	struct error error = {0};
	struct buffer args = BUFFER_EMPTY;
	if (job == NULL) {
		request_unknown(request, "job", slice_of(body->name), body->version);
	} else if (job->kind != DEFINITION_JOB) {
		request_refuse(request, ERR_NOT_FOUND, "%s is a %s; only a job can be dispatched", body->name,
		               definition_kind_name(job->kind));
	} else if (check_backup_job(request->node, job->name, &error) != 0 ||
	           placing_check(request->node, job, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else if (request_args(request, job, body->key, body->words, body->n_words, &args, NULL)) {
		Log__Entry command = ENTRY_DISPATCH_JOB();
		command.dispatch_job->name = to_bytes(job->name);
		command.dispatch_job->version = job->version;
		command.dispatch_job->key = bytes_of(body->key);
		command.dispatch_job->args = to_bytes(buffer_slice(&args));
		propose_tasks(request, &command, job, job->job->count);
	}
	buffer_finish(&args);
}

/* 0: gossip knows nobody of that name here and now. Then the state machine says so: who has asked twice, for the connection was lost, gets
 * one answer, and what was refused is not done after all when the first question arrives. */
static uint64_t member_named(const struct request *request, const char *name)
{
	struct gossip_member member;
	return cluster_find(request->node, name, &member) ? member.id : 0;
}

static bool may_be_name(const struct request *request, const char *name)
{
	bool may = strlen(name) <= GOSSIP_NAME_MAX;
	if (!may)
		request_refuse(request, ERR_NOT_FOUND, "there is no member %.*s…", GOSSIP_NAME_MAX, name);
	return may;
}

void request_set_eligible(const struct request *request)
{
	const Clusterd__Wire__SetEligible *body = request->message->set_eligible;
	Log__Entry command = ENTRY_ELIGIBLE();
	if (!may_be_name(request, body->member))
		return;
	command.eligible->node = member_named(request, body->member);
	command.eligible->member = bytes_of(command.eligible->node == 0 ? body->member : "");
	command.eligible->eligible = body->eligible != 0;
	request_propose(request, &command);
}

void request_drain_node(const struct request *request)
{
	const Clusterd__Wire__DrainNode *body = request->message->drain_node;
	Log__Entry command = ENTRY_DRAIN();
	if (!may_be_name(request, body->member))
		return;
	if (body->within_ms > DRAIN_WITHIN_MAX) {
		request_refuse(request, ERR_LIMIT, "drain deadline must be at most %lld ms, not %" PRIu64,
		               DRAIN_WITHIN_MAX, body->within_ms);
		return;
	}
	command.drain->node = member_named(request, body->member);
	command.drain->member = bytes_of(command.drain->node == 0 ? body->member : "");
	command.drain->state = body->cancel ? DRAIN_NONE : DRAIN_UNDER_WAY;
	command.drain->within_ms = (msec)body->within_ms;
	command.drain->force = body->force != 0;
	command.drain->awaits_people = body->awaits_people;
	request_propose(request, &command);
}

void request_scale_job(const struct request *request)
{
	const Clusterd__Wire__ScaleJob *body = request->message->scale_job;
	const struct job *job = machine_job(request->node->machine, body->job);
	Log__Entry command = ENTRY_SCALE_JOB(.job = body->job, .count = body->count);
	struct error error = {0};
	if (body->count > JOB_COUNT_MAX)
		request_refuse(request, ERR_LIMIT, "a job can have at most %u tasks, not %u", JOB_COUNT_MAX,
		               body->count);
	else if (job != NULL && task_order_check(job->definition->job, body->count, &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else
		propose_tasks(request, &command, job != NULL ? job->definition : NULL, body->count);
}

static void correct_build(const struct request *request, enum job_action action)
{
	const Clusterd__Wire__RolloutJob *body = request->message->rollout_job;
	Log__Entry command = ENTRY_JOB_CONTROL(.action = action, .job = body->job, .build = body->version,
	                                       .text = bytes_of(body->env));
	const struct job *job = machine_job(request->node->machine, body->job);
	const struct definition *build = job != NULL ? registry_find(machine_registry(request->node->machine),
	                                                             job->definition->name, body->version)
	                                             : NULL;
	/* Variables decide which code runs, and any node may give the work of `admin` more rights than that of a writer. */
	if (request_registrar(request) == REGISTRAR_WRITER && build != NULL && trust_settings(build) != NULL &&
	    trust_settings(build)->registrar != REGISTRAR_WRITER)
		request_refuse(request, ERR_DENIED,
		               "permission denied: build %u runs with the rights of a definition by `admin`, so only "
		               "`admin` can correct its environment; deploy a new build instead",
		               build->version);
	else if (command.job_control->text.len > BUILD_ENV_MAX)
		request_refuse(request, ERR_LIMIT, "the corrections of a build can have at most %d bytes", BUILD_ENV_MAX);
	else
		request_propose(request, &command);
}

void request_rollout_job(const struct request *request)
{
	const Clusterd__Wire__RolloutJob *body = request->message->rollout_job;
	Log__Entry command = ENTRY_ROLLOUT(.job = body->job, .version = body->version);
	const struct request_action *action = request_action_of(request->message);
	struct error error;
	if (action == NULL) {
		request_refuse(request, ERR_INVALID, "unknown rollout action %u", body->action);
	} else if (body->action == ROLLOUT_ON_WIRE(CORRECT)) {
		correct_build(request, (enum job_action)action->logged);
	} else if (body->action == ROLLOUT_ON_WIRE(REBALANCE) && placing_check_rebalance(request->node, body->job, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else {
		command.rollout->action = (enum rollout_action)action->logged;
		request_propose(request, &command);
	}
}

void request_task_ready(const struct request *request)
{
	uint64_t id = request->message->task_ready->allocation;
	const Log__AllocationChange change = LOG_ALLOCATION_CHANGE(.id = id, .event = ALLOCATION_EVENT_REGISTERED);
	Log__Entry command = ENTRY_ALLOCATIONS();
	if (machine_allocation(request->node->machine, id) == NULL) {
		request_refuse(request, ERR_NOT_FOUND, "there is no running allocation %" PRIu64, id);
		return;
	}
	command.allocations->changes = LOG_ONE(&change);
	command.allocations->n_changes = 1;
	request_propose(request, &command);
}

void request_stop_job(const struct request *request)
{
	Log__Entry command = ENTRY_STOP_JOB();
	command.stop_job->job = request->message->stop_job->job;
	request_propose(request, &command);
}

/* Starts or retries a job, and warns if the version that it had, or the one that is asked for, fits nowhere. */
static void propose_start(const struct request *request, Log__Entry *command)
{
	const Clusterd__Wire__StartJob *body = request->message->start_job;
	const Log__JobControl *control = command->job_control;
	struct node *node = request->node;
	struct catalog_job_outcome newest = {.id = control->job};
	struct catalog_job_run last = {0};
	const struct definition *definition = NULL;
	if ((newest.id != 0 || catalog_job_newest(node->catalog, to_slice(control->job_name), &newest) == 0) &&
	    catalog_job_run_read(node->catalog, newest.id, &last) == 0) {
		uint32_t version = body->latest ? 0 : body->retry || body->version == 0 ? last.version : body->version;
		definition = registry_find(machine_registry(node->machine),
		                           last.version != 0 ? buffer_slice(&last.name) : to_slice(control->job_name),
		                           version);
	}
	bool is_job = definition != NULL && definition->kind == DEFINITION_JOB;
	bool needs_program = is_job && control->action == JOB_ACTION_RETRY && definition->job->program.path.size != 0;
	if (!needs_program || request_program_ready(request, definition->job->program.hash, definition->job->program.size))
		propose_tasks(request, command, is_job ? definition : NULL, is_job ? definition->job->count : 0);
	buffer_finish(&last.args);
	buffer_finish(&last.name);
}

void request_start_job(const struct request *request)
{
	const Clusterd__Wire__StartJob *body = request->message->start_job;
	Log__Entry command = ENTRY_JOB_CONTROL();
	struct slice name = slice_of(body->job);
	long long id = 0;
	if (json_integer(name, 1, INT64_MAX, &id) == 0)
		name = SLICE("");
	*command.job_control = LOG_JOB_CONTROL(.action = request_action_of(request->message)->logged,
	                                       .job = (uint64_t)id, .job_name = to_bytes(name), .build = body->version,
	                                       .text = bytes_of(body->settings));
	bool is_retry = command.job_control->action == JOB_ACTION_RETRY;
	command.job_control->task = is_retry && request_person(request) != NULL;
	command.job_control->registrar = body->settings[0] != '\0' ? request_registrar(request) : 0;
	if (body->settings[0] != '\0' && (!is_retry || strlen(body->settings) > PERSONAL_SETTINGS_MAX))
		request_refuse(request, ERR_INVALID, "only a retry of the same version takes new settings, of at most %u bytes",
		               PERSONAL_SETTINGS_MAX);
	else if (id == 0 && registry_find(machine_registry(request->node->machine), name, 0) == NULL)
		request_unknown(request, "job", name, 0);
	else
		propose_start(request, &command);
}

void request_prune_job(const struct request *request)
{
	const Clusterd__Wire__PruneJob *body = request->message->prune_job;
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_PRUNE, .job_name = bytes_of(body->name),
	                                       .task = body->keep);
	if (body->keep == 0)
		request_refuse(request, ERR_INVALID, "at least one version must be kept");
	else if (registry_find(machine_registry(request->node->machine), slice_of(body->name), 0) == NULL)
		request_unknown(request, "job", slice_of(body->name), 0);
	else
		request_propose(request, &command);
}

void plan_answer(const struct request *request, const struct registration *registration, struct slice warnings)
{
	struct buffer text = BUFFER_EMPTY;
	struct error error = {0};
	int code = plan_print(request->node, registration, warnings, &text, &error);
	if (code != 0)
		request_refuse(request, code, "%s", error.text);
	else
		respond_names(request, buffer_slice(&text));
	buffer_finish(&text);
}

void request_explain_job(const struct request *request)
{
	struct buffer text = BUFFER_EMPTY;
	if (!request_sees_values(request)) {
		person_explain_job(request, request->message->explain_job->job);
		return;
	}
	struct buffer advised = BUFFER_EMPTY;
	plan_explain(request->node, request->message->explain_job->job, &text);
	namespace_advise(slice_of(request->message->namespace_name), buffer_slice(&text), &advised);
	respond_names(request, buffer_slice(&advised));
	buffer_finish(&advised);
	buffer_finish(&text);
}

/* --- waiting for one ------------------------------------------------------------------------------------------------ */

static void answer_all(struct node *node, const struct effect *effect, uint64_t which)
{
	struct waiter waiter;
	while (!node->failed && waiters_take(node->waiters, WAIT_JOB, effect->job, which, &waiter)) {
		node_request_commit(node); /* who waited may look into the file next */
		node->api->after_commit = true;
		respond_finished(node, &waiter, effect->job, effect->state, SLICE(""), false,
		                 effect->error != NULL ? text_slice(effect->error) : SLICE(""));
		node->api->after_commit = false;
	}
}

void jobs_changed(struct node *node, const struct effect *effect)
{
	bool runs = slice_is(slice_of(effect->state), job_state_names[JOB_RUNNING]);
	bool waits = slice_is(slice_of(effect->state), job_state_names[JOB_PENDING]) ||
	             slice_is(slice_of(effect->state), job_state_names[JOB_STOPPING]);
	if (waiters_count(node->waiters) == 0 || waits || (runs && group_awaits_room(machine_job(node->machine, effect->job))))
		return;
	answer_all(node, effect, 1);
	if (!runs)
		answer_all(node, effect, 0);
}

void await_job(const struct request *request, uint64_t id, bool running)
{
	struct node *node = request->node;
	const struct job *job = machine_job(node->machine, id);
	struct waiter self = {WAIT_JOB, id, 0, request->connection, request->stream, 0, NULL, 0};
	struct buffer state = BUFFER_EMPTY;
	struct buffer error = BUFFER_EMPTY;
	if (job != NULL && !(running && job->state == JOB_RUNNING && !group_awaits_room(job))) {
		request_wait(request, WAIT_JOB, id, running ? 1 : 0, 0);
		return;
	}
	if (!request_settled(request)) /* it may have ended a moment ago */
		return;
	int found = job != NULL ? 1 : catalog_job_state(node->catalog, id, &state, &error);
	if (job != NULL)
		respond_finished(node, &self, id, job_state_names[job->state], SLICE(""), false, SLICE(""));
	else if (found == 1)
		respond_finished(node, &self, id, buffer_string(&state), SLICE(""), false, buffer_slice(&error));
	else if (found == 0)
		request_refuse(request, ERR_NOT_FOUND, "there is no job with the id %" PRIu64, id);
	else
		request_catalog_fails(request);
	buffer_finish(&state);
	buffer_finish(&error);
}

void request_await_job(const struct request *request)
{
	await_job(request, request->message->await_job->job, request->message->await_job->running != 0);
}
