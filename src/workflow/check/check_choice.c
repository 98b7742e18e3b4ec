#include "workflow/check/check.h"


/* The labels of a sum, a choice type or Bool. */
static uint32_t label_count(const struct type *type)
{
	return type->kind == TYPE_CHOICE ? type->member_count : 2;
}

static struct slice label_name(const struct type *type, uint32_t index)
{
	if (type->kind == TYPE_CHOICE)
		return type->members[index].name;
	if (type->kind == TYPE_BOOL)
		return index == 0 ? SLICE("true") : SLICE("false");
	return index == 0 ? SLICE("left") : SLICE("right");
}

/* NULL: without payload. */
static const struct type *label_payload(const struct type *type, uint32_t index)
{
	if (type->kind == TYPE_CHOICE)
		return type->members[index].type;
	return type->kind == TYPE_SUM ? type->parts[index] : NULL;
}

struct case_check {
	const struct syntax_expr *expr;
	const struct type *type;         /* of what is looked at; NULL: not known */
	const struct syntax_arm **taken; /* by label */
	struct expected expected;        /* of the arms */
	struct core_arm *arms;
	uint32_t guide;                  /* the arm that was checked first and says the type; UINT32_MAX: none */
	bool any;                        /* an arm covers all */
	bool literals;                   /* the arms are for texts or numbers */
	bool labels_fine;
	bool fine;
};

static void report_unknown_label(struct checker *checker, const struct type *type, const struct syntax_name *label)
{
	struct suggestion suggestion;
	suggestion_init(&suggestion, label->text);
	struct diagnostic *diagnostic =
		diagnostics_error(checker->diagnostics, label->span, "%s has no label `%.*s`",
	                          check_show(checker, type), SLICE_ARGS(label->text));
	for (uint32_t i = 0; i < label_count(type); i++)
		suggestion_try(&suggestion, label_name(type, i));
	if (suggestion.nearest.size != 0)
		diagnostics_hint(checker->diagnostics, diagnostic, "did you mean `%.*s`?",
		                 SLICE_ARGS(suggestion.nearest));
	else if (type->kind != TYPE_CHOICE)
		diagnostics_hint(checker->diagnostics, diagnostic, "its labels are `%.*s` and `%.*s`",
		                 SLICE_ARGS(label_name(type, 0)), SLICE_ARGS(label_name(type, 1)));
}

/* The index of an arm's label; false after an error. */
static bool take_label(struct checker *checker, struct case_check *check, const struct syntax_arm *arm,
                       uint32_t *ret_index)
{
	uint32_t index = 0;
	while (index < label_count(check->type) && !slice_equal(label_name(check->type, index), arm->label.text))
		index++;
	if (index == label_count(check->type)) {
		report_unknown_label(checker, check->type, &arm->label);
		return false;
	}
	if (check->taken[index] != NULL) {
		struct diagnostic *diagnostic = diagnostics_error(
			checker->diagnostics, arm->label.span, "`%.*s` is covered twice", SLICE_ARGS(arm->label.text));
		diagnostics_note(checker->diagnostics, diagnostic, check->taken[index]->label.span, "it first appears here");
		return false;
	}
	check->taken[index] = arm;
	*ret_index = index;
	return true;
}

struct slice check_arm_label(struct checker *checker, uint32_t index)
{
	return slice_of(check_format(checker, "%u", index));
}

static void check_arm(struct checker *checker, struct case_check *check, uint32_t index)
{
	const struct syntax_arm *from = &check->expr->choice.arms[index];
	struct core_arm *arm = &check->arms[index];
	const struct type *payload = NULL;
	uint32_t label = 0;
	arm->any = from->any;
	check->any = check->any || from->any;
	arm->label = from->label.text;
	if (from->any && index + 1 < check->expr->choice.arm_count) {
		diagnostics_error(checker->diagnostics, from->label.span, "`_` matches everything, so it must be the last arm");
		check->fine = false;
	}
	if (check->literals) {
		arm->label = check_arm_label(checker, index);
	} else if (!from->any && check->type != NULL) {
		if (!take_label(checker, check, from, &label)) {
			check->labels_fine = false;
			check->fine = false;
		} else {
			payload = label_payload(check->type, label);
			arm->has_payload = payload != NULL;
			if (payload == NULL && from->pattern != NULL) {
				diagnostics_error(checker->diagnostics, from->pattern->span,
				                  "label `%.*s` carries no value", SLICE_ARGS(from->label.text));
				check->fine = false;
			}
		}
	}
	size_t mark = check_scope_enter(checker);
	checker->guards++;
	if (from->pattern != NULL) {
		arm->pattern = check_pattern(checker, from->pattern, payload);
		check->fine = check->fine && arm->pattern != NULL;
	}
	arm->body = check_expression(checker, from->body, &check->expected);
	check->fine = check->fine && arm->body != NULL;
	checker->guards--;
	check_scope_leave(checker, mark);
}

