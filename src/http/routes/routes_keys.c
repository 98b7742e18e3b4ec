/* The routes for keys, watches, transactions and leases. A key's version is its ETag. */
#include "base/utf8.h"
#include "http/internal.h"
#include "queries/cluster.h"

#include <openssl/evp.h>
#include <stdio.h>

#define KEY_SHAPE "key:string,version:integer,created:integer,lease:integer?,size:integer,value?:string,base64?:string"
#define WRITES_SHAPE "[Write{key:string,value?:string,base64?:string,delete?:boolean,lease?:integer}]"
#define LEASE_SHAPE "Lease{id:integer,ttl_ms:integer}"

/* --- one key ------------------------------------------------------------------------------------------------------ */

static void set_etag(struct exchange *exchange, uint64_t version)
{
	char etag[24];
	snprintf(etag, sizeof etag, "\"%" PRIu64 "\"", version);
	exchange_set_header(exchange, "ETag", etag);
}

static void reply_value(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	set_etag(exchange, response->keys->keys[0]->version);
	reply_bytes(exchange, 200, "application/octet-stream", payload);
}

static void get_key(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_value);
}

static void reply_version(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	if (exchange->route->request == BODY(PUT))
		set_etag(exchange, response->written->version);
	json_begin_object(&exchange->json, NULL);
	if (exchange->route->request == BODY(TRANSACT))
		json_write_bool(&exchange->json, "succeeded", response->written->held);
	json_write_uint(&exchange->json, "version", response->written->version);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static bool condition_failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code == ERR_CONFLICT)
		reply_problem(exchange, 412, "precondition_failed", "%s", error->text);
	return error->code == ERR_CONFLICT;
}

/* Returns false if it has responded with an error. Version 0 means that the key must not exist. */
static bool read_condition(struct exchange *exchange, protobuf_c_boolean *ret_conditional, uint64_t *ret_version)
{
	const char *match = exchange_header(exchange, "If-Match");
	const char *none = exchange_header(exchange, "If-None-Match");
	struct slice digits = slice_of(match != NULL ? match : "0");
	long long version;
	if (digits.size >= 2 && digits.data[0] == '"' && digits.data[digits.size - 1] == '"')
		digits = (struct slice){digits.data + 1, digits.size - 2};
	if (json_integer(digits, 0, INT64_MAX, &version) != 0 ||
	    (none != NULL && (match != NULL || strcmp(none, "*") != 0))) {
		reply_invalid(exchange, "a condition is either If-Match with one version, or If-None-Match: *");
		return false;
	}
	*ret_conditional = match != NULL || none != NULL;
	*ret_version = (uint64_t)version;
	exchange->native.failed = condition_failed;
	return true;
}

static void put_key(struct exchange *exchange)
{
	Clusterd__Wire__Put *body = native_bind(exchange);
	if (read_condition(exchange, &body->conditional, &body->version))
		native_send(&exchange->native, exchange->body, reply_version);
}

static void delete_key(struct exchange *exchange)
{
	Clusterd__Wire__DeleteKey *body = native_bind(exchange);
	if (read_condition(exchange, &body->conditional, &body->version))
		native_send(&exchange->native, SLICE(""), reply_version);
}

/* --- lists and watches -------------------------------------------------------------------------------------------- */

static void write_value(struct json_writer *json, struct slice value)
{
	if (utf8_is_text(value)) {
		json_write_slice(json, "value", value);
		return;
	}
	char *encoded = mem_alloc(value.size / 3 * 4 + 5);
	EVP_EncodeBlock((unsigned char *)encoded, (const unsigned char *)value.data, (int)value.size);
	json_write_string(json, "base64", encoded);
	mem_free(encoded);
}

/* `values` has the values of the keys, one after another. */
static void write_items(struct exchange *exchange, Clusterd__Wire__Key *const *keys, size_t count, const char *values)
{
	struct json_writer *json = &exchange->json;
	bool has_values = !parameter_number(exchange, "keys_only");
	json_begin_object(json, NULL);
	json_begin_array(json, "items");
	for (size_t i = 0; i < count; i++) {
		json_begin_object(json, NULL);
		json_write_string(json, "key", keys[i]->key);
		json_write_uint(json, "version", keys[i]->version);
		json_write_uint(json, "created", keys[i]->created);
		if (keys[i]->lease != 0)
			json_write_uint(json, "lease", keys[i]->lease);
		else
			json_write_null(json, "lease");
		json_write_uint(json, "size", keys[i]->size);
		if (exchange->route->request == BODY(WATCH_KEYS))
			json_write_bool(json, "deleted", keys[i]->deleted);
		if (has_values && !keys[i]->deleted) {
			write_value(json, (struct slice){values, keys[i]->size});
			values += keys[i]->size;
		}
		json_end_object(json);
	}
	json_end_array(json);
}

