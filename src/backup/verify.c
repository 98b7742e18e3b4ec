/* Verifies the repository: all of it on request, and one part after a backup. Damage is recorded in a key, which makes it a
 * problem and stops the pruning, until a verification of the whole repository passes. Nothing is repaired. */
#include "backup/backup.h"

#include "base/duration.h"

#include <time.h>

#define EVERY_DEFAULT_MS 86400000
#define PARTS_DEFAULT 7

/* Returns an ERR_ code. restic cannot know that the snapshots of a backup belong together. */
static int check_volumes(struct backup *backup, const struct backup_snapshot *last, const struct backup_snapshot *end)
{
	struct slice manifest;
	if (backup_read_manifest(backup, last, &manifest) != EXIT_SUCCESS)
		return ERR_IO;
	JSON_EACH (entry, manifest) {
		const char *wanted = backup_member(backup, entry, "snapshot");
		const struct backup_snapshot *part = last + 1;
		while (part < end && backup_is_same(part, last) && strncmp(part->snapshot, wanted, strlen(wanted)) != 0)
			part++;
		if (part == end || !backup_is_same(part, last))
			return error_set(&backup->error, ERR_CORRUPT,
			                 "the backup %s has lost the volume %s/%s: restic's snapshot %s was removed",
			                 last->id, backup_member(backup, entry, "job"),
			                 backup_member(backup, entry, "name"), wanted);
	}
	return 0;
}

/* Returns an ERR_ code, which is ERR_CORRUPT for damage. Parts count from 1. A verification on request takes no lock, so
 * that it works on a full or read-only repository. */
static int check(struct backup *backup, const struct backup_snapshots *snapshots, long part, long parts, bool locks)
{
	const char *subset = backup_format(backup, "--read-data-subset=%ld/%ld", part, parts);
	int code = backup_try_restic(backup,
	                             (struct restic_call){.words = WORDS("check", subset, locks ? NULL : "--no-lock")});
	long count = 0;
	for (size_t i = 0; i < snapshots->count && code == 0; i++) {
		if (snapshots->all[i].is_last && count++ % parts == part - 1)
			code = check_volumes(backup, &snapshots->all[i], snapshots->all + snapshots->count);
	}
	struct error cause = backup->error;
	if (code == ERR_CORRUPT && backup->job != NULL)
		backup_put(backup, BACKUP_KEY_DAMAGE, cause.text);
	backup->error = cause;
	return code;
}

static int record_pass(struct backup *backup, long part)
{
	return backup_put(backup, BACKUP_KEY_VERIFIED,
	                  backup_format(backup, "{\"time_ms\":%lld,\"part\":%ld}", (long long)time(NULL) * 1000, part));
}

/* It is damage only if the cluster has listed a backup in this repository. */
static int fail_empty(struct backup *backup)
{
	const char *list = "";
	if (backup->job != NULL && backup_get(backup, BACKUP_KEY_LIST, &list) == EXIT_SUCCESS &&
	    strchr(list, '{') != NULL)
		backup_put(backup, BACKUP_KEY_DAMAGE,
		           "the repository has lost all its backups; take one with `clusterctl backup run`");
	return backup_fail("the repository has no backup; take one with `clusterctl backup run`");
}

int backup_verify(struct backup *backup)
{
	struct backup_snapshots snapshots;
	unsigned count = 0;
	unsigned incomplete = 0;
	int code = backup_read_snapshots(backup, &snapshots);
	if (code == EXIT_SUCCESS && check(backup, &snapshots, 1, 1, false) != 0)
		code = backup_fail("cannot verify the repository: %s", backup->error.text);
	if (code != EXIT_SUCCESS)
		return code;
	for (size_t i = 0; i < snapshots.count; i++) {
		count += snapshots.all[i].is_last;
		incomplete += snapshots.all[i].is_last && !snapshots.all[i].complete;
	}
	if (count == 0)
		return fail_empty(backup);
	if (backup->job != NULL &&
	    (record_pass(backup, 0) != EXIT_SUCCESS || backup_put(backup, BACKUP_KEY_DAMAGE, NULL) != EXIT_SUCCESS))
		return EXIT_FAILURE;
	if (incomplete == count)
		return backup_fail("the repository's data is intact, but it has no complete backup; see "
		                   "`clusterctl backup list`");
	if (incomplete > 0)
		fprintf(stderr, "verified %u backups, of which %u %s incomplete\n", count, incomplete,
		        incomplete == 1 ? "is" : "are");
	else
		fprintf(stderr, "verified %u backup%s\n", count, count == 1 ? "" : "s");
	return EXIT_SUCCESS;
}

/* The first run in each period verifies. Counting from the last time would skip a daily run that is a second early. */
int backup_verify_part(struct backup *backup, const struct backup_snapshots *snapshots, bool *ret_damaged)
{
	const char *every_text = getenv(BACKUP_EVERY_VARIABLE);
	const char *parts_text = getenv(BACKUP_PARTS_VARIABLE);
	const char *damage;
	const char *last = "";
	msec every = EVERY_DEFAULT_MS;
	long parts = parts_text != NULL ? strtol(parts_text, NULL, 10) : PARTS_DEFAULT;
	if (parts < 1 || (every_text != NULL && (duration_parse(slice_of(every_text), &every) != 0 || every <= 0)))
		return backup_fail("the options for verification are invalid; run `clusterctl backup configure` again");
	int code = backup_get(backup, BACKUP_KEY_DAMAGE, &damage);
	if (code == EXIT_SUCCESS)
		code = backup_get(backup, BACKUP_KEY_VERIFIED, &last);
	struct slice state = json_check(slice_of(last), NULL) == 0 ? json_trim(slice_of(last)) : SLICE("{}");
	msec before = strtoll(backup_member(backup, state, "time_ms"), NULL, 10);
	*ret_damaged = damage[0] != '\0';
	if (code != EXIT_SUCCESS || *ret_damaged || before / every == (msec)time(NULL) * 1000 / every)
		return code;
	long part = (long)(strtoul(backup_member(backup, state, "part"), NULL, 10) % (unsigned long)parts) + 1;
	int result = check(backup, snapshots, part, parts, true);
	*ret_damaged = result == ERR_CORRUPT;
	if (result != 0)
		return *ret_damaged ? EXIT_SUCCESS
		                    : backup_fail("cannot verify the repository: %s", backup->error.text);
	fprintf(stderr, "verified part %ld of %ld of the repository\n", part, parts);
	return record_pass(backup, part);
}
