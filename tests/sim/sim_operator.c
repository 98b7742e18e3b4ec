/* The operator's requests; see sim_operator.h. It looks at the reference catalog twice a second, which is also when the checks of
 * queues, deadlines and forks run. What it acts on is therefore often out of date, as for a person. */
#define SIM_STREAM LOAD_OPERATED
#include "sim/sim_operator.h"

#include "base/memory.h"
#include "sim/sim_audit.h"
#include "sim/sim_queues.h"
#include "sim/sim_workflows.h"
#include "wire/start.h"

#include <inttypes.h>
#include <stdio.h>

#define ACTIONS 90
#define ACTIONS_RESTORED 30
#define INSTANCES_MAX (ACTIONS + ACTIONS_RESTORED)
#define ACTION_EVERY 4 /* of the turns of each client, on average, times the number of clients */
#define LOOK_MS 500

enum action { ACTION_START, ACTION_LIMIT, ACTION_FORK, ACTION_RETRY, ACTION_CANCEL, ACTION_SIGNAL };

/* A workflow that the operator has started or forked, as it last saw it. */
struct instance_seen {
	uint64_t id, x;
	uint32_t last_ref;
	bool failed, wants_signal;
};

/* The requests refer to these by their index, since one may be sent again much later. */
struct order {
	enum action action;
	enum flow flow;
	uint64_t x;
	uint64_t instance;
	uint32_t number;  /* FORK: the first call that is not reused. LIMIT: the limit */
	uint32_t dice;    /* chooses the options */
	uint64_t created; /* the instance that the answer named */
};

static struct {
	struct order *orders;
	size_t order_count, order_capacity;
	struct instance_seen seen[INSTANCES_MAX];
	size_t seen_count;
	size_t inherited; /* instances that the cluster began with */
	uint32_t actions_left;
	uint32_t backup_at; /* when so few actions are left */
	bool wants_backup;
	uint64_t looked_at; /* the last entry of the log */
	uint64_t audited;   /* the last event of the history */
	uint64_t unfinished;
} load;

static char queue_names[][12] = {"mail", "user-1", "user-2"};
static char limit_patterns[][12] = {"mail", "user-*", "user-1", "*"};

/* --- looking --- */

static void read_instances(struct sim *sim, sqlite3 *database)
{
	sqlite3_stmt *statement = audit_prepare(
		sim, database,
		"SELECT id, args ->> 'x', (SELECT max(ref) FROM pi_call WHERE instance = id),"
		" state = 'failed', process = 'Function' AND EXISTS (SELECT 1 FROM pi_call AS c WHERE instance = id"
		" AND kind = 'signal' AND c.state = 'running') FROM pi_instance WHERE process <> 'Child' ORDER BY id");
	for (load.seen_count = 0; audit_row(sim, database, statement); load.seen_count++) {
		if (load.seen_count == INSTANCES_MAX)
			sim_fail(sim, "there are more workflows than requests");
		load.seen[load.seen_count] = (struct instance_seen){
			.id = (uint64_t)sqlite3_column_int64(statement, 0),
			.x = (uint64_t)sqlite3_column_int64(statement, 1),
			.last_ref = (uint32_t)sqlite3_column_int64(statement, 2),
			.failed = sqlite3_column_int(statement, 3),
			.wants_signal = sqlite3_column_int(statement, 4),
		};
	}
	sqlite3_finalize(statement);
	load.unfinished = audit_number(sim, database, "SELECT min(id) FROM pi_instance WHERE finished_ms IS NULL");
}

static void look(void *subject, uint64_t unused1, uint64_t unused2)
{
	struct sim *sim = subject;
	(void)unused1;
	(void)unused2;
	sim_after(sim, LOOK_MS, look, 0, 0);
	if (log_last(&sim->committed) == load.looked_at)
		return;
	load.looked_at = log_last(&sim->committed);
	sqlite3 *database = reference_now(sim);
	read_instances(sim, database);
	uint64_t last_event = audit_number(sim, database, "SELECT max(seq) FROM pi_history");
	if (last_event != load.audited) {
		queues_audit(sim, database);
		deadlines_audit(sim, database);
		forks_audit(sim, database);
	}
	load.audited = last_event;
	if (load.wants_backup && load.actions_left <= load.backup_at) {
		restore_take_backup(sim, database);
		load.wants_backup = false;
	}
}

