/* The routes that count the instances which match a filter, and that apply an action to them.
 *
 * A bulk request handles one page, with a native request for each instance, and the client asks for the next page. The
 * node therefore keeps nothing between pages, and any node can continue. The cursor has the last id that was handled and
 * the last id that matched at the beginning, so that a run ends even though new instances match. */
#include "http/routes/instance_filter.h"
#include "queries/instance_actions.h"
#include "queries/instance_statements.h"
#include "wire/actions.h"

#define PAGE_SIZE_MAX 1000
#define TOGETHER_MAX 128 /* native requests in progress */
#define PAGE_MS 2000     /* after which a page ends early, so that the client can show progress */

/* Returns NULL if it has responded with an error. */
static const struct instance_action *narrow(struct exchange *exchange, struct instance_filter *filter)
{
	const struct instance_action *action = NULL;
	struct error error;
	if (action_find(parameter_text(exchange, "action"), &action, &error) != 0 ||
	    action_narrow(action, filter, &error) != 0) {
		reply_invalid(exchange, "%s", error.text);
		return NULL;
	}
	return action;
}

static const char *const cursor_prefixes[] = {[PASS_QUEUED] = "q", [PASS_AWAITING] = "a", [PASS_REST] = ""};

static void write_cursor(struct json_writer *json, const char *name, enum action_pass pass, uint64_t after,
                         uint64_t before)
{
	struct buffer cursor = BUFFER_EMPTY;
	buffer_format(&cursor, "%s%" PRIu64 "-%" PRIu64, cursor_prefixes[pass], after, before);
	json_write_slice(json, name, buffer_slice(&cursor));
	buffer_finish(&cursor);
}

/* --- counting --- */

static void counted(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	const struct instance_filter *filter = exchange->state;
	struct json_writer *json = &exchange->json;
	Clusterd__Wire__Rows columns = *response->rows;
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	json_begin_object(json, NULL);
	json_write_int(json, "count",
	               row_first(payload, &row) ? row_number(row, filter->form == COUNT_ALL ? 0 : 2) : 0);
	if (filter->form == COUNT_ALL && parameter_find(exchange, "action") != NULL && row_first(payload, &row))
		write_cursor(json, "cursor", PASS_REST, 0, (uint64_t)row_number(row, 1) + 1);
	if (filter->form != COUNT_ALL) {
		columns.n_columns = 2;
		json_begin_array(json, "groups");
		for (json_iterate(&rows, payload); json_next(&rows, &key, &row);)
			row_write(json, &columns, row);
		json_end_array(json);
	}
	json_end_object(json);
	reply_json(exchange);
}

static void count_selected(struct exchange *exchange)
{
	struct query query = filter_query(exchange, exchange->state, "");
	query_send(exchange, &query, INSTANCE_GROUPS_MAX, counted);
}

/* A bulk action without a namespace must not reach into all of them. */
static void keep_to_one_namespace(struct exchange *exchange)
{
	if (exchange->namespace[0] == '\0')
		memcpy(exchange->namespace, NAMESPACE_DEFAULT, sizeof NAMESPACE_DEFAULT);
}

static void count_instances(struct exchange *exchange)
{
	if (parameter_find(exchange, "action") != NULL)
		keep_to_one_namespace(exchange);
	struct instance_filter *filter = exchange->state = arena_alloc(&exchange->arena, sizeof *filter);
	struct error error;
	if (!filter_read(exchange, filter) ||
	    (parameter_find(exchange, "action") != NULL && narrow(exchange, filter) == NULL))
		return;
	filter->form = COUNT_ALL;
	if (parameter_find(exchange, "by") != NULL &&
	    instance_form_of_groups(parameter_text(exchange, "by"), &filter->form, &error) != 0)
		reply_error(exchange, error.code, error.text);
	else
		filter_resolve(exchange, count_selected);
}

/* --- acting --- */

