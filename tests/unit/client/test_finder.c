#include "fake_node.h"

#include "client/streams/finder.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

/* A node that has one topic, or none: it answers when it can, as a node does, and to who subscribes when the test says so. */

#define TURNS_MAX 5000 /* of up to 2 ms */

struct asked {
	uint32_t stream; /* 0: it is not */
	uint64_t version;
};

static struct fake node;
static struct clusterd_client *client;
static struct finder *finder;
static struct asked lookup, watch, subscription;
static struct {
	uint64_t id; /* 0: there is none */
	uint64_t version;
	char address[20];
} topic;
static char placed_at[20];
static int failures;

/* --- the node ------------------------------------------------------------------------------------------------------ */

static void take(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	(void)fake;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_LOOKUP_TOPIC)
		lookup.stream = stream;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_SUBSCRIBE)
		subscription.stream = stream;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_WATCH_TOPIC)
		watch = (struct asked){stream, request->watch_topic->version};
}

static void answer(struct asked *asked, bool subscribed)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Subscribed subscribe = CLUSTERD__WIRE__SUBSCRIBED__INIT;
	Clusterd__Wire__TopicState state = CLUSTERD__WIRE__TOPIC_STATE__INIT;
	Clusterd__Wire__Publication publication = CLUSTERD__WIRE__PUBLICATION__INIT;
	Clusterd__Wire__Publication *publications[] = {&publication};
	publication.address = topic.address;
	state.name = (char *)(uintptr_t) "t";
	state.kind = CLUSTERD__WIRE__TOPIC_KIND__TOPIC_STREAM;
	state.id = topic.id;
	state.version = topic.version;
	state.n_publications = topic.id != 0;
	state.publications = publications;
	subscribe.subscription = 1;
	subscribe.topic = &state;
	response.body_case = subscribed ? CLUSTERD__WIRE__RESPONSE__BODY_SUBSCRIBED
	                                : CLUSTERD__WIRE__RESPONSE__BODY_TOPIC;
	if (subscribed)
		response.subscribed = &subscribe;
	else
		response.topic = &state;
	fake_respond(&node, asked->stream, &response, subscribed && topic.id == 0 ? CLUSTERD_ERR_NOT_FOUND : 0);
	asked->stream = 0;
}

static void turn(void)
{
	struct pollfd wait = {clusterd_client_descriptor(client), POLLIN, 0};
	int timeout = clusterd_client_timeout_ms(client);
	poll(&wait, 1, timeout < 0 || timeout > 2 ? 2 : timeout);
	clusterd_client_dispatch(client);
	fake_turn(&node);
	if (lookup.stream != 0 && topic.id != 0)
		answer(&lookup, false);
	if (watch.stream != 0 && watch.version != topic.version)
		answer(&watch, false);
}

#define until(condition)                                     \
	do {                                                 \
		for (int turns = 0; !(condition); turns++) { \
			assert_true(turns < TURNS_MAX);      \
			turn();                              \
		}                                            \
	} while (0)

/* Who watches hears of it. */
static void becomes(uint64_t id, uint64_t version, const char *address)
{
	topic.id = id;
	topic.version = version;
	snprintf(topic.address, sizeof topic.address, "%s", address);
	for (int i = 0; i < 20; i++)
		turn();
}

/* --- who looks for it ---------------------------------------------------------------------------------------------- */

static bool found(void *context, const struct clusterd_topic *what, uint32_t part)
{
	(void)context;
	(void)what;
	(void)part;
	return true;
}

static bool placed(void *context, uint32_t part, const char *address, uint64_t allocation)
{
	(void)context;
	(void)allocation;
	(void)part;
	snprintf(placed_at, sizeof placed_at, "%s", address);
	return true;
}

static void failed(void *context, const struct error *error)
{
	(void)context;
	(void)error;
	failures++;
}

static void subscribed_to(const char *address)
{
	until(subscription.stream != 0);
	answer(&subscription, true);
	until(strcmp(placed_at, address) == 0);
}

/* It knows topic 1, which goes; it subscribes to topic 2, which came after it, and has no answer. */
static int set_up(void **state)
{
	static const struct finder_handler handler = {found, placed, failed};
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct finder_options wanted = {.topic = "t", .kind = CLUSTERD_TOPIC_STREAM};
	(void)state;
	lookup = watch = subscription = (struct asked){0};
	placed_at[0] = '\0';
	failures = 0;
	fake_start(&node, ANSWERS);
	node.take = take;
	options.addresses = node.address;
	assert_int_equal(clusterd_client_create(&options, &client, NULL), 0);
	finder = finder_create(client, &wanted, &handler, NULL);
	becomes(1, 1, "first");
	subscribed_to("first");
	becomes(0, 0, "");
	becomes(2, 2, "second");
	until(subscription.stream != 0);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	assert_int_equal(failures, 0);
	finder_destroy(finder);
	clusterd_client_destroy(client);
	fake_stop(&node);
	return 0;
}

static void topic_is_found_that_came_before_another_was_said_to_be_gone(void **state)
{
	struct asked late = subscription;
	(void)state;
	subscription.stream = 0;
	becomes(0, 0, "");
	becomes(3, 3, "third");
	fake_respond(&node, late.stream, &(Clusterd__Wire__Response)CLUSTERD__WIRE__RESPONSE__INIT,
	             CLUSTERD_ERR_NOT_FOUND);
	subscribed_to("third");
}

static void topic_that_ends_as_it_is_subscribed_to_is_waited_for(void **state)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Subscribed subscribed = CLUSTERD__WIRE__SUBSCRIBED__INIT;
	struct asked late = subscription;
	(void)state;
	subscription.stream = 0;
	becomes(0, 0, "");
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_SUBSCRIBED;
	response.subscribed = &subscribed; /* without a topic */
	fake_respond(&node, late.stream, &response, 0);
	becomes(3, 3, "third");
	subscribed_to("third");
}

static void publisher_is_followed_that_moved_before_one_had_subscribed(void **state)
{
	struct asked late = subscription;
	(void)state;
	becomes(2, 3, "moved");
	snprintf(topic.address, sizeof topic.address, "second");
	topic.version = 2;
	answer(&late, true);
	snprintf(topic.address, sizeof topic.address, "moved");
	topic.version = 3;
	until(strcmp(placed_at, "second") == 0);
	until(strcmp(placed_at, "moved") == 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(topic_is_found_that_came_before_another_was_said_to_be_gone),
		TEST(topic_that_ends_as_it_is_subscribed_to_is_waited_for),
		TEST(publisher_is_followed_that_moved_before_one_had_subscribed),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
