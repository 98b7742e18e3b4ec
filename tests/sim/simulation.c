#include "sim/sim_builds.h"
#include "sim/sim_deployments.h"
#include "sim/sim_files.h"
#include "sim/sim_projects.h"
#include "sim/sim_jobs.h"
#include "sim/pages.h"
#include "sim/sim_bugs.h"
#include "sim/sim_clock.h"
#include "sim/sim_liveness.h"
#include "sim/sim_operator.h"
#include "sim/sim_steps.h"
#include "sim/sim_topics.h"

#include "base/memory.h"
#include "catalog/tables/problems.h"
#include "coordinator/state/internal.h"
#include "node/node_internal.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

/* A run from its beginning to its end. */

#define DEFAULT_TICKS 3000           /* of one server */
#define DEFAULT_DURATION_MS 600000   /* of several */
#define DEFAULT_OPERATIONS 1000      /* of several: where almost all fails it takes them longer */
#define LONGEST_MS (6 * DEFAULT_DURATION_MS)
/* Once nothing fails any more everything must be finished within this time; then history expires. */
#define CALM_LIMIT_MS (5 * 60 * 1000)
#define SPINS_MAX 20000
#define DRAIN_MS 3000
#define SMALL_PAGE 1024
#define OPERATED_MS 60000            /* of faults in each cluster of an operated run, at most */
#define DEPLOYMENTS_MS 40000         /* of faults in a run with --deployments, at most */
#define DEPLOYMENT_ROUNDS 3          /* after those faults */
#define FILES_MS 90000               /* of faults in a run with --files, at most */
#define STEPS_MS 40000               /* of faults in a run with --steps, at most */
#define EPOCH_2023 1700000000000ll
#define EPOCH_2026 1780000000000ll   /* a restore takes a clock that is before 2025 for a wrong one */

const char *const sim_fault_names[] = {"power",   "kill",    "stop",      "io",  "space", "clock", "calls",
                                       "workers", "clients", "partition", "net", "pause", "slow",
                                       "members", "flip",    NULL};

const char *const sim_plant_names[PLANT_COUNT] = {
	"none",           "synced-early",  "sync-ignored",   "vote-lost",       "result-astray",
	"catalog-unsynced", "log-rewritten", "entry-repeated", "sequence-renewed", "queue-ignored", "signal-overtakes",
	"cleanup-early", "request-forgotten", "reply-repeated", "not-redelivered",
	"chunk-repeated", "chunk-skipped", "queue-reordered",
	"start-swallowed", "retry-ignores-key", "retries-overlap",
	"limit-exceeded", "limit-raised-late", "deadline-in-delay", "deadline-not-renewed", "fork-other-result", "fork-and-retry",
	"restore-reuses-ids", "restore-loses-timers",
	"votes-twice", "old-term-committed", "prev-not-checked", "quorum-small", "two-changes", "no-first-entry",
	"read-unconfirmed", "lease-outlived", "applied-unsynced", "stamps-not-heard", "clock-believed", "copy-without-sessions",
	"sequence-forgotten", "attempt-again", "lease-cut-short", "lease-not-kept", "condition-ignored",
	"token-again", "timer-unsaved", "loss-unnoticed", "promise-broken",
	"report-once", "stop-untold", "tasks-kept", "task-again", "code-lost",
	"group-unknown", "barrier-early", "group-alone", "late-group-kept", "drain-forgotten", "due-twice", "overlap-ignored",
	"min-healthy-ignored", "lost-at-once", "fence-forgotten", "volume-shared", "stamp-uncounted", "stamp-unrecorded", "build-released",
	"project-partial", "old-version-ready",
	"equals-put-out", "room-twice", "share-ignored", "room-unnoticed", "wait-forgotten",
	"session-cut-short", "owned-kept", "secret-not-asked", "lookup-old", "watch-gap", "keeper-stays", "list-unsettled",
	"version-early", "jump-ages-history", "time-stays-ahead", "tables-changed",
	"socket-believed", "probe-small", "one-way-ignored", "window-fixed", "bulk-admitted",
	"no-redial", "no-relay", "relay-kept", "no-dial-back", "dial-back-untold",
	"verdict-kept", "one-task-suffices", "recovery-endless", "undo-skipped", "crash-unwatched", "secret-retried",
	"crash-loop-ready", "ready-unstarted",
	"key-before-file", "upload-unrecorded", "spaces-hide-file", "other-files-released", "key-without-arguments",
	"step-priority-lost", "turn-kept", "hold-ignored", "placed-uncounted", "rate-forgotten", "process-pause-ignored",
	"loss-uses-retry", "id-shared",
};

