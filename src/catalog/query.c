#include "catalog/query.h"

#include "base/hex.h"
#include "base/json.h"
#include "base/memory.h"
#include "catalog/functions.h"
#include "catalog/viewer_views.h"
#include "catalog/statement.h"
#include "catalog/tables/file_references.h"
#include "os/clock.h"

#include <assert.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <time.h>

#define CACHED_STATEMENTS 64
#define CACHED_BYTES (1 << 20)    /* This is the most memory that the cached statements of one reader use together. */
#define SQL_SIZE_MAX (1 << 20)
#define VALUE_SIZE_MAX (16 << 20) /* of one text or blob, stored or made by a function */
#define STEPS_BETWEEN_LOOKS 50    /* of SQLite's virtual machine, at the clock; a step may process 16 MiB */
#define BUSY_TIMEOUT_MS 1000
#define ROOM_LEFT ((uint64_t)128 << 20) /* bytes that temporary files leave on their disk: twice what a node keeps in reserve */
#define ROOM_SMALL ((uint64_t)16 << 20) /* of which a query may take so much all the same */
#define ROWS_SIZE_MAX (QUERY_SIZE_MAX - 2) /* the last two brackets must still fit */
#define PRIVATE_CONTENT_COLUMN 3           /* the position of `content` in private_file */

struct cached {
	char *sql;
	sqlite3_stmt *statement;
	uint64_t used; /* count of queries when it was used last */
	size_t size;   /* This is the memory of the text and the statement. */
};

struct query_reader {
	sqlite3 *database;
	struct cached cache[CACHED_STATEMENTS];
	uint64_t count;      /* of queries */
	bool refused;        /* the authorizer said no */
	int64_t deadline_ms; /* of the query that runs */
	char *temporary;     /* the directory where SQLite puts what does not fit into memory; NULL: not known */
	uint64_t room_least; /* bytes free there: with less the query ends */
	bool lacks_room;     /* it has */
	int64_t room_checked_ms;
	struct functions functions;
	bool (*unwanted)(const void *context);
	const void *context;
	bool is_public; /* The views of viewer_views.c hide all its tables. */
	struct query_viewer viewer;
};

/* --- what may be asked -------------------------------------------------------------------------------------------- */

static bool listed(const char *const *names, size_t count, const char *name)
{
	for (size_t i = 0; i < count; i++)
		if (name != NULL && sqlite3_stricmp(names[i], name) == 0)
			return true;
	return false;
}

/* Asked by SQLite for each thing that a statement would do, when it is prepared. */
static int authorize(void *context, int action, const char *first, const char *second, const char *database,
                     const char *trigger)
{
	static const char *const pragmas[] = {
		"compile_options", "database_list", "foreign_key_list", "freelist_count", "function_list",
		"index_info",      "index_list",    "index_xinfo",      "page_count",     "table_info",
		"table_list",      "table_xinfo",
	};
	static const char *const functions[] = {"load_extension", "fts3_tokenizer"};
	struct query_reader *reader = context;
	bool allowed = false;
	(void)database;
	(void)trigger;
	switch (action) {
	case SQLITE_READ: /* Not every read is reported, such as that of a column in USING, so none is judged here. */
	case SQLITE_SELECT:
	case SQLITE_RECURSIVE:
		allowed = true;
		break;
	case SQLITE_FUNCTION:
		allowed = !listed(functions, sizeof functions / sizeof functions[0], second);
		break;
	case SQLITE_UPDATE:
		/* SQLite asks so when it declares a table-valued function (json_each, pragma_…) at its first use. A statement
		 * that would in truth change this table is refused by SQLite itself. */
		allowed = strcmp(first, "sqlite_master") == 0;
		break;
	case SQLITE_PRAGMA:
		allowed = listed(pragmas, sizeof pragmas / sizeof pragmas[0], first) ||
		          (second == NULL && strcmp(first, "schema_version") == 0); /* The table file_reference reads it. */
		break;
	default: /* writes, ATTACH, BEGIN, SAVEPOINT, … */
		break;
	}
	if (allowed)
		return SQLITE_OK;
	reader->refused = true;
	return SQLITE_DENY;
}

static bool is_unwanted(const struct query_reader *reader)
{
	return reader->unwanted != NULL && reader->unwanted(reader->context);
}

/* Where temporary files go. */
static uint64_t free_room(const struct query_reader *reader)
{
	struct statvfs status;
	if (reader->temporary == NULL || statvfs(reader->temporary, &status) != 0)
		return UINT64_MAX;
	return (uint64_t)status.f_bavail * status.f_frsize;
}

