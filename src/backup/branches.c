/* A restore makes a branch in the repository, and nothing tells whether the parent is dead or the child is only a drill. So
 * the child expires its ancestors' backups only after `backup take-over`, and only until one of them takes another backup.
 * A cluster that was restored before release 0.7 has no parent_id, and counts as having taken over at its restore. */
#include "backup/backup.h"

#include "base/json_writer.h"

/* The cluster that has configured the backups has no ancestors, although its backups before release 0.6 lack its name. */
static bool is_original(const struct backup_snapshot *one)
{
	return strcmp(one->cluster, one->origin) == 0;
}

const struct backup_snapshot *backup_of_live_ancestor(const struct backup_snapshots *snapshots,
                                                      const struct backup_snapshot *child, const char *since)
{
	for (size_t i = 0; !is_original(child) && i < snapshots->count && strcmp(snapshots->all[i].id, since) > 0;
	     i++) {
		const struct backup_snapshot *one = &snapshots->all[i];
		if (one->is_last && strcmp(one->origin, child->origin) == 0 &&
		    strstr(child->history, one->cluster) != NULL && !backup_is_in_history(one, child->history))
			return one;
	}
	return NULL;
}

static bool is_time(const char *taken_over)
{
	return taken_over[0] != '\0' && strcmp(taken_over, BACKUP_NO_TAKE_OVER) != 0;
}

int backup_need_one_branch(const struct backup_snapshots *snapshots)
{
	for (const struct backup_snapshot *one = snapshots->all; one < snapshots->all + snapshots->count; one++) {
		/* A backup of release 0.6 shows only that the restore was earlier than itself. */
		const char *since = one->restored[0] != '\0' ? one->restored : one->id;
		const struct backup_snapshot *other = one->is_last ? backup_of_live_ancestor(snapshots, one, since)
		                                                   : NULL;
		if (other != NULL)
			return backup_fail(
				"both a cluster and one that was restored from it have taken backups since that "
				"restore: %s is of the original, and %s of the restored one, which may be a drill. Add "
				"the id of a backup to the command; see `clusterctl backup list --repository …`",
				other->id, one->id);
	}
	return EXIT_SUCCESS;
}

/* Raises the problem ancestor_running, or ends it if `id` is NULL. */
static int report_ancestor(struct backup *backup, const char *id)
{
	const char *cluster;
	return backup_status(backup, "cluster", &cluster) ||
	       backup_put(backup, backup_format(backup, BACKUP_KEY_ANCESTOR "%s", cluster), id);
}

int backup_take_over(struct backup *backup)
{
	if (backup_load_history(backup, NULL))
		return EXIT_FAILURE;
	if (backup->restored[0] == '\0')
		return backup_fail("this cluster was not restored, so there are no backups to take over");
	if (backup_put(backup, backup_format(backup, BACKUP_KEY_TAKE_OVER "%s", backup->cluster),
	               backup_time_name(backup)) ||
	    report_ancestor(backup, NULL))
		return EXIT_FAILURE;
	fputs("From the next run on, the retention also applies to the backups up to the one that was restored.\n",
	      stderr);
	return EXIT_SUCCESS;
}

int backup_may_expire_ancestors(struct backup *backup, const struct backup_snapshots *snapshots, const char *origin,
                                bool prunes, bool *ret_may)
{
	const struct backup_snapshot self = {.origin = origin, .cluster = backup->cluster, .history = backup->history};
	const char *since, *parent;
	if (backup_get(backup, backup_format(backup, BACKUP_KEY_TAKE_OVER "%s", backup->cluster), &since) ||
	    backup_query(backup, "SELECT value FROM meta WHERE key = 'parent_id'", NULL, &parent))
		return EXIT_FAILURE;
	bool declared = is_time(since);
	if (since[0] == '\0')
		since = parent[0] != '\0' ? BACKUP_NO_TAKE_OVER : backup->restored;
	bool taken_over = strcmp(since, BACKUP_NO_TAKE_OVER) != 0;
	const struct backup_snapshot *later = backup_of_live_ancestor(snapshots, &self,
	                                                              taken_over ? since : backup->restored);
	const struct backup_snapshots history = backup_select(backup, snapshots, origin, backup->history);
	bool keeps_any = false;
	*ret_may = taken_over && later == NULL;
	for (size_t i = 0; i < history.count && prunes && !*ret_may; i++)
		keeps_any |= strcmp(history.all[i].cluster, backup->cluster) != 0;
	if (keeps_any)
		fputs(BACKUP_TAKE_OVER_TEXT, stderr);
	if (keeps_any && later != NULL)
		fprintf(stderr, "warning: that cluster was still running when it took the backup %s\n", later->id);
	return declared && later != NULL ? report_ancestor(backup, later->id) : EXIT_SUCCESS;
}

/* The parent is the second entry of the history. */
void backup_describe_branch(struct json_writer *json, const struct backup_snapshot *last)
{
	char parent[64], id[32];
	bool found = !is_original(last) && sscanf(last->history, "%*[^/]/%63[^:]:%31[^/]", parent, id) == 2;
	json_write_string(json, "taken_by", last->cluster);
	json_write_string(json, "parent", found ? parent : NULL);
	json_write_string(json, "restored_from", found ? id : NULL);
}
