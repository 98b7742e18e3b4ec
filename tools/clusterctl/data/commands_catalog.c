/* The commands listed under "Catalog and backups". Help, completion, the manual page and the reference are generated from this table. */
#include "command.h"
#include "markers.h"

static const struct command_line commands[] = {
	{
		.words = "sql",
		.usage = "[STATEMENT]",
		.summary = "run a read-only SQL query on the catalog, by default from standard input; `sqlite3 "
			   "-readonly` can also open "
			   "a server's catalog.db",
		.example = "clusterctl sql \"SELECT state, count(*) FROM pi_instance GROUP BY state\"",
		.values_max = 1,
		.flags =
			{
				{"--limit", NULL, "N", "maximum number of rows"},
				{"--tables", NULL, NULL, "describe the tables and views, and list their columns"},
				{"--format", NULL, "FORMAT",
                                 "csv, or spreadsheet for CSV in which a spreadsheet converts no text"},
			},
		.run = run_sql,
	},
	{
		.words = "catalog list",
		.usage = "TABLE",
		.summary = "print a catalog table, as applied on the node",
		.example = "clusterctl catalog list topic",
		.values_min = 1,
		.values_max = 1,
		.run = run_catalog_list,
	},
	{
		.words = "catalog watch",
		.usage = "[TABLE…]",
		.summary = "print catalog tables, then every change to their rows",
		.example = "clusterctl catalog watch topic publication",
		.values_max = 16,
		.flags =
			{
				{"--from", NULL, "INDEX", "print only changes, starting at this log index"},
				{"--count", NULL, "N", "exit after N lines"},
				{"--markers", NULL, NULL, MARKERS_HELP},
			},
		.run = run_catalog_watch,
	},
	{
		.words = "snapshot save",
		.usage = "FILE",
		.summary = "save a consistent backup of the catalog, and its stored files in FILE.files",
		.example = "clusterctl snapshot save backup.db",
		.values_min = 1,
		.values_max = 1,
		.flags =
			{
				{"--without-files", NULL, NULL, "leave out the stored files, as a pipe must"},
				{"--with-files", NULL, NULL, "accepted; this is the default"},
			},
		.run = run_snapshot_save,
		.takes_bytes = true,
	},
	{
		.words = "snapshot inspect",
		.usage = "FILE",
		.summary = "verify a backup and show its contents; works offline",
		.example = "clusterctl snapshot inspect backup.db",
		.values_min = 1,
		.values_max = 1,
		.run = run_snapshot_inspect,
		.takes_bytes = true,
	},
	{
		.words = "snapshot restore",
		.usage = "FILE",
		.summary = "restore a backup into --data-dir as a new single-node cluster; works offline",
		.example = "clusterctl snapshot restore backup.db --data-dir /var/lib/clusterd",
		.values_min = 1,
		.values_max = 1,
		.flags = {{"--paused", NULL, NULL,
                           "start no job, schedule or step until `setting set paused false`; for drills"}},
		.run = run_snapshot_restore,
		.takes_bytes = true,
	},
};

const struct command_topic commands_catalog = {"Catalog and backups", commands, sizeof commands / sizeof commands[0]};
