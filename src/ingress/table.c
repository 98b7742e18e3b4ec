/* The routes, upstreams and secrets of the ingress in memory, and the rules that choose a host's certificate. */
#include "ingress/ingress.h"

#include "base/memory.h"
#include "workflow/jobs/route.h"
#include "workflow/steps/secret_use.h"
#include "records/version.h"
#include "queries/cluster.h"
#include "queries/ingress.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <stdlib.h>

static void clear_routes(struct ingress_table *table)
{
	HASH_CLEAR(hh, table->hosts);
	HASH_CLEAR(hh, table->upstreams);
	arena_finish(&table->arena);
}

static const char *keep_normal(struct arena *arena, struct slice value, bool is_path)
{
	struct buffer normal = BUFFER_EMPTY;
	struct slice text = slice_of(json_keep(arena, value));
	if (is_path)
		route_normal_path(text, true, &normal);
	else
		route_normal_host(text, &normal);
	const char *copy = strcpy(arena_alloc(arena, normal.size + 1), buffer_string(&normal));
	buffer_finish(&normal);
	return copy;
}

/* By host, then with the longest path first, then with idle routes last, then with the oldest job first. */
static int compare_routes(const void *left, const void *right)
{
	const struct ingress_route *a = left, *b = right;
	int order = strcmp(a->host, b->host);
	order = order != 0 ? order : (int)strlen(b->path) - (int)strlen(a->path);
	order = order != 0 ? order : strcmp(a->path, b->path);
	order = order != 0 ? order : a->idle - b->idle;
	return order != 0 ? order : (a->position > b->position) - (a->position < b->position);
}

static const struct ingress_upstreams *join_upstreams(struct arena *arena, const struct ingress_upstreams *a,
                                                      const struct ingress_upstreams *b)
{
	if (a == NULL || b == NULL)
		return a != NULL ? a : b;
	struct ingress_upstreams *both = arena_alloc(arena, sizeof *both);
	both->count = a->count + b->count;
	both->addresses = arena_alloc(arena, both->count * sizeof *both->addresses);
	memcpy(both->addresses, a->addresses, a->count * sizeof *a->addresses);
	memcpy(both->addresses + a->count, b->addresses, b->count * sizeof *b->addresses);
	return both;
}

/* A route that several versions of a job have is one route, to the tasks of all of them. */
static void add_route(struct ingress_table *table, struct slice row, struct ingress_route **seen)
{
	struct arena *arena = &table->arena;
	struct ingress_route *route = &table->routes[table->route_count];
	struct ingress_route *same;
	struct ingress_upstreams *list;
	struct slice more = json_at(row, 6);
	bool has_options = json_kind(more) == JSON_ARRAY;
	const char *port = json_keep(arena, has_options ? json_at(more, 0) : json_at(row, 4));
	HASH_FIND_STR(table->upstreams, port, list);
	route->host = keep_normal(arena, json_at(row, 0), false);
	route->path = keep_normal(arena, json_at(row, 1), true);
	route->redirect = json_keep(arena, json_at(row, 2));
	route->job = json_keep(arena, json_at(row, 3));
	route->auth = has_options ? json_keep(arena, json_at(more, 1)) : "";
	route->options = slice_of(has_options ? arena_string(arena, json_at(more, 2)) : "");
	route->idle = json_number(json_at(row, 5)) != 0;
	char *key = arena_alloc(arena, strlen(route->job) + strlen(route->host) + strlen(route->path) + sizeof " ");
	sprintf(key, "%s %s%s", route->job, route->host, route->path);
	HASH_FIND_STR(*seen, key, same);
	if (same == NULL) {
		route->position = table->route_count++;
		route->upstreams = list;
		HASH_ADD_KEYPTR(hh, *seen, key, strlen(key), route);
	} else if (same->redirect[0] == '\0') {
		same->upstreams = join_upstreams(arena, same->upstreams, list);
	}
}

