/* RPC calls: their life on the calling and the serving side, deadlines, and flow control for streams. Extensions refer to
 * calls by number, and a callback may end any call, so no pointer to a call is used after a callback. */
#include "extension/internal.h"

#include <inttypes.h>
#include <stdio.h>

#define OPEN_CALLS_MAX 16384 /* of one extension */
#define CREDIT_BYTES (RPC_WINDOW / 4)
#define QUIET_MS 10000

struct call_key {
	uint64_t node; /* the other side */
	uint64_t id;   /* the caller's number for the call */
};

struct call {
	uint64_t id;
	struct call_key key;
	struct clusterd_extension *owner;
	bool serving;
	char service[CLUSTERD_RPC_NAME_MAX + 1];
	uint64_t position; /* of the request in the channel; 0 if this side has not sent one */
	uint32_t timeout_ms;
	msec deadline;
	size_t deadline_index;
	struct clusterd_error *refusal; /* why the request was not sent; the timer reports it */
	struct clusterd_rpc_callbacks callbacks;
	void *context;
	size_t in_flight; /* bytes of messages sent and not yet credited */
	size_t consumed;  /* bytes of messages received and not yet credited */
	bool blocked;
	bool paused;
	bool sent_last;
	UT_hash_handle hh;
	UT_hash_handle served_hh;
};

void rpc_warn(struct extensions *runtime, const char *format, ...)
{
	struct error warning;
	va_list args;
	if (loop_now(runtime->loop) < runtime->quiet_until)
		return;
	runtime->quiet_until = loop_now(runtime->loop) + QUIET_MS;
	va_start(args, format);
	error_setv(&warning, ERR_INVALID, format, args);
	va_end(args);
	log_write(LOG_WARNING, "rpc", "%s", warning.text);
}

size_t rpc_open_calls(const struct extensions *runtime)
{
	return HASH_COUNT(runtime->calls);
}

static struct call *find(const struct extensions *runtime, uint64_t id)
{
	struct call *call = runtime->arriving;
	if (call == NULL || call->id != id)
		HASH_FIND(hh, runtime->calls, &id, sizeof id, call);
	return call;
}

static struct call *find_own(const struct clusterd_extension *extension, uint64_t id)
{
	struct call *call = find(extension->runtime, id);
	return call != NULL && call->owner == extension ? call : NULL;
}

static struct call *find_for_frame(const struct extensions *runtime, uint64_t node, const struct rpc_frame *frame)
{
	struct call_key key = {node, frame->call};
	struct call *call;
	if ((frame->flags & RPC_FROM_CALLER) != 0) {
		HASH_FIND(served_hh, runtime->served, &key, sizeof key, call);
		return call;
	}
	call = find(runtime, frame->call);
	return call != NULL && call->position != 0 && call->key.node == node ? call : NULL;
}

static void call_init(struct call *call, struct clusterd_extension *owner, uint64_t node)
{
	uint64_t id = ++owner->runtime->last_call;
	*call = (struct call){.id = id, .key = {node, id}, .owner = owner};
	owner->open_calls++;
}

/* The timer is only ever moved earlier, because most calls end long before their deadline. */
static void schedule_deadline(struct extensions *runtime)
{
	const struct call *first = heap_top(&runtime->deadlines);
	if (first == NULL || first->deadline >= runtime->deadline_timer_due)
		return;
	runtime->deadline_timer_due = first->deadline;
	loop_timer_set(runtime->deadline_timer, first->deadline);
}

/* Enters a copy of a call into the tables. */
static void call_keep(const struct call *original, msec delay)
{
	struct extensions *runtime = original->owner->runtime;
	struct call *call = mem_copy(original, sizeof *call);
	call->deadline = loop_now(runtime->loop) + delay;
	HASH_ADD(hh, runtime->calls, id, sizeof call->id, call);
	if (call->serving)
		HASH_ADD(served_hh, runtime->served, key, sizeof call->key, call);
	heap_insert(&runtime->deadlines, call);
	schedule_deadline(runtime);
}

