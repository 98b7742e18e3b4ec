/* Resolves job names. */
#include "job_query.h"

#include "ask.h"

#include "queries/jobs.h"

#include <inttypes.h>
#include <string.h>

static int find_by_name(struct context *context, const char *name, struct job_ref *job)
{
	struct slice row = {0};
	int code = check_text(name, "the job name") ? ask_row(context, SQL(JOB_OF_NAME, name), &row) : EXIT_USAGE;
	job->id = (uint64_t)cell_number(row, 0);
	job->ambiguous = cell_number(row, 1) > 1;
	if (code != 0 || job->id != 0)
		return code;
	return FAIL_WITH(EXIT_FAILED, "there is no job named \"%s\"; see `clusterctl job list`", name);
}

int find_job(struct context *context, const char *word, struct job_ref *ret_job)
{
	struct job_ref job = {0};
	int code = 0;
	if (word[strspn(word, "+-.0123456789")] != '\0')
		code = find_by_name(context, word, &job);
	else if (!parse_number(word, "the job id", &job.id))
		code = EXIT_USAGE;
	snprintf(job.text, sizeof job.text, "%" PRIu64, job.id);
	if (code == 0)
		*ret_job = job;
	return code;
}
