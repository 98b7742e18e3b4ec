/* Decides who may make a request. Host and Origin keep other web sites out, including by DNS rebinding. The bearer
 * token is one of the node's credentials, or a login token that a browser got for a single-use code. A login has the
 * role of the credential that asked for the code, and ends with it. */
#include "http/internal.h"
#include "wire/actions.h"
#include "net/address.h"
#include "overlay/protocol.h"
#include "wire/crypto/login_token.h"
#include "wire/request.h"
#include "wire/crypto/secret.h"

#include "base/hex.h"
#include "wire/file_rights.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/random.h>

#define CODES_MAX 16 /* a new code replaces the oldest */
#define CODE_BYTES 16
#define CODE_MS 60000

struct login_code {
	char text[2 * CODE_BYTES + 32]; /* random digits, a hyphen and the node's id */
	msec expires;                   /* 0: used */
	bool is_local;                  /* it was asked for on the Unix socket, so the login is one of DIR/token */
	unsigned char identity[TOKEN_IDENTITY_SIZE];
};

struct http_auth {
	char last_token[TOKEN_TEXT_SIZE];
	unsigned char last_identity[TOKEN_IDENTITY_SIZE];
	struct login_code codes[CODES_MAX];
	size_t next_code;
};

void auth_open(struct http *http)
{
	http->auth = mem_zero(sizeof *http->auth);
}

void auth_close(struct http *http)
{
	explicit_bzero(http->auth, sizeof *http->auth);
	mem_free(http->auth);
}

static bool is_same_secret(const char *shown, const char *expected)
{
	return strlen(shown) == strlen(expected) && secret_equal(shown, expected, strlen(expected));
}

/* --- Host and Origin ---------------------------------------------------------------------------------------------- */

/* Removes the port from HOST or HOST:PORT. An IPv6 address keeps its brackets. */
static struct slice host_of(const char *authority)
{
	const char *colon = strrchr(authority, ':');
	bool has_port = colon != NULL && strchr(colon, ']') == NULL;
	return has_port ? (struct slice){authority, (size_t)(colon - authority)} : slice_of(authority);
}

static bool is_same_name(struct slice left, struct slice right)
{
	return left.size == right.size && strncasecmp(left.data, right.data, left.size) == 0;
}

bool list_has_name(const char *list, struct slice name)
{
	while (list != NULL && *list != '\0') {
		struct slice item = {list, strcspn(list, ", ")};
		if (slice_is(item, "*") || (item.size != 0 && is_same_name(item, name)))
			return true;
		list += item.size + (list[item.size] != '\0');
	}
	return false;
}

static bool is_own_host(const struct http *http, struct slice host)
{
	char text[ADDRESS_TEXT_SIZE];
	struct address address;
	if (is_same_name(host, host_of(http->options.listen)) || is_same_name(host, SLICE("localhost")) ||
	    is_same_name(host, host_of(http->options.advertise)) || list_has_name(http->options.hosts, host))
		return true;
	/* DNS rebinding needs a name, so any address that could lead here is safe. */
	if (snprintf(text, sizeof text, "%.*s:1", SLICE_ARGS(host)) < (int)sizeof text && address_parse(text, &address))
		return address_is_loopback(&address) || !listener_is_loopback(http) || slice_is(host, ROUTER_HOST);
	return listener_certifies(http, host);
}

/* Either scheme is accepted, because a proxy may terminate TLS. */
bool is_same_origin(const char *origin, const char *host)
{
	const char *authority = strstr(origin, "://");
	return host != NULL && authority != NULL && strcasecmp(authority + strlen("://"), host) == 0;
}

bool auth_check_origin(struct exchange *exchange)
{
	const char *host = exchange_header(exchange, "Host");
	const char *origin = exchange_header(exchange, "Origin");
	if (host != NULL && !is_own_host(exchange->http, host_of(host)))
		reply_problem(exchange, 403, "forbidden",
		              "\"%.200s\" is not a name of this node; use its address, or add the name to --http-hosts",
		              host);
	else if (origin != NULL && !is_same_origin(origin, host))
		reply_problem(exchange, 403, "forbidden", "requests from the origin \"%.200s\" are not allowed",
		              origin);
	return exchange->request != NULL;
}

