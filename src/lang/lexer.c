#include "lang/lexer.h"

#include "lang/literal.h"
#include "lang/parser.h"
#include "base/utf8.h"

#include <assert.h>
#include <stdio.h>

#define FORMAT_DEPTH_MAX 8 /* f-strings in the holes of f-strings */

static void begin_line(struct lexer *lexer, uint32_t offset)
{
	const char *text = lexer->source->text.data;
	uint32_t first = offset;
	while (first < lexer->end && (text[first] == ' ' || text[first] == '\t'))
		first++;
	lexer->line = offset;
	lexer->indent = first - offset;
}

void lexer_init(struct lexer *lexer, const struct source *source, uint32_t begin, uint32_t end,
                struct diagnostics *diagnostics)
{
	assert(begin <= end && end <= source->text.size && end <= SYNTAX_SOURCE_SIZE_MAX);
	*lexer = (struct lexer){.source = source, .diagnostics = diagnostics, .at = begin, .end = end};
	if (begin == 0 && end >= source_begin(source))
		lexer->at = source_begin(source);
	begin_line(lexer, lexer->at);
}

struct span token_span(const struct source *source, struct token token)
{
	return (struct span){source, token.offset, token.size};
}

struct slice token_text(const struct source *source, struct token token)
{
	return (struct slice){source->text.data + token.offset, token.size};
}

static void report(struct lexer *lexer, uint32_t offset, size_t size, const char *hint, const char *format, ...)
	__attribute__((format(printf, 5, 6)));
static void report(struct lexer *lexer, uint32_t offset, size_t size, const char *hint, const char *format, ...)
{
	va_list args;
	if (lexer->diagnostics == NULL)
		return;
	if (size > lexer->end - offset)
		size = lexer->end - offset;
	va_start(args, format);
	struct diagnostic *diagnostic = diagnostics_addv(
		lexer->diagnostics, SEVERITY_ERROR, (struct span){lexer->source, offset, (uint32_t)size}, format, args);
	va_end(args);
	if (hint != NULL)
		diagnostics_hint(lexer->diagnostics, diagnostic, "%s", hint);
}

/* The byte `ahead` of where the lexer is; 0 behind the end. */
static char byte_at(const struct lexer *lexer, uint32_t ahead)
{
	return ahead < lexer->end - lexer->at ? lexer->source->text.data[lexer->at + ahead] : '\0';
}

static struct slice rest(const struct lexer *lexer)
{
	return (struct slice){lexer->source->text.data + lexer->at, lexer->end - lexer->at};
}

static bool rest_begins(const struct lexer *lexer, const char *with)
{
	size_t size = strlen(with);
	return lexer->end - lexer->at >= size && memcmp(rest(lexer).data, with, size) == 0;
}

static struct token token_make(struct lexer *lexer, enum token_kind kind, uint32_t size)
{
	struct token token = {
		.kind = kind,
		.offset = lexer->at,
		.size = size,
		.indent = lexer->indent,
		.begins_line = lexer->at == lexer->line + lexer->indent,
	};
	lexer->at += size;
	return token;
}

static bool is_refused_control(uint32_t character)
{
	return utf8_is_control(character) && character != '\t' && character != '\n' && character != '\r';
}

/* Bytes that are not UTF-8, or control characters: all in a row are one error. */
static bool skip_garbage(struct lexer *lexer)
{
	uint32_t begin = lexer->at;
	uint32_t character = 0;
	size_t size = utf8_decode(rest(lexer), &character);
	if (size == 0) {
		while (lexer->at < lexer->end && utf8_decode(rest(lexer), &character) == 0)
			lexer->at++;
		report(lexer, begin, lexer->at - begin, "sources are UTF-8 text", "this is not valid UTF-8");
		return true;
	}
	if (!is_refused_control(character))
		return false;
	report(lexer, begin, size, NULL, "the control character U+%04X is not allowed in a source file", (unsigned)character);
	while (size != 0 && is_refused_control(character)) {
		lexer->at += (uint32_t)size;
		size = utf8_decode(rest(lexer), &character);
	}
	return true;
}

