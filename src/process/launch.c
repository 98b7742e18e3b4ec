#include "process/launch.h"

#include "process/isolation/isolation.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define DEFAULT_PATH "/usr/local/bin:/usr/bin:/bin"
#define KERNEL_SIGSET_SIZE (size_t)8
#define BUSY_TRIES 100 /* to execute a file that somebody writes, 10 ms apart */
#define AGAIN_MS 1000
#define AGAIN_FOR_MS 60000

static const char *variable(char *const *env, const char *name)
{
	size_t length = strlen(name);
	for (; *env != NULL; env++) {
		if (strncmp(*env, name, length) == 0 && (*env)[length] == '=')
			return *env + length + 1;
	}
	return NULL;
}

/* The next file of that name in `*path`, which goes on behind it; NULL: that was the last place. False: the name is too long there. */
static bool next_candidate(const char **path, const char *name, char ret_file[PATH_MAX])
{
	int length = (int)strcspn(*path, ":");
	const char *place = length > 0 ? *path : ".";
	int size = snprintf(ret_file, PATH_MAX, "%.*s/%s", length > 0 ? length : 1, place, name);
	*path = (*path)[length] != '\0' ? *path + length + 1 : NULL;
	return size < PATH_MAX;
}

static const char *places(const char *path)
{
	return path != NULL && path[0] != '\0' ? path : DEFAULT_PATH;
}

/* Returns only when it failed, with errno's value. Nobody should write in the file any more; but a process that the daemon starts just now
 * has all of its descriptors until it executes, and so perhaps the one by which the file was made. */
static int execute_file(const char *file, char *const *argv, char *const *env)
{
	const struct timespec moment = {.tv_nsec = 10000000};
	execve(file, argv, env);
	for (int i = 0; i < BUSY_TRIES && errno == ETXTBSY; i++) {
		nanosleep(&moment, NULL);
		execve(file, argv, env);
	}
	return errno;
}

/* Returns only when it failed, with errno's value. Looks names up as execvp does it, but a file that is neither a program nor has a
 * "#!" line is not given to a shell. */
int launch_execute(char *const *argv, char *const *env)
{
	char candidate[PATH_MAX];
	int failure = ENOENT;
	if (strchr(argv[0], '/') != NULL)
		return execute_file(argv[0], argv, env);
	const char *path = argv[0][0] != '\0' ? places(variable(env, "PATH")) : NULL;
	while (path != NULL) {
		if (!next_candidate(&path, argv[0], candidate))
			continue;
		int reason = execute_file(candidate, argv, env);
		if (reason == EACCES)
			failure = EACCES;
		else if (reason != ENOENT && reason != ENOTDIR)
			return reason;
	}
	return failure;
}

static bool is_program(const char *file)
{
	struct stat status;
	return stat(file, &status) == 0 && S_ISREG(status.st_mode) && access(file, X_OK) == 0;
}

bool launch_finds(const char *program)
{
	char candidate[PATH_MAX];
	if (strchr(program, '/') != NULL)
		return is_program(program);
	const char *path = program[0] != '\0' ? places(getenv("PATH")) : NULL;
	while (path != NULL) {
		if (next_candidate(&path, program, candidate) && is_program(candidate))
			return true;
	}
	return false;
}

static void set_limit(__rlimit_resource_t resource, uint64_t value)
{
	struct rlimit limit;
	if (value == 0 || getrlimit(resource, &limit) != 0)
		return;
	if (limit.rlim_max == RLIM_INFINITY || limit.rlim_max > value)
		limit.rlim_max = value;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(resource, &limit);
}

static uint64_t files_before; /* they were raised; 0: they were not */

void launch_raise_files(void)
{
	struct rlimit limit;
	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	files_before = limit.rlim_cur;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_NOFILE, &limit);
}

uint64_t launch_files(void)
{
	return files_before;
}

void launch_limit_files(pid_t pid, uint64_t files)
{
	struct rlimit limit;
	if (files == 0 || prlimit(pid, RLIMIT_NOFILE, NULL, &limit) != 0)
		return;
	limit.rlim_cur = files;
	prlimit(pid, RLIMIT_NOFILE, &limit, NULL);
}

/* In the new process, which shares the caller's memory until it executes: system calls only. */
int launch_prepare(const struct launch *launch, pid_t parent)
{
	sigset_t none;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent)
		_exit(1); /* it died before the line above */
	setsid();
	if (launch->directory != NULL && chdir(launch->directory) != 0)
		return errno;
	if (launch->cgroup_entrance >= 0 && write(launch->cgroup_entrance, "0", 1) != 1) {
		/* then the tree of processes alone must do */
	}
	for (int i = 0; i < 3; i++) {
		if (launch->standard[i] >= 0 && dup2(launch->standard[i], i) < 0)
			return errno;
	}
	set_limit(RLIMIT_AS, launch->address_space);
	set_limit(RLIMIT_NOFILE, launch->open_files);
	set_limit(RLIMIT_NPROC, launch->processes);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	return 0;
}

