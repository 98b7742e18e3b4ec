/* Checks operators, functions, indexes and f-strings. Each has one or more signatures in a table, and the first one that
 * the types of the operands fit is taken. `&&` and `||` become a `case`, so that the right side runs only if needed. */
#include "workflow/check/check.h"
#include "workflow/types/file_value.h"

/* The types of a signature are written as letters:
 *   n Number   d Duration   t Text   b Bool   N [Number]   D [Duration]   T [Text]
 *   a any type, the same one throughout   A a list of it   L a list of such lists */
static const struct signature {
	const char *name;
	const char *operands;
	char result;
	enum operation operation;
} signatures[] = {
	{"+", "nn", 'n', OPERATION_ADD},
	{"+", "dd", 'd', OPERATION_ADD},
	{"+", "tt", 't', OPERATION_CONCATENATE},
	{"+", "AA", 'A', OPERATION_CONCATENATE},
	{"-", "nn", 'n', OPERATION_SUBTRACT},
	{"-", "dd", 'd', OPERATION_SUBTRACT},
	{"-", "n", 'n', OPERATION_NEGATE},
	{"*", "nn", 'n', OPERATION_MULTIPLY},
	{"*", "dn", 'd', OPERATION_MULTIPLY},
	{"*", "nd", 'd', OPERATION_MULTIPLY},
	{"/", "nn", 'n', OPERATION_DIVIDE},
	{"/", "dn", 'd', OPERATION_DIVIDE},
	{"/", "dd", 'n', OPERATION_DIVIDE},
	{"%", "nn", 'n', OPERATION_REMAINDER},
	{"==", "aa", 'b', OPERATION_EQUAL},
	{"!=", "aa", 'b', OPERATION_NOT_EQUAL},
#define ORDER(name, operation)                                      \
	{name, "nn", 'b', operation}, {name, "dd", 'b', operation}, \
	{                                                           \
		name, "tt", 'b', operation                          \
	}
	ORDER("<", OPERATION_LESS),
	ORDER("<=", OPERATION_LESS_OR_EQUAL),
	ORDER(">", OPERATION_GREATER),
	ORDER(">=", OPERATION_GREATER_OR_EQUAL),
	{"!", "b", 'b', OPERATION_NOT},
	{"[]", "An", 'a', OPERATION_INDEX},
	{"len", "t", 'n', OPERATION_LENGTH},
	{"len", "A", 'n', OPERATION_COUNT},
	{"range", "n", 'N', OPERATION_RANGE},
	{"range", "nn", 'N', OPERATION_RANGE},
	{"contains", "tt", 'b', OPERATION_CONTAINS},
	{"contains", "Aa", 'b', OPERATION_CONTAINS},
	{"split", "tt", 'T', OPERATION_SPLIT},
	{"join", "Tt", 't', OPERATION_JOIN},
	{"flatten", "L", 'A', OPERATION_FLATTEN},
	{"text", "a", 't', OPERATION_FORMAT},
	{"number", "t", 'n', OPERATION_NUMBER},
	{"unique", "A", 'A', OPERATION_UNIQUE},
	{"min", "N", 'n', OPERATION_MIN},
	{"min", "D", 'd', OPERATION_MIN},
	{"min", "T", 't', OPERATION_MIN},
	{"min", "nn", 'n', OPERATION_MIN},
	{"min", "dd", 'd', OPERATION_MIN},
	{"min", "tt", 't', OPERATION_MIN},
	{"max", "N", 'n', OPERATION_MAX},
	{"max", "D", 'd', OPERATION_MAX},
	{"max", "T", 't', OPERATION_MAX},
	{"max", "nn", 'n', OPERATION_MAX},
	{"max", "dd", 'd', OPERATION_MAX},
	{"max", "tt", 't', OPERATION_MAX},
	{"sum", "N", 'n', OPERATION_SUM},
	{"sum", "D", 'd', OPERATION_SUM},
};

#define SIGNATURE_COUNT (sizeof signatures / sizeof signatures[0])
#define OPERANDS_MAX 2

struct core *check_new_operation(struct checker *checker, enum operation kind, const struct type *type,
                                 struct span span, struct core *first, struct core *second)
{
	struct core *core = check_new(checker, CORE_OPERATION, type, span);
	core->operation.kind = kind;
	core->operation.operands = arena_alloc(&checker->arena, OPERANDS_MAX * sizeof *core->operation.operands);
	core->operation.operands[0] = first;
	core->operation.operands[1] = second;
	core->operation.count = second != NULL ? 2 : 1;
	return core;
}

