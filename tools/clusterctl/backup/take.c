/* One run of the backup job. The catalog is read first, so no volume is older than the workflows that wrote to it:
 * after a restore a step may run again, but none is missing from a volume. */
#include "backup.h"

#include "base/json.h"
#include "files.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define HASH_DIGITS 64

int backup_await_turn(struct backup *backup)
{
	static const char sql[] = "SELECT id FROM job WHERE finished_ms IS NULL AND type <> 'periodic' AND running > 0"
				  " AND name IN ('" BACKUP_JOB "', '" BACKUP_TOOL_JOB "') AND id < CAST(?1 AS INTEGER)";
	const char *earlier;
	int code;
	while ((code = backup_query(backup, sql, getenv("CLUSTERD_JOB"), &earlier)) == EXIT_DONE && earlier[0] != '\0')
		sleep(1);
	return code;
}

static const char *staged(struct backup *backup, const char *name)
{
	return backup_format(backup, "%s/%s", backup->stage, name);
}

/* `snapshot save` leaves out the programs of `submit`. The source of such a job has the hash of its program. */
static int save_programs(struct backup *backup)
{
	static const char sql[] = "SELECT group_concat(DISTINCT p.source) FROM job AS j JOIN process AS p"
				  " USING (name, version) WHERE j.finished_ms IS NULL AND instr(p.source, 'sha256')";
	const char *directory = staged(backup, BACKUP_CATALOG ".files");
	const char *at;
	int code = backup_query(backup, sql, NULL, &at);
	while (code == EXIT_DONE && (at = strstr(at, "sha256")) != NULL) {
		at += strlen("sha256");
		at += strspn(at, "\": \t\n");
		if (strspn(at, "0123456789abcdef") != HASH_DIGITS)
			continue;
		const char *hash = arena_string(&backup->arena, (struct slice){at, HASH_DIGITS});
		mkdir(directory, 0700); /* if this fails, so does the download */
		int result = download_file(backup->context, hash, backup_format(backup, "%s/%s", directory, hash),
		                           0600);
		if (result != 0 && result != ERR_NOT_FOUND) /* the hash may be that of an image in a registry */
			code = report(backup->context);
	}
	return code;
}

static int has_store(struct backup *backup, const char *node, bool *ret_loaded)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice extension;
	const char *list;
	int code = backup_call(backup,
	                       (struct backup_call){.command = "extension list",
	                                            .options = WORDS("--node", node),
	                                            .purpose = backup_format(backup, "look for the store on %s", node)},
	                       &list);
	bool valid = code == EXIT_DONE && json_check(slice_of(list), NULL) == 0;
	for (json_iterate(&iterator, json_trim(slice_of(valid ? list : "[]"))); json_next(&iterator, &key, &extension);)
		*ret_loaded = *ret_loaded || strcmp(backup_member(backup, extension, "name"), "store") == 0;
	return code;
}

static int save_replica(struct backup *backup, const char *node)
{
	int code = backup_call(backup,
	                       (struct backup_call){.command = "store backup",
	                                            .words = WORDS(staged(backup, BACKUP_STORE)),
	                                            .options = WORDS("--node", node),
	                                            .purpose = "save the store"},
	                       NULL);
	return code != EXIT_DONE ? code : backup_put(backup, BACKUP_KEY_STORE, node);
}

/* No live node has the store. If its node is only away, this backup must not replace those that have the store. */
static int check_store_is_unused(struct backup *backup)
{
	static const char sql[] = "SELECT value FROM kv WHERE key = ?1"
				  " AND NOT EXISTS (SELECT 1 FROM node WHERE name = kv.value AND state = 'alive')";
	const char *away;
	int code = backup_query(backup, sql, BACKUP_KEY_STORE, &away);
	if (code == EXIT_DONE && away[0] != '\0')
		return backup_fail(
			"cannot save the store: its node %s is not alive; if the store is permanently lost, run "
			"`clusterctl kv delete " BACKUP_KEY_STORE "`",
			away);
	return code;
}

/* Saves the first replica that can be read. */
static int save_store(struct backup *backup)
{
	struct json_iterator iterator;
	struct slice key;
	struct slice name;
	const char *nodes;
	int code = backup_query(backup, "SELECT json_group_array(name) FROM node WHERE state = 'alive'", NULL, &nodes);
	for (json_iterate(&iterator, slice_of(code == EXIT_DONE ? nodes : "[]")); json_next(&iterator, &key, &name);) {
		const char *node = backup_text(backup, name);
		bool loaded = false;
		if (has_store(backup, node, &loaded) != EXIT_DONE)
			code = EXIT_FAILED;
		if (loaded && (code = save_replica(backup, node)) == EXIT_DONE)
			return code;
	}
	return code != EXIT_DONE ? code : check_store_is_unused(backup);
}

