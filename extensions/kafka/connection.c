/* The librdkafka clients: one producer, a consumer for each input topic, one for identity.h and one for claim.h. Creating a client,
 * looking up partitions and destroying a client can all block, so a thread does these. The node's loop only adds to and takes from the
 * clients' queues. After connection_close the thread owns the connection, and frees it without anyone waiting.
 *
 * Only one node runs the bridge, so a consumer assigns itself all partitions and uses its group only to store offsets.
 * A takeover therefore does not wait for the broker to expire the previous consumer.
 *
 * The history has a connection of its own, which can be replaced after a refusal without disturbing any call. */
#include "connection.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <syslog.h>

#define UNANSWERED_MS 5000 /* after which a write counts as held up */
#define RECORD_OVERHEAD 32

static void on_readable(void *context, bool readable, bool writable)
{
	struct connection *connection = context;
	eventfd_t count;
	(void)readable;
	(void)writable;
	eventfd_read(connection->descriptor, &count);
	bridge_wake(connection->bridge);
}

static void prepare_claims(struct connection *connection)
{
	const struct bridge *bridge = connection->bridge;
	struct client *claimer = &connection->clients[CLAIMER];
	char group[TOPIC_NAME_SIZE];
	snprintf(connection->claimant.cluster, CLUSTER_ID_SIZE, "%s", bridge->cluster_id);
	snprintf(connection->claimant.take_over, CLAIM_NAME_SIZE, "%s", bridge->options.take_over);
	for (size_t i = 0; i < INPUT_TOPICS; i++)
		connection->claims[i].is_needed = bridge->options.consumes[i];
	connection->claims[TOPIC_RESULTS].is_needed = bridge->options.results;
	snprintf(group, sizeof group, "%s.owner", bridge->options.prefix);
	claimer->configuration = rd_kafka_conf_dup(bridge->options.consumer);
	rd_kafka_conf_set(claimer->configuration, "group.id", group, NULL, 0);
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
	pthread_mutex_init(&connection->lock, NULL);
	connection->for_history = for_history;
	connection->stall_ms = (int64_t)bridge->options.stall_ms;
	connection->commit_ms = bridge->options.commit_ms;
	for (size_t i = 0; i < CLIENTS; i++)
		connection->clients[i].lookup_error = NO_NEWS;
	for (size_t i = 0; i < TOPICS; i++) {
		memcpy(connection->outputs[i].topic, bridge->options.topics[i], TOPIC_NAME_SIZE);
		connection->outputs[i].lookup_error = NO_NEWS;
		connection->outputs[i].search_error = NO_NEWS;
		connection->claims[i].error = NO_NEWS;
		connection->outputs[i].answered_ms = bridge->now_ms;
	}
	if (!for_history) {
		const bool *consumes = bridge->options.consumes;
		connection->outputs[TOPIC_ASSIGNMENT].is_sought = consumes[TOPIC_SEQUENCE_REQUEST];
		connection->outputs[TOPIC_DEAD_LETTER].is_sought = consumes[TOPIC_COMMAND] ||
		                                                   consumes[TOPIC_SEQUENCE_REQUEST];
		connection->outputs[TOPIC_OUTCOME].is_sought = consumes[TOPIC_COMMAND] && bridge->options.outcomes;
		prepare_claims(connection);
	}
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
	if (!for_history &&
	    (bridge->options.consumes[TOPIC_COMMAND] || bridge->options.consumes[TOPIC_SEQUENCE_REQUEST])) {
		connection->clients[CHECKER].configuration = rd_kafka_conf_dup(bridge->options.consumer);
		rd_kafka_conf_set(connection->clients[CHECKER].configuration, "enable.partition.eof", "true", NULL, 0);
	}
	int code = connection_start_thread(connection);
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

/* A batch has at most the bytes that are on their way, so limiting those makes it smaller. */
static enum outcome take_refusal(struct connection *connection, enum topic topic, rd_kafka_resp_err_t code)
{
	struct bridge *bridge = connection->bridge;
	const struct unanswered *output = &connection->outputs[topic];
	problem_begin(bridge, topic, STAGE_TRANSFER, "cannot write to %s, retrying: %s", output->topic,
	              rd_kafka_err2str(code));
	if (code != RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE && code != RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE)
		connection->broken |= connection->for_history;
	else if (output->peak_count == 1)
		return OUTCOME_TOO_LARGE;
	else if (bridge->batch_max[topic] == 0 || bridge->batch_max[topic] > output->peak_bytes / 2)
		bridge->batch_max[topic] = output->peak_bytes / 2;
	return OUTCOME_REFUSED;
}

/* When a batch succeeds, librdkafka reports the failed ones before it as delivered, without offsets. But a broker that
 * does not know the producer accepts a batch after any gap, so only an offset proves that a message is stored. */
static enum outcome outcome_of(struct connection *connection, enum topic topic, const rd_kafka_message_t *message)
{
	if (message->err != 0)
		return take_refusal(connection, topic, message->err);
	return message->offset >= 0 ? OUTCOME_STORED : OUTCOME_REFUSED;
}

static void report_deliveries(struct connection *connection, rd_kafka_event_t *event)
{
	struct bridge *bridge = connection->bridge;
	const rd_kafka_message_t *message;
	connection->progress_ms = bridge->now_ms;
	while ((message = rd_kafka_event_message_next(event)) != NULL) {
		const struct delivery *delivery = message->_private;
		struct unanswered *output = &connection->outputs[delivery->topic];
		count_message(connection, message->len, -1);
		output->count--;
		output->bytes -= delivery->size;
		output->answered_ms = bridge->now_ms;
		if (message->err == 0)
			problem_end(bridge, delivery->topic, STAGE_TRANSFER);
		delivery->done(delivery->context, outcome_of(connection, delivery->topic, message));
	}
}

static void watch_output(struct connection *connection, enum topic topic)
{
	struct bridge *bridge = connection->bridge;
	struct unanswered *output = &connection->outputs[topic];
	bool is_quiet = bridge->now_ms - output->answered_ms >= UNANSWERED_MS;
	int code = atomic_exchange(&output->search_error, NO_NEWS);
	if (code == 0)
		problem_end(bridge, topic, STAGE_LOOKUP);
	else if (code != NO_NEWS)
		problem_begin(bridge, topic, STAGE_LOOKUP, "cannot look up the topic %s, retrying: %s", output->topic,
		              rd_kafka_err2str(code));
	code = atomic_exchange(&output->lookup_error, NO_NEWS);
	output->is_held_up = is_quiet && output->count != 0;
	if (is_quiet && output->count == 0)
		problem_end(bridge, topic, STAGE_TRANSFER);
	else if (is_quiet && code == 0)
		problem_begin(bridge, topic, STAGE_TRANSFER,
		              "the brokers do not acknowledge writes to %s, which has a partition with %d of %d "
		              "replicas in sync",
		              output->topic, output->in_sync, output->replicas);
	else if (is_quiet && code != NO_NEWS)
		problem_begin(bridge, topic, STAGE_TRANSFER, "cannot write to %s, retrying: %s", output->topic,
		              rd_kafka_err2str(code));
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
		text = properties_censor(&bridge->options, rd_kafka_event_error_string(event));
		if (rd_kafka_event_error(event) != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)
			problems_note_client_error(bridge, text);
		bridge_warn(bridge, "%s", text);
	} else if (rd_kafka_event_log(event, &facility, &text, &level) == 0) {
		text = properties_censor(&bridge->options, text);
		/* CONFWARN says that a property from the shared file applies only to the other kind of client. */
		if (level > LOG_WARNING || strcmp(facility, "CONFWARN") == 0)
			clusterd_extension_log(bridge->extension, CLUSTERD_LOG_DEBUG, "%s", text);
		else
			bridge_warn(bridge, "%s", text);
	}
}

