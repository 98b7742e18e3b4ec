#include "command.h"
#include "help.h"
#include "interrupt.h"
#include "listed_name.h"
#include "listen_options.h"
#include "producer.h"

#include "base/memory.h"
#include "client/client.h"
#include "client/clusterd_streams.h"
#include "client/streams/audience.h"
#include "base/text_file.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Lines of a command or stdin become messages of a topic, or changes of a collection: "+item", "-item".
 * What comes together is one epoch, unless --epoch-line names the line that ends each. */

#define READ_SIZE (64u << 10)
#define LINE_MAX_SIZE (16u << 20)
#define EPOCH_MAX_SIZE (64u << 20) /* of a stream; a subscriber holds no more by default */
#define LAST_LINES_MS 1000 /* for the subscribers, once a stopped command has ended */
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
	msec stop_by; /* after an interrupt: when the command is killed, or when the wait for subscribers ends */
	const char *epoch_line; /* NULL: none */
	bool loading;           /* A collection has had no commit, and so has no state. */
	bool loads_first;       /* It loads its state before it waits for subscribers. */
	bool drops_unreachable;
	size_t whole;           /* bytes of `input` up to the end of its last line */
	size_t released;        /* bytes of `input` that may be taken */
	size_t uncommitted;     /* changes of a collection since the last such line */
	struct clusterd_error error;
	size_t lines; /* of a collection, that were taken */
	bool has_cr;  /* one of them has ended in CR */
};

static struct clusterd_publisher_figures figures_of(const struct feeder *feeder)
{
	struct clusterd_publisher_figures figures = CLUSTERD_PUBLISHER_FIGURES;
	clusterd_publisher_figures(feeder->publisher, &figures);
	return figures;
}

static void told(void *context, const struct clusterd_publisher_news *news)
{
	struct feeder *feeder = context;
	if (news->listed && !feeder->name.was_listed) {
		fprintf(stderr, "published at %s\n", clusterd_publisher_address(feeder->publisher));
		warn_if_unreachable(clusterd_publisher_warning(feeder->publisher));
	}
	if (news->ready)
		feeder->blocked = false;
	if (news->subscribers >= feeder->awaited)
		feeder->awaited = 0;
	if (news->listed || news->error != NULL)
		listed_name_update(&feeder->name, news->error);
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
	feeder->uncommitted += code == 0 && line.size > 0;
	size_t used = strlen(feeder->error.text);
	if (code != 0 && code != CLUSTERD_ERR_BUSY)
		snprintf(feeder->error.text + used, sizeof feeder->error.text - used, " (line %zu%s)", feeder->lines + 1,
		         feeder->has_cr ? "; the CR of a CRLF line ending is part of its item" : "");
	return code;
}

static int end_epoch(struct feeder *feeder)
{
	if (feeder->collection == NULL)
		return clusterd_publisher_advance(feeder->publisher, ++feeder->time, &feeder->error);
	int code = clusterd_collection_commit(feeder->collection, NULL, &feeder->error);
	feeder->loading = feeder->loading && code != 0;
	return code;
}

static bool source_has_ended(const struct feeder *feeder)
{
	return feeder->ended && feeder->producer.watch < 0;
}

static bool is_epoch_line(const struct feeder *feeder, struct slice line)
{
	if (feeder->epoch_line == NULL)
		return false;
	line = text_without_mark(line);
	bool has_cr = line.size > 0 && line.data[line.size - 1] == '\r';
	return slice_is(line, feeder->epoch_line) || slice_is((struct slice){line.data, line.size - has_cr}, feeder->epoch_line);
}

/* A subscriber sees the changes of a collection only when they are committed. But the end of a stream completes whatever
 * was sent, so with --epoch-line its lines stay in `input` until their epoch has ended. */
