/* Serves ReadLogs: collects pages from all nodes, and reads this node's pages on a thread. The cursor of a collection
 * joins the nodes' own cursors (log_page.h): "NODE.CURSOR-NODE.CURSOR". */
#include "daemon/services/log_service.h"

#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "daemon/services/log_page.h"
#include "net/jobs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>

#define COLLECTIONS_MAX 64
#define READINGS_MAX 256
#define RESPONSE_SIZE (1U << 20) /* bytes of output in a response, divided among the nodes */
#define PAGE_SIZE_MIN (16U << 10)
#define ITEMS_SIZE_MAX (4U << 20) /* of JSON; pages that arrive after this much are left for the next request */
#define CURSOR_SIZE_MAX (1U << 20)
#define NODE_TIMEOUT_MS 3000

struct member {
	uint64_t id;
	const char *name;
	struct slice cursor;
	bool live;
	bool answered;
	bool available;
	bool removed; /* it has deleted a log of the instance */
};

struct item {
	long long log;
	struct slice json;
};

struct collection {
	uint64_t connection;
	uint32_t stream;
	uint64_t instance;
	uint32_t ref;
	struct slice cursor;
	struct arena arena;
	bool started;
	bool more;
	uint32_t first_stream; /* member i is asked on this stream + i */
	struct member *members;
	size_t member_count, member_capacity;
	size_t unanswered;
	struct item *items;
	size_t item_count, item_capacity;
	size_t items_size;
	TAILQ_ENTRY(collection) link;
};

struct log_service {
	struct loop *loop;
	struct log_service_options options;
	struct jobs *jobs;
	struct loop_watch *watch;
	struct loop_timer *soon; /* the node must not be called from within its own callbacks */
	TAILQ_HEAD(, collection) collections;
	uint32_t collection_count;
	uint32_t reading_count;
	uint32_t next_stream;
};

static void respond(const struct log_service *service, uint64_t connection, uint32_t stream, struct slice json)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	service->options.answer(service->options.context, connection, stream, &response, json);
}

static bool is_cursor(struct slice text, const char *separators)
{
	for (size_t i = 0; i < text.size; i++) {
		char c = text.data[i];
		if ((c < '0' || c > '9') && (c == '\0' || strchr(separators, c) == NULL))
			return false;
	}
	return text.size <= CURSOR_SIZE_MAX;
}

/* ---- This node's page ---- */

struct reading {
	struct job job;
	struct log_service *service;
	uint64_t connection;
	uint32_t stream;
	struct log_page *page;
	struct buffer json;
};

static void reading_run(struct job *job)
{
	struct reading *reading = (struct reading *)job;
	log_page_read(reading->page, &reading->json);
}

static void reading_drop(struct job *job)
{
	struct reading *reading = (struct reading *)job;
	log_page_destroy(reading->page);
	buffer_finish(&reading->json);
	mem_free(reading);
}

static void reading_done(struct job *job)
{
	struct reading *reading = (struct reading *)job;
	reading->service->reading_count--;
	respond(reading->service, reading->connection, reading->stream, buffer_slice(&reading->json));
	reading_drop(job);
}

static void read_locally(struct log_service *service, uint64_t connection, uint32_t stream,
                         const Clusterd__Wire__ReadLogs *request)
{
	uint32_t size = request->local_size < RESPONSE_SIZE ? request->local_size : RESPONSE_SIZE;
	const struct log_page_query query = {
		.instance = request->instance,
		.ref = request->ref,
		.cursor = slice_of(request->after),
		.size = size > PAGE_SIZE_MIN ? size : PAGE_SIZE_MIN,
		.node_name = service->options.node_name,
	};
	struct reading *reading = mem_zero(sizeof *reading);
	reading->job.run = reading_run;
	reading->job.done = reading_done;
	reading->service = service;
	reading->connection = connection;
	reading->stream = stream;
	reading->page = log_page_create(service->options.logs, service->options.allocations, &query);
	service->reading_count++;
	jobs_give(service->jobs, &reading->job);
}

/* ---- Collecting ---- */

/* One node's part of a collection's cursor. */
static struct slice cursor_of(struct slice all, uint64_t node)
{
	char prefix[24];
	size_t length = (size_t)snprintf(prefix, sizeof prefix, "%" PRIu64 ".", node);
	while (all.size > 0) {
		const char *dash = memchr(all.data, '-', all.size);
		size_t size = dash != NULL ? (size_t)(dash - all.data) : all.size;
		if (size >= length && memcmp(all.data, prefix, length) == 0)
			return (struct slice){all.data + length, size - length};
		size += dash != NULL;
		all = (struct slice){all.data + size, all.size - size};
	}
	return SLICE("");
}

