#include "node/api/handlers.h"

#include "base/arena.h"
#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "node/api/namespaces.h"

#include <inttypes.h>
#include <uthash.h>

/* The catalog as a service: tables as this node has applied them, and what has changed of them from a log index on. As with keys, a watch
 * is answered once, and asks again from where it was; so nothing piles up for who does not read. */

#define PAGE_ROWS 1000
#define PAGE_BYTES (1u << 20)
/* Changes of one index are not divided between answers; when there are more, the whole state is the shorter way. */
#define ROWS_MOST 8000
#define BYTES_MOST (3u << 20)
#define TABLE_BITS 8 /* of `more`: which tables; above them the index */

/* --- what is there ------------------------------------------------------------------------------------------------- */

struct listing {
	const struct request *request;
	struct arena arena;
	Clusterd__Wire__CatalogRow *rows[PAGE_ROWS];
	size_t count;
	size_t limit;
	size_t bytes;
	bool truncated;
};

static ProtobufCBinaryData keep_bytes(struct arena *arena, struct slice bytes)
{
	return (ProtobufCBinaryData){bytes.size, (uint8_t *)arena_string(arena, bytes)};
}

/* Whether a caller of this namespace sees a row, which may be the empty one of a deletion. It then loses the prefix. */
static bool show_row(struct node *node, const char *namespace, struct arena *arena, const char *table,
                     ProtobufCBinaryData *row)
{
	char own[NAME_PREFIX_SIZE], found[NAME_PREFIX_SIZE];
	struct slice json = to_slice(*row);
	bool is_of_job = strcmp(table, "job") == 0 || strcmp(table, "allocation") == 0;
	bool is_named = strcmp(table, "job") == 0 || strcmp(table, "topic") == 0;
	if (namespace[0] == '\0' || json.size == 0 || strcmp(table, "executor") == 0 || strcmp(table, "member") == 0)
		return true;
	uint64_t id = (uint64_t)json_get_number(json, is_named ? "id" : is_of_job ? "job" : "topic");
	struct slice prefix = namespace_prefix(namespace, own);
	if (catalog_prefix_of_id(node->catalog, is_of_job ? ID_OF_JOB : ID_OF_TOPIC, id, found) != 1 ||
	    strcmp(found, own) != 0)
		return false;
	struct buffer text = BUFFER_EMPTY;
	struct json_writer out = {.out = &text};
	struct json_iterator members;
	struct slice key, value;
	json_begin_object(&out, NULL);
	for (json_iterate(&members, json); json_next(&members, &key, &value);) {
		struct buffer shown = BUFFER_EMPTY;
		bool has_name = slice_is(key, "name") || slice_is(key, "key") || slice_is(key, "error");
		namespace_omit(has_name ? prefix : SLICE(""), value, &shown);
		json_write_key(&out, key);
		json_write_raw(&out, NULL, buffer_slice(&shown));
		buffer_finish(&shown);
	}
	json_end_object(&out);
	*row = keep_bytes(arena, buffer_slice(&text));
	buffer_finish(&text);
	return true;
}

static int list_row(void *context, uint64_t id, struct slice row)
{
	struct listing *listing = context;
	if (listing->count >= listing->limit || listing->bytes >= PAGE_BYTES) {
		listing->truncated = true;
		return 1;
	}
	Clusterd__Wire__CatalogRow *to = arena_alloc(&listing->arena, sizeof *to);
	clusterd__wire__catalog_row__init(to);
	to->id = id;
	to->row = keep_bytes(&listing->arena, row);
	const Clusterd__Wire__Request *message = listing->request->message;
	if (!show_row(listing->request->node, message->namespace_name, &listing->arena, message->catalog_list->table,
	              &to->row))
		return 0;
	listing->rows[listing->count++] = to;
	listing->bytes += row.size;
	return 0;
}

static bool find_table(const struct request *request, const char *name, enum catalog_table *ret_table)
{
	if (catalog_table_find(slice_of(name), ret_table))
		return true;
	request_refuse(request, ERR_NOT_FOUND,
	               "there is no table \"%.100s\"; valid tables are executor, job, allocation, topic, publication, "
	               "subscription and member",
	               name);
	return false;
}

void request_catalog_list(const struct request *request)
{
	const Clusterd__Wire__CatalogList *body = request->message->catalog_list;
	struct listing listing = {request,
	                          .limit = body->limit != 0 && body->limit < PAGE_ROWS ? body->limit : PAGE_ROWS};
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__CatalogRows rows = CLUSTERD__WIRE__CATALOG_ROWS__INIT;
	enum catalog_table table;
	if (!find_table(request, body->table, &table))
		return;
	if (body->after >= INT64_MAX) {
		request_refuse(request, ERR_INVALID, "row id %" PRIu64 " is out of range", body->after);
		return;
	}
	if (!request_settled(request))
		return;
	int code = catalog_rows(request->node->catalog, table, body->after + 1, INT64_MAX, list_row, &listing);
	if (code < 0) {
		request_catalog_fails(request);
	} else {
		rows.rows = listing.rows;
		rows.n_rows = listing.count;
		rows.truncated = listing.truncated;
		rows.index = machine_applied_index(request->node->machine);
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_CATALOG_ROWS;
		response.catalog_rows = &rows;
		node_respond(request->node, request->connection, request->stream, &response, SLICE(""));
	}
	arena_finish(&listing.arena);
}

