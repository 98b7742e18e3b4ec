/* The event loop of a simulation. It plays the part of the leader: it turns the state machine's effects into future
 * events, advances the virtual clock to the next event or timer, and applies the command that a node would propose. */
#include "coordinator/simulation_internal.h"

#include "base/memory.h"
#include "coordinator/state/instances/call_limits.h"
#include "coordinator/state/jobs/jobs.h"
#include "workflow/steps/demand.h"

#include <stdio.h>

#define VALUE_BYTES_MAX (256u << 20)
#define TERM 1

/* The end of an attempt, or the arrival of a signal. */
struct event {
	msec time;
	uint64_t number; /* orders simultaneous events */
	struct call_id call;
	bool timed_out;
	bool fails;
	bool given_up; /* it never started, because its scope is ending */
};

static bool event_before(const void *left_item, const void *right_item)
{
	const struct event *left = left_item;
	const struct event *right = right_item;
	return left->time != right->time ? left->time < right->time : left->number < right->number;
}

static msec timeout_of(const struct call *call)
{
	struct step_demand demand = {.timeout = call->process != NULL ? call->process->settings.timeout : 0};
	if (call->process != NULL && call->process->settings.timeout_expression != NULL)
		step_demand_of(call->process, text_slice(call->args), attempt_number(call->attempt), &demand, NULL);
	return demand.timeout;
}

static void schedule(struct simulation *simulation, const struct call *call)
{
	struct behavior *behavior = simulation_behavior(simulation, call->name);
	msec duration = behavior != NULL ? behavior->duration : 0;
	msec timeout = timeout_of(call);
	bool fails = behavior != NULL && behavior->failures_left > 0;
	if (fails && behavior->failures_left != SIMULATION_ALWAYS)
		behavior->failures_left--;
	if (fails && call->kind == INSTANCE_CALL_SIGNAL)
		return;
	struct event *event = mem_zero(sizeof *event);
	event->timed_out = timeout != 0 && duration > timeout;
	event->fails = fails || event->timed_out;
	event->time = simulation->now + (event->timed_out ? timeout : duration);
	event->number = simulation->event_count++;
	event->call = (struct call_id){SIMULATION_INSTANCE, call->ref, call->attempt};
	heap_insert(&simulation->events, event);
}

static void give_up_unwanted(struct simulation *simulation)
{
	const struct running *running = machine_find(simulation->machine, SIMULATION_INSTANCE);
	for (const struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next) {
		if (call->state != CALL_READY || !call_is_unwanted(call))
			continue;
		struct event *event = mem_zero(sizeof *event);
		*event = (struct event){simulation->now,
		                        simulation->event_count++,
		                        {SIMULATION_INSTANCE, call->ref, call->attempt},
		                        .given_up = true};
		heap_insert(&simulation->events, event);
		dispatch_withdraw(simulation->dispatch, SIMULATION_INSTANCE, call->ref);
	}
}

static struct slice arguments_of(void *simulation, uint64_t instance, uint32_t ref)
{
	return machine_call_arguments(((struct simulation *)simulation)->machine, instance, ref);
}

static void take_effect(struct simulation *simulation, const struct effect *effect)
{
	const struct call *call = machine_call(simulation->machine, effect->instance, effect->ref);
	const struct job *job = effect->kind == EFFECT_JOB_CHANGED ? machine_job(simulation->machine, effect->job)
	                                                           : NULL;
	if (effect->kind == EFFECT_CALL_READY && call != NULL && call->state == CALL_READY) {
		struct call_id id = {effect->instance, effect->ref, attempt_after(call->attempt, TERM)};
		dispatch_ready(simulation->dispatch, simulation->now, id, call->process, (struct ready_options){0});
	} else if (effect->kind == EFFECT_CALL_WITHDRAWN) {
		dispatch_withdraw(simulation->dispatch, effect->instance, effect->ref);
	} else if (effect->kind == EFFECT_CALL_CLOSED || effect->kind == EFFECT_CALL_ABANDONED) {
		dispatch_close(simulation->dispatch, (struct call_id){effect->instance, effect->ref, effect->attempt});
	} else if (effect->kind == EFFECT_FAILING) {
		give_up_unwanted(simulation);
	} else if (effect->kind == EFFECT_FINISHED) {
		simulation->finished = true;
	} else if (job != NULL && job->id > simulation->last_job) {
		/* A call that runs as a job is never dispatched. */
		simulation->last_job = job->id;
		call = machine_call(simulation->machine, job->call.of.instance, (uint32_t)job->call.of.ref);
		if (call != NULL)
			schedule(simulation, call);
	}
}

