/* Hexadecimal encoding; see hex.h. */
#include "base/hex.h"

char *hex_encode(const void *bytes, size_t size, char *ret_text)
{
	static const char digits[] = "0123456789abcdef";
	const unsigned char *from = bytes;
	for (size_t i = 0; i < size; i++) {
		*ret_text++ = digits[from[i] >> 4];
		*ret_text++ = digits[from[i] & 15];
	}
	*ret_text = '\0';
	return ret_text;
}

void hex_append(struct buffer *out, const void *bytes, size_t size)
{
	hex_encode(bytes, size, buffer_reserve(out, 2 * size + 1));
	out->size += 2 * size;
}

uint64_t hex_number(const char *digits)
{
	uint64_t number = 0;
	for (int i = 0; i < 16; i++)
		number = number << 4 | (uint64_t)(digits[i] <= '9' ? digits[i] - '0' : digits[i] - 'a' + 10);
	return number;
}
