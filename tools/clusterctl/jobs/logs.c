#include "logs.h"
#include "ask.h"
#include "safe_streams.h"

#include "base/json.h"
#include "queries/jobs.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* What a task has written, from whichever node has it: piece by piece, each asked for when the one before it is printed. */

#define LOOK_MS 100     /* for more, when there was none; longer and longer, up to */
#define LOOK_MAX_MS 500

int read_piece(const struct source *source, int64_t offset, uint32_t size, struct reply *ret_reply)
{
	struct context *context = source->context;
	int code = try_ask(context,
	                   REQUEST(read_output, ReadOutput, .allocation = source->allocation, .node = source->node,
	                           .standard_error = source->standard_error, .offset = offset, .size = size),
	                   ret_reply);
	if (code == 0 && ret_reply->response->body_case != CLUSTERD__WIRE__RESPONSE__BODY_OUTPUT) {
		reply_finish(ret_reply);
		code = error_set(&context->error, ERR_INVALID, "unexpected response from the node (expected task output)");
	}
	return code;
}

/* Where the last lines begin, looked for from the end on. */
int find_tail(const struct source *source, uint64_t lines, int64_t *ret_offset)
{
	struct reply reply;
	int64_t offset = -1;
	size_t at = 0;
	int code = read_piece(source, offset, lines > 0 ? PIECE_SIZE : 0, &reply);
	for (bool last = true; code == 0; last = false) {
		int64_t begin = (int64_t)reply.response->output->offset;
		bool found = lines == 0 || log_find_tail(reply.payload, last, &lines, &at);
		size_t size = reply.payload.size;
		reply_finish(&reply);
		if (found || begin == 0 || size == 0) {
			*ret_offset = begin + (int64_t)(found ? at : 0);
			return 0;
		}
		/* The next piece ends where this one begins. */
		uint32_t before = begin < (int64_t)PIECE_SIZE ? (uint32_t)begin : PIECE_SIZE;
		offset = begin - before;
		code = read_piece(source, offset, before, &reply);
		if (code == 0 && (int64_t)reply.response->output->offset > offset) { /* no more is kept */
			*ret_offset = (int64_t)reply.response->output->offset;
			reply_finish(&reply);
			return 0;
		}
	}
	return code;
}

void tell_gap(int64_t from, uint64_t begin)
{
	if (begin > (uint64_t)from)
		fprintf(stderr, "clusterctl: %" PRIu64 " bytes of output are missing here: they are no longer retained\n",
		        begin - (uint64_t)from);
}

/* Up to `end`; INT64_MAX: until the task has ended. */
static int print_from(const struct source *source, int64_t offset, int64_t end)
{
	struct context *context = source->context;
	struct reply reply;
	msec wait = LOOK_MS;
	bool over = offset >= end;
	while (!over) {
		uint32_t most = end - offset < PIECE_SIZE ? (uint32_t)(end - offset) : PIECE_SIZE;
		if (read_piece(source, offset, most, &reply) != 0)
			return report(context);
		size_t size = reply.payload.size;
		tell_gap(offset, reply.response->output->offset);
		bool written = safe_streams_payload(reply.payload.data, size) && fflush(stdout) == 0;
		offset = (int64_t)(reply.response->output->offset + size);
		over = !written || reply.response->output->ended || offset >= end || (size == 0 && end != INT64_MAX);
		reply_finish(&reply);
		wait = size > 0 ? LOOK_MS : backoff_next(wait, 0, LOOK_MAX_MS);
		if (!over && size == 0)
			client_idle(context->client, client_clock(context->client) + wait);
	}
	return EXIT_DONE;
}

/* --- which allocation ---------------------------------------------------------------------------------------------- */

/* Sets the allocation and its node from the first row of a query, if there is one. Returns an exit code. */
static int find_source(struct source *source, Clusterd__Wire__Request *query)
{
	struct slice row;
	int code = ask_row(source->context, query, &row);
	if (row.size != 0) {
		source->allocation = (uint64_t)cell_number(row, 0);
		source->node = (uint64_t)cell_number(row, 1);
	}
	return code;
}

static int find_task(struct source *source, const char *job, const char *task)
{
	int code = find_source(source, SQL(NEWEST_ATTEMPT, job, task));
	if (code != 0 || source->allocation != 0 || (code = need_row(source->context, "job", "job", job)) != 0)
		return code;
	if (task[0] != '\0')
		return FAIL_WITH(EXIT_FAILED, "task %s of job %s has not been placed\nSee: clusterctl job status %s", task, job, job);
	return FAIL_WITH(EXIT_FAILED, "no task of job %s has been placed\nSee: clusterctl job status %s", job, job);
}