static void take_new_calls(struct simulation *simulation)
{
	const struct running *running = machine_find(simulation->machine, SIMULATION_INSTANCE);
	const struct call *first = NULL;
	for (const struct call *call = running != NULL ? running->last_call : NULL;
	     call != NULL && call->ref > simulation->last_ref; call = call->prev)
		first = call;
	for (const struct call *call = first; call != NULL; call = call->next) {
		simulation->last_ref = call->ref;
		simulation->value_bytes += call->args->size;
		if (call->kind == INSTANCE_CALL_SIGNAL)
			schedule(simulation, call);
	}
}

int simulation_apply(struct simulation *simulation, Log__Entry *command)
{
	struct machine *machine = simulation->machine;
	uint64_t stamp = (uint64_t)simulation->now << 16;
	command->machine_version = MACHINE_VERSION;
	command->stamp = stamp > machine_last_stamp(machine) ? stamp : machine_last_stamp(machine) + 1;
	int code = machine_apply(machine, machine_applied_index(machine) + 1, TERM, command, simulation->error);
	if (code == 0)
		code = machine_pause(machine, simulation->error);
	if (code != 0)
		return code;
	size_t count;
	const struct effect *effects = machine_effects(machine, &count);
	for (size_t i = 0; i < count; i++)
		take_effect(simulation, &effects[i]);
	machine_effects_done(machine);
	take_new_calls(simulation);
	return 0;
}

static int start_attempt(struct simulation *simulation, struct call_id id)
{
	Log__Assignment assignment = LOG_ASSIGNMENT(.instance = id.instance, .ref = id.ref, .attempt = id.attempt);
	Log__Entry command = ENTRY_ASSIGNED(.node = BYTES("simulated"), .calls = LOG_ONE(&assignment), .n_calls = 1);
	dispatch_reported(simulation->dispatch, id, false); /* the event takes care of the timeout */
	int code = simulation_apply(simulation, &command);
	const struct call *call = machine_call(simulation->machine, id.instance, id.ref);
	if (code == 0 && call != NULL && call->state == CALL_RUNNING)
		schedule(simulation, call);
	return code;
}

static int apply_outcome(struct simulation *simulation, const Log__Returned *returned)
{
	Log__Entry command = ENTRY_RESULTS(.instance = SIMULATION_INSTANCE, .returned = LOG_ONE(returned),
	                                   .n_returned = 1);
	return simulation_apply(simulation, &command);
}

static int fail_attempt(struct simulation *simulation, struct call_id id, enum failure_cause cause, const char *message)
{
	simulation->retries++;
	Log__Returned returned = LOG_RETURNED(.ref = id.ref, .attempt = id.attempt, .failed = true, .cause = cause,
	                                      .value = bytes_of(message));
	return apply_outcome(simulation, &returned);
}

static int next_value(struct simulation *simulation, const struct call *call, struct buffer *out)
{
	struct behavior *behavior = simulation_behavior(simulation, call->name);
	if (behavior == NULL || behavior->result_count == 0)
		return simulation_make_up(simulation, call->name,
		                          call->process != NULL ? call->process->result
		                                                : simulation_signal_type(simulation, call->name),
		                          out);
	buffer_append_slice(out, text_slice(behavior->results[behavior->next_result]));
	behavior->next_result += behavior->next_result + 1 < behavior->result_count;
	return 0;
}

static int deliver(struct simulation *simulation, const struct event *event)
{
	const struct call *call = machine_call(simulation->machine, event->call.instance, event->call.ref);
	if (call == NULL || call->state != (event->given_up ? CALL_READY : CALL_RUNNING) ||
	    call->attempt != event->call.attempt)
		return 0; /* it was cancelled */
	simulation->now = event->time;
	if (event->given_up) {
		struct call_id next = {SIMULATION_INSTANCE, call->ref, attempt_after(call->attempt, TERM)};
		return fail_attempt(simulation, next, CAUSE_TIMEOUT, "it was not started, because its scope has ended");
	}
	if (event->timed_out) {
		char message[80];
		snprintf(message, sizeof message, "it did not finish within its timeout of %lld ms",
		         (long long)timeout_of(call));
		return fail_attempt(simulation, event->call, CAUSE_TIMEOUT, message);
	}
	if (event->fails)
		return fail_attempt(simulation, event->call, CAUSE_ERROR, "simulated failure");
	struct buffer value = BUFFER_EMPTY;
	int code = next_value(simulation, call, &value);
	simulation->value_bytes += value.size;
	if (code == 0 && call->kind == INSTANCE_CALL_SIGNAL) {
		struct text *key = text_hold(call->args);
		Log__Entry command = ENTRY_SIGNAL();
		command.signal->instance = SIMULATION_INSTANCE;
		command.signal->name = to_bytes(call->name);
		command.signal->key = to_bytes(text_slice(key));
		command.signal->value = to_bytes(buffer_slice(&value));
		code = simulation_apply(simulation, &command);
		text_release(key);
	} else if (code == 0) {
		Log__Returned returned = LOG_RETURNED(.ref = call->ref, .attempt = call->attempt,
		                                      .value = to_bytes(buffer_slice(&value)));
		code = apply_outcome(simulation, &returned);
	}
	buffer_finish(&value);
	return code;
}

