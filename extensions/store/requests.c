/* Serves put, get and delete. A request is a series of netstrings: the level, the keyspace, and then keys, each followed
 * by its value in a put. The reply to a get has the key and the value of each key that exists.
 *
 * A write is stored locally and then pushed to the nodes of its level. A read merges the records of those nodes into
 * the local replica and then reads that. */
#include "store.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define BATCH_MAX 1000
#define REQUEST_MAX (768u << 10) /* leaves room for the keyspace and version of each record in a push */

enum method { METHOD_PUT, METHOD_GET, METHOD_DELETE, METHOD_COUNT };

static const char *const method_names[METHOD_COUNT] = {"put", "get", "delete"};

struct request {
	struct work *work; /* its input is the request */
	uint64_t call;
	enum method method;
	char level[32];
	struct span keyspace;
	struct reader items;
	struct bytes targets; /* node ids */
	size_t pending;       /* targets that have not finished */
	struct clusterd_error level_error;
};

struct target {
	struct request *request;
	uint64_t node;
};

static int check_name(struct span name, const char *what, size_t limit, struct clusterd_error *error)
{
	if (name.size > limit)
		return clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "the %s has %zu bytes; the limit is %zu", what,
		                          name.size, limit);
	if (name.size == 0 || memchr(name.data, '\0', name.size) != NULL)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID, "the %s is empty or contains a NUL byte", what);
	return 0;
}

static int parse(struct request *request, struct clusterd_error *error)
{
	struct reader reader = {.rest = bytes_span(&request->work->input)};
	struct span level = read_string(&reader);
	for (size_t i = 0; i < level.size && i < sizeof request->level - 1; i++)
		request->level[i] = (char)(isalnum((unsigned char)level.data[i]) ? tolower(level.data[i]) : '_');
	request->keyspace = read_string(&reader);
	request->items = reader;
	int code = check_name(request->keyspace, "keyspace", KEYSPACE_MAX, error);
	for (size_t count = 1; code == 0 && (count == 1 || reader_has_more(&reader)); count++) {
		code = check_name(read_string(&reader), "key", KEY_MAX, error);
		size_t value_size = request->method == METHOD_PUT ? read_string(&reader).size : 0;
		if (value_size > VALUE_MAX)
			code = clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "the value has %zu bytes; the limit is %u",
			                          value_size, VALUE_MAX);
		if (count > BATCH_MAX)
			code = clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "a request may have at most %d keys",
			                          BATCH_MAX);
	}
	if (reader.bad)
		return clusterd_error_set(error, CLUSTERD_ERR_INVALID,
		                          "malformed request: expected netstrings for the level, the keyspace, and %s",
		                          request->method == METHOD_PUT ? "each key and its value" : "each key");
	if (code == 0 && request->work->input.size > REQUEST_MAX)
		code = clusterd_error_set(error, CLUSTERD_ERR_LIMIT, "the request has %zu bytes; the limit is %u",
		                          request->work->input.size, REQUEST_MAX);
	return code;
}

/* Reads the next key, and sets `name` to the name of its record. */
static struct span read_key(const struct request *request, struct reader *items, struct bytes *name)
{
	struct span key = read_string(items);
	bytes_assign(name, request->keyspace);
	bytes_append(name, "", 1);
	bytes_append(name, key.data, key.size);
	return key;
}

/* The output is the push for the targets. */
static int write_locally(struct work *work)
{
	const struct request *request = work->context;
	struct replica *replica = work->store->replica;
	struct bytes name = {0};
	replica_begin(replica);
	for (struct reader items = request->items; reader_has_more(&items);) {
		read_key(request, &items, &name);
		struct record record = {.name = bytes_span(&name), .deleted = request->method == METHOD_DELETE};
		if (!record.deleted)
			record.value = read_string(&items);
		replica_write(replica, &record);
		sync_add_push(&work->output, &record);
	}
	bytes_finish(&name);
	return replica_end(replica, &work->error);
}

static int read_locally(struct work *work)
{
	const struct request *request = work->context;
	struct replica *replica = work->store->replica;
	struct bytes name = {0};
	replica_begin(replica);
	for (struct reader items = request->items; reader_has_more(&items);) {
		struct span key = read_key(request, &items, &name);
		struct record record;
		if (replica_find(replica, bytes_span(&name), true, &record) && !record.deleted) {
			write_string(&work->output, key);
			write_string(&work->output, record.value);
		}
		if (work->output.size > CLUSTERD_RPC_MESSAGE_MAX)
			replica_fail(replica, CLUSTERD_ERR_LIMIT,
			             "the values do not fit into one reply; request fewer keys");
	}
	bytes_finish(&name);
	return replica_end(replica, &work->error);
}