int find_allocation(struct context *context, const char *id, uint64_t *ret_allocation, uint64_t *ret_node)
{
	struct source source = {.context = context};
	int code = find_source(&source, SQL(ALLOCATION_NODE, id));
	*ret_allocation = source.allocation;
	*ret_node = source.node;
	return code == 0 && source.allocation == 0 ? FAIL_WITH(EXIT_FAILED, "there is no allocation with the id %s", id) : code;
}

static int print_output(struct source *source, const char *follow, const char *tail)
{
	uint64_t lines;
	int64_t offset = 0;
	int64_t end = INT64_MAX;
	if (tail != NULL && !parse_number(tail, "--tail", &lines))
		return EXIT_USAGE;
	if ((tail != NULL && find_tail(source, lines, &offset) != 0) || (follow == NULL && find_tail(source, 0, &end) != 0))
		return report(source->context);
	if (follow != NULL) {
		client_end_with_reader(source->context->client);
		allow_time(source->context, MSEC_NEVER); /* another node may come to lead meanwhile */
	}
	return print_from(source, offset, end);
}

static int tell_run(struct context *context, const char *job)
{
	struct slice row;
	int code = ask_row(context, SQL(SHOWN_RUN, job), &row);
	if (code == 0 && row.size != 0)
		print_error("showing run %lld of the schedule, from %s UTC%s", cell_number(row, 0),
		            cell_text(context, row, 1), cell_number(row, 2) > 0 ? "; later runs have no logs" : "");
	return code;
}

int run_job_logs(struct context *context, const struct arguments *arguments)
{
	uint64_t number;
	struct source source = {.context = context, .standard_error = flag_given(arguments, "--stderr")};
	const char *task = flag_value(arguments, "--task");
	struct job_ref job;
	if (task != NULL && !parse_number(task, "--task", &number))
		return EXIT_USAGE;
	bool all = flag_given(arguments, "--all");
	if (all && task != NULL) {
		fprintf(stderr, "clusterctl: --all and --task cannot be combined\n");
		return EXIT_USAGE;
	}
	int code = find_job(context, arguments->values[0], &job);
	bool is_personal = false;
	if (code == 0)
		code = print_personal_logs(context, arguments, &job, &is_personal);
	if (is_personal)
		return code;
	if (code == 0 && flag_given(arguments, "--build"))
		code = find_build(context, flag_value(arguments, "--build"), &job);
	if (code == 0)
		code = tell_run(context, job.text);
	if (code == 0 && all) {
		struct log_query query = {.names = (const char *[]){job.text},
		                          .name_count = 1,
		                          .follow = flag_given(arguments, "--follow"),
		                          .has_tail = flag_given(arguments, "--tail"),
		                          .by_task = source.standard_error ? "stderr" : "stdout"};
		if (query.has_tail && !parse_number(flag_value(arguments, "--tail"), "--tail", &query.tail))
			return EXIT_USAGE;
		return print_logs(context, &query, (struct log_view){0});
	}
	if (code == 0)
		code = find_task(&source, job.text, task != NULL ? task : "");
	if (code == 0 && flag_given(arguments, "--build") && task == NULL && !flag_given(arguments, "--follow"))
		code = find_source(&source, SQL(LAST_CRASH, job.text)); /* the newest task may not have written its error yet */
	return code != 0 ? code : print_output(&source, flag_value(arguments, "--follow"), flag_value(arguments, "--tail"));
}

/* An isolated task may not query the catalog. For its own output it need not, because it talks to its own node. */
static bool is_own_allocation(const struct source *source, const char *id)
{
	const char *own = getenv("CLUSTERD_ALLOCATION");
	struct reply reply;
	if (own == NULL || strcmp(own, id) != 0 || read_piece(source, -1, 0, &reply) != 0)
		return false;
	reply_finish(&reply);
	return true;
}

int run_allocation_logs(struct context *context, const struct arguments *arguments)
{
	uint64_t number;
	struct source source = {.context = context, .standard_error = flag_given(arguments, "--stderr")};
	if (!parse_number(arguments->values[0], "the allocation id", &number))
		return FAIL_WITH(EXIT_USAGE, "for a job, use `clusterctl logs JOB`");
	source.allocation = number;
	int code = need_client(context);
	if (code == 0 && !is_own_allocation(&source, arguments->values[0]))
		code = find_allocation(context, arguments->values[0], &source.allocation, &source.node);
	return code != 0 ? code : print_output(&source, flag_value(arguments, "--follow"), flag_value(arguments, "--tail"));
}
