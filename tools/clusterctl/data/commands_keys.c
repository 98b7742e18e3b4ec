/* The commands listed under "Keys and locks". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "markers.h"

static const struct command_line commands[] = {
	{
		.words = "kv put",
		.usage = "KEY [VALUE]",
		.summary = "store a value and print its version; reads stdin if VALUE is missing or -",
		.example = "clusterctl kv put config/limit 20 --if-version 17",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--if-version", NULL, "V", "write only if the key has this version"},
				{"--if-absent", NULL, NULL, "write only if the key does not exist"},
				{"--lease", NULL, "ID", "delete the key when this lease expires or is revoked"},
			},
		.run = run_kv_put,
		.takes_bytes = true,
	},
	{
		.words = "kv get",
		.usage = "KEY",
		.summary = "print the value of a key, byte for byte",
		.example = "clusterctl kv get config/limit",
		.values_min = 1,
		.values_max = 1,
		.run = run_kv_get,
	},
	{
		.words = "kv delete",
		.usage = "[KEY]",
		.summary = "delete a key and print the version of the deletion",
		.example = "clusterctl kv delete config/limit",
		.values_max = 1,
		.flags =
			{
				{"--if-version", NULL, "V", "delete only if the key has this version"},
				{"--prefix", NULL, "P",
                                 "delete all keys that start with P, in batches, and print their number"},
			},
		.run = run_kv_delete,
	},
	{
		.words = "kv list",
		.usage = "[PREFIX]",
		.summary = "list the keys that start with PREFIX, and their values",
		.example = "clusterctl kv list config/",
		.values_max = 1,
		.flags =
			{
				{"--keys-only", NULL, NULL, "omit the values"},
				{"--limit", NULL, "N", "maximum number of keys to list"},
			},
		.run = run_kv_list,
	},
	{
		.words = "kv watch",
		.usage = "[KEY]",
		.summary = "print a line for each change to a key (default: all keys)",
		.example = "clusterctl kv watch --prefix config/ --from 17",
		.values_max = 1,
		.flags =
			{
				{"--prefix", NULL, "P", "watch all keys that start with this prefix"},
				{"--from", NULL, "VERSION", "include past changes, starting at this version"},
				{"--state", NULL, NULL, "print the current values first"},
				{"--count", NULL, "N", "exit after N lines"},
				{"--markers", NULL, NULL, MARKERS_HELP},
			},
		.run = run_kv_watch,
	},
	{
		.words = "lease grant",
		.usage = "",
		.summary = "create a lease and print its id; keys put with --lease are deleted when it expires",
		.example = "clusterctl lease grant --ttl 10s",
		.flags =
			{
				{"--ttl", NULL, "DURATION",
                                 "time to live: the lease expires unless it is renewed within this time (required)"},
				{"--owner", NULL, "TEXT", "description of the lease holder, shown by `lease list`"},
			},
		.run = run_lease_grant,
	},
	{
		.words = "lease keep-alive",
		.usage = "ID",
		.summary = "renew a lease until interrupted",
		.example = "clusterctl lease keep-alive 17",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--once", NULL, NULL, "renew it once and exit"},
			},
		.run = run_lease_keep_alive,
	},
	{
		.words = "lease revoke",
		.usage = "ID",
		.summary = "revoke a lease and delete its keys",
		.example = "clusterctl lease revoke 17",
		.values_min = 1,
		.values_max = 1,
		.run = run_lease_revoke,
	},
	{
		.words = "lease list",
		.usage = "",
		.summary = "list leases and the number of keys attached to each",
		.example = "clusterctl lease list",
		.run = run_lease_list,
	},
	{
		.words = "lock",
		.usage = "NAME [-- COMMAND…]",
		.summary = "hold a lock while a command runs, or until interrupted",
		.example = "clusterctl lock backup -- ./backup.sh",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--ttl", NULL, "DURATION",
                                 "how long the lock stays held after this client fails (default 10s)"},
				{"--wait", NULL, "DURATION", "maximum time to wait for the lock; exits 4 on timeout"},
				{"--grace", NULL, "DURATION",
                                 "time between SIGTERM and SIGKILL for the command if the lock is lost (default 5s)"},
			},
		.run = run_lock,
		.takes_bytes = true,
	},
	{
		.words = "election campaign",
		.usage = "NAME [VALUE] [-- COMMAND…]",
		.summary = "win an election and lead while a command runs, or until interrupted",
		.example = "clusterctl election campaign scheduler \"$(hostname)\" -- ./schedule.sh",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--ttl", NULL, "DURATION",
                                 "how long leadership lasts after this client fails (default 10s)"},
				{"--wait", NULL, "DURATION", "maximum time to wait to be elected; exits 4 on timeout"},
				{"--grace", NULL, "DURATION",
                                 "time between SIGTERM and SIGKILL for the command if leadership is lost (default 5s)"},
			},
		.run = run_campaign,
		.takes_bytes = true,
	},
	{
		.words = "election observe",
		.usage = "[NAME]",
		.summary = "print the token and value of each new leader; without NAME, list all current leaders",
		.example = "clusterctl election observe scheduler",
		.values_max = 1,
		.flags =
			{
				{"--group", NULL, NULL,
                                 "follow all elections NAME/WORD; each line begins with the election"},
				{"--once", NULL, NULL, "print only the current leader; exits 1 if there is none"},
				{"--markers", NULL, NULL, MARKERS_HELP},
			},
		.run = run_observe,
	},
	{
		.words = "election resign",
		.usage = "NAME",
		.summary = "make the current leader step down in favour of the next candidate",
		.example = "clusterctl election resign scheduler",
		.values_min = 1,
		.values_max = 1,
		.run = run_resign,
	},
	{
		.words = "election group",
		.usage = "NAME",
		.summary = "spread the elections NAME/WORD: a free one goes to the node that leads the fewest",
		.example = "clusterctl election group shard",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--auto-rebalance", NULL, NULL, "rebalance the group whenever a candidate joins"},
                          {"--remove", NULL, NULL,
                           "dissolve the group, so that the next candidate in line leads again"}},
		.run = run_election_group,
	},
	{
		.words = "election rebalance",
		.usage = "GROUP",
		.summary = "even out the elections of a group; a leader that steps down stays a candidate",
		.example = "clusterctl election rebalance shard",
		.values_min = 1,
		.values_max = 1,
		.run = run_election_rebalance,
	},
};

const struct command_topic commands_keys = {"Keys and locks", commands, sizeof commands / sizeof commands[0]};
