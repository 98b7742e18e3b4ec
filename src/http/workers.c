/* Workers that poll over HTTP. The node sees each as a connected worker, and this file stands in for the connection:
 * it turns a poll into an offer, results and heartbeats, and holds the node's frames until a poll can take them. A
 * response may be lost, so a call is delivered again unless a later poll lists it as held. */
#include "http/worker_poll.h"

#include "base/utf8.h"
#include "records/version.h"
#include "wire/content.h"
#include "wire/message.h"

#define WORKERS_MAX 1024
#define SILENCE_MS 10000   /* without a poll, after which the worker is gone */
#define BROKEN_MS 2000     /* the same, after the connection of a poll has closed */
#define REDELIVER_MS 2000  /* without confirmation of a call */
#define ACKNOWLEDGE_MS 100 /* acknowledgements wait this long for a call to share a response with */
#define STOPPING_MS 250    /* between responses, while the node waits for cancelled calls to end */
#define REVIEW_MS 1000     /* between comparisons of its offers with the definitions */

struct worker_call {
	struct call_name name;
	struct buffer assignment; /* as JSON, until the worker confirms it */
	msec deliver_at;          /* MSEC_NEVER: confirmed */
	struct worker_log log;
	bool reported; /* its result has come */
	UT_hash_handle hh;
};

struct worker {
	struct http *http;
	uint64_t id;
	uint64_t connection;
	unsigned char identity[TOKEN_IDENTITY_SIZE]; /* of the token of its last poll */
	struct worker_offers offers;
	bool offered; /* the node has accepted an offer */
	msec review_at;
	char *host;
	uint32_t pid;
	uint64_t allocation;
	int64_t concurrency;
	int64_t sequence; /* the highest of its polls */
	struct worker_call *calls;
	struct call_ending *endings;
	uint64_t responses;
	struct ended_logs ended_logs;
	struct buffer cancel; /* names of calls as JSON strings, separated by commas */
	struct buffer taken;
	struct buffer timed_out; /* a part of `cancel` */
	bool broken;             /* it has no poll, and its connection has closed */
	bool offered_broken;     /* its last offer said so */
	bool retiring;           /* one of its polls has said so */
	bool is_new;
	bool reports_stops; /* its polls have `stopping` */
	bool changed;       /* it is in the list of changed workers */
	struct exchange *poll;
	msec notify_at; /* when `cancel` and `taken` are due */
	msec gone_at;   /* while there is no poll */
	struct loop_timer *timer;
	LIST_ENTRY(worker) link;
	UT_hash_handle hh;
	UT_hash_handle by_connection;
};

struct http_workers {
	struct worker *by_id;
	struct worker *by_connection;
	LIST_HEAD(, worker) changed;
	uint64_t last_connection;
};

/* --- calls -------------------------------------------------------------------------------------------------------- */

static void write_name(struct json_writer *json, const char *key, struct call_name name)
{
	const uint64_t numbers[] = {name.instance, name.ref, name.attempt, name.receipt};
	json_write_raw(json, key, SLICE("\""));
	for (size_t i = 0; i < 4; i++) {
		json_write_uint(&(struct json_writer){.out = json->out}, NULL, numbers[i]);
		buffer_append_char(json->out, i < 3 ? '-' : '"');
	}
}

static void add_name(struct buffer *list, struct call_name name)
{
	write_name(&(struct json_writer){.out = list, .comma = list->size != 0}, NULL, name);
}

uint64_t worker_id_of(const char *name)
{
	return content_receipt(slice_of(name), &(uint64_t){0}, 1) | 1;
}

static struct worker_call *call_find(const struct worker *worker, const struct call_name *name)
{
	struct worker_call *call;
	HASH_FIND(hh, worker->calls, name, CALL_KEY_SIZE, call);
	return call;
}

static struct worker_call *call_add(struct worker *worker, const struct call_name *name)
{
	struct worker_call *call = call_find(worker, name);
	if (call != NULL)
		return call;
	call = mem_zero(sizeof *call);
	call->name = *name;
	call->deliver_at = MSEC_NEVER;
	HASH_ADD(hh, worker->calls, name, CALL_KEY_SIZE, call);
	return call;
}

static void call_confirm(struct worker_call *call)
{
	call->deliver_at = MSEC_NEVER;
	buffer_finish(&call->assignment);
}

