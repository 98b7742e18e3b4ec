#include "command.h"
#include "help.h"
#include "interrupt.h"
#include "listed_name.h"
#include "listen_options.h"
#include "producer.h"

#include "base/memory.h"
#include "client/clusterd_streams.h"
#include "client/own_allocation.h"
#include "client/streams/publisher.h"
#include "base/text_file.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Lines of a command or stdin become messages of a topic, or changes of a collection: "+item", "-item".
 * What comes together is one epoch. */

#define READ_SIZE (64u << 10)
#define LINE_MAX_SIZE (16u << 20)
#define ACKNOWLEDGE_MS 1000 /* before the warning that the last lines are still on their way */

struct feeder {
	struct context *context;
	struct clusterd_client *client;
	struct clusterd_publisher *publisher;
	struct clusterd_collection *collection; /* NULL: a stream */
	struct buffer input;
	struct producer producer; /* without a command, its `output` is stdin */
	uint64_t time;
	struct listed_name name;
	uint64_t unreachable; /* dropped subscribers that were reported */
	bool ended;       /* there is no more input */
	bool open;        /* something of an epoch was sent */
	bool blocked;     /* a subscriber is slow */
	uint64_t awaited; /* subscribers that have to be there first */
	bool failed;
	int interrupt;
	bool interrupted;
	struct clusterd_error error;
	size_t lines; /* of a collection, that were taken */
	bool has_cr;  /* one of them has ended in CR */
};

static void told(void *context, const struct clusterd_publisher_news *news)
{
	struct feeder *feeder = context;
	if (news->listed && !feeder->name.was_listed) {
		fprintf(stderr, "published at %s\n", clusterd_publisher_address(feeder->publisher));
		if (clusterd_publisher_warning(feeder->publisher) != NULL)
			print_error("warning: %s; use --reachable", clusterd_publisher_warning(feeder->publisher));
	}
	if (news->ready)
		feeder->blocked = false;
	if (news->subscribers >= feeder->awaited)
		feeder->awaited = 0;
	if ((news->listed || news->error != NULL) && !listed_name_update(&feeder->name, news->error, &feeder->error))
		feeder->failed = true;
	for (; feeder->unreachable < clusterd_publisher_unreachable(feeder->publisher); feeder->unreachable++)
		print_error("warning: dropped a subscriber whose machine stopped answering; it may miss messages");
}

/* --- lines --------------------------------------------------------------------------------------------------------- */

static int change(struct feeder *feeder, struct slice line)
{
	struct slice item = {line.data + 1, line.size - 1};
	bool more = line.data[0] == '+';
	if (!more && line.data[0] != '-') {
		feeder->error.code = CLUSTERD_ERR_INVALID;
		snprintf(feeder->error.text, sizeof feeder->error.text,
		         "invalid input line, expected +ITEM or -ITEM: \"%.*s\"",
		         line.size < 100 ? (int)line.size : 100, line.data);
		return CLUSTERD_ERR_INVALID;
	}
	return clusterd_collection_change(feeder->collection, item.data, item.size, more ? 1 : -1, &feeder->error);
}

static int take_line(struct feeder *feeder, struct slice line)
{
	if (feeder->collection == NULL)
		return clusterd_publisher_send(feeder->publisher, feeder->time, line.data, line.size, &feeder->error);
	line = text_without_mark(line);
	int code = line.size == 0 || slice_is(line, "\r") ? 0 : change(feeder, line);
	feeder->has_cr = feeder->has_cr || (line.size > 0 && line.data[line.size - 1] == '\r');
	feeder->lines += code == 0;
	size_t used = strlen(feeder->error.text);
	if (code != 0 && code != CLUSTERD_ERR_BUSY)
		snprintf(feeder->error.text + used, sizeof feeder->error.text - used, " (line %zu%s)", feeder->lines + 1,
		         feeder->has_cr ? "; the CR of a CRLF line ending is part of its item" : "");
	return code;
}

static int end_epoch(struct feeder *feeder)
{
	if (feeder->collection != NULL)
		return clusterd_collection_commit(feeder->collection, NULL, &feeder->error);
	return clusterd_publisher_advance(feeder->publisher, ++feeder->time, &feeder->error);
}

static bool source_has_ended(const struct feeder *feeder)
{
	return feeder->ended && feeder->producer.watch < 0;
}

/* Whole lines; at the end of the input also what has no line end. */
static void take_lines(struct feeder *feeder)
{
	size_t taken = 0;
	int code = 0;
	while (taken < feeder->input.size) {
		const char *begin = feeder->input.data + taken;
		size_t left = feeder->input.size - taken;
		const char *newline = memchr(begin, '\n', left);
		if (newline == NULL && !source_has_ended(feeder))
			break;
		size_t size = newline != NULL ? (size_t)(newline - begin) : left;
		code = take_line(feeder, (struct slice){begin, size});
		if (code != 0)
			break;
		taken += size + (newline != NULL);
		feeder->open = true;
	}
	if (feeder->open && code == 0) {
		code = end_epoch(feeder);
		feeder->open = code != 0;
	}
	buffer_consume(&feeder->input, taken);
	feeder->blocked = code == CLUSTERD_ERR_BUSY;
	feeder->failed = feeder->failed || (code != 0 && !feeder->blocked);
}

