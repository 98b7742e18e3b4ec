/* Compares stored files with the hashes that name them. A file is checked before a step or task gets it and before a
 * client is told that it is here, and a scrub reads the whole store slowly in the background. A damaged file is set
 * aside, after which it is simply missing and is fetched from another node like any other. */
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "executor/programs/programs_internal.h"
#include "os/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_SIZE (256U << 10)
#define SLICE_SIZE (16U << 20) /* bytes that one job reads */
#define LARGE_SIZE (16U << 20)
#define FRESH_MS 5000               /* an untouched large file is not read again this soon after it was hashed */
#define HELD_SIZE_MAX (256U << 20)  /* a request does not wait for the check of a larger file */
#define SCRUB_SLICE_SIZE (1U << 20) /* with the pause, 8 MiB/s */
#define SCRUB_PAUSE_MS 125
#define SCRUB_FILE_MS 10      /* between two files */
#define SCRUB_REST_FACTOR 100 /* the pause after a pass is this many times as long as the pass, within these limits */
#define SCRUB_REST_MIN_MS 60000
#define SCRUB_REST_MAX_MS ((msec)24 * 3600 * 1000)

/* A request that is served when the check has ended. */
struct held_request {
	uint64_t connection;
	uint32_t stream;
	Clusterd__Wire__Request *request;
	struct held_request *next;
};

struct check {
	struct job job; /* first */
	struct programs *programs;
	char hash[DIGEST_SIZE];
	char *path;
	bool wanted;     /* something waits for it; otherwise it belongs to the scrub */
	bool running;    /* the thread has it */
	uint64_t ticket; /* drawn when it began to read for those that wait; 0: it has not */
	struct held_request *held;
	uint64_t task_size; /* of the program, if a task waits for it; otherwise 0 */
	size_t budget;      /* bytes for the next job */
	int file;
	struct stat status;
	struct digest *digest;
	bool ended;
	struct error error; /* ERR_CORRUPT: the file is damaged */
	UT_hash_handle hh;
};

/* ---- On the thread ---- */

static void fail(struct check *check)
{
	bool damaged = errno == EIO || errno == EBADMSG || errno == EUCLEAN;
	error_set(&check->error, damaged ? ERR_CORRUPT : ERR_IO, "cannot read it: %s", strerror(errno));
	check->ended = true;
}

