/* The task on each node of the ingress. It runs the front Caddy, and answers its two questions from memory: where a request
 * goes, and which certificate a name has. It forwards no traffic, and needs neither the daemon nor a leader to go on. */
#include "ingress/ingress.h"

#include "base/hex.h"
#include "base/memory.h"
#include "net/turn.h"
#include "os/clock.h"
#include "workflow/jobs/route.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/buffer.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <event2/listener.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/un.h>
#include <unistd.h>

#define CHALLENGE_PATH "/.well-known/acme-challenge/"
#define BASE64URL "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
#define ALLOCATIONS "../../.." /* from ID/work/private */
#define TASK_WAIT_MS 10000
#define RETRY_MS 1000
#define HOST_SIZE 256

/* A request for a job that has no healthy task. */
struct held {
	struct evhttp_request *request;
	msec deadline;
};

struct local_certificate {
	char *names;
	struct buffer text;
	msec signed_at;
	UT_hash_handle hh;
};

struct server {
	struct ingress_task *task;
	struct held *held;
	size_t held_count, held_capacity;
	struct local_certificate *local;
	struct ingress_health health;
	unsigned http_port, https_port;
	char token[33]; /* in the URL of certificates, which every user of the node can connect to */
};

static void respond(struct evhttp_request *request, int status, struct slice body)
{
	evbuffer_add(evhttp_request_get_output_buffer(request), body.data, body.size);
	evhttp_send_reply(request, status, NULL, NULL);
}

/* In normal form, and without a port. What is too long for a host becomes one that no route has. */
static void take_host(const char *text, char ret_host[HOST_SIZE])
{
	struct buffer host = BUFFER_EMPTY;
	route_normal_host((struct slice){text, text != NULL ? strcspn(text, ":") : 0}, &host);
	snprintf(ret_host, HOST_SIZE, "%s", host.size < HOST_SIZE ? buffer_string(&host) : "?");
	buffer_finish(&host);
}

/* --- requests --- */

/* Decodes the path once, and brings it into normal form. `start` gets the part before its first "..". */
static void clean_path(const char *uri, struct buffer *out, struct buffer *start)
{
	size_t size = 0;
	char *raw = mem_format("%.*s/", (int)strcspn(uri, "?"), uri); /* the slash ends a final ".." */
	char *decoded = evhttp_uridecode(raw, 0, &size);
	const char *dots = decoded != NULL ? memmem(decoded, size, "/../", 4) : NULL;
	struct slice path = {decoded, decoded != NULL ? size - 1 : 0};
	route_normal_path(path, false, out);
	route_normal_path(dots != NULL ? (struct slice){decoded, (size_t)(dots - decoded) + 1} : path, false, start);
	free(decoded);
	mem_free(raw);
}

/* A path that is stripped must end with a whole segment, because the rest has to be a path. */
static bool takes_path(const struct ingress_route *route, const char *path)
{
	size_t length = strlen(route->path);
	return strncmp(path, route->path, length) == 0 &&
	       (route->path[length - 1] == '/' || path[length] == '/' || path[length] == '\0' ||
	        route->options.size == 0 || !json_get_bool(route->options, "strip_path"));
}

/* The routes of the host come first, then those of its wildcard, then those without a host. Idle routes follow in the
 * same order. `ret_known`: the host has routes of its own. */
static const struct ingress_route *find_route(const struct ingress_table *table, const char *host, const char *path,
                                              bool *ret_known)
{
	enum { HOST, WILDCARD, NO_HOST, LISTS };
	const struct ingress_route *lists[] = {host_is_valid(host) ? table_routes(table, host, false) : NULL,
	                                       host_is_valid(host) ? table_routes(table, host, true) : NULL,
	                                       table_routes(table, "", false)};
	*ret_known = false;
	for (size_t i = 0; i < 2 * LISTS; i++) {
		for (const struct ingress_route *route = lists[i % LISTS]; route != NULL; route = route->next) {
			if (route->idle != (i >= LISTS))
				continue;
			*ret_known = *ret_known || i % LISTS != NO_HOST;
			if (takes_path(route, path))
				return route;
		}
	}
	return NULL;
}

