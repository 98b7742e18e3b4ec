/* An extension that interfaces.sh compiles against the headers of the last release, and loads into this build. It answers a
 * call with what it learns through the structs and callbacks of those headers. */
#include <clusterd_extension.h>

#include <stdio.h>
#include <string.h>

static void answer(void *context, const struct clusterd_rpc_message *message)
{
	struct clusterd_extension *extension = context;
	struct clusterd_node self;
	struct clusterd_stats stats;
	char text[256];
	clusterd_extension_self(extension, &self);
	clusterd_extension_stats(extension, &stats);
	snprintf(text, sizeof text, "%s %.*s from %s, 1 of %zu", message->method, (int)message->size,
	         (const char *)message->data, self.name, stats.live);
	clusterd_extension_metric(extension, "answered", 1);
	clusterd_rpc_reply(extension, message->call, text, strlen(text));
}

static int start(struct clusterd_extension *extension, void **ret_state, struct clusterd_error *error)
{
	(void)ret_state;
	int code = clusterd_rpc_add_service(extension, "older", answer, extension);
	return code != 0 ? clusterd_error_set(error, code, "cannot add the service") : 0;
}

CLUSTERD_EXTENSION("1.0", start, NULL);
