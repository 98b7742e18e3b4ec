/* The partitions that one consumer reads: assigns them, keeps their offsets from expiring, and notices when reading has
 * stopped. All functions block and belong to the connection's thread, unless they are marked as for the loop. */
#ifndef KAFKA_PARTITIONS_H
#define KAFKA_PARTITIONS_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

struct partitions;

/* Both arguments must outlive the result. */
struct partitions *partitions_create(rd_kafka_t *consumer, const char *topic);
void partitions_destroy(struct partitions *partitions); /* accepts NULL */

rd_kafka_resp_err_t partitions_count(rd_kafka_t *client, const char *topic, int *ret_count);
/* Starts reading those of the topic's `count` partitions that are new, at their committed offsets. */
rd_kafka_resp_err_t partitions_assign(struct partitions *partitions, int count);
/* Commits all offsets again. A broker deletes the offsets of a group without members that are not committed for
 * offsets.retention.minutes, and librdkafka commits only those that changed. */
void partitions_renew(struct partitions *partitions);
/* How long a partition has been unassigned, or has delivered none of its waiting messages to a reader that wanted them.
 * To be called periodically, while the broker is reachable. */
int64_t partitions_stalled_ms(struct partitions *partitions);
/* The broker is not reachable, so the time until now is not the consumer's fault. */
void partitions_excuse(struct partitions *partitions);

/* For the loop: the reader has taken all messages that had arrived. */
void partitions_drained(struct partitions *partitions);
/* For the loop: lets the consumer commit the offsets up to and including `offset`. */
rd_kafka_resp_err_t partitions_acknowledge(struct partitions *partitions, int32_t partition, int64_t offset);

#endif