static void find_lines(struct feeder *feeder)
{
	struct buffer *input = &feeder->input;
	bool holds_back = feeder->epoch_line != NULL && feeder->collection == NULL;
	if (source_has_ended(feeder) && input->size > 0 && input->data[input->size - 1] != '\n')
		buffer_append_char(input, '\n');
	for (const char *newline; feeder->whole < input->size &&
	                          (newline = memchr(input->data + feeder->whole, '\n', input->size - feeder->whole)) != NULL;) {
		struct slice line = {input->data + feeder->whole, (size_t)(newline - input->data) - feeder->whole};
		feeder->whole += line.size + 1;
		if (!holds_back || is_epoch_line(feeder, line))
			feeder->released = feeder->whole;
	}
	bool is_long = input->size - feeder->whole > LINE_MAX_SIZE + READ_SIZE;
	if (!is_long && feeder->whole - feeder->released <= EPOCH_MAX_SIZE)
		return;
	feeder->error.code = CLUSTERD_ERR_LIMIT;
	snprintf(feeder->error.text, sizeof feeder->error.text, "%s",
	         is_long ? "input line is longer than 16 MiB"
	                 : "an epoch is larger than 64 MiB; print the line of --epoch-line more often");
	feeder->failed = true;
}

static int take_epoch_line(struct feeder *feeder)
{
	int code = end_epoch(feeder);
	if (code != 0)
		return code;
	feeder->lines++;
	feeder->uncommitted = 0;
	return 0;
}

static bool awaits_subscribers(const struct feeder *feeder)
{
	return feeder->awaited > 0 && !(feeder->loading && feeder->loads_first);
}

static bool may_take(const struct feeder *feeder)
{
	return feeder->name.was_listed && !feeder->blocked && !awaits_subscribers(feeder) && !feeder->failed;
}

static void take_lines(struct feeder *feeder)
{
	size_t taken = 0;
	int code = 0;
	while (taken < feeder->released && may_take(feeder)) {
		const char *begin = feeder->input.data + taken;
		struct slice line = {begin, (size_t)((const char *)memchr(begin, '\n', feeder->released - taken) - begin)};
		code = is_epoch_line(feeder, line) ? take_epoch_line(feeder) : take_line(feeder, line);
		if (code != 0)
			break;
		taken += line.size + 1;
		feeder->open = feeder->epoch_line == NULL;
	}
	/* Without --epoch-line, an input that ends without a line is an empty state. */
	if (feeder->loading && feeder->epoch_line == NULL && source_has_ended(feeder) && feeder->producer.exit_code == 0 &&
	    !feeder->interrupted)
		feeder->open = true;
	if (feeder->open && code == 0) {
		code = end_epoch(feeder);
		feeder->open = code != 0;
	}
	buffer_consume(&feeder->input, taken);
	feeder->whole -= taken;
	feeder->released -= taken;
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
}

static void start_command(struct feeder *feeder)
{
	if (feeder->producer.command == NULL || feeder->producer.guard != 0 || producer_start(&feeder->producer))
		return;
	feeder->error.code = CLUSTERD_ERR_IO;
	snprintf(feeder->error.text, sizeof feeder->error.text, "cannot start a process: %s", strerror(errno));
	feeder->failed = true;
}

/* The complete lines of a failed or stopped command are still published. */
static void cut_output(struct feeder *feeder)
{
	struct buffer *input = &feeder->input;
	producer_read_rest(&feeder->producer, input);
	size_t size = input->size;
	while (input->size > 0 && input->data[input->size - 1] != '\n')
		input->size--;
	feeder->ended = true;
	if (!feeder->interrupted)
		print_error("%s failed with exit code %d, so the stream stays open for another publisher%s", feeder->producer.command[0],
		            feeder->producer.exit_code, input->size < size ? "; its unfinished line was dropped" : "");
	else if (input->size < size)
		print_error("warning: %s has stopped in the middle of a line, which was dropped", feeder->producer.command[0]);
}

static void collect_command(struct feeder *feeder)
{
	producer_collect(&feeder->producer);
	if (feeder->producer.exit_code != 0 || feeder->interrupted)
		cut_output(feeder);
}

