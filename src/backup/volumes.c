/* Saves the volumes by their plans. Whatever keeps a task away or a command running is first copied to the local disk, so
 * that it does not last as long as the upload. If that copy would leave the disk low, it is discarded, and the volume is
 * streamed to restic instead. A copy is a file without a name, so it cannot outlive the run. */
#include "backup/backup.h"

#include "base/json_reader.h"
#include "base/json_writer.h"
#include "queries/volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

struct saving {
	struct backup *backup;
	const char *origin;
	const char *id;
	struct json_writer manifest;
	struct backup_tally *tally;
	struct backup_pause pause;
	bool repository_in_doubt; /* an upload has failed */
	const char *keys;         /* from backup_read_keys, before the present volume is copied */
	const char *snapshot;     /* of the last volume that was saved */
};

static void record(struct saving *saving, const struct backup_volume *volume, const char *snapshot)
{
	const struct backup_plan *plan = &volume->plan;
	struct json_writer *json = &saving->manifest;
	if (plan->conflicts)
		backup_fail("%s was copied live, because %s", volume->label, plan->doubt);
	else if (plan->doubt != NULL)
		fprintf(stderr, "%s%s %s\n", volume->label,
		        plan->method == BACKUP_COMMAND ? ":" : " was copied live and is possibly inconsistent;",
		        plan->doubt);
	saving->tally->saved += plan->method != BACKUP_SKIP;
	saving->tally->failed += plan->conflicts;
	saving->tally->inconsistent += plan->doubt != NULL;
	json_begin_object(json, NULL);
	json_write_string(json, "job", volume->job);
	json_write_string(json, "name", volume->name);
	json_write_string(json, "task", volume->task);
	json_write_string(json, "node", volume->node);
	json_write_string(json, "method", backup_plan_method(plan));
	json_write_string(json, "snapshot", snapshot);
	if (plan->any_replica)
		json_write_bool(json, "any_replica", true);
	if (saving->keys[0] != '\0')
		json_write_raw(json, backup_keys_member(volume->job), slice_of(saving->keys));
	saving->snapshot = snapshot;
	json_end_object(json);
}

struct source {
	struct saving *saving;
	const struct backup_volume *volume;
	bool failed; /* and not restic */
};

static int read_source(struct backup *backup, void *context, struct backup_stream *stream)
{
	struct source *source = context;
	int code = backup_copy_volume(backup, source->volume, stream);
	if (code == 0 && source->volume->plan.method == BACKUP_STOP && !backup_pause_holds(&source->saving->pause))
		code = error_set(&backup->error, ERR_IO, "cannot read %s: its task did not stay stopped",
		                 source->volume->label);
	source->failed = code != 0 && !stream->broken;
	return code;
}

const char *backup_node_is_root(struct backup *backup, const char *node)
{
	Clusterd__Wire__VolumeFiles body = CLUSTERD__WIRE__VOLUME_FILES__INIT;
	const char *id;
	backup_query(backup, "SELECT max(id) FROM node WHERE name = ?1 AND state = 'alive'", node, &id);
	body.node = strtoull(id, NULL, 10);
	body.action = VOLUME_ACTION(FIND_PATH);
	body.host_path = BACKUP_FIELD("/");
	if (body.node == 0 || backup_ask(backup, BACKUP_REQUEST(PREPARE_VOLUME, prepare_volume, &body), SLICE("")) != 0)
		return "";
	return backup_member(backup, backup->payload, "root");
}

/* Commas separate the tags, so they are escaped as in a URL. Several nodes may have a path of the same name. */
static const char *tags_of(struct saving *saving, const struct backup_volume *volume)
{
	struct backup *backup = saving->backup;
	struct buffer escaped = BUFFER_EMPTY;
	const char *tag = volume->name[0] == '/'
	                          ? backup_format(backup, "path=%s:%s", volume->node, volume->name)
	                          : backup_format(backup, "volume=%s/%s.%s", volume->job, volume->name, volume->task);
	for (; *tag != '\0'; tag++)
		buffer_format(&escaped, *tag == ',' || *tag == '%' ? "%%%02X" : "%c", *tag);
	const char *tags = backup_format(backup, "clusterd,backup=%s,cluster=%s,%s,root=%s", saving->id,
	                                 backup->cluster, buffer_string(&escaped),
	                                 backup_node_is_root(backup, volume->node));
	buffer_finish(&escaped);
	return tags;
}