static void call_remove(struct worker *worker, struct worker_call *call)
{
	HASH_DEL(worker->calls, call);
	worker_log_end(worker->http, &call->log, &call->name, &worker->ended_logs);
	buffer_finish(&call->assignment);
	mem_free(call);
}

/* Returns the calls that no response has contained to the node, because the worker is going away. */
static void return_undelivered(struct worker *worker)
{
	struct worker_call *call;
	struct worker_call *next;
	HASH_ITER (hh, worker->calls, call, next) {
		struct call_id id = {call->name.instance, (uint32_t)call->name.ref, call->name.attempt};
		if (call->deliver_at != 0)
			continue;
		call_remove(worker, call);
		node_worker_missed(worker->http->node, worker->connection, id);
	}
}

/* --- responding --------------------------------------------------------------------------------------------------- */

static void write_list(struct json_writer *json, const char *key, struct buffer *list)
{
	json_begin_array(json, key);
	buffer_append_slice(json->out, buffer_slice(list));
	json_end_array(json);
	buffer_clear(list);
}

static void respond(struct worker *worker)
{
	struct exchange *poll = worker->poll;
	struct json_writer *json = &poll->json;
	msec now = loop_now(worker->http->loop);
	bool confirms = parameter_find(poll, "held") != NULL;
	worker->poll = NULL;
	worker->gone_at = now + SILENCE_MS;
	poll->cleanup = NULL;
	if (poll->request == NULL) {
		worker->gone_at = now + BROKEN_MS;
		worker->broken = true;
		return;
	}
	json_begin_object(json, NULL);
	json_begin_array(json, "calls");
	for (struct worker_call *call = worker->calls; call != NULL && poll->out.size < HTTP_BODY_MAX;
	     call = call->hh.next) {
		if (call->deliver_at > now)
			continue;
		json_write_raw(json, NULL, buffer_slice(&call->assignment));
		call->deliver_at = now + REDELIVER_MS;
		if (!confirms)
			call_confirm(call);
	}
	json_end_array(json);
	write_list(json, "cancel", &worker->cancel);
	if (worker->timed_out.size != 0)
		write_list(json, "timed_out", &worker->timed_out);
	write_list(json, "taken", &worker->taken);
	json_write_bool(json, "reset", worker->is_new);
	json_write_uint(json, "protocol", 2);
	json_write_bool(json, "retry_times", true);
	json_write_bool(json, "keeping", true);
	json_write_bool(json, "drops", true);
	json_write_bool(json, "successors", true);
	json_write_bool(json, "sequences", true);
	offers_write_advice(&worker->offers, now, json);
	json_end_object(json);
	worker->responses++;
	worker->is_new = false;
	worker->notify_at = MSEC_NEVER;
	reply_json(poll);
}

static msec response_due(const struct worker *worker)
{
	msec due = msec_earlier(worker->poll->wait_until, worker->notify_at);
	for (const struct worker_call *call = worker->calls; call != NULL; call = call->hh.next)
		due = msec_earlier(due, call->deliver_at);
	return due;
}

static void worker_destroy(struct worker *worker)
{
	struct http_workers *workers = worker->http->workers;
	return_undelivered(worker);
	HASH_DEL(workers->by_id, worker);
	HASH_DELETE(by_connection, workers->by_connection, worker);
	if (worker->changed)
		LIST_REMOVE(worker, link);
	node_connection_closed(worker->http->node, worker->connection);
	while (worker->calls != NULL)
		call_remove(worker,
		            worker->calls); /* NOLINT(clang-analyzer-unix.Malloc): it does not see through uthash */
	endings_forget_unlisted(&worker->endings);
	ended_logs_finish(&worker->ended_logs);
	loop_timer_destroy(worker->timer);
	offers_finish(&worker->offers);
	mem_free(worker->host);
	buffer_finish(&worker->cancel);
	buffer_finish(&worker->taken);
	buffer_finish(&worker->timed_out);
	mem_free(worker);
}

static int send_offer(struct worker *worker, Clusterd__Wire__Offer *message, struct error *error)
{
	message->worker = worker->id;
	message->credit = (uint32_t)worker->concurrency;
	message->processes = worker->offers.processes;
	message->n_processes = worker->offers.count;
	message->host = worker->host;
	message->namespace_name = worker->offers.namespace;
	message->pid = worker->pid;
	message->allocation = worker->allocation;
	message->retiring = worker->retiring;
	message->disconnected = worker->offered_broken = worker->broken;
	return node_worker_offer(worker->http->node, worker->connection, message, error);
}

