#include "workflow/engine/state.h"

#include "base/json_writer.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

/* Operands of TERM_CALL, TERM_SLEEP and TERM_SIGNAL are their arguments. */
struct channel task_operand(const struct task *task, uint32_t index)
{
	return frame_channel(task->frame, task->frame->program->operands[task->term->first + index]);
}

/* It leaves its arguments to the workflow that runs afterwards. */
static bool chooses_version(const struct task *task)
{
	return task->term->kind == TERM_CALL && !term_calls_process(task->frame->program, task->term);
}

void calls_release(struct instance *instance, struct frame *frame, const struct term *term)
{
	instance->waiting_count++;
	calls_watch(instance, task_create(instance, frame, term));
}

void calls_watch(struct instance *instance, struct task *task)
{
	const struct term *term = task->term;
	task->watch.kind = WATCH_ARGUMENT;
	struct watch *watch = &task->watch;
	for (uint32_t i = 0; i < term->count && !chooses_version(task); i++) {
		if (watch == NULL) {
			watch = watch_create(instance, WATCH_ARGUMENT);
			watch->task = task;
		}
		if (!ground_watch(instance, task_operand(task, i), watch)) {
			task->missing++;
			watch = NULL;
		}
	}
	if (watch != NULL && watch->allocated)
		state_free(instance, watch, sizeof *watch);
	if (task->missing == 0)
		calls_ready(instance, task);
}

void calls_ready(struct instance *instance, struct task *task)
{
	if (task->term->kind == TERM_OPERATION) {
		queue_task(instance, task);
		return;
	}
	if (task_scope(task)->state != SCOPE_RUNNING) {
		task->state = TASK_DROPPED;
		instance->waiting_count--;
		return;
	}
	if (instance->limits.keep_going && task_is_parked(task))
		return;
	task->state = TASK_READY;
	task->ref = (uint32_t)instance->ready_count;
	mem_grow(instance->ready, instance->ready_capacity, instance->ready_count + 1);
	instance->ready[instance->ready_count++] = task;
}

static int by_release(const void *left, const void *right)
{
	const struct task *const *first = left;
	const struct task *const *second = right;
	return (*first)->serial < (*second)->serial ? -1 : (*first)->serial > (*second)->serial;
}

static int render_argument(struct instance *instance, const struct task *task, uint32_t index, uint32_t depth,
                           struct buffer *out)
{
	return value_render(instance, task_operand(task, index), depth, out);
}

static int render_arguments(struct instance *instance, const struct task *task, const struct definition *process,
                            struct buffer *out)
{
	assert(process->param_count == task->term->count);
	buffer_append_char(out, '{');
	for (uint32_t i = 0; i < process->param_count; i++) {
		if (i != 0)
			buffer_append_char(out, ',');
		json_quote(out, process->params[i].name);
		buffer_append_char(out, ':');
		int code = render_argument(instance, task, i, 1, out);
		if (code != 0)
			return code;
	}
	buffer_append_char(out, '}');
	return out->size <= instance->limits.value_size ? 0 : ERR_LIMIT;
}

static const struct call_options *options_of(const struct task *task)
{
	const struct program *program = task->frame->program;
	return task->term->kind == TERM_CALL && program->options != NULL ? program->options[task->term->index] : NULL;
}

/* Fills in what the call is, its arguments as JSON. */
static int call_describe(struct instance *instance, const struct task *task, struct buffer *scratch,
                         struct instance_call *ret_call)
{
	const struct program *program = task->frame->program;
	struct instance_call call = {0};
	int code = 0;
	buffer_clear(scratch);
	switch (task->term->kind) {
	case TERM_CALL:
		if (chooses_version(task)) {
			call.kind = INSTANCE_CALL_SLEEP;
			buffer_append_char(scratch, '0');
			break;
		}
		call.kind = INSTANCE_CALL_PROCESS;
		call.process = program->callees[task->term->index];
		call.options = options_of(task);
		code = render_arguments(instance, task, call.process, scratch);
		break;
	case TERM_SLEEP:
		call.kind = INSTANCE_CALL_SLEEP;
		code = render_argument(instance, task, 0, 0, scratch);
		break;
	default:
		assert(task->term->kind == TERM_SIGNAL);
		call.kind = INSTANCE_CALL_SIGNAL;
		call.signal = program->names[task->term->index];
		if (task->term->count != 0)
			code = render_argument(instance, task, 0, 0, scratch);
		else
			buffer_append_string(scratch, "null");
	}
	if (code != 0)
		return code;
	call.args = text_create(buffer_slice(scratch));
	*ret_call = call;
	return 0;
}

static bool is_undoable(const struct task *task)
{
	return task_scope(task)->in_binding && term_calls_process(task->frame->program, task->term);
}

