/* Answers DNS queries about jobs; see dns.h. All DNS queries for one job share a linearizable SQL query. If that is
 * slow or fails, as it does without a quorum, a second query reads the local catalog. The last result is kept for when
 * both fail, as they do on an agent that reaches no server. */
#include "daemon/dns/dns.h"

#include "base/json.h"
#include "base/memory.h"
#include "base/random.h"
#include "daemon/dns/names.h"
#include "daemon/transport/own_address.h"
#include "daemon/transport/resolver.h"
#include "membership/message.h"
#include "net/dns_server.h"
#include "records/namespace.h"

#include <stdio.h>
#include <string.h>
#include <uthash.h>

#define FRESH_MS 50            /* a result is reused for this long */
#define SLOW_MS 300            /* after this the local catalog is read; after twice this, the last result is used */
#define GIVE_UP_MS 2000        /* after this, the query fails */
#define STALE_MS (10 * 60000L) /* an older result is not used */
#define SERVICES_MAX 1024
#define LOOKUPS_MAX 64
#define LOCAL_LOOKUPS_MAX 192 /* higher, because without a quorum the linearizable ones stay at their limit */
#define ROWS_MAX 10000        /* one for each port of each task */

/* The row without an address says that the job exists. */
static const char endpoints_sql[] =
	"SELECT address, node, port_name, port FROM endpoint WHERE lower(job) = ?1"
	" UNION ALL SELECT DISTINCT NULL, NULL, NULL, NULL FROM job WHERE finished_ms IS NULL AND lower(name) = ?1"
	" AND type <> 'step'";

struct endpoint {
	char *address; /* HOST:PORT, with port 1 if the task has none */
	char *node;
	char *port_name;
	uint16_t port;
};

struct waiter {
	struct dns_query *query;
	struct dns_name name;
	int type;
	msec since;
	struct waiter *next;
};

struct lookup {
	uint32_t stream; /* 0: it is not in progress */
	msec asked_at;
};

struct service_entry {
	char *job;
	msec result_at; /* 0: there is no result */
	bool exists;
	struct endpoint *endpoints;
	size_t count, capacity;
	bool partial;          /* there are more than ROWS_MAX endpoints */
	struct lookup current; /* the linearizable query */
	struct lookup local;
	bool wanted;       /* `current` is to be sent */
	bool local_wanted; /* `current` has no result yet, and `local` has not been sent for it */
	struct waiter *waiters;
	UT_hash_handle hh;
};

/* A server for the tasks of one namespace, in which it looks up the names without one. */
struct listener {
	struct dns *dns;
	char namespace[NAMESPACE_MAX + 1]; /* It is empty for `default`. */
	struct dns_server *server;
	struct listener *next;
};

struct dns {
	struct loop *loop;
	struct node *node;
	struct listener main;       /* Its server is NULL without --dns. */
	struct listener *for_tasks; /* A namespace has one once a task needs it. */
	struct resolver *resolver;  /* for nodes that advertise a host name */
	struct loop_timer *timer;
	struct service_entry *services;
	uint32_t last_stream;
	size_t lookups;
	struct random random;
};

static void forget_result(struct service_entry *service)
{
	for (size_t i = 0; i < service->count; i++) {
		mem_free(service->endpoints[i].address);
		mem_free(service->endpoints[i].node);
		mem_free(service->endpoints[i].port_name);
	}
	service->count = 0;
	service->exists = service->partial = false;
	service->result_at = 0;
}

static void remove_service(struct dns *dns, struct service_entry *service)
{
	HASH_DELETE(hh, dns->services, service);
	forget_result(service);
	mem_free(service->endpoints);
	mem_free(service->job);
	mem_free(service);
}

static void wake(void *context)
{
	struct dns *dns = context;
	loop_timer_set(dns->timer, loop_now(dns->loop));
}

/* ---- Replies ---- */

/* Whether the client can use this address of the endpoint, which may be replaced. A host name that resolves to loopback names
 * this machine, as in Debian's /etc/hosts. */
static bool adapt_to_client(const struct dns *dns, const struct endpoint *endpoint, const struct dns_query *query,
                            struct address *address)
{
	if (!address_is_loopback(address))
		return true;
	enum loopback_scope scope = node_loopback_scope(dns->node, endpoint->node);
	if (scope == LOOPBACK_ELSEWHERE)
		return false;
	if (scope == LOOPBACK_EVERYWHERE || own_address_is_local(dns_query_client(query)))
		return true;
	return !gossip_address_is_loopback(endpoint->address) && own_address_towards(dns_query_client(query), address);
}

