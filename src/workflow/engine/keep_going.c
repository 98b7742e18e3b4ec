/* Lets an instance that was started with `keep_going` finish the work that does not depend on a failure.
 *
 * A failure that would fail the instance is *held* instead. Its task stays and never sends, so whatever needs its value
 * waits. The instance fails when it has no open call except waits for signals and the timers of races.
 *
 * A channel, object, task or element is *lost* if it can only wait for a held failure. These marks are derived, and are
 * not part of a checkpoint. A lost element is *parked*: it no longer counts against the window of its `each`, and it opens
 * no call. A retry clears the marks, and parked elements then return as the window allows. So `limit` also bounds the
 * calls of a retry. */
#include "base/memory.h"
#include "workflow/engine/state.h"

/* --- holding failures --- */

bool keep_going_holds(const struct instance *instance, const struct task *task)
{
	const struct scope *scope = task_scope(task);
	while (scope->kind == SCOPE_BINDING || scope->kind == SCOPE_GUARDED)
		scope = scope->parent;
	return instance->limits.keep_going && scope == &instance->root && scope->state == SCOPE_RUNNING;
}

void keep_going_add(struct instance *instance, struct failure take_failure, bool is_call)
{
	mem_grow(instance->held, instance->held_capacity, instance->held_count + 1);
	instance->held[instance->held_count++] = (struct held_failure){take_failure, is_call};
}

void task_fail(struct instance *instance, struct task *task, struct failure failure)
{
	if (!keep_going_holds(instance, task)) {
		scope_fail(instance, task_scope(task), failure);
		return;
	}
	task->state = TASK_FAILED;
	instance->has_held = true;
	keep_going_add(instance, (struct failure){text_hold(failure.json), failure.ref}, term_is_call(task->term));
}

void keep_going_forget(struct instance *instance, bool only_calls)
{
	size_t kept = 0;
	for (size_t i = 0; i < instance->held_count; i++) {
		if (only_calls && !instance->held[i].is_call)
			instance->held[kept++] = instance->held[i];
		else
			text_release(instance->held[i].failure.json);
	}
	instance->held_count = kept;
}

/* --- finding what is lost --- */

/* Unlike state_resolve, this frees no place, so the caller can iterate over places. */
static struct cell *cell_of(struct channel channel)
{
	while (channel.cell->state == CELL_FORWARD)
		channel = channel.cell->forward;
	return channel.cell;
}

static bool is_never_ground(struct channel channel)
{
	const struct cell *cell = cell_of(channel);
	const struct object *object = cell->state == CELL_SENT ? value_as_object(cell->value) : NULL;
	return object != NULL ? object->lost : cell->state == CELL_OPEN && cell->lost;
}

static void lose_outputs(struct frame *frame, const struct term *term);

static void lose_block(struct frame *frame, uint32_t index)
{
	const struct term_block *block = &frame->program->blocks[index];
	for (uint32_t i = 0; i < block->count; i++)
		lose_outputs(frame, &frame->program->terms[block->first + i]);
}

/* Marks the channels on which the term, or a block that it guards, would send. */
static void lose_outputs(struct frame *frame, const struct term *term)
{
	const uint32_t *operands = &frame->program->operands[term->first];
	uint32_t output_count = term_has_scopes(term);
	switch (term->kind) {
	case TERM_DISCARD:
		break;
	case TERM_AFTER:
		lose_block(frame, operands[0]);
		break;
	case TERM_CASE:
		for (uint32_t i = 2; i < term->count; i += 3)
			lose_block(frame, operands[i]);
		break;
	case TERM_ID:
	case TERM_PAIR_IN:
	case TERM_MEMBER:
	case TERM_COPY:
	case TERM_EACH:
		output_count = term->kind == TERM_EACH ? 1 : term->count;
		break;
	default:
		cell_of(frame_channel(frame, term->subject))->lost = true;
	}
	for (uint32_t i = 0; i < output_count; i++)
		cell_of(frame_channel(frame, operands[i]))->lost = true;
}

