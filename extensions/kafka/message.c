/* See message.h. */
#include "message.h"

#include "base/text_file.h"

#include <ctype.h>
#include <stdlib.h>

void *allocated(void *memory)
{
	if (memory == NULL)
		abort();
	return memory;
}

bool message_parse(struct slice text, struct slice *ret_value)
{
	size_t end;
	text = text_without_mark(text);
	if (json_check_envelope(text, &end) != 0)
		return false;
	*ret_value = json_trim(text);
	return true;
}

struct slice message_members(struct slice object, const char *const *names, const char *nullable,
                             struct slice *ret_values)
{
	struct json_iterator members;
	struct slice unexpected = {0};
	struct slice name;
	struct slice value;
	for (json_iterate(&members, object); json_next(&members, &name, &value);) {
		size_t i = 0;
		while (names[i] != NULL && !json_key_equal(name, slice_of(names[i])))
			i++;
		if (names[i] == NULL || ret_values[i].size != 0)
			unexpected = (struct slice){name.data - 1, name.size + 2};
		else if (!slice_is(value, "null") || strcmp(names[i], nullable) == 0)
			ret_values[i] = value;
	}
	return unexpected;
}

/* The check stops at the end of the first value, or at a fault within it. */
static struct slice first_value(const char *text)
{
	struct slice start = slice_of(text);
	struct slice value = {0};
	json_check_envelope(start, &start.size);
	message_parse(start, &value);
	return value;
}

bool message_salvage(const char *text, const char *name, struct slice *ret_value)
{
	int depth = 0;
	for (const char *at = text; *at != '\0'; at++) {
		depth += (*at == '{' || *at == '[') - (*at == '}' || *at == ']');
		if (*at != '"')
			continue;
		const char *start = ++at;
		while (*at != '"' && *at != '\0')
			at += *at == '\\' && at[1] != '\0' ? 2 : 1;
		if (*at == '\0')
			break;
		const char *colon = at + 1 + strspn(at + 1, " \t\r\n");
		if (depth == 1 && *colon == ':' && slice_is((struct slice){start, (size_t)(at - start)}, name)) {
			*ret_value = first_value(colon + 1);
			return true;
		}
	}
	return false;
}

bool value_is_string(struct slice value)
{
	return value.size != 0 && json_kind(value) == JSON_STRING;
}

bool value_is_object(struct slice value)
{
	return value.size != 0 && json_kind(value) == JSON_OBJECT;
}

bool value_integer(struct slice value, uint64_t *ret_number)
{
	long long number;
	if (value.size == 0 || value.size > 18 || !isdigit((unsigned char)value.data[0]) ||
	    !isdigit((unsigned char)value.data[value.size - 1]) || json_integer(value, 0, INT64_MAX, &number) != 0)
		return false;
	*ret_number = (uint64_t)number;
	return true;
}

char *value_copy(struct slice value)
{
	return value.size != 0 ? allocated(strndup(value.data, value.size)) : NULL;
}

char *value_unquote(struct slice string)
{
	struct buffer text = BUFFER_EMPTY;
	char *plain = string.size != 0 ? allocated(strdup(json_text(string, &text))) : NULL;
	buffer_finish(&text);
	return plain;
}

void flatten_lines(char *json)
{
	while ((json = strpbrk(json, "\r\n")) != NULL)
		*json = ' ';
}
