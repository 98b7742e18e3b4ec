/* What the router keeps in the host's own network: one interface with its routes, one nftables table, and two rules in
 * the FORWARD chain of iptables if that chain could drop its packets. All are named after the interface. */
#include "overlay/router/kernel.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define BROADEST_PREFIX 8 /* a broader route stands for the Internet, as the two /1 routes of a VPN do */
#define IP_FORWARD "/proc/sys/net/ipv4/ip_forward"

/* --- The link --- */

struct route {
	const char *interface;
	struct ipv4_range range;
};

/* Takes the next route from the text of /proc/net/route. A line has the interface, the destination, five other columns
 * and the mask. */
static bool next_route(char **rest, struct route *ret_route)
{
	for (char *line; (line = strsep(rest, "\n")) != NULL;) {
		const char *columns[8];
		char *words = NULL;
		size_t count = 0;
		while (count < 8 && (columns[count] = strtok_r(count == 0 ? line : NULL, "\t ", &words)) != NULL)
			count++;
		if (count < 8 || strcmp(columns[1], "Destination") == 0)
			continue;
		*ret_route = (struct route){columns[0],
		                            {ntohl((uint32_t)strtoul(columns[1], NULL, 16)),
		                             (uint32_t)__builtin_popcountl(strtoul(columns[7], NULL, 16))}};
		return true;
	}
	return false;
}

static char *read_routes(struct buffer *out)
{
	file_read("/proc/thread-self/net/route", SIZE_MAX, out);
	buffer_string(out);
	return out->data;
}

static int check_routes(struct ipv4_range range, struct error *error)
{
	struct buffer routes = BUFFER_EMPTY;
	struct route route;
	int code = 0;
	for (char *rest = read_routes(&routes); code == 0 && next_route(&rest, &route);) {
		if (route.range.prefix < BROADEST_PREFIX || !ipv4_ranges_overlap(route.range, range) ||
		    strncmp(route.interface, LINK_PREFIX, strlen(LINK_PREFIX)) == 0)
			continue;
		code = error_set(
			error, ERR_CONFLICT,
			"network_range " IPV4_FORMAT "/%u overlaps the route to " IPV4_FORMAT
			"/%u on %s; stop the jobs in networks, and choose another with `clusterctl setting set`",
			IPV4_ARGS(range.first), range.prefix, IPV4_ARGS(route.range.first), route.range.prefix,
			route.interface);
	}
	buffer_finish(&routes);
	return code;
}

/* There is room for the tunnel even without a peer, because a task keeps its MTU when another node joins its network. */
uint32_t host_task_mtu(const struct network_map *map)
{
	struct buffer routes = BUFFER_EMPTY;
	struct route route;
	uint32_t mtu = PLAIN_MTU - TUNNEL_OVERHEAD;
	if (map->mtu != 0)
		return map->mtu;
	int any = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	for (char *rest = read_routes(&routes); any >= 0 && next_route(&rest, &route);) {
		struct ifreq request = {0};
		snprintf(request.ifr_name, sizeof request.ifr_name, "%s", route.interface);
		if (route.range.prefix < BROADEST_PREFIX && ioctl(any, SIOCGIFMTU, &request) == 0)
			tunnel_fit_mtu((uint32_t)request.ifr_mtu, &mtu);
	}
	if (any >= 0)
		close(any);
	buffer_finish(&routes);
	return mtu;
}

/* Another program may come to depend on forwarding, so it is never turned off again. */
static int enable_forwarding(struct error *error)
{
	struct buffer value = BUFFER_EMPTY;
	bool on = file_read(IP_FORWARD, SIZE_MAX, &value) == 0 && value.size > 0 && value.data[0] != '0';
	buffer_finish(&value);
	if (on || file_overwrite(IP_FORWARD, SLICE("1")))
		return 0;
	return error_set(error, ERR_DENIED, "cannot set net.ipv4.ip_forward: %s", strerror(errno));
}

/* route_localnet lets programs of the host use a published port on 127.0.0.1. It does not let tasks in, because the
 * router has it off and so never sends a packet for such an address. */
