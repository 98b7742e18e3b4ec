#include "guard.h"

#include "command.h"
#include "os/clock.h"
#include "process/command_processes.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define END_ALL SIGRTMAX /* none that a command sends to its group */
#define ORDER (SIGRTMAX - 1) /* Its value is an enum guard_order. */
#define ORPHANS_MS 10000 /* Nobody but the guard waits for what a stopped command has left, so a long grace does not apply. */

struct stop {
	bool has_signalled_rest;
	msec rest_at; /* 0: the command has not ended yet */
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

static void stop_rest(struct command_processes *command, struct stop *stop)
{
	if (!stop->has_signalled_rest && send_stop(command, SIGTERM, TO_REST))
		print_error("sent SIGTERM to the command's other processes, which have not ended by themselves");
	stop->has_signalled_rest = true;
}

static void check_orphans(struct command_processes *command, struct stop *stop)
{
	if (command->pid != 0 || command->awaited != AWAITS_SESSION)
		return;
	if (stop->rest_at == 0)
		stop->rest_at = monotonic_ms() + ORPHANS_MS;
	else if (monotonic_ms() >= stop->rest_at)
		stop_rest(command, stop);
}

static void obey(struct command_processes *command, struct stop *stop, enum guard_order order)
{
	if (order == GUARD_STOP_COMMAND) {
		command_processes_await(command, AWAITS_SESSION);
		send_stop(command, SIGTERM, TO_COMMAND);
	} else if (order == GUARD_LEAVE_REST) {
		command_processes_await(command, AWAITS_NOTHING);
	} else {
		stop_rest(command, stop);
	}
}

/* All signals are blocked: those to the group are the command's, and none stops the guard. */
static void watch_over(struct command_processes *command, bool stops_in_steps)
{
	static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGTSTP, SIGTTIN, SIGTTOU};
	sigset_t awaited;
	siginfo_t info;
	struct stop stop = {0};
	sigemptyset(&awaited);
	sigaddset(&awaited, END_ALL);
	sigaddset(&awaited, ORDER);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
		sigaddset(&awaited, numbers[i]);
	if (stops_in_steps)
		command_processes_await(command, AWAITS_ALL);
	while (command_processes_remain(command)) {
		int timeout = command_processes_timeout(command);
		const struct timespec limit = {.tv_nsec = timeout * 1000000L};
		int number = sigtimedwait(&awaited, &info, timeout >= 0 ? &limit : NULL);
		if (number == END_ALL) {
			command_processes_kill(command);
			return;
		}
		if (number == ORDER)
			obey(command, &stop, (enum guard_order)info.si_value.sival_int);
		if (number == SIGTERM || number == SIGINT || number == SIGHUP) {
			if (!stops_in_steps)
				command_processes_await(command, AWAITS_ALL);
			/* After TO_REST, the guard gets its own signal, which all others have had. */
			if (info.si_pid != getpid())
				send_stop(command, number, TO_JOINED_GROUP);
		}
		go_on(number == SIGCHLD ? stopped_child() : number);
		command_processes_update(command);
		check_orphans(command, &stop);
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
	close_range(STDERR_FILENO + 1, ~0u, 0); /* connections are the parent's */
	command_processes_init(&command, pid, getpid(), getsid(0));
	watch_over(&command, options.stops_in_steps);
	if (command.pid != 0)
		_exit(EXIT_SIGNAL + SIGKILL);
	_exit(WIFSIGNALED(command.status) && options.killed_code != 0 ? options.killed_code : guard_exit_code(command.status));
}

pid_t guard_start(guard_become *become, const void *context, struct guard_options options)
{
	sigset_t all;
	sigset_t before;
	pid_t parent = getpid();
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before); /* the guard has the parent's handlers: they never run there */
	pid_t guard = fork();
	if (guard == 0)
		be_guard(parent, become, context, options);
	int failure = errno;
	if (guard > 0)
		setpgid(guard, guard); /* whoever is first */
	sigprocmask(SIG_SETMASK, &before, NULL);
	errno = failure;
	return guard;
}

void guard_signal(pid_t guard, int number)
{
	kill(-guard, number);
	kill(-guard, SIGCONT);
}

void guard_order(pid_t guard, enum guard_order order)
{
	sigqueue(guard, ORDER, (union sigval){.sival_int = (int)order});
	kill(-guard, SIGCONT);
}

void guard_kill(pid_t guard)
{
	kill(guard, END_ALL);
}
