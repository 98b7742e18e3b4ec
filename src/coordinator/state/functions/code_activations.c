/* Sends the activations of a code instance, and applies their answers.
 *
 * Each activation has a reference of its own, so a second answer to it finds no call and is ignored. Where it runs is
 * not recorded: it stays ready in the log until it is answered, and a new leader learns of it from the nodes' reports.
 * An attempt that gets nowhere changes nothing but the activation, which is offered again after a delay. */
#include "coordinator/state/functions/code_internal.h"

#include "coordinator/state/cluster/problems.h"
#include "coordinator/state/jobs/internal.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "catalog/tables/code.h"
#include "catalog/tables/event_log.h"
#include "coordinator/state/instances/chunks.h"
#include "coordinator/state/instances/labels.h"
#include "coordinator/state/instances/requests.h"
#include "workflow/code/run_settings.h"

#include <assert.h>

#define DELAY_FIRST_MS 100
#define DELAY_MAX_MS 60000
#define SUSPECT_LOSSES 2 /* after which a worker gets such activations one at a time */
#define CULPRIT_LOSSES 3
#define CULPRIT_DELAY_MAX_MS 3600000

/* --- sending --- */

static struct text *activation_input(const struct machine *machine, const struct code_state *state)
{
	struct buffer text = BUFFER_EMPTY;
	struct json_writer json = {.out = &text};
	json_begin_object(&json, NULL);
	json_begin_object(&json, "activation");
	json_write_uint(&json, "after", state->is.answered);
	json_write_uint(&json, "until", state->is.until);
	if (state->token[0] != '\0')
		json_write_string(&json, "token", state->token);
	else if (machine->version >= FEATURE_MARKS)
		json_write_bool(&json, "marks", true);
	if (machine->version >= FEATURE_SETTLED_ENDS)
		json_write_uint(&json, "version", machine->version);
	if (state->is.retried != 0)
		json_write_uint(&json, "retried", state->is.retried);
	if (state->inbox_whole)
		json_begin_array(&json, "entries");
	const struct slice parts[] = {buffer_slice(&text), state->inbox_whole ? buffer_slice(&state->inbox) : SLICE(""),
	                              state->inbox_whole ? SLICE("]}}") : SLICE("}}")};
	struct text *input = text_join(parts, sizeof parts / sizeof *parts);
	buffer_finish(&text);
	return input;
}

static const struct definition *activation_duty(const struct code_state *state)
{
	return &state->owner->workflow->duties[state->is.losses >= SUSPECT_LOSSES ? DUTY_SUSPECT : DUTY_ACTIVATION];
}

struct call *activation_create(struct machine *machine, struct code_state *state)
{
	uint32_t ref = ACTIVATION_REF_FIRST | (uint32_t)state->is.activations;
	struct call *activation = state->activation = call_create(machine, state->owner, ref, INSTANCE_CALL_PROCESS);
	activation->process = activation_duty(state);
	activation->name = activation->process->name;
	activation->args = activation_input(machine, state);
	return activation;
}

int activation_offer(struct machine *machine, struct call *activation)
{
	code_dirty(machine, activation->owner->code);
	return call_ready(machine, activation);
}

static bool delays_cancellation(const struct call *call)
{
	return call->process->duty != DUTY_CALL && !run_is_interruptible(text_slice(call->args));
}

static bool has_begun(const struct call *run)
{
	return run->state == CALL_RUNNING || run->attempts != 0;
}

/* A run that waits for its limits has not begun, and might wait for long. Any other may be on its way to a worker. */
bool code_call_delays_cancel(const struct call *call)
{
	struct process_settings limits;
	return call->kind == INSTANCE_CALL_PROCESS && call->state <= CALL_RUNNING && delays_cancellation(call) &&
	       (has_begun(call) || !run_settings_limits(text_slice(call->args), &limits));
}

bool code_run_is_unwanted(const struct call *call)
{
	const struct code_state *state = call->owner->code;
	return state != NULL && state->is.cancel == CANCEL_PENDING && call->process->duty == DUTY_RUN &&
	       !call->cleanup && !has_begun(call) && call->ref >= state->maybe_begun_below;
}

