/* Restores volumes from the repository into a running cluster. It runs in a node's task, or in clusterctl if that has the
 * repository's password. */
#include "backup/backup.h"

#include "base/json_reader.h"
#include "records/namespace.h"
#include "records/root_daemon.h"

#include <time.h>

#define PIECE_SIZE (1U << 20)
#define ANSWER_MS 15000

struct history {
	struct backup_snapshots snapshots;
	const struct backup_snapshot *chosen;
	struct slice manifest;          /* of the chosen backup */
	bool only_checks;               /* nothing is imported */
	struct backup_outcome *outcome; /* may be NULL */
};

static bool is_replica_of(struct slice entry, const struct backup_volume *volume)
{
	return json_is(json_get(entry, "job"), volume->job) && json_is(json_get(entry, "name"), volume->name);
}

/* A replica that did not exist at the time of the backup gets the copy of another. */
static bool find_entry(struct slice manifest, const struct backup_volume *volume, struct slice *ret_entry)
{
	bool found = false;
	JSON_EACH (entry, manifest) {
		if (is_replica_of(entry, volume) && (json_is(json_get(entry, "task"), volume->task) ||
		                                     (!found && json_get_bool(entry, "any_replica")))) {
			*ret_entry = entry;
			found = true;
		}
	}
	return found;
}

/* A backup may lack a volume because its node was away, or because it was deleted. The one before it is then used. */
static int find_copy(struct backup *backup, const struct history *history, const struct backup_volume *volume,
                     const char **ret_id, struct slice *ret_manifest, struct slice *ret_entry)
{
	const struct backup_snapshot *end = history->snapshots.all + history->snapshots.count;
	struct slice manifest = history->manifest;
	for (const struct backup_snapshot *one = history->chosen; one < end; one++) {
		if (!one->is_last)
			continue;
		if (one != history->chosen && backup_read_manifest(backup, one, &manifest) != EXIT_SUCCESS)
			return EXIT_FAILURE;
		*ret_id = one->id;
		*ret_manifest = manifest;
		if (find_entry(manifest, volume, ret_entry))
			return EXIT_SUCCESS;
	}
	return backup_fail("no backup up to %s has %s", history->chosen->id, volume->label);
}

struct import {
	struct backup_volume volume; /* on the node that gets it */
	Clusterd__Wire__ContinueVolume next;
};

/* Sends all but the empty piece that completes the import. That begins late, since a node discards it when it is idle. */
static int send_archive(struct backup *backup, void *context, struct backup_stream *stream)
{
	static char piece[PIECE_SIZE];
	struct import *import = context;
	struct slice begun;
	int code = 0;
	for (size_t size; code == 0 && (size = backup_read(stream, piece, sizeof piece)) > 0;
	     import->next.offset += size) {
		if (import->next.offset == 0 &&
		    (code = backup_ask_volume(backup, &import->volume, VOLUME_ACTION(IMPORT), "", &begun)) == 0)
			import->next.transfer = strtoull(backup_member(backup, begun, "transfer"), NULL, 10);
		if (code == 0)
			code = backup_ask_patiently(backup,
			                            BACKUP_REQUEST(CONTINUE_VOLUME, continue_volume, &import->next),
			                            (struct slice){piece, size});
	}
	return code;
}

const char *backup_time_name(struct backup *backup)
{
	char name[32];
	struct tm parts;
	strftime(name, sizeof name, "%Y%m%dT%H%M%SZ", gmtime_r(&(time_t){time(NULL)}, &parts));
	return backup_format(backup, "%s", name);
}

/* Returns an ERR_ code. See BACKUP_KEY_QUESTION. */
static int confirm_client(struct backup *backup)
{
	static const char sql[] = "SELECT 1 FROM job WHERE id = CAST(?1 AS INTEGER) AND key GLOB '" BACKUP_ATTENDED
				  "*'";
	const char *open = "";
	int code = backup->job != NULL ? backup_query(backup, sql, backup->job, &open) : EXIT_SUCCESS;
	if (code == EXIT_SUCCESS && open[0] == '\0')
		return 0;
	const char *key = backup_format(backup, BACKUP_KEY_QUESTION "%s", backup->job);
	if (code == EXIT_SUCCESS)
		code = backup_put(backup, key, "open");
	for (msec left = ANSWER_MS; code == EXIT_SUCCESS && left > 0; left -= BACKUP_POLL_MS) {
		backup_sleep(BACKUP_POLL_MS);
		if ((code = backup_get(backup, key, &open)) == EXIT_SUCCESS && open[0] == '\0')
			return 0;
	}
	backup_put(backup, key, NULL);
	return error_set(&backup->error, ERR_CLOSED, "the command that asked for it no longer answers");
}