/* The answer to HTTP-01 follows from the token, so no node needs to know which orders are open. */
static bool answer_challenge(const struct ingress_table *table, const char *path, struct buffer *out)
{
	if (strncmp(path, CHALLENGE_PATH, strlen(CHALLENGE_PATH)) != 0)
		return false;
	const char *token = path + strlen(CHALLENGE_PATH);
	buffer_format(out, "%s.", token);
	return token[strspn(token, BASE64URL)] == '\0' && keys_append_thumbprint(table_account(table), out);
}

static void redirect(struct evhttp_request *request, const char *scheme, const char *target)
{
	size_t size = strlen(target);
	char *location = mem_format("%s%.*s%s", scheme, (int)(size - (target[size - 1] == '/')), target,
	                            evhttp_request_get_uri(request));
	evhttp_add_header(evhttp_request_get_output_headers(request), "Location", location);
	respond(request, 308, SLICE(""));
	mem_free(location);
}

/* A client that names the port of --http-port has come to it directly. For others, ports 80 and 443 may be forwarded. */
static void redirect_to_https(const struct server *server, struct evhttp_request *request, const char *host)
{
	const char *port = strrchr(evhttp_find_header(evhttp_request_get_input_headers(request), "Host"), ':');
	bool direct = port != NULL && strtoul(port + 1, NULL, 10) == server->http_port && server->https_port != 443;
	char *target = direct ? mem_format("%s:%u", host, server->https_port) : mem_string(host);
	redirect(request, "https://", target);
	mem_free(target);
}

static void name_tasks(struct evhttp_request *request, const struct ingress_route *route)
{
	const struct ingress_upstreams *upstreams = route->upstreams;
	size_t first = (size_t)random();
	for (size_t i = 0; i < CADDY_CHOICES; i++)
		evhttp_add_header(evhttp_request_get_output_headers(request), (char[]){'T', 'o', (char)('1' + i), '\0'},
		                  upstreams->addresses[(first + i) % upstreams->count]);
	if (route->options.size != 0)
		options_describe(route, request);
	respond(request, route->options.size != 0 ? 205 : 204, SLICE(""));
}

/* Returns false, without an answer, if the job has no task. */
static bool answer(const struct server *server, struct evhttp_request *request)
{
	const struct ingress_table *table = &server->task->table;
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	const char *scheme = evhttp_find_header(headers, "X-Forwarded-Proto"); /* from Caddy, or a trusted proxy */
	struct buffer path = BUFFER_EMPTY;
	struct buffer start = BUFFER_EMPTY;
	struct buffer body = BUFFER_EMPTY;
	char host[HOST_SIZE];
	bool known;
	bool answered = true;
	take_host(evhttp_find_header(headers, "Host"), host);
	clean_path(evhttp_request_get_uri(request), &path, &start);
	const struct ingress_route *route = find_route(table, host, buffer_string(&path), &known);
	bool asks_health = slice_is(buffer_slice(&path), INGRESS_HEALTH_PATH);
	if (asks_health && server->health.cut_off)
		respond(request, 503,
		        slice_of(server->health.leaderless
		                         ? "this node has no leader, and cannot reach a routed task\n"
		                         : "this node cannot reach a routed task that others reach\n"));
	else if (asks_health || slice_is(buffer_slice(&path), INGRESS_ALIVE_PATH))
		respond(request, 200, SLICE("ok\n"));
	else if (answer_challenge(table, evhttp_request_get_uri(request), &body))
		respond(request, 200, buffer_slice(&body));
	else if (route != NULL && route->redirect[0] != '\0')
		redirect(request, "", route->redirect);
	else if (known && (scheme == NULL || strcmp(scheme, "https") != 0))
		redirect_to_https(server, request, host);
	else if (route == NULL)
		respond(request, 404, SLICE(""));
	else if (route != find_route(table, host, buffer_string(&start), &known))
		respond(request, 400,
		        SLICE("the path's \"..\" leads to another route\n")); /* a task may not resolve it */
	else if (options_refuse(table, route, request))
		answered = true;
	else if (route->upstreams != NULL)
		name_tasks(request, route);
	else
		answered = false;
	buffer_finish(&body);
	buffer_finish(&start);
	buffer_finish(&path);
	return answered;
}

