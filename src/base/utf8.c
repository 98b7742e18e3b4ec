#include "base/utf8.h"

size_t utf8_decode(struct slice text, uint32_t *ret_character)
{
	size_t size = text.size > 0 ? utf8_length(text.data, text.data + text.size) : 0;
	if (size == 0)
		return 0;
	unsigned char lead = (unsigned char)text.data[0];
	uint32_t character = size == 1 ? lead : (uint32_t)lead & (0x7Fu >> size);
	for (size_t i = 1; i < size; i++)
		character = character << 6 | ((unsigned char)text.data[i] & 0x3Fu);
	*ret_character = character;
	return size;
}

bool utf8_is_control(uint32_t character)
{
	return character < 0x20 || (character >= 0x7F && character <= 0x9F);
}

struct range {
	uint32_t first;
	uint32_t last;
};

static bool in_ranges(uint32_t character, const struct range *ranges, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (character >= ranges[i].first && character <= ranges[i].last)
			return true;
	}
	return false;
}

uint32_t utf8_width(uint32_t character)
{
	/* The large blocks of Unicode's EastAsianWidth W and F, and of its marks: enough to put a caret in place. */
	static const struct range wide[] = {
		{0x1100, 0x115F},   {0x2E80, 0xA4CF},   {0xAC00, 0xD7A3},   {0xF900, 0xFAFF},   {0xFE30, 0xFE6F},
		{0xFF00, 0xFF60},   {0xFFE0, 0xFFE6},   {0x1F300, 0x1F64F}, {0x1F680, 0x1F6FF}, {0x1F900, 0x1F9FF},
		{0x20000, 0x3FFFD},
	};
	static const struct range combining[] = {
		{0x0300, 0x036F}, {0x200B, 0x200F}, {0x20D0, 0x20F0}, {0xFE00, 0xFE0F},
	};
	if (character < 0x300)
		return 1;
	if (in_ranges(character, combining, sizeof combining / sizeof combining[0]))
		return 0;
	return in_ranges(character, wide, sizeof wide / sizeof wide[0]) ? 2 : 1;
}

bool utf8_is_bidi_control(uint32_t character)
{
	return (character >= 0x202A && character <= 0x202E) || (character >= 0x2066 && character <= 0x2069);
}
