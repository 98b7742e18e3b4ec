/* Finds the members of JSON messages without converting them, so that values reach the cluster byte for byte. */
#ifndef KAFKA_SCAN_H
#define KAFKA_SCAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The text of one JSON value, inside a NUL-terminated buffer. A size of 0 means that the value is absent. */
struct span {
	const char *data;
	size_t size;
};

#define SPAN_ARGS(span) (int)(span).size, (span).data

/* Checks that `text`, which has a NUL after `size` bytes, is one JSON value in UTF-8. The other functions take only
 * parts of a text that passed this check. */
bool scan_document(const char *text, size_t size, struct span *ret_value);
/* Takes the next element from an array or object, which `rest` is at first. `ret_name` is NULL for an array. */
bool scan_next(struct span *rest, struct span *ret_name, struct span *ret_value);
/* Stores the members of `object` that are listed in `names`, which ends with NULL. Null counts as absent, except for
 * the member named `nullable`. Returns the name of a member that is unlisted or repeated, or an absent span. */
struct span scan_members(struct span object, const char *const *names, const char *nullable, struct span *ret_values);
/* Looks for a member of an object that has failed scan_document, by following only its quotes and brackets. The value is
 * absent if it is not valid. */
bool scan_invalid_object(const char *text, const char *name, struct span *ret_value);

bool span_is(struct span value, const char *text);
bool span_is_string(struct span value);
bool span_is_object(struct span value);
bool span_integer(struct span value, uint64_t *ret_number);
/* These return NULL for an absent value, and otherwise memory for free(). */
char *span_copy(struct span value);
char *span_unquote(struct span string);
/* Turns the line breaks in valid JSON into spaces, for consumers that read one message per line. */
void flatten_lines(char *json);

/* Aborts if an allocation failed, as the node itself does. */
void *allocated(void *memory);

#endif
