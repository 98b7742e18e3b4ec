#include "sim/sim_client.h"
#include "sim/sim_jobs.h"

#include "base/memory.h"

#include <inttypes.h>
#include <stdio.h>

/* How clients ask for what their loads want. */

#define KEEP_ALIVE_MS 2000
#define CLIENTS_PER_LOAD 5

static uint32_t next_stream = 1;

/* --- streams ------------------------------------------------------------------------------------------------------- */

struct pending *pending_add(struct sim *sim, struct sim_client *client, enum pending_kind kind)
{
	struct pending *pending = mem_zero(sizeof *pending);
	pending->since = sim->now;
	pending->stream = next_stream++;
	pending->kind = kind;
	TAILQ_INSERT_TAIL(&client->pending, pending, link);
	return pending;
}

void pending_drop(struct sim_client *client, struct pending *pending)
{
	struct client_request *request = pending->kind == PENDING_REQUEST ? request_find(client, pending->sequence) : NULL;
	if (request != NULL)
		request->answer_pending--;
	TAILQ_REMOVE(&client->pending, pending, link);
	mem_free(pending);
}

static bool pending_has(const struct sim_client *client, enum pending_kind kind, const struct flow_run *run)
{
	const struct pending *pending;
	TAILQ_FOREACH(pending, &client->pending, link) {
		if (pending->kind == kind && pending->run == run)
			return true;
	}
	return false;
}

static void ask(struct sim_client *client, uint32_t stream, const Clusterd__Wire__Request *message, struct slice payload)
{
	client->server->touched = true;
	node_request(client->server->node, client->connection, stream, message, payload);
}

/* The process that it is connected to listens. */
static bool answers(const struct sim_client *client)
{
	return client->server != NULL && server_answers(client->server);
}

/* --- requests ------------------------------------------------------------------------------------------------------ */

struct client_request *request_find(struct sim_client *client, uint64_t sequence)
{
	struct client_request *request;
	TAILQ_FOREACH(request, &client->requests, link) {
		if (request->sequence == sequence)
			return request;
	}
	return NULL;
}

void request_forget(struct sim_client *client, struct client_request *request)
{
	TAILQ_REMOVE(&client->requests, request, link);
	text_release(request->answer);
	mem_free(request);
}

struct client_request *request_add(struct sim_client *client, enum request_kind kind, struct flow_run *run)
{
	struct client_request *request = mem_zero(sizeof *request);
	request->client = client;
	request->load = client->load;
	request->kind = kind;
	request->sequence = client->next_sequence++;
	request->run = run;
	if (run != NULL)
		run->busy = true;
	TAILQ_INSERT_TAIL(&client->requests, request, link);
	return request;
}

uint32_t client_open_requests(const struct sim_client *client)
{
	const struct client_request *request;
	uint32_t count = 0;
	TAILQ_FOREACH(request, &client->requests, link)
		count += !request->answered;
	return count;
}

void client_session_lost(struct sim *sim, struct sim_client *client)
{
	struct client_request *request;
	struct client_request *next;
	struct pending *pending;
	(void)sim;
	TAILQ_FOREACH(pending, &client->pending, link)
		pending->kind = PENDING_READY; /* means nothing any more */
	client->session = 0;
	client->deserted = false;
	client->next_sequence = 1;
	client->answered_below = 1;
	for (request = TAILQ_FIRST(&client->requests); request != NULL; request = next) {
		next = TAILQ_NEXT(request, link);
		if (request->answered) {
			request_forget(client, request);
			continue;
		}
		request->sequence = client->next_sequence++;
		request->answer_pending = 0;
		request->sent = false;
	}
}

