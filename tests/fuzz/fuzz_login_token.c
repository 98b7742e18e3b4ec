/* The bearer token of a browser. No input may pass as one, except the one that was made from the key. */
#include "base/memory.h"
#include "wire/crypto/login_token.h"

#include <assert.h>

#define EXPIRES 1800000000000

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct token_key *key, const char *valid, const char *token)
{
	unsigned char identity[TOKEN_IDENTITY_SIZE];
	bool is_valid = strcmp(token, valid) == 0;
	bool has_identity = login_token_identity(token, identity);
	assert(login_token_verify(key, token) == (is_valid ? EXPIRES : 0));
	assert(!is_valid || (has_identity && memcmp(identity, key->identity, sizeof identity) == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct token_key key;
	char valid[LOGIN_TOKEN_SIZE];
	char changed[LOGIN_TOKEN_SIZE] = {0};
	token_derive(SLICE("a token"), &key);
	login_token_make(&key, EXPIRES, valid);
	check(&key, valid, valid);

	char *text = mem_zero(size + 1);
	memcpy(text, data, size);
	check(&key, valid, text);
	mem_free(text);

	/* The input again, as pairs of a position in the valid token and a new byte. */
	memcpy(changed, valid, strlen(valid) + 1);
	for (size_t i = 0; i + 1 < size; i += 2)
		changed[data[i] % (sizeof changed - 1)] = (char)data[i + 1];
	check(&key, valid, changed);
	return 0;
}
