/* A real command under its supervisor in a temporary directory, and what the daemon is told of it. */
#ifndef CLUSTERD_UNIT_SUPERVISOR_FIXTURE_H
#define CLUSTERD_UNIT_SUPERVISOR_FIXTURE_H

#include "process/supervisor.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "process/launch.h"

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "descriptors.h"
#include "leftovers.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "slowness.h"

#define DEADLINE_MS (30000 * slowness())
#define LOG_SIZE 4096
#define LOG_FILES 3

static struct {
	char top[64];
	char directory[80];
	char home[120]; /* in the environment of all that runs in it */
	struct loop *loop;
	struct runners *runners;
	struct supervised *supervised;
	struct runner_exit how;
	int started;
	int pid;
	int told;
	msec grace;
} run;

static inline int commands(void)
{
	return processes_with("environ", run.home);
}

static inline int supervisors_left(void)
{
	return processes_with("cmdline", run.directory);
}

static inline void wait_until_count(int (*count)(void), int low, int high)
{
	for (int i = 0; i < DEADLINE_MS / 5; i++) {
		int now = count();
		if (now >= low && now <= high)
			return;
		usleep(5000); /* between two looks */
	}
	fail_msg("%d processes instead of %d to %d", count(), low, high);
}

static inline void note_started(void *context, int pid, msec started_ms, msec ran)
{
	(void)context;
	assert_true(started_ms > 0 && ran >= 0);
	run.started++;
	run.pid = pid;
	loop_stop(run.loop);
}

static inline void note_ended(void *context, const struct runner_exit *how)
{
	(void)context;
	run.how = *how;
	run.told++;
	loop_stop(run.loop);
}

static const struct supervised_handler handler = {.started = note_started, .ended = note_ended};

static inline void open_supervisors(void)
{
	assert_int_equal(loop_create(&run.loop), 0);
	assert_int_equal(runners_open(run.loop, &run.runners, NULL), 0);
}

static inline void close_supervisors(void)
{
	supervised_release(run.supervised);
	run.supervised = NULL;
	runners_close(run.runners);
	loop_destroy(run.loop);
}

static inline int setup(void **state)
{
	char work[100];
	(void)state;
	memset(&run, 0, sizeof run);
	strcpy(run.top, "/tmp/clusterd-test-XXXXXX");
	assert_non_null(mkdtemp(run.top));
	snprintf(run.directory, sizeof run.directory, "%s/one", run.top);
	snprintf(work, sizeof work, "%s/work", run.directory);
	snprintf(run.home, sizeof run.home, "HOME=%s", work);
	assert_int_equal(mkdir(run.directory, 0700), 0);
	assert_int_equal(mkdir(work, 0700), 0);
	run.grace = 10000;
	open_supervisors();
	return 0;
}

static inline int teardown(void **state)
{
	(void)state;
	close_supervisors();
	wait_until_count(commands, 0, 0);
	wait_until_count(supervisors_left, 0, 0);
	assert_int_equal(remove_tree(run.top), 0);
	return 0;
}

static inline void try_start(const char *const *argv, struct error *error, int expected)
{
	const char *const env[] = {"PATH=/usr/local/bin:/usr/bin:/bin", run.home, NULL};
	const struct supervised_options options = {
		.directory = run.directory,
		.argv = argv,
		.env = env,
		.stop_signal = SIGTERM,
		.stop_grace = run.grace,
		.log_size = LOG_SIZE,
		.log_files = LOG_FILES,
	};
	assert_int_equal(supervised_start(run.runners, &options, &handler, NULL, &run.supervised, error), expected);
}

static inline void start(const char *const *argv)
{
	try_start(argv, NULL, 0);
}

static inline void start_shell(const char *script)
{
	start((const char *const[]){"sh", "-c", script, NULL});
}

static inline void give_up(void *context)
{
	loop_stop(context);
}

static inline void wait_for(const int *counter, const char *what)
{
	struct loop_timer *timer = loop_timer_create(run.loop, give_up, run.loop);
	msec deadline = loop_now(run.loop) + DEADLINE_MS;
	loop_timer_set(timer, deadline);
	while (*counter == 0 && loop_now(run.loop) < deadline)
		loop_run(run.loop);
	loop_timer_destroy(timer);
	if (*counter == 0)
		fail_msg("it was not told as %s within %d ms", what, DEADLINE_MS);
}

