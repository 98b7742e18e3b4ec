/* The name server of a node's tasks. It answers the names of their networks from the map (overlay/names.h), and passes
 * other queries to the host's name servers, which may be on the host's loopback interface. */
#include "overlay/router/internal.h"

#include "base/memory.h"
#include "overlay/names.h"

#include <netinet/in.h>
#include <stdio.h>

#define HOST_RESOLV_CONF "/etc/resolv.conf"
#define CLUSTER_ZONE ".clusterd" /* daemon/dns/names.h */

struct resolver {
	struct dns_server *server;
	struct buffer host_file;
	struct upstream_servers servers;
	bool written; /* the tasks' file is that of `host_file` */
};

static void pass_on(struct router *router, struct dns_query *query, const char *name)
{
	const char *zone = strrchr(name, '.');
	struct upstream_servers node = {.count = 1};
	if (zone == NULL || strcmp(zone, CLUSTER_ZONE) != 0)
		upstream_ask(router->loop, &router->resolver->servers, query);
	else if (router->map.dns != NULL && address_parse(router->map.dns, &node.all[0]))
		upstream_ask(router->loop, &node, query);
	else
		dns_query_reply(query, DNS_STATUS_SERVER_FAILURE);
}

/* The client's address can be trusted, because the kernel has checked it against the interface. */
static void on_query(void *context, struct dns_query *query, const char *name, int type)
{
	(void)type;
	struct router *router = context;
	const struct sockaddr_in *client = (const void *)&dns_query_client(query)->storage;
	const struct name_answer answer = names_resolve(&router->map, ntohl(client->sin_addr.s_addr), name);
	if (answer.foreign) {
		pass_on(router, query, name);
		return;
	}
	for (size_t i = 0; i < answer.count; i++) {
		struct address address = {.size = sizeof *client};
		*(struct sockaddr_in *)&address.storage = (struct sockaddr_in){
			.sin_family = AF_INET, .sin_addr = {htonl(answer.addresses[i])}};
		dns_query_add_address(query, &address);
	}
	dns_query_reply(query, answer.count > 0 ? DNS_STATUS_OK : DNS_STATUS_NO_SUCH_NAME);
}

/* As in the C library, a file without a server stands for the local one. */
static void find_servers(const char *text, struct upstream_servers *servers)
{
	char host[64];
	char address[80];
	servers->count = 0;
	for (; text != NULL && servers->count < UPSTREAM_SERVERS_MAX; text = strchr(text, '\n')) {
		text += *text == '\n';
		if (strncmp(text, "nameserver", strlen("nameserver")) != 0 ||
		    sscanf(text, "nameserver %63s", host) != 1)
			continue;
		snprintf(address, sizeof address, strchr(host, ':') != NULL ? "[%s]:53" : "%s:53", host);
		servers->count += address_parse(address, &servers->all[servers->count]);
	}
	if (servers->count == 0)
		servers->count = address_parse("127.0.0.1:53", &servers->all[0]);
}

void resolver_review(struct router *router)
{
	struct resolver *resolver = router->resolver;
	struct buffer text = BUFFER_EMPTY;
	file_read(HOST_RESOLV_CONF, SIZE_MAX, &text);
	if (!resolver->written || !slice_equal(buffer_slice(&text), buffer_slice(&resolver->host_file))) {
		buffer_finish(&resolver->host_file);
		resolver->host_file = text;
		text = BUFFER_EMPTY;
		find_servers(buffer_string(&resolver->host_file), &resolver->servers);
		names_resolv_conf(buffer_slice(&resolver->host_file), &text);
		resolver->written = file_replace(AT_FDCWD, ROUTER_RESOLV_CONF, buffer_slice(&text), 0644,
		                                 FILE_ATOMIC) == 0;
	}
	buffer_finish(&text);
}

int resolver_open(struct router *router, struct error *error)
{
	router->resolver = mem_zero(sizeof *router->resolver);
	resolver_review(router);
	namespace_enter(router->namespaces.router);
	int code = dns_server_create(router->loop, "0.0.0.0:53", NULL, on_query, router, &router->resolver->server,
	                             error);
	namespace_enter(router->namespaces.host);
	return code;
}