static void add_member(void *context, uint64_t id, const char *name, bool live)
{
	struct collection *collection = context;
	mem_grow(collection->members, collection->member_capacity, collection->member_count + 1);
	collection->members[collection->member_count++] = (struct member){
		.id = id,
		.name = arena_string(&collection->arena, slice_of(name)),
		.cursor = cursor_of(collection->cursor, id),
		.live = live,
	};
	collection->unanswered += live;
}

static void ask_members(struct log_service *service, struct collection *collection)
{
	collection->started = true;
	node_visit_members(service->options.node, add_member, collection);
	collection->first_stream = service->next_stream;
	service->next_stream += (uint32_t)collection->member_count;
	for (size_t i = 0; i < collection->member_count; i++) {
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		Clusterd__Wire__ReadLogs body = CLUSTERD__WIRE__READ_LOGS__INIT;
		if (!collection->members[i].live)
			continue;
		body.node = collection->members[i].id;
		body.instance = collection->instance;
		body.ref = collection->ref;
		body.after = arena_string(&collection->arena, collection->members[i].cursor);
		body.local_size = RESPONSE_SIZE / (uint32_t)collection->member_count + 1;
		request.timeout_ms = NODE_TIMEOUT_MS;
		request.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_LOGS;
		request.read_logs = &body;
		node_request(service->options.node, LOG_SERVICE_CONNECTION, collection->first_stream + (uint32_t)i,
		             &request, SLICE(""));
	}
}

/* False: it is not a page. */
static bool take_page(struct collection *collection, struct member *member, struct slice page)
{
	struct json_iterator iterator;
	struct slice items, next, more, key, item, log;
	if (json_check(page, NULL) != 0 || json_kind(page) != JSON_OBJECT ||
	    !json_member(page, SLICE("items"), &items) || !json_member(page, SLICE("next"), &next) ||
	    !json_member(page, SLICE("more"), &more) || json_kind(items) != JSON_ARRAY ||
	    json_kind(next) != JSON_STRING)
		return false;
	member->removed = json_member(page, SLICE("removed"), &item) && json_kind(item) == JSON_TRUE;
	if (collection->items_size > ITEMS_SIZE_MAX) {
		collection->more = true;
		return true;
	}
	collection->more = collection->more || json_kind(more) == JSON_TRUE;
	collection->items_size += items.size;
	member->cursor = slice_of(arena_string(&collection->arena, (struct slice){next.data + 1, next.size - 2}));
	json_iterate(&iterator, slice_of(arena_string(&collection->arena, items)));
	while (json_next(&iterator, &key, &item)) {
		struct item added = {.json = item};
		if (json_kind(item) == JSON_OBJECT && json_member(item, SLICE("log"), &log))
			json_integer(log, 0, INT64_MAX, &added.log);
		mem_grow(collection->items, collection->item_capacity, collection->item_count + 1);
		collection->items[collection->item_count++] = added;
	}
	return true;
}

void log_service_answered(struct log_service *service, uint32_t stream, const Clusterd__Wire__Response *response,
                          struct slice payload)
{
	struct collection *collection;
	if (service == NULL)
		return;
	TAILQ_FOREACH (collection, &service->collections, link) {
		uint32_t index = stream - collection->first_stream;
		if (index >= collection->member_count || collection->members[index].answered)
			continue;
		struct member *member = &collection->members[index];
		member->answered = true;
		member->available = response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_TEXT &&
		                    take_page(collection, member, payload);
		if (--collection->unanswered == 0)
			loop_timer_set(service->soon, loop_now(service->loop));
		return;
	}
}

static int compare_items(const void *left, const void *right)
{
	const struct item *a = left;
	const struct item *b = right;
	return (a->log > b->log) - (a->log < b->log);
}