struct outcome {
	uint64_t id;
	enum action_pass pass; /* that has found it */
	enum { DONE, SKIPPED, REFUSED } kind;
	bool asks; /* It runs a function, and gets the signal as a request. */
	uint64_t fork, request;
	struct slice warning; /* JSON; empty: none */
	const char *error;
};

struct bulk {
	struct instance_filter filter; /* first; see filter_resolve */
	const struct instance_action *action;
	struct action_options options;
	msec until;
	struct outcome *page;
	size_t count, sent, answered, handled;
	struct native natives[TOGETHER_MAX]; /* for the instances from `handled` to `sent` */
	bool together;                       /* see is_independent and action_count_awaited */
	bool asks_functions;
	bool more; /* after this page */
	enum action_pass pass;
};

static void write_outcomes(struct json_writer *json, const struct bulk *bulk, const char *name, unsigned kind)
{
	json_begin_array(json, name);
	for (const struct outcome *one = bulk->page; one < bulk->page + bulk->handled; one++) {
		if (one->kind == kind && kind == SKIPPED)
			json_write_uint(json, NULL, one->id);
		if (one->kind != kind || kind == SKIPPED)
			continue;
		json_begin_object(json, NULL);
		json_write_uint(json, "id", one->id);
		if (one->fork != 0)
			json_write_uint(json, "fork", one->fork);
		if (one->request != 0)
			json_write_uint(json, "request", one->request);
		if (one->warning.size != 0)
			json_write_raw(json, "warning", one->warning);
		if (kind == REFUSED)
			json_write_string(json, "error", one->error);
		json_end_object(json);
	}
	json_end_array(json);
}

static void reply_page(struct exchange *exchange)
{
	const struct bulk *bulk = exchange->state;
	struct json_writer *json = &exchange->json;
	json_begin_object(json, NULL);
	write_outcomes(json, bulk, "done", DONE);
	write_outcomes(json, bulk, "skipped", SKIPPED);
	write_outcomes(json, bulk, "refused", REFUSED);
	if (bulk->more || bulk->handled < bulk->count)
		write_cursor(json, "next", bulk->page[bulk->handled - 1].pass, bulk->page[bulk->handled - 1].id,
		             bulk->filter.before_id);
	else
		json_write_null(json, "next");
	json_end_object(json);
	reply_json(exchange);
}

static void act_on_next(struct exchange *exchange);
static void read_page(struct exchange *exchange);

static struct outcome *note_answer(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state;
	if (++bulk->answered == bulk->sent)
		exchange_defer(exchange, act_on_next);
	return &bulk->page[bulk->handled + (size_t)(exchange->answered - bulk->natives)];
}

static void acted(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct outcome *outcome = note_answer(exchange);
	struct slice warning;
	struct buffer quoted = BUFFER_EMPTY;
	if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_STARTED) {
		outcome->fork = response->started->instance;
		if (response->started->warning[0] != '\0')
			json_quote(&quoted, slice_of(response->started->warning));
	} else if (response->body_case == CLUSTERD__WIRE__RESPONSE__BODY_REPLY) {
		outcome->request = response->reply->request;
	} else if (payload.size != 0 && json_member(payload, SLICE("warning"), &warning)) {
		buffer_append_slice(&quoted, warning);
	}
	if (quoted.size != 0)
		outcome->warning = slice_of(arena_string(&exchange->arena, buffer_slice(&quoted)));
	buffer_finish(&quoted);
}

static void checked_again(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct bulk *bulk = exchange->state;
	struct slice row;
	uint64_t next_match = row_first(payload, &row) ? (uint64_t)row_number(row, 0) : UINT64_MAX;
	for (; bulk->handled < bulk->sent && bulk->page[bulk->handled].id <= next_match; bulk->handled++) {
		struct outcome *one = &bulk->page[bulk->handled];
		if (one->error != NULL)
			one->kind = one->id == next_match ? REFUSED : bulk->action->reaches_children ? DONE : SKIPPED;
	}
	exchange_defer(exchange, act_on_next);
}

