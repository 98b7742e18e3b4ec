/* See volume_service.h. Whether a task uses a volume is decided on the loop's thread, where tasks are started. A volume
 * that is deleted is therefore renamed there, and only emptied on the other thread. */
#include "daemon/services/volume_service.h"

#include "base/memory.h"
#include "daemon/services/volume_archive.h"
#include "executor/tasks/volume_files.h"
#include "net/jobs.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ACTION(name) CLUSTERD__WIRE__VOLUME_ACTION__VOLUME_##name
#define TRANSFERS_MAX 8
#define QUEUE_MAX 64
#define IDLE_MS 60000           /* a transfer that its client does not continue is discarded after this */
#define TEMPORARY ".temporary-" /* in the directory of volumes */

struct volume_transfer {
	uint64_t id;
	struct volume_archive *archive; /* NULL: this slot is free */
	msec used;
};

struct volume_service {
	struct loop *loop;
	struct allocations *allocations;
	char *directory;
	desk_answer *answer; /* NULL: it is being destroyed */
	void *context;
	struct jobs *thread;
	struct loop_watch *watch;
	struct loop_timer *sweep;
	unsigned waiting;
	uint64_t next_id;
	char prefix[40];                                 /* of the temporary directories of this run of the daemon */
	struct volume_transfer transfers[TRANSFERS_MAX]; /* only the thread uses them */
};

struct errand {
	struct job job;
	struct volume_service *service;
	int (*work)(struct errand *errand); /* NULL: it was refused */
	uint64_t connection;                /* with `answers` */
	uint32_t stream;
	bool answers;
	msec now;
	char *path;
	char *temporary;
	uint32_t action;
	bool live;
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
	buffer_format(&errand->data, "{\"bytes\":%" PRIu64 "}", bytes);
	return code;
}

static int empty_deleted(struct errand *errand)
{
	return volume_remove(errand->temporary, &errand->error);
}

static void end_transfer(struct volume_transfer *transfer)
{
	volume_archive_destroy(transfer->archive);
	transfer->archive = NULL;
}

static int begin_transfer(struct errand *errand)
{
	struct volume_transfer *transfer = errand->service->transfers;
	while (transfer < errand->service->transfers + TRANSFERS_MAX && transfer->archive != NULL)
		transfer++;
	if (transfer == errand->service->transfers + TRANSFERS_MAX)
		return error_set(&errand->error, ERR_LIMIT,
		                 "the node is already transferring %d volumes; try again later", TRANSFERS_MAX);
	*transfer = (struct volume_transfer){.id = errand->transfer, .used = errand->now};
	buffer_format(&errand->data, "{\"transfer\":%" PRIu64 "}", transfer->id);
	if (errand->action == ACTION(EXPORT))
		return volume_archive_export(errand->path, errand->live, &transfer->archive, &errand->error);
	return volume_archive_import(errand->path, errand->temporary, &transfer->archive, &errand->error);
}

static int continue_transfer(struct errand *errand)
{
	for (size_t i = 0; i < TRANSFERS_MAX; i++) {
		struct volume_transfer *transfer = &errand->service->transfers[i];
		if (transfer->archive == NULL || transfer->id != errand->transfer)
			continue;
		int code = volume_archive_step(transfer->archive, errand->offset, &errand->data, &errand->error);
		bool over = code != 0 || errand->data.size == 0;
		transfer->used = errand->now;
		if (volume_archive_imports(transfer->archive))
			buffer_clear(&errand->data);
		if (over)
			end_transfer(transfer);
		return code;
	}
	return error_set(
		&errand->error, ERR_NOT_FOUND,
		"the transfer has ended, because it was idle for a minute or the node restarted; start it again");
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
	return 0;
}

static void errand_run(struct job *job)
{
	struct errand *errand = (struct errand *)job;
	if (errand->code == 0)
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
	if (errand->answers && service->answer != NULL)
		service->answer(service->context, errand->connection, errand->stream, &response,
		                errand->code == 0 ? buffer_slice(&errand->data) : SLICE(""));
	if (errand->work == begin_transfer || (errand->work == sweep && errand->live))
		loop_timer_set(service->sweep, loop_now(service->loop) + IDLE_MS);
	buffer_finish(&errand->data);
	mem_free(errand->temporary);
	mem_free(errand->path);
	mem_free(errand);
}

