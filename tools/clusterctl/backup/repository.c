/* The restic repository: listing, checking and pruning its backups. restic finds the repository and its credentials in
 * the environment. Commands that only read take no lock, so they work on a full or read-only repository. */
#include "backup.h"

#include "base/json.h"
#include "process/program.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define TRY_SECONDS 60
#define FORGET_MAX 500 /* snapshots in one command line */

static int restic(struct backup *backup, const char *purpose, const char *const *words, const char **ret_output)
{
	return backup_call(backup, (struct backup_call){.words = words, .purpose = purpose}, ret_output);
}

static int restic_array(struct backup *backup, const char *purpose, const char *const *words, struct slice *ret_array)
{
	const char *output;
	int code = restic(backup, purpose, words, &output);
	*ret_array = json_trim(slice_of(output));
	if (code == EXIT_DONE && (json_check(*ret_array, NULL) != 0 || json_kind(*ret_array) != JSON_ARRAY))
		code = backup_fail("cannot %s: restic did not print a JSON array", purpose);
	if (code != EXIT_DONE)
		*ret_array = SLICE("[]");
	return code;
}

int backup_use_repository(struct backup *backup)
{
	const char *file = flag_value(backup->arguments, "--password-file");
	setenv("RESTIC_REPOSITORY", flag_value(backup->arguments, "--repository"), 1);
	unsetenv("RESTIC_REPOSITORY_FILE");
	if (file != NULL) {
		setenv("RESTIC_PASSWORD_FILE", file, 1);
		unsetenv("RESTIC_PASSWORD_COMMAND");
	}
	if (getenv("RESTIC_PASSWORD") != NULL || getenv("RESTIC_PASSWORD_FILE") != NULL ||
	    getenv("RESTIC_PASSWORD_COMMAND") != NULL)
		return EXIT_DONE;
	backup_fail("--repository needs the repository's password; pass --password-file FILE, or set RESTIC_PASSWORD");
	return EXIT_USAGE;
}

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static struct backup_snapshot read_snapshot(struct backup *backup, struct slice object)
{
	struct backup_snapshot snapshot = {.snapshot = backup_member(backup, object, "id"),
	                                   .origin = backup_member(backup, object, "hostname")};
	struct slice tags = SLICE("[]");
	struct json_iterator iterator;
	struct slice key;
	struct slice value;
	json_member(object, SLICE("tags"), &tags);
	for (json_iterate(&iterator, tags); json_next(&iterator, &key, &value);) {
		const char *tag = backup_text(backup, value);
		if (after(tag, "backup=") != NULL)
			snapshot.id = after(tag, "backup=");
		if (after(tag, "volumes=") != NULL)
			snapshot.volumes = (unsigned)strtoul(after(tag, "volumes="), NULL, 10);
		if (after(tag, "inconsistent=") != NULL)
			snapshot.inconsistent = (unsigned)strtoul(after(tag, "inconsistent="), NULL, 10);
		snapshot.complete = snapshot.complete || strcmp(tag, "complete") == 0;
		snapshot.is_last = snapshot.complete || snapshot.is_last || strcmp(tag, "incomplete") == 0;
	}
	return snapshot;
}

/* The last snapshot of a backup comes before its parts. */
static int newest_first(const void *left, const void *right)
{
	const struct backup_snapshot *a = left;
	const struct backup_snapshot *b = right;
	int order = strcmp(b->id, a->id);
	order = order != 0 ? order : strcmp(a->origin, b->origin);
	return order != 0 ? order : b->is_last - a->is_last;
}

int backup_read_snapshots(struct backup *backup, struct backup_snapshots *ret_snapshots)
{
	struct json_iterator iterator;
	struct slice array;
	struct slice key;
	struct slice object;
	int code = restic_array(backup, "read the repository",
	                        WORDS("restic", "snapshots", "--no-lock", "--json", "--tag", "clusterd"), &array);
	struct backup_snapshot *all = arena_alloc(&backup->arena, (json_count(array) + 1) * sizeof *all);
	size_t count = 0;
	for (json_iterate(&iterator, array); json_next(&iterator, &key, &object);) {
		all[count] = read_snapshot(backup, object);
		count += all[count].id != NULL;
	}
	qsort(all, count, sizeof *all, newest_first);
	*ret_snapshots = (struct backup_snapshots){all, count};
	return code;
}

