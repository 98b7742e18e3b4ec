/* See volume_service.h. Whether a task uses a volume is decided on the loop's thread, where tasks are started. A volume
 * that is deleted is therefore renamed there, and only emptied on the other thread.
 *
 * The catalog gives a volume up before its files go, so the node must raise its objections first. A request for the list
 * with the action DELETE is refused if the volume `other` could not be deleted. The deletion that
 * follows has `other` too, and ends an export that has begun in between. */
#include "daemon/services/volume_service.h"

#include "base/json_writer.h"
#include "base/memory.h"
#include "daemon/services/volume_archive.h"
#include "daemon/services/volume_moves.h"
#include "daemon/services/volume_pauses.h"
#include "executor/tasks/host_paths.h"
#include "executor/tasks/start_check.h"
#include "executor/tasks/volume_files.h"
#include "executor/tasks/volume_records.h"
#include "net/jobs_watch.h"
#include "os/log.h"
#include "process/volume_import.h"
#include "wire/pool_users.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name
#define TRANSFERS_MAX 12 /* in all parts of the pool */
#define QUEUE_MAX 64
#define IDLE_MS 60000 /* a transfer that its client does not continue is discarded after this */
#define SWEEP_MS 5000
#define TEMPORARY ".temporary-"             /* in the directory of volumes */
#define UPLOAD_KEPT_SECONDS (7 * 24 * 3600) /* if no task has asked for it */

struct volume_transfer {
	char namespace[NAMESPACE_MAX + 1]; /* Only a request of the same one continues it. */
	uint64_t id;
	struct volume_archive *archive; /* NULL: this slot is free */
	int hold;                       /* of an export that no task may disturb; otherwise -1 */
	char *path;                     /* of an export; otherwise NULL */
	bool by_writer;                 /* the role write may continue it */
	struct pool_claim claim;
	msec used;
};

struct volume_service {
	struct loop *loop;
	struct allocations *allocations;
	char *directory;
	const char *data_directory;
	uint64_t member;
	bool strict;
	desk_answer *answer; /* NULL: it is being destroyed */
	void *context;
	struct jobs *thread;
	struct loop_watch *watch;
	struct loop_timer *sweep;
	struct volume_pause *pauses;
	unsigned waiting;
	uint64_t next_id;
	char prefix[40];                                 /* of the temporary directories of this run of the daemon */
	struct volume_transfer transfers[TRANSFERS_MAX]; /* only the thread uses them */
	struct shared_pool pool;                         /* likewise */
	struct pool_report report;                       /* of the last sweep */
};

struct errand {
	struct job job;
	struct volume_service *service;
	int (*work)(struct errand *errand); /* NULL: it was refused, or needs no thread */
	uint64_t connection;                /* with `answers` */
	uint32_t stream;
	struct pool_user user;
	struct pool_report report;
	bool answers;
	bool continues; /* its transfer has more pieces */
	msec now;
	char *path;
	int hold; /* as in struct volume_transfer */
	char *temporary;
	uint32_t action;
	char namespace[NAMESPACE_MAX + 1];
	bool by_writer;
	bool live, in_use;
	char import[VOLUME_IMPORT_SIZE_MAX + 1];
	bool sync;
	char *part; /* a path in the volume, about which the client asks, or the copy to put back */
	bool compare;
	bool judges; /* the client has sent the catalog's stamp */
	struct volume_stamp stamp;
	uint64_t transfer;
	uint64_t offset;
	struct buffer data; /* the payload of the request, and then of the response */
	int code;
	struct error error;
};

/* --- on the thread ------------------------------------------------------------------------------------------------ */

