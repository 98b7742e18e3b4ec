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

/* The two steps of text_file_decode that leave line ends alone, for formats in which a CR can be data.
 * The first converts UTF-16 and UTF-32, with their mark, and changes no byte of any other text. */
void text_file_to_utf8(struct buffer *text);
struct slice text_without_mark(struct slice text);

/* The line that has the byte at `offset`, without its end and the file's mark. Lines are numbered from 1. */
struct slice text_line_at(struct slice text, size_t offset, size_t *ret_number);

#endif
