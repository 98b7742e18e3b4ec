/* The routes that emit events and list them. http/events.c streams the history of instances instead. */
#include "http/routes/instance_filter.h"

#include "base/json.h"
#include "workflow/types/normal_key.h"

#define EVENT_SHAPE                                                                                        \
	"EmittedEvent{id:integer,name:string,key:any,value:any,types?:any,time_ms:integer,sender:string?," \
	"sender_instance:integer?,state:(stored|held|expired),started:integer,woken:integer,"              \
	"receipts:[{instance:integer,ref:integer?,role:(started|merged|skipped|offered|received|returned|missed)}]}"
#define COUNT_RECEIPTS(roles) "(SELECT count(*) FROM event_receipt WHERE event = event.id AND role IN (" roles "))"

static void emit_event(struct exchange *exchange)
{
	const struct parameter_value *value = parameter_find(exchange, "value"), *key = parameter_find(exchange, "key");
	Clusterd__Wire__Emit *body = native_bind(exchange);
	if (parameter_find(exchange, "again") != nullptr && body->again == 0) {
		reply_invalid(exchange, "again must be the id of an event");
		return;
	}
	if (key != nullptr)
		body->key = arena_string(&exchange->arena, key->text);
	body->types = types_in_member(parameter_find(exchange, "types"));
	body->args_types = types_in_member(parameter_find(exchange, "args_types"));
	native_send(&exchange->native, value != nullptr ? value->text : SLICE(""), reply_payload);
}

static void list_events(struct exchange *exchange)
{
	const struct parameter_value *key = parameter_find(exchange, "key");
	if (key != nullptr && json_check(key->text, nullptr) != 0) {
		reply_invalid(exchange, "key must be JSON, so a string needs its quotes");
		return;
	}
	struct query query = query_begin("");
	buffer_format(
		&query.sql,
		"SELECT id, name, key AS \"$key\", %s AS \"$value\", types AS \"?types\", time_ms, sender,"
		" sender_instance, state, %s AS started, %s AS woken,"
		" (SELECT json_group_array(json_object('instance', instance, 'ref', nullif(ref, 0), 'role', role))"
		" FROM (SELECT * FROM event_receipt WHERE event = event.id",
		parameter_number(exchange, "brief") ? "iif(length(value) > 2000, NULL, value)" : "value",
		COUNT_RECEIPTS("'started'"), COUNT_RECEIPTS("'received', 'offered'"));
	query_filter(exchange, &query, "AND instance = ?", "instance");
	buffer_append_string(&query.sql, " ORDER BY instance, ref LIMIT 100)) AS \"$receipts\" FROM event WHERE true");
	query_filter(exchange, &query, "AND name = ?", "name");
	if (key != nullptr) {
		struct buffer own = BUFFER_EMPTY;
		query_add_text(exchange, &query, "AND key = ?",
		               arena_string(&exchange->arena, key_normalize(json_trim(key->text), &own)));
		buffer_finish(&own);
	}
	query_filter(exchange, &query, "AND time_ms >= ?", "since");
	query_filter(exchange, &query, "AND time_ms < ?", "until");
	query_filter(exchange, &query, "AND id IN (SELECT event FROM event_receipt WHERE instance = ?)", "instance");
	query_filter(exchange, &query, "AND id < ?", "after");
	query_reply_list(exchange, &query, "ORDER BY id DESC");
}

/* clang-format off */
const struct route event_log_routes[] = {
	{"POST", "/v1/events/{name}", "emitEvent", "Start the workflows that declare an event, and wake the waits for it",
	 emit_event, .request = BODY(EMIT), .response = "{started:integer,woken:integer}",
	 .parameters = PARAMETERS(PATH("name", AS_TEXT, "The name of the event", .field = "name"),
		MEMBER("key", AS_JSON, "Only the waits with this key get the event"),
		MEMBER("value", AS_JSON, "The value of the event"),
		MEMBER("args_types", AS_JSON, "The types of the arguments, as the SDKs send them"),
		MEMBER("types", AS_JSON, "The types of the value, as the SDKs send them"),
		MEMBER("again", AS_NUMBER, "Take the key and the value from the event with this id", .field = "again"))},
	{"GET", "/v1/event-log", "listEmittedEvents", "List the emitted events, newest first", list_events,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS, .response = LIST_OF(EVENT_SHAPE),
	 .parameters = PARAMETERS(QUERY("name", AS_TEXT, "Only events with this name"),
		QUERY("key", AS_TEXT, "Only events with this key, as JSON"),
		QUERY("since", AS_NUMBER, "Only events emitted at or after this time, in ms since 1970"),
		QUERY("until", AS_NUMBER, "Only events emitted before this time"),
		QUERY("instance", AS_NUMBER, "Only events that have started or reached this instance, with its receipts"),
		QUERY("brief", AS_BOOL, "Give null in place of values that are longer than 2,000 characters"),
		PAGE(AS_NUMBER))},
	{.method = nullptr},
};
/* clang-format on */
