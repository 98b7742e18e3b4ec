/* The commands listed under "Extensions and RPC". */
#include "command.h"

#define NODE_FLAG {"--node", NULL, "NAME", "the node to ask (default: the connected one)"}

static const struct command_line commands[] = {
	{
		.words = "extension load",
		.usage = "NAME [KEY=VALUE…]",
		.summary = "load an extension, now and after each restart of the node",
		.example = "clusterctl extension load store --node n2",
		.values_min = 1,
		.values_max = -1,
		.flags = {NODE_FLAG},
		.run = run_extension_load,
	},
	{
		.words = "extension list",
		.usage = "",
		.summary = "list a node's extensions and their options, without secrets",
		.example = "clusterctl extension list",
		.flags = {NODE_FLAG},
		.run = run_extension_list,
	},
	{
		.words = "extension unload",
		.usage = "NAME",
		.summary = "stop an extension and no longer load it at startup; its files are kept",
		.example = "clusterctl extension unload store",
		.values_min = 1,
		.values_max = 1,
		.flags = {NODE_FLAG},
		.run = run_extension_unload,
	},
	{
		.words = "rpc list",
		.usage = "",
		.summary = "list a node's RPC services",
		.example = "clusterctl rpc list --node n2",
		.flags = {NODE_FLAG},
		.run = run_rpc_list,
	},
	{
		.words = "rpc call",
		.usage = "SERVICE METHOD [DATA|-]",
		.summary = "call an RPC service and print its reply; - reads the request from standard input",
		.example = "clusterctl rpc call clusterd stats --node n2",
		.values_min = 2,
		.values_max = 3,
		.flags = {NODE_FLAG},
		.run = run_rpc_call,
	},
	{
		.words = "clock",
		.usage = "",
		.summary = "show a node's hybrid logical clock",
		.example = "clusterctl clock",
		.flags = {NODE_FLAG},
		.run = run_clock,
	},
	{
		.words = "stats",
		.usage = "",
		.summary = "show the number of members and data centres, RPC counters and extensions' metrics",
		.example = "clusterctl stats",
		.flags = {NODE_FLAG},
		.run = run_stats,
	},
};

const struct command_topic commands_extensions = {"Extensions and RPC", commands, sizeof commands / sizeof commands[0]};
