/* The checks of the load of deployments. Rollouts are checked as their entries are applied. Once faults have stopped,
 * the stored verdicts are also compared with the simulated processes several times a second. */
#include "sim/sim_deployments.h"

#include "base/table.h"
#include "catalog/tables/problems.h"
#include "coordinator/state/cluster/secrets.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/projects/projects.h"
#include "coordinator/verdict.h"
#include "sim/sim_bugs.h"
#include "sim/sim_builds.h"

#include <inttypes.h>
#include <xxhash.h>

#define SAMPLE_MS 250
#define LAG_MS 8000  /* A verdict may be behind for this long, which includes the time that a new task must last. */
#define REST_MS 4000 /* Everything is at rest if no sample has objected for this long. */

static struct {
	struct table wrong_for;  /* by job: for how many milliseconds its verdict has been wrong */
	struct table counts;     /* by job: its count at the last sample */
	struct table began_with; /* by rollout: a hash of the secret that was stored when it began */
	struct table relapses;   /* by job and command: how often it was called ready during a crash loop */
	struct error unrest;     /* the last objection */
	msec resting_for;
	bool have_ended;
	uint64_t rested_index; /* the applied index when everything was last at rest */
} checks;

static bool is_own(const struct job *job)
{
	return job != NULL && load_owning(job->definition->name) == &load_of_deployments;
}

static const struct deployed *owner_of(const struct job *job)
{
	const struct deployed *owner = deployed;
	while (memcmp(owner->name, job->definition->name.data, strlen(owner->name)) != 0)
		owner++;
	return owner;
}

static bool has_volume(const struct job *job)
{
	return job->definition->job->volume_count > 0;
}

/* --- rollouts --- */

static bool is_new_and_broken(const struct allocation *one)
{
	const struct sim_ran *ran = one != NULL ? ran_of(sim_running, one->id) : NULL;
	return ran != NULL && one->id >= one->job->rollout.first_allocation && !allocation_is_outdated(one) &&
	       (ran->health.crashes || ran->health.never_passes);
}

/* During faults, a crash may be reported so late that its task has already counted as healthy. */
void verdicts_check_stop(const struct machine *machine, const struct allocation *old)
{
	if (old == NULL || !is_own(old->job) || allocation_is_unwanted(old) || !allocation_is_outdated(old))
		return;
	const struct job *job = old->job;
	uint32_t broken = 0;
	if (job->rollout.state == ROLLOUT_FAILED)
		sim_fail(sim_running, "allocation %" PRIu64 " is stopped after its rollout has failed", old->id);
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one))
		broken += is_new_and_broken(one);
	if (verdicts_have_rested() && machine->applied_index > checks.rested_index &&
	    (is_new_and_broken(old->replacement) || broken >= job->definition->job->update.max_parallel))
		sim_fail(sim_running, "allocation %" PRIu64 " is stopped although the new tasks do not work", old->id);
}

static uint32_t hash_secret(const struct machine *machine, const struct job *job)
{
	struct slice envelope = machine_secret(machine, slice_of(owner_of(job)->name));
	return XXH32(envelope.data, envelope.size, 0);
}

static uint64_t rollout_key(const struct job *job, msec started_ms, uint64_t first_allocation)
{
	return table_mix(table_mix(job->id) + first_allocation) + (uint64_t)started_ms;
}

static bool began_with_stored_secret(const struct machine *machine, const struct job *job)
{
	uint64_t key = rollout_key(job, job->rollout.started_ms, job->rollout.first_allocation);
	return table_get(&checks.began_with, key, 0) == hash_secret(machine, job);
}

int __real_verdict_note_secrets(struct machine *machine, struct job *job);
int __wrap_verdict_note_secrets(struct machine *machine, struct job *job);

/* The state machine calls this at the start of each rollout. */
int __wrap_verdict_note_secrets(struct machine *machine, struct job *job)
{
	if (is_own(job))
		table_put(&checks.began_with, rollout_key(job, machine->now, machine->next_allocation),
		          hash_secret(machine, job));
	return __real_verdict_note_secrets(machine, job);
}

