/* Writes JSON so that values that `==` takes as equal have the same text under one type. Servers compare their tables,
 * so the output must never change. */
#include "workflow/types/normal_text.h"

#include "base/json.h"
#include "base/memory.h"
#include "workflow/types/number.h"

#include <math.h>
#include <stdlib.h>

#define DOUBLE_DIGITS 17

struct member {
	struct buffer name;
	struct slice value;
	bool written;
};

/* A long identifier or amount is more than a double holds, and must reach a command with all of its digits. */
static bool has_too_many_digits(struct slice json)
{
	size_t digits = 0;
	size_t significant = 0;
	bool integer = true;
	size_t at = 0;
	for (; at < json.size && json.data[at] != 'e' && json.data[at] != 'E'; at++) {
		char character = json.data[at];
		integer = integer && character != '.';
		digits += (character > '0' && character <= '9') || (character == '0' && digits > 0);
		significant = character > '0' && character <= '9' ? digits : significant;
	}
	return (integer && at == json.size) || significant > DOUBLE_DIGITS;
}

static void append_number(struct slice json, struct buffer *out)
{
	struct number number = number_parse(json);
	int64_t integer;
	if (!number.exact && (!isfinite(number.real) || has_too_many_digits(json)))
		buffer_append_slice(out, json);
	else if (number_to_integer(number, &integer))
		buffer_append_decimal(out, integer);
	else
		number_print(number, out);
}

static void append_string(struct slice json, struct buffer *out)
{
	struct buffer plain = BUFFER_EMPTY;
	json_unquote(&plain, json);
	json_quote(out, buffer_slice(&plain));
	buffer_finish(&plain);
}

static const struct type *item_type(const struct type *type, bool first)
{
	if (type == NULL || (type->kind != TYPE_LIST && type->kind != TYPE_PAIR))
		return NULL;
	return type->parts[type->kind == TYPE_PAIR && !first];
}

static void append_array(const struct type *type, struct slice json, struct buffer *out)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice item;
	buffer_append_char(out, '[');
	json_iterate(&iterator, json);
	for (bool first = true; json_next(&iterator, &key, &item); first = false) {
		if (!first)
			buffer_append_char(out, ',');
		normal_text_append(item_type(type, first), item, out);
	}
	buffer_append_char(out, ']');
}

static int by_name(const void *left, const void *right)
{
	const struct member *first = left;
	const struct member *second = right;
	return slice_compare(buffer_slice(&first->name), buffer_slice(&second->name));
}

static int has_name(const void *name, const void *member)
{
	return slice_compare(*(const struct slice *)name, buffer_slice(&((const struct member *)member)->name));
}

/* The type of the payload of a sum or choice, if its layout depends on one. */
static const struct type *payload_type(const struct type *type, const struct member *member)
{
	struct slice label = buffer_slice(&member->name);
	enum json_kind kind = json_kind(member->value);
	if (type == NULL || (kind != JSON_OBJECT && kind != JSON_ARRAY))
		return NULL;
	if (type->kind == TYPE_SUM)
		return type->parts[slice_is(label, "right")];
	for (uint32_t i = 0; type->kind == TYPE_CHOICE && i < type->member_count; i++)
		if (slice_equal(type->members[i].name, label))
			return type->members[i].type;
	return NULL;
}

static void append_member(const struct type *type, struct member *member, bool first, struct buffer *out)
{
	if (!first)
		buffer_append_char(out, ',');
	json_quote(out, buffer_slice(&member->name));
	buffer_append_char(out, ':');
	normal_text_append(type, member->value, out);
	member->written = true;
}

static void append_object(const struct type *type, struct slice json, struct buffer *out)
{
	size_t written = 0;
	struct json_iterator iterator;
	struct slice key;
	size_t count = json_count(json);
	struct member *members = mem_array(count + 1, sizeof *members);
	json_iterate(&iterator, json);
	for (size_t i = 0; json_next(&iterator, &key, &members[i].value); i++)
		json_unquote(&members[i].name, (struct slice){key.data - 1, key.size + 2});
	qsort(members, count, sizeof *members, by_name);
	buffer_append_char(out, '{');
	for (uint32_t i = 0; type != NULL && type->kind == TYPE_RECORD && i < type->member_count; i++) {
		struct member *member = bsearch(&type->members[i].name, members, count, sizeof *members, has_name);
		if (member != NULL)
			append_member(type->members[i].type, member, written++ == 0, out);
	}
	for (size_t i = 0; i < count; i++) {
		if (!members[i].written)
			append_member(payload_type(type, &members[i]), &members[i], written++ == 0, out);
		buffer_finish(&members[i].name);
	}
	buffer_append_char(out, '}');
	mem_free(members);
}

void normal_text_append(const struct type *type, struct slice json, struct buffer *out)
{
	type = type != NULL ? type_required(type) : NULL;
	switch (json_kind(json)) {
	case JSON_NUMBER:
		append_number(json, out);
		break;
	case JSON_STRING:
		append_string(json, out);
		break;
	case JSON_ARRAY:
		append_array(type, json, out);
		break;
	case JSON_OBJECT:
		append_object(type, json, out);
		break;
	default:
		buffer_append_slice(out, json);
	}
}