/* Uploads a local copy, or streams the volume if `copy` is 0. */
static int upload(struct saving *saving, const struct backup_volume *volume, int copy)
{
	struct backup *backup = saving->backup;
	struct source source = {.saving = saving, .volume = volume};
	const char *output = "";
	const char *tags = tags_of(saving, volume);
	struct restic_call call = {.words = WORDS("backup", "--quiet", "--json", "--host", saving->origin, "--tag",
	                                          tags, "--stdin", "--stdin-filename", BACKUP_ARCHIVE),
	                           .ret_output = &output,
	                           .input_file = copy,
	                           .feed = copy == 0 ? read_source : NULL,
	                           .context = &source,
	                           .is_urgent = saving->pause.volume != NULL};
	int code = backup_try_restic(backup, call);
	struct slice text = json_trim(slice_of(output));
	const char *line = memrchr(text.data, '\n', text.size);
	struct slice summary = json_trim(slice_of(line != NULL ? line : output));
	const char *snapshot = json_check(summary, NULL) == 0 ? backup_member(backup, summary, "snapshot_id") : "";
	if (code == 0 && snapshot[0] != '\0') {
		record(saving, volume, snapshot);
		return EXIT_SUCCESS;
	}
	saving->repository_in_doubt = true;
	return source.failed ? backup_fail("%s", backup->error.text)
	                     : backup_fail("cannot write %s to the repository: %s", volume->label,
	                                   code != 0 ? backup->error.text : "restic named no snapshot");
}

/* Either makes a local copy, whose descriptor it stores, or uploads the volume. */
static int copy_or_upload(struct saving *saving, const struct backup_volume *volume, int *ret_copy)
{
	struct backup *backup = saving->backup;
	const struct backup_plan *plan = &volume->plan;
	bool is_dump = *backup_member(backup, plan->command, "file") != '\0';
	if (plan->method == BACKUP_SKIP || (plan->method == BACKUP_FILES && plan->live))
		return upload(saving, volume, 0);
	const char *path = backup_staged(backup, BACKUP_ARCHIVE);
	struct backup_stream copy = {.file = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600),
	                             .purpose = is_dump ? ROOM_FOR_DUMP : ROOM_FOR_COPY};
	if (copy.file < 0 || unlink(path) != 0)
		return backup_fail("cannot create %s: %s", path, strerror(errno));
	if (read_source(backup, &(struct source){.saving = saving, .volume = volume}, &copy) == 0) {
		*ret_copy = copy.file;
		return EXIT_SUCCESS;
	}
	close(copy.file);
	if (!copy.broken || is_dump)
		return backup_fail("%s", backup->error.text);
	fprintf(stderr, "%s does not fit on this node's disk, so it is read as slowly as it is uploaded\n",
	        volume->label);
	return upload(saving, volume, 0);
}

/* Saves one volume, or several that share a stop. Fails only if the repository takes no data. */
static int save_together(struct saving *saving, const struct backup_volume *const *volumes, size_t count)
{
	struct backup *backup = saving->backup;
	int *copies = arena_alloc(&backup->arena, count * sizeof *copies);
	int code = backup_read_keys(backup, volumes[0], &saving->keys);
	if (volumes[0]->node_id == 0)
		code = backup_fail(
			"cannot read %s: its node %s is not alive%s", volumes[0]->label, volumes[0]->node,
			volumes[0]->name[0] == '/' ? "; to give the path up, run `clusterctl host-path forget`" : "");
	else if (code == EXIT_SUCCESS && volumes[0]->plan.method == BACKUP_STOP)
		code = backup_begin_pause(backup, volumes[0], &saving->pause);
	for (size_t i = 0; i < count; i++)
		saving->tally->failed += code != EXIT_SUCCESS ||
		                         copy_or_upload(saving, volumes[i], &copies[i]) != EXIT_SUCCESS;
	backup_end_pause(backup, &saving->pause);
	for (size_t i = 0; i < count; i++) {
		if (copies[i] == 0)
			continue;
		saving->tally->failed += upload(saving, volumes[i], copies[i]) != EXIT_SUCCESS;
		close(copies[i]);
	}
	bool in_doubt = saving->repository_in_doubt;
	saving->repository_in_doubt = false;
	return in_doubt ? backup_try_writing(backup) : EXIT_SUCCESS;
}

static bool share_a_stop(const struct backup_volume *a, const struct backup_volume *b)
{
	return strcmp(a->job, b->job) == 0 && strcmp(a->task, b->task) == 0 && a->node_id == b->node_id &&
	       strcmp(a->plan.stopped, b->plan.stopped) == 0;
}

