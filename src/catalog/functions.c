/* Bounded versions of SQLite's string functions, with the same results. instr and replace search in linear time, and
 * the trim functions can be interrupted. printf and json_patch refuse excessive arguments, and otherwise call the
 * original. */
#include "catalog/functions.h"

#include "base/buffer.h"

#include <stdlib.h>
#include <string.h>

#define STEPS_BETWEEN_CHECKS 65536u
#define PATCH_COMPARISONS_MAX 100000000u /* json_patch compares each key of the patch with each key of the target */
#define JSON_SUBTYPE 'J'
#ifndef SQLITE_RESULT_SUBTYPE /* required since SQLite 3.45 */
#define SQLITE_RESULT_SUBTYPE 0
#endif

bool functions_interrupted(sqlite3_context *context, unsigned *steps)
{
	if (++*steps % STEPS_BETWEEN_CHECKS != 0)
		return false;
	const struct functions *functions = sqlite3_user_data(context);
	if (functions->has_to_end(functions->context) == 0)
		return false;
	sqlite3_result_error_code(context, SQLITE_INTERRUPT);
	return true;
}

static bool is_null(sqlite3_value *value)
{
	return sqlite3_value_type(value) == SQLITE_NULL;
}

static bool is_continuation(char byte)
{
	return ((unsigned char)byte & 0xC0) == 0x80;
}

/* Ends in a NUL, which is not counted. */
static struct slice text_of(sqlite3_value *value)
{
	const char *data = (const char *)sqlite3_value_text(value);
	return data != NULL ? (struct slice){data, (size_t)sqlite3_value_bytes(value)} : SLICE("");
}

static size_t size_limit(sqlite3_context *context)
{
	return (size_t)sqlite3_limit(sqlite3_context_db_handle(context), SQLITE_LIMIT_LENGTH, -1);
}

static void result_text(sqlite3_context *context, struct slice text)
{
	sqlite3_result_text64(context, text.size > 0 ? text.data : "", text.size, SQLITE_TRANSIENT, SQLITE_UTF8);
}

static void call_builtin(sqlite3_context *context, const char *name, int count, sqlite3_value **values);

/* --- searching ----------------------------------------------------------------------------------------------------- */

static void instr(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	if (is_null(values[0]) || is_null(values[1]))
		return;
	bool bytes = sqlite3_value_type(values[0]) == SQLITE_BLOB && sqlite3_value_type(values[1]) == SQLITE_BLOB;
	struct slice text = text_of(values[0]);
	struct slice part = text_of(values[1]);
	/* In text, a match starts at a character. */
	if (!bytes && is_continuation(part.data[0]) && text.size > part.size)
		text.size = part.size;
	const char *match = memmem(text.data, text.size, part.data, part.size);
	sqlite3_int64 position = match != NULL;
	for (const char *at = text.data + 1; match != NULL && at <= match; at++)
		position += bytes || !is_continuation(*at);
	sqlite3_result_int64(context, position);
}

static void replace(sqlite3_context *context, int count, sqlite3_value **values)
{
	if (is_null(values[0]) || is_null(values[1]))
		return;
	struct slice rest = text_of(values[0]);
	struct slice part = text_of(values[1]);
	if (part.data[0] == '\0') {
		call_builtin(context, "replace", count, values); /* The result's type depends on SQLite's version. */
		return;
	}
	if (is_null(values[2]))
		return;
	struct slice replacement = text_of(values[2]);
	struct buffer out = BUFFER_EMPTY;
	size_t limit = size_limit(context);
	const char *match;
	while (out.size <= limit && (match = memmem(rest.data, rest.size, part.data, part.size)) != NULL) {
		size_t before = (size_t)(match - rest.data);
		buffer_append(&out, rest.data, before);
		buffer_append_slice(&out, replacement);
		rest = (struct slice){match + part.size, rest.size - before - part.size};
	}
	buffer_append_slice(&out, rest);
	result_text(context, buffer_slice(&out)); /* fails above the limit */
	buffer_finish(&out);
}

/* --- trimming ------------------------------------------------------------------------------------------------------ */

/* Removes the characters of `set` from one end of `text`. False: interrupted. */
static bool trim_end(sqlite3_context *context, struct slice *text, const char *set, bool left)
{
	unsigned steps = 0;
	for (const char *at = set; *at != '\0' && text->size > 0;) {
		size_t size = 1;
		while ((unsigned char)*at >= 0xC0 && is_continuation(at[size]))
			size++;
		if (size <= text->size && memcmp(left ? text->data : text->data + text->size - size, at, size) == 0) {
			*text = (struct slice){text->data + (left ? size : 0), text->size - size};
			at = set;
		} else {
			at += size;
		}
		for (size_t i = 0; i < size; i++) {
			if (functions_interrupted(context, &steps))
				return false;
		}
	}
	return true;
}

static void trim_ends(sqlite3_context *context, sqlite3_value **values, bool left, bool right)
{
	if (is_null(values[0]) || is_null(values[1]))
		return;
	struct slice text = text_of(values[0]);
	const char *set = text_of(values[1]).data;
	if ((!left || trim_end(context, &text, set, true)) && (!right || trim_end(context, &text, set, false)))
		result_text(context, text);
}

static void trim(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	trim_ends(context, values, true, true);
}

static void ltrim(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	trim_ends(context, values, true, false);
}

