/* What the leader does for the ready calls outside its windows (backlog.h): it counts them, loads one to speak for its
 * queue, and fails those that reach their start_timeout. */
#include "node/calls/internal.h"

#include "catalog/tables/call_queues.h"

#define EXPIRE_AT_ONCE 256
#define EXPIRE_PAUSE_MS 5

bool calls_catalog_ok(struct node *node, int code)
{
	struct error error;
	if (code >= 0)
		return !node->failed;
	error_set(&error, code, "cannot read the catalog: %s", catalog_error(node->catalog));
	node_fail(node, &error);
	return false;
}

bool call_became_ready_in_term(const struct node *node, const struct call *call)
{
	return call->entry.ready_term == raft_term(node->raft);
}

uint64_t deferred_count(const struct node *node)
{
	uint64_t count = 0;
	const struct call_queue *queue = node->ready ? machine_call_queues(node->machine) : NULL;
	for (; queue != NULL; queue = queue->hh.next)
		count += call_queue_is_ready(queue) ? queue->calls - queue->offered : 0;
	return count;
}

/* A new leader begins the start_timeout again, and so does resuming the process. */
msec deferred_since(const struct node *node, const struct definition *process, msec ready_ms)
{
	ready_ms = process_unpaused_since(node->machine, process, ready_ms);
	msec now = node->host->clock.now(node->context);
	msec waited = msec_earlier(node_time(node) - ready_ms, now - node->calls->sites.leading_since);
	return waited > 0 ? now - waited : now;
}

msec deferred_earlier_wait(const struct node *node, const struct call *call)
{
	if (call->state != CALL_READY || call->entry.ready_ms == 0 || call_became_ready_in_term(node, call))
		return 0;
	msec led = node->host->clock.now(node->context) - node->calls->sites.leading_since;
	msec waited = node_time(node) - process_unpaused_since(node->machine, call->process, call->entry.ready_ms);
	return waited > led ? waited - led : 0;
}

struct search {
	job_explainer *explain_job;
	struct node *node;
	const struct call_queue *queue;
	const struct call *found;
	size_t expired;
};

static bool take_sample(void *context, const struct catalog_call_entry *row)
{
	struct search *search = context;
	const struct call *call = node_calls_open(search->node, row->instance, row->ref);
	if (call != NULL && call->entry.queue == search->queue)
		search->found = call;
	return search->found == NULL && !search->node->failed;
}

const struct call *deferred_sample(struct node *node, const struct call_queue *queue)
{
	struct search search = {.node = node, .queue = queue};
	int code = call_index_is_available(node->machine) ? call_index_write(node->machine) : 0;
	if (code == 0)
		code = catalog_calls_of_queue(node->catalog, queue->id, take_sample, &search);
	return calls_catalog_ok(node, code) ? search.found : NULL;
}

/* The dispatcher watches over the calls that it has. */
static bool expire_row(void *context, const struct catalog_call_entry *row)
{
	struct search *search = context;
	struct node *node = search->node;
	const struct call *call = machine_call(node->machine, row->instance, row->ref);
	if (call != NULL && call->offered)
		return true;
	msec now = node->host->clock.now(node->context);
	const struct definition *process = search->queue->process;
	msec due = deferred_since(node, process, row->ready_ms) + process->settings.start_timeout;
	if (due > now || search->expired == EXPIRE_AT_ONCE) {
		msec *next = &node->calls->backlog.timeouts_at;
		*next = msec_earlier(*next, due > now + EXPIRE_PAUSE_MS ? due : now + EXPIRE_PAUSE_MS);
		return false;
	}
	search->expired++;
	call = node_calls_open(node, row->instance, row->ref);
	if (call != NULL && call_is_deferred(call))
		node_calls_fail_unstarted(node, call,
		                          attempt_after(node_calls_last_attempt(node, call), raft_term(node->raft)),
		                          search->explain_job);
	return !node->failed;
}

/* Each failure stays in memory until it is applied, so the next ones wait for the log. */
msec deferred_deadline(const struct node *node)
{
	const struct backlog *backlog = &node->calls->backlog;
	bool keeps_up = raft_last_index(node->raft) - machine_applied_index(node->machine) +
	                        sequencer_waiting(node->calls->sequencer) <
	                (uint64_t)16 * EXPIRE_AT_ONCE;
	return node->ready && keeps_up && call_index_is_available(node->machine) ? backlog->timeouts_at : MSEC_NEVER;
}

void deferred_expire(struct node *node, job_explainer *explain_job)
{
	struct search search = {.node = node, .explain_job = explain_job};
	if (deferred_deadline(node) > node->host->clock.now(node->context))
		return;
	node->calls->backlog.timeouts_at = MSEC_NEVER;
	int code = call_index_write(node->machine);
	const struct call_queue *queue = machine_call_queues(node->machine);
	for (; queue != NULL && code >= 0 && !node->failed; queue = queue->hh.next) {
		search.queue = queue;
		if (queue->state == CALLS_READY && queue->process->settings.start_timeout != 0 &&
		    queue->calls > queue->offered && !process_is_paused(node->machine, queue->process))
			code = catalog_calls_by_age(node->catalog, queue->id, expire_row, &search);
	}
	calls_catalog_ok(node, code);
}
