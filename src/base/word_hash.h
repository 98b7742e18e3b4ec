/* Lookup and insertion for uthash tables whose key is a few 64-bit words. uthash's own hash function reads the key byte
 * by byte, which costs more than the rest of a lookup. A table must use these two macros for every lookup and every
 * insertion; all other uthash macros work as usual. The handle must be named `hh`. */
#ifndef CLUSTERD_BASE_WORD_HASH_H
#define CLUSTERD_BASE_WORD_HASH_H

#include <stdint.h>
#include <string.h>
#include <uthash.h>

static inline unsigned word_hash(const void *key, size_t size)
{
	uint64_t hash = 0;
	for (size_t at = 0; at < size; at += sizeof hash) {
		uint64_t word;
		memcpy(&word, (const char *)key + at, sizeof word);
		hash = (hash ^ word) * 0x9E3779B97F4A7C15U;
		hash ^= hash >> 32;
	}
	return (unsigned)hash;
}

/* For a short key of any size. A file whose tables have such keys can define HASH_FUNCTION with this. */
static inline unsigned short_hash(const void *key, size_t size)
{
	uint64_t rest = 0;
	size_t whole = size - size % sizeof rest;
	for (size_t at = whole; at < size; at++)
		rest = rest << 8 | ((const unsigned char *)key)[at];
	return (unsigned)((rest + word_hash(key, whole)) * 0x9E3779B97F4A7C15U >> 32);
}

/* Sets `found` to the item whose key equals `*key`, or to NULL. */
#define WORD_HASH_FIND(head, key, found)                                                              \
	do {                                                                                          \
		_Static_assert(sizeof *(key) % sizeof(uint64_t) == 0, "the key must be whole words"); \
		unsigned hash_ = word_hash(key, sizeof *(key));                                       \
		HASH_FIND_BYHASHVALUE(hh, head, key, sizeof *(key), hash_, found);                    \
	} while (0)

#define WORD_HASH_ADD(head, field, item)                                                                    \
	do {                                                                                                \
		_Static_assert(sizeof(item)->field % sizeof(uint64_t) == 0, "the key must be whole words"); \
		unsigned hash_ = word_hash(&(item)->field, sizeof(item)->field);                            \
		HASH_ADD_BYHASHVALUE(hh, head, field, sizeof(item)->field, hash_, item);                    \
	} while (0)

#endif
