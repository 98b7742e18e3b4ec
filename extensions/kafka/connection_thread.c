/* The part of a connection that may block: it creates and destroys the librdkafka clients, looks up and claims topics, and
 * commits offsets. It passes what it finds to the loop in atomic members. */
#include "connection.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#define LOOKUP_INTERVAL_MAX_MS 15000
#define LOOKUPS_PER_STALL 4
#define EXIT_WAIT_MS 3000

static const uint64_t wake_count = 1;
static atomic_int threads;

static bool client_create(struct connection *connection, struct client *client, rd_kafka_type_t type)
{
	client->handle = rd_kafka_new(type, client->configuration, connection->failure, sizeof connection->failure);
	if (client->handle == NULL)
		return false;
	client->configuration = NULL;
	rd_kafka_set_log_queue(client->handle, NULL);
	client->events = rd_kafka_queue_get_main(client->handle);
	rd_kafka_queue_io_event_enable(client->events, connection->descriptor, &wake_count, sizeof wake_count);
	if (client >= &connection->clients[PRODUCER])
		return true;
	client->messages = rd_kafka_queue_get_consumer(client->handle);
	if (client->messages == NULL) {
		snprintf(connection->failure, sizeof connection->failure, "the property group.id is empty");
		return false;
	}
	client->partitions = partitions_create(client->handle, connection->clients[CHECKER].handle, client->topic);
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

static bool may_use(const struct connection *connection, size_t topic)
{
	for (size_t i = 0; i < TOPICS; i++) {
		if (connection->claims[i].claim.state == CLAIM_REFUSED)
			return false;
	}
	return connection->claims[topic].claim.state == CLAIM_HELD;
}

/* Without access to the group, a request only times out. librdkafka reports the cause once, in the consumer's queue. */
static rd_kafka_resp_err_t explain_claim(struct connection *connection, rd_kafka_resp_err_t code)
{
	rd_kafka_message_t *message;
	while ((message = rd_kafka_consumer_poll(connection->clients[CLAIMER].handle, 0)) != NULL) {
		connection->group_error = message->err;
		rd_kafka_message_destroy(message);
	}
	if (code != RD_KAFKA_RESP_ERR__TIMED_OUT)
		connection->group_error = 0;
	return connection->group_error != 0 ? connection->group_error : code;
}

/* Returns whether a consumer has been allowed to start. The claims are passed to the loop together, so that it uses no
 * topic before all have been read. */
static bool renew_claims(struct connection *connection)
{
	struct claim claims[TOPICS];
	rd_kafka_resp_err_t code = 0;
	bool could_use[INPUT_TOPICS];
	bool may_start = false;
	for (size_t i = 0; i < TOPICS; i++) {
		struct topic_claim *one = &connection->claims[i];
		claims[i] = one->claim;
		if (!one->is_needed || connection->closing)
			continue;
		if (code != RD_KAFKA_RESP_ERR__TIMED_OUT)
			code = claim_renew(&claims[i], &connection->claimant, connection->clients[CLAIMER].handle,
			                   connection->outputs[i].topic);
		one->error = explain_claim(connection, code);
		if (code == 0 || one->failing_ms == 0)
			one->failing_ms = code != 0 ? partitions_now_ms() : 0;
	}
	for (size_t i = 0; i < INPUT_TOPICS; i++)
		could_use[i] = may_use(connection, i);
	pthread_mutex_lock(&connection->lock);
	for (size_t i = 0; i < TOPICS; i++)
		connection->claims[i].claim = claims[i];
	pthread_mutex_unlock(&connection->lock);
	for (size_t i = 0; i < INPUT_TOPICS; i++)
		may_start |= !could_use[i] && may_use(connection, i);
	eventfd_write(connection->descriptor, 1);
	return may_start;
}

static rd_kafka_resp_err_t look_up(struct connection *connection, struct client *client)
{
	struct topic_facts facts;
	int64_t stalled_ms = 0;
	rd_kafka_resp_err_t code = partitions_look_up(client->handle, client->topic, &facts);
	if (client->partitions == NULL || connection->closing)
		return code;
	size_t topic = (size_t)(client - connection->clients);
	int64_t *failing_ms = &connection->claims[topic].failing_ms;
	if (code != 0) {
		partitions_excuse(client->partitions);
		*failing_ms = 0;
		return code;
	}
	if (!may_use(connection, topic)) {
		if (*failing_ms != 0 && partitions_now_ms() - *failing_ms >= connection->stall_ms)
			client->stalled = true;
		return 0;
	}
	rd_kafka_resp_err_t committing = partitions_commit(client->partitions, true);
	rd_kafka_resp_err_t assigning = partitions_assign(client->partitions, facts.count);
	if (!connection->closing)
		code = partitions_watch(client->partitions, &stalled_ms);
	client->caught_up = stalled_ms < 0;
	client->behind = stalled_ms >= connection->stall_ms / LOOKUPS_PER_STALL;
	if (stalled_ms >= connection->stall_ms)
		client->stalled = true;
	return assigning != 0 ? assigning : committing != 0 ? committing : code;
}

/* The next lookup reports what fails here. */
static void commit_and_explain(struct connection *connection)
{
	for (size_t i = 0; i < INPUT_TOPICS && !connection->closing; i++)
		if (connection->clients[i].partitions != NULL && may_use(connection, i))
			partitions_commit(connection->clients[i].partitions, false);
	for (struct unanswered *output = connection->outputs; output < connection->outputs + TOPICS; output++) {
		struct topic_facts facts = {0};
		if (!output->is_held_up || connection->closing)
			continue;
		rd_kafka_resp_err_t code = partitions_look_up(connection->clients[PRODUCER].handle, output->topic,
		                                              &facts);
		output->in_sync = facts.in_sync;
		output->replicas = facts.replicas;
		output->lookup_error = code;
	}
}

/* Returns whether a topic is missing. */
static bool seek_outputs(struct connection *connection)
{
	bool lacks_one = false;
	for (struct unanswered *output = connection->outputs; output < connection->outputs + TOPICS; output++) {
		struct topic_facts facts;
		if (!output->is_sought || connection->closing)
			continue;
		rd_kafka_resp_err_t code = partitions_look_up(connection->clients[PRODUCER].handle, output->topic,
		                                              &facts);
		/* A broker that creates topics on demand calls the topic unknown once. */
		if (code == 0 || (code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART && output->misses++ > 0))
			output->search_error = code;
		output->is_sought = code != 0;
		lacks_one |= code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
	}
	return lacks_one;
}

/* Returns the number of milliseconds until the next lookup. */
static int64_t look_up_topics(struct connection *connection)
{
	int64_t interval_ms = connection->stall_ms / LOOKUPS_PER_STALL;
	bool brokers_answer = false;
	for (size_t i = 0; i < CLIENTS && connection->state == OPEN && !connection->closing; i++) {
		struct client *client = &connection->clients[i];
		if (client->handle == NULL || client->topic[0] == '\0')
			continue;
		rd_kafka_resp_err_t code = look_up(connection, client);
		client->lookup_error = code;
		brokers_answer |= code >= 0; /* The client's own errors are negative. */
		if (code != 0)
			interval_ms = RETRY_MS;
		eventfd_write(connection->descriptor, 1);
	}
	if (brokers_answer && seek_outputs(connection))
		interval_ms = RETRY_MS;
	return interval_ms < LOOKUP_INTERVAL_MAX_MS ? interval_ms : LOOKUP_INTERVAL_MAX_MS;
}

void connection_free(struct connection *connection)
{
	for (size_t i = 0; i < CLIENTS; i++)
		client_destroy(&connection->clients[i]);
	sem_destroy(&connection->closed);
	pthread_mutex_destroy(&connection->lock);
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
	for (size_t i = CLIENTS; created && i-- > 0;) { /* The consumers refer to the checker. */
		if (connection->clients[i].configuration != NULL)
			created = client_create(connection, &connection->clients[i],
			                        i == PRODUCER ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER);
	}
	pthread_once(&once, register_exit_handler); /* after theirs, so that it runs first */
	connection->state = created ? OPEN : FAILED;
	eventfd_write(connection->descriptor, 1);
	int64_t lookup_ms = 0;
	int64_t commit_ms = 0;
	int64_t claim_ms = created && !connection->for_history ? 0 : INT64_MAX;
	do {
		if (partitions_now_ms() >= claim_ms) {
			lookup_ms = renew_claims(connection) ? 0 : lookup_ms;
			claim_ms = partitions_now_ms() + CLAIM_RENEWAL_MS;
		}
		if (partitions_now_ms() >= lookup_ms) {
			int64_t pause_ms = look_up_topics(connection);
			lookup_ms = partitions_now_ms() + pause_ms;
		}
		if (partitions_now_ms() >= commit_ms) {
			if (created)
				commit_and_explain(connection);
			commit_ms = partitions_now_ms() + connection->commit_ms;
		}
		int64_t interval_ms = MAX(MIN(MIN(lookup_ms, commit_ms), claim_ms) - partitions_now_ms(), 0);
		clock_gettime(CLOCK_MONOTONIC, &until);
		int64_t nanoseconds = until.tv_nsec + interval_ms * 1000000;
		until = (struct timespec){until.tv_sec + nanoseconds / 1000000000, nanoseconds % 1000000000};
	} while (sem_clockwait(&connection->closed, CLOCK_MONOTONIC, &until) != 0);
	connection_free(connection);
	threads--;
	return NULL;
}

int connection_start_thread(struct connection *connection)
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
