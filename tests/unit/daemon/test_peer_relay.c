/* Relayed connections on real sockets. The sender has an address for the target at which nothing listens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/transport/peers_internal.h"
#include "peers_fixture.h"
#include "slowness.h"

enum { SENDER = 1, SERVER, TARGET };
#define LARGE_FRAMES 50

static struct instance sender, server, target;

static void introduce(struct instance *to, uint64_t member, const char *address)
{
	peers_address(to->peers, member, address);
	peers_describe(to->peers, member,
	               (struct path_member){.live = true, .server = member == SERVER, .connect = true});
}

static int set_up(void **state)
{
	struct instance gone;
	struct instance *all[] = {&sender, &server, &target, &gone};
	int code = fixture_setup(state);
	for (uint64_t i = 0; i < 4; i++) {
		instance_init(all[i], i + 1);
		all[i]->options.stall_ms = 600000;
		all[i]->options.connect_ms = (msec)PEERS_CONNECT_MS * slowness(); /* sending blocks the shared loop */
		instance_start(all[i], 0);
	}
	instance_stop(&gone);
	introduce(&sender, SERVER, server.address);
	introduce(&sender, TARGET, gone.address);
	return code;
}

static int tear_down(void **state)
{
	instance_stop(&sender);
	instance_stop(&server);
	instance_stop(&target);
	return fixture_teardown(state);
}

static bool is_relayed(const void *context)
{
	(void)context;
	return sender.paths[TARGET].relay == SERVER && !sender.paths[TARGET].silent;
}

static bool was_refused_often(const void *context)
{
	return is_relayed(context) || service_counts(server.service)->accepted >= 5;
}

static bool has_all(const void *context)
{
	(void)context;
	return target.heard_count == LARGE_FRAMES;
}

static void both_ends_must_be_members(void **state)
{
	(void)state;
	introduce(&server, TARGET, target.address);
	run_until(was_refused_often, NULL);
	assert_false(is_relayed(NULL));
	peers_address(server.peers, TARGET, "");
	introduce(&server, SENDER, sender.address);
	run_for(1200);
	assert_false(is_relayed(NULL));
	introduce(&server, TARGET, target.address);
	run_until(is_relayed, NULL);
}

static void send_to_slow_target(void)
{
	static char megabyte[1 << 20];
	introduce(&server, SENDER, sender.address);
	run_until(is_relayed, NULL);
	int downs = sender.downs;
	peers_set_reading(target.peers, false);
	for (uint32_t i = 0; i < LARGE_FRAMES; i++)
		peers_send(sender.peers, TARGET, FRAME_RPC, i, NULL, &(struct slice){megabyte, sizeof megabyte}, 1);
	run_for(2000);
	assert_true(stream_queued(peer_find(sender.peers, TARGET)->out->stream) > sizeof megabyte);
	peers_set_reading(target.peers, true);
	run_until(has_all, NULL);
	for (uint32_t i = 0; i < LARGE_FRAMES; i++)
		assert_int_equal(target.heard[i].stream, i);
	assert_int_equal(target.heard[0].member, SENDER);
	assert_int_equal(server.heard_count, 0);
	assert_int_equal(sender.downs, downs);
}

static void a_target_that_does_not_read_slows_the_sender(void **state)
{
	(void)state;
	introduce(&server, TARGET, target.address);
	send_to_slow_target();
}

static void so_does_one_that_dials_back(void **state)
{
	(void)state;
	peers_address(server.peers, TARGET, sender.address); /* the two have the same private address */
	peers_describe(
		server.peers, TARGET,
		(struct path_member){
			.live = true, .connect = true, .may_dial_back = true, .indirect = true, .never_direct = true});
	introduce(&target, SERVER, server.address);
	send_to_slow_target();
	assert_int_equal(server.paths[TARGET].relay, PATH_DIAL_BACK);
	assert_int_equal(peers_counts(server.peers)->refused[REFUSAL_OTHER_NODE], 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(both_ends_must_be_members, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_target_that_does_not_read_slows_the_sender, set_up, tear_down),
		cmocka_unit_test_setup_teardown(so_does_one_that_dials_back, set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
