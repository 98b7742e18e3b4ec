/* A handler builds its command from the fields that it knows, even where the request's message looks like the command's. So a
 * client can neither put an unknown field into the log, at which servers would stop, nor set a field that is the node's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "unit/support/node_fixture.h"
#include "wire/commands/command.h"

#include <string.h>

constexpr uint64_t CLIENT = 1;
static const char marker[] = "from the client";

/* Sends the request with a further text field in its body, and checks that the command lacks the text. */
static void expect_dropped(Clusterd__Wire__Request request, ProtobufCMessage *body, uint32_t number,
                           enum command_kind kind)
{
	struct node_fixture fixture;
	struct arena arena = {0};
	struct error error;
	Log__Entry *command = nullptr;
	uint8_t data[sizeof marker] = {sizeof marker - 1};
	memcpy(data + 1, marker, sizeof marker - 1);
	ProtobufCMessageUnknownField field = {number, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED, sizeof data, data};
	assert_null(protobuf_c_message_descriptor_get_field(body->descriptor, number));
	body->n_unknown_fields = 1;
	body->unknown_fields = &field;

	node_fixture_init(&fixture);
	node_fixture_settle(&fixture);
	request.session = node_fixture_open_session(&fixture, CLIENT);
	request.sequence = request.answered_below = 1;
	size_t index = fixture.entry_count;
	node_fixture_ask(&fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&fixture);
	assert_true(fixture.entry_count > index);
	struct slice logged = text_slice(fixture.entries[index].body);
	assert_int_equal(command_decode(logged, &arena, &command, &error), 0);
	assert_int_equal(command_kind(command), kind);
	assert_null(memmem(logged.data, logged.size, marker, sizeof marker - 1));
	arena_finish(&arena);
	node_fixture_finish(&fixture);
	body->n_unknown_fields = 0;
	body->unknown_fields = nullptr;
}

static void unknown_fields_stay_out_of_the_log(void **)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Fork fork = CLUSTERD__WIRE__FORK__INIT;
	Clusterd__Wire__Unpublish unpublish = CLUSTERD__WIRE__UNPUBLISH__INIT;
	fork.instance = unpublish.publication = 1;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_FORK;
	request.fork = &fork;
	expect_dropped(request, &fork.base, 9999, COMMAND_FORK);
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_UNPUBLISH;
	request.unpublish = &unpublish;
	expect_dropped(request, &unpublish.base, 9999, COMMAND_UNPUBLISH);
}

static void a_client_sets_no_field_of_the_node(void **)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__StopJob stop = CLUSTERD__WIRE__STOP_JOB__INIT;
	stop.job = 1;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_STOP_JOB;
	request.stop_job = &stop;
	expect_dropped(request, &stop.base,
	               protobuf_c_message_descriptor_get_field_by_name(&log__stop_job__descriptor, "reason")->id,
	               COMMAND_STOP_JOB);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(unknown_fields_stay_out_of_the_log),
		cmocka_unit_test(a_client_sets_no_field_of_the_node),
	};
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
