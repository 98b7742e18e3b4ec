/* A workflow function ends only when a worker has replayed it and raised the cancellation in it. The leader knows the
 * workers, so it decides whether the client has to be warned. The same goes for the start of such a workflow.
 *
 * The exception is a function that no worker was given: it has nothing to clean up, and would run its first step before
 * it saw the cancellation. The log does not say who was given an activation, since that would cost every instance a
 * sync. Only the leader under which the function began knows it, and tells the state machine.
 *
 * A cancellation waits for the runs that may have begun. In the same way, the leader holds back those that still wait
 * for a slot, and tells the state machine when no others are left. */
#include "node/calls/internal.h"
#include "workflow/code/signature.h"

#include <inttypes.h>

static bool is_unseen(const struct node *node, const struct call *call)
{
	if (node->ready && call_is_deferred(call))
		return call_became_ready_in_term(node, call) && node_calls_last_attempt(node, call) == call->attempt;
	return dispatch_is_new(node->calls->dispatch, call->owner->id, call->ref);
}

bool node_calls_withdraw_unseen(struct node *node, uint64_t instance)
{
	const struct running *running = machine_find(node->machine, instance);
	const struct call *activation = running != NULL ? code_first_activation(running) : NULL;
	if (activation == NULL || !is_unseen(node, activation))
		return false;
	dispatch_withdraw(node->calls->dispatch, instance, activation->ref);
	machine_set_offered(node->machine, activation, true); /* so that no pass offers it */
	return true;
}

void node_calls_cancel_unseen(struct node *node, uint64_t instance)
{
	node_propose(node, &ENTRY_CONTROL(.instance = instance, .action = CONTROL_CANCEL_UNSEEN), true);
}

bool node_calls_holds_unseen_run(const struct node *node, const struct call *call)
{
	return code_run_is_unwanted(call) && is_unseen(node, call);
}

bool node_calls_only_unseen_runs(const struct node *node, const struct running *running)
{
	bool any = false;
	for (const struct call *call = running->calls; call != NULL && running->code != NULL; call = call->next) {
		if (call->state >= CALL_DONE || !(ref_is_activation(call->ref) || code_call_delays_cancel(call)))
			continue;
		if (!node_calls_holds_unseen_run(node, call))
			return false;
		any = true;
	}
	return any;
}

static bool offers(const struct site_worker *worker, const struct definition *workflow)
{
	size_t count;
	const struct offer *offered = dispatch_place_offers(worker->place, &count);
	for (size_t i = 0; i < count; i++) {
		if (slice_equal(offered[i].process, workflow->name) && offer_fits(offered[i].signature, workflow))
			return true;
	}
	return false;
}

static bool has_worker(const struct node *node, const struct definition *workflow)
{
	const struct site *site;
	if (machine_name_owner(node->machine, workflow->name) != NULL)
		return true; /* Its job starts a task when one is needed. */
	TAILQ_FOREACH (site, &node->calls->sites.all, link) {
		for (const struct site_worker *worker = site->workers; worker != NULL; worker = worker->hh.next) {
			if (offers(worker, workflow))
				return true;
		}
	}
	return false;
}

/* Why the last replay got nowhere, or NULL. */
static const char *blocked_by(const struct running *running)
{
	struct buffer details = BUFFER_EMPTY;
	const char *reason = NULL;
	for (const struct call *call = running->calls; call != NULL && reason == NULL; call = call->next) {
		if (ref_is_activation(call->ref) && call->state < CALL_DONE)
			reason = code_obstacle(call, &details);
	}
	buffer_finish(&details);
	return reason;
}

void node_calls_cancel_warning(const struct node *node, const struct running *running, bool unseen, struct buffer *out)
{
	if (running->workflow->duties == NULL || running->workflow->step != NULL)
		return;
	if (unseen || code_is_unstarted(running)) {
		buffer_format(out,
		              "the function of workflow %" PRIu64 " never began, so no clean-up ran; undo anything "
		              "that was prepared for it",
		              running->id);
		return;
	}
	const char *reason = blocked_by(running);
	if (code_is_blocked_at_signal(node->machine, running)) {
		buffer_format(out,
		              "workflow %" PRIu64 " is blocked before it has received a signal, which the cancellation "
		              "drops; it still needs a worker that can replay the rest",
		              running->id);
		return;
	}
	if (reason == NULL && has_worker(node, running->workflow))
		return;
	buffer_format(out, "the cancellation of workflow %" PRIu64 " stays pending until a worker can replay it: ",
	              running->id);
	if (reason != NULL)
		buffer_format(out, "it is blocked (%s)", reason);
	else
		buffer_format(out, "no worker serves %.*s", SLICE_ARGS(running->workflow->name));
	buffer_format(out, "; to end it now, without its clean-up, use `clusterctl workflow terminate %" PRIu64 "`",
	              running->id);
}

/* Where no worker job exists, it is usual to start a workflow before its worker. */
void node_calls_start_warning(const struct node *node, const struct definition *workflow, struct buffer *out)
{
	if (!workflow->declared || machine_builds(node->machine) == NULL)
		return;
	const struct build_name *owner = machine_name_owner(node->machine, workflow->name);
	const char *separator = out->size != 0 ? "; " : "";
	if (owner != NULL && owner->build->state != BUILD_CURRENT)
		buffer_format(out, "%sthe current build lacks %.*s, so it runs on the old build %u of job %.*s",
		              separator, SLICE_ARGS(workflow->name), owner->build->definition->version,
		              SLICE_ARGS(owner->build->definition->name));
	else if (node->calls->sites.settled && !has_worker(node, workflow))
		buffer_format(out, "%sno worker serves %.*s and no active worker job has it, so it waits for one",
		              separator, SLICE_ARGS(workflow->name));
}
