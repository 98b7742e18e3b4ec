#include "node/calls/internal.h"
#include "workflow/steps/demand.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/word_hash.h"
#include "catalog/tables/control.h"
#include "coordinator/state/instances/call_limits.h"
#include "coordinator/state/instances/requests.h"
#include "coordinator/state/instances/types.h"
#include "records/value_types.h"
#include "coordinator/state/jobs/jobs.h"
#include "coordinator/limit_value.h"

#include <assert.h>
#include <inttypes.h>

#define FILL_STRETCH_US 5000 /* then the next turn goes on */
#define ASSIGNED_AT_ONCE 1000 /* of one command too: a server has to be able to read it */
/* Of one command: an entry has a bounded number of elements, and no more of them once they have so many bytes. */
#define RESULTS_AT_ONCE 1000
#define RESULTS_BYTES (4u << 20)
#define METADATA_MAX 4096

/* The latest attempt of a call, from when it is handed out until the state machine has that. Meanwhile it may be lost, and entries that
 * stand before its own may make the call ready again: nobody else would know that its number is used. */
struct unrecorded {
	uint64_t key[2]; /* instance, reference */
	uint64_t attempt;
	UT_hash_handle hh;
};

static struct unrecorded *unrecorded_find(const struct node *node, uint64_t instance, uint32_t ref)
{
	struct unrecorded *unrecorded;
	uint64_t key[2] = {instance, ref};
	WORD_HASH_FIND(node->calls->unrecorded, &key, unrecorded);
	return unrecorded;
}

static void unrecorded_add(struct node *node, struct call_id call)
{
	struct unrecorded *unrecorded = unrecorded_find(node, call.instance, call.ref);
	if (unrecorded == NULL) {
		unrecorded = mem_zero(sizeof *unrecorded);
		unrecorded->key[0] = call.instance;
		unrecorded->key[1] = call.ref;
		WORD_HASH_ADD(node->calls->unrecorded, key, unrecorded);
	}
	if (call.attempt > unrecorded->attempt)
		unrecorded->attempt = call.attempt;
}

static void unrecorded_remove(struct node *node, struct unrecorded *unrecorded)
{
	HASH_DELETE(hh, node->calls->unrecorded, unrecorded);
	mem_free(unrecorded);
}

void node_calls_finish(struct node *node)
{
	struct calls *calls = node->calls;
	struct report *report;
	struct report *next_report;
	HASH_ITER(hh, calls->reports, report, next_report) {
		HASH_DELETE(hh, calls->reports, report);
		mem_free(report);
	}
	while (calls->unrecorded != NULL)
		unrecorded_remove(node, calls->unrecorded);
	lookups_clear(node);
	calls->admissions.count = 0;
	calls->assigned_count = 0;
}

void node_calls_lead(struct node *node)
{
	node->calls->scanning = true;
	node->calls->scan_after = 0;
	sites_lead(node);
	backlog_lead(node);
	stops_lead(node);
}

void node_calls_unlead(struct node *node)
{
	sites_unlead(node);
	sequencer_clear(node->calls->sequencer);
	node->calls->task_results = 0;
	node->calls->request_expected_until = 0;
	node_calls_finish(node);
	node->calls->scanning = false;
}

/* --- handing out --------------------------------------------------------------------------------------------------- */

const struct call *node_calls_look(struct node *node, uint64_t instance, uint32_t ref)
{
	struct error error = {0};
	struct running *running;
	const struct call *call = machine_call(node->machine, instance, ref);
	if (call == NULL && machine_find(node->machine, instance) == NULL) {
		if (machine_load(node->machine, instance, &running, &error) != 0) {
			node_fail(node, &error);
			return NULL;
		}
		call = machine_call(node->machine, instance, ref);
	}
	return call != NULL && call->state < CALL_DONE && call->kind == INSTANCE_CALL_PROCESS ? call : NULL;
}

const struct call *node_calls_open(struct node *node, uint64_t instance, uint32_t ref)
{
	const struct call *call = node_calls_look(node, instance, ref);
	return call != NULL && call->process->settings.job == NULL ? call : NULL;
}

