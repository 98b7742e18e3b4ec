/* Cluster networks in the state machine: the settings of jobs, the addresses, and the maps that follow from them. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "job_fixture.h"

#include "base/memory.h"
#include "coordinator/network_maps.h"
#include "overlay/map.h"

#define KEY "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define SERVICE(name, settings) "job " name " { type = service exec = [\"serve\"] " settings " }"
#define WEB SERVICE("web", "network = {back: [], front: [\"www\"]} aliases = [\"app\"] count = 20")
#define DB SERVICE("db", "network = \"back\" health = {tcp: 5432}")

static struct network_map map;

static void reads_map_of(struct machine_fixture *fixture, uint64_t node)
{
	struct network_maps *maps;
	struct buffer text = BUFFER_EMPTY;
	network_map_finish(&map);
	assert_int_equal(network_maps_create(fixture->machine, fixture->catalog, &maps), 0);
	assert_int_equal(network_maps_print(maps, machine_node(fixture->machine, node), &text), 0);
	assert_int_equal(network_map_parse(slice_of(buffer_string(&text)), &map, NULL), 0);
	network_maps_destroy(maps);
	buffer_finish(&text);
}

static void announces(struct machine_fixture *fixture, uint64_t node)
{
	Log__Entry command = ENTRY_JOB_CONTROL(.action = JOB_ACTION_SET_TUNNEL, .node = node, .tunnel_port = 9191,
	                                       .tunnel_key = BYTES(KEY));
	machine_fixture_apply(fixture, &command);
}

static void assert_says(struct machine_fixture *fixture, const char *part)
{
	if (strstr(buffer_string(&fixture->text), part) == NULL)
		fail_msg("%s\nlacks: %s", fixture->text.data, part);
}

static void mistakes_are_refused(void **state)
{
	struct machine_fixture *fixture = *state;
	static const char *const mistakes[][2] = {
		{SERVICE("a", "network = \"Shop\""), "the name of a network consists of"},
		{SERVICE("a", "network = \"a\\nb\""), "the name of a network consists of"},
		{SERVICE("a", "network = []"), "a list of names"},
		{SERVICE("a", "network = [\"x\", \"x\"]"), "twice"},
		{SERVICE("a", "network = \"x\" aliases = [\"a b\"]"), "an alias is a host name"},
		{SERVICE("a", "network = {x: [\"a..b\"]}"), "an alias is a host name"},
		{SERVICE("a", "network = \"x\" sandbox = false"), "`network` needs `sandbox = true`"},
		{SERVICE("a", "aliases = [\"b\"]"), "`aliases` needs `network`"},
		{SERVICE("a", "ports = {p: {to: 80, address: \"127.0.0.1\"}}"), "`address` needs `network`"},
		{SERVICE("a", "network = \"x\" ports = {p: {to: 80, address: \"::1\"}}"), "an IPv4 address"},
		{SERVICE("a", "health = {tcp: 80}"), "the name of a port"},
	};
	for (size_t i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
		assert_int_equal(runs(fixture, mistakes[i][0]), 0);
		assert_says(fixture, mistakes[i][1]);
	}
}

static void job_keeps_its_address_and_a_task_returns_its_own(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	uint64_t job = runs(fixture, DB);
	char *address = mem_string(tells(fixture, "SELECT address FROM network_service"));
	places(fixture, job, 0, NODE_A);
	assert_tells(fixture, "SELECT job, task, address FROM network_task", "db|0|10.213.0.2");
	stops(fixture, job);
	exits(fixture, 1, 0);
	assert_tells(fixture, "SELECT kind FROM network_address ORDER BY kind", "host,router,service");
	assert_tells(fixture, "SELECT count(*) FROM network_service", "0");
	places(fixture, runs(fixture, DB), 0, NODE_A);
	assert_tells(fixture, "SELECT address FROM network_service", address);
	assert_tells(fixture, "SELECT address FROM network_task", "10.213.0.3");
	mem_free(address);
}

static void full_range_reclaims_the_addresses_of_ended_jobs(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	sets(fixture, "network_range", "10.9.0.0/28");
	stops(fixture, runs(fixture, DB));
	uint64_t job = runs(fixture, WEB);
	for (uint32_t task = 0; task < 11; task++)
		places(fixture, job, task, NODE_A);
	assert_tells(fixture,
	             "SELECT count(*), min(address & 255), max(address & 255), sum(job = 'db') FROM network_address",
	             "14|1|14|0");
	reads_map_of(fixture, NODE_A);
	assert_int_not_equal(table_get(&map.addresses, 10, 0), 0);
	assert_int_equal(table_get(&map.addresses, 11, 1), 0);
	network_map_finish(&map);
}

static void range_changes_only_while_it_is_unused(void **state)
{
	struct machine_fixture *fixture = *state;
	static const char *const wrong[] = {"10.0.0.0/8", "10.0.0.0/29", "127.1.0.0/16", "169.254.0.0/16",
	                                    "10.0.0.1/24"};
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
		sets(fixture, "network_range", wrong[i]);
		assert_says(fixture, "must be a range");
	}
	uint64_t job = runs(fixture, DB);
	sets(fixture, "network_range", "10.9.0.0/24");
	assert_says(fixture, "stop db");
	stops(fixture, job);
	sets(fixture, "network_range", "10.9.0.0/24");
	runs(fixture, DB);
	assert_tells(fixture, "SELECT address LIKE '10.9.0.%' FROM network_service", "1");
}

static void node_learns_only_of_its_own_networks(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	places(fixture, runs(fixture, DB), 0, NODE_A);
	reads_map_of(fixture, NODE_B);
	assert_int_equal(map.router, 0);
	places(fixture, runs(fixture, WEB), 0, NODE_B);
	reads_map_of(fixture, NODE_A);
	assert_int_equal(map.service_count, 2);
	assert_int_equal(map.peer_count, 0);
	reads_map_of(fixture, NODE_B);
	assert_int_equal(map.service_count, 3);
	assert_string_equal(map.services[1].names, "web app");
	assert_string_equal(map.services[2].names, "web app www");
	assert_tells(fixture, "SELECT value FROM job_setting WHERE name = 'web'",
	             "{\"back\":[\"app\"],\"front\":[\"app\",\"www\"]}");
	network_map_finish(&map);
}

static void peer_needs_a_key_and_a_task(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	places(fixture, runs(fixture, DB), 0, NODE_A);
	places(fixture, runs(fixture, WEB), 0, NODE_B);
	announces(fixture, NODE_B);
	reads_map_of(fixture, NODE_A);
	assert_int_equal(map.peer_count, 1);
	assert_string_equal(map.peers[0].key, KEY);
	is_lost(fixture, 2);
	reads_map_of(fixture, NODE_A);
	assert_int_equal(map.peer_count, 0);
	network_map_finish(&map);
}

static enum task_rank rank_now(struct machine_fixture *fixture)
{
	reads_map_of(fixture, NODE_A);
	enum task_rank rank = map.tasks[0].rank;
	network_map_finish(&map);
	return rank;
}

static void rank_follows_the_state_of_a_task(void **state)
{
	struct machine_fixture *fixture = *state;
	has_nodes(fixture);
	uint64_t job = runs(fixture, DB);
	places(fixture, job, 0, NODE_A);
	assert_int_equal(rank_now(fixture), RANK_STARTING);
	begins(fixture, 1);
	assert_int_equal(rank_now(fixture), RANK_RUNNING);
	tells_of(fixture, LOG_ALLOCATION_CHANGE(.id = 1, .event = ALLOCATION_EVENT_CHECKED, .healthy = true));
	assert_int_equal(rank_now(fixture), RANK_HEALTHY);
	stops(fixture, job);
	assert_int_equal(rank_now(fixture), RANK_DOUBTFUL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(mistakes_are_refused, machine_setup, machine_teardown),
		MACHINE_TEST(job_keeps_its_address_and_a_task_returns_its_own),
		MACHINE_TEST(full_range_reclaims_the_addresses_of_ended_jobs),
		MACHINE_TEST(range_changes_only_while_it_is_unused),
		MACHINE_TEST(node_learns_only_of_its_own_networks),
		MACHINE_TEST(peer_needs_a_key_and_a_task),
		MACHINE_TEST(rank_follows_the_state_of_a_task),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
