/* The commands that select instances: `workflow list`, `workflow count`, and the lookup of an instance by its key. */
#include "ask.h"
#include "chosen_namespace.h"
#include "show_options.h"
#include "show_values.h"
#include "timeline.h"
#include "workflow_filter.h"

#include "base/json_writer.h"
#include "base/memory.h"

#define EXPLAINED_MAX 1000

int find_instance(struct context *context, const char *word, uint64_t *ret_id)
{
	long long id;
	if (json_integer(slice_of(word), 1, (long long)1 << 53, &id) == 0) {
		*ret_id = (uint64_t)id;
		return 0;
	}
	bool prefixed = strncmp(word, "key:", 4) == 0;
	struct instance_filter filter = {.key = prefixed ? word + 4 : word};
	struct reply reply;
	if (!check_text(word, "the workflow's key"))
		return EXIT_USAGE;
	int code = ask_instances(context, &filter, "id", &reply);
	if (code != 0)
		return code;
	*ret_id = (uint64_t)json_number(json_at(json_at(reply.payload, 0), 0));
	reply_finish(&reply);
	if (*ret_id != 0)
		return note_looked_up_name(context, filter.key);
	print_error("there is no workflow with the key \"%s\"%s", filter.key,
	            prefixed ? "" : ", and a workflow id must be a positive integer");
	return prefixed ? EXIT_FAILED : EXIT_USAGE;
}

static int read_list_options(struct context *context, const struct arguments *arguments, struct selection *selection)
{
	const char *limit_text = flag_value(arguments, "--limit");
	long long limit = 50;
	if (limit_text != NULL && json_integer(slice_of(limit_text), 1, 1000000, &limit) != 0)
		return FAIL_WITH(EXIT_USAGE, "--limit must be a number from 1 to 1000000");
	selection->filter.limit = (uint32_t)limit;
	return selection_read(context, arguments, selection);
}

/* Waits for timers, signals and limits are normal. */
static bool is_holdup(const char *reason)
{
	static const char *const holdups[] = {
		"mismatch", "error",     "stalled",    "invalid",        "lost",
		"no_node",  "no_worker", "no_sandbox", "secret_missing", "secret_unreadable"};
	for (size_t i = 0; i < sizeof holdups / sizeof holdups[0]; i++) {
		if (strcmp(reason, holdups[i]) == 0)
			return true;
	}
	return false;
}

/* Leaves the reason empty if nothing holds the instance up. Returns false if the leader cannot be asked. */
static bool ask_holdup(struct context *context, uint64_t id, struct buffer *reason)
{
	struct reply reply;
	if (!ask_reasons(context, id, &reply))
		return false;
	JSON_EACH (call, json_get(reply.payload, "calls")) {
		struct slice cause;
		if (is_holdup(json_get_text(call, json_member(call, SLICE("cause"), &cause) ? "cause" : "reason",
		                            reason)))
			break;
		buffer_clear(reason);
	}
	reply_finish(&reply);
	return true;
}

/* Adds the column `held_up`. Each running instance costs a request, so only the first ones are asked about.
 * If the list ends with `keep_id`, that column and `kept` follow. */
static void print_list(struct context *context, const struct reply *list)
{
	Clusterd__Wire__Rows header = *list->response->rows;
	Clusterd__Wire__Response response = *list->response;
	struct buffer rows = BUFFER_EMPTY;
	struct buffer reason = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	bool has_keep_id = strcmp(header.columns[header.n_columns - 1], "keep_id") == 0;
	header.n_columns -= has_keep_id;
	size_t asks_left = context->consistency == CLUSTERD_LOCAL ? 0 : EXPLAINED_MAX;
	json_begin_array(&json, NULL);
	JSON_EACH (row, list->payload) {
		struct slice cell = {0};
		long long id = cell_number(row, 0);
		bool has_result = false;
		buffer_clear(&reason);
		json_begin_array(&json, NULL);
		for (size_t i = 0; i < header.n_columns && json_step(row, &cell); i++) {
			if (asks_left > 0 && strcmp(header.columns[i], "state") == 0 && slice_is(cell, "\"running\""))
				asks_left = ask_holdup(context, (uint64_t)id, &reason) ? asks_left - 1 : 0;
			has_result |= strcmp(header.columns[i], "state") == 0 && slice_is(cell, "\"completed\"");
			if (context->form == OUTPUT_TABLE && !has_result && strcmp(header.columns[i], "outcome") == 0 &&
			    json_kind(cell) == JSON_STRING)
				write_error_summary(&json, json_keep(&context->arena, cell), output_cell_width(false));
			else
				json_write_raw(&json, NULL, cell);
		}
		json_write_string(&json, NULL, reason.size != 0 ? buffer_string(&reason) : NULL);
		if (has_keep_id)
			write_kept(&json, false, cell_number(row, header.n_columns));
		json_end_array(&json);
	}
	json_end_array(&json);
	header.columns = mem_array(header.n_columns + 3, sizeof *header.columns);
	memcpy(header.columns, list->response->rows->columns, header.n_columns * sizeof *header.columns);
	header.columns[header.n_columns++] = unconst("held_up");
	if (has_keep_id) {
		header.columns[header.n_columns++] = unconst("kept");
		header.columns[header.n_columns++] = unconst("keep_id");
	}
	response.rows = &header;
	output_report(context->form, &(struct reply){.response = &response, .payload = buffer_slice(&rows)}, stdout);
	mem_free(header.columns);
	buffer_finish(&reason);
	buffer_finish(&rows);
}

