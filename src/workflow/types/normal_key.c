/* See normal_key.h. */
#include "workflow/types/normal_key.h"

#include "base/json.h"
#include "base/memory.h"
#include "workflow/types/number.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

static struct slice string_key(struct slice json, struct buffer *own)
{
	struct buffer plain = BUFFER_EMPTY;
	if (memchr(json.data, '\\', json.size) == nullptr)
		return json;
	json_unquote(&plain, json);
	buffer_clear(own);
	json_quote(own, buffer_slice(&plain));
	buffer_finish(&plain);
	return buffer_slice(own);
}

/* Digits alone stay as they are: as doubles, two long identifiers could be equal. */
static struct slice number_key(struct slice json, struct buffer *own)
{
	size_t digits = json.data[0] == '-';
	while (digits < json.size && json.data[digits] >= '0' && json.data[digits] <= '9')
		digits++;
	if (digits == json.size && !slice_is(json, "-0"))
		return json;
	struct number number = number_parse(json);
	int64_t integer;
	buffer_clear(own);
	if (number_to_integer(number, &integer))
		buffer_append_decimal(own, integer);
	else if (isfinite(number.real))
		number_print(number, own);
	return own->size != 0 ? buffer_slice(own) : json;
}

static int by_text(const void *left, const void *right)
{
	return slice_compare(buffer_slice(left), buffer_slice(right));
}

/* The members of an object are sorted. The depth of valid JSON is limited. */
static void append_items(struct slice json, struct buffer *out) /* NOLINT(misc-no-recursion) */
{
	bool is_object = json_kind(json) == JSON_OBJECT;
	struct buffer *items = mem_array(json_count(json) + 1, sizeof *items);
	struct buffer own = BUFFER_EMPTY;
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	size_t count = 0;
	for (json_iterate(&iterator, json); json_next(&iterator, &key, &item); count++) {
		if (is_object) {
			buffer_append_slice(&items[count],
			                    string_key((struct slice){key.data - 1, key.size + 2}, &own));
			buffer_append_char(&items[count], ':');
		}
		buffer_append_slice(&items[count], key_normalize(item, &own));
	}
	if (is_object)
		qsort(items, count, sizeof *items, by_text);
	buffer_append_char(out, is_object ? '{' : '[');
	for (size_t i = 0; i < count; i++) {
		buffer_format(out, "%s%.*s", i != 0 ? "," : "", SLICE_ARGS(buffer_slice(&items[i])));
		buffer_finish(&items[i]);
	}
	buffer_append_char(out, is_object ? '}' : ']');
	buffer_finish(&own);
	mem_free(items);
}

struct slice key_normalize(struct slice json, struct buffer *own) /* NOLINT(misc-no-recursion) */
{
	enum json_kind kind = json_kind(json);
	if (kind == JSON_NUMBER)
		return number_key(json, own);
	if (kind != JSON_OBJECT && kind != JSON_ARRAY)
		return kind == JSON_STRING ? string_key(json, own) : json;
	buffer_clear(own);
	append_items(json, own);
	return buffer_slice(own);
}
