/* The request that pauses, resumes, backfills or triggers a periodic job, or steers a batch job. */
#include "node/api/access.h"
#include "node/api/handlers.h"

#include "coordinator/state/jobs/jobs.h"
#include "wire/actions.h"

static msec bounded_time(uint64_t time)
{
	return time <= INT64_MAX ? (msec)time : INT64_MAX;
}

void request_control_schedule(const struct request *request)
{
	const Clusterd__Wire__ControlSchedule *body = request->message->control_schedule;
	const struct request_action *action = request_action_of(request->message);
	const struct job *job = machine_job(request->node->machine, body->job);
	Log__Entry command = ENTRY_JOB_CONTROL(.job = body->job);
	Log__JobControl *control = command.job_control;
	uint64_t times[BACKFILL_TIMES_MAX];
	struct error error = {0};
	if (action == NULL) {
		request_refuse(request, ERR_INVALID, "unknown schedule action %u", body->action);
		return;
	}
	control->action = (enum job_action)action->logged;
	control->task = control->action == JOB_ACTION_SET_PRIORITY ? body->priority : 0;
	if (control->action == JOB_ACTION_REQUEUE_TASK || control->action == JOB_ACTION_STOP_TASK)
		control->task = body->task;
	bool updates = control->action == JOB_ACTION_UPDATE;
	bool holds = (control->action == JOB_ACTION_PAUSE || control->action == JOB_ACTION_RESUME) && job != NULL &&
	             job_is_personal(job);
	control->registrar = updates || holds ? request_registrar(request) : REGISTRAR_UNRECORDED;
	control->task |= control->action == JOB_ACTION_PAUSE && control->registrar == REGISTRAR_ADMIN && body->as_owner;
	control->text = bytes_of(updates ? body->settings : "");
	if (updates && !request_admits_update(request, job, control))
		return;
	control->times = times;
	/* The state machine refuses any other job. */
	if (control->action == JOB_ACTION_BACKFILL && job != NULL && job_kind(job) == JOB_PERIODIC &&
	    schedule_backfill_times(request->node, job, bounded_time(body->from_ms), bounded_time(body->to_ms), times,
	                            &control->n_times, &error) != 0)
		request_refuse(request, error.code, "%s", error.text);
	else
		request_propose(request, &command);
}
