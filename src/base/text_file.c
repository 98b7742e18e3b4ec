/* See text_file.h. */
#include "base/text_file.h"

#include "base/line_ends.h"
#include "base/utf8.h"

#define NOT_UTF8 '\xFF'

struct encoding {
	struct slice mark;
	size_t width; /* of a code unit */
	bool big_endian;
};

/* The first one that matches applies, and the last always matches. */
static const struct encoding encodings[] = {
	{{"\xFF\xFE\0\0", 4}, 4, false}, {{"\0\0\xFE\xFF", 4}, 4, true},  {{"\xFF\xFE", 2}, 2, false},
	{{"\xFE\xFF", 2}, 2, true},      {{"\xEF\xBB\xBF", 3}, 1, false}, {{"", 0}, 1, false},
};

/* UINT32_MAX if the bytes end too early. */
static uint32_t unit_at(const struct encoding *encoding, struct slice bytes, size_t at)
{
	uint32_t unit = 0;
	if (at + encoding->width > bytes.size)
		return UINT32_MAX;
	for (size_t i = 0; i < encoding->width; i++)
		unit = unit << 8 | (unsigned char)bytes.data[at + (encoding->big_endian ? i : encoding->width - 1 - i)];
	return unit;
}

static void convert(const struct encoding *encoding, struct slice bytes, struct buffer *out)
{
	for (size_t at = 0; at < bytes.size; at += encoding->width) {
		uint32_t scalar = unit_at(encoding, bytes, at);
		uint32_t next = unit_at(encoding, bytes, at + encoding->width);
		if (encoding->width == 2 && scalar >= 0xD800 && scalar < 0xDC00 && next >= 0xDC00 && next < 0xE000) {
			scalar = 0x10000 + ((scalar - 0xD800) << 10) + (next - 0xDC00);
			at += 2;
		}
		char character[4];
		if (scalar > 0x10FFFF || (scalar >= 0xD800 && scalar < 0xE000))
			buffer_append_char(out, NOT_UTF8);
		else
			buffer_append(out, character, utf8_write(scalar, character));
	}
}

static const struct encoding *encoding_of(struct slice bytes)
{
	const struct encoding *encoding = encodings;
	while (encoding->mark.size > 0 &&
	       (bytes.size < encoding->mark.size || memcmp(bytes.data, encoding->mark.data, encoding->mark.size) != 0))
		encoding++;
	return encoding;
}

void text_file_to_utf8(struct buffer *text)
{
	struct buffer converted = BUFFER_EMPTY;
	const struct encoding *encoding = encoding_of(buffer_slice(text));
	if (encoding->width == 1)
		return;
	convert(encoding, buffer_slice(text), &converted);
	buffer_finish(text);
	*text = converted;
}

struct slice text_without_mark(struct slice text)
{
	const struct encoding *encoding = encoding_of(text);
	if (encoding->width > 1 || encoding->mark.size == 0)
		return text;
	return (struct slice){text.data + encoding->mark.size, text.size - encoding->mark.size};
}

struct slice text_line_at(struct slice text, size_t offset, size_t *ret_number)
{
	struct slice rest = text.size > 0 ? text_without_mark(text) : SLICE("");
	for (*ret_number = 1;; ++*ret_number) {
		struct slice line = line_take(&rest);
		if (rest.data == line.data + line.size || text.size - rest.size > offset)
			return line;
	}
}

int text_file_decode(struct slice bytes, struct buffer *out, struct error *error)
{
	struct buffer converted = BUFFER_EMPTY;
	const struct encoding *encoding = encoding_of(bytes);
	int code = 0;
	if (bytes.size == 0)
		return 0;
	struct slice text = {bytes.data + encoding->mark.size, bytes.size - encoding->mark.size};
	if (encoding->width > 1) {
		convert(encoding, text, &converted);
		text = buffer_slice(&converted);
	}
	for (size_t number = 1; text.size > 0; number++) {
		struct slice line = line_take(&text);
		buffer_append_slice(out, line);
		if (text.data != line.data + line.size)
			buffer_append_char(out, '\n');
		if (code == 0 && !utf8_is_text(line))
			code = error_set(error, ERR_INVALID, "line %zu is not UTF-%zu text; save the file as UTF-8",
			                 number, 8 * encoding->width);
	}
	buffer_finish(&converted);
	return code;
}
