#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/internal.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/word_hash.h"
#include "coordinator/state/instances/requests.h"

#include <assert.h>
#include <inttypes.h>

/* Instances between catalog and memory. What is in memory is a cache: everything about an unfinished instance can be read
 * again. replay.c rebuilds the engine's state. */

const char *const call_state_names[] = {"ready", "running", "backoff", "done", "failed", "cancelled"};

enum call_state call_state_parse(struct slice name)
{
	for (int i = 0; i <= CALL_CANCELLED; i++) {
		if (slice_is(name, call_state_names[i]))
			return (enum call_state)i;
	}
	assert(false && "the catalog holds a call in an unknown state");
	return CALL_CANCELLED;
}

static const char *const phase_names[] = {NULL, "delayed", "queued", "cancelling"};

struct slice phase_name(enum phase phase)
{
	return phase != PHASE_NONE ? slice_of(phase_names[phase]) : (struct slice){NULL, 0};
}

static enum phase phase_parse(struct slice name)
{
	enum phase phase = PHASE_CANCELLING;
	while (phase != PHASE_NONE && !slice_is(name, phase_names[phase]))
		phase--;
	return phase;
}

static const char *const call_kind_names[] = {"process", "sleep",    "signal",  "child",  "send",
                                              "stop",    "identify", "changed", "restart", "ask", "await"};

struct instance_limits machine_limits(const struct machine *machine)
{
	return (struct instance_limits){
		.reductions = machine->settings.reductions_max,
		.each_window = machine->settings.each_window,
		.value_size = machine->settings.value_max,
		.text_keeps_layout = machine->version < FEATURE_NORMAL_TEXT,
	};
}

/* The fourth number of an instance's limits, which is left out if it is 0. */
enum { LIMITS_RENEWED = 1, LIMITS_NORMAL_TEXT = 2, LIMITS_KEEP_GOING = 4 };

void limits_print(const struct instance_limits *limits, bool renewed, struct buffer *out)
{
	uint32_t flags = (renewed ? LIMITS_RENEWED : 0) | (limits->text_keeps_layout ? 0 : LIMITS_NORMAL_TEXT) |
	                 (limits->keep_going ? LIMITS_KEEP_GOING : 0);
	uint32_t numbers[] = {limits->reductions, limits->each_window, limits->value_size, flags};
	for (size_t i = 0; i < (flags != 0 ? 4 : 3); i++) {
		buffer_append_char(out, i == 0 ? '[' : ',');
		buffer_append_decimal(out, numbers[i]);
	}
	buffer_append_char(out, ']');
}

bool limits_parse(struct slice text, struct instance_limits *ret_limits, bool *ret_renewed)
{
	struct json_iterator numbers;
	struct slice key;
	struct slice number;
	long long value[4] = {0};
	size_t count = 0;
	if (text.data == NULL || json_check(text, NULL) != 0 || json_kind(text) != JSON_ARRAY)
		return false;
	json_iterate(&numbers, text);
	while (count < 4 && json_next(&numbers, &key, &number)) {
		if (json_integer(number, 1, UINT32_MAX, &value[count++]) != 0)
			return false;
	}
	if (count < 3)
		return false;
	*ret_renewed = (value[3] & LIMITS_RENEWED) != 0;
	*ret_limits = (struct instance_limits){
		.reductions = (uint32_t)value[0], .each_window = (uint32_t)value[1], .value_size = (uint32_t)value[2]};
	ret_limits->text_keeps_layout = (value[3] & LIMITS_NORMAL_TEXT) == 0;
	ret_limits->keep_going = (value[3] & LIMITS_KEEP_GOING) != 0;
	return true;
}

struct running *running_create(struct machine *machine, uint64_t id, const struct definition *workflow,
                               struct text *args)
{
	struct running *running = mem_zero(sizeof *running);
	running->id = id;
	running->workflow = workflow;
	running->args = text_hold(args);
	running->started_ms = machine->now;
	WORD_HASH_ADD(machine->instances, id, running);
	cache_touch(machine, running);
	return running;
}

