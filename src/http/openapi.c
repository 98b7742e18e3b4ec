/* Generates the OpenAPI 3.1 document from the route table.
 *
 * The table describes JSON values by shapes, a short form of JSON Schema. A shape is a type name (string, integer,
 * boolean, object, any), [SHAPE] or {name:SHAPE,...}. A ? after a member's name makes it optional, and one after a type
 * name allows null. Text with a slash is a media type instead. */
#include "http/internal.h"
#include "wire/request.h"

#define PROBLEM_SHAPE "{type:string,title:string,status:integer,code:string,detail:string,diagnostics?:[object]}"

static const char *write_shape(struct json_writer *json, const char *shape);

static const char *write_members(struct json_writer *json, const char *shape)
{
	struct buffer required = BUFFER_EMPTY;
	struct json_writer names = {.out = &required};
	json_begin_array(&names, NULL);
	json_write_string(json, "type", "object");
	json_begin_object(json, "properties");
	while (*shape != '}') {
		struct slice name = {shape + 1, strcspn(shape + 1, "?:")};
		if (name.data[name.size] == ':')
			json_write_slice(&names, NULL, name);
		json_write_key(json, name);
		json_begin_object(json, NULL);
		shape = write_shape(json, strchr(name.data, ':') + 1);
		json_end_object(json);
	}
	json_end_object(json);
	json_end_array(&names);
	json_write_raw(json, "required", buffer_slice(&required));
	buffer_finish(&required);
	return shape + 1;
}

/* Writes the members of a schema object, and returns the text after the shape. */
static const char *write_shape(struct json_writer *json, const char *shape)
{
	if (*shape == '{')
		return write_members(json, shape);
	if (*shape == '[') {
		json_write_string(json, "type", "array");
		json_begin_object(json, "items");
		shape = write_shape(json, shape + 1);
		json_end_object(json);
		return shape + 1;
	}
	struct slice type = {shape, strcspn(shape, "?,]}")};
	if (shape[type.size] == '?') {
		json_begin_array(json, "type");
		json_write_slice(json, NULL, type);
		json_write_string(json, NULL, "null");
		json_end_array(json);
		return shape + type.size + 1;
	}
	if (!slice_is(type, "any"))
		json_write_slice(json, "type", type);
	return shape + type.size;
}

static const char *shape_of(const struct parameter *parameter)
{
	static const char *const shapes[] = {
		[AS_TEXT] = "string",     [AS_NUMBER] = "integer", [AS_SIGNED] = "integer", [AS_BOOL] = "boolean",
		[AS_DURATION] = "string", [AS_ARRAY] = "[any]",    [AS_JSON] = "any",
	};
	return parameter->shape != NULL ? parameter->shape : shapes[parameter->type];
}

static void write_content(struct json_writer *json, const char *media_type, const char *shape)
{
	bool is_media_type = strchr(shape, '/') != NULL;
	json_begin_object(json, "content");
	json_begin_object(json, is_media_type ? shape : media_type);
	json_begin_object(json, "schema");
	write_shape(json, is_media_type ? "string" : shape);
	json_end_object(json);
	json_end_object(json);
	json_end_object(json);
}

static void write_parameter(struct json_writer *json, const char *place, const struct parameter *parameter)
{
	json_begin_object(json, NULL);
	json_write_string(json, "name", parameter->name);
	json_write_string(json, "in", place);
	json_write_string(json, "description", parameter->help);
	json_write_bool(json, "required", parameter->required);
	json_begin_object(json, "schema");
	write_shape(json, shape_of(parameter));
	json_end_object(json);
	json_end_object(json);
}

static void write_parameters(struct json_writer *json, const struct route *route)
{
	static const struct parameter key = {.name = "Idempotency-Key", .help = "Makes a repeat of this request safe"};
	json_begin_array(json, "parameters");
	for (const struct parameter *at = route->parameters; at != NULL && at->name != NULL; at++) {
		if (at->place != IN_BODY)
			write_parameter(json, at->place == IN_PATH ? "path" : "query", at);
	}
	if (route->request != 0 && request_type_find(route->request)->kind == REQUEST_WRITE)
		write_parameter(json, "header", &key);
	json_end_array(json);
}

