/* The virtual table file_reference, through which queries see what file_references.c finds. A cursor searches the
 * catalog once, within the time limit of its query, and keeps the rows in memory. */
#include "base/arena.h"
#include "base/json_reader.h"
#include "base/memory.h"
#include "catalog/statement.h"
#include "catalog/tables/file_references.h"

#define ROWS_MAX 2000000

static const char declaration[] = "CREATE TABLE file_reference (sha256 TEXT, name TEXT, source TEXT, owner TEXT,"
				  " size INTEGER, instance INTEGER, intermediate INTEGER)";
enum { SHA256, NAME, SOURCE, OWNER, SIZE, INSTANCE, INTERMEDIATE };

struct table {
	sqlite3_vtab base; /* first */
	sqlite3 *database;
};

struct row {
	const char *texts[SIZE];
	uint64_t size, instance;
	bool intermediate;
};

struct cursor {
	sqlite3_vtab_cursor base; /* first */
	struct arena arena;
	struct row *rows;
	size_t count, capacity, position;
	bool searched;
};

static int connect_table(sqlite3 *database, void *context, int count, const char *const *arguments,
                         sqlite3_vtab **ret_table, char **ret_error)
{
	(void)context, (void)count, (void)arguments, (void)ret_error;
	int code = sqlite3_declare_vtab(database, declaration);
	if (code == SQLITE_OK)
		*ret_table = mem_copy(&(struct table){.database = database}, sizeof(struct table));
	return code;
}

static int disconnect_table(sqlite3_vtab *table)
{
	mem_free(table);
	return SQLITE_OK;
}

/* The high cost makes this table the outer loop of a join. */
static int plan(sqlite3_vtab *table, sqlite3_index_info *index)
{
	(void)table;
	index->estimatedCost = 1e12;
	return SQLITE_OK;
}

static int open_cursor(sqlite3_vtab *table, sqlite3_vtab_cursor **ret_cursor)
{
	(void)table;
	*ret_cursor = mem_zero(sizeof(struct cursor));
	return SQLITE_OK;
}

static int close_cursor(sqlite3_vtab_cursor *base)
{
	struct cursor *cursor = (struct cursor *)base;
	arena_finish(&cursor->arena);
	mem_free(cursor->rows);
	mem_free(cursor);
	return SQLITE_OK;
}

static void add_row(void *context, const struct file_reference *reference)
{
	struct cursor *cursor = context;
	struct slice name;
	if (!reference->required || cursor->count > ROWS_MAX)
		return;
	struct row row = {
		.size = reference->size, .instance = reference->instance, .intermediate = reference->intermediate};
	row.texts[SHA256] = arena_string(&cursor->arena, reference->hash);
	row.texts[SOURCE] = arena_string(&cursor->arena, slice_of(reference->table));
	if (reference->owner.data != NULL)
		row.texts[OWNER] = arena_string(&cursor->arena, reference->owner);
	if (reference->object.size != 0 && json_member(reference->object, SLICE("name"), &name) &&
	    json_kind(name) == JSON_STRING)
		row.texts[NAME] = json_keep(&cursor->arena, name);
	mem_grow(cursor->rows, cursor->capacity, cursor->count + 1);
	cursor->rows[cursor->count++] = row;
}

static int first_row(sqlite3_vtab_cursor *base, int index, const char *index_name, int count, sqlite3_value **values)
{
	struct cursor *cursor = (struct cursor *)base;
	const struct file_search search = {.reference = add_row, .context = cursor, .skips_searched_rows = true};
	(void)index, (void)index_name, (void)count, (void)values;
	int code = cursor->searched ? SQLITE_OK : file_search_run(((struct table *)base->pVtab)->database, &search);
	cursor->searched = true;
	cursor->position = 0;
	if (code != SQLITE_OK || cursor->count <= ROWS_MAX)
		return code;
	base->pVtab->zErrMsg = sqlite3_mprintf("file_reference cannot list more than %d references", ROWS_MAX);
	return SQLITE_ERROR;
}

static int next_row(sqlite3_vtab_cursor *base)
{
	((struct cursor *)base)->position++;
	return SQLITE_OK;
}

static int is_at_end(sqlite3_vtab_cursor *base)
{
	const struct cursor *cursor = (struct cursor *)base;
	return cursor->position >= cursor->count;
}

static int read_column(sqlite3_vtab_cursor *base, sqlite3_context *result, int column)
{
	const struct cursor *cursor = (struct cursor *)base;
	const struct row *row = &cursor->rows[cursor->position];
	if (column < SIZE && row->texts[column] != NULL)
		sqlite3_result_text(result, mem_string(row->texts[column]), -1, mem_free);
	else if (column == SIZE)
		sqlite3_result_int64(result, (sqlite3_int64)row->size);
	else if (column == INSTANCE && row->instance != 0)
		sqlite3_result_int64(result, (sqlite3_int64)row->instance);
	else if (column == INTERMEDIATE)
		sqlite3_result_int(result, row->intermediate);
	return SQLITE_OK;
}

static int read_row_id(sqlite3_vtab_cursor *base, sqlite3_int64 *ret_id)
{
	*ret_id = (sqlite3_int64)((struct cursor *)base)->position;
	return SQLITE_OK;
}

int file_reference_table_add(sqlite3 *database)
{
	static const sqlite3_module module = {
		.xConnect = connect_table,
		.xDisconnect = disconnect_table,
		.xBestIndex = plan,
		.xOpen = open_cursor,
		.xClose = close_cursor,
		.xFilter = first_row,
		.xNext = next_row,
		.xEof = is_at_end,
		.xColumn = read_column,
		.xRowid = read_row_id,
	};
	return sqlite3_create_module(database, "file_reference", &module, NULL);
}
