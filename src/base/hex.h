/* Lower-case hexadecimal text of bytes, for ids, digests and tokens. */
#ifndef CLUSTERD_BASE_HEX_H
#define CLUSTERD_BASE_HEX_H

#include "base/buffer.h"

/* Writes 2 * size digits and a NUL, and returns the address of the NUL. */
char *hex_encode(const void *bytes, size_t size, char *ret_text);
void hex_append(struct buffer *out, const void *bytes, size_t size);
/* The number that the first 16 characters stand for. They must be lower-case hexadecimal digits. */
uint64_t hex_number(const char *digits);

#endif
