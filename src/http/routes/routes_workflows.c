/* The routes that start workflows, change their instances and show them. */
#include "http/routes/instance_filter.h"
#include "queries/workflows.h"
#include "records/start_warning.h"
#include "records/version.h"
#include "wire/instance_action_table.h"
#include "wire/start.h"

#include <stdio.h>

/* The columns of a list with the parameter `brief`, which leaves out large values. */
#define SHORT(column) "iif(length(" column ") > 2000, NULL, " column ") AS " column
#define SHORT_VALUES SHORT("args") ", " SHORT("result")
#define BRIEF_INSTANCE_VALUES \
	"(SELECT " SHORT("args") " FROM (SELECT " INSTANCE_ROUND_ARGS " AS args)) AS args, " SHORT("result")
#define BRIEF_EVENT_COLUMNS "seq, instance, time_ms, kind, ref, process, " SHORT_VALUES ", error, " SHORT("detail")
/* The state of a call, with all kinds of waiting as one. */
#define PROGRESS_COLUMN                                                                                       \
	"iif(state IN ('ready', 'backoff') OR state = 'running' AND (kind NOT IN ('process', 'run', 'child')" \
	" OR " CALL_AWAITS_JOB "), 'waiting', state)"
#define PARENT_COLUMN "(SELECT parent FROM instance_parent WHERE instance = pi_instance.id AND started)"
/* The exception that has failed a function. Its checkpoint is a JSON array, which code_state.c writes. That has the sizes
 * of "TYPE" and of "TYPE: MESSAGE" in the instance's error, and ends with an object if there are details or a cause. */
#define FAILURE_COLUMN                                                                                            \
	"(SELECT json_set(iif(json_type(saved, '$[#-1]') = 'object',"                                             \
	" json_remove(saved -> '$[#-1]', '$.failures', '$.handlers', '$.unread'), '{}'),"                         \
	" '$.type', CAST(substr(bytes, 1, type_size) AS TEXT), '$.message',"                                      \
	" CAST(substr(substr(bytes, 1, summary_size), iif(type_size, type_size + 3, 1)) AS TEXT)) FROM"           \
	" (SELECT saved, CAST(pi_instance.error AS BLOB) AS bytes, saved ->> 20 AS type_size, saved ->> 21 AS"    \
	" summary_size FROM (SELECT iif(json_valid(CAST(own.state AS TEXT)), CAST(own.state AS TEXT), '[]') AS"   \
	" saved FROM pi_checkpoint AS own WHERE own.instance = pi_instance.id AND pi_instance.state = 'failed'))" \
	" WHERE summary_size > 0)"
#define TYPES_COLUMNS                                                         \
	TYPES_AT("pi_instance.id", "args", "ifnull(" INSTANCE_RESTART ", 0)") \
	" AS \"?args_types\", " TYPES_AT("pi_instance.id", "result", "0") " AS \"?types\""
#define INSTANCE_SHAPE                                                                                   \
	"Instance{id:integer,key:string?,process:string,version:integer,state:" INSTANCE_STATE_SHAPE     \
	",args:any,args_types?:any,result:any,types?:any,error:string?,"                                 \
	"started_ms:integer,finished_ms:integer?,priority:integer,queue:string?,phase:" PHASE_SHAPE      \
	"?,due_ms:integer?,"                                                                             \
	"parent:integer?,labels:{*:string},deadline_ms:integer?,forked_from:integer?,keep_id?:integer?," \
	"build:string?,not_moved:string?,failure?:{type:string,message:string,details?:any,caused_by?:any}?}"
#define CALL_SHAPE                                                                                               \
	"Call{ref:integer,instance:integer,process:string,state:" CALL_STATE_SHAPE                               \
	",args:any,result:any,error:string?,"                                                                    \
	"attempts:integer,node:string?,called_ms:integer,returned_ms:integer?,kind:string,version:integer,"      \
	"attempt:integer,step:integer,started_ms:integer?,due_ms:integer?,lost:integer,progress:" PROGRESS_SHAPE \
	",reused_from:{instance:integer,ref:integer}?}"
#define REUSED_COLUMN                                                                               \
	"(SELECT json_object('instance', source_instance, 'ref', source_ref) FROM reused_call AS r" \
	" WHERE r.instance = pi_call.instance AND r.ref = pi_call.ref)"
