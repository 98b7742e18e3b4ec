/* The names that a task sees in its networks. */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "overlay/names.h"

enum { DB = 1, WEB = 2, PROXY = 5, OTHER_DB = 6, STAGING = 7, FOREIGN = -1 };

static struct network_map map;

static int setup(void **state)
{
	(void)state;
	return network_map_parse(SLICE("range 10.9.0.0/24\nself 10.9.0.200 10.9.0.201\n"
	                               "service back 10.9.0.100 shop_db db db.example.com both\n"
	                               "task 1 10.9.0.1 10.9.0.201 0 3\n"
	                               "service back 10.9.0.101 web both\n"
	                               "task 2 10.9.0.2 10.9.0.201 0 3\n"
	                               "task 4 10.9.0.4 10.9.0.201 1 2\ntask 3 10.9.0.3 10.9.0.201 1 3\n"
	                               "service front 10.9.0.102 proxy web-1 db-0\ntask 5 10.9.0.5 10.9.0.201 0 3\n"
	                               "service front 10.9.0.105 proxy_0\n"
	                               "service front 10.9.0.103 web www\ntask 2 10.9.0.2 10.9.0.201 0 3\n"
	                               "service other 10.9.0.104 other_db db\ntask 6 10.9.0.6 10.9.0.201 0 3\n"
	                               "service staging~back 10.9.0.106 db\ntask 7 10.9.0.7 10.9.0.201 0 3\n"),
	                         &map, NULL);
}

static int teardown(void **state)
{
	(void)state;
	network_map_finish(&map);
	return 0;
}

/* The last byte of the only address, or 0 if the name does not exist. */
static int resolve(int client, const char *name)
{
	const struct name_answer answer = names_resolve(&map, IPV4(10, 9, 0, client), name);
	assert_in_range(answer.count, 0, 1);
	return answer.foreign ? FOREIGN : answer.count == 0 ? 0 : (int)(answer.addresses[0] & 255);
}

static void job_has_its_name_and_aliases(void **state)
{
	(void)state;
	assert_int_equal(resolve(WEB, "shop_db"), 100);
	assert_int_equal(resolve(WEB, "Shop-DB"), 100);
	assert_int_equal(resolve(WEB, "db.example.com"), 100);
	assert_int_equal(resolve(WEB, "shop"), 0);
	assert_int_equal(names_resolve(&map, IPV4(10, 9, 0, WEB), "both").count, 2);
}

static void names_belong_to_their_network(void **state)
{
	(void)state;
	assert_int_equal(resolve(WEB, "db"), 100);
	assert_int_equal(resolve(OTHER_DB, "db"), 104);
	assert_int_equal(resolve(PROXY, "db"), 0);
	assert_int_equal(resolve(DB, "www"), 0);
	assert_int_equal(resolve(WEB, "web"), 101);
	assert_int_equal(resolve(WEB, "web.front"), 103);
	assert_int_equal(resolve(DB, "web.front"), FOREIGN);
	assert_int_equal(resolve(99, "db"), 0);
}

static void task_has_a_name_unless_a_job_has_it(void **state)
{
	(void)state;
	assert_int_equal(resolve(DB, "db-0"), DB);
	assert_int_equal(resolve(DB, "web-1"), 3);
	assert_int_equal(resolve(DB, "web-0.back"), WEB);
	assert_int_equal(resolve(DB, "web-2"), 0);
	assert_int_equal(resolve(DB, "web-"), 0);
	assert_int_equal(resolve(WEB, "proxy-0"), 105);
}

static void alias_yields_to_a_task_but_not_to_that_of_an_alias(void **state)
{
	(void)state;
	assert_int_equal(resolve(WEB, "web-1"), 3);
	assert_int_equal(resolve(WEB, "web_1.back"), 3);
	assert_int_equal(resolve(WEB, "db-0"), 102);
	assert_true(names_is_of_task(SLICE("Shop-DB_12"), SLICE("shop_db")));
	assert_false(names_is_of_task(SLICE("shop-db"), SLICE("shop")));
	assert_false(names_is_of_task(SLICE("0"), SLICE("")));
}

static void only_names_with_a_dot_leave_the_node(void **state)
{
	(void)state;
	assert_int_equal(resolve(WEB, "example.com"), FOREIGN);
	assert_int_equal(resolve(WEB, "2.0.9.10.in-addr.arpa"), 0);
	assert_int_equal(resolve(WEB, "2.1.9.10.in-addr.arpa"), FOREIGN);
	assert_int_equal(resolve(WEB, ""), 0);
}

static void only_default_may_omit_the_namespace_of_a_service(void **state)
{
	(void)state;
	assert_int_equal(resolve(WEB, "db.service.clusterd"), FOREIGN);
	assert_int_equal(resolve(STAGING, "db"), 106);
	assert_int_equal(resolve(STAGING, "db.service.clusterd"), 0);
	assert_int_equal(resolve(STAGING, "_sql._tcp.db.service.clusterd"), 0);
	assert_int_equal(resolve(STAGING, "_udp.db.service.clusterd"), 0);
	assert_int_equal(resolve(STAGING, "db.staging.service.clusterd"), FOREIGN);
	assert_int_equal(resolve(STAGING, "_sql._tcp.db.default.service.clusterd"), FOREIGN);
	assert_int_equal(resolve(STAGING, "7f000001.addr.clusterd"), FOREIGN);
}

static void tasks_keep_the_search_list_of_the_host(void **state)
{
	(void)state;
	struct buffer text = BUFFER_EMPTY;
	names_resolv_conf(SLICE("# comment\nnameserver 127.0.0.53\noptions ndots:5\nsearch\texample.com"), &text);
	assert_string_equal(buffer_string(&text),
	                    "nameserver 169.254.77.53\noptions ndots:5\nsearch\texample.com\noptions ndots:0\n");
	buffer_finish(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(job_has_its_name_and_aliases),
		cmocka_unit_test(names_belong_to_their_network),
		cmocka_unit_test(task_has_a_name_unless_a_job_has_it),
		cmocka_unit_test(alias_yields_to_a_task_but_not_to_that_of_an_alias),
		cmocka_unit_test(only_names_with_a_dot_leave_the_node),
		cmocka_unit_test(only_default_may_omit_the_namespace_of_a_service),
		cmocka_unit_test(tasks_keep_the_search_list_of_the_host),
	};
	return cmocka_run_group_tests(tests, setup, teardown);
}
