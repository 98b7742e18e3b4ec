/* Consumes one topic through a bounded window of messages. The messages in the window take effect concurrently, but
 * they leave it in order, and an offset is committed only when its message has left: after the cluster has committed
 * its effect, or the broker has stored its dead letter. */
#include "bridge.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define WINDOW_MESSAGES 256
#define WINDOW_BYTES (4 << 20)
#define DEAD_LETTER_KEY_MAX 1024
#define HEADER_OVERHEAD 10 /* the two lengths */

void input_reject(struct input *input, const char *format, ...)
{
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(input->reason, sizeof input->reason, format, arguments);
	va_end(arguments);
	input->state = INPUT_REJECTED;
	input->due_ms = 0;
}

void input_await(struct input *input, struct clusterd_request *request)
{
	input->request = request;
	input->state = INPUT_REQUESTING;
}

/* Whether the error is about the cluster's condition and not about the message. */
static bool is_temporary(int code)
{
	switch (code) {
	case CLUSTERD_ERR_IO:
	case CLUSTERD_ERR_NO_SPACE:
	case CLUSTERD_ERR_CORRUPT:
	case CLUSTERD_ERR_BUSY:
	case CLUSTERD_ERR_NOT_LEADER:
	case CLUSTERD_ERR_EXPIRED:
	case CLUSTERD_ERR_VERSION:
	case CLUSTERD_ERR_TIMEOUT:
	case CLUSTERD_ERR_CLOSED:
	case CLUSTERD_ERR_DENIED:
	case CLUSTERD_ERR_UNSUPPORTED:
		return true;
	default:
		return false;
	}
}

bool input_answered(struct input *input, const struct clusterd_error *error)
{
	input->request = NULL;
	input->state = INPUT_PENDING;
	bridge_wake(input->bridge);
	if (error != NULL && is_temporary(error->code)) {
		problem_begin(input->bridge, input->topic, STAGE_CLUSTER, "cannot apply a message, retrying: %s",
		              error->text);
		input->due_ms = input->bridge->now_ms + RETRY_MS;
	} else if (error != NULL) {
		input_reject(input, "%s", error->text);
	}
	return error == NULL;
}

bool input_has_predecessor(const struct input *input)
{
	const struct input *other = input;
	while ((other = TAILQ_PREV(other, input_list, entry)) != NULL) {
		if (other->partition == input->partition && !other->repeated &&
		    (other->state == INPUT_PENDING || other->state == INPUT_REQUESTING))
			return true;
	}
	return false;
}

static void dead_letter_delivered(void *context, enum outcome outcome)
{
	struct input *input = context;
	size_t size = input->value.size + input->header_bytes;
	input->state = outcome == OUTCOME_STORED ? INPUT_DONE : INPUT_REJECTED;
	input->bridge->metrics[METRIC_DEAD_LETTERS] += outcome == OUTCOME_STORED;
	if (outcome == OUTCOME_TOO_LARGE)
		input->copy_max = (size < input->copy_max ? size : input->copy_max) / 2;
}

/* The original headers come first. They are left out if they do not fit beside the value. */
static rd_kafka_headers_t *kept_headers(const struct input *input, bool fit)
{
	static const char *const own[] = {"error", "topic", "partition", "offset", "truncated"};
	if (input->headers == NULL || !fit)
		return rd_kafka_headers_new(sizeof own / sizeof *own);
	rd_kafka_headers_t *headers = rd_kafka_headers_copy(input->headers);
	for (size_t i = 0; i < sizeof own / sizeof *own; i++)
		rd_kafka_header_remove(headers, own[i]);
	return headers;
}

/* Returns false if the producer takes no more for now. */
static bool send_dead_letter(struct reader *reader, struct input *input)
{
	struct bridge *bridge = reader->bridge;
	bool fit = input->value.size + input->header_bytes <= input->copy_max;
	struct output output = {TOPIC_DEAD_LETTER, input->key, input->value, kept_headers(input, fit),
	                        &input->delivery};
	char number[24];
	rd_kafka_header_add(output.headers, "error", -1, input->reason, -1);
	rd_kafka_header_add(output.headers, "topic", -1, bridge->options.topics[reader->topic], -1);
	snprintf(number, sizeof number, "%" PRId32, input->partition);
	rd_kafka_header_add(output.headers, "partition", -1, number, -1);
	snprintf(number, sizeof number, "%" PRId64, input->identity.offset);
	rd_kafka_header_add(output.headers, "offset", -1, number, -1);
	if (output.key.size > DEAD_LETTER_KEY_MAX)
		output.key.size = DEAD_LETTER_KEY_MAX;
	if (output.value.size > input->copy_max)
		output.value.size = input->copy_max;
	if (output.key.size != input->key.size || !fit)
		rd_kafka_header_add(output.headers, "truncated", -1, "true", -1);
	if (!connection_send(bridge->connection, &output))
		return false;
	input->due_ms = bridge->now_ms + RETRY_MS;
	input->state = INPUT_FORWARDING;
	return true;
}

