#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "client/clusterd_streams.h"
#include "client/streams/finder.h"
#include "silent_address.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "slowness.h"

/* A service and one that calls it in one thread, each with a client of its own, without a cluster. */

#define KEPT 5000

static struct clusterd_client *serving;
static struct clusterd_client *calling;
static struct clusterd_service *service;
static struct clusterd_binding *binding;
static struct clusterd_error error;
static struct clusterd_service_request *kept[KEPT];
static size_t kept_count;
static bool keeps; /* instead of an answer at once */
static int came;
static int failed; /* the last code */
static char answers[200];
static char *address;

/* The cluster: says where the service is when the test says so. */
static const struct finder_handler *told;
static void *told_context;
static int finders; /* that were created */

struct finder *__wrap_finder_create(struct clusterd_client *client, const struct finder_options *options,
                                    const struct finder_handler *handler, void *context);
void __wrap_finder_destroy(struct finder *finder);

struct finder *__wrap_finder_create(struct clusterd_client *client, const struct finder_options *options,
                                    const struct finder_handler *handler, void *context)
{
	(void)client;
	(void)options;
	told = handler;
	told_context = context;
	finders++;
	return (struct finder *)&told;
}

void __wrap_finder_destroy(struct finder *finder)
{
	(void)finder;
}

static msec later_ms; /* than the clock says */

msec __real_timers_now(void);
msec __wrap_timers_now(void);

msec __wrap_timers_now(void)
{
	return __real_timers_now() + later_ms;
}

static const struct silent *silent; /* the first address of each name; NULL: none is */

int __real_address_resolve(const char *text, bool to_listen, struct address *ret_addresses, size_t *ret_count, struct error *why);
int __wrap_address_resolve(const char *text, bool to_listen, struct address *ret_addresses, size_t *ret_count, struct error *why);

int __wrap_address_resolve(const char *text, bool to_listen, struct address *ret_addresses, size_t *ret_count, struct error *why)
{
	int code = __real_address_resolve(text, to_listen, ret_addresses, ret_count, why);
	if (code == 0 && silent != NULL)
		silent_goes_first(silent, ret_addresses, ret_count);
	return code;
}

static struct clusterd_client *new_client(void)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_client *made;
	options.addresses = "127.0.0.1:1";
	options.token = "0123456789abcdef";
	assert_int_equal(clusterd_client_create(&options, &made, &error), 0);
	return made;
}

static void called(void *context, struct clusterd_service_request *request)
{
	size_t size;
	const char *data = clusterd_service_request_data(request, &size);
	(void)context;
	came++;
	if (keeps)
		kept[kept_count++] = request;
	else if (strcmp(data, "no") == 0)
		clusterd_service_refuse(request, "I will not");
	else
		clusterd_service_answer(request, data, size);
}

static void announce(const char *listen)
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	options.topic = "echo";
	options.unlisted = true;
	options.listen = listen;
	options.called = called;
	assert_int_equal(clusterd_service_announce(serving, &options, &service, &error), 0);
}

static void bind_it(uint32_t calls_max, bool wait)
{
	struct clusterd_binding_options options = CLUSTERD_BINDING_OPTIONS;
	options.topic = "echo";
	options.address = address;
	options.calls_max = calls_max;
	options.wait = wait;
	clusterd_binding_destroy(binding);
	assert_int_equal(clusterd_service_bind(calling, &options, &binding, &error), 0);
}

static int set_up(void **state)
{
	(void)state;
	kept_count = 0;
	keeps = false;
	came = failed = 0;
	answers[0] = '\0';
	serving = new_client();
	calling = new_client();
	announce(NULL);
	address = strdup(clusterd_service_address(service));
	bind_it(0, false);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	clusterd_binding_destroy(binding);
	clusterd_service_destroy(service);
	binding = NULL;
	service = NULL;
	clusterd_client_destroy(serving);
	clusterd_client_destroy(calling);
	free(address);
	return 0;
}

static int answered_count;

static void answered(void *context, const void *data, size_t size, const struct clusterd_error *why)
{
	(void)context;
	answered_count++;
	if (why != NULL)
		failed = why->code;
	else if (size < 20 && strlen(answers) + size + 2 < sizeof answers)
		snprintf(answers + strlen(answers), sizeof answers - strlen(answers), "%.*s ", (int)size, (const char *)data);
}

static struct clusterd_service_call *call(const char *data)
{
	return clusterd_service_call_begin(binding, data, strlen(data), 20000, answered, NULL);
}

#define until(condition)                                          \
	do {                                                      \
		for (int turns = 0; !(condition); turns++) {      \
			assert_true(turns < 100000 * slowness()); \
			clusterd_client_poll(serving, 0);         \
			clusterd_client_poll(calling, 0);         \
			if (turns > 100)                          \
				usleep(100);                      \
		}                                                 \
	} while (0)

