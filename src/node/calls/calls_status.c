/* The fields of `status` that describe the calls of workflows. api/status.c decides their order. */
#include "node/calls/internal.h"

#include "base/json.h"
#include "coordinator/state/instances/process_facts.h"

const struct dispatch *calls_dispatcher(const struct node *node)
{
	return node->calls->dispatch;
}

void calls_backlogs(const struct node *node, void (*each)(void *context, const void *group, size_t calls),
                    void *context)
{
	backlog_count(node);
	dispatch_backlogs(node->calls->dispatch, each, context);
}

struct wait_visit {
	calls_wait_visitor *each;
	void *context;
	msec now;
};

static msec time_since(msec since, msec now)
{
	return since < now ? now - since : 0;
}

static void visit_dispatched(void *context, const struct definition *process, msec since)
{
	const struct wait_visit *visit = context;
	visit->each(visit->context, process->name, 1, time_since(since, visit->now));
}

/* Only the leader has all calls with a job in memory. */
static const struct process_facts *first_facts(const struct node *node)
{
	return node->ready ? machine_process_facts(node->machine) : NULL;
}

/* The dispatcher has only its windows, so none of this grows with a backlog. */
void calls_each_wait(const struct node *node, calls_wait_visitor *each, void *context)
{
	struct wait_visit visit = {each, context, node->host->clock.now(node->context)};
	dispatch_each_wait(node->calls->dispatch, visit_dispatched, &visit);
	const struct call_queue *queue = node->ready ? machine_call_queues(node->machine) : NULL;
	for (; queue != NULL; queue = queue->hh.next) {
		if (call_queue_is_ready(queue) && queue->calls > queue->offered)
			each(context, queue->process->name, queue->calls - queue->offered, 0);
	}
	for (const struct process_facts *facts = first_facts(node); facts != NULL; facts = facts->hh.next) {
		if (facts->job_waits != 0)
			each(context, facts->process->name, facts->job_waits,
			     time_since(process_oldest_job_wait(node->machine, facts), node_time(node)));
	}
}

void calls_status_queues(const struct node *node, struct buffer *out)
{
	const struct calls *calls = node->calls;
	uint32_t unplaced = dispatch_unplaced(calls->dispatch);
	uint64_t waiting = dispatch_waiting(calls->dispatch) + unplaced + deferred_count(node);
	for (const struct process_facts *facts = first_facts(node); facts != NULL; facts = facts->hh.next)
		waiting += facts->job_waits;
	status_number(out, "instances_loaded", machine_loaded_count(node->machine));
	status_number(out, "calls_waiting", waiting);
	status_number(out, "calls_running", dispatch_running(calls->dispatch) - unplaced);
	status_number(out, "results_waiting", sequencer_waiting(calls->sequencer));
}

void calls_status_results(const struct node *node, struct buffer *out)
{
	status_number(out, "results_ignored", node->counts.results_ignored);
}

void calls_status_unserved(const struct node *node, struct buffer *out)
{
	struct slice unserved = dispatch_unserved(node->calls->dispatch);
	buffer_append_string(out, ",\"unserved\":");
	if (unserved.size != 0)
		json_quote(out, unserved);
	else
		buffer_append_string(out, "null");
}