/* Returns an ERR_ code. `beside` has the restored files, and afterwards the old ones. */
static int swap(struct backup *backup, const struct backup_volume *volume, const struct backup_volume *beside)
{
	Clusterd__Wire__VolumeFiles body = CLUSTERD__WIRE__VOLUME_FILES__INIT;
	body.node = beside->node_id;
	body.job = BACKUP_FIELD(volume->job);
	body.name = BACKUP_FIELD(volume->name);
	body.other = BACKUP_FIELD(beside->name);
	body.task = (uint32_t)strtoul(volume->task, NULL, 10);
	body.action = VOLUME_ACTION(SWAP);
	int code = confirm_client(backup);
	if (code != 0) {
		struct error reason = backup->error;
		backup_ask_volume(backup, beside, VOLUME_ACTION(DELETE), "", &(struct slice){0});
		backup->error = reason;
		return code;
	}
	code = backup_ask(backup, BACKUP_REQUEST(BEGIN_VOLUME, begin_volume, &body), SLICE(""));
	fprintf(stderr, "%s; remove it with `clusterctl volume delete %s %s --task %s --node %s`\n",
	        code == 0 ? "the old copy is kept" : "the other copy is kept", volume->job, beside->name, volume->task,
	        beside->node);
	fprintf(stderr, "to use it instead, run `clusterctl volume adopt %s %s --task %s --node %s --from %s`\n",
	        volume->job, volume->name, volume->task, beside->node, beside->name);
	return code;
}

/* What the volume's node has under this name, for the same job and task. */
static struct volume_copy copy_on_node(struct backup *backup, const struct backup_volume *volume, const char *name)
{
	struct backup_volume all = *volume;
	struct slice list;
	all.name = "";
	if (backup_ask_volume(backup, &all, VOLUME_ACTION(MEASURE), "", &list) != 0)
		return (struct volume_copy){0};
	return volume_copy_find(list, name, (uint32_t)strtoul(volume->task, NULL, 10));
}

/* Whether the directory on that node is marked as outdated. A restore then sets it aside, as with --replace. */
static bool is_outdated(struct backup *backup, const struct backup_volume *volume)
{
	return copy_on_node(backup, volume, volume->name).outdated;
}

/* The name has the time in seconds, so an earlier restore may have taken it. */
static const char *name_old_copy(struct backup *backup, const struct backup_volume *volume)
{
	for (;;) {
		const char *name = backup_format(backup, "%.100s-old-%s", volume->name, backup_time_name(backup));
		if (!copy_on_node(backup, volume, name).exists)
			return name;
		backup_sleep(1000);
	}
}

/* Nobody has given up the copy that a restored catalog names, so it must count as newer if its machine returns. Neither
 * does a backup replace the writes on a node that is away, so that copy is recorded as of before its first use. */
static int prepare_stamp(struct backup *backup, struct backup_volume *volume)
{
	bool just_restored = false;
	int code = backup_is_paused(backup, &just_restored);
	if ((just_restored || volume->node_id == 0) && volume->stamp != NULL) {
		struct volume_stamp stamp = volume_stamp_parse(slice_of(volume->stamp));
		stamp.versions[0].counter = 0;
		stamp = just_restored ? volume_stamp_of_backup(&stamp) : stamp;
		volume->stamp = volume_stamp_print(&stamp, arena_alloc(&backup->arena, VOLUME_STAMP_SIZE));
	}
	return code;
}

/* Removes a directory that was imported in vain. It stays if the catalog has the volume on that node, where a task may have
 * used it, and after an error such as a timeout, which leaves open whether the catalog will change. */
