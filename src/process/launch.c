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

void launch_limit_files(uint64_t files)
{
	struct rlimit limit;
	if (files == 0 || getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = files;
	setrlimit(RLIMIT_NOFILE, &limit);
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
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	return 0;
}

struct cloned {
	struct launch launch;
	void (*run)(const struct launch *launch, void *context);
	void *context;
	bool began; /* The new process sets this. Linux may kill it at birth, in a cgroup that was once killed. */
};

static void run_cloned(void *context)
{
	struct cloned *cloned = context;
	cloned->began = true;
	cloned->run(&cloned->launch, cloned->context);
}

__attribute__((noinline)) pid_t launch_vfork(const struct launch *launch, void (*run)(const struct launch *launch, void *context),
                                             void *context)
{
	struct cloned cloned = {*launch, run, context, false};
	cloned.launch.cgroup_entrance = -1;
	pid_t pid = launch->cgroup_entrance >= 0 ? launch_clone(launch->cgroup_entrance, run_cloned, &cloned) : -1;
	if (pid > 0 && cloned.began)
		return pid;
	if (pid > 0)
		waitpid(pid, NULL, 0);
	pid = vfork();
	if (pid == 0)
		run(launch, context);
	return pid;
}

struct plain_start {
	pid_t parent;
	int failure; /* The new process sets this. */
};

static void become_command(const struct launch *launch, void *context)
{
	struct plain_start *start = context;
	start->failure = launch_prepare(launch, start->parent);
	if (start->failure == 0 && launch->terminal)
		start->failure = terminal_attach();
	if (start->failure == 0)
		start->failure = launch_execute(launch->argv, launch->env);
	_exit(127);
}

pid_t launch_start(const struct launch *launch, int *ret_failure)
{
	if (launch->isolation != NULL)
		return isolation_start(launch, ret_failure);
	struct plain_start start = {getpid(), 0};
	pid_t pid = launch_vfork(launch, become_command, &start);
	*ret_failure = pid < 0 ? errno : start.failure;
	return pid;
}

void launch_describe_start(char *ret_text, size_t size, const struct launch *launch, pid_t pid, int failure)
{
	if (pid < 0)
		launch_describe(ret_text, size, "a new process", NULL, failure);
	else if (launch->directory != NULL && access(launch->directory, X_OK) != 0)
		launch_describe(ret_text, size, launch->directory, NULL, errno);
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
