#define SIM_STREAM LOAD_TOPICS
#include "sim/sim_topics.h"

#include "base/memory.h"
#include "sim/sim_audit.h"
#include "sim/sim_told.h"

#include <inttypes.h>
#include <stdlib.h>
#include <uthash.h>

/* Who watches a table of the catalog: begins with all of it, then takes each row that has changed, from whichever node it is connected to,
 * and goes on where it was when the connection has broken. Nothing is told twice or in disorder; what it has at the end is the table, and
 * what it has now and then is what the log gives. Another one lists all tables, one after the other and page by page. */

#define WATCHERS 3
#define LISTER WATCHERS
#define PAGE_MOST 60
#define LONGEST_MS 2000      /* that a node lets it wait */
#define LOOKED_AT_MS 5000    /* between two times that all it has is compared with what the log gives */
#define BUSY_MS 40000        /* until then the other loads change most rows, so the tables are listed more often */
#define CHANGES_AT_ONCE 1000 /* of so many rows a part may be told */
static const char *const tables[WATCHERS] = {"publication", "topic", "job"};
#define OF_TOPICS 2 /* which are what they will be when all is done */

struct watched_row {
	uint64_t id;
	uint64_t index; /* of its last change */
	uint64_t digest;
	UT_hash_handle hh;
};

struct watcher {
	const char *table;
	uint64_t after;      /* the last row that it was told of the table, while it lists it; 0: none */
	struct server *server;
	uint64_t connection; /* 0: none */
	uint32_t stream;     /* 0: nothing is asked */
	msec sent;
	uint64_t from;       /* what it has not been told so far; 0: all of it */
	uint64_t first_page; /* the indexes of its list */
	uint64_t newest_page; /* need not be the last one: an agent asks several servers */
	struct watched_row *rows;
	msec looked_at;
};

static struct watcher watchers[WATCHERS + 1];

static void forget_rows(struct watcher *watcher)
{
	struct watched_row *row;
	struct watched_row *next;
	HASH_ITER (hh, watcher->rows, row, next) {
		HASH_DELETE(hh, watcher->rows, row);
		mem_free(row);
	}
}

static struct watched_row *row_of(struct watcher *watcher, uint64_t id)
{
	struct watched_row *row;
	HASH_FIND(hh, watcher->rows, &id, sizeof id, row);
	return row;
}

static struct slice slice_of_bytes(ProtobufCBinaryData bytes)
{
	return (struct slice){(const char *)bytes.data, bytes.len};
}

static void set_row(struct watcher *watcher, uint64_t id, uint64_t index, ProtobufCBinaryData text)
{
	struct watched_row *row = row_of(watcher, id);
	if (row == NULL) {
		row = mem_zero(sizeof *row);
		row->id = id;
		HASH_ADD(hh, watcher->rows, id, sizeof row->id, row);
	}
	row->index = index;
	row->digest = told_digest(slice_of_bytes(text));
}

static int compare_ids(const void *left, const void *right)
{
	const struct told_row *one = left;
	const struct told_row *other = right;
	return one->id < other->id ? -1 : one->id > other->id;
}

/* All that it has is all that there is, once it knows what changed while it listed them. */
static void look_at(struct sim *sim, struct watcher *watcher)
{
	struct told_row *rows;
	size_t count = 0;
	if (watcher->from <= watcher->newest_page || sim->now < watcher->looked_at + LOOKED_AT_MS)
		return;
	watcher->looked_at = sim->now;
	rows = mem_array(HASH_COUNT(watcher->rows), sizeof *rows);
	for (const struct watched_row *row = watcher->rows; row != NULL; row = row->hh.next)
		rows[count++] = (struct told_row){row->id, row->digest};
	qsort(rows, count, sizeof *rows, compare_ids);
	told_note(watcher->table, watcher->from - 1, 1, INT64_MAX, rows, count);
	mem_free(rows);
}

