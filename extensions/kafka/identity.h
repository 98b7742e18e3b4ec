/* Tells whether an offset still belongs to the topic that it was read from. A topic that is deleted and created again
 * starts at offset 0, and a consumer goes on at its old offset without any error. Before version 2.3, librdkafka does not
 * show the ids of topics. So the bridge remembers one message of each partition, and reads that again. */
#ifndef KAFKA_IDENTITY_H
#define KAFKA_IDENTITY_H

#include <librdkafka/rdkafka.h>

#define HASH_UNKNOWN 0 /* the offset was committed without one */
#define HASH_DELETED 1 /* no message can be there, because retention has passed the offset */

struct message_identity {
	int64_t offset; /* negative: no message */
	uint64_t hash;  /* of its timestamp, key and value */
};

struct message_identity identity_of(const rd_kafka_message_t *message);

struct identity_check {
	struct message_identity expected; /* An unknown hash is filled in. */
	enum { CHECK_SKIPPED, CHECK_WANTED, CHECK_UNDECIDED, CHECK_SAME_TOPIC, CHECK_OTHER_TOPIC } state;
};

/* Decides the wanted checks, of which there is one for each partition. It blocks. `consumer` is used for nothing else. */
rd_kafka_resp_err_t identity_check(rd_kafka_t *consumer, const char *topic, struct identity_check *checks, int count);

#endif
