/* Checks progress under a fault that does not heal. A majority of the servers stays connected, and the seed chooses what is
 * broken at the other nodes. One client starts workflows and jobs throughout. Their steps have no timeout, so only the
 * cluster can notice that one will never finish.
 *
 * A fault that leaves a path through a server may cost a short pause and no task. Any other may cost lost_after. In both
 * cases the problems must name what is broken, and nothing else. At the very end the fault is repaired, and they must go. */
#define SIM_STREAM LOAD_LIVENESS
#include "sim/sim_liveness.h"

#include "base/memory.h"
#include "node/node_internal.h"
#include "sim/sim_audit.h"
#include "sim/sim_bandwidth.h"
#include "sim/sim_net.h"
#include "wire/start.h"

#include <inttypes.h>
#include <stdio.h>

#define LOOK_MS 250
#define SETTLED_MS 10000 /* the cluster has formed */
#define BROKEN_MS 60000
#define REPAIRED_MS 60000
#define PAUSE_MS 3000       /* the cost of a fault that can be bypassed */
#define LOSS_MS 25000       /* that of an unusable node: lost_after and 5 s */
#define WORKFLOW_TRIPS 40   /* messages in a row, for new connections, an election and a workflow */
#define LARGE_PROBE_MS 5000 /* a node may work until its first large packet */
#define BULK_MS 2000        /* for each follower: commits wait until a large value has been sent to all */
#define WORKFLOWS_MAX 1024
#define CONNECTION (UINT64_C(1) << 40)

enum scenario { ONE_LINK, ALL_BUT_ONE_LINK, ALL_LINKS, FORGOTTEN, PROGRAMS_FAIL, SLOW_LINK, NAT, SCENARIO_COUNT };
enum run_phase { FORMING, WORKING, BROKEN, REPAIRED, DONE };

static const char first_source[] =
	"process Book(x: Number) -> Number { exec = [\"book\", x] retries = 1 backoff = 20ms }\n"
	"workflow Four(x: Number) -> [Number] { each n in [x, 2, 3, 4] { Book(n) } }\n"
	"job web { type = service count = 5 placement = spread exec = [\"serves\"] }\n"
	"job fenced { type = service count = 5 placement = spread exec = [\"serves\"] fence = true }\n";
static const char late_source[] =
	"job late { type = service count = 5 placement = spread exec = [\"serves\"] backoff = 200ms }\n"
	"job report { count = 5 placement = spread exec = [\"quick\"] backoff = 200ms retries = 2 }\n";

static struct {
	enum scenario scenario;
	enum run_phase phase;
	msec phase_ends;
	msec broken_at; /* from when the fault must have an effect */
	struct server *client, *victim;
	msec started[WORKFLOWS_MAX]; /* by the argument x */
	uint32_t start_count, completed_count;
	size_t earlier_calls; /* of the victim, before the fault */
	uint64_t suspicions;  /* of all nodes, once they have adapted to NAT */
	uint64_t session;
	uint32_t streams;
} run;

static uint64_t ask_catalog(struct sim *sim, char *take_sql)
{
	uint64_t number = audit_number(sim, reference_now(sim), take_sql);
	mem_free(take_sql);
	return number;
}

/* --- the client --- */

static void send_request(Clusterd__Wire__Request *message, struct slice payload)
{
	message->session = run.session;
	message->sequence = run.streams++;
	run.client->touched = true;
	node_request(run.client->node, CONNECTION, run.streams, message, payload);
}

static void open_session(void *subject, uint64_t unused1, uint64_t unused2)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession open = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	(void)subject;
	(void)unused1;
	(void)unused2;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	message.open_session = &open;
	send_request(&message, SLICE(""));
}

static bool liveness_response(struct server *server, uint64_t connection, uint32_t stream,
                              const Clusterd__Wire__Response *response, struct slice payload)
{
	struct sim *sim = server->sim;
	(void)stream;
	(void)payload;
	if (connection != CONNECTION)
		return bandwidth_response(sim, connection, response);
	if (response->error != NULL)
		sim_trace(sim, "the client is refused: %s", response->error->text);
	else if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_OPENED)
		run.session = response->opened->session;
	return true;
}

