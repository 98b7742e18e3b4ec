/* Collects the rows of workflow instances, and feeds them to SQLite through virtual tables. pending.h describes the
 * design. */
#include "catalog/tables/pending.h"

#include "base/arena.h"
#include "base/memory.h"
#include "base/word_hash.h"
#include "catalog/statement.h"
#include "catalog/tables/call_usage.h"

#include <assert.h>
#include <stddef.h>
#include <sys/queue.h>

#define BATCH_BYTES (256U << 10) /* of finished instances; smaller batches cost more CPU time */
#define TOTAL_BYTES (3U << 20)   /* above this, running instances are written too */
#define COLUMNS_MAX 32
#define GROUP_BYTES 2048 /* counted for each instance in addition to its rows, for its arena */

/* --- the columns, from the tables' lists -------------------------------------------------------------------------- */

enum column_type {
	COLUMN_U64,
	COLUMN_U32,
	COLUMN_I32,
	COLUMN_TIME, /* 0 is NULL */
	COLUMN_REF,  /* 32 bits; 0 is NULL */
	COLUMN_TEXT, /* a slice without data is NULL */
	COLUMN_NAME, /* a slice without data is '' */
};

struct column {
	enum column_type type;
	uint32_t offset;
};

/* clang-format off */
/* A list whose form or type is missing here does not compile. */
#define TYPE_OF_number(type) \
	_Generic((type)0, uint64_t: COLUMN_U64, int64_t: COLUMN_U64, uint32_t: COLUMN_U32, int32_t: COLUMN_I32)
#define TYPE_OF_optional(type) _Generic((type)0, uint64_t: COLUMN_TIME, int64_t: COLUMN_TIME, uint32_t: COLUMN_REF)
#define TYPE_OF_text(type) COLUMN_TEXT
#define TYPE_OF_name(type) COLUMN_NAME
#define OF_INSTANCE(type, name, form) {TYPE_OF_##form(type), offsetof(struct catalog_instance, name)},
#define OF_VALUE(type, name, form) {TYPE_OF_##form(type), offsetof(struct call_value, name)},
#define OF_CALL(type, name, form) {TYPE_OF_##form(type), offsetof(struct catalog_call, name)},
#define OF_EVENT(type, name, form) {TYPE_OF_##form(type), offsetof(struct pending_event, name)},
#define OF_USAGE(type, name, form) {TYPE_OF_##form(type), offsetof(struct catalog_call_usage, name)},
#define LAYOUT(table, insert, type, list, OF) \
	{PENDING_ROWS table, "CREATE TABLE x (" ROW_NAMES(list) ")", insert, sizeof(type), (const struct column[]){list(OF, OF)}, \
	 sizeof((const struct column[]){list(OF, OF)}) / sizeof(struct column)}

static const struct layout {
	const char *name, *declaration; /* These two describe the virtual table. */
	enum statement_id insert;
	size_t size;
	const struct column *columns;
	size_t column_count;
} layouts[PENDING_TABLE_COUNT] = {
	[PENDING_INSTANCE] = LAYOUT("pi_instance", STATEMENT_INSTANCES_INSERT, struct catalog_instance, INSTANCE_COLUMNS, OF_INSTANCE),
	[PENDING_VALUE] = LAYOUT("pi_call_value", STATEMENT_VALUES_INSERT, struct call_value, CALL_VALUE_COLUMNS, OF_VALUE),
	[PENDING_CALL] = LAYOUT("pi_call_row", STATEMENT_CALLS_PUT, struct catalog_call, CALL_ROW_COLUMNS, OF_CALL),
	[PENDING_HISTORY] = LAYOUT("pi_history", STATEMENT_HISTORY_APPEND, struct pending_event, HISTORY_COLUMNS, OF_EVENT),
	[PENDING_USAGE] = LAYOUT("pi_usage", STATEMENT_USAGE_PUT, struct catalog_call_usage, CALL_USAGE_COLUMNS, OF_USAGE),
};
/* clang-format on */

/* --- the rows in memory ------------------------------------------------------------------------------------------- */

struct row {
	struct row *next;
	uint64_t fields[]; /* the table's struct */
};

struct row_list {
	struct row *first;
	struct row *last;
};

/* The pending rows of one instance. */
struct group {
	uint64_t id;
	struct queue *queue;
	struct row_list rows[PENDING_TABLE_COUNT];
	struct arena arena;
	TAILQ_ENTRY(group) link;
	bool has_key;
	UT_hash_handle hh;
	UT_hash_handle by_key;
};

struct queue {
	TAILQ_HEAD(, group) groups;
	size_t bytes;
};

