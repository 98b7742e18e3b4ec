/* The commands listed under "Backups". Help, completion, the manual page and the reference come from this table. */
#include "command.h"

/* clang-format off */
#define REPOSITORY_FLAGS \
	{"--repository", NULL, "LOCATION", "read this repository from this machine, with restic's environment variables"}, \
	{"--password-file", NULL, "FILE", "its password (default: RESTIC_PASSWORD)"}

static const struct command_line commands[] = {
	{
		.words = "backup configure",
		.usage = "",
		.summary = "schedule backups to a restic repository, and take the first; omitted options keep their values",
		.example = "clusterctl backup configure --repository /mnt/backups --password-secret backup-password",
		.flags = {
			{"--repository", NULL, "LOCATION", "an absolute path on a node, or a location such as s3:https://HOST/BUCKET"},
			{"--password-secret", NULL, "NAME", "the secret that has the repository's password"},
			{"--secret", NULL, "VARIABLE=NAME", "give restic a secret, such as AWS_SECRET_ACCESS_KEY; may be repeated"},
			{"--env", NULL, "VARIABLE=VALUE", "give restic a variable that is not secret; may be repeated"},
			{"--schedule", NULL, "CRON", "when to back up (default \"0 3 * * *\")"},
			{"--timezone", NULL, "ZONE", "the schedule's time zone (default UTC)"},
			{"--keep-last", NULL, "N", "keep the N newest backups (if the first configuration has no --keep option: 3)"},
			{"--keep-hourly", NULL, "N", "keep one for each of N hours"},
			{"--keep-daily", NULL, "N", "keep one for each of N days (likewise: 7)"},
			{"--keep-weekly", NULL, "N", "keep one for each of N weeks (likewise: 4)"},
			{"--keep-monthly", NULL, "N", "keep one for each of N months (likewise: 6)"},
			{"--node", NULL, "NAME", "where restic runs; may be repeated (default: any; for a path, the one that answers)"},
			{"--time-limit", NULL, "DURATION", "fail a run that takes longer (default 12h)"},
			{"--no-prune", NULL, NULL, "remove no backup, as an append-only repository needs"},
			{"--verify-every", NULL, "DURATION", "how often a run verifies a part of the repository (default 1d)"},
			{"--verify-parts", NULL, "N", "the number of those parts, which are read in turn (default 7)"},
			{"--later", NULL, NULL, "leave the first backup to the schedule"},
			{"--force", NULL, NULL, "create the repository again if it is missing, and give up its backups"},
		},
		.run = run_backup_configure,
	},
	{
		.words = "backup run",
		.usage = "",
		.summary = "back up to the repository now, and wait for the result",
		.example = "clusterctl backup run",
		.run = run_backup_run,
	},
	{
		.words = "backup list",
		.usage = "",
		.summary = "list the servers' automatic snapshots and the backups in the repository",
		.example = "clusterctl backup list",
		.flags = {REPOSITORY_FLAGS},
		.run = run_backup_list,
	},
	{
		.words = "backup verify",
		.usage = "",
		.summary = "read the whole repository, and check that every backup has all its parts",
		.example = "clusterctl backup verify",
		.flags = {REPOSITORY_FLAGS},
		.run = run_backup_verify,
	},
	{
		.words = "backup restore",
		.usage = "[ID]",
		.summary = "restore a backup into --data-dir as a new cluster, or restore volumes or lost files in a running one",
		.example = "clusterctl backup restore --volume db/data",
		.values_max = 1,
		.flags = {
			REPOSITORY_FLAGS,
			{"--paused", NULL, NULL, "start no job, schedule or step until `setting set paused false`"},
			{"--without-store", NULL, NULL, "leave out the store, if the backup has a damaged copy of it"},
			{"--files", NULL, NULL, "restore the files of `file list --missing`, each from any backup that has it"},
			{"--volumes", NULL, NULL, "restore every volume of `volume list` whose data is missing"},
			{"--volume", NULL, "JOB/NAME", "restore this volume, which must not exist"},
			{"--replace", NULL, NULL, "it may exist, unused: restore beside it, swap the two, and keep the old one"},
			{"--task", NULL, "N", "the task whose volume it is (default 0; with any_replica, all)"},
			{"--node", NULL, "NAME", "the node that gets it; with --volumes, those whose node is not alive"},
		},
		.run = run_backup_restore,
	},
	{
		.words = "backup resume",
		.usage = "",
		.summary = "let a restored cluster take backups again, and remove its own old ones",
		.example = "clusterctl backup resume",
		.run = run_backup_resume,
	},
	{
		.words = "backup take-over",
		.usage = "",
		.summary = "declare that the cluster that this one was restored from is gone, so that its backups expire too",
		.example = "clusterctl backup take-over",
		.run = run_backup_take_over,
	},
	{
		.words = "backup forget-store",
		.usage = "",
		.summary = "let backups be complete without the store, after its last replica is lost",
		.example = "clusterctl backup forget-store",
		.run = run_backup_forget_store,
	},
	{
		.words = "recover",
		.usage = "[ID] [-- COMMAND…]",
		.summary = "rebuild a lost cluster in --data-dir, whose node COMMAND starts, and list what is still paused or missing",
		.example = "clusterctl recover --data-dir /var/lib/clusterd --repository /mnt/backups -- systemctl start clusterd",
		.values_max = 1,
		.flags = {
			REPOSITORY_FLAGS,
			{"--from", NULL, "DIR", "take the catalog and files from this stopped server; it may be --data-dir itself"},
			{"--paused", NULL, NULL, "start no job, schedule or step until `setting set paused false`"},
			{"--without-store", NULL, NULL, "leave out the store, if the backup has a damaged copy of it"},
			{"--node", NULL, "NAME", "the node that gets the volumes of nodes that are not alive"},
			{"--host-paths", NULL, NULL, "also restore this node's host paths that are absent or empty"},
		},
		.run = run_recover,
		.takes_bytes = true,
	},
	{
		.words = "node stop",
		.usage = "",
		.summary = "stop the local node in --data-dir and all its tasks, which otherwise outlive it",
		.example = "clusterctl node stop --data-dir /var/lib/clusterd",
		.run = run_node_stop,
		.no_cluster = true,
	},
};
/* clang-format on */

const struct command_topic commands_backup = {"Backups", commands, sizeof commands / sizeof *commands};
