/* Requests that start and control workflow instances. Values are checked here, on the leader, before a command is
 * proposed, so the state machine only sees valid ones. */
#include "node/api/access.h"
#include "coordinator/state/instances/reuse.h"
#include "node/api/handlers.h"
#include "node/api/request_checks.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/utf8.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/instances/call_queues.h"
#include "coordinator/state/instances/cleanup.h"
#include "coordinator/state/instances/signals.h"
#include "node/replication/replication.h"
#include "records/labels.h"
#include "records/value_types.h"
#include "records/version.h"
#include "wire/actions.h"
#include "wire/start.h"
#include "workflow/code/members.h"
#include "workflow/code/signature.h"
#include "workflow/code/start_rules.h"

#include <inttypes.h>

#define PRIORITY_MAX 1000
#define DELAY_MAX_MS (UINT64_C(100) * 365 * 24 * 3600 * 1000) /* 100 years */
#define TIME_MIN_MS UINT64_C(100000000000)                    /* 1973; a lower number is a time in seconds */

/* Loads an unfinished instance, or NULL. Returns false if the node has failed. Call machine_trim when done with it. */
static bool load_instance(struct node *node, uint64_t id, struct running **ret_running)
{
	struct error error = {0};
	if (machine_load(node->machine, id, ret_running, &error) == 0)
		return true;
	node_fail(node, &error);
	return false;
}

/* Appends the signal's key and value as the log carries them. False: the request was refused, or waits for files. */
static bool accept_signal(const struct request *request, const struct definition *workflow, const char *name,
                          const char *key, struct slice value, struct buffer *out_key, struct buffer *out_value)
{
	struct error error = {0};
	if (signal_accept(request->node->machine, workflow, slice_of(name), slice_of(key), value, out_key, out_value,
	                  &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
		return false;
	}
	return request_value_ready(request, signal_find(workflow, slice_of(name))->type, buffer_slice(out_value));
}

/* --- starting --- */

/* The instance that has the key of a start. */
struct holder {
	const struct definition *workflow; /* NULL: there is none, or it does not matter */
	bool finished;                     /* or so nearly that a new instance can take its key */
};

static bool is_ending(struct node *node, uint64_t id, const char *signal)
{
	struct running *running = NULL;
	bool ending = load_instance(node, id, &running) && running != NULL &&
	              running_is_ending(node->machine, running, slice_of(signal));
	machine_trim(node->machine);
	return ending;
}

/* It matters only if it can have another version than `workflow`. A failure of the catalog recurs in apply. */
static struct holder find_holder(const struct request *request, const struct definition *workflow)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct catalog *catalog = request->node->catalog;
	struct catalog_instance row;
	uint64_t id;
	if (body->key[0] == '\0' || (workflow->version == 1 && body->version == 0) ||
	    catalog_instance_by_key(catalog, slice_of(body->key), workflow->name, &id) != 0 ||
	    catalog_instance_read(catalog, id, &row) != 0)
		return (struct holder){0};
	const struct definition *held = registry_find(machine_registry(request->node->machine), row.process,
	                                              row.version);
	return (struct holder){held, row.finished_ms != 0 || is_ending(request->node, id, body->signal)};
}

/* The signal goes into the log as it was sent, because apply reads it for the version that gets it. */
static bool add_signal(const struct request *request, const struct definition *receiver, Log__Entry *command)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct buffer key = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	command->start->signal = bytes_of(body->signal);
	command->start->signal_key = bytes_of(body->signal_key);
	command->start->signal_value = body->signal_value;
	command->start->signal_types = body->signal_types;
	bool accepted = accept_signal(request, receiver, body->signal, body->signal_key,
	                              to_slice(command->start->signal_value), &key, &value);
	buffer_finish(&key);
	buffer_finish(&value);
	return accepted;
}