#define EVENT_SHAPE                                                                                                    \
	"Event{seq:integer,instance:integer,time_ms:integer,kind:string,ref:integer?,process:string?,args:any,result:" \
	"any,"                                                                                                         \
	"error:string?,detail:any}"
#define LOGS_SHAPE                                                                                                     \
	"{items:[LogChunk{log:integer,ref:integer,attempt:integer,process:string,node:string,time_ms:integer,skipped:" \
	"integer,"                                                                                                     \
	"text:string}],next:string,more:boolean,unavailable:[string],removed:[string]}"

/* A start that waits is one native request, but the session cannot forget later responses while it is unanswered.
 * After this time it is therefore split into a start and a wait. */
#define COMBINED_START_MS 500

/* --- starting ----------------------------------------------------------------------------------------------------- */

char *start_key(struct exchange *exchange)
{
	const char *header = exchange_header(exchange, "Idempotency-Key");
	if (parameter_find(exchange, "key") != NULL || header == NULL || auth_is_scoped(exchange))
		return parameter_text(exchange, "key");
	return arena_string(&exchange->arena, slice_of(header));
}

static void begin_outcome(struct exchange *exchange, uint64_t id, const char *state)
{
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", id);
	json_write_string(&exchange->json, "state", state);
}

static void end_outcome(struct exchange *exchange)
{
	if (exchange->warning != NULL)
		json_write_string(&exchange->json, "warning", exchange->warning);
	if (exchange->warning != NULL && start_warning_is_skip(exchange->warning))
		json_write_bool(&exchange->json, "skipped", true);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

void reply_without_result(struct exchange *exchange, const char *state)
{
	begin_outcome(exchange, exchange->id, state);
	end_outcome(exchange);
}

void reply_finished(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	const Clusterd__Wire__Finished *finished = response->finished;
	begin_outcome(exchange, finished->instance, finished->state);
	if (payload.size != 0)
		json_write_raw(&exchange->json, "result", payload);
	write_types(&exchange->json, "types", finished->types);
	if (finished->error[0] != '\0')
		json_write_string(&exchange->json, "error", finished->error);
	end_outcome(exchange);
}

void reply_state(struct exchange *exchange, const char *table)
{
	struct query query = query_begin("SELECT id, state");
	if (exchange->warning != NULL)
		query_add_text(exchange, &query, ", ? AS warning", exchange->warning);
	buffer_format(&query.sql, " FROM %s", table);
	query_add_number(exchange, &query, "WHERE id = ?", (int64_t)exchange->id);
	query_reply_row(exchange, &query, "record any more of the earlier start of", parameter_text(exchange, "name"));
}

static void reply_running(struct exchange *exchange)
{
	reply_without_result(exchange, "running");
}

/* The start has succeeded, so the client must learn the id even if the wait fails. */
static bool wait_failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code != ERR_NOT_FOUND)
		exchange->native.expired(exchange);
	return error->code != ERR_NOT_FOUND;
}

static void await_instance(struct exchange *exchange, native_done *done, exchange_step *expired)
{
	Clusterd__Wire__Wait *body = native_prepare(exchange, &exchange->native, BODY(WAIT));
	body->instance = exchange->id;
	exchange->native.failed = wait_failed;
	native_wait(&exchange->native, SLICE(""), done, exchange->wait_until, expired);
}

static bool has_other_arguments(const Clusterd__Wire__Response *response)
{
	bool finished = response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED;
	return finished ? response->finished->other_arguments : response->started->other_arguments;
}

static void started(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	if (has_other_arguments(response)) {
		reply_error(exchange, ERR_REUSED,
		            "an instance with this key was already started with other arguments or in another queue");
		return;
	}
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED) {
		char warning[sizeof START_SKIPPED_FORMAT + 20];
		snprintf(warning, sizeof warning, START_SKIPPED_FORMAT, response->finished->instance);
		if (response->finished->skipped)
			exchange->warning = arena_string(&exchange->arena, slice_of(warning));
		reply_finished(exchange, response, payload);
		return;
	}
	exchange->id = response->started->instance;
	if (response->started->warning[0] != '\0')
		exchange->warning = arena_string(&exchange->arena, slice_of(response->started->warning));
	if (exchange->wait_until > loop_now(exchange->http->loop))
		await_instance(exchange, reply_finished, reply_running);
	else if (response->started->final_state[0] != '\0')
		reply_without_result(exchange, response->started->final_state);
	else if (response->started->existed && !start_warning_is_skip(response->started->warning))
		reply_state(exchange, "pi_instance");
	else
		reply_running(exchange);
}