/* A query that needs no such files runs on a full disk, too. */
static void limit_room(struct query_reader *reader)
{
	uint64_t room = free_room(reader);
	uint64_t least = room > ROOM_SMALL ? room - ROOM_SMALL : 0;
	reader->room_least = least < ROOM_LEFT ? least : ROOM_LEFT;
	reader->room_checked_ms = monotonic_ms();
}

/* The free space is checked once in each millisecond, in which a query cannot write much. */
static int has_to_end(void *context)
{
	struct query_reader *reader = context;
	int64_t now = monotonic_ms();
	reader->lacks_room = now != reader->room_checked_ms && free_room(reader) < reader->room_least;
	reader->room_checked_ms = now;
	return reader->lacks_room || now >= reader->deadline_ms || is_unwanted(reader);
}

/* The directory that SQLite chooses, which is named by the path of a file that it would make there. */
static void find_temporary(struct query_reader *reader)
{
	char *path = NULL;
	sqlite3_file_control(reader->database, "main", SQLITE_FCNTL_TEMPFILENAME, &path);
	char *slash = path != NULL ? strrchr(path, '/') : NULL;
	if (slash != NULL) {
		slash[1] = '\0';
		reader->temporary = mem_string(path);
	}
	sqlite3_free(path);
}

/* --- the reader --------------------------------------------------------------------------------------------------- */