static void call_destroy(struct call *call)
{
	struct extensions *runtime = call->owner->runtime;
	call->owner->open_calls--;
	if (call == runtime->arriving) {
		runtime->arriving = NULL;
		return;
	}
	HASH_DELETE(hh, runtime->calls, call);
	if (call->serving)
		HASH_DELETE(served_hh, runtime->served, call);
	heap_remove(&runtime->deadlines, call->deadline_index);
	mem_free(call->refusal);
	mem_free(call);
}

static uint64_t send_frame(const struct call *call, struct rpc_frame frame)
{
	frame.call = call->key.id;
	if (!call->serving)
		frame.flags |= RPC_FROM_CALLER;
	return channel_send(call->owner->runtime, call->key.node, &frame);
}

static struct rpc_frame error_frame(const struct clusterd_error *error)
{
	return (struct rpc_frame){
		.kind = RPC_ERROR, .value = 0u - (uint32_t)error->code, .data = slice_of(error->text)};
}

static void send_error(const struct call *call, const struct clusterd_error *error)
{
	if (call->refusal == NULL)
		send_frame(call, error_frame(error));
}

/* Ends this side of a call and reports it to the extension. */
static void finish(struct call *call, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	clusterd_rpc_done *done = call->owner->state != EXTENSION_FAILED ? call->callbacks.done : NULL;
	void *context = call->context;
	const struct clusterd_extension *owner = call->owner;
	struct rpc_counts *counts = &call->owner->runtime->counts;
	if (error != NULL && !call->serving) {
		counts->failed++;
		counts->timeouts += error->code == CLUSTERD_ERR_TIMEOUT;
	}
	if (error != NULL && call->serving && error->code == CLUSTERD_ERR_TIMEOUT)
		rpc_warn(call->owner->runtime, "service %s of extension %s did not answer within %" PRIu32 " ms",
		         call->service, call->owner->name, call->timeout_ms);
	call_destroy(call);
	if (done != NULL)
		AS_EXTENSION(owner, done(context, reply, error));
}

static void expire(struct call *call)
{
	struct extensions *runtime = call->owner->runtime;
	struct clusterd_error error;
	if (call->refusal != NULL)
		error = *call->refusal;
	else
		clusterd_error_set(&error, CLUSTERD_ERR_TIMEOUT,
		                   "service %s on %s did not answer within %" PRIu32 " ms", call->service,
		                   members_name(runtime, call->serving ? runtime->node_id : call->key.node),
		                   call->timeout_ms);
	send_error(call, &error);
	finish(call, NULL, &error);
}

static void on_deadline(void *context)
{
	struct extensions *runtime = context;
	uint64_t last =
		runtime->last_call; /* A call that a callback starts, and that is refused, waits for the next round. */
	struct call *call;
	runtime->deadline_timer_due = MSEC_NEVER;
	while ((call = heap_top(&runtime->deadlines)) != NULL && call->deadline <= loop_now(runtime->loop) &&
	       call->id <= last)
		expire(call);
	schedule_deadline(runtime);
}

static bool expires_before(const void *left, const void *right)
{
	const struct call *a = left;
	const struct call *b = right;
	return a->deadline != b->deadline ? a->deadline < b->deadline : a->id < b->id;
}

static void note_index(void *call, size_t index)
{
	((struct call *)call)->deadline_index = index;
}

void rpc_init(struct extensions *runtime)
{
	runtime->deadlines = (struct heap){.before = expires_before, .moved = note_index};
	runtime->deadline_timer = loop_timer_create(runtime->loop, on_deadline, runtime);
	runtime->deadline_timer_due = MSEC_NEVER;
}

void rpc_finish(struct extensions *runtime)
{
	loop_timer_destroy(runtime->deadline_timer);
	heap_finish(&runtime->deadlines);
}

static int check_size(size_t size, struct clusterd_error *error)
{
	if (size <= CLUSTERD_RPC_MESSAGE_MAX)
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "an RPC message of %zu bytes exceeds the limit of %u",
	                          size, CLUSTERD_RPC_MESSAGE_MAX);
}

static int check_queue(const struct extensions *runtime, uint64_t node, struct clusterd_error *error)
{
	if (!channel_is_full(runtime, node))
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_BUSY, "more than %u bytes of RPC messages are queued for %s",
	                          RPC_QUEUE_MAX, members_name(runtime, node));
}

