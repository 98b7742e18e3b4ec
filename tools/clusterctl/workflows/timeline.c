/* Reads an instance and its calls from a catalog: that of the cluster, or the scratch catalog of a simulation. Long
 * results are read in pages. */
#include "timeline.h"

#include "ask.h"
#include "registration.h"

#include "base/memory.h"
#include "queries/instance_statements.h"
#include "records/unknown_id.h"

#include <inttypes.h>

#define EXPLAIN_TIMEOUT_MS 2000

static int query_cluster(void *context, const char *sql, struct buffer *rows)
{
	struct reply reply;
	int code = ask_query(context, sql, NULL, 0, &reply);
	if (code != 0)
		return code;
	buffer_append_slice(rows, reply.payload);
	reply_finish(&reply);
	return 0;
}

struct timeline_source timeline_source_of(struct context *context)
{
	return (struct timeline_source){query_cluster, context};
}

const char *timeline_text(struct timeline *timeline, struct slice json)
{
	return json_kind(json) == JSON_STRING ? json_keep(&timeline->arena, json) : NULL;
}

static struct slice next_cell(struct json_iterator *cells)
{
	struct slice key;
	struct slice value;
	return json_next(cells, &key, &value) ? value : SLICE("null");
}

static int64_t next_number(struct json_iterator *cells)
{
	return json_number(next_cell(cells));
}

/* Runs `select`, which ends with "… >", with the last row's first column appended, until no rows are left. */
static int read_pages(struct timeline_source source, const char *select, const char *order,
                      void (*take)(void *context, uint64_t first, struct json_iterator *cells), void *context)
{
	struct buffer rows = BUFFER_EMPTY;
	int64_t last = 0;
	int code = 0;
	for (bool more = true; more;) {
		char *sql = mem_format("%s" SQL_PAGE("%s"), select, (unsigned long long)last, order);
		buffer_clear(&rows);
		code = source.query(source.context, sql, &rows);
		mem_free(sql);
		if (code != 0)
			break;
		more = json_count(buffer_slice(&rows)) != 0;
		JSON_EACH (row, buffer_slice(&rows)) {
			struct json_iterator cells;
			json_iterate(&cells, row);
			last = next_number(&cells);
			take(context, (uint64_t)last, &cells);
		}
	}
	buffer_finish(&rows);
	return code;
}

static void take_instance(void *context, uint64_t id, struct json_iterator *cells)
{
	struct timeline *timeline = context;
	timeline->id = id;
	timeline->key = timeline_text(timeline, next_cell(cells));
	timeline->process = timeline_text(timeline, next_cell(cells));
	timeline->version = (uint32_t)next_number(cells);
	timeline->state = timeline_text(timeline, next_cell(cells));
	timeline->args = timeline_text(timeline, next_cell(cells));
	timeline->result = timeline_text(timeline, next_cell(cells));
	timeline->error = timeline_text(timeline, next_cell(cells));
	timeline->started_ms = next_number(cells);
	timeline->finished_ms = next_number(cells);
	timeline->queue = timeline_text(timeline, next_cell(cells));
	timeline->phase = timeline_text(timeline, next_cell(cells));
	timeline->due_ms = next_number(cells);
	timeline->end_ms = timeline->finished_ms != 0 ? timeline->finished_ms : next_number(cells);
}

static void take_call(void *context, uint64_t ref, struct json_iterator *cells)
{
	struct timeline *timeline = context;
	struct timeline_call call = {.ref = (uint32_t)ref};
	call.process = timeline_text(timeline, next_cell(cells));
	call.kind = timeline_text(timeline, next_cell(cells));
	call.state = timeline_text(timeline, next_cell(cells));
	call.node = timeline_text(timeline, next_cell(cells));
	call.attempts = (uint32_t)next_number(cells);
	call.called_ms = next_number(cells);
	call.started_ms = next_number(cells);
	call.returned_ms = next_number(cells);
	call.args = timeline_text(timeline, next_cell(cells));
	call.result = timeline_text(timeline, next_cell(cells));
	call.error = timeline_text(timeline, next_cell(cells));
	/* A running instance moves on between the queries. */
	const msec times[] = {call.called_ms, call.started_ms, call.returned_ms};
	for (size_t i = 0; i < 3; i++)
		timeline->end_ms = times[i] > timeline->end_ms ? times[i] : timeline->end_ms;
	mem_grow(timeline->calls, timeline->capacity, timeline->count + 1);
	timeline->calls[timeline->count++] = call;
}

/* A node of release 0.11 refuses the newer statement to a token with a scope. */
static bool may_read_round(struct context *context)
{
	struct slice rows;
	char *sql = mem_format(SQL_TIMELINE_INSTANCE SQL_PAGE("id"), 0ull, 0ull);
	int code = try_json(context, SQL(sql), &rows);
	mem_free(sql);
	return code != ERR_DENIED;
}

int timeline_load(struct timeline_source source, uint64_t id, enum timeline_values values,
                  struct timeline *ret_timeline)
{
	char sql[1000];
	*ret_timeline = (struct timeline){0};
	int code = source.query == query_cluster ? need_client(source.context) : 0;
	if (code != 0)
		return code;
	bool reads_round = source.query != query_cluster || may_read_round(source.context);
	snprintf(sql, sizeof sql, reads_round ? SQL_TIMELINE_INSTANCE : SQL_TIMELINE_FIRST_ROUND,
	         (unsigned long long)id);
	code = read_pages(source, sql, "id", take_instance, ret_timeline);
	if (code != 0)
		return code;
	if (ret_timeline->id == 0)
		return FAIL_WITH(EXIT_FAILED, NO_INSTANCE, id);
	if (ret_timeline->end_ms < ret_timeline->started_ms)
		ret_timeline->end_ms = ret_timeline->started_ms;
	snprintf(sql, sizeof sql,
	         values == VALUES_NONE        ? SQL_TIMELINE_CALLS("")
	         : values == VALUES_FOR_TABLE ? SQL_TIMELINE_CALLS(SQL_SHORT_CALL_VALUES)
	                                      : SQL_TIMELINE_CALLS(SQL_WHOLE_CALL_VALUES),
	         (unsigned long long)id);
	return read_pages(source, sql, "ref", take_call, ret_timeline);
}

