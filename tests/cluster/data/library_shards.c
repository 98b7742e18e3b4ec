/* Uses groups of elections through libclusterd, for election_groups.sh.
 * Usage: library_shards ADDRESS GROUP [VALUE]
 * With a value it campaigns for six shards. Otherwise it forms the group, rebalances it, and prints the leaders. */
#include <clusterd.h>

#include <err.h>
#include <stdio.h>
#include <string.h>

constexpr int SHARDS = 6;
constexpr int TIMEOUT_MS = 60000;

static struct clusterd_client *client;
static struct clusterd_error error;

static void check(int code)
{
	if (code != 0)
		errx(1, "%s", error.text);
}

/* The read is linearizable and follows whatever the library has sent when it reported the loss. */
static void check_still_leads(const struct clusterd_contender *shard, const char *name)
{
	uint64_t token;
	check(clusterd_key_put(client, "stopping", name, strlen(name), 0, CLUSTERD_ALWAYS, nullptr, TIMEOUT_MS,
	                       &error));
	check(clusterd_election_leader(client, name, &token, nullptr, nullptr, TIMEOUT_MS, &error));
	bool has_kept = clusterd_contender_yields(shard) && token == clusterd_contender_token(shard);
	puts(has_kept ? "yielded" : "lost");
	fflush(stdout);
}

[[noreturn]] static void campaign(const char *group, const char *value)
{
	struct clusterd_contender *shards[SHARDS] = {};
	struct clusterd_contender_options options = CLUSTERD_CONTENDER_OPTIONS;
	char name[64];
	options.name = name;
	options.value = value;
	options.value_size = strlen(value);
	options.ttl_ms = TIMEOUT_MS;
	for (;; clusterd_client_poll(client, 20)) {
		for (int i = 0; i < SHARDS; i++) {
			if (shards[i] != nullptr && clusterd_contender_standing(shards[i]) != CLUSTERD_LOST)
				continue;
			snprintf(name, sizeof name, "%s/%d", group, i + 1);
			if (shards[i] != nullptr)
				check_still_leads(shards[i], name);
			clusterd_contender_destroy(shards[i]);
			shards[i] = clusterd_campaign_create(client, &options);
		}
	}
}

static void print_leader(void *, const struct clusterd_leader *leader, const struct clusterd_error *)
{
	printf("%s %s\n", leader->election, leader->value);
}

int main(int argc, char **argv)
{
	struct clusterd_client_options options = CLUSTERD_CLIENT_OPTIONS;
	options.addresses = argv[1];
	check(clusterd_client_create(&options, &client, &error));
	if (argc > 3)
		campaign(argv[2], argv[3]);
	check(clusterd_election_group(client, argv[2], false, TIMEOUT_MS, &error));
	check(clusterd_election_rebalance(client, argv[2], TIMEOUT_MS, &error));
	check(clusterd_election_list(client, nullptr, print_leader, nullptr, TIMEOUT_MS, &error));
	check(clusterd_election_group_remove(client, argv[2], TIMEOUT_MS, &error));
	clusterd_client_destroy(client);
	return 0;
}
