/* `worker list`: the workers that are connected to any node, as the leader knows them. */
#include "ask.h"
#include "commands_workflows.h"
#include "timeline.h"

static void write_row(struct json_writer *json, struct slice worker)
{
	static const char *const plain[] = {"id", "node", "host", "pid"};
	struct buffer text = BUFFER_EMPTY;
	json_begin_array(json, NULL);
	for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++)
		json_write_raw(json, NULL, json_get(worker, plain[i]));
	buffer_format(&text, "%.*s/%.*s", SLICE_ARGS(json_get(worker, "running")),
	              SLICE_ARGS(json_get(worker, "concurrency")));
	json_write_slice(json, NULL, buffer_slice(&text));
	json_write_raw(json, NULL, json_get(worker, "activations"));
	buffer_clear(&text);
	JSON_EACH (name, json_get(worker, "processes")) {
		buffer_append_string(&text, text.size != 0 ? ", " : "");
		json_unquote(&text, name);
	}
	json_write_slice(json, NULL, buffer_slice(&text));
	json_end_array(json);
	buffer_finish(&text);
}

static void print_table(struct slice workers)
{
	static const char *const columns[] = {"id", "node", "host", "pid", "load", "activations", "serves", NULL};
	struct buffer rows = BUFFER_EMPTY;
	struct json_writer json = {.out = &rows};
	json_begin_array(&json, NULL);
	JSON_EACH (worker, workers)
		write_row(&json, worker);
	json_end_array(&json);
	print_rows(columns, buffer_slice(&rows));
	buffer_finish(&rows);
}

int run_worker_list(struct context *context, const struct arguments *arguments)
{
	struct slice payload;
	(void)arguments;
	int code = ask_json(context, REQUEST(list_workers, ListWorkers, NO_FIELDS), &payload);
	if (code != 0)
		return code;
	if (context->form == OUTPUT_TABLE)
		print_table(json_get(payload, "items"));
	else
		output_array(context->form, json_get(payload, "items"), stdout);
	return 0;
}
