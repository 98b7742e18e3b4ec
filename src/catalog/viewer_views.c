/* See viewer_views.h. SQLite looks for an unqualified name in the schema `temp` first, so a view there hides the table of
 * its name. The views are made from the file's own schema, so a table or column that table_list.h does not know is hidden
 * too. */
#include "catalog/viewer_views.h"

#include "base/arena.h"
#include "base/json.h"
#include "base/memory.h"
#include "catalog/namespace_list.h"
#include "catalog/statement.h"
#include "catalog/table_list.h"
#include "records/name_patterns.h"
#include "records/problem_owner.h"

#include <string.h>
#include <uthash.h>

#define FUNCTION_FLAGS (SQLITE_UTF8 | SQLITE_INNOCUOUS | SQLITE_DETERMINISTIC)
#define OF_NAMESPACE (VIEWS_OF_DEFAULT | VIEWS_OF_PREFIX)
#define OF_SOME_INSTANCES (VIEWS_OF_SCOPE | VIEWS_OF_INSTANCE)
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

int viewer_views_rewrite(const char *sql, struct buffer *out, struct error *error)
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

/* --- rows --- */

/* A row of namespace_list.h. */
struct namespace_table {
	const char *name;
	const char *link; /* NULL: the table is about the whole cluster. */
	const char *names;
	const char *messages;
	bool is_of_all_work; /* A personal token sees the public columns of all its rows. */
	unsigned kind;
};

#define ROW(table, link, names, messages, is_of_all_work) \
	{table, link, " " names " ", " " messages " ", is_of_all_work, 0},
static const struct namespace_table tables[] = {NAMESPACE_TABLES(ROW)};

static bool has_word(const char *words, const char *word)
{
	size_t size = strlen(word);
	for (const char *at = words; (at = strstr(at, word)) != NULL; at++) {
		if (at[-1] == ' ' && at[size] == ' ')
			return true;
	}
	return false;
}

static struct namespace_table namespace_table_find(const char *name, unsigned kind)
{
	struct namespace_table found = {.name = name, .names = "", .messages = ""};
	for (size_t i = 0; i < sizeof tables / sizeof *tables; i++)
		found = strcmp(tables[i].name, name) == 0 ? tables[i] : found;
	found.kind = kind;
	return found;
}

static void write_test(unsigned kind, struct slice test, struct slice column, struct buffer *sql)
{
	if (kind & VIEWS_OF_PREFIX && slice_is(test, "indexed"))
		buffer_format(sql, "instr(%.*s, '~') AND substr(%.*s, 1, instr(%.*s, '~')) = calling_prefix()",
		              SLICE_ARGS(column), SLICE_ARGS(column), SLICE_ARGS(column));
	else if (kind & VIEWS_OF_PREFIX) /* The character 127 follows the tilde. */
		buffer_format(sql, "%.*s >= calling_prefix() AND %.*s < replace(calling_prefix(), '~', char(127))",
		              SLICE_ARGS(column), SLICE_ARGS(column));
	else if (slice_is(test, "text"))
		buffer_format(sql, "substr(%.*s, 1, instr(%.*s, '~') - 1) NOT IN (SELECT name FROM main.namespace)",
		              SLICE_ARGS(column), SLICE_ARGS(column));
	else
		buffer_format(sql, "NOT instr(%.*s, '~')", SLICE_ARGS(column));
}

/* Appends whether the caller sees the row `t`. */
static void namespace_table_write_condition(const struct namespace_table *table, struct buffer *sql)
{
	const char *at = table->link;
	if (at == NULL) {
		if (!has_word(OPEN_TABLES, table->name))
			buffer_format(sql, "reads_whole_cluster('%s')", table->name);
		return;
	}
	buffer_append_char(sql, '(');
	for (const char *open; (open = strchr(at, '{')) != NULL;) {
		struct slice test = {open + 1, strcspn(open + 1, " ")};
		struct slice column = {open + test.size + 2, strcspn(open + test.size + 2, "}")};
		buffer_append(sql, at, (size_t)(open - at));
		write_test(table->kind, test, column, sql);
		at = column.data + column.size + 1;
	}
	buffer_format(sql, "%s)", at);
}

