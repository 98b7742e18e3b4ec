/* The commands that select instances: `workflow list`, `workflow retry`, and the lookup of an instance by its key. */
#include "command.h"
#include "parse_time.h"

#include "base/json.h"
#include "base/memory.h"
#include "wire/instance_statements.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

#define RETRY_PAGE 1000

static int ask_instances(struct context *context, const struct instance_filter *filter, const char *columns,
                         struct reply *ret_reply)
{
	struct instance_query query;
	if (instance_query_build(filter, columns, &query, &context->error) != 0) {
		fprintf(stderr, "clusterctl: %s: %s\n",
		        strstr(context->error.text, "the phase") ? "--phase" : "--state", context->error.text);
		return EXIT_USAGE;
	}
	int code = ask_query(context, query.sql, query.parameters, query.parameter_count, ret_reply);
	instance_query_finish(&query);
	return code;
}

/* Takes the first column of the next row. */
static bool next_id(struct json_iterator *rows, uint64_t *ret_id)
{
	struct json_iterator cells;
	struct slice key;
	struct slice value;
	long long id;
	if (!json_next(rows, &key, &value))
		return false;
	json_iterate(&cells, value);
	if (!json_next(&cells, &key, &value) || json_integer(value, 1, INT64_MAX, &id) != 0)
		return false;
	*ret_id = (uint64_t)id;
	return true;
}

int find_instance(struct context *context, const char *word, uint64_t *ret_id)
{
	long long id;
	if (json_integer(slice_of(word), 1, (long long)1 << 53, &id) == 0) {
		*ret_id = (uint64_t)id;
		return 0;
	}
	bool prefixed = strncmp(word, "key:", 4) == 0;
	struct instance_filter filter = {.key = prefixed ? word + 4 : word};
	struct json_iterator rows;
	struct reply reply;
	if (!check_text(word, "the workflow's key"))
		return EXIT_USAGE;
	int code = ask_instances(context, &filter, "id", &reply);
	if (code != 0)
		return code;
	json_iterate(&rows, reply.payload);
	bool found = next_id(&rows, ret_id);
	reply_finish(&reply);
	if (found)
		return 0;
	fprintf(stderr, "clusterctl: there is no workflow with the key \"%s\"%s\n", filter.key,
	        prefixed ? "" : ", and a workflow id must be a positive integer");
	return prefixed ? EXIT_FAILED : EXIT_USAGE;
}

static bool read_time(const struct arguments *arguments, const char *option, msec *ret_time)
{
	const char *text = flag_value(arguments, option);
	struct timespec now;
	clock_gettime(CLOCK_REALTIME, &now);
	if (text == NULL || parse_time(text, (msec)now.tv_sec * 1000 + now.tv_nsec / 1000000, ret_time))
		return true;
	fprintf(stderr,
	        "clusterctl: %s must be a duration such as 2h, or a time such as 2026-03-01 or 2026-03-01T14:30:00Z, "
	        "not \"%s\"\n",
	        option, text);
	return false;
}

static bool read_filter(const struct arguments *arguments, struct instance_filter *filter)
{
	filter->process = flag_value(arguments, "--process");
	filter->queue = flag_value(arguments, "--queue");
	return (filter->queue == NULL || check_text(filter->queue, "--queue")) &&
	       (filter->process == NULL || check_text(filter->process, "--process")) &&
	       read_time(arguments, "--since", &filter->since_ms) && read_time(arguments, "--until", &filter->until_ms);
}

static const char *list_columns(const struct context *context)
{
	return context->form == OUTPUT_TABLE ? SQL_LIST_TABLE_COLUMNS : SQL_LIST_COLUMNS;
}

static bool read_list_filter(const struct arguments *arguments, struct instance_filter *filter)
{
	const char *limit_text = flag_value(arguments, "--limit");
	const char *state = flag_value(arguments, "--state");
	long long limit = 50;
	if (limit_text != NULL && json_integer(slice_of(limit_text), 1, 1000000, &limit) != 0) {
		fprintf(stderr, "clusterctl: --limit must be a number from 1 to 1000000\n");
		return false;
	}
	*filter = (struct instance_filter){.state = state != NULL && state[0] != '\0' ? state : NULL,
	                                   .limit = (uint32_t)limit};
	return read_filter(arguments, filter);
}

