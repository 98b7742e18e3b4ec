/* Generates the OpenAPI 3.1 document from the route table. The table describes a body by a shape (see shapes.h), or by
 * a media type, which is any text with a slash. */
#include "http/internal.h"
#include "http/shapes.h"
#include "wire/request.h"

#define PROBLEM_SHAPE                                                                                          \
	"Problem{type:string,title:string,status:integer,code:ProblemCode(invalid|type_mismatch|unauthorized|" \
	"forbidden|not_found|method_not_allowed|request_timeout|conflict|already_exists|idempotency_conflict|" \
	"compacted|precondition_failed|too_large|misdirected|busy|internal|unsupported|unavailable|timeout),"  \
	"detail:string,reason?:string,diagnostics?:[" DIAGNOSTIC_SHAPE "]}"

static const char *shape_of(const struct parameter *parameter)
{
	static const char *const shapes[] = {
		[AS_TEXT] = "string",     [AS_NUMBER] = "integer", [AS_SIGNED] = "integer", [AS_BOOL] = "boolean",
		[AS_DURATION] = "string", [AS_ARRAY] = "[any]",    [AS_JSON] = "any",
	};
	return parameter->shape != NULL ? parameter->shape : shapes[parameter->type];
}

static const char *cursor_of(const struct route *route)
{
	for (const struct parameter *at = route->parameters; at != NULL && at->name != NULL; at++) {
		if (strcmp(at->name, "after") == 0)
			return at->type == AS_TEXT ? "string?" : "integer?";
	}
	return "null";
}

static void write_schema(struct shape_writer *shapes, const char *shape)
{
	json_begin_object(shapes->json, "schema");
	shape_write(shapes, shape);
	json_end_object(shapes->json);
}

/* `other` is a second form of the body, or NULL. */
static void write_content(struct shape_writer *shapes, const char *json_type, const char *body, const char *other)
{
	const char *const forms[] = {body, other, NULL};
	json_begin_object(shapes->json, "content");
	for (const char *const *form = forms; *form != NULL; form++) {
		bool is_media_type = strchr(*form, '/') != NULL;
		json_begin_object(shapes->json, is_media_type ? *form : json_type);
		if (is_media_type && strncmp(*form, "text/", strlen("text/")) != 0)
			json_write_raw(shapes->json, "schema", SLICE("{\"type\":\"string\",\"format\":\"binary\"}"));
		else
			write_schema(shapes, is_media_type ? "string" : *form);
		json_end_object(shapes->json);
	}
	json_end_object(shapes->json);
}

static void write_parameter(struct shape_writer *shapes, const struct parameter *parameter)
{
	static const char *const places[] = {[IN_PATH] = "path", [IN_QUERY] = "query", [IN_HEADER] = "header"};
	struct json_writer *json = shapes->json;
	json_begin_object(json, NULL);
	json_write_string(json, "name", parameter->name);
	json_write_string(json, "in", places[parameter->place]);
	struct buffer help = BUFFER_EMPTY;
	if (parameter->help == NULL)
		parameter->write_help(&help);
	json_write_string(json, "description", parameter->help != NULL ? parameter->help : buffer_string(&help));
	buffer_finish(&help);
	json_write_bool(json, "required", parameter->required);
	write_schema(shapes, shape_of(parameter));
	json_end_object(json);
}

static void write_parameters(struct shape_writer *shapes, const struct route *route)
{
	static const struct parameter key = HEADER("Idempotency-Key", "Makes a repeat of this request safe");
	static const struct parameter node = HEADER(NODE_HEADER, "The id of the only node that may serve this request");
	static const struct parameter segment = QUERY(
		"segment", AS_ARRAY, "The values of the path parameters that are given as -, safe from proxies",
		.shape = "[string]");
	json_begin_array(shapes->json, "parameters");
	for (const struct parameter *at = route->parameters; at != NULL && at->name != NULL; at++) {
		if (at->place != IN_BODY)
			write_parameter(shapes, at);
	}
	if (strchr(route->path, '{') != NULL && !route->is_public)
		write_parameter(shapes, &segment);
	if (route->request != 0 && request_type_find(route->request)->kind == REQUEST_WRITE)
		write_parameter(shapes, &key);
	if (!route->is_public && route->links == 0)
		write_parameter(shapes, &node);
	json_end_array(shapes->json);
}

/* Returns whether a member is required. */
static bool write_body_members(struct shape_writer *shapes, const struct parameter *first)
{
	struct json_writer *json = shapes->json;
	bool is_required = false;
	json_begin_object(json, "content");
	json_begin_object(json, "application/json");
	json_begin_object(json, "schema");
	json_write_string(json, "type", "object");
	json_write_bool(json, "additionalProperties", false);
	json_begin_object(json, "properties");
	for (const struct parameter *at = first; at->name != NULL; at++) {
		json_begin_object(json, at->name);
		json_write_string(json, "description", at->help);
		shape_write(shapes, shape_of(at));
		json_end_object(json);
	}
	json_end_object(json);
	json_begin_array(json, "required");
	for (const struct parameter *at = first; at->name != NULL; at++) {
		if (at->required)
			json_write_string(json, NULL, at->name);
		is_required = is_required || at->required;
	}
	json_end_array(json);
	json_end_object(json);
	json_end_object(json);
	json_end_object(json);
	return is_required;
}

/* A route lists the members of its body last. */
static void write_body(struct shape_writer *shapes, const struct route *route)
{
	const struct parameter *member = route->parameters;
	while (member != NULL && member->name != NULL && member->place != IN_BODY)
		member++;
	if (route->body == NULL && (member == NULL || member->name == NULL))
		return;
	json_begin_object(shapes->json, "requestBody");
	if (route->body != NULL)
		write_content(shapes, "application/json", route->body, route->other_body);
	else if (write_body_members(shapes, member))
		json_write_bool(shapes->json, "required", true);
	json_end_object(shapes->json);
}

