/* The commands `queue limit`, `queue reset` and `queue list`. */
#include "ask.h"
#include "workflow_filter.h"

#include "queries/workflows.h"

static int set_limit(struct context *context, const char *pattern, uint32_t concurrency)
{
	if (!check_text(pattern, "the name of the queue"))
		return EXIT_USAGE;
	Clusterd__Wire__Request *request = REQUEST(set_queue_limit, SetQueueLimit, .pattern = unconst(pattern),
	                                           .concurrency = concurrency);
	return ask_simple(context, request, SLICE(""));
}

int run_queue_limit(struct context *context, const struct arguments *arguments)
{
	long long concurrency;
	if (json_integer(slice_of(arguments->values[1]), 1, UINT32_MAX, &concurrency) == 0)
		return set_limit(context, arguments->values[0], (uint32_t)concurrency);
	return FAIL_WITH(EXIT_USAGE, "the limit must be a positive integer, not \"%s\"", arguments->values[1]);
}

int run_queue_reset(struct context *context, const struct arguments *arguments)
{
	return set_limit(context, arguments->values[0], 0);
}

int run_queue_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	return print_query(context, QUEUE_TABLE, NULL, 0);
}
