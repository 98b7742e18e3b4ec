/* The WireGuard device that connects a router with those of other nodes. It is created in the host's namespace, where
 * its socket stays, and then moved into the router's. Its packets therefore need none of the host's rules. */
#include "overlay/router/kernel.h"

#include "base/memory.h"
#include "net/address.h"

#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#define LOOK_MS 5
#define SOCKET_PATH "/var/run/wireguard/%s.sock"

bool tunnel_has_died(const struct tunnel *tunnel)
{
	return tunnel->process != NULL && program_wait(tunnel->process, 0);
}

/* wireguard-go has created its device when its control socket appears. */
static int start_process(struct kernel *kernel, struct error *error)
{
	struct tunnel *tunnel = &kernel->tunnel;
	char socket_path[64];
	snprintf(socket_path, sizeof socket_path, SOCKET_PATH, tunnel->name);
	unlink(socket_path);
	memcpy(tunnel->argv, (const char *[]){"wireguard-go", "-f", tunnel->name, NULL}, sizeof tunnel->argv);
	struct program_call call = command_call(kernel->namespaces.host, tunnel->argv, SLICE(""));
	call.time_limit = 0;
	call.output_is_messages = true;
	call.orphan_signal = SIGTERM;
	int code = program_start(&call, &tunnel->process, error);
	if (code != 0)
		return code;
	for (int waited = 0; waited < COMMAND_TIME_LIMIT_MS && !program_wait(tunnel->process, LOOK_MS);
	     waited += LOOK_MS) {
		if (access(socket_path, F_OK) == 0)
			return 0;
	}
	program_stop(tunnel->process, ERR_TIMEOUT, "did not create its device within 5 s");
	code = program_finish(tunnel->process, NULL, error);
	tunnel->process = NULL;
	return code != 0 ? code : error_set(error, ERR_IO, "wireguard-go exited at once");
}

/* A device that could not be deleted still counts as existing, so that the next configuration replaces its peers. */
int tunnel_remove(struct kernel *kernel, struct error *error)
{
	struct tunnel *tunnel = &kernel->tunnel;
	char socket_path[64];
	program_destroy(tunnel->process);
	tunnel->process = NULL;
	snprintf(socket_path, sizeof socket_path, SOCKET_PATH, tunnel->name);
	unlink(socket_path);
	buffer_finish(&tunnel->configuration);
	int code = command_delete_link(kernel, kernel->namespaces.router, tunnel->name, error);
	tunnel->exists = code != 0;
	return code != 0 ? code : command_delete_link(kernel, kernel->namespaces.host, tunnel->name, error);
}

static int create(struct kernel *kernel, struct error *error)
{
	struct tunnel *tunnel = &kernel->tunnel;
	const int host = kernel->namespaces.host;
	struct error refusal = {0};
	if (!command_exists("wg"))
		return error_set(error, ERR_NOT_FOUND, "wg is missing; install wireguard-tools");
	int code = command_link(kernel, host, tunnel->name, true, &refusal, "link add %s type wireguard\n",
	                        tunnel->name);
	struct error failure = {0};
	for (int attempt = 0; code != 0 && attempt < COMMAND_ATTEMPTS; attempt++)
		code = start_process(kernel, &failure);
	if (code != 0)
		return error_set(error, code, "%s, and %s",
		                 refusal.code == ERR_UNSUPPORTED ? "the kernel has no WireGuard" : refusal.text,
		                 failure.text);
	code = command_link(kernel, host, tunnel->name, false, error, "link set %s netns /proc/%d/fd/%d\n",
	                    tunnel->name, (int)getpid(), kernel->namespaces.router);
	tunnel->exists = code == 0;
	return code;
}

void tunnel_fit_mtu(uint32_t route_mtu, uint32_t *mtu)
{
	uint32_t inner = route_mtu > MAP_MTU_MIN + TUNNEL_OVERHEAD ? route_mtu - TUNNEL_OVERHEAD : MAP_MTU_MIN;
	if (route_mtu != 0 && inner < *mtu)
		*mtu = inner;
}

