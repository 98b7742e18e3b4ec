/* Applies the options of a route to a lookup of the front Caddy. A request with a wrong login or too large a body is refused
 * here. For the rest, the headers of the answer select handlers that apps/ingress/caddy.c has prepared. */
#include "ingress/ingress.h"

#include "base/hex.h"
#include "base/memory.h"
#include "workflow/jobs/route.h"

#include <event2/buffer.h>
#include <event2/http.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <strings.h>

#define BASIC "Basic "

/* `digests` has one on each line. */
static bool is_known_login(struct slice digests, const char *header)
{
	if (header == nullptr || strncasecmp(header, BASIC, strlen(BASIC)) != 0)
		return false;
	const char *encoded = header + strlen(BASIC);
	size_t length = strlen(encoded);
	unsigned char *login = mem_alloc(length + 1);
	int size = length >= 4 ? EVP_DecodeBlock(login, (const unsigned char *)encoded, (int)length) : -1;
	unsigned char digest[SHA256_DIGEST_LENGTH];
	char hex[2 * sizeof digest + 1];
	bool is_known = false;
	if (size >= 3) { /* OpenSSL counts the padding. */
		size -= (encoded[length - 1] == '=') + (encoded[length - 2] == '=');
		hex_encode(SHA256(login, (size_t)size, digest), sizeof digest, hex);
		for (size_t at = 0; at + sizeof hex <= digests.size; at += sizeof hex)
			is_known = CRYPTO_memcmp(digests.data + at, hex, sizeof hex - 1) == 0 || is_known;
	}
	mem_free(login);
	return is_known;
}

static bool refuse(struct evhttp_request *request, int status, const char *text)
{
	evbuffer_add(evhttp_request_get_output_buffer(request), text, strlen(text));
	evhttp_send_reply(request, status, nullptr, nullptr);
	return true;
}

bool options_refuse(const struct ingress_table *table, const struct ingress_route *route,
                    struct evhttp_request *request)
{
	if (route->options.size == 0)
		return false;
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	const struct slice digests = table_value(table, LOGINS, route->auth);
	const char *size = evhttp_find_header(headers, CADDY_BODY_SIZE);
	long long most = json_get_number(route->options, "max_body");
	if (route->auth[0] != '\0' && digests.size == 0)
		return refuse(request, 503, "the secret of this route is missing, or has no line USER:PASSWORD\n");
	if (route->auth[0] != '\0' && !is_known_login(digests, evhttp_find_header(headers, "Authorization"))) {
		evhttp_add_header(evhttp_request_get_output_headers(request), "WWW-Authenticate",
		                  "Basic realm=\"restricted\", charset=\"UTF-8\"");
		return refuse(request, 401, "");
	}
	if (most > 0 && size != nullptr && strtoll(size, nullptr, 10) > most)
		return refuse(request, 413, "the body is larger than this route allows\n");
	return false;
}

static void add_number(struct evkeyvalq *headers, const char *name, long long number)
{
	char text[24];
	snprintf(text, sizeof text, "%lld", number);
	evhttp_add_header(headers, name, text);
}

static void add_headers(struct evkeyvalq *headers, const char *side, struct slice object)
{
	struct json_iterator iterator;
	struct buffer text = BUFFER_EMPTY;
	struct slice key;
	struct slice value;
	char name[32];
	if (json_kind(object) != JSON_OBJECT)
		return;
	json_iterate(&iterator, object);
	for (unsigned i = 0; json_next(&iterator, &key, &value); i++) {
		snprintf(name, sizeof name, "%s-Name%u", side, i);
		buffer_clear(&text);
		buffer_append_slice(&text, key); /* The name of a header has nothing to escape. */
		evhttp_add_header(headers, name, buffer_string(&text));
		snprintf(name, sizeof name, "%s-Value%u", side, i);
		evhttp_add_header(headers, name, json_text(value, &text));
	}
	buffer_finish(&text);
}

void options_describe(const struct ingress_route *route, struct evhttp_request *request)
{
	struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
	long long most = json_get_number(route->options, "max_body");
	size_t length = strlen(route->path);
	int bits = ROUTE_BODY_BITS_MIN;
	while (bits < ROUTE_BODY_BITS_MAX && most > 1LL << bits)
		bits++;
	if (most > 0)
		add_number(headers, "Body-Bits", bits);
	add_number(headers, "Timeout", json_get_number(route->options, "timeout_ms") / 1000);
	if (json_get_bool(route->options, "strip_path")) {
		char *prefix = mem_format("%.*s", (int)(length - (route->path[length - 1] == '/')), route->path);
		evhttp_add_header(headers, "Strip", prefix);
		mem_free(prefix);
	}
	add_headers(headers, "Request", json_get(route->options, "request_headers"));
	add_headers(headers, "Response", json_get(route->options, "response_headers"));
}
