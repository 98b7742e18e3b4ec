/* literal, value, const, settings */
#include "lang/parse.h"

#include "base/json.h"
#include "base/line_ends.h"
#include "lang/literal.h"
#include "lang/parser.h"

enum flavour { FLAVOUR_CONST, FLAVOUR_SETTING, FLAVOUR_PARAMETERS /* a setting whose values may be types */ };

static struct syntax_value *parse_value(struct parser *p, enum flavour flavour);

static struct syntax_value *value_make(struct parser *p, enum syntax_value_kind kind, uint32_t first)
{
	struct syntax_value *value = arena_alloc(p->arena, sizeof *value);
	value->kind = kind;
	value->span = parse_span(p, first);
	value->text = span_text(value->span);
	return value;
}

struct syntax_value *parse_literal(struct parser *p)
{
	enum syntax_value_kind kind;
	switch (parse_kind(p, 0)) {
	case TOKEN_STRING:
		kind = SYNTAX_VALUE_STRING;
		break;
	case TOKEN_SIZE:
	case TOKEN_NUMBER:
		if (parse_kind(p, 0) == TOKEN_SIZE && !p->has_sizes)
			return NULL;
		kind = SYNTAX_VALUE_NUMBER;
		break;
	case TOKEN_DURATION:
		kind = SYNTAX_VALUE_DURATION;
		break;
	case TOKEN_TRUE:
		kind = SYNTAX_VALUE_TRUE;
		break;
	case TOKEN_FALSE:
		kind = SYNTAX_VALUE_FALSE;
		break;
	case TOKEN_NULL:
		kind = SYNTAX_VALUE_NULL;
		break;
	default:
		return NULL;
	}
	p->at++;
	struct syntax_value *value = value_make(p, kind, p->at - 1);
	value->is_size = p->tokens[p->at - 1].kind == TOKEN_SIZE;
	if (kind == SYNTAX_VALUE_DURATION && parser_duration(value->text, &value->duration_ms) != 0)
		p->failed = true; /* the lexer has reported it */
	if (kind == SYNTAX_VALUE_DURATION && !duration_is_simple(value->text))
		p->new_spelling = value->span;
	return value;
}

struct value_context {
	enum flavour flavour;
};

static bool list_item(struct parser *p, void *context)
{
	struct value_context *list = context;
	struct syntax_value *value = parse_value(p, list->flavour);
	if (value == NULL)
		return false;
	buffer_append(&p->scratch, &value, sizeof value);
	return true;
}

static struct syntax_value *parse_list(struct parser *p, enum flavour flavour)
{
	struct value_context context = {flavour};
	struct scope scope = parse_begin(p);
	size_t mark = p->scratch.size;
	if (!parse_enter(p))
		return NULL;
	parse_items(p, &scope, list_item, &context);
	parse_leave(p);
	struct syntax_value *value = value_make(p, SYNTAX_VALUE_LIST, scope.open);
	value->items = parse_collect(p, mark, sizeof *value->items, &value->item_count);
	return value;
}

/* In settings, a key may begin with a capital letter: env = {PATH: "/bin"}. */
static bool parse_entry_key(struct parser *p, enum flavour flavour, struct syntax_name *ret_key)
{
	if (flavour == FLAVOUR_CONST || parse_kind(p, 0) != TOKEN_UPPER)
		return parse_key(p, "a key", ret_key);
	*ret_key = (struct syntax_name){parse_token_text(p, p->at), parse_token_span(p, p->at)};
	p->new_spelling = ret_key->span;
	p->at++;
	return true;
}

static bool object_entry(struct parser *p, void *context)
{
	struct value_context *object = context;
	struct syntax_entry entry = {0};
	if (!parse_entry_key(p, object->flavour, &entry.key) ||
	    !parse_expect_sign(p, TOKEN_COLON, "\":\"", "between braces a value is written {key: value}"))
		return false;
	entry.value = parse_value(p, object->flavour);
	if (entry.value == NULL)
		return false;
	buffer_append(&p->scratch, &entry, sizeof entry);
	return true;
}

static struct syntax_value *parse_object(struct parser *p, enum flavour flavour)
{
	struct value_context context = {flavour};
	struct scope scope = parse_begin(p);
	size_t mark = p->scratch.size;
	if (!parse_enter(p))
		return NULL;
	parse_items(p, &scope, object_entry, &context);
	parse_leave(p);
	struct syntax_value *value = value_make(p, SYNTAX_VALUE_OBJECT, scope.open);
	value->entries = parse_collect(p, mark, sizeof *value->entries, &value->entry_count);
	parse_refuse_twice(p, value->entries, value->entry_count, sizeof *value->entries, "this key");
	return value;
}

