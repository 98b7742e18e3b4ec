#include "guard.h"

#include "command.h"
#include "os/clock.h"
#include "process/command_processes.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define END_ALL SIGRTMAX /* none that a command sends to its group */
/* guard_stop_service sends these signals. Their value is the rest of the grace, in milliseconds. */
#define STOP_AND_AWAIT (SIGRTMAX - 1)
#define STOP_AND_LEAVE (SIGRTMAX - 2)
#define ORPHANS_MS 10000 /* Nobody but the guard waits for what a stopped command has left, so a long grace does not apply. */
#define LOOK_MS 100

/* A stop has two stages. The second is for the processes that the first signal has not reached. */
struct stop {
	msec rest_at; /* The second stage is due at this time, which is MSEC_NEVER if none is pending. */
	msec ends_at; /* A service's grace ends at this time. */
	bool leaves_rest;
	bool signals_outsiders;
	bool has_signalled; /* The outsiders have had their SIGTERM. */
};

int guard_exit_code(int status)
{
	return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNAL + WTERMSIG(status);
}

void guard_exec(const char *const *argv, int refused_code)
{
	static const int changed[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGPIPE, SIGTSTP, SIGTTIN, SIGTTOU};
	sigset_t none;
	for (size_t i = 0; i < sizeof changed / sizeof changed[0]; i++)
		signal(changed[i], SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	execvp(argv[0], (char *const *)(uintptr_t)argv);
	int failure = errno;
	fprintf(stderr, "clusterctl: cannot run %s: %s\n", argv[0], strerror(failure));
	_exit(failure == ENOENT ? GUARD_NOT_FOUND : refused_code);
}

/* Dies with the guard, whatever becomes of that. */
static pid_t start_command(guard_become *become, const void *context)
{
	pid_t guard = getpid();
	pid_t command = fork();
	if (command != 0)
		return command;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() == guard)
		become(context);
	_exit(EXIT_SIGNAL + SIGKILL);
}

/* false: neither the command nor the parent has it. */
static bool take_terminal(void)
{
	pid_t front = tcgetpgrp(STDIN_FILENO);
	return front == getpgrp() || (front == getpgid(getppid()) && tcsetpgrp(STDIN_FILENO, getpgrp()) == 0);
}

/* Who holds a lock holds up others: Ctrl-Z stops nothing, and who is stopped for asking the terminal gets it. */
static void go_on(int number)
{
	if (number == SIGTSTP || ((number == SIGTTIN || number == SIGTTOU) && take_terminal()))
		kill(0, SIGCONT);
}

/* The signal by which a child has stopped itself, as pagers do behind their own handler; 0: none has. */
static int stopped_child(void)
{
	siginfo_t stopped = {0};
	return waitid(P_ALL, 0, &stopped, WSTOPPED | WNOHANG) == 0 ? stopped.si_status : 0;
}

/* SIGCONT follows, because a process may have been stopped when it asked for the terminal. */
static bool send_stop(struct command_processes *command, int number, enum command_recipients recipients)
{
	bool sent = command_processes_signal(command, number, recipients);
	command_processes_signal(command, SIGCONT, recipients);
	return sent;
}

static void stop_service(struct command_processes *command, struct stop *stop, int requests, msec left)
{
	stop->ends_at = monotonic_ms() + left;
	stop->rest_at = stop->ends_at - left / 5;
	command_processes_find_servers(command, requests);
	close(requests);
	command_processes_await(command, AWAITS_SESSION);
	send_stop(command, SIGTERM, TO_COMMAND);
}

/* Helpers get most of the grace while the command or a server may still write to them. Afterwards they get half of
 * what is left to end by themselves, and the other half to handle the signal. */
static void check_service(struct command_processes *command, struct stop *stop)
{
	bool is_serving = command_processes_stop_servers(command);
	msec now = monotonic_ms();
	if (!is_serving)
		stop->rest_at = msec_earlier(stop->rest_at, now + msec_earlier((stop->ends_at - now) / 2, ORPHANS_MS));
	if (now < stop->rest_at)
		return;
	stop->rest_at = MSEC_NEVER;
	if (send_stop(command, SIGTERM, TO_REST))
		print_error("sent SIGTERM to the command's other processes, which have not ended by themselves");
	if (stop->leaves_rest)
		command_processes_await(command, AWAITS_NOTHING);
}

/* The recipients of the signal get the chance to stop their own children first. */
static void check_outsiders(struct command_processes *command, struct stop *stop, const struct guard_options *options)
{
	char names[COMMAND_NAMES_SIZE];
	if (monotonic_ms() < stop->rest_at && (stop->has_signalled || command_processes_groups_remain(command)))
		return;
	stop->rest_at = MSEC_NEVER;
	if (stop->signals_outsiders && !stop->has_signalled) {
		stop->has_signalled = true;
		send_stop(command, SIGTERM, TO_OUTSIDERS);
		if (options->names_rest)
			stop->rest_at = monotonic_ms() + options->grace;
	} else if (command_processes_name_outsiders(command, names)) {
		print_error("still waiting for processes in other process groups, which go on or have not had the signal: %s",
		            names);
	}
}

