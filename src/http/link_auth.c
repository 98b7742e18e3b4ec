/* Decides about requests that are made with a link instead of a token, and about who gets to see a usable link. The link
 * is part of the path. Its signature and expiry are checked here, and a server is then asked whether it was revoked. */
#include "http/internal.h"

#include <event2/http.h>
#include <strings.h>

/* --- options --- */

/* Returns the size of the scheme and "://", or 0. */
static size_t scheme_size(const char *url)
{
	return strncmp(url, "http://", 7) == 0 ? 7 : strncmp(url, "https://", 8) == 0 ? 8 : 0;
}

static bool is_plain_url(const char *url)
{
	for (const char *at = url; *at != '\0'; at++) {
		if (*at <= ' ' || *at > '~' || strchr("?#\"\\", *at) != NULL)
			return false;
	}
	return scheme_size(url) != 0 && strcspn(url + scheme_size(url), "/") != 0;
}

int link_options_check(const struct http_options *options, struct error *error)
{
	if (options->link_url != NULL && !is_plain_url(options->link_url))
		return error_set(error, ERR_INVALID,
		                 "--http-link-url must be a URL such as https://example.com, not \"%s\"",
		                 options->link_url);
	for (const char *at = options->origins; at != NULL && *at != '\0'; at += strspn(at, ", ")) {
		struct slice origin = {at, strcspn(at, ", ")};
		size_t scheme = scheme_size(at);
		if (origin.size != 0 && !slice_is(origin, "*") &&
		    (scheme == 0 || scheme == origin.size || strcspn(at + scheme, "/*, ") != origin.size - scheme))
			return error_set(
				error, ERR_INVALID,
				"--http-origins must have origins such as https://example.com, without a path, or "
				"*; not \"%.*s\"",
				SLICE_ARGS(origin));
		at += origin.size;
	}
	return 0;
}

char *link_url_create(const char *base)
{
	return mem_format("%.*s" LINK_PATH, (int)strlen(base) - (base[strlen(base) - 1] == '/'), base);
}

/* --- other web sites --- */

static bool is_own_origin(const struct exchange *exchange, const char *origin)
{
	const char *url = exchange->http->link_url;
	size_t size = scheme_size(url) + strcspn(url + scheme_size(url), "/");
	return is_same_origin(origin, exchange_header(exchange, "Host")) ||
	       (strlen(origin) == size && strncasecmp(origin, url, size) == 0);
}

bool link_check_origin(struct exchange *exchange)
{
	const char *origin = exchange_header(exchange, "Origin");
	exchange_set_header(exchange, "Vary", "Origin");
	if (origin != NULL && !is_own_origin(exchange, origin)) {
		if (!list_has_name(exchange->http->options.origins, slice_of(origin))) {
			reply_problem(exchange, 403, "forbidden",
			              "pages from \"%.200s\" cannot use links; add that origin to --http-origins",
			              origin);
			return false;
		}
		exchange_set_header(exchange, "Access-Control-Allow-Origin", origin);
	}
	if (evhttp_request_get_command(exchange->request) != EVHTTP_REQ_OPTIONS)
		return true;
	exchange_set_header(exchange, "Access-Control-Allow-Methods", "GET, POST");
	exchange_set_header(exchange, "Access-Control-Allow-Headers",
	                    "Content-Type, Idempotency-Key, Last-Event-ID, Cache-Control");
	exchange_set_header(exchange, "Access-Control-Max-Age", "600");
	reply_bytes(exchange, 200, "text/plain", SLICE(""));
	return false;
}

/* --- the link --- */

bool link_check_expiry(struct exchange *exchange)
{
	if (exchange->link_claims->expires > loop_wall(exchange->http->loop))
		return true;
	reply_problem(exchange, 401, "unauthorized", "the link has expired");
	return false;
}

static bool check_failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (error->code == ERR_DENIED)
		reply_problem(exchange, 401, "unauthorized", "%s", error->text);
	return error->code == ERR_DENIED;
}

static void checked(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	(void)payload;
	const struct link_claims *link = exchange->link_claims;
	exchange->id = link->instance;
	if ((exchange->route->links & 1u << link->kind) != 0)
		exchange->route->handle(exchange);
	else
		reply_problem(exchange, 403, "forbidden", "a %s link does not allow %s %s", link_kind_name(link->kind),
		              exchange->route->method, exchange->route->path);
}

bool link_is_webhook(const struct exchange *exchange)
{
	struct link_claims link;
	return node_verify_link(exchange->http->node, parameter_find(exchange, "link")->text, &link) &&
	       link.kind == LINK_START;
}

void link_authenticate(struct exchange *exchange)
{
	struct link_claims link;
	if (!node_verify_link(exchange->http->node, parameter_find(exchange, "link")->text, &link)) {
		reply_problem(exchange, 401, "unauthorized",
		              "the link is not valid: it is incomplete, altered or sealed, or the cluster secret has "
		              "changed");
		return;
	}
	exchange_set_user(exchange, POOL_LINKS);
	exchange->link_claims = mem_copy(&link, sizeof link);
	native_prepare(exchange, &exchange->native, BODY(CHECK_LINK));
	exchange->native.failed = check_failed;
	native_send(&exchange->native, SLICE(""), checked);
}

/* --- links in values --- */

/* The routes whose responses are about the values of one instance. In all others, links stay sealed. */
static bool shows_values(const struct route *route)
{
	static const char *const names[] = {"startWorkflow",    "getInstance", "listPublished",     "listChunks",
	                                    "followChunks",     "readJournal", "readJournalOfCall", "sendRequest",
	                                    "requestWithStart", "getRequest",  "listRequests"};
	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
		if (strcmp(route->name, names[i]) == 0)
			return true;
	}
	return route->links != 0;
}

/* Returns the instance whose links the caller may see, LINKS_OF_ALL, or 0. A token sees only links that it could create
 * itself, except that a worker sees what its function saw. */
static uint64_t entitlement(struct exchange *exchange, const Clusterd__Wire__Response *response)
{
	if (exchange->link_claims != NULL)
		return exchange->link_claims->kind == LINK_READ ? exchange->link_claims->instance : 0;
	const struct credential *credential = node_credential(exchange->http->node, exchange->identity);
	if (credential == NULL || credential->role == TOKEN_ROLE_VIEW || credential->role == TOKEN_ROLE_READ ||
	    credential->role == TOKEN_ROLE_TASK)
		return 0;
	if (credential->role != TOKEN_ROLE_APP)
		return LINKS_OF_ALL;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_FINISHED)
		return response->finished->instance;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_REPLY)
		return response->reply->instance;
	return exchange->id != 0 ? exchange->id : (uint64_t)parameter_number(exchange, "id");
}

void links_reveal(struct exchange *exchange, const Clusterd__Wire__Response *response, char *payload, size_t size)
{
	uint64_t instance = size != 0 && shows_values(exchange->route) ? entitlement(exchange, response) : 0;
	if (instance != 0)
		node_unseal_links(exchange->http->node, payload, size, instance);
}
