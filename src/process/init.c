/* A minimal init; see init.h. It is a process of its own because the daemon waits for particular children and needs their exit
 * statuses, which a call of waitpid(-1) in the same process would take away. */
#include "process/init.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static bool running;

bool init_is_running(void)
{
	return running;
}

static _Noreturn void serve(pid_t child, const sigset_t *signals)
{
	for (;;) {
		int status;
		int number = sigwaitinfo(signals, NULL);
		if (number > 0 && number != SIGCHLD)
			kill(child, number);
		for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
			if (pid == child)
				_exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
		}
	}
}

int init_if_first_process(void)
{
	sigset_t signals;
	sigset_t before;
	if (getpid() != 1)
		return 0;
	running = true;
	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	sigprocmask(SIG_BLOCK, &signals, &before);
	pid_t child = fork();
	if (child > 0)
		serve(child, &signals);
	/* Otherwise Ctrl-C would arrive twice, from the terminal and from the parent, and a second signal skips the graceful shutdown. */
	if (child == 0)
		setsid();
	sigprocmask(SIG_SETMASK, &before, NULL);
	return child == 0 ? 0 : -1;
}
