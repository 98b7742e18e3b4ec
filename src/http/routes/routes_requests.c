/* The routes that send requests to workflow instances, wait for their replies and list them. */
#include "http/internal.h"

/* A request that waits is one native request at first. The session cannot forget later responses while that is
 * unanswered, so after this time it is split into the write and a wait. */
#define COMBINED_MS 500

#define STATE(name) CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_##name
#define STATE_COUNT (sizeof state_names / sizeof state_names[0])

static const char *const state_names[] = {[STATE(PENDING)] = "pending",
                                          [STATE(REPLIED)] = "replied",
                                          [STATE(REFUSED)] = "refused",
                                          [STATE(UNANSWERED)] = "unanswered"};

/* --- waiting --- */

/* Responds with the last state that the node has reported, which is in exchange->state. */
static void write_request(struct exchange *exchange, struct slice reply)
{
	const Clusterd__Wire__Reply *known = exchange->state;
	size_t state = (size_t)known->state < STATE_COUNT ? (size_t)known->state : STATE(PENDING);
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", known->request);
	json_write_uint(&exchange->json, "instance", known->instance);
	json_write_string(&exchange->json, "state", state_names[state]);
	if (state != STATE(PENDING))
		json_write_raw(&exchange->json, state == STATE(REPLIED) ? "value" : "error", reply);
	if (state == STATE(REPLIED))
		write_types(&exchange->json, "types", known->types);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void reply_pending(struct exchange *exchange)
{
	write_request(exchange, SLICE(""));
}

/* The request has been accepted, so the client must learn its id even if the wait fails. */
static bool wait_failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code != ERR_NOT_FOUND)
		reply_pending(exchange);
	return error->code != ERR_NOT_FOUND;
}

static void told(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	exchange->state = memcpy(arena_alloc(&exchange->arena, sizeof *response->reply), response->reply,
	                         sizeof *response->reply);
	if (response->reply->state != STATE(PENDING) || exchange->wait_until <= loop_now(exchange->http->loop)) {
		write_request(exchange, payload);
		return;
	}
	Clusterd__Wire__AwaitReply *body = native_prepare(exchange, &exchange->native, BODY(AWAIT_REPLY));
	body->request = response->reply->request;
	body->wait = true;
	exchange->native.failed = wait_failed;
	native_wait(&exchange->native, SLICE(""), told, exchange->wait_until, reply_pending);
}

static void get_request(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), told);
}

/* --- sending --- */

static protobuf_c_boolean *wait_of(Clusterd__Wire__Request *message)
{
	return message->body_case == BODY(ASK) ? &message->ask->wait : &message->start->wait;
}

/* The repeat has the same sequence number, so it learns the id of the request and sends nothing. */
static void split(struct exchange *exchange)
{
	*wait_of(&exchange->native.message) = false;
	native_send(&exchange->native, exchange->native.payload, told);
}

static void send_bound(struct exchange *exchange, struct slice payload)
{
	msec split_at = msec_earlier(exchange->wait_until, loop_now(exchange->http->loop) + COMBINED_MS);
	bool waits = parameter_number(exchange, "wait") > 0;
	*wait_of(&exchange->native.message) = waits;
	if (waits)
		native_wait(&exchange->native, payload, told, split_at, split);
	else
		native_send(&exchange->native, payload, told);
}

/* The leader looks the key up. A repeat thus gets the first reply even if the key has passed to another instance. */
static void send_request(struct exchange *exchange)
{
	char *id = parameter_text(exchange, "id");
	Clusterd__Wire__Signal *body = native_bind(exchange);
	if (strncmp(id, INSTANCE_KEY_PREFIX, strlen(INSTANCE_KEY_PREFIX)) == 0)
		body->instance_key = id + strlen(INSTANCE_KEY_PREFIX);
	struct slice value;
	if (envelope_of_value(exchange, &value, &body->types))
		send_bound(exchange, value);
}

void request_with_start(struct exchange *exchange)
{
	struct slice args;
	Clusterd__Wire__Start *body = bind_start_with_signal(exchange, &args);
	if (body == NULL)
		return;
	body->ask = true;
	send_bound(exchange, args);
}

/* --- listing --- */

static void list_requests(struct exchange *exchange)
{
	struct query query = query_begin(
		"SELECT id, instance, name, state, iif(received, 'true', 'false') AS \"$received\","
		" iif(state = 'replied', reply, NULL) AS \"$value\", iif(state = 'replied', NULL, reply) AS \"$error\","
		" created_ms, finished_ms FROM request WHERE wants_reply");
	query_filter(exchange, &query, "AND instance = ?", "id");
	query_filter(exchange, &query, "AND state = ?", "state");
	query_filter(exchange, &query, "AND id > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY id");
}

static void get_requests(struct exchange *exchange)
{
	const char *state = parameter_text(exchange, "state");
	bool known = state[0] == '\0';
	for (size_t i = 0; i < STATE_COUNT; i++)
		known = known || strcmp(state, state_names[i]) == 0;
	if (known)
		query_require(exchange, "pi_instance", "workflow", list_requests);
	else
		reply_invalid(exchange, "state must be pending, replied, refused or unanswered");
}

/* clang-format off */
const struct route request_routes[] = {
	{"POST", "/v1/instances/{id}/requests/{name}", "sendRequest",
	 "Send a request, and optionally wait for its reply; the body is its value", send_request,
	 .request = BODY(ASK), .body = "any", .response = REPLY_SHAPE, .takes_instance_key = true,
	 .parameters = PARAMETERS(INSTANCE, PATH("name", AS_TEXT, "The name of the request", .field = "name"),
		QUERY("ref", AS_NUMBER, "Refuse it unless the call with this number still waits for it", .field = "ref"),
		QUERY("key", AS_TEXT, "The key of its signal, as JSON", .field = "key"), WAIT, ENVELOPE("`value` and `types`"))},
	{"GET", "/v1/instances/{id}/requests", "listRequests", "List the requests of an instance and their replies",
	 get_requests, .request = BODY(QUERY), .permission = PERMISSION_READ, .tokens = FOR_CLIENTS,
	 .response = LIST_OF("WorkflowRequest{id:integer,instance:integer,name:string,state:" REQUEST_STATE_SHAPE
	                     ",received:boolean,value:any,error:" REQUEST_ERROR_SHAPE "?,created_ms:integer,finished_ms:integer?}"),
	 .parameters = PARAMETERS(INSTANCE,
		QUERY("state", AS_TEXT, "Only requests in this state", .shape = REQUEST_STATE_SHAPE), PAGE(AS_NUMBER))},
	{"GET", "/v1/requests/{id}", "getRequest", "Show a request, optionally after waiting for its reply", get_request,
	 .request = BODY(AWAIT_REPLY), .response = REPLY_SHAPE,
	 .parameters = PARAMETERS(PATH("id", AS_NUMBER, "The id of the request", .field = "request"), WAIT, CONSISTENCY)},
	{.method = NULL},
};
/* clang-format on */