int backup_choose(const struct backup_snapshots *snapshots, const char *id, const char *origin,
                  const struct backup_snapshot **ret_snapshot)
{
	const struct backup_snapshot *chosen = NULL;
	for (const struct backup_snapshot *one = snapshots->all; one < snapshots->all + snapshots->count; one++) {
		if (!one->is_last || (origin[0] != '\0' && strcmp(one->origin, origin) != 0) ||
		    (id[0] != '\0' && strcmp(one->id, id) != 0 && strcmp(one->snapshot, id) != 0))
			continue;
		if (chosen != NULL && strcmp(chosen->origin, one->origin) != 0)
			return backup_fail("the repository has backups of several clusters; name one by its id or its "
			                   "snapshot from `clusterctl backup list --repository … -o json`");
		chosen = chosen != NULL ? chosen : one;
	}
	if (chosen == NULL && id[0] != '\0')
		return backup_fail("the repository has no backup %s; see `clusterctl backup list`", id);
	if (chosen == NULL)
		return backup_fail("the repository has no backup%s", origin[0] != '\0' ? " of this cluster" : "");
	*ret_snapshot = chosen;
	return EXIT_DONE;
}

int backup_read_manifest(struct backup *backup, const struct backup_snapshot *last, struct slice *ret_manifest)
{
	static const char path[] = "/" BACKUP_MANIFEST;
	return restic_array(backup, backup_format(backup, "read the backup %s", last->id),
	                    WORDS("restic", "dump", "--no-lock", last->snapshot, path), ret_manifest);
}

/* Returns what the directory is to the node that runs this task, or NULL. The task works in DIR/allocations/ID/work, and
 * each volume has a hidden record beside it. */
static const char *role_of(struct backup *backup, const char *directory)
{
	const char *name = strrchr(directory, '/') + 1;
	const char *number = strrchr(name, '.');
	char data[PATH_MAX];
	if (realpath("../../..", data) != NULL && strcmp(data, directory) == 0)
		return "the node's data directory, which a recovery deletes";
	if (number != NULL && number[1] != '\0' && number[1 + strspn(number + 1, "0123456789")] == '\0' &&
	    access(backup_format(backup, "%.*s.%s", (int)(name - directory), directory, name), F_OK) == 0)
		return "a volume, which the backups would contain";
	return NULL;
}

static int check_location(struct backup *backup)
{
	const char *repository = getenv("RESTIC_REPOSITORY");
	char real[PATH_MAX];
	if (repository == NULL || repository[0] != '/')
		return EXIT_DONE;
	char *existing = arena_string(&backup->arena, slice_of(repository));
	while (realpath(existing, real) == NULL) {
		*strrchr(existing, '/') = '\0';
		if (existing[0] == '\0')
			return EXIT_DONE;
	}
	for (; real[0] != '\0'; *strrchr(real, '/') = '\0') {
		const char *role = role_of(backup, real);
		if (role != NULL)
			return backup_fail("the repository lies in %s; choose a place outside %s", role, real);
	}
	return EXIT_DONE;
}

/* That the repository exists already is no news. */
static void print_unless_fatal(void *context, const char *line)
{
	if (after(line, "Fatal:") == NULL)
		program_print_message(context, line);
}

/* restic does not tell a missing repository from other failures, but it never initializes an existing one again. */
int backup_open_repository(struct backup *backup)
{
	struct backup_call call = {.words = WORDS("restic", "init"), .message = print_unless_fatal};
	struct error creating;
	struct error opening;
	if (check_location(backup) != EXIT_DONE)
		return EXIT_FAILED;
	if (backup_try(backup, call, &creating) == 0) {
		fprintf(stderr, "created the repository\n");
		return EXIT_DONE;
	}
	call.words = WORDS("restic", "cat", "config");
	if (backup_try(backup, call, &opening) == 0)
		return EXIT_DONE;
	return backup_fail("cannot create or open the repository: %s; %s", creating.text, opening.text);
}

/* A run that was killed has left its lock. Without --no-lock, `list` writes a new one. */
int backup_try_writing(struct backup *backup)
{
	struct backup_call call = {
		.words = WORDS("restic", "unlock"), .purpose = "open the repository", .stall_seconds = TRY_SECONDS};
	int code = backup_call(backup, call, NULL);
	call.words = WORDS("restic", "list", "keys");
	call.purpose = "write to the repository";
	return code != EXIT_DONE ? code : backup_call(backup, call, NULL);
}

