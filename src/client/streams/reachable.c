/* Finds where a publisher or a service must listen so that other machines can reach it. They reach a program as they reach the
 * node on its machine, but at another port. */
#include "client/streams/reachable.h"

#include "base/arena.h"
#include "base/json.h"
#include "base/json_reader.h"
#include "base/memory.h"
#include "client/clusterd_streams.h"
#include "client/streams/channel.h"
#include "net/address.h"
#include "wire/probe.h"

#include <fcntl.h>
#include <string.h>
#include <sys/epoll.h>

constexpr msec OTHER_NODE_MS = 5000; /* Each node but the client's own has this long to answer. */

struct reachable_search {
	struct clusterd_client *client;
	msec deadline;
	struct clusterd_request *request;
	bool is_asked[LINK_ADDRESSES_MAX];
	/* Another node is asked through a new client, so that the connection of `client` stays as it is. The channel and the
	 * timer let the loop of `client` dispatch it. */
	struct clusterd_client *other;
	struct channel *channel;
	struct timer timer;
	struct arena arena;
	struct reachable result; /* Its `listen` is NULL until a node on this machine has answered. */
	struct error error;      /* This says why the client's own node is of no use. */
	reachable_found *found;
	void *context;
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

static int choose(struct reachable_search *search, struct slice probe, struct error *error)
{
	struct arena *arena = &search->arena;
	struct reachable found = {0};
	struct address address;
	char text[ADDRESS_TEXT_SIZE];
	const char *advertised = member_text(arena, probe, PROBE_ADDRESS);
	const char *port = strrchr(advertised, ':');
	/* An extension must not stop its node to look up a host name, and is known to be in the node's network. */
	bool skips_name = search->client->in_node && port != NULL && !address_parse(advertised, &address);
	int code = skips_name ? 0 : find_own(advertised, &address, error);
	if (skips_name || (code != 0 && port != NULL && shares_network(arena, probe))) {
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
	search->result = found;
	return 0;
}

static bool is_on_this_machine(const char *text)
{
	struct address address;
	return address_is_file(text) || find_own(text, &address, NULL) == 0;
}

static void stop_asking(struct reachable_search *search)
{
	clusterd_request_cancel(search->request);
	timers_set(&search->client->base.timers, &search->timer, MSEC_NEVER);
	channel_destroy(search->channel);
	clusterd_client_destroy(search->other);
	search->request = nullptr;
	search->channel = nullptr;
	search->other = nullptr;
}

void reachable_cancel(struct reachable_search *search)
{
	if (search == nullptr)
		return;
	stop_asking(search);
	arena_finish(&search->arena);
	mem_free(search);
}

static void end_search(struct reachable_search *search)
{
	bool has_result = search->result.listen != nullptr;
	search->found(search->context, has_result ? &search->result : nullptr, has_result ? nullptr : &search->error);
	reachable_cancel(search);
}

static void other_answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct reachable_search *search = context;
	search->request = nullptr;
	if (error == nullptr)
		choose(search, buffer_slice(&reply->payload), nullptr);
}

static void other_is_ready(void *context, uint32_t)
{
	struct reachable_search *search = context;
	timers_set(&search->client->base.timers, &search->timer, search->client->base.now);
}

static bool ask_other(struct reachable_search *search, const char *address)
{
	struct link_base *base = &search->client->base;
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	struct probe probe;
	options.namespace_name = "";
	options.addresses = address;
	options.name = base->name;
	options.token = base->token;
	if (clusterd_client_create(&options, &search->other, nullptr) != 0)
		return false;
	int descriptor = fcntl(clusterd_client_descriptor(search->other), F_DUPFD_CLOEXEC, 0);
	if (descriptor < 0)
		return false;
	search->other->base.required = base->cluster[0] != '\0' ? base->cluster : nullptr;
	search->other->welcomed = false;
	search->channel = channel_create(base, descriptor, other_is_ready, search);
	channel_watch(search->channel, EPOLLIN);
	int timeout = client_left(msec_earlier(search->deadline, base->now + OTHER_NODE_MS));
	search->request = request_begin(search->other, probe_request(&probe), SLICE(""), timeout, other_answered,
	                                search);
	timers_set(&base->timers, &search->timer, base->now);
	return true;
}

/* This machine's addresses go first, so that no dead node delays them. Behind NAT, any address may lead here. */
static void ask_next(struct reachable_search *search)
{
	const struct link_base *base = &search->client->base;
	for (int round = 0; round < 2 && search->result.listen == nullptr; round++) {
		for (size_t i = 0; i < base->address_count; i++) {
			if (search->is_asked[i] || (round == 0 && !is_on_this_machine(base->addresses[i])))
				continue;
			search->is_asked[i] = true;
			stop_asking(search);
			if (ask_other(search, base->addresses[i]))
				return;
		}
	}
	end_search(search);
}

static void dispatch_other(void *context)
{
	struct reachable_search *search = context;
	clusterd_client_dispatch(search->other);
	bool cannot_connect = search->other->welcomed && !link_is_open(search->other->link);
	if (search->request == nullptr || cannot_connect)
		ask_next(search);
	else
		timers_set(&search->client->base.timers, &search->timer,
		           client_deadline(search->client, clusterd_client_timeout_ms(search->other)));
}

static void answered(void *context, struct clusterd_reply *reply, const struct error *error)
{
	struct reachable_search *search = context;
	search->request = nullptr;
	if (error != nullptr) {
		search->error = *error;
		end_search(search);
		return;
	}
	search->is_asked[link_index(search->client->link)] = true;
	choose(search, buffer_slice(&reply->payload), &search->error);
	ask_next(search);
}

struct reachable_search *reachable_begin(struct clusterd_client *client, int timeout_ms, reachable_found *found,
                                         void *context)
{
	struct probe probe;
	struct reachable_search *search = mem_zero(sizeof *search);
	client_look_at_clock(client);
	search->client = client;
	search->deadline = client_deadline(client, timeout_ms);
	search->timer = (struct timer){.call = dispatch_other, .context = search};
	search->found = found;
	search->context = context;
	search->request = request_begin(client, probe_request(&probe), SLICE(""), timeout_ms, answered, search);
	return search;
}

/* --- the blocking functions ---------------------------------------------------------------------------------------- */

struct outcome {
	bool is_over;
	char *listen;
	char *advertise;
	const char *warning;
	struct error error;
};

static void keep_outcome(void *context, const struct reachable *found, const struct error *error)
{
	struct outcome *outcome = context;
	if (error != nullptr)
		*outcome = (struct outcome){.is_over = true, .error = *error};
	else
		*outcome = (struct outcome){
			true, mem_string(found->listen), mem_string(found->advertise), found->warning, {}};
}

int clusterd_reachable_find(struct clusterd_client *client, char **ret_listen, char **ret_advertise,
                            const char **ret_warning, int timeout_ms, struct clusterd_error *error)
{
	struct outcome outcome = {};
	if (client_may_block(client, &outcome.error) == 0) {
		reachable_begin(client, timeout_ms, keep_outcome, &outcome);
		client_turn_until(client, &outcome.is_over, MSEC_NEVER, nullptr);
	}
	if (outcome.error.code != 0)
		return client_say(error, &outcome.error);
	*ret_listen = outcome.listen;
	*ret_advertise = outcome.advertise;
	if (ret_warning != nullptr)
		*ret_warning = outcome.warning;
	return 0;
}

int clusterd_reachable_address(struct clusterd_client *client, char **ret_listen, int timeout_ms,
                               struct clusterd_error *error)
{
	char *listen = nullptr, *advertise = nullptr;
	int code = clusterd_reachable_find(client, &listen, &advertise, nullptr, timeout_ms, error);
	if (code != 0)
		return code;
	if (advertise == nullptr) {
		*ret_listen = listen;
		return 0;
	}
	code = client_fail(error, ERR_IO,
	                   "cannot listen at the address of the node, %s, because this machine does not have it; "
	                   "behind NAT, listen on %s and advertise that address",
	                   advertise, listen);
	mem_free(listen);
	mem_free(advertise);
	return code;
}
