/* Finds the stored files that a catalog refers to. */
#include "catalog/tables/file_references.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/schema14/call_values.h"
#include "catalog/statement.h"
#include "catalog/tables/partial_indexes.h"
#include "catalog/tables/searched_rows.h"

#include <stdlib.h>

#define BUSY_TIMEOUT_MS 5000
#define LARGE_VALUE "\"$encoded\":" /* precedes the file to which an SDK has moved a value */

/* A new table is searched unless it is listed here, because missing a reference would lose a file. The third column
 * lists the columns to search. It leaves out those in which a strict table can store only integers. */
/* clang-format off */
static const char tables_sql[] =
	"SELECT name, EXISTS (SELECT 1 FROM pragma_table_info(s.name) WHERE name = 'instance'),"
	" (SELECT group_concat(printf('\"%w\"', name)) FROM pragma_table_xinfo(s.name)"
	"  WHERE type <> 'INTEGER' OR s.sql NOT GLOB '*) STRICT*'), s.sql NOT LIKE '%WITHOUT%ROWID%',"
	" (SELECT schema_version FROM pragma_schema_version), (SELECT value FROM meta WHERE key = 'applied_index')"
	" FROM sqlite_schema AS s"
	" WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT IN ('kv_change', 'file', 'private_file', 'unit',"
	" 'pi_history', 'session', 'allocation', 'definition_reference', 'stored_file', 'file_owner',"
	" 'pi_call_value', 'pi_usage', 'step_result', 'incomplete_task', 'remembered_key') ORDER BY name";
enum { TABLE_NAME, TABLE_HAS_INSTANCE, TABLE_COLUMNS, TABLE_HAS_ROWID, TABLE_SCHEMA_VERSION, TABLE_APPLIED_INDEX };

/* The hash in the source of a job is that of its program, which an active job keeps. */
#define KEPT_DEFINITIONS "WHERE kind <> 'job'" \
	" OR (name, version) IN (SELECT name, version FROM job WHERE finished_ms IS NULL)"

/* After its rowid, the first columns of a searched row say whose it is. */
enum { ROW_ID, ROW_INSTANCE, ROW_OWNER, ROW_INTERMEDIATE, ROW_REST };
#define OF_CALL "instance, process, kind NOT IN ('signal', 'restart')"
static const struct searched_table {
	const char *name, *first_columns, *condition;
	const char *columns, *shown_name; /* These are optional. */
} special_tables[] = {
	{.name = "kv", .first_columns = "NULL, key, 0", .condition = "", .columns = "value"},
	{.name = "pi_instance", .first_columns = "id, process, 0", .condition = ""},
	{.name = "pi_call", .first_columns = OF_CALL, .condition = ""}, /* Only older backups have this table. */
	{"pi_call_row", OF_CALL, "", "process, " CALL_ROW_ARGS ", " CALL_ROW_RESULT ", error", "pi_call"},
	{.name = "pi_checkpoint", .first_columns = "instance, NULL, 1", .condition = ""},
	{.name = "job", .first_columns = "instance, name, ref IS NOT NULL AND finished_ms IS NOT NULL", .condition = ""},
	{.name = "process", .first_columns = "NULL, name, 0", .condition = KEPT_DEFINITIONS},
	{.name = "instance_label", .first_columns = "instance, NULL, 0", .condition = "WHERE " SQL_LABEL_HAS_ROOM_FOR_HASH},
};

/* A job that awaits a retry keeps its program too, if its definition has a reference that says so. The jobs of early
 * releases have no started_by. 11 is FEATURE_PEOPLE. */
static const char has_retry_programs_sql[] =
	"SELECT 1 FROM meta WHERE key = 'machine_version' AND CAST(value AS INTEGER) >= 11";
static const char definitions_with_retries_sql[] = KEPT_DEFINITIONS
	" OR (name, version) IN (SELECT name, version FROM job JOIN definition_reference AS r USING (name, version)"
	"  WHERE r.kind = 'retry_program' AND completed < count AND started_by IS NOT NULL AND retried_by IS NULL)";