/* Of a workflow that has failed nothing begins any more. The attempt is one that was not started in time. */
static void give_up(struct node *node, struct call_id call)
{
	node_calls_fail(node, call, CAUSE_TIMEOUT, true, "it was lost where it ran, and does not begin again: its workflow has failed");
}

static void offer_attempt(struct node *node, const struct call *call, struct call_id id, enum offer_cause cause, void *ticket)
{
	bool is_scheduled = process_is_scheduled(&call->process->settings);
	if (is_scheduled && ticket == NULL && admissions_adopt(node, call))
		return;
	machine_set_offered(node->machine, call, true);
	if (call_is_unwanted(call)) {
		assert(ticket == NULL);
		if (cause == OFFER_READY || is_scheduled || !orphan_await_unrecorded(node, call))
			give_up(node, id);
		return;
	}
	if (call->process->settings.pool_count > 0)
		sites_need_pool(node, call->process);
	rates_load(node, call);
	struct code_affinity affinity = code_affinity_of(call);
	struct build_route route = builds_route(node, call);
	bool paused = lookups_hold(node, call) || route.held || call_is_paused(node->machine, call) || stops_hold(node, call);
	const struct ready_options needs = calls_site_needs(node, call);
	struct ready_options options = {needs.before, call->owner->priority, paused, cause == OFFER_REFUSED,
	                                affinity.worker,          affinity.turn,         route.build, cause == OFFER_READY,
	                                call_is_of_notice(call),  crashes_company(call), ticket,      deferred_earlier_wait(node, call),
	                                needs.input_bytes,        needs.filled_disk};
	options.group = is_scheduled ? admissions_group(call) : options.group;
	msec since = ticket != NULL ? deferred_since(node, call->process, call->entry.ready_ms) : node->host->clock.now(node->context);
	dispatch_ready(node->calls->dispatch, since, id, call->process, options);
}

void node_calls_offer_after(struct node *node, const struct call *call, uint64_t last, enum offer_cause cause)
{
	offer_attempt(node, call, (struct call_id){call->owner->id, call->ref, attempt_after(last, raft_term(node->raft))}, cause, NULL);
}

void node_calls_offer_ready(struct node *node, const struct call *call, void *ticket)
{
	struct call_id id = {call->owner->id, call->ref, attempt_after(node_calls_last_attempt(node, call), raft_term(node->raft))};
	offer_attempt(node, call, id, call_became_ready_in_term(node, call) ? OFFER_READY : OFFER_AGAIN, ticket);
	if (code_run_is_unwanted(call))
		node_calls_review(node, call);
}

uint64_t node_calls_last_attempt(const struct node *node, const struct call *call)
{
	const struct unrecorded *latest = unrecorded_find(node, call->owner->id, call->ref);
	return latest != NULL && latest->attempt > call->attempt ? latest->attempt : call->attempt;
}

void node_calls_offer(struct node *node, const struct call *call, bool refused)
{
	node_calls_offer_after(node, call, node_calls_last_attempt(node, call), refused ? OFFER_REFUSED : OFFER_AGAIN);
}

void node_calls_review(struct node *node, const struct call *call)
{
	struct dispatch *dispatch = node->calls->dispatch;
	struct call_id id = {call->owner->id, call->ref, 0};
	if (!dispatch_knows(dispatch, id.instance, id.ref, &id.attempt) || dispatch_where(dispatch, id) != NULL)
		return;
	struct build_route route = builds_route(node, call);
	if (!process_is_scheduled(&call->process->settings))
		dispatch_regroup(dispatch, id.instance, id.ref, route.build);
	dispatch_pause(dispatch, node->host->clock.now(node->context), id.instance, id.ref,
	               lookups_hold(node, call) || route.held || call_is_paused(node->machine, call) || stops_hold(node, call));
	if (stops_hold(node, call))
		backlog_exempt(node, call);
}

