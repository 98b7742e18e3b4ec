/* The life cycle of the calls part, and the work that it does by itself in a loop iteration: firing workflow timers,
 * and proposing assignments and results. */
#include "node/calls/internal.h"

#include "base/memory.h"
#include "catalog/tables/lineage.h"
#include "coordinator/state/instances/call_limits.h"

/* Entries that tell where calls run wait this long for others to share their sync with: nobody waits for them, and after a
 * crash before it the calls are simply handed out again. */
#define ASSIGNED_DELAY_MS 5
/* A client that starts tasks one at a time sends its next start just when the result of an earlier one arrives. If that
 * result had a sync of its own, the start would wait for two. So after a start, the results of plain tasks wait for the
 * next request of any client, until this long after the start's response. A client that wants a result ends the wait by
 * asking for it. */
#define NEXT_REQUEST_MS 2

static const struct definition *limits_of(void *node, const struct definition *process)
{
	return machine_limiting_version(((struct node *)node)->machine, process);
}

static struct slice arguments_of(void *node, uint64_t instance, uint32_t ref)
{
	return machine_call_arguments(((struct node *)node)->machine, instance, ref);
}

static bool run_limits_of(void *node, uint64_t instance, uint32_t ref, struct run_limits *ret_limits)
{
	return call_run_limits(machine_call(((struct node *)node)->machine, instance, ref), ret_limits);
}

static uint64_t tenant_of(void *node, uint64_t instance, uint32_t ref)
{
	const struct machine *machine = ((struct node *)node)->machine;
	return call_tenant(machine, machine_call(machine, instance, ref));
}

void calls_registered(struct node *node)
{
	runner_definitions(node);
	if (dispatch_review_limits(node->calls->dispatch))
		backlog_limits_changed(node);
}

struct waiting_calls {
	struct call_id *all;
	size_t count, capacity;
};

static void note_waiting(void *context, uint64_t instance, uint32_t ref)
{
	struct waiting_calls *calls = context;
	mem_grow(calls->all, calls->capacity, calls->count + 1);
	calls->all[calls->count++] = (struct call_id){instance, ref, 0};
}

void calls_review_waiting(struct node *node)
{
	struct waiting_calls calls = {0};
	dispatch_each_waiting(node->calls->dispatch, note_waiting, &calls);
	for (size_t i = 0; i < calls.count; i++) {
		const struct call *call = machine_call(node->machine, calls.all[i].instance, calls.all[i].ref);
		if (call != NULL)
			node_calls_review(node, call);
	}
	mem_free(calls.all);
}

/* The deferred calls wait behind those that the dispatcher has, so only their start_timeout needs a new look. */
void calls_process_pause_changed(struct node *node)
{
	if (!node->leader || !node->ready)
		return;
	calls_review_waiting(node);
	node->calls->backlog.timeouts_at = 0;
}

void calls_create(struct node *node, const struct node_config *config)
{
	struct calls *calls = mem_zero(sizeof *calls);
	node->calls = calls;
	calls->sequencer = sequencer_create();
	calls->dispatch = dispatch_create();
	dispatch_check_secrets(calls->dispatch, secrets_reach, node);
	dispatch_check_namespaces(calls->dispatch, place_is_clean);
	dispatch_set_source(calls->dispatch,
	                    (struct dispatch_source){limits_of, arguments_of, node, run_limits_of, backlog_call_left,
	                                             backlog_limit_released, backlog_has_deferred, tenant_of});
	backlog_prepare(&calls->backlog, config->call_window);
	calls->next_timer = MSEC_NEVER;
	runner_init(node, config->exec_slots, config->pool_calls);
	runner_definitions(node);
	sites_init(node);
	admissions_init(node);
	lookups_clear(node);
}

void calls_destroy(struct node *node)
{
	struct calls *calls = node->calls;
	node_calls_finish(node);
	files_forget(node, 0);
	transfers_forget_inputs(node, MSEC_NEVER);
	runner_finish(node);
	supply_finish(node);
	sites_finish(node);
	admissions_finish(node);
	dispatch_destroy(calls->dispatch);
	sequencer_destroy(calls->sequencer);
	buffer_finish(&calls->reencryption.after);
	buffer_finish(&calls->lineage);
	mem_free(calls);
}

