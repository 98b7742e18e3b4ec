/* The client of the store extension's RPC service, whose requests and replies are series of netstrings. */
#include "client/client.h"
#include "client/clusterd_rpc.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

constexpr int INVENTORY_MS = 12000; /* The leader waits up to nine seconds for a silent node. */
constexpr int LEADER_MS = 5000;     /* A call that can do without the leader waits no longer for it. */
constexpr int POLL_MS = 50;

static void append_bytes(struct buffer *out, struct slice bytes)
{
	buffer_format(out, "%zu:", bytes.size);
	buffer_append_slice(out, bytes);
	buffer_append_char(out, ',');
}

static void append_text(struct buffer *out, const char *text)
{
	append_bytes(out, slice_of(text != nullptr ? text : ""));
}

static bool take_netstring(struct slice *rest, struct slice *ret_text)
{
	size_t at = 0;
	size_t size = 0;
	while (at < rest->size && size < rest->size && rest->data[at] >= '0' && rest->data[at] <= '9')
		size = size * 10 + (size_t)(rest->data[at++] - '0');
	if (at == 0 || at + size + 2 > rest->size)
		return false;
	*ret_text = (struct slice){rest->data + at + 1, size};
	*rest = (struct slice){rest->data + at + size + 2, rest->size - at - size - 2};
	return true;
}

/* This and the next function release the request. */
static int call(struct clusterd_client *client, const char *node, const char *method, struct buffer take_request,
                struct clusterd_reply **ret_reply, int timeout_ms, struct clusterd_error *error)
{
	int code = request_call_service(client, node, "store", method, buffer_slice(&take_request), ret_reply,
	                                timeout_ms, error);
	buffer_finish(&take_request);
	return code;
}

static struct clusterd_request *begin(struct clusterd_client *client, const char *method, struct buffer take_request,
                                      int timeout_ms, clusterd_done *done, void *context)
{
	struct clusterd_request *request = clusterd_client_rpc_begin(
		client, nullptr, "store", method, take_request.data, take_request.size, timeout_ms, done, context);
	buffer_finish(&take_request);
	return request;
}

/* Keys */

static struct buffer keys_request(const char *level, const char *keyspace, const char *const *keys, size_t count)
{
	struct buffer request = BUFFER_EMPTY;
	append_text(&request, level != nullptr ? level : "none");
	append_text(&request, keyspace);
	for (size_t i = 0; i < count; i++)
		append_text(&request, keys[i]);
	return request;
}

static struct buffer put_request(const char *level, const char *keyspace, const struct clusterd_store_entry *entries,
                                 size_t count)
{
	struct buffer request = keys_request(level, keyspace, nullptr, 0);
	for (size_t i = 0; i < count; i++) {
		append_text(&request, entries[i].key);
		append_bytes(&request, (struct slice){entries[i].value, entries[i].value_size});
	}
	return request;
}

static struct buffer list_request(const char *level, const char *keyspace, const char *prefix, const char *after,
                                  uint32_t limit)
{
	char number[12];
	snprintf(number, sizeof number, "%u", limit);
	return keys_request(level, keyspace, (const char *[]){prefix, after, number}, 3);
}

int clusterd_store_put(struct clusterd_client *client, const char *keyspace, const struct clusterd_store_entry *entries,
                       size_t count, const char *level, int timeout_ms, struct clusterd_error *error)
{
	return call(client, nullptr, "put", put_request(level, keyspace, entries, count), nullptr, timeout_ms, error);
}

struct clusterd_request *clusterd_store_put_begin(struct clusterd_client *client, const char *keyspace,
                                                  const struct clusterd_store_entry *entries, size_t count,
                                                  const char *level, int timeout_ms, clusterd_done *done, void *context)
{
	return begin(client, "put", put_request(level, keyspace, entries, count), timeout_ms, done, context);
}

int clusterd_store_delete(struct clusterd_client *client, const char *keyspace, const char *const *keys, size_t count,
                          const char *level, int timeout_ms, struct clusterd_error *error)
{
	return call(client, nullptr, "delete", keys_request(level, keyspace, keys, count), nullptr, timeout_ms, error);
}

struct clusterd_request *clusterd_store_delete_begin(struct clusterd_client *client, const char *keyspace,
                                                     const char *const *keys, size_t count, const char *level,
                                                     int timeout_ms, clusterd_done *done, void *context)
{
	return begin(client, "delete", keys_request(level, keyspace, keys, count), timeout_ms, done, context);
}

int clusterd_store_get(struct clusterd_client *client, const char *keyspace, const char *const *keys, size_t count,
                       const char *level, struct clusterd_reply **ret_reply, int timeout_ms,
                       struct clusterd_error *error)
{
	return call(client, nullptr, "get", keys_request(level, keyspace, keys, count), ret_reply, timeout_ms, error);
}

