/* Puts the secret "db". Unlike clusterctl, it also does so with CLUSTERD_PLAINTEXT=1, so that a test reaches the node's
 * own check.
 *
 *   put_secret ADDRESS TOKEN VALUE */
#include "client/client.h"

#include <err.h>

#include "slowness.h"

#define TIMEOUT_MS (20000 * slowness())

static void answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	bool *done = context;
	(void)reply;
	if (error != NULL)
		errx(1, "%s", error->text);
	*done = true;
}

int main(int argc, char **argv)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__PutSecret body = CLUSTERD__WIRE__PUT_SECRET__INIT;
	struct clusterd_client *client;
	struct clusterd_error error;
	char name[] = "db";
	bool done = false;
	if (argc != 4)
		errx(2, "usage: put_secret ADDRESS TOKEN VALUE");
	options.addresses = argv[1];
	options.token = argv[2];
	if (clusterd_client_create(&options, &client, &error) != 0)
		errx(1, "%s", error.text);
	body.name = name;
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_PUT_SECRET;
	request.put_secret = &body;
	request_begin(client, &request, slice_of(argv[3]), TIMEOUT_MS, answered, &done);
	while (!done) {
		clusterd_client_poll(client, TIMEOUT_MS);
		/* The node refuses by closing the connection, after which the library would try again. */
		const struct error *failure = link_failure(client->link);
		if (failure->code != 0)
			errx(1, "%s", failure->text);
	}
	clusterd_client_destroy(client);
	return 0;
}
