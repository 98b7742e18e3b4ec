/* See input.h. */
#include "input.h"

#include "base/json.h"
#include "base/name_map.h"
#include "base/text_file.h"
#include "lang/diagnostic.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define VALUE_SIZE_MAX (8u << 20) /* the largest value that the setting value_max can allow */

static struct name_map inputs; /* Each key consists of a device and an inode. */

void remember_input(const char *path)
{
	struct stat status;
	if (stat(path, &status) != 0)
		return;
	const uint64_t key[] = {status.st_dev, status.st_ino};
	name_map_add(&inputs, (struct slice){(const char *)key, sizeof key}, &inputs);
}

bool is_remembered_input(const struct stat *status)
{
	const uint64_t key[] = {status->st_dev, status->st_ino};
	return name_map_get(&inputs, (struct slice){(const char *)key, sizeof key}) != NULL;
}

int read_stream(FILE *file, const char *name, size_t limit, struct buffer *out, struct error *error)
{
	while (out->size <= limit && !feof(file) && !ferror(file))
		out->size += fread(buffer_reserve(out, 65536), 1, 65536, file);
	if (ferror(file))
		return error_set(error, ERR_IO, "cannot read %s: %s", name, strerror(errno));
	if (out->size > limit)
		return error_set(error, ERR_LIMIT, "%s is larger than the limit of %zu bytes", name, limit);
	return 0;
}

int read_file_or_stdin(const char *path, size_t limit, struct buffer *out, struct error *error)
{
	if (strcmp(path, "-") == 0)
		return read_stream(stdin, "standard input", limit, out, error);
	FILE *file = fopen(path, "re");
	if (file == NULL)
		return error_set(error, ERR_IO, "cannot read %s: %s", path, strerror(errno));
	remember_input(path);
	int code = read_stream(file, path, limit, out, error);
	fclose(file);
	return code;
}

int read_source_file(const char *path, size_t limit, struct buffer *out, struct error *error)
{
	int code = read_file_or_stdin(path, limit, out, error);
	if (code != 0 || out->size == 0)
		return code;
	text_file_to_utf8(out);
	/* UTF-16 without a mark has a NUL in most characters. No parser accepts one, but none would name the cause. */
	const char *nul = memchr(out->data, '\0', out->size);
	if (nul == NULL)
		return 0;
	struct source source = {slice_of(path), buffer_slice(out), 0};
	uint32_t line, column;
	span_position((struct span){&source, (uint32_t)(nul - out->data), 1}, false, &line, &column);
	return error_set(error, ERR_INVALID,
	                 "%s:%u:%u: this is not UTF-8 text, because it has a NUL; save the file as UTF-8",
	                 strcmp(path, "-") == 0 ? "standard input" : path, line, column);
}

int read_text_file(const char *path, size_t limit, struct buffer *out, struct error *error)
{
	int code = read_source_file(path, limit, out, error);
	buffer_consume(out, out->size - text_without_mark(buffer_slice(out)).size);
	return code;
}

int read_json(const char *path, struct buffer *out, struct error *error)
{
	bool is_stdin = strcmp(path, "-") == 0;
	size_t offset, line;
	if (is_stdin && feof(stdin))
		return error_set(error, ERR_INVALID, "only one value can come from standard input");
	int code = read_text_file(path, VALUE_SIZE_MAX, out, error);
	if (code != 0 || json_check_until(buffer_slice(out), &offset, error) == 0)
		return code;
	const struct error cause = *error;
	text_line_at(buffer_slice(out), offset, &line);
	return error_set(error, cause.code, "%s is not valid JSON: %s (line %zu)", is_stdin ? "standard input" : path,
	                 cause.text, line);
}

int read_json_word(const char *word, struct buffer *out, struct error *error)
{
	if (strcmp(word, "-") != 0) {
		buffer_append_string(out, word);
		return 0;
	}
	int code = read_json(word, out, error);
	while (out->size > 0 && strchr("\r\n", out->data[out->size - 1]) != NULL)
		out->size--;
	for (size_t i = 0; i < out->size; i++) { /* In valid JSON, a line end is always between two tokens. */
		if (out->data[i] == '\r' || out->data[i] == '\n')
			out->data[i] = ' ';
	}
	return code;
}
