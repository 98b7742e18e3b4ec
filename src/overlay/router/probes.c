/* Finds out whether each peer can be reached through the tunnel. A router sends a small and a full-size datagram to the
 * routers of its peers, which send them back. A path that loses only the large ones lets connections open and then
 * hang, so it gets a message of its own. */
#include "overlay/router/internal.h"

#include "base/memory.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>

#define EARLY_MS 250 /* between probes, while a new peer has not answered */
#define PROBE_MS 2000
#define SILENT_MS 7000
#define SILENT_PROBES 3 /* these must be unanswered too, or else a pause of this machine would reset connections */
#define HEADERS_SIZE 28 /* of IP and UDP */
#define ASK 'q'
#define ANSWER 'a'

struct peer {
	uint32_t router;
	msec added_at;
	msec small_at; /* when each kind of probe last came back; 0: never */
	msec large_at;
	uint32_t unanswered;
	uint32_t rounds_since_large; /* only those with an answer, because an outage says nothing about sizes */
	bool silent;
	bool loses_large;
};

struct probes {
	int socket;
	struct loop_timer *timer;
	uint32_t mtu;
	struct peer *peers;
	size_t count;
	struct table positions; /* in `peers`, by router */
};

static struct peer *find_peer(const struct probes *probes, uint32_t router)
{
	uint32_t position = table_get(&probes->positions, router, UINT32_MAX);
	return position != UINT32_MAX ? &probes->peers[position] : NULL;
}

static void judge(struct router *router, struct peer *peer)
{
	msec limit = loop_now(router->loop) - SILENT_MS;
	bool silent = peer->added_at < limit && peer->small_at < limit && peer->unanswered >= SILENT_PROBES;
	if (silent)
		peer->rounds_since_large = 0;
	bool loses_large = peer->added_at < limit && peer->large_at < limit && peer->rounds_since_large > SILENT_PROBES;
	if (silent != peer->silent)
		router_changed(router);
	else if (loses_large != peer->loses_large)
		router_status_changed(router);
	peer->silent = silent;
	peer->loses_large = loses_large;
}

static void on_datagram(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	struct router *router = context;
	struct sockaddr_in from = {0};
	socklen_t from_size = sizeof from;
	char bytes[MAP_MTU_MAX];
	ssize_t size = recvfrom(router->probes->socket, bytes, sizeof bytes, 0, (void *)&from, &from_size);
	struct peer *peer = size > 0 ? find_peer(router->probes, ntohl(from.sin_addr.s_addr)) : NULL;
	if (peer != NULL && bytes[0] == ASK) {
		bytes[0] = ANSWER;
		sendto(router->probes->socket, bytes, (size_t)size, 0, (void *)&from, from_size);
		if (peer->silent &&
		    size > 1) /* It is back, and its tasks should not be refused until the next probe. */
			sendto(router->probes->socket, (char[]){ASK}, 1, 0, (void *)&from, from_size);
	} else if (peer != NULL) {
		if (peer->small_at == 0)
			router_status_changed(router);
		peer->small_at = loop_now(router->loop);
		peer->unanswered = 0;
		if (size > 1) {
			peer->large_at = peer->small_at;
			peer->rounds_since_large = 0;
		}
		judge(router, peer);
	}
}

static void on_timer(void *context)
{
	static const char bytes[MAP_MTU_MAX] = {ASK};
	struct router *router = context;
	struct probes *probes = router->probes;
	bool early = false;
	for (struct peer *peer = probes->peers; peer < probes->peers + probes->count; peer++) {
		const struct sockaddr_in to = {
			.sin_family = AF_INET, .sin_port = htons(RULES_PROBE_PORT), .sin_addr = {htonl(peer->router)}};
		sendto(probes->socket, bytes, 1, 0, (const void *)&to, sizeof to);
		sendto(probes->socket, bytes, probes->mtu - HEADERS_SIZE, 0, (const void *)&to, sizeof to);
		peer->rounds_since_large += peer->small_at != 0 && peer->unanswered == 0;
		judge(router, peer);
		peer->unanswered++;
		early = early || (peer->small_at == 0 && !peer->silent);
	}
	if (probes->count > 0)
		loop_timer_set(probes->timer, loop_now(router->loop) + (early ? EARLY_MS : PROBE_MS));
}

int probes_open(struct router *router, struct error *error)
{
	const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(RULES_PROBE_PORT)};
	struct probes *probes = router->probes = mem_zero(sizeof *probes);
	namespace_enter(router->namespaces.router);
	probes->socket = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	namespace_enter(router->namespaces.host);
	if (bind(probes->socket, (const void *)&address, sizeof address) != 0)
		return error_set(error, ERR_IO, "cannot create the socket for probes: %s", strerror(errno));
	probes->timer = loop_timer_create(router->loop, on_timer, router);
	loop_watch_set(loop_watch_create(router->loop, probes->socket, on_datagram, router), true, false);
	return 0;
}

void probes_follow(struct router *router, uint32_t mtu, bool now)
{
	struct probes *probes = router->probes;
	const struct network_map *map = &router->map;
	struct peer *peers = mem_array(map->peer_count + 1, sizeof *peers);
	for (size_t i = 0; i < map->peer_count; i++) {
		const struct peer *known = find_peer(probes, map->peers[i].router);
		peers[i] = known != NULL
		                   ? *known
		                   : (struct peer){.router = map->peers[i].router, .added_at = loop_now(router->loop)};
		now = now || known == NULL;
	}
	table_finish(&probes->positions);
	for (size_t i = 0; i < map->peer_count; i++)
		table_put(&probes->positions, peers[i].router, (uint32_t)i);
	mem_free(probes->peers);
	probes->peers = peers;
	probes->count = map->peer_count;
	probes->mtu = mtu;
	if (now)
		loop_timer_set(probes->timer, loop_now(router->loop));
}

void probes_find_silent(const struct router *router, struct table *routers)
{
	for (size_t i = 0; i < router->probes->count; i++) {
		if (router->probes->peers[i].silent)
			table_put(routers, router->probes->peers[i].router, 1);
	}
}

void probes_list_answering(const struct router *router, struct buffer *out)
{
	const struct network_map *map = &router->map;
	size_t count = 0;
	for (const struct map_peer *known = map->peers; known < map->peers + map->peer_count; known++) {
		const struct peer *peer = find_peer(router->probes, known->router);
		if (known->away != 0 && peer != NULL && peer->small_at != 0 && !peer->silent &&
		    count++ < ROUTER_ANSWERING_MAX)
			buffer_format(out, "%s%" PRIu64 " ", count == 1 ? " " : "", known->away);
	}
}

size_t probes_summarize(const struct router *router, struct error *problem)
{
	const struct network_map *map = &router->map;
	size_t count = 0;
	for (const struct map_peer *known = map->peers; known < map->peers + map->peer_count; known++) {
		const struct peer *peer = find_peer(router->probes, known->router);
		count += peer != NULL && peer->small_at != 0 && !peer->silent;
		if (peer == NULL || problem->code != 0)
			continue;
		if (peer->silent)
			error_set(problem, ERR_IO,
			          "node %s does not answer through the tunnel; is UDP port %u of %s open?", known->name,
			          known->port, known->host);
		else if (peer->loses_large)
			error_set(
				problem, ERR_IO,
				"packets of %u bytes do not reach node %s at %s; set a lower network-mtu on both nodes",
				router->probes->mtu + TUNNEL_OVERHEAD, known->name, known->host);
	}
	return count;
}
