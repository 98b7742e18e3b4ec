/* See rules.h. Only numbers of the map enter a script, and the names of its networks in hexadecimal. A set or chain
 * is named after what it stands for, so that it keeps its name when the rest of the map changes.
 *
 * New releases of nft reserve new words, and a name cannot be quoted. So every variable, set, map and chain has a name
 * that starts with "clusterd_". A table is called "clusterd", or is named after an interface whose name has a hash. */
#include "overlay/rules.h"

#include "base/hex.h"
#include "base/memory.h"
#include "overlay/protocol.h"

#include <stdio.h>
#include <stdlib.h>

#define TRANSPORT "meta l4proto { tcp, udp }"
/* Makes a TCP connection use packets that fit its routes, even if no ICMP message reaches the other end. */
#define CLAMP_SEGMENTS "tcp flags syn tcp option maxseg size set rt mtu"
#define SERVICE_CHAIN "clusterd_service_%08x" /* with its address */
#define FROM_HOST "iifname \"" RULES_HOST_LINK "\""
#define TO_HOST "oifname \"" RULES_HOST_LINK "\""

void network_view_finish(struct network_view *view)
{
	network_map_finish(&view->map);
	table_finish(&view->attached);
	table_finish(&view->silent);
}

/* --- Where addresses lead --- */

static enum task_rank rank_of(const struct network_view *view, const struct map_task *task)
{
	if (task->standby)
		return RANK_STARTING;
	if (task->router != view->map.router)
		return task->rank > RANK_DOUBTFUL && table_get(&view->silent, task->router, 0) != 0 ? RANK_DOUBTFUL
		                                                                                    : task->rank;
	if (table_get(&view->attached, task->id, 0) == 0)
		return RANK_STARTING;
	return task->rank != RANK_STARTING ? task->rank : RANK_DOUBTFUL;
}

/* `ret_addresses` has room for all tasks of the service. */
static size_t choose_backends(const struct network_view *view, const struct map_service *service,
                              uint32_t *ret_addresses)
{
	enum task_rank best = RANK_DOUBTFUL;
	size_t count = 0;
	for (size_t i = service->first_task; i < service->first_task + service->task_count; i++) {
		enum task_rank rank = rank_of(view, &view->map.tasks[i]);
		if (rank > best) {
			best = rank;
			count = 0;
		}
		if (rank == best)
			ret_addresses[count++] = view->map.tasks[i].address;
	}
	return count;
}

bool rules_port_is_open(const struct network_view *view, const struct map_port *port)
{
	return table_get(&view->attached, port->id, 0) != 0 && table_get(&view->map.addresses, port->id, 0) != 0;
}

void rules_destinations(const struct network_view *view, struct table *addresses)
{
	const struct network_map *map = &view->map;
	uint32_t *backends = mem_array(map->task_count + 1, sizeof *backends);
	for (size_t i = 0; i < map->service_count; i++) {
		for (size_t count = choose_backends(view, &map->services[i], backends); count > 0; count--)
			table_put(addresses, backends[count - 1], 1);
	}
	for (size_t i = 0; i < map->port_count; i++) {
		if (rules_port_is_open(view, &map->ports[i]))
			table_put(addresses, table_get(&map->addresses, map->ports[i].id, 0), 1);
	}
	mem_free(backends);
}

void rules_reach(const struct network_view *view, struct table *tasks)
{
	const struct network_map *map = &view->map;
	for (const struct map_upstream *one = map->upstreams; one < map->upstreams + map->upstream_count; one++)
		table_put(tasks, one->address, table_get(&view->silent, one->router, 0) != 0 ? REACH_NONE : REACH_ALL);
	for (const struct map_task *task = map->tasks; task < map->tasks + map->task_count; task++) {
		enum task_reach reach = task->standby ? REACH_OWN_ADDRESS : REACH_ALL;
		table_put(tasks, task->address, table_get(&view->silent, task->router, 0) != 0 ? REACH_NONE : reach);
	}
}

