/* Starts, collects and stops the command that feeds a publisher; see producer.h. */
#include "producer.h"

#include "guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define GRACE_MS 5000

struct launch {
	const char *const *command;
	int output;
};

static void become(const void *context)
{
	const struct launch *launch = context;
	dup2(launch->output, STDOUT_FILENO);
	guard_exec(launch->command);
}

bool producer_start(struct producer *producer)
{
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return false;
	signal(SIGCHLD, SIG_DFL); /* If our parent ignores it, the exit code would be lost. */
	signal(SIGTTOU, SIG_IGN); /* The command gets the terminal if it reads from it. */
	pid_t guard = guard_start(become, &(struct launch){producer->command, ends[1]}, false);
	producer->watch = guard > 0 ? (int)syscall(SYS_pidfd_open, guard, 0) : -1;
	int failure = errno;
	close(ends[1]);
	if (producer->watch < 0) {
		close(ends[0]);
		errno = failure;
		return false;
	}
	producer->guard = guard;
	producer->output = ends[0];
	return true;
}

static int reap(struct producer *producer)
{
	int status = 0;
	if (tcgetpgrp(STDIN_FILENO) == producer->guard)
		tcsetpgrp(STDIN_FILENO, getpgrp());
	waitpid(producer->guard, &status, 0);
	close(producer->watch);
	producer->watch = -1;
	return guard_exit_code(status);
}

/* A background process of a failed command may keep the pipe open, so this does not wait for the end of the output. */
void producer_collect(struct producer *producer, struct buffer *rest)
{
	int unread = 0;
	producer->exit_code = reap(producer);
	if (producer->exit_code == 0)
		return;
	kill(-producer->guard, SIGTERM);
	ioctl(producer->output, FIONREAD, &unread);
	ssize_t got = unread > 0 ? read(producer->output, buffer_reserve(rest, (size_t)unread), (size_t)unread) : 0;
	if (got > 0)
		rest->size += (size_t)got;
}

void producer_finish(struct producer *producer)
{
	if (producer->guard == 0)
		return;
	if (producer->watch >= 0) {
		kill(-producer->guard, SIGTERM);
		kill(-producer->guard, SIGCONT);
		if (poll(&(struct pollfd){producer->watch, POLLIN, 0}, 1, GRACE_MS) != 1)
			guard_kill(producer->guard);
		reap(producer);
	}
	close(producer->output);
}
