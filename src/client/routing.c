/* A client's connections, and the moves between them; see routing.h. */
#include "client/routing.h"

#include "base/memory.h"
#include "wire/request.h"

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name

enum request_mobility routing_mobility(const Clusterd__Wire__Request *message)
{
	const struct request_type *type = request_type_of(message);
	switch (message->body_case) {
	case BODY(OPEN_SESSION): /* A second session expires unused, and renewals are idempotent. */
	case BODY(KEEP_SESSION):
	case BODY(KEEP_LEASE):
		return MOBILITY_FREE;
	case BODY(FIND_FILE): /* A file is uploaded for a write that follows at the same node. */
	case BODY(UPLOAD_PROGRAM):
		return MOBILITY_UNTIL_SENT;
	case BODY(GET_PUBLICATION_KEYS): /* Every node gives the same answer. */
	case BODY(GET_STREAM_TICKET):
	case BODY(GET_SERVICE_TICKET):
		return MOBILITY_NONE;
	default:
		break;
	}
	if (type->route == ROUTE_THIS_NODE)
		return MOBILITY_LOCAL;
	if (type->route == ROUTE_NAMED_NODE)
		return MOBILITY_NONE;
	if (type->route != ROUTE_LEADER && message->consistency == CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL)
		return MOBILITY_LOCAL;
	return type->kind == REQUEST_CONTROL ? MOBILITY_UNTIL_SENT : MOBILITY_FREE;
}

/* --- old connections ----------------------------------------------------------------------------------------------- */

struct old_link *routing_old_link(const struct clusterd_request *request)
{
	return request->mobility == MOBILITY_LOCAL ? TAILQ_FIRST(&request->client->requests.old_links) : NULL;
}

static void close_old(struct old_link *old)
{
	TAILQ_REMOVE(&old->client->requests.old_links, old, entry);
	link_destroy(old->link);
	mem_free(old);
}

void routing_close_unused(struct clusterd_client *client)
{
	struct old_link *next;
	for (struct old_link *old = TAILQ_FIRST(&client->requests.old_links); old != NULL; old = next) {
		next = TAILQ_NEXT(old, entry);
		if (old->requests == 0)
			close_old(old);
	}
}

static void old_has_frame(void *context, const struct frame *frame)
{
	if (frame->stream < LEADER_STREAM)
		requests_take_frame(((struct old_link *)context)->client, frame);
}

static void old_was_lost(void *context, const struct error *error, bool all)
{
	struct old_link *old = context;
	struct clusterd_client *client = old->client;
	struct clusterd_request *request;
	struct clusterd_request *next;
	(void)all;
	HASH_ITER (hh, client->requests.by_stream, request, next) {
		if (request->old == old)
			request_recall(request, error);
	}
	close_old(old);
	requests_send_all(client);
}

/* A response in several parts, such as a snapshot, is finished where it has begun, unless it waits for events. */
static bool can_move(const struct clusterd_request *request)
{
	return request->mobility == MOBILITY_FREE && (!request->begun || request->blocks);
}

static void retire_main(struct clusterd_client *client, const struct error *reason)
{
	static const struct link_handler handler = {NULL, old_has_frame, old_was_lost};
	struct old_link *old = mem_zero(sizeof *old);
	struct clusterd_request *request;
	struct clusterd_request *next;
	old->client = client;
	old->link = client->link;
	TAILQ_INSERT_TAIL(&client->requests.old_links, old, entry);
	HASH_ITER (hh, client->requests.by_stream, request, next) {
		if (request->direct || request->old != NULL)
			continue;
		if (can_move(request)) {
			link_send(old->link, FRAME_CANCEL, request->stream, NULL, SLICE(""));
			request_recall(request, reason);
		} else {
			request->old = old;
			old->requests++;
		}
	}
	link_set_handler(old->link, &handler, old);
	link_expect(old->link, true);
	if (old->requests == 0)
		close_old(old);
}

/* --- the main connection ------------------------------------------------------------------------------------------- */

static void main_changed(void *context)
{
	struct clusterd_client *client = context;
	client->welcomed = true;
	failover_watch(&client->failover, client->link);
	leader_watch(client->requests.leader, client->link);
	requests_send_all(client);
}

static void main_has_frame(void *context, const struct frame *frame)
{
	struct clusterd_client *client = context;
	if (!failover_take_frame(&client->failover, frame))
		requests_take_frame(client, frame);
}

static void main_was_lost(void *context, const struct error *error, bool all)
{
	struct clusterd_client *client = context;
	client->failover.fault = *error;
	client->welcomed = client->welcomed || all;
	if (!client->welcomed)
		link_want(client->link);
	requests_lost(client, error, all);
}

static const struct link_handler main_handler = {main_changed, main_has_frame, main_was_lost};

static void replace_main(void *context, struct link *take_link)
{
	struct clusterd_client *client = context;
	struct error reason = client->failover.fault;
	reason.code = ERR_CLOSED; /* as after a lost connection, from which callers resume */
	if (link_is_open(client->link))
		retire_main(client, &reason);
	else
		link_destroy(client->link);
	client->link = take_link;
	link_set_handler(take_link, &main_handler, client);
	main_changed(client);
}

static void move_to_next(struct clusterd_client *client, const struct error *reason)
{
	client->failover.fault = *reason;
	if (client->base.address_count == 1 || !link_is_open(client->link)) {
		link_move(client->link, reason);
		requests_lost(client, reason, false);
		return;
	}
	struct link *next = link_create(&client->base, CLUSTERD__WIRE__ROLE__ROLE_CLIENT, &main_handler, client);
	link_start_at(next, link_index(client->link));
	link_move(next, reason);
	replace_main(client, next);
}

void requests_move_late(struct clusterd_client *client, msec asked, const struct error *reason)
{
	if (link_since(client->link) <= asked)
		move_to_next(client, reason);
}

void routing_leave(struct clusterd_client *client, const struct link *link, const struct error *reason)
{
	struct old_link *old;
	TAILQ_FOREACH (old, &client->requests.old_links, entry) {
		if (old->link == link) {
			old_was_lost(old, reason, false);
			return;
		}
	}
	if (link == client->link)
		move_to_next(client, reason);
	else
		leader_drop(client->requests.leader);
}

void routing_init(struct clusterd_client *client)
{
	static const struct failover_handler handler = {replace_main, requests_send_all};
	TAILQ_INIT(&client->requests.old_links);
	client->link = link_create(&client->base, CLUSTERD__WIRE__ROLE__ROLE_CLIENT, &main_handler, client);
	failover_init(&client->failover, &client->base, CLUSTERD__WIRE__ROLE__ROLE_CLIENT, &handler, client);
	failover_watch(&client->failover, client->link);
}

void routing_finish(struct clusterd_client *client)
{
	failover_finish(&client->failover);
	routing_close_unused(client);
	link_destroy(client->link);
}

int clusterd_client_check(const struct clusterd_client *client, struct clusterd_error *error)
{
	return client->failover.fault.code != 0 ? client_say(error, &client->failover.fault) : 0;
}
