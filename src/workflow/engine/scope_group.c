/* The terms that run scopes: try, race, race each, undo and finally. Each is a task of the enclosing scope, called a
 * group. It passes the captured values to its scopes as they become ground, and sends the outcome. It stays until its
 * last scope has ended, so that the enclosing scope also waits for the losers of a race to clean up. */
#include "workflow/engine/state.h"

#include <stdio.h>

#define SCOPE_DEPTH_MAX 1000u

enum { OUTCOME_VALUE, OUTCOME_FAILURE };

static size_t group_size(uint32_t input_count)
{
	return sizeof(struct group) + input_count * sizeof(struct input);
}

static struct channel input_channel(const struct group *group, uint32_t index)
{
	return task_operand(group->task, TERM_SCOPE_INPUTS + index);
}

static const struct program *body_of(const struct group *group, uint32_t index)
{
	const struct term *term = group->task->term;
	return group->task->frame->program->bodies[term->index + (term->kind == TERM_RACE_EACH ? 0 : index)];
}

static void group_queue(struct instance *instance, struct group *group)
{
	if (!group->queued)
		queue_task(instance, group->task);
	group->queued = true;
}

static void group_raise(struct instance *instance, struct group *group, const char *cause, struct slice message)
{
	group->decided = true;
	task_raise(instance, group->task, cause, message);
}

struct group *group_alloc(struct instance *instance, struct task *task)
{
	uint32_t input_count = task->term->count - TERM_SCOPE_INPUTS;
	struct group *group = task->group = state_alloc(instance, group_size(input_count));
	group->task = task;
	group->input_count = input_count;
	TAILQ_INIT(&group->scopes);
	return group;
}

void group_free(struct instance *instance, struct group *group)
{
	for (uint32_t i = 0; i < group->input_count; i++)
		if (group->inputs[i].state == INPUT_TAKEN)
			value_release(instance, group->inputs[i].value);
	state_free(instance, group, group_size(group->input_count));
}

/* --- inputs --- */

void group_watch(struct instance *instance, struct group *group)
{
	for (uint32_t i = 0; i < group->input_count; i++) {
		struct input *input = &group->inputs[i];
		input->watch.kind = WATCH_INPUT;
		input->watch.task = group->task;
		if (input->state == INPUT_WAITING && ground_watch(instance, input_channel(group, i), &input->watch))
			input->state = INPUT_GROUND;
	}
}

void group_begin(struct instance *instance, struct frame *frame, const struct term *term)
{
	struct group *group = group_alloc(instance, task_create(instance, frame, term));
	group_watch(instance, group);
	group_queue(instance, group);
}

void group_input_ground(struct instance *instance, struct input *input)
{
	input->state = INPUT_GROUND;
	group_queue(instance, input->watch.task->group);
}

static void send_input(struct instance *instance, const struct scope *scope, uint32_t index)
{
	uint32_t param = index - scope->first_input;
	if (scope->state != SCOPE_STOPPED && index >= scope->first_input && param < scope->frame->program->param_count)
		state_send(instance, frame_channel(scope->frame, param), value_hold(scope->group->inputs[index].value));
}

/* Returns false if a value is too large. */
static bool take_inputs(struct instance *instance, struct group *group)
{
	struct scope *scope;
	for (uint32_t i = 0; i < group->input_count; i++) {
		struct input *input = &group->inputs[i];
		if (input->state != INPUT_GROUND)
			continue;
		if (value_json(instance, input_channel(group, i), &input->value) != 0)
			return false;
		state_discard(instance, input_channel(group, i));
		input->state = INPUT_TAKEN;
		TAILQ_FOREACH (scope, &group->scopes, sibling)
			send_input(instance, scope, i);
	}
	return true;
}

/* --- starting scopes --- */

static void start_scope(struct instance *instance, struct group *group, enum scope_kind kind, uint32_t first_input)
{
	struct scope *parent = task_scope(group->task);
	struct scope *scope = scope_alloc(instance, parent, group, kind);
	const struct program *body = body_of(group, group->started);
	bool has_element = group->task->term->kind == TERM_RACE_EACH;
	scope->index = group->started++;
	scope->first_input = first_input;
	group->contenders += !body->is_timer;
	scope_set_state(instance, scope, (enum scope_state)parent->state);
	scope_start(instance, scope, body);
	if (has_element)
		state_send(instance, frame_channel(scope->frame, 0),
		           value_item(instance, group->inputs[0].value, scope->index));
	for (uint32_t i = first_input + has_element; i < first_input + body->param_count; i++)
		if (group->inputs[i].state == INPUT_TAKEN)
			send_input(instance, scope, i);
	reduce_count(instance);
}

static void start_elements(struct instance *instance, struct group *group)
{
	uint32_t limit = group->task->frame->program->operands[group->task->term->first + 1];
	uint32_t window = limit != 0 && limit < instance->limits.each_window ? limit : instance->limits.each_window;
	if (group->inputs[0].state != INPUT_TAKEN)
		return;
	uint32_t count = value_item_count(instance, group->inputs[0].value);
	if (count == 0)
		group_raise(instance, group, "error", SLICE("`race each` over an empty list"));
	while (group->started < count && group->contenders < window)
		start_scope(instance, group, SCOPE_ARM, 0);
}

