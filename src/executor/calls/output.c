#include "executor/calls/output.h"

#include "base/json.h"
#include "base/text_file.h"
#include "base/utf8.h"
#include "executor/files/file_io.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define EXCERPT_SIZE 60
#define MESSAGE_MAX 4096 /* bytes of a failure's message that the leader keeps */

static int check_text(const char *source, struct slice text, struct error *error)
{
	const char *end = text.data + text.size;
	for (const char *at = text.data; at < end;) {
		size_t length = *at != '\0' ? utf8_length(at, end) : 0;
		if (length == 0)
			return error_set(error, ERR_INVALID, "%s is not text: byte %zu is 0x%02x, which is not UTF-8%s", source,
			                 (size_t)(at - text.data), (unsigned char)*at, *at == '\0' ? " text" : "");
		at += length;
	}
	return 0;
}

static struct slice without_last_newline(struct slice text)
{
	text.size -= text.size > 0 && text.data[text.size - 1] == '\n';
	text.size -= text.size > 0 && text.data[text.size - 1] == '\r';
	return text;
}

static void quote_lines(struct slice text, struct buffer *out)
{
	const char *at = text.data;
	const char *end = text.data + text.size;
	buffer_append_char(out, '[');
	while (at < end) {
		const char *newline = memchr(at, '\n', (size_t)(end - at));
		const char *line_end = newline != NULL ? newline : end;
		if (at != text.data)
			buffer_append_char(out, ',');
		/* Files that were concatenated each have their byte order mark. */
		json_quote(out, text_without_mark(without_last_newline((struct slice){at, (size_t)(line_end - at)})));
		at = newline != NULL ? newline + 1 : end;
	}
	buffer_append_char(out, ']');
}

/* Says what is wrong with it, what it is, and what to do with a plain text. */
static int refuse_json(const char *source, int result, struct slice printed, struct error *error)
{
	const struct error cause = *error;
	struct buffer excerpt = BUFFER_EMPTY;
	struct slice text = json_trim(printed);
	bool plain = text.size > 0 && strchr("{[\"", text.data[0]) == NULL;
	bool cut = text.size > EXCERPT_SIZE;
	if (cut) {
		for (text.size = EXCERPT_SIZE; ((unsigned char)text.data[text.size] & 0xC0) == 0x80 && text.size > 0;)
			text.size--;
	}
	output_plain(&excerpt, text);
	const char *hint = plain ? " (for plain text, set stdout = text)" : "";
	error_set(error, result, "%s is not a single JSON value: %s. Output: %s%s%s", source, cause.text,
	          buffer_string(&excerpt), cut ? "…" : "", hint);
	buffer_finish(&excerpt);
	return result;
}

static int json_value(const char *source, struct slice printed, struct slice *ret_value, struct error *error)
{
	int result;
	if (printed.size == 0)
		return error_set(error, ERR_INVALID, "%s is empty; expected one JSON value", source);
	result = json_check(printed, error);
	if (result != 0)
		return refuse_json(source, result, printed, error);
	*ret_value = json_trim(printed);
	return 0;
}

static int convert(const char *source, enum stdout_form form, struct slice printed, struct buffer *scratch,
                   struct slice *ret_value, struct error *error)
{
	int result;
	printed = text_without_mark(printed);
	if (form == STDOUT_JSON)
		return json_value(source, printed, ret_value, error);
	if (form == STDOUT_NONE) {
		*ret_value = SLICE("null");
		return 0;
	}
	result = check_text(source, printed, error);
	if (result != 0)
		return result;
	buffer_clear(scratch);
	if (form == STDOUT_TEXT)
		json_quote(scratch, without_last_newline(printed));
	else
		quote_lines(printed, scratch);
	*ret_value = buffer_slice(scratch);
	return 0;
}

int output_value(enum stdout_form form, struct slice printed, struct buffer *scratch, struct slice *ret_value,
                 struct error *error)
{
	return convert("stdout", form, printed, scratch, ret_value, error);
}

