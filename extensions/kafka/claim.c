/* See claim.h. */
#include "claim.h"

#include "message.h"
#include "partitions.h"

#include <stdlib.h>
#include <string.h>

/* Returns whether this cluster may write the claim whose metadata is `name`, and turns that into its own. */
static bool adopt(const struct claimant *claimant, char name[CLAIM_NAME_SIZE])
{
	size_t id_size = strcspn(name, ".");
	if (id_size == strlen(claimant->cluster) && memcmp(name, claimant->cluster, id_size) == 0)
		return true;
	if (name[0] != '\0' && strcmp(name, claimant->take_over) != 0)
		return false;
	const char *count = strchr(claimant->take_over, '.');
	if (claimant->take_over[0] == '\0')
		snprintf(name, CLAIM_NAME_SIZE, "%s", claimant->cluster);
	else
		snprintf(name, CLAIM_NAME_SIZE, "%s.%lu", claimant->cluster,
		         (count != NULL ? strtoul(count + 1, NULL, 10) : 0) + 1);
	return true;
}

static rd_kafka_resp_err_t write_claim(rd_kafka_t *client, const char *topic, const char *name, int64_t offset)
{
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
	rd_kafka_topic_partition_t *entry = rd_kafka_topic_partition_list_add(list, topic, 0);
	entry->offset = offset;
	entry->metadata_size = strlen(name);
	entry->metadata = memcpy(allocated(rd_kafka_mem_malloc(NULL, CLAIM_NAME_SIZE)), name, entry->metadata_size);
	rd_kafka_resp_err_t code = partitions_send_offsets(client, list);
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}

rd_kafka_resp_err_t claim_renew(struct claim *claim, const struct claimant *claimant, rd_kafka_t *client,
                                const char *topic)
{
	char owner[CLAIM_NAME_SIZE] = "";
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
	const rd_kafka_topic_partition_t *entry = rd_kafka_topic_partition_list_add(list, topic, 0);
	rd_kafka_resp_err_t code = rd_kafka_committed(client, list, CALL_TIMEOUT_MS);
	if (code == 0)
		code = entry->err;
	if (code == 0 && entry->metadata != NULL)
		snprintf(owner, sizeof owner, "%.*s", (int)entry->metadata_size, (const char *)entry->metadata);
	if (code == 0 && !adopt(claimant, owner)) {
		claim->state = CLAIM_REFUSED;
		snprintf(claim->owner, sizeof claim->owner, "%s", owner);
	} else if (code == 0) {
		code = write_claim(client, topic, owner, entry->offset > 0 ? entry->offset + 1 : 1);
		if (code == 0)
			claim->state = CLAIM_HELD;
	}
	rd_kafka_topic_partition_list_destroy(list);
	return code;
}
