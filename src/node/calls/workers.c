#include "node/calls/internal.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "coordinator/assignment.h"
#include "coordinator/state/cluster/file_owners.h"
#include "wire/content.h"
#include "wire/crypto/link.h"
#include "wire/frame.h"
#include "workflow/code/signature.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Connected workers of this node. What a worker was given it may answer for as long as the call is open: on this connection, on a
 * later one, through another node, after a restart of all. On a later one it shows the receipt that came with the call, which
 * says that just this worker got it. */

#define OFFERS_MAX 1000
#define HELD_MAX 5000
#define CREDIT_MAX 100000u
#define WORKER_LOST "the connection to its worker was lost"

struct worker *worker_of(const struct runner *runner, uint64_t connection)
{
	struct worker *worker;
	HASH_FIND(by_connection, runner->connected, &connection, sizeof connection, worker);
	return worker;
}

struct worker *worker_at(const struct runner *runner, uint64_t place)
{
	struct worker *worker;
	HASH_FIND(hh, runner->workers, &place, sizeof place, worker);
	return worker;
}

/* The leader goes by what it was told last: the worker may have come back since, and want less. The credit of a worker
 * with workflows is left to the leader, since some of its calls need none. */
bool worker_takes(const struct worker *worker, struct slice process)
{
	bool offered = false;
	bool has_workflows = false;
	for (size_t i = 0; i < worker->offer_count; i++) {
		offered = offered || slice_equal(worker->offers[i].process, process);
		has_workflows = has_workflows || offer_is_of_workflow(worker->offers[i].signature);
	}
	return offered && worker->connection != 0 && (has_workflows || worker->running < worker->credit);
}

struct worker_origin worker_origin_of(uint64_t id, const char *host, uint32_t pid)
{
	struct worker_origin origin = {.id = id, .pid = pid};
	struct slice shown = utf8_cut(slice_of(host), sizeof origin.host - 1);
	memcpy(origin.host, shown.data, shown.size);
	return origin;
}

static void offers_release(struct worker *worker)
{
	for (size_t i = 0; i < worker->offer_count; i++) {
		mem_free((char *)(uintptr_t)worker->offers[i].process.data);
		mem_free((char *)(uintptr_t)worker->offers[i].signature.data);
	}
	mem_free(worker->offers);
	worker->offers = NULL;
	worker->offer_count = 0;
}

static void worker_changed(struct runner *runner, struct worker *worker)
{
	worker->changed = true;
	runner->changed = true;
}

static void worker_connect(struct runner *runner, struct worker *worker, uint64_t connection)
{
	worker->connection = connection;
	worker->has_left = false;
	worker->is_silent = false;
	HASH_ADD(by_connection, runner->connected, connection, sizeof worker->connection, worker);
}

static void worker_disconnect(struct runner *runner, struct worker *worker)
{
	HASH_DELETE(by_connection, runner->connected, worker);
	worker->connection = 0;
}

void workers_release(struct runner *runner)
{
	struct worker *worker;
	struct worker *next;
	HASH_CLEAR(by_connection, runner->connected);
	HASH_ITER(hh, runner->workers, worker, next) {
		HASH_DELETE(hh, runner->workers, worker);
		offers_release(worker);
		mem_free(worker->workflows);
		mem_free(worker);
	}
}

/* --- receipts ------------------------------------------------------------------------------------------------------- */

#define RECEIPTS_MAX (2 * SECRET_KEYS_MAX)

/* Returns the number of receipts that are valid for the call. The first is the one to give out. Anybody can compute
 * that of an unscoped worker, which may serve every call anyway. Those of a scoped one need the cluster secret. */
