/* `workflow logs`: prints what the steps of a workflow have logged, on whichever nodes they ran. */
#include "ask.h"
#include "safe_streams.h"

#include "base/memory.h"
#include "queries/instance_statements.h"

#include <inttypes.h>
#include <unistd.h>

#define POLL_MS 100
#define POLL_MAX_MS 500

struct printer {
	struct context *context;
	bool labelled; /* each line starts with its call */
	bool in_line;  /* the last line is incomplete */
	bool printed;  /* by the last page */
	bool told_removed;
	size_t count;       /* items so far */
	struct buffer last; /* identifies the log that was printed last */
	struct buffer cursor;
	struct buffer missing; /* the nodes that were last reported as unavailable */
};

static struct slice unquoted(struct slice string)
{
	return json_kind(string) == JSON_STRING ? (struct slice){string.data + 1, string.size - 2} : string;
}

static void print_text(struct printer *printer, const char *label, struct slice text)
{
	for (size_t at = 0, size; at < text.size; at += size) {
		const char *end = memchr(text.data + at, '\n', text.size - at);
		size = (end != NULL ? (size_t)(end + 1 - text.data) : text.size) - at;
		if (!printer->in_line && printer->labelled)
			fputs(label, stdout);
		printer->in_line = end == NULL;
		safe_streams_payload(text.data + at, size);
	}
}

static void print_item(struct printer *printer, struct slice item)
{
	struct buffer text = BUFFER_EMPTY;
	struct slice attempt = json_get(item, "attempt");
	struct slice node = json_get(item, "node");
	struct slice skipped = json_get(item, "skipped");
	bool first = slice_is(attempt, "1");
	char *label = mem_format("%.*s#%.*s%s%.*s | ", SLICE_ARGS(unquoted(json_get(item, "process"))),
	                         SLICE_ARGS(json_get(item, "ref")), first ? "" : " attempt ",
	                         first ? 0 : (int)attempt.size, attempt.data);
	char *identity = mem_format("%.*s%.*s", SLICE_ARGS(node), SLICE_ARGS(json_get(item, "log")));
	bool same = slice_is(buffer_slice(&printer->last), identity);
	if (printer->in_line && (!same || !slice_is(skipped, "0"))) {
		putchar('\n');
		printer->in_line = false;
	}
	fflush(stdout);
	if (!same && !first && !printer->labelled)
		print_error("attempt %.*s, on node %.*s", SLICE_ARGS(attempt), SLICE_ARGS(node));
	if (!slice_is(skipped, "0"))
		print_error("%.*s bytes of output are missing here: they are no longer retained", SLICE_ARGS(skipped));
	buffer_clear(&printer->last);
	buffer_append_string(&printer->last, identity);
	json_unquote(&text, json_get(item, "text"));
	print_text(printer, label, buffer_slice(&text));
	buffer_finish(&text);
	mem_free(identity);
	mem_free(label);
}

static void print_page(struct printer *printer, struct slice page)
{
	struct slice missing = json_get(page, "unavailable");
	printer->printed = false;
	for (struct slice item = {0}; json_step(json_get(page, "items"), &item); printer->count++) {
		printer->printed = true;
		if (printer->context->form == OUTPUT_TABLE)
			print_item(printer, item);
		else if (printer->context->form == OUTPUT_JSONL)
			output_json(item, stdout);
		else
			printf("%c%.*s", printer->count == 0 ? '[' : ',', SLICE_ARGS(item));
	}
	fflush(stdout);
	if (json_count(missing) > 0 && !slice_equal(missing, buffer_slice(&printer->missing)))
		print_error("the logs of these nodes are unavailable: %.*s", (int)missing.size - 2, missing.data + 1);
	struct slice removed = json_get(page, "removed");
	if (!printer->told_removed && json_kind(removed) == JSON_ARRAY && json_count(removed) > 0) {
		print_error("logs of this workflow are missing: these nodes no longer retain all of them: %.*s",
		            (int)removed.size - 2, removed.data + 1);
		printer->told_removed = true;
	}
	buffer_clear(&printer->missing);
	buffer_append_slice(&printer->missing, missing);
	buffer_clear(&printer->cursor);
	json_unquote(&printer->cursor, json_get(page, "next"));
}

/* Prints everything that was logged since the last call. */
static int print_new(struct printer *printer, Clusterd__Wire__ReadLogs *body)
{
	struct context *context = printer->context;
	for (bool more = true; more && !ferror(stdout);) {
		struct reply reply;
		body->after = unconst(buffer_string(&printer->cursor));
		if (try_ask(context, REQUEST_WITH(read_logs, body), &reply) != 0)
			return report(context);
		int code = json_check(reply.payload, &context->error);
		if (code == 0) {
			print_page(printer, reply.payload);
			more = json_get_bool(reply.payload, "more");
		}
		reply_finish(&reply);
		if (code != 0)
			return report(context);
	}
	return EXIT_DONE;
}

static int follow(struct printer *printer, Clusterd__Wire__ReadLogs *body)
{
	struct context *context = printer->context;
	msec wait = POLL_MS;
	bool running = true;
	int code = EXIT_DONE;
	client_end_with_reader(context->client);
	allow_time(context, MSEC_NEVER);
	while (code == EXIT_DONE && running) {
		struct slice row; /* The workflow or the call can still log something. A call may not exist yet. */
		code = ask_row(context, SQL(SQL_INSTANCE_MAY_LOG, DECIMAL(body->instance), DECIMAL(body->ref)), &row);
		running = row.size != 0;
		if (code == EXIT_DONE)
			code = print_new(printer, body);
		wait = printer->printed ? POLL_MS : backoff_next(wait, 0, POLL_MAX_MS);
		if (code == EXIT_DONE && running)
			client_idle(context->client, client_clock(context->client) + wait);
	}
	return code;
}

int run_workflow_logs(struct context *context, const struct arguments *arguments)
{
	Clusterd__Wire__ReadLogs body = CLUSTERD__WIRE__READ_LOGS__INIT;
	const char *call = flag_value(arguments, "--call");
	bool following = flag_given(arguments, "--follow");
	struct printer printer = {.context = context, .labelled = call == NULL};
	long long ref = 0;
	if (call != NULL && json_integer(slice_of(call), 1, UINT32_MAX, &ref) != 0)
		return FAIL_WITH(EXIT_USAGE, "--call must be the number of a call, as listed by workflow show");
	int code = find_instance(context, arguments->values[0], &body.instance);
	if (code != 0)
		return code;
	body.ref = (uint32_t)ref;
	code = need_row(context, "workflow", "pi_instance", DECIMAL(body.instance));
	if (code != 0)
		return code;
	if (following && context->form == OUTPUT_JSON)
		context->form = OUTPUT_JSONL;
	code = following ? follow(&printer, &body) : print_new(&printer, &body);
	if (printer.in_line)
		putchar('\n');
	if (context->form == OUTPUT_JSON)
		puts(printer.count == 0 ? "[]" : "]");
	buffer_finish(&printer.last);
	buffer_finish(&printer.cursor);
	buffer_finish(&printer.missing);
	return code;
}
