/* Makes the checks of records/path_check.h, and runs the command. It is started in place of the command, so it has the step's
 * user, sandbox, timeout and limits. It can therefore find out nothing that the step could not, and a disk that hangs
 * holds up only that step. It is part of init because that program is static, and present in every sandbox. */
#include "records/path_check.h"

#include "base/memory.h"
#include "process/command_processes.h"
#include "process/launch.h"
#include "process/path_stamp.h"
#include "sandbox/init/order.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK_FAILED 125 /* Programs such as `env` and `timeout` exit with this code for their own errors. */
#define FAIL(...) (fprintf(stderr, "clusterd: " __VA_ARGS__), exit(CHECK_FAILED))

int path_check_execute(char *const *argv, char *const *env)
{
	execve("/proc/self/exe", argv, env);
	return errno;
}

static bool stamp_matches(const struct path_stamp *stamp, const char *check)
{
	size_t size = strcspn(check, ":");
	return strlen(stamp->text) == size && memcmp(stamp->text, check, size) == 0;
}

static void check_input(const char *check)
{
	struct path_stamp stamp;
	size_t size = strcspn(check, ":");
	const char *path = check + size + 1;
	if (path[0] != '/')
		FAIL("the Path \"%s\" is not absolute\n", path);
	int failure = path_stamp_take(path, &stamp);
	if (failure != 0)
		FAIL("cannot read the Path %s: %s; it must be on a disk that this node mounts, and that the step's "
		     "user and sandbox can read\n",
		     stamp.place, path_stamp_describe(failure));
	if (!stamp_matches(&stamp, check))
		FAIL("the Path %s has changed since its size and time were recorded; start the workflow again\n", path);
}

/* Returns whether the Path has changed during the command. The step itself may have written into a directory, or to a Path
 * that it also returns. Any other change fails the attempt. */
static bool check_input_again(const char *check, char **outputs)
{
	struct path_stamp stamp;
	const char *path = strchr(check, ':') + 1;
	if (path_stamp_take(path, &stamp) == 0 && stamp_matches(&stamp, check))
		return false;
	bool may_change = path[-2] != ' '; /* Only the stamp of a directory ends with a digest. */
	for (; **outputs == PATH_CHECK_OUTPUT || **outputs == PATH_CHECK_OPTIONAL; outputs++)
		may_change |= strcmp(*outputs + 1, path) == 0;
	if (!may_change)
		FAIL("the Path %s has changed while the step ran; start the workflow again. A step that changes a Path "
		     "must name it in `output`\n",
		     path);
	return true;
}

/* What cannot be examined may exist. Tools also take the common prefix of some files, as /ref/mouse for /ref/mouse.1.bt2. */
static bool may_name_something(const char *word)
{
	char parent[PATH_MAX];
	struct stat status;
	if (word[0] == '~') /* A static program cannot look up every user. */
		return true;
	if (lstat(word, &status) == 0 || (errno != ENOENT && errno != ENOTDIR && errno != ENAMETOOLONG))
		return true;
	const char *name = strrchr(word, '/') + 1;
	snprintf(parent, sizeof parent, "%.*s", (int)(name - word), word);
	DIR *directory = opendir(parent);
	const struct dirent *entry = NULL;
	while (directory != NULL && (entry = readdir(directory)) != NULL &&
	       (strncmp(entry->d_name, name, strlen(name)) != 0 || entry->d_name[strlen(name)] != '.'))
		continue;
	if (directory != NULL)
		closedir(directory);
	return entry != NULL;
}

static FILE *begin_report(const char *finding)
{
	mkdir(PATH_REPORT_DIRECTORY, 0777);
	FILE *report = fopen(PATH_REPORT_DIRECTORY "/" PATH_REPORT_FILE, "we");
	if (report != NULL)
		fprintf(report, "%s\n", finding);
	return report;
}

static _Noreturn void run(char **command)
{
	char text[256];
	launch_describe(text, sizeof text, command[0], NULL, launch_execute(command, environ));
	fprintf(stderr, "%s\n", text);
	_exit(127);
}

