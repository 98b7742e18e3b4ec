#include "node/api/handlers.h"
#include "node/api/namespaces.h"

#include "base/memory.h"
#include "node/api/consistency.h"

#include <inttypes.h>

/* Leases as the leader sees them: who is to have one, who has been heard of, which have run out. That is not logged; what comes of it is: a
 * command ends those that have run out (INVARIANTS, 25). A leader that is new grants each its full time again. */

/* --- when they run out --------------------------------------------------------------------------------------------- */

static void grant(struct node *node, uint64_t id)
{
	const struct lease *lease = machine_lease(node->machine, id);
	if (lease != NULL)
		lease_clock_grant(node->api->leases, id, lease->ending ? 0 : lease->ttl, node->host->clock.now(node->context));
}

void leases_granted(struct node *node)
{
	size_t count = machine_lease_count(node->machine);
	uint64_t *ids = mem_array(count, sizeof *ids);
	count = machine_leases(node->machine, ids, count);
	lease_clock_clear(node->api->leases);
	for (size_t i = 0; i < count; i++)
		grant(node, ids[i]);
	mem_free(ids);
}

/* One of which keys are left has run out at once: the next command deletes more of them. */
void leases_changed(struct node *node, const struct effect *effect)
{
	if (!node->leader)
		return;
	if (effect->kind == EFFECT_LEASE_ENDED)
		lease_clock_forget(node->api->leases, effect->lease);
	else
		grant(node, effect->lease);
}

void leases_end(struct node *node)
{
	uint64_t ended[LEASES_ENDED_MAX];
	size_t count = 0;
	msec now = node->host->clock.now(node->context);
	if (!node->ready || now < lease_clock_deadline(node->api->leases))
		return;
	while (count < LEASES_ENDED_MAX && lease_clock_expired(node->api->leases, now, &ended[count]))
		count++;
	if (count == 0)
		return;
	Log__Entry command = ENTRY_END_LEASES();
	command.end_leases->leases = ended;
	command.end_leases->n_leases = count;
	node_propose(node, &command, true);
}

/* --- requests ------------------------------------------------------------------------------------------------------ */

void request_grant_lease(const struct request *request)
{
	const Clusterd__Wire__GrantLease *body = request->message->grant_lease;
	Log__Entry command = ENTRY_GRANT_LEASE();
	if (body->ttl_ms < LEASE_TTL_MIN || body->ttl_ms > LEASE_TTL_MAX) {
		request_refuse(request, ERR_LIMIT, "lease TTL must be between %d ms and %d ms, not %" PRIu64,
		               LEASE_TTL_MIN, LEASE_TTL_MAX, body->ttl_ms);
		return;
	}
	if (strlen(body->owner) > LEASE_OWNER_MAX) {
		request_refuse(request, ERR_LIMIT, "lease owner must be at most %d bytes, not %zu", LEASE_OWNER_MAX,
		               strlen(body->owner));
		return;
	}
	if (machine_has_leases(request->node->machine, request_prefix(request, (char[NAME_PREFIX_SIZE]){}),
	                       NODE_LEASES_MAX)) {
		request->node->counts.busy++;
		request_refuse(request, ERR_BUSY,
		               "too many leases (limit %u); revoke unused leases or wait for them to expire",
		               NODE_LEASES_MAX);
		return;
	}
	command.grant_lease->ttl_ms = (msec)body->ttl_ms;
	command.grant_lease->owner = bytes_of(body->owner);
	request_origin(request, body->allocation, &command.grant_lease->node, &command.grant_lease->allocation);
	request_propose(request, &command);
}

void request_revoke_lease(const struct request *request)
{
	Log__Entry command = ENTRY_END_LEASES();
	command.end_leases->leases = &request->message->revoke_lease->lease;
	command.end_leases->n_leases = 1;
	lease_clock_note_revocation(request->node->api->leases, request->message->revoke_lease->lease);
	request_propose(request, &command);
}

void request_keep_lease_arrived(const struct request *request)
{
	const struct node *node = request->node;
	if (lease_clock_may_end(node->api->leases, request->message->keep_lease->lease, node->host->clock.now(node->context)))
		consistency_read(request);
	else
		consistency_renew(request);
}

/* The holder of a lock stops when it sees its key deleted, or when renewals fail for two thirds of the TTL. A server that
 * lags would show it the deletion too late, so the renewals that it forwards must fail. */
static bool may_miss_deletion(const struct request *request, const struct lease *lease)
{
	return (request->connection & NODE_PEER_CONNECTION) != 0 && !lease->ending &&
	       lag_may_hide(request->node, request->connection & ~NODE_PEER_CONNECTION, lease->key_removed, lease->ttl / 4);
}

void request_keep_lease(const struct request *request)
{
	struct node *node = request->node;
	uint64_t id = request->message->keep_lease->lease;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Lease body = CLUSTERD__WIRE__LEASE__INIT;
	if (!node->ready) { /* what ends it may be in the log already */
		request_refuse(request, ERR_NOT_LEADER, "cannot renew the lease: this node is not the leader");
		return;
	}
	const struct lease *lease = machine_lease(node->machine, id);
	if (lease != NULL && may_miss_deletion(request, lease)) {
		request_refuse(request, ERR_BUSY,
		               "cannot renew the lease: this server is behind the leader, and may have missed the "
		               "deletion of one of its keys; try again, or use another server");
		return;
	}
	if (lease == NULL || !lease_clock_keep(node->api->leases, id, node->host->clock.now(node->context))) {
		request_refuse(request, ERR_NOT_FOUND,
		               "there is no lease %" PRIu64 ": it expired, was revoked or was never granted", id);
		return;
	}
	body.id = id;
	body.ttl_ms = (uint64_t)lease->ttl;
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_LEASE;
	response.lease = &body;
	node_respond(node, request->connection, request->stream, &response, SLICE(""));
}
