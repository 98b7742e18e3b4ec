#include "client/client.h"

#include "base/json.h"
#include "base/memory.h"
#include "client/clusterd_workflows.h"
#include "client/own_allocation.h"
#include "wire/start.h"

#include <stdlib.h>
#include <string.h>

/* Definitions, workflows, jobs, queries, and what nodes say of themselves and each other. */

struct message {
	Clusterd__Wire__Request request;
	union {
		Clusterd__Wire__Register registration;
		Clusterd__Wire__Start start;
		Clusterd__Wire__Wait wait;
		Clusterd__Wire__Cancel cancel;
		Clusterd__Wire__Control control;
		Clusterd__Wire__Signal signal;
		Clusterd__Wire__Query query;
		Clusterd__Wire__Members members;
		Clusterd__Wire__Status status;
		Clusterd__Wire__TaskReady ready;
		Clusterd__Wire__AwaitJob await_job;
		Clusterd__Wire__DispatchJob dispatch;
		Clusterd__Wire__StopJob stop;
	};
};

static char *text(const char *string)
{
	return (char *)(uintptr_t)string;
}

static char *payload_copy(const struct clusterd_reply *reply)
{
	return mem_copy(reply->payload.data, reply->payload.size + 1);
}

static int ask_text(struct clusterd_client *client, struct message *message, char **ret_json, int timeout_ms,
                    struct clusterd_error *error)
{
	struct clusterd_reply *reply;
	int code = request_ask_for(client, &message->request, SLICE(""), timeout_ms,
	                           CLUSTERD__WIRE__RESPONSE__BODY_TEXT, &reply, error);
	if (code != 0)
		return code;
	if (ret_json != NULL)
		*ret_json = payload_copy(reply);
	clusterd_reply_destroy(reply);
	return 0;
}

bool clusterd_reply_warning(const struct clusterd_reply *reply, struct clusterd_error *ret_warning)
{
	struct buffer plain = BUFFER_EMPTY;
	struct error warning;
	struct slice quoted;
	struct slice payload = buffer_slice(&reply->payload);
	int body = reply->response != NULL ? (int)reply->response->body_case : 0;
	if (body == CLUSTERD__WIRE__RESPONSE__BODY_STARTED)
		buffer_append_string(&plain, reply->response->started->warning);
	else if (body == CLUSTERD__WIRE__RESPONSE__BODY_TEXT && json_check(payload, NULL) == 0 &&
	         json_kind(payload) == JSON_OBJECT && json_member(payload, SLICE("warning"), &quoted) &&
	         json_kind(quoted) == JSON_STRING)
		json_unquote(&plain, quoted);
	error_set(&warning, ERR_CONFLICT, "%s", buffer_string(&plain));
	warning.code = 0;
	buffer_finish(&plain);
	client_say(ret_warning, &warning);
	return warning.text[0] != '\0';
}

/* The number of what was begun. */
static int ask_started(struct clusterd_client *client, struct message *message, struct slice payload, uint64_t *ret_id,
                       int timeout_ms, struct clusterd_error *error)
{
	struct clusterd_reply *reply;
	int code = request_ask_for(client, &message->request, payload, timeout_ms, CLUSTERD__WIRE__RESPONSE__BODY_STARTED, &reply,
	                           error);
	if (code != 0)
		return code;
	if (ret_id != NULL)
		*ret_id = clusterd_reply_instance(reply);
	struct error refusal;
	if ((code = check_same_start(reply->response, &refusal)) != 0)
		client_say(error, &refusal);
	else
		clusterd_reply_warning(reply, error);
	clusterd_reply_destroy(reply);
	return code;
}

/* --- definitions --------------------------------------------------------------------------------------------------- */

static void register_message(struct message *message, struct arena *arena, const struct clusterd_source *sources,
                             size_t count)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__register__init(&message->registration);
	message->registration.files = arena_alloc(arena, (count + 1) * sizeof *message->registration.files);
	for (size_t i = 0; i < count; i++) {
		Clusterd__Wire__SourceFile *file = arena_alloc(arena, sizeof *file);
		clusterd__wire__source_file__init(file);
		file->path = text(sources[i].path);
		file->text.data = (uint8_t *)text(sources[i].text);
		file->text.len = sources[i].size;
		message->registration.files[message->registration.n_files++] = file;
	}
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	message->request.register_ = &message->registration;
}