static bool has_active_run(const struct running *running, bool only_begun)
{
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if ((!only_begun || has_begun(call)) && code_call_delays_cancel(call))
			return true;
	}
	return false;
}

static int raise_cancel_in_turn(struct machine *machine, struct code_state *state)
{
	int code = messages_deliver(machine, state, messages_seen(state));
	if (code != 0 || messages_precede_cancel(state))
		return code;
	effect_add(machine, EFFECT_PAUSE_CHANGED, state->owner->id); /* see code_call_awaits_answer */
	return journal_raise_cancel(machine, state);
}

/* With `others_held`, the leader holds back all runs that are not recorded as begun. */
static int continue_function(struct machine *machine, struct running *running, bool others_held)
{
	struct code_state *state = running->code;
	if (running->finished || state == NULL || state->activation != NULL)
		return 0;
	if (running->workflow->step != NULL)
		return task_continue(machine, running);
	if (state->is.cancel == CANCEL_PENDING) {
		if (has_active_run(running, true))
			return 0;
		if (!others_held && has_active_run(running, false)) {
			effect_add(machine, EFFECT_PAUSE_CHANGED, running->id); /* see node/calls/cancellation.c */
			return 0;
		}
		int code = raise_cancel_in_turn(machine, state);
		if (code != 0)
			return code;
	}
	if (state->is.latest == state->is.answered)
		return 0;
	state->is.activations++;
	state->is.until = state->is.latest;
	state->inbox_sent = state->inbox.size;
	return activation_offer(machine, activation_create(machine, state));
}

int code_continue(struct machine *machine, struct running *running)
{
	return continue_function(machine, running, false);
}

int code_begin_after(struct machine *machine, struct running *running, uint64_t activations)
{
	struct code_state *state = code_create(running);
	running->step = 1;
	state->is.activations = activations;
	state->is.first_ref = state->is.next_ref = 1;
	state->is.start_seq = FIRST_START_SEQ;
	state->is.start_ms = (uint64_t)machine->now;
	state->is.held = running->paused && machine->version >= FEATURE_MESSAGE_ORDER;
	int code = running->workflow->step == NULL ? journal_start(machine, state, text_slice(running->args), 0) : 0;
	return code != 0 ? code : code_continue(machine, running);
}

void code_unpaused(struct machine *machine, struct running *running)
{
	if (!running->code->is.held)
		return;
	running->code->is.held = false;
	code_dirty(machine, running->code);
}

static int end_cancelled(struct machine *machine, struct running *running)
{
	return running_finish(machine, running, "cancelled", "cancelled", NULL, text_create(SLICE("cancelled")));
}

int activation_close(struct machine *machine, struct code_state *state)
{
	struct call *activation = state->activation;
	state->activation = NULL;
	code_dirty(machine, state);
	return call_cancel(machine, activation);
}

bool code_is_unstarted(const struct running *running)
{
	return running->code == NULL || running->code->is.held;
}

int code_cancel(struct machine *machine, struct running *running, struct error *error)
{
	struct code_state *state = running->code;
	if (state->is.cancel != CANCEL_NONE)
		return 0;
	/* It has nothing to clean up, and its first activation would run a step before the cancellation is raised. */
	if (state->is.held || code_is_probed(running) || running->workflow->step != NULL)
		return code_catalog_error(machine, end_cancelled(machine, running), error);
	state->is.cancel = CANCEL_PENDING;
	code_dirty(machine, state);
	int code = running_mark_cancelling(machine, running, error);
	if (code != 0)
		return code;
	code = history(machine, running->id, "cancelling", 0, SLICE("{}"));
	if (machine->version >= FEATURE_MESSAGE_ORDER)
		state->is.cancel_seq = machine->history_seq;
	effect_add(machine, EFFECT_PAUSE_CHANGED, running->id); /* The cleanup of its parent has to wait. */
	code = code_catalog_error(machine, code != 0 ? code : code_continue(machine, running), error);
	return code != 0 ? code : code_drop_signal(machine, state, error);
}

