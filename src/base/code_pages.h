/* Converts text from the encodings with one byte per character in which spreadsheets save CSV. The tables are here because
 * a statically linked program cannot load those of iconv. */
#ifndef CLUSTERD_BASE_CODE_PAGES_H
#define CLUSTERD_BASE_CODE_PAGES_H

#include "base/buffer.h"
#include "base/error.h"

/* Replaces `text` with its UTF-8, unless it has a byte order mark. A byte without a character becomes invalid UTF-8, so that
 * the reader can name its place. ERR_INVALID: the name is unknown. */
int code_page_convert(const char *name, struct buffer *text, struct error *error);

#endif