static int submit(struct clusterd_client *client, const struct clusterd_source *sources, size_t count, bool run_jobs,
                  char **ret_json, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	struct arena arena = {0};
	register_message(&message, &arena, sources, count);
	message.registration.run_jobs = run_jobs;
	int code = ask_text(client, &message, ret_json, timeout_ms, error);
	arena_finish(&arena);
	return code;
}

static struct clusterd_request *submit_begin(struct clusterd_client *client, const struct clusterd_source *sources,
                                             size_t count, bool run_jobs, int timeout_ms, clusterd_done *done, void *context)
{
	struct message message;
	struct arena arena = {0};
	register_message(&message, &arena, sources, count);
	message.registration.run_jobs = run_jobs;
	struct clusterd_request *request = request_begin_public(client, &message.request, SLICE(""), timeout_ms, done,
	                                                        context);
	arena_finish(&arena);
	return request;
}

int clusterd_register(struct clusterd_client *client, const struct clusterd_source *sources, size_t count,
                      char **ret_json, int timeout_ms, struct clusterd_error *error)
{
	return submit(client, sources, count, false, ret_json, timeout_ms, error);
}

struct clusterd_request *clusterd_register_begin(struct clusterd_client *client, const struct clusterd_source *sources,
                                                 size_t count, int timeout_ms, clusterd_done *done, void *context)
{
	return submit_begin(client, sources, count, false, timeout_ms, done, context);
}

/* --- workflows ----------------------------------------------------------------------------------------------------- */

static void start_message(struct message *message, const char *workflow, const char *key)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__start__init(&message->start);
	message->start.process = text(workflow);
	message->start.key = text(key != NULL ? key : "");
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
	message->request.start = &message->start;
}

static struct slice json(const char *value, const char *otherwise)
{
	return slice_of(value != NULL ? value : otherwise);
}

int clusterd_workflow_start(struct clusterd_client *client, const char *workflow, const char *arguments,
                            const char *key, uint64_t *ret_instance, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	start_message(&message, workflow, key);
	return ask_started(client, &message, json(arguments, "{}"), ret_instance, timeout_ms, error);
}

struct clusterd_request *clusterd_workflow_start_begin(struct clusterd_client *client, const char *workflow,
                                                       const char *arguments, const char *key, int timeout_ms,
                                                       clusterd_done *done, void *context)
{
	struct message message;
	start_message(&message, workflow, key);
	return request_begin_public(client, &message.request, json(arguments, "{}"), timeout_ms, done, context);
}

static void start_with_message(struct message *message, const char *workflow, const struct clusterd_start_options *given)
{
	struct clusterd_start_options options = CLUSTERD_START_OPTIONS;
	Clusterd__Wire__Start *start = &message->start;
	memcpy(&options, given, given->size < sizeof options ? given->size : sizeof options);
	start_message(message, workflow, options.key);
	start->reuse_key = options.reuse_key != 0;
	start->version = options.version < UINT32_MAX ? (uint32_t)options.version : UINT32_MAX;
	start->priority = options.priority;
	start->queue = text(options.queue != NULL ? options.queue : "");
	start->labels = text(options.labels != NULL ? options.labels : "");
	start->at_ms = options.at_ms;
	start->delay_ms = options.delay_ms;
	start->signal = text(options.signal != NULL ? options.signal : "");
	start->signal_key = text(options.signal_key != NULL ? options.signal_key : "");
	if (options.signal_value != NULL)
		start->signal_value = (ProtobufCBinaryData){strlen(options.signal_value), (uint8_t *)text(options.signal_value)};
	start_attach(&message->request, start);
}

int clusterd_workflow_start_with(struct clusterd_client *client, const char *workflow, const char *arguments,
                                 const struct clusterd_start_options *options, uint64_t *ret_instance, int timeout_ms,
                                 struct clusterd_error *error)
{
	struct message message;
	start_with_message(&message, workflow, options);
	return ask_started(client, &message, json(arguments, "{}"), ret_instance, timeout_ms, error);
}

