/* `coordination`: who holds or waits for each lock and election, and who publishes or subscribes to each topic. */
#include "ask.h"
#include "jobs/job_query.h"

#include "queries/coordination.h"

int run_coordination(struct context *context, const struct arguments *arguments)
{
	struct job_ref job = {0};
	const char *wanted = flag_value(arguments, "--job");
	int code = wanted != NULL ? find_job(context, wanted, &job) : 0;
	if (code == 0 && wanted != NULL)
		code = need_row(context, "job", "job", job.text);
	return code != 0 ? code : print_query(context, COORDINATION_TABLE, &(const char *){job.text}, 1);
}
