/* This is the runner process (runner.h). It takes an order, starts the command, watches it, and reports its end.
 *
 * A new process costs more than a small command, so a runner stays for the next order. It does so only if the command has
 * ended unasked, left no process behind, had no secrets and changed nothing that the next one would inherit. Namespaces, the
 * user and the working directory are set in the command's own process, so the runner keeps none of them. */
#include "process/runner_internal.h"

#include "os/clock.h"
#include "process/descendants.h"
#include "process/inherited.h"
#include "process/launch.h"
#include "process/rights.h"
#include "process/strays.h"
#include "sandbox/process_table.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr msec POLL_MAX_MS = 3600000;

/* A process is at most one runner. */
static struct {
	int connection;  /* This leads to the daemon, or is -1. */
	bool is_adopted; /* The connection has come through a task's control socket. */
	int signals;
	int home;   /* This is the daemon's working directory, to which the runner returns after a task. */
	char *room; /* This is the last word of the command line. */
	/* A task has a cgroup of its own, which a later daemon can find. Other commands share one that is named after the
	 * runner, because creating a cgroup costs more than a small command. */
	char cgroup[CGROUP_PATH_SIZE];
	int cgroup_entrance;
	bool has_shared_cgroup;
} self = {.cgroup_entrance = -1};

static void close_file(int *file)
{
	if (*file >= 0)
		close(*file);
	*file = -1;
}

/* ---- Messages to the daemon ---- */

[[gnu::format(printf, 1, 2)]] static void tell(const char *format, ...)
{
	char text[80];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	send(self.connection, text, strlen(text), MSG_NOSIGNAL);
}

static void tell_running(const struct runner_command *command)
{
	tell(SUPERVISOR_RUNNING " %d %" PRId64 " %" PRId64, (int)command->processes.first_pid, command->exit.started_ms,
	     monotonic_ms() - command->since);
}

static void report(enum runner_news news, const struct runner_exit *how)
{
	struct runner_report message = {news, getpid(), self.has_shared_cgroup && self.cgroup[0] != '\0', {}};
	if (how != nullptr)
		message.exit = *how;
	if (!self.is_adopted)
		send(self.connection, &message, sizeof message, MSG_NOSIGNAL);
}

/* ---- Cgroups ---- */

static bool remove_cgroup()
{
	const bool was_shared = self.has_shared_cgroup;
	close_file(&self.cgroup_entrance);
	bool is_removed = cgroup_remove_patiently(self.cgroup);
	self.cgroup[0] = '\0';
	self.has_shared_cgroup = false;
	if (was_shared)
		report(RUNNER_IS_ALIVE, nullptr);
	return is_removed;
}

static int open_shared_cgroup()
{
	if (self.has_shared_cgroup)
		return self.cgroup_entrance;
	self.has_shared_cgroup = true;
	if (cgroup_create(getpid(), self.cgroup) == 0) {
		self.cgroup_entrance = cgroup_entrance(self.cgroup);
		report(RUNNER_IS_ALIVE, nullptr);
	}
	return self.cgroup_entrance;
}

static int open_task_cgroup(const struct runner_command *command)
{
	char name[SUPERVISOR_GROUP_SIZE];
	if (supervisor_group(".", name) == 0 && cgroup_create_named(name, self.cgroup) == 0)
		self.cgroup_entrance = cgroup_entrance(self.cgroup);
	cgroup_limit(self.cgroup, &command->settings.limits);
	if (command->settings.limits.cpu_limit != 0 &&
	    (self.cgroup[0] == '\0' || !cgroup_read(self.cgroup, "cpu.max", name, sizeof name)))
		dprintf(command->streams[STDERR_FILENO],
		        "clusterd: CPU time is not limited, because the node lacks the cpu controller of cgroup v2\n");
	return self.cgroup_entrance;
}

/* ---- Ending a command ---- */

static void set_text(struct runner_command *command, const char *text)
{
	snprintf(command->exit.text, sizeof command->exit.text, "%s", text);
}

static void kill_all(struct runner_command *command)
{
	struct command_processes *processes = &command->processes;
	command->is_last = true;
	command->kill_at = MSEC_NEVER;
	if (command->enters_sandbox)
		command_processes_signal(processes, SIGKILL, TO_COMMAND);
	bool is_gone = command->enters_sandbox && command_processes_wait(processes, DESCENDANTS_PATIENCE_MS);
	cgroup_kill(self.cgroup);
	if (!command->enters_sandbox)
		is_gone = command_processes_kill(processes);
	if (!is_gone)
		set_text(command, "processes that it left behind could not be killed");
}