void calls_enter(struct instance *instance, struct task *task)
{
	task->state = TASK_OPEN;
	if (instance->open_live == 0)
		instance->open_count = 0;
	mem_grow(instance->open, instance->open_capacity, instance->open_count + 1);
	instance->open[instance->open_count++] = (struct open_call){task->ref, task};
	instance->open_live++;
	instance->undoable_count += is_undoable(task);
	for (struct scope *scope = task_scope(task); scope != NULL; scope = scope->parent)
		scope->open_count++;
}

static int by_ref(const void *left, const void *right)
{
	const struct open_call *first = left;
	const struct open_call *second = right;
	return first->ref < second->ref ? -1 : first->ref > second->ref;
}

void calls_sort(struct instance *instance)
{
	if (instance->open_count > 1)
		qsort(instance->open, instance->open_count, sizeof *instance->open, by_ref);
}

static const char *purpose_of(const struct task *task)
{
	for (const struct scope *scope = task_scope(task); scope != NULL; scope = scope->parent) {
		if (scope->kind == SCOPE_UNDO)
			return scope->undo->program->is_cleanup ? "finally" : "undo";
	}
	return NULL;
}

static void call_opened(struct instance *instance, struct task *task, struct instance_call *call)
{
	for (uint32_t i = 0; i < task->term->count && !chooses_version(task); i++)
		state_discard(instance, task_operand(task, i));
	call->ref = task->ref = ++instance->last_ref;
	call->purpose = purpose_of(task);
	instance->waiting_count--;
	instance->replay_cost += call->args->size / REPLAY_BYTES_PER_COST;
	calls_enter(instance, task);
	reduce_count(instance);
}

/* Calls that were stopped while they were ready have left gaps. */
static void order_ready(struct instance *instance)
{
	size_t count = 0;
	for (size_t i = 0; i < instance->ready_count; i++)
		if (instance->ready[i] != NULL)
			instance->ready[count++] = instance->ready[i];
	instance->ready_count = count;
	if (count > 1)
		qsort(instance->ready, count, sizeof *instance->ready, by_release);
	for (size_t i = 0; i < count; i++)
		instance->ready[i]->ref = (uint32_t)i;
}

int calls_open(struct instance *instance)
{
	if (instance->ready_count == 0)
		return 0;
	struct buffer scratch = BUFFER_EMPTY;
	size_t opened_size = 0;
	int code = 0;
	order_ready(instance);
	instance->calls = mem_resize(instance->calls,
	                             (instance->call_count + instance->ready_count + 1) * sizeof *instance->calls);
	for (size_t i = 0; i < instance->ready_count && code == 0; i++) {
		struct task *task = instance->ready[i];
		struct instance_call *call = &instance->calls[instance->call_count];
		if (task == NULL)
			continue;
		code = call_describe(instance, task, &scratch, call);
		if (code != 0 && instance->workflow->scoped) {
			reduce_weigh(instance, scratch.size);
			scope_overflow(instance, task_scope(task), task->frame->program);
			code = reduce_exhausted(instance) ? code : 0;
		} else if (code == 0) {
			instance->ready[i] = NULL;
			instance->call_count++;
			call_opened(instance, task, call);
			opened_size += call->args->size;
			code = opened_size > instance->limits.state_size ? ERR_LIMIT : 0;
		}
	}
	buffer_finish(&scratch);
	if (code == 0)
		instance->ready_count = 0;
	return code;
}

void calls_forget(struct instance *instance)
{
	for (uint32_t i = 0; i < instance->call_count; i++)
		text_release(instance->calls[i].args);
	mem_free(instance->calls);
	instance->calls = NULL;
	instance->call_count = 0;
}