int code_cancel_unseen(struct machine *machine, struct running *running)
{
	if (code_first_activation(running) == NULL)
		return continue_function(machine, running, true);
	/* The request to cancel it may have been refused, for example because its session had expired. */
	if (running->code->is.cancel == CANCEL_NONE)
		return activation_offer(machine, running->code->activation);
	return end_cancelled(machine, running);
}

/* A cancellation waits for the result of a running run. Repeating the attempt gives the function that result, so that it
 * knows what to clean up. */
int code_attempt_lost(struct machine *machine, struct call *run)
{
	if (machine->version < FEATURE_CLEANUP_WAITS || !delays_cancellation(run) ||
	    run->owner->code->is.cancel != CANCEL_PENDING)
		return 0;
	int code = catalog_timer_delete(machine->catalog, run->due_ms, run->owner->id, run->ref);
	return code != 0 ? code : call_ready(machine, run);
}

int code_fire(struct machine *machine, struct call *call, msec due)
{
	/* A clock correction may have moved the timer of an activation, whose own time is in the checkpoint. */
	if (ref_is_activation(call->ref))
		return call->state == CALL_BACKOFF ? activation_offer(machine, call) : 0;
	if (call->due_ms != due)
		return 0;
	int code = message_timer_fired(machine, call);
	return code != 0 ? code : code_continue(machine, call->owner);
}

/* --- what the dispatcher needs --- */

struct code_affinity code_affinity_of(const struct call *call)
{
	const struct code_state *state = call->owner->code;
	if (state == NULL || call->process->duty == DUTY_CALL)
		return (struct code_affinity){0};
	if (call->process->duty == DUTY_STARTED)
		return (struct code_affinity){call->worker, 0};
	return (struct code_affinity){state->is.worker,
	                              call == state->activation ? (uint32_t)state->is.failures : call->lost};
}

struct text *code_call_input(const struct call *call)
{
	if (ref_is_activation(call->ref))
		return hold_activation_input(call);
	if (call->process->duty != DUTY_RUN && call->process->duty != DUTY_STARTED)
		return text_hold(call->args);
	struct buffer text = BUFFER_EMPTY;
	buffer_append_string(&text, "{\"run\":{\"name\":");
	json_quote(&text, call->name);
	buffer_append_string(&text, "}}");
	struct text *input = text_create(buffer_slice(&text));
	buffer_finish(&text);
	return input;
}

const char *code_obstacle(const struct call *activation, struct buffer *message)
{
	static const char *const reasons[] = {"mismatch", "error", "stalled", "invalid", "lost"};
	const struct text *obstacle = activation->owner->code->obstacle;
	for (size_t i = 0; obstacle != NULL && i < sizeof reasons / sizeof reasons[0]; i++) {
		size_t size = strlen(reasons[i]);
		if (obstacle->size >= size + 2 && memcmp(obstacle->data, reasons[i], size) == 0) {
			buffer_append_string(message, obstacle->data + size + 2);
			return reasons[i];
		}
	}
	return NULL;
}

/* --- attempts that get nowhere --- */

bool code_call_is_unreadable(const struct call *call)
{
	return call->owner->code != NULL && call->owner->code->is.unreadable == call->ref;
}

void code_note_unreadable(struct machine *machine, const struct call *call, bool is_unreadable)
{
	struct code_state *state = call->owner->code;
	const struct call *known = machine_call(machine, call->owner->id, (uint32_t)state->is.unreadable);
	if (known != call && (!is_unreadable || (known != NULL && known->state < CALL_DONE)))
		return;
	state->is.unreadable = is_unreadable ? call->ref : 0;
	code_dirty(machine, state);
}

static msec doubled(msec first, uint64_t times, msec limit)
{
	return times < 20 && first << times < limit ? first << times : limit;
}

msec delay_after(uint64_t failures)
{
	return doubled(DELAY_FIRST_MS, failures, DELAY_MAX_MS);
}