struct timeline_call *timeline_find(const struct timeline *timeline, uint64_t ref)
{
	size_t low = 0;
	size_t high = timeline->count;
	while (low < high) {
		size_t middle = (low + high) / 2;
		if (timeline->calls[middle].ref < ref)
			low = middle + 1;
		else
			high = middle;
	}
	return low < timeline->count && timeline->calls[low].ref == ref ? &timeline->calls[low] : NULL;
}

static void take_source(void *timeline, uint64_t ref, struct json_iterator *cells)
{
	struct timeline_call *call = timeline_find(timeline, ref);
	if (call == NULL)
		return;
	call->source_instance = (uint64_t)next_number(cells);
	call->source_ref = (uint32_t)next_number(cells);
}

int timeline_add_sources(struct context *context, struct timeline *timeline)
{
	char sql[200];
	snprintf(sql, sizeof sql, SQL_TIMELINE_SOURCES, (unsigned long long)timeline->id);
	return read_pages(timeline_source_of(context), sql, "ref", take_source, timeline);
}

/* Only the leader knows the reasons. If it cannot be asked, the rest is still worth showing. */
bool ask_reasons(struct context *context, uint64_t id, struct reply *ret_reply)
{
	int code = try_ask_within(context, timeout_or(context, EXPLAIN_TIMEOUT_MS),
	                          REQUEST(explain_instance, ExplainInstance, .instance = id), ret_reply);
	if (code != 0)
		print_error("warning: cannot ask the leader why calls are waiting: %s", context->error.text);
	return code == 0;
}

void timeline_add_reasons(struct context *context, struct timeline *timeline)
{
	struct reply reply;
	if (!ask_reasons(context, timeline->id, &reply))
		return;
	JSON_EACH (item, json_get(reply.payload, "calls")) {
		struct slice value;
		long long ref = json_get_number(item, "ref");
		struct timeline_call *call = timeline_find(timeline, (uint64_t)ref);
		if (call == NULL && ref != 0)
			continue;
		if (call != NULL && json_member(item, SLICE("cause"), &value))
			call->lacks_room = !slice_is(value, "\"paused\"");
		if (json_member(item, SLICE("reason"), &value))
			*(call != NULL ? &call->reason : &timeline->reason) = timeline_text(timeline, value);
		if (json_member(item, SLICE("message"), &value))
			*(call != NULL ? &call->waiting : &timeline->waiting) = timeline_text(timeline, value);
	}
	reply_finish(&reply);
}

struct causes {
	struct timeline *timeline;
	uint32_t last_ended;
};

static void take_event(void *context, uint64_t seq, struct json_iterator *cells)
{
	struct causes *causes = context;
	struct timeline_call *call = timeline_find(causes->timeline, (uint64_t)next_number(cells));
	(void)seq;
	if (call != NULL && next_number(cells) != 0)
		call->cause = causes->last_ended;
	else if (call != NULL)
		causes->last_ended = call->ref;
}

/* From the start, and from each end that led to a call, until the workflow went on. Calls with one cause are adjacent. */
static msec time_between_calls(const struct timeline *timeline, uint32_t last_ended)
{
	msec begun = timeline->due_ms > timeline->started_ms ? timeline->due_ms : timeline->started_ms;
	msec total = 0;
	bool open = false;
	for (size_t i = 0; i <= timeline->count; i++) {
		const struct timeline_call *call = i < timeline->count ? &timeline->calls[i] : NULL;
		const struct timeline_call *cause = timeline_find(timeline, call != NULL ? call->cause : last_ended);
		msec from = cause != NULL ? timeline_call_end(timeline, cause) : begun;
		msec to = call != NULL ? call->called_ms : timeline->end_ms;
		if (to > from && (call != NULL ? i == 0 || call->cause != call[-1].cause : !open))
			total += to - from;
		open = open || (call != NULL && timeline_call_end(timeline, call) == timeline->end_ms);
	}
	return total;
}

int timeline_mark_critical_path(struct timeline_source source, struct timeline *timeline)
{
	struct causes causes = {timeline, 0};
	char sql[200];
	snprintf(sql, sizeof sql, SQL_TIMELINE_CAUSES, (unsigned long long)timeline->id);
	int code = read_pages(source, sql, "seq", take_event, &causes);
	for (struct timeline_call *call = timeline_find(timeline, causes.last_ended); call != NULL && !call->critical;
	     call = timeline_find(timeline, call->cause))
		call->critical = true;
	timeline->between_ms = time_between_calls(timeline, causes.last_ended);
	return code;
}

void timeline_finish(struct timeline *timeline)
{
	arena_finish(&timeline->arena);
	mem_free(timeline->calls);
}

msec timeline_call_end(const struct timeline *timeline, const struct timeline_call *call)
{
	return call->returned_ms != 0 ? call->returned_ms : timeline->end_ms;
}

msec timeline_wait_ms(const struct timeline *timeline, const struct timeline_call *call)
{
	return (call->started_ms != 0 ? call->started_ms : timeline_call_end(timeline, call)) - call->called_ms;
}

msec timeline_run_ms(const struct timeline *timeline, const struct timeline_call *call)
{
	return call->started_ms != 0 ? timeline_call_end(timeline, call) - call->started_ms : 0;
}
