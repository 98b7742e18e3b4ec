/* Parses the expressions that compute: operators, functions, indexes, f-strings and `if`. None of them reserves a word.
 * `if` and the names of the functions are recognized by the token that follows them. */
#include "lang/parse.h"

#include "lang/literal.h"

enum precedence { NOT_BINARY, FINALLY, OR, AND, COMPARISON, OTHERWISE, SUM, PRODUCT, UNARY };

static struct syntax_name token_name(const struct parser *p, uint32_t index)
{
	return (struct syntax_name){parse_token_text(p, index), parse_token_span(p, index)};
}

/* The operands are on p->scratch from `mark` on. */
static struct syntax_expr *collect_operation(struct parser *p, struct syntax_name name, uint32_t first, size_t mark)
{
	struct syntax_expr *expr = parse_new_expr(p, SYNTAX_EXPR_OPERATION, first);
	expr->operation.name = name;
	expr->operation.operands = parse_collect(p, mark, sizeof *expr->operation.operands, &expr->operation.count);
	return expr;
}

/* `right` is NULL for a unary operator. */
static struct syntax_expr *new_operation(struct parser *p, struct syntax_name name, uint32_t first,
                                         struct syntax_expr *left, struct syntax_expr *right)
{
	struct syntax_expr *operands[] = {left, right};
	size_t mark = p->scratch.size;
	buffer_append(&p->scratch, operands, right != NULL ? sizeof operands : sizeof operands[0]);
	return collect_operation(p, name, first, mark);
}

/* --- operators --- */

static enum precedence next_precedence(const struct parser *p)
{
	switch (p->basic ? TOKEN_END : parse_kind(p, 0)) {
	case TOKEN_LOWER:
		/* Before = it is the name of the next binding, and before -> the label of the next arm. */
		if (p->plain_words || !parse_is_word(p, 0, "finally"))
			return NOT_BINARY;
		return parse_kind(p, 1) == TOKEN_EQUAL || parse_kind(p, 1) == TOKEN_ARROW ? NOT_BINARY : FINALLY;
	case TOKEN_OTHERWISE:
		return OTHERWISE;
	case TOKEN_OR:
		return OR;
	case TOKEN_AND:
		return AND;
	case TOKEN_COMPARISON:
		return COMPARISON;
	case TOKEN_MINUS:
		/* At the start of a line, -x is a new expression and - x continues the previous one. */
		return p->tokens[p->at].begins_line && parse_touches(p, p->at + 1) ? NOT_BINARY : SUM;
	case TOKEN_PLUS:
		return SUM;
	case TOKEN_STAR:
	case TOKEN_SLASH:
	case TOKEN_PERCENT:
		return PRODUCT;
	default:
		return NOT_BINARY;
	}
}

static struct syntax_expr *parse_unary(struct parser *p)
{
	uint32_t first = p->at;
	enum token_kind kind = parse_kind(p, 0);
	if (p->basic || (kind != TOKEN_NOT && kind != TOKEN_MINUS))
		return parse_operand(p);
	if (!parse_enter(p))
		return NULL;
	p->at++;
	struct syntax_expr *operand = parse_unary(p);
	parse_leave(p);
	return operand != NULL ? new_operation(p, token_name(p, first), first, operand, NULL) : NULL;
}

/* Reads operators that bind at least as tightly as `lowest`. They associate to the left. */
static struct syntax_expr *parse_binary(struct parser *p, enum precedence lowest)
{
	uint32_t first = p->at;
	uint32_t outer = parse_subtree_begin(p);
	struct syntax_expr *expr = parse_unary(p);
	enum precedence last = NOT_BINARY;
	while (expr != NULL && next_precedence(p) >= lowest) {
		enum precedence precedence = next_precedence(p);
		if (precedence == COMPARISON && last == COMPARISON)
			diagnostics_hint(p->diagnostics, parse_error(p, p->at, "comparisons cannot be chained"),
			                 "write a < b && b < c");
		struct syntax_expr *right = NULL;
		struct syntax_name name = token_name(p, p->at);
		if (parse_subtree_wrap(p) && parse_enter(p)) {
			p->at++;
			right = parse_binary(p, precedence + 1);
			parse_leave(p);
		}
		expr = right != NULL ? new_operation(p, name, first, expr, right) : NULL;
		last = precedence;
	}
	parse_subtree_end(p, outer);
	return expr;
}

struct syntax_expr *parse_expr(struct parser *p)
{
	return parse_binary(p, FINALLY);
}

struct syntax_expr *parse_before_finally(struct parser *p)
{
	return parse_binary(p, OR);
}

struct syntax_expr *parse_spread(struct parser *p)
{
	uint32_t first = p->at;
	if (!parse_enter(p))
		return NULL;
	p->at++;
	struct syntax_expr *list = parse_expr(p);
	parse_leave(p);
	return list != NULL ? new_operation(p, token_name(p, first), first, list, NULL) : NULL;
}

