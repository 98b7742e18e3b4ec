/* The shim: the parent of one command at a time. Executing the daemon's binary costs several times as much as a small
 * command does, so a shim stays for the next command, and keeps its cgroup. It does so only if the command ended
 * unasked, left no process behind, had no secrets and changed nothing that the next one would inherit. Nothing else of a
 * command is ever in the shim: the directory, the limits and the pipes are applied in the new process, and the order is
 * erased as soon as that has started. */
#include "process/shim.h"

#include "process/cgroup.h"
#include "process/command_processes.h"
#include "process/descendants.h"
#include "process/inherited.h"
#include "sandbox/isolation.h"
#include "process/launch.h"
#include "process/order_file.h"
#include "process/rights.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

struct shim {
	bool tried_cgroup;
	char cgroup[CGROUP_PATH_SIZE]; /* "": none */
	int cgroup_entrance;           /* −1: none */
	int signals;                   /* signalfd */
	struct command_processes command;
	bool enters_sandbox;
	struct shim_report report;
};

static void not_started(struct shim *shim, const char *what, int failure)
{
	struct child_exit *exit = &shim->report.exit;
	*exit = (struct child_exit){.code = -1, .not_started = true, .refused = launch_error(failure) == ERR_BUSY};
	launch_describe(exit->text, sizeof exit->text, what, NULL, failure);
	shim->report.reusable = false;
}

static void end_all(struct shim *shim)
{
	struct child_exit *exit = &shim->report.exit;
	shim->report.reusable = false;
	if (shim->enters_sandbox)
		command_processes_signal(&shim->command, SIGKILL, TO_COMMAND);
	bool gone = shim->enters_sandbox && command_processes_wait(&shim->command, DESCENDANTS_PATIENCE_MS);
	cgroup_kill(shim->cgroup);
	if (!shim->enters_sandbox)
		gone = command_processes_kill(&shim->command);
	if (!gone)
		snprintf(exit->text, sizeof exit->text, "processes that it left behind could not be killed");
}

static void terminate(struct shim *shim)
{
	shim->report.reusable = false;
	command_processes_signal(&shim->command, SIGTERM, TO_GROUPS);
}

/* False: the daemon is gone. */
static bool take_order(struct shim *shim)
{
	char order;
	ssize_t size = recv(SHIM_CONTROL, &order, 1, 0);
	if (size < 0 && errno == EINTR)
		return true;
	if (size == 1 && order == SHIM_TERMINATE)
		terminate(shim);
	else if (size == 1 && order == SHIM_KILL)
		end_all(shim);
	return size == 1;
}

/* Takes all pending signals. Returns true if one of them asks the command to end. */
static bool take_signals(const struct shim *shim)
{
	struct signalfd_siginfo all[4]; /* as many as launch_open_signals blocks */
	ssize_t size = read(shim->signals, all, sizeof all);
	for (ssize_t i = 0; i < size / (ssize_t)sizeof *all; i++) {
		if (all[i].ssi_signo != SIGCHLD)
			return true;
	}
	return false;
}

/* Until the command has ended or the daemon has gone, and nothing is left below the shim. */
static void watch_over(struct shim *shim, int log)
{
	struct pollfd ready[2] = {{.fd = SHIM_CONTROL, .events = POLLIN}, {.fd = shim->signals, .events = POLLIN}};
	struct command_processes *command = &shim->command;
	while (command_processes_remain(command)) {
		if (poll(ready, 2, command_processes_timeout(command)) < 0)
			continue;
		if (ready[1].revents != 0 && take_signals(shim))
			terminate(shim);
		const char *notice = command_processes_update(command);
		if (notice != NULL && log >= 0)
			dprintf(log, "%s", notice);
		if (ready[0].revents != 0 && !take_order(shim))
			break;
	}
	if (command->has_children)
		end_all(shim);
	if (command->pid != 0)
		return;
	shim->report.exit.code = WIFEXITED(command->status) ? WEXITSTATUS(command->status) : -1;
	shim->report.exit.signal = WIFSIGNALED(command->status) ? WTERMSIG(command->status) : 0;
}

static int open_cgroup(struct shim *shim)
{
	if (!shim->tried_cgroup && cgroup_create(getpid(), shim->cgroup) == 0)
		shim->cgroup_entrance = cgroup_entrance(shim->cgroup);
	shim->tried_cgroup = true;
	return shim->cgroup_entrance;
}