static void ask(struct sim *sim, struct watcher *watcher)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__CatalogList list = CLUSTERD__WIRE__CATALOG_LIST__INIT;
	Clusterd__Wire__CatalogWatch watch = CLUSTERD__WIRE__CATALOG_WATCH__INIT;
	char *table = (char *)(uintptr_t)watcher->table;
	if (watcher->from == 0) {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_CATALOG_LIST;
		message.catalog_list = &list;
		list.table = table;
		list.after = watcher->after;
		list.limit = 1 + (uint32_t)sim_below(sim, PAGE_MOST);
	} else {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_CATALOG_WATCH;
		message.catalog_watch = &watch;
		message.timeout_ms = LONGEST_MS;
		watch.tables = &table;
		watch.n_tables = 1;
		watch.from = watcher->from;
	}
	watcher->stream = 1 + (uint32_t)(sim->next_connection++ & UINT32_MAX);
	watcher->sent = sim->now;
	watcher->server->touched = true;
	node_request(watcher->server->node, watcher->connection, watcher->stream, &message, SLICE(""));
}

/* The next page of the table, or the next table. */
static void take_page(struct sim *sim, struct watcher *lister, const Clusterd__Wire__CatalogRows *page)
{
	struct told_row rows[PAGE_MOST];
	enum catalog_table table = CATALOG_EXECUTOR;
	uint64_t last = INT64_MAX;
	if (page->n_rows > PAGE_MOST)
		sim_fail(sim, "a page of %s has %zu rows", lister->table, page->n_rows);
	for (size_t i = 0; i < page->n_rows; i++)
		rows[i] = (struct told_row){page->rows[i]->id, told_digest(slice_of_bytes(page->rows[i]->row))};
	if (page->truncated)
		last = page->rows[page->n_rows - 1]->id;
	told_note(lister->table, page->index, lister->after + 1, last, rows, page->n_rows);
	lister->after = page->truncated ? last : 0;
	if (page->truncated)
		return;
	catalog_table_find(slice_of(lister->table), &table);
	lister->table = catalog_table_name((enum catalog_table)((table + 1) % CATALOG_TABLE_COUNT));
}

static void take_list(struct sim *sim, struct watcher *watcher, const Clusterd__Wire__CatalogRows *rows)
{
	if (watcher->after != 0 && rows->index < watcher->first_page) { /* an agent has asked a server that has applied less */
		watcher->after = 0;
		return;
	}
	if (watcher->after == 0) {
		forget_rows(watcher);
		watcher->first_page = watcher->newest_page = rows->index;
	}
	if (rows->index > watcher->newest_page)
		watcher->newest_page = rows->index;
	for (size_t i = 0; i < rows->n_rows; i++)
		set_row(watcher, rows->rows[i]->id, watcher->first_page, rows->rows[i]->row);
	watcher->after = rows->truncated ? rows->rows[rows->n_rows - 1]->id : 0;
	if (rows->truncated)
		return;
	watcher->from = watcher->first_page + 1;
	look_at(sim, watcher);
}

static void take_changes(struct sim *sim, struct watcher *watcher, const Clusterd__Wire__CatalogChanges *changes)
{
	uint64_t last = watcher->from;
	for (size_t i = 0; i < changes->n_changes; i++) {
		const Clusterd__Wire__CatalogChange *change = changes->changes[i];
		struct watched_row *row = row_of(watcher, change->id);
		if (strcmp(change->table, watcher->table) != 0)
			sim_fail(sim, "who watches %s is told of %s", watcher->table, change->table);
		if (change->index < last || change->index >= changes->next)
			sim_fail(sim, "who watches %s from entry %" PRIu64 " is told of one that changed with entry %" PRIu64
			         " after entry %" PRIu64 ", and is to go on from %" PRIu64, watcher->table, watcher->from,
			         change->index, last, changes->next);
		if (row != NULL && row->index >= change->index)
			sim_fail(sim, "row %" PRIu64 " of %s is told to have changed with entry %" PRIu64 ", and was told before",
			         change->id, watcher->table, change->index);
		last = change->index;
		if (change->row.len != 0) {
			set_row(watcher, change->id, change->index, change->row);
		} else if (row != NULL) {
			HASH_DELETE(hh, watcher->rows, row);
			mem_free(row);
		}
	}
	if (changes->next < watcher->from)
		sim_fail(sim, "who watches %s from entry %" PRIu64 " is to go on from %" PRIu64, watcher->table, watcher->from,
		         changes->next);
	watcher->from = changes->next;
	if (changes->n_changes < CHANGES_AT_ONCE)
		look_at(sim, watcher);
}

