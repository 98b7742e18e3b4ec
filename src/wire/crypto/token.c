/* Derives the identity and the pre-shared key of a client token. */
#include "wire/crypto/token.h"

#include "wire/crypto/cipher.h"

void token_derive(struct slice token, struct token_key *ret_key)
{
	derive_key(token, "token identity", SLICE(""), ret_key->identity, sizeof ret_key->identity);
	derive_key(token, "token key", SLICE(""), ret_key->key, sizeof ret_key->key);
}