static void requests_are_answered_in_any_order(void **state)
{
	(void)state;
	keeps = true;
	call("a");
	call("b");
	call("c");
	until(kept_count == 3);
	clusterd_service_answer(kept[2], "C", 1);
	clusterd_service_refuse(kept[0], "no");
	clusterd_service_answer(kept[1], "B", 1);
	answered_count = 0;
	until(answered_count == 3);
	assert_string_equal(answers, "C B ");
	assert_int_equal(failed, CLUSTERD_ERR_CONFLICT);
}

static void large_ones_and_empty_ones_come_whole(void **state)
{
	static char large[3 << 20];
	(void)state;
	answered_count = 0;
	clusterd_service_call_begin(binding, large, sizeof large, 20000, answered, NULL);
	call("");
	until(answered_count == 2);
	assert_int_equal(failed, 0);
	clusterd_service_call_begin(binding, large, CLUSTERD_MESSAGE_MAX + 1, 20000, answered, NULL);
	until(answered_count == 3);
	assert_int_equal(failed, CLUSTERD_ERR_LIMIT);
}

static void calls_fail_at_once_when_the_service_is_lost(void **state)
{
	(void)state;
	keeps = true;
	answered_count = 0;
	call("a");
	until(kept_count == 1);
	clusterd_service_destroy(service);
	service = NULL;
	until(answered_count == 1);
	assert_int_equal(failed, CLUSTERD_ERR_CLOSED);
	failed = 0;
	call("b"); /* nobody is there */
	until(answered_count == 2);
	assert_int_equal(failed, CLUSTERD_ERR_CLOSED);
	keeps = false;
	announce(address);
	call("c");
	until(answered_count == 3);
	assert_string_equal(answers, "c ");
}

/* Who calls from time to time, and has nothing to do with the client in between, has not read the end of the connection. */
static void next_call_finds_a_service_that_was_restarted(void **state)
{
	(void)state;
	answered_count = 0;
	call("a");
	until(answered_count == 1);
	clusterd_service_destroy(service);
	announce(address);
	call("b");
	until(answered_count == 2);
	assert_string_equal(answers, "a b ");
}

static void next_call_finds_a_service_that_was_restarted_elsewhere(void **state)
{
	(void)state;
	free(address);
	address = NULL;
	bind_it(0, false);
	answered_count = finders = 0;
	call("a");
	told->placed(told_context, 0, clusterd_service_address(service), 0);
	until(answered_count == 1);
	clusterd_service_destroy(service);
	announce(NULL);
	call("b");
	until(finders == 2); /* nobody is where it was */
	told->placed(told_context, 0, clusterd_service_address(service), 0);
	until(answered_count == 2);
	assert_string_equal(answers, "a b ");
}

static void service_is_found_at_the_next_address_when_the_first_says_nothing(void **state)
{
	struct silent first;
	(void)state;
	silent_begin(&first);
	silent = &first;
	answered_count = 0;
	call("a");
	while (answered_count == 0) {
		later_ms += 10;
		clusterd_client_poll(serving, 0);
		clusterd_client_poll(calling, 1);
	}
	silent = NULL;
	silent_end(&first);
	assert_string_equal(answers, "a ");
}

static void who_waits_is_answered_when_the_service_comes(void **state)
{
	(void)state;
	clusterd_service_destroy(service);
	service = NULL;
	bind_it(0, true);
	answered_count = 0;
	call("a");
	for (int i = 0; i < 100; i++)
		clusterd_client_poll(calling, 1);
	assert_int_equal(answered_count, 0);
	announce(address);
	until(answered_count == 1);
	assert_string_equal(answers, "a ");
}

/* Its host has lost its power, say: the old connection says nothing of it. */
static void who_calls_follows_the_service_to_another_place(void **state)
{
	struct clusterd_service *first = service;
	(void)state;
	free(address);
	address = NULL;
	bind_it(0, true);
	keeps = true;
	answered_count = 0;
	call("a");
	told->placed(told_context, 0, clusterd_service_address(first), 0);
	until(kept_count == 1);
	announce(NULL);
	told->placed(told_context, 0, clusterd_service_address(first), 0);
	for (int i = 0; i < 50; i++)
		clusterd_client_poll(calling, 0);
	assert_int_equal(answered_count, 0);
	told->placed(told_context, 0, clusterd_service_address(service), 0);
	until(answered_count == 1);
	assert_int_equal(failed, CLUSTERD_ERR_CLOSED);
	keeps = false;
	call("b");
	until(answered_count == 2);
	assert_string_equal(answers, "b ");
	assert_int_equal(clusterd_service_callers(first), 0);
	clusterd_service_destroy(first);
}