/* Returns the number of host names that are still being resolved. `ret_failed` is set if one of them cannot be resolved. */
static size_t add_addresses(struct dns *dns, const struct service_entry *service, struct dns_query *query,
                            bool *ret_failed)
{
	struct address addresses[ADDRESS_CHOICES];
	struct error error;
	size_t pending = 0;
	size_t resolved = 0;
	for (size_t i = 0; i < service->count; i++) {
		size_t count = 0;
		int found = resolver_find(dns->resolver, service->endpoints[i].address, addresses, &count, &error);
		pending += found == 0;
		resolved += found > 0;
		for (size_t j = 0; found > 0 && j < count; j++) {
			if (adapt_to_client(dns, &service->endpoints[i], query, &addresses[j]))
				dns_query_add_address(query, &addresses[j]);
		}
	}
	*ret_failed = service->count > 0 && resolved == 0;
	return pending;
}

/* Returns false if the job has endpoints, but none with this port. */
static bool add_ports(const struct dns *dns, const struct service_entry *service, const struct waiter *waiter)
{
	char target[DNS_TARGET_SIZE + 1];
	struct address address;
	bool found = service->count == 0;
	for (size_t i = 0; i < service->count; i++) {
		const struct endpoint *endpoint = &service->endpoints[i];
		if (endpoint->port == 0 || !dns_label_matches(waiter->name.port, endpoint->port_name))
			continue;
		found = true;
		bool is_number = address_parse(endpoint->address, &address);
		if (is_number && !adapt_to_client(dns, endpoint, waiter->query, &address))
			continue;
		if (is_number)
			dns_name_of_address(&address, target);
		else
			snprintf(target, sizeof target, "%.*s", (int)strcspn(endpoint->address, ":"),
			         endpoint->address);
		dns_query_add_service(waiter->query, endpoint->port, target);
	}
	return found;
}

/* Clients mostly use the first record. */
static void shuffle(struct dns *dns, struct service_entry *service)
{
	for (size_t i = service->count; i > 1; i--) {
		size_t other = random_below(&dns->random, i);
		struct endpoint last = service->endpoints[i - 1];
		service->endpoints[i - 1] = service->endpoints[other];
		service->endpoints[other] = last;
	}
}

static bool is_asking(const struct service_entry *service)
{
	return service->current.stream != 0 || service->local.stream != 0;
}

/* Replies if it can or must. Returns false if the query has to wait longer. */
static bool try_reply(struct dns *dns, struct service_entry *service, const struct waiter *waiter)
{
	msec now = loop_now(dns->loop);
	bool overdue = now >= waiter->since + GIVE_UP_MS;
	bool failed = service->result_at == 0;
	bool is_recent = !failed && service->result_at >= service->current.asked_at;
	if (is_asking(service) && !overdue && !is_recent && (failed || now < service->current.asked_at + 2 * SLOW_MS))
		return false;
	bool exists = service->exists;
	bool wants_addresses = waiter->type == DNS_TYPE_A || waiter->type == DNS_TYPE_AAAA ||
	                       waiter->type == DNS_TYPE_ANY;
	shuffle(dns, service);
	if (exists && waiter->name.kind == DNS_NAME_PORT)
		exists = add_ports(dns, service, waiter);
	else if (exists && waiter->name.kind == DNS_NAME_JOB && wants_addresses &&
	         add_addresses(dns, service, waiter->query, &failed) > 0 && !overdue)
		return false;
	if (service->partial)
		dns_query_mark_truncated(waiter->query);
	enum dns_status status = exists ? DNS_STATUS_OK : DNS_STATUS_NO_SUCH_NAME;
	dns_query_reply(waiter->query, failed ? DNS_STATUS_SERVER_FAILURE : status);
	return true;
}

/* ---- SQL queries ---- */

static void ask(struct dns *dns, struct service_entry *service, struct lookup *lookup)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Query body = CLUSTERD__WIRE__QUERY__INIT;
	body.sql = mem_format("SELECT * FROM (%s) ORDER BY random()", endpoints_sql);
	body.row_limit = ROWS_MAX;
	body.parameters = &service->job;
	body.n_parameters = 1;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	request.query = &body;
	if (lookup == &service->local)
		request.consistency = CLUSTERD__WIRE__CONSISTENCY__CONSISTENCY_LOCAL;
	dns->last_stream = dns->last_stream % INT32_MAX + 1;
	dns->lookups++;
	*lookup = (struct lookup){dns->last_stream, loop_now(dns->loop)};
	node_request(dns->node, DNS_CONNECTION, lookup->stream, &request, SLICE(""));
	mem_free(body.sql);
}

static void end_lookup(struct dns *dns, struct lookup *lookup)
{
	dns->lookups -= lookup->stream != 0;
	lookup->stream = 0;
}

