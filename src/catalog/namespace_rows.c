/* Finds and deletes the rows of a namespace; see tables/namespace_deletion.h.
 *
 * The rule for each table of table_list.h follows from its link in namespace_list.h, unless it is listed below. A table
 * that has no rule fails a test. The statements are rare, so they are made when they are needed. Each one visits a bounded
 * number of rows in the order of a key, so that all servers delete the same ones. */
#include "catalog/tables/namespace_deletion.h"

#include "base/memory.h"
#include "catalog/namespace_list.h"
#include "catalog/statement.h"
#include "catalog/table_list.h"
#include "catalog/tables/jobs/uploads.h"
#include "catalog/tables/pending.h"
#include "catalog/tables/unit_positions.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>

constexpr int ROWS_AT_ONCE = 1024;
constexpr int VISITS_PER_ROW = 4; /* Looking at this many rows costs about as much as deleting one. */
constexpr int UNITS_AT_ONCE = 16;

struct table {
	const char *name, *text;
};

/* clang-format off */
#define WITH_KEY(name, key, ...) {name, key},
#define WITH_LINK(name, link, ...) {name, link},
#define NOTHING(...)
static const struct table keys[] = {CATALOG_TABLES(WITH_KEY, NOTHING)};
static const struct table links[] = {NAMESPACE_TABLES(WITH_LINK)};

/* A namespace has no rows in these tables. A quota is the administrator's rule about a name, so it stays. */
static const char tables_of_cluster[] = " meta setting image session ended_login stored_file node node_restart"
	" network_tunnel personal_input partition quota account namespace_deletion ";
/* The sweep leaves these to the other functions of this file, and to the end of the deletion. */
static const char tables_deleted_apart[] = " pi_instance job process unit file private_file namespace token ";

/* The link of these tables is missing, or also admits rows of others. */
static const struct table own_links[] = {
	{"audit", "{name t.object}"},
	{"file_upload", "({name t.owner} OR t.owner GLOB 'token *@' || ?1)"},
	{"link_revocation", "({name substr(t.target, instr(t.target, ' ') + 1)} OR t.target GLOB 'issuer *@' || ?1"
	                    " OR t.target GLOB 'issuer job:' || ?1 || '~*' OR t.revoker_prefix = ?1 || '~')"},
	{"network_address", "{name t.job}"},
	{"problem_record", "({name t.subject} OR t.subject GLOB 'all-jobs/' || ?1 || '~*')"},
	{"unpublished_event", "{name t.process}"},
};

#define INDEXED(column) "instr(" column ", '~') AND substr(" column ", 1, instr(" column ", '~')) = ?1 || '~'"
#define OWN_INSTANCES "pi_instance INDEXED BY pi_instance_namespace WHERE " INDEXED("process")
#define OWN_JOBS "job INDEXED BY job_namespace WHERE " INDEXED("name")
#define FIRST_JOBS "(SELECT id FROM " OWN_JOBS " ORDER BY id LIMIT 256)"
#define UNIT_IS_OWN "(files ->> '$[0].prefix' IS ?1 || '~'" \
	" OR files ->> '$[0].path' IS '<released>' AND files ->> '$[0].text' GLOB 'job ' || ?1 || '~*')"

static const struct table counted[] = {
	{"jobs", OWN_JOBS},
	{"instances", OWN_INSTANCES},
	{"definitions", "process WHERE version = 1 AND " HAS_PREFIX("name")},
	{"builds", "build WHERE state <> 'released' AND " HAS_PREFIX("job")},
	{"projects", "project WHERE " HAS_PREFIX("name")},
	{"volumes", "volume WHERE " HAS_PREFIX("job") " OR job = 'all-jobs' AND " HAS_PREFIX("name")},
	{"secrets", "secret WHERE " HAS_PREFIX("name")},
	{"tokens", "token WHERE namespace = ?1"},
	{"events", "event WHERE " HAS_PREFIX("name")},
};
/* clang-format on */

constexpr size_t TABLE_COUNT = sizeof keys / sizeof *keys;

/* --- rules --- */

static const char *find_text(const struct table *tables, size_t count, const char *name)
{
	for (size_t i = 0; i < count; i++) {
		if (strcmp(tables[i].name, name) == 0)
			return tables[i].text;
	}
	return nullptr;
}

