/* The routes that create and revoke links, and those that a link opens. link_auth.c has checked the link by the time a
 * handler of the latter runs, and has put its instance into exchange->id. No GET request changes anything. */
#include "http/workers.h"

#include "base/hex.h"
#include "base/utf8.h"
#include "workflow/types/encoded_value.h"

#include <ctype.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <strings.h>
#include <sys/random.h>

#define BODY_MAX (8u << 20) /* the largest value_max */
#define HEADERS_MAX 100

/* --- creating --- */

static void reply_created(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	static const char *const members[] = {"id", "kind", "expires_ms"};
	struct slice value = SLICE("\"\"");
	json_member(payload, SLICE("link"), &value);
	char *url = mem_format("%s%s", exchange->http->link_url, unquote(exchange, value));
	json_begin_object(&exchange->json, NULL);
	json_write_string(&exchange->json, "url", url);
	for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
		if (json_member(payload, slice_of(members[i]), &value))
			json_write_raw(&exchange->json, members[i], value);
	}
	json_end_object(&exchange->json);
	reply_json(exchange);
	mem_free(url);
}

/* An empty signal is most likely an unset variable, and would give a read link. */
static void create_link(struct exchange *exchange)
{
	const struct parameter_value *key = parameter_find(exchange, "key");
	const struct parameter_value *call = parameter_find(exchange, "call");
	struct call_name name;
	if ((parameter_find(exchange, "ttl") != NULL && parameter_number(exchange, "ttl") == 0) ||
	    (parameter_find(exchange, "signal") != NULL && parameter_text(exchange, "signal")[0] == '\0')) {
		reply_invalid(exchange, "ttl must be positive, and signal must not be empty");
		return;
	}
	if (call != NULL && !call_name_parse(exchange, call->text, &name))
		return;
	Clusterd__Wire__CreateLink *body = native_bind(exchange);
	if (key != NULL && !slice_is(key->text, "null"))
		body->key = arena_string(&exchange->arena, key->text);
	if (call != NULL) {
		body->worker = worker_id_of(parameter_text(exchange, "worker"));
		body->instance = name.instance;
		body->ref = (uint32_t)name.ref;
		body->attempt = name.attempt;
		body->receipt = name.receipt;
	}
	native_send(&exchange->native, SLICE(""), reply_created);
}

/* --- reading --- */

static void show_instance(struct exchange *exchange)
{
	struct query query = query_begin("");
	char id[24];
	snprintf(id, sizeof id, "%" PRIu64, exchange->id);
	buffer_format(&query.sql,
	              "SELECT 'read' AS kind, %" PRId64 " AS expires_ms, id, process, state, result FROM pi_instance",
	              exchange->link_claims->expires);
	query_add_text(exchange, &query, "WHERE id = ?", id);
	query_reply_instance(exchange, &query, id);
}

static bool wants_page(const struct exchange *exchange)
{
	const char *accept = exchange_header(exchange, "Accept");
	return accept != NULL && strncmp(accept, "text/html", strlen("text/html")) == 0;
}

static void append_html(struct buffer *out, const char *text)
{
	for (; *text != '\0'; text++) {
		if (strchr("<>&\"'", *text) != NULL)
			buffer_format(out, "&#%d;", *text);
		else
			buffer_append_char(out, *text);
	}
}

/* A browser cannot send the header Idempotency-Key, so each form has a key in its URL. Returns false without random bytes. */
static bool append_form(struct exchange *exchange, struct buffer *page)
{
	unsigned char key[16];
	if (getrandom(key, sizeof key, 0) != sizeof key)
		return false;
	buffer_append_string(page, "<form method=\"post\" action=\"?idempotency_key=");
	hex_append(page, key, sizeof key);
	if (parameter_find(exchange, "value") != NULL)
		buffer_append_string(page, "&amp;value=");
	for (const char *at = parameter_text(exchange, "value"); *at != '\0'; at++)
		buffer_format(page, isalnum((unsigned char)*at) ? "%c" : "%%%02X", (unsigned char)*at);
	buffer_append_string(page, "\"><button>Confirm</button></form>\n");
	return true;
}

