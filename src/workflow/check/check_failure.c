/* Checks the failure handling of the language: try, race, undo, finally and fail. The first four become the same two
 * things: a term that runs bodies in scopes and reports which outcome there was, and a `case` on that outcome, which
 * runs outside the scopes. */
#include "workflow/check/check.h"

/* Returns the `case`. The caller fills in the bodies of its subject, and its arms. */
static struct core *new_scopes(struct checker *checker, enum term_kind kind, uint32_t body_count, uint32_t arm_count,
                               struct span span)
{
	struct core *scopes = check_new(checker, CORE_SCOPES, &check_type_text, span);
	scopes->scopes.kind = kind;
	scopes->scopes.bodies = arena_alloc(&checker->arena, body_count * sizeof *scopes->scopes.bodies);
	scopes->scopes.count = body_count;
	scopes->scopes.outcome = arena_alloc(&checker->arena, sizeof *scopes->scopes.outcome);
	struct core *core = check_new(checker, CORE_CASE, NULL, span);
	core->choice.subject = scopes;
	core->choice.arms = arena_alloc(&checker->arena, arm_count * sizeof *core->choice.arms);
	core->choice.count = arm_count;
	for (uint32_t i = 0; i < arm_count; i++) {
		core->choice.arms[i].label = check_arm_label(checker, i);
		core->choice.arms[i].any = i + 1 == arm_count;
	}
	checker->current->definition->scoped = true;
	return core;
}

static struct core_body *bodies_of(const struct core *core)
{
	return core->choice.subject->scopes.bodies;
}

/* The value of the scope that decided, or its failure. */
static struct core *outcome_of(struct checker *checker, const struct core *core)
{
	struct core *outcome = check_new(checker, CORE_VARIABLE, NULL, core->span);
	outcome->variable = core->choice.subject->scopes.outcome;
	return outcome;
}

/* Checks `pattern -> body`, where the pattern (NULL: none) takes the outcome, as an arm of `core`. */
static bool check_continuation(struct checker *checker, struct core *core, uint32_t arm,
                               const struct syntax_pattern *pattern, const struct type *type,
                               const struct syntax_expr *body, const struct expected *expected)
{
	size_t mark = check_scope_enter(checker);
	struct core *block = check_new(checker, CORE_BLOCK, NULL, body->span);
	block->block.bindings = arena_alloc(&checker->arena, sizeof *block->block.bindings);
	if (pattern != NULL) {
		block->block.count = 1;
		block->block.bindings[0] = (struct core_binding){check_pattern(checker, pattern, type),
		                                                 outcome_of(checker, core)};
	}
	checker->guards++;
	block->block.result = check_expression(checker, body, expected);
	checker->guards--;
	check_scope_leave(checker, mark);
	if (block->block.result == NULL || (pattern != NULL && block->block.bindings[0].pattern == NULL))
		return false;
	block->type = block->block.result->type;
	core->choice.arms[arm].body = block;
	return true;
}

/* If no type is expected, the first alternative that was checked sets it for the others. */
static void follow(struct expected *expected, const struct core *first, const char *why)
{
	if (expected->type != NULL || expected->unknown)
		return;
	*expected = *EXPECTED_UNKNOWN;
	if (first != NULL)
		*expected = (struct expected){.type = first->type, .why = why, .span = first->span};
}

/* --- try --- */

static struct core *new_side(struct checker *checker, const struct core *core, struct slice label)
{
	struct core *side = check_new(checker, CORE_SELECT, NULL, core->span);
	side->select.label = label;
	side->select.payload = outcome_of(checker, core);
	return side;
}

static struct core *check_try_alone(struct checker *checker, const struct syntax_expr *expr,
                                    const struct expected *expected, struct core *core)
{
	struct expected inside = *expected;
	bool fits = expected->type == NULL || expected->type->kind == TYPE_SUM || expected->type->kind == TYPE_JSON;
	if (!fits) {
		check_mismatch(checker, check_head(expr->span, 3), expected, NULL, "a sum with Failure");
		inside = *EXPECTED_UNKNOWN;
	} else if (expected->type != NULL) {
		inside = check_part(expected, expected->type->parts[0]);
	}
	struct core *body = bodies_of(core)[0].value = check_expression(checker, expr->attempt.body, &inside);
	if (body == NULL || !fits)
		return NULL;
	core->type = check_sum_type(checker, inside.type != NULL ? inside.type : body->type, &check_type_failure);
	core->choice.arms[0].body = new_side(checker, core, SLICE("left"));
	core->choice.arms[1].body = new_side(checker, core, SLICE("right"));
	return check_type_fits(checker, core->type, expr->span) ? check_conform(checker, core, expected) : NULL;
}