static size_t receipts_of(const struct node *node, uint64_t worker, bool scoped, struct call_id call,
                          uint64_t ret_receipts[RECEIPTS_MAX])
{
	const uint64_t fields[] = {worker, call.instance, call.ref, call.attempt};
	char keys[RECEIPTS_MAX][SECRET_TOKEN_SIZE];
	char text[SECRET_TOKEN_SIZE + 100];
	char digest[SECRET_TOKEN_SIZE];
	if (!scoped) {
		ret_receipts[0] = content_receipt(slice_of(node->identity.cluster_id), fields, sizeof fields / sizeof fields[0]);
		return 1;
	}
	size_t count = secret_tokens(node->secret, keys);
	for (size_t i = 0; i < count; i++) {
		snprintf(text, sizeof text, "%.64s receipt %" PRIx64 " %" PRIx64 " %x %" PRIx64, keys[i], worker, call.instance,
		         call.ref, call.attempt);
		secret_digest(slice_of(text), digest);
		/* The receipt is the value of the digest's first 16 hexadecimal digits. */
		ret_receipts[i] = 0;
		for (size_t at = 0; at < 16; at++)
			ret_receipts[i] = ret_receipts[i] << 4 | (uint64_t)(digest[at] - (digest[at] <= '9' ? '0' : 'a' - 10));
	}
	explicit_bzero(keys, sizeof keys);
	explicit_bzero(text, sizeof text);
	return count;
}

bool worker_receipt_fits(const struct node *node, uint64_t worker, bool scoped, struct call_id call, uint64_t receipt)
{
	uint64_t valid[RECEIPTS_MAX];
	size_t count = worker != 0 ? receipts_of(node, worker, scoped, call, valid) : 0;
	for (size_t i = 0; i < count; i++) {
		if (valid[i] == receipt)
			return true;
	}
	return false;
}

static bool receipt_fits(const struct node *node, const struct worker *worker, struct call_id call, uint64_t receipt)
{
	return worker_receipt_fits(node, worker->origin.id, worker->workflows != NULL, call, receipt);
}

bool node_worker_may_log(struct node *node, uint64_t connection, struct call_id call, uint64_t receipt)
{
	const struct worker *worker = worker_of(&node->calls->runner, connection);
	return worker != NULL && (worker->workflows == NULL || receipt_fits(node, worker, call, receipt));
}

/* --- to workers ----------------------------------------------------------------------------------------------------- */

void worker_send_order(struct node *node, const struct worker *worker, const struct call_order *order)
{
	Clusterd__Wire__Assignment message = CLUSTERD__WIRE__ASSIGNMENT__INIT;
	message.instance = order->call.instance;
	message.ref = order->call.ref;
	message.attempt = order->call.attempt;
	message.version = order->version & DEFINITION_VERSION_MASK;
	message.timeout_ms = order->timeout_ms;
	message.heartbeat_ms = order->heartbeat_ms;
	if (order->traceparent.size != 0)
		message.traceparent = (char *)(uintptr_t)order->traceparent.data;
	message.started_ms = (uint64_t)order->started_ms;
	message.attempts_left = order->attempts_left;
	message.crashes = order->crashes;
	message.args_types = to_bytes(order->args_types);
	message.no_function = order->no_function;
	message.lineage = (char *)(uintptr_t)node_lineage(node);
	if (node->failed)
		return;
	uint64_t receipts[RECEIPTS_MAX] = {0};
	if (worker->origin.id != 0)
		receipts_of(node, worker->origin.id, worker->workflows != NULL, order->call, receipts);
	message.receipt = receipts[0];
	buffer_clear(&node->scratch);
	buffer_append_slice(&node->scratch, name_short(order->process));
	message.process = (char *)(uintptr_t)buffer_string(&node->scratch);
	struct text *args = links_unseal_text(node->secret, order->args);
	node->host->clients.send(node->context, worker->connection, FRAME_ASSIGNMENT, &message.base, text_slice(args));
	text_release(args);
}

void worker_send_abandon(struct node *node, const struct worker *worker, struct call_id call, bool timed_out)
{
	Clusterd__Wire__Abandon message = CLUSTERD__WIRE__ABANDON__INIT;
	if (worker->connection == 0)
		return;
	message.instance = call.instance;
	message.ref = call.ref;
	message.attempt = call.attempt;
	message.timed_out = timed_out;
	if (worker->reports_stops)
		message.stage = CLUSTERD__WIRE__ABANDON__STAGE__CONFIRM;
	node->host->clients.send(node->context, worker->connection, FRAME_ABANDON, &message.base, SLICE(""));
}

