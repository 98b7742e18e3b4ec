#include "executor/programs/programs_internal.h"

#include "base/memory.h"
#include "net/jobs_pool.h"
#include "net/jobs_watch.h"
#include "os/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SWEEP_MS 5000

/* --- those that are there ------------------------------------------------------------------------------------------ */

char *program_path(const struct programs *programs, const char *hash)
{
	return mem_format("%s/%s", programs->directory, hash);
}

struct stored *program_stored(const struct programs *programs, const char *hash)
{
	struct stored *program;
	HASH_FIND_STR(programs->all, hash, program);
	return program;
}

static struct stored *add(struct programs *programs, const char *hash, uint64_t size)
{
	struct file_id id = {.size = size};
	struct stored *program = program_stored(programs, hash);
	if (program == NULL) {
		program = mem_zero(sizeof *program);
		snprintf(program->hash, sizeof program->hash, "%s", hash);
		program->modified.tv_sec = 1; /* as file_install leaves it */
		HASH_ADD_STR(programs->all, hash, program);
	}
	program->size = size;
	memcpy(id.hash, program->hash, sizeof id.hash);
	replicator_add(programs->replicator, loop_now(programs->loop), &id);
	programs_wake(programs);
	return program;
}

void program_came(struct programs *programs, const char *hash, uint64_t size)
{
	char *aside = mem_format("%s/%s" PROGRAM_DAMAGED, programs->directory, hash);
	program_remove(programs->jobs, aside);
	mem_free(aside);
	program_note_intact(programs, add(programs, hash, size));
}

void program_discard(struct programs *programs, struct stored *program)
{
	char *path = program_path(programs, program->hash);
	program_remove(programs->jobs, path);
	mem_free(path);
	replicator_remove(programs->replicator, program->hash);
	HASH_DELETE(hh, programs->all, program);
	mem_free(program);
}

/* A task has a hard link to the file and may write to it, which changes the modification time. So does copying the data
 * directory, and therefore only the hash decides whether the file is damaged. */
bool program_size(struct programs *programs, const char *hash, uint64_t *ret_size)
{
	struct stored *program = program_stored(programs, hash);
	struct stat status;
	if (program == NULL)
		return false;
	char *path = program_path(programs, hash);
	bool there = lstat(path, &status) == 0 && S_ISREG(status.st_mode);
	mem_free(path);
	if (!there) {
		log_write(LOG_WARNING, "programs", "stored program %s was removed from the disk", hash);
		program_discard(programs, program);
		return false;
	}
	if (status.st_mtim.tv_sec != program->modified.tv_sec || status.st_mtim.tv_nsec != program->modified.tv_nsec) {
		program->modified = status.st_mtim;
		program->verified = 0;
		program->fresh_until = 0;
		program_start_check(programs, hash);
	}
	if (program->size != (uint64_t)status.st_size)
		add(programs, hash, (uint64_t)status.st_size);
	replicator_use(programs->replicator, loop_now(programs->loop), hash);
	*ret_size = (uint64_t)status.st_size;
	return true;
}

void programs_look_at(struct programs *programs, const char *hash)
{
	program_size(programs, hash, &(uint64_t){0});
}

bool program_is_here(struct programs *programs, const char *hash, uint64_t size)
{
	uint64_t found;
	return program_size(programs, hash, &found) && found == size;
}

int program_check_file_size(const struct programs *programs, uint64_t size, struct error *error)
{
	if (size <= programs->file_max)
		return 0;
	return error_set(error, ERR_LIMIT, "the file is too large: %" PRIu64 " bytes, limit %" PRIu64 " (--file-max)",
	                 size, programs->file_max);
}

int program_check_as(const struct programs *programs, bool file, struct slice hash, uint64_t size, struct error *error)
{
	if (!file)
		return program_check(programs, hash, size, error);
	if (!digest_is_hex(hash))
		return error_set(error, ERR_INVALID, "a file is identified by its SHA-256 (64 hex digits)");
	return program_check_file_size(programs, size, error);
}

int program_check(const struct programs *programs, struct slice hash, uint64_t size, struct error *error)
{
	if (!digest_is_hex(hash))
		return error_set(error, ERR_INVALID, "a program must be identified by its SHA-256 (64 hex digits)");
	if (size == 0)
		return error_set(error, ERR_INVALID, "the program is empty");
	if (size > programs->size_max)
		return error_set(error, ERR_LIMIT,
		                 "the program is too large: %" PRIu64 " bytes, limit %" PRIu64 " (--program-max)", size,
		                 programs->size_max);
	return 0;
}