static void skip_comment(struct lexer *lexer)
{
	while (lexer->at < lexer->end && byte_at(lexer, 0) != '\n') {
		uint32_t character;
		if (!skip_garbage(lexer))
			lexer->at += (uint32_t)utf8_decode(rest(lexer), &character);
	}
}

/* Spaces that only look like one. */
static bool is_odd_space(uint32_t character)
{
	return character == 0xA0 || (character >= 0x2000 && character <= 0x200B) || character == 0x202F ||
	       character == 0x205F || character == 0x3000 || character == 0xFEFF;
}

static bool skip_odd_space(struct lexer *lexer)
{
	uint32_t character = 0;
	size_t size = utf8_decode(rest(lexer), &character);
	if (size == 0 || !is_odd_space(character))
		return false;
	report(lexer, lexer->at, size, "replace it by a plain space", "U+%04X looks like a space, but is not one",
	       (unsigned)character);
	lexer->at += (uint32_t)size;
	return true;
}

/* Comments as other languages write them. */
static bool skip_foreign_comment(struct lexer *lexer)
{
	if (byte_at(lexer, 0) != '/')
		return false;
	if (rest_begins(lexer, "//")) {
		report(lexer, lexer->at, 2, "write # instead of //", "comments begin with #");
		skip_comment(lexer);
		return true;
	}
	if (!rest_begins(lexer, "/*"))
		return false;
	report(lexer, lexer->at, 2, "begin each line of the comment with #", "comments begin with #");
	const char *end = memmem(rest(lexer).data, rest(lexer).size, "*/", 2);
	lexer->at = end != NULL ? (uint32_t)(end + 2 - lexer->source->text.data) : lexer->end;
	return true;
}

/* What almost every token begins with: no space, comment or garbage. */
static bool is_plain(char byte)
{
	return byte > ' ' && byte < 0x7F && byte != '/';
}

static void skip_space(struct lexer *lexer)
{
	while (lexer->at < lexer->end) {
		char byte = byte_at(lexer, 0);
		if (byte == ' ' || byte == '\t' || byte == '\n' || byte == '\r') {
			lexer->at++;
		} else if (byte == '#') {
			skip_comment(lexer);
		} else if (byte == ';') {
			report(lexer, lexer->at, 1, "leave it out", "the language does not use \";\"");
			lexer->at++;
		} else if (is_plain(byte)) {
			return;
		} else if (!skip_foreign_comment(lexer) && !skip_garbage(lexer) && !skip_odd_space(lexer)) {
			return;
		}
	}
}

static struct token read_string(struct lexer *lexer)
{
	struct slice text = rest(lexer);
	struct literal_fault fault;
	size_t end = 1;
	while (end < text.size && text.data[end] != '"' && text.data[end] != '\n')
		end += text.data[end] == '\\' && end + 1 < text.size && text.data[end + 1] != '\n' ? 2 : 1;
	if (end >= text.size || text.data[end] != '"') {
		if (end > text.size)
			end = text.size;
		if (text.data[end - 1] == '\r')
			end--;
		report(lexer, lexer->at, end, "close the string with \" on the same line; write a line break as \\n",
		       "this string is not closed");
		return token_make(lexer, TOKEN_STRING, (uint32_t)end);
	}
	text.size = end + 1;
	for (size_t from = 1; literal_string_fault(text, from, &fault); from = fault.offset + fault.size)
		report(lexer, lexer->at + (uint32_t)fault.offset, fault.size, fault.hint, "%s", fault.message);
	return token_make(lexer, TOKEN_STRING, (uint32_t)text.size);
}

