/* Decides who may connect to a publisher or service. There are three ways in:
 *
 *   - TLS with a ticket from a node (wire/ticket.h), if the topic is listed in the cluster.
 *   - TLS with a key derived from the publisher's own token. This needs no node.
 *   - The plain protocol of the first release, with a proof of that token, until the setting require_tls.
 *
 * If the publisher has no token, the last two authenticate nobody. They are then open only on a loopback address, and
 * only until require_tls. */
#ifndef CLUSTERD_CLIENT_STREAMS_ADMISSION_H
#define CLUSTERD_CLIENT_STREAMS_ADMISSION_H

#include "client/client.h"
#include "wire/ticket.h"
#include "wire/token.h"

#define ADMISSION_REFRESH_MS 2000

struct admission;

struct admission_options {
	struct ticket_target target; /* copied */
	bool listed;                 /* otherwise no node is ever asked */
	bool loopback;
	void (*tls_required)(void *context); /* connections that admission_is_weak must end now */
	void *context;
};

struct admission *admission_create(struct clusterd_client *client, const struct admission_options *options);
void admission_destroy(struct admission *admission); /* NULL is fine */

/* A tls_find_key whose context is the admission. */
bool admission_find_key(void *context, struct slice identity, unsigned char ret_key[TICKET_KEY_SIZE]);
/* Whether a connection with this TLS identity, or a plain one if that is empty, is shut out by require_tls. */
bool admission_is_weak(const struct admission *admission, struct slice identity);
/* ERR_DENIED: such connections are not accepted. */
int admission_check_weak(const struct admission *admission, struct error *error);

/* The identity and key that clients with the same token, or both without one, use between them. */
void admission_token_key(const char *token, struct token_key *ret_key);

#endif
