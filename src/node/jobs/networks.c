/* See networks.h. */
#include "node/jobs/networks.h"

#include "catalog/tables/jobs/networks.h"
#include "coordinator/network_maps.h"
#include "overlay/map.h"
#include "node/jobs/placing_internal.h"
#include "records/bytes.h"

#include <inttypes.h>
#include <stdio.h>

#define PART_SIZE (1U << 20)
#define ROUND_MS 20
#define ROUND_BYTES_PER_MS 10000 /* large maps are sent less often */

/* --- Which nodes can --- */

static struct slice obstacle_of(const struct gossip_member *member)
{
	struct slice reason = SLICE("");
	gossip_value(member, KEY_NO_NETWORKS, &reason);
	return reason;
}

bool networks_are_unavailable(const struct node *node, uint64_t member)
{
	struct gossip_member found;
	return gossip_find(node->gossip, member, &found) && obstacle_of(&found).size != 0;
}

int networks_check(const struct node *node, const struct job_settings *settings, struct error *error)
{
	struct gossip_member member;
	if (settings->networks.count == 0)
		return 0;
	for (uint64_t id = 0; gossip_next(node->gossip, id, &member); id = member.id) {
		if (member.state != GOSSIP_LEFT && obstacle_of(&member).size == 0)
			return 0;
	}
	if (!gossip_find(node->gossip, node->id, &member))
		return 0;
	struct slice reason = obstacle_of(&member);
	return error_set(error, ERR_UNSUPPORTED, "no node can run a job with `network`; on %s, %.*s", member.name,
	                 SLICE_ARGS(reason));
}

/* --- The leader --- */

bool networks_router_answers(const struct node *node, uint64_t member)
{
	struct gossip_member other;
	char word[32];
	size_t size = (size_t)snprintf(word, sizeof word, " %" PRIu64 " ", member);
	for (uint64_t id = 0; gossip_next(node->gossip, id, &other); id = other.id) {
		struct slice list = SLICE("");
		gossip_value(&other, KEY_ANSWERING, &list);
		if (other.state == GOSSIP_ALIVE && memmem(list.data, list.size, word, size) != NULL)
			return true;
	}
	return false;
}

static bool has_network(const struct allocation *allocation)
{
	return allocation != NULL && allocation->definition->job->networks.count > 0;
}

void networks_effect(struct node *node, const struct effect *effect)
{
	struct network_news *news = &node->placing->networks;
	switch (effect->kind) {
	case EFFECT_ALLOCATION_PLACED:
		news->changed = news->changed || news->in_use ||
		                has_network(machine_allocation(node->machine, effect->allocation));
		break;
	case EFFECT_JOB_CHANGED:
	case EFFECT_ALLOCATION_CHANGED:
	case EFFECT_ALLOCATION_ENDED:
	case EFFECT_NODE_CHANGED:
		news->changed = news->changed || news->in_use;
		break;
	default:
		break;
	}
}

static uint64_t hash_of(struct slice text)
{
	uint64_t hash = text.size;
	for (size_t at = 0; at < text.size; at += sizeof(uint64_t)) {
		uint64_t word = 0;
		memcpy(&word, text.data + at, text.size - at < sizeof word ? text.size - at : sizeof word);
		hash = table_mix(hash ^ word);
	}
	return hash | 1;
}

static int send_map(struct node *node, struct tenant *tenant, struct slice text)
{
	struct catalog_tunnel known = {0};
	Clusterd__Wire__Tasks message = CLUSTERD__WIRE__TASKS__INIT;
	Clusterd__Wire__NetworkMap map = CLUSTERD__WIRE__NETWORK_MAP__INIT;
	Clusterd__Wire__NetworkTunnel tunnel = CLUSTERD__WIRE__NETWORK_TUNNEL__INIT;
	int code = text.size != 0 ? catalog_tunnel_of(node->catalog, tenant->member, &known) : 0;
	if (code != 0)
		return code;
	tunnel.port = known.port;
	tunnel.key = bytes_of(known.key);
	map.size = text.size;
	map.tunnel = &tunnel;
	message.network = &map;
	do {
		size_t left = text.size - map.offset;
		map.text = to_bytes((struct slice){text.data + map.offset, left < PART_SIZE ? left : PART_SIZE});
		tenant_send(node, tenant, &message);
		map.offset += map.text.len;
	} while (map.offset < text.size);
	return 0;
}

