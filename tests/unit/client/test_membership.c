#include "fake_node.h"

#include "client/clusterd.h"

#include <string.h>

/* A node that says what it is told to say, and then waits until there is more. */

#define TURNS_MAX 5000 /* of up to 2 ms */

static struct fake node;
static struct clusterd_client *client;
static uint32_t asked; /* 0: nothing */
static uint64_t seen;  /* by who asks */
static char told[1000];
static int ended;

static void take(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	(void)fake;
	asked = stream;
	seen = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_MEMBERS ? request->members->seen : request->status->seen;
}

static int begin(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	(void)state;
	fake_start(&node, ANSWERS);
	node.take = take;
	options.addresses = node.address;
	asked = 0;
	ended = 0;
	told[0] = '\0';
	return clusterd_client_create(&options, &client, NULL);
}

static int end(void **state)
{
	(void)state;
	clusterd_client_destroy(client);
	fake_stop(&node);
	return 0;
}

#define until(condition)                                     \
	do {                                                 \
		for (int turns = 0; !(condition); turns++) { \
			assert_true(turns < TURNS_MAX);      \
			clusterd_client_poll(client, 1);     \
			fake_turn(&node);                    \
		}                                            \
	} while (0)

/* Answers once it is asked; returns when it is asked again, or told the end. */
static void say(const char *json, uint64_t number)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	until(asked != 0);
	uint32_t stream = asked;
	text.seen = number;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	asked = 0;
	told[0] = '\0';
	node.payload = json;
	fake_respond(&node, stream, &response, 0);
	until(asked != 0 || ended != 0);
}

static void tell(const char *name, const char *words)
{
	strcat(strcat(strcat(told, name), words), " ");
}

static void member_told(void *context, const struct clusterd_member *member, const struct clusterd_error *error)
{
	(void)context;
	if (error != NULL)
		ended = error->code;
	else
		tell(member->name, member->gone ? " gone" : member->leads ? " leads" : member->state);
}

static void lead_told(void *context, const struct clusterd_lead *lead, const struct clusterd_error *error)
{
	(void)context;
	if (error != NULL)
		ended = error->code;
	else
		tell(lead->state, lead->leader);
}

#define MEMBER(id, name, datacenter, state, leader)                                                                             \
	"{\"id\":" id ",\"name\":\"" name "\",\"address\":\"h:" id "\",\"datacenter\":\"" datacenter "\",\"state\":\"" state \
	"\",\"leader\":" leader "}"

static void members_are_told_when_they_have_changed(void **state)
{
	(void)state;
	struct clusterd_member_watch *watch = clusterd_member_watch_create(client, member_told, NULL);
	say("[" MEMBER("1", "a", "x", "alive", "true") "," MEMBER("2", "b", "x", "alive", "false") "]", 70);
	assert_string_equal(told, "a leads balive ");
	assert_int_equal(seen, 70);
	say("[" MEMBER("1", "a", "x", "alive", "true") "," MEMBER("2", "b", "x", "failed", "false") "]", 71);
	assert_string_equal(told, "bfailed ");
	say("[" MEMBER("2", "b", "x", "failed", "false") "," MEMBER("3", "c", "x", "alive", "true") "]", 72);
	assert_string_equal(told, "a gone c leads ");
	say("[" MEMBER("3", "c", "x", "alive", "true") "]", 73);
	assert_string_equal(told, "b gone ");
	say("{}", 74);
	assert_int_equal(ended, CLUSTERD_ERR_INVALID);
	clusterd_member_watch_destroy(watch);
}

static void who_leads_is_told_when_that_has_changed(void **state)
{
	(void)state;
	struct clusterd_lead_watch *watch = clusterd_lead_watch_create(client, lead_told, NULL);
	say("{\"node\":\"a\",\"state\":\"secondary\",\"leader\":\"b\",\"term\":2,\"requests\":1}", 70);
	assert_string_equal(told, "secondaryb ");
	say("{\"node\":\"a\",\"state\":\"secondary\",\"leader\":\"b\",\"term\":2,\"requests\":2}", 71);
	assert_string_equal(told, "");
	say("{\"node\":\"a\",\"state\":\"inactive\",\"leader\":\"\",\"term\":2,\"requests\":2}", 72);
	assert_string_equal(told, "inactive ");
	clusterd_lead_watch_destroy(watch);
}

static void assert_picked(const struct clusterd_member_watch *watch, const char *level, const char *local, const char *expected)
{
	const struct clusterd_member **members;
	size_t count;
	assert_int_equal(clusterd_members_pick(watch, level, local, &members, &count, NULL), 0);
	told[0] = '\0';
	for (size_t i = 0; i < count; i++)
		tell(members[i]->name, members[i]->datacenter);
	assert_string_equal(told, expected);
	clusterd_free(members);
}

static void members_are_picked_by_level(void **state)
{
	const struct clusterd_member **members;
	size_t count;
	(void)state;
	struct clusterd_member_watch *watch = clusterd_member_watch_create(client, member_told, NULL);
	assert_int_equal(clusterd_members_pick(watch, "one", "a", &members, &count, NULL), CLUSTERD_ERR_NOT_FOUND);
	say("[" MEMBER("1", "a", "x", "alive", "true") "," MEMBER("2", "b", "x", "alive", "false") ","
	    MEMBER("3", "c", "y", "alive", "false") "," MEMBER("4", "d", "y", "failed", "false") "]", 70);
	assert_picked(watch, "one", "a", "cy ");
	assert_picked(watch, "two", "a", "cy bx ");
	assert_picked(watch, "local_quorum", "a", "bx ");
	assert_picked(watch, "local_quorum", "c", "");
	assert_int_equal(clusterd_members_pick(watch, "three", "a", &members, &count, NULL), CLUSTERD_ERR_BUSY);
	assert_int_equal(clusterd_members_pick(watch, "most", "a", &members, &count, NULL), CLUSTERD_ERR_INVALID);
	assert_int_equal(clusterd_members_pick(watch, "one", "e", &members, &count, NULL), CLUSTERD_ERR_NOT_FOUND);
	clusterd_member_watch_destroy(watch);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(members_are_told_when_they_have_changed, begin, end),
		cmocka_unit_test_setup_teardown(who_leads_is_told_when_that_has_changed, begin, end),
		cmocka_unit_test_setup_teardown(members_are_picked_by_level, begin, end),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
