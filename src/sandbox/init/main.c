/* The parent of a command inside a sandbox. It drops privileges, starts the command, delivers the signals that the
 * monitor (isolation/sandbox.c) sends, and reports the command's wait status. In a new sandbox it is process 1, so that
 * its exit ends everything there. In a task's sandbox it outlives all that the command starts, so that nothing falls to
 * the task's process 1. Under an OCI runtime, it replaces itself with the command, or acts as Docker's init does.
 *
 * It is a static program of its own, so that it starts quickly and in any root. The daemon contains a copy. */
#include "base/memory.h"
#include "records/path_check.h"
#include "records/root_daemon.h"
#include "process/command_processes.h"
#include "process/launch.h"
#include "sandbox/init/filter.h"
#include "sandbox/init/order.h"
#include "process/terminal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define BACKGROUND_MS 2000 /* for what ends by itself after an exec, such as `tee` or the watchdog of `timeout` */
#define CONNECT_SECONDS 3
#define CHANNEL 3
#define ORDER 4 /* while init executes itself again */

struct init {
	struct account account;
	struct init_order *order;
	const char *directory;
	char *const *argv;
	char *const *env;
	const char *outputs_directory;
	struct slice outputs;
	int user_watch;     /* reports changes of user and owner; -1: none */
	bool needed_others; /* the command has tried to use another user */
	struct command_processes command;
};

static _Noreturn void fail(const char *action)
{
	fprintf(stderr, "cannot %s in the sandbox: %s\n", action, strerror(errno));
	_exit(1);
}

static char *const *take_strings(char **at, uint32_t count)
{
	char **strings = mem_zero((count + (size_t)1) * sizeof *strings);
	for (uint32_t i = 0; i < count; i++, *at += strlen(*at) + 1)
		strings[i] = *at;
	return strings;
}

