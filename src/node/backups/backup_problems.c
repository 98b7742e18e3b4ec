/* See backups.h. */
#include "node/backups/backups.h"

#include "base/json_reader.h"
#include "catalog/tables/backups.h"
#include "coordinator/problems/list.h"
#include "coordinator/state/jobs/jobs.h"
#include "node/backups/plan.h"
#include "node/node_internal.h"
#include "workflow/jobs/backup_jobs.h"

static bool is_configured(const struct node *node)
{
	for (const struct job *job = machine_jobs_named(node->machine); job != NULL; job = job->by_name.next) {
		if (slice_is(job->definition->name, BACKUP_JOB))
			return job_kind(job) == JOB_PERIODIC && job->state != JOB_STOPPING;
	}
	return false;
}

static void judge_volumes(struct slice listing, struct problem_list *list)
{
	struct arena arena = {0};
	struct backup_volume *volumes;
	size_t count = backup_plan_volumes(&arena, listing, &volumes);
	for (const struct backup_volume *volume = volumes; volume < volumes + count; volume++) {
		if (volume->plan.doubt == NULL)
			continue;
		struct slice subject = slice_of(backup_format_in(&arena, "%s/%s", volume->job, volume->name));
		problem_remedy(
			list,
			problem_add(list, PROBLEM_VOLUME_UNPROTECTED, subject,
		                    "a backup of the volume may be unusable: %s", volume->plan.doubt),
			"Give each job that mounts it a method, as in `backup = {%s: stop}`, or in a Compose file "
			"under `x-clusterd`: stop, a command that dumps it, live or skip. If no job needs it any more, "
			"delete it with `clusterctl volume delete %s %s --task %s`. See: clusterctl volume list",
			volume->name, volume->job, volume->name, volume->task);
	}
	arena_finish(&arena);
}

/* A path that the catalog does not track is not saved without a method. */
static void judge_paths(struct slice listing, struct problem_list *list)
{
	struct arena arena = {0};
	struct backup_volume *path;
	backup_plan_volumes(&arena, listing, &path);
	JSON_EACH (row, listing) {
		if (path->plan.doubt != NULL && json_kind(json_get(row, "stamp")) == JSON_STRING)
			problem_remedy(list,
			               problem_add(list, PROBLEM_VOLUME_UNPROTECTED, slice_of(path->name),
			                           "a backup of the host path may be unusable: %s", path->plan.doubt),
			               "Give each job that mounts it a method, as in `backup = {\"%s\": stop}`, or in "
			               "a Compose "
			               "file under `x-clusterd`: stop, a command that dumps it, live or skip.",
			               path->name);
		path++;
	}
	arena_finish(&arena);
}

static void add_failed_verification(struct slice error, struct problem_list *list)
{
	struct buffer line = BUFFER_EMPTY;
	buffer_append_in_one_line(&line, error);
	problem_remedy(list,
	               problem_add(list, PROBLEM_BACKUP_FAILED, SLICE("verification"),
	                           "the last verification has failed: %s", buffer_string(&line)),
	               "Correct the cause, and then run: clusterctl backup verify");
	buffer_finish(&line);
}

int backups_find_problems(struct node *node, struct problem_list *list)
{
	struct buffer text = BUFFER_EMPTY;
	struct catalog_key key;
	if (!is_configured(node))
		return 0;
	int code = catalog_key_read(node->catalog, SLICE(BACKUP_KEY_DAMAGE), &key, &text);
	if (code == 1)
		problem_remedy(
			list,
			problem_add(list, PROBLEM_REPOSITORY_DAMAGED, SLICE("repository"),
		                    "a verification has failed: %s", buffer_string(&text)),
			"Configure a new repository, or repair this one with restic as the manual's page on backups "
			"shows, and then verify it. See: clusterctl backup verify");
	else if (code == 0 && (code = catalog_verification_error(node->catalog, &text)) == 1)
		add_failed_verification(buffer_slice(&text), list);
	buffer_clear(&text);
	if (code >= 0 && (code = catalog_backup_volumes(node->catalog, &text)) == 0)
		judge_volumes(buffer_slice(&text), list);
	buffer_clear(&text);
	if (code == 0 && (code = catalog_backup_paths(node->catalog, &text)) == 0)
		judge_paths(buffer_slice(&text), list);
	buffer_finish(&text);
	return code;
}
