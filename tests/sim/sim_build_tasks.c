/* The tasks of a worker job. Each connects to its node with its token, declares, and serves one function and one step. The
 * function runs an operation that is named after the build's dialect, waits for a signal, and calls the step. A task fails
 * the run if it is given an instance of another dialect, except for a trial. */
#define SIM_STREAM LOAD_BUILDS
#include "sim/sim_builds.h"

#include "base/json.h"
#include "base/memory.h"
#include "sim/sim_code.h"
#include "wire/frame.h"
#include "workflow/code/declaration.h"

#include <inttypes.h>
#include <stdio.h>
#include <utlist.h>

#define PATIENCE_MS 5000
#define DECLARATION                                                                                     \
	"{\"workflows\":[{\"name\":\"" BUILDS_WORKFLOW "\"}],\"steps\":[{\"name\":\"" BUILDS_STEP "\"," \
	"\"settings\":{\"retries\":500,\"backoff_ms\":20,\"backoff_max_ms\":300}}]}"

enum stage { STAGE_SESSION, STAGE_DECLARE, STAGE_OFFER, STAGE_SERVE };

struct held_call {
	struct call_id id;
	uint64_t receipt;
	struct text *input;
	struct text *result; /* NULL: the journal has not come yet */
	uint32_t stream;
	msec due;
	struct held_call *prev, *next;
};

struct task_worker {
	struct server *server;
	uint64_t number; /* of its task */
	char dialect;
	uint32_t life;       /* of the server, when it connected */
	uint64_t connection; /* 0: none. The next number is a trusted connection, for journals. */
	enum stage stage;
	uint64_t session;
	uint32_t stream;
	msec due; /* of its next request to open a session or declare */
	struct held_call *calls;
	struct task_worker *prev, *next;
};

static struct task_worker *workers;

static struct task_worker *worker_of(uint64_t connection)
{
	struct task_worker *worker = workers;
	while (worker != NULL && (worker->connection == 0 || connection - worker->connection > 1))
		worker = worker->next;
	return worker;
}

static void forget(struct task_worker *worker, struct held_call *call)
{
	DL_DELETE(worker->calls, call);
	text_release(call->input);
	text_release(call->result);
	mem_free(call);
}

static void forget_connection(struct task_worker *worker)
{
	while (worker->calls != NULL)
		forget(worker, worker->calls);
	worker->connection = 0;
}

static void destroy(struct task_worker *worker)
{
	forget_connection(worker);
	DL_DELETE(workers, worker);
	mem_free(worker);
}

/* --- the function --- */

static void answer_activation(struct sim *sim, char dialect, struct slice activation, struct slice journal,
                              struct buffer *out)
{
	struct slice values[3] = {0};
	uint64_t recorded = 0;
	bool matches = true;
	struct json_iterator items;
	struct slice key;
	struct slice entry;
	json_iterate(&items, entry_member(journal, "entries"));
	while (json_next(&items, &key, &entry)) {
		uint64_t ref = entry_number(entry, "ref");
		if (entry_member(entry, "op").data != NULL) {
			recorded++;
			matches = matches && (ref != 1 || entry_member(entry, "name").data[1] == dialect);
		} else if (ref >= 1 && ref <= 3 && entry_number(entry, "seq") <= entry_number(activation, "until")) {
			values[ref - 1] = entry_member(entry, "value");
		}
	}
	if (entry_member(activation, "check").data != NULL) {
		buffer_append_string(out, matches ? "{\"commands\":[]}" : "{\"blocked\":{\"reason\":\"mismatch\"}}");
		return;
	}
	bool is_stale = entry_number(journal, "answered") != entry_number(activation, "after");
	if (!matches && !is_stale)
		sim_fail(sim, "a build of dialect %c is to continue %.*s", dialect, SLICE_ARGS(journal));
	buffer_append_string(out, "{\"commands\":[");
	if (recorded == 0)
		buffer_format(out, "{\"op\":\"run\",\"ref\":1,\"name\":\"%c\",\"output\":%c}", dialect, dialect);
	else if (recorded == 1 && values[0].data != NULL)
		buffer_append_string(out, "{\"op\":\"signal\",\"ref\":2,\"name\":\"go\"}");
	else if (recorded == 2 && values[1].data != NULL)
		buffer_append_string(out, "{\"op\":\"call\",\"ref\":3,\"name\":\"" BUILDS_STEP "\",\"args\":{}}");
	else if (values[2].data != NULL)
		buffer_format(out, "{\"op\":\"return\",\"value\":[%.*s,%.*s]}", SLICE_ARGS(values[0]),
		              SLICE_ARGS(values[2]));
	buffer_append_string(out, "]}");
}

