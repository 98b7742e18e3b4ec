/* The file operations of src/os. */
#include "os/file.h"
#include "os/file_glob.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char base[] = "/tmp/clusterd-file.XXXXXX";

static int enter(void **state)
{
	(void)state;
	return mkdtemp(base) == NULL || chdir(base) != 0;
}

static int leave(void **state)
{
	(void)state;
	return file_remove_tree(base);
}

static void a_replacement_has_its_own_mode_and_leaves_nothing(void **state)
{
	(void)state;
	struct stat status;
	close(creat("key.new", 0644));
	assert_int_equal(file_replace(AT_FDCWD, "key", SLICE("secret"), 0600, FILE_SYNCED), 0);
	assert_int_equal(stat("key", &status), 0);
	assert_int_equal(status.st_mode & 0777, 0600);
	assert_int_equal(status.st_size, 6);
	assert_int_equal(mkdir("taken", 0700), 0);
	assert_int_equal(file_replace(AT_FDCWD, "taken", SLICE("x"), 0600, FILE_ATOMIC), -1);
	assert_int_equal(errno, EISDIR);
	assert_int_equal(access("taken.new", F_OK), -1);
}

static void removing_a_tree_follows_no_link(void **state)
{
	(void)state;
	assert_int_equal(file_make_parents(AT_FDCWD, "tree/inner/", 0700), 0);
	assert_int_equal(file_make_parents(AT_FDCWD, "kept/inner/file", 0700), 0);
	assert_int_equal(symlink("../../kept", "tree/inner/link"), 0);
	assert_int_equal(file_remove_tree("tree"), 0);
	assert_int_equal(access("tree", F_OK), -1);
	assert_int_equal(access("kept/inner", F_OK), 0);
	assert_int_equal(file_remove_tree("tree"), -1);
}

static void reading_stops_at_the_limit(void **state)
{
	(void)state;
	static char bytes[100000];
	struct buffer out = BUFFER_EMPTY;
	assert_int_equal(file_replace(AT_FDCWD, "large", (struct slice){bytes, sizeof bytes}, 0600, FILE_ATOMIC), 0);
	assert_int_equal(file_read("large", sizeof bytes, &out), 0);
	assert_int_equal(out.size, sizeof bytes);
	buffer_clear(&out);
	assert_int_equal(file_read("large", sizeof bytes - 1, &out), -1);
	assert_int_equal(errno, EFBIG);
	assert_int_equal(file_read(".", SIZE_MAX, &out), -1);
	assert_int_equal(errno, EISDIR);
	assert_int_equal(file_read_start(AT_FDCWD, "large", bytes, 7), 7);
	assert_int_equal(file_read_start(AT_FDCWD, "missing", bytes, 7), -1);
	assert_int_equal(errno, ENOENT);
	buffer_finish(&out);
}

static void the_prefix_of_a_pattern_has_no_wildcards(void **state)
{
	(void)state;
	glob_t found = {0};
	assert_int_equal(mkdir("d[1]{a,b}*\\", 0700), 0);
	close(creat("d[1]{a,b}*\\/x.log", 0600));
	assert_int_equal(file_glob(SLICE("d[1]{a,b}*\\"), "/{*.log,y}", GLOB_BRACE, &found), 0);
	assert_int_equal(found.gl_pathc, 1);
	assert_string_equal(found.gl_pathv[0], "d[1]{a,b}*\\/x.log");
	globfree(&found);
	assert_int_equal(file_glob(SLICE("d*"), "/*.log", 0, &found), GLOB_NOMATCH);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_replacement_has_its_own_mode_and_leaves_nothing),
		cmocka_unit_test(reading_stops_at_the_limit),
		cmocka_unit_test(the_prefix_of_a_pattern_has_no_wildcards),
		cmocka_unit_test(removing_a_tree_follows_no_link),
	};
	return cmocka_run_group_tests(tests, enter, leave);
}
