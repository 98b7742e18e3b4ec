#include "workflow/check/check.h"
#include "workflow/types/quantity.h"

#include <inttypes.h>

const char *check_format(struct checker *checker, const char *format, ...)
{
	struct buffer out = BUFFER_EMPTY;
	va_list args;
	va_start(args, format);
	buffer_formatv(&out, format, args);
	va_end(args);
	const char *text = arena_string(&checker->arena, buffer_slice(&out));
	buffer_finish(&out);
	return text;
}

struct core *check_new(struct checker *checker, enum core_kind kind, const struct type *type, struct span span)
{
	if (++checker->node_count == CHECK_NODES_MAX)
		diagnostics_error(checker->diagnostics, span,
		                  "with the defaults filled in there are more than %u expressions in these files",
		                  CHECK_NODES_MAX);
	struct core *core = arena_alloc(&checker->arena, sizeof *core);
	core->kind = kind;
	core->type = type;
	core->span = span;
	return core;
}

struct core *check_constant(struct checker *checker, const struct type *type, struct slice json, struct span span)
{
	struct core *core = check_new(checker, CORE_CONSTANT, type, span);
	core->constant = true;
	core->json = json;
	return core;
}

/* Two open names, or an open one where a declared one is due: perhaps only misspelt. */
static bool hint_open_type(struct checker *checker, struct diagnostic *diagnostic, const struct type *type)
{
	struct suggestion suggestion;
	if (type == NULL || type->kind != TYPE_OPEN || !check_may_suggest(checker))
		return false;
	check_suggest_type(checker, type->name, &suggestion);
	if (suggestion.nearest.size == 0)
		return false;
	diagnostics_hint(checker->diagnostics, diagnostic,
	                 "nothing declares type `%.*s`, so it equals only itself; did you mean `%.*s`?",
	                 SLICE_ARGS(type->name), SLICE_ARGS(suggestion.nearest));
	return true;
}

void check_mismatch(struct checker *checker, struct span span, const struct expected *expected,
                    const struct type *type, const char *found)
{
	struct diagnostic *diagnostic = diagnostics_error(
		checker->diagnostics, span, "expected %s, found %s", check_show(checker, expected->type),
		found != NULL ? found : check_show(checker, type));
	if (expected->why != NULL && expected->span.source != NULL)
		diagnostics_note(checker->diagnostics, diagnostic, expected->span, "%s is %s", expected->why,
		                 check_show(checker, expected->type));
	if (type != NULL && type->kind == TYPE_OPTIONAL && check_same(checker, type->parts[0], expected->type))
		diagnostics_hint(checker->diagnostics, diagnostic, "it may be null; give a value for that case with `??`");
	else if (type != NULL && type->kind == TYPE_JSON && checker->version >= FEATURE_MORE_EXPRESSIONS)
		diagnostics_hint(checker->diagnostics, diagnostic, "convert it with `as`, which checks the value");
	else if (!hint_open_type(checker, diagnostic, type) && !hint_open_type(checker, diagnostic, expected->type) &&
	    expected->why != NULL && expected->span.source == NULL)
		diagnostics_hint(checker->diagnostics, diagnostic, "%s is %s", expected->why,
		                 check_show(checker, expected->type));
}

struct core *check_needs_type(struct checker *checker, const struct syntax_expr *expr,
                              const struct expected *expected, const char *what)
{
	if (expected->unknown)
		return NULL;
	struct diagnostic *diagnostic =
		diagnostics_error(checker->diagnostics, expr->span,
	                          "%s takes the type that is expected of it, and none is expected here", what);
	diagnostics_hint(checker->diagnostics, diagnostic, "specify the type: … as TYPE");
	return NULL;
}

struct core *check_conform(struct checker *checker, struct core *core, const struct expected *expected)
{
	if (core == NULL || core->type == NULL)
		return NULL;
	if (expected->type == NULL || expected->type->kind == TYPE_JSON ||
	    check_widens(checker, core->type, expected->type))
		return core;
	check_mismatch(checker, core->span, expected, core->type, NULL);
	return NULL;
}

bool check_takes_anything(const struct type *type)
{
	return type != NULL && (type->kind == TYPE_OPEN || type->kind == TYPE_JSON);
}

