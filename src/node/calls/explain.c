/* Explains why the open calls of an instance are waiting. Only the leader can, because the reasons come from its
 * dispatcher and its view of the nodes. */
#include "node/calls/internal.h"

#include "base/json_writer.h"
#include "base/table.h"
#include "base/utf8.h"
#include "coordinator/limit_value.h"
#include "coordinator/state/instances/call_limits.h"
#include "coordinator/state/jobs/jobs.h"

#include <inttypes.h>
#include <stdio.h>

#define EXPLAINED_MAX 10000     /* calls in one response */
#define EXPLAINED_ROWS_MAX 1000 /* jobs in one response, and queues */
#define JOB_REASONS_MAX 400     /* bytes for each of them */

/* Returns false unless a node would take the process if it had no sandbox or image. */
static bool explain_isolation(const struct node *node, const struct definition *process, struct buffer *message)
{
	bool image = process->settings.isolation.image.name.size != 0;
	const struct site *site;
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		if (!site->reported || !dispatch_site_matches(&site->on, process) ||
		    dispatch_site_suits(&site->on, process))
			continue;
		buffer_format(message,
		              "no %snode can run %s: install %s and send the daemon SIGHUP; the log of %s has details",
		              process->settings.on_count > 0 ? "matching " : "", image ? "images" : "sandboxes",
		              image ? "skopeo and bubblewrap 0.11" : "bubblewrap",
		              site->name != NULL ? site->name : "each node");
		return true;
	}
	return false;
}

static const char *explain_no_place(const struct node *node, const struct call *call, struct buffer *message)
{
	const struct definition *process = call->process;
	const struct process_settings *settings = &process->settings;
	const char *secrets = secrets_explain_call(node, call, message);
	if (secrets != NULL)
		return secrets;
	if (settings->exec_count == 0 && settings->pool_count == 0) {
		buffer_format(message, "no worker serves %.*s", SLICE_ARGS(process->name));
		const struct definition *newest = registry_find(machine_registry(node->machine), process->name, 0);
		if (newest != NULL && newest->declared && definition_version(newest) != definition_version(process))
			buffer_format(message,
			              " in version %u, which is not the newest; a worker must accept the parameters of "
			              "that version, so give new ones a default and keep the old ones",
			              definition_version(process));
		return "no_worker";
	}
	if (explain_isolation(node, process, message))
		return "no_sandbox";
	if (settings->on_count == 0)
		buffer_append_string(message, "no node is available");
	else
		buffer_format(message, "no node matches the tag%s ", settings->on_count > 1 ? "s" : "");
	for (uint32_t i = 0; i < settings->on_count; i++)
		buffer_format(message, "%s%.*s", i > 0 ? ", " : "", SLICE_ARGS(settings->on[i]));
	return "no_node";
}

const char *explain_unserved(const struct node *node, const struct call *call, struct buffer *message)
{
	const char *build = builds_explain(node, call, message);
	return build != NULL ? build : explain_no_place(node, call, message);
}

static void explain_limit_by(const struct process_settings *settings, struct buffer *message)
{
	if (settings->limit_by.size != 0)
		buffer_format(message, " for this %.*s", SLICE_ARGS(settings->limit_by));
}

static const char *explain_hold(const struct call *call, struct buffer *message)
{
	buffer_append_string(message, code_call_awaits_answer(call) || code_run_is_unwanted(call)
	                                      ? "waiting for the function to handle an event or its cancellation"
	                                      : "waiting for cancelled steps to stop before the cleanup begins");
	return "stopping";
}

/* Returns false if neither the call's instance nor its process is paused. */
static bool explain_pause(const struct node *node, const struct call *call, struct buffer *message)
{
	bool by_process = process_is_paused(node->machine, call->process);
	if (call->owner->paused)
		buffer_format(message, "the workflow is paused%s", by_process ? ", and " : "");
	if (by_process)
		buffer_format(message, "the process %.*s is paused", SLICE_ARGS(call->process->name));
	return call->owner->paused || by_process;
}

static enum dispatch_obstacle queue_obstacle(const struct node *node, const struct call *call)
{
	if (process_is_scheduled(&call->process->settings))
		return dispatch_queue_obstacle(node->calls->dispatch, call->process, admissions_group(call));
	const struct build *build = call_build(node->machine, call);
	return dispatch_queue_obstacle(node->calls->dispatch, call->process, build != NULL ? build->definition : NULL);
}