static void send_maps(struct node *node)
{
	struct network_news *news = &node->placing->networks;
	struct network_maps *maps = NULL;
	struct buffer text = BUFFER_EMPTY;
	size_t bytes = 0;
	int code = network_maps_create(node->machine, node->catalog, &maps);
	for (struct tenant *tenant = node->placing->tenants; tenant != NULL && code == 0; tenant = tenant->hh.next) {
		const struct node_use *use = machine_node(node->machine, tenant->member);
		buffer_clear(&text);
		if (use != NULL)
			code = network_maps_print(maps, use, &text);
		const struct slice map = {buffer_string(&text), text.size};
		bytes += map.size;
		if (code == 0 && contact_has(node, tenant->member) && tenant->network_hash != hash_of(map)) {
			tenant->network_hash = hash_of(map);
			code = send_map(node, tenant, map);
		}
	}
	if (maps != NULL)
		network_maps_destroy(maps);
	buffer_finish(&text);
	*news = (struct network_news){
		.in_use = bytes != 0,
		.next_at = node->host->clock.now(node->context) + ROUND_MS + (msec)(bytes / ROUND_BYTES_PER_MS),
	};
	if (code != 0)
		node_fail(node, &(struct error){.code = code, .text = "cannot read the addresses of the networks"});
}

/* A node that is told everything again may have missed its map, or may have one that it no longer needs. */
void networks_turn(struct node *node)
{
	struct network_news *news = &node->placing->networks;
	if (node->host->tasks.set_network == NULL) {
		news->changed = false;
		return;
	}
	for (struct tenant *tenant = node->placing->tenants; tenant != NULL; tenant = tenant->hh.next) {
		if (contact_has(node, tenant->member) && tenant->whole) {
			tenant->network_hash = 0;
			news->changed = true;
		}
	}
	if (news->changed && node->host->clock.now(node->context) >= news->next_at)
		send_maps(node);
}

msec networks_deadline(const struct node *node)
{
	const struct network_news *news = &node->placing->networks;
	return news->changed ? news->next_at : MSEC_NEVER;
}

void networks_announced(struct node *node, uint64_t member, const Clusterd__Wire__NetworkTunnel *tunnel)
{
	Log__Entry command = ENTRY_JOB_CONTROL();
	if (tunnel->port == 0 || tunnel->port > UINT16_MAX || !tunnel_key_is_valid(to_slice(tunnel->key))) {
		node->counts.messages_refused++;
		return;
	}
	*command.job_control = LOG_JOB_CONTROL(.action = JOB_ACTION_SET_TUNNEL, .node = member,
	                                       .tunnel_port = (uint16_t)tunnel->port, .tunnel_key = tunnel->key);
	node_propose(node, &command, true);
}

/* --- Any node --- */

void networks_take_map(struct node *node, struct buffer *parts, const Clusterd__Wire__NetworkMap *message)
{
	Clusterd__Wire__TaskReports reports = CLUSTERD__WIRE__TASK_REPORTS__INIT;
	Clusterd__Wire__NetworkTunnel own = CLUSTERD__WIRE__NETWORK_TUNNEL__INIT;
	uint16_t port = 0;
	if (message->offset == 0)
		buffer_clear(parts);
	if (message->offset != parts->size || node->host->tasks.set_network == NULL)
		return; /* a part was lost with its connection, and the leader sends the map again */
	buffer_append_slice(parts, to_slice(message->text));
	if (parts->size < message->size)
		return;
	const char *key = node->host->tasks.set_network(node->context, buffer_slice(parts), &port);
	buffer_finish(parts);
	if (key == NULL ||
	    (message->tunnel != NULL && message->tunnel->port == port && slice_is(to_slice(message->tunnel->key), key)))
		return;
	own.port = port;
	own.key = bytes_of(key);
	reports.tunnel = &own;
	tasks_tell_leader(node, &reports);
}
