/* Requests that this node cannot take: they are kept until they were answered, and given to the leader, to another one when that is
 * another; or to the member that they are for. Those that change something may be given twice, which (session, sequence) makes harmless
 * (INVARIANTS, 24); those for a member likewise, by what they say. There they are requests of the connection
 * NODE_PEER_CONNECTION | member. */
#ifndef CLUSTERD_NODE_API_FORWARD_H
#define CLUSTERD_NODE_API_FORWARD_H

#include "node/api/request.h"

struct forwarding;

struct forwarding *forwarding_create(void);
void forwarding_destroy(struct forwarding *forwarding); /* NULL is fine */

/* Whether this node itself carries out what changes something, now. */
bool forward_serves(const struct node *node);
/* Serves a request as the leader, now or when the committed entries that it may depend on are applied. */
void forward_serve(const struct request *request);
/* Whether this error must not be sent, because forward_serve will serve the request again. */
bool forward_withholds_refusal(struct node *node, uint64_t connection, uint32_t stream, int code);
/* Takes the request: it is answered when a leader has answered it, or none was found in time. */
void forward_request(const struct request *request);
/* Takes a request for this member, another one than this node: it is answered by it, or refused when it cannot be reached. */
void forward_to(const struct request *request, uint64_t member);
/* Whether this connection waits for the leader's response to the deletion of a namespace. */
bool forward_awaits_deletion(const struct node *node, uint64_t connection);
/* Nobody wants the answer any more. */
void forward_forget(struct node *node, uint64_t id);

void forward_turn(struct node *node);
msec forward_deadline(const struct node *node);

#endif
