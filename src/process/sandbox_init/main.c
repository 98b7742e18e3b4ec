/* The parent of a command inside a sandbox. It drops privileges, starts the command, delivers the signals that the
 * monitor (isolation/sandbox.c) sends, and reports the command's wait status. In a new sandbox it is process 1, so that
 * its exit ends everything there. Under an OCI runtime, it can instead replace itself with the command.
 *
 * It is a static program of its own, so that it starts quickly and in any root. The daemon contains a copy. */
#include "base/memory.h"
#include "base/root_daemon.h"
#include "process/descendants.h"
#include "process/launch.h"
#include "process/sandbox_init/filter.h"
#include "process/sandbox_init/order.h"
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
#include <unistd.h>

#define CHANNEL 3

struct init {
	struct account account;
	const struct init_order *order;
	const char *directory;
	char *const *argv;
	char *const *env;
	int user_watch;     /* reports changes of user and owner; -1: none */
	bool needed_others; /* the command has tried to use another user */
	pid_t command;      /* 0: it has ended */
	pid_t stopping;     /* the process group that has got the stop signal; 0: none */
	int status;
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
		order = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, file, 0);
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
	                                 .capabilities = order->capabilities};
	init->directory = at;
	at += strlen(at) + 1;
	init->argv = take_strings(&at, order->argc);
	init->env = take_strings(&at, order->envc);
}

/* In the command's own process. Returns errno's value. */
static int execute(const struct init *init)
{
	/* This comes first: Linux refuses to send a descriptor while the user has more in transit than `nofile` allows. */
	int failure = init->order->terminal ? terminal_attach() : 0;
	if (failure != 0)
		return failure;
	for (int i = 0; i < ISOLATION_ULIMITS; i++) {
		const struct isolation_ulimit *limit = &init->order->ulimits[i];
		if (limit->set && setrlimit((__rlimit_resource_t)i, &(struct rlimit){limit->soft, limit->hard}) != 0)
			return errno;
	}
	return launch_execute(init->argv, init->env);
}

/* Returns 0, or errno's value if the command could not be executed. The child writes that in the shared memory. */
__attribute__((noinline)) static int start(struct init *init)
{
	volatile int failure = 0;
	sigset_t none;
	sigemptyset(&none);
	if (chdir(init->directory) != 0)
		return errno;
	/* NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork): only system calls follow */
	pid_t pid = vfork();
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		setsid();
		sigprocmask(SIG_SETMASK, &none, NULL);
		failure = execute(init);
		_exit(127);
	}
	/* NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork) */
	init->command = pid;
	return pid < 0 ? errno : failure;
}

/* The channel closes if the command is executed. */
static _Noreturn void become_command(const struct init *init)
{
	struct start_report report = {0};
	send(CHANNEL, &report, sizeof report, MSG_NOSIGNAL);
	report.failure = chdir(init->directory) != 0 ? errno : execute(init);
	launch_describe(report.text, sizeof report.text, init->argv[0], init->directory, report.failure);
	send(CHANNEL, &report, sizeof report, MSG_NOSIGNAL);
	_exit(127);
}

static int open_signals(void)
{
	static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP};
	sigset_t set;
	sigemptyset(&set);
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		sigaddset(&set, numbers[i]);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

static void note_end(void *context, pid_t pid, int status)
{
	struct init *init = context;
	if (pid != init->command)
		return;
	init->command = 0;
	init->status = status;
}

static void pass_signal(struct init *init, int number)
{
	if (init->command <= 0)
		return;
	if ((number & INIT_SIGNAL_STOPS) != 0 && !init->order->signal_alone)
		init->stopping = init->command;
	kill(init->order->signal_alone ? init->command : -init->command, number & ~INIT_SIGNAL_STOPS);
}

/* Returns when the monitor has gone, or the command has ended and so have all that got the stop signal with it. */
static void watch(struct init *init, int signals)
{
	struct pollfd ready[] = {{.fd = CHANNEL, .events = POLLIN},
	                         {.fd = signals, .events = POLLIN},
	                         {.fd = init->user_watch, .events = POLLIN}};
	struct signalfd_siginfo info;
	int number;
	while (init->command > 0 || (init->stopping > 0 && kill(-init->stopping, 0) == 0)) {
		if (poll(ready, 3, -1) < 0)
			continue;
		if (ready[0].revents != 0) {
			if (recv(CHANNEL, &number, sizeof number, 0) != (ssize_t)sizeof number)
				return;
			pass_signal(init, number);
		}
		if (ready[2].revents != 0 && filter_take_change(init->user_watch))
			init->needed_others = true;
		if (ready[1].revents != 0 && read(signals, &info, sizeof info) > 0)
			descendants_reap(note_end, init);
	}
}

int main(int argc, char **argv)
{
	static struct init init = {.user_watch = -1};
	struct start_report report = {0};
	int descriptors[INIT_DESCRIPTORS];
	if (argc != 1 + INIT_DESCRIPTORS)
		return 2;
	for (int i = 0; i < INIT_DESCRIPTORS; i++)
		descriptors[i] = (int)strtol(argv[1 + i], NULL, 10);
	read_order(&init, descriptors[INIT_ORDER]);
	if (account_confine(&init.account) != 0)
		fail("drop privileges");
	if (init.order->filters && filter_install(init.account.capabilities, &init.order->confinement) != 0)
		fail("filter system calls");
	prctl(PR_SET_NAME, INIT_NAME);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	for (int i = INIT_STDIN; i <= INIT_STDERR; i++)
		dup2(descriptors[i], i);
	dup3(descriptors[INIT_CHANNEL], CHANNEL, O_CLOEXEC);
	close_range(CHANNEL + 1, ~0U, 0);
	if (init.order->replaces)
		become_command(&init);
	int signals = open_signals();
	if (signals < 0)
		fail("create a descriptor");
	if (init.order->one_user && init.account.uid == 0)
		init.user_watch = filter_watch_users();
	report.failure = start(&init);
	close_range(0, init.user_watch < 0 ? STDERR_FILENO : STDOUT_FILENO, 0);
	if (report.failure != 0)
		launch_describe(report.text, sizeof report.text, init.argv[0], init.directory, report.failure);
	send(CHANNEL, &report, sizeof report, MSG_NOSIGNAL);
	if (report.failure == 0)
		watch(&init, signals);
	if (init.needed_others && init.status != 0)
		fputs("clusterd: this image needs a second user; set `user` to the one that it switches to, or use a "
		      "root daemon" ROOT_DAEMON_HINT "\n",
		      stderr);
	if (getpid() != 1)
		descendants_end(note_end, &init);
	send(CHANNEL, &init.status, sizeof init.status, MSG_NOSIGNAL);
	_exit(0);
}