/* Appends the value of a column of the row `t`, without the prefix. */
static void namespace_table_write_value(const struct namespace_table *table, const char *column, struct buffer *sql)
{
	const char *function = (table->kind & VIEWS_OF_PREFIX) == 0        ? ""
	                       : has_word(table->names, column)            ? "short_name"
	                       : !has_word(table->messages, column)        ? ""
	                       : strcmp(column, "detail") == 0             ? "short_detail"
	                       : has_word(" remedy cause reason ", column) ? "short_advice"
	                                                                   : "short_message";
	buffer_format(sql, "%s(t.\"%s\")", function, column);
}

/* Whether queries need an index on a column of this name. It has only ids or states, which all callers may learn. */
static bool namespace_column_is_index(const struct namespace_table *table, const char *column)
{
	return has_word(" id instance ref event job task topic seq parent origin version state finished_ms ", column) &&
	       !has_word(table->names, column);
}

/* Whether the caller reads this view of the catalog as it is. */
static bool namespace_view_counts_all_work(const char *view, unsigned kind)
{
	return ((kind & OF_NAMESPACE) != 0 &&
	        (strcmp(view, "node_room") == 0 || strcmp(view, "active_ingress") == 0)) ||
	       (kind == VIEWS_OF_PERSON && strcmp(view, "workload") == 0);
}

/* Appends whether the row `t` is of an instance that the caller's scope or link has. */
static void write_scope_condition(const char *table, unsigned kind, struct buffer *sql)
{
	bool is_scope = (kind & VIEWS_OF_SCOPE) != 0;
	const char *test = is_scope ? "in_scope(0, o.process)" : "o.id = calling_instance()";
	if (strcmp(table, "pi_instance") == 0)
		buffer_append_string(sql, is_scope ? "in_scope(0, t.process)" : "t.id = calling_instance()");
	else if (strcmp(table, "event") == 0) /* A scope has the events that it could emit or await. */
		buffer_append_string(sql, is_scope ? "in_scope(0, t.name)" : "0");
	else
		buffer_format(sql, VIA("pi_instance", "instance", "%s"), test);
	if (strcmp(table, "instance_parent") == 0)
		buffer_format(sql, " AND " VIA("pi_instance", "parent", "%s"), test);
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
	} else if (kind & OF_NAMESPACE) {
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
	buffer_format(sql, " FROM main.\"%s\" AS t WHERE %s", name,
	              is_empty               ? "0"
	              : shadow.own.size != 0 ? buffer_string(&shadow.own)
	                                     : "1");
	/* The statements of such a caller are trusted, so a WHERE clause is enough. */
	if (kind & OF_SOME_INSTANCES && has_word(SCOPED_TABLES, name)) {
		buffer_append_string(sql, " AND ");
		write_scope_condition(name, kind, sql);
	}
	buffer_append_char(sql, ';');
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
	int result = viewer_views_rewrite(definition + strlen(CREATE_VIEW), sql, NULL);
	buffer_append_string(sql, "\n;");
	return result == 0 ? SQLITE_OK : SQLITE_CORRUPT;
}

/* --- functions --- */

static struct slice prefix_of(sqlite3_context *context, char ret_prefix[NAME_PREFIX_SIZE])
{
	return namespace_prefix(((const struct query_viewer *)sqlite3_user_data(context))->namespace, ret_prefix);
}

static struct slice text_of(sqlite3_value *value)
{
	const char *text = (const char *)sqlite3_value_text(value);
	return (struct slice){text, (size_t)sqlite3_value_bytes(value)};
}

static void set_result(sqlite3_context *context, struct slice text)
{
	sqlite3_result_text(context, text.size != 0 ? text.data : "", (int)text.size, SQLITE_TRANSIENT);
}

static void calling_prefix(sqlite3_context *context, int, sqlite3_value **)
{
	set_result(context, prefix_of(context, (char[NAME_PREFIX_SIZE]){0}));
}

