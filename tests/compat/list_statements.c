/* Prints the SQL that the clusterctl of a release sends for an `app` token, for statements.c. generate.sh compiles it
 * with the release's sources. A line has a statement and its parameters, separated by tabs. */
#include "queries/instance_statements.c" /* NOLINT(bugprone-suspicious-include): its tables are private */

#include <stdio.h>
#include <stdlib.h>

/* Each condition, and the combinations that select another index. */
static const struct instance_filter filters[] = {
	{.state = "running"},
	{.state = "completed", .process = "Order"},
	{.state = "failed", .process = "Order", .error = "declined"},
	{.process = "Order", .limit = 7},
	{.process = "Order", .queue = "mail"},
	{.process = "Order", .phase = "queued"},
	{.process = "Order", .waiting = "signal:paid"},
	{.waiting = "no_worker", .waiting_ids = "[7]"},
	{.key = "order-7", .argument = "id=7"},
	{.key_prefix = "order-", .argument = "7", .build = "shop@7"},
	{.labels = "{\"a\":\"1\"}", .after_id = 7, .since_ms = 7},
	{.labels = "{\"a\":\"1\",\"b\":\"2\"}"},
	{.since_ms = 1, .until_ms = 2, .parent = 3, .forked_from = 4, .after_id = 5, .before_id = 6},
};

static void print_list(struct instance_filter filter, const char *columns)
{
	struct instance_query query;
	if (instance_query_build(&filter, columns, &query, NULL) != 0)
		abort();
	fputs(query.sql, stdout);
	for (size_t i = 0; i < query.parameter_count; i++)
		printf("\t%s", query.parameters[i]);
	putchar('\n');
	instance_query_finish(&query);
}

int main(void)
{
	for (size_t i = 0; i < sizeof statements / sizeof statements[0]; i++)
		puts(statements[i]);
	for (size_t i = 0; i < sizeof list_columns / sizeof list_columns[0]; i++)
		print_list((struct instance_filter){0}, list_columns[i]);
	for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++)
		print_list(filters[i], "id");
	for (enum instance_form form = LIST_OLDEST_FIRST; form <= COUNT_BY_ERROR; form++)
		print_list((struct instance_filter){.form = form}, "id");
	for (unsigned only = ONLY_UNFINISHED; only <= ONLY_BEHIND_QUEUE; only *= 2)
		print_list((struct instance_filter){.process = "Order", .only = only}, "id");
	return 0;
}
