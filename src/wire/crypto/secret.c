#include "wire/crypto/secret.h"

#include "base/hex.h"
#include "base/memory.h"
#include "wire/crypto/cipher.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <assert.h>
#include <endian.h>
#include <stdlib.h>

#define MARK "\xEF\xBB\xBF"
#define MARK_SIZE 3

/* The key is given to OpenSSL once: HMAC() would look the algorithms up, and take the key in, for each datagram. */
struct key {
	EVP_MAC_CTX *hmac;
	EVP_MAC_CTX *other; /* with the byte order mark added or removed; NULL: that would be too short */
	unsigned char root[32]; /* what further keys are derived from */
	uint64_t id;
};

struct secret {
	struct key keys[SECRET_KEYS_MAX];
	size_t count;
	uint64_t revision;
};

/* Else there is no memory, or no SHA-256 in this libcrypto: nothing can be trusted then. */
static void must(bool done)
{
	if (!done)
		abort();
}

static EVP_MAC_CTX *hmac_create(struct slice key)
{
	char name[] = "SHA256";
	const OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name, 0), OSSL_PARAM_END};
	EVP_MAC *algorithm = EVP_MAC_fetch(NULL, "HMAC", NULL);
	EVP_MAC_CTX *hmac = algorithm != NULL ? EVP_MAC_CTX_new(algorithm) : NULL;
	EVP_MAC_free(algorithm);
	must(hmac != NULL && EVP_MAC_init(hmac, (const unsigned char *)key.data, key.size, parameters) == 1);
	return hmac;
}

static bool is_blank(char character)
{
	return character == ' ' || character == '\t' || character == '\r' || character == '\n';
}

static struct slice trim(struct slice text)
{
	while (text.size > 0 && is_blank(text.data[0])) {
		text.data++;
		text.size--;
	}
	while (text.size > 0 && is_blank(text.data[text.size - 1]))
		text.size--;
	return text;
}

bool secret_has_byte_order_mark(struct slice text)
{
	return text.size >= MARK_SIZE && memcmp(text.data, MARK, MARK_SIZE) == 0;
}

static EVP_MAC_CTX *other_hmac_create(struct slice text)
{
	char marked[MARK_SIZE + SECRET_SIZE_MAX] = MARK;
	if (secret_has_byte_order_mark(text)) {
		text = trim((struct slice){text.data + MARK_SIZE, text.size - MARK_SIZE});
		return text.size >= SECRET_SIZE_MIN ? hmac_create(text) : NULL;
	}
	memcpy(marked + MARK_SIZE, text.data, text.size);
	EVP_MAC_CTX *hmac = hmac_create((struct slice){marked, MARK_SIZE + text.size});
	OPENSSL_cleanse(marked, sizeof marked);
	return hmac;
}

static void derive_root(struct key *key, struct slice text)
{
	unsigned char id[sizeof key->id];
	if (secret_has_byte_order_mark(text))
		text = trim((struct slice){text.data + MARK_SIZE, text.size - MARK_SIZE});
	derive_key(text, "root", SLICE(""), key->root, sizeof key->root);
	derive_key((struct slice){(const char *)key->root, sizeof key->root}, "key id", SLICE(""), id, sizeof id);
	memcpy(&key->id, id, sizeof id);
	key->id = le64toh(key->id) | 1;
}

int secret_add_key(struct secret *secret, struct slice text, struct error *error)
{
	size_t index = 0;
	text = trim(text);
	if (text.size < SECRET_SIZE_MIN || text.size > SECRET_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "the cluster secret is %zu bytes long; it must be %d to %d bytes",
		                 text.size, SECRET_SIZE_MIN, SECRET_SIZE_MAX);
	if (secret->count == SECRET_KEYS_MAX)
		return error_set(error, ERR_LIMIT, "too many cluster secrets (limit %d)", SECRET_KEYS_MAX);
	struct key *key = &secret->keys[secret->count];
	derive_root(key, text);
	if (secret_find_key(secret, key->id, &index))
		return error_set(error, ERR_EXISTS, "the same cluster secret is given twice");
	key->hmac = hmac_create(text);
	key->other = other_hmac_create(text);
	secret->count++;
	return 0;
}

int secret_create(struct slice text, struct secret **ret_secret, struct error *error)
{
	struct secret *secret = mem_zero(sizeof *secret);
	int code = secret_add_key(secret, text, error);
	if (code != 0)
		secret_destroy(secret);
	else
		*ret_secret = secret;
	return code;
}

struct secret *secret_copy(const struct secret *secret)
{
	struct secret *copy = mem_alloc(sizeof *copy);
	*copy = *secret;
	for (struct key *key = copy->keys; key < copy->keys + copy->count; key++) {
		must((key->hmac = EVP_MAC_CTX_dup(key->hmac)) != NULL);
		must(key->other == NULL || (key->other = EVP_MAC_CTX_dup(key->other)) != NULL);
	}
	return copy;
}