/* --- signatures --- */

/* Returns NULL if the letter depends on `any`, and that is NULL. */
static const struct type *type_of(struct checker *checker, char letter, const struct type *any)
{
	switch (letter) {
	case 'n':
		return &check_type_number;
	case 'd':
		return &check_type_duration;
	case 't':
		return &check_type_text;
	case 'b':
		return &check_type_bool;
	case 'a':
		return any;
	default:
		break;
	}
	const struct type *item = type_of(checker, letter == 'L' ? 'A' : (char)(letter - 'A' + 'a'), any);
	return item != NULL ? check_list_type(checker, item) : NULL;
}

/* Whether a type fits a letter. The first one that says what `a` is sets `*any`. */
static bool fits(struct checker *checker, char letter, const struct type *type, const struct type **any)
{
	if (letter == 'A' && *any != NULL && (*any)->kind != TYPE_JSON)
		return type->kind == TYPE_LIST && check_widens(checker, type->parts[0], *any);
	if (letter == 'A' || letter == 'L')
		return type->kind == TYPE_LIST && fits(checker, letter == 'L' ? 'A' : 'a', type->parts[0], any);
	if (letter == 'a' && *any == NULL)
		*any = type;
	/* A value can be compared with an optional one. */
	return (letter == 'a' && ((*any)->kind == TYPE_JSON || check_widens(checker, type, *any) ||
	                          check_widens(checker, *any, type))) ||
	       check_same(checker, type, type_of(checker, letter, *any));
}

/* The first signature that the operands fit. Those that are NULL are not checked yet. */
static const struct signature *find_signature(struct checker *checker, const struct syntax_expr *expr,
                                              struct core *const *operands, const struct type **ret_any)
{
	for (size_t i = 0; i < SIGNATURE_COUNT; i++) {
		const struct signature *signature = &signatures[i];
		bool found = slice_is(expr->operation.name.text, signature->name) &&
		             strlen(signature->operands) == expr->operation.count;
		*ret_any = NULL;
		for (uint32_t j = 0; found && j < expr->operation.count; j++)
			found = operands[j] == NULL ||
			        fits(checker, signature->operands[j], operands[j]->type, ret_any);
		if (found)
			return signature;
	}
	return NULL;
}

static void hint_signatures(struct checker *checker, struct diagnostic *diagnostic, struct slice name)
{
	const struct type any = {.kind = TYPE_OPEN, .name = SLICE("A")};
	struct buffer text = BUFFER_EMPTY;
	for (size_t i = 0; i < SIGNATURE_COUNT; i++) {
		if (!slice_is(name, signatures[i].name))
			continue;
		buffer_append_string(&text, text.size > 0 ? " or (" : "(");
		for (const char *letter = signatures[i].operands; *letter != '\0'; letter++)
			buffer_format(&text, "%s%s", check_show(checker, type_of(checker, *letter, &any)),
			              letter[1] != '\0' ? ", " : ")");
	}
	diagnostics_hint(checker->diagnostics, diagnostic, "it takes %s", buffer_string(&text));
	buffer_finish(&text);
}

/* `operands` is NULL if there are too many or too few. */
static void report_operands(struct checker *checker, const struct syntax_expr *expr, struct core *const *operands)
{
	const struct syntax_name *name = &expr->operation.name;
	const char *found = check_format(checker, "%u arguments", expr->operation.count);
	if (operands != NULL)
		found = check_show(checker, operands[0]->type);
	if (operands != NULL && operands[1] != NULL)
		found = check_format(checker, "%s and %s", found, check_show(checker, operands[1]->type));
	hint_signatures(checker,
	                diagnostics_error(checker->diagnostics, name->span, "`%.*s` cannot be applied to %s",
	                                  SLICE_ARGS(name->text), found),
	                name->text);
}

/* --- operands --- */

/* A literal, list, pair or record takes the type that is expected of it: an open type, or one with defaults. */
static bool is_adaptable(struct checker *checker, const struct syntax_expr *expr)
{
	return expr->kind == SYNTAX_EXPR_LITERAL || expr->kind == SYNTAX_EXPR_LIST || expr->kind == SYNTAX_EXPR_PAIR ||
	       expr->kind == SYNTAX_EXPR_RECORD || !check_synthesizes(checker, expr);
}