int query_reader_open_for(const char *catalog_path, const struct query_viewer *viewer, struct query_reader **ret_reader,
                          struct error *error)
{
	bool is_public = viewer_views_hide_all(viewer);
	sqlite3 *database;
	int result = sqlite_open_file(catalog_path, SQLITE_OPEN_READONLY, NULL, &database, error);
	if (result != 0)
		return result;
	sqlite3_busy_timeout(database, BUSY_TIMEOUT_MS);
	sqlite3_db_config(database, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
	sqlite3_db_config(database, SQLITE_DBCONFIG_TRUSTED_SCHEMA, 0, NULL);
	sqlite3_limit(database, SQLITE_LIMIT_LENGTH, VALUE_SIZE_MAX);
	sqlite3_limit(database, SQLITE_LIMIT_SQL_LENGTH, SQL_SIZE_MAX);
	sqlite3_limit(database, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, FUNCTIONS_SHORT_PATTERN);
	sqlite3_limit(database, SQLITE_LIMIT_ATTACHED, 0);
	/* Other virtual tables show raw pages (sqlite_dbpage) or the statements of other clients (sqlite_stmt). */
	sqlite3_drop_modules(database, (const char *[]){"json_each", "json_tree", "jsonb_each", "jsonb_tree",
	                                                is_public ? NULL : "dbstat", NULL});
	struct query_reader *reader = mem_zero(sizeof *reader);
	reader->database = database;
	reader->is_public = is_public;
	reader->viewer = *viewer;
	/* What a query sorts or gathers goes to temporary files when it is larger than the cache. */
	int code = sqlite3_exec(database,
	                        "PRAGMA cache_size = -1024; PRAGMA temp_store = FILE;"
	                        "PRAGMA mmap_size = 0; SELECT count(*) FROM sqlite_schema",
	                        NULL, NULL, NULL);
	if (code == SQLITE_OK && query_viewer_kind(viewer) != 0)
		code = viewer_views_create(database, &reader->viewer);
	if (code == SQLITE_OK)
		code = sqlite3_exec(database, "PRAGMA query_only = ON", NULL, NULL, NULL);
	if (code != SQLITE_OK) {
		result = sqlite_read_failure(database, code, error, "read", catalog_path);
		query_reader_close(reader);
		return result;
	}
	sqlite3_set_authorizer(database, authorize, reader);
	find_temporary(reader);
	sqlite3_progress_handler(database, STEPS_BETWEEN_LOOKS, has_to_end, reader);
	reader->functions = (struct functions){.has_to_end = has_to_end, .context = reader};
	code = functions_replace(database, &reader->functions);
	if (code == SQLITE_OK && !is_public)
		code = file_reference_table_add(database);
	if (code != SQLITE_OK) {
		result = sqlite_failure(database, code, error, "open", catalog_path);
		query_reader_close(reader);
		return result;
	}
	*ret_reader = reader;
	return 0;
}

int query_reader_open(const char *catalog_path, struct query_reader **ret_reader, struct error *error)
{
	return query_reader_open_for(catalog_path, &(struct query_viewer){0}, ret_reader, error);
}

void query_reader_set_viewer(struct query_reader *reader, const struct query_viewer *viewer)
{
	assert(query_viewer_kind(viewer) == query_viewer_kind(&reader->viewer));
	reader->viewer = *viewer;
}

void query_reader_heed(struct query_reader *reader, bool (*unwanted)(const void *context), const void *context)
{
	reader->unwanted = unwanted;
	reader->context = context;
}

static void forget(struct cached *cached)
{
	sqlite3_finalize(cached->statement);
	mem_free(cached->sql);
	*cached = (struct cached){};
}

void query_reader_close(struct query_reader *reader)
{
	if (reader == NULL)
		return;
	for (int i = 0; i < CACHED_STATEMENTS; i++)
		forget(&reader->cache[i]);
	int code = sqlite3_close(reader->database);
	assert(code == SQLITE_OK);
	functions_finish(&reader->functions);
	mem_free(reader->temporary);
	mem_free(reader);
}

static int query_failure(struct query_reader *reader, int code, msec time_limit, struct error *error)
{
	const char *message = sqlite3_errmsg(reader->database);
	if (reader->refused)
		return error_set(error, ERR_INVALID, "only a single read-only statement is allowed (%s)", message);
	switch (code & 0xFF) {
	case SQLITE_INTERRUPT:
		if (reader->lacks_room)
			return error_set(error, ERR_NO_SPACE, "query cancelled: not enough disk space for its temporary files");
		if (is_unwanted(reader))
			return error_set(error, ERR_CLOSED, "query cancelled: the client disconnected");
		return error_set(error, ERR_TIMEOUT, "query cancelled: it took longer than %lld ms",
		                 (long long)time_limit);
	case SQLITE_TOOBIG:
		return error_set(error, ERR_LIMIT, "the SQL text exceeds %d bytes or a value exceeds %d bytes: %s", SQL_SIZE_MAX,
		                 VALUE_SIZE_MAX, message);
	case SQLITE_PERM: /* A view has refused its viewer. */
		return error_set(error, ERR_DENIED, "%s", message);
	case SQLITE_ERROR:
	case SQLITE_AUTH:
	case SQLITE_MISMATCH:
	case SQLITE_RANGE:
	case SQLITE_CONSTRAINT:
		return error_set(error, ERR_INVALID, "%s", message);
	default:
		return sqlite_read_failure(reader->database, code, error, "read", "the catalog");
	}
}

/* --- statements --------------------------------------------------------------------------------------------------- */

/* Skips the space, comments and semicolons in front of a statement. */
static const char *first_word(const char *sql)
{
	for (;;) {
		sql += strspn(sql, " \t\n\f\r;");
		const char *end = strncmp(sql, "--", 2) == 0   ? strchr(sql, '\n')
		                  : strncmp(sql, "/*", 2) == 0 ? strstr(sql + 2, "*/")
		                                               : NULL;
		if (end == NULL)
			return sql;
		sql = end + (*end == '*' ? 2 : 1);
	}
}

/* Looks in the rows of EXPLAIN for an instruction that takes this column from a cursor on the b-tree at `page`.
 * SQLITE_AUTH: there is one. SQLITE_DONE: there is none. */
static int find_column_read(sqlite3_stmt *program, int64_t page, int column)
{
	enum { OPCODE = 1, P1, P2 };
	enum { OPENED = 1, READ = 2 };
	struct buffer cursors = BUFFER_EMPTY; /* a byte of those bits for each */
	int code;
	while ((code = sqlite3_step(program)) == SQLITE_ROW) {
		struct slice opcode = column_text(program, OPCODE);
		int64_t operand = sqlite3_column_int64(program, P2);
		int use = slice_is(opcode, "OpenRead") && operand == page   ? OPENED
		          : slice_is(opcode, "Column") && operand == column ? READ
		                                                            : 0;
		if (use == 0)
			continue;
		size_t cursor = (size_t)sqlite3_column_int(program, P1);
		while (cursors.size <= cursor)
			buffer_append_char(&cursors, 0);
		cursors.data[cursor] = (char)(cursors.data[cursor] | use);
		if (cursors.data[cursor] == (OPENED | READ))
			break;
	}
	buffer_finish(&cursors);
	return code == SQLITE_ROW ? SQLITE_AUTH : code;
}

/* Refuses a statement that reads private_file.content. It judges the compiled program, which has every read, however
 * the SQL expresses it. `place` stays open meanwhile, so that both see the same schema. */
static int check_reads(struct query_reader *reader, sqlite3_stmt *statement, msec time_limit, struct error *error)
{
	static const char place_sql[] = "SELECT rootpage FROM sqlite_schema WHERE name = 'private_file'";
	sqlite3_stmt *place = NULL;
	sqlite3_stmt *program = NULL;
	if (sqlite3_stmt_isexplain(statement) != 0)
		return 0;
	int code = sqlite3_prepare_v2(reader->database, place_sql, -1, &place, NULL);
	if (code == SQLITE_OK && (code = sqlite3_step(place)) == SQLITE_ROW) {
		char *sql = mem_format("EXPLAIN %s", first_word(sqlite3_sql(statement)));
		sqlite3_limit(reader->database, SQLITE_LIMIT_SQL_LENGTH, SQL_SIZE_MAX + (int)strlen("EXPLAIN "));
		code = sqlite3_prepare_v2(reader->database, sql, -1, &program, NULL);
		sqlite3_limit(reader->database, SQLITE_LIMIT_SQL_LENGTH, SQL_SIZE_MAX);
		mem_free(sql);
		if (code == SQLITE_OK)
			code = find_column_read(program, sqlite3_column_int64(place, 0), PRIVATE_CONTENT_COLUMN);
	}
	int result = code == SQLITE_DONE   ? 0
	             : code == SQLITE_AUTH ? error_set(error, ERR_INVALID, "access to private_file.content is prohibited")
	                                   : query_failure(reader, code, time_limit, error);
	sqlite3_finalize(program);
	sqlite3_finalize(place);
	return result;
}

/* Exactly one statement; space, comments and semicolons around it do not count. */
static int prepare(struct query_reader *reader, const char *sql, msec time_limit, sqlite3_stmt **ret_statement,
                   struct error *error)
{
	sqlite3_stmt *statement = NULL;
	const char *at = sql;
	reader->refused = false;
	while (*at != '\0') {
		sqlite3_stmt *next = NULL;
		const char *from = at;
		int code = sqlite3_prepare_v3(reader->database, from, -1, SQLITE_PREPARE_PERSISTENT, &next, &at);
		bool second = statement != NULL && (code != SQLITE_OK || next != NULL);
		if (code == SQLITE_OK && !second) {
			if (next != NULL)
				statement = next;
			if (at == from)
				break;
			continue;
		}
		int result = second ? error_set(error, ERR_INVALID, "more than one statement")
		                    : query_failure(reader, code, time_limit, error);
		sqlite3_finalize(next);
		sqlite3_finalize(statement);
		return result;
	}
	if (statement == NULL)
		return error_set(error, ERR_INVALID, "no statement");
	int result = sqlite3_stmt_readonly(statement) ? check_reads(reader, statement, time_limit, error)
	                                              : error_set(error, ERR_INVALID, "only read-only statements are allowed");
	if (result != 0) {
		sqlite3_finalize(statement);
		return result;
	}
	*ret_statement = statement;
	return 0;
}

/* Evicts the least recently used statements until one of this size fits, and returns the free entry. */
static struct cached *make_room(struct query_reader *reader, size_t size)
{
	assert(size <= CACHED_BYTES);
	for (;;) {
		struct cached *unused = nullptr, *oldest = nullptr;
		size_t total = size;
		for (struct cached *cached = reader->cache; cached < reader->cache + CACHED_STATEMENTS; cached++) {
			total += cached->size;
			if (cached->sql == nullptr)
				unused = cached;
			else if (oldest == nullptr || cached->used < oldest->used)
				oldest = cached;
		}
		if (unused != nullptr && total <= CACHED_BYTES)
			return unused;
		forget(oldest);
	}
}

/* Takes the statement from the cache, or prepares it and puts it there. One that is too large goes to `spare`. */
static int find_statement(struct query_reader *reader, const char *sql, msec time_limit, struct cached *spare,
                          struct cached **ret_cached, struct error *error)
{
	for (struct cached *cached = reader->cache; cached < reader->cache + CACHED_STATEMENTS; cached++) {
		if (cached->sql != NULL && strcmp(cached->sql, sql) == 0) {
			cached->used = reader->count;
			*ret_cached = cached;
			return 0;
		}
	}
	sqlite3_stmt *statement = NULL;
	struct buffer rewritten = BUFFER_EMPTY;
	int result = reader->is_public ? viewer_views_rewrite(sql, &rewritten, error) : 0;
	if (result == 0)
		result = prepare(reader, reader->is_public ? buffer_string(&rewritten) : sql, time_limit, &statement,
		                 error);
	buffer_finish(&rewritten);
	if (result != 0)
		return result;
	size_t size = strlen(sql) + (size_t)sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_MEMUSED, false);
	if (size > CACHED_BYTES) {
		*spare = (struct cached){.statement = statement};
		*ret_cached = spare;
		return 0;
	}
	struct cached *entry = make_room(reader, size);
	*entry = (struct cached){.sql = mem_string(sql), .statement = statement, .used = reader->count, .size = size};
	*ret_cached = entry;
	return 0;
}

