/* The clients of the load of workflows. They start the workflows of flows.h, send them signals, cancel and retry them,
 * register new versions, and compare each result with the expected one. */
#define SIM_STREAM LOAD_WORKFLOWS
#include "sim/sim_workflows.h"

#include "base/memory.h"
#include "coordinator/state/internal.h"
#include "node/node_internal.h"
#include "sim/sim_code.h"
#include "sim/sim_jobs.h"
#include "sim/sim_queues.h"
#include "wire/content.h"
#include "workflow/code/declaration.h"

#include <inttypes.h>
#include <stdio.h>

static uint32_t start_percent; /* of a client's turns */

/* --- what a client wants --- */

static bool wants_flows_of(const struct sim *sim, const struct sim_client *client, uint64_t feature)
{
	const struct machine *machine = newest_machine(sim);
	return (client->runs_wanted > 0 || client->load != &load_of_workflows) && !client->may_desert &&
	       client_open_requests(client) == 0 && machine != NULL && machine_version(machine) >= feature;
}

static void want_start(struct sim *sim, struct sim_client *client)
{
	struct flow_run *run = mem_zero(sizeof *run);
	do {
		run->flow = (enum flow)sim_below(sim, sim->has_scoped_flows ? FLOW_TASK : FLOW_SAGA);
		if (sim->has_functions && sim_chance(sim, 20))
			run->flow = FLOW_FUNCTION;
		else if (cart_can_start(sim) && sim_chance(sim, 15))
			run->flow = FLOW_CART;
		else if (sim->has_functions && sim_chance(sim, 30))
			run->flow = FLOW_TASK;
	} while (sim->sessions_short && flow_signal_count(run->flow) > 0);
	run->x = 1000 + sim->next_x++;
	if (client->may_desert || sim->sessions_short || sim_chance(sim, 50))
		snprintf(run->key, sizeof run->key, "key-%" PRIu64, run->x);
	run->cancel_wanted = !sim->sessions_short && sim_chance(sim, run->flow == FLOW_CART ? 40 : 12);
	queues_choose(sim, run);
	run->next = sim->runs;
	sim->runs = run;
	run->next_own = client->runs;
	client->runs = run;
	client->runs_wanted--;
	bool alone = flow_signal_count(run->flow) == 0 && !run->cancel_wanted; /* nobody has to do anything about it */
	request_add(client, REQUEST_START, run)->wait = alone && sim_chance(sim, 20);
}

/* The same key once more, from whomever: it answers with the instance that is there. */
static void want_start_again(struct sim *sim, struct sim_client *client)
{
	for (struct flow_run *run = sim->runs; run != NULL; run = run->next) {
		if (run->key[0] != '\0' && run->id != 0 && !run->busy && sim_chance(sim, 20)) {
			request_add(client, REQUEST_START, run);
			return;
		}
	}
}

/* Something about a workflow that was started; false: nothing. */
static bool want_about(struct sim *sim, struct sim_client *client, struct flow_run *run)
{
	if (run->id == 0 || run->busy || run->ended)
		return false;
	if (run->failed) {
		request_add(client, REQUEST_RETRY, run);
		return true;
	}
	if (run->cancel_wanted && !run->cancel_sent && (sim->calm || sim_chance(sim, 30))) {
		run->cancel_sent = true;
		request_add(client, REQUEST_CANCEL, run);
		return true;
	}
	if (run->signals < flow_signal_count(run->flow) && sim_chance(sim, 40)) {
		request_add(client, REQUEST_SIGNAL, run)->number = run->signals;
		return true;
	}
	return false;
}

static bool ask_to_register(struct sim_client *client, uint32_t source)
{
	struct client_request *request = request_add(client, REQUEST_REGISTER, NULL);
	request->load = &load_of_workflows;
	request->number = source;
	return true;
}

bool workflows_prepare(struct sim *sim, struct sim_client *client)
{
	if (client->prepared < 2)
		return client_open_requests(client) > 0 || ask_to_register(client, client->prepared);
	if (!sim->has_functions && wants_flows_of(sim, client, FEATURE_PLAIN_TASKS))
		return ask_to_register(client, CODE_DECLARATION);
	if (!sim->has_scoped_flows && wants_flows_of(sim, client, FEATURE_SCOPES))
		return ask_to_register(client, FLOWS_SCOPED_SOURCE);
	return false;
}

