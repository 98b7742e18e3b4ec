/* Decides which ports lead into and out of a sandbox's network. The forwarder follows which TCP ports are
 * listening on each side, and listens on the other side exactly while they are:
 *
 * - A port of the task opens only when its program listens. Health checks and proxies see a refused connection until
 *   then, as they would without a forwarder.
 * - The node's own port, and those of other tasks, appear on the sandbox's loopback interface. Addresses such as
 *   127.0.0.1:20001 therefore mean the same on both sides. Other ports stay free for the task's own use.
 *
 * It polls the sandbox only while a port of the task is closed. After that, the kernel tells it when sockets close. */
#include "sandbox/forwarder.h"

#include "base/memory.h"
#include "os/clock.h"
#include "sandbox/internal.h"

#include <errno.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#define DNS_PORT 53
#define LOOK_MS 200
#define EARLY_LOOK_MS 20 /* for the first seconds of the task */
#define EARLY_MS 5000
#define LATE_LOOK_MS 1000 /* for a port that has long been closed, such as one that is only for UDP */
#define LATE_MS 60000
#define DRAIN_MS 500

static struct {
	const struct isolation_request *request;
	struct address node;
	struct address dns;
	struct address outside; /* where the task's ports are on the host */
	uint16_t outer[ISOLATION_FORWARDED_MAX];
	uint16_t inner[ISOLATION_FORWARDED_MAX];
	size_t count;
	int diagnosis;        /* in the sandbox */
	struct hook closings; /* readable when a TCP socket in the sandbox has been closed */
	msec started;
	msec all_listened; /* the last time */
	msec next_look;
	LIST_HEAD(, door) doors;
} state;

static struct address with_port(struct address address, uint16_t port)
{
	address_set_port(&address, port);
	return address;
}

static struct address parsed(const char *text)
{
	struct address address = {0};
	if (text != NULL && strcmp(text, "") != 0)
		address_parse(text, &address);
	return address;
}

static struct address reachable(const struct address *listener)
{
	if (!address_is_any(listener))
		return *listener;
	return with_port(parsed(listener->any.sa_family == AF_INET ? "127.0.0.1:1" : "[::1]:1"),
	                 address_port(listener));
}

static bool is_inner(uint16_t port)
{
	for (size_t i = 0; i < state.count; i++) {
		if (state.inner[i] == port)
			return true;
	}
	return false;
}

/* Opens the door unless it is open. Returns false on failure, with errno set. */
static bool want(struct door wanted)
{
	struct door *door;
	LIST_FOREACH (door, &state.doors, link) {
		if (door->kind == wanted.kind && door->side == wanted.side &&
		    memcmp(&door->address.any, &wanted.address.any, wanted.address.size) == 0)
			break;
	}
	if (door == NULL) {
		door = mem_zero(sizeof *door);
		*door = wanted;
		if (!relay_open(door)) {
			mem_free(door);
			return false;
		}
		LIST_INSERT_HEAD(&state.doors, door, link);
	}
	door->target = wanted.target;
	door->wanted = true;
	return true;
}

static void close_unwanted(enum side side)
{
	struct door *next;
	for (struct door *door = LIST_FIRST(&state.doors); door != NULL; door = next) {
		next = LIST_NEXT(door, link);
		if (door->side != side)
			continue;
		if (door->kind == DOOR_STREAM && !door->wanted) {
			LIST_REMOVE(door, link);
			relay_close(door->socket);
			mem_free(door);
		} else {
			door->wanted = false;
		}
	}
}

/* ---- Into the sandbox ---- */

/* Returns false if the kernel cannot report them. */
static bool watch_closings(bool wanted)
{
	static const int groups[] = {SKNLGRP_INET_TCP_DESTROY, SKNLGRP_INET6_TCP_DESTROY};
	int option = wanted ? NETLINK_ADD_MEMBERSHIP : NETLINK_DROP_MEMBERSHIP;
	bool done = true;
	char byte;
	for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
		done = setsockopt(state.closings.socket, SOL_NETLINK, option, &groups[i], sizeof groups[i]) == 0 &&
		       done;
	while (recv(state.closings.socket, &byte, 1, 0) >= 0 || errno == ENOBUFS)
		continue;
	relay_hook(&state.closings, wanted ? EPOLLIN : 0);
	return done;
}

/* A busy task closes sockets all the time, so one report is enough until the next look. */
static void on_closing(struct hook *hook)
{
	(void)hook;
	watch_closings(false);
	state.all_listened = monotonic_ms();
	state.next_look = state.all_listened + LOOK_MS;
}

