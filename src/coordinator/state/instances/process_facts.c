/* See process_facts.h. */
#include "coordinator/state/instances/process_facts.h"

#include "base/memory.h"
#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/internal.h"

struct job_wait {
	struct process_facts *facts;
	const struct call *call;
	msec since;
	size_t heap_index;
};

static bool began_before(const void *left, const void *right)
{
	return ((const struct job_wait *)left)->since < ((const struct job_wait *)right)->since;
}

static void wait_moved(void *wait, size_t index)
{
	((struct job_wait *)wait)->heap_index = index;
}

static struct process_facts *find(const struct machine *machine, struct slice name)
{
	struct process_facts *facts;
	HASH_FIND(hh, machine->process_facts, name.data, name.size, facts);
	return facts;
}

/* `name` is that of a definition. */
static struct process_facts *find_or_add(struct machine *machine, struct slice name)
{
	struct process_facts *facts = find(machine, name);
	if (facts != NULL)
		return facts;
	facts = mem_zero(sizeof *facts);
	facts->name = name;
	facts->unpaused_waits = (struct heap){.before = began_before, .moved = wait_moved};
	HASH_ADD_KEYPTR(hh, machine->process_facts, name.data, name.size, facts);
	return facts;
}

static struct process_facts *need(struct machine *machine, const struct definition *process)
{
	struct process_facts *facts = find_or_add(machine, process->name);
	if (facts->process == NULL)
		facts->process = process;
	return facts;
}

static uint64_t *backlog_of(struct machine *machine, const struct definition *workflow, bool is_queued)
{
	struct process_facts *facts = find_or_add(machine, workflow->name);
	return is_queued ? &facts->queued : &facts->delayed;
}

static void backlog_loaded(void *context, struct slice name, bool is_queued, uint64_t count)
{
	struct machine *machine = context;
	const struct definition *workflow = registry_find(machine->registry, name, 0);
	if (workflow != NULL) /* The damage is reported when such an instance is loaded. */
		*backlog_of(machine, workflow, is_queued) = count;
}

int process_facts_load(struct machine *machine, struct error *error)
{
	int code = catalog_backlogs(machine->catalog, backlog_loaded, machine);
	return code != 0 ? error_set(error, code, "the catalog cannot be read: %s", catalog_error(machine->catalog))
	                 : 0;
}

void running_set_phase(struct machine *machine, struct running *running, enum phase phase)
{
	if (running_waits(running))
		--*backlog_of(machine, running->workflow, running->phase == PHASE_QUEUED);
	running->phase = phase;
	if (running_waits(running))
		++*backlog_of(machine, running->workflow, phase == PHASE_QUEUED);
}

const struct process_facts *machine_process_facts(const struct machine *machine)
{
	return machine->process_facts;
}

const struct process_facts *machine_facts_of(const struct machine *machine, struct slice process)
{
	return find(machine, process);
}

static void destroy(struct machine *machine, struct process_facts *facts)
{
	HASH_DELETE(hh, machine->process_facts, facts);
	heap_finish(&facts->unpaused_waits);
	text_release(facts->error);
	mem_free(facts);
}

void process_facts_release(struct machine *machine)
{
	while (machine->process_facts != NULL)
		destroy(machine, machine->process_facts);
}

void process_facts_forget_namespace(struct machine *machine, struct slice prefix)
{
	struct process_facts *facts, *next;
	HASH_ITER (hh, machine->process_facts, facts, next) {
		if (name_has_prefix(facts->name, prefix))
			destroy(machine, facts);
	}
}

/* --- waits --- */

/* Earlier releases did not record when a step with `job` became ready. */
static msec ready_since(const struct call *call)
{
	return call->entry.ready_ms != 0 ? call->entry.ready_ms : call->called_ms;
}

msec call_waits_since(const struct machine *machine, const struct call *call)
{
	return process_unpaused_since(machine, call->process, ready_since(call));
}

msec process_oldest_job_wait(const struct machine *machine, const struct process_facts *facts)
{
	const struct job_wait *oldest = heap_top(&facts->unpaused_waits);
	return oldest == NULL || process_is_paused(machine, facts->process) ? MSEC_NEVER
	                                                                    : call_waits_since(machine, oldest->call);
}

/* A call with a job is running from when it gets that job, but has a start time only once a task has started. */
static bool waits_for_job(const struct call *call)
{
	if (call->kind != INSTANCE_CALL_PROCESS)
		return false;
	if (call->state == CALL_RUNNING)
		return call->started_ms == 0 && call->process->duty == DUTY_CALL;
	return call->state == CALL_READY && call->process->settings.job != NULL;
}

void process_facts_call_gone(struct call *call)
{
	struct job_wait *wait = call->job_wait;
	if (wait == NULL)
		return;
	if (wait->heap_index != HEAP_OUT)
		heap_remove(&wait->facts->unpaused_waits, wait->heap_index);
	wait->facts->job_waits--;
	mem_free(wait);
	call->job_wait = NULL;
}

void process_facts_call_changed(struct machine *machine, struct call *call)
{
	process_facts_call_gone(call);
	if (!waits_for_job(call))
		return;
	struct job_wait *wait = call->job_wait = mem_alloc(sizeof *wait);
	*wait = (struct job_wait){need(machine, call->process), call, ready_since(call), HEAP_OUT};
	wait->facts->job_waits++;
	if (!call->owner->paused)
		heap_insert(&wait->facts->unpaused_waits, wait);
}

/* --- failures --- */

/* The leader reports a call that its workflow no longer wants as failed, which says nothing about the process. */
void process_facts_attempt_ended(struct machine *machine, const struct call *call, const Log__Returned *returned)
{
	if (call->process->duty != DUTY_CALL || (returned->failed && call_is_unwanted(call)))
		return;
	struct process_facts *facts = returned->failed ? need(machine, call->process)
	                                               : find(machine, call->process->name);
	if (facts == NULL)
		return;
	text_release(facts->error);
	facts->error = returned->failed ? text_create(to_slice(returned->value)) : NULL;
	facts->failures = returned->failed ? facts->failures + 1 : 0;
	facts->failed_ms = machine->now;
	facts->failed_instance = call->owner->id;
}