/* The first review waits, because this node may not have applied what the worker has just declared. */
static void review_offers(struct worker *worker, msec now)
{
	struct error ignored;
	worker->review_at = now + REVIEW_MS;
	if (offers_review(worker->http, &worker->offers))
		send_offer(worker, &(Clusterd__Wire__Offer)CLUSTERD__WIRE__OFFER__INIT, &ignored);
	if (worker->offers.warn || worker->offers.pinned.size != 0)
		worker->notify_at = now;
}

static void review(void *context)
{
	struct worker *worker = context;
	msec now = loop_now(worker->http->loop);
	if (worker->offered && worker->review_at <= now)
		review_offers(worker, now);
	msec due = worker->poll != NULL ? response_due(worker) : MSEC_NEVER;
	if (due <= now)
		respond(worker);
	if (worker->broken && worker->offered && !worker->offered_broken) {
		struct error ignored;
		worker->concurrency = 0; /* New calls go to other workers, until its next poll. */
		send_offer(worker, &(Clusterd__Wire__Offer)CLUSTERD__WIRE__OFFER__INIT, &ignored);
	}
	if (worker->poll == NULL && worker->gone_at <= now) {
		if (!worker->broken && worker->pid != 0)
			node_worker_is_silent(worker->http->node, worker->connection);
		worker_destroy(worker);
		return;
	}
	loop_timer_set(worker->timer, worker->poll != NULL ? msec_earlier(due, worker->review_at) : worker->gone_at);
}

static void mark_changed(struct worker *worker)
{
	if (!worker->changed)
		LIST_INSERT_HEAD(&worker->http->workers->changed, worker, link);
	worker->changed = true;
	http_wake(worker->http);
}

void workers_run(struct http *http)
{
	struct worker *worker;
	while ((worker = LIST_FIRST(&http->workers->changed)) != NULL) {
		LIST_REMOVE(worker, link);
		worker->changed = false;
		review(worker);
	}
}

/* --- frames from the node ----------------------------------------------------------------------------------------- */

static void assign(struct worker *worker, const Clusterd__Wire__Assignment *assignment, struct slice input)
{
	struct call_name name = {assignment->instance, assignment->ref, assignment->attempt, assignment->receipt};
	struct worker_call *call = call_add(worker, &name);
	struct json_writer json = {.out = &call->assignment};
	buffer_clear(&call->assignment);
	call->deliver_at = 0;
	if (call->log.process == NULL)
		call->log.process = mem_string(assignment->process);
	json_begin_object(&json, NULL);
	write_name(&json, "call", name);
	json_write_string(&json, "process", assignment->process);
	json_write_int(&json, "version", assignment->version);
	json_write_raw(&json, "input", input);
	write_types(&json, "args_types", assignment->args_types);
	json_write_int(&json, "instance", (int64_t)assignment->instance);
	json_write_int(&json, "ref", assignment->ref);
	json_write_int(&json, "attempt", (int64_t)(assignment->attempt & ATTEMPT_NUMBER_MASK));
	json_write_int(&json, "timeout_ms", (int64_t)assignment->timeout_ms);
	json_write_int(&json, "heartbeat_ms", (int64_t)assignment->heartbeat_ms);
	if (assignment->started_ms != 0)
		json_write_uint(&json, "started_ms", assignment->started_ms);
	if (assignment->attempts_left != 0)
		json_write_uint(&json, "retries_left", assignment->attempts_left - 1);
	if (assignment->crashes != 0)
		json_write_uint(&json, "crashes", assignment->crashes);
	if (assignment->no_function)
		json_write_bool(&json, "no_function", true);
	if (assignment->lineage[0] != '\0')
		json_write_string(&json, "lineage", assignment->lineage);
	if (assignment->traceparent[0] != '\0')
		json_write_string(&json, "traceparent", assignment->traceparent);
	json_end_object(&json);
}

static void notify(struct worker *worker, struct buffer *list, struct call_name name, msec delay)
{
	add_name(list, name);
	worker->notify_at = msec_earlier(worker->notify_at, loop_now(worker->http->loop) + delay);
}

