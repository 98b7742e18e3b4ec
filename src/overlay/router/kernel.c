/* Makes the kernel match a map. The order matters: a task gets its interface, and a peer its access, only after the
 * rules that confine them are loaded. */
#include "overlay/router/kernel.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <unistd.h>

#define OWN_NAMESPACE "/proc/thread-self/ns/net"
#define GATEWAY_HARDWARE "02:00:00:00:00:01"
#define SINGLE_DELETIONS_MAX 8

/* A new namespace copies some of these from the host. */
static const char *const router_sysctls[][2] = {
	{"ipv4/ip_forward", "1"},
	{"ipv4/conf/all/forwarding", "1"},
	{"ipv4/conf/default/forwarding", "1"},
	{"ipv4/conf/all/rp_filter", "1"},
	{"ipv4/conf/default/rp_filter", "1"},
	{"ipv4/conf/all/route_localnet", "0"},
	{"ipv4/conf/default/route_localnet", "0"},
	{"ipv4/conf/all/send_redirects", "0"},
	{"ipv4/conf/default/send_redirects", "0"},
	{"ipv4/conf/all/accept_source_route", "0"},
	{"ipv4/icmp_ratelimit", "0"},
};

static int configure_namespace(struct error *error)
{
	char path[128];
	file_overwrite("/proc/sys/net/ipv6/conf/default/disable_ipv6", SLICE("1"));
	for (size_t i = 0; i < sizeof router_sysctls / sizeof *router_sysctls; i++) {
		snprintf(path, sizeof path, "/proc/sys/net/%s", router_sysctls[i][0]);
		if (!file_overwrite(path, slice_of(router_sysctls[i][1])))
			return error_set(error, ERR_DENIED, "cannot write %s: %s", path, strerror(errno));
	}
	return 0;
}

int kernel_init(struct kernel *kernel, const char *directory, struct error *error)
{
	uint64_t hash = 0;
	for (const char *at = directory; *at != '\0'; at++)
		hash = table_mix(hash + (unsigned char)*at);
	*kernel = (struct kernel){.mtu = PLAIN_MTU - TUNNEL_OVERHEAD};
	snprintf(kernel->host.link, sizeof kernel->host.link, LINK_PREFIX "%08x", (uint32_t)hash);
	snprintf(kernel->tunnel.name, sizeof kernel->tunnel.name, "cdw%08x", (uint32_t)hash);
	kernel->namespaces.host = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC);
	if (kernel->namespaces.host < 0 || unshare(CLONE_NEWNET) != 0)
		return error_set(error, ERR_DENIED, "cannot create a network namespace: %s", strerror(errno));
	kernel->namespaces.router = open(OWN_NAMESPACE, O_RDONLY | O_CLOEXEC);
	int code = configure_namespace(error);
	namespace_enter(kernel->namespaces.host);
	return code;
}

int kernel_finish(struct kernel *kernel, struct error *error)
{
	int code = tunnel_remove(kernel, error);
	int other = host_remove(kernel, error);
	network_view_finish(&kernel->applied);
	nft_table_finish(&kernel->rules);
	table_finish(&kernel->changed);
	return other != 0 ? other : code;
}

static int load_rules(struct kernel *kernel, const struct network_view *view, struct error *error)
{
	struct nft_table rules = {};
	rules_for_router(view, kernel->tunnel.name, &rules);
	return command_load_table(kernel->namespaces.router, &kernel->rules, &rules, error);
}

/* The neighbours are permanent, because the kernel's limit of 1,024 others is for all namespaces together. Nothing
 * removes the interface: it goes with the task's namespace. A task that was attached to a killed router may still have
 * one. */
static int create_interface(struct kernel *kernel, struct new_task *task)
{
	const int router = kernel->namespaces.router;
	char hardware[24];
	char link[IFNAMSIZ];
	snprintf(link, sizeof link, "task%u", ++kernel->links);
	snprintf(hardware, sizeof hardware, "02:01:%02x:%02x:%02x:%02x", IPV4_ARGS(task->address));
	int code = command_delete_link(kernel, task->namespace, ROUTER_TASK_INTERFACE, &task->failure);
	if (code == 0)
		code = command_link(kernel, router, link, true, &task->failure,
		                    "link add %s address " GATEWAY_HARDWARE
		                    " mtu %u up type veth peer name " ROUTER_TASK_INTERFACE
		                    " address %s mtu %u netns /proc/%d/fd/%d\n",
		                    link, kernel->mtu, hardware, kernel->mtu, (int)getpid(), task->namespace);
	if (code != 0)
		return code;
	return command_ip(router, &task->failure,
	                  "route replace " IPV4_FORMAT "/32 dev %s\n"
	                  "neighbour replace " IPV4_FORMAT " lladdr %s dev %s nud permanent\n",
	                  IPV4_ARGS(task->address), link, IPV4_ARGS(task->address), hardware, link);
}

/* Configurations that were written for Docker name its name server. The route gives such a query the task's own source
 * address, so the rule can send it to ours without route_localnet. */
