/* See public_views.h. SQLite looks for an unqualified name in the schema `temp` first, so a view there hides the table of
 * its name. The views are made from the file's own schema, so a table or column that table_list.h does not know is hidden
 * too. */
#include "catalog/public_views.h"

#include "catalog/namespace_views.h"
#include "catalog/statement.h"
#include "catalog/table_list.h"

#include <string.h>

#define SPACES " \t\n\v\f\r"
#define BYTE_ORDER_MARK "\xEF\xBB\xBF" /* SQLite reads it as a space where a token could begin. */
#define STATISTICS "sqlite_stat"
#define CREATE_VIEW "CREATE VIEW "

/* --- statements --- */

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

static const char *after(const char *text, const char *end)
{
	const char *found = strstr(text, end);
	return found != NULL ? found + strlen(end) : text + strlen(text);
}

static const char *skip_spaces_and_comments(const char *at)
{
	for (;;) {
		at += strspn(at, SPACES);
		if (starts_with(at, BYTE_ORDER_MARK))
			at += strlen(BYTE_ORDER_MARK);
		else if (starts_with(at, "--"))
			at = after(at, "\n");
		else if (starts_with(at, "/*"))
			at = after(at + 2, "*/");
		else
			return at;
	}
}

static bool is_in_word(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '$' ||
	       (unsigned char)c >= 0x80;
}

static bool is_quote(char c)
{
	return c != '\0' && strchr("'\"`[", c) != NULL;
}

static bool begins_parameter(char c)
{
	return c != '\0' && strchr("$@:#", c) != NULL;
}

/* Returns the first token from `at` on, which is empty at the end. Quotes and comments must begin and end exactly where
 * they do for SQLite. */
static struct slice next_token(const char *at)
{
	const char *start = skip_spaces_and_comments(at);
	const char *end = *start != '\0' ? start + 1 : start;
	if (*start == '[') {
		end = after(end, "]");
	} else if (is_quote(*start)) {
		const char quote[] = {*start, '\0'};
		end = after(end, quote);
		while (*end == *start)
			end = after(end + 1, quote);
	} else if (is_in_word(*start) || begins_parameter(*start)) {
		while (is_in_word(*end))
			end++;
	}
	return (struct slice){start, (size_t)(end - start)};
}

static struct slice token_after(struct slice token)
{
	return next_token(token.data + token.size);
}

static bool is_word(struct slice token, const char *word)
{
	return token.size == strlen(word) && sqlite3_strnicmp(token.data, word, (int)token.size) == 0;
}

static struct slice unquoted(struct slice token)
{
	return token.size >= 2 && is_quote(token.data[0]) ? (struct slice){token.data + 1, token.size - 2} : token;
}

/* If somebody has run ANALYZE, these tables can have samples of any index, and no view can take their names. */
static bool names_statistics(struct slice name)
{
	return name.size >= strlen(STATISTICS) && is_word((struct slice){name.data, strlen(STATISTICS)}, STATISTICS);
}

int public_views_rewrite(const char *sql, struct buffer *out, struct error *error)
{
	const char *copied = sql;
	for (struct slice token = next_token(sql); token.size != 0; token = token_after(token)) {
		if (is_word(unquoted(token), "main") && is_word(token_after(token), "."))
			return error_set(error, ERR_DENIED,
			                 "permission denied: this token cannot name the schema main; remove \"main.\"");
		if (names_statistics(unquoted(token)))
			return error_set(error, ERR_DENIED,
			                 "permission denied: this token cannot read " STATISTICS " tables");
		/* In Tcl's form of a parameter, $name(…), a quote or a comment would not begin one. */
		if (begins_parameter(token.data[0]) && token.data[token.size] == '(')
			return error_set(error, ERR_INVALID, "the name of a parameter cannot have parentheses");
		if (is_word(token, "INDEXED") && is_word(token_after(token), "BY")) {
			buffer_append(out, copied, (size_t)(token.data - copied));
			/* NOT INDEXED is allowed wherever INDEXED BY is, also for a view. Unlike a gap, it cannot bring
			 * `main` next to a dot. */
			buffer_append_string(out, " NOT INDEXED ");
			token = token_after(token_after(token));
			copied = token.data + token.size;
		}
	}
	buffer_append_string(out, copied);
	return 0;
}