/* Of more than three quotes in a row, the last three close the text. */
static struct token read_lines(struct lexer *lexer)
{
	struct token token = token_make(lexer, TOKEN_LINES, 3);
	uint32_t character;
	while (lexer->at < lexer->end && (!rest_begins(lexer, "\"\"\"") || byte_at(lexer, 3) == '"')) {
		if (!skip_garbage(lexer))
			lexer->at += (uint32_t)utf8_decode(rest(lexer), &character);
	}
	if (lexer->at == lexer->end) {
		report(lexer, token.offset, 3, "end them with \"\"\"", "these lines are not closed");
		token.kind = TOKEN_BAD;
	} else {
		lexer->at += 3;
	}
	token.size = lexer->at - token.offset;
	return token;
}

static size_t hole_size(struct slice text, unsigned depth);

/* The size of the string that `text` starts with, from quote to quote; 0 if it is not closed on its line. */
static size_t quoted_size(struct slice text, bool format, unsigned depth)
{
	size_t at = 1;
	while (at < text.size && text.data[at] != '"' && text.data[at] != '\n') {
		bool has_next = at + 1 < text.size && text.data[at + 1] != '\n';
		size_t size = 1;
		if (has_next && (text.data[at] == '\\' || (text.data[at] == '{' && text.data[at + 1] == '{')))
			size = 2;
		else if (format && text.data[at] == '{')
			size = hole_size((struct slice){text.data + at, text.size - at}, depth + 1);
		if (size == 0)
			return 0;
		at += size;
	}
	return at < text.size && text.data[at] == '"' ? at + 1 : 0;
}

static size_t hole_size(struct slice text, unsigned depth)
{
	size_t open = 0;
	for (size_t at = 0; at < text.size && text.data[at] != '\n' && depth <= FORMAT_DEPTH_MAX; at++) {
		if (text.data[at] == '{') {
			open++;
		} else if (text.data[at] == '}' && --open == 0) {
			return at + 1;
		} else if (text.data[at] == '"') {
			bool format = text.data[at - 1] == 'f' && !literal_is_word(text.data[at - 2]);
			size_t size = quoted_size((struct slice){text.data + at, text.size - at}, format, depth);
			if (size == 0)
				return 0;
			at += size - 1;
		}
	}
	return 0;
}

size_t lexer_hole_size(struct slice text)
{
	return hole_size(text, 1);
}

/* The parser checks what is inside. */
static struct token read_format(struct lexer *lexer)
{
	struct slice text = rest(lexer);
	size_t size = quoted_size((struct slice){text.data + 1, text.size - 1}, true, 0);
	if (size != 0)
		return token_make(lexer, TOKEN_FORMAT, (uint32_t)size + 1);
	const char *end = memchr(text.data, '\n', text.size);
	size = end != NULL ? (size_t)(end - text.data) : text.size;
	report(lexer, lexer->at, size, "close each { with } and the string with \"; write {{ for a literal brace",
	       "this f-string is not closed");
	return token_make(lexer, TOKEN_BAD, (uint32_t)size);
}

/* 'text' or `text`: given as the string it was meant to be. */
static struct token read_foreign_string(struct lexer *lexer)
{
	struct slice text = rest(lexer);
	size_t end = 1;
	while (end < text.size && text.data[end] != text.data[0] && text.data[end] != '\n')
		end++;
	bool closed = end < text.size && text.data[end] == text.data[0];
	report(lexer, lexer->at, closed ? end + 1 : 1, "write \"…\"", "strings are written in double quotes");
	return token_make(lexer, closed ? TOKEN_STRING : TOKEN_BAD, closed ? (uint32_t)end + 1 : 1);
}

/* A letter of another alphabet, as far as a lexer need know: no punctuation, arrow or sign. */
static size_t foreign_letter(struct slice text)
{
	if (text.size == 0 || (unsigned char)text.data[0] < 0x80)
		return 0;
	uint32_t character = 0;
	size_t size = utf8_decode(text, &character);
	bool letter = size > 1 && character >= 0xAA && character != 0xAB && character != 0xB7 && character != 0xBB &&
	              character != 0xD7 && character != 0xF7 && !(character >= 0x2000 && character <= 0x2BFF) &&
	              !(character >= 0x3000 && character <= 0x303F) && !is_odd_space(character);
	return letter ? size : 0;
}

