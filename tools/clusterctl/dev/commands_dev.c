/* The commands listed under "Development". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "dev",
		.usage = "[-- COMMAND…]",
		.summary = "run a local node and a worker, and restart the worker when its source files change",
		.example = "clusterctl dev -- python3 shop.py",
		.flags =
			{
				{"--watch", NULL, "PATH",
                                 "also watch this file, or all files in this directory; may be repeated"},
				{"--ignore", NULL, "PATTERN",
                                 "do not watch files or directories whose name or path matches; may be repeated"},
			},
		.run = run_dev,
	},
};

const struct command_topic commands_dev = {"Development", commands, sizeof commands / sizeof commands[0]};
