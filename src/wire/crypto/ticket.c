/* Derives the keys of publications and tickets. ticket.h describes the scheme. */
#include "wire/crypto/ticket.h"

#include "wire/crypto/cipher.h"

#include <openssl/crypto.h>

#include <endian.h>

struct identity {
	uint64_t key_id;
	uint64_t expiry;
	unsigned char nonce[16];
	uint64_t holder;
};

_Static_assert(sizeof(struct identity) == TICKET_IDENTITY_SIZE, "there is no padding");

uint64_t ticket_holder(const struct token_key *token)
{
	uint64_t prefix;
	memcpy(&prefix, token->identity, sizeof prefix);
	return le64toh(prefix) | 1;
}

int ticket_compare_holders(const void *left, const void *right)
{
	const uint64_t *a = left;
	const uint64_t *b = right;
	return (*a > *b) - (*a < *b);
}

void ticket_publication_key(const struct secret *secret, size_t index, const struct ticket_target *target,
                            unsigned char ret_key[TICKET_KEY_SIZE])
{
	struct buffer context = BUFFER_EMPTY;
	buffer_append_u64(&context, target->allocation);
	buffer_append(&context, target->topic, strlen(target->topic) + 1);
	buffer_append_string(&context, target->address);
	secret_derive(secret, index, target->service ? "service key" : "stream key", buffer_slice(&context), ret_key,
	              TICKET_KEY_SIZE);
	buffer_finish(&context);
}

void ticket_key(const unsigned char publication_key[TICKET_KEY_SIZE], struct slice identity,
                unsigned char ret_key[TICKET_KEY_SIZE])
{
	derive_key((struct slice){(const char *)publication_key, TICKET_KEY_SIZE}, "ticket key", identity, ret_key,
	           TICKET_KEY_SIZE);
}

void ticket_issue(const struct secret *secret, const struct ticket_target *target, uint64_t holder, struct slice seed,
                  msec now, struct ticket *ret_ticket)
{
	unsigned char key[TICKET_KEY_SIZE];
	struct identity identity = {.key_id = htole64(secret_key_id(secret, 0)),
	                            .expiry = htole64((uint64_t)(now + TICKET_LIFETIME_MS)),
	                            .holder = htole64(holder)};
	derive_key(seed, "ticket nonce", SLICE(""), identity.nonce, sizeof identity.nonce);
	memcpy(ret_ticket->identity, &identity, sizeof identity);
	ticket_publication_key(secret, 0, target, key);
	ticket_key(key, (struct slice){(const char *)&identity, sizeof identity}, ret_ticket->key);
	OPENSSL_cleanse(key, sizeof key);
}

bool ticket_parse(struct slice identity, struct ticket_claims *ret_claims)
{
	struct identity parsed;
	if (identity.size != sizeof parsed)
		return false;
	memcpy(&parsed, identity.data, sizeof parsed);
	*ret_claims = (struct ticket_claims){.key_id = le64toh(parsed.key_id),
	                                     .expiry = (msec)le64toh(parsed.expiry),
	                                     .holder = le64toh(parsed.holder)};
	return true;
}