static void read_order(struct init *init, int file)
{
	struct stat status;
	struct init_order *order = MAP_FAILED;
	if (fstat(file, &status) == 0)
		order = mmap(NULL, (size_t)status.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
	if (order == MAP_FAILED)
		fail("read the command");
	gid_t *groups = (gid_t *)(order + 1);
	char *at = (char *)(groups + order->group_count);
	init->order = order;
	init->account = (struct account){.switches = order->switches != 0,
	                                 .uid = order->uid,
	                                 .gid = order->gid,
	                                 .groups = groups,
	                                 .group_count = order->group_count,
	                                 .capabilities = order->capabilities,
	                                 .withheld = order->withheld};
	init->directory = at;
	at += strlen(at) + 1;
	init->argv = take_strings(&at, order->argc);
	init->env = take_strings(&at, order->envc);
	init->outputs_directory = at;
	init->outputs = (struct slice){at + strlen(at) + 1, order->outputs_size};
}

static void apply_profile(void)
{
	static const char request[] = "exec bwrap//&unpriv_bwrap";
	int file = open(APPARMOR_NEXT_PROFILE, O_WRONLY | O_CLOEXEC);
	if (file < 0 || write(file, request, strlen(request)) < 0)
		fail("apply bubblewrap's AppArmor profile");
	close(file);
}

/* These three return errno's value, or 0. */
static int set_limits(const struct init *init)
{
	for (int i = 0; i < ISOLATION_ULIMITS; i++) {
		const struct isolation_ulimit *limit = &init->order->ulimits[i];
		if (limit->set && setrlimit((__rlimit_resource_t)i, &(struct rlimit){limit->soft, limit->hard}) != 0)
			return errno;
	}
	return 0;
}

/* This precedes the limits: Linux refuses to send a descriptor while the user has more in transit than `nofile` allows. */
static int prepare(const struct init *init)
{
	if (chdir(init->directory) != 0)
		return errno;
	return init->order->terminal ? terminal_attach() : 0;
}

static int execute(const struct init *init)
{
	sigset_t none;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	int failure = set_limits(init);
	return failure != 0 ? failure : launch_execute(init->argv, init->env);
}

static void note_start(struct init *init, pid_t pid, pid_t session)
{
	command_processes_init(&init->command, pid, pid, session);
	if (init->order->is_batch)
		command_processes_await(&init->command, AWAITS_READERS);
	if (init->outputs.size != 0)
		command_processes_await_writers(&init->command, init->outputs_directory, init->outputs, STDOUT_FILENO);
}

/* Returns 0, or errno's value if the command could not be executed. The child writes that in the shared memory. */
__attribute__((noinline)) static int start(struct init *init)
{
	volatile int failure = 0;
	if (chdir(init->directory) != 0) /* here too, to explain a failure */
		return errno;
	/* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork): only system calls follow */
	pid_t pid = vfork();
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		setsid();
		failure = prepare(init);
		if (failure == 0)
			failure = execute(init);
		_exit(127);
	}
	/* NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
	if (pid < 0)
		return errno;
	note_start(init, pid, pid);
	return failure;
}

static void report_start(const struct init *init, int failure)
{
	struct start_report report = {.failure = failure};
	if (failure != 0)
		launch_describe(report.text, sizeof report.text, init->argv[0], init->directory, failure);
	send(CHANNEL, &report, sizeof report, MSG_NOSIGNAL);
}

static void update(struct init *init)
{
	const char *notice = command_processes_update(&init->command);
	if (notice != NULL)
		fputs(notice, stderr);
}

static void pass_signal(struct init *init, int number)
{
	bool alone = init->order->signal_alone;
	if (init->command.pid == 0 && init->command.awaited != AWAITS_WRITERS &&
	    init->command.awaited != AWAITS_READERS)
		return;
	if ((number & INIT_SIGNAL_STOPS) != 0)
		command_processes_stop(&init->command, number & ~INIT_SIGNAL_STOPS, alone);
	else
		command_processes_signal(&init->command, number, alone ? TO_COMMAND : TO_GROUPS);
}

/* Returns early if the monitor has gone. */
static void watch(struct init *init, int signals)
{
	struct pollfd ready[] = {{.fd = CHANNEL, .events = POLLIN},
	                         {.fd = signals, .events = POLLIN},
	                         {.fd = init->user_watch, .events = POLLIN}};
	struct signalfd_siginfo info;
	int number;
	while (command_processes_remain(&init->command)) {
		if (poll(ready, 3, command_processes_timeout(&init->command)) < 0)
			continue;
		if (ready[0].revents != 0) {
			if (recv(CHANNEL, &number, sizeof number, 0) != (ssize_t)sizeof number)
				return;
			pass_signal(init, number);
		}
		if (ready[2].revents != 0 && filter_take_change(init->user_watch))
			init->needed_others = true;
		if (ready[1].revents == 0 || read(signals, &info, sizeof info) > 0)
			update(init);
	}
}

/* PostgreSQL, for example, takes an orphan that was killed for a crash of its own. */
static void leave_no_orphans(struct init *init)
{
	bool has_left_some = init->order->attended && init->command.pid == 0 &&
	                     !command_processes_wait(&init->command, BACKGROUND_MS);
	command_processes_kill(&init->command);
	while (waitpid(-1, NULL, __WALL) > 0)
		continue;
	if (has_left_some)
		fputs("clusterd: the command's background processes were ended with it; keep them in the foreground\n",
		      stderr);
}

/* ---- Under an OCI runtime ---- */

/* Executes the command, or this program again, so that /proc/1 shows the command's arguments and environment. The channel
 * closes when the command is executed. Returns errno's value. */
static int start_container(const struct init *init)
{
	static char name[] = INIT_NAME;
	static char separator[] = "--";
	report_start(init, 0);
	int failure = prepare(init);
	if (failure != 0 || init->order->replaces)
		return failure != 0 ? failure : execute(init);
	char **argv = mem_zero((init->order->argc + (size_t)3) * sizeof *argv);
	argv[0] = name;
	argv[1] = separator;
	memcpy(argv + 2, init->argv, init->order->argc * sizeof *argv);
	fcntl(CHANNEL, F_SETFD, 0);
	fcntl(ORDER, F_SETFD, 0);
	execve("/proc/self/exe", argv, init->env);
	return errno;
}

/* The task can open and trace this process, so the command waits until it has only the standard descriptors. Returns
 * errno's value, possibly in the child. */
static int be_process_one(struct init *init, sigset_t *signals)
{
	int closed[2];
	siginfo_t info;
	read_order(init, ORDER);
	close(ORDER);
	fcntl(CHANNEL, F_SETFD, FD_CLOEXEC);
	pid_t pid = pipe2(closed, O_CLOEXEC) == 0 ? fork() : -1;
	if (pid < 0)
		return errno;
	if (pid == 0) {
		close(closed[1]);
		setpgid(0, 0);
		tcsetpgrp(STDIN_FILENO, getpid());
		return read(closed[0], &(char){0}, 1) < 0 ? errno : execute(init);
	}
	note_start(init, pid, getsid(0));
	if (init->outputs.size != 0)
		sigdelset(signals, SIGIO);
	set_limits(init);
	close_range(CHANNEL, ~0U, 0);
	while (command_processes_remain(&init->command)) {
		int timeout = command_processes_timeout(&init->command);
		const struct timespec limit = {.tv_nsec = timeout * 1000000L};
		int number = sigtimedwait(signals, &info, timeout >= 0 ? &limit : NULL);
		if (number > 0 && info.si_code == SI_QUEUE && info.si_pid == 0) /* from the keeper */
			pass_signal(init, info.si_int);
		else if (number > 0 && number != SIGCHLD && init->command.pid > 0)
			kill(pid, number);
		update(init);
	}
	int status = init->command.status;
	init->order->signaled = WIFSIGNALED(status);
	_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

/* ---- As the command of `clusterctl doctor` ---- */

static int try_connection(void)
{
	struct sockaddr_storage address = {0};
	const struct timeval limit = {.tv_sec = CONNECT_SECONDS};
	ssize_t size = read(STDIN_FILENO, &address, sizeof address);
	int connection = socket(address.ss_family, SOCK_STREAM, 0);
	if (connection >= 0 && setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
	    connect(connection, (const void *)&address, (socklen_t)size) == 0)
		return 0;
	return errno == EINPROGRESS ? ETIMEDOUT : errno;
}

int main(int argc, char **argv)
{
	static struct init init = {.user_watch = -1};
	int descriptors[INIT_DESCRIPTORS];
	sigset_t all;
	if (argc > 1 && strcmp(argv[0], PATH_CHECK_PROGRAM) == 0)
		return path_check_main(argv);
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, NULL);
	prctl(PR_SET_NAME, INIT_NAME);
	if (argc > 2 && strcmp(argv[1], "--") == 0) {
		report_start(&init, be_process_one(&init, &all));
		return 127;
	}
	if (argc == 2 && strcmp(argv[1], SANDBOX_INIT_CONNECT) == 0)
		return try_connection();
	if (argc != 1 + INIT_DESCRIPTORS)
		return 2;
	for (int i = 0; i < INIT_DESCRIPTORS; i++)
		descriptors[i] = (int)strtol(argv[1 + i], NULL, 10);
	read_order(&init, descriptors[INIT_ORDER]);
	if (init.order->applies_profile)
		apply_profile();
	if (!init.order->stays_root && account_confine(&init.account) != 0)
		fail("drop privileges");
	if (init.order->filters && filter_install(init.account.capabilities, &init.order->confinement) != 0)
		fail("filter system calls");
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	for (int i = INIT_STDIN; i <= INIT_STDERR; i++)
		dup2(descriptors[i], i);
	dup3(descriptors[INIT_CHANNEL], CHANNEL, O_CLOEXEC);
	dup3(descriptors[INIT_ORDER], ORDER, O_CLOEXEC);
	close_range(init.order->contained ? ORDER + 1 : ORDER, ~0U, 0);
	if (init.order->contained) {
		report_start(&init, start_container(&init));
		return 127;
	}
	sigdelset(&all, SIGIO); /* It stays blocked, for process/writers.h. */
	int signals = signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK);
	if (signals < 0)
		fail("create a descriptor");
	if (init.order->one_user && init.account.uid == 0)
		init.user_watch = filter_watch_users();
	int failure = start(&init);
	bool may_explain = init.order->attended || init.user_watch >= 0;
	close_range(0, init.outputs.size != 0 ? STDIN_FILENO : may_explain ? STDOUT_FILENO : STDERR_FILENO, 0);
	report_start(&init, failure);
	if (failure == 0)
		watch(&init, signals);
	if (init.needed_others && init.command.status != 0)
		fputs("clusterd: this image needs a second user; set `user` to the one that it switches to, or use a "
		      "root daemon" ROOT_DAEMON_HINT "\n",
		      stderr);
	if (getpid() != 1)
		leave_no_orphans(&init);
	send(CHANNEL, &init.command.status, sizeof init.command.status, MSG_NOSIGNAL);
	_exit(0);
}
