/* See network_maps.h. The text of each network is made once, and a node's map is put together from those texts. */
#include "coordinator/network_maps.h"

#include "base/memory.h"
#include "base/table.h"
#include "catalog/tables/jobs/networks.h"
#include "coordinator/state/jobs/networks.h"
#include "overlay/map.h"

#include <inttypes.h>
#include <stdlib.h>

/* A task in one of its networks, or a job that has its name there even without tasks. */
struct member {
	const struct job_network *network;
	const struct definition *definition;
	const struct allocation *allocation; /* NULL: the job itself */
};

struct network_text {
	size_t first_member;
	size_t end_member;
	struct buffer text;
	struct table nodes; /* that have a task in it */
};

struct network_maps {
	const struct machine *machine;
	struct catalog *catalog;
	struct table tasks; /* addresses, by the id of their owner */
	struct table hosts;
	struct table routers;
	struct member *members;
	size_t member_count, member_capacity;
	struct network_text *networks;
	size_t network_count, network_capacity;
	const struct job *ingress; /* NULL: none runs, or only that of release 0.4 */
	bool has_routes;           /* a job in a network has one, and `ingress` runs */
	struct table routed;       /* has the nodes that run a task of such a job */
};

static void add_members(struct network_maps *maps, const struct definition *definition,
                        const struct allocation *allocation)
{
	const struct job_networks *networks = &definition->job->networks;
	for (uint32_t i = 0; i < networks->count; i++) {
		mem_grow(maps->members, maps->member_capacity, maps->member_count + 1);
		maps->members[maps->member_count++] = (struct member){&networks->all[i], definition, allocation};
	}
}

static bool take_address(void *context, uint32_t address, const struct address_owner *owner)
{
	struct network_maps *maps = context;
	const struct allocation *allocation = owner->kind == ADDRESS_OF_TASK
	                                              ? machine_allocation(maps->machine, owner->id)
	                                              : NULL;
	if (allocation != NULL) {
		table_put(&maps->tasks, owner->id, address);
		if (!allocation->use->left)
			add_members(maps, allocation->definition, allocation);
	} else if (owner->kind == ADDRESS_OF_HOST || owner->kind == ADDRESS_OF_ROUTER) {
		table_put(owner->kind == ADDRESS_OF_HOST ? &maps->hosts : &maps->routers, owner->id, address);
	}
	return true;
}

static int compare_services(const struct member *left, const struct member *right)
{
	int order = slice_compare(left->network->name, right->network->name);
	return order != 0 ? order : slice_compare(left->definition->name, right->definition->name);
}

/* The first member of a service gives it its aliases: the job itself, or else its newest task. */
static int compare_members(const void *left_member, const void *right_member)
{
	const struct member *left = left_member;
	const struct member *right = right_member;
	uint64_t left_id = left->allocation != NULL ? left->allocation->id : UINT64_MAX;
	uint64_t right_id = right->allocation != NULL ? right->allocation->id : UINT64_MAX;
	int order = compare_services(left, right);
	return order != 0 ? order : (left_id < right_id) - (left_id > right_id);
}

static void print_fixed(const struct slice *aliases, uint32_t count, struct buffer *out)
{
	uint32_t address;
	for (uint32_t i = 0; i < count; i++) {
		if (ipv4_parse(aliases[i], &address))
			buffer_format(out, "fixed " IPV4_FORMAT "\n", IPV4_ARGS(address));
	}
}

static int print_service(const struct network_maps *maps, const struct member *member, struct buffer *out)
{
	const struct job_networks *networks = &member->definition->job->networks;
	const struct address_owner owner = {ADDRESS_OF_SERVICE, 0, member->network->name, member->definition->name};
	uint32_t address = 0;
	int code = catalog_address_of(maps->catalog, &owner, &address);
	buffer_format(out, "service %.*s " IPV4_FORMAT " %.*s", SLICE_ARGS(owner.network), IPV4_ARGS(address),
	              SLICE_ARGS(name_short(owner.job)));
	for (uint32_t i = 0; i < networks->alias_count; i++)
		buffer_format(out, " %.*s", SLICE_ARGS(networks->aliases[i]));
	for (uint32_t i = 0; i < member->network->alias_count; i++)
		buffer_format(out, " %.*s", SLICE_ARGS(member->network->aliases[i]));
	buffer_append_char(out, '\n');
	print_fixed(networks->aliases, networks->alias_count, out);
	print_fixed(member->network->aliases, member->network->alias_count, out);
	return code;
}

static enum task_rank rank_of(const struct allocation *allocation)
{
	if (allocation->phase != ALLOCATION_RUNS)
		return RANK_STARTING;
	if (allocation_is_unwanted(allocation) || !allocation->use->alive)
		return RANK_DOUBTFUL;
	return allocation_passes_check(allocation) ? RANK_HEALTHY : RANK_RUNNING;
}

