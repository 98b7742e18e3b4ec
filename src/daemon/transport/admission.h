/* Decides who may use the TCP port: finds the key for a TLS identity, and checks each hello against the way its
 * connection was authenticated. service.c owns the connections. */
#ifndef CLUSTERD_DAEMON_TRANSPORT_ADMISSION_H
#define CLUSTERD_DAEMON_TRANSPORT_ADMISSION_H

#include "daemon/transport/peers.h"
#include "net/tls.h"
#include "node/node.h"
#include "wire/crypto/token.h"

/* What the connections of a port share. */
struct admission_rules {
	struct node *node;   /* has the credentials of clients; NULL: no client is admitted */
	struct peers *peers; /* NULL: no node is admitted */
};

/* One connection. */
struct admission {
	const struct admission_rules *rules;
	const struct tls *tls;                       /* NULL: plain text, which is refused */
	unsigned char identity[TOKEN_IDENTITY_SIZE]; /* of a client's token, once its hello is accepted */
};

/* The context of both is a struct admission. */
bool admission_find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE]);
enum connection_refusal admission_check_hello(void *context, const Clusterd__Wire__Hello *hello, struct error *error);

/* Classifies a failed TLS handshake, and rewrites `error` to name the credential that was wrong. */
enum connection_refusal admission_explain(const struct admission *admission, struct error *error);
/* Whether the TLS identity may be that of a named token that this agent has not heard of yet. */
bool admission_is_premature(const struct admission *admission);

#endif