static void send_request(struct sim *sim, struct sim_client *client, struct client_request *request)
{
	static const char *const words[] = {"request", "start", "signal", "cancel", "retry", "register", "register job",
	                                    "run job", "dispatch job", "stop job", "scale job", "rollout", "eligibility", "drain"};
	_Static_assert(sizeof words / sizeof words[0] == REQUEST_DRAIN + 1, "each kind of request needs a word");
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	buffer_clear(&sim->scratch);
	request->load->fill(sim, request, &message);
	if (sim->options.plant == PLANT_SEQUENCE_RENEWED && request->kind == REQUEST_START && request->ever_sent &&
	    request->answer_pending == 0)
		request->sequence = client->next_sequence++;
	request->ever_sent = true;
	message.session = client->session;
	message.sequence = request->sequence;
	message.answered_below = client->answered_below;
	struct pending *pending = pending_add(sim, client, PENDING_REQUEST);
	pending->sequence = request->sequence;
	pending->waits = request->wait;
	request->answer_pending++;
	request->sent = true;
	sim_trace(sim, "client %" PRIu64 " (%s): %s, sequence %" PRIu64 " of session %" PRIu64 " (workflow %" PRIu64 ", x %" PRIu64 ")",
	          client->number, request->load->name, words[request->kind], request->sequence, client->session,
	          request->run != NULL ? request->run->id : request->job != NULL ? request->job->id : 0,
	          request->run != NULL ? request->run->x : 0);
	ask(client, pending->stream, &message, buffer_slice(&sim->scratch));
}

static void send_open(struct sim *sim, struct sim_client *client)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession body = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	message.open_session = &body;
	client->opening = true;
	ask(client, pending_add(sim, client, PENDING_OPEN)->stream, &message, SLICE(""));
}

static void send_status(struct sim *sim, struct sim_client *client)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Status body = CLUSTERD__WIRE__STATUS__INIT;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_STATUS;
	message.status = &body;
	message.session = client->session;
	body.wait_ready = true;
	client->spoke = sim->now;
	ask(client, pending_add(sim, client, PENDING_READY)->stream, &message, SLICE(""));
}

static void send_wait(struct sim *sim, struct sim_client *client, struct flow_run *run)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Wait body = CLUSTERD__WIRE__WAIT__INIT;
	struct pending *pending = pending_add(sim, client, PENDING_WAIT);
	pending->run = run;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
	message.wait = &body;
	message.session = client->session;
	body.instance = run->id;
	ask(client, pending->stream, &message, SLICE(""));
}

static void send_watch(struct sim *sim, struct sim_client *client, struct flow_run *run)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Watch body = CLUSTERD__WIRE__WATCH__INIT;
	struct pending *pending = pending_add(sim, client, PENDING_WATCH);
	pending->run = run;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_WATCH;
	message.watch = &body;
	body.instance = run->id;
	ask(client, pending->stream, &message, SLICE(""));
}

/* --- what a client wants next -------------------------------------------------------------------------------------- */

static void want(struct sim *sim, struct sim_client *client)
{
	const struct machine *machine = client->load->since != 0 ? newest_machine(sim) : NULL;
	if (client->load->since == 0 || (machine != NULL && machine_version(machine) >= client->load->since))
		client->load->want(sim, client);
}

bool clients_done(const struct sim *sim)
{
	for (size_t i = 0; i < sim->client_count; i++) {
		if (sim->clients[i].session == 0 || client_open_requests(&sim->clients[i]) > 0)
			return false;
	}
	return true;
}

/* --- coming, asking, leaving --------------------------------------------------------------------------------------- */

static void forget_connection(struct sim_client *client)
{
	struct client_request *request;
	while (!TAILQ_EMPTY(&client->pending))
		pending_drop(client, TAILQ_FIRST(&client->pending));
	TAILQ_FOREACH(request, &client->requests, link)
		request->sent = false;
	client->connection = 0;
	client->server = NULL;
	client->opening = false;
	client->reset = false;
}

static void disconnect(struct sim *sim, struct sim_client *client)
{
	uint64_t connection = client->connection;
	struct server *server = client->server;
	sim_trace(sim, "client %" PRIu64 " closes its connection", client->number);
	forget_connection(client);
	server->touched = true;
	node_connection_closed(server->node, connection);
}

