/* Checks lists of name patterns, and matches names against them. */
#include "records/name_patterns.h"

#include "records/namespace.h"

#include <stdint.h>

bool name_patterns_valid(struct slice patterns)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_*./-";
	bool in_pattern = false;
	for (size_t i = 0; i < patterns.size; i++) {
		if (!in_pattern &&
		    (i += name_prefix((struct slice){patterns.data + i, patterns.size - i}).size) == patterns.size)
			return false;
		char c = patterns.data[i];
		if (c == ',' ? !in_pattern : memchr(allowed, c, sizeof allowed - 1) == NULL)
			return false;
		in_pattern = c != ',';
	}
	return in_pattern;
}

bool name_patterns_name_events(struct slice patterns)
{
	for (struct slice pattern; name_patterns_next(&patterns, &pattern);) {
		pattern = name_short(pattern);
		for (const char *mark = "./-"; *mark != '\0'; mark++) {
			if (memchr(pattern.data, *mark, pattern.size) != nullptr)
				return true;
		}
	}
	return false;
}

bool name_patterns_next(struct slice *patterns, struct slice *ret_pattern)
{
	if (patterns->size == 0)
		return false;
	const char *comma = memchr(patterns->data, ',', patterns->size);
	*ret_pattern = (struct slice){patterns->data,
	                              comma != NULL ? (size_t)(comma - patterns->data) : patterns->size};
	size_t used = ret_pattern->size + (comma != NULL);
	*patterns = (struct slice){patterns->data + used, patterns->size - used};
	return true;
}

/* After a mismatch, the most recent `*` takes one more character. */
static bool matches(struct slice pattern, struct slice name)
{
	size_t at = 0;
	size_t after_star = SIZE_MAX;
	size_t resume = 0;
	for (size_t i = 0; i < name.size;) {
		if (at < pattern.size && pattern.data[at] == '*') {
			after_star = ++at;
			resume = i;
		} else if (at < pattern.size && pattern.data[at] == name.data[i]) {
			at++;
			i++;
		} else if (after_star != SIZE_MAX) {
			at = after_star;
			i = ++resume;
		} else {
			return false;
		}
	}
	while (at < pattern.size && pattern.data[at] == '*')
		at++;
	return at == pattern.size;
}

bool name_patterns_match(struct slice patterns, struct slice name)
{
	for (struct slice pattern; name_patterns_next(&patterns, &pattern);) {
		if (names_share_namespace(pattern, name) && matches(pattern, name))
			return true;
	}
	return false;
}

bool name_patterns_match_all(struct slice patterns)
{
	for (struct slice pattern; name_patterns_next(&patterns, &pattern);) {
		if (slice_is(name_short(pattern), "*"))
			return true;
	}
	return false;
}

struct slice name_patterns_with_prefix(struct arena *arena, struct slice prefix, struct slice patterns)
{
	struct buffer all = BUFFER_EMPTY;
	if (prefix.size == 0 || patterns.size == 0)
		return patterns;
	for (struct slice pattern; name_patterns_next(&patterns, &pattern);)
		buffer_format(&all, "%s%.*s%.*s", all.size != 0 ? "," : "", SLICE_ARGS(prefix), SLICE_ARGS(pattern));
	struct slice kept = slice_of(arena_string(arena, buffer_slice(&all)));
	buffer_finish(&all);
	return kept;
}

static char folded(char character)
{
	return character >= 'A' && character <= 'Z' ? (char)(character - 'A' + 'a') : character;
}

bool name_begins(struct slice name, struct slice text)
{
	if (text.size < name.size)
		return false;
	for (size_t i = 0; i < name.size; i++) {
		if (folded(name.data[i]) != folded(text.data[i]))
			return false;
	}
	char next = text.size > name.size ? folded(text.data[name.size]) : '\0';
	return !(next >= 'a' && next <= 'z') && !(next >= '0' && next <= '9');
}