/* --- to the node --- */

static void connect_with_token(struct sim *sim, struct task_worker *worker, uint64_t allocation)
{
	struct token_key key;
	char token[32];
	snprintf(token, sizeof token, "task %" PRIu64, allocation);
	token_derive(slice_of(token), &key);
	worker->life = worker->server->life;
	worker->connection = sim->next_connection;
	sim->next_connection += 2;
	worker->stage = STAGE_SESSION;
	worker->due = 0;
	node_add_worker_credential(worker->server->node, &key, allocation, SLICE(""));
	if (!node_connection_authenticated(worker->server->node, worker->connection, key.identity))
		server_fail(worker->server, "refuses the token of allocation %" PRIu64, allocation);
}

static void disconnect(struct task_worker *worker)
{
	uint64_t connection = worker->connection;
	forget_connection(worker);
	node_connection_closed(worker->server->node, connection);
	node_connection_closed(worker->server->node, connection + 1);
}

static void introduce(struct sim *sim, struct task_worker *worker)
{
	static char path[] = DECLARATION_PATH;
	static char text[] = DECLARATION;
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession open = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	Clusterd__Wire__Register body = CLUSTERD__WIRE__REGISTER__INIT;
	Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT;
	Clusterd__Wire__SourceFile *files[] = {&file};
	file.path = path;
	file.text = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
	body.files = files;
	body.n_files = 1;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	message.open_session = &open;
	if (worker->stage == STAGE_DECLARE) {
		message.body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
		message.register_ = &body;
		message.session = worker->session;
		message.sequence = message.answered_below = 1;
	}
	worker->due = sim->now + PATIENCE_MS;
	node_request(worker->server->node, worker->connection, ++worker->stream, &message, SLICE(""));
}

static void offer(struct sim *sim, struct task_worker *worker)
{
	static char names[][20] = {BUILDS_STEP, BUILDS_WORKFLOW, "{\"workflow\":true}"};
	Clusterd__Wire__OfferedProcess step = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__OfferedProcess workflow = CLUSTERD__WIRE__OFFERED_PROCESS__INIT;
	Clusterd__Wire__OfferedProcess *list[] = {&step, &workflow};
	Clusterd__Wire__Offer message = CLUSTERD__WIRE__OFFER__INIT;
	struct error error = {0};
	step.name = names[0];
	workflow.name = names[1];
	workflow.signature = names[2];
	message.processes = list;
	message.n_processes = 2;
	message.credit = 1;
	worker->stage = STAGE_SERVE;
	if (node_worker_offer(worker->server->node, worker->connection, &message, &error) != 0)
		sim_fail(sim, "the offer of a task is refused: %s", error.text);
}

static void read_journal(struct sim *sim, struct task_worker *worker, struct held_call *call)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ReadJournal body = CLUSTERD__WIRE__READ_JOURNAL__INIT;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_READ_JOURNAL;
	message.read_journal = &body;
	body.instance = call->id.instance;
	call->stream = ++worker->stream;
	call->due = sim->now + 1000;
	node_request(worker->server->node, worker->connection + 1, call->stream, &message, SLICE(""));
}

static void send_result(struct sim *sim, struct task_worker *worker, struct held_call *call)
{
	Clusterd__Wire__Result message = CLUSTERD__WIRE__RESULT__INIT;
	struct text *result = text_hold(call->result);
	struct error error = {0};
	message.instance = call->id.instance;
	message.ref = call->id.ref;
	message.attempt = call->id.attempt;
	message.receipt = call->receipt;
	sim_trace(sim, "a task of dialect %c answers %" PRIu64 "/%u %s with %s", worker->dialect, call->id.instance,
	          call->id.ref, call->input->data, result->data);
	forget(worker, call);
	if (node_worker_result(worker->server->node, worker->connection, &message, text_slice(result), &error) != 0)
		sim_fail(sim, "the result of a task is refused: %s", error.text);
	text_release(result);
}