/* What is expected of an adaptable operand, given the other one and the expected result. */
static struct expected operand_type(struct checker *checker, const struct syntax_expr *expr,
                                    struct core *const *operands, uint32_t index, const struct type *result)
{
	const struct syntax_expr *operand = expr->operation.operands[index];
	const struct type *any;
	if (slice_is(expr->operation.name.text, "+") && result != NULL && result->kind == TYPE_LIST &&
	    operand->kind != SYNTAX_EXPR_LITERAL &&
	    (is_adaptable(checker, operand) || operand->kind == SYNTAX_EXPR_OPERATION))
		return (struct expected){.type = result};
	const struct signature *signature = find_signature(checker, expr, operands, &any);
	if (signature == NULL || !is_adaptable(checker, operand))
		return *EXPECTED_NONE;
	const struct type *type = type_of(checker, signature->operands[index], any);
	bool own_type_will_do = check_synthesizes(checker, operand) &&
	                        (any == NULL || strchr("aA", signature->operands[index]) == NULL);
	return (struct expected){.type = own_type_will_do ? NULL : type};
}

static bool check_operands(struct checker *checker, const struct syntax_expr *expr, const struct type *result,
                           struct core **operands)
{
	struct syntax_expr *const *from = expr->operation.operands;
	bool reverse = expr->operation.count == 2 && is_adaptable(checker, from[0]) &&
	               (!is_adaptable(checker, from[1]) || !check_synthesizes(checker, from[0]));
	bool fine = true;
	for (uint32_t i = 0; i < expr->operation.count; i++) {
		uint32_t index = reverse ? 1 - i : i;
		struct expected expected = fine ? operand_type(checker, expr, operands, index, result)
		                                : *EXPECTED_UNKNOWN;
		operands[index] = check_expression(checker, from[index], &expected);
		fine = fine && operands[index] != NULL;
	}
	return fine;
}

static struct core *check_by_signature(struct checker *checker, const struct syntax_expr *expr,
                                       const struct type *result)
{
	struct core *operands[OPERANDS_MAX] = {NULL, NULL};
	const struct type *any;
	if (find_signature(checker, expr, operands, &any) == NULL) {
		report_operands(checker, expr, NULL);
		return NULL;
	}
	if (!check_operands(checker, expr, result, operands))
		return NULL;
	const struct signature *signature = find_signature(checker, expr, operands, &any);
	if (signature == NULL) {
		report_operands(checker, expr, operands);
		return NULL;
	}
	if (signature->operation >= OPERATION_UNIQUE)
		check_needs_version(checker, FEATURE_LIST_FUNCTIONS, expr->operation.name.span,
		                    check_format(checker, "`%s`", signature->name));
	const struct type *type = type_of(checker, signature->result, any);
	struct core *core = check_new_operation(checker, signature->operation, type, expr->span, operands[0],
	                                        operands[1]);
	if (signature->result == 'd')
		return check_new_operation(checker, OPERATION_DURATION, type, expr->span, core, NULL);
	return core;
}

/* --- operations without a signature --- */

static struct core *check_logical(struct checker *checker, const struct syntax_expr *expr, bool is_and)
{
	const struct expected boolean = {.type = &check_type_bool,
	                                 .why = is_and ? "an operand of `&&`" : "an operand of `||`"};
	struct core *left = check_expression(checker, expr->operation.operands[0], &boolean);
	checker->guards++;
	struct core *right = check_expression(checker, expr->operation.operands[1], &boolean);
	checker->guards--;
	if (left == NULL || right == NULL)
		return NULL;
	struct slice decides = is_and ? SLICE("false") : SLICE("true");
	struct core *core = check_new(checker, CORE_CASE, &check_type_bool, expr->span);
	core->choice.subject = left;
	core->choice.count = 2;
	core->choice.arms = arena_alloc(&checker->arena, 2 * sizeof *core->choice.arms);
	core->choice.arms[0] = (struct core_arm){
		.label = decides, .body = check_constant(checker, &check_type_bool, decides, expr->span)};
	core->choice.arms[1] = (struct core_arm){.any = true, .body = right};
	return core;
}