static void want(struct sim *sim, struct sim_client *client)
{
	if (workflows_prepare(sim, client))
		return;
	for (struct flow_run *run = client->runs; run != NULL; run = run->next_own) {
		if (want_about(sim, client, run))
			return;
	}
	if (client->runs_wanted > 0 && sim_chance(sim, sim->calm ? 50 : start_percent)) {
		want_start(sim, client);
	} else if (client->registrations_wanted > 0 && !client->may_desert && sim_chance(sim, 4)) {
		client->registrations_wanted--;
		ask_to_register(client, 1 + (uint32_t)sim_below(sim, 6));
	} else if (!sim->expired && sim_chance(sim, 3)) {
		want_start_again(sim, client);
	}
}

/* --- requests --- */

static void send_signal(struct sim *sim, const struct client_request *request, Clusterd__Wire__Signal *body)
{
	body->instance = request->run->id;
	body->name = (char *)(uintptr_t)flow_signal_name(request->run->flow, request->number);
	body->key = (char *)(uintptr_t)"\"k\"";
	flow_signal_value(request->run->flow, request->run->x, request->number, &sim->scratch);
}

static void send_start(struct sim *sim, const struct client_request *request, Clusterd__Wire__Start *body)
{
	body->process = (char *)(uintptr_t)flow_name(request->run->flow);
	body->key = request->run->key;
	body->wait = request->wait;
	flow_arguments(request->run->flow, request->run->x, &sim->scratch);
}

static void send_register(struct sim *sim, const struct client_request *request, Clusterd__Wire__SourceFile *file)
{
	file->path = (char *)(uintptr_t)(request->number == CODE_DECLARATION ? DECLARATION_PATH : "sim.flow");
	if (request->number == 0)
		flows_source(net_latency(sim), &sim->scratch);
	else if (request->number == FLOWS_SCOPED_SOURCE)
		flows_scoped_source(&sim->scratch);
	else if (request->number == CODE_DECLARATION)
		buffer_append_string(&sim->scratch, CODE_DECLARATION_TEXT);
	else
		flows_versioned_source(request->number, &sim->scratch);
	file->text.data = (uint8_t *)sim->scratch.data;
	file->text.len = sim->scratch.size;
}

static void send_file(Clusterd__Wire__Attachment *file, char *hash)
{
	static char text[] = FLOWS_FILE_TEXT;
	content_hash(slice_of(text), hash);
	file->path = (char *)(uintptr_t)FLOWS_FILE;
	file->hash = hash;
	file->content.data = (uint8_t *)text;
	file->content.len = sizeof text - 1;
}

/* The bodies live here while the node looks at them. */
struct request_bodies {
	Clusterd__Wire__Start start;
	Clusterd__Wire__Signal signal;
	Clusterd__Wire__Cancel cancel;
	Clusterd__Wire__Retry retry;
	Clusterd__Wire__Register registering;
	Clusterd__Wire__SourceFile file;
	Clusterd__Wire__SourceFile *files[1];
	Clusterd__Wire__Attachment attachment;
	Clusterd__Wire__Attachment *attachments[1];
	char hash[CONTENT_HASH_SIZE];
};

static void fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static struct request_bodies storage;
	struct request_bodies *bodies = &storage;
	switch (request->kind) {
	case REQUEST_START:
		clusterd__wire__start__init(message->start = &bodies->start);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_START;
		send_start(sim, request, message->start);
		queues_fill(request->run, message);
		break;
	case REQUEST_SIGNAL:
		clusterd__wire__signal__init(message->signal = &bodies->signal);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
		send_signal(sim, request, message->signal);
		break;
	case REQUEST_CANCEL:
		clusterd__wire__cancel__init(message->cancel = &bodies->cancel);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
		message->cancel->instance = request->run->id;
		break;
	case REQUEST_RETRY:
		clusterd__wire__retry__init(message->retry = &bodies->retry);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_RETRY;
		message->retry->instance = request->run->id;
		message->retry->force = request->run->needs_force;
		break;
	default:
		clusterd__wire__register__init(message->register_ = &bodies->registering);
		clusterd__wire__source_file__init(bodies->files[0] = &bodies->file);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
		message->register_->files = bodies->files;
		message->register_->n_files = 1;
		send_register(sim, request, &bodies->file);
		clusterd__wire__attachment__init(bodies->attachments[0] = &bodies->attachment);
		message->register_->attachments = bodies->attachments;
		message->register_->n_attachments = request->number == 0;
		send_file(&bodies->attachment, bodies->hash);
		break;
	}
}

