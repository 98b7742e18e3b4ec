/* `workflow start --each`, which starts an instance for each line of a file, many in each request. */
#include "ask.h"
#include "files.h"
#include "input.h"

#include "base/json_writer.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "wire/start.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_SIZE_MAX (256u << 20)
#define LINE_SIZE_MAX (16u << 20) /* no request is larger */
#define BATCH_BYTES (2u << 20)    /* after which a request takes no further line */

/* The file is read twice, a line at a time, so that a mistake in any line starts nothing. */
struct starts {
	struct context *context;
	Clusterd__Wire__Start *body;
	const char *key; /* the prefix; empty: none */
	bool has_files;
	FILE *file;
	struct buffer line, converted;
	size_t number, size;            /* of the last line that was read, and of the file up to there */
	size_t numbers[START_MANY_MAX]; /* of the lines in a request */
	size_t taken, answered, refused;
};

/* Reads the next line that is not blank, and appends all that it reads to `copy`, if there is one. `ret_line` is empty at
 * the end. */
static int take_line(struct starts *starts, FILE *copy, struct slice *ret_line)
{
	struct error *error = &starts->context->error;
	*ret_line = SLICE("");
	while (ret_line->size == 0 && !feof(starts->file)) {
		buffer_clear(&starts->line);
		for (int c = 0;
		     c != '\n' && starts->line.size <= LINE_SIZE_MAX && (c = getc_unlocked(starts->file)) != EOF;)
			buffer_append_char(&starts->line, (char)c);
		struct slice line = slice_of(buffer_string(&starts->line));
		line.size = starts->line.size;
		starts->number++;
		starts->size += line.size;
		if (ferror(starts->file) || (copy != NULL && fwrite(line.data, 1, line.size, copy) != line.size))
			return error_set(error, ERR_IO, "cannot read or copy the lines: %s", strerror(errno));
		if (starts->size > FILE_SIZE_MAX)
			return error_set(error, ERR_LIMIT, "the file is larger than the limit of %u bytes",
			                 FILE_SIZE_MAX);
		if (line.size > LINE_SIZE_MAX)
			return error_set(error, ERR_LIMIT, "line %zu is longer than the limit of %u bytes",
			                 starts->number, LINE_SIZE_MAX);
		*ret_line = json_trim(starts->number == 1 ? text_without_mark(line) : line);
	}
	return 0;
}

/* A file that cannot be UTF-8 is converted in memory. */
static int convert_encoding(struct starts *starts)
{
	struct buffer *text = &starts->converted;
	int first = ungetc(getc(starts->file), starts->file);
	if (first < 0xFE)
		return 0;
	int code = read_stream(starts->file, "the file", FILE_SIZE_MAX, text, &starts->context->error);
	if (code != 0)
		return code;
	text_file_to_utf8(text);
	FILE *memory = fmemopen(text->data, text->size, "r");
	if (memory == NULL)
		return error_set(&starts->context->error, ERR_IO, "cannot convert the file: %s", strerror(errno));
	fclose(starts->file);
	starts->file = memory;
	return 0;
}

static int check_line(struct slice line, size_t number, struct error *error)
{
	struct error syntax = {0};
	const char *expected = "a JSON object; write one object on each line, as `jq -c '.[]'` does for an array";
	if (json_check(line, &syntax) == 0 && json_kind(line) == JSON_OBJECT)
		return 0;
	if (!utf8_is_text(line))
		expected = "UTF-8 text; save the file as UTF-8";
	else if (memchr(line.data, '\r', line.size) != NULL)
		expected = "a JSON object, and has a CR alone; save the file with LF or CRLF line endings";
	else if (syntax.code != 0 && line.data[0] != '[' && !slice_is(line, "{"))
		return error_set(error, ERR_INVALID, "line %zu is not valid JSON: %s; nothing was started", number,
		                 syntax.text);
	return error_set(error, ERR_INVALID, "line %zu is not %s; nothing was started", number, expected);
}

/* Leaves the file at its start. A pipe is replaced with a copy. */
static int check_lines(struct starts *starts)
{
	struct error *error = &starts->context->error;
	struct stat status;
	struct slice line;
	FILE *copy = NULL;
	off_t start = ftello(starts->file);
	int code;
	if (fstat(fileno(starts->file), &status) == 0 && S_ISREG(status.st_mode))
		starts->size = status.st_size - start > FILE_SIZE_MAX ? FILE_SIZE_MAX + 1 : 0;
	else if ((copy = tmpfile()) == NULL && (copy = fdopen(memfd_create("lines", MFD_CLOEXEC), "w+")) == NULL)
		return error_set(error, ERR_IO, "cannot create a temporary file: %s", strerror(errno));
	while ((code = take_line(starts, copy, &line)) == 0 && line.size > 0) {
		if ((code = check_line(line, starts->number, error)) != 0)
			break;
	}
	if (copy != NULL) {
		fclose(starts->file);
		starts->file = copy;
	}
	starts->number = starts->size = 0;
	if (code == 0 && fseeko(starts->file, copy != NULL ? 0 : start, SEEK_SET) != 0)
		return error_set(error, ERR_IO, "cannot read the lines again: %s", strerror(errno));
	return code;
}

