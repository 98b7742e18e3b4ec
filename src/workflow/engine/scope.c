/* Scopes: how they succeed, fail, stop and run their undos.
 *
 * Stopping a scope is immediate: it opens no more calls. Everything else happens in scope_advance_next, when no reduction
 * is queued, so that no queued work can refer to a scope that is freed. A stopped scope first waits for its calls and its
 * children. If it was stopped for its own sake it then runs its undos, each in a child scope; if it was stopped with its
 * parent it passes them on, so that the parent runs all of them in one order.
 *
 * The cleanup of a `finally` is an undo that is recorded before its body starts, so whatever stops the body also runs it.
 * A body that completes runs it itself. */
#include "base/json_reader.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "workflow/engine/state.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define MESSAGE_SHOWN_MAX 4096 /* bytes of a failure's message in the error of an instance */
#define HELD_SHOWN_MAX 65536   /* The messages of all held failures share this many bytes. */

/* --- undos --- */

static size_t undo_size(const struct program *program)
{
	return sizeof(struct undo) + program->param_count * sizeof(struct value);
}

struct undo *undo_alloc(struct instance *instance, const struct program *program)
{
	struct undo *undo = state_alloc(instance, undo_size(program));
	undo->program = program;
	undo->serial = ++instance->last_release;
	instance->undo_count++;
	return undo;
}

static void undo_free(struct instance *instance, struct undo *undo)
{
	for (uint32_t i = 0; i < undo->program->param_count; i++)
		value_release(instance, undo->args[i]);
	instance->undo_count--;
	state_free(instance, undo, undo_size(undo->program));
}

void undos_discard(struct instance *instance, struct undo_list *undos)
{
	struct undo *undo;
	while ((undo = TAILQ_FIRST(undos)) != NULL) {
		TAILQ_REMOVE(undos, undo, link);
		undo_free(instance, undo);
	}
}

static int newest_first(const void *left, const void *right)
{
	const struct undo *const *first = left;
	const struct undo *const *second = right;
	return (*first)->serial > (*second)->serial ? -1 : (*first)->serial < (*second)->serial;
}

static void undos_sort(struct undo_list *undos)
{
	struct undo **sorted = NULL;
	size_t count = 0;
	size_t capacity = 0;
	struct undo *undo;
	TAILQ_FOREACH (undo, undos, link) {
		mem_grow(sorted, capacity, count + 1);
		sorted[count++] = undo;
	}
	if (count > 1)
		qsort(sorted, count, sizeof *sorted, newest_first);
	TAILQ_INIT(undos);
	for (size_t i = 0; i < count; i++)
		TAILQ_INSERT_TAIL(undos, sorted[i], link);
	mem_free(sorted);
}

/* --- starting and freeing --- */

void scope_init(struct scope *scope)
{
	TAILQ_INIT(&scope->places);
	TAILQ_INIT(&scope->tasks);
	TAILQ_INIT(&scope->undos);
}

void scope_set_state(struct instance *instance, struct scope *scope, enum scope_state state)
{
	instance->stopping_count -= scope->state != SCOPE_RUNNING;
	instance->stopping_count += state != SCOPE_RUNNING;
	scope->state = (uint8_t)state;
}

struct scope *scope_alloc(struct instance *instance, struct scope *parent, struct group *group, enum scope_kind kind)
{
	struct scope *scope = state_alloc(instance, sizeof *scope);
	scope_init(scope);
	scope->parent = parent;
	scope->group = group;
	scope->kind = (uint8_t)kind;
	scope->depth = parent->depth + 1;
	scope->in_binding = kind == SCOPE_BINDING || parent->in_binding;
	parent->child_count++;
	if (group != NULL)
		TAILQ_INSERT_TAIL(&group->scopes, scope, sibling);
	else
		parent->undoing = scope;
	return scope;
}

static struct channel result_channel(const struct scope *scope)
{
	return frame_channel(scope->frame, scope->frame->program->param_count);
}

void scope_watch_result(struct instance *instance, struct scope *scope)
{
	scope->result_watch.kind = WATCH_RESULT;
	scope->result_watch.scope = scope;
	bool ground = ground_watch(instance, result_channel(scope), &scope->result_watch);
	assert(!ground);
}

void scope_start(struct instance *instance, struct scope *scope, const struct program *program)
{
	scope->frame = state_frame(instance, scope, program, NULL);
	state_hold(&scope->frame->place);
	scope_watch_result(instance, scope);
	queue_block(instance, scope->frame, 0);
}

