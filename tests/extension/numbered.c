/* An extension that is built in several releases, and logs which of them has started. */
#include <clusterd_extension.h>

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	(void)ret_state;
	if (clusterd_extension_option(extension, "fail") != NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "asked to fail");
	clusterd_extension_log(extension, CLUSTERD_LOG_WARNING, "release " RELEASE " runs");
	return 0;
}

CLUSTERD_EXTENSION(RELEASE, start, NULL);