struct pending {
	struct group *groups;
	struct group *keys;   /* those with a row of pi_instance that has an idempotency key */
	struct queue running; /* their row of pi_instance is pending and unfinished, so it will change soon */
	struct queue ready;   /* all others, oldest first */
	struct queue written; /* kept for their arenas until the transaction ends */

	/* What is being written. */
	struct queue batch;
	struct row_list rows[PENDING_TABLE_COUNT];
};

static void list_append(struct row_list *list, struct row_list more)
{
	if (more.first == NULL)
		return;
	*(list->first != NULL ? &list->last->next : &list->first) = more.first;
	list->last = more.last;
}

static struct group *group_find(const struct pending *pending, uint64_t id)
{
	struct group *group;
	WORD_HASH_FIND(pending->groups, &id, group);
	return group;
}

static void group_leave(struct group *group)
{
	TAILQ_REMOVE(&group->queue->groups, group, link);
	group->queue->bytes -= GROUP_BYTES + group->arena.used;
}

static void group_join(struct group *group, struct queue *queue)
{
	group->queue = queue;
	TAILQ_INSERT_TAIL(&queue->groups, group, link);
	queue->bytes += GROUP_BYTES + group->arena.used;
}

static void group_move(struct group *group, struct queue *queue)
{
	group_leave(group);
	group_join(group, queue);
}

static struct group *group_create(struct pending *pending, uint64_t id)
{
	struct group *group = TAILQ_FIRST(&pending->written.groups);
	if (group != NULL)
		group_leave(group);
	else
		group = mem_zero(sizeof *group);
	*group = (struct group){.id = id, .arena = group->arena};
	WORD_HASH_ADD(pending->groups, id, group);
	group_join(group, &pending->ready);
	return group;
}

static void *group_alloc(struct group *group, size_t size)
{
	size_t before = group->arena.used;
	void *memory = arena_alloc_dirty(&group->arena, size);
	group->queue->bytes += group->arena.used - before;
	return memory;
}

/* Copies a text to `to`, makes the slice refer to the copy, and returns the end of the copy. */
static char *move_text(struct slice *text, char *to)
{
	if (text->data == NULL)
		return to;
	text->data = memcpy(to, text->data, text->size);
	return to + text->size;
}

static struct row *row_copy(struct group *group, const struct layout *layout, const char *from)
{
	size_t size = sizeof(struct row) + layout->size;
	uint32_t texts[COLUMNS_MAX]; /* the offsets of those that have data */
	size_t count = 0;
	assert(layout->column_count <= COLUMNS_MAX);
	for (const struct column *column = layout->columns, *end = column + layout->column_count; column < end;
	     column++) {
		if (column->type < COLUMN_TEXT)
			continue;
		const struct slice *text = (const void *)(from + column->offset);
		size += text->size;
		if (text->data != NULL)
			texts[count++] = column->offset;
	}
	struct row *row = group_alloc(group, size);
	row->next = NULL;
	char *fields = memcpy(row->fields, from, layout->size);
	char *text = fields + layout->size;
	for (size_t i = 0; i < count; i++)
		text = move_text((struct slice *)(void *)(fields + texts[i]), text);
	return row;
}

void pending_trim(struct pending *pending)
{
	struct group *group = TAILQ_FIRST(&pending->written.groups);
	while (group != NULL) {
		struct group *next = TAILQ_NEXT(group, link);
		group_leave(group);
		arena_finish(&group->arena);
		mem_free(group);
		group = next;
	}
}

/* --- writing ------------------------------------------------------------------------------------------------------ */

static void take_group(struct pending *pending, struct group *group)
{
	for (int table = 0; table < PENDING_TABLE_COUNT; table++)
		list_append(&pending->rows[table], group->rows[table]);
	HASH_DEL(pending->groups, group);
	if (group->has_key)
		HASH_DELETE(by_key, pending->keys, group);
	group_move(group, &pending->batch);
}

static void take_groups(struct pending *pending, struct queue *queue)
{
	while (!TAILQ_EMPTY(&queue->groups))
		take_group(pending, TAILQ_FIRST(&queue->groups));
}

static void clear_batch(struct pending *pending)
{
	struct group *group;
	memset(pending->rows, 0, sizeof pending->rows);
	while ((group = TAILQ_FIRST(&pending->batch.groups)) != NULL) {
		group_leave(group);
		arena_reset(&group->arena);
		group_join(group, &pending->written);
	}
}

static int write_batch(struct catalog *catalog)
{
	struct pending *pending = catalog->pending;
	int result = 0;
	for (int table = 0; table < PENDING_TABLE_COUNT && result == 0; table++) {
		sqlite3_stmt *statement;
		if (pending->rows[table].first == NULL)
			continue;
		result = statement_get(catalog, layouts[table].insert, &statement);
		if (result == 0)
			result = statement_run(catalog, statement);
	}
	clear_batch(pending);
	return result;
}

