/* Sends native requests to the node for HTTP requests, and delivers the responses. Writes share a session, which is
 * opened by the first of them, so a write that is repeated after a leader change takes effect once.
 *
 * A session takes only a limited number of writes after one that is unanswered. Those that may have to wait for the
 * copying of a file therefore share a second session. */
#include "http/internal.h"
#include "records/file_mention.h"
#include "records/scoped_key.h"
#include "base/traceparent.h"
#include "records/version.h"
#include "wire/crypto/digest.h"
#include "wire/message.h"
#include "wire/request.h"
#include "wire/short_names.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define LEADER_MS 10000 /* to find a leader and get its response */
#define QUERY_MS 11000  /* more than that for a query, which has a time limit of its own */
#define RETRY_MS 50
#define UPGRADE_MS 2000 /* a new cluster raises its state machine version within this time */
#define SESSIONS 2      /* The first streams open them. */
#define KEY_MAX 256

/* A response that waits to be delivered: the packed message, then the payload. */
struct delivery {
	uint32_t stream;
	int descriptor;
	struct buffer bytes;
	size_t message_size;
	struct arena arena; /* This holds a copy of the response that omits the namespace's prefix. */
	STAILQ_ENTRY(delivery) link;
};

struct write_session {
	TAILQ_HEAD(, native) writes; /* unanswered, in the order of their sequence numbers */
	uint64_t id;                 /* 0: none */
	uint64_t last_sequence;
	bool opening;
};

struct http_client {
	struct native *by_stream;
	uint32_t last_stream;
	struct write_session sessions[SESSIONS];
	STAILQ_HEAD(, delivery) deliveries;
};

static struct write_session *session_of(const struct native *native)
{
	return &native->exchange->http->client->sessions[native->may_have_files];
}

/* --- building a request ------------------------------------------------------------------------------------------- */

/* Identifies the request that an idempotency key belongs to. A retry may wait for a different time. */
static char *fingerprint(struct exchange *exchange)
{
	const struct parameter *parameters = exchange->route->parameters;
	const char *const conditions[] = {"If-Match", "If-None-Match"};
	struct buffer head = BUFFER_EMPTY;
	struct digest *digest = digest_create();
	char hex[DIGEST_SIZE];
	buffer_format(&head, "%s\n", exchange->route->name);
	for (size_t i = 0; parameters != NULL && parameters[i].name != NULL; i++) {
		bool is_key = i == 0 && exchange->instance_key != NULL; /* It may name another instance in a repeat. */
		struct slice text = is_key ? slice_of(exchange->instance_key) : exchange->values[i].text;
		if (exchange->values[i].given && parameters[i].place != IN_BODY &&
		    strcmp(parameters[i].name, "wait") != 0)
			buffer_format(&head, "%s=%zu:%.*s\n", parameters[i].name, text.size, SLICE_ARGS(text));
	}
	for (size_t i = 0; i < 2; i++) {
		const char *value = exchange_header(exchange, conditions[i]);
		buffer_format(&head, "%s\n", value != NULL ? value : "");
	}
	digest_add(digest, buffer_slice(&head));
	digest_add(digest, exchange->body);
	digest_end(digest, hex);
	digest_destroy(digest);
	buffer_finish(&head);
	char text[sizeof SCOPED_KEY_MARK + 32];
	snprintf(text, sizeof text, "%s%.32s", exchange->has_scoped_key ? SCOPED_KEY_MARK : "", hex);
	return arena_string(&exchange->arena, slice_of(text));
}

static bool is_valid_key(const char *key)
{
	size_t size = 0;
	while (key[size] >= ' ' && key[size] <= '~')
		size++;
	return key[size] == '\0' && size >= 1 && size <= KEY_MAX;
}

static void withdraw(struct native *native, bool cancel)
{
	struct http *http = native->exchange->http;
	uint32_t stream = native->stream;
	if (stream == 0)
		return;
	HASH_DEL(http->client->by_stream, native);
	native->stream = 0;
	if (cancel)
		node_request_cancelled(http->node, HTTP_CONNECTION, stream);
}