static enum token_kind reserved_kind(struct slice name)
{
	static const char *const words[] = {
		"case", "each", "in",   "race",  "try",  "else",  "fail", "undo",  "after",
		"with", "as",   "left", "right", "true", "false", "null", "sleep", "signal",
	};
	_Static_assert(sizeof words / sizeof words[0] == TOKEN_RESERVED_LAST - TOKEN_RESERVED_FIRST + 1, "one each");
	for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
		if (name.data[0] == words[i][0] && slice_is(name, words[i]))
			return (enum token_kind)(TOKEN_RESERVED_FIRST + i);
	}
	return TOKEN_LOWER;
}

static struct token read_name(struct lexer *lexer)
{
	struct slice text = rest(lexer);
	size_t size = 0;
	bool plain = text.data[0] != '_';
	while (size < text.size) {
		bool word = literal_is_word(text.data[size]);
		size_t foreign = word ? 0 : foreign_letter((struct slice){text.data + size, text.size - size});
		if (!word && foreign == 0)
			break;
		plain = plain && foreign == 0;
		size += foreign == 0 ? 1 : foreign;
	}
	if (!plain && text.data[0] == '_')
		report(lexer, lexer->at, size, NULL, "a name must begin with a letter; _ is only valid by itself");
	else if (!plain)
		report(lexer, lexer->at, size, NULL, "names are made of A-Z, a-z, 0-9 and _");
	bool upper = text.data[0] >= 'A' && text.data[0] <= 'Z';
	enum token_kind kind = upper ? TOKEN_UPPER : reserved_kind((struct slice){text.data, size});
	return token_make(lexer, kind, (uint32_t)size);
}

static bool touches_operand(const struct lexer *lexer)
{
	char before = lexer->at > 0 ? lexer->source->text.data[lexer->at - 1] : '\0';
	return literal_is_word(before) || before == ')' || before == ']' || before == '}';
}

static struct token read_number(struct lexer *lexer)
{
	struct slice text = rest(lexer);
	size_t size = literal_duration_size(text);
	struct literal_fault fault;
	if (size != 0) {
		int64_t ms;
		if (parser_duration((struct slice){text.data, size}, &ms) != 0)
			report(lexer, lexer->at, size, NULL, "this duration is longer than the limit of %lld ms",
			       (long long)DURATION_MAX_MS);
		return token_make(lexer, TOKEN_DURATION, (uint32_t)size);
	}
	for (size = 1; size < text.size; size++) {
		char byte = text.data[size];
		bool exponent_sign = (byte == '+' || byte == '-') && (text.data[size - 1] | 0x20) == 'e' &&
		                     literal_is_digit(text.data[size - 2]);
		if (!literal_is_word(byte) && byte != '.' && !exponent_sign)
			break;
	}
	text.size = size;
	if (!literal_is_number(text)) {
		if (literal_is_size(text))
			return token_make(lexer, TOKEN_SIZE, (uint32_t)size);
		literal_number_fault(text, &fault);
		report(lexer, lexer->at + (uint32_t)fault.offset, fault.size, fault.hint, "%s", fault.message);
	}
	return token_make(lexer, TOKEN_NUMBER, (uint32_t)size);
}

/* What people write out of habit, longest first, and what to do with it. */
static const struct slip {
	const char *text;
	enum token_kind kind;
	const char *message;
	const char *hint;
} slips[] = {
	{":=", TOKEN_EQUAL, "a value is bound with =", "write = instead of :="},
	{"<-", TOKEN_EQUAL, "a value is bound with =", "write = instead of <-"},
	{"=>", TOKEN_ARROW, "an arrow is written ->", "write -> instead of =>"},
	{"\xE2\x86\x92", TOKEN_ARROW, "an arrow is written ->", "write -> instead of \xE2\x86\x92"},
	{"::", TOKEN_COLON, "a type follows one colon", "write : instead of ::"},
	{"^", TOKEN_BAD, "there is no power operator", "let a process compute it"},
	{"\xE2\x80\x9C", TOKEN_BAD, "strings are written in plain double quotes", "write \" instead of \xE2\x80\x9C"},
	{"\xE2\x80\x9D", TOKEN_BAD, "strings are written in plain double quotes", "write \" instead of \xE2\x80\x9D"},
};

