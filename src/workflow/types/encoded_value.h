/* An SDK replaces a value that it has encrypted, or moved to a stored file, with an object that has the member
 * "$encoded". The cluster cannot read the value, so it checks no type. Only functions can decode it, so nothing in a .flow
 * file may receive one. docs/reference/code-protocol.md has the format. */
#ifndef CLUSTERD_WORKFLOW_ENCODED_VALUE_H
#define CLUSTERD_WORKFLOW_ENCODED_VALUE_H

#include "base/json.h"
#include "workflow/version.h"

#define ENCODED_FILE "{\"$encoded\":{" /* a File value begins at the last character */
/* An encrypted argument in place of none, so that a worker without the key cannot run the function. */
#define ENCODED_MARKER "$codec"
#define ENCODED_FOR_FLOW "is encrypted or larger than the setting value_max, so a .flow file cannot read it"

/* `json` is valid. `version` is that of the state machine. */
static inline bool value_is_encoded(uint64_t version, struct slice json)
{
	struct slice content;
	json = json_trim(json);
	return version >= FEATURE_ENCODED_VALUES && json.size > 0 && json.data[0] == '{' &&
	       json_member(json, SLICE("$encoded"), &content);
}

/* The start of an encrypted value up to 30 bits of the id of its key. It is empty for any other value. */
static inline struct slice encoded_key_id(struct slice json)
{
	const struct slice start = SLICE("{\"$encoded\":\"");
	bool is_encrypted = json.size >= start.size + 5 && slice_equal((struct slice){json.data, start.size}, start);
	return (struct slice){json.data, is_encrypted ? start.size + 5 : 0};
}

/* Whether the metadata of a failure says that the worker could not decode a value. The step has then not run. */
static inline bool failure_is_unreadable(uint64_t version, struct slice metadata)
{
	struct slice type;
	return version >= FEATURE_ENCODED_VALUES && json_check(metadata, NULL) == 0 &&
	       json_kind(metadata) == JSON_OBJECT && json_member(metadata, SLICE("type"), &type) &&
	       slice_is(type, "\"UnreadableValueError\"");
}

#endif
