/* Finds the members of JSON messages with base/json.h, so that values reach the cluster byte for byte. A value is a slice
 * of its message, and has a size of 0 if it is absent. */
#ifndef KAFKA_MESSAGE_H
#define KAFKA_MESSAGE_H

#include "base/json_reader.h"

#include <stdint.h>

/* Checks that `text` is one JSON value, which may follow a byte order mark. The other functions take only parts of a text
 * that passed this check, or of the cluster's replies. */
bool message_parse(struct slice text, struct slice *ret_value);
/* Stores the members of `object` that are listed in `names`, which ends with NULL. Null counts as absent, except for
 * the member named `nullable`. Returns the quoted name of a member that is unlisted or repeated, or an absent value. */
struct slice message_members(struct slice object, const char *const *names, const char *nullable,
                             struct slice *ret_values);
/* Looks for a member of an object that has failed message_parse, by following only its quotes and brackets. The value is
 * absent if it is not valid. */
bool message_salvage(const char *text, const char *name, struct slice *ret_value);

bool value_is_string(struct slice value);
bool value_is_object(struct slice value);
bool value_integer(struct slice value, uint64_t *ret_number); /* of at most 18 digits, without a sign or spaces */
/* These return NULL for an absent value, and otherwise memory for free(). */
char *value_copy(struct slice value);
char *value_unquote(struct slice string);
/* Turns the line breaks in valid JSON into spaces, for consumers that read one message per line. */
void flatten_lines(char *json);

/* Aborts if an allocation failed, as the node itself does. */
void *allocated(void *memory);

#endif