/* The leader refuses a signal to a failed workflow without a log entry, so a repeat after a retry is a new signal. */
static bool may_repeat(const struct client_request *request)
{
	return request->kind != REQUEST_SIGNAL || request->run->flow != FLOW_FUNCTION || request->code != ERR_CONFLICT;
}

/* --- answers --- */

static void note_started(struct sim *sim, struct flow_run *run, uint64_t id)
{
	struct known_key *known;
	if (run->id != 0 && run->id != id)
		sim_fail(sim, "the start of x %" PRIu64 " gave workflow %" PRIu64 ", and then %" PRIu64, run->x,
		         run->id, id);
	run->id = id;
	if (run->key[0] == '\0')
		return;
	HASH_FIND_STR(sim->keys, run->key, known);
	if (known == NULL) {
		known = mem_zero(sizeof *known);
		memcpy(known->key, run->key, sizeof known->key);
		known->id = id;
		HASH_ADD_STR(sim->keys, key, known);
	}
	if (known->id != id)
		sim_fail(sim, "the key %s was started twice: workflows %" PRIu64 " and %" PRIu64, run->key, known->id,
		         id);
}

static void check_result(struct sim *sim, const struct flow_run *run, struct slice result)
{
	struct buffer expected = BUFFER_EMPTY;
	if (run->flow == FLOW_VERSIONED) /* which version it was is seen in the catalog, at the end */
		return;
	flow_expected(run->flow, run->x, 0, &expected);
	if (!slice_equal(buffer_slice(&expected), result))
		sim_fail(sim, "workflow %" PRIu64 " (%s, x %" PRIu64 ") gave %.*s instead of %.*s", run->id,
		         flow_name(run->flow), run->x, SLICE_ARGS(result), SLICE_ARGS(buffer_slice(&expected)));
	buffer_finish(&expected);
}

void workflows_note_finished(struct sim *sim, struct flow_run *run, const Clusterd__Wire__Finished *finished,
                             struct slice result)
{
	struct slice state = slice_of(finished->state);
	note_started(sim, run, finished->instance);
	sim_trace(sim, "workflow %" PRIu64 " is %s: %.*s %s", run->id, finished->state, SLICE_ARGS(result),
	          finished->error);
	if (slice_is(state, "completed")) {
		if (run->cancelled && !flow_is_function(run->flow)) /* whose last answer may have been on its way */
			sim_fail(sim, "workflow %" PRIu64 " was cancelled, and then completed", run->id);
		check_result(sim, run, result);
		run->ended = true;
		run->failed = false;
	} else if (slice_is(state, "cancelled")) {
		if (!run->cancel_sent)
			sim_fail(sim, "workflow %" PRIu64 " was cancelled by nobody", run->id);
		run->ended = true;
	} else if (slice_is(state, "failed") && (run->flow == FLOW_BRITTLE || run->flow == FLOW_FUNCTION)) {
		if (run->ended)
			sim_fail(sim, "workflow %" PRIu64 " had ended before it failed", run->id);
		run->failed = true;
	} else {
		sim_fail(sim, "workflow %" PRIu64 " (%s, x %" PRIu64 ") is %s: %s", run->id, flow_name(run->flow),
		         run->x, finished->state, finished->error);
	}
}

