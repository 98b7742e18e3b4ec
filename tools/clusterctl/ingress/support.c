/* Gives src/ingress the command's connection, and runs its tasks. */
#include "support.h"

#include <stdlib.h>

struct connection {
	struct ingress_node node;
	struct context *context;
};

static int send_request(struct ingress_node *node, Clusterd__Wire__Request *request, struct slice payload)
{
	struct context *context = ((struct connection *)node)->context;
	client_set_timeout(context->client, node->timeout);
	int code = try_send(context, request, payload);
	node->response = context->last_reply.payload;
	return code;
}

static void await_flag(struct ingress_node *node, const bool *flag, msec deadline)
{
	client_await(((struct connection *)node)->context->client, flag, deadline);
}

int need_ingress_node(struct context *context, struct ingress_node **ret_node)
{
	int code = need_client(context);
	if (code != EXIT_DONE)
		return code;
	struct connection *connection = arena_alloc(&context->arena, sizeof *connection);
	*connection = (struct connection){
		{send_request, await_flag, client_loop(context->client), &context->error, context->timeout, {0}},
		context};
	*ret_node = &connection->node;
	return EXIT_DONE;
}

int run_ingress_task(struct context *context, const struct arguments *arguments)
{
	struct ingress_table table = {0};
	struct ingress_node *node;
	const char *role = arguments->values[0];
	const char *options = arguments->value_count > 1 ? arguments->values[1] : NULL;
	bool checks = strcmp(role, "check") == 0;
	if (getenv("CLUSTERD_ALLOCATION") == NULL || (options != NULL && json_check(slice_of(options), NULL) != 0) ||
	    (!checks && strcmp(role, options != NULL ? "serve" : "issue") != 0))
		return FAIL_WITH(EXIT_USAGE, "only the jobs of `clusterctl ingress enable` run this command");
	int code = need_ingress_node(context, &node);
	if (code == EXIT_DONE && (checks ? table_query(node, &table) : task_run(node, options)) != 0)
		code = report(context);
	else if (code == EXIT_DONE && checks && !task_check(&table))
		code = EXIT_FAILED;
	ingress_table_finish(&table);
	return code;
}
