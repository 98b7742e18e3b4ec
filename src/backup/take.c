/* One run of the schedule: it saves the cluster and the volumes, verifies a part of the repository, and removes old backups. */
#include "backup/backup.h"

#include <errno.h>
#include <time.h>

static int commit(struct backup *backup, const char *origin, const char *id, struct slice manifest,
                  const struct backup_tally *tally)
{
	const char *path = backup_staged(backup, BACKUP_MANIFEST);
	FILE *file = fopen(path, "we");
	bool written = file != NULL && fwrite(manifest.data, 1, manifest.size, file) == manifest.size;
	if (file == NULL || fclose(file) != 0 || !written)
		return backup_fail("cannot write %s: %s", path, strerror(errno));
	const char *tags = backup_format(
		backup, "clusterd,backup=%s,cluster=%s,history=%s,restored=%s,%s,volumes=%u,inconsistent=%u", id,
		backup->cluster, backup->history, backup->restored, tally->failed == 0 ? "complete" : "incomplete",
		tally->saved, tally->inconsistent);
	return backup_restic(backup, (struct restic_call){.words = WORDS("backup", "--quiet", "--host", origin, "--tag",
	                                                                 tags, BACKUP_DIRECTORY),
	                                                  .directory = backup->stage,
	                                                  .purpose = "write the catalog to the repository"});
}

/* The run that took a backup is part of it, so it starts again in the restored cluster, and pauses the schedule. It stops
 * its own job, which then counts neither as a backup nor as a failed one.
 *
 * `backup resume` allows backups before it resumes the schedule. If it has done both just before the pause, the second look
 * sees that, and the pause is undone. */
static int refuse_if_paused(struct backup *backup)
{
	Clusterd__Wire__ControlSchedule pause = CLUSTERD__WIRE__CONTROL_SCHEDULE__INIT;
	Clusterd__Wire__StopJob stop = CLUSTERD__WIRE__STOP_JOB__INIT;
	const char *schedule;
	bool paused;
	int code = backup_is_paused(backup, &paused);
	if (code != EXIT_SUCCESS || !paused)
		return code;
	backup_query(backup, BACKUP_SCHEDULE_SQL, NULL, &schedule);
	pause.job = strtoull(schedule, NULL, 10);
	pause.action = CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_PAUSE;
	if (pause.job != 0)
		backup_tell(backup, BACKUP_REQUEST(CONTROL_SCHEDULE, control_schedule, &pause), SLICE(""));
	if (backup_is_paused(backup, &paused) == EXIT_SUCCESS && !paused) {
		pause.action = CLUSTERD__WIRE__SCHEDULE_ACTION__SCHEDULE_RESUME;
		return pause.job == 0 ? EXIT_SUCCESS
		                      : backup_tell(backup, BACKUP_REQUEST(CONTROL_SCHEDULE, control_schedule, &pause),
		                                    SLICE(""));
	}
	code = backup_fail(BACKUP_PAUSED_TEXT);
	stop.job = strtoull(backup->job, NULL, 10);
	backup_tell(backup, BACKUP_REQUEST(STOP_JOB, stop_job, &stop), SLICE(""));
	return code;
}

static int begin(struct backup *backup, const char **ret_origin, char *id, size_t id_size)
{
	struct tm parts;
	int code = refuse_if_paused(backup);
	if (code == EXIT_SUCCESS)
		code = backup_get(backup, BACKUP_KEY_ORIGIN, ret_origin);
	if (code == EXIT_SUCCESS && **ret_origin == '\0')
		code = backup_fail("the key " BACKUP_KEY_ORIGIN
		                   " was deleted; run `clusterctl backup configure` again");
	if (code == EXIT_SUCCESS) /* no task is stopped for a repository that cannot be written */
		code = backup_try_writing(backup);
	time_t now = time(NULL);
	strftime(id, id_size, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
	if (code == EXIT_SUCCESS)
		code = backup_load_history(backup, id);
	if (code == EXIT_SUCCESS)
		code = backup_find_host_paths(backup);
	return code != EXIT_SUCCESS ? code : backup_put(backup, BACKUP_KEY_CURRENT, id);
}

/* The new backup is listed first, because the rest may have to wait for a lock. */
static int maintain(struct backup *backup, const char *origin, const char *id, bool complete, const char *const *keep)
{
	struct backup_snapshots snapshots;
	bool damaged = false;
	bool ancestors = false;
	int code = backup_read_snapshots(backup, &snapshots);
	struct backup_snapshots own = backup_select(backup, &snapshots, origin, backup->history);
	backup_warn_of_others(&snapshots, origin, backup->history);
	backup_warn_of_future(&snapshots, origin);
	for (const struct backup_snapshot *one = own.all; one < own.all + own.count; one++) {
		if (strcmp(one->id, id) < 0 && backup_is_newest_of_path(&own, one))
			fprintf(stderr,
			        "the path %s is not in this backup; its copy of %s is kept until you run `restic "
			        "forget %.8s`\n",
			        one->path, one->id, one->snapshot);
	}
	if (code == EXIT_SUCCESS)
		code = backup_publish_list(backup, &own, origin);
	if (code == EXIT_SUCCESS)
		code = backup_may_expire_ancestors(backup, &snapshots, origin, *keep != NULL, &ancestors);
	if (code == EXIT_SUCCESS)
		code = backup_verify_part(backup, &snapshots, &damaged);
	if (damaged)
		fprintf(stderr, "warning: the repository is damaged, so this backup may be as well, and no old one is "
		                "removed; see `clusterctl problems`\n");
	return code != EXIT_SUCCESS || damaged || !complete || *keep == NULL
	               ? code
	               : backup_prune(backup, &own, origin, id, keep, ancestors);
}

int backup_take(struct backup *backup, const char *const *keep)
{
	struct buffer manifest = BUFFER_EMPTY;
	struct backup_tally tally = {0};
	const char *origin = "";
	char id[32];
	int code = begin(backup, &origin, id, sizeof id);
	if (code == EXIT_SUCCESS)
		code = backup_in_background(backup, backup_copy_cluster, &tally.failed);
	if (code == EXIT_SUCCESS)
		code = backup_save_volumes(backup, origin, id, &manifest, &tally);
	if (code == EXIT_SUCCESS)
		code = commit(backup, origin, id, buffer_slice(&manifest), &tally);
	buffer_finish(&manifest);
	if (code != EXIT_SUCCESS)
		return code;
	if (tally.failed == 0)
		fprintf(stderr, "saved the backup %s with %u volume%s\n", id, tally.saved, tally.saved == 1 ? "" : "s");
	code = maintain(backup, origin, id, tally.failed == 0, keep);
	if (tally.failed == 0)
		return code;
	return backup_fail(
		"the backup %s is incomplete, because %u of its parts could not be saved, and no old backup was "
		"removed",
		id, tally.failed);
}
