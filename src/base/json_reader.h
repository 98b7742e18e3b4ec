/* Reads members and elements of JSON text that json_check accepts, or of empty text. Nothing here fails: what is
 * missing, or has another kind, reads as null, 0 or "", so that lookups can be chained. Use json.h where that must be
 * an error.
 *
 *	JSON_EACH (job, json_get(response, "jobs"))
 *		printf("%lld %s\n", json_get_number(job, "id"), json_get_text(job, "name", &buffer));
 */
#ifndef CLUSTERD_BASE_JSON_READER_H
#define CLUSTERD_BASE_JSON_READER_H

#include "base/arena.h"
#include "base/json.h"

struct slice json_get(struct slice object, const char *name);
struct slice json_at(struct slice array, size_t index);

/* A value that is not an integer, or is negative, gives 0. */
long long json_number(struct slice value);
/* Replaces the content of `text` with the characters of a string, and returns them. */
const char *json_text(struct slice value, struct buffer *text);
char *json_keep(struct arena *arena, struct slice value); /* the same, in an arena */
bool json_is(struct slice value, const char *text);       /* whether it is this string */

long long json_get_number(struct slice object, const char *name);
const char *json_get_text(struct slice object, const char *name, struct buffer *text);
bool json_get_bool(struct slice object, const char *name);

/* Declares the slice `item`, and runs the next statement for each element of an array or value of an object. */
#define JSON_EACH(item, container) \
	for (struct slice item = {0}, item##_container = (container); json_step(item##_container, &(item));)
bool json_step(struct slice container, struct slice *item); /* to the next one; an item of {0} is before the first */

#endif