static void operator_init(struct sim *sim)
{
	memset(&load, 0, sizeof load);
	load.actions_left = sim->restored.size != 0 ? ACTIONS_RESTORED : ACTIONS;
	load.wants_backup = sim->restored.size == 0;
	load.backup_at = (uint32_t)sim_below(sim, ACTIONS / 2);
	if (sim->restored.size != 0)
		read_instances(sim, reference_now(sim));
	load.inherited = load.seen_count;
	sim_after(sim, LOOK_MS, look, 0, 0);
}

/* --- choosing --- */

static void choose_start(struct sim *sim, struct order *order)
{
	static const enum flow flows[] = {FLOW_PAIR,    FLOW_LOOP,    FLOW_EACH,     FLOW_SLEEP,
	                                  FLOW_SIGNAL,  FLOW_JOBS,    FLOW_SAGA,     FLOW_RACE,
	                                  FLOW_BRITTLE, FLOW_BRITTLE, FLOW_FUNCTION, FLOW_FUNCTION};
	order->action = ACTION_START;
	order->flow = flows[sim_below(sim, sizeof flows / sizeof flows[0])];
	order->x = 1000 + sim->next_x++;
	/* Nobody sends it the signal, so only its deadline ends it. */
	if (order->flow == FLOW_SIGNAL && deadline_of(order->x) == 0)
		order->flow = FLOW_NESTED;
}

/* One of the newest eight, or any one that has failed. */
static const struct instance_seen *choose_instance(struct sim *sim, uint32_t failed_percent)
{
	size_t first = sim_below(sim, load.seen_count);
	for (size_t i = sim_chance(sim, failed_percent) ? 0 : load.seen_count; i < load.seen_count; i++) {
		if (load.seen[(first + i) % load.seen_count].failed)
			return &load.seen[(first + i) % load.seen_count];
	}
	return &load.seen[load.seen_count - 1 - first % 8];
}

static void choose_action(struct sim *sim, struct order *order)
{
	uint64_t dice = sim_below(sim, 100);
	if (dice < 40 || load.seen_count == 0) {
		choose_start(sim, order);
	} else if (dice < 55) {
		order->action = ACTION_LIMIT;
		order->number = (uint32_t)sim_below(sim, 5);
	} else if (dice < 82) {
		const struct instance_seen *origin = choose_instance(sim, 25);
		for (int i = 0; i < 3 && origin->last_ref < 2; i++) /* Only a later call has results before it. */
			origin = &load.seen[sim_below(sim, load.seen_count)];
		order->action = ACTION_FORK;
		order->instance = origin->id;
		order->x = origin->x;
		order->number = sim_chance(sim, 30) ? origin->last_ref : (uint32_t)sim_below(sim, origin->last_ref + 1);
	} else {
		order->action = dice < 95 ? ACTION_RETRY : ACTION_CANCEL;
		order->instance = choose_instance(sim, order->action == ACTION_RETRY ? 100 : 0)->id;
	}
}

static bool choose_signal(struct order *order)
{
	for (size_t i = 0; i < load.seen_count; i++) {
		struct instance_seen *seen = &load.seen[i];
		if (seen->wants_signal) {
			seen->wants_signal = false;
			*order = (struct order){.action = ACTION_SIGNAL, .instance = seen->id, .x = seen->x};
			return true;
		}
	}
	return false;
}

static void operator_want(struct sim *sim, struct sim_client *client)
{
	struct order order = {.dice = (uint32_t)random_next(sim_random(sim))};
	if (workflows_prepare(sim, client) || !sim->has_functions || !sim->has_scoped_flows)
		return;
	if (!choose_signal(&order)) {
		if (load.actions_left == 0 || sim_below(sim, (uint64_t)ACTION_EVERY * sim->client_count) != 0)
			return;
		load.actions_left--;
		choose_action(sim, &order);
	}
	mem_grow(load.orders, load.order_capacity, load.order_count + 1);
	load.orders[load.order_count] = order;
	request_add(client, REQUEST_NUMBERED, NULL)->number = (uint32_t)load.order_count++;
}

/* --- requests and their answers --- */