void node_calls_pause_changed(struct node *node, uint64_t instance)
{
	const struct running *running = machine_find(node->machine, instance);
	if (running != NULL && running->phase == PHASE_CANCELLING &&
	    (node_calls_withdraw_unseen(node, instance) || node_calls_only_unseen_runs(node, running)))
		node_calls_cancel_unseen(node, instance);
	for (const struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next)
		node_calls_review(node, call);
}

void node_calls_ready(struct node *node, uint64_t instance, uint32_t ref)
{
	const struct call *call = machine_call(node->machine, instance, ref);
	if (call == NULL || call->state != CALL_READY)
		return;
	if (call->process->settings.job != NULL) {
		lookups_offer_job(node, call);
		return;
	}
	machine_set_offered(node->machine, call, false);
	backlog_admit(node, call);
}

void node_calls_failing(struct node *node, uint64_t instance)
{
	struct calls *calls = node->calls;
	const struct running *running = machine_find(node->machine, instance);
	for (const struct call *call = running != NULL ? running->calls : NULL; call != NULL; call = call->next) {
		const struct job *job = machine_job_of(node->machine, call);
		struct call_id id = {instance, call->ref, 0};
		if (!call_is_unwanted(call))
			continue;
		if (call->state <= CALL_RUNNING && dispatch_knows(calls->dispatch, instance, call->ref, &id.attempt) &&
		    dispatch_where(calls->dispatch, id) == NULL) {
			bool is_new = dispatch_is_new(calls->dispatch, instance, call->ref);
			dispatch_withdraw(calls->dispatch, instance, call->ref);
			if (is_new || process_is_scheduled(&call->process->settings) || !orphan_await_unrecorded(node, call))
				give_up(node, id);
			continue;
		}
		if (call->state != CALL_RUNNING || job == NULL || job->state == JOB_STOPPING ||
		    (job_is_step(job) ? job->live > 0 : call->started_ms != 0))
			continue;
		Log__Entry command = ENTRY_STOP_JOB();
		command.stop_job->job = job->id;
		node_propose(node, &command, true);
	}
}

void node_calls_note(struct node *node, struct site *site, struct call_id call, bool after_refusal)
{
	struct calls *calls = node->calls;
	unrecorded_add(node, call);
	if (ref_is_activation(call.ref))
		return; /* It has no row. */
	mem_grow(site->assigned, site->assigned_capacity, site->assigned_count + 1);
	if (calls->assigned_count == 0)
		calls->assigned_since = node->host->clock.now(node->context);
	site->assigned[site->assigned_count++] = LOG_ASSIGNMENT(.instance = call.instance, .ref = call.ref,
	                                                        .attempt = call.attempt,
	                                                        .after_refusal = after_refusal);
	calls->assigned_count++;
}

/* The state machine hears of an activation's attempt only through its result. */
static void activation_closed(struct node *node, struct call_id call)
{
	struct unrecorded *latest = ref_is_activation(call.ref) ? unrecorded_find(node, call.instance, call.ref) : NULL;
	if (latest != NULL && machine_call(node->machine, call.instance, call.ref) == NULL)
		unrecorded_remove(node, latest);
}

void node_calls_recorded(struct node *node, const Log__Entry *command)
{
	for (size_t i = 0; i < command->assigned->n_calls && node->calls->unrecorded != NULL; i++) {
		const Log__Assignment *assigned = command->assigned->calls[i];
		struct unrecorded *latest = unrecorded_find(node, assigned->instance, assigned->ref);
		if (latest != NULL && latest->attempt == assigned->attempt)
			unrecorded_remove(node, latest);
	}
}

/* A step of a function or a task always gets this member, which tells it that its result may have types too. */
static struct slice args_types_of(struct node *node, const struct call *call, struct buffer *types)
{
	if (call->process->duty != DUTY_CALL || !call->owner->workflow->declared)
		return SLICE("");
	types_read(node->machine, call->owner, VALUE_ARGS, call->ref, types); /* A failure recurs in the next write. */
	return types->size != 0 ? buffer_slice(types) : SLICE("null");
}

