/* `clusterctl ingress upload` and `forget`, for certificates that the user has obtained elsewhere. */
#include "support.h"

#include "workflow/jobs/route.h"

int run_ingress_upload(struct context *context, const struct arguments *arguments)
{
	struct buffer pair = BUFFER_EMPTY;
	struct ingress_node *node = NULL;
	int code = upload_read(arguments->values, arguments->value_count, &pair, &context->error) == 0
	                   ? need_ingress_node(context, &node)
	                   : report(context);
	if (code == EXIT_DONE && upload_store(node, buffer_slice(&pair), stdout) != 0)
		code = report(context);
	buffer_finish(&pair);
	return code;
}

int run_ingress_forget(struct context *context, const struct arguments *arguments)
{
	struct buffer name = BUFFER_EMPTY;
	struct ingress_node *node = NULL;
	route_normal_host(slice_of(arguments->values[0]), &name);
	int code = check_text(buffer_string(&name), "the name") ? need_ingress_node(context, &node) : EXIT_USAGE;
	int result = code == EXIT_DONE ? secret_remove(node, UPLOADED, buffer_string(&name)) : 0;
	if (result == ERR_NOT_FOUND || result == ERR_INVALID)
		error_set(&context->error, ERR_NOT_FOUND, "no certificate was uploaded for %s", buffer_string(&name));
	buffer_finish(&name);
	return result != 0 ? report(context) : code;
}
