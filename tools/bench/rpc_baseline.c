/* The baselines of rpc.sh, between two processes on loopback. Prints the duration in milliseconds.
 *
 *   clusterd-rpc-baseline echo CALLS IN_FLIGHT SIZE   an echo on libevent's buffered sockets, one write for each message
 *   clusterd-rpc-baseline copy CHUNKS                 a blocking TCP copy of 64 KiB chunks */
#include <err.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHUNK_SIZE 65536

static char chunk[CHUNK_SIZE];

struct echo {
	struct event_base *base;
	size_t size;
	long to_send;
	long to_receive;
};

static long now_ms(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static void connect_pair(int ret_sockets[2])
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr *generic = (struct sockaddr *)&address;
	socklen_t size = sizeof address;
	int listener = socket(AF_INET, SOCK_STREAM, 0);
	int on = 1;
	ret_sockets[0] = socket(AF_INET, SOCK_STREAM, 0);
	if (listener < 0 || ret_sockets[0] < 0 || bind(listener, generic, size) != 0 || listen(listener, 1) != 0 ||
	    getsockname(listener, generic, &size) != 0 || connect(ret_sockets[0], generic, size) != 0)
		err(1, "cannot connect on loopback");
	ret_sockets[1] = accept(listener, NULL, NULL);
	close(listener);
	for (int i = 0; i < 2; i++) {
		if (setsockopt(ret_sockets[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0)
			err(1, "cannot set TCP_NODELAY");
	}
}

/* Both sides answer each message with another, until they have sent their share. */
static void on_readable(struct bufferevent *connection, void *context)
{
	struct echo *echo = context;
	while (evbuffer_get_length(bufferevent_get_input(connection)) >= echo->size) {
		bufferevent_read(connection, chunk, echo->size);
		if (echo->to_send-- > 0)
			bufferevent_write(connection, chunk, echo->size);
		if (--echo->to_receive == 0)
			event_base_loopbreak(echo->base);
	}
}

static void on_closed(struct bufferevent *connection, short what, void *context)
{
	(void)connection;
	(void)what;
	event_base_loopbreak(((struct echo *)context)->base);
}

static bool run_echo(int descriptor, bool client, long calls, long in_flight, size_t size)
{
	struct echo echo = {event_base_new(), size, calls, client ? calls : calls + 1};
	evutil_make_socket_nonblocking(descriptor);
	struct bufferevent *connection = bufferevent_socket_new(echo.base, descriptor, 0);
	bufferevent_setcb(connection, on_readable, NULL, on_closed, &echo);
	bufferevent_enable(connection, EV_READ);
	for (; client && in_flight > 0 && echo.to_send > 0; in_flight--, echo.to_send--)
		bufferevent_write(connection, chunk, size);
	event_base_dispatch(echo.base);
	bufferevent_free(connection);
	event_base_free(echo.base);
	return echo.to_receive == (client ? 0 : 1);
}

static bool run_copy(int descriptor, bool client, long chunks)
{
	for (long left = chunks * CHUNK_SIZE; left > 0;) {
		size_t size = left < CHUNK_SIZE ? (size_t)left : CHUNK_SIZE;
		ssize_t done = client ? write(descriptor, chunk, size) : read(descriptor, chunk, size);
		if (done <= 0)
			return false;
		left -= done;
	}
	return true;
}

int main(int argc, char **argv)
{
	bool echo = argc == 5 && strcmp(argv[1], "echo") == 0;
	long size = echo ? strtol(argv[4], NULL, 10) : CHUNK_SIZE;
	int sockets[2];
	int status;
	if ((!echo && (argc != 3 || strcmp(argv[1], "copy") != 0)) || size < 1 || size > CHUNK_SIZE)
		errx(2, "usage: echo CALLS IN_FLIGHT SIZE | copy CHUNKS");
	long count = strtol(argv[2], NULL, 10);
	connect_pair(sockets);
	long started = now_ms();
	pid_t server = fork();
	if (server < 0)
		err(1, "cannot fork");
	bool client = server != 0;
	close(sockets[client]);
	bool complete = echo ? run_echo(sockets[!client], client, count, strtol(argv[3], NULL, 10), (size_t)size)
	                     : run_copy(sockets[!client], client, count);
	close(sockets[!client]);
	if (!client || !complete)
		return !complete;
	if (waitpid(server, &status, 0) < 0 || status != 0)
		errx(1, "the server failed");
	printf("%ld\n", now_ms() - started);
	return 0;
}
