/* A minimal HTTP service for the rollout test: http_service TEXT [STATUS]. It listens on the loopback address at
 * CLUSTERD_PORT_HTTP, and answers every request with TEXT. It exits after ten minutes, in case the test dies. */
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LIFETIME_S 600

static void serve(int connection, const char *text, const char *status)
{
	char buffer[2048] = "";
	size_t size = 0;
	while (strstr(buffer, "\r\n\r\n") == NULL) {
		ssize_t got = recv(connection, buffer + size, sizeof buffer - 1 - size, 0);
		if (got <= 0)
			return;
		size += (size_t)got;
	}
	snprintf(buffer, sizeof buffer, "HTTP/1.0 %s Test\r\nContent-Length: %zu\r\n\r\n%s", status, strlen(text),
	         text);
	send(connection, buffer, strlen(buffer), MSG_NOSIGNAL);
}

int main(int argc, char **argv)
{
	const char *port = getenv("CLUSTERD_PORT_HTTP");
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	int on = 1;
	if (argc < 2 || port == NULL)
		return 2;
	address.sin_port = htons((uint16_t)strtoul(port, NULL, 10));
	int listener = socket(AF_INET, SOCK_STREAM, 0);
	if (listener < 0 || setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
	    bind(listener, (const struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 64) != 0) {
		perror("http_service");
		return 1;
	}
	alarm(LIFETIME_S);
	for (;;) {
		int connection = accept(listener, NULL, NULL);
		if (connection < 0)
			continue;
		serve(connection, argv[1], argc > 2 ? argv[2] : "200");
		close(connection);
	}
}
