#include "node/calls/internal.h"

#include "base/memory.h"
#include "wire/crypto/link.h"
#include "wire/crypto/user_secret.h"
#include "base/word_hash.h"

#include <assert.h>
#include <inttypes.h>

#define REPORT_ELEMENTS 2000 /* of one report, so that it fits into a frame */

struct run *run_find(const struct runner *runner, struct call_id call)
{
	struct run *run;
	struct call_id key = call_key(call);
	WORD_HASH_FIND(runner->runs, &key, run);
	return run;
}

struct run *run_create(struct runner *runner, struct call_id call, struct worker *worker)
{
	struct run *run = mem_zero(sizeof *run);
	run->call = call_key(call);
	run->state = RUN_RUNS;
	run->worker = worker;
	WORD_HASH_ADD(runner->runs, call, run);
	if (worker != NULL) {
		TAILQ_INSERT_TAIL(&worker->runs, run, link);
		worker->running++;
	}
	return run;
}

static size_t kept_bytes(const struct run *run)
{
	return (run->value != NULL ? run->value->size : 0) + (run->metadata != NULL ? run->metadata->size : 0);
}

void run_forget(struct runner *runner, struct run *run)
{
	runner->kept_bytes -= kept_bytes(run);
	if (run->told)
		runner->told_bytes -= kept_bytes(run);
	else if (run->state == RUN_DONE)
		TAILQ_REMOVE(&runner->untold, run, untold_link);
	HASH_DELETE(hh, runner->runs, run);
	if (run->worker != NULL && run->state == RUN_RUNS)
		run->worker->running--;
	if (run->worker != NULL)
		TAILQ_REMOVE(&run->worker->runs, run, link);
	else if (run->state == RUN_WAITS)
		TAILQ_REMOVE(&runner->waiting, run, link);
	text_release(run->value);
	text_release(run->metadata);
	text_release(run->args);
	text_release(run->secrets);
	text_release(run->traceparent);
	mem_free(run->process);
	mem_free(run);
}

void runner_init(struct node *node, uint32_t exec_slots, uint32_t pool_calls)
{
	struct runner *runner = &node->calls->runner;
	TAILQ_INIT(&runner->waiting);
	TAILQ_INIT(&runner->untold);
	runner->exec_slots = exec_slots;
	runner->pool_calls = pool_calls;
	runner->next_place = 1;
}

void runner_finish(struct node *node)
{
	struct runner *runner = &node->calls->runner;
	struct run *run;
	struct run *next;
	HASH_ITER(hh, runner->runs, run, next)
		run_forget(runner, run);
	runner_release_stops(node);
	workers_release(runner);
	mem_free(runner->gone);
}

/* --- what the leader is told ---------------------------------------------------------------------------------------- */

/* The call may be forgotten when this returns. */
static void tell_result(struct node *node, const struct call_result *result)
{
	const struct runner *runner = &node->calls->runner;
	if (runner->leader == node->id)
		node_calls_result(node, node->id, result);
	else if (runner->leader != 0)
		frames_send_result(node, runner->leader, result);
}

static void tell_run(struct node *node, struct run *run)
{
	struct runner *runner = &node->calls->runner;
	TAILQ_REMOVE(&runner->untold, run, untold_link);
	run->told = true;
	runner->told_bytes += kept_bytes(run);
	/* If this node leads, it may forget the run before it has read the result. */
	struct text *value = text_hold(run->value);
	struct text *metadata = text_hold(run->metadata);
	tell_result(node, &(struct call_result){
		.call = run->call,
		.failed = run->failed,
		.final = run->final,
		.timed_out = run->timed_out,
		.lost = run->lost,
		.left = run->left,
		.pool_calls = run->pool_calls,
		.value = value,
		.metadata = metadata,
		.usage = run->usage,
	});
	text_release(value);
	text_release(metadata);
}

/* So many at once as can be on their way. */
static void tell_results(struct node *node)
{
	struct runner *runner = &node->calls->runner;
	struct run *run;
	while (runner->leader != 0 && (run = TAILQ_FIRST(&runner->untold)) != NULL) {
		bool room = runner->told_bytes == 0 || runner->told_bytes + kept_bytes(run) <= RESULTS_TOLD_MAX;
		if (!room && runner->leader != node->id)
			break;
		tell_run(node, run);
	}
}