static int measure(struct errand *errand)
{
	uint64_t bytes = 0;
	int code = volume_measure(errand->path, &bytes, &errand->error);
	struct stat status = {0};
	stat(errand->path, &status);
	buffer_format(&errand->data, "{\"bytes\":%" PRIu64 ",\"differs\":%s,\"uid\":%u,\"gid\":%u,\"mode\":%u", bytes,
	              volume_differs_from_seed(errand->path) ? "true" : "false", status.st_uid, status.st_gid,
	              status.st_mode & 07777);
	if (errand->judges)
		buffer_format(&errand->data, ",\"doubt\":\"%s\"",
		              volume_verdict_text(volume_check(errand->path, errand->stamp.versions[0])));
	buffer_format(&errand->data, ",\"empty\":%s,\"mounted\":%s}", volume_is_empty(errand->path) ? "true" : "false",
	              volume_is_mount_point(errand->path) ? "true" : "false");
	return code;
}

static int list(struct errand *errand)
{
	struct volume_lists lists = {.job = errand->path, .all = &errand->data};
	lists.namespace = errand->namespace[0] != '\0' ? errand->namespace : NULL;
	volumes_list(errand->service->directory, &lists);
	return 0;
}

/* The stamp comes last, because a waiting task may start as soon as that is written. */
static int adopt(struct errand *errand)
{
	struct volume_record record;
	char text[VOLUME_STAMP_SIZE];
	volume_record_read(errand->path, &record);
	record.outdated = false;
	if (record.writer[0] == '\0') /* otherwise it tells whether that writer is one of this member's */
		record.member = errand->service->member;
	int code = volume_record_write(errand->path, &record, &errand->error);
	if (code == 0 && (code = volume_renew(errand->path, &errand->stamp, &errand->error)) == 0 &&
	    (code = volume_sync_stamp(errand->path, &errand->error)) == 0)
		buffer_format(&errand->data, "{\"stamp\":\"%s\"}", volume_stamp_print(&errand->stamp, text));
	return code;
}

static int describe_import(struct errand *errand)
{
	struct json_writer json = {.out = &errand->data};
	char applied[IMPORT_NAME_SIZE];
	volume_import_applied(errand->path, applied);
	int changed = errand->compare || applied[0] == '\0' ? volume_import_changed(errand->path, &errand->error) : 0;
	json_begin_object(&json, NULL);
	json_write_string(&json, "applied", applied);
	json_write_bool(&json, "uploaded", volume_import_find(errand->path, slice_of(errand->import)) != IMPORT_ABSENT);
	json_write_bool(&json, "changed", changed > 0);
	json_write_bool(&json, "lacks_part",
	                errand->part != NULL && access(errand->part, F_OK) != 0 && errno == ENOENT);
	int code = volume_import_preview(errand->path, slice_of(errand->import), &json, &errand->error);
	json_end_object(&json);
	return changed < 0 ? changed : code;
}

static int put_back(struct errand *errand)
{
	struct json_writer json = {.out = &errand->data};
	if (volume_check(errand->path, errand->stamp.versions[0]) != VOLUME_CURRENT || volume_is_held(errand->path))
		return error_set(&errand->error, ERR_CONFLICT, "the volume is in doubt, or is being exported");
	volume_note_use(errand->path, errand->stamp.versions[0]);
	json_begin_object(&json, NULL);
	int code = volume_import_put_back(errand->path, errand->part, &json, &errand->error);
	json_end_object(&json);
	return code;
}

static int move_step(struct errand *errand)
{
	struct move_step step = {errand->path, errand->service->member, errand->stamp.versions[0], errand->in_use,
	                         errand->service->data_directory};
	return volume_move_step(errand->action, &step, &errand->data, &errand->error);
}

static int check_start(struct errand *errand)
{
	struct json_writer json = {.out = &errand->data};
	int code = allocations_check_start(errand->service->allocations, buffer_slice(&errand->data), &errand->error);
	buffer_clear(&errand->data);
	json_begin_object(&json, NULL);
	json_write_string(&json, "refusal", code != 0 ? errand->error.text : "");
	json_end_object(&json);
	return 0;
}

