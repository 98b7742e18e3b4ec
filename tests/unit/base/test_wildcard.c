/* Tests the patterns for file names. For ASCII, they must agree with fnmatch, which earlier releases have used. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/wildcard.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

static void a_character_is_one_item(void **state)
{
	static const char *const rows[][3] = {
		/* A row has a pattern, a name that matches it, and a name that does not. */
		{"g_?.txt", "g_γ.txt", "g_γγ.txt"},
		{"??", "é樹", "é"},
		{"*?a", "🌳a", "a"},
		{"[α-ω]", "γ", "Γ"},
		{"[!é]", "è", "é"},
		{"[éa]x", "éx", "èx"},
		{"\\é*", "éa", "èa"},
		{"a?", "a\xe9", "a\xe9\xe9"},
		{"[[:digit:]é]", "7", "٧"},
		{"[[=a=][.b.]]", "b", "c"},
	};
	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		if (!wildcard_matches_name(rows[i][0], rows[i][1]) || wildcard_matches_name(rows[i][0], rows[i][2]))
			fail_msg("%s", rows[i][0]);
	}
}

static void write_text(unsigned number, const char *const *pieces, unsigned count, char *ret_text)
{
	for (*ret_text = '\0'; number > 0; number = (number - 1) / count)
		ret_text += sprintf(ret_text, "%s", pieces[(number - 1) % count]);
}

/* The loops try every pattern of up to four pieces on every name of up to two. */
static void ascii_matches_as_with_fnmatch(void **state)
{
	static const char *const pieces[] = {"a", "c", ".", "-", "]", "[", "!", "*", "?", "\\", "[:alpha:]"};
	static const char *const letters[] = {"a", "b", ".", "-", "]", "["};
	char pattern[64], name[8];
	(void)state;
	for (unsigned i = 1; i <= 11 + 121 + 1331 + 14641; i++) {
		write_text(i, pieces, 11, pattern);
		if (strstr(pattern, "-[:") != NULL) /* POSIX does not define a range that ends in a class. */
			continue;
		for (unsigned k = 1; k <= 6 + 36; k++) {
			write_text(k, letters, 6, name);
			if (wildcard_matches_name(pattern, name) != (fnmatch(pattern, name, FNM_PERIOD) == 0))
				fail_msg("the pattern %s on the name %s", pattern, name);
		}
	}
}

static void a_path_matches_name_by_name(void **state)
{
	(void)state;
	assert_string_equal(wildcard_match_path("?/*.txt", "é/a.txt"), "");
	assert_string_equal(wildcard_match_path("d*", "dir/inner/a"), "/inner/a");
	assert_null(wildcard_match_path("*.txt", "d/a.txt"));
	assert_null(wildcard_match_path("*/*", "d"));
	assert_null(wildcard_match_path("*/*", "d/.a"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_character_is_one_item),
		cmocka_unit_test(ascii_matches_as_with_fnmatch),
		cmocka_unit_test(a_path_matches_name_by_name),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