void program_refuse(struct programs *programs, uint64_t connection, uint32_t stream, int code, const char *format, ...)
{
	Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
	Clusterd__Wire__Error packed = CLUSTERD__WIRE__ERROR__INIT;
	struct error error;
	va_list args;
	va_start(args, format);
	error_setv(&error, code, format, args);
	va_end(args);
	packed.code = code;
	packed.text = error.text;
	packed.retry_after_ms = code == ERR_BUSY ? 500 : 0;
	response.error = &packed;
	programs->handler.answer(programs->context, connection, stream, &response, SLICE(""));
}

/* --- reading for others -------------------------------------------------------------------------------------------- */

struct reading {
	struct job job;
	struct programs *programs;
	uint64_t connection;
	uint32_t stream;
	char *path;
	uint64_t offset;
	uint32_t size;
	uint64_t whole;
	struct buffer bytes;
	int code;
	struct error error;
};

static void reading_drop(struct job *job)
{
	struct reading *reading = (struct reading *)job;
	buffer_finish(&reading->bytes);
	mem_free(reading->path);
	mem_free(reading);
}

static void reading_run(struct job *job)
{
	struct reading *reading = (struct reading *)job;
	struct stat status;
	int file = open(reading->path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (file < 0 && errno == ENOENT) {
		reading->code = error_set(&reading->error, ERR_NOT_FOUND, "the program is not stored on this node");
	} else if (file < 0 || fstat(file, &status) != 0) { /* Other servers must not conclude that the file is lost. */
		reading->code = error_set(&reading->error, ERR_IO, "%s: %s", reading->path, strerror(errno));
	} else {
		char *place = buffer_reserve(&reading->bytes, reading->size + (size_t)1);
		ssize_t size = pread(file, place, reading->size, (off_t)reading->offset);
		reading->whole = (uint64_t)status.st_size;
		if (size < 0)
			reading->code = error_set(&reading->error, ERR_IO, "%s: %s", reading->path, strerror(errno));
		else
			reading->bytes.size = (size_t)size;
	}
	if (file >= 0)
		close(file);
}

static void reading_done(struct job *job)
{
	struct reading *reading = (struct reading *)job;
	struct programs *programs = reading->programs;
	programs->reading--;
	if (programs->closing) {
		reading_drop(job);
		return;
	}
	if (reading->code != 0) {
		program_refuse(programs, reading->connection, reading->stream, reading->code, "%s",
		               reading->error.text);
	} else {
		Clusterd__Wire__Response response = CLUSTERD__WIRE__RESPONSE__INIT;
		Clusterd__Wire__Program body = CLUSTERD__WIRE__PROGRAM__INIT;
		body.offset = reading->offset;
		body.size = reading->whole;
		body.stored = true;
		response.body_case = CLUSTERD__WIRE__RESPONSE__BODY_PROGRAM;
		response.program = &body;
		programs->handler.answer(programs->context, reading->connection, reading->stream, &response,
		                         buffer_slice(&reading->bytes));
	}
	reading_drop(job);
}

static void read_request(struct programs *programs, uint64_t connection, uint32_t stream,
                         const Clusterd__Wire__ReadProgram *body)
{
	uint64_t size;
	if (!program_size(programs, body->hash, &size)) {
		program_refuse(programs, connection, stream, ERR_NOT_FOUND, "the program is not stored on this node");
		return;
	}
	if (body->size == 0) /* Another node looks the file up for a client. */
		replicator_confirm(programs->replicator, loop_now(programs->loop), body->hash);
	if (programs->reading >= PROGRAM_QUEUE_MAX) {
		program_refuse(programs, connection, stream, ERR_BUSY,
		               "too many concurrent program reads on this node; try again later");
		return;
	}
	struct reading *reading = mem_zero(sizeof *reading);
	reading->job.run = reading_run;
	reading->job.done = reading_done;
	reading->programs = programs;
	reading->connection = connection;
	reading->stream = stream;
	reading->path = program_path(programs, body->hash);
	reading->offset = body->offset <= INT64_MAX ? body->offset : INT64_MAX;
	reading->size = body->size < PROGRAM_PIECE_MAX ? body->size : PROGRAM_PIECE_MAX;
	programs->reading++;
	jobs_give(programs->jobs, &reading->job);
}

/* --- time ---------------------------------------------------------------------------------------------------------- */

/* A task has a second name of the file for as long as its directory is there. */
static bool is_run(const struct programs *programs, const struct stored *program)
{
	struct stat status;
	char *path = program_path(programs, program->hash);
	bool run = lstat(path, &status) == 0 && status.st_nlink > 1;
	mem_free(path);
	return run;
}

static void discard_unless_run(struct programs *programs, struct file_ids *take_files)
{
	for (size_t i = 0; i < take_files->count; i++) {
		struct stored *program = program_stored(programs, take_files->all[i].hash);
		if (is_run(programs, program))
			replicator_use(programs->replicator, loop_now(programs->loop), program->hash);
		else
			program_discard(programs, program);
	}
	file_ids_finish(take_files);
}

void programs_set_full(struct programs *programs, bool full)
{
	struct file_ids released = {0};
	replicator_set_full(programs->replicator, full);
	/* A thread may just be storing the same content again. */
	if (full && programs->uploads == NULL && !moves_are_collecting(programs))
		replicator_list_released(programs->replicator, &released);
	discard_unless_run(programs, &released);
}

static void on_sweep(void *context)
{
	struct programs *programs = context;
	struct file_ids expired = {0};
	msec now = loop_now(programs->loop);
	uploads_sweep(programs, now);
	room_occupied(programs); /* forgets the steps that have ended */
	programs->handler.review(programs->context);
	replicator_list_expired(programs->replicator, now, &expired);
	discard_unless_run(programs, &expired);
	loop_timer_set(programs->sweep, now + (programs->kept < SWEEP_MS ? programs->kept : SWEEP_MS));
}

/* --- life ---------------------------------------------------------------------------------------------------------- */

/* What was not whole goes; what is there is named by what is in it. */
static int look_through(struct programs *programs, struct error *error)
{
	struct dirent *entry;
	struct stat status;
	if (mkdir(programs->directory, 0700) != 0 && errno != EEXIST)
		return error_set(error, ERR_IO, "cannot create %s: %s", programs->directory, strerror(errno));
	DIR *directory = opendir(programs->directory);
	if (directory == NULL)
		return error_set(error, ERR_IO, "cannot open %s: %s", programs->directory, strerror(errno));
	while ((entry = readdir(directory)) != NULL) {
		if (digest_is_hex(slice_of(entry->d_name)) && fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0)
			add(programs, entry->d_name, (uint64_t)status.st_size);
		else if (strncmp(entry->d_name, "part.", 5) == 0)
			unlinkat(dirfd(directory), entry->d_name, 0);
	}
	closedir(directory);
	return 0;
}

/* Two more than the cores, so that a small file finds a thread while large ones use every core or wait for a sync. */
static unsigned pool_size(void)
{
	long cores = sysconf(_SC_NPROCESSORS_ONLN);
	return cores > 0 && cores + 2 < (long)JOBS_THREADS_MAX ? (unsigned)cores + 2 : JOBS_THREADS_MAX;
}

int programs_create(struct loop *loop, const struct programs_options *options, const struct programs_handler *handler,
                    void *context, struct programs **ret_programs, struct error *error)
{
	struct programs *programs = mem_zero(sizeof *programs);
	programs->upload_pool.limits = (struct pool_limits){"uploads", .common = PROGRAM_UPLOADS_MAX, .spare = 4, .own = 4};
	programs->loop = loop;
	programs->handler = *handler;
	programs->context = context;
	programs->directory = mem_string(options->directory);
	programs->size_max = options->size_max != 0 ? options->size_max : PROGRAM_SIZE_MAX;
	programs->kept = options->kept != 0 ? options->kept : PROGRAM_KEPT_MS;
	programs->random.state = options->seed;
	programs->due = MSEC_NEVER;
	programs->file_max = options->file_max != 0 ? options->file_max : FILE_SIZE_DEFAULT;
	programs->agent = options->agent;
	programs->scrub.started = MSEC_NEVER;
	TAILQ_INIT(&programs->moves);
	programs->replicator = replicator_create(&(struct replicator_options){
		options->node, options->agent, programs->kept, FILE_PIECE_MAX, actions_disk_view(programs)});
	programs->fetching_timer = loop_timer_create(loop, moves_fetching_due, programs);
	programs->scrub.timer = loop_timer_create(loop, scrub_due, programs);
	programs->room_timer = loop_timer_create(loop, moves_room_due, programs);
	programs->soon = loop_timer_create(loop, actions_due, programs);
	programs->sweep = loop_timer_create(loop, on_sweep, programs);
	int code = look_through(programs, error);
	if (code == 0) {
		code = jobs_create_pool("programs", pool_size(), &programs->jobs);
		if (code == 0)
			code = jobs_create_pool("files", pool_size(), &programs->movers);
		if (code != 0)
			error_set(error, code, "cannot start the program store thread");
	}
	if (code != 0) {
		programs_destroy(programs);
		return code;
	}
	programs->watch = jobs_watch(loop, programs->jobs);
	programs->movers_watch = jobs_watch(loop, programs->movers);
	loop_timer_set(programs->sweep, loop_now(loop) + msec_earlier(programs->kept, SWEEP_MS));
	loop_timer_set(programs->scrub.timer, loop_now(loop) + msec_earlier(programs->kept, SWEEP_MS));
	replicator_report_all(programs->replicator);
	programs_wake(programs);
	*ret_programs = programs;
	return 0;
}

void programs_destroy(struct programs *programs)
{
	struct stored *program;
	struct stored *next;
	if (programs == NULL)
		return;
	loop_watch_destroy(programs->watch);
	loop_watch_destroy(programs->movers_watch);
	loop_timer_destroy(programs->soon);
	loop_timer_destroy(programs->sweep);
	loop_timer_destroy(programs->fetching_timer);
	loop_timer_destroy(programs->scrub.timer);
	loop_timer_destroy(programs->room_timer);
	programs->closing = true;
	moves_finish(programs);
	checks_finish(programs);
	room_occupied(programs);
	uploads_finish(programs);
	actions_finish(programs);
	if (programs->jobs != NULL)
		jobs_destroy(programs->jobs);
	HASH_ITER (hh, programs->all, program, next) {
		HASH_DELETE(hh, programs->all, program);
		mem_free(program);
	}
	replicator_destroy(programs->replicator);
	mem_free(programs->directory);
	mem_free(programs);
}

/* --- the door ------------------------------------------------------------------------------------------------------ */

void programs_request(struct programs *programs, uint64_t connection, uint32_t stream,
                      const Clusterd__Wire__Request *request, struct slice payload)
{
	if (!program_hold_request(programs, connection, stream, request, payload))
		program_serve(programs, connection, stream, request, payload);
}

/* Both look at the disk first, so that the replicator does not vouch for a file that was removed. */
static void keep_request(struct programs *programs, uint64_t connection, uint32_t stream,
                         const Clusterd__Wire__KeepProgram *body)
{
	struct error error;
	uint64_t size;
	program_size(programs, body->hash, &size);
	if (program_check_as(programs, body->file != 0, slice_of(body->hash), body->size, &error) != 0)
		program_refuse(programs, connection, stream, error.code, "%s", error.text);
	else
		replicator_serve_keep(programs->replicator, loop_now(programs->loop), connection, stream, body);
}

static void find_request(struct programs *programs, uint64_t connection, uint32_t stream,
                         const Clusterd__Wire__FindFile *body)
{
	struct error error;
	uint64_t size;
	program_size(programs, body->hash, &size);
	if (program_check_as(programs, true, slice_of(body->hash), 0, &error) != 0)
		program_refuse(programs, connection, stream, error.code, "%s", error.text);
	else
		replicator_serve_find(programs->replicator, loop_now(programs->loop), connection, stream, body->hash);
}

void program_serve(struct programs *programs, uint64_t connection, uint32_t stream,
                   const Clusterd__Wire__Request *request, struct slice payload)
{
	switch (request->body_case) {
	case CLUSTERD__WIRE__REQUEST__BODY_UPLOAD_PROGRAM:
		upload_request(programs, connection, stream, request, payload);
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_KEEP_PROGRAM:
		keep_request(programs, connection, stream, request->keep_program);
		break;
	case CLUSTERD__WIRE__REQUEST__BODY_FIND_FILE:
		find_request(programs, connection, stream, request->find_file);
		break;
	default:
		read_request(programs, connection, stream, request->read_program);
		break;
	}
	programs_wake(programs);
}

void programs_closed(struct programs *programs, uint64_t connection)
{
	uploads_close(programs, connection);
}

void programs_want(struct programs *programs, const struct job_program *program)
{
	char hash[DIGEST_SIZE];
	snprintf(hash, sizeof hash, "%.*s", SLICE_ARGS(program->hash));
	if (program->size != 0 && program_is_here(programs, hash, program->size) && !program_is_verified(programs, hash, UINT64_MAX))
		program_check_for_task(programs, hash, program->size);
	else
		program_fetch(programs, hash, program->size, FETCH_FOR_TASK, program);
}

void programs_keep(struct programs *programs, const struct job_program *program)
{
	char hash[DIGEST_SIZE];
	snprintf(hash, sizeof hash, "%.*s", SLICE_ARGS(program->hash));
	if (program_stored(programs, hash) != NULL)
		replicator_use(programs->replicator, loop_now(programs->loop), hash);
	else if (program_check(programs, program->hash, program->size, NULL) == 0)
		program_fetch(programs, hash, program->size, FETCH_SPARE, program);
}