/* A binding starts only when its undo has all that it needs besides the value. */
static bool undo_is_possible(const struct group *group)
{
	for (uint32_t i = body_of(group, 0)->param_count; i < group->input_count; i++)
		if (group->inputs[i].state != INPUT_TAKEN)
			return false;
	return true;
}

/* `value` is NULL for a cleanup, which does not take one. */
static void record_undo(struct instance *instance, struct scope *scope, const struct value *value)
{
	const struct group *group = scope->group;
	struct undo *undo = undo_alloc(instance, body_of(group, 1));
	const struct input *captured = &group->inputs[body_of(group, 0)->param_count];
	for (uint32_t i = 0; i < undo->program->param_count; i++)
		undo->args[i] = value_hold(i == 0 && value != NULL ? *value : (captured++)->value);
	TAILQ_INSERT_TAIL(&scope->undos, undo, link);
}

static void start_scopes(struct instance *instance, struct group *group)
{
	const struct term *term = group->task->term;
	if (task_scope(group->task)->depth >= SCOPE_DEPTH_MAX) {
		group_raise(instance, group, "limit", SLICE("try, race and undo are nested more than 1000 deep"));
	} else if (term->kind == TERM_RACE_EACH) {
		start_elements(instance, group);
	} else if (group->started > 0) {
		return;
	} else if (term->kind == TERM_RACE) {
		uint32_t count = program_body_count(group->task->frame->program, term);
		for (uint32_t i = 0, first = 0; i < count; first += body_of(group, i++)->param_count)
			start_scope(instance, group, SCOPE_ARM, first);
	} else if (term->kind == TERM_FINALLY && undo_is_possible(group)) {
		start_scope(instance, group, SCOPE_GUARDED, 0);
		if (body_of(group, 1)->is_cleanup)
			record_undo(instance, TAILQ_FIRST(&group->scopes), NULL);
	} else if (term->kind == TERM_TRY || undo_is_possible(group)) {
		start_scope(instance, group, term->kind == TERM_TRY ? SCOPE_TRY : SCOPE_BINDING, 0);
	}
}

void group_go_on(struct instance *instance, struct group *group)
{
	group->queued = false;
	/* After the decision only a binding still runs anything that could use a value. */
	if (group->decided && group->task->term->kind != TERM_UNDO)
		return;
	if (!take_inputs(instance, group))
		scope_overflow(instance, task_scope(group->task), group->task->frame->program);
	else if (!group->decided)
		start_scopes(instance, group);
}

/* --- outcomes --- */

/* Cancels the scopes other than `winner`. */
static void decide(struct instance *instance, struct group *group, const struct scope *winner)
{
	struct scope *scope;
	group->decided = true;
	TAILQ_FOREACH (scope, &group->scopes, sibling)
		if (scope != winner)
			scope_cancel(instance, scope);
}

static void send_outcome(struct instance *instance, struct group *group, uint32_t which, struct value take_value)
{
	const struct task *task = group->task;
	char label[16];
	if (task_scope(task)->state == SCOPE_STOPPED) {
		value_release(instance, take_value);
		return;
	}
	snprintf(label, sizeof label, "\"%u\"", which);
	state_send(instance, task_operand(task, 0), take_value);
	state_send(instance, frame_channel(task->frame, task->term->subject), value_copy(instance, slice_of(label)));
}

void group_deliver(struct instance *instance, struct scope *scope, struct value take_value)
{
	if (scope->kind == SCOPE_BINDING)
		record_undo(instance, scope, &take_value);
	decide(instance, scope->group, scope);
	send_outcome(instance, scope->group, scope->kind == SCOPE_ARM ? scope->index : OUTCOME_VALUE, take_value);
}

static void take_failure(struct instance *instance, struct group *group, struct failure failure)
{
	enum term_kind kind = group->task->term->kind;
	if (kind == TERM_TRY) {
		group->decided = true;
		send_outcome(instance, group, OUTCOME_FAILURE, value_text(instance, failure.json));
		return;
	}
	if (kind == TERM_RACE_EACH)
		start_elements(instance, group);
	if (group->contenders > 0)
		return;
	decide(instance, group, NULL);
	task_fail(instance, group->task, failure);
}

static void group_end(struct instance *instance, struct group *group)
{
	struct task *task = group->task;
	for (uint32_t i = 0; i < group->input_count; i++) {
		if (group->inputs[i].state == INPUT_WAITING)
			ground_unwatch(instance, input_channel(group, i), &group->inputs[i].watch);
		if (group->inputs[i].state != INPUT_TAKEN)
			state_discard(instance, input_channel(group, i));
	}
	group_free(instance, group);
	task_destroy(instance, task);
}

void group_scope_ended(struct instance *instance, struct group *group, const struct scope *scope)
{
	group->contenders -= !body_of(group, scope->index)->is_timer;
	if (!group->decided && scope->failure.json != NULL)
		take_failure(instance, group, scope->failure);
	if (TAILQ_EMPTY(&group->scopes) && task_scope(group->task)->state != SCOPE_STOPPED &&
	    group->task->state != TASK_FAILED)
		group_end(instance, group);
}
