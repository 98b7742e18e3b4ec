/* What the loop (connection.c) and the thread (connection_thread.c) of a connection share. */
#ifndef KAFKA_CONNECTION_H
#define KAFKA_CONNECTION_H

#include "bridge.h"

#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#define PRODUCER INPUT_TOPICS /* its index among the clients */
#define CHECKER (INPUT_TOPICS + 1)
#define CLAIMER (INPUT_TOPICS + 2)
#define CLIENTS (INPUT_TOPICS + 3)
#define NO_NEWS INT_MIN

enum state { OPENING, OPEN, FAILED };

struct client {
	rd_kafka_conf_t *configuration; /* until the client is created */
	rd_kafka_t *handle;             /* NULL for a topic that is not consumed */
	rd_kafka_queue_t *events;
	rd_kafka_queue_t *messages;
	char topic[TOPIC_NAME_SIZE];
	struct partitions *partitions; /* of a consumer */
	/* From the thread to the loop */
	atomic_int lookup_error; /* 0, an error or NO_NEWS */
	atomic_bool caught_up, behind, stalled;
};

/* The messages for one topic that the broker has not answered. */
struct unanswered {
	size_t count, bytes;
	size_t peak_count, peak_bytes; /* since there were none */
	int64_t answered_ms;           /* or when the first was sent */
	/* librdkafka retries silently, so the thread looks for the cause while the topic is held up. */
	char topic[TOPIC_NAME_SIZE];
	atomic_bool is_held_up;
	atomic_int lookup_error, in_sync, replicas;
	/* The thread looks for a topic that the bridge may write to from the start, until it has found it. */
	bool is_sought;
	unsigned misses;
	atomic_int search_error; /* 0, an error or NO_NEWS */
};

/* The claim on one topic. The thread changes `claim` only under the connection's lock. */
struct topic_claim {
	bool is_needed;
	struct claim claim;
	int64_t failing_ms; /* The brokers have answered, but not for the claim, since this time, unless it is 0. */
	atomic_int error;   /* 0, an error or NO_NEWS */
};

struct connection {
	/* For the loop only */
	struct bridge *bridge;
	struct clusterd_io *io;
	bool broken;
	size_t unacknowledged;
	int64_t queued_bytes;
	int64_t progress_ms; /* when the producer last got an answer or had nothing to wait for */
	bool holds[TOPICS];
	bool meets_other_cluster;
	bool was_used; /* The bridge has been allowed to use a topic. */

	struct unanswered outputs[TOPICS];
	struct claimant claimant;
	struct topic_claim claims[TOPICS];
	rd_kafka_resp_err_t group_error; /* Only the thread uses it; see explain_claim. */
	pthread_mutex_t lock;
	int64_t commit_ms;
	bool for_history;
	int64_t stall_ms;
	int descriptor; /* readable when a queue is no longer empty */
	sem_t closed;
	atomic_bool closing;
	atomic_int state;
	char failure[256];
	struct client clients[CLIENTS];
};

/* Returns 0 or an errno value. The thread frees the connection once `closed` is posted. */
int connection_start_thread(struct connection *connection);
void connection_free(struct connection *connection);

#endif
