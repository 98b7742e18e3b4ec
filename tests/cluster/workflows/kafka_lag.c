/* Prints the number of messages in partition 0 of a topic that a consumer group has not committed. kcat cannot be used
 * for this, because it commits the offset that it reaches.
 *   kafka_lag BROKERS GROUP TOPIC [rewind]    with "rewind", it first commits the offset 0 */
#include <librdkafka/rdkafka.h>

#include <err.h>
#include <inttypes.h>

#include "slowness.h"

#define TIMEOUT_MS (10000 * slowness())

int main(int argc, char **argv)
{
	char reason[256];
	int64_t first = 0;
	int64_t end = 0;
	if (argc != 4 && argc != 5)
		errx(2, "usage: kafka_lag BROKERS GROUP TOPIC [rewind]");
	rd_kafka_conf_t *configuration = rd_kafka_conf_new();
	rd_kafka_conf_set(configuration, "log_level", "3", NULL, 0);
	rd_kafka_conf_set(configuration, "enable.auto.commit", "false", NULL, 0);
	rd_kafka_conf_set(configuration, "bootstrap.servers", argv[1], NULL, 0);
	rd_kafka_conf_set(configuration, "group.id", argv[2], NULL, 0);
	rd_kafka_t *handle = rd_kafka_new(RD_KAFKA_CONSUMER, configuration, reason, sizeof reason);
	if (handle == NULL)
		errx(1, "%s", reason);
	rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(1);
	rd_kafka_topic_partition_t *partition = rd_kafka_topic_partition_list_add(list, argv[3], 0);
	partition->offset = 0;
	rd_kafka_resp_err_t code = argc == 5 ? rd_kafka_commit(handle, list, 0) : 0;
	if (code == 0)
		code = rd_kafka_committed(handle, list, TIMEOUT_MS);
	if (code == 0)
		code = partition->err;
	if (code == 0)
		code = rd_kafka_query_watermark_offsets(handle, argv[3], 0, &first, &end, TIMEOUT_MS);
	if (code != 0)
		errx(1, "%s", rd_kafka_err2str(code));
	printf("%" PRId64 "\n", end - (partition->offset >= 0 ? partition->offset : first));
	rd_kafka_topic_partition_list_destroy(list);
	rd_kafka_destroy(handle);
	return 0;
}