/* A backup of an earlier release has neither of the two tables. */
static const char has_stored_files_sql[] = "SELECT 1 FROM sqlite_schema WHERE name = 'stored_file'";
static const char stored_files_sql[] = "SELECT " ROW_NAMES(STORED_FILE_COLUMNS) " FROM stored_file";
static const char ended_releases_sql[] =
	"SELECT instance FROM file_release WHERE instance NOT IN (SELECT id FROM pi_instance)"
	" AND instance NOT IN (SELECT instance FROM job WHERE instance IS NOT NULL)";
/* clang-format on */

/* A backup of an earlier release has no builds. */
static const char has_builds_sql[] = "SELECT 1 FROM sqlite_schema WHERE name = 'build'";
static const char build_roots_sql[] = "UNION SELECT job, build FROM build WHERE state <> 'released'";

static const char has_private_files_sql[] = "SELECT 1 FROM sqlite_schema WHERE name = 'private_file'";
static const char private_files_sql[] = "UNION ALL SELECT hash FROM private_file WHERE released_ms IS NULL";

/* 7 is FEATURE_REFERENCES. */
static const char has_references_sql[] =
	"SELECT 1 FROM meta WHERE key = 'machine_version' AND CAST(value AS INTEGER) >= 7";

/* The archive of an image, with its parts, is kept only for the definitions that can still run: the newest versions, those of active
 * jobs and their revert targets, builds, those of open calls and of instances that can continue, and whatever these are bound to. */
/* clang-format off */
#define NEEDED_ATTACHMENTS(needed, names_archive) \
	"WITH RECURSIVE root(name, version) AS (" \
	"  SELECT name, max(version) FROM process GROUP BY name" \
	"  %s" \
	"  UNION SELECT process, version FROM pi_instance WHERE finished_ms IS NULL OR state IN ('failed', 'stuck')" \
	"  UNION SELECT process, version FROM pi_call WHERE returned_ms IS NULL AND kind = 'process'" \
	"  UNION SELECT name, version FROM job WHERE finished_ms IS NULL" \
	"  UNION SELECT j.name, r.previous_version FROM job AS j JOIN rollout AS r ON r.job = j.id" \
	"   WHERE j.finished_ms IS NULL" \
	"  UNION SELECT j.name, a.version FROM allocation AS a JOIN job AS j ON j.id = a.job WHERE a.finished_ms IS NULL)," \
	" attached(unit, path, hash) AS (SELECT u.id, json_extract(a.value, '$.path'), json_extract(a.value, '$.hash')" \
	"  FROM unit AS u, json_each(u.attachments) AS a)," needed \
	" SELECT hash FROM attached AS a WHERE hash GLOB '*:*' AND hash IN (SELECT hash FROM file %s) AND" \
	" (NOT (path GLOB 'oci-archive:*' OR path GLOB 'docker-archive:*') OR " names_archive ")"
#define ARCHIVE_OF_PART "substr(a.path, 1, instr(a.path || '//', '//') - 1)"

static const char has_archives_sql[] = "SELECT 1 FROM definition_reference WHERE kind = 'file' LIMIT 1";
static const char needed_attachments_sql[] = NEEDED_ATTACHMENTS(
	" needed(name, version) AS (SELECT name, version FROM root UNION SELECT target, target_version"
	"  FROM needed JOIN definition_reference USING (name, version) WHERE kind = 'definition'),"
	" archive AS MATERIALIZED (SELECT unit, path FROM attached WHERE (unit, hash) IN (SELECT unit, target FROM needed"
	"  JOIN process USING (name, version) JOIN definition_reference AS r USING (name, version) WHERE r.kind = 'file'))",
	"(a.unit, " ARCHIVE_OF_PART ") IN archive");

/* For a catalog without references. A definition that mentions a name is taken to be bound to the version that was then the
 * newest, and to any that follows an `@`. */
