/* See outcome.h. */
#include "outcome.h"

#include "base/json_reader.h"
#include "jobs/logs.h"

#define OUTPUT_SHOWN 16384 /* bytes; enough for an error above a long stack trace */

/* clang-format off */
#define JOB_IS_ACTIVE "EXISTS (SELECT 1 FROM job WHERE name = ?1 AND type = 'worker' AND state = 'running')"
/* An object with a member for each workflow of the current build of job ?1: its schedule as a text, or null. A
 * stopped job still has its workflows, but no schedules. */
#define WORKFLOWS \
	"SELECT json_group_object(json_extract(w.value, '$.name'), iif(" JOB_IS_ACTIVE "," \
	" json_extract(w.value, '$.schedule.cron') || coalesce(' ' || json_extract(w.value, '$.schedule.timezone'), '')," \
	" NULL))" \
	" FROM build AS b, json_each(b.declaration, '$.workflows') AS w WHERE b.job = ?1 AND b.state = 'current'"
#define DIFFERENCE(order, verb, these, others) \
	"SELECT " order " AS rank, key, '" verb " the workflow ' || key AS line FROM " these \
	" WHERE key NOT IN (SELECT key FROM " others ")" \
	" UNION ALL SELECT " order " + 2, key, printf('" verb " the schedule of %s (%s)', key, value) FROM " these \
	" WHERE value IS NOT NULL AND (key, value) NOT IN (SELECT key, value FROM " others " WHERE value IS NOT NULL)"

static const char changes_sql[] =
	"WITH old AS MATERIALIZED (SELECT key, value FROM json_each(?2)),"
	" new AS MATERIALIZED (SELECT key, value FROM json_each((" WORKFLOWS ")))"
	" SELECT json_group_array(line) FROM (SELECT line FROM (" DIFFERENCE("0", "removed", "old", "new")
	" UNION ALL " DIFFERENCE("1", "added", "new", "old")
	" UNION ALL SELECT 4, build, printf('%d unfinished instance%s on build %d', instances,"
	"  iif(instances = 1, ' stays', 's stay'), build) FROM worker_build"
	"  WHERE job = ?1 AND state = 'old' AND instances > 0"
	" UNION ALL SELECT 5, key, printf('warning: it takes over %s from the stopped job %s, whose unfinished instances"
	" may now move to this code', key, job) FROM (SELECT DISTINCT new.key, b.job"
	"  FROM new, build AS b, json_each(b.declaration, '$.workflows') AS w"
	"  WHERE new.key NOT IN (SELECT key FROM old) AND b.job <> ?1 AND json_extract(w.value, '$.name') = new.key"
	"  AND EXISTS (SELECT 1 FROM pi_instance WHERE finished_ms IS NULL AND process = new.key))) ORDER BY rank, key)";

static const char failed_task_sql[] =
	"SELECT a.id, a.node FROM job AS j JOIN allocation AS a ON a.job = j.id WHERE j.name = ?1 AND j.type = 'build'"
	" AND j.version = CAST(?2 AS INTEGER) ORDER BY j.id DESC, a.state IN ('failed', 'completed') DESC, a.id DESC";
/* clang-format on */

static void warn(const struct context *context, const char *what)
{
	fprintf(stderr, "warning: cannot show %s: %s\n", what, context->error.text);
}

void outcome_read_workflows(struct context *context, const char *job, struct buffer *out)
{
	struct buffer row = BUFFER_EMPTY;
	if (query_row(context, WORKFLOWS, &job, 1, &row) == 0)
		row_text(&row, 0, out);
	else
		warn(context, "what the deployment changes");
	buffer_finish(&row);
}

void outcome_print_changes(struct context *context, const char *job, const char *before)
{
	struct buffer row = BUFFER_EMPTY;
	struct buffer lines = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	if (before[0] == '\0')
		return;
	if (query_row(context, changes_sql, (const char *[]){job, before}, 2, &row) != 0) {
		warn(context, "what the deployment has changed");
	} else {
		JSON_EACH (line, slice_of(row_text(&row, 0, &lines)))
			fprintf(stderr, "%s: %s\n", job, json_text(line, &text));
	}
	buffer_finish(&text);
	buffer_finish(&lines);
	buffer_finish(&row);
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
	struct buffer row = BUFFER_EMPTY;
	char number[24];
	snprintf(number, sizeof number, "%lld", build);
	fflush(stdout);
	if (query_row(context, failed_task_sql, (const char *[]){job, number}, 2, &row) != 0) {
		warn(context, "the worker's output");
	} else if (row.size != 0) {
		/* The error may be in either: compilers such as tsc use the standard output. */
		struct source source = {context, (uint64_t)row_number(&row, 0), (uint64_t)row_number(&row, 1), false};
		print_output(&source);
		source.standard_error = true;
		bool on_standard_error = print_output(&source);
		fprintf(stderr, "See: clusterctl allocation logs %lld%s\n", row_number(&row, 0),
		        on_standard_error ? " --stderr" : "");
	}
	buffer_finish(&row);
}