static void rtrim(sqlite3_context *context, int count, sqlite3_value **values)
{
	(void)count;
	trim_ends(context, values, false, true);
}

/* --- calling the original ------------------------------------------------------------------------------------------ */

static int prepare_call(struct functions *functions, const char *name, int count)
{
	if (functions->call != NULL && functions->call_name == name && functions->call_count == count)
		return SQLITE_OK;
	struct buffer sql = BUFFER_EMPTY;
	buffer_format(&sql, "SELECT %s(", name);
	for (int i = 0; i < count; i++)
		buffer_append_string(&sql, i == 0 ? "?" : ",?");
	buffer_append_char(&sql, ')');
	sqlite3_finalize(functions->call);
	functions->call = NULL;
	functions->call_name = name;
	functions->call_count = count;
	int code = functions->builtin != NULL ? SQLITE_OK : sqlite3_open(":memory:", &functions->builtin);
	if (code == SQLITE_OK)
		code = sqlite3_prepare_v2(functions->builtin, buffer_string(&sql), -1, &functions->call, NULL);
	buffer_finish(&sql);
	return code;
}

static void call_builtin(sqlite3_context *context, const char *name, int count, sqlite3_value **values)
{
	struct functions *functions = sqlite3_user_data(context);
	int code = prepare_call(functions, name, count);
	if (code != SQLITE_OK) {
		sqlite3_result_error_code(context, code);
		return;
	}
	sqlite3_limit(functions->builtin, SQLITE_LIMIT_LENGTH, (int)size_limit(context));
	for (int i = 0; i < count; i++)
		sqlite3_bind_value(functions->call, i + 1, values[i]);
	code = sqlite3_step(functions->call);
	if (code == SQLITE_ROW) {
		sqlite3_result_value(context, sqlite3_column_value(functions->call, 0));
	} else {
		sqlite3_result_error(context, sqlite3_errmsg(functions->builtin), -1);
		sqlite3_result_error_code(context, code);
	}
	sqlite3_reset(functions->call);
	sqlite3_clear_bindings(functions->call);
}

/* The number of characters that the %c conversions of a format produce: each repeats as often as its precision says,
 * one by one, even after the result has become too large. */
static double count_repetitions(const char *format, int count, sqlite3_value **values)
{
	double total = 0;
	int next = 1; /* argument */
	for (const char *at = strchr(format, '%'); at != NULL; at = strchr(at + 1, '%')) {
		double precision = 0;
		at += 1 + strspn(at + 1, "-+ #!,0123456789");
		if (*at == '*') {
			next++;
			at++;
		}
		if (at[0] == '.' && at[1] == '*') {
			precision = next < count ? (double)llabs(sqlite3_value_int(values[next])) : 0;
			next++;
			at += 2;
		} else if (at[0] == '.') {
			for (at++; *at >= '0' && *at <= '9'; at++)
				precision = 10 * precision + (*at - '0');
		}
		at += strspn(at, "l");
		if (*at == '\0')
			break;
		total += *at == 'c' ? precision : 0;
		next += *at != '%' && *at != 'n';
	}
	return total;
}

static void format(sqlite3_context *context, int count, sqlite3_value **values)
{
	if (count > 0 && count_repetitions(text_of(values[0]).data, count, values) > (double)size_limit(context))
		sqlite3_result_error_toobig(context);
	else
		call_builtin(context, "printf", count, values);
}

/* An upper bound on the number of object members in a JSON value. */
static uint64_t count_members(sqlite3_value *value)
{
	uint64_t count = 0;
	if (sqlite3_value_type(value) == SQLITE_BLOB) /* possibly JSONB, which must not be converted to text */
		return (uint64_t)sqlite3_value_bytes(value) / 2;
	for (const char *at = text_of(value).data; *at != '\0'; at++)
		count += *at == ':';
	return count;
}

static void json_patch(sqlite3_context *context, int count, sqlite3_value **values)
{
	uint64_t patch = count_members(values[1]);
	if (patch * (count_members(values[0]) + patch) > PATCH_COMPARISONS_MAX) {
		sqlite3_result_error(context, "json_patch: the objects have too many members", -1);
		return;
	}
	call_builtin(context, "json_patch", count, values);
	sqlite3_result_subtype(context, JSON_SUBTYPE);
}

int functions_replace(sqlite3 *database, struct functions *functions)
{
	static const struct {
		const char *name;
		void (*run)(sqlite3_context *context, int count, sqlite3_value **values);
		int count;
		int flags;
	} all[] = {
		{"instr", instr, 2, 0},    {"replace", replace, 3, 0},
		{"trim", trim, 2, 0},      {"ltrim", ltrim, 2, 0},
		{"rtrim", rtrim, 2, 0},    {"printf", format, -1, 0},
		{"format", format, -1, 0}, {"json_patch", json_patch, 2, SQLITE_RESULT_SUBTYPE},
	};
	int code = SQLITE_OK;
	for (size_t i = 0; i < sizeof all / sizeof all[0] && code == SQLITE_OK; i++)
		code = sqlite3_create_function(database, all[i].name, all[i].count, FUNCTIONS_FLAGS | all[i].flags,
		                               functions, all[i].run, NULL, NULL);
	return code;
}

void functions_finish(struct functions *functions)
{
	sqlite3_finalize(functions->call);
	sqlite3_close(functions->builtin);
}
