/* The checks of the load of steps; see sim_steps.h.
 *
 * The record follows the server that is furthest ahead. A leader's decision is compared with it only if that leader has
 * acted on all of it, because a deposed leader cannot know better. */
#include "sim/sim_steps.h"

#include "base/json_reader.h"
#include "coordinator/state/instances/call_queues.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/internal.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/calls/internal.h"
#include "node/cluster/cluster.h"
#include "node/jobs/placing_internal.h"
#include "sim/sim_audit.h"
#include "sim/sim_bugs.h"
#include "sim/sim_jobs.h"

#include <inttypes.h>

/* The leader reads a backlog in passes (node/calls/backlog.h). A new instance may wait for the rest of one, for the next if
 * that has begun, and for its place in the third. */
#define PASSES_MAX 3
#define ORDER_DELAY_MS 1000 /* an attempt that starts later than this may have been given up */
#define IDLE_MS 5000
#define HANDED_OUT_MAX 4096

/* An attempt of a plain step. */
struct handed_out {
	struct call_id call;
	const struct fan *fan;
	uint64_t term;
	msec at;
	bool is_recorded;      /* in the log */
	struct server *server; /* where it started in time; NULL: nowhere */
};

static struct {
	uint64_t index, last_instance, last_job, last_allocation;
	uint64_t term; /* of the last decision that was compared */
	bool is_paused[FAN_KINDS];
	struct handed_out attempts[HANDED_OUT_MAX];
	size_t attempt_count;
	msec looked_at, had_room_since[FAN_KINDS];
} record;

/* Returns NULL for an instance of another load. */
static struct fan *fan_of(uint64_t instance)
{
	for (struct fan *fan = fans; fan < fans + fan_count; fan++) {
		if (fan->instance == instance)
			return fan;
	}
	return NULL;
}

int32_t step_checks_priority(uint64_t instance, int32_t of_other_load)
{
	const struct fan *fan = fan_of(instance);
	return fan != NULL ? fan->priority : of_other_load;
}

static bool may_start(const struct fan *fan)
{
	return !fan->is_cancelled && !fan->is_paused && !record.is_paused[fan->kind];
}

static void check_may_start(const struct fan *fan, const char *what)
{
	if (!may_start(fan))
		sim_fail(sim_running, "a paused or cancelled step of workflow %" PRIu64 " (%s) is %s", fan->instance,
		         fan_processes[fan->kind].name, what);
}

/* Whether it certainly has a call in the dispatcher's queue. The calls of a failing instance no longer wait. */
static bool is_waiting(const struct fan *fan)
{
	return fan->instance != 0 && may_start(fan) && fan->kind != FAN_JOB &&
	       (uint32_t)__builtin_popcount(fan->dispatched) < fan->width &&
	       (fan->kind != FAN_FLAKY || fan->failures[0] == 0);
}

/* --- committed commands --- */

static struct handed_out *attempt_of(uint64_t instance, uint32_t ref, uint64_t number)
{
	for (struct handed_out *attempt = record.attempts + record.attempt_count; attempt-- > record.attempts;) {
		if (attempt->call.instance == instance && attempt->call.ref == ref && attempt->call.attempt == number)
			return attempt;
	}
	return NULL;
}

static void note_assigned(const Log__Entry *command)
{
	for (size_t i = 0; i < command->assigned->n_calls && command->assigned->node.len != 0; i++) {
		const Log__Assignment *call = command->assigned->calls[i];
		struct handed_out *attempt = attempt_of(call->instance, call->ref, call->attempt);
		if (attempt != NULL)
			attempt->is_recorded = !attempt->fan->is_cancelled;
	}
}

