#include "process/supervisor.h"

#include "process/cgroup.h"
#include "process/command_processes.h"
#include "process/descendants.h"
#include "process/inherited.h"
#include "sandbox/isolation.h"
#include "process/launch.h"
#include "process/order_file.h"
#include "process/rights.h"
#include "process/script_copy.h"
#include "process/strays.h"
#include "process/supervisor_internal.h"
#include "os/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CONTROL_BACKLOG 8
#define LAST_OUTPUT 64  /* chunks taken of each pipe when all is killed: more is of somebody who could not be */
#define RECORD_TRIES 60 /* a second apart, when the disk refuses */

#define TOKEN_VARIABLE "CLUSTERD_TOKEN="
#define TOKEN_SIZE_MIN 16 /* A shorter value is a placeholder, which could occur in any output. */
#define TOKEN_SIZE_MAX 255

enum { OUT, COMPLAINTS, OUTPUTS };

struct supervisor {
	struct order_file command;            /* closed when the command has started */
	const struct supervisor_order *order; /* its settings; NULL from then on */
	int stop_signal;
	bool stop_alone;
	bool has_image;
	msec stop_grace;
	int listener;
	int connection; /* to the daemon; −1: there is none now */
	bool adopted;   /* the connection is one that was made to `control` */
	int signals;    /* signalfd */
	int record;     /* exit.new */
	struct command_processes processes;
	msec since; /* it runs, on a clock that nobody sets */
	bool stopping;
	bool signalled; /* by a signal to this process, not by the daemon */
	bool killed;
	bool has_secrets; /* so this process is not reused */
	bool haunted; /* something below it could not be killed */
	int refused;  /* errno's value, when the machine could not give what the command takes to start */
	msec kill_at; /* MSEC_NEVER: not, or done */
	msec deadline; /* on CLOCK_BOOTTIME; 0: none */
	int deadline_timer; /* a timerfd, because the timeout of poll does not count the time in suspend; −1: none */
	char token[TOKEN_SIZE_MAX + 1]; /* of the command; empty: none */
	char script[SCRIPT_COPY_PATH_SIZE]; /* A personal task runs this copy. It is empty for other tasks. */
	struct output outputs[OUTPUTS];
	struct output times[OUTPUTS];
	int streams[3]; /* of an attached command, instead of `outputs` */
	bool attached;  /* so this process is not reused */
	char cgroup[CGROUP_PATH_SIZE]; /* "": none */
	struct supervised_exit exit;
};

int supervisor_group(const char *directory, char ret_name[SUPERVISOR_GROUP_SIZE])
{
	struct stat status;
	if (stat(directory, &status) != 0)
		return -1;
	snprintf(ret_name, SUPERVISOR_GROUP_SIZE, "a%llx-%llx", (unsigned long long)status.st_dev,
	         (unsigned long long)status.st_ino);
	return 0;
}

/* ---- The daemon ---- */