static void call_destroy(struct machine *machine, struct call *call)
{
	struct running *running = call->owner;
	HASH_DELETE(hh, machine->calls, call);
	call_queues_detach(machine, call);
	if (call->trouble_link.le_prev != NULL)
		LIST_REMOVE(call, trouble_link);
	if (call->dirty)
		LIST_REMOVE(call, dirty_link);
	if (call->prev != NULL)
		call->prev->next = call->next;
	else
		running->calls = call->next;
	if (call->next != NULL)
		call->next->prev = call->prev;
	else
		running->last_call = call->prev;
	text_release(call->own_name);
	text_release(call->args);
	text_release(call->result);
	text_release(call->error);
	text_release(call->node);
	mem_free(call);
}

void running_destroy(struct machine *machine, struct running *running)
{
	while (running->calls != NULL)
		call_destroy(machine, running->calls);
	instance_destroy(running->engine);
	code_release(running);
	text_release(running->args);
	text_release(running->error);
	text_release(running->queue);
	text_release(running->started_by);
	text_release(running->traceparent);
	text_release(running->reuse);
	mem_free(running);
}

struct call *call_create(struct machine *machine, struct running *running, uint32_t ref, enum instance_call_kind kind)
{
	struct call *call = mem_zero(sizeof *call);
	call->owner = running;
	call->ref = ref;
	call->kind = kind;
	call->key = (struct call_key){running->id, ref};
	WORD_HASH_ADD(machine->calls, key, call);
	call->prev = running->last_call;
	if (running->last_call != NULL)
		running->last_call->next = call;
	else
		running->calls = call;
	running->last_call = call;
	return call;
}

struct call *machine_call(const struct machine *machine, uint64_t instance, uint32_t ref)
{
	struct call_key key = {instance, ref};
	struct call *call;
	WORD_HASH_FIND(machine->calls, &key, call);
	return call;
}

void call_dirty(struct machine *machine, struct call *call)
{
	if (call->dirty)
		LIST_REMOVE(call, dirty_link);
	call->dirty = true;
	call_changed(machine, call);
	LIST_INSERT_HEAD(&machine->dirty_calls, call, dirty_link);
}

void running_dirty(struct machine *machine, struct running *running)
{
	if (running->dirty)
		return;
	running->dirty = true;
	running->next_dirty = machine->dirty_instances;
	machine->dirty_instances = running;
}

/* --- writing ------------------------------------------------------------------------------------------------------- */

static struct slice optional(const struct text *text)
{
	return text != NULL ? text_slice(text) : (struct slice){NULL, 0};
}

static int call_flush(struct machine *machine, const struct call *call)
{
	if (ref_is_activation(call->ref))
		return 0;
	bool is_run = call->process != NULL && call->process->duty != DUTY_CALL;
	struct catalog_call row = {
		.instance = call->owner->id,
		.ref = call->ref,
		.kind = is_run ? SLICE("run") : slice_of(call_kind_names[call->kind]),
		.process = call->name,
		.version = call->process != NULL ? definition_version(call->process) : 0,
		.state = slice_of(call_state_names[call->state]),
		.args = optional(call->args),
		.result = optional(call->result),
		.error = optional(call->error),
		.attempts = call->attempts,
		.lost = call->lost,
		.earlier = call->earlier,
		.crashes = call->crashes,
		.batch_max = call->batch_max,
		.attempt = call->attempt,
		.node = optional(call->node),
		.step = call->step,
		.called_ms = call->called_ms,
		.started_ms = call->started_ms,
		.returned_ms = call->returned_ms,
		.due_ms = call->due_ms,
	};
	return catalog_call_put(machine->catalog, &row);
}

int running_flush(struct machine *machine, const struct running *running)
{
	/* An unfinished instance is written only when it fails, changes its phase or takes a checkpoint. */
	struct catalog_instance row = {
		.id = running->id,
		.state = SLICE("running"),
		.error = optional(running->error),
		.step = running->step,
		.failing = running->failing,
		.phase = phase_name(running->phase),
	};
	return catalog_instance_update(machine->catalog, &row);
}

/* Closed calls are written and go; open ones stay dirty. */
static int flush_changed_calls(struct machine *machine)
{
	int code = 0;
	struct call *call;
	while ((call = LIST_FIRST(&machine->dirty_calls)) != NULL && code == 0) {
		LIST_REMOVE(call, dirty_link);
		if (call->state < CALL_DONE) {
			assert(!call->owner->finished);
			LIST_INSERT_HEAD(&machine->kept_calls, call, dirty_link);
			continue;
		}
		call->dirty = false;
		code = call_flush(machine, call);
		cache_count_call(machine, call);
		call_destroy(machine, call);
	}
	return code;
}