static int write_item(struct starts *starts, struct slice args, struct json_writer *json)
{
	struct arena arena = {0};
	struct buffer key = BUFFER_EMPTY;
	char **no_words = NULL;
	int code = starts->has_files ? upload_arguments(starts->context, starts->body->process, starts->body->version,
	                                                &arena, &no_words, 0, &args)
	                             : 0;
	buffer_format(&key, "%s-%zu", starts->key, starts->number);
	starts->numbers[starts->taken++ % START_MANY_MAX] = starts->number;
	json_begin_object(json, NULL);
	json_write_raw(json, "args", args);
	if (starts->key[0] != '\0')
		json_write_slice(json, "key", buffer_slice(&key));
	json_end_object(json);
	buffer_finish(&key);
	arena_finish(&arena);
	return code;
}

/* A refused line gets an empty line, so that the output has a line for each start. */
static void print_answers(struct starts *starts, struct slice answers)
{
	struct buffer text = BUFFER_EMPTY;
	JSON_EACH (item, json_get(answers, "items")) {
		long long id = json_get_number(item, "id");
		size_t number = starts->numbers[starts->answered++ % START_MANY_MAX];
		starts->refused += id == 0;
		if (json_get_text(item, id != 0 ? "warning" : "error", &text)[0] != '\0')
			print_error("%sline %zu: %s", id != 0 ? "warning: " : "", number, buffer_string(&text));
		printf("%.0lld\n", id);
	}
	buffer_finish(&text);
}

/* The node counts the starts of a request, but the user knows lines. */
static int refuse_batch(struct starts *starts, size_t first_line)
{
	struct error *error = &starts->context->error;
	const struct error said = *error;
	char *rest = NULL;
	size_t index = strncmp(said.text, START_AT_INDEX, strlen(START_AT_INDEX)) == 0
	                       ? strtoul(said.text + strlen(START_AT_INDEX), &rest, 10)
	                       : 0;
	if (rest != NULL)
		error_set(error, said.code, "line %zu%s", starts->numbers[(starts->answered + index) % START_MANY_MAX],
		          rest);
	return error_prefix(error, "from line %zu on, after %zu starts", first_line,
	                    starts->answered - starts->refused);
}

static int send_batch(struct starts *starts)
{
	struct context *context = starts->context;
	struct buffer items = BUFFER_EMPTY;
	struct json_writer json = {.out = &items};
	struct reply reply;
	struct slice line;
	size_t first = starts->number + 1;
	int code = 0;
	json_begin_array(&json, NULL);
	while (code == 0 && starts->taken - starts->answered < START_MANY_MAX && items.size < BATCH_BYTES &&
	       (code = take_line(starts, NULL, &line)) == 0 && line.size > 0)
		code = write_item(starts, line, &json);
	json_end_array(&json);
	if (code == 0 && starts->taken > starts->answered)
		code = client_ask(context->client, REQUEST_WITH(start_many, starts->body), buffer_slice(&items), &reply,
		                  &context->error);
	buffer_finish(&items);
	if (code != 0)
		return refuse_batch(starts, first);
	if (starts->taken == starts->answered)
		return 0;
	print_answers(starts, reply.payload);
	reply_finish(&reply);
	return 0;
}

int start_each(struct context *context, Clusterd__Wire__Start *body, const char *path)
{
	struct starts starts = {.context = context, .body = body, .key = body->key};
	struct arena arena = {0};
	struct slice arguments = SLICE(""), result;
	starts.file = strcmp(path, "-") == 0 ? fdopen(dup(STDIN_FILENO), "r") : fopen(path, "re");
	if (starts.file == NULL)
		return error_set(&context->error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	int code = convert_encoding(&starts);
	if (code == 0)
		code = check_lines(&starts);
	if (code == 0)
		code = ask_file_shapes(context, body->process, body->version, &arena, &arguments, &result);
	starts.has_files = arguments.size != 0;
	body->key = unconst("");
	while (code == 0 && !feof(starts.file))
		code = send_batch(&starts);
	if (code == 0 && starts.refused != 0)
		code = error_set(&context->error, ERR_CONFLICT, "%zu of %zu starts were refused", starts.refused,
		                 starts.answered);
	fclose(starts.file);
	buffer_finish(&starts.line);
	buffer_finish(&starts.converted);
	arena_finish(&arena);
	return code;
}
