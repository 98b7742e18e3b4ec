/* The rules for the names of namespaces. */
#include "catalog/tables/namespace_deletion.h"
#include "records/name_patterns.h"
#include "records/namespace_advice.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static void a_prefix_is_a_label_and_a_tilde(void **state)
{
	(void)state;
	assert_true(slice_is(name_prefix(SLICE("staging~a~b")), "staging~"));
	assert_true(slice_is(name_short(SLICE("staging~a~b")), "a~b"));
	const char *const plain[] = {
		"web", "~web", "Staging~web", "a/b~c", "-a~b", "default~web", "a23456789012345678901234567890123~b"};
	for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
		assert_int_equal(name_prefix(slice_of(plain[i])).size, 0);
}

static void messages_lose_only_whole_prefixes(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY;
	namespace_omit(SLICE("a~"), SLICE("a~x, \"a~y\"\\na~z beta~x b~a~x a~a~x a"), &text);
	assert_string_equal(buffer_string(&text), "x, \"y\"\\nz beta~x b~x a~x a");
	buffer_finish(&text);
}

static void a_recommended_command_reaches_the_namespace(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY, again = BUFFER_EMPTY;
	namespace_shorten_advice(
		SLICE("a~"),
		SLICE("`clusterctl secret put a~x`, `clusterctl volume move a~db`, clusterctl jobs of a~y. Run: "
	              "clusterctl backup restore a~db/data. Then a~db starts: clusterctl problems"),
		&text);
	assert_string_equal(buffer_string(&text), "`clusterctl --namespace a secret put x`, `clusterctl --namespace a "
	                                          "volume move db`, clusterctl jobs of y. "
	                                          "Run: clusterctl --namespace a backup restore db/data. Then db "
	                                          "starts: clusterctl --namespace a problems");
	buffer_append_string(&text, " clusterctl logs db");
	namespace_advise(SLICE("a"), buffer_slice(&text), &again);
	assert_string_equal(strstr(buffer_string(&again), "starts"),
	                    "starts: clusterctl --namespace a problems clusterctl --namespace a logs db");
	buffer_finish(&text);
	buffer_finish(&again);
}

static void a_recommended_command_has_no_stored_name(void **)
{
	struct buffer text = BUFFER_EMPTY;
	namespace_resolve_advice(SLICE("a~db waits; `clusterctl backup restore --volume all-jobs/a~x`, `clusterctl job "
	                               "files 7 x/a~b`, `clusterctl secret put user-x~y`, clusterctl job stop 'a~db'"),
	                         &text);
	assert_string_equal(
		buffer_string(&text),
		"a~db waits; `clusterctl --namespace a backup restore --volume all-jobs/x`, `clusterctl job "
		"files 7 x/a~b`, `clusterctl secret put user-x~y`, clusterctl --namespace a job stop 'db'");
	buffer_finish(&text);
}

static void every_user_has_a_namespace_of_its_own(void **state)
{
	(void)state;
	const char *const users[] = {"jane-doe",
	                             "jane.doe",
	                             "jane_doe",
	                             "Jane-Doe",
	                             "jane-",
	                             "a2345678901234567890123456789012",
	                             "a2345678901234567890123456789013"};
	char names[sizeof users / sizeof *users][NAMESPACE_MAX + 1];
	for (size_t i = 0; i < sizeof users / sizeof *users; i++) {
		namespace_of_person(slice_of(users[i]), names[i]);
		assert_int_equal(namespace_check(slice_of(names[i]), NULL), 0);
		assert_true(namespace_is_personal(slice_of(names[i])));
		for (size_t k = 0; k < i; k++)
			assert_string_not_equal(names[i], names[k]);
	}
	assert_string_equal(names[0], "user-jane-doe");
}

static void a_pattern_matches_within_its_namespace(void **state)
{
	(void)state;
	assert_false(name_patterns_match(SLICE("*"), SLICE("a~Cart")));
	assert_false(name_patterns_match(SLICE("a~*"), SLICE("Cart")));
	assert_true(name_patterns_match(SLICE("a~B,a~C*"), SLICE("a~Cart")));
	assert_true(name_patterns_valid(SLICE("a~B,a~C*")));
	assert_false(name_patterns_valid(SLICE("a~")));
}

static void a_deletion_has_a_rule_for_every_table(void **)
{
	const char *table = catalog_table_without_deletion_rule();
	if (table != nullptr)
		fail_msg("list the table %s in namespace_list.h, or in namespace_rows.c", table);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_prefix_is_a_label_and_a_tilde),
		cmocka_unit_test(messages_lose_only_whole_prefixes),
		cmocka_unit_test(a_recommended_command_reaches_the_namespace),
		cmocka_unit_test(a_recommended_command_has_no_stored_name),
		cmocka_unit_test(every_user_has_a_namespace_of_its_own),
		cmocka_unit_test(a_pattern_matches_within_its_namespace),
		cmocka_unit_test(a_deletion_has_a_rule_for_every_table),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
