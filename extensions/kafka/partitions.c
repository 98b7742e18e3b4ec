/* Reads the committed offsets itself and assigns partitions at explicit offsets. librdkafka would ask for them only once,
 * and after an error such as NOT_COORDINATOR it would never read the partition.
 *
 * An offset is committed only after identity_check has found the previous commit's message again, which shows that
 * everything since came from the same topic. The commit's metadata names the message for the next check. */
#include "partitions.h"

#include "message.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define METADATA_SIZE 48

/* The thread and the loop share this. */
struct progress {
	int64_t start; /* where it was assigned; negative: at the beginning */
	size_t unacknowledged;
	struct message_identity first, last; /* of the acknowledged messages */
	bool is_out_of_range;                /* and so librdkafka has stopped fetching it */
};

struct partition {
	struct progress progress;
	struct message_identity checked; /* it is known to be of the topic that the offsets refer to */
	int64_t committed;
	int64_t position; /* of the reader at the last check */
	int64_t since_ms; /* when it was found to be behind at that position; 0: it is not */
};

struct partitions {
	rd_kafka_t *consumer, *checker;
	const char *topic;
	pthread_mutex_t lock; /* for `progress`, `loss`, the consumer's positions, and growing the array */
	struct partition *items;
	int count;
	struct loss loss;
	int64_t unassigned_since_ms; /* 0: all are assigned */
	atomic_bool drained, replaced;
};

int64_t partitions_now_ms(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000 + 1;
}

struct partitions *partitions_create(rd_kafka_t *consumer, rd_kafka_t *checker, const char *topic)
{
	struct partitions *partitions = allocated(calloc(1, sizeof *partitions));
	partitions->consumer = consumer;
	partitions->checker = checker;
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

rd_kafka_resp_err_t partitions_look_up(rd_kafka_t *client, const char *topic, struct topic_facts *ret_facts)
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
	for (int i = 0; code == 0 && i < metadata->topics[0].partition_cnt; i++) {
		const rd_kafka_metadata_partition_t *partition = &metadata->topics[0].partitions[i];
		if (i == 0 || partition->isr_cnt < ret_facts->in_sync)
			*ret_facts = (struct topic_facts){metadata->topics[0].partition_cnt, partition->isr_cnt,
			                                  partition->replica_cnt};
	}
	rd_kafka_metadata_destroy(metadata);
	return code;
}

static rd_kafka_topic_partition_list_t *list_range(const struct partitions *partitions, int first, int end)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(end - first);
	rd_kafka_topic_partition_list_add_range(list, partitions->topic, first, end - 1);
	return list;
}

static rd_kafka_resp_err_t code_of(rd_kafka_error_t *error)
{
	rd_kafka_resp_err_t code = rd_kafka_error_code(error);
	if (error != NULL)
		rd_kafka_error_destroy(error);
	return code;
}

/* Release 0.5 and Kafka's own tools commit no metadata. */
static struct message_identity committed_identity(const rd_kafka_topic_partition_t *entry)
{
	char text[METADATA_SIZE] = "";
	char *end = NULL;
	if (entry->metadata != NULL && entry->metadata_size < sizeof text)
		memcpy(text, entry->metadata, entry->metadata_size);
	int64_t offset = strtoll(text, &end, 10);
	if (end == text || *end != ':' || offset >= entry->offset)
		return (struct message_identity){entry->offset - 1, HASH_UNKNOWN};
	return (struct message_identity){offset, strtoull(end + 1, NULL, 16)};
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
		partitions->items[entry->partition] = (struct partition){
			.progress = {.start = entry->offset, .first.offset = -1, .last.offset = -1},
			.checked = committed_identity(entry),
			.committed = entry->offset,
			.position = entry->offset,
		};
	}
	pthread_mutex_unlock(&partitions->lock);
	rd_kafka_resp_err_t code = code_of(rd_kafka_incremental_assign(partitions->consumer, added));
	if (code == 0)
		partitions->count = count;
	return code;
}

rd_kafka_resp_err_t partitions_assign(struct partitions *partitions, int count)
{
	if (count < partitions->count) /* Only a new topic can have fewer. */
		partitions->replaced = true;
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
		partitions->unassigned_since_ms = partitions_now_ms();
	return code;
}

/* Continues behind the messages that retention has deleted. */
static rd_kafka_resp_err_t resume(struct partitions *partitions, int index, int64_t position,
                                  struct identity_check *check)
{
	int64_t low = 0;
	int64_t high = 0;
	rd_kafka_resp_err_t code = rd_kafka_query_watermark_offsets(partitions->consumer, partitions->topic, index,
	                                                            &low, &high, CALL_TIMEOUT_MS);
	if (code == 0 && position > high)
		check->state = CHECK_OTHER_TOPIC;
	if (code != 0 || position > high)
		return code;
	rd_kafka_topic_partition_list_t *list = list_range(partitions, index, index + 1);
	rd_kafka_topic_partition_t *entry = &list->elems[0];
	code_of(rd_kafka_incremental_unassign(partitions->consumer, list));
	pthread_mutex_lock(&partitions->lock);
	if (position >= 0 && position < low)
		partitions->loss = (struct loss){partitions->loss.count + (uint64_t)(low - position), index, position,
		                                 low - 1};
	partitions->items[index].progress.start = entry->offset = position < low ? low : position;
	partitions->items[index].progress.is_out_of_range = false;
	pthread_mutex_unlock(&partitions->lock);
	code = code_of(rd_kafka_incremental_assign(partitions->consumer, list));
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}