static int configure_link(const char *link, struct error *error)
{
	char path[128];
	snprintf(path, sizeof path, "/proc/sys/net/ipv6/conf/%s/disable_ipv6", link);
	file_overwrite(path, SLICE("1"));
	snprintf(path, sizeof path, "/proc/sys/net/ipv4/conf/%s/route_localnet", link);
	if (!file_overwrite(path, SLICE("1")))
		return error_set(error, ERR_DENIED, "cannot write %s: %s", path, strerror(errno));
	return 0;
}

static int remove_link(struct kernel *kernel, struct error *error)
{
	kernel->host.address = kernel->host.router = kernel->host.mtu = 0;
	kernel->host.routes_range = false;
	return command_delete_link(kernel, kernel->namespaces.host, kernel->host.link, error);
}

/* The fixed hardware address keeps udev from assigning another one later. */
int host_link_apply(struct kernel *kernel, const struct network_map *map, struct error *error)
{
	struct host_side *host = &kernel->host;
	const char *link = host->link;
	if (host->address == map->host && host->router == map->router && if_nametoindex(link) != 0)
		return 0;
	int code = remove_link(kernel, error);
	if (code == 0 && !map->is_trial)
		code = check_routes(map->range, error);
	if (code == 0)
		code = command_link(kernel, kernel->namespaces.host, link, true, error,
		                    "link add %s address 02:00:00:00:00:02 type veth peer name " RULES_HOST_LINK
		                    " netns /proc/%d/fd/%d\n",
		                    link, (int)getpid(), kernel->namespaces.router);
	if (code == 0)
		code = command_ip(kernel->namespaces.host, error,
		                  "address replace " IPV4_FORMAT " peer " IPV4_FORMAT " dev %s\nlink set %s up\n",
		                  IPV4_ARGS(map->host), IPV4_ARGS(map->router), link, link);
	if (code == 0)
		code = configure_link(link, error);
	if (code == 0 && !map->stays_on_host)
		code = enable_forwarding(error);
	if (code == 0)
		code = command_ip(kernel->namespaces.router, error,
		                  "link set lo up\naddress replace " ROUTER_GATEWAY "/32 dev lo\n"
		                  "address replace " IPV4_FORMAT " peer " IPV4_FORMAT " dev " RULES_HOST_LINK "\n"
		                  "link set " RULES_HOST_LINK " up\nroute replace " IPV4_FORMAT " via " IPV4_FORMAT
		                  "\n",
		                  IPV4_ARGS(map->router), IPV4_ARGS(map->host), IPV4_ARGS(map->range.first),
		                  IPV4_ARGS(map->host));
	if (code != 0)
		return code;
	host->address = map->host;
	host->router = map->router;
	return 0;
}

/* Deleting a route is not idempotent, so it is added first. */
static int route_range(struct kernel *kernel, const struct network_map *map, struct error *error)
{
	char route[96];
	snprintf(route, sizeof route, IPV4_FORMAT "/%u via " IPV4_FORMAT " dev %s\n", IPV4_ARGS(map->range.first),
	         map->range.prefix, IPV4_ARGS(map->router), kernel->host.link);
	int code = command_ip(kernel->namespaces.host, error, "route replace %s%s%s", route,
	                      map->has_ingress ? "" : "route delete ", map->has_ingress ? "" : route);
	if (code == 0)
		kernel->host.routes_range = map->has_ingress;
	return code;
}

/* Through the default route, a lower MTU also reaches the tasks that are already attached. */
int host_route_apply(struct kernel *kernel, const struct network_map *map, struct error *error)
{
	struct host_side *host = &kernel->host;
	uint32_t mtu = kernel->mtu < PLAIN_MTU ? kernel->mtu : PLAIN_MTU;
	int code = mtu == host->mtu ? 0
	                            : command_ip(kernel->namespaces.router, error,
	                                         "route replace default via " IPV4_FORMAT " mtu %u\n",
	                                         IPV4_ARGS(host->address), mtu);
	host->mtu = code == 0 ? mtu : 0;
	return code == 0 && host->routes_range != map->has_ingress ? route_range(kernel, map, error) : code;
}