static void expire_lookup(struct dns *dns, struct lookup *lookup)
{
	uint32_t stream = lookup->stream;
	if (stream == 0 || loop_now(dns->loop) - lookup->asked_at <= GIVE_UP_MS)
		return;
	end_lookup(dns, lookup);
	node_request_cancelled(dns->node, DNS_CONNECTION, stream);
}

static char *next_text(struct json_iterator *cells)
{
	struct buffer text = BUFFER_EMPTY;
	struct slice key;
	struct slice cell;
	if (json_next(cells, &key, &cell) && json_kind(cell) == JSON_STRING)
		json_unquote(&text, cell);
	char *copy = mem_string(buffer_string(&text));
	buffer_finish(&text);
	return copy;
}

static void take_row(struct service_entry *service, struct slice row)
{
	struct json_iterator cells;
	struct slice key;
	struct slice cell;
	long long port = 0;
	service->exists = true;
	json_iterate(&cells, row);
	char *host = next_text(&cells);
	if (host[0] != '\0') {
		mem_grow(service->endpoints, service->capacity, service->count + 1);
		struct endpoint *endpoint = &service->endpoints[service->count++];
		endpoint->address = strchr(host, ':') != NULL ? mem_format("[%s]:1", host) : mem_format("%s:1", host);
		endpoint->node = next_text(&cells);
		endpoint->port_name = next_text(&cells);
		if (json_next(&cells, &key, &cell))
			json_integer(cell, 1, UINT16_MAX, &port);
		endpoint->port = (uint16_t)port;
	}
	mem_free(host);
}

void dns_answered(struct dns *dns, uint32_t stream, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	struct service_entry *service = dns != NULL ? dns->services : NULL;
	while (service != NULL && service->current.stream != stream && service->local.stream != stream)
		service = service->hh.next;
	if (service == NULL)
		return;
	bool is_local = service->local.stream == stream;
	end_lookup(dns, is_local ? &service->local : &service->current);
	wake(dns);
	if (response->error != NULL || json_check(payload, NULL) != 0 || json_kind(payload) != JSON_ARRAY)
		return;
	forget_result(service);
	/* A catalog that may be behind cannot say that a job does not exist. The client should ask another node. */
	if (is_local && json_count(payload) == 0)
		return;
	end_lookup(dns, &service->local);
	service->local_wanted = false;
	service->result_at = loop_now(dns->loop);
	service->partial = response->rows != NULL && response->rows->truncated;
	json_iterate(&rows, payload);
	while (json_next(&rows, &key, &row) && json_kind(row) == JSON_ARRAY)
		take_row(service, row);
}

/* ---- The loop ---- */

static void serve(struct dns *dns, struct service_entry *service)
{
	msec now = loop_now(dns->loop);
	if (service->result_at != 0 && now - service->result_at > STALE_MS)
		forget_result(service);
	expire_lookup(dns, &service->current);
	expire_lookup(dns, &service->local);
	if (service->wanted && !is_asking(service)) {
		service->local_wanted = true;
		if (dns->lookups < LOOKUPS_MAX)
			ask(dns, service, &service->current);
	}
	bool is_late = service->current.stream == 0 || now >= service->current.asked_at + SLOW_MS;
	if (service->local_wanted && is_late && service->local.stream == 0 && dns->lookups < LOCAL_LOOKUPS_MAX) {
		service->local_wanted = false;
		ask(dns, service, &service->local);
	}
	service->wanted = false;
	for (struct waiter **link = &service->waiters, *waiter; (waiter = *link) != NULL;) {
		if (try_reply(dns, service, waiter)) {
			*link = waiter->next;
			mem_free(waiter);
		} else {
			link = &waiter->next;
		}
	}
}

/* All work is done here, because the node's callbacks must not call the node. */
static void on_timer(void *context)
{
	struct dns *dns = context;
	struct service_entry *next;
	for (struct service_entry *service = dns->services; service != NULL; service = next) {
		next = service->hh.next;
		serve(dns, service);
		if (service->waiters != NULL || is_asking(service))
			loop_timer_set(dns->timer, loop_now(dns->loop) + FRESH_MS);
		else if (!service->exists || HASH_COUNT(dns->services) > SERVICES_MAX)
			remove_service(dns, service);
	}
}