static const char old_has_archives_sql[] = "SELECT 1 FROM unit WHERE instr(attachments, '-archive:') LIMIT 1";
static const char old_needed_attachments_sql[] = NEEDED_ATTACHMENTS(
	" name(name) AS MATERIALIZED (SELECT DISTINCT name FROM process),"
	" needed(name, version, unit, source) AS ("
	"  SELECT name, version, unit, source FROM root JOIN process USING (name, version)"
	"  UNION SELECT p.name, p.version, p.unit, p.source FROM needed AS n"
	"   CROSS JOIN name AS m ON instr(n.source, m.name) CROSS JOIN process AS p ON p.name = m.name"
	"   WHERE p.unit <= n.unit AND (instr(n.source, '@' || p.version) OR NOT EXISTS"
	"    (SELECT 1 FROM process AS q WHERE q.name = p.name AND q.version = p.version + 1 AND q.unit <= n.unit)))",
	"EXISTS (SELECT 1 FROM needed AS n WHERE n.unit = a.unit AND (instr(n.source, " ARCHIVE_OF_PART ") OR instr(n.source, '\\')))");
/* clang-format on */

struct search {
	sqlite3 *database;
	const struct file_search *request;
	sqlite3_stmt *read_stored, *is_released; /* NULL in the catalog of an earlier release */
	bool has_retry_programs;
	const char *table;
	struct row_ranges *found; /* the rows of that table that have a mention */
};

static bool is_large_value(struct slice text, struct slice object)
{
	if (object.size == 0)
		return false;
	struct slice before = json_trim((struct slice){text.data, (size_t)(object.data - text.data)});
	size_t size = strlen(LARGE_VALUE);
	return before.size >= size && memcmp(before.data + before.size - size, LARGE_VALUE, size) == 0;
}

/* What stored_file says takes precedence over what the text says. */
static int report(const struct search *search, struct file_reference *reference)
{
	sqlite3_stmt *statement = search->read_stored;
	if (statement != NULL)
		bind_name(statement, 1, stored_file_prefix(reference->hash));
	if (statement != NULL && sqlite3_step(statement) == SQLITE_ROW) {
		ROW_READ(struct stored_file, STORED_FILE_COLUMNS);
		reference->recorded = reference->required = !slice_is(row.state, STORED_FORGOTTEN);
		reference->size = reference->recorded ? row.size : FILE_SIZE_UNKNOWN;
	}
	int code = sqlite3_reset(statement);
	if (code == SQLITE_OK)
		search->request->reference(search->request->context, reference);
	return code;
}

static int report_mention(const struct search *search, sqlite3_stmt *row, struct slice text,
                          const struct file_mention *mention)
{
	struct file_reference reference = {
		.hash = slice_of(mention->hash),
		.size = file_mention_size(text, mention),
		.object = file_mention_object(text, mention),
		.table = search->table,
		.instance = column_number(row, ROW_INSTANCE),
		.owner = column_text(row, ROW_OWNER),
	};
	bool is_large = is_large_value(text, reference.object);
	reference.intermediate = column_number(row, ROW_INTERMEDIATE) != 0 && !is_large;
	reference.required = is_large && reference.size != FILE_SIZE_UNKNOWN &&
	                     (strcmp(search->table, "pi_instance") == 0 || strcmp(search->table, "pi_call") == 0);
	if (!reference.intermediate || search->is_released == NULL)
		return report(search, &reference);
	bind_number(search->is_released, 1, reference.instance);
	bool released = sqlite3_step(search->is_released) == SQLITE_ROW;
	int code = sqlite3_reset(search->is_released);
	if (released && search->request->released != NULL)
		search->request->released(search->request->context, reference.hash);
	return code != SQLITE_OK || released ? code : report(search, &reference);
}

typedef int row_taker(const struct search *search, sqlite3_stmt *row);

