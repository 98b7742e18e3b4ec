#include "workflow/types/quantity.h"

#include "base/json.h"

#include <string.h>

#define PLACES_MAX 6

static bool is_digit(char character)
{
	return character >= '0' && character <= '9';
}

bool quantity_decimal(struct slice text, uint64_t unit, uint64_t most, bool exact, uint64_t *ret_value)
{
	uint64_t whole = 0;
	uint64_t rest = 0;
	uint64_t scale = 1;
	size_t at = 0;
	for (; at < text.size && is_digit(text.data[at]); at++) {
		whole = whole * 10 + (uint64_t)(text.data[at] - '0');
		if (whole > most / unit)
			return false;
	}
	if (at == 0)
		return false;
	if (at < text.size && text.data[at] == '.') {
		size_t first = ++at;
		for (; at < text.size && is_digit(text.data[at]) && at - first < PLACES_MAX; at++, scale *= 10)
			rest = rest * 10 + (uint64_t)(text.data[at] - '0');
		if (at == first)
			return false;
	}
	uint64_t part = rest * unit / scale;
	if (at < text.size || (exact && rest * unit % scale != 0) || part > most || whole * unit > most - part)
		return false;
	*ret_value = whole * unit + part;
	return true;
}

/* The number that `text` begins with, and the rest after any spaces. */
static struct slice split_unit(struct slice text, struct slice *ret_unit)
{
	size_t size = 0;
	while (size < text.size && (is_digit(text.data[size]) || text.data[size] == '.'))
		size++;
	size_t unit = size;
	while (unit < text.size && text.data[unit] == ' ')
		unit++;
	*ret_unit = (struct slice){text.data + unit, text.size - unit};
	return (struct slice){text.data, size};
}

/* In bytes; 0: it is not a unit. */
static uint64_t unit_size(struct slice unit)
{
	static const char prefixes[] = "kmgt";
	if (unit.size == 0 || slice_is_any_case(unit, "b"))
		return 1;
	const char *prefix = strchr(prefixes, unit.data[0] | 0x20);
	struct slice rest = {unit.data + 1, unit.size - 1};
	bool decimal = slice_is_any_case(rest, "b");
	if (prefix == NULL || !(decimal || rest.size == 0 || slice_is_any_case(rest, "i") || slice_is_any_case(rest, "ib")))
		return 0;
	uint64_t size = 1;
	for (const char *at = prefixes; at <= prefix; at++)
		size *= decimal ? 1000 : 1024;
	return size;
}

bool quantity_bytes(struct slice text, uint64_t most, uint64_t *ret_bytes)
{
	struct slice unit;
	struct slice number = split_unit(text, &unit);
	uint64_t size = unit_size(unit);
	return size != 0 && quantity_decimal(number, size, most, size == 1, ret_bytes);
}

bool quantity_bytes_is_simple(struct slice text)
{
	struct slice unit;
	struct slice number = split_unit(text, &unit);
	return number.size + unit.size == text.size && (unit.size == 0 || slice_is(unit, "B") || slice_is(unit, "KiB") ||
	                                                slice_is(unit, "MiB") || slice_is(unit, "GiB") || slice_is(unit, "TiB"));
}

bool quantity_ports(struct slice text, uint16_t *ret_low, uint16_t *ret_high)
{
	const char *dash = text.size != 0 ? memchr(text.data, '-', text.size) : NULL;
	size_t first = dash != NULL ? (size_t)(dash - text.data) : 0;
	long long low;
	long long high;
	if (dash == NULL || json_integer((struct slice){text.data, first}, 1, UINT16_MAX, &low) != 0 ||
	    json_integer((struct slice){dash + 1, text.size - first - 1}, low, UINT16_MAX, &high) != 0)
		return false;
	*ret_low = (uint16_t)low;
	*ret_high = (uint16_t)high;
	return true;
}