/* --- Sets --- */

/* The trial loads all scripts together, so each needs its own `prefix`. */
static void define_range(const struct network_map *map, const char *prefix, struct buffer *out)
{
	buffer_format(out, "define %s_range = " IPV4_FORMAT "/%u\ndefine %s_first = " IPV4_FORMAT "\n", prefix,
	              IPV4_ARGS(map->range.first), map->range.prefix, prefix, IPV4_ARGS(map->range.first));
}

static int by_node_and_address(const void *left_task, const void *right_task)
{
	const struct map_task *left = left_task;
	const struct map_task *right = right_task;
	if (left->router != right->router)
		return left->router < right->router ? -1 : 1;
	if (left->address != right->address)
		return left->address < right->address ? -1 : 1;
	return (left->network > right->network) - (left->network < right->network);
}

/* The entries of one task are consecutive, and so are those of one node. The caller frees the result. */
static struct map_task *sort_tasks(const struct network_map *map)
{
	struct map_task *tasks = mem_array(map->task_count + 1, sizeof *tasks);
	for (size_t i = 0; i < map->task_count; i++)
		tasks[i] = map->tasks[i];
	qsort(tasks, map->task_count, sizeof *tasks, by_node_and_address);
	return tasks;
}

/* --- The router --- */

/* Returns the names of the networks' sets, by their numbers. */
static const char **write_networks(const struct network_map *map, struct arena *arena, struct nft_table *table)
{
	const char **names = arena_alloc(arena, (map->service_count + 1) * sizeof *names);
	struct buffer members = BUFFER_EMPTY;
	struct buffer name = BUFFER_EMPTY;
	for (size_t i = 0; i < map->service_count; i++) {
		const struct map_service *service = &map->services[i];
		for (size_t k = service->first_task; k < service->first_task + service->task_count; k++)
			buffer_format(&members, " " IPV4_FORMAT ",", IPV4_ARGS(map->tasks[k].address));
		if (i + 1 < map->service_count && service[1].network == service->network)
			continue;
		buffer_clear(&name);
		buffer_append_string(&name, "clusterd_network_");
		hex_append(&name, service->network_name, strlen(service->network_name));
		names[service->network] = arena_string(arena, buffer_slice(&name));
		nft_add_set(table, names[service->network], "ipv4_addr", &members);
	}
	buffer_finish(&name);
	return names;
}

/* Most tasks are in one network, and share its chain. Each of the others gets a chain of its own. */
static void write_guard(const struct map_task *entries, size_t count, const char *const *networks,
                        struct nft_table *table, struct buffer *guards)
{
	struct buffer rules = BUFFER_EMPTY;
	char *name = count == 1 ? mem_format("%s_guard", networks[entries->network])
	                        : mem_format("clusterd_guard_%08x", entries->address);
	for (size_t i = 0; i < count; i++)
		buffer_format(&rules, " ip saddr @%s accept;", networks[entries[i].network]);
	buffer_append_string(&rules, " goto clusterd_refuse;");
	nft_add_chain(table, name, &rules);
	buffer_format(guards, " " IPV4_FORMAT " : goto %s,", IPV4_ARGS(entries->address), name);
	mem_free(name);
}

/* The node of the destination decides who may connect. The client's node checks too, because the tunnel silently drops
 * packets from a task that the other node does not know. */
