/* See json_reader.h. */
#include "base/json_reader.h"

static enum json_kind kind_of(struct slice value)
{
	return value.size != 0 ? json_kind(value) : JSON_NULL;
}

bool json_step(struct slice container, struct slice *item)
{
	struct json_iterator iterator;
	if (kind_of(container) < JSON_ARRAY)
		return false;
	json_iterate(&iterator, container);
	if (item->data != NULL) {
		iterator.at = item->data + item->size;
		iterator.first = false;
	}
	return json_next(&iterator, NULL, item);
}

struct slice json_get(struct slice object, const char *name)
{
	struct slice value;
	return kind_of(object) == JSON_OBJECT && json_member(object, slice_of(name), &value) ? value : SLICE("null");
}

struct slice json_at(struct slice array, size_t index)
{
	JSON_EACH (item, kind_of(array) == JSON_ARRAY ? array : SLICE("")) {
		if (index-- == 0)
			return item;
	}
	return SLICE("null");
}

long long json_number(struct slice value)
{
	long long number;
	return json_integer(value, 0, INT64_MAX, &number) == 0 ? number : 0;
}

const char *json_text(struct slice value, struct buffer *text)
{
	buffer_clear(text);
	if (kind_of(value) == JSON_STRING)
		json_unquote(text, value);
	return buffer_string(text);
}

char *json_keep(struct arena *arena, struct slice value)
{
	struct buffer text = BUFFER_EMPTY;
	char *kept = arena_string(arena, slice_of(json_text(value, &text)));
	buffer_finish(&text);
	return kept;
}

bool json_is(struct slice value, const char *text)
{
	if (kind_of(value) != JSON_STRING)
		return false;
	value = json_trim(value);
	return json_key_equal((struct slice){value.data + 1, value.size - 2}, slice_of(text));
}

long long json_get_number(struct slice object, const char *name)
{
	return json_number(json_get(object, name));
}

const char *json_get_text(struct slice object, const char *name, struct buffer *text)
{
	return json_text(json_get(object, name), text);
}

bool json_get_bool(struct slice object, const char *name)
{
	return json_kind(json_get(object, name)) == JSON_TRUE;
}
