/* Ends idle TCP connections that the rules no longer let through (rules_reach). The rules answer each packet of such a
 * connection with a reset, but a client that waits for an answer sends none, and a reset needs its exact sequence number.
 * So the router sends each end a SYN in the name of the other. TCP answers that with an ACK (RFC 5961), and the rules
 * answer the ACK. Only the rules decide: a connection that they let through ignores all this. */
#include "overlay/router/kernel.h"

#include <errno.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

/* One direction of a connection. */
struct flow {
	uint32_t source, destination;
	uint16_t source_port, destination_port;
};

static struct slice take_field(char **rest, const char *name)
{
	char *field = strstr(*rest, name);
	if (field == NULL)
		return SLICE("");
	field += strlen(name);
	*rest = field + strcspn(field, " ");
	return (struct slice){field, (size_t)(*rest - field)};
}

/* Takes the next direction from a line of conntrack. */
static bool take_flow(char **rest, struct flow *ret_flow)
{
	bool parsed = ipv4_parse(take_field(rest, " src="), &ret_flow->source) &&
	              ipv4_parse(take_field(rest, " dst="), &ret_flow->destination);
	ret_flow->source_port = (uint16_t)strtoul(take_field(rest, " sport=").data, NULL, 10);
	ret_flow->destination_port = (uint16_t)strtoul(take_field(rest, " dport=").data, NULL, 10);
	return parsed;
}

/* Sends a segment against the flow, to its source. The kernel completes the IP header. */
static void provoke(int raw, const struct flow *flow, uint8_t flags)
{
	const struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr = {htonl(flow->source)}};
	struct {
		struct iphdr ip;
		struct tcphdr tcp;
	} packet;
	uint16_t words[(2 * sizeof(uint32_t) + sizeof packet.tcp) / 2];
	memset(&packet, 0, sizeof packet);
	packet.ip.version = IPVERSION;
	packet.ip.ihl = sizeof packet.ip / 4;
	packet.ip.ttl = IPDEFTTL;
	packet.ip.protocol = IPPROTO_TCP;
	packet.ip.saddr = htonl(flow->destination);
	packet.ip.daddr = htonl(flow->source);
	packet.tcp.th_sport = htons(flow->destination_port);
	packet.tcp.th_dport = htons(flow->source_port);
	packet.tcp.th_off = sizeof packet.tcp / 4;
	packet.tcp.th_flags = flags;
	/* The checksum covers the two addresses, with which the IP header ends. */
	uint32_t sum = IPPROTO_TCP + sizeof packet.tcp;
	memcpy(words, (const char *)&packet + sizeof packet - sizeof words, sizeof words);
	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		sum += ntohs(words[i]);
	sum = (sum & 0xffff) + (sum >> 16);
	packet.tcp.th_sum = htons((uint16_t)~(sum + (sum >> 16)));
	sendto(raw, &packet, sizeof packet, MSG_DONTWAIT, (const void *)&to, sizeof to);
}

static bool is_cut(const struct kernel *kernel, const struct table *reach, uint32_t task, enum task_reach needed)
{
	return table_get(&kernel->changed, task, 0) != 0 && table_get(reach, task, REACH_NONE) < needed;
}

/* The task's node may not have noticed the silence, and then its end of a connection that was reset here is still open. */
static bool is_back(const struct kernel *kernel, const struct table *reach, uint32_t task)
{
	return table_get(&kernel->changed, task, 0) != 0 && table_get(reach, task, REACH_NONE) != REACH_NONE;
}

/* The flags are those that the connection tracking of the host, or of another router, passes in each direction. */
static int provoke_all(const struct kernel *kernel, const struct table *reach, char *listing, struct error *error)
{
	struct flow client;
	struct flow server;
	namespace_enter(kernel->namespaces.router);
	int raw = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);
	int code = raw >= 0 ? 0 : error_set(error, ERR_DENIED, "cannot create a raw socket: %s", strerror(errno));
	namespace_enter(kernel->namespaces.host);
	if (code != 0)
		return code;
	setsockopt(raw, SOL_SOCKET, SO_MARK, &(int){RULES_RESET_MARK}, sizeof(int));
	for (char *line; (line = strsep(&listing, "\n")) != NULL;) {
		bool open = strstr(line, " ESTABLISHED ") != NULL;
		if ((!open && strstr(line, " CLOSE ") == NULL) || !take_flow(&line, &client) ||
		    !take_flow(&line, &server) || !ipv4_range_has(kernel->applied.map.range, client.source))
			continue;
		bool server_cut = is_cut(kernel, reach, server.source,
		                         client.destination == server.source ? REACH_OWN_ADDRESS : REACH_ALL);
		if (open ? server_cut : is_back(kernel, reach, client.source))
			provoke(raw, &client, TH_SYN | TH_ACK);
		if (open ? server_cut || is_cut(kernel, reach, client.source, REACH_OWN_ADDRESS)
		         : is_back(kernel, reach, server.source))
			provoke(raw, &server, TH_SYN);
	}
	close(raw);
	return 0;
}

/* A packet can be lost, so the next verification repeats this. A conntrack that hangs is not tried twice in a round. */
void resets_apply(struct kernel *kernel, const struct network_view *view, bool verify, struct error *problem)
{
	struct table before = {0};
	struct table now = {0};
	struct buffer listing = BUFFER_EMPTY;
	struct error failure = {0};
	bool more = false;
	rules_reach(&kernel->applied, &before);
	rules_reach(view, &now);
	for (size_t i = 0; i < before.capacity; i++) {
		if (before.entries[i].used && table_get(&now, before.entries[i].key, 0) != before.entries[i].value) {
			table_put(&kernel->changed, before.entries[i].key, 1);
			more = true;
		}
	}
	if ((more || verify) && kernel->changed.count > 0 && kernel->stale_flows.code == 0) {
		int code = command_run(kernel->namespaces.router, PROGRAM_ARGV("conntrack", "-L", "-p", "tcp"),
		                       SLICE(""), &listing, &failure);
		buffer_string(&listing);
		if (code == 0)
			code = provoke_all(kernel, &now, listing.data, &failure);
		if (code == 0 && !more)
			table_finish(&kernel->changed);
		if (code != 0 && problem->code == 0)
			error_set(problem, code, "connections to former tasks may hang: %s", failure.text);
	}
	buffer_finish(&listing);
	table_finish(&before);
	table_finish(&now);
}