static struct slice join_watched(char **checks)
{
	size_t size = 0;
	for (char **check = checks; **check == PATH_CHECK_WATCHED; check++)
		size += strlen(*check);
	char *list = mem_alloc(size + 1);
	for (char *at = list; **checks == PATH_CHECK_WATCHED; checks++)
		at = stpcpy(at, *checks + 1) + 1;
	return (struct slice){list, size};
}

/* This process shares its group with the command, so a signal needs passing on only if the command has left that group. */
static void watch(struct command_processes *processes, const sigset_t *signals)
{
	while (command_processes_remain(processes)) {
		int timeout = command_processes_timeout(processes);
		const struct timespec limit = {.tv_sec = timeout / 1000, .tv_nsec = timeout % 1000 * 1000000L};
		int number = sigtimedwait(signals, NULL, timeout >= 0 ? &limit : NULL);
		if (number > 0 && number != SIGCHLD && number != SIGPIPE)
			command_processes_signal(processes, number, TO_JOINED_GROUP);
		const char *notice = command_processes_update(processes);
		if (notice != NULL)
			fputs(notice, stderr);
	}
}

/* Returns only if the command has succeeded, and nothing is left that could write an output. The stamps must be taken
 * after the wait for writers, so this process waits in the place of its parent. */
static void run_and_wait(char **command, struct slice watched)
{
	struct command_processes processes;
	sigset_t all, before;
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	pid_t pid = fork();
	if (pid == 0) {
		sigprocmask(SIG_SETMASK, &before, NULL);
		run(command);
	}
	if (pid < 0)
		FAIL("cannot run %s: %s\n", command[0], strerror(errno));
	close(STDIN_FILENO);
	command_processes_init(&processes, pid, getpgrp(), getsid(0));
	command_processes_await_writers(&processes, ".", watched, STDOUT_FILENO);
	sigdelset(&all, SIGIO); /* It stays blocked, for process/writers.h. */
	watch(&processes, &all);
	int status = processes.status;
	if (WIFSIGNALED(status)) {
		sigprocmask(SIG_SETMASK, &before, NULL);
		raise(WTERMSIG(status));
	}
	if (status != 0)
		_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
	if (!command_processes_kill(&processes))
		FAIL("the command's background processes could not be killed\n");
}

static void report_output(FILE *report, const char *check)
{
	struct path_stamp stamp = {.text = ""};
	int failure = path_stamp_take(check + 1, &stamp);
	if (failure != 0 && (failure != ENOENT || check[0] != PATH_CHECK_OPTIONAL))
		FAIL("cannot read the output %s: %s\n", stamp.place, path_stamp_describe(failure));
	if (report != NULL)
		fprintf(report, "%s\n", stamp.text);
}

int path_check_main(char **argv)
{
	char **check = argv + 1;
	for (; **check == PATH_CHECK_INPUT; check++)
		check_input(*check + 1);
	char **steady = check;
	for (; **check == PATH_CHECK_STEADY; check++)
		check_input(*check + 1);
	char **outputs = check;
	while (**check == PATH_CHECK_OUTPUT || **check == PATH_CHECK_OPTIONAL)
		check++;
	char **words = check;
	bool is_unused = **check == PATH_CHECK_WORD;
	for (; **check == PATH_CHECK_WORD; check++)
		is_unused = is_unused && !may_name_something(*check + 1);
	char **watched = check;
	while (**check == PATH_CHECK_WATCHED)
		check++;
	if (check[1] == NULL)
		return 0;
	if (steady == words) {
		FILE *report = is_unused ? begin_report(PATH_REPORT_UNUSED) : NULL;
		if (report != NULL)
			fclose(report);
		run(check + 1);
	}
	run_and_wait(check + 1, join_watched(watched));
	bool has_changed = false;
	for (; steady < outputs; steady++)
		has_changed |= check_input_again(*steady + 1, outputs);
	bool needs_report = has_changed || outputs < words;
	if (!needs_report && !is_unused)
		return 0;
	FILE *report = begin_report(has_changed ? PATH_REPORT_CHANGED : is_unused ? PATH_REPORT_UNUSED : "");
	for (; outputs < words; outputs++)
		report_output(report, *outputs);
	if ((report == NULL || fclose(report) != 0) && needs_report)
		FAIL("cannot record the outputs in the working directory: %s\n", strerror(errno));
	return 0;
}