/* The repeat has the same sequence number, so it learns the id of the instance and starts nothing. */
static void split_start(struct exchange *exchange)
{
	exchange->native.message.start->wait = false;
	native_send(&exchange->native, exchange->native.payload, started);
}

/* An empty name is most likely an unset variable, and running the instance outside its queue would be harmful. */
static bool check_start_options(struct exchange *exchange)
{
	if (parameter_find(exchange, "queue") != NULL && parameter_text(exchange, "queue")[0] == '\0')
		reply_invalid(exchange, "queue must not be empty; omit it to use no queue");
	else if (parameter_find(exchange, "deadline") != NULL && parameter_number(exchange, "deadline") == 0)
		reply_invalid(exchange, "deadline must be longer than 0; omit it to set no deadline");
	else if (parameter_find(exchange, "debounce") != NULL && parameter_number(exchange, "debounce") == 0)
		reply_invalid(exchange, "debounce must be longer than 0; omit it to start at once");
	return exchange->request != NULL;
}

static void start_many(struct exchange *exchange)
{
	if (check_start_options(exchange))
		handle_native(exchange);
}

static void start(struct exchange *exchange)
{
	if (!check_start_options(exchange))
		return;
	Clusterd__Wire__Start *body = native_bind(exchange);
	struct slice args;
	if (!envelope_of_args(exchange, &args, &body->args_types))
		return;
	msec split_at = msec_earlier(exchange->wait_until, loop_now(exchange->http->loop) + COMBINED_START_MS);
	body->key = start_key(exchange);
	exchange->has_scoped_key = auth_is_scoped(exchange) && parameter_find(exchange, "key") == NULL;
	/* The response to a start that waits has no room for a warning about these options. */
	bool may_warn = body->key[0] != '\0' && (body->priority != 0 || parameter_find(exchange, "at") != NULL ||
	                                         parameter_find(exchange, "delay") != NULL || body->labels[0] != '\0' ||
	                                         body->deadline_ms != 0 || body->release_files);
	body->wait = parameter_number(exchange, "wait") > 0 && !may_warn && !start_has_reuse_options(body);
	start_attach(&exchange->native.message, body);
	if (body->wait)
		native_wait(&exchange->native, args, started, split_at, split_start);
	else
		native_send(&exchange->native, args, started);
}

static void send_signal(struct exchange *exchange)
{
	Clusterd__Wire__Signal *body = native_bind(exchange);
	struct slice value;
	if (envelope_of_value(exchange, &value, &body->types))
		native_send(&exchange->native, value, reply_payload);
}

static void signalled(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", response->started->instance);
	json_write_bool(&exchange->json, "started", !response->started->existed);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

Clusterd__Wire__Start *bind_start_with_signal(struct exchange *exchange, struct slice *ret_args)
{
	const struct parameter_value *args = parameter_find(exchange, "args");
	const struct parameter_value *value = parameter_find(exchange, "value");
	if (!check_start_options(exchange))
		return NULL;
	Clusterd__Wire__Start *body = native_bind(exchange);
	if (value != NULL)
		body->signal_value = (ProtobufCBinaryData){value->text.size, (uint8_t *)(uintptr_t)value->text.data};
	body->args_types = types_in_member(parameter_find(exchange, "args_types"));
	body->signal_types = types_in_member(parameter_find(exchange, "types"));
	*ret_args = args != NULL ? args->text : SLICE("");
	return body;
}

static void signal_with_start(struct exchange *exchange)
{
	struct slice args;
	Clusterd__Wire__Start *body = bind_start_with_signal(exchange, &args);
	if (body == NULL)
		return;
	start_attach(&exchange->native.message, body);
	native_send(&exchange->native, args, signalled);
}

/* --- instances ---------------------------------------------------------------------------------------------------- */

static const char *instance_columns(struct exchange *exchange)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_format(
		&text,
		"id, key, process, version, state, %s, error, started_ms, finished_ms, priority, " INSTANCE_WAIT_COLUMNS
		", %s AS parent, %s",
		parameter_number(exchange, "brief") ? BRIEF_INSTANCE_VALUES : INSTANCE_ROUND_ARGS " AS args, result",
		PARENT_COLUMN,
		INSTANCE_OPTION_COLUMNS ", worker_job || '@' || build AS build, refusal AS not_moved, keep_id");
	if (!parameter_number(exchange, "brief"))
		buffer_format(&text, ", %s AS \"$failure\", %s", FAILURE_COLUMN, TYPES_COLUMNS);
	const char *columns = arena_string(&exchange->arena, buffer_slice(&text));
	buffer_finish(&text);
	return columns;
}