/* Proposes the command with the options of the request. */
static void propose_with_options(const struct request *request, const struct definition *workflow, Log__Entry *command,
                                 struct buffer *warning)
{
	const Clusterd__Wire__Start *body = request->message->start;
	command->start->process = to_bytes(workflow->name);
	command->start->version = workflow->version;
	command->start->key = bytes_of(body->key);
	command->start->priority = body->priority;
	command->start->queue = bytes_of(body->queue);
	command->start->labels = bytes_of(body->labels);
	command->start->deadline_ms = (msec)body->deadline_ms;
	command->start->release_files = body->release_files;
	command->start->expires = body->expires;
	command->start->at_ms = (msec)body->at_ms;
	command->start->delay_ms = (msec)body->delay_ms;
	command->start->debounce_ms = (msec)body->debounce_ms;
	command->start->debounce_max_ms = (msec)(body->debounce_max_ms != 0 ? body->debounce_max_ms
	                                                                    : DEBOUNCES_BY_DEFAULT * body->debounce_ms);
	node_calls_start_warning(request->node, workflow, warning);
	struct buffer reuse = BUFFER_EMPTY;
	struct error error;
	int code = reuse_options_write(
		machine_registry(request->node->machine), workflow,
		(struct reuse_request){body->resume, body->no_cache, body->rerun, body->keep_failed, body->keep_going},
		&reuse, warning, &error);
	command->start->reuse = to_bytes(buffer_slice(&reuse));
	command->start->warning = to_bytes(buffer_slice(warning));
	if (code == 0)
		request_propose(request, command);
	else
		request_refuse(request, code, "%s", error.text);
	buffer_finish(&reuse);
}

static void propose_start(const struct request *request, const struct definition *workflow)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct buffer args = BUFFER_EMPTY;
	struct buffer warning = BUFFER_EMPTY;
	Log__Entry command = ENTRY_START();
	bool signals = body->signal[0] != '\0';
	struct holder holder = find_holder(request, workflow);
	command.start->reuse_key = body->reuse_key || signals;
	bool repeats = holder.workflow != NULL && body->debounce_ms == 0 &&
	               !(holder.finished && command.start->reuse_key);
	/* A repeat is compared with the first start, so it must get the defaults that the first start got. */
	if (repeats && !signals && holder.workflow != workflow &&
	    request_args_fit(request, holder.workflow, body->words, body->n_words)) {
		workflow = holder.workflow;
		command.start->reuse_key = false;
	}
	if (request_args(request, workflow, body->key, body->words, body->n_words, &args, &warning) &&
	    (!signals || add_signal(request, repeats ? holder.workflow : workflow, &command))) {
		command.start->args = to_bytes(buffer_slice(&args));
		command.start->args_types = body->args_types;
		propose_with_options(request, workflow, &command, &warning);
	}
	buffer_finish(&warning);
	buffer_finish(&args);
}

/* Appends an item of `start_many` as the log carries it. `scope` is NULL unless the token has one. */
static int accept_item(const struct request *request, const struct definition *workflow, const struct credential *scope,
                       struct slice item, struct json_writer *out, struct error *error)
{
	static const char *const names[] = {"args", "key", "args_types", NULL};
	const Clusterd__Wire__Start *body = request->message->start;
	struct slice members[3];
	struct slice key = SLICE("");
	struct arena arena = {0};
	struct buffer args = BUFFER_EMPTY;
	int code = members_read(item, names, members, error);
	if (code == 0)
		code = member_text(&arena, "key", members[1], &key, error);
	key = name_with_prefix(&arena, request_prefix(request, (char[NAME_PREFIX_SIZE]){0}), key);
	key.data = arena_string(&arena, key);
	if (code == 0 && !namespace_sees_text(request->node, request->message->namespace_name, key) && key.size != 0)
		code = error_set(error, ERR_INVALID, FOREIGN_TEXT, SLICE_ARGS(name_prefix(key)));
	if (code == 0 &&
	    (strlen(key.data) != key.size || (key.size == 0 && (body->reuse_key || body->debounce_ms != 0))))
		code = error_set(error, ERR_INVALID, "it needs a key, which is text without NUL characters");
	if (code == 0 && scope != NULL)
		code = scope_check_shared_name(scope, body->process, "key", key.data, error);
	if (code == 0)
		code = accept_start_args(request->node, workflow, key.data,
		                         member_given(members[0]) ? members[0] : SLICE("{}"), &args, error);
	bool has_types = code == 0 && member_given(members[2]);
	if (has_types)
		code = value_types_check(members[2], error);
	json_begin_object(out, NULL);
	json_write_slice(out, "key", key);
	if (has_types)
		json_write_raw(out, "args_types", members[2]);
	json_write_raw(out, "args", buffer_slice(&args));
	json_end_object(out);
	buffer_finish(&args);
	arena_finish(&arena);
	return code;
}

