/* Health checks of tasks that run: by a port, by HTTP, by a command. */
#include "allocations_fixture.h"

#include "net/address.h"

#include <arpa/inet.h>
#include <sys/socket.h>

static bool is_healthy(uint64_t id)
{
	return runs(id) && fixture.told[id].checked && fixture.told[id].healthy;
}

static bool is_unhealthy(uint64_t id)
{
	return runs(id) && fixture.told[id].checked && !fixture.told[id].healthy;
}

static int listen_somewhere(uint16_t *ret_port)
{
	struct sockaddr_in address = {.sin_family = AF_INET};
	socklen_t size = sizeof address;
	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	int socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(socket_, (struct sockaddr *)&address, sizeof address), 0);
	assert_int_equal(listen(socket_, 16), 0);
	assert_int_equal(getsockname(socket_, (struct sockaddr *)&address, &size), 0);
	*ret_port = ntohs(address.sin_port);
	return socket_;
}

static struct job_port port;

static Clusterd__Wire__TaskOrder checked_order(uint64_t id, enum job_check_kind kind)
{
	static struct slice argv[2];
	argv[0] = SLICE("sleep");
	argv[1] = SLICE("1000");
	Clusterd__Wire__TaskOrder order = order_of(id, argv, 2);
	set_port(&order, port.number);
	order.check = message_of(&clusterd__wire__task_check__descriptor);
	order.check->kind = kind;
	order.check->path = to_bytes(SLICE("/up"));
	order.check->interval_ms = 50;
	order.check->timeout_ms = 5000;
	order.check->failures = 2;
	return order;
}

static void port_that_is_open_is_well_and_a_closed_one_ends_it(void **state)
{
	char expected[120];
	(void)state;
	int listener = listen_somewhere(&port.number);
	Clusterd__Wire__TaskOrder order = checked_order(1, JOB_CHECK_TCP);
	allocations_start(fixture.allocations, &order, 0);
	wait_until(is_healthy, 1);
	restart();
	wait_until(is_healthy, 1);
	close(listener);
	wait_until(has_ended, 1);
	snprintf(expected, sizeof expected, "unwell: connecting to 127.0.0.1:%d: Connection refused", (int)port.number);
	assert_string_equal(fixture.told[1].text, expected);
	assert_int_equal(fixture.told[1].signal, SIGTERM);
}