/* Copies the progress, and returns the positions at that moment. A position also passes the markers of transactions. */
static rd_kafka_topic_partition_list_t *take_progress(struct partitions *partitions, struct progress *ret_progress)
{
	rd_kafka_topic_partition_list_t *list = list_range(partitions, 0, partitions->count);
	pthread_mutex_lock(&partitions->lock);
	rd_kafka_position(partitions->consumer, list);
	for (int i = 0; i < list->cnt; i++) {
		ret_progress[i] = partitions->items[i].progress;
		if (list->elems[i].offset < ret_progress[i].start)
			list->elems[i].offset = ret_progress[i].start;
	}
	pthread_mutex_unlock(&partitions->lock);
	return list;
}

static void add_commit(rd_kafka_topic_partition_list_t *list, const struct partitions *partitions, int index,
                       int64_t offset, struct message_identity message)
{
	rd_kafka_topic_partition_t *entry = rd_kafka_topic_partition_list_add(list, partitions->topic, index);
	entry->offset = offset;
	entry->metadata = allocated(rd_kafka_mem_malloc(NULL, METADATA_SIZE));
	entry->metadata_size = (size_t)snprintf(entry->metadata, METADATA_SIZE, "%" PRId64 ":%" PRIx64, message.offset,
	                                        message.hash);
}

rd_kafka_resp_err_t partitions_send_offsets(rd_kafka_t *consumer, const rd_kafka_topic_partition_list_t *list)
{
	rd_kafka_queue_t *queue = rd_kafka_queue_new(consumer);
	rd_kafka_resp_err_t code = rd_kafka_commit_queue(consumer, list, queue, NULL, NULL);
	rd_kafka_event_t *event = code == 0 ? rd_kafka_queue_poll(queue, CALL_TIMEOUT_MS) : NULL;
	if (code == 0)
		code = event != NULL ? rd_kafka_event_error(event) : RD_KAFKA_RESP_ERR__TIMED_OUT;
	const rd_kafka_topic_partition_list_t *answers = code == 0 ? rd_kafka_event_topic_partition_list(event) : NULL;
	for (int i = 0; answers != NULL && i < answers->cnt && code == 0; i++)
		code = answers->elems[i].err;
	rd_kafka_event_destroy(event);
	rd_kafka_queue_destroy(queue);
	return code;
}

/* A partition of a new topic gets the offset 0, since its old one may have been committed after the broker forgot it. */
static rd_kafka_resp_err_t commit_checked(struct partitions *partitions, const rd_kafka_topic_partition_list_t *next,
                                          const struct progress *progress, const struct identity_check *checks)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(next->cnt);
	bool replaced = false;
	for (int i = 0; i < next->cnt; i++) {
		struct message_identity *checked = &partitions->items[i].checked;
		if (checks[i].state == CHECK_OTHER_TOPIC) {
			add_commit(list, partitions, i, 0, (struct message_identity){-1, HASH_UNKNOWN});
			replaced = true;
		} else if (checks[i].state == CHECK_SAME_TOPIC) {
			*checked = progress[i].last.offset > checked->offset ? progress[i].last : checks[i].expected;
			add_commit(list, partitions, i, next->elems[i].offset, *checked);
		}
	}
	rd_kafka_resp_err_t code = list->cnt != 0 ? partitions_send_offsets(partitions->consumer, list) : 0;
	for (int i = 0; i < list->cnt && code == 0; i++)
		partitions->items[list->elems[i].partition].committed = list->elems[i].offset;
	if (code == 0 && replaced)
		partitions->replaced = true;
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}

