/* See public_views.h. SQLite looks for an unqualified name in the schema `temp` first, so a view there hides the table of
 * its name. The views are made from the file's own schema, so a table or column that table_list.h does not know is hidden
 * too. */
#include "catalog/public_views.h"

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

/* The condition is part of the column, and no WHERE clause. SQLite could evaluate the caller's own conditions before such
 * a clause, and its errors quote values. */
static void write_column(const struct public_table *table, const char *column, struct buffer *sql)
{
	if (table == NULL)
		buffer_append_string(sql, "NULL");
	else if (lists(table, column, ""))
		buffer_format(sql, "t.\"%s\"", column);
	else if (lists(table, column, "?"))
		buffer_format(sql, "iif(%s, t.\"%s\", iif(t.\"%s\" IS NULL, NULL, ''))", table->may_read, column,
		              column);
	else
		buffer_format(sql, "iif(%s, t.\"%s\", NULL)", table->may_read, column);
	buffer_format(sql, " AS \"%s\"", column);
}

static int write_table(sqlite3 *database, const char *name, struct buffer *sql)
{
	const struct public_table *table = find_public_table(name);
	sqlite3_stmt *all = NULL;
	char *select = sqlite3_mprintf("SELECT * FROM main.\"%w\"", name);
	int code = select != NULL ? sqlite3_prepare_v2(database, select, -1, &all, NULL) : SQLITE_NOMEM;
	buffer_format(sql, "CREATE TEMP VIEW \"%s\" AS SELECT ", name);
	for (int i = 0; code == SQLITE_OK && i < sqlite3_column_count(all); i++) {
		buffer_append_string(sql, i > 0 ? ", " : "");
		write_column(table, sqlite3_column_name(all, i), sql);
	}
	if (table != NULL)
		buffer_format(sql, " FROM main.\"%s\" AS t;", name);
	else
		buffer_append_string(sql, " WHERE 0;");
	sqlite3_finalize(all);
	sqlite3_free(select);
	return code;
}

/* A view in `main` reads the real tables, but its copy in `temp` reads their shadows. */
static int write_view(const char *definition, struct buffer *sql)
{
	if (!starts_with(definition, CREATE_VIEW))
		return SQLITE_CORRUPT;
	buffer_append_string(sql, "CREATE TEMP VIEW ");
	int result = public_views_rewrite(definition + strlen(CREATE_VIEW), sql, NULL);
	buffer_append_string(sql, "\n;");
	return result == 0 ? SQLITE_OK : SQLITE_CORRUPT;
}

static void calling_person(sqlite3_context *context, int count, sqlite3_value **values)
{
	const char **person = sqlite3_user_data(context);
	(void)count;
	(void)values;
	sqlite3_result_text(context, *person, -1, SQLITE_TRANSIENT);
}

int public_views_create(sqlite3 *database, const char **person)
{
	static const char list[] =
		"SELECT name, type = 'view', sql FROM main.sqlite_schema WHERE type IN ('table', 'view')"
		" AND name NOT GLOB '" STATISTICS "*'";
	struct buffer sql = BUFFER_EMPTY;
	sqlite3_stmt *rows = NULL;
	int code = sqlite3_create_function(database, "calling_person", 0, SQLITE_UTF8 | SQLITE_INNOCUOUS,
	                                   (void *)person, calling_person, NULL, NULL);
	if (code == SQLITE_OK)
		code = sqlite3_prepare_v2(database, list, -1, &rows, NULL);
	while (code == SQLITE_OK && (code = sqlite3_step(rows)) == SQLITE_ROW) {
		code = sqlite3_column_int(rows, 1) != 0 ? write_view(column_text(rows, 2).data, &sql)
		                                        : write_table(database, column_text(rows, 0).data, &sql);
	}
	sqlite3_finalize(rows);
	if (code == SQLITE_DONE)
		code = sqlite3_exec(database, buffer_string(&sql), NULL, NULL, NULL);
	buffer_finish(&sql);
	return code;
}
