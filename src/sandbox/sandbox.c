/* The monitor: the process that stands for a sandboxed command outside the sandbox.
 *
 * It starts an init process (sandbox_init/) in a new sandbox by running bwrap or an OCI runtime (runtime.h), or in an
 * existing one by joining its namespaces. bwrap does not pass signals on, and reports death by a signal as an exit
 * code. The monitor and init therefore exchange both over a socket, and the monitor ends exactly as the command did.
 * For a command that has only a process table of its own (process_table.c), the monitor's child becomes init itself.
 *
 * The command's environment is only applied by init. Variables such as LD_PRELOAD must not affect bwrap. */
#include "sandbox/runtime.h"

#include "base/buffer.h"
#include "process/strays.h"
#include "records/root_daemon.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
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
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define STRAY_MARK "CLUSTERD_DIRECTORY="
#define REFRESH_MS 1000          /* how often the host's files are compared with their copies */
#define NETWORK_REFRESH_MS 10000 /* in a cluster network, where only the search list can change */
#define ERRORS_SIZE 65536        /* what a pipe holds */
#define RUNTIME_MESSAGE_SIZE 168 /* fits into a start_report, after our own words */

/* init_program.c */
extern const char init_program[];
extern const char init_program_end[];

struct monitor {
	struct isolated *isolated;
	struct words words; /* the child's command line, unless it is the keeper of `bundle` */
	const char *bundle;
	int theirs[INIT_DESCRIPTORS];
	int channel;
	int errors[2]; /* a pipe for the messages of bwrap or the runtime */
	int signals;
	int forwarder; /* -1: the sandbox has the network of the host */
	pid_t pid;
	pid_t child;
};

pid_t sandbox_descendant(pid_t pid, int depth)
{
	for (; pid > 0 && depth > 0; depth--) {
		char path[64];
		char text[16] = "";
		snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)pid, (int)pid);
		int file = open(path, O_RDONLY | O_CLOEXEC);
		pid = file >= 0 && read(file, text, sizeof text - 1) > 0 ? (pid_t)strtol(text, NULL, 10) : 0;
		if (file >= 0)
			close(file);
	}
	return pid;
}

/* Returns false for a process that has gone. */
static bool is_other_than_init(pid_t pid)
{
	char path[64];
	char name[32] = "";
	snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	bool found = file >= 0 && read(file, name, sizeof name - 1) > 0;
	if (file >= 0)
		close(file);
	return found && strcmp(name, INIT_NAME "\n") != 0;
}

/* In a sandbox, bwrap or the keeper stands between the monitor and process 1. */
static pid_t find_process_one(pid_t monitor)
{
	pid_t child = sandbox_descendant(monitor, 1);
	return child > 0 && is_other_than_init(child) ? sandbox_descendant(child, 1) : child;
}

bool isolation_runs_process_one(pid_t started)
{
	return is_other_than_init(find_process_one(started));
}

pid_t isolation_sandbox_command(pid_t started)
{
	pid_t first = find_process_one(started);
	return is_other_than_init(first) ? first : sandbox_descendant(first, 1);
}

bool isolation_enters_sandbox(const struct isolation_request *request)
{
	return request != NULL && isolation_has_init(request) && request->beside != 0;
}

/* ---- Starting ---- */

static uint32_t append_strings(struct buffer *buffer, char *const *strings)
{
	uint32_t count = 0;
	for (; strings[count] != NULL; count++)
		buffer_append(buffer, strings[count], strlen(strings[count]) + 1);
	return count;
}

