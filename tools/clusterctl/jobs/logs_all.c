/* `logs`, `compose logs` and `job logs --all`, which print what queries/log_merge.c gives them. */
#include "logs.h"
#include "ask.h"
#include "job_query.h"
#include "os/clock.h"

#include "parse_time.h"
#include "safe_streams.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

static void print_line(const struct context *context, const struct log_query *query, struct log_line *line,
                       struct log_view view, struct buffer *out)
{
	time_t seconds = (time_t)(line->time_us / 1000000);
	struct tm parts = {0};
	FILE *file = view.take != NULL ? view.take(view.context, line) : stdout;
	if (file == NULL)
		return;
	buffer_clear(out);
	if (query->by_task == NULL && context->form != OUTPUT_TABLE) {
		log_line_write(out, line);
	} else {
		if (view.with_time && gmtime_r(&seconds, &parts) != NULL) {
			out->size = strftime(buffer_reserve(out, 40), 40, "%Y-%m-%dT%H:%M:%S", &parts);
			buffer_format(out, ".%03uZ ", (unsigned)(line->time_us / 1000 % 1000));
		}
		if (query->by_task != NULL)
			buffer_format(out, "[%" PRIu64 "] ", line->task);
		else if (line->label[0] != '\0')
			buffer_format(out, "%s-%" PRIu64 "%s | ", line->label, line->task, view.pads ? " " : "");
		buffer_append_slice(out, line->text);
		buffer_append_char(out, '\n');
	}
	if (file == stdout)
		safe_streams_payload(out->data, out->size);
	else
		fwrite(out->data, 1, out->size, file);
}

static void read_more(struct context *context, struct log_merge *merge, Clusterd__Wire__Request *request, bool follow)
{
	struct reply reply;
	bool is_query = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_QUERY;
	allow_time(context, !is_query ? LOG_NODE_WAIT_MS : follow ? MSEC_NEVER : context->timeout);
	if (client_ask(context->client, request, SLICE(""), &reply, &context->error) != 0) {
		log_merge_fail(merge, context->error.code, context->error.text);
		return;
	}
	log_merge_take(merge, reply.response, reply.payload);
	reply_finish(&reply);
}

static int print_merged(struct context *context, const struct log_query *query, struct log_merge *merge,
                        struct log_view view)
{
	struct buffer out = BUFFER_EMPTY;
	struct log_event event;
	bool printed = false;
	do {
		log_merge_next(merge, (msec)time(NULL) * 1000, &event);
		printed = printed || event.kind == LOG_EVENT_LINE;
		if (event.kind == LOG_EVENT_WAIT && view.is_over != NULL && *view.is_over)
			event = (struct log_event){.kind = LOG_EVENT_END, .complete = true};
		if (view.take != NULL && (event.kind == LOG_EVENT_WAIT || event.kind == LOG_EVENT_END))
			view.take(view.context, NULL);
		if (event.kind == LOG_EVENT_LINE)
			print_line(context, query, &event.line, view, &out);
		else if (fflush(stdout) != 0)
			break;
		else if (event.kind == LOG_EVENT_WARNING)
			print_error("%s", event.error->text);
		else if (event.kind == LOG_EVENT_ASK)
			read_more(context, merge, &event.request, query->follow);
		else if (event.kind == LOG_EVENT_WAIT)
			client_idle(context->client, client_clock(context->client) + LOG_POLL_MS);
	} while (event.kind != LOG_EVENT_END && event.kind != LOG_EVENT_FAILED);
	buffer_finish(&out);
	if (event.kind == LOG_EVENT_FAILED) {
		context->error = *event.error;
		return report(context);
	}
	if (!printed && query->grep != NULL && strpbrk(query->grep, "|*[\\^$") != NULL)
		print_error("no line matched; --grep takes plain text, not a regular expression");
	return event.complete || (query->follow && query->by_task != NULL) ? EXIT_DONE : EXIT_FAILED;
}

int print_logs(struct context *context, const struct log_query *query, struct log_view view)
{
	struct log_merge *merge;
	if (log_merge_create(query, &merge, &context->error) != 0)
		return FAIL_WITH(EXIT_USAGE, "%s", context->error.text);
	int code = need_client(context);
	if (code == 0 && query->follow)
		client_end_with_reader(context->client);
	if (code == 0)
		code = print_merged(context, query, merge, view);
	log_merge_destroy(merge);
	return code;
}

static bool take_time(const struct arguments *arguments, const char *option, msec *ret_time)
{
	const char *text = flag_value(arguments, option);
	if (text == NULL || parse_time(text, wall_ms(), ret_time))
		return true;
	return FAIL_WITH(false, "%s takes a duration such as 2h, or a time such as \"2026-03-01 14:30\" (UTC)", option);
}

int print_chosen_logs(struct context *context, const struct arguments *arguments, const char *project,
                      struct log_view view)
{
	const char *tail = flag_value(arguments, "--tail");
	tail = tail != NULL && strcmp(tail, "all") == 0 ? NULL : tail;
	struct log_query query = {.names = arguments->values,
	                          .name_count = (size_t)arguments->value_count,
	                          .project = project,
	                          .grep = flag_value(arguments, "--grep"),
	                          .ignore_case = flag_given(arguments, "--ignore-case"),
	                          .follow = flag_given(arguments, "--follow"),
	                          .has_tail = tail != NULL};
	if (!take_time(arguments, "--since", &query.since) || !take_time(arguments, "--until", &query.until) ||
	    (tail != NULL && !parse_number(tail, "--tail", &query.tail)) ||
	    (query.grep != NULL && !check_text(query.grep, "--grep")) ||
	    (project != NULL && !check_text(project, "the project")))
		return EXIT_USAGE;
	return print_logs(context, &query, view);
}

int run_logs(struct context *context, const struct arguments *arguments)
{
	int code = print_chosen_logs(context, arguments, flag_value(arguments, "--project"),
	                             (struct log_view){.with_time = true});
	bool is_unknown = code == EXIT_FAILED && context->client != NULL &&
	                  (context->error.code == ERR_NOT_FOUND || context->error.code == ERR_DENIED);
	for (int i = 0; is_unknown && i < arguments->value_count; i++)
		tell_if_personal(context, arguments->values[i]);
	return code;
}