void secret_destroy(struct secret *secret)
{
	if (secret == NULL)
		return;
	for (size_t i = 0; i < secret->count; i++) {
		EVP_MAC_CTX_free(secret->keys[i].hmac); /* which wipes the key */
		EVP_MAC_CTX_free(secret->keys[i].other);
	}
	OPENSSL_cleanse(secret, sizeof *secret);
	mem_free(secret);
}

void secret_replace(struct secret *secret, struct secret *take_other)
{
	struct secret old = *secret;
	*secret = *take_other;
	secret->revision = old.revision + 1;
	*take_other = old;
	OPENSSL_cleanse(&old, sizeof old);
	secret_destroy(take_other);
}

uint64_t secret_revision(const struct secret *secret)
{
	return secret->revision;
}

size_t secret_key_count(const struct secret *secret)
{
	return secret->count;
}

uint64_t secret_key_id(const struct secret *secret, size_t index)
{
	assert(index < secret->count);
	return secret->keys[index].id;
}

bool secret_find_key(const struct secret *secret, uint64_t id, size_t *ret_index)
{
	for (size_t i = 0; i < secret->count; i++) {
		if (secret->keys[i].id == id) {
			*ret_index = i;
			return true;
		}
	}
	return false;
}

void secret_derive(const struct secret *secret, size_t index, const char *label, struct slice context, unsigned char *ret_key,
                   size_t size)
{
	assert(index < secret->count);
	const struct key *key = &secret->keys[index];
	derive_key((struct slice){(const char *)key->root, sizeof key->root}, label, context, ret_key, size);
}

static void digest(EVP_MAC_CTX *hmac, struct slice first, struct slice second, unsigned char ret_digest[SECRET_PROOF_SIZE])
{
	size_t size = 0;
	must(EVP_MAC_init(hmac, NULL, 0, NULL) == 1); /* anew, with the key that it has */
	must(EVP_MAC_update(hmac, (const unsigned char *)first.data, first.size) == 1);
	must(EVP_MAC_update(hmac, (const unsigned char *)second.data, second.size) == 1);
	must(EVP_MAC_final(hmac, ret_digest, &size, SECRET_PROOF_SIZE) == 1);
	assert(size == SECRET_PROOF_SIZE);
}

void secret_prove(const struct secret *secret, const char *label, struct slice bytes,
                  unsigned char ret_proof[SECRET_PROOF_SIZE])
{
	digest(secret->keys[0].hmac, (struct slice){label, strlen(label) + 1}, bytes, ret_proof);
}

static bool is_proof_with(EVP_MAC_CTX *hmac, const char *label, struct slice bytes, const void *proof, size_t size)
{
	unsigned char expected[SECRET_PROOF_SIZE];
	if (hmac == NULL)
		return false;
	digest(hmac, (struct slice){label, strlen(label) + 1}, bytes, expected);
	return secret_equal(expected, proof, size);
}

bool secret_is_proof(const struct secret *secret, const char *label, struct slice bytes, const void *proof, size_t size)
{
	assert(size > 0 && size <= SECRET_PROOF_SIZE);
	for (const struct key *key = secret->keys; key < secret->keys + secret->count; key++) {
		if (is_proof_with(key->hmac, label, bytes, proof, size) || is_proof_with(key->other, label, bytes, proof, size))
			return true;
	}
	return false;
}

static void make_token(EVP_MAC_CTX *hmac, char ret_token[SECRET_TOKEN_SIZE])
{
	unsigned char bytes[SECRET_PROOF_SIZE];
	digest(hmac, SLICE("client token"), SLICE(""), bytes);
	hex_encode(bytes, SECRET_PROOF_SIZE, ret_token);
}

void secret_token(const struct secret *secret, char ret_token[SECRET_TOKEN_SIZE])
{
	make_token(secret->keys[0].hmac, ret_token);
}

size_t secret_tokens(const struct secret *secret, char ret_tokens[2 * SECRET_KEYS_MAX][SECRET_TOKEN_SIZE])
{
	size_t count = 0;
	for (const struct key *key = secret->keys; key < secret->keys + secret->count; key++) {
		make_token(key->hmac, ret_tokens[count++]);
		if (key->other != NULL)
			make_token(key->other, ret_tokens[count++]);
	}
	return count;
}

void secret_digest(struct slice client_secret, char ret_digest[SECRET_TOKEN_SIZE])
{
	static const unsigned char label[] = "session secret";
	unsigned char bytes[SECRET_PROOF_SIZE];
	unsigned size = 0;
	if (HMAC(EVP_sha256(), label, (int)sizeof label, (const unsigned char *)client_secret.data, client_secret.size, bytes,
	         &size) == NULL)
		abort();
	assert(size == SECRET_PROOF_SIZE);
	hex_encode(bytes, SECRET_PROOF_SIZE, ret_digest);
}

bool secret_equal(const void *left, const void *right, size_t size)
{
	return CRYPTO_memcmp(left, right, size) == 0;
}
