/* Finds a request's route, checks its caller and its parameters against the route table, and runs the handler. */
#include "base/utf8.h"
#include "http/internal.h"
#include "lang/parser.h"
#include "records/cluster_id.h"

#include <assert.h>
#include <ctype.h>
#include <event2/buffer.h>
#include <event2/http.h>
#include <openssl/evp.h>
#include <stdlib.h>

#define LIMIT_DEFAULT 100
#define LIMIT_MAX 1000
#define VALUE_MAX (8u << 20) /* the largest value_max */
#define PUBLIC_BODY_MAX 1024
#define ELEMENTS_MAX 10000 /* of an array */

/* clang-format off */
const struct route_group route_groups[] = {
	{"Workflows", workflow_routes}, {"Workflows", event_routes}, {"Workflows", file_routes},
	{"Workflows", request_routes}, {"Workflows", finished_routes},
	{"Workflows", selection_routes}, {"Workflows", queue_routes},
	{"Workflows", code_routes}, {"Workflows", event_log_routes},
	{"Streams", chunk_routes}, {"Links", link_routes},
	{"Definitions", definition_routes},
	{"Workers", worker_routes}, {"Workers", worker_query_routes},
	{"Jobs", job_routes}, {"Jobs", volume_routes}, {"Jobs", log_routes}, {"Jobs", discovery_routes},
	{"Projects", project_routes},
	{"Keys", key_routes}, {"Keys", lock_routes},
	{"Secrets", secret_routes},
	{"Extensions", rpc_routes},
	{"Backups", backup_routes},
	{"Cluster", cluster_routes}, {"Cluster", metrics_routes}, {"Cluster", usage_routes},
	{"Cluster", openapi_routes}, {"Cluster", topic_routes},
	{"Tokens and audit", access_routes},
	{"Web UI", login_routes}, {"Web UI", ui_routes},
	{NULL, NULL},
};
/* clang-format on */

/* --- values ------------------------------------------------------------------------------------------------------- */

static struct slice percent_decode(struct arena *arena, struct slice text, bool plus_is_space)
{
	char *plain = arena_alloc(arena, text.size + 1);
	size_t size = 0;
	for (size_t i = 0; i < text.size; i++) {
		const char *at = text.data + i;
		if (*at == '%' && i + 2 < text.size && isxdigit((unsigned char)at[1]) &&
		    isxdigit((unsigned char)at[2])) {
			plain[size++] = (char)strtol((char[]){at[1], at[2], '\0'}, NULL, 16);
			i += 2;
		} else {
			plain[size++] = plus_is_space && *at == '+' ? ' ' : *at;
		}
	}
	return (struct slice){plain, size};
}

/* A duration as in .flow files, or a plain 0. */
static bool parse_duration(struct slice text, int64_t *ret_ms)
{
	*ret_ms = 0;
	return slice_is(text, "0") || parser_duration(text, ret_ms) == 0;
}

/* Returns NULL, or what the value should have been. */
static const char *parse_text(enum parameter_type type, struct parameter_value *value)
{
	long long number = 0;
	switch (type) {
	case AS_NUMBER:
	case AS_SIGNED:
		if (json_integer(value->text, type == AS_SIGNED ? INT32_MIN : 0, INT64_MAX, &number) != 0)
			return type == AS_SIGNED ? "an integer" : "a non-negative integer";
		value->number = number;
		return NULL;
	case AS_BOOL:
		value->number = slice_is(value->text, "true") || slice_is(value->text, "1") || value->text.size == 0;
		return value->number || slice_is(value->text, "false") || slice_is(value->text, "0") ? NULL
		                                                                                     : "true or false";
	case AS_DURATION:
		return parse_duration(value->text, &value->number) ? NULL
		                                                   : "a duration such as \"500ms\", \"30s\" or \"5m\"";
	case AS_ARRAY:
		return json_kind(value->text) == JSON_ARRAY ? NULL : "an array";
	case AS_TEXT:
		return utf8_is_text(value->text) ? NULL : "UTF-8 text without NUL";
	case AS_JSON:
		break;
	}
	return NULL;
}

static bool set_value(struct exchange *exchange, const struct parameter *parameter, struct slice text,
                      struct parameter_value *value)
{
	if (value->given) {
		reply_invalid(exchange, "%s is given twice", parameter->name);
		return false;
	}
	*value = (struct parameter_value){.given = true, .text = text};
	const char *expected = parse_text(parameter->type, value);
	if (expected != NULL)
		reply_invalid(exchange, "%s must be %s", parameter->name, expected);
	return expected == NULL;
}