static void send_taken(struct node *node, uint64_t connection, struct call_id call)
{
	Clusterd__Wire__Taken message = CLUSTERD__WIRE__TAKEN__INIT;
	message.instance = call.instance;
	message.ref = call.ref;
	message.attempt = call.attempt;
	node->host->clients.send(node->context, connection, FRAME_RESULT_TAKEN, &message.base, SLICE(""));
}

void worker_send_taken(struct node *node, const struct worker *worker, struct call_id call)
{
	if (worker->connection != 0)
		send_taken(node, worker->connection, call);
}

/* --- coming --------------------------------------------------------------------------------------------------------- */

static int check_offer(const struct node *node, const Clusterd__Wire__Offer *offer, struct error *error)
{
	if (offer->n_processes > OFFERS_MAX || offer->credit > CREDIT_MAX || offer->n_held > HELD_MAX)
		return error_set(error, ERR_LIMIT,
		                 "a worker's offer can have at most %d processes, a credit of %u and %d held calls, "
		                 "not %zu, %u and %zu",
		                 OFFERS_MAX, CREDIT_MAX, HELD_MAX, offer->n_processes, offer->credit, offer->n_held);
	for (size_t i = 0; i < offer->n_processes; i++) {
		const Clusterd__Wire__OfferedProcess *offered = offer->processes[i];
		const struct definition *definition = registry_find(machine_registry(node->machine), slice_of(offered->name), 0);
		if (definition != NULL && definition_to_call(definition)->kind != DEFINITION_PROCESS &&
		    !offer_is_of_workflow(slice_of(offered->signature)))
			return error_set(error, ERR_INVALID, "%s is a %s; a worker can serve only processes",
			                 offered->name, definition_kind_name(definition->kind));
	}
	return 0;
}

static struct worker *known_worker(const struct runner *runner, uint64_t id)
{
	struct worker *worker = id != 0 ? runner->workers : NULL;
	while (worker != NULL && worker->origin.id != id)
		worker = worker->hh.next;
	return worker;
}

static bool has_scope(const struct worker *worker, const char *workflows)
{
	if (worker->workflows == NULL || workflows == NULL)
		return worker->workflows == workflows;
	return strcmp(worker->workflows, workflows) == 0;
}

static struct worker *worker_create(struct runner *runner, uint64_t id, const char *workflows)
{
	struct worker *worker = mem_zero(sizeof *worker);
	worker->workflows = workflows != NULL ? mem_string(workflows) : NULL;
	worker->place = runner->next_place++;
	worker->origin.id = id;
	TAILQ_INIT(&worker->runs);
	HASH_ADD(hh, runner->workers, place, sizeof worker->place, worker);
	return worker;
}

/* What it has of former connections goes on; what it should have and does not was lost on the way. */
static void take_held(struct node *node, struct worker *worker, const Clusterd__Wire__Offer *offer)
{
	struct runner *runner = &node->calls->runner;
	struct run *next;
	for (size_t i = 0; i < offer->n_held; i++) {
		const Clusterd__Wire__Held *held = offer->held[i];
		struct call_id call = {held->instance, held->ref, held->attempt};
		struct run *run = run_find(runner, call);
		if (run == NULL && HASH_COUNT(runner->runs) < RUNS_MAX && receipt_fits(node, worker, call, held->receipt)) {
			run = run_create(runner, call, worker);
			run->news = true;
		}
		if (run != NULL && run->worker == worker)
			run->held = true;
	}
	for (struct run *run = TAILQ_FIRST(&worker->runs); run != NULL; run = next) {
		next = TAILQ_NEXT(run, link);
		bool lost = !run->held && run->state == RUN_RUNS;
		run->held = false;
		if (lost)
			run_done(node, run, true, false, SLICE("it was lost on the way to its worker"), SLICE(""));
	}
}

static struct worker *worker_arrives(struct node *node, uint64_t connection, const Clusterd__Wire__Offer *offer,
                                     const char *workflows)
{
	struct runner *runner = &node->calls->runner;
	struct worker *worker = known_worker(runner, offer->worker);
	if (worker == NULL)
		worker = worker_create(runner, offer->worker, workflows);
	else if (worker->connection != 0)
		worker_disconnect(runner, worker); /* the former connection has not been noticed to be dead */
	else
		runner->away_count--;
	worker_connect(runner, worker, connection);
	runner_end_stops(node, worker); /* Their confirmations may have been lost with the connection. */
	take_held(node, worker, offer);
	return worker;
}