/* A refusal is no failure if the instance has changed since the page was read, perhaps by the action on its parent. */
static void check_again(struct exchange *exchange)
{
	const struct bulk *bulk = exchange->state;
	struct instance_filter filter = bulk->filter;
	filter.after_id = bulk->page[bulk->handled].id - 1;
	filter.before_id = bulk->page[bulk->sent - 1].id + 1;
	struct query query = filter_query(exchange, &filter, "id");
	query_send(exchange, &query, 1, checked_again);
}

static bool refused(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	if (!action_error_is_local(error->code))
		return false;
	note_answer(exchange)->error = arena_string(&exchange->arena, slice_of(error->text));
	return true;
}

static void act_on_next(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state;
	for (; bulk->handled < bulk->sent; bulk->handled++) {
		if (bulk->page[bulk->handled].error != NULL) {
			check_again(exchange);
			return;
		}
	}
	if (bulk->pass != PASS_REST && bulk->handled == bulk->count && !bulk->more) {
		bulk->pass++;
		bulk->filter.after_id = 0;
		read_page(exchange);
		return;
	}
	if (bulk->handled == bulk->count || (bulk->handled > 0 && loop_now(exchange->http->loop) > bulk->until)) {
		reply_page(exchange);
		return;
	}
	for (size_t i = 0; i < (bulk->together ? TOGETHER_MAX : 1) && bulk->sent < bulk->count; i++) {
		struct native *native = &bulk->natives[i];
		native_prepare(exchange, native, bulk->action->request);
		const struct outcome *one = &bulk->page[bulk->sent++];
		action_prepare(bulk->action, &bulk->options, one->id, &exchange->arena, &native->message);
		if (one->asks)
			native->message.body_case = BODY(ASK); /* Its body is that of a signal. */
		native->failed = refused;
		native_send(native, bulk->options.value, acted);
	}
}

static void awaited_counted(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct bulk *bulk = exchange->state;
	struct slice row;
	bulk->together = row_first(payload, &row) && row_number(row, 0) == 0;
	act_on_next(exchange);
}

static bool count_refused(struct exchange *exchange, const Clusterd__Wire__Error *error)
{
	(void)error;
	((struct bulk *)exchange->state)->together = false;
	exchange_defer(exchange, act_on_next);
	return true;
}

static void page_read(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	struct bulk *bulk = exchange->state;
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	struct outcome *page = arena_alloc(&exchange->arena, (bulk->count + json_count(payload) + 1) * sizeof *page);
	bulk->page = bulk->count != 0 ? memcpy(page, bulk->page, bulk->count * sizeof *page) : page;
	for (json_iterate(&rows, payload); json_next(&rows, &key, &row);)
		bulk->page[bulk->count++] = (struct outcome){.id = (uint64_t)row_number(row, 0),
		                                             .pass = bulk->pass,
		                                             .asks = bulk->asks_functions && row_number(row, 1) != 0};
	bulk->more = (response->rows->truncated && bulk->count > 0) ||
	             (bulk->pass != PASS_REST && bulk->count == page_limit(exchange));
	bulk->until = loop_now(exchange->http->loop) + PAGE_MS;
	bulk->together = bulk->action->is_independent;
	if (!bulk->action->ends || bulk->count - bulk->handled < 2) {
		act_on_next(exchange);
		return;
	}
	struct instance_filter filter = action_filter_of_pass(&bulk->filter, bulk->pass);
	filter = action_count_awaited(&filter, bulk->page[bulk->count - 1].id);
	struct query query = filter_query(exchange, &filter, "");
	query_send(exchange, &query, 1, awaited_counted);
	exchange->native.failed = count_refused;
}

