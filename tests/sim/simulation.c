#include "sim/sim_jobs.h"
#include "sim/pages.h"
#include "sim/sim_bugs.h"
#include "sim/sim_clock.h"
#include "sim/sim_liveness.h"
#include "sim/sim_replacing.h"
#include "sim/sim_mix.h"
#include "sim/sim_operator.h"

#include "base/memory.h"
#include "catalog/tables/problems.h"
#include "coordinator/state/internal.h"
#include "node/node_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* A run from its beginning to its end. */

#define LONGEST_MS (6 * SIM_LONG_RUN_MS)
/* Once nothing fails any more everything must be finished within this time; then history expires. */
#define CALM_LIMIT_MS (5 * 60 * 1000)
#define SPINS_MAX 20000
#define DRAIN_MS 3000
#define SMALL_PAGE 1024
#define DONE_CHECK_MS 200

const char *const sim_fault_names[] = {"power",   "kill",    "stop",      "io",  "space", "clock", "calls",
                                       "workers", "clients", "partition", "net", "pause", "slow",
                                       "members", "flip",    NULL};

/* --- what is to happen --------------------------------------------------------------------------------------------- */

static void add_event(struct sim *sim, struct server *server, uint32_t life, msec delay, schedule_action *action,
                      uint64_t first, uint64_t second)
{
	struct schedule_event event = {sim->now + delay, random_next(sim_random(sim)), server, life, action, first, second};
	schedule_add(sim->schedule, &event);
}

void sim_after(struct sim *sim, msec delay, schedule_action *action, uint64_t first, uint64_t second)
{
	add_event(sim, NULL, 0, delay, action, first, second);
}

void server_after(struct server *server, msec delay, schedule_action *action, uint64_t first, uint64_t second)
{
	add_event(server->sim, server, server->life, delay, action, first, second);
}

void server_after_any(struct server *server, msec delay, schedule_action *action, uint64_t first, uint64_t second)
{
	add_event(server->sim, server, 0, delay, action, first, second);
}

static void close_connection(void *subject, uint64_t connection, uint64_t unused)
{
	struct server *server = subject;
	(void)unused;
	node_connection_closed(server->node, connection);
}

void server_closes_later(struct server *server, uint64_t connection)
{
	server_after(server, 1, close_connection, connection, 0);
}

/* --- time ---------------------------------------------------------------------------------------------------------- */

static msec next_time(const struct sim *sim)
{
	msec next = schedule_next(sim->schedule);
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		msec due = server->due;
		if (due != MSEC_NEVER && due < server->paused_until)
			due = server->paused_until;
		next = msec_earlier(next, due);
	}
	return next;
}

static void carry_out(struct sim *sim, const struct schedule_event *event)
{
	struct server *server = event->server;
	if (server == NULL) {
		event->action(sim, event->first, event->second);
		return;
	}
	if (event->life != 0 && (event->life != server->life || !server_is_up(server)))
		return;
	if (server->paused_until > sim->now) {
		struct schedule_event later = *event;
		later.at = server->paused_until;
		schedule_add(sim->schedule, &later);
		return;
	}
	server->touched = true;
	event->action(server, event->first, event->second);
}

/* A process that has done nothing for a while finds a lot to do in its first turn. */
static bool one_wakes(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (sim->servers[i]->paused_until == sim->now)
			return true;
	}
	return false;
}

/* Some of the events that are due, then turns of the nodes, as their loops do. */
static void step(struct sim *sim)
{
	struct schedule_event event;
	msec next = next_time(sim);
	if (next == MSEC_NEVER)
		sim_fail(sim, "nothing will ever happen again");
	if (next > sim->now)
		sim->now = next;
	sim->ticks++;
	uint64_t count = one_wakes(sim) ? 64 : 1 + sim_below(sim, 4);
	for (; count > 0 && schedule_take(sim->schedule, sim->now, &event); count--) {
		carry_out(sim, &event);
		if (event.server != NULL && event.server->down != UP)
			break;
	}
	for (uint32_t i = 0; i < sim->server_count; i++) {
		struct server *server = sim->servers[i];
		bool due = server->touched || server->due <= sim->now;
		if ((due && server->paused_until <= sim->now) || server->down != UP)
			server_turn(server);
	}
}

