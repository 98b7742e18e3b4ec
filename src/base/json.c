#include "base/json.h"

#include "base/json_keys.h"
#include "base/json_outline.h"
#include "base/scan.h"
#include "base/utf8.h"

#include <stddef.h>
#include <stdint.h>

#define ENVELOPE_DEPTH 2

#define STEP static inline __attribute__((always_inline)) const char *

struct container {
	const char *start;
	char closer;
	bool may_repeat; /* Two of its keys have the same bit in `key_bits`, so they must be compared. */
	uint64_t key_bits;
	size_t first_key;
	size_t first_extent;
};

/* One pass without recursion: what is open is a stack. Each STEP takes its place in the text and returns the next one, so that
 * the place stays in a register. It returns NULL after an error, and then `at` and `code` are set. */
struct checker {
	const char *start;
	const char *at;
	const char *end;
	int code;
	struct error *error;
	bool is_envelope;
	struct json_outline *outline; /* may be NULL */
	struct container open[1 + JSON_DEPTH + ENVELOPE_DEPTH]; /* The first one stands for the whole text. */
	struct json_keys keys;
};

static size_t offset_of(const struct checker *checker, const char *at)
{
	return (size_t)(at - checker->start);
}

/* "byte 7: expected a value, found ']'". */
static int fail_due(const struct checker *checker, const char *due)
{
	size_t offset = offset_of(checker, checker->at);
	if (checker->at == checker->end)
		return error_set(checker->error, ERR_INVALID, "byte %zu: expected %s, found the end of the text", offset, due);
	unsigned char byte = (unsigned char)*checker->at;
	if (byte > 0x20 && byte < 0x7F)
		return error_set(checker->error, ERR_INVALID, "byte %zu: expected %s, found '%c'", offset, due, byte);
	return error_set(checker->error, ERR_INVALID, "byte %zu: expected %s, found byte 0x%02x", offset, due, byte);
}

static __attribute__((cold)) const char *fail_at(struct checker *checker, const char *at, const char *due)
{
	checker->at = at;
	checker->code = fail_due(checker, due);
	return NULL;
}

/* Moves past white space, and returns the character there, or NUL at the end. */
static inline __attribute__((always_inline)) char next_character(const char **at, const char *end)
{
	if (__builtin_expect(*at < end && **at > ' ', true))
		return **at;
	*at = json_skip_space(*at, end);
	return *at < end ? **at : '\0';
}

/* Moves over characters that need no look: printable ASCII other than quote and backslash. */
static inline const char *skip_plain(const char *at, const char *end)
{
	for (; __builtin_expect((uintptr_t)at + SCAN_WIDTH <= (uintptr_t)end, true); at += SCAN_WIDTH) {
		scan_bytes bytes = scan_load(at); /* They are signed, so all that is not ASCII is below a space. */
		uint64_t found = scan_mask((bytes < ' ') | (bytes == '"') | (bytes == '\\'));
		if (__builtin_expect(found != 0, true)) {
			at += (unsigned)__builtin_ctzll(found);
			if (at >= end) /* This spares the caller its own test. */
				unreachable();
			return at;
		}
	}
	while (at < end && (unsigned char)*at >= 0x20 && (unsigned char)*at < 0x80 && *at != '"' && *at != '\\')
		at++;
	return at;
}

/* Four hex digits; −1 when they are not there. */
static int32_t hex_quad(const char *at, const char *end)
{
	int32_t value = 0;
	if (end - at < 4)
		return -1;
	for (int i = 0; i < 4; i++) {
		char c = at[i];
		int digit = c >= '0' && c <= '9'   ? c - '0'
		            : c >= 'a' && c <= 'f' ? c - 'a' + 10
		            : c >= 'A' && c <= 'F' ? c - 'A' + 10
		                                   : -1;
		if (digit < 0)
			return -1;
		value = value * 16 + digit;
	}
	return value;
}

/* At a backslash. */
static int check_escape(struct checker *checker)
{
	const char *at = checker->at + 1;
	size_t offset = offset_of(checker, checker->at);
	if (at < checker->end && (*at == 'n' || *at == '"' || (*at != '\0' && strchr("\\/bfrt", *at) != NULL))) {
		checker->at = at + 1;
		return 0;
	}
	if (at == checker->end || *at != 'u') {
		checker->at = at;
		return fail_due(checker, "one of \" \\ / b f n r t u after \\");
	}
	int32_t unit = hex_quad(at + 1, checker->end);
	if (unit < 0)
		return error_set(checker->error, ERR_INVALID, "byte %zu: expected four hex digits after \\u", offset);
	if (unit == 0)
		return error_set(checker->error, ERR_INVALID, "byte %zu: \\u0000 is not allowed", offset);
	checker->at = at + 5;
	if (unit < 0xD800 || unit > 0xDFFF)
		return 0;
	at = checker->at;
	int32_t low = checker->end - at >= 6 && at[0] == '\\' && at[1] == 'u' ? hex_quad(at + 2, checker->end) : -1;
	if (unit > 0xDBFF || low < 0xDC00 || low > 0xDFFF)
		return error_set(checker->error, ERR_INVALID, "byte %zu: unpaired surrogate \\u%04x", offset,
		                 (unsigned)unit);
	checker->at = at + 6;
	return 0;
}