static void __attribute__((format(printf, 2, 3))) tell(const struct supervisor *supervisor, const char *format, ...)
{
	char text[SUPERVISOR_MESSAGE_SIZE];
	va_list args;
	va_start(args, format);
	int size = vsnprintf(text, sizeof text, format, args);
	va_end(args);
	if (size >= (int)sizeof text)
		size = (int)sizeof text - 1;
	if (supervisor->connection >= 0)
		send(supervisor->connection, text, (size_t)size, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* How an answer begins that nothing was started, by errno's value. */
static const char *no(int failure)
{
	return launch_error(failure) == ERR_BUSY ? SUPERVISOR_REFUSED : SUPERVISOR_FAILED;
}

static void refuse(const struct supervisor *supervisor, int failure)
{
	tell(supervisor, "%scannot create a process: %s", no(failure), strerror(failure));
}

static void tell_running(const struct supervisor *supervisor)
{
	tell(supervisor, SUPERVISOR_RUNNING " %d %" PRId64 " %" PRId64, (int)supervisor->processes.first_pid, supervisor->exit.started_ms,
	     monotonic_ms() - supervisor->since);
}

static void disconnect(struct supervisor *supervisor)
{
	if (supervisor->connection >= 0)
		close(supervisor->connection);
	supervisor->connection = -1;
}

static bool is_of_same_user(int connection)
{
	struct ucred peer;
	socklen_t size = sizeof peer;
	if (getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0)
		return false;
	return peer.uid == geteuid() || peer.uid == 0;
}

/* The newest counts: the one before is of a daemon that is gone, or is about to go. */
static void take_connection(struct supervisor *supervisor)
{
	int connection = accept4(supervisor->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (connection < 0)
		return;
	if (!is_of_same_user(connection)) {
		close(connection);
		return;
	}
	disconnect(supervisor);
	supervisor->connection = connection;
	supervisor->adopted = true;
	launch_resume_on_input(connection);
	tell_running(supervisor);
}

/* ---- Ending ---- */

static void end_all(struct supervisor *supervisor)
{
	supervisor->killed = true;
	supervisor->kill_at = MSEC_NEVER;
	cgroup_kill(supervisor->cgroup);
	supervisor->haunted = !command_processes_kill(&supervisor->processes);
	if (supervisor->haunted)
		snprintf(supervisor->exit.text, sizeof supervisor->exit.text,
		         "processes that it left behind could not be killed");
}

static void stop(struct supervisor *supervisor)
{
	if (supervisor->stopping)
		return;
	supervisor->stopping = true;
	supervisor->kill_at = monotonic_ms() + supervisor->stop_grace;
	command_processes_stop(&supervisor->processes, supervisor->stop_signal, supervisor->stop_alone);
}

/* The kernel drops a signal to process 1 unless that has a handler for it. */
static void end_grace(struct supervisor *supervisor)
{
	if (supervisor->has_image && supervisor->stop_grace > 0 && supervisor->processes.pid > 0 &&
	    isolation_runs_process_one(supervisor->processes.pid))
		snprintf(supervisor->exit.text, sizeof supervisor->exit.text,
		         "killed after stop_grace; if its program does not handle the stop signal, set `init = true`");
	end_all(supervisor);
}

static bool is_past_deadline(const struct supervisor *supervisor)
{
	return supervisor->deadline != 0 && clock_us(CLOCK_BOOTTIME) / 1000 >= supervisor->deadline;
}

static void set_deadline(struct supervisor *supervisor, msec deadline)
{
	const struct itimerspec when = {.it_value = {.tv_sec = deadline / 1000, .tv_nsec = deadline % 1000 * 1000000}};
	supervisor->deadline = deadline;
	timerfd_settime(supervisor->deadline_timer, TFD_TIMER_ABSTIME, &when, NULL);
}

static void extend(struct supervisor *supervisor, msec deadline)
{
	if (supervisor->deadline != 0 && deadline > supervisor->deadline && !is_past_deadline(supervisor))
		set_deadline(supervisor, deadline);
}

/* There is no grace period: the cluster is about to start a replacement. */
static void fence(struct supervisor *supervisor)
{
	end_all(supervisor);
	supervisor->deadline = 0;
	snprintf(supervisor->exit.text, sizeof supervisor->exit.text, EXIT_RECORD_FENCED);
}

/* One order. False: there is none. */
static bool take_order(struct supervisor *supervisor)
{
	char text[40];
	int file = -1;
	ssize_t size = supervisor->connection >= 0 ? rights_receive(supervisor->connection, text, sizeof text - 1, &file, 1) : -1;
	if (size < 0 && (errno == EINTR || errno == EAGAIN))
		return false;
	if (size <= 0) {
		disconnect(supervisor);
		return false;
	}
	text[size] = '\0';
	if (strncmp(text, SUPERVISOR_GRACE, strlen(SUPERVISOR_GRACE)) == 0) {
		supervisor->stop_grace = strtoll(text + strlen(SUPERVISOR_GRACE), NULL, 10);
		if (supervisor->kill_at != MSEC_NEVER)
			supervisor->kill_at = monotonic_ms() + supervisor->stop_grace;
	} else if (strcmp(text, SUPERVISOR_STOP) == 0)
		stop(supervisor);
	else if (strcmp(text, SUPERVISOR_KILL) == 0)
		end_all(supervisor);
	else if (strncmp(text, SUPERVISOR_EXTEND, strlen(SUPERVISOR_EXTEND)) == 0)
		extend(supervisor, strtoll(text + strlen(SUPERVISOR_EXTEND), NULL, 10));
	else if (strcmp(text, SUPERVISOR_MASK) == 0)
		tell(supervisor, SUPERVISOR_MASKED "%u", outputs_mask_file(supervisor->outputs, OUTPUTS, file, supervisor->token));
	if (file >= 0)
		close(file);
	return true;
}

static void take_signals(struct supervisor *supervisor)
{
	struct signalfd_siginfo info;
	while (read(supervisor->signals, &info, sizeof info) == (ssize_t)sizeof info) {
		if (info.ssi_signo == SIGCHLD)
			continue;
		supervisor->signalled |= !supervisor->stopping;
		stop(supervisor);
	}
}

/* ---- While it runs ---- */

enum { SIGNALS, CONNECTION, LISTENER, DEADLINE, PIPES, WATCHED = PIPES + OUTPUTS };

static int time_left(const struct supervisor *supervisor)
{
	if (supervisor->kill_at == MSEC_NEVER)
		return -1;
	msec left = supervisor->kill_at - monotonic_ms();
	return left <= 0 ? 0 : left < 3600000 ? (int)left : 3600000;
}

static int poll_timeout(const struct supervisor *supervisor)
{
	int left = time_left(supervisor);
	int look = command_processes_timeout(&supervisor->processes);
	return look >= 0 && (left < 0 || look < left) ? look : left;
}

static void watch_over(struct supervisor *supervisor)
{
	struct command_processes *processes = &supervisor->processes;
	while (command_processes_remain(processes)) {
		struct pollfd ready[WATCHED] = {
			[SIGNALS] = {.fd = supervisor->signals, .events = POLLIN},
			[CONNECTION] = {.fd = supervisor->connection, .events = POLLIN},
			[LISTENER] = {.fd = supervisor->listener, .events = POLLIN},
			[DEADLINE] = {.fd = supervisor->deadline != 0 ? supervisor->deadline_timer : -1, .events = POLLIN},
		};
		for (int i = 0; i < OUTPUTS; i++)
			ready[PIPES + i] = (struct pollfd){.fd = supervisor->outputs[i].pipe, .events = POLLIN};
		if (poll(ready, WATCHED, poll_timeout(supervisor)) < 0)
			continue;
		if (ready[SIGNALS].revents != 0)
			take_signals(supervisor);
		const char *notice =
			ready[SIGNALS].revents != 0 || processes->pid == 0 ? command_processes_update(processes) : NULL;
		if (notice != NULL)
			output_keep(&supervisor->outputs[COMPLAINTS], notice, strlen(notice));
		if (command_processes_remain(processes) && is_past_deadline(supervisor))
			fence(supervisor);
		for (int i = 0; i < OUTPUTS; i++) {
			if (ready[PIPES + i].revents != 0)
				output_take(&supervisor->outputs[i]);
		}
		if (ready[CONNECTION].revents != 0)
			take_order(supervisor);
		if (ready[LISTENER].revents != 0)
			take_connection(supervisor);
		if (time_left(supervisor) == 0)
			end_grace(supervisor);
	}
	end_all(supervisor);
	supervisor->exit.code = WIFEXITED(processes->status) ? WEXITSTATUS(processes->status) : -1;
	supervisor->exit.signal = WIFSIGNALED(processes->status) ? WTERMSIG(processes->status) : 0;
	command_processes_finish(processes);
	for (int i = 0; i < OUTPUTS; i++) {
		for (int chunks = 0; chunks < LAST_OUTPUT && output_take(&supervisor->outputs[i]); chunks++)
			;
		output_end(&supervisor->outputs[i]);
	}
}

/* ---- Starting ---- */

/* Takes the name `control` for good. 0, or an errno's value; EEXIST: there is, or was, another one. */
static int take_control(struct supervisor *supervisor)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	snprintf(address.sun_path, sizeof address.sun_path, SUPERVISOR_CONTROL ".%d", (int)getpid());
	supervisor->listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	unlink(address.sun_path);
	mode_t mask = umask(0177);
	bool done = supervisor->listener >= 0 &&
	            bind(supervisor->listener, (struct sockaddr *)&address, sizeof address) == 0 &&
	            listen(supervisor->listener, CONTROL_BACKLOG) == 0;
	int failure = done ? 0 : errno;
	umask(mask);
	if (done)
		launch_resume_on_input(supervisor->listener);
	/* Under its name it is listened to at once, so that who is refused there knows that nobody is left. */
	if (done && renameat2(AT_FDCWD, address.sun_path, AT_FDCWD, SUPERVISOR_CONTROL, RENAME_NOREPLACE) != 0) {
		failure = errno;
		if (failure == EINVAL) /* a file system that does not know how */
			failure = link(address.sun_path, SUPERVISOR_CONTROL) == 0 ? 0 : errno;
		unlink(address.sun_path);
	}
	return failure;
}

static void set_limits(struct supervisor *supervisor, struct launch *launch)
{
	const struct supervisor_order *order = supervisor->order;
	char name[SUPERVISOR_GROUP_SIZE];
	if (supervisor_group(".", name) == 0 && cgroup_create_named(name, supervisor->cgroup) == 0)
		launch->cgroup_entrance = cgroup_entrance(supervisor->cgroup);
	cgroup_limit(supervisor->cgroup, &order->limits);
	if (order->limits.cpu_limit != 0 &&
	    (supervisor->cgroup[0] == '\0' || !cgroup_read(supervisor->cgroup, "cpu.max", name, sizeof name)))
		dprintf(launch->standard[STDERR_FILENO],
		        "clusterd: CPU time is not limited, because the node lacks the cpu controller of cgroup v2\n");
}

static void not_started(struct supervisor *supervisor, int failure, const char *text)
{
	supervisor->refused = launch_error(failure) == ERR_BUSY ? failure : 0;
	supervisor->exit.not_started = true;
	supervisor->exit.failure = failure;
	supervisor->exit.started_ms = 0;
	snprintf(supervisor->exit.text, sizeof supervisor->exit.text, "%s", text);
}

/* The role `read` can read the output, and must not find the command's token there. */
static void note_token(struct supervisor *supervisor, char *const *env)
{
	supervisor->token[0] = '\0';
	for (; *env != NULL; env++) {
		if (strncmp(*env, TOKEN_VARIABLE, strlen(TOKEN_VARIABLE)) == 0 &&
		    strlen(*env) >= strlen(TOKEN_VARIABLE) + TOKEN_SIZE_MIN)
			snprintf(supervisor->token, sizeof supervisor->token, "%.*s", TOKEN_SIZE_MAX,
			         *env + strlen(TOKEN_VARIABLE));
	}
}

static void start_command(struct supervisor *supervisor)
{
	const struct supervisor_order *order = supervisor->order;
	struct launch launch = {.argv = supervisor->command.argv,
	                        .env = supervisor->command.env,
	                        .directory = "work",
	                        .cgroup_entrance = -1,
	                        .isolation = supervisor->command.isolation};
	char text[sizeof supervisor->exit.text];
	int failure = 0;
	launch.terminal = order->terminal;
	launch.expendable = order->expendable;
	if (order->attached) {
		memcpy(launch.standard, supervisor->streams, sizeof launch.standard);
	} else {
		launch.standard[0] = -1; /* /dev/null, as the starter has it */
		bool has_input = supervisor->command.input.size != 0 || supervisor->command.stdin_path != NULL;
		if (has_input && (launch.standard[0] = order_file_input(&supervisor->command)) < 0) {
			not_started(supervisor, errno, "could not be executed: cannot create its standard input");
			return;
		}
		launch.standard[1] = output_open(&supervisor->outputs[OUT], &supervisor->times[OUT], false, order);
		launch.standard[2] = output_open(&supervisor->outputs[COMPLAINTS], &supervisor->times[COMPLAINTS], true, order);
		launch.standard[1] = output_redirect(launch.standard[1], supervisor->command.stdout_path);
	}
	if (launch.standard[1] < 0 || launch.standard[2] < 0) {
		failure = errno;
		snprintf(text, sizeof text, "could not be executed: cannot create output pipes: %s", strerror(failure));
		not_started(supervisor, failure, text);
		return;
	}
	note_token(supervisor, launch.env);
	if (order->secret_count > 0)
		setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
	if (!order->attached && (order->secret_count > 0 || supervisor->token[0] != '\0')) {
		outputs_mask(supervisor->outputs, OUTPUTS, launch.env + supervisor->command.envc - order->secret_count,
		             order->secret_count, supervisor->token);
	}
	set_limits(supervisor, &launch);
	supervisor->exit.started_ms = wall_ms();
	supervisor->since = monotonic_ms();
	strays_mark_children(supervisor->command.directory);
	pid_t pid = launch_start(&launch, &failure);
	strays_mark_children(NULL);
	if (launch.standard[0] >= 0)
		close(launch.standard[0]);
	bool awaits_writers = failure == 0 && supervisor->command.outputs.size != 0 &&
	                      (launch.isolation == NULL || !launch.isolation->sandbox);
	if (!awaits_writers)
		close(launch.standard[1]);
	close(launch.standard[2]);
	if (launch.cgroup_entrance >= 0)
		close(launch.cgroup_entrance);
	if (failure == 0) {
		command_processes_init(&supervisor->processes, pid, pid, pid);
		if (order->is_batch && (launch.isolation == NULL || !launch.isolation->sandbox)) /* or else its init does that */
			command_processes_await(&supervisor->processes, AWAITS_READERS);
		if (awaits_writers)
			command_processes_await_writers(&supervisor->processes, launch.directory,
			                                supervisor->command.outputs, launch.standard[1]);
		return;
	}
	launch_describe_start(text, sizeof text, &launch, pid, failure);
	not_started(supervisor, failure, text);
	if (pid > 0)
		waitpid(pid, NULL, 0);
}

/* They are the first message. Returns false if the daemon has gone, or could not send them. */
static bool take_streams(struct supervisor *supervisor)
{
	char text[sizeof SUPERVISOR_STREAMS];
	while (poll(&(struct pollfd){.fd = supervisor->connection, .events = POLLIN}, 1, -1) < 0 && errno == EINTR)
		continue;
	return rights_receive(supervisor->connection, text, sizeof text, supervisor->streams, 3) > 0 &&
	       supervisor->streams[STDERR_FILENO] >= 0;
}

static void run(struct supervisor *supervisor)
{
	if (supervisor->order->attached && !take_streams(supervisor)) {
		not_started(supervisor, 0, "could not be executed: cannot connect it to its client");
		return;
	}
	if (supervisor->order->deadline != 0) {
		supervisor->deadline_timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
		if (supervisor->deadline_timer < 0) {
			not_started(supervisor, errno, "could not be executed: cannot create a timer");
			return;
		}
		set_deadline(supervisor, supervisor->order->deadline);
	}
	while (take_order(supervisor))
		; /* those that came before it was started */
	if (is_past_deadline(supervisor)) {
		not_started(supervisor, 0, EXIT_RECORD_FENCED);
		return;
	}
	if (supervisor->stopping || supervisor->killed) {
		not_started(supervisor, 0, "stopped before it started");
		return;
	}
	start_command(supervisor);
	order_file_close(&supervisor->command);
	supervisor->order = NULL;
	if (supervisor->exit.not_started)
		return;
	tell_running(supervisor);
	watch_over(supervisor);
}

/* The record is what others go by: it must not be missing because the disk refuses for a while. Where the directory was removed nobody
 * will look for it. */
static void write_record(struct supervisor *supervisor)
{
	const struct timespec moment = {.tv_sec = 1};
	supervisor->exit.ended_ms = wall_ms();
	supervisor->exit.usage = descendants_take_usage();
	supervisor->exit.out_of_memory = cgroup_was_out_of_memory(supervisor->cgroup);
	for (int i = 0; i < OUTPUTS; i++)
		supervisor->exit.dropped += supervisor->outputs[i].dropped;
	for (int i = 0; i < RECORD_TRIES && exit_record_write(AT_FDCWD, supervisor->record, &supervisor->exit) != 0 &&
	                errno != ENOENT;
	     i++)
		nanosleep(&moment, NULL);
}

/* The daemon is gone, and then all that runs is told to end: so a machine is shut down. The command has not ended of its own, and without a
 * record it is lost, as after a power cut. */
static bool ends_with_the_machine(const struct supervisor *supervisor)
{
	return supervisor->signalled && supervisor->connection < 0;
}

/* ---- The process ---- */

/* What it is to be known by in a list of processes: the end of the directory's path. */
static void show_directory(char *room, const char *directory)
{
	size_t size = strlen(directory);
	size_t shown = size < SUPERVISOR_ROOM_SIZE ? size : SUPERVISOR_ROOM_SIZE;
	memset(room, 0, SUPERVISOR_ROOM_SIZE);
	memcpy(room, directory + size - shown, shown);
}

/* Whether it is the one supervisor of this directory, with all that it needs; else the daemon is told why not. */
static bool begin(struct supervisor *supervisor, const char *directory)
{
	if (chdir(directory) != 0) {
		tell(supervisor, "%scannot use %.200s: %s", no(errno), directory, strerror(errno));
		return false;
	}
	int failure = take_control(supervisor);
	if (failure == EEXIST) {
		tell(supervisor, SUPERVISOR_TAKEN);
		return false;
	}
	if (failure != 0) {
		tell(supervisor, "%scannot create %.200s/" SUPERVISOR_CONTROL ": %s", no(failure), directory, strerror(failure));
		return false;
	}
	supervisor->record = exit_record_prepare(AT_FDCWD);
	if (supervisor->record >= 0 && supervisor->signals >= 0)
		return true;
	tell(supervisor, "%scannot write in %.200s: %s", no(errno), directory, strerror(errno));
	unlink(SUPERVISOR_CONTROL);
	return false;
}

static void close_files(struct supervisor *supervisor)
{
	close(supervisor->record);
	close(supervisor->listener);
	if (supervisor->deadline_timer >= 0)
		close(supervisor->deadline_timer);
	for (int i = 0; i < OUTPUTS; i++) {
		if (supervisor->outputs[i].pipe >= 0)
			close(supervisor->outputs[i].pipe);
		if (supervisor->outputs[i].file >= 0)
			close(supervisor->outputs[i].file);
		if (supervisor->outputs[i].times != NULL && supervisor->times[i].file >= 0)
			close(supervisor->times[i].file);
	}
}

/* One order, from its beginning to its record. False: this process is of no use for another one. */
static bool carry_out(struct supervisor *supervisor, int order_file, char *room)
{
	if (!order_file_open(order_file, &supervisor->command)) {
		refuse(supervisor, ENOMEM);
		return false;
	}
	const struct supervisor_order *order = supervisor->command.settings;
	supervisor->order = order;
	supervisor->has_secrets = order->secret_count > 0;
	supervisor->attached = order->attached;
	supervisor->stop_signal = order->stop_signal;
	supervisor->stop_alone = order->stop_alone;
	supervisor->has_image = supervisor->command.isolation != NULL && supervisor->command.isolation->image.size != 0;
	supervisor->stop_grace = order->stop_grace;
	supervisor->exit.code = -1;
	const char *directory = supervisor->command.directory;
	show_directory(room, directory);
	if (!begin(supervisor, directory))
		return false;
	if (supervisor->command.isolation != NULL && supervisor->command.isolation->person.has_script)
		snprintf(supervisor->script, sizeof supervisor->script, "%s", supervisor->command.argv[0]);
	run(supervisor);
	script_copy_remove(supervisor->script);
	/* The daemon that has sent the order begins anew; one that has come since goes by the record. */
	bool refused = supervisor->refused != 0 && supervisor->connection >= 0 && !supervisor->adopted;
	if (refused)
		refuse(supervisor, supervisor->refused);
	else if (!ends_with_the_machine(supervisor))
		write_record(supervisor);
	bool is_free = !refused && !supervisor->stopping && !supervisor->haunted && !supervisor->adopted && !supervisor->has_secrets &&
	               !supervisor->attached;
	if (!is_free)
		disconnect(supervisor);
	close_files(supervisor);
	is_free = cgroup_remove_patiently(supervisor->cgroup) && is_free;
	order_file_close(&supervisor->command);
	return is_free && supervisor->connection >= 0;
}

/* Whether it is told to end; that children have, it knows. */
static bool has_signal(const struct supervisor *supervisor)
{
	struct signalfd_siginfo info;
	while (read(supervisor->signals, &info, sizeof info) == (ssize_t)sizeof info) {
		if (info.ssi_signo != SIGCHLD)
			return true;
	}
	return false;
}

/* The next order. −1: none will come, or this process is told to end. */
static int wait_for_order(const struct supervisor *supervisor, char *room)
{
	struct pollfd ready[] = {{.fd = supervisor->connection, .events = POLLIN},
	                         {.fd = supervisor->signals, .events = POLLIN}};
	char text[16];
	int order = -1;
	memset(room, 0, SUPERVISOR_ROOM_SIZE);
	if (chdir("/") != 0)
		return -1;
	tell(supervisor, SUPERVISOR_FREE);
	while (order < 0) {
		if (poll(ready, sizeof ready / sizeof *ready, -1) < 0)
			continue;
		if (has_signal(supervisor))
			return -1;
		if (ready[0].revents == 0)
			continue;
		ssize_t size = rights_receive(supervisor->connection, text, sizeof text, &order, 1);
		/* A stop may come behind the end of what it was meant for; an order without its descriptor is for another supervisor. */
		if (size <= 0 || (order < 0 && strncmp(text, SUPERVISOR_NEXT, strlen(SUPERVISOR_NEXT)) == 0))
			return -1;
	}
	return order;
}

static _Noreturn void supervise(int order_file, int connection, char *room)
{
	struct supervisor supervisor = {.connection = connection};
	struct inherited inherited;
	launch_reset_signals();
	prctl(PR_SET_NAME, "clusterd-super");
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	setsid();
	int signals = launch_open_signals();
	launch_resume_on_input(connection);
	inherited_read(&inherited);
	do {
		supervisor = (struct supervisor){.connection = connection,
		                                 .signals = signals,
		                                 .listener = -1,
		                                 .deadline_timer = -1,
		                                 .kill_at = MSEC_NEVER,
		                                 .outputs = {{.pipe = -1, .file = -1}, {.pipe = -1, .file = -1}}};
		if (!carry_out(&supervisor, order_file, room) || inherited_changed(&inherited))
			break;
		order_file = wait_for_order(&supervisor, room);
	} while (order_file >= 0);
	_exit(0);
}

void supervisor_fork(int order, int connection, char *room)
{
	pid_t pid = fork();
	if (pid == 0) {
		close(STARTER_SOCKET);
		supervise(order, connection, room);
	}
	if (pid < 0)
		refuse(&(struct supervisor){.connection = connection}, errno);
}
