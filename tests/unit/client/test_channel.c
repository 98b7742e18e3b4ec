#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "client/streams/channel.h"
#include "client/client.h"
#include "client/clusterd.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define MINUTE 60000

static struct clusterd_client *client;
static struct channel *channel;
static int other; /* the other end */
static int ended;
static msec later_ms; /* than the clock says */

msec __real_timers_now(void);
msec __wrap_timers_now(void);

msec __wrap_timers_now(void)
{
	return __real_timers_now() + later_ms;
}

static void ready(void *context, uint32_t events)
{
	struct buffer input = BUFFER_EMPTY;
	struct error error;
	(void)context;
	if (events & EPOLLHUP) {
		assert_int_equal(channel_read(channel, &input, 100, &error), ERR_CLOSED);
		channel_watch(channel, 0);
		ended++;
	}
	buffer_finish(&input);
}

static bool find_key(void *context, struct slice identity, unsigned char ret_key[TLS_KEY_SIZE])
{
	(void)context, (void)identity;
	memset(ret_key, 0, TLS_KEY_SIZE);
	return true;
}

/* The other end completes the handshake, and reads nothing afterwards. */
static void shake_hands(void)
{
	struct tls *server = tls_server_create(find_key, NULL);
	struct buffer nothing = BUFFER_EMPTY;
	struct outbox out;
	struct error error;
	char bytes[4096];
	outbox_init(&out);
	channel_encrypt(channel, tls_client_create(SLICE("test"), (unsigned char[TLS_KEY_SIZE]){0}));
	while (!tls_is_established(server)) {
		assert_int_equal(channel_read(channel, &nothing, sizeof bytes, &error), 0);
		assert_int_equal(channel_flush(channel, &nothing, &error), 0);
		ssize_t got = recv(other, bytes, sizeof bytes, MSG_DONTWAIT);
		if (got > 0)
			assert_int_equal(tls_receive(server, (struct slice){bytes, (size_t)got}, &nothing, &error), 0);
		while (tls_has_output(server, &out))
			assert_true(outbox_write(tls_output(server, &out), other, true) > 0);
	}
	tls_destroy(server);
	outbox_finish(&out);
	buffer_finish(&nothing);
}

static int set_up(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t size = sizeof address;
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int on = 1;
	(void)state;
	assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
	assert_int_equal(connect(descriptor, (struct sockaddr *)&address, size), 0);
	other = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	close(listener);
	assert_int_equal(ioctl(descriptor, FIONBIO, &on), 0);
	options.addresses = "127.0.0.1:1";
	assert_int_equal(clusterd_client_create(&options, &client, NULL), 0);
	channel = channel_create(&client->base, descriptor, ready, NULL);
	shake_hands();
	channel_watch(channel, EPOLLIN);
	ended = 0;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	channel_destroy(channel);
	clusterd_client_destroy(client);
	close(other);
	return 0;
}

static ssize_t write_some(void)
{
	static char data[100000];
	struct iovec part = {data, sizeof data};
	struct error error;
	return channel_write(channel, &part, 1, &error);
}

static void minutes_go_by(int count)
{
	for (int i = 0; i < count; i++) {
		later_ms += MINUTE;
		clusterd_client_dispatch(client);
	}
	clusterd_client_dispatch(client);
}

/* Its machine has no power: nothing that is sent to it arrives, and it says nothing. */
static void who_writes_notices_that_the_other_is_gone(void **state)
{
	int ttl = 255; /* No packet has it. A socket filter needs root on some kernels. */
	(void)state;
	assert_int_equal(setsockopt(other, IPPROTO_IP, IP_MINTTL, &ttl, sizeof ttl), 0);
	assert_true(write_some() > 0);
	minutes_go_by(1);
	assert_int_equal(ended, 0);
	minutes_go_by(1);
	assert_int_equal(ended, 1);
}

/* What fits into its window arrives within a moment. */
static void wait_for_arrival(void)
{
	struct tcp_info info = {.tcpi_unacked = 1};
	socklen_t size = sizeof info;
	for (int turns = 0; info.tcpi_unacked != 0; turns++) {
		assert_true(turns < 10000);
		poll(NULL, 0, 1);
		assert_int_equal(getsockopt(channel->descriptor, IPPROTO_TCP, TCP_INFO, &info, &size), 0);
	}
}

static void who_is_slow_is_not_gone(void **state)
{
	(void)state;
	while (write_some() > 0) {
		wait_for_arrival();
		minutes_go_by(1);
	}
	minutes_go_by(5);
	assert_int_equal(ended, 0);
}

/* The copy stands for the one in a child process. */
static void a_destroyed_channel_has_no_events_although_a_copy_is_open(void **state)
{
	struct epoll_event event;
	int copy = dup(channel->descriptor);
	(void)state;
	channel_watch(channel, EPOLLOUT);
	channel_destroy(channel);
	channel = NULL;
	assert_int_equal(epoll_wait(client->base.epoll, &event, 1, 0), 0);
	close(copy);
}

static void a_child_that_destroys_a_channel_leaves_its_parent_the_events(void **state)
{
	struct epoll_event event;
	(void)state;
	channel_watch(channel, EPOLLOUT);
	pid_t child = fork();
	if (child == 0) {
		channel_destroy(channel);
		_exit(0);
	}
	assert_int_equal(waitpid(child, NULL, 0), child);
	assert_int_equal(epoll_wait(client->base.epoll, &event, 1, 0), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(who_writes_notices_that_the_other_is_gone, set_up, tear_down),
		cmocka_unit_test_setup_teardown(who_is_slow_is_not_gone, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_destroyed_channel_has_no_events_although_a_copy_is_open, set_up,
		                                tear_down),
		cmocka_unit_test_setup_teardown(a_child_that_destroys_a_channel_leaves_its_parent_the_events, set_up,
		                                tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
