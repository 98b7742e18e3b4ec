/* `worker list`: the workers that are connected to any node, as the leader knows them. */
#include "commands_workflows.h"
#include "timeline.h"

#include "base/json.h"

static struct slice member(struct slice object, const char *name)
{
	struct slice value = SLICE("null");
	json_member(object, slice_of(name), &value);
	return value;
}

static void write_row(struct json_writer *json, struct slice worker)
{
	static const char *const plain[] = {"id", "node", "host", "pid"};
	struct buffer text = BUFFER_EMPTY;
	struct json_iterator names;
	struct slice key;
	struct slice name;
	json_begin_array(json, NULL);
	for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++)
		json_write_raw(json, NULL, member(worker, plain[i]));
	buffer_format(&text, "%.*s/%.*s", SLICE_ARGS(member(worker, "running")),
	              SLICE_ARGS(member(worker, "concurrency")));
	json_write_slice(json, NULL, buffer_slice(&text));
	json_write_raw(json, NULL, member(worker, "activations"));
	buffer_clear(&text);
	json_iterate(&names, member(worker, "processes"));
	while (json_next(&names, &key, &name)) {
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
	struct json_iterator items;
	struct slice key;
	struct slice worker;
	json_begin_array(&json, NULL);
	json_iterate(&items, workers);
	while (json_next(&items, &key, &worker))
		write_row(&json, worker);
	json_end_array(&json);
	print_rows(columns, buffer_slice(&rows));
	buffer_finish(&rows);
}

int run_worker_list(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__ListWorkers body = CLUSTERD__WIRE__LIST_WORKERS__INIT;
	struct reply reply;
	(void)arguments;
	int code = need_client(context);
	if (code != 0)
		return code;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_LIST_WORKERS;
	request.list_workers = &body;
	if (client_ask(context->client, &request, SLICE(""), &reply, &context->error) != 0)
		return report(context);
	if (context->form == OUTPUT_TABLE)
		print_table(member(reply.payload, "items"));
	else
		output_array(context->form, member(reply.payload, "items"), stdout);
	reply_finish(&reply);
	return 0;
}