struct clusterd_request *clusterd_workflow_start_with_begin(struct clusterd_client *client, const char *workflow,
                                                            const char *arguments, const struct clusterd_start_options *options,
                                                            int timeout_ms, clusterd_done *done, void *context)
{
	struct message message;
	start_with_message(&message, workflow, options);
	return request_begin_public(client, &message.request, json(arguments, "{}"), timeout_ms, done, context);
}

static void wait_message(struct message *message, uint64_t instance)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__wait__init(&message->wait);
	message->wait.instance = instance;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
	message->request.wait = &message->wait;
}

int clusterd_workflow_wait(struct clusterd_client *client, uint64_t instance, char **ret_result, int timeout_ms,
                           struct clusterd_error *error)
{
	struct message message;
	struct clusterd_reply *reply;
	struct error failure;
	wait_message(&message, instance);
	int code = request_ask_for(client, &message.request, SLICE(""), timeout_ms,
	                           CLUSTERD__WIRE__RESPONSE__BODY_FINISHED, &reply, error);
	if (code != 0)
		return code;
	const Clusterd__Wire__Finished *finished = reply->response->finished;
	if (strcmp(finished->state, "completed") != 0) {
		error_set(&failure, ERR_CONFLICT, "workflow %llu is %s%s%s", (unsigned long long)instance,
		          finished->state, finished->error[0] != '\0' ? ": " : "", finished->error);
		code = client_say(error, &failure);
	} else if (ret_result != NULL) {
		*ret_result = payload_copy(reply);
	}
	clusterd_reply_destroy(reply);
	return code;
}

struct clusterd_request *clusterd_workflow_wait_begin(struct clusterd_client *client, uint64_t instance, int timeout_ms,
                                                      clusterd_done *done, void *context)
{
	struct message message;
	wait_message(&message, instance);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

/* Two requests: a start that waits could not be asked of another node once the answer to the start is lost, and this can. */
int clusterd_workflow_run(struct clusterd_client *client, const char *workflow, const char *arguments,
                          char **ret_result, int timeout_ms, struct clusterd_error *error)
{
	uint64_t instance = 0;
	client_look_at_clock(client);
	msec deadline = client_deadline(client, timeout_ms);
	int code = clusterd_workflow_start(client, workflow, arguments, NULL, &instance, timeout_ms, error);
	return code != 0 ? code : clusterd_workflow_wait(client, instance, ret_result, client_left(deadline), error);
}

static void cancel_message(struct message *message, uint64_t instance)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__cancel__init(&message->cancel);
	message->cancel.instance = instance;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
	message->request.cancel = &message->cancel;
}

static int ask_simple(struct clusterd_client *client, struct message *message, struct slice payload, int timeout_ms,
                      struct clusterd_error *error)
{
	struct clusterd_reply *reply = NULL;
	struct error failure = {0};
	int code = request_ask(client, &message->request, payload, timeout_ms, &reply, &failure);
	if (code == 0)
		clusterd_reply_warning(reply, error);
	clusterd_reply_destroy(reply);
	return code != 0 ? client_say(error, &failure) : 0;
}

int clusterd_workflow_cancel(struct clusterd_client *client, uint64_t instance, int timeout_ms,
                             struct clusterd_error *error)
{
	struct message message;
	cancel_message(&message, instance);
	return ask_simple(client, &message, SLICE(""), timeout_ms, error);
}

struct clusterd_request *clusterd_workflow_cancel_begin(struct clusterd_client *client, uint64_t instance,
                                                        int timeout_ms, clusterd_done *done, void *context)
{
	return clusterd_workflow_cancel_once_begin(client, instance, "", timeout_ms, done, context);
}

struct clusterd_request *clusterd_workflow_cancel_once_begin(struct clusterd_client *client, uint64_t instance,
                                                             const char *idempotency_key, int timeout_ms,
                                                             clusterd_done *done, void *context)
{
	struct message message;
	cancel_message(&message, instance);
	message.request.idempotency_key = text(idempotency_key != NULL ? idempotency_key : "");
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

static void delete_message(struct message *message, uint64_t instance)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__control__init(&message->control);
	message->control.instance = instance;
	message->control.action = CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_DELETE;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_CONTROL;
	message->request.control = &message->control;
}

