/* The keeper runs the OCI runtime, and is then the parent of the container. To the monitor it looks like the init of a
 * sandbox: it reports the start, takes signals, and reports the command's exact wait status.
 *
 * It is process 1 of a PID namespace around the container's. The kernel therefore kills the container when the keeper
 * dies, even if the command has changed its user, which clears a parent-death signal.
 *
 * The runtime must leave the container in the task's cgroup, where the supervisor limits and kills it. A cgroup below
 * that would also keep systemd from restarting the daemon (process/cgroup_setup.c). The keeper makes all cgroups
 * read-only and tells the runtime that it is rootless, so that it does without. */
#include "sandbox/runtime.h"

#include "process/descendants.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define PASSED (INIT_DESCRIPTORS + 1)
#define MONITOR (RUNTIME_FIRST_DESCRIPTOR + PASSED) /* the channel to it */
#define PID_FILE "pid"

struct keeper {
	const struct launch_plan *plan;
	int init;        /* the channel to it */
	pid_t container; /* its process 1; 0: that has ended */
	int status;
};

/* The monitor reports the last line of stderr. */
static _Noreturn void fail(const char *action)
{
	dprintf(STDERR_FILENO, "cannot %s: %s\n", action, strerror(errno));
	_exit(1);
}

/* Leaves open only the descriptors that the container inherits, in their order, and after them MONITOR. Init gets a new
 * channel, whose other end is returned. */
static int arrange_descriptors(const int descriptors[INIT_DESCRIPTORS], int init_program)
{
	int moved[PASSED + 1];
	int pair[2];
	memcpy(moved, descriptors, INIT_DESCRIPTORS * sizeof *moved);
	moved[INIT_DESCRIPTORS] = init_program;
	moved[PASSED] = descriptors[INIT_CHANNEL];
	for (int i = 0; i <= PASSED; i++)
		moved[i] = fcntl(moved[i], F_DUPFD, MONITOR + 1);
	for (int i = 0; i <= PASSED; i++) {
		if (dup3(moved[i], RUNTIME_FIRST_DESCRIPTOR + i, i == PASSED ? O_CLOEXEC : 0) < 0)
			fail("create a descriptor");
	}
	close_range(MONITOR + 1, ~0U, 0);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0 ||
	    dup2(pair[1], RUNTIME_FIRST_DESCRIPTOR + INIT_CHANNEL) < 0)
		fail("create a descriptor");
	close(pair[1]);
	return pair[0];
}

static void prepare_mounts(const char *bundle)
{
	if (unshare(CLONE_NEWNS) != 0 || mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) != 0)
		fail("mount /proc for the runtime");
	if (!mounts_restrict(PLAN_CGROUP, MS_RDONLY) && errno != EINVAL && errno != ENOENT) /* none is mounted */
		fail("make the cgroups read-only");
	if (chdir(bundle) != 0)
		fail("enter the bundle");
}

/* Returns the container's process 1. */
static pid_t run_runtime(struct isolated *isolated, const char *bundle)
{
	struct words words = {.arena = &isolated->arena};
	char text[16] = "";
	int status = -1;
	sigset_t none;
	sigemptyset(&none);
	words_add(&words, isolated->runtime, "--root", path_join(words.arena, bundle, "state"), "--rootless=true",
	          NULL);
	words_add(&words, "run", "--detach", "--pid-file", PID_FILE, "--preserve-fds",
	          text_format(words.arena, "%d", PASSED), "clusterd", NULL);
	pid_t pid = fork();
	if (pid == 0) {
		sigprocmask(SIG_SETMASK, &none, NULL);
		execve(words.all[0], words.all, (char *const[]){NULL});
		fail("execute the OCI runtime");
	}
	close_range(RUNTIME_FIRST_DESCRIPTOR, MONITOR - 1, 0);
	if (pid < 0 || waitpid(pid, &status, 0) != pid)
		fail("create a process");
	int file = status == 0 ? open(PID_FILE, O_RDONLY | O_CLOEXEC) : -1;
	pid = file >= 0 && read(file, text, sizeof text - 1) > 0 ? (pid_t)strtol(text, NULL, 10) : 0;
	if (pid <= 0)
		_exit(1); /* the runtime has said why */
	close(file);
	return pid;
}

static void note_end(void *context, pid_t pid, int status)
{
	struct keeper *keeper = context;
	if (pid != keeper->container)
		return;
	keeper->container = 0;
	keeper->status = status;
}

/* Init reports twice if the command cannot be executed. Otherwise its channel closes. */
static void pass_report(struct keeper *keeper)
{
	struct start_report report;
	if (recv(keeper->init, &report, sizeof report, 0) != (ssize_t)sizeof report)
		_exit(1);
	if (report.failure == 0)
		recv(keeper->init, &report, sizeof report, 0);
	close(keeper->init);
	descendants_reap(note_end, keeper); /* the container must be the only child by which others find it */
	send(MONITOR, &report, sizeof report, MSG_NOSIGNAL);
}

static void pass_signal(const struct keeper *keeper)
{
	int number;
	if (recv(MONITOR, &number, sizeof number, 0) != (ssize_t)sizeof number)
		_exit(1);
	if (keeper->plan->process_one)
		kill(keeper->plan->signal_alone ? keeper->container : -keeper->container, number & ~INIT_SIGNAL_STOPS);
	else
		sigqueue(keeper->container, number & ~INIT_SIGNAL_STOPS, (union sigval){.sival_int = number});
}

/* Process 1 cannot kill itself, so init exits with 128 plus the number of the signal that has ended the command. The
 * monitor raises that signal, and must not be suspended by an init that the task has tampered with. */
static int command_status(int status, bool signaled)
{
	int number = WEXITSTATUS(status) - 128;
	bool suspends = number >= SIGSTOP && number <= SIGTTOU;
	return signaled && number > 0 && number < NSIG && !suspends ? W_EXITCODE(0, number) : status;
}

void keeper_run(struct isolated *isolated, const char *bundle, const int descriptors[INIT_DESCRIPTORS],
                int init_program)
{
	const struct init_order *order = mmap(NULL, sizeof *order, PROT_READ, MAP_SHARED, descriptors[INIT_ORDER], 0);
	if (order == MAP_FAILED)
		fail("read the command");
	struct keeper keeper = {.plan = &isolated->plan, .init = arrange_descriptors(descriptors, init_program)};
	struct signalfd_siginfo info;
	prctl(PR_SET_NAME, "clusterd-keep");
	prepare_mounts(bundle);
	int signals = launch_open_signals();
	if (signals < 0)
		fail("create a descriptor");
	keeper.container = run_runtime(isolated, bundle);
	pass_report(&keeper);
	while (keeper.container != 0) {
		struct pollfd ready[] = {{.fd = MONITOR, .events = POLLIN}, {.fd = signals, .events = POLLIN}};
		poll(ready, 2, -1);
		if (ready[0].revents != 0)
			pass_signal(&keeper);
		if (ready[1].revents != 0 && read(signals, &info, sizeof info) > 0)
			descendants_reap(note_end, &keeper);
	}
	keeper.status = command_status(keeper.status, order->signaled != 0);
	send(MONITOR, &keeper.status, sizeof keeper.status, MSG_NOSIGNAL);
	_exit(0);
}
