/* `clusterctl recover`. It makes the first data directory of a new cluster, from a repository or from a surviving server,
 * waits for its node, restores lost files and volumes through the cluster, and lists what is left to do. Its state is in the cluster: once
 * the node runs, the same command continues with the volumes.
 *
 * Stamps do not keep a task from a drill's copy of the same backup, or from an empty host path, and a catalog of 0.5 has
 * none. So a cluster from a repository starts paused, and is resumed when no volume or path is in doubt.
 * A file in the data directory tells that pause from one that the user has asked for. */
#include "support.h"

#include "ask.h"
#include "records/lost_file.h"
#include "base/memory.h"
#include "cluster/copies.h"
#include "dev/local_node.h"
#include "files.h"
#include "jobs/recovered_volume.h"
#include "store/lock.h"
#include "queries/cluster.h"
#include "queries/backups.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER_MS 1000
#define OWN_PAUSE "%s/paused-by-recover"

struct recovery {
	struct backup *backup;
	const char *directory;
	struct buffer list;      /* what is paused or missing, a line each */
	struct file_ids damaged; /* stored files that the restored backup has, but not intact */
	size_t lost_files;
	bool has_all_files; /* This run has made the data directory, and has found no stored file missing. */
	bool missing;
	bool in_doubt; /* a volume has or may have a directory that was not restored */
};

#define NOTE_PAUSED(recovery, ...) buffer_format(&(recovery)->list, "  " __VA_ARGS__)
#define NOTE_MISSING(recovery, ...) ((recovery)->missing = true, NOTE_PAUSED(recovery, __VA_ARGS__))

/* --- from a surviving server --- */

static void print_message(void *context, const char *line)
{
	(void)context;
	fprintf(stderr, "%s\n", line);
}

static int salvage(struct backup *backup, const char *from, const char *file)
{
	char *daemon = local_node_find_daemon();
	struct program_call call = {.argv = WORDS(daemon, "--data-dir", from, "--salvage", file),
	                            .message = print_message};
	int code = daemon == NULL ? EXIT_FAILED : EXIT_DONE;
	if (code == EXIT_DONE && program_run(&call, &backup->error) != 0)
		code = backup_fail("cannot salvage %s: %s", from, backup->error.text);
	mem_free(daemon);
	return code;
}

/* If the survivor is to be recovered in its own place, moves it aside. The volumes lie outside it, and stay. */
static int make_room(struct backup *backup, const char *directory, const char **from)
{
	char path[PATH_MAX];
	struct stat old, new;
	if (stat(*from, &old) != 0 || stat(directory, &new) != 0 || old.st_dev != new.st_dev ||
	    old.st_ino != new.st_ino) {
		fprintf(stderr,
		        "The volumes stay where they are, by default in %s-volumes; give that to the node as "
		        "--volume-dir.\n",
		        *from);
		return EXIT_DONE;
	}
	if (realpath(directory, path) == NULL ||
	    rename(path, *from = backup_format(backup, "%s.before-%s", path, backup_time_name(backup))) != 0)
		return backup_fail("cannot move %s aside: %s; recover into another --data-dir", directory,
		                   strerror(errno));
	fprintf(stderr,
	        "The old data directory is now %s. Delete it when the new cluster works, and you have copied what you "
	        "need of its logs and of the files of submitted jobs, which `job files` no longer finds.\n",
	        *from);
	if (mkdir(path, old.st_mode & 07777) != 0 || (geteuid() == 0 && chown(path, old.st_uid, old.st_gid) != 0))
		return backup_fail("cannot create %s: %s", path, strerror(errno));
	return EXIT_DONE;
}

static int restore_survivor(struct backup *backup, const char *directory, const char *from)
{
	int code = backup_need_stage(backup, NULL);
	if (code == EXIT_DONE && mkdir(backup_staged(backup, BACKUP_DIRECTORY), 0700) != 0)
		code = backup_fail("cannot create a directory in %s: %s", backup->stage, strerror(errno));
	if (code == EXIT_DONE)
		code = salvage(backup, from, backup_staged(backup, BACKUP_CATALOG));
	if (code == EXIT_DONE)
		code = make_room(backup, directory, &from);
	const char *store = backup_format(backup, "%s/" STORE_FILE, from);
	return code != EXIT_DONE
	               ? code
	               : backup_install_cluster(backup, store, flag_given(arguments_of(backup), "--host-paths"));
}

