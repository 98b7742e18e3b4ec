/* The map of a node, and the rules that follow from it. tests/cluster/networks tests what the kernel makes of them. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "overlay/rules.h"

#include <stdio.h>

#define KEY "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
#define HEAD "range 10.9.0.0/24\nself 10.9.0.200 10.9.0.201\npeer 10.9.0.211 " KEY " 9191 b.example node b\n"
#define HERE " 10.9.0.201 "
#define THERE " 10.9.0.211 "
#define WEB HEAD "service shop 10.9.0.100 web\n"

static struct network_view view;
static struct buffer text;

static int teardown(void **state)
{
	(void)state;
	network_view_finish(&view);
	buffer_finish(&text);
	return 0;
}

/* All of this node's tasks are attached. */
static void has_map(const char *map)
{
	network_view_finish(&view);
	assert_int_equal(network_map_parse(slice_of(map), &view.map, NULL), 0);
	for (size_t i = 0; i < view.map.task_count; i++)
		table_put(&view.attached, view.map.tasks[i].id, 1);
}

static void append_rules(typeof(rules_for_router) *fill, const char *interface)
{
	struct nft_table table = {};
	fill(&view, interface, &table);
	nft_write_whole(&table, &text);
	nft_table_finish(&table);
}

static const char *router_rules(void)
{
	buffer_clear(&text);
	append_rules(rules_for_router, "wg");
	return buffer_string(&text);
}

static const char *host_rules(void)
{
	buffer_clear(&text);
	append_rules(rules_for_host, "link");
	return buffer_string(&text);
}

static void assert_has(const char *script, const char *part)
{
	if (strstr(script, part) == NULL)
		fail_msg("%s\nlacks: %s", script, part);
}

#define SHOP "clusterd_network_73686f70"
#define BACK "clusterd_network_6261636b"
#define FRONT "clusterd_network_66726f6e74"
#define assert_backends(rules) \
	assert_has(router_rules(), "chain clusterd_service_0a090064 { ip saddr != @" SHOP " return; " rules " }")

static void addresses_and_ranges_are_strict(void **state)
{
	(void)state;
	static const char *const wrong[] = {"",         "1.2.3",  "1.2.3.4.", "1.2.3.256", "01.2.3.4",
	                                    "1.2.3.4 ", "1..3.4", "-1.2.3.4", "1.2.3.1000"};
	uint32_t address;
	struct ipv4_range range;
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
		assert_false(ipv4_parse(slice_of(wrong[i]), &address));
	assert_false(ipv4_range_parse(SLICE("10.0.0.1/24"), &range));
	assert_false(ipv4_range_parse(SLICE("10.0.0.0/33"), &range));
	assert_true(ipv4_range_parse(SLICE("10.0.0.0/8"), &range));
	assert_true(ipv4_ranges_overlap((struct ipv4_range){IPV4(10, 255, 255, 255), 32}, range));
	assert_false(ipv4_ranges_overlap(range, (struct ipv4_range){IPV4(11, 0, 0, 0), 16}));
}

static void malformed_map_is_refused_and_a_newer_one_is_not(void **state)
{
	(void)state;
	static const char *const wrong[] = {"task 1 10.9.0.1 10.9.0.201 0 3", WEB "task 1 10.9.0.1", "self 1 2",
	                                    "peer 10.9.0.2 short 1 host name", "port 1 65536 1 0.0.0.0"};
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
		assert_int_equal(network_map_parse(slice_of(wrong[i]), &view.map, NULL), ERR_INVALID);
	has_map(WEB "novelty 1 2\ntask 7 10.9.0.1" HERE "0 3 more\nunaddressed 8\n");
	assert_int_equal(table_get(&view.map.addresses, 7, 0), IPV4(10, 9, 0, 1));
	assert_int_equal(table_get(&view.map.addresses, 8, 1), 0);
	assert_string_equal(view.map.peers[0].name, "node b");
}

