/* The route that tells which of many instances, requests or jobs have finished. A client with thousands of waits polls it
 * instead of holding a connection for each. It never blocks, so it works even if the node accepts no more waits. */
#include "http/internal.h"

#define IDS_MAX 1000

/* An id that does not exist, or that the token may not see, is listed too. Its own route then gives the error. */
#define FINISHED(table, pending, outcome)                                                        \
	"SELECT wanted.value AS id, (SELECT " outcome " FROM " table " WHERE id = wanted.value)" \
	" AS \"$outcome\" FROM json_each(?) AS wanted"                                           \
	" WHERE NOT EXISTS (SELECT 1 FROM " table " WHERE id = wanted.value AND " pending ")"
/* A short result saves the client a request. It is concatenated, so that it arrives byte for byte. */
#define OUTCOME(state, member, column, types)                                                                        \
	"(SELECT iif(state = '" state "' AND length(CAST(" column " || typed AS BLOB)) <= 2000, '{\"id\":' || id ||" \
	" ',\"state\":\"" state "\",\"" member "\":' || " column " || typed || '}', NULL)"                           \
	" FROM (SELECT ifnull(',\"types\":' || " types ", '') AS typed))"

static const struct {
	const char *name;
	const char *sql;
} kinds[] = {
	{"instances", FINISHED("pi_instance", "state IN ('running', 'paused')",
                               OUTCOME("completed", "result", "result", TYPES_AT("pi_instance.id", "result", "0")))},
	{"requests",
         FINISHED("request", "state = 'pending'",
                  OUTCOME("replied", "value", "reply", TYPES_AT("request.instance", "reply", "request.id")))},
	{"jobs", FINISHED("job", "finished_ms IS NULL", "NULL")},
};

static bool are_ids(struct slice array)
{
	struct json_iterator elements;
	struct slice key;
	struct slice element;
	long long id;
	size_t count = 0;
	for (json_iterate(&elements, array); json_next(&elements, &key, &element);) {
		if (++count > IDS_MAX || json_integer(element, 0, INT64_MAX, &id) != 0)
			return false;
	}
	return true;
}

static void reply_items(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	json_begin_object(&exchange->json, NULL);
	json_begin_array(&exchange->json, "items");
	for (json_iterate(&rows, payload); json_next(&rows, &key, &row);)
		row_write(&exchange->json, response->rows, row);
	json_end_array(&exchange->json);
	json_end_object(&exchange->json);
	reply_json(exchange);
}

static void find_finished(struct exchange *exchange)
{
	const char *kind = parameter_text(exchange, "kind");
	struct slice ids = parameter_find(exchange, "ids")->text;
	const char *sql = NULL;
	for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
		if (strcmp(kind, kinds[i].name) == 0)
			sql = kinds[i].sql;
	}
	if (sql == NULL) {
		reply_invalid(exchange, "kind must be instances, requests or jobs");
	} else if (strcmp(kind, "jobs") == 0 && auth_is_scoped(exchange)) {
		reply_error(exchange, ERR_DENIED, "a token with a scope cannot read jobs");
	} else if (!are_ids(ids)) {
		reply_invalid(exchange, "ids must have at most %d non-negative integers", IDS_MAX);
	} else {
		struct query query = query_begin("");
		query_add_text(exchange, &query, sql, arena_string(&exchange->arena, ids));
		query_send(exchange, &query, IDS_MAX, reply_items);
	}
}

/* clang-format off */
const struct route finished_routes[] = {
	{"POST", "/v1/finished/{kind}", "findFinished", "Tell which of many instances, requests or jobs have finished",
	 find_finished, .request = BODY(QUERY), .permission = PERMISSION_READ, .tokens = FOR_CLIENTS,
	 .response = "{items:[{id:integer,outcome:{id:integer,state:string,result?:any,value?:any,types?:any}?}]}",
	 .parameters = PARAMETERS(PATH("kind", AS_TEXT, "instances, requests or jobs"),
		MEMBER("ids", AS_ARRAY, "At most 1,000 ids", .required = true, .shape = "[integer]"), CONSISTENCY)},
	{.method = NULL},
};
/* clang-format on */