static struct core *check_literal(struct checker *checker, const struct syntax_expr *expr,
                                  const struct expected *expected)
{
	const struct syntax_value *literal = expr->literal;
	const struct type *type = &check_type_unit;
	struct slice json = literal->text;
	uint64_t bytes = 0;
	switch (literal->kind) {
	case SYNTAX_VALUE_STRING:
		type = &check_type_text;
		break;
	case SYNTAX_VALUE_NUMBER:
		type = &check_type_number;
		if (literal->is_size && !quantity_bytes(json, INT64_MAX, &bytes))
			diagnostics_error(checker->diagnostics, expr->span, "this is not a valid size");
		if (literal->is_size)
			json = slice_of(check_format(checker, "%" PRIu64, bytes));
		break;
	case SYNTAX_VALUE_DURATION:
		type = &check_type_duration;
		json = slice_of(check_format(checker, "%" PRId64, literal->duration_ms));
		break;
	case SYNTAX_VALUE_TRUE:
	case SYNTAX_VALUE_FALSE:
		type = &check_type_bool;
		json = literal->kind == SYNTAX_VALUE_TRUE ? SLICE("true") : SLICE("false");
		break;
	default:
		json = SLICE("null");
	}
	if (check_takes_anything(expected->type))
		type = expected->type;
	return check_conform(checker, check_constant(checker, type, json, expr->span), expected);
}

/* () */
static struct core *check_unit(struct checker *checker, const struct syntax_expr *expr,
                               const struct expected *expected)
{
	const struct type *type = check_takes_anything(expected->type) ? expected->type : &check_type_unit;
	return check_conform(checker, check_constant(checker, type, SLICE("null"), expr->span), expected);
}

static struct core *check_name(struct checker *checker, const struct syntax_expr *expr,
                               const struct expected *expected)
{
	struct variable *variable = check_variable(checker, expr->name);
	if (variable == NULL) {
		struct suggestion suggestion;
		struct diagnostic *diagnostic = diagnostics_error(checker->diagnostics, expr->span,
		                                                  "`%.*s` is not defined", SLICE_ARGS(expr->name));
		suggestion_init(&suggestion, expr->name);
		for (size_t i = 0; check_may_suggest(checker) && i < checker->scope_count && i < 1000; i++)
			suggestion_try(&suggestion, checker->scope[i]->name);
		if (suggestion.nearest.size != 0)
			diagnostics_hint(checker->diagnostics, diagnostic, "did you mean `%.*s`?",
			                 SLICE_ARGS(suggestion.nearest));
		return NULL;
	}
	variable->used = true;
	struct core *core = check_new(checker, CORE_VARIABLE, variable->type, expr->span);
	core->variable = variable;
	return check_conform(checker, core, expected);
}

static struct core *check_member(struct checker *checker, const struct syntax_expr *expr,
                                 const struct expected *expected)
{
	struct core *operand = check_expression(checker, expr->member.operand, EXPECTED_NONE);
	return operand != NULL ? check_conform(checker, check_member_of(checker, operand, expr), expected) : NULL;
}

static struct core *check_each(struct checker *checker, const struct syntax_expr *expr,
                               const struct expected *expected)
{
	struct core *list = check_expression(checker, expr->each.list, EXPECTED_NONE);
	const struct type *item = NULL;
	struct expected result;
	if (list != NULL && list->type->kind == TYPE_LIST)
		item = list->type->parts[0];
	else if (list != NULL)
		diagnostics_error(checker->diagnostics, list->span, "`each` takes a list, and this is %s",
		                  check_show(checker, list->type));
	bool fine = item != NULL;
	if (expected->type != NULL && expected->type->kind != TYPE_LIST && expected->type->kind != TYPE_JSON) {
		check_mismatch(checker, check_head(expr->span, 4), expected, NULL, "the list of results of `each`");
		result = *EXPECTED_UNKNOWN;
		fine = false;
	} else if (expected->type != NULL) {
		result = check_part(expected, expected->type->parts[0]);
	} else {
		result = *expected;
	}
	size_t mark = check_scope_enter(checker);
	checker->guards++;
	struct core_pattern *pattern = check_pattern(checker, expr->each.pattern, item);
	struct core *body = check_block(checker, expr->each.body, &result);
	checker->guards--;
	check_scope_leave(checker, mark);
	if (!fine || pattern == NULL || body == NULL)
		return NULL;
	struct core *core = check_new(checker, CORE_EACH, check_list_type(checker, body->type), expr->span);
	core->each.pattern = pattern;
	core->each.list = list;
	core->each.body = body;
	core->each.limit = expr->each.limit;
	if (expected->type != NULL)
		core->type = expected->type;
	return check_type_fits(checker, core->type, expr->span) ? core : NULL;
}

/* `_ = sleep(d)`, which people write when they mean `… after sleep(d)`. */
static bool delays_nothing(const struct syntax_binding *binding)
{
	const struct syntax_expr *value = binding->value;
	while (value->kind == SYNTAX_EXPR_AFTER || value->kind == SYNTAX_EXPR_AS)
		value = value->kind == SYNTAX_EXPR_AFTER ? value->after.operand : value->as.operand;
	return binding->pattern->kind == SYNTAX_PATTERN_ANY && value->kind == SYNTAX_EXPR_SLEEP;
}

