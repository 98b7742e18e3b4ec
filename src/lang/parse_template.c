/* Parses a template: text with expressions between {{ and }}. The result is the tree of an f-string. Calls that read
 * the cluster, such as key("name"), take only literals. They become names, so the rest of the language sees parameters. */
#include "lang/parse.h"

#include "base/json.h"
#include "lang/parser.h"

#include <stdio.h>

bool parse_starts_input(const struct parser *p)
{
	return p->inputs != NULL && parse_kind(p, 1) == TOKEN_PAREN_OPEN && parse_touches(p, p->at + 1) &&
	       (parse_is_word(p, 0, "endpoints") || parse_is_word(p, 0, "key") || parse_is_word(p, 0, "secret") ||
	        parse_is_word(p, 0, "env") || parse_is_word(p, 0, "routes") || parse_is_word(p, 0, "ingress_table"));
}

static bool take_argument(struct parser *p, void *context)
{
	struct syntax_input *input = context;
	if (parse_kind(p, 0) != TOKEN_STRING) {
		parse_unexpected(p, "a name in quotes");
		return false;
	}
	struct slice text = parser_unquote(parse_token_text(p, p->at++), p->arena);
	if (input->argument_count < 2)
		input->arguments[input->argument_count] = text;
	input->argument_count++;
	return true;
}

struct syntax_expr *parse_input(struct parser *p)
{
	uint32_t first = p->at++;
	struct syntax_input input = {.function = parse_token_text(p, first)};
	struct scope scope = parse_begin(p);
	parse_items(p, &scope, take_argument, &input);
	input.optional = parse_kind(p, 0) != TOKEN_END && p->source->text.size - p->tokens[p->at].offset >= 2 &&
	                 memcmp(parse_token_text(p, p->at).data, "??", 2) == 0;
	input.use = parse_new_expr(p, SYNTAX_EXPR_NAME, first);
	buffer_append(p->inputs, &input, sizeof input);
	return input.use;
}

static void push_text(struct parser *p, uint32_t from, uint32_t to)
{
	struct buffer json = BUFFER_EMPTY;
	struct syntax_expr *expr = arena_alloc(p->arena, sizeof *expr);
	expr->kind = SYNTAX_EXPR_LITERAL;
	expr->span = (struct span){p->source, from, to - from};
	json_quote(&json, span_text(expr->span));
	expr->literal = arena_alloc(p->arena, sizeof *expr->literal);
	expr->literal->kind = SYNTAX_VALUE_STRING;
	expr->literal->span = expr->span;
	expr->literal->text = slice_of(arena_string(p->arena, buffer_slice(&json)));
	buffer_append(&p->scratch, &expr, sizeof expr);
	buffer_finish(&json);
}

/* The offset after the braces that close those at `open`, or 0. */
static uint32_t find_close(const struct source *source, uint32_t open)
{
	struct lexer lexer;
	uint32_t depth = 0;
	lexer_init(&lexer, source, open + 1, (uint32_t)source->text.size, NULL);
	for (struct token token = lexer_next(&lexer); token.kind != TOKEN_END; token = lexer_next(&lexer)) {
		depth += token.kind == TOKEN_BRACE_OPEN;
		if (token.kind == TOKEN_BRACE_CLOSE && --depth == 0)
			return token.offset + 1 < source->text.size && source->text.data[token.offset + 1] == '}'
			               ? token.offset + 2
			               : 0;
	}
	return 0;
}

struct syntax_expr *parser_parse_template(const struct source *source, struct arena *arena, struct buffer *inputs,
                                          struct diagnostics *diagnostics)
{
	struct parser p = {.source = source, .arena = arena, .diagnostics = diagnostics, .inputs = inputs};
	struct slice text = source->text;
	uint32_t at = 0;
	for (const char *open; (open = memmem(text.data + at, text.size - at, "{{", 2)) != NULL;) {
		uint32_t begin = (uint32_t)(open - text.data);
		push_text(&p, at, begin);
		at = find_close(source, begin);
		if (at == 0) {
			diagnostics_hint(diagnostics,
			                 diagnostics_error(diagnostics, (struct span){source, begin, 2},
			                                   "this {{ is not closed by }}"),
			                 "write {{ \"{{\" }} for literal braces");
			p.failed = true;
			break;
		}
		parse_push_hole(&p, (struct span){source, begin + 1, at - begin - 2});
	}
	push_text(&p, at, (uint32_t)text.size);
	struct syntax_expr *expr = arena_alloc(arena, sizeof *expr);
	expr->kind = SYNTAX_EXPR_OPERATION;
	expr->span = (struct span){source, 0, 0};
	expr->operation.name = (struct syntax_name){SLICE("f"), expr->span};
	expr->operation.operands = parse_collect(&p, 0, sizeof *expr->operation.operands, &expr->operation.count);
	buffer_finish(&p.scratch);
	return p.failed ? NULL : expr;
}