/* Why things do not come to their end, though nothing fails. The cause goes first: without a leader any table may be behind. */
static void explain(struct sim *sim)
{
	machines_explain(sim);
	if (!upgrade_is_done(sim))
		sim_fail(sim, "the cluster does not reach the newest version of the state machine");
	FOR_LOADS_WITH(explain, load, sim)
		load->explain(sim);
	tasks_explain(sim);
	for (uint32_t i = 0; i < sim->server_count && !sim_has_load(sim, LOAD_OPERATED); i++) {
		if (server_is_up(sim->servers[i]) && !sim->servers[i]->agent)
			audit_end(sim->servers[i]);
	}
	FOR_LOADS_WITH(is_done, load, sim) {
		if (newest_machine(sim) != NULL && !load->is_done(sim))
			sim_fail(sim, "the load of %s does not finish", load->name);
	}
}

static void run_steps(struct sim *sim, bool (*done)(struct sim *sim), msec limit, const char *what)
{
	msec begun = sim->now;
	msec last = sim->now;
	uint32_t spins = 0;
	while (!done(sim)) {
		step(sim);
		spins = sim->now == last ? spins + 1 : 0;
		last = sim->now;
		if (spins > SPINS_MAX * sim->server_count)
			sim_fail(sim, "the nodes turn without end, though no time passes");
		if (sim->now - begun <= limit)
			continue;
		if (sim->calm)
			explain(sim);
		sim_fail(sim, "%s is not over after %lld ms", what, (long long)limit);
	}
}

static bool trouble_over(struct sim *sim)
{
	if (sim_has_load(sim, LOAD_OPERATED) && operator_has_acted())
		return true;
	if (sim->operations < sim->options.operations)
		return false;
	return sim->options.ticks > 0 ? sim->ticks >= sim->options.ticks : sim->now >= sim->options.duration_ms;
}

static bool all_up(const struct sim *sim)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_stays(sim->servers[i]) && (!server_is_up(sim->servers[i]) || sim->servers[i]->damaged))
			return false;
	}
	return true;
}

static struct server *first_of(const struct sim *sim)
{
	uint32_t i = 0;
	while (!server_has_log(sim->servers[i]))
		i++;
	return sim->servers[i];
}

/* Each has stopped since, and is there again: not all of them at the same time. */
static bool all_again(const struct sim *sim, const uint32_t *lives)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_stays(sim->servers[i]) && sim->servers[i]->life == lives[i])
			return false;
	}
	return all_up(sim);
}

/* All servers are there, and know all that any of them knows. */
static bool converged(const struct sim *sim)
{
	if (!all_up(sim))
		return false;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		const struct server *server = sim->servers[i];
		if (!server_stays(server))
			continue;
		if (!node_ready(server->node))
			return false;
		if (server->agent)
			continue;
		if (node_applied_index(server->node) != log_last(&first_of(sim)->durable) ||
		    log_last(&server->durable) != log_last(&server->log))
			return false;
	}
	return true;
}

static bool all_done(struct sim *sim)
{
	if (sim->now < sim->next_done_check || !clients_done(sim) || !converged(sim))
		return false;
	sim->next_done_check = sim->now + DONE_CHECK_MS;
	if (!upgrade_is_done(sim) || !machines_spread(sim) || !tasks_are_wanted(sim))
		return false;
	FOR_LOADS_WITH(is_done, load, sim) {
		if (!load->is_done(sim))
			return false;
	}
	return true;
}

/* A problem keeps its job from expiring. Only that of a failed service may last when all jobs have ended. */
static void find_ending_problem(void *context, const struct problem_row *row)
{
	*(bool *)context |= row->job != 0 && !slice_is(row->kind, "service_failed") && !slice_is(row->kind, "job_failed");
}

static bool empty(struct sim *sim)
{
	bool ending = false;
	if (!all_done(sim))
		return false;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_has_log(sim->servers[i]) && (catalog_finished_before(sim->servers[i]->catalog, MSEC_NEVER) != 0 ||
		                                       catalog_jobs_finished_before(sim->servers[i]->catalog, MSEC_NEVER, true) != 0))
			return false;
		if (server_has_log(sim->servers[i]))
			catalog_problems(sim->servers[i]->catalog, find_ending_problem, &ending);
	}
	return !ending;
}