static void on_lookup(struct evhttp_request *request, void *context)
{
	struct server *server = context;
	if (answer(server, request))
		return;
	mem_grow(server->held, server->held_capacity, server->held_count + 1);
	server->held[server->held_count++] = (struct held){request, loop_now(server->task->node->loop) + TASK_WAIT_MS};
}

static void review_held(struct server *server, msec now)
{
	size_t kept = 0;
	for (const struct held *held = server->held; held < server->held + server->held_count; held++) {
		if (now >= held->deadline)
			respond(held->request, 503, SLICE(""));
		else if (!answer(server, held->request))
			server->held[kept++] = *held;
	}
	server->held_count = kept;
}

/* --- certificates --- */

static struct slice sign_locally(struct server *server, const char *names)
{
	struct local_certificate *local;
	HASH_FIND_STR(server->local, names, local);
	if (local == NULL) {
		local = mem_zero(sizeof *local);
		local->names = mem_string(names);
		HASH_ADD_KEYPTR(hh, server->local, local->names, strlen(names), local);
	}
	if (local->text.size == 0 || llabs(wall_ms() - local->signed_at) > DAY_MS) {
		buffer_clear(&local->text);
		keys_sign(table_value(&server->task->table, AUTHORITY, ""), names, &local->text);
		local->signed_at = wall_ms();
	}
	return buffer_slice(&local->text);
}

/* A client that connects to an IP address sends no name, so one certificate has the addresses of all routes. Load
 * balancers send none either, and accept any certificate. */
static struct slice find_certificate(struct server *server, const char *name)
{
	const struct ingress_table *table = &server->task->table;
	const struct ingress_route *route = name[0] != '\0' ? table_routes(table, name, false) : NULL;
	struct slice found = table_upload(table, name);
	struct buffer names = BUFFER_EMPTY;
	if (route == NULL)
		route = table_routes(table, name, true);
	enum certificate_source source = found.size == 0 && route != NULL ? table_source(table, route->host)
	                                                                  : FROM_NOWHERE;
	if (source == FROM_ACME)
		found = table_value(table, ISSUED, route->host);
	if (source == FROM_LOCAL)
		buffer_format(&names, ",DNS:%s", route->host);
	for (route = table->hosts; name[0] == '\0' && route != NULL; route = route->hh.next) {
		if (inet_pton(AF_INET, route->host, &(struct in_addr){0}) == 1)
			buffer_format(&names, ",IP:%s", route->host);
	}
	if (name[0] == '\0' && names.size == 0)
		buffer_append_string(&names, ",DNS:ingress.invalid");
	if (names.size != 0)
		found = sign_locally(server, buffer_string(&names) + 1);
	buffer_finish(&names);
	return found;
}

/* After the status 204 for an unknown name, newer versions of Caddy would order a certificate themselves. */
static void on_handshake(struct evhttp_request *request, void *context)
{
	struct server *server = context;
	const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(request);
	const char *path = evhttp_uri_get_path(uri);
	struct evkeyvalq query = {0};
	struct slice found = SLICE("");
	char name[HOST_SIZE];
	if (path != NULL && strlen(path) == sizeof server->token &&
	    CRYPTO_memcmp(path + 1, server->token, sizeof server->token) == 0 &&
	    evhttp_parse_query_str(evhttp_uri_get_query(uri), &query) == 0) {
		take_host(evhttp_find_header(&query, "server_name"), name);
		found = find_certificate(server, name);
		evhttp_clear_headers(&query);
	}
	respond(request, found.size != 0 ? 200 : 404, found.size != 0 ? found : SLICE(""));
}

/* --- the task --- */

/* Fills in the port of `address`. Returns NULL on failure, with errno set. */
static struct evhttp *listen_on(struct server *server, void *address, socklen_t size,
                                void (*call)(struct evhttp_request *request, void *context))
{
	struct event_base *base = loop_base(server->task->node->loop);
	struct evconnlistener *listener = evconnlistener_new_bind(
		base, NULL, NULL, LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, SOMAXCONN, address, (int)size);
	if (listener == NULL)
		return NULL;
	struct evhttp *http = evhttp_new(base);
	getsockname(evconnlistener_get_fd(listener), address, &size);
	evhttp_bind_listener(http, listener);
	evhttp_set_gencb(http, call, server);
	evhttp_set_default_content_type(http, "text/plain");
	evhttp_set_max_headers_size(http, 2 << 20); /* twice what Caddy accepts */
	evhttp_set_max_body_size(http, 0);
	return http;
}