static void load_routes(struct ingress_table *table, struct slice text)
{
	struct arena *arena = &table->arena;
	struct ingress_route *seen = NULL;
	clear_routes(table);
	JSON_EACH (row, json_get(text, "upstreams")) {
		struct ingress_upstreams *list = arena_alloc(arena, sizeof *list);
		const char *port = json_keep(arena, json_at(row, 0));
		list->addresses = arena_alloc(arena, json_count(json_at(row, 1)) * sizeof *list->addresses);
		JSON_EACH (address, json_at(row, 1))
			list->addresses[list->count++] = json_keep(arena, address);
		HASH_ADD_KEYPTR(hh, table->upstreams, port, strlen(port), list);
	}
	table->routes = arena_alloc(arena, (json_count(json_get(text, "routes")) + 1) * sizeof *table->routes);
	table->route_count = 0;
	JSON_EACH (row, json_get(text, "routes"))
		add_route(table, row, &seen);
	HASH_CLEAR(hh, seen);
	qsort(table->routes, table->route_count, sizeof *table->routes, compare_routes);
	for (struct ingress_route *route = table->routes; route < table->routes + table->route_count; route++) {
		if (route == table->routes || strcmp(route[-1].host, route->host) != 0) {
			HASH_ADD_KEYPTR(hh, table->hosts, route->host, strlen(route->host), route);
			continue;
		}
		route[-1].next = route;
		if (strcmp(route[-1].path, route->path) == 0)
			route->taken_by = route[-1].taken_by != NULL ? route[-1].taken_by : route[-1].job;
	}
}

/* The node decrypts the envelope, so no key travels between nodes in the clear. A secret that was encrypted under another
 * cluster secret counts as missing, and so is replaced. */
static int fetch(struct ingress_node *node, struct ingress_secret *secret, long long stamp, bool without_key)
{
	struct buffer hex = BUFFER_EMPTY;
	long size = 0;
	char *name = strncmp(secret->name, LOGINS, strlen(LOGINS)) == 0
	                     ? mem_string(secret->name + strlen(LOGINS))
	                     : mem_format(INGRESS_SECRET_PREFIX "%s", secret->name);
	int code = ingress_ask(node, SQL(SECRET_ENVELOPE, name));
	char *envelope = code == 0 && json_count(node->response) != 0
	                         ? (char *)OPENSSL_hexstr2buf(json_text(ingress_cell(node, 0), &hex), &size)
	                         : NULL;
	if (envelope != NULL)
		code = node->send(
			node, REQUEST(open_ingress_secret, OpenIngressSecret, .name = name, .without_key = without_key),
			(struct slice){envelope, (size_t)size});
	if (envelope != NULL && code == 0) {
		buffer_clear(&secret->value);
		buffer_append_slice(&secret->value, node->response);
		secret->stamp = stamp;
		secret->renewal_ms = 0;
	} else if (code == ERR_INVALID) {
		fprintf(stderr, "clusterctl: warning: %s\n", node->error->text);
		code = 0;
	}
	OPENSSL_free(envelope);
	mem_free(name);
	buffer_finish(&hex);
	return code;
}

static void drop_unlisted(struct ingress_table *table)
{
	for (struct ingress_secret *secret = table->secrets, *next; secret != NULL; secret = next) {
		next = secret->hh.next;
		if (secret->listed) {
			secret->listed = false;
			continue;
		}
		HASH_DELETE(hh, table->secrets, secret);
		buffer_finish(&secret->value);
		mem_free(secret->name);
		mem_free(secret);
	}
}

struct ingress_secret *table_add_secret(struct ingress_table *table, const char *kind, const char *host)
{
	struct ingress_secret *secret = unconst(table_secret(table, kind, host));
	if (secret == NULL) {
		secret = mem_zero(sizeof *secret);
		secret->name = mem_format("%s%s", kind, host);
		HASH_ADD_KEYPTR(hh, table->secrets, secret->name, strlen(secret->name), secret);
	}
	return secret;
}

int table_load(struct ingress_node *node, struct ingress_table *table, struct slice text)
{
	struct buffer name = BUFFER_EMPTY;
	int code = json_check(text, node->error);
	if (code != 0)
		return code;
	load_routes(table, text);
	JSON_EACH (row, json_get(text, "secrets")) {
		struct ingress_secret *secret = table_add_secret(table, json_text(json_at(row, 0), &name), "");
		secret->listed = true;
		if (code == 0 && secret->stamp != json_number(json_at(row, 1)))
			code = fetch(node, secret, json_number(json_at(row, 1)), table->without_keys);
	}
	JSON_EACH (row, json_get(text, "logins")) {
		struct ingress_secret *secret = table_add_secret(table, LOGINS, json_text(json_at(row, 0), &name));
		secret->listed = true;
		if (table->without_keys || secret->stamp == json_number(json_at(row, 1)))
			continue;
		buffer_clear(&secret->value); /* The former passwords end even if the new ones cannot be read. */
		if (code == 0)
			code = fetch(node, secret, json_number(json_at(row, 1)), false);
	}
	drop_unlisted(table);
	buffer_finish(&name);
	return code;
}