static void check_coverage(struct checker *checker, struct case_check *check)
{
	const struct syntax_arm *last = &check->expr->choice.arms[check->expr->choice.arm_count - 1];
	struct buffer missing = BUFFER_EMPTY;
	uint32_t count = 0;
	for (uint32_t i = 0; i < label_count(check->type); i++) {
		if (check->taken[i] != NULL)
			continue;
		if (++count <= 5)
			buffer_format(&missing, "%s`%.*s`", count > 1 ? ", " : "",
			              SLICE_ARGS(label_name(check->type, i)));
	}
	if (count > 5)
		buffer_format(&missing, " and %u more", count - 5);
	if (count > 0 && !check->any && check->labels_fine) {
		struct span span = check_head(check->expr->span, 4);
		struct diagnostic *diagnostic =
			diagnostics_error(checker->diagnostics, span, "not covered: %s", buffer_string(&missing));
		diagnostics_hint(checker->diagnostics, diagnostic, "add an arm for each, or end with `_ -> …`");
		check->fine = false;
	}
	if (count == 0 && last->any)
		diagnostics_warning(checker->diagnostics, last->label.span, "every label is covered before `_`");
	buffer_finish(&missing);
}

/* When nothing is expected, the first arm that has a type by itself says what all have. */
static void check_guide(struct checker *checker, struct case_check *check)
{
	const struct syntax_arm *arms = check->expr->choice.arms;
	uint32_t guide = 0;
	while (guide < check->expr->choice.arm_count && !check_synthesizes(checker, arms[guide].body))
		guide++;
	if (guide == check->expr->choice.arm_count)
		return;
	check_arm(checker, check, guide);
	check->guide = guide;
	check->expected = *EXPECTED_UNKNOWN;
	if (check->arms[guide].body != NULL)
		check->expected = (struct expected){.type = check->arms[guide].body->type,
		                                    .why = check->expr->choice.is_if ? "this branch" : "this arm",
		                                    .span = arms[guide].body->span};
}

/* `seen` has the canonical forms of the literals of the arms before this one. */
static bool check_literal_arm(struct checker *checker, const struct syntax_arm *arm, const struct type *type,
                              struct slice *seen, uint32_t index)
{
	enum syntax_value_kind kind = type->kind == TYPE_TEXT ? SYNTAX_VALUE_STRING : SYNTAX_VALUE_NUMBER;
	struct buffer canonical = BUFFER_EMPTY;
	if (arm->literal == NULL || arm->pattern != NULL || (arm->literal->kind != kind && !check_takes_anything(type))) {
		diagnostics_error(checker->diagnostics, arm->label.span, "expected a literal of type %s or `_`, then `->`",
		                  check_show(checker, type));
		return false;
	}
	operation_canonical(arm->literal->text, &canonical);
	seen[index] = (struct slice){arena_string(&checker->arena, buffer_slice(&canonical)), canonical.size};
	buffer_finish(&canonical);
	for (uint32_t i = 0; i < index; i++) {
		if (!slice_equal(seen[i], seen[index]))
			continue;
		diagnostics_error(checker->diagnostics, arm->label.span, "`%.*s` is covered twice", SLICE_ARGS(arm->label.text));
		return false;
	}
	return true;
}