static int accept_items(const struct request *request, const struct definition *workflow,
                        const struct credential *scope, struct buffer *out, struct error *error)
{
	struct json_writer json = {.out = out};
	size_t index = 0;
	if (request->payload.size == 0 || json_check(request->payload, NULL) != 0 ||
	    json_kind(json_trim(request->payload)) != JSON_ARRAY)
		return error_set(error, ERR_INVALID,
		                 "the starts must be a JSON array of objects with `args` and `key`");
	json_begin_array(&json, NULL);
	JSON_EACH (item, json_trim(request->payload)) {
		if (accept_item(request, workflow, scope, item, &json, error) != 0)
			return error_prefix(error, START_AT_INDEX "%zu", index);
		if (++index > START_MANY_MAX || out->size > START_MANY_BYTES_MAX)
			return error_set(error, ERR_LIMIT,
			                 "one request can have at most %d starts and %u MiB; send several",
			                 START_MANY_MAX, START_MANY_BYTES_MAX >> 20);
	}
	json_end_array(&json);
	return 0;
}

static void propose_starts(const struct request *request, const struct definition *workflow)
{
	const struct credential *scope = request_is_scoped(request) ? scope_credential(request) : NULL;
	struct buffer items = BUFFER_EMPTY;
	struct buffer shape = BUFFER_EMPTY;
	struct buffer warning = BUFFER_EMPTY;
	Log__Entry command = ENTRY_START();
	struct error error;
	if (request_is_scoped(request) && scope == NULL)
		return;
	if (workflow->argument_files.size != 0)
		buffer_format(&shape, "[{\"args\":%.*s}]", SLICE_ARGS(workflow->argument_files));
	if (accept_items(request, workflow, scope, &items, &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else if (request_files_ready(request, buffer_slice(&shape), buffer_slice(&items))) {
		command.start->many = true;
		command.start->args = to_bytes(buffer_slice(&items));
		command.start->reuse_key = request->message->start->reuse_key;
		propose_with_options(request, workflow, &command, &warning);
	}
	buffer_finish(&items);
	buffer_finish(&shape);
	buffer_finish(&warning);
}

static bool is_many(const struct request *request)
{
	return request->message->body_case == CLUSTERD__WIRE__REQUEST__BODY_START_MANY;
}

static bool check_debounce_and_many(const struct request *request)
{
	const Clusterd__Wire__Start *body = request->message->start;
	bool signals = body->signal[0] != '\0' || body->redeliver || body->ask;
	if (body->debounce_ms == 0 && body->debounce_max_ms == 0 && !is_many(request))
		return true;
	if (is_many(request) && (signals || body->wait || body->key[0] != '\0' || body->n_words != 0))
		request_refuse(request, ERR_INVALID, "many starts cannot wait, or share a signal, a key or arguments");
	else if (body->debounce_ms > DELAY_MAX_MS || body->debounce_max_ms > DELAY_MAX_MS)
		request_refuse(request, ERR_INVALID, "a start can be delayed by at most 100 years");
	else if (body->debounce_max_ms != 0 && (body->debounce_ms == 0 || body->debounce_ms > body->debounce_max_ms))
		request_refuse(request, ERR_INVALID,
		               "the maximum of a debounce needs a debounce that is no longer than it");
	else if (body->debounce_ms != 0 && (signals || body->at_ms != 0 || body->delay_ms != 0))
		request_refuse(request, ERR_INVALID, "a debounced start cannot have a time, a delay or a signal");
	else if (body->key[0] == '\0' && !is_many(request))
		request_refuse(request, ERR_INVALID, "a debounced start needs a key");
	else
		return true;
	return false;
}

static bool check_start_options(const struct request *request)
{
	const Clusterd__Wire__Start *body = request->message->start;
	if (body->priority < -PRIORITY_MAX || body->priority > PRIORITY_MAX)
		request_refuse(request, ERR_INVALID, "the priority must be between %d and %d, not %d", -PRIORITY_MAX,
		               PRIORITY_MAX, body->priority);
	else if (strlen(body->queue) > QUEUE_NAME_MAX)
		request_refuse(request, ERR_LIMIT, "the name of a queue must be at most %d bytes, not %zu",
		               QUEUE_NAME_MAX, strlen(body->queue));
	else if (body->at_ms != 0 && body->delay_ms != 0)
		request_refuse(request, ERR_INVALID, "a start can have a time or a delay, but not both");
	else if (body->at_ms != 0 && body->at_ms < TIME_MIN_MS)
		request_refuse(request, ERR_INVALID,
		               "the time %" PRIu64 " is before 1974; it must be in milliseconds since 1970",
		               body->at_ms);
	else if (body->delay_ms > DELAY_MAX_MS || body->at_ms > (uint64_t)node_time(request->node) + DELAY_MAX_MS)
		request_refuse(request, ERR_INVALID, "a start can be delayed by at most 100 years");
	else if (body->key[0] == '\0' && !is_many(request) && (body->reuse_key || body->signal[0] != '\0'))
		request_refuse(request, ERR_INVALID, "a start that %s needs a key",
		               body->reuse_key ? "reuses its key" : "sends a signal");
	else if (body->signal[0] == '\0' && (body->signal_key[0] != '\0' || body->signal_value.len != 0))
		request_refuse(request, ERR_INVALID, "the start has the key or value of a signal, but not its name");
	else
		return true;
	return false;
}

static bool check_stored_options(const struct request *request)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct error error;
	if ((body->labels[0] != '\0' && labels_check(slice_of(body->labels), &error) != 0) ||
	    value_types_check(to_slice(body->args_types), &error) != 0 ||
	    value_types_check(to_slice(body->signal_types), &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else if (body->deadline_ms > DEADLINE_MAX_MS)
		request_refuse(request, ERR_INVALID, "a deadline can be at most 100 years");
	else
		return true;
	return false;
}

/* Starting a process by itself needs the right to call it from a new workflow, which a scope or a link does not give. */
static bool check_startable(const struct request *request, const struct definition *definition)
{
	const Clusterd__Wire__Caller *caller = request->message->caller;
	const char *name = request->message->start->process;
	if (definition->kind == DEFINITION_WORKFLOW)
		return true;
	if (!definition_can_start(definition))
		request_refuse(request, ERR_INVALID, "%s is a %s; only a workflow can be started", name,
		               definition_kind_name(definition->kind));
	else if (caller != nullptr && (token_role_is_scoped(caller->role) || caller->role == TOKEN_ROLE_LINK))
		request_refuse(request, ERR_DENIED,
		               "permission denied: %s is a process, and a scoped token or a link starts only workflows",
		               name);
	else
		return request_supported(request, FEATURE_LONE_STEPS, "starting a process by itself");
	return false;
}

void request_start(const struct request *request)
{
	const Clusterd__Wire__Start *body = request->message->start;
	struct slice name = slice_of(body->process);
	const struct definition *workflow = registry_find(machine_registry(request->node->machine), name,
	                                                  body->version);
	if (workflow == NULL)
		request_unknown(request, "workflow", name, body->version);
	else if (check_startable(request, workflow) && check_stored_options(request) &&
	         check_debounce_and_many(request) && check_start_options(request))
		(is_many(request) ? propose_starts : propose_start)(request, workflow);
}

/* --- controlling --- */

void request_signal_instance(const struct request *request, uint64_t id)
{
	const Clusterd__Wire__Signal *body = request->message->signal;
	struct buffer key = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	struct running *running;
	struct catalog_instance row;
	struct error error;
	if (!load_instance(request->node, id, &running))
		return;
	if (running == NULL && catalog_instance_read(request->node->catalog, id, &row) == 0 &&
	    slice_is(row.state, "failed")) {
		request_refuse(request, ERR_CONFLICT,
		               "workflow %" PRIu64
		               " is not running, because it has failed; retry it and send the signal "
		               "again, or %s it, so that no retry continues it without the signal",
		               id, versions_current(request->node) >= FEATURE_ROUNDS ? "cancel" : "delete");
	} else if (running == NULL) {
		request_refuse(request, ERR_CONFLICT, "workflow %" PRIu64 " does not exist or is not running", id);
	} else if (value_types_check(to_slice(body->types), &error) != 0) {
		request_refuse(request, error.code, "%s", error.text);
	} else if (accept_signal(request, running->workflow, body->name, body->key, request->payload, &key, &value)) {
		Log__Entry command = ENTRY_SIGNAL();
		command.signal->instance = id;
		command.signal->name = bytes_of(body->name);
		command.signal->key = to_bytes(buffer_slice(&key));
		command.signal->value = to_bytes(buffer_slice(&value));
		command.signal->types = body->types;
		command.signal->ref = body->ref;
		if (link_admits_signal(request, &command))
			request_propose(request, &command);
	}
	buffer_finish(&key);
	buffer_finish(&value);
	machine_trim(request->node->machine);
}

void request_signal(const struct request *request)
{
	request_signal_instance(request, request->message->signal->instance);
}

void request_cancel(const struct request *request)
{
	Log__Entry command = ENTRY_CANCEL();
	struct buffer warning = BUFFER_EMPTY;
	struct running *running;
	command.cancel->instance = request->message->cancel->instance;
	if (!load_instance(request->node, command.cancel->instance, &running))
		return;
	bool unseen = node_calls_withdraw_unseen(request->node, command.cancel->instance);
	if (running != NULL)
		node_calls_cancel_warning(request->node, running, unseen, &warning);
	machine_trim(request->node->machine);
	command.cancel->warning = to_bytes(buffer_slice(&warning));
	node_calls_propose_assigned(request->node); /* The cancellation must know which attempts have begun. */
	request_propose(request, &command);
	if (unseen)
		node_calls_cancel_unseen(request->node, command.cancel->instance);
	buffer_finish(&warning);
}

void request_control(const struct request *request)
{
	const struct request_action *action = request_action_of(request->message);
	Log__Entry command = ENTRY_CONTROL(.instance = request->message->control->instance);
	struct buffer names = BUFFER_EMPTY;
	if (action != NULL) {
		command.control->action = (enum control_action)action->logged;
		request_propose(request, &command);
		return;
	}
	list_control_actions(&names);
	request_refuse(request, ERR_INVALID, "the action must be %s", buffer_string(&names));
	buffer_finish(&names);
}

void request_retry(const struct request *request)
{
	const Clusterd__Wire__Retry *body = request->message->retry;
	Log__Entry command = ENTRY_RETRY();
	/* The numbers of new attempts must be higher than those of all dispatched ones. */
	node_calls_propose_assigned(request->node);
	command.retry->instance = body->instance;
	command.retry->more = machine_has_more_for(request->node->machine, body->instance);
	command.retry->renew = !body->same_versions;
	command.retry->force = body->force;
	request_propose(request, &command);
}

void request_fork(const struct request *request)
{
	const Clusterd__Wire__Fork *body = request->message->fork;
	Log__Entry command = ENTRY_FORK(.instance = body->instance, .from_ref = body->from_ref,
	                                .force = body->force != 0, .once = body->once != 0);
	request_propose(request, &command);
}

void request_purge(const struct request *request)
{
	request_propose(request, &ENTRY_PURGE());
}

void request_set_queue_limit(const struct request *request)
{
	const Clusterd__Wire__SetQueueLimit *body = request->message->set_queue_limit;
	Log__Entry command = ENTRY_QUEUE_LIMIT(.pattern = bytes_of(body->pattern), .concurrency = body->concurrency);
	size_t size = command.queue_limit->pattern.len;
	const char *star = strchr(body->pattern, '*');
	if (size == 0 || size > QUEUE_NAME_MAX)
		request_refuse(request, ERR_INVALID, "the name or prefix of a queue must have 1 to %d bytes, not %zu",
		               QUEUE_NAME_MAX, size);
	else if (star != NULL && star[1] != '\0')
		request_refuse(request, ERR_INVALID, "a * can only be at the end of a prefix, unlike in \"%s\"",
		               body->pattern);
	else if (body->concurrency > QUEUE_CONCURRENCY_MAX)
		request_refuse(request, ERR_INVALID, "a queue can run from 1 to %d instances at a time",
		               QUEUE_CONCURRENCY_MAX);
	else
		request_propose(request, &command);
}

void request_pause_process(const struct request *request)
{
	const Clusterd__Wire__PauseProcess *body = request->message->pause_process;
	struct slice name = slice_of(body->name);
	Log__Entry command = ENTRY_PAUSE_PROCESS(.name = to_bytes(name), .paused = body->paused != 0);
	if (registry_find(machine_registry(request->node->machine), name, 0) == NULL)
		request_refuse(request, ERR_NOT_FOUND, "there is no process \"%.*s\"; see `clusterctl process list`",
		               SLICE_ARGS(utf8_cut(name, 100)));
	else
		request_propose(request, &command);
}

/* --- explaining --- */

struct viewer {
	const struct request *request;
	const struct credential *credential;
};

static bool sees_workflow(const void *context, struct slice workflow)
{
	const struct viewer *viewer = context;
	return request_sees_name(viewer->request, workflow) &&
	       (viewer->credential == NULL ||
	        scope_has_workflow(viewer->request->node->machine, credential_client_scope(viewer->credential),
	                           workflow));
}

void request_find_waiting(const struct request *request)
{
	const Clusterd__Wire__FindWaiting *body = request->message->find_waiting;
	struct node *node = request->node;
	struct viewer viewer = {request, NULL};
	struct buffer answer = BUFFER_EMPTY;
	if (request_is_scoped(request) && (viewer.credential = scope_credential(request)) == NULL)
		return;
	const struct waiting_request search = {
		body->reason, body->takes_queues,
		viewer.credential != NULL || request->message->namespace_name[0] != '\0' ? sees_workflow : NULL,
		&viewer, job_explain_wait};
	if (!call_index_is_complete(node->machine))
		request_refuse(request, ERR_BUSY,
		               "the leader is still indexing the workflows of the previous release; try again");
	else if (!node_calls_catch_up(node))
		request_refuse(request, ERR_BUSY, "the leader is still loading the waiting steps; try again");
	else if (!node_calls_find_waiting(node, &search, &answer))
		request_refuse(request, ERR_LIMIT, "more than %d workflows wait for this reason; use other filters",
		               WAITING_FOUND_MAX);
	else if (!node->failed)
		respond_names(request, buffer_slice(&answer));
	buffer_finish(&answer);
}

void request_explain_workload(const struct request *request)
{
	struct buffer answer = BUFFER_EMPTY;
	node_explain_workload(request->node, job_explain_wait, &answer);
	/* The reasons can name the work of other namespaces, which holds what this work waits for. */
	if (!request->node->failed && (!request_sees_values(request) || request_is_confined(request)))
		person_explain_workload(request, buffer_slice(&answer));
	else if (!request->node->failed)
		respond_names(request, buffer_slice(&answer));
	buffer_finish(&answer);
}

/* Returns false if the node has failed. */
static bool explain_finished(struct node *node, uint64_t id, struct buffer *out)
{
	struct json_writer json = {.out = out};
	struct buffer obstacle = BUFFER_EMPTY;
	struct error error = {0};
	if (machine_retry_obstacle(node->machine, id, &obstacle, &error) != 0) {
		node_fail(node, &error);
		return false;
	}
	json_begin_object(&json, NULL);
	json_write_raw(&json, "calls", SLICE("[]"));
	if (obstacle.size != 0)
		json_write_slice(&json, "no_retry", buffer_slice(&obstacle));
	json_end_object(&json);
	buffer_finish(&obstacle);
	return true;
}

void request_explain_instance(const struct request *request)
{
	struct running *running;
	struct buffer json = BUFFER_EMPTY;
	if (!load_instance(request->node, request->message->explain_instance->instance, &running))
		return;
	if (running != NULL)
		node_calls_explain(request->node, running, job_explain_wait, &json);
	else if (!explain_finished(request->node, request->message->explain_instance->instance, &json))
		return;
	machine_trim(request->node->machine);
	respond_names(request, buffer_slice(&json));
	buffer_finish(&json);
}