void run_done(struct node *node, struct run *run, bool failed, bool final, struct slice value, struct slice metadata)
{
	assert(run->state != RUN_DONE);
	if (run->worker != NULL)
		run->worker->running--;
	run->state = RUN_DONE;
	run->failed = failed;
	run->final = final;
	run->value = text_create(value);
	run->metadata = metadata.size != 0 ? text_create(metadata) : NULL;
	node->calls->runner.kept_bytes += kept_bytes(run);
	TAILQ_INSERT_TAIL(&node->calls->runner.untold, run, untold_link);
	tell_results(node);
}

static void refuse(struct node *node, struct call_id call)
{
	tell_result(node, &(struct call_result){.call = call, .failed = true, .refused = true});
}

static void tell_report(struct node *node, struct node_report *report)
{
	const struct runner *runner = &node->calls->runner;
	bool begins = !runner->catching_up && !runner->draining && node->refusal == NULL;
	struct buffer tags = BUFFER_EMPTY;
	isolation_level_print_own_tags(node, &tags);
	report->term = runner->term;
	report->survey = runner->survey;
	report->name = slice_of(node->name);
	report->tags = buffer_slice(&tags);
	report->machine_version = MACHINE_VERSION;
	report->keys = secrets_own_keys(node);
	report->exec_slots = begins ? runner->exec_slots : 0;
	report->pool_calls = begins ? runner->pool_calls : 0;
	report->input_room = runner->input_room;
	if (runner->leader == node->id)
		sites_report(node, node->id, report);
	else
		frames_send_report(node, runner->leader, report);
	buffer_finish(&tags);
}

/* Puts together what is to be told, in parts of a bounded size. */
struct report_parts {
	struct node *node;
	struct node_report report;
	struct place_report *places;
	struct run_report *runs;
	size_t place_capacity;
	size_t run_capacity;
	size_t elements;
};

static void part_send(struct report_parts *parts, bool more)
{
	parts->report.more = more;
	parts->report.places = parts->places;
	parts->report.runs = parts->runs;
	tell_report(parts->node, &parts->report);
	parts->report.place_count = parts->report.run_count = parts->elements = 0;
}

static void part_room(struct report_parts *parts, size_t elements)
{
	if (parts->elements != 0 && parts->elements + elements > REPORT_ELEMENTS)
		part_send(parts, true);
	parts->elements += elements;
}

static void part_add_place(struct report_parts *parts, struct place_report place)
{
	part_room(parts, 1 + place.offer_count);
	mem_grow(parts->places, parts->place_capacity, parts->report.place_count + 1);
	parts->places[parts->report.place_count++] = place;
}

static void part_add_run(struct report_parts *parts, struct run *run)
{
	part_room(parts, 1);
	mem_grow(parts->runs, parts->run_capacity, parts->report.run_count + 1);
	parts->runs[parts->report.run_count++] =
		(struct run_report){run->call, run->worker != NULL ? run->worker->place : 0};
	run->news = false;
}

static void part_add_worker(struct report_parts *parts, struct worker *worker)
{
	bool takes = worker->connection != 0 && !parts->node->calls->runner.draining;
	part_add_place(parts, (struct place_report){
		.place = worker->place,
		.credit = takes ? worker->credit : 0,
		.offers = worker->offers,
		.offer_count = worker->offer_count,
		.origin = worker->origin,
	});
	worker->changed = false;
}

/* Workers before the calls that they have. */
static void give_report(struct node *node, bool answer)
{
	struct runner *runner = &node->calls->runner;
	struct report_parts parts = {.node = node, .report = {.answer = answer}};
	for (size_t i = 0; i < runner->gone_count && !answer; i++)
		part_add_place(&parts, (struct place_report){.place = runner->gone[i], .gone = true});
	runner->gone_count = 0;
	for (struct worker *worker = runner->workers; worker != NULL; worker = worker->hh.next) {
		if (!answer && !worker->changed)
			continue;
		part_add_worker(&parts, worker);
		for (struct run *run = TAILQ_FIRST(&worker->runs); run != NULL; run = TAILQ_NEXT(run, link)) {
			if (!answer && run->news)
				part_add_run(&parts, run);
		}
	}
	for (struct run *run = runner->runs; answer && run != NULL; run = run->hh.next)
		part_add_run(&parts, run);
	part_send(&parts, false);
	mem_free(parts.places);
	mem_free(parts.runs);
}

