/* The options --listen and --reachable; see listen_options.h. */
#include "listen_options.h"

#include "client/clusterd_streams.h"

int listen_options_read(struct context *context, const struct arguments *arguments, const char **ret_address)
{
	struct clusterd_error error;
	char *address;
	bool reachable = flag_given(arguments, "--reachable");
	if (reachable && flag_given(arguments, "--listen"))
		return FAIL_WITH(EXIT_USAGE, "--reachable cannot be used with --listen");
	int code = need_client(context);
	if (code != 0)
		return code;
	if (!reachable) {
		*ret_address = flag_value(arguments, "--listen");
		return 0;
	}
	if (clusterd_reachable_address(client_library(context->client), &address, timeout_of(context), &error) != 0)
		return report_failure(context, &error);
	*ret_address = arena_string(&context->arena, slice_of(address));
	clusterd_free(address);
	return 0;
}
