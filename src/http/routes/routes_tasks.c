/* Lists the running tasks of a job with what they use. It asks several of their nodes at once. */
#include "http/internal.h"
#include "queries/task_listing.h"

struct listing {
	struct slice rows;
	bool more;
	struct buffer usage;
	uint64_t node;
	uint64_t job;
	struct native natives[TASKS_ASKED_TOGETHER];
	size_t awaited;
};

static void release(struct exchange *exchange)
{
	struct listing *listing = exchange->state;
	for (size_t i = 0; i < TASKS_ASKED_TOGETHER; i++)
		native_finish(&listing->natives[i]);
	buffer_finish(&listing->usage);
}

static void reply_listing(struct exchange *exchange, const struct listing *listing)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice row;
	int64_t last = 0;
	for (json_iterate(&iterator, listing->rows); json_next(&iterator, &key, &row);)
		last = row_number(row, 0);
	json_begin_object(&exchange->json, NULL);
	task_listing_write(&exchange->json, "items", listing->rows, buffer_slice(&listing->usage));
	if (listing->more)
		json_write_int(&exchange->json, "next", last);
	else
		json_write_null(&exchange->json, "next");
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void ask_next(struct exchange *exchange);

static void note_answer(struct exchange *exchange)
{
	if (--((struct listing *)exchange->state)->awaited == 0)
		ask_next(exchange);
}

static void measured(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	task_listing_add_usage(&((struct listing *)exchange->state)->usage, payload);
	note_answer(exchange);
}

static bool skip_node(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	(void)error;
	note_answer(exchange);
	return true;
}

static void ask_next(struct exchange *exchange)
{
	struct listing *listing = exchange->state;
	msec deadline = loop_now(exchange->http->loop) + TASK_USAGE_WAIT_MS;
	while (listing->awaited < TASKS_ASKED_TOGETHER &&
	       task_listing_next(listing->rows, &listing->node, &listing->job)) {
		struct native *native = &listing->natives[listing->awaited++];
		Clusterd__Wire__ReadOutput *body = native_prepare(exchange, native, BODY(READ_OUTPUT));
		body->node = listing->node;
		body->usage_of_job = listing->job;
		native->failed = skip_node;
		native_wait(native, SLICE(""), measured, deadline, note_answer);
	}
	if (listing->awaited == 0)
		reply_listing(exchange, listing);
}

static void listed(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct listing *listing = exchange->state = arena_alloc(&exchange->arena, sizeof *listing);
	exchange->cleanup = release;
	listing->rows = slice_of(arena_string(&exchange->arena, payload));
	listing->more = response->rows->truncated;
	ask_next(exchange);
}

void list_tasks(struct exchange *exchange)
{
	struct query query = query_begin("");
	query_add_number(exchange, &query, TASK_LISTING, (int64_t)exchange->id);
	query_filter(exchange, &query, "AND a.id > ?", "after");
	buffer_append_string(&query.sql, " ORDER BY a.id");
	query_send(exchange, &query, page_limit(exchange), listed);
}