char *unquote(struct exchange *exchange, struct slice string)
{
	struct buffer plain = BUFFER_EMPTY;
	json_unquote(&plain, string);
	char *text = arena_string(&exchange->arena, buffer_slice(&plain));
	buffer_finish(&plain);
	return text;
}

static bool set_member(struct exchange *exchange, const struct parameter *parameter, struct slice json,
                       struct parameter_value *value)
{
	if (json_kind(json) == JSON_NULL && parameter->type != AS_JSON)
		return true;
	if (parameter->type != AS_TEXT && parameter->type != AS_DURATION)
		return set_value(exchange, parameter, json, value);
	if (json_kind(json) != JSON_STRING) {
		reply_invalid(exchange, "%s must be a string", parameter->name);
		return false;
	}
	return set_value(exchange, parameter, slice_of(unquote(exchange, json)), value);
}

/* Returns the parameter's index, or -1 after responding with the names that are allowed. */
static int find_parameter(struct exchange *exchange, const struct parameter *parameters, enum parameter_place place,
                          struct slice name)
{
	for (int i = 0; parameters != NULL && parameters[i].name != NULL; i++) {
		const struct parameter *parameter = &parameters[i];
		if (parameter->place == place && (place == IN_BODY ? json_key_equal(name, slice_of(parameter->name))
		                                                   : slice_is(name, parameter->name)))
			return i;
	}
	struct buffer allowed = BUFFER_EMPTY;
	for (int i = 0; parameters != NULL && parameters[i].name != NULL; i++) {
		if (parameters[i].place == place)
			buffer_format(&allowed, "%s%s", allowed.size != 0 ? ", " : "", parameters[i].name);
	}
	reply_invalid(exchange, "unknown %s \"%.*s\"; expected %s", place == IN_BODY ? "member" : "query parameter",
	              name.size < 100 ? (int)name.size : 100, name.data,
	              allowed.size != 0 ? buffer_string(&allowed) : "none");
	buffer_finish(&allowed);
	return -1;
}

bool parameters_of_object(struct exchange *exchange, const struct parameter *parameters, struct slice object,
                          struct parameter_value *values)
{
	struct json_iterator members;
	struct slice name;
	struct slice json;
	if (json_kind(object) != JSON_OBJECT) {
		reply_invalid(exchange, "expected a JSON object, found %.*s", object.size < 40 ? (int)object.size : 40,
		              object.data);
		return false;
	}
	json_iterate(&members, object);
	while (json_next_outlined(&members, &exchange->outline, &name, &json)) {
		int index = find_parameter(exchange, parameters, IN_BODY, name);
		if (index < 0 || !set_member(exchange, &parameters[index], json, &values[index]))
			return false;
	}
	for (size_t i = 0; parameters != NULL && parameters[i].name != NULL; i++) {
		if (parameters[i].required && !values[i].given) {
			reply_invalid(exchange, "%s is required", parameters[i].name);
			return false;
		}
	}
	return true;
}

bool parameter_bytes(struct exchange *exchange, const struct parameter_value *text,
                     const struct parameter_value *base64, ProtobufCBinaryData *ret_bytes)
{
	if (!base64->given) {
		*ret_bytes = (ProtobufCBinaryData){text->text.size, (uint8_t *)(uintptr_t)text->text.data};
		return true;
	}
	uint8_t *bytes = arena_alloc(&exchange->arena, base64->text.size + 3);
	EVP_ENCODE_CTX *decoder = EVP_ENCODE_CTX_new();
	int size = 0;
	int rest = 0;
	assert(decoder != NULL);
	EVP_DecodeInit(decoder);
	bool valid = strchr(base64->text.data, '-') == NULL && /* OpenSSL would stop there and report success. */
	             EVP_DecodeUpdate(decoder, bytes, &size, (const uint8_t *)base64->text.data,
	                              (int)base64->text.size) >= 0 &&
	             EVP_DecodeFinal(decoder, bytes + size, &rest) == 1;
	EVP_ENCODE_CTX_free(decoder);
	if (!valid || text->given) {
		reply_invalid(exchange, "base64 must be padded standard base64, and cannot be combined with text");
		return false;
	}
	*ret_bytes = (ProtobufCBinaryData){(size_t)size + (size_t)rest, bytes};
	return true;
}

const struct parameter_value *parameter_find(const struct exchange *exchange, const char *name)
{
	const struct parameter *parameters = exchange->route->parameters;
	for (size_t i = 0; parameters != NULL && parameters[i].name != NULL; i++) {
		if (exchange->values[i].given && strcmp(parameters[i].name, name) == 0)
			return &exchange->values[i];
	}
	return NULL;
}