static void discard_refused(struct backup *backup, const struct backup_volume *imported, int code)
{
	static const char sql[] = "SELECT node FROM volume WHERE created AND job || '/' || name || '.' || task = ?1";
	const char *key = backup_format(backup, "%s/%s.%lu", imported->job, imported->name,
	                                strtoul(imported->task, nullptr, 10));
	const char *node;
	if ((code != ERR_CONFLICT && code != ERR_INVALID && code != ERR_DENIED && code != ERR_NOT_FOUND) ||
	    backup_query(backup, sql, key, &node) != EXIT_SUCCESS || strcmp(node, imported->node) == 0)
		return;
	code = backup_ask_volume(backup, imported, VOLUME_ACTION(DELETE), "", &(struct slice){0});
	if (code != 0 && code != ERR_NOT_FOUND)
		backup_fail("cannot remove the imported copy from %s: %s", imported->node, backup->error.text);
}

/* Does what `volume import` does, with the archive of one of restic's snapshots. */
static int import_snapshot(struct backup *backup, const struct backup_volume *volume, const char *node,
                           const char *snapshot, bool replace)
{
	static const char sql[] = "SELECT max(id) FROM node WHERE name = ?1 AND state = 'alive'";
	static const char path[] = "/" BACKUP_ARCHIVE;
	struct import import = {*volume, CLUSTERD__WIRE__CONTINUE_VOLUME__INIT};
	Clusterd__Wire__ChangeVolume change = CLUSTERD__WIRE__CHANGE_VOLUME__INIT;
	struct slice adopted = SLICE("");
	const char *id;
	if (backup_query(backup, sql, node, &id) || prepare_stamp(backup, &import.volume))
		return EXIT_FAILURE;
	if (id[0] == '\0')
		return backup_fail("cannot restore %s: there is no live node named %s; see `clusterctl node status`",
		                   volume->label, node);
	import.next.node = import.volume.node_id = strtoull(id, NULL, 10);
	import.volume.node = node;
	replace = replace || is_outdated(backup, &import.volume);
	if (replace)
		import.volume.name = name_old_copy(backup, &import.volume);
	change.job = BACKUP_FIELD(volume->job);
	change.name = BACKUP_FIELD(volume->name);
	change.task = (uint32_t)strtoul(volume->task, NULL, 10);
	change.move_to = BACKUP_FIELD(node);
	int code = backup_try_restic(backup,
	                             (struct restic_call){.words = WORDS("dump", "--no-lock", "--", snapshot, path),
	                                                  .drain = send_archive,
	                                                  .context = &import});
	if (code == 0 && !replace)
		code = confirm_client(backup);
	/* If the volume's node has returned meanwhile, going on would mark its newer copy as outdated. */
	if (code == 0 && volume->node != NULL && volume->node_id == 0 &&
	    backup_query(backup, sql, volume->node, &id) == EXIT_SUCCESS && id[0] != '\0' &&
	    strcmp(node, volume->node) != 0)
		code = error_set(&backup->error, ERR_CONFLICT, "its node %s has returned; repeat this command",
		                 volume->node);
	if (code == 0)
		code = backup_ask_patiently(backup, BACKUP_REQUEST(CONTINUE_VOLUME, continue_volume, &import.next),
		                            SLICE(""));
	bool has_new_directory = code == 0 && !replace;
	if (code == 0 && replace)
		code = swap(backup, volume, &import.volume);
	import.volume.name = volume->name;
	if (code == 0)
		code = backup_ask_volume(backup, &import.volume, VOLUME_ACTION(ADOPT), "", &adopted);
	change.stamp = BACKUP_FIELD(backup_member(backup, adopted, "stamp"));
	if (code == 0)
		code = backup_ask(backup, BACKUP_REQUEST(CHANGE_VOLUME, change_volume, &change), SLICE(""));
	if (code == 0)
		return EXIT_SUCCESS;
	backup_fail("cannot restore %s: %s", volume->label, backup->error.text);
	if (has_new_directory)
		discard_refused(backup, &import.volume, code);
	return EXIT_FAILURE;
}

const char *backup_restored_key(struct backup *backup, const struct backup_volume *volume)
{
	return backup_format(backup, "cluster_backup/restored/%s/%s/%s", volume->job, volume->name, volume->task);
}

/* `volume adopt` knows only the short names of its namespace, and can write only there. */
static const char *adopted_key(struct backup *backup, const struct backup_volume *volume)
{
	struct slice job = slice_of(volume->job), name = slice_of(volume->name);
	struct backup_volume shortened = {
		.job = name_short(job).data, .name = name_short(name).data, .task = volume->task};
	return backup_format(backup, "%.*s%.*s%s", SLICE_ARGS(name_prefix(job)), SLICE_ARGS(name_prefix(name)),
	                     backup_restored_key(backup, &shortened));
}

