/* The pre-shared keys for TLS between nodes, one for each key of the cluster secret. An identity has a different size
 * from a client's (token.h), so the two kinds cannot be confused. */
#ifndef CLUSTERD_WIRE_PEER_KEY_H
#define CLUSTERD_WIRE_PEER_KEY_H

#include "wire/crypto/secret.h"

#define PEER_IDENTITY_SIZE 12 /* "peer" and the key id */
#define PEER_KEY_SIZE 32

struct peer_key {
	char identity[PEER_IDENTITY_SIZE]; /* public */
	unsigned char key[PEER_KEY_SIZE];
};

void peer_key_derive(const struct secret *secret, size_t index, struct peer_key *ret_key);
/* The id of the key that `identity` names, or 0 if it is not the identity of a node. */
uint64_t peer_key_id(struct slice identity);

#endif