/* --- the node --- */

/* It gets a session of its own, so that it outlives this command and its terminal. */
static int start_node(const char *const *argv, char **environment, pid_t *ret_pid)
{
	posix_spawnattr_t attributes;
	posix_spawn_file_actions_t files;
	posix_spawnattr_init(&attributes);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID);
	posix_spawn_file_actions_init(&files);
	posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
	posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
	int failure = posix_spawnp(ret_pid, argv[0], &files, &attributes, unconst(argv), environment);
	posix_spawn_file_actions_destroy(&files);
	posix_spawnattr_destroy(&attributes);
	return failure == 0 ? EXIT_DONE
	                    : backup_fail("cannot run %s: %s; start the node, and repeat this command", argv[0],
	                                  strerror(failure));
}

static int await_node(struct context *context, const char *const *argv, char **environment)
{
	struct client_options options = client_options_of(context);
	struct waiting waiting = {.context = context, .interval = BACKUP_POLL_MS};
	pid_t starter = 0;
	int status = 0;
	if (argv != NULL && start_node(argv, environment, &starter) != EXIT_DONE)
		return EXIT_FAILED;
	if (argv == NULL)
		fprintf(stderr,
		        "Start the node, for example with `clusterd --data-dir %s`.\n"
		        "Waiting for that node. If you interrupt this, repeat it when the node runs.\n",
		        context->data_dir);
	options.timeout = ANSWER_MS;
	do {
		struct client *client = NULL;
		bool listens = client_open(&options, &client, &context->error) == 0;
		client_close(client);
		if (listens)
			return EXIT_DONE;
		if (starter != 0)
			waitpid(starter, &status, WNOHANG);
	} while (status == 0 && wait_more(&waiting, NULL) == 0);
	backup_fail("the node has not started; start it, and repeat this command");
	return status != 0 ? EXIT_FAILED : EXIT_TIME;
}

/* A node is ready before the catalog lists it. Until then its volumes would count as away. */
static int await_listing(struct backup *backup)
{
	struct waiting waiting = {.context = context_of(backup), .interval = BACKUP_POLL_MS};
	const char *name = "";
	const char *listed = "";
	int code = ask(waiting.context, REQUEST(status, Status, .wait_ready = true), NULL);
	if (code == EXIT_DONE)
		code = backup_status(backup, "node", &name);
	while (code == EXIT_DONE && (code = backup_query(backup, NODE_IS_ALIVE, name, &listed)) == EXIT_DONE &&
	       listed[0] == '\0')
		code = wait_more(&waiting, "repeat this command when the node is ready");
	return code;
}

/* --- what is left --- */

/* A directory that the user has accepted during this recovery gets the volume's stamp. */
static int note_doubt(struct recovery *recovery, const struct backup_volume *volume, const char *doubt)
{
	struct backup *backup = recovery->backup;
	const char *key = backup_restored_key(backup, volume);
	const char *cluster, *accepted;
	if (backup_status(backup, "cluster", &cluster) || backup_get(backup, key, &accepted))
		return EXIT_FAILED;
	if (strcmp(accepted, cluster) == 0)
		return call_command(context_of(backup), "volume adopt", WORDS(volume->job, volume->name),
		                    WORDS("--task", volume->task)) ||
		       backup_put(backup, key, backup_format(backup, "%s done", cluster));
	NOTE_MISSING(recovery,
	             "%s: not restored, and the directory on %s %s. Stop its job, and run `clusterctl backup restore "
	             "--volume %s/%s --task %s --replace` with --repository; or accept the directory with `clusterctl "
	             "volume adopt %s %s --task %s`, and repeat this\n",
	             volume->label, volume->node, doubt, volume->job, volume->name, volume->task, volume->job,
	             volume->name, volume->task);
	recovery->in_doubt = true;
	return EXIT_DONE;
}

/* A directory that was there before may be a new disk, or be left from a drill. Only a survivor's cluster is expected to
 * have its volumes in place. */