static void check_undo(const struct machine *machine, const struct job *job, const Log__Entry *command)
{
	struct catalog_awaited awaited = {0};
	bool gives_up = command->rollout->action == ROLLOUT_JUDGE && command->rollout->version == BECAUSE_UNHEALTHY &&
	                command->rollout->revision == job->verdict.entry;
	if (!gives_up || job->rollout.state != ROLLOUT_RUNNING || job->rollout.kind != ROLLOUT_KIND_UPDATE ||
	    job->rollout.previous == NULL || has_volume(job))
		return;
	if (catalog_awaited_read(machine->catalog, job->definition->name, job->id, &awaited) == 0 && awaited.undo)
		sim_fail(sim_running, "the unhealthy update of %.*s is not undone", SLICE_ARGS(job->definition->name));
}

/* A task that replaces a crashed one may have been placed since the leader's decision. A system job leaves its tasks on
 * nodes that take no new ones. */
static void check_has_run(const struct job *job)
{
	bool could_run = false;
	for (const struct allocation *one = job->allocations; one != NULL; one = allocation_next(one)) {
		const struct sim_ran *ran = ran_of(sim_running, one->id);
		if (!allocation_is_outdated(one) && (one->attempt > 1 || (ran != NULL && ran->starts > 0)))
			return;
		could_run |= job_kind(job) != JOB_SYSTEM || (one->use->eligible && one->use->drain == DRAIN_NONE);
	}
	if (could_run && job->failed == 0)
		sim_fail(sim_running, "the rollout of %.*s completes although its version has not run",
		         SLICE_ARGS(job->definition->name));
}

int __real_apply_rollout(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);
int __wrap_apply_rollout(struct machine *machine, const Log__Entry *command, struct answer *ret_answer);

/* A user's restart has a session, and that of a project's step has no stamp. */
int __wrap_apply_rollout(struct machine *machine, const Log__Entry *command, struct answer *ret_answer)
{
	const struct job *job = machine_job(machine, command->rollout->job);
	job = is_own(job) ? job : NULL;
	if (job != NULL && command->rollout->action == ROLLOUT_RESTART && command->session == 0 &&
	    command->stamp != 0 && job->rollout.state == ROLLOUT_FAILED && began_with_stored_secret(machine, job))
		sim_fail(sim_running, "the leader restarts job %.*s with the secret with which its rollout has failed",
		         SLICE_ARGS(job->definition->name));
	if (job != NULL)
		check_undo(machine, job, command);
	int code = __real_apply_rollout(machine, command, ret_answer);
	if (job != NULL && command->rollout->action == ROLLOUT_COMPLETE && job->rollout.state == ROLLOUT_COMPLETED)
		check_has_run(job);
	builds_check_verdict(machine);
	if (job != NULL && command->rollout->action == ROLLOUT_JUDGE)
		sim_trace(sim_running, "the verdict on %.*s (job %" PRIu64 ", rollout %d %s) is %s: %.*s",
		          SLICE_ARGS(job->definition->name), job->id, (int)job->rollout.kind,
		          rollout_state_names[job->rollout.state], verdict_cause_name(job->verdict.cause),
		          SLICE_ARGS(to_slice(command->rollout->reason)));
	return code;
}

/* --- verdicts --- */

/* Counts of the processes that really run for a job. */
struct processes {
	uint32_t all, healthy, crashing, outdated, with_old_secret, to_undo;
	uint32_t on_trial;      /* These replace a crashed one, and have not lasted a minute. */
	uint32_t foreign_ports; /* These belong to other owners, and have the fixed port. */
};

static struct processes count_processes(const struct sim *sim, const struct machine *machine, const struct job *job)
{
	struct processes found = {0};
	const struct deployed *owner = owner_of(job);
	for (const struct sim_ran *ran = sim->running; ran != NULL; ran = ran->next) {
		const struct allocation *one = machine_allocation(machine, ran->id);
		found.foreign_ports += one != NULL && ran->load == &load_of_deployments && ran->port_count > 0 &&
		                       owner_of(one->job) != owner;
		if (ran->job != job->id)
			continue;
		found.all++;
		found.crashing += ran->health.crashes || ran->health.tires;
		found.on_trial += one != NULL && one->failures > 0 &&
		                  machine->now - one->started_ms < VERDICT_STABLE_MS;
		found.healthy += ran->health.interval == 0 || ran->health.passes;
		found.outdated += one == NULL || allocation_is_outdated(one);
		found.with_old_secret += ran->health.secret != 0 && ran->health.secret != owner->secret;
		found.to_undo += ran->health.never_passes && ran->health.edition == owner->undone;
	}
	return found;
}

static bool reason_has(const struct job *job, const char *words)
{
	return job->verdict.reason != NULL && strstr(job->verdict.reason->data, words) != NULL;
}

