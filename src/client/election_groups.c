/* Forms and rebalances groups of elections. The state machine chooses the leaders (coordinator/state/keys/elections.c),
 * so rebalancing only has to ask one leader after another to step down. */
#include "client/client.h"

#include "base/json_reader.h"
#include "base/memory.h"
#include "records/election_keys.h"
#include "records/version.h"

#include <stdio.h>
#include <string.h>

constexpr int STEP_DOWN_MS = 30000; /* A leader needs time to stop its work. No request waits longer either. */

static int check_group(const char *name, struct clusterd_error *error)
{
	if (name[0] != '\0' && name[strlen(name) - 1] != '/')
		return 0;
	return client_fail(error, ERR_INVALID,
	                   "name a group without a final slash, such as shard for shard/1 and shard/2");
}

static int check_version(struct clusterd_client *client, int timeout_ms, struct clusterd_error *error)
{
	struct clusterd_reply *reply;
	int code = clusterd_query(client, "SELECT value FROM meta WHERE key = 'machine_version'", nullptr, 0, &reply,
	                          timeout_ms, error);
	if (code != 0)
		return code;
	if (json_number(json_at(json_at(buffer_slice(&reply->payload), 0), 0)) < FEATURE_EVEN_GROUPS)
		code = client_fail(
			error, ERR_UNSUPPORTED,
			"automatic rebalancing needs release 0.12 on every server; upgrade all servers first");
	clusterd_reply_destroy(reply);
	return code;
}

int clusterd_election_group(struct clusterd_client *client, const char *group, bool auto_rebalance, int timeout_ms,
                            struct clusterd_error *error)
{
	const char *value = auto_rebalance ? ELECTION_GROUP_AUTO : "";
	char *key = mem_format(ELECTION_GROUP_PREFIX "%s", group);
	client_look_at_clock(client);
	msec deadline = client_deadline(client, timeout_ms);
	int code = check_group(group, error);
	if (code == 0 && auto_rebalance)
		code = check_version(client, timeout_ms, error);
	if (code == 0)
		code = clusterd_key_put(client, key, value, strlen(value), 0, CLUSTERD_ALWAYS, nullptr,
		                        client_left(deadline), error);
	mem_free(key);
	return code;
}

int clusterd_election_group_remove(struct clusterd_client *client, const char *group, int timeout_ms,
                                   struct clusterd_error *error)
{
	char *key = mem_format(ELECTION_GROUP_PREFIX "%s", group);
	int code = check_group(group, error);
	if (code == 0)
		code = clusterd_key_delete(client, key, CLUSTERD_ALWAYS, nullptr, timeout_ms, error);
	mem_free(key);
	return code;
}

struct rebalancing {
	struct clusterd_client *client;
	msec deadline;
	struct buffer asked;   /* This JSON array has the tokens of the leaders that were asked. */
	struct buffer skipped; /* This text names the elections whose leaders have not stepped down. */
	struct clusterd_error *error;
};

static msec step_deadline(const struct rebalancing *rebalancing)
{
	return msec_earlier(rebalancing->deadline, timers_now() + STEP_DOWN_MS);
}

/* If the watch ends, the next query shows whether the leader is gone. */
static void request_changed(void *is_over, const struct clusterd_key *key, const struct clusterd_error *error)
{
	*(bool *)is_over |= error != nullptr || key->deleted;
}

/* The request is bound to the leader's lease, so its deletion shows that the leader is gone. */
static int ask_to_step_down(struct rebalancing *rebalancing, struct slice row)
{
	struct clusterd_client *client = rebalancing->client;
	struct clusterd_watch_options options = CLUSTERD_WATCH_OPTIONS;
	struct buffer election = BUFFER_EMPTY;
	struct slice token = json_at(row, 1);
	char *key = mem_format(ELECTION_YIELD_PREFIX "%s", json_text(json_at(row, 0), &election));
	bool is_over = false;
	rebalancing->asked.size--;
	buffer_format(&rebalancing->asked, ",%.*s]", SLICE_ARGS(token));
	int code = clusterd_key_put(client, key, token.data, token.size, (uint64_t)json_number(json_at(row, 2)),
	                            CLUSTERD_ALWAYS, &options.from, client_left(step_deadline(rebalancing)),
	                            rebalancing->error);
	if (code == 0) {
		options.key = key;
		options.changed = request_changed;
		options.context = &is_over;
		struct clusterd_watch *watch = clusterd_watch_create(client, &options);
		if (client_turn_until(client, &is_over, step_deadline(rebalancing), &(struct error){}) != 0)
			buffer_format(&rebalancing->skipped, "%s%s", rebalancing->skipped.size != 0 ? ", " : "",
			              buffer_string(&election));
		clusterd_watch_destroy(watch);
	}
	buffer_finish(&election);
	mem_free(key);
	return code == ERR_NOT_FOUND ? 0 : code; /* The lease has ended meanwhile. */
}

static int even_out(struct rebalancing *rebalancing, const char *group)
{
	struct clusterd_reply *reply;
	int code = 0;
	for (bool is_even = false; code == 0 && !is_even;) {
		if (rebalancing->skipped.size != 0 && timers_now() >= rebalancing->deadline)
			break;
		const char *parameters[] = {group, buffer_string(&rebalancing->asked)};
		code = clusterd_query(rebalancing->client, GROUP_UNEVEN_ELECTION("'election'", "true"), parameters, 2,
		                      &reply, client_left(step_deadline(rebalancing)), rebalancing->error);
		if (code != 0)
			break;
		struct slice row = json_at(buffer_slice(&reply->payload), 0);
		is_even = json_kind(row) != JSON_ARRAY;
		code = is_even ? 0 : ask_to_step_down(rebalancing, row);
		clusterd_reply_destroy(reply);
	}
	if (code != 0 || rebalancing->skipped.size == 0)
		return code;
	return client_fail(
		rebalancing->error, ERR_TIMEOUT,
		"the leader of %.200s has not stepped down; only `election campaign` and the C library do so "
		"when asked, and `election resign` ends any other",
		buffer_string(&rebalancing->skipped));
}

int clusterd_election_rebalance(struct clusterd_client *client, const char *group, int timeout_ms,
                                struct clusterd_error *error)
{
	client_look_at_clock(client);
	struct rebalancing rebalancing = {client, client_deadline(client, timeout_ms), .error = error};
	char *key = mem_format(ELECTION_GROUP_PREFIX "%s", group);
	buffer_append_string(&rebalancing.asked, "[0]");
	int code = check_group(group, error);
	if (code == 0)
		code = clusterd_key_get(client, key, nullptr, nullptr, nullptr,
		                        client_left(step_deadline(&rebalancing)), error);
	if (code == ERR_NOT_FOUND)
		client_fail(error, code, "there is no group %s; form it with: clusterctl election group %s", group,
		            group);
	if (code == 0)
		code = even_out(&rebalancing, group);
	buffer_finish(&rebalancing.asked);
	buffer_finish(&rebalancing.skipped);
	mem_free(key);
	return code;
}