struct core *check_try(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	struct core *core = new_scopes(checker, TERM_TRY, 1, 2, expr->span);
	struct core **body = &bodies_of(core)[0].value;
	struct expected both = *expected;
	check_needs_version(checker, FEATURE_SCOPES, check_head(expr->span, 3), "`try`");
	if (expr->attempt.handler == NULL)
		return check_try_alone(checker, expr, expected, core);
	bool body_first = both.type != NULL || check_synthesizes(checker, expr->attempt.body);
	if (body_first) {
		*body = check_expression(checker, expr->attempt.body, &both);
		follow(&both, *body, "the value of `try`");
	}
	bool fine = check_continuation(checker, core, 1, expr->attempt.pattern, &check_type_failure,
	                               expr->attempt.handler, &both);
	if (!body_first) {
		follow(&both, core->choice.arms[1].body, "the value of `else`");
		*body = check_expression(checker, expr->attempt.body, &both);
	}
	core->choice.arms[0].body = outcome_of(checker, core);
	core->type = both.type;
	return fine && *body != NULL && core->type != NULL ? core : NULL;
}

/* --- race --- */

/* In `d = signal("x") -> d` the signal has the type of the race. A value that the arm does not bind may be anything. */
static struct expected contender_type(struct checker *checker, const struct syntax_race_arm *arm,
                                      const struct expected *result)
{
	if (check_synthesizes(checker, arm->contender))
		return *EXPECTED_NONE;
	if (arm->pattern == NULL || arm->pattern->kind == SYNTAX_PATTERN_ANY)
		return (struct expected){.type = &check_type_json};
	bool passed_on = arm->pattern->kind == SYNTAX_PATTERN_NAME && arm->body->kind == SYNTAX_EXPR_NAME &&
	                 slice_equal(arm->pattern->name, arm->body->name);
	return passed_on ? *result : *EXPECTED_NONE;
}

static bool check_race_arm(struct checker *checker, struct core *core, const struct syntax_race_arm *arm,
                           uint32_t index, const struct expected *result)
{
	struct expected expected = contender_type(checker, arm, result);
	checker->guards++;
	struct core *contender = bodies_of(core)[index].value = check_expression(checker, arm->contender, &expected);
	checker->guards--;
	bool fine = check_continuation(checker, core, index, arm->pattern, contender != NULL ? contender->type : NULL,
	                               arm->body, result);
	return fine && contender != NULL;
}

static bool arm_synthesizes(struct checker *checker, const struct syntax_race_arm *arm)
{
	return check_synthesizes(checker, arm->body) &&
	       (arm->pattern == NULL || check_synthesizes(checker, arm->contender));
}

static struct core *check_race_each(struct checker *checker, const struct syntax_expr *expr,
                                    const struct expected *expected)
{
	struct expected list = *expected;
	if (expected->type != NULL) {
		list.type = check_list_type(checker, expected->type);
		list.why = NULL;
	}
	struct core *each = check_expression(checker, expr->race.each, &list);
	if (each == NULL)
		return NULL;
	struct core *core = new_scopes(checker, TERM_RACE_EACH, 1, 1, expr->span);
	bodies_of(core)[0] = (struct core_body){each->each.pattern, each->each.body};
	core->choice.subject->scopes.list = each->each.list;
	core->choice.subject->scopes.limit = each->each.limit;
	core->choice.arms[0].body = outcome_of(checker, core);
	core->type = each->type->parts[0];
	return core;
}

struct core *check_race(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	const struct syntax_race_arm *arms = expr->race.arms;
	uint32_t count = expr->race.arm_count;
	struct span head = check_head(expr->span, 4);
	check_needs_version(checker, FEATURE_SCOPES, head, "`race`");
	checker->loose_count++;
	if (expr->race.each != NULL)
		return check_race_each(checker, expr, expected);
	if (count > CHECK_ARMS_MAX) {
		diagnostics_hint(checker->diagnostics,
		                 diagnostics_error(checker->diagnostics, head, "this race has %u arms; the limit is %u",
		                                   count, CHECK_ARMS_MAX),
		                 "use `race each` over a list");
		return NULL;
	}
	struct core *core = new_scopes(checker, TERM_RACE, count, count, expr->span);
	struct expected result = *expected;
	uint32_t guide = 0;
	while (result.type == NULL && guide < count && !arm_synthesizes(checker, &arms[guide]))
		guide++;
	guide = guide < count ? guide : 0;
	bool fine = check_race_arm(checker, core, &arms[guide], guide, &result);
	follow(&result, core->choice.arms[guide].body, "this arm");
	for (uint32_t i = 0; i < count; i++)
		if (i != guide)
			fine = check_race_arm(checker, core, &arms[i], i, &result) && fine;
	core->type = result.type;
	return fine && core->type != NULL ? core : NULL;
}

