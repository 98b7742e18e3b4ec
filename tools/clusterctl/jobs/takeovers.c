/* See takeovers.h. */
#include "takeovers.h"

#include "ask.h"
#include "workflows/registration.h"

#include "base/json_reader.h"
#include "queries/builds.h"
#include "records/version.h"

enum { JOB, STOPPED_JOB, HAS_PASSED, NAMES, INSTANCES, HAS_MORE };

static void warn_of_failure(const struct context *context)
{
	fprintf(stderr, "warning: cannot show which names pass from stopped jobs: %s\n", context->error.text);
}

const char *takeovers_read_free_names(struct context *context)
{
	struct slice row = {0};
	if (try_row(context, SQL(FREE_NAMES), &row) == 0)
		return cell_text(context, row, 0);
	if (context->error.code != ERR_DENIED)
		warn_of_failure(context);
	return "[]";
}

static void print_takeover(struct context *context, struct slice row)
{
	bool has_passed = cell_number(row, HAS_PASSED) != 0;
	const char *instances = cell_text(context, row, INSTANCES);
	fprintf(stderr, "%s: warning: %s takes over %s from the stopped job %s", cell_text(context, row, JOB),
	        has_passed ? "it" : "if its code has these names, it", cell_text(context, row, NAMES),
	        cell_text(context, row, STOPPED_JOB));
	if (instances[0] != '\0')
		fprintf(stderr, ", whose unfinished instances may %s move to this code: %s%s",
		        has_passed ? "now" : "then", instances, cell_number(row, HAS_MORE) != 0 ? " and more" : "");
	fputc('\n', stderr);
}

void takeovers_warn(struct context *context, const char *free_names, struct slice jobs)
{
	struct reply reply;
	if (json_count(slice_of(free_names)) == 0 || jobs.size == 0)
		return;
	allow_time(context, context->timeout); /* The command's wait may have used up its time. */
	if (try_ask(context, SQL(TAKEN_NAMES, free_names, arena_string(&context->arena, jobs)), &reply) != 0) {
		warn_of_failure(context);
		return;
	}
	JSON_EACH (row, reply.payload)
		print_takeover(context, row);
	reply_finish(&reply);
}
