/* The commands listed under "Secrets". Help, completion, the manual page and the reference are generated from this
 * table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "secret put",
		.usage = "NAME",
		.summary = "create or replace a secret for steps and tasks; reads the value from stdin",
		.example = "clusterctl secret put db <password.txt",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--force", NULL, NULL,
                           "replace the backup repository's password by one that does not open it"}},
		.run = run_secret_put,
	},
	{
		.words = "secret list",
		.usage = "",
		.summary = "list the secrets, without their values",
		.example = "clusterctl secret list",
		.run = run_secret_list,
	},
	{
		.words = "secret delete",
		.usage = "NAME",
		.summary = "delete a secret; work that is running keeps its value",
		.example = "clusterctl secret delete db",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--force", NULL, NULL, "delete it even if it is the backup repository's password"}},
		.run = run_secret_delete,
	},
	{
		.words = "registry login",
		.usage = "[HOST]",
		.summary = "store the cluster's login for a registry of images (default: docker.io); reads the "
			   "password from stdin",
		.example = "clusterctl registry login ghcr.io --username robot <token.txt",
		.values_max = 1,
		.flags =
			{
				{"--username", "-u", "NAME", "the user; required"},
				{"--password-stdin", NULL, NULL, "accepted as in Docker; this is the default"},
			},
		.run = run_registry_login,
	},
	{
		.words = "registry logout",
		.usage = "[HOST]",
		.summary = "delete the cluster's login for a registry (default: docker.io)",
		.example = "clusterctl registry logout ghcr.io",
		.values_max = 1,
		.run = run_registry_logout,
	},
};

const struct command_topic commands_secrets = {"Secrets", commands, sizeof commands / sizeof commands[0]};