static void run_source(const char *source)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Register body = CLUSTERD__WIRE__REGISTER__INIT;
	Clusterd__Wire__SourceFile file = CLUSTERD__WIRE__SOURCE_FILE__INIT;
	Clusterd__Wire__SourceFile *files[] = {&file};
	char path[] = "liveness.flow";
	file.path = path;
	file.text = (ProtobufCBinaryData){strlen(source), (uint8_t *)(uintptr_t)source};
	body.files = files;
	body.n_files = 1;
	body.run_jobs = true;
	message.body_case = CLUSTERD__WIRE__REQUEST__BODY_REGISTER;
	message.register_ = &body;
	send_request(&message, SLICE(""));
}

/* The key makes it safe to repeat. */
static void start_workflow(uint32_t x)
{
	Clusterd__Wire__Request message = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Start start = CLUSTERD__WIRE__START__INIT;
	char name[] = "Four";
	char args[32];
	snprintf(args, sizeof args, "{\"x\":%u}", x);
	start.process = name;
	start.key = args;
	start_attach(&message, &start);
	send_request(&message, slice_of(args));
}

/* --- NAT --- */

bool liveness_has_nat(const struct sim *sim)
{
	return sim_has_load(sim, LOAD_LIVENESS) && sim->options.seed % SCENARIO_COUNT == NAT;
}

/* The seeds go through all combinations of the two agents. */
bool liveness_is_outbound_only(const struct server *server)
{
	return server->agent && liveness_has_nat(server->sim) &&
	       (server->sim->options.seed / SCENARIO_COUNT >> server->number % 2 & 1) != 0;
}

static uint64_t count_suspicions(const struct sim *sim)
{
	uint64_t count = 0;
	for (uint32_t i = 0; i < sim->server_count; i++)
		count += gossip_counts(sim->servers[i]->node->gossip)->suspicions;
	return count;
}

/* One agent also connects to the other, as it does for logs. */
static void routers_forget(void *subject, uint64_t one, uint64_t other)
{
	struct sim *sim = subject;
	struct path_member facts = sim->net->links[one][other].path.member;
	facts.connect = true;
	net_describe(sim->servers[one], sim->servers[other]->vote.node_id, facts);
	for (uint32_t from = 0; from < sim->server_count; from++) {
		for (uint32_t to = 0; to < sim->server_count; to++) {
			struct link *link = &sim->net->links[from][to];
			link->forgotten = link->state == OPEN &&
			                  (sim->net->behind_nat[from] || sim->net->behind_nat[to]);
		}
	}
}

static void nat_has_settled(void *subject, uint64_t unused1, uint64_t unused2)
{
	(void)unused1;
	(void)unused2;
	run.suspicions = count_suspicions(subject);
}

static void begin_nat(struct sim *sim)
{
	uint32_t agent = sim->founder_count;
	sim->net->behind_nat[agent] = sim->net->behind_nat[agent + 1] = true;
	sim_after(sim, BROKEN_MS / 4 + (msec)sim_below(sim, 5000), routers_forget, agent, agent + 1);
	sim_after(sim, BROKEN_MS * 2 / 3, nat_has_settled, 0, 0);
}

static void check_nat(struct sim *sim)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		struct gossip_statistics members;
		gossip_statistics(sim->servers[i]->node->gossip, &members);
		if (members.live != sim->server_count || members.deaf > 0)
			sim_fail(sim, "%s sees %zu live members, and has missed %u datagrams", sim->servers[i]->name,
			         members.live, members.deaf);
	}
	if (count_suspicions(sim) != run.suspicions)
		sim_fail(sim, "members keep suspecting each other behind NAT");
	if (!path_is_relayed(&sim->net->links[sim->founder_count][sim->founder_count + 1].path))
		sim_fail(sim, "one agent does not reach the other");
}

