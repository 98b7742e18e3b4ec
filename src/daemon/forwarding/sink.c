/* Delivers batches of log lines. A line in a pipe or a TCP socket counts as delivered only when the kernel's queue no longer
 * holds it, so a command that exits without reading, or a broken connection, loses nothing. */
#include "daemon/forwarding/sink.h"

#include "base/memory.h"
#include "net/address.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define UDP_PREFIX "udp://"
#define TCP_PREFIX "tcp://"
#define PREFIX_SIZE (sizeof UDP_PREFIX - 1)
#define PRIORITY "<14>" /* facility user, severity info */
#define WAITS_MAX 200   /* of one millisecond each, in one flush */
#define CONNECT_MS 1000
#define EXIT_MS 1000
#define SYSLOG_MESSAGE_MAX 8096 /* the default of rsyslog, which cuts a longer message */
#define SYSLOG_HEADER_MAX 64    /* without the host name, and with the newline */

enum sink_kind { SINK_INVALID, SINK_COMMAND, SINK_LOCAL, SINK_UDP, SINK_TCP };

struct log_sink {
	enum sink_kind kind;
	const char *target;
	char *host;     /* the node's name, as the header of a syslog message allows it */
	int descriptor; /* -1: closed */
	pid_t command;  /* 0: none runs */
	struct buffer batch;
	size_t written; /* bytes of the batch */
};

static enum sink_kind kind_of(const char *syslog)
{
	if (strncmp(syslog, UDP_PREFIX, PREFIX_SIZE) == 0)
		return SINK_UDP;
	if (strncmp(syslog, TCP_PREFIX, PREFIX_SIZE) == 0)
		return SINK_TCP;
	return syslog[0] == '/' ? SINK_LOCAL : SINK_INVALID;
}

int log_sink_check(const char *syslog, const char *command, struct error *error)
{
	if (syslog == NULL)
		return 0;
	if (command != NULL)
		return error_set(error, ERR_INVALID, "log-syslog and log-command cannot be used together");
	enum sink_kind kind = kind_of(syslog);
	if (kind == SINK_INVALID || (kind != SINK_LOCAL && address_check(syslog + PREFIX_SIZE, NULL) != 0))
		return error_set(error, ERR_INVALID,
		                 "log-syslog must be an absolute path, udp://HOST:PORT or tcp://HOST:PORT, not \"%s\"",
		                 syslog);
	return 0;
}

struct log_sink *log_sink_create(const char *syslog, const char *command, const char *node)
{
	struct log_sink *sink = mem_zero(sizeof *sink);
	sink->kind = command != NULL ? SINK_COMMAND : kind_of(syslog);
	sink->target = command != NULL ? command : syslog;
	sink->descriptor = -1;
	sink->host = mem_string(node);
	for (char *at = sink->host; *at != '\0'; at++) {
		if (*at <= ' ' || *at > '~')
			*at = '_';
	}
	return sink;
}

static int start_command(struct log_sink *sink, struct error *error)
{
	const char *const argv[] = {"sh", "-c", sink->target, NULL};
	posix_spawn_file_actions_t actions;
	posix_spawnattr_t attributes;
	sigset_t signals;
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return error_set(error, ERR_IO, "cannot create a pipe: %s", strerror(errno));
	posix_spawn_file_actions_init(&actions);
	posix_spawn_file_actions_adddup2(&actions, ends[0], STDIN_FILENO);
	posix_spawnattr_init(&attributes);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attributes, &signals);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
	int failure = posix_spawn(&sink->command, "/bin/sh", &actions, &attributes, (char *const *)(uintptr_t)argv,
	                          environ);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&actions);
	close(ends[0]);
	if (failure != 0) {
		close(ends[1]);
		sink->command = 0;
		return error_set(error, ERR_IO, "cannot start /bin/sh: %s", strerror(failure));
	}
	fcntl(ends[1], F_SETFL, O_NONBLOCK);
	sink->descriptor = ends[1];
	return 0;
}

/* Returns the command's exit code, as a shell reports it. It is reaped last, so that its group's id is not reused. */
static int end_command(struct log_sink *sink)
{
	siginfo_t exited = {0};
	int status = 0;
	for (int waited = 0; waited < EXIT_MS && exited.si_pid == 0; waited += 10) {
		poll(NULL, 0, 10);
		waitid(P_PID, (id_t)sink->command, &exited, WEXITED | WNOHANG | WNOWAIT);
	}
	kill(-sink->command, SIGKILL);
	waitpid(sink->command, &status, 0);
	sink->command = 0;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int socket_failure(int descriptor)
{
	int failure = 0;
	socklen_t size = sizeof failure;
	getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &failure, &size);
	return failure;
}