char *parameter_text(const struct exchange *exchange, const char *name)
{
	const struct parameter_value *value = parameter_find(exchange, name);
	return (char *)(uintptr_t)(value != NULL ? value->text.data : "");
}

int64_t parameter_number(const struct exchange *exchange, const char *name)
{
	const struct parameter_value *value = parameter_find(exchange, name);
	return value != NULL ? value->number : 0;
}

void *parameter_array(struct exchange *exchange, const char *name, void *(*read)(struct exchange *, struct slice),
                      size_t *ret_count)
{
	const struct parameter_value *array = parameter_find(exchange, name);
	size_t count = array != NULL ? json_count_outlined(array->text, &exchange->outline) : 0;
	struct json_iterator iterator;
	struct slice key;
	struct slice element;
	*ret_count = 0;
	if (count > ELEMENTS_MAX)
		reply_problem(exchange, 413, "too_large", "%s has more than %d elements", name, ELEMENTS_MAX);
	if (count == 0 || exchange->request == NULL)
		return NULL;
	void **items = arena_alloc(&exchange->arena, count * sizeof *items);
	json_iterate(&iterator, array->text);
	while (exchange->request != NULL && json_next_outlined(&iterator, &exchange->outline, &key, &element))
		items[(*ret_count)++] = read(exchange, element);
	return items;
}

uint32_t page_limit(const struct exchange *exchange)
{
	int64_t limit = parameter_number(exchange, "limit");
	return limit != 0 ? (uint32_t)limit : LIMIT_DEFAULT;
}

/* --- the parts of a request --------------------------------------------------------------------------------------- */

/* Finds the next `segment` parameter, which replaces a "-" in the path, and moves `query` past it. */
static bool next_segment(const char **query, struct slice *ret_encoded)
{
	const size_t prefix = strlen("segment=");
	while (*query != NULL && **query != '\0') {
		struct slice pair = {*query, strcspn(*query, "&")};
		*query += pair.size + (pair.data[pair.size] == '&');
		if (pair.size > prefix && strncmp(pair.data, "segment=", prefix) == 0) {
			*ret_encoded = (struct slice){pair.data + prefix, pair.size - prefix};
			return true;
		}
	}
	return false;
}

static bool has_query_parameter(const struct parameter *parameters, struct slice name)
{
	while (parameters->name != NULL && (parameters->place != IN_QUERY || !slice_is(name, parameters->name)))
		parameters++;
	return parameters->name != NULL;
}

/* `segments` is the number of `segment` parameters that the path has used. */
static bool read_query(struct exchange *exchange, const char *query, size_t segments)
{
	const struct parameter *parameters = exchange->route->parameters;
	while (query != NULL && *query != '\0') {
		size_t size = strcspn(query, "&");
		size_t name_size = strcspn(query, "=&");
		size_t value_at = name_size < size ? name_size + 1 : size;
		struct slice name = percent_decode(&exchange->arena, (struct slice){query, name_size}, true);
		struct slice text = percent_decode(&exchange->arena, (struct slice){query + value_at, size - value_at},
		                                   true);
		query += size + (query[size] == '&');
		if (size == 0)
			continue;
		if (segments > 0 && slice_is(name, "segment")) {
			segments--;
			continue;
		}
		if (exchange->route->links != 0 &&
		    (!has_query_parameter(parameters, name) || link_is_webhook(exchange)))
			continue; /* Mail programs and the senders of webhooks add their own. */
		int index = find_parameter(exchange, parameters, IN_QUERY, name);
		if (index < 0 || !set_value(exchange, &parameters[index], text, &exchange->values[index]))
			return false;
	}
	return true;
}

static bool read_body(struct exchange *exchange)
{
	const struct route *route = exchange->route;
	struct evbuffer *input = evhttp_request_get_input_buffer(exchange->request);
	struct error error = {0};
	size_t size = evbuffer_get_length(input);
	exchange->body = size != 0 ? (struct slice){(const char *)evbuffer_pullup(input, -1), size} : SLICE("");
	if (route->body != NULL && (strchr(route->body, '/') != NULL || size > VALUE_MAX))
		return true; /* It is not JSON, or the node will refuse it for its size. */
	if ((route->is_public || route->links != 0) && size > PUBLIC_BODY_MAX) {
		reply_error(exchange, ERR_LIMIT, "a request without a token can have a body of at most 1 KiB");
		return false;
	}
	exchange->outline.unchecked = route->passed_on;
	if (size != 0 && json_check_outlining(exchange->body, &exchange->outline, &error) != 0) {
		reply_invalid(exchange, "the request body is not valid JSON: %s", error.text);
		return false;
	}
	exchange->is_json = size != 0;
	if (route->body != NULL)
		return true;
	return parameters_of_object(exchange, route->parameters, size != 0 ? json_trim(exchange->body) : SLICE("{}"),
	                            exchange->values);
}