/* SQLITE_MISMATCH: the type is unknown, or the text is not a number. */
static int bind_value(sqlite3_stmt *statement, int index, const char *text, int type)
{
	char *end;
	if (type == 't')
		return sqlite3_bind_text(statement, index, text, -1, SQLITE_STATIC);
	if (type == 'n')
		return sqlite3_bind_null(statement, index);
	errno = 0;
	long long integer = strtoll(text, &end, 10);
	if (type == 'i' && errno == 0 && end != text && *end == '\0')
		return sqlite3_bind_int64(statement, index, integer);
	double real = strtod(text, &end);
	if ((type != 'i' && type != 'r') || end == text || *end != '\0')
		return SQLITE_MISMATCH;
	return sqlite3_bind_double(statement, index, real);
}

static int bind_parameters(sqlite3_stmt *statement, const char *const *parameters, const char *types, uint32_t count,
                           struct error *error)
{
	int expected = sqlite3_bind_parameter_count(statement);
	if ((int64_t)count != expected)
		return error_set(error, ERR_INVALID, "the statement has %d parameters, but %u were given", expected, count);
	for (uint32_t i = 0; i < count; i++) {
		int code = bind_value(statement, (int)i + 1, parameters[i], *types != '\0' ? *types++ : 't');
		if (code == SQLITE_MISMATCH)
			return error_set(error, ERR_INVALID, "parameter %u is not a value of its declared type", i + 1);
		if (code != SQLITE_OK)
			return error_set(error, ERR_LIMIT, "parameter %u has more than %d bytes", i + 1, VALUE_SIZE_MAX);
	}
	return 0;
}

