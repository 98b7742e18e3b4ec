/* The table of idempotency keys returns what was stored, and stays bounded in age and size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

/* cmocka needs the headers above. */
#include "base/memory.h"
#include "catalog/tables/idempotency.h"
#include "catalog_fixture.h"

#include <cmocka.h>

static void insert(struct fixture *fixture, const char *key, msec now, msec expired_before, uint64_t kept)
{
	struct catalog_idempotency row = {.key = slice_of(key), .fingerprint = SLICE("f"), .created_ms = now};
	begin(fixture);
	must(fixture, catalog_idempotency_insert(fixture->catalog, &row, expired_before, kept, kept == 3));
	commit(fixture);
}

static void assert_keys(struct fixture *fixture, const char *expected)
{
	char *keys = outside_text(fixture,
	                          "SELECT group_concat(key, '') FROM (SELECT key FROM idempotency_key ORDER BY id)");
	assert_string_equal(keys, expected);
	mem_free(keys);
}

static void a_stored_response_is_found(void **state)
{
	struct fixture *fixture = *state;
	struct catalog_idempotency row = {SLICE("a"), SLICE("hash"), 5, 42, true, SLICE("{}")};
	struct buffer storage = BUFFER_EMPTY;
	begin(fixture);
	must(fixture, catalog_idempotency_insert(fixture->catalog, &row, 0, 10, false));
	commit(fixture);
	insert(fixture, "b", 6, 0, 10);
	assert_int_equal(catalog_idempotency_read(fixture->catalog, SLICE("c"), &storage, &row), 0);
	assert_int_equal(catalog_idempotency_read(fixture->catalog, SLICE("b"), &storage, &row), 1);
	assert_null(row.text.data);
	assert_int_equal(catalog_idempotency_read(fixture->catalog, SLICE("a"), &storage, &row), 1);
	assert_true(slice_is(row.fingerprint, "hash") && slice_is(row.text, "{}") && row.existed);
	assert_int_equal(row.number, 42);
	buffer_finish(&storage);
}

static void only_the_newest_generated_keys_are_kept(void **state)
{
	struct fixture *fixture = *state;
	insert(fixture, "a", 1, 0, 2);
	insert(fixture, "b.generated", 2, 0, 2);
	insert(fixture, "c", 3, 0, 2);
	assert_keys(fixture, "ab.generatedc");
	insert(fixture, "d", 4, 0, 2);
	assert_keys(fixture, "acd");
	begin(fixture);
	assert_int_equal(catalog_idempotency_purge(fixture->catalog, 2), 1);
	commit(fixture);
	assert_keys(fixture, "cd");
}

/* `insert` stands for the stored log entries of release 0.10 if it keeps three. */
static void an_older_cluster_counts_all_keys(void **state)
{
	for (const char *key = "abcd"; *key != '\0'; key++)
		insert(*state, (char[]){*key, '\0'}, 1, 0, 3);
	assert_keys(*state, "bcd");
}

static void each_insert_deletes_two_expired_keys(void **state)
{
	insert(*state, "a", 1, 0, 10);
	insert(*state, "b", 2, 0, 10);
	insert(*state, "c", 3, 0, 10);
	insert(*state, "d", 100, 50, 10);
	assert_keys(*state, "cd");
	insert(*state, "e", 101, 51, 10);
	assert_keys(*state, "de");
}

#define TEST(function) cmocka_unit_test_setup_teardown(function, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_stored_response_is_found),
		TEST(only_the_newest_generated_keys_are_kept),
		TEST(an_older_cluster_counts_all_keys),
		TEST(each_insert_deletes_two_expired_keys),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
