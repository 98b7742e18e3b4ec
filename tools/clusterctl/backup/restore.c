/* `clusterctl backup restore`, which has the steps of recover.c one by one. A cluster is restored in two: its first data
 * directory without a node, and its volumes once the nodes run. In between, the catalog knows that the volumes exist, so
 * their tasks wait for them. */
#include "support.h"

#include "base/json_reader.h"
#include "executor/files/file_io.h"
#include "files.h"
#include "typed_command.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_SIZE 65536

/* --- the data directory --- */

static bool copy_content(int from, int to)
{
	static char block[BLOCK_SIZE];
	ssize_t size;
	while ((size = file_read_all(from, block, sizeof block)) > 0) {
		if (file_write_all(to, (struct slice){block, (size_t)size}) != 0)
			return false;
	}
	return size == 0 && fsync(to) == 0;
}

/* Copies a file to `name` in the data directory, with that directory's owner. */
static int install(struct backup *backup, const char *source, const char *name)
{
	const char *root = context_of(backup)->data_dir;
	char *path = arena_string(&backup->arena, slice_of(backup_format(backup, "%s/%s", root, name)));
	struct stat owner;
	bool done = stat(root, &owner) == 0;
	for (char *slash = path + strlen(root); done && (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
		*slash = '\0';
		done = (mkdir(path, 0700) == 0 || errno == EEXIST) &&
		       (geteuid() != 0 || lchown(path, owner.st_uid, owner.st_gid) == 0);
	}
	int from = done ? open(source, O_RDONLY | O_CLOEXEC) : -1;
	int to = from >= 0 ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
	done = to >= 0 && copy_content(from, to) && (geteuid() != 0 || fchown(to, owner.st_uid, owner.st_gid) == 0);
	int code = done ? EXIT_DONE
	                : backup_fail("cannot write %s: %s; empty %s and restore again", path, strerror(errno), root);
	if (to >= 0)
		close(to);
	if (from >= 0)
		close(from);
	return code;
}

int backup_install_cluster(struct backup *backup, const char *store, bool paused)
{
	const char *log = backup_format(backup, "%s-wal", store);
	paused = paused || flag_given(arguments_of(backup), "--paused");
	int code = call_command(context_of(backup), "snapshot restore", WORDS(backup_staged(backup, BACKUP_CATALOG)),
	                        paused ? WORDS("--paused", "") : NULL);
	if (code != EXIT_DONE || access(store, F_OK) != 0)
		return code;
	fprintf(stderr, "The backup has the store. Load that extension on this node, and then on the others.\n");
	code = install(backup, store, STORE_FILE);
	return code != EXIT_DONE || access(log, F_OK) != 0 ? code : install(backup, log, STORE_FILE "-wal");
}

static void print_next_steps(struct backup *backup, struct slice manifest)
{
	if (json_count(manifest) > 0)
		fprintf(stderr,
		        "The tasks of these volumes wait. Start their nodes, and run `clusterctl backup restore "
		        "--volumes`:\n");
	JSON_EACH (entry, manifest) {
		const char *name = backup_member(backup, entry, "name");
		const char *node = backup_member(backup, entry, "node");
		if (name[0] != '/')
			fprintf(stderr, "  %s/%s of task %s on %s\n", backup_member(backup, entry, "job"), name,
			        backup_member(backup, entry, "task"), node);
	}
	fprintf(stderr, "Backups and their pruning are paused until you run `clusterctl backup resume`.\n");
	fputs(BACKUP_TAKE_OVER_TEXT, stderr);
}

/* A damaged backup is never replaced by an older one unasked, because that loses data. */
static void name_earlier_backup(const struct backup_snapshots *snapshots, const struct backup_snapshot *last)
{
	for (const struct backup_snapshot *one = last + 1; one < snapshots->all + snapshots->count; one++) {
		if (one->is_last) {
			fprintf(stderr, "If this backup is damaged, repeat the command with the one before it: %s\n",
			        one->id);
			return;
		}
	}
}

/* Prints the command for the newest backup of each cluster. `machine recover` passes on the one that its user has typed. */
static void print_branches(struct backup *backup, const struct backup_snapshots *snapshots)
{
	const char *outer = getenv("CLUSTERD_TYPED_COMMAND");
	const char *remark = ", which has the newest backup";
	for (const struct backup_snapshot *one = snapshots->all; one < snapshots->all + snapshots->count; one++) {
		const struct backup_snapshot *newest = snapshots->all;
		while (newest < one && !(newest->is_last && strcmp(newest->cluster, one->cluster) == 0))
			newest++;
		if (!one->is_last || newest != one)
			continue;
		fprintf(stderr, "For the %s cluster %s%s:\n  %s\n",
		        strcmp(one->cluster, one->origin) == 0 ? "original" : "restored", one->cluster, remark,
		        outer != NULL ? backup_format(backup, "%s %s", outer, one->id)
		                      : typed_command_with(context_of(backup), one->id));
		remark = "";
	}
}

/* No task waits for a host path, and one that started on an empty directory would look healthy. */
static bool name_host_paths(const struct backup_snapshots *snapshots)
{
	bool found = false;
	for (const struct backup_snapshot *one = snapshots->all; one < snapshots->all + snapshots->count; one++) {
		if (!backup_is_newest_of_path(snapshots, one) || backup_is_superseded(snapshots, one))
			continue;
		fprintf(stderr, "The cluster starts paused, because no task waits for the host path %s.\n", one->path);
		found = true;
	}
	return found;
}

/* An incomplete backup may lack the store although the cluster had one. The search ends at the first complete backup. */
static int find_earlier_store(struct backup *backup, const struct backup_snapshots *snapshots,
                              const struct backup_snapshot *last)
{
	static const char only_store[] = "--include=/" BACKUP_STORE;
	const char *path = backup_staged(backup, BACKUP_STORE);
	for (const struct backup_snapshot *one = last + 1;
	     one < snapshots->all + snapshots->count && !last->complete && access(path, F_OK) != 0; one++) {
		if (!one->is_last)
			continue;
		last = one;
		const char *const *words = WORDS("restore", "--no-lock", one->snapshot, "--target", backup->stage,
		                                 only_store);
		if (backup_try_restic(backup, (struct restic_call){.words = words, .purpose = "download the store"}) !=
		    0) {
			unlink(path);
			return backup_fail(
				"cannot take the store from the backup %s: %s; try again, or give the store up "
				"with --without-store",
				one->id, backup->error.text);
		}
		if (access(path, F_OK) == 0)
			fprintf(stderr, "That backup lacks the store, so the store is taken from the backup %s.\n",
			        one->id);
	}
	return EXIT_DONE;
}

int backup_restore_cluster(struct backup *backup, const char *id, struct file_ids *damaged, struct slice *ret_manifest,
                           bool *ret_may_resume)
{
	const struct backup_snapshot *last = NULL;
	struct backup_snapshots snapshots;
	int code = backup_read_snapshots(backup, &snapshots);
	if (code == EXIT_DONE)
		code = backup_choose(&snapshots, id, "", &last);
	if (code == EXIT_DONE)
		backup_warn_of_future(&snapshots, last->origin);
	if (code == EXIT_DONE && id[0] == '\0' && (code = backup_need_one_branch(&snapshots)) != EXIT_DONE)
		print_branches(backup, &snapshots);
	if (code == EXIT_DONE)
		code = backup_need_stage(backup, NULL);
	if (code != EXIT_DONE)
		return code;
	if (id[0] == '\0')
		backup_warn_of_others(&snapshots, last->origin, last->history);
	backup_narrow(backup, &snapshots, &last);
	fprintf(stderr, "restoring the backup %s%s\n", last->id, last->complete ? "" : ", which is incomplete");
	if (last->restored[0] != '\0')
		fprintf(stderr, "It is of a cluster that was itself restored at %s.\n", last->restored);
	bool with_store = !flag_given(arguments_of(backup), "--without-store");
	code = backup_download_cluster(backup, last, with_store, damaged);
	if (code == EXIT_DONE && with_store)
		code = find_earlier_store(backup, &snapshots, last);
	if (code == EXIT_DONE && ret_manifest != NULL)
		code = backup_read_manifest(backup, last, ret_manifest);
	if (code != EXIT_DONE) {
		name_earlier_backup(&snapshots, last);
		return code;
	}
	bool paused = name_host_paths(&snapshots);
	if (ret_may_resume != NULL)
		*ret_may_resume = (!paused || flag_given(arguments_of(backup), "--host-paths")) &&
		                  !flag_given(arguments_of(backup), "--paused");
	return backup_install_cluster(backup, backup_staged(backup, BACKUP_STORE), paused || ret_may_resume != NULL);
}

/* --- the command --- */

/* Returns what is wrong with the options, or NULL. */
static const char *find_fault(struct backup *backup, bool whole)
{
	const struct arguments *arguments = arguments_of(backup);
	const char *volume = flag_value(arguments, "--volume");
	const char *task = flag_value(arguments, "--task");
	if (flag_given(arguments, "--files") && (volume != NULL || arguments->value_count > 0 ||
	                                         flag_given(arguments, "--volumes") || flag_given(arguments, "--node")))
		return "--files searches all backups, and cannot be combined with an ID, --volume, --volumes or --node";
	if (volume != NULL && flag_given(arguments, "--volumes"))
		return "--volume and --volumes cannot be combined";
	if (volume != NULL && strchr(volume, '/') == NULL)
		return "--volume takes JOB/NAME, as in db/data";
	if (task != NULL && (volume == NULL || task[0] == '\0' || task[strspn(task, "0123456789")] != '\0'))
		return "--task takes a number, and needs --volume";
	if (flag_given(arguments, "--replace") && (volume == NULL || flag_given(arguments, "--node")))
		return "--replace needs --volume, and cannot be combined with --node";
	if (!whole && flag_given(arguments, "--without-store"))
		return "--without-store only applies to a whole cluster";
	if (!whole)
		return flag_given(arguments, "--paused") ? "--paused only applies to a whole cluster" : NULL;
	if (flag_given(arguments, "--node"))
		return "--node needs --volume or --volumes";
	if (!flag_given(arguments, "--repository") || context_of(backup)->data_dir == NULL)
		return "give --repository and a new --data-dir to restore a cluster, or --volume, --volumes or --files "
		       "to restore those in a running one";
	return NULL;
}

static int restore_data_directory(struct backup *backup, const char *id)
{
	struct file_ids damaged = {0};
	struct slice manifest;
	int code = backup_restore_cluster(backup, id, &damaged, &manifest, NULL);
	if (code == EXIT_DONE)
		print_next_steps(backup, manifest);
	if (code == EXIT_DONE && damaged.count > 0)
		code = backup_fail("the cluster is restored without %zu stored file%s; start its node, and search all "
		                   "backups with `clusterctl backup restore --files`",
		                   damaged.count, damaged.count == 1 ? "" : "s");
	file_ids_finish(&damaged);
	return code;
}

static int restore(struct backup *backup)
{
	const struct arguments *arguments = arguments_of(backup);
	struct backup_selection selection = {arguments->value_count > 0 ? arguments->values[0] : "",
	                                     flag_or(arguments, "--volume", ""), flag_or(arguments, "--task", ""),
	                                     flag_or(arguments, "--node", ""),
	                                     .replace = flag_given(arguments, "--replace")};
	bool files = flag_given(arguments, "--files");
	bool whole = !files && !flag_given(arguments, "--volume") && !flag_given(arguments, "--volumes");
	const char *fault = find_fault(backup, whole);
	if (fault != NULL)
		return FAIL_WITH(EXIT_USAGE, "%s", fault);
	if (!flag_given(arguments, "--repository") && files)
		return backup_run_tool(backup, WORDS(BACKUP_RESTORE_FILES));
	if (!flag_given(arguments, "--repository"))
		return backup_run_tool(backup, WORDS("restore", selection.id, selection.volume, selection.task,
		                                     selection.node, selection.replace ? "replace" : NULL));
	int code = backup_use_repository(backup);
	if (code != EXIT_DONE)
		return code;
	if (files) /* The restore is audited. If that fails, the error is printed, and the files are still restored. */
		backup_put(backup, RESTORE_FILES_KEY, backup_time_name(backup));
	if (!whole)
		return files ? backup_restore_files(backup) : backup_restore_volumes(backup, &selection);
	return restore_data_directory(backup, selection.id);
}
BACKUP_HANDLER(backup_restore, restore)