int table_query(struct ingress_node *node, struct ingress_table *table)
{
	struct buffer text = BUFFER_EMPTY;
	int code = ingress_ask(node, SQL(table->old ? INGRESS_OLD_TABLE : INGRESS_TABLE_SQL));
	if (code == 0)
		code = table_load(node, table, slice_of(json_text(ingress_cell(node, 0), &text)));
	buffer_finish(&text);
	return code;
}

void ingress_table_finish(struct ingress_table *table)
{
	clear_routes(table);
	drop_unlisted(table);
}

int secret_store(struct ingress_node *node, const char *kind, const char *host, struct slice value)
{
	char *name = mem_format(INGRESS_SECRET_PREFIX "%s%s", kind, host);
	int code = node->send(node, REQUEST(put_secret, PutSecret, .name = name), value);
	mem_free(name);
	return code;
}

int secret_remove(struct ingress_node *node, const char *kind, const char *host)
{
	char *name = mem_format(INGRESS_SECRET_PREFIX "%s%s", kind, host);
	int code = ingress_ask(node, REQUEST(delete_secret, DeleteSecret, .name = name));
	mem_free(name);
	return code;
}

const struct ingress_secret *table_secret(const struct ingress_table *table, const char *kind, const char *host)
{
	struct ingress_secret *secret;
	char *name = mem_format("%s%s", kind, host);
	HASH_FIND_STR(table->secrets, name, secret);
	mem_free(name);
	return secret;
}

struct slice table_value(const struct ingress_table *table, const char *kind, const char *host)
{
	const struct ingress_secret *secret = table_secret(table, kind, host);
	return secret != NULL && secret->value.size != 0 ? buffer_slice(&secret->value) : SLICE("");
}

struct slice table_account(const struct ingress_table *table)
{
	struct buffer name = BUFFER_EMPTY;
	struct slice key = table_value(table, ACCOUNT,
	                               json_get_text(table_value(table, SETTINGS, ""), "account", &name));
	buffer_finish(&name);
	return key;
}

const struct ingress_route *table_routes(const struct ingress_table *table, const char *host, bool wildcard)
{
	struct ingress_route *route;
	char *pattern = wildcard ? mem_format("*%s", host + strcspn(host, ".")) : NULL;
	const char *name = wildcard ? pattern : host;
	HASH_FIND_STR(table->hosts, name, route);
	mem_free(pattern);
	return route;
}

struct slice table_upload(const struct ingress_table *table, const char *host)
{
	struct slice own = table_value(table, UPLOADED, host);
	return own.size != 0 ? own : table_value(table, UPLOADED "*", host + strcspn(host, "."));
}

bool host_is_valid(const char *host)
{
	return host[0] != '\0' && host[0] != '.' && host[strlen(host) - 1] != '.' && strstr(host, "..") == NULL;
}

/* No public authority signs an address, a single label, or a name in a reserved domain. HTTP-01 proves no wildcard. */
enum certificate_source table_source(const struct ingress_table *table, const char *host)
{
	static const char *const reserved[] = {".localhost", ".local", ".internal", ".test", ".arpa"};
	const char *top = strrchr(host, '.');
	if (!host_is_valid(host))
		return FROM_NOWHERE;
	if (table->old)
		return FROM_ACME;
	if (table_upload(table, host).size != 0)
		return FROM_UPLOAD;
	bool local = top == NULL || isdigit((unsigned char)top[1]) ||
	             json_kind(json_get(table_value(table, SETTINGS, ""), "directory")) != JSON_STRING;
	for (size_t i = 0; i < sizeof reserved / sizeof *reserved && !local; i++)
		local = strcmp(top, reserved[i]) == 0;
	return local ? FROM_LOCAL : host[0] == '*' ? FROM_NOWHERE : FROM_ACME;
}

int ingress_ask_with_members(struct ingress_node *node, const char *sql, struct slice nodes)
{
	struct arena arena = {0};
	int code = ingress_ask(node, REQUEST(members, Members, NO_FIELDS));
	if (code == 0)
		code = ingress_ask(node, SQL(sql, arena_string(&arena, node->response), arena_string(&arena, nodes)));
	arena_finish(&arena);
	return code;
}
