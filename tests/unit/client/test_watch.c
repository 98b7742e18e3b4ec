#include "fake_node.h"

#include "client/clusterd.h"

#include <stdio.h>

/* A node that lists two pages, the second of which has what another node knew: less. */

#define TURNS_MAX 5000 /* of up to 2 ms */

static struct fake node;
static struct clusterd_client *client;
static uint32_t asked;     /* for a page; 0: it is not */
static uint64_t from;      /* of the changes that were asked for */
static int told;

static void take(struct fake *fake, uint32_t stream, const Clusterd__Wire__Request *request)
{
	(void)fake;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_LIST_KEYS)
		asked = stream;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_WATCH_KEYS)
		from = request->watch_keys->from;
}

static void tell_page(const char *name, uint64_t version, bool more)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Keys keys = CLUSTERD__WIRE__KEYS__INIT;
	Clusterd__Wire__Key key = CLUSTERD__WIRE__KEY__INIT;
	Clusterd__Wire__Key *list[] = {&key};
	key.key = (char *)(uintptr_t)name;
	key.version = key.created = 1;
	keys.keys = list;
	keys.n_keys = 1;
	keys.version = version;
	keys.truncated = more;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_KEYS;
	response.keys = &keys;
	fake_respond(&node, asked, &response, 0);
	asked = 0;
}

#define until(condition)                                     \
	do {                                                 \
		for (int turns = 0; !(condition); turns++) { \
			assert_true(turns < TURNS_MAX);      \
			clusterd_client_poll(client, 1);     \
			fake_turn(&node);                    \
		}                                            \
	} while (0)

static void changed(void *context, const struct clusterd_key *key, const struct clusterd_error *error)
{
	(void)context;
	assert_null(error);
	assert_true(key->state);
	told++;
}

static void nothing_is_missed_between_pages_of_several_nodes(void **state)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_watch_options wanted = CLUSTERD_WATCH_OPTIONS;
	(void)state;
	fake_start(&node, ANSWERS);
	node.take = take;
	options.addresses = node.address;
	assert_int_equal(clusterd_client_create(&options, &client, NULL), 0);
	wanted.key = "";
	wanted.prefix = wanted.state = true;
	wanted.changed = changed;
	struct clusterd_watch *watch = clusterd_watch_create(client, &wanted);
	until(asked != 0);
	tell_page("a", 10, true);
	until(asked != 0);
	assert_int_equal(told, 1);
	assert_int_equal(clusterd_watch_version(watch), 0); /* there is more to come */
	tell_page("b", 8, false);
	until(from != 0);
	assert_int_equal(told, 2);
	assert_int_equal(from, 9);
	assert_int_equal(clusterd_watch_version(watch), 9);
	clusterd_watch_destroy(watch);
	clusterd_client_destroy(client);
	fake_stop(&node);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_is_missed_between_pages_of_several_nodes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