/* An event is added only when the reason changes, so an instance that stays blocked does not grow. */
static int note_obstacle(struct machine *machine, struct code_state *state, struct slice reason, struct slice message)
{
	struct buffer *text = &machine->scratch;
	buffer_clear(text);
	buffer_format(text, "%.*s: %.*s", SLICE_ARGS(reason), SLICE_ARGS(message));
	if (state->is.losses >= CULPRIT_LOSSES)
		buffer_append_string(text, "; this has happened several times in a row, so the function may never "
		                           "yield, or may crash its worker");
	bool known = state->obstacle != NULL && state->obstacle->size > reason.size &&
	             memcmp(state->obstacle->data, reason.data, reason.size) == 0;
	text_release(state->obstacle);
	state->obstacle = text_create(buffer_slice(text));
	if (known)
		return 0;
	struct json_writer json = {.out = text};
	buffer_clear(text);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "reason", reason);
	json_write_slice(&json, "message", message);
	json_end_object(&json);
	return history(machine, state->owner->id, "blocked", 0, buffer_slice(text));
}

static int block(struct machine *machine, struct call *activation, uint64_t attempt, struct slice reason,
                 struct slice message)
{
	struct code_state *state = activation->owner->code;
	if (activation->state != CALL_READY || attempt <= activation->attempt)
		return 0;
	bool lost = slice_is(reason, "lost") || slice_is(reason, "stalled");
	state->is.losses = lost ? state->is.losses + 1 : 0;
	msec delay = state->is.losses >= CULPRIT_LOSSES
	                     ? doubled(DELAY_MAX_MS, state->is.losses - CULPRIT_LOSSES, CULPRIT_DELAY_MAX_MS)
	                     : delay_after(state->is.failures);
	state->is.failures++;
	code_dirty(machine, state);
	call_withdraw(machine, activation);
	activation->process = activation_duty(state);
	activation->attempt = attempt;
	activation->state = CALL_BACKOFF;
	call_note_trouble(machine, activation);
	call_changed(machine, activation);
	activation->due_ms = machine->now + delay;
	effect_add(machine, EFFECT_TIMERS_CHANGED, state->owner->id);
	int code = catalog_timer_insert(machine->catalog, activation->due_ms, state->owner->id, activation->ref);
	return code != 0 ? code : note_obstacle(machine, state, reason, message);
}

/* --- runs that ended within an answer --- */

/* Their outcomes are recorded after the answer's waits have got their messages, which arrived earlier. Otherwise a quick
 * run would win every race against a signal. */
static bool is_quick_run(const struct machine *machine, const struct code_command *command)
{
	return machine->version >= FEATURE_MESSAGE_ORDER && command->op == CODE_RUN &&
	       (command->value.data != NULL || command->failed);
}

static int record_quick_runs(struct machine *machine, struct code_state *state)
{
	struct error ignored; /* Only the catalog can fail here. */
	int code = 0;
	for (; state->unrecorded < state->applying && code == 0; state->unrecorded++) {
		const struct code_command *command = state->unrecorded;
		struct call *call = machine_call(machine, state->owner->id, command->ref);
		if (is_quick_run(machine, command) && call != NULL && call->state == CALL_READY)
			code = operation_begin(machine, call, command, &ignored);
	}
	return code;
}

/* --- commands other than operations --- */

/* A retry replays the function from before this answer, and keeps every outcome. */
static int fail_by_limit(struct machine *machine, struct running *running, const struct error *why)
{
	struct buffer *text = &machine->scratch;
	int code = record_quick_runs(machine, running->code);
	if (code != 0)
		return code;
	running->code->is.settled = machine->history_seq;
	running->code->is.compensated = false;
	buffer_clear(text);
	buffer_format(text, "limit: %s", why->text);
	return running_finish(machine, running, "failed", "failed", NULL, text_create(buffer_slice(text)));
}

