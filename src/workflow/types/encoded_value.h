/* An SDK replaces a value that it has encrypted, or moved to a stored file, with an object that has the member
 * "$encoded". The cluster cannot read the value, so it checks no type. Only functions can decode it, so nothing in a .flow
 * file may receive one. docs/reference/code-protocol.md has the format. */
#ifndef CLUSTERD_WORKFLOW_ENCODED_VALUE_H
#define CLUSTERD_WORKFLOW_ENCODED_VALUE_H

#include "base/json.h"
#include "records/version.h"

#define ENCODED_FILE "{\"$encoded\":{" /* a File value begins at the last character */
/* An encrypted argument in place of none, so that a worker without the key cannot run the function. */
#define ENCODED_MARKER "$codec"
#define ENCODED_FOR_FLOW "is encrypted or larger than the setting value_max, so a .flow file cannot read it"

/* Whether a JSON string is the base64 of at least 4 bytes. Some writers escape a slash or a plus sign. */
static inline bool encoded_is_base64(struct slice string)
{
	struct buffer text = BUFFER_EMPTY;
	json_unquote(&text, string);
	bool is_base64 = text.size >= 8 && text.size % 4 == 0 &&
	                 strspn(buffer_string(&text),
	                        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=") == text.size;
	buffer_finish(&text);
	return is_base64;
}

/* The first key of most objects shows that they are plain values, so their members need not be read. */
static inline bool encoded_may_begin(struct slice object)
{
	const char *end = object.data + object.size, *quote = json_skip_space(object.data + 1, end);
	if (*quote != '"')
		return false;
	struct slice key = {quote + 1, (size_t)(json_skip_value(quote, end) - quote) - 2};
	return json_key_equal(key, SLICE("$encoded")) || json_key_equal(key, SLICE("files"));
}

/* `json` is valid. `version` is that of the state machine. An object of any other shape is a plain value. */
static inline bool value_is_encoded(uint64_t version, struct slice json)
{
	struct slice content, other;
	json = json_trim(json);
	if (version < FEATURE_ENCODED_VALUES || json.size == 0 || json.data[0] != '{' || !encoded_may_begin(json) ||
	    !json_member(json, SLICE("$encoded"), &content) ||
	    json_count(json) != 1U + json_member(json, SLICE("files"), &other))
		return false;
	if (json_kind(content) == JSON_STRING)
		return encoded_is_base64(content);
	return json_kind(content) == JSON_ARRAY
	               ? json_count(content) == 1
	               : json_kind(content) == JSON_OBJECT && json_member(content, SLICE("sha256"), &other);
}

/* The start of an encrypted value up to 30 bits of the id of its key. It is empty for any other value. */
static inline struct slice encoded_key_id(struct slice json)
{
	const struct slice start = SLICE("{\"$encoded\":\"");
	bool is_encrypted = json.size >= start.size + 5 && slice_equal((struct slice){json.data, start.size}, start);
	return (struct slice){json.data, is_encrypted ? start.size + 5 : 0};
}

/* An encrypted value without its list of files, which depends on what was stored when it was written. */
static inline struct slice encoded_without_files(struct slice json)
{
	size_t start = encoded_key_id(json).size;
	const char *end = start != 0 ? memchr(json.data + start, '"', json.size - start) : NULL;
	return end != NULL ? (struct slice){json.data, (size_t)(end - json.data)} : json;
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
