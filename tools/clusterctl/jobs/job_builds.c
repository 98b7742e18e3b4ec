/* The builds of a worker job: their part of `job status`, finding one for `job logs`, and what a revert leaves on one. */
#include "job_query.h"

#include "queries/listings.h"

#include <inttypes.h>

/* clang-format off */
#define WITH_BUILDS "WITH b AS MATERIALIZED (" BUILDS_OF_JOB ")"
#define SHOWN_STATE "CASE WHEN state = 'old' AND activity IN ('crashing', 'waking') THEN activity" \
	" WHEN state = 'old' AND tasks = 0 THEN coalesce(activity, 'sleeping')" \
	" WHEN activity = 'crashing' THEN state || ', crashing' ELSE state END"
/* clang-format on */

/* Of the released builds, only those that are newer than all others are of interest: they have failed or been checked. */
static const char builds_sql[] = WITH_BUILDS
	" SELECT build, " SHOWN_STATE " AS state, tasks, healthy, instances, failed, created_ms, promoted_ms,"
	" iif(length(commit_id) IN (40, 64), substr(commit_id, 1, 12), commit_id) AS \"commit\", author, move"
	" FROM b WHERE state <> 'released'"
	" OR build > (SELECT coalesce(max(build), 0) FROM b WHERE state <> 'released') ORDER BY build DESC LIMIT 200";

static const char crashes_sql[] = WITH_BUILDS
	" SELECT build, 'clusterctl job logs ' || job || ' --build ' || build || ' --stderr' AS see"
	" FROM b WHERE activity = 'crashing' ORDER BY build DESC LIMIT 200";

static const char corrections_sql[] = WITH_BUILDS
	" SELECT build, e.key AS variable, e.value FROM b, json_each(b.env) AS e ORDER BY build DESC, 2 LIMIT 200";

static const char refusals_sql[] =
	"SELECT build, count(*) AS instances, min(id) AS example, refusal AS reason FROM pi_instance"
	" WHERE worker_job = (SELECT name FROM job WHERE id = CAST(?1 AS INTEGER)) AND finished_ms IS NULL"
	" AND build IS NOT NULL AND (finished_ms IS NULL OR state = 'failed') AND refusal IS NOT NULL"
	" GROUP BY build, refusal ORDER BY 2 DESC, 1 LIMIT 10";

/* A server of an earlier release lacks these tables, but has no worker jobs either. */
int print_builds(struct context *context, const struct job_ref *job)
{
	const char *parameters[] = {job->text};
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(context, "SELECT type = 'worker' FROM job WHERE id = CAST(?1 AS INTEGER)", parameters, 1,
	                     &row);
	bool is_worker = row_number(&row, 0) != 0;
	buffer_finish(&row);
	if (code != 0 || !is_worker)
		return code != 0 ? report(context) : EXIT_DONE;
	code = print_part(context, "Builds", builds_sql, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Builds whose tasks keep failing", crashes_sql, parameters);
	if (code == EXIT_DONE)
		code = print_part(context, "Corrected variables", corrections_sql, parameters);
	return code != EXIT_DONE ? code
	                         : print_part(context, "Instances that could not move", refusals_sql, parameters);
}

/* A build outlives `job stop`, so its tasks may have belonged to an earlier job of the same name. */
int find_build(struct context *context, const char *build, struct job_ref *job)
{
	static const char sql[] =
		"SELECT type = 'worker', (SELECT max(id) FROM job AS c WHERE c.type = 'build' AND c.name = p.name"
		" AND c.version = CAST(?2 AS INTEGER) AND EXISTS (SELECT 1 FROM allocation WHERE job = c.id)), name"
		" FROM job AS p WHERE id = CAST(?1 AS INTEGER)";
	struct buffer row = BUFFER_EMPTY;
	struct buffer name = BUFFER_EMPTY;
	uint64_t number;
	if (!parse_number(build, "--build", &number))
		return EXIT_USAGE;
	int code = need_row(context, "job", "job", job->text);
	if (code == 0 && query_row(context, sql, (const char *[]){job->text, build}, 2, &row) != 0)
		code = report(context);
	if (code == 0 && row_number(&row, 1) == 0) {
		row_text(&row, 2, &name);
		if (row_number(&row, 0) == 0)
			fprintf(stderr, "clusterctl: job %s is not a worker job, so it has no builds\n",
			        buffer_string(&name));
		else
			fprintf(stderr,
			        "clusterctl: no task of build %" PRIu64
			        " of job %s is on record\nSee: clusterctl job status %s\n",
			        number, buffer_string(&name), buffer_string(&name));
		code = EXIT_FAILED;
	} else if (code == 0) {
		job->id = (uint64_t)row_number(&row, 1);
		snprintf(job->text, sizeof job->text, "%" PRIu64, job->id);
	}
	buffer_finish(&name);
	buffer_finish(&row);
	return code;
}

/* A server of release 0.3 has no builds, so an error is not reported. */
long long current_build(struct context *context, const struct job_ref *job)
{
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(context, WITH_BUILDS " SELECT build FROM b WHERE state = 'current'",
	                     (const char *[]){job->text}, 1, &row);
	long long build = code == 0 && row.size != 0 ? row_number(&row, 0) : 0;
	buffer_finish(&row);
	return build;
}

/* A revert that only gives up a candidate leaves the job at the same build. */
void tell_left_behind(struct context *context, const struct job_ref *job, long long build)
{
	static const char sql[] = WITH_BUILDS
		" SELECT job, instances, failed, (SELECT move IS NOT 'never' FROM b WHERE state = 'current'),"
		" (SELECT count(*) FROM pi_instance WHERE worker_job = b.job AND build = b.build"
		"  AND finished_ms IS NULL)"
		" FROM b WHERE build = CAST(?2 AS INTEGER) AND build <> (SELECT version FROM job WHERE id = CAST(?1 AS "
		"INTEGER))";
	struct buffer row = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	char number[24];
	snprintf(number, sizeof number, "%lld", build);
	if (query_row(context, sql, (const char *[]){job->text, number}, 2, &row) != 0) {
		fprintf(stderr, "warning: cannot count the instances of build %lld: %s\n", build, context->error.text);
	} else if (row.size != 0) {
		const char *name = row_text(&row, 0, &text);
		long long unfinished = row_number(&row, 4);
		long long plain = row_number(&row, 1) - unfinished;
		if (plain > 0)
			fprintf(stderr,
			        "%s: its plain tasks (%lld) run on the restored build, if that has their signature\n",
			        name, plain);
		if (plain == 0 || unfinished > 0)
			fprintf(stderr, "%s: %lld unfinished instance%s on build %lld%s\n", name, unfinished,
			        unfinished == 1 ? " stays" : "s stay", build,
			        unfinished > 0 && row_number(&row, 3) != 0
			                ? ", but each tries to move when it next has work"
			                : "");
		if (unfinished > 0)
			fprintf(stderr,
			        "When the revert has completed, move them with: clusterctl workflow move --all --build "
			        "%s@%lld\n",
			        name, build);
		if (row_number(&row, 2) > 0)
			fprintf(stderr,
			        "Retry the %lld that failed on it with: clusterctl workflow retry --all --build "
			        "%s@%lld\n",
			        row_number(&row, 2), name, build);
	}
	buffer_finish(&text);
	buffer_finish(&row);
}
