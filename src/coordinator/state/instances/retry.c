/* Retries a failed instance. The checks come first and change nothing. The instance then joins its queue again, and its failed
 * calls are reopened when it has its turn. */
#include "coordinator/state/instances/starts.h"

#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/instances/retry_versions.h"
#include "coordinator/state/instances/reuse.h"
#include "coordinator/state/jobs/internal.h"
#include "catalog/tables/code.h"
#include "catalog/tables/declared_queues.h"
#include "catalog/tables/held.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/deadlines.h"
#include "coordinator/state/instances/declared_queues.h"
#include "coordinator/state/instances/emitting.h"
#include "coordinator/state/instances/flow_control.h"
#include "coordinator/state/instances/fork.h"
#include "coordinator/state/instances/instance_keys.h"
#include "coordinator/state/jobs/job_moves.h"
#include "coordinator/state/workload.h"
#include "records/unknown_id.h"

#include <assert.h>
#include <inttypes.h>

struct reopening {
	struct machine *machine;
	struct running *running;
	bool early; /* A signal has already come for a reopened wait. */
	int code;
};

static int reopen_row(void *context, const struct catalog_call *row)
{
	struct reopening *reopening = context;
	struct machine *machine = reopening->machine;
	const struct call_options *options = NULL;
	enum instance_stop_kind stop = INSTANCE_STOP_NONE;
	/* A call is not reopened if its failure was caught, or if it has lost a race. */
	if (reopening->running->workflow->scoped &&
	    !instance_describe_call(reopening->running->engine, row->ref, &options, &stop))
		return 0;
	enum instance_call_kind kind = slice_is(row->kind, "process") ? INSTANCE_CALL_PROCESS
	                               : slice_is(row->kind, "sleep") ? INSTANCE_CALL_SLEEP
	                                                              : INSTANCE_CALL_SIGNAL;
	struct call *call = call_create(machine, reopening->running, row->ref, kind);
	call->args = text_create(row->args);
	call->called_ms = row->called_ms;
	if (kind == INSTANCE_CALL_PROCESS && machine->version >= FEATURE_ATTEMPT_NUMBERS) {
		/* The row has the last attempt that was dispatched, even if that was after the failure: see attempt_used. */
		call->attempt = row->attempt;
		call->attempts = row->attempts;
		call->lost = row->lost;
		call->earlier = row->attempts - row->lost;
	} else if (kind == INSTANCE_CALL_PROCESS) {
		call->attempt = attempt_after(row->attempt, machine->applied_term);
	}
	call->state = CALL_RUNNING;
	call_dirty(machine, call);
	if (kind == INSTANCE_CALL_PROCESS) {
		call->process = registry_find(machine->registry, row->process, row->version);
		assert(call->process != NULL);
		if (reopening->running->renewed)
			call->process = registry_newest_of(machine->registry, call->process);
		call->process = registry_override(machine->registry, call->process, options);
		call->stop = stop;
		call->name = call->process->name;
		return call_ready(machine, call);
	}
	if (kind == INSTANCE_CALL_SLEEP) {
		call->name = SLICE("sleep");
		call->due_ms = row->due_ms;
		effect_add(machine, EFFECT_TIMERS_CHANGED, reopening->running->id);
		return catalog_timer_insert(machine->catalog, call->due_ms, reopening->running->id, call->ref);
	}
	for (uint32_t i = 0; i < reopening->running->workflow->signal_count; i++) {
		if (slice_equal(reopening->running->workflow->signals[i].name, row->process))
			call->name = reopening->running->workflow->signals[i].name;
	}
	return signal_take_early(machine, call, &reopening->early);
}

static int reopen_call(void *context, const struct catalog_call *row)
{
	struct running *running = ((struct reopening *)context)->running;
	enum call_state state = call_state_parse(row->state);
	if (state != CALL_FAILED && state != CALL_CANCELLED)
		return 0;
	/* An instance that has run its cleanups first returns to the state in which this call was open. */
	if (running->workflow->scoped && instance_retry_undos(running->engine))
		running->must_checkpoint = true;
	/* The engine decides when a call whose failure it has held opens again. */
	return !running->workflow->scoped && running->limits.keep_going && row->step != 0 ? 0
	                                                                                  : reopen_row(context, row);
}

static void reopen_held(void *reopening, const struct catalog_call *row)
{
	((struct reopening *)reopening)->code = reopen_row(reopening, row);
}

