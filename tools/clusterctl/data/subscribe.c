#include "command.h"
#include "markers.h"
#include "safe_streams.h"
#include "shown_items.h"
#include "values.h"

#include "base/json.h"
#include "base/utf8.h"
#include "client/client.h"
#include "client/clusterd_streams.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* What comes of a topic, line by line. */

#define CHECK_MS 1000
#define PUBLISHER_DIGITS 16

struct printer {
	struct context *context;
	bool collection;
	bool over;
	bool has_gap;       /* Epochs were missed. */
	bool removes_items; /* No marker tells the reader of a reset, so the output removes the items that are gone. */
	struct shown_items shown;
	struct clusterd_error error; /* code 0: it has ended by itself */
	struct buffer out;
	struct markers markers;
	struct timer timer;
	msec overdue_at; /* when --timeout passes */
	struct clusterd_error waiting; /* what the last check found */
	struct clusterd_error lost;    /* the last loss that was printed since a connection was made */
};

static void print_plainly(struct printer *printer, const struct clusterd_message *message)
{
	/* A plain line does not name its partition, so it sets the count of the whole collection. */
	bool is_total = message->state && printer->removes_items;
	if (printer->collection)
		buffer_format(&printer->out, message->state ? "=%" PRIi64 " " : "%+" PRIi64 " ",
		              is_total ? shown_items_total(&printer->shown, message) : message->count);
	buffer_append(&printer->out, message->data, message->size);
	buffer_append_char(&printer->out, '\n');
}

static void print_as_json(struct printer *printer, const struct clusterd_message *message)
{
	struct buffer *out = &printer->out;
	buffer_format(out, "{\"time\":%" PRIu64 ",\"part\":%u,", message->time, message->part);
	if (printer->collection)
		buffer_format(out, "\"state\":%s,\"count\":%" PRIi64 ",", message->state ? "true" : "false",
		              message->count);
	else
		buffer_format(out, "\"publisher\":\"%0*" PRIx64 "\",", PUBLISHER_DIGITS,
		              clusterd_subscriber_life(printer->markers.subscriber, message->part));
	buffer_append_string(out, "\"data\":");
	struct slice data = {message->data, message->size};
	json_quote(out, data);
	if (!utf8_is_text(data)) {
		buffer_append_string(out, ",\"base64\":");
		value_append_base64(out, data);
	}
	buffer_append_string(out, "}\n");
}

static void flush(struct printer *printer)
{
	if (printer->out.size != 0)
		safe_streams_payload(printer->out.data, printer->out.size);
	buffer_clear(&printer->out);
}

static void print(void *context, const struct clusterd_message *message)
{
	struct printer *printer = context;
	if (printer->context->form == OUTPUT_TABLE)
		print_plainly(printer, message);
	else
		print_as_json(printer, message);
	if (printer->out.size > (64u << 10) || printer->markers.client != NULL) /* A marker must not overtake it. */
		flush(printer);
}

static void came(void *context, const struct clusterd_message *message)
{
	struct printer *printer = context;
	if (printer->removes_items)
		shown_items_apply(&printer->shown, message);
	print(printer, message);
}

static void remove_gone_items(void *context, uint32_t part)
{
	struct printer *printer = context;
	shown_items_remove_gone(&printer->shown, part, print, printer);
}

static void mark(struct printer *printer, const char *name, const struct clusterd_subscriber_news *news)
{
	const struct marker_field fields[] = {{"part", news->part}, {"from", news->from}, {"to", news->to}};
	size_t count = news->event == CLUSTERD_SUBSCRIBER_MISSED ? 3 : news->event == CLUSTERD_SUBSCRIBER_RESTARTED ? 2 : 1;
	markers_print(&printer->markers, name, fields, count);
}

static void told(void *context, const struct clusterd_subscriber_news *news)
{
	struct printer *printer = context;
	switch ((enum clusterd_subscriber_event)news->event) {
	case CLUSTERD_SUBSCRIBER_CONNECTED:
		printer->lost = (struct clusterd_error){0};
		fprintf(stderr, "connected to partition %u\n", news->part);
		break;
	case CLUSTERD_SUBSCRIBER_LOST:
		if (strcmp(printer->lost.text, news->error->text) != 0)
			fprintf(stderr, "lost: %s\n", news->error->text);
		printer->lost = *news->error;
		break;
	case CLUSTERD_SUBSCRIBER_FRONTIER:
		printer->over = news->from == CLUSTERD_TIME_END;
		break;
	case CLUSTERD_SUBSCRIBER_MISSED:
		printer->has_gap = true;
		mark(printer, "missed", news);
		fprintf(stderr, "missed epochs %" PRIu64 " to %" PRIu64 " of partition %u\n", news->from, news->to - 1, news->part);
		break;
	case CLUSTERD_SUBSCRIBER_RESTARTED:
		mark(printer, "restarted", news);
		fprintf(stderr, "partition %u restarted\n", news->part);
		if (printer->collection || news->to == CLUSTERD_TIME_END) /* A collection's state comes again. */
			break;
		printer->has_gap = true;
		print_error("warning: the end of the previous publisher's stream has not arrived, so its messages "
		            "from epoch %" PRIu64 " on may be missing", news->from);
		break;
	case CLUSTERD_SUBSCRIBER_RESET:
		shown_items_reset(&printer->shown, news->part);
		mark(printer, "reset", news);
		fprintf(stderr, "receiving the full state\n");
		break;
	case CLUSTERD_SUBSCRIBER_FAILED:
		printer->error = *news->error;
		printer->over = true;
		break;
	}
}