/* --- views --- */

#define PUBLIC_ROW(table, columns, may_read) {table, " " columns " ", may_read},
static const struct public_table {
	const char *name;
	const char *columns;
	const char *may_read;
} public_tables[] = {CATALOG_PUBLIC_COLUMNS(PUBLIC_ROW)};

static const struct public_table *find_public_table(const char *name)
{
	for (size_t i = 0; i < sizeof public_tables / sizeof *public_tables; i++) {
		if (strcmp(public_tables[i].name, name) == 0)
			return &public_tables[i];
	}
	return NULL;
}

static bool lists(const struct public_table *table, const char *column, const char *mark)
{
	struct buffer word = BUFFER_EMPTY;
	buffer_format(&word, " %s%s ", column, mark);
	bool is_listed = strstr(table->columns, buffer_string(&word)) != NULL;
	buffer_finish(&word);
	return is_listed;
}

/* Writes the value of a column that the caller may see in a row of its own, or a stand-in. */
static void write_value(const struct public_table *table, const char *column, const char *may_read, const char *value,
                        struct buffer *sql)
{
	if (table == NULL)
		buffer_append_string(sql, "NULL");
	else if (lists(table, column, ""))
		buffer_append_string(sql, value);
	else if (lists(table, column, "?"))
		buffer_format(sql, "iif(%s, %s, iif(t.\"%s\" IS NULL, NULL, ''))", may_read, value, column);
	else
		buffer_format(sql, "iif(%s, %s, NULL)", may_read, value);
}

/* What a caller sees of one table. */
struct shadow {
	const struct public_table *public_table;
	struct namespace_table names;
	bool is_public;    /* It sees only the public columns. */
	struct buffer own; /* This is the condition for the rows that it sees. Empty: all. */
	struct buffer may_read;
};

/* A person sees the public columns of all jobs, and all columns of everything in the person's namespace. */
static void shadow_init(struct shadow *shadow, const char *name, unsigned kind)
{
	*shadow = (struct shadow){find_public_table(name), namespace_table_find(name, kind),
	                          .is_public = (kind & VIEWS_PUBLIC) != 0};
	if (shadow->public_table != NULL)
		buffer_append_string(&shadow->may_read, shadow->public_table->may_read);
	if (kind == VIEWS_OF_PERSON && shadow->names.is_of_all_work) {
		buffer_append_string(&shadow->may_read, " OR ");
		namespace_table_write_condition(&shadow->names, &shadow->may_read);
	} else if (kind == VIEWS_OF_PERSON && shadow->names.link != NULL) {
		shadow->is_public = false;
		namespace_table_write_condition(&shadow->names, &shadow->own);
	} else if (kind != VIEWS_PUBLIC) {
		namespace_table_write_condition(&shadow->names, &shadow->own);
	}
}

/* The conditions are part of the column, and not only of a WHERE clause. SQLite could evaluate the caller's own
 * conditions before such a clause, and its errors quote values. No index serves such a column, so a caller that may read
 * every namespace gets only the clause. */
static void write_column(struct shadow *shadow, const char *column, struct buffer *sql)
{
	struct buffer value = BUFFER_EMPTY;
	bool is_guarded = shadow->own.size != 0 && (shadow->names.kind & VIEWS_UNCONFINED) == 0 &&
	                  !namespace_column_is_index(&shadow->names, column);
	namespace_table_write_value(&shadow->names, column, &value);
	if (is_guarded)
		buffer_format(sql, "iif(%s, ", buffer_string(&shadow->own));
	if (shadow->is_public)
		write_value(shadow->public_table, column, buffer_string(&shadow->may_read), buffer_string(&value), sql);
	else
		buffer_append_slice(sql, buffer_slice(&value));
	buffer_format(sql, "%s AS \"%s\"", is_guarded ? ", NULL)" : "", column);
	buffer_finish(&value);
}