static void respond_collected(const struct log_service *service, struct collection *collection)
{
	struct buffer text = BUFFER_EMPTY;
	struct buffer next = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	if (collection->item_count > 0)
		qsort(collection->items, collection->item_count, sizeof *collection->items, compare_items);
	json_begin_object(&json, NULL);
	json_begin_array(&json, "items");
	for (size_t i = 0; i < collection->item_count; i++)
		json_write_raw(&json, NULL, collection->items[i].json);
	json_end_array(&json);
	json_begin_array(&json, "removed");
	for (size_t i = 0; i < collection->member_count; i++) {
		if (collection->members[i].removed)
			json_write_string(&json, NULL, collection->members[i].name);
	}
	json_end_array(&json);
	json_begin_array(&json, "unavailable");
	for (size_t i = 0; i < collection->member_count; i++) {
		const struct member *member = &collection->members[i];
		if (!member->available)
			json_write_string(&json, NULL, member->name);
		if (member->cursor.size > 0)
			buffer_format(&next, "%s%" PRIu64 ".%.*s", next.size > 0 ? "-" : "", member->id,
			              SLICE_ARGS(member->cursor));
	}
	json_end_array(&json);
	json_write_string(&json, "next", buffer_string(&next));
	json_write_bool(&json, "more", collection->more);
	json_end_object(&json);
	respond(service, collection->connection, collection->stream, buffer_slice(&text));
	buffer_finish(&next);
	buffer_finish(&text);
}

static void collection_destroy(struct log_service *service, struct collection *collection)
{
	TAILQ_REMOVE(&service->collections, collection, link);
	service->collection_count--;
	arena_finish(&collection->arena);
	mem_free(collection->members);
	mem_free(collection->items);
	mem_free(collection);
}

static void on_soon(void *context)
{
	struct log_service *service = context;
	struct collection *next;
	for (struct collection *collection = TAILQ_FIRST(&service->collections); collection != NULL;
	     collection = next) {
		if (!collection->started)
			ask_members(service, collection);
		if (collection->unanswered == 0)
			respond_collected(service, collection);
		next = TAILQ_NEXT(collection, link);
		if (collection->unanswered == 0)
			collection_destroy(service, collection);
	}
}

/* ---- The service ---- */

static void refuse_cursor(const struct log_service *service, uint64_t connection, uint32_t stream)
{
	char text[] = "invalid cursor for step logs; pass `next` of the previous response";
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = ERR_INVALID;
	error.text = text;
	response.error = &error;
	service->options.answer(service->options.context, connection, stream, &response, SLICE(""));
}

int log_service_request(struct log_service *service, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__ReadLogs *request)
{
	bool local = request->local_size != 0;
	if (local ? service->reading_count >= READINGS_MAX : service->collection_count >= COLLECTIONS_MAX)
		return ERR_BUSY;
	if (!is_cursor(slice_of(request->after), local ? "." : ".-")) {
		refuse_cursor(service, connection, stream);
	} else if (local) {
		read_locally(service, connection, stream, request);
	} else {
		struct collection *collection = mem_zero(sizeof *collection);
		collection->connection = connection;
		collection->stream = stream;
		collection->instance = request->instance;
		collection->ref = request->ref;
		collection->cursor = slice_of(arena_string(&collection->arena, slice_of(request->after)));
		TAILQ_INSERT_TAIL(&service->collections, collection, link);
		service->collection_count++;
		loop_timer_set(service->soon, loop_now(service->loop));
	}
	return 0;
}

static void on_jobs(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	jobs_collect(context);
}

int log_service_create(struct loop *loop, const struct log_service_options *options, struct log_service **ret_service,
                       struct error *error)
{
	struct jobs *jobs;
	int code = jobs_create("step-logs", &jobs);
	if (code != 0)
		return error_set(error, code, "cannot start the step log thread");
	struct log_service *service = mem_zero(sizeof *service);
	service->loop = loop;
	service->options = *options;
	service->jobs = jobs;
	service->next_stream = 1;
	TAILQ_INIT(&service->collections);
	service->soon = loop_timer_create(loop, on_soon, service);
	service->watch = loop_watch_create(loop, jobs_descriptor(jobs), on_jobs, jobs);
	loop_watch_set(service->watch, true, false);
	*ret_service = service;
	return 0;
}

void log_service_destroy(struct log_service *service)
{
	if (service == NULL)
		return;
	struct collection *next;
	for (struct collection *collection = TAILQ_FIRST(&service->collections); collection != NULL;
	     collection = next) {
		next = TAILQ_NEXT(collection, link);
		collection_destroy(service, collection);
	}
	loop_timer_destroy(service->soon);
	loop_watch_destroy(service->watch);
	jobs_abandon(service->jobs, reading_drop);
	mem_free(service);
}