static int become_command(const struct launch *launch, pid_t parent)
{
	int failure = launch_prepare(launch, parent);
	return failure != 0 ? failure : launch_execute(launch->argv, launch->env);
}

/* vfork: `failure` is written in shared memory. */
__attribute__((noinline)) pid_t launch_start(const struct launch *launch, int *ret_failure)
{
	volatile int failure = 0;
	if (isolation_is_requested(launch->argv[0]))
		return isolation_start(launch, ret_failure);
	pid_t parent = getpid();
	pid_t pid = vfork();
	if (pid == 0) {
		failure = become_command(launch, parent);
		_exit(127);
	}
	*ret_failure = pid < 0 ? errno : failure;
	return pid;
}

/* The interpreter that the "#!" line of a script names, and what is wrong with that; "": it has none that can be read. */
static void find_interpreter(int place, const char *program, char *ret_name, size_t size, const char **ret_fault)
{
	char line[256];
	int file = openat(place, program, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	ssize_t length = file >= 0 ? read(file, line, sizeof line - 1) : -1;
	if (file >= 0)
		close(file);
	line[length > 0 ? length : 0] = '\0';
	line[strcspn(line, "\n")] = '\0';
	*ret_fault = strchr(line, '\r') != NULL ? "followed by a carriage return (Windows line ending)" : "which does not exist";
	char *name = line + 2 + strspn(line[0] == '#' && line[1] == '!' ? line + 2 : "", " \t");
	if (strncmp(line, "#!", 2) != 0)
		ret_name[0] = '\0';
	else
		snprintf(ret_name, size, "%.*s", (int)strcspn(name, " \t\r"), name);
}

void launch_describe(char *ret_text, size_t size, const char *program, const char *directory, int failure)
{
	char interpreter[128];
	const char *fault;
	int place = directory != NULL ? open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC) : AT_FDCWD;
	bool is_there = strchr(program, '/') != NULL && faccessat(place, program, F_OK, 0) == 0;
	if (isolation_is_requested(program)) {
		snprintf(ret_text, size, "%s", isolation_failure());
	} else if (failure == ENOEXEC) {
		snprintf(ret_text, size,
		         "could not be executed: exec format error: %.150s is not a binary and has no #! line",
		         program);
	} else if (failure == ENOENT && is_there) {
		find_interpreter(place, program, interpreter, sizeof interpreter, &fault);
		if (interpreter[0] != '\0')
			snprintf(ret_text, size,
			         "could not be executed: %.100s: its #! line names %s, %s", program,
			         interpreter, fault);
		else
			snprintf(ret_text, size,
			         "could not be executed: %.150s: its dynamic loader or a library it needs is missing",
			         program);
	} else if (failure == ENOENT && strchr(program, '/') == NULL && faccessat(place, program, F_OK, 0) == 0) {
		snprintf(ret_text, size,
		         "could not be executed: %.100s: it is in the working directory but not on the PATH; use ./%.100s", program,
		         program);
	} else if (failure == EACCES && is_there && faccessat(place, program, X_OK, AT_EACCESS) != 0) {
		snprintf(ret_text, size, "could not be executed: %.150s: %s: it is not marked as executable", program,
		         strerror(failure));
	} else {
		snprintf(ret_text, size, "could not be executed: %.150s: %s", program, strerror(failure));
	}
	if (place >= 0)
		close(place);
}

int launch_error(int failure)
{
	switch (failure) {
	case EAGAIN:
	case EMFILE:
	case ENFILE:
	case ENOMEM:
		return ERR_BUSY;
	case EDQUOT:
	case ENOSPC:
		return ERR_NO_SPACE;
	default:
		return ERR_IO;
	}
}

msec launch_again(msec *since, msec now)
{
	if (*since == 0)
		*since = now;
	return now - *since < AGAIN_FOR_MS ? now + AGAIN_MS : MSEC_NEVER;
}

/* All of them, also the two that glibc keeps to itself and its posix_spawn leaves ignored: so not by sigaction. */
void launch_reset_signals(void)
{
	const unsigned long defaults[8] = {0}; /* the kernel's struct sigaction is no larger */
	for (int number = 1; number < NSIG; number++)
		syscall(SYS_rt_sigaction, number, defaults, NULL, KERNEL_SIGSET_SIZE);
}

int launch_open_signals(void)
{
	static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP};
	sigset_t set;
	sigemptyset(&set);
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		sigaddset(&set, numbers[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}