/* Calls `take` for each row. With `ranges`, the statement runs for each of them. Returns a code of SQLite's. */
static int each_row_in(const struct search *search, const char *sql, const struct row_ranges *ranges, row_taker *take)
{
	sqlite3_stmt *statement = NULL;
	int code = sqlite3_prepare_v2(search->database, sql, -1, &statement, NULL);
	for (size_t i = 0; code == SQLITE_OK && i < (ranges != nullptr ? ranges->count : 1); i++) {
		if (ranges != nullptr) {
			sqlite3_bind_int64(statement, 1, ranges->all[i].first);
			sqlite3_bind_int64(statement, 2, ranges->all[i].last);
		}
		while (code == SQLITE_OK && (code = sqlite3_step(statement)) == SQLITE_ROW)
			code = take(search, statement);
		code = code == SQLITE_DONE ? sqlite3_reset(statement) : code;
	}
	sqlite3_finalize(statement);
	return code;
}

static int each_row(const struct search *search, const char *sql, row_taker *take)
{
	return each_row_in(search, sql, nullptr, take);
}

static int take_row(const struct search *search, sqlite3_stmt *row)
{
	int code = SQLITE_OK;
	bool has_mention = false;
	for (int i = ROW_REST, count = sqlite3_column_count(row); i < count; i++) {
		if (sqlite3_column_bytes(row, i) < FILE_HASH_DIGITS)
			continue;
		struct slice text = column_bytes(row, i);
		struct file_mention mention;
		for (mention.end = NULL; code == SQLITE_OK && file_mention_next(text, &mention); has_mention = true)
			code = report_mention(search, row, text, &mention);
	}
	if (has_mention) {
		int64_t id = sqlite3_column_int64(row, ROW_ID);
		row_ranges_add(search->found, (struct row_range){.first = id, .last = id});
	}
	return code;
}

static int take_table(const struct search *search, sqlite3_stmt *row)
{
	struct row_ranges selected = {}, found = {};
	struct search of_table = *search;
	of_table.table = (const char *)sqlite3_column_text(row, TABLE_NAME);
	of_table.found = &found;
	const char *columns = (const char *)sqlite3_column_text(row, TABLE_COLUMNS);
	struct searched_table table = {
		.name = of_table.table,
		.first_columns = column_number(row, TABLE_HAS_INSTANCE) != 0 ? "instance, NULL, 0" : "NULL, NULL, 0",
		.condition = ""};
	if (columns == nullptr)
		return SQLITE_OK;
	for (size_t i = 0; i < sizeof special_tables / sizeof *special_tables; i++)
		table = strcmp(special_tables[i].name, table.name) == 0 ? special_tables[i] : table;
	if (table.shown_name != nullptr)
		of_table.table = table.shown_name;
	if (search->has_retry_programs && strcmp(table.name, "process") == 0)
		table.condition = definitions_with_retries_sql;
	const struct table_state state = {sqlite3_db_filename(search->database, "main"), table.name,
	                                  column_number(row, TABLE_SCHEMA_VERSION),
	                                  column_number(row, TABLE_APPLIED_INDEX)};
	/* A row can begin to meet a condition without being written. */
	bool is_tracked = column_number(row, TABLE_HAS_ROWID) != 0 && table.condition[0] == '\0';
	bool skips = is_tracked && search->request->skips_searched_rows && searched_rows_select(&state, &selected);
	char *sql = sqlite3_mprintf("SELECT %s, %s, %s FROM \"%w\" %s", is_tracked ? "rowid" : "0", table.first_columns,
	                            table.columns != nullptr ? table.columns : columns, table.name,
	                            skips ? "WHERE rowid BETWEEN ?1 AND ?2" : table.condition);
	int code = sql != NULL ? each_row_in(&of_table, sql, skips ? &selected : nullptr, take_row) : SQLITE_NOMEM;
	if (code == SQLITE_OK && is_tracked)
		searched_rows_record(&state, &found);
	sqlite3_free(sql);
	mem_free(selected.all);
	mem_free(found.all);
	return code;
}

/* The hash of an attachment whose content is in the store is "SHA256:SIZE". */
static int take_attachment(const struct search *search, sqlite3_stmt *row)
{
	const char *text = (const char *)sqlite3_column_text(row, 0);
	if (strspn(text, "0123456789abcdef") != FILE_HASH_DIGITS || text[FILE_HASH_DIGITS] != ':')
		return SQLITE_OK;
	return report(search, &(struct file_reference){.hash = {text, FILE_HASH_DIGITS},
	                                               .size = strtoull(text + FILE_HASH_DIGITS + 1, NULL, 10),
	                                               .required = true,
	                                               .table = "unit"});
}