static void watch_input(struct connection *connection, enum topic topic)
{
	struct bridge *bridge = connection->bridge;
	struct client *client = &connection->clients[topic];
	struct loss loss = partitions_take_loss(client->partitions);
	if (loss.count != 0)
		problems_note_loss(bridge, topic, &loss);
	if (atomic_exchange(&client->caught_up, false))
		problem_end(bridge, topic, STAGE_TRANSFER);
	if (atomic_exchange(&client->behind, false) && !problem_is_known(bridge, topic, STAGE_TRANSFER))
		problem_begin(bridge, topic, STAGE_TRANSFER, "the brokers do not deliver the waiting messages of %s",
		              client->topic);
	if (partitions_are_replaced(client->partitions)) {
		connection->broken = true;
		clusterd_extension_log(
			bridge->extension, CLUSTERD_LOG_WARNING,
			"the topic %s was created again; restarting the bridge to read it from its beginning",
			client->topic);
	}
}

static void run_client(struct connection *connection, struct client *client)
{
	struct bridge *bridge = connection->bridge;
	enum topic topic = connection->for_history ? TOPIC_RESULTS : (enum topic)(client - connection->clients);
	rd_kafka_event_t *event;
	while ((event = rd_kafka_queue_poll(client->events, 0)) != NULL) {
		report_event(connection, event);
		rd_kafka_event_destroy(event);
	}
	int code = atomic_exchange(&client->lookup_error, NO_NEWS);
	if (code == 0)
		problem_end(bridge, topic, STAGE_LOOKUP);
	else if (code != NO_NEWS)
		problem_begin(bridge, topic, STAGE_LOOKUP, "cannot look up the topic %s or its offsets, retrying: %s",
		              client->topic, rd_kafka_err2str(code));
	if (client->partitions != NULL)
		watch_input(connection, topic);
	if (client->stalled) {
		connection->broken = true;
		bridge->metrics[METRIC_STALLS]++;
		bridge->quiet_ms = 0;
		bridge_warn(bridge, "reading %s has made no progress for %d s; restarting the bridge", client->topic,
		            (int)(connection->stall_ms / 1000));
	}
}

