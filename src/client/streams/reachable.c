/* Finds the address at which other machines can reach a publisher or a service: that of the node on its machine. */
#include "base/json.h"
#include "base/memory.h"
#include "client/client.h"
#include "client/clusterd_streams.h"
#include "net/address.h"
#include "wire/probe.h"

#include <string.h>

static int find_own(const char *node_address, char **ret_listen, struct error *error)
{
	struct address choices[ADDRESS_CHOICES];
	char text[ADDRESS_TEXT_SIZE];
	size_t count;
	int code = address_resolve(node_address, false, choices, &count, error);
	if (code != 0)
		return code;
	for (size_t i = 0; i < count; i++) {
		if (address_try_bind(&choices[i], 0, SOCK_STREAM) != 0)
			continue;
		address_set_port(&choices[i], 0);
		address_format(&choices[i], text);
		*ret_listen = mem_string(text);
		return 0;
	}
	return error_set(
		error, ERR_IO,
		"cannot listen at the address of the node, %s, because this program's network does not have it; "
		"use the node on this machine, or give the addresses to listen on and to advertise",
		node_address);
}

int clusterd_reachable_address(struct clusterd_client *client, char **ret_listen, int timeout_ms,
                               struct clusterd_error *error)
{
	struct probe probe;
	struct clusterd_reply *reply;
	struct buffer address = BUFFER_EMPTY;
	struct error failure;
	int code = request_ask_for(client, probe_request(&probe), SLICE(""), timeout_ms,
	                           CLUSTERD__WIRE__RESPONSE__BODY_TEXT, &reply, error);
	if (code != 0)
		return code;
	struct slice value = probe_member(buffer_slice(&reply->payload), PROBE_ADDRESS);
	if (json_kind(value) == JSON_STRING)
		json_unquote(&address, value);
	code = find_own(buffer_string(&address), ret_listen, &failure);
	buffer_finish(&address);
	clusterd_reply_destroy(reply);
	return code == 0 ? 0 : client_say(error, &failure);
}