static void write_body_members(struct json_writer *json, const struct parameter *first)
{
	json_begin_object(json, "content");
	json_begin_object(json, "application/json");
	json_begin_object(json, "schema");
	json_write_string(json, "type", "object");
	json_write_bool(json, "additionalProperties", false);
	json_begin_object(json, "properties");
	for (const struct parameter *at = first; at->name != NULL; at++) {
		json_begin_object(json, at->name);
		json_write_string(json, "description", at->help);
		write_shape(json, shape_of(at));
		json_end_object(json);
	}
	json_end_object(json);
	json_begin_array(json, "required");
	for (const struct parameter *at = first; at->name != NULL; at++) {
		if (at->required)
			json_write_string(json, NULL, at->name);
	}
	json_end_array(json);
	json_end_object(json);
	json_end_object(json);
	json_end_object(json);
}

/* A route lists the members of its body last. */
static void write_body(struct json_writer *json, const struct route *route)
{
	const struct parameter *member = route->parameters;
	while (member != NULL && member->name != NULL && member->place != IN_BODY)
		member++;
	if (route->body == NULL && (member == NULL || member->name == NULL))
		return;
	json_begin_object(json, "requestBody");
	if (route->body != NULL)
		write_content(json, "application/json", route->body);
	else
		write_body_members(json, member);
	json_end_object(json);
}

static void write_roles(struct json_writer *json, const struct route *route)
{
	json_begin_array(json, "x-roles");
	for (enum token_role role = TOKEN_ROLE_READ; role <= TOKEN_ROLE_ADMIN; role++) {
		if (token_role_allows(role, route_permission(route)))
			json_write_string(json, NULL, token_role_name(role));
	}
	json_end_array(json);
}

static void write_operation(struct json_writer *json, const char *tag, const struct route *route)
{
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
	if (route->is_public)
		json_write_raw(json, "security", SLICE("[]"));
	else
		write_roles(json, route);
	write_parameters(json, route);
	write_body(json, route);
	json_begin_object(json, "responses");
	json_begin_object(json, "200");
	json_write_string(json, "description", "Success");
	write_content(json, "application/json", route->response != NULL ? route->response : "object");
	json_end_object(json);
	json_write_raw(json, "default", SLICE("{\"$ref\":\"#/components/responses/Problem\"}"));
	json_end_object(json);
	json_end_object(json);
}

/* Writes all operations of a route's path, unless an earlier route has the same path. */
static void write_path(struct json_writer *json, const struct route *first)
{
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
			write_operation(json, group->name, route);
		}
	}
	json_end_object(json);
}

static void get_document(struct exchange *exchange)
{
	struct json_writer *json = &exchange->json;
	json_begin_object(json, NULL);
	json_write_string(json, "openapi", "3.1.0");
	json_write_raw(json, "info", SLICE("{\"title\":\"clusterd\",\"version\":\"1\"}"));
	json_write_raw(json, "security", SLICE("[{\"token\":[]}]"));
	json_begin_object(json, "paths");
	for (const struct route_group *group = route_groups; group->name != NULL; group++) {
		for (const struct route *route = group->routes; route->method != NULL; route++)
			write_path(json, route);
	}
	json_end_object(json);
	json_begin_object(json, "components");
	json_write_raw(json, "securitySchemes", SLICE("{\"token\":{\"type\":\"http\",\"scheme\":\"bearer\"}}"));
	json_begin_object(json, "responses");
	json_begin_object(json, "Problem");
	json_write_string(json, "description", "An error, as in RFC 9457");
	write_content(json, "application/problem+json", PROBLEM_SHAPE);
	json_end_object(json);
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