static int write_table(sqlite3 *database, const char *name, unsigned kind, struct buffer *sql)
{
	struct shadow shadow;
	shadow_init(&shadow, name, kind);
	sqlite3_stmt *all = NULL;
	char *select = sqlite3_mprintf("SELECT * FROM main.\"%w\"", name);
	int code = select != NULL ? sqlite3_prepare_v2(database, select, -1, &all, NULL) : SQLITE_NOMEM;
	buffer_format(sql, "CREATE TEMP VIEW \"%s\" AS SELECT ", name);
	for (int i = 0; code == SQLITE_OK && i < sqlite3_column_count(all); i++) {
		buffer_append_string(sql, i > 0 ? ", " : "");
		write_column(&shadow, sqlite3_column_name(all, i), sql);
	}
	bool is_empty = shadow.is_public && shadow.public_table == NULL;
	buffer_format(sql, " FROM main.\"%s\" AS t WHERE %s;", name,
	              is_empty               ? "0"
	              : shadow.own.size != 0 ? buffer_string(&shadow.own)
	                                     : "1");
	buffer_finish(&shadow.own);
	buffer_finish(&shadow.may_read);
	sqlite3_finalize(all);
	sqlite3_free(select);
	return code;
}

/* A view in `main` reads the real tables, but its copy in `temp` reads their shadows. */
static int write_view(const char *name, const char *definition, unsigned kind, struct buffer *sql)
{
	if (namespace_view_counts_all_work(name, kind))
		return SQLITE_OK;
	if (!starts_with(definition, CREATE_VIEW))
		return SQLITE_CORRUPT;
	buffer_append_string(sql, "CREATE TEMP VIEW ");
	int result = public_views_rewrite(definition + strlen(CREATE_VIEW), sql, NULL);
	buffer_append_string(sql, "\n;");
	return result == 0 ? SQLITE_OK : SQLITE_CORRUPT;
}

static void calling_person(sqlite3_context *context, int count, sqlite3_value **values)
{
	const struct query_viewer *viewer = sqlite3_user_data(context);
	(void)count;
	(void)values;
	sqlite3_result_text(context, viewer->person[0] != '\0' ? viewer->person : NULL, -1, SQLITE_TRANSIENT);
}

int public_views_create(sqlite3 *database, struct query_viewer *viewer)
{
	const unsigned kind = query_viewer_kind(viewer);
	/* The rules for calls apply to the view pi_call, and the tables behind it have none. */
	static const char list[] = "SELECT name, type = 'view' AND name <> 'pi_call', sql FROM main.sqlite_schema "
				   "WHERE type IN ('table', 'view')"
				   " AND name NOT GLOB '" STATISTICS "*'";
	struct buffer sql = BUFFER_EMPTY;
	sqlite3_stmt *rows = NULL;
	int code = sqlite3_create_function(database, "calling_person", 0, SQLITE_UTF8 | SQLITE_INNOCUOUS, viewer,
	                                   calling_person, NULL, NULL);
	if (code == SQLITE_OK)
		code = namespace_functions_add(database, viewer);
	if (code == SQLITE_OK)
		code = sqlite3_prepare_v2(database, list, -1, &rows, NULL);
	while (code == SQLITE_OK && (code = sqlite3_step(rows)) == SQLITE_ROW) {
		const char *name = column_text(rows, 0).data;
		code = sqlite3_column_int(rows, 1) != 0 ? write_view(name, column_text(rows, 2).data, kind, &sql)
		                                        : write_table(database, name, kind, &sql);
	}
	sqlite3_finalize(rows);
	if (code == SQLITE_DONE)
		code = sqlite3_exec(database, buffer_string(&sql), NULL, NULL, NULL);
	buffer_finish(&sql);
	return code;
}