static void print_task(const struct network_maps *maps, const struct allocation *allocation,
                       struct network_text *network)
{
	uint32_t address = table_get(&maps->tasks, allocation->id, 0);
	uint32_t router = table_get(&maps->routers, allocation->node, 0);
	buffer_format(&network->text, "task %" PRIu64 " " IPV4_FORMAT " " IPV4_FORMAT " %u %d\n", allocation->id,
	              IPV4_ARGS(address), IPV4_ARGS(router), allocation->task, (int)rank_of(allocation));
	if (allocation->definition->job->serves.kind != JOB_CHECK_NONE && !allocation->serving)
		buffer_append_string(&network->text, "standby\n");
	table_put(&network->nodes, allocation->node, 1);
}

static int print_networks(struct network_maps *maps)
{
	int code = 0;
	for (size_t i = 0; i < maps->member_count && code == 0; i++) {
		const struct member *member = &maps->members[i];
		if (i == 0 || !slice_equal(member[-1].network->name, member->network->name)) {
			mem_grow(maps->networks, maps->network_capacity, maps->network_count + 1);
			maps->networks[maps->network_count++] = (struct network_text){.first_member = i};
		}
		struct network_text *network = &maps->networks[maps->network_count - 1];
		network->end_member = i + 1;
		if (i == 0 || compare_services(member - 1, member) != 0)
			code = print_service(maps, member, &network->text);
		if (member->allocation != NULL)
			print_task(maps, member->allocation, network);
	}
	return code;
}

static bool is_routed(const struct definition *version, uint32_t port)
{
	return version->job->networks.count > 0 && job_routes_to(version->job, version->job->ports[port].name);
}

/* A job without tasks counts too, so that a node of the ingress keeps its router while the only task restarts. */
static void find_routes(struct network_maps *maps)
{
	for (const struct member *member = maps->members; member < maps->members + maps->member_count; member++) {
		const struct allocation *allocation = member->allocation;
		for (uint32_t i = 0; i < member->definition->job->port_count; i++) {
			if (!is_routed(member->definition, i))
				continue;
			maps->has_routes = true;
			if (allocation != NULL)
				table_put(&maps->routed, allocation->node, 1);
		}
	}
}

int network_maps_create(const struct machine *machine, struct catalog *catalog, struct network_maps **ret_maps)
{
	struct network_maps *maps = mem_zero(sizeof *maps);
	maps->machine = machine;
	maps->catalog = catalog;
	for (const struct job *job = machine_jobs_named(machine); job != NULL; job = job->by_name.next)
		add_members(maps, job->definition, NULL);
	int code = catalog_addresses(catalog, 0, take_address, maps);
	maps->ingress = networks_ingress(machine);
	if (maps->ingress != NULL)
		find_routes(maps);
	if (maps->member_count > 0)
		qsort(maps->members, maps->member_count, sizeof *maps->members, compare_members);
	if (code == 0)
		code = print_networks(maps);
	if (code != 0)
		network_maps_destroy(maps);
	else
		*ret_maps = maps;
	return code;
}

void network_maps_destroy(struct network_maps *maps)
{
	for (size_t i = 0; i < maps->network_count; i++) {
		buffer_finish(&maps->networks[i].text);
		table_finish(&maps->networks[i].nodes);
	}
	table_finish(&maps->tasks);
	table_finish(&maps->hosts);
	table_finish(&maps->routers);
	table_finish(&maps->routed);
	mem_free(maps->members);
	mem_free(maps->networks);
	mem_free(maps);
}

/* The endpoints of a node with a loopback address are on that address, which a task has for itself. */
static void print_ports(const struct network_maps *maps, const struct node_use *node, struct buffer *out)
{
	const struct allocation *allocation;
	uint32_t host = 0;
	bool loopback = ipv4_parse(slice_of(node->host), &host) && ipv4_is_loopback(host);
	TAILQ_FOREACH (allocation, &node->allocations, of_node) {
		const struct job_settings *job = allocation->definition->job;
		if (job->networks.count > 0 && table_get(&maps->tasks, allocation->id, 0) == 0)
			buffer_format(out, "unaddressed %" PRIu64 "\n", allocation->id);
		if (job->networks.closed)
			buffer_format(out, "closed %" PRIu64 "\n", allocation->id);
		for (uint32_t i = 0; i < job->port_count; i++) {
			uint16_t outer = allocation->ports[i];
			uint16_t inner = job->isolation.inner_ports[i];
			if (maps->ingress != NULL && (job->networks.route_only >> i & 1) != 0)
				continue;
			if (job->networks.count > 0)
				buffer_format(out, "port %" PRIu64 " %u %u " IPV4_FORMAT "\n", allocation->id, outer,
				              inner != 0 ? inner : outer, IPV4_ARGS(job->port_addresses[i]));
			else if (loopback)
				buffer_format(out, "endpoint %u %s\n", outer, node->host);
		}
	}
}

bool network_maps_task_stays(const struct allocation *allocation)
{
	const struct job_settings *job = allocation->definition->job;
	return job->networks.count > 0 && job->volume_count > 0 && !job->fence && !job->fail_lost &&
	       !allocation_is_unwanted(allocation);
}

