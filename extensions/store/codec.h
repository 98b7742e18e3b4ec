/* The encoding of the store's messages. A byte string is a netstring ("5:hello,"), so that a request can be written by
 * hand; a number is 8 bytes, little-endian. */
#ifndef STORE_CODEC_H
#define STORE_CODEC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Borrowed bytes. */
struct span {
	const char *data;
	size_t size;
};

/* Owned bytes that grow. Start with {0}. */
struct bytes {
	char *data;
	size_t size;
	size_t capacity;
};

/* After a read that fails, `bad` is set and all reads return zero or an empty span. */
struct reader {
	struct span rest;
	bool bad;
};

/* Returns zeroed memory. Like the node, the store aborts if there is none. */
void *allocate(size_t size);
int span_compare(struct span left, struct span right);
bool span_is(struct span span, const char *text);
/* Hashes are stored and are compared between nodes, so these two cannot change. */
uint64_t hash_mix(uint64_t value);
uint64_t span_hash(struct span span);

struct span bytes_span(const struct bytes *bytes);
void bytes_finish(struct bytes *bytes);
void bytes_append(struct bytes *bytes, const void *data, size_t size);
void bytes_assign(struct bytes *bytes, struct span span);
void write_number(struct bytes *bytes, uint64_t number);
void write_string(struct bytes *bytes, struct span string);

bool reader_has_more(const struct reader *reader);
uint64_t read_number(struct reader *reader);
struct span read_string(struct reader *reader);

/* Adds a name to a set of netstrings, unless that has `limit` members, or removes it. Returns the size of the set. */
size_t names_set(struct bytes *names, struct span name, bool present, size_t limit);

#endif
