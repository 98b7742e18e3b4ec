/* `clusterctl ingress status`. */
#include "support.h"

#include "queries/ingress.h"

static int print_routes(struct context *context, struct ingress_node *node, const struct ingress_table *table)
{
	struct buffer out = BUFFER_EMPTY;
	if (!table->old && ingress_ask_with_members(node, INGRESS_UNREACHABLE,
	                                            json_get(table_value(table, SETTINGS, ""), "nodes")) != 0)
		return report(context);
	ingress_describe_routes(table, table->old ? SLICE("[]") : node->response, &out);
	if (table->route_count == 0 && context->form == OUTPUT_TABLE)
		fprintf(stderr, "No job has a route. Add one: route = {host: \"shop.example.com\", port: \"http\"}\n");
	else
		output_objects_report(context->form, buffer_slice(&out), stdout);
	buffer_finish(&out);
	return EXIT_DONE;
}

/* Returns an exit code. `ret_old`: it is the ingress of release 0.4. */
static int check_running(struct context *context, struct ingress_node *node, bool *ret_old)
{
	if (ingress_ask(node, SQL(INGRESS_STATE)) != 0)
		return report(context);
	*ret_old = json_number(ingress_cell(node, 0)) != 0;
	if (json_count(node->response) == 0)
		return FAIL_WITH(EXIT_FAILED, "the ingress is not enabled\nSee: clusterctl ingress enable --help");
	if (json_number(ingress_cell(node, 1)) == 0)
		return FAIL_WITH(EXIT_FAILED, "Caddy is not running\nSee: clusterctl job status " INGRESS_JOB);
	return EXIT_DONE;
}

int run_ingress_status(struct context *context, const struct arguments *arguments)
{
	struct ingress_table table = {.without_keys = true};
	struct buffer root = BUFFER_EMPTY;
	bool wants_root = flag_given(arguments, "--root-certificate");
	bool old = false;
	struct ingress_node *node;
	int code = need_ingress_node(context, &node);
	if (code == EXIT_DONE)
		code = check_running(context, node, &old);
	if (code == EXIT_DONE && old)
		code = old_ingress_read(context, node, &table, wants_root);
	else if (code == EXIT_DONE && table_query(node, &table) != 0)
		code = report(context);
	if (code == EXIT_DONE && !wants_root)
		code = print_routes(context, node, &table);
	else if (code == EXIT_DONE && keys_copy_certificates(table_value(&table, AUTHORITY, ""), &root) > 0)
		fputs(buffer_string(&root), stdout);
	buffer_finish(&root);
	ingress_table_finish(&table);
	return code;
}
