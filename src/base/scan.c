/* Skips the parts of a text in which a word cannot begin. See scan.h. */
#include "base/scan.h"

#include <stddef.h>

#define LOWER_CASE 0x20
#define ALL_BYTES ((1U << SCAN_WIDTH) - 1)

const char *scan_for_word(const char *at, const char *end, char first, char second)
{
	const scan_bytes firsts = (scan_bytes){0} + (signed char)first, seconds = (scan_bytes){0} + (signed char)second;
	for (; end - at > SCAN_WIDTH; at += SCAN_WIDTH) {
		scan_bytes these = scan_load(at), next = scan_load(at + 1);
		scan_bytes plain = ((these | LOWER_CASE) == firsts) &
		                   (((next | LOWER_CASE) == seconds) | (next == '\\'));
		uint64_t found = scan_mask(plain | ((these == '\\') & (next == 'u')));
		if (found != 0)
			return at + __builtin_ctzll(found);
	}
	while (at < end && (*at | LOWER_CASE) != first && *at != '\\')
		at++;
	return at;
}

/* The addition wraps around, and moves `low` to the least signed byte, so one comparison tests both bounds. */
static inline scan_bytes is_between(scan_bytes bytes, unsigned char low, unsigned char high)
{
	typedef unsigned char unsigned_bytes __attribute__((vector_size(SCAN_WIDTH)));
	return (scan_bytes)((unsigned_bytes)bytes + (unsigned char)(0x80 - low)) < (signed char)(high - low - 0x7F);
}

/* Whether each byte of the block may be a digit or its escape. The last range has the u, and the backslash in lower case. */
static inline bool is_all_digits(const char *at)
{
	scan_bytes bytes = scan_load(at), lower = bytes | LOWER_CASE;
	return scan_mask(is_between(bytes, '0', '9') | is_between(lower, 'a', 'f') | is_between(lower, 'u', '|')) ==
	       ALL_BYTES;
}

/* A hash covers three neighboring blocks, wherever it begins. So only every third block is tested, and then the blocks around it. */
bool scan_may_have_hash(const char *start, const char *end)
{
	const ptrdiff_t blocks = (end - start) / SCAN_WIDTH;
	for (ptrdiff_t block = 2; block < blocks; block += 3) {
		const char *at = start + block * SCAN_WIDTH;
		if (!is_all_digits(at))
			continue;
		int count = !is_all_digits(at - SCAN_WIDTH) ? 1 : is_all_digits(at - 2 * SCAN_WIDTH) ? 3 : 2;
		for (int i = 1; count < 3 && block + i < blocks && is_all_digits(at + i * SCAN_WIDTH); i++)
			count++;
		if (count == 3)
			return true;
	}
	return false;
}
