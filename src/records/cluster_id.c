/* See cluster_id.h. */
#include "records/cluster_id.h"

#include "base/hex.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { COUNTER_AT = 8, ORIGIN_AT = 16, DIGITS = 32 };

bool cluster_id_is_valid(const char *id)
{
	return strlen(id) == DIGITS && strspn(id, "0123456789abcdef") == DIGITS;
}

void cluster_id_inherit(char *id, const char *parent)
{
	if (cluster_id_is_valid(parent))
		snprintf(id + COUNTER_AT, DIGITS - COUNTER_AT + 1, "%08" PRIx32 "%.16s",
		         (uint32_t)(hex_number(parent) + 1), parent + ORIGIN_AT);
}

bool cluster_id_continues(const char *id, const char *expected)
{
	if (!cluster_id_is_valid(id) || !cluster_id_is_valid(expected) ||
	    strcmp(id + ORIGIN_AT, expected + ORIGIN_AT) != 0)
		return false;
	/* The counter begins anywhere, and so can wrap around. */
	return strcmp(id, expected) == 0 || (int32_t)(hex_number(id) - hex_number(expected)) > 0;
}