/* The parameters that mean the same in every route. */
static bool check_common(struct exchange *exchange)
{
	const struct parameter_value *limit = parameter_find(exchange, "limit");
	const char *level = parameter_text(exchange, "consistency");
	bool is_list = limit != NULL && exchange->route->response != NULL &&
	               strncmp(exchange->route->response, "{items:", strlen("{items:")) == 0;
	exchange->wait_until = loop_now(exchange->http->loop) + parameter_number(exchange, "wait");
	if (parameter_number(exchange, "wait") > HTTP_WAIT_MAX_MS)
		reply_invalid(exchange, "wait must be at most 10m; repeat the request to wait longer");
	else if (is_list && (limit->number < 1 || limit->number > LIMIT_MAX))
		reply_invalid(exchange, "limit must be from 1 to %d", LIMIT_MAX);
	else if (level[0] != '\0' && strcmp(level, "linearizable") != 0 && strcmp(level, "leader") != 0 &&
	         strcmp(level, "local") != 0)
		reply_invalid(exchange, "consistency must be linearizable, leader or local");
	return exchange->request != NULL;
}

/* The `wait` of a worker's poll is in its body, and does not count: workers are what ends the other waits. */
static bool admit_wait(struct exchange *exchange)
{
	const struct parameter_value *wait = parameter_find(exchange, "wait");
	if (wait == NULL || wait->number == 0 || !has_query_parameter(exchange->route->parameters, SLICE("wait")))
		return true;
	const char *mode = exchange_header(exchange, "Clusterd-Wait");
	if (mode == NULL || strcmp(mode, "optional") != 0)
		return connection_admit_wait(exchange);
	if (!connection_try_wait(exchange->connection)) {
		exchange->wait_until -= wait->number;
		exchange->values[wait - exchange->values].number = 0;
	}
	return true;
}

/* --- routes ------------------------------------------------------------------------------------------------------- */

/* On a match, `segments` has the encoded text of each {name}. A route lists those parameters first, in order. */
static bool match(const char *pattern, const char *path, struct slice *segments)
{
	while (*pattern != '\0') {
		if (*pattern != '{') {
			if (*pattern++ != *path++)
				return false;
			continue;
		}
		pattern = strchr(pattern, '}') + 1;
		size_t size = strcspn(path, "/");
		if (pattern[-2] == '*')
			size = strlen(path) > strlen(pattern) ? strlen(path) - strlen(pattern) : 0;
		if (size == 0)
			return false;
		*segments++ = (struct slice){path, size};
		path += size;
	}
	return *path == '\0';
}

static const char *method_of(const struct exchange *exchange)
{
	switch (evhttp_request_get_command(exchange->request)) {
	case EVHTTP_REQ_GET:
	case EVHTTP_REQ_HEAD:
		return "GET";
	case EVHTTP_REQ_POST:
		return "POST";
	case EVHTTP_REQ_PUT:
		return "PUT";
	case EVHTTP_REQ_DELETE:
		return "DELETE";
	default:
		return "";
	}
}

/* If there is no route for this method, `allowed` has the methods that the path does have. */
static const struct route *find_route(const char *method, const char *path, struct slice *segments,
                                      struct buffer *allowed)
{
	bool is_spelled_out = false;
	for (const struct route_group *group = route_groups; group->name != NULL; group++) {
		for (const struct route *route = group->routes; route->method != NULL; route++) {
			/* A path that an earlier route spells out is not a link. */
			if (!match(route->path, path, segments) || (route->links != 0 && is_spelled_out))
				continue;
			if (strcmp(route->method, method) == 0)
				return route;
			is_spelled_out = strcmp(route->path, path) == 0;
			buffer_format(allowed, "%s%s", allowed->size != 0 ? ", " : "",
			              strcmp(route->method, "GET") == 0 ? "GET, HEAD" : route->method);
		}
	}
	return NULL;
}

static bool names_instance_by_key(const struct route *route, struct slice segment)
{
	return strncmp(route->path, "/v1/instances/{id}", strlen("/v1/instances/{id}")) == 0 &&
	       strncmp(segment.data, INSTANCE_KEY_PREFIX, strlen(INSTANCE_KEY_PREFIX)) == 0;
}

