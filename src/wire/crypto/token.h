/* What a client token stands for in a TLS handshake. The client names its token by the identity and proves that it has
 * the key. Neither gives the token back, so a node can check tokens that it does not know. */
#ifndef CLUSTERD_WIRE_TOKEN_H
#define CLUSTERD_WIRE_TOKEN_H

#include "base/slice.h"

#define TOKEN_IDENTITY_SIZE 16
#define TOKEN_KEY_SIZE 32

struct token_key {
	unsigned char identity[TOKEN_IDENTITY_SIZE]; /* public */
	unsigned char key[TOKEN_KEY_SIZE];
};

/* `token` must not be empty. */
void token_derive(struct slice token, struct token_key *ret_key);

#endif
