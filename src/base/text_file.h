/* Decodes a text file as editors and spreadsheets save it, so that its reader sees only UTF-8 and LF.
 *
 * A file is UTF-8 unless a byte order mark says that it is UTF-16 or UTF-32. Legacy encodings such as Windows-1252 cannot
 * be told apart, so they are refused. */
#ifndef CLUSTERD_BASE_TEXT_FILE_H
#define CLUSTERD_BASE_TEXT_FILE_H

#include "base/buffer.h"
#include "base/error.h"

/* Appends the text without its byte order mark, and with LF for each CR LF or CR. Returns ERR_INVALID, and names the
 * line, if it has a NUL or an invalid character. All of it is appended even then, and utf8_is_text is false for those
 * parts, so a caller can name the place in its own terms. */
int text_file_decode(struct slice bytes, struct buffer *out, struct error *error);

#endif