static void read_page(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state;
	bulk->filter.form = LIST_OLDEST_FIRST;
	bulk->filter.limit = page_limit(exchange) - (uint32_t)bulk->count + 1;
	struct instance_filter filter = action_filter_of_pass(&bulk->filter, bulk->pass);
	struct query query = filter_query(exchange, &filter, bulk->asks_functions ? SQL_ID_AND_IS_FUNCTION : "id");
	query_send(exchange, &query, bulk->filter.limit - 1, page_read);
}

static void end_found(struct exchange *exchange, const Clusterd__Wire__Response *response, struct slice payload)
{
	(void)response;
	struct bulk *bulk = exchange->state;
	struct slice row;
	bulk->filter.before_id = (row_first(payload, &row) ? (uint64_t)row_number(row, 0) : 0) + 1;
	read_page(exchange);
}

static void find_end(struct exchange *exchange)
{
	struct query query = filter_query(exchange, exchange->state, "id");
	query_send(exchange, &query, 1, end_found);
}

static bool read_cursor(struct exchange *exchange, struct bulk *bulk)
{
	struct instance_filter *filter = &bulk->filter;
	const char *text = parameter_text(exchange, "after");
	bulk->pass = action_first_pass(bulk->action, filter);
	if (bulk->pass != PASS_REST && text[0] != '\0' && text[0] != '0') /* a count's cursor begins with 0 */
		bulk->pass = text[0] == 'q' ? PASS_QUEUED : text[0] == 'a' ? PASS_AWAITING : PASS_REST;
	text += bulk->pass != PASS_REST && text[0] == cursor_prefixes[bulk->pass][0];
	size_t size = strcspn(text, "-");
	long long after;
	long long before;
	if (parameter_find(exchange, "after") == NULL)
		return true;
	if (text[size] != '-' || json_integer((struct slice){text, size}, 0, INT64_MAX, &after) != 0 ||
	    json_integer(slice_of(text + size + 1), 1, INT64_MAX, &before) != 0) {
		reply_invalid(exchange, "after must be the `next` of the previous page");
		return false;
	}
	filter->after_id = (uint64_t)after;
	filter->before_id = (uint64_t)before;
	return true;
}

/* An empty value is most likely an unset variable, and ignoring it would apply the action to more instances. */
static bool check_no_empty_filter(struct exchange *exchange, const struct instance_filter *filter)
{
	const struct parameter *parameters = exchange->route->parameters;
	for (size_t i = 0; parameters[i].name != NULL; i++) {
		const struct parameter_value *value = &exchange->values[i];
		bool empty = parameters[i].type == AS_NUMBER ? value->number == 0 : value->text.size == 0;
		if (value->text.data == filter->labels && filter->labels != NULL)
			empty = json_count(json_trim(value->text)) == 0;
		if (parameters[i].place == IN_QUERY && value->given && empty) {
			reply_invalid(exchange, "%s must not be empty or 0 in a bulk action", parameters[i].name);
			return false;
		}
	}
	return true;
}

static const struct parameter members[] = {
	MEMBER("same_versions", AS_BOOL, "retry"),
	MEMBER("from", AS_NUMBER, "fork"),
	MEMBER("force", AS_BOOL, "retry, fork or move"),
	MEMBER("name", AS_TEXT, "signal"),
	MEMBER("key", AS_JSON, "signal"),
	MEMBER("value", AS_JSON, "signal"),
	MEMBER("types", AS_JSON, "signal"),
	MEMBER("ask_functions", AS_BOOL, "signal"),
	{.name = NULL},
};
enum { SAME_VERSIONS, FROM, FORCE, NAME, KEY, VALUE, TYPES, ASK_FUNCTIONS, MEMBER_COUNT };