static int write_order(const struct isolated *isolated)
{
	const struct account *account = &isolated->account;
	struct buffer text = BUFFER_EMPTY;
	struct init_order order = {.uid = account->uid, .gid = account->gid};
	order.switches = account->switches && isolated->request.sandbox && isolated->request.beside == 0;
	order.stays_root = isolated->request.hiding == HIDING_PATHS;
	order.capabilities = account->capabilities;
	order.confinement = isolated->request.confinement;
	order.filters = isolated->request.image.size != 0;
	order.one_user = order.filters && !account->switches;
	order.withheld = account->withheld;
	order.contained = isolated->runtime != NULL;
	order.replaces = isolated->plan.process_one;
	order.attended = order.filters && isolated->request.attended;
	order.terminal = isolated->launch->terminal;
	order.is_batch = isolated->request.is_batch && isolated->request.beside == 0;
	order.signal_alone = isolated->plan.signal_alone;
	order.applies_profile = isolated->defers_profile && account->capabilities == 0;
	memcpy(order.ulimits, isolated->request.ulimits, sizeof order.ulimits);
	order.group_count = (uint32_t)account->group_count;
	buffer_append(&text, &order, sizeof order);
	for (size_t i = 0; i < account->group_count; i++)
		buffer_append(&text, &account->groups[i], sizeof account->groups[i]);
	const char *directory = isolated->plan.directory;
	buffer_append(&text, directory, strlen(directory) + 1);
	order.argc = append_strings(&text, isolated->plan.argv);
	order.envc = append_strings(&text, isolated->plan.env);
	buffer_append(&text, isolated->directory, strlen(isolated->directory) + 1);
	buffer_append_slice(&text, isolated->request.outputs);
	order.outputs_size = (uint32_t)isolated->request.outputs.size;
	memcpy(text.data, &order, sizeof order);
	int file = memfd_create("order", 0);
	if (file < 0 || write(file, text.data, text.size) != (ssize_t)text.size)
		isolated_fail(isolated, errno, "cannot pass the command to the sandbox");
	buffer_finish(&text);
	return file;
}

/* Init comes from a sealed file in memory. It is always of this version, and the sandbox cannot change it.
 * If a program is not readable, Linux keeps a running task from tracing it, from its first instruction on. */
static int open_init(const struct isolated *isolated)
{
	size_t size = (size_t)(init_program_end - init_program);
	int file = memfd_create("clusterd-init", MFD_ALLOW_SEALING);
	if (file < 0 || pwrite(file, init_program, size, 0) != (ssize_t)size ||
	    (isolated->request.beside != 0 && fchmod(file, 0111) != 0) ||
	    fcntl(file, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) != 0)
		isolated_fail(isolated, errno, "cannot create the init of the sandbox");
	return file;
}

static void open_descriptors(struct monitor *monitor)
{
	int channel[2];
	sigset_t signals;
	sigfillset(&signals);
	sigprocmask(SIG_SETMASK, &signals, NULL);
	monitor->signals = signalfd(-1, &signals, SFD_CLOEXEC);
	if (monitor->signals < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) != 0 ||
	    pipe2(monitor->errors, O_CLOEXEC | O_NONBLOCK) != 0 || fcntl(channel[1], F_SETFD, 0) != 0)
		isolated_fail(monitor->isolated, errno, "cannot create a descriptor");
	monitor->channel = channel[0];
	monitor->theirs[INIT_CHANNEL] = channel[1];
	monitor->theirs[INIT_ORDER] = write_order(monitor->isolated);
	for (int i = INIT_STDIN; i <= INIT_STDERR; i++) {
		monitor->theirs[i] = dup(i);
		if (monitor->theirs[i] < 0)
			isolated_fail(monitor->isolated, errno, "cannot create a descriptor");
	}
}

/* Init has no right to do this. It sets the exact limits. */
static void raise_hard_limits(const struct isolated *isolated)
{
	for (int i = 0; i < ISOLATION_ULIMITS; i++) {
		const struct isolation_ulimit *wanted = &isolated->request.ulimits[i];
		struct rlimit limit;
		if (!wanted->set || getrlimit((__rlimit_resource_t)i, &limit) != 0 || limit.rlim_max >= wanted->hard)
			continue;
		if (setrlimit((__rlimit_resource_t)i, &(struct rlimit){limit.rlim_cur, wanted->hard}) != 0)
			isolated_fail(isolated, errno, "cannot raise one of the `ulimits` above the daemon's %llu%s",
			              (unsigned long long)limit.rlim_max,
			              geteuid() == 0 ? "" : " without a root daemon" ROOT_DAEMON_HINT);
	}
}

/* The task may have been started with other capabilities than the default. Its bounding set has them. */
static uint32_t capabilities_of(pid_t pid)
{
	char line[256];
	uint32_t capabilities = 0;
	snprintf(line, sizeof line, "/proc/%d/status", (int)pid);
	FILE *file = fopen(line, "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		if (strncmp(line, "CapBnd:", strlen("CapBnd:")) == 0)
			capabilities = (uint32_t)strtoull(line + strlen("CapBnd:"), NULL, 16);
	}
	if (file != NULL)
		fclose(file);
	return capabilities;
}