static void settle(struct native *native)
{
	if (native->is_write)
		TAILQ_REMOVE(&session_of(native)->writes, native, write_link);
	native->is_write = false;
	loop_timer_set(native->timer, MSEC_NEVER);
}

void native_finish(struct native *native)
{
	if (native->timer == NULL)
		return;
	withdraw(native, true);
	settle(native);
	loop_timer_destroy(native->timer);
	native->timer = NULL;
}

static void on_timer(void *context);

void *native_prepare(struct exchange *exchange, struct native *native, uint32_t type)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field(
		&clusterd__wire__request__descriptor, type);
	const ProtobufCMessageDescriptor *descriptor = field->descriptor;
	const char *level = parameter_text(exchange, "consistency");
	void *body = arena_alloc(&exchange->arena, descriptor->sizeof_message);
	descriptor->message_init(body);
	native_finish(native);
	*native = (struct native){.exchange = exchange, .message = CLUSTERD__WIRE__REQUEST__INIT, .descriptor = -1};
	native->timer = loop_timer_create(exchange->http->loop, on_timer, native);
	native->message.body_case = type;
	native->message.namespace_name = exchange->namespace;
	memcpy((char *)&native->message + field->offset, &body, sizeof body);
	if (strcmp(level, "leader") == 0)
		native->message.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LEADER;
	else if (strcmp(level, "local") == 0)
		native->message.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL;
	return body;
}

void native_set_field(ProtobufCMessage *body, const char *name, const struct parameter_value *value)
{
	const ProtobufCFieldDescriptor *field = protobuf_c_message_descriptor_get_field_by_name(body->descriptor, name);
	assert(field != NULL);
	char *place = (char *)body + field->offset;
	/* The node refuses the largest value of a field as out of range, which is also right for anything larger. */
	uint32_t narrow = value->number < UINT32_MAX ? (uint32_t)value->number : UINT32_MAX;
	if (field->type == PROTOBUF_C_TYPE_STRING)
		memcpy(place, &value->text.data, sizeof value->text.data);
	else if (field->type == PROTOBUF_C_TYPE_UINT32 || field->type == PROTOBUF_C_TYPE_BOOL ||
	         field->type == PROTOBUF_C_TYPE_ENUM)
		memcpy(place, &narrow, sizeof narrow);
	else if (field->type == PROTOBUF_C_TYPE_SINT32)
		memcpy(place, &(int32_t){value->number < INT32_MAX ? (int32_t)value->number : INT32_MAX},
		       sizeof(int32_t));
	else if (field->type == PROTOBUF_C_TYPE_UINT64 || field->type == PROTOBUF_C_TYPE_SINT64)
		memcpy(place, &value->number, sizeof value->number);
	else
		assert(false); /* a parameter is bound to a field of an unsupported type */
}

void *native_bind(struct exchange *exchange)
{
	const struct parameter *parameters = exchange->route->parameters;
	ProtobufCMessage *body = native_prepare(exchange, &exchange->native, exchange->route->request);
	if (exchange->route->action != 0)
		native_set_field(body, "action", &(struct parameter_value){.number = exchange->route->action});
	for (size_t i = 0; parameters != NULL && parameters[i].name != NULL; i++) {
		if (parameters[i].field != NULL && exchange->values[i].given)
			native_set_field(body, parameters[i].field, &exchange->values[i]);
	}
	return body;
}