/* A bridge that has lost a claim starts again, so that it drops the messages and calls that it holds. */
static void watch_claims(struct connection *connection)
{
	struct bridge *bridge = connection->bridge;
	bool is_refused = false;
	connection->meets_other_cluster = false;
	pthread_mutex_lock(&connection->lock);
	for (enum topic topic = 0; topic < TOPICS; topic++) {
		const struct claim *claim = &connection->claims[topic].claim;
		int code = atomic_exchange(&connection->claims[topic].error, NO_NEWS);
		if (code == 0)
			problem_end(bridge, topic, STAGE_CLAIM);
		else if (code != NO_NEWS)
			problem_begin(bridge, topic, STAGE_CLAIM,
			              "cannot claim the topic %s in the group %s.owner, retrying: %s",
			              bridge->options.topics[topic], bridge->options.prefix, rd_kafka_err2str(code));
		connection->holds[topic] = claim->state == CLAIM_HELD;
		connection->meets_other_cluster |= claim->state == CLAIM_REFUSED;
		if (claim->state == CLAIM_REFUSED && !is_refused)
			problem_begin_prefix(bridge, claim->owner);
		is_refused |= claim->state == CLAIM_REFUSED;
	}
	pthread_mutex_unlock(&connection->lock);
	if (!is_refused)
		problem_end_prefix(bridge);
	for (enum topic topic = 0; topic < TOPICS && !connection->was_used; topic++) {
		connection->was_used = connection_may_use(connection, topic);
		if (connection->was_used)
			clusterd_extension_log(bridge->extension, CLUSTERD_LOG_INFO,
			                       "this node runs the bridge for the topics %s.*", bridge->options.prefix);
	}
	if (connection->meets_other_cluster && connection->was_used) {
		connection->broken = true;
		clusterd_extension_log(bridge->extension, CLUSTERD_LOG_WARNING,
		                       "another cluster has taken over the prefix %s; stopping the bridge",
		                       bridge->options.prefix);
	}
}

