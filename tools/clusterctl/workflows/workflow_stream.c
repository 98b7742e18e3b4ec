/* `workflow stream`: prints the chunks of a stream. For people, strings are joined as they were written, and any other
 * value gets a line of JSON. */
#include "ask.h"
#include "safe_streams.h"

#include "queries/instance_statements.h"

#include <inttypes.h>

#define RECENT_MAX 256 /* calls whose attempts are remembered, to tell when one starts again */

struct printer {
	struct context *context;
	size_t count;
	bool in_line;
	struct {
		long long ref, attempt;
	} recent[RECENT_MAX];
};

static void end_line(struct printer *printer)
{
	if (printer->in_line)
		putchar('\n');
	printer->in_line = false;
}

static void note_attempt(struct printer *printer, long long ref, long long attempt)
{
	if (printer->recent[ref % RECENT_MAX].ref == ref && printer->recent[ref % RECENT_MAX].attempt != 0 &&
	    printer->recent[ref % RECENT_MAX].attempt < attempt) {
		end_line(printer);
		fflush(stdout);
		print_error("attempt %lld of call %lld replaces its earlier chunks", attempt, ref);
	}
	printer->recent[ref % RECENT_MAX].ref = ref;
	printer->recent[ref % RECENT_MAX].attempt = attempt;
}

static void print_for_people(struct printer *printer, struct slice chunk)
{
	struct slice value = json_get(chunk, "value");
	struct buffer text = BUFFER_EMPTY;
	note_attempt(printer, json_get_number(chunk, "ref"), json_get_number(chunk, "attempt"));
	if (json_kind(value) == JSON_STRING) {
		json_unquote(&text, value);
	} else {
		end_line(printer);
		buffer_format(&text, "%.*s\n", SLICE_ARGS(value));
	}
	if (text.size != 0) {
		safe_streams_payload(text.data, text.size);
		printer->in_line = text.data[text.size - 1] != '\n';
	}
	buffer_finish(&text);
}

static void print_page(struct printer *printer, struct slice items)
{
	for (struct slice chunk = {0}; json_step(items, &chunk); printer->count++) {
		if (printer->context->form == OUTPUT_TABLE)
			print_for_people(printer, chunk);
		else if (printer->context->form == OUTPUT_JSONL)
			output_json(chunk, stdout);
		else
			printf("%c%.*s", printer->count == 0 ? '[' : ',', SLICE_ARGS(chunk));
	}
	fflush(stdout);
}

static int print_chunks(struct printer *printer, Clusterd__Wire__ReadChunks *body)
{
	struct context *context = printer->context;
	for (bool more = true; more && !ferror(stdout);) {
		struct reply reply;
		if (try_ask(context, REQUEST_WITH(read_chunks, body), &reply) != 0)
			return report(context);
		struct slice page = reply.payload; /* Without one, there may be something new. */
		bool valid = page.size == 0 ||
		             (json_check(page, NULL) == 0 && json_kind(json_get(page, "items")) == JSON_ARRAY);
		if (valid && page.size != 0) {
			print_page(printer, json_get(page, "items"));
			body->after = (uint64_t)json_get_number(page, "next");
			more = json_get_bool(page, "more") || (body->wait && !json_get_bool(page, "finished"));
		}
		reply_finish(&reply);
		if (!valid)
			return FAIL_WITH(EXIT_FAILED, "unexpected response from the node (expected chunks)");
	}
	return EXIT_DONE;
}

static int list_streams(struct context *context, uint64_t instance)
{
	const char *id = DECIMAL(instance);
	int code = need_row(context, "workflow", "pi_instance", id);
	return code != 0 ? code : print_query(context, SQL_STREAMS, (const char *const[]){id}, 1);
}

int run_workflow_stream(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__ReadChunks body = CLUSTERD__WIRE__READ_CHUNKS__INIT;
	const char *after = flag_value(arguments, "--after");
	struct printer printer = {.context = context};
	body.wait = flag_given(arguments, "--follow");
	if (arguments->value_count == 1 && (body.wait || after != NULL))
		return FAIL_WITH(EXIT_USAGE, "--follow and --after need the name of a stream");
	if ((after != NULL && !parse_number(after, "--after", &body.after)) ||
	    (arguments->value_count == 2 && !check_text(arguments->values[1], "the name")))
		return EXIT_USAGE;
	int code = find_instance(context, arguments->values[0], &body.instance);
	if (code != 0 || (code = need_client(context)) != 0)
		return code;
	if (arguments->value_count == 1)
		return list_streams(context, body.instance);
	body.stream = unconst(arguments->values[1]);
	if (body.wait) {
		context->form = context->form == OUTPUT_JSON ? OUTPUT_JSONL : context->form;
		client_end_with_reader(context->client);
		allow_time(context, MSEC_NEVER);
	}
	code = print_chunks(&printer, &body);
	end_line(&printer);
	if (context->form == OUTPUT_JSON && (code == 0 || printer.count != 0))
		puts(printer.count == 0 ? "[]" : "]");
	return code;
}