static int take_stored_file(const struct search *search, sqlite3_stmt *statement)
{
	ROW_READ(struct stored_file, STORED_FILE_COLUMNS);
	search->request->stored(search->request->context, &row);
	return SQLITE_OK;
}

static int take_ended_release(const struct search *search, sqlite3_stmt *row)
{
	search->request->ended_release(search->request->context, column_number(row, 0));
	return SQLITE_OK;
}

static int stop_at_row(const struct search *search, sqlite3_stmt *row)
{
	(void)search;
	(void)row;
	return SQLITE_ROW;
}

/* Sets `ret_found` if the query has a row. */
static int probe(const struct search *search, const char *sql, bool *ret_found)
{
	int code = each_row(search, sql, stop_at_row);
	*ret_found = code == SQLITE_ROW;
	return code == SQLITE_ROW ? SQLITE_OK : code;
}

static int search_attachments(const struct search *search)
{
	bool has_references;
	bool has_archives = false;
	bool has_builds = false;
	bool has_private_files = false;
	int code = probe(search, has_references_sql, &has_references);
	if (code == SQLITE_OK)
		code = probe(search, has_references ? has_archives_sql : old_has_archives_sql, &has_archives);
	if (code == SQLITE_OK)
		code = probe(search, has_builds_sql, &has_builds);
	if (code == SQLITE_OK)
		code = probe(search, has_private_files_sql, &has_private_files);
	if (code != SQLITE_OK)
		return code;
	const char *more_files = has_private_files ? private_files_sql : "";
	char *sql = has_archives ? sqlite3_mprintf(has_references ? needed_attachments_sql : old_needed_attachments_sql,
	                                           has_builds ? build_roots_sql : "", more_files)
	                         : sqlite3_mprintf("SELECT hash FROM file WHERE hash GLOB '*:*' %s", more_files);
	code = sql != NULL ? each_row(search, sql, take_attachment) : SQLITE_NOMEM;
	sqlite3_free(sql);
	return code;
}

int file_search_run(sqlite3 *database, const struct file_search *request)
{
	struct search search = {.database = database, .request = request};
	bool has_stored_files;
	int code = probe(&search, has_stored_files_sql, &has_stored_files);
	if (code == SQLITE_OK)
		code = probe(&search, has_retry_programs_sql, &search.has_retry_programs);
	if (code == SQLITE_OK && has_stored_files)
		code = sqlite3_prepare_v2(database, STORED_FILE_READ_SQL, -1, &search.read_stored, NULL);
	if (code == SQLITE_OK && has_stored_files)
		code = sqlite3_prepare_v2(database, FILES_ARE_RELEASED_SQL, -1, &search.is_released, NULL);
	if (code == SQLITE_OK)
		code = search_attachments(&search);
	if (code == SQLITE_OK)
		code = each_row(&search, tables_sql, take_table);
	if (code == SQLITE_OK && has_stored_files && request->stored != NULL)
		code = each_row(&search, stored_files_sql, take_stored_file);
	if (code == SQLITE_OK && has_stored_files && request->ended_release != NULL)
		code = each_row(&search, ended_releases_sql, take_ended_release);
	sqlite3_finalize(search.read_stored);
	sqlite3_finalize(search.is_released);
	return code;
}

int catalog_file_references(const char *path, const struct file_search *request, struct error *error)
{
	sqlite3 *database;
	int result = sqlite_open_file(path, SQLITE_OPEN_READONLY, NULL, &database, error);
	if (result != 0)
		return result;
	sqlite3_busy_timeout(database, BUSY_TIMEOUT_MS);
	int code = sqlite3_exec(database, "PRAGMA cache_size = -256; BEGIN", NULL, NULL, NULL);
	if (code == SQLITE_OK)
		code = file_search_run(database, request);
	if (code != SQLITE_OK)
		result = sqlite_read_failure(database, code, error, "read", path);
	sqlite3_close(database);
	return result;
}