static enum token_kind mark_kind(char mark)
{
	static const enum token_kind kinds[128] = {
		['{'] = TOKEN_BRACE_OPEN,  ['}'] = TOKEN_BRACE_CLOSE,  ['('] = TOKEN_PAREN_OPEN,
		[')'] = TOKEN_PAREN_CLOSE, ['['] = TOKEN_BRACKET_OPEN, [']'] = TOKEN_BRACKET_CLOSE,
		[','] = TOKEN_COMMA,       [':'] = TOKEN_COLON,        ['='] = TOKEN_EQUAL,
		['|'] = TOKEN_BAR,         ['+'] = TOKEN_PLUS,         ['*'] = TOKEN_STAR,
		['.'] = TOKEN_DOT,         ['@'] = TOKEN_AT,           ['_'] = TOKEN_ANY,
	};
	enum token_kind kind = (unsigned char)mark < 128 ? kinds[(unsigned char)mark] : TOKEN_END;
	return kind != TOKEN_END ? kind : TOKEN_BAD;
}

/* Nothing that is longer begins with it. */
static bool stands_alone(enum token_kind mark)
{
	return mark != TOKEN_BAD && mark != TOKEN_COLON && mark != TOKEN_EQUAL && mark != TOKEN_BAR && mark != TOKEN_DOT;
}

static const struct operator_token {
	const char *text;
	enum token_kind kind;
} operators[] = {
	{"->", TOKEN_ARROW},     {"==", TOKEN_COMPARISON}, {"!=", TOKEN_COMPARISON}, {"<=", TOKEN_COMPARISON},
	{">=", TOKEN_COMPARISON}, {"<", TOKEN_COMPARISON},  {">", TOKEN_COMPARISON},  {"&&", TOKEN_AND},
	{"||", TOKEN_OR},        {"!", TOKEN_NOT},         {"-", TOKEN_MINUS},       {"/", TOKEN_SLASH},
	{"%", TOKEN_PERCENT},    {"??", TOKEN_OTHERWISE},  {"?", TOKEN_QUESTION},    {"...", TOKEN_SPREAD},
};

static struct token read_mark(struct lexer *lexer)
{
	enum token_kind kind = mark_kind(byte_at(lexer, 0));
	if (stands_alone(kind))
		return token_make(lexer, kind, 1);
	for (size_t i = 0; i < sizeof operators / sizeof operators[0] && !rest_begins(lexer, "<- "); i++) {
		if (rest_begins(lexer, operators[i].text))
			return token_make(lexer, operators[i].kind, (uint32_t)strlen(operators[i].text));
	}
	for (size_t i = 0; i < sizeof slips / sizeof slips[0]; i++) {
		if (slips[i].text[0] != byte_at(lexer, 0) || !rest_begins(lexer, slips[i].text))
			continue;
		report(lexer, lexer->at, strlen(slips[i].text), slips[i].hint, "%s", slips[i].message);
		return token_make(lexer, slips[i].kind, (uint32_t)strlen(slips[i].text));
	}
	if (kind != TOKEN_BAD)
		return token_make(lexer, kind, 1);
	uint32_t character = 0;
	size_t size = utf8_decode(rest(lexer), &character);
	assert(size != 0);
	report(lexer, lexer->at, size, NULL, "the character \"%.*s\" has no meaning here", (int)size, rest(lexer).data);
	return token_make(lexer, TOKEN_BAD, (uint32_t)size);
}

/* Whether the minus sign before a digit belongs to the number. It does at the start of a line and in the label of an
 * arm, where the operand before it ends another expression. */