static int find_path(struct errand *errand)
{
	struct json_writer json = {.out = &errand->data};
	json_begin_object(&json, NULL);
	json_write_uint(&json, "node", errand->service->member);
	json_write_bool(&json, "root", geteuid() == 0);
	json_write_bool(&json, "exists", access(errand->path, F_OK) == 0 || errno == EACCES);
	json_end_object(&json);
	return 0;
}

static int report_missing(struct errand *errand)
{
	return error_set(&errand->error, ERR_NOT_FOUND, "the volume is missing: its node has no directory %s",
	                 errand->path);
}

/* A volume that no task has used may have uploads. */
static int delete_missing(struct errand *errand)
{
	volume_remove_uploads(errand->path, IMPORT_UPLOAD "*", 0);
	return report_missing(errand);
}

static void end_transfer(struct volume_transfer *transfer)
{
	if (transfer->archive != NULL && transfer->hold >= 0)
		close(transfer->hold);
	volume_archive_destroy(transfer->archive);
	mem_free(transfer->path);
	pool_claim_release(&transfer->claim);
	*transfer = (struct volume_transfer){0};
}

static int empty_deleted(struct errand *errand)
{
	for (size_t i = 0; i < TRANSFERS_MAX; i++) {
		struct volume_transfer *transfer = &errand->service->transfers[i];
		if (transfer->path != NULL && strcmp(transfer->path, errand->path) == 0)
			end_transfer(transfer);
	}
	volume_remove_uploads(errand->path, IMPORT_UPLOAD "*", 0);
	volume_remove_uploads(errand->path, IMPORT_ACTIVE, 0);
	return volume_remove(errand->temporary, &errand->error);
}

static int open_transfer(struct errand *errand, struct volume_transfer *transfer)
{
	*transfer = (struct volume_transfer){.id = errand->transfer, .hold = errand->hold, .used = errand->now};
	buffer_format(&errand->data, "{\"transfer\":%" PRIu64 "}", transfer->id);
	transfer->by_writer = errand->by_writer;
	memcpy(transfer->namespace, errand->namespace, sizeof errand->namespace);
	if (errand->action == ACTION(UPLOAD))
		return volume_archive_upload(errand->path, errand->temporary, errand->import, errand->sync,
		                             &transfer->archive, &errand->error);
	if (errand->action == ACTION(IMPORT))
		return volume_archive_import(errand->path, errand->temporary, &transfer->archive, &errand->error);
	enum volume_verdict verdict = errand->judges ? volume_check(errand->path, errand->stamp.versions[0])
	                                             : VOLUME_CURRENT;
	if (verdict != VOLUME_CURRENT)
		return error_set(&errand->error, ERR_CONFLICT, "the directory on its node %s; " VOLUME_DOUBT_REMEDY,
		                 volume_verdict_text(verdict));
	if (errand->judges)
		volume_note_export(errand->path, errand->stamp.versions[0], errand->in_use);
	int code = volume_archive_export(errand->path, errand->live, &transfer->archive, &errand->error);
	if (code == 0) {
		errand->hold = -1;
		transfer->path = mem_string(errand->path);
	}
	return code;
}

static int begin_transfer(struct errand *errand)
{
	struct volume_transfer *transfer = errand->service->transfers;
	struct pool_claim claim = {0};
	if (pool_claim_take(&claim, &errand->service->pool, errand->user, &errand->error) != 0)
		return ERR_LIMIT;
	while (transfer->archive != NULL)
		transfer++;
	assert(transfer < errand->service->transfers + TRANSFERS_MAX);
	int code = open_transfer(errand, transfer);
	transfer->claim = claim;
	if (transfer->archive == NULL)
		end_transfer(transfer);
	return code;
}

