/* File values on the command line: arguments are paths and are uploaded. Also the commands `file put` and `file get`. */
#include "base/memory.h"
#include "queries/instance_statements.h"
#include "executor/calls/directory_listing.h"
#include "ask.h"
#include "companions.h"
#include "file_lists.h"
#include "files.h"
#include "input.h"
#include "pack/pack.h"
#include "process/path_stamp.h"
#include "workflow/types/type_json.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct slice shape_in(struct slice object, const char *name, struct arena *arena)
{
	struct slice shape = json_get(object, name);
	return json_kind(shape) != JSON_NULL ? slice_of(arena_string(arena, shape)) : SLICE("");
}

static struct slice describe_locally(struct context *context, const struct definition *workflow)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_write_raw(&json, "arguments", workflow->argument_files);
	type_json_write_parameters(&json, "parameters", workflow);
	json_end_object(&json);
	struct slice kept = slice_of(arena_string(&context->arena, buffer_slice(&text)));
	buffer_finish(&text);
	return kept;
}

static int describe_remotely(struct context *context, Clusterd__Wire__InspectProcess *what, struct arena *arena,
                             struct slice *ret_json)
{
	Clusterd__Wire__Inspect inspect = CLUSTERD__WIRE__INSPECT__INIT;
	struct reply reply;
	*ret_json = SLICE("");
	what->files = true;
	inspect.what_case = CLUSTERD__WIRE__INSPECT__WHAT_PROCESS;
	inspect.process = what;
	int code = try_ask(context, REQUEST_WITH(inspect, &inspect), &reply);
	if (code != 0)
		return code;
	/* A node that knows no files responds with the source. */
	if (json_check(reply.payload, NULL) == 0)
		*ret_json = slice_of(arena_string(arena, reply.payload));
	reply_finish(&reply);
	return 0;
}

int try_describe(struct context *context, Clusterd__Wire__InspectProcess *what, struct arena *arena,
                 struct slice *ret_json)
{
	if (context->dry_workflow != NULL) {
		*ret_json = describe_locally(context, context->dry_workflow);
		return 0;
	}
	return describe_remotely(context, what, arena, ret_json);
}

int ask_file_shapes(struct context *context, const char *name, uint32_t version, struct arena *arena,
                    struct slice *ret_arguments, struct slice *ret_result)
{
	Clusterd__Wire__InspectProcess process = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	struct slice json;
	process.name = unconst(name);
	process.version = version;
	int code = try_describe(context, &process, arena, &json);
	*ret_arguments = shape_in(json, "arguments", arena);
	*ret_result = shape_in(json, "result", arena);
	return code == ERR_NOT_FOUND ? 0 : code;
}

/* ---- Arguments ---- */

static int upload_path(struct context *context, const char *path, struct buffer *out)
{
	struct file_id file;
	struct stat status;
	const char *slash = strrchr(path, '/');
	struct slice name = slice_of(slash != NULL ? slash + 1 : path);
	pack_warn_of_file(context, path);
	remember_input(path);
	int code = upload_file(context, path, context->dry_workflow != NULL, &file);
	if (code == 0)
		file_value_write_mode(out, name, &file,
		                      stat(path, &status) == 0 && S_ISREG(status.st_mode) ? status.st_mode
		                                                                          : FILE_MODE_USUAL);
	return code;
}

static int upload_value(void *context, struct slice value, struct buffer *out)
{
	struct buffer path = BUFFER_EMPTY;
	if (json_kind(value) != JSON_STRING) {
		buffer_append_slice(out, value);
		return 0;
	}
	json_unquote(&path, value);
	int code = upload_path(context, buffer_string(&path), out);
	buffer_finish(&path);
	return code;
}

/* A link keeps its name, because tools look for an index beside it. An absolute path stays as it was typed, since the nodes
 * may know the disk only by that name. */
