/* The commands listed under "Development". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "pack/exclude_flag.h"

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
		.takes_bytes = true,
		.no_cluster = true,
	},
	{
		.words = "deploy",
		.usage = "[-- COMMAND…]",
		.summary = "send the working directory to the cluster, run the command as a worker job, and follow the "
			   "rollout",
		.example = "clusterctl deploy --name shop --count 0..8 -- python3 shop.py",
		.flags =
			{
				{"--name", NULL, "NAME", "the name of the job (default: that of the directory)"},
				{"--image", NULL, "IMAGE",
                                 "run in this image; without a command, run its own and send no files"},
				{"--count", NULL, "N|MIN..MAX",
                                 "the number of tasks, or the range within which the backlog sets it (default 1)"},
				{"--idle", NULL, "DURATION",
                                 "how long a task may be unneeded before it stops (default 5m)"},
				{"--prepare", NULL, "COMMAND",
                                 "a shell command that runs once for each build on each node, such as 'npm ci'"},
				{"--env", NULL, "VARIABLE=VALUE", "set an environment variable; may be repeated"},
				{"--secret", NULL, "VARIABLE=SECRET",
                                 "set one to the value of a secret; may be repeated"},
				{"--include", NULL, "PATH",
                                 "send this file or directory even if it would be left out; may be repeated"},
				EXCLUDE_FLAG,
				{"--workflows", NULL, "PATTERNS",
                                 "what its functions may use besides its own names, such as 'Mail,Cart*' (default: as "
                                 "before, or "
                                 "all)"},
				{"--token-env", NULL, "VARIABLE",
                                 "give its steps a token in this variable that can start the --workflows"},
				{"--no-files", NULL, NULL, "send no files, as for code that is in the image"},
				{"--check", NULL, NULL,
                                 "start the build without giving it work, and report which instances could move to it"},
				{"--dry-run", NULL, NULL,
                                 "only print the plan; exits 1 if there are changes, and 2 if it would be refused"},
				{"--print", NULL, NULL, "print the job as a .flow file instead of running it"},
				{"--move", NULL, "automatic|never",
                                 "whether instances of old builds move to the new one (default: as before, or never)"},
				{"--commit", NULL, "TEXT",
                                 "what the build records as its commit (default: HEAD of git)"},
			},
		.run = run_deploy,
	},
};

const struct command_topic commands_dev = {"Development", commands, sizeof commands / sizeof commands[0]};
