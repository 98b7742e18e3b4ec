/* Lays out the --help of clusterd and clusterctl for the terminal that the process runs in. Lines break at spaces; a word
 * that is wider than the terminal stays whole. */
#ifndef CLUSTERD_PROCESS_HELP_TEXT_H
#define CLUSTERD_PROCESS_HELP_TEXT_H

#include "base/buffer.h"

/* Appends `text`, wrapped, and a newline. Newlines in the text are kept. */
void help_paragraph(struct buffer *out, const char *text);
/* Appends a row of two columns. The text starts on the next line if the head is wider than `head_width`, and always on a
 * terminal that has no room for two columns. */
void help_row(struct buffer *out, const char *head, size_t head_width, const char *text);

#endif