static int check_request(const struct rpc_frame *request, struct clusterd_error *error)
{
	if (rpc_is_name(request->service) && rpc_is_name(request->method))
		return check_size(request->data.size, error);
	return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
	                          "service and method names consist of 1 to %d letters, digits, '_', '-' and '.'",
	                          CLUSTERD_RPC_NAME_MAX);
}

static int check_capacity(const struct clusterd_extension *extension, struct clusterd_error *error)
{
	if (extension->open_calls < OPEN_CALLS_MAX)
		return 0;
	return clusterd_error_set(error, CLUSTERD_ERR_BUSY, "extension %s has reached the limit of %d open calls",
	                          extension->name, OPEN_CALLS_MAX);
}

/* The calling side */

static uint64_t start(struct clusterd_extension *extension, uint64_t node, struct rpc_frame request, int timeout_ms,
                      const struct clusterd_rpc_callbacks *callbacks, void *context)
{
	struct extensions *runtime = extension->runtime;
	struct clusterd_error error;
	if (extension->state != EXTENSION_RUNNING)
		return 0;
	node = node != 0 ? node : runtime->node_id;
	bool refused = check_request(&request, &error) != 0 || check_capacity(extension, &error) != 0 ||
	               members_check_callable(runtime, node, &error) != 0 || check_queue(runtime, node, &error) != 0;
	struct call call;
	call_init(&call, extension, node);
	if (callbacks != NULL)
		call.callbacks = *callbacks;
	call.context = context;
	call.sent_last = (request.flags & RPC_LAST) != 0;
	call.timeout_ms = timeout_ms > 0 ? (uint32_t)timeout_ms : CLUSTERD_RPC_TIMEOUT_MS;
	runtime->counts.started++;
	if (refused) {
		call.refusal = mem_copy(&error, sizeof error);
	} else {
		memcpy(call.service, request.service.data, request.service.size);
		request.value = call.timeout_ms;
		call.position = send_frame(&call, request);
	}
	call_keep(&call, refused ? 0 : call.timeout_ms);
	return call.id;
}

uint64_t clusterd_rpc_open(struct clusterd_extension *extension, uint64_t node, const char *service, const char *method,
                           const void *data, size_t size, int timeout_ms,
                           const struct clusterd_rpc_callbacks *callbacks, void *context)
{
	struct rpc_frame request = {
		.kind = RPC_REQUEST, .service = slice_of(service), .method = slice_of(method), .data = {data, size}};
	return start(extension, node, request, timeout_ms, callbacks, context);
}

uint64_t clusterd_rpc_call(struct clusterd_extension *extension, uint64_t node, const char *service, const char *method,
                           const void *data, size_t size, int timeout_ms, clusterd_rpc_done *done, void *context)
{
	struct rpc_frame request = {
		.kind = RPC_REQUEST,
		.flags = RPC_LAST,
		.service = slice_of(service),
		.method = slice_of(method),
		.data = {data, size},
	};
	return start(extension, node, request, timeout_ms, &(struct clusterd_rpc_callbacks){.done = done}, context);
}

/* Both sides */

int clusterd_rpc_fail(struct clusterd_extension *extension, uint64_t call, int code, const char *text)
{
	struct call *own = find_own(extension, call);
	struct clusterd_error error;
	if (own == NULL)
		return CLUSTERD_ERR_CLOSED;
	code = code < 0 ? code : CLUSTERD_ERR_IO;
	clusterd_error_set(&error, code, "%s", text != NULL ? text : clusterd_code_name(code));
	send_error(own, &error);
	call_destroy(own);
	return 0;
}

int clusterd_rpc_cancel(struct clusterd_extension *extension, uint64_t call)
{
	return clusterd_rpc_fail(extension, call, CLUSTERD_ERR_CLOSED, "the call was cancelled");
}

int clusterd_rpc_send(struct clusterd_extension *extension, uint64_t call, const void *data, size_t size, bool last)
{
	struct call *own = find_own(extension, call);
	if (own == NULL || own->refusal != NULL)
		return CLUSTERD_ERR_CLOSED;
	if (own->sent_last)
		return CLUSTERD_ERR_CONFLICT;
	if (check_size(size, NULL) != 0)
		return CLUSTERD_ERR_LIMIT;
	own->blocked = own->in_flight >= RPC_WINDOW;
	if (own->blocked)
		return CLUSTERD_ERR_BUSY;
	own->in_flight += RPC_HEADER_SIZE + size;
	own->sent_last = last;
	send_frame(own, (struct rpc_frame){.kind = RPC_MESSAGE, .flags = last ? RPC_LAST : 0, .data = {data, size}});
	return 0;
}

