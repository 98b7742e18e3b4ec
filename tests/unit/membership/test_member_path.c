/* When a connection counts as silent, and what is tried then. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "membership/path.h"

static struct paths paths;
static struct path target, servers[2], agent;

static void add(struct path *path, uint64_t id, bool server)
{
	path_add(&paths, path, id);
	path->member = (struct path_member){.live = true, .server = server};
	path_opened(path, 0);
	path_acknowledged(path, PATH_ACK_PROGRESS);
}

static int set_up(void **state)
{
	(void)state;
	paths_init(&paths, 250);
	add(&target, 1, true);
	add(&agent, 2, false);
	add(&servers[0], 3, true);
	add(&servers[1], 4, true);
	return 0;
}

static struct path_actions pass(int ticks)
{
	while (--ticks > 0)
		path_tick(&paths, &target);
	return path_tick(&paths, &target);
}

static void only_progress_ends_a_silence(void **state)
{
	(void)state;
	path_sent(&target);
	assert_false(pass(4).try_direct);
	assert_true(pass(1).try_direct);
	path_closed(&target);
	path_opened(&target, 0);
	path_acknowledged(&target, 0);
	pass(1);
	assert_true(target.state.silent);
	path_acknowledged(&target, PATH_ACK_PROGRESS);
	assert_false(target.state.silent);
	assert_false(path_prefers(&target, 0)); /* the spare connection has come too late */
}

static void an_idle_connection_is_probed(void **state)
{
	(void)state;
	assert_true(pass(2).probe);
	pass(4);
	assert_true(target.state.silent);
}

static void only_servers_with_a_direct_path_relay(void **state)
{
	(void)state;
	path_sent(&target);
	assert_int_equal(pass(5).try_relay, 3);
	assert_int_equal(pass(1).try_relay, 4);
	path_opened(&servers[0], 4);
	assert_int_equal(pass(1).try_relay, 4);
	path_closed(&servers[1]);
	assert_int_equal(pass(1).try_relay, 0);
}

static void dialing_back_ranks_between_direct_and_relayed(void **state)
{
	(void)state;
	path_sent(&target);
	assert_false(pass(5).try_dial_back);
	target.member.may_dial_back = true;
	assert_true(pass(1).try_dial_back);
	path_opened(&target, servers[0].id);
	path_acknowledged(&target, PATH_ACK_PROGRESS);
	assert_true(path_prefers(&target, PATH_DIAL_BACK));
	path_opened(&target, PATH_DIAL_BACK);
	assert_true(path_prefers(&target, 0));
	assert_false(path_prefers(&target, servers[0].id));
	assert_true(path_accepts_relayed(&target));
	assert_int_equal(path_acknowledgement(&target, false), PATH_ACK_DIALED_BACK);
}

static void an_outbound_only_agent_is_never_dialed(void **state)
{
	(void)state;
	target.member = (struct path_member){.live = true, .indirect = true, .never_direct = true};
	assert_int_equal(path_route(&paths, &target), servers[0].id);
	target.member.may_dial_back = true;
	assert_int_equal(path_route(&paths, &target), PATH_DIAL_BACK);
	for (int i = 0; i < 50; i++)
		assert_false(pass(1).try_direct);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(only_progress_ends_a_silence, set_up),
		cmocka_unit_test_setup(an_idle_connection_is_probed, set_up),
		cmocka_unit_test_setup(only_servers_with_a_direct_path_relay, set_up),
		cmocka_unit_test_setup(dialing_back_ranks_between_direct_and_relayed, set_up),
		cmocka_unit_test_setup(an_outbound_only_agent_is_never_dialed, set_up),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
