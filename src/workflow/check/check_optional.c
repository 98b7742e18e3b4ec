/* Checks optional values and conversions from Json. An optional value is null or the value itself, so a value is also
 * an optional one without any conversion. Whatever looks into one becomes a `case` on whether it is present. */
#include "workflow/check/check.h"

enum { ARM_SOME, ARM_NULL };

static bool is_null(const struct syntax_expr *expr)
{
	return expr->kind == SYNTAX_EXPR_UNIT ||
	       (expr->kind == SYNTAX_EXPR_LITERAL && expr->literal->kind == SYNTAX_VALUE_NULL);
}

/* These take their type from what is expected of them. */
static bool builds_value(const struct syntax_expr *expr)
{
	enum syntax_expr_kind kind = expr->kind;
	return kind == SYNTAX_EXPR_LITERAL || kind == SYNTAX_EXPR_UNIT || kind == SYNTAX_EXPR_LIST ||
	       kind == SYNTAX_EXPR_PAIR || kind == SYNTAX_EXPR_RECORD || kind == SYNTAX_EXPR_LEFT ||
	       kind == SYNTAX_EXPR_RIGHT || kind == SYNTAX_EXPR_EACH ||
	       (kind == SYNTAX_EXPR_TRY && expr->attempt.handler == NULL);
}

bool check_builds_optional(const struct syntax_expr *expr, const struct expected *expected)
{
	return expected->type != NULL && expected->type->kind == TYPE_OPTIONAL && builds_value(expr);
}

struct core *check_optional(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	struct expected required = *expected;
	if (is_null(expr))
		return check_constant(checker, expected->type, SLICE("null"), expr->span);
	required.type = expected->type->parts[0];
	required.why = NULL;
	return check_expression(checker, expr, &required);
}

bool check_widens(struct checker *checker, const struct type *type, const struct type *wanted)
{
	if (check_same(checker, type, wanted))
		return true;
	if (wanted->kind == TYPE_OPTIONAL)
		return wanted->parts[0]->kind == TYPE_JSON ||
		       check_widens(checker, type_required(type), wanted->parts[0]);
	return type->kind == TYPE_LIST && wanted->kind == TYPE_LIST &&
	       check_widens(checker, type->parts[0], wanted->parts[0]);
}

struct core *check_presence(struct checker *checker, struct core *optional)
{
	struct type *choice = arena_alloc(&checker->unit->arena, sizeof *choice);
	choice->kind = TYPE_CHOICE;
	choice->member_count = 2;
	choice->members = arena_alloc(&checker->unit->arena, 2 * sizeof *choice->members);
	choice->members[ARM_SOME] = (struct type_member){.name = SLICE("some"), .type = type_required(optional->type)};
	choice->members[ARM_NULL] = (struct type_member){.name = SLICE("null")};
	return check_new_operation(checker, OPERATION_PRESENCE, choice, optional->span, optional, NULL);
}

/* `case optional { some v -> v  null -> absent }`. The caller sets its type. */
static struct core *new_case(struct checker *checker, struct core *optional, struct core *absent, struct span span)
{
	struct core_pattern *pattern = arena_alloc(&checker->arena, sizeof *pattern);
	struct core *present = check_new(checker, CORE_VARIABLE, type_required(optional->type), span);
	struct core *core = check_new(checker, CORE_CASE, NULL, span);
	present->variable = pattern->variable = arena_alloc(&checker->arena, sizeof *pattern->variable);
	core->choice.subject = check_presence(checker, optional);
	core->choice.count = 2;
	core->choice.arms = arena_alloc(&checker->arena, 2 * sizeof *core->choice.arms);
	core->choice.arms[ARM_SOME] = (struct core_arm){
		.label = SLICE("some"), .has_payload = true, .pattern = pattern, .body = present};
	core->choice.arms[ARM_NULL] = (struct core_arm){.label = SLICE("null"), .body = absent};
	return core;
}

struct core *check_otherwise(struct checker *checker, const struct syntax_expr *expr)
{
	const struct syntax_expr *from = expr->operation.operands[1];
	struct core *left = check_expression(checker, expr->operation.operands[0], EXPECTED_NONE);
	struct expected expected = *EXPECTED_UNKNOWN;
	if (left != NULL && left->type->kind != TYPE_OPTIONAL && left->type->kind != TYPE_JSON)
		diagnostics_error(checker->diagnostics, left->span, "`??` takes an optional value, and this is %s",
		                  check_show(checker, left->type));
	else if (left != NULL)
		expected = (struct expected){.type = type_required(left->type)};
	/* Only a value that exists already may be optional itself, and then so is the result. */
	bool exists = from->kind == SYNTAX_EXPR_NAME || from->kind == SYNTAX_EXPR_MEMBER ||
	              from->kind == SYNTAX_EXPR_CALL || from->kind == SYNTAX_EXPR_WITH ||
	              from->kind == SYNTAX_EXPR_AS || from->kind == SYNTAX_EXPR_OPERATION;
	if (!expected.unknown && exists)
		expected.type = left->type;
	checker->guards++;
	struct core *right = check_expression(checker, from, &expected);
	checker->guards--;
	if (expected.unknown || right == NULL)
		return NULL;
	struct core *core = new_case(checker, left, right, expr->span);
	core->type = right->type->kind == TYPE_OPTIONAL ? left->type : type_required(left->type);
	return core;
}

