#include "node/api/access.h"
#include "node/api/consistency.h"
#include "node/api/forward.h"
#include "node/api/handlers.h"
#include "node/api/parts.h"
#include "node/calls/calls.h"
#include "node/cluster/cluster.h"
#include "wire/probe.h"
#include "wire/request.h"

/* The door: what clients ask. */

void request_serve(const struct request *request)
{
	const struct request_handler *handler = request_handler_of(request->message);
	if (handler->via != NULL)
		handler->via(request);
	else if (request_type_of(request->message)->kind == REQUEST_WRITE)
		request_change(request);
	else
		audit_handle(request);
}

void request_to_leader(const struct request *request)
{
	if (forward_serves(request->node))
		forward_serve(request);
	else
		forward_request(request);
}

/* An agent has no tables, so it forwards what only a server can answer. */
static void route(const struct request *request)
{
	const struct node *node = request->node;
	enum request_route where = request_type_of(request->message)->route;
	/* Any node can collect logs, but only a server knows whether the instance is in a scope or a namespace. */
	if (request->message->body_case == CLUSTERD__WIRE__REQUEST__BODY_READ_LOGS &&
	    (request_is_scoped(request) || request->message->namespace_name[0] != '\0'))
		where = ROUTE_CONSISTENT;
	switch (where) {
	case ROUTE_LEADER:
		request_to_leader(request);
		break;
	case ROUTE_CONSISTENT:
		if (node->agent)
			forward_request(request);
		else
			consistency_read(request);
		break;
	case ROUTE_ANY_SERVER:
		if (node->agent)
			forward_request(request);
		else if (node->installing)
			consistency_read(request);
		else
			request_read(request);
		break;
	case ROUTE_THIS_NODE:
		request_serve(request);
		break;
	case ROUTE_NAMED_NODE:
		request_to_named_node(request);
		break;
	}
}

void request_resume(const struct request *request)
{
	struct node *node = request->node;
	const Clusterd__Wire__Request *message = request->message;
	uint32_t most = NODE_WAITERS_MAX + (request_type_of(message)->blocks(message) ? 0 : NODE_WAITERS_MORE);
	calls_request_received(node);
	if (!access_check(request) || (message->n_parts > 0 && parts_intercept(request)))
		return;
	if (waiters_count_connection(node->waiters, request->connection) >= most) {
		node->counts.busy++;
		request_refuse(request, ERR_BUSY, "too many pending requests on this connection (limit %u)", most);
		return;
	}
	const struct request_handler *handler = request_handler_of(message);
	if (handler->intercept == NULL || !handler->intercept(request))
		route(request);
}

static void receive(struct request request, const unsigned char *identity)
{
	struct identified storage;
	request.node->counts.requests++;
	storage.arena = (struct arena){0};
	bool is_known = access_identify(&request, identity, &storage);
	if (is_known && request.message->body_case == CLUSTERD__WIRE__REQUEST__BODY_STATUS &&
	    request.message->status->seen == PROBE_SEEN)
		availability_answer(request.node, request.connection, request.stream);
	else if (is_known)
		request_resume(&request);
	arena_finish(&storage.arena);
}

void node_request(struct node *node, uint64_t connection, uint32_t stream, const Clusterd__Wire__Request *message,
                  struct slice payload)
{
	receive((struct request){node, connection, stream, message, payload}, NULL);
}

void node_request_as(struct node *node, const unsigned char identity[TOKEN_IDENTITY_SIZE], uint64_t connection, uint32_t stream,
                     const Clusterd__Wire__Request *message, struct slice payload)
{
	receive((struct request){node, connection, stream, message, payload}, identity);
}

void node_request_by_link(struct node *node, const struct link_claims *link, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Request *message, struct slice payload)
{
	struct request request = {node, connection, stream, message, payload};
	struct identified storage;
	node->counts.requests++;
	link_identify(&request, link, &storage);
	request_resume(&request);
}

/* What nobody waits for any more. */
static void forget(struct node *node, const struct waiter *waiter)
{
	if (waiter->kind == WAIT_FORWARDED)
		forward_forget(node, waiter->first);
	else if (waiter->kind == WAIT_READ)
		consistency_forget(node, waiter->first);
	else if (waiter->kind == WAIT_LEFT)
		leaving_cancel(node);
	text_release(waiter->text);
}

void node_request_cancelled(struct node *node, uint64_t connection, uint32_t stream)
{
	struct waiter waiter;
	files_cancel(node, connection, stream);
	if (waiters_take_stream(node->waiters, connection, stream, &waiter))
		forget(node, &waiter);
	else if (node->host->clients.cancelled != NULL)
		node->host->clients.cancelled(node->context, connection, stream);
}

void requests_dropped(struct node *node, uint64_t connection)
{
	struct waiter waiter;
	files_forget(node, connection);
	while (waiters_take_connection(node->waiters, connection, &waiter))
		forget(node, &waiter);
}
