/* What deleting a directory would free. Reflinks need a file system of their own; see http/test_small_disks.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/storage/freed_space.h"
#include "os/file.h"
#include "peers_fixture.h"

#include <sys/stat.h>
#include <unistd.h>

#define MIB (1u << 20)

static uint64_t mebibytes(void)
{
	return (freed_space_measure("step") + MIB / 2) / MIB;
}

static void a_file_counts_once_if_all_its_names_are_inside(void **state)
{
	static char data[MIB];
	uint32_t seed = 1;
	(void)state;
	for (size_t i = 0; i < sizeof data; i++) /* A file system may compress what is regular. */
		data[i] = (char)((seed = seed * 1664525 + 1013904223) >> 24);
	assert_int_equal(chdir(fixture_directory), 0);
	assert_int_equal(mkdir("step", 0700), 0);
	assert_int_equal(file_replace(AT_FDCWD, "step/a", (struct slice){data, sizeof data}, 0600, FILE_SYNCED), 0);
	assert_int_equal(mebibytes(), 1);
	assert_int_equal(link("step/a", "step/b"), 0);
	assert_int_equal(mebibytes(), 1);
	assert_int_equal(link("step/a", "outside"), 0);
	assert_int_equal(symlink("../outside", "step/c"), 0);
	assert_int_equal(mebibytes(), 0);
	assert_int_equal(freed_space_measure("missing"), 0);
	assert_int_equal(unlink("step/a") | unlink("step/b") | unlink("step/c") | unlink("outside") | rmdir("step"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(
		a_file_counts_once_if_all_its_names_are_inside, fixture_setup, fixture_teardown)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
