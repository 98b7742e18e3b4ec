/* Line ends in the files that people write: LF, CR LF, or CR alone. */
#ifndef CLUSTERD_BASE_LINE_ENDS_H
#define CLUSTERD_BASE_LINE_ENDS_H

#include "base/slice.h"

static inline bool line_ends_in_lone_cr(struct slice text, size_t at)
{
	return text.data[at] == '\r' && (at + 1 == text.size || text.data[at + 1] != '\n');
}

/* Removes the first line and its end from `text`, and returns the line. */
static inline struct slice line_take(struct slice *text)
{
	struct slice line = {text->data, 0};
	while (line.size < text->size && text->data[line.size] != '\n' && text->data[line.size] != '\r')
		line.size++;
	size_t taken = line.size;
	taken += taken < text->size && text->data[taken] == '\r';
	taken += taken < text->size && text->data[taken] == '\n';
	*text = (struct slice){text->data + taken, text->size - taken};
	return line;
}

#endif