static struct core *check_slice(struct checker *checker, const struct syntax_expr *expr)
{
	const struct expected bound = {.type = &check_type_number, .why = "a bound of a slice"};
	struct core **operands = arena_alloc(&checker->arena, 3 * sizeof *operands);
	bool fine = true;
	for (uint32_t i = 0; i < 3; i++) {
		const struct syntax_expr *from = expr->operation.operands[i];
		operands[i] = check_expression(checker, from,
		                               i > 0 && from->kind != SYNTAX_EXPR_UNIT ? &bound : EXPECTED_NONE);
		fine = fine && operands[i] != NULL;
	}
	if (!fine)
		return NULL;
	const struct type *type = operands[0]->type;
	if (type->kind != TYPE_TEXT && type->kind != TYPE_LIST) {
		diagnostics_error(checker->diagnostics, operands[0]->span,
		                  "a slice is taken of a Text or a list, and this is %s", check_show(checker, type));
		return NULL;
	}
	struct core *core = check_new(checker, CORE_OPERATION, type, expr->span);
	core->operation.kind = OPERATION_SLICE;
	core->operation.operands = operands;
	core->operation.count = 3;
	return core;
}

/* In a word of a command a File stands for its path, as it does when it is the whole word. */
static struct core *check_hole(struct checker *checker, const struct syntax_expr *expr)
{
	struct core *core = check_expression(checker, expr, EXPECTED_NONE);
	struct buffer shape = BUFFER_EMPTY;
	if (core != NULL && checker->in_word && core->type->kind == TYPE_OPTIONAL) {
		diagnostics_hint(checker->diagnostics,
		                 diagnostics_error(checker->diagnostics, expr->span, "this part of a word may be null"),
		                 "give it a default with `??`, or use `text(…)` if the word is to contain \"null\"");
		return NULL;
	}
	if (core != NULL && checker->in_word)
		file_shape_of(core->type, &shape);
	if (shape.size > 0) {
		struct slice json = slice_of(arena_string(&checker->arena, buffer_slice(&shape)));
		core = check_new_operation(checker, OPERATION_PATHS, &check_type_json, expr->span, core,
		                           check_constant(checker, &check_type_json, json, expr->span));
	}
	buffer_finish(&shape);
	return core;
}

static struct core *check_f_string(struct checker *checker, const struct syntax_expr *expr)
{
	struct core *core = check_new(checker, CORE_OPERATION, &check_type_text, expr->span);
	uint32_t count = expr->operation.count;
	bool fine = true;
	core->operation.kind = OPERATION_FORMAT;
	core->operation.operands = arena_alloc(&checker->arena, (count + 1) * sizeof *core->operation.operands);
	core->operation.count = count;
	for (uint32_t i = 0; i < count; i++) {
		core->operation.operands[i] = check_hole(checker, expr->operation.operands[i]);
		fine = fine && core->operation.operands[i] != NULL;
	}
	return fine ? core : NULL;
}

struct core *check_operation(struct checker *checker, const struct syntax_expr *expr, const struct expected *expected)
{
	const struct syntax_name *name = &expr->operation.name;
	bool f_string = slice_is(name->text, "f");
	bool newer = slice_is(name->text, "now") || slice_is(name->text, "number") || slice_is(name->text, "[:]") ||
	             slice_is(name->text, "??");
	struct core *core;
	if (slice_is(name->text, "finally"))
		return check_finally(checker, expr, expected);
	check_needs_version(checker, newer ? FEATURE_MORE_EXPRESSIONS : FEATURE_EXPRESSIONS, name->span,
	                    f_string ? "an f-string" : check_format(checker, "`%.*s`", SLICE_ARGS(name->text)));
	if (f_string)
		core = check_f_string(checker, expr);
	else if (slice_is(name->text, "&&") || slice_is(name->text, "||"))
		core = check_logical(checker, expr, name->text.data[0] == '&');
	else if (slice_is(name->text, "??"))
		core = check_otherwise(checker, expr);
	else if (slice_is(name->text, "[:]"))
		core = check_slice(checker, expr);
	else if (slice_is(name->text, "now"))
		core = check_now(checker, expr);
	else
		core = check_by_signature(checker, expr, expected->type != NULL ? type_required(expected->type) : NULL);
	return check_conform(checker, core, expected);
}
