/* Collects the facts by which dispatch_site_rank judges a node for a step: the room on each node's disk, the size of the
 * step's inputs, and how its last attempt failed. */
#include "node/calls/internal.h"

#define ROOM_STEPS 64 /* The room is rounded down to six binary digits, so that small changes need no report. */

void node_set_input_room(struct node *node, uint64_t bytes)
{
	unsigned shift = 0;
	while (bytes >> shift >= ROOM_STEPS)
		shift++;
	uint64_t input_room = (bytes >> shift << shift) + 1;
	if (input_room != node->calls->runner.input_room)
		runner_capacity_changed(node);
	node->calls->runner.input_room = input_room;
}

void site_review_places(struct node *node, const struct site *site)
{
	dispatch_place_review(node->calls->dispatch, site->exec);
	for (const struct site_pool *pool = site->pools; pool != NULL; pool = pool->next)
		dispatch_place_review(node->calls->dispatch, pool->place);
}

void site_set_input_room(struct node *node, struct site *site, uint64_t input_room)
{
	if (site->on.input_room == input_room)
		return;
	site->on.input_room = input_room;
	site_review_places(node, site);
}

struct place_site *calls_site(const struct node *node, uint64_t member)
{
	struct site *site = site_of(node, member);
	return site != NULL ? &site->on : NULL;
}

/* A worker downloads its inputs itself. */
static uint64_t input_bytes(const struct call *call)
{
	const struct definition *process = call->process;
	struct file_ids files = {0};
	uint64_t bytes = 0;
	if (process->argument_files.size == 0 || process->settings.exec_count + process->settings.pool_count == 0)
		return 0;
	file_ids_add_values(&files, process->argument_files, text_slice(call->args));
	for (size_t i = 0; i < files.count; i++)
		bytes += files.all[i].size;
	file_ids_finish(&files);
	return bytes;
}

struct ready_options calls_site_needs(const struct node *node, const struct call *call)
{
	return (struct ready_options){.before = sites_before(node, call),
	                              .input_bytes = input_bytes(call),
	                              .filled_disk = call_has_filled_disk(call)};
}

void calls_fail_for_disk(struct node *node, const struct call *call, uint64_t attempt)
{
	const struct call_id id = {call->owner->id, call->ref, attempt};
	if (node->calls->sites.settled && dispatch_close(node->calls->dispatch, id) != NULL)
		node_calls_fail(node, id, CAUSE_ERROR, true, "no other node than %s can run it, and there %s",
		                call->node->data, call->error->data);
}

bool site_is_refused(struct node *node, const struct assignment *assignment)
{
	const struct spot *spot = dispatch_place_context(assignment->place);
	const struct call *call = spot->place == 0
	                                  ? machine_call(node->machine, assignment->call.instance, assignment->call.ref)
	                                  : NULL;
	if (call == NULL || !call_has_filled_disk(call) || sites_before(node, call) != &spot->site->on)
		return false;
	calls_fail_for_disk(node, call, assignment->call.attempt);
	return true;
}