static bool check_binding(struct checker *checker, bool sequential, const struct syntax_binding *from,
                          struct core_binding *binding)
{
	const struct expected anything = {.type = &check_type_json};
	bool untyped = sequential && from->pattern->kind == SYNTAX_PATTERN_ANY && !check_synthesizes(checker, from->value);
	bool fine = true;
	if (!sequential && delays_nothing(from)) {
		struct diagnostic *diagnostic =
			diagnostics_error(checker->diagnostics, from->span,
		                          "this has no effect: the other steps do not wait for it");
		diagnostics_hint(checker->diagnostics, diagnostic,
		                 "append `after %.*s` to the step that should wait, or put the lines in `do { … }`",
		                 SLICE_ARGS(span_text(from->value->span)));
		fine = false;
	}
	binding->value = check_expression(checker, from->value, untyped ? &anything : EXPECTED_NONE);
	if (from->undo != NULL)
		return check_undo(checker, from, binding) && fine;
	binding->pattern = check_pattern(checker, from->pattern, binding->value != NULL ? binding->value->type : NULL);
	return fine && binding->value != NULL && binding->pattern != NULL;
}

static void mark_as_line(const struct core_pattern *pattern)
{
	if (pattern == NULL)
		return;
	if (pattern->variable != NULL)
		pattern->variable->of_line = true;
	mark_as_line(pattern->parts[0]);
	mark_as_line(pattern->parts[1]);
}

struct core *check_block(struct checker *checker, const struct syntax_block *block, const struct expected *expected)
{
	size_t mark = check_scope_enter(checker);
	bool fine = true;
	struct core *core = check_new(checker, CORE_BLOCK, NULL, block->span);
	core->block.bindings = arena_alloc(&checker->arena, (block->binding_count + 1) * sizeof *core->block.bindings);
	core->block.count = block->binding_count;
	uint32_t guards = checker->guards;
	if (block->sequential)
		check_needs_version(checker, FEATURE_SEQUENCES, check_head(block->span, 2), "`do`");
	for (uint32_t i = 0; i < block->binding_count; i++) {
		struct line_start start = check_line_start(checker);
		fine = check_binding(checker, block->sequential, &block->bindings[i], &core->block.bindings[i]) && fine;
		mark_as_line(core->block.bindings[i].pattern);
		check_line_end(checker, block, &block->bindings[i], start);
		if (block->sequential && fine)
			check_line_finishes(checker, &core->block.bindings[i], start);
		checker->guards = guards + block->sequential;
	}
	core->block.result = check_expression(checker, block->result, expected);
	checker->guards = guards;
	check_lines_end(checker, block);
	check_scope_leave(checker, mark);
	if (!fine || core->block.result == NULL)
		return NULL;
	core->type = core->block.result->type;
	if (block->sequential && block->binding_count > 0)
		check_sequence(checker, core);
	return block->binding_count == 0 ? core->block.result : core;
}

bool check_synthesizes(struct checker *checker, const struct syntax_expr *expr)
{
	bool some = false;
	switch (expr->kind) {
	case SYNTAX_EXPR_LEFT:
	case SYNTAX_EXPR_RIGHT:
	case SYNTAX_EXPR_FAIL:
		return false;
	case SYNTAX_EXPR_SIGNAL:
		return check_signal_find(checker->current, expr->signal.name.text) != NULL;
	case SYNTAX_EXPR_TRY:
		return check_synthesizes(checker, expr->attempt.body) ||
		       (expr->attempt.handler != NULL && check_synthesizes(checker, expr->attempt.handler));
	case SYNTAX_EXPR_CASE:
		for (uint32_t i = 0; i < expr->choice.arm_count && !some; i++)
			some = check_synthesizes(checker, expr->choice.arms[i].body);
		return some;
	case SYNTAX_EXPR_RACE:
		some = expr->race.each != NULL && check_synthesizes(checker, expr->race.each);
		for (uint32_t i = 0; i < expr->race.arm_count && !some; i++)
			some = check_synthesizes(checker, expr->race.arms[i].body);
		return some;
	case SYNTAX_EXPR_EACH:
		return check_synthesizes(checker, expr->each.body->result);
	case SYNTAX_EXPR_OPERATION:
		return !slice_is(expr->operation.name.text, "finally") ||
		       check_synthesizes(checker, expr->operation.operands[0]);
	case SYNTAX_EXPR_WITH:
		return check_synthesizes(checker, expr->with.operand);
	case SYNTAX_EXPR_AFTER:
		return check_synthesizes(checker, expr->after.operand);
	case SYNTAX_EXPR_BLOCK:
		return check_synthesizes(checker, expr->block->result);
	case SYNTAX_EXPR_LIST:
		for (uint32_t i = 0; i < expr->list.count && !some; i++)
			some = check_synthesizes(checker, expr->list.items[i]);
		return some;
	case SYNTAX_EXPR_PAIR:
		return check_synthesizes(checker, expr->parts[0]) && check_synthesizes(checker, expr->parts[1]);
	case SYNTAX_EXPR_RECORD:
		some = true;
		for (uint32_t i = 0; i < expr->record.count && some; i++)
			some = check_synthesizes(checker, expr->record.fields[i].value);
		return some;
	default:
		return true;
	}
}

