/* stdio streams that pass their text through terminal_next; see safe_streams.h. */
#include "safe_streams.h"

#include "base/buffer.h"
#include "base/terminal.h"
#include "base/utf8.h"
#include "os/file.h"
#include "records/namespace_advice.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define COLOUR_SIZE_MAX 48

struct filter {
	int descriptor;
	bool installed;
	bool colours;          /* and carriage returns */
	struct buffer pending; /* the start of a character or colour that the next write completes */
};

static struct filter output = {.descriptor = STDOUT_FILENO};
static struct filter errors = {.descriptor = STDERR_FILENO};
static struct slice given_namespace;

/* The size of the sequence "ESC [ digits ; digits m" that `text` starts with. 0: there is none; SIZE_MAX: it is incomplete. */
static size_t colour_size(struct slice text)
{
	if (text.data[0] != '\033' || (text.size > 1 && text.data[1] != '['))
		return 0;
	for (size_t at = 2; at < COLOUR_SIZE_MAX; at++) {
		if (at >= text.size)
			return SIZE_MAX;
		if (text.data[at] != ';' && (text.data[at] < '0' || text.data[at] > '9'))
			return text.data[at] == 'm' ? at + 1 : 0;
	}
	return 0;
}

static bool is_incomplete_character(struct slice text)
{
	if (text.size >= 4 || (unsigned char)text.data[0] < 0xC2 || utf8_length(text.data, text.data + text.size) != 0)
		return false;
	for (size_t i = 1; i < text.size; i++) {
		if (((unsigned char)text.data[i] & 0xC0) != 0x80)
			return false;
	}
	return true;
}

/* Returns how many bytes at the start of the text pass without terminal_next, or SIZE_MAX if the next write decides. */
static size_t kept_size(const struct filter *filter, struct slice text)
{
	size_t plain = terminal_plain_size(text);
	if (plain > 0)
		return plain;
	if (filter->colours)
		return text.data[0] == '\r' ? 1 : colour_size(text);
	if (text.data[0] != '\r')
		return 0;
	return text.size == 1 ? SIZE_MAX : text.data[1] == '\n'; /* CR LF hides nothing. */
}

static ssize_t write_filtered(void *context, const char *bytes, size_t size)
{
	struct filter *filter = context;
	struct buffer shown = BUFFER_EMPTY;
	if (given_namespace.size != 0 && filter == &errors)
		namespace_advise(given_namespace, (struct slice){bytes, size}, &filter->pending);
	else if (filter == &errors)
		namespace_resolve_advice((struct slice){bytes, size}, &filter->pending);
	else
		buffer_append(&filter->pending, bytes, size);
	struct slice text = buffer_slice(&filter->pending);
	while (text.size > 0) {
		size_t kept = kept_size(filter, text);
		if (kept == SIZE_MAX || is_incomplete_character(text))
			break;
		if (kept == 0) {
			buffer_append_slice(&shown, terminal_next(&text));
			continue;
		}
		buffer_append(&shown, text.data, kept);
		text = (struct slice){text.data + kept, text.size - kept};
	}
	buffer_consume(&filter->pending, filter->pending.size - text.size);
	bool written = file_write_all(filter->descriptor, buffer_slice(&shown)) == 0;
	buffer_finish(&shown);
	return written ? (ssize_t)size : 0;
}

static void replace(FILE **stream, struct filter *filter, int buffering)
{
	FILE *filtered = fopencookie(filter, "w", (cookie_io_functions_t){.write = write_filtered});
	if (filtered == NULL)
		return;
	setvbuf(filtered, NULL, buffering, 0);
	fflush(*stream);
	*stream = filtered;
	filter->installed = true;
}

void safe_streams_install(void)
{
	if (isatty(STDOUT_FILENO))
		replace(&stdout, &output, _IOLBF);
	replace(&stderr, &errors, _IONBF);
}

void safe_streams_begin_report(void)
{
	if (!output.installed)
		replace(&stdout, &output, _IOFBF);
}

void safe_streams_set_namespace(const char *name)
{
	given_namespace = slice_of(name);
}

bool safe_streams_payload(const void *bytes, size_t size)
{
	if (size == 0 || !output.installed)
		return size == 0 || fwrite(bytes, 1, size, stdout) == size;
	fflush(stdout);
	output.colours = true;
	bool written = fwrite(bytes, 1, size, stdout) == size && fflush(stdout) == 0;
	output.colours = false;
	return written;
}

void safe_streams_control(const char *sequence)
{
	file_write_all(STDERR_FILENO, slice_of(sequence));
}