static bool is_listed(const char *list, const char *name)
{
	const char *found = list;
	while ((found = strstr(found + 1, name)) != nullptr && (found[-1] != ' ' || found[strlen(name)] != ' '))
		;
	return found != nullptr;
}

enum rule { RULE_MISSING, RULE_NOT_SWEPT, RULE_WITH_JOB, RULE_SWEPT };

/* A link that depends on the caller, or that has alternatives, may be true for the rows of other namespaces. */
static enum rule rule_of(const char *table, const char **ret_link)
{
	if ((*ret_link = find_text(own_links, sizeof own_links / sizeof *own_links, table)) != nullptr)
		return RULE_SWEPT;
	if (is_listed(tables_of_cluster, table) || is_listed(tables_deleted_apart, table))
		return RULE_NOT_SWEPT;
	const char *link = *ret_link = find_text(links, sizeof links / sizeof *links, table);
	if (link == nullptr || strchr(link, '{') == nullptr || strstr(link, " OR ") != nullptr ||
	    strstr(link, "calling_") != nullptr)
		return RULE_MISSING;
	return strcmp(link, OF_INSTANCE) == 0 ? RULE_NOT_SWEPT : strcmp(link, OF_JOB) == 0 ? RULE_WITH_JOB : RULE_SWEPT;
}

const char *catalog_table_without_deletion_rule(void)
{
	const char *link;
	for (size_t i = 0; i < TABLE_COUNT; i++) {
		if (rule_of(keys[i].name, &link) == RULE_MISSING)
			return keys[i].name;
	}
	return nullptr;
}

/* Replaces each {KIND COLUMN} with a test for the prefix. The caller frees the result. */
static char *condition_of(const char *link)
{
	struct buffer out = BUFFER_EMPTY;
	for (const char *open; (open = strchr(link, '{')) != nullptr; link = strchr(open, '}') + 1) {
		const char *column = strchr(open, ' ') + 1;
		int size = (int)strcspn(column, "}");
		buffer_format(&out, "%.*s" HAS_PREFIX("%.*s"), (int)(open - link), link, size, column, size, column);
	}
	char *condition = mem_format("%s%s", buffer_string(&out), link);
	buffer_finish(&out);
	return condition;
}

/* --- statements --- */

/* The parameter ?1 is the name. The caller finalizes the statement, also after an error. */
[[gnu::format(printf, 4, 0)]]
static int prepare_list(struct catalog *catalog, struct slice name, sqlite3_stmt **ret_statement, const char *format,
                        va_list arguments)
{
	*ret_statement = nullptr;
	int result = catalog->lent ? catalog_commit_wait(catalog) : catalog->failed;
	if (result != 0 || (result = pending_write_all(catalog)) != 0)
		return result;
	char *sql = sqlite3_vmprintf(format, arguments);
	int code = sqlite3_prepare_v2(catalog->database, sql, -1, ret_statement, nullptr);
	sqlite3_free(sql);
	if (code != SQLITE_OK)
		return catalog_failure(catalog, code, "prepare a statement for");
	if (sqlite3_bind_parameter_count(*ret_statement) > 0)
		bind_name(*ret_statement, 1, name);
	return catalog->begin_deferred && !sqlite3_stmt_readonly(*ret_statement) ? catalog_resume(catalog) : 0;
}

[[gnu::format(printf, 4, 5)]]
static int prepare(struct catalog *catalog, struct slice name, sqlite3_stmt **ret_statement, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	int result = prepare_list(catalog, name, ret_statement, format, arguments);
	va_end(arguments);
	return result;
}

/* Returns the number of rows that a statement has changed, or the first column of a query, or an ERR_. */
[[gnu::format(printf, 3, 4)]]
static int64_t run(struct catalog *catalog, struct slice name, const char *format, ...)
{
	sqlite3_stmt *statement;
	va_list arguments;
	va_start(arguments, format);
	int64_t result = prepare_list(catalog, name, &statement, format, arguments);
	va_end(arguments);
	if (result == 0 && !sqlite3_stmt_readonly(statement))
		result = (result = statement_run(catalog, statement)) == 0 ? sqlite3_changes(catalog->database)
		                                                           : result;
	else if (result == 0 && (result = statement_row(catalog, statement)) == 1)
		result = (int64_t)column_number(statement, 0);
	sqlite3_finalize(statement);
	return result;
}

/* --- reading --- */

static int count_key(void *count, const struct catalog_key *)
{
	return ++*(int *)count == NAMESPACE_COUNTED_MAX;
}

