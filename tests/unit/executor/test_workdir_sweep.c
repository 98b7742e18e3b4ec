/* Who removes what children have left behind. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "executor/calls/workdir.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "slowness.h"

#define LOOK_MS 2
#define DEADLINE_MS (20000 * slowness())

static char base[64];
static struct loop *loop;
static struct loop_timer *look;
static msec deadline;
static int removed_here; /* on the loop's thread */

/* The thread has removed this many directories of the trash without a descriptor, and so freed them under its lock. */
static atomic_int freed_under_lock;

static bool is_open(const struct stat *file)
{
	constexpr int DESCRIPTORS = 256;
	char path[32];
	struct stat status;
	for (int i = 0; i < DESCRIPTORS; i++) {
		snprintf(path, sizeof path, "/proc/self/fd/%d", i);
		if (stat(path, &status) == 0 && status.st_dev == file->st_dev && status.st_ino == file->st_ino)
			return true;
	}
	return false;
}

/* In place of the system's. */
int unlinkat(int directory, const char *name, int flags)
{
	struct stat status;
	if (gettid() == getpid())
		removed_here++;
	bool is_closed = flags == AT_REMOVEDIR && fstatat(directory, name, &status, 0) == 0 && !is_open(&status);
	int result = (int)syscall(SYS_unlinkat, directory, name, flags);
	freed_under_lock += result == 0 && is_closed;
	return result;
}

static int names_in_trash(void)
{
	char path[80];
	int count = -2; /* . and .. */
	snprintf(path, sizeof path, "%s/trash", base);
	DIR *directory = opendir(path);
	assert_non_null(directory);
	while (readdir(directory) != NULL)
		count++;
	closedir(directory);
	return count;
}

static void look_again(void *context)
{
	(void)context;
	assert_true(loop_now(loop) < deadline);
	if (names_in_trash() == 0)
		loop_stop(loop);
	else
		loop_timer_set(look, loop_now(loop) + LOOK_MS);
}

static void wait_until_removed(void)
{
	deadline = loop_now(loop) + DEADLINE_MS;
	loop_timer_set(look, loop_now(loop));
	loop_run(loop);
}

static void leave_files(const char *directory, int count)
{
	for (int i = 0; i < count; i++) {
		char *path = mem_format("%s/%d", directory, i);
		int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		assert_true(file >= 0);
		close(file);
		mem_free(path);
	}
}

static void what_is_left_is_not_removed_on_the_thread_of_the_loop(void **state)
{
	struct workdirs *workdirs;
	(void)state;
	strcpy(base, "/tmp/clusterd-test-XXXXXX");
	assert_non_null(mkdtemp(base));
	assert_int_equal(loop_create(&loop), 0);
	look = loop_timer_create(loop, look_again, NULL);
	assert_int_equal(workdirs_create(loop, base, &workdirs, NULL), 0);
	for (int i = 0; i < 10; i++) {
		char *path;
		assert_int_equal(workdirs_add(workdirs, &path, NULL), 0);
		char *inner = mem_format("%s/inner", path);
		assert_int_equal(mkdir(inner, 0700), 0);
		leave_files(path, 300);
		leave_files(inner, 10);
		mem_free(inner);
		workdirs_remove(workdirs, path);
		if (i % 3 == 0) /* the others come while something is being removed */
			wait_until_removed();
	}
	assert_int_equal(names_in_trash(), 0);
	assert_int_equal(removed_here, 0);
	assert_int_equal(freed_under_lock, 0);
	workdirs_destroy(workdirs);
	loop_timer_destroy(look);
	loop_destroy(loop);
	char *trash = mem_format("%s/trash", base);
	assert_int_equal(rmdir(trash), 0);
	assert_int_equal(rmdir(base), 0);
	mem_free(trash);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_left_is_not_removed_on_the_thread_of_the_loop),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