static int load_table(struct ingress_task *task)
{
	struct buffer text = BUFFER_EMPTY;
	task->changed = false;
	int code = ingress_read_file("../" INGRESS_TABLE_FILE, "", &text)
	                   ? table_load(task->node, &task->table, buffer_slice(&text))
	                   : error_set(task->node->error, ERR_IO, "cannot read the routes: %s", strerror(errno));
	task->changed = task->changed || code != 0;
	buffer_finish(&text);
	return code;
}

static int run_front(struct server *server, struct slice options, unsigned port)
{
	struct ingress_task *task = server->task;
	struct buffer configuration = BUFFER_EMPTY;
	struct buffer text = BUFFER_EMPTY;
	buffer_format(&text, "http://127.0.0.1:%u/%s", port, server->token);
	caddy_write_front(options, buffer_string(&text), &configuration);
	int code = load_table(task);
	if (code == 0)
		code = task_start_caddy(task, json_get_text(options, "program", &text), buffer_slice(&configuration),
		                        NULL);
	/* A node that is cut off must not delay the next table, or a stop, by waiting for a secret. */
	task->node->timeout = 2 * RETRY_MS;
	server->health.led_at = loop_now(task->node->loop);
	while (task->caddy != 0 && !task->stopping) {
		health_review(&server->health, task);
		task_pause(task, RETRY_MS);
		if (task->changed && load_table(task) != 0)
			fprintf(stderr, "clusterctl: warning: cannot read the new certificates: %s\n",
			        task->node->error->text);
		review_held(server, loop_now(task->node->loop));
	}
	if (code == 0 && !task->stopping)
		code = error_set(task->node->error, ERR_IO, "Caddy has exited");
	review_held(server, MSEC_NEVER);
	task_end_caddy(task, SIGTERM);
	buffer_finish(&text);
	buffer_finish(&configuration);
	return code;
}

int task_serve(struct ingress_task *task, struct slice options)
{
	struct server server = {.task = task,
	                        .http_port = (unsigned)json_get_number(options, "http_port"),
	                        .https_port = (unsigned)json_get_number(options, "https_port")};
	struct sockaddr_un lookups = {AF_UNIX, CADDY_LOOKUP_SOCKET};
	struct sockaddr_in certificates = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	unsigned char token[sizeof server.token / 2];
	struct rlimit files;
	int allocations = open(ALLOCATIONS,
	                       O_RDONLY | O_CLOEXEC); /* The lock keeps the node's router while the daemon is down. */
	if (flock(allocations, LOCK_SH) != 0)
		return error_set(task->node->error, ERR_IO, "cannot lock the directory of allocations: %s",
		                 strerror(errno));
	if (getrlimit(RLIMIT_NOFILE, &files) == 0) /* each held request has a connection */
		setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max});
	struct evhttp *first = listen_on(&server, &lookups, sizeof lookups, on_lookup);
	struct evhttp *second = first != NULL ? listen_on(&server, &certificates, sizeof certificates, on_handshake)
	                                      : NULL;
	int code = second != NULL && getrandom(token, sizeof token, 0) == sizeof token
	                   ? 0
	                   : error_set(task->node->error, ERR_IO, "cannot listen for Caddy: %s", strerror(errno));
	if (code == 0) {
		hex_encode(token, sizeof token, server.token);
		code = run_front(&server, options, ntohs(certificates.sin_port));
	}
	if (first != NULL)
		evhttp_free(first);
	if (second != NULL)
		evhttp_free(second);
	struct local_certificate *local = server.local;
	HASH_CLEAR(hh, server.local);
	for (struct local_certificate *next; local != NULL; local = next) {
		next = local->hh.next;
		buffer_finish(&local->text);
		mem_free(local->names);
		mem_free(local);
	}
	mem_free(server.held);
	close(allocations);
	return code;
}
