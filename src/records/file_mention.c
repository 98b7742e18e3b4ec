/* Finds the hashes of files in a text. file_mention.h has the rule. */
#include "records/file_mention.h"

#include "base/json.h"
#include "base/scan.h"

#define WORD "sha256"
#define PUNCTUATION "\"'\\:=> \t\r\n"
#define FILE_VALUE_MAX 2048 /* bytes, with the longest name, all of it escaped */

bool file_is_hash_digit(char character)
{
	return (character >= '0' && character <= '9') || (character >= 'a' && character <= 'f');
}

/* Reads one character, which may be an escape of JSON. Returns NUL at the end. */
static char take_character(const char **at, const char *end)
{
	const char *next = *at;
	if (next == end)
		return '\0';
	*at = next + 1;
	if (*next != '\\' || end - next < 6)
		return *next;
	if (next[1] == 'n' || next[1] == 'r' || next[1] == 't') {
		*at = next + 2;
		return ' ';
	}
	char low = (char)(next[5] | 0x20); /* in lower case */
	if (memcmp(next, "\\u00", 4) != 0 || next[4] < '0' || next[4] > '7' || !file_is_hash_digit(low))
		return *next;
	*at = next + 6;
	return (char)((next[4] - '0') * 16 + (low >= 'a' ? low - 'a' + 10 : low - '0'));
}

static bool read_mention(const char *at, const char *end, struct file_mention *mention)
{
	char next;
	mention->word = at;
	for (const char *letter = WORD; *letter != '\0'; letter++) {
		next = take_character(&at, end);
		if (next != *letter && !(*letter >= 'a' && next == *letter - 'a' + 'A'))
			return false;
	}
	do
		next = take_character(&at, end);
	while (next != '\0' && strchr(PUNCTUATION, next) != NULL);
	for (size_t i = 0; i < FILE_HASH_DIGITS; i++) {
		if (i > 0)
			next = take_character(&at, end);
		if (next >= 'A' && next <= 'F')
			next += 'a' - 'A';
		if (!file_is_hash_digit(next))
			return false;
		mention->hash[i] = next;
	}
	mention->hash[FILE_HASH_DIGITS] = '\0';
	mention->end = at;
	return at == end || !file_is_hash_digit(*at);
}

bool file_mention_next(struct slice text, struct file_mention *mention)
{
	if (text.size <= FILE_HASH_DIGITS ||
	    (mention->end == NULL && !scan_may_have_hash(text.data, text.data + text.size)))
		return false;
	const char *end = text.data + text.size, *last = end - FILE_HASH_DIGITS;
	const char *at = mention->end != NULL ? mention->end : text.data;
	for (; (at = scan_for_word(at, last, WORD[0], WORD[1])) < last; at++) {
		if (read_mention(at, end, mention))
			return true;
	}
	return false;
}

struct slice file_mention_object(struct slice text, const struct file_mention *mention)
{
	const char *start = text.data, *end = text.data + text.size, *word = mention->word;
	if (word == start)
		return SLICE("");
	const char *open = word - 1, *close = word - 1;
	for (bool quoted = false; open > start && (*--open != '{' || quoted) && word - open < FILE_VALUE_MAX;)
		quoted ^= *open == '"' && (!quoted || open == start || open[-1] != '\\');
	for (bool quoted = false; close < end - 1 && (*close != '}' || quoted) && close - word < FILE_VALUE_MAX;
	     close++) {
		quoted ^= *close == '"';
		close += *close == '\\' && close < end - 2;
	}
	struct slice object = {open, (size_t)(close + 1 - open)};
	return *open == '{' && json_check(object, NULL) == 0 ? object : SLICE("");
}

static uint64_t read_size(const char *digits, const char *end)
{
	uint64_t size = 0;
	const char *at = digits;
	for (; at < end && *at >= '0' && *at <= '9'; at++) {
		if (size > INT64_MAX / 10)
			return FILE_SIZE_UNKNOWN;
		size = size * 10 + (uint64_t)(*at - '0');
	}
	return at > digits ? size : FILE_SIZE_UNKNOWN;
}

/* Reads `"size":123,"` backwards from the word sha256. */
static uint64_t size_before(const char *start, const char *word)
{
	static const char key[] = "\"size\":";
	if (word - start < 3 || memcmp(word - 2, ",\"", 2) != 0)
		return FILE_SIZE_UNKNOWN;
	const char *digits = word - 2;
	while (digits > start && digits[-1] >= '0' && digits[-1] <= '9')
		digits--;
	if (digits == word - 2 || (size_t)(digits - start) < sizeof key - 1 ||
	    memcmp(digits - (sizeof key - 1), key, sizeof key - 1) != 0)
		return FILE_SIZE_UNKNOWN;
	return read_size(digits, word);
}

/* Reads `","size":123` after the hash, which is where a JSON library that sorts keys puts it. */
static uint64_t size_after(const char *at, const char *end)
{
	static const char key[] = "\",\"size\":";
	if ((size_t)(end - at) < sizeof key || memcmp(at, key, sizeof key - 1) != 0)
		return FILE_SIZE_UNKNOWN;
	return read_size(at + sizeof key - 1, end);
}

uint64_t file_mention_size(struct slice text, const struct file_mention *mention)
{
	if (memcmp(mention->word, WORD, strlen(WORD)) != 0 ||
	    memcmp(mention->end - FILE_HASH_DIGITS, mention->hash, FILE_HASH_DIGITS) != 0)
		return FILE_SIZE_UNKNOWN;
	uint64_t size = size_before(text.data, mention->word);
	return size != FILE_SIZE_UNKNOWN ? size : size_after(mention->end, text.data + text.size);
}