static void list_selected(struct exchange *exchange)
{
	struct instance_filter *filter = exchange->state;
	filter->before_id = (uint64_t)parameter_number(exchange, "after");
	struct query query = filter_query(exchange, filter, instance_columns(exchange));
	query_reply_list(exchange, &query, "");
}

static void list_instances(struct exchange *exchange)
{
	struct instance_filter *filter = exchange->state = arena_alloc(&exchange->arena, sizeof *filter);
	if (filter_read(exchange, filter))
		filter_resolve(exchange, list_selected);
}

static void show_instance(struct exchange *exchange)
{
	struct query query = query_begin("SELECT ");
	buffer_format(&query.sql, "%s FROM pi_instance", instance_columns(exchange));
	query_filter(exchange, &query, "WHERE id = ?", "id");
	query_reply_instance(exchange, &query, parameter_text(exchange, "id"));
}

static void show_finished(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	show_instance(exchange);
}

static void get_instance(struct exchange *exchange)
{
	exchange->id = (uint64_t)parameter_number(exchange, "id");
	if (parameter_number(exchange, "wait") > 0)
		await_instance(exchange, show_finished, show_instance);
	else
		show_instance(exchange);
}

static bool check_call_state(struct exchange *exchange)
{
	static const char *const states[] = {"", "waiting", "running", "done", "failed", "cancelled"};
	for (size_t i = 0; i < sizeof states / sizeof states[0]; i++) {
		if (strcmp(parameter_text(exchange, "progress"), states[i]) == 0)
			return true;
	}
	reply_invalid(exchange, "progress must be waiting, running, done, failed or cancelled");
	return false;
}

/* Of a File only the name counts, because a few digits occur in most hashes. */
#define CALL_HAS_TEXT                                                                                                 \
	"AND EXISTS (SELECT 1 FROM (SELECT lower(?) AS text) WHERE instr(lower(process), text) OR "                   \
	"instr(lower(error), text)"                                                                                   \
	" OR instr(lower(node), text) OR EXISTS (SELECT 1 FROM json_tree(args) AS t WHERE instr(lower(t.atom), text)" \
	" AND (t.key NOT IN ('sha256', 'size', 'mode') OR json_type(args, t.path || '.sha256') IS NULL)))"
#define CALL_SEARCH              \
	QUERY("search", AS_TEXT, \
	      "Only calls with this text in their process, node, error or the values of their arguments")

static void list_calls(struct exchange *exchange)
{
	if (!check_call_state(exchange))
		return;
	struct query query = query_begin("");
	buffer_format(&query.sql,
	              "SELECT ref, instance, process, state, %s, error, attempts, node, called_ms, returned_ms, kind, "
	              "version, attempt & 65535 AS attempt, step, started_ms, due_ms, lost, " PROGRESS_COLUMN
	              " AS progress, %s AS \"$reused_from\" FROM pi_call",
	              parameter_number(exchange, "brief") ? SHORT_VALUES : "args, result", REUSED_COLUMN);
	query_filter(exchange, &query, "WHERE instance = ?", "id");
	query_filter(exchange, &query, "AND process = ?", "process");
	query_filter(exchange, &query, CALL_HAS_TEXT, "search");
	query_filter(exchange, &query, "AND kind = ?", "kind");
	query_filter(exchange, &query, "AND progress = ?", "progress");
	query_filter(exchange, &query, "AND ref > ?", "after");
	buffer_append_string(&query.sql, " ORDER BY ref");
	query_filter(exchange, &query, "LIMIT -1 OFFSET ?", "offset");
	query_reply_list(exchange, &query, "");
}