/* --- tokens ------------------------------------------------------------------------------------------------------- */

static bool is_current(struct http *http, const unsigned char identity[TOKEN_IDENTITY_SIZE], msec login_expires)
{
	return login_expires > loop_wall(http->loop) && !node_login_has_ended(http->node, identity, login_expires);
}

static const struct credential *find_login(struct http *http, const char *shown, msec *expires)
{
	unsigned char identity[TOKEN_IDENTITY_SIZE];
	if (!login_token_identity(shown, identity))
		return NULL;
	const struct credential *credential = node_credential(http->node, identity);
	if (credential == NULL)
		return NULL;
	*expires = login_token_verify(&credential->key, shown);
	return is_current(http, identity, *expires) ? credential : NULL;
}

/* Deriving an identity costs as much as a small request, so the last valid token is remembered. */
static const struct credential *find_token(struct http *http, const char *shown)
{
	struct http_auth *auth = http->auth;
	if (shown[0] != '\0' && is_same_secret(shown, auth->last_token))
		return node_credential(http->node, auth->last_identity);
	const struct credential *credential = node_credential_of_token(http->node, slice_of(shown));
	if (credential != NULL && strlen(shown) < sizeof auth->last_token) {
		memcpy(auth->last_token, shown, strlen(shown) + 1);
		memcpy(auth->last_identity, credential->key.identity, TOKEN_IDENTITY_SIZE);
	}
	return credential;
}

static void reply_unauthorized(struct exchange *exchange, const char *detail)
{
	exchange_set_header(exchange, "WWW-Authenticate", "Bearer");
	reply_problem(exchange, 401, "unauthorized", "%s", detail);
}

enum request_permission route_permission(const struct route *route)
{
	return route->permission != PERMISSION_NONE || route->request == 0
	               ? route->permission
	               : request_type_find(route->request)->permission;
}

/* A route is open to the scoped tokens that may send its request. The node checks the names and ids in that request, but
 * it trusts the route's SQL to read only the tables that a scope limits (catalog/namespace_list.h). */
static unsigned route_tokens(const struct route *route)
{
	if (route->request == 0)
		return route->permission == PERMISSION_ANY ? FOR_SCOPES : route->tokens;
	if (route->request == BODY(CONTROL) && route->action != 0 &&
	    request_action_find(route->request, route->action)->scopes_cannot != nullptr)
		return FOR_ROLES;
	unsigned tokens = request_type_find(route->request)->tokens;
	return route->tokens != 0 || (tokens & FOR_SOME_ROUTES) != 0 ? route->tokens & tokens : tokens;
}

bool route_allows(const struct route *route, enum token_role role)
{
	if (!token_role_is_scoped(role))
		return token_role_allows(role, route_permission(route));
	return (route_tokens(route) & (role == TOKEN_ROLE_APP ? FOR_APP : FOR_WORKER)) != 0;
}

/* The node checks each native request again. This check comes first, so that a refused request does no work. */
static bool check_role(struct exchange *exchange, const struct credential *credential)
{
	const struct route *route = exchange->route;
	char what[128];
	struct error error;
	if (route == NULL || route_allows(route, credential->role))
		return true;
	/* A job is a client too. The node refuses the few requests that only an application may send. */
	if (token_role_is_scoped(credential->role) &&
	    (route_tokens(route) &
	     (request_tokens_of_scope(credential) | (credential_is_of_job(credential) ? FOR_APP : 0))) != 0)
		return true;
	snprintf(what, sizeof what, "%s %s", route->method, route->path);
	if (token_role_is_scoped(credential->role))
		token_scope_deny(credential, what, &error);
	else
		token_role_check(credential->name, credential->role, route_permission(route), what, &error);
	reply_error(exchange, ERR_DENIED, error.text);
	return false;
}

