/* The options --listen, --advertise and --reachable; see listen_options.h. */
#include "listen_options.h"

void warn_if_unreachable(const char *reason)
{
	if (reason != nullptr)
		print_error("warning: other machines cannot connect to this program, because %s; see `clusterctl "
		            "problems`, or run it on another node",
		            reason);
}

int listen_options_read(struct context *context, const struct arguments *arguments, const char **ret_listen,
                        const char **ret_advertise)
{
	*ret_listen = flag_value(arguments, "--listen");
	*ret_advertise = flag_value(arguments, "--advertise");
	if (flag_given(arguments, "--reachable") && *ret_listen != NULL)
		return FAIL_WITH(EXIT_USAGE, "--reachable cannot be used with --listen");
	return need_client(context);
}