static int read_result(const char *directory, const char *path, uint64_t limit, struct buffer *out, struct error *error)
{
	struct opened_file file;
	int code = file_open_inside(directory, NULL, path, &file, error);
	if (code != 0)
		return error_prefix(error, "cannot read the result");
	if (file.size > limit) {
		code = error_set(error, ERR_LIMIT, "the result file %s has %" PRIu64 " bytes; the limit is %" PRIu64, path,
		                 file.size, limit);
	} else {
		ssize_t got = file_read_all(file.descriptor, buffer_reserve(out, file.size + 1), file.size);
		if (got < 0)
			code = error_set(error, ERR_IO, "cannot read the result file %s: %s", path, strerror(errno));
		else
			out->size = (size_t)got;
	}
	close(file.descriptor);
	return code;
}

int output_file_value(enum stdout_form form, const char *directory, const char *path, uint64_t limit, struct secret_values *secrets,
                      struct buffer *out, struct error *error)
{
	struct buffer content = BUFFER_EMPTY;
	struct buffer scratch = BUFFER_EMPTY;
	struct slice value = SLICE("");
	int code = form != STDOUT_NONE ? read_result(directory, path, limit, &content, error) : 0;
	if (code == 0 && secrets != NULL)
		code = secret_values_check_result(secrets, mask_text(secret_values_mask(secrets), buffer_slice(&content), &scratch), error);
if (code == 0)
		code = convert(path, form, buffer_slice(&content), &scratch, &value, error);
	if (code == 0)
		buffer_append_slice(out, value);
	buffer_finish(&content);
	buffer_finish(&scratch);
	return code;
}

void output_plain(struct buffer *out, struct slice bytes)
{
	struct buffer quoted = BUFFER_EMPTY;
	json_quote(&quoted, bytes); /* replaces what is not text */
	json_unquote(out, buffer_slice(&quoted));
	buffer_finish(&quoted);
}

void output_size(struct buffer *out, uint64_t bytes)
{
	if (bytes != 0 && bytes % (1 << 20) == 0)
		buffer_format(out, "%llu MiB", (unsigned long long)bytes >> 20);
	else if (bytes != 0 && bytes % (1 << 10) == 0)
		buffer_format(out, "%llu KiB", (unsigned long long)bytes >> 10);
	else
		buffer_format(out, "%llu bytes", (unsigned long long)bytes);
}

static void append_signal(struct buffer *out, int number)
{
	const char *name = sigabbrev_np(number);
	if (name != NULL)
		buffer_format(out, "killed by SIG%s", name);
	else
		buffer_format(out, "killed by signal %d", number);
}

/* Without white space around it, and without the part of a character at which it was cut off. */
static struct slice tidy(struct slice text)
{
	while (text.size > 0 && (strchr(" \n\r\t", text.data[0]) != NULL || ((unsigned char)text.data[0] & 0xC0) == 0x80))
		text = (struct slice){text.data + 1, text.size - 1};
	while (text.size > 0 && text.data[text.size - 1] != '\0' && strchr(" \n\r\t", text.data[text.size - 1]) != NULL)
		text.size--;
	return text;
}

void output_stderr(struct buffer *out, struct slice complaints)
{
	struct buffer plain = BUFFER_EMPTY;
	output_plain(&plain, tidy(complaints));
	struct slice text = buffer_slice(&plain);
	size_t room = out->size + 2 < MESSAGE_MAX ? MESSAGE_MAX - out->size - 2 : 0;
	if (text.size > room)
		text = tidy((struct slice){text.data + text.size - room, room});
	if (text.size > 0) {
		buffer_append_string(out, ": ");
		buffer_append_slice(out, text);
	}
	buffer_finish(&plain);
}

void output_exit(struct buffer *out, const struct runner_exit *how, struct slice complaints)
{
	if (how->not_started) {
		output_plain(out, slice_of(how->text));
		return;
	}
	if (how->signal != 0)
		append_signal(out, how->signal);
	else
		buffer_format(out, "exit code %d", how->code);
	if (how->text[0] != '\0')
		buffer_format(out, " (%s)", how->text);
	output_stderr(out, complaints);
}
