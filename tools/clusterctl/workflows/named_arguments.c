/* Asks the node for a workflow's parameters, and reads the sheets and named arguments of a command by their types. */
#include "named_arguments.h"

#include "ask.h"
#include "file_lists.h"
#include "files.h"
#include "input.h"

#include "base/code_pages.h"
#include "base/line_ends.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "workflow/arguments/arguments.h"
#include "workflow/types/file_value.h"
#include "workflow/arguments/sheet.h"
#include "workflow/types/type_json.h"

#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#define SHEET_SIZE_MAX (32U << 20)
#define CONVERTED_SIZE_MAX (64U << 20) /* Reading can take three copies of the text. */

/* The parameters of a workflow, and their values so far. */
struct assignment {
	const char *workflow;
	const struct type *parameters;
	struct buffer *values;
	struct error *error;
	const char *encoding; /* of the sheets; NULL: UTF-8 */
	struct context *context;
};

static int resolve_path(void *sheet, const char *path, const struct type *type, struct buffer *out, struct error *error)
{
	bool is_directory = type == &directory_type;
	struct stat status;
	const char *slash = path[0] != '/' ? strrchr(sheet, '/') : NULL;
	char *whole = mem_format("%.*s%s", slash != NULL ? (int)(slash + 1 - (char *)sheet) : 0, (char *)sheet, path);
	int code = 0;
	if (stat(whole, &status) != 0 || access(whole, R_OK) != 0)
		code = error_set(error, ERR_INVALID, "cannot read %s: %s", whole, strerror(errno));
	else if (type != &path_type && S_ISDIR(status.st_mode) != is_directory)
		code = error_set(error, ERR_INVALID, "%s is not a %s", whole, is_directory ? "directory" : "file");
	else
		code = check_path_is_text(slice_of(whole), error);
	json_quote(out, slice_of(strcmp(whole, "-") == 0 ? "./-" : whole));
	mem_free(whole);
	return code;
}

/* A file of the type .xlsx or .ods begins as a zip file does, and one of the type .xls as a compound file does. */
static bool is_workbook(struct slice bytes)
{
	return bytes.size >= 8 &&
	       (memcmp(bytes.data, "PK\3\4", 4) == 0 || memcmp(bytes.data, "\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1", 8) == 0);
}

static int read_sheet(const struct type *row_type, const char *path, const char *encoding, struct buffer *out,
                      struct error *error)
{
	struct buffer bytes = BUFFER_EMPTY;
	struct buffer warnings = BUFFER_EMPTY;
	const struct sheet_paths paths = {resolve_path, unconst(path)};
	const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
	int code = read_file_or_stdin(path, SHEET_SIZE_MAX, &bytes, error);
	if (code == 0 && is_workbook(buffer_slice(&bytes)))
		code = error_set(error, ERR_INVALID,
		                 "%s is a workbook (.xlsx, .ods or .xls) or a zip file; save the sheet as CSV in UTF-8",
		                 name);
	if (code == 0 && encoding != NULL) {
		size_t size = bytes.size;
		bool is_utf8 = utf8_is_text(buffer_slice(&bytes));
		code = code_page_convert(encoding, &bytes, error);
		if (bytes.size > CONVERTED_SIZE_MAX)
			code = error_set(error, ERR_LIMIT, "in UTF-8, %s is larger than the limit of %u bytes", name,
			                 CONVERTED_SIZE_MAX);
		if (is_utf8 && bytes.size != size)
			buffer_format(&warnings, "it is read as %s, although it is valid UTF-8\n", encoding);
	}
	if (code == 0 && sheet_read(row_type, buffer_slice(&bytes), &paths, out, &warnings, error) != 0)
		code = error_prefix(error, "%s", name);
	for (struct slice rest = buffer_slice(&warnings); rest.size > 0;) {
		struct slice line = line_take(&rest);
		print_error("warning: %s: %.*s", name, SLICE_ARGS(line));
	}
	buffer_finish(&warnings);
	buffer_finish(&bytes);
	return code;
}

/* Returns the index of a parameter, or an ERR_ code. `key` is as in JSON, without its quotes. */
static int find_parameter(const struct assignment *assignment, struct slice key)
{
	for (uint32_t i = 0; i < assignment->parameters->member_count; i++) {
		if (json_key_equal(key, assignment->parameters->members[i].name))
			return (int)i;
	}
	return error_set(assignment->error, ERR_INVALID, "%s declares no parameter %.*s", assignment->workflow,
	                 SLICE_ARGS(key));
}

static int find_unassigned(const struct assignment *assignment, struct slice key)
{
	int index = find_parameter(assignment, key);
	if (index >= 0 && assignment->values[index].size != 0)
		return error_set(assignment->error, ERR_INVALID, "the parameter %.*s is given twice", SLICE_ARGS(key));
	return index;
}

static int assign_sheet(struct assignment *assignment, const char *option)
{
	struct slice name = {option, strcspn(option, "=\\")};
	if (name.size == 0 || option[name.size] != '=' || option[name.size + 1] == '\0' ||
	    !utf8_is_text(slice_of(option)))
		return error_set(assignment->error, ERR_INVALID,
		                 "--sheet must be PARAMETER=FILE, such as samples=samples.csv");
	int index = find_unassigned(assignment, name);
	if (index < 0)
		return index;
	const struct type *row_type = sheet_row_type(assignment->parameters->members[index].type);
	if (row_type == NULL)
		return error_set(assignment->error, ERR_INVALID,
		                 "--sheet needs a list of records, but the parameter %.*s has another type",
		                 SLICE_ARGS(name));
	return read_sheet(row_type, option + name.size + 1, assignment->encoding, &assignment->values[index],
	                  assignment->error);
}