/* 256M and 1.5 GiB mean the same as they do in quotes. NULL: no size comes next. */
static struct syntax_value *parse_size(struct parser *p)
{
	uint32_t first = p->at;
	bool apart = parse_kind(p, 0) == TOKEN_NUMBER && parse_kind(p, 1) == TOKEN_UPPER && !p->tokens[first + 1].begins_line &&
	             literal_is_size_unit(parse_token_text(p, first + 1));
	if (!apart && parse_kind(p, 0) != TOKEN_SIZE)
		return NULL;
	p->at += apart ? 2 : 1;
	struct syntax_value *value = value_make(p, SYNTAX_VALUE_STRING, first);
	struct buffer quoted = BUFFER_EMPTY;
	json_quote(&quoted, value->text);
	value->text = slice_of(arena_string(p->arena, buffer_slice(&quoted)));
	buffer_finish(&quoted);
	p->new_spelling = value->span;
	return value;
}

/* r.name, xs[0], f"…", (e) or ...e */
static bool starts_word_expr(const struct parser *p)
{
	enum token_kind next = parse_kind(p, 1);
	if (!p->basic && (parse_kind(p, 0) == TOKEN_PAREN_OPEN || parse_kind(p, 0) == TOKEN_SPREAD))
		return true;
	if (p->basic || parse_kind(p, 0) != TOKEN_LOWER)
		return parse_kind(p, 0) == TOKEN_FORMAT;
	return next == TOKEN_DOT || (next == TOKEN_BRACKET_OPEN && parse_touches(p, p->at + 1));
}

static struct syntax_value *parse_word_expr(struct parser *p)
{
	uint32_t first = p->at;
	struct syntax_expr *expr = parse_kind(p, 0) == TOKEN_SPREAD ? parse_spread(p) : parse_postfix(p);
	if (expr == NULL)
		return NULL;
	struct syntax_value *value = value_make(p, SYNTAX_VALUE_EXPR, first);
	value->expr = expr;
	return value;
}

static struct syntax_value *parse_plain_value(struct parser *p, enum flavour flavour)
{
	struct syntax_value *value = flavour != FLAVOUR_CONST ? parse_size(p) : NULL;
	if (value == NULL)
		value = parse_literal(p);
	enum token_kind kind = parse_kind(p, 0);
	if (value != NULL)
		return value;
	if (kind == TOKEN_BRACKET_OPEN)
		return parse_list(p, flavour);
	if (kind == TOKEN_BRACE_OPEN)
		return parse_object(p, flavour);
	if (flavour != FLAVOUR_CONST && starts_word_expr(p))
		return parse_word_expr(p);
	if (flavour != FLAVOUR_CONST && (kind == TOKEN_LOWER || kind == TOKEN_UPPER)) {
		p->at++;
		return value_make(p, kind == TOKEN_LOWER ? SYNTAX_VALUE_LOWER : SYNTAX_VALUE_UPPER, p->at - 1);
	}
	if (flavour != FLAVOUR_CONST && kind == TOKEN_FAIL) { /* on_lost = fail */
		p->at++;
		return value_make(p, SYNTAX_VALUE_LOWER, p->at - 1);
	}
	struct diagnostic *diagnostic = parse_unexpected(p, flavour == FLAVOUR_CONST ? "a constant" : "a value");
	if (flavour == FLAVOUR_CONST && kind == TOKEN_LOWER)
		diagnostics_hint(p->diagnostics, diagnostic, "a default must be a constant; write text in double quotes");
	return NULL;
}

static struct syntax_value *parse_value(struct parser *p, enum flavour flavour)
{
	uint32_t first = p->at;
	struct syntax_value *value = parse_plain_value(p, flavour);
	if (value == NULL || flavour != FLAVOUR_PARAMETERS)
		return value;
	bool is_type = value->kind == SYNTAX_VALUE_UPPER || value->kind == SYNTAX_VALUE_LIST || value->kind == SYNTAX_VALUE_OBJECT;
	if (is_type && parse_accept(p, TOKEN_QUESTION)) {
		value->optional = true;
		value->span = p->new_spelling = parse_span(p, first);
	}
	return value;
}

struct syntax_value *parse_const(struct parser *p)
{
	return parse_value(p, FLAVOUR_CONST);
}

static bool starts_setting(const struct parser *p, uint32_t index)
{
	return index + 1 < p->end && token_is_key(p->tokens[index].kind) && p->tokens[index + 1].kind == TOKEN_EQUAL;
}

static size_t indentation(struct slice line)
{
	size_t size = 0;
	while (size < line.size && (line.data[size] == ' ' || line.data[size] == '\t'))
		size++;
	return size;
}

/* The lines lose the indentation that they share, so that a here-document can end. Blank lines at the start are left
 * out, and each line ends with LF. */