static void note_command(const struct machine *machine, const Log__Entry *command)
{
	if (command_kind(command) == COMMAND_START && machine_last_instance(machine) > record.last_instance &&
	    load_owning(to_slice(command->start->process)) == &load_of_steps)
		fans[(uint32_t)json_get_number(to_slice(command->start->args), "x") / FAN_STRIDE].instance =
			machine_last_instance(machine);
	else if (command_kind(command) == COMMAND_ASSIGNED)
		note_assigned(command);
	record.last_instance = machine_last_instance(machine);
	for (size_t kind = 0; kind < FAN_KINDS && command_kind(command) == COMMAND_PAUSE_PROCESS; kind++) {
		if (slice_is(to_slice(command->pause_process->name), fan_processes[kind].name))
			record.is_paused[kind] = command->pause_process->paused;
	}
}

static void check_step_job(const struct job *job, uint32_t *admitted)
{
	const struct fan *fan = fan_of(job->call.of.instance);
	const struct fan_process *process = &fan_processes[fan->kind];
	const struct allocation *allocation = job->allocations;
	if (job->id > record.last_job)
		check_may_start(fan, "admitted");
	if (allocation != NULL && allocation->id > record.last_allocation && allocation->attempt == 1)
		check_may_start(fan, "placed");
	if (job->state == JOB_STOPPING)
		return;
	if (fan->is_cancelled)
		sim_fail(sim_running, "job %" PRIu64 " outlives its cancelled workflow", job->id);
	if (++admitted[fan->kind] > process->concurrency && process->concurrency != 0)
		sim_fail(sim_running, "more steps of %s are admitted than its concurrency allows", process->name);
}

static void check_jobs(const struct machine *machine)
{
	uint32_t admitted[FAN_KINDS] = {0};
	for (const struct job *job = machine_jobs(machine); job != NULL; job = job->hh.next) {
		if (job_is_step(job) && load_owning(job->definition->name) == &load_of_steps)
			check_step_job(job, admitted);
	}
	record.last_job = machine->next_job - 1;
	record.last_allocation = machine->next_allocation - 1;
}

/* A dead process may go on for a moment, and a replay has no server. */
static bool is_of_live_server(const struct sim *sim, const struct machine *machine)
{
	for (uint32_t i = 0; i < sim->server_count; i++) {
		if (sim->servers[i]->node != NULL && sim->servers[i]->node->machine == machine)
			return !sim->servers[i]->swallow;
	}
	return false;
}