/* --- faults --- */

static void break_pair(struct sim *sim, const struct server *one, const struct server *other)
{
	enum net_fault fault = (enum net_fault)(1 + sim_below(sim, NET_FAULT_COUNT - 1));
	uint64_t directions = 1 + sim_below(sim, 3);
	if (fault == NET_DROPS_LARGE)
		run.broken_at = sim->now + LARGE_PROBE_MS;
	if (directions & 1)
		net_set_fault(one, other, fault);
	if (directions & 2)
		net_set_fault(other, one, fault);
}

static struct server *other_than(struct sim *sim, const struct server *server, uint32_t among)
{
	struct server *other = sim->servers[sim_below(sim, among)];
	return other != server ? other : sim->servers[(other->number + 1) % among];
}

static void begin_fault(struct sim *sim)
{
	run.victim = sim->servers[sim_below(sim, sim->server_count)];
	const struct server *partner = other_than(sim, run.victim, sim->founder_count);
	run.client = other_than(sim, run.scenario == ALL_LINKS ? run.victim : NULL, sim->server_count);
	run.victim->programs_fail = run.scenario == PROGRAMS_FAIL;
	run.earlier_calls = run.victim->call_count;
	run.broken_at = sim->now;
	sim_trace(sim, "--- scenario %d at %s; the client uses %s", run.scenario, run.victim->name, run.client->name);
	if (run.scenario == SLOW_LINK)
		bandwidth_begin(sim);
	if (run.scenario == NAT)
		begin_nat(sim);
	if (run.scenario == FORGOTTEN)
		net_forget_connections(sim);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *other = sim->servers[i];
		if (other != run.victim &&
		    (run.scenario == ALL_LINKS || run.scenario == (other == partner ? ONE_LINK : ALL_BUT_ONE_LINK)))
			break_pair(sim, run.victim, other);
	}
	if (sim_chance(sim, 25))
		net_refuse_blocked(sim);
}

/* --- checks --- */

static void check_workflows(struct sim *sim)
{
	msec limit = (run.scenario == ALL_LINKS ? LOSS_MS : PAUSE_MS) + WORKFLOW_TRIPS * (msec)net_latency(sim);
	limit += run.scenario == SLOW_LINK ? BULK_MS * (msec)(sim->founder_count - 1) : 0;
	for (uint32_t x = run.completed_count; x < run.start_count; x++) {
		uint64_t state = ask_catalog(
			sim,
			mem_format("SELECT 1 + (state = 'completed') FROM pi_instance WHERE key = '{\"x\":%u}'", x));
		if (state == 0)
			start_workflow(x);
		if (state == 2)
			run.completed_count += x == run.completed_count;
		else if (sim->now - run.started[x] > limit)
			sim_fail(sim, "the workflow with x = %u has not completed after %lld ms", x, (long long)limit);
	}
}

static void check_jobs(struct sim *sim)
{
	static const char *const checks[] = {
		("SELECT 'the service ' || name || ' lacks tasks' FROM job AS j WHERE type = 'service'"
	         " AND (SELECT count(*) FROM allocation WHERE job = j.id AND state = 'running') <> 5"),
		("SELECT 'the batch job has not completed'"
	         " WHERE NOT EXISTS (SELECT 1 FROM job WHERE name = 'report' AND state = 'completed')"),
		"SELECT 'allocation ' || id || ' was given up without need' FROM allocation WHERE state = 'lost'",
	};
	audit_expect_nothing(sim, reference_now(sim), checks, run.scenario == ALL_LINKS ? 2 : 3);
}

static bool has_problem(struct sim *sim, const char *kind, const char *subject)
{
	return ask_catalog(sim, mem_format("SELECT count(*) FROM problem WHERE kind GLOB '%s' AND subject GLOB '%s'",
	                                   kind, subject)) > 0;
}

