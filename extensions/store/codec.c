/* Reads and writes the numbers and netstrings of the store's messages. */
#include "codec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LENGTH_DIGITS_MAX 9

void *allocate(size_t size)
{
	void *memory = calloc(1, size != 0 ? size : 1);
	if (memory == NULL)
		abort();
	return memory;
}

int span_compare(struct span left, struct span right)
{
	size_t shorter = left.size < right.size ? left.size : right.size;
	int order = shorter != 0 ? memcmp(left.data, right.data, shorter) : 0;
	return order != 0 ? order : (left.size > right.size) - (left.size < right.size);
}

bool span_is(struct span span, const char *text)
{
	return span_compare(span, (struct span){text, strlen(text)}) == 0;
}

uint64_t hash_mix(uint64_t value)
{
	value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9u;
	value = (value ^ value >> 27) * 0x94D049BB133111EBu;
	return value ^ value >> 31;
}

uint64_t span_hash(struct span span)
{
	uint64_t hash = 0xCBF29CE484222325u;
	for (size_t i = 0; i < span.size; i++)
		hash = (hash ^ (unsigned char)span.data[i]) * 0x100000001B3u;
	return hash_mix(hash);
}

struct span bytes_span(const struct bytes *bytes)
{
	return (struct span){bytes->data != NULL ? bytes->data : "", bytes->size};
}

void bytes_finish(struct bytes *bytes)
{
	free(bytes->data);
	*bytes = (struct bytes){0};
}

void bytes_append(struct bytes *bytes, const void *data, size_t size)
{
	if (size == 0)
		return;
	if (bytes->data == NULL || bytes->size + size > bytes->capacity) {
		bytes->capacity = 2 * bytes->size + size + 64;
		char *grown = realloc(bytes->data, bytes->capacity);
		if (grown == NULL)
			abort();
		bytes->data = grown;
	}
	memcpy(bytes->data + bytes->size, data, size);
	bytes->size += size;
}

void bytes_assign(struct bytes *bytes, struct span span)
{
	bytes->size = 0;
	bytes_append(bytes, span.data, span.size);
}

void write_number(struct bytes *bytes, uint64_t number)
{
	unsigned char encoded[8];
	for (size_t i = 0; i < sizeof encoded; i++)
		encoded[i] = (unsigned char)(number >> 8 * i);
	bytes_append(bytes, encoded, sizeof encoded);
}

void write_string(struct bytes *bytes, struct span string)
{
	char length[24];
	bytes_append(bytes, length, (size_t)snprintf(length, sizeof length, "%zu:", string.size));
	bytes_append(bytes, string.data, string.size);
	bytes_append(bytes, ",", 1);
}

bool reader_has_more(const struct reader *reader)
{
	return !reader->bad && reader->rest.size != 0;
}

static struct span take(struct reader *reader, size_t size)
{
	if (reader->bad || size > reader->rest.size) {
		reader->bad = true;
		return (struct span){"", 0};
	}
	struct span taken = {reader->rest.data, size};
	reader->rest = (struct span){taken.data + size, reader->rest.size - size};
	return taken;
}

uint64_t read_number(struct reader *reader)
{
	struct span encoded = take(reader, 8);
	uint64_t number = 0;
	for (size_t i = 0; i < encoded.size; i++)
		number |= (uint64_t)(unsigned char)encoded.data[i] << 8 * i;
	return number;
}

struct span read_string(struct reader *reader)
{
	const char *text = reader->rest.data;
	size_t digits = 0;
	size_t size = 0;
	while (digits < reader->rest.size && digits < LENGTH_DIGITS_MAX && text[digits] >= '0' && text[digits] <= '9')
		size = size * 10 + (size_t)(text[digits++] - '0');
	struct span whole = take(reader, digits + size + 2);
	if (reader->bad || digits == 0 || whole.data[digits] != ':' || whole.data[whole.size - 1] != ',') {
		reader->bad = true;
		return (struct span){"", 0};
	}
	return (struct span){whole.data + digits + 1, size};
}

size_t names_set(struct bytes *names, struct span name, bool present, size_t limit)
{
	struct bytes kept = {0};
	size_t count = 0;
	for (struct reader reader = {.rest = bytes_span(names)}; reader_has_more(&reader);) {
		struct span other = read_string(&reader);
		if (span_compare(other, name) != 0) {
			write_string(&kept, other);
			count++;
		}
	}
	if (present && count < limit) {
		write_string(&kept, name);
		count++;
	}
	bytes_finish(names);
	*names = kept;
	return count;
}