/* Returns 0 or errno's value. */
static int connect_to(struct log_sink *sink, const struct address *address)
{
	int type = sink->kind == SINK_TCP ? SOCK_STREAM : SOCK_DGRAM;
	int descriptor = socket(address->any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (descriptor < 0)
		return errno;
	int failure = connect(descriptor, &address->any, address->size) == 0 ? 0 : errno;
	if (failure == EINPROGRESS) {
		struct pollfd wait = {.fd = descriptor, .events = POLLOUT};
		failure = poll(&wait, 1, CONNECT_MS) == 1 ? socket_failure(descriptor) : ETIMEDOUT;
	}
	if (failure == 0 && sink->kind == SINK_TCP && address_is_own_echo(descriptor))
		failure = ECONNREFUSED;
	if (failure == 0)
		sink->descriptor = descriptor;
	else
		close(descriptor);
	return failure;
}

static int open_socket(struct log_sink *sink, struct error *error)
{
	struct address addresses[ADDRESS_CHOICES];
	struct address_file file = {.directory = -1};
	size_t count = 1;
	int failure = ENOENT;
	if ((sink->kind == SINK_LOCAL
	             ? address_of_file(sink->target, &file, addresses, error)
	             : address_resolve(sink->target + PREFIX_SIZE, false, addresses, &count, error)) != 0)
		return ERR_IO;
	for (size_t i = 0; i < count && failure != 0; i++)
		failure = connect_to(sink, &addresses[i]);
	if (file.directory >= 0)
		close(file.directory);
	return failure == 0 ? 0 : error_set(error, ERR_IO, "cannot connect to %s: %s", sink->target, strerror(failure));
}

void log_sink_destroy(struct log_sink *sink)
{
	if (sink->descriptor >= 0)
		close(sink->descriptor);
	if (sink->command != 0)
		end_command(sink);
	buffer_finish(&sink->batch);
	mem_free(sink->host);
	mem_free(sink);
}

/* A local syslog daemon adds the time and the host itself, and journald does not understand RFC 5424. */
void log_sink_add(struct log_sink *sink, const char *time, struct slice object)
{
	if (sink->kind == SINK_LOCAL)
		buffer_append_string(&sink->batch, PRIORITY "clusterd: ");
	else if (sink->kind != SINK_COMMAND)
		buffer_format(&sink->batch, PRIORITY "1 %s %s clusterd - - - ", time, sink->host);
	buffer_append_slice(&sink->batch, object);
	buffer_append_char(&sink->batch, '\n');
}

size_t log_sink_object_max(const struct log_sink *sink)
{
	return sink->kind == SINK_COMMAND ? SIZE_MAX : SYSLOG_MESSAGE_MAX - SYSLOG_HEADER_MAX - strlen(sink->host);
}

size_t log_sink_size(const struct log_sink *sink)
{
	return sink->batch.size;
}

static bool is_stream(const struct log_sink *sink)
{
	return sink->kind == SINK_COMMAND || sink->kind == SINK_TCP;
}

/* The bytes that were written, and that the receiver does not have yet. */
static size_t queued(const struct log_sink *sink)
{
	int bytes = 0;
	if (is_stream(sink))
		ioctl(sink->descriptor, sink->kind == SINK_COMMAND ? FIONREAD : SIOCOUTQ, &bytes);
	return (size_t)bytes;
}

/* Goes back to the first line that has not arrived in full. UDP does not say which one that is. */
static int fail(struct log_sink *sink, int failure, struct error *error)
{
	size_t lost = sink->kind == SINK_UDP ? sink->written : queued(sink);
	sink->written -= lost < sink->written ? lost : sink->written;
	while (sink->written > 0 && sink->batch.data[sink->written - 1] != '\n')
		sink->written--;
	close(sink->descriptor);
	sink->descriptor = -1;
	if (sink->kind == SINK_COMMAND)
		return error_set(error, ERR_IO, "log-command has ended with exit code %d", end_command(sink));
	return error_set(error, ERR_IO, "cannot send to %s: %s", sink->target, strerror(failure));
}

/* Writes what the descriptor takes now. Returns 0 or errno's value. */
static int write_some(struct log_sink *sink)
{
	while (sink->written < sink->batch.size) {
		const char *start = sink->batch.data + sink->written;
		size_t size = sink->batch.size - sink->written;
		if (!is_stream(sink))
			size = (size_t)((const char *)memchr(start, '\n', size) - start);
		ssize_t written = write(sink->descriptor, start, size);
		if (written < 0)
			return errno == EAGAIN || errno == EINTR ? 0 : errno;
		sink->written += (size_t)written + !is_stream(sink);
	}
	return sink->kind == SINK_UDP ? socket_failure(sink->descriptor) : 0;
}

int log_sink_flush(struct log_sink *sink, struct error *error)
{
	if (sink->batch.size == 0)
		return 0;
	if (sink->descriptor < 0 && (sink->kind == SINK_COMMAND ? start_command : open_socket)(sink, error) != 0)
		return ERR_IO;
	for (int waits = 0; waits < WAITS_MAX;) {
		/* A server that has closed the connection is noticed before anything is written to it. */
		struct pollfd wait = {.fd = sink->descriptor, .events = POLLRDHUP};
		int failure = poll(&wait, 1, 0) == 1 ? EPIPE : write_some(sink);
		bool all_written = sink->written == sink->batch.size;
		if (all_written && queued(sink) == 0 && (failure == 0 || is_stream(sink))) {
			buffer_finish(&sink->batch); /* an idle node keeps no memory for it */
			sink->written = 0;
			return 0;
		}
		if (failure != 0)
			return fail(sink, failure, error);
		wait.events |= all_written ? 0 : POLLOUT;
		waits += poll(&wait, 1, 1) != 1;
	}
	return error_set(error, ERR_BUSY, "the receiver does not read its input");
}
