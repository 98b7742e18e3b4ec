/* Refuses the requests that need a newer version of the state machine (wire/request_needs.h). The leader compares a request
 * with the cluster's version. A forwarding node keeps it away from an older leader that would misread it, and leaves an
 * unknown type of request to that leader, which refuses it. */
#include "node/api/request.h"

#include "wire/request_needs.h"

/* --- on the leader --- */

bool request_supported(const struct request *request, uint64_t feature, const char *what)
{
	uint64_t version = versions_current(request->node);
	if (version < feature)
		request_refuse(
			request, ERR_UNSUPPORTED,
			"%s needs state machine version %u, but the cluster runs version %u; upgrade all servers first",
			what, (unsigned)feature, (unsigned)version);
	return version >= feature;
}

bool request_needs_are_met(const struct request *request)
{
	if (request->node->agent) /* An agent has no state machine, and never leads. */
		return true;
	const struct request_need *need = request_next_need(request->message, versions_current(request->node), NULL);
	return need == NULL || request_supported(request, need->since, need->subject);
}

/* --- on a forwarding node --- */

static int check_member(const struct node *node, const Clusterd__Wire__Request *message, uint64_t id,
                        struct error *error)
{
	struct gossip_member member;
	unsigned version = gossip_find(node->gossip, id, &member) ? versions_of_member(&member) : MACHINE_VERSION;
	for (const struct request_need *need = NULL; (need = request_next_need(message, version, need)) != NULL;) {
		if (request_need_is_misread(need, message))
			return request_need_error(need, error);
	}
	return 0;
}

bool request_understood(const struct node *node, const Clusterd__Wire__Request *message, uint64_t member)
{
	struct error ignored;
	return check_member(node, message, member, &ignored) == 0;
}

bool request_refused_for_leader(const struct request *request, uint64_t leader)
{
	struct error error;
	int code = check_member(request->node, request->message, leader, &error);
	if (code != 0)
		request_refuse(request, code, "%s", error.text);
	return code != 0;
}