static void read_input(struct feeder *feeder)
{
	ssize_t got = read(feeder->producer.output, buffer_reserve(&feeder->input, READ_SIZE), READ_SIZE);
	if (got < 0 && errno == EINTR)
		return;
	if (got <= 0)
		feeder->ended = true;
	else
		feeder->input.size += (size_t)got;
	if (feeder->input.size > LINE_MAX_SIZE + READ_SIZE &&
	    memchr(feeder->input.data, '\n', feeder->input.size) == NULL) {
		feeder->error.code = CLUSTERD_ERR_LIMIT;
		snprintf(feeder->error.text, sizeof feeder->error.text, "input line is longer than 16 MiB");
		feeder->failed = true;
	}
}

static void start_command(struct feeder *feeder)
{
	if (feeder->producer.command == NULL || feeder->producer.guard != 0 || producer_start(&feeder->producer))
		return;
	feeder->error.code = CLUSTERD_ERR_IO;
	snprintf(feeder->error.text, sizeof feeder->error.text, "cannot start a process: %s", strerror(errno));
	feeder->failed = true;
}

/* The complete lines of a failed command are still published. */
static void collect_command(struct feeder *feeder)
{
	struct buffer *input = &feeder->input;
	producer_collect(&feeder->producer, input);
	if (feeder->producer.exit_code == 0)
		return;
	size_t size = input->size;
	while (input->size > 0 && input->data[input->size - 1] != '\n')
		input->size--;
	feeder->ended = true;
	print_error("%s failed with exit code %d, so the stream stays open for another publisher%s", feeder->producer.command[0],
	            feeder->producer.exit_code, input->size < size ? "; its unfinished line was dropped" : "");
}

/* --- the turns ----------------------------------------------------------------------------------------------------- */

static bool may_take(const struct feeder *feeder)
{
	return feeder->name.was_listed && !feeder->blocked && feeder->awaited == 0 && !feeder->failed;
}

/* Lines that were read and could not be sent are sent in the turn that tells of room: nothing else may come that wakes it. */
static void feed(struct feeder *feeder)
{
	while (!feeder->failed && !feeder->interrupted && !(source_has_ended(feeder) && feeder->input.size == 0 && !feeder->open)) {
		struct pollfd waits[4] = {{clusterd_client_descriptor(feeder->client), POLLIN, 0},
		                          {may_take(feeder) && !feeder->ended ? feeder->producer.output : -1, POLLIN, 0},
		                          {feeder->interrupt, POLLIN, 0},
		                          {feeder->producer.watch, POLLIN, 0}};
		poll(waits, 4, clusterd_client_timeout_ms(feeder->client));
		clusterd_client_dispatch(feeder->client);
		feeder->failed = feeder->failed || client_is_denied(feeder->context->client, &feeder->error);
		if ((waits[1].revents & (POLLIN | POLLHUP | POLLERR)) != 0)
			read_input(feeder);
		if (waits[3].revents != 0 && waits[2].revents == 0)
			collect_command(feeder);
		if (may_take(feeder))
			start_command(feeder);
		if (may_take(feeder))
			take_lines(feeder);
		feeder->interrupted = waits[2].revents != 0;
	}
}

static bool read_slow(const char *word, int *ret_slow)
{
	static const char *const words[] = {"block", "drop", "disconnect"};
	for (int i = 0; i < 3; i++) {
		if (word == NULL || strcmp(word, words[i]) == 0) {
			*ret_slow = i;
			return true;
		}
	}
	fprintf(stderr, "clusterctl: --slow must be block, drop or disconnect, not \"%s\"\n", word);
	return false;
}

static bool read_partition(const char *word, struct clusterd_publisher_options *options)
{
	unsigned part;
	unsigned parts;
	char rest;
	if (word == NULL)
		return true;
	if (sscanf(word, "%u/%u%c", &part, &parts, &rest) == 2 && part < parts && parts <= 1024) {
		options->partition = part;
		options->partitions = parts;
		return true;
	}
	fprintf(stderr, "clusterctl: --partition must be N/M (partition N of M, counting from 0), not \"%s\"\n", word);
	return false;
}

/* Only --drop-unreachable ends the wait for a dead machine's acknowledgement soon. Without it, the command succeeds once the kernel has
 * taken everything, because the kernel goes on sending after the exit. */