static bool is_same_backup(const struct backup_snapshot *a, const struct backup_snapshot *b)
{
	return strcmp(a->id, b->id) == 0 && strcmp(a->origin, b->origin) == 0;
}

static int verify_parts(struct backup *backup, const struct backup_snapshot *last, const struct backup_snapshot *end)
{
	struct json_iterator iterator;
	struct slice manifest;
	struct slice key;
	struct slice entry;
	int code = backup_read_manifest(backup, last, &manifest);
	for (json_iterate(&iterator, manifest); json_next(&iterator, &key, &entry);) {
		const char *wanted = backup_member(backup, entry, "snapshot");
		const struct backup_snapshot *part = last + 1;
		while (part < end && is_same_backup(part, last) && after(part->snapshot, wanted) == NULL)
			part++;
		if (part == end || !is_same_backup(part, last))
			code = backup_fail("the backup %s has lost the volume %s/%s: restic's snapshot %s was removed",
			                   last->id, backup_member(backup, entry, "job"),
			                   backup_member(backup, entry, "name"), wanted);
	}
	return code;
}

int backup_verify(struct backup *backup)
{
	struct backup_snapshots snapshots = {0};
	unsigned count = 0;
	unsigned incomplete = 0;
	int code = backup_read_snapshots(backup, &snapshots);
	if (code == EXIT_DONE)
		code = restic(backup, "verify the repository", WORDS("restic", "check", "--no-lock", "--read-data"),
		              NULL);
	for (size_t i = 0; i < snapshots.count && code == EXIT_DONE; i++) {
		count += snapshots.all[i].is_last;
		incomplete += snapshots.all[i].is_last && !snapshots.all[i].complete;
		if (snapshots.all[i].is_last)
			code = verify_parts(backup, &snapshots.all[i], snapshots.all + snapshots.count);
	}
	if (code == EXIT_DONE && count == 0)
		return backup_fail("the repository has no backup; take one with `clusterctl backup run`");
	if (code == EXIT_DONE && incomplete == count)
		return backup_fail("the repository's data is intact, but it has no complete backup; see "
		                   "`clusterctl backup list`");
	if (code == EXIT_DONE && incomplete > 0)
		fprintf(stderr, "verified %u backups, of which %u %s incomplete\n", count, incomplete,
		        incomplete == 1 ? "is" : "are");
	else if (code == EXIT_DONE)
		fprintf(stderr, "verified %u backup%s\n", count, count == 1 ? "" : "s");
	return code;
}

/* Forgets the earlier backups that are incomplete, and the parts of those that were interrupted or have expired. */
static int forget_leftovers(struct backup *backup, const char *origin, const char *id)
{
	const char *words[FORGET_MAX + 3] = {"restic", "forget"};
	const struct backup_snapshot *kept = NULL;
	struct backup_snapshots snapshots;
	size_t count = 0;
	int code = backup_read_snapshots(backup, &snapshots);
	for (size_t i = 0; i < snapshots.count && code == EXIT_DONE; i++) {
		const struct backup_snapshot *one = &snapshots.all[i];
		kept = one->complete ? one : kept;
		if (strcmp(one->origin, origin) == 0 && strcmp(one->id, id) < 0 &&
		    (kept == NULL || !is_same_backup(one, kept)))
			words[2 + count++] = one->snapshot;
		if (count == FORGET_MAX || (count > 0 && i + 1 == snapshots.count)) {
			words[2 + count] = NULL;
			code = restic(backup, "remove old backups", words, NULL);
			count = 0;
		}
	}
	return code;
}

int backup_prune(struct backup *backup, const char *origin, const char *id, const char *const *keep)
{
	const char *words[32] = {"restic",     "forget", "--host", origin, "--tag", "clusterd,complete",
	                         "--group-by", "host"};
	for (size_t count = 8; *keep != NULL && count + 1 < sizeof words / sizeof *words;)
		words[count++] = *keep++;
	int code = restic(backup, "remove old backups", words, NULL);
	if (code == EXIT_DONE)
		code = forget_leftovers(backup, origin, id);
	return code != EXIT_DONE ? code : restic(backup, "remove old backups", WORDS("restic", "prune"), NULL);
}