static int flush_kept_calls(struct machine *machine)
{
	int code = 0;
	struct call *call;
	while ((call = LIST_FIRST(&machine->kept_calls)) != NULL && code == 0) {
		LIST_REMOVE(call, dirty_link);
		call->dirty = false;
		code = call_flush(machine, call);
	}
	return code;
}

int machine_flush_closed(struct machine *machine)
{
	int code = flush_changed_calls(machine);
	while (machine->dirty_instances != NULL && code == 0) {
		struct running *running = machine->dirty_instances;
		machine->dirty_instances = running->next_dirty;
		running->dirty = false;
		if (!running->finished)
			code = running_flush(machine, running);
	}
	while (machine->finished != NULL && code == 0) {
		struct running *running = machine->finished;
		machine->finished = running->next_finished;
		running_destroy(machine, running);
	}
	return code != 0 ? code : catalog_limit_rows(machine->catalog);
}

static int write_calls_from(struct machine *machine, const struct call *call, uint64_t instance)
{
	int code = 0;
	for (; call != NULL && code == 0; call = LIST_NEXT(call, dirty_link)) {
		if (instance == 0 || call->owner->id == instance)
			code = call_flush(machine, call);
	}
	return code;
}

int machine_write_calls(struct machine *machine, uint64_t instance)
{
	int code = write_calls_from(machine, LIST_FIRST(&machine->dirty_calls), instance);
	return code != 0 ? code : write_calls_from(machine, LIST_FIRST(&machine->kept_calls), instance);
}

int machine_flush_calls(struct machine *machine)
{
	int code = machine_flush_closed(machine);
	return code != 0 ? code : flush_kept_calls(machine);
}

int machine_flush(struct machine *machine)
{
	int code = machine_flush_closed(machine);
	if (code == 0)
		code = code_flush(machine);
	if (code == 0)
		code = activity_flush(machine);
	if (code == 0)
		code = instance_builds_flush(machine);
	return code != 0 ? code : flush_kept_calls(machine);
}

/* --- reading ------------------------------------------------------------------------------------------------------- */

struct call_loader {
	struct machine *machine;
	struct running *running;
	uint32_t last_step;
	struct error *error;
};

static struct text *text_of(struct slice slice)
{
	return slice.data != NULL ? text_create(slice) : NULL;
}

static int call_loaded(void *context, const struct catalog_call *row)
{
	struct call_loader *loader = context;
	struct running *running = loader->running;
	enum call_state state = call_state_parse(row->state);
	if (row->step > loader->last_step)
		loader->last_step = row->step;
	if (state >= CALL_DONE)
		return 0;
	enum instance_call_kind kind = INSTANCE_CALL_PROCESS;
	while (!slice_is(row->kind, call_kind_names[kind]) && !slice_is(row->kind, "run"))
		kind++;
	struct call *call = call_create(loader->machine, running, row->ref, kind);
	call->state = state;
	call->args = text_of(row->args);
	call->error = text_of(row->error);
	if (call->error != NULL)
		call_note_trouble(loader->machine, call);
	call->node = text_of(row->node);
	call->attempts = row->attempts;
	call->lost = row->lost;
	call->earlier = row->earlier;
	call->crashes = row->crashes;
	call->batch_max = row->batch_max;
	call->attempt = row->attempt;
	call->called_ms = row->called_ms;
	call->started_ms = row->started_ms;
	call->due_ms = row->due_ms;
	if (runs_code(running) && !slice_is(row->kind, "process")) {
		code_call_loaded(call, row);
	} else if (kind == INSTANCE_CALL_PROCESS) {
		call->process = definition_to_call(registry_find(loader->machine->registry, row->process, row->version));
		if (call->process == NULL)
			return error_set(loader->error, ERR_CORRUPT,
			                 "call %u of instance %" PRIu64 " is to %.*s@%u, which is not in the catalog", row->ref,
			                 running->id, SLICE_ARGS(row->process), row->version);
		call->name = call->process->name;
		running->running_count += state == CALL_RUNNING;
	} else if (kind == INSTANCE_CALL_SIGNAL) {
		running->signals_due += state == CALL_RUNNING && call->due_ms != 0;
		for (uint32_t i = 0; i < running->workflow->signal_count; i++) {
			if (slice_equal(running->workflow->signals[i].name, row->process))
				call->name = running->workflow->signals[i].name;
		}
	} else {
		call->name = SLICE("sleep");
	}
	return 0;
}