static void start(struct shim *shim, const struct order_file *order, const int descriptors[SHIM_DESCRIPTORS])
{
	const struct shim_settings *settings = order->settings;
	const struct launch launch = {
		.argv = order->argv,
		.env = order->env,
		.directory = order->directory[0] != '\0' ? order->directory : NULL,
		.cgroup_entrance = settings->without_group ? -1 : open_cgroup(shim),
		.standard = {descriptors[SHIM_STDIN], descriptors[SHIM_STDOUT], descriptors[SHIM_STDERR]},
		.address_space = settings->limits.address_space,
		.open_files = settings->limits.open_files,
		.processes = settings->limits.processes,
		.terminal = settings->terminal,
		.expendable = settings->expendable,
		.isolation = order->isolation,
	};
	int failure = 0;
	if (settings->no_core_dumps) {
		setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
		shim->report.reusable = false;
	}
	shim->enters_sandbox = isolation_enters_sandbox(order->isolation);
	pid_t pid = launch_start(&launch, &failure);
	if (failure == 0) {
		command_processes_init(&shim->command, pid, pid, pid);
		if (order->outputs.size != 0 && (order->isolation == NULL || !order->isolation->sandbox))
			command_processes_await_writers(&shim->command, order->directory, order->outputs,
			                                descriptors[SHIM_STDOUT]);
		return;
	}
	if (pid >= 0 && launch.directory != NULL && chdir(launch.directory) != 0) {
		not_started(shim, launch.directory, errno);
	} else {
		not_started(shim, "", failure);
		launch_describe_start(shim->report.exit.text, sizeof shim->report.exit.text, &launch, pid, failure);
	}
	if (pid > 0)
		waitpid(pid, NULL, 0);
}

static void run(struct shim *shim, const int descriptors[SHIM_DESCRIPTORS])
{
	struct order_file order = {0};
	shim->report = (struct shim_report){.exit.code = -1, .reusable = true};
	take_signals(shim); /* those that came while it was idle are not meant for this command */
	if (descriptors[SHIM_ORDER] < 0 || shim->signals < 0)
		not_started(shim, "a new descriptor", EMFILE);
	else if (!order_file_open(descriptors[SHIM_ORDER], &order))
		not_started(shim, "a new process", ENOMEM);
	else
		start(shim, &order, descriptors);
	order_file_close(&order);
	/* The pipes are the command's alone: they end when it and what it started have ended. But the wait for
	 * writers watches standard output, and reports to standard error. */
	int log = shim->command.awaited == AWAITS_WRITERS ? descriptors[SHIM_STDERR] : -1;
	for (int i = SHIM_STDIN; i <= SHIM_STDERR; i++) {
		if (log < 0 || i == SHIM_STDIN)
			close(descriptors[i]);
	}
	if (shim->command.pid > 0)
		watch_over(shim, log);
	if (log >= 0)
		close(log);
	command_processes_finish(&shim->command);
	shim->report.exit.usage = descendants_take_usage();
}

/* False: the daemon has closed the socket. */
static bool wait_for_command(int ret_descriptors[SHIM_DESCRIPTORS])
{
	char order = 0;
	while (order != SHIM_RUN[0]) {
		ssize_t size = rights_receive(SHIM_CONTROL, &order, 1, ret_descriptors, SHIM_DESCRIPTORS);
		if (size == 0 || (size < 0 && errno != EINTR))
			return false;
	}
	return true;
}

static void send_report(const struct shim *shim)
{
	send(SHIM_CONTROL, &shim->report, sizeof shim->report, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void child_shim_main(int argc, char **argv)
{
	if (argc != 3 || strcmp(argv[0], SHIM_NAME) != 0 || strcmp(argv[1], SHIM_MARK) != 0)
		return;
	struct shim shim = {.cgroup_entrance = -1, .report.reusable = true};
	struct inherited inherited;
	int descriptors[SHIM_DESCRIPTORS];
	close_range(SHIM_CONTROL + 1, ~0u, 0);
	fcntl(SHIM_CONTROL, F_SETFD, FD_CLOEXEC);
	setsid();
	prctl(PR_SET_NAME, SHIM_NAME);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	launch_limit_files(0, strtoull(argv[2], NULL, 10));
	launch_reset_signals();
	shim.signals = launch_open_signals();
	launch_resume_on_input(SHIM_CONTROL);
	inherited_read(&inherited);
	while (shim.report.reusable && wait_for_command(descriptors)) {
		run(&shim, descriptors);
		shim.report.reusable = shim.report.reusable && !inherited_changed(&inherited);
		if (shim.report.reusable)
			send_report(&shim);
	}
	cgroup_remove_patiently(shim.cgroup);
	if (!shim.report.reusable)
		send_report(&shim);
	_exit(0);
}