static void respond(struct work *work)
{
	struct request *request = work->context;
	store_respond(work, request->call, work->input.size);
	bytes_finish(&request->targets);
	free(request);
	work_destroy(work);
}

static void release(struct request *request)
{
	if (--request->pending != 0)
		return;
	struct work *work = request->work;
	const struct clusterd_error *error = &request->level_error;
	bool reading = request->method == METHOD_GET;
	if (reading && error->code == 0) {
		work_submit(work, read_locally, respond);
		return;
	}
	if (error->code != 0)
		clusterd_error_set(&work->error, error->code, "%s%s", error->text,
		                   reading ? "" : "; the write is stored on this node and will still be replicated");
	respond(work);
}

static void target_finish(struct target *target, const struct clusterd_error *error)
{
	struct request *request = target->request;
	if (error != NULL && request->level_error.code == 0) {
		size_t count;
		const char *name = "(unknown)";
		struct clusterd_node *nodes = clusterd_extension_nodes(request->work->store->extension, &count);
		for (size_t i = 0; i < count; i++)
			if (nodes[i].id == target->node)
				name = nodes[i].name;
		/* To the client, these two would mean that the store or the node that it called is missing. */
		bool absent = error->code == CLUSTERD_ERR_NOT_FOUND || error->code == CLUSTERD_ERR_CLOSED;
		clusterd_error_set(&request->level_error, absent ? CLUSTERD_ERR_BUSY : error->code,
		                   "level %s was not reached: node %s: %s", request->level, name, error->text);
		clusterd_free(nodes);
	}
	free(target);
	release(request);
}

static int merge_fetched(struct work *work)
{
	return sync_merge_fetched(work->store->replica, bytes_span(&work->input), &work->error);
}

static void fetched_merged(struct work *work)
{
	target_finish(work->context, work->error.code != 0 ? &work->error : NULL);
	work_destroy(work);
}

static void target_replied(void *context, const struct clusterd_rpc_message *reply, const struct clusterd_error *error)
{
	struct target *target = context;
	struct store *store = target->request->work->store;
	if (reply != NULL && target->request->method == METHOD_GET)
		work_submit(work_create(store, reply->data, reply->size, target), merge_fetched, fetched_merged);
	else
		target_finish(target, reply != NULL ? NULL : error);
}

/* Sends the work's output to the targets. */
static void call_targets(struct work *work)
{
	struct request *request = work->context;
	if (work->error.code != 0) {
		respond(work);
		return;
	}
	const uint64_t *ids = (const void *)request->targets.data;
	request->pending = 1;
	for (size_t i = 0; i < request->targets.size / sizeof *ids; i++) {
		struct target *target = allocate(sizeof *target);
		*target = (struct target){request, ids[i]};
		if (clusterd_rpc_call(work->store->extension, ids[i], REPLICA_SERVICE, REPLICA_METHOD,
		                      work->output.data, work->output.size, (int)work->store->timeout_ms,
		                      target_replied, target) != 0) {
			request->pending++;
		} else {
			clusterd_error_set(&request->level_error, CLUSTERD_ERR_CLOSED, "the store is stopping");
			free(target);
		}
	}
	bytes_finish(&work->output);
	release(request);
}

static void start_reading(struct request *request)
{
	struct bytes name = {0};
	for (struct reader items = request->items; reader_has_more(&items);) {
		read_key(request, &items, &name);
		sync_add_fetch(&request->work->output, bytes_span(&name));
	}
	bytes_finish(&name);
	request->work->error = request->level_error;
	call_targets(request->work);
}

void store_handle_client(void *context, const struct clusterd_rpc_message *message)
{
	struct store *store = context;
	if (!store_admit(store, message))
		return;
	struct request *request = allocate(sizeof *request);
	struct work *work = work_create(store, message->data, message->size, request);
	request->work = work;
	request->call = message->call;
	while (request->method < METHOD_COUNT && strcmp(message->method, method_names[request->method]) != 0)
		request->method++;
	if (request->method == METHOD_COUNT)
		clusterd_error_set(&work->error, CLUSTERD_ERR_INVALID, "the store has the methods put, get and delete");
	else if (parse(request, &work->error) == 0 && level_select(store->extension, request->level, &request->targets,
	                                                           &request->level_error) == CLUSTERD_ERR_INVALID)
		work->error = request->level_error;

	if (work->error.code != 0)
		respond(work);
	else if (request->method == METHOD_GET)
		start_reading(request);
	else
		work_submit(work, write_locally, call_targets);
}
