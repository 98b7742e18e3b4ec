#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "net/secret_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define TEXT_SIZE 65 /* 32 random bytes in hex, and a line end */
#define RACERS 8

static char directory[] = "/tmp/clusterd-secret-XXXXXX";
static char path[200];
static struct error error;

static int setup(void **state)
{
	(void)state;
	memcpy(directory + sizeof directory - 7, "XXXXXX", 6);
	if (mkdtemp(directory) == NULL)
		return -1;
	snprintf(path, sizeof path, "%s/config/clusterd/secret", directory);
	return 0;
}

/* Nothing but the secret is left in any of the directories. */
static int teardown(void **state)
{
	(void)state;
	unlink(path);
	for (char *slash = strrchr(path, '/'); strlen(path) > strlen(directory); slash = strrchr(path, '/')) {
		*slash = '\0';
		if (rmdir(path) != 0 && access(path, F_OK) == 0)
			return -1;
	}
	return 0;
}

static mode_t mode_of(const char *file)
{
	struct stat status;
	assert_int_equal(stat(file, &status), 0);
	return status.st_mode & 07777;
}

static void assert_own_is(const char *expected)
{
	char *own = secret_file_own();
	if (expected == NULL)
		assert_null(own);
	else
		assert_string_equal(own, expected);
	mem_free(own);
}

static void own_secret_is_beside_other_settings_of_its_user(void **state)
{
	(void)state;
	setenv("XDG_CONFIG_HOME", "/etc/u", 1);
	setenv("HOME", "/home/u", 1);
	assert_own_is("/etc/u/clusterd/secret");
	setenv("XDG_CONFIG_HOME", "", 1);
	assert_own_is("/home/u/.config/clusterd/secret");
	unsetenv("XDG_CONFIG_HOME");
	assert_own_is("/home/u/.config/clusterd/secret");
	unsetenv("HOME");
	assert_own_is(NULL);
}

static void what_is_made_is_for_its_owner_alone_and_stays(void **state)
{
	(void)state;
	struct buffer first = BUFFER_EMPTY;
	struct buffer again = BUFFER_EMPTY;
	char parent[sizeof path];
	assert_int_equal(secret_file_make(path, &error), 0);
	assert_int_equal(mode_of(path), 0600);
	snprintf(parent, sizeof parent, "%s/config/clusterd", directory);
	assert_int_equal(mode_of(parent), 0700);
	assert_int_equal(secret_file_read(path, &first, &error), 0);
	assert_int_equal(first.size, TEXT_SIZE);
	assert_int_equal(secret_file_make(path, &error), 0);
	assert_int_equal(secret_file_read(path, &again, &error), 0);
	assert_int_equal(again.size, TEXT_SIZE);
	assert_memory_equal(first.data, again.data, TEXT_SIZE);
	secret_file_forget(&first);
	secret_file_forget(&again);
	assert_null(first.data);
}

/* Waits for the end of `start`, so that all begin at once. */
static void race(int start, int results)
{
	struct buffer text = BUFFER_EMPTY;
	char nothing;
	if (read(start, &nothing, 1) != 0 || secret_file_make(path, NULL) != 0 || secret_file_read(path, &text, NULL) != 0 ||
	    write(results, text.data, text.size) != TEXT_SIZE)
		_exit(1);
	_exit(0);
}

static void all_that_make_it_at_once_have_the_same(void **state)
{
	(void)state;
	int start[2];
	int results[2];
	char texts[RACERS][TEXT_SIZE];
	assert_int_equal(pipe(start) + pipe(results), 0);
	for (int i = 0; i < RACERS; i++) {
		if (fork() == 0) {
			close(start[1]);
			race(start[0], results[1]);
		}
	}
	close(start[0]);
	close(start[1]);
	for (int i = 0; i < RACERS; i++) {
		int status;
		assert_true(wait(&status) > 0);
		assert_int_equal(status, 0);
		assert_int_equal(read(results[0], texts[i], TEXT_SIZE), TEXT_SIZE);
		assert_memory_equal(texts[i], texts[0], TEXT_SIZE);
	}
	close(results[0]);
	close(results[1]);
}

static void what_cannot_be_made_or_trusted_is_named(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY;
	assert_int_equal(secret_file_make("/dev/null/clusterd/secret", &error), ERR_IO);
	assert_non_null(strstr(error.text, "cannot create secret file /dev/null/clusterd/secret: Not a directory; specify"));
	assert_int_equal(secret_file_read(path, &text, &error), ERR_IO);
	assert_int_equal(secret_file_make(path, &error), 0);
	assert_int_equal(chmod(path, 0644), 0);
	assert_int_equal(secret_file_read(path, &text, &error), ERR_DENIED);
	assert_non_null(strstr(error.text, "chmod o-rwx"));
	secret_file_forget(&text);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(own_secret_is_beside_other_settings_of_its_user),
		TEST(what_is_made_is_for_its_owner_alone_and_stays),
		TEST(all_that_make_it_at_once_have_the_same),
		TEST(what_cannot_be_made_or_trusted_is_named),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
