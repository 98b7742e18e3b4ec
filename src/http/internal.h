/* Private to src/http. A request passes through these files:
 *
 *   connection.c  accepts connections and enforces the limits on them, around libevent's evhttp
 *   router.c      finds the route and checks the parameters; auth.c checks the caller
 *   routes/       the route table and the handlers, with events.c, locks.c and workers.c
 *   native.c      sends requests to the node; rows.c sends those that are SQL queries, and operations.c a series
 *   exchange.c    sends the response
 *
 * libevent's callbacks run outside the loop's iterations, and the node's callbacks must not call the node. Both
 * therefore only queue work, which server.c runs in the next iteration. */
#ifndef CLUSTERD_HTTP_INTERNAL_H
#define CLUSTERD_HTTP_INTERNAL_H

#include "base/json_outline.h"
#include "base/json.h"
#include "base/json_writer.h"
#include "base/memory.h"
#include "catalog/event_queries.h"
#include "http/http.h"
#include "http/pools.h"
#include "http/route.h"
#include "net/turn.h"
#include "queries/operation.h"

#include <inttypes.h>
#include <sys/queue.h>
#include <uthash.h>

#define HTTP_HEADERS_MAX (16u << 10)
#define HTTP_BODY_MAX (16u << 20)
#define HTTP_WAIT_MAX_MS (10 * 60 * 1000)
#define NODE_HEADER "Clusterd-Node"
#define LINK_PATH "/v1/links/"

struct evbuffer;
struct evhttp_request;
struct exchange;
struct native;

typedef void exchange_step(struct exchange *exchange);
typedef void native_done(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload);

/* A request to the node. A write is repeated until a leader responds. */
struct native {
	struct exchange *exchange;
	Clusterd__Wire__Request message;
	struct slice payload;
	native_done *done;
	/* Optional. Returns true if it has dealt with the error; otherwise the error becomes the HTTP response. */
	bool (*failed)(struct exchange *exchange, const Clusterd__Wire__Error *error);
	exchange_step *expired; /* Optional; called at the deadline instead of responding with 503. */
	msec sent;
	msec deadline;
	struct loop_timer *timer;
	uint32_t stream;     /* 0: the node does not have it now */
	bool is_write;       /* it is in the list of unanswered writes */
	bool may_be_done;    /* an earlier attempt had an unknown outcome */
	bool may_have_files; /* it is a write that mentions a hash */
	int descriptor;      /* during `done`: the file that is the response, which `done` takes over; otherwise -1 */
	TAILQ_ENTRY(native) write_link;
	UT_hash_handle hh;
};

struct parameter_value {
	bool given;
	struct slice text; /* NUL-terminated, except for AS_ARRAY and AS_JSON */
	int64_t number;    /* integers, booleans, and durations in ms */
};

/* One HTTP request and its response. It stays allocated until the current handler returns, even if it has finished. */
struct exchange {
	struct http *http;
	struct http_connection *connection; /* NULL once it has finished or the client has gone */
	struct evhttp_request *request;     /* likewise */
	const struct route *route;
	struct parameter_value values[ROUTE_PARAMETERS_MAX];
	struct slice body;           /* valid as long as `request` */
	struct json_outline outline; /* This outlines the body. */
	bool is_json;                /* The body has been checked. */
	struct arena arena;
	struct native native;
	struct native *answered; /* during its `done` or `failed`, for a handler that has several */
	struct buffer out;       /* the body of a JSON response */
	struct json_writer json; /* writes to `out` */
	msec wait_until;         /* the end of the `wait` parameter */
	uint64_t id;             /* for the handler: the instance, job or cursor that it works on */
	void *state;             /* for the handler */
	const char *warning;     /* of a start, for its response; NULL: none */
	exchange_step *cleanup;  /* optional; releases `state` */
	exchange_step *next;     /* what to run when it is taken from the queue */
	exchange_step *drained;
	exchange_step *then; /* for the handler: what follows a lookup */
	msec login_expires;  /* since 1970; 0 unless it was authenticated by a login token */
	unsigned char
		identity[TOKEN_IDENTITY_SIZE]; /* of its token; all zero, which no token has, for a public route */
	struct link_claims *link_claims;       /* of the link that it was made with, in place of a token; NULL: none */
	const char *instance_key;              /* the key:KEY that handle_by_key has replaced; NULL: none */
	bool has_scoped_key;                   /* see records/scoped_key.h */
	char namespace[NAMESPACE_MAX + 1];     /* The path names it, or else the token. It may be empty. */
	const char *part;        /* the part of the body that is being read, which reply_error names; NULL: none */
	struct pool_claim claim; /* of exchange_claim */

