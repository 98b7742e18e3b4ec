/* The files of a log. Their names and contents are spelled out, because earlier releases have stored such files, and
 * their supervisors may still be writing them. */
#include "process/output_log.h"

#include "os/file.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

static char directory[64];

static int enter_directory(void **)
{
	snprintf(directory, sizeof directory, "/tmp/output-log.XXXXXX");
	return mkdtemp(directory) == nullptr || chdir(directory) != 0;
}

static int remove_directory(void **)
{
	return chdir("/") != 0 || rmdir(directory) != 0;
}

static void put(const char *name, const char *text)
{
	assert_int_equal(file_replace(AT_FDCWD, name, slice_of(text), 0600, FILE_SYNCED), 0);
}

static void expect_and_remove(const char *name, const char *text)
{
	char found[64] = "";
	assert_true(file_read_start(AT_FDCWD, name, found, sizeof found - 1) >= 0);
	assert_string_equal(found, text);
	assert_int_equal(unlink(name), 0);
}

static void expect_read(int64_t offset, size_t size, const char *text, uint64_t begin, bool at_end)
{
	struct buffer out = BUFFER_EMPTY;
	uint64_t found_begin;
	bool found_end;
	assert_int_equal(output_log_read(directory, "stdout", offset, size, &out, &found_begin, &found_end, nullptr),
	                 0);
	assert_string_equal(buffer_string(&out), text);
	assert_int_equal(found_begin, begin);
	assert_int_equal(found_end, at_end);
	buffer_finish(&out);
}

static void reads_across_files_while_they_rotate(void **)
{
	expect_read(0, 9, "", 0, true);
	put("stdout-times.0", "not output");
	put("stdout.4", "efgh");
	put("stdout.8", "ijkl");
	put("stdout.12", "m");
	expect_read(0, 6, "efghij", 4, false);
	expect_read(8, 99, "ijklm", 8, true);
	expect_read(-1, 3, "klm", 10, true);
	expect_read(-1, 99, "efghijklm", 4, true);
	expect_read(-1, 0, "", 13, true);
	expect_read(20, 9, "", 20, true);
	put("stdout.12", "mnop");
	put("stdout.16", "q");
	expect_and_remove("stdout.4", "efgh");
	expect_read(6, 99, "ijklmnopq", 8, true);
	expect_and_remove("stdout.8", "ijkl");
	expect_and_remove("stdout.12", "mnop");
	expect_and_remove("stdout.16", "q");
	expect_and_remove("stdout-times.0", "not output");
}

static void rotates_and_appends_after_the_end(void **)
{
	struct output output = {.name = "stdout", .pipe = -1, .file = -1, .log_size = 4, .log_files = 2};
	output_keep(&output, "abcdefghij", 10);
	close(output.file);
	output_log_append(directory, "stdout", SLICE("klm"));
	output_log_append(directory, "stderr", SLICE("first"));
	expect_read(0, 99, "efghijklm", 4, true);
	expect_and_remove("stdout.4", "efgh");
	expect_and_remove("stdout.8", "ijklm");
	expect_and_remove("stderr.0", "first");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(reads_across_files_while_they_rotate, enter_directory,
	                                        remove_directory),
		cmocka_unit_test_setup_teardown(rotates_and_appends_after_the_end, enter_directory, remove_directory),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