static void take_answer(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	struct sim_client *client = request->client;
	struct flow_run *run = request->run;
	int code = response->error != NULL ? response->error->code : 0;
	if (run != NULL)
		run->busy = false;
	switch (request->kind) {
	case REQUEST_START:
		if (code != 0)
			sim_fail(sim, "a start is refused: %s", response->error->text);
		if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED)
			workflows_note_finished(sim, run, response->finished, payload);
		else
			note_started(sim, run, response->started->instance);
		break;
	case REQUEST_SIGNAL:
		if (code == 0)
			run->signals++;
		else if (code == ERR_CONFLICT && run->flow == FLOW_FUNCTION)
			break; /* it may have failed, and gets the signal after its retry */
		else if (code != ERR_CONFLICT || !run->cancel_sent)
			sim_fail(sim, "a signal to workflow %" PRIu64 " is refused: %s", run->id,
			         response->error->text);
		else
			run->signals = UINT32_MAX; /* it has been cancelled */
		break;
	case REQUEST_CANCEL:
		if (code == 0)
			run->cancelled = true;
		else if (code != ERR_CONFLICT)
			sim_fail(sim, "a cancellation of workflow %" PRIu64 " is refused: %s", run->id,
			         response->error->text);
		break;
	case REQUEST_RETRY:
		if (code != 0 && code != ERR_CONFLICT)
			sim_fail(sim, "a retry of workflow %" PRIu64 " is refused: %s", run->id, response->error->text);
		run->failed = false;
		run->needs_force = code != 0 && strstr(response->error->text, "midway") != NULL;
		break;
	default:
		if (code != 0)
			sim_fail(sim, "the workflows are refused: %s", response->error->text);
		sim->has_functions |= request->number == CODE_DECLARATION;
		sim->has_scoped_flows |= request->number == FLOWS_SCOPED_SOURCE;
		client->prepared = client->prepared < 2 && request->number == client->prepared ? client->prepared + 1
		                                                                               : client->prepared;
		break;
	}
}

/* --- the load --- */

static void begin(struct sim *sim)
{
	bool may_desert = sim_chance(sim, 30);
	start_percent = (uint32_t[]){2, 5, 10, 20, 60}[sim_below(sim, 5)];
	FOR_CLIENTS_OF (&load_of_workflows, client, sim) {
		client->runs_wanted = RUNS_PER_CLIENT;
		client->registrations_wanted = REGISTRATIONS;
		client->may_desert = may_desert;
		may_desert = false;
	}
}

static void compute(struct server *server, struct slice process, struct slice args, struct buffer *out)
{
	(void)server;
	flows_compute(process, args, out);
}

/* No client waits for the workflows that a function starts on its own. */
static bool children_done(const struct machine *machine)
{
	for (const struct running *one = machine->instances; one != NULL; one = one->hh.next) {
		if (slice_is(one->workflow->name, "Child"))
			return false;
	}
	for (const struct call_queue *queue = machine_call_queues(machine); queue != NULL; queue = queue->hh.next) {
		if (queue->calls != 0 && queue->process != NULL && slice_is(queue->process->name, "Child"))
			return false;
	}
	return true;
}

static bool is_done(struct sim *sim)
{
	FOR_CLIENTS_OF (&load_of_workflows, client, sim) {
		if (client->runs_wanted > 0)
			return false;
	}
	for (const struct flow_run *run = sim->runs; run != NULL; run = run->next) {
		if (!run->ended)
			return false;
	}
	return children_done(newest_machine(sim));
}

static void finish(struct sim *sim)
{
	struct known_key *key;
	struct known_key *next;
	while (sim->runs != NULL) {
		struct flow_run *run = sim->runs;
		sim->runs = run->next;
		mem_free(run);
	}
	HASH_ITER (hh, sim->keys, key, next) {
		HASH_DELETE(hh, sim->keys, key);
		mem_free(key);
	}
}

const struct sim_load load_of_workflows = {
	.name = "workflows",
	.summary = "workflows and functions, with signals, queues, workers and live output",
	.survives_lost_sessions = true,
	.needs_workers = true,
	.has_several_clients = true,
	.begin = begin,
	.finish = finish,
	.want = want,
	.fill = fill,
	.may_repeat = may_repeat,
	.compute = compute,
	.is_done = is_done,
	.answer = take_answer,
	.audit = workflows_audit,
	.check_end = workflows_check_end,
};
