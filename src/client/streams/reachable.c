/* Finds where a publisher or a service must listen so that other machines can reach it. They reach a program as they reach the
 * node on its machine, but at another port. */
#include "base/arena.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/memory.h"
#include "client/client.h"
#include "client/clusterd_streams.h"
#include "net/address.h"
#include "wire/probe.h"

#include <string.h>

/* The members are the results of clusterd_reachable_find. */
struct reachable {
	const char *listen;
	const char *advertise;
	const char *warning;
};

static const char *member_text(struct arena *arena, struct slice probe, const char *name)
{
	return json_keep(arena, probe_member(probe, name));
}

/* Returns ERR_IO if this network has none of the addresses of `text`. */
static int find_own(const char *text, struct address *ret_address, struct error *error)
{
	struct address choices[ADDRESS_CHOICES];
	size_t count;
	int code = address_resolve(text, false, choices, &count, error);
	if (code != 0)
		return code;
	for (size_t i = 0; i < count; i++) {
		*ret_address = choices[i];
		if (address_try_bind(&choices[i], 0, SOCK_STREAM) == 0)
			return 0;
	}
	return error_set(
		error, ERR_IO,
		"cannot listen at the address of the node, %s, because this program's network does not have it; "
		"use the node on this machine, or give the addresses to listen on and to advertise",
		text);
}

/* Every machine can listen on a wildcard, and many have the same private address, so binding proves nothing. */
static bool shares_network(struct arena *arena, struct slice probe)
{
	char own[ADDRESS_TEXT_SIZE];
	address_network_id(own);
	return own[0] != '\0' && strcmp(own, member_text(arena, probe, PROBE_NETWORK_ID)) == 0;
}

static int choose(struct slice probe, struct arena *arena, struct reachable *ret_reachable, struct error *error)
{
	struct reachable found = {0};
	struct address address;
	char text[ADDRESS_TEXT_SIZE];
	const char *advertised = member_text(arena, probe, PROBE_ADDRESS);
	const char *port = strrchr(advertised, ':');
	int code = find_own(advertised, &address, error);
	if (code != 0 && port != NULL && shares_network(arena, probe)) {
		found.advertise = arena_string(arena, (struct slice){advertised, (size_t)(port - advertised)});
		code = find_own(member_text(arena, probe, PROBE_LISTENING), &address, error);
	}
	if (code != 0)
		return code;
	address_set_port(&address, 0);
	address_format(&address, text);
	found.listen = arena_string(arena, slice_of(text));
	if (slice_is(probe_member(probe, PROBE_OUTBOUND), "true"))
		found.warning = "its node is outbound-only, or cannot be reached at its advertised address";
	else if (address_is_loopback(&address) &&
	         (found.advertise != NULL || slice_is(probe_member(probe, PROBE_SEVERAL_MACHINES), "true")))
		found.warning = "its node listens on loopback";
	*ret_reachable = found;
	return 0;
}

/* `ret_is_elsewhere` tells whether the node has answered, but is not in this network. */
static int ask_node(struct clusterd_client *client, int timeout_ms, struct arena *arena,
                    struct reachable *ret_reachable, bool *ret_is_elsewhere, struct clusterd_error *error)
{
	struct probe probe;
	struct clusterd_reply *reply;
	struct error failure;
	int code = request_ask_for(client, probe_request(&probe), SLICE(""), timeout_ms,
	                           CLUSTERD__WIRE__RESPONSE__BODY_TEXT, &reply, error);
	if (code != 0)
		return code;
	code = choose(buffer_slice(&reply->payload), arena, ret_reachable, &failure);
	clusterd_reply_destroy(reply);
	*ret_is_elsewhere = code != 0;
	return code == 0 ? 0 : client_say(error, &failure);
}

/* The other node is asked through a new client, so that the connection of `client` stays as it is. */
static bool ask_other(const struct clusterd_client *client, const char *address, msec deadline, struct arena *arena,
                      struct reachable *ret_reachable)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.namespace_name = "";
	struct clusterd_client *other;
	bool is_elsewhere;
	options.addresses = address;
	options.name = client->base.name;
	options.token = client->base.token;
	if (clusterd_client_create(&options, &other, NULL) != 0)
		return false;
	other->base.required = client->base.cluster[0] != '\0' ? client->base.cluster : NULL;
	bool found = clusterd_client_connect(other, client_left(deadline), NULL) == 0 &&
	             ask_node(other, client_left(deadline), arena, ret_reachable, &is_elsewhere, NULL) == 0;
	clusterd_client_destroy(other);
	return found;
}

static bool is_on_this_machine(const char *text)
{
	struct address address;
	return address_is_file(text) || find_own(text, &address, NULL) == 0;
}

/* Asks the client's node, and then those at its other addresses. The texts live in `arena`. */
static int find(struct clusterd_client *client, int timeout_ms, struct arena *arena, struct reachable *ret_reachable,
                struct clusterd_error *error)
{
	const struct link_base *base = &client->base;
	struct clusterd_error failure;
	bool is_elsewhere = false;
	bool is_asked[LINK_ADDRESSES_MAX] = {false};
	client_look_at_clock(client);
	msec deadline = client_deadline(client, timeout_ms);
	int code = ask_node(client, timeout_ms, arena, ret_reachable, &is_elsewhere, &failure);
	is_asked[link_index(client->link)] = true;
	/* This machine's addresses go first, so that no dead node delays them. Behind NAT, any address may lead here. */
	for (int round = 0; round < 2 && is_elsewhere; round++) {
		for (size_t i = 0; i < base->address_count; i++) {
			if (is_asked[i] || (round == 0 && !is_on_this_machine(base->addresses[i])))
				continue;
			is_asked[i] = true;
			if (ask_other(client, base->addresses[i], deadline, arena, ret_reachable))
				return 0;
		}
	}
	if (code != 0 && error != NULL)
		*error = failure;
	return code;
}

int clusterd_reachable_find(struct clusterd_client *client, char **ret_listen, char **ret_advertise,
                            const char **ret_warning, int timeout_ms, struct clusterd_error *error)
{
	struct arena arena = {0};
	struct reachable found = {0};
	int code = find(client, timeout_ms, &arena, &found, error);
	if (code == 0) {
		*ret_listen = mem_string(found.listen);
		*ret_advertise = mem_string(found.advertise);
	}
	if (code == 0 && ret_warning != nullptr)
		*ret_warning = found.warning;
	arena_finish(&arena);
	return code;
}

int clusterd_reachable_address(struct clusterd_client *client, char **ret_listen, int timeout_ms,
                               struct clusterd_error *error)
{
	struct arena arena = {0};
	struct reachable found = {0};
	struct error failure;
	int code = find(client, timeout_ms, &arena, &found, error);
	if (code == 0 && found.advertise != NULL) {
		error_set(&failure, ERR_IO,
		          "cannot listen at the address of the node, %s, because this machine does not have it; "
		          "behind NAT, listen on %s and advertise that address",
		          found.advertise, found.listen);
		code = client_say(error, &failure);
	} else if (code == 0) {
		*ret_listen = mem_string(found.listen);
	}
	arena_finish(&arena);
	return code;
}
