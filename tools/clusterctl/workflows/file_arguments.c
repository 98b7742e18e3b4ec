/* File values on the command line: arguments are paths and are uploaded. Also the commands `file put` and `file get`. */
#include "base/memory.h"
#include "queries/instance_statements.h"
#include "executor/calls/directory_listing.h"
#include "ask.h"
#include "files.h"
#include "pack/pack.h"
#include "workflow/types/type_json.h"

#include <ctype.h>
#include <inttypes.h>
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

int try_describe(struct context *context, Clusterd__Wire__InspectProcess *what, struct arena *arena,
                 struct slice *ret_json)
{
	Clusterd__Wire__Inspect inspect = CLUSTERD__WIRE__INSPECT__INIT;
	struct reply reply;
	if (context->dry_workflow != NULL) {
		*ret_json = describe_locally(context, context->dry_workflow);
		return 0;
	}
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

static bool leaves_out(void *context, const char *path)
{
	return pack_leaves_out(context, path);
}

static int upload_json(struct context *context, struct slice shape, struct slice json, struct buffer *out)
{
	struct buffer listed = BUFFER_EMPTY;
	int code = directories_list_except(shape, json, leaves_out, context, &listed, &context->error);
	if (code >= 0)
		code = file_values_map(shape, buffer_slice(&listed), upload_value, context, out);
	buffer_finish(&listed);
	return code;
}

bool word_is_path(struct slice word)
{
	enum json_kind kind = json_check(word, NULL) == 0 ? json_kind(json_trim(word)) : JSON_NULL;
	return kind != JSON_OBJECT && kind != JSON_STRING;
}

/* What is malformed is left to the node. */
static int upload_word(struct context *context, struct slice shape, struct arena *arena, const char *word,
                       char **ret_word)
{
	struct buffer out = BUFFER_EMPTY;
	bool is_json = json_check(slice_of(word), NULL) == 0;
	int code = 0;
	if ((json_kind(shape) == JSON_TRUE || shape_is_directory(shape)) && word_is_path(slice_of(word))) {
		struct buffer quoted = BUFFER_EMPTY;
		json_quote(&quoted, slice_of(word));
		code = upload_json(context, shape, buffer_slice(&quoted), &out);
		buffer_finish(&quoted);
	} else if (is_json && json_kind(shape) != JSON_NULL) {
		code = upload_json(context, shape, slice_of(word), &out);
	} else {
		buffer_append_string(&out, word);
	}
	*ret_word = arena_string(arena, buffer_slice(&out));
	buffer_finish(&out);
	return code;
}

int upload_arguments(struct context *context, const char *name, uint32_t version, struct arena *arena, char ***words,
                     size_t count, struct slice *json)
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
	char **replaced = arena_alloc(arena, (count + 1) * sizeof *replaced);
	struct slice shape = {0};
	for (size_t i = 0; i < count && code == 0; i++)
		code = upload_word(context, json_step(arguments, &shape) ? shape : SLICE("null"), arena, (*words)[i],
		                   &replaced[i]);
	*words = replaced;
	if (code == 0 && has_json && json_check(*json, NULL) == 0) {
		code = upload_word(context, arguments, arena, arena_string(arena, *json), &replaced[count]);
		*json = slice_of(replaced[count]);
	}
	/* The response comes when the files have been copied to other servers, which takes as long as it takes. */
	allow_time(context, MSEC_NEVER);
	return code;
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