static void check_link_problem(struct sim *sim, const struct server *from, const struct server *to)
{
	char subject[48];
	snprintf(subject, sizeof subject, "%s->%s", from->name, to->name);
	bool listed = has_problem(sim, "link_broken", subject);
	bool broken = !net_carries(from, to, SIZE_MAX) && !liveness_is_outbound_only(to);
	/* Agents do not talk to each other here, and a node without any link is a problem itself. */
	bool required = broken && !(from->agent && to->agent) && run.scenario != ALL_LINKS;
	if (listed ? !broken : required)
		sim_fail(sim, "the link %s is %s", subject, listed ? "a problem, but works" : "broken, but no problem");
}

static void check_problems(struct sim *sim)
{
	char link[48];
	snprintf(link, sizeof link, "*%s*", run.victim->name);
	if (run.phase == BROKEN && run.scenario == ALL_LINKS &&
	    !has_problem(sim, "node_unreachable", run.victim->name) && !has_problem(sim, "link_broken", link))
		sim_fail(sim, "no problem names %s, whose links are all broken", run.victim->name);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		bool may_be_unreachable = server == run.victim && run.scenario == ALL_LINKS && run.phase == BROKEN;
		if (!may_be_unreachable && has_problem(sim, "node_unreachable", server->name))
			sim_fail(sim, "%s is listed as unreachable", server->name);
		/* With many nodes, or as the leader, it may get too few steps to tell. */
		bool has_failed = server->programs_fail && server->call_count >= run.earlier_calls + 3;
		if (has_problem(sim, "node_failing", server->name) ? !server->programs_fail : has_failed)
			sim_fail(sim, "the problems are wrong about whether programs fail on %s", server->name);
		for (uint32_t k = 0; k < sim->server_count; k++)
			check_link_problem(sim, server, sim->servers[k]);
	}
}

/* --- the run --- */

static void end_phase(struct sim *sim)
{
	if (run.phase == FORMING) {
		run_source(first_source);
		run.phase_ends = sim->now + 3000 + (msec)sim_below(sim, 5000);
	} else if (run.phase == WORKING) {
		begin_fault(sim);
		run.phase_ends = sim->now + BROKEN_MS;
	} else {
		if (run.scenario == NAT && run.phase == BROKEN)
			check_nat(sim);
		check_problems(sim);
		check_jobs(sim);
		bandwidth_end(sim);
		net_heal(sim);
		run.victim->programs_fail = false;
		run_source("job again { count = 20 placement = spread exec = [\"quick\"] }");
		run.phase_ends = sim->now + REPAIRED_MS;
	}
	run.phase++;
}

static void look(void *subject, uint64_t count, uint64_t unused)
{
	struct sim *sim = subject;
	(void)unused;
	sim_after(sim, LOOK_MS, look, count + 1, 0);
	if (sim->now >= run.phase_ends)
		end_phase(sim);
	check_workflows(sim);
	if (run.phase == BROKEN && ask_catalog(sim, mem_string("SELECT count(*) FROM job WHERE name = 'late'")) == 0)
		run_source(late_source);
	if (run.phase == BROKEN && sim->now - run.broken_at > LOSS_MS + WORKFLOW_TRIPS * (msec)net_latency(sim))
		check_jobs(sim);
	if (count % (run.phase == REPAIRED ? 8 : 2) == 1) {
		run.started[run.start_count] = sim->now;
		start_workflow(run.start_count++);
	}
}

static void liveness_init(struct sim *sim)
{
	run.scenario = (enum scenario)(sim->options.seed % SCENARIO_COUNT);
	run.client = sim->servers[0];
	sim_after(sim, SETTLED_MS, open_session, 0, 0);
	sim_after(sim, SETTLED_MS + 1000, look, 0, 0);
}

bool liveness_done(struct sim *sim)
{
	(void)sim;
	return run.phase == DONE;
}

const struct sim_load load_of_liveness = {
	.name = "liveness",
	.summary = "alone: steps and jobs under one fault that does not heal",
	.nodes_min = 3,
	.excluded_faults = SIM_ALL,
	.begin = liveness_init,
	.response = liveness_response,
};
