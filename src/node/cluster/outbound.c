/* See outbound.h. Gossip's datagrams to and from such an agent travel as FRAME_GOSSIP, after the recipient's id in hex.
 * Between two agents a server passes the frame on, because probes would otherwise need a tunnel for each pair.
 *
 * These frames queue behind files, and often cross the internet, so a late answer to a probe means little. The agent and a
 * server suspect each other only while their connections are silent too. Other agents leave that to the servers. */
#include "node/cluster/outbound.h"

#include "base/hex.h"
#include "node/cluster/internal.h"
#include "wire/frame.h"

#include <inttypes.h>
#include <stdio.h>

#define ID_DIGITS 16

enum outbound { NOT_OUTBOUND, OBSERVED, DECLARED };

static enum outbound of_member(const struct gossip_member *member)
{
	struct slice value;
	if (!gossip_value(member, KEY_OUTBOUND, &value))
		return NOT_OUTBOUND;
	return slice_is(value, OUTBOUND_BY_OPTION) ? DECLARED : OBSERVED;
}

static enum outbound of_self(const struct node *node)
{
	struct gossip_member self;
	return node->agent && gossip_find(node->gossip, node->id, &self) ? of_member(&self) : NOT_OUTBOUND;
}

/* Of this node and the member together. A server knows of a tunnel before the agent has announced it. */
static enum outbound of_pair(const struct node *node, const struct gossip_member *member)
{
	enum outbound own = of_self(node);
	enum outbound other = of_member(member);
	if (other == NOT_OUTBOUND && contact_path(node, member->id).relay == PATH_DIAL_BACK)
		other = OBSERVED;
	return own > other ? own : other;
}

void outbound_describe(const struct node *node, const struct gossip_member *member, struct path_member *facts)
{
	enum outbound pair = of_pair(node, member);
	facts->may_dial_back = !node->agent && !facts->server;
	facts->never_direct = !facts->server && pair == DECLARED;
	facts->indirect = facts->never_direct || (node->agent && of_member(member) == OBSERVED);
	facts->connect |= facts->live && pair != NOT_OUTBOUND && (facts->server || !node->agent);
}

/* A loopback address that this node cannot dial is another machine's. */
static bool is_on_other_loopback(const struct node *node, const struct gossip_member *member)
{
	return !member->self && gossip_address_is_loopback(member->address) &&
	       (of_member(member) != NOT_OUTBOUND || contact_path(node, member->id).relay != 0);
}

bool outbound_is_self(const struct node *node)
{
	return of_self(node) != NOT_OUTBOUND;
}

bool outbound_hides_tasks(const struct node *node, const struct gossip_member *member)
{
	return of_member(member) == DECLARED ||
	       (!gossip_address_is_loopback(node->address) && is_on_other_loopback(node, member));
}

enum loopback_scope node_loopback_scope(const struct node *node, const char *name)
{
	struct gossip_member member;
	bool everywhere = true;
	for (uint64_t id = 0; everywhere && gossip_next(node->gossip, id, &member); id = member.id)
		everywhere = member.state == GOSSIP_LEFT || gossip_address_is_loopback(member.address);
	if (everywhere)
		return LOOPBACK_EVERYWHERE;
	return gossip_find_name(node->gossip, name, &member) && is_on_other_loopback(node, &member) ? LOOPBACK_ELSEWHERE
	                                                                                            : LOOPBACK_HERE;
}

/* A server that has restarted cannot look for this agent. */
void outbound_peer_up(struct node *node, uint64_t member)
{
	struct gossip_member server;
	if (of_self(node) != NOT_OUTBOUND && gossip_find(node->gossip, member, &server) && cluster_is_server(&server))
		cluster_greet(node, member);
}

/* Without contact the announcement stays, because the agent needs it to come back. */
static void announce(struct node *node)
{
	struct gossip_member member;
	bool has_contact = false;
	bool dialed_back = false;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (!contact_has(node, member.id) || !cluster_is_server(&member))
			continue;
		has_contact = true;
		dialed_back = dialed_back || contact_path(node, member.id).dialed_back;
	}
	if (has_contact)
		node_set_fault_detail(node, KEY_OUTBOUND, dialed_back ? OUTBOUND_BY_DIAL_BACK : "");
}