int backup_check_existing(struct backup *backup, const struct backup_volume *volume, struct slice found,
                          const char **ret_complaint)
{
	const char *key = backup_restored_key(backup, volume);
	const char *cluster = "";
	const char *restored = "";
	int code = backup_status(backup, "cluster", &cluster);
	if (code == EXIT_SUCCESS)
		code = backup_get(backup, key, &restored);
	if (code == EXIT_SUCCESS && strstr(restored, cluster) != restored)
		code = backup_get(backup, adopted_key(backup, volume), &restored);
	*ret_complaint = NULL;
	const char *doubt = backup_member(backup, found, "doubt");
	if (code == EXIT_SUCCESS && (strstr(restored, cluster) != restored || doubt[0] != '\0'))
		*ret_complaint = backup_format(
			backup,
			"%s: not restored, because %s already had a directory for it%s. Stop its job, and run "
			"`clusterctl backup restore --volume %s/%s --task %s --replace` with this --repository; "
			"or accept the directory with `clusterctl volume adopt %s %s --task %s`",
			volume->label, volume->node, json_get_bool(found, "empty") ? ", which is empty" : "",
			volume->job, volume->name, volume->task, volume->job, volume->name, volume->task);
	return code;
}

/* A cluster that was just restored expects its volumes from the backup. `recover` lists the others itself. */
static int keep_existing(struct backup *backup, const struct backup_volume *volume, struct slice found,
                         const struct backup_selection *selection)
{
	const char *complaint = NULL;
	bool just_restored = false;
	int code = selection->ret_outcome == NULL ? backup_is_paused(backup, &just_restored) : EXIT_SUCCESS;
	if (just_restored || (selection->ret_outcome == NULL && *backup_member(backup, found, "doubt") != '\0'))
		code = backup_check_existing(backup, volume, found, &complaint);
	if (complaint != NULL)
		return backup_fail("%s", complaint);
	if (code == EXIT_SUCCESS)
		fprintf(stderr, "kept %s, which exists on %s\n", volume->label, volume->node);
	return code;
}

static int check_owners(struct backup *backup, const struct history *history, const struct backup_volume *volume,
                        const char *node, const char *snapshot)
{
	bool by_root = false;
	for (size_t i = 0; i < history->snapshots.count; i++)
		by_root |= history->snapshots.all[i].by_root &&
		           strncmp(history->snapshots.all[i].snapshot, snapshot, strlen(snapshot)) == 0;
	if (!by_root || strcmp(backup_node_is_root(backup, node), "false") != 0)
		return EXIT_SUCCESS;
	fprintf(stderr,
	        "warning: %s comes from a root daemon, and %s cannot keep the owners of its files; run that node as "
	        "root" ROOT_DAEMON_HINT ", and restore it again\n",
	        volume->label, node);
	if (history->outcome == NULL)
		return EXIT_SUCCESS;
	history->outcome->needs_root = node;
	return EXIT_FAILURE;
}

/* Makes the checks of `volume move`. Only one volume that would take an active job to another node is refused: a job that
 * is stopped can be changed first, and after a disaster the data must come back in any case. */