struct clusterd_request *clusterd_store_get_begin(struct clusterd_client *client, const char *keyspace,
                                                  const char *const *keys, size_t count, const char *level,
                                                  int timeout_ms, clusterd_done *done, void *context)
{
	return begin(client, "get", keys_request(level, keyspace, keys, count), timeout_ms, done, context);
}

int clusterd_store_list(struct clusterd_client *client, const char *keyspace, const char *prefix, const char *after,
                        uint32_t limit, const char *level, struct clusterd_reply **ret_reply, int timeout_ms,
                        struct clusterd_error *error)
{
	return call(client, nullptr, "list", list_request(level, keyspace, prefix, after, limit), ret_reply, timeout_ms,
	            error);
}

struct clusterd_request *clusterd_store_list_begin(struct clusterd_client *client, const char *keyspace,
                                                   const char *prefix, const char *after, uint32_t limit,
                                                   const char *level, int timeout_ms, clusterd_done *done,
                                                   void *context)
{
	return begin(client, "list", list_request(level, keyspace, prefix, after, limit), timeout_ms, done, context);
}

/* A last key without a value says where the next page begins. */
struct clusterd_store_page clusterd_reply_store_page(struct clusterd_reply *reply)
{
	struct slice rest = buffer_slice(&reply->payload);
	struct slice text;
	size_t count = 0;
	for (struct slice all = rest; take_netstring(&all, &text);)
		count++;
	struct clusterd_store_entry *entries = arena_alloc(&reply->arena, (count / 2 + 1) * sizeof *entries);
	for (struct clusterd_store_entry *entry = entries; take_netstring(&rest, &text); entry++) {
		entry->key = arena_string(&reply->arena, text);
		if (take_netstring(&rest, &text))
			*entry = (struct clusterd_store_entry){entry->key, arena_string(&reply->arena, text),
			                                       text.size};
	}
	return (struct clusterd_store_page){entries, count / 2, count % 2 != 0 ? entries[count / 2].key : nullptr};
}

/* Replicas */

int clusterd_store_replicas(struct clusterd_client *client, char **ret_json, int timeout_ms,
                            struct clusterd_error *error)
{
	static const char *const names[] = {"name", "id", "datacenter", "state"};
	struct clusterd_reply *reply;
	int code = call(client, nullptr, "replicas", (struct buffer){}, &reply, timeout_ms, error);
	if (code != 0)
		return code;
	struct buffer array = BUFFER_EMPTY;
	struct json_writer json = {.out = &array};
	struct slice rest = buffer_slice(&reply->payload);
	struct slice text;
	json_begin_array(&json, nullptr);
	for (size_t i = 0; take_netstring(&rest, &text); i = (i + 1) % 4) {
		if (i == 0)
			json_begin_object(&json, nullptr);
		(i == 1 ? json_write_raw : json_write_slice)(&json, names[i], text);
		if (i == 3)
			json_end_object(&json);
	}
	json_end_array(&json);
	if (ret_json != nullptr)
		*ret_json = mem_string(buffer_string(&array));
	buffer_finish(&array);
	clusterd_reply_destroy(reply);
	return 0;
}

static int at_most(int timeout_ms, int limit_ms)
{
	return timeout_ms >= 0 && timeout_ms < limit_ms ? timeout_ms : limit_ms;
}

/* This is what the leader's inventory says about the replicas. Without a leader, it is empty. */
struct inventory {
	struct buffer running; /* This is the name of a node that runs the store, or empty. */
	bool has_copy;         /* A running replica has a copy of the store. */
	bool lists_node;
};

static void read_inventory(struct clusterd_client *client, const char *node, int timeout_ms,
                           struct inventory *inventory)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	struct clusterd_reply *reply = nullptr;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_LIST_COPIES;
	message.list_copies = &(Clusterd__Wire__ListCopies)CLUSTERD__WIRE__LIST_COPIES__INIT;
	int code = request_ask(client, &message, SLICE(""), at_most(timeout_ms, INVENTORY_MS), &reply,
	                       &(struct error){});
	bool is_valid = code == 0 && json_check(buffer_slice(&reply->payload), nullptr) == 0;
	JSON_EACH (data, json_get(is_valid ? buffer_slice(&reply->payload) : SLICE(""), "data")) {
		JSON_EACH (copy, json_is(json_get(data, "kind"), "store") ? json_get(data, "copies") : SLICE("")) {
			struct slice state = json_get(copy, "state");
			bool has_copy = json_is(state, "whole") || json_is(state, "behind");
			if (inventory->running.size == 0 && (has_copy || json_is(state, "copying")))
				json_get_text(copy, "node", &inventory->running);
			inventory->has_copy |= has_copy;
			inventory->lists_node |= json_is(json_get(copy, "node"), node) ||
			                         slice_is(json_get(copy, "id"), node);
		}
	}
	clusterd_reply_destroy(reply);
}

