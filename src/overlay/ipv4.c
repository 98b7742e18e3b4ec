/* See ipv4.h. */
#include "overlay/ipv4.h"

/* Takes a number and the character after it, which is NUL for the end of the text. */
static bool take_number(struct slice *text, uint32_t most, char after, uint32_t *ret_number)
{
	uint32_t number = 0;
	size_t size = 0;
	for (; size < text->size && size < 3 && text->data[size] >= '0' && text->data[size] <= '9'; size++)
		number = 10 * number + (uint32_t)(text->data[size] - '0');
	if (size == 0 || number > most || (size > 1 && text->data[0] == '0'))
		return false;
	if (after == '\0' ? size != text->size : size == text->size || text->data[size++] != after)
		return false;
	*text = (struct slice){text->data + size, text->size - size};
	*ret_number = number;
	return true;
}

static bool take_address(struct slice *text, char after, uint32_t *ret_address)
{
	uint32_t parts[4];
	if (!take_number(text, 255, '.', &parts[0]) || !take_number(text, 255, '.', &parts[1]) ||
	    !take_number(text, 255, '.', &parts[2]) || !take_number(text, 255, after, &parts[3]))
		return false;
	*ret_address = IPV4(parts[0], parts[1], parts[2], parts[3]);
	return true;
}

bool ipv4_parse(struct slice text, uint32_t *ret_address)
{
	return take_address(&text, '\0', ret_address);
}

static uint32_t host_bits(struct ipv4_range range)
{
	return range.prefix < 32 ? UINT32_MAX >> range.prefix : 0;
}

bool ipv4_range_parse(struct slice text, struct ipv4_range *ret_range)
{
	struct ipv4_range range;
	if (!take_address(&text, '/', &range.first) || !take_number(&text, 32, '\0', &range.prefix) ||
	    (range.first & host_bits(range)) != 0)
		return false;
	*ret_range = range;
	return true;
}

uint32_t ipv4_range_last(struct ipv4_range range)
{
	return range.first | host_bits(range);
}

bool ipv4_range_has(struct ipv4_range range, uint32_t address)
{
	return address >= range.first && address <= ipv4_range_last(range);
}

bool ipv4_ranges_overlap(struct ipv4_range left, struct ipv4_range right)
{
	return ipv4_range_has(left, right.first) || ipv4_range_has(right, left.first);
}
