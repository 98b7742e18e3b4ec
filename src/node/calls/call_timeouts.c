/* Fails the calls whose timeout, start_timeout or heartbeat has run out. */
#include "node/calls/internal.h"

static void stop_expired(struct node *node, struct call_id call)
{
	const struct place *place = dispatch_close(node->calls->dispatch, call);
	const struct site *site = place != NULL ? ((const struct spot *)dispatch_place_context(place))->site : NULL;
	if (site != NULL && site->own)
		runner_time_out(node, call);
	else if (site != NULL)
		frames_send_timeout(node, site->member, call, CLUSTERD__WIRE__ABANDON__STAGE__STOP);
}

/* A worker that the cluster has killed falls silent before its node notices that it is gone. */
static bool repeat_if_stopped(struct node *node, const struct call *call, struct call_id id)
{
	const struct place *place = dispatch_where(node->calls->dispatch, id);
	if (!builds_repeat_if_stopped(node, call, id))
		return false;
	node_calls_stop_at(node, ((const struct spot *)dispatch_place_context(place))->site, id);
	return true;
}

void node_calls_fail_unstarted(struct node *node, const struct call *call, uint64_t attempt, job_explainer *explain_job)
{
	struct buffer why = BUFFER_EMPTY;
	if (attempt <= call->attempt)
		attempt = attempt_after(call->attempt, raft_term(node->raft));
	explain_job_of(node, call, explain_job, &why);
	machine_set_offered(node->machine, call, true);
	node_calls_fail(node, (struct call_id){call->owner->id, call->ref, attempt}, CAUSE_TIMEOUT, false,
	                "it was not started within its start_timeout of %lld ms%s",
	                (long long)call->process->settings.start_timeout, buffer_string(&why));
	buffer_finish(&why);
}

/* Calls whose time has run out fail, and what runs of them is stopped. */
void node_calls_expire(struct node *node, job_explainer *explain_job)
{
	struct call_id id;
	enum expiry expiry;
	const struct definition *process;
	deferred_expire(node, explain_job);
	while (dispatch_expired(node->calls->dispatch, node->host->clock.now(node->context), &id, &expiry, &process)) {
		const struct call *call = machine_call(node->machine, id.instance, id.ref);
		if (ref_is_trial(id.ref)) {
			stop_expired(node, id);
			trial_lost(node, id, true);
		}
		if (call == NULL || (expiry == EXPIRY_HEARTBEAT && repeat_if_stopped(node, call, id)))
			continue;
		if (crashes_postpone_expiry(node, id, expiry))
			continue;
		if (expiry == EXPIRY_START) {
			dispatch_close(node->calls->dispatch, id);
			node_calls_fail_unstarted(node, call, id.attempt, explain_job);
			continue;
		}
		stop_expired(node, id);
		if (expiry == EXPIRY_HEARTBEAT)
			node_calls_fail(node, id, CAUSE_TIMEOUT, false, "no heartbeat came for %lld ms%s",
			                (long long)process->settings.heartbeat,
			                process->declared ? SILENCE_ADVICE : "");
		else
			node_calls_fail(node, id, CAUSE_TIMEOUT, false,
			                "it did not finish within its timeout of %lld ms",
			                (long long)process->settings.timeout);
	}
}
