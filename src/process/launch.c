#include "process/launch.h"

#include "sandbox/isolation.h"
#include "process/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define KERNEL_SIGSET_SIZE (size_t)8
#define AGAIN_MS 1000
#define AGAIN_FOR_MS 60000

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

static void join_cgroup(int entrance)
{
	int file = openat(entrance, "cgroup.procs", O_WRONLY | O_CLOEXEC);
	if (file < 0)
		return;
	if (write(file, "0", 1) != 1) {
		/* then the tree of processes alone must do */
	}
	close(file);
}

/* Any process may raise its own score. It does not change that of a parent that waits in vfork. */
static void become_expendable(void)
{
	static const char highest[] = "1000";
	int file = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
	if (file < 0)
		return;
	if (write(file, highest, sizeof highest - 1) < 0) {
		/* then the kernel chooses by size alone */
	}
	close(file);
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
	if (launch->cgroup_entrance >= 0)
		join_cgroup(launch->cgroup_entrance);
	if (launch->expendable)
		become_expendable();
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
	if (failure == 0 && launch->terminal)
		failure = terminal_attach();
	return failure != 0 ? failure : launch_execute(launch->argv, launch->env);
}

struct cloned {
	struct launch launch;
	pid_t parent;
	bool began; /* this and `failure` are written by the new process */
	int failure;
};

static void run_cloned(void *context)
{
	struct cloned *cloned = context;
	cloned->began = true;
	cloned->failure = become_command(&cloned->launch, cloned->parent);
	_exit(127);
}

/* −1: nothing was executed, and the process has to join its cgroup by itself. */
static pid_t start_in_cgroup(const struct launch *launch, pid_t parent, int *ret_failure)
{
	struct cloned cloned = {.launch = *launch, .parent = parent};
	cloned.launch.cgroup_entrance = -1;
	pid_t pid = launch_clone(launch->cgroup_entrance, run_cloned, &cloned);
	if (pid > 0 && !cloned.began) { /* killed at birth */
		waitpid(pid, NULL, 0);
		return -1;
	}
	*ret_failure = cloned.failure;
	return pid;
}

/* vfork: `failure` is written in shared memory. */
__attribute__((noinline)) pid_t launch_start(const struct launch *launch, int *ret_failure)
{
	volatile int failure = 0;
	if (launch->isolation != NULL)
		return isolation_start(launch, ret_failure);
	pid_t parent = getpid();
	pid_t pid = launch->cgroup_entrance >= 0 ? start_in_cgroup(launch, parent, ret_failure) : -1;
	if (pid > 0)
		return pid;
	pid = vfork();
	if (pid == 0) {
		failure = become_command(launch, parent);
		_exit(127);
	}
	*ret_failure = pid < 0 ? errno : failure;
	return pid;
}

void launch_describe_start(char *ret_text, size_t size, const struct launch *launch, pid_t pid, int failure)
{
	if (pid < 0)
		launch_describe(ret_text, size, "a new process", NULL, failure);
	else if (launch->isolation != NULL)
		snprintf(ret_text, size, "%s", isolation_failure());
	else
		launch_describe(ret_text, size, launch->argv[0], launch->directory, failure);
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

void launch_resume_on_input(int socket)
{
	fcntl(socket, F_SETSIG, SIGCONT);
	fcntl(socket, F_SETOWN, getpid());
	fcntl(socket, F_SETFL, fcntl(socket, F_GETFL) | O_ASYNC);
}