static int publish(struct machine *machine, struct running *running, const struct code_command *command)
{
	struct json_writer json = {.out = &machine->scratch};
	struct error why;
	if (value_check_size(machine, "a published value", command->value, &why) != 0)
		return fail_by_limit(machine, running, &why);
	int is_new = catalog_publish(machine->catalog, running->id, command->name, command->value, machine->now);
	if (is_new < 0)
		return is_new;
	if (is_new && ++running->code->is.published > PUBLISHED_NAMES_MAX) {
		error_set(&why, ERR_LIMIT, "an instance can publish at most %d different names", PUBLISHED_NAMES_MAX);
		return fail_by_limit(machine, running, &why);
	}
	buffer_clear(json.out);
	json_begin_object(&json, NULL);
	json_write_slice(&json, "name", command->name);
	json_write_raw(&json, "value", command->value);
	json_end_object(&json);
	return history(machine, running->id, "published", 0, buffer_slice(json.out));
}

static int label(struct machine *machine, struct running *running, const struct code_command *command)
{
	struct error why;
	int code = label_from_function(machine, running->id, command->name, command->value, &why);
	return code != 0 || why.code == 0 ? code : fail_by_limit(machine, running, &why);
}

int code_fail(struct machine *machine, struct running *running, const struct code_command *command)
{
	struct buffer *text = &machine->scratch;
	running->code->is.settled = command->settled;
	running->code->is.compensated = command->compensated;
	running->rejected = command->error.rejected;
	buffer_clear(text);
	if (command->error.details.size + command->error.caused_by.size + command->failures.size +
	            command->handlers.size + command->unread.size + (size_t)command->caught !=
	    0) {
		struct json_writer json = {.out = text};
		json_begin_object(&json, NULL);
		code_error_write_details(command->error, &json);
		if (command->failures.size != 0)
			json_write_raw(&json, "failures", command->failures);
		if (command->handlers.size != 0)
			json_write_raw(&json, "handlers", command->handlers);
		if (command->unread.size != 0)
			json_write_raw(&json, "unread", command->unread);
		if (command->caught != 0)
			json_write_int(&json, "caught", command->caught);
		json_end_object(&json);
		running->code->exception = text_create(buffer_slice(text));
		buffer_clear(text);
	}
	code_error_print(command->error, text);
	running->code->is.type_size = command->error.type.size;
	running->code->is.summary_size = text->size;
	if (command->error.traceback.size != 0)
		buffer_append_char(text, '\n');
	buffer_append_slice(text, command->error.traceback);
	return running_finish(machine, running, "failed", "failed", NULL, text_create(slice_of(buffer_string(text))));
}

/* The new arguments are those of a call, so that they expire with the journal that they begin. */
static int restart(struct machine *machine, struct running *running, const struct code_command *command)
{
	struct code_state *state = running->code;
	struct error why;
	int code = 0;
	if (state->is.cancel != CANCEL_NONE)
		return end_cancelled(machine, running);
	if (value_check_size(machine, "the arguments of restart", command->value, &why) != 0)
		return fail_by_limit(machine, running, &why);
	if (state->is.is_beside)
		return code_end_round(machine, running, command->value);
	for (struct call *call = running->calls; call != NULL && code == 0; call = call->next) {
		if ((code = child_leave_detached(machine, call)) == 0 && call->state < CALL_DONE &&
		    call != state->activation)
			code = operation_cancel(machine, running, call->ref);
	}
	if (code == 0)
		code = requests_forget(machine, running);
	if (code == 0)
		code = chunks_end_journal(machine, running->id, state->is.first_ref);
	if (code == 0 && machine->version >= FEATURE_EVENT_LOG && !running->has_no_signals)
		code = catalog_cursors_restart(machine->catalog, running->id);
	struct call *call = operation_create(machine, running, (uint32_t)state->is.next_ref++, CODE_RESTART,
	                                     command->name);
	call->args = text_create(command->value);
	call->state = CALL_DONE;
	call->returned_ms = machine->now;
	if (code == 0)
		code = history(machine, running->id, "restarted", call->ref, SLICE("{}"));
	state->is.first_ref = state->is.next_ref;
	state->is.start_seq = machine->history_seq;
	state->is.start_ms = (uint64_t)machine->now;
	state->token[0] = '\0';
	if (code == 0)
		code = types_put(machine, running, VALUE_ARGS, call->ref, command->args_types);
	return code != 0 ? code : journal_start(machine, state, command->value, call->ref);
}

