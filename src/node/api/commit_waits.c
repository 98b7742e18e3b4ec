/* Reads and responses that wait for a commit of the catalog, which runs on another thread. They wait here so that the
 * event loop does not (INVARIANTS, 11b). */
#include "node/api/commit_waits.h"

#include "node/api/consistency.h"
#include "wire/message.h"
#include "wire/request.h"

#include <assert.h>

bool request_settled(const struct request *request)
{
	struct node *node = request->node;
	node_request_commit(node);
	if (!node->failed && !node_settled(node))
		consistency_defer(request);
	return !node->failed && node_settled(node);
}

bool request_catalog_free(const struct request *request)
{
	if (!catalog_committing(request->node->catalog))
		return true;
	const struct request_type *type = request_type_of(request->message);
	if (type->route != ROUTE_CONSISTENT && type->route != ROUTE_ANY_SERVER)
		return true;
	consistency_defer(request);
	return false;
}

void commit_hold_response(struct node *node, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Response *response, struct slice payload)
{
	struct buffer bytes = BUFFER_EMPTY;
	message_append(&bytes, &response->base);
	struct waiter waiter = {.kind = WAIT_COMMIT, .connection = connection, .stream = stream, .more = bytes.size};
	buffer_append_slice(&bytes, payload);
	waiter.text = text_create(buffer_slice(&bytes));
	waiters_add(node->waiters, &waiter);
	buffer_finish(&bytes);
	node->commit_wanted = true;
}

static void send_held(struct node *node, struct waiter *take_waiter)
{
	struct arena arena = {0};
	struct error error = {0};
	ProtobufCMessage *message;
	struct slice bytes = text_slice(take_waiter->text);
	size_t size = take_waiter->more;
	if (message_unpack(&clusterd__wire__response__descriptor, (struct slice){bytes.data, size}, &arena, &message,
	                   &error) == 0)
		node_respond(node, take_waiter->connection, take_waiter->stream, (Clusterd__Wire__Response *)message,
		             (struct slice){bytes.data + size, bytes.size - size});
	else
		respond_error(node, take_waiter->connection, take_waiter->stream, error.code, slice_of(error.text));
	arena_finish(&arena);
	text_release(take_waiter->text);
}

void api_committed(struct node *node)
{
	struct waiter waiter;
	/* Nothing is applied between holding a response and the end of the next commit. */
	while (waiters_take(node->waiters, WAIT_COMMIT, 0, 0, &waiter)) {
		assert(node_settled(node));
		send_held(node, &waiter);
	}
	if (node->installing)
		return;
	consistency_resume(node);
	if (!node->failed)
		catalog_watches_turn(node);
}