static void end_call(struct worker *worker, struct buffer *list, struct call_name name, msec delay)
{
	struct worker_call *call = call_find(worker, &name);
	if (call == NULL)
		return;
	if (call->deliver_at != 0) {
		endings_add(&worker->endings, call->name, list, worker->responses);
		notify(worker, list, call->name, delay);
		if (list == &worker->timed_out)
			add_name(&worker->cancel, call->name);
	}
	call_remove(worker, call);
}

static void repeat_ending(struct worker *worker, const struct call_name *name)
{
	struct buffer *list = endings_repeat(worker->endings, name, worker->responses);
	notify(worker, &worker->cancel, *name, ACKNOWLEDGE_MS);
	if (list != NULL && list != &worker->cancel)
		add_name(list, *name);
}

void http_send_frame(struct http *http, uint64_t connection, int frame_type, const ProtobufCMessage *message,
                     struct slice payload)
{
	struct worker *worker = NULL;
	if (http != NULL)
		HASH_FIND(by_connection, http->workers->by_connection, &connection, sizeof connection, worker);
	if (worker == NULL)
		return;
	if (frame_type == FRAME_ASSIGNMENT) {
		assign(worker, (const Clusterd__Wire__Assignment *)message, payload);
	} else if (frame_type == FRAME_ABANDON) {
		const Clusterd__Wire__Abandon *abandon = (const Clusterd__Wire__Abandon *)message;
		struct call_name name = {abandon->instance, abandon->ref, abandon->attempt, 0};
		end_call(worker, abandon->timed_out ? &worker->timed_out : &worker->cancel, name, 0);
		if (worker->reports_stops) /* Its next poll says whether the call has ended. */
			worker->notify_at = 0;
	} else if (frame_type == FRAME_RESULT_TAKEN) {
		const Clusterd__Wire__Taken *taken = (const Clusterd__Wire__Taken *)message;
		end_call(worker, &worker->taken, (struct call_name){taken->instance, taken->ref, taken->attempt, 0},
		         ACKNOWLEDGE_MS);
	}
	mark_changed(worker);
}

/* --- handling a poll ---------------------------------------------------------------------------------------------- */

static struct worker *worker_create(struct http *http, uint64_t id, const char *workflows)
{
	struct http_workers *workers = http->workers;
	struct worker *worker = mem_zero(sizeof *worker);
	worker->http = http;
	worker->id = id;
	worker->offers.workflows = workflows[0] != '\0' ? mem_string(workflows) : NULL;
	worker->connection = ++workers->last_connection;
	worker->is_new = true;
	worker->notify_at = MSEC_NEVER;
	worker->review_at = loop_now(http->loop) + REVIEW_MS;
	worker->timer = loop_timer_create(http->loop, review, worker);
	HASH_ADD(hh, workers->by_id, id, sizeof worker->id, worker);
	HASH_ADD(by_connection, workers->by_connection, connection, sizeof worker->connection, worker);
	return worker;
}

static void add_held(struct exchange *exchange, struct worker *worker, Clusterd__Wire__Offer *offer,
                     const struct call_name *name)
{
	if (call_find(worker, name) != NULL)
		return;
	Clusterd__Wire__Held *held = arena_alloc(&exchange->arena, sizeof *held);
	clusterd__wire__held__init(held);
	held->instance = name->instance;
	held->ref = (uint32_t)name->ref;
	held->attempt = name->attempt;
	held->receipt = name->receipt;
	offer->held[offer->n_held++] = held;
	call_add(worker, name);
}

/* Polls travel on several connections. One that was overtaken must not bring back slots that the worker has withdrawn. */
static int64_t newest_concurrency(struct exchange *exchange, struct worker *worker)
{
	int64_t sequence = parameter_number(exchange, "sequence");
	if (sequence != 0 && sequence < worker->sequence)
		return worker->concurrency;
	if (sequence != 0)
		worker->sequence = sequence;
	return parameter_number(exchange, "concurrency");
}

/* Sends an offer if it has changed. The first one has the calls that the worker brings from another node. Returns false if
 * it has responded with an error. */
