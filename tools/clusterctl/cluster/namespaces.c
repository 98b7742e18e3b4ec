/* See namespaces.h. */
#include "namespaces.h"

#include "ask.h"

#include "queries/cluster.h"

int run_namespace_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context, NAMESPACE_TABLE, NULL, 0);
}

int run_namespace_delete(struct context *context, const struct arguments *arguments)
{
	if (!check_text(arguments->values[0], "the name"))
		return EXIT_USAGE;
	int code = need_client(context);
	if (code == 0 &&
	    try_ask(context, REQUEST(delete_namespace, DeleteNamespace, .name = unconst(arguments->values[0])), NULL) !=
	            0)
		return report(context);
	return code;
}
