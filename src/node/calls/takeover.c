/* A new leader takes over the calls of its predecessor. It loads the instances that have active calls, some in each turn.
 * The ready calls reach it through its windows (backlog.h), and instances that only wait are not read at all. */
#include "node/calls/internal.h"

#include "catalog/tables/call_queues.h"

#define SCAN_STRETCH_US 5000 /* An instance that has run for long takes long to load. */

struct scan {
	struct node *node;
	long long until_us;
	bool is_late;
};

static void take_over(struct node *node, const struct running *running)
{
	for (const struct call *call = running->calls; call != NULL; call = call->next) {
		if (call->kind == INSTANCE_CALL_PROCESS && call->process->settings.job != NULL &&
		    call->state == CALL_READY)
			lookups_offer_job(node, call);
		if (call->kind != INSTANCE_CALL_PROCESS || call->process->settings.job != NULL ||
		    admissions_adopt(node, call))
			continue;
		if (call->state == CALL_READY && !call->offered && !call_is_deferred(call))
			node_calls_offer(node, call, false);
		else if (call->state == CALL_RUNNING && !process_is_scheduled(&call->process->settings))
			sites_recorded(node, call);
	}
	if (running->failing || running->workflow->scoped)
		node_calls_failing(node, running->id);
	stops_resume(node, running);
}

static bool take_row(void *context, const struct catalog_call_entry *row)
{
	struct scan *scan = context;
	struct node *node = scan->node;
	struct running *running;
	struct error error = {0};
	if (row->instance == node->calls->scan_after)
		return true;
	if (scan->is_late)
		return false;
	node->calls->scan_after = row->instance;
	if (machine_load(node->machine, row->instance, &running, &error) != 0)
		node_fail(node, &error);
	else if (running != NULL)
		take_over(node, running);
	scan->is_late = node->host->clock.now_us(node->context) >= scan->until_us;
	return !node->failed;
}

bool calls_scan_is_due(const struct node *node)
{
	return node->calls->scanning && node->ready && call_index_is_complete(node->machine) &&
	       call_index_is_available(node->machine);
}

void node_calls_scan(struct node *node)
{
	if (!calls_scan_is_due(node))
		return;
	struct scan scan = {node, node->host->clock.now_us(node->context) + SCAN_STRETCH_US, false};
	int code = call_index_write(node->machine);
	if (code == 0)
		code = catalog_calls_of_lane(node->catalog, ACTIVE_QUEUE, 0, node->calls->scan_after, take_row, &scan);
	if (calls_catalog_ok(node, code))
		node->calls->scanning = code != 0;
}
