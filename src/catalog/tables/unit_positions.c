/* See unit_positions.h. The row has the first position and the length of each range, in ascending order. */
#include "catalog/tables/unit_positions.h"

#include "catalog/statement.h"

#include <inttypes.h>
#include <stdlib.h>

#define META_DELETED_UNITS SLICE("deleted_units")

struct range {
	uint64_t first, count;
};

static bool take_range(const char **text, struct range *ret_range)
{
	char *end;
	ret_range->first = strtoull(*text, &end, 10);
	ret_range->count = strtoull(end, &end, 10);
	*text = end;
	return ret_range->count != 0;
}

static int read_ranges(struct catalog *catalog, struct buffer *out)
{
	int result = STATEMENT_TEXT(catalog, STATEMENT_META_GET, out, sql_name(META_DELETED_UNITS));
	return result < 0 ? result : 0;
}

int catalog_unit_rank(struct catalog *catalog, uint64_t position, uint64_t *ret_rank)
{
	struct buffer ranges = BUFFER_EMPTY;
	struct range range;
	int result = read_ranges(catalog, &ranges);
	*ret_rank = position;
	for (const char *text = buffer_string(&ranges); take_range(&text, &range) && range.first <= position;)
		*ret_rank = position < range.first + range.count ? 0 : *ret_rank - range.count;
	buffer_finish(&ranges);
	return result;
}

int catalog_unit_position(struct catalog *catalog, uint64_t rank, uint64_t *ret_position)
{
	struct buffer ranges = BUFFER_EMPTY;
	struct range range;
	int result = read_ranges(catalog, &ranges);
	*ret_position = rank;
	for (const char *text = buffer_string(&ranges); take_range(&text, &range) && range.first <= *ret_position;)
		*ret_position += range.count;
	buffer_finish(&ranges);
	return result;
}

static void print_range(struct buffer *out, struct range range)
{
	buffer_format(out, "%" PRIu64 " %" PRIu64 " ", range.first, range.count);
}

int catalog_unit_note_deleted(struct catalog *catalog, uint64_t rank)
{
	struct buffer before = BUFFER_EMPTY, after = BUFFER_EMPTY;
	struct range range, added = {.count = 1};
	int result = catalog_unit_position(catalog, rank, &added.first);
	if (result == 0)
		result = read_ranges(catalog, &before);
	for (const char *text = buffer_string(&before); take_range(&text, &range);) {
		if (range.first + range.count < added.first) {
			print_range(&after, range);
		} else if (added.first + added.count < range.first) {
			print_range(&after, added);
			added = range;
		} else {
			added.first = range.first < added.first ? range.first : added.first;
			added.count += range.count;
		}
	}
	print_range(&after, added);
	if (result == 0)
		result = STATEMENT_RUN(catalog, STATEMENT_META_SET, sql_name(META_DELETED_UNITS),
		                       sql_name(buffer_slice(&after)));
	buffer_finish(&before);
	buffer_finish(&after);
	return result;
}
