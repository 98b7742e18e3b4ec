/* See text_file.h. */
#include "base/text_file.h"

#include "base/line_ends.h"
#include "base/utf8.h"

#include <unistr.h>

struct encoding {
	struct slice mark;
	size_t width; /* of a code unit */
	bool big_endian;
	const uint16_t *code_page;
};

/* The first one that matches applies, and the last always matches. */
static const struct encoding encodings[] = {
	{{"\xFF\xFE\0\0", 4}, .width = 4}, {{"\0\0\xFE\xFF", 4}, .width = 4, .big_endian = true},
	{{"\xFF\xFE", 2}, .width = 2},     {{"\xFE\xFF", 2}, .width = 2, .big_endian = true},
	{{UTF8_MARK, 3}, .width = 1},      {{"", 0}, .width = 1},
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

/* Takes the character at `*at`. The result is no scalar value if there is no character. */
static ucs4_t take_character(const struct encoding *encoding, struct slice bytes, size_t *at)
{
	ucs4_t character = unit_at(encoding, bytes, *at);
	*at += encoding->width;
	if (encoding->code_page != NULL && character >= 0x80) {
		character = encoding->code_page[character - 0x80];
		return character != CODE_PAGE_UNASSIGNED ? character : UINT32_MAX;
	}
	uint16_t pair[] = {(uint16_t)character, (uint16_t)unit_at(encoding, bytes, *at)};
	ucs4_t joined;
	if (encoding->width != 2 || u16_mbtoucr(&joined, pair, 2) != 2)
		return character;
	*at += encoding->width;
	return joined;
}

static void convert(const struct encoding *encoding, struct slice bytes, struct buffer *out)
{
	for (size_t at = 0; at < bytes.size;) {
		uint8_t encoded[4];
		int size = u8_uctomb(encoded, take_character(encoding, bytes, &at), sizeof encoded);
		if (size > 0)
			buffer_append(out, encoded, (size_t)size);
		else
			buffer_append_string(out, TEXT_FILE_INVALID);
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

bool text_file_is_wide(struct slice bytes)
{
	return encoding_of(bytes)->width > 1;
}

void text_file_from_code_page(const uint16_t *code_page, struct buffer *text)
{
	struct buffer converted = BUFFER_EMPTY;
	struct encoding encoding = *encoding_of(buffer_slice(text));
	encoding.code_page = encoding.mark.size == 0 ? code_page : NULL;
	if (encoding.width == 1 && encoding.code_page == NULL)
		return;
	convert(&encoding, buffer_slice(text), &converted);
	buffer_finish(text);
	*text = converted;
}

void text_file_to_utf8(struct buffer *text)
{
	text_file_from_code_page(NULL, text);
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
