/* The injected bugs of the load of steps; see sim_steps.h. Each replaces a function of the product through the linker. */
#include "coordinator/dispatcher/dispatch.h"
#include "coordinator/dispatcher/fair_queue.h"
#include "coordinator/scheduler/scheduler.h"
#include "coordinator/state/instances/paused_processes.h"
#include "coordinator/state/jobs/internal.h"
#include "coordinator/state/jobs/step_jobs.h"
#include "sim/sim_bugs.h"

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
__typeof__(scheduler_job_role) __real_scheduler_job_role, __wrap_scheduler_job_role;
__typeof__(fair_queue_remove) __real_fair_queue_remove, __wrap_fair_queue_remove;
__typeof__(dispatch_admitted) __real_dispatch_admitted, __wrap_dispatch_admitted;
__typeof__(dispatch_note_start) __real_dispatch_note_start, __wrap_dispatch_note_start;
__typeof__(process_is_paused) __real_process_is_paused, __wrap_process_is_paused;
__typeof__(step_job_assign) __real_step_job_assign, __wrap_step_job_assign;
__typeof__(node_use_choose_ids) __real_node_use_choose_ids, __wrap_node_use_choose_ids;

void __wrap_scheduler_job_role(struct scheduler *scheduler, uint64_t job, struct scheduler_role role)
{
	role.priority = sim_planted == PLANT_STEP_PRIORITY_LOST ? 0 : role.priority;
	role.yields = role.yields && sim_planted != PLANT_HOLD_IGNORED;
	role.needed_at = sim_planted == PLANT_NEED_HOLDS_NOTHING ? 0 : role.needed_at;
	__real_scheduler_job_role(scheduler, job, role);
}

void __wrap_fair_queue_remove(struct fair_queue *queue, struct fair_entry *entry, bool served)
{
	__real_fair_queue_remove(queue, entry, served && sim_planted != PLANT_TURN_KEPT);
}

void __wrap_dispatch_admitted(struct dispatch *dispatch, msec now, struct call_id call,
                              const struct definition *process, struct place *place, struct ready_options options,
                              bool placed)
{
	__real_dispatch_admitted(dispatch, now, call, process, place, options, placed);
	if (sim_planted == PLANT_PLACED_UNCOUNTED && placed)
		dispatch_close(dispatch, call);
}

void __wrap_dispatch_note_start(struct dispatch *dispatch, const struct definition *process, uint64_t value, msec time)
{
	if (sim_planted != PLANT_RATE_FORGOTTEN)
		__real_dispatch_note_start(dispatch, process, value, time);
}

bool __wrap_process_is_paused(const struct machine *machine, const struct definition *process)
{
	return sim_planted != PLANT_PROCESS_PAUSE_IGNORED && __real_process_is_paused(machine, process);
}

int __wrap_step_job_assign(struct machine *machine, struct call *call, uint64_t attempt, struct text *node)
{
	int code = __real_step_job_assign(machine, call, attempt, node);
	if (sim_planted == PLANT_LOSS_USES_RETRY)
		call->lost = 0;
	return code;
}

bool __wrap_node_use_choose_ids(const struct node_use *use, const struct resource_request *request,
                                struct resource_ids *ret_ids)
{
	struct node_use empty = *use;
	TAILQ_INIT(&empty.allocations);
	return __real_node_use_choose_ids(sim_planted == PLANT_ID_SHARED ? &empty : use, request, ret_ids);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