/* What the last leader was told this one does not know. */
static void untell_results(struct runner *runner)
{
	TAILQ_INIT(&runner->untold);
	runner->told_bytes = 0;
	for (struct run *run = runner->runs; run != NULL; run = run->hh.next) {
		if (run->state != RUN_DONE)
			continue;
		run->told = false;
		TAILQ_INSERT_TAIL(&runner->untold, run, untold_link);
	}
}

static void tell(struct node *node)
{
	struct runner *runner = &node->calls->runner;
	if (runner->leader == 0 || !(runner->answer_due || runner->changed || runner->lost))
		return;
	bool lost = runner->lost;
	if (lost && !runner->answer_due)
		tell_report(node, &(struct node_report){.lost = true}); /* a leader that is this node asks at once */
	bool answer = runner->answer_due;
	runner->answer_due = runner->changed = runner->lost = false;
	if (answer) {
		runner_list_stops(node);
		give_report(node, true);
		untell_results(runner);
	} else if (!lost) {
		give_report(node, false);
	}
}

/* --- what the leader says ------------------------------------------------------------------------------------------- */

void runner_survey(struct node *node, uint64_t leader, uint64_t term, uint64_t number)
{
	struct runner *runner = &node->calls->runner;
	if (term < runner->term)
		return;
	if (number == 0) {
		runner->leader = runner->leader == leader ? 0 : runner->leader;
		return;
	}
	runner->leader = leader;
	runner->term = term;
	runner->survey = number;
	runner->answer_due = true;
	supply_want(node);
	supply_lost(node);
}

void runner_peer_up(struct node *node, uint64_t member)
{
	if (member == node->calls->runner.leader)
		node->calls->runner.lost = true;
}

static const struct definition *definition_of(const struct node *node, struct slice name, uint32_t version)
{
	const struct definition *definition = registry_find_for_call(machine_registry(node->machine), name, version);
	return definition != NULL && definition->kind == DEFINITION_PROCESS ? definition : NULL;
}

static void begin_here(struct node *node, const struct call_order *order, const struct definition *definition)
{
	if ((definition->settings.exec_count == 0 && definition->settings.pool_count == 0) ||
	    (order->secrets.size != 0 && !bundle_is_readable(node->secret, order->secrets))) {
		refuse(node, order->call);
		return;
	}
	node_lineage(node); /* The host needs it for the call, and reading it may fail the node. */
	if (node->failed)
		return;
	run_create(&node->calls->runner, order->call, NULL);
	struct text *args = links_unseal_text(node->secret, order->args);
	node->host->calls.start(node->context, order->call, definition, args, order->words, order->secrets,
	                        order->traceparent);
	text_release(args);
	if (node->host->calls.limit != NULL)
		node->host->calls.limit(node->context, order->call, (msec)order->timeout_ms, (msec)order->heartbeat_ms);
	if (order->urgent && node->host->calls.expedite != NULL)
		node->host->calls.expedite(node->context, order->call);
	if (order->keep_failed && node->host->calls.keep_failed != NULL)
		node->host->calls.keep_failed(node->context, order->call);
}

static void wait_for_definition(struct node *node, const struct call_order *order)
{
	struct runner *runner = &node->calls->runner;
	struct run *run = run_create(runner, order->call, NULL);
	run->state = RUN_WAITS;
	run->process = mem_zero(order->process.size + 1);
	memcpy(run->process, order->process.data, order->process.size);
	run->version = order->version;
	run->timeout_ms = order->timeout_ms;
	run->heartbeat_ms = order->heartbeat_ms;
	run->args = text_hold(order->args);
	run->words = order->words;
	run->urgent = order->urgent;
	run->keep_failed = order->keep_failed;
	run->traceparent = order->traceparent.size != 0 ? text_create(order->traceparent) : NULL;
	run->secrets = order->secrets.size != 0 ? text_create(order->secrets) : NULL;
	run->until = node->host->clock.now(node->context) + (node->agent ? SUPPLY_WAIT_MS : DEFINITION_WAIT_MS);
	TAILQ_INSERT_TAIL(&runner->waiting, run, link);
	if (definition_of(node, order->process, order->version) == NULL)
		supply_want(node);
}

