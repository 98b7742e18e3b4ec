#include "base/buffer.h"

#include "base/memory.h"

#include <assert.h>
#include <stdio.h>

#define ROOM_MIN 64 /* most texts are longer than a few bytes */

void buffer_finish(struct buffer *buffer)
{
	mem_free(buffer->data);
	*buffer = BUFFER_EMPTY;
}

void buffer_clear(struct buffer *buffer)
{
	buffer->size = 0;
}

/* Apart from buffer_reserve, so that the functions below inline that. */
static __attribute__((noinline)) char *grow(struct buffer *buffer, size_t size)
{
	assert(size < SIZE_MAX - buffer->size);
	size_t needed = buffer->size + size;
	mem_grow(buffer->data, buffer->capacity, needed > ROOM_MIN ? needed : ROOM_MIN);
	return buffer->data + buffer->size;
}

char *buffer_reserve(struct buffer *buffer, size_t size)
{
	bool fits = buffer->data != NULL && size <= buffer->capacity - buffer->size;
	return fits ? buffer->data + buffer->size : grow(buffer, size);
}

void buffer_append(struct buffer *buffer, const void *data, size_t size)
{
	if (size == 0)
		return;
	memcpy(buffer_reserve(buffer, size), data, size);
	buffer->size += size;
}

void buffer_append_slice(struct buffer *buffer, struct slice slice)
{
	buffer_append(buffer, slice.data, slice.size);
}

void buffer_append_string(struct buffer *buffer, const char *string)
{
	buffer_append(buffer, string, strlen(string));
}

void buffer_append_char(struct buffer *buffer, char character)
{
	*buffer_reserve(buffer, 1) = character;
	buffer->size++;
}

void buffer_append_decimal(struct buffer *buffer, int64_t value)
{
	char text[sizeof "-9223372036854775808"];
	size_t at = sizeof text;
	uint64_t rest = value < 0 ? -(uint64_t)value : (uint64_t)value;
	do {
		text[--at] = (char)('0' + rest % 10);
		rest /= 10;
	} while (rest != 0);
	if (value < 0)
		text[--at] = '-';
	buffer_append(buffer, text + at, sizeof text - at);
}

void buffer_formatv(struct buffer *buffer, const char *format, va_list args)
{
	va_list again;
	va_copy(again, args);
	size_t room = buffer->capacity - buffer->size;
	int length = vsnprintf(room != 0 ? buffer->data + buffer->size : NULL, room, format, args);
	assert(length >= 0);
	if ((size_t)length >= room) {
		char *place = buffer_reserve(buffer, (size_t)length + 1);
		vsnprintf(place, (size_t)length + 1, format, again);
	}
	va_end(again);
	buffer->size += (size_t)length;
}

void buffer_format(struct buffer *buffer, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	buffer_formatv(buffer, format, args);
	va_end(args);
}

void buffer_append_u32(struct buffer *buffer, uint32_t value)
{
	unsigned char bytes[4];
	for (int i = 0; i < 4; i++)
		bytes[i] = (unsigned char)(value >> (8 * i));
	buffer_append(buffer, bytes, sizeof bytes);
}

void buffer_append_u64(struct buffer *buffer, uint64_t value)
{
	buffer_append_u32(buffer, (uint32_t)value);
	buffer_append_u32(buffer, (uint32_t)(value >> 32));
}

void buffer_consume(struct buffer *buffer, size_t size)
{
	assert(size <= buffer->size);
	if (size == 0)
		return;
	buffer->size -= size;
	memmove(buffer->data, buffer->data + size, buffer->size);
}

const char *buffer_string(struct buffer *buffer)
{
	*buffer_reserve(buffer, 1) = '\0';
	return buffer->data;
}

struct slice buffer_slice(const struct buffer *buffer)
{
	return (struct slice){buffer->data != NULL ? buffer->data : "", buffer->size};
}

void buffer_append_in_one_line(struct buffer *buffer, struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] != '\n')
			buffer_append_char(buffer, text.data[i]);
		else if (i + 1 < text.size)
			buffer_append_string(buffer, i > 0 && strchr(".:", text.data[i - 1]) != NULL ? " " : "; ");
	}
}