static void read_slice(struct job *job)
{
	struct check *check = (struct check *)job;
	char found[DIGEST_SIZE];
	if (check->file < 0) {
		check->file = open(check->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
		if (check->file < 0 || fstat(check->file, &check->status) != 0)
			fail(check);
	}
	char *block = mem_alloc(READ_SIZE);
	for (size_t done = 0; !check->ended && done < check->budget; done += READ_SIZE) {
		ssize_t got = file_read_all(check->file, block, READ_SIZE);
		if (got < 0)
			fail(check);
		else
			digest_add(check->digest, (struct slice){block, (size_t)got});
		check->ended = got < (ssize_t)READ_SIZE;
	}
	mem_free(block);
	if (!check->ended || check->error.code != 0)
		return;
	digest_end(check->digest, found);
	if (strcmp(found, check->hash) != 0)
		error_set(&check->error, ERR_CORRUPT, "its content has the SHA-256 %s", found);
}

/* ---- On the loop ---- */

static bool stat_stored(const struct programs *programs, const char *hash, struct stat *ret_status)
{
	char *path = program_path(programs, hash);
	bool found = lstat(path, ret_status) == 0;
	mem_free(path);
	return found;
}

/* `ticket` and `status` are from before the file was read. */
static void note_intact(struct programs *programs, struct stored *stored, uint64_t ticket, const struct stat *status)
{
	stored->verified = ticket;
	stored->fresh_until = status->st_size >= LARGE_SIZE ? loop_now(programs->loop) + FRESH_MS : 0;
	stored->changed = status->st_ctim;
	stored->modified = status->st_mtim;
}

void program_note_intact(struct programs *programs, struct stored *stored)
{
	struct stat status = {0};
	stat_stored(programs, stored->hash, &status);
	note_intact(programs, stored, ++programs->ticket, &status);
}

bool program_is_verified(struct programs *programs, const char *hash, uint64_t since)
{
	const struct stored *stored = program_stored(programs, hash);
	struct stat status;
	if (stored == NULL)
		return false;
	return stored->verified > since ||
	       (loop_now(programs->loop) < stored->fresh_until && stat_stored(programs, hash, &status) &&
	        status.st_ctim.tv_sec == stored->changed.tv_sec && status.st_ctim.tv_nsec == stored->changed.tv_nsec);
}

/* The bytes are kept, because they may be all that is left of the file. */
static void set_aside(struct check *check, struct stored *stored)
{
	struct programs *programs = check->programs;
	char *aside = mem_format("%s" PROGRAM_DAMAGED, check->path);
	log_write(LOG_ERROR, "programs",
	          "stored file %s is damaged (%s); it is kept as %s until an intact copy is fetched or uploaded",
	          check->hash, check->error.text, aside);
	(void)rename(check->path, aside);
	mem_free(aside);
	program_discard(programs, stored);
	program_fetch(programs, check->hash, (uint64_t)check->status.st_size, FETCH_SPARE, NULL);
}

/* Returns the failure if the file is still in the store but could not be checked. */
static const struct error *conclude(struct check *check)
{
	struct programs *programs = check->programs;
	struct stat status;
	uint64_t size;
	struct stored *stored = program_stored(programs, check->hash);
	if (stored == NULL)
		return NULL;
	if (!stat_stored(programs, check->hash, &status)) {
		program_size(programs, check->hash, &size); /* discards it */
		return NULL;
	}
	if (check->file >= 0 && status.st_ino != check->status.st_ino)
		return NULL; /* a new copy has replaced it meanwhile */
	if (check->error.code == 0 && check->wanted)
		note_intact(programs, stored, check->ticket, &check->status);
	else if (check->error.code == ERR_CORRUPT)
		set_aside(check, stored);
	return check->error.code == ERR_IO ? &check->error : NULL;
}

static void destroy(struct check *check)
{
	struct programs *programs = check->programs;
	HASH_DELETE(hh, programs->checks, check);
	while (check->held != NULL) {
		struct held_request *held = check->held;
		check->held = held->next;
		programs->held_count--;
		if (!programs->closing)
			program_serve(programs, held->connection, held->stream, held->request, SLICE(""));
		clusterd__wire__request__free_unpacked(held->request, NULL);
		mem_free(held);
	}
	if (check->file >= 0)
		close(check->file);
	digest_destroy(check->digest);
	mem_free(check->path);
	mem_free(check);
}

/* What the scrub has read may be from long ago. */
static bool must_start_again(const struct check *check)
{
	return check->wanted && check->ticket == 0;
}

static void run(struct check *check)
{
	if (must_start_again(check)) {
		if (check->file >= 0)
			close(check->file);
		digest_destroy(check->digest);
		check->digest = digest_create();
		check->file = -1;
		check->ended = false;
		check->error = (struct error){0};
		check->ticket = ++check->programs->ticket;
	}
	check->running = true;
	check->budget = check->wanted ? SLICE_SIZE : SCRUB_SLICE_SIZE;
	jobs_give(check->programs->movers, &check->job);
}

static bool was_modified_meanwhile(const struct check *check)
{
	struct stat status;
	return check->ended && check->error.code == 0 && stat_stored(check->programs, check->hash, &status) &&
	       (status.st_mtim.tv_sec != check->status.st_mtim.tv_sec ||
	        status.st_mtim.tv_nsec != check->status.st_mtim.tv_nsec);
}

/* The check is gone before a task hears of it, because the task may ask for its program again. */
static void end_check(struct check *check, const struct error *failure)
{
	struct programs *programs = check->programs;
	struct file_id program = {.size = check->task_size};
	struct error error = {0};
	memcpy(program.hash, check->hash, sizeof program.hash);
	if (failure != NULL)
		error_set(&error, failure->code, "cannot verify program %.12s…: %s", check->hash, failure->text);
	destroy(check);
	if (program.size != 0 && error.code != 0)
		programs->handler.supplied(programs->context, program.hash, NULL, error.text);
	else if (program.size != 0)
		program_fetch(programs, program.hash, program.size, FETCH_FOR_TASK, NULL);
}

static void on_slice(struct job *job)
{
	struct check *check = (struct check *)job;
	struct programs *programs = check->programs;
	check->running = false;
	if (programs->closing)
		return;
	if (was_modified_meanwhile(check))
		check->ticket = 0;
	if (must_start_again(check) || (!check->ended && check->wanted)) {
		run(check);
		return;
	}
	if (programs->scrub.check == check) {
		uint64_t last = check->ended ? (uint64_t)check->status.st_size % SCRUB_SLICE_SIZE : SCRUB_SLICE_SIZE;
		msec pause = (msec)(last * SCRUB_PAUSE_MS / SCRUB_SLICE_SIZE);
		programs->scrub.check = check->ended ? NULL : check;
		loop_timer_set(programs->scrub.timer,
		               loop_now(programs->loop) + (pause > SCRUB_FILE_MS ? pause : SCRUB_FILE_MS));
	}
	if (!check->ended)
		return;
	const struct error *failure = conclude(check);
	moves_verified(programs, check->hash, failure);
	end_check(check, failure);
}

static struct check *find_or_add(struct programs *programs, const char *hash)
{
	struct check *check;
	HASH_FIND_STR(programs->checks, hash, check);
	if (check != NULL)
		return check;
	check = mem_zero(sizeof *check);
	check->job.run = read_slice;
	check->job.done = on_slice;
	check->programs = programs;
	memcpy(check->hash, hash, sizeof check->hash);
	check->path = program_path(programs, hash);
	check->file = -1;
	check->digest = digest_create();
	HASH_ADD_STR(programs->checks, hash, check);
	return check;
}

void program_start_check(struct programs *programs, const char *hash)
{
	struct check *check = find_or_add(programs, hash);
	check->wanted = true;
	if (!check->running && !check->ended)
		run(check);
}

void program_check_for_task(struct programs *programs, const char *hash, uint64_t size)
{
	find_or_add(programs, hash)->task_size = size;
	program_start_check(programs, hash);
}

bool program_has_damaged_copy(const struct programs *programs, const char *hash)
{
	char *aside = mem_format("%s/%s" PROGRAM_DAMAGED, programs->directory, hash);
	bool found = access(aside, F_OK) == 0;
	mem_free(aside);
	return found;
}

/* ---- Requests ---- */

/* The file of a request whose response would say that it is stored here; NULL: none. Whoever reads the pieces of a file
 * checks the hash of the whole. */
static const char *vouched_hash(const Clusterd__Wire__Request *request, struct slice payload)
{
	switch (request->body_case) {
	case CLUSTERD__WIRE__REQUEST__BODY_UPLOAD_PROGRAM:
		return request->upload_program->upload == 0 && payload.size == 0 ? request->upload_program->hash : NULL;
	case CLUSTERD__WIRE__REQUEST__BODY_FIND_FILE:
		return request->find_file->hash;
	case CLUSTERD__WIRE__REQUEST__BODY_READ_PROGRAM:
		return request->read_program->size == 0 ? request->read_program->hash : NULL;
	default:
		return NULL;
	}
}

bool program_hold_request(struct programs *programs, uint64_t connection, uint32_t stream,
                          const Clusterd__Wire__Request *request, struct slice payload)
{
	const char *hash = vouched_hash(request, payload);
	uint64_t size;
	if (hash == NULL || !program_size(programs, hash, &size) || program_is_verified(programs, hash, UINT64_MAX))
		return false;
	if (programs->held_count >= PROGRAM_QUEUE_MAX) {
		program_refuse(programs, connection, stream, ERR_BUSY,
		               "too many requests are waiting for files to be verified; try again later");
		return true;
	}
	program_start_check(programs, hash);
	if (size > HELD_SIZE_MAX)
		return false;
	size_t packed_size = clusterd__wire__request__get_packed_size(request);
	uint8_t *packed = mem_alloc(packed_size);
	clusterd__wire__request__pack(request, packed);
	Clusterd__Wire__Request *copy = clusterd__wire__request__unpack(NULL, packed_size, packed);
	mem_free(packed);
	if (copy == NULL)
		return false;
	struct check *check = find_or_add(programs, hash);
	struct held_request held = {connection, stream, copy, check->held};
	check->held = mem_copy(&held, sizeof held);
	programs->held_count++;
	return true;
}

/* ---- The scrub ---- */

static void begin_pass(struct programs *programs)
{
	programs->scrub.started = loop_now(programs->loop);
	for (const struct stored *stored = programs->all; stored != NULL; stored = stored->hh.next) {
		struct file_id id = {0};
		memcpy(id.hash, stored->hash, sizeof id.hash);
		file_ids_add(&programs->scrub.left, &id);
	}
}

static void end_pass(struct programs *programs)
{
	msec now = loop_now(programs->loop);
	msec rest = msec_earlier((now - programs->scrub.started) * SCRUB_REST_FACTOR, SCRUB_REST_MAX_MS);
	msec least = msec_earlier(programs->kept, SCRUB_REST_MIN_MS);
	programs->scrub.started = MSEC_NEVER;
	loop_timer_set(programs->scrub.timer, now + (rest > least ? rest : least));
}

void scrub_due(void *context)
{
	struct programs *programs = context;
	struct scrub *scrub = &programs->scrub;
	if (scrub->started == MSEC_NEVER)
		begin_pass(programs);
	while (scrub->check == NULL && scrub->left.count > 0) {
		const char *hash = scrub->left.all[--scrub->left.count].hash;
		if (program_stored(programs, hash) != NULL)
			scrub->check = find_or_add(programs, hash);
	}
	if (scrub->check == NULL)
		end_pass(programs);
	else if (!scrub->check->running)
		run(scrub->check);
}

void checks_finish(struct programs *programs)
{
	struct check *check;
	struct check *next;
	HASH_ITER (hh, programs->checks, check, next)
		destroy(check);
	file_ids_finish(&programs->scrub.left);
}
