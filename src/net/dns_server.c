/* The DNS protocol side of service discovery; see dns_server.h. evdns parses and formats the messages. This file decides which questions
 * are valid, encodes the record types that evdns does not know, and keeps a reply within one datagram. */
#include "net/dns_server.h"

#include "base/buffer.h"
#include "base/memory.h"
#include "net/turn.h"

#include <event2/dns.h>
#include <event2/dns_struct.h>

#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#define MESSAGE_SIZE_MAX 512
#define HEADER_SIZE 12
#define RECORD_OVERHEAD 12 /* a pointer to the question's name, then type, class, TTL and length */
#define LABEL_SIZE_MAX 63
#define QUERIES_MAX 4096 /* that wait for their reply; more are dropped */

struct dns_server {
	struct evdns_server_port *port;
	const char *zone;
	char address[ADDRESS_TEXT_SIZE];
	size_t queries;
	dns_query_received *received;
	void *context;
};

struct dns_query {
	struct dns_server *server;
	struct evdns_server_request *request;
	char *name;
	int type;
	size_t size;           /* of the reply so far */
	struct buffer records; /* the data of each answer, after a byte with its size */
};

static void send_reply(struct evdns_server_request *request, int status)
{
	if (evdns_server_request_respond(request, status) < 0)
		evdns_server_request_drop(request);
}

/* Returns false if `name` is not a valid domain name. */
static bool append_name(struct buffer *out, const char *name)
{
	while (*name != '\0') {
		size_t size = strcspn(name, ".");
		if (size == 0 || size > LABEL_SIZE_MAX)
			return false;
		buffer_append_char(out, (char)size);
		buffer_append(out, name, size);
		name += size + (name[size] == '.');
	}
	buffer_append_char(out, '\0');
	return true;
}

static void add_record(struct dns_query *query, int type, struct slice data)
{
	if ((query->type != type && query->type != DNS_TYPE_ANY) || data.size > UINT8_MAX ||
	    query->size + RECORD_OVERHEAD + data.size > MESSAGE_SIZE_MAX)
		return;
	for (size_t at = 0; at < query->records.size;) {
		struct slice other = {query->records.data + at + 1, (uint8_t)query->records.data[at]};
		if (slice_equal(other, data))
			return;
		at += 1 + other.size;
	}
	buffer_append_char(&query->records, (char)data.size);
	buffer_append_slice(&query->records, data);
	query->size += RECORD_OVERHEAD + data.size;
	evdns_server_request_add_reply(query->request, EVDNS_ANSWER_SECTION, query->request->questions[0]->name, type,
	                               EVDNS_CLASS_INET, 0, (int)data.size, 0, data.data);
}

void dns_query_add_address(struct dns_query *query, const struct address *address)
{
	const struct sockaddr_in *ipv4 = (const struct sockaddr_in *)&address->storage;
	const struct sockaddr_in6 *ipv6 = (const struct sockaddr_in6 *)&address->storage;
	if (address->any.sa_family == AF_INET)
		add_record(query, DNS_TYPE_A, (struct slice){(const char *)&ipv4->sin_addr, sizeof ipv4->sin_addr});
	else
		add_record(query, DNS_TYPE_AAAA,
		           (struct slice){(const char *)&ipv6->sin6_addr, sizeof ipv6->sin6_addr});
}

void dns_query_add_service(struct dns_query *query, uint16_t port, const char *target)
{
	const uint16_t priority_weight_port[] = {htons(1), htons(1), htons(port)};
	struct buffer data = BUFFER_EMPTY;
	buffer_append(&data, priority_weight_port, sizeof priority_weight_port);
	if (append_name(&data, target))
		add_record(query, DNS_TYPE_SRV, buffer_slice(&data));
	buffer_finish(&data);
}

/* The last number tells caching resolvers not to keep a negative answer. */
static void add_authority(struct dns_query *query, int section)
{
	const uint32_t serial_refresh_retry_expire_minimum[] = {htonl(1), htonl(3600), htonl(600), htonl(86400), 0};
	struct buffer data = BUFFER_EMPTY;
	append_name(&data, query->server->zone);
	append_name(&data, query->server->zone);
	buffer_append(&data, serial_refresh_retry_expire_minimum, sizeof serial_refresh_retry_expire_minimum);
	evdns_server_request_add_reply(query->request, section, query->server->zone, DNS_TYPE_SOA, EVDNS_CLASS_INET, 0,
	                               (int)data.size, 0, data.data);
	buffer_finish(&data);
}