void step_checks_applied(const struct machine *machine, uint64_t index, const Log__Entry *command)
{
	if (index <= record.index || !is_of_live_server(sim_running, machine))
		return;
	record.index = index;
	note_command(machine, command);
	check_jobs(machine);
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(apply_control) __real_apply_control, __wrap_apply_control;

/* Only the answer tells whether the command came too late, or was a repetition. */
int __wrap_apply_control(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                         struct error *error)
{
	int code = __real_apply_control(machine, command, ret_answer, error);
	if (!sim_has_load(sim_running, LOAD_STEPS) || code != 0 || ret_answer->code != 0 ||
	    machine_applied_index(machine) <= record.index || !is_of_live_server(sim_running, machine))
		return code;
	struct fan *fan = fan_of(command_kind(command) == COMMAND_CANCEL ? command->cancel->instance
	                                                                 : command->control->instance);
	if (fan != NULL && command_kind(command) == COMMAND_CANCEL)
		fan->is_cancelled = true;
	else if (fan != NULL)
		fan->is_paused = command->control->action == CONTROL_PAUSE;
	return code;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* --- decisions --- */

static const struct node *node_with(const void *dispatch_or_scheduler)
{
	for (uint32_t i = 0; i < sim_running->server_count; i++) {
		const struct node *node = sim_running->servers[i]->node;
		if (node != NULL && !sim_running->servers[i]->agent &&
		    (node->calls->dispatch == dispatch_or_scheduler ||
		     node->placing->scheduler == dispatch_or_scheduler))
			return node;
	}
	sim_fail(sim_running, "a decision is made by no server");
}

static bool knows_all(const struct node *node)
{
	size_t effects;
	machine_effects(node->machine, &effects);
	return effects == 0 && machine_applied_index(node->machine) == record.index;
}

void step_checks_placed(const void *scheduler, uint64_t id)
{
	const struct node *node = node_with(scheduler);
	const struct job *job = machine_job(node->machine, id);
	if (job != NULL && job->call.of.ref != 0 && fan_of(job->call.of.instance) != NULL && knows_all(node))
		check_may_start(fan_of(job->call.of.instance), "given a node");
}

/* An attempt that is repeated after a loss has had its turn, and bypasses the backlog. */
static void check_order(const struct node *node, struct fan *served, bool is_repeated)
{
	for (struct fan *fan = fans; fan < fans + fan_count; fan++) {
		if (fan == served || !is_waiting(fan) || record.term != raft_term(node->raft))
			memset(fan->passed_by, 0, sizeof fan->passed_by);
		if (fan == served || !is_waiting(fan) || fan->kind != served->kind)
			continue;
		if (fan->priority > served->priority)
			sim_fail(sim_running,
			         "workflow %" PRIu64 " is dispatched before %" PRIu64 " of a higher priority",
			         served->instance, fan->instance);
		if (fan->priority == served->priority && !is_repeated && ++fan->passed_by[served - fans] > PASSES_MAX)
			sim_fail(sim_running, "workflow %" PRIu64 " is dispatched out of turn, before %" PRIu64,
			         served->instance, fan->instance);
	}
	record.term = raft_term(node->raft);
}

/* A leader cannot know what its predecessor has not recorded. */
static bool is_known_in(const struct handed_out *attempt, uint64_t term)
{
	return attempt->term == term || (attempt->term < term && attempt->is_recorded);
}

static void note_plain_attempt(struct sim *sim, const struct fan *fan, struct call_id call, uint64_t term)
{
	const struct fan_process *process = &fan_processes[fan->kind];
	uint32_t recent = 0;
	for (const struct handed_out *other = record.attempts; other < record.attempts + record.attempt_count; other++)
		recent += other->fan->kind == fan->kind && is_known_in(other, term) &&
		          sim->now - other->at < STEPS_RATE_PERIOD_MS;
	/* The period is measured on the simulation's clock here, so the servers' clocks must agree with it. */
	if (process->rate != 0 && (sim->options.faults & SIM_CLOCK) == 0 && recent >= process->rate)
		sim_fail(sim, "more steps of %s are dispatched than its rate allows", process->name);
	if (record.attempt_count == HANDED_OUT_MAX)
		sim_fail(sim, "steps are dispatched without end");
	record.attempts[record.attempt_count++] = (struct handed_out){call, fan, term, .at = sim->now};
}

static void check_dispatch(const struct node *node, struct call_id call)
{
	struct fan *fan = fan_of(call.instance);
	sim_trace(sim_running, "call %" PRIu64 "/%u of %s (priority %d) is dispatched", call.instance, call.ref,
	          fan_processes[fan->kind].name, fan->priority);
	if (knows_all(node)) {
		check_may_start(fan, "dispatched");
		if (fan->kind != FAN_GROW || attempt_number(call.attempt) == 1) /* The others have their own queue. */
			check_order(node, fan, (fan->dispatched >> (call.ref - 1) & 1) != 0);
	}
	memset(fan->passed_by, 0, sizeof fan->passed_by);
	fan->dispatched |= 1U << (call.ref - 1);
	if (fan_processes[fan->kind].cpu == 0)
		note_plain_attempt(sim_running, fan, call, raft_term(node->raft));
}

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(dispatch_next) __real_dispatch_next, __wrap_dispatch_next;

bool __wrap_dispatch_next(struct dispatch *dispatch, msec now, struct assignment *ret_assignment)
{
	bool found = __real_dispatch_next(dispatch, now, ret_assignment);
	if (found && fan_of(ret_assignment->call.instance) != NULL)
		check_dispatch(node_with(dispatch), ret_assignment->call);
	return found;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* --- what really runs --- */

/* The attempts of a node that has left the cluster are lost at once, although they run until its daemon exits. */
static bool counts_as_running(const struct handed_out *attempt)
{
	return attempt->server != NULL && calls_is_running(attempt->server, attempt->call) &&
	       !leaving_announced(attempt->server->node);
}

void step_checks_call_starts(struct server *server, struct call_id call)
{
	struct handed_out *attempt = attempt_of(call.instance, call.ref, call.attempt);
	const struct fan_process *process = &fan_processes[attempt->fan->kind];
	uint32_t running = 0;
	fan_of(call.instance)->started_at = server->sim->now;
	if (server->sim->now - attempt->at > ORDER_DELAY_MS)
		return;
	for (const struct handed_out *other = record.attempts; other < record.attempts + record.attempt_count; other++)
		running += other->fan->kind == attempt->fan->kind && !other->fan->is_cancelled &&
		           is_known_in(other, attempt->term) && counts_as_running(other);
	if (process->concurrency != 0 && running >= process->concurrency && !attempt->fan->is_cancelled)
		server_fail(server, "more steps of %s run than its concurrency allows", process->name);
	attempt->server = server;
}

static bool has_room(const struct server *server, const struct fan_process *process)
{
	uint32_t cpu = process->cpu, gpus = process->gpus;
	uint64_t memory = (uint64_t)process->mebibytes << 20;
	for (const struct sim_ran *ran = server->sim->running; ran != NULL; ran = ran->next) {
		if (ran->server != server)
			continue;
		cpu += ran->cpu;
		memory += ran->memory;
		gpus += (uint32_t)__builtin_popcount(ran->gpus);
	}
	return server_stays(server) && cpu <= SIM_CPU && memory <= SIM_MEMORY && gpus <= 2;
}

/* One node may be held, so a step must start if it has room on two. A limit lets one start within its period. */
void step_checks_progress(struct sim *sim)
{
	for (size_t kind = 0; kind < FAN_KINDS; kind++) {
		const struct fan_process *process = &fan_processes[kind];
		msec *since = &record.had_room_since[kind];
		uint32_t nodes = 0;
		bool waits = false, is_first_look = sim->now - record.looked_at > IDLE_MS / 2;
		for (uint32_t i = 0; i < sim->server_count; i++)
			nodes += has_room(sim->servers[i], process);
		for (const struct fan *fan = fans; fan < fans + fan_count; fan++) {
			waits |= fan->kind == kind && is_waiting(fan);
			*since = fan->kind == kind && fan->started_at > *since ? fan->started_at : *since;
		}
		if (!waits || nodes < 2 || is_first_look)
			*since = sim->now;
		if (sim->now - *since > IDLE_MS + (process->rate != 0 ? STEPS_RATE_PERIOD_MS : 0))
			sim_fail(sim, "steps of %s wait although they have room", process->name);
	}
	record.looked_at = sim->now;
}

/* --- what is stored --- */

/* No call has used more retries than its program has failed. A retry of the workflow counts afresh. */
void step_checks_audit(struct sim *sim, sqlite3 *database)
{
	sqlite3_stmt *row = audit_prepare(sim, database,
	                                  "SELECT args ->> 'x', attempts - lost - 1, ref FROM pi_call"
	                                  " WHERE attempts > 1 AND owner(process) = 'steps' AND process <> 'Flaky'");
	while (audit_row(sim, database, row)) {
		int x = sqlite3_column_int(row, 0);
		const struct fan *fan = &fans[x / FAN_STRIDE];
		if (sqlite3_column_int(row, 1) > (int)fan->failures[x % FAN_STRIDE])
			sim_fail(sim, "call %d of workflow %" PRIu64 " has used a retry without failing",
			         sqlite3_column_int(row, 2), fan->instance);
	}
	sqlite3_finalize(row);
}