const char *const sim_plant_findings[PLANT_COUNT] = {
	[PLANT_STEP_PRIORITY_LOST] = "was to get it",
	[PLANT_TURN_KEPT] = "out of turn",
	[PLANT_HOLD_IGNORED] = "starves",
	[PLANT_PLACED_UNCOUNTED] = "than its concurrency",
	[PLANT_RATE_FORGOTTEN] = "than its rate",
	[PLANT_PROCESS_PAUSE_IGNORED] = "a paused or cancelled step",
	[PLANT_LOSS_USES_RETRY] = "has used a retry",
	[PLANT_ID_SHARED] = "begins with a GPU",
};

/* --- what is to happen --------------------------------------------------------------------------------------------- */

static void add_event(struct sim *sim, struct server *server, uint32_t life, msec delay, schedule_action *action,
                      uint64_t first, uint64_t second)
{
	struct schedule_event event = {sim->now + delay, random_next(&sim->random), server, life, action, first, second};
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
	if (sim->options.files)
		sim_fail(sim, "%s", files_sent(sim) ? files_unsettled(sim) : "the client of files does not finish");
	if (sim->options.steps)
		steps_explain(sim);
	if (sim->options.deployments)
		verdicts_explain(sim);
	if (sim->options.operated) {
		operator_explain(sim);
		jobs_explain(sim);
		return;
	}
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_is_up(sim->servers[i]) && !sim->servers[i]->agent)
			audit_end(sim->servers[i]);
	}
	builds_check_rest(sim);
	projects_check_rest(sim);
	jobs_explain(sim);
	topics_explain(sim);
}

static void run_steps(struct sim *sim, bool (*done)(const struct sim *sim), msec limit, const char *what)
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

static bool trouble_over(const struct sim *sim)
{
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

/* No client waits for the workflows that a function starts on its own. */
static bool children_done(const struct sim *sim)
{
	for (const struct running *one = first_of(sim)->node->machine->instances; one != NULL; one = one->hh.next) {
		if (slice_is(one->workflow->name, "Child"))
			return false;
	}
	for (const struct call_queue *queue = machine_call_queues(first_of(sim)->node->machine); queue != NULL; queue = queue->hh.next) {
		if (queue->calls != 0 && queue->process != NULL && slice_is(queue->process->name, "Child"))
			return false;
	}
	return true;
}

static bool all_done(const struct sim *sim)
{
	return clients_done(sim) && keys_done(sim) && topics_done(sim) && converged(sim) && machines_spread(sim) &&
	       jobs_done(sim) && children_done(sim);
}

/* A problem keeps its job from expiring. Only that of a failed service may last when all jobs have ended. */
static void find_ending_problem(void *context, const struct problem_row *row)
{
	*(bool *)context |= row->job != 0 && !slice_is(row->kind, "service_failed") && !slice_is(row->kind, "job_failed");
}

static bool empty(const struct sim *sim)
{
	bool ending = false;
	if (!all_done(sim))
		return false;
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (server_has_log(sim->servers[i]) && (catalog_finished_before(sim->servers[i]->catalog, MSEC_NEVER) != 0 ||
		                                       catalog_jobs_finished_before(sim->servers[i]->catalog, MSEC_NEVER) != 0))
			return false;
		if (server_has_log(sim->servers[i]))
			catalog_problems(sim->servers[i]->catalog, find_ending_problem, &ending);
	}
	return !ending;
}

static bool thinned(const struct sim *sim)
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

