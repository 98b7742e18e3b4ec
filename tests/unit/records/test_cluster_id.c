/* Which cluster ids count as the successor of another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "records/cluster_id.h"

static void only_later_restores_continue_a_cluster(void **state)
{
	static const char *const firsts[] = {"00000000000000000123456789abcdef", "aaaaaaaa7fffffff0123456789abcdef",
	                                     "ffffffffffffffff0123456789abcdef"};
	(void)state;
	for (size_t i = 0; i < sizeof firsts / sizeof firsts[0]; i++) {
		char child[] = "11111111111111111111111111111111";
		char sibling[] = "22222222222222222222222222222222";
		char grandchild[] = "33333333333333333333333333333333";
		assert_false(cluster_id_continues(child, firsts[i]));
		cluster_id_inherit(child, firsts[i]);
		cluster_id_inherit(sibling, firsts[i]);
		cluster_id_inherit(grandchild, child);
		assert_true(cluster_id_continues(firsts[i], firsts[i]));
		assert_true(cluster_id_continues(child, firsts[i]));
		assert_true(cluster_id_continues(grandchild, firsts[i]));
		assert_true(cluster_id_continues(grandchild, child));
		assert_false(cluster_id_continues(firsts[i], child));
		assert_false(cluster_id_continues(sibling, child));
	}
}

static void a_malformed_id_matches_nothing(void **state)
{
	char id[] = "11111111111111111111111111111111";
	(void)state;
	cluster_id_inherit(id, "");
	assert_string_equal(id, "11111111111111111111111111111111");
	assert_false(cluster_id_continues("", id));
	assert_false(cluster_id_continues(id, "1111"));
	assert_false(cluster_id_continues(id, "x1111111000000001111111111111111"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_later_restores_continue_a_cluster),
		cmocka_unit_test(a_malformed_id_matches_nothing),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