static bool thinned(struct sim *sim)
{
	if (!all_done(sim))
		return false;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_has_log(sim->servers[i]) && machine_has_expired(sim->servers[i]->node->machine, 0) != 0)
			return false;
	}
	return true;
}

static void compare_all(struct sim *sim, const char *when)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_has_log(sim->servers[i]))
			reference_compare(sim->servers[i], true, when);
	}
}

/* The loads work during the faults, and then in rounds without faults. */
static void run_loads(struct sim *sim)
{
	run_steps(sim, trouble_over, sim->options.operations > 0 ? LONGEST_MS : MSEC_NEVER,
	          "what the clients of keys are to do");
	sim->calm = true;
	faults_end(sim);
	sim_trace(sim, "--- nothing fails any more");
	FOR_LOADS_WITH(faults_ended, load, sim)
		load->faults_ended(sim);
	for (bool has_round = true; has_round;) {
		run_steps(sim, all_done, CALM_LIMIT_MS, "what the clients wanted");
		sim_trace(sim, "--- all loads are done");
		has_round = false;
		FOR_LOADS_WITH(next_round, load, sim)
			has_round |= load->next_round(sim);
	}
	compare_all(sim, "when all is done");
	audit_catalog(first_of(sim));
	FOR_LOADS_WITH(check_end, load, sim)
		load->check_end(first_of(sim));
}

static void finish_run(struct sim *sim)
{
	audit_end(first_of(sim));
	tasks_audit(first_of(sim));
	run_steps(sim, sim_volumes_recorded, CALM_LIMIT_MS, "the recording of the volumes' stamps");
	clocks_jump(sim, run_steps);
	/* What runs all the time is stopped. */
	sim->closing = true;
	run_steps(sim, all_done, CALM_LIMIT_MS, "the end of all jobs");
	tasks_audit(first_of(sim));
	FOR_LOADS_WITH(check_closed, load, sim)
		load->check_closed(first_of(sim));
	/* History goes. */
	sim_trace(sim, "--- history expires");
	sim->expired = true;
	clients_settle(sim, "retention_count", "20");
	run_steps(sim, thinned, CALM_LIMIT_MS, "the expiry of too much history");
	compare_all(sim, "when there is less history");
	clients_settle(sim, "retention", "1s");
	run_steps(sim, empty, CALM_LIMIT_MS, "the expiry of history");
	while (!sim->is_purged) {
		clients_purge(sim);
		run_steps(sim, empty, CALM_LIMIT_MS, "the purge of failed workflows");
	}
	audit_empty(first_of(sim));
	/* They stop as they should, and what they left is what the log says. */
	uint32_t lives[SIM_SERVERS_MAX];
	for (uint32_t i = 0; i < sim->server_count; i++) {
		lives[i] = sim->servers[i]->life;
		server_drain(sim->servers[i], DRAIN_MS);
	}
	while (!all_again(sim, lives))
		step(sim);
	compare_all(sim, "at the end");
	if (sim->founder_count == 1 || sim->options.seed % 8 == 0)
		replay_compare(sim);
}

/* --- the whole ----------------------------------------------------------------------------------------------------- */

static void tell_summary(const struct sim *sim)
{
	printf("seed %" PRIu64 ": %u node%s, %" PRIu64 " workflows, %" PRIu64 " calls, %" PRIu64 " operations, %" PRIu64
	       " entries, %lld ms;",
	       sim->options.seed, sim->founder_count, sim->founder_count > 1 ? "s" : "", sim->next_x, sim->calls_made,
	       sim->operations, (uint64_t)sim->committed.count, (long long)sim->now);
	for (size_t i = 0; i < COUNT_COUNT; i++) {
		if (sim->counts[i] > 0)
			printf(" %s %" PRIu64, sim_count_names[i], sim->counts[i]);
	}
	printf("\n");
}