static struct service_entry *find_service(struct dns *dns, const struct dns_name *name)
{
	struct service_entry *service;
	bool has_prefix = name->namespace.size != 0 && !slice_is(name->namespace, NAMESPACE_DEFAULT);
	char *job = has_prefix ? mem_format("%.*s~%.*s", SLICE_ARGS(name->namespace), SLICE_ARGS(name->job))
	                       : mem_format("%.*s", SLICE_ARGS(name->job));
	for (char *at = job + strlen(job) - name->job.size; (at = strchr(at, '-')) != NULL;)
		*at = '_';
	HASH_FIND_STR(dns->services, job, service);
	if (service != NULL) {
		mem_free(job);
		return service;
	}
	service = mem_zero(sizeof *service);
	service->job = job;
	HASH_ADD_KEYPTR(hh, dns->services, job, strlen(job), service);
	return service;
}

static void on_query(void *context, struct dns_query *query, const char *text, int type)
{
	const struct listener *listener = context;
	struct dns *dns = listener->dns;
	struct dns_name name = dns_name_parse(text);
	if (name.namespace.size == 0)
		name.namespace = slice_of(listener->namespace);
	if (name.kind == DNS_NAME_ADDRESS)
		dns_query_add_address(query, &name.address);
	if (name.kind < DNS_NAME_JOB) {
		dns_query_reply(query, name.kind == DNS_NAME_UNKNOWN ? DNS_STATUS_NO_SUCH_NAME : DNS_STATUS_OK);
		return;
	}
	struct service_entry *service = find_service(dns, &name);
	struct waiter *waiter = mem_zero(sizeof *waiter);
	*waiter = (struct waiter){query, name, type, loop_now(dns->loop), service->waiters};
	service->waiters = waiter;
	service->wanted = service->wanted || service->result_at == 0 || waiter->since - service->result_at > FRESH_MS;
	wake(dns);
}

int dns_create(struct loop *loop, struct node *node, struct resolver *resolver, const char *address, uint64_t seed,
               struct dns **ret_dns, struct error *error)
{
	struct dns *dns = mem_zero(sizeof *dns);
	struct listener *main = &dns->main;
	main->dns = dns;
	int code = address != NULL ? dns_server_create(loop, address, DNS_ZONE, on_query, main, &main->server, error)
	                           : 0;
	if (code != 0) {
		mem_free(dns);
		return code;
	}
	dns->loop = loop;
	dns->node = node;
	dns->random.state = seed;
	dns->timer = loop_timer_create(loop, on_timer, dns);
	dns->resolver = resolver;
	resolver_watch(dns->resolver, wake, dns);
	*ret_dns = dns;
	return 0;
}

void dns_destroy(struct dns *dns)
{
	if (dns == NULL)
		return;
	struct service_entry *next;
	for (struct service_entry *service = dns->services; service != NULL; service = next) {
		next = service->hh.next;
		for (struct waiter *waiter; (waiter = service->waiters) != NULL; mem_free(waiter)) {
			service->waiters = waiter->next;
			dns_query_reply(waiter->query, DNS_STATUS_SERVER_FAILURE);
		}
		remove_service(dns, service);
	}
	resolver_forget(dns->resolver, wake, dns);
	loop_timer_destroy(dns->timer);
	dns_server_destroy(dns->main.server);
	for (struct listener *listener; (listener = dns->for_tasks) != NULL; mem_free(listener)) {
		dns->for_tasks = listener->next;
		dns_server_destroy(listener->server);
	}
	mem_free(dns);
}

const char *dns_address(const struct dns *dns)
{
	return dns->main.server != NULL ? dns_server_address(dns->main.server) : NULL;
}

int dns_open_for_tasks(struct dns *dns, struct slice namespace, const char *address, struct error *error)
{
	struct listener *listener = mem_alloc(sizeof *listener);
	*listener = (struct listener){.dns = dns, .next = dns->for_tasks};
	snprintf(listener->namespace, sizeof listener->namespace, "%.*s", SLICE_ARGS(namespace));
	int code = dns_server_create(dns->loop, address, DNS_ZONE, on_query, listener, &listener->server, error);
	if (code == 0)
		dns->for_tasks = listener;
	else
		mem_free(listener);
	return code;
}

const char *dns_task_address(const struct dns *dns, struct slice namespace)
{
	const struct listener *listener = dns->for_tasks;
	while (listener != NULL && !slice_is(namespace, listener->namespace))
		listener = listener->next;
	return listener != NULL ? dns_server_address(listener->server) : NULL;
}

bool dns_close_for_tasks(struct dns *dns, struct slice namespace)
{
	struct listener **link = &dns->for_tasks, *listener;
	while ((listener = *link) != NULL && !slice_is(namespace, listener->namespace))
		link = &listener->next;
	if (listener == NULL)
		return true;
	for (const struct service_entry *service = dns->services; service != NULL; service = service->hh.next) {
		if (service->waiters != NULL)
			return false;
	}
	*link = listener->next;
	dns_server_destroy(listener->server);
	mem_free(listener);
	return true;
}