/* Whether the call's build has no task only because none is needed. */
static bool is_scaled_to_zero(const struct node *node, const struct call *call)
{
	const struct build *build = call_build(node->machine, call);
	if (build == NULL || build_worker_job(node->machine, build) == NULL ||
	    build_is_failing(node, build->definition))
		return false;
	const struct job *child = build_child_job(node->machine, build);
	struct buffer message = BUFFER_EMPTY;
	bool is_idle = (child == NULL || child->count == 0) &&
	               secrets_obstacle(node, build->definition->job->secrets, node->id, &message) == NULL;
	buffer_finish(&message);
	return is_idle;
}

bool explain_prefers_limit(const struct node *node, const struct call *call, const char *reason)
{
	return strcmp(reason, "capacity") == 0 || (strcmp(reason, "no_worker") == 0 && is_scaled_to_zero(node, call));
}

static enum dispatch_obstacle call_obstacle(const struct node *node, const struct call *call)
{
	msec now = node->host->clock.now(node->context);
	struct run_limits run;
	bool deferred = call_is_deferred(call);
	enum dispatch_obstacle place = deferred ? queue_obstacle(node, call)
	                                        : dispatch_obstacle(node->calls->dispatch, now, call->owner->id,
	                                                            call->ref);
	if (!(place == OBSTACLE_CAPACITY && deferred) && !(place == OBSTACLE_NO_PLACE && is_scaled_to_zero(node, call)))
		return place;
	const struct process_settings *settings = &machine_limiting_version(node->machine, call->process)->settings;
	bool is_run = call_run_limits(call, &run);
	uint64_t value = deferred ? call->entry.lane
	                 : is_run ? run.value
	                          : limit_value(settings, text_slice(call->args));
	enum dispatch_obstacle limit = dispatch_limit_obstacle(node->calls->dispatch, now, call->process,
	                                                       is_run ? &run : NULL, value);
	return limit != OBSTACLE_NONE ? limit : place;
}

/* With `for_queue`, it leaves out what holds only for this call or its lane. */
static const char *explain_dispatch(const struct node *node, const struct call *call, bool for_queue,
                                    struct buffer *message)
{
	const struct process_settings *settings = &machine_limiting_version(node->machine, call->process)->settings;
	struct run_limits run;
	if (call_run_limits(call, &run))
		settings = &run.settings;
	enum dispatch_obstacle obstacle = for_queue ? queue_obstacle(node, call) : call_obstacle(node, call);
	if (obstacle == OBSTACLE_NONE)
		return NULL;
	const struct orphan *orphan = orphan_find(node, call->owner->id, call->ref);
	if (!for_queue && orphan != NULL && orphan->list != &node->calls->sites.refused) {
		buffer_format(message, "lost contact with %s; waiting for it to return",
		              call->node != NULL ? call->node->data : "its node");
		return "unreachable";
	}
	if (explain_pause(node, call, message))
		return "paused";
	if (!for_queue && stops_hold_retry(node, call)) {
		buffer_append_string(message, "exit_when_stuck (exitWhenStuck) holds the retry: waiting for the last "
		                              "attempt to end, or for its worker to exit");
		return "stopping";
	}
	if (for_queue ? code_call_awaits_answer(call) : stops_hold(node, call))
		return explain_hold(call, message);
	if (result_room_is_short(node)) {
		buffer_append_string(message, "steps are paused until the leader's disk has more space");
		return "paused";
	}
	if (machine_settings(node->machine)->paused) {
		buffer_append_string(message, "the cluster is paused (setting paused)");
		return "paused";
	}
	if (!for_queue && lookups_have(node, call)) {
		buffer_append_string(message, "looking for a result to reuse, and checking its files");
		return "dispatching";
	}
	bool lacks_worker = obstacle == OBSTACLE_NO_PLACE ||
	                    (!for_queue && trial_is_open(node, call->owner->id, TRIAL_REF_MOVE));
	const char *build = lacks_worker ? builds_explain(node, call, message) : NULL;
	if (build != NULL)
		return build;
	switch (obstacle) {
	case OBSTACLE_NO_PLACE:
		return explain_no_place(node, call, message);
	case OBSTACLE_CONCURRENCY:
		buffer_format(message, "concurrency limit of %u reached", settings->concurrency);
		explain_limit_by(settings, message);
		return "concurrency";
	case OBSTACLE_RATE:
		buffer_format(message, "rate limit of %u per %.10g s reached", settings->rate_count,
		              (double)settings->rate_period / 1000);
		explain_limit_by(settings, message);
		return "rate";
	case OBSTACLE_CAPACITY:
		buffer_append_string(message, process_is_scheduled(&call->process->settings)
		                                      ? "waiting for room"
		                                      : "no free slot on the nodes or workers that can run it");
		if (call->crashes > 0)
			buffer_format(message, "; its last worker crashed, so it needs one that runs %s",
			              call_runs_alone(call) ? "nothing else" : "no other call from a crash");
		return "capacity";
	default:
		buffer_append_string(message, "about to be dispatched");
		return "dispatching";
	}
}

