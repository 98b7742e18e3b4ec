/* holder NAME TTL TIMEOUT: holds a lock through the C library, like the action `lock` of program.py. */
#include <clusterd.h>

#include <err.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define TURN_MS 100

static volatile sig_atomic_t interrupted;

static void interrupt(int number)
{
	interrupted = number;
}

int main(int argc, char **argv)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_contender_options lock = CLUSTERD_CONTENDER_OPTIONS;
	struct clusterd_client *client;
	struct clusterd_error error;
	uint64_t token = 0;
	if (argc != 4)
		errx(2, "usage: holder NAME TTL TIMEOUT");
	signal(SIGINT, interrupt);
	options.addresses = getenv("CLUSTERD_ADDRESS");
	options.token = getenv("CLUSTERD_TOKEN");
	if (clusterd_client_create(&options, &client, &error) != 0)
		errx(2, "%s", error.text);
	lock.name = argv[1];
	lock.ttl_ms = strtoull(argv[2], NULL, 10) * 1000;
	struct clusterd_contender *contender = clusterd_lock_create(client, &lock);
	long turns = strtol(argv[3], NULL, 10) * 1000 / TURN_MS;
	int code;
	do {
		code = clusterd_contender_wait(contender, &token, TURN_MS, &error);
	} while (code == CLUSTERD_ERR_TIMEOUT && !interrupted && --turns > 0);
	if (code == 0)
		printf("held %" PRIu64 "\n", token);
	fflush(stdout);
	while (code == 0 && !interrupted)
		code = clusterd_contender_hold(contender, TURN_MS, &error);
	if (code != 0 && !interrupted)
		warnx("%s", error.text);
	clusterd_contender_leave(contender, 30000, NULL);
	clusterd_contender_destroy(contender);
	clusterd_client_destroy(client);
	return 0;
}