/* For a person who follows a signal link from a mail. Mail scanners follow it too, so only the button sends the signal. */
static void reply_page(struct exchange *exchange, bool sent)
{
	struct buffer *page = &exchange->out;
	buffer_append_string(page,
	                     "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\">"
	                     "<meta name=\"viewport\" content=\"width=device-width\"><title>Confirm</title>\n<h1>");
	append_html(page, exchange->link_claims->name);
	buffer_append_string(page, "</h1>\n<p>");
	append_html(page, parameter_text(exchange, "value"));
	buffer_append_string(page, sent ? "</p>\n<p>Your answer has been sent.</p>\n" : "</p>\n");
	if (!sent && !append_form(exchange, page)) {
		buffer_clear(page);
		reply_error(exchange, ERR_IO, "cannot get random numbers from the system");
		return;
	}
	exchange_set_header(exchange, "Content-Security-Policy",
	                    "default-src 'none'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'");
	exchange_set_header(exchange, "Referrer-Policy", "same-origin");
	reply_bytes(exchange, 200, "text/html; charset=utf-8", buffer_slice(page));
}

static void show_link(struct exchange *exchange)
{
	const struct link_claims *link = exchange->link_claims;
	if (link->kind == LINK_READ) {
		show_instance(exchange);
	} else if (link->kind == LINK_SIGNAL && wants_page(exchange)) {
		reply_page(exchange, false);
	} else {
		json_begin_object(&exchange->json, NULL);
		json_write_string(&exchange->json, "kind", link_kind_name(link->kind));
		json_write_int(&exchange->json, "expires_ms", link->expires);
		json_write_string(&exchange->json, "name", link->name);
		json_end_object(&exchange->json);
		reply_json(exchange);
	}
}

static void require_instance(struct exchange *exchange, exchange_step *next)
{
	query_require_id(exchange, "pi_instance", "workflow", next);
}

static void get_published(struct exchange *exchange)
{
	require_instance(exchange, list_published);
}

static void get_streams(struct exchange *exchange)
{
	require_instance(exchange, list_streams);
}

/* --- signalling --- */

static struct slice keep(struct exchange *exchange, struct buffer *take_text)
{
	struct slice kept = {arena_string(&exchange->arena, buffer_slice(take_text)), take_text->size};
	buffer_finish(take_text);
	return kept;
}

static void signalled(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	if (wants_page(exchange))
		reply_page(exchange, true);
	else
		reply_payload(exchange, response, payload);
}

static void send_signal(struct exchange *exchange)
{
	const char *type = exchange_header(exchange, "Content-Type");
	struct slice value = exchange->body;
	struct buffer quoted = BUFFER_EMPTY;
	if (value.size == 0) {
		value = slice_of(parameter_text(exchange, "value"));
	} else if (!utf8_is_text(value)) {
		reply_invalid(exchange, "the value of a signal must be JSON or UTF-8 text");
		return;
	} else if ((type == NULL || strcasestr(type, "json") == NULL) && json_check(value, NULL) != 0) {
		json_quote(&quoted, value);
		value = keep(exchange, &quoted);
	}
	/* A value that no worker can decode would block the instance. */
	if (json_check(value, NULL) == 0 && value_is_encoded(MACHINE_VERSION, value)) {
		reply_invalid(exchange,
		              "the value of a link's signal cannot have the form of an encoded value ($encoded)");
		return;
	}
	Clusterd__Wire__Signal *body = native_prepare(exchange, &exchange->native, BODY(SIGNAL));
	body->instance = exchange->id;
	body->name = exchange->link_claims->name;
	body->key = exchange->link_claims->key;
	native_send(&exchange->native, value, signalled);
}

/* --- webhooks --- */

static void write_body(struct json_writer *json, struct slice body)
{
	bool is_text = utf8_is_text(body);
	char *digits = is_text ? NULL : mem_alloc(body.size / 3 * 4 + 5);
	if (!is_text)
		body = (struct slice){digits,
		                      (size_t)EVP_EncodeBlock((unsigned char *)digits, (const unsigned char *)body.data,
		                                              (int)body.size)};
	json_write_slice(json, "body", body);
	json_write_bool(json, "base64", !is_text);
	mem_free(digits);
}

