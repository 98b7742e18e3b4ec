/* The relay must forget a socket that it closes, although the monitor that made it may not have closed its own copy yet.
 * The test plays a monitor that is that slow. Both sides are the loopback interface. */
#include "sandbox/forwarder.h"
#include "process/rights.h"
#include "os/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "slowness.h"

#define PATIENCE_MS (20000 * slowness())

static int monitor;
static int poller;

static int start_relay(void **state)
{
	int pair[2];
	(void)state;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) != 0)
		return -1;
	monitor = pair[0];
	poller = dup(monitor); /* the lowest free number, which the relay takes next */
	close(poller);
	return relay_init(pair[1]) ? 0 : -1;
}

static size_t count_watched(void)
{
	char line[256];
	size_t count = 0;
	snprintf(line, sizeof line, "/proc/self/fdinfo/%d", poller);
	FILE *file = fopen(line, "re");
	assert_non_null(file);
	while (fgets(line, sizeof line, file) != NULL)
		count += strncmp(line, "tfd:", strlen("tfd:")) == 0;
	fclose(file);
	return count;
}

/* Answers the relay's next request in advance, and returns the monitor's copy. */
static int offer_socket(int type)
{
	int made = socket(AF_INET, type | SOCK_NONBLOCK, 0);
	assert_int_equal(rights_send(monitor, "s", &made, 1), 0);
	return made;
}

static struct address address_of(int socket)
{
	struct address address = {.size = sizeof address.storage};
	assert_int_equal(getsockname(socket, &address.any, &address.size), 0);
	return address;
}

static struct address any_port(void)
{
	struct address address;
	address_parse("127.0.0.1:1", &address);
	address_set_port(&address, 0);
	return address;
}

static void a_closed_connection_is_not_watched(void **state)
{
	struct door door = {.kind = DOOR_STREAM, .side = HOST, .address = any_port()};
	int server = socket(AF_INET, SOCK_STREAM, 0);
	int client = socket(AF_INET, SOCK_STREAM, 0);
	(void)state;
	assert_int_equal(bind(server, &door.address.any, door.address.size), 0);
	assert_int_equal(listen(server, 1), 0);
	door.target = address_of(server);
	assert_true(relay_open(&door));
	relay_drain(0); /* stops watching the monitor, whose early answer would look like its end */
	size_t before = count_watched();

	const struct address entrance = address_of(door.socket);
	int copy = offer_socket(SOCK_STREAM);
	assert_int_equal(connect(client, &entrance.any, entrance.size), 0);
	assert_true(relay_step(monotonic_ms() + PATIENCE_MS));
	assert_int_equal(count_watched(), before + 1);
	int accepted = accept(server, NULL, NULL);
	/* A reset ends the connection while the relay still waits for both of its sockets. */
	setsockopt(client, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
	close(client);
	relay_drain(PATIENCE_MS);
	assert_int_equal(count_watched(), before);
	close(accepted);
	close(copy);
	close(server);
	relay_close(door.socket);
}

static void a_closed_listener_is_not_watched(void **state)
{
	struct door door = {.kind = DOOR_STREAM, .side = SANDBOX, .address = any_port()};
	size_t before = count_watched();
	int copy = offer_socket(SOCK_STREAM);
	(void)state;
	assert_true(relay_open(&door));
	assert_int_equal(count_watched(), before + 1);
	relay_close(door.socket);
	assert_int_equal(count_watched(), before);
	close(copy);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_closed_connection_is_not_watched, start_relay),
		cmocka_unit_test_setup(a_closed_listener_is_not_watched, start_relay),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
