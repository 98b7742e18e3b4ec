#include "node/api/forward.h"
#include "node/api/handlers.h"

#include "coordinator/state/jobs/jobs.h"
#include "wire/request.h"

#include <inttypes.h>
#include <stdio.h>

/* Requests that one machine answers, whoever leads: they go to it, and its host answers them. */

static bool is_there(const struct request *request, uint64_t id)
{
	char digits[24];
	struct gossip_member member;
	snprintf(digits, sizeof digits, "%" PRIu64, id);
	if (forward_reaches(request->node, id))
		return true;
	if (!cluster_find(request->node, digits, &member)) {
		request_refuse(request, ERR_NOT_FOUND, "the target node (id %s) is no longer a member of the cluster",
		               digits);
		return false;
	}
	if (member.state == GOSSIP_FAILED || member.state == GOSSIP_LEFT) {
		request_refuse(request, ERR_NOT_FOUND, "the target node %s has %s", member.name,
		               member.state == GOSSIP_LEFT ? "left" : "failed");
		return false;
	}
	return true;
}

void request_to_named_node(const struct request *request)
{
	uint64_t id = request_named_node(request->message);
	if (id == 0 || id == request->node->id)
		request_serve(request);
	else if ((request->connection & NODE_PEER_CONNECTION) != 0)
		request_refuse(request, ERR_CONFLICT, "the request was addressed to a different node");
	else if (is_there(request, id))
		forward_to(request, id);
}

void request_local(const struct request *request)
{
	struct node *node = request->node;
	host_request_handler *serve = node->host->clients.local[request_handler_of(request->message)->service];
	if (serve == NULL)
		request_refuse(request, ERR_UNSUPPORTED, "this node does not run tasks");
	else
		serve(node->context, request->connection, request->stream, request->message, request->payload);
}

/* --- what the host wants to know ----------------------------------------------------------------------------------- */

static size_t add_other(const struct node *node, const struct gossip_member *member, uint64_t *ids, size_t count, size_t most)
{
	/* It would cost each file a timeout. A silence of a moment may still end with a relay. */
	if (contact_is_silent(node, member->id) && contact_deadline(node, member->id, 0, 0) <= node->host->clock.now(node->context))
		return count;
	if (count == most || member->id == node->id || member->state == GOSSIP_FAILED || member->state == GOSSIP_LEFT)
		return count;
	for (size_t i = 0; i < count; i++) {
		if (ids[i] == member->id)
			return count;
	}
	ids[count] = member->id;
	return count + 1;
}

size_t node_others(const struct node *node, const struct slice *names, size_t name_count, uint64_t *ret_ids, size_t most)
{
	struct gossip_member member;
	struct buffer name = BUFFER_EMPTY;
	size_t count = 0;
	for (size_t i = 0; i < name_count; i++) {
		buffer_clear(&name);
		buffer_append_slice(&name, names[i]);
		if (cluster_find(node, buffer_string(&name), &member))
			count = add_other(node, &member, ret_ids, count, most);
	}
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) { /* servers keep all files */
		if (cluster_is_server(&member))
			count = add_other(node, &member, ret_ids, count, most);
	}
	for (uint64_t id = 0; count < most && gossip_next(node->gossip, id, &member); id = member.id)
		count = add_other(node, &member, ret_ids, count, most);
	buffer_finish(&name);
	return count;
}

void node_visit_members(const struct node *node, void (*each)(void *context, uint64_t id, const char *name, bool live), void *context)
{
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT)
			each(context, member.id, member.name, member.state != GOSSIP_FAILED);
	}
}

void node_programs(const struct node *node, void (*each)(void *context, const struct job_program *program), void *context)
{
	for (const struct job *job = machine_jobs(node->machine); job != NULL; job = job->hh.next) {
		if (job->definition->job->program.path.size != 0)
			each(context, &job->definition->job->program);
	}
}