static int continue_transfer(struct errand *errand)
{
	for (size_t i = 0; i < TRANSFERS_MAX; i++) {
		struct volume_transfer *transfer = &errand->service->transfers[i];
		if (transfer->archive == NULL || transfer->id != errand->transfer ||
		    transfer->by_writer != errand->by_writer || strcmp(transfer->namespace, errand->namespace) != 0)
			continue;
		int code = volume_archive_step(transfer->archive, errand->offset, &errand->data, &errand->error);
		errand->continues = code == 0 && errand->data.size != 0;
		transfer->used = errand->now;
		if (volume_archive_imports(transfer->archive))
			buffer_clear(&errand->data);
		if (!errand->continues)
			end_transfer(transfer);
		return code;
	}
	return error_set(
		&errand->error, ERR_NOT_FOUND,
		"the transfer has ended, because it was idle for a minute, the node restarted or the volume was "
		"deleted; start it again");
}

/* Also removes what an earlier run of the daemon has left. */
static int sweep(struct errand *errand)
{
	struct volume_service *service = errand->service;
	DIR *directory = opendir(service->directory);
	for (size_t i = 0; i < TRANSFERS_MAX; i++) {
		if (errand->now - service->transfers[i].used >= IDLE_MS)
			end_transfer(&service->transfers[i]);
		errand->live = errand->live || service->transfers[i].archive != NULL;
	}
	shared_pool_report(&service->pool, &errand->report);
	for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
		if (strncmp(entry->d_name, TEMPORARY, strlen(TEMPORARY)) != 0 ||
		    strncmp(entry->d_name, service->prefix, strlen(service->prefix)) == 0)
			continue;
		char *path = mem_format("%s/%s", service->directory, entry->d_name);
		volume_remove(path, NULL);
		mem_free(path);
	}
	if (directory != NULL)
		closedir(directory);
	volume_remove_uploads(service->directory, "/" SHARED_VOLUME_JOB "/*" IMPORT_UPLOAD "*", UPLOAD_KEPT_SECONDS);
	return 0;
}

static void errand_run(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	if (errand->code == 0 && errand->work != NULL)
		errand->code = errand->work(errand);
}

/* --- on the loop -------------------------------------------------------------------------------------------------- */

static void errand_done(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	struct volume_service *service = errand->service;
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error error = CLUSTERD__WIRE__ERROR__INIT;
	error.code = errand->code;
	error.text = errand->error.text;
	response.error = errand->code != 0 ? &error : NULL;
	service->waiting--;
	if (errand->work == sweep)
		service->report = errand->report;
	if (errand->answers && service->answer != NULL && !errand->continues)
		allocations_volumes_changed(service->allocations,
		                            errand->work == adopt || errand->action == ACTION(ACCEPT));
	if (errand->answers && service->answer != NULL)
		service->answer(service->context, errand->connection, errand->stream, &response,
		                errand->code == 0 ? buffer_slice(&errand->data) : SLICE(""));
	if ((errand->work == begin_transfer && errand->code == 0) || (errand->work == sweep && errand->live))
		loop_timer_set(service->sweep, loop_now(service->loop) + SWEEP_MS);
	if (errand->hold >= 0)
		close(errand->hold);
	buffer_finish(&errand->data);
	mem_free(errand->temporary);
	mem_free(errand->part);
	mem_free(errand->path);
	mem_free(errand);
}

static struct errand *errand_create(struct volume_service *service)
{
	struct errand *errand = mem_zero(sizeof *errand);
	errand->job.run = errand_run;
	errand->job.done = errand_done;
	errand->service = service;
	errand->hold = -1;
	errand->now = loop_now(service->loop);
	service->waiting++;
	return errand;
}

static void sweep_due(void *context)
{
	struct volume_service *service = context;
	struct errand *errand = errand_create(service);
	errand->work = sweep;
	jobs_give(service->thread, &errand->job);
}

