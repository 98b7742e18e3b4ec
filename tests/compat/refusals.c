/* Sends requests that the state machine refuses, each in a session of its own, and exits without closing the sessions. A session
 * row holds its last response, so the texts of the refusals stay in the catalog, where the compatibility tests compare them
 * between versions. The cluster must have the definitions of fixture.flow. */
#include <clusterd.h>

#include <stdio.h>
#include <unistd.h>

#define TIMEOUT_MS 30000
#define UNKNOWN_ID 999999999
#define REFUSAL_COUNT 11

static int send_refused(struct clusterd_client *client, int which, struct clusterd_error *error)
{
	uint64_t id;
	switch (which) {
	case 0:
		clusterd_key_put(client, "taken", "1", 1, 0, CLUSTERD_ALWAYS, &id, TIMEOUT_MS, error);
		return clusterd_key_put(client, "taken", "2", 1, 0, CLUSTERD_IF_ABSENT, &id, TIMEOUT_MS, error);
	case 1:
		return clusterd_key_put(client, "taken", "2", 1, 0, UNKNOWN_ID, &id, TIMEOUT_MS, error);
	case 2:
		return clusterd_key_put(client, "leased", "2", 1, UNKNOWN_ID, CLUSTERD_ALWAYS, &id, TIMEOUT_MS, error);
	case 3:
		return clusterd_key_delete(client, "absent", UNKNOWN_ID, &id, TIMEOUT_MS, error);
	case 4:
		return clusterd_lease_revoke(client, UNKNOWN_ID, TIMEOUT_MS, error);
	case 5:
		return clusterd_workflow_start(client, "Unknown", "{}", NULL, &id, TIMEOUT_MS, error);
	case 6:
		return clusterd_workflow_start(client, "Completed", "{\"n\":\"text\"}", NULL, &id, TIMEOUT_MS, error);
	case 7:
		return clusterd_workflow_cancel(client, UNKNOWN_ID, TIMEOUT_MS, error);
	case 8:
		return clusterd_workflow_signal(client, UNKNOWN_ID, "first", NULL, "1", TIMEOUT_MS, error);
	case 9:
		return clusterd_job_dispatch(client, "service", "{}", NULL, &id, TIMEOUT_MS, error);
	default:
		return clusterd_job_stop(client, UNKNOWN_ID, TIMEOUT_MS, error);
	}
}

int main(int argc, char **argv)
{
	if (argc != 2) {
		fprintf(stderr, "usage: %s ADDRESSES\n", argv[0]);
		return 2;
	}
	for (int which = 0; which < REFUSAL_COUNT; which++) {
		struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
		struct clusterd_client *client;
		struct clusterd_error error = {0};
		options.addresses = argv[1];
		if (clusterd_client_create(&options, &client, &error) != 0 ||
		    send_refused(client, which, &error) == 0) {
			fprintf(stderr, "request %d was not refused: %s\n", which, error.text);
			_exit(1);
		}
	}
	_exit(0);
}
