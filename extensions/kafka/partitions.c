/* Reads the committed offsets itself and assigns partitions at explicit offsets. librdkafka would ask for them only once,
 * and after an error such as NOT_COORDINATOR it would never read the partition. */
#include "partitions.h"

#include "scan.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#define CALL_TIMEOUT_MS 2500

struct partition {
	int64_t next;     /* the offset to commit; negative if there is none yet */
	int64_t position; /* of the reader at the last check */
	int64_t since_ms; /* when it was found to be behind at that position; 0: it is not */
};

struct partitions {
	rd_kafka_t *consumer;
	const char *topic;
	pthread_mutex_t lock; /* for `next`, and for growing the array */
	struct partition *items;
	int count;
	int64_t unassigned_since_ms; /* 0: all are assigned */
	atomic_bool drained;
};

static int64_t now_ms(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000 + 1;
}

struct partitions *partitions_create(rd_kafka_t *consumer, const char *topic)
{
	struct partitions *partitions = allocated(calloc(1, sizeof *partitions));
	partitions->consumer = consumer;
	partitions->topic = topic;
	pthread_mutex_init(&partitions->lock, NULL);
	return partitions;
}

void partitions_destroy(struct partitions *partitions)
{
	if (partitions == NULL)
		return;
	pthread_mutex_destroy(&partitions->lock);
	free(partitions->items);
	free(partitions);
}

rd_kafka_resp_err_t partitions_count(rd_kafka_t *client, const char *topic, int *ret_count)
{
	const struct rd_kafka_metadata *metadata;
	rd_kafka_topic_t *handle = rd_kafka_topic_new(client, topic, NULL);
	if (handle == NULL)
		return rd_kafka_last_error();
	rd_kafka_resp_err_t code = rd_kafka_metadata(client, 0, handle, &metadata, CALL_TIMEOUT_MS);
	rd_kafka_topic_destroy(handle);
	if (code != 0)
		return code;
	code = metadata->topic_cnt == 1 ? metadata->topics[0].err : RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
	if (code == 0 && metadata->topics[0].partition_cnt <= 0)
		code = RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION;
	if (code == 0)
		*ret_count = metadata->topics[0].partition_cnt;
	rd_kafka_metadata_destroy(metadata);
	return code;
}

static rd_kafka_topic_partition_list_t *list_range(const struct partitions *partitions, int first, int end)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(end - first);
	rd_kafka_topic_partition_list_add_range(list, partitions->topic, first, end - 1);
	return list;
}

/* The array grows first, so that the loop finds every partition that it gets a message from. */
static rd_kafka_resp_err_t start_reading(struct partitions *partitions, rd_kafka_topic_partition_list_t *added)
{
	int count = partitions->count + added->cnt;
	pthread_mutex_lock(&partitions->lock);
	partitions->items = allocated(realloc(partitions->items, (size_t)count * sizeof *partitions->items));
	for (int i = 0; i < added->cnt; i++) {
		rd_kafka_topic_partition_t *entry = &added->elems[i];
		if (entry->offset < 0)
			entry->offset = RD_KAFKA_OFFSET_BEGINNING;
		partitions->items[entry->partition] = (struct partition){entry->offset, entry->offset, 0};
	}
	pthread_mutex_unlock(&partitions->lock);
	rd_kafka_error_t *error = rd_kafka_incremental_assign(partitions->consumer, added);
	rd_kafka_resp_err_t code = rd_kafka_error_code(error);
	if (error != NULL)
		rd_kafka_error_destroy(error);
	else
		partitions->count = count;
	return code;
}

rd_kafka_resp_err_t partitions_assign(struct partitions *partitions, int count)
{
	if (count <= partitions->count)
		return 0;
	rd_kafka_topic_partition_list_t *added = list_range(partitions, partitions->count, count);
	rd_kafka_resp_err_t code = rd_kafka_committed(partitions->consumer, added, CALL_TIMEOUT_MS);
	for (int i = 0; i < added->cnt && code == 0; i++)
		code = added->elems[i].err;
	if (code == 0)
		code = start_reading(partitions, added);
	rd_kafka_topic_partition_list_destroy(added);
	if (code == 0)
		partitions->unassigned_since_ms = 0;
	else if (partitions->unassigned_since_ms == 0)
		partitions->unassigned_since_ms = now_ms();
	return code;
}

/* If this overtakes a commit of higher offsets, librdkafka commits those again. */
void partitions_renew(struct partitions *partitions)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(partitions->count);
	pthread_mutex_lock(&partitions->lock);
	for (int i = 0; i < partitions->count; i++)
		if (partitions->items[i].next >= 0)
			rd_kafka_topic_partition_list_add(list, partitions->topic, i)->offset =
				partitions->items[i].next;
	pthread_mutex_unlock(&partitions->lock);
	if (list->cnt != 0)
		rd_kafka_commit(partitions->consumer, list, 1);
	rd_kafka_topic_partition_list_destroy(list);
}

void partitions_excuse(struct partitions *partitions)
{
	partitions->unassigned_since_ms = 0;
	for (int i = 0; i < partitions->count; i++)
		partitions->items[i].since_ms = 0;
}

/* Returns false if the partition's leader does not answer. */
static bool check_partition(struct partitions *partitions, const rd_kafka_topic_partition_t *entry)
{
	struct partition *partition = &partitions->items[entry->partition];
	int64_t low = 0;
	int64_t high = 0;
	if (entry->offset >= 0 && entry->offset != partition->position) {
		partition->position = entry->offset;
		partition->since_ms = 0;
		return true;
	}
	if (rd_kafka_query_watermark_offsets(partitions->consumer, partitions->topic, entry->partition, &low, &high,
	                                     CALL_TIMEOUT_MS) != 0)
		return false;
	bool in_range = partition->position >= low && partition->position <= high;
	if ((in_range ? partition->position : low) >= high)
		partition->since_ms = 0;
	else if (partition->since_ms == 0)
		partition->since_ms = now_ms();
	return true;
}

int64_t partitions_stalled_ms(struct partitions *partitions)
{
	if (partitions->unassigned_since_ms != 0)
		return now_ms() - partitions->unassigned_since_ms;
	rd_kafka_topic_partition_list_t *list = list_range(partitions, 0, partitions->count);
	bool known = atomic_exchange(&partitions->drained, false) && rd_kafka_position(partitions->consumer, list) == 0;
	int64_t stalled_ms = 0;
	for (int i = 0; i < list->cnt && known; i++) {
		known = check_partition(partitions, &list->elems[i]);
		int64_t since_ms = partitions->items[i].since_ms;
		if (since_ms != 0 && now_ms() - since_ms > stalled_ms)
			stalled_ms = now_ms() - since_ms;
	}
	rd_kafka_topic_partition_list_destroy(list);
	if (!known)
		partitions_excuse(partitions);
	return known ? stalled_ms : 0;
}

void partitions_drained(struct partitions *partitions)
{
	partitions->drained = true;
}

rd_kafka_resp_err_t partitions_acknowledge(struct partitions *partitions, int32_t partition, int64_t offset)
{
	pthread_mutex_lock(&partitions->lock);
	partitions->items[partition].next = offset + 1;
	pthread_mutex_unlock(&partitions->lock);
	rd_kafka_topic_partition_list_t *list = list_range(partitions, partition, partition + 1);
	list->elems[0].offset = offset + 1;
	rd_kafka_resp_err_t code = rd_kafka_offsets_store(partitions->consumer, list);
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}