int run_workflow_list(struct context *context, const struct arguments *arguments)
{
	struct instance_filter filter;
	struct reply reply;
	if (!read_list_filter(arguments, &filter))
		return EXIT_USAGE;
	filter.phase = flag_value(arguments, "--phase");
	filter.key_prefix = flag_value(arguments, "--key-prefix");
	filter.argument = flag_value(arguments, "--argument");
	if ((filter.key_prefix != NULL && !check_text(filter.key_prefix, "--key-prefix")) ||
	    (filter.argument != NULL && !check_text(filter.argument, "--argument")))
		return EXIT_USAGE;
	int code = ask_instances(context, &filter, list_columns(context), &reply);
	if (code != 0)
		return code;
	output_report(context->form, &reply, stdout);
	reply_finish(&reply);
	return EXIT_DONE;
}

static bool has_filter(const struct arguments *arguments)
{
	static const char *const options[] = {"--process", "--since", "--until", "--queue"};
	for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
		if (flag_value(arguments, options[i]) != NULL)
			return true;
	}
	return false;
}

int select_instances(struct context *context, const struct arguments *arguments, uint64_t **ret_ids, size_t *ret_count)
{
	struct instance_filter filter;
	int code = 0;
	bool filtered = has_filter(arguments) || flag_value(arguments, "--state") != NULL ||
	                flag_value(arguments, "--limit") != NULL;
	if (filtered == (arguments->value_count > 0)) {
		fprintf(stderr, "clusterctl: give either the ids of workflows, or filters such as --process\n");
		return EXIT_USAGE;
	}
	if (!read_list_filter(arguments, &filter))
		return EXIT_USAGE;
	size_t wanted = arguments->value_count > 0 ? (size_t)arguments->value_count : filter.limit;
	uint64_t *ids = *ret_ids = mem_array(wanted, sizeof *ids);
	size_t count = 0;
	for (; code == 0 && count < (size_t)arguments->value_count; count++)
		code = find_instance(context, arguments->values[count], &ids[count]);
	for (bool more = true; code == 0 && more && count < wanted;) {
		struct json_iterator rows;
		struct reply reply;
		if ((code = ask_instances(context, &filter, "id", &reply)) != 0)
			break;
		json_iterate(&rows, reply.payload);
		while (count < wanted && next_id(&rows, &filter.before_id))
			ids[count++] = filter.before_id;
		more = reply.response->rows->truncated;
		reply_finish(&reply);
	}
	*ret_count = count;
	return code;
}

/* Asks the leader, and prints the reason if the answer is no. */
static int can_retry(struct context *context, uint64_t id, bool *ret_can)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ExplainInstance body = CLUSTERD__WIRE__EXPLAIN_INSTANCE__INIT;
	struct buffer text = BUFFER_EMPTY;
	struct slice reason;
	struct reply reply;
	body.instance = id;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_EXPLAIN_INSTANCE;
	request.explain_instance = &body;
	*ret_can = true;
	if (client_ask(context->client, &request, SLICE(""), &reply, &context->error) != 0)
		return context->error.code == ERR_UNSUPPORTED ? 0 : report(context);
	if (json_member(reply.payload, SLICE("no_retry"), &reason)) {
		*ret_can = false;
		json_unquote(&text, reason);
		fprintf(stderr, "clusterctl: %s\n", buffer_string(&text));
	}
	buffer_finish(&text);
	reply_finish(&reply);
	return 0;
}

static int print_retriable(struct context *context, const struct instance_filter *filter)
{
	struct buffer kept = BUFFER_EMPTY;
	struct json_iterator rows;
	struct slice key;
	struct slice row;
	struct reply reply;
	int code = ask_instances(context, filter, list_columns(context), &reply);
	if (code != 0)
		return code;
	buffer_append_char(&kept, '[');
	json_iterate(&rows, reply.payload);
	struct json_iterator ids = rows;
	for (uint64_t id; code == 0 && next_id(&ids, &id) && json_next(&rows, &key, &row);) {
		bool can = false;
		code = can_retry(context, id, &can);
		if (can)
			buffer_format(&kept, "%s%.*s", kept.size > 1 ? "," : "", SLICE_ARGS(row));
	}
	buffer_append_char(&kept, ']');
	if (code == 0)
		output_report(context->form,
		              &(struct reply){.response = reply.response, .payload = buffer_slice(&kept)}, stdout);
	buffer_finish(&kept);
	reply_finish(&reply);
	return code;
}