static int describe_path(void *error, struct slice value, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	struct path_stamp stamp;
	char real[PATH_MAX];
	if (json_kind(value) != JSON_STRING) {
		buffer_append_slice(out, value);
		return 0;
	}
	json_unquote(&text, value);
	while (text.size > 1 && text.data[text.size - 1] == '/')
		text.size--;
	const char *given = buffer_string(&text), *slash = strrchr(given, '/'),
		   *name = slash != NULL ? slash + 1 : given;
	bool has_name = file_name_is_valid(slice_of(name));
	char *parent = mem_format("%.*s/", (int)(has_name ? (size_t)(name - given) : text.size), given);
	int failure = path_stamp_take(given, &stamp);
	if (failure == 0 && realpath(name == given && has_name ? "." : parent, real) == NULL)
		failure = errno;
	if (failure == 0) {
		char *path = has_name && given[0] == '/' ? mem_format("%s", given)
		             : has_name                  ? mem_format("%s/%s", real[1] != '\0' ? real : "", name)
		                                         : mem_format("%s", real);
		bool is_file = stamp.text[strlen(stamp.text) - 1] == ' ';
		char *whole = mem_format("%s%s", stamp.text, is_file ? companions_digest(path) : "");
		path_value_write(out, path, whole);
		mem_free(whole);
		mem_free(path);
	}
	mem_free(parent);
	buffer_finish(&text);
	return failure == 0 ? 0
	                    : error_set(error, ERR_INVALID, "cannot read the Path %s: %s", stamp.place,
	                                path_stamp_describe(failure));
}

static bool leaves_out(void *context, const char *path)
{
	return pack_leaves_out(context, path);
}

bool word_is_path(struct slice word)
{
	enum json_kind kind = json_check(word, NULL) == 0 ? json_kind(json_trim(word)) : JSON_NULL;
	return kind != JSON_OBJECT && kind != JSON_STRING;
}

/* A word of the command, or the object of all arguments. Its directories are listed, and its files are still paths. */
struct listed_word {
	struct slice shape; /* empty: the word is sent as it is */
	struct buffer text;
};

static bool stands_for_path(struct slice shape)
{
	return json_kind(shape) == JSON_TRUE || json_kind(shape) == JSON_STRING || shape_is_directory(shape);
}

/* What is malformed is left to the node. */
static int list_word(struct context *context, struct slice shape, struct slice word, struct listed_word *listed)
{
	struct buffer quoted = BUFFER_EMPTY;
	if (stands_for_path(shape) && word_is_path(word)) {
		if (check_path_is_text(word, &context->error) != 0)
			return ERR_INVALID;
		json_quote(&quoted, word);
		word = buffer_slice(&quoted);
	} else if (json_check(word, NULL) != 0 || json_kind(shape) == JSON_NULL) {
		buffer_append_slice(&listed->text, word);
		return 0;
	}
	listed->shape = shape;
	struct buffer described = BUFFER_EMPTY;
	int code = path_values_map(shape, word, describe_path, &context->error, &described);
	if (code == 0)
		code = directories_list_except(shape, buffer_slice(&described), leaves_out, context, &listed->text,
		                               &context->error);
	buffer_finish(&described);
	buffer_finish(&quoted);
	return code < 0 ? code : 0;
}

/* Writes a File value that is as long as the one that the upload will give. Stops at the size that `limit` points to. */
static int measure_value(void *limit, struct slice value, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	struct stat status;
	const char *path = json_text(value, &text), *slash = strrchr(path, '/');
	if (stat(path, &status) == 0 && S_ISREG(status.st_mode)) {
		struct file_id file = {.size = (uint64_t)status.st_size};
		memset(file.hash, '0', FILE_HASH_DIGITS);
		file_value_write_mode(out, slice_of(slash != NULL ? slash + 1 : path), &file, status.st_mode);
	} else {
		buffer_append_slice(out, value);
	}
	buffer_finish(&text);
	return out->size > *(size_t *)limit ? ERR_LIMIT : 0;
}

/* What the size of a command's arguments is checked with. It is asked once, because `--each` has many starts. */
static struct {
	size_t value_max;              /* 0: not asked yet */
	const struct type *parameters; /* as a record, or any JSON if the node does not tell them */
} sizing;

/* If the node does not answer, it is left to refuse the start itself. */
static void ask_sizing(struct context *context, const char *name, uint32_t version)
{
	Clusterd__Wire__InspectProcess what = CLUSTERD__WIRE__INSPECT_PROCESS__INIT;
	struct slice json;
	what.name = unconst("");
	describe_remotely(context, &what, &context->arena, &json);
	sizing.value_max = json_get_number(json, "value_max") != 0 ? (size_t)json_get_number(json, "value_max")
	                                                           : SIZE_MAX;
	what.name = unconst(name);
	what.version = version;
	what.parameters = true;
	try_describe(context, &what, &context->arena, &json);
	sizing.parameters = type_json_read(&context->arena, json_get(json, "parameters"));
}