static bool starts_with(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* The node checks the namespace of the native requests. But the jobs and keys of backups are in `default`, so the queries
 * of another namespace would report that there are no backups. */
static bool check_backups(struct exchange *exchange, const struct credential *credential)
{
	const char *own = credential->scope.namespace;
	if (exchange->route == NULL || !starts_with(exchange->route->path, "/v1/backups"))
		return true;
	if (namespace_has_prefix(own)) {
		reply_problem(exchange, 403, "forbidden",
		              "permission denied: token \"%s\" is confined to the namespace %s, which excludes backups",
		              credential->name, own);
		return false;
	}
	if (namespace_has_prefix(exchange->namespace) && strcmp(exchange->route->method, "GET") != 0) {
		reply_invalid(exchange, "backups belong to the whole cluster; repeat this in the namespace default");
		return false;
	}
	memcpy(exchange->namespace, own, sizeof exchange->namespace);
	return true;
}

static bool check_confinement(struct exchange *exchange, const struct credential *credential)
{
	const char *own = credential->scope.namespace;
	if (own[0] == '\0' || strcmp(own, exchange->namespace) == 0)
		return check_backups(exchange, credential);
	reply_problem(exchange, 403, "forbidden", "permission denied: token \"%s\" is confined to the namespace %s",
	              credential->name, own);
	return false;
}

static const char *bearer_token(const char *header)
{
	if (header == NULL || strncasecmp(header, "Bearer ", strlen("Bearer ")) != 0)
		return NULL;
	header += strlen("Bearer");
	return header + strspn(header, " ");
}

const struct credential *auth_find_credential(struct http *http, const char *header, msec *login_expires)
{
	const char *token = bearer_token(header);
	if (token == NULL)
		return NULL;
	return starts_with(token, LOGIN_TOKEN_PREFIX) ? find_login(http, token, login_expires)
	                                              : find_token(http, token);
}

bool auth_check_token(struct exchange *exchange)
{
	const char *header = exchange_header(exchange, "Authorization");
	const char *token = bearer_token(header);
	if (token == NULL) {
		reply_unauthorized(exchange,
		                   "a token is required: send \"Authorization: Bearer TOKEN\", where TOKEN is from "
		                   "`clusterctl token create` or the file `token` in the node's data directory");
		return false;
	}
	const struct credential *credential = auth_find_credential(exchange->http, header, &exchange->login_expires);
	if (credential == NULL) {
		bool is_login = starts_with(token, LOGIN_TOKEN_PREFIX);
		if ((is_login || starts_with(token, TOKEN_PREFIX)) && node_credentials_pending(exchange->http->node))
			reply_problem(exchange, 503, "unavailable",
			              "this node has not received the list of tokens yet");
		else
			reply_unauthorized(exchange, "the token is wrong, has expired or has been revoked");
		return false;
	}
	memcpy(exchange->identity, credential->key.identity, TOKEN_IDENTITY_SIZE);
	exchange->authenticated = true;
	exchange_set_user(exchange, node_pool_user(exchange->http->node, credential));
	if (exchange->namespace[0] == '\0')
		memcpy(exchange->namespace, credential->scope.namespace, sizeof exchange->namespace);
	return check_role(exchange, credential) && check_confinement(exchange, credential);
}

bool auth_check_still_valid(struct exchange *exchange)
{
	struct http *http = exchange->http;
	if (exchange->link_claims != NULL)
		return link_check_expiry(exchange);
	bool valid = exchange->authenticated && node_credential(http->node, exchange->identity) != NULL &&
	             (exchange->login_expires == 0 || is_current(http, exchange->identity, exchange->login_expires));
	if (!valid)
		reply_unauthorized(exchange, "the token has expired or has been revoked");
	return valid;
}

bool auth_is_scoped(const struct exchange *exchange)
{
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	return credential != NULL && token_role_is_scoped(credential->role);
}

/* --- logging in --------------------------------------------------------------------------------------------------- */

void http_create_login_code(struct http *http, const Clusterd__Wire__Caller *caller, struct buffer *out)
{
	struct login_code *code = &http->auth->codes[http->auth->next_code++ % CODES_MAX];
	struct json_writer json = {.out = out};
	unsigned char bytes[CODE_BYTES];
	if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
		abort(); /* It worked at startup, and cannot fail afterwards for so few bytes. */
	hex_encode(bytes, sizeof bytes, code->text);
	snprintf(code->text + 2 * sizeof bytes, sizeof code->text - 2 * sizeof bytes, "-%s", http->id);
	code->is_local = caller == NULL || caller->identity.len != TOKEN_IDENTITY_SIZE;
	if (!code->is_local)
		memcpy(code->identity, caller->identity.data, TOKEN_IDENTITY_SIZE);
	code->expires = loop_now(http->loop) + CODE_MS;
	char *url = mem_format("%s/ui/#code=%s", http->url, code->text);
	json_begin_object(&json, NULL);
	json_write_string(&json, "url", url);
	json_write_string(&json, "code", code->text);
	json_write_int(&json, "expires_in_ms", CODE_MS);
	json_end_object(&json);
	mem_free(url);
}

static void create_code(struct exchange *exchange)
{
	if (exchange->login_expires != 0)
		reply_error(exchange, ERR_DENIED, "a login token cannot create login codes; run `clusterctl ui`");
	else
		handle_native(exchange);
}

static const struct credential *use_code(struct http *http, const char *shown)
{
	for (struct login_code *code = http->auth->codes; code < http->auth->codes + CODES_MAX; code++) {
		if (is_same_secret(shown, code->text) && code->expires > loop_now(http->loop)) {
			code->expires = 0;
			return code->is_local ? node_cluster_credential(http->node)
			                      : node_credential(http->node, code->identity);
		}
	}
	return NULL;
}

static bool is_of_another_node(const struct http *http, const char *code)
{
	size_t digits = strcspn(code, "-");
	return digits == (size_t)2 * CODE_BYTES && code[digits] == '-' && strcmp(code + digits + 1, http->id) != 0;
}

static void log_in(struct exchange *exchange)
{
	char token[LOGIN_TOKEN_SIZE];
	msec expires = loop_wall(exchange->http->loop) + LOGIN_MS;
	const char *code = parameter_text(exchange, "code");
	if (is_of_another_node(exchange->http, code)) {
		reply_problem(
			exchange, 421, "misdirected",
			"another node issued this login code; open the link on that node, or run `clusterctl ui` here");
		return;
	}
	const struct credential *credential = use_code(exchange->http, code);
	if (credential == NULL) {
		reply_unauthorized(exchange, "the login code is unknown, used or expired; run `clusterctl ui` again");
		return;
	}
	/* The token's own expiry tells it from other logins, even if the credential ends earlier. */
	login_token_make(&credential->key, expires, token);
	if (credential->expires != 0)
		expires = msec_earlier(expires, credential->expires);
	json_begin_object(&exchange->json, NULL);
	json_write_string(&exchange->json, "token", token);
	json_write_string(&exchange->json, "role", token_role_name(credential->role));
	json_write_int(&exchange->json, "expires_ms", expires);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

/* The response comes after the login has ended, so from here on the exchange rests on its credential alone. */
static void log_out(struct exchange *exchange)
{
	Clusterd__Wire__LogOut *body = native_bind(exchange);
	body->expires_ms = (uint64_t)exchange->login_expires;
	exchange->login_expires = 0;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

/* clang-format off */
const struct route login_routes[] = {
	{"POST", "/v1/login/codes", "createLoginCode", "Create a single-use login code for a browser", create_code,
	 .request = BODY(CREATE_LOGIN_CODE), .response = "{url:string,code:string,expires_in_ms:integer}"},
	{"POST", "/v1/login", "logIn", "Exchange a login code for a token that lasts 12 hours", log_in,
	 .parameters = PARAMETERS(MEMBER("code", AS_TEXT, "The login code", .required = true)),
	 .response = "{token:string,role:" ROLE_SHAPE ",expires_ms:integer}", .is_public = true},
	{"POST", "/v1/logout", "logOut", "End the login whose token this request has, on all nodes", log_out,
	 .request = BODY(LOG_OUT), .response = "{unconfirmed:[string]}"},
	{.method = NULL},
};
/* clang-format on */