int catalog_namespace_count(struct catalog *catalog, struct slice name, struct json_writer *json)
{
	int key_count = 0;
	char *prefix = mem_format("%.*s~", SLICE_ARGS(name));
	int64_t result = catalog_keys(catalog, slice_of(prefix), SLICE(""), count_key, &key_count);
	mem_free(prefix);
	for (size_t i = 0; i < sizeof counted / sizeof *counted && result >= 0; i++) {
		result = run(catalog, name, "SELECT count(*) FROM (SELECT 1 FROM %s LIMIT %d)", counted[i].text,
		             NAMESPACE_COUNTED_MAX);
		json_write_int(json, counted[i].name, result);
	}
	json_write_int(json, "keys", key_count);
	return result < 0 ? (int)result : 0;
}

int catalog_namespace_has_definitions(struct catalog *catalog, struct slice name)
{
	return (int)run(catalog, name, "SELECT 1 FROM process WHERE " HAS_PREFIX("name"));
}

int catalog_namespace_ids(struct catalog *catalog, struct slice name, enum namespace_ids kind, int count,
                          uint64_t *ret_ids)
{
	static const char *const sources[] = {
		[IDS_OF_OPEN_INSTANCES] = OPEN_WHERE_GROUP " >= ?1 || '~' AND " INSTANCE_GROUP " < ?1 || char(127)"
							   " ORDER BY " INSTANCE_GROUP ", id",
		[IDS_OF_INSTANCES] = " FROM " OWN_INSTANCES " ORDER BY id",
		[IDS_OF_LEASES] = " FROM lease WHERE " HAS_PREFIX("owner") " ORDER BY id",
	};
	sqlite3_stmt *statement;
	int found = 0;
	int result = prepare(catalog, name, &statement, "SELECT id%s LIMIT %d", sources[kind], count);
	while (result >= 0 && (result = statement_row(catalog, statement)) == 1)
		ret_ids[found++] = column_number(statement, 0);
	sqlite3_finalize(statement);
	return result < 0 ? result : found;
}

/* --- deleting --- */

int catalog_namespace_clear(struct catalog *catalog, struct slice name, const char *table)
{
	const char *link;
	[[maybe_unused]] enum rule rule = rule_of(table, &link);
	assert(rule == RULE_SWEPT);
	char *condition = condition_of(link);
	int64_t result = run(catalog, name, "DELETE FROM %s AS t WHERE %s", table, condition);
	mem_free(condition);
	return result < 0 ? (int)result : 0;
}

int catalog_namespace_delete_jobs(struct catalog *catalog, struct slice name)
{
	int64_t result = run(catalog, name, "SELECT 1 FROM " OWN_JOBS);
	int budget = ROWS_AT_ONCE;
	const char *link;
	if (result <= 0)
		return (int)result;
	for (const struct table *table = keys; table < keys + TABLE_COUNT && result >= 0 && budget > 0; table++) {
		if (rule_of(table->name, &link) != RULE_WITH_JOB)
			continue;
		/* The tasks of a large job are thus read from an index, in order. */
		const char *order = strcmp(table->name, "allocation") == 0 ? "job, task, id" : table->text;
		result = run(catalog, name,
		             "DELETE FROM %s WHERE (%s) IN (SELECT %s FROM %s WHERE job IN " FIRST_JOBS
		             " ORDER BY %s LIMIT %d)",
		             table->name, table->text, table->text, table->name, order, budget);
		budget -= (int)result;
	}
	if (result >= 0 && budget > 0)
		result = run(catalog, name, "DELETE FROM job WHERE id IN " FIRST_JOBS);
	return result < 0 ? (int)result : 1;
}

#define POSITION "(SELECT position FROM namespace_deletion WHERE name = ?1)"

/* Watches need the numbers of changes to be consecutive. So a change only loses its content, and is skipped. */
static int64_t delete_some(struct catalog *catalog, struct slice name, const struct table *table, const char *range,
                           const char *link)
{
	bool is_change = strcmp(table->name, "kv_change") == 0;
	char *condition = condition_of(link);
	int64_t result = run(catalog, name,
	                     "%s%s WHERE (%s) IN (SELECT %s FROM %s AS t WHERE %s AND %s ORDER BY %s LIMIT %d)",
	                     is_change ? "UPDATE kv_change SET key = '', value = NULL, lease = NULL" : "DELETE FROM ",
	                     is_change ? "" : table->name, table->text, table->text, table->name, range, condition,
	                     table->text, ROWS_AT_ONCE);
	mem_free(condition);
	return result;
}