static void list_progress(struct exchange *exchange)
{
	struct query query = query_begin("SELECT " PROGRESS_COLUMN
	                                 " AS progress, count(*) AS count, max(ref) AS last_ref FROM pi_call");
	query_filter(exchange, &query, "WHERE instance = ?", "id");
	query_filter(exchange, &query, "AND process = ?", "process");
	query_filter(exchange, &query, CALL_HAS_TEXT, "search");
	query_reply_list(exchange, &query, "GROUP BY 1");
}

static void list_history(struct exchange *exchange)
{
	bool reverse = parameter_number(exchange, "reverse") != 0;
	struct query query = query_begin("");
	buffer_format(&query.sql, "SELECT %s FROM pi_event",
	              parameter_number(exchange, "brief") ? BRIEF_EVENT_COLUMNS : EVENT_COLUMNS);
	query_filter(exchange, &query, "WHERE instance = ?", "id");
	query_filter(exchange, &query, "AND ref = ?", "ref");
	query_filter(exchange, &query, "AND kind = ?", "kind");
	query_filter(exchange, &query, reverse ? "AND seq < ?" : "AND seq > ?", "after");
	query_reply_list(exchange, &query, reverse ? "ORDER BY seq DESC" : "ORDER BY seq");
}

static void list_signals(struct exchange *exchange)
{
	struct query query = query_begin("SELECT seq, name, key AS \"$key\", value AS \"$value\" FROM signal");
	query_filter(exchange, &query, "WHERE instance = ?", "id");
	query_filter(exchange, &query, "AND seq > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY seq");
}

static void get_signals(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_signals);
}

static void get_calls(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_calls);
}

static void get_progress(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_progress);
}

static void get_history(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_history);
}

static void get_logs(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", handle_native);
}

static void forked(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", response->started->instance);
	if (response->started->warning[0] != '\0')
		json_write_string(&exchange->json, "warning", response->started->warning);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void fork_instance(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), forked);
}

#define BRIEF QUERY("brief", AS_BOOL, "Give null in place of values that are longer than 2,000 characters")
#define CALLED QUERY("process", AS_TEXT, "Only calls with this name")

/* clang-format off */
#define START_OPTIONS \
	QUERY("version", AS_NUMBER, "The version; default: the newest", .field = "version"), \
	QUERY("priority", AS_SIGNED, "From -1000 to 1000; higher ones run first", .field = "priority"), \
	QUERY("queue", AS_TEXT, "Instances with the same queue begin in order, by default one at a time", .field = "queue"), \
	QUERY("labels", AS_TEXT, "The instance's labels, as a JSON object of strings", .field = "labels"), \
	QUERY("deadline", AS_DURATION, "Cancel the instance if it takes longer than this", .field = "deadline_ms"), \
	QUERY("release_files", AS_BOOL, "Release its intermediate files when it completes", .field = "release_files"), \
	QUERY("keep_failed", AS_BOOL, "Keep the working directories of failed steps", .field = "keep_failed"), \
	QUERY("keep_going", AS_BOOL, "Finish the steps that do not depend on a failure", .field = "keep_going"), \
	QUERY("resume", AS_BOOL, "Reuse the earlier results of steps that take a file and return one", .field = "resume"), \
	QUERY("rerun", AS_TEXT, "Reuse no result of these processes, separated by commas", .field = "rerun"), \
	QUERY("no_cache", AS_BOOL, "Reuse no result", .field = "no_cache"), \
	QUERY("at", AS_NUMBER, "Do not begin before this time, in ms since 1970", .field = "at_ms"), \
	QUERY("delay", AS_DURATION, "Do not begin before this much time has passed", .field = "delay_ms")
#define KEY_OPTIONS \
	QUERY("reuse_key", AS_BOOL, "Start a new instance if the one with this key has finished or is cleaning up", \
	      .field = "reuse_key"), \
	QUERY("debounce", AS_DURATION, "Begin when no start with this key has come for this long, with the last arguments", \
	      .field = "debounce_ms"), \
	QUERY("debounce_max", AS_DURATION, "But at most this long after the first; default: ten times `debounce`", \
	      .field = "debounce_max_ms")
#define TYPES_MEMBERS \
	MEMBER("args_types", AS_JSON, "The types of the arguments, as the SDKs send them"), \
	MEMBER("types", AS_JSON, "The types of the value, as the SDKs send them")
