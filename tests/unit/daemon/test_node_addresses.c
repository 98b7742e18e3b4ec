/* The choice of a node's own address, and the remembered addresses of names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/transport/own_address.h"
#include "daemon/transport/reached_names.h"
#include "os/file.h"
#include "peers_fixture.h"

#include <stdio.h>
#include <unistd.h>

static void each_address_beats_those_before_it(void **state)
{
	const struct own_address all[] = {
		{.interface = "eth0", .connected = true},
		{.interface = "docker0", .lasting = true},
		{.interface = "eth1", .connected = true, .lasting = true},
		{.interface = "wlan0", .connected = true, .routed = true},
		{.interface = "wlan0", .connected = true, .lasting = true},
		{.interface = "wlan0", .connected = true, .lasting = true, .routed = true},
		{.interface = "eth2", .former = true},
	};
	(void)state;
	assert_null(own_address_choose(all, 0));
	for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
		assert_ptr_equal(own_address_choose(all, i + 1), &all[i]);
}

static void the_lasting_address_is_in_the_prefix_of_the_route(void **state)
{
	static const char *const texts[] = {"[fd02::5]:1", "[fd01::5]:1", "[fd01::abcd]:1"};
	struct own_address all[] = {{.lasting = true}, {.lasting = true}, {.routed = true}};
	(void)state;
	for (size_t i = 0; i < 3; i++)
		assert_true(address_parse(texts[i], &all[i].address));
	assert_ptr_equal(own_address_choose(all, 3), &all[1]);
}

static void a_link_local_address_comes_last(void **state)
{
	struct own_address all[] = {{.interface = "eth0", .connected = true, .routed = true}, {.interface = "eth1"}};
	(void)state;
	assert_true(address_parse("169.254.1.2:1", &all[0].address));
	assert_true(address_parse("10.0.0.2:1", &all[1].address));
	assert_ptr_equal(own_address_choose(all, 1), &all[0]);
	assert_ptr_equal(own_address_choose(all, 2), &all[1]);
	all[0].on_link = true; /* The node that it joins has such an address too. */
	assert_ptr_equal(own_address_choose(all, 2), &all[0]);
	all[0].on_link = false;
	all[0].former = true;
	assert_ptr_equal(own_address_choose(all, 2), &all[0]);
}

static void names_outlast_a_restart_and_bad_lines(void **state)
{
	struct address addresses[ADDRESS_CHOICES];
	char text[ADDRESS_TEXT_SIZE];
	char path[256];
	(void)state;
	snprintf(path, sizeof path, "%s/names", fixture_directory);
	assert_int_equal(
		file_replace(AT_FDCWD, path, SLICE("a 10.0.0.9\nab ?\n\nab 10.0.0.2\nab 10.0"), 0600, FILE_ATOMIC), 0);
	struct reached_names *names = reached_names_load(path);
	assert_true(address_parse("[fd00::1]:9189", &addresses[0]));
	reached_names_set(names, "a:9189", addresses, 1);
	reached_names_destroy(names);

	names = reached_names_load(path);
	assert_int_equal(reached_names_find(names, "b:1", addresses), 0);
	assert_int_equal(reached_names_find(names, "ab:1", addresses), 1);
	assert_int_equal(reached_names_find(names, "a:1", addresses), 1);
	address_format(&addresses[0], text);
	assert_string_equal(text, "[fd00::1]:1");
	assert_int_equal(unlink(path), 0);
	reached_names_set(names, "a:9189", addresses, 1);
	assert_int_equal(access(path, F_OK), -1); /* nothing new, so nothing was written */
	reached_names_destroy(names);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_address_beats_those_before_it),
		cmocka_unit_test(the_lasting_address_is_in_the_prefix_of_the_route),
		cmocka_unit_test(a_link_local_address_comes_last),
		cmocka_unit_test_setup_teardown(names_outlast_a_restart_and_bad_lines, fixture_setup, fixture_teardown),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