static int check_start(struct backup *backup, const struct backup_volume *volume, const char *node, bool moves,
                       bool alone)
{
	Clusterd__Wire__PlanMove wanted = CLUSTERD__WIRE__PLAN_MOVE__INIT;
	Clusterd__Wire__VolumeFiles target = CLUSTERD__WIRE__VOLUME_FILES__INIT;
	bool just_restored = false;
	if (backup_is_paused(backup, &just_restored) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	target.job = wanted.job = BACKUP_FIELD(volume->job);
	target.name = wanted.name = BACKUP_FIELD(volume->name);
	target.task = wanted.task = (uint32_t)strtoul(volume->task, NULL, 10);
	wanted.to = BACKUP_FIELD(node);
	int code = backup_ask(backup, BACKUP_REQUEST(PLAN_MOVE, plan_move, &wanted), SLICE("restore"));
	struct slice plan = slice_of(code == 0 ? arena_string(&backup->arena, backup->payload) : "");
	target.node = (uint64_t)json_get_number(plan, "target");
	target.action = VOLUME_ACTION(SURVEY);
	JSON_EACH (job, json_get(plan, "jobs")) {
		const char *name = backup_member(backup, job, "name"), *refusal = backup_member(backup, job, "refusal");
		struct slice order = slice_of(backup_member(backup, job, "order"));
		if (refusal[0] == '\0' && code == 0 &&
		    (code = backup_ask(backup, BACKUP_REQUEST(BEGIN_VOLUME, begin_volume, &target), order)) == 0)
			refusal = backup_member(backup, backup->payload, "refusal");
		if (refusal[0] != '\0' && moves && alone && !just_restored && json_get_bool(job, "active"))
			return backup_fail("job %s could not start on %s: %s; to restore %s there anyway, stop the job",
			                   name, node, refusal, volume->label);
		if (refusal[0] != '\0')
			fprintf(stderr, "warning: job %s could not start on %s: %s\n", name, node, refusal);
		JSON_EACH (path, moves ? json_get(job, "host_paths") : SLICE(""))
			fprintf(stderr, "warning: job %s writes to %s, whose files do not come to %s with the volume\n",
			        name, json_keep(&backup->arena, path), node);
	}
	JSON_EACH (other, alone ? json_get(plan, "volumes") : SLICE("")) {
		if (!is_replica_of(other, volume) && !json_is(json_get(other, "node"), node))
			fprintf(stderr, "warning: a task will wait until the volume %s/%s is on %s too\n",
			        backup_member(backup, other, "job"), backup_member(backup, other, "name"), node);
	}
	if (code != 0)
		fprintf(stderr, "warning: cannot tell whether a task could start with %s: %s\n", volume->label,
		        backup->error.text);
	return EXIT_SUCCESS;
}

/* `node` may be "", for the node that had it. A skipped volume is only created for the sake of a whole cluster. */
static int import(struct backup *backup, const struct history *history, const struct backup_volume *volume,
                  const char *node, bool alone, bool replace)
{
	struct slice entry = SLICE("{}");
	const char *id = "";
	int code = find_copy(backup, history, volume, &id, &(struct slice){0}, &entry);
	if (code != EXIT_SUCCESS || history->only_checks)
		return code;
	bool skipped = strcmp(backup_member(backup, entry, "method"), "skip") == 0;
	if (skipped && alone)
		return backup_fail(
			"the backup %s has skipped %s; name an earlier one from `clusterctl backup list`, or "
			"let the task start empty with `clusterctl volume forget`",
			id, volume->label);
	if (node[0] == '\0' && !json_is(json_get(entry, "task"), volume->task))
		return backup_fail("the backup %s has no node for %s; name one with --node", id, volume->label);
	node = node[0] != '\0' ? node : backup_member(backup, entry, "node");
	if (!skipped &&
	    check_owners(backup, history, volume, node, backup_member(backup, entry, "snapshot")) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	bool moves = strcmp(node, volume->node != NULL ? volume->node : backup_member(backup, entry, "node")) != 0;
	if (check_start(backup, volume, node, moves, alone) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	/* A task that waits for a missing volume starts as soon as that is there. */
	code = replace || skipped ? EXIT_SUCCESS : backup_restore_keys_if_alone(backup, volume, entry);
	if (code == EXIT_SUCCESS)
		code = import_snapshot(backup, volume, node, backup_member(backup, entry, "snapshot"), replace);
	if (code == EXIT_SUCCESS && replace)
		code = backup_restore_keys_if_alone(backup, volume, entry);
	if (code == EXIT_SUCCESS && skipped)
		fprintf(stderr, "created %s empty on %s, because the backup %s has skipped it\n", volume->label, node,
		        id);
	else if (code == EXIT_SUCCESS)
		fprintf(stderr, "restored %s on %s from the %sbackup %s%s\n", volume->label, node,
		        strcmp(id, history->chosen->id) != 0 ? "earlier " : "", id,
		        *backup_member(backup, entry, "method") == '\0'
		                ? "; it was copied live and is possibly inconsistent"
		                : "");
	const char *cluster;
	if (code == EXIT_SUCCESS && (code = backup_status(backup, "cluster", &cluster)) == EXIT_SUCCESS)
		code = backup_put(backup, backup_restored_key(backup, volume),
		                  backup_format(backup, "%s done", cluster));
	return code;
}

static int restore_if_missing(struct backup *backup, const struct history *history, const struct backup_volume *volume,
                              const struct backup_selection *selection)
{
	bool alone = selection->volume[0] != '\0';
	struct slice found;
	if (volume->node_id == 0 && selection->node[0] == '\0')
		return backup_fail("cannot restore %s: its node %s is not alive; start it, or %s", volume->label,
		                   volume->node,
		                   selection->replace ? "give up that copy with `clusterctl volume forget`"
		                                      : "name another with --node");
	if (volume->node_id == 0)
		return import(backup, history, volume, selection->node, alone, false);
	int code = backup_ask_volume(backup, volume, VOLUME_ACTION(MEASURE), "", &found);
	if (code == ERR_NOT_FOUND ||
	    (code == 0 && !selection->replace && !json_get_bool(found, "mounted") && is_outdated(backup, volume)))
		return import(backup, history, volume,
		              alone && selection->node[0] != '\0' ? selection->node : volume->node, alone, false);
	if (code != 0)
		return backup_fail("cannot restore %s: %s", volume->label, backup->error.text);
	if (alone && json_get_bool(found, "mounted"))
		return backup_fail(
			"%s is a mount point on %s, which cannot be replaced; stop its job, unmount it, repeat "
			"this with --replace, move the restored files to that disk, and mount it again",
			volume->label, volume->node);
	JSON_EACH (user, slice_of(selection->replace ? volume->users : "")) {
		if (json_get_number(user, "allocation") != 0)
			return backup_fail("%s is in use; run `clusterctl job stop %s --wait` first", volume->label,
			                   backup_member(backup, user, "name"));
	}
	if (alone && selection->replace)
		return import(backup, history, volume, volume->node, true, true);
	if (alone)
		return backup_fail(
			"%s exists on %s, and a restore never overwrites a volume; stop the job, and add --replace",
			volume->label, volume->node);
	return keep_existing(backup, volume, found, selection);
}

/* A restored cluster takes its volumes from the backup that its catalog came from. A salvaged catalog may name a run that
 * has left no backup; the newest one before it is then used. Whoever asks for one volume may expect the newest backup
 * instead, and so has to name one if the two differ. */
static int open_history(struct backup *backup, const struct backup_selection *selection, struct history *history)
{
	const struct backup_snapshot *newest = NULL;
	const char *id = selection->id;
	const char *origin = "";
	bool paused = false;
	int code = backup_get(backup, BACKUP_KEY_ORIGIN, &origin);
	if (code == EXIT_SUCCESS && id[0] == '\0')
		code = backup_is_paused(backup, &paused);
	if (code != EXIT_SUCCESS || (code = backup_load_history(backup, NULL)) != EXIT_SUCCESS ||
	    (code = backup_read_snapshots(backup, &history->snapshots)) != EXIT_SUCCESS)
		return code;
	struct backup_snapshots own = backup_select(backup, &history->snapshots, origin, backup->history);
	for (size_t i = 0; i < own.count; i++) {
		if (own.all[i].is_last && (id[0] == '\0' || strcmp(own.all[i].id, id) == 0))
			id = own.all[i].snapshot;
	}
	if (selection->id[0] == '\0')
		backup_warn_of_others(&history->snapshots, origin, backup->history);
	if (id[0] == '\0' && origin[0] != '\0')
		return backup_fail("the repository has no backup of this cluster; name another by its id from "
		                   "`clusterctl backup list --repository …`");
	code = backup_choose(&history->snapshots, id, "", &history->chosen);
	if (code == EXIT_SUCCESS && selection->id[0] == '\0')
		backup_warn_of_future(&history->snapshots, history->chosen->origin);
	if (code == EXIT_SUCCESS && selection->id[0] == '\0' && origin[0] == '\0')
		backup_warn_of_others(&history->snapshots, history->chosen->origin, history->chosen->history);
	if (code == EXIT_SUCCESS && paused && selection->volume[0] != '\0')
		code = backup_choose(&history->snapshots, "", history->chosen->origin, &newest);
	if (newest != NULL && newest != history->chosen)
		return backup_fail("this restored cluster has the state of the backup %s, but the newest is %s; "
		                   "add one of these ids to the command",
		                   history->chosen->id, newest->id);
	if (code != EXIT_SUCCESS)
		return code;
	backup_narrow(backup, &history->snapshots, &history->chosen);
	return backup_read_manifest(backup, history->chosen, &history->manifest);
}

/* Gives every replica its copy: those that have a volume now, and those that had one in `manifest`. A replica that kept
 * newer data would overrule the others, so nothing is changed unless all of the former can be restored. The keys
 * come first, so that after an interruption the job can tell which replicas were not restored. */
static int restore_replicas(struct backup *backup, struct history history, struct slice manifest,
                            struct backup_volume wanted, const struct backup_selection *selection)
{
	struct backup_volume *volumes;
	struct slice any = {0};
	size_t count;
	int code = backup_list_volumes(backup, &volumes, &count);
	if (selection->node[0] != '\0')
		return backup_fail("this restores every replica of %s; with --node, name one with --task",
		                   selection->volume);
	for (size_t i = 0; i < 2 * count && code == EXIT_SUCCESS; i++) {
		const struct backup_volume *volume = &volumes[i < count ? i : i - count];
		history.only_checks = i < count;
		if (i == count && selection->replace && find_entry(manifest, &wanted, &any))
			code = confirm_client(backup) == 0 ? backup_restore_keys(backup, any)
			                                   : backup_fail("%s", backup->error.text);
		if (code == EXIT_SUCCESS && strcmp(volume->job, wanted.job) == 0 &&
		    strcmp(volume->name, wanted.name) == 0)
			code = restore_if_missing(backup, &history, volume, selection);
	}
	JSON_EACH (entry, code == EXIT_SUCCESS ? manifest : SLICE("")) {
		size_t i = 0;
		wanted.task = backup_member(backup, entry, "task");
		wanted.label = backup_format(backup, "volume %s of task %s", selection->volume, wanted.task);
		while (i < count && strcmp(volumes[i].label, wanted.label) != 0)
			i++;
		if (i == count && is_replica_of(entry, &wanted) &&
		    import(backup, &history, &wanted, "", true, false) != EXIT_SUCCESS)
			code = EXIT_FAILURE;
	}
	return code;
}

static int restore_one(struct backup *backup, const struct history *history, const struct backup_volume *volumes,
                       size_t count, const struct backup_selection *selection)
{
	size_t slash = strcspn(selection->volume, "/");
	struct backup_volume wanted = {.job = arena_string(&backup->arena, (struct slice){selection->volume, slash}),
	                               .name = selection->volume + slash + (selection->volume[slash] != '\0'),
	                               .task = selection->task[0] != '\0' ? selection->task : "0"};
	wanted.label = backup_format(backup, "volume %s of task %s", selection->volume, wanted.task);
	struct slice manifest = {0};
	struct slice entry = SLICE("{}");
	if (selection->task[0] == '\0' &&
	    find_copy(backup, history, &wanted, &(const char *){NULL}, &manifest, &entry) != EXIT_SUCCESS)
		return EXIT_FAILURE;
	if (json_get_bool(entry, "any_replica"))
		return restore_replicas(backup, *history, manifest, wanted, selection);
	for (size_t i = 0; i < count; i++) {
		if (strcmp(volumes[i].label, wanted.label) == 0)
			return restore_if_missing(backup, history, &volumes[i], selection);
	}
	return import(backup, history, &wanted, selection->node, true, false);
}

int backup_restore_volumes(struct backup *backup, const struct backup_selection *selection)
{
	struct history history = {.outcome = selection->ret_outcome};
	struct backup_volume *volumes;
	size_t count;
	size_t failed = 0;
	if (confirm_client(backup) != 0)
		return backup_fail("nothing was restored: %s", backup->error.text);
	int code = open_history(backup, selection, &history);
	if (code == EXIT_SUCCESS)
		code = backup_list_volumes(backup, &volumes, &count);
	if (code != EXIT_SUCCESS)
		return code;
	if (history.outcome != NULL)
		history.outcome->snapshots = history.snapshots;
	if (selection->volume[0] != '\0')
		return restore_one(backup, &history, volumes, count, selection);
	if (count == 0)
		fprintf(stderr, "the cluster has no volumes; name one of the backup with --volume\n");
	else if (history.outcome == NULL)
		fprintf(stderr,
		        "a volume that was deleted or forgotten is restored only if you name it with --volume\n");
	for (size_t i = 0; i < count; i++)
		failed += restore_if_missing(backup, &history, &volumes[i], selection) != EXIT_SUCCESS;
	return failed == 0 ? EXIT_SUCCESS : backup_fail("%zu of %zu volumes were not restored", failed, count);
}
