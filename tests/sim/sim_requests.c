/* Sends requests to keyed functions that end when they are idle, and checks that each accepted request gets exactly one
 * reply.
 *
 * One client sends the numbers 1 to ASKS to two keys, each with a start of Till. It does not wait
 * for a reply before it sends the next request. Till replies with the negated number, in some cases after a run. It
 * refuses some numbers, and for a few it returns without replying. Now and then the client terminates an instance, or
 * reads an earlier reply. At the end it waits for every reply and every instance, so a lost one makes the run time out. */
#define SIM_STREAM LOAD_REQUESTS
#include "sim/sim_requests.h"

#include "base/json.h"
#include "coordinator/state/internal.h"
#include "coordinator/state/instances/requests.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "sim/sim_code.h"
#include "sim/sim_workflows.h"
#include "wire/start.h"

#include <inttypes.h>
#include <stdio.h>

#define ASKS 48
#define IDLE_MS 100
#define NEEDS_RUN(number) ((number) % 3 == 0)
#define IS_REFUSED(number) ((number) % 7 == 0)
#define IS_IGNORED(number) ((number) % 11 == 0)
#define STATE(name) CLUSTERD__WIRE__REPLY_STATE__REPLY_STATE_##name

enum action { ACTION_ASK, ACTION_LOOK, ACTION_TERMINATE, ACTION_AWAIT_REPLY, ACTION_AWAIT_END, ACTION_COUNT };

static struct {
	bool asking, done;
	enum action action;
	uint32_t number; /* that the action is about */
	uint32_t sent, replied, ended;
	uint64_t terminated; /* the newest instance that the client has tried to terminate */
	struct {
		uint64_t id, instance;
		Clusterd__Wire__ReplyState state;
	} asks[ASKS + 1];
} load;

/* --- the function --- */

void till_answer(struct slice entries, uint64_t until, struct buffer *out)
{
	struct json_iterator items;
	struct slice key;
	struct slice entry;
	struct slice last = SLICE("{}");
	struct slice request = SLICE("{}");
	json_iterate(&items, entries);
	while (json_next(&items, &key, &entry)) {
		if (entry_member(entry, "op").data == NULL && entry_number(entry, "seq") <= until) {
			last = entry;
			request = entry_number(entry, "request") != 0 ? entry : request;
		}
	}
	uint64_t number = entry_number(request, "value");
	uint64_t ref = entry_number(last, "ref") + 1;
	if (slice_is(entry_member(last, "type"), "\"failure\"") || (number != 0 && IS_IGNORED(number))) {
		buffer_append_string(out, "{\"op\":\"return\"}");
		return;
	}
	if (last.data == request.data && NEEDS_RUN(number)) {
		buffer_format(out,
		              "{\"op\":\"run\",\"ref\":%" PRIu64 ",\"name\":\"0\",\"retries\":500,\"backoff_ms\":20,"
		              "\"backoff_max_ms\":300,\"concurrency\":1,\"rate\":\"20/s\"}",
		              ref);
		return;
	}
	if (number != 0)
		buffer_format(out, "{\"op\":\"reply\",\"request\":%" PRIu64 ",%s%" PRIu64 "%s},",
		              entry_number(request, "request"), IS_REFUSED(number) ? "\"error\":\"" : "\"value\":-",
		              number, IS_REFUSED(number) ? "\"" : "");
	buffer_format(out, "{\"op\":\"signal\",\"ref\":%" PRIu64 ",\"name\":\"add\",\"timeout_ms\":%d}", ref, IDLE_MS);
}

/* --- the client --- */

static void choose(enum action action, uint32_t number)
{
	load.action = action;
	load.number = number;
}

static void choose_action(struct sim *sim)
{
	uint64_t dice = load.sent != 0 ? sim_below(sim, 100) : 100;
	if (dice < 15)
		choose(ACTION_LOOK, 1 + (uint32_t)sim_below(sim, load.sent));
	else if (load.sent < ASKS && dice < 19)
		choose(ACTION_TERMINATE, load.sent);
	else if (load.sent < ASKS && dice < 50)
		choose(ACTION_AWAIT_REPLY, load.sent); /* so that the next request meets an idle instance */
	else if (load.sent < ASKS)
		choose(ACTION_ASK, ++load.sent);
	else if (load.replied < ASKS)
		choose(ACTION_AWAIT_REPLY, ++load.replied);
	else
		choose(ACTION_AWAIT_END, ++load.ended);
}