static void hand_out(struct node *node, const struct assignment *assignment)
{
	const struct call *call = machine_call(node->machine, assignment->call.instance, assignment->call.ref);
	const struct spot *spot = dispatch_place_context(assignment->place);
	const struct definition *process = assignment->process;
	bool is_trial = ref_is_trial(assignment->call.ref);
	assert(is_trial || (call != NULL && call->state < CALL_DONE));
	if (!is_trial)
		node_calls_note(node, spot->site, assignment->call, assignment->after_refusal);
	struct step_demand demand = {.timeout = process->settings.timeout};
	if (process->settings.timeout_expression != NULL) /* The node reports an error. */
		step_demand_of(process, text_slice(call->args), attempt_number(assignment->call.attempt), &demand, NULL);
	struct call_order order = {
		.call = assignment->call,
		.term = raft_term(node->raft),
		.place = spot->place,
		.process = process->name,
		.version = process->version,
		.timeout_ms = (uint64_t)demand.timeout,
		.heartbeat_ms = (uint64_t)process->settings.heartbeat,
		.definition = process,
		.args = is_trial                                             ? trial_input(node, assignment->call)
	                : assignment->queue_runs || code_call_is_probe(call) ? activation_input_queuing_runs(call)
	                                                                     : code_call_input(call),
		.words = is_trial ? WORDS_NORMAL : running_word_form(call->owner),
		.traceparent = is_trial ? SLICE("") : running_traceparent(node->machine, call->owner),
		.started_ms = is_trial ? 0 : call->owner->started_ms,
		.urgent = !is_trial && call_is_of_notice(call),
		.keep_failed = process->settings.exec_count != 0 && !is_trial &&
	                       running_keeps_failed(node->machine, call->owner),
	};
	struct buffer types = BUFFER_EMPTY;
	if (!is_trial && !ref_is_activation(call->ref) && spot->place != 0) {
		order.args_types = args_types_of(node, call, &types);
		order.attempts_left = (uint64_t)call_retries_left(call) + 1;
		order.crashes = call->crashes;
		order.no_function = !definition_is_function(call->owner->workflow);
	}
	struct buffer secrets = BUFFER_EMPTY;
	if (process->settings.secrets.count > 0) {
		secrets_bundle(node, process->settings.secrets, &secrets);
		order.secrets = buffer_slice(&secrets);
		if (!is_trial)
			reuse_note_dispatch(node->machine, call, assignment->call.attempt);
	}
	if (spot->site->own)
		runner_order(node, &order);
	else
		frames_send_order(node, spot->site->member, &order);
	if (!is_trial && !ref_is_activation(call->ref))
		result_room_note(node, text_slice(order.args).size);
	text_release(order.args);
	buffer_finish(&secrets);
	buffer_finish(&types);
}

static bool may_dispatch(const struct node *node)
{
	return node->ready && node->calls->sites.settled && node->calls->assigned_count < ASSIGNED_AT_ONCE &&
	       !node->failed && !machine_settings(node->machine)->paused && result_room_allows_step(node);
}

void node_calls_pump(struct node *node)
{
	struct calls *calls = node->calls;
	struct assignment assignment;
	builds_turn(node);
	dispatch_set_recovering(calls->dispatch, calls->scanning);
	long long until = node->host->clock.now_us(node->context) + FILL_STRETCH_US;
	backlog_begin_turn(node);
	backlog_fill(node, until);
	lookups_run(node, until);
	while (may_dispatch(node) && dispatch_next(calls->dispatch, node->host->clock.now(node->context), &assignment)) {
		if (assignment.place == calls->admissions.place)
			admissions_add(node, assignment.call);
		else if (!site_is_refused(node, &assignment))
			hand_out(node, &assignment);
		backlog_fill(node, until);
		lookups_run(node, until);
	}
	admissions_propose(node);
	machine_trim(node->machine);
}

