/* Writes Caddy's configurations, in the JSON that both 2.6 and later versions accept. A reload would cut every WebSocket,
 * so the front Caddy knows no route and no certificate. It asks the task that has started it, for each request and for each
 * handshake. The administration port stays off, because it would be open to every program on the node. */
#include "apps/ingress/caddy.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "workflow/jobs/route.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

/* Appends a text that has ' in place of ", with the next JSON value in place of each @. */
static void fill(struct buffer *out, const char *text, const struct slice *values)
{
	for (; *text != '\0'; text++) {
		if (*text == '@')
			buffer_append_slice(out, *values++);
		else
			buffer_append_char(out, *text == '\'' ? '"' : *text);
	}
}

#define COMMON                                                       \
	"'admin': {'disabled': true, 'config': {'persist': false}}," \
	"'storage': {'module': 'file_system', 'root': '" CADDY_STORAGE "'}"

#define TAKE_TASKS                                                                  \
	"{'handle': [{'handler': 'vars', 'to1': '{http.reverse_proxy.header.To1}'," \
	" 'to2': '{http.reverse_proxy.header.To2}', 'to3': '{http.reverse_proxy.header.To3}'}]}"

/* The response 204 names the tasks, 205 also has options (ingress/options.c), and any other goes to the client.
 * Each lookup has its own connection: Caddy keeps the
 * address to dial in the request, so a pool could dial late, and take a connection to a task for one to this socket.
 *
 * Caddy tries another task only after a failed connect, because no method is called NONE. Below that, Go's transport
 * resends an idempotent request without a body when a reused connection closes. Only giving up the pool would stop that. */
static const char handlers[] =
	"[{'handle': [{'handler': 'reverse_proxy', 'trusted_proxies': @, 'rewrite': {'method': 'GET'},"
	" 'upstreams': [{'dial': 'unix/" CADDY_LOOKUP_SOCKET "'}],"
	" 'transport': {'protocol': 'http', 'keep_alive': {'enabled': false}, 'compression': false},"
	" 'headers': {'request': {'delete': ['Expect', 'Upgrade', 'Connection'],"
	"  'set': {'" CADDY_BODY_SIZE "': ['{http.request.header.Content-Length}']}}},"
	" 'handle_response': [{'match': {'status_code': [204]}, 'routes': [" TAKE_TASKS "]},"
	"  {'match': {'status_code': [205]}, 'routes': [" TAKE_TASKS "@]}]}, @]}]";

static const char to_tasks[] =
	"{'handler': 'reverse_proxy', 'trusted_proxies': @,"
	" 'upstreams': [{'dial': '{http.vars.to1}'}, {'dial': '{http.vars.to2}'}, {'dial': '{http.vars.to3}'}],"
	" 'load_balancing': {'selection_policy': {'policy': 'round_robin'}, 'try_duration': '10s',"
	"  'try_interval': '50ms', 'retry_match': [{'method': ['NONE']}]},"
	" 'transport': {'protocol': 'http', 'dial_timeout': '3s', 'response_header_timeout': '@ms',"
	"  'keep_alive': {'probe_interval': '2s', 'max_idle_conns_per_host': 64, 'idle_timeout': '2m'}}}";

static void write_proxy(struct slice proxies, long long timeout_ms, struct buffer *out)
{
	struct buffer number = BUFFER_EMPTY;
	buffer_append_decimal(&number, timeout_ms);
	fill(out, to_tasks, (struct slice[]){proxies, buffer_slice(&number)});
	buffer_finish(&number);
}

/* Appends a route that copies a header of the lookup's answer into the variable of that name. */
static void take_header(const char *name, struct buffer *out)
{
	fill(out, ", {'handle': [{'handler': 'vars', '@': '{http.reverse_proxy.header.@}'}]}",
	     (struct slice[]){slice_of(name), slice_of(name)});
}

static void write_header_slots(const char *side, const char *handler, struct buffer *out)
{
	for (unsigned i = 0; i < ROUTE_HEADERS_MAX; i++) {
		char name[32];
		char value[32];
		snprintf(name, sizeof name, "%s-Name%u", side, i);
		snprintf(value, sizeof value, "%s-Value%u", side, i);
		take_header(name, out);
		take_header(value, out);
		fill(out,
		     ", {'match': [{'not': [{'vars': {'@': ['']}}]}],"
		     " 'handle': [{'handler': 'headers', @ 'set': {'{http.vars.@}': ['{http.vars.@}']}}}]}",
		     (struct slice[]){slice_of(name), slice_of(handler), slice_of(name), slice_of(value)});
	}
}

/* Caddy's limits take no variables, so each value has a handler. Without a timeout, a request goes on to the usual one. */
static void write_options(struct slice proxies, struct buffer *out)
{
	static const int seconds[] = ROUTE_TIMEOUT_SECONDS;
	write_header_slots("Request", "\"request\": {", out);
	write_header_slots("Response", "\"response\": {\"deferred\": true,", out);
	take_header("Strip", out);
	take_header("Body-Bits", out);
	take_header("Timeout", out);
	fill(out,
	     ", {'match': [{'not': [{'vars': {'Strip': ['']}}]}],"
	     " 'handle': [{'handler': 'rewrite', 'strip_path_prefix': '{http.vars.Strip}'}]}",
	     NULL);
	for (int bits = ROUTE_BODY_BITS_MIN; bits <= ROUTE_BODY_BITS_MAX; bits++)
		buffer_format(out,
		              ", {\"match\": [{\"vars\": {\"Body-Bits\": [\"%d\"]}}],"
		              " \"handle\": [{\"handler\": \"request_body\", \"max_size\": %lld}]}",
		              bits, 1LL << bits);
	for (size_t i = 0; i < sizeof seconds / sizeof *seconds; i++) {
		buffer_format(out, ", {\"match\": [{\"vars\": {\"Timeout\": [\"%d\"]}}], \"handle\": [", seconds[i]);
		write_proxy(proxies, seconds[i] * 1000LL, out);
		buffer_append_string(out, "]}");
	}
}

