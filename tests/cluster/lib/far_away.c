/* far_away PORT DELAY_MS: a port of this machine as it is seen from far away. Listens at another one, which it prints, and hands on what
 * comes from either side DELAY_MS later. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static void must(bool fine, const char *what)
{
	if (fine)
		return;
	fprintf(stderr, "far_away: %s: %s\n", what, strerror(errno));
	exit(1);
}

/* In a process of its own, until one of them is closed. */
static void hand_on(int from, int to, useconds_t delay_us)
{
	static char bytes[1 << 20];
	ssize_t got;
	if (fork() != 0)
		return;
	while ((got = recv(from, bytes, sizeof bytes, 0)) > 0) {
		usleep(delay_us);
		if (send(to, bytes, (size_t)got, MSG_NOSIGNAL) != got)
			break;
	}
	shutdown(from, SHUT_RDWR);
	shutdown(to, SHUT_RDWR);
	_exit(0);
}

int main(int argc, char **argv)
{
	struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct sockaddr_in other = own;
	socklen_t size = sizeof own;
	must(argc == 3, "PORT DELAY_MS");
	other.sin_port = htons((uint16_t)strtoul(argv[1], NULL, 10));
	useconds_t delay_us = 1000 * (useconds_t)strtoul(argv[2], NULL, 10);
	int listener = socket(AF_INET, SOCK_STREAM, 0);
	must(bind(listener, (struct sockaddr *)&own, size) == 0 && listen(listener, 16) == 0, "listen");
	must(getsockname(listener, (struct sockaddr *)&own, &size) == 0, "getsockname");
	printf("127.0.0.1:%u\n", ntohs(own.sin_port));
	fflush(stdout);
	signal(SIGCHLD, SIG_IGN);
	for (;;) {
		int near = accept(listener, NULL, NULL);
		int far = socket(AF_INET, SOCK_STREAM, 0);
		must(near >= 0 && connect(far, (struct sockaddr *)&other, sizeof other) == 0, "connect");
		hand_on(near, far, delay_us);
		hand_on(far, near, delay_us);
		close(near);
		close(far);
	}
}
