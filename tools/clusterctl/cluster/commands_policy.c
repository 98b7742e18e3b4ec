/* The commands listed under "Partitions and quotas". Help, completion and the manual are generated from this table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "partition set",
		.usage = "NAME",
		.summary = "create or change a partition for people's jobs; the value `unset` removes a limit",
		.example = "clusterctl partition set short --default --default-time 1h --max-time 1d",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--on", NULL, "TAG", "only the nodes with this tag, such as kind=cpu"},
				{"--default", NULL, NULL, "take the jobs that name no partition"},
				{"--no-default", NULL, NULL, "no longer take them"},
				{"--default-time", NULL, "D",
                                 "the time limit of a job that has none (default: the ceiling)"},
				{"--max-time", NULL, "D", "refuse a longer time limit"},
				{"--memory-per-cpu", NULL, "SIZE",
                                 "the memory for each CPU of a job that asks for none"},
				{"--max-memory", NULL, "SIZE", "refuse more memory for one task"},
			},
		.run = run_partition_set,
	},
	{
		.words = "partition list",
		.usage = "",
		.summary = "list the partitions with their defaults and ceilings",
		.example = "clusterctl partition list",
		.run = run_partition_list,
	},
	{
		.words = "partition delete",
		.usage = "NAME",
		.summary = "delete a partition; its jobs keep their nodes and limits",
		.example = "clusterctl partition delete short",
		.values_min = 1,
		.values_max = 1,
		.run = run_partition_delete,
	},
	{
		.words = "quota set",
		.usage = "[USER | namespace:NAME]",
		.summary = "limit what a person or a namespace runs at once; the value `unset` removes a limit",
		.example = "clusterctl quota set --everyone --cpu 64 --gpus 2",
		.values_max = 1,
		.flags =
			{
				{"--everyone", NULL, NULL, "set the limits of each person who has none of their own"},
				{"--cpu", NULL, "CORES", "the most CPUs"},
				{"--memory", NULL, "SIZE", "the most memory"},
				{"--gpus", NULL, "N", "the most GPUs"},
				{"--max-priority", NULL, "N",
                                 "let a namespace use priorities above 50 against others, and preempt them"},
			},
		.run = run_quota_set,
	},
	{
		.words = "quota list",
		.usage = "",
		.summary = "list the limits of people and namespaces, and what their running tasks have reserved",
		.example = "clusterctl quota list",
		.run = run_quota_list,
	},
	{
		.words = "quota delete",
		.usage = "[USER | namespace:NAME]",
		.summary = "delete the limits that were set for a person or a namespace",
		.example = "clusterctl quota delete --everyone",
		.values_max = 1,
		.flags = {{"--everyone", NULL, NULL, "delete the limits for everyone instead"}},
		.run = run_quota_delete,
	},
};

const struct command_topic commands_policy = {"Partitions and quotas", commands, sizeof commands / sizeof commands[0]};