static int apply_other(struct machine *machine, struct running *running, const struct code_command *command)
{
	struct error why;
	int code;
	switch (command->op) {
	case CODE_CANCEL:
		if (command->ref == 0)
			return step_drop(machine, running, command->name);
		return command->dropped ? child_drop(machine, running, command->ref)
		                        : operation_cancel(machine, running, command->ref);
	case CODE_UNREAD:
		return wait_unread(machine, running, command);
	case CODE_REPLY:
		return request_reply(machine, running, command);
	case CODE_LABEL:
		return label(machine, running, command);
	case CODE_CLOSE:
		return chunks_close(machine, running->id, command->name, running->code->is.until);
	case CODE_PUBLISH:
		return publish(machine, running, command);
	case CODE_RETURN:
		if (value_check_size(machine, "the result", command->value, &why) != 0)
			return fail_by_limit(machine, running, &why);
		if ((code = types_put(machine, running, VALUE_RESULT, 0, command->types)) != 0)
			return code;
		return running_finish(machine, running, "completed", "result", text_create(command->value), NULL);
	case CODE_FAIL:
		return code_fail(machine, running, command);
	case CODE_RESTART:
		return restart(machine, running, command);
	default:
		assert(command->op == CODE_CANCELLED);
		return end_cancelled(machine, running);
	}
}

/* --- answers --- */

static int apply_operation(struct machine *machine, struct running *running, const struct code_command *command,
                           struct slice scope, struct error *error)
{
	struct code_numbers *numbers = &running->code->is;
	uint64_t count = numbers->next_ref - numbers->first_ref;
	struct call *call = NULL;
	struct error why;
	int code = 0;
	if (count >= JOURNAL_OPERATIONS_MAX || numbers->next_ref >= INT32_MAX - 1) {
		error_set(&why, ERR_LIMIT,
		          "the journal is full with %d operations; divide the work with restart or child workflows",
		          JOURNAL_OPERATIONS_MAX);
		return code_catalog_error(machine, fail_by_limit(machine, running, &why), error);
	}
	if (count == JOURNAL_OPERATIONS_WARNING)
		code = history_format(machine, running->id, "journal_warning", 0,
		                      "{\"message\":\"the journal has %d operations, and the instance fails at %d; "
		                      "use restart or child workflows\"}",
		                      JOURNAL_OPERATIONS_WARNING, JOURNAL_OPERATIONS_MAX);
	numbers->next_ref++;
	if (code == 0)
		code = operation_open(machine, running, command, &call);
	if (code != 0 || is_quick_run(machine, command))
		return code_catalog_error(machine, code, error);
	return operation_begin_in_scope(machine, call, command, scope, error);
}

static int apply_commands(struct machine *machine, struct running *running, const struct code_answer *answer,
                          struct slice scope, struct error *error)
{
	/* What a failing function cancels is left to the failure, so that a retry opens it again. */
	bool fails = answer->count > 0 && answer->commands[answer->count - 1].op == CODE_FAIL;
	struct code_state *state = running->code;
	int code = 0;
	state->unrecorded = state->applying = answer->commands;
	for (; state->applying < answer->commands + answer->count && code == 0 && !running->finished;
	     state->applying++) {
		const struct code_command *command = state->applying;
		if (command->op >= CODE_RETURN && (code = record_quick_runs(machine, state)) != 0)
			return code_catalog_error(machine, code, error);
		if (command->op <= CODE_CHANGED)
			code = apply_operation(machine, running, command, scope, error);
		else if (command->op != CODE_CANCEL || !fails)
			code = code_catalog_error(machine, apply_other(machine, running, command), error);
	}
	return code;
}

