#include "ask.h"

#include "client/request.h"
#include "lang/parser.h"
#include "queries/cluster.h"

#include <inttypes.h>

/* Leases by hand. */

int run_lease_grant(struct context *context, const struct arguments *arguments)
{
	msec ttl = 0;
	uint64_t lease = 0;
	struct clusterd_error error;
	const char *owner = flag_given(arguments, "--owner") ? flag_value(arguments, "--owner") : "";
	if (!flag_given(arguments, "--ttl") || parser_duration(slice_of(flag_value(arguments, "--ttl")), &ttl) != 0) {
		fprintf(stderr, "clusterctl: --ttl is required and must be a duration such as 10s\n");
		return EXIT_USAGE;
	}
	int code = need_client(context);
	if (code != 0)
		return code;
	if (clusterd_lease_grant(client_library(context->client), (uint64_t)ttl, owner, &lease, timeout_of(context), &error) != 0)
		return report_failure(context, &error);
	if (context->form == OUTPUT_TABLE)
		printf("%" PRIu64 "\n", lease);
	else
		printf("{\"id\":%" PRIu64 ",\"ttl_ms\":%lld}\n", lease, (long long)ttl);
	return EXIT_DONE;
}

static int keep(struct context *context, uint64_t lease, msec *ret_ttl)
{
	struct reply reply;
	int code = try_ask(context, REQUEST(keep_lease, KeepLease, .lease = lease), &reply);
	if (code != 0)
		return code;
	*ret_ttl = (msec)clusterd_reply_ttl_ms(reply.held);
	reply_finish(&reply);
	return 0;
}

#define RENEW_MAX_MS 5000 /* so that the end of a long lease, or of the token, is noticed soon */

/* It lives for its time from when it was kept last: until that is over it is tried again, for half of what is left, and then elsewhere. */
static int keep_on(struct context *context, uint64_t lease, msec ttl)
{
	struct client *client = context->client;
	msec kept = client_clock(client);
	for (;;) {
		client_idle(client, kept + msec_earlier(ttl / 3, RENEW_MAX_MS));
		msec asked = client_clock(client);
		msec left = kept + ttl - asked;
		client_set_timeout(client, left > 0 ? left / 2 + 1 : ttl / 3);
		int code = keep(context, lease, &ttl);
		if (code == 0)
			kept = asked;
		else if (!request_may_pass(code) || client_clock(client) >= kept + ttl)
			return report(context);
		else
			requests_move_late(client_library(client), asked, &context->error);
	}
}

int run_lease_keep_alive(struct context *context, const struct arguments *arguments)
{
	uint64_t lease;
	msec ttl;
	if (!parse_number(arguments->values[0], "the lease id", &lease))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (keep(context, lease, &ttl) != 0)
		return report(context);
	return flag_given(arguments, "--once") ? EXIT_DONE : keep_on(context, lease, ttl);
}

int run_lease_revoke(struct context *context, const struct arguments *arguments)
{
	uint64_t lease;
	struct clusterd_error error;
	if (!parse_number(arguments->values[0], "the lease id", &lease))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code != 0)
		return code;
	if (clusterd_lease_revoke(client_library(context->client), lease, timeout_of(context), &error) != 0)
		return report_failure(context, &error);
	return EXIT_DONE;
}

int run_lease_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context,
	                   LEASE_TABLE,
	                   NULL, 0);
}
