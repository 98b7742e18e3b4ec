/* See paused_processes.h. */
#include "coordinator/state/instances/paused_processes.h"

#include "base/memory.h"
#include "catalog/tables/paused_processes.h"
#include "coordinator/state/functions/code_internal.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/step_jobs.h"

/* A process that is paused, or has been since the node started. */
struct process_pause {
	bool paused;
	msec resumed_ms;
	UT_hash_handle hh;
	char name[];
};

static struct process_pause *find(const struct machine *machine, struct slice name)
{
	struct process_pause *pause;
	HASH_FIND(hh, machine->process_pauses, name.data, name.size, pause);
	return pause;
}

static bool name_is_paused(const struct machine *machine, struct slice name)
{
	const struct process_pause *pause = find(machine, name);
	return pause != NULL && pause->paused;
}

static void mark_paused(void *context, struct slice name)
{
	struct machine *machine = context;
	struct process_pause *pause = find(machine, name);
	if (pause == NULL) {
		pause = mem_zero(sizeof *pause + name.size);
		memcpy(pause->name, name.data, name.size);
		HASH_ADD_KEYPTR(hh, machine->process_pauses, pause->name, name.size, pause);
	}
	pause->paused = true;
}

void paused_processes_forget_namespace(struct machine *machine, struct slice prefix)
{
	struct process_pause *pause, *next;
	HASH_ITER (hh, machine->process_pauses, pause, next) {
		if (!name_has_prefix((struct slice){pause->name, pause->hh.keylen}, prefix))
			continue;
		HASH_DELETE(hh, machine->process_pauses, pause);
		mem_free(pause);
	}
}

/* The activations and runs of a function have the name of its workflow, which may have been that of a process. */
bool process_is_paused(const struct machine *machine, const struct definition *process)
{
	return process != NULL && process->duty == DUTY_CALL && name_is_paused(machine, process->name);
}

msec process_unpaused_since(const struct machine *machine, const struct definition *process, msec time)
{
	const struct process_pause *pause = find(machine, process->name);
	return pause != NULL && pause->resumed_ms > time ? pause->resumed_ms : time;
}

/* --- steps that run as jobs --- */

struct lookup {
	const struct machine *machine;
	const struct process_pause *pause;
};

static void look_up_row(void *context, const struct catalog_call *row)
{
	struct lookup *lookup = context;
	lookup->pause = find(lookup->machine, row->process);
}

static int find_for_job(const struct machine *machine, const struct job *job, const struct process_pause **ret_pause)
{
	struct lookup lookup = {machine, NULL};
	uint32_t ref = (uint32_t)job->call.of.ref;
	int code = 0;
	if (ref != 0 && machine->process_pauses != NULL) {
		const struct call *call = machine_call(machine, job->call.of.instance, ref);
		if (call != NULL)
			lookup.pause = find(machine, call->name);
		else
			code = catalog_call_read(machine->catalog, job->call.of.instance, ref, look_up_row, &lookup);
	}
	*ret_pause = lookup.pause;
	return code;
}

int job_process_is_paused(const struct machine *machine, const struct job *job)
{
	const struct process_pause *pause;
	int code = find_for_job(machine, job, &pause);
	return code != 0 ? code : pause != NULL && pause->paused;
}

/* A pause returns the admitted steps with resources to their queues. The start_timeout of a step with `job` is a timer,
 * which has no effect during the pause, and begins again after it. */
static int review_jobs(struct machine *machine, const struct process_pause *changed, struct error *error)
{
	int code = 0;
	for (const struct job *job = machine->jobs, *next; job != NULL && code == 0; job = next) {
		next = job->hh.next;
		const struct process_pause *pause = NULL;
		struct running *running;
		if (job->state == JOB_PENDING)
			code = code_catalog_error(machine, find_for_job(machine, job, &pause), error);
		if (code != 0 || pause != changed)
			continue;
		code = machine_load(machine, job->call.of.instance, &running, error);
		struct call *call = machine_call(machine, job->call.of.instance, (uint32_t)job->call.of.ref);
		if (code != 0 || call == NULL)
			continue;
		if (changed->paused)
			code = step_job_requeue(machine, call);
		else if (call->state == CALL_RUNNING)
			code = job_call_pause_changed(machine, call);
		code = code_catalog_error(machine, code, error);
	}
	return code;
}

/* --- commands --- */

/* Returns false if it has answered with an error. */
static bool check_process(const struct machine *machine, struct slice name, struct answer *ret_answer)
{
	const struct definition *newest = definition_to_call(registry_find(machine->registry, name, 0));
	if (newest == NULL)
		*ret_answer = answer_error(ERR_NOT_FOUND, "there is no process %.*s", SLICE_ARGS(name));
	else if (newest->kind == DEFINITION_WORKFLOW)
		*ret_answer = answer_error(ERR_INVALID,
		                           "%.*s is a workflow, not a process; for its instances, use `clusterctl "
		                           "workflow pause` or `resume` with `--all --process %.*s`",
		                           SLICE_ARGS(name), SLICE_ARGS(name));
	else if (newest->kind != DEFINITION_PROCESS)
		*ret_answer = answer_error(ERR_INVALID,
		                           "%.*s is a job, not a process; name the process whose steps it runs, or use "
		                           "`clusterctl job pause` or `resume` for its schedule",
		                           SLICE_ARGS(name));
	return newest != NULL && newest->kind == DEFINITION_PROCESS;
}

/* A paused name can be resumed whatever it stands for by now. */
int apply_pause_process(struct machine *machine, const Log__Entry *command, struct answer *ret_answer,
                        struct error *error)
{
	struct slice name = to_slice(command->pause_process->name);
	bool was_paused = name_is_paused(machine, name);
	if ((!was_paused && !check_process(machine, name, ret_answer)) || was_paused == command->pause_process->paused)
		return 0;
	effect_add(machine, EFFECT_PROCESS_PAUSE_CHANGED, 0);
	if (!was_paused)
		mark_paused(machine, name);
	struct process_pause *pause = find(machine, name);
	if (was_paused) {
		pause->paused = false;
		pause->resumed_ms = machine->now;
	}
	int code = was_paused ? catalog_process_resume(machine->catalog, name)
	                      : catalog_process_pause(machine->catalog, name, machine->now);
	return code != 0 ? code_catalog_error(machine, code, error) : review_jobs(machine, pause, error);
}

int paused_processes_load(struct machine *machine, struct error *error)
{
	return code_catalog_error(machine, catalog_paused_processes(machine->catalog, mark_paused, machine), error);
}

void paused_processes_release(struct machine *machine)
{
	struct process_pause *pause = machine->process_pauses;
	HASH_CLEAR(hh, machine->process_pauses);
	for (struct process_pause *next; pause != NULL; pause = next) {
		next = pause->hh.next;
		mem_free(pause);
	}
}