static struct syntax_value *parse_lines(struct parser *p)
{
	p->at++;
	struct syntax_value *value = value_make(p, SYNTAX_VALUE_STRING, p->at - 1);
	const struct slice inner = {value->text.data + 3, value->text.size - 6};
	struct buffer text = BUFFER_EMPTY, quoted = BUFFER_EMPTY;
	size_t shared = SIZE_MAX;
	for (struct slice rest = inner; rest.size > 0;) {
		struct slice line = line_take(&rest);
		if (indentation(line) < line.size && indentation(line) < shared)
			shared = indentation(line);
	}
	for (struct slice rest = inner; rest.size > 0;) {
		struct slice line = line_take(&rest);
		size_t skipped = shared < line.size ? shared : line.size;
		if (indentation(line) < line.size || (text.size != 0 && rest.size != 0))
			buffer_format(&text, "%.*s\n", (int)(line.size - skipped), line.data + skipped);
	}
	json_quote(&quoted, buffer_slice(&text));
	value->text = slice_of(arena_string(p->arena, buffer_slice(&quoted)));
	buffer_finish(&text);
	buffer_finish(&quoted);
	return value;
}

/* A name or a literal that stands alone is a plain value, as it is for other settings. */
static bool starts_amount(const struct parser *p)
{
	enum token_kind first = parse_kind(p, 0), next = parse_kind(p, 1);
	bool is_operand = first == TOKEN_LOWER || first == TOKEN_NUMBER || first == TOKEN_SIZE || first == TOKEN_DURATION;
	bool continues = next == TOKEN_STAR || next == TOKEN_SLASH || next == TOKEN_PLUS || next == TOKEN_MINUS ||
	                 next == TOKEN_PERCENT || next == TOKEN_OTHERWISE;
	return !p->basic && ((is_operand && continues) || starts_word_expr(p) || first == TOKEN_CASE ||
	                     parse_starts_if(p) || parse_starts_function(p));
}

static struct syntax_value *parse_amount(struct parser *p)
{
	uint32_t first = p->at;
	bool had_sizes = p->has_sizes;
	p->has_sizes = true;
	struct syntax_expr *expr = parse_before_finally(p);
	p->has_sizes = had_sizes;
	struct syntax_value *value = expr != NULL ? value_make(p, SYNTAX_VALUE_EXPR, first) : NULL;
	if (value != NULL)
		value->expr = expr;
	return value;
}

static struct syntax_value *parse_value_of(struct parser *p, struct slice key)
{
	if ((slice_is(key, "script") || slice_is(key, "prepare")) && parse_kind(p, 0) == TOKEN_LINES)
		return parse_lines(p);
	if ((slice_is(key, "cpu") || slice_is(key, "memory") || slice_is(key, "timeout")) && starts_amount(p))
		return parse_amount(p);
	return parse_value(p, slice_is(key, "parameters") ? FLAVOUR_PARAMETERS : FLAVOUR_SETTING);
}

static bool parse_setting(struct parser *p, struct syntax_setting *ret_setting)
{
	uint32_t first = p->at;
	if (!parse_key(p, "a setting's name", &ret_setting->key) ||
	    !parse_expect_sign(p, TOKEN_EQUAL, "\"=\"", "a setting is written name = value"))
		return false;
	ret_setting->value = parse_value_of(p, ret_setting->key.text);
	if (ret_setting->value == NULL)
		return false;
	ret_setting->span = parse_span(p, first);
	return true;
}

void parse_settings_entries(struct parser *p, uint32_t close, struct syntax_settings *ret_settings)
{
	size_t mark = p->scratch.size;
	while (p->at < close && !p->hopeless) {
		uint32_t start = p->at;
		struct syntax_setting setting = {0};
		if (parse_setting(p, &setting))
			buffer_append(&p->scratch, &setting, sizeof setting);
		else
			parse_resync(p, start, close, starts_setting);
		if (parse_kind(p, 0) == TOKEN_COMMA) {
			struct diagnostic *diagnostic = parse_error(p, p->at, "settings are not separated by commas");
			diagnostics_hint(p->diagnostics, diagnostic, "leave it out");
			p->at++;
		}
	}
	ret_settings->entries = parse_collect(p, mark, sizeof *ret_settings->entries, &ret_settings->count);
}

struct syntax_settings *parse_settings(struct parser *p, const char *expected)
{
	struct scope scope;
	struct syntax_settings *settings = arena_alloc(p->arena, sizeof *settings);
	if (!parse_open(p, TOKEN_BRACE_OPEN, expected, &scope) || !parse_enter(p))
		return NULL;
	parse_settings_entries(p, scope.close, settings);
	parse_leave(p);
	parse_close(p, &scope);
	settings->span = parse_span(p, scope.open);
	return settings;
}
