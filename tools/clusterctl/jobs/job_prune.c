/* `job prune`. The cluster releases a few versions with each request, so the command repeats it until none is left. */
#include "ask.h"
#include "job_query.h"

#include "base/json_writer.h"

#define KEEP_DEFAULT 5

static void print_result(const struct context *context, const struct buffer *released, const struct buffer *in_use)
{
	struct buffer text = BUFFER_EMPTY;
	if (context->form != OUTPUT_TABLE) {
		struct json_writer json = {.out = &text};
		json_begin_object(&json, NULL);
		json_begin_array(&json, "released");
		buffer_append_slice(&text, buffer_slice(released));
		json_end_array(&json);
		json_begin_array(&json, "in_use");
		buffer_append_slice(&text, buffer_slice(in_use));
		json_end_array(&json);
		json_end_object(&json);
		output_object(context->form, buffer_slice(&text), stdout);
	} else {
		printf("Released versions: %.*s\n",
		       SLICE_ARGS(released->size != 0 ? buffer_slice(released) : SLICE("none")));
		if (in_use->size != 0)
			printf("Still in use: %.*s\n", SLICE_ARGS(buffer_slice(in_use)));
	}
	buffer_finish(&text);
}

int run_job_prune(struct context *context, const struct arguments *arguments)
{
	struct buffer released = BUFFER_EMPTY;
	struct buffer in_use = BUFFER_EMPTY;
	struct json_writer list = {.out = &released};
	uint64_t keep = KEEP_DEFAULT;
	if (!check_text(arguments->values[0], "the name") || !flag_number(arguments, "--keep", &keep))
		return EXIT_USAGE;
	if (keep == 0)
		return FAIL_WITH(EXIT_USAGE, "--keep must be at least 1");
	Clusterd__Wire__Request *request = REQUEST(prune_job, PruneJob, .name = unconst(arguments->values[0]),
	                                           .keep = keep < UINT32_MAX ? (uint32_t)keep : UINT32_MAX);
	int code = EXIT_DONE;
	for (bool more = true; code == EXIT_DONE && more;) {
		struct slice json;
		code = ask_json(context, request, &json);
		JSON_EACH (version, json_get(json, "released"))
			json_write_raw(&list, NULL, version);
		buffer_clear(&in_use);
		struct json_writer used = {.out = &in_use};
		JSON_EACH (version, json_get(json, "in_use"))
			json_write_raw(&used, NULL, version);
		more = json_get_bool(json, "more");
	}
	if (code == EXIT_DONE)
		print_result(context, &released, &in_use);
	else if (context->error.code == ERR_NOT_FOUND)
		tell_if_personal(context, arguments->values[0]);
	buffer_finish(&in_use);
	buffer_finish(&released);
	return code;
}