static void attach(struct kernel *kernel, struct new_task *task)
{
	struct buffer rules = BUFFER_EMPTY;
	int code = create_interface(kernel, task);
	/* The interface gets no link-local address. It has no such setting without IPv6, as with an MTU below 1280. */
	namespace_enter(task->namespace);
	file_overwrite("/proc/sys/net/ipv6/conf/" ROUTER_TASK_INTERFACE "/addr_gen_mode", SLICE("1"));
	namespace_enter(kernel->namespaces.host);
	if (code == 0)
		code = command_ip(task->namespace, &task->failure,
		                  "address replace " IPV4_FORMAT "/32 dev " ROUTER_TASK_INTERFACE "\n"
		                  "link set " ROUTER_TASK_INTERFACE " up\n"
		                  "neighbour replace " ROUTER_GATEWAY " lladdr " GATEWAY_HARDWARE
		                  " dev " ROUTER_TASK_INTERFACE " nud permanent\n"
		                  "route replace default via " ROUTER_GATEWAY " dev " ROUTER_TASK_INTERFACE " onlink\n"
		                  "route replace table local " RULES_DOCKER_NAME_SERVER " via " ROUTER_GATEWAY
		                  " dev " ROUTER_TASK_INTERFACE " onlink src " IPV4_FORMAT "\n",
		                  IPV4_ARGS(task->address), IPV4_ARGS(task->address));
	rules_for_task(RULES_TABLE, &rules);
	if (code == 0)
		command_run(task->namespace, PROGRAM_ARGV("nft", "-f", "-"), buffer_slice(&rules), NULL,
		            &task->failure);
	buffer_finish(&rules);
}

/* A UDP flow keeps its backend for as long as it sends, so those to former backends are forgotten. Each deletion reads
 * the kernel's whole table; for many of them, all translated flows are forgotten at once. */
static void forget_flows(const struct kernel *kernel, const struct network_view *view, struct error *problem)
{
	const int router = kernel->namespaces.router;
	struct table before = {0};
	struct table now = {0};
	char gone[SINGLE_DELETIONS_MAX][16];
	size_t count = 0;
	rules_destinations(&kernel->applied, &before);
	rules_destinations(view, &now);
	for (size_t i = 0; i < before.capacity; i++) {
		uint32_t address = (uint32_t)before.entries[i].key;
		if (before.entries[i].used && table_get(&now, address, 0) == 0 && count++ < SINGLE_DELETIONS_MAX)
			snprintf(gone[count - 1], sizeof *gone, IPV4_FORMAT, IPV4_ARGS(address));
	}
	if (count > SINGLE_DELETIONS_MAX)
		command_forget_flows(router, "--dst-nat", NULL, problem);
	for (size_t i = 0; i < count && count <= SINGLE_DELETIONS_MAX; i++)
		command_forget_flows(router, "--reply-src", gone[i], problem);
	table_finish(&before);
	table_finish(&now);
}

static void forget_all_flows(struct kernel *kernel, const struct network_view *view)
{
	kernel->stale_flows = (struct error){0};
	command_forget_flows(kernel->namespaces.router, "--dst-nat", NULL, &kernel->stale_flows);
	if (kernel->stale_flows.code == 0)
		host_forget_flows(kernel, view);
}

/* Without a map, the tasks that are still attached are about to stop. They keep the link, but can open no connection. */
static int apply_map(struct kernel *kernel, struct kernel_round *round)
{
	struct network_view *view = &round->view;
	struct network_map *map = &view->map;
	if (map->router == 0) {
		map->range = kernel->applied.map.range;
		map->host = kernel->applied.map.host;
		map->router = kernel->applied.map.router;
		map->tunnel_port = kernel->applied.map.tunnel_port;
		map->mtu = kernel->applied.map.mtu;
	}
	if (map->router == 0 || map->host == 0)
		return 0;
	/* The tunnel's route goes with the router's address, which is on the link to the host. */
	if (map->router != kernel->host.router || if_nametoindex(kernel->host.link) == 0 ||
	    map->tunnel_port != kernel->applied.map.tunnel_port)
		tunnel_remove(kernel, &round->problem);
	int code = load_rules(kernel, view, &round->failure);
	if (code == 0)
		code = host_link_apply(kernel, map, &round->failure);
	if (code != 0)
		return code;
	kernel->mtu = host_task_mtu(map);
	round->peers_changed = tunnel_apply(kernel, map, &round->problem) == 1;
	code = host_route_apply(kernel, map, &round->failure);
	if (code != 0)
		return code;
	for (size_t i = 0; i < round->task_count; i++)
		attach(kernel, &round->tasks[i]);
	bool had_stale_flows = kernel->stale_flows.code != 0;
	forget_flows(kernel, view, &kernel->stale_flows);
	host_rules_apply(kernel, round);
	if (had_stale_flows && round->verify)
		forget_all_flows(kernel, view);
	if (round->problem.code == 0)
		round->problem = kernel->stale_flows;
	resets_apply(kernel, view, round->verify, &round->problem);
	return 0;
}

void kernel_apply(struct kernel *kernel, struct kernel_round *round)
{
	if (apply_map(kernel, round) == 0) {
		network_view_finish(&kernel->applied);
		kernel->applied = round->view;
	} else {
		network_view_finish(&round->view);
	}
	round->view = (struct network_view){0};
	round->mtu = kernel->mtu;
	round->tunnel = !kernel->tunnel.exists ? "none" : kernel->tunnel.process != NULL ? "wireguard-go" : "kernel";
}