static struct errand *errand_create(struct volume_service *service)
{
	struct errand *errand = mem_zero(sizeof *errand);
	errand->job.run = errand_run;
	errand->job.done = errand_done;
	errand->service = service;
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

static void thread_ready(void *context, bool readable, bool writable)
{
	(void)readable;
	(void)writable;
	jobs_collect(((struct volume_service *)context)->thread);
}

static int prepare(struct errand *errand, const Clusterd__Wire__VolumeFiles *body, uint32_t action)
{
	struct volume_service *service = errand->service;
	struct error *error = &errand->error;
	if (!volume_name_is_valid(slice_of(body->job)) || !volume_name_is_valid(slice_of(body->name)))
		return error_set(error, ERR_INVALID, "invalid job or volume name; see `clusterctl volume list`");
	if (action > ACTION(DELETE))
		return error_set(error, ERR_INVALID, "unknown volume action %u", action);
	errand->action = action;
	errand->live = action == ACTION(EXPORT) && body->live;
	errand->transfer = service->next_id++;
	errand->path = volume_path(service->directory, slice_of(body->job), slice_of(body->name), body->task);
	errand->temporary = mem_format("%s/%s%" PRIu64, service->directory, service->prefix, errand->transfer);
	errand->work = action == ACTION(MEASURE) ? measure : action == ACTION(DELETE) ? empty_deleted : begin_transfer;
	if (action == ACTION(IMPORT))
		return !volume_exists(errand->path)
		               ? 0
		               : error_set(error, ERR_CONFLICT,
		                           "the node already has %s; remove it with `clusterctl volume delete` first",
		                           errand->path);
	if (!volume_exists(errand->path))
		return error_set(error, ERR_NOT_FOUND, "the volume is missing: its node has no directory %s",
		                 errand->path);
	if (action != ACTION(MEASURE) && !errand->live &&
	    allocations_use_volumes(service->allocations, slice_of(body->job), body->task))
		return error_set(error, ERR_CONFLICT, "the task is running; stop its job first%s",
		                 action == ACTION(EXPORT) ? ", or accept an inconsistent copy with --live" : "");
	if (action == ACTION(DELETE) && rename(errand->path, errand->temporary) != 0)
		return error_set(error, ERR_IO, "cannot delete %s: %s", errand->path, strerror(errno));
	return 0;
}

int volume_service_request(struct volume_service *service, uint64_t connection, uint32_t stream,
                           const Clusterd__Wire__Request *request, struct slice payload)
{
	if (service->thread == NULL && jobs_create("volumes", &service->thread) == 0) {
		service->watch = loop_watch_create(service->loop, jobs_descriptor(service->thread), thread_ready,
		                                   service);
		loop_watch_set(service->watch, true, false);
		sweep_due(service);
	}
	if (service->thread == NULL || service->waiting >= QUEUE_MAX)
		return ERR_BUSY;
	struct errand *errand = errand_create(service);
	errand->answers = true;
	errand->connection = connection;
	errand->stream = stream;
	if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_CONTINUE_VOLUME) {
		errand->work = continue_transfer;
		errand->transfer = request->continue_volume->transfer;
		errand->offset = request->continue_volume->offset;
		buffer_append_slice(&errand->data, payload);
	} else if (request->body_case == CLUSTERD__WIRE__REQUEST__BODY_MEASURE_VOLUME) {
		errand->code = prepare(errand, request->measure_volume, ACTION(MEASURE));
	} else {
		errand->code = prepare(errand, request->begin_volume, request->begin_volume->action);
	}
	jobs_give(service->thread, &errand->job);
	return 0;
}

/* Links stay unresolved, so that the default does not move when the data directory is created again. */
static char *absolute(const char *path)
{
	char directory[PATH_MAX] = "";
	bool relative = path[0] != '/' && getcwd(directory, sizeof directory) != NULL;
	char *joined = mem_format("%s%s%s", relative ? directory : "", path[0] != '/' ? "/" : "", path);
	size_t size = strlen(joined);
	while (size > 1 && joined[size - 1] == '/')
		joined[--size] = '\0';
	if (joined[size - 1] != '.' || realpath(joined, directory) == NULL)
		return joined;
	mem_free(joined);
	return mem_string(directory);
}

char *volume_directory_of(const struct config *config)
{
	if (config->volume_dir != NULL)
		return absolute(config->volume_dir);
	char *data = absolute(config->data_dir);
	char *directory = mem_format("%s-volumes", data);
	mem_free(data);
	return directory;
}

/* Judges by the nearest directory that exists. */
static bool lies_in(const char *path, const char *directory)
{
	char inner[PATH_MAX];
	char outer[PATH_MAX];
	char *existing = mem_string(path);
	bool found;
	while (!(found = realpath(existing, inner) != NULL) && strrchr(existing, '/') > existing)
		*strrchr(existing, '/') = '\0';
	mem_free(existing);
	if (!found || realpath(directory, outer) == NULL)
		return false;
	size_t size = strlen(outer);
	return strncmp(inner, outer, size) == 0 && (inner[size] == '/' || inner[size] == '\0');
}

int volume_service_create(struct loop *loop, const struct config *config, struct allocations *allocations,
                          desk_answer *answer, void *context, struct volume_service **ret_service, struct error *error)
{
	char *directory = volume_directory_of(config);
	if (lies_in(directory, config->data_dir)) {
		error_set(error, ERR_INVALID,
		          "volume-dir %s must lie outside the data directory, which recovery may delete", directory);
		mem_free(directory);
		return ERR_INVALID;
	}
	struct volume_service *service = mem_zero(sizeof *service);
	service->loop = loop;
	service->allocations = allocations;
	service->directory = directory;
	service->answer = answer;
	service->context = context;
	service->sweep = loop_timer_create(loop, sweep_due, service);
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
	for (size_t i = 0; i < TRANSFERS_MAX; i++)
		end_transfer(&service->transfers[i]);
	mem_free(service->directory);
	mem_free(service);
}
