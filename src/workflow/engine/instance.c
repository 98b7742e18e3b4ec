#include "workflow/engine/state.h"

#include "base/memory.h"

#include <assert.h>

#define REDUCTIONS_DEFAULT 100000u
#define EACH_WINDOW_DEFAULT 256u
#define VALUE_SIZE_DEFAULT (1u << 20)
#define STATE_SIZE_DEFAULT ((size_t)64 << 20)

#define CHECKPOINT_COST_MIN (256u << 10) /* about a thousand small results */

#define QUEUE_KEPT 8 /* entries of the queue that are kept between steps */

static struct instance_limits limits_filled(const struct instance_limits *limits)
{
	struct instance_limits filled = {0};
	if (limits != NULL)
		filled = *limits;
	if (filled.reductions == 0)
		filled.reductions = REDUCTIONS_DEFAULT;
	if (filled.each_window == 0)
		filled.each_window = EACH_WINDOW_DEFAULT;
	if (filled.value_size == 0)
		filled.value_size = VALUE_SIZE_DEFAULT;
	if (filled.state_size == 0)
		filled.state_size = (size_t)STATE_SIZE_DEFAULT * (filled.each_window == EACH_WINDOW_ALL ? 16 : 1);
	return filled;
}

void instance_settle(struct instance *instance)
{
	ground_settle(instance);
	state_sweep(instance);
}

/* An instance that has something to undo fails and runs its undos. Any other stops here, and can be retried under higher
 * limits. */
static void exceed(struct instance *instance, enum instance_state state)
{
	if (instance->unwinding || !instance_must_unwind(instance)) {
		instance->state = state;
		return;
	}
	instance->unwinding = true;
	instance->reductions = 0;
	scope_raise(instance, &instance->root, instance->workflow->program, "limit",
	            state == INSTANCE_RUNAWAY ? SLICE("too many reductions in one step (setting reductions_max)")
	                                      : SLICE("the state of the instance is too large"));
}

static bool within_limits(struct instance *instance)
{
	if (instance->state != INSTANCE_RUNNING)
		return false;
	if (reduce_exhausted(instance))
		exceed(instance, INSTANCE_RUNAWAY);
	else if (instance_size(instance) > instance->limits.state_size * (instance->unwinding ? 2 : 1))
		exceed(instance, INSTANCE_OVERFLOW);
	return instance->state == INSTANCE_RUNNING;
}

/* Returns false if there was nothing to do. */
static bool do_work(struct instance *instance)
{
	struct work work;
	if (!queue_take(instance, &work))
		return scope_advance_next(instance);
	if ((work.task != NULL ? work.task->frame : work.frame)->place.scope->state == SCOPE_STOPPED)
		return true;
	if (work.task != NULL)
		reduce_task(instance, work.task);
	else
		reduce_block(instance, work.frame, work.block);
	return true;
}

/* Until no channel can communicate. */
static void communicate(struct instance *instance)
{
	instance_settle(instance);
	while (within_limits(instance) && do_work(instance))
		instance_settle(instance);
}

static struct channel result_channel(const struct instance *instance)
{
	return frame_channel(instance->root.frame, instance->workflow->program->param_count);
}

/* The whole of a text that is there already, if that is the result. */
static struct text *result_text(const struct instance *instance, struct value value)
{
	if (value_as_object(value) != NULL)
		return NULL;
	struct text *text = ((struct leaf *)value.block)->text;
	return text->size == value.size && value.size <= instance->limits.value_size ? text_hold(text) : NULL;
}

static void complete(struct instance *instance)
{
	struct channel channel = state_resolve(instance, result_channel(instance));
	instance->result = result_text(instance, channel.cell->value);
	if (instance->result == NULL) {
		struct buffer json = BUFFER_EMPTY;
		if (value_render(instance, channel, 0, &json) == 0)
			instance->result = text_create(buffer_slice(&json));
		buffer_finish(&json);
	}
	instance->state = instance->result != NULL ? INSTANCE_COMPLETED : INSTANCE_OVERFLOW;
}

static void conclude(struct instance *instance)
{
	if (instance->open_live != 0 || instance->held_count != 0)
		return;
	if (instance->root.result_ground && instance->waiting_count == 0)
		complete(instance);
	else
		instance->state = INSTANCE_STUCK;
}

static bool has_work(const struct instance *instance)
{
	return !TAILQ_EMPTY(&instance->changed) || instance->ready_count > 0 ||
	       (instance->has_held && instance->queue.count > 0);
}

static void step(struct instance *instance, struct instance_step *ret_step)
{
	instance->reductions = 0;
	instance->allowance = 0;
	instance->reopened_count = 0;
	/* A scope fails if the arguments of a call are too large, which gives more to reduce. */
	for (bool again = true; again && instance->state == INSTANCE_RUNNING;) {
		communicate(instance);
		if (instance->state == INSTANCE_RUNNING && calls_open(instance) != 0)
			exceed(instance, INSTANCE_OVERFLOW);
		if (instance->state == INSTANCE_RUNNING && !has_work(instance))
			keep_going_advance(instance);
		again = has_work(instance);
	}
	instance->replay_cost += REPLAY_COST_PER_REDUCTION * instance->reductions;
	if (instance->state == INSTANCE_RUNNING) {
		state_sweep(instance);
		conclude(instance);
	}
	if (instance->state == INSTANCE_RUNAWAY || instance->state == INSTANCE_OVERFLOW)
		calls_forget(instance);
	if (instance->queue.count == 0 && instance->queue.capacity > QUEUE_KEPT) {
		/* As in release 0.1, the queue stays in `size`; only a checkpoint removes it. Counted twice, it
		 * brings that checkpoint nearer instead of putting it off. */
		instance->replay_cost += 2 * instance->queue.capacity * sizeof *instance->queue.entries;
		mem_free(instance->queue.entries);
		instance->queue = (struct work_queue){0};
	}
	mem_free(instance->ready);
	instance->ready = NULL;
	instance->ready_count = instance->ready_capacity = 0;
	*ret_step = (struct instance_step){
		.state = instance->state,
		.calls = instance->calls,
		.call_count = instance->call_count,
		.reopened = instance->reopened,
		.reopened_count = (uint32_t)instance->reopened_count,
		.reductions = instance->reductions < UINT32_MAX ? (uint32_t)instance->reductions : UINT32_MAX,
	};
	calls_report_stops(instance, ret_step);
}

