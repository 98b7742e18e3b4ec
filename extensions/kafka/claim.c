/* See claim.h. */
#include "claim.h"

#include "message.h"
#include "partitions.h"

#include <string.h>

/* Returns whether this cluster may write the claim, which it has just read. */
static bool review(struct claim *claim, const struct claimant *claimant, const char *owner, int64_t offset)
{
	if (owner[0] == '\0' || strcmp(owner, claimant->cluster) == 0 || strcmp(owner, claimant->take_over) == 0)
		return true;
	if (claim->state == CLAIM_UNKNOWN || claim->state == CLAIM_HELD) {
		claim->state = CLAIM_WATCHED;
		claim->watched_ms = 0;
	} else if (offset != claim->offset || strcmp(owner, claim->owner) != 0) {
		claim->state = CLAIM_REFUSED;
	}
	snprintf(claim->owner, sizeof claim->owner, "%s", owner);
	claim->offset = offset;
	if (claim->watched_ms == 0)
		claim->watched_ms = partitions_now_ms();
	return claim->state == CLAIM_WATCHED && partitions_now_ms() - claim->watched_ms >= CLAIM_SILENCE_MS;
}

static rd_kafka_resp_err_t write_claim(rd_kafka_t *client, const char *topic, const char *cluster, int64_t offset)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
	rd_kafka_topic_partition_t *entry = rd_kafka_topic_partition_list_add(list, topic, 0);
	entry->offset = offset;
	entry->metadata_size = strlen(cluster);
	entry->metadata = memcpy(allocated(rd_kafka_mem_malloc(NULL, CLUSTER_ID_SIZE)), cluster, entry->metadata_size);
	rd_kafka_resp_err_t code = partitions_send_offsets(client, list);
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}

rd_kafka_resp_err_t claim_renew(struct claim *claim, const struct claimant *claimant, rd_kafka_t *client,
                                const char *topic)
{
	char owner[CLUSTER_ID_SIZE] = "";
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
	const rd_kafka_topic_partition_t *entry = rd_kafka_topic_partition_list_add(list, topic, 0);
	rd_kafka_resp_err_t code = rd_kafka_committed(client, list, CALL_TIMEOUT_MS);
	if (code == 0)
		code = entry->err;
	if (code == 0 && entry->metadata != NULL)
		snprintf(owner, sizeof owner, "%.*s", (int)entry->metadata_size, (const char *)entry->metadata);
	if (code != 0) {
		claim->watched_ms = 0; /* The other cluster may be unable to reach the brokers too. */
	} else if (review(claim, claimant, owner, entry->offset)) {
		code = write_claim(client, topic, claimant->cluster, entry->offset > 0 ? entry->offset + 1 : 1);
		if (code == 0)
			claim->state = CLAIM_HELD;
	}
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}
