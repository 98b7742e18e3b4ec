/* Decides which connection carries a request, and what becomes of it when the client changes nodes. Private to
 * src/client.
 *
 * A client has a main connection, and may have one to the leader (leader.h). When it leaves a node that still answers,
 * it keeps the old connection for as long as requests that cannot move are using it. */
#ifndef CLUSTERD_CLIENT_ROUTING_H
#define CLUSTERD_CLIENT_ROUTING_H

#include "client/client.h"

struct old_link {
	struct clusterd_client *client;
	struct link *link;
	TAILQ_ENTRY(old_link) entry;
	uint32_t requests; /* that await a response on it */
};

void routing_init(struct clusterd_client *client); /* creates the main link */
void routing_finish(struct clusterd_client *client);
enum request_mobility routing_mobility(const Clusterd__Wire__Request *message);
/* The old connection on which to send this request; NULL: none. */
struct old_link *routing_old_link(const struct clusterd_request *request);
/* The node that has this request has refused it or sent nonsense. Pass the request's connection. */
void routing_leave(struct clusterd_client *client, const struct link *link, const struct error *reason);
void routing_close_unused(struct clusterd_client *client);

/* request.c: takes a request off its connection, which was lost or left. It fails if it cannot be sent again. */
void request_recall(struct clusterd_request *request, const struct error *reason);

#endif
