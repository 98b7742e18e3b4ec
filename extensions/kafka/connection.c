/* The librdkafka clients: one producer, and a consumer for each input topic. Creating a client, looking up partitions
 * and destroying a client can all block, so a thread does these. The node's loop only adds to and takes from the
 * clients' queues. After connection_close the thread owns the connection, and frees it without anyone waiting.
 *
 * Only one node runs the bridge, so a consumer assigns itself all partitions and uses its group only to store offsets.
 * A takeover therefore does not wait for the broker to expire the previous consumer.
 *
 * The history has a connection of its own, which can be replaced after a refusal without disturbing any call. */
#include "bridge.h"
#include "partitions.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define PRODUCER INPUT_TOPICS /* its index among the clients */
#define CLIENTS (INPUT_TOPICS + 1)
#define LOOKUP_INTERVAL_MAX_MS 15000
#define LOOKUPS_PER_STALL 4
#define EXIT_WAIT_MS 3000

enum state { OPENING, OPEN, FAILED };

struct client {
	rd_kafka_conf_t *configuration; /* until the client is created */
	rd_kafka_t *handle;             /* NULL for a topic that is not consumed */
	rd_kafka_queue_t *events;
	rd_kafka_queue_t *messages;
	char topic[TOPIC_NAME_SIZE];
	struct partitions *partitions; /* of a consumer */
	atomic_int lookup_error;       /* for the loop to log */
	atomic_bool stalled;
};

struct connection {
	/* For the loop only */
	struct bridge *bridge;
	struct clusterd_io *io;
	bool broken;
	size_t unacknowledged;
	int64_t queued_bytes;
	int64_t progress_ms; /* when the producer last got an answer or had nothing to wait for */

	bool for_history;
	int64_t stall_ms;
	int descriptor; /* readable when a queue is no longer empty */
	sem_t closed;
	atomic_bool closing;
	atomic_int state;
	char failure[256];
	struct client clients[CLIENTS];
};

static const uint64_t wake_count = 1;
static atomic_int threads;

/* The thread */

static bool client_create(struct connection *connection, struct client *client, rd_kafka_type_t type)
{
	client->handle = rd_kafka_new(type, client->configuration, connection->failure, sizeof connection->failure);
	if (client->handle == NULL)
		return false;
	client->configuration = NULL;
	rd_kafka_set_log_queue(client->handle, NULL);
	client->events = rd_kafka_queue_get_main(client->handle);
	rd_kafka_queue_io_event_enable(client->events, connection->descriptor, &wake_count, sizeof wake_count);
	if (type == RD_KAFKA_PRODUCER)
		return true;
	client->messages = rd_kafka_queue_get_consumer(client->handle);
	if (client->messages == NULL) {
		snprintf(connection->failure, sizeof connection->failure, "the property group.id is empty");
		return false;
	}
	client->partitions = partitions_create(client->handle, client->topic);
	rd_kafka_queue_io_event_enable(client->messages, connection->descriptor, &wake_count, sizeof wake_count);
	return true;
}

static void client_destroy(struct client *client)
{
	if (client->configuration != NULL)
		rd_kafka_conf_destroy(client->configuration);
	if (client->handle == NULL)
		return;
	partitions_destroy(client->partitions);
	if (client->messages != NULL)
		rd_kafka_queue_destroy(client->messages);
	rd_kafka_queue_destroy(client->events);
	rd_kafka_destroy_flags(client->handle, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
}

static rd_kafka_resp_err_t look_up(struct connection *connection, struct client *client)
{
	int count = 0;
	rd_kafka_resp_err_t code = partitions_count(client->handle, client->topic, &count);
	if (client->partitions == NULL || connection->closing)
		return code;
	if (code != 0) {
		partitions_excuse(client->partitions);
		return code;
	}
	partitions_renew(client->partitions);
	code = partitions_assign(client->partitions, count);
	if (!connection->closing && partitions_stalled_ms(client->partitions) >= connection->stall_ms)
		client->stalled = true;
	return code;
}

/* Returns the number of milliseconds until the next lookup. */
static int64_t look_up_topics(struct connection *connection)
{
	int64_t interval_ms = connection->stall_ms / LOOKUPS_PER_STALL;
	for (size_t i = 0; i < CLIENTS && connection->state == OPEN && !connection->closing; i++) {
		struct client *client = &connection->clients[i];
		if (client->handle == NULL || client->topic[0] == '\0')
			continue;
		rd_kafka_resp_err_t code = look_up(connection, client);
		client->lookup_error = code;
		if (code != 0)
			interval_ms = RETRY_MS;
		eventfd_write(connection->descriptor, 1);
	}
	return interval_ms < LOOKUP_INTERVAL_MAX_MS ? interval_ms : LOOKUP_INTERVAL_MAX_MS;
}

static void connection_free(struct connection *connection)
{
	for (size_t i = 0; i < CLIENTS; i++)
		client_destroy(&connection->clients[i]);
	sem_destroy(&connection->closed);
	close(connection->descriptor);
	free(connection);
}

/* The libraries below librdkafka release their global state at exit, which must not happen under a closing client. */
static void await_threads(void)
{
	for (int waited = 0; threads > 0 && waited < EXIT_WAIT_MS; waited += 10)
		usleep(10000);
}

static void register_exit_handler(void)
{
	atexit(await_threads);
}

static void *run_thread(void *context)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct connection *connection = context;
	struct timespec until;
	bool created = true;
	for (size_t i = 0; i < CLIENTS && created; i++) {
		if (connection->clients[i].configuration != NULL)
			created = client_create(connection, &connection->clients[i],
			                        i == PRODUCER ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER);
	}
	pthread_once(&once, register_exit_handler); /* after theirs, so that it runs first */
	connection->state = created ? OPEN : FAILED;
	eventfd_write(connection->descriptor, 1);
	do {
		int64_t interval_ms = look_up_topics(connection);
		clock_gettime(CLOCK_MONOTONIC, &until);
		int64_t nanoseconds = until.tv_nsec + interval_ms * 1000000;
		until = (struct timespec){until.tv_sec + nanoseconds / 1000000000, nanoseconds % 1000000000};
	} while (sem_clockwait(&connection->closed, CLOCK_MONOTONIC, &until) != 0);
	connection_free(connection);
	threads--;
	return NULL;
}