int worker_offer(struct node *node, uint64_t connection, const Clusterd__Wire__Offer *offer, const char *workflows,
                 uint64_t task, struct error *error)
{
	struct runner *runner = &node->calls->runner;
	struct worker *worker = worker_of(runner, connection);
	int code = check_offer(node, offer, error);
	if (code != 0)
		return code;
	const struct worker *known = worker != NULL ? worker : known_worker(runner, offer->worker);
	if (known != NULL && (!has_scope(known, workflows) || (known->origin.is_task ? known->origin.allocation : 0) != task))
		return error_set(error, ERR_DENIED, "permission denied: a worker with another scope has this id");
	if (worker == NULL)
		worker = worker_arrives(node, connection, offer, workflows);
	offers_release(worker);
	worker->offers = mem_array(offer->n_processes, sizeof *worker->offers);
	worker->offer_count = offer->n_processes;
	for (size_t i = 0; i < offer->n_processes; i++) {
		struct slice process = slice_of(offer->processes[i]->name);
		struct slice signature = slice_of(offer->processes[i]->signature);
		worker->offers[i] = (struct offer){{mem_copy(process.data, process.size), process.size},
		                                   {mem_copy(signature.data, signature.size), signature.size}};
	}
	worker->credit = offer->credit;
	worker->reports_stops = worker->reports_stops || offer->reports_stops;
	worker->origin = worker_origin_of(worker->origin.id, offer->host, offer->pid);
	worker->origin.allocation = task != 0 ? task : offer->allocation;
	worker->origin.is_task = task != 0;
	worker->origin.disconnected = offer->disconnected;
	worker->origin.retiring = offer->retiring;
	worker_changed(runner, worker);
	return 0;
}

/* --- what they say -------------------------------------------------------------------------------------------------- */

int node_worker_result(struct node *node, uint64_t connection, const Clusterd__Wire__Result *result,
                       struct slice payload, struct error *error)
{
	struct call_id call = {result->instance, result->ref, result->attempt};
	struct slice metadata = {(const char *)result->metadata.data, result->metadata.len};
	struct runner *runner = &node->calls->runner;
	struct worker *worker = worker_of(runner, connection);
	struct run *run = run_find(runner, call);
	if (worker == NULL)
		return error_set(error, ERR_INVALID, "the worker sent a result before its offer");
	if (runner_take_stop(node, worker, call) && result->failed) {
		send_taken(node, connection, call);
		return 0;
	}
	if (run != NULL && run->worker != worker && run->state != RUN_DONE)
		return error_set(error, ERR_DENIED,
		                 "call %u of workflow %" PRIu64 " (attempt %" PRIu64 ") is not assigned to this worker",
		                 call.ref, call.instance, call.attempt);
	if (run == NULL) {
		if (HASH_COUNT(runner->runs) >= RUNS_MAX || !receipt_fits(node, worker, call, result->receipt)) {
			node->counts.results_ignored++; /* it is over, or it never had it */
			send_taken(node, connection, call);
			return 0;
		}
		run = run_create(runner, call, worker);
	}
	if (run->state == RUN_DONE) /* said twice: the first counts */
		return 0;
	struct buffer sender = BUFFER_EMPTY;
	if (ref_is_activation(call.ref) || (worker->workflows != NULL && !result->failed && files_may_occur(payload))) {
		/* The next activation prefers this worker, and the state machine keeps the answer within its scope. */
		struct json_writer json = {.out = &sender};
		json_begin_object(&json, NULL);
		json_write_uint(&json, "worker", worker_hint(worker->origin.id));
		if (worker->origin.is_task) /* The leader knows its build and its scope. */
			json_write_uint(&json, "allocation", worker->origin.allocation);
		else if (worker->workflows != NULL)
			json_write_string(&json, "workflows", worker->workflows);
		json_end_object(&json);
		metadata = buffer_slice(&sender);
	}
	run->timed_out = result->failed && result->timed_out;
	run_done(node, run, result->failed != 0, result->final != 0, payload, metadata);
	buffer_finish(&sender);
	return 0;
}