/* --- rows as JSON ------------------------------------------------------------------------------------------------- */

/* The shortest digits that give the same number when they are read. */
static void append_real(struct buffer *rows, double value)
{
	char text[40];
	if (isinf(value)) {
		buffer_append_string(rows, value > 0 ? "1e999" : "-1e999"); /* JSON has no other word for it */
		return;
	}
	for (int digits = 15; digits <= 17; digits++) {
		snprintf(text, sizeof text, "%.*g", digits, value);
		if (strtod(text, NULL) == value)
			break;
	}
	buffer_append_string(rows, text);
	if (strpbrk(text, ".e") == NULL)
		buffer_append_string(rows, ".0");
}

static void append_hex(struct buffer *rows, const unsigned char *bytes, size_t size)
{
	buffer_append_char(rows, '"');
	hex_append(rows, bytes, size);
	buffer_append_char(rows, '"');
}

static void append_value(struct buffer *rows, sqlite3_stmt *statement, int index)
{
	switch (sqlite3_column_type(statement, index)) {
	case SQLITE_INTEGER:
		buffer_append_decimal(rows, sqlite3_column_int64(statement, index));
		break;
	case SQLITE_FLOAT:
		append_real(rows, sqlite3_column_double(statement, index));
		break;
	case SQLITE_TEXT:
		json_quote(rows, column_text(statement, index));
		break;
	case SQLITE_BLOB: {
		const unsigned char *bytes = sqlite3_column_blob(statement, index);
		append_hex(rows, bytes, (size_t)sqlite3_column_bytes(statement, index));
		break;
	}
	default:
		buffer_append_string(rows, "null");
		break;
	}
}

static size_t least_size(sqlite3_stmt *statement, int index)
{
	int type = sqlite3_column_type(statement, index);
	return type == SQLITE_TEXT || type == SQLITE_BLOB ? (size_t)sqlite3_column_bytes(statement, index) : 0;
}

