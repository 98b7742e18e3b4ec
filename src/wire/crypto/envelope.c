/* Encrypts stored values. envelope.h describes the format. */
#include "wire/crypto/envelope.h"

#include "wire/crypto/cipher.h"

#include <openssl/crypto.h>

#include <endian.h>
#include <inttypes.h>

#define FORMAT 1
#define HEADER_SIZE 17

_Static_assert(ENVELOPE_OVERHEAD == HEADER_SIZE + CIPHER_OVERHEAD + 1, "the header, the tag and the zero byte");

static void wipe(struct buffer *buffer)
{
	OPENSSL_cleanse(buffer->data, buffer->size);
	buffer_finish(buffer);
}

void envelope_seal(const struct secret *secret, const char *purpose, struct slice name, uint64_t nonce,
                   struct slice value, struct buffer *out)
{
	unsigned char key[CIPHER_KEY_SIZE];
	struct buffer associated = BUFFER_EMPTY;
	struct buffer plain = BUFFER_EMPTY;
	buffer_append_char(&associated, FORMAT);
	buffer_append_u64(&associated, secret_key_id(secret, 0));
	buffer_append_u64(&associated, nonce);
	buffer_append_slice(out, buffer_slice(&associated));
	buffer_append_slice(&associated, name);
	buffer_append_char(&plain, '\0'); /* OpenSSL's SIV cannot encrypt an empty value. */
	buffer_append_slice(&plain, value);
	secret_derive(secret, 0, "envelope", slice_of(purpose), key, sizeof key);
	cipher_encrypt(key, buffer_slice(&associated), buffer_slice(&plain), out);
	OPENSSL_cleanse(key, sizeof key);
	wipe(&plain);
	buffer_finish(&associated);
}

uint64_t envelope_key_id(struct slice envelope)
{
	uint64_t id;
	if (envelope.size < ENVELOPE_OVERHEAD || envelope.data[0] != FORMAT)
		return 0;
	memcpy(&id, envelope.data + 1, sizeof id);
	return le64toh(id);
}

int envelope_open(const struct secret *secret, const char *purpose, struct slice name, struct slice envelope,
                  struct buffer *out, struct error *error)
{
	unsigned char key[CIPHER_KEY_SIZE];
	struct buffer associated = BUFFER_EMPTY;
	struct buffer plain = BUFFER_EMPTY;
	uint64_t id = envelope_key_id(envelope);
	size_t index = 0;
	if (id == 0)
		return error_set(error, ERR_INVALID, "the encrypted value has an unknown format");
	if (!secret_find_key(secret, id, &index))
		return error_set(error, ERR_NOT_FOUND,
		                 "the value is encrypted with cluster secret %016" PRIx64
		                 ", which is not in this node's secret file",
		                 id);
	buffer_append(&associated, envelope.data, HEADER_SIZE);
	buffer_append_slice(&associated, name);
	secret_derive(secret, index, "envelope", slice_of(purpose), key, sizeof key);
	struct slice body = {envelope.data + HEADER_SIZE, envelope.size - HEADER_SIZE};
	bool intact = cipher_decrypt(key, buffer_slice(&associated), body, &plain);
	OPENSSL_cleanse(key, sizeof key);
	if (intact) {
		buffer_append(out, plain.data + 1, plain.size - 1);
		wipe(&plain);
	}
	buffer_finish(&plain);
	buffer_finish(&associated);
	return intact ? 0 : error_set(error, ERR_INVALID, "the encrypted value is damaged");
}
