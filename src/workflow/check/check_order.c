/* The order of the lines of a block. In `do`, each line waits for the one before it, which is the same as writing `after`
 * on each. In any other block the order means nothing, and this file refuses lines that were written as if it did. */
#include "workflow/check/check.h"

/* A line of a concurrent block whose value is discarded. Whether it can fail or wait is known only when the workflows
 * that it calls have been checked. */
struct idle_guard {
	struct idle_guard *next;
	const struct syntax_block *block;
	struct span span;
	uint32_t call_count; /* of the checker, after the line */
	bool decides;
	struct link **first_link;
	struct link **end_link;
	struct idle_guard *outer; /* the newest guard before it whose block had not ended */
	bool calls_follow;
};

struct line_start check_line_start(const struct checker *checker)
{
	return (struct line_start){checker->loose_count, checker->decision_count,
	                           checker->in_word ? NULL : checker->current->last_link};
}

static const struct syntax_expr *producer_of(const struct syntax_expr *expr)
{
	for (;;) {
		if (expr->kind == SYNTAX_EXPR_AFTER)
			expr = expr->after.operand;
		else if (expr->kind == SYNTAX_EXPR_AS)
			expr = expr->as.operand;
		else if (expr->kind == SYNTAX_EXPR_BLOCK)
			expr = expr->block->result;
		else
			return expr;
	}
}

static void refuse_undo_on_each(struct checker *checker, const struct syntax_binding *line)
{
	struct diagnostic *diagnostic = check_mistake(
		checker, line->undo->span,
		"this undo is recorded only when the whole `each` has finished, so a failure or cancellation before "
		"that undoes no item");
	diagnostics_hint(checker->diagnostics, diagnostic,
	                 "give each item its own undo: each x in xs { r = Create(x) undo Destroy(r)  r }");
}

void check_line_end(struct checker *checker, const struct syntax_block *block, const struct syntax_binding *line,
                    struct line_start start)
{
	checker->loose_count += !block->sequential;
	if (checker->in_word || checker->version < FEATURE_SEQUENCES)
		return;
	if (line->undo != NULL && producer_of(line->value)->kind == SYNTAX_EXPR_EACH)
		refuse_undo_on_each(checker, line);
	if (block->sequential || line->pattern->kind != SYNTAX_PATTERN_ANY)
		return;
	struct idle_guard *guard = arena_alloc(&checker->arena, sizeof *guard);
	*guard = (struct idle_guard){
		.next = checker->idle_guards,
		.block = block,
		.span = line->span,
		.call_count = checker->call_count,
		.decides = checker->decision_count != start.decision_count,
		.first_link = start.links,
		.end_link = checker->current->last_link,
		.outer = checker->open_guards,
	};
	checker->idle_guards = checker->open_guards = guard;
}

void check_lines_end(struct checker *checker, const struct syntax_block *block)
{
	for (struct idle_guard *guard; (guard = checker->open_guards) != NULL && guard->block == block;) {
		guard->calls_follow = checker->call_count != guard->call_count;
		checker->open_guards = guard->outer;
	}
}

static bool decides(const struct idle_guard *guard)
{
	bool found = guard->decides;
	for (struct link **link = guard->first_link; !found && link != guard->end_link; link = &(*link)->next)
		found = (*link)->target.definition->decides;
	return found;
}

void check_idle_guards(struct checker *checker)
{
	for (const struct idle_guard *guard = checker->idle_guards; guard != NULL; guard = guard->next) {
		if (!guard->calls_follow || !decides(guard))
			continue;
		struct diagnostic *diagnostic = check_mistake(
			checker, guard->span,
			"this can fail or wait, but guards nothing: the calls below it start without waiting for it");
		diagnostics_hint(
			checker->diagnostics, diagnostic,
			"put the lines in `do { … }`, or name this value and use `after`; to run both at once, "
			"write (_, x) = (…, …)");
	}
}

/* --- do --- */

static struct core *new_use(struct checker *checker, struct variable *variable, struct span span)
{
	struct core *core = check_new(checker, CORE_VARIABLE, variable->type, span);
	core->variable = variable;
	return core;
}

static struct core *new_after(struct checker *checker, struct core *operand, struct variable *previous)
{
	if (previous == NULL)
		return operand;
	struct core *core = check_new(checker, CORE_AFTER, operand->type, operand->span);
	core->after.operand = operand;
	core->after.gate = new_use(checker, previous, operand->span);
	return core;
}

/* A scope costs more than `after`, so only a line that needs one gets one. A value that is discarded stays inside it,
 * where no limit on its size applies. */
void check_line_finishes(struct checker *checker, struct core_binding *line, struct line_start start)
{
	if (checker->loose_count == start.loose_count || checker->in_word)
		return;
	checker->loose_count = start.loose_count;
	if (line->pattern->variable == NULL && line->pattern->parts[0] == NULL) {
		struct core *unit = check_new(checker, CORE_AFTER, &check_type_unit, line->value->span);
		unit->after.operand = check_constant(checker, &check_type_unit, SLICE("null"), line->value->span);
		unit->after.gate = line->value;
		line->value = unit;
	}
	line->value = check_finished(checker, line->value);
}

/* The lines stay siblings, so that a long block does not nest deeply. */
void check_sequence(struct checker *checker, struct core *block)
{
	struct core_binding *lines = arena_alloc(&checker->arena, (size_t)2 * block->block.count * sizeof *lines);
	struct variable *previous = NULL;
	uint32_t count = 0;
	for (uint32_t i = 0; i < block->block.count; i++) {
		const struct core_binding *line = &block->block.bindings[i];
		struct core_pattern *whole = line->pattern;
		if (whole->variable == NULL) {
			whole = arena_alloc(&checker->arena, sizeof *whole);
			whole->variable = arena_alloc(&checker->arena, sizeof *whole->variable);
		}
		lines[count++] = (struct core_binding){whole, new_after(checker, line->value, previous)};
		previous = whole->variable;
		if (line->pattern->parts[0] != NULL)
			lines[count++] = (struct core_binding){line->pattern,
			                                       new_use(checker, previous, line->value->span)};
	}
	block->block.bindings = lines;
	block->block.count = count;
	block->block.result = new_after(checker, block->block.result, previous);
}
