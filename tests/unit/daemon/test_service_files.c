/* Files on their way to clients of daemon/transport/service.c. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "peers_fixture.h"

#include "net/stream.h"
#include "wire/connection.h"

#include <stdio.h>
#include <unistd.h>

#define FILE_SIZE (4 * STREAM_HIGH_MARK)
#define CLIENT 1 /* the first one of a service */

static struct instance node;
static char path[160];
static struct connection *connection;
static struct stream *stream;
static bool closed;
static size_t received;
static bool complete;

static void readable(void *context, struct stream *from, struct buffer *input)
{
	struct buffer out = BUFFER_EMPTY;
	struct error error = {0};
	enum connection_event event;
	size_t taken = 0;
	(void)context;
	(void)from;
	do {
		struct frame frame;
		size_t size = 0;
		event = connection_next(connection, (struct slice){input->data + taken, input->size - taken}, &out,
		                        &size, &frame, &error);
		taken += size;
		if (event == CONNECTION_FRAME) {
			received += frame.payload.size;
			complete = frame.payload.size == 0;
		}
	} while (event != CONNECTION_MORE);
	buffer_consume(input, taken);
	buffer_finish(&out);
}

static void was_closed(void *context, struct stream *from, const char *reason)
{
	(void)context;
	(void)from;
	(void)reason;
	closed = true;
}

static bool is_open(const void *context)
{
	(void)context;
	return connection_is_open(connection);
}

static bool is_true(const void *context)
{
	return *(const bool *)context;
}

static bool has_failed(const void *context)
{
	(void)context;
	return service_counts(node.service)->failed == 1;
}

static int setup(void **state)
{
	static const struct connection_config config = {.side = CONNECTION_CLIENT,
	                                                .version_low = PROTOCOL_VERSION,
	                                                .version_high = PROTOCOL_VERSION,
	                                                .cluster_id = "",
	                                                .name = "test",
	                                                .role = CLUSTERD__WIRE__ROLE__ROLE_CLIENT};
	static const struct stream_handler handler = {readable, was_closed, NULL};
	struct buffer hello = BUFFER_EMPTY;
	struct error error = {0};
	if (fixture_setup(state) != 0)
		return -1;
	instance_init(&node, 1);
	instance_start(&node, 0);
	closed = complete = false;
	received = 0;
	connection = connection_create(&config);
	if (stream_connect(fixture_loop, node.socket, &handler, NULL, &stream, &error) != 0)
		return -1;
	connection_begin(connection, &hello);
	stream_write(stream, hello.data, hello.size);
	buffer_finish(&hello);
	run_until(is_open, NULL);
	snprintf(path, sizeof path, "%s/copy", fixture_directory);
	FILE *file = fopen(path, "w");
	return file == NULL || ftruncate(fileno(file), FILE_SIZE) != 0 || fclose(file) != 0;
}

static int teardown(void **state)
{
	stream_destroy(stream);
	connection_destroy(connection);
	instance_stop(&node);
	return fixture_teardown(state);
}

/* It keeps its socket, as who is up to no good may. */
static void say_goodbye(void)
{
	struct buffer goodbye = BUFFER_EMPTY;
	struct error error = {0};
	error_set(&error, ERR_CLOSED, "enough");
	connection_end(connection, &error, 0, &goodbye);
	stream_write(stream, goodbye.data, goodbye.size);
	buffer_finish(&goodbye);
	run_until(has_failed, NULL);
}

static void file_comes_whole_and_is_removed(void **state)
{
	(void)state;
	service_send_file(node.service, CLIENT, 5, path);
	assert_int_not_equal(access(path, F_OK), 0);
	run_until(is_true, &complete);
	assert_int_equal(received, FILE_SIZE);
}

static void client_that_has_said_goodbye_gets_no_file(void **state)
{
	(void)state;
	say_goodbye();
	service_send_file(node.service, CLIENT, 5, path);
	assert_int_not_equal(access(path, F_OK), 0);
	run_until(is_true, &closed);
}

static void goodbye_within_a_file_ends_it(void **state)
{
	(void)state;
	stream_set_reading(stream, false);
	service_send_file(node.service, CLIENT, 5, path);
	say_goodbye();
	stream_set_reading(stream, true);
	run_until(is_true, &closed);
	assert_false(complete);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(file_comes_whole_and_is_removed),
		TEST(client_that_has_said_goodbye_gets_no_file),
		TEST(goodbye_within_a_file_ends_it),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
