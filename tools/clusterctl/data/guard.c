#include "guard.h"

#include "command.h"
#include "process/descendants.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define END_ALL SIGRTMAX /* none that a command sends to its group */

struct guard {
	pid_t command; /* 0: it has ended */
	int exit_code;
	int killed_code;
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

static void note_end(void *context, pid_t pid, int status)
{
	struct guard *guard = context;
	if (pid != guard->command)
		return;
	guard->command = 0;
	guard->exit_code = WIFSIGNALED(status) && guard->killed_code != 0 ? guard->killed_code : guard_exit_code(status);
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

/* All signals are blocked: those to the group are the command's, and none stops the guard. */
static void watch_over(struct guard *guard)
{
	static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGTSTP, SIGTTIN, SIGTTOU};
	sigset_t awaited;
	bool told = false;
	bool left = true; /* there is something below it */
	sigemptyset(&awaited);
	sigaddset(&awaited, END_ALL);
	for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
		sigaddset(&awaited, numbers[i]);
	while (guard->command != 0 || (told && left)) {
		int number = sigwaitinfo(&awaited, NULL);
		told = told || number == SIGTERM || number == SIGINT || number == SIGHUP;
		go_on(number == SIGCHLD ? stopped_child() : number);
		left = number == END_ALL ? !descendants_end(note_end, guard) : !descendants_reap(note_end, guard);
		if (number == END_ALL)
			return;
	}
}

static void be_guard(pid_t parent, guard_become *become, const void *context, bool in_front, int killed_code)
{
	struct guard guard = {.exit_code = EXIT_SIGNAL + SIGKILL, .killed_code = killed_code};
	setpgid(0, 0);
	if (in_front)
		tcsetpgrp(STDIN_FILENO, getpid());
	prctl(PR_SET_CHILD_SUBREAPER, 1);
	prctl(PR_SET_PDEATHSIG, END_ALL);
	if (getppid() != parent)
		_exit(guard.exit_code);
	guard.command = start_command(become, context);
	if (guard.command < 0)
		_exit(126); /* as shells say that something cannot be executed */
	close_range(STDERR_FILENO + 1, ~0u, 0); /* connections are the parent's */
	watch_over(&guard);
	_exit(guard.exit_code);
}

pid_t guard_start(guard_become *become, const void *context, bool in_front, int killed_code)
{
	sigset_t all;
	sigset_t before;
	pid_t parent = getpid();
	sigfillset(&all);
	sigprocmask(SIG_SETMASK, &all, &before); /* the guard has the parent's handlers: they never run there */
	pid_t guard = fork();
	if (guard == 0)
		be_guard(parent, become, context, in_front, killed_code);
	int failure = errno;
	if (guard > 0)
		setpgid(guard, guard); /* whoever is first */
	sigprocmask(SIG_SETMASK, &before, NULL);
	errno = failure;
	return guard;
}

void guard_kill(pid_t guard)
{
	kill(guard, END_ALL);
}
