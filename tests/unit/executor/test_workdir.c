#include "executor/calls/workdir.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define NOBODY 65534

static void directory_is_removed_though_nobody_may_write_in_it(void **state)
{
	char top[] = "/tmp/clusterd-test-XXXXXX";
	char place[80];
	char inner[100];
	char *path;
	struct loop *loop;
	struct workdirs *workdirs;
	struct error error;
	(void)state;
	assert_non_null(mkdtemp(top));
	assert_int_equal(loop_create(&loop), 0);
	assert_int_equal(workdirs_create(loop, top, &workdirs, &error), 0);
	assert_int_equal(workdirs_add(workdirs, &path, &error), 0);
	snprintf(place, sizeof place, "%s", path);
	snprintf(inner, sizeof inner, "%s/inner", path);
	assert_int_equal(mkdir(inner, 0500), 0);
	assert_int_equal(chmod(path, 0500), 0);
	workdirs_remove(workdirs, path);
	assert_int_equal(access(place, F_OK), -1);
	workdirs_destroy(workdirs);
	loop_destroy(loop);
	snprintf(place, sizeof place, "%s/trash", top);
	assert_int_equal(rmdir(place), 0); /* empty */
	assert_int_equal(rmdir(top), 0);
}

static void directory_of_all_of_them_is_made_again(void **state)
{
	char top[] = "/tmp/clusterd-test-XXXXXX";
	char place[80];
	char *path;
	struct loop *loop;
	struct workdirs *workdirs;
	struct error error;
	(void)state;
	assert_non_null(mkdtemp(top));
	assert_int_equal(loop_create(&loop), 0);
	assert_int_equal(workdirs_create(loop, top, &workdirs, &error), 0);
	snprintf(place, sizeof place, "%s/work", top);
	assert_int_equal(rmdir(place), 0);
	assert_int_equal(workdirs_add(workdirs, &path, &error), 0);
	assert_int_equal(access(path, W_OK), 0);
	workdirs_remove(workdirs, path);
	workdirs_destroy(workdirs);
	loop_destroy(loop);
	snprintf(place, sizeof place, "%s/trash", top);
	assert_int_equal(rmdir(place), 0);
	assert_int_equal(rmdir(top), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(directory_is_removed_though_nobody_may_write_in_it),
		cmocka_unit_test(directory_of_all_of_them_is_made_again),
	};
	/* Root may do everything. Whoever was root does not own what is in /proc/self, unless it says so. */
	if (geteuid() == 0 && (setresgid(NOBODY, NOBODY, NOBODY) != 0 || setresuid(NOBODY, NOBODY, NOBODY) != 0 ||
	                       prctl(PR_SET_DUMPABLE, 1) != 0))
		return 1;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
