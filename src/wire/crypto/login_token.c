/* Makes and verifies the tokens of browsers. A token is verified by making it again and comparing the two. */
#include "wire/crypto/login_token.h"

#include "base/hex.h"
#include "wire/crypto/cipher.h"
#include "wire/crypto/secret.h"

#include <inttypes.h>
#include <stdio.h>

#define IDENTITY_AT (sizeof LOGIN_TOKEN_PREFIX - 1)
#define EXPIRY_AT (IDENTITY_AT + 2 * (size_t)TOKEN_IDENTITY_SIZE + 1)
#define EXPIRY_DIGITS_MAX 18

void login_token_make(const struct token_key *key, msec expires, char ret_token[LOGIN_TOKEN_SIZE])
{
	unsigned char proof[SECRET_PROOF_SIZE];
	memcpy(ret_token, LOGIN_TOKEN_PREFIX, sizeof LOGIN_TOKEN_PREFIX);
	char *at = hex_encode(key->identity, TOKEN_IDENTITY_SIZE, ret_token + IDENTITY_AT);
	at += snprintf(at, sizeof ".-9223372036854775808.", ".%" PRId64 ".", expires);
	derive_key((struct slice){(const char *)key->key, TOKEN_KEY_SIZE}, "browser login", slice_of(ret_token), proof,
	           sizeof proof);
	hex_encode(proof, sizeof proof, at);
}

static unsigned hex_value(char digit)
{
	return (unsigned)(digit >= 'a' ? digit - 'a' + 10 : digit - '0') & 15;
}

bool login_token_identity(const char *token, unsigned char ret_identity[TOKEN_IDENTITY_SIZE])
{
	if (strlen(token) <= EXPIRY_AT || memcmp(token, LOGIN_TOKEN_PREFIX, IDENTITY_AT) != 0)
		return false;
	const char *at = token + IDENTITY_AT;
	for (size_t i = 0; i < TOKEN_IDENTITY_SIZE; i++, at += 2)
		ret_identity[i] = (unsigned char)(hex_value(at[0]) << 4 | hex_value(at[1]));
	return true;
}

msec login_token_verify(const struct token_key *key, const char *token)
{
	char expected[LOGIN_TOKEN_SIZE];
	size_t size = strlen(token);
	msec expires = 0;
	if (size <= EXPIRY_AT)
		return 0;
	for (size_t i = EXPIRY_AT; i < EXPIRY_AT + EXPIRY_DIGITS_MAX && token[i] >= '0' && token[i] <= '9'; i++)
		expires = expires * 10 + (token[i] - '0');
	login_token_make(key, expires, expected);
	return size == strlen(expected) && secret_equal(token, expected, size) ? expires : 0;
}