void runner_order(struct node *node, const struct call_order *order)
{
	struct runner *runner = &node->calls->runner;
	if (order->term < runner->term || run_find(runner, order->call) != NULL)
		return; /* of a leader that is none any more, or said twice */
	if (runner->draining || HASH_COUNT(runner->runs) >= RUNS_MAX) {
		refuse(node, order->call);
		return;
	}
	if (order->place != 0) {
		struct worker *worker = worker_at(runner, order->place);
		if (worker == NULL || !worker_takes(worker, order->process)) {
			refuse(node, order->call);
			return;
		}
		run_create(runner, order->call, worker);
		worker_send_order(node, worker, order);
		return;
	}
	struct slice missing;
	const struct definition *definition =
		order->definition != NULL ? order->definition : definition_of(node, order->process, order->version);
	if (definition != NULL && supply_is_complete(node, definition, &missing))
		begin_here(node, order, definition);
	else
		wait_for_definition(node, order);
}

static void run_stop(struct node *node, struct run *run)
{
	if (run->state != RUN_RUNS)
		return;
	runner_stop_begun(node, run->call, run->worker);
	if (run->worker == NULL)
		node->host->calls.abandon(node->context, run->call);
	else
		worker_send_abandon(node, run->worker, run->call, run->timed_out);
}

void runner_abandon(struct node *node, struct call_id call)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run == NULL)
		return;
	run_stop(node, run);
	if (run->state == RUN_DONE && run->worker != NULL)
		worker_send_taken(node, run->worker, call);
	run_forget(&node->calls->runner, run);
}

void runner_time_out(struct node *node, struct call_id call)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run != NULL)
		run->timed_out = true;
	runner_abandon(node, call);
}

void runner_close(struct node *node, struct call_id call)
{
	runner_abandon(node, call);
}

/* --- what runs ------------------------------------------------------------------------------------------------------ */

void node_call_finished(struct node *node, struct call_id call, bool failed, bool final, struct slice value,
                        struct slice metadata)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run != NULL && run->worker == NULL && run->state == RUN_RUNS)
		run_done(node, run, failed, final, value, metadata);
}

void node_call_used(struct node *node, struct call_id call, struct program_usage usage)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run != NULL)
		run->usage = usage;
}

void node_call_pool_credit(struct node *node, struct call_id call, uint32_t pool_calls)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run != NULL)
		run->pool_calls = pool_calls;
}

void node_call_requeue(struct node *node, struct call_id call, uint32_t pool_calls)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run == NULL || run->worker != NULL || run->state != RUN_RUNS)
		return;
	run_forget(&node->calls->runner, run);
	tell_result(node, &(struct call_result){.call = call, .failed = true, .refused = true, .pool_calls = pool_calls});
}

void node_worker_missed(struct node *node, uint64_t connection, struct call_id call)
{
	struct runner *runner = &node->calls->runner;
	struct run *run = run_find(runner, call);
	if (run == NULL || run->state != RUN_RUNS || run->worker == NULL || run->worker->connection != connection)
		return;
	run_forget(runner, run);
	refuse(node, call);
}

void node_call_timed_out(struct node *node, struct call_id call, struct slice message)
{
	struct run *run = run_find(&node->calls->runner, call);
	if (run != NULL && run->state == RUN_RUNS)
		run->timed_out = true;
	node_call_finished(node, call, true, false, message, SLICE(""));
}

void node_call_renew(struct node *node, struct call_id call)
{
	const struct runner *runner = &node->calls->runner;
	if (runner->leader == node->id)
		dispatch_renew(node->calls->dispatch, node->host->clock.now(node->context), call);
	else if (runner->leader != 0)
		frames_send_heartbeat(node, runner->leader, call, true);
}

void runner_heartbeat(struct node *node, struct call_id call)
{
	const struct runner *runner = &node->calls->runner;
	if (runner->leader == node->id)
		node_calls_heartbeat(node, call);
	else if (runner->leader != 0)
		frames_send_heartbeat(node, runner->leader, call, false);
}

void node_call_heartbeat(struct node *node, struct call_id call)
{
	runner_heartbeat(node, call);
}

