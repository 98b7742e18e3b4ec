/* A second process with a member's id is refused while the first one runs, and in no other case. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "peers_fixture.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

enum { JUDGE = 1, MEMBER, STRANGER };
enum former_address { SAME, CLOSED, SILENT, REASSIGNED };

static struct instance judge;
static struct instance first;
static struct instance second;

static void start(struct instance *instance, uint64_t id, uint64_t generation, uint16_t port)
{
	static uint64_t seed;
	instance_init(instance, id);
	instance->options.generation = generation;
	instance->options.seed = ++seed;
	instance_start(instance, port);
	if (instance != &judge)
		peers_address(instance->peers, JUDGE, judge.address);
}

static void begin(void)
{
	start(&judge, JUDGE, 1, 0);
	start(&first, MEMBER, 2, 0);
	peers_address(judge.peers, MEMBER, first.address);
}

static void end(void)
{
	instance_stop(&judge);
	instance_stop(&first);
	instance_stop(&second);
}

static bool is_decided(const void *context)
{
	const struct instance *sender = context;
	return sender->refusal.code != 0 || (judge.heard_count > 0 && judge.exchanged[0] != '\0');
}

static bool is_heard(struct instance *sender)
{
	judge.heard_count = 0;
	judge.exchanged[0] = '\0';
	instance_send(sender, &judge, FRAME_RPC, 0, "frame");
	peers_exchange(sender->peers, judge.address, SLICE("gossip"));
	run_until(is_decided, sender);
	return judge.heard_count > 0 || judge.exchanged[0] != '\0';
}

static void a_copy_of_any_generation_is_refused(void **state)
{
	(void)state;
	for (uint64_t generation = 1; generation <= 3; generation++) {
		for (int has_met = 0; has_met <= 1; has_met++) {
			begin();
			assert_true(!has_met || is_heard(&first));
			start(&second, MEMBER, generation, 0);
			assert_false(is_heard(&second));
			assert_int_equal(judge.copied, MEMBER);
			assert_true(is_heard(&first));
			assert_int_equal(first.refusal.code, 0);
			end();
		}
	}
}

static int listen_silently(uint16_t port)
{
	struct sockaddr_in address = {
		.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	assert_int_equal(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
	assert_int_equal(bind(listener, (struct sockaddr *)&address, sizeof address), 0);
	assert_int_equal(listen(listener, 8), 0);
	return listener;
}

static void a_restart_is_accepted_whatever_is_at_the_former_address(void **state)
{
	(void)state;
	for (enum former_address former = SAME; former <= REASSIGNED; former++) {
		begin();
		assert_true(is_heard(&first));
		uint16_t port = service_port(first.service);
		instance_stop(&first);
		int listener = former == SILENT ? listen_silently(port) : -1;
		if (former == REASSIGNED)
			start(&first, STRANGER, 1, port);
		start(&second, MEMBER, 3, former == SAME ? port : 0);
		assert_true(is_heard(&second));
		assert_int_equal(judge.copied, 0);
		if (listener >= 0)
			close(listener);
		end();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_copy_of_any_generation_is_refused),
		cmocka_unit_test(a_restart_is_accepted_whatever_is_at_the_former_address),
	};
	return cmocka_run_group_tests(tests, fixture_setup, fixture_teardown);
}
