/* The commands listed under "Shell integration". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "completion",
		.usage = "bash|zsh|fish",
		.summary = "print a shell completion script",
		.example = "clusterctl completion bash > /etc/bash_completion.d/clusterctl",
		.values_min = 1,
		.values_max = 1,
		.run = run_completion,
		.no_cluster = true,
	},
	{
		.words = "man",
		.usage = "",
		.summary = "print the manual page in troff format",
		.example = "clusterctl man | man -l -",
		.flags =
			{
				{"--markdown", NULL, NULL, "print it in Markdown instead"},
			},
		.run = run_man,
		.no_cluster = true,
	},
};

const struct command_topic commands_shell = {"Shell integration", commands, sizeof commands / sizeof commands[0]};