/* Begins what waited for a definition that is there now, refuses what has waited too long. */
static void look_at_waiting(struct node *node, msec now)
{
	struct runner *runner = &node->calls->runner;
	struct slice missing;
	struct run *next;
	for (struct run *run = TAILQ_FIRST(&runner->waiting); run != NULL; run = next) {
		next = TAILQ_NEXT(run, link);
		struct text *secrets = text_hold(run->secrets);
		struct text *traceparent = text_hold(run->traceparent);
		struct call_order order = {.call = run->call,
		                           .secrets = secrets != NULL ? text_slice(secrets) : SLICE(""),
		                           .traceparent = traceparent != NULL ? text_slice(traceparent) : SLICE(""),
		                           .timeout_ms = run->timeout_ms,
		                           .heartbeat_ms = run->heartbeat_ms,
		                           .words = run->words,
		                           .urgent = run->urgent,
		                           .keep_failed = run->keep_failed,
		                           .args = text_hold(run->args)};
		const struct definition *definition = definition_of(node, slice_of(run->process), run->version);
		bool late = run->until <= now;
		bool here = definition != NULL && supply_is_complete(node, definition, &missing);
		if (here || late)
			run_forget(runner, run);
		if (here)
			begin_here(node, &order, definition);
		else if (late)
			refuse(node, order.call);
		text_release(order.args);
		text_release(secrets);
		text_release(traceparent);
	}
}

bool runner_misses(struct node *node, struct slice *ret_hash)
{
	const struct run *run;
	TAILQ_FOREACH(run, &node->calls->runner.waiting, link) {
		const struct definition *definition = definition_of(node, slice_of(run->process), run->version);
		if (definition != NULL && !supply_is_complete(node, definition, ret_hash))
			return true;
	}
	return false;
}

/* --- turns ---------------------------------------------------------------------------------------------------------- */

void runner_definitions(struct node *node)
{
	node->calls->runner.definitions = true;
}

void runner_drain(struct node *node)
{
	struct runner *runner = &node->calls->runner;
	runner->draining = runner->changed = true;
	for (struct worker *worker = runner->workers; worker != NULL; worker = worker->hh.next)
		worker->changed = true;
}

void runner_turn(struct node *node)
{
	struct runner *runner = &node->calls->runner;
	if (!TAILQ_EMPTY(&runner->waiting)) {
		msec now = node->host->clock.now(node->context);
		if (runner->definitions || TAILQ_FIRST(&runner->waiting)->until <= now)
			look_at_waiting(node, now);
	}
	runner->definitions = false;
	if (runner->catching_up != raft_receives_snapshot(node->raft)) {
		runner->catching_up = !runner->catching_up;
		runner->changed = true;
	}
	if (node->secret != NULL && secret_revision(node->secret) != runner->secret_revision) {
		runner->secret_revision = secret_revision(node->secret);
		runner->changed = true;
	}
	if (runner->away_count > 0)
		workers_expire(node, node->host->clock.now(node->context));
	tell(node);
	tell_results(node);
}

msec runner_deadline(const struct node *node)
{
	const struct runner *runner = &node->calls->runner;
	msec deadline = MSEC_NEVER;
	if (!TAILQ_EMPTY(&runner->waiting))
		deadline = TAILQ_FIRST(&runner->waiting)->until;
	for (const struct worker *worker = runner->away_count > 0 ? runner->workers : NULL; worker != NULL;
	     worker = worker->hh.next) {
		if (worker->connection == 0)
			deadline = msec_earlier(deadline, worker->away_until);
	}
	return deadline;
}

bool node_workers_wait(const struct node *node)
{
	return node_overloaded(node) || node->calls->runner.kept_bytes > RESULTS_KEPT_MAX;
}

bool runner_quiet(const struct node *node)
{
	return node->calls->runner.runs == NULL;
}

uint64_t runner_leader(const struct node *node)
{
	return node->calls->runner.leader;
}

uint64_t runner_term(const struct node *node)
{
	return node->calls->runner.term;
}

void runner_capacity_changed(struct node *node)
{
	node->calls->runner.changed = true;
}

void runner_tags_changed(struct node *node)
{
	node->calls->runner.lost = true; /* the leader asks anew what is here, and hands out calls by what it hears */
}