static void list_scope(struct scope *scope, struct scope_list *list)
{
	if (scope->listed == list)
		return;
	if (scope->listed != NULL)
		TAILQ_REMOVE(scope->listed, scope, changed);
	scope->listed = list;
	if (list != NULL)
		TAILQ_INSERT_TAIL(list, scope, changed);
}

void scope_touch(struct instance *instance, struct scope *scope)
{
	/* The end of the step decides whether a running instance is complete. */
	if (scope->parent != NULL || scope->state != SCOPE_RUNNING)
		list_scope(scope, &instance->changed);
}

static void scope_unlink(struct scope *scope)
{
	scope->parent->child_count--;
	if (scope->group != NULL)
		TAILQ_REMOVE(&scope->group->scopes, scope, sibling);
	else
		scope->parent->undoing = NULL;
}

static void scope_free(struct instance *instance, struct scope *scope)
{
	scope_clear(instance, scope);
	scope_set_state(instance, scope, SCOPE_RUNNING);
	state_free(instance, scope, sizeof *scope);
}

void scope_clear(struct instance *instance, struct scope *scope)
{
	struct scope *child;
	struct task *task;
	TAILQ_FOREACH (task, &scope->tasks, link) {
		while (term_has_scopes(task->term) && (child = TAILQ_FIRST(&task->group->scopes)) != NULL) {
			scope_unlink(child);
			scope_free(instance, child);
		}
	}
	if (scope->undoing != NULL)
		scope_free(instance, scope->undoing);
	state_clear(instance, scope);
	undos_discard(instance, &scope->undos);
	if (scope->undo != NULL)
		undo_free(instance, scope->undo);
	text_release(scope->failure.json);
	list_scope(scope, NULL);
}

/* --- stopping --- */

/* Stops a scope and its descendants, except for undos that run. Calls in a binding are never killed. `state` is
 * SCOPE_STOPPED to end the reduction in bindings, too. */
static void stop(struct instance *instance, struct scope *scope, enum instance_stop_kind kind, enum scope_state state)
{
	struct scope *child;
	struct task *task;
	if (scope->kind == SCOPE_BINDING)
		kind = INSTANCE_STOP_AWAIT_UNDO;
	if (scope->state != SCOPE_STOPPED)
		scope_set_state(instance, scope, kind == INSTANCE_STOP_AWAIT_UNDO ? state : SCOPE_STOPPED);
	TAILQ_FOREACH (task, &scope->tasks, link) {
		if (term_is_call(task->term))
			calls_stop(instance, task, kind);
		if (!term_has_scopes(task->term))
			continue;
		TAILQ_FOREACH (child, &task->group->scopes, sibling)
			stop(instance, child, kind, state);
	}
	scope_touch(instance, scope);
}

static struct scope *enclosing(struct scope *scope)
{
	while (scope->kind == SCOPE_BINDING || scope->kind == SCOPE_GUARDED)
		scope = scope->parent;
	return scope;
}

void scope_fail(struct instance *instance, struct scope *scope, struct failure failure)
{
	scope = enclosing(scope);
	if (scope->state == SCOPE_STOPPED)
		return;
	assert(scope->failure.json == NULL);
	scope->failure = (struct failure){text_hold(failure.json), failure.ref};
	if (!instance->workflow->scoped) {
		instance->state = INSTANCE_FAILED; /* the caller stops the calls, as for a call that has failed */
		return;
	}
	scope->compensates = true;
	stop(instance, scope, INSTANCE_STOP_AWAIT, SCOPE_DRAINING);
}

struct text *instance_failure(struct slice process, const char *cause, struct slice message)
{
	struct buffer out = BUFFER_EMPTY;
	struct json_writer json = {.out = &out};
	json_begin_object(&json, NULL);
	json_write_slice(&json, "process", process);
	json_write_string(&json, "cause", cause);
	json_write_slice(&json, "message", message);
	json_end_object(&json);
	struct text *failure = text_create(buffer_slice(&out));
	buffer_finish(&out);
	return failure;
}

void scope_raise(struct instance *instance, struct scope *scope, const struct program *program, const char *cause,
                 struct slice message)
{
	struct text *failure = instance_failure(program_workflow(program), cause, message);
	scope_fail(instance, scope, (struct failure){failure, 0});
	text_release(failure);
}

void task_raise(struct instance *instance, struct task *task, const char *cause, struct slice message)
{
	struct failure failure = {instance_failure(program_workflow(task->frame->program), cause, message), 0};
	if (strcmp(cause, "limit") == 0)
		scope_fail(instance, task_scope(task), failure);
	else
		task_fail(instance, task, failure);
	text_release(failure.json);
}