/* The stop of a task goes on without the daemon. For any other command, the daemon keeps the time. */
static void stop(struct runner_command *command)
{
	const struct runner_settings *settings = &command->settings;
	if (!settings->is_task) {
		command_processes_signal(&command->processes, SIGTERM, TO_GROUPS);
	} else if (!command->is_stopping) {
		command->kill_at = monotonic_ms() + settings->stop_grace;
		command_processes_stop(&command->processes, settings->stop_signal, settings->stop_alone);
	}
	command->is_stopping = command->is_last = true;
}

/* The kernel drops a signal to process 1 unless that has a handler for it. */
static void end_grace(struct runner_command *command)
{
	if (command->has_image && command->settings.stop_grace > 0 && command->processes.pid > 0 &&
	    isolation_runs_process_one(command->processes.pid))
		set_text(command,
		         "killed after stop_grace; if its program does not handle the stop signal, set `init = true`");
	kill_all(command);
}

static bool is_past_deadline(const struct runner_command *command)
{
	return command->settings.deadline != 0 && clock_us(CLOCK_BOOTTIME) / 1000 >= command->settings.deadline;
}

static void set_deadline(struct runner_command *command, msec deadline)
{
	const struct itimerspec when = {.it_value = {.tv_sec = deadline / 1000, .tv_nsec = deadline % 1000 * 1000000}};
	command->settings.deadline = deadline;
	timerfd_settime(command->deadline_timer, TFD_TIMER_ABSTIME, &when, nullptr);
}

/* There is no grace period, because the cluster is about to start a replacement. */
static void fence(struct runner_command *command)
{
	kill_all(command);
	set_deadline(command, 0);
	set_text(command, EXIT_RECORD_FENCED);
	command->exit.lost = true;
}

/* ---- Watching a command ---- */

static bool read_number(const char *text, const char *word, msec *ret_number)
{
	bool matches = strncmp(text, word, strlen(word)) == 0;
	if (matches)
		*ret_number = strtoll(text + strlen(word), nullptr, 10);
	return matches;
}

static void obey(struct runner_command *command, const char *text, int file)
{
	struct runner_settings *settings = &command->settings;
	msec deadline;
	if (strcmp(text, SUPERVISOR_STOP) == 0) {
		stop(command);
	} else if (strcmp(text, SUPERVISOR_KILL) == 0) {
		kill_all(command);
		command->is_stopping = true;
	} else if (strcmp(text, SUPERVISOR_MASK) == 0) {
		command->is_last = true;
		tell(SUPERVISOR_MASKED "%u", outputs_mask_file(command->outputs, RUNNER_OUTPUTS, file, command->token));
	} else if (read_number(text, SUPERVISOR_GRACE, &settings->stop_grace)) {
		if (command->kill_at != MSEC_NEVER)
			command->kill_at = monotonic_ms() + settings->stop_grace;
	} else if (read_number(text, SUPERVISOR_EXTEND, &deadline) && settings->deadline != 0 &&
	           deadline > settings->deadline && !is_past_deadline(command)) {
		set_deadline(command, deadline);
	}
}

/* Returns 1 after a message, 0 if none is waiting, and -1 if the daemon is gone. */
static int take_message(struct runner_command *command)
{
	char text[40];
	int file;
	ssize_t size = rights_receive(self.connection, text, sizeof text - 1, &file, 1);
	if (size < 0 && (errno == EINTR || errno == EAGAIN))
		return 0;
	if (size > 0) {
		text[size] = '\0';
		obey(command, text, file);
		close_file(&file);
		return 1;
	}
	command->is_last = true;
	if (command->settings.is_task) {
		close_file(&self.connection);
		close_file(&self.home);
	}
	return -1;
}

/* The newest daemon counts, because the one before it is gone or about to go. */
static void take_connection(struct runner_command *command)
{
	int connection = runner_task_accept(command);
	if (connection < 0)
		return;
	close_file(&self.connection);
	self.connection = connection;
	self.is_adopted = command->is_last = true;
	launch_resume_on_input(connection);
	tell_running(command);
}

