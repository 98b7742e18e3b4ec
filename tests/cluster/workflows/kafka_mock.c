/* Runs librdkafka's mock cluster, with one broker on a loopback port. It prints the broker's address, and then answers
 * each line of its input with one line:
 *
 *   down, up          stops and starts the broker, which keeps its messages and offsets
 *   fail API CODE     makes the broker answer one more request of this type with an error; 0 lets one pass
 *   late API CODE     the same, but the answer is delayed, so that further requests can overtake it
 *   pending API       prints the number of such answers that no request has got yet
 *   jam API CODE      makes all requests of this type fail for a long time
 *   unjam API
 *   topic NAME CODE   sets the error in a topic's metadata
 *   create NAME COUNT creates a topic with this number of partitions */
#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>

#include <err.h>
#include <stdlib.h>
#include <string.h>

#define BROKER 1
#define LATE_MS 500
#define JAMMED_REQUESTS 1000

static size_t obey(rd_kafka_mock_cluster_t *cluster, const char *verb, const char *object, int number)
{
	int16_t api = (int16_t)strtol(object, NULL, 10);
	size_t count = 0;
	if (strcmp(verb, "down") == 0)
		rd_kafka_mock_broker_set_down(cluster, BROKER);
	else if (strcmp(verb, "up") == 0)
		rd_kafka_mock_broker_set_up(cluster, BROKER);
	else if (strcmp(verb, "fail") == 0)
		rd_kafka_mock_broker_push_request_error_rtts(cluster, BROKER, api, 1, number, 0);
	else if (strcmp(verb, "late") == 0)
		rd_kafka_mock_broker_push_request_error_rtts(cluster, BROKER, api, 1, number, LATE_MS);
	else if (strcmp(verb, "pending") == 0)
		rd_kafka_mock_broker_error_stack_cnt(cluster, BROKER, api, &count);
	else if (strcmp(verb, "jam") == 0)
		for (; count < JAMMED_REQUESTS; count++)
			rd_kafka_mock_push_request_errors(cluster, api, 1, number);
	else if (strcmp(verb, "unjam") == 0)
		rd_kafka_mock_clear_request_errors(cluster, api);
	else if (strcmp(verb, "topic") == 0)
		rd_kafka_mock_topic_set_error(cluster, object, number);
	else if (strcmp(verb, "create") == 0)
		rd_kafka_mock_topic_create(cluster, object, number, 1);
	else
		errx(2, "unknown command %s", verb);
	return count;
}

int main(void)
{
	char reason[256];
	rd_kafka_conf_t *configuration = rd_kafka_conf_new();
	rd_kafka_conf_set(configuration, "log_level", "3", NULL, 0);
	rd_kafka_t *handle = rd_kafka_new(RD_KAFKA_PRODUCER, configuration, reason, sizeof reason);
	if (handle == NULL)
		errx(1, "%s", reason);
	rd_kafka_mock_cluster_t *cluster = rd_kafka_mock_cluster_new(handle, 1);
	if (cluster == NULL)
		errx(1, "cannot create the mock cluster");
	puts(rd_kafka_mock_cluster_bootstraps(cluster));
	fflush(stdout);
	for (char line[256]; fgets(line, sizeof line, stdin) != NULL;) {
		char words[3][64] = {""};
		sscanf(line, "%63s %63s %63s", words[0], words[1], words[2]);
		printf("%zu\n", obey(cluster, words[0], words[1], (int)strtol(words[2], NULL, 10)));
		fflush(stdout);
	}
	rd_kafka_mock_cluster_destroy(cluster);
	rd_kafka_destroy(handle);
	return 0;
}