static void write_tasks(const struct network_map *map, const char *const *networks, struct nft_table *table)
{
	struct map_task *tasks = sort_tasks(map);
	struct buffer local = BUFFER_EMPTY;
	struct buffer outbound = BUFFER_EMPTY;
	struct buffer guards = BUFFER_EMPTY;
	struct buffer own = BUFFER_EMPTY;
	struct buffer remote = BUFFER_EMPTY;
	for (size_t first = 0, end; first < map->task_count; first = end) {
		uint32_t address = tasks[first].address;
		for (end = first + 1; end < map->task_count && tasks[end].address == address;)
			end++;
		write_guard(&tasks[first], end - first, networks, table, &guards);
		if (tasks[first].router != map->router) {
			buffer_format(&remote, " " IPV4_FORMAT ",", IPV4_ARGS(address));
			continue;
		}
		buffer_format(&local, " " IPV4_FORMAT ",", IPV4_ARGS(address));
		if (table_get(&map->closed, address, 0) == 0)
			buffer_format(&outbound, " " IPV4_FORMAT ",", IPV4_ARGS(address));
		buffer_format(&own, " " IPV4_FORMAT " . " IPV4_FORMAT ",", IPV4_ARGS(address), IPV4_ARGS(address));
	}
	for (const struct map_upstream *one = map->upstreams; one < map->upstreams + map->upstream_count; one++) {
		if (one->router != map->router)
			buffer_format(&remote, " " IPV4_FORMAT ",", IPV4_ARGS(one->address));
	}
	nft_add_set(table, "clusterd_guards", "ipv4_addr : verdict", &guards);
	nft_add_set(table, "clusterd_local_tasks", "ipv4_addr", &local);
	nft_add_set(table, "clusterd_outbound", "ipv4_addr", &outbound);
	nft_add_set(table, "clusterd_remote_tasks", "ipv4_addr", &remote);
	nft_add_set(table, "clusterd_to_itself", "ipv4_addr . ipv4_addr", &own);
	mem_free(tasks);
}

/* A service without a backend has no rule. Its address is then refused like any other that is not in use.
 *
 * The backends are in the rules and not in a map, so a packet sees either all the old ones or all the new ones. */
static void write_services(const struct network_view *view, const char *const *networks, struct nft_table *table)
{
	const struct network_map *map = &view->map;
	uint32_t *addresses = mem_array(map->task_count + 1, sizeof *addresses);
	struct buffer rules = BUFFER_EMPTY;
	struct buffer services = BUFFER_EMPTY;
	for (const struct map_service *service = map->services; service < map->services + map->service_count;
	     service++) {
		char name[32];
		size_t count = choose_backends(view, service, addresses);
		if (count == 0)
			continue;
		snprintf(name, sizeof name, SERVICE_CHAIN, service->address);
		buffer_format(&services, " " IPV4_FORMAT " : goto %s,", IPV4_ARGS(service->address), name);
		buffer_format(&rules, " ip saddr != @%s return;", networks[service->network]);
		for (size_t k = 0; k < count; k++) {
			if (k + 1 < count)
				buffer_format(&rules, " numgen random mod %zu 0", count - k);
			buffer_format(&rules, " dnat to " IPV4_FORMAT ";", IPV4_ARGS(addresses[k]));
		}
		nft_add_chain(table, name, &rules);
	}
	/* Networks may choose the same address, and the chain of a service returns for a client of another network. */
	for (const struct map_fixed *fixed = map->fixed; fixed < map->fixed + map->fixed_count; fixed++) {
		if (choose_backends(view, &map->services[fixed->service], addresses) > 0)
			buffer_format(&rules, " ip daddr " IPV4_FORMAT " jump " SERVICE_CHAIN ";",
			              IPV4_ARGS(fixed->address), map->services[fixed->service].address);
	}
	nft_add_chain(table, "clusterd_fixed", &rules);
	nft_add_set(table, "clusterd_services", "ipv4_addr : verdict", &services);
	mem_free(addresses);
}

/* A port on a loopback address takes connections only from the host's own address, which the host accepts from nobody
 * else as a source. */