/* The node relies on the checks that a message gets when it arrives over the wire. */
static bool check(struct native *native)
{
	struct exchange *exchange = native->exchange;
	struct buffer packed = BUFFER_EMPTY;
	struct error error = {0};
	const char *key = exchange_header(exchange, "Idempotency-Key");
	if (key == NULL && exchange->link_claims != NULL && parameter_find(exchange, "idempotency_key") != NULL)
		key = parameter_text(exchange, "idempotency_key"); /* from the form of a signal link */
	if (native->message.body_case == BODY(CLAIM_FILE))
		key = NULL; /* It can be repeated as it is, and the parts of an upload may share a key. */
	if (native->message.body_case == BODY(CREATE_TOKEN))
		key = NULL; /* A repeat would get a new token that was never stored. It is refused for its name instead. */
	if (native->message.idempotency_key[0] != '\0')
		key = NULL; /* The handler has derived one for each of its requests. */
	if (key != NULL && request_type_of(&native->message)->kind == REQUEST_WRITE && !native->is_write) {
		if (!is_valid_key(key)) {
			reply_invalid(exchange, "Idempotency-Key must be 1 to %d printable ASCII characters", KEY_MAX);
			return false;
		}
		native->message.idempotency_key = arena_string(&exchange->arena, slice_of(key));
		native->message.fingerprint = fingerprint(exchange);
	}
	const char *traceparent = exchange_header(exchange, "traceparent");
	if (traceparent != NULL && request_type_of(&native->message)->kind == REQUEST_WRITE)
		native->message.traceparent = arena_string(&exchange->arena, traceparent_accept(slice_of(traceparent)));
	/* Leave room for the session and the timeout. */
	if (!message_fits(FRAME_REQUEST, &native->message.base, (struct slice){NULL, native->payload.size + 64}))
		error_set(&error, ERR_LIMIT, "the request is too large to be passed between nodes");
	if (error.code == 0) {
		message_append(&packed, &native->message.base);
		message_check(&clusterd__wire__request__descriptor, buffer_slice(&packed), &error);
		buffer_finish(&packed);
	}
	if (error.code != 0)
		reply_error(exchange, error.code, error.text);
	return error.code == 0;
}

/* --- sending ------------------------------------------------------------------------------------------------------ */

static void open_session(struct http *http, struct write_session *session)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession body = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	if (session->opening)
		return;
	session->opening = true;
	message.timeout_ms = LEADER_MS;
	message.body_case = BODY(OPEN_SESSION);
	message.open_session = &body;
	node_request(http->node, HTTP_CONNECTION, 1 + (uint32_t)(session - http->client->sessions), &message,
	             SLICE(""));
}

static uint32_t new_stream(struct http_client *client)
{
	struct native *other;
	do {
		client->last_stream++;
		HASH_FIND(hh, client->by_stream, &client->last_stream, sizeof client->last_stream, other);
	} while (client->last_stream <= SESSIONS || other != NULL);
	return client->last_stream;
}

static void transmit(struct native *native)
{
	struct http *http = native->exchange->http;
	struct http_client *client = http->client;
	if (!auth_check_still_valid(native->exchange))
		return;
	loop_timer_set(native->timer, native->deadline);
	if (native->is_write && native->message.session == 0)
		native->message.session = session_of(native)->id;
	if (native->is_write && native->message.session == 0) {
		open_session(http, session_of(native));
		return;
	}
	if (native->is_write)
		native->message.answered_below = TAILQ_FIRST(&session_of(native)->writes)->message.sequence;
	native->stream = new_stream(client);
	HASH_ADD(hh, client->by_stream, stream, sizeof native->stream, native);
	if (native->exchange->link_claims != NULL)
		node_request_by_link(http->node, native->exchange->link_claims, HTTP_CONNECTION, native->stream,
		                     &native->message, native->payload);
	else
		node_request_as(http->node, native->exchange->identity, HTTP_CONNECTION, native->stream,
		                &native->message, native->payload);
}

/* A large file takes longer than LEADER_MS, so such a write has no time limit while there is a leader. */
static bool may_wait_for_files(const struct native *native)
{
	return native->is_write && native->may_have_files && native->expired == NULL &&
	       node_leader(native->exchange->http->node) != 0;
}

