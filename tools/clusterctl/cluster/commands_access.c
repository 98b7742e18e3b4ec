/* The commands listed under "Tokens and audit". Help, completion and the manual are generated from this table. */
#include "command.h"

static const struct command_line commands[] = {
	{
		.words = "token create",
		.usage = "NAME --role ROLE",
		.summary = "create a token and print it; it cannot be shown again",
		.example = "clusterctl token create prometheus --role read",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--role", NULL, "ROLE", "read, work (only serve processes), write, admin or app"},
				{"--workflows", NULL, "PATTERNS",
                                 "limit app or work to names such as 'Checkout,Cart*'"},
				{"--keys", NULL, "PREFIX", "let app use the keys, locks and queues with this prefix"},
				{"--ttl", NULL, "D", "let the token expire after this time (default: never)"},
			},
		.run = run_token_create,
	},
	{
		.words = "token list",
		.usage = "",
		.summary = "list the tokens with their role, state, expiry and scope",
		.example = "clusterctl token list",
		.run = run_token_list,
	},
	{
		.words = "token revoke",
		.usage = "NAME",
		.summary = "revoke a token and close its connections on every node",
		.example = "clusterctl token revoke prometheus",
		.values_min = 1,
		.values_max = 1,
		.run = run_token_revoke,
	},
	{
		.words = "audit",
		.usage = "",
		.summary = "list administrative and definition changes, and the tokens that made them",
		.example = "clusterctl audit --since 24h",
		.flags =
			{
				{"--by", NULL, "NAME", "only changes made with this token"},
				{"--since", NULL, "TIME", "only changes since a date or a duration ago, such as 2h"},
				{"--limit", NULL, "N", "show the last N changes (default 100)"},
			},
		.run = run_audit,
	},
};

const struct command_topic commands_access = {"Tokens and audit", commands, sizeof commands / sizeof commands[0]};
