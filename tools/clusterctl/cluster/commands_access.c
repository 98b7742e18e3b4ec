/* The commands listed under "Tokens and audit". Help, completion and the manual are generated from this table. */
#include "command.h"

#include "namespaces.h"

static const struct command_line commands[] = {
	{
		.words = "token create",
		.usage = "NAME --role ROLE",
		.summary = "create a token and print it once; in a namespace, it is confined to that",
		.example = "clusterctl token create prometheus --role read",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--role", NULL, "ROLE",
                                 "view (no values), read, work (only serve processes), write, admin, app or submit"},
				{"--user", NULL, "USER",
                                 "for submit: the Unix user whose personal jobs it runs and steers"},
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
		.flags = {{"--links", NULL, NULL, "also revoke the links that it has created"}},
		.run = run_token_revoke,
	},
	{
		.words = "namespace list",
		.usage = "",
		.summary = "list the namespaces; the first write to one creates it",
		.example = "clusterctl namespace list",
		.run = run_namespace_list,
	},
	{
		.words = "namespace delete",
		.usage = "NAME",
		.summary = "delete a namespace with all that it has, after showing that and asking",
		.example = "clusterctl namespace delete staging",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--yes", NULL, NULL,
                           "do not ask; without it, a script can delete only a namespace that is not in use"},
                          {"--dry-run", NULL, NULL, "only show what it has"}},
		.run = run_namespace_delete,
	},
	{
		.words = "link create",
		.usage = "[ID]",
		.summary = "print a URL that reads or signals one workflow instance, or that starts a workflow",
		.example = "clusterctl link create 12 --signal approve --ttl 7d",
		.values_max = 1,
		.flags =
			{
				{"--signal", NULL, "NAME", "let it send this signal instead of reading"},
				{"--key", NULL, "JSON", "the key of the signal"},
				{"--start", NULL, "WORKFLOW", "let it start this workflow for each webhook"},
				{"--credentials", NULL, NULL, "with --start, also pass on Authorization and Cookie"},
				{"--ttl", NULL, "D",
                                 "let it expire after this time (default: 24h for a read link, else never)"},
			},
		.run = run_link_create,
	},
	{
		.words = "link show",
		.usage = "URL",
		.summary = "print what a link says it allows and who created it, without checking that it is valid",
		.example = "clusterctl link show \"$url\"",
		.values_min = 1,
		.values_max = 1,
		.run = run_link_show,
	},
	{
		.words = "link revoke",
		.usage = "[URL]",
		.summary = "revoke a link by its URL or id, or a group of the links created so far",
		.example = "clusterctl link revoke --instance 12",
		.values_max = 1,
		.flags =
			{
				{"--instance", NULL, "ID", "the links that read or signal this instance"},
				{"--start", NULL, "WORKFLOW", "the links that start this workflow"},
				{"--all", NULL, NULL, "all links"},
				{"--issuer", NULL, "NAME", "the links that this token, or job:NAME, has created"},
			},
		.run = run_link_revoke,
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