void node_worker_is_stopping(struct node *node, uint64_t connection, struct call_id call, uint64_t receipt)
{
	struct worker *worker = worker_of(&node->calls->runner, connection);
	if (worker != NULL && receipt_fits(node, worker, call, receipt))
		runner_stop_arrived(node, call, worker);
}

void node_worker_heartbeat(struct node *node, uint64_t connection, const Clusterd__Wire__Heartbeat *heartbeat)
{
	struct call_id call = {heartbeat->instance, heartbeat->ref, heartbeat->attempt};
	const struct worker *worker = worker_of(&node->calls->runner, connection);
	const struct run *run = run_find(&node->calls->runner, call);
	if (worker != NULL && run != NULL && run->worker == worker && run->state == RUN_RUNS)
		runner_heartbeat(node, call);
}

/* --- going ---------------------------------------------------------------------------------------------------------- */

/* What it had has failed: it does not come back. Results that it told stay. */
static void worker_end(struct node *node, struct worker *worker)
{
	struct runner *runner = &node->calls->runner;
	char *why = mem_format(WORKER_LOST "%s", worker->is_silent ? ", because it stopped polling" SILENCE_ADVICE : worker->death);
	struct run *run;
	while ((run = TAILQ_FIRST(&worker->runs)) != NULL) {
		TAILQ_REMOVE(&worker->runs, run, link);
		run->worker = NULL;
		run->lost = run->state != RUN_DONE;
		run->left = worker->has_left;
		if (run->state != RUN_DONE)
			run_done(node, run, true, false, slice_of(why), SLICE(""));
	}
	mem_free(why);
	runner_end_stops(node, worker);
	mem_grow(runner->gone, runner->gone_capacity, runner->gone_count + 1);
	runner->gone[runner->gone_count++] = worker->place;
	runner->changed = true;
	HASH_DELETE(hh, runner->workers, worker);
	offers_release(worker);
	mem_free(worker->workflows);
	mem_free(worker);
}

void workers_note_task_end(struct node *node, const Clusterd__Wire__TaskReport *report)
{
	const char *name = sigabbrev_np(report->exit_signal);
	for (struct worker *worker = node->calls->runner.workers; worker != NULL; worker = worker->hh.next) {
		if (worker->origin.allocation != report->id)
			continue;
		if (report->out_of_memory)
			snprintf(worker->death, sizeof worker->death, "; its task ran out of memory");
		else if (report->exit_signal == 0)
			snprintf(worker->death, sizeof worker->death, "; its task exited with code %d", report->exit_code);
		else if (name != NULL)
			snprintf(worker->death, sizeof worker->death, "; its task was killed by SIG%s", name);
		else
			snprintf(worker->death, sizeof worker->death, "; its task was killed by signal %d", report->exit_signal);
	}
}

void node_worker_leaves(struct node *node, uint64_t connection)
{
	struct worker *worker = worker_of(&node->calls->runner, connection);
	if (worker != NULL)
		worker->has_left = true;
}

void node_worker_is_silent(struct node *node, uint64_t connection)
{
	struct worker *worker = worker_of(&node->calls->runner, connection);
	if (worker != NULL)
		worker->is_silent = true;
}

void worker_gone(struct node *node, uint64_t connection)
{
	struct runner *runner = &node->calls->runner;
	struct worker *worker = worker_of(runner, connection);
	if (worker == NULL)
		return;
	worker_disconnect(runner, worker);
	if (worker->origin.id == 0 || (TAILQ_EMPTY(&worker->runs) && worker->stop_count == 0)) {
		worker_end(node, worker);
		return;
	}
	worker->origin.disconnected = true;
	worker->away_until = node->host->clock.now(node->context) + WORKER_BACK_MS;
	runner->away_count++;
	worker_changed(runner, worker);
}

void workers_expire(struct node *node, msec now)
{
	struct runner *runner = &node->calls->runner;
	struct worker *worker;
	struct worker *next;
	HASH_ITER(hh, runner->workers, worker, next) {
		if (worker->connection == 0 && worker->away_until <= now) {
			runner->away_count--;
			worker_end(node, worker);
		}
	}
}