bool connection_may_use(const struct connection *connection, enum topic topic)
{
	return connection->holds[topic] && !connection->meets_other_cluster;
}

bool connection_meets_other_cluster(const struct connection *connection)
{
	return connection->meets_other_cluster;
}

bool connection_run(struct connection *connection)
{
	struct bridge *bridge = connection->bridge;
	int state = connection->state;
	for (enum topic topic = 0; topic < TOPICS && state == FAILED; topic++) {
		if (topic < INPUT_TOPICS ? bridge->options.consumes[topic]
		                         : topic == TOPIC_RESULTS && bridge->options.results)
			problem_begin(bridge, topic, STAGE_LOOKUP, "cannot create a Kafka client: %s",
			              properties_censor(&bridge->options, connection->failure));
		connection->broken = true;
	}
	for (enum topic topic = INPUT_TOPICS; topic < TOPICS && state == OPEN; topic++)
		if ((topic == TOPIC_RESULTS) == connection->for_history)
			watch_output(connection, topic);
	for (size_t i = 0; i < CLIENTS && state == OPEN; i++)
		if (connection->clients[i].handle != NULL)
			run_client(connection, &connection->clients[i]);
	if (state == OPEN && !connection->for_history)
		watch_claims(connection);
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

static size_t size_in_batch(const struct output *output)
{
	return output->key.size + output->value.size + RECORD_OVERHEAD;
}

static bool has_room(const struct connection *connection, const struct output *output)
{
	const struct unanswered *unanswered = &connection->outputs[output->topic];
	size_t batch_max = connection->bridge->batch_max[output->topic];
	return batch_max == 0 || unanswered->count == 0 || unanswered->bytes + size_in_batch(output) <= batch_max;
}

static void count_sent(struct connection *connection, const struct output *output)
{
	struct unanswered *unanswered = &connection->outputs[output->topic];
	output->delivery->topic = output->topic;
	output->delivery->size = size_in_batch(output);
	count_message(connection, output->value.size, +1);
	if (unanswered->count == 0) {
		unanswered->peak_count = unanswered->peak_bytes = 0;
		unanswered->answered_ms = connection->bridge->now_ms;
	}
	unanswered->bytes += output->delivery->size;
	if (++unanswered->count > unanswered->peak_count)
		unanswered->peak_count = unanswered->count;
	if (unanswered->bytes > unanswered->peak_bytes)
		unanswered->peak_bytes = unanswered->bytes;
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
	rd_kafka_error_t *error = NULL;
	if (has_room(connection, output) &&
	    (error = rd_kafka_produceva(connection->clients[PRODUCER].handle, fields, count)) == NULL) {
		count_sent(connection, output);
		return true;
	}
	if (error != NULL && rd_kafka_error_code(error) != RD_KAFKA_RESP_ERR__QUEUE_FULL) {
		connection->outputs[output->topic].answered_ms = bridge->now_ms;
		problem_begin(bridge, output->topic, STAGE_TRANSFER, "cannot write to %s, retrying: %s", topic,
		              rd_kafka_error_string(error));
	}
	if (error != NULL)
		rd_kafka_error_destroy(error);
	if (output->headers != NULL)
		rd_kafka_headers_destroy(output->headers);
	return false;
}

rd_kafka_message_t *connection_receive(struct connection *connection, enum topic topic)
{
	struct client *client = &connection->clients[topic];
	rd_kafka_message_t *message;
	while ((message = partitions_receive(client->partitions, client->messages)) != NULL && message->err != 0) {
		problem_begin(connection->bridge, topic, STAGE_TRANSFER, "cannot read from %s: %s", client->topic,
		              properties_censor(&connection->bridge->options, rd_kafka_message_errstr(message)));
		rd_kafka_message_destroy(message);
	}
	if (message != NULL)
		problem_end(connection->bridge, topic, STAGE_TRANSFER);
	return message;
}

void connection_acknowledge(struct connection *connection, enum topic topic, int32_t partition,
                            struct message_identity message)
{
	partitions_acknowledge(connection->clients[topic].partitions, partition, message);
}