static int end_stream(struct feeder *feeder, int timeout)
{
	struct clusterd_publisher *publisher = feeder->publisher;
	if (feeder->producer.exit_code != 0)
		return clusterd_publisher_flush(publisher, timeout, &feeder->error);
	if (publisher->options.drop_unreachable)
		return clusterd_publisher_finish(publisher, timeout, &feeder->error);
	clusterd_publisher_advance(publisher, CLUSTERD_TIME_END, NULL);
	int code = clusterd_publisher_flush(publisher, timeout, &feeder->error);
	if (code == 0 && clusterd_publisher_finish(publisher, ACKNOWLEDGE_MS, NULL) == CLUSTERD_ERR_TIMEOUT)
		print_error("warning: a subscriber has not acknowledged the end of the stream yet, and may miss the last lines");
	return code;
}

static int report_successor(const struct listed_name *name)
{
	if (!name->keeps_running)
		return FAIL_WITH(EXIT_FAILED, "another program has taken over the name \"%s\"" LISTED_NAME_HINT, name->text);
	print_error("warning: another program has taken over the name \"%s\"", name->text);
	return EXIT_DONE;
}

/* Whoever interrupts it has not ended the stream: another publisher may go on with it at once. Subscribers take the end of it in their own
 * time, as they do all before it. */
static int finish(struct feeder *feeder, const char *topic)
{
	struct context *context = feeder->context;
	int timeout = context->timeout_given ? timeout_of(context) : CLUSTERD_NO_TIMEOUT;
	int code = interrupt_close(feeder->interrupt);
	if (!feeder->failed && !feeder->interrupted && end_stream(feeder, timeout) != 0)
		feeder->failed = true;
	client_look_at_clock(feeder->client);
	msec deadline = client_deadline(feeder->client, withdrawal_timeout_of(context));
	/* The input may have ended before the news of a successor arrived. */
	if (feeder->failed)
		code = report_failure(context, &feeder->error);
	else if (!feeder->interrupted && listing_is_replaced(feeder->publisher->listing, client_left(deadline)))
		code = report_successor(&feeder->name);
	if (clusterd_publisher_withdraw(feeder->publisher, client_left(deadline), &feeder->error) != 0)
		warn_not_withdrawn(topic, &feeder->error);
	if (feeder->collection != NULL)
		clusterd_collection_destroy(feeder->collection);
	else
		clusterd_publisher_destroy(feeder->publisher);
	buffer_finish(&feeder->input);
	producer_finish(&feeder->producer);
	return feeder->producer.exit_code != 0 ? feeder->producer.exit_code : code;
}

/* A name that starts with a dash may follow "--" instead of a command. */
static bool read_name_and_command(const struct arguments *arguments, struct feeder *feeder)
{
	if (arguments->value_count == 1) {
		feeder->name.text = arguments->values[0];
		feeder->producer.command = arguments->rest_count > 0 ? arguments->rest : NULL;
	} else if (arguments->rest_count == 1) {
		feeder->name.text = arguments->rest[0];
	} else {
		print_command_usage(arguments->command);
	}
	return feeder->name.text != NULL;
}

static int publish(struct context *context, const struct arguments *arguments,
                   struct clusterd_publisher_options *options, bool collection, bool keeper)
{
	struct feeder feeder = {.context = context, .producer = {.output = STDIN_FILENO, .watch = -1}};
	if (!read_name_and_command(arguments, &feeder))
		return EXIT_USAGE;
	feeder.name.keeps_running = flag_given(arguments, "--keep-running");
	options->topic = feeder.name.text;
	options->schema = flag_value(arguments, "--schema");
	options->advertise = flag_value(arguments, "--advertise");
	options->allocation = client_own_allocation();
	options->drop_unreachable = flag_given(arguments, "--drop-unreachable");
	options->told = told;
	options->context = &feeder;
	if (!read_slow(flag_value(arguments, "--slow"), &options->slow) ||
	    !read_partition(flag_value(arguments, "--partition"), options) ||
	    !flag_number(arguments, "--subscribers", &feeder.awaited))
		return EXIT_USAGE;
	int code = listen_options_read(context, arguments, &options->listen);
	if (code != 0)
		return code;
	feeder.client = client_library(context->client);
	if (collection) {
		code = clusterd_collection_create(feeder.client, options, keeper, 0, &feeder.collection, &feeder.error);
		feeder.publisher = code == 0 ? clusterd_collection_publisher(feeder.collection) : NULL;
	} else {
		code = clusterd_publisher_create(feeder.client, options, &feeder.publisher, &feeder.error);
	}
	if (code != 0)
		return report_failure(context, &feeder.error);
	feeder.interrupt = interrupt_open();
	feed(&feeder);
	return finish(&feeder, options->topic);
}

int run_topic_publish(struct context *context, const struct arguments *arguments)
{
	struct clusterd_publisher_options options = CLUSTERD_PUBLISHER_OPTIONS;
	return publish(context, arguments, &options, false, false);
}

int run_collection_publish(struct context *context, const struct arguments *arguments)
{
	struct clusterd_publisher_options options = CLUSTERD_PUBLISHER_OPTIONS;
	return publish(context, arguments, &options, true, flag_given(arguments, "--keeper"));
}