void dns_query_reply(struct dns_query *query, enum dns_status status)
{
	if (status != DNS_STATUS_SERVER_FAILURE) {
		bool wants_soa = query->name[0] == '\0' && query->type == DNS_TYPE_SOA;
		evdns_server_request_set_flags(query->request, EVDNS_FLAGS_AA);
		if (query->records.size == 0)
			add_authority(query, wants_soa ? EVDNS_ANSWER_SECTION : EVDNS_AUTHORITY_SECTION);
	}
	send_reply(query->request, (int)status);
	query->server->queries--;
	buffer_finish(&query->records);
	mem_free(query->name);
	mem_free(query);
}

/* The part of `name` before the zone, in lower case. NULL: the name is outside the zone. */
static char *relative_name(const char *name, const char *zone)
{
	const char *dot = strrchr(name, '.');
	if (strcasecmp(dot != NULL ? dot + 1 : name, zone) != 0)
		return NULL;
	char *relative = mem_format("%.*s", dot != NULL ? (int)(dot - name) : 0, name);
	for (char *at = relative; *at != '\0'; at++)
		*at = (char)tolower((unsigned char)*at);
	return relative;
}

static void on_request(struct evdns_server_request *request, void *context)
{
	struct dns_server *server = context;
	if (server->queries >= QUERIES_MAX) {
		evdns_server_request_drop(request);
		return;
	}
	if (request->nquestions != 1) {
		send_reply(request, DNS_ERR_FORMAT);
		return;
	}
	const struct evdns_server_question *question = request->questions[0];
	char *name = question->dns_question_class == EVDNS_CLASS_INET ? relative_name(question->name, server->zone)
	                                                              : NULL;
	if (name == NULL) {
		send_reply(request, DNS_ERR_REFUSED);
		return;
	}
	struct dns_query *query = mem_zero(sizeof *query);
	*query = (struct dns_query){.server = server, .request = request, .name = name, .type = question->type};
	query->size = HEADER_SIZE + strlen(question->name) + 2 + 4; /* the name's first and last byte, type and class */
	server->queries++;
	if (name[0] == '\0')
		dns_query_reply(query, DNS_STATUS_OK);
	else
		server->received(server->context, query, name, query->type);
}

/* Returns the socket, or a negative error code. */
static int open_socket(const char *text, struct address *ret_bound, struct error *error)
{
	struct address choices[ADDRESS_CHOICES];
	size_t count;
	int code = address_resolve(text, true, choices, &count, error);
	if (code != 0)
		return code;
	int descriptor = socket(choices[0].any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	ret_bound->size = sizeof ret_bound->storage;
	if (descriptor >= 0 && bind(descriptor, &choices[0].any, choices[0].size) == 0 &&
	    getsockname(descriptor, &ret_bound->any, &ret_bound->size) == 0)
		return descriptor;
	code = error_set(error, errno == EADDRINUSE ? ERR_EXISTS : ERR_IO, "cannot listen for DNS queries on %s: %s",
	                 text, strerror(errno));
	if (descriptor >= 0)
		close(descriptor);
	return code;
}

int dns_server_create(struct loop *loop, const char *address, const char *zone, dns_query_received *received,
                      void *context, struct dns_server **ret_server, struct error *error)
{
	struct address bound = {0};
	int descriptor = open_socket(address, &bound, error);
	if (descriptor < 0)
		return descriptor;
	struct dns_server *server = mem_zero(sizeof *server);
	*server = (struct dns_server){.zone = zone, .received = received, .context = context};
	address_format(&bound, server->address);
	server->port = evdns_add_server_port_with_base(loop_base(loop), descriptor, 0, on_request, server);
	if (server->port == NULL) {
		close(descriptor);
		mem_free(server);
		return error_set(error, ERR_IO, "cannot start the DNS server on %s", address);
	}
	*ret_server = server;
	return 0;
}

void dns_server_destroy(struct dns_server *server)
{
	if (server == NULL)
		return;
	evdns_close_server_port(server->port); /* this closes the socket */
	mem_free(server);
}

const char *dns_server_address(const struct dns_server *server)
{
	return server->address;
}