/* A partition without a publisher may never get one, so the user is told what the command waits for. */
static void report_waiting(void *context)
{
	struct printer *printer = context;
	struct link_base *base = &client_library(printer->context->client)->base;
	struct clusterd_error why = {0};
	int code = clusterd_subscriber_check(printer->markers.subscriber, &why);
	bool is_news = strcmp(why.text, printer->waiting.text) != 0;
	if ((code == CLUSTERD_ERR_NOT_FOUND || code == CLUSTERD_ERR_EXPIRED) && is_news)
		print_error("%s; waiting for a publisher", why.text);
	else if (code == CLUSTERD_ERR_BUSY && is_news)
		print_error("%s", why.text);
	if (code == 0) {
		printer->overdue_at = MSEC_NEVER;
	} else if (base->now >= printer->overdue_at) {
		print_error("warning: still waiting for a publisher, because --timeout does not end a subscription; to limit "
		            "the wait, first run `topic lookup NAME --wait --timeout DURATION`");
		printer->overdue_at = MSEC_NEVER;
	}
	printer->waiting = why;
	timers_set(&base->timers, &printer->timer, base->now + CHECK_MS);
}

static bool read_wanted(const char *word, int *ret_wanted)
{
	static const char *const words[] = {"both", "state", "changes"};
	for (int i = 0; i < 3; i++) {
		if (word == NULL || strcmp(word, words[i]) == 0) {
			*ret_wanted = i;
			return true;
		}
	}
	fprintf(stderr, "clusterctl: --want must be both, state or changes, not \"%s\"\n", word);
	return false;
}

/* Reads --from, which is 0 or PUBLISHER:EPOCH. */
static bool read_position(const char *word, struct clusterd_subscriber_options *options)
{
	const char *colon = strchr(word, ':');
	if (colon != NULL) {
		bool is_publisher = colon - word == PUBLISHER_DIGITS && word + strspn(word, "0123456789abcdef") == colon;
		options->life = is_publisher ? strtoull(word, NULL, 16) : 0;
		if (options->life == 0) {
			print_error("--from must be PUBLISHER:EPOCH, with the `publisher` of a message in JSON, not \"%s\"", word);
			return false;
		}
	}
	if (!parse_number(colon != NULL ? colon + 1 : word, "--from", &options->from))
		return false;
	if (colon != NULL || options->from == 0)
		return true;
	print_error("--from %s names no publisher, and each publisher numbers its own epochs; pass PUBLISHER:EPOCH, "
	            "with the `publisher` of a message in JSON", word);
	return false;
}

static int subscribe(struct context *context, const struct arguments *arguments,
                     struct clusterd_subscriber_options *options)
{
	struct printer printer = {.context = context, .collection = options->collection};
	struct clusterd_subscriber *subscriber;
	int code = need_client(context);
	if (code != 0)
		return code;
	struct clusterd_client *client = client_library(context->client);
	options->topic = arguments->values[0];
	options->schema = flag_value(arguments, "--schema");
	options->wait = flag_given(arguments, "--wait");
	options->came = came;
	options->told = told;
	options->context = &printer;
	printer.removes_items = options->collection && options->wanted != CLUSTERD_CHANGES && !flag_given(arguments, "--markers");
	options->state_complete = printer.removes_items ? remove_gone_items : NULL;
	if (clusterd_subscriber_create(client, options, &subscriber, &printer.error) != 0)
		return report_failure(context, &printer.error);
	markers_init(&printer.markers, context, arguments);
	printer.markers.subscriber = subscriber;
	printer.timer = (struct timer){.call = report_waiting, .context = &printer};
	printer.overdue_at = context->timeout_given ? client_clock(context->client) + context->timeout : MSEC_NEVER;
	report_waiting(&printer);
	while (!printer.over && client_follow(context->client))
		flush(&printer);
	flush(&printer);
	timers_set(&client->base.timers, &printer.timer, MSEC_NEVER);
	markers_finish(&printer.markers);
	clusterd_subscriber_destroy(subscriber);
	buffer_finish(&printer.out);
	shown_items_finish(&printer.shown);
	if (printer.error.code != 0)
		return report_failure(context, &printer.error);
	if (printer.has_gap && printer.markers.client == NULL)
		return FAIL_WITH(EXIT_FAILED, "the output may be incomplete, because of a gap; pass --markers to "
		                              "accept gaps and have them in the output");
	return EXIT_DONE;
}

int run_topic_subscribe(struct context *context, const struct arguments *arguments)
{
	struct clusterd_subscriber_options options = CLUSTERD_SUBSCRIBER_OPTIONS;
	const char *position = flag_value(arguments, "--from");
	if (position != NULL && !read_position(position, &options))
		return EXIT_USAGE;
	return subscribe(context, arguments, &options);
}

int run_collection_subscribe(struct context *context, const struct arguments *arguments)
{
	struct clusterd_subscriber_options options = CLUSTERD_SUBSCRIBER_OPTIONS;
	options.collection = true;
	options.keeper = flag_given(arguments, "--keeper");
	if (!read_wanted(flag_value(arguments, "--want"), &options.wanted))
		return EXIT_USAGE;
	return subscribe(context, arguments, &options);
}
