/* The route table. A row says how to call a route and which native request it becomes. The router checks requests
 * against the rows, and openapi.c generates the OpenAPI document from them. */
#ifndef CLUSTERD_HTTP_ROUTE_H
#define CLUSTERD_HTTP_ROUTE_H

#include "base/buffer.h"
#include "http/routes/schemas.h"
#include "proto/wire.pb-c.h"
#include "wire/request.h"

#include <stdbool.h>
#include <stdint.h>

#define ROUTE_PARAMETERS_MAX 24

struct exchange;

enum parameter_place {
	IN_PATH,
	IN_QUERY,
	IN_HEADER, /* only for the OpenAPI document; the handler reads it with exchange_header */
	IN_BODY,   /* a member of the JSON object */
};

enum parameter_type {
	AS_TEXT,
	AS_NUMBER, /* a non-negative integer */
	AS_SIGNED,
	AS_BOOL,
	AS_DURATION,
	AS_ARRAY,
	AS_JSON,
};

struct parameter {
	const char *name; /* NULL ends a list */
	enum parameter_place place;
	enum parameter_type type;
	const char *help;
	const char *field; /* optional: the field of the native request that gets the value */
	bool required;
	const char *shape; /* optional: a more precise type for the OpenAPI document; see shapes.h */
	void (*write_help)(struct buffer *out); /* It writes the description if `help` is NULL. */
};

struct route {
	const char *method;
	const char *path; /* {name} matches one segment, and {name*}, which must be the last, several */
	const char *name; /* the OpenAPI operation id */
	const char *summary;
	void (*handle)(struct exchange *exchange);
	/* The row of wire/request_table.h that the route stands for, which gives its kind and who may use it. 0: it has none. */
	uint32_t request;
	uint32_t action; /* The field `action` of the request gets this value; see wire/actions.h. */
	const struct parameter *parameters;
	const char *body;       /* a shape or media type, if the handler reads the body itself */
	const char *passed_on;  /* The cluster checks the members with this name; see `unchecked` in json_outline.h. */
	const char *response;   /* a shape or media type; NULL: an empty object */
	const char *other_body; /* optional: a second form of each */
	const char *other_response;
	const char *response_header;        /* optional; with "Location", the response is a redirect */
	const char *second_header;          /* optional; a response may lack it */
	enum request_permission permission; /* if it has no request, or needs more than that does */
	unsigned tokens;                    /* If it is not 0, it narrows the request's FOR_ bits for scoped tokens. */
	bool is_public;                     /* it needs no token */
	bool takes_instance_key;            /* its handler gets key:KEY as the text of `id`, unresolved */
	bool any_host;                      /* it reveals and changes nothing, so Host and Origin are not checked */
	unsigned links; /* instead of a token, its path has a link of one of these kinds; a bit for each link_kind */
};

struct route_group {
	const char *name;
	const struct route *routes; /* a row without a method ends them */
};

extern const struct route_group route_groups[]; /* a row without a name ends them */
extern const struct route request_routes[], finished_routes[];
extern const struct route selection_routes[], queue_routes[], project_routes[], event_log_routes[];
extern const struct route backup_routes[], rpc_routes[];
extern const struct route chunk_routes[], link_routes[], volume_routes[], log_routes[], usage_routes[];
extern const struct route cluster_routes[], definition_routes[], workflow_routes[], event_routes[], worker_routes[],
	discovery_routes[], job_routes[], file_routes[], key_routes[], lock_routes[], topic_routes[], login_routes[],
	metrics_routes[], openapi_routes[], secret_routes[], ui_routes[], access_routes[], code_routes[],
	worker_query_routes[];

#define BODY(name) CLUSTERD__WIRE__REQUEST__BODY_##name
#define PARAMETERS(...) ((const struct parameter[]){__VA_ARGS__, {.name = NULL}})
/* After the description, a parameter may set .field, .required and .shape. */
#define PATH(label, kind, ...) {.name = label, .place = IN_PATH, .type = kind, .required = true, .help = __VA_ARGS__}
#define QUERY(label, kind, ...) {.name = label, .place = IN_QUERY, .type = kind, .help = __VA_ARGS__}
#define MEMBER(label, kind, ...) {.name = label, .place = IN_BODY, .type = kind, .help = __VA_ARGS__}
#define HEADER(label, ...) {.name = label, .place = IN_HEADER, .type = AS_TEXT, .help = __VA_ARGS__}

#define CONSISTENCY                                                                  \
	QUERY("consistency", AS_TEXT, "linearizable (the default), leader or local", \
	      .shape = "Consistency(linearizable|leader|local)")
#define WAIT QUERY("wait", AS_DURATION, "How long to wait, such as 30s; at most 10m")
#define LIMIT QUERY("limit", AS_NUMBER, "The largest number of items, from 1 to 1000; default 100")
#define PAGE(cursor_type) LIMIT, QUERY("after", cursor_type, "The `next` of the previous page"), CONSISTENCY
#define LIST_OF(item) "{items:[" item "],next:cursor}"
#define FILES_SHAPE "[SourceFile{path:string,text?:string,base64?:string,executable?:boolean}]"
#define STREAM_LIST "{items:[Stream{name:string,chunks:integer,bytes:integer}],next:null,more:boolean}"
#define AFTER_STREAM QUERY("after", AS_TEXT, "Start after the stream with this name")
#define CHUNK_PAGE                                                                                      \
	"ChunkPage{items:[Chunk{position:integer,ref:integer,attempt:integer,value:any}],next:integer," \
	"more:boolean,state:string,finished:boolean,held?:boolean}"
#define PUBLISHED_LIST LIST_OF("Published{name:string,value:any,time_ms:integer}")
#define STREAM_NAME PATH("name", AS_TEXT, "The name of the stream")
#define AFTER_CHUNK QUERY("after", AS_NUMBER, "Start after the chunk at this position; default: 0")
#define SUCCESSFUL QUERY("successful", AS_BOOL, "Omit the chunks of failed attempts, and hold back those of open calls")
#define LAST_CHUNK HEADER("Last-Event-ID", "The position of the last chunk received; it overrides `after`")
#define INSTANCE \
	PATH("id", AS_NUMBER, "The id of the instance, or key:KEY", .field = "instance", .shape = "integer|string")

#endif
