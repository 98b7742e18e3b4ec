/* The restic repository: opening it, and listing and pruning its backups. restic finds the repository and its credentials in
 * the environment. Commands that only read take no lock, so they work on a full or read-only repository. */
#include "backup/backup.h"

#include "base/json_writer.h"

#include <limits.h>
#include <time.h>
#include <unistd.h>

#define PUBLISHED_MAX 400 /* the newest backups; the list must fit in a key */
#define FORGET_MAX 500    /* snapshots in one command line */

static int restic_array(struct backup *backup, const char *purpose, const char *const *words, struct slice *ret_array)
{
	const char *output = "";
	int code = backup_restic(backup,
	                         (struct restic_call){.words = words, .purpose = purpose, .ret_output = &output});
	*ret_array = json_trim(slice_of(output));
	if (code == EXIT_SUCCESS && (json_check(*ret_array, NULL) != 0 || json_kind(*ret_array) != JSON_ARRAY))
		code = backup_fail("cannot %s: restic did not print a JSON array", purpose);
	if (code != EXIT_SUCCESS)
		*ret_array = SLICE("[]");
	return code;
}

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

static struct backup_snapshot read_snapshot(struct backup *backup, struct slice object)
{
	struct backup_snapshot snapshot = {.snapshot = backup_member(backup, object, "id"),
	                                   .origin = backup_member(backup, object, "hostname"),
	                                   .cluster = BACKUP_UNKNOWN_CLUSTER,
	                                   .history = BACKUP_UNKNOWN_CLUSTER ":" BACKUP_ANY_ID,
	                                   .restored = "",
	                                   .content = ""};
	/* Before release 0.6, only the user of the node that ran restic was recorded. */
	snapshot.by_root = json_is(json_get(object, "username"), "root");
	struct slice tags = SLICE("[]");
	json_member(object, SLICE("tags"), &tags);
	JSON_EACH (value, tags) {
		const char *tag = backup_text(backup, value);
		if (after(tag, "backup=") != NULL)
			snapshot.id = after(tag, "backup=");
		if (after(tag, "cluster=") != NULL)
			snapshot.cluster = after(tag, "cluster=");
		if (after(tag, "history=") != NULL)
			snapshot.history = after(tag, "history=");
		if (after(tag, "restored=") != NULL)
			snapshot.restored = after(tag, "restored=");
		if (after(tag, "path=") != NULL)
			snapshot.path = after(tag, "path=");
		if (after(tag, "path=") != NULL || after(tag, "volume=") != NULL)
			snapshot.content = tag;
		snapshot.by_root = strcmp(tag, "root=true") == 0 ||
		                   (snapshot.by_root && strcmp(tag, "root=false") != 0);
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
	order = order != 0 ? order : strcmp(a->cluster, b->cluster);
	return order != 0 ? order : b->is_last - a->is_last;
}

int backup_read_snapshots(struct backup *backup, struct backup_snapshots *ret_snapshots)
{
	struct slice array;
	int code = restic_array(backup, "read the repository",
	                        WORDS("snapshots", "--no-lock", "--json", "--tag", "clusterd"), &array);
	struct backup_snapshot *all = arena_alloc(&backup->arena, (json_count(array) + 1) * sizeof *all);
	size_t count = 0;
	JSON_EACH (object, array) {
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
		if (chosen != NULL && (strcmp(chosen->origin, one->origin) != 0 ||
		                       (strcmp(chosen->id, one->id) == 0 && !backup_is_same(chosen, one))))
			return backup_fail("the repository has backups of several clusters; name one by its id or its "
			                   "snapshot from `clusterctl backup list --repository … -o json`");
		chosen = chosen != NULL ? chosen : one;
	}
	if (chosen == NULL && id[0] != '\0')
		return backup_fail("the repository has no backup %s; see `clusterctl backup list`", id);
	if (chosen == NULL)
		return backup_fail("the repository has no backup%s", origin[0] != '\0' ? " of this cluster" : "");
	*ret_snapshot = chosen;
	return EXIT_SUCCESS;
}

int backup_read_manifest(struct backup *backup, const struct backup_snapshot *last, struct slice *ret_manifest)
{
	static const char path[] = "/" BACKUP_MANIFEST;
	return restic_array(backup, backup_format(backup, "read the backup %s", last->id),
	                    WORDS("dump", "--no-lock", last->snapshot, path), ret_manifest);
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
		return EXIT_SUCCESS;
	char *existing = arena_string(&backup->arena, slice_of(repository));
	while (realpath(existing, real) == NULL) {
		*strrchr(existing, '/') = '\0';
		if (existing[0] == '\0')
			return EXIT_SUCCESS;
	}
	for (; real[0] != '\0'; *strrchr(real, '/') = '\0') {
		const char *role = role_of(backup, real);
		if (role != NULL)
			return backup_fail("the repository lies in %s; choose a place outside %s", role, real);
	}
	return EXIT_SUCCESS;
}

/* restic does not tell a missing repository from other failures, but it never initializes an existing one again. What is
 * known about the previous repository does not apply to a new one. */
int backup_open_repository(struct backup *backup, bool is_known)
{
	const char *list = "";
	struct restic_call call = {.words = WORDS("init"), .is_quick = true, .may_fail = true};
	const struct restic_call reading = {
		.words = WORDS("cat", "config", "--no-lock"), .is_quick = true, .may_fail = true};
	if (check_location(backup) != EXIT_SUCCESS || (is_known && backup_get(backup, BACKUP_KEY_LIST, &list) != 0))
		return EXIT_FAILURE;
	if (strchr(list, '{') != NULL) {
		if (backup_try_restic(backup, reading) == 0)
			return EXIT_SUCCESS;
		return backup_fail(
			"cannot open the repository, which has had backups: %s; mount or copy it, or give those "
			"backups up with `backup configure --force`",
			backup->error.text);
	}
	int code = backup_try_restic(backup, call);
	if (code == 0) {
		fprintf(stderr, "created the repository\n");
		return backup_put(backup, BACKUP_KEY_DAMAGE, NULL) || backup_put(backup, BACKUP_KEY_VERIFIED, NULL) ||
		       backup_put(backup, BACKUP_KEY_LIST, NULL);
	}
	struct error creating = backup->error;
	if (code == ERR_CLOSED || code == ERR_TIMEOUT || code == ERR_NOT_FOUND)
		return backup_fail("cannot open the repository: %s", creating.text);
	if (backup_try_restic(backup, reading) == 0)
		return EXIT_SUCCESS;
	return backup_fail("cannot create or open the repository: %s; %s", creating.text, backup->error.text);
}

/* Without --no-lock, `list` writes a lock. */
int backup_try_writing(struct backup *backup)
{
	return backup_restic(backup, (struct restic_call){.words = WORDS("list", "keys"),
	                                                  .purpose = "write to the repository",
	                                                  .is_quick = true});
}

bool backup_is_same(const struct backup_snapshot *a, const struct backup_snapshot *b)
{
	return strcmp(a->id, b->id) == 0 && strcmp(a->origin, b->origin) == 0 && strcmp(a->cluster, b->cluster) == 0;
}

bool backup_is_newest_of_path(const struct backup_snapshots *snapshots, const struct backup_snapshot *one)
{
	for (const struct backup_snapshot *newer = one; one->path != NULL && newer > snapshots->all;) {
		newer--;
		if (newer->path != NULL && strcmp(newer->path, one->path) == 0 &&
		    strcmp(newer->origin, one->origin) == 0)
			return false;
	}
	return one->path != NULL;
}

bool backup_is_superseded(const struct backup_snapshots *snapshots, const struct backup_snapshot *one)
{
	for (const struct backup_snapshot *newer = snapshots->all; newer < one; newer++) {
		if (newer->complete && strcmp(newer->origin, one->origin) == 0 && !backup_is_same(newer, one))
			return true;
	}
	return false;
}

void backup_describe(struct json_writer *json, const struct backup_snapshot *last)
{
	struct tm start = {0};
	json_begin_object(json, NULL);
	json_write_string(json, "id", last->id);
	json_write_int(json, "time_ms",
	               strptime(last->id, "%Y%m%dT%H%M%SZ", &start) != NULL ? timegm(&start) * 1000 : 0);
	json_write_string(json, "location", "repository");
	json_write_string(json, "state", last->complete ? "complete" : "incomplete");
	json_write_uint(json, "volumes", last->volumes);
	json_write_uint(json, "possibly_inconsistent", last->inconsistent);
}

int backup_publish_list(struct backup *backup, const struct backup_snapshots *snapshots, const char *origin)
{
	struct buffer list = BUFFER_EMPTY;
	struct json_writer json = {.out = &list};
	const char *previous = "";
	json_begin_array(&json, NULL);
	for (size_t i = 0, count = 0; i < snapshots->count && count < PUBLISHED_MAX; i++) {
		if (!snapshots->all[i].is_last || strcmp(snapshots->all[i].origin, origin) != 0)
			continue;
		backup_describe(&json, &snapshots->all[i]);
		if (strcmp(previous, snapshots->all[i].cluster) != 0) /* once for each branch, to save space */
			backup_describe_branch(&json, &snapshots->all[i]);
		previous = snapshots->all[i].cluster;
		json_end_object(&json);
		count++;
	}
	json_end_array(&json);
	int code = backup_put(backup, BACKUP_KEY_LIST, buffer_string(&list));
	buffer_finish(&list);
	return code;
}

static int remove_by(struct backup *backup, const char *const *words)
{
	return backup_restic(backup,
	                     (struct restic_call){.words = words, .purpose = "remove old backups", .deletes = true});
}

/* Forgets the incomplete backups that have expired, and the parts of those that were interrupted or have expired. */
static int forget_leftovers(struct backup *backup, const char *origin, const char *id, const char *const *keep,
                            bool ancestors)
{
	const char *words[FORGET_MAX + 2] = {"forget"};
	const struct backup_snapshot *kept = NULL;
	struct backup_snapshots snapshots;
	size_t count = 0;
	int code = backup_read_snapshots(backup, &snapshots);
	snapshots = backup_select(backup, &snapshots, origin, backup->history);
	for (size_t i = 0; i < snapshots.count && code == EXIT_SUCCESS; i++) {
		struct backup_snapshot *one = &snapshots.all[i];
		if (one->complete || (one->is_last && backup_is_retained(&snapshots, one, keep)))
			kept = one;
		if (strcmp(one->id, id) < 0 && (kept == NULL || !backup_is_same(one, kept)) &&
		    (ancestors || strcmp(one->cluster, backup->cluster) == 0) &&
		    !backup_is_newest_of_path(&snapshots, one)) {
			words[1 + count++] = one->snapshot;
			one->is_last = false;
		}
		if (count == FORGET_MAX || (count > 0 && i + 1 == snapshots.count)) {
			words[1 + count] = NULL;
			code = remove_by(backup, words);
			count = 0;
		}
	}
	return code != EXIT_SUCCESS ? code : backup_publish_list(backup, &snapshots, origin);
}

/* restic applies the retention to the snapshots that match any --tag. */
int backup_prune(struct backup *backup, const struct backup_snapshots *own, const char *origin, const char *id,
                 const char *const *keep, bool ancestors)
{
	const char *start[32] = {"forget", "--host", origin, "--group-by=host",
	                         backup_format(backup, "--tag=complete,cluster=%s", backup->cluster)};
	const char **words = memcpy(arena_alloc(&backup->arena, sizeof start + own->count * sizeof *words), start,
	                            sizeof start);
	size_t count = 5;
	for (size_t i = 0; keep[i] != NULL && count + 1 < sizeof start / sizeof *start; i++)
		words[count++] = keep[i];
	for (const struct backup_snapshot *one = own->all; ancestors && one < own->all + own->count; one++) {
		if (one->complete && strcmp(one->cluster, BACKUP_UNKNOWN_CLUSTER) == 0)
			words[count++] = backup_format(backup, "--tag=complete,backup=%s", one->id);
		else if (one->complete && strcmp(one->cluster, backup->cluster) != 0)
			words[count++] = backup_format(backup, "--tag=complete,backup=%s,cluster=%s", one->id,
			                               one->cluster);
	}
	int code = remove_by(backup, words);
	if (code == EXIT_SUCCESS)
		code = forget_leftovers(backup, origin, id, keep, ancestors);
	return code != EXIT_SUCCESS ? code : remove_by(backup, WORDS("prune"));
}