/* --- if --- */

bool parse_starts_if(const struct parser *p)
{
	if (p->basic || !parse_is_word(p, 0, "if") || parse_starts_binding(p, p->at + 1) ||
	    parse_kind(p, 2) == TOKEN_ARROW)
		return false;
	enum token_kind next = parse_kind(p, 1);
	return (next >= TOKEN_UPPER && next <= TOKEN_FORMAT) || next == TOKEN_PAREN_OPEN ||
	       next == TOKEN_BRACKET_OPEN || next == TOKEN_NOT || next == TOKEN_MINUS || next == TOKEN_TRUE ||
	       next == TOKEN_FALSE || next == TOKEN_SIGNAL || next == TOKEN_CASE || next == TOKEN_TRY ||
	       next == TOKEN_RACE || next == TOKEN_EACH;
}

/* Without `else` the value is (). An `else` that a pattern follows belongs to an enclosing `try`. */
static struct syntax_expr *parse_else(struct parser *p, uint32_t first)
{
	bool block = parse_kind(p, 1) == TOKEN_BRACE_OPEN;
	bool chained = parse_is_word(p, 1, "if") && parse_kind(p, 2) != TOKEN_ARROW;
	if (parse_kind(p, 0) != TOKEN_ELSE || (!block && !chained))
		return parse_new_expr(p, SYNTAX_EXPR_UNIT, first);
	p->at++;
	return block ? parse_braces(p) : parse_operand(p);
}

struct syntax_expr *parse_if(struct parser *p)
{
	uint32_t first = p->at++;
	struct syntax_expr *condition = parse_expr(p);
	if (condition == NULL)
		return NULL;
	if (parse_kind(p, 0) != TOKEN_BRACE_OPEN) {
		bool equal = parse_kind(p, 0) == TOKEN_EQUAL;
		struct diagnostic *diagnostic = parse_unexpected(p, "\"{\" after the condition");
		if (equal)
			diagnostics_hint(p->diagnostics, diagnostic, "write == to compare");
		return NULL;
	}
	struct syntax_expr *then = parse_braces(p);
	struct syntax_expr *otherwise = then != NULL ? parse_else(p, first) : NULL;
	if (otherwise == NULL)
		return NULL;
	struct syntax_arm *arms = arena_alloc(p->arena, 2 * sizeof *arms);
	arms[0] = (struct syntax_arm){.span = then->span, .label = {SLICE("true"), then->span}, .body = then};
	arms[1] = (struct syntax_arm){
		.span = otherwise->span, .label = {SLICE("false"), otherwise->span}, .body = otherwise};
	struct syntax_expr *expr = parse_new_expr(p, SYNTAX_EXPR_CASE, first);
	expr->choice.subject = condition;
	expr->choice.arms = arms;
	expr->choice.arm_count = 2;
	expr->choice.is_if = true;
	return expr;
}

/* --- functions and indexes --- */

bool parse_starts_function(const struct parser *p)
{
	static const char *const names[] = {"len", "range", "contains", "split", "join", "flatten", "text"};
	if (p->basic || parse_kind(p, 1) != TOKEN_PAREN_OPEN || !parse_touches(p, p->at + 1))
		return false;
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (parse_is_word(p, 0, names[i]))
			return true;
	/* `a = max(b, c) = pair` is two bindings, as it was before these functions existed. */
	if (parse_is_word(p, 0, "unique") || parse_is_word(p, 0, "min") || parse_is_word(p, 0, "max") ||
	    parse_is_word(p, 0, "sum"))
		return !parse_starts_binding(p, p->at + 1);
	return !p->plain_words && (parse_is_word(p, 0, "now") || parse_is_word(p, 0, "number"));
}

struct syntax_expr *parse_function(struct parser *p)
{
	uint32_t first = p->at++;
	struct scope scope = parse_begin(p);
	size_t mark = p->scratch.size;
	if (!parse_enter(p))
		return NULL;
	parse_items(p, &scope, parse_expr_item, NULL);
	parse_leave(p);
	return collect_operation(p, token_name(p, first), first, mark);
}

bool parse_starts_index(const struct parser *p)
{
	return !p->basic && parse_kind(p, 0) == TOKEN_BRACKET_OPEN && parse_touches(p, p->at);
}

static struct syntax_expr *parse_bound(struct parser *p, bool missing)
{
	return missing ? parse_new_expr(p, SYNTAX_EXPR_UNIT, p->at) : parse_expr(p);
}