static void write_ports(const struct network_view *view, struct nft_table *table)
{
	const struct network_map *map = &view->map;
	struct buffer ports[2] = {BUFFER_EMPTY, BUFFER_EMPTY};
	for (const struct map_port *port = map->ports; port < map->ports + map->port_count; port++) {
		uint32_t task = table_get(&map->addresses, port->id, 0);
		if (rules_port_is_open(view, port))
			buffer_format(&ports[ipv4_is_loopback(map_port_address(map, port))],
			              " %u : " IPV4_FORMAT " . %u,", port->outer, IPV4_ARGS(task), port->inner);
	}
	nft_add_set(table, "clusterd_ports", "inet_service : ipv4_addr . inet_service", &ports[0]);
	nft_add_set(table, "clusterd_loopback_ports", "inet_service : ipv4_addr . inet_service", &ports[1]);
}

/* An address may be listed twice, which nft accepts. */
static void write_ingress(const struct network_map *map, struct nft_table *table)
{
	struct buffer routers = BUFFER_EMPTY;
	struct buffer upstreams = BUFFER_EMPTY;
	struct buffer ports = BUFFER_EMPTY;
	struct buffer rules = BUFFER_EMPTY;
	for (size_t i = 0; i < map->ingress_count; i++)
		buffer_format(&routers, " " IPV4_FORMAT ",", IPV4_ARGS(map->ingresses[i]));
	for (const struct map_upstream *one = map->upstreams; one < map->upstreams + map->upstream_count; one++) {
		buffer_format(&upstreams, " " IPV4_FORMAT " . %u,", IPV4_ARGS(one->address), one->inner);
		buffer_format(&ports, " " IPV4_FORMAT " . %u : " IPV4_FORMAT " . %u,", IPV4_ARGS(one->address),
		              one->outer, IPV4_ARGS(one->address), one->inner);
	}
	nft_add_set(table, "clusterd_upstream_ports", "ipv4_addr . inet_service : ipv4_addr . inet_service", &ports);
	nft_add_set(table, "clusterd_ingress_routers", "ipv4_addr", &routers);
	nft_add_set(table, "clusterd_upstreams", "ipv4_addr . inet_service", &upstreams);
	if (map->has_ingress)
		buffer_append_string(&rules, " dnat ip to ip daddr . tcp dport map @clusterd_upstream_ports;");
	nft_add_chain(table, "clusterd_from_ingress", &rules);
	if (map->has_ingress)
		buffer_append_string(&rules, " " FROM_HOST " ip saddr $clusterd_first accept;");
	buffer_append_string(&rules, " iifname $clusterd_tunnel ip saddr @clusterd_ingress_routers accept;");
	nft_add_chain(table, "clusterd_to_upstream", &rules);
}

static void write_reach(const struct network_view *view, struct nft_table *table)
{
	struct buffer lists[REACH_ALL] = {BUFFER_EMPTY, BUFFER_EMPTY};
	struct table tasks = {0};
	rules_reach(view, &tasks);
	for (size_t i = 0; i < tasks.capacity; i++) {
		uint32_t address = (uint32_t)tasks.entries[i].key;
		if (tasks.entries[i].used && tasks.entries[i].value != REACH_ALL)
			buffer_format(&lists[tasks.entries[i].value], " " IPV4_FORMAT ",", IPV4_ARGS(address));
	}
	nft_add_set(table, "clusterd_silent_tasks", "ipv4_addr", &lists[REACH_NONE]);
	nft_add_set(table, "clusterd_standby_tasks", "ipv4_addr", &lists[REACH_OWN_ADDRESS]);
	table_finish(&tasks);
}

