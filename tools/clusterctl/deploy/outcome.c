/* See outcome.h. */
#include "outcome.h"
#include "ask.h"

#include "base/json_reader.h"
#include "queries/builds.h"
#include "jobs/logs.h"

#define OUTPUT_SHOWN 16384 /* bytes; enough for an error above a long stack trace */

static void warn(const struct context *context, const char *what)
{
	fprintf(stderr, "warning: cannot show %s: %s\n", what, context->error.text);
}

const char *outcome_read_workflows(struct context *context, const char *job)
{
	struct slice row;
	if (try_row(context, SQL(BUILD_SUMMARY, job), &row) != 0)
		warn(context, "what the deployment changes");
	return cell_text(context, row, 0);
}

void outcome_print_changes(struct context *context, const char *job, const char *before)
{
	struct slice row = {0};
	if (before[0] != '\0' && try_row(context, SQL(BUILD_CHANGES, job, before), &row) != 0)
		warn(context, "what the deployment has changed");
	JSON_EACH (line, slice_of(cell_text(context, row, 0)))
		fprintf(stderr, "%s: %s\n", job, json_keep(&context->arena, line));
}

/* Returns false if there is nothing to print. */
static bool print_output(const struct source *source)
{
	struct reply reply;
	if (read_piece(source, -1, OUTPUT_SHOWN, &reply) != 0) {
		warn(source->context, "the worker's output");
		return true;
	}
	struct slice text = reply.payload;
	bool any = text.size != 0;
	if (any)
		fprintf(stderr, "The worker's %s%s:\n", source->standard_error ? "standard error" : "standard output",
		        text.size == OUTPUT_SHOWN ? " ends with" : "");
	while (text.size != 0) {
		const char *end = memchr(text.data, '\n', text.size);
		size_t size = end != NULL ? (size_t)(end - text.data) : text.size;
		fprintf(stderr, "  %.*s\n", (int)size, text.data);
		size += end != NULL;
		text = (struct slice){text.data + size, text.size - size};
	}
	reply_finish(&reply);
	return any;
}

void outcome_print_failure(struct context *context, const char *job, long long build)
{
	struct slice row;
	fflush(stdout);
	if (try_row(context, SQL(BUILD_FAILED_TASK, job, DECIMAL(build)), &row) != 0) {
		warn(context, "the worker's output");
	} else if (row.size != 0) {
		/* The error may be in either: compilers such as tsc use the standard output. */
		struct source source = {context, (uint64_t)cell_number(row, 0), (uint64_t)cell_number(row, 1), false};
		print_output(&source);
		source.standard_error = true;
		bool on_standard_error = print_output(&source);
		fprintf(stderr, "See: clusterctl allocation logs %lld%s\n", cell_number(row, 0),
		        on_standard_error ? " --stderr" : "");
	}
}