/* --- the turns ----------------------------------------------------------------------------------------------------- */

static void begin_stop(struct feeder *feeder)
{
	feeder->interrupted = true;
	feeder->stop_by = timers_now() + (feeder->producer.guard != 0 ? feeder->producer.grace : 0);
	producer_signal(&feeder->producer);
	if (feeder->producer.guard != 0 && feeder->producer.watch < 0 && !feeder->ended)
		cut_output(feeder);
}

static void kill_command(struct feeder *feeder)
{
	print_error("warning: killing %s, which has not exited within --grace", feeder->producer.command[0]);
	producer_kill(&feeder->producer);
	collect_command(feeder);
	feeder->stop_by = timers_now() + LAST_LINES_MS;
}

static bool has_unsent_lines(const struct feeder *feeder)
{
	return feeder->released > 0 || feeder->open;
}

static bool is_over(const struct feeder *feeder)
{
	if (feeder->failed || (feeder->producer.watch < 0 && timers_now() >= feeder->stop_by))
		return true;
	bool awaits = awaits_subscribers(feeder) && !feeder->interrupted && feeder->producer.exit_code == 0;
	return source_has_ended(feeder) && !has_unsent_lines(feeder) && !awaits;
}

static int poll_timeout(const struct feeder *feeder)
{
	int timeout = clusterd_client_timeout_ms(feeder->client);
	int left = client_left(feeder->stop_by);
	return feeder->interrupted && (timeout < 0 || left < timeout) ? left : timeout;
}