static void service_on_the_nodes_address_or_on_ipv6_loopback_is_healthy(void **state)
{
	static const char *const hosts[] = {"127.0.0.77:1", "[::1]:1"};
	(void)state;
	for (uint64_t id = 1; id <= 2; id++) {
		struct address address;
		assert_true(address_parse(hosts[id - 1], &address));
		if (id == 2 && address_try_bind(&address, 0, SOCK_STREAM) != 0)
			skip(); /* no IPv6 here */
		address_set_port(&address, 0);
		int listener = socket(address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
		assert_int_equal(bind(listener, &address.any, address.size), 0);
		assert_int_equal(listen(listener, 1000), 0);
		assert_int_equal(getsockname(listener, &address.any, &address.size), 0);
		port.number = address_port(&address);
		Clusterd__Wire__TaskOrder order = checked_order(id, JOB_CHECK_TCP);
		allocations_start(fixture.allocations, &order, 0);
		wait_until(is_healthy, id);
		close(listener);
		wait_until(has_ended, id);
		assert_non_null(strstr(fixture.told[id].text, "Connection refused"));
	}
}

static int answering;
static int asking = -1;
static struct loop_watch *asking_watch;
static const char *answer;

static void close_asking(void)
{
	loop_watch_destroy(asking_watch);
	asking_watch = NULL;
	if (asking >= 0)
		close(asking);
	asking = -1;
}

static void on_question(void *context, bool readable, bool writable)
{
	char question[200];
	(void)context, (void)readable, (void)writable;
	ssize_t size = recv(asking, question, sizeof question - 1, MSG_DONTWAIT);
	if (size > 0) {
		question[size] = '\0';
		assert_int_equal(strncmp(question, "GET /up HTTP/1.1\r\n", 18), 0);
		send(asking, answer, strlen(answer), MSG_NOSIGNAL);
	}
	close_asking();
}

static void on_asking(void *context, bool readable, bool writable)
{
	(void)context, (void)readable, (void)writable;
	int connection = accept4(answering, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (connection < 0)
		return;
	close_asking();
	asking = connection;
	asking_watch = loop_watch_create(fixture.loop, connection, on_question, NULL);
	loop_watch_set(asking_watch, true, false);
}

static void status_of_http_says_how_it_is(void **state)
{
	char expected[120];
	(void)state;
	answering = listen_somewhere(&port.number);
	struct loop_watch *watch = loop_watch_create(fixture.loop, answering, on_asking, NULL);
	loop_watch_set(watch, true, false);
	answer = "HTTP/1.1 204 No Content\r\n\r\n";
	Clusterd__Wire__TaskOrder order = checked_order(1, JOB_CHECK_HTTP);
	order.check->failures = 3;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(is_healthy, 1);
	answer = "HTTP/1.1 503 Service Unavailable\r\n\r\n";
	wait_until(is_unhealthy, 1);
	wait_until(has_ended, 1);
	snprintf(expected, sizeof expected, "unwell: GET http://127.0.0.1:%d/up: status 503", (int)port.number);
	assert_string_equal(fixture.told[1].text, expected);
	close_asking();
	loop_watch_destroy(watch);
	close(answering);
}

static const char *awaited_cause;

static bool has_cause(uint64_t id)
{
	const char *status = strstr(fixture.told[id].text, "status");
	return is_unhealthy(id) && status != NULL && strcmp(status, awaited_cause) == 0;
}

static void failing_check_reports_each_new_cause(void **state)
{
	static const char *const cases[][2] = {
		{"HTTP/1.0 503 No\r\ncontent-type: text/plain; charset=utf-8\r\n\r\ndisk full\nmore", "status 503: disk full"},
		{"HTTP/1.1 500 No\r\nContent-Type: text/plain\r\n\r\nno line end", "status 500: no line end"},
		{"HTTP/1.1 503 No\r\nContent-Type: text/html\r\n\r\n<html>\n", "status 503"},
		{"HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\nContent-Type: text/plain\r\n\r\n4\r\nlate\r\n0\r\n\r\n",
	         "status 503: late"},
		{"HTTP/1.1 502 No\r\nContent-Ty", "status 502"},
	};
	(void)state;
	answering = listen_somewhere(&port.number);
	struct loop_watch *watch = loop_watch_create(fixture.loop, answering, on_asking, NULL);
	loop_watch_set(watch, true, false);
	Clusterd__Wire__TaskOrder order = checked_order(1, JOB_CHECK_HTTP);
	order.check->no_restart = true;
	allocations_start(fixture.allocations, &order, 0);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		answer = cases[i][0];
		awaited_cause = cases[i][1];
		wait_until(has_cause, 1);
	}
	answer = "HTTP/1.1 200 OK\r\n";
	wait_until(is_healthy, 1);
	assert_string_equal(fixture.told[1].text, "");
	close_asking();
	loop_watch_destroy(watch);
	close(answering);
}

static void command_says_how_it_is_with_the_environment_of_the_task(void **state)
{
	const struct slice words[] = {SLICE("sh"), SLICE("-c"),
	                              SLICE("[ $CLUSTERD_PORT_HTTP = 4711 ] && [ ! -e bad ] || { echo broken >&2; exit 1; }")};
	char path[120];
	(void)state;
	port.number = 4711;
	Clusterd__Wire__TaskOrder order = checked_order(1, JOB_CHECK_EXEC);
	order.check->exec = texts_of(words, 3);
	order.check->n_exec = 3;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(is_healthy, 1);
	restart();
	wait_until(is_healthy, 1);
	snprintf(path, sizeof path, "%s/1/work/bad", fixture.directory);
	close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
	wait_until(has_ended, 1);
	assert_string_equal(fixture.told[1].text, "unwell: sh: exit code 1: broken");
}

static void task_is_as_well_as_before_while_the_node_cannot_look(void **state)
{
	const struct slice words[] = {SLICE("true")};
	(void)state;
	int listener = listen_somewhere(&port.number);
	Clusterd__Wire__TaskOrder order = checked_order(1, JOB_CHECK_TCP);
	allocations_start(fixture.allocations, &order, 0);
	order = checked_order(2, JOB_CHECK_EXEC);
	order.check->exec = texts_of(words, 1);
	order.check->n_exec = 1;
	allocations_start(fixture.allocations, &order, 0);
	wait_until(is_healthy, 1);
	wait_until(is_healthy, 2);
	limit_descriptors(0);
	run_for(10 * (msec)order.check->interval_ms);
	unlimit_descriptors();
	assert_true(is_healthy(1));
	assert_true(is_healthy(2));
	close(listener);
	wait_until(has_ended, 1); /* it looks again */
	assert_true(is_healthy(2));
}

int main(int argc, char **argv)
{
	runners_main(argc, argv);
	const struct CMUnitTest tests[] = {
		FACT(port_that_is_open_is_well_and_a_closed_one_ends_it),
		FACT(service_on_the_nodes_address_or_on_ipv6_loopback_is_healthy),
		FACT(status_of_http_says_how_it_is),
		FACT(failing_check_reports_each_new_cause),
		FACT(command_says_how_it_is_with_the_environment_of_the_task),
		FACT(task_is_as_well_as_before_while_the_node_cannot_look),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