/* Sweeps the next rows of a table whose key does not begin with the name. Returns 1 at the end of the table. */
static int sweep_next_rows(struct catalog *catalog, struct slice name, const struct table *table, const char *column,
                           const char *link, int *budget)
{
	constexpr int visits = ROWS_AT_ONCE * VISITS_PER_ROW;
	int64_t has_begun = run(catalog, name, "SELECT " POSITION " IS NOT NULL");
	char *from = has_begun == 1 ? mem_format("%s > " POSITION, column) : mem_string("1");
	char *next = mem_format("(SELECT %s AS k FROM %s WHERE %s ORDER BY 1 LIMIT %d)", column, table->name, from,
	                        visits);
	char *range = mem_format("%s AND %s <= (SELECT max(k) FROM %s)", from, column, next);
	int64_t seen = has_begun < 0 ? has_begun : run(catalog, name, "SELECT count(*) FROM %s", next);
	int64_t result = seen <= 0 ? seen : delete_some(catalog, name, table, range, link);
	*budget -= (int)(seen / VISITS_PER_ROW + result);
	bool has_ended = seen < visits && result < ROWS_AT_ONCE;
	/* A deletion brings further rows into the range, so only a range without one may be passed. */
	if (result == 0 && !has_ended)
		result = run(catalog, name,
		             "UPDATE namespace_deletion SET position = (SELECT max(k) FROM %s) WHERE name = ?1", next);
	mem_free(range);
	mem_free(next);
	mem_free(from);
	return result < 0 ? (int)result : has_ended;
}

/* Returns 1 at the end of the table. */
static int sweep_table(struct catalog *catalog, struct slice name, const struct table *table, const char *link,
                       int *budget)
{
	char *column = mem_format("%.*s", (int)strcspn(table->text, ","), table->text);
	char *ending = mem_format(" t.%s}", column);
	int result;
	if (link[0] == '{' && strcmp(strchr(link, ' '), ending) == 0) {
		result = (int)delete_some(catalog, name, table, "1", link);
		*budget -= result;
		result = result < 0 ? result : result < ROWS_AT_ONCE;
	} else {
		result = sweep_next_rows(catalog, name, table, column, link, budget);
	}
	mem_free(ending);
	mem_free(column);
	return result;
}

/* Each server has its own rows in these tables, so they cannot count towards the work of a command. They are few. */
static int clear_unhashed_tables(struct catalog *catalog, struct slice name)
{
	int result = 0;
	for (const struct table *table = links; table < links + sizeof links / sizeof *links && result == 0; table++) {
		if (table->text[0] != '{' || find_text(keys, TABLE_COUNT, table->name) != nullptr)
			continue;
		result = (int)run(catalog, name, "SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = '%s'",
		                  table->name);
		result = result == 1 ? catalog_namespace_clear(catalog, name, table->name) : result;
	}
	return result;
}

/* A table is listed after those that it refers to, so the sweep goes backwards. */
int catalog_namespace_sweep(struct catalog *catalog, struct slice name)
{
	int budget = ROWS_AT_ONCE;
	int result = keys_store(catalog);
	int64_t done = result != 0 ? result
	                           : run(catalog, name, "SELECT tables_done FROM namespace_deletion WHERE name = ?1");
	for (; done >= 0 && (size_t)done < TABLE_COUNT; done++) {
		const struct table *table = &keys[TABLE_COUNT - 1 - (size_t)done];
		const char *link;
		if (rule_of(table->name, &link) != RULE_SWEPT)
			continue;
		result = budget > 0 ? sweep_table(catalog, name, table, link, &budget) : 0;
		if (result == 1)
			result = (int)run(catalog, name,
			                  "UPDATE namespace_deletion SET tables_done = %" PRId64
			                  ", position = NULL WHERE name = ?1",
			                  done + 1);
		if (result != 1)
			return result < 0 ? result : 1;
	}
	return done < 0 ? (int)done : clear_unhashed_tables(catalog, name);
}

int catalog_unit_next_position(struct catalog *catalog, uint64_t *ret_position)
{
	int64_t count = run(catalog, SLICE(""), "SELECT count(*) FROM unit");
	return count < 0 ? (int)count : catalog_unit_position(catalog, (uint64_t)count + 1, ret_position);
}