/* The description of each member names the actions that take it. */
static bool read_options(struct exchange *exchange, struct bulk *bulk)
{
	struct parameter_value values[MEMBER_COUNT] = {0};
	const char *key = exchange_header(exchange, "Idempotency-Key");
	if (exchange->body.size != 0 && json_check(exchange->body, NULL) != 0)
		reply_invalid(exchange, "the request body is not valid JSON");
	else if (exchange->body.size != 0)
		parameters_of_object(exchange, members, json_trim(exchange->body), values);
	for (size_t i = 0; i < MEMBER_COUNT && exchange->request != NULL; i++) {
		if (values[i].given && strstr(members[i].help, bulk->action->name) == NULL)
			reply_invalid(exchange, "%s is only for the action %s", members[i].name, members[i].help);
	}
	if (exchange->request != NULL && bulk->action->request == BODY(SIGNAL) && !values[NAME].given)
		reply_invalid(exchange, "name is required");
	if (exchange->request != NULL && key != NULL && (key[0] == '\0' || strlen(key) > ACTION_KEY_MAX))
		reply_invalid(exchange, "the Idempotency-Key of a bulk action must have 1 to %d characters",
		              ACTION_KEY_MAX);
	if (exchange->request == NULL)
		return false;
	bulk->asks_functions = values[ASK_FUNCTIONS].number != 0;
	bulk->options = (struct action_options){
		.is_bulk = true,
		.idempotency_key = key,
		.same_versions = values[SAME_VERSIONS].number != 0,
		.from = values[FROM].number < UINT32_MAX ? (uint32_t)values[FROM].number : UINT32_MAX,
		.force = values[FORCE].number != 0,
		.signal = values[NAME].given ? values[NAME].text.data : NULL,
		.signal_key = values[KEY].given ? arena_string(&exchange->arena, values[KEY].text) : NULL,
		.value = values[VALUE].given ? values[VALUE].text : SLICE(""),
		.types = types_in_member(&values[TYPES]),
	};
	return true;
}

static void finish_natives(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state;
	for (size_t i = 0; i < TOGETHER_MAX; i++)
		native_finish(&bulk->natives[i]);
}

static void bulk_action(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state = arena_alloc(&exchange->arena, sizeof *bulk);
	exchange->cleanup = finish_natives;
	keep_to_one_namespace(exchange);
	if (parameter_number(exchange, "limit") > PAGE_SIZE_MAX)
		reply_invalid(exchange, "limit must be from 1 to %d", PAGE_SIZE_MAX);
	else if (filter_read(exchange, &bulk->filter) && check_no_empty_filter(exchange, &bulk->filter) &&
	         (bulk->action = narrow(exchange, &bulk->filter)) != NULL && read_options(exchange, bulk) &&
	         read_cursor(exchange, bulk))
		filter_resolve(exchange, bulk->filter.before_id != 0 ? read_page : find_end);
}

/* clang-format off */
const struct route selection_routes[] = {
	{"GET", "/v1/instance-counts", "countInstances", "Count the instances that match a filter", count_instances,
	 .request = BODY(QUERY), .tokens = FOR_CLIENTS,
	 .response = "InstanceCount{count:integer,cursor?:string,groups?:[{value:string?,count:integer}]}",
	 .parameters = PARAMETERS(FILTER_PARAMETERS,
		QUERY("by", AS_TEXT, "Also give the 100 largest groups by state, process or error"),
		QUERY("action", AS_TEXT, "Only instances to which this bulk action would apply"), CONSISTENCY)},
	{"POST", "/v1/bulk/{action}", "bulkAction", "Apply an action to one page of the instances that match a filter",
	 bulk_action, .request = BODY(CONTROL),
	 .body = "{same_versions?:boolean,from?:integer,force?:boolean,name?:string,key?:any,value?:any,types?:any,"
	         "ask_functions?:boolean}",
	 .response = "BulkPage{done:[{id:integer,fork?:integer,request?:integer,warning?:string}],skipped:[integer],"
	             "refused:[{id:integer,error:string}],next:string?}",
	 .parameters = PARAMETERS(PATH("action", AS_TEXT, NULL, .write_help = list_instance_actions), FILTER_PARAMETERS, LIMIT,
		QUERY("after", AS_TEXT, "The `next` of the previous page, or the `cursor` of a count"))},
	{.method = NULL},
};
/* clang-format on */
