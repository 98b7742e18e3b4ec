/* Finds the stored files that a catalog refers to. */
#include "catalog/tables/file_references.h"

#include "base/json.h"
#include "base/memory.h"
#include "catalog/statement.h"

#include <stdlib.h>

#define HASH_DIGITS 64
#define FILE_VALUE_MAX 2048 /* bytes, with the longest name, all of it escaped */
#define BUSY_TIMEOUT_MS 5000

/* A new table is searched unless it is listed here, because missing a reference would lose a file. */
/* clang-format off */
static const char tables_sql[] =
	"SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND "
	"name NOT IN ('kv', 'kv_change', 'file', 'private_file', 'unit', 'process', 'pi_history', 'session', 'allocation', "
	"'definition_reference')";
/* clang-format on */

/* A backup of an earlier release has no builds. */
static const char has_builds_sql[] = "SELECT 1 FROM sqlite_schema WHERE name = 'build'";
static const char build_roots_sql[] = "UNION SELECT job, build FROM build WHERE state <> 'released'";

static const char has_private_files_sql[] = "SELECT 1 FROM sqlite_schema WHERE name = 'private_file'";
static const char private_files_sql[] = "UNION ALL SELECT hash FROM private_file WHERE released_ms IS NULL";

static const char programs_sql[] =
	"SELECT source FROM process WHERE (name, version) IN (SELECT name, version FROM job WHERE finished_ms IS NULL)";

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
	file_reference_found *found;
	void *context;
	bool hides_sizes;
	bool for_backup;
};

static size_t count_hex(const char *at, const char *end)
{
	size_t count = 0;
	while (at + count < end && count <= HASH_DIGITS &&
	       ((at[count] >= '0' && at[count] <= '9') || (at[count] >= 'a' && at[count] <= 'f')))
		count++;
	return count;
}

/* Reads `"size":123,"` backwards from the word sha256. */
static uint64_t size_before(const char *start, const char *word)
{
	static const char key[] = "\"size\":";
	if (word - start < 3 || memcmp(word - 2, ",\"", 2) != 0)
		return FILE_SIZE_UNKNOWN;
	const char *digits = word - 2;
	while (digits > start && digits[-1] >= '0' && digits[-1] <= '9')
		digits--;
	if (digits == word - 2 || (size_t)(digits - start) < sizeof key - 1 ||
	    memcmp(digits - (sizeof key - 1), key, sizeof key - 1) != 0)
		return FILE_SIZE_UNKNOWN;
	return strtoull(digits, NULL, 10);
}

/* Reads `","size":123` after the hash, which is where a JSON library that sorts keys puts it. */
static uint64_t size_after(const char *at, const char *end)
{
	static const char key[] = "\",\"size\":";
	uint64_t size = 0;
	if ((size_t)(end - at) < sizeof key || memcmp(at, key, sizeof key - 1) != 0)
		return FILE_SIZE_UNKNOWN;
	const char *digits = at + sizeof key - 1;
	for (at = digits; at < end && *at >= '0' && *at <= '9'; at++)
		size = size * 10 + (uint64_t)(*at - '0');
	return at > digits ? size : FILE_SIZE_UNKNOWN;
}

/* Whether the object around `word` has the members of a File and no others. `start` need not be JSON. */
static bool is_file_value(const char *start, const char *word, const char *end)
{
	const char *open = word - 1, *close = word - 1;
	for (bool quoted = false; open > start && (*--open != '{' || quoted) && word - open < FILE_VALUE_MAX;)
		quoted ^= *open == '"' && (!quoted || open == start || open[-1] != '\\');
	for (bool quoted = false; close < end - 1 && (*close != '}' || quoted) && close - word < FILE_VALUE_MAX;
	     close++) {
		quoted ^= *close == '"';
		close += *close == '\\' && close < end - 2;
	}
	struct slice object = {open, (size_t)(close + 1 - open)}, key, value;
	struct json_iterator members;
	int count = 0;
	if (*open != '{' || json_check(object, NULL) != 0)
		return false;
	for (json_iterate(&members, object); json_next(&members, &key, &value);)
		count += !json_key_equal(key, SLICE("mode"));
	return count == 3 && json_member(object, SLICE("name"), &value) && json_kind(value) == JSON_STRING;
}

