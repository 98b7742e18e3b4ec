/* `workflow start --each`, which starts an instance for each line of a file, many in each request. */
#include "ask.h"
#include "files.h"

#include "base/json_writer.h"
#include "wire/start.h"

#include <string.h>

#define FILE_SIZE_MAX (256u << 20)
#define BATCH_BYTES (2u << 20) /* after which a request takes no further line */

struct starts {
	struct context *context;
	Clusterd__Wire__Start *body;
	const char *key; /* the prefix; empty: none */
	bool has_files;
	struct slice rest; /* of the file */
	size_t taken, answered, refused;
};

static struct slice take_line(struct slice *rest)
{
	const char *end = memchr(rest->data, '\n', rest->size);
	struct slice line = {rest->data, end != NULL ? (size_t)(end - rest->data) + 1 : rest->size};
	*rest = (struct slice){rest->data + line.size, rest->size - line.size};
	return line;
}

static int check_lines(struct slice rest, struct error *error)
{
	for (size_t number = 1; rest.size != 0; number++) {
		struct slice line = take_line(&rest);
		if (json_check(line, NULL) != 0 || json_kind(json_trim(line)) != JSON_OBJECT)
			return error_set(error, ERR_INVALID, "line %zu is not a JSON object; nothing was started",
			                 number);
	}
	return 0;
}

static int write_item(struct starts *starts, struct json_writer *json)
{
	struct arena arena = {0};
	struct buffer key = BUFFER_EMPTY;
	struct slice args = json_trim(take_line(&starts->rest));
	char **no_words = NULL;
	int code = starts->has_files ? upload_arguments(starts->context, starts->body->process, starts->body->version,
	                                                &arena, &no_words, 0, &args)
	                             : 0;
	buffer_format(&key, "%s-%zu", starts->key, ++starts->taken);
	json_begin_object(json, NULL);
	json_write_raw(json, "args", args);
	if (starts->key[0] != '\0')
		json_write_slice(json, "key", buffer_slice(&key));
	json_end_object(json);
	buffer_finish(&key);
	arena_finish(&arena);
	return code;
}

/* A refused line gets an empty line, so that the output matches the input. */
static void print_answers(struct starts *starts, struct slice answers)
{
	struct buffer text = BUFFER_EMPTY;
	JSON_EACH (item, json_get(answers, "items")) {
		long long id = json_get_number(item, "id");
		starts->answered++;
		starts->refused += id == 0;
		if (json_get_text(item, id != 0 ? "warning" : "error", &text)[0] != '\0')
			fprintf(stderr, "clusterctl: %sline %zu: %s\n", id != 0 ? "warning: " : "", starts->answered,
			        buffer_string(&text));
		printf("%.0lld\n", id);
	}
	buffer_finish(&text);
}

static int send_batch(struct starts *starts)
{
	struct context *context = starts->context;
	struct buffer items = BUFFER_EMPTY;
	struct json_writer json = {.out = &items};
	struct reply reply;
	int code = 0;
	json_begin_array(&json, NULL);
	while (code == 0 && starts->rest.size != 0 && starts->taken - starts->answered < START_MANY_MAX &&
	       items.size < BATCH_BYTES)
		code = write_item(starts, &json);
	json_end_array(&json);
	if (code == 0)
		code = client_ask(context->client, REQUEST_WITH(start_many, starts->body), buffer_slice(&items), &reply,
		                  &context->error);
	buffer_finish(&items);
	if (code != 0)
		return error_prefix(&context->error, "from line %zu on", starts->answered + 1);
	print_answers(starts, reply.payload);
	reply_finish(&reply);
	return 0;
}

int start_each(struct context *context, Clusterd__Wire__Start *body, const char *path)
{
	struct starts starts = {.context = context, .body = body, .key = body->key};
	struct buffer file = BUFFER_EMPTY;
	struct arena arena = {0};
	struct slice arguments = SLICE(""), result;
	int code = read_file_or_stdin(path, FILE_SIZE_MAX, &file, &context->error);
	starts.rest = buffer_slice(&file);
	if (code == 0)
		code = check_lines(starts.rest, &context->error);
	if (code == 0)
		code = ask_file_shapes(context, body->process, body->version, &arena, &arguments, &result);
	starts.has_files = arguments.size != 0;
	body->key = unconst("");
	while (code == 0 && starts.rest.size != 0)
		code = send_batch(&starts);
	if (code == 0 && starts.refused != 0)
		code = error_set(&context->error, ERR_CONFLICT, "%zu of %zu starts were refused", starts.refused,
		                 starts.answered);
	buffer_finish(&file);
	arena_finish(&arena);
	return code;
}
