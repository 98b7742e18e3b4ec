#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "node_fixture.h"

#include "base/memory.h"

static struct node_fixture fixture;
static struct error error;

static int setup(void **state)
{
	(void)state;
	node_fixture_init(&fixture);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	node_fixture_finish(&fixture);
	return 0;
}

static void assert_tags(const char *tags)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Members body = CLUSTERD__WIRE__MEMBERS__INIT;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_MEMBERS;
	request.members = &body;
	node_fixture_ask(&fixture, 1, &request, SLICE(""));
	node_fixture_settle(&fixture);
	char *expected = mem_format("\"tags\":%s,", tags);
	if (strstr(buffer_string(&fixture.answered.payload), expected) == NULL)
		fail_msg("no %s in %s", expected, buffer_string(&fixture.answered.payload));
	mem_free(expected);
}

static void tags_are_others_from_now_on(void **state)
{
	(void)state;
	assert_int_equal(node_tag(fixture.node, "{\"a\":\"1\",\"b\":\"2\"}", &error), 0);
	assert_tags("{\"a\":\"1\",\"b\":\"2\"}");
	assert_int_equal(node_tag(fixture.node, "{\"b\":\"3\",\"c\":\"4\"}", &error), 0);
	assert_tags("{\"b\":\"3\",\"c\":\"4\"}");
	assert_int_equal(node_tag(fixture.node, "{}", &error), 0);
	assert_tags("{}");
}

static void tags_that_no_member_can_have_change_nothing(void **state)
{
	struct buffer many = BUFFER_EMPTY;
	(void)state;
	assert_int_equal(node_tag(fixture.node, "{\"a\":\"1\",\"t7\":\"mine\"}", &error), 0);
	for (int i = 0; i < 100; i++)
		buffer_format(&many, "%s\"t%d\":\"x\"", i == 0 ? "{" : ",", i);
	buffer_append_char(&many, '}');
	assert_int_equal(node_tag(fixture.node, buffer_string(&many), &error), ERR_LIMIT);
	assert_tags("{\"a\":\"1\",\"t7\":\"mine\"}");
	buffer_finish(&many);
}

static void call_that_waits_for_a_tag_is_handed_out_when_the_node_has_it(void **state)
{
	(void)state;
	uint64_t session = node_fixture_open_session(&fixture, 1);
	node_fixture_register(&fixture, 1, session, 1,
	                      "process Gpu(n: Number) -> Number { exec = [\"x\"]  on = [\"gpu\"] }\n"
	                      "workflow Use(n: Number) -> Number { Gpu(n) }\n");
	node_fixture_start(&fixture, 1, session, 2, "Use", "{\"n\":1}");
	assert_int_equal(fixture.call_count, 0);
	assert_int_equal(node_tag(fixture.node, "{\"gpu\":\"1\"}", &error), 0);
	node_fixture_settle(&fixture);
	assert_int_equal(fixture.call_count, 1);
	assert_int_equal(node_tag(fixture.node, "{}", &error), 0);
	node_fixture_start(&fixture, 1, session, 3, "Use", "{\"n\":1}");
	assert_int_equal(fixture.call_count, 1); /* what runs goes on, and no other one comes */
	assert_int_equal(node_fixture_return(&fixture, 0, false, false, SLICE("2"), SLICE("")), 0);
	node_fixture_settle(&fixture);
	assert_int_equal(fixture.call_count, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(tags_are_others_from_now_on),
		TEST(tags_that_no_member_can_have_change_nothing),
		TEST(call_that_waits_for_a_tag_is_handed_out_when_the_node_has_it),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