static bool has_staying_task(const struct node_use *node)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &node->allocations, of_node) {
		if (network_maps_task_stays(allocation))
			return true;
	}
	return false;
}

/* A peer that has not announced its key yet is left out until it has. */
static int print_peer(const struct network_maps *maps, const struct node_use *peer, struct table *seen,
                      struct buffer *out)
{
	struct catalog_tunnel tunnel = {0};
	if (table_add(seen, peer->id, 1) != 1)
		return 0;
	uint32_t router = table_get(&maps->routers, peer->id, 0);
	int code = catalog_tunnel_of(maps->catalog, peer->id, &tunnel);
	if (tunnel.port == 0 || peer->host[0] == '\0' || peer->host[strcspn(peer->host, " \n")] != '\0')
		return code;
	buffer_format(out, "peer " IPV4_FORMAT " %s %u %s %.*s\n", IPV4_ARGS(router), tunnel.key, tunnel.port,
	              peer->host, (int)strcspn(peer->name, "\n"), peer->name);
	if (!peer->alive && has_staying_task(peer))
		buffer_format(out, "away %" PRIu64 "\n", peer->id);
	return code;
}

static void print_upstreams(const struct network_maps *maps, const struct node_use *node, struct buffer *out)
{
	const struct allocation *allocation;
	uint32_t router = table_get(&maps->routers, node->id, 0);
	TAILQ_FOREACH (allocation, &node->allocations, of_node) {
		const struct job_settings *job = allocation->definition->job;
		uint32_t address = table_get(&maps->tasks, allocation->id, 0);
		for (uint32_t i = 0; i < job->port_count && address != 0; i++) {
			uint16_t outer = allocation->ports[i];
			uint16_t inner = job->isolation.inner_ports[i];
			if (is_routed(allocation->definition, i))
				buffer_format(out, "upstream " IPV4_FORMAT " " IPV4_FORMAT " %u %u\n",
				              IPV4_ARGS(address), IPV4_ARGS(router), outer, inner != 0 ? inner : outer);
		}
	}
}

/* The nodes of the ingress and those that have routed tasks are each other's peers. */
static int print_ingress(const struct network_maps *maps, const struct node_use *node, struct table *seen,
                         struct buffer *out)
{
	bool is_ingress = false;
	bool has_upstreams = table_get(&maps->routed, node->id, 0) != 0;
	int code = 0;
	for (const struct allocation *one = maps->ingress->allocations; one != NULL && code == 0;
	     one = allocation_next(one)) {
		uint32_t router = table_get(&maps->routers, one->node, 0);
		if (one->use->left || router == 0 || (one->use != node && !has_upstreams))
			continue;
		is_ingress = is_ingress || one->use == node;
		buffer_format(out, "ingress " IPV4_FORMAT "\n", IPV4_ARGS(router));
		code = print_peer(maps, one->use, seen, out);
	}
	for (const struct node_use *use = machine_nodes(maps->machine); use != NULL && code == 0; use = use->hh.next) {
		if (table_get(&maps->routed, use->id, 0) == 0 || (use != node && !is_ingress))
			continue;
		print_upstreams(maps, use, out);
		code = print_peer(maps, use, seen, out);
	}
	return code;
}

static bool needs_map(const struct network_maps *maps, const struct node_use *node)
{
	const struct allocation *allocation;
	TAILQ_FOREACH (allocation, &node->allocations, of_node) {
		if (allocation->definition->job->networks.count > 0 ||
		    (maps->has_routes && allocation->job == maps->ingress))
			return !node->left;
	}
	return false;
}

int network_maps_print(const struct network_maps *maps, const struct node_use *node, struct buffer *out)
{
	if (!needs_map(maps, node))
		return 0;
	const struct ipv4_range range = machine_settings(maps->machine)->network_range;
	uint32_t host = table_get(&maps->hosts, node->id, 0);
	uint32_t router = table_get(&maps->routers, node->id, 0);
	struct table seen = {0};
	int code = 0;
	buffer_format(out, "range " IPV4_FORMAT "/%u\n", IPV4_ARGS(range.first), range.prefix);
	buffer_format(out, "self " IPV4_FORMAT " " IPV4_FORMAT "\n", IPV4_ARGS(host), IPV4_ARGS(router));
	table_put(&seen, node->id, 1);
	for (size_t i = 0; i < maps->network_count; i++) {
		const struct network_text *network = &maps->networks[i];
		if (table_get(&network->nodes, node->id, 0) == 0)
			continue;
		buffer_append_slice(out, buffer_slice(&network->text));
		for (size_t k = network->first_member; k < network->end_member && code == 0; k++) {
			const struct allocation *allocation = maps->members[k].allocation;
			if (allocation != NULL)
				code = print_peer(maps, allocation->use, &seen, out);
		}
	}
	if (code == 0 && maps->has_routes)
		code = print_ingress(maps, node, &seen, out);
	print_ports(maps, node, out);
	table_finish(&seen);
	return code;
}