/* The highest rank is recorded first, so that the lower ones stay valid. */
static int note_deleted_units(struct catalog *catalog, struct slice name, const char *processes)
{
	sqlite3_stmt *statement;
	int result = prepare(catalog, name, &statement,
	                     "SELECT rank FROM (SELECT id, row_number() OVER (ORDER BY id) AS rank FROM unit)"
	                     " WHERE id IN (SELECT unit FROM %s) ORDER BY 1 DESC",
	                     processes);
	while (result == 0 && (result = statement_row(catalog, statement)) == 1)
		result = catalog_unit_note_deleted(catalog, column_number(statement, 0));
	sqlite3_finalize(statement);
	return result;
}

/* A unit may need earlier ones, and a restart must be able to register those that are left. So the newest go first. */
int catalog_namespace_delete_units(struct catalog *catalog, struct slice name, msec now)
{
	int64_t first = run(catalog, name,
	                    "SELECT min(unit) FROM (SELECT DISTINCT unit FROM process WHERE " HAS_PREFIX(
				    "name") " ORDER BY 1 DESC LIMIT %d)",
	                    UNITS_AT_ONCE);
	if (first <= 0)
		return (int)first;
	char *rows = mem_format("process WHERE " HAS_PREFIX("name") " AND unit >= %" PRId64, first);
	char *hashes = mem_format(HASHES_OF_UNITS " (SELECT unit FROM %s) EXCEPT " HASHES_OF_UNITS " (" UNRELEASED_UNITS
	                                          " EXCEPT SELECT unit FROM %s)",
	                          rows, rows);
	int64_t result = run(catalog, name,
	                     "SELECT 1 FROM unit WHERE id IN (SELECT unit FROM %s) AND attachments <> '[]'", rows);
	bool has_files = result == 1;
	if (has_files)
		result = run(catalog, name, "DELETE FROM file WHERE hash IN (%s)", hashes);
	if (has_files && result >= 0)
		result = run(catalog, name, "UPDATE private_file SET released_ms = %" PRId64 " WHERE hash IN (%s)",
		             (int64_t)now, hashes);
	if (has_files && result >= 0)
		result = STATEMENT_RUN(
			catalog, STATEMENT_PRIVATE_FILES_EXPIRE,
			sql_number(now > STORED_FILE_PRIVATE_MS ? (uint64_t)(now - STORED_FILE_PRIVATE_MS) : 0));
	if (result >= 0)
		result = note_deleted_units(catalog, name, rows);
	if (result >= 0)
		result = run(catalog, name, "DELETE FROM unit WHERE id IN (SELECT unit FROM %s)", rows);
	if (result >= 0)
		result = run(catalog, name, "DELETE FROM %s", rows);
	mem_free(hashes);
	mem_free(rows);
	return result < 0 ? (int)result : catalog_namespace_has_definitions(catalog, name);
}

/* An agent has no table of processes, so the namespace of a unit comes from its source. */
int catalog_agent_delete_units(struct catalog *catalog, struct slice name, uint64_t next_unit,
                               int (*each)(void *context, const struct catalog_unit *unit), void *context)
{
	sqlite3_stmt *statement = nullptr;
	char *old = mem_format("id < %" PRIu64 " AND " UNIT_IS_OWN, next_unit);
	int64_t deleted = run(catalog, name,
	                      "DELETE FROM file WHERE hash IN (" HASHES_OF_UNITS " (SELECT id FROM unit WHERE %s)"
	                      " EXCEPT " HASHES_OF_UNITS " (SELECT id FROM unit WHERE NOT (%s)))",
	                      old, old);
	if (deleted >= 0)
		deleted = run(catalog, name, "DELETE FROM unit WHERE %s", old);
	mem_free(old);
	int result = deleted < 0 ? (int)deleted
	                         : prepare(catalog, name, &statement,
	                                   "SELECT id, files, attachments, by_admin FROM unit WHERE " UNIT_IS_OWN
	                                   " ORDER BY id");
	while (result == 0 && (result = statement_row(catalog, statement)) == 1)
		result = each(context, &(struct catalog_unit){column_number(statement, 0), column_bytes(statement, 1),
		                                              column_bytes(statement, 2),
		                                              (enum registrar)column_number(statement, 3)});
	sqlite3_finalize(statement);
	return result;
}