static void service_leads_to_its_best_tasks(void **state)
{
	(void)state;
	has_map(WEB "task 1 10.9.0.1" HERE "0 3\ntask 2 10.9.0.2" THERE "1 2\ntask 3 10.9.0.3" THERE "2 3\n");
	assert_backends("numgen random mod 2 0 dnat to 10.9.0.1; dnat to 10.9.0.3;");
	has_map(WEB "task 1 10.9.0.1" HERE "0 1\ntask 2 10.9.0.2" THERE "1 2\n");
	assert_backends("dnat to 10.9.0.2;");
	has_map(WEB "task 1 10.9.0.1" HERE "0 1\ntask 2 10.9.0.2" THERE "1 0\n");
	assert_backends("dnat to 10.9.0.1;");
	has_map(WEB "task 2 10.9.0.2" THERE "1 0\n");
	assert_null(strstr(router_rules(), "10.9.0.100"));
}

static void node_uses_what_it_knows_without_the_leader(void **state)
{
	(void)state;
	has_map(WEB "task 1 10.9.0.1" HERE "0 3\ntask 2 10.9.0.2" THERE "1 3\n");
	table_put(&view.silent, IPV4(10, 9, 0, 211), 1);
	assert_backends("dnat to 10.9.0.1;");
	table_remove(&view.attached, 1);
	assert_backends("dnat to 10.9.0.2;");
	has_map(WEB "task 1 10.9.0.1" HERE "0 0\n");
	assert_backends("dnat to 10.9.0.1;");
}

static void task_accepts_only_members_of_its_networks(void **state)
{
	(void)state;
	has_map(HEAD "service back 10.9.0.100 db\ntask 1 10.9.0.1" HERE "0 3\n"
	             "service back 10.9.0.101 web\ntask 2 10.9.0.2" HERE "0 3\n"
	             "service front 10.9.0.102 proxy\ntask 3 10.9.0.3" THERE "0 3\n"
	             "service front 10.9.0.103 web\ntask 2 10.9.0.2" HERE "0 3\n");
	const char *script = router_rules();
	assert_has(script, "elements = { 10.9.0.1, 10.9.0.2, }");
	assert_has(script, "elements = { 10.9.0.3, 10.9.0.2, }");
	assert_has(script, "{ 10.9.0.1 : goto " BACK
	                   "_guard, 10.9.0.2 : goto clusterd_guard_0a090002, 10.9.0.3 : goto " FRONT "_guard, }");
	assert_has(script, "chain " FRONT "_guard { ip saddr @" FRONT " accept; goto clusterd_refuse; }");
	assert_has(script, "iifname $clusterd_tunnel oifname $clusterd_tunnel goto clusterd_refuse");
	assert_has(script, "chain " BACK "_guard { ip saddr @" BACK " accept; goto clusterd_refuse; }");
	assert_has(script, "chain clusterd_guard_0a090002 { ip saddr @" BACK " accept; ip saddr @" FRONT
	                   " accept; goto clusterd_refuse; }");
	assert_has(script, "set clusterd_remote_tasks { type ipv4_addr; elements = { 10.9.0.3, }");
}

#define PORTS \
	WEB "task 1 10.9.0.1" HERE "0 3\nport 1 8080 80 0.0.0.0\nport 1 8081 81 127.0.0.1\nport 1 8082 82 192.0.2.1\n"

static void ports_are_published_while_their_task_is_attached(void **state)
{
	(void)state;
	has_map(PORTS);
	assert_has(router_rules(), "{ 8080 : 10.9.0.1 . 80, 8082 : 10.9.0.1 . 82, }");
	assert_has(strstr(text.data, "map clusterd_loopback_ports"), "{ 8081 : 10.9.0.1 . 81, }");
	assert_has(host_rules(), "set clusterd_everywhere { type inet_service; elements = { 8080, }");
	assert_has(text.data, "{ 127.0.0.1 . 8081, 192.0.2.1 . 8082, }");
	assert_null(strstr(text.data, "10.9.0.1 "));
	table_remove(&view.attached, 1);
	assert_null(strstr(router_rules(), "808"));
	assert_null(strstr(host_rules(), "808"));
}

