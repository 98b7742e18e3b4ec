/* Encrypted gossip datagrams. */
#include "daemon/transport/datagrams.h"
#include "wire/crypto/sealer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define OLD "the old cluster secret"
#define NEW "the new cluster secret"
#define A "10.0.0.1:9189"
#define B "10.0.0.2:9189"
#define C "10.0.0.3:9189"

static struct secret *secrets[2];
static struct datagrams *a;
static struct datagrams *b;
static struct buffer sent[SEALER_WINDOW + 2];

static struct secret *secret_of(const char *in_use, const char *accepted)
{
	struct secret *secret = NULL;
	assert_int_equal(secret_create(slice_of(in_use), &secret, NULL), 0);
	if (accepted != NULL)
		assert_int_equal(secret_add_key(secret, slice_of(accepted), NULL), 0);
	return secret;
}

static int set_up(void **state)
{
	(void)state;
	secrets[0] = secret_of(OLD, NULL);
	secrets[1] = secret_of(OLD, NULL);
	a = datagrams_create(secrets[0], 1, A);
	b = datagrams_create(secrets[1], 2, B);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	datagrams_destroy(a);
	datagrams_destroy(b);
	secret_destroy(secrets[0]);
	secret_destroy(secrets[1]);
	for (size_t i = 0; i < sizeof sent / sizeof sent[0]; i++)
		buffer_finish(&sent[i]);
	return 0;
}

static void send_from(struct datagrams *sender, const char *to, size_t index)
{
	buffer_clear(&sent[index]);
	datagrams_seal(sender, to, SLICE("some gossip"), &sent[index]);
}

static enum seal_refusal receive(struct datagrams *receiver, size_t index)
{
	struct slice message;
	enum seal_refusal refusal = datagrams_open(receiver, C, buffer_slice(&sent[index]), &message);
	assert_true(refusal != SEAL_INTACT || slice_is(message, "some gossip"));
	datagrams_handled(receiver);
	return refusal;
}

static bool is_readable(size_t index)
{
	return memmem(sent[index].data, sent[index].size, "gossip", strlen("gossip")) != NULL;
}

static void message_is_hidden_and_every_change_is_noticed(void **state)
{
	(void)state;
	send_from(a, B, 0);
	assert_false(is_readable(0));
	assert_int_equal(sent[0].size, SEALER_OVERHEAD + strlen("some gossip"));
	for (size_t i = 0; i < 8 * sent[0].size; i++) {
		sent[0].data[i / 8] = (char)(sent[0].data[i / 8] ^ (1 << i % 8));
		assert_int_not_equal(receive(b, 0), SEAL_INTACT);
		sent[0].data[i / 8] = (char)(sent[0].data[i / 8] ^ (1 << i % 8));
	}
	assert_int_equal(receive(b, 0), SEAL_INTACT);
	while (sent[0].size-- > 1)
		assert_int_not_equal(receive(b, 0), SEAL_INTACT);
}

static void replays_are_refused_and_reordering_is_not(void **state)
{
	(void)state;
	for (size_t i = 0; i <= SEALER_WINDOW + 1; i++)
		send_from(a, B, i);
	assert_int_equal(receive(b, SEALER_WINDOW), SEAL_INTACT);
	assert_int_equal(receive(b, 0), SEAL_REPLAYED);
	for (size_t i = 1; i < SEALER_WINDOW; i++)
		assert_int_equal(receive(b, i), SEAL_INTACT);
	assert_int_equal(receive(b, SEALER_WINDOW + 1), SEAL_INTACT);
	for (size_t i = 0; i <= SEALER_WINDOW + 1; i++)
		assert_int_equal(receive(b, i), SEAL_REPLAYED);

	datagrams_destroy(a);
	a = datagrams_create(secrets[0], 3, A);
	send_from(a, B, 0);
	assert_int_equal(receive(b, 0), SEAL_INTACT);
	assert_int_equal(receive(b, SEALER_WINDOW), SEAL_REPLAYED);
}

static void only_the_recipient_accepts_it(void **state)
{
	struct slice message;
	(void)state;
	send_from(a, C, 0);
	assert_int_equal(receive(b, 0), SEAL_RECIPIENT);
	send_from(a, B, 0);
	assert_int_equal(receive(a, 0), SEAL_RECIPIENT);

	/* The reply goes to an address that a does not advertise. */
	assert_int_equal(datagrams_open(b, C, buffer_slice(&sent[0]), &message), SEAL_INTACT);
	send_from(b, C, 1);
	datagrams_handled(b);
	assert_int_equal(receive(a, 1), SEAL_INTACT);
}

static void any_accepted_key_opens(void **state)
{
	(void)state;
	secret_replace(secrets[0], secret_of(NEW, OLD));
	send_from(a, B, 0);
	assert_int_equal(receive(b, 0), SEAL_BROKEN);
	secret_replace(secrets[1], secret_of(OLD, NEW));
	assert_int_equal(receive(b, 0), SEAL_INTACT);
	send_from(b, A, 0);
	send_from(b, A, 1);
	assert_int_equal(receive(a, 0), SEAL_INTACT);
	secret_replace(secrets[0], secret_of(NEW, NULL));
	assert_int_equal(receive(a, 1), SEAL_BROKEN);
}

static void longest_silent_sender_is_forgotten_at_the_limit(void **state)
{
	(void)state;
	for (uint64_t i = 0; i <= SEALER_SENDERS_MAX; i++) {
		struct datagrams *sender = datagrams_create(secrets[0], 100 + i, A);
		send_from(sender, B, i < 2 ? i : 2);
		assert_int_equal(receive(b, i < 2 ? i : 2), SEAL_INTACT);
		datagrams_destroy(sender);
	}
	assert_int_equal(receive(b, 1), SEAL_REPLAYED);
	assert_int_equal(receive(b, 0), SEAL_INTACT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(message_is_hidden_and_every_change_is_noticed),
		TEST(replays_are_refused_and_reordering_is_not),
		TEST(only_the_recipient_accepts_it),
		TEST(any_accepted_key_opens),
		TEST(longest_silent_sender_is_forgotten_at_the_limit),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
