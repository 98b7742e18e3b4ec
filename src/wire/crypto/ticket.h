/* Keys for the direct connections of streams and services. Nothing is stored: any node derives a publication's key from
 * the cluster secret, and gives it to the publisher. A subscriber or caller gets only a ticket, which is a TLS identity
 * and a pre-shared key derived from that identity and the publication's key. The publisher can thus check every ticket,
 * but the holder of one cannot pose as the publisher to the holder of another. The identity:
 *
 *   offset  size
 *        0     8  id of the secret's key (secret_key_id), little-endian
 *        8     8  expiry, in milliseconds since 1970, little-endian
 *       16    16  hash of a seed that the client chose, so that an observer cannot ask for the same ticket
 *       32     8  holder: the token that the ticket was issued to (ticket_holder), little-endian */
#ifndef CLUSTERD_WIRE_TICKET_H
#define CLUSTERD_WIRE_TICKET_H

#include "base/time.h"
#include "wire/crypto/secret.h"
#include "wire/crypto/token.h"

#define TICKET_KEY_SIZE 32
#define TICKET_IDENTITY_SIZE 40
#define TICKET_SEED_SIZE 32
#define TICKET_HOLDER_LOCAL 0      /* a client of the Unix socket, or a task; neither can be revoked */
#define TICKET_LIFETIME_MS 3600000 /* for new connections; it has to exceed the clock skew between nodes */

struct ticket {
	unsigned char identity[TICKET_IDENTITY_SIZE];
	unsigned char key[TICKET_KEY_SIZE];
};

struct ticket_target {
	bool service;
	const char *topic;   /* with its part, as in "t.3" */
	const char *address; /* as published */
	uint64_t allocation; /* as published; it keeps a task from getting the keys of other publishers */
};

struct ticket_claims {
	uint64_t key_id;
	msec expiry;
	uint64_t holder;
};

/* A public number for a token. It is never TICKET_HOLDER_LOCAL. */
uint64_t ticket_holder(const struct token_key *token);
int ticket_compare_holders(const void *left, const void *right); /* for qsort and bsearch */
void ticket_publication_key(const struct secret *secret, size_t index, const struct ticket_target *target,
                            unsigned char ret_key[TICKET_KEY_SIZE]);
/* Uses the secret's key in use. `seed` must not be empty. */
void ticket_issue(const struct secret *secret, const struct ticket_target *target, uint64_t holder, struct slice seed,
                  msec now, struct ticket *ret_ticket);
/* False: the identity is not that of a ticket. The results are authentic only once a handshake has used ticket_key. */
bool ticket_parse(struct slice identity, struct ticket_claims *ret_claims);
void ticket_key(const unsigned char publication_key[TICKET_KEY_SIZE], struct slice identity,
                unsigned char ret_key[TICKET_KEY_SIZE]);

#endif
