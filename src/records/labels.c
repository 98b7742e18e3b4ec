/* Checks and walks the labels of a workflow instance. The state machine uses these checks too, so their messages are
 * part of its version. */
#include "records/labels.h"

#include "base/json.h"
#include "base/utf8.h"

/* Enough for the largest set with every character escaped. */
#define LABELS_SIZE_MAX (64u << 10)

static bool is_valid_name(struct slice name)
{
	bool valid = name.size >= 1 && name.size <= LABEL_NAME_MAX;
	for (size_t i = 0; i < name.size && valid; i++) {
		char c = name.data[i];
		valid = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' ||
		        c == '-' || c == '.' || c == '/' || c == ':';
	}
	return valid;
}

int label_check(struct slice name, struct slice value, struct error *error)
{
	if (!is_valid_name(name))
		return error_set(error, ERR_INVALID,
		                 "the name of a label must have 1 to %d letters, digits and _ - . / :, not \"%.*s\"",
		                 LABEL_NAME_MAX, SLICE_ARGS(utf8_cut(name, 100)));
	if (value.size > LABEL_VALUE_MAX)
		return error_set(error, ERR_LIMIT, "the value of the label %.*s has %zu bytes; at most %d are allowed",
		                 SLICE_ARGS(name), value.size, LABEL_VALUE_MAX);
	return 0;
}

int labels_each(struct slice json, int (*each)(void *context, struct slice name, struct slice value), void *context)
{
	struct buffer name = BUFFER_EMPTY;
	struct buffer value = BUFFER_EMPTY;
	struct json_iterator members;
	struct slice key;
	struct slice member;
	int code = 0;
	if (json.size == 0)
		return 0;
	json_iterate(&members, json_trim(json));
	while (code == 0 && json_next(&members, &key, &member)) {
		buffer_clear(&name);
		buffer_clear(&value);
		json_unquote(&name, (struct slice){key.data - 1, key.size + 2});
		json_unquote(&value, member);
		code = each(context, slice_of(buffer_string(&name)), slice_of(buffer_string(&value)));
	}
	buffer_finish(&name);
	buffer_finish(&value);
	return code;
}

static bool is_object_of_strings(struct slice json)
{
	struct json_iterator members;
	struct slice key;
	struct slice member;
	if (json_check(json, NULL) != 0 || json_kind(json_trim(json)) != JSON_OBJECT)
		return false;
	json_iterate(&members, json_trim(json));
	while (json_next(&members, &key, &member)) {
		if (json_kind(member) != JSON_STRING)
			return false;
	}
	return true;
}

static int check_one(void *error, struct slice name, struct slice value)
{
	return label_check(name, value, error);
}

int labels_check(struct slice json, struct error *error)
{
	if (json.size <= LABELS_SIZE_MAX && !is_object_of_strings(json))
		return error_set(error, ERR_INVALID,
		                 "labels must be a JSON object of strings with different names, such as "
		                 "{\"customer\":\"4711\"}");
	if (json.size > LABELS_SIZE_MAX || json_count(json_trim(json)) > LABELS_MAX)
		return error_set(error, ERR_LIMIT, "an instance can have at most %d labels, with values of %d bytes",
		                 LABELS_MAX, LABEL_VALUE_MAX);
	return labels_each(json, check_one, error);
}