static void node_on_loopback_publishes_only_there(void **state)
{
	(void)state;
	has_map("daemon 9191 127.0.0.1 -\nendpoint 9189 127.0.0.1\nendpoint 9189 127.0.0.2\n" PORTS);
	assert_has(host_rules(), "set clusterd_everywhere { type inet_service; }");
	assert_has(text.data, "{ 127.0.0.1 . 8080, 10.9.0.200 . 8080, 127.0.0.1 . 8081, 192.0.2.1 . 8082, }");
	assert_has(text.data, "elements = { 9189 : 127.0.0.1, }");
}

static void peer_may_send_only_for_its_own_tasks(void **state)
{
	(void)state;
	has_map("daemon 9000 0.0.0.0 -\n" WEB "task 1 10.9.0.1" HERE "0 3\ntask 2 10.9.0.2" THERE "1 3\n"
	        "service zoo 10.9.0.101 web\ntask 2 10.9.0.2" THERE "1 3\n");
	rules_for_tunnel(&view.map, "private", (const char *const[]){"192.0.2.2:9191"}, &text);
	assert_string_equal(buffer_string(&text), "[Interface]\nPrivateKey = private\nListenPort = 9000\n"
	                                          "[Peer]\nPublicKey = " KEY "\nEndpoint = 192.0.2.2:9191\n"
	                                          "AllowedIPs = 10.9.0.211/32\nAllowedIPs = 10.9.0.2/32\n");
}

static bool is_one_of(const char *word, const char *list)
{
	char padded[64];
	snprintf(padded, sizeof padded, " %s ", word);
	return strstr(list, padded) != NULL;
}

/* A word names something if it has a sigil, or if it follows one of these keywords. */
static void no_name_can_become_a_reserved_word(void **state)
{
	(void)state;
	size_t names = 0;
	has_map("endpoint 9189 127.0.0.1\n" PORTS "task 2 10.9.0.2" THERE "1 3\n");
	append_rules(rules_for_router, "wg");
	append_rules(rules_for_host, "clusterd_link");
	rules_for_task(RULES_TABLE, &text);
	buffer_string(&text);
	const char *before = "";
	const char *last = "";
	for (char *rest = NULL, *word = strtok_r(text.data, " \t\n;,{}", &rest); word != NULL;
	     before = last, last = word, word = strtok_r(NULL, " \t\n;,{}", &rest)) {
		bool has_sigil = word[0] == '$' || word[0] == '@';
		bool is_operand = is_one_of(last, " define set map chain goto jump counter flowtable ") &&
		                  !(strcmp(last, "set") == 0 && is_one_of(before, " size mark "));
		if (!has_sigil && !is_operand && strcmp(before, "table") != 0)
			continue;
		names++;
		if (strcmp(word, "clusterd") != 0 && strncmp(word + has_sigil, "clusterd_", strlen("clusterd_")) != 0)
			fail_msg("nft may come to reserve the name %s", word);
	}
	assert_true(names > 70);
}

static void mtu_is_within_its_limits(void **state)
{
	(void)state;
	assert_int_equal(network_map_parse(SLICE("mtu 575"), &view.map, NULL), ERR_INVALID);
	assert_int_equal(network_map_parse(SLICE("mtu 8921"), &view.map, NULL), ERR_INVALID);
	has_map("mtu 1200\n" WEB);
	assert_int_equal(view.map.mtu, 1200);
}

static void a_standby_gets_no_connection_of_its_service(void **state)
{
	(void)state;
	has_map(WEB "task 1 10.9.0.1" HERE "0 3\nstandby\ntask 2 10.9.0.2" THERE "1 1\n");
	assert_backends("dnat to 10.9.0.2;");
	assert_has(router_rules(), "clusterd_standby_tasks { type ipv4_addr; elements = { 10.9.0.1, }");
	has_map(WEB "task 1 10.9.0.1" HERE "0 3\nstandby\n");
	assert_null(strstr(router_rules(), "clusterd_service_"));
}