/* --- undo and fail --- */

/* The undo has variables of its own for the names of the pattern. A name counts as used if either of the two is. */
static void inherit_use(const struct core_pattern *from, const struct core_pattern *to)
{
	if (from->variable != NULL)
		to->variable->used = from->variable->used;
	for (int i = 0; i < 2 && from->parts[i] != NULL; i++)
		inherit_use(from->parts[i], to->parts[i]);
}

bool check_undo(struct checker *checker, const struct syntax_binding *from, struct core_binding *binding)
{
	const struct type *type = binding->value != NULL ? binding->value->type : NULL;
	const struct expected anything = {.type = &check_type_json};
	check_needs_version(checker, FEATURE_SCOPES, from->undo->span, "`undo`");
	if (checker->in_word) {
		diagnostics_error(checker->diagnostics, from->undo->span, "a word of a command cannot contain `undo`");
		return false;
	}
	size_t mark = check_scope_enter(checker);
	struct core_body undo = {.pattern = check_pattern(checker, from->pattern, type)};
	checker->guards++;
	undo.value = check_expression(checker, from->undo,
	                              check_synthesizes(checker, from->undo) ? EXPECTED_NONE : &anything);
	checker->guards--;
	if (undo.pattern == NULL)
		return false; /* its names stay bound, which avoids further errors */
	size_t unused = checker->unused_count;
	check_scope_leave(checker, mark);
	checker->unused_count = unused;
	binding->pattern = check_pattern(checker, from->pattern, type);
	inherit_use(undo.pattern, binding->pattern);
	if (binding->value == NULL || undo.value == NULL)
		return false;
	struct core *core = new_scopes(checker, TERM_UNDO, 2, 1, from->span);
	bodies_of(core)[0].value = binding->value;
	bodies_of(core)[1] = undo;
	core->choice.arms[0].body = outcome_of(checker, core);
	core->type = type;
	binding->value = core;
	return true;
}

struct core *check_finished(struct checker *checker, struct core *value)
{
	struct core *core = new_scopes(checker, TERM_FINALLY, 2, 1, value->span);
	bodies_of(core)[0].value = value;
	bodies_of(core)[1].value = check_constant(checker, &check_type_unit, SLICE("null"), value->span);
	core->choice.arms[0].body = outcome_of(checker, core);
	core->type = value->type;
	return core;
}

struct core *check_finally(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	const struct syntax_expr *cleanup = expr->operation.operands[1];
	const struct expected anything = {.type = &check_type_json};
	check_needs_version(checker, FEATURE_SEQUENCES, expr->operation.name.span, "`finally`");
	if (checker->in_word) {
		diagnostics_error(checker->diagnostics, expr->operation.name.span,
		                  "a word of a command cannot contain `finally`");
		return NULL;
	}
	struct core *core = new_scopes(checker, TERM_FINALLY, 2, 1, expr->span);
	struct core_body *bodies = bodies_of(core);
	bodies[0].value = check_expression(checker, expr->operation.operands[0], expected);
	checker->guards++;
	bodies[1].value = check_expression(checker, cleanup,
	                                   check_synthesizes(checker, cleanup) ? EXPECTED_NONE : &anything);
	checker->guards--;
	if (bodies[0].value == NULL || bodies[1].value == NULL)
		return NULL;
	core->choice.arms[0].body = outcome_of(checker, core);
	core->type = bodies[0].value->type;
	return core;
}

struct core *check_fail(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	const struct expected failure = {.type = &check_type_failure};
	bool typed = expr->operand->kind != SYNTAX_EXPR_RECORD && check_synthesizes(checker, expr->operand);
	check_needs_version(checker, FEATURE_SCOPES, check_head(expr->span, 4), "`fail`");
	checker->decision_count++;
	struct core *reason = check_expression(checker, expr->operand, typed ? EXPECTED_NONE : &failure);
	if (reason != NULL && reason->type->kind != TYPE_TEXT &&
	    !check_same(checker, reason->type, &check_type_failure)) {
		diagnostics_error(checker->diagnostics, reason->span,
		                  "`fail` takes a Text or a Failure, and this is %s",
		                  check_show(checker, reason->type));
		return NULL;
	}
	if (expected->type == NULL)
		return check_needs_type(checker, expr, expected, "`fail`");
	return reason != NULL ? check_new_operation(checker, OPERATION_FAIL, expected->type, expr->span, reason, NULL)
	                      : NULL;
}