static void begin(struct native *native, struct slice payload, native_done *done)
{
	native->payload = payload;
	native->done = done;
	native->sent = loop_now(native->exchange->http->loop);
	if (native->exchange->request == NULL || !check(native))
		return;
	if (request_type_of(&native->message)->kind == REQUEST_WRITE && !native->is_write) {
		native->is_write = true;
		native->may_have_files = file_mention_next(native->exchange->body, &(struct file_mention){.end = NULL});
		native->message.sequence = ++session_of(native)->last_sequence;
		TAILQ_INSERT_TAIL(&session_of(native)->writes, native, write_link);
	}
	if (may_wait_for_files(native))
		native->message.timeout_ms = 0;
	transmit(native);
}

void native_send(struct native *native, struct slice payload, native_done *done)
{
	bool is_query = native->message.body_case == BODY(QUERY);
	native->expired = NULL;
	/* The node's own timeout comes first, because its message is more precise. */
	native->message.timeout_ms = LEADER_MS + (is_query ? QUERY_MS : 0);
	native->deadline = loop_now(native->exchange->http->loop) + native->message.timeout_ms + 500;
	begin(native, payload, done);
}

void native_wait(struct native *native, struct slice payload, native_done *done, msec deadline, exchange_step *expired)
{
	native->expired = expired;
	native->deadline = deadline;
	begin(native, payload, done);
}

void native_notify(struct native *native)
{
	struct http *http = native->exchange->http;
	native->message.timeout_ms = LEADER_MS;
	node_request_as(http->node, native->exchange->identity, HTTP_CONNECTION, new_stream(http->client),
	                &native->message, SLICE(""));
}

void handle_native(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, exchange->route->body != NULL ? exchange->body : SLICE(""), reply_payload);
}

static void on_timer(void *context)
{
	struct native *native = context;
	struct exchange *exchange = native->exchange;
	if (exchange->request == NULL)
		return;
	if (loop_now(exchange->http->loop) < native->deadline) {
		transmit(native);
		return;
	}
	if (native->stream != 0 && may_wait_for_files(native)) {
		native->sent = loop_now(exchange->http->loop);
		native->deadline = native->sent + LEADER_MS;
		loop_timer_set(native->timer, native->deadline);
		return;
	}
	native->may_be_done = native->may_be_done || native->stream != 0;
	withdraw(native, true);
	if (native->expired != NULL)
		native->expired(exchange);
	else
		reply_error(exchange, ERR_TIMEOUT,
		            "timed out waiting for the leader; the request may still take effect");
}

/* --- receiving ---------------------------------------------------------------------------------------------------- */

static struct delivery *deliver_later(struct http *http, uint32_t stream, const Clusterd__Wire__Response *response)
{
	struct delivery *delivery = mem_zero(sizeof *delivery);
	delivery->stream = stream;
	delivery->descriptor = -1;
	message_append(&delivery->bytes, &response->base);
	delivery->message_size = delivery->bytes.size;
	STAILQ_INSERT_TAIL(&http->client->deliveries, delivery, link);
	http_wake(http);
	return delivery;
}

void http_respond(struct http *http, uint32_t stream, const Clusterd__Wire__Response *response, struct slice payload)
{
	if (http != NULL)
		buffer_append_slice(&deliver_later(http, stream, response)->bytes, payload);
}

void http_send_file(struct http *http, uint32_t stream, const char *path)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	if (http != NULL)
		deliver_later(http, stream, &response)->descriptor = open(path, O_RDONLY | O_CLOEXEC);
	unlink(path);
}

/* Returns false if the error is final. */
static bool retry(struct native *native, int code)
{
	struct http *http = native->exchange->http;
	msec at = loop_now(http->loop) + RETRY_MS;
	if (code == ERR_EXPIRED && native->is_write) {
		if (session_of(native)->id == native->message.session)
			session_of(native)->id = 0;
		/* A new session would not know whether the old one has executed it. */
		if (native->may_be_done && native->message.idempotency_key[0] == '\0')
			return false;
		native->message.session = 0;
	} else if (code == ERR_NOT_LEADER && (native->expired != NULL || at < native->sent + LEADER_MS)) {
		native->may_be_done = true;
	} else if (code == ERR_BUSY && native->message.body_case == BODY(FIND_WAITING)) {
		if (at >= native->sent + LEADER_MS)
			return false;
	} else if (code != ERR_VERSION || !native->is_write || at > native->sent + UPGRADE_MS) {
		return false;
	}
	loop_timer_set(native->timer, msec_earlier(at, native->deadline));
	return true;
}