	struct operation_run *operation; /* This is NULL until operation_start. */
	bool authenticated;
	bool streaming;
	bool queued;
	TAILQ_ENTRY(exchange) link;
};

struct http {
	struct loop *loop;
	struct node *node;
	struct http_options options;
	char *url;
	char *link_url;
	char id[24]; /* the node's, as text */
	struct loop_task task;
	long long slice_started_us; /* 0: no HTTP work has been done since the task last ran */
	TAILQ_HEAD(, exchange) queue;
	struct http_listener *listener;
	struct http_auth *auth;
	struct http_client *client;
	struct http_workers *workers;
	struct http_pools pools;
	LIST_HEAD(, event_stream) event_sources; /* see events.c */
	uint32_t open_logs;                      /* of workers */
	bool credential_ended;
	uint64_t responses[6]; /* by the first digit of the status */
};

/* server.c */
void http_wake(struct http *http); /* runs queued work soon */
/* Call it before each piece of work. Returns true if HTTP has had its share of this loop iteration. */
bool http_slice_is_over(struct http *http);

/* connection.c */
int listener_open(struct http *http, struct error *error);
void listener_close(struct http *http);
uint16_t listener_bound_port(const struct http *http);
bool listener_is_loopback(const struct http *http);
bool listener_is_wildcard(const struct http *http);
uint32_t listener_connections(const struct http *http);
struct http_usage *connection_usage(struct http_connection *connection);
bool listener_certifies(const struct http *http, struct slice host); /* the TLS certificate is valid for this name */
void listener_check_tokens(struct http *http);               /* calls auth_check_still_valid for each exchange */
void connection_release(struct http_connection *connection); /* its exchange has finished */
void connection_set_worker(struct http_connection *connection, uint64_t id); /* for workers_connection_closed */
void connection_abort(struct http_connection *connection);
/* These count the request among those that wait, until it ends. They return false if there are too many, and the second
 * has then responded. */
bool connection_try_wait(struct http_connection *connection);
bool connection_admit_wait(struct exchange *exchange);

/* exchange.c */
struct exchange *exchange_create(struct http *http, struct http_connection *connection, struct evhttp_request *request);
void exchange_abandon(struct exchange *exchange); /* the client has gone */
void exchange_defer(struct exchange *exchange, exchange_step *step);
void exchanges_run(struct http *http);
const char *exchange_header(const struct exchange *exchange, const char *name); /* NULL if absent */
void exchange_set_header(struct exchange *exchange, const char *name, const char *value);
void reply_bytes(struct exchange *exchange, int status, const char *content_type, struct slice body);
void reply_json(struct exchange *exchange); /* 200, with what was written to exchange->json */
/* A native_done that responds with the node's JSON payload, or with {} if there is none. */
void reply_payload(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload);
void reply_problem(struct exchange *exchange, int status, const char *code, const char *format, ...)
	__attribute__((format(printf, 4, 5)));
