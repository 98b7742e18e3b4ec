/* Derives the identity and the pre-shared key with which a node connects to another node. */
#include "wire/crypto/peer_key.h"

#include <endian.h>

#define PREFIX "peer"
#define PREFIX_SIZE (sizeof PREFIX - 1)

void peer_key_derive(const struct secret *secret, size_t index, struct peer_key *ret_key)
{
	uint64_t id = htole64(secret_key_id(secret, index));
	memcpy(ret_key->identity, PREFIX, PREFIX_SIZE);
	memcpy(ret_key->identity + PREFIX_SIZE, &id, sizeof id);
	secret_derive(secret, index, "peer tls", SLICE(""), ret_key->key, sizeof ret_key->key);
}

uint64_t peer_key_id(struct slice identity)
{
	uint64_t id = 0;
	if (identity.size == PEER_IDENTITY_SIZE && memcmp(identity.data, PREFIX, PREFIX_SIZE) == 0)
		memcpy(&id, identity.data + PREFIX_SIZE, sizeof id);
	return le64toh(id);
}