/* An export that is not live, and a deletion, must have the volume to themselves. */
static int take_volume(struct errand *errand, const Clusterd__Wire__VolumeFiles *body)
{
	const struct allocations *allocations = errand->service->allocations;
	struct error *error = &errand->error;
	bool exports = errand->action == ACTION(EXPORT);
	const char *alternative = exports ? ", or accept an inconsistent copy with --live" : "";
	struct volume_record record;
	volume_record_read(errand->path, &record);
	bool only_checks = errand->work == list;
	bool given_up = !exports && body->other[0] != '\0';
	bool replaced = (record.outdated || given_up) &&
	                record.writer[0] == '\0'; /* no task has had it under this name */
	struct slice name = slice_of(only_checks ? body->other : body->name);
	if (!replaced && allocations_use_volume(allocations, slice_of(body->job), name, body->task))
		return error_set(error, ERR_CONFLICT, "the volume is in use: the task is running; stop its job first%s",
		                 alternative);
	pid_t stray = allocations_stray_writer(allocations, errand->path, 0);
	if (stray != 0)
		return error_set(
			error, ERR_CONFLICT,
			"a task of another data directory still has the volume; stop the process %d on its node%s",
			(int)stray, alternative);
	if (exports) {
		errand->hold = volume_hold(errand->path);
		return 0;
	}
	if ((only_checks || !given_up) && volume_is_held(errand->path))
		return error_set(error, ERR_CONFLICT, "the volume is being exported; wait for that first");
	if (only_checks)
		return volume_directory_check_removable(errand->service->directory, errand->path, &errand->error);
	if (rename(errand->path, errand->temporary) != 0)
		return error_set(error, ERR_IO, "cannot delete %s: %s", errand->path, strerror(errno));
	volume_record_remove(errand->path);
	return 0;
}

/* The copy that is no longer the volume is marked first, so that no restart of the node adds it to the catalog. */
static int swap(struct errand *errand, const Clusterd__Wire__VolumeFiles *body)
{
	const struct volume_service *service = errand->service;
	const struct volume_record outdated = {.member = service->member, .outdated = true};
	struct slice job = slice_of(body->job);
	if (!volume_name_is_valid(slice_of(body->other)) || strcmp(body->other, body->name) == 0)
		return error_set(&errand->error, ERR_INVALID, "a swap needs the name of another volume");
	char *other = volume_path(service->directory, job, slice_of(body->other), body->task);
	int code = 0;
	if (allocations_use_volume(service->allocations, job, slice_of(body->name), body->task) ||
	    allocations_use_volume(service->allocations, job, slice_of(body->other), body->task) ||
	    allocations_stray_writer(service->allocations, errand->path, 0) != 0 || volume_is_held(errand->path))
		code = error_set(&errand->error, ERR_CONFLICT,
		                 "a task or an export uses the volume; stop its job with `job stop --wait`");
	else if (!volume_exists(other))
		code = error_set(&errand->error, ERR_NOT_FOUND, "the node has no directory %s", other);
	else if ((code = volume_record_write(other, &outdated, &errand->error)) == 0 &&
	         renameat2(AT_FDCWD, other, AT_FDCWD, errand->path, RENAME_EXCHANGE) != 0)
		code = error_set(&errand->error, ERR_IO, "cannot exchange %s and %s: %s", errand->path, other,
		                 strerror(errno));
	char *applied = mem_format("%s" IMPORT_APPLIED, errand->path);
	if (code == 0)
		unlink(applied); /* it describes the other copy */
	mem_free(applied);
	if (code == 0 && volume_sync_parent(other, &errand->error) != 0)
		log_write(LOG_WARNING, "jobs", "%s", errand->error.text);
	mem_free(other);
	return code;
}

static int prepare_list(struct errand *errand, const Clusterd__Wire__VolumeFiles *body)
{
	struct slice job = slice_of(body->job);
	int code = 0;
	errand->work = list;
	if (body->action == ACTION(DELETE) && volume_name_is_valid(job) &&
	    volume_name_is_valid(slice_of(body->other))) {
		errand->path = volume_path(errand->service->directory, job, slice_of(body->other), body->task);
		code = volume_exists(errand->path) ? take_volume(errand, body) : 0;
		mem_free(errand->path);
	}
	errand->path = mem_string(body->job);
	return code;
}