static void fail(struct native *native, const Clusterd__Wire__Error *error)
{
	if (retry(native, error->code))
		return;
	settle(native);
	if (by_key_failed(native->exchange, error))
		return;
	native->exchange->answered = native;
	if (native->failed == NULL || !native->failed(native->exchange, error))
		reply_error(native->exchange, error->code, error->text);
}

static void session_opened(struct write_session *session, const Clusterd__Wire__Response *response)
{
	struct native *next;
	session->opening = false;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		session->id = response->opened->session;
	for (struct native *native = TAILQ_FIRST(&session->writes); native != NULL; native = next) {
		next = TAILQ_NEXT(native, write_link);
		if (native->message.session != 0 || native->exchange->request == NULL)
			continue;
		if (response->error != NULL)
			fail(native, response->error);
		else
			transmit(native);
	}
}

static void deliver(struct http_client *client, struct delivery *delivery, const Clusterd__Wire__Response *response)
{
	struct slice payload = {buffer_string(&delivery->bytes) + delivery->message_size,
	                        delivery->bytes.size - delivery->message_size};
	struct native *native;
	HASH_FIND(hh, client->by_stream, &delivery->stream, sizeof delivery->stream, native);
	if (native == NULL || native->exchange->request == NULL)
		return;
	if (!response->more)
		withdraw(native, false);
	char prefix[NAME_PREFIX_SIZE];
	response = response_omit_prefix(&delivery->arena, namespace_prefix(native->exchange->namespace, prefix),
	                                response, &payload);
	if (response->error != NULL && response->error->code != 0) {
		fail(native, response->error);
		return;
	}
	if (!response->more)
		settle(native);
	links_reveal(native->exchange, response, (char *)(uintptr_t)payload.data, payload.size);
	native->descriptor = delivery->descriptor;
	delivery->descriptor = -1;
	native->exchange->answered = native;
	native->done(native->exchange, response, payload);
}

static void delivery_free(struct http_client *client, struct delivery *delivery)
{
	STAILQ_REMOVE_HEAD(&client->deliveries, link);
	if (delivery->descriptor >= 0)
		close(delivery->descriptor);
	buffer_finish(&delivery->bytes);
	arena_finish(&delivery->arena);
	mem_free(delivery);
}

void client_run(struct http *http)
{
	struct http_client *client = http->client;
	struct delivery *delivery;
	while ((delivery = STAILQ_FIRST(&client->deliveries)) != NULL) {
		Clusterd__Wire__Response *response = clusterd__wire__response__unpack(
			NULL, delivery->message_size, (const uint8_t *)buffer_string(&delivery->bytes));
		assert(response != NULL);
		if (delivery->stream >= 1 && delivery->stream <= SESSIONS)
			session_opened(&client->sessions[delivery->stream - 1], response);
		else
			deliver(client, delivery, response);
		clusterd__wire__response__free_unpacked(response, NULL);
		delivery_free(client, delivery);
	}
}

void client_open(struct http *http)
{
	http->client = mem_zero(sizeof *http->client);
	for (int i = 0; i < SESSIONS; i++)
		TAILQ_INIT(&http->client->sessions[i].writes);
	STAILQ_INIT(&http->client->deliveries);
}

void client_close(struct http *http)
{
	struct delivery *delivery;
	node_connection_closed(http->node, HTTP_CONNECTION);
	while ((delivery = STAILQ_FIRST(&http->client->deliveries)) != NULL)
		delivery_free(http->client, delivery);
	mem_free(http->client);
}
