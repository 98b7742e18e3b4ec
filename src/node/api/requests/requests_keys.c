#include "node/api/handlers.h"

#include "base/memory.h"
#include "node/api/access.h"
#include "node/api/key_page.h"
#include "node/api/request_checks.h"

#include <inttypes.h>

/* Keys and leases: what of them is asked for. */

/* --- what may be written ------------------------------------------------------------------------------------------- */

bool request_key_fits(const struct request *request, const char *key)
{
	size_t size = strlen(key);
	if (size != 0 && size <= KEY_SIZE_MAX)
		return true;
	if (size == 0)
		request_refuse(request, ERR_INVALID, "key must not be empty");
	else
		request_refuse(request, ERR_LIMIT, "key must be at most %d bytes, not %zu", KEY_SIZE_MAX, size);
	return false;
}

static bool value_fits(const struct request *request, size_t size)
{
	uint32_t limit = machine_settings(request->node->machine)->value_max;
	if (size <= limit)
		return true;
	request_refuse(request, ERR_LIMIT, "the value has %zu bytes; at most %u are allowed (setting value_max)", size, limit);
	return false;
}

void request_put(const struct request *request)
{
	const Clusterd__Wire__Put *body = request->message->put;
	Log__Entry command = ENTRY_PUT();
	if (!request_key_fits(request, body->key) || !value_fits(request, request->payload.size))
		return;
	command.put->key = bytes_of(body->key);
	command.put->value = to_bytes(request->payload);
	command.put->lease = body->lease;
	command.put->conditional = body->conditional;
	command.put->version = body->version;
	request_propose(request, &command);
}

void request_delete_key(const struct request *request)
{
	const Clusterd__Wire__DeleteKey *body = request->message->delete_key;
	Log__Entry command = ENTRY_DELETE_KEY();
	if (!request_key_fits(request, body->key))
		return;
	command.delete_key->key = bytes_of(body->key);
	command.delete_key->conditional = body->conditional;
	command.delete_key->version = body->version;
	request_propose(request, &command);
}

/* --- transactions -------------------------------------------------------------------------------------------------- */

/* Each key once: of two writes at one version nobody could tell which is the later. */
static bool writes_fit(const struct request *request, Clusterd__Wire__Write *const *writes, size_t count)
{
	if (count > TRANSACTION_PARTS_MAX) {
		request_refuse(request, ERR_LIMIT, "a transaction can have at most %d writes, not %zu",
		               TRANSACTION_PARTS_MAX, count);
		return false;
	}
	for (size_t i = 0; i < count; i++) {
		if (!request_key_fits(request, writes[i]->key) || !value_fits(request, writes[i]->value.len))
			return false;
		for (size_t j = 0; j < i; j++) {
			if (strcmp(writes[i]->key, writes[j]->key) == 0) {
				request_refuse(request, ERR_INVALID, "the transaction writes key \"%.100s\" twice",
				               writes[i]->key);
				return false;
			}
		}
	}
	return true;
}

static Log__Write **writes_of(struct arena *arena, Clusterd__Wire__Write *const *messages, size_t count)
{
	Log__Write *writes = arena_alloc(arena, count * sizeof *writes);
	for (size_t i = 0; i < count; i++)
		writes[i] = LOG_WRITE(.key = bytes_of(messages[i]->key), .remove = messages[i]->remove != 0,
		                      .value = messages[i]->value, .lease = messages[i]->lease);
	return LOG_LIST(arena, writes, count);
}

static bool comparisons_fit(const struct request *request)
{
	const Clusterd__Wire__Transact *body = request->message->transact;
	if (body->n_comparisons > TRANSACTION_PARTS_MAX) {
		request_refuse(request, ERR_LIMIT, "a transaction can have at most %d comparisons, not %zu",
		               TRANSACTION_PARTS_MAX, body->n_comparisons);
		return false;
	}
	for (size_t i = 0; i < body->n_comparisons; i++) {
		if (!request_key_fits(request, body->comparisons[i]->key))
			return false;
	}
	return true;
}