static void asks_want(struct sim *sim, struct sim_client *client)
{
	if (workflows_prepare(sim, client) || !sim->has_functions || load.done || load.asking || sim_chance(sim, 30))
		return;
	choose_action(sim);
	load.asking = true;
	/* It may be sent again much later, so it has all that it needs. */
	uint64_t target = load.action == ACTION_TERMINATE || load.action == ACTION_AWAIT_END
	                          ? load.asks[load.number].instance
	                          : load.number;
	struct client_request *request = request_add(client, REQUEST_NUMBERED, NULL);
	request->number = (uint32_t)target * ACTION_COUNT + load.action;
	request->wait = load.action == ACTION_AWAIT_REPLY || load.action == ACTION_AWAIT_END;
	if (load.action == ACTION_TERMINATE && target > load.terminated)
		load.terminated = target;
}

static bool is_done(struct sim *sim)
{
	(void)sim;
	return load.done;
}

static void fill_ask(uint32_t number, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start start;
	static char names[][8] = {"Till", "till-0", "till-1", "add"};
	static char value[12];
	clusterd__wire__start__init(&start);
	start.process = names[0];
	start.key = names[1 + (number % 5 == 0)];
	start.signal = names[3];
	start.signal_value = (ProtobufCBinaryData){(size_t)snprintf(value, sizeof value, "%u", number),
	                                           (uint8_t *)value};
	start.ask = true;
	start_attach(message, &start);
}

static void asks_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	(void)sim;
	static Clusterd__Wire__AwaitReply await;
	static Clusterd__Wire__Control control;
	static Clusterd__Wire__Wait wait;
	uint32_t target = request->number / ACTION_COUNT;
	switch (request->number % ACTION_COUNT) {
	case ACTION_ASK:
		fill_ask(target, message);
		break;
	case ACTION_TERMINATE:
		clusterd__wire__control__init(message->control = &control);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CONTROL;
		control.instance = target;
		control.action = CLUSTERD__WIRE__CONTROL_ACTION__CONTROL_ACTION_TERMINATE;
		break;
	case ACTION_AWAIT_END:
		clusterd__wire__wait__init(message->wait = &wait);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_WAIT;
		wait.instance = target;
		break;
	default:
		clusterd__wire__await_reply__init(message->await_reply = &await);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_AWAIT_REPLY;
		await.request = load.asks[target].id;
		await.wait = request->wait;
		break;
	}
}

static bool is_possible(uint32_t number, const Clusterd__Wire__Reply *reply, struct slice payload)
{
	char expected[32];
	snprintf(expected, sizeof expected, IS_REFUSED(number) ? "{\"message\":\"%u\"}" : "-%u", number);
	if (reply->state == STATE(PENDING))
		return load.action != ACTION_AWAIT_REPLY;
	if (reply->state != STATE(UNANSWERED))
		return !IS_IGNORED(number) && reply->state == (IS_REFUSED(number) ? STATE(REFUSED) : STATE(REPLIED)) &&
		       slice_is(payload, expected);
	/* asks_audit checks that one which was not received had been redelivered. */
	return slice_is(entry_member(payload, "type"), "\"" NOT_RECEIVED "\"") || IS_IGNORED(number) ||
	       reply->instance <= load.terminated;
}

static void take_reply(struct sim *sim, const Clusterd__Wire__Reply *reply, struct slice payload)
{
	uint32_t number = load.number;
	if (load.asks[number].state != STATE(PENDING) &&
	    (load.asks[number].state != reply->state || load.asks[number].instance != reply->instance))
		sim_fail(sim, "request %" PRIu64 " had a reply, and now has another: %.*s", reply->request,
		         SLICE_ARGS(payload));
	if (!is_possible(number, reply, payload))
		sim_fail(sim, "request %" PRIu64 " with the number %u has the state %d and the reply %.*s",
		         reply->request, number, reply->state, SLICE_ARGS(payload));
	load.asks[number].id = reply->request;
	load.asks[number].instance = reply->instance;
	load.asks[number].state = reply->state;
}

