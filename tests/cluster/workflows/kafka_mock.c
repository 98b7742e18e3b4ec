/* Runs librdkafka's mock cluster, with one broker on a loopback port, until SIGTERM. It prints the broker's address.
 * SIGUSR1 takes the broker down and SIGUSR2 brings it back; it keeps its messages and offsets meanwhile. */
#include <librdkafka/rdkafka.h>
#include <librdkafka/rdkafka_mock.h>

#include <err.h>
#include <signal.h>

int main(void)
{
	char reason[256];
	sigset_t signals;
	int received = 0;
	sigemptyset(&signals);
	sigaddset(&signals, SIGUSR1);
	sigaddset(&signals, SIGUSR2);
	sigaddset(&signals, SIGTERM);
	sigprocmask(SIG_BLOCK, &signals, NULL);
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
	while (sigwait(&signals, &received) == 0 && received != SIGTERM) {
		if (received == SIGUSR1)
			rd_kafka_mock_broker_set_down(cluster, 1);
		else
			rd_kafka_mock_broker_set_up(cluster, 1);
		puts(received == SIGUSR1 ? "down" : "up");
		fflush(stdout);
	}
	rd_kafka_mock_cluster_destroy(cluster);
	rd_kafka_destroy(handle);
	return 0;
}