/* --- what has changed ---------------------------------------------------------------------------------------------- */

struct changed_row {
	struct {
		uint64_t table, id;
	} key;
	uint64_t index; /* of its last change */
	UT_hash_handle hh;
};

struct changes {
	uint64_t asked; /* from where on and which tables, as in `more` of a waiter; 0: nothing was read yet */
	int code;       /* 1: there is too much; or ERR_ */
	struct arena arena;
	struct changed_row *rows; /* in the order of their last change */
	Clusterd__Wire__CatalogChange **list;
	size_t count;
	size_t bytes;
	uint64_t next;
};

static void note_row(struct changes *changes, const struct recent_change *change)
{
	struct changed_row *row;
	struct changed_row key = {.key = {(uint64_t)change->table, change->id}};
	HASH_FIND(hh, changes->rows, &key.key, sizeof key.key, row);
	if (row == NULL) {
		row = arena_alloc(&changes->arena, sizeof *row);
		row->key = key.key;
	} else {
		HASH_DELETE(hh, changes->rows, row);
	}
	row->index = change->index;
	HASH_ADD(hh, changes->rows, key, sizeof row->key, row);
}

/* The rows that have changed from `number` on: enough of them, whole indices. */
static void collect(const struct node *node, uint64_t number, uint64_t tables, struct changes *changes)
{
	uint64_t end = catalog_recent_end(node->catalog);
	uint64_t last = 0;
	changes->next = machine_applied_index(node->machine) + 1;
	for (; number < end; number++) {
		struct recent_change change = catalog_recent_change(node->catalog, number);
		if (HASH_COUNT(changes->rows) >= PAGE_ROWS && change.index != last) {
			changes->next = change.index;
			return;
		}
		last = change.index;
		if ((tables & UINT64_C(1) << change.table) != 0)
			note_row(changes, &change);
	}
}

static int take_row(void *context, uint64_t id, struct slice row)
{
	struct changes *changes = context;
	(void)id;
	changes->list[changes->count]->row = keep_bytes(&changes->arena, row);
	changes->bytes += row.size;
	return 0;
}

/* The answer ends before the rows of this index: those from there on are told in the next one. 1: there are none before it. */
static int end_before(struct changes *changes, uint64_t index)
{
	while (changes->count > 0 && changes->list[changes->count - 1]->index == index)
		changes->count--;
	changes->next = index;
	return changes->count == 0 ? 1 : 0;
}

/* As they are by now. 1: there is too much. */
static int read_rows(struct node *node, struct changes *changes)
{
	if (HASH_COUNT(changes->rows) > ROWS_MOST)
		return 1;
	changes->list = arena_alloc(&changes->arena, HASH_COUNT(changes->rows) * sizeof(Clusterd__Wire__CatalogChange *));
	for (const struct changed_row *row = changes->rows; row != NULL; row = row->hh.next) {
		Clusterd__Wire__CatalogChange *change = arena_alloc(&changes->arena, sizeof *change);
		enum catalog_table table = (enum catalog_table)row->key.table;
		clusterd__wire__catalog_change__init(change);
		change->index = row->index;
		change->table = (char *)(uintptr_t)catalog_table_name(table);
		change->id = row->key.id;
		changes->list[changes->count] = change;
		int code = catalog_rows(node->catalog, table, row->key.id, row->key.id, take_row, changes);
		if (code < 0)
			return code;
		changes->count++;
		if (changes->bytes > BYTES_MOST)
			return end_before(changes, row->index);
	}
	return 0;
}

static void respond_changes(struct node *node, const struct waiter *waiter, const struct changes *changes)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__CatalogChanges body = CLUSTERD__WIRE__CATALOG_CHANGES__INIT;
	struct arena arena = {0};
	body.changes = arena_alloc(&arena, (changes->count + 1) * sizeof *body.changes);
	for (size_t i = 0; i < changes->count; i++) {
		Clusterd__Wire__CatalogChange *change = memcpy(arena_alloc(&arena, sizeof *change), changes->list[i],
		                                               sizeof *change);
		if (show_row(node, waiter->text != NULL ? waiter->text->data : "", &arena, change->table, &change->row))
			body.changes[body.n_changes++] = change;
	}
	body.next = changes->next;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_CATALOG_CHANGES;
	response.catalog_changes = &body;
	node_respond(node, waiter->connection, waiter->stream, &response, SLICE(""));
	arena_finish(&arena);
}

