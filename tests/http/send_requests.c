/* Sends native requests for test_boundaries.py, which encodes them. Each line of the input is "TOKEN,NAMESPACE,REQUEST"
 * with the packed request in hex. Each line of the output has the ERR_ code, and in hex the error's text, the packed
 * response and its payload. The code is 1 if the request waits for an event.
 *
 *   send_requests ADDRESS */
#include "base/hex.h"
#include "client/client.h"
#include "wire/message.h"
#include "wire/request.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int TIMEOUT_MS = 60000;
constexpr int WAITS = 1;

struct outcome {
	int code;
	bool is_over;
	struct buffer seen;
};

static void note(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct outcome *outcome = context;
	outcome->code = error != nullptr ? error->code : 0;
	outcome->is_over = error != nullptr || !reply->response->more;
	if (error != nullptr) {
		buffer_append_string(&outcome->seen, error->text);
	} else {
		message_append(&outcome->seen, &reply->response->base);
		buffer_append_slice(&outcome->seen, buffer_slice(&reply->payload));
	}
}

/* The leader answers this after it has handled the earlier requests of the connection. */
static void pass_barrier(struct clusterd_client *client)
{
	Clusterd__Wire__Request request = CLUSTERD__WIRE__REQUEST__INIT;
	Clusterd__Wire__OpenSession body = CLUSTERD__WIRE__OPEN_SESSION__INIT;
	struct outcome outcome = {};
	request.body_case = CLUSTERD__WIRE__REQUEST__BODY_OPEN_SESSION;
	request.open_session = &body;
	request_begin(client, &request, SLICE(""), TIMEOUT_MS, note, &outcome);
	client_turn_until(client, &outcome.is_over, MSEC_NEVER, nullptr);
	buffer_finish(&outcome.seen);
}

static void send_one(struct clusterd_client *client, const char *hex)
{
	struct buffer packed = BUFFER_EMPTY, line = BUFFER_EMPTY;
	struct outcome outcome = {.code = WAITS};
	for (; hex[0] != '\n'; hex += 2)
		buffer_append_char(&packed, (char)strtol((char[]){hex[0], hex[1], '\0'}, nullptr, 16));
	Clusterd__Wire__Request *message = clusterd__wire__request__unpack(nullptr, packed.size,
	                                                                   (uint8_t *)packed.data);
	client_look_at_clock(client);
	struct clusterd_request *request = request_begin(client, message, SLICE(""), TIMEOUT_MS, note, &outcome);
	if (request_type_of(message)->blocks(message))
		pass_barrier(client);
	else
		client_turn_until(client, &outcome.is_over, MSEC_NEVER, nullptr);
	if (!outcome.is_over)
		clusterd_request_cancel(request);
	hex_append(&line, outcome.seen.data, outcome.seen.size);
	printf("%d %s\n", outcome.code, buffer_string(&line));
	fflush(stdout);
	clusterd__wire__request__free_unpacked(message, nullptr);
	buffer_finish(&packed);
	buffer_finish(&outcome.seen);
	buffer_finish(&line);
}

int main(int argc, char **argv)
{
	static char line[1 << 16], caller[1024];
	struct clusterd_client *client = nullptr;
	while (argc == 2 && fgets(line, sizeof line, stdin) != nullptr) {
		char *hex = strrchr(line, ',');
		*hex++ = '\0';
		if (strcmp(line, caller) != 0) {
			struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
			struct clusterd_error error;
			char *rest = line;
			snprintf(caller, sizeof caller, "%.1000s", line);
			options.addresses = argv[1];
			options.token = strsep(&rest, ",");
			options.namespace_name = rest;
			if (client != nullptr)
				clusterd_client_destroy(client);
			if (clusterd_client_create(&options, &client, &error) != 0 ||
			    clusterd_client_connect(client, TIMEOUT_MS, &error) != 0) {
				fprintf(stderr, "%s\n", error.text);
				return 1;
			}
		}
		send_one(client, hex);
	}
	if (client != nullptr)
		clusterd_client_destroy(client);
	return argc != 2;
}
