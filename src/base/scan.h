/* Looks at 16 bytes at once. Values pass through a node as text, so searching that text is most of what a large one costs.
 * The compiler turns these vectors into the instructions of the target, or into loops if it has none. */
#ifndef CLUSTERD_BASE_SCAN_H
#define CLUSTERD_BASE_SCAN_H

#include <stdint.h>
#include <string.h>

#define SCAN_WIDTH 16

typedef signed char scan_bytes __attribute__((vector_size(SCAN_WIDTH)));

static inline __attribute__((always_inline)) scan_bytes scan_load(const char *at)
{
	scan_bytes bytes;
	memcpy(&bytes, at, sizeof bytes);
	return bytes;
}

/* Takes the result of a comparison. Bit N of the mask is set if it was true for byte N. */
static inline __attribute__((always_inline)) uint64_t scan_mask(scan_bytes matches)
{
#ifdef __SSE2__
	typedef char characters __attribute__((vector_size(SCAN_WIDTH)));
	return (uint64_t)__builtin_ia32_pmovmskb128((characters)matches);
#else
	/* Each byte keeps a different bit, so that the sum of eight bytes is their mask. */
	const scan_bytes bits = matches & (scan_bytes){1, 2, 4, 8, 16, 32, 64, -128, 1, 2, 4, 8, 16, 32, 64, -128};
	uint64_t halves[2];
	memcpy(halves, &bits, sizeof halves);
	return (halves[0] * 0x0101010101010101u) >> 56 | (halves[1] * 0x0101010101010101u) >> 56 << 8;
#endif
}

/* Returns the first place where a word may begin, or `end`. The word begins with these two lowercase letters, each in any
 * case or as a JSON escape. It may also return other places, so the caller must read the word itself. */
const char *scan_for_word(const char *at, const char *end, char first, char second);
/* Returns true if the text has 64 hexadecimal digits in a row, each in any case or as a JSON escape, as every hash of a file
 * and every link has. It may also return true for similar texts. It reads only a third of most texts. */
bool scan_may_have_hash(const char *start, const char *end);

#endif
