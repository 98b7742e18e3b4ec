/* Rewrites a configuration file line by line; see config_quotes.h. */
#include "daemon/config_quotes.h"

#include "base/json.h"
#include "base/line_ends.h"
#include "base/utf8.h"

#include <ctype.h>
#include <string.h>

static struct slice after(struct slice text, size_t size)
{
	return (struct slice){text.data + size, text.size - size};
}

static bool has(struct slice text, const char *part)
{
	return memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* The offset of the first of `characters` that is outside quotes, or the size of the text. */
static size_t find(struct slice text, const char *characters)
{
	bool quoted = false;
	for (size_t at = 0; at < text.size; at++) {
		if (!quoted && strchr(characters, text.data[at]) != NULL)
			return at;
		if (text.data[at] == '"')
			quoted = !quoted;
		else if (quoted && text.data[at] == '\\')
			at++;
	}
	return text.size;
}

/* It is not a second setting or tag, a comment or terminator of another language, or text in typographic quotes. */
static bool is_plain_value(struct slice value)
{
	bool has_parts = has(value, " ") || has(value, "\t") || has(value, ",");
	if (value.size == 0 || !utf8_is_text(value) || has(value, "\"") || (has_parts && has(value, "=")))
		return false;
	if (has(value, " //") || has(value, " ;") || has(value, "\xC2\xA0") || has(value, "\xE2\x80"))
		return false;
	return strchr("{=`", value.data[0]) == NULL && strchr(";,", value.data[value.size - 1]) == NULL;
}

/* The blanks around the value are kept. */
static void append_value(struct slice text, struct buffer *out)
{
	struct slice value = json_trim(text);
	if (!is_plain_value(value)) {
		buffer_append_slice(out, text);
		return;
	}
	size_t start = (size_t)(value.data - text.data);
	bool in_single_quotes = value.size >= 2 && value.data[0] == '\'' && value.data[value.size - 1] == '\'';
	buffer_append(out, text.data, start);
	json_quote(out, in_single_quotes ? (struct slice){value.data + 1, value.size - 2} : value);
	buffer_append_slice(out, after(text, start + value.size));
}

/* The size of "[::1]:" at the start of the text, including blanks before it; 0 if there is none. */
static size_t ipv6_host_size(struct slice text)
{
	size_t at = (size_t)(json_trim(text).data - text.data);
	if (at == text.size || text.data[at++] != '[')
		return 0;
	while (at < text.size &&
	       (isxdigit((unsigned char)text.data[at]) || text.data[at] == ':' || text.data[at] == '.'))
		at++;
	return at + 1 < text.size && text.data[at] == ']' && text.data[at + 1] == ':' ? at + 2 : 0;
}

/* Returns whether the list continues on the next line. */
static bool append_items(struct slice text, struct buffer *out)
{
	for (;;) {
		size_t host = ipv6_host_size(text);
		size_t end = host + find(after(text, host), ",]");
		append_value((struct slice){text.data, end}, out);
		if (end == text.size || text.data[end] == ']') {
			buffer_append_slice(out, after(text, end));
			return end == text.size;
		}
		buffer_append_char(out, ',');
		text = after(text, end + 1);
	}
}

/* The parser refuses a name that starts with a capital letter. In quotes, it gets as far as the lookup of the option,
 * which suggests the right spelling. */
static void append_name(struct slice text, struct buffer *out)
{
	struct slice name = json_trim(text);
	bool quote = name.size > 0 && isupper((unsigned char)name.data[0]) && !has(name, "\"");
	for (const char *at = text.data; at < text.data + text.size; at++) {
		if (quote && at == name.data)
			buffer_append_char(out, '"');
		buffer_append(out, *at == '-' ? "_" : at, 1);
		if (quote && at == name.data + name.size - 1)
			buffer_append_char(out, '"');
	}
}

/* Returns whether a list continues on the next line. */
static bool append_setting(struct slice text, struct buffer *out)
{
	size_t equals = find(text, "=");
	if (equals == text.size) {
		buffer_append_slice(out, text);
		return false;
	}
	append_name((struct slice){text.data, equals}, out);
	buffer_append_char(out, '=');
	text = after(text, equals + 1);
	struct slice value = json_trim(text);
	if (value.size == 0 || value.data[0] != '[' || ipv6_host_size(text) != 0) {
		append_value(text, out);
		return false;
	}
	size_t opening = (size_t)(value.data - text.data) + 1;
	buffer_append(out, text.data, opening);
	return append_items(after(text, opening), out);
}

void config_add_quotes(struct slice text, struct buffer *out)
{
	bool in_list = false;
	while (text.size > 0) {
		const char *newline = memchr(text.data, '\n', text.size);
		struct slice line = {text.data, newline != NULL ? (size_t)(newline + 1 - text.data) : text.size};
		struct slice code = {line.data, find(line, "#")};
		/* A # that touches the value may be a part of it. */
		if (code.size > 0 && code.size < line.size && strchr(" \t\",]", code.data[code.size - 1]) == NULL)
			code.size = 0;
		in_list = in_list ? append_items(code, out) : append_setting(code, out);
		buffer_append_slice(out, after(line, code.size));
		text = after(text, line.size);
	}
}

static size_t first_error_offset(const struct diagnostics *diagnostics)
{
	size_t offset = SIZE_MAX;
	for (size_t i = 0; i < diagnostics->count; i++) {
		if (diagnostics->entries[i]->severity == SEVERITY_ERROR &&
		    diagnostics->entries[i]->span.offset < offset)
			offset = diagnostics->entries[i]->span.offset;
	}
	return offset;
}

static void replace_errors(const struct source *source, struct slice place, const char *message, const char *hint,
                           struct diagnostics *diagnostics)
{
	struct span span = {source, (uint32_t)(place.data - source->text.data), (uint32_t)place.size};
	diagnostics_finish(diagnostics);
	diagnostics_hint(diagnostics, diagnostics_error(diagnostics, span, "%s", message), "%s", hint);
}

void config_explain_errors(const struct source *source, struct diagnostics *diagnostics)
{
	size_t offset = first_error_offset(diagnostics);
	struct slice rest = source->text;
	struct slice unfinished = {0}; /* a line that ends with its "="; the next one may have the value */
	while (offset != SIZE_MAX && rest.size > 0 && source->text.size - rest.size <= offset) {
		struct slice line = line_take(&rest);
		struct slice code = json_trim((struct slice){line.data, find(line, "#")});
		size_t equals = find(code, "=");
		if (code.size == 0)
			continue;
		if (equals == code.size) {
			unfinished.size = 0;
			continue;
		}
		if (unfinished.size > 0)
			break;
		struct slice value = json_trim(after(code, equals + 1));
		if (value.size == 0)
			unfinished = code;
		else if (value.data <= source->text.data + offset &&
		         source->text.data + offset <= line.data + line.size && strchr("\"[{", value.data[0]) == NULL &&
		         utf8_is_text(line))
			replace_errors(
				source, value, "this value is ambiguous without quotes",
				"put it in double quotes, and each setting on its own line; comments begin with #",
				diagnostics);
	}
	if (unfinished.size > 0)
		replace_errors(source, unfinished, "this setting has no value", "give it one, or remove the line",
		               diagnostics);
}