static void take(struct sim *sim, struct watcher *watcher, const Clusterd__Wire__Response *response)
{
	int code = response->error != NULL ? response->error->code : 0;
	watcher->stream = 0;
	if (code == ERR_COMPACTED) {
		watcher->from = 0;
	} else if (code != 0) {
		bool disk = (code == ERR_IO || code == ERR_NO_SPACE) && (watcher->server->may_break || watcher->server->cut_in_catalog);
		if (code != ERR_BUSY && code != ERR_CLOSED && code != ERR_NOT_LEADER && code != ERR_TIMEOUT && !disk)
			sim_fail(sim, "who watches %s is refused: %s", watcher->table, response->error->text);
	} else if (watcher == &watchers[LISTER]) {
		take_page(sim, watcher, response->catalog_rows);
	} else if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_CATALOG_ROWS) {
		take_list(sim, watcher, response->catalog_rows);
	} else {
		take_changes(sim, watcher, response->catalog_changes);
	}
}

bool watchers_response(struct server *server, uint64_t connection, uint32_t stream, const Clusterd__Wire__Response *response)
{
	for (size_t i = 0; i <= LISTER; i++) {
		if (watchers[i].connection != connection || connection == 0)
			continue;
		if (watchers[i].stream == stream)
			take(server->sim, &watchers[i], response);
		return true;
	}
	return false;
}

/* Another node may have applied less: a list that is not whole begins anew. */
static void forget_connection(struct watcher *watcher)
{
	if (watcher != &watchers[LISTER])
		watcher->after = 0;
	watcher->server = NULL;
	watcher->connection = 0;
	watcher->stream = 0;
}

static void leave(struct watcher *watcher)
{
	struct server *server = watcher->server;
	uint64_t connection = watcher->connection;
	forget_connection(watcher);
	if (server_answers(server)) {
		server->touched = true;
		node_connection_closed(server->node, connection);
	} else if (server_is_up(server)) {
		server_closes_later(server, connection);
	}
}

static void act(void *subject, uint64_t which, uint64_t unused)
{
	struct sim *sim = subject;
	struct watcher *watcher = &watchers[which];
	(void)unused;
	sim_after(sim, 10 + (msec)sim_below(sim, which == LISTER && sim->now > BUSY_MS ? 6000 : 500), act, which, 0);
	if (watcher->server == NULL) {
		struct server *server = machines_some(sim);
		if (!server_answers(server))
			return;
		watcher->server = server;
		watcher->connection = sim->next_connection++;
	}
	bool late = watcher->stream != 0 && sim->now - watcher->sent > 2 * LONGEST_MS;
	if (late || (sim_faulty(sim, SIM_CLIENTS) && sim_chance(sim, 1)))
		leave(watcher);
	else if (watcher->stream == 0 && server_answers(watcher->server))
		ask(sim, watcher);
}

void watchers_down(const struct server *server)
{
	for (size_t i = 0; i <= LISTER; i++) {
		if (watchers[i].server == server)
			forget_connection(&watchers[i]);
	}
}

bool watchers_know(uint64_t index)
{
	for (size_t i = 0; i < WATCHERS; i++) {
		if (watchers[i].from <= index)
			return false;
	}
	return true;
}

void watchers_audit(struct sim *sim, sqlite3 *database)
{
	for (size_t i = 0; i < OF_TOPICS; i++) {
		char *sql = mem_format("SELECT id FROM %s", watchers[i].table);
		sqlite3_stmt *statement = audit_prepare(sim, database, sql);
		size_t count = 0;
		for (; audit_row(sim, database, statement); count++) {
			uint64_t id = (uint64_t)sqlite3_column_int64(statement, 0);
			if (row_of(&watchers[i], id) == NULL)
				sim_fail(sim, "row %" PRIu64 " of %s is there, and who watches it was never told", id, watchers[i].table);
		}
		if (count != HASH_COUNT(watchers[i].rows))
			sim_fail(sim, "who watches %s has %u rows, and there are %zu", watchers[i].table, HASH_COUNT(watchers[i].rows),
			         count);
		sqlite3_finalize(statement);
		mem_free(sql);
	}
}

void watchers_init(struct sim *sim)
{
	for (uint64_t i = 0; i < WATCHERS; i++) {
		watchers[i].table = tables[i];
		sim_after(sim, (msec)sim_below(sim, 400), act, i, 0);
	}
	watchers[LISTER].table = catalog_table_name(CATALOG_EXECUTOR);
	sim_after(sim, 1000, act, LISTER, 0);
}

void watchers_finish(void)
{
	for (size_t i = 0; i < WATCHERS; i++)
		forget_rows(&watchers[i]);
	told_finish();
}