static void serve(struct sim *sim, struct task_worker *worker)
{
	struct held_call *call = worker->calls;
	while (call != NULL && call->due > sim->now)
		call = call->next;
	if (call != NULL)
		(call->result != NULL ? send_result : read_journal)(sim, worker, call);
	else if (worker->stage == STAGE_OFFER)
		offer(sim, worker);
	else if (worker->stage < STAGE_OFFER && worker->due <= sim->now)
		introduce(sim, worker);
	else
		return;
	worker->server->touched = true;
}

static void act(void *subject, uint64_t event, uint64_t number)
{
	struct sim *sim = subject;
	struct server *server;
	const struct sim_task *task = task_of_event(sim, event, &server);
	struct task_worker *worker = workers;
	bool alive = task != NULL && task->number == number && task->alive;
	while (worker->number != number)
		worker = worker->next;
	if (worker->life != server->life || !server_is_up(server))
		forget_connection(worker);
	if (!alive && worker->connection == 0) {
		destroy(worker);
		return;
	}
	sim_after(sim, 5 + (msec)sim_below(sim, 60), act, event, number);
	if (!server_answers(server))
		return;
	server->touched = server->touched || !alive || worker->connection == 0;
	if (!alive)
		disconnect(worker);
	else if (worker->connection == 0)
		connect_with_token(sim, worker, task->id);
	else
		serve(sim, worker);
}

void build_task_begins(struct server *server, struct sim_task *task)
{
	struct task_worker *worker = mem_zero(sizeof *worker);
	worker->server = server;
	worker->number = task->number;
	worker->dialect = task->kind[strlen(BUILDS_TASK_KIND)];
	DL_APPEND(workers, worker);
	sim_after(server->sim, (msec)sim_below(server->sim, 300), act, task_event(server, task), task->number);
}

/* --- from the node --- */

bool build_tasks_frame(struct sim *sim, uint64_t connection, int frame_type, const ProtobufCMessage *message,
                       struct slice payload)
{
	struct task_worker *worker = worker_of(connection);
	const Clusterd__Wire__Assignment *assignment = (const Clusterd__Wire__Assignment *)message;
	if (worker == NULL || frame_type != FRAME_ASSIGNMENT)
		return worker != NULL;
	struct held_call *call = mem_zero(sizeof *call);
	call->id = (struct call_id){assignment->instance, assignment->ref, assignment->attempt};
	call->receipt = assignment->receipt;
	call->input = text_create(payload);
	if (strcmp(assignment->process, BUILDS_STEP) == 0) {
		call->result = text_create((struct slice){&worker->dialect, 1});
		call->due = sim->now + (msec)sim_below(sim, 3000);
	}
	DL_APPEND(worker->calls, call);
	return true;
}

bool build_tasks_response(struct server *server, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Response *response, struct slice payload)
{
	struct sim *sim = server->sim;
	struct task_worker *worker = worker_of(connection);
	struct held_call *call;
	if (worker == NULL)
		return false;
	if (worker->stage < STAGE_OFFER && stream == worker->stream) {
		worker->due = response->error != NULL ? sim->now + 200 : 0;
		if (response->error == NULL && worker->stage == STAGE_SESSION)
			worker->session = response->opened->session;
		worker->stage = response->error == NULL ? worker->stage + 1 : STAGE_SESSION;
	}
	DL_SEARCH_SCALAR(worker->calls, call, stream, stream);
	if (call == NULL || call->result != NULL || response->error != NULL)
		return true;
	struct buffer answer = BUFFER_EMPTY;
	answer_activation(sim, worker->dialect, entry_member(text_slice(call->input), "activation"), payload, &answer);
	call->result = text_create(buffer_slice(&answer));
	call->due = 0;
	buffer_finish(&answer);
	return true;
}

void build_tasks_finish(struct sim *sim)
{
	(void)sim;
	while (workers != NULL)
		destroy(workers);
}