/* Does the next thing that happens, or sets `*stopped` if nothing will. */
static int advance(struct simulation *simulation, const char **stopped)
{
	struct assignment assignment;
	if (dispatch_next(simulation->dispatch, simulation->now, &assignment))
		return start_attempt(simulation, assignment.call);
	msec timer;
	int code = catalog_timer_next(simulation->catalog, &timer);
	if (code != 0)
		return error_set(simulation->error, code, "%s", catalog_error(simulation->catalog));
	msec next = msec_earlier(timer, msec_earlier(dispatch_next_start(simulation->dispatch),
	                                             dispatch_deadline(simulation->dispatch)));
	struct event *event = heap_top(&simulation->events);
	if (event != NULL && event->time <= next && event->time <= SIMULATION_END_MS) {
		heap_remove(&simulation->events, 0);
		code = deliver(simulation, event);
		mem_free(event);
		return code;
	}
	if (next > SIMULATION_END_MS) {
		*stopped = next == MSEC_NEVER && event == NULL ? "it waits for a signal that never arrives"
		                                               : "it would take more than 1000 years";
		return 0;
	}
	simulation->now = next > simulation->now ? next : simulation->now;
	enum expiry expiry;
	if (next == timer)
		return simulation_apply(simulation, &ENTRY_TIMERS());
	if (dispatch_expired(simulation->dispatch, simulation->now, &assignment.call, &expiry, &assignment.process))
		return fail_attempt(simulation, assignment.call, CAUSE_TIMEOUT,
		                    "it was not started within its start_timeout");
	return 0;
}

void simulation_finish(struct simulation *simulation)
{
	for (size_t i = 0; i < simulation->events.size; i++)
		mem_free(simulation->events.items[i]);
	heap_finish(&simulation->events);
	for (size_t i = 0; i < simulation->behavior_count; i++) {
		for (size_t k = 0; k < simulation->behaviors[i].result_count; k++)
			text_release(simulation->behaviors[i].results[k]);
		mem_free(simulation->behaviors[i].results);
	}
	mem_free(simulation->behaviors);
	dispatch_destroy(simulation->dispatch);
	machine_destroy(simulation->machine);
}

int simulation_open(struct simulation *simulation, struct catalog *catalog, msec now, struct error *error)
{
	*simulation = (struct simulation){
		.catalog = catalog, .events = {.before = event_before}, .now = now, .error = error};
	simulation->dispatch = dispatch_create();
	dispatch_set_source(simulation->dispatch,
	                    (struct dispatch_source){.arguments = arguments_of, .context = simulation});
	dispatch_place_add(simulation->dispatch, PLACE_ANY, UINT32_MAX, NULL, NULL, NULL);
	int code = machine_create(catalog, &simulation->machine, error);
	return code != 0 ? code : machine_begin(simulation->machine, error);
}

int simulation_run(struct catalog *catalog, const struct simulation_options *options,
                   struct simulation_outcome *ret_outcome, struct buffer *diagnostics, struct error *error)
{
	struct simulation simulation;
	const char *stopped = NULL;
	int code = simulation_open(&simulation, catalog, SIMULATION_START_MS, error);
	if (code == 0)
		code = simulation_start(&simulation, options, diagnostics);
	while (code == 0 && !simulation.finished && stopped == NULL) {
		if (simulation.last_ref + simulation.retries > options->calls_max)
			stopped = "it reached the limit on calls and retries (--max-calls)";
		else if (simulation.value_bytes > VALUE_BYTES_MAX)
			stopped = "its arguments and results exceed 256 MiB in total";
		else
			code = advance(&simulation, &stopped);
	}
	if (code == 0)
		code = machine_commit(simulation.machine, error);
	if (code == 0)
		*ret_outcome = (struct simulation_outcome){simulation.now, stopped};
	simulation_finish(&simulation);
	return code;
}