/* Takes all pending signals, and returns whether one of them asks the command to end. */
static bool take_signals()
{
	struct signalfd_siginfo all[4]; /* launch_open_signals blocks this many. */
	ssize_t size = read(self.signals, all, sizeof all);
	for (ssize_t i = 0; i < size / (ssize_t)sizeof *all; i++) {
		if (all[i].ssi_signo != SIGCHLD)
			return true;
	}
	return false;
}

static int poll_timeout(const struct runner_command *command)
{
	int look = command_processes_timeout(&command->processes);
	if (command->kill_at == MSEC_NEVER)
		return look;
	msec left = msec_earlier(command->kill_at - monotonic_ms(), look >= 0 ? look : POLL_MAX_MS);
	return left > 0 ? (int)left : 0;
}

static void update_processes(struct runner_command *command)
{
	const char *notice = command_processes_update(&command->processes);
	if (notice != nullptr && !command->settings.attached)
		output_keep(&command->outputs[RUNNER_STDERR], notice, strlen(notice));
	else if (notice != nullptr && command->streams[STDERR_FILENO] >= 0)
		dprintf(command->streams[STDERR_FILENO], "%s", notice);
}

/* Returns when the command has ended, or when the daemon has gone and the command is not a task. */
static void watch(struct runner_command *command)
{
	enum { SIGNALS, CONNECTION, LISTENER, DEADLINE, PIPES, WATCHED = PIPES + RUNNER_OUTPUTS };
	while (command_processes_remain(&command->processes)) {
		struct pollfd ready[WATCHED] = {
			[SIGNALS] = {.fd = self.signals, .events = POLLIN},
			[CONNECTION] = {.fd = self.connection, .events = POLLIN},
			[LISTENER] = {.fd = command->listener, .events = POLLIN},
			[DEADLINE] = {.fd = command->deadline_timer, .events = POLLIN},
		};
		for (int i = 0; i < RUNNER_OUTPUTS; i++)
			ready[PIPES + i] = (struct pollfd){.fd = command->outputs[i].pipe, .events = POLLIN};
		if (poll(ready, WATCHED, poll_timeout(command)) < 0)
			continue;
		if (ready[SIGNALS].revents != 0 && take_signals()) {
			command->is_signalled |= !command->is_stopping;
			stop(command);
		}
		if (ready[SIGNALS].revents != 0 || command->processes.pid == 0)
			update_processes(command);
		if (command_processes_remain(&command->processes) && is_past_deadline(command))
			fence(command);
		for (int i = 0; i < RUNNER_OUTPUTS; i++) {
			if (ready[PIPES + i].revents != 0)
				output_take(&command->outputs[i]);
		}
		if (ready[CONNECTION].revents != 0 && take_message(command) < 0 && !command->settings.is_task)
			return;
		if (ready[LISTENER].revents != 0)
			take_connection(command);
		if (command->kill_at != MSEC_NEVER && monotonic_ms() >= command->kill_at)
			end_grace(command);
	}
}

/* ---- Starting a command ---- */

bool runner_not_started(struct runner_command *command, int failure, const char *format, ...)
{
	struct runner_exit *how = &command->exit;
	char text[240];
	va_list args;
	va_start(args, format);
	vsnprintf(text, sizeof text, format, args);
	va_end(args);
	*how = (struct runner_exit){
		.code = -1, .not_started = true, .failure = failure, .refused = launch_error(failure) == ERR_BUSY};
	snprintf(how->text, sizeof how->text, "could not be executed: %s: %s", text, strerror(failure));
	command->is_last = true;
	return false;
}

static bool not_started_because(struct runner_command *command, int failure, const char *text)
{
	runner_not_started(command, failure, "%s", "");
	set_text(command, text);
	return false;
}

/* A task does not start if the daemon has stopped it meanwhile, or if its deadline has passed. */
static bool may_task_start(struct runner_command *command)
{
	if (command->settings.deadline != 0) {
		if ((command->deadline_timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)) < 0)
			return runner_not_started(command, errno, "cannot create a timer");
		set_deadline(command, command->settings.deadline);
	}
	while (take_message(command) > 0)
		continue;
	if (is_past_deadline(command)) {
		not_started_because(command, 0, EXIT_RECORD_FENCED);
		command->exit.lost = true;
		return false;
	}
	return !command->is_stopping || not_started_because(command, 0, "stopped before it started");
}