static void calling_confined(sqlite3_context *context, int, sqlite3_value **)
{
	sqlite3_result_int(context, ((const struct query_viewer *)sqlite3_user_data(context))->is_confined);
}

/* An empty table would look like a fact. The call is constant, so SQLite makes it even if the table has no rows. */
static void reads_whole_cluster(sqlite3_context *context, int, sqlite3_value **values)
{
	const struct query_viewer *viewer = sqlite3_user_data(context);
	if (!viewer->is_confined) {
		sqlite3_result_int(context, 1);
		return;
	}
	char *text = mem_format("permission denied: the token is confined to the namespace %s, and the table %.*s is "
	                        "about the whole cluster",
	                        viewer->namespace, SLICE_ARGS(text_of(values[0])));
	sqlite3_result_error(context, text, -1);
	sqlite3_result_error_code(context, SQLITE_PERM);
	mem_free(text);
}

/* The problems of the cluster are in `default`, unless the caller is confined. */
static void sees_problem(sqlite3_context *context, int, sqlite3_value **values)
{
	const struct query_viewer *viewer = sqlite3_user_data(context);
	struct slice subject = text_of(values[1]);
	sqlite3_result_int(context,
	                   slice_equal(problem_prefix(subject), prefix_of(context, (char[NAME_PREFIX_SIZE]){0})) &&
	                           !(viewer->is_confined && problem_is_of_cluster(text_of(values[0]), subject)));
}

static void calling_person(sqlite3_context *context, int, sqlite3_value **)
{
	const struct query_viewer *viewer = sqlite3_user_data(context);
	sqlite3_result_text(context, viewer->person[0] != '\0' ? viewer->person : NULL, -1, SQLITE_TRANSIENT);
}

static void calling_instance(sqlite3_context *context, int, sqlite3_value **)
{
	sqlite3_result_int64(context, (int64_t)((const struct query_viewer *)sqlite3_user_data(context))->instance);
}

/* A job can have thousands of names, so this remembers the answer for each name until the statement ends. SQLite keeps
 * the answers with the first argument, which is a constant. */
struct answers {
	struct answer {
		UT_hash_handle hh;
		bool is_in_scope;
	} *by_name;
	struct arena arena;
};

static void answers_destroy(void *data)
{
	struct answers *answers = data;
	HASH_CLEAR(hh, answers->by_name);
	arena_finish(&answers->arena);
	mem_free(answers);
}

static void in_scope(sqlite3_context *context, int count, sqlite3_value **values)
{
	const struct query_viewer *viewer = sqlite3_user_data(context);
	struct answers *kept = sqlite3_get_auxdata(context, 0);
	struct answers *answers = kept != nullptr ? kept : mem_zero(sizeof *answers);
	struct slice name = text_of(values[count - 1]);
	struct answer *answer;
	HASH_FIND(hh, answers->by_name, name.data, name.size, answer);
	if (answer == nullptr) {
		const char *key = arena_string(&answers->arena, name);
		answer = arena_alloc(&answers->arena, sizeof *answer);
		answer->is_in_scope = name_patterns_match(slice_of(viewer->workflows), name);
		HASH_ADD_KEYPTR(hh, answers->by_name, key, name.size, answer);
	}
	sqlite3_result_int(context, answer->is_in_scope);
	if (kept == nullptr)
		sqlite3_set_auxdata(context, 0, answers, answers_destroy);
}

static void shorten(sqlite3_context *context, sqlite3_value *value,
                    void (*write)(struct slice prefix, struct slice text, struct buffer *out))
{
	struct buffer text = BUFFER_EMPTY;
	if (sqlite3_value_type(value) != SQLITE_TEXT) {
		sqlite3_result_value(context, value);
		return;
	}
	write(prefix_of(context, (char[NAME_PREFIX_SIZE]){0}), text_of(value), &text);
	set_result(context, buffer_slice(&text));
	buffer_finish(&text);
}

static void write_name(struct slice prefix, struct slice text, struct buffer *out)
{
	buffer_append_slice(out, name_without_prefix(prefix, text));
}

