/* Thin wrappers around OpenSSL's EVP interface. With valid arguments these calls fail only without memory or without
 * the algorithm, and nothing can be trusted then, so they abort. */
#include "wire/crypto/cipher.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include <assert.h>
#include <limits.h>
#include <stdlib.h>

static void must(bool done)
{
	if (!done)
		abort();
}

static OSSL_PARAM bytes_parameter(const char *name, struct slice bytes)
{
	return OSSL_PARAM_construct_octet_string(name, (void *)(uintptr_t)bytes.data, bytes.size);
}

void derive_key(struct slice material, const char *label, struct slice context, unsigned char *ret_key, size_t size)
{
	char digest[] = "SHA256";
	struct buffer info = BUFFER_EMPTY;
	buffer_append(&info, label, strlen(label) + 1);
	buffer_append_slice(&info, context);
	const OSSL_PARAM parameters[] = {
		OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
		bytes_parameter(OSSL_KDF_PARAM_KEY, material),
		bytes_parameter(OSSL_KDF_PARAM_SALT, SLICE("clusterd")),
		bytes_parameter(OSSL_KDF_PARAM_INFO, buffer_slice(&info)),
		OSSL_PARAM_END,
	};
	EVP_KDF *algorithm = EVP_KDF_fetch(NULL, "HKDF", NULL);
	EVP_KDF_CTX *kdf = algorithm != NULL ? EVP_KDF_CTX_new(algorithm) : NULL;
	must(kdf != NULL && EVP_KDF_derive(kdf, ret_key, size, parameters) == 1);
	EVP_KDF_CTX_free(kdf);
	EVP_KDF_free(algorithm);
	buffer_finish(&info);
}

/* `tag` is NULL to encrypt. */
static EVP_CIPHER_CTX *start(const unsigned char *key, struct slice associated, unsigned char *tag)
{
	int size = 0;
	assert(associated.size > 0 && associated.size <= INT_MAX);
	EVP_CIPHER *algorithm = EVP_CIPHER_fetch(NULL, "AES-256-SIV", NULL);
	EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
	must(algorithm != NULL && cipher != NULL);
	must(EVP_CipherInit_ex2(cipher, algorithm, key, NULL, tag == NULL, NULL) == 1);
	EVP_CIPHER_free(algorithm);
	must(tag == NULL || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, CIPHER_OVERHEAD, tag) == 1);
	must(EVP_CipherUpdate(cipher, NULL, &size, (const unsigned char *)associated.data, (int)associated.size) == 1);
	return cipher;
}

static bool transform(EVP_CIPHER_CTX *cipher, struct slice input, unsigned char *output)
{
	int size = 0;
	assert(input.size > 0 && input.size <= INT_MAX);
	return EVP_CipherUpdate(cipher, output, &size, (const unsigned char *)input.data, (int)input.size) == 1 &&
	       EVP_CipherFinal_ex(cipher, output + size, &size) == 1;
}

void cipher_encrypt(const unsigned char key[CIPHER_KEY_SIZE], struct slice associated, struct slice plain,
                    struct buffer *out)
{
	unsigned char *tag = (unsigned char *)buffer_reserve(out, CIPHER_OVERHEAD + plain.size);
	EVP_CIPHER_CTX *cipher = start(key, associated, NULL);
	must(transform(cipher, plain, tag + CIPHER_OVERHEAD));
	must(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, CIPHER_OVERHEAD, tag) == 1);
	EVP_CIPHER_CTX_free(cipher);
	out->size += CIPHER_OVERHEAD + plain.size;
}

bool cipher_decrypt(const unsigned char key[CIPHER_KEY_SIZE], struct slice associated, struct slice encrypted,
                    struct buffer *out)
{
	unsigned char tag[CIPHER_OVERHEAD];
	if (encrypted.size <= CIPHER_OVERHEAD)
		return false;
	memcpy(tag, encrypted.data, sizeof tag);
	struct slice body = {encrypted.data + CIPHER_OVERHEAD, encrypted.size - CIPHER_OVERHEAD};
	unsigned char *plain = (unsigned char *)buffer_reserve(out, body.size);
	EVP_CIPHER_CTX *cipher = start(key, associated, tag);
	bool intact = transform(cipher, body, plain);
	EVP_CIPHER_CTX_free(cipher);
	if (intact)
		out->size += body.size;
	else
		OPENSSL_cleanse(plain, body.size);
	return intact;
}