/* The child of this process is visible to the task before it has executed init, which no capability may let it read. */
static void confine_monitor(struct isolated *isolated)
{
	struct account own = isolated->account;
	if ((own.capabilities & 1U << CAP_SETUID) != 0) { /* init has to kill what has become another user */
		isolated->account.withheld = 1U << CAP_KILL;
		own.capabilities |= 1U << CAP_KILL | 1U << CAP_SETPCAP;
	}
	if (account_confine(&own) != 0 || capabilities_set(0, own.capabilities) != 0)
		isolated_fail(isolated, errno, "cannot drop privileges");
}

static int namespaces_of_task(const struct isolated *isolated)
{
	const struct isolation_request *request = &isolated->request;
	if (!request->sandbox)
		return CLONE_NEWNS | CLONE_NEWPID | (request->hiding == HIDING_ALL ? CLONE_NEWUSER : 0);
	return CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWIPC | (request->network ? CLONE_NEWNET : 0) |
	       (isolated->account.switches ? CLONE_NEWUTS | CLONE_NEWCGROUP : CLONE_NEWUSER);
}

static void join_sandbox(struct isolated *isolated)
{
	struct stat outside;
	struct stat inside;
	pid_t init = find_process_one(isolated->request.beside);
	int handle = init > 0 ? (int)syscall(SYS_pidfd_open, init, 0) : -1;
	if (handle < 0 || stat(".", &outside) != 0)
		isolated_fail(isolated, 0, "the task has just exited");
	uint32_t bounding = isolated->account.capabilities != 0 ? capabilities_of(init) : 0;
	if (bounding != 0 || !isolated->request.other_user) /* a task that is not root has none to go by */
		isolated->account.capabilities = bounding;
	if (setns(handle, namespaces_of_task(isolated)) != 0)
		isolated_fail(isolated, errno, "cannot enter the task's sandbox");
	close(handle);
	/* The process id may have been reused by a process outside this sandbox. */
	if ((isolated->request.sandbox && access(SANDBOX_MARK, F_OK) != 0) || stat(isolated->directory, &inside) != 0 ||
	    inside.st_dev != outside.st_dev || inside.st_ino != outside.st_ino)
		isolated_fail(isolated, 0, "the task has just exited");
	if (isolated->request.hiding != HIDING_PATHS)
		confine_monitor(isolated);
}

char *sandbox_mark(const struct isolated *isolated)
{
	char *first = isolated->plan.env[0];
	return first != NULL && strncmp(first, STRAY_MARK, strlen(STRAY_MARK)) == 0 ? first : NULL;
}

static bool creates_process_table(const struct isolated *isolated)
{
	return !isolated->request.sandbox && isolated->request.beside == 0;
}

/* The monitor's child does this in the place of bwrap. */
static void prepare_process_one(const struct monitor *monitor)
{
	if (!process_table_mount(monitor->pid))
		isolated_fail(monitor->isolated, errno, "cannot mount /proc");
	account_enter(monitor->isolated);
	hiding_warn_of_arguments(monitor->isolated);
}

static _Noreturn void execute(const struct monitor *monitor, int init)
{
	char *env[] = {sandbox_mark(monitor->isolated), NULL};
	sigset_t none;
	sigemptyset(&none);
	setsid();
	if (creates_process_table(monitor->isolated))
		prepare_process_one(monitor);
	ambient_capabilities_drop();
	/* In a task's sandbox, init cleans up when its channel closes, even if it was suspended. */
	prctl(PR_SET_PDEATHSIG, monitor->isolated->request.beside != 0 ? SIGCONT : SIGKILL);
	for (int i = 0; i <= STDERR_FILENO; i++)
		dup2(monitor->errors[i != STDIN_FILENO], i);
	if (monitor->bundle != NULL)
		keeper_run(monitor->isolated, monitor->bundle, monitor->theirs, init);
	sigprocmask(SIG_SETMASK, &none, NULL);
	execve(monitor->words.all[0], monitor->words.all, env);
	dprintf(STDERR_FILENO, "cannot execute %s: %s", monitor->words.all[0], strerror(errno));
	_exit(127);
}