void scope_overflow(struct instance *instance, struct scope *scope, const struct program *program)
{
	struct buffer message = BUFFER_EMPTY;
	buffer_format(&message, "a value is larger than %u bytes (setting value_max) or nested deeper than %d",
	              instance->limits.value_size, JSON_DEPTH);
	scope_raise(instance, scope, program, "limit", buffer_slice(&message));
	buffer_finish(&message);
}

void scope_cancel(struct instance *instance, struct scope *scope)
{
	scope->compensates = true;
	stop(instance, scope, INSTANCE_STOP_KILL, SCOPE_DRAINING);
}

/* --- ending --- */

static void start_undo(struct instance *instance, struct scope *parent)
{
	struct scope *scope = scope_alloc(instance, parent, NULL, SCOPE_UNDO);
	scope->undo = TAILQ_FIRST(&parent->undos);
	TAILQ_REMOVE(&parent->undos, scope->undo, link);
	scope_start(instance, scope, scope->undo->program);
	for (uint32_t i = 0; i < scope->undo->program->param_count; i++)
		state_send(instance, frame_channel(scope->frame, i), value_hold(scope->undo->args[i]));
}

/* The undo is kept for a retry of the instance. */
static void note_failed_undo(struct instance *instance, struct scope *scope)
{
	if (instance->undo_failure.json == NULL)
		instance->undo_failure = (struct failure){text_hold(scope->failure.json), scope->failure.ref};
	TAILQ_INSERT_TAIL(&instance->failed_undos, scope->undo, link);
	scope->undo = NULL;
	scope->parent->undo_failed = true;
}

/* No `try` catches a failed undo: the instance fails, and so does every scope on the way to it. */
static void escalate(struct instance *instance, struct scope *scope)
{
	struct failure failure = scope->failure.json != NULL ? scope->failure : instance->undo_failure;
	scope_fail(instance, &instance->root, failure);
	scope_fail(instance, scope->parent, failure);
	enclosing(scope->parent)->undo_failed = true;
}

static void scope_end(struct instance *instance, struct scope *scope)
{
	struct scope *parent = scope->parent;
	bool failed = scope->kind == SCOPE_UNDO && scope->state == SCOPE_STOPPED;
	if (failed && parent->state == SCOPE_RUNNING) /* a cleanup after success fails like any other step */
		scope_fail(instance, parent, scope->failure);
	else if (failed)
		note_failed_undo(instance, scope);
	else if (scope->kind != SCOPE_UNDO)
		TAILQ_CONCAT(&parent->undos, &scope->undos, link);
	scope_unlink(scope);
	if (scope->undo_failed && scope->kind != SCOPE_UNDO)
		escalate(instance, scope);
	if (parent->state == SCOPE_STOPPED || scope->kind == SCOPE_UNDO)
		scope_touch(instance, parent);
	else
		group_scope_ended(instance, scope->group, scope);
	scope_free(instance, scope);
}

static void advance_stopped(struct instance *instance, struct scope *scope)
{
	if (scope->child_count > 0 || scope->open_count > 0)
		return;
	if (scope->frame != NULL) {
		state_clear(instance, scope);
		if (scope->compensates)
			undos_sort(&scope->undos);
	}
	if (scope->compensates && !TAILQ_EMPTY(&scope->undos))
		start_undo(instance, scope);
	else if (scope->parent != NULL)
		scope_end(instance, scope);
	else
		instance->state = instance->cancelled && instance->undo_failure.json == NULL ? INSTANCE_CANCELLED
		                                                                             : INSTANCE_FAILED;
}

static bool has_cleanup_to_run(const struct scope *scope)
{
	return scope->kind == SCOPE_GUARDED && !TAILQ_EMPTY(&scope->undos) &&
	       TAILQ_FIRST(&scope->undos)->program->is_cleanup;
}

/* A binding passes its value on as soon as it has one. The other scopes also wait until nothing is left open in them,
 * and for their cleanup, unless a stopped binding around them needs the value in order to undo it. */
static void advance_live(struct instance *instance, struct scope *scope)
{
	bool complete = scope->result_ground && TAILQ_EMPTY(&scope->tasks);
	if (complete && has_cleanup_to_run(scope))
		start_undo(instance, scope);
	bool cleans_up = scope->undoing != NULL;
	bool has_value = (complete && (!cleans_up || scope->state == SCOPE_DRAINING)) ||
	                 (scope->result_ground && scope->kind == SCOPE_BINDING);
	if (has_value && scope->kind != SCOPE_UNDO && !scope->delivered) {
		struct value value;
		scope->delivered = true;
		if (value_json(instance, result_channel(scope), &value) != 0) {
			scope_overflow(instance, scope, scope->frame->program);
			scope_touch(instance, scope);
			return;
		}
		group_deliver(instance, scope, value);
	}
	if (complete && !cleans_up)
		scope_end(instance, scope);
	else if (scope->state == SCOPE_DRAINING && scope->parent->state == SCOPE_STOPPED && scope->open_count == 0)
		list_scope(scope, &instance->drained);
}

