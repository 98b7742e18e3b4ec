/* Secret files with one key and with several. */
#include "wire/crypto/keyring.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define BINARY "two lines,\n\0 and \xff binary\n"
#define OTHER "another secret of enough bytes"

static struct keyring keyring;
static struct buffer file;

static int set_up(void **state)
{
	(void)state;
	assert_int_equal(keyring_parse(SLICE(BINARY), &keyring, NULL), 0);
	assert_int_equal(keyring_add(&keyring, SLICE(OTHER), NULL), 0);
	keyring_format(&keyring, &file);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	keyring_finish(&keyring);
	buffer_finish(&file);
	return 0;
}

static void assert_token(struct slice contents, size_t keys, struct slice in_use)
{
	char token[SECRET_TOKEN_SIZE];
	char expected[SECRET_TOKEN_SIZE];
	struct secret *listed = NULL;
	struct secret *plain = NULL;
	assert_int_equal(keyring_secret(contents, &listed, NULL), 0);
	assert_int_equal(secret_create(in_use, &plain, NULL), 0);
	assert_int_equal(secret_key_count(listed), keys);
	secret_token(listed, token);
	secret_token(plain, expected);
	assert_string_equal(token, expected);
	secret_destroy(listed);
	secret_destroy(plain);
}

static void rotation_starts_and_ends_with_a_plain_file(void **state)
{
	(void)state;
	assert_token(SLICE(BINARY), 1, SLICE(BINARY));
	assert_token(buffer_slice(&file), 2, SLICE(BINARY));
	keyring_use(&keyring, 1);
	buffer_clear(&file);
	keyring_format(&keyring, &file);
	assert_token(buffer_slice(&file), 2, SLICE(OTHER));
	keyring_remove(&keyring, 1);
	buffer_clear(&file);
	keyring_format(&keyring, &file);
	assert_string_equal(buffer_string(&file), OTHER);
}

static void list_may_have_a_byte_order_mark_and_crlf(void **state)
{
	struct buffer windows = BUFFER_EMPTY;
	(void)state;
	buffer_append_string(&windows, "\xEF\xBB\xBF");
	for (size_t i = 0; i < file.size; i++)
		buffer_append_slice(&windows, file.data[i] == '\n' ? SLICE("\r\n") : (struct slice){file.data + i, 1});
	assert_token(buffer_slice(&windows), 2, SLICE(BINARY));
	buffer_finish(&windows);
}

static void every_incomplete_list_is_refused(void **state)
{
	struct keyring parsed;
	(void)state;
	for (size_t size = 0; size < file.size - 1; size++)
		assert_int_not_equal(keyring_parse((struct slice){file.data, size}, &parsed, NULL), 0);
}

static void damage_is_reported_without_the_secret(void **state)
{
	struct keyring parsed;
	struct error error;
	(void)state;
	file.data[file.size - strlen("0\nend\n")] ^= 1;
	assert_int_equal(keyring_parse(buffer_slice(&file), &parsed, &error), ERR_INVALID);
	assert_string_equal(error.text, "entry 2 is damaged: the secret does not match its id");
	assert_int_equal(keyring_parse(SLICE("#clusterd-keys\nend\n"), &parsed, &error), ERR_INVALID);
}

static void duplicates_and_too_many_keys_are_refused(void **state)
{
	(void)state;
	assert_int_equal(keyring_add(&keyring, SLICE(OTHER "\n"), NULL), ERR_EXISTS);
	assert_int_equal(keyring_add(&keyring, SLICE(OTHER "3"), NULL), 0);
	assert_int_equal(keyring_add(&keyring, SLICE(OTHER "4"), NULL), 0);
	assert_int_equal(keyring_add(&keyring, SLICE(OTHER "5"), NULL), ERR_LIMIT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(rotation_starts_and_ends_with_a_plain_file), TEST(list_may_have_a_byte_order_mark_and_crlf),
		TEST(every_incomplete_list_is_refused),           TEST(damage_is_reported_without_the_secret),
		TEST(duplicates_and_too_many_keys_are_refused),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