/* Nothing that is sent to the service arrives any more. */
static void cut_off(const char *service_address)
{
	int ttl = 255; /* No packet has it. A socket filter needs root on some kernels. */
	unsigned port = (unsigned)strtoul(strrchr(service_address, ':') + 1, NULL, 10);
	int found = 0;
	for (int descriptor = 3; descriptor < 200; descriptor++) {
		struct sockaddr_in own, other;
		socklen_t size = sizeof own;
		if (getsockname(descriptor, (struct sockaddr *)&own, &size) != 0 || ntohs(own.sin_port) != port ||
		    getpeername(descriptor, (struct sockaddr *)&other, &size) != 0)
			continue;
		assert_int_equal(setsockopt(descriptor, IPPROTO_IP, IP_MINTTL, &ttl, sizeof ttl), 0);
		found++;
	}
	assert_int_equal(found, 1);
}

static void calls_fail_when_the_host_of_the_service_is_gone(void **state)
{
	(void)state;
	answered_count = 0;
	call("a");
	until(answered_count == 1);
	later_ms += 60000; /* a look finds that all has arrived */
	clusterd_client_poll(calling, 0);
	cut_off(address);
	clusterd_service_call_begin(binding, "b", 1, CLUSTERD_NO_TIMEOUT, answered, NULL);
	for (int i = 0; i < 10 && answered_count == 1; i++) {
		clusterd_client_poll(calling, 0);
		later_ms += 20000;
	}
	assert_int_equal(answered_count, 2);
	assert_int_equal(failed, CLUSTERD_ERR_CLOSED);
}

/* What listens there now is another service: who waits does so until its own is told of. */
static void who_waits_does_not_mind_others(void **state)
{
	struct clusterd_service_options options = CLUSTERD_SERVICE_OPTIONS;
	struct clusterd_service *other;
	(void)state;
	free(address);
	address = NULL;
	options.topic = "other";
	options.unlisted = true;
	options.called = called;
	assert_int_equal(clusterd_service_announce(serving, &options, &other, &error), 0);
	bind_it(0, true);
	answered_count = 0;
	call("a");
	told->placed(told_context, 0, clusterd_service_address(other), 0);
	for (int i = 0; i < 200; i++) {
		clusterd_client_poll(serving, 0);
		clusterd_client_poll(calling, 1);
	}
	assert_int_equal(answered_count, 0);
	told->placed(told_context, 0, clusterd_service_address(service), 0);
	until(answered_count == 1);
	assert_string_equal(answers, "a ");
	clusterd_service_destroy(other);
}

static void a_call_that_is_not_answered_in_time_fails(void **state)
{
	(void)state;
	answered_count = 0;
	call("first"); /* connects; a call that times out before then is never sent */
	until(answered_count == 1);
	answers[0] = '\0';
	keeps = true;
	answered_count = 0;
	clusterd_service_call_begin(binding, "a", 1, 10, answered, NULL);
	until(answered_count == 1);
	assert_int_equal(failed, CLUSTERD_ERR_TIMEOUT);
	call("b");
	until(kept_count == 2);
	clusterd_service_answer(kept[0], "late", 4); /* which is for nobody */
	clusterd_service_answer(kept[1], "B", 1);
	until(answered_count == 2);
	assert_string_equal(answers, "B ");
}

static void too_many_calls_are_refused_by_either_side(void **state)
{
	(void)state;
	bind_it(2000, false);
	keeps = true;
	answered_count = 0;
	for (int i = 0; i < 2001; i++)
		call("a");
	until(answered_count == 1);
	assert_int_equal(failed, CLUSTERD_ERR_BUSY);
	until(kept_count == 1000); /* and no more, until some are answered */
	for (int i = 0; i < 50; i++) {
		clusterd_client_poll(serving, 0);
		clusterd_client_poll(calling, 0);
	}
	assert_int_equal(kept_count, 1000);
	for (int i = 0; i < 1000; i++)
		clusterd_service_answer(kept[i], "", 0);
	until(kept_count == 2000);
	for (int i = 1000; i < 2000; i++)
		clusterd_service_answer(kept[i], "", 0);
	until(answered_count == 2001);
}

static void who_called_may_be_gone(void **state)
{
	(void)state;
	keeps = true;
	clusterd_service_call_cancel(call("never sent"));
	call("a");
	until(kept_count == 1);
	clusterd_binding_destroy(binding);
	binding = NULL;
	until(clusterd_service_callers(service) == 0);
	assert_false(clusterd_service_request_is_wanted(kept[0]));
	clusterd_service_answer(kept[0], "", 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(requests_are_answered_in_any_order),
		TEST(large_ones_and_empty_ones_come_whole),
		TEST(calls_fail_at_once_when_the_service_is_lost),
		TEST(next_call_finds_a_service_that_was_restarted),
		TEST(next_call_finds_a_service_that_was_restarted_elsewhere),
		TEST(service_is_found_at_the_next_address_when_the_first_says_nothing),
		TEST(who_waits_is_answered_when_the_service_comes),
		TEST(who_calls_follows_the_service_to_another_place),
		TEST(calls_fail_when_the_host_of_the_service_is_gone),
		TEST(who_waits_does_not_mind_others),
		TEST(a_call_that_is_not_answered_in_time_fails),
		TEST(too_many_calls_are_refused_by_either_side),
		TEST(who_called_may_be_gone),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
