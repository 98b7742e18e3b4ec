/* A restored cluster keeps the origin of its backups, while the original may still be running. Each backup therefore has
 * a history, "CLUSTER:ID/...": the cluster that took it and its ancestors, each with the last of its runs that counts. */
#include "backup/backup.h"

#include "catalog/file/copy.h"

#include <inttypes.h>
#include <time.h>

#define KEY_HISTORY "cluster_backup/history" /* that of the newest run */
#define CLOCK_SKEW_SECONDS 300 /* The clock of another machine may be ahead by this much without a warning. */

/* Puts the cluster first, in place of its earlier entry. */
static const char *with_run(struct backup *backup, const char *history, const char *cluster, const char *id)
{
	const char *entry = strstr(history, cluster);
	if (entry == NULL || strchr(entry, '/') == NULL)
		return backup_format(backup, "%s:%s/%s", cluster, id, history);
	return backup_format(backup, "%s:%s/%.*s%s", cluster, id, (int)(entry - history), history,
	                     strchr(entry, '/') + 1);
}

static bool reaches(const char *entry, const char *id)
{
	const char *colon = entry != NULL ? strchr(entry, ':') : NULL;
	return colon != NULL && strcmp(id, colon + 1) <= 0;
}

/* A backup that is newer than the cluster's last run shows that all servers were rolled back. The cluster then goes on
 * under another name, as a restored one does, so that its old data does not displace the backups of the newer data. */
static int load_name(struct backup *backup, const char *last_id, const char *new_id)
{
	struct backup_snapshots snapshots = {0};
	const char *cluster, *name;
	if (backup_status(backup, "cluster", &cluster))
		return EXIT_FAILURE;
	const char *key = backup_format(backup, "cluster_backup/name/%s", cluster);
	if (backup_get(backup, key, &name) || (new_id != NULL && backup_read_snapshots(backup, &snapshots)))
		return EXIT_FAILURE;
	backup->cluster = name[0] != '\0' ? name : cluster;
	for (size_t i = 0; i < snapshots.count && strcmp(snapshots.all[i].id, last_id) > 0; i++) {
		if (strcmp(snapshots.all[i].cluster, backup->cluster) != 0)
			continue;
		fprintf(stderr, "warning: this cluster has been rolled back to a time before its backup %s\n",
		        snapshots.all[i].id);
		backup->cluster = backup_format(backup, "%.8s-%s", cluster, new_id);
		return backup_put(backup, backup_format(backup, BACKUP_KEY_TAKE_OVER "%s", backup->cluster),
		                  BACKUP_NO_TAKE_OVER) ||
		       backup_put(backup, key, backup->cluster);
	}
	return EXIT_SUCCESS;
}

/* In every release, a restore derives the next job id from the time (catalog/file/copy.c). */
static int load_restore_time(struct backup *backup)
{
	static const char sql[] =
		"SELECT strftime('%Y%m%dT%H%M%SZ', '2025-01-01', (value / CAST(?1 AS INTEGER)) || ' seconds')"
		" FROM meta WHERE key = 'restored_jobs'";
	const char *rollback = strchr(backup->cluster, '-');
	if (rollback == NULL)
		return backup_query(backup, sql, backup_format(backup, "%" PRIu64, CATALOG_IDS_PER_SECOND),
		                    &backup->restored);
	backup->restored = rollback + 1;
	return EXIT_SUCCESS;
}

int backup_load_history(struct backup *backup, const char *new_id)
{
	const char *history, *current;
	if (backup_get(backup, KEY_HISTORY, &history) || backup_get(backup, BACKUP_KEY_CURRENT, &current) ||
	    load_name(backup, current, new_id) || load_restore_time(backup))
		return EXIT_FAILURE;
	if (!reaches(history, current)) /* an earlier release has made the last run, or there was none */
		history = with_run(backup, history, BACKUP_UNKNOWN_CLUSTER,
		                   current[0] != '\0' || new_id != NULL ? current : BACKUP_ANY_ID);
	backup->history = with_run(backup, history, backup->cluster, BACKUP_ANY_ID);
	if (new_id == NULL)
		return EXIT_SUCCESS;
	return backup_put(backup, KEY_HISTORY, with_run(backup, history, backup->cluster, new_id));
}

bool backup_is_in_history(const struct backup_snapshot *one, const char *history)
{
	return reaches(strstr(history, one->cluster), one->id);
}

struct backup_snapshots backup_select(struct backup *backup, const struct backup_snapshots *snapshots,
                                      const char *origin, const char *history)
{
	struct backup_snapshots own = {arena_alloc(&backup->arena, (snapshots->count + 1) * sizeof *own.all), 0};
	for (const struct backup_snapshot *one = snapshots->all; one < snapshots->all + snapshots->count; one++) {
		if (strcmp(one->origin, origin) == 0 && backup_is_in_history(one, history))
			own.all[own.count++] = *one;
	}
	return own;
}

void backup_narrow(struct backup *backup, struct backup_snapshots *snapshots, const struct backup_snapshot **last)
{
	size_t newer = (size_t)(*last - snapshots->all);
	*snapshots = backup_select(backup, &(struct backup_snapshots){snapshots->all + newer, snapshots->count - newer},
	                           (*last)->origin, (*last)->history);
	*last = snapshots->count > 0 ? snapshots->all : *last;
}

void backup_warn_of_others(const struct backup_snapshots *snapshots, const char *origin, const char *history)
{
	for (const struct backup_snapshot *one = snapshots->all; one < snapshots->all + snapshots->count; one++) {
		if (!one->is_last || strcmp(one->origin, origin) != 0 || backup_is_in_history(one, history))
			continue;
		fprintf(stderr,
		        "warning: a later state or another copy of this cluster has taken backups, most recently %s; "
		        "they are not removed, and are restored only by their id (see docs/reference/recovery.md)\n",
		        one->id);
		return;
	}
}

void backup_warn_of_future(const struct backup_snapshots *snapshots, const char *origin)
{
	static bool has_warned;
	const struct backup_snapshot *future = NULL, *past = NULL;
	char now[32];
	strftime(now, sizeof now, "%Y%m%dT%H%M%SZ",
	         gmtime_r(&(time_t){time(NULL) + CLOCK_SKEW_SECONDS}, &(struct tm){0}));
	for (size_t i = snapshots->count; i-- > 0;) {
		const struct backup_snapshot *one = &snapshots->all[i];
		if (one->is_last && strcmp(one->origin, origin) == 0)
			*(strcmp(one->id, now) > 0 ? &future : &past) = one;
	}
	if (future == NULL || has_warned)
		return;
	has_warned = true;
	fprintf(stderr,
	        "warning: the backup %s is dated in the future, so a clock is or was wrong; it counts as the newest, "
	        "although it may have older data\n",
	        future->id);
	if (past != NULL)
		fprintf(stderr, "The newest backup that is not in the future is %s. To restore it, give that id.\n",
		        past->id);
}
