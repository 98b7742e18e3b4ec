/* An SDK sends the types of a value beside its JSON, so that the receiver can restore what JSON does not say. The cluster
 * stores them and passes them on unread. docs/reference/value-types.md has their format. */
#ifndef CLUSTERD_RECORDS_VALUE_TYPES_H
#define CLUSTERD_RECORDS_VALUE_TYPES_H

#include "base/json.h"

#define VALUE_TYPES_MAX (2u << 20)

/* An empty slice stands for a value without types. */
static inline int value_types_check(struct slice types, struct error *error)
{
	if (types.size > VALUE_TYPES_MAX)
		return error_set(error, ERR_LIMIT, "the types of a value have %zu bytes, but the limit is 2 MiB",
		                 types.size);
	if (types.size != 0 && json_check(types, error) != 0)
		return error_prefix(error, "the types of a value are not valid JSON");
	return 0;
}

/* Returns the types in the metadata of a step's result, which is a valid JSON object or empty. */
static inline struct slice value_types_in(struct slice metadata)
{
	struct slice types;
	metadata = json_trim(metadata);
	return metadata.size != 0 && json_member(metadata, SLICE("types"), &types) && json_count(metadata) == 1
	               ? types
	               : SLICE("");
}

#endif
