/* A validating JSON scanner. It accepts what the cluster accepts, except that it leaves duplicate keys inside values
 * for the cluster to find. The terminating NUL is not valid anywhere in JSON, so it ends every loop here. */
#include "scan.h"

#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 130 /* the cluster's 128 levels, inside a message */

static const char escapes[] = "\"\\/bfnrt";
static const char escaped[] = "\"\\/\b\f\n\r\t";

void *allocated(void *memory)
{
	if (memory == NULL)
		abort();
	return memory;
}

static const char *skip_space(const char *at)
{
	return at + strspn(at, " \t\r\n");
}

static const char *skip_digits(const char *at)
{
	size_t count = strspn(at, "0123456789");
	return count != 0 ? at + count : NULL;
}

static const char *skip_number(const char *at)
{
	at += *at == '-';
	at = *at == '0' ? at + 1 : skip_digits(at);
	if (at != NULL && *at == '.')
		at = skip_digits(at + 1);
	if (at != NULL && (*at == 'e' || *at == 'E'))
		at = skip_digits(at + 1 + (at[1] == '+' || at[1] == '-'));
	return at;
}

/* The value of \uXXXX, or 0. */
static uint32_t code_unit(const char *at)
{
	char digits[5] = "";
	if (at[0] != '\\' || at[1] != 'u')
		return 0;
	strncat(digits, at + 2, 4);
	return strspn(digits, "0123456789abcdefABCDEF") == 4 ? (uint32_t)strtoul(digits, NULL, 16) : 0;
}

static const char *read_escape(const char *at, uint32_t *ret_code)
{
	const char *simple = at[1] != '\0' ? strchr(escapes, at[1]) : NULL;
	uint32_t code = simple != NULL ? (uint32_t)escaped[simple - escapes] : code_unit(at);
	*ret_code = code;
	if (simple != NULL)
		return at + 2;
	if (code < 0xd800 || code > 0xdfff)
		return code != 0 ? at + 6 : NULL;
	uint32_t low = code_unit(at + 6);
	if (code > 0xdbff || low < 0xdc00 || low > 0xdfff)
		return NULL;
	*ret_code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
	return at + 12;
}

static const char *skip_multibyte(const char *at)
{
	static const uint32_t smallest[] = {0, 0x80, 0x800, 0x10000};
	uint32_t code = (unsigned char)*at++;
	if (code < 0xc0 || code > 0xf4)
		return NULL;
	int more = 1 + (code >= 0xe0) + (code >= 0xf0);
	code &= 0x3fU >> more;
	for (int i = 0; i < more; i++, at++) {
		if ((*at & 0xc0) != 0x80)
			return NULL;
		code = code << 6 | ((uint32_t)*at & 0x3f);
	}
	return code < smallest[more] || code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff) ? NULL : at;
}

static const char *skip_string(const char *at)
{
	uint32_t code;
	if (*at++ != '"')
		return NULL;
	while (at != NULL && *at != '"') {
		if (*at == '\\')
			at = read_escape(at, &code);
		else if ((unsigned char)*at >= 0x80)
			at = skip_multibyte(at);
		else
			at = *at >= ' ' ? at + 1 : NULL;
	}
	return at != NULL ? at + 1 : NULL;
}

static const char *skip_value(const char *at, int depth);

static const char *skip_container(const char *at, int depth)
{
	char close = *at == '{' ? '}' : ']';
	at = skip_space(at + 1);
	if (*at == close)
		return at + 1;
	for (;;) {
		if (close == '}') {
			at = skip_string(at);
			if (at == NULL || *skip_space(at) != ':')
				return NULL;
			at = skip_space(skip_space(at) + 1);
		}
		at = skip_value(at, depth);
		if (at == NULL)
			return NULL;
		at = skip_space(at);
		if (*at != ',')
			return *at == close ? at + 1 : NULL;
		at = skip_space(at + 1);
	}
}

