/* The commands `queue limit`, `queue reset` and `queue list`. */
#include "ask.h"
#include "workflow_filter.h"

/* Each limit, and each queue that is not idle. */
#define SQL_QUEUES                                                                                                \
	"SELECT name || iif(is_prefix, '*', '') AS queue, concurrency, NULL AS running, NULL AS waiting"          \
	" FROM queue_limit WHERE is_prefix OR name NOT IN (SELECT queue FROM queue_entry) UNION ALL"              \
	" SELECT e.queue, coalesce((SELECT concurrency FROM queue_limit WHERE is_prefix = 0 AND name = e.queue)," \
	"  (SELECT concurrency FROM queue_limit WHERE is_prefix = 1 AND name = substr(e.queue, 1, length(name))"  \
	"   ORDER BY name DESC LIMIT 1), 1), sum(phase IS NOT 'queued'), sum(phase IS 'queued')"                  \
	" FROM queue_entry AS e JOIN pi_instance ON id = e.instance GROUP BY e.queue ORDER BY 1"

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
	fprintf(stderr, "clusterctl: the limit must be a positive integer, not \"%s\"\n", arguments->values[1]);
	return EXIT_USAGE;
}

int run_queue_reset(struct context *context, const struct arguments *arguments)
{
	return set_limit(context, arguments->values[0], 0);
}

int run_queue_list(struct context *context, const struct arguments *arguments)
{
	(void)arguments;
	int code = need_labels(context, "queue list");
	return code != 0 ? code : print_query(context, SQL_QUEUES, NULL, 0);
}