/* What listens only on the task's loopback addresses stays private. */
static void look_inside(void)
{
	msec now = monotonic_ms();
	bool watched = watch_closings(true);
	bool all = true;
	for (size_t i = 0; i < state.count; i++) {
		const struct door door = {.kind = DOOR_STREAM,
		                          .side = HOST,
		                          .address = with_port(state.outside, state.outer[i]),
		                          .target = with_port(parsed(FORWARDED_HOST ":1"), state.inner[i])};
		all = listeners_accept(state.diagnosis, &door.target) && want(door) && all;
	}
	close_unwanted(HOST);
	if (all)
		state.all_listened = now;
	else
		watch_closings(false);
	state.next_look = all && watched                       ? MSEC_NEVER
	                  : now - state.started < EARLY_MS     ? now + EARLY_LOOK_MS
	                  : now - state.all_listened < LATE_MS ? now + LOOK_MS
	                                                       : now + LATE_LOOK_MS;
}

/* ---- Out of the sandbox ---- */

static void open_name_server(const struct address *server)
{
	struct address address = reachable(server);
	if (address_is_loopback(&address) && !is_inner(address_port(&address)))
		want((struct door){.kind = DOOR_DATAGRAM, .side = SANDBOX, .address = address, .target = address});
}

static void open_name_servers(void)
{
	static struct timespec seen;
	struct stat status;
	char line[256];
	char host[48];
	if (stat("/etc/resolv.conf", &status) != 0 || memcmp(&status.st_ctim, &seen, sizeof seen) == 0)
		return;
	seen = status.st_ctim;
	FILE *file = fopen("/etc/resolv.conf", "re");
	while (file != NULL && fgets(line, sizeof line, file) != NULL) {
		if (sscanf(line, "nameserver %47s", host) != 1)
			continue;
		snprintf(line, sizeof line, strchr(host, ':') != NULL ? "[%s]:%d" : "%s:%d", host, DNS_PORT);
		const struct address server = parsed(line);
		if (server.size != 0)
			open_name_server(&server);
	}
	if (file != NULL)
		fclose(file);
}

static void on_host_listeners(const struct address *listeners, size_t count)
{
	for (const struct address *listener = listeners; listener < listeners + count; listener++) {
		uint16_t port = address_port(listener);
		bool of_cluster = (port >= state.request->port_low && port <= state.request->port_high) ||
		                  port == DNS_PORT || port == state.request->node_http_port ||
		                  (state.node.size != 0 && port == address_port(&state.node)) ||
		                  (state.dns.size != 0 && port == address_port(&state.dns));
		if (of_cluster && !is_inner(port) && (address_is_any(listener) || address_is_loopback(listener)))
			want((struct door){.kind = DOOR_STREAM, .side = SANDBOX, .address = *listener});
	}
	close_unwanted(SANDBOX);
	open_name_servers();
}

/* ---- The process ---- */

static void open_port(const struct isolated *isolated, struct isolation_port port)
{
	uint16_t outer = state.outer[state.count] = port.outer;
	uint16_t inner = state.inner[state.count++] = port.inner;
	struct door door = {.kind = DOOR_STREAM, .side = HOST, .address = with_port(state.outside, outer)};
	int failure = address_try_bind(&door.address, outer, SOCK_STREAM);
	door.kind = DOOR_DATAGRAM;
	door.target = with_port(parsed(FORWARDED_HOST ":1"), inner);
	if (failure != 0 || !want(door))
		isolated_fail(isolated, failure != 0 ? failure : errno, "cannot forward port %u", outer);
}

void forwarder_open(struct isolated *isolated)
{
	state.request = &isolated->request;
	state.node = parsed(state.request->node_address.data);
	state.dns = parsed(state.request->node_dns.data);
	/* The tasks of a node that only this machine can reach are not offered to other machines either. */
	state.outside = state.node.size != 0 && address_is_loopback(&state.node) ? state.node : parsed("[::]:1");
	if (address_try_bind(&state.outside, 0, SOCK_STREAM) != 0)
		state.outside = parsed("0.0.0.0:1");
	for (size_t i = 0; i < state.request->port_count; i++)
		open_port(isolated, state.request->ports[i]);
	if (state.dns.size != 0)
		open_name_server(&state.dns);
	open_name_servers();
	state.diagnosis = relay_socket(SANDBOX, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
	state.closings.socket = relay_socket(SANDBOX, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
	state.closings.ready = on_closing;
	/* Until it has an address of its own, the socket would be taken for the kernel, which sends the reports. */
	const struct sockaddr_nl any = {.nl_family = AF_NETLINK};
	if (state.diagnosis < 0 || bind(state.closings.socket, (const void *)&any, sizeof any) != 0)
		isolated_fail(isolated, errno, "cannot create a descriptor");
	if (!listeners_open(state.request->tasks_directory.data, on_host_listeners))
		isolated_fail(isolated, 0, "cannot list listening ports; the kernel needs the module tcp_diag");
}

void forwarder_run(void)
{
	msec due;
	state.started = state.all_listened = monotonic_ms();
	do {
		if (state.next_look <= monotonic_ms())
			look_inside();
		due = listeners_follow();
	} while (relay_step(due < state.next_look ? due : state.next_look));
	listeners_close();
	watch_closings(false);
	close_unwanted(HOST);
	close_unwanted(SANDBOX);
	relay_drain(DRAIN_MS);
}
