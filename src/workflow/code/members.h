/* Reads the members of the JSON objects that workers send. Private to this directory. */
#ifndef CLUSTERD_WORKFLOW_CODE_MEMBERS_H
#define CLUSTERD_WORKFLOW_CODE_MEMBERS_H

#include "base/arena.h"
#include "base/error.h"
#include "base/json_outline.h"

/* Sets values[i] to the member names[i], or to a slice without data. `names` ends with NULL. Refuses other members, and
 * anything but an object. */
int members_read(struct slice object, const char *const *names, struct slice *values, struct error *error);
int members_read_outlined(struct slice object, const struct json_outline *outline, const char *const *names,
                          struct slice *values, struct error *error);

/* These three leave their output unchanged if the member is absent or null. */
int member_text(struct arena *arena, const char *name, struct slice json, struct slice *ret_text, struct error *error);
int member_integer(const char *name, struct slice json, int64_t low, int64_t high, int64_t *ret_number,
                   struct error *error);
int member_flag(const char *name, struct slice json, bool *ret_flag, struct error *error);

static inline bool member_given(struct slice json)
{
	return json.data != NULL && json_kind(json) != JSON_NULL;
}

#endif