static struct core *member_of_optional(struct checker *checker, struct core *operand, const struct syntax_expr *expr)
{
	struct core *core = new_case(checker, operand,
	                             check_constant(checker, &check_type_unit, SLICE("null"), expr->span), expr->span);
	struct core **present = &core->choice.arms[ARM_SOME].body;
	*present = check_member_of(checker, *present, expr);
	if (*present == NULL)
		return NULL;
	core->type = check_optional_type(checker, (*present)->type);
	return core;
}

struct core *check_member_of(struct checker *checker, struct core *operand, const struct syntax_expr *expr)
{
	const struct syntax_name *key = &expr->member.key;
	if (operand->type->kind == TYPE_OPTIONAL)
		return member_of_optional(checker, operand, expr);
	if (operand->type->kind != TYPE_RECORD) {
		struct diagnostic *diagnostic = diagnostics_error(checker->diagnostics, key->span, "%s has no members",
		                                                  check_show(checker, operand->type));
		if (operand->type->kind == TYPE_JSON)
			diagnostics_hint(checker->diagnostics, diagnostic,
			                 "convert it to a record type with `as` first");
		return NULL;
	}
	if (slice_is(key->text, "exit_code") && check_same(checker, operand->type, &check_type_failure)) {
		check_needs_version(checker, FEATURE_MORE_EXPRESSIONS, key->span, "`exit_code`");
		return check_new_operation(checker, OPERATION_EXIT_CODE,
		                           check_optional_type(checker, &check_type_number), expr->span, operand, NULL);
	}
	const struct type_member *member = check_find_member(operand->type, key->text);
	if (member == NULL) {
		check_unknown_member(checker, operand->type, key);
		return NULL;
	}
	struct core *core = check_new(checker, CORE_MEMBER, member->type, expr->span);
	core->member.operand = operand;
	core->member.key = member->name;
	return core;
}

/* --- as --- */

/* The type of these does not depend on what is expected of them. */
static bool has_own_type(const struct syntax_expr *expr)
{
	if (expr->kind == SYNTAX_EXPR_OPERATION)
		return slice_is(expr->operation.name.text, "[]") || slice_is(expr->operation.name.text, "??");
	return expr->kind == SYNTAX_EXPR_NAME || expr->kind == SYNTAX_EXPR_MEMBER || expr->kind == SYNTAX_EXPR_CALL ||
	       expr->kind == SYNTAX_EXPR_WITH || expr->kind == SYNTAX_EXPR_AS;
}

static struct core *new_conversion(struct checker *checker, struct core *operand, const struct type *type,
                                   struct span span)
{
	check_needs_version(checker, FEATURE_MORE_EXPRESSIONS, span, "a conversion from Json");
	/* The compiler fills in the second operand. */
	struct core *core = check_new_operation(checker, OPERATION_CONVERT, type, span, operand,
	                                        check_constant(checker, &check_type_number, SLICE("0"), span));
	core->operation.target = type;
	return core;
}

struct core *check_as(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	struct expected said = {.type = check_type(checker, expr->as.type), .why = "the type after `as`"};
	said.unknown = said.type == NULL;
	said.span = expr->as.type->span;
	bool own = has_own_type(expr->as.operand);
	struct core *operand = check_expression(checker, expr->as.operand, own ? EXPECTED_NONE : &said);
	if (operand == NULL || said.unknown)
		return NULL;
	if (own && type_required(operand->type)->kind == TYPE_JSON && said.type->kind != TYPE_JSON)
		return check_conform(checker, new_conversion(checker, operand, said.type, expr->span), expected);
	if (own && check_conform(checker, operand, &said) == NULL)
		return NULL;
	/* What checks against Json keeps a type of its own; from here on it is Json. */
	struct core *core = arena_alloc(&checker->arena, sizeof *core);
	*core = *operand;
	core->type = said.type;
	core->span = expr->span;
	return check_conform(checker, core, expected);
}