static void leave_silently(struct sim *sim, struct sim_client *client)
{
	struct server *server = client->server;
	uint64_t connection = client->connection;
	sim_trace(sim, "client %" PRIu64 " gives up on %s", client->number, server->name);
	forget_connection(client);
	if (server_is_up(server))
		server_closes_later(server, connection);
}

/* Leaves for longer than its session lives, when all that it waits for can be asked again in another one. */
static bool desert(struct sim *sim, struct sim_client *client)
{
	const struct client_request *request;
	TAILQ_FOREACH(request, &client->requests, link) {
		if (!request->answered && request->kind != REQUEST_START)
			return false;
	}
	sim_trace(sim, "client %" PRIu64 " leaves", client->number);
	client->may_desert = false;
	client->deserted = true;
	client->deserted_below = client->next_sequence;
	client->away_until = sim->now + 70000;
	disconnect(sim, client);
	return true;
}

static void send_all(struct sim *sim, struct sim_client *client)
{
	struct client_request *request;
	struct client_request *next;
	bool again = sim_faulty(sim, SIM_CLIENTS);
	for (request = TAILQ_FIRST(&client->requests); request != NULL && answers(client) && !client->reset; request = next) {
		next = TAILQ_NEXT(request, link);
		if (!request->answered && !request->sent)
			send_request(sim, client, request);
		else if (again && request->sequence >= client->answered_below && sim_chance(sim, 5) &&
		         (request->load->may_repeat == NULL || request->load->may_repeat(request))) /* the answer must be the same */
			send_request(sim, client, request);
		if (request->answered && request->sequence < client->answered_below &&
		    request->answer_pending == 0)
			request_forget(client, request);
	}
}

static void forget_ended(struct sim_client *client)
{
	for (struct flow_run **place = &client->runs; *place != NULL;) {
		if ((*place)->ended)
			*place = (*place)->next_own;
		else
			place = &(*place)->next_own;
	}
}

static void ask_about(struct sim *sim, struct sim_client *client)
{
	for (struct flow_run *run = client->runs; run != NULL && answers(client); run = run->next_own) {
		if (run->id == 0)
			continue;
		if (!run->ended && !run->failed && !run->busy && !pending_has(client, PENDING_WAIT, run) &&
		    (sim->calm || sim_chance(sim, 20)))
			send_wait(sim, client, run);
		else if (!run->ended && sim_chance(sim, 2) && !pending_has(client, PENDING_WATCH, run))
			send_watch(sim, client, run);
	}
}

static void take_back(struct sim *sim, struct sim_client *client)
{
	struct pending *pending;
	TAILQ_FOREACH(pending, &client->pending, link) {
		if ((pending->kind == PENDING_WAIT || pending->kind == PENDING_WATCH) && sim_chance(sim, 5)) {
			client->server->touched = true;
			node_request_cancelled(client->server->node, client->connection, pending->stream);
			pending_drop(client, pending);
			return;
		}
	}
}

static void raise_answered_below(struct sim *sim, struct sim_client *client)
{
	struct client_request *request;
	uint64_t below = client->next_sequence;
	TAILQ_FOREACH(request, &client->requests, link) {
		if ((!request->answered || request->answer_pending > 0) && request->sequence < below)
			below = request->sequence;
	}
	if (below > client->answered_below && sim_chance(sim, 30))
		client->answered_below = below;
}

/* What it asked has not been answered for too long: perhaps another server answers. */
static bool impatient(const struct sim *sim, const struct sim_client *client)
{
	const struct pending *pending;
	TAILQ_FOREACH(pending, &client->pending, link) {
		bool waits = pending->kind == PENDING_WAIT || pending->kind == PENDING_WATCH || pending->waits;
		if (!waits && sim->now - pending->since > client->patience)
			return true;
	}
	return false;
}

