/* Bytes that somebody else owns. */
#ifndef CLUSTERD_BASE_SLICE_H
#define CLUSTERD_BASE_SLICE_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

struct slice {
	const char *data;
	size_t size;
};

/* For printf's "%.*s". */
#define SLICE_ARGS(slice) (int)(slice).size, (slice).data
#define SLICE(literal) ((struct slice){(literal), sizeof(literal) - 1})

static inline struct slice slice_of(const char *string)
{
	return (struct slice){string, strlen(string)};
}

static inline bool slice_equal(struct slice left, struct slice right)
{
	return left.size == right.size && (left.size == 0 || memcmp(left.data, right.data, left.size) == 0);
}

static inline bool slice_is(struct slice slice, const char *string)
{
	return slice_equal(slice, slice_of(string));
}

/* Orders by bytes, then by length; as strcmp does. */
static inline int slice_compare(struct slice left, struct slice right)
{
	size_t shorter = left.size < right.size ? left.size : right.size;
	int order = shorter != 0 ? memcmp(left.data, right.data, shorter) : 0;
	if (order != 0)
		return order;
	return left.size < right.size ? -1 : left.size > right.size;
}

/* Like slice_is, but ignoring the case of ASCII letters, whatever the locale. */
static inline bool slice_is_any_case(struct slice text, const char *word)
{
	size_t at = 0;
	for (; at < text.size && word[at] != '\0'; at++) {
		bool letter = (word[at] | 0x20) >= 'a' && (word[at] | 0x20) <= 'z';
		if (text.data[at] != word[at] && !(letter && (text.data[at] ^ 0x20) == word[at]))
			return false;
	}
	return at == text.size && word[at] == '\0';
}

#endif