/* Two names that are not ASCII could become the same key in JSON. */
static bool is_passed_on(const struct exchange *exchange, const char *name)
{
	for (const char *at = name; *at != '\0'; at++) {
		if (*at <= ' ' || *at > '~')
			return false;
	}
	return exchange->link_claims->credentials ||
	       (strcasecmp(name, "Authorization") != 0 && strcasecmp(name, "Proxy-Authorization") != 0 &&
	        strcasecmp(name, "Cookie") != 0);
}

/* The values of a repeated header are joined with commas. Returns false if there are too many headers. */
static bool write_headers(struct exchange *exchange, struct json_writer *json)
{
	struct evkeyvalq *headers = evhttp_request_get_input_headers(exchange->request);
	struct buffer joined = BUFFER_EMPTY;
	struct evkeyval *header;
	size_t count = 0;
	TAILQ_FOREACH (header, headers, next)
		count++;
	if (count > HEADERS_MAX)
		return false;
	json_begin_object(json, "headers");
	TAILQ_FOREACH (header, headers, next) {
		if (!is_passed_on(exchange, header->key) || evhttp_find_header(headers, header->key) != header->value)
			continue;
		buffer_clear(&joined);
		for (const struct evkeyval *same = header; same != NULL; same = TAILQ_NEXT(same, next)) {
			if (strcasecmp(same->key, header->key) == 0)
				buffer_format(&joined, "%s%s", same != header ? ", " : "", same->value);
		}
		char *name = arena_string(&exchange->arena, slice_of(header->key));
		for (char *at = name; *at != '\0'; at++)
			*at = (char)tolower((unsigned char)*at);
		json_write_slice(json, name, buffer_slice(&joined));
	}
	json_end_object(json);
	buffer_finish(&joined);
	return true;
}

static void started(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)payload;
	json_begin_object(&exchange->json, NULL);
	json_write_uint(&exchange->json, "id", response->started->instance);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void start_workflow(struct exchange *exchange)
{
	const char *query = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(exchange->request));
	struct buffer args = BUFFER_EMPTY;
	struct json_writer json = {.out = &args};
	json_begin_object(&json, NULL);
	json_begin_object(&json, "request");
	write_body(&json, exchange->body);
	bool fits = write_headers(exchange, &json);
	json_write_string(&json, "query", query != NULL ? query : "");
	json_end_object(&json);
	json_end_object(&json);
	struct slice payload = keep(exchange, &args);
	if (!fits) {
		reply_problem(exchange, 413, "too_large", "a webhook can have at most %d headers", HEADERS_MAX);
		return;
	}
	Clusterd__Wire__Start *body = native_prepare(exchange, &exchange->native, BODY(START));
	body->process = exchange->link_claims->name;
	native_send(&exchange->native, payload, started);
}

/* A control character takes up to six bytes in JSON. */
static bool may_fit(struct slice body)
{
	size_t size = body.size;
	for (size_t i = 0; i < body.size && size <= BODY_MAX; i++)
		size += (unsigned char)body.data[i] < ' ' && body.data[i] != '\n' ? 5 : 0;
	return size <= BODY_MAX;
}

static void use_link(struct exchange *exchange)
{
	if (!may_fit(exchange->body))
		reply_error(exchange, ERR_LIMIT, "the body is larger than any value can be (setting value_max)");
	else if (exchange->link_claims->kind == LINK_SIGNAL)
		send_signal(exchange);
	else
		start_workflow(exchange);
}

#define CREATED "Link{url:string,id:string,kind:(read|signal|start),expires_ms:integer}"
#define TTL(usual) MEMBER("ttl", AS_DURATION, "How long it is valid; default: " usual, .field = "ttl_ms")
#define SIGNAL_KEY MEMBER("key", AS_JSON, "The key of the signal")
#define LINK PATH("link", AS_TEXT, "The link, which starts with cdl_")
#define VALUE QUERY("value", AS_TEXT, "For a signal link: the value as JSON, if the body is empty")
#define FORM_KEY QUERY("idempotency_key", AS_TEXT, "For a signal link: used if there is no header Idempotency-Key")
#define READ (1u << LINK_READ)
#define POSTED (1u << LINK_SIGNAL | 1u << LINK_START)

