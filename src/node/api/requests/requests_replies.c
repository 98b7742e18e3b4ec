/* Sends requests to workflow instances, and waits for their replies. A client that waits is told by the effect of the
 * command that settles the request, on whichever server it waits. coordinator/state/instances/requests.c describes the design. */
#include "node/api/access.h"
#include "node/api/handlers.h"

#include "base/traceparent.h"
#include "catalog/tables/value_types.h"
#include "coordinator/state/cluster/access.h"
#include "coordinator/state/instances/requests.h"

#include <inttypes.h>

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

/* --- sending --- */

void request_add_envelope(const struct request *request, Log__Entry *command)
{
	const Clusterd__Wire__Request *message = request->message;
	bool redelivers = message->body_case == BODY(START_EXTENDED) &&
	                  (message->start->redeliver || message->start->ask);
	command->wants_reply = message->body_case == BODY(ASK) || (redelivers && message->start->ask);
	command->redeliver = redelivers;
	command->traceparent = to_bytes(traceparent_accept(slice_of(message->traceparent)));
}

/* Returns 1, 0 if the instance is outside the scope of the request's token, or an ERR_ after it has responded. */
static int may_see(const struct request *request, uint64_t instance)
{
	if (!request_is_scoped(request))
		return 1;
	const struct credential *credential = scope_credential(request);
	if (credential == NULL)
		return ERR_DENIED;
	int visible = instance_in_scope(request->node->machine, instance, credential_client_scope(credential));
	if (visible < 0)
		request_catalog_fails(request);
	return visible;
}

/* Returns 0 if it has responded. */
static uint64_t find_by_key(const struct request *request, const char *key)
{
	uint64_t id = 0;
	int code = catalog_instance_by_key(request->node->catalog, slice_of(key), SLICE(""), &id);
	if (code != 0 && code != ERR_CONFLICT && code != ERR_NOT_FOUND) {
		request_catalog_fails(request);
		return 0;
	}
	int visible = code != ERR_NOT_FOUND ? may_see(request, id) : 0;
	if (visible == 0)
		request_refuse(request, ERR_NOT_FOUND, "there is no workflow with the key \"%.256s\"", key);
	return visible == 1 ? id : 0;
}

void request_ask_instance(const struct request *request)
{
	const Clusterd__Wire__Signal *body = request->message->ask;
	uint64_t id = body->instance;
	if ((body->instance != 0) == (body->instance_key[0] != '\0'))
		request_refuse(request, ERR_INVALID, "a request needs either the id or the key of an instance");
	else if (id != 0 || (id = find_by_key(request, body->instance_key)) != 0)
		request_signal_instance(request, id);
}

void request_start_extended(const struct request *request)
{
	const Clusterd__Wire__Start *body = request->message->start_extended;
	if ((body->redeliver || body->ask) && body->signal[0] == '\0')
		request_refuse(request, ERR_INVALID, "only a start with a signal can redeliver it");
	else
		request_start(request);
}

/* --- waiting --- */

static void respond_row(const struct request *request, const struct catalog_request *row)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Reply body = CLUSTERD__WIRE__REPLY__INIT;
	static const Clusterd__Wire__ReplyState states[REQUEST_STATE_COUNT] = {
		[REQUEST_PENDING] = CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_PENDING,
		[REQUEST_REPLIED] = CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_REPLIED,
		[REQUEST_REFUSED] = CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_REFUSED,
		[REQUEST_UNANSWERED] = CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_UNANSWERED,
	};
	body.request = row->id;
	body.instance = row->instance;
	body.state = states[row->state];
	struct buffer types = BUFFER_EMPTY;
	int code = catalog_types_read(request->node->catalog, (struct value_place){row->instance, VALUE_REPLY, row->id},
	                              &types);
	body.types = to_bytes(buffer_slice(&types));
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_REPLY;
	response.reply = &body;
	if (code != 0)
		request_catalog_fails(request);
	else
		node_respond(request->node, request->connection, request->stream, &response,
		             row->reply.data != NULL ? row->reply : SLICE(""));
	buffer_finish(&types);
}

/* A request that has no message was admitted earlier. */
void request_await_reply_of(const struct request *request, uint64_t id, bool wait)
{
	struct arena arena = {0};
	struct catalog_request row;
	int visible = catalog_request_read(request->node->catalog, id, &arena, &row);
	if (visible != 0)
		request_catalog_fails(request);
	else if (row.wants_reply)
		visible = request->message != NULL ? may_see(request, row.instance) : 1;
	if (visible == 0)
		request_refuse(request, ERR_NOT_FOUND,
		               "there is no request with the id %" PRIu64 "; a reply is kept only as long as its "
		               "workflow's history",
		               id);
	else if (visible == 1 && wait && row.state == REQUEST_PENDING)
		request_wait(request, WAIT_REPLY, id, 0, 0);
	else if (visible == 1)
		respond_row(request, &row);
	arena_finish(&arena);
}

void request_await_reply(const struct request *request)
{
	request_await_reply_of(request, request->message->await_reply->request, request->message->await_reply->wait);
}

void deliver_reply(struct node *node, const struct effect *effect)
{
	struct waiter waiter;
	while (!node->failed && waiters_take(node->waiters, WAIT_REPLY, effect->seq, 0, &waiter)) {
		const struct request request = {.node = node, .connection = waiter.connection, .stream = waiter.stream};
		request_await_reply_of(&request, effect->seq, false);
	}
}
