/* See step_jobs.h. */
#include "coordinator/state/jobs/step_jobs.h"

#include "base/memory.h"
#include "coordinator/state/functions/code_hooks.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/instances/control.h"
#include "coordinator/state/instances/internal.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/policy.h"
#include "workflow/jobs/personal_settings.h"
#include "workflow/jobs/step_job.h"

#define JOB_IS_NEW 0 /* This stands for the id of the job that is created next. */

static bool awaits_admission(const struct machine *machine, const struct call *call)
{
	return call != NULL && call->kind == INSTANCE_CALL_PROCESS && call->state == CALL_READY &&
	       process_is_scheduled(&call->process->settings) && machine_job_of(machine, call) == NULL;
}

/* The definition is first, so that its address is that of the whole. */
struct computed_job {
	struct definition definition;
	struct arena arena;
	struct computed_job *next_unused;
};

static bool is_computed(const struct process_settings *process)
{
	return process_computes_demand(process) || process->isolation.is_of_person;
}

bool step_job_is_computed(const struct job *job)
{
	return job_is_step(job) && is_computed(&job->definition->job->step_of->settings);
}

/* A refused step reserves nothing, so that some node soon reports the refusal as the failure of the attempt. */
static void obey(struct computed_job *computed, const struct step_policy *policy)
{
	struct job_settings *job = computed->definition.job;
	struct arena *arena = &computed->arena;
	job->memory = policy->memory;
	job->timeout = policy->timeout;
	job->refusal = slice_of(arena_string(arena, slice_of(policy->refusal.text)));
	if (job->refusal.size != 0)
		job->memory = job->cpu = job->resources.count = 0;
	else if (policy->partition.name[0] != '\0')
		job_enter_partition(job, arena_string(arena, slice_of(policy->partition.name)),
		                    arena_string(arena, slice_of(policy->partition.tag)), arena);
}

static int apply_policy(struct machine *machine, uint64_t id, struct computed_job *computed)
{
	struct step_policy policy;
	bool is_new = id == JOB_IS_NEW;
	int code = is_new ? policy_settle_step(machine->catalog, computed->definition.job, &policy)
	                  : catalog_step_policy_read(machine->catalog, id, &policy);
	if (code != 0)
		return code;
	obey(computed, &policy);
	return is_new ? catalog_step_policy_put(machine->catalog, machine->next_job, &policy) : 0;
}

int step_job_definition(struct machine *machine, uint64_t id, struct slice args, uint64_t attempt,
                        const struct definition **definition)
{
	const struct definition *process = *definition;
	struct step_demand demand;
	if (!is_computed(&process->settings)) {
		*definition = registry_step_job(machine->registry, process, attempt_number(attempt));
		return 0;
	}
	struct computed_job *computed = mem_zero(sizeof *computed);
	step_demand_of(process, args, attempt_number(attempt), &demand, NULL); /* The task reports an error. */
	computed->definition = *step_job_derive(process, &demand, &computed->arena);
	*definition = &computed->definition;
	int code = process->settings.isolation.is_of_person ? apply_policy(machine, id, computed) : 0;
	if (code != 0) {
		arena_finish(&computed->arena);
		mem_free(computed);
	}
	return code;
}

void step_job_release(struct machine *machine, const struct job *job)
{
	if (!step_job_is_computed(job))
		return;
	struct computed_job *computed = (struct computed_job *)(uintptr_t)job->definition;
	computed->next_unused = machine->unused_step_jobs;
	machine->unused_step_jobs = computed;
}

void step_jobs_sweep(struct machine *machine)
{
	for (struct computed_job *computed; (computed = machine->unused_step_jobs) != NULL;) {
		machine->unused_step_jobs = computed->next_unused;
		arena_finish(&computed->arena);
		mem_free(computed);
	}
}

static int create_job(struct machine *machine, struct call *call, uint64_t attempt)
{
	const struct job_origin origin = {
		.args = text_slice(call->args),
		.call = call->key,
		.attempt = attempt,
		.form = call->process->settings.stdout_form,
	};
	struct job *job;
	call_changed(machine, call);
	const struct definition *definition = call->process;
	int code = step_job_definition(machine, JOB_IS_NEW, origin.args, attempt, &definition);
	return code != 0 ? code : job_create(machine, definition, &origin, &job);
}