/* Returns the library's code, and leaves the error to the caller. */
static int ask_retry(struct context *context, uint64_t id, bool same_versions)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__Retry body = CLUSTERD__WIRE__RETRY__INIT;
	body.instance = id;
	body.same_versions = same_versions;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_RETRY;
	request.retry = &body;
	struct reply reply;
	struct slice warning;
	int code = client_ask(context->client, &request, SLICE(""), &reply, &context->error);
	if (code != 0)
		return code;
	if (reply.payload.size != 0 && json_member(reply.payload, SLICE("warning"), &warning))
		fprintf(stderr, "clusterctl: warning: workflow %" PRIu64 ": %.*s\n", id, (int)warning.size - 2,
		        warning.data + 1);
	reply_finish(&reply);
	return 0;
}

/* Appends the ids of all matching instances, newest first. */
static int collect_ids(struct context *context, struct instance_filter filter, uint64_t **ids, size_t *count)
{
	size_t capacity = 0;
	filter.limit = RETRY_PAGE;
	for (bool more = true; more;) {
		struct json_iterator rows;
		struct reply reply;
		int code = ask_instances(context, &filter, "id", &reply);
		if (code != 0)
			return code;
		json_iterate(&rows, reply.payload);
		for (more = false; next_id(&rows, &filter.before_id); more = true) {
			mem_grow(*ids, capacity, *count + 1);
			(*ids)[(*count)++] = filter.before_id;
		}
		reply_finish(&reply);
	}
	return 0;
}

/* The retry of a parent also retries its failed children, whose own retry is then refused. Reports any other refusal. */
static int check_refusal(struct context *context, uint64_t id, bool *ret_resumed)
{
	const struct error refusal = context->error;
	struct reply reply;
	char text[24];
	if (refusal.code != ERR_CONFLICT && refusal.code != ERR_NOT_FOUND)
		return report(context);
	snprintf(text, sizeof text, "%" PRIu64, id);
	int code = ask_query(context, SQL_INSTANCE_NOT_FAILED, (const char *[]){text}, 1, &reply);
	if (code != 0)
		return code;
	*ret_resumed = json_count(reply.payload) > 0;
	reply_finish(&reply);
	context->error = refusal;
	if (!*ret_resumed)
		report(context);
	return 0;
}

/* Goes from the oldest instance to the newest, so that queues and schedules keep their order. The list is made first, so
 * an instance that fails again is not retried twice. One that cannot be retried does not stop the others. */
static int retry_all(struct context *context, struct instance_filter filter, bool same_versions)
{
	uint64_t *ids = NULL;
	size_t count = 0;
	size_t retried = 0;
	int code = collect_ids(context, filter, &ids, &count);
	for (size_t left = count; code == 0 && left > 0; left--) {
		uint64_t id = ids[left - 1];
		bool resumed = ask_retry(context, id, same_versions) == 0;
		if (!resumed)
			code = check_refusal(context, id, &resumed);
		if (resumed)
			printf("%" PRIu64 "\n", id);
		retried += resumed;
	}
	mem_free(ids);
	fprintf(stderr, "retried %zu of %zu failed workflows\n", retried, count);
	return code == 0 && retried < count ? EXIT_FAILED : code;
}

int run_retry(struct context *context, const struct arguments *arguments)
{
	struct instance_filter filter = {.state = "failed"};
	bool same_versions = flag_value(arguments, "--same-versions") != NULL;
	bool dry_run = flag_value(arguments, "--dry-run") != NULL;
	bool all = flag_value(arguments, "--all") != NULL;
	if (!read_filter(arguments, &filter))
		return EXIT_USAGE;
	if (all == (arguments->value_count == 1)) {
		fprintf(stderr, "usage: clusterctl workflow retry ID | --all\nSee: clusterctl workflow retry --help\n");
		return EXIT_USAGE;
	}
	if (all)
		return dry_run ? print_retriable(context, &filter) : retry_all(context, filter, same_versions);
	if (dry_run || has_filter(arguments)) {
		fprintf(stderr, "clusterctl: --dry-run, --process, --queue, --since and --until need --all\n");
		return EXIT_USAGE;
	}
	uint64_t id;
	int code = find_instance(context, arguments->values[0], &id);
	if (code == 0)
		code = need_client(context);
	if (code == 0 && ask_retry(context, id, same_versions) != 0)
		code = report(context);
	return code;
}