bool scope_advance_next(struct instance *instance)
{
	bool changed = !TAILQ_EMPTY(&instance->changed);
	struct scope *scope = TAILQ_FIRST(changed ? &instance->changed : &instance->drained);
	if (scope == NULL)
		return false;
	list_scope(scope, NULL);
	if (!changed)
		stop(instance, scope, INSTANCE_STOP_AWAIT_UNDO, SCOPE_STOPPED);
	else if (scope->state == SCOPE_STOPPED)
		advance_stopped(instance, scope);
	else
		advance_live(instance, scope);
	return true;
}

/* --- the instance as a whole --- */

bool instance_cancel(struct instance *instance)
{
	if (instance->cancelled)
		return false;
	instance->cancelled = true;
	resume_discard(instance);
	scope_cancel(instance, &instance->root);
	return true;
}

bool instance_retry_undos(struct instance *instance)
{
	bool resumed = instance->state == INSTANCE_FAILED && resume_apply(instance);
	if (keep_going_retry(instance) || resumed)
		return true;
	if (instance->state != INSTANCE_FAILED || TAILQ_EMPTY(&instance->failed_undos))
		return false;
	TAILQ_CONCAT(&instance->root.undos, &instance->failed_undos, link);
	undos_sort(&instance->root.undos);
	text_release(instance->undo_failure.json);
	instance->undo_failure.json = NULL;
	instance->state = INSTANCE_RUNNING;
	scope_touch(instance, &instance->root);
	return true;
}

static void append_member(struct buffer *out, struct failure failure, const char *name)
{
	struct buffer plain = BUFFER_EMPTY;
	struct slice value = SLICE("\"\"");
	json_member(text_slice(failure.json), slice_of(name), &value);
	json_unquote(&plain, value);
	buffer_append_slice(out, utf8_cut(buffer_slice(&plain), MESSAGE_SHOWN_MAX));
	buffer_finish(&plain);
}

static void append_source(struct buffer *out, struct failure failure)
{
	append_member(out, failure, "process");
	if (failure.ref != 0)
		buffer_format(out, " (call %u)", failure.ref);
	buffer_append_string(out, " failed: ");
}

static void append_failure(struct buffer *out, struct failure failure)
{
	append_source(out, failure);
	append_member(out, failure, "message");
}

static bool is_same_failure(struct failure one, struct failure other)
{
	return one.json != NULL && one.ref == other.ref && slice_equal(text_slice(one.json), text_slice(other.json));
}

void instance_held_errors(const struct instance *instance, struct buffer *out)
{
	struct buffer message = BUFFER_EMPTY;
	for (size_t i = 0; i < instance->held_count; i++) {
		struct failure failure = instance->held[i].failure;
		if (is_same_failure(instance->root.failure, failure))
			continue;
		if (out->size != 0 && out->data[out->size - 1] != '\n')
			buffer_append_char(out, '\n');
		append_source(out, failure);
		json_get_text(text_slice(failure.json), "message", &message);
		buffer_append_slice(out, utf8_tail(buffer_slice(&message), HELD_SHOWN_MAX / instance->held_count));
	}
	buffer_finish(&message);
}

bool instance_error(const struct instance *instance, struct buffer *out)
{
	struct failure first = instance->root.failure;
	struct failure undo = instance->undo_failure;
	if (undo.json == NULL) {
		if (first.json != NULL)
			append_failure(out, first);
		return first.json != NULL;
	}
	const struct undo *failed = TAILQ_FIRST(&instance->failed_undos);
	buffer_append_string(out,
	                     failed != NULL && failed->program->is_cleanup ? "a cleanup failed: " : "an undo failed: ");
	append_failure(out, undo);
	if (first.json == NULL) {
		buffer_append_string(out, "; it ran because the workflow was cancelled");
	} else if (!is_same_failure(first, undo)) {
		buffer_append_string(out, "; it ran because ");
		append_failure(out, first);
	}
	return true;
}

bool instance_failure_message(const struct instance *instance, struct buffer *out)
{
	if (instance->root.failure.json != NULL)
		append_member(out, instance->root.failure, "message");
	return instance->root.failure.json != NULL;
}