/* The size of an object of arguments after the node has filled in its defaults, or 0 if they have the wrong types. */
static size_t size_with_defaults(struct slice object)
{
	struct buffer accepted = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice key, value;
	size_t size = 0;
	if (type_accept(sizing.parameters, object, TYPE_ARGUMENT, &accepted, NULL) == 0 &&
	    json_kind(object) == JSON_OBJECT) {
		size = strlen("{");
		for (json_iterate(&members, buffer_slice(&accepted)); json_next(&members, &key, &value);)
			size += key.size + value.size + strlen("\"\":,");
	}
	buffer_finish(&accepted);
	return size;
}

static int check_size(const struct listed_word *words, size_t count, bool is_object, struct error *error)
{
	struct buffer all = BUFFER_EMPTY;
	for (size_t i = 0; i < count; i++) {
		if (words[i].shape.size != 0)
			file_values_map(words[i].shape, buffer_slice(&words[i].text), measure_value, &sizing.value_max,
			                &all);
		else
			buffer_append_slice(&all, buffer_slice(&words[i].text));
	}
	bool fits = all.size <= sizing.value_max &&
	            (!is_object || size_with_defaults(buffer_slice(&all)) <= sizing.value_max);
	buffer_finish(&all);
	if (fits)
		return 0;
	return error_set(error, ERR_LIMIT,
	                 "the arguments are larger than %zu bytes (setting value_max); their files were not uploaded",
	                 sizing.value_max);
}

static int upload_word(struct context *context, const struct listed_word *word, struct arena *arena, char **ret_word)
{
	struct buffer out = BUFFER_EMPTY;
	struct slice text = buffer_slice(&word->text);
	int code = word->shape.size != 0 ? file_values_map(word->shape, text, upload_value, context, &out) : 0;
	*ret_word = arena_string(arena, word->shape.size != 0 ? buffer_slice(&out) : text);
	buffer_finish(&out);
	return code;
}

static bool is_list_of_paths(struct slice shape)
{
	return json_kind(shape) == JSON_ARRAY && json_count(shape) == 1 && stands_for_path(json_at(shape, 0));
}

/* Replaces the words for lists of files by JSON. If `ret_count` is not NULL, the last parameter may take several words. */
static int expand_lists(struct context *context, struct slice arguments, char ***words, size_t count, size_t *ret_count,
                        struct arena *arena)
{
	char **given = *words;
	struct slice shape = {0};
	size_t parameter_count = json_count(arguments);
	int code = 0;
	*words = memcpy(arena_alloc(arena, count * sizeof *given), given, count * sizeof *given);
	for (size_t i = 0; i < count && code == 0 && json_step(arguments, &shape); i++) {
		struct buffer list = BUFFER_EMPTY;
		bool is_last = i + 1 == parameter_count;
		size_t taken = is_last && ret_count != NULL ? count - i : 1;
		if (!is_list_of_paths(shape))
			continue;
		code = file_list_write(context, (const char *const *)given + i, taken, is_last, &list);
		(*words)[i] = arena_string(arena, buffer_slice(&list));
		if (taken > 1)
			*ret_count = parameter_count;
		buffer_finish(&list);
	}
	return code;
}