static int forget_in_replicas(struct clusterd_client *client, const char *node, bool force, int timeout_ms,
                              struct clusterd_error *loss, struct clusterd_error *error)
{
	struct inventory inventory = {};
	const char *asked = nullptr;
	int code = request_call_service(client, asked, "store", "forget", slice_of(node), nullptr, timeout_ms, error);
	if (code == ERR_NOT_FOUND)
		read_inventory(client, node, timeout_ms, &inventory);
	if (inventory.running.size != 0) {
		asked = buffer_string(&inventory.running);
		code = request_call_service(client, asked, "store", "forget", slice_of(node), nullptr, timeout_ms,
		                            error);
	}
	if (code == ERR_LIMIT && force) {
		*loss = *error;
		code = request_call_service(client, asked, "store", "give_up", slice_of(node), nullptr, timeout_ms,
		                            error);
	}
	buffer_finish(&inventory.running);
	return code;
}

static int forget_in_catalog(struct clusterd_client *client, const char *node, int timeout_ms, struct error *error)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ForgetReplica body = CLUSTERD__WIRE__FORGET_REPLICA__INIT;
	struct clusterd_reply *reply = nullptr;
	body.member = (char *)(uintptr_t)node;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_FORGET_REPLICA;
	message.forget_replica = &body;
	int code = request_ask(client, &message, SLICE(""), at_most(timeout_ms, LEADER_MS), &reply, error);
	clusterd_reply_destroy(reply);
	return code;
}

/* The replicas keep a list for the consistency levels, which needs no quorum. The catalog keeps one for the inventory, which
 * outlasts the replicas. Either list may lack the node. */
int clusterd_store_forget(struct clusterd_client *client, const char *node, bool force, int timeout_ms,
                          struct clusterd_error *error)
{
	struct clusterd_error loss = {};
	struct clusterd_error refusal = {};
	struct inventory inventory = {};
	struct error failure;
	int code = forget_in_replicas(client, node, force, timeout_ms, &loss, &refusal);
	/* The replicas refuse to forget one that runs, but the leader does so if that replica has lost its data. */
	if (code != 0 && code != ERR_NOT_FOUND && code != ERR_INVALID && code != ERR_CONFLICT)
		return client_fail(error, code, "%s", refusal.text);
	if (code != 0)
		read_inventory(client, node, timeout_ms, &inventory);
	buffer_finish(&inventory.running);
	if (inventory.lists_node && !inventory.has_copy) {
		client_fail(&loss, ERR_LIMIT,
		            "no running replica has a copy of the store, so all of its writes may be lost");
		if (!force)
			return client_fail(error, ERR_LIMIT, "%s", loss.text);
	}
	int recorded = forget_in_catalog(client, node, timeout_ms, &failure);
	if (code == 0 && recorded != 0 && recorded != ERR_NOT_FOUND)
		return client_fail(error, ERR_BUSY,
		                   "the levels no longer count %s, but the leader still expects it, so try again: %s",
		                   node, failure.text);
	if (code != 0 && recorded != 0)
		return client_fail(error, code, "%s", refusal.text);
	return client_fail(error, 0, "%s", loss.text);
}

/* Backups */

/* A new replica is busy until it learns, within moments, whether it is the first one and needs no copy. */
static int ask_for_piece(struct clusterd_client *client, const char *node, struct slice request,
                         struct clusterd_reply **ret_reply, int timeout_ms, struct clusterd_error *error)
{
	msec patience = timers_now() + at_most(timeout_ms, LEADER_MS);
	for (;;) {
		int code = request_call_service(client, node, "store", "backup", request, ret_reply, timeout_ms, error);
		if (code != ERR_BUSY || timers_now() >= patience)
			return code;
		client_turn_until(client, &(bool){false}, timers_now() + POLL_MS, &(struct error){});
	}
}

static int write_piece(int descriptor, struct slice piece, struct clusterd_error *error)
{
	for (size_t at = 0; at < piece.size;) {
		ssize_t written = write(descriptor, piece.data + at, piece.size - at);
		if (written < 0 && errno != EINTR)
			return client_fail(error, ERR_IO, "cannot write the backup: %s", strerror(errno));
		at += written > 0 ? (size_t)written : 0;
	}
	return 0;
}

/* Each reply has the next request and a piece of the file. The last piece is empty. */
int clusterd_store_backup(struct clusterd_client *client, const char *node, int descriptor, int timeout_ms,
                          struct clusterd_error *error)
{
	struct clusterd_reply *reply = nullptr;
	struct slice next = SLICE("");
	struct slice piece = {};
	int code;
	do {
		struct clusterd_reply *previous = reply;
		reply = nullptr;
		code = ask_for_piece(client, node, next, &reply, timeout_ms, error);
		clusterd_reply_destroy(previous);
		if (code != 0)
			return code;
		struct slice rest = buffer_slice(&reply->payload);
		if (take_netstring(&rest, &next) && take_netstring(&rest, &piece))
			code = write_piece(descriptor, piece, error);
		else
			code = client_fail(error, ERR_CORRUPT, "the store sent a malformed reply");
	} while (code == 0 && piece.size != 0);
	clusterd_reply_destroy(reply);
	return code;
}