static int assign_members(struct assignment *assignment, struct slice object)
{
	struct json_iterator members;
	struct slice key, value;
	if (json_kind(object) != JSON_OBJECT)
		return error_set(assignment->error, ERR_INVALID, "--args must be a JSON object");
	for (json_iterate(&members, object); json_next(&members, &key, &value);) {
		int index = find_parameter(assignment, key);
		if (index < 0)
			return index;
		if (assignment->values[index].size == 0) /* --set has precedence. */
			buffer_append_slice(&assignment->values[index], value);
	}
	return 0;
}

static bool is_file_list(const struct assignment *assignment, uint32_t index)
{
	const struct type *type = type_required(assignment->parameters->members[index].type);
	return type->kind == TYPE_LIST && type_is_stored(type->parts[0]);
}

static int assign_at(struct assignment *assignment, uint32_t index, struct slice word)
{
	const struct type_member *parameter = &assignment->parameters->members[index];
	if (type_is_stored(type_required(parameter->type)) && word_is_path(word)) {
		json_quote(&assignment->values[index], word);
		return 0;
	}
	struct buffer warning = BUFFER_EMPTY;
	char *what = mem_format("the argument %.*s", SLICE_ARGS(parameter->name));
	int code = argument_from_word(parameter->type, word, what, &assignment->values[index], &warning,
	                              assignment->error);
	if (warning.size != 0)
		print_error("warning: %s", buffer_string(&warning));
	buffer_finish(&warning);
	mem_free(what);
	return code;
}

/* Assigns the first of the words, or all of them if the last parameter is next and is a list of files. */
static int assign_words(struct assignment *assignment, char **words, size_t count, size_t *ret_taken)
{
	struct slice word = slice_of(words[0]);
	uint32_t index = 0;
	while (index < assignment->parameters->member_count && assignment->values[index].size != 0)
		index++;
	if (index == assignment->parameters->member_count)
		return error_set(assignment->error, ERR_INVALID, "%s has no parameter left for the argument \"%.*s\"",
		                 assignment->workflow, SLICE_ARGS(word));
	bool is_last = index + 1 == assignment->parameters->member_count;
	*ret_taken = is_last && is_file_list(assignment, index) ? count : 1;
	if (is_file_list(assignment, index))
		return file_list_write(assignment->context, (const char *const *)words, *ret_taken, is_last,
		                       &assignment->values[index]);
	return assign_at(assignment, index, word);
}

static int assign_setting(struct assignment *assignment, const char *option)
{
	struct slice name = {option, strcspn(option, "=\\")};
	if (name.size == 0 || option[name.size] != '=' || !utf8_is_text(slice_of(option)))
		return error_set(assignment->error, ERR_INVALID, "--set must be NAME=VALUE in UTF-8, such as seed=7");
	int index = find_unassigned(assignment, name);
	const char *value = option + name.size + 1;
	if (index >= 0 && is_file_list(assignment, (uint32_t)index))
		return file_list_write(assignment->context, &value, 1, true, &assignment->values[index]);
	return index < 0 ? index : assign_at(assignment, (uint32_t)index, slice_of(value));
}

/* Returns NULL after an error. */
static const struct type *ask_parameters(struct context *context, const Clusterd__Wire__Start *start)
{
	struct slice json;
	Clusterd__Wire__InspectProcess what = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	what.name = start->process;
	what.version = start->version;
	what.parameters = true;
	if (try_describe(context, &what, &context->arena, &json) != 0)
		return NULL;
	return type_json_read(&context->arena, json_get(json, "parameters"));
}

int add_named_arguments(struct context *context, const struct arguments *arguments, Clusterd__Wire__Start *start,
                        struct buffer *json)
{
	const char *encoding = flag_value(arguments, "--sheet-encoding");
	if (encoding != NULL && !flag_given(arguments, "--sheet"))
		return error_set(&context->error, ERR_INVALID, "--sheet-encoding needs --sheet");
	if (!flag_given(arguments, "--sheet") && !flag_given(arguments, "--set"))
		return 0;
	const struct type *parameters = ask_parameters(context, start);
	if (parameters == NULL)
		return context->error.code;
	struct buffer *values = arena_alloc(&context->arena, (parameters->member_count + 1) * sizeof *values);
	struct assignment assignment = {start->process, parameters, values, &context->error, encoding, context};
	int code = 0;
	FLAG_EACH (setting, arguments, "--set")
		code = code != 0 ? code : assign_setting(&assignment, setting->value);
	if (code == 0 && json->size != 0)
		code = assign_members(&assignment, json_trim(buffer_slice(json)));
	FLAG_EACH (sheet, arguments, "--sheet")
		code = code != 0 ? code : assign_sheet(&assignment, sheet->value);
	for (size_t i = 0, taken = 0; i < start->n_words && code == 0; i += taken)
		code = assign_words(&assignment, start->words + i, start->n_words - i, &taken);
	start->n_words = 0;

	struct json_writer writer = {.out = json};
	buffer_clear(json);
	json_begin_object(&writer, NULL);
	for (uint32_t i = 0; i < parameters->member_count; i++) {
		if (values[i].size != 0) {
			json_write_key(&writer, parameters->members[i].name);
			json_write_raw(&writer, NULL, buffer_slice(&values[i]));
		}
		buffer_finish(&values[i]);
	}
	json_end_object(&writer);
	return code;
}