static void fill_start(struct sim *sim, const struct order *order, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__Start start;
	static char key[24];
	clusterd__wire__start__init(&start);
	snprintf(key, sizeof key, "key-%" PRIu64, order->x);
	start.process = (char *)(uintptr_t)flow_name(order->flow);
	if (order->dice % 2 == 0)
		start.key = key;
	if (order->dice % 5 != 0)
		start.queue = queue_names[order->dice % 3];
	start.delay_ms = order->dice % 7 < 2 ? 1 + order->dice % 1500 : 0;
	start.deadline_ms = (uint64_t)deadline_of(order->x);
	buffer_format(&sim->scratch, "{\"x\":%" PRIu64 "}", order->x);
	start_attach(message, &start);
}

static void operator_fill(struct sim *sim, const struct client_request *request, Clusterd__Wire__Request *message)
{
	static Clusterd__Wire__SetQueueLimit limit;
	static Clusterd__Wire__Fork fork;
	static Clusterd__Wire__Retry retry;
	static Clusterd__Wire__Cancel cancel;
	static Clusterd__Wire__Signal signal;
	const struct order *order = &load.orders[request->number];
	switch (order->action) {
	case ACTION_START:
		fill_start(sim, order, message);
		break;
	case ACTION_LIMIT:
		clusterd__wire__set_queue_limit__init(message->set_queue_limit = &limit);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SET_QUEUE_LIMIT;
		limit.pattern = limit_patterns[order->dice % 4];
		limit.concurrency = order->number;
		break;
	case ACTION_FORK:
		clusterd__wire__fork__init(message->fork = &fork);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_FORK;
		fork.instance = order->instance;
		fork.from_ref = order->number;
		fork.force = order->dice % 2 == 0;
		fork.once = order->dice % 5 == 0;
		break;
	case ACTION_RETRY:
		clusterd__wire__retry__init(message->retry = &retry);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_RETRY;
		retry.instance = order->instance;
		break;
	case ACTION_CANCEL:
		clusterd__wire__cancel__init(message->cancel = &cancel);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_CANCEL;
		cancel.instance = order->instance;
		break;
	case ACTION_SIGNAL:
		clusterd__wire__signal__init(message->signal = &signal);
		message->body_case = CLUSTERD__WIRE__REQUEST__BODY_SIGNAL;
		signal.instance = order->instance;
		signal.name = (char *)(uintptr_t)flow_signal_name(FLOW_FUNCTION, 0);
		signal.key = (char *)(uintptr_t)"\"k\"";
		flow_signal_value(FLOW_FUNCTION, order->x, 0, &sim->scratch);
		break;
	}
}

/* The leader refuses a signal to a failed workflow without a log entry, so a repeat after a retry is a new signal. */
static bool operator_may_repeat(const struct client_request *request)
{
	return load.orders[request->number].action != ACTION_SIGNAL;
}

static bool may_refuse(const struct order *order, int code)
{
	switch (order->action) {
	case ACTION_START:
		return false;
	case ACTION_LIMIT:
		return code == ERR_NOT_FOUND && order->number == 0;
	case ACTION_FORK: /* Only a forced fork from the beginning, without `once`, is always accepted. */
		return code == ERR_CONFLICT && (order->number != 0 || order->dice % 2 != 0 || order->dice % 5 == 0);
	default:
		return code == ERR_CONFLICT;
	}
}

static void operator_answer(struct sim *sim, const struct client_request *request,
                            const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	static const char *const words[] = {"start", "limit", "fork", "retry", "cancellation", "signal"};
	struct order *order = &load.orders[request->number];
	const Clusterd__Wire__Error *error = response->error;
	if (error != NULL && !may_refuse(order, error->code))
		sim_fail(sim, "the operator's %s is refused: %s", words[order->action], error->text);
	if (error == NULL && (order->action == ACTION_START || order->action == ACTION_FORK))
		order->created = response->started->instance;
	sim->counts[COUNT_LIMITS] += error == NULL && order->action == ACTION_LIMIT;
	sim->counts[COUNT_FORKS] += error == NULL && order->action == ACTION_FORK;
	sim_trace(sim, "the operator's %s (workflow %" PRIu64 ", %u) gives %" PRIu64 " %s", words[order->action],
	          order->instance, order->number, order->created, error != NULL ? error->text : "");
}

/* --- the end --- */

bool operator_has_acted(void)
{
	return load.actions_left == 0;
}