static void grant_credit(struct call *call)
{
	if (call->paused || call->consumed < CREDIT_BYTES)
		return;
	send_frame(call, (struct rpc_frame){.kind = RPC_CREDIT, .value = (uint32_t)call->consumed});
	call->consumed = 0;
}

int clusterd_rpc_pause(struct clusterd_extension *extension, uint64_t call, bool paused)
{
	struct call *own = find_own(extension, call);
	if (own == NULL)
		return CLUSTERD_ERR_CLOSED;
	own->paused = paused;
	grant_credit(own);
	return 0;
}

/* The serving side */

int clusterd_rpc_accept(struct clusterd_extension *extension, uint64_t call,
                        const struct clusterd_rpc_callbacks *callbacks, void *context)
{
	struct call *own = find_own(extension, call);
	if (own == NULL || !own->serving)
		return CLUSTERD_ERR_CLOSED;
	own->callbacks = *callbacks;
	own->context = context;
	return 0;
}

int clusterd_rpc_reply(struct clusterd_extension *extension, uint64_t call, const void *data, size_t size)
{
	struct call *own = find_own(extension, call);
	struct clusterd_error error;
	if (own == NULL || !own->serving)
		return CLUSTERD_ERR_CLOSED;
	int code = check_size(size, &error);
	if (code == 0 && size > sizeof error.text) /* A short reply costs no more than its refusal. */
		code = check_queue(extension->runtime, own->key.node, &error);
	if (code == 0)
		send_frame(own, (struct rpc_frame){.kind = RPC_REPLY, .flags = RPC_LAST, .data = {data, size}});
	else
		send_error(own, &error);
	call_destroy(own);
	return code;
}

/* Incoming frames */

static struct clusterd_rpc_message message_of(const struct call *call, const struct rpc_frame *frame)
{
	return (struct clusterd_rpc_message){
		.call = call->id,
		.node = call->key.node,
		.timestamp = frame->timestamp,
		.method = "",
		.data = frame->data.data,
		.size = frame->data.size,
		.last = (frame->flags & RPC_LAST) != 0,
	};
}

static struct service_entry *admit(struct extensions *runtime, const struct rpc_frame *request,
                                   struct clusterd_error *error)
{
	if (check_request(request, error) != 0) {
		runtime->counts.invalid_frames++;
		return NULL;
	}
	struct service_entry *service = services_find(runtime, request->service);
	if (service != NULL)
		return check_capacity(service->owner, error) == 0 ? service : NULL;
	clusterd_error_set(error, CLUSTERD_ERR_NOT_FOUND, "service %.*s is not available on %s",
	                   SLICE_ARGS(request->service), members_name(runtime, runtime->node_id));
	return NULL;
}

static void receive_request(struct extensions *runtime, uint64_t node, const struct rpc_frame *request)
{
	struct clusterd_error error;
	struct service_entry *service = admit(runtime, request, &error);
	char method[CLUSTERD_RPC_NAME_MAX + 1] = "";
	if (service == NULL) {
		struct rpc_frame refusal = error_frame(&error);
		refusal.call = request->call;
		channel_send(runtime, node, &refusal);
		return;
	}
	struct call call; /* Most handlers reply before they return, and then the call is never allocated. */
	call_init(&call, service->owner, node);
	call.serving = true;
	call.key.id = request->call;
	call.timeout_ms = request->value;
	memcpy(call.service, service->name, sizeof call.service);
	runtime->counts.served++;
	service->calls++;

	struct clusterd_rpc_message message = message_of(&call, request);
	memcpy(method, request->method.data, request->method.size);
	message.method = method;
	runtime->arriving = &call;
	AS_EXTENSION(service->owner, service->handler(service->context, &message));
	if (runtime->arriving != NULL)
		call_keep(&call, call.timeout_ms);
	runtime->arriving = NULL;
}

