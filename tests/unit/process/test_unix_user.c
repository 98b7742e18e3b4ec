/* A self-contained build asks `getent` for users, and must get the same answers as the C library gives. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "process/unix_user.h"

#include <pwd.h>
#include <stdio.h>
#include <unistd.h>

#define USERS_MAX 40

static void getent_agrees_with_the_library(void **state)
{
	struct arena arena = {0};
	struct unix_user expected, found;
	const struct passwd *entry;
	(void)state;
	if (access("/usr/bin/getent", X_OK) != 0) {
		puts("skipped: getent is not installed");
		skip();
	}
	for (int i = 0; i < USERS_MAX && (entry = getpwent()) != NULL; i++) {
		const char *name = arena_string(&arena, slice_of(entry->pw_name));
		assert_true(unix_user_find(name, &arena, &expected));
		assert_true(unix_user_ask_getent(name, &arena, &found));
		assert_string_equal(found.name, name);
		assert_int_equal(found.uid, expected.uid);
		assert_int_equal(found.gid, expected.gid);
		assert_int_equal(found.group_count, expected.group_count);
		assert_memory_equal(found.groups, expected.groups, found.group_count * sizeof *found.groups);
	}
	endpwent();
	assert_false(unix_user_find("no-such-user", &arena, &found));
	assert_false(unix_user_ask_getent("no-such-user", &arena, &found));
	assert_false(unix_user_ask_getent("--help", &arena, &found));
	arena_finish(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(getent_agrees_with_the_library)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