msec node_calls_next_start(const struct node *node)
{
	if (build_checks_are_due(node) || adoptions_are_due(node) || (node->ready && node->calls->builds.reroute) ||
	    lookups_are_due(node) || (node->ready && node->calls->admissions.count > 0))
		return 0;
	return may_dispatch(node) ? dispatch_next_start(node->calls->dispatch) : MSEC_NEVER;
}

void node_calls_propose_assigned(struct node *node)
{
	struct calls *calls = node->calls;
	struct site *site;
	if (calls->assigned_count == 0)
		return;
	TAILQ_FOREACH(site, &calls->sites.all, link) {
		for (size_t i = 0; i < site->assigned_count; i += ASSIGNED_AT_ONCE) {
			Log__Assignment *some[ASSIGNED_AT_ONCE];
			size_t count = 0;
			for (; count < ASSIGNED_AT_ONCE && i + count < site->assigned_count; count++)
				some[count] = &site->assigned[i + count];
			Log__Entry command = ENTRY_ASSIGNED(.node = bytes_of(site->name), .calls = some,
			                                    .n_calls = count);
			node_propose(node, &command, false);
		}
		site->assigned_count = 0;
	}
	calls->assigned_count = 0;
}

/* --- what comes back ----------------------------------------------------------------------------------------------- */

void node_calls_fail(struct node *node, struct call_id call, enum failure_cause cause, bool final, const char *format, ...)
{
	struct error text;
	va_list args;
	va_start(args, format);
	error_setv(&text, ERR_INVALID, format, args);
	va_end(args);
	struct returned returned = {
		.ref = call.ref,
		.attempt = call.attempt,
		.outcome = OUTCOME_FAILED,
		.retryable = !final,
		.cause = (uint8_t)cause,
		.value = text_create(slice_of(text.text)),
	};
	sequencer_add(node->calls->sequencer, call.instance, &returned);
}

/* Why metadata cannot be taken; NULL: it can. */
static const char *metadata_fault(struct slice metadata)
{
	if (json_check(metadata, NULL) != 0 || json_kind(json_trim(metadata)) != JSON_OBJECT)
		return "its metadata is not a JSON object";
	size_t types = value_types_in(metadata).size;
	if (types > VALUE_TYPES_MAX)
		return "the types of its result are larger than 2 MiB";
	return metadata.size - types > METADATA_MAX ? "its metadata is larger than 4096 bytes" : NULL;
}

static void take_output(struct node *node, const struct call *call, const struct call_result *result)
{
	struct call_id id = result->call;
	struct slice value = text_slice(result->value);
	struct error error = {0};
	result_room_note(node, value.size);
	if (ref_is_activation(id.ref)) {
		activation_add_answer(node, call, id, result->value, result->metadata);
		return;
	}
	const char *fault = result->metadata != NULL ? metadata_fault(text_slice(result->metadata)) : NULL;
	int code = node_calls_accept(node, call, value, &error);
	struct returned returned = {.ref = id.ref, .attempt = id.attempt, .outcome = OUTCOME_RETURNED, .usage = result->usage};
	if (code != 0 || fault != NULL) {
		returned.outcome = OUTCOME_FAILED;
		returned.cause = code == ERR_LIMIT ? CAUSE_LIMIT : CAUSE_TYPE;
		/* A run is not retried, as when its result arrives in an activation's answer. */
		returned.retryable = code != ERR_LIMIT || call->process->duty == DUTY_CALL;
		returned.value = text_create(slice_of(code != ERR_LIMIT && fault != NULL ? fault : error.text));
		sequencer_add(node->calls->sequencer, id.instance, &returned);
		return;
	}
	struct slice accepted = buffer_slice(&node->scratch);
	returned.value = slice_equal(accepted, value) ? text_hold(result->value) : text_create(accepted);
	returned.metadata = text_hold(result->metadata);
	files_add_result(node, call, &returned);
}