/* `names` ends with NULL. */
static void write_headers(struct shape_writer *shapes, const char *const *names)
{
	json_begin_object(shapes->json, "headers");
	for (; *names != NULL; names++) {
		json_begin_object(shapes->json, *names);
		write_schema(shapes, "string");
		json_end_object(shapes->json);
	}
	json_end_object(shapes->json);
}

static void write_responses(struct shape_writer *shapes, const struct route *route)
{
	struct json_writer *json = shapes->json;
	bool redirects = route->response_header != NULL && strcmp(route->response_header, "Location") == 0;
	shapes->cursor = cursor_of(route);
	json_begin_object(json, "responses");
	json_begin_object(json, redirects ? "302" : "200");
	json_write_string(json, "description", redirects ? "Redirect" : "Success");
	if (route->response_header != NULL)
		write_headers(shapes, (const char *const[]){route->response_header, route->second_header, NULL});
	write_content(shapes, "application/json", route->response != NULL ? route->response : "{}",
	              route->other_response);
	json_end_object(json);
	json_write_raw(json, "default", SLICE("{\"$ref\":\"#/components/responses/Problem\"}"));
	json_end_object(json);
}

static void write_link_kinds(struct json_writer *json, const struct route *route)
{
	json_begin_array(json, "x-links");
	for (enum link_kind kind = LINK_READ; kind <= LINK_START; kind++) {
		if ((route->links & 1u << kind) != 0)
			json_write_string(json, NULL, link_kind_name(kind));
	}
	json_end_array(json);
}

static void write_roles(struct json_writer *json, const struct route *route)
{
	json_begin_array(json, "x-roles");
	for (enum token_role role = TOKEN_ROLE_READ; role <= TOKEN_ROLE_VIEW; role++) {
		if (role != TOKEN_ROLE_TASK && route_allows(route, role))
			json_write_string(json, NULL, token_role_wire_name(role));
	}
	json_end_array(json);
}

static void write_operation(struct shape_writer *shapes, const char *tag, const struct route *route)
{
	struct json_writer *json = shapes->json;
	char method[8] = "";
	for (size_t i = 0; route->method[i] != '\0'; i++)
		method[i] = (char)(route->method[i] - 'A' + 'a');
	json_begin_object(json, method);
	json_write_string(json, "operationId", route->name);
	json_write_string(json, "summary", route->summary);
	json_begin_array(json, "tags");
	json_write_string(json, NULL, tag);
	json_end_array(json);
	if (route->request != 0)
		json_write_string(json, "x-native-request", request_type_find(route->request)->name);
	if (route->links != 0)
		write_link_kinds(json, route);
	if (route->is_public || route->links != 0)
		json_write_raw(json, "security", SLICE("[]"));
	else
		write_roles(json, route);
	write_parameters(shapes, route);
	write_body(shapes, route);
	write_responses(shapes, route);
	json_end_object(json);
}

/* Writes all operations of a route's path, unless an earlier route has the same path. */
static void write_path(struct shape_writer *shapes, const struct route *first)
{
	struct json_writer *json = shapes->json;
	bool is_open = false;
	for (const struct route_group *group = route_groups; group->name != NULL; group++) {
		for (const struct route *route = group->routes; route->method != NULL; route++) {
			if (strcmp(route->path, first->path) != 0)
				continue;
			if (!is_open && route != first)
				return;
			if (!is_open) {
				const char *star = strchr(first->path, '*');
				char *path = star != NULL ? mem_format("%.*s%s", (int)(star - first->path), first->path,
				                                       star + 1)
				                          : mem_string(first->path);
				json_begin_object(json, path);
				mem_free(path);
			}
			is_open = true;
			write_operation(shapes, group->name, route);
		}
	}
	json_end_object(json);
}

static void get_document(struct exchange *exchange)
{
	struct json_writer *json = &exchange->json;
	struct shape_writer shapes = {.json = json};
	json_begin_object(json, NULL);
	json_write_string(json, "openapi", "3.1.0");
	json_write_raw(json, "info", SLICE("{\"title\":\"clusterd\",\"version\":\"1\"}"));
	/* Relative to the document, so that it includes the path prefix of a proxy. */
	json_write_raw(json, "servers", SLICE("[{\"url\":\".\"}]"));
	json_write_raw(json, "security", SLICE("[{\"token\":[]}]"));
	json_begin_object(json, "paths");
	for (const struct route_group *group = route_groups; group->name != NULL; group++) {
		for (const struct route *route = group->routes; route->method != NULL; route++)
			write_path(&shapes, route);
	}
	json_end_object(json);
	json_begin_object(json, "components");
	json_write_raw(json, "securitySchemes", SLICE("{\"token\":{\"type\":\"http\",\"scheme\":\"bearer\"}}"));
	json_begin_object(json, "responses");
	json_begin_object(json, "Problem");
	json_write_string(json, "description", "An error, as in RFC 9457");
	write_headers(&shapes, (const char *const[]){"Allow", NODE_HEADER, "Retry-After", "WWW-Authenticate", NULL});
	write_content(&shapes, "application/problem+json", PROBLEM_SHAPE, NULL);
	json_end_object(json);
	json_end_object(json);
	json_begin_object(json, "schemas");
	shape_write_definitions(&shapes);
	json_end_object(json);
	json_end_object(json);
	json_end_object(json);
	reply_json(exchange);
}

const struct route openapi_routes[] = {
	{"GET", "/openapi.json", "getOpenApi", "Download the OpenAPI document", get_document, .response = "object",
         .permission = PERMISSION_ANY},
	{.method = NULL},
};
