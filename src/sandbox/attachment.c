/* Attaches a monitor's new network namespace to the cluster's networks, by asking the node's router
 * (overlay/protocol.h). The monitor then watches the connection, and asks the next router if this one is killed. */
#include "sandbox/internal.h"

#include "base/json.h"
#include "os/file.h"
#include "overlay/protocol.h"
#include "process/rights.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <unistd.h>

#define CONNECT_MS 10
#define AGAIN_MS 200      /* after a router was lost */
#define REFUSED_MS 5000   /* after the next one has refused the task */
#define EXPLAINED_MS 3000 /* by then, a status is that of the current attempt to start a router */

static struct {
	uint64_t allocation;
	int directory;
	bool waiting; /* the watched descriptor is a timer */
} state;

/* Returns the connection, or -1. */
static int ask(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	char id[24];
	snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/" ROUTER_SOCKET, state.directory);
	snprintf(id, sizeof id, "%" PRIu64, state.allocation);
	int connection = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	int namespace = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
	bool asked = connect(connection, (const void *)&address, sizeof address) == 0 &&
	             rights_send(connection, id, &namespace, 1) == 0;
	close(namespace);
	if (!asked)
		close(connection);
	return asked ? connection : -1;
}

/* Fails with the reason why no router could start, if there is one. */
static void fail_if_explained(struct isolated *isolated)
{
	char text[1024];
	struct buffer reason = BUFFER_EMPTY;
	struct slice problem;
	ssize_t size = file_read_start(state.directory, ROUTER_STATUS, text, sizeof text);
	const struct slice status = {text, size > 0 ? (size_t)size : 0};
	if (json_check(status, NULL) != 0 || json_count(status) != 1 ||
	    !json_member(status, SLICE("network_problem"), &problem))
		return;
	json_unquote(&reason, problem);
	isolated_fail(isolated, 0, "%s", buffer_string(&reason));
}

/* The daemon may not have started the router yet, and a router that is exiting closes the connection. */
int attachment_start(struct isolated *isolated)
{
	const char *directory = path_join(&isolated->arena, isolated->request.tasks_directory.data, ROUTER_DIRECTORY);
	struct router_reply reply;
	state.allocation = isolated->request.allocation;
	state.directory = -1;
	for (int waited = 0; waited < ROUTER_WAIT_MS; waited += CONNECT_MS) {
		if (state.directory < 0)
			state.directory = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
		int connection = ask();
		if (connection >= 0 && recv(connection, &reply, sizeof reply, 0) == sizeof reply) {
			if (reply.address == 0)
				isolated_fail(isolated, 0, "%.*s", (int)sizeof reply.reason, reply.reason);
			isolated->request.own_address = reply.address;
			return connection;
		}
		if (connection >= 0)
			close(connection);
		if (waited == EXPLAINED_MS)
			fail_if_explained(isolated);
		usleep(CONNECT_MS * 1000);
	}
	isolated_fail(isolated, 0, "the node's router has not started; see network_problem in `clusterctl status`");
}

static void replace(int watched, int take_descriptor)
{
	dup3(take_descriptor, watched, O_CLOEXEC);
	close(take_descriptor);
}

bool attachment_serve(int watched)
{
	struct router_reply reply = {0};
	ssize_t size = state.waiting ? 0 : recv(watched, &reply, sizeof reply, 0);
	int connection = state.waiting ? ask() : -1;
	if (reply.address != 0)
		return true;
	state.waiting = connection < 0;
	if (connection >= 0) {
		replace(watched, connection);
		return true;
	}
	int delay = size > 0 ? REFUSED_MS : AGAIN_MS;
	const struct itimerspec once = {.it_value = {delay / 1000, delay % 1000 * 1000000L}};
	int timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
	if (timer < 0 || timerfd_settime(timer, 0, &once, NULL) != 0)
		return false;
	replace(watched, timer);
	return true;
}