static void take_headers(struct input *input, rd_kafka_message_t *message)
{
	const char *name;
	const void *value;
	size_t size;
	if (rd_kafka_message_detach_headers(message, &input->headers) != 0)
		return;
	for (size_t i = 0; rd_kafka_header_get_all(input->headers, i, &name, &value, &size) == 0; i++)
		input->header_bytes += strlen(name) + size + HEADER_OVERHEAD;
}

static size_t input_size(const struct input *input)
{
	return input->key.size + input->value.size + input->header_bytes;
}

static void admit(struct reader *reader, rd_kafka_message_t *message)
{
	struct input *input = allocated(calloc(1, sizeof *input + message->key_len + message->len + 1));
	char *value = input->bytes + message->key_len;
	if (message->key != NULL)
		input->key = (struct slice){memcpy(input->bytes, message->key, message->key_len), message->key_len};
	if (message->payload != NULL)
		input->value = (struct slice){memcpy(value, message->payload, message->len), message->len};
	take_headers(input, message);
	input->bridge = reader->bridge;
	input->partition = message->partition;
	input->topic = reader->topic;
	input->identity = identity_of(message);
	input->copy_max = reader->bridge->options.value_max;
	input->timestamp = rd_kafka_message_timestamp(message, NULL);
	input->received_ms = reader->bridge->now_ms;
	input->delivery = (struct delivery){.done = dead_letter_delivered, .context = input};
	if (!message_parse(input->value, &input->object) || !value_is_object(input->object))
		input_reject(input, "the message is not a valid JSON object in UTF-8%s",
		             strstr(value, "\\u") != NULL ? ", or has the escape of NUL or of a lone surrogate" : "");
	if (input->state == INPUT_REJECTED && input->topic == TOPIC_SEQUENCE_REQUEST && input->value.size != 0)
		calls_handle_invalid(input);
	TAILQ_INSERT_TAIL(&reader->inputs, input, entry);
	reader->count++;
	reader->bytes += input_size(input);
}

static void release(struct reader *reader, struct input *input)
{
	TAILQ_REMOVE(&reader->inputs, input, entry);
	reader->count--;
	reader->bytes -= input_size(input);
	if (input->headers != NULL)
		rd_kafka_headers_destroy(input->headers);
	clusterd_request_cancel(input->request);
	free(input->outcome);
	free(input);
}

void reader_run(struct reader *reader)
{
	struct bridge *bridge = reader->bridge;
	struct input *input;
	struct input *next;
	bool has_room = true;
	while (reader->count < WINDOW_MESSAGES && reader->bytes < WINDOW_BYTES) {
		rd_kafka_message_t *message = connection_receive(bridge->connection, reader->topic);
		if (message == NULL)
			break;
		admit(reader, message);
		rd_kafka_message_destroy(message);
	}
	TAILQ_FOREACH (input, &reader->inputs, entry) {
		if (input->state == INPUT_PENDING && input->due_ms <= bridge->now_ms)
			reader->handler(input);
		if (input->state == INPUT_REJECTED && input->due_ms <= bridge->now_ms && has_room)
			has_room = send_dead_letter(reader, input);
	}
	for (input = TAILQ_FIRST(&reader->inputs); input != NULL && input->state == INPUT_DONE; input = next) {
		next = TAILQ_NEXT(input, entry);
		connection_acknowledge(bridge->connection, reader->topic, input->partition, input->identity);
		problem_end(bridge, reader->topic, STAGE_CLUSTER);
		release(reader, input);
		bridge_wake(bridge);
	}
}

struct reader *reader_create(struct bridge *bridge, enum topic topic, void (*handler)(struct input *input))
{
	struct reader *reader = allocated(calloc(1, sizeof *reader));
	reader->bridge = bridge;
	reader->topic = topic;
	reader->handler = handler;
	TAILQ_INIT(&reader->inputs);
	return reader;
}

void reader_destroy(struct reader *reader)
{
	struct input *next;
	if (reader == NULL)
		return;
	for (struct input *input = TAILQ_FIRST(&reader->inputs); input != NULL; input = next) {
		next = TAILQ_NEXT(input, entry);
		release(reader, input);
	}
	free(reader);
}