static void only_a_node_of_the_ingress_lets_its_group_in(void **state)
{
	(void)state;
	has_map(HEAD "ingress 10.9.0.211\nupstream 10.9.0.1" HERE "20000 80\n");
	assert_has(router_rules(), "clusterd_ingress_routers { type ipv4_addr; elements = { 10.9.0.211, }");
	assert_null(strstr(router_rules(), "ip saddr $clusterd_first accept"));
	assert_null(strstr(host_rules(), "skgid"));
	has_map(HEAD "ingress 10.9.0.201\nupstream 10.9.0.1" THERE "20000 80\n");
	assert_has(router_rules(), "ip saddr $clusterd_first accept");
	assert_has(router_rules(), "clusterd_remote_tasks { type ipv4_addr; elements = { 10.9.0.1, }");
	assert_has(host_rules(), "skgid 65530");
}

/* Returns the script without its variables, or NULL if the table must be replaced. */
static const char *changes(const char *before, const char *after)
{
	struct nft_table tables[2] = {};
	for (size_t i = 0; i < 2; i++) {
		has_map(i == 0 ? before : after);
		rules_for_router(&view, "wg", &tables[i]);
	}
	buffer_clear(&text);
	bool is_possible = nft_write_changes(&tables[0], &tables[1], &text);
	size_t skipped = text.size != 0 ? tables[1].variables.size : 0;
	nft_table_finish(&tables[0]);
	nft_table_finish(&tables[1]);
	return is_possible ? buffer_string(&text) + skipped : nullptr;
}

#define TASK(number) "task " #number " 10.9.0." #number THERE "0 3\n"

static void a_change_touches_only_what_has_changed(void **)
{
	static const char one[] = WEB TASK(1);
	static const char both[] = HEAD "service back 10.9.0.101 db\n" TASK(2) "service shop 10.9.0.100 web\n" TASK(1);
	assert_string_equal(changes(one, one), "");
	assert_has(changes(one, both), "add element ip clusterd clusterd_guards { 10.9.0.2 : goto " BACK "_guard, }\n");
	assert_true(strstr(text.data, SHOP) == nullptr && strstr(text.data, "delete") == nullptr);
	assert_has(changes(both, one), "delete set ip clusterd " BACK "\n");
	assert_true(strstr(text.data, SHOP) == nullptr && strstr(text.data, "10.9.0.1,") == nullptr);
	assert_string_equal(changes(one, WEB TASK(1) "upstream 10.9.0.1" THERE "20000 80\n"),
	                    "add element ip clusterd clusterd_upstream_ports { 10.9.0.1 . 20000 : 10.9.0.1 . 80, }\n"
	                    "add element ip clusterd clusterd_upstreams { 10.9.0.1 . 80, }\n");
	assert_has(changes(one, WEB TASK(1) TASK(2)), "flush chain ip clusterd clusterd_service_0a090064\n");
	assert_null(changes(one, WEB TASK(1) "self 10.9.0.202 10.9.0.203\n"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_change_touches_only_what_has_changed, teardown),
		cmocka_unit_test_teardown(a_standby_gets_no_connection_of_its_service, teardown),
		cmocka_unit_test_teardown(only_a_node_of_the_ingress_lets_its_group_in, teardown),
		cmocka_unit_test_teardown(addresses_and_ranges_are_strict, teardown),
		cmocka_unit_test_teardown(malformed_map_is_refused_and_a_newer_one_is_not, teardown),
		cmocka_unit_test_teardown(service_leads_to_its_best_tasks, teardown),
		cmocka_unit_test_teardown(node_uses_what_it_knows_without_the_leader, teardown),
		cmocka_unit_test_teardown(task_accepts_only_members_of_its_networks, teardown),
		cmocka_unit_test_teardown(ports_are_published_while_their_task_is_attached, teardown),
		cmocka_unit_test_teardown(node_on_loopback_publishes_only_there, teardown),
		cmocka_unit_test_teardown(peer_may_send_only_for_its_own_tasks, teardown),
		cmocka_unit_test_teardown(no_name_can_become_a_reserved_word, teardown),
		cmocka_unit_test_teardown(mtu_is_within_its_limits, teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