/* A command that gets no standard input has the runner's, which is /dev/null. */
static bool open_streams(struct runner_command *command)
{
	const struct order_file *order = &command->order;
	int *streams = command->streams;
	errno = EMFILE; /* The kernel drops the descriptors of a message that do not fit. */
	if (!command->settings.attached)
		runner_task_open_logs(command);
	if (streams[STDERR_FILENO] < 0 ||
	    (streams[STDOUT_FILENO] = output_redirect(streams[STDOUT_FILENO], order->stdout_path)) < 0)
		return runner_not_started(command, errno, "cannot open its output");
	if (order->input.size == 0 && order->stdin_path == nullptr)
		return true;
	close_file(&streams[STDIN_FILENO]);
	streams[STDIN_FILENO] = order_file_input(order);
	return streams[STDIN_FILENO] >= 0 || runner_not_started(command, errno, "cannot open its standard input");
}

/* The pipes must end with the command and its processes, so the runner keeps only those that the wait for writers needs. */
static void begin_watching(struct runner_command *command, const struct launch *launch, pid_t pid)
{
	/* An init waits in the place of the runner. */
	const bool has_init = launch->isolation != nullptr && isolation_has_init(launch->isolation);
	command_processes_init(&command->processes, pid, pid, pid);
	if (command->settings.is_batch && !has_init)
		command_processes_await(&command->processes, AWAITS_READERS);
	const bool awaits_writers = command->order.outputs.size != 0 && !has_init;
	if (awaits_writers) {
		command_processes_await_writers(&command->processes,
		                                launch->directory != nullptr ? launch->directory : "",
		                                command->order.outputs, command->streams[STDOUT_FILENO]);
		command->streams[STDOUT_FILENO] = -1;
	}
	close_file(&command->streams[STDIN_FILENO]);
	close_file(&command->streams[STDOUT_FILENO]);
	if (!awaits_writers || !command->settings.attached)
		close_file(&command->streams[STDERR_FILENO]);
}

static void ignore_end(void *, pid_t, int)
{
}

static bool start(struct runner_command *command)
{
	const struct order_file *order = &command->order;
	const struct runner_settings *settings = &command->settings;
	struct launch launch = {.argv = order->argv,
	                        .env = order->env,
	                        .directory = order->directory[0] != '\0' ? order->directory : nullptr,
	                        .cgroup_entrance = -1,
	                        .terminal = settings->terminal,
	                        .expendable = settings->expendable,
	                        .isolation = order->isolation};
	int failure = 0;
	memcpy(launch.standard, command->streams, sizeof launch.standard);
	if (settings->has_secrets)
		setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
	if (settings->is_task) {
		launch.directory = "work";
		launch.cgroup_entrance = open_task_cgroup(command);
		strays_mark_children(order->directory);
	} else if (!settings->without_group) {
		launch.cgroup_entrance = open_shared_cgroup();
	}
	command->exit.started_ms = wall_ms();
	command->since = monotonic_ms();
	pid_t pid = launch_start(&launch, &failure);
	if (settings->is_task)
		strays_mark_children(nullptr);
	if (failure == 0) {
		begin_watching(command, &launch, pid);
		return true;
	}
	char text[sizeof command->exit.text];
	launch_describe_start(text, sizeof text, &launch, pid, failure);
	if (pid > 0)
		waitpid(pid, nullptr, 0);
	not_started_because(command, failure, text);
	command->is_last = settings->has_secrets || command->exit.refused;
	if (!descendants_reap(ignore_end, nullptr)) { /* A sandbox that fails may already have helpers. */
		command->is_last = true;
		cgroup_kill(self.cgroup);
		descendants_end(ignore_end, nullptr);
	}
	return false;
}

/* ---- One order ---- */

static void run(struct runner_command *command)
{
	struct command_processes *processes = &command->processes;
	const bool is_task = command->settings.is_task;
	const bool has_started = (!is_task || may_task_start(command)) && open_streams(command) && start(command);
	order_file_close(&command->order);
	if (has_started) {
		if (is_task)
			tell_running(command);
		watch(command);
		if (processes->has_children)
			kill_all(command);
		else if (is_task) /* The commands of `exec` join the task's cgroup. */
			cgroup_kill(self.cgroup);
	}
	if (has_started && processes->pid == 0) {
		command->exit.code = WIFEXITED(processes->status) ? WEXITSTATUS(processes->status) : -1;
		command->exit.signal = WIFSIGNALED(processes->status) ? WTERMSIG(processes->status) : 0;
	}
	command_processes_finish(processes);
	for (int i = 0; i <= STDERR_FILENO; i++)
		close_file(&command->streams[i]);
	command->exit.ended_ms = wall_ms();
	command->exit.usage = descendants_take_usage();
}

