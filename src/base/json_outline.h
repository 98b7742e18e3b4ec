/* An outline says where the large values of a message end. The check of the message records it, so a reader that takes the
 * message apart level by level does not read those values again. */
#ifndef CLUSTERD_BASE_JSON_OUTLINE_H
#define CLUSTERD_BASE_JSON_OUTLINE_H

#include "base/json.h"

/* An outline has the values of at least this many bytes that lie within at most this many containers. That depth reaches the
 * output of a worker's result, and the values of an answer's commands. */
constexpr int JSON_OUTLINE_SIZE = 128;
constexpr int JSON_OUTLINE_DEPTH = 3;

/* An outline starts as zeros, and is valid as long as its text. */
struct json_outline {
	/* If this is set, the check only finds the end of a member with this name at JSON_OUTLINE_DEPTH. The caller must pass such a
	 * member on to code that checks it. */
	const char *unchecked;
	struct slice *values; /* They are in the order of their beginnings. */
	size_t count, capacity;
};

/* Does what json_check does, and fills the outline. */
int json_check_outlining(struct slice text, struct json_outline *outline, struct error *error);
void json_outline_finish(struct json_outline *outline);
/* These do what json_next and json_count do, for a container in the outlined text. The outline may be NULL. */
bool json_next_outlined(struct json_iterator *iterator, const struct json_outline *outline, struct slice *ret_key,
                        struct slice *ret_value);
size_t json_count_outlined(struct slice container, const struct json_outline *outline);

/* The rest is private to the module json. */

/* Inserts a value at the index, or appends it if the index is beyond the last one. */
void json_outline_add(struct json_outline *outline, size_t index, struct slice value);
/* Returns the end of the value that begins there, or NULL if the outline lacks it. */
const char *json_outline_find(const struct json_outline *outline, const char *start);
/* Returns the end of the string or container that begins there, by its quotes and brackets alone. Returns NULL for any other
 * value, and for one that does not end. */
const char *json_skip_unchecked(const char *at, const char *end);

#endif