static bool minus_is_sign(const struct lexer *lexer)
{
	if (touches_operand(lexer))
		return false;
	if (lexer->basic || !lexer->after_operand || lexer->at == lexer->line + lexer->indent)
		return true;
	uint32_t ahead = 1;
	while (literal_is_word(byte_at(lexer, ahead)) || byte_at(lexer, ahead) == '.')
		ahead++;
	while (byte_at(lexer, ahead) == ' ' || byte_at(lexer, ahead) == '\t')
		ahead++;
	return byte_at(lexer, ahead) == '-' && byte_at(lexer, ahead + 1) == '>';
}

static bool ends_operand(enum token_kind kind)
{
	return (kind >= TOKEN_UPPER && kind <= TOKEN_FORMAT) || kind == TOKEN_PAREN_CLOSE ||
	       kind == TOKEN_BRACKET_CLOSE || kind == TOKEN_BRACE_CLOSE;
}

static struct token read_token(struct lexer *lexer)
{
	if (lexer->at == lexer->end)
		return token_make(lexer, TOKEN_END, 0);

	char byte = byte_at(lexer, 0);
	char next = byte_at(lexer, 1);
	if (byte == '"')
		return lexer->after_equal && rest_begins(lexer, "\"\"\"") ? read_lines(lexer) : read_string(lexer);
	if (byte == 'f' && next == '"' && !lexer->basic)
		return read_format(lexer);
	if (byte == '\'' || byte == '`')
		return read_foreign_string(lexer);
	if (literal_is_digit(byte) || (byte == '-' && literal_is_digit(next) && minus_is_sign(lexer)))
		return read_number(lexer);
	if (literal_is_letter(byte) || (byte == '_' && literal_is_word(next)) || foreign_letter(rest(lexer)) != 0)
		return read_name(lexer);
	return read_mark(lexer);
}

struct token lexer_next(struct lexer *lexer)
{
	size_t errors = lexer->diagnostics != NULL ? lexer->diagnostics->error_count : 0;
	uint32_t skipped = lexer->at;
	skip_space(lexer);
	const char *text = lexer->source->text.data;
	const char *newline = lexer->at > skipped ? memrchr(text + skipped, '\n', lexer->at - skipped) : NULL;
	if (newline != NULL)
		begin_line(lexer, (uint32_t)(newline + 1 - text));
	struct token token = read_token(lexer);
	token.faulty = lexer->diagnostics != NULL && lexer->diagnostics->error_count != errors;
	lexer->after_operand = lexer->after_dot || ends_operand(token.kind);
	lexer->after_dot = token.kind == TOKEN_DOT;
	lexer->after_equal = token.kind == TOKEN_EQUAL;
	return token;
}

#define DESCRIBED_TEXT_MAX 40 /* fits, with what stands around it */

const char *token_describe(const struct source *source, struct token token, char description[TOKEN_DESCRIPTION_SIZE])
{
	struct slice text = token_text(source, token);
	bool fits = text.size <= DESCRIBED_TEXT_MAX;
	int size = fits ? (int)text.size : DESCRIBED_TEXT_MAX;
	const char *more = fits ? "" : "...";
	switch (token.kind) {
	case TOKEN_END:
		snprintf(description, TOKEN_DESCRIPTION_SIZE, "the end of the file");
		break;
	case TOKEN_STRING:
	case TOKEN_LINES:
	case TOKEN_FORMAT:
		snprintf(description, TOKEN_DESCRIPTION_SIZE, "a string");
		break;
	case TOKEN_NUMBER:
	case TOKEN_DURATION:
		snprintf(description, TOKEN_DESCRIPTION_SIZE, "the %s %.*s%s",
		         token.kind == TOKEN_NUMBER ? "number" : "duration", size, text.data, more);
		break;
	default:
		snprintf(description, TOKEN_DESCRIPTION_SIZE, "\"%.*s%s\"", size, text.data, more);
		break;
	}
	return description;
}