/* The loop */

static int start_thread(struct connection *connection)
{
	pthread_t thread;
	sigset_t all;
	sigset_t previous;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &previous);
	int code = pthread_create(&thread, NULL, run_thread, connection);
	pthread_sigmask(SIG_SETMASK, &previous, NULL);
	if (code == 0) {
		threads++;
		pthread_detach(thread);
	}
	return code;
}

static void on_readable(void *context, bool readable, bool writable)
{
	struct connection *connection = context;
	eventfd_t count;
	(void)readable;
	(void)writable;
	eventfd_read(connection->descriptor, &count);
	bridge_wake(connection->bridge);
}

struct connection *connection_open(struct bridge *bridge, bool for_history)
{
	int descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (descriptor < 0) {
		bridge_warn(bridge, "cannot create a descriptor: %s", strerror(errno));
		return NULL;
	}
	struct connection *connection = allocated(calloc(1, sizeof *connection));
	connection->bridge = bridge;
	connection->descriptor = descriptor;
	sem_init(&connection->closed, 0, 0);
	connection->for_history = for_history;
	connection->stall_ms = (int64_t)bridge->options.stall_ms;
	struct client *producer = &connection->clients[PRODUCER];
	producer->configuration = rd_kafka_conf_dup(bridge->options.producer);
	if (for_history) {
		memcpy(producer->topic, bridge->options.topics[TOPIC_RESULTS], TOPIC_NAME_SIZE);
		rd_kafka_conf_set(producer->configuration, "linger.ms", "0", NULL, 0); /* see results.c */
	}
	for (size_t i = 0; i < INPUT_TOPICS && !for_history; i++) {
		memcpy(connection->clients[i].topic, bridge->options.topics[i], TOPIC_NAME_SIZE);
		if (bridge->options.consumes[i])
			connection->clients[i].configuration = rd_kafka_conf_dup(bridge->options.consumer);
	}
	int code = start_thread(connection);
	if (code != 0) {
		bridge_warn(bridge, "cannot start a thread: %s", strerror(code));
		connection_free(connection);
		return NULL;
	}
	connection->io = clusterd_io_create(bridge->extension, descriptor, on_readable, connection);
	return connection;
}

void connection_close(struct connection *connection)
{
	if (connection == NULL)
		return;
	clusterd_io_destroy(connection->io);
	connection->bridge->metrics[METRIC_QUEUED_BYTES] -= connection->queued_bytes;
	connection->closing = true;
	sem_post(&connection->closed);
}

bool connection_is_broken(const struct connection *connection)
{
	return connection->broken;
}

static void count_message(struct connection *connection, size_t size, int change)
{
	connection->unacknowledged += (size_t)change;
	connection->queued_bytes += change * (int64_t)size;
	connection->bridge->metrics[METRIC_QUEUED_BYTES] += change * (int64_t)size;
}

static void report_deliveries(struct connection *connection, rd_kafka_event_t *event)
{
	struct bridge *bridge = connection->bridge;
	const rd_kafka_message_t *message;
	connection->progress_ms = bridge->now_ms;
	while ((message = rd_kafka_event_message_next(event)) != NULL) {
		const struct delivery *delivery = message->_private;
		count_message(connection, message->len, -1);
		if (message->err != 0) {
			bridge_warn(bridge, "cannot write to %s, retrying: %s", rd_kafka_topic_name(message->rkt),
			            rd_kafka_err2str(message->err));
			connection->broken |= connection->for_history;
		}
		delivery->done(delivery->context, message->err == 0);
	}
}