/* False when it does not fit: then nothing of it is there. */
static bool append_row(struct query_result *result, sqlite3_stmt *statement)
{
	struct buffer *rows = &result->rows;
	size_t start = rows->size;
	buffer_append_string(rows, result->row_count == 0 ? "[" : ",[");
	for (int i = 0; i < (int)result->column_count; i++) {
		/* A value that cannot fit is not even quoted. */
		bool fits = rows->size + least_size(statement, i) <= ROWS_SIZE_MAX;
		if (fits && i > 0)
			buffer_append_char(rows, ',');
		if (fits)
			append_value(rows, statement, i);
		if (!fits || rows->size > ROWS_SIZE_MAX) {
			rows->size = start;
			return false;
		}
	}
	buffer_append_char(rows, ']');
	result->row_count++;
	return true;
}

static void append_columns(struct query_result *result, sqlite3_stmt *statement)
{
	result->column_count = (uint32_t)sqlite3_column_count(statement);
	for (int i = 0; i < (int)result->column_count; i++) {
		const char *name = sqlite3_column_name(statement, i);
		buffer_append(&result->columns, name != NULL ? name : "", name != NULL ? strlen(name) + 1 : 1);
	}
}

/* SQLITE_DONE, also when a limit ended it, or what failed. */
static int collect(sqlite3_stmt *statement, uint32_t row_limit, struct query_result *result)
{
	int code;
	buffer_append_char(&result->rows, '[');
	while ((code = sqlite3_step(statement)) == SQLITE_ROW) {
		if (result->row_count == 0 && result->column_count == 0)
			append_columns(result, statement);
		if (result->row_count == row_limit || !append_row(result, statement)) {
			result->truncated = true;
			code = SQLITE_DONE;
			break;
		}
	}
	buffer_append_char(&result->rows, ']');
	if (code == SQLITE_DONE && result->column_count == 0)
		append_columns(result, statement);
	return code;
}

static int run(struct query_reader *reader, const char *sql, const char *const *parameters, const char *types,
               uint32_t parameter_count, uint32_t row_limit, msec time_limit, struct query_result *ret_result,
               struct error *error)
{
	struct cached spare = {0};
	struct cached *cached;
	struct query_result found = {0};
	reader->count++;
	limit_room(reader);
	int result = find_statement(reader, sql, time_limit, &spare, &cached, error);
	if (result != 0)
		return result;
	sqlite3_stmt *statement = cached->statement;
	result = bind_parameters(statement, parameters, types, parameter_count, error);
	if (result == 0) {
		reader->refused = false;
		int code = collect(statement, row_limit, &found);
		if (code != SQLITE_DONE)
			result = query_failure(reader, code, time_limit, error);
	}
	statement_end(statement); /* and with it the read transaction: nothing holds the WAL open */
	sqlite3_finalize(spare.statement);
	if (result != 0) {
		query_result_finish(&found);
		return result;
	}
	*ret_result = found;
	return 0;
}

int query_run(struct query_reader *reader, const char *sql, const char *const *parameters, uint32_t parameter_count,
              uint32_t row_limit, msec time_limit, struct query_result *ret_result, struct error *error)
{
	return query_run_typed(reader, sql, parameters, "", parameter_count, row_limit, time_limit, ret_result, error);
}

int query_run_typed(struct query_reader *reader, const char *sql, const char *const *parameters, const char *types,
                    uint32_t parameter_count, uint32_t row_limit, msec time_limit, struct query_result *ret_result,
                    struct error *error)
{
	if (row_limit == 0)
		row_limit = QUERY_ROWS_DEFAULT;
	if (time_limit <= 0)
		time_limit = QUERY_TIME_DEFAULT;
	reader->deadline_ms = monotonic_ms() + time_limit;
	int result = run(reader, sql, parameters, types, parameter_count, row_limit, time_limit, ret_result, error);
	if (result != ERR_INVALID || strcmp(error->text, FUNCTIONS_PATTERN_ERROR) != 0)
		return result;
	/* Start over with the slower LIKE and GLOB. Replacing them cannot be undone, hence another connection. */
	struct query_reader *other;
	result = query_reader_open_for(sqlite3_db_filename(reader->database, "main"), &reader->viewer, &other, error);
	if (result != 0)
		return result;
	query_reader_heed(other, reader->unwanted, reader->context);
	other->deadline_ms = reader->deadline_ms;
	int code = functions_replace_patterns(other->database, &other->functions);
	result = code != SQLITE_OK ? query_failure(other, code, time_limit, error)
	                           : run(other, sql, parameters, types, parameter_count, row_limit, time_limit, ret_result, error);
	query_reader_close(other);
	return result;
}

void query_result_finish(struct query_result *result)
{
	buffer_finish(&result->columns);
	buffer_finish(&result->rows);
	*result = (struct query_result){0};
}