/* A connection of a local task is translated only if it goes to a service's address. */
static const char router_forward_chain[] =
	"\tchain clusterd_forward {\n"
	"\t\ttype filter hook forward priority 0;\n"
	"\t\t" CLAMP_SEGMENTS "\n"
	"\t\tip daddr $clusterd_first ct direction reply accept\n"
	"\t\t" TO_HOST " ip daddr $clusterd_range ip daddr != $clusterd_host goto clusterd_refuse\n"
	"\t\tiifname $clusterd_tunnel oifname $clusterd_tunnel goto clusterd_refuse\n"
	"\t\toifname $clusterd_tunnel ip daddr != @clusterd_remote_tasks ip daddr != @clusterd_ingress_routers"
	" goto clusterd_refuse\n"
	"\t\tmeta l4proto tcp ip daddr @clusterd_silent_tasks goto clusterd_refuse\n"
	"\t\tmeta l4proto tcp ct status dnat ct reply ip saddr @clusterd_standby_tasks"
	" ct original ip saddr @clusterd_local_tasks goto clusterd_refuse\n"
	"\t\tct state established,related accept\n"
	"\t\tct state invalid drop\n"
	"\t\tip daddr . tcp dport @clusterd_upstreams jump clusterd_to_upstream\n"
	"\t\t" FROM_HOST " ct status dnat accept\n"
	"\t\t" FROM_HOST " ip saddr { $clusterd_host, $clusterd_first } tcp flags syn goto clusterd_refuse\n"
	"\t\t" FROM_HOST " drop\n"
	"\t\tip daddr vmap @clusterd_guards\n"
	"\t\tip saddr @clusterd_outbound " TO_HOST " accept\n"
	"\t\tgoto clusterd_refuse\n"
	"\t}\n";

/* The reverse path filter has already dropped packets with a false source. No chain relies on its policy, because a new
 * chain gets that only after its rules. */
void rules_for_router(const struct network_view *view, const char *tunnel, struct nft_table *table)
{
	const struct network_map *map = &view->map;
	struct arena arena = {};
	struct buffer refusal = BUFFER_EMPTY;
	struct buffer *out = &table->variables;
	buffer_append_string(&table->name, RULES_TABLE);
	define_range(map, "clusterd", out);
	buffer_format(out, "define clusterd_host = " IPV4_FORMAT "\n", IPV4_ARGS(map->host));
	buffer_format(out, "define clusterd_router = " IPV4_FORMAT "\n", IPV4_ARGS(map->router));
	buffer_format(out, "define clusterd_tunnel = \"%s\"\ndefine clusterd_probes = %d\n", tunnel, RULES_PROBE_PORT);
	buffer_append_string(&refusal, " meta l4proto tcp reject with tcp reset; reject;");
	nft_add_chain(table, "clusterd_refuse", &refusal);
	const char **networks = write_networks(map, &arena, table);
	write_tasks(map, networks, table);
	write_services(view, networks, table);
	write_ports(view, table);
	write_ingress(map, table);
	write_reach(view, table);
	arena_finish(&arena);
	out = &table->hooks;
	buffer_format(out, "\tchain clusterd_output { type filter hook output priority -300; meta mark %d notrack; }\n",
	              RULES_RESET_MARK);
	buffer_append_string(out, router_forward_chain);
	buffer_append_string(
		out,
		"\tchain clusterd_from_host {\n"
		"\t\tip saddr $clusterd_first goto clusterd_from_ingress\n"
		"\t\tip daddr != $clusterd_router accept\n"
		"\t\t" TRANSPORT " dnat ip to th dport map @clusterd_ports\n"
		"\t\tip saddr $clusterd_host " TRANSPORT " dnat ip to th dport map @clusterd_loopback_ports\n"
		"\t}\n"
		"\tchain clusterd_prerouting {\n"
		"\t\ttype nat hook prerouting priority -100;\n"
		"\t\t" FROM_HOST " goto clusterd_from_host\n"
		"\t\tiifname $clusterd_tunnel accept\n"
		"\t\tip daddr " ROUTER_HOST " dnat to $clusterd_host\n"
		"\t\tip daddr vmap @clusterd_services\n"
		"\t\tjump clusterd_fixed\n"
		"\t}\n"
		"\tchain clusterd_postrouting {\n"
		"\t\ttype nat hook postrouting priority 100;\n"
		"\t\t" TO_HOST " snat to $clusterd_router\n"
		"\t\tip saddr $clusterd_first snat to $clusterd_router\n"
		"\t\tip saddr . ip daddr @clusterd_to_itself snat to $clusterd_router\n"
		"\t}\n"
		"\tchain clusterd_input {\n"
		"\t\ttype filter hook input priority 0;\n"
		"\t\tct state established,related accept\n"
		"\t\tip saddr @clusterd_local_tasks ip daddr " ROUTER_GATEWAY " " TRANSPORT " th dport 53 accept\n"
		"\t\tip saddr @clusterd_local_tasks icmp type echo-request accept\n"
		"\t\tiifname $clusterd_tunnel ip saddr != @clusterd_remote_tasks udp dport $clusterd_probes accept\n"
		"\t\tgoto clusterd_refuse\n"
		"\t}\n");
}