/* Fails only without a catalog. Anything else that is missing makes the backup incomplete. */
static int save_cluster(struct backup *backup, struct backup_tally *tally)
{
	const char *catalog = staged(backup, BACKUP_CATALOG);
	if (mkdir(staged(backup, BACKUP_DIRECTORY), 0700) != 0)
		return backup_fail("cannot create a directory in %s: %s", backup->stage, strerror(errno));
	int code = backup_call(backup,
	                       (struct backup_call){.command = "snapshot save",
	                                            .words = WORDS(catalog),
	                                            .options = WORDS("--with-files", ""),
	                                            .purpose = "save the catalog and the stored files"},
	                       NULL);
	if (access(catalog, F_OK) != 0)
		return EXIT_FAILED;
	tally->failed += code != EXIT_DONE;
	tally->failed += save_programs(backup) != EXIT_DONE;
	tally->failed += save_store(backup) != EXIT_DONE;
	return EXIT_DONE;
}

static int commit(struct backup *backup, const char *origin, const char *id, struct slice manifest,
                  const struct backup_tally *tally)
{
	const char *path = staged(backup, BACKUP_MANIFEST);
	FILE *file = fopen(path, "we");
	bool written = file != NULL && fwrite(manifest.data, 1, manifest.size, file) == manifest.size;
	if (file == NULL || fclose(file) != 0 || !written)
		return backup_fail("cannot write %s: %s", path, strerror(errno));
	const char *tags = backup_format(backup, "clusterd,backup=%s,%s,volumes=%u,inconsistent=%u", id,
	                                 tally->failed == 0 ? "complete" : "incomplete", tally->saved,
	                                 tally->inconsistent);
	return backup_call(backup,
	                   (struct backup_call){.words = WORDS("restic", "backup", "--quiet", "--host", origin, "--tag",
	                                                       tags, BACKUP_DIRECTORY),
	                                        .directory = backup->stage,
	                                        .purpose = "write the catalog to the repository"},
	                   NULL);
}

/* The run that took a backup is part of it, so it starts again in the restored cluster, and pauses the schedule. It stops
 * its own job, which then counts neither as a backup nor as a failed one. */
static int refuse_if_paused(struct backup *backup)
{
	static const char sql[] = "SELECT id FROM job WHERE name = '" BACKUP_JOB
				  "' AND type = 'periodic' AND finished_ms IS NULL";
	const char *schedule;
	bool paused;
	int code = backup_is_paused(backup, &paused);
	if (code != EXIT_DONE || !paused)
		return code;
	if (backup_query(backup, sql, NULL, &schedule) == EXIT_DONE && schedule[0] != '\0')
		backup_command(backup, (struct backup_call){.command = "job pause", .words = WORDS(schedule)});
	code = backup_fail(BACKUP_PAUSED_TEXT);
	backup_command(backup, (struct backup_call){.command = "job stop", .words = WORDS(getenv("CLUSTERD_JOB"))});
	return code;
}

static int begin(struct backup *backup, const char **ret_origin, char *id, size_t id_size)
{
	struct tm parts;
	int code = backup_await_turn(backup);
	if (code == EXIT_DONE)
		code = refuse_if_paused(backup);
	if (code == EXIT_DONE)
		code = backup_get(backup, BACKUP_KEY_ORIGIN, ret_origin);
	if (code == EXIT_DONE && **ret_origin == '\0')
		code = backup_fail("the key " BACKUP_KEY_ORIGIN
		                   " was deleted; run `clusterctl backup configure` again");
	if (code == EXIT_DONE) /* no task is stopped for a repository that cannot be written */
		code = backup_try_writing(backup);
	time_t now = time(NULL);
	strftime(id, id_size, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
	return code != EXIT_DONE ? code : backup_put(backup, BACKUP_KEY_CURRENT, id);
}

int backup_take(struct backup *backup, const char *const *keep)
{
	struct buffer manifest = BUFFER_EMPTY;
	struct backup_tally tally = {0};
	const char *origin = "";
	char id[32];
	int code = begin(backup, &origin, id, sizeof id);
	if (code == EXIT_DONE)
		code = save_cluster(backup, &tally);
	if (code == EXIT_DONE)
		code = backup_save_volumes(backup, origin, id, &manifest, &tally);
	if (code == EXIT_DONE)
		code = commit(backup, origin, id, buffer_slice(&manifest), &tally);
	buffer_finish(&manifest);
	if (code != EXIT_DONE)
		return code;
	if (tally.failed == 0) {
		fprintf(stderr, "saved the backup %s with %u volume%s\n", id, tally.saved, tally.saved == 1 ? "" : "s");
		code = backup_prune(backup, origin, id, keep);
	}
	if (backup_publish_list(backup, origin) != EXIT_DONE)
		code = EXIT_FAILED;
	if (tally.failed == 0)
		return code;
	backup_fail("the backup %s is incomplete, because %u of its parts could not be saved, and no old backup was "
	            "removed. The first cause was:",
	            id, tally.failed);
	backup_repeat_first_failure();
	return EXIT_FAILED;
}