static bool each_is_lost(struct each *each)
{
	struct element *element;
	bool lost = each->next == each->count;
	LIST_FOREACH (element, &each->elements, link) {
		element->lost = !element->has_live_task && (element->watch.element == NULL ||
		                                            is_never_ground(object_part(each->out, element->index)));
		element->has_live_task = false;
		lost = lost && element->lost;
	}
	return lost;
}

static bool mark_scope(struct scope *scope, bool *changed);

static bool group_is_lost(struct group *group, bool *changed)
{
	struct scope *scope;
	bool lost = true;
	for (uint32_t i = 0; i < group->input_count; i++) {
		if (group->inputs[i].state != INPUT_WAITING)
			continue;
		if (!is_never_ground(task_operand(group->task, TERM_SCOPE_INPUTS + i))) {
			lost = lost && group->started > 0;
			continue;
		}
		TAILQ_FOREACH (scope, &group->scopes, sibling) {
			if (scope->state == SCOPE_RUNNING && i >= scope->first_input &&
			    i - scope->first_input < scope->frame->program->param_count)
				cell_of(frame_channel(scope->frame, i - scope->first_input))->lost = true;
		}
	}
	TAILQ_FOREACH (scope, &group->scopes, sibling) {
		bool runs = scope->state == SCOPE_RUNNING && scope->undoing == NULL;
		if (!runs || !(mark_scope(scope, changed) || scope->frame->program->is_timer))
			lost = false;
	}
	return lost;
}

static bool task_is_lost(struct task *task, bool *changed)
{
	const struct term *term = task->term;
	if (task->state != TASK_WAITING)
		return task->state == TASK_FAILED;
	if (term_has_scopes(term))
		return group_is_lost(task->group, changed);
	if (task->each != NULL)
		return each_is_lost(task->each);
	if (term_is_call(term) || term->kind == TERM_OPERATION) {
		for (uint32_t i = 0; i < term->count && task->missing > 0; i++)
			if (is_never_ground(task_operand(task, i)))
				return true;
		return false;
	}
	return is_never_ground(frame_channel(task->frame, term->subject));
}

/* Makes one pass, and returns whether the whole scope is lost. The tasks of an element are newer than their `each`, so the
 * pass goes backwards. */
static bool mark_scope(struct scope *scope, bool *changed)
{
	struct place *place;
	struct task *task;
	bool lost = true;
	TAILQ_FOREACH (place, &scope->places, link) {
		struct object *object = place->block.kind == BLOCK_OBJECT ? (struct object *)place : NULL;
		if (object == NULL || object->ground != GROUND_PENDING)
			continue;
		for (uint32_t i = 0; i < place->cell_count && !object->lost; i++)
			if (is_never_ground(object_part(object, i)))
				*changed = object->lost = true;
	}
	TAILQ_FOREACH_REVERSE(task, &scope->tasks, task_list, link)
	{
		if (!task->lost && task_is_lost(task, changed)) {
			*changed = task->lost = true;
			lose_outputs(task->frame, task->term);
		}
		if (!task->lost && task->frame->element != NULL)
			task->frame->element->has_live_task = true;
		lost = lost && task->lost;
	}
	return lost && (scope->result_ground ||
	                is_never_ground(frame_channel(scope->frame, scope->frame->program->param_count)));
}

/* --- parking and returning --- */

bool task_is_parked(const struct task *task)
{
	while (task != NULL) {
		const struct element *element = task->frame->element;
		const struct group *group = task_scope(task)->group;
		if (element != NULL && element->parked)
			return true;
		task = element != NULL ? element->each->task : group != NULL ? group->task : NULL;
	}
	return false;
}

/* Returns the parked element with the lowest index that is not lost, or NULL. */
static struct element *next_to_return(const struct each *each)
{
	struct element *element, *first = NULL;
	LIST_FOREACH (element, &each->elements, link)
		if (element->parked && !element->lost && (first == NULL || element->index < first->index))
			first = element;
	return first;
}