static bool operator_done(struct sim *sim)
{
	return load.actions_left == 0 && !load.wants_backup && load.unfinished == 0 &&
	       load.looked_at == log_last(&sim->committed);
}

static void operator_explain(struct sim *sim)
{
	static const char *const unfinished[] = {
		"SELECT 'workflow ' || id || ' (' || process || ') does not finish: ' || coalesce(phase, 'running')"
		" FROM pi_instance WHERE finished_ms IS NULL ORDER BY phase NOT NULL",
	};
	audit_expect_nothing(sim, reference_now(sim), unfinished, 1);
}

static void check_acknowledged(struct sim *sim, sqlite3 *database, const struct order *order)
{
	char *sql = mem_format(
		"SELECT count(*) FROM pi_instance LEFT JOIN pi_history ON instance = id AND kind = 'forked'"
		" WHERE id = %" PRIu64 " AND args ->> 'x' = %" PRIu64 " AND coalesce(detail ->> 'origin', 0) = %" PRIu64
		" AND coalesce(detail ->> 'from', 0) = %u",
		order->created, order->x, order->instance, order->number);
	if (audit_number(sim, database, sql) != 1)
		sim_fail(sim, "workflow %" PRIu64 " is not what was acknowledged", order->created);
	mem_free(sql);
}

static void check_result(struct sim *sim, sqlite3_stmt *row)
{
	uint64_t x = (uint64_t)sqlite3_column_int64(row, 2);
	enum flow flow = FLOW_PAIR;
	while (!slice_is(audit_text(row, 1), flow_name(flow)))
		flow++;
	buffer_clear(&sim->scratch);
	if (flow == FLOW_FUNCTION) /* Both of its signals have the same value here. */
		buffer_format(&sim->scratch,
		              "[%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 ",%" PRIu64 "]", x, 2 * x,
		              2 * x, 2 * x, x, x);
	else
		flow_expected(flow, x, 0, &sim->scratch);
	if (!slice_equal(buffer_slice(&sim->scratch), audit_text(row, 3)))
		sim_fail(sim, "workflow %lld (%s) has the result %.*s instead of %s", sqlite3_column_int64(row, 0),
		         flow_name(flow), SLICE_ARGS(audit_text(row, 3)), buffer_string(&sim->scratch));
}

static void operator_check_end(struct server *server)
{
	struct sim *sim = server->sim;
	sqlite3 *database = reference_now(sim);
	static const char *const checks[] = {
		("SELECT 'workflow ' || id || ' (' || process || ') is ' || state || ': ' || coalesce(error, '')"
	         " FROM pi_instance WHERE state NOT IN ('completed', 'cancelled')"
	         " AND NOT (state = 'failed' AND process IN ('Brittle', 'Function'))"),
		"SELECT 'a timer of workflow ' || instance || ' is left' FROM timer",
	};
	size_t count = load.inherited;
	audit_expect_nothing(sim, database, checks, sizeof checks / sizeof checks[0]);
	for (size_t i = 0; i < load.order_count; i++) {
		if (load.orders[i].created != 0) {
			check_acknowledged(sim, database, &load.orders[i]);
			count++;
		}
	}
	if (count != load.seen_count)
		sim_fail(sim, "there are %zu workflows, and %zu were started, forked or restored", load.seen_count,
		         count);
	sqlite3_stmt *statement = audit_prepare(sim, database,
	                                        "SELECT id, process, args ->> 'x', result FROM pi_instance"
	                                        " WHERE state = 'completed' AND process <> 'Child'");
	while (audit_row(sim, database, statement))
		check_result(sim, statement);
	sqlite3_finalize(statement);
	sim->counts[COUNT_DEADLINES] = audit_number(sim, database,
	                                            "SELECT count(*) FROM pi_history WHERE kind = 'deadline_exceeded'");
	mem_free(load.orders);
}

const struct sim_load load_of_operated = {
	.name = "operated",
	.summary = "alone: queue limits, deadlines and forks, and then a restore; seeds 7, 15, 23 and so on",
	.needs_workers = true,
	.has_several_clients = true,
	.begin = operator_init,
	.want = operator_want,
	.fill = operator_fill,
	.answer = operator_answer,
	.may_repeat = operator_may_repeat,
	.explain = operator_explain,
	.check_end = operator_check_end,
	.is_done = operator_done,
	.audit = workflows_audit,
};
