#include "wire/secret.h"

#include "base/memory.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <assert.h>
#include <stdlib.h>

#define MARK "\xEF\xBB\xBF"
#define MARK_SIZE 3

/* The key is given to OpenSSL once: HMAC() would look the algorithms up, and take the key in, for each datagram. */
struct secret {
	EVP_MAC_CTX *hmac;
	EVP_MAC_CTX *other; /* with the byte order mark added or removed; NULL: that would be too short */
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

int secret_create(struct slice text, struct secret **ret_secret, struct error *error)
{
	text = trim(text);
	if (text.size < SECRET_SIZE_MIN || text.size > SECRET_SIZE_MAX)
		return error_set(error, ERR_LIMIT, "the cluster secret is %zu bytes long; it must be %d to %d bytes",
		                 text.size, SECRET_SIZE_MIN, SECRET_SIZE_MAX);
	struct secret *secret = mem_alloc(sizeof *secret);
	secret->hmac = hmac_create(text);
	secret->other = other_hmac_create(text);
	*ret_secret = secret;
	return 0;
}

void secret_destroy(struct secret *secret)
{
	if (secret == NULL)
		return;
	EVP_MAC_CTX_free(secret->hmac); /* which wipes the key */
	EVP_MAC_CTX_free(secret->other);
	mem_free(secret);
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
	digest(secret->hmac, (struct slice){label, strlen(label) + 1}, bytes, ret_proof);
}

bool secret_is_proof(const struct secret *secret, const char *label, struct slice bytes, const void *proof, size_t size)
{
	unsigned char expected[SECRET_PROOF_SIZE];
	assert(size > 0 && size <= SECRET_PROOF_SIZE);
	secret_prove(secret, label, bytes, expected);
	if (secret_equal(expected, proof, size))
		return true;
	if (secret->other == NULL)
		return false;
	digest(secret->other, (struct slice){label, strlen(label) + 1}, bytes, expected);
	return secret_equal(expected, proof, size);
}

static void print_hex(const unsigned char bytes[SECRET_PROOF_SIZE], char ret_text[SECRET_TOKEN_SIZE])
{
	static const char digits[] = "0123456789abcdef";
	for (size_t i = 0; i < SECRET_PROOF_SIZE; i++) {
		ret_text[2 * i] = digits[bytes[i] >> 4];
		ret_text[2 * i + 1] = digits[bytes[i] & 15];
	}
	ret_text[2 * (size_t)SECRET_PROOF_SIZE] = '\0';
}

void secret_token(const struct secret *secret, char ret_token[SECRET_TOKEN_SIZE])
{
	unsigned char bytes[SECRET_PROOF_SIZE];
	digest(secret->hmac, SLICE("client token"), SLICE(""), bytes);
	print_hex(bytes, ret_token);
}

void secret_other_token(const struct secret *secret, char ret_token[SECRET_TOKEN_SIZE])
{
	secret_token(&(struct secret){.hmac = secret->other != NULL ? secret->other : secret->hmac}, ret_token);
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
	print_hex(bytes, ret_digest);
}

bool secret_equal(const void *left, const void *right, size_t size)
{
	return CRYPTO_memcmp(left, right, size) == 0;
}