/* At a quote. */
static int check_string(struct checker *checker)
{
	const char *start = checker->at++;
	for (;;) {
		checker->at = skip_plain(checker->at, checker->end);
		if (checker->at == checker->end)
			return error_set(checker->error, ERR_INVALID, "byte %zu: unterminated string starting at byte %zu",
			                 offset_of(checker, checker->at), offset_of(checker, start));
		unsigned char byte = (unsigned char)*checker->at;
		if (byte == '"') {
			checker->at++;
			return 0;
		}
		if (byte == '\\') {
			int result = check_escape(checker);
			if (result < 0)
				return result;
			continue;
		}
		if (byte < 0x20)
			return error_set(checker->error, ERR_INVALID,
			                 "byte %zu: unescaped control character 0x%02x in a string",
			                 offset_of(checker, checker->at), byte);
		do {
			size_t length = utf8_length(checker->at, checker->end);
			if (length == 0)
				return error_set(checker->error, ERR_INVALID, "byte %zu: invalid UTF-8 byte 0x%02x",
				                 offset_of(checker, checker->at), (unsigned char)*checker->at);
			checker->at += length;
		} while (checker->at < checker->end && ((unsigned char)*checker->at & 0x80) != 0);
	}
}

/* At a quote. Sets `ret_is_plain` if the string needed no closer look, and so has no escapes. */
STEP read_string(struct checker *checker, const char *at, bool *ret_is_plain)
{
	const char *stop = skip_plain(at + 1, checker->end);
	*ret_is_plain = stop < checker->end && *stop == '"';
	if (__builtin_expect(*ret_is_plain, true))
		return stop + 1;
	checker->at = at;
	checker->code = check_string(checker);
	return checker->code == 0 ? checker->at : NULL;
}

STEP read_digits(struct checker *checker, const char *at)
{
	const char *start = at, *end = checker->end;
	while (at < end && (unsigned char)(*at - '0') <= 9)
		at++;
	return at > start ? at : fail_at(checker, at, "a digit");
}

STEP read_number(struct checker *checker, const char *at)
{
	const char *end = checker->end;
	at += *at == '-';
	at = at < end && *at == '0' ? at + 1 : read_digits(checker, at);
	if (at != NULL && at < end && *at == '.')
		at = read_digits(checker, at + 1);
	if (at != NULL && at < end && (*at | 0x20) == 'e')
		at = read_digits(checker, at + 1 + (at + 1 < end && (at[1] == '+' || at[1] == '-')));
	return at;
}

STEP read_word(struct checker *checker, const char *at, struct slice word)
{
	if ((size_t)(checker->end - at) < word.size || memcmp(at, word.data, word.size) != 0)
		return fail_at(checker, at, "a value");
	return at + word.size;
}

static inline __attribute__((always_inline)) void note_extent(struct checker *checker, const struct container *around,
                                                              size_t index, const char *start, const char *end)
{
	if (__builtin_expect(around > &checker->open[JSON_OUTLINE_DEPTH], true))
		return;
	if (end - start >= JSON_OUTLINE_SIZE && checker->outline != NULL)
		json_outline_add(checker->outline, index, (struct slice){start, (size_t)(end - start)});
}

/* Reads the value that begins with `first`, which is no bracket or brace. */
STEP read_leaf(struct checker *checker, const struct container *around, const char *at, char first)
{
	if (first == '"') {
		const char *after = read_string(checker, at, &(bool){false});
		if (after != NULL)
			note_extent(checker, around, SIZE_MAX, at, after);
		return after;
	}
	if (first == '-' || (first >= '0' && first <= '9'))
		return read_number(checker, at);
	if (first == 't')
		return read_word(checker, at, SLICE("true"));
	if (first == 'f')
		return read_word(checker, at, SLICE("false"));
	return read_word(checker, at, SLICE("null"));
}

/* A key and its colon. */
STEP read_key(struct checker *checker, struct container *object, const char *at)
{
	bool is_plain;
	if (next_character(&at, checker->end) != '"')
		return fail_at(checker, at, "a key in double quotes");
	const char *start = at;
	if ((at = read_string(checker, at, &is_plain)) == NULL)
		return NULL;
	struct slice raw = {start + 1, (size_t)(at - start) - 2};
	uint64_t bit = UINT64_C(1) << (raw.size + (size_t)start[1] + 8 * (size_t)at[-2]) % 64;
	if (!is_plain || (object->key_bits & bit) != 0)
		object->may_repeat = true;
	object->key_bits |= bit;
	if (is_plain)
		json_keys_add_plain(&checker->keys, raw, (uint32_t)offset_of(checker, start));
	else
		json_keys_add(&checker->keys, raw, (uint32_t)offset_of(checker, start));
	return next_character(&at, checker->end) == ':' ? at + 1 : fail_at(checker, at, "a colon");
}

