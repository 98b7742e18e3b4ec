/* The builds of a worker job: their part of `job status`, finding one for `job logs`, and what a revert leaves on one. */
#include "job_query.h"
#include "ask.h"

#include "queries/builds.h"

#include <inttypes.h>

int print_builds(struct context *context, const struct job_ref *job)
{
	const char *parameters[] = {job->text};
	struct slice row;
	int code = ask_row(context, SQL(JOB_IS_WORKER, job->text), &row);
	if (cell_number(row, 0) == 0)
		return code;
	code = print_part(context, "Builds", BUILD_TABLE, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Builds whose tasks keep failing", CRASHING_BUILDS, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Corrected variables", BUILD_CORRECTIONS, parameters);
	return code != EXIT_DONE ? code
	                         : print_part(context, "Instances that could not move", BUILD_REFUSALS, parameters);
}

/* A build outlives `job stop`, so its tasks may have belonged to an earlier job of the same name. */
int find_build(struct context *context, const char *build, struct job_ref *job)
{
	struct slice row;
	uint64_t number;
	if (!parse_number(build, "--build", &number))
		return EXIT_USAGE;
	int code = need_row(context, "job", "job", job->text);
	if (code != 0 || (code = ask_row(context, SQL(JOB_OF_BUILD, job->text, build), &row)) != 0)
		return code;
	const char *name = cell_text(context, row, 2);
	job->id = (uint64_t)cell_number(row, 1);
	write_decimal(job->text, job->id);
	if (job->id != 0)
		return EXIT_DONE;
	if (cell_number(row, 0) == 0)
		return FAIL_WITH(EXIT_FAILED, "job %s is not a worker job, so it has no builds", name);
	return FAIL_WITH(EXIT_FAILED,
	                 "no task of build %" PRIu64 " of job %s is on record\nSee: clusterctl job status %s", number,
	                 name, name);
}

/* Returns 0 after an error, because the number serves only a hint. */
long long current_build(struct context *context, const struct job_ref *job)
{
	struct slice row;
	try_row(context, SQL(CURRENT_BUILD, job->text), &row);
	return cell_number(row, 0);
}

/* A revert that only gives up a candidate leaves the job at the same build. */
void tell_left_behind(struct context *context, const struct job_ref *job, long long build)
{
	struct slice row;
	if (try_row(context, SQL(BUILD_LEFT_BEHIND, job->text, DECIMAL(build)), &row) != 0)
		fprintf(stderr, "warning: cannot count the instances of build %lld: %s\n", build, context->error.text);
	if (row.size == 0)
		return;
	const char *name = cell_text(context, row, 0);
	long long unfinished = cell_number(row, 4);
	long long plain = cell_number(row, 1) - unfinished;
	if (plain > 0)
		fprintf(stderr, "%s: its plain tasks (%lld) run on the restored build, if that has their signature\n",
		        name, plain);
	if (plain == 0 || unfinished > 0)
		fprintf(stderr, "%s: %lld unfinished instance%s on build %lld%s\n", name, unfinished,
		        unfinished == 1 ? " stays" : "s stay", build,
		        unfinished > 0 && cell_number(row, 3) != 0 ? ", but each tries to move when it next has work"
		                                                   : "");
	if (unfinished > 0)
		fprintf(stderr,
		        "When the revert has completed, move them with: clusterctl workflow move --all --build "
		        "%s@%lld\n",
		        name, build);
	if (cell_number(row, 2) > 0)
		fprintf(stderr,
		        "Retry the %lld that failed on it with: clusterctl workflow retry --all --build "
		        "%s@%lld\n",
		        cell_number(row, 2), name, build);
}
