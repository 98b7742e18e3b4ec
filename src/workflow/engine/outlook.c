/* See outlook.h. Workflows can call each other in cycles and long chains, so the blocks of terms go through a set that is
 * also the list of work. */
#include "workflow/engine/outlook.h"

#include "base/word_hash.h"
#include "workflow/engine/state.h"

struct reached {
	uint64_t block; /* its address */
	const struct program *program;
	uint32_t index;
	UT_hash_handle hh;
};

struct outlook {
	outlook_visitor *visit;
	void *context;
	struct reached *blocks;
	struct arena arena;
};

static void reach(struct outlook *outlook, const struct program *program, uint32_t index)
{
	uint64_t address = (uintptr_t)&program->blocks[index];
	struct reached *reached;
	WORD_HASH_FIND(outlook->blocks, &address, reached);
	if (reached != NULL)
		return;
	reached = arena_alloc(&outlook->arena, sizeof *reached);
	*reached = (struct reached){.block = address, .program = program, .index = index};
	WORD_HASH_ADD(outlook->blocks, block, reached);
}

static void follow_call(struct outlook *outlook, const struct program *program, const struct term *term)
{
	const struct call_options *options = program->options != NULL ? program->options[term->index] : NULL;
	for (const struct definition *callee = program->callees[term->index]; callee != NULL;
	     callee = options != NULL && options->latest ? callee->newer : NULL) {
		if (callee->kind == DEFINITION_PROCESS)
			outlook->visit(outlook->context, callee, false);
		else if (callee->program != NULL)
			reach(outlook, callee->program, 0);
	}
}

static void follow_term(struct outlook *outlook, const struct program *program, const struct term *term)
{
	if (term->kind == TERM_CALL)
		follow_call(outlook, program, term);
	else if (term->kind == TERM_AFTER)
		reach(outlook, program, program->operands[term->first]);
	else if (term->kind == TERM_EACH)
		reach(outlook, program->bodies[term->index], 0);
	for (uint32_t i = 2; term->kind == TERM_CASE && i < term->count; i += 3)
		reach(outlook, program, program->operands[term->first + i]);
	for (uint32_t i = 0; term_has_scopes(term) && i < program_body_count(program, term); i++)
		reach(outlook, program->bodies[term->index + i], 0);
}

static void follow_blocks(struct outlook *outlook)
{
	for (const struct reached *reached = outlook->blocks; reached != NULL; reached = reached->hh.next) {
		struct term_block block = reached->program->blocks[reached->index];
		for (uint32_t i = 0; i < block.count; i++)
			follow_term(outlook, reached->program, &reached->program->terms[block.first + i]);
	}
	HASH_CLEAR(hh, outlook->blocks);
	arena_finish(&outlook->arena);
}

void outlook_of_workflow(const struct definition *workflow, outlook_visitor *visit, void *context)
{
	struct outlook outlook = {.visit = visit, .context = context};
	reach(&outlook, workflow->program, 0);
	follow_blocks(&outlook);
}

static void follow_scope(struct outlook *outlook, const struct scope *scope);

/* The bodies that have begun are in the group's scopes. An undo or a cleanup is the second body, and begins later. */
static void follow_group(struct outlook *outlook, const struct task *task)
{
	const struct program *program = task->frame->program;
	const struct scope *scope;
	uint32_t begun = task->term->kind == TERM_RACE_EACH ? 0 : task->group->started;
	for (uint32_t i = begun; i < program_body_count(program, task->term); i++)
		reach(outlook, program->bodies[task->term->index + i], 0);
	TAILQ_FOREACH (scope, &task->group->scopes, sibling)
		follow_scope(outlook, scope);
}

static void follow_scope(struct outlook *outlook, const struct scope *scope)
{
	const struct task *task;
	const struct undo *undo;
	TAILQ_FOREACH (task, &scope->tasks, link) {
		const struct program *program = task->frame->program;
		if (term_has_scopes(task->term)) {
			follow_group(outlook, task);
		} else if (term_calls_process(program, task->term)) {
			if (task->state == TASK_WAITING)
				outlook->visit(outlook->context, program->callees[task->term->index], true);
		} else if (task->term->kind != TERM_EACH || task->each == NULL ||
		           task->each->next < task->each->count) {
			follow_term(outlook, program, task->term);
		}
	}
	TAILQ_FOREACH (undo, &scope->undos, link)
		reach(outlook, undo->program, 0);
	if (scope->undoing != NULL)
		follow_scope(outlook, scope->undoing);
}

void outlook_of_instance(const struct instance *instance, outlook_visitor *visit, void *context)
{
	struct outlook outlook = {.visit = visit, .context = context};
	follow_scope(&outlook, &instance->root);
	follow_blocks(&outlook);
}

struct value_visitor {
	void (*visit)(void *context, struct slice json);
	void *context;
};

/* The parts of an object are the cells of a place, so they are visited there. */
static void visit_value(const struct value_visitor *visitor, struct value value)
{
	if (value_as_object(value) == NULL)
		visitor->visit(visitor->context, value_slice(value));
}

static void visit_undo(const struct value_visitor *visitor, const struct undo *undo)
{
	for (uint32_t i = 0; undo != NULL && i < undo->program->param_count; i++)
		visit_value(visitor, undo->args[i]);
}

static void visit_values(const struct value_visitor *visitor, const struct scope *scope)
{
	struct place *place;
	const struct task *task;
	const struct undo *undo;
	const struct scope *inner;
	TAILQ_FOREACH (place, &scope->places, link) {
		for (const struct cell *cell = place_cells(place); cell < place_cells(place) + place->cell_count;
		     cell++) {
			if (cell->state == CELL_SENT)
				visit_value(visitor, cell->value);
		}
	}
	TAILQ_FOREACH (task, &scope->tasks, link) {
		if (task->term->kind == TERM_EACH && task->each != NULL && task->each->next < task->each->count)
			visit_value(visitor, task->each->list);
		if (!term_has_scopes(task->term))
			continue;
		for (uint32_t i = 0; i < task->group->input_count; i++) {
			if (task->group->inputs[i].state == INPUT_TAKEN)
				visit_value(visitor, task->group->inputs[i].value);
		}
		TAILQ_FOREACH (inner, &task->group->scopes, sibling)
			visit_values(visitor, inner);
	}
	visit_undo(visitor, scope->undo);
	TAILQ_FOREACH (undo, &scope->undos, link)
		visit_undo(visitor, undo);
	if (scope->undoing != NULL)
		visit_values(visitor, scope->undoing);
}

void outlook_of_values(const struct instance *instance, void (*visit)(void *context, struct slice json), void *context)
{
	visit_values(&(struct value_visitor){visit, context}, &instance->root);
}
