/* Key derivation, secrets with several keys, and values that are encrypted under them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "wire/crypto/cipher.h"
#include "wire/crypto/envelope.h"

#define OLD "the old cluster secret"
#define NEW "the new cluster secret"

static struct secret *secret_of(const char *in_use, const char *accepted)
{
	struct secret *secret = NULL;
	assert_int_equal(secret_create(slice_of(in_use), &secret, NULL), 0);
	if (accepted != NULL)
		assert_int_equal(secret_add_key(secret, slice_of(accepted), NULL), 0);
	return secret;
}

static int open_as(const struct secret *secret, const char *purpose, const char *name, struct slice envelope,
                   const char *expected)
{
	struct buffer value = BUFFER_EMPTY;
	int code = envelope_open(secret, purpose, slice_of(name), envelope, &value, NULL);
	assert_string_equal(buffer_string(&value), code == 0 ? expected : "");
	buffer_finish(&value);
	return code;
}

/* openssl kdf -keylen 16 -kdfopt digest:SHA256 -kdfopt key:material -kdfopt salt:clusterd
 *         -kdfopt hexinfo:6c6162656c0078 HKDF */
static void derivation_is_hkdf(void **state)
{
	(void)state;
	unsigned char key[16];
	derive_key(SLICE("material"), "label", SLICE("x"), key, sizeof key);
	assert_memory_equal(key, "\xF9\xB2\x92\x19\xB8\x87\x7F\x14\x61\x6E\x4A\x4E\x65\x55\xD4\x33", sizeof key);
}

static void any_change_is_detected(void **state)
{
	(void)state;
	struct secret *secret = secret_of(OLD, NULL);
	const char *values[] = {"", "hunter2"};
	for (size_t v = 0; v < 2; v++) {
		struct buffer envelope = BUFFER_EMPTY;
		envelope_seal(secret, "test", SLICE("db"), 7, slice_of(values[v]), &envelope);
		struct slice whole = buffer_slice(&envelope);
		assert_int_equal(whole.size, ENVELOPE_OVERHEAD + strlen(values[v]));
		assert_null(memmem(whole.data, whole.size, "hunter2", 7));
		assert_int_equal(open_as(secret, "test", "db", whole, values[v]), 0);
		assert_int_equal(open_as(secret, "test", "other", whole, ""), ERR_INVALID);
		assert_int_equal(open_as(secret, "other", "db", whole, ""), ERR_INVALID);
		for (size_t i = 0; i < whole.size; i++) {
			assert_int_not_equal(open_as(secret, "test", "db", (struct slice){whole.data, i}, ""), 0);
			envelope.data[i] ^= 2;
			assert_int_not_equal(open_as(secret, "test", "db", whole, ""), 0);
			envelope.data[i] ^= 2;
		}
		buffer_finish(&envelope);
	}
	secret_destroy(secret);
}

static void rotation_keeps_old_values_readable(void **state)
{
	(void)state;
	struct secret *secret = secret_of("\xEF\xBB\xBF" OLD "\r\n", NULL);
	struct buffer envelope = BUFFER_EMPTY;
	unsigned char proof[SECRET_PROOF_SIZE];
	uint64_t revision = secret_revision(secret);
	envelope_seal(secret, "test", SLICE("db"), 7, SLICE("value"), &envelope);
	secret_prove(secret, "label", SLICE("x"), proof);
	assert_int_equal(secret_add_key(secret, SLICE(OLD), NULL), ERR_EXISTS);

	secret_replace(secret, secret_of(NEW, OLD));
	assert_int_not_equal(secret_revision(secret), revision);
	assert_int_equal(envelope_key_id(buffer_slice(&envelope)), secret_key_id(secret, 1));
	assert_int_equal(open_as(secret, "test", "db", buffer_slice(&envelope), "value"), 0);
	assert_true(secret_is_proof(secret, "label", SLICE("x"), proof, sizeof proof));

	secret_replace(secret, secret_of(NEW, NULL));
	assert_int_equal(open_as(secret, "test", "db", buffer_slice(&envelope), ""), ERR_NOT_FOUND);
	assert_false(secret_is_proof(secret, "label", SLICE("x"), proof, sizeof proof));
	buffer_finish(&envelope);
	secret_destroy(secret);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(derivation_is_hkdf),
		cmocka_unit_test(any_change_is_detected),
		cmocka_unit_test(rotation_keeps_old_values_readable),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