static void prepare(struct sim *sim, const struct sim_options *options)
{
	mix_choose(sim, options);
	sim_planted = options->plant;
	/* Small pages, but for some seeds, and for one node, whose catalog is the matter. */
	pages_set_size(sim->founder_count > 1 && options->seed % 8 != 0 ? SMALL_PAGE : 0);
	if (!sim->forms)
		memcpy(sim->cluster_id, SIM_CLUSTER_ID, sizeof SIM_CLUSTER_ID);
}

/* The new cluster has machines and clients of its own, and begins a little after the end of the original. */
static void prepare_restored(struct sim *sim, struct sim *original)
{
	*sim = (struct sim){
		.options = original->options,
		.loads = {&load_of_operated},
		.first_version = MACHINE_VERSION,
		.epoch = original->epoch + original->now + (msec)sim_below(original, 20000),
		.founder_count = original->founder_count,
		.first_id = 1000 * (SIM_SERVERS_MAX + 1),
		.remote = original->remote,
		.attempts = original->attempts,
		.next_x = original->next_x,
		.calls_made = original->calls_made,
	};
	memcpy(sim->streams, original->streams, sizeof sim->streams);
	memcpy(sim->fault_weights, original->fault_weights, sizeof sim->fault_weights);
	memcpy(sim->counts, original->counts, sizeof sim->counts);
	original->attempts = NULL;
}

static void begin_cluster(struct sim *sim, bool restored)
{
	sim_running = sim;
	sim->schedule = schedule_create();
	sim->next_connection = 1;
	for (uint32_t i = 0; i < sim->founder_count; i++)
		sim->founders[i] = sim->first_id + 1000 * (i + 1) + sim_below(sim, 1000);
	for (uint32_t i = 0; i < sim->founder_count; i++)
		sim->servers[sim->server_count++] = server_create(sim, i);
	tell_begin(sim);
	if (restored)
		restore_begin(sim);
	net_init(sim);
	reference_init(sim);
	workers_init(sim);
	clients_init(sim);
	FOR_LOADS_WITH(begin, load, sim)
		load->begin(sim);
	upgrade_init(sim);
	machines_init(sim);
	faults_init(sim);
	for (uint32_t i = 0; i < sim->server_count; i++)
		server_start(sim->servers[i]);
}

static void end_cluster(struct sim *sim)
{
	calls_finish(sim);
	for (uint32_t i = 0; i < sim->server_count; i++)
		server_destroy(sim->servers[i]);
	clients_finish(sim);
	FOR_LOADS_WITH(finish, load, sim)
		load->finish(sim);
	workers_finish(sim);
	tasks_finish(sim);
	reference_finish(sim);
	net_finish(sim);
	log_finish(&sim->committed);
	mem_free(sim->committed_in);
	known_finish(sim);
	tell_finish(sim);
	schedule_destroy(sim->schedule);
	mem_free(sim->leaders);
	buffer_finish(&sim->scratch);
	buffer_finish(&sim->restored);
	mem_free(sim);
}

static struct sim *run_restored(struct sim *original)
{
	struct sim *sim = mem_zero(sizeof *sim);
	restore_note_end(original, reference_now(original));
	prepare_restored(sim, original);
	end_cluster(original);
	begin_cluster(sim, true);
	run_loads(sim);
	restore_check(sim, reference_now(sim));
	return sim;
}

void simulation_run(const struct sim_options *options)
{
	struct sim *sim = mem_zero(sizeof *sim);
	prepare(sim, options);
	if (options->only_plan) {
		mix_print(sim);
		mem_free(sim);
		return;
	}
	begin_cluster(sim, false);
	if (sim_has_load(sim, LOAD_LIVENESS)) {
		run_steps(sim, liveness_done, MSEC_NEVER, "the run");
	} else if (sim_has_load(sim, LOAD_REPLACING)) {
		run_steps(sim, replacing_done, SIM_LONG_RUN_MS, "the replacement of all servers");
	} else if (sim_has_load(sim, LOAD_OPERATED)) {
		run_loads(sim);
		sim = run_restored(sim);
	} else {
		run_loads(sim);
		finish_run(sim);
	}
	tell_summary(sim);
	end_cluster(sim);
}
