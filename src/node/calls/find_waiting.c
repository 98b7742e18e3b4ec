/* Answers FindWaiting: which instances have a step that waits for a given reason. An instance in memory is explained by
 * itself. For the others, one call speaks for its queue, and the dispatcher knows which lanes are at their limits.
 *
 * A large answer names those queues and lanes, and the client's SQL looks up their instances (queries/instance_query.c). */
#include "node/calls/internal.h"

#include "base/json_writer.h"
#include "base/table.h"
#include "catalog/tables/call_queues.h"
#include "coordinator/state/instances/call_limits.h"

#include <inttypes.h>
#include <stdio.h>

#define LISTED_CALLS_MAX 10000

struct search {
	struct node *node;
	const struct waiting_request *request;
	uint64_t calls;     /* in the queues that may have some with the reason */
	size_t found;       /* items in the answer */
	struct table known; /* the instances among them */
	struct json_writer *ids, *queues, *lanes;
	bool has_exceptions;

	/* The queue that is being searched. */
	const struct call_queue *queue;
	bool matches;
	struct table exceptions; /* its lanes for which the opposite holds */
	size_t exception_count;
};

static bool is_visible(const struct search *search, struct slice workflow)
{
	return search->request->sees == NULL || search->request->sees(search->request->context, workflow);
}

static void note_lane(void *context, uint64_t value, enum dispatch_obstacle limit)
{
	struct search *search = context;
	char name[48];
	if ((strcmp(search->request->reason, limit == OBSTACLE_RATE ? "rate" : "concurrency") == 0) == search->matches)
		return;
	table_add(&search->exceptions, value, 1);
	search->exception_count++;
	search->has_exceptions |= value != 0;
	if (search->lanes == NULL)
		return;
	snprintf(name, sizeof name, "%" PRIu64 " %" PRId64, search->queue->id, (int64_t)value);
	json_write_string(search->lanes, NULL, name);
}

static bool list_row(void *context, const struct catalog_call_entry *row)
{
	struct search *search = context;
	struct catalog_instance instance;
	if (search->matches == (table_get(&search->exceptions, row->lane, 0) != 0) ||
	    machine_find(search->node->machine, row->instance) != NULL ||
	    table_add(&search->known, row->instance, 1) > 1)
		return true;
	if (search->request->sees == NULL ||
	    (catalog_instance_read(search->node->catalog, row->instance, &instance) == 0 &&
	     is_visible(search, instance.process))) {
		json_write_uint(search->ids, NULL, row->instance);
		search->found++;
	}
	return search->found <= WAITING_FOUND_MAX;
}

/* Writes to those of the three lists that are set. */
static void search_queues(struct search *search)
{
	struct node *node = search->node;
	const struct call_queue *queue = machine_call_queues(node->machine);
	for (; queue != NULL && !node->failed; queue = queue->hh.next) {
		const struct call *call = queue->state != CALLS_ACTIVE && queue->calls > queue->offered
		                                  ? deferred_sample(node, queue)
		                                  : NULL;
		struct run_limits run;
		if (call == NULL)
			continue;
		const char *reason = explain_queue(node, call);
		search->queue = queue;
		search->matches = explain_matches(node, call, reason, search->request);
		search->exception_count = 0;
		if (explain_prefers_limit(node, call, reason))
			dispatch_each_limited(node->calls->dispatch, node->host->clock.now(node->context),
			                      call->process, call_run_limits(call, &run) ? &run : NULL, note_lane,
			                      search);
		if (search->matches && search->queues != NULL)
			json_write_uint(search->queues, NULL, queue->id);
		if (search->matches || search->exception_count != 0) {
			search->calls += queue->calls;
			if (search->ids != NULL)
				calls_catalog_ok(node,
				                 catalog_calls_of_queue(node->catalog, queue->id, list_row, search));
		}
		table_finish(&search->exceptions);
	}
}

/* Whether its queues may not tell the truth about it. */
static bool is_offered_or_active(const struct running *running)
{
	const struct call *call = running->calls;
	while (call != NULL && !call->offered &&
	       (call->entry.queue == NULL || call->entry.queue->state != CALLS_ACTIVE))
		call = call->next;
	return call != NULL;
}

static void list_loaded(struct search *search, struct json_writer *json, bool all, bool waits)
{
	const struct node *node = search->node;
	for (const struct running *running = machine_loaded(node->machine); running != NULL;
	     running = running->hh.next) {
		if ((all || is_offered_or_active(running)) && is_visible(search, running->workflow->name) &&
		    node_calls_wait_for(node, running, search->request) == waits) {
			json_write_uint(json, NULL, running->id);
			search->found++;
		}
	}
}

static void write_queues(struct search *search, struct json_writer *json)
{
	json_begin_object(json, NULL);
	for (int waits = 0; waits < 2; waits++) {
		json_begin_array(json, waits ? "ids" : "other_ids");
		list_loaded(search, json, false, waits);
		json_end_array(json);
	}
	for (int lanes = 0; lanes < 2; lanes++) {
		json_begin_array(json, lanes ? "lanes" : "queues");
		search->queues = lanes ? NULL : json;
		search->lanes = lanes ? json : NULL;
		search_queues(search);
		json_end_array(json);
	}
	json_end_object(json);
}

bool node_calls_catch_up(struct node *node)
{
	if (node->calls->scanning || !node->calls->sites.settled)
		return false;
	node_calls_pump(node);
	return !node->failed && !node->calls->backlog.has_work;
}

bool node_calls_find_waiting(struct node *node, const struct waiting_request *request, struct buffer *out)
{
	struct search search = {.node = node, .request = request};
	struct json_writer json = {.out = out};
	search_queues(&search);
	/* A lane is a hash of an argument, which may be that of a workflow outside the client's scope. */
	if (request->takes_queues && search.calls > LISTED_CALLS_MAX &&
	    (request->sees == NULL || !search.has_exceptions)) {
		write_queues(&search, &json);
	} else {
		json_begin_array(&json, NULL);
		list_loaded(&search, &json, true, true);
		search.ids = &json;
		search_queues(&search);
		json_end_array(&json);
	}
	table_finish(&search.known);
	return search.found <= WAITING_FOUND_MAX;
}
