/* Replaces characters that a terminal would interpret; see terminal.h. */
#include "base/terminal.h"

#include "base/utf8.h"

static bool is_direction_mark(uint32_t character)
{
	return character == 0x061C || character == 0x200E || character == 0x200F;
}

size_t terminal_plain_size(struct slice text)
{
	size_t size = 0;
	while (size < text.size && text.data[size] >= ' ' && text.data[size] <= '~')
		size++;
	return size;
}

struct slice terminal_next(struct slice *text)
{
	uint32_t character = 0;
	size_t size = utf8_decode(*text, &character);
	struct slice first = {text->data, size > 0 ? size : 1};
	*text = (struct slice){text->data + first.size, text->size - first.size};
	bool is_control = utf8_is_control(character) && character != '\t' && character != '\n';
	if (size == 0 || is_control || utf8_is_bidi_control(character) || is_direction_mark(character))
		return SLICE("\xEF\xBF\xBD");
	return first;
}
