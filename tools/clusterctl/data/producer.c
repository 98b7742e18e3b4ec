/* Starts, collects and stops the command of a publisher or a service; see producer.h. */
#include "producer.h"

#include "guard.h"

#include "base/duration.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define GRACE_DEFAULT 5000
#define GRACE_MAX 86400000
#define HELPERS_LEAST_MS 1250

struct launch {
	const char *const *command;
	int input;
	int output;
	int refused_code;
};

bool producer_read_grace(struct producer *producer, const struct arguments *arguments)
{
	const char *word = flag_value(arguments, "--grace");
	producer->grace = GRACE_DEFAULT;
	if (word != NULL && producer->command == NULL)
		print_error("--grace needs a command after \"--\"");
	else if (word != NULL && (duration_parse(slice_of(word), &producer->grace) != 0 || producer->grace > GRACE_MAX))
		print_error("--grace must be a duration of at most 1d, such as 30s, not \"%s\"", word);
	else
		return true;
	return false;
}

static void become(const void *context)
{
	const struct launch *launch = context;
	dup2(launch->input, STDIN_FILENO);
	dup2(launch->output, STDOUT_FILENO);
	guard_exec(launch->command, launch->refused_code);
}

static void close_if_open(int descriptor)
{
	int failure = errno;
	if (descriptor >= 0)
		close(descriptor);
	errno = failure;
}

static struct guard_options options_of(const struct producer *producer, int requests)
{
	if (!producer->takes_requests)
		return (struct guard_options){.grace = producer->grace};
	return (struct guard_options){.killed_code = EXIT_FAILED, .requests = requests};
}

bool producer_start(struct producer *producer)
{
	int in[2] = {-1, -1}, out[2] = {-1, -1};
	pid_t guard = -1;
	signal(SIGCHLD, SIG_DFL); /* If our parent ignores it, the exit code would be lost. */
	signal(SIGTTOU, SIG_IGN); /* The command gets the terminal if it reads from it. */
	if (pipe2(out, O_CLOEXEC) == 0 && (!producer->takes_requests || pipe2(in, O_CLOEXEC) == 0)) {
		struct launch launch = {producer->command, producer->given_input, out[1], GUARD_NOT_EXECUTABLE};
		if (producer->takes_requests)
			launch = (struct launch){producer->command, in[0], out[1], GUARD_NOT_FOUND};
		guard = guard_start(become, &launch, options_of(producer, in[1]));
	}
	producer->watch = guard > 0 ? (int)syscall(SYS_pidfd_open, guard, 0) : -1;
	close_if_open(in[0]);
	close_if_open(out[1]);
	if (producer->watch < 0) {
		close_if_open(in[1]);
		close_if_open(out[0]);
		return false;
	}
	if (producer->takes_requests)
		fcntl(in[1], F_SETFL, O_NONBLOCK);
	producer->guard = guard;
	producer->input = in[1];
	producer->output = out[0];
	return true;
}

void producer_signal(const struct producer *producer)
{
	if (producer->watch >= 0)
		guard_signal(producer->guard, SIGTERM);
}

void producer_kill(const struct producer *producer)
{
	if (producer->watch >= 0)
		guard_kill(producer->guard);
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

void producer_collect(struct producer *producer)
{
	producer->exit_code = reap(producer);
	if (producer->exit_code != 0)
		kill(-producer->guard, SIGTERM);
}

void producer_read_rest(const struct producer *producer, struct buffer *rest)
{
	int unread = 0;
	ioctl(producer->output, FIONREAD, &unread);
	ssize_t got = unread > 0 ? read(producer->output, buffer_reserve(rest, (size_t)unread), (size_t)unread) : 0;
	if (got > 0)
		rest->size += (size_t)got;
}

static bool ends_within(const struct producer *producer, msec limit)
{
	return poll(&(struct pollfd){producer->watch, POLLIN, 0}, 1, (int)limit) == 1;
}

void producer_finish(struct producer *producer)
{
	if (producer->guard == 0)
		return;
	if (producer->watch >= 0) {
		producer_signal(producer);
		if (!ends_within(producer, producer->grace))
			producer_kill(producer);
		reap(producer);
	}
	close(producer->output);
	producer->guard = 0;
}

int producer_finish_service(struct producer *producer, msec left, bool awaits_rest)
{
	/* Slow requests may have used up the grace, and a helper that is signalled at once loses its data. */
	msec least = msec_earlier(producer->grace, HELPERS_LEAST_MS);
	close(producer->input);
	close(producer->output); /* Nobody reads the command's output any more, so it must not block on that. */
	guard_stop_service(producer->guard, left > least ? left : least, awaits_rest);
	int code = reap(producer);
	producer->guard = 0;
	return code;
}
