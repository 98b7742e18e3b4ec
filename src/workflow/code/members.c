/* Reads the members of the JSON objects that workers send, with errors that name the member. */
#include "workflow/code/members.h"

#include "base/utf8.h"

#include <inttypes.h>

int members_read(struct slice object, const char *const *names, struct slice *values, struct error *error)
{
	return members_read_outlined(object, nullptr, names, values, error);
}

int members_read_outlined(struct slice object, const struct json_outline *outline, const char *const *names,
                          struct slice *values, struct error *error)
{
	struct json_iterator members;
	struct slice key;
	struct slice value;
	for (size_t i = 0; names[i] != NULL; i++)
		values[i] = (struct slice){NULL, 0};
	if (json_kind(object) != JSON_OBJECT)
		return error_set(error, ERR_INVALID, "expected an object, found %.*s",
		                 SLICE_ARGS(utf8_cut(object, 40)));
	json_iterate(&members, object);
	while (json_next_outlined(&members, outline, &key, &value)) {
		size_t i = 0;
		while (names[i] != NULL && (names[i][0] != key.data[0] || !slice_is(key, names[i])))
			i++;
		if (names[i] == NULL)
			return error_set(error, ERR_INVALID, "unknown member \"%.*s\"", SLICE_ARGS(utf8_cut(key, 40)));
		values[i] = value;
	}
	return 0;
}

int member_text(struct arena *arena, const char *name, struct slice json, struct slice *ret_text, struct error *error)
{
	struct buffer plain = BUFFER_EMPTY;
	if (!member_given(json))
		return 0;
	if (json_kind(json) != JSON_STRING)
		return error_set(error, ERR_INVALID, "%s must be a string", name);
	if (memchr(json.data, '\\', json.size) == NULL) {
		*ret_text = (struct slice){json.data + 1, json.size - 2};
		return 0;
	}
	json_unquote(&plain, json);
	*ret_text = (struct slice){arena_string(arena, buffer_slice(&plain)), plain.size};
	buffer_finish(&plain);
	return 0;
}

int member_integer(const char *name, struct slice json, int64_t low, int64_t high, int64_t *ret_number,
                   struct error *error)
{
	long long number;
	if (!member_given(json))
		return 0;
	if (json_integer(json, low, high, &number) != 0)
		return error_set(error, ERR_INVALID, "%s must be an integer from %" PRId64 " to %" PRId64, name, low,
		                 high);
	*ret_number = number;
	return 0;
}

int member_flag(const char *name, struct slice json, bool *ret_flag, struct error *error)
{
	if (!member_given(json))
		return 0;
	if (json_kind(json) != JSON_TRUE && json_kind(json) != JSON_FALSE)
		return error_set(error, ERR_INVALID, "%s must be true or false", name);
	*ret_flag = json_kind(json) == JSON_TRUE;
	return 0;
}
