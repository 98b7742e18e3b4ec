/* Tells clients whether they would be better served by another node; see node/availability.h and wire/probe.h. */
#include "node/availability.h"

#include "base/json_writer.h"
#include "node/api/request.h"
#include "node/cluster/cluster.h"
#include "wire/probe.h"

#define LEADERLESS_MS 500 /* an ordinary election is shorter */
#define STALLED_MS 1000   /* beyond the two syncs that an entry may have to wait for */

static bool has_leader(const struct node *node)
{
	return node->leader ? node_leads(node) : contact_has(node, node_leader(node));
}

/* The leader's disk delays the clients of all nodes alike, so it is no reason to move. */
static bool waits_for_disk(const struct node *node)
{
	return !node->agent && !node->leader &&
	       (node->installing || replica_disk_busy(node) || catalog_committing(node->catalog) ||
	        machine_applied_index(node->machine) < raft_commit_index(node->raft));
}

void availability_turn(struct node *node)
{
	struct availability *state = &node->api->availability;
	msec now = node->host->clock.now(node->context);
	uint64_t applied = machine_applied_index(node->machine);
	state->leaderless_since = has_leader(node) ? MSEC_NEVER : msec_earlier(state->leaderless_since, now);
	if (!waits_for_disk(node))
		state->stalled_since = MSEC_NEVER;
	else if (state->stalled_since == MSEC_NEVER || applied != state->applied)
		state->stalled_since = now;
	state->applied = applied;
}

const char *node_unavailable(const struct node *node)
{
	const struct availability *state = &node->api->availability;
	msec now = node->host->clock.now(node->context);
	if (state->leaderless_since <= now - LEADERLESS_MS)
		return "it has no contact with a leader";
	if (state->stalled_since <= now - STALLED_MS - 2 * replica_sync_ms(node))
		return "it is waiting for its disk";
	return NULL;
}

static struct slice host_of(const char *address)
{
	const char *colon = strrchr(address, ':');
	return colon != NULL ? (struct slice){address, (size_t)(colon - address)} : slice_of(address);
}

static bool has_several_machines(const struct node *node)
{
	struct gossip_member member = {0};
	while (gossip_next(node->gossip, member.id, &member)) {
		if (member.state != GOSSIP_LEFT && !slice_equal(host_of(member.address), host_of(node->address)))
			return true;
	}
	return false;
}

void availability_answer(struct node *node, uint64_t connection, uint32_t stream)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Text text = CLUSTERD__WIRE__TEXT__INIT;
	struct json_writer json = {.out = &node->scratch};
	const char *reason = node_unavailable(node);
	response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_TEXT;
	response.text = &text;
	buffer_clear(&node->scratch);
	json_begin_object(&json, NULL);
	if (reason != NULL)
		json_write_slice(&json, PROBE_UNAVAILABLE, slice_of(reason));
	json_write_string(&json, PROBE_ADDRESS, node->address);
	if (node->listening != NULL) {
		json_write_string(&json, PROBE_LISTENING, node->listening);
		json_write_string(&json, PROBE_NETWORK_ID, node->network_id);
	}
	json_write_bool(&json, PROBE_OUTBOUND, outbound_is_self(node));
	json_write_bool(&json, PROBE_SEVERAL_MACHINES, has_several_machines(node));
	json_end_object(&json);
	node_respond(node, connection, stream, &response, buffer_slice(&node->scratch));
}