int clusterd_workflow_delete(struct clusterd_client *client, uint64_t instance, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	delete_message(&message, instance);
	return ask_simple(client, &message, SLICE(""), timeout_ms, error);
}

struct clusterd_request *clusterd_workflow_delete_begin(struct clusterd_client *client, uint64_t instance, int timeout_ms,
                                                        clusterd_done *done, void *context)
{
	struct message message;
	delete_message(&message, instance);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

static void signal_message(struct message *message, uint64_t instance, const char *name, const char *key)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__signal__init(&message->signal);
	message->signal.instance = instance;
	message->signal.name = text(name);
	message->signal.key = text(key != NULL ? key : "");
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
	message->request.signal = &message->signal;
}

int clusterd_workflow_signal(struct clusterd_client *client, uint64_t instance, const char *name, const char *key,
                             const char *value, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	signal_message(&message, instance, name, key);
	return ask_simple(client, &message, json(value, "null"), timeout_ms, error);
}

struct clusterd_request *clusterd_workflow_signal_begin(struct clusterd_client *client, uint64_t instance,
                                                        const char *name, const char *key, const char *value,
                                                        int timeout_ms, clusterd_done *done, void *context)
{
	struct message message;
	signal_message(&message, instance, name, key);
	return request_begin_public(client, &message.request, json(value, "null"), timeout_ms, done, context);
}

/* --- queries, members, status -------------------------------------------------------------------------------------- */

static void query_message(struct message *message, const char *sql, const char *const *parameters, size_t count)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__query__init(&message->query);
	message->query.sql = text(sql);
	message->query.parameters = (char **)(uintptr_t)parameters;
	message->query.n_parameters = count;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	message->request.query = &message->query;
}

int clusterd_query(struct clusterd_client *client, const char *sql, const char *const *parameters,
                   size_t parameter_count, struct clusterd_reply **ret_reply, int timeout_ms,
                   struct clusterd_error *error)
{
	struct message message;
	query_message(&message, sql, parameters, parameter_count);
	return request_ask_for(client, &message.request, SLICE(""), timeout_ms, CLUSTERD__WIRE__RESPONSE__BODY_ROWS,
	                       ret_reply, error);
}

struct clusterd_request *clusterd_query_begin(struct clusterd_client *client, const char *sql,
                                              const char *const *parameters, size_t parameter_count, int timeout_ms,
                                              clusterd_done *done, void *context)
{
	struct message message;
	query_message(&message, sql, parameters, parameter_count);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

static void members_message(struct message *message)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__members__init(&message->members);
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_MEMBERS;
	message->request.members = &message->members;
}

static void status_message(struct message *message)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__status__init(&message->status);
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	message->request.status = &message->status;
}

int clusterd_members(struct clusterd_client *client, char **ret_json, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	members_message(&message);
	return ask_text(client, &message, ret_json, timeout_ms, error);
}