static long long seconds_until(const struct node *node, msec time)
{
	msec left = time - node_time(node);
	return left > 0 ? (left + 999) / 1000 : 0;
}

/* Returns the reason's code, or NULL if the call is running. */
static const char *explain_call(const struct node *node, const struct call *call, struct buffer *message)
{
	const char *obstacle = ref_is_activation(call->ref) ? code_obstacle(call, message) : NULL;
	if (obstacle != NULL)
		return obstacle;
	if (call->kind == INSTANCE_CALL_CHILD) {
		buffer_format(message, "waiting for the child workflow %.*s", SLICE_ARGS(call->name));
		return "child";
	}
	if (call->kind == INSTANCE_CALL_AWAIT) {
		buffer_append_string(message, "waiting for another workflow to finish");
		return "child";
	}
	if (call->kind == INSTANCE_CALL_ASK) {
		buffer_format(message, "waiting for the reply to request %" PRIu64 ", \"%.*s\"", call->attempt,
		              SLICE_ARGS(call->name));
		return "reply";
	}
	if (call->kind == INSTANCE_CALL_SLEEP) {
		buffer_format(message, "sleeping for another %lld s", seconds_until(node, call->due_ms));
		return "sleep";
	}
	if (call->kind == INSTANCE_CALL_SIGNAL && call->name.size == 0) {
		buffer_format(message, "waiting for one of the signals %.*s", SLICE_ARGS(text_slice(call->args)));
		return "signal";
	}
	if (call->kind == INSTANCE_CALL_SIGNAL) {
		buffer_format(message, "waiting for the signal \"%.*s\"", SLICE_ARGS(call->name));
		if (!slice_is(text_slice(call->args), "null"))
			buffer_format(message, " with the key %.*s", SLICE_ARGS(text_slice(call->args)));
		return "signal";
	}
	if (call->state == CALL_BACKOFF) {
		buffer_format(message, "backoff after attempt %u failed; retrying in %lld s",
		              attempt_number(call->attempt), seconds_until(node, call->due_ms));
		return "backoff";
	}
	if (!lookups_have(node, call) && transfers_explain(node, call, message))
		return "transfer";
	const struct job *job = machine_job_of(node->machine, call);
	if (job == NULL)
		return explain_dispatch(node, call, false, message);
	if (job->live == 0 && explain_pause(node, call, message))
		return "paused";
	if (call->state == CALL_RUNNING && call->started_ms != 0)
		return NULL;
	if (job->live == 0 && stops_hold(node, call))
		return explain_hold(call, message);
	const char *secrets = secrets_explain_call(node, call, message);
	if (secrets != NULL)
		return secrets;
	buffer_format(message, "job %" PRIu64 " has not started", job->id);
	return "job";
}

const char *explain_job_of(const struct node *node, const struct call *call, job_explainer *explain_job,
                           struct buffer *message)
{
	struct buffer why = BUFFER_EMPTY;
	const struct job *job = machine_job_of(node->machine, call);
	if (job == NULL && (job = admissions_job_ahead(node, call)) != NULL)
		buffer_format(message, ", behind job %" PRIu64, job->id);
	const char *cause = job != NULL ? explain_job(node, job, &why) : NULL;
	if (why.size != 0)
		buffer_format(message, ": %.*s", SLICE_ARGS(utf8_cut(buffer_slice(&why), JOB_REASONS_MAX)));
	buffer_finish(&why);
	return cause;
}

const char *explain_queue(const struct node *node, const struct call *call)
{
	struct buffer message = BUFFER_EMPTY;
	const char *reason = ref_is_activation(call->ref) ? code_obstacle(call, &message) : NULL;
	if (reason == NULL)
		reason = call->state == CALL_BACKOFF ? "backoff" : explain_dispatch(node, call, true, &message);
	buffer_finish(&message);
	return reason;
}

/* A call that has no job yet waits for whatever the job ahead of it waits for. */
bool explain_matches(const struct node *node, const struct call *call, const char *reason,
                     const struct waiting_request *request)
{
	const struct job *job = NULL;
	if (strcmp(reason, "capacity") == 0)
		job = admissions_job_ahead(node, call);
	else if (strcmp(reason, "job") == 0 && strcmp(request->reason, "job") != 0)
		job = machine_job_of(node->machine, call);
	const char *cause = job != NULL ? request->explain_job(node, job, NULL) : NULL;
	return strcmp(cause != NULL ? cause : reason, request->reason) == 0;
}