/* --- iptables --- */

/* Changes the rules that `chain`, a listing, has wrong. */
static int change_forward_chain(const struct kernel *kernel, const char *program, const char *chain, bool wanted,
                                struct error *error)
{
	static const char *const directions[] = {"-i", "-o"};
	const char *link = kernel->host.link;
	char rule[64];
	for (size_t i = 0; i < 2; i++) {
		const char *const argv[] = {program,  "-w", wanted ? "-I" : "-D", "FORWARD", directions[i], link, "-j",
		                            "ACCEPT", NULL};
		struct program_call call = command_call(kernel->namespaces.host, argv, SLICE(""));
		snprintf(rule, sizeof rule, "-A FORWARD %s %s -j ACCEPT\n", directions[i], link);
		if ((strstr(chain, rule) != NULL) == wanted)
			continue;
		call.retries = 0; /* it is not idempotent, so the caller lists the chain again first */
		int code = program_run(&call, error);
		if (code != 0)
			return code;
	}
	return 0;
}

/* Docker and ufw make this chain drop by default, and no other table can overrule it. A chain that accepts everything
 * is left alone, because using it would create tables that could not be removed again. */
static int adjust_forward_chain(const struct kernel *kernel, const char *program, bool wanted, struct error *error)
{
	struct buffer chain = BUFFER_EMPTY;
	struct error failure = {0};
	int code = command_exists(program) ? ERR_IO : 0;
	/* There are two rules, each of which may need its own attempts. */
	for (int attempt = 0; code < 0 && attempt < COMMAND_ATTEMPTS + 1; attempt++) {
		buffer_clear(&chain);
		code = command_run(kernel->namespaces.host, PROGRAM_ARGV(program, "-w", "-S", "FORWARD"), SLICE(""),
		                   &chain, &failure);
		if (code != 0) {
			code = code == ERR_UNSUPPORTED ? 0 : code; /* the chain is not one of iptables */
			break;
		}
		if (chain.size != 0 && strcmp(buffer_string(&chain), "-P FORWARD ACCEPT\n") != 0)
			code = change_forward_chain(kernel, program, chain.data, wanted, &failure);
	}
	buffer_finish(&chain);
	return code == 0 ? 0 : error_set(error, code, "cannot adjust the FORWARD chain: %s", failure.text);
}

/* A host can have the chain in nftables and in the older interface of the kernel. Asking the older one would load it. */
static int adjust_forward_chains(const struct kernel *kernel, bool wanted, struct error *error)
{
	struct buffer tables = BUFFER_EMPTY;
	const char *program = command_exists("iptables-nft") ? "iptables-nft" : "iptables";
	int code = adjust_forward_chain(kernel, program, wanted, error);
	if (code == 0 && file_read("/proc/thread-self/net/ip_tables_names", SIZE_MAX, &tables) == 0 &&
	    strstr(buffer_string(&tables), "filter") != NULL)
		code = adjust_forward_chain(kernel, "iptables-legacy", wanted, error);
	buffer_finish(&tables);
	return code;
}

/* --- The table --- */

static int list_table(const struct kernel *kernel, struct buffer *out, struct error *error)
{
	buffer_clear(out);
	int code = command_run(kernel->namespaces.host,
	                       PROGRAM_ARGV("nft", "-s", "list", "table", "ip", kernel->host.link), SLICE(""), out,
	                       error);
	if (code != 0)
		buffer_clear(out);
	return code;
}

static bool table_is_intact(const struct kernel *kernel)
{
	struct buffer listing = BUFFER_EMPTY;
	list_table(kernel, &listing, NULL);
	bool intact = listing.size != 0 && slice_equal(buffer_slice(&listing), buffer_slice(&kernel->host.listing));
	buffer_finish(&listing);
	return intact;
}

static void add_open_ports(const struct network_view *view, struct table *ports)
{
	for (size_t i = 0; i < view->map.port_count; i++) {
		if (rules_port_is_open(view, &view->map.ports[i]))
			table_put(ports, view->map.ports[i].outer, 1);
	}
}