static void asks_answer(struct sim *sim, const struct client_request *request, const Clusterd__Wire__Response *response,
                        struct slice payload)
{
	(void)request;
	const Clusterd__Wire__Error *error = response->error;
	if (error != NULL && (error->code != ERR_CONFLICT || load.action != ACTION_TERMINATE))
		sim_fail(sim, "action %d on request number %u is refused: %s", load.action, load.number, error->text);
	if (load.action != ACTION_TERMINATE && load.action != ACTION_AWAIT_END)
		take_reply(sim, response->reply, payload);
	load.done = load.ended == ASKS;
	load.asking = false;
}

/* --- checks --- */

#define EVENTS(kinds)                                                                                            \
	"(SELECT count(*) FROM pi_history AS h WHERE h.instance IN (SELECT id FROM pi_instance WHERE process = " \
	"'Till')"                                                                                                \
	" AND h.kind IN (" kinds ") AND h.detail ->> 'request' = r.id)"

static const char *const checks[] = {
	("SELECT 'request ' || id || ' is ' || state || ' and has ' || replies || ' replies' FROM (SELECT id, "
         "state, " EVENTS("'replied', 'refused', 'unanswered'") " AS replies FROM request AS r) WHERE replies <> "
                                                                "(state <> 'pending')"),
	("SELECT 'request ' || r.id || ' is pending, but workflow ' || i.id || ' has ended' FROM request AS r"
         " JOIN pi_instance AS i ON i.id = r.instance WHERE r.state = 'pending' AND i.finished_ms IS NOT NULL"
         " AND r.wants_reply"),
	("SELECT 'workflow ' || i.id || ' has completed without signal ' || r.id || ', and says nothing' FROM request "
         "AS r"
         " JOIN pi_instance AS i ON i.id = r.instance WHERE r.start ->> 'default' AND NOT received AND i.state = "
         "'completed'"
         " AND NOT EXISTS (SELECT 1 FROM pi_history WHERE instance = i.id AND kind = 'signal_unhandled')"),
	("SELECT 'request ' || id || ' was redelivered ' || moves || ' times' FROM (SELECT *, " EVENTS(
		"'redelivered'") " AS moves FROM request AS r) WHERE moves > 1 OR (moves = 0 AND state <> 'pending' "
                                 "AND NOT received)"),
	("SELECT 'the number ' || result || ' was received twice' FROM pi_call WHERE kind = 'signal' AND state = 'done'"
         " AND instance IN (SELECT id FROM pi_instance WHERE process = 'Till') GROUP BY result HAVING count(*) > 1"),
	("SELECT 'a reply of workflow ' || instance || ' was dropped' FROM pi_history WHERE kind = 'reply_warning'"),
};

static void asks_audit(struct sim *sim, sqlite3 *database)
{
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
}

const struct sim_load load_of_requests = {
	.name = "requests",
	.summary = "requests to functions, and their replies",
	.owns = (const char *const[]){"Till", NULL},
	.since = FEATURE_REQUESTS,
	.needs_workers = true,
	.want = asks_want,
	.fill = asks_fill,
	.answer = asks_answer,
	.audit = asks_audit,
	.is_done = is_done,
};

/* --- injected bugs --- */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
int __real_requests_end(struct machine *machine, struct running *running, const char *state);
int __wrap_requests_end(struct machine *machine, struct running *running, const char *state);
int __real_request_reply(struct machine *machine, struct running *running, const struct code_command *command);
int __wrap_request_reply(struct machine *machine, struct running *running, const struct code_command *command);
void __real_redelivery_describe(struct signal_source source, bool is_default, struct buffer *out);
void __wrap_redelivery_describe(struct signal_source source, bool is_default, struct buffer *out);

int __wrap_requests_end(struct machine *machine, struct running *running, const char *state)
{
	return sim_planted == PLANT_REQUEST_FORGOTTEN ? 0 : __real_requests_end(machine, running, state);
}

int __wrap_request_reply(struct machine *machine, struct running *running, const struct code_command *command)
{
	const struct catalog_request reopened = {.id = command->request, .received = true};
	int code = __real_request_reply(machine, running, command);
	if (code != 0 || sim_planted != PLANT_REPLY_REPEATED)
		return code;
	running->open_requests++;
	code = catalog_request_update(machine->catalog, &reopened);
	return code != 0 ? code : __real_request_reply(machine, running, command);
}

void __wrap_redelivery_describe(struct signal_source source, bool is_default, struct buffer *out)
{
	if (sim_planted != PLANT_NOT_REDELIVERED)
		__real_redelivery_describe(source, is_default, out);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
