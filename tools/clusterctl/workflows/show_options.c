/* Reads and prints the labels, the deadline, the origin and the build of an instance. */
#include "show_options.h"
#include "ask.h"

#include "timeline.h"
#include "workflow_filter.h"

#include "base/json_reader.h"
#include "queries/instance_statements.h"
#include "records/labels.h"

#include <inttypes.h>

static void write_text(struct json_writer *json, const char *key, const char *text)
{
	json_write_string(json, key, text[0] != '\0' ? text : NULL);
}

/* A node of the previous release may refuse the statement, and the instance is then shown without advice. */
static const char *advise_on_old_build(struct context *context, uint64_t id, const char *refusal)
{
	struct slice rows;
	if (try_json(context, SQL(SQL_FAILS_ON_OLD_BUILD, DECIMAL(id)), &rows) != 0)
		return "";
	JSON_EACH (row, rows) {
		if (refusal[0] != '\0')
			return "it fails with the old code, because a newer build has refused the move; deploy code "
			       "that "
			       "can replay it";
		return cell_number(row, 0) != 0
		               ? "it has failed with the old code; `workflow retry` tries the current build"
		               : "a step fails with the old code; `workflow move` tries the current build";
	}
	return "";
}

int instance_options_load(struct context *context, uint64_t id, struct instance_options *ret_options)
{
	struct slice row = {0}, moves = {0}, kept = {0};
	int code = ask_row(context, SQL(SQL_INSTANCE_OPTIONS, DECIMAL(id)), &row);
	const char *build = cell_text(context, row, 3);
	if (build[0] != '\0')
		code = ask_row(context, SQL(SQL_MOVES, DECIMAL(id)), &moves);
	if (code == 0)
		code = ask_row(context, SQL(SQL_KEEP_ID, DECIMAL(id)), &kept);
	long long keep_id = kept.size != 0 ? cell_number(kept, 0) : -1;
	*ret_options = (struct instance_options){
		.labels = row.size != 0 ? cell_text(context, row, 0) : "{}",
		.deadline_ms = cell_number(row, 1),
		.forked_from = cell_number(row, 2),
		.keep_id = keep_id,
		.is_kept_itself = keep_id == (long long)id,
		.build = build,
		.refusal = cell_text(context, row, 4),
		.moves = moves.size != 0 ? cell_text(context, moves, 0) : "[]",
		.moves_text = cell_text(context, moves, 1),
		.old_build = "",
	};
	if (code == 0 && build[0] != '\0')
		ret_options->old_build = advise_on_old_build(context, id, ret_options->refusal);
	return code;
}

void write_kept(struct json_writer *json, bool as_members, long long keep_id)
{
	json_write_raw(json, as_members ? "kept" : NULL,
	               slice_of(keep_id < 0   ? "null"
	                        : keep_id > 0 ? "true"
	                                      : "false"));
	if (keep_id > 0)
		json_write_int(json, as_members ? "keep_id" : NULL, keep_id);
	else
		json_write_null(json, as_members ? "keep_id" : NULL);
}

void instance_options_write(const struct instance_options *options, struct json_writer *json)
{
	json_write_raw(json, "labels", slice_of(options->labels));
	timeline_write_time(json, "deadline_ms", options->deadline_ms);
	if (options->forked_from != 0)
		json_write_int(json, "forked_from", options->forked_from);
	else
		json_write_null(json, "forked_from");
	write_text(json, "build", options->build);
	json_write_raw(json, "moves", slice_of(options->moves));
	write_text(json, "not_moved", options->refusal);
	write_kept(json, true, options->keep_id);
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
	labels_each(slice_of(options->labels), append_label, &text);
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
	if (options->build[0] != '\0') {
		columns[count++] = "build";
		write_text(row, NULL, options->build);
	}
	if (options->moves_text[0] != '\0') {
		columns[count++] = "moves";
		write_text(row, NULL, options->moves_text);
	}
	if (options->refusal[0] != '\0') {
		columns[count++] = "not_moved";
		write_text(row, NULL, options->refusal);
	}
	if (options->old_build[0] != '\0') {
		columns[count++] = "old_build";
		write_text(row, NULL, options->old_build);
	}
	if (options->keep_id > 0) {
		buffer_format(&text, "yes, with workflow %lld", options->keep_id);
		columns[count++] = "kept";
		json_write_string(row, NULL, options->is_kept_itself ? "yes" : buffer_string(&text));
		buffer_finish(&text);
	}
	return count;
}