static bool verdict_is_true(const struct machine *machine, const struct job *job, struct processes real)
{
	bool is_system = job_kind(job) == JOB_SYSTEM; /* It needs only one task, and none if no node has room. */
	bool serves = real.healthy >= (is_system ? 1 : job->count);
	bool is_done = serves && (!is_system || (real.healthy == real.all && job->waiting == NULL)) &&
	               real.outdated == 0 && real.crashing == 0;
	uint32_t nodes = 0;
	switch (job->verdict.cause) {
	case BECAUSE_COMPLETE:
		return real.outdated == 0 && (is_system ? serves || real.all == 0 : serves && real.all == job->count);
	case BECAUSE_CANARIES:
		return real.all > real.outdated;
	case BECAUSE_ABSENT_NODES:
		return has_volume(job) && real.healthy > 0 && real.all < job->count;
	case BECAUSE_RECOVERING:
	case BECAUSE_NOT_RECOVERED:
		return !is_done || (real.on_trial > 0 && job->failed >= CRASHES_COUNTED);
	case BECAUSE_FELL_BACK:
		return serves;
	case BECAUSE_UPDATE_FAILED:
		return !serves;
	case BECAUSE_PENDING:
		return real.all == 0;
	case BECAUSE_UNHEALTHY:
		return real.healthy < real.all;
	case BECAUSE_SECRET:
		return !is_done && reason_has(job, owner_of(job)->name);
	case BECAUSE_PORT_TAKEN:
		for (const struct node_use *use = machine_nodes(machine); use != NULL; use = use->hh.next)
			nodes += use->alive && use->eligible;
		return real.foreign_ports >= nodes && reason_has(job, "is held by job");
	default:
		return !is_done;
	}
}

static void object(struct slice name, const char *what, const struct job *job)
{
	checks.resting_for = 0;
	error_set(&checks.unrest, ERR_CONFLICT, "%.*s %s (%s: %s)", SLICE_ARGS(name), what,
	          job != NULL ? verdict_cause_name(job->verdict.cause) : "no job",
	          job != NULL && job->verdict.reason != NULL ? job->verdict.reason->data : "");
}

static bool says_why_not(const struct job *job)
{
	return verdict_of(job->verdict.cause) == VERDICT_FAILED || job->verdict.cause == BECAUSE_CANARIES ||
	       job->verdict.cause == BECAUSE_ABSENT_NODES;
}

/* The counter is odd while the job is ready. Each of the first crashes may end in `ready`, also after a first start's minute. */
static void count_relapse(struct sim *sim, const struct machine *machine, const struct job *job, bool is_ready)
{
	uint64_t key = table_mix(job->id) + job->verdict.entry;
	if (verdicts_have_rested() && machine->now > job->rollout.started_ms + VERDICT_RECOVERY_MS &&
	    table_get(&checks.relapses, key, 0) % 2 != is_ready &&
	    table_add(&checks.relapses, key, 1) > 2 * CRASHES_COUNTED)
		sim_fail(sim, "the verdict on %.*s alternates during a crash loop", SLICE_ARGS(job->definition->name));
}

static void sample_job(struct sim *sim, const struct machine *machine, const struct job *job, enum step_state step)
{
	struct slice name = job->definition->name;
	struct processes real = count_processes(sim, machine, job);
	bool is_complete = job->verdict.cause == BECAUSE_COMPLETE;
	bool has_template = job->definition->job->templates.count > 0 && step != STEP_WAITING && step != STEP_BLOCKED;
	if (is_complete && job->rollout.state != ROLLOUT_COMPLETED)
		sim_fail(sim, "%.*s is called ready before its rollout has completed", SLICE_ARGS(name));
	if ((!is_complete && !says_why_not(job)) || job->verdict.cause == BECAUSE_REVERTING)
		object(name, "has no final verdict", job);
	if (!is_complete || real.crashing > 0)
		count_relapse(sim, machine, job, is_complete);
	if (is_complete && real.crashing > 0 && real.crashing == real.all)
		object(name, "is ready, but will crash", job);
	if (is_complete && real.with_old_secret > 0 &&
	    (has_template || (owner_of(job)->renews_secret && step == STEP_DONE)))
		object(name, "runs with an old secret", job);
	if (job->verdict.cause == BECAUSE_SECRET && has_template && real.with_old_secret > 0 &&
	    !began_with_stored_secret(machine, job))
		object(name, "is not restarted with the corrected secret", job);
	if (real.to_undo > 0 && !has_volume(job) && job->rollout.kind == ROLLOUT_KIND_UPDATE &&
	    job->rollout.previous != NULL)
		object(name, "keeps an unhealthy update that was to be undone", job);
	uint64_t rollout = job->id << 32 | job->rollout.first_allocation; /* Each has to watch its own new tasks. */
	if (job_kind(job) == JOB_SYSTEM)
		rollout = table_mix(rollout) + sim->server_count; /* A new node gets one more of them. */
	/* A task that a higher count adds must last too, and may have started between two samples. */
	bool has_grown = job->count > table_get(&checks.counts, job->id, 0);
	table_put(&checks.counts, job->id, job->count);
	if (has_grown || verdict_is_true(machine, job, real)) {
		table_remove(&checks.wrong_for, rollout);
		return;
	}
	uint32_t wrong_for = table_add(&checks.wrong_for, rollout, SAMPLE_MS);
	if (wrong_for > REST_MS / 2)
		object(name, "has a wrong verdict", job);
	if (verdicts_have_rested() && wrong_for > LAG_MS)
		sim_fail(sim, "%s: %u of %u tasks run, %u are healthy and %u outdated", checks.unrest.text, real.all,
		         job->count, real.healthy, real.outdated);
}

