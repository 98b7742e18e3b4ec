/* The routes that count the instances which match a filter, and that apply an action to them.
 *
 * A bulk request handles one page, with a native request for each instance, and the client asks for the next page. The
 * node therefore keeps nothing between pages, and any node can continue. The cursor has the last id that was handled and
 * the last id that matched at the beginning, so that a run ends even though new instances match. */
#include "http/routes/instance_filter.h"
#include "queries/bulk_run.h"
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

struct bulk {
	struct instance_filter filter; /* first; see filter_resolve */
	struct bulk_run run;
	struct exchange *exchange;
	struct action_outcome *page;
	size_t count;
	msec until;
};

static void write_outcomes(struct json_writer *json, const struct bulk *bulk, const char *name, unsigned kind)
{
	json_begin_array(json, name);
	for (const struct action_outcome *one = bulk->page; one < bulk->page + bulk->count; one++) {
		if (one->kind == kind && kind == ACTION_SKIPPED)
			json_write_uint(json, NULL, one->id);
		if (one->kind != kind || kind == ACTION_SKIPPED)
			continue;
		json_begin_object(json, NULL);
		json_write_uint(json, "id", one->id);
		if (one->fork != 0)
			json_write_uint(json, "fork", one->fork);
		if (one->request != 0)
			json_write_uint(json, "request", one->request);
		if (one->warning != nullptr)
			json_write_string(json, "warning", one->warning);
		if (kind == ACTION_REFUSED)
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
	write_outcomes(json, bulk, "done", ACTION_DONE);
	write_outcomes(json, bulk, "skipped", ACTION_SKIPPED);
	write_outcomes(json, bulk, "refused", ACTION_REFUSED);
	if (bulk->run.more)
		write_cursor(json, "next", bulk->run.pass, bulk->run.filter.after_id, bulk->run.filter.before_id);
	else
		json_write_null(json, "next");
	json_end_object(json);
	reply_json(exchange);
}

static void keep_outcome(struct bulk_run *run, const struct action_outcome *outcome)
{
	struct bulk *bulk = run->context;
	struct arena *arena = &bulk->exchange->arena;
	struct action_outcome *kept = &bulk->page[bulk->count++];
	*kept = *outcome;
	kept->warning = outcome->warning != nullptr ? arena_string(arena, slice_of(outcome->warning)) : nullptr;
	kept->error = outcome->error != nullptr ? arena_string(arena, slice_of(outcome->error)) : nullptr;
	msec now = loop_now(bulk->exchange->http->loop);
	if (bulk->count == 1)
		bulk->until = now + PAGE_MS;
	if (now > bulk->until)
		run->left = 0;
}

static void finish_run(struct exchange *exchange)
{
	bulk_run_finish(&((struct bulk *)exchange->state)->run);
}

static void start_run(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state;
	struct bulk_run *run = &bulk->run;
	bulk->exchange = exchange;
	bulk->page = arena_alloc(&exchange->arena, page_limit(exchange) * sizeof *bulk->page);
	run->filter = bulk->filter;
	run->left = run->page_size = page_limit(exchange);
	run->report = keep_outcome;
	run->context = bulk;
	bulk_run_begin(run, TOGETHER_MAX);
	exchange->cleanup = finish_run;
	operation_start(exchange, &run->operation, reply_page);
}

static bool read_cursor(struct exchange *exchange, struct bulk *bulk)
{
	struct instance_filter *filter = &bulk->filter;
	const char *text = parameter_text(exchange, "after");
	bulk->run.pass = action_first_pass(bulk->run.action, filter);
	if (bulk->run.pass != PASS_REST && text[0] != '\0' && text[0] != '0') /* a count's cursor begins with 0 */
		bulk->run.pass = text[0] == 'q' ? PASS_QUEUED : text[0] == 'a' ? PASS_AWAITING : PASS_REST;
	text += bulk->run.pass != PASS_REST && text[0] == cursor_prefixes[bulk->run.pass][0];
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
		if (values[i].given && strstr(members[i].help, bulk->run.action->name) == NULL)
			reply_invalid(exchange, "%s is only for the action %s", members[i].name, members[i].help);
	}
	if (exchange->request != NULL && bulk->run.action->request == BODY(SIGNAL) && !values[NAME].given)
		reply_invalid(exchange, "name is required");
	if (exchange->request != NULL && key != NULL && (key[0] == '\0' || strlen(key) > ACTION_KEY_MAX))
		reply_invalid(exchange, "the Idempotency-Key of a bulk action must have 1 to %d characters",
		              ACTION_KEY_MAX);
	if (exchange->request == NULL)
		return false;
	bulk->run.asks_functions = values[ASK_FUNCTIONS].number != 0;
	bulk->run.options = (struct action_options){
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

static void bulk_action(struct exchange *exchange)
{
	struct bulk *bulk = exchange->state = arena_alloc(&exchange->arena, sizeof *bulk);
	keep_to_one_namespace(exchange);
	if (parameter_number(exchange, "limit") > PAGE_SIZE_MAX)
		reply_invalid(exchange, "limit must be from 1 to %d", PAGE_SIZE_MAX);
	else if (filter_read(exchange, &bulk->filter) && check_no_empty_filter(exchange, &bulk->filter) &&
	         (bulk->run.action = narrow(exchange, &bulk->filter)) != NULL && read_options(exchange, bulk) &&
	         read_cursor(exchange, bulk))
		filter_resolve(exchange, start_run);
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