static void take_stop_signal(struct command_processes *command, struct stop *stop, const siginfo_t *info,
                             const struct guard_options *options)
{
	if (options->requests == 0)
		command_processes_await(command, AWAITS_ALL);
	if (options->requests == 0 && !stop->signals_outsiders) {
		stop->rest_at = monotonic_ms() + options->grace / 2;
		stop->signals_outsiders = info->si_pid == getppid();
	}
	/* After TO_REST, the guard gets its own signal, which all others have had. */
	if (info->si_pid != getpid())
		send_stop(command, info->si_signo, TO_JOINED_GROUP);
}

static int look_timeout(const struct command_processes *command, const struct stop *stop)
{
	if (stop->rest_at == MSEC_NEVER)
		return command_processes_timeout(command);
	msec left = stop->rest_at - monotonic_ms();
	return left > 0 ? (int)msec_earlier(left, LOOK_MS) : 0;
}

/* All signals are blocked: those to the group are the command's, and none stops the guard. */
static void watch_over(struct command_processes *command, const struct guard_options *options)
{
	const int numbers[] = {SIGCHLD, SIGTERM, SIGINT,  SIGHUP,         SIGTSTP,
	                       SIGTTIN, SIGTTOU, END_ALL, STOP_AND_AWAIT, STOP_AND_LEAVE};
	sigset_t awaited;
	siginfo_t info;
	struct stop stop = {.rest_at = MSEC_NEVER};
	sigemptyset(&awaited);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
		sigaddset(&awaited, numbers[i]);
	if (options->requests != 0)
		command_processes_await(command, AWAITS_ALL);
	while (command_processes_remain(command)) {
		int timeout = look_timeout(command, &stop);
		const struct timespec limit = {.tv_nsec = timeout * 1000000L};
		int number = sigtimedwait(&awaited, &info, timeout >= 0 ? &limit : NULL);
		if (number == END_ALL) {
			command_processes_kill(command);
			return;
		}
		if (number == STOP_AND_AWAIT || number == STOP_AND_LEAVE) {
			stop.leaves_rest = number == STOP_AND_LEAVE;
			stop_service(command, &stop, options->requests, info.si_value.sival_int);
		}
		if (number == SIGTERM || number == SIGINT || number == SIGHUP)
			take_stop_signal(command, &stop, &info, options);
		go_on(number == SIGCHLD ? stopped_child() : number);
		command_processes_update(command);
		if (stop.rest_at == MSEC_NEVER || !command_processes_remain(command))
			continue;
		if (options->requests != 0)
			check_service(command, &stop);
		else
			check_outsiders(command, &stop, options);
	}
}

static void be_guard(pid_t parent, guard_become *become, const void *context, struct guard_options options)
{
	struct command_processes command;
	setpgid(0, 0);
	if (options.in_front)
		tcsetpgrp(STDIN_FILENO, getpid());
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	prctl(PR_SET_PDEATHSIG, END_ALL);
	if (getppid() != parent)
		_exit(EXIT_SIGNAL + SIGKILL);
	pid_t pid = start_command(become, context);
	if (pid < 0)
		_exit(126); /* as shells say that something cannot be executed */
	int last_kept = STDERR_FILENO;
	if (options.requests > last_kept)
		options.requests = dup2(options.requests, ++last_kept);
	close_range((unsigned)last_kept + 1, ~0u, 0); /* The guard must not keep its parent's connections open. */
	command_processes_init(&command, pid, getpid(), getsid(0));
	watch_over(&command, &options);
	if (command.pid != 0)
		_exit(EXIT_SIGNAL + SIGKILL);
	_exit(WIFSIGNALED(command.status) && options.killed_code != 0 ? options.killed_code : guard_exit_code(command.status));
}

pid_t guard_start(guard_become *become, const void *context, struct guard_options options)
{
	sigset_t all;
	sigset_t before;
	pid_t parent = getpid();
	int started[2];
	if (pipe2(started, O_CLOEXEC) != 0)
		return -1;
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before); /* the guard has the parent's handlers: they never run there */
	pid_t guard = fork();
	if (guard == 0)
		be_guard(parent, become, context, options);
	int failure = errno;
	if (guard > 0)
		setpgid(guard, guard); /* whoever is first */
	/* A signal to the group would miss a command that does not exist yet. The guard closes the pipe after its fork. */
	close(started[1]);
	while (read(started[0], &(char){0}, 1) > 0)
		continue;
	close(started[0]);
	sigprocmask(SIG_SETMASK, &before, NULL);
	errno = failure;
	return guard;
}

void guard_signal(pid_t guard, int number)
{
	kill(-guard, number);
	kill(-guard, SIGCONT);
}

void guard_stop_service(pid_t guard, msec left, bool awaits_rest)
{
	sigqueue(guard, awaits_rest ? STOP_AND_AWAIT : STOP_AND_LEAVE, (union sigval){.sival_int = (int)left});
	kill(-guard, SIGCONT);
}

void guard_kill(pid_t guard)
{
	kill(guard, END_ALL);
}