/* Returns false if the daemon has to find out from the directory what has happened. */
static bool run_task(struct runner_command *command)
{
	const struct order_file *order = &command->order;
	const size_t size = strlen(order->directory);
	const size_t shown = size < SUPERVISOR_ROOM_SIZE ? size : SUPERVISOR_ROOM_SIZE;
	memcpy(self.room, order->directory + size - shown, shown);
	remove_cgroup();
	if (!runner_task_claim(command))
		return command->exit.not_started;
	if (order->isolation != nullptr && order->isolation->person.has_script)
		snprintf(command->script, sizeof command->script, "%s", order->argv[0]);
	run(command);
	runner_task_end_logs(command);
	script_copy_remove(command->script);
	command->exit.out_of_memory = cgroup_was_out_of_memory(self.cgroup);
	/* After a refusal, the daemon that has sent the order tries again. If the daemon has gone and then the runner gets a
	 * signal, the machine is shutting down. The task has no record then, so it is lost, as after a power failure. */
	bool is_told = self.connection >= 0 && command->exit.refused;
	if (!is_told && (self.connection >= 0 || !command->is_signalled))
		is_told = runner_task_write_record(command);
	close_file(&command->record);
	close_file(&command->listener);
	close_file(&command->deadline_timer);
	memset(self.room, 0, SUPERVISOR_ROOM_SIZE);
	command->is_last |= !remove_cgroup() || fchdir(self.home) != 0;
	return is_told;
}

/* A stop may arrive after the end of the command that it was meant for. Returns false if no order will come. */
static bool wait_for_order(int ret_descriptors[4])
{
	for (;;) {
		char text[sizeof RUNNER_RUN] = "";
		poll(&(struct pollfd){.fd = self.connection, .events = POLLIN}, 1, -1);
		ssize_t size = rights_receive(self.connection, text, sizeof text - 1, ret_descriptors, 4);
		if (strcmp(text, RUNNER_RUN) == 0)
			return true;
		if (size == 0 || (size < 0 && errno != EINTR && errno != EAGAIN) || ret_descriptors[0] >= 0)
			return false;
	}
}

/* Returns false if the runner has nothing to report. */
static bool carry_out(struct runner_command *command, const int descriptors[4])
{
	*command = (struct runner_command){.streams = {descriptors[1], descriptors[2], descriptors[3]},
	                                   .exit.code = -1,
	                                   .kill_at = MSEC_NEVER,
	                                   .deadline_timer = -1,
	                                   .listener = -1,
	                                   .record = -1,
	                                   .outputs = {{.pipe = -1, .file = -1}, {.pipe = -1, .file = -1}}};
	take_signals(); /* Those that came while the runner was idle are not meant for this command. */
	if (descriptors[0] < 0 || self.signals < 0)
		runner_not_started(command, EMFILE, "a new descriptor");
	else if (!order_file_open(descriptors[0], &command->order))
		runner_not_started(command, ENOMEM, "a new process");
	if (command->exit.not_started)
		return true;
	const struct isolation_request *isolation = command->order.isolation;
	command->settings = *command->order.settings;
	command->is_last = command->settings.has_secrets;
	command->enters_sandbox = isolation_enters_sandbox(isolation);
	command->has_image = isolation != nullptr && isolation->image.size != 0;
	prctl(PR_SET_NAME, command->settings.is_task ? "clusterd-super" : "clusterd-shim");
	if (command->settings.is_task)
		return run_task(command);
	run(command);
	return true;
}

void runner_serve(int connection, char *room)
{
	static struct runner_command command;
	struct inherited inherited;
	int descriptors[4];
	self.connection = connection;
	self.room = room;
	report(RUNNER_IS_ALIVE, nullptr);
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	setsid();
	self.signals = launch_open_signals();
	if ((self.home = open(".", O_PATH | O_CLOEXEC)) < 0)
		self.home = open("/", O_PATH | O_CLOEXEC);
	launch_resume_on_input(connection);
	inherited_read(&inherited);
	while (wait_for_order(descriptors) && carry_out(&command, descriptors)) {
		if (command.is_last || inherited_changed(&inherited)) {
			remove_cgroup();
			report(RUNNER_EXITS, &command.exit);
			break;
		}
		report(RUNNER_IS_FREE, &command.exit);
	}
	remove_cgroup();
	_exit(0);
}
