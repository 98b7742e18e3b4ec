/* See wildcard.h. */
#include "base/wildcard.h"

#include "base/utf8.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define FIRST_RAW_BYTE 0x110000U /* A byte that is not UTF-8 is numbered after all characters. */

static bool is_end(const char *text)
{
	return *text == '\0' || *text == '/';
}

static uint32_t take_character(const char **text)
{
	uint32_t character;
	size_t size = utf8_decode((struct slice){*text, strnlen(*text, 4)}, &character);
	if (size == 0)
		return FIRST_RAW_BYTE + (unsigned char)*(*text)++;
	*text += size;
	return character;
}

/* A backslash at the end of the pattern gives 0, which no name contains. */
static uint32_t take_literal(const char **pattern)
{
	*pattern += **pattern == '\\';
	return is_end(*pattern) ? 0 : take_character(pattern);
}

/* Returns the size of a class such as [:digit:], [=a=] or [.a.] at the start of the text, or 0 if there is none. */
static int class_size(const char *text)
{
	if (text[0] != '[' || is_end(text + 1) || strchr(":=.", text[1]) == NULL)
		return 0;
	size_t size = strcspn(text, "]/");
	return text[size] == ']' && size > 3 && text[size - 1] == text[1] ? (int)size + 1 : 0;
}

/* Matches one character against the next item of the pattern, and moves past that item. */
static bool take_item(const char **pattern, uint32_t character)
{
	const char *at = *pattern + 1;
	if (**pattern != '[')
		return **pattern == '?' ? *(*pattern)++ == '?' : take_literal(pattern) == character;
	bool negated = *at == '!' || *at == '^';
	bool found = false;
	at += negated;
	for (const char *first = at; !is_end(at) && (*at != ']' || at == first);) {
		int size = class_size(at);
		if (size != 0) {
			char alone[32];
			snprintf(alone, sizeof alone, "[%.*s]", size, at);
			found |= character < 0x80 && fnmatch(alone, (const char[]){(char)character, '\0'}, 0) == 0;
			at += size;
			continue;
		}
		if (at[0] == '[' && at[1] == '.')
			return false; /* As with fnmatch, a collating symbol without an end matches nothing. */
		uint32_t low = take_literal(&at);
		uint32_t high = low;
		if (at[0] == '-' && is_end(at + 1) && !found && low != character)
			return false; /* As with fnmatch, a range without an end matches nothing. */
		if (at[0] == '-' && at[1] != ']' && !is_end(at + 1)) {
			at++;
			high = take_literal(&at);
		}
		found |= character >= low && character <= high;
	}
	if (is_end(at)) /* A bracket that is never closed stands for itself. */
		return take_character(pattern) == character;
	*pattern = at + 1;
	return found != negated;
}

/* After a mismatch, only the last star needs to take one more character. */
bool wildcard_matches_name(const char *pattern, const char *name)
{
	const char *after_star = NULL;
	const char *after_taken = NULL;
	if (name[0] == '.' && pattern[pattern[0] == '\\'] != '.')
		return false;
	while (*pattern == '*' || !is_end(name)) {
		if (*pattern == '*') {
			after_star = ++pattern;
			after_taken = name;
		} else if (is_end(pattern) || !take_item(&pattern, take_character(&name))) {
			if (after_star == NULL)
				return false;
			take_character(&after_taken);
			pattern = after_star;
			name = after_taken;
		}
	}
	return is_end(pattern);
}

const char *wildcard_match_path(const char *pattern, const char *path)
{
	for (; wildcard_matches_name(pattern, path); pattern++, path++) {
		pattern += strcspn(pattern, "/");
		path += strcspn(path, "/");
		if (*pattern == '\0' || *path == '\0')
			return *pattern == '\0' ? path : NULL;
	}
	return NULL;
}
