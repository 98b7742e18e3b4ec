/* The project as a tree of values, and the warnings and refusals that name a place in it. */
#include "apps/compose/internal.h"

#include "base/duration.h"

static char *format_list(struct arena *arena, const char *format, va_list arguments)
	__attribute__((format(printf, 2, 0)));

static char *format_list(struct arena *arena, const char *format, va_list arguments)
{
	struct buffer text = BUFFER_EMPTY;
	buffer_formatv(&text, format, arguments);
	char *kept = arena_string(arena, slice_of(buffer_string(&text)));
	buffer_finish(&text);
	return kept;
}

const char *compose_pair_value(const struct compose_words *pairs, const char *key)
{
	for (size_t i = pairs->count; i >= 2; i -= 2) {
		if (strcmp(pairs->all[i - 2], key) == 0)
			return pairs->all[i - 1];
	}
	return NULL;
}

char *compose_format(struct arena *arena, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	char *text = format_list(arena, format, arguments);
	va_end(arguments);
	return text;
}

void compose_words_add(struct compose_words *words, struct arena *arena, const char *word)
{
	if (words->count + 2 > words->capacity) {
		words->capacity = 2 * words->capacity + 8;
		const char **all = arena_alloc(arena, words->capacity * sizeof *all);
		for (size_t i = 0; i < words->count; i++)
			all[i] = words->all[i];
		words->all = all;
	}
	words->all[words->count++] = word;
}

bool compose_words_have(const struct compose_words *words, const char *word)
{
	for (size_t i = 0; i < words->count; i++) {
		if (strcmp(words->all[i], word) == 0)
			return true;
	}
	return false;
}

bool compose_path_within(const char *path, const char *directory)
{
	size_t size = strcmp(directory, "/") == 0 ? 0 : strlen(directory);
	return strncmp(path, directory, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

const char *compose_path_clean(struct arena *arena, const char *directory, const char *path)
{
	char *whole = compose_format(arena, "%s/%s", path[0] == '/' ? "" : directory, path);
	char *clean = arena_alloc(arena, strlen(whole) + 2);
	size_t size = 0;
	for (const char *part; (part = strsep(&whole, "/")) != NULL;) {
		if (strcmp(part, "..") == 0) {
			while (size > 0 && clean[--size] != '/')
				continue;
		} else if (part[0] != '\0' && strcmp(part, ".") != 0) {
			clean[size++] = '/';
			size = (size_t)(stpcpy(clean + size, part) - clean);
		}
	}
	clean[size] = '\0';
	return size > 0 ? clean : "/";
}

/* Compose prints each dollar sign twice. */
static const char *unquote(struct arena *arena, struct slice string, bool unescape)
{
	struct buffer plain = BUFFER_EMPTY;
	json_unquote(&plain, string);
	char *text = arena_string(arena, slice_of(buffer_string(&plain)));
	char *to = text;
	for (const char *from = text; *from != '\0'; from++) {
		from += unescape && from[0] == '$' && from[1] == '$';
		*to++ = *from;
	}
	*to = '\0';
	buffer_finish(&plain);
	return text;
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH limits it */
static void parse(struct arena *arena, struct slice json, bool unescape, struct value *value)
{
	struct json_iterator items;
	struct slice key;
	struct slice item;
	value->kind = json_kind(json);
	value->text = "";
	if (value->kind == JSON_STRING)
		value->text = unquote(arena, json, unescape);
	else if (value->kind != JSON_NULL && value->kind < JSON_STRING)
		value->text = arena_string(arena, json);
	if (value->kind < JSON_ARRAY)
		return;
	value->items = arena_alloc(arena, (json_count(json) + 1) * sizeof *value->items);
	for (json_iterate(&items, json); json_next(&items, &key, &item);) {
		struct value *inner = &value->items[value->count++];
		inner->parent = value;
		inner->key = value->kind == JSON_ARRAY
		                     ? ""
		                     : unquote(arena, (struct slice){key.data - 1, key.size + 2}, unescape);
		parse(arena, item, unescape, inner);
	}
}

struct value *value_parse(struct arena *arena, struct slice json, bool unescape)
{
	struct value *value = arena_alloc(arena, sizeof *value);
	value->key = "";
	parse(arena, json.size != 0 ? json_trim(json) : SLICE("null"), unescape, value);
	return value;
}

struct value *value_peek(const struct value *object, const char *key)
{
	static struct value missing = {.key = "", .text = "", .used = true};
	EACH (item, object) {
		if (strcmp(item->key, key) == 0)
			return item;
	}
	return &missing;
}

struct value *value_get(struct value *object, const char *key)
{
	struct value *value = value_peek(object, key);
	for (struct value *at = value; at != NULL && !at->used; at = at->parent)
		at->used = true;
	return value;
}

const char *value_string(struct value *object, const char *key)
{
	return value_get(object, key)->text;
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH limits it */
void value_accept(struct value *value)
{
	value->used = true;
	EACH (item, value)
		value_accept(item);
}

bool value_is_empty(const struct value *value)
{
	return value->kind == JSON_FALSE || (value->count == 0 && value->text[0] == '\0');
}

long long value_number(struct translator *translator, struct value *value, long long otherwise)
{
	long long number = otherwise;
	struct slice text = slice_of(value->text);
	if (value->kind == JSON_NULL)
		return otherwise;
	if (json_check(text, NULL) == 0 && json_integer(text, -1, INT64_MAX, &number) == 0)
		return number;
	refuse(translator, value, "it must be a whole number");
	return otherwise;
}

msec value_duration(struct translator *translator, struct value *value, msec otherwise)
{
	msec time = otherwise;
	if (value->kind != JSON_NULL && duration_parse(slice_of(value->text), &time) != 0)
		refuse(translator, value, "it must be a duration in whole milliseconds, such as 1m30s");
	return time;
}

/* NOLINTNEXTLINE(misc-no-recursion): JSON_DEPTH limits it */
static const char *place_of(struct arena *arena, const struct value *value)
{
	if (value->parent == NULL || value->parent->parent == NULL)
		return value->key;
	const char *outer = place_of(arena, value->parent);
	return value->parent->kind == JSON_ARRAY ? compose_format(arena, "%s[%td]", outer, value - value->parent->items)
	                                         : compose_format(arena, "%s.%s", outer, value->key);
}

/* A one-off job reads its service a second time, and would repeat what was said about it. */
static void note(struct translator *translator, struct compose_words *notes, struct value *value, const char *text)
{
	const char *line = compose_format(translator->arena, "%s: %s", place_of(translator->arena, value), text);
	if (value->parent != value_peek(translator->root, "services"))
		value_accept(value);
	if (translator->input->one_off == NULL || !compose_words_have(notes, line))
		compose_words_add(notes, translator->arena, line);
}

void warn(struct translator *translator, struct value *value, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	note(translator, &translator->project->warnings, value, format_list(translator->arena, format, arguments));
	va_end(arguments);
}

void refuse(struct translator *translator, struct value *value, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	note(translator, &translator->project->refusals, value, format_list(translator->arena, format, arguments));
	va_end(arguments);
}
