/* LIKE and GLOB for long patterns. They give the same results as SQLite's, but can be interrupted. Matching is greedy:
 * after a mismatch it resumes at the last wildcard, one character further in the text. */
#include "catalog/functions.h"

#include <stdint.h>
#include <string.h>

struct syntax {
	uint32_t any, one; /* the wildcards */
	uint32_t escape;   /* 0: none */
	bool glob;         /* case-sensitive, with [sets] */
};

/* Returns 0 at the end, and stays there. Invalid UTF-8 is read as leniently as SQLite does. */
static uint32_t next_character(const unsigned char **at)
{
	uint32_t character = **at;
	*at += character != 0;
	if (character < 0xC0)
		return character;
	uint32_t bit = 0x20;
	while ((character & bit) != 0)
		bit >>= 1;
	character &= bit > 0 ? bit - 1 : 0;
	for (; (**at & 0xC0) == 0x80; ++*at)
		character = character << 6 | (**at & 0x3Fu);
	bool invalid = character < 0x80 || (character & 0xFFFFF800) == 0xD800 || (character & 0xFFFFFFFE) == 0xFFFE;
	return invalid ? 0xFFFD : character;
}

/* `pattern` is just after the '[', and is moved past the ']'. */
static bool set_contains(const unsigned char **pattern, uint32_t character)
{
	bool inverted = **pattern == '^';
	bool found = false;
	uint32_t low = 0; /* the previous member, if it can start a range */
	*pattern += inverted;
	if (**pattern == ']') {
		found = character == ']';
		++*pattern;
	}
	uint32_t member;
	while ((member = next_character(pattern)) != 0 && member != ']') {
		if (member == '-' && low != 0 && **pattern != ']' && **pattern != '\0') {
			uint32_t high = next_character(pattern);
			found = found || (character >= low && character <= high);
			low = 0;
		} else {
			found = found || character == member;
			low = member;
		}
	}
	return member == ']' && found != inverted;
}

static uint32_t fold(uint32_t character)
{
	return character >= 'A' && character <= 'Z' ? character + ('a' - 'A') : character;
}

/* Whether the pattern's element that starts with `first` matches a character of the text. */
static bool element_matches(const struct syntax *syntax, uint32_t first, const unsigned char **pattern,
                            uint32_t character)
{
	if (first == 0)
		return false;
	if (first == syntax->escape)
		return fold(next_character(pattern)) == fold(character);
	if (syntax->glob && first == '[')
		return set_contains(pattern, character);
	return first == syntax->one || first == character || (!syntax->glob && fold(first) == fold(character));
}

static void match(sqlite3_context *context, const struct syntax *syntax, const unsigned char *pattern,
                  const unsigned char *text)
{
	const unsigned char *resume_pattern = NULL;
	const unsigned char *resume_text = NULL;
	unsigned steps = 0;
	while (!functions_interrupted(context, &steps)) {
		uint32_t first = next_character(&pattern);
		if (first == syntax->any && first != syntax->escape) {
			resume_pattern = pattern;
			resume_text = text;
			continue;
		}
		uint32_t character = next_character(&text);
		if (character != 0 && element_matches(syntax, first, &pattern, character))
			continue;
		if (character == 0 || resume_pattern == NULL) {
			sqlite3_result_int(context, character == 0 && first == 0);
			return;
		}
		next_character(&resume_text);
		pattern = resume_pattern;
		text = resume_text;
	}
}

static void run(sqlite3_context *context, struct syntax syntax, int count, sqlite3_value **values)
{
	bool blob = sqlite3_value_type(values[0]) == SQLITE_BLOB || sqlite3_value_type(values[1]) == SQLITE_BLOB;
	if (blob && sqlite3_compileoption_used("LIKE_DOESNT_MATCH_BLOBS")) {
		sqlite3_result_int(context, 0);
		return;
	}
	if (sqlite3_value_bytes(values[0]) > FUNCTIONS_LONG_PATTERN) {
		sqlite3_result_error(context, FUNCTIONS_PATTERN_ERROR, -1);
		return;
	}
	if (count == 3) {
		const unsigned char *escape = sqlite3_value_text(values[2]);
		if (escape == NULL)
			return;
		syntax.escape = next_character(&escape);
		if (syntax.escape == 0 || *escape != '\0') {
			sqlite3_result_error(context, "ESCAPE expression must be a single character", -1);
			return;
		}
	}
	const unsigned char *pattern = sqlite3_value_text(values[0]);
	const unsigned char *text = sqlite3_value_text(values[1]);
	if (pattern != NULL && text != NULL)
		match(context, &syntax, pattern, text);
}

static void like(sqlite3_context *context, int count, sqlite3_value **values)
{
	run(context, (struct syntax){.any = '%', .one = '_'}, count, values);
}

static void glob(sqlite3_context *context, int count, sqlite3_value **values)
{
	run(context, (struct syntax){.any = '*', .one = '?', .glob = true}, count, values);
}

int functions_replace_patterns(sqlite3 *database, struct functions *functions)
{
	int code = sqlite3_create_function(database, "glob", 2, FUNCTIONS_FLAGS, functions, glob, NULL, NULL);
	for (int count = 2; count <= 3 && code == SQLITE_OK; count++)
		code = sqlite3_create_function(database, "like", count, FUNCTIONS_FLAGS, functions, like, NULL, NULL);
	return code;
}
