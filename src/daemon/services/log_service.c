/* Serves ReadLogs: collects pages from all nodes, and reads this node's pages on a thread. The cursor of a collection
 * joins the nodes' own cursors (log_page.h): "NODE.CURSOR-NODE.CURSOR". */
#include "daemon/services/log_service.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "daemon/services/log_page.h"
#include "net/jobs_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define READINGS_MAX 256
#define RESPONSE_SIZE (1U << 20) /* bytes of output in a response, divided among the nodes */
#define PAGE_SIZE_MIN (16U << 10)
#define ITEMS_SIZE_MAX (4U << 20) /* of JSON; pages after this much are left for the next request */
#define CURSOR_SIZE_MAX (1U << 20)

struct item {
	long long log;
	struct slice json;
};

struct collection {
	struct gathering gathering;
	uint64_t instance;
	uint32_t ref;
	bool only_waits;
	struct slice cursor;
};

struct log_service {
	struct log_service_options options;
	struct jobs *jobs;
	struct loop_watch *watch;
	uint32_t reading_count;
};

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
	gatherer_respond(reading->service->options.gatherer, reading->connection, reading->stream,
	                 buffer_slice(&reading->json));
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
		.only_waits = request->only_waits,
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

static void prepare_request(struct gathering *gathering, uint64_t node, Clusterd__Wire__Request *request)
{
	const struct collection *collection = (struct collection *)gathering;
	Clusterd__Wire__ReadLogs *body = arena_alloc(&gathering->arena, sizeof *body);
	clusterd__wire__read_logs__init(body);
	body->node = node;
	body->instance = collection->instance;
	body->ref = collection->ref;
	body->only_waits = collection->only_waits;
	body->after = arena_string(&gathering->arena, cursor_of(collection->cursor, node));
	body->local_size = RESPONSE_SIZE / (uint32_t)gathering->node_count + 1;
	request->body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_LOGS;
	request->read_logs = body;
}

static int compare_items(const void *left, const void *right)
{
	const struct item *a = left;
	const struct item *b = right;
	return (a->log > b->log) - (a->log < b->log);
}

static void write_collected(struct gathering *gathering, struct json_writer *json)
{
	struct buffer next = BUFFER_EMPTY;
	struct item *items = NULL;
	size_t count = 0;
	size_t capacity = 0;
	size_t size = 0;
	bool more = false;
	json_begin_array(json, "removed"); /* the nodes that have deleted a log of the instance */
	for (size_t i = 0; i < gathering->node_count; i++) {
		struct slice page = gathering->parts[i];
		struct slice cursor = cursor_of(((struct collection *)gathering)->cursor, gathering->nodes[i].id);
		if (json_get_bool(page, "removed"))
			json_write_string(json, NULL, gathering->nodes[i].name);
		more = more || json_get_bool(page, "more") || (page.size > 0 && size > ITEMS_SIZE_MAX);
		if (page.size > 0 && size <= ITEMS_SIZE_MAX) {
			size += page.size;
			cursor = slice_of(json_keep(&gathering->arena, json_get(page, "next")));
			JSON_EACH (item, json_get(page, "items")) {
				mem_grow(items, capacity, count + 1);
				items[count++] = (struct item){json_get_number(item, "log"), item};
			}
		}
		if (cursor.size > 0)
			buffer_format(&next, "%s%" PRIu64 ".%.*s", next.size > 0 ? "-" : "", gathering->nodes[i].id,
			              SLICE_ARGS(cursor));
	}
	json_end_array(json);
	if (count > 0)
		qsort(items, count, sizeof *items, compare_items);
	json_begin_array(json, "items");
	for (size_t i = 0; i < count; i++)
		json_write_raw(json, NULL, items[i].json);
	json_end_array(json);
	json_write_string(json, "next", buffer_string(&next));
	json_write_bool(json, "more", more);
	buffer_finish(&next);
	mem_free(items);
}

/* ---- The service ---- */

int log_service_request(struct log_service *service, uint64_t connection, uint32_t stream,
                        const Clusterd__Wire__ReadLogs *request)
{
	static const struct gather_handler handler = {.prepare = prepare_request, .write = write_collected};
	struct gatherer *gatherer = service->options.gatherer;
	bool local = request->local_size != 0;
	if (local && service->reading_count >= READINGS_MAX)
		return ERR_BUSY;
	if (!is_cursor(slice_of(request->after), local ? "." : ".-")) {
		gatherer_refuse(gatherer, connection, stream, ERR_INVALID,
		                "invalid cursor for step logs; pass `next` of the previous response");
	} else if (local) {
		read_locally(service, connection, stream, request);
	} else {
		struct collection *collection = gatherer_start(gatherer, &handler, sizeof *collection, connection,
		                                               stream);
		if (collection == NULL)
			return ERR_BUSY;
		collection->instance = request->instance;
		collection->ref = request->ref;
		collection->only_waits = request->only_waits;
		collection->cursor = slice_of(arena_string(&collection->gathering.arena, slice_of(request->after)));
	}
	return 0;
}

int log_service_create(struct loop *loop, const struct log_service_options *options, struct log_service **ret_service,
                       struct error *error)
{
	struct jobs *jobs;
	int code = jobs_create("step-logs", &jobs);
	if (code != 0)
		return error_set(error, code, "cannot start the step log thread");
	struct log_service *service = mem_zero(sizeof *service);
	service->options = *options;
	service->jobs = jobs;
	service->watch = jobs_watch(loop, jobs);
	*ret_service = service;
	return 0;
}

void log_service_destroy(struct log_service *service)
{
	if (service == NULL)
		return;
	loop_watch_destroy(service->watch);
	jobs_abandon(service->jobs, reading_drop);
	mem_free(service);
}