static inline void run_for(msec duration)
{
	struct loop_timer *timer = loop_timer_create(run.loop, give_up, run.loop);
	msec end = loop_now(run.loop) + duration;
	loop_timer_set(timer, end);
	while (loop_now(run.loop) < end)
		loop_run(run.loop);
	loop_timer_destroy(timer);
}

static inline void wait_for_start(void)
{
	wait_for(&run.started, "started");
}

static inline void wait_for_end(void)
{
	wait_for(&run.told, "ended");
	assert_int_equal(run.told, 1);
	assert_int_equal(commands(), 0);
}

/* As a daemon that dies and comes again. */
static inline void restart(void)
{
	close_supervisors();
	open_supervisors();
	run.started = 0;
	run.told = 0;
}

static inline void adopt(void)
{
	run.supervised = supervised_adopt(run.runners, run.directory, &handler, NULL);
}

/* The directory's files of that output, how many there are and of which size together. */
static inline int output_files(const char *name, uint64_t *ret_size, uint64_t *ret_first)
{
	struct dirent *entry;
	struct stat status;
	char path[400];
	int count = 0;
	*ret_size = 0;
	*ret_first = UINT64_MAX;
	DIR *directory = opendir(run.directory);
	assert_non_null(directory);
	while ((entry = readdir(directory)) != NULL) {
		size_t length = strlen(name);
		if (strncmp(entry->d_name, name, length) != 0 || entry->d_name[length] != '.')
			continue;
		snprintf(path, sizeof path, "%s/%s", run.directory, entry->d_name);
		if (stat(path, &status) != 0)
			continue;
		uint64_t first = strtoull(entry->d_name + length + 1, NULL, 10);
		*ret_first = first < *ret_first ? first : *ret_first;
		*ret_size += (uint64_t)status.st_size;
		count++;
	}
	closedir(directory);
	return count;
}

static inline void assert_file(const char *name, const char *expected)
{
	char path[120];
	char text[8192];
	snprintf(path, sizeof path, "%s/%s", run.directory, name);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	assert_true(file >= 0);
	ssize_t size = read(file, text, sizeof text - 1);
	close(file);
	assert_true(size >= 0);
	text[size] = '\0';
	assert_string_equal(text, expected);
}

static inline void write_script(const char *name, const char *content)
{
	char path[120];
	snprintf(path, sizeof path, "%s/work/%s", run.directory, name);
	int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0755);
	assert_int_equal(write(file, content, strlen(content)), (ssize_t)strlen(content));
	close(file);
}

/* Until the command has written this name into its directory. */
static inline int name_is_there(void)
{
	char path[120];
	snprintf(path, sizeof path, "%s/work/ready", run.directory);
	return access(path, F_OK) == 0;
}

/* The supervisor's, from its command's parent. */
static inline pid_t supervisor_of(int pid)
{
	char path[64];
	char text[512];
	int parent = 0;
	snprintf(path, sizeof path, "/proc/%d/stat", pid);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	assert_true(file >= 0);
	ssize_t size = read(file, text, sizeof text - 1);
	close(file);
	text[size > 0 ? size : 0] = '\0';
	assert_int_equal(sscanf(strrchr(text, ')') + 1, " %*c %d", &parent), 1);
	return parent;
}

/* The parent of a command that prints its own, "$PPID". */
static inline pid_t parent_that_was_printed(void)
{
	char path[120];
	char text[32] = "";
	snprintf(path, sizeof path, "%s/stdout.0", run.directory);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	assert_true(file >= 0);
	assert_true(read(file, text, sizeof text - 1) > 0);
	close(file);
	return (pid_t)atoi(text);
}

/* Another directory: what is started next is in it. */
static inline void turn_to(const char *name)
{
	char work[100];
	supervised_release(run.supervised);
	run.supervised = NULL;
	run.started = run.told = 0;
	snprintf(run.directory, sizeof run.directory, "%s/%s", run.top, name);
	snprintf(work, sizeof work, "%s/work", run.directory);
	snprintf(run.home, sizeof run.home, "HOME=%s", work);
	assert_int_equal(mkdir(run.directory, 0700), 0);
	assert_int_equal(mkdir(work, 0700), 0);
}

/* It is gone, or only its exit code is left of it. */
static inline bool process_is_gone(pid_t pid)
{
	char path[64];
	char text[512];
	snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t size = file >= 0 ? read(file, text, sizeof text - 1) : -1;
	if (file >= 0)
		close(file);
	text[size > 0 ? size : 0] = '\0';
	const char *end = strrchr(text, ')');
	return end == NULL || strncmp(end, ") Z", 3) == 0;
}

#define FACT(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