int run_workflow_list(struct context *context, const struct arguments *arguments)
{
	struct selection selection = {0};
	struct reply reply;
	int code = read_list_options(context, arguments, &selection);
	if (code == 0)
		code = ask_instance_list(context, &selection.filter, &reply);
	selection_finish(&selection);
	if (code != 0)
		return code;
	struct buffer rows = BUFFER_EMPTY;
	struct reply shown = shorten_column(context, &reply, "outcome", &rows);
	print_list(context, &shown);
	buffer_finish(&rows);
	reply_finish(&reply);
	return EXIT_DONE;
}

/* The rows have a value, its count, and the count of all groups. */
static void print_groups(const struct context *context, const char *by, struct slice rows)
{
	struct buffer groups = BUFFER_EMPTY;
	struct json_writer json = {.out = &groups};
	long long shown = 0;
	long long total = 0;
	json_begin_array(&json, NULL);
	JSON_EACH (row, rows) {
		long long count = cell_number(row, 1);
		total = cell_number(row, 2);
		shown += count;
		json_begin_object(&json, NULL);
		json_write_int(&json, "count", count);
		json_write_raw(&json, by, json_at(row, 0));
		json_end_object(&json);
	}
	json_end_array(&json);
	output_objects(context->form, buffer_slice(&groups), stdout);
	if (shown < total)
		print_error("%lld more workflows are in smaller groups", total - shown);
	buffer_finish(&groups);
}

int run_workflow_count(struct context *context, const struct arguments *arguments)
{
	struct selection selection = {.filter.form = COUNT_ALL};
	const char *by = flag_value(arguments, "--by");
	struct reply reply;
	if (by != NULL && instance_form_of_groups(by, &selection.filter.form, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "--by: %s", context->error.text);
	int code = selection_read(context, arguments, &selection);
	if (code == 0)
		code = ask_instances(context, &selection.filter, "", &reply);
	selection_finish(&selection);
	if (code != 0)
		return code;
	if (by != NULL)
		print_groups(context, by, reply.payload);
	else
		printf("%lld\n", json_number(json_at(json_at(reply.payload, 0), 0)));
	reply_finish(&reply);
	return EXIT_DONE;
}

static int select_by_filter(struct context *context, struct instance_filter *filter, uint64_t *ids, size_t *count)
{
	for (bool more = true; more && *count < filter->limit;) {
		struct reply reply;
		int code = ask_instances(context, filter, "id", &reply);
		if (code != 0)
			return code;
		for (struct slice row = {0}; *count < filter->limit && json_step(reply.payload, &row);)
			ids[(*count)++] = filter->before_id = (uint64_t)cell_number(row, 0);
		more = reply.response->rows->truncated;
		reply_finish(&reply);
	}
	return 0;
}

int select_instances(struct context *context, const struct arguments *arguments, uint64_t **ret_ids, size_t *ret_count)
{
	struct selection selection = {0};
	bool filtered = given_filter(arguments) != NULL || flag_given(arguments, "--limit");
	if (filtered == (arguments->value_count > 0))
		return FAIL_WITH(EXIT_USAGE, "give either the ids of workflows, or filters such as --process");
	int code = read_list_options(context, arguments, &selection);
	*ret_ids = mem_array((size_t)arguments->value_count + selection.filter.limit + 1, sizeof **ret_ids);
	for (*ret_count = 0; code == 0 && *ret_count < (size_t)arguments->value_count; ++*ret_count)
		code = find_instance(context, arguments->values[*ret_count], &(*ret_ids)[*ret_count]);
	if (code == 0 && filtered)
		code = select_by_filter(context, &selection.filter, *ret_ids, ret_count);
	selection_finish(&selection);
	return code;
}