/* Connecting a datagram socket sends nothing, but looks up the route. Returns 0 if there is none. */
static uint32_t route_mtu(const struct address *address)
{
	bool ipv4 = address->any.sa_family == AF_INET;
	int mtu = 0;
	socklen_t size = sizeof mtu;
	int probe = socket(address->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (probe >= 0 && connect(probe, &address->any, address->size) == 0)
		getsockopt(probe, ipv4 ? IPPROTO_IP : IPPROTO_IPV6, ipv4 ? IP_MTU : IPV6_MTU, &mtu, &size);
	if (probe >= 0)
		close(probe);
	return (uint32_t)mtu;
}

/* Returns IP:PORT, or NULL. Lowers `mtu` to what the route to the peer can carry. */
static const char *find_endpoint(const struct map_peer *peer, struct arena *arena, uint32_t *mtu)
{
	struct address choices[ADDRESS_CHOICES];
	size_t count = 0;
	bool bare = strchr(peer->host, ':') != NULL && peer->host[0] != '[';
	char *name = mem_format(bare ? "[%s]:%u" : "%s:%u", peer->host, peer->port);
	int code = address_resolve(name, false, choices, &count, NULL);
	mem_free(name);
	if (code != 0)
		return NULL;
	tunnel_fit_mtu(route_mtu(&choices[0]), mtu);
	char *text = arena_alloc(arena, ADDRESS_TEXT_SIZE);
	address_format(&choices[0], text);
	return text;
}

static int describe(const struct network_map *map, struct buffer *out, uint32_t *mtu, struct error *error)
{
	struct buffer key = BUFFER_EMPTY;
	struct arena arena = {0};
	const char **endpoints = arena_alloc(&arena, (map->peer_count + 1) * sizeof *endpoints);
	int code = 0;
	for (size_t i = 0; i < map->peer_count; i++)
		endpoints[i] = find_endpoint(&map->peers[i], &arena, mtu);
	if (map->mtu != 0)
		*mtu = map->mtu;
	if (file_read(ROUTER_KEY, SIZE_MAX, &key) == 0 && tunnel_key_is_valid(buffer_slice(&key)))
		rules_for_tunnel(map, buffer_string(&key), endpoints, out);
	else
		code = error_set(error, ERR_IO, "cannot read the node's WireGuard key; restart the daemon");
	buffer_finish(&key);
	arena_finish(&arena);
	return code;
}

static int configure(struct kernel *kernel, const struct network_map *map, struct slice configuration, uint32_t mtu,
                     struct error *error)
{
	const struct tunnel *tunnel = &kernel->tunnel;
	const int router = kernel->namespaces.router;
	bool first = tunnel->configuration.size == 0;
	/* The kernel's device and wireguard-go report a port that is in use differently, and late. */
	struct address any;
	address_parse("0.0.0.0:1", &any);
	int failure = first ? address_try_bind(&any, map->tunnel_port, SOCK_DGRAM) : 0;
	if (failure != 0)
		return error_set(error, ERR_EXISTS, "cannot use UDP port %u (see the option network-port): %s",
		                 map->tunnel_port, strerror(failure));
	int code = command_run(router, PROGRAM_ARGV("wg", "syncconf", tunnel->name, "/dev/stdin"), configuration, NULL,
	                       error);
	if (code != 0 || (!first && mtu == tunnel->mtu))
		return code;
	return command_ip(router, error,
	                  "link set %s mtu %u up\nroute replace " IPV4_FORMAT "/%u dev %s src " IPV4_FORMAT "\n",
	                  tunnel->name, mtu, IPV4_ARGS(map->range.first), map->range.prefix, tunnel->name,
	                  IPV4_ARGS(map->router));
}

int tunnel_apply(struct kernel *kernel, const struct network_map *map, struct error *error)
{
	struct tunnel *tunnel = &kernel->tunnel;
	struct buffer configuration = BUFFER_EMPTY;
	if (tunnel_has_died(tunnel))
		tunnel_remove(kernel, NULL);
	if (!tunnel->exists && map->peer_count == 0)
		return 0;
	int code = describe(map, &configuration, &kernel->mtu, error);
	const uint32_t mtu = kernel->mtu;
	if (code == 0 && tunnel->exists && mtu == tunnel->mtu &&
	    slice_equal(buffer_slice(&configuration), buffer_slice(&tunnel->configuration))) {
		buffer_finish(&configuration);
		return 0;
	}
	if (code == 0 && !tunnel->exists)
		code = create(kernel, error);
	if (code == 0)
		code = configure(kernel, map, buffer_slice(&configuration), mtu, error);
	buffer_finish(&tunnel->configuration);
	tunnel->configuration = configuration;
	if (code != 0) { /* a peer that should have lost access must not keep it */
		tunnel_remove(kernel, NULL);
		return error_prefix(error, "tasks on other nodes are unreachable");
	}
	tunnel->mtu = mtu;
	return 1;
}