static bool each_has_room(const struct each *each)
{
	return each->running - each->parked < each->window;
}

static void fill_window(struct instance *instance, struct each *each)
{
	struct element *element;
	LIST_FOREACH (element, &each->elements, link) {
		each->parked += element->lost && !element->parked;
		element->parked |= element->lost;
	}
	while (each_has_room(each) && (element = next_to_return(each)) != NULL) {
		element->parked = false;
		each->parked--;
	}
	/* All further elements may be lost too. Some therefore start parked, so that a long list takes few passes. */
	uint32_t ahead = each_has_room(each) ? each->parked / 8 : 0;
	while (each_has_room(each) && each->next < each->count)
		element_start(instance, each->task);
	for (; ahead > 0 && each->next < each->count; ahead--, each->parked++)
		element_start(instance, each->task)->parked = true;
}

static void continue_task(struct instance *instance, struct task *task)
{
	if (task->term->kind == TERM_EACH && task->each != NULL) {
		fill_window(instance, task->each);
	} else if (task->state == TASK_WAITING && term_is_call(task->term) && task->missing == 0) {
		calls_ready(instance, task);
	} else if (task->state == TASK_RETRIED && !task_is_parked(task)) {
		calls_reopen(instance, task);
	}
}

static void continue_scope(struct instance *instance, struct scope *scope)
{
	struct task *task;
	struct scope *child;
	TAILQ_FOREACH (task, &scope->tasks, link) {
		continue_task(instance, task);
		for (child = task_first_scope(task); child != NULL; child = TAILQ_NEXT(child, sibling))
			if (child->state == SCOPE_RUNNING)
				continue_scope(instance, child);
	}
}

static void retry_scope(struct scope *scope)
{
	struct place *place;
	struct task *task;
	TAILQ_FOREACH (place, &scope->places, link) {
		for (uint32_t i = 0; i < place->cell_count; i++)
			place_cells(place)[i].lost = false;
		if (place->block.kind == BLOCK_OBJECT)
			((struct object *)place)->lost = false;
	}
	TAILQ_FOREACH (task, &scope->tasks, link) {
		task->lost = false;
		if (task->state == TASK_FAILED && term_is_call(task->term))
			task->state = TASK_RETRIED;
		for (struct scope *child = task_first_scope(task); child != NULL; child = TAILQ_NEXT(child, sibling))
			retry_scope(child);
	}
}

bool keep_going_retry(struct instance *instance)
{
	if (instance->held_count == 0 || instance->root.state != SCOPE_RUNNING)
		return false;
	keep_going_forget(instance, true);
	retry_scope(&instance->root);
	return true;
}

/* --- the end --- */

bool instance_gives_up(const struct instance *instance)
{
	if (instance->held_count == 0 || instance->root.state != SCOPE_RUNNING)
		return false;
	for (size_t i = 0; i < instance->open_count; i++) {
		const struct task *task = instance->open[i].task;
		if (task != NULL && task->term->kind != TERM_SIGNAL && !task_scope(task)->frame->program->is_timer)
			return false;
	}
	return true;
}

/* An instance with nothing to undo is left to the caller, as without `keep_going`, so that it can be retried. */
static void unwind(struct instance *instance)
{
	bool can_retry = false;
	for (size_t i = 0; i < instance->held_count; i++)
		can_retry = can_retry || instance->held[i].is_call;
	if (!instance->workflow->scoped || (can_retry && !instance_must_unwind(instance)))
		return;
	state_sweep(instance);
	if (can_retry)
		resume_save(instance);
	scope_fail(instance, &instance->root, instance->held[0].failure);
}

void keep_going_advance(struct instance *instance)
{
	if (!instance->has_held || instance->root.state != SCOPE_RUNNING)
		return;
	for (bool changed = true; changed;) {
		changed = false;
		mark_scope(&instance->root, &changed);
	}
	continue_scope(instance, &instance->root);
	if (instance->queue.count == 0 && instance->ready_count == 0 && instance_gives_up(instance))
		unwind(instance);
}
