/* Lets an instance be retried after a failed call has made it run its cleanups.
 *
 * To run them, the instance takes its scopes apart. So it first saves its state, and adds the results that still arrive
 * for the calls of that state. A retry returns to it: the failed call is open again, and so are the cleanups.
 *
 * That is sound only if no work is taken back. An undo takes work back, and so may a cleanup that was given the result
 * of a call, as in `Use(vm) finally Destroy(vm)`. With either, nothing is saved and the retry is refused.
 *
 * What is saved is not part of a checkpoint: none is taken while it exists, and a replay saves it again. */
#include "base/memory.h"
#include "workflow/engine/checkpoint.h"

struct late_result {
	uint32_t ref;
	struct text *value;
};

struct resume {
	struct buffer state;
	uint32_t last_ref; /* of the state */
	struct late_result *results;
	size_t count;
	size_t capacity;
};

/* The parameters of a workflow that another one has called may be results of calls. */
static bool takes_nothing_back(const struct instance *instance, const struct program *undo)
{
	return undo->is_cleanup &&
	       (undo->param_count == 0 ||
	        (undo->reads_only_params && slice_equal(program_workflow(undo), instance->workflow->name)));
}

static bool keeps_its_work(const struct instance *instance, const struct scope *scope)
{
	const struct undo *undo;
	const struct task *task;
	const struct scope *child;
	TAILQ_FOREACH (undo, &scope->undos, link)
		if (!takes_nothing_back(instance, undo->program))
			return false;
	TAILQ_FOREACH (task, &scope->tasks, link) {
		if (!term_has_scopes(task->term))
			continue;
		TAILQ_FOREACH (child, &task->group->scopes, sibling)
			if (!keeps_its_work(instance, child))
				return false;
	}
	return scope->undoing == NULL || keeps_its_work(instance, scope->undoing);
}

static bool is_caught(const struct task *failed)
{
	for (const struct scope *scope = task_scope(failed); scope != NULL; scope = scope->parent)
		if (scope->kind == SCOPE_TRY || scope->kind == SCOPE_ARM)
			return true;
	return false;
}

static bool is_between_steps(const struct instance *instance)
{
	return instance->state == INSTANCE_RUNNING && instance->queue.count == 0 && instance->ready_count == 0 &&
	       TAILQ_EMPTY(&instance->dying) && TAILQ_EMPTY(&instance->changed) && TAILQ_EMPTY(&instance->drained);
}

void resume_prepare(struct instance *instance, const struct task *failed)
{
	if (!is_caught(failed) && instance->undoable_count <= task_scope(failed)->in_binding)
		resume_save(instance);
}

void resume_save(struct instance *instance)
{
	if (instance->undo_count == 0 || instance->stopping_count > 0 || !is_between_steps(instance) ||
	    !keeps_its_work(instance, &instance->root))
		return;
	resume_discard(instance);
	instance->resume = mem_zero(sizeof *instance->resume);
	instance->resume->last_ref = instance->last_ref;
	instance_save(instance, &instance->resume->state);
}

void resume_note_result(struct instance *instance, uint32_t ref, struct text *result)
{
	struct resume *resume = instance->resume;
	if (resume == NULL || ref > resume->last_ref)
		return;
	mem_grow(resume->results, resume->capacity, resume->count + 1);
	resume->results[resume->count++] = (struct late_result){ref, text_hold(result)};
}

static void resume_free(struct resume *resume)
{
	for (size_t i = 0; i < resume->count; i++)
		text_release(resume->results[i].value);
	buffer_finish(&resume->state);
	mem_free(resume->results);
	mem_free(resume);
}

void resume_discard(struct instance *instance)
{
	if (instance->resume != NULL)
		resume_free(instance->resume);
	instance->resume = NULL;
}

static void empty(struct instance *instance)
{
	scope_clear(instance, &instance->root);
	scope_set_state(instance, &instance->root, SCOPE_RUNNING);
	instance->root = (struct scope){.kind = SCOPE_INSTANCE};
	scope_init(&instance->root);
	undos_discard(instance, &instance->failed_undos);
	text_release(instance->undo_failure.json);
	keep_going_forget(instance, false);
	instance->adopted_count = 0;
}

bool resume_apply(struct instance *instance)
{
	struct resume *resume = instance->resume;
	uint32_t last_ref = instance->last_ref;
	if (resume == NULL)
		return false;
	instance->resume = NULL;
	empty(instance);
	checkpoint_reload(instance, buffer_slice(&resume->state));
	instance->last_ref = last_ref; /* the cleanups have used the references up to here */
	for (size_t i = 0; i < resume->count; i++)
		instance_post(instance, resume->results[i].ref, resume->results[i].value);
	resume_free(resume);
	return true;
}