int call_reopen(struct machine *machine, struct running *running, uint32_t ref)
{
	struct reopening reopening = {machine, running, false, ERR_NOT_FOUND};
	int code = catalog_call_read(machine->catalog, running->id, ref, reopen_held, &reopening);
	return code != 0 ? code : reopening.code;
}

struct retried {
	const struct definition *workflow;
	struct text *args;
	struct instance_limits limits;
	bool renewed;
	int32_t priority;
	struct text *queue, *started_by;
	msec started_ms, due_ms;
	uint32_t step;
	bool stays;            /* The instance stays on its build. */
	struct buffer changes; /* see retry_versions_write */
	bool has_new_queue;    /* The catalog does not have `queue` yet. */
};

/* Raises the limits, which cannot change the steps already made. The window stays, because another one could. */
static bool limits_grow(const struct machine *machine, struct instance_limits *limits)
{
	const struct instance_limits now = machine_limits(machine);
	const struct instance_limits before = *limits;
	limits->reductions = now.reductions > before.reductions ? now.reductions : before.reductions;
	limits->value_size = now.value_size > before.value_size ? now.value_size : before.value_size;
	return limits->reductions != before.reductions || limits->value_size != before.value_size;
}

bool machine_has_more_for(struct machine *machine, uint64_t id)
{
	struct catalog_instance row;
	struct instance_limits limits;
	bool renewed;
	return catalog_ended_by_limits(machine->catalog, id) == 1 &&
	       catalog_instance_read(machine->catalog, id, &row) == 0 && limits_parse(row.limits, &limits, &renewed) &&
	       limits_grow(machine, &limits);
}

/* Reads what is to be retried. After a refusal, ret->workflow is NULL and the answer is set. */
static int read_retried(struct machine *machine, const Log__Entry *command, struct retried *ret,
                        struct answer *ret_answer)
{
	uint64_t id = command->retry->instance;
	struct catalog_instance row;
	ret->workflow = NULL;
	int code = catalog_instance_read(machine->catalog, id, &row);
	if (code == ERR_NOT_FOUND) {
		*ret_answer = answer_error(ERR_NOT_FOUND, NO_INSTANCE_STORED(machine->version), id);
		return 0;
	}
	if (code != 0)
		return code;
	if (!slice_is(row.state, "failed")) {
		*ret_answer = answer_error(ERR_CONFLICT,
		                           "workflow %" PRIu64 " is %.*s; only a failed one can be retried", id,
		                           SLICE_ARGS(row.state));
		return 0;
	}
	if (row.step == 0) {
		*ret_answer = answer_error(
			ERR_CONFLICT,
			WORDING(machine->version,
		                "workflow %" PRIu64
		                " went beyond its limits in its first step, and would again: start it anew",
		                "workflow %" PRIu64
		                " failed in its first step, before any call, and cannot be retried; start a new one"),
			id);
		return 0;
	}
	ret->workflow = registry_find(machine->registry, row.process, row.version);
	assert(ret->workflow != NULL);
	ret->args = text_create(row.args);
	ret->limits = machine_limits(machine);
	ret->renewed = false;
	limits_parse(row.limits, &ret->limits, &ret->renewed);
	if (command->retry->more)
		limits_grow(machine, &ret->limits);
	ret->renewed = ret->renewed || command->retry->renew;
	ret->started_ms = row.started_ms;
	ret->priority = row.priority;
	ret->queue = row.queue.data != NULL ? text_create(row.queue) : NULL;
	ret->started_by = started_by_text(row.started_by);
	ret->due_ms = row.due_ms;
	ret->step = row.step;
	return 0;
}

static int reopen_calls(struct machine *machine, struct running *running, struct error *error)
{
	struct reopening reopening = {machine, running, false, 0};
	int code = running->workflow->scoped ? running_need_engine(machine, running, error) : 0;
	if (code != 0)
		return code;
	code = catalog_calls(machine->catalog, running->id, CATALOG_CALLS_BY_REF, reopen_call, &reopening);
	if (code == 0 && reopening.early)
		code = signals_return_early(machine, running, 0);
	if (code == 0 && !running->retry_recorded)
		code = history(machine, running->id, "retried", 0, SLICE("{}"));
	return code != 0 ? error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog)) : 0;
}

