/* See namespace_views.h. */
#include "catalog/namespace_views.h"

#include "base/json.h"
#include "catalog/namespace_list.h"

#define FUNCTION_FLAGS (SQLITE_UTF8 | SQLITE_INNOCUOUS | SQLITE_DETERMINISTIC)

#define ROW(table, link, names, messages, is_of_all_work) \
	{table, link, " " names " ", " " messages " ", is_of_all_work, 0},
static const struct namespace_table tables[] = {NAMESPACE_TABLES(ROW)};

static bool lists(const char *words, const char *word)
{
	size_t size = strlen(word);
	for (const char *at = words; (at = strstr(at, word)) != NULL; at++) {
		if (at[-1] == ' ' && at[size] == ' ')
			return true;
	}
	return false;
}

struct namespace_table namespace_table_find(const char *name, unsigned kind)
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

void namespace_table_write_condition(const struct namespace_table *table, struct buffer *sql)
{
	const char *at = table->link;
	if (at == NULL) {
		buffer_append_string(sql, lists(OPEN_TABLES, table->name) ? "" : "NOT calling_confined()");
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

void namespace_table_write_value(const struct namespace_table *table, const char *column, struct buffer *sql)
{
	const char *function = (table->kind & VIEWS_OF_PREFIX) == 0     ? ""
	                       : lists(table->names, column)            ? "short_name"
	                       : !lists(table->messages, column)        ? ""
	                       : strcmp(column, "detail") == 0          ? "short_detail"
	                       : lists(" remedy cause reason ", column) ? "short_advice"
	                                                                : "short_message";
	buffer_format(sql, "%s(t.\"%s\")", function, column);
}

bool namespace_column_is_index(const struct namespace_table *table, const char *column)
{
	return lists(" id instance ref job task topic seq parent origin version state finished_ms ", column) &&
	       !lists(table->names, column);
}

bool namespace_view_counts_all_work(const char *view, unsigned kind)
{
	return (kind != VIEWS_PUBLIC && (strcmp(view, "node_room") == 0 || strcmp(view, "active_ingress") == 0)) ||
	       (kind == VIEWS_OF_PERSON && strcmp(view, "workload") == 0);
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

static void calling_prefix(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	(void)values;
	set_result(context, prefix_of(context, (char[NAME_PREFIX_SIZE]){0}));
}

static void calling_confined(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	(void)values;
	sqlite3_result_int(context, ((const struct query_viewer *)sqlite3_user_data(context))->is_confined);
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

int namespace_functions_add(sqlite3 *database, struct query_viewer *viewer)
{
	static const struct {
		const char *name;
		int count;
		void (*call)(sqlite3_context *context, int count, sqlite3_value **values);
	} functions[] = {{"calling_prefix", 0, calling_prefix}, {"calling_confined", 0, calling_confined},
	                 {"short_name", 1, short_name},         {"short_message", 1, short_message},
	                 {"short_advice", 1, short_advice},     {"short_detail", 1, short_detail}};
	int code = SQLITE_OK;
	for (size_t i = 0; i < sizeof functions / sizeof *functions && code == SQLITE_OK; i++)
		code = sqlite3_create_function(database, functions[i].name, functions[i].count, FUNCTION_FLAGS, viewer,
		                               functions[i].call, NULL, NULL);
	return code;
}
