/* The partitions that one consumer reads: assigns them, commits their offsets, and notices when reading has stopped or
 * messages are gone. All functions block and belong to the connection's thread, unless they are marked as for the loop. */
#ifndef KAFKA_PARTITIONS_H
#define KAFKA_PARTITIONS_H

#include "identity.h"

#include <stdbool.h>

#define CALL_TIMEOUT_MS 2500

struct partitions;

/* What the brokers know of a topic. */
struct topic_facts {
	int count;             /* of partitions */
	int in_sync, replicas; /* of the partition with the fewest replicas in sync */
};

/* Messages that were deleted before they were read. The offsets are those of the last such range. */
struct loss {
	uint64_t count;
	int32_t partition;
	int64_t first, last;
};

/* The arguments must outlive the result. `checker` is the consumer for identity_check. */
struct partitions *partitions_create(rd_kafka_t *consumer, rd_kafka_t *checker, const char *topic);
void partitions_destroy(struct partitions *partitions); /* accepts NULL */

int64_t partitions_now_ms(void); /* monotonic, and never 0 */
rd_kafka_resp_err_t partitions_look_up(rd_kafka_t *client, const char *topic, struct topic_facts *ret_facts);
/* Commits offsets for the consumer's group, and returns the first error of any partition. */
rd_kafka_resp_err_t partitions_send_offsets(rd_kafka_t *consumer, const rd_kafka_topic_partition_list_t *list);
/* Starts reading those of the topic's `count` partitions that are new, at their committed offsets. */
rd_kafka_resp_err_t partitions_assign(struct partitions *partitions, int count);
/* Commits the offsets that have changed, or all of them: a broker deletes the offsets of a group without members that
 * are not committed for offsets.retention.minutes. */
rd_kafka_resp_err_t partitions_commit(struct partitions *partitions, bool all);
/* Sets how long a partition has been unassigned, or has delivered none of its waiting messages to a reader that wanted
 * them; -1 if none is behind. To be called periodically, while the broker is reachable. */
rd_kafka_resp_err_t partitions_watch(struct partitions *partitions, int64_t *ret_stalled_ms);
/* The broker is not reachable, so the time until now is not the consumer's fault. */
void partitions_excuse(struct partitions *partitions);

/* For the loop: the next message or error; NULL if none has arrived. */
rd_kafka_message_t *partitions_receive(struct partitions *partitions, rd_kafka_queue_t *queue);
/* For the loop: lets the offsets up to and including this message be committed. */
void partitions_acknowledge(struct partitions *partitions, int32_t partition, struct message_identity message);
/* For the loop: returns the losses since the last call. */
struct loss partitions_take_loss(struct partitions *partitions);
/* For the loop: whether the topic was created again. A new consumer will read it from its beginning. */
bool partitions_are_replaced(const struct partitions *partitions);

#endif