/* A message of a failure: plain UTF-8 of a bounded size. */
static struct text *message_text(struct slice message)
{
	struct buffer quoted = BUFFER_EMPTY;
	struct buffer plain = BUFFER_EMPTY;
	struct slice cut = {message.data, message.size < METADATA_MAX ? message.size : METADATA_MAX};
	json_quote(&quoted, cut);
	json_unquote(&plain, buffer_slice(&quoted));
	struct text *text = text_create(buffer_slice(&plain));
	buffer_finish(&quoted);
	buffer_finish(&plain);
	return text;
}

uint32_t node_calls_unrecorded_results(const struct node *node)
{
	return HASH_COUNT(node->calls->reports);
}

static struct report *report_find(const struct node *node, struct call_id call)
{
	struct report *report;
	struct call_id key = call_key(call);
	HASH_FIND(hh, node->calls->reports, &key, sizeof key, report);
	return report;
}

/* Its node may forget what it has of the call. */
static void give_back(struct node *node, uint64_t member, struct call_id call)
{
	if (member == node->id)
		runner_close(node, call);
	else
		frames_send_taken(node, member, call);
}

/* Notes who is to be told when the result is committed. false: it is known already. */
static bool report_add(struct node *node, uint64_t member, struct call_id call)
{
	struct report *report = report_find(node, call);
	if (report != NULL) {
		report->member = member;
		return false;
	}
	report = mem_zero(sizeof *report);
	report->call = call_key(call);
	report->member = member;
	HASH_ADD(hh, node->calls->reports, call, sizeof report->call, report);
	return true;
}

/* A failure counts from where the attempt is: its worker may have taken it elsewhere. */
static bool comes_from_elsewhere(const struct node *node, uint64_t member, struct call_id call)
{
	const struct place *place = dispatch_where(node->calls->dispatch, call);
	return place != NULL && ((const struct spot *)dispatch_place_context(place))->site->member != member;
}

/* A pool with an adaptive queue reports its credit with each result. It returns the calls that it could not start soon. */
static void take_pool_credit(struct node *node, uint64_t member, const struct call_result *result)
{
	struct dispatch *dispatch = node->calls->dispatch;
	struct place *place = dispatch_where(dispatch, result->call);
	const struct spot *spot = place != NULL ? dispatch_place_context(place) : NULL;
	if (spot == NULL || spot->site->member != member || spot->place != 0 || place == spot->site->exec)
		return;
	if (spot->site->reported && spot->site->pool_calls != 0)
		dispatch_place_credit(dispatch, place, result->pool_calls);
	if (!result->refused)
		return;
	dispatch_close(dispatch, result->call);
	const struct call *call = node_calls_open(node, result->call.instance, result->call.ref);
	if (call != NULL && (call->state == CALL_READY || call->state == CALL_RUNNING))
		offer_attempt(node, call, result->call, OFFER_REFUSED, NULL);
}

void node_calls_result(struct node *node, uint64_t member, const struct call_result *result)
{
	struct calls *calls = node->calls;
	struct call_id id = result->call;
	if (!calls->sites.leading)
		return; /* it is told again to who leads */
	sites_take_run(node, member, id);
	if (result->pool_calls != 0)
		take_pool_credit(node, member, result);
	if (result->refused) {
		if (result->pool_calls == 0)
			sites_refused(node, id);
		return;
	}
	if (ref_is_trial(id.ref)) {
		if (result->failed)
			trial_lost(node, id, true);
		else
			trial_answered(node, id, text_slice(result->value));
		give_back(node, member, id);
		return;
	}
	const struct call *call = node_calls_open(node, id.instance, id.ref);
	if (node->failed)
		return;
	if (call == NULL || (result->failed && comes_from_elsewhere(node, member, id)) ||
	    (result->lost && builds_repeat_if_stopped(node, call, id))) {
		node->counts.results_ignored++;
		if (call == NULL)
			dispatch_close(calls->dispatch, id);
		activation_closed(node, id);
		give_back(node, member, id);
		return;
	}
	if (member != node->id && !report_add(node, member, id))
		return;
	sites_note_result(node, member, call->process, result);
	if (!result->failed) {
		take_output(node, call, result);
		return;
	}
	struct returned returned = {
		.ref = id.ref,
		.attempt = id.attempt,
		.outcome = OUTCOME_FAILED,
		.retryable = !result->final,
		.cause = result->timed_out ? CAUSE_TIMEOUT : CAUSE_ERROR,
		.value = message_text(text_slice(result->value)),
		.metadata = result->lost && !result->left ? crashes_metadata(call)
	                                                  : exception_metadata(call, result->metadata),
		.usage = result->usage,
	};
	files_add_result(node, call, &returned);
}

