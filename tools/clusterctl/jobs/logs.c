#include "logs.h"

#include "base/json.h"
#include "queries/listings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* What a task has written, from whichever node has it: piece by piece, each asked for when the one before it is printed. */

#define LOOK_MS 100     /* for more, when there was none; longer and longer, up to */
#define LOOK_MAX_MS 500

#define RUN_OF_JOB RUN_OF("CAST(?1 AS INTEGER)")

int read_piece(const struct source *source, int64_t offset, uint32_t size, struct reply *ret_reply)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ReadOutput body = CLUSTERD__WIRE__READ_OUTPUT__INIT;
	struct context *context = source->context;
	body.allocation = source->allocation;
	body.node = source->node;
	body.standard_error = source->standard_error;
	body.offset = offset;
	body.size = size;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_OUTPUT;
	request.read_output = &body;
	int code = client_ask(context->client, &request, SLICE(""), ret_reply, &context->error);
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
		bool written = fwrite(reply.payload.data, 1, size, stdout) == size && fflush(stdout) == 0;
		offset = (int64_t)(reply.response->output->offset + size);
		over = !written || reply.response->output->ended || offset >= end || (size == 0 && end != INT64_MAX);
		reply_finish(&reply);
		wait = size > 0 ? LOOK_MS : wait * 2 < LOOK_MAX_MS ? wait * 2 : LOOK_MAX_MS;
		if (!over && size == 0)
			client_idle(context->client, client_clock(context->client) + wait);
	}
	return EXIT_DONE;
}

/* --- which allocation ---------------------------------------------------------------------------------------------- */

/* The first row's numbers. 1: there is one; 0: none; else an error that was told, as an exit code below 0. */
static int find_row(struct context *context, const char *sql, const char *const *parameters, size_t count,
                    uint64_t *const *ret_numbers, size_t number_count)
{
	struct reply reply;
	struct json_iterator rows;
	struct json_iterator cells;
	struct slice key;
	struct slice row;
	struct slice cell;
	int code = ask_query(context, sql, parameters, count, &reply);
	if (code != 0)
		return -code;
	json_iterate(&rows, reply.payload);
	bool found = json_next(&rows, &key, &row);
	if (found) {
		json_iterate(&cells, row);
		for (size_t i = 0; i < number_count && json_next(&cells, &key, &cell); i++) {
			long long number = 0;
			json_integer(cell, 0, INT64_MAX, &number);
			*ret_numbers[i] = (uint64_t)number;
		}
	}
	reply_finish(&reply);
	return found;
}

static int find_task(struct source *source, const char *job, const char *task)
{
	const char *parameters[] = {job, task};
	uint64_t *numbers[] = {&source->allocation, &source->node};
	uint64_t count;
	uint64_t *counts[] = {&count};
	int found = find_row(source->context,
	                     "SELECT id, node FROM allocation WHERE job = " RUN_OF_JOB " AND task = CASE ?2 WHEN ''"
	                     " THEN (SELECT min(task) FROM allocation WHERE job = " RUN_OF_JOB ")"
	                     " ELSE CAST(?2 AS INTEGER) END ORDER BY id DESC LIMIT 1",
	                     parameters, 2, numbers, 2);
	if (found != 0)
		return found < 0 ? -found : 0;
	found = find_row(source->context, "SELECT count FROM job WHERE id = CAST(?1 AS INTEGER)", parameters, 1, counts, 1);
	if (found < 0)
		return -found;
	if (found == 0)
		fprintf(stderr, "clusterctl: there is no job with the id %s\n", job);
	else if (task[0] != '\0')
		fprintf(stderr, "clusterctl: task %s of job %s has not been placed\nSee: clusterctl job status %s\n", task, job,
		        job);
	else
		fprintf(stderr, "clusterctl: no task of job %s has been placed\nSee: clusterctl job status %s\n", job, job);
	return EXIT_FAILED;
}

/* While the tasks of a build keep failing, the newest has often not written its error yet. */
static int find_crash(struct source *source, const char *job)
{
	uint64_t *numbers[] = {&source->allocation, &source->node};
	int found = find_row(source->context,
	                     "SELECT id, node FROM allocation WHERE id = (SELECT max(id) FROM allocation"
	                     " WHERE job = CAST(?1 AS INTEGER) AND finished_ms IS NOT NULL) AND state IN ('failed', 'completed')"
	                     " AND NOT EXISTS (SELECT 1 FROM allocation WHERE job = CAST(?1 AS INTEGER)"
	                     " AND finished_ms IS NULL AND healthy)",
	                     &job, 1, numbers, 2);
	return found < 0 ? -found : 0;
}

int find_allocation(struct context *context, const char *id, uint64_t *ret_allocation, uint64_t *ret_node)
{
	uint64_t *numbers[] = {ret_allocation, ret_node};
	int found = find_row(context, "SELECT id, node FROM allocation WHERE id = CAST(?1 AS INTEGER)", &id, 1, numbers, 2);
	if (found == 0)
		fprintf(stderr, "clusterctl: there is no allocation with the id %s\n", id);
	return found < 0 ? -found : found == 0 ? EXIT_FAILED : 0;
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
		if (!source->context->timeout_given) /* another node may come to lead meanwhile */
			client_set_timeout(source->context->client, MSEC_NEVER);
	}
	return print_from(source, offset, end);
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
	if (code == 0 && flag_given(arguments, "--build"))
		code = find_build(context, flag_value(arguments, "--build"), &job);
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
		code = find_crash(&source, job.text);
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
		return EXIT_USAGE;
	source.allocation = number;
	int code = need_client(context);
	if (code == 0 && !is_own_allocation(&source, arguments->values[0]))
		code = find_allocation(context, arguments->values[0], &source.allocation, &source.node);
	return code != 0 ? code : print_output(&source, flag_value(arguments, "--follow"), flag_value(arguments, "--tail"));
}