/* Without an issuer of its own, the policy would get the public ones. It is never used, and leads nowhere. */
static const char front[] =
	"{" COMMON ", 'apps': {'tls': {'disable_ocsp_stapling': true, 'automation': {'policies': [{"
	" 'issuers': [{'module': 'acme', 'ca': 'https://127.0.0.1:1/', 'test_ca': 'https://127.0.0.1:1/'}],"
	" 'get_certificate': [{'via': 'http', 'url': @}]}]}},"
	"'http': {'grace_period': '10s', 'http_port': @, 'https_port': @, 'servers': {"
	" 'http': {'listen': [':@'], 'automatic_https': {'disable': true}, 'protocols': ['h1'], 'routes': @},"
	" 'https': {'listen': [':@'], 'automatic_https': {'disable': true}, 'protocols': ['h1', 'h2'], 'routes': @,"
	"  'tls_connection_policies': [{}]}}}}}";

void caddy_write_front(struct slice options, const char *certificates_url, struct buffer *out)
{
	struct buffer routes = BUFFER_EMPTY;
	struct buffer with_options = BUFFER_EMPTY;
	struct buffer proxy = BUFFER_EMPTY;
	struct buffer url = BUFFER_EMPTY;
	struct slice proxies = json_get(options, "trusted_proxies");
	struct slice http = json_get(options, "http_port");
	struct slice https = json_get(options, "https_port");
	write_options(proxies, &with_options);
	write_proxy(proxies, json_get_number(options, "response_timeout_ms"), &proxy);
	json_write_string(&(struct json_writer){.out = &url}, NULL, certificates_url);
	fill(&routes, handlers, (struct slice[]){proxies, buffer_slice(&with_options), buffer_slice(&proxy)});
	fill(out, front,
	     (struct slice[]){buffer_slice(&url), http, https, http, buffer_slice(&routes), https,
	                      buffer_slice(&routes)});
	buffer_finish(&url);
	buffer_finish(&proxy);
	buffer_finish(&with_options);
	buffer_finish(&routes);
}

/* The authority asks the front Caddy of any node, so nobody uses the port on which this one solves challenges. */
void caddy_write_order(struct slice settings, const char *host, unsigned port, struct buffer *out)
{
	static const char order[] =
		"{" COMMON ", 'logging': {'logs': {'default': {'level': 'INFO', 'encoder': {'format': 'json'}}}},"
		"'apps': {'tls': {'disable_ocsp_stapling': true, 'certificates': {'automate': ['@']},"
		" 'automation': {'policies': [{'issuers': [{'module': 'acme', 'ca': @, 'test_ca': @, 'email': @,"
		"  'trusted_roots_pem_files': [@], 'challenges': {'bind_host': '127.0.0.1',"
		"   'http': {'alternate_port': @}, 'tls-alpn': {'disabled': true}}}]}]}}}}";
	struct buffer number = BUFFER_EMPTY;
	struct slice directory = json_get(settings, "directory");
	bool has_root = json_kind(json_get(settings, "acme_root")) == JSON_STRING;
	buffer_append_decimal(&number, port);
	fill(out, order,
	     (struct slice[]){slice_of(host), directory, directory, json_get(settings, "email"),
	                      has_root ? SLICE("\"" CADDY_ACME_ROOT "\"") : SLICE(""), buffer_slice(&number)});
	buffer_finish(&number);
}

/* As Caddy turns a text into the name of a file. */
static void append_file_name(struct buffer *out, struct slice text)
{
	for (size_t i = 0; i < text.size; i++) {
		char c = text.data[i];
		if (c == '+')
			buffer_append_string(out, "_plus_");
		else if (c == ':' || c == '/')
			buffer_append_char(out, '-');
		else if (isalnum((unsigned char)c) || strchr("_@.-", c) != NULL)
			buffer_append_char(out, (char)tolower((unsigned char)c));
	}
}

static void append_authority(struct slice settings, const char *kind, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	const char *url = json_get_text(settings, "directory", &text);
	url += strncmp(url, "https://", strlen("https://")) == 0 ? strlen("https://") : 0;
	struct slice authority = {url, strcspn(url, "?")};
	while (authority.size > 0 && url[authority.size - 1] == '/')
		authority.size--;
	buffer_format(out, CADDY_STORAGE "/%s/", kind);
	append_file_name(out, authority);
	buffer_finish(&text);
}

void caddy_account_path(struct slice settings, struct buffer *out)
{
	struct buffer text = BUFFER_EMPTY;
	const char *email = json_get_text(settings, "email", &text);
	append_authority(settings, "acme", out);
	buffer_append_string(out, "/users/");
	append_file_name(out, slice_of(email));
	buffer_append_char(out, '/');
	append_file_name(out, (struct slice){email, strcspn(email, "@")});
	buffer_finish(&text);
}

void caddy_certificate_path(struct slice settings, const char *host, struct buffer *out)
{
	append_authority(settings, "certificates", out);
	buffer_format(out, "/%s/%s", host, host);
}
