/* A client and a worker for library_leader.sh:  library_leader ADDRESSES
 *
 * It keeps starting workflows Numbered(n) and serves their step, but holds the call of the first one. After one line on
 * standard input it prints the status of its node. After a second it starts no more, and prints how many it started. After
 * a third it completes the held call and exits. It fails if a request fails, or a call is abandoned or arrives twice. */
#include <clusterd.h>

#include <err.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "slowness.h"

#define WORKFLOWS_MAX 1000000
#define IN_FLIGHT 8
#define TIMEOUT_MS (60000 * slowness())

static struct clusterd_client *client;
static struct clusterd_call *held;
static bool called_with[WORKFLOWS_MAX];
static int started, acknowledged, served;

static void on_started(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	(void)context, (void)reply;
	if (error != NULL)
		errx(1, "cannot start a workflow: %s", error->text);
	acknowledged++;
}

static void on_call(void *context, struct clusterd_call *call)
{
	long n = strtol(clusterd_call_arguments(call, NULL) + sizeof "{\"n\":" - 1, NULL, 10);
	(void)context;
	if (n < 0 || n >= started || called_with[n])
		errx(1, "unexpected call with %s", clusterd_call_arguments(call, NULL));
	called_with[n] = true;
	served++;
	if (n == 0)
		held = call;
	else
		clusterd_call_complete(call, "1", 1);
}

static void on_abandoned(void *context, struct clusterd_call *call)
{
	(void)context;
	errx(1, "the call with %s was abandoned", clusterd_call_arguments(call, NULL));
}

static void start_more(void)
{
	while (started - served < IN_FLIGHT && started < WORKFLOWS_MAX) {
		char arguments[32];
		snprintf(arguments, sizeof arguments, "{\"n\":%d}", started++);
		clusterd_workflow_start_begin(client, "Numbered", arguments, NULL, TIMEOUT_MS, on_started, NULL);
	}
}

static void serve_until_line(bool starts)
{
	struct pollfd waits[] = {{STDIN_FILENO, POLLIN, 0}, {clusterd_client_descriptor(client), POLLIN, 0}};
	char byte;
	while (waits[0].revents == 0) {
		if (starts)
			start_more();
		poll(waits, 2, clusterd_client_timeout_ms(client));
		clusterd_client_dispatch(client);
	}
	if (read(STDIN_FILENO, &byte, 1) != 1)
		errx(1, "standard input was closed");
}

int main(int argc, char **argv)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_worker_options serving = CLUSTERD_WORKER_OPTIONS;
	struct clusterd_worker *worker;
	struct clusterd_error error;
	char *status;
	if (argc != 2)
		errx(2, "usage: library_leader ADDRESSES");
	options.addresses = argv[1];
	options.token = getenv("CLUSTERD_TOKEN");
	serving.offers = &(struct clusterd_offer){"Step", NULL};
	serving.offer_count = 1;
	serving.credit = 2 * IN_FLIGHT;
	serving.called = on_call;
	serving.abandoned = on_abandoned;
	if (clusterd_client_create(&options, &client, &error) != 0 ||
	    clusterd_worker_create(client, &serving, &worker, &error) != 0)
		errx(1, "%s", error.text);
	serve_until_line(true);
	if (clusterd_status(client, &status, TIMEOUT_MS, &error) != 0)
		errx(1, "%s", error.text);
	printf("%s\n", status);
	fflush(stdout);
	clusterd_free(status);
	serve_until_line(true);
	while (served < started || acknowledged < started)
		clusterd_client_poll(client, 100);
	printf("%d\n", started);
	fflush(stdout);
	serve_until_line(false);
	clusterd_call_complete(held, "1", 1);
	if (clusterd_worker_drain(worker, TIMEOUT_MS, &error) != 0)
		errx(1, "%s", error.text);
	clusterd_worker_destroy(worker);
	clusterd_client_destroy(client);
	return 0;
}
