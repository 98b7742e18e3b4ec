/* Converts the text of one cell of a sheet to a value of its column's type. */
#include "workflow/sheet.h"

#include "base/duration.h"
#include "base/json_reader.h"
#include "base/utf8.h"
#include "workflow/arguments.h"
#include "workflow/types/file_value.h"

#define CELL_SIZE_MAX (8U << 20) /* the largest value_max */
#define SHOWN(text) SLICE_ARGS(utf8_cut(text, 60))

/* --- names --- */

/* Returns the next character in lower case, or -1 at the end. */
static int next_letter(struct slice name, size_t *at, const char *ignored)
{
	while (*at < name.size && name.data[*at] != '\0' && strchr(ignored, name.data[*at]) != NULL)
		++*at;
	int letter = *at < name.size ? (unsigned char)name.data[(*at)++] : -1;
	return letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter;
}

static bool are_alike(struct slice left, struct slice right, const char *ignored)
{
	for (size_t i = 0, j = 0;;) {
		int letter = next_letter(left, &i, ignored);
		if (letter != next_letter(right, &j, ignored))
			return false;
		if (letter < 0)
			return true;
	}
}

const struct type_member *sheet_find_member(const struct type *type, struct slice name)
{
	const struct type_member *alike = NULL;
	size_t count = 0;
	for (uint32_t i = 0; i < type->member_count; i++) {
		if (slice_equal(type->members[i].name, name))
			return &type->members[i];
		if (are_alike(type->members[i].name, name, type->kind == TYPE_RECORD ? " _-\n" : "")) {
			alike = &type->members[i];
			count++;
		}
	}
	return count == 1 ? alike : NULL;
}

/* --- scalars --- */

static size_t count_digits(struct slice text, size_t from)
{
	size_t at = from;
	while (at < text.size && text.data[at] >= '0' && text.data[at] <= '9')
		at++;
	return at - from;
}

/* The digits are copied, so none is lost to rounding. */
static int read_number(struct slice text, bool point_may_group, struct buffer *out, struct error *error)
{
	size_t at = text.data[0] == '+' || text.data[0] == '-';
	size_t digits = count_digits(text, at);
	size_t end = at + digits;
	bool has_mark = end < text.size && (text.data[end] == '.' || text.data[end] == ',');
	if (has_mark && (text.data[end] == ',' || point_may_group) && digits >= 1 && digits <= 3 &&
	    text.data[at] != '0' && count_digits(text, end + 1) == 3 && end + 4 == text.size)
		return error_set(error, ERR_INVALID, "%.*s is ambiguous; write %.*s%.3s or %.*s0", SHOWN(text),
		                 (int)end, text.data, text.data + end + 1, SHOWN(text));
	while (at < end && text.data[at] == '0')
		at++;
	buffer_format(out, "%s%s%.*s%s%.*s", text.data[0] == '-' ? "-" : "", at == end ? "0" : "", (int)(end - at),
	              text.data + at, has_mark ? "." : "", (int)(text.size - end - has_mark),
	              text.data + end + has_mark);
	if ((digits == 0 && !has_mark) || json_check(buffer_slice(out), NULL) != 0)
		return error_set(error, ERR_INVALID, "expected a number such as 1234.5, not \"%.*s\"", SHOWN(text));
	return 0;
}

static int read_bool(struct slice text, struct buffer *out, struct error *error)
{
	static const char *const words[] = {"false", "true", "no", "yes", "0", "1"};
	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
		if (slice_is_any_case(text, words[i])) {
			buffer_append_string(out, words[i % 2]);
			return 0;
		}
	}
	return error_set(error, ERR_INVALID, "expected true or false, not \"%.*s\"", SHOWN(text));
}

static int read_duration(struct slice text, struct buffer *out, struct error *error)
{
	int64_t ms;
	if (duration_parse(text, &ms) != 0)
		return error_set(error, ERR_INVALID, "expected a duration such as 90s or 2h, not \"%.*s\"",
		                 SHOWN(text));
	buffer_append_decimal(out, ms);
	return 0;
}