static int note_existing(struct recovery *recovery, const struct backup_volume *volume, struct slice found)
{
	struct backup *backup = recovery->backup;
	const struct arguments *arguments = arguments_of(backup);
	const char *complaint = NULL;
	if (!flag_given(arguments, "--repository") ||
	    (flag_given(arguments, "--from") && !json_get_bool(found, "empty")))
		return EXIT_DONE;
	int code = backup_check_existing(backup, volume, found, &complaint);
	if (complaint != NULL)
		NOTE_MISSING(recovery, "%s\n", complaint);
	recovery->in_doubt |= complaint != NULL;
	return code;
}

static int note_newer_copies(struct recovery *recovery, const struct backup_volume *volume, bool *ret_found)
{
	struct backup *backup = recovery->backup;
	struct slice copies;
	int code = volume_find_newer_copies(context_of(backup), volume->job, volume->name,
	                                    (unsigned)strtoul(volume->task, NULL, 10), volume->node, volume->stamp,
	                                    &copies);
	JSON_EACH (copy, copies) {
		const char *node = backup_member(backup, copy, "node");
		if (*backup_member(backup, copy, "stamp") == '\0')
			NOTE_MISSING(recovery, "%s: %s does not answer, and may have a newer copy; repeat this\n",
			             volume->label, node);
		else
			NOTE_MISSING(recovery,
			             "%s: the copy on %s may be newer than that on %s. Choose it with `clusterctl "
			             "volume adopt %s %s --task %s --node %s`, or give it up by adopting the other; "
			             "then repeat this\n",
			             volume->label, node, volume->node, volume->job, volume->name, volume->task, node);
	}
	*ret_found = json_count(copies) > 0;
	return code;
}

static int note_volumes(struct recovery *recovery)
{
	struct backup *backup = recovery->backup;
	struct backup_volume *volumes;
	struct slice found;
	size_t count;
	int code = backup_list_volumes(backup, &volumes, &count);
	for (size_t i = 0; code == EXIT_DONE && i < count; i++) {
		const struct backup_volume *volume = &volumes[i];
		bool has_newer;
		code = note_newer_copies(recovery, volume, &has_newer);
		recovery->in_doubt |= has_newer || volume->node_id == 0;
		if (code != EXIT_DONE || has_newer)
			continue;
		if (volume->node_id == 0)
			NOTE_MISSING(recovery,
			             "%s: its node %s is away; repeat this with that node, or with --repository and "
			             "--node\n",
			             volume->label, volume->node);
		else if (backup_ask_volume(backup, volume, VOLUME_ACTION(MEASURE), "", &found) != 0)
			NOTE_MISSING(recovery,
			             "%s: it is not on %s; `clusterctl backup restore ID --volume %s/%s --task %s` "
			             "takes it from "
			             "another backup\n",
			             volume->label, volume->node, volume->job, volume->name, volume->task);
		else if (*backup_member(backup, found, "doubt") != '\0')
			code = note_doubt(recovery, volume, backup_member(backup, found, "doubt"));
		else
			code = note_existing(recovery, volume, found);
	}
	return code;
}

/* Reverses the escapes in a tag. */
static char *unescape(struct backup *backup, const char *tag)
{
	char *text = arena_alloc(&backup->arena, strlen(tag) + 1);
	for (char *at = text; *tag != '\0'; tag += *tag == '%' ? strnlen(tag, 3) : 1)
		*at++ = *(strncmp(tag, "%2C", 3) == 0 ? "," : tag);
	return text;
}

/* The restored directory has a new stamp, and may be on an heir of its node. The catalog may not track the path. */
static int adopt_path(struct backup *backup, const char *node, const char *self, char *path)
{
	Clusterd__Wire__ChangeHostPath body = CLUSTERD__WIRE__CHANGE_HOST_PATH__INIT;
	body.member = BACKUP_FIELD(node);
	body.path = path;
	int code = backup_ask(backup,
	                      strcmp(node, self) == 0 ? BACKUP_REQUEST(ADOPT_HOST_PATH, adopt_host_path, &body)
	                                              : BACKUP_REQUEST(FORGET_HOST_PATH, forget_host_path, &body),
	                      SLICE(""));
	return code == 0 || code == ERR_NOT_FOUND ? 0 : backup_fail("%s", backup->error.text);
}