bool node_calls_wait_for(const struct node *node, const struct running *running, const struct waiting_request *request)
{
	struct buffer message = BUFFER_EMPTY;
	bool found = false;
	for (const struct call *call = running->calls; call != NULL && !found; call = call->next) {
		buffer_clear(&message);
		bool is_open_step = call->kind == INSTANCE_CALL_PROCESS && call->state < CALL_DONE;
		const char *own = is_open_step ? explain_call(node, call, &message) : NULL;
		found = own != NULL && explain_matches(node, call, own, request);
	}
	buffer_finish(&message);
	return found;
}

void node_calls_explain(const struct node *node, const struct running *running, job_explainer *explain_job,
                        struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct buffer message = BUFFER_EMPTY;
	size_t count = 0;
	json_begin_object(&json, NULL);
	json_begin_array(&json, "calls");
	for (const struct call *call = running->calls; call != NULL && count < EXPLAINED_MAX; call = call->next) {
		buffer_clear(&message);
		const char *reason = call->state < CALL_DONE ? explain_call(node, call, &message) : NULL;
		if (reason == NULL)
			continue;
		json_begin_object(&json, NULL);
		json_write_uint(&json, "ref", ref_is_activation(call->ref) ? 0 : call->ref);
		json_write_slice(&json, "process", call->name);
		json_write_string(&json, "reason", reason);
		bool lacks_room = strcmp(reason, "job") == 0 || strcmp(reason, "capacity") == 0;
		const char *cause = lacks_room ? explain_job_of(node, call, explain_job, &message) : NULL;
		if (cause != NULL)
			json_write_string(&json, "cause", cause);
		json_write_slice(&json, "message", buffer_slice(&message));
		json_end_object(&json);
		count++;
	}
	json_end_array(&json);
	json_end_object(&json);
	buffer_finish(&message);
}

/* --- the whole workload --- */

static void write_reason(struct json_writer *json, uint64_t id, struct buffer *message)
{
	char name[24];
	snprintf(name, sizeof name, "%" PRIu64, id);
	json_write_slice(json, name, utf8_cut(buffer_slice(message), JOB_REASONS_MAX));
}

/* The first waiting call of a queue speaks for all. `seen` has the queues that are done. */
static void explain_as_sample(const struct node *node, const struct call *call, job_explainer *explain_job,
                              struct table *seen, struct json_writer *json)
{
	const struct call_queue *queue = call != NULL && call->state < CALL_DONE ? call->entry.queue : NULL;
	if (queue == NULL || queue->state == CALLS_ACTIVE || seen->count == EXPLAINED_ROWS_MAX ||
	    table_get(seen, queue->id, 0) != 0)
		return;
	struct buffer message = BUFFER_EMPTY;
	const char *reason = explain_call(node, call, &message);
	if (reason != NULL) {
		if (strcmp(reason, "capacity") == 0)
			explain_job_of(node, call, explain_job, &message);
		write_reason(json, queue->id, &message);
		table_put(seen, queue->id, 1);
	}
	buffer_finish(&message);
}

static void explain_queues(struct node *node, job_explainer *explain_job, struct json_writer *json)
{
	struct table seen = {0};
	for (const struct running *running = machine_loaded(node->machine); running != NULL;
	     running = running->hh.next) {
		for (const struct call *call = running->calls; call != NULL; call = call->next)
			explain_as_sample(node, call, explain_job, &seen, json);
	}
	const struct call_queue *queue = machine_call_queues(node->machine);
	for (; queue != NULL && !node->failed && seen.count < EXPLAINED_ROWS_MAX; queue = queue->hh.next) {
		if (queue->state != CALLS_ACTIVE && queue->calls > queue->offered &&
		    table_get(&seen, queue->id, 0) == 0)
			explain_as_sample(node, deferred_sample(node, queue), explain_job, &seen, json);
	}
	table_finish(&seen);
}

void node_explain_workload(struct node *node, job_explainer *explain_job, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct buffer message = BUFFER_EMPTY;
	size_t count = 0;
	json_begin_object(&json, NULL);
	json_begin_object(&json, "queues");
	if (call_index_is_complete(node->machine) && node_calls_catch_up(node))
		explain_queues(node, explain_job, &json);
	json_end_object(&json);
	json_begin_object(&json, "jobs");
	for (const struct job *job = machine_jobs(node->machine); job != NULL && count < EXPLAINED_ROWS_MAX;
	     job = job->hh.next) {
		if (job->next_task >= job->count && job->waiting == NULL)
			continue;
		buffer_clear(&message);
		explain_job(node, job, &message);
		write_reason(&json, job->id, &message);
		count++;
	}
	json_end_object(&json);
	json_end_object(&json);
	buffer_finish(&message);
}