#define INSTANCE_ROUTE(method, suffix, ...) method, "/v1/instances/{id}" suffix, __VA_ARGS__
#define CONTROL_ROUTE(value, name, past, node, route, bulk) \
	{INSTANCE_ROUTE route, .handle = handle_native, .request = BODY(CONTROL), .action = CONTROL_ON_WIRE(value), \
	 .parameters = PARAMETERS(INSTANCE)},

const struct route workflow_routes[] = {
	{"POST", "/v1/workflows/{name}/start", "startWorkflow", "Start a workflow, and optionally wait for its result", start,
	 .request = BODY(START), .body = "object",
	 .response = "Outcome{id:integer,state:" INSTANCE_STATE_SHAPE
		",result?:any,types?:any,error?:string,warning?:string,skipped?:boolean}",
	 .parameters = PARAMETERS(
		PATH("name", AS_TEXT, "The name of the workflow", .field = "process"), WAIT, START_OPTIONS,
		QUERY("key", AS_TEXT, "The instance's unique key; default: the Idempotency-Key; empty: none"), KEY_OPTIONS,
		ENVELOPE("`args` and `args_types`"))},
	{"POST", "/v1/workflows/{name}/starts", "startWorkflows", "Start up to 1,000 instances of a workflow", start_many,
	 .request = BODY(START_MANY), .body = "[{args?:object,args_types?:any,key?:string}]",
	 .response = "{items:[{id?:integer,warning?:string,error?:string,skipped?:boolean}]}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the workflow", .field = "process"), START_OPTIONS, KEY_OPTIONS)},
	{"POST", "/v1/workflows/{name}/signals/{signal}", "signalWithStart",
	 "Signal the unfinished instance with a key, starting it if there is none", signal_with_start,
	 .request = BODY(START_WITH), .response = "{id:integer,started:boolean}",
	 .parameters = PARAMETERS(
		PATH("name", AS_TEXT, "The name of the workflow", .field = "process"),
		PATH("signal", AS_TEXT, "The name of the signal", .field = "signal"),
		QUERY("redeliver", AS_BOOL, "If the instance ends without receiving the signal, send it to a new one, once",
		      .field = "redeliver"),
		QUERY("key", AS_TEXT, "The instance's unique key", .field = "key", .required = true),
		QUERY("signal_key", AS_TEXT, "The signal's key, as JSON", .field = "signal_key"), START_OPTIONS,
		MEMBER("args", AS_JSON, "The arguments of a new instance"),
		MEMBER("value", AS_JSON, "The value of the signal"), TYPES_MEMBERS)},
	{"POST", "/v1/workflows/{name}/requests/{request}", "requestWithStart",
	 "Send a request to the unfinished instance with a key, starting it if there is none", request_with_start,
	 .request = BODY(START_EXTENDED), .response = REPLY_SHAPE,
	 .parameters = PARAMETERS(
		PATH("name", AS_TEXT, "The name of the workflow", .field = "process"),
		PATH("request", AS_TEXT, "The name of the request", .field = "signal"), WAIT,
		QUERY("key", AS_TEXT, "The instance's unique key", .field = "key", .required = true),
		QUERY("signal_key", AS_TEXT, "The key of the request's signal, as JSON", .field = "signal_key"), START_OPTIONS,
		MEMBER("args", AS_JSON, "The arguments of a new instance"),
		MEMBER("value", AS_JSON, "The value of the request"), TYPES_MEMBERS)},
	{"GET", "/v1/instances", "listInstances", "List instances, newest first", list_instances,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS, .response = LIST_OF(INSTANCE_SHAPE),
	 .parameters = PARAMETERS(FILTER_PARAMETERS, BRIEF, PAGE(AS_NUMBER))},
	{"GET", "/v1/instances/{id}", "getInstance", "Show an instance, optionally after waiting for it to finish", get_instance,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS,
	 .response = INSTANCE_SHAPE, .parameters = PARAMETERS(INSTANCE, WAIT, BRIEF, CONSISTENCY)},
	{"GET", "/v1/instances/{id}/signals", "listSignals", "List the signals that no wait has consumed", get_signals,
	 .request = BODY(QUERY), .permission = PERMISSION_READ, .tokens = FOR_CLIENTS,
	 .response = LIST_OF("Signal{seq:integer,name:string,key:any,value:any}"),
	 .parameters = PARAMETERS(INSTANCE, PAGE(AS_NUMBER))},
	{"GET", "/v1/instances/{id}/calls", "listCalls", "List the calls of an instance", get_calls,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS, .response = LIST_OF(CALL_SHAPE),
	 .parameters = PARAMETERS(INSTANCE, CALLED, QUERY("kind", AS_TEXT, "Only calls of this kind, such as signal"),
		QUERY("progress", AS_TEXT, "Only calls that are waiting, running, done, failed or cancelled",
		      .shape = PROGRESS_SHAPE),
		QUERY("offset", AS_NUMBER, "Skip this many calls"), CALL_SEARCH, BRIEF, PAGE(AS_NUMBER))},
	{"GET", "/v1/instances/{id}/progress", "countCalls", "Count the calls of an instance by their progress", get_progress,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS,
	 .response = LIST_OF("{progress:" PROGRESS_SHAPE ",count:integer,last_ref:integer}"),
	 .parameters = PARAMETERS(INSTANCE, CALLED, CALL_SEARCH, CONSISTENCY)},
	{"GET", "/v1/instances/{id}/history", "listHistory", "List the events of an instance", get_history,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS, .response = LIST_OF(EVENT_SHAPE),
	 .parameters = PARAMETERS(INSTANCE, QUERY("ref", AS_NUMBER, "Only the events of this call"),
		QUERY("kind", AS_TEXT, "Only events of this kind, such as moved"),
		QUERY("reverse", AS_BOOL, "Newest first"), BRIEF, PAGE(AS_NUMBER))},
	{"GET", "/v1/instances/{id}/logs", "readStepLogs", "Read what the steps of an instance have logged", get_logs,
	 .request = BODY(READ_LOGS), .response = LOGS_SHAPE,
	 .parameters = PARAMETERS(INSTANCE, QUERY("ref", AS_NUMBER, "Only this call", .field = "ref"),
		QUERY("after", AS_TEXT, "The `next` of the previous response", .field = "after"), CONSISTENCY)},
	{"POST", "/v1/instances/{id}/signals/{name}", "sendSignal", "Send a signal; the body is its value", send_signal,
	 .request = BODY(SIGNAL), .body = "any", .response = "{warning?:string}",
	 .parameters = PARAMETERS(INSTANCE, PATH("name", AS_TEXT, "The name of the signal", .field = "name"),
		QUERY("ref", AS_NUMBER, "Refuse it unless the call with this number still waits for it", .field = "ref"),
		QUERY("key", AS_TEXT, "The signal's key, as JSON", .field = "key"), ENVELOPE("`value` and `types`"))},
	{"POST", "/v1/instances/{id}/cancel", "cancelInstance", "Cancel an instance", handle_native,
	 .request = BODY(CANCEL), .response = "{warning?:string}", .parameters = PARAMETERS(INSTANCE)},
	INSTANCE_ACTIONS(CONTROL_ROUTE, SKIP_ROW)
	{"GET", "/v1/instances/{id}/waiting", "explainInstance", "Explain why the calls of an instance wait", handle_native,
	 .request = BODY(EXPLAIN_INSTANCE),
	 .response = "{calls:[{ref:integer,process:string,reason:string,cause?:string,message:string}],no_retry?:string}",
	 .parameters = PARAMETERS(INSTANCE)},
	{"POST", "/v1/instances/{id}/fork", "forkInstance", "Start a new instance with the arguments of this one", fork_instance,
	 .request = BODY(FORK), .response = "{id:integer,warning?:string}",
	 .parameters = PARAMETERS(INSTANCE,
		MEMBER("from", AS_NUMBER, "Reuse the results before the operation with this ref", .field = "from_ref"),
		MEMBER("force", AS_BOOL, "Fork even if it reuses undone results or repeats work", .field = "force"))},
	{"POST", "/v1/instances/{id}/retry", "retryInstance", "Resume a failed instance from its failed calls", handle_native,
	 .request = BODY(RETRY), .response = "{warning?:string}",
	 .parameters = PARAMETERS(INSTANCE,
		MEMBER("same_versions", AS_BOOL, "Keep the versions that it started with", .field = "same_versions"),
		MEMBER("force", AS_BOOL, "Retry it even if its function has handled the failure", .field = "force"))},
	{.method = NULL},
};
/* clang-format on */