static void send_parameters(struct instance *instance, struct text *args)
{
	const struct definition *workflow = instance->workflow;
	struct value all = value_text(instance, args);
	struct json_iterator iterator;
	struct slice key;
	struct slice json;
	json_iterate(&iterator, json_trim(text_slice(args)));
	for (uint32_t i = 0; i < workflow->param_count; i++) {
		bool more = json_next(&iterator, &key, &json);
		assert(more && json_key_equal(key, workflow->params[i].name));
		state_send(instance, frame_channel(instance->root.frame, i), value_part(all, json));
	}
	value_release(instance, all);
}

struct instance *instance_alloc(const struct definition *workflow, const struct instance_limits *limits)
{
	assert(workflow->program->param_count == workflow->param_count);
	struct instance *instance = mem_zero(sizeof *instance);
	instance->size = INSTANCE_COUNTED_SIZE;
	instance->workflow = workflow;
	instance->limits = limits_filled(limits);
	instance->state = INSTANCE_RUNNING;
	scope_init(&instance->root);
	TAILQ_INIT(&instance->changed);
	TAILQ_INIT(&instance->drained);
	TAILQ_INIT(&instance->dying);
	TAILQ_INIT(&instance->failed_undos);
	return instance;
}

int instance_create(const struct definition *workflow, struct text *args, const struct instance_limits *limits,
                    struct instance **ret_instance, struct instance_step *ret_step)
{
	struct instance *instance = instance_alloc(workflow, limits);
	scope_start(instance, &instance->root, workflow->program);
	send_parameters(instance, args);
	*ret_instance = instance;
	step(instance, ret_step);
	return 0;
}

void instance_destroy(struct instance *instance)
{
	if (instance == NULL)
		return;
	scope_clear(instance, &instance->root);
	undos_discard(instance, &instance->failed_undos);
	text_release(instance->undo_failure.json);
	resume_discard(instance);
	keep_going_forget(instance, false);
	mem_free(instance->held);
	mem_free(instance->reopened);
	mem_free(instance->adopted);
	mem_free(instance->stops);
	calls_forget(instance);
	text_release(instance->result);
	mem_free(instance->queue.entries);
	mem_free(instance->ready);
	mem_free(instance->open);
	mem_free(instance);
}

int instance_post(struct instance *instance, uint32_t ref, struct text *result)
{
	struct task *task = calls_find(instance, ref);
	if (task == NULL)
		return ERR_NOT_FOUND;
	calls_forget(instance);
	instance->replay_cost += REPLAY_COST_PER_RESULT + result->size / REPLAY_BYTES_PER_COST;
	calls_return(instance, task, result);
	instance_settle(instance);
	return 0;
}

int instance_fail(struct instance *instance, uint32_t ref, struct text *failure)
{
	struct task *task = calls_find(instance, ref);
	if (task != NULL && !keep_going_holds(instance, task))
		resume_prepare(instance, task);
	int code = instance_drop(instance, ref);
	if (code == 0)
		task_fail(instance, task, (struct failure){failure, ref});
	return code;
}

int instance_drop(struct instance *instance, uint32_t ref)
{
	struct task *task = calls_find(instance, ref);
	if (task == NULL)
		return ERR_NOT_FOUND;
	instance->replay_cost += REPLAY_COST_PER_RESULT;
	calls_close(instance, task);
	return 0;
}

bool instance_must_unwind(const struct instance *instance)
{
	return instance->undo_count > 0 || instance->undoable_count > 0 || instance->stopping_count > 0;
}

bool instance_wants_checkpoint(const struct instance *instance)
{
	return instance->state == INSTANCE_RUNNING && instance->resume == NULL &&
	       instance->replay_cost >= CHECKPOINT_COST_MIN + instance->size;
}

void instance_set_each_allowance(struct instance *instance, bool allowed)
{
	instance->limits.no_each_allowance = !allowed;
}

enum instance_state instance_state(const struct instance *instance)
{
	return instance->state;
}

uint32_t instance_last_ref(const struct instance *instance)
{
	return instance->last_ref;
}

void instance_reduce(struct instance *instance, struct instance_step *ret_step)
{
	calls_forget(instance);
	step(instance, ret_step);
}

bool instance_call_open(const struct instance *instance, uint32_t ref)
{
	return calls_find(instance, ref) != NULL;
}

uint32_t instance_open_count(const struct instance *instance)
{
	return instance->open_live;
}

struct text *instance_result(struct instance *instance)
{
	assert(instance->state == INSTANCE_COMPLETED);
	return text_hold(instance->result);
}

size_t instance_size(const struct instance *instance)
{
	return instance->size + instance->queue.capacity * sizeof *instance->queue.entries +
	       instance->open_capacity * sizeof *instance->open + instance->ready_capacity * sizeof(struct task *) +
	       instance->call_count * sizeof *instance->calls;
}
