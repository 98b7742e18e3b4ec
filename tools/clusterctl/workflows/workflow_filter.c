/* Reads the options that select instances, and sends the SQL of queries/instance_query.h. */
#include "workflow_filter.h"

#include "ask.h"
#include "parse_time.h"
#include "registration.h"

#include "base/json_writer.h"
#include "base/utf8.h"
#include "os/clock.h"
#include "queries/instance_statements.h"
#include "records/labels.h"

#include <stddef.h>
#include <time.h>

#define MEMBER(name) offsetof(struct instance_filter, name)

static const struct {
	const char *option;
	enum { TEXT, TIME, INSTANCE, LABEL } type;
	size_t offset;
} filters[] = {
	{"--process", TEXT, MEMBER(process)},   {"--state", TEXT, MEMBER(state)},
	{"--label", LABEL, MEMBER(labels)},     {"--error", TEXT, MEMBER(error)},
	{"--waiting", TEXT, MEMBER(waiting)},   {"--since", TIME, MEMBER(since_ms)},
	{"--until", TIME, MEMBER(until_ms)},    {"--queue", TEXT, MEMBER(queue)},
	{"--phase", TEXT, MEMBER(phase)},       {"--key-prefix", TEXT, MEMBER(key_prefix)},
	{"--argument", TEXT, MEMBER(argument)}, {"--forked-from", INSTANCE, MEMBER(forked_from)},
	{"--build", TEXT, MEMBER(build)},       {"--key-contains", TEXT, MEMBER(key_contains)},
};

#define FILTER_COUNT (sizeof filters / sizeof filters[0])

int read_labels(const struct arguments *arguments, struct buffer *out, struct error *error)
{
	struct json_writer json = {.out = out};
	if (!flag_given(arguments, "--label"))
		return 0;
	json_begin_object(&json, NULL);
	FLAG_EACH (given, arguments, "--label") {
		const char *text = given->value;
		const char *equals = strchr(text, '=');
		if (equals == NULL || !utf8_is_text(slice_of(text)))
			return error_set(error, ERR_INVALID,
			                 "--label must be NAME=VALUE in UTF-8, such as customer=4711");
		json_write_key(&json, (struct slice){text, (size_t)(equals - text)});
		json_write_string(&json, NULL, equals + 1);
	}
	json_end_object(&json);
	if (json_check(buffer_slice(out), NULL) != 0)
		return error_set(error, ERR_INVALID,
		                 "--label is given twice with the same name; a label has one value");
	return labels_check(buffer_slice(out), error);
}

const char *given_filter(const struct arguments *arguments)
{
	for (size_t i = 0; i < FILTER_COUNT; i++) {
		if (flag_value(arguments, filters[i].option) != NULL)
			return filters[i].option;
	}
	return NULL;
}

bool read_time_bound(const char *option, const char *text, msec *ret_time)
{
	if (parse_time(text, wall_ms(), ret_time)) {
		*ret_time = *ret_time > 0 ? *ret_time : 1; /* 0 would mean no bound at all. */
		return true;
	}
	return FAIL_WITH(
		false,
		"%s must be a duration such as 2h, or a time such as 2026-03-01 or 2026-03-01T14:30:00Z, not \"%s\"",
		option, text);
}

static int read_option(struct context *context, size_t index, const char *text, struct instance_filter *filter)
{
	void *member = (char *)filter + filters[index].offset;
	switch (filters[index].type) {
	case TEXT:
		memcpy(member, &text, sizeof text);
		return check_text(text, filters[index].option) ? 0 : EXIT_USAGE;
	case TIME:
		return read_time_bound(filters[index].option, text, member) ? 0 : EXIT_USAGE;
	case INSTANCE:
		return find_instance(context, text, member);
	default:
		return 0;
	}
}

static int ask_waiting(struct context *context, struct selection *selection)
{
	struct slice ids;
	int code = ask_json(
		context,
		REQUEST(find_waiting, FindWaiting, .reason = unconst(selection->filter.waiting), .takes_queues = true),
		&ids);
	selection->filter.waiting_ids = ids.data;
	return code;
}

int selection_read(struct context *context, const struct arguments *arguments, struct selection *selection)
{
	struct instance_filter *filter = &selection->filter;
	const char *member;
	int code = 0;
	for (size_t i = 0; i < FILTER_COUNT && code == 0; i++) {
		const char *text = flag_value(arguments, filters[i].option);
		code = text != NULL ? read_option(context, i, text, filter) : 0;
	}
	if (code != 0)
		return code;
	if (filter->state != NULL && filter->state[0] == '\0')
		filter->state = NULL;
	if (read_labels(arguments, &selection->labels, &context->error) != 0) {
		report(context);
		return EXIT_USAGE;
	}
	filter->labels = selection->labels.size != 0 ? buffer_string(&selection->labels) : NULL;
	if (instance_filter_check(filter, &member, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "--%s: %s", member, context->error.text);
	if (filter->error != nullptr)
		filter->only |= ONLY_WITH_ERROR;
	return instance_filter_asks_leader(filter) ? ask_waiting(context, selection) : 0;
}

void selection_finish(struct selection *selection)
{
	buffer_finish(&selection->labels);
}

int ask_instances(struct context *context, const struct instance_filter *filter, const char *columns,
                  struct reply *ret_reply)
{
	struct instance_query query;
	if (instance_query_build(filter, columns, &query, &context->error) != 0)
		return report(context);
	int code = ask_query(context, query.sql, query.parameters, query.parameter_count, ret_reply);
	instance_query_finish(&query);
	return code;
}

int ask_instance_list(struct context *context, const struct instance_filter *filter, struct reply *ret_reply)
{
	const char *columns = context->form == OUTPUT_TABLE ? SQL_LABELED_TABLE_COLUMNS : SQL_KEPT_COLUMNS;
	return ask_instances(context, filter, columns, ret_reply);
}