void request_transact(const struct request *request)
{
	const Clusterd__Wire__Transact *body = request->message->transact;
	Log__Entry command = ENTRY_TRANSACT();
	if (!comparisons_fit(request) || !writes_fit(request, body->writes, body->n_writes) ||
	    !writes_fit(request, body->otherwise, body->n_otherwise))
		return;
	struct arena arena = {0};
	Log__Comparison *comparisons = arena_alloc(&arena, body->n_comparisons * sizeof *comparisons);
	for (size_t i = 0; i < body->n_comparisons; i++)
		comparisons[i] = LOG_COMPARISON(.key = bytes_of(body->comparisons[i]->key),
		                                .version = body->comparisons[i]->version);
	command.transact->comparisons = LOG_LIST(&arena, comparisons, body->n_comparisons);
	command.transact->n_comparisons = body->n_comparisons;
	command.transact->writes = writes_of(&arena, body->writes, body->n_writes);
	command.transact->n_writes = body->n_writes;
	command.transact->otherwise = writes_of(&arena, body->otherwise, body->n_otherwise);
	command.transact->n_otherwise = body->n_otherwise;
	request_propose(request, &command);
	arena_finish(&arena);
}

/* --- reading ------------------------------------------------------------------------------------------------------- */

static void respond(const struct request *request, const Clusterd__Wire__Response *response, struct slice payload)
{
	node_respond(request->node, request->connection, request->stream, response, payload);
}

void request_catalog_fails(const struct request *request)
{
	struct error error;
	error_set(&error, ERR_IO, "cannot read the catalog: %s", catalog_error(request->node->catalog));
	node_fail(request->node, &error);
}

static void respond_keys(const struct request *request, Clusterd__Wire__Key **keys, size_t count, bool truncated,
                         struct slice payload)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Keys body = CLUSTERD__WIRE__KEYS__INIT;
	body.keys = keys;
	body.n_keys = count;
	body.truncated = truncated;
	body.version = machine_applied_index(request->node->machine);
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_KEYS;
	response.keys = &body;
	respond(request, &response, payload);
}

void request_get(const struct request *request)
{
	char *name = request->message->get->key;
	struct catalog_key key;
	struct buffer value = BUFFER_EMPTY;
	Clusterd__Wire__Key message;
	Clusterd__Wire__Key *messages[1] = {&message};
	int code = catalog_key_read(request->node->catalog, slice_of(name), &key, &value);
	if (code < 0) {
		request_catalog_fails(request);
	} else if (code == 0) {
		request_refuse(request, ERR_NOT_FOUND, "there is no key \"%.200s\"", name);
	} else {
		key_message(&message, name, &key, value.size);
		respond_keys(request, messages, 1, false, buffer_slice(&value));
	}
	buffer_finish(&value);
}

struct listing {
	const struct request *request;
	struct key_page page;
	size_t limit;
	size_t bytes; /* of values: of keys alone they are read, too */
	const char *scope; /* as from scope_key_prefix */
	bool keys_only;
	bool truncated;
};

static int list_key(void *context, const struct catalog_key *key)
{
	struct listing *listing = context;
	if (listing->scope[0] != '\0' && !scope_has_key(listing->scope, key->key))
		return 0;
	if (!namespace_sees_text(listing->request->node, listing->request->message->namespace_name, key->key))
		return 0;
	if (listing->page.count >= listing->limit || listing->bytes >= KEY_PAGE_BYTES) {
		listing->truncated = true;
		return 1;
	}
	listing->bytes += key->value.size;
	key_page_add(&listing->page, key, !listing->keys_only);
	return 0;
}

void request_list_keys(const struct request *request)
{
	const Clusterd__Wire__ListKeys *body = request->message->list_keys;
	struct listing listing = {request, .limit = KEY_PAGE_COUNT, .keys_only = body->keys_only != 0,
	                          .scope = scope_key_prefix(request)};
	if (listing.scope == NULL)
		return;
	if (body->limit != 0 && body->limit < KEY_PAGE_COUNT)
		listing.limit = body->limit;
	int code = catalog_keys(request->node->catalog, slice_of(body->prefix), slice_of(body->after), list_key, &listing);
	if (code < 0)
		request_catalog_fails(request);
	else
		respond_keys(request, listing.page.keys, listing.page.count, listing.truncated,
		             buffer_slice(&listing.page.values));
	key_page_finish(&listing.page);
}

void respond_keys_answer(struct node *node, const struct waiter *waiter, const struct answer *answer)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Written written = CLUSTERD__WIRE__WRITTEN__INIT;
	Clusterd__Wire__Lease granted = CLUSTERD__WIRE__LEASE__INIT;
	if (waiter->more == ANSWER_LEASE) {
		const struct lease *lease = machine_lease(node->machine, answer->number);
		granted.id = answer->number;
		granted.ttl_ms = lease != NULL ? (uint64_t)lease->ttl : 0;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_LEASE;
		response.lease = &granted;
	} else {
		written.version = answer->number;
		written.held = answer->existed;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_WRITTEN;
		response.written = &written;
	}
	node_respond(node, waiter->connection, waiter->stream, &response, SLICE(""));
}