/* Hours may have passed since the volumes were listed, and its task may have started or been replaced. */
static int plan_again(struct backup *backup, struct backup_volume *volume)
{
	struct backup_volume *found;
	const char *listing;
	const char *key = backup_format(backup, "%s/%s.%s", volume->job, volume->name, volume->task);
	int code = backup_query(backup, BACKUP_VOLUMES_SQL, key, &listing);
	if (code == EXIT_SUCCESS && backup_plan_volumes(&backup->arena, slice_of(listing), &found) == 1)
		*volume = *found;
	return code;
}

static bool are_replicas(const struct backup_volume *a, const struct backup_volume *b)
{
	return strcmp(a->job, b->job) == 0 && strcmp(a->name, b->name) == 0;
}

/* Tries the healthy replicas of the volume until one is saved, and records that copy for all. A serving one comes first,
 * because the others may lag behind it. */
static int save_any_replica(struct saving *saving, struct backup_volume *first, const struct backup_volume *end)
{
	static const char sql[] =
		"SELECT json_group_array(task) FROM (SELECT task FROM " HEALTHY_ENDPOINTS " WHERE job = ?1"
		" GROUP BY task ORDER BY task NOT IN (SELECT task FROM endpoint WHERE job = ?1), task)";
	struct backup *backup = saving->backup;
	struct backup_volume copy = *first;
	unsigned failed = saving->tally->failed;
	const char *tasks;
	int code = backup_query(backup, sql, first->job, &tasks);
	saving->snapshot = NULL;
	JSON_EACH (task, slice_of(tasks)) {
		if (code != EXIT_SUCCESS || saving->snapshot != NULL)
			break;
		copy = (struct backup_volume){
			.job = first->job, .name = first->name, .task = backup_text(backup, task)};
		if ((code = plan_again(backup, &copy)) == EXIT_SUCCESS && copy.plan.method == BACKUP_COMMAND)
			code = save_together(saving, &(const struct backup_volume *){&copy}, 1);
	}
	saving->tally->failed = failed + (saving->snapshot == NULL);
	if (saving->snapshot == NULL)
		backup_fail("cannot read volume %s/%s: no healthy replica could be saved", first->job, first->name);
	for (struct backup_volume *other = first; other < end; other++) {
		if (!are_replicas(first, other))
			continue;
		other->plan = copy.plan;
		other->is_done = true;
		if (saving->snapshot != NULL && strcmp(other->task, copy.task) != 0)
			record(saving, other, saving->snapshot);
	}
	return code;
}

/* Commands need their task, so the volumes that need a stop come in a second pass. */
static int save_all(struct saving *saving, int (*list)(struct backup *, struct backup_volume **, size_t *))
{
	struct backup *backup = saving->backup;
	struct backup_volume *volumes;
	size_t count;
	size_t stop_count = 0;
	int code = list(backup, &volumes, &count);
	const struct backup_volume **stops = arena_alloc(&backup->arena, (count + 1) * sizeof(struct backup_volume *));
	for (size_t i = 0; i < count && code == EXIT_SUCCESS; i++) {
		if (volumes[i].is_done)
			continue;
		stops[stop_count] = &volumes[i];
		code = plan_again(backup, &volumes[i]);
		if (code == EXIT_SUCCESS && volumes[i].plan.any_replica && volumes[i].plan.in_use)
			code = save_any_replica(saving, &volumes[i], volumes + count);
		else if (volumes[i].plan.method == BACKUP_STOP)
			stop_count++;
		else if (code == EXIT_SUCCESS)
			code = save_together(saving, stops + stop_count, 1);
	}
	for (size_t first = 0, end = 0; first < stop_count && code == EXIT_SUCCESS; first = end) {
		while (end < stop_count && share_a_stop(stops[first], stops[end]))
			end++;
		code = save_together(saving, stops + first, end - first);
	}
	return code;
}

int backup_save_volumes(struct backup *backup, const char *origin, const char *id, struct buffer *manifest,
                        struct backup_tally *tally)
{
	struct saving saving = {
		.backup = backup, .origin = origin, .id = id, .manifest = {.out = manifest}, .tally = tally};
	json_begin_array(&saving.manifest, NULL);
	int code = save_all(&saving, backup_list_volumes);
	if (code == EXIT_SUCCESS)
		code = save_all(&saving, backup_list_host_paths);
	json_end_array(&saving.manifest);
	return code;
}
