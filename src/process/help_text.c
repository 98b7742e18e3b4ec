/* Wraps help at the width of the terminal; see help_text.h. */
#include "process/help_text.h"

#include "base/json.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define WIDTH_DEFAULT 80
#define TEXT_WIDTH_MIN 30 /* of the second column */
#define HEAD_INDENT 2
#define CONTINUED_INDENT 6

/* The other standard streams are tried too, for `--help | less`. */
static size_t terminal_width(void)
{
	static const int streams[] = {STDOUT_FILENO, STDERR_FILENO, STDIN_FILENO};
	const char *variable = getenv("COLUMNS");
	long long columns;
	struct winsize size;
	if (variable != NULL && json_integer(slice_of(variable), 1, 100000, &columns) == 0)
		return (size_t)columns;
	for (size_t i = 0; i < sizeof streams / sizeof streams[0]; i++) {
		if (ioctl(streams[i], TIOCGWINSZ, &size) == 0 && size.ws_col > 0)
			return size.ws_col;
	}
	return WIDTH_DEFAULT;
}

/* Each character of the help takes one column. */
static size_t columns_of(const char *text, size_t size)
{
	size_t columns = 0;
	for (size_t i = 0; i < size; i++)
		columns += (text[i] & 0xC0) != 0x80;
	return columns;
}

/* Continues a line that has `column` columns so far, and indents further lines. Returns the length of the last line. */
static size_t wrap(struct buffer *out, const char *text, size_t column, size_t indent, size_t width)
{
	bool is_first = true;
	while (*(text += strspn(text, " ")) != '\0') {
		size_t size = strcspn(text, " \n");
		size_t columns = columns_of(text, size);
		if (size == 0 || (!is_first && column + 1 + columns > width)) {
			/* A long word, such as a path, is indented less if that makes it fit. */
			column = indent + columns > width && columns <= width ? width - columns : indent;
			buffer_format(out, "\n%*s", (int)column, "");
		} else if (!is_first) {
			buffer_append_char(out, ' ');
			column++;
		}
		buffer_append(out, text, size);
		column += columns;
		is_first = size == 0;
		text += size > 0 ? size : 1;
	}
	return column;
}

void help_paragraph(struct buffer *out, const char *text)
{
	wrap(out, text, 0, 0, terminal_width());
	buffer_append_char(out, '\n');
}

void help_row(struct buffer *out, const char *head, size_t head_width, const char *text)
{
	size_t width = terminal_width();
	size_t indent = HEAD_INDENT + head_width + 1;
	if (indent + TEXT_WIDTH_MIN > width)
		indent = CONTINUED_INDENT;
	buffer_format(out, "%*s", HEAD_INDENT, "");
	size_t column = wrap(out, head, HEAD_INDENT, HEAD_INDENT + 2, width);
	if (column >= indent || indent == CONTINUED_INDENT) {
		buffer_append_char(out, '\n');
		column = 0;
	}
	buffer_format(out, "%*s", (int)(indent - column), "");
	wrap(out, text, indent, indent, width);
	buffer_append_char(out, '\n');
}