/* `out` must be empty. */
static int convert(const struct type *type, struct slice text, bool point_may_group, struct buffer *out,
                   struct error *error)
{
	const struct type_member *label = type->kind == TYPE_CHOICE ? sheet_find_member(type, text) : NULL;
	if (type->kind == TYPE_NUMBER)
		return read_number(text, point_may_group, out, error);
	if (type->kind == TYPE_BOOL)
		return read_bool(text, out, error);
	if (type->kind == TYPE_DURATION)
		return read_duration(text, out, error);
	bool is_path = type_is_stored(type) && (json_check(text, NULL) != 0 || json_kind(text) != JSON_OBJECT);
	if (label == NULL && !is_path)
		return argument_from_word(type, text, "the cell", out, NULL, error);
	json_quote(out, label != NULL ? label->name : text);
	return 0;
}

/* --- paths --- */

struct resolution {
	const struct sheet_paths *paths; /* NULL: a path becomes some value of its type */
	struct error *error;
};

static int replace_path(const struct resolution *resolution, struct slice value, bool is_directory, struct buffer *out)
{
	const struct sheet_paths *paths = resolution->paths;
	struct buffer path = BUFFER_EMPTY;
	struct file_id file = {0};
	int code = 0;
	memset(file.hash, '0', FILE_HASH_DIGITS);
	if (json_kind(value) != JSON_STRING)
		buffer_append_slice(out, value);
	else if (paths != NULL)
		code = paths->resolve(paths->context, json_text(value, &path), is_directory, out, resolution->error);
	else if (is_directory)
		buffer_append_string(out, "{\"name\":\"directory\",\"files\":[],\"empty\":[]}");
	else
		file_value_write(out, SLICE("file"), &file);
	if (code == 0 && out->size > SHEET_VALUE_MAX)
		code = error_set(resolution->error, ERR_LIMIT,
		                 "the cell has more files than the setting value_max can allow");
	buffer_finish(&path);
	return code;
}

static int replace_file(void *resolution, struct slice value, struct buffer *out)
{
	return replace_path(resolution, value, false, out);
}

static int replace_directory(void *resolution, struct slice value, struct buffer *out)
{
	return replace_path(resolution, value, true, out);
}

static int replace_paths(const struct type *type, struct slice json, struct resolution resolution, struct buffer *out)
{
	struct buffer shape = BUFFER_EMPTY;
	file_shape_of(type, &shape);
	int code = stored_values_map(buffer_slice(&shape), json, replace_file, replace_directory, &resolution, out);
	buffer_finish(&shape);
	return code;
}

/* The node checks the value too, but only after the uploads, and it cannot name the cell. */
static int check_type(const struct type *type, struct slice json, struct error *error)
{
	struct buffer with_files = BUFFER_EMPTY;
	struct buffer accepted = BUFFER_EMPTY;
	int code = replace_paths(type, json, (struct resolution){.error = error}, &with_files);
	if (code == 0)
		code = type_accept(type, buffer_slice(&with_files), TYPE_ARGUMENT, &accepted, error);
	buffer_finish(&with_files);
	buffer_finish(&accepted);
	return code;
}

int sheet_read_cell(const struct type *type, struct slice text, bool point_may_group, const struct sheet_paths *paths,
                    struct buffer *out, struct error *error)
{
	struct buffer json = BUFFER_EMPTY;
	int code = text.size <= CELL_SIZE_MAX ? convert(type_required(type), text, point_may_group, &json, error) : 0;
	if (text.size > CELL_SIZE_MAX || json.size > CELL_SIZE_MAX)
		code = error_set(error, ERR_LIMIT, "the cell is larger than the setting value_max can allow");
	if (code == 0)
		code = check_type(type, buffer_slice(&json), error);
	if (code == 0)
		code = replace_paths(type, buffer_slice(&json), (struct resolution){paths, error}, out);
	buffer_finish(&json);
	return code;
}