static void run_route(struct exchange *exchange, const struct slice *segments, const char *query)
{
	static const struct parameter key = PATH("id", AS_TEXT, "");
	const struct parameter *parameters = exchange->route->parameters;
	exchange_step *handle = exchange->route->links != 0 ? link_authenticate : exchange->route->handle;
	const char *rest = query;
	size_t moved = 0;
	for (size_t i = 0; parameters != NULL && parameters[i].name != NULL && parameters[i].place == IN_PATH; i++) {
		struct slice encoded = segments[i];
		bool is_moved = slice_is(encoded, "-") && next_segment(&rest, &encoded);
		struct slice text = percent_decode(&exchange->arena, encoded, is_moved);
		moved += is_moved;
		bool is_key = i == 0 && names_instance_by_key(exchange->route, text);
		handle = is_key && !exchange->route->takes_instance_key ? handle_by_key : handle;
		if (!set_value(exchange, is_key ? &key : &parameters[i], text, &exchange->values[i]))
			return;
	}
	/* Browsers and load balancers add query parameters of their own to the public routes. */
	if ((exchange->route->is_public || read_query(exchange, query, moved)) && read_body(exchange) &&
	    check_common(exchange) && admit_wait(exchange))
		handle(exchange);
}

static void reply_no_route(struct exchange *exchange, const char *path, struct buffer *allowed)
{
	if (allowed->size == 0) {
		/* The SDKs tell this from a missing object by its first four words. */
		reply_problem(exchange, 404, "not_found", "there is no route %.200s; /openapi.json lists the routes",
		              path);
		return;
	}
	exchange_set_header(exchange, "Allow", buffer_string(allowed));
	reply_problem(exchange, 405, "method_not_allowed", "%.200s allows only %s", path, buffer_string(allowed));
}

/* Behind a load balancer, a client names the node that has its worker or upload, and repeats what reaches another. */
static bool check_node(struct exchange *exchange)
{
	const char *wanted = exchange_header(exchange, NODE_HEADER);
	if (wanted == NULL || strcmp(wanted, exchange->http->id) == 0)
		return true;
	reply_problem(exchange, 421, "misdirected",
	              "the request is for the node with the id %.32s, but reached another one; repeat it", wanted);
	return false;
}

static bool check_cluster(struct exchange *exchange)
{
	const char *wanted = exchange_header(exchange, "Clusterd-Cluster");
	const char *own = node_cluster_id(exchange->http->node);
	if (wanted == NULL || cluster_id_continues(own, wanted))
		return true;
	reply_problem(exchange, 503, "unavailable",
	              "the request is for another cluster than this node's; " CLUSTER_ID_REMEDY);
	return false;
}

/* A link is its own secret, so DNS rebinding gains nothing from it and the Host is not checked. */
static bool admit(struct exchange *exchange, const char *path)
{
	const struct route *route = exchange->route;
	if (route != NULL ? route->links != 0 : strncmp(path, LINK_PATH, strlen(LINK_PATH)) == 0)
		return link_check_origin(exchange);
	return ((route != NULL && route->any_host) || auth_check_origin(exchange)) && check_node(exchange) &&
	       check_cluster(exchange) && ((route != NULL && route->is_public) || auth_check_token(exchange));
}

/* Takes /ns/NAME off the front of /ns/NAME/v1/… and of /ns/NAME/metrics, and returns the rest. */
static const char *take_namespace(struct exchange *exchange, const char *path)
{
	struct slice name = name_without_prefix(SLICE("/ns/"), slice_of(path));
	name.size = strcspn(name.data, "/");
	const char *rest = name.data + name.size;
	bool has_namespaces = strncmp(rest, "/v1/", strlen("/v1/")) == 0 || strcmp(rest, "/metrics") == 0;
	if (name.data == path || !has_namespaces || namespace_check(name, NULL) != 0)
		return path;
	memcpy(exchange->namespace, name.data, name.size);
	return rest;
}

void router_dispatch(struct exchange *exchange)
{
	const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(exchange->request);
	const char *path = uri != NULL && evhttp_uri_get_path(uri) != NULL ? evhttp_uri_get_path(uri) : "";
	path = take_namespace(exchange, path);
	struct slice segments[ROUTE_PARAMETERS_MAX] = {0};
	struct buffer allowed = BUFFER_EMPTY;
	const struct route *route = find_route(method_of(exchange), path, segments, &allowed);
	exchange->route = route;
	bool admitted = admit(exchange, path);
	if (admitted && route != NULL)
		run_route(exchange, segments, evhttp_uri_get_query(uri));
	else if (admitted)
		reply_no_route(exchange, path, &allowed);
	buffer_finish(&allowed);
}