static void changes_finish(struct changes *changes)
{
	HASH_CLEAR(hh, changes->rows);
	arena_finish(&changes->arena);
}

/* Most of those who wait have been told the same: it is read once for all of them. */
static void look(struct node *node, uint64_t asked, struct changes *changes)
{
	uint64_t from = asked >> TABLE_BITS;
	uint64_t number = 0;
	if (changes->asked == asked)
		return;
	changes_finish(changes);
	*changes = (struct changes){.asked = asked};
	changes->code = catalog_recent_find(node->catalog, from, &number);
	if (changes->code == 0) {
		collect(node, number, asked & ((1u << TABLE_BITS) - 1), changes);
		changes->code = read_rows(node, changes);
	}
	if (changes->next < from)
		changes->next = from; /* it asks for what is yet to come */
}

/* No transaction is open, and none was since `changes` were read. */
static void go_on(struct node *node, struct waiter *waiter, bool late, struct changes *changes)
{
	struct error error;
	look(node, waiter->more, changes);
	if (changes->code == ERR_COMPACTED || changes->code == 1) {
		error_set(&error, ERR_COMPACTED,
		          "catalog changes from index %" PRIu64
		          " were compacted; list the tables again and watch from the returned index + 1",
		          waiter->more >> TABLE_BITS);
		respond_error(node, waiter->connection, waiter->stream, error.code, slice_of(error.text));
	} else if (changes->code < 0) {
		error_set(&error, ERR_IO, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	} else if (changes->count > 0 || late) {
		respond_changes(node, waiter, changes);
	} else {
		waiter->more = changes->next << TABLE_BITS | (waiter->more & ((1u << TABLE_BITS) - 1));
		waiters_add(node->waiters, waiter);
		return;
	}
	text_release(waiter->text);
}

static void go_on_alone(struct node *node, struct waiter *waiter, bool late)
{
	struct changes changes = {0};
	go_on(node, waiter, late, &changes);
	changes_finish(&changes);
}

void request_catalog_watch(const struct request *request)
{
	struct node *node = request->node;
	const Clusterd__Wire__CatalogWatch *body = request->message->catalog_watch;
	uint64_t tables = body->n_tables == 0 ? (1u << CATALOG_TABLE_COUNT) - 1 : 0;
	for (size_t i = 0; i < body->n_tables; i++) {
		enum catalog_table table;
		if (!find_table(request, body->tables[i], &table))
			return;
		tables |= UINT64_C(1) << table;
	}
	if (body->from >= UINT64_C(1) << 53) {
		request_refuse(request, ERR_INVALID, "log index %" PRIu64 " is out of range", body->from);
		return;
	}
	if (!request_settled(request))
		return;
	uint64_t from = body->from != 0 ? body->from : machine_applied_index(node->machine) + 1;
	struct waiter waiter = {
		.kind = WAIT_CATALOG,
		.connection = request->connection,
		.stream = request->stream,
		.more = from << TABLE_BITS | tables,
		.text = request->message->namespace_name[0] != '\0'
	                        ? text_create(slice_of(request->message->namespace_name))
	                        : NULL,
		.until = MSEC_NEVER,
	};
	if (request->message->timeout_ms != 0)
		waiter.until = node->host->clock.now(node->context) + request->message->timeout_ms;
	go_on_alone(node, &waiter, false);
}

void catalog_watches_late(struct node *node, struct waiter *waiter)
{
	node_request_commit(node);
	if (node->failed)
		return;
	if (node_settled(node) && !node->installing) {
		go_on_alone(node, waiter, true);
		return;
	}
	waiter->first = 1;
	waiter->until = MSEC_NEVER;
	waiters_add(node->waiters, waiter);
}

void catalog_watches_turn(struct node *node)
{
	struct changes changes = {0};
	struct waiter *all = NULL;
	size_t count = 0;
	size_t capacity = 0;
	struct waiter waiter;
	uint64_t end = catalog_recent_end(node->catalog);
	if (catalog_writing(node->catalog) || node->installing) /* buffered puts change none of these tables */
		return;
	while (!node->failed && waiters_take(node->waiters, WAIT_CATALOG, 1, 0, &waiter))
		go_on_alone(node, &waiter, true);
	if (end == node->api->catalog_told)
		return;
	node->api->catalog_told = end;
	/* Those that find nothing wait again. */
	while (waiters_take(node->waiters, WAIT_CATALOG, 0, 0, &waiter)) {
		mem_grow(all, capacity, count + 1);
		all[count++] = waiter;
	}
	for (size_t i = 0; i < count && !node->failed; i++)
		go_on(node, &all[i], false, &changes);
	changes_finish(&changes);
	mem_free(all);
}