static int go_on_after_retry(struct machine *machine, struct running *running, struct error *error)
{
	/* Results and signals that came while it was failing were kept for the next step. */
	int code = running_need_engine(machine, running, error);
	if (code != 0)
		return code;
	running->must_checkpoint = running->must_checkpoint || instance_retry_undos(running->engine);
	bool posted = running->pending || running->must_checkpoint;
	if (!posted && running->workflow->scoped && (code = scopes_take_signal(machine, running, &posted)) != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	if (posted)
		return running_reduce(machine, running, error);
	return 0;
}

int running_resume_failed(struct machine *machine, struct running *running, struct error *error)
{
	if (runs_code(running))
		return code_resume(machine, running, error);
	int code = reopen_calls(machine, running, error);
	return code != 0 ? code : go_on_after_retry(machine, running, error);
}

/* Each retry decides again whether the instance is to move to the current build. */
static void choose_build(struct machine *machine, struct running *running, bool stays)
{
	if (stays)
		instance_withdraw_move(machine, running);
	else
		instance_ask_move(machine, running);
}

/* An instance with a queue goes to its tail, and a run of a schedule may wait for the others. Both keep their failed calls
 * until it is their turn. */
static int reopen(struct machine *machine, uint64_t id, struct retried *retried, struct error *error)
{
	struct running *running = running_create(machine, id, retried->workflow, retried->args);
	struct catalog_instance row = {.id = id, .state = SLICE("running"), .step = retried->step};
	machine->finished_count--;
	running->started_ms = retried->started_ms;
	running->priority = retried->priority;
	running->queue = text_hold(retried->queue);
	running->started_by = text_hold(retried->started_by);
	running->due_ms = retried->due_ms;
	running->limits = retried->limits;
	running->renewed = retried->renewed;
	running->step = retried->step;
	buffer_clear(&machine->scratch);
	limits_print(&running->limits, running->renewed, &machine->scratch);
	row.limits = buffer_slice(&machine->scratch);
	bool overlaps = false;
	int code = catalog_instance_update(machine->catalog, &row);
	if (code == 0)
		code = catalog_unhold(machine->catalog, id);
	if (code == 0 && retried->has_new_queue)
		code = catalog_instance_set_queue(machine->catalog, id, text_slice(retried->queue));
	if (code == 0)
		code = deadline_restart(machine, running);
	if (code == 0)
		code = activity_count(machine, running, ACTIVITY_RETRIED);
	if (code == 0)
		code = instance_key_take_back(machine, id);
	if (code == 0)
		code = instance_load_build(machine, running, id);
	if (code == 0)
		choose_build(machine, running, retried->stays);
	if (code == 0)
		code = schedule_adopt_retry(machine, id, text_slice(retried->args), &overlaps);
	if (code == 0)
		code = retry_versions_write(machine, running, &retried->changes);
	running->retry_recorded = running->queue != NULL || overlaps || retried->changes.size != 0;
	if (code == 0 && running->retry_recorded)
		code = history(machine, id, "retried", 0,
		               retried->changes.size != 0 ? buffer_slice(&retried->changes) : SLICE("{}"));
	if (code == 0)
		code = overlaps ? running_hold(machine, running) : running_join_queue(machine, running);
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	return running_waits(running) ? 0 : running_resume_failed(machine, running, error);
}

/* Applies what has been registered or declared since the instance was started. That may set a refusal. */
static int follow_newer_versions(struct machine *machine, uint64_t id, struct retried *retried,
                                 struct answer *ret_answer)
{
	const struct instance_origin old = {
		.workflow = retried->workflow,
		.args = text_slice(retried->args),
		.queue = retried->queue != NULL ? text_slice(retried->queue) : SLICE(""),
	};
	if (retried->renewed)
		retry_versions_check(machine, retried->workflow, ret_answer);
	int code = ret_answer->code == 0 ? flow_check_rerun(machine, &old, id, ret_answer) : 0;
	struct text *queue = code == 0 && ret_answer->code == 0 ? flow_queue_of_retry(machine, &old, ret_answer) : NULL;
	if (queue != NULL) {
		text_release(retried->queue);
		retried->queue = queue;
		retried->has_new_queue = true;
	}
	return code;
}

/* Sets the answer if the instance cannot be retried. The caller releases the texts of `retried`. */
static int prepare_retry(struct machine *machine, const Log__Entry *command, struct retried *retried,
                         struct answer *ret_answer, struct error *error)
{
	/* The refusal for a key advises to wait, which is of no use if the instance can never run again. */
	bool checks_key_last = debounces_are_serial(machine);
	int code = machine_flush(machine); /* it may have failed a moment ago */
	if (code == 0)
		code = schedule_check_retry(machine, command->retry->instance, ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = fork_check_retry(machine, command->retry->instance, ret_answer);
	if (code == 0 && ret_answer->code == 0 && !checks_key_last)
		code = instance_key_check_retry(machine, command->retry->instance, ret_answer);
	if (code == 0 && ret_answer->code == 0)
		code = read_retried(machine, command, retried, ret_answer);
	if (code == 0 && retried->workflow != NULL)
		code = follow_newer_versions(machine, command->retry->instance, retried, ret_answer);
	if (code == 0 && ret_answer->code == 0 && checks_key_last)
		code = instance_key_check_retry(machine, command->retry->instance, ret_answer);
	if (code != 0)
		return error_set(error, code, "the catalog failed: %s", catalog_error(machine->catalog));
	if (ret_answer->code == 0 && retried->workflow != NULL && retried->queue != NULL)
		misfit_check_retry(machine, retried->workflow, text_slice(retried->queue), text_slice(retried->args),
		                   ret_answer);
	if (ret_answer->code == 0 && retried->workflow != NULL && retried->workflow->duties != NULL)
		return code_prepare_retry(machine, command->retry->instance, command->retry->force, ret_answer, error);
	if (ret_answer->code == 0 && retried->workflow != NULL && retried->workflow->scoped)
		return scopes_prepare_retry(machine, command, retried->step, ret_answer, error);
	return 0;
}

int instance_retry(struct machine *machine, const Log__Entry *command, bool stays, struct answer *ret_answer,
                   struct error *error)
{
	struct retried retried = {.stays = stays};
	struct running *running = NULL;
	bool was_blocked;
	int code = code_retry_blocked(machine, command->retry->instance, command->retry->force, &was_blocked, error);
	if (code == 0 && !was_blocked)
		code = prepare_retry(machine, command, &retried, ret_answer, error);
	if (code == 0 && !was_blocked && ret_answer->code == 0 && command->retry->force &&
	    retried.workflow->duties != NULL)
		code = code_catalog_error(machine, code_supersede_handlers(machine, command->retry->instance), error);
	if (code == 0 && !was_blocked && ret_answer->code == 0)
		code = reopen(machine, command->retry->instance, &retried, error);
	if (code == 0 && ret_answer->code == 0 && machine->version >= FEATURE_FIRST_BUILD &&
	    (was_blocked || retried.workflow->duties != NULL))
		code = machine_load(machine, command->retry->instance, &running, error);
	if (running != NULL && was_blocked)
		choose_build(machine, running, retried.stays);
	if (running != NULL && !command->retry->renew && instance_moves_automatically(machine, running))
		ret_answer->text = text_create(
			SLICE("{\"warning\":\"the workflow may not stay on its build, because the"
		              " current build moves instances automatically\"}"));
	else if (ret_answer->code == 0 && retried.renewed && !command->retry->renew &&
	         machine->version >= FEATURE_QUEUES)
		ret_answer->text = text_create(
			SLICE("{\"warning\":\"the same versions cannot be kept: since an earlier retry,"
		              " this workflow calls the newest versions of its processes\"}"));
	else if (running != NULL && command->retry->renew && machine->version >= FEATURE_ROUNDS &&
	         instance_is_on_old_build(machine, running))
		ret_answer->text = text_create(SLICE("{\"warning\":\"" MOVE_IS_PENDING "\"}"));
	else if (retried.changes.size != 0)
		ret_answer->text = retry_versions_warning(buffer_slice(&retried.changes));
	buffer_finish(&retried.changes);
	text_release(retried.args);
	text_release(retried.queue);
	text_release(retried.started_by);
	return code;
}

int apply_retry(struct machine *machine, const Log__Entry *command, struct answer *ret_answer, struct error *error)
{
	int code = command->retry->force ? 0 : code_check_children(machine, command->retry->instance, ret_answer);
	if (code != 0 || ret_answer->code != 0)
		return code_catalog_error(machine, code, error);
	return instance_retry(machine, command, !command->retry->renew, ret_answer, error);
}

int machine_retry_obstacle(struct machine *machine, uint64_t id, struct buffer *out, struct error *error)
{
	const Log__Entry command = ENTRY_RETRY(.instance = id);
	struct retried retried = {0};
	struct answer answer = {0};
	int code = prepare_retry(machine, &command, &retried, &answer, error);
	if (code == 0 && answer.code == 0)
		code = code_catalog_error(machine, code_check_children(machine, id, &answer), error);
	if (answer.text != NULL)
		buffer_append_slice(out, text_slice(answer.text));
	text_release(answer.text);
	text_release(retried.args);
	text_release(retried.queue);
	text_release(retried.started_by);
	return code;
}