void node_calls_heartbeat(struct node *node, struct call_id call)
{
	dispatch_heartbeat(node->calls->dispatch, node->host->clock.now(node->context), call);
}

static void propose_results(struct node *node, uint64_t instance, const struct returned *returned, uint32_t count)
{
	Log__Returned *rows = arena_alloc(&node->arena, count * sizeof *rows);
	for (uint32_t i = 0; i < count; i++) {
		rows[i] = LOG_RETURNED(.ref = returned[i].ref, .attempt = returned[i].attempt,
		                       .failed = returned[i].outcome == OUTCOME_FAILED, .final = !returned[i].retryable,
		                       .cause = (enum failure_cause)returned[i].cause,
		                       .value = to_bytes(text_slice(returned[i].value)),
		                       .metadata = to_bytes(returned[i].metadata != NULL
		                                                    ? text_slice(returned[i].metadata)
		                                                    : SLICE("")),
		                       .cpu_ms = returned[i].usage.cpu_ms, .peak_memory = returned[i].usage.peak_memory,
		                       .reused_instance = returned[i].reused_instance,
		                       .reused_ref = returned[i].reused_ref, .secrets_hash = returned[i].secrets_hash);
	}
	Log__Entry command = ENTRY_RESULTS();
	command.results->instance = instance;
	command.results->returned = LOG_LIST(&node->arena, rows, count);
	command.results->n_returned = count;
	node_propose(node, &command, true);
	arena_reset(&node->arena);
}

/* How many of these results one command takes. */
static uint32_t command_share(const struct returned *returned, uint32_t count)
{
	size_t bytes = 0;
	uint32_t share = 0;
	for (; share < count && share < RESULTS_AT_ONCE && bytes < RESULTS_BYTES; share++)
		bytes += returned[share].value->size;
	return share;
}

/* Results of an instance that is finished meanwhile are proposed like all others: applying them tells their workers so. */
void node_calls_propose_results(struct node *node)
{
	uint64_t instance;
	struct returned *returned;
	uint32_t count;
	while (backpressure_admits_results(node) && sequencer_next(node->calls->sequencer, &instance, &returned, &count)) {
		while (count > 0) {
			uint32_t share = command_share(returned, count);
			propose_results(node, instance, returned, share);
			returned += share;
			count -= share;
		}
	}
}

void node_calls_closed(struct node *node, struct call_id call)
{
	struct calls *calls = node->calls;
	struct report *report = calls->reports != NULL ? report_find(node, call) : NULL;
	activation_closed(node, call);
	lookups_call_closed(node, call.instance);
	dispatch_close(calls->dispatch, call);
	sites_forget(node, call);
	if (report != NULL) {
		frames_send_taken(node, report->member, call);
		HASH_DELETE(hh, calls->reports, report);
		mem_free(report);
	}
	runner_close(node, call);
}

void node_calls_stop_at(struct node *node, const struct site *site, struct call_id call)
{
	if (site->own)
		runner_abandon(node, call);
	else
		frames_send_abandon(node, site->member, call, CLUSTERD__WIRE__ABANDON__STAGE__STOP);
}

void node_calls_abandoned(struct node *node, struct call_id call)
{
	const struct place *place = dispatch_close(node->calls->dispatch, call);
	struct site *site = place != NULL ? ((const struct spot *)dispatch_place_context(place))->site : orphan_site(node, call);
	if (site != NULL)
		stops_request(node, site, call);
	activation_closed(node, call);
	sites_forget(node, call);
	runner_abandon(node, call);
}