static const char *fail_deep(struct checker *checker, const char *at)
{
	checker->at = at;
	checker->code = error_set(checker->error, ERR_LIMIT, "byte %zu: nested deeper than the limit of %d",
	                          offset_of(checker, at), JSON_DEPTH);
	return NULL;
}

static const char *fail_repeated(struct checker *checker, const char *at, uint32_t offset)
{
	const char *key = checker->start + offset;
	struct slice whole = {key, (size_t)(json_skip_value(key, checker->end) - key)};
	struct slice shown = utf8_cut(whole, 80);
	checker->at = at;
	checker->code = error_set(checker->error, ERR_INVALID, "byte %u: duplicate key %.*s%s in an object", offset,
	                          SLICE_ARGS(shown), shown.size < whole.size ? "…" : "");
	return NULL;
}

/* Ends the container, whose closing bracket or brace precedes `at`. */
STEP leave(struct checker *checker, const struct container *container, const char *at)
{
	uint32_t offset;
	if (container->may_repeat && json_keys_close(&checker->keys, container->first_key, &offset) && !checker->is_envelope)
		return fail_repeated(checker, at, offset);
	checker->keys.count = container->first_key;
	note_extent(checker, container - 1, container->first_extent, container->start, at);
	return at;
}

/* Whether the value that comes next in `around` is one that the outline's owner leaves to another check. */
static bool is_left_unchecked(const struct checker *checker, const struct container *around)
{
	if (around->closer != '}' || checker->outline->unchecked == NULL)
		return false;
	const struct json_key *key = &checker->keys.keys[checker->keys.count - 1];
	return slice_is((struct slice){key->data, key->size}, checker->outline->unchecked);
}

/* Reads a leaf or an empty container, with the beginnings of all containers that open before it. */
STEP begin_value(struct checker *checker, struct container **top, const char *at)
{
	for (;;) {
		char first = next_character(&at, checker->end);
		if (*top == &checker->open[JSON_OUTLINE_DEPTH] && checker->outline != NULL && is_left_unchecked(checker, *top)) {
			const char *after = json_skip_unchecked(at, checker->end);
			if (after != NULL) {
				note_extent(checker, *top, SIZE_MAX, at, after);
				return after;
			}
		}
		if ((first | ('{' - '[')) != '{')
			return read_leaf(checker, *top, at, first);
		if (*top >= &checker->open[JSON_DEPTH] && (!checker->is_envelope || *top == &checker->open[JSON_DEPTH + ENVELOPE_DEPTH]))
			return fail_deep(checker, at);
		const char *start = at++;
		char closer = (char)(first + ('}' - '{'));
		if (next_character(&at, checker->end) == closer)
			return at + 1;
		*++*top = (struct container){start, closer, false, 0, checker->keys.count,
		                             checker->outline != NULL ? checker->outline->count : 0};
		if (first == '{' && (at = read_key(checker, *top, at)) == NULL)
			return NULL;
	}
}

/* After a value: closes what ends here, up to the next value. At the end of the text, nothing is open any more. */
STEP end_value(struct checker *checker, struct container **top, const char *at)
{
	for (; at != NULL && *top != checker->open; at = leave(checker, (*top)--, at + 1)) {
		char next = next_character(&at, checker->end);
		if (next == ',')
			return (*top)->closer == '}' ? read_key(checker, *top, at + 1) : at + 1;
		if (next != (*top)->closer)
			return fail_at(checker, at, (*top)->closer == '}' ? "a comma or }" : "a comma or ]");
	}
	return at;
}

static int check(struct slice text, bool is_envelope, struct json_outline *outline, size_t *ret_offset, struct error *error)
{
	*ret_offset = 0;
	if (text.size >= UINT32_MAX)
		return error_set(error, ERR_LIMIT, "a text of %zu bytes is larger than the limit of %u", text.size,
		                 UINT32_MAX - 1);
	if (text.size == 0)
		text = SLICE("");
	struct checker checker;
	struct container *top = checker.open;
	const char *at = checker.start = text.data;
	checker.end = text.data + text.size;
	checker.code = 0;
	checker.error = error;
	checker.is_envelope = is_envelope;
	checker.outline = outline;
	json_keys_init(&checker.keys);
	do
		at = end_value(&checker, &top, begin_value(&checker, &top, at));
	while (at != NULL && top != checker.open);
	if (at != NULL && (checker.at = json_skip_space(at, checker.end)) != checker.end)
		checker.code = fail_due(&checker, "the end of the text");
	json_keys_finish(&checker.keys);
	*ret_offset = offset_of(&checker, checker.at);
	return checker.code;
}

int json_check(struct slice text, struct error *error)
{
	size_t offset;
	return check(text, false, NULL, &offset, error);
}

int json_check_until(struct slice text, size_t *ret_offset, struct error *error)
{
	return check(text, false, NULL, ret_offset, error);
}

int json_check_envelope(struct slice text, size_t *ret_offset)
{
	return check(text, true, NULL, ret_offset, NULL);
}

int json_check_outlining(struct slice text, struct json_outline *outline, struct error *error)
{
	size_t offset;
	return check(text, false, outline, &offset, error);
}