rd_kafka_resp_err_t partitions_commit(struct partitions *partitions, bool all)
{
	if (partitions->count == 0 || partitions->replaced)
		return 0;
	struct progress *progress = allocated(calloc((size_t)partitions->count, sizeof *progress));
	struct identity_check *checks = allocated(calloc((size_t)partitions->count, sizeof *checks));
	rd_kafka_topic_partition_list_t *next = take_progress(partitions, progress);
	rd_kafka_resp_err_t code = 0;
	for (int i = 0; i < next->cnt; i++) {
		struct partition *partition = &partitions->items[i];
		int64_t *offset = &next->elems[i].offset;
		if (progress[i].is_out_of_range) {
			code = code != 0 ? code : resume(partitions, i, *offset, &checks[i]);
			continue;
		}
		if (progress[i].unacknowledged != 0)
			*offset = progress[i].last.offset >= 0 ? progress[i].last.offset + 1 : partition->committed;
		if (partition->checked.offset < 0)
			partition->checked = progress[i].first;
		checks[i].expected = partition->checked;
		if (*offset >= 0 && (all || *offset != partition->committed))
			checks[i].state = partition->checked.offset >= 0 ? CHECK_WANTED : CHECK_SAME_TOPIC;
	}
	rd_kafka_resp_err_t checking = identity_check(partitions->checker, partitions->topic, checks, next->cnt);
	rd_kafka_resp_err_t committing = commit_checked(partitions, next, progress, checks);
	rd_kafka_topic_partition_list_destroy(next);
	free(checks);
	free(progress);
	return code != 0 ? code : checking != 0 ? checking : committing;
}

void partitions_excuse(struct partitions *partitions)
{
	partitions->unassigned_since_ms = 0;
	for (int i = 0; i < partitions->count; i++)
		partitions->items[i].since_ms = 0;
}

static rd_kafka_resp_err_t watch_partition(struct partitions *partitions, const rd_kafka_topic_partition_t *entry)
{
	struct partition *partition = &partitions->items[entry->partition];
	int64_t low = 0;
	int64_t high = 0;
	if (entry->offset >= 0 && entry->offset != partition->position) {
		partition->position = entry->offset;
		partition->since_ms = 0;
		return 0;
	}
	rd_kafka_resp_err_t code = rd_kafka_query_watermark_offsets(partitions->consumer, partitions->topic,
	                                                            entry->partition, &low, &high, CALL_TIMEOUT_MS);
	if (code != 0)
		return code;
	/* Without a committed offset, nothing else would show what retention deletes, or that the topic was replaced. */
	pthread_mutex_lock(&partitions->lock);
	if (partition->progress.start < 0 && low == high) {
		partition->progress.start = low;
		partition->checked = (struct message_identity){low - 1, HASH_DELETED};
	}
	pthread_mutex_unlock(&partitions->lock);
	bool in_range = partition->position >= low && partition->position <= high;
	if ((in_range ? partition->position : low) >= high)
		partition->since_ms = 0;
	else if (partition->since_ms == 0)
		partition->since_ms = partitions_now_ms();
	return 0;
}

rd_kafka_resp_err_t partitions_watch(struct partitions *partitions, int64_t *ret_stalled_ms)
{
	*ret_stalled_ms = partitions->unassigned_since_ms != 0 ? partitions_now_ms() - partitions->unassigned_since_ms
	                                                       : 0;
	if (partitions->unassigned_since_ms != 0)
		return 0;
	rd_kafka_topic_partition_list_t *list = list_range(partitions, 0, partitions->count);
	bool known = atomic_exchange(&partitions->drained, false) && rd_kafka_position(partitions->consumer, list) == 0;
	rd_kafka_resp_err_t code = 0;
	int64_t stalled_ms = -1;
	for (int i = 0; i < list->cnt && known && code == 0; i++) {
		code = watch_partition(partitions, &list->elems[i]);
		int64_t since_ms = partitions->items[i].since_ms;
		if (since_ms != 0 && partitions_now_ms() - since_ms > stalled_ms)
			stalled_ms = partitions_now_ms() - since_ms;
	}
	rd_kafka_topic_partition_list_destroy(list);
	if (known && code == 0)
		*ret_stalled_ms = stalled_ms;
	else
		partitions_excuse(partitions);
	return code;
}

rd_kafka_message_t *partitions_receive(struct partitions *partitions, rd_kafka_queue_t *queue)
{
	rd_kafka_message_t *message;
	pthread_mutex_lock(&partitions->lock);
	while ((message = rd_kafka_consume_queue(queue, 0)) != NULL &&
	       message->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET) {
		partitions->items[message->partition].progress.is_out_of_range = true;
		rd_kafka_message_destroy(message);
	}
	if (message == NULL)
		partitions->drained = true;
	else if (message->err == 0)
		partitions->items[message->partition].progress.unacknowledged++;
	pthread_mutex_unlock(&partitions->lock);
	return message;
}

void partitions_acknowledge(struct partitions *partitions, int32_t partition, struct message_identity message)
{
	pthread_mutex_lock(&partitions->lock);
	struct progress *progress = &partitions->items[partition].progress;
	progress->unacknowledged--;
	progress->last = message;
	if (progress->first.offset < 0)
		progress->first = message;
	pthread_mutex_unlock(&partitions->lock);
}

struct loss partitions_take_loss(struct partitions *partitions)
{
	pthread_mutex_lock(&partitions->lock);
	struct loss loss = partitions->loss;
	partitions->loss.count = 0;
	pthread_mutex_unlock(&partitions->lock);
	return loss;
}

bool partitions_are_replaced(const struct partitions *partitions)
{
	return partitions->replaced;
}