static void note_answer(struct code_state *state, const struct code_answer *answer, struct slice metadata)
{
	struct slice member;
	long long worker = 0;
	if (json_check(metadata, NULL) == 0 && json_kind(metadata) == JSON_OBJECT &&
	    json_member(metadata, SLICE("worker"), &member))
		json_integer(member, 0, INT64_MAX, &worker);
	state->is.worker = (uint64_t)worker;
	state->is.failures = state->is.losses = 0;
	text_release(state->obstacle);
	state->obstacle = NULL;
	memcpy(state->token, answer->token.data, answer->token.size);
	state->token[answer->token.size] = '\0';
	state->owner->step++;
}

static void advance(struct code_state *state, bool more)
{
	if (more) {
		/* A worker that saw the start again would begin a new function. If the inbox has nothing else, it is
		 * emptied, so that the outcomes of this answer need no read of the journal. */
		if (state->is.latest == state->is.start_seq)
			buffer_clear(&state->inbox);
		else if (state->is.answered < state->is.start_seq)
			state->inbox_whole = false;
		return;
	}
	state->is.answered = state->is.until;
	if (state->is.latest == state->is.answered) {
		buffer_finish(&state->inbox);
		state->inbox_whole = true;
	} else if (state->inbox_whole && state->inbox_sent != 0) {
		buffer_consume(&state->inbox, state->inbox_sent + 1); /* with the comma */
	}
}

/* The activation stays open meanwhile, so that no command causes another one. */
int code_apply_answer(struct machine *machine, struct code_state *state, const struct code_answer *answer,
                      struct slice metadata, struct error *error)
{
	struct running *running = state->owner;
	uint64_t answered = state->is.answered;
	instance_answered(machine, running, answer, metadata);
	note_answer(state, answer, metadata);
	advance(state, answer->more);
	/* A failure saves the earlier position, so that a retry treats these outcomes as new. */
	uint64_t advanced = state->is.answered;
	uint64_t seen = messages_seen(state);
	state->is.answered = answered;
	int code = apply_commands(machine, running, answer, scope_of_answer(machine, metadata), error);
	if (code != 0 || running->finished)
		return code;
	state->is.answered = advanced;
	if (state->is.cancel == CANCEL_RAISED && answered < state->is.cancel_seq)
		effect_add(machine, EFFECT_PAUSE_CHANGED, running->id); /* see code_call_awaits_answer */
	if (!answer->more && ((code = hold_note_answer(machine, state, error)) != 0 || running->finished))
		return code;
	if (!answer->more)
		code = messages_deliver(machine, state, seen);
	if (code == 0)
		code = record_quick_runs(machine, state);
	return code_catalog_error(machine, code != 0 ? code : activation_close(machine, state), error);
}

int code_take_answer(struct machine *machine, struct call *activation, const Log__Returned *returned,
                     struct error *error)
{
	struct code_state *state = activation->owner->code;
	struct arena arena = {0};
	struct code_answer answer;
	struct error why;
	int code;
	if (returned->failed) {
		bool lost = returned->cause == CAUSE_ERROR || returned->cause == CAUSE_TIMEOUT;
		code = block(machine, activation, returned->attempt, lost ? SLICE("lost") : SLICE("invalid"),
		             to_slice(returned->value));
	} else if (answer_read(&arena, machine->version, to_slice(returned->value), (uint32_t)state->is.next_ref,
	                       &answer, &why) != 0) {
		error_prefix(&why, "a worker's answer is invalid");
		code = block(machine, activation, returned->attempt, SLICE("invalid"), slice_of(why.text));
	} else if (answer.blocked.size != 0) {
		code = block(machine, activation, returned->attempt, answer.blocked, answer.message);
	} else {
		if (attempt_number(returned->attempt) > 1)
			state->maybe_begun_below = state->is.next_ref + answer.count;
		for (uint32_t i = 0; i < answer.count; i++)
			command_add_prefix(&arena, activation->owner, &answer.commands[i]);
		struct slice metadata = to_slice(returned->metadata);
		code = state->owner->step == 1
		               ? code_apply_first_answer(machine, state->owner, &answer, metadata, error)
		               : code_apply_answer(machine, state, &answer, metadata, error);
		arena_finish(&arena);
		return code;
	}
	arena_finish(&arena);
	return code != 0 ? code_catalog_error(machine, code, error) : code_drop_signal(machine, state, error);
}