static int prepare(struct errand *errand, const Clusterd__Wire__VolumeFiles *body, uint32_t action)
{
	struct volume_service *service = errand->service;
	struct error *error = &errand->error;
	static int (*const works[])(struct errand *errand) = {
		[ACTION(MEASURE)] = measure,      [ACTION(EXPORT)] = begin_transfer, [ACTION(IMPORT)] = begin_transfer,
		[ACTION(DELETE)] = empty_deleted, [ACTION(ADOPT)] = adopt,
	};
	if (action == ACTION(MEASURE) && body->name[0] == '\0')
		return prepare_list(errand, body);
	if (!volume_name_is_valid(slice_of(body->job)) || !volume_name_is_valid(slice_of(body->name)))
		return error_set(error, ERR_INVALID, "invalid job or volume name; see `clusterctl volume list`");
	if (action == ACTION(PAUSE) || action == ACTION(RESUME))
		return volume_pauses_change(&service->pauses, service->loop, service->allocations, service->directory,
		                            body, &errand->data, error);
	errand->action = action;
	errand->path = volume_path(service->directory, slice_of(body->job), slice_of(body->name), body->task);
	errand->in_use = allocations_use_volume(service->allocations, slice_of(body->job), slice_of(body->name),
	                                        body->task);
	errand->stamp = volume_stamp_parse(slice_of(body->stamp));
	if (action == ACTION(SWAP))
		return swap(errand, body);
	if (action >= ACTION(SURVEY) && action <= ACTION(ACCEPT)) {
		errand->in_use |= allocations_stray_writer(service->allocations, errand->path, 0) != 0;
		errand->work = action == ACTION(SURVEY) && errand->data.size != 0 ? check_start : move_step;
		return 0;
	}
	if (action >= sizeof works / sizeof *works)
		return error_set(error, ERR_INVALID, "unknown volume action %u", action);
	errand->live = action == ACTION(EXPORT) && body->live;
	errand->transfer = service->next_id++;
	errand->temporary = mem_format("%s/%s%" PRIu64, service->directory, service->prefix, errand->transfer);
	errand->part = mem_string(body->other); /* an import with it takes the files of that copy */
	errand->work = action == ACTION(IMPORT) && volume_name_is_valid(slice_of(body->other)) ? put_back
	                                                                                       : works[action];
	if (action == ACTION(IMPORT) && errand->work != put_back)
		return !volume_exists(errand->path) ? 0
		                                    : error_set(error, ERR_CONFLICT,
		                                                "the node already has %s, which is never overwritten; "
		                                                "see `clusterctl volume list`",
		                                                errand->path);
	if (!volume_exists(errand->path)) {
		errand->work = action == ACTION(DELETE) ? delete_missing : report_missing;
		return 0;
	}
	errand->judges = body->stamp[0] != '\0';
	return action == ACTION(DELETE) || (action == ACTION(EXPORT) && !errand->live) ? take_volume(errand, body) : 0;
}

