/* The options --listen, --advertise and --reachable; see listen_options.h. */
#include "listen_options.h"

#include "client/clusterd_streams.h"

static int find_reachable(struct context *context, const char **ret_listen, const char **advertise)
{
	struct clusterd_error error;
	char *listen, *public_host;
	const char *warning;
	if (clusterd_reachable_find(client_library(context->client), &listen, &public_host, &warning,
	                            timeout_of(context), &error) != 0)
		return report_failure(context, &error);
	if (warning != nullptr)
		print_error("warning: other machines cannot connect to this program, because %s; see `clusterctl "
		            "problems`, or run it on another node",
		            warning);
	else if (public_host != nullptr && *advertise == nullptr)
		print_error("this machine does not have the address %s, so its NAT must forward every port",
		            public_host);
	*ret_listen = arena_string(&context->arena, slice_of(listen));
	if (public_host != nullptr && *advertise == nullptr)
		*advertise = arena_string(&context->arena, slice_of(public_host));
	clusterd_free(listen);
	clusterd_free(public_host);
	return 0;
}

int listen_options_read(struct context *context, const struct arguments *arguments, const char **ret_listen,
                        const char **ret_advertise)
{
	bool reachable = flag_given(arguments, "--reachable");
	*ret_listen = flag_value(arguments, "--listen");
	*ret_advertise = flag_value(arguments, "--advertise");
	if (reachable && *ret_listen != NULL)
		return FAIL_WITH(EXIT_USAGE, "--reachable cannot be used with --listen");
	int code = need_client(context);
	return code == 0 && reachable ? find_reachable(context, ret_listen, ret_advertise) : code;
}