/* Only constants stand for an open type: each part of a list, pair or record has to be one. */
static struct core *check_open(struct checker *checker, const struct syntax_expr *expr,
                               const struct expected *expected);

/* A word is evaluated on the node that runs the command, where no call can be made. */
static bool is_allowed_here(struct checker *checker, const struct syntax_expr *expr)
{
	enum syntax_expr_kind kind = expr->kind;
	if (!checker->in_word || (kind != SYNTAX_EXPR_CALL && kind != SYNTAX_EXPR_SLEEP && kind != SYNTAX_EXPR_SIGNAL &&
	                          kind != SYNTAX_EXPR_TRY && kind != SYNTAX_EXPR_RACE))
		return true;
	diagnostics_error(checker->diagnostics, expr->span,
	                  "a word of a command cannot contain a call, `sleep`, `signal`, `try` or `race`");
	return false;
}

struct core *check_expression(struct checker *checker, const struct syntax_expr *expr,
                              const struct expected *expected)
{
	/* Reported where the limit was passed; what comes after it is not looked at. */
	if (checker->node_count >= CHECK_NODES_MAX || !is_allowed_here(checker, expr))
		return NULL;
	if (expected->type != NULL && expected->type->kind == TYPE_OPEN &&
	    (expr->kind == SYNTAX_EXPR_LIST || expr->kind == SYNTAX_EXPR_PAIR || expr->kind == SYNTAX_EXPR_RECORD))
		return check_open(checker, expr, expected);
	if (check_builds_optional(expr, expected))
		return check_optional(checker, expr, expected);
	switch (expr->kind) {
	case SYNTAX_EXPR_LEFT:
	case SYNTAX_EXPR_RIGHT:
		return check_side(checker, expr, expected);
	case SYNTAX_EXPR_FAIL:
		return check_fail(checker, expr, expected);
	case SYNTAX_EXPR_TRY:
		return check_try(checker, expr, expected);
	case SYNTAX_EXPR_CASE:
		return check_case(checker, expr, expected);
	case SYNTAX_EXPR_RACE:
		return check_race(checker, expr, expected);
	case SYNTAX_EXPR_EACH:
		return check_each(checker, expr, expected);
	case SYNTAX_EXPR_MEMBER:
		return check_member(checker, expr, expected);
	case SYNTAX_EXPR_WITH:
		return check_with(checker, expr, expected);
	case SYNTAX_EXPR_OPERATION:
		return check_operation(checker, expr, expected);
	case SYNTAX_EXPR_AFTER:
		return check_after(checker, expr, expected);
	case SYNTAX_EXPR_AS:
		return check_as(checker, expr, expected);
	case SYNTAX_EXPR_NAME:
		return check_name(checker, expr, expected);
	case SYNTAX_EXPR_LITERAL:
		return check_literal(checker, expr, expected);
	case SYNTAX_EXPR_BLOCK:
		return check_block(checker, expr->block, expected);
	case SYNTAX_EXPR_CALL:
		return check_call(checker, expr, expected);
	case SYNTAX_EXPR_LABEL:
		return check_label(checker, expr, expected);
	case SYNTAX_EXPR_SLEEP:
		return check_sleep(checker, expr, expected);
	case SYNTAX_EXPR_SIGNAL:
		return check_signal(checker, expr, expected);
	case SYNTAX_EXPR_LIST:
		return check_list(checker, expr, expected);
	case SYNTAX_EXPR_UNIT:
		return check_unit(checker, expr, expected);
	case SYNTAX_EXPR_PAIR:
		return check_pair(checker, expr, expected);
	case SYNTAX_EXPR_RECORD:
		return check_record(checker, expr, expected);
	}
	return NULL;
}

static struct core *check_open(struct checker *checker, const struct syntax_expr *expr,
                               const struct expected *expected)
{
	struct expected any = *expected;
	any.type = &check_type_json;
	struct core *core = check_expression(checker, expr, &any);
	if (core == NULL)
		return NULL;
	if (!core->constant) {
		check_mismatch(checker, expr->span, expected, NULL, "a value that is put together");
		return NULL;
	}
	core->type = expected->type;
	return core;
}
