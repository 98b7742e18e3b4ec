/* Decides who may connect to a publisher or service. There are two ways in:
 *
 *   - TLS with a ticket from a node (wire/crypto/ticket.h), if the topic is listed in the cluster.
 *   - TLS with a key derived from the publisher's own token. This needs no node.
 *
 * If the publisher has no token, the second way authenticates nobody. It is then open only for an unlisted topic, which
 * must have a loopback address.
 *
 * A ticket is valid only while the node accepts the token that it was issued to. Both ways are closed while the
 * node refuses the publisher's own token. */
#ifndef CLUSTERD_CLIENT_STREAMS_STREAM_AUTH_H
#define CLUSTERD_CLIENT_STREAMS_STREAM_AUTH_H

#include "client/client.h"
#include "wire/crypto/ticket.h"
#include "wire/crypto/token.h"

#define STREAM_AUTH_REFRESH_MS 2000

struct stream_auth;

struct stream_auth_options {
	struct ticket_target target;      /* copied */
	bool listed;                      /* otherwise no node is ever asked */
	void (*refreshed)(void *context); /* open connections that fail stream_auth_check must end now */
	void *context;
};

struct stream_auth *stream_auth_create(struct clusterd_client *client, const struct stream_auth_options *options);
void stream_auth_destroy(struct stream_auth *auth); /* NULL is fine */
/* Fetches the keys for the same topic with this address and allocation. */
void stream_auth_retarget(struct stream_auth *auth, const char *address, uint64_t allocation);

/* A tls_find_key whose context is the stream_auth. */
bool stream_auth_find_key(void *context, struct slice identity, unsigned char ret_key[TICKET_KEY_SIZE]);
/* Whether a connection with this TLS identity may be open now. ERR_DENIED, or
 * ERR_CLOSED if the client should try again. */
int stream_auth_check(const struct stream_auth *auth, struct slice identity, struct error *error);

/* The identity and key that clients with the same token, or both without one, use between them. */
void stream_auth_token_key(const char *token, struct token_key *ret_key);

#endif