static void report_event(struct connection *connection, rd_kafka_event_t *event)
{
	struct bridge *bridge = connection->bridge;
	const char *facility;
	const char *text;
	int level;
	if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_DR) {
		report_deliveries(connection, event);
	} else if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_ERROR) {
		connection->broken |= rd_kafka_event_error_is_fatal(event) != 0;
		if (rd_kafka_event_error_is_fatal(event) && !connection->for_history)
			bridge->quiet_ms = 0;
		bridge_warn(bridge, "%s", properties_censor(&bridge->options, rd_kafka_event_error_string(event)));
	} else if (rd_kafka_event_log(event, &facility, &text, &level) == 0) {
		text = properties_censor(&bridge->options, text);
		/* CONFWARN says that a property from the shared file applies only to the other kind of client. */
		if (level > LOG_WARNING || strcmp(facility, "CONFWARN") == 0)
			clusterd_extension_log(bridge->extension, CLUSTERD_LOG_DEBUG, "%s", text);
		else
			bridge_warn(bridge, "%s", text);
	}
}

static void run_client(struct connection *connection, struct client *client)
{
	struct bridge *bridge = connection->bridge;
	rd_kafka_event_t *event;
	while ((event = rd_kafka_queue_poll(client->events, 0)) != NULL) {
		report_event(connection, event);
		rd_kafka_event_destroy(event);
	}
	rd_kafka_resp_err_t code = atomic_exchange(&client->lookup_error, 0);
	if (code != 0)
		bridge_warn(bridge, "cannot look up the topic %s or its offsets, retrying: %s", client->topic,
		            rd_kafka_err2str(code));
	if (client->stalled) {
		connection->broken = true;
		bridge->metrics[METRIC_STALLS]++;
		bridge->quiet_ms = 0;
		bridge_warn(bridge, "reading %s has made no progress for %d s; restarting the bridge", client->topic,
		            (int)(connection->stall_ms / 1000));
	}
}

bool connection_run(struct connection *connection)
{
	struct bridge *bridge = connection->bridge;
	int state = connection->state;
	if (state == FAILED) {
		bridge_warn(bridge, "cannot create a Kafka client: %s",
		            properties_censor(&bridge->options, connection->failure));
		connection->broken = true;
	}
	for (size_t i = 0; i < CLIENTS && state == OPEN; i++)
		if (connection->clients[i].handle != NULL)
			run_client(connection, &connection->clients[i]);
	if (connection->unacknowledged == 0) {
		connection->progress_ms = bridge->now_ms;
	} else if (bridge->now_ms - connection->progress_ms >= connection->stall_ms) {
		/* librdkafka retries silently. The history's producer can be replaced without disturbing any call. */
		connection->progress_ms = bridge->now_ms;
		connection->broken |= connection->for_history;
		bridge->metrics[METRIC_STALLS]++;
		bridge_warn(bridge, "the broker has acknowledged no message for %d s; retrying",
		            (int)(connection->stall_ms / 1000));
	}
	return state == OPEN;
}

bool connection_send(struct connection *connection, const struct output *output)
{
	struct bridge *bridge = connection->bridge;
	const char *topic = bridge->options.topics[output->topic];
	const rd_kafka_vu_t fields[] = {
		{RD_KAFKA_VTYPE_TOPIC, .u.cstr = topic},
		{RD_KAFKA_VTYPE_MSGFLAGS, .u.i = RD_KAFKA_MSG_F_COPY},
		{RD_KAFKA_VTYPE_KEY, .u.mem = {(void *)output->key.data, output->key.size}},
		{RD_KAFKA_VTYPE_VALUE, .u.mem = {(void *)output->value.data, output->value.size}},
		{RD_KAFKA_VTYPE_OPAQUE, .u.ptr = output->delivery},
		{RD_KAFKA_VTYPE_HEADERS, .u.headers = output->headers},
	};
	size_t count = sizeof fields / sizeof *fields - (output->headers == NULL);
	rd_kafka_error_t *error = rd_kafka_produceva(connection->clients[PRODUCER].handle, fields, count);
	if (error == NULL) {
		count_message(connection, output->value.size, +1);
		return true;
	}
	if (rd_kafka_error_code(error) != RD_KAFKA_RESP_ERR__QUEUE_FULL)
		bridge_warn(bridge, "cannot write to %s, retrying: %s", topic, rd_kafka_error_string(error));
	rd_kafka_error_destroy(error);
	if (output->headers != NULL)
		rd_kafka_headers_destroy(output->headers);
	return false;
}

rd_kafka_message_t *connection_receive(struct connection *connection, enum topic topic)
{
	struct client *client = &connection->clients[topic];
	rd_kafka_message_t *message;
	while ((message = rd_kafka_consume_queue(client->messages, 0)) != NULL && message->err != 0) {
		bridge_warn(connection->bridge, "cannot read from %s: %s", client->topic,
		            properties_censor(&connection->bridge->options, rd_kafka_message_errstr(message)));
		rd_kafka_message_destroy(message);
	}
	if (message == NULL)
		partitions_drained(client->partitions);
	return message;
}

void connection_acknowledge(struct connection *connection, enum topic topic, int32_t partition, int64_t offset)
{
	struct client *client = &connection->clients[topic];
	rd_kafka_resp_err_t code = partitions_acknowledge(client->partitions, partition, offset);
	if (code != 0)
		bridge_warn(connection->bridge, "cannot store an offset of %s: %s", client->topic,
		            rd_kafka_err2str(code));
}
