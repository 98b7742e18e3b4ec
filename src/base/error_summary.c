/* See error_summary.h. */
#include "base/error_summary.h"

#include "base/line_ends.h"
#include "base/utf8.h"

#include <string.h>

#define GAP " … "

/* Leaves out the sequences that consist of an escape, a bracket, parameters and a letter. */
static void append_plain(struct buffer *out, struct slice line)
{
	for (size_t i = 0; i < line.size; i++) {
		if (line.data[i] != '\033' || i + 1 == line.size || line.data[i + 1] != '[')
			buffer_append_char(out, line.data[i]);
		else
			for (i += 2; i < line.size && line.data[i] >= '0' && line.data[i] <= '?';)
				i++;
	}
}

void error_summary_append(struct buffer *out, struct slice error, size_t size_max)
{
	struct buffer lines = BUFFER_EMPTY, line = BUFFER_EMPTY;
	while (error.size > 0) {
		buffer_clear(&line);
		append_plain(&line, line_take(&error));
		const char *text = buffer_string(&line);
		size_t indent = strspn(text, " \t");
		if (text[indent] != '\0' && (indent == 0 || strncmp(text + indent, "at ", 3) != 0))
			buffer_format(&lines, "%s\n", text + indent);
	}
	buffer_clear(&line);
	buffer_append_in_one_line(&line, buffer_slice(&lines));
	struct slice whole = buffer_slice(&line);
	if (whole.size > size_max) {
		buffer_format(out, "%.*s" GAP, SLICE_ARGS(utf8_cut(whole, size_max / 3)));
		whole = utf8_tail(whole, size_max - size_max / 3 - strlen(GAP));
	}
	buffer_append_slice(out, whole);
	buffer_finish(&lines);
	buffer_finish(&line);
}