struct clusterd_request *clusterd_members_begin(struct clusterd_client *client, int timeout_ms, clusterd_done *done,
                                                void *context)
{
	struct message message;
	members_message(&message);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

int clusterd_status(struct clusterd_client *client, char **ret_json, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	status_message(&message);
	return ask_text(client, &message, ret_json, timeout_ms, error);
}

struct clusterd_request *clusterd_status_begin(struct clusterd_client *client, int timeout_ms, clusterd_done *done,
                                               void *context)
{
	struct message message;
	status_message(&message);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

/* --- jobs ---------------------------------------------------------------------------------------------------------- */

int clusterd_job_run(struct clusterd_client *client, const struct clusterd_source *sources, size_t count, char **ret_json,
                     int timeout_ms, struct clusterd_error *error)
{
	return submit(client, sources, count, true, ret_json, timeout_ms, error);
}

struct clusterd_request *clusterd_job_run_begin(struct clusterd_client *client, const struct clusterd_source *sources,
                                                size_t count, int timeout_ms, clusterd_done *done, void *context)
{
	return submit_begin(client, sources, count, true, timeout_ms, done, context);
}

static void dispatch_message(struct message *message, const char *name, const char *key)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__dispatch_job__init(&message->dispatch);
	message->dispatch.name = text(name);
	message->dispatch.key = text(key != NULL ? key : "");
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_DISPATCH_JOB;
	message->request.dispatch_job = &message->dispatch;
}

int clusterd_job_dispatch(struct clusterd_client *client, const char *name, const char *arguments, const char *key,
                          uint64_t *ret_job, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	dispatch_message(&message, name, key);
	return ask_started(client, &message, json(arguments, "{}"), ret_job, timeout_ms, error);
}

struct clusterd_request *clusterd_job_dispatch_begin(struct clusterd_client *client, const char *name, const char *arguments,
                                                     const char *key, int timeout_ms, clusterd_done *done, void *context)
{
	struct message message;
	dispatch_message(&message, name, key);
	return request_begin_public(client, &message.request, json(arguments, "{}"), timeout_ms, done, context);
}

static void await_message(struct message *message, uint64_t job, bool running)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__await_job__init(&message->await_job);
	message->await_job.job = job;
	message->await_job.running = running;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_AWAIT_JOB;
	message->request.await_job = &message->await_job;
}

/* Until it is in this state, or can no longer come to it. */
static int await_job(struct clusterd_client *client, uint64_t job, const char *state, int timeout_ms,
                     struct clusterd_error *error)
{
	struct message message;
	struct clusterd_reply *reply;
	struct error failure;
	await_message(&message, job, strcmp(state, "running") == 0);
	int code = request_ask_for(client, &message.request, SLICE(""), timeout_ms, CLUSTERD__WIRE__RESPONSE__BODY_FINISHED, &reply,
	                           error);
	if (code != 0)
		return code;
	const Clusterd__Wire__Finished *finished = reply->response->finished;
	if (strcmp(finished->state, state) != 0) {
		error_set(&failure, ERR_CONFLICT, "job %llu is %s%s%s", (unsigned long long)job, finished->state,
		          finished->error[0] != '\0' ? ": " : "", finished->error);
		code = client_say(error, &failure);
	}
	clusterd_reply_destroy(reply);
	return code;
}

int clusterd_job_wait(struct clusterd_client *client, uint64_t job, int timeout_ms, struct clusterd_error *error)
{
	return await_job(client, job, "completed", timeout_ms, error);
}

struct clusterd_request *clusterd_job_wait_begin(struct clusterd_client *client, uint64_t job, int timeout_ms,
                                                 clusterd_done *done, void *context)
{
	struct message message;
	await_message(&message, job, false);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

static void stop_message(struct message *message, uint64_t job)
{
	clusterd__wire__request__init(&message->request);
	clusterd__wire__stop_job__init(&message->stop);
	message->stop.job = job;
	message->request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STOP_JOB;
	message->request.stop_job = &message->stop;
}

int clusterd_job_stop(struct clusterd_client *client, uint64_t job, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	stop_message(&message, job);
	return ask_simple(client, &message, SLICE(""), timeout_ms, error);
}

struct clusterd_request *clusterd_job_stop_begin(struct clusterd_client *client, uint64_t job, int timeout_ms,
                                                 clusterd_done *done, void *context)
{
	struct message message;
	stop_message(&message, job);
	return request_begin_public(client, &message.request, SLICE(""), timeout_ms, done, context);
}

int clusterd_task_ready(struct clusterd_client *client, uint64_t allocation, int timeout_ms, struct clusterd_error *error)
{
	struct message message;
	uint64_t job = 0;
	if (allocation == 0)
		allocation = client_own_allocation();
	clusterd__wire__request__init(&message.request);
	clusterd__wire__task_ready__init(&message.ready);
	message.ready.allocation = allocation;
	message.request.body_case = CLUSTERD__WIRE__REQUEST__BODY_TASK_READY;
	message.request.task_ready = &message.ready;
	client_look_at_clock(client);
	msec deadline = client_deadline(client, timeout_ms);
	int code = ask_started(client, &message, SLICE(""), &job, timeout_ms, error);
	return code != 0 ? code : await_job(client, job, "running", client_left(deadline), error);
}
