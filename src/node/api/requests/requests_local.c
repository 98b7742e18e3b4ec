#include "node/api/access.h"
#include "node/api/forward.h"
#include "node/api/handlers.h"

#include "coordinator/state/jobs/jobs.h"
#include "node/api/namespaces.h"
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
	bool is_from_peer = (request->connection & NODE_PEER_CONNECTION) != 0;
	bool passes_server = access_needs_server(request);
	if (passes_server && request->node->agent && !is_from_peer)
		forward_request(request);
	else if (id == 0 || id == request->node->id)
		request_serve(request);
	else if (is_from_peer && (!passes_server || request->node->agent))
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
