/* Decides which ports lead into and out of a sandbox's network. The forwarder keeps asking the kernel which TCP ports
 * are listening on each side, and listens on the other side exactly while they are:
 *
 * - A port of the task opens only when its program listens. Health checks and proxies see a refused connection until
 *   then, as they would without a forwarder.
 * - The node's own port, and those of other tasks, appear on the sandbox's loopback interface. Addresses such as
 *   127.0.0.1:20001 therefore mean the same on both sides. Other ports stay free for the task's own use. */
#include "process/isolation/forwarder.h"

#include "base/memory.h"
#include "process/isolation/internal.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DNS_PORT 53
#define SCAN_MS 200
#define EARLY_SCAN_MS 20 /* for the first seconds, until all ports of the task listen */
#define EARLY_SCANS 250
#define DRAIN_MS 500

static struct {
	const struct isolation_request *request;
	struct address node;
	struct address dns;
	struct address outside; /* where the task's ports are on the host */
	uint16_t outer[ISOLATION_FORWARDED_MAX];
	uint16_t inner[ISOLATION_FORWARDED_MAX];
	size_t count;
	uint32_t listening; /* bit N: inner[N] */
	int diagnosis[2];   /* by side */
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

static void close_unwanted(void)
{
	struct door *next;
	for (struct door *door = LIST_FIRST(&state.doors); door != NULL; door = next) {
		next = LIST_NEXT(door, link);
		if (door->kind == DOOR_STREAM && !door->wanted) {
			LIST_REMOVE(door, link);
			close(door->socket);
			mem_free(door);
		} else {
			door->wanted = false;
		}
	}
}

/* What listens only on the task's loopback interface stays private. */
static void found_inside(const struct address *listener, bool takes_ipv4)
{
	for (size_t i = 0; i < state.count && takes_ipv4 && address_is_any(listener); i++) {
		if (state.inner[i] == address_port(listener) &&
		    want((struct door){.kind = DOOR_STREAM,
		                       .side = HOST,
		                       .address = with_port(state.outside, state.outer[i]),
		                       .target = with_port(parsed(FORWARDED_HOST ":1"), state.inner[i])}))
			state.listening |= 1U << i;
	}
}

static void found_outside(const struct address *listener, bool takes_ipv4)
{
	(void)takes_ipv4;
	uint16_t port = address_port(listener);
	bool of_cluster = (port >= state.request->port_low && port <= state.request->port_high) || port == DNS_PORT ||
	                  (state.node.size != 0 && port == address_port(&state.node)) ||
	                  (state.dns.size != 0 && port == address_port(&state.dns));
	if (of_cluster && !is_inner(port) && (address_is_any(listener) || address_is_loopback(listener)))
		want((struct door){.kind = DOOR_STREAM, .side = SANDBOX, .address = *listener});
}

static struct address address_of(const struct inet_diag_msg *found)
{
	struct address address = parsed(found->idiag_family == AF_INET ? "0.0.0.0:1" : "[::]:1");
	if (found->idiag_family == AF_INET)
		memcpy(&((struct sockaddr_in *)&address.storage)->sin_addr, found->id.idiag_src,
		       sizeof(struct in_addr));
	else
		memcpy(&((struct sockaddr_in6 *)&address.storage)->sin6_addr, found->id.idiag_src,
		       sizeof(struct in6_addr));
	return with_port(address, ntohs(found->id.idiag_sport));
}

static bool is_ipv6_only(const struct nlmsghdr *header)
{
	const struct nlattr *attribute;
	for (size_t at = NLMSG_SPACE(sizeof(struct inet_diag_msg)); at + sizeof *attribute < header->nlmsg_len;
	     at += NLMSG_ALIGN(attribute->nla_len)) {
		attribute = (const void *)((const char *)header + at);
		if (attribute->nla_type == INET_DIAG_SKV6ONLY)
			return *(const char *)(attribute + 1) != 0;
	}
	return false;
}

/* Returns false if the kernel does not answer. */
static bool list_listeners(enum side side, uint8_t family, void (*found)(const struct address *, bool))
{
	static _Alignas(struct nlmsghdr) char answer[32768];
	const struct {
		struct nlmsghdr header;
		struct inet_diag_req_v2 body;
	} question = {
		{.nlmsg_len = sizeof question,
	         .nlmsg_type = SOCK_DIAG_BY_FAMILY,
	         .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
		{.sdiag_family = family, .sdiag_protocol = IPPROTO_TCP, .idiag_states = 1U << TCP_LISTEN},
	};
	ssize_t size = send(state.diagnosis[side], &question, sizeof question, 0);
	while (size > 0 && (size = recv(state.diagnosis[side], answer, sizeof answer, 0)) > 0) {
		const struct nlmsghdr *header;
		for (size_t at = 0; at < (size_t)size; at += NLMSG_ALIGN(header->nlmsg_len)) {
			header = (const void *)(answer + at);
			if (header->nlmsg_type != SOCK_DIAG_BY_FAMILY)
				return header->nlmsg_type == NLMSG_DONE;
			const struct address listener = address_of((const void *)(header + 1));
			found(&listener, !is_ipv6_only(header));
		}
	}
	return false;
}

static bool scan(void)
{
	state.listening = 0;
	bool answered = list_listeners(SANDBOX, AF_INET, found_inside) && list_listeners(HOST, AF_INET, found_outside);
	list_listeners(SANDBOX, AF_INET6, found_inside);
	list_listeners(HOST, AF_INET6, found_outside);
	close_unwanted();
	return answered;
}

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
	state.diagnosis[HOST] = relay_socket(HOST, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
	state.diagnosis[SANDBOX] = relay_socket(SANDBOX, AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG);
	if (!scan())
		isolated_fail(isolated, 0, "cannot list listening ports; the kernel needs the module tcp_diag");
}

void forwarder_run(void)
{
	uint32_t all = (1U << state.count) - 1;
	for (uint64_t scans = 0; relay_run(scans < EARLY_SCANS && state.listening != all ? EARLY_SCAN_MS : SCAN_MS);
	     scans++) {
		scan();
		open_name_servers();
	}
	close_unwanted();
	relay_drain(DRAIN_MS);
}
