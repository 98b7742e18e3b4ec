/* The routes for reading journals and published values, for listing workers, and for naming an instance by its key. */
#include "http/workers.h"
#include "wire/request.h"

#include <stdio.h>

/* --- instances by key --- */

#define NO_INSTANCE INT64_MAX /* an id that is never reached */

static void reply_no_key(struct exchange *exchange, const char *segment)
{
	reply_problem(exchange, 404, "not_found", "there is no workflow with the key \"%.256s\"",
	              segment + strlen(INSTANCE_KEY_PREFIX));
}

/* The first request may have deleted the instance, so a repeat is sent even if no instance has the key. */
static bool may_be_repeat(struct exchange *exchange)
{
	const struct request_type *type = request_type_find(exchange->route->request);
	return exchange_header(exchange, "Idempotency-Key") != NULL && type != NULL && type->kind == REQUEST_WRITE;
}

static void found_by_key(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct parameter_value *id = &exchange->values[0];
	struct slice row;
	char digits[24];
	bool found = row_first(payload, &row);
	if (!found && !may_be_repeat(exchange)) {
		reply_no_key(exchange, id->text.data);
		return;
	}
	exchange->instance_key = id->text.data;
	id->number = found ? row_number(row, 0) : NO_INSTANCE;
	snprintf(digits, sizeof digits, "%" PRId64, id->number);
	id->text = slice_of(arena_string(&exchange->arena, slice_of(digits)));
	exchange->route->handle(exchange);
}

bool by_key_failed(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (exchange->instance_key == NULL)
		return false;
	if (exchange->values[0].number == NO_INSTANCE &&
	    (error->code == ERR_NOT_FOUND || error->code == ERR_CONFLICT)) {
		reply_no_key(exchange, exchange->instance_key);
		return true;
	}
	if (error->code != ERR_REUSED)
		return false;
	/* The first request may have named the instance by its id. */
	exchange->instance_key = NULL;
	exchange_defer(exchange, exchange->route->handle);
	return true;
}

void handle_by_key(struct exchange *exchange)
{
	struct query query = query_begin("SELECT id FROM pi_instance");
	query_add_text(exchange, &query, "WHERE key = ?", exchange->values[0].text.data + strlen(INSTANCE_KEY_PREFIX));
	query_send(exchange, &query, 1, found_by_key);
}

/* --- journals and published values --- */

static void read_journal_of_call(struct exchange *exchange)
{
	struct call_name call;
	if (parameter_find(exchange, "worker") == NULL || parameter_find(exchange, "call") == NULL) {
		reply_invalid(exchange, "worker and call are required");
		return;
	}
	if (!call_name_parse(exchange, parameter_find(exchange, "call")->text, &call))
		return;
	Clusterd__Wire__ReadJournal *body = native_bind(exchange);
	body->worker = worker_id_of(parameter_text(exchange, "worker"));
	body->instance = call.instance;
	body->ref = (uint32_t)call.ref;
	body->attempt = call.attempt;
	body->receipt = call.receipt;
	native_send(&exchange->native, SLICE(""), reply_payload);
}

static void reply_published(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct json_writer *json = &exchange->json;
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	struct slice name = SLICE("null");
	json_begin_object(json, NULL);
	json_begin_array(json, "items");
	json_iterate(&rows, payload);
	while (json_next(&rows, &key, &row)) {
		struct json_iterator cells;
		struct slice value;
		json_iterate(&cells, row);
		json_next(&cells, &key, &name);
		json_next(&cells, &key, &value);
		json_begin_object(json, NULL);
		json_write_raw(json, "name", name);
		json_write_raw(json, "value", slice_of(unquote(exchange, value)));
		json_write_int(json, "time_ms", row_number(row, 2));
		json_end_object(json);
	}
	json_end_array(json);
	json_write_raw(json, "next", response->rows->truncated ? name : SLICE("null"));
	json_end_object(json);
	reply_json(exchange);
}

void list_published(struct exchange *exchange)
{
	struct query query = query_begin("SELECT name, value, time_ms FROM published");
	query_add_number(exchange, &query, "WHERE instance = ?", (int64_t)exchange->id);
	query_filter(exchange, &query, "AND name > ?", "after");
	buffer_append_string(&query.sql, " ORDER BY name");
	query_send(exchange, &query, 1001, reply_published);
}

static void get_published(struct exchange *exchange)
{
	query_require(exchange, "pi_instance", "workflow", list_published);
}

#define AFTER QUERY("after", AS_NUMBER, "The `next` of the previous page", .field = "after")
#define JOURNAL_SHAPE                                                                                                 \
	"Journal{entries:[JournalEntry{seq:integer,time_ms:integer,type:string,ref?:integer,op?:string,name?:string," \
	"cancelled?:boolean,given?:any,draws?:integer,mark?:any,accepts?:any,"                                        \
	"value?:any,error?:{cause:string,message:string,type?:string,traceback?:string,details?:any,caused_by?:any}," \
	"args?:any,args_types?:any,types?:any,first_ref?:integer,"                                                    \
	"seed?:string,request?:integer,traceparent?:string,strict?:boolean}],next:integer,more:boolean,answered:"     \
	"integer}"

/* clang-format off */
const struct route code_routes[] = {
	{"GET", "/v1/instances/{id}/published", "listPublished", "List the latest values that an instance has published",
	 get_published, .request = BODY(QUERY), .permission = PERMISSION_READ, .tokens = FOR_CLIENTS,
	 .response = PUBLISHED_LIST,
	 .parameters = PARAMETERS(INSTANCE, QUERY("after", AS_TEXT, "The `next` of the previous page"), CONSISTENCY)},
	{"POST", "/v1/instances/{id}/move", "moveInstance", "Try to move an instance to the current build of its worker job",
	 handle_native, .request = BODY(MOVE_INSTANCE),
	 .parameters = PARAMETERS(INSTANCE, MEMBER("force", AS_BOOL, "Even if signals are queued for it", .field = "force"))},
	{"GET", "/v1/instances/{id}/journal", "readJournal", "Read the journal of a workflow that is a function",
	 handle_native, .request = BODY(READ_JOURNAL), .permission = PERMISSION_READ, .tokens = FOR_CLIENTS,
	 .response = JOURNAL_SHAPE,
	 .parameters = PARAMETERS(INSTANCE, AFTER,
		QUERY("parameters", AS_TEXT, "As in a poll; 409 if they do not fit the instance", .field = "parameters"))},
	{.method = NULL},
};

const struct route worker_query_routes[] = {
	{"GET", "/v1/workers", "listWorkers", "List the connected workers", handle_native, .request = BODY(LIST_WORKERS),
	 .response = "{items:[Worker{id:string,node:string?,host:string?,pid:integer?,processes:[string],concurrency:integer,"
	             "running:integer,activations:integer}]}"},
	{"GET", "/v1/workers/journal", "readJournalOfCall", "Read the journal that a worker needs for one of its calls",
	 read_journal_of_call, .request = BODY(READ_JOURNAL), .permission = PERMISSION_WORK, .tokens = FOR_WORKERS,
	 .response = JOURNAL_SHAPE,
	 .parameters = PARAMETERS(QUERY("worker", AS_TEXT, "The id that the worker polls with"),
		QUERY("call", AS_TEXT, "An activation or a run that it was given"), AFTER)},
	{.method = NULL},
};
/* clang-format on */