static int upload_words(struct context *context, const char *name, uint32_t version, struct arena *arena, char ***words,
                        size_t count, size_t *ret_count, struct slice *json)
{
	struct slice arguments, result;
	bool has_json = json != NULL && json->size != 0;
	if (count == 1 && strcmp((*words)[0], "-") == 0)
		print_error("warning: the argument is the text \"-\"; for JSON on standard input, give a workflow "
		            "--args -, and a job \"$(cat)\"");
	int code = count > 0 || has_json ? ask_file_shapes(context, name, version, arena, &arguments, &result) : 0;
	if (code != 0 || (count == 0 && !has_json))
		return code;
	if (arguments.size == 0) {
		for (size_t i = 0; i < count + has_json; i++)
			allow_time_for_files(context, i < count ? slice_of((*words)[i]) : *json);
		return 0;
	}
	if (count > 0 && (code = expand_lists(context, arguments, words, count, ret_count, arena)) != 0)
		return code;
	count = ret_count != NULL ? *ret_count : count;
	char **replaced = arena_alloc(arena, (count + 1) * sizeof *replaced);
	struct listed_word *listed = arena_alloc(arena, (count + 1) * sizeof *listed);
	struct slice shape = {0};
	for (size_t i = 0; i < count && code == 0; i++)
		code = list_word(context, json_step(arguments, &shape) ? shape : SLICE("null"), slice_of((*words)[i]),
		                 &listed[i]);
	if (code == 0 && has_json)
		code = list_word(context, arguments, *json, &listed[count]);
	if (code == 0 && sizing.value_max == 0)
		ask_sizing(context, name, version);
	if (code == 0)
		code = check_size(listed, count + has_json, count == 0, &context->error);
	for (size_t i = 0; i < count + has_json; i++) {
		code = code != 0 ? code : upload_word(context, &listed[i], arena, &replaced[i]);
		buffer_finish(&listed[i].text);
	}
	*words = replaced;
	if (code == 0 && has_json)
		*json = slice_of(replaced[count]);
	/* The response comes when the files have been copied to other servers, which takes as long as it takes. */
	allow_time(context, MSEC_NEVER);
	return code;
}

int upload_arguments(struct context *context, const char *name, uint32_t version, struct arena *arena, char ***words,
                     size_t count, struct slice *json)
{
	return upload_words(context, name, version, arena, words, count, NULL, json);
}

int upload_start_arguments(struct context *context, Clusterd__Wire__Start *start, struct slice *json)
{
	return upload_words(context, start->process, start->version, &context->arena, &start->words, start->n_words,
	                    &start->n_words, json);
}

int upload_job_arguments(struct context *context, const char *name, uint32_t version, struct arena *arena,
                         char ***words, size_t count)
{
	struct json_iterator members;
	struct slice arguments = SLICE(""), result, key, value;
	struct slice word = count == 1 ? slice_of((*words)[0]) : SLICE("");
	if (json_check(word, NULL) == 0 && json_kind(word) == JSON_OBJECT) {
		int code = ask_file_shapes(context, name, version, arena, &arguments, &result);
		if (code == 0 && arguments.size == 0)
			allow_time_for_files(context, word);
		if (code != 0 || arguments.size == 0)
			return code;
		json_iterate(&members, word);
		if (json_next(&members, &key, &value) && json_member(arguments, key, &value)) {
			code = upload_arguments(context, name, version, arena, words, 0, &word);
			*words = arena_alloc(arena, sizeof **words);
			(*words)[0] = arena_string(arena, word);
			return code;
		}
	}
	return upload_arguments(context, name, version, arena, words, count, NULL);
}

/* ---- Commands ---- */

int run_file_put(struct context *context, const struct arguments *arguments)
{
	struct buffer value = BUFFER_EMPTY;
	int code = need_client(context);
	if (code != 0)
		return code;
	code = upload_path(context, arguments->values[0], &value);
	if (code == 0)
		output_json(buffer_slice(&value), stdout);
	buffer_finish(&value);
	return code != 0 ? report(context) : EXIT_DONE;
}

int run_file_get(struct context *context, const struct arguments *arguments)
{
	struct stat status;
	char hash[FILE_HASH_SIZE + 1] = {0}; /* one digit too many stays invalid */
	const char *path = arguments->value_count > 1 ? arguments->values[1] : NULL;
	for (size_t i = 0; i < FILE_HASH_SIZE && arguments->values[0][i] != '\0'; i++)
		hash[i] = (char)tolower((unsigned char)arguments->values[0][i]);
	if (path != NULL && lstat(path, &status) == 0 && !S_ISREG(status.st_mode))
		return FAIL_WITH(EXIT_USAGE, "%s is not a regular file; omit PATH to write to standard output", path);
	int code = need_client(context);
	if (code != 0)
		return code;
	code = path != NULL ? download_file(context, hash, path, 0666)
	                    : download_into(context, hash, STDOUT_FILENO, "the file");
	return code != 0 ? report(context) : EXIT_DONE;
}