/* --- The host --- */

static void write_host_sets(const struct network_view *view, struct nft_table *table)
{
	const struct network_map *map = &view->map;
	struct buffer everywhere = BUFFER_EMPTY;
	struct buffer bound = BUFFER_EMPTY;
	struct buffer endpoints = BUFFER_EMPTY;
	struct table seen = {0};
	for (const struct map_port *port = map->ports; port < map->ports + map->port_count; port++) {
		uint32_t address = map_port_address(map, port);
		if (!rules_port_is_open(view, port))
			continue;
		if (address == 0)
			buffer_format(&everywhere, " %u,", port->outer);
		else
			buffer_format(&bound, " " IPV4_FORMAT " . %u,", IPV4_ARGS(address), port->outer);
		/* It is on a loopback address only because the node is. Other tasks may use it as an endpoint. */
		if (address != 0 && port->address == 0)
			buffer_format(&bound, " " IPV4_FORMAT " . %u,", IPV4_ARGS(map->host), port->outer);
	}
	for (const struct map_port *port = map->endpoints; port < map->endpoints + map->endpoint_count; port++) {
		if (table_add(&seen, port->outer, 1) == 1)
			buffer_format(&endpoints, " %u : " IPV4_FORMAT ",", port->outer, IPV4_ARGS(port->address));
	}
	nft_add_set(table, "clusterd_everywhere", "inet_service", &everywhere);
	nft_add_set(table, "clusterd_bound", "ipv4_addr . inet_service", &bound);
	nft_add_set(table, "clusterd_endpoints", "inet_service : ipv4_addr", &endpoints);
	table_finish(&seen);
}

