/* A node of three that leads or follows, its clients, and what goes to the other two. */
#ifndef CLUSTERD_UNIT_FORWARD_WORLD_H
#define CLUSTERD_UNIT_FORWARD_WORLD_H

#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/memory.h"
#include "node/node_internal.h"
#include "node_fixture.h"
#include "wire/message.h"

enum { CLIENT = 1, OTHER_CLIENT = 2 };
enum { ALICE = 8, BOB = 9 }; /* the other members */

static const char source[] = "process Work(x: Number) -> Text {}\n"
			     "workflow One(x: Number) -> Text { Work(x) }\n";

struct world {
	struct node_fixture fixture;
	uint64_t session;
	uint64_t sequence;
	struct arena arena;
};

static inline int setup(void **state)
{
	struct world *world = mem_zero(sizeof *world);
	node_fixture_init_group(&world->fixture);
	world->session = node_fixture_open_session(&world->fixture, CLIENT);
	world->sequence = 1;
	node_fixture_register(&world->fixture, CLIENT, world->session, world->sequence++, source);
	*state = world;
	return 0;
}

static inline int teardown(void **state)
{
	struct world *world = *state;
	node_fixture_finish(&world->fixture);
	arena_finish(&world->arena);
	mem_free(world);
	return 0;
}

static inline void follow(struct world *world, uint64_t leader, uint64_t term)
{
	node_fixture_follow(&world->fixture, leader, term);
}

/* The node says that both begin anew. */
static inline void connect_to(struct world *world, uint64_t member)
{
	struct peer_frame frame;
	node_peer_up(world->fixture.node, member);
	assert_true(node_fixture_sent(&world->fixture, FRAME_FORWARD_CANCEL, &frame));
	assert_true(frame.member == member && frame.stream == 0);
	node_fixture_frame_finish(&frame);
	assert_true(node_fixture_sent(&world->fixture, FRAME_FORWARDED, &frame));
	assert_true(frame.member == member && frame.stream == 0);
	node_fixture_frame_finish(&frame);
	node_fixture_settle(&world->fixture);
}

static inline void disconnect_from(struct world *world, uint64_t member)
{
	node_peer_down(world->fixture.node, member);
	node_fixture_settle(&world->fixture);
}

static inline void request_start(struct world *world, Clusterd__Wire__Request *request, Clusterd__Wire__Start *body)
{
	clusterd__wire__request__init(request);
	clusterd__wire__start__init(body);
	body->process = (char *)(uintptr_t) "One";
	request->session = world->session;
	request->sequence = world->sequence++;
	request->body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
	request->start = body;
}

static inline uint32_t ask_start(struct world *world, uint64_t connection, uint32_t timeout_ms)
{
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	request_start(world, &request, &body);
	request.timeout_ms = timeout_ms;
	uint32_t stream = node_fixture_ask(&world->fixture, connection, &request, SLICE("{\"x\":1}"));
	node_fixture_settle(&world->fixture);
	return stream;
}

static inline void ask_wait(struct world *world, uint64_t instance, Clusterd__Wire__Consistency consistency)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Wait body = CLUSTERD__WIRE__WAIT__INIT;
	body.instance = instance;
	request.consistency = consistency;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
	request.wait = &body;
	node_fixture_ask(&world->fixture, CLIENT, &request, SLICE(""));
	node_fixture_settle(&world->fixture);
}

/* A request has gone to the member; returns its stream. */
static inline uint32_t expect_forward(struct world *world, uint64_t member, uint64_t sequence)
{
	struct peer_frame frame;
	ProtobufCMessage *message;
	if (!node_fixture_sent(&world->fixture, FRAME_FORWARD, &frame))
		fail_msg("nothing was forwarded");
	assert_int_equal(frame.member, member);
	assert_int_equal(message_unpack(&clusterd__wire__request__descriptor, buffer_slice(&frame.message),
	                                &world->arena, &message, NULL),
	                 0);
	const Clusterd__Wire__Request *request = (const Clusterd__Wire__Request *)message;
	assert_int_equal(request->session, world->session);
	assert_int_equal(request->sequence, sequence);
	assert_true(slice_is(buffer_slice(&frame.payload), "{\"x\":1}"));
	node_fixture_frame_finish(&frame);
	return frame.stream;
}

static inline void expect_cancel(struct world *world, uint64_t member, uint32_t stream)
{
	struct peer_frame frame;
	if (!node_fixture_sent(&world->fixture, FRAME_FORWARD_CANCEL, &frame))
		fail_msg("nothing was cancelled");
	assert_int_equal(frame.member, member);
	assert_int_equal(frame.stream, stream);
	node_fixture_frame_finish(&frame);
}

/* Nothing was said but who is there, and nothing asked but what others can run and have to run. */
static inline void expect_quiet(struct world *world)
{
	for (size_t i = 0; i < world->fixture.frame_count; i++) {
		int type = world->fixture.frames[i].type;
		assert_true(type == FRAME_PRESENCE || type == FRAME_SURVEY || type == FRAME_TASKS);
	}
}

static inline void answer_started(struct world *world, uint64_t member, uint32_t stream, uint64_t instance)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Started started = CLUSTERD__WIRE__STARTED__INIT;
	started.instance = instance;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_STARTED;
	response.started = &started;
	node_fixture_hear(&world->fixture, member, FRAME_FORWARDED, stream, &response.base, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static inline void answer_error(struct world *world, uint64_t member, uint32_t stream, int code)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = code;
	error.text = (char *)(uintptr_t) "no";
	response.error = &error;
	node_fixture_hear(&world->fixture, member, FRAME_FORWARDED, stream, &response.base, SLICE(""));
	node_fixture_settle(&world->fixture);
}

static inline void assert_started(const struct world *world, uint64_t instance)
{
	assert_int_equal(world->fixture.answered.code, 0);
	assert_int_equal(world->fixture.answered.body, CLUSTERD__WIRE__RESPONSE__BODY_STARTED);
	assert_int_equal(world->fixture.answered.number, instance);
}

static inline void assert_unanswered(const struct world *world, uint32_t before)
{
	assert_int_equal(world->fixture.answered.count, before);
}

static inline void forward_start(struct world *world, uint64_t member, uint32_t stream, uint64_t sequence, bool wait)
{
	Clusterd__Wire__Request request;
	Clusterd__Wire__Start body;
	request_start(world, &request, &body);
	request.sequence = sequence;
	body.wait = wait;
	node_fixture_hear(&world->fixture, member, FRAME_FORWARD, stream, &request.base, SLICE("{\"x\":1}"));
	node_fixture_settle(&world->fixture);
}

/* What the member was answered; valid until the next one. */
static inline const Clusterd__Wire__Response *expect_forwarded(struct world *world, uint64_t member, uint32_t stream)
{
	struct peer_frame frame;
	ProtobufCMessage *message;
	if (!node_fixture_sent(&world->fixture, FRAME_FORWARDED, &frame))
		fail_msg("nothing was answered");
	assert_int_equal(frame.member, member);
	assert_int_equal(frame.stream, stream);
	arena_reset(&world->arena);
	assert_int_equal(message_unpack(&clusterd__wire__response__descriptor, buffer_slice(&frame.message),
	                                &world->arena, &message, NULL),
	                 0);
	node_fixture_frame_finish(&frame);
	return (const Clusterd__Wire__Response *)message;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

#endif
