/* Decides who may make a request. Host and Origin keep other web sites out, including by DNS rebinding. The bearer
 * token is the cluster's client token, or a login token that a browser got for a single-use code. A login token is its
 * expiry time, signed with the client token, so every node can verify it without storing anything. */
#include "http/internal.h"
#include "net/address.h"
#include "wire/secret.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/random.h>

#define CODES_MAX 16 /* a new code replaces the oldest */
#define CODE_BYTES 16
#define CODE_MS 60000
#define LOGIN_MS (12 * 3600 * 1000LL)
#define LOGIN_PREFIX "ui."
#define LOGIN_TOKEN_SIZE 96

struct login_code {
	char text[2 * CODE_BYTES + 1];
	msec expires; /* 0: used */
};

struct http_auth {
	struct secret *signer;
	struct login_code codes[CODES_MAX];
	size_t next_code;
};

int auth_open(struct http *http, struct error *error)
{
	http->auth = mem_zero(sizeof *http->auth);
	return secret_create(slice_of(http->options.token), &http->auth->signer, error);
}

void auth_close(struct http *http)
{
	secret_destroy(http->auth->signer);
	mem_free(http->auth);
}

static bool is_same_secret(const char *shown, const char *expected)
{
	return strlen(shown) == strlen(expected) && secret_equal(shown, expected, strlen(expected));
}

static void write_hex(char *text, const unsigned char *bytes, size_t size)
{
	for (size_t i = 0; i < size; i++)
		snprintf(text + 2 * i, 3, "%02x", bytes[i]);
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

static bool is_listed(const char *list, struct slice host)
{
	while (list != NULL && *list != '\0') {
		struct slice name = {list, strcspn(list, ", ")};
		if (slice_is(name, "*") || (name.size != 0 && is_same_name(name, host)))
			return true;
		list += name.size + (list[name.size] != '\0');
	}
	return false;
}

static bool is_own_host(const struct http *http, struct slice host)
{
	char text[ADDRESS_TEXT_SIZE];
	struct address address;
	if (is_same_name(host, host_of(http->options.listen)) || is_same_name(host, SLICE("localhost")) ||
	    is_same_name(host, host_of(http->options.advertise)) || is_listed(http->options.hosts, host))
		return true;
	/* DNS rebinding needs a name, so any address that could lead here is safe. */
	if (snprintf(text, sizeof text, "%.*s:1", SLICE_ARGS(host)) < (int)sizeof text && address_parse(text, &address))
		return address_is_loopback(&address) || !listener_is_loopback(http);
	return listener_certifies(http, host);
}

/* Either scheme is accepted, because a proxy may terminate TLS. */
static bool is_same_origin(const char *origin, const char *host)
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

static void make_login_token(const struct http *http, msec expires, char token[LOGIN_TOKEN_SIZE])
{
	unsigned char proof[SECRET_PROOF_SIZE];
	int size = snprintf(token, LOGIN_TOKEN_SIZE, LOGIN_PREFIX "%" PRId64 ".", expires);
	secret_prove(http->auth->signer, "browser login", slice_of(token), proof);
	write_hex(token + size, proof, sizeof proof);
}

static bool is_login_token(const struct http *http, const char *shown)
{
	char expected[LOGIN_TOKEN_SIZE];
	if (strncmp(shown, LOGIN_PREFIX, strlen(LOGIN_PREFIX)) != 0)
		return false;
	msec expires = strtoll(shown + strlen(LOGIN_PREFIX), NULL, 10);
	make_login_token(http, expires, expected);
	return is_same_secret(shown, expected) && expires > loop_wall(http->loop);
}

static void reply_unauthorized(struct exchange *exchange, const char *detail)
{
	exchange_set_header(exchange, "WWW-Authenticate", "Bearer");
	reply_problem(exchange, 401, "unauthorized", "%s", detail);
}

bool auth_check_token(struct exchange *exchange)
{
	const char *header = exchange_header(exchange, "Authorization");
	if (header == NULL || strncasecmp(header, "Bearer ", strlen("Bearer ")) != 0) {
		reply_unauthorized(exchange,
		                   "a token is required: send \"Authorization: Bearer TOKEN\", where TOKEN is "
		                   "in the file `token` in the node's data directory");
		return false;
	}
	const char *token = header + strlen("Bearer");
	token += strspn(token, " ");
	const struct http_options *options = &exchange->http->options;
	if (is_same_secret(token, options->token) || is_same_secret(token, options->other_token))
		return true;
	exchange->from_browser = is_login_token(exchange->http, token);
	if (!exchange->from_browser)
		reply_unauthorized(exchange, "the token is wrong or has expired");
	return exchange->from_browser;
}

/* --- logging in --------------------------------------------------------------------------------------------------- */

void http_create_login_code(struct http *http, struct buffer *out)
{
	struct login_code *code = &http->auth->codes[http->auth->next_code++ % CODES_MAX];
	struct json_writer json = {.out = out};
	unsigned char bytes[CODE_BYTES];
	if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
		abort(); /* It worked at startup, and cannot fail afterwards for so few bytes. */
	write_hex(code->text, bytes, sizeof bytes);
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
	if (exchange->from_browser)
		reply_error(exchange, ERR_DENIED, "a login token cannot create login codes; run `clusterctl ui`");
	else
		handle_native(exchange);
}

static bool use_code(struct http *http, const char *shown)
{
	for (struct login_code *code = http->auth->codes; code < http->auth->codes + CODES_MAX; code++) {
		if (is_same_secret(shown, code->text) && code->expires > loop_now(http->loop)) {
			code->expires = 0;
			return true;
		}
	}
	return false;
}

static void log_in(struct exchange *exchange)
{
	char token[LOGIN_TOKEN_SIZE];
	msec expires = loop_wall(exchange->http->loop) + LOGIN_MS;
	if (!use_code(exchange->http, parameter_text(exchange, "code"))) {
		reply_unauthorized(exchange, "the login code is unknown, used or expired; run `clusterctl ui` again");
		return;
	}
	make_login_token(exchange->http, expires, token);
	json_begin_object(&exchange->json, NULL);
	json_write_string(&exchange->json, "token", token);
	json_write_int(&exchange->json, "expires_ms", expires);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

/* clang-format off */
const struct route login_routes[] = {
	{"POST", "/v1/login/codes", "createLoginCode", "Create a single-use login code for a browser", create_code,
	 .request = BODY(CREATE_LOGIN_CODE), .response = "{url:string,code:string,expires_in_ms:integer}"},
	{"POST", "/v1/login", "logIn", "Exchange a login code for a token that lasts 12 hours", log_in,
	 .parameters = PARAMETERS(MEMBER("code", AS_TEXT, "The login code", .required = true)),
	 .response = "{token:string,expires_ms:integer}", .is_public = true},
	{.method = NULL},
};
/* clang-format on */