void rules_for_host(const struct network_view *view, const char *link, struct nft_table *table)
{
	struct buffer rules = BUFFER_EMPTY;
	struct buffer *out = &table->variables;
	buffer_append_string(&table->name, link);
	buffer_format(out, "define clusterd_host_end = " IPV4_FORMAT "\n", IPV4_ARGS(view->map.host));
	buffer_format(out, "define clusterd_router_end = " IPV4_FORMAT "\n", IPV4_ARGS(view->map.router));
	buffer_format(out, "define clusterd_link = \"%s\"\n", link);
	define_range(&view->map, "clusterd_host", out);
	write_host_sets(view, table);
	/* The table outlasts a killed router, but the route does not. Requests must not take the default route then. */
	if (view->map.has_ingress)
		buffer_format(&rules,
		              " meta skgid %d oifname $clusterd_link snat to $clusterd_host_first; meta skgid %d drop;",
		              INGRESS_GROUP, INGRESS_GROUP);
	nft_add_chain(table, "clusterd_to_tasks", &rules);
	buffer_append_string(
		&table->hooks,
		"\tchain clusterd_publish {\n"
		"\t\t" TRANSPORT " th dport @clusterd_everywhere dnat to $clusterd_router_end\n"
		"\t\t" TRANSPORT " ip daddr . th dport @clusterd_bound dnat to $clusterd_router_end\n"
		"\t}\n"
		"\tchain clusterd_prerouting {\n"
		"\t\ttype nat hook prerouting priority -100;\n"
		"\t\tip daddr 127.0.0.0/8 accept\n"
		"\t\tip daddr $clusterd_host_end iifname != $clusterd_link accept\n"
		"\t\tfib daddr type local jump clusterd_publish\n"
		"\t\tip daddr $clusterd_host_end " TRANSPORT " dnat to th dport map @clusterd_endpoints\n"
		"\t}\n"
		"\tchain clusterd_output {\n"
		"\t\ttype nat hook output priority -100;\n"
		"\t\tfib daddr type local jump clusterd_publish\n"
		"\t}\n"
		"\tchain clusterd_postrouting {\n"
		"\t\ttype nat hook postrouting priority 100;\n"
		"\t\tip daddr $clusterd_host_range ip daddr != { $clusterd_host_end, $clusterd_router_end }"
		" jump clusterd_to_tasks\n"
		"\t\toifname $clusterd_link ip saddr { 127.0.0.0/8, $clusterd_router_end } snat to $clusterd_host_end\n"
		"\t\tip saddr $clusterd_router_end masquerade\n"
		"\t}\n"
		"\tchain clusterd_forward {\n"
		"\t\ttype filter hook forward priority 0;\n"
		"\t\toifname $clusterd_link ct state new ct status & dnat == 0 drop\n"
		"\t\tiifname $clusterd_link ct state invalid drop\n"
		"\t\tiifname $clusterd_link " CLAMP_SEGMENTS "\n"
		"\t\toifname $clusterd_link " CLAMP_SEGMENTS "\n"
		"\t}\n");
}

/* --- A task --- */

void rules_for_task(const char *name, struct buffer *out)
{
	struct nft_table table = {};
	buffer_append_string(&table.name, name);
	buffer_append_string(&table.hooks, "\tchain clusterd_output {\n"
	                                   "\t\ttype nat hook output priority -100;\n"
	                                   "\t\tip daddr " RULES_DOCKER_NAME_SERVER " " TRANSPORT
	                                   " th dport 53 dnat to " ROUTER_GATEWAY "\n"
	                                   "\t}\n");
	nft_write_whole(&table, out);
	nft_table_finish(&table);
}

/* --- The tunnel --- */

/* WireGuard accepts from a peer only the source addresses that are listed for it. */
void rules_for_tunnel(const struct network_map *map, const char *private_key, const char *const *endpoints,
                      struct buffer *out)
{
	struct map_task *tasks = sort_tasks(map);
	struct table firsts = {0};
	for (size_t i = map->task_count; i > 0; i--)
		table_put(&firsts, tasks[i - 1].router, (uint32_t)(i - 1));
	buffer_format(out, "[Interface]\nPrivateKey = %s\nListenPort = %u\n", private_key, map->tunnel_port);
	for (size_t i = 0; i < map->peer_count; i++) {
		const struct map_peer *peer = &map->peers[i];
		buffer_format(out, "[Peer]\nPublicKey = %s\n", peer->key);
		if (endpoints[i] != NULL)
			buffer_format(out, "Endpoint = %s\n", endpoints[i]);
		buffer_format(out, "AllowedIPs = " IPV4_FORMAT "/32\n", IPV4_ARGS(peer->router));
		size_t first = table_get(&firsts, peer->router, (uint32_t)map->task_count);
		for (size_t k = first; k < map->task_count && tasks[k].router == peer->router; k++) {
			if (k == first || tasks[k].address != tasks[k - 1].address)
				buffer_format(out, "AllowedIPs = " IPV4_FORMAT "/32\n", IPV4_ARGS(tasks[k].address));
		}
		for (size_t k = 0; k < map->upstream_count; k++) {
			if (map->upstreams[k].router == peer->router)
				buffer_format(out, "AllowedIPs = " IPV4_FORMAT "/32\n",
				              IPV4_ARGS(map->upstreams[k].address));
		}
	}
	table_finish(&firsts);
	mem_free(tasks);
}
