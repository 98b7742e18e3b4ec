/* The options --listen, --advertise and --reachable; see listen_options.h. */
#include "listen_options.h"

#include "client/streams/reachable.h"

int listen_options_read(struct context *context, const struct arguments *arguments, const char **ret_listen,
                        const char **ret_advertise)
{
	struct clusterd_error error;
	struct reachable found = {.listen = flag_value(arguments, "--listen")};
	const char *advertise = flag_value(arguments, "--advertise");
	bool reachable = flag_given(arguments, "--reachable");
	if (reachable && found.listen != NULL)
		return FAIL_WITH(EXIT_USAGE, "--reachable cannot be used with --listen");
	int code = need_client(context);
	if (code != 0)
		return code;
	if (reachable &&
	    reachable_find(client_library(context->client), timeout_of(context), &context->arena, &found, &error) != 0)
		return report_failure(context, &error);
	if (found.warning != NULL)
		print_error("warning: other machines cannot connect to this program, because %s; see `clusterctl "
		            "problems`, or run it on another node",
		            found.warning);
	else if (found.advertise != NULL && advertise == NULL)
		print_error("this machine does not have the address %s, so its NAT must forward every port",
		            found.advertise);
	*ret_listen = found.listen;
	*ret_advertise = advertise != NULL ? advertise : found.advertise;
	return 0;
}