/* A call with `job` is admitted only if it has waited for a look-up (node/calls/lookups.h). */
static int begin_own_job(struct machine *machine, struct call *call)
{
	if (call->state != CALL_READY || call->owner->paused)
		return 0;
	if (call_is_unwanted(call))
		effect_add(machine, EFFECT_FAILING, call->owner->id);
	return job_call_begin(machine, call);
}

/* The call may have changed since the leader chose it. */
static int admit(struct machine *machine, const Log__Assignment *admitted)
{
	struct call *call = machine_call(machine, admitted->instance, admitted->ref);
	if (call != NULL && call_has_job(call))
		return begin_own_job(machine, call);
	bool waits = awaits_admission(machine, call);
	if (waits && admitted->attempt > call->attempt && !call_is_paused(machine, call) && !call_is_unwanted(call))
		return create_job(machine, call, admitted->attempt);
	const struct job *job = call != NULL ? machine_job_of(machine, call) : NULL;
	if (job == NULL || job->call.attempt != admitted->attempt)
		call_over(machine, admitted->instance, admitted->ref, admitted->attempt);
	if (waits)
		effect_add(machine, EFFECT_CALL_READY, admitted->instance)->ref = admitted->ref;
	return 0;
}

int apply_admissions(struct machine *machine, const Log__Entry *command, struct error *error)
{
	int code = 0;
	for (size_t i = 0; i < command->assigned->n_calls && code == 0; i++) {
		struct running *running;
		code = machine_load(machine, command->assigned->calls[i]->instance, &running, error);
		if (code == 0)
			code = code_catalog_error(machine, admit(machine, command->assigned->calls[i]), error);
	}
	return code;
}

int step_job_withdraw(struct machine *machine, struct call *call)
{
	struct job *job = call->state == CALL_READY ? machine_job_of(machine, call) : NULL;
	if (job == NULL)
		return 0;
	job->call.withdrawn = true;
	call_changed(machine, call);
	return job_stop(machine, job, NULL);
}

int step_job_requeue(struct machine *machine, struct call *call)
{
	if (call->state != CALL_READY || machine_job_of(machine, call) == NULL)
		return 0;
	int code = step_job_withdraw(machine, call);
	effect_add(machine, EFFECT_CALL_READY, call->owner->id)->ref = call->ref;
	return code;
}

void step_job_task_ended(const struct allocation *ended, const Log__AllocationChange *change)
{
	struct job *job = ended->job;
	if (!job_is_step(job))
		return;
	job->call.ended_attempt = allocation_call_attempt(ended);
	if (ended->phase != ALLOCATION_FAILED)
		return;
	Log__AllocationChange failure = *change;
	if (failure.output != OUTPUT_FAULT) /* Its node was never told to start it. */
		failure = LOG_ALLOCATION_CHANGE(.output = OUTPUT_FAULT, .value = change->text);
	job_call_output(job, &failure);
	job->call.fatal |= process_exit_is_fatal(&job->definition->job->step_of->settings, change->exit_code) &&
	                   failure.cause == CAUSE_ERROR;
}

int step_job_assign(struct machine *machine, struct call *call, uint64_t attempt, struct text *node)
{
	if (call->state > CALL_RUNNING || attempt <= call->attempt)
		return 0;
	const Log__Assignment assignment = LOG_ASSIGNMENT(.instance = call->owner->id, .ref = call->ref,
	                                                  .attempt = attempt);
	int code = attempt_record(machine, call, &assignment);
	call_start(machine, call, attempt, node);
	return code;
}

int step_job_return(struct machine *machine, struct call *call, uint64_t first, Log__Returned returned,
                    struct error *error)
{
	if (returned.attempt == 0) { /* A client has stopped the job while it had no task. */
		int code = step_job_assign(machine, call, first, NULL);
		if (code != 0)
			return code_catalog_error(machine, code, error);
		returned.attempt = call->attempt;
	}
	if (call->state != CALL_RUNNING || call->attempt != returned.attempt)
		return 0;
	ended_attempts_add(machine, call, first, attempt_outcome_of(&returned));
	return running_take(machine, call->owner, LOG_ONE(&returned), 1, error);
}
