/* Reads and prints the labels, the deadline, the origin and the build of an instance. A server of an earlier release has none. */
#include "show_options.h"

#include "jobs/job_query.h"
#include "timeline.h"
#include "workflow_filter.h"

#include "base/json_reader.h"
#include "base/labels.h"
#include "queries/instance_statements.h"

#include <inttypes.h>

static void read_row(struct slice row, struct instance_options *options)
{
	json_text(json_at(row, 0), &options->labels);
	options->deadline_ms = json_number(json_at(row, 1));
	options->forked_from = json_number(json_at(row, 2));
	json_text(json_at(row, 3), &options->build);
	json_text(json_at(row, 4), &options->refusal);
}

void instance_options_finish(struct instance_options *options)
{
	buffer_finish(&options->labels);
	buffer_finish(&options->build);
	buffer_finish(&options->refusal);
	buffer_finish(&options->moves);
	buffer_finish(&options->moves_text);
}

static void write_text(struct json_writer *json, const char *key, const struct buffer *text)
{
	if (text->size != 0)
		json_write_slice(json, key, buffer_slice(text));
	else
		json_write_null(json, key);
}

/* A server of release 0.4 does not know this statement, and refuses it to an `app` token. */
static int load_moves(struct context *context, const char *id, struct instance_options *options)
{
	struct buffer row = BUFFER_EMPTY;
	int code = query_row(context, SQL_MOVES, &id, 1, &row);
	if (code == 0) {
		row_text(&row, 0, &options->moves);
		row_text(&row, 1, &options->moves_text);
	}
	buffer_finish(&row);
	return code == 0 || code == ERR_DENIED ? 0 : report(context);
}

int instance_options_load(struct context *context, uint64_t id, struct instance_options *ret_options)
{
	struct reply reply;
	char text[24];
	bool has_tables = false;
	*ret_options = (struct instance_options){0};
	buffer_append_string(&ret_options->labels, "{}");
	snprintf(text, sizeof text, "%" PRIu64, id);
	int code = ask_has_labels(context, &has_tables);
	if (code != 0 || !has_tables ||
	    (code = ask_query(context, SQL_INSTANCE_OPTIONS, (const char *[]){text}, 1, &reply)) != 0)
		return code;
	if (json_count(reply.payload) != 0)
		read_row(json_at(reply.payload, 0), ret_options);
	reply_finish(&reply);
	return ret_options->build.size != 0 ? load_moves(context, text, ret_options) : 0;
}

void instance_options_write(const struct instance_options *options, struct json_writer *json)
{
	json_write_raw(json, "labels", buffer_slice(&options->labels));
	timeline_write_time(json, "deadline_ms", options->deadline_ms);
	if (options->forked_from != 0)
		json_write_int(json, "forked_from", options->forked_from);
	else
		json_write_null(json, "forked_from");
	write_text(json, "build", &options->build);
	json_write_raw(json, "moves", options->moves.size != 0 ? buffer_slice(&options->moves) : SLICE("[]"));
	write_text(json, "not_moved", &options->refusal);
}

static int append_label(void *context, struct slice name, struct slice value)
{
	struct buffer *text = context;
	buffer_format(text, "%s%.*s=%.*s", text->size != 0 ? " " : "", SLICE_ARGS(name), SLICE_ARGS(value));
	return 0;
}

size_t instance_options_add(const struct instance_options *options, const char **columns, struct json_writer *row)
{
	struct buffer text = BUFFER_EMPTY;
	size_t count = 0;
	labels_each(buffer_slice(&options->labels), append_label, &text);
	if (text.size != 0) {
		columns[count++] = "labels";
		json_write_slice(row, NULL, buffer_slice(&text));
	}
	buffer_finish(&text);
	if (options->deadline_ms != 0) {
		columns[count++] = "deadline_ms";
		json_write_int(row, NULL, options->deadline_ms);
	}
	if (options->forked_from != 0) {
		columns[count++] = "forked_from";
		json_write_int(row, NULL, options->forked_from);
	}
	if (options->build.size != 0) {
		columns[count++] = "build";
		write_text(row, NULL, &options->build);
	}
	if (options->moves_text.size != 0) {
		columns[count++] = "moves";
		write_text(row, NULL, &options->moves_text);
	}
	if (options->refusal.size != 0) {
		columns[count++] = "not_moved";
		write_text(row, NULL, &options->refusal);
	}
	return count;
}