static int write_groups(struct catalog *catalog, bool also_running)
{
	struct pending *pending = catalog->pending;
	take_groups(pending, &pending->ready);
	if (also_running)
		take_groups(pending, &pending->running);
	int result = write_batch(catalog);
	if (result != 0)
		catalog->failed = result;
	return result;
}

int pending_write_all(struct catalog *catalog)
{
	return catalog->pending->groups != NULL ? write_groups(catalog, true) : 0;
}

int pending_write_finished(struct catalog *catalog)
{
	return catalog->pending->ready.bytes != 0 ? write_groups(catalog, false) : 0;
}

int catalog_limit_rows(struct catalog *catalog)
{
	return catalog->pending->ready.bytes >= BATCH_BYTES ? pending_write_finished(catalog) : 0;
}

/* --- adding and changing ------------------------------------------------------------------------------------------ */

static struct catalog_instance *instance_of(const struct group *group)
{
	struct row *row = group != NULL ? group->rows[PENDING_INSTANCE].first : NULL;
	return row != NULL ? (struct catalog_instance *)(void *)row->fields : NULL;
}

static void note_instance(struct pending *pending, struct group *group)
{
	const struct catalog_instance *row = instance_of(group);
	if (row->finished_ms == 0)
		group_move(group, &pending->running);
	if (row->key.data != NULL && !group->has_key) {
		group->has_key = true;
		HASH_ADD_KEYPTR(by_key, pending->keys, row->key.data, row->key.size, group);
	}
}

int pending_add_row(struct catalog *catalog, enum pending_table table, uint64_t instance, const void *row)
{
	struct pending *pending = catalog->pending;
	if (catalog->failed != 0)
		return catalog->failed;
	struct group *group = group_find(pending, instance);
	if (group == NULL)
		group = group_create(pending, instance);
	struct row *copy = row_copy(group, &layouts[table], row);
	list_append(&group->rows[table], (struct row_list){copy, copy});
	if (table == PENDING_INSTANCE)
		note_instance(pending, group);
	if (!catalog->in_transaction) {
		take_group(pending, group);
		return write_batch(catalog);
	}
	return pending->ready.bytes + pending->running.bytes > TOTAL_BYTES ? pending_write_all(catalog) : 0;
}

const struct catalog_instance *pending_instance(struct pending *pending, uint64_t id)
{
	return instance_of(group_find(pending, id));
}

const struct catalog_instance *pending_instance_by_key(struct pending *pending, struct slice key)
{
	struct group *group = NULL;
	if (key.data != NULL)
		HASH_FIND(by_key, pending->keys, key.data, key.size, group);
	return instance_of(group);
}

struct call_value *pending_value(struct pending *pending, uint64_t instance, uint64_t key)
{
	const struct group *group = group_find(pending, instance);
	for (struct row *row = group != NULL ? group->rows[PENDING_VALUE].first : NULL; row != NULL; row = row->next) {
		struct call_value *value = (struct call_value *)(void *)row->fields;
		if (value->key == key)
			return value;
	}
	return NULL;
}

bool pending_update_instance(struct pending *pending, const struct catalog_instance *change)
{
	struct group *group = group_find(pending, change->id);
	struct catalog_instance *row = instance_of(group);
	if (row == NULL)
		return false;
	/* The two cases of STATEMENT_INSTANCE_SAVE and STATEMENT_INSTANCE_UPDATE. */
	bool stays_open = row->finished_ms == 0 && change->finished_ms == 0;
	size_t size = change->state.size + change->result.size + change->error.size + change->limits.size +
	              change->phase.size;
	char *text = group_alloc(group, size);
	if (!stays_open || !slice_is(row->state, "paused")) {
		row->state = change->state;
		text = move_text(&row->state, text);
	}
	if (!stays_open && change->limits.data != NULL) {
		row->limits = change->limits;
		text = move_text(&row->limits, text);
	}
	row->result = change->result;
	row->error = change->error;
	row->phase = change->phase;
	move_text(&row->phase, move_text(&row->error, move_text(&row->result, text)));
	row->step = change->step;
	row->failing = change->failing;
	row->finished_ms = change->finished_ms;
	group_move(group, change->finished_ms == 0 ? &pending->running : &pending->ready);
	return true;
}

/* --- the virtual tables ------------------------------------------------------------------------------------------- */

struct source {
	sqlite3_vtab base;
	const struct column *columns;
	const struct row_list *rows;
};

struct cursor {
	sqlite3_vtab_cursor base;
	const struct column *columns;
	const struct row *row;
};