static bool offer(struct exchange *exchange, struct worker *worker, const struct poll *poll)
{
	Clusterd__Wire__Offer message = CLUSTERD__WIRE__OFFER__INIT;
	struct error error = {0};
	int64_t concurrency = newest_concurrency(exchange, worker);
	bool same = slice_equal(parameter_find(exchange, "processes")->text, buffer_slice(&worker->offers.json));
	uint64_t allocation = (uint64_t)parameter_number(exchange, "allocation");
	bool retires = !worker->retiring && parameter_number(exchange, "retiring");
	worker->broken = false;
	if (same && !retires && !worker->offered_broken && concurrency == worker->concurrency &&
	    allocation == worker->allocation)
		return true;
	if (!same && !offers_read(exchange, &worker->offers))
		return false;
	if (offers_pin(worker->http, &worker->offers))
		worker->notify_at = 0;
	worker->concurrency = concurrency;
	worker->allocation = allocation;
	worker->retiring = worker->retiring || retires;
	mem_free(worker->host);
	worker->host = mem_format("%.*s", SLICE_ARGS(utf8_cut(slice_of(parameter_text(exchange, "host")), 255)));
	worker->pid = (uint32_t)parameter_number(exchange, "pid");
	if (!worker->offered) {
		message.held = arena_alloc(&exchange->arena,
		                           (poll->held_count + poll->result_count + 1) * sizeof(void *));
		for (size_t i = 0; i < poll->held_count; i++)
			add_held(exchange, worker, &message, poll->held[i]);
		for (size_t i = 0; i < poll->result_count; i++)
			add_held(exchange, worker, &message, &poll->results[i]->name);
		if (message.n_held != 0)
			worker->notify_at = 0; /* It needs to see `reset` soon. */
	}
	if (send_offer(worker, &message, &error) == 0)
		return worker->offered = true;
	buffer_clear(&worker->offers.json);
	reply_error(exchange, error.code, error.text);
	return false;
}

static bool may_log(const struct worker *worker, const struct call_name *name)
{
	struct call_id call = {name->instance, (uint32_t)name->ref, name->attempt};
	return node_worker_may_log(worker->http->node, worker->connection, call, name->receipt);
}

/* A worker sends a result again until it is taken, but its traceback is logged once. */
static void log_result(struct worker *worker, struct worker_call *call, const struct result *result)
{
	if (!call->reported && result->message.failed)
		worker_log_failure(worker->http, &call->log, &call->name, 0, result->traceback);
	else if (!call->reported)
		worker_log_answer(worker->http, &call->log, &call->name, result->payload);
	call->reported = true;
}

static void take_reports(struct worker *worker, const struct poll *poll)
{
	struct node *node = worker->http->node;
	struct error error;
	for (size_t i = 0; i < poll->held_count; i++) {
		struct worker_call *call = call_find(worker, poll->held[i]);
		if (call != NULL)
			call_confirm(call);
		else
			repeat_ending(worker, poll->held[i]);
	}
	/* A poll that lists no call and asks for none may come from a watchdog, which does not know the calls. */
	if (poll->held_count != 0 || worker->concurrency != 0)
		endings_forget_unlisted(&worker->endings);
	for (size_t i = 0; i < poll->heartbeat_count; i++) {
		Clusterd__Wire__Heartbeat heartbeat = CLUSTERD__WIRE__HEARTBEAT__INIT;
		heartbeat.instance = poll->heartbeats[i]->instance;
		heartbeat.ref = (uint32_t)poll->heartbeats[i]->ref;
		heartbeat.attempt = poll->heartbeats[i]->attempt;
		node_worker_heartbeat(node, worker->connection, &heartbeat);
	}
	for (size_t i = 0; i < poll->log_count; i++) {
		const struct log_text *log = poll->logs[i];
		struct worker_call *call = call_find(worker, &log->name);
		if (!may_log(worker, &log->name))
			continue;
		if (call != NULL)
			worker_log_write(worker->http, &call->log, &call->name, log->ref, log->text);
		else
			ended_logs_write(worker->http, &worker->ended_logs, &log->name, log->ref, log->text);
	}
	for (size_t i = 0; i < poll->result_count; i++) {
		const struct result *result = poll->results[i];
		if (result->unstarted) {
			struct call_id id = {result->name.instance, (uint32_t)result->name.ref, result->name.attempt};
			call_confirm(call_add(worker, &result->name));
			end_call(worker, &worker->taken, result->name, 0);
			node_worker_missed(node, worker->connection, id);
			continue;
		}
		struct worker_call *known = call_find(worker, &result->name);
		if (known != NULL && may_log(worker, &result->name))
			log_result(worker, known, result);
		call_confirm(call_add(worker, &result->name));
		if (node_worker_result(node, worker->connection, &result->message, result->payload, &error) != 0)
			end_call(worker, &worker->cancel, result->name, 0);
	}
}

