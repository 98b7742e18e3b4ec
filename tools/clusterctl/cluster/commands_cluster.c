/* The commands listed under "Cluster". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "markers.h"

static const struct command_line commands[] = {
	{
		.words = "status",
		.usage = "",
		.summary = "show the status of a node; exits 0 if it is ready",
		.example = "clusterctl status --wait",
		.flags =
			{
				{"--wait", NULL, NULL,
                                 "wait until the node is ready, and has its vote, its stored files and its first copy "
                                 "of the store"},
				{"--follow", "-f", NULL,
                                 "print the state, leader and term as a line of JSON, and again on every change"},
				{"--all", NULL, NULL, "show every field on a terminal, instead of a summary"},
			},
		.run = run_status,
	},
	{
		.words = "copies",
		.usage = "",
		.summary = "show how many copies the cluster's data has, and which nodes may be lost",
		.example = "clusterctl copies",
		.run = run_copies,
	},
	{
		.words = "ui",
		.usage = "",
		.summary = "open the web UI in a browser, with a login link that works once",
		.example = "clusterctl ui",
		.flags =
			{
				{"--no-browser", NULL, NULL, "only print the link"},
			},
		.run = run_ui,
	},
	{
		.words = "member list",
		.usage = "",
		.summary = "list the cluster's members, as seen by the node",
		.example = "clusterctl member list",
		.flags =
			{
				{"--follow", "-f", NULL,
                                 "print the members as lines of JSON, then one line for each change"},
				{"--pick", NULL, "LEVEL",
                                 "pick other live members at random: one, two, three, quorum, local_quorum, "
                                 "each_quorum or all"},
				{"--markers", NULL, NULL, MARKERS_HELP},
			},
		.run = run_member_list,
	},
	{
		.words = "member leave",
		.usage = "[NAME]",
		.summary = "make a running node leave the cluster permanently; by default, the node that is asked",
		.example = "clusterctl member leave node3",
		.values_max = 1,
		.flags = {{"--force", NULL, NULL,
                           "leave with the last copy of volumes, host paths, files of jobs, backups or the store"}},
		.run = run_member_leave,
	},
	{
		.words = "member remove",
		.usage = "NAME",
		.summary = "remove a node that has failed permanently",
		.example = "clusterctl member remove node3",
		.values_min = 1,
		.values_max = 1,
		.run = run_member_remove,
	},
	{
		.words = "member promote",
		.usage = "NAME",
		.summary = "make an up-to-date server a voter",
		.example = "clusterctl member promote node4 --instead-of node2",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--instead-of", NULL, "OTHER",
                                 "demote this voter, to keep the number given by the setting `voters`"},
			},
		.run = run_member_promote,
	},
	{
		.words = "leader transfer",
		.usage = "[NAME]",
		.summary = "transfer leadership to NAME (default: the most up-to-date voter)",
		.example = "clusterctl leader transfer node2",
		.values_max = 1,
		.run = run_leader_transfer,
	},
	{
		.words = "node drain",
		.usage = "NAME",
		.summary = "move all tasks off a node, and wait until its services are healthy elsewhere",
		.example = "clusterctl node drain node3 --deadline 10m",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--deadline", NULL, "D",
                                 "how long to wait before stopping the remaining tasks (default 1h, and no "
                                 "limit for personal jobs)"},
				{"--cancel", NULL, NULL, "cancel the drain and use the node again"},
				{"--detach", NULL, NULL, "do not wait for the drain to finish"},
				{"--steps", NULL, NULL, "also wait, until the deadline, for the steps that run there"},
				{"--force", NULL, NULL, "drain even if too many replicas of a job would be down"},
			},
		.run = run_node_drain,
	},
	{
		.words = "node retire",
		.usage = "NAME",
		.summary = "move a running node's volumes, tasks and replica of the store away, and make it leave",
		.example = "clusterctl node retire node3",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--to", NULL, "OTHER", "the node that gets the data (default: any that can take it)"},
				{"--deadline", NULL, "D",
                                 "how long tasks and steps may continue (default as for `node drain`)"},
			},
		.run = run_node_retire,
	},
	{
		.words = "host-path adopt",
		.usage = "PATH",
		.summary = "accept the directory that a node now has at a host path, after you have replaced it",
		.example = "clusterctl host-path adopt /srv/photos --node node2",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--node", NULL, "NAME", "the path's node"}},
		.run = run_host_path_adopt,
	},
	{
		.words = "host-path forget",
		.usage = "PATH",
		.summary =
			"give up the files at a host path, without deleting them; its tasks may then start on any node",
		.example = "clusterctl host-path forget /srv/photos --node node2",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--node", NULL, "NAME", "the path's node"}},
		.run = run_host_path_forget,
	},
	{
		.words = "node holdings",
		.usage = "NAME",
		.summary = "show what a node still holds: a vote, tasks, steps, volumes, stored files and the store",
		.example = "clusterctl node holdings node3",
		.values_min = 1,
		.values_max = 1,
		.run = run_node_holdings,
	},
	{
		.words = "node status",
		.usage = "[NAME]",
		.summary = "show the resources, task count and eligibility of nodes",
		.example = "clusterctl node status",
		.values_max = 1,
		.run = run_node_status,
	},
	{
		.words = "node eligibility",
		.usage = "NAME",
		.summary = "control whether new tasks are placed on a node",
		.example = "clusterctl node eligibility node3 --disable",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--enable", NULL, NULL, "allow new tasks"},
				{"--disable", NULL, NULL, "place no new tasks; running tasks continue"},
			},
		.run = run_node_eligibility,
	},
	{
		.words = "cluster-secret add",
		.usage = "FILE",
		.summary = "rotation, step 1: add a new accepted secret to a secret file, and print its id",
		.example = "clusterctl cluster-secret add /etc/clusterd/secret",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--from", NULL, "FILE", "add the secret in this file, instead of a random one"},
			},
		.run = run_cluster_secret_add,
		.takes_bytes = true,
	},
	{
		.words = "cluster-secret use",
		.usage = "FILE ID",
		.summary = "rotation, step 2: make a secret of the file the one in use",
		.example = "clusterctl cluster-secret use /etc/clusterd/secret 5d1c0e6b7a40f3a9",
		.values_min = 2,
		.values_max = 2,
		.flags =
			{
				{"--force", NULL, NULL,
                                 "do not ask the cluster whether this would cut off a member or lose a stored value"},
			},
		.run = run_cluster_secret_use,
		.takes_bytes = true,
	},
	{
		.words = "cluster-secret remove",
		.usage = "FILE ID",
		.summary = "rotation, step 3: remove an old secret from the file",
		.example = "clusterctl cluster-secret remove /etc/clusterd/secret c2f4a1907be3d815",
		.values_min = 2,
		.values_max = 2,
		.flags =
			{
				{"--force", NULL, NULL,
                                 "remove it even if a member, a stored value or a backup needs it"},
				{"--save", NULL, "FILE", "keep the old secret in this new file, for earlier backups"},
			},
		.run = run_cluster_secret_remove,
		.takes_bytes = true,
	},
	{
		.words = "cluster-secret status",
		.usage = "",
		.summary = "show which cluster secrets the members and the stored values use",
		.example = "clusterctl cluster-secret status",
		.run = run_cluster_secret_status,
	},
	{
		.words = "setting list",
		.usage = "",
		.summary = "list the cluster settings that have been changed",
		.example = "clusterctl setting list",
		.run = run_setting_list,
	},
	{
		.words = "setting set",
		.usage = "NAME VALUE",
		.summary = "change a cluster setting, such as retention, value_max, reductions_max or each_window",
		.example = "clusterctl setting set retention 30d",
		.values_min = 2,
		.values_max = 2,
		.run = run_setting_set,
	},
	{
		.words = "time correct",
		.usage = "",
		.summary = "set the cluster's time back to the servers' clocks, after these were ahead",
		.example = "clusterctl time correct",
		.run = run_time_correct,
	},
};

const struct command_topic commands_cluster = {"Cluster", commands, sizeof commands / sizeof commands[0]};