/* A backup also reads the directories that tasks mount. A strict node shows those only to the tasks, with their rights. */
static int prepare_host_path(struct errand *errand, const Clusterd__Wire__VolumeFiles *body)
{
	struct volume_service *service = errand->service;
	struct error *error = &errand->error;
	if (body->action == ACTION(PAUSE) || body->action == ACTION(RESUME))
		return volume_pauses_change(&service->pauses, service->loop, service->allocations, service->directory,
		                            body, &errand->data, error);
	if (body->action != ACTION(MEASURE) && body->action != ACTION(EXPORT))
		return error_set(error, ERR_INVALID, "%s is a path of the host, and not a volume", body->name);
	if (body->action == ACTION(EXPORT) && service->strict)
		return error_set(error, ERR_DENIED,
		                 "its node has the option sandbox-strict; save it with a command, `skip` or forget it");
	struct stat status;
	if (!host_path_check(body->name, body->stamp, (char[HOST_PATH_STAMP_SIZE]){0}))
		return error_set(error, ERR_CONFLICT, "it is not what its tasks have used; " HOST_PATH_REMEDY);
	if (stat(body->name, &status) != 0)
		return error_set(error, ERR_NOT_FOUND, "its node has no such directory or file");
	if (!S_ISDIR(status.st_mode) && (!S_ISREG(status.st_mode) || body->action != ACTION(EXPORT)))
		return error_set(error, ERR_INVALID,
		                 "it is not a directory; give a regular file `stop` or `live`, anything else `skip`");
	errand->action = body->action;
	errand->live = true;
	errand->transfer = service->next_id++;
	errand->path = mem_string(body->name);
	errand->work = body->action == ACTION(MEASURE) ? measure : begin_transfer;
	return 0;
}

static int prepare_for_writer(struct errand *errand, const Clusterd__Wire__VolumeFiles *body)
{
	struct volume_service *service = errand->service;
	struct error *error = &errand->error;
	bool uploads = body->action == ACTION(UPLOAD);
	if (body->action == ACTION(FIND_PATH)) {
		errand->work = find_path;
		errand->path = mem_string(body->host_path);
		return 0;
	}
	if (!uploads && body->action != ACTION(IMPORT_STATE))
		return error_set(error, ERR_INVALID, "unknown volume action %u", body->action);
	if (!volume_name_is_valid(slice_of(body->name)) ||
	    ((uploads || body->import[0] != '\0') && !volume_import_is_valid(slice_of(body->import))))
		return error_set(
			error, ERR_INVALID,
			"the name of a volume has up to %u letters, digits, _ and -, and that of an import up to %u",
			VOLUME_NAME_SIZE_MAX, VOLUME_IMPORT_SIZE_MAX);
	errand->action = body->action;
	errand->work = uploads ? begin_transfer : describe_import;
	errand->sync = body->sync;
	errand->compare = body->compare;
	errand->transfer = service->next_id++;
	errand->path = volume_path(service->directory, SLICE(SHARED_VOLUME_JOB), slice_of(body->name), 0);
	if (body->host_path[0] != '\0')
		errand->part = mem_format("%s/%s", errand->path, body->host_path);
	errand->temporary = mem_format("%s/%s%" PRIu64, service->directory, service->prefix, errand->transfer);
	snprintf(errand->import, sizeof errand->import, "%s", body->import);
	/* An upload is applied by renaming its files. */
	if (uploads && volume_is_on_other_disk(errand->path, service->directory))
		return error_set(error, ERR_UNSUPPORTED, "%s is on another file system than the node's volume-dir",
		                 errand->path);
	return 0;
}

static void prepare_kept(struct errand *errand, const char *path)
{
	errand->action = ACTION(EXPORT);
	errand->transfer = errand->service->next_id++;
	errand->path = mem_string(path);
	errand->work = begin_transfer;
}

