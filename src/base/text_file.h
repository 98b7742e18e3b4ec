/* Decodes a text file as editors and spreadsheets save it, so that its reader sees only UTF-8 and LF.
 *
 * A file is UTF-8 unless a byte order mark says that it is UTF-16 or UTF-32. Legacy encodings such as Windows-1252 cannot
 * be told apart, so they are refused unless the user names one. This is the only place that converts text, with libunistring. */
#ifndef CLUSTERD_BASE_TEXT_FILE_H
#define CLUSTERD_BASE_TEXT_FILE_H

#include "base/buffer.h"
#include "base/error.h"

#include <stdint.h>

#define UTF8_MARK "\xEF\xBB\xBF"
#define TEXT_FILE_INVALID "\xFF" /* What is no character becomes this byte, which is invalid in UTF-8. */
#define CODE_PAGE_UNASSIGNED 0xFFFD

/* Appends the text without its byte order mark, and with LF for each CR LF or CR. Returns ERR_INVALID, and names the
 * line, if it has a NUL or an invalid character. All of it is appended even then, and utf8_is_text is false for those
 * parts, so a caller can name the place in its own terms. */
int text_file_decode(struct slice bytes, struct buffer *out, struct error *error);

/* The two steps of text_file_decode that leave line ends alone, for formats in which a CR can be data.
 * The first converts UTF-16 and UTF-32, with their mark, and changes no byte of any other text. The second is inline, so
 * that the client library needs no libunistring. */
void text_file_to_utf8(struct buffer *text);
static inline struct slice text_without_mark(struct slice text)
{
	bool has_mark = text.size >= 3 && memcmp(text.data, UTF8_MARK, 3) == 0;
	return has_mark ? (struct slice){text.data + 3, text.size - 3} : text;
}

/* As text_file_to_utf8, but in a text without a mark, the bytes from 128 up stand for the characters in `code_page`,
 * unless that is NULL. */
void text_file_from_code_page(const uint16_t *code_page, struct buffer *text);
/* Whether text_file_to_utf8 would convert these bytes. */
bool text_file_is_wide(struct slice bytes);

/* The line that has the byte at `offset`, without its end and the file's mark. Lines are numbered from 1. */
struct slice text_line_at(struct slice text, size_t offset, size_t *ret_number);

#endif