static const char *skip_value(const char *at, int depth)
{
	if (*at == '{' || *at == '[')
		return depth < DEPTH_MAX ? skip_container(at, depth + 1) : NULL;
	if (*at == '"')
		return skip_string(at);
	if (strncmp(at, "true", 4) == 0 || strncmp(at, "null", 4) == 0)
		return at + 4;
	return strncmp(at, "false", 5) == 0 ? at + 5 : skip_number(at);
}

bool scan_document(const char *text, size_t size, struct span *ret_value)
{
	const char *start = skip_space(text + (strncmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0));
	const char *end = skip_value(start, 0);
	if (end == NULL || skip_space(end) != text + size)
		return false;
	*ret_value = (struct span){start, (size_t)(end - start)};
	return true;
}

/* Leaves `rest` at the punctuation that follows the value. */
static bool take_value(struct span *rest, struct span *ret_value)
{
	if (*rest->data == '}' || *rest->data == ']')
		return false;
	const char *start = skip_space(rest->data + 1);
	const char *end = skip_value(start, 0);
	if (end == NULL)
		return false;
	*ret_value = (struct span){start, (size_t)(end - start)};
	end = skip_space(end);
	*rest = (struct span){end, rest->size - (size_t)(end - rest->data)};
	return true;
}

bool scan_next(struct span *rest, struct span *ret_name, struct span *ret_value)
{
	return (ret_name == NULL || take_value(rest, ret_name)) && take_value(rest, ret_value);
}

struct span scan_members(struct span object, const char *const *names, const char *nullable, struct span *ret_values)
{
	struct span unexpected = {0};
	struct span name;
	struct span value;
	while (scan_next(&object, &name, &value)) {
		char *plain = span_unquote(name);
		size_t i = 0;
		while (names[i] != NULL && strcmp(names[i], plain) != 0)
			i++;
		if (names[i] == NULL || ret_values[i].size != 0)
			unexpected = name;
		else if (!span_is(value, "null") || strcmp(names[i], nullable) == 0)
			ret_values[i] = value;
		free(plain);
	}
	return unexpected;
}

bool scan_invalid_object(const char *text, const char *name, struct span *ret_value)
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
		const char *colon = skip_space(at + 1);
		if (depth == 1 && *colon == ':' && span_is((struct span){start, (size_t)(at - start)}, name)) {
			const char *value = skip_space(colon + 1);
			const char *end = skip_value(value, 0);
			*ret_value = (struct span){value, end != NULL ? (size_t)(end - value) : 0};
			return true;
		}
	}
	return false;
}

bool span_is(struct span value, const char *text)
{
	return value.size != 0 && value.size == strlen(text) && memcmp(value.data, text, value.size) == 0;
}

bool span_is_string(struct span value)
{
	return value.size != 0 && value.data[0] == '"';
}

bool span_is_object(struct span value)
{
	return value.size != 0 && value.data[0] == '{';
}

bool span_integer(struct span value, uint64_t *ret_number)
{
	if (value.size == 0 || value.size > 18 || skip_digits(value.data) != value.data + value.size)
		return false;
	*ret_number = strtoull(value.data, NULL, 10);
	return true;
}

char *span_copy(struct span value)
{
	return value.size != 0 ? allocated(strndup(value.data, value.size)) : NULL;
}

static char *put_utf8(char *out, uint32_t code)
{
	static const uint32_t first[] = {0, 0xc0, 0xe0, 0xf0};
	int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
	*out++ = (char)(first[more] | code >> (6 * more));
	while (more-- > 0)
		*out++ = (char)(0x80 | (code >> (6 * more) & 0x3f));
	return out;
}

char *span_unquote(struct span string)
{
	if (string.size == 0)
		return NULL;
	char *plain = allocated(malloc(string.size));
	char *out = plain;
	for (const char *at = string.data + 1; *at != '"';) {
		uint32_t code;
		if (*at == '\\') {
			at = read_escape(at, &code);
			out = put_utf8(out, code);
		} else {
			*out++ = *at++;
		}
	}
	*out = '\0';
	return plain;
}

void flatten_lines(char *json)
{
	while ((json = strpbrk(json, "\r\n")) != NULL)
		*json = ' ';
}