void reply_invalid(struct exchange *exchange, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* 404, with a `reason` by which a client tells it from the 404 of an unknown route. */
void reply_not_found(struct exchange *exchange, const char *reason, const char *detail);
void reply_error(struct exchange *exchange, int code, const char *text); /* for an ERR_ code */
/* Writes a problem object, but leaves it open for more members. */
void problem_begin(struct json_writer *json, int status, const char *code, const char *detail);
void problem_send(struct exchange *exchange, int status); /* closes that object in exchange->json and sends it */
const char *status_reason(int status);
/* A response that is sent in parts. `size` is -1 if it is unknown; the content must then mark its own end, because
 * HTTP/1.0 cannot. Returns false if it has finished the exchange, for a HEAD request. */
bool reply_stream_begin(struct exchange *exchange, const char *content_type, int64_t size);
/* `drained` runs when the client has taken the bytes, which must not be empty. */
void reply_stream_write(struct exchange *exchange, struct slice bytes, exchange_step *drained);
void reply_stream_end(struct exchange *exchange);

/* router.c */
void router_dispatch(struct exchange *exchange);
/* The value of a parameter that the route declares. The first two give "" and 0 if it is absent. */
char *parameter_text(const struct exchange *exchange, const char *name);
int64_t parameter_number(const struct exchange *exchange, const char *name);
const struct parameter_value *parameter_find(const struct exchange *exchange, const char *name); /* NULL if absent */
/* Converts each element of an array parameter, and returns the array of pointers. `read` returns NULL if it has
 * responded with an error; native_send then does nothing. */
void *parameter_array(struct exchange *exchange, const char *name, void *(*read)(struct exchange *, struct slice),
                      size_t *ret_count);
uint32_t page_limit(const struct exchange *exchange);
char *unquote(struct exchange *exchange, struct slice string); /* a JSON string's text, in the arena */
/* Reads a JSON object nested in the body into `values`, which has an element for each parameter. Returns false if it
 * has responded with an error. */
bool parameters_of_object(struct exchange *exchange, const struct parameter *parameters, struct slice object,
                          struct parameter_value *values);
/* The bytes of an item that has either text or base64. Returns false if it has responded with an error. */
bool parameter_bytes(struct exchange *exchange, const struct parameter_value *text,
                     const struct parameter_value *base64, ProtobufCBinaryData *ret_bytes);

/* auth.c. The checks return false if they have responded with an error. */
void auth_open(struct http *http);
void auth_close(struct http *http);
bool auth_check_origin(struct exchange *exchange);
bool auth_check_token(struct exchange *exchange); /* and that its role may use the route */
bool auth_check_still_valid(struct exchange *exchange);
bool auth_is_scoped(const struct exchange *exchange);
/* Returns the credential of an Authorization header, or NULL if it is not valid. Sets `login_expires` only for a login token. */
const struct credential *auth_find_credential(struct http *http, const char *header, msec *login_expires);
bool list_has_name(const char *list, struct slice name); /* in any case; the list has commas, and may be NULL or * */
bool is_same_origin(const char *origin, const char *host);
enum request_permission route_permission(const struct route *route);
bool route_allows(const struct route *route, enum token_role role);

/* link_auth.c */
int link_options_check(const struct http_options *options, struct error *error);
char *link_url_create(const char *base);
/* Checks the origin of a request for a link's route, and responds to a preflight. Returns false if it has responded. */
bool link_check_origin(struct exchange *exchange);
/* Checks the link in the path, and then runs the route's handler. */
void link_authenticate(struct exchange *exchange);
bool link_is_webhook(const struct exchange *exchange); /* before link_authenticate */
bool link_check_expiry(struct exchange *exchange);     /* returns false if it has responded */
/* Unseals the links in the payload of a response that the caller is entitled to. */
void links_reveal(struct exchange *exchange, const Clusterd__Wire__Response *response, char *payload, size_t size);

/* native.c */
void client_open(struct http *http);
void client_close(struct http *http);
void client_run(struct http *http);
/* Starts a new request of this type in `native`, and returns its body, which is in the exchange's arena. */
void *native_prepare(struct exchange *exchange, struct native *native, uint32_t type);
/* Prepares the route's own request in exchange->native, with the parameters that name a field. */
void *native_bind(struct exchange *exchange);
void native_set_field(ProtobufCMessage *body, const char *name, const struct parameter_value *value);
void native_send(struct native *native, struct slice payload, native_done *done);
/* For a request that blocks. At `deadline` (or MSEC_NEVER) it is withdrawn, and `expired` runs. From there, native_send
 * repeats a write with the same sequence number. */
void native_wait(struct native *native, struct slice payload, native_done *done, msec deadline, exchange_step *expired);
void native_notify(struct native *native); /* sends it even if the client has gone, and ignores the response */
void native_finish(struct native *native);
void handle_native(
	struct exchange *exchange); /* the handler of a route that needs only native_bind and reply_payload */

/* operations.c. The operation must be in the exchange's arena. `ended` runs unless an error has become the response. */
void operation_start(struct exchange *exchange, struct client_operation *operation, exchange_step *ended);
void operation_finish(struct exchange *exchange);

/* envelopes.c */
#define ENVELOPE(members) QUERY("envelope", AS_BOOL, "The body is an object with " members ", as the SDKs send it")
/* These give the body, or what is inside it if that parameter is set. False: they have responded with an error. */
bool envelope_of_args(struct exchange *exchange, struct slice *ret_args, ProtobufCBinaryData *ret_types);
bool envelope_of_value(struct exchange *exchange, struct slice *ret_value, ProtobufCBinaryData *ret_types);
ProtobufCBinaryData types_in_member(const struct parameter_value *member);               /* `member` may be NULL. */
void write_types(struct json_writer *json, const char *name, ProtobufCBinaryData types); /* Empty types are omitted. */

/* rows.c */
#define TYPES_AT(instance, kind, position)                                                                            \
	"(SELECT types FROM value_types WHERE instance = " instance " AND kind = '" kind "' AND position = " position \
	")"
struct query {
	struct buffer sql;
	char *parameters[ROUTE_PARAMETERS_MAX];
	size_t count;
};
struct query query_begin(const char *sql);
struct query query_begin_jobs(const char *sql); /* after WITH_LISTED_JOBS */
/* Appends SQL with one `?`, which stands for the value. */
void query_add_text(struct exchange *exchange, struct query *query, const char *sql, const char *value);
void query_add_number(struct exchange *exchange, struct query *query, const char *sql, int64_t value);
void query_filter(struct exchange *exchange, struct query *query, const char *sql,
                  const char *parameter); /* if given */
/* These four release the query. A list's cursor is its first column. */
void query_send(struct exchange *exchange, struct query *query, uint32_t limit, native_done *done);
void query_reply_list(struct exchange *exchange, struct query *query, const char *order);
void query_reply_row(struct exchange *exchange, struct query *query, const char *what, const char *name);
void query_reply_instance(struct exchange *exchange, struct query *query, const char *id);
/* Responds with 404 unless the table has a row with the parameter `id`, which becomes exchange->id. */
void query_require(struct exchange *exchange, const char *table, const char *what, exchange_step *next);
/* The same for the id that is already in exchange->id. */
void query_require_id(struct exchange *exchange, const char *table, const char *what, exchange_step *next);
void row_write(struct json_writer *json, const Clusterd__Wire__Rows *rows, struct slice row);
bool row_first(struct slice rows, struct slice *ret_row);
struct slice row_cell(struct slice row, size_t index); /* JSON */
int64_t row_number(struct slice row, size_t index);    /* 0 for null */

/* routes_workflows.c, also for jobs and events */
char *start_key(struct exchange *exchange);
/* Prepares the native request of a route that signals or starts. Returns NULL if it has responded with an error. */
Clusterd__Wire__Start *bind_start_with_signal(struct exchange *exchange, struct slice *ret_args);
void reply_without_result(struct exchange *exchange, const char *state); /* of the instance or job exchange->id */
void reply_finished(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload);
void reply_state(struct exchange *exchange, const char *table); /* of the instance or job exchange->id */

/* routes_projects.c: returns the names in a parameter that separates them by commas. */
char **split_names(struct exchange *exchange, const char *parameter, size_t *ret_count);
#define ABANDON QUERY("abandon_volumes", AS_TEXT, "The volumes that jobs may leave behind, separated by commas")

/* routes_definitions.c. The first reads the body, a .flow file or a bundle, and returns false if it has responded with an
 * error. If `secrets` is not NULL, a bundle may have that member. The second sends the native request, and responds
 * with its diagnostics as objects. */
bool sources_read(struct exchange *exchange, Clusterd__Wire__Register *body, struct slice *secrets);
void sources_send(struct exchange *exchange);
void sources_send_strict(struct exchange *exchange); /* also warns of each volume that the plan leaves behind */

/* routes_secrets.c. Returns false if it has refused a secret that came over plain HTTP. */
bool secret_check_transport(struct exchange *exchange);

/* routes_requests.c */
void request_with_start(struct exchange *exchange);

/* routes_tasks.c */
void list_tasks(struct exchange *exchange); /* of the job exchange->id */

/* routes_code.c */
#define INSTANCE_KEY_PREFIX "key:"             /* in place of an instance's id in a path */
void handle_by_key(struct exchange *exchange); /* replaces the key by the id, and then runs the route's handler */
bool by_key_failed(struct exchange *exchange, const Clusterd__Wire__Error *error); /* true: it has dealt with it */
void list_published(struct exchange *exchange);                                    /* of the instance exchange->id */

/* routes_chunks.c. All three are about the instance exchange->id. */
void list_streams(struct exchange *exchange);
void list_chunks(struct exchange *exchange);
void follow_chunks(struct exchange *exchange);

/* workers.c */
void workers_open(struct http *http);
void workers_close(struct http *http);
void workers_run(struct http *http);
void workers_connection_closed(struct http *http, uint64_t id);
void workers_check_tokens(struct http *http); /* after listener_check_tokens */
uint32_t workers_count(const struct http *http);

#endif
