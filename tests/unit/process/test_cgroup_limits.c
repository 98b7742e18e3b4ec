/* What is written to the files of a control group. A plain directory stands for it, because few machines let a test
 * have the cpu controller. */
#include "process/cgroup.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static void a_cpu_limit_is_a_quota_of_the_default_period(void **state)
{
	char group[] = "/tmp/clusterd-test-cgroup.XXXXXX";
	char path[sizeof group + 16];
	char unlimited[32] = "";
	char limited[32] = "";
	(void)state;
	assert_non_null(mkdtemp(group));
	snprintf(path, sizeof path, "%s/cpu.max", group);
	close(open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
	cgroup_limit(group, &(struct cgroup_limits){.cpu = 500});
	bool written = cgroup_read(group, "cpu.max", unlimited, sizeof unlimited);
	cgroup_limit(group, &(struct cgroup_limits){.cpu_limit = 1500});
	cgroup_read(group, "cpu.max", limited, sizeof limited);
	unlink(path);
	rmdir(group);
	assert_false(written);
	assert_string_equal(limited, "150000");
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_cpu_limit_is_a_quota_of_the_default_period)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