/* Turns the subject of a case on literals into the label of the arm that matches. NULL after an error. */
static struct core *check_literals(struct checker *checker, const struct syntax_expr *expr, struct core *subject)
{
	const struct syntax_arm *arms = expr->choice.arms;
	uint32_t count = expr->choice.arm_count;
	struct span head = check_head(expr->span, 4);
	struct buffer list = BUFFER_EMPTY;
	check_needs_version(checker, FEATURE_EXPRESSIONS, head, "`case` on literals");
	if (count > CHECK_ARMS_MAX) {
		diagnostics_error(checker->diagnostics, head, "this `case` has %u arms; the limit is %u", count, CHECK_ARMS_MAX);
		return NULL;
	}
	bool fine = true;
	struct slice *seen = arena_alloc(&checker->arena, count * sizeof *seen);
	uint32_t i = 0;
	for (; i < count && !arms[i].any; i++) {
		fine = check_literal_arm(checker, &arms[i], subject->type, seen, i) && fine;
		buffer_format(&list, "%s%.*s", i > 0 ? "," : "", SLICE_ARGS(arms[i].label.text));
	}
	if (i == count && fine)
		diagnostics_hint(checker->diagnostics,
		                 diagnostics_error(checker->diagnostics, head, "not every value is covered"),
		                 "end with `_ -> …`");
	const char *json = check_format(checker, "[%s]", buffer_string(&list));
	buffer_finish(&list);
	if (!fine || i == count)
		return NULL;
	return check_new_operation(checker, OPERATION_MATCH, &check_type_text, subject->span, subject,
	                           check_constant(checker, &check_type_json, slice_of(json), head));
}

static struct core *check_subject(struct checker *checker, struct case_check *check)
{
	const struct syntax_expr *expr = check->expr;
	if (expr->choice.is_if) {
		const struct expected condition = {.type = &check_type_bool, .why = "the condition of `if`"};
		check_needs_version(checker, FEATURE_EXPRESSIONS, check_head(expr->span, 2), "`if`");
		return check_expression(checker, expr->choice.subject, &condition);
	}
	struct core *subject = check_expression(checker, expr->choice.subject, EXPECTED_NONE);
	if (subject != NULL && subject->type->kind == TYPE_OPTIONAL)
		return check_presence(checker, subject);
	check->literals = subject != NULL && expr->choice.arms[0].literal != NULL &&
	                  (subject->type->kind == TYPE_TEXT || subject->type->kind == TYPE_NUMBER ||
	                   check_takes_anything(subject->type));
	return check->literals ? check_literals(checker, expr, subject) : subject;
}

struct core *check_case(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	struct case_check check = {.expr = expr, .expected = *expected, .guide = UINT32_MAX};
	struct core *subject = check_subject(checker, &check);
	check.labels_fine = true;
	check.fine = subject != NULL;
	if (subject != NULL && !check.literals)
		check.type = subject->type;
	if (check.type != NULL && check.type->kind != TYPE_SUM && check.type->kind != TYPE_CHOICE &&
	    check.type->kind != TYPE_BOOL) {
		struct diagnostic *diagnostic = diagnostics_error(checker->diagnostics, subject->span,
		                                                  "`case` takes a sum, a choice or a Bool, and this is %s",
		                                                  check_show(checker, check.type));
		if (check.type->kind == TYPE_TEXT || check.type->kind == TYPE_NUMBER)
			diagnostics_hint(checker->diagnostics, diagnostic, "to compare it with values, write literals as labels");
		check.type = NULL;
		check.fine = false;
	}
	if (check.type != NULL)
		check.taken = arena_alloc(&checker->arena, label_count(check.type) * sizeof *check.taken);
	check.arms = arena_alloc(&checker->arena, expr->choice.arm_count * sizeof *check.arms);
	if (expected->type == NULL && !expected->unknown)
		check_guide(checker, &check);
	for (uint32_t i = 0; i < expr->choice.arm_count; i++)
		if (i != check.guide)
			check_arm(checker, &check, i);
	if (check.type != NULL)
		check_coverage(checker, &check);
	if (!check.fine || check.expected.type == NULL)
		return NULL;
	struct core *core = check_new(checker, CORE_CASE, check.expected.type, expr->span);
	core->choice.subject = subject;
	core->choice.arms = check.arms;
	core->choice.count = expr->choice.arm_count;
	return core;
}