/* Lines that were read and could not be sent are sent in the turn that tells of room: nothing else may come that wakes it. */
static void feed(struct feeder *feeder)
{
	while (!is_over(feeder)) {
		bool reads = may_take(feeder) && !feeder->ended && (feeder->producer.command == NULL || feeder->producer.guard != 0);
		struct pollfd waits[4] = {{clusterd_client_descriptor(feeder->client), POLLIN, 0},
		                          {reads ? feeder->producer.output : -1, POLLIN, 0},
		                          {feeder->interrupted ? -1 : feeder->interrupt, POLLIN, 0},
		                          {feeder->producer.watch, POLLIN, 0}};
		poll(waits, 4, poll_timeout(feeder));
		clusterd_client_dispatch(feeder->client);
		if (waits[2].revents != 0)
			begin_stop(feeder);
		if (!feeder->interrupted && !listed_name_check(&feeder->name, feeder->client, &feeder->error))
			feeder->failed = true;
		feeder->failed = feeder->failed || client_is_denied(feeder->context->client, &feeder->error);
		if ((waits[1].revents & (POLLIN | POLLHUP | POLLERR)) != 0)
			read_input(feeder);
		if (waits[3].revents != 0)
			collect_command(feeder);
		if (feeder->producer.watch >= 0 && timers_now() >= feeder->stop_by)
			kill_command(feeder);
		/* A reader of the state alone leaves before the publisher tells of it. */
		if (feeder->awaited > 0 && feeder->loads_first && figures_of(feeder).admitted >= feeder->awaited)
			feeder->awaited = 0;
		find_lines(feeder);
		if (may_take(feeder) && !feeder->interrupted)
			start_command(feeder);
		if (may_take(feeder))
			take_lines(feeder);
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
	if (feeder->drops_unreachable)
		return clusterd_publisher_finish(publisher, timeout, &feeder->error);
	clusterd_publisher_advance(publisher, CLUSTERD_TIME_END, NULL);
	int code = clusterd_publisher_flush(publisher, timeout, &feeder->error);
	if (code == 0 && clusterd_publisher_finish(publisher, ACKNOWLEDGE_MS, NULL) == CLUSTERD_ERR_TIMEOUT)
		print_error("warning: a subscriber has not acknowledged the end of the stream yet, and may miss the last lines");
	return code;
}

/* Waits until the kernel has the last lines of a stopped command, and leaves the stream open. */
static void flush_after_stop(struct feeder *feeder)
{
	int left = client_left(feeder->stop_by);
	if (has_unsent_lines(feeder) || clusterd_publisher_flush(feeder->publisher, left > LAST_LINES_MS ? left : LAST_LINES_MS, NULL) != 0)
		print_error("warning: the last lines were not sent, because a subscriber was too slow for --grace");
}

static void warn_of_unfinished_epoch(const struct feeder *feeder)
{
	size_t count = feeder->collection != NULL ? feeder->uncommitted : 0;
	for (size_t i = feeder->released; i < feeder->whole; i++)
		count += feeder->input.data[i] == '\n';
	if (feeder->epoch_line != NULL && count > 0)
		print_error("warning: dropped %zu line%s, because no line \"%s\" has followed", count,
		            count == 1 ? "" : "s", feeder->epoch_line);
	else if (feeder->epoch_line != NULL && feeder->loading && source_has_ended(feeder))
		print_error("warning: the collection was never served, because the input had no line \"%s\"", feeder->epoch_line);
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
	if (feeder->interrupted && !feeder->failed && feeder->producer.guard != 0)
		flush_after_stop(feeder);
	if (!feeder->failed)
		warn_of_unfinished_epoch(feeder);
	int code = interrupt_close(feeder->interrupt);
	if (!feeder->failed && !feeder->interrupted && end_stream(feeder, timeout) != 0)
		feeder->failed = true;
	if (figures_of(feeder).absent > 0)
		print_error("warning: %zu of the waiting subscribers did not connect within %d s, and may have missed lines",
		            figures_of(feeder).absent, AUDIENCE_WAIT_MS / 1000);
	client_look_at_clock(feeder->client);
	msec deadline = client_deadline(feeder->client, withdrawal_timeout_of(context));
	/* The input may have ended before the news of a successor arrived. */
	if (feeder->failed)
		code = report_failure(context, &feeder->error);
	else if (!feeder->interrupted && clusterd_publisher_is_replaced(feeder->publisher, client_left(deadline)))
		code = report_successor(&feeder->name);
	if (clusterd_publisher_withdraw(feeder->publisher, client_left(deadline), &feeder->error) != 0)
		warn_not_withdrawn(topic, &feeder->error);
	if (feeder->collection != NULL)
		clusterd_collection_destroy(feeder->collection);
	else
		clusterd_publisher_destroy(feeder->publisher);
	buffer_finish(&feeder->input);
	producer_finish(&feeder->producer);
	return feeder->producer.exit_code != 0 && !feeder->interrupted ? feeder->producer.exit_code : code;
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
	struct feeder feeder = {.context = context, .producer = {.output = STDIN_FILENO, .watch = -1}, .stop_by = MSEC_NEVER};
	if (!read_name_and_command(arguments, &feeder) || !producer_read_grace(&feeder.producer, arguments))
		return EXIT_USAGE;
	feeder.epoch_line = flag_value(arguments, "--epoch-line");
	if (feeder.epoch_line != NULL && strchr(feeder.epoch_line, '\n') != NULL)
		return FAIL_WITH(EXIT_USAGE, "--epoch-line must be a single line");
	feeder.name.keeps_running = flag_given(arguments, "--keep-running");
	options->topic = feeder.name.text;
	options->schema = flag_value(arguments, "--schema");
	options->flags = feeder.epoch_line != NULL ? CLUSTERD_WHOLE_EPOCHS : 0;
	options->drop_unreachable = feeder.drops_unreachable = flag_given(arguments, "--drop-unreachable");
	options->told = told;
	options->context = &feeder;
	if (!read_slow(flag_value(arguments, "--slow"), &options->slow) ||
	    !read_partition(flag_value(arguments, "--partition"), options) ||
	    !flag_number(arguments, "--subscribers", &feeder.awaited))
		return EXIT_USAGE;
	int code = listen_options_read(context, arguments, &options->listen, &options->advertise);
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
	feeder.loading = collection;
	feeder.loads_first = collection && (feeder.epoch_line != NULL || keeper);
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