static void finish_run(struct sim *sim)
{
	sim->calm = true;
	faults_end(sim);
	sim_trace(sim, "--- nothing fails any more");
	run_steps(sim, all_done, CALM_LIMIT_MS, "what the clients wanted");
	compare_all(sim, "when all is done");
	audit_catalog(first_of(sim));
	audit_end(first_of(sim));
	jobs_audit(first_of(sim));
	topics_audit(first_of(sim));
	keys_check(sim);
	run_steps(sim, sim_volumes_recorded, CALM_LIMIT_MS, "the recording of the volumes' stamps");
	clocks_jump(sim, run_steps);
	/* What runs all the time is stopped. */
	sim->closing = true;
	run_steps(sim, all_done, CALM_LIMIT_MS, "the end of all jobs");
	jobs_audit(first_of(sim));
	/* History goes. */
	sim_trace(sim, "--- history expires");
	sim->expired = true;
	clients_settle(sim, "retention_count", "20");
	run_steps(sim, thinned, CALM_LIMIT_MS, "the expiry of too much history");
	compare_all(sim, "when there is less history");
	clients_settle(sim, "retention", "1s");
	run_steps(sim, empty, CALM_LIMIT_MS, "the expiry of history");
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

/* --- operated runs ------------------------------------------------------------------------------------------------- */

static bool operated_trouble_over(const struct sim *sim)
{
	return operator_has_acted() || sim->now >= OPERATED_MS || trouble_over(sim);
}

static bool operated_done(const struct sim *sim)
{
	return operator_done(sim) && clients_done(sim) && converged(sim) && jobs_done(sim);
}

static void run_operated(struct sim *sim)
{
	operator_init(sim);
	run_steps(sim, operated_trouble_over, MSEC_NEVER, "what the operator is to do");
	sim->calm = true;
	faults_end(sim);
	sim_trace(sim, "--- nothing fails any more");
	run_steps(sim, operated_done, CALM_LIMIT_MS, "what the operator wanted");
	compare_all(sim, "when all is done");
	audit_catalog(first_of(sim));
	operator_check_end(sim, reference_now(sim));
}

/* --- deployments --------------------------------------------------------------------------------------------------- */

static bool deployments_trouble_over(const struct sim *sim)
{
	return sim->now >= msec_earlier(sim->options.duration_ms, DEPLOYMENTS_MS);
}

static bool deployments_done(const struct sim *sim)
{
	return deployments_sent() && verdicts_at_rest() && converged(sim) && machines_spread(sim) && jobs_done(sim);
}

static void run_deployments(struct sim *sim)
{
	deployments_allow(24);
	run_steps(sim, deployments_trouble_over, MSEC_NEVER, "the faults");
	sim->calm = true;
	faults_end(sim);
	sim_trace(sim, "--- nothing fails any more");
	verdict_checks_begin(sim);
	for (int round = 0; round <= DEPLOYMENT_ROUNDS; round++) {
		deployments_allow(round == 0 ? 0 : 1 + (uint32_t)sim_below(sim, 6));
		run_steps(sim, deployments_done, CALM_LIMIT_MS, "a round of deployments");
		verdicts_note_rest(sim);
	}
	compare_all(sim, "when all is done");
	audit_catalog(first_of(sim));
}

/* --- stored files -------------------------------------------------------------------------------------------------- */

static bool files_trouble_over(const struct sim *sim)
{
	return sim->now >= msec_earlier(sim->options.duration_ms, FILES_MS);
}

static bool files_done(const struct sim *sim)
{
	static msec next_check;
	if (sim->now < next_check || !converged(sim))
		return false;
	next_check = sim->now + 2000;
	return files_sent(sim) && files_unsettled(sim_running) == NULL;
}

static void run_files(struct sim *sim)
{
	sim->expired = true; /* The client deletes instances. */
	run_steps(sim, files_trouble_over, MSEC_NEVER, "the faults");
	sim->calm = true;
	faults_end(sim);
	sim_trace(sim, "--- nothing fails any more");
	run_steps(sim, files_done, CALM_LIMIT_MS, "the copying and deleting of files");
	compare_all(sim, "when all is done");
}

/* --- steps --------------------------------------------------------------------------------------------------------- */

static bool steps_trouble_over(const struct sim *sim)
{
	return sim->now >= msec_earlier(sim->options.duration_ms, STEPS_MS + (steps_are_crowded(sim) ? STEPS_HOLD_BEGUN_MS : 0));
}

static bool step_round_done(const struct sim *sim)
{
	static msec next_check;
	if (sim->now < next_check || !converged(sim))
		return false;
	next_check = sim->now + 500;
	return steps_done(sim_running) && jobs_done(sim);
}

static void run_step_rounds(struct sim *sim)
{
	sim->expired = true; /* The audits of the usual load do not know these workflows. */
	steps_begin_round(16);
	run_steps(sim, steps_trouble_over, MSEC_NEVER, "the faults");
	sim->calm = true;
	faults_end(sim);
	sim_trace(sim, "--- nothing fails any more");
	run_steps(sim, step_round_done, CALM_LIMIT_MS, "the first round");
	steps_begin_round(8);
	run_steps(sim, step_round_done, CALM_LIMIT_MS, "the second round");
	if (sim->options.seed % 4 == 1) { /* It takes as long as all the rest. */
		steps_begin_stream(sim);
		run_steps(sim, step_round_done, CALM_LIMIT_MS, "the stream of small steps");
	}
	compare_all(sim, "when all is done");
	step_checks_audit(sim, reference_now(sim));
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

/* An injected bug gets the load that can find it, whatever the seed. */
static bool is_operated(const struct sim_options *options)
{
	if (options->operated || options->plant == PLANT_NONE)
		return options->operated || (options->seed % 8 == 7 && !options->restless);
	return options->plant >= PLANT_FIRST_OF_OPERATED && options->plant < PLANT_FIRST_OF_SEVERAL;
}

static void prepare(struct sim *sim, const struct sim_options *options)
{
	sim->options = *options;
	sim->options.operated = !options->liveness && !options->deployments && !options->files && !options->steps && is_operated(options);
	if (options->files) /* A jump of the clocks ends the time in which an upload must be used. */
		sim->options.faults &= ~(unsigned)SIM_CLOCK;
	if (options->steps) /* Programs fail only as sim_steps.c says, and a rate is measured on the simulation's clock. */
		sim->options.faults &= ~(unsigned)(SIM_CALLS | SIM_CLOCK);
	if (options->liveness)
		sim->options.faults = 0;
	sim->random.state = options->seed * 0x9E3779B97F4A7C15u + 1;
	sim->epoch = sim->options.operated && sim_chance(sim, 75) ? EPOCH_2026 : EPOCH_2023;
	sim->founder_count = options->nodes != 0 ? options->nodes : (uint32_t[]){1, 3, 3, 5}[sim_below(sim, 4)];
	assert(sim->founder_count <= SIM_NODES_MAX);
	if (options->ticks == 0 && options->duration_ms == 0) {
		sim->options.ticks = sim->founder_count == 1 && !sim->options.operated ? DEFAULT_TICKS : 0;
		sim->options.duration_ms = DEFAULT_DURATION_MS;
		if (options->operations == 0 && sim->founder_count > 1)
			sim->options.operations = DEFAULT_OPERATIONS;
	}
	if (sim->options.operated || options->deployments)
		sim->options.operations = 0;
	sim_planted = options->plant;
	/* Small pages, but for some seeds, and for one node, whose catalog is the matter. */
	pages_set_size(sim->founder_count > 1 && options->seed % 8 != 0 ? SMALL_PAGE : 0);
	sim->forms = sim->founder_count > 1 && sim_chance(sim, 50);
	sim->upgraded = sim_chance(sim, 30) && !options->liveness && !options->deployments && !options->files && !options->steps;
	sim->remote = options->seed % 8 == 5;
	if (!sim->forms)
		memcpy(sim->cluster_id, SIM_CLUSTER_ID, sizeof SIM_CLUSTER_ID);
}

/* The new cluster has machines and clients of its own, and begins a little after the end of the original. */
static void prepare_restored(struct sim *sim, struct sim *original)
{
	*sim = (struct sim){
		.options = original->options,
		.random = original->random,
		.epoch = original->epoch + original->now + (msec)sim_below(original, 20000),
		.founder_count = original->founder_count,
		.first_id = 1000 * (SIM_SERVERS_MAX + 1),
		.remote = original->remote,
		.attempts = original->attempts,
		.next_x = original->next_x,
		.calls_made = original->calls_made,
	};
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
	keys_init(sim);
	topics_init(sim);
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
	keys_finish(sim);
	topics_finish(sim);
	workers_finish(sim);
	build_tasks_finish();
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
	run_operated(sim);
	restore_check(sim, reference_now(sim));
	return sim;
}

void simulation_run(const struct sim_options *options)
{
	struct sim *sim = mem_zero(sizeof *sim);
	prepare(sim, options);
	begin_cluster(sim, false);
	if (sim->options.liveness) {
		liveness_init(sim);
		run_steps(sim, liveness_done, MSEC_NEVER, "the run");
	} else if (sim->options.deployments) {
		run_deployments(sim);
	} else if (sim->options.files) {
		run_files(sim);
	} else if (sim->options.steps) {
		run_step_rounds(sim);
	} else if (sim->options.operated) {
		run_operated(sim);
		sim = run_restored(sim);
	} else {
		run_steps(sim, trouble_over, sim->options.operations > 0 ? LONGEST_MS : MSEC_NEVER,
		          "what the clients of keys are to do");
		finish_run(sim);
	}
	tell_summary(sim);
	end_cluster(sim);
}