/* Restores a host path if it is to be on this machine, and otherwise lists it. The cluster does not wait for a path that it
 * had given up. */
static int recover_path(struct recovery *recovery, const struct backup_snapshot *copy, bool was_given_up)
{
	struct backup *backup = recovery->backup;
	const struct arguments *arguments = arguments_of(backup);
	const char *key = backup_format(backup, "cluster_backup/restored/%s", copy->path);
	const char *heir = flag_value(arguments, "--node");
	const char *cluster, *self, *restored, *alive;
	char *node = unescape(backup, copy->path);
	char *path = strstr(node, ":/");
	if (path == NULL)
		return backup_fail("the tag path=%s names no host path", copy->path);
	*path++ = '\0';
	if (backup_status(backup, "cluster", &cluster) || backup_status(backup, "node", &self) ||
	    backup_get(backup, key, &restored) || backup_query(backup, NODE_IS_ALIVE, node, &alive))
		return EXIT_FAILED;
	if (strcmp(restored, cluster) == 0)
		return EXIT_DONE;
	bool wanted = flag_given(arguments, "--host-paths");
	const char *remedy = "repeat this on that node with --host-paths";
	if (wanted && strcmp(alive[0] == '\0' && heir != NULL ? heir : node, self) == 0) {
		bool has_data = backup_path_has_data(path);
		if (!has_data && backup_restore_path(backup, copy, path) == 0) {
			fprintf(stderr, "restored the host path %s on %s from the backup %s\n", path, self, copy->id);
			return adopt_path(backup, node, self, path) != 0 ? EXIT_FAILED
			                                                 : backup_put(backup, key, cluster);
		}
		remedy = backup_format(backup, "%s; repeat this when it is empty",
		                       has_data ? "it already has data" : backup->error.text);
	}
	if (was_given_up) {
		fprintf(stderr, "The former host path %s on %s was not restored; the backup %s has its last copy.\n",
		        path, node, copy->id);
		return EXIT_DONE;
	}
	NOTE_PAUSED(recovery, "host path %s on %s: %s, or accept it as it is with `clusterctl kv put '%s' %s`\n", path,
	            node, remedy, key, cluster);
	recovery->missing |= wanted;
	recovery->in_doubt = true;
	return EXIT_DONE;
}

static void recover_files(struct recovery *recovery, bool has_repository)
{
	if (has_repository && !recovery->has_all_files &&
	    backup_supply_files(recovery->backup, &recovery->damaged, &recovery->lost_files) != EXIT_DONE)
		NOTE_MISSING(recovery, "stored files: the search for lost ones has failed; repeat this\n");
	if (recovery->lost_files > 0)
		NOTE_MISSING(recovery, "%zu stored files: %s\n", recovery->lost_files,
		             has_repository ? "no backup has supplied them; " UNRESTORED_FILES_ADVICE
		                            : "for each, " LOST_FILE_ADVICE);
}

static int note_backup(struct recovery *recovery, const struct backup_outcome *outcome)
{
	const struct backup_snapshots *snapshots = &outcome->snapshots;
	const char *dumps;
	recovery->in_doubt |= outcome->needs_root != NULL || snapshots->count == 0;
	if (outcome->needs_root != NULL)
		NOTE_MISSING(recovery,
		             "the owners of files: run %s as root and repeat this, or give them up with `clusterctl "
		             "backup restore --volumes` and this --repository\n",
		             outcome->needs_root);
	int code = backup_query(recovery->backup, BACKUP_DUMP_NOTES, NULL, &dumps);
	for (size_t i = 0; code == EXIT_DONE && i < snapshots->count; i++) {
		if (backup_is_newest_of_path(snapshots, &snapshots->all[i]))
			code = recover_path(recovery, &snapshots->all[i],
			                    backup_is_superseded(snapshots, &snapshots->all[i]));
	}
	fputs(dumps, stderr);
	return code;
}