/* A call that is still in `held` may be one whose cancellation the worker has yet to see. */
static void take_stopping(struct exchange *exchange, struct worker *worker, const struct poll *poll)
{
	size_t count = poll->held_count + poll->stopping_count;
	struct call_id *calls = arena_alloc(&exchange->arena, (count + 1) * sizeof *calls);
	for (size_t i = 0; i < count; i++) {
		const struct call_name *name = i < poll->held_count ? poll->held[i]
		                                                    : poll->stopping[i - poll->held_count];
		calls[i] = (struct call_id){name->instance, (uint32_t)name->ref, name->attempt};
		if (i >= poll->held_count)
			node_worker_is_stopping(worker->http->node, worker->connection, calls[i], name->receipt);
	}
	worker->reports_stops = true;
	if (node_worker_still_runs(worker->http->node, worker->connection, calls, count))
		worker->notify_at = msec_earlier(worker->notify_at, loop_now(worker->http->loop) + STOPPING_MS);
}

static void poll_abandoned(struct exchange *exchange)
{
	struct worker *worker = exchange->state;
	respond(worker);
	mark_changed(worker);
}

static void handle_poll(struct exchange *exchange)
{
	struct http *http = exchange->http;
	struct poll poll = {0};
	struct worker *worker;
	if (!poll_read(exchange, &poll))
		return;
	const struct credential *credential = node_credential(http->node, exchange->identity);
	if (credential == NULL) {
		auth_check_still_valid(exchange);
		return;
	}
	const char *workflows = credential->scope.workflows;
	uint64_t id = worker_id_of(parameter_text(exchange, "worker"));
	HASH_FIND(hh, http->workers->by_id, &id, sizeof id, worker);
	if (worker == NULL && workers_count(http) >= WORKERS_MAX) {
		reply_problem(exchange, 429, "busy", "this node already serves %d HTTP workers", WORKERS_MAX);
		return;
	}
	if (worker == NULL) {
		worker = worker_create(http, id, workflows);
		memcpy(worker->offers.namespace, exchange->namespace, sizeof exchange->namespace);
	}
	if (strcmp(worker->offers.workflows != NULL ? worker->offers.workflows : "", workflows) != 0 ||
	    strcmp(worker->offers.namespace, exchange->namespace) != 0) {
		reply_error(exchange, ERR_DENIED, "permission denied: a worker with another scope has this id");
		return;
	}
	worker->offers.of_task = credential->kind == CREDENTIAL_TASK && credential->role == TOKEN_ROLE_SCOPED_WORK;
	memcpy(worker->identity, exchange->identity, sizeof worker->identity);
	node_connection_authenticated(http->node, worker->connection, worker->identity);
	mark_changed(worker); /* A new worker whose offer is refused is destroyed from there. */
	if (!offer(exchange, worker, &poll))
		return;
	take_reports(worker, &poll);
	if (worker->poll != NULL)
		respond(worker);
	if (parameter_find(exchange, "stopping") != NULL)
		take_stopping(exchange, worker, &poll);
	else if (worker->is_new && worker->pid != 0)
		worker->notify_at = 0; /* It may have calls to list there, once it knows the protocol. */
	worker->poll = exchange;
	worker->broken = false;
	connection_set_worker(exchange->connection, id);
	exchange->state = worker;
	exchange->cleanup = poll_abandoned;
	if (parameter_number(exchange, "leave")) {
		node_worker_leaves(http->node, worker->connection);
		return_undelivered(worker);
		respond(worker);
		worker_destroy(worker);
	}
}

/* A worker that tells its process id keeps its connections between polls, so this means that it has probably died. A
 * script may well use a new connection for each poll, and pause in between. */