static void search_value(const struct search *search, const char *start, const char *end)
{
	const char *at = start;
	const char *word;
	while ((word = memmem(at, (size_t)(end - at), "sha256", 6)) != NULL) {
		for (at = word + 6; at < end && *at != '\0' && strchr("\"\\: \t\r\n", *at) != NULL;)
			at++;
		if (count_hex(at, end) != HASH_DIGITS)
			continue;
		uint64_t size = size_before(start, word);
		if (size == FILE_SIZE_UNKNOWN)
			size = size_after(at + HASH_DIGITS, end);
		if (search->for_backup && size != FILE_SIZE_UNKNOWN &&
		    (word == start || !is_file_value(start, word, end)))
			size = FILE_SIZE_UNKNOWN;
		search->found(search->context, (struct slice){at, HASH_DIGITS},
		              search->hides_sizes ? FILE_SIZE_UNKNOWN : size);
	}
}

/* Calls `take` for each row. Returns a code of SQLite's. */
static int each_row(const struct search *search, const char *sql, int (*take)(const struct search *, sqlite3_stmt *))
{
	sqlite3_stmt *statement = NULL;
	int code = sqlite3_prepare_v2(search->database, sql, -1, &statement, NULL);
	while (code == SQLITE_OK && (code = sqlite3_step(statement)) == SQLITE_ROW)
		code = take(search, statement);
	sqlite3_finalize(statement);
	return code == SQLITE_DONE ? SQLITE_OK : code;
}

static int take_row(const struct search *search, sqlite3_stmt *row)
{
	for (int i = 0; i < sqlite3_column_count(row); i++) {
		int type = sqlite3_column_type(row, i);
		const char *value = type == SQLITE_TEXT || type == SQLITE_BLOB ? sqlite3_column_blob(row, i) : NULL;
		if (value != NULL)
			search_value(search, value, value + sqlite3_column_bytes(row, i));
	}
	return SQLITE_OK;
}

static int take_table(const struct search *search, sqlite3_stmt *row)
{
	char *sql = sqlite3_mprintf("SELECT * FROM \"%w\"", sqlite3_column_text(row, 0));
	int code = sql != NULL ? each_row(search, sql, take_row) : SQLITE_NOMEM;
	sqlite3_free(sql);
	return code;
}

/* The hash of an attachment whose content is in the store is "SHA256:SIZE". */
static int take_attachment(const struct search *search, sqlite3_stmt *row)
{
	const char *text = (const char *)sqlite3_column_text(row, 0);
	if (count_hex(text, text + strlen(text)) == HASH_DIGITS && text[HASH_DIGITS] == ':')
		search->found(search->context, (struct slice){text, HASH_DIGITS},
		              strtoull(text + HASH_DIGITS + 1, NULL, 10));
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

int catalog_file_references(const char *path, bool for_backup, file_reference_found *found, void *context,
                            struct error *error)
{
	struct search search = {.found = found, .context = context, .for_backup = for_backup};
	int result = sqlite_open_file(path, SQLITE_OPEN_READONLY, NULL, &search.database, error);
	if (result != 0)
		return result;
	sqlite3_busy_timeout(search.database, BUSY_TIMEOUT_MS);
	int code = sqlite3_exec(search.database, "PRAGMA cache_size = -256; BEGIN", NULL, NULL, NULL);
	if (code == SQLITE_OK)
		code = search_attachments(&search);
	if (code == SQLITE_OK)
		code = each_row(&search, tables_sql, take_table);
	if (code ==
	    SQLITE_OK) /* The hash in the source of a job is that of its program, which only active jobs keep. */
		code = each_row(&search, "SELECT * FROM process WHERE kind <> 'job'", take_row);
	search.hides_sizes = for_backup;
	if (code == SQLITE_OK)
		code = each_row(&search, "SELECT value FROM kv", take_row);
	if (code == SQLITE_OK && for_backup)
		code = each_row(&search, programs_sql, take_row);
	if (code != SQLITE_OK)
		result = sqlite_read_failure(search.database, code, error, "read", path);
	sqlite3_close(search.database);
	return result;
}