static void start(struct monitor *monitor)
{
	struct isolated *isolated = monitor->isolated;
	char number[32];
	if (isolated->request.network && isolated->request.beside == 0)
		monitor->forwarder = network_start(isolated);
	raise_hard_limits(isolated);
	templates_mount_memory(isolated);
	host_choose_runtime(isolated);
	if (isolated->runtime != NULL)
		bundle_begin(isolated);
	if (isolated->request.beside != 0 && isolated->request.image.size != 0)
		first_environment_add(isolated);
	host_make_plan(isolated);
	if (isolated->request.beside != 0)
		join_sandbox(isolated);
	else if (creates_process_table(isolated))
		hiding_enter(isolated);
	else if (isolated->runtime != NULL)
		monitor->bundle = bundle_create(isolated);
	int init = open_init(isolated);
	if (isolated->request.beside != 0 || !isolated->request.sandbox)
		words_add(&monitor->words, text_format(&isolated->arena, "/proc/self/fd/%d", init), NULL);
	else if (isolated->runtime == NULL)
		bwrap_describe(isolated, init, &monitor->words);
	prctl(PR_SET_PDEATHSIG, SIGKILL); /* switching users has cleared it */
	if (isolated->request.template_files.count != 0)
		prctl(PR_SET_DUMPABLE, 1); /* and this, without which the daemon needs CAP_SYS_PTRACE for the files */
	if (getppid() != isolated->parent)
		_exit(1);
	open_descriptors(monitor);
	for (int i = 0; i < INIT_DESCRIPTORS; i++) {
		snprintf(number, sizeof number, "%d", monitor->theirs[i]);
		words_add(&monitor->words, number, NULL);
	}
	if ((monitor->bundle != NULL || creates_process_table(isolated)) && unshare(CLONE_NEWPID) != 0)
		isolated_fail(isolated, errno, "cannot create a PID namespace");
	monitor->pid = getpid();
	monitor->child = fork();
	if (monitor->child < 0)
		isolated_fail(isolated, errno, "cannot create a process");
	if (monitor->child == 0)
		execute(monitor, init);
	/* The command's pipes must end when the command closes them. */
	close_range(0, STDERR_FILENO, 0);
	if (isolated->request.image.size != 0 && isolated->request.is_task)
		first_environment_keep(isolated);
	close(init);
	for (int i = 0; i < INIT_DESCRIPTORS; i++)
		close(monitor->theirs[i]);
}

/* ---- Running ---- */

/* Warnings may come before the line with which the child has given up. */
static const char *last_error(const struct monitor *monitor)
{
	char *text = arena_alloc(&monitor->isolated->arena, ERRORS_SIZE + 1);
	ssize_t size = read(monitor->errors[0], text, ERRORS_SIZE);
	while (size > 0 && text[size - 1] == '\n')
		text[--size] = '\0';
	const char *newline = strrchr(text, '\n');
	return newline != NULL ? newline + 1 : text;
}

/* A runtime names the steps that have failed from the outermost to the innermost, so the end is kept. */
static _Noreturn void report_runtime_failure(struct isolated *isolated, const char *line)
{
	const char *message = strstr(line, "msg=\""); /* runc starts with the time and a level */
	message = message != NULL ? message + strlen("msg=") : line;
	size_t excess = strlen(message) > RUNTIME_MESSAGE_SIZE ? strlen(message) - RUNTIME_MESSAGE_SIZE : 0;
	isolated_fail(isolated, 0, "the OCI runtime has failed (see the option image-runtime): %s%s",
	              excess != 0 ? "..." : "", message + excess);
}

static _Noreturn void report_setup_failure(const struct monitor *monitor)
{
	waitpid(monitor->child, NULL, 0);
	const char *text = last_error(monitor);
	if (text[0] == '\0')
		isolated_fail(monitor->isolated, 0, "the sandbox was killed during its setup");
	if (monitor->bundle != NULL)
		report_runtime_failure(monitor->isolated, text);
	if (monitor->isolated->bwrap != NULL && bwrap_lacks(monitor->isolated->bwrap, "--bind-fd"))
		isolated_fail(monitor->isolated, 0, BWRAP_TOO_OLD);
	const char *restriction = namespaces_restriction();
	if (restriction != NULL && (strstr(text, "ermission") != NULL || strstr(text, "not permitted") != NULL))
		isolated_fail(monitor->isolated, 0, "%s (%s)", restriction, text);
	isolated_fail(monitor->isolated, 0, "%s", text);
}

