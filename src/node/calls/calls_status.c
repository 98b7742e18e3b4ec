/* The fields of `status` that describe the calls of workflows. api/status.c decides their order. */
#include "node/calls/internal.h"

#include "base/json.h"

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

void calls_status_queues(const struct node *node, struct buffer *out)
{
	const struct calls *calls = node->calls;
	status_number(out, "instances_loaded", machine_loaded_count(node->machine));
	status_number(out, "calls_waiting", dispatch_waiting(calls->dispatch) + deferred_count(node));
	status_number(out, "calls_running", dispatch_running(calls->dispatch));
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