static void reply_keys(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	const Clusterd__Wire__Keys *keys = response->keys;
	write_items(exchange, keys->keys, keys->n_keys, payload.data);
	json_write_string(&exchange->json, "next", keys->truncated ? keys->keys[keys->n_keys - 1]->key : NULL);
	json_write_uint(&exchange->json, "version", keys->version);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void list_keys(struct exchange *exchange)
{
	Clusterd__Wire__ListKeys *body = native_bind(exchange);
	body->limit = page_limit(exchange);
	native_send(&exchange->native, SLICE(""), reply_keys);
}

static void reply_changes(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	write_items(exchange, response->changes->changes, response->changes->n_changes, payload.data);
	json_write_uint(&exchange->json, "next", response->changes->next);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void reply_no_leader(struct exchange *exchange)
{
	reply_error(exchange, ERR_NOT_LEADER, "the cluster has no leader, or this node cannot reach it");
}

/* The node ends the wait, because only its response has the version to continue from. */
static void watch_keys(struct exchange *exchange)
{
	Clusterd__Wire__WatchKeys *body = native_bind(exchange);
	msec wait = parameter_number(exchange, "wait");
	body->prefix = parameter_find(exchange, "prefix") != NULL;
	if (body->prefix == (parameter_find(exchange, "key") != NULL)) {
		reply_invalid(exchange, "specify either key or prefix");
		return;
	}
	exchange->native.message.timeout_ms = wait > 250 ? (uint32_t)wait : 250;
	native_wait(&exchange->native, SLICE(""), reply_changes, exchange->wait_until + 2000, reply_no_leader);
}

/* --- transactions ------------------------------------------------------------------------------------------------- */

enum { PART_KEY, PART_VALUE, PART_BASE64, PART_DELETE, PART_LEASE, PART_MEMBERS, PART_VERSION = 1 };

static const struct parameter *const comparison_members = PARAMETERS(
	MEMBER("key", AS_TEXT, "", .required = true), MEMBER("version", AS_NUMBER, "", .required = true));
static const struct parameter *const write_members = PARAMETERS(
	MEMBER("key", AS_TEXT, "", .required = true), MEMBER("value", AS_TEXT, ""), MEMBER("base64", AS_TEXT, ""),
	MEMBER("delete", AS_BOOL, ""), MEMBER("lease", AS_NUMBER, ""));

/* Each of these returns NULL if it has responded with an error. */
static void *read_comparison(struct exchange *exchange, struct slice object)
{
	struct parameter_value part[PART_MEMBERS] = {0};
	Clusterd__Wire__Comparison *comparison = arena_alloc(&exchange->arena, sizeof *comparison);
	clusterd__wire__comparison__init(comparison);
	if (!parameters_of_object(exchange, comparison_members, object, part))
		return NULL;
	comparison->key = (char *)(uintptr_t)part[PART_KEY].text.data;
	comparison->version = (uint64_t)part[PART_VERSION].number;
	return comparison;
}

static void *read_write(struct exchange *exchange, struct slice object)
{
	struct parameter_value part[PART_MEMBERS] = {0};
	Clusterd__Wire__Write *write = arena_alloc(&exchange->arena, sizeof *write);
	clusterd__wire__write__init(write);
	if (!parameters_of_object(exchange, write_members, object, part) ||
	    !parameter_bytes(exchange, &part[PART_VALUE], &part[PART_BASE64], &write->value))
		return NULL;
	write->key = (char *)(uintptr_t)part[PART_KEY].text.data;
	write->remove = part[PART_DELETE].number != 0;
	write->lease = (uint64_t)part[PART_LEASE].number;
	if (write->remove == (part[PART_VALUE].given || part[PART_BASE64].given)) {
		reply_invalid(exchange, "a write needs either a value or \"delete\": true");
		return NULL;
	}
	return write;
}

static void transact(struct exchange *exchange)
{
	Clusterd__Wire__Transact *body = native_bind(exchange);
	body->comparisons = parameter_array(exchange, "if", read_comparison, &body->n_comparisons);
	body->writes = parameter_array(exchange, "then", read_write, &body->n_writes);
	body->otherwise = parameter_array(exchange, "else", read_write, &body->n_otherwise);
	native_send(&exchange->native, SLICE(""), reply_version);
}

/* --- leases ------------------------------------------------------------------------------------------------------- */

static void reply_lease(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", response->lease->id);
	json_write_uint(&exchange->json, "ttl_ms", response->lease->ttl_ms);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void send_lease(struct exchange *exchange)
{
	native_bind(exchange);
	native_send(&exchange->native, SLICE(""), reply_lease);
}

static void grant_lease(struct exchange *exchange)
{
	Clusterd__Wire__GrantLease *body = native_bind(exchange);
	const char *task = exchange_header(exchange, "Clusterd-Allocation");
	long long id = 0;
	if (task != NULL && json_integer(slice_of(task), 1, INT64_MAX, &id) != 0) {
		reply_invalid(exchange, "the header Clusterd-Allocation must be an allocation id, a positive integer");
		return;
	}
	body->allocation = (uint64_t)id;
	native_send(&exchange->native, SLICE(""), reply_lease);
}

static void list_leases(struct exchange *exchange)
{
	struct query query = query_begin(LEASE_COLUMNS " FROM lease");
	query_filter(exchange, &query, "WHERE id > ?", "after");
	query_reply_list(exchange, &query, "ORDER BY id");
}

#define KEY PATH("key", AS_TEXT, "The key, which may contain slashes", .field = "key")
#define IF_MATCH HEADER("If-Match", "Only if the key has this version, with or without quotes")
#define LEASE PATH("id", AS_NUMBER, "The id of the lease", .field = "lease")

/* clang-format off */
const struct route key_routes[] = {
	{"GET", "/v1/kv/{key*}", "getKey", "Read a key; the ETag is its version", get_key,
	 .request = BODY(GET), .response = "application/octet-stream", .response_header = "ETag",
	 .parameters = PARAMETERS(KEY, CONSISTENCY)},
	{"PUT", "/v1/kv/{key*}", "putKey", "Write a key, optionally with If-Match or If-None-Match: *", put_key,
	 .request = BODY(PUT), .body = "application/octet-stream", .response = "{version:integer}",
	 .response_header = "ETag",
	 .parameters = PARAMETERS(KEY, QUERY("lease", AS_NUMBER, "Delete the key when this lease ends", .field = "lease"),
		IF_MATCH, HEADER("If-None-Match", "Only if the key does not exist", .shape = "(*)"))},
	{"DELETE", "/v1/kv/{key*}", "deleteKey", "Delete a key, optionally with If-Match", delete_key,
	 .request = BODY(DELETE_KEY), .response = "{version:integer}", .parameters = PARAMETERS(KEY, IF_MATCH)},
	{"GET", "/v1/kv", "listKeys", "List keys", list_keys,
	 .request = BODY(LIST_KEYS), .response = "{items:[Key{" KEY_SHAPE "}],next:string?,version:integer}",
	 .parameters = PARAMETERS(
		QUERY("prefix", AS_TEXT, "Only keys that start with this", .field = "prefix"),
		QUERY("keys_only", AS_BOOL, "Omit the values", .field = "keys_only"), LIMIT,
		QUERY("after", AS_TEXT, "The `next` of the previous page", .field = "after"), CONSISTENCY)},
	{"GET", "/v1/watch", "watchKeys", "Wait for changes to a key or a prefix", watch_keys,
	 .request = BODY(WATCH_KEYS), .response = "{items:[KeyChange{" KEY_SHAPE ",deleted:boolean}],next:integer}",
	 .parameters = PARAMETERS(
		QUERY("key", AS_TEXT, "The key to watch", .field = "key"),
		QUERY("prefix", AS_TEXT, "The prefix to watch", .field = "key"),
		QUERY("from", AS_NUMBER, "The first version to report; default: the next change", .field = "from"),
		WAIT, CONSISTENCY)},
	{"POST", "/v1/transactions", "transact", "Compare versions and write several keys atomically", transact,
	 .request = BODY(TRANSACT), .response = "{succeeded:boolean,version:integer}",
	 .parameters = PARAMETERS(
		MEMBER("if", AS_ARRAY, "Version 0 means that the key does not exist", .shape = "[{key:string,version:integer}]"),
		MEMBER("then", AS_ARRAY, "The writes if all versions match", .shape = WRITES_SHAPE),
		MEMBER("else", AS_ARRAY, "The writes otherwise", .shape = WRITES_SHAPE))},
	{"POST", "/v1/leases", "grantLease", "Create a lease", grant_lease,
	 .request = BODY(GRANT_LEASE), .response = LEASE_SHAPE,
	 .parameters = PARAMETERS(
		MEMBER("ttl", AS_DURATION, "How long it lasts without renewal", .field = "ttl_ms", .required = true),
		MEMBER("owner", AS_TEXT, "A description of its holder", .field = "owner"))},
	{"GET", "/v1/leases", "listLeases", "List leases", list_leases, .request = BODY(QUERY), .permission = PERMISSION_READ,
	 .response = LIST_OF("{id:integer,ttl_ms:integer,owner:string,granted_ms:integer,state:(held|ending)}"),
	 .parameters = PARAMETERS(PAGE(AS_NUMBER))},
	{"POST", "/v1/leases/{id}/renew", "renewLease", "Renew a lease", send_lease,
	 .request = BODY(KEEP_LEASE), .response = LEASE_SHAPE, .parameters = PARAMETERS(LEASE)},
	{"DELETE", "/v1/leases/{id}", "revokeLease", "Revoke a lease and delete its keys", handle_native,
	 .request = BODY(REVOKE_LEASE), .parameters = PARAMETERS(LEASE)},
	{.method = NULL},
};
/* clang-format on */
