/* See gather.h. */
#include "daemon/services/gather.h"

#include "base/json.h"
#include "base/memory.h"

#define GATHERINGS_MAX 64
#define NODE_TIMEOUT_MS 3000

struct gatherer {
	struct loop *loop;
	struct node *node;
	desk_answer *answer;
	void *context;
	struct loop_timer *soon; /* the node must not be called from within its own callbacks */
	TAILQ_HEAD(, gathering) gatherings;
	uint32_t count;
	uint32_t next_stream;
};

void gatherer_respond(const struct gatherer *gatherer, uint64_t connection, uint32_t stream, struct slice json)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	gatherer->answer(gatherer->context, connection, stream, &response, json);
}

void gatherer_refuse(const struct gatherer *gatherer, uint64_t connection, uint32_t stream, int code, const char *text)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = code;
	error.text = (char *)(uintptr_t)text;
	response.error = &error;
	gatherer->answer(gatherer->context, connection, stream, &response, SLICE(""));
}

static void add_node(void *context, uint64_t id, const char *name, bool live)
{
	struct gathering *gathering = context;
	if (gathering->only != NULL && strcmp(gathering->only, name) != 0)
		return;
	mem_grow(gathering->nodes, gathering->node_capacity, gathering->node_count + 1);
	gathering->nodes[gathering->node_count++] = (struct gathered_node){
		.id = id, .name = arena_string(&gathering->arena, slice_of(name)), .awaited = live};
	gathering->awaited += live;
}

static void ask_nodes(struct gatherer *gatherer, struct gathering *gathering)
{
	gathering->started = true;
	node_visit_members(gatherer->node, add_node, gathering);
	gathering->parts = arena_alloc(&gathering->arena, (gathering->node_count + 1) * sizeof *gathering->parts);
	gathering->first_stream = gatherer->next_stream;
	gatherer->next_stream += (uint32_t)gathering->node_count;
	for (uint32_t i = 0; i < gathering->node_count; i++) {
		Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
		request.timeout_ms = gathering->handler->timeout_ms != 0 ? gathering->handler->timeout_ms
		                                                         : NODE_TIMEOUT_MS;
		gathering->handler->prepare(gathering, gathering->nodes[i].id, &request);
		if (gathering->nodes[i].awaited)
			node_request(gatherer->node, GATHER_CONNECTION, gathering->first_stream + i, &request,
			             SLICE(""));
	}
}

void gatherer_answered(struct gatherer *gatherer, uint32_t stream, const Clusterd__Wire__Response *response,
                       struct slice payload)
{
	struct gathering *gathering;
	if (gatherer == NULL)
		return;
	TAILQ_FOREACH (gathering, &gatherer->gatherings, link) {
		uint32_t index = stream - gathering->first_stream;
		if (index >= gathering->node_count || !gathering->nodes[index].awaited)
			continue;
		gathering->nodes[index].awaited = false;
		if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_TEXT && json_check(payload, NULL) == 0 &&
		    json_kind(payload) == JSON_OBJECT)
			gathering->parts[index] = slice_of(arena_string(&gathering->arena, payload));
		if (--gathering->awaited == 0)
			loop_timer_set(gatherer->soon, loop_now(gatherer->loop));
		return;
	}
}

static void respond_gathered(const struct gatherer *gatherer, struct gathering *gathering)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	struct error error;
	if (gathering->only != NULL && gathering->node_count == 0) {
		error_set(&error, ERR_NOT_FOUND, "there is no node %.100s", gathering->only);
		gatherer_refuse(gatherer, gathering->connection, gathering->stream, error.code, error.text);
		return;
	}
	json_begin_object(&json, NULL);
	gathering->handler->write(gathering, &json);
	json_begin_array(&json, "unavailable");
	for (size_t i = 0; i < gathering->node_count; i++) {
		if (gathering->parts[i].size == 0)
			json_write_string(&json, NULL, gathering->nodes[i].name);
	}
	json_end_array(&json);
	json_end_object(&json);
	gatherer_respond(gatherer, gathering->connection, gathering->stream, buffer_slice(&text));
	buffer_finish(&text);
}

static void gathering_destroy(struct gatherer *gatherer, struct gathering *gathering)
{
	TAILQ_REMOVE(&gatherer->gatherings, gathering, link);
	gatherer->count--;
	if (gathering->handler->finish != NULL)
		gathering->handler->finish(gathering);
	arena_finish(&gathering->arena);
	mem_free(gathering->nodes);
	mem_free(gathering);
}

static void on_soon(void *context)
{
	struct gatherer *gatherer = context;
	struct gathering *next;
	for (struct gathering *gathering = TAILQ_FIRST(&gatherer->gatherings); gathering != NULL; gathering = next) {
		if (!gathering->started)
			ask_nodes(gatherer, gathering);
		if (gathering->awaited == 0)
			respond_gathered(gatherer, gathering);
		next = TAILQ_NEXT(gathering, link);
		if (gathering->awaited == 0)
			gathering_destroy(gatherer, gathering);
	}
}

void *gatherer_start(struct gatherer *gatherer, const struct gather_handler *handler, size_t size, uint64_t connection,
                     uint32_t stream)
{
	if (gatherer->count >= GATHERINGS_MAX)
		return NULL;
	struct gathering *gathering = mem_zero(size);
	*gathering = (struct gathering){.handler = handler, .connection = connection, .stream = stream};
	TAILQ_INSERT_TAIL(&gatherer->gatherings, gathering, link);
	gatherer->count++;
	loop_timer_set(gatherer->soon, loop_now(gatherer->loop));
	return gathering;
}

struct gatherer *gatherer_create(struct loop *loop, struct node *node, desk_answer *answer, void *context)
{
	struct gatherer *gatherer = mem_zero(sizeof *gatherer);
	*gatherer = (struct gatherer){
		.loop = loop, .node = node, .answer = answer, .context = context, .next_stream = 1};
	TAILQ_INIT(&gatherer->gatherings);
	gatherer->soon = loop_timer_create(loop, on_soon, gatherer);
	return gatherer;
}

void gatherer_destroy(struct gatherer *gatherer)
{
	if (gatherer == NULL)
		return;
	struct gathering *next;
	for (struct gathering *gathering = TAILQ_FIRST(&gatherer->gatherings); gathering != NULL; gathering = next) {
		next = TAILQ_NEXT(gathering, link);
		gathering_destroy(gatherer, gathering);
	}
	loop_timer_destroy(gatherer->soon);
	mem_free(gatherer);
}