static int end_own_pause(struct recovery *recovery)
{
	struct backup *backup = recovery->backup;
	const char *marker = backup_format(backup, OWN_PAUSE, recovery->directory);
	if (access(marker, F_OK) != 0 || !flag_given(arguments_of(backup), "--repository") ||
	    flag_given(arguments_of(backup), "--paused"))
		return EXIT_DONE;
	if (recovery->in_doubt) {
		fputs("The cluster is paused until this command finds every volume restored or accepted.\n", stderr);
		return EXIT_DONE;
	}
	int code = call_command(context_of(backup), "setting set", WORDS("paused", "false"), NULL);
	if (code == EXIT_DONE && unlink(marker) != 0)
		code = backup_fail("cannot remove %s: %s", marker, strerror(errno));
	return code;
}

static int note_store(struct recovery *recovery)
{
	struct backup *backup = recovery->backup;
	int code = backup_tell(backup, REQUEST(list_copies, ListCopies, NO_FIELDS), SLICE(""));
	JSON_EACH (copy, code == EXIT_DONE ? copies_of_kind(backup->payload, "store") : SLICE("")) {
		if (json_is(json_get(copy, "state"), "unloaded"))
			NOTE_PAUSED(recovery, "the store: load that extension on %s, and then on the others\n",
			            backup_member(backup, copy, "node"));
	}
	return code;
}

static int note_cluster(struct recovery *recovery)
{
	struct backup *backup = recovery->backup;
	const char *text;
	bool paused = false;
	int code = backup_query(backup, META_VALUE, "awaited_nodes", &text);
	JSON_EACH (name, slice_of(text))
		NOTE_MISSING(recovery,
		             "node %s: start it with an empty data directory and --join, or give it up with "
		             "`clusterctl member "
		             "remove %s`\n",
		             backup_text(backup, name), backup_text(backup, name));
	if (code == EXIT_DONE)
		code = backup_tell(backup, REQUEST(list_secrets, ListSecrets, NO_FIELDS), SLICE(""));
	JSON_EACH (secret, code == EXIT_DONE ? json_get(backup->payload, "items") : SLICE("")) {
		if (!json_get_bool(secret, "readable"))
			NOTE_MISSING(recovery, "secret %s: give the nodes the old cluster secret, or put it again\n",
			             backup_member(backup, secret, "name"));
	}
	if (code == EXIT_DONE)
		code = note_store(recovery);
	if (code == EXIT_DONE)
		code = backup_query(backup, CLUSTER_IS_PAUSED, NULL, &text);
	if (code == EXIT_DONE && text[0] != '\0')
		NOTE_PAUSED(recovery, "jobs, schedules and steps: run `clusterctl setting set paused false`\n");
	if (code == EXIT_DONE && (code = backup_query(backup, BACKUP_SCHEDULE_SQL, NULL, &text)) == EXIT_DONE &&
	    text[0] != '\0')
		code = backup_is_paused(backup, &paused);
	if (paused) {
		NOTE_PAUSED(recovery, "backups: when all data is back, run `clusterctl backup resume`\n");
		fputs(BACKUP_TAKE_OVER_TEXT, stderr);
	}
	return code;
}

/* --- the command --- */

static int make_cluster(struct recovery *recovery, const char *id, char **environment)
{
	struct backup *backup = recovery->backup;
	const struct arguments *arguments = arguments_of(backup);
	const char *from = flag_value(arguments, "--from");
	const char **argv = arena_alloc(&backup->arena, ((size_t)arguments->rest_count + 1) * sizeof *argv);
	for (int i = 0; i < arguments->rest_count; i++)
		argv[i] = arguments->rest[i];
	bool may_resume = flag_given(arguments, "--host-paths") && !flag_given(arguments, "--paused");
	int code = from != NULL ? restore_survivor(backup, recovery->directory, from)
	                        : backup_restore_cluster(backup, id, &recovery->damaged, NULL, &may_resume);
	if (code != EXIT_DONE)
		return code;
	if (may_resume) /* If this fails, the pause is listed like any other. */
		mknod(backup_format(backup, OWN_PAUSE, recovery->directory), S_IFREG | 0600, 0);
	recovery->lost_files = count_missing_files(backup_staged(backup, BACKUP_CATALOG), recovery->directory);
	recovery->has_all_files = recovery->lost_files == 0 && recovery->damaged.count == 0;
	return await_node(context_of(backup), argv[0] != NULL ? argv : NULL, environment);
}