/* The detail of an event is an object. Only its members with values of users must stay as they are. */
static void write_detail(struct slice prefix, struct slice text, struct buffer *out)
{
	struct json_iterator members;
	struct slice key, value;
	const char *at = text.data;
	bool is_object = json_check(text, NULL) == 0 && json_kind(text) == JSON_OBJECT;
	for (json_iterate(&members, is_object ? text : SLICE("{}")); json_next(&members, &key, &value);) {
		if (slice_is(key, "value") || slice_is(key, "args") || slice_is(key, "details") ||
		    slice_is(key, "metadata"))
			continue;
		buffer_append(out, at, (size_t)(value.data - at));
		namespace_omit(prefix, value, out);
		at = value.data + value.size;
	}
	buffer_append(out, at, (size_t)(text.data + text.size - at));
}

static void short_name(sqlite3_context *context, int count, sqlite3_value **values)
{
	shorten(context, values[count - 1], write_name);
}

static void short_message(sqlite3_context *context, int count, sqlite3_value **values)
{
	shorten(context, values[count - 1], namespace_omit);
}

static void short_advice(sqlite3_context *context, int count, sqlite3_value **values)
{
	shorten(context, values[count - 1], namespace_shorten_advice);
}

static void short_detail(sqlite3_context *context, int count, sqlite3_value **values)
{
	shorten(context, values[count - 1], write_detail);
}

static int add_functions(sqlite3 *database, struct query_viewer *viewer)
{
	static const struct {
		const char *name;
		int count;
		void (*call)(sqlite3_context *context, int count, sqlite3_value **values);
	} functions[] = {{"calling_prefix", 0, calling_prefix},
	                 {"calling_confined", 0, calling_confined},
	                 {"reads_whole_cluster", 1, reads_whole_cluster},
	                 {"sees_problem", 2, sees_problem},
	                 {"short_name", 1, short_name},
	                 {"short_message", 1, short_message},
	                 {"short_advice", 1, short_advice},
	                 {"short_detail", 1, short_detail},
	                 {"calling_person", 0, calling_person},
	                 {"calling_instance", 0, calling_instance},
	                 {"in_scope", 2, in_scope}};
	int code = SQLITE_OK;
	for (size_t i = 0; i < sizeof functions / sizeof *functions && code == SQLITE_OK; i++)
		code = sqlite3_create_function(database, functions[i].name, functions[i].count, FUNCTION_FLAGS, viewer,
		                               functions[i].call, NULL, NULL);
	return code;
}

int viewer_views_create(sqlite3 *database, struct query_viewer *viewer)
{
	const unsigned kind = query_viewer_kind(viewer);
	/* The rules for calls apply to the view pi_call, and the tables behind it have none. */
	static const char list[] = "SELECT name, type = 'view' AND name <> 'pi_call', sql FROM main.sqlite_schema "
				   "WHERE type IN ('table', 'view')"
				   " AND name NOT GLOB '" STATISTICS "*'";
	struct buffer sql = BUFFER_EMPTY;
	sqlite3_stmt *rows = NULL;
	int code = add_functions(database, viewer);
	if (code == SQLITE_OK)
		code = sqlite3_prepare_v2(database, list, -1, &rows, NULL);
	while (code == SQLITE_OK && (code = sqlite3_step(rows)) == SQLITE_ROW) {
		const char *name = column_text(rows, 0).data;
		if (viewer_views_hide_all(viewer) && sqlite3_column_int(rows, 1) != 0)
			code = write_view(name, column_text(rows, 2).data, kind, &sql);
		else if (viewer_views_hide_all(viewer) || has_word(SCOPED_TABLES, name))
			code = write_table(database, name, kind, &sql);
		else
			code = SQLITE_OK;
	}
	sqlite3_finalize(rows);
	if (code == SQLITE_DONE)
		code = sqlite3_exec(database, buffer_string(&sql), NULL, NULL, NULL);
	buffer_finish(&sql);
	return code;
}