/* A service can need only the first one of its project. */
static void sample_project(struct sim *sim, const struct machine *machine, const struct project *project)
{
	for (size_t i = 0; i < project->count; i++) {
		const struct project_service *service = &project->services[i];
		const struct job *first = machine_job(machine, project->services[0].job);
		const struct job *job = machine_job_named(machine, service->job_name);
		if (job != NULL)
			sample_job(sim, machine, job, service->state);
		if (service->state == STEP_WAITING &&
		    (i == 0 || project_step_stops(service) || first == NULL || !says_why_not(first)))
			object(service->job_name, "waits for its turn without a reason", job);
		if (service->state == STEP_BLOCKED && service->reason.size == 0)
			object(service->job_name, "is blocked without a reason", job);
		if (service->state != STEP_DONE)
			continue;
		/* `start` keeps a service that an `up` has removed, and so has no version. */
		bool is_absent = service->step == STEP_KEEP && service->target == 0 && service->version == 0;
		if ((project_step_stops(service) || is_absent) != (machine_job(machine, service->job) == NULL))
			object(service->job_name, "has not been started or stopped", job);
		if (job != NULL && project_step_updates(service) && job->definition->version != service->target &&
		    !says_why_not(job))
			object(service->job_name, "does not have the wanted version", job);
	}
}

static void sample(void *subject, uint64_t unused1, uint64_t unused2)
{
	struct sim *sim = subject;
	const struct machine *machine = newest_machine(sim);
	if (checks.have_ended)
		return;
	sim_after(sim, SAMPLE_MS, sample, unused1, unused2);
	if (machine == NULL || catalog_committing(machine->catalog))
		return;
	checks.resting_for += SAMPLE_MS;
	for (size_t i = 0; i < DEPLOYED_PROJECTS; i++) {
		struct project project;
		if (catalog_project_read(machine->catalog, slice_of(deployed[i].name), &project) != 0)
			object(slice_of(deployed[i].name), "cannot be read", NULL);
		else
			sample_project(sim, machine, &project);
		project_finish(&project);
	}
	const struct job *solo = machine_job_named(machine, SLICE("solo_s0"));
	if (solo != NULL)
		sample_job(sim, machine, solo, STEP_DONE);
	if ((solo != NULL) != deployed[DEPLOYED_PROJECTS].is_active)
		object(SLICE("solo_s0"), "has not been started or stopped", solo);
}

void verdict_checks_begin(struct sim *sim)
{
	sample(sim, 0, 0);
}

void verdict_checks_end(void)
{
	checks.have_ended = true;
}

void verdicts_note_command(void)
{
	checks.resting_for = 0;
}

void verdicts_note_rest(const struct sim *sim)
{
	checks.rested_index = newest_machine(sim)->applied_index;
}

bool verdicts_at_rest(void)
{
	return checks.resting_for >= REST_MS;
}

bool verdicts_have_rested(void)
{
	return checks.rested_index != 0 && !checks.have_ended;
}

void verdicts_explain(struct sim *sim)
{
	if (!verdicts_at_rest())
		sim_fail(sim, "the deployments do not come to rest: %s", checks.unrest.text);
}