void outbound_review(struct node *node)
{
	struct gossip_member member;
	if (node->agent && of_self(node) != DECLARED)
		announce(node);
	/* In a large cluster, the few servers would take long to get round to a silent agent. */
	for (uint64_t id = 0; !node->agent && !node->failed && gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state == GOSSIP_ALIVE && contact_is_silent(node, member.id) &&
		    of_member(&member) != NOT_OUTBOUND)
			cluster_doubt(node, member.id);
	}
}

/* --- gossip --- */

/* The servers in contact take turns. Returns 0 if there is none. */
static uint64_t next_server(struct node *node)
{
	struct gossip_member member;
	uint64_t *last = &node->cluster->gossip_frames.last_server;
	for (int round = 0; round < 2; round++, *last = 0) {
		for (uint64_t id = *last; gossip_next(node->gossip, id, &member); id = member.id) {
			if (!member.self && contact_has(node, member.id) && cluster_is_server(&member))
				return *last = member.id;
		}
	}
	return 0;
}

static bool has_live_server(const struct node *node)
{
	struct gossip_member member;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (gossip_is_live(&member) && cluster_is_server(&member))
			return true;
	}
	return false;
}

struct gossip_reach outbound_reach(void *context, uint64_t member)
{
	struct node *node = context;
	struct gossip_member other;
	if (!gossip_find(node->gossip, member, &other))
		return (struct gossip_reach){.no_udp = of_self(node) != NOT_OUTBOUND};
	if (of_pair(node, &other) == NOT_OUTBOUND)
		return (struct gossip_reach){0};
	bool is_agent = !cluster_is_server(&other);
	return (struct gossip_reach){
		.no_udp = true,
		.no_exchanges = is_agent,
		/* An agent that is cut off must come to be alone, so that it tries to join again. */
		.vouched_for = is_agent && node->agent ? has_live_server(node) : !contact_is_silent(node, member),
	};
}

/* Like a datagram, it does not wait for a connection. */
static void send_frame(struct node *node, uint64_t to, uint32_t hops, const struct slice *parts, size_t count)
{
	if (contact_is_connected(node, to))
		node->host->peers.send(node->context, to, FRAME_GOSSIP, hops, NULL, parts, count);
}

void outbound_send_datagram(struct node *node, const struct gossip_datagram *datagram, struct slice bytes)
{
	struct gossip_member member;
	char id[ID_DIGITS + 1];
	bool known = gossip_find(node->gossip, datagram->member, &member);
	/* The answer to a member that is not known yet goes back as the question came. */
	uint64_t first_hop = known ? 0 : node->cluster->gossip_frames.sender;
	enum outbound pair = known ? of_pair(node, &member) : first_hop != 0 ? DECLARED : of_self(node);
	if (pair != DECLARED)
		node->host->peers.send_datagram(node->context, datagram->address, bytes);
	if (pair == NOT_OUTBOUND || datagram->member == 0)
		return;
	if (first_hop == 0) {
		bool has_server = known && (!node->agent || cluster_is_server(&member));
		first_hop = has_server ? member.id : next_server(node);
	}
	snprintf(id, sizeof id, "%016" PRIx64, datagram->member);
	send_frame(node, first_hop, 0, (struct slice[]){{id, ID_DIGITS}, bytes}, 2);
}

void outbound_take_frame(struct node *node, uint64_t from, uint32_t hops, struct slice payload)
{
	struct gossip_member recipient;
	if (payload.size <= ID_DIGITS || payload.size > ID_DIGITS + GOSSIP_DATAGRAM_MAX) {
		node->counts.messages_refused++;
		return;
	}
	uint64_t id = hex_number(payload.data);
	if (id == node->id) {
		node->cluster->gossip_frames.sender = from;
		node_datagram(node, "", (struct slice){payload.data + ID_DIGITS, payload.size - ID_DIGITS});
		node->cluster->gossip_frames.sender = 0;
	} else if (hops == 0 && !node->agent && gossip_find(node->gossip, id, &recipient)) {
		node->host->peers.send(node->context, id, FRAME_GOSSIP, 1, NULL, &payload, 1);
	}
}
