/* The commands of the store extension. Help, completion, the manual page and the reference are generated from this
 * table. */
#include "command.h"

#define LEVELS "none (default), one, two, three, quorum, local_quorum, each_quorum or all"

static const struct command_line commands[] = {
	{
		.words = "store put",
		.usage = "KEYSPACE KEY [VALUE [KEY VALUE]…]",
		.summary = "write keys, even without a leader; without VALUE, or with -, read one value from stdin",
		.example = "clusterctl store put sensors door open --level quorum",
		.values_min = 2,
		.values_max = -1,
		.flags = {{"--level", NULL, "LEVEL", "other nodes that must store the write: " LEVELS}},
		.run = run_store_put,
		.takes_bytes = true,
	},
	{
		.words = "store get",
		.usage = "KEYSPACE KEY…",
		.summary = "print the value of a key, or a table of those of several keys that exist",
		.example = "clusterctl store get sensors door",
		.values_min = 2,
		.values_max = -1,
		.flags = {{"--level", NULL, "LEVEL", "other nodes to read from: " LEVELS}},
		.run = run_store_get,
	},
	{
		.words = "store list",
		.usage = "KEYSPACE [PREFIX]",
		.summary = "list the keys that start with PREFIX, and their values",
		.example = "clusterctl store list sensors --limit 100 --after door",
		.values_min = 1,
		.values_max = 2,
		.flags =
			{
				{"--after", NULL, "KEY", "start after this key"},
				{"--limit", NULL, "N", "maximum number of keys to list"},
				{"--level", NULL, "LEVEL", "other nodes to read from: " LEVELS},
			},
		.run = run_store_list,
	},
	{
		.words = "store delete",
		.usage = "KEYSPACE KEY…",
		.summary = "delete keys, whether or not they exist",
		.example = "clusterctl store delete sensors door window",
		.values_min = 2,
		.values_max = -1,
		.flags = {{"--level", NULL, "LEVEL", "other nodes that must store the deletion: " LEVELS}},
		.run = run_store_delete,
	},
	{
		.words = "store replicas",
		.usage = "",
		.summary = "list the nodes that consistency levels count",
		.example = "clusterctl store replicas",
		.run = run_store_replicas,
	},
	{
		.words = "store forget",
		.usage = "NODE",
		.summary = "stop counting a replica that will not return",
		.example = "clusterctl store forget n3",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--force", NULL, NULL, "give up the writes that no running replica may have"}},
		.run = run_store_forget,
	},
	{
		.words = "store backup",
		.usage = "FILE",
		.summary = "save a consistent copy of this node's replica",
		.example = "clusterctl store backup store.db",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--node", NULL, "NAME", "save the replica of this node instead"}},
		.run = run_store_backup,
		.takes_bytes = true,
	},
};

const struct command_topic commands_store = {"Eventually consistent store (an extension)", commands,
                                             sizeof commands / sizeof commands[0]};
