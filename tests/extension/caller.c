/* Calls a service through libclusterd, and prints the code and the reply or the error.
 * Usage: caller ADDRESSES blocking|begin|again NODE SERVICE METHOD DATA TIMEOUT_MS
 * With `again`, it repeats the call for each byte of its standard input. */
#include <clusterd_rpc.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void replied(void *context, struct clusterd_reply *reply, const struct clusterd_error *error)
{
	*(bool *)context = true;
	printf("%d %s\n", error != NULL ? error->code : 0,
	       error != NULL ? error->text : clusterd_reply_value(reply, NULL));
}

int main(int argc, char **argv)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct clusterd_client *client;
	struct clusterd_error error;
	options.addresses = argv[1];
	if (argc != 8 || clusterd_client_create(&options, &client, &error) != 0)
		return 2;
	const char *node = argv[3][0] != '\0' ? argv[3] : NULL;
	int timeout_ms = (int)strtol(argv[7], NULL, 10);
	if (strcmp(argv[2], "begin") == 0) {
		bool done = false;
		clusterd_client_rpc_begin(client, node, argv[4], argv[5], argv[6], strlen(argv[6]), timeout_ms, replied,
		                          &done);
		while (!done)
			clusterd_client_poll(client, CLUSTERD_NO_TIMEOUT);
	}
	for (bool calls = strcmp(argv[2], "begin") != 0; calls;
	     calls = strcmp(argv[2], "again") == 0 && getchar() != EOF) {
		char *reply = NULL;
		size_t size = sizeof error.text;
		int code = clusterd_client_rpc(client, node, argv[4], argv[5], argv[6], strlen(argv[6]), &reply, &size,
		                               timeout_ms, &error);
		printf("%d %.*s\n", code, (int)size, code != 0 ? error.text : reply);
		fflush(stdout);
		clusterd_free(reply);
	}
	clusterd_client_destroy(client);
	return 0;
}