struct syntax_expr *parse_index(struct parser *p, struct syntax_expr *list, uint32_t first)
{
	struct syntax_name name = {SLICE("[]"), parse_token_span(p, p->at)};
	struct scope scope = parse_begin(p);
	struct syntax_expr *operands[] = {list, parse_bound(p, parse_kind(p, 0) == TOKEN_COLON), NULL};
	bool sliced = operands[1] != NULL && parse_accept(p, TOKEN_COLON);
	if (sliced) {
		name.text = SLICE("[:]");
		operands[2] = parse_bound(p, p->at == scope.close);
	}
	bool good = operands[sliced ? 2 : 1] != NULL;
	if (good && p->at != scope.close)
		parse_unexpected(p, "\"]\"");
	parse_close(p, &scope);
	if (!good)
		return NULL;
	size_t mark = p->scratch.size;
	buffer_append(&p->scratch, operands, sliced ? sizeof operands : sizeof operands - sizeof operands[0]);
	return collect_operation(p, name, first, mark);
}

/* --- f-strings --- */

static void report_inside(struct parser *p, struct span span, const char *message, const char *hint)
{
	struct diagnostic *diagnostic = diagnostics_error(p->diagnostics, span, "%s", message);
	if (hint != NULL)
		diagnostics_hint(p->diagnostics, diagnostic, "%s", hint);
	p->failed = true;
}

/* Pushes the characters of `span` as a string literal, with doubled braces made single. */
static void push_characters(struct parser *p, struct span span)
{
	struct slice text = span_text(span);
	struct literal_fault fault;
	if (text.size == 0)
		return;
	for (size_t from = 0; literal_string_fault(text, from, &fault); from = fault.offset + fault.size) {
		size_t size = fault.size < text.size - fault.offset ? fault.size : text.size - fault.offset;
		report_inside(p, (struct span){p->source, span.offset + (uint32_t)fault.offset, (uint32_t)size},
		              fault.message, fault.hint);
	}
	char *json = arena_alloc(p->arena, text.size + 2);
	size_t size = 0;
	json[size++] = '"';
	for (size_t at = 0; at < text.size; at++) {
		json[size++] = text.data[at];
		bool brace = text.data[at] == '{' || text.data[at] == '}';
		if (brace && at + 1 < text.size && text.data[at + 1] == text.data[at])
			at++;
		else if (brace)
			report_inside(p, (struct span){p->source, span.offset + (uint32_t)at, 1},
			              "unmatched brace in an f-string", "write it twice for a literal brace");
	}
	json[size++] = '"';
	struct syntax_expr *expr = arena_alloc(p->arena, sizeof *expr);
	expr->kind = SYNTAX_EXPR_LITERAL;
	expr->span = span;
	expr->literal = arena_alloc(p->arena, sizeof *expr->literal);
	*expr->literal = (struct syntax_value){.kind = SYNTAX_VALUE_STRING, .span = span, .text = {json, size}};
	buffer_append(&p->scratch, &expr, sizeof expr);
}

/* Pushes the expression of a hole. `hole` includes the braces, so that an error at its end can name the closing one. */
void parse_push_hole(struct parser *p, struct span hole)
{
	struct parser inner;
	struct scope scope;
	struct syntax_expr *expr = NULL;
	size_t errors = p->diagnostics->error_count;
	parse_init(&inner, p->source, hole.offset, hole.offset + hole.size, false, p->arena, p->diagnostics);
	inner.depth = inner.deepest = p->depth;
	inner.plain_words = p->plain_words;
	inner.inputs = p->inputs;
	parse_begin_segment(&inner, inner.count);
	if (parse_open(&inner, TOKEN_BRACE_OPEN, "\"{\"", &scope))
		expr = parse_expr(&inner);
	if (expr != NULL && inner.at + 1 != inner.count)
		parse_unexpected(&inner, "\"}\"");
	if (expr != NULL)
		buffer_append(&p->scratch, &expr, sizeof expr);
	p->failed = p->failed || inner.failed || p->diagnostics->error_count != errors;
	parse_subtree_end(p, inner.deepest);
	parse_finish(&inner);
}

struct syntax_expr *parse_format(struct parser *p)
{
	uint32_t first = p->at;
	struct token token = p->tokens[first];
	const char *text = p->source->text.data;
	uint32_t end = token.offset + token.size - 1;
	uint32_t from = token.offset + 2;
	size_t mark = p->scratch.size;
	if (!parse_enter(p))
		return NULL;
	p->at++;
	for (uint32_t at = from; at < end;) {
		bool pair = text[at] == '\\' || (text[at] == '{' && text[at + 1] == '{');
		uint32_t size = 0;
		if (!pair && text[at] == '{')
			size = (uint32_t)lexer_hole_size((struct slice){text + at, end - at});
		if (size == 0) {
			at += pair ? 2 : 1;
			continue;
		}
		push_characters(p, (struct span){p->source, from, at - from});
		parse_push_hole(p, (struct span){p->source, at, size});
		from = at += size;
	}
	push_characters(p, (struct span){p->source, from, end - from});
	parse_leave(p);
	return collect_operation(p, (struct syntax_name){SLICE("f"), parse_token_span(p, first)}, first, mark);
}