void workers_connection_closed(struct http *http, uint64_t id)
{
	struct worker *worker;
	HASH_FIND(hh, http->workers->by_id, &id, sizeof id, worker);
	if (worker == NULL || worker->poll != NULL || worker->pid == 0)
		return;
	worker->gone_at = msec_earlier(worker->gone_at, loop_now(http->loop) + BROKEN_MS);
	worker->broken = true;
	mark_changed(worker);
}

void workers_check_tokens(struct http *http)
{
	struct worker *worker;
	struct worker *next;
	HASH_ITER (hh, http->workers->by_id, worker, next) {
		if (node_credential(http->node, worker->identity) != NULL)
			continue;
		if (worker->poll != NULL)
			respond(worker); /* The poll has been refused already; this only lets go of it. */
		worker_destroy(worker);
	}
}

void workers_open(struct http *http)
{
	http->workers = mem_zero(sizeof *http->workers);
	http->workers->last_connection = HTTP_CONNECTION;
}

void workers_close(struct http *http)
{
	struct worker *worker;
	struct worker *next;
	HASH_ITER (hh, http->workers->by_id, worker, next)
		worker_destroy(worker);
	mem_free(http->workers);
}

uint32_t workers_count(const struct http *http)
{
	return HASH_COUNT(http->workers->by_id);
}

/* clang-format off */
const struct route worker_routes[] = {
	{"POST", "/v1/workers/poll", "poll", "Hand in results and heartbeats, and wait for calls and cancellations", handle_poll,
	 .permission = PERMISSION_WORK, .tokens = FOR_WORKERS, .passed_on = "output",
	 .response = "{calls:[Assignment{call:string,process:string,version:integer,input:object,instance:integer,ref:integer,"
	             "attempt:integer,timeout_ms:integer,heartbeat_ms:integer,started_ms?:integer,traceparent?:string,"
	             "args_types?:any,lineage?:string,retries_left?:integer,crashes?:integer,no_function?:boolean}],cancel:[string],"
	             "timed_out?:[string],taken:[string],reset:boolean,"
	             "protocol?:integer,retry_times?:boolean,keeping?:boolean,successors?:boolean,sequences?:boolean,"
	             "drops?:boolean,declare?:boolean,warnings?:[{process:string,message:string}],"
	             "signatures?:[{process:string,signature:string}]}",
	 .parameters = PARAMETERS(
		MEMBER("worker", AS_TEXT, "A random id that the worker keeps for its lifetime", .required = true),
		MEMBER("processes", AS_ARRAY, "What it serves: names, or objects with a name and a signature", .required = true,
		       .shape = "[string|{name:string,workflow?:boolean,open?:boolean,signature?:string,claim?:string,"
		                "parameters?:[{name:string,type?:any,default?:any,optional?:boolean}]}]"),
		MEMBER("concurrency", AS_NUMBER, "The number of calls that it may run in total", .required = true),
		MEMBER("wait", AS_DURATION, "How long to wait for something to respond with; at most 60s"),
		MEMBER("held", AS_ARRAY, "The calls received and not yet taken or cancelled", .shape = "[string]"),
		MEMBER("stopping", AS_ARRAY, "The cancelled calls that have not ended yet", .shape = "[string]"),
		MEMBER("heartbeats", AS_ARRAY, "The calls that are making progress", .shape = "[string]"),
		MEMBER("results", AS_ARRAY, "The calls that have finished",
		       .shape = "[Result{call:string,output?:any,metadata?:object,error?:string,retry?:boolean,type?:string,"
		                "traceback?:string,timed_out?:boolean,details?:any,caused_by?:any,retry_after_ms?:integer,"
		                "unstarted?:boolean}]"),
		MEMBER("logs", AS_ARRAY, "What its calls have logged", .shape = "[{call:string,ref?:integer,text:string}]"),
		MEMBER("host", AS_TEXT, "Where it runs, for the list of workers"),
		MEMBER("pid", AS_NUMBER, "Its process id there"),
		MEMBER("allocation", AS_NUMBER, "CLUSTERD_ALLOCATION, if it runs in a task"),
		MEMBER("retiring", AS_BOOL, "It is going to exit, and its job should start a successor"),
		MEMBER("sequence", AS_NUMBER, "Rises with each poll; the concurrency of an overtaken poll is ignored"),
		MEMBER("leave", AS_BOOL, "This is the worker's last poll"))},
	{.method = NULL},
};
/* clang-format on */