const char *node_lineage(struct node *node)
{
	struct buffer *lineage = &node->calls->lineage;
	if (lineage->size == 0 && node->ready && catalog_lineage(node->catalog, lineage) != 0) {
		struct error error;
		error_set(&error, ERR_IO, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
	return buffer_string(lineage);
}

void calls_withdraw(struct node *node, uint64_t instance, uint32_t ref)
{
	struct call_id id = {instance, ref, 0};
	dispatch_withdraw(node->calls->dispatch, instance, ref);
	lookups_call_closed(node, instance);
	if (!dispatch_knows(node->calls->dispatch, instance, ref, &id.attempt))
		return;
	/* The call was closed after it had been dispatched, but before the log recorded that. The log never does
	 * for an activation. */
	const struct call *call = machine_call(node->machine, instance, ref);
	if (call == NULL || call->state == CALL_CANCELLED)
		node_calls_abandoned(node, id);
}

void calls_results_applied(struct node *node, uint64_t instance)
{
	sequencer_applied(node->calls->sequencer, instance);
}

void calls_timers_changed(struct node *node, bool may_propose)
{
	node->calls->timers_changed = true;
	if (may_propose)
		node->calls->timers_proposed = false;
}

static void update_timers(struct node *node)
{
	struct calls *calls = node->calls;
	if (!calls->timers_changed || catalog_committing(node->catalog))
		return;
	calls->timers_changed = false;
	if (catalog_timer_next(node->catalog, &calls->next_timer) != 0) {
		struct error error;
		error_set(&error, ERR_IO, "cannot read the catalog: %s", catalog_error(node->catalog));
		node_fail(node, &error);
	}
}

static bool may_fire_timers(const struct node *node)
{
	const struct calls *calls = node->calls;
	return node->ready && !calls->timers_proposed && !calls->timers_changed &&
	       !machine_settings(node->machine)->paused;
}

static void fire_timers(struct node *node)
{
	struct calls *calls = node->calls;
	if (!may_fire_timers(node) || calls->next_timer > node_time(node))
		return;
	calls->timers_proposed = true;
	node_propose(node, &ENTRY_TIMERS(), true);
}

void calls_timers_turn(struct node *node)
{
	update_timers(node);
	fire_timers(node);
}

void calls_start_proposed(struct node *node)
{
	node->calls->last_start = raft_last_index(node->raft);
	node->calls->request_expected_until = MSEC_NEVER;
}

void calls_request_received(struct node *node)
{
	node->calls->request_expected_until = 0;
}

void calls_propose_soon(struct node *node, Log__Entry *command)
{
	node_propose(node, command, false);
	if (node->calls->sync_by == 0)
		node->calls->sync_by = node->host->clock.now(node->context) + ASSIGNED_DELAY_MS;
}

/* Any other result has a next step to begin. A call that is not dispatched may need the slot that a result frees. */
static bool results_await_request(const struct node *node, msec now)
{
	const struct calls *calls = node->calls;
	return calls->task_results > 0 && calls->task_results == sequencer_waiting(calls->sequencer) &&
	       now < calls->request_expected_until && dispatch_waiting(calls->dispatch) == 0;
}

void calls_propose(struct node *node)
{
	struct calls *calls = node->calls;
	msec now = node->host->clock.now(node->context);
	if (calls->request_expected_until == MSEC_NEVER && machine_applied_index(node->machine) >= calls->last_start)
		calls->request_expected_until = now + NEXT_REQUEST_MS;
	if (replica_disk_busy(node))
		return;
	bool overdue = (calls->assigned_count > 0 && now >= calls->assigned_since + ASSIGNED_DELAY_MS) ||
	               (calls->sync_by != 0 && now >= calls->sync_by);
	if (!replica_urgent(node) && !overdue && results_await_request(node, now))
		return;
	/* Assignments before results: what has returned must have been assigned before, in the log's order too. */
	if (replica_urgent(node) || overdue || sequencer_waiting(calls->sequencer) > 0)
		node_calls_propose_assigned(node);
	node_calls_propose_results(node);
	calls->task_results = 0;
	if (replica_urgent(node) || overdue) {
		replica_flush(node);
		calls->sync_by = calls->sync_by != 0 && replica_has_unwritten(node) ? calls->sync_by : 0;
	}
}

bool calls_all_proposed(const struct node *node)
{
	return node->calls->assigned_count == 0 && sequencer_waiting(node->calls->sequencer) == 0;
}

bool calls_scanning(const struct node *node)
{
	return node->calls->scanning;
}

msec calls_deadline(const struct node *node, msec now)
{
	const struct calls *calls = node->calls;
	msec deadline = msec_earlier(dispatch_deadline(calls->dispatch), runner_deadline(node));
	deadline = msec_earlier(deadline, msec_earlier(sites_deadline(node), supply_deadline(node)));
	deadline = msec_earlier(deadline, msec_earlier(node_calls_next_start(node), stops_deadline(node)));
	deadline = msec_earlier(deadline, backlog_deadline(node));
	if (calls->assigned_count > 0 && !replica_disk_busy(node))
		deadline = msec_earlier(deadline, calls->assigned_since + ASSIGNED_DELAY_MS);
	if (calls->sync_by != 0 && node->leader && !replica_disk_busy(node))
		deadline = msec_earlier(deadline, calls->sync_by);
	if (calls->task_results > 0 && !replica_disk_busy(node))
		deadline = msec_earlier(deadline, calls->request_expected_until);
	if (may_fire_timers(node) && calls->next_timer != MSEC_NEVER) {
		msec wait = calls->next_timer - node_time(node);
		deadline = msec_earlier(deadline, now + (wait > 0 ? wait : 0));
	}
	return deadline;
}