/* A UDP flow keeps the translation of its first packet for as long as it sends. This forgets the flows to the ports of
 * `view` that `other` does not have. */
static void forget_flows(const struct kernel *kernel, const struct network_view *view, const struct network_view *other,
                         struct error *problem)
{
	struct table others = {0};
	char number[8];
	add_open_ports(other, &others);
	for (const struct map_port *port = view->map.ports; port < view->map.ports + view->map.port_count; port++) {
		if (!rules_port_is_open(view, port) || table_get(&others, port->outer, 0) != 0)
			continue;
		snprintf(number, sizeof number, "%u", port->outer);
		command_forget_flows(kernel->namespaces.host, "--orig-port-dst", number, problem);
	}
	table_finish(&others);
}

/* These are the flows that were translated, and those that should have been while the table was missing. */
void host_forget_flows(struct kernel *kernel, const struct network_view *view)
{
	char router[16];
	snprintf(router, sizeof router, IPV4_FORMAT, IPV4_ARGS(kernel->host.router));
	command_forget_flows(kernel->namespaces.host, "--reply-src", router, &kernel->stale_flows);
	command_forget_flows(kernel->namespaces.host, "--reply-dst", router, &kernel->stale_flows);
	forget_flows(kernel, view, &(const struct network_view){0}, &kernel->stale_flows);
}

static int load_table(struct kernel *kernel, struct kernel_round *round)
{
	const struct network_view *view = &round->view;
	struct host_side *host = &kernel->host;
	struct nft_table rules = {};
	struct buffer changes = BUFFER_EMPTY;
	int code = 0;
	rules_for_host(view, host->link, &rules);
	bool differs = !nft_write_changes(&host->rules, &rules, &changes) || changes.size != 0;
	/* Changes would leave in place what another program has done to the table, and the next listing would hide it. */
	bool lost = host->rules.name.size != 0 && (round->verify || differs) && !table_is_intact(kernel);
	if (lost)
		nft_table_finish(&host->rules);
	if (lost || differs) {
		code = command_load_table(kernel->namespaces.host, &host->rules, &rules, &round->failure);
		/* Without a listing, every verification would take the table for lost. */
		if (code == 0)
			code = list_table(kernel, &host->listing, &round->failure);
		if (code != 0)
			nft_table_finish(&host->rules);
		if (lost)
			host_forget_flows(kernel, view);
		else
			forget_flows(kernel, view, &kernel->applied, &kernel->stale_flows);
		forget_flows(kernel, &kernel->applied, view, &kernel->stale_flows);
	}
	buffer_finish(&changes);
	nft_table_finish(&rules);
	return code;
}

/* No task is attached until its ports and its connections to other machines have worked once. */
void host_rules_apply(struct kernel *kernel, struct kernel_round *round)
{
	struct host_side *host = &kernel->host;
	int code = load_table(kernel, round);
	if (round->view.map.stays_on_host)
		return;
	if (code == 0 && (!host->forwards || round->verify))
		code = adjust_forward_chains(kernel, true, host->forwards ? &round->problem : &round->failure);
	host->forwards = host->forwards || code == 0;
	if (code == 0 && round->verify && enable_forwarding(&round->problem) == 0)
		check_routes(round->view.map.range, &round->problem);
}

/* Adding the table first makes deleting it idempotent. */
int host_remove(struct kernel *kernel, struct error *error)
{
	struct error failure = {0};
	char script[96];
	snprintf(script, sizeof script, "table ip %s\ndelete table ip %s\n", kernel->host.link, kernel->host.link);
	remove_link(kernel, &failure);
	command_run(kernel->namespaces.host, PROGRAM_ARGV("nft", "-f", "-"), slice_of(script), NULL, &failure);
	adjust_forward_chains(kernel, false, &failure);
	forget_flows(kernel, &kernel->applied, &(const struct network_view){0},
	             &(struct error){0}); /* they also expire */
	nft_table_finish(&kernel->host.rules);
	buffer_finish(&kernel->host.listing);
	return failure.code == 0 ? 0 : error_set(error, failure.code, "cannot clean up the host: %s", failure.text);
}
