/* See identity.h. */
#include "identity.h"

#include "partitions.h"

static uint64_t add_bytes(uint64_t hash, const void *data, size_t size)
{
	for (size_t i = 0; i < size; i++)
		hash = (hash ^ ((const unsigned char *)data)[i]) * UINT64_C(0x100000001b3); /* FNV-1a */
	return hash;
}

struct message_identity identity_of(const rd_kafka_message_t *message)
{
	uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ (uint64_t)rd_kafka_message_timestamp(message, NULL);
	hash = add_bytes(add_bytes(hash, message->key, message->key_len), message->payload, message->len);
	return (struct message_identity){message->offset, hash | 2};
}

/* A new leader of the partition may serve less than the old one did, but it reports no watermarks until it has caught up. */
static rd_kafka_resp_err_t decide_by_range(rd_kafka_t *consumer, const char *topic, int32_t partition,
                                           struct identity_check *check)
{
	int64_t low = 0;
	int64_t high = 0;
	rd_kafka_resp_err_t code = rd_kafka_query_watermark_offsets(consumer, topic, partition, &low, &high,
	                                                            CALL_TIMEOUT_MS);
	if (code == 0 && check->expected.offset < low) {
		check->state = CHECK_SAME_TOPIC;
		check->expected.hash = HASH_DELETED;
	} else if (code == 0 && check->expected.offset >= high) {
		check->state = CHECK_OTHER_TOPIC;
	}
	return code;
}

static rd_kafka_resp_err_t decide(rd_kafka_t *consumer, const char *topic, const rd_kafka_message_t *message,
                                  struct identity_check *check)
{
	check->state = CHECK_UNDECIDED;
	if (message->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET || message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF)
		return decide_by_range(consumer, topic, message->partition, check);
	if (message->err != 0)
		return message->err;
	struct message_identity found = identity_of(message);
	bool is_there = found.offset == check->expected.offset;
	if (check->expected.hash == HASH_UNKNOWN) {
		check->state = CHECK_SAME_TOPIC;
		check->expected.hash = is_there ? found.hash : HASH_UNKNOWN;
	} else {
		check->state = is_there && found.hash == check->expected.hash ? CHECK_SAME_TOPIC : CHECK_OTHER_TOPIC;
	}
	return 0;
}

rd_kafka_resp_err_t identity_check(rd_kafka_t *consumer, const char *topic, struct identity_check *checks, int count)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(count);
	for (int i = 0; i < count; i++)
		if (checks[i].state == CHECK_WANTED)
			rd_kafka_topic_partition_list_add(list, topic, i)->offset = checks[i].expected.offset;
	rd_kafka_resp_err_t code = list->cnt != 0 ? rd_kafka_assign(consumer, list) : 0;
	int64_t deadline_ms = partitions_now_ms() + CALL_TIMEOUT_MS;
	for (int left = code == 0 ? list->cnt : 0; left > 0;) {
		int64_t left_ms = deadline_ms - partitions_now_ms();
		rd_kafka_message_t *message = left_ms > 0 ? rd_kafka_consumer_poll(consumer, (int)left_ms) : NULL;
		if (message == NULL) {
			code = RD_KAFKA_RESP_ERR__TIMED_OUT;
			break;
		}
		int32_t partition = message->partition;
		if (message->rkt != NULL && partition >= 0 && partition < count &&
		    checks[partition].state == CHECK_WANTED) {
			rd_kafka_resp_err_t failure = decide(consumer, topic, message, &checks[partition]);
			code = failure != 0 ? failure : code;
			deadline_ms = partitions_now_ms() + CALL_TIMEOUT_MS;
			left--;
		}
		rd_kafka_message_destroy(message);
	}
	if (list->cnt != 0)
		rd_kafka_assign(consumer, NULL);
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}