static int source_connect(sqlite3 *database, void *pending, int count, const char *const *arguments,
                          sqlite3_vtab **ret_table, char **ret_error)
{
	(void)count;
	(void)ret_error;
	size_t table = 0;
	while (strcmp(layouts[table].name, arguments[0]) != 0) /* The first argument is the module's name. */
		table++;
	int code = sqlite3_declare_vtab(database, layouts[table].declaration);
	if (code != SQLITE_OK)
		return code;
	struct source *source = mem_zero(sizeof *source);
	source->columns = layouts[table].columns;
	source->rows = &((const struct pending *)pending)->rows[table];
	*ret_table = &source->base;
	return SQLITE_OK;
}

static int source_disconnect(sqlite3_vtab *table)
{
	mem_free(table);
	return SQLITE_OK;
}

static int source_plan(sqlite3_vtab *table, sqlite3_index_info *plan)
{
	(void)table;
	(void)plan;
	return SQLITE_OK;
}

static int cursor_open(sqlite3_vtab *table, sqlite3_vtab_cursor **ret_cursor)
{
	(void)table;
	*ret_cursor = mem_zero(sizeof(struct cursor));
	return SQLITE_OK;
}

static int cursor_close(sqlite3_vtab_cursor *cursor)
{
	mem_free(cursor);
	return SQLITE_OK;
}

static int cursor_start(sqlite3_vtab_cursor *base, int plan, const char *plan_text, int count, sqlite3_value **values)
{
	(void)plan;
	(void)plan_text;
	(void)count;
	(void)values;
	struct cursor *cursor = (struct cursor *)base;
	const struct source *source = (const struct source *)base->pVtab;
	cursor->columns = source->columns;
	cursor->row = source->rows->first;
	return SQLITE_OK;
}

static int cursor_next(sqlite3_vtab_cursor *base)
{
	struct cursor *cursor = (struct cursor *)base;
	cursor->row = cursor->row->next;
	return SQLITE_OK;
}

static int cursor_at_end(sqlite3_vtab_cursor *base)
{
	return ((const struct cursor *)base)->row == NULL;
}

/* The value is NULL unless a result is set. */
static int cursor_column(sqlite3_vtab_cursor *base, sqlite3_context *context, int index)
{
	const struct cursor *cursor = (const struct cursor *)base;
	struct column column = cursor->columns[index];
	const void *field = (const char *)cursor->row->fields + column.offset;
	const struct slice *text = field;
	switch (column.type) {
	case COLUMN_U64:
	case COLUMN_TIME:
		if (column.type == COLUMN_U64 || *(const int64_t *)field != 0)
			sqlite3_result_int64(context, *(const int64_t *)field);
		break;
	case COLUMN_U32:
	case COLUMN_REF:
		if (column.type == COLUMN_U32 || *(const uint32_t *)field != 0)
			sqlite3_result_int64(context, *(const uint32_t *)field);
		break;
	case COLUMN_I32:
		sqlite3_result_int64(context, *(const int32_t *)field);
		break;
	case COLUMN_TEXT:
	case COLUMN_NAME:
		if (text->data != NULL)
			sqlite3_result_text64(context, text->data, text->size, SQLITE_STATIC, SQLITE_UTF8);
		else if (column.type == COLUMN_NAME)
			sqlite3_result_text(context, "", 0, SQLITE_STATIC);
		break;
	}
	return SQLITE_OK;
}

static int cursor_rowid(sqlite3_vtab_cursor *cursor, sqlite3_int64 *ret_id)
{
	(void)cursor;
	*ret_id = 0; /* no statement asks for it */
	return SQLITE_OK;
}

/* Without xCreate the table exists only in this connection, and is not part of the schema. */
static const sqlite3_module module = {
	.xConnect = source_connect,
	.xDisconnect = source_disconnect,
	.xBestIndex = source_plan,
	.xOpen = cursor_open,
	.xClose = cursor_close,
	.xFilter = cursor_start,
	.xNext = cursor_next,
	.xEof = cursor_at_end,
	.xColumn = cursor_column,
	.xRowid = cursor_rowid,
};

struct pending *pending_create(sqlite3 *database)
{
	struct pending *pending = mem_zero(sizeof *pending);
	TAILQ_INIT(&pending->running.groups);
	TAILQ_INIT(&pending->ready.groups);
	TAILQ_INIT(&pending->written.groups);
	TAILQ_INIT(&pending->batch.groups);
	for (size_t table = 0; table < PENDING_TABLE_COUNT; table++) {
		int code = sqlite3_create_module(database, layouts[table].name, &module, pending);
		assert(code == SQLITE_OK);
	}
	return pending;
}

void pending_destroy(struct pending *pending)
{
	take_groups(pending, &pending->ready);
	take_groups(pending, &pending->running);
	clear_batch(pending);
	pending_trim(pending);
	mem_free(pending);
}