static void receive_message(struct call *call, const struct rpc_frame *frame)
{
	struct extensions *runtime = call->owner->runtime;
	struct clusterd_rpc_message message = message_of(call, frame);
	call->consumed += RPC_HEADER_SIZE + frame->data.size;
	if (call->callbacks.message != NULL)
		AS_EXTENSION(call->owner, call->callbacks.message(call->context, &message));
	call = find(runtime, message.call);
	if (call != NULL)
		grant_credit(call);
}

static void receive_credit(struct call *call, uint32_t bytes)
{
	call->in_flight -= bytes < call->in_flight ? bytes : call->in_flight;
	if (!call->blocked || call->in_flight >= RPC_WINDOW)
		return;
	call->blocked = false;
	if (call->callbacks.writable != NULL)
		AS_EXTENSION(call->owner, call->callbacks.writable(call->context));
}

static void receive_for_call(struct call *call, const struct rpc_frame *frame)
{
	struct clusterd_error error;
	if (check_size(frame->data.size, &error) != 0) {
		call->owner->runtime->counts.invalid_frames++;
		send_error(call, &error);
		finish(call, NULL, &error);
	} else if (frame->kind == RPC_MESSAGE) {
		receive_message(call, frame);
	} else if (frame->kind == RPC_CREDIT) {
		receive_credit(call, frame->value);
	} else if (frame->kind == RPC_REPLY && !call->serving) {
		struct clusterd_rpc_message reply = message_of(call, frame);
		finish(call, &reply, NULL);
	} else if (frame->kind == RPC_ERROR) {
		int code = frame->value > 0 && frame->value <= INT32_MAX ? -(int)frame->value : CLUSTERD_ERR_IO;
		clusterd_error_set(&error, code, "%.*s", SLICE_ARGS(frame->data));
		finish(call, NULL, &error);
	}
}

/* Ending many calls */

struct call_filter {
	const struct clusterd_extension *owner; /* all calls of this extension, or if NULL: */
	uint64_t node;                          /* the calls with this node, */
	uint64_t position;                      /* except those whose request was sent after this position */
};

static void end_calls(struct extensions *runtime, struct call_filter filter, const struct clusterd_error *error)
{
	uint64_t *ids = mem_array(rpc_open_calls(runtime) + 1, sizeof *ids);
	size_t count = 0;
	for (const struct call *call = runtime->calls; call != NULL; call = call->hh.next) {
		bool lost = call->key.node == filter.node && call->position <= filter.position && call->refusal == NULL;
		if (filter.owner != NULL ? call->owner == filter.owner : lost)
			ids[count++] = call->id;
	}
	for (size_t i = 0; i < count; i++) {
		struct call *call = find(runtime, ids[i]);
		if (call == NULL)
			continue;
		if (filter.owner != NULL)
			send_error(call, error);
		finish(call, NULL, error);
	}
	mem_free(ids);
}

static void end_calls_with(struct extensions *runtime, uint64_t node, uint64_t position)
{
	struct clusterd_error error;
	clusterd_error_set(&error, CLUSTERD_ERR_CLOSED, "the connection with %s failed", members_name(runtime, node));
	end_calls(runtime, (struct call_filter){.node = node, .position = position}, &error);
}

void rpc_connection_lost(struct extensions *runtime, uint64_t node)
{
	end_calls_with(runtime, node, UINT64_MAX);
}

void rpc_end_calls(struct clusterd_extension *extension)
{
	struct extensions *runtime = extension->runtime;
	struct clusterd_error error;
	clusterd_error_set(&error, CLUSTERD_ERR_CLOSED, "extension %s on %s has stopped", extension->name,
	                   members_name(runtime, runtime->node_id));
	end_calls(runtime, (struct call_filter){.owner = extension}, &error);
}

void rpc_receive(struct extensions *runtime, uint64_t node, const struct rpc_frame *frame)
{
	struct call *call = find_for_frame(runtime, node, frame);
	if (frame->kind == RPC_RESET)
		end_calls_with(runtime, node, frame->call);
	else if (frame->kind == RPC_REQUEST && call == NULL)
		receive_request(runtime, node, frame);
	else if (call != NULL)
		receive_for_call(call, frame);
}
