/* Converts the text of one cell of a sheet to a value of its column's type. */
#include "workflow/arguments/sheet.h"

#include "base/duration.h"
#include "base/json_reader.h"
#include "base/utf8.h"
#include "workflow/arguments/arguments.h"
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

static bool has_at(struct slice text, size_t at, const char *part)
{
	return text.size - at >= strlen(part) && memcmp(text.data + at, part, strlen(part)) == 0;
}

/* Appends the groups of three digits from `at` on, which all have the same separator. Returns where they end. */
static size_t append_thousands(struct slice text, size_t at, char mark, struct buffer *out)
{
	const char *const separators[] = {mark == '.' ? "," : ".", " ", "\u00A0", "\u2009", "\u202F", "'", "\u2019"};
	size_t kind = 0;
	while (kind + 1 < sizeof separators / sizeof separators[0] && !has_at(text, at, separators[kind]))
		kind++;
	size_t width = strlen(separators[kind]);
	for (; has_at(text, at, separators[kind]) && count_digits(text, at + width) == 3; at += width + 3)
		buffer_append(out, text.data + at + width, 3);
	return at;
}

/* Replaces `out` with the number as JSON, or returns false if the text is no number with this decimal mark. The digits
 * are copied, so none is lost to rounding. */
static bool read_with_mark(struct slice text, char mark, struct buffer *out)
{
	size_t at = text.data[0] == '+' || text.data[0] == '-';
	size_t digits = count_digits(text, at);
	size_t end = at + digits;
	bool may_have_groups = digits >= 1 && digits <= 3 && text.data[at] != '0';
	while (at < end && text.data[at] == '0')
		at++;
	buffer_clear(out);
	buffer_format(out, "%s%s%.*s", text.data[0] == '-' ? "-" : "", at == end ? "0" : "", (int)(end - at),
	              text.data + at);
	size_t rest = may_have_groups ? append_thousands(text, end, mark, out) : end;
	bool has_mark = rest < text.size && text.data[rest] == mark;
	if (!has_mark && (digits == 0 || (rest < text.size && (rest > end || text.data[rest] == '.'))))
		return false;
	buffer_format(out, "%s%.*s", has_mark ? "." : "", (int)(text.size - rest - has_mark),
	              text.data + rest + has_mark);
	return json_check(buffer_slice(out), NULL) == 0;
}

unsigned sheet_number_clues(struct slice text)
{
	struct buffer unused = BUFFER_EMPTY;
	bool has_point = memchr(text.data, '.', text.size) != NULL;
	unsigned clues = memchr(text.data, ',', text.size) != NULL ? CLUE_POINT_MAY_GROUP : 0;
	if ((!has_point && clues == 0) || text.size > CELL_SIZE_MAX)
		return clues;
	bool with_point = read_with_mark(text, '.', &unused), with_comma = read_with_mark(text, ',', &unused);
	buffer_finish(&unused);
	if (with_point == with_comma)
		return clues;
	return clues | (with_point ? CLUE_DECIMAL_POINT
	                           : CLUE_DECIMAL_COMMA | CLUE_POINT_MAY_GROUP | (has_point ? CLUE_POINT_GROUPS : 0));
}

/* Returns the decimal mark for a number whose only separator is `found`, or 0 if the column leaves that open. Programs write
 * 25.000 for 25, so a point separates thousands only if it does so in another cell. */
static char choose_mark(char found, unsigned clues)
{
	unsigned marks = clues & (CLUE_DECIMAL_POINT | CLUE_DECIMAL_COMMA);
	if (marks == CLUE_DECIMAL_POINT || (found == '.' && (clues & CLUE_POINT_MAY_GROUP) == 0))
		return '.';
	return marks == CLUE_DECIMAL_COMMA && (found == ',' || (clues & CLUE_POINT_GROUPS) != 0) ? ',' : '\0';
}

static int read_number(struct slice text, unsigned clues, struct buffer *out, struct error *error)
{
	bool with_comma = read_with_mark(text, ',', out), with_point = read_with_mark(text, '.', out);
	char mark = with_point ? '.' : ',';
	if (!with_point && !with_comma)
		return error_set(error, ERR_INVALID, "expected a number such as 1234.5, not \"%.*s\"", SHOWN(text));
	size_t end = text.size -
	             4; /* A number with two readings has a point or a comma before its last three digits. */
	if (with_point && with_comma && text.size > 4 && (text.data[end] == '.' || text.data[end] == ','))
		mark = choose_mark(text.data[end], clues);
	if (mark == '\0')
		return error_set(error, ERR_INVALID, "%.*s is ambiguous; write %.*s%.3s or %.*s0", SHOWN(text),
		                 (int)end, text.data, text.data + end + 1, SHOWN(text));
	read_with_mark(text, mark, out);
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
static int convert(const struct type *type, struct slice text, unsigned clues, struct buffer *out, struct error *error)
{
	const struct type_member *label = type->kind == TYPE_CHOICE ? sheet_find_member(type, text) : NULL;
	if (type->kind == TYPE_NUMBER)
		return read_number(text, clues, out, error);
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

static int replace_path(const struct resolution *resolution, struct slice value, const struct type *type,
                        struct buffer *out)
{
	const struct sheet_paths *paths = resolution->paths;
	struct buffer path = BUFFER_EMPTY;
	struct file_id file = {0};
	int code = 0;
	memset(file.hash, '0', FILE_HASH_DIGITS);
	if (json_kind(value) != JSON_STRING)
		buffer_append_slice(out, value);
	else if (paths != NULL)
		code = paths->resolve(paths->context, json_text(value, &path), type, out, resolution->error);
	else if (type == &path_type)
		path_value_write(out, "/path", "0 0");
	else if (type == &directory_type)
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
	return replace_path(resolution, value, &file_type, out);
}

static int replace_directory(void *resolution, struct slice value, struct buffer *out)
{
	return replace_path(resolution, value, &directory_type, out);
}

static int replace_shared(void *resolution, struct slice value, struct buffer *out)
{
	return replace_path(resolution, value, &path_type, out);
}

static int replace_paths(const struct type *type, struct slice json, struct resolution resolution, struct buffer *out)
{
	struct buffer shape = BUFFER_EMPTY;
	file_shape_of(type, &shape);
	struct buffer shared = BUFFER_EMPTY;
	int code = path_values_map(buffer_slice(&shape), json, replace_shared, &resolution, &shared);
	if (code == 0)
		code = stored_values_map(buffer_slice(&shape), buffer_slice(&shared), replace_file, replace_directory,
		                         &resolution, out);
	buffer_finish(&shared);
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

int sheet_read_cell(const struct type *type, struct slice text, unsigned clues, const struct sheet_paths *paths,
                    struct buffer *out, struct error *error)
{
	struct buffer json = BUFFER_EMPTY;
	int code = text.size <= CELL_SIZE_MAX ? convert(type_required(type), text, clues, &json, error) : 0;
	if (text.size > CELL_SIZE_MAX || json.size > CELL_SIZE_MAX)
		code = error_set(error, ERR_LIMIT, "the cell is larger than the setting value_max can allow");
	if (code == 0)
		code = check_type(type, buffer_slice(&json), error);
	if (code == 0)
		code = replace_paths(type, buffer_slice(&json), (struct resolution){paths, error}, out);
	buffer_finish(&json);
	return code;
}