/* The entry of a reference, or where it would stand. */
static size_t open_position(const struct instance *instance, uint32_t ref)
{
	size_t low = 0;
	size_t high = instance->open_count;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		if (instance->open[middle].ref < ref)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct task *calls_find(const struct instance *instance, uint32_t ref)
{
	size_t position = open_position(instance, ref);
	if (position == instance->open_count || instance->open[position].ref != ref)
		return NULL;
	return instance->open[position].task;
}

/* Drops the entries that have returned. */
static void open_compact(struct instance *instance)
{
	size_t kept = 0;
	for (size_t i = 0; i < instance->open_count; i++) {
		if (instance->open[i].task != NULL)
			instance->open[kept++] = instance->open[i];
	}
	instance->open_count = kept;
}

void calls_reopen(struct instance *instance, struct task *task)
{
	open_compact(instance);
	calls_enter(instance, task);
	calls_sort(instance);
	mem_grow(instance->reopened, instance->reopened_capacity, instance->reopened_count + 1);
	instance->reopened[instance->reopened_count++] = task->ref;
}

void calls_close(struct instance *instance, struct task *task)
{
	struct open_call *entry = &instance->open[open_position(instance, task->ref)];
	assert(entry->task == task);
	entry->task = NULL;
	task->state = TASK_DROPPED;
	instance->open_live--;
	instance->undoable_count -= is_undoable(task);
	if (instance->open_live * (size_t)2 <= instance->open_count && instance->open_count >= 8)
		open_compact(instance);
	for (struct scope *scope = task_scope(task); scope != NULL; scope = scope->parent)
		if (--scope->open_count == 0 && scope->state != SCOPE_RUNNING)
			scope_touch(instance, scope);
}

void calls_return(struct instance *instance, struct task *task, struct text *result)
{
	long long version = 0;
	resume_note_result(instance, task->ref, result);
	calls_close(instance, task);
	if (task_scope(task)->state == SCOPE_STOPPED)
		return;
	if (chooses_version(task)) {
		const struct definition *called = task->frame->program->callees[task->term->index];
		json_integer(text_slice(result), 1, UINT32_MAX, &version);
		reduce_composite(instance, task->frame, task->term,
		                 timers_adopt(instance, called, (uint32_t)version)->program);
	} else {
		state_send(instance, frame_channel(task->frame, task->term->subject), value_text(instance, result));
	}
	task_destroy(instance, task);
}

static void forget_reported_stops(struct instance *instance)
{
	if (instance->stops_reported)
		instance->stop_count = 0;
	instance->stops_reported = false;
}

void calls_stop(struct instance *instance, struct task *task, enum instance_stop_kind kind)
{
	if (task->state == TASK_READY) {
		instance->ready[task->ref] = NULL;
		instance->waiting_count--;
		task->state = TASK_DROPPED;
	}
	if (!term_calls_process(task->frame->program, task->term))
		kind = INSTANCE_STOP_KILL;
	if (task->state != TASK_OPEN || (task->stop != INSTANCE_STOP_NONE && kind != INSTANCE_STOP_KILL))
		return;
	forget_reported_stops(instance);
	mem_grow(instance->stops, instance->stop_capacity, instance->stop_count + 1);
	instance->stops[instance->stop_count++] = (struct instance_stop){task->ref, kind};
	task->stop = (uint8_t)kind;
	if (kind == INSTANCE_STOP_KILL)
		calls_close(instance, task);
}

static int by_ref_and_kind(const void *left, const void *right)
{
	const struct instance_stop *first = left;
	const struct instance_stop *second = right;
	if (first->ref != second->ref)
		return first->ref < second->ref ? -1 : 1;
	return (int)first->kind - (int)second->kind;
}

void calls_report_stops(struct instance *instance, struct instance_step *step)
{
	forget_reported_stops(instance);
	instance->stops_reported = true;
	if (instance->stop_count > 1)
		qsort(instance->stops, instance->stop_count, sizeof *instance->stops, by_ref_and_kind);
	step->stops = instance->stops;
	step->stop_count = 0;
	/* A call that was first awaited and then killed is only killed. */
	for (size_t i = 0; i < instance->stop_count; i++)
		if (i + 1 == instance->stop_count || instance->stops[i + 1].ref != instance->stops[i].ref)
			instance->stops[step->stop_count++] = instance->stops[i];
}

bool instance_describe_call(const struct instance *instance, uint32_t ref, const struct call_options **ret_options,
                            enum instance_stop_kind *ret_stop)
{
	const struct task *task = calls_find(instance, ref);
	if (task == NULL)
		return false;
	*ret_options = options_of(task);
	*ret_stop = (enum instance_stop_kind)task->stop;
	return true;
}

const char *instance_call_purpose(const struct instance *instance, uint32_t ref)
{
	const struct task *task = calls_find(instance, ref);
	return task != NULL ? purpose_of(task) : NULL;
}

bool instance_call_has_undo(const struct instance *instance, uint32_t ref)
{
	const struct task *task = calls_find(instance, ref);
	return task != NULL && is_undoable(task);
}

bool instance_handles_failure(const struct instance *instance, uint32_t ref)
{
	const struct task *task = calls_find(instance, ref);
	for (const struct scope *scope = task_scope(task); scope->parent != NULL; scope = scope->parent)
		if (scope->kind != SCOPE_BINDING && scope->kind != SCOPE_GUARDED)
			return true;
	return instance->limits.keep_going || instance->undo_count > 0 || instance->stopping_count > 0 ||
	       instance->undoable_count > is_undoable(task);
}

static void print_failed(const struct scope *scope, struct json_writer *json)
{
	const struct task *task;
	TAILQ_FOREACH (task, &scope->tasks, link) {
		if (term_is_call(task->term) && task->state >= TASK_FAILED)
			json_write_uint(json, NULL, task->ref);
		for (const struct scope *child = task_first_scope(task); child != NULL; child = TAILQ_NEXT(child, sibling))
			print_failed(child, json);
	}
}

void instance_print_open(const struct instance *instance, struct buffer *out)
{
	struct json_writer json = {.out = out};
	json_begin_array(&json, NULL);
	for (size_t i = 0; i < instance->open_count; i++)
		if (instance->open[i].task != NULL)
			json_write_uint(&json, NULL, instance->open[i].ref);
	if (instance->has_held)
		print_failed(&instance->root, &json);
	json_end_array(&json);
}
