/* `coordination`: who holds or waits for each lock and election, and who publishes or subscribes to each topic. */
#include "ask.h"
#include "jobs/job_query.h"

#include "queries/coordination.h"

int run_coordination(struct context *context, const struct arguments *arguments)
{
	struct job_ref job = {0};
	struct slice row;
	const char *wanted = flag_value(arguments, "--job");
	int code = ask_row(context, QUERY(HAS_COORDINATION_VIEWS, NULL, 0), &row);
	if (code == 0 && row.size == 0)
		return FAIL_WITH(
			EXIT_FAILED,
			"this needs release 0.8 on the servers; until then, use \"topic list\" and \"lease list\"");
	if (code == 0 && wanted != NULL)
		code = find_job(context, wanted, &job);
	if (code == 0 && wanted != NULL)
		code = need_row(context, "job", "job", job.text);
	return code != 0 ? code : print_query(context, COORDINATION_TABLE, &(const char *){job.text}, 1);
}