static void await_start(const struct monitor *monitor)
{
	struct start_report report;
	ssize_t size = recv(monitor->channel, &report, sizeof report, 0);
	host_files_unlink(monitor->isolated);
	if (size != (ssize_t)sizeof report)
		report_setup_failure(monitor);
	if (report.failure != 0) {
		waitpid(monitor->child, NULL, 0);
		if (creates_process_table(monitor->isolated) && account_become(&monitor->isolated->account) == 0)
			hiding_explain(monitor->isolated, &report);
		_exit(write(monitor->isolated->report, &report, sizeof report) > 0 ? 127 : 126);
	}
	close(monitor->isolated->report);
}

/* If init has exited without sending a wait status, the command counts as killed. */
static int receive_status(int channel)
{
	int status;
	/* If init exits with a signal unread, the first call fails with ECONNRESET although the status is there. */
	ssize_t size = recv(channel, &status, sizeof status, MSG_DONTWAIT);
	if (size < 0)
		size = recv(channel, &status, sizeof status, MSG_DONTWAIT);
	close(channel);
	return size == (ssize_t)sizeof status ? status : W_EXITCODE(0, SIGKILL);
}

/* Returns false once the child has exited. */
static bool take_signal(const struct monitor *monitor)
{
	struct signalfd_siginfo info;
	siginfo_t child = {0};
	if (read(monitor->signals, &info, sizeof info) <= 0)
		return true;
	int number = (int)info.ssi_signo;
	if (number == SIGTERM && monitor->isolated->plan.stop_signal != 0)
		number = monitor->isolated->plan.stop_signal;
	if (monitor->isolated->request.is_task && (pid_t)info.ssi_pid == getppid())
		number |= INIT_SIGNAL_STOPS;
	if (info.ssi_signo != SIGCHLD)
		send(monitor->channel, &number, sizeof number, MSG_NOSIGNAL | MSG_DONTWAIT);
	return waitid(P_PID, (id_t)monitor->child, &child, WEXITED | WNOHANG | WNOWAIT) == 0 && child.si_pid == 0;
}

/* Returns the command's wait status. If bwrap, init or the forwarder was killed, the command counts as killed too. Closing the channel
 * ends an init that has outlived bwrap, which may not signal a process of another user. */
static int await_end(const struct monitor *monitor)
{
	struct pollfd ready[] = {{.fd = monitor->channel, .events = POLLIN},
	                         {.fd = monitor->signals, .events = POLLIN},
	                         {.fd = monitor->forwarder, .events = POLLIN}};
	int refresh_ms = monitor->isolated->request.allocation != 0 ? NETWORK_REFRESH_MS : REFRESH_MS;
	while (ready[0].revents == 0) {
		int count = poll(ready, 3, monitor->isolated->host_file_count != 0 ? refresh_ms : -1);
		host_files_refresh(monitor->isolated);
		if (count > 0 && ready[1].revents != 0 && !take_signal(monitor))
			break;
		if (count > 0 && ready[2].revents != 0 && !network_serve(monitor->forwarder))
			break;
	}
	return receive_status(monitor->channel);
}

void sandbox_run(struct isolated *isolated)
{
	struct monitor monitor = {.isolated = isolated, .words = {.arena = &isolated->arena}, .forwarder = -1};
	sigset_t fatal;
	prctl(PR_SET_NAME, "clusterd-mon");
	strays_mark_children(NULL); /* nothing outlives a sandbox */
	start(&monitor);
	await_start(&monitor);
	int status = await_end(&monitor);
	waitpid(monitor.child, NULL, 0);
	if (monitor.forwarder >= 0)
		network_finish(monitor.forwarder);
	if (WIFSIGNALED(status)) {
		prctl(PR_SET_DUMPABLE, 0); /* a core dump of the monitor would be misleading */
		sigemptyset(&fatal);
		sigaddset(&fatal, WTERMSIG(status));
		launch_reset_signals();
		kill(getpid(), WTERMSIG(status));
		sigprocmask(SIG_UNBLOCK, &fatal, NULL);
	}
	_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 127);
}