/* clang-format off */
const struct route link_routes[] = {
	{"POST", "/v1/instances/{id}/links", "createInstanceLink", "Create a link that reads or signals an instance",
	 create_link, .request = BODY(CREATE_LINK), .response = CREATED,
	 .parameters = PARAMETERS(INSTANCE, TTL("24h, or with a signal, no limit"),
		MEMBER("signal", AS_TEXT, "The signal that it sends; without one it is a read link", .field = "signal"),
		SIGNAL_KEY)},
	{"POST", "/v1/workflows/{name}/links", "createStartLink", "Create a link that starts a workflow for each webhook",
	 create_link, .request = BODY(CREATE_LINK), .tokens = FOR_ROLES, .response = CREATED,
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the workflow", .field = "workflow"), TTL("no limit"),
		MEMBER("credentials", AS_BOOL, "Also pass on the headers Authorization and Cookie", .field = "credentials"))},
	{"POST", "/v1/workers/links", "createCallLink", "Create a signal link for the instance of a worker's call",
	 create_link, .request = BODY(CREATE_CALL_LINK), .response = CREATED,
	 .parameters = PARAMETERS(MEMBER("worker", AS_TEXT, "The id that the worker polls with", .required = true),
		MEMBER("call", AS_TEXT, "A call that it was given", .required = true), TTL("no limit"),
		MEMBER("signal", AS_TEXT, "The signal that it sends", .field = "signal", .required = true), SIGNAL_KEY)},
	{"POST", "/v1/links/revoke", "revokeLinks", "Revoke links that have been created so far", handle_native,
	 .request = BODY(REVOKE_LINKS),
	 .parameters = PARAMETERS(MEMBER("link", AS_TEXT, "The URL or the id of one link", .field = "link"),
		MEMBER("instance", AS_NUMBER, "Or the links of this instance", .field = "instance"),
		MEMBER("workflow", AS_TEXT, "Or the start links of this workflow", .field = "workflow"),
		MEMBER("issuer", AS_TEXT, "Or the links that this token, or job:NAME, has created", .field = "issuer"),
		MEMBER("all", AS_BOOL, "Or all links", .field = "all"))},
	{"GET", "/v1/links/{link}", "getLink", "Show what a link is for, and the instance of a read link", show_link,
	 .links = READ | POSTED, .parameters = PARAMETERS(LINK, VALUE), .other_response = "text/html",
	 .response = "{kind:(read|signal|start),expires_ms:integer,name?:string,id?:integer,process?:string,state?:string,"
	             "result?:any}"},
	{"POST", "/v1/links/{link}", "useLink", "Send the signal of a link, or start its workflow", use_link,
	 .links = POSTED, .body = "*/*", .parameters = PARAMETERS(LINK, VALUE, FORM_KEY), .other_response = "text/html",
	 .response = "{id?:integer,warning?:string}"},
	{"GET", "/v1/links/{link}/published", "listPublishedByLink", "List the values that the instance has published",
	 get_published, .links = READ, .response = PUBLISHED_LIST,
	 .parameters = PARAMETERS(LINK, QUERY("after", AS_TEXT, "The `next` of the previous page"))},
	{"GET", "/v1/links/{link}/streams", "listStreamsByLink", "List the streams of the instance", get_streams,
	 .links = READ, .response = STREAM_LIST,
	 .parameters = PARAMETERS(LINK, AFTER_STREAM)},
	{"GET", "/v1/links/{link}/streams/{name}", "followChunksByLink", "Follow a stream as Server-Sent Events",
	 follow_chunks, .links = READ, .response = "text/event-stream",
	 .parameters = PARAMETERS(LINK, STREAM_NAME, AFTER_CHUNK, SUCCESSFUL, LAST_CHUNK)},
	{"GET", "/v1/links/{link}/streams/{name}/chunks", "listChunksByLink", "Read a page of a stream", list_chunks,
	 .links = READ, .response = CHUNK_PAGE, .parameters = PARAMETERS(LINK, STREAM_NAME, AFTER_CHUNK, SUCCESSFUL)},
	{.method = NULL},
};
/* clang-format on */