static void connect_to_some(struct sim *sim, struct sim_client *client)
{
	struct server *server = machines_some(sim);
	if (!server_answers(server))
		return;
	client->server = server;
	client->connection = sim->next_connection++;
	sim_trace(sim, "client %" PRIu64 " connects to %s", client->number, server->name);
	send_status(sim, client);
}

static void act(void *subject, uint64_t which, uint64_t unused)
{
	struct sim *sim = subject;
	struct sim_client *client = &sim->clients[which];
	bool faulty = sim_faulty(sim, SIM_CLIENTS);
	(void)unused;
	sim_after(sim, 5 + (msec)sim_below(sim, 120), act, which, 0);
	if (sim->now < client->away_until)
		return;
	if (client->server == NULL) {
		connect_to_some(sim, client);
		return;
	}
	if (!answers(client)) { /* it would ask, and wait for nothing */
		msec asked = client->spoke > client->heard ? client->spoke : client->heard;
		if (impatient(sim, client) || (sim->founder_count > 1 && sim->now - asked > KEEP_ALIVE_MS + client->patience))
			leave_silently(sim, client);
		return;
	}
	if (client->reset || impatient(sim, client) || (faulty && sim_chance(sim, 2))) {
		sim->counts[COUNT_CLIENTS]++;
		disconnect(sim, client);
		return;
	}
	if (client->session == 0) {
		if (!client->opening)
			send_open(sim, client);
	} else if (faulty && client->may_desert && client->runs_wanted < RUNS_PER_CLIENT / 2 && desert(sim, client)) {
		return;
	} else {
		forget_ended(client);
		raise_answered_below(sim, client);
		if (client_open_requests(client) < OPEN_REQUESTS)
			want(sim, client);
		send_all(sim, client);
		ask_about(sim, client);
		if (sim->now - client->spoke > KEEP_ALIVE_MS && answers(client))
			send_status(sim, client);
		if (faulty && answers(client))
			take_back(sim, client);
	}
}

static void add_client(struct sim *sim, const struct sim_load *load)
{
	struct sim_client *client = &sim->clients[sim->client_count];
	client->load = load;
	client->number = sim->client_count++;
	client->next_sequence = client->answered_below = 1;
	client->patience = sim->founder_count > 1 ? 500 + (msec)sim_below(sim, 4000) : MSEC_NEVER;
	TAILQ_INIT(&client->requests);
	TAILQ_INIT(&client->pending);
	sim_after(sim, (msec)sim_below(sim, 200), act, client->number, 0);
}

void clients_init(struct sim *sim)
{
	sim->clients = mem_array(LOAD_COUNT * CLIENTS_PER_LOAD, sizeof *sim->clients);
	FOR_LOADS_WITH(want, load, sim) {
		for (int count = !load->has_several_clients ? 1 : sim->founder_count > 1 ? CLIENTS_PER_LOAD : 3; count > 0; count--)
			add_client(sim, load);
	}
}

void clients_down(struct server *server)
{
	struct sim *sim = server->sim;
	for (size_t i = 0; i < sim->client_count; i++) {
		if (sim->clients[i].server == server)
			forget_connection(&sim->clients[i]);
	}
}

void clients_finish(struct sim *sim)
{
	for (size_t i = 0; i < sim->client_count; i++) {
		struct sim_client *client = &sim->clients[i];
		forget_connection(client);
		while (!TAILQ_EMPTY(&client->requests))
			request_forget(client, TAILQ_FIRST(&client->requests));
	}
	mem_free(sim->clients);
}

void request_fill_registration(const struct buffer *text, bool runs_jobs, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Register body = CLUSTERD__WIRE__REGISTER__INIT;
	static Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT, *files[] = {&file};
	static char path[] = "load.flow";
	file.path = path;
	file.text = (ProtobufCBinaryData){text->size, (uint8_t *)text->data};
	body.files = files;
	body.n_files = 1;
	body.run_jobs = runs_jobs;
	message->body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	message->register_ = &body;
}