static int running_read(struct machine *machine, uint64_t id, struct running **ret_running, struct error *error)
{
	struct catalog_instance row;
	*ret_running = NULL;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND || (code == 0 && row.finished_ms != 0))
		return 0;
	if (code != 0)
		return error_set(error, code, "instance %" PRIu64 " cannot be read: %s", id, catalog_error(machine->catalog));
	const struct definition *workflow = registry_find(machine->registry, row.process, row.version);
	if (workflow == NULL || !definition_can_start(workflow))
		return error_set(error, ERR_CORRUPT, "instance %" PRIu64 " is of %.*s@%u, which is not in the catalog", id,
		                 SLICE_ARGS(row.process), row.version);
	struct instance_limits limits;
	bool renewed;
	if (!limits_parse(row.limits, &limits, &renewed))
		return error_set(error, ERR_CORRUPT, "instance %" PRIu64 " has no limits in the catalog", id);
	struct text *args = text_create(row.args);
	struct running *running = running_create(machine, id, workflow, args);
	running->limits = limits;
	running->renewed = renewed;
	text_release(args);
	running->started_ms = row.started_ms;
	running->priority = row.priority;
	running->paused = slice_is(row.state, "paused");
	running->failing = (enum failing)row.failing;
	running->error = text_of(row.error);
	running->queue = text_of(row.queue);
	running->started_by = text_of(row.started_by);
	running->phase = row.phase.data != NULL ? phase_parse(row.phase) : PHASE_NONE;
	running->due_ms = row.due_ms;
	uint32_t row_step = row.step;
	struct call_loader loader = {machine, running, 0, error};
	if (error != NULL)
		error->code = 0;
	code = catalog_calls(machine->catalog, id, CATALOG_CALLS_BY_REF, call_loaded, &loader);
	running->step = running->failing || running_waits(running) || loader.last_step < row_step ? row_step : loader.last_step;
	*ret_running = running;
	if (code != 0 && (error == NULL || error->code == 0))
		return error_set(error, code, "the calls of instance %" PRIu64 " cannot be read: %s", id,
		                 catalog_error(machine->catalog));
	return code;
}

int machine_load(struct machine *machine, uint64_t id, struct running **ret_running, struct error *error)
{
	*ret_running = machine_find(machine, id);
	if (*ret_running != NULL)
		return 0;
	int code = machine_flush_closed(machine);
	if (code != 0)
		return error_set(error, code, "the catalog cannot be written: %s", catalog_error(machine->catalog));
	code = running_read(machine, id, ret_running, error);
	if (code == 0 && *ret_running != NULL && (code = instance_load_build(machine, *ret_running, id)) != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	if (code == 0 && *ret_running != NULL && runs_code(*ret_running) && !running_waits(*ret_running))
		code = code_load(machine, *ret_running, error);
	/* Only the engine knows which of its calls have a `with`, and which are being stopped. */
	if (code == 0 && *ret_running != NULL && (*ret_running)->workflow->scoped && !running_waits(*ret_running))
		code = running_need_engine(machine, *ret_running, error);
	if (code == 0 && *ret_running != NULL) /* A dispatch that read it later might have to wait for a commit. */
		running_traceparent(machine, *ret_running);
	if (code == 0 && *ret_running != NULL && (code = call_queues_attach(machine, *ret_running)) != 0)
		return error_set(error, code, "the index of open calls cannot be read for instance %" PRIu64 ": %s", id,
		                 catalog_error(machine->catalog));
	return code;
}

struct running *machine_find(const struct machine *machine, uint64_t id)
{
	struct running *running;
	WORD_HASH_FIND(machine->instances, &id, running);
	return running;
}

const struct running *machine_loaded(const struct machine *machine)
{
	return machine->instances;
}

uint32_t machine_loaded_count(const struct machine *machine)
{
	return HASH_COUNT(machine->instances);
}