int volume_service_request(struct volume_service *service, const char *kept, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__Request *request, struct slice payload)
{
	if (service->thread == NULL && jobs_create("volumes", &service->thread) == 0) {
		service->watch = jobs_watch(service->loop, service->thread);
		sweep_due(service);
	}
	if (service->thread == NULL || service->waiting >= QUEUE_MAX)
		return ERR_BUSY;
	struct errand *errand = errand_create(service);
	errand->answers = true;
	snprintf(errand->namespace, sizeof errand->namespace, "%s", request->namespace_name);
	errand->user = pool_user_of(request->caller);
	errand->connection = connection;
	errand->stream = stream;
	bool uploads = request->body_case == CLUSTERD__WIRE__REQUEST__BODY_CONTINUE_UPLOAD;
	errand->by_writer = uploads || request->body_case == CLUSTERD__WIRE__REQUEST__BODY_FETCH_TASK_FILES;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_PREPARE_VOLUME) {
		errand->by_writer = true;
		errand->code = prepare_for_writer(errand, request->prepare_volume);
	} else if (kept != NULL) {
		prepare_kept(errand, kept);
	} else if (uploads || request->body_case == CLUSTERD__WIRE__REQUEST__BODY_CONTINUE_VOLUME) {
		errand->work = continue_transfer; /* the two requests share a union */
		errand->action = uploads ? ACTION(UPLOAD) : ACTION(IMPORT);
		errand->transfer = request->continue_volume->transfer;
		errand->offset = request->continue_volume->offset;
		buffer_append_slice(&errand->data, payload);
	} else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_MEASURE_VOLUME) {
		errand->code = prepare(errand, request->measure_volume, ACTION(MEASURE));
	} else if (request->begin_volume->name[0] == '/') {
		errand->code = prepare_host_path(errand, request->begin_volume);
	} else {
		if (request->begin_volume->action == ACTION(ACCEPT) || request->begin_volume->action == ACTION(SURVEY))
			buffer_append_slice(&errand->data, payload);
		errand->code = prepare(errand, request->begin_volume, request->begin_volume->action);
	}
	jobs_give(service->thread, &errand->job);
	return 0;
}

void volume_service_list(const struct volume_service *service, struct buffer *inherited, struct buffer *used,
                         struct buffer *all)
{
	const struct volume_lists lists = {"", NULL, NULL, service->member, inherited, used, NULL};
	if (inherited != NULL)
		volumes_list(service->directory, &lists);
	buffer_append_slice(all, allocations_volume_list(service->allocations));
}

void volume_service_retire(const struct volume_service *service, struct slice job, struct slice name, uint32_t task)
{
	char *path = volume_path(service->directory, job, name, task);
	volume_directory_retire(path);
	allocations_volumes_changed(service->allocations, false);
	mem_free(path);
}

void volume_service_supersede(const struct volume_service *service, struct slice job, struct slice name, uint32_t task)
{
	char *path = volume_path(service->directory, job, name, task);
	volume_supersede(path);
	mem_free(path);
}

int volume_service_create(struct loop *loop, const struct config *config, uint64_t member,
                          struct allocations *allocations, desk_answer *answer, void *context,
                          struct volume_service **ret_service, struct error *error)
{
	char *directory = volume_directory_of(config);
	if (volume_directory_check(directory, config, error) != 0) {
		mem_free(directory);
		return ERR_INVALID;
	}
	struct volume_service *service = mem_zero(sizeof *service);
	service->pool.limits = (struct pool_limits){"volume transfers", .common = 8, .spare = 2, .own = 2};
	service->loop = loop;
	service->allocations = allocations;
	service->directory = directory;
	service->data_directory = config->data_dir;
	service->member = member;
	service->strict = config->sandbox_strict;
	service->answer = answer;
	service->context = context;
	service->sweep = loop_timer_create(loop, sweep_due, service);
	allocations_volumes_changed(allocations, false);
	service->next_id = (uint64_t)loop_wall(loop) * 1000; /* an id from before a restart matches no transfer */
	snprintf(service->prefix, sizeof service->prefix, TEMPORARY "%" PRIu64 "-", service->next_id);
	*ret_service = service;
	return 0;
}

void volume_service_destroy(struct volume_service *service)
{
	if (service == NULL)
		return;
	service->answer = NULL;
	loop_watch_destroy(service->watch);
	jobs_destroy(service->thread);
	loop_timer_destroy(service->sweep);
	volume_pauses_end(&service->pauses);
	for (size_t i = 0; i < TRANSFERS_MAX; i++)
		end_transfer(&service->transfers[i]);
	mem_free(service->directory);
	mem_free(service);
}

struct pool_report volume_service_pool_report(const struct volume_service *service)
{
	return service->report;
}