/* Only a cluster that a restore has made can be continued with. */
static int check_running_node(struct backup *backup, const char *directory)
{
	const char *restored = "";
	fprintf(stderr, "A node runs in %s, so its catalog is kept.\n", directory);
	if (backup_query(backup, CLUSTER_WAS_RESTORED, NULL, &restored) == EXIT_DONE && restored[0] != '\0')
		return EXIT_DONE;
	return backup_fail(
		"that node is not part of a working, recovered cluster; to replace its cluster, stop all nodes first");
}

/* A catalog from the repository names its own backup. That of a survivor does not know which one the user has chosen. */
static int keep_choice(struct backup *backup, const char **id)
{
	const char *cluster;
	if (backup_status(backup, "cluster", &cluster))
		return EXIT_FAILED;
	const char *key = backup_format(backup, "cluster_backup/chosen/%s", cluster);
	return **id != '\0' ? backup_put(backup, key, *id) : backup_get(backup, key, id);
}

static int recover(struct backup *backup)
{
	struct context *context = context_of(backup);
	const struct arguments *arguments = arguments_of(backup);
	struct recovery recovery = {.backup = backup, .directory = context->data_dir};
	struct backup_outcome outcome = {0};
	const char *node = flag_value(arguments, "--node");
	struct backup_selection selection = {arguments->value_count > 0 ? arguments->values[0] : "", "", "",
	                                     node != NULL ? node : "", .ret_outcome = &outcome};
	bool has_repository = flag_given(arguments, "--repository");
	if (context->data_dir == NULL ||
	    strcmp(context->address, backup_format(backup, "%s/clusterd.sock", context->data_dir)) != 0 ||
	    (!has_repository && (!flag_given(arguments, "--from") || node != NULL || selection.id[0] != '\0' ||
	                         flag_given(arguments, "--password-file") || flag_given(arguments, "--host-paths"))))
		return FAIL_WITH(
			EXIT_USAGE,
			"give --data-dir and no --address, and --repository or --from; ID, --node, --host-paths and "
			"--password-file need --repository");
	if (flag_given(arguments, "--without-store") && flag_given(arguments, "--from"))
		return FAIL_WITH(EXIT_USAGE, "--without-store cannot be combined with --from");
	size_t count = 0; /* The node must not inherit the variables that are set for restic. */
	while (environ[count] != NULL)
		count++;
	char **environment = memcpy(arena_alloc(&backup->arena, (count + 1) * sizeof *environ), environ,
	                            count * sizeof *environ);
	int code = has_repository ? backup_use_repository(backup) : EXIT_DONE;
	if (code == EXIT_DONE)
		code = lock_is_held(context->data_dir) ? check_running_node(backup, context->data_dir)
		                                       : make_cluster(&recovery, selection.id, environment);
	if (code == EXIT_DONE)
		code = await_listing(backup);
	if (code == EXIT_DONE && has_repository && flag_given(arguments, "--from"))
		code = keep_choice(backup, &selection.id);
	if (code == EXIT_DONE)
		recover_files(&recovery, has_repository);
	if (code == EXIT_DONE && has_repository)
		recovery.missing |= backup_restore_volumes(backup, &selection) != EXIT_DONE;
	if (code == EXIT_DONE)
		code = note_volumes(&recovery);
	if (code == EXIT_DONE && has_repository)
		code = note_backup(&recovery, &outcome);
	if (code == EXIT_DONE && (code = end_own_pause(&recovery)) == EXIT_DONE)
		code = note_cluster(&recovery);
	if (code == EXIT_DONE)
		fprintf(stderr, "%s\n%s",
		        recovery.list.size > 0 ? "Still paused or missing:" : "Nothing is paused or missing.",
		        buffer_string(&recovery.list));
	buffer_finish(&recovery.list);
	file_ids_finish(&recovery.damaged);
	return code != EXIT_DONE ? code : recovery.missing ? EXIT_FAILED : EXIT_DONE;
}
BACKUP_HANDLER(recover, recover)
