/* Skips the parts of a text in which a word cannot begin. See scan.h. */
#include "base/scan.h"

#define LOWER_CASE 0x20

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
