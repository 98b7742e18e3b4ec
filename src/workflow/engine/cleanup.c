/* See cleanup.h. Whatever is to follow a `finally` is a task that waits for its value, so the tasks are enough to tell. */
#include "workflow/engine/cleanup.h"

#include "workflow/engine/state.h"

static bool may_call(const struct program *program, const struct term *term);

static bool block_may_call(const struct program *program, uint32_t index)
{
	const struct term_block *block = &program->blocks[index];
	for (uint32_t i = 0; i < block->count; i++) {
		if (may_call(program, &program->terms[block->first + i]))
			return true;
	}
	return false;
}

/* False if the term, and all that it guards, only computes values. */
static bool may_call(const struct program *program, const struct term *term)
{
	if (term->kind == TERM_AFTER)
		return block_may_call(program, program->operands[term->first]);
	for (uint32_t i = 2; term->kind == TERM_CASE && i < term->count; i += 3) {
		if (block_may_call(program, program->operands[term->first + i]))
			return true;
	}
	return term_is_call(term) || term_has_scopes(term) || term->kind == TERM_EACH;
}

static bool only_cleans_up(const struct scope *scope)
{
	const struct task *task;
	bool cleans_up = false;
	if (scope->state == SCOPE_STOPPED || scope->undoing != NULL)
		return true;
	TAILQ_FOREACH (task, &scope->tasks, link) {
		bool has_one_body = task->term->kind == TERM_FINALLY || task->term->kind == TERM_TRY;
		const struct scope *body = has_one_body ? TAILQ_FIRST(&task->group->scopes) : NULL;
		if (body != NULL ? !only_cleans_up(body) : may_call(task->frame->program, task->term))
			return false;
		cleans_up = cleans_up || body != NULL;
	}
	return cleans_up;
}

bool instance_only_cleans_up(const struct instance *instance)
{
	return only_cleans_up(&instance->root);
}
