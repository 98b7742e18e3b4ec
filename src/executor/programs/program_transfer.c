/* Moves files between the store and the working directories of steps. The work is done on a pool of threads, in
 * slices, so that a large file does not delay small ones and a cancelled transfer stops soon. */
#include "base/memory.h"
#include "executor/files/file_io.h"
#include "executor/programs/programs_internal.h"
#include "os/log.h"
#include "records/lost_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#define SLICE_SIZE (16 << 20)  /* bytes that one job moves */
#define FILE_COST (256 << 10)  /* what each file counts for in addition */
#define READ_SIZE (256U << 10) /* of a read */
#define LOOK_AHEAD 32          /* files that are checked or fetched at a time */
#define ROOM_POLL_MS 100
#define FETCHING_MS 1000
#define LONE_TRIES 3 /* when the space seems to be there; a quota does not show in it */

struct move {
	struct job job; /* first */
	struct programs *programs;
	struct transfer *transfer;
	char *part; /* collecting: the file's name in the store until its hash is known */
	size_t at;  /* the item being moved */
	size_t end; /* placing: the items before this are in the store */
	size_t announced;
	bool fetching;  /* it waits for the item at `at` */
	uint64_t since; /* a ticket: only checks that began after it count */
	bool queued;    /* it waits for disk space, and has nothing in its directory */
	bool has_queued;
	unsigned lone_tries;
	uint64_t needed; /* free bytes with which a queued move starts again */
	int directory;
	int from;
	int to; /* -1 while collecting: the part is a link to `from` */
	uint64_t left;
	struct digest *digest;
	struct error error;
	TAILQ_ENTRY(move) link;
};

static void close_files(struct move *move)
{
	if (move->from >= 0)
		close(move->from);
	if (move->to >= 0)
		close(move->to);
	move->from = move->to = -1;
	digest_destroy(move->digest);
	move->digest = NULL;
}

static int fail(struct move *move, const char *action)
{
	return error_set(&move->error, errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO,
	                 "cannot %s %.200s: %s", action, move->transfer->items[move->at].path, strerror(errno));
}

static int check_room(struct move *move, uint64_t promised)
{
	if (program_has_room(move->programs->directory, move->left + promised))
		return 0;
	return error_set(&move->error, ERR_NO_SPACE, "not enough disk space for %.200s (%" PRIu64 " bytes)",
	                 move->transfer->items[move->at].path, move->left);
}

/* ---- Placing, on the thread ---- */

static int start_placing(struct move *move, const struct transfer_item *item, const char *stored)
{
	if (move->directory < 0)
		move->directory = open(move->transfer->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	move->from = open(stored, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (move->directory < 0 || move->from < 0)
		return fail(move, "read the content of");
	move->left = 0;
	move->to = file_create_below(move->directory, item->path, item->mode);
	if (move->to < 0 || fchmod(move->to, item->mode) != 0)
		return fail(move, "create");
	if (item->id.size == 0 || ioctl(move->to, FICLONE, move->from) == 0)
		return 0;
	move->left = item->id.size;
	/* Other moves run meanwhile, and must see this space as taken. */
	int code = check_room(move, atomic_fetch_add(&move->programs->allocating, move->left));
	if (code == 0 && move->left > READ_SIZE)
		(void)fallocate(move->to, FALLOC_FL_KEEP_SIZE, 0, (off_t)move->left);
	atomic_fetch_sub(&move->programs->allocating, move->left);
	return code;
}

static int place_some(struct move *move, struct transfer_item *item, int64_t *budget)
{
	int code = 0;
	if (move->from < 0) {
		char *stored = program_path(move->programs, item->id.hash);
		code = start_placing(move, item, stored);
		mem_free(stored);
	}
	while (code == 0 && move->left > 0 && *budget > 0) {
		ssize_t copied = sendfile(move->to, move->from, NULL,
		                          move->left < SLICE_SIZE ? move->left : SLICE_SIZE);
		if (copied == 0)
			errno = EIO;
		if (copied <= 0)
			return fail(move, "write");
		move->left -= (uint64_t)copied;
		*budget -= copied;
	}
	return code;
}

/* ---- Collecting, on the thread ---- */

static int start_collecting(struct move *move, struct transfer_item *item)
{
	const struct transfer *transfer = move->transfer;
	struct opened_file file;
	char name[64];
	int code = file_open_inside(transfer->directory, transfer->other, item->path, &file, &move->error);
	if (code != 0)
		return code;
	move->from = file.descriptor;
	move->left = item->id.size = file.size;
	move->digest = digest_create();
	if (program_check_file_size(move->programs, file.size, &move->error) != 0)
		return error_prefix(&move->error, "%.200s", item->path);
	snprintf(name, sizeof name, "/proc/self/fd/%d", move->from);
	if (transfer->disposable && !transfer->isolated && !file.shared &&
	    linkat(AT_FDCWD, name, AT_FDCWD, move->part, AT_SYMLINK_FOLLOW) == 0)
		return 0;
	move->to = open(move->part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	return move->to < 0 ? fail(move, "store") : check_room(move, 0);
}

static int collect_some(struct move *move, struct transfer_item *item, int64_t *budget)
{
	int code = move->from < 0 ? start_collecting(move, item) : 0;
	char *block = mem_alloc(READ_SIZE);
	int target = move->to >= 0 ? move->to : move->from;
	uint64_t offset = item->id.size - move->left;
	while (code == 0 && move->left > 0 && *budget > 0) {
		struct slice bytes = {block, move->left < READ_SIZE ? move->left : READ_SIZE};
		errno = EIO; /* if the file has become shorter */
		if (file_read_all(move->from, block, bytes.size) != (ssize_t)bytes.size)
			code = fail(move, "read");
		else if (move->to >= 0 && file_write_all(move->to, bytes) != 0)
			code = fail(move, "store");
		else
			digest_add(move->digest, bytes);
		move->left -= bytes.size;
		*budget -= (int64_t)bytes.size;
	}
	mem_free(block);
	if (code == 0 && move->left > 0)
		file_start_writing(target, offset, item->id.size - move->left - offset);
	if (code != 0 || move->left > 0)
		return code;
	digest_end(move->digest, item->id.hash);
	char *stored = program_path(move->programs, item->id.hash);
	code = file_install(target, move->part, stored) != 0 ? fail(move, "store") : 0;
	mem_free(stored);
	return code;
}

/* A move that lacks space gives back what it has placed. If two kept theirs, they could wait for each other forever. */
static void remove_placed(struct move *move)
{
	close_files(move);
	for (size_t i = 0; i <= move->at && move->directory >= 0; i++)
		unlinkat(move->directory, move->transfer->items[i].path, 0);
}

static void run(struct job *job)
{
	struct move *move = (struct move *)job;
	struct transfer *transfer = move->transfer;
	int64_t budget = SLICE_SIZE;
	size_t first = move->at;
	while (move->error.code == 0 && move->at < move->end && budget > 0) {
		struct transfer_item *item = &transfer->items[move->at];
		int code = transfer->collects ? collect_some(move, item, &budget) : place_some(move, item, &budget);
		if (code == 0 && move->left == 0) {
			close_files(move);
			move->at++;
			budget -= FILE_COST;
		}
	}
	if (!transfer->collects && move->error.code == ERR_NO_SPACE)
		remove_placed(move);
	if (transfer->collects && move->at > first && file_sync_directory(move->programs->directory) != 0)
		error_set(&move->error, ERR_IO, "cannot sync %s: %s", move->programs->directory, strerror(errno));
}

/* ---- On the loop ---- */

/* The bytes of the first `count` items. */
static uint64_t copied_bytes(const struct move *move, size_t count)
{
	uint64_t bytes = 0;
	for (size_t i = 0; i < count && i < move->transfer->count; i++)
		bytes += move->transfer->items[i].id.size;
	return bytes;
}

static void finish(struct move *move)
{
	if (!move->transfer->collects && !move->transfer->lasting && !move->programs->closing)
		room_occupy(move->programs, move->transfer->directory, copied_bytes(move, move->at));
	TAILQ_REMOVE(&move->programs->moves, move, link);
	if (move->transfer->collects && move->from >= 0)
		program_remove(move->programs->jobs, move->part);
	close_files(move);
	if (move->directory >= 0)
		close(move->directory);
	transfer_finish(move->transfer, move->error.code != 0 ? move->error.text : NULL);
	mem_free(move->part);
	mem_free(move);
}

static void set_fetching_timer(struct programs *programs)
{
	if (!programs->fetching_timer_set)
		loop_timer_set(programs->fetching_timer, loop_now(programs->loop) + FETCHING_MS);
	programs->fetching_timer_set = true;
}

void moves_fetching_due(void *context)
{
	struct programs *programs = context;
	const struct move *move;
	programs->fetching_timer_set = false;
	TAILQ_FOREACH (move, &programs->moves, link) {
		if (!move->fetching || move->transfer->done == NULL || move->transfer->instance == 0)
			continue;
		if (program_stored(programs, move->transfer->items[move->at].id.hash) == NULL)
			programs->handler.fetching(programs->context, move->transfer);
		set_fetching_timer(programs);
	}
}

/* Finds the next files that can be placed. Fetches those that are missing, and has the others checked. */
static void look_ahead(struct move *move)
{
	const struct transfer *transfer = move->transfer;
	for (size_t i = move->at; i < transfer->count && i < move->at + LOOK_AHEAD; i++) {
		const struct file_id *id = &transfer->items[i].id;
		if (!program_is_here(move->programs, id->hash, id->size))
			program_fetch(move->programs, id->hash, id->size, FETCH_FOR_STEP, NULL);
		else if (!program_is_verified(move->programs, id->hash, move->since))
			program_start_check(move->programs, id->hash);
		else if (move->end == i)
			move->end++;
	}
	move->fetching = move->end == move->at;
	if (move->fetching)
		set_fetching_timer(move->programs);
}

/* ---- Taking turns when the disk is too small ---- */

static bool is_placing(const struct move *move)
{
	return !move->transfer->collects && !move->queued && move->transfer->done != NULL;
}

static bool is_being_placed(const struct programs *programs, const char *hash)
{
	const struct move *move;
	TAILQ_FOREACH (move, &programs->moves, link) {
		for (size_t i = 0; is_placing(move) && i < move->transfer->count; i++) {
			if (strcmp(move->transfer->items[i].id.hash, hash) == 0)
				return true;
		}
	}
	return false;
}

static void evict_cached(struct programs *programs)
{
	struct file_ids cached = {0};
	replicator_list_cached(programs->replicator, &cached);
	for (size_t i = 0; i < cached.count; i++) {
		if (!is_being_placed(programs, cached.all[i].hash))
			room_evict(programs, program_stored(programs, cached.all[i].hash), cached.all[i].size);
	}
	file_ids_finish(&cached);
}

/* The bytes that will become free when the other steps have ended. */
static uint64_t occupied_by_others(const struct move *move)
{
	struct programs *programs = move->programs;
	const struct move *other;
	uint64_t copies = programs->agent ? 2 : 1; /* an agent also deletes the one in its store */
	evict_cached(programs);
	uint64_t occupied = room_occupied(programs);
	TAILQ_FOREACH (other, &programs->moves, link) {
		if (other != move && is_placing(other) && !other->transfer->lasting)
			occupied += copies * copied_bytes(other, other->transfer->count);
	}
	return occupied;
}

static bool will_fit(const struct move *move, uint64_t occupied)
{
	return program_will_have_room(move->programs->directory, move->needed, occupied);
}

/* False: waiting would not help. */
static bool queue(struct move *move)
{
	uint64_t occupied = occupied_by_others(move);
	move->needed = copied_bytes(move, move->at) + move->transfer->items[move->at].id.size;
	if (!will_fit(move, occupied) || (occupied == 0 && ++move->lone_tries > LONE_TRIES))
		return false;
	if (!move->has_queued)
		log_write(LOG_WARNING, "programs", "%s; waiting for other steps to end", move->error.text);
	move->error = (struct error){0};
	move->at = move->end = move->announced = 0;
	move->left = 0;
	move->queued = move->has_queued = true;
	loop_timer_set(move->programs->room_timer, loop_now(move->programs->loop) + ROOM_POLL_MS);
	return true;
}

static void proceed(struct move *move);

/* The oldest queued move starts again when it fits, or when waiting no longer helps, so that it fails. */
void moves_room_due(void *context)
{
	struct programs *programs = context;
	struct move *next;
	bool first = true;
	for (struct move *move = TAILQ_FIRST(&programs->moves); move != NULL; move = next) {
		next = TAILQ_NEXT(move, link);
		if (move->queued && move->transfer->done == NULL) {
			finish(move);
		} else if (move->has_queued && first) {
			first = false;
			if (!move->queued)
				continue;
			move->queued = false; /* so that its own inputs are not evicted */
			move->queued = !will_fit(move, 0) && will_fit(move, occupied_by_others(move));
			if (!move->queued)
				proceed(move);
		}
	}
	if (!first)
		loop_timer_set(programs->room_timer, loop_now(programs->loop) + ROOM_POLL_MS);
}

static void proceed(struct move *move)
{
	if (move->error.code == ERR_NO_SPACE && is_placing(move) && !move->programs->closing && queue(move))
		return;
	if (move->error.code != 0 || move->transfer->done == NULL || move->at == move->transfer->count ||
	    move->programs->closing) {
		finish(move);
		return;
	}
	if (move->at == move->end)
		look_ahead(move);
	if (!move->fetching)
		jobs_give(move->programs->movers, &move->job);
}

static void on_done(struct job *job)
{
	struct move *move = (struct move *)job;
	for (; move->transfer->collects && move->announced < move->at; move->announced++) {
		const struct file_id *id = &move->transfer->items[move->announced].id;
		program_came(move->programs, id->hash, id->size);
		replicator_note_output(move->programs->replicator, id->hash);
	}
	proceed(move);
}

void programs_transfer(struct programs *programs, struct transfer *take_transfer)
{
	struct move *move = mem_zero(sizeof *move);
	move->job.run = run;
	move->job.done = on_done;
	move->programs = programs;
	move->transfer = take_transfer;
	move->since = programs->ticket;
	move->part = mem_format("%s/part.%" PRIu64, programs->directory, programs->next_part++);
	move->end = take_transfer->collects ? take_transfer->count : 0;
	move->directory = move->from = move->to = -1;
	TAILQ_INSERT_TAIL(&programs->moves, move, link);
	if (take_transfer->failure == NULL && take_transfer->count > 0) {
		proceed(move);
		return;
	}
	if (take_transfer->failure != NULL)
		error_set(&move->error, ERR_INVALID, "%s", take_transfer->failure);
	jobs_give(programs->movers, &move->job);
}

static bool waits_for(const struct move *move, const char *hash)
{
	return move->fetching && strcmp(move->transfer->items[move->at].id.hash, hash) == 0;
}

/* Through the thread in any case, so that the list of moves does not change meanwhile. */
static void wake(struct move *move, const struct error *failure)
{
	const struct transfer_item *item = &move->transfer->items[move->at];
	const char *slash = strrchr(item->path, '/');
	if (failure != NULL)
		error_set(&move->error, failure->code, "%.200s (SHA-256 %s): %s",
		          slash != NULL ? slash + 1 : item->path, item->id.hash,
		          failure->code == ERR_NOT_FOUND ? "no reachable node has it; " LOST_FILE_ADVICE
		                                         : failure->text);
	move->fetching = false;
	jobs_give(move->programs->movers, &move->job);
}

void moves_fetched(struct programs *programs, const struct file_id *file, const struct error *failure)
{
	struct move *move;
	TAILQ_FOREACH (move, &programs->moves, link) {
		if (waits_for(move, file->hash) && move->transfer->items[move->at].id.size == file->size)
			wake(move, failure);
	}
}

void moves_verified(struct programs *programs, const char *hash, const struct error *failure)
{
	struct move *move;
	TAILQ_FOREACH (move, &programs->moves, link) {
		if (waits_for(move, hash))
			wake(move, failure);
	}
}

bool moves_are_collecting(const struct programs *programs)
{
	const struct move *move = TAILQ_FIRST(&programs->moves);
	while (move != NULL && !move->transfer->collects)
		move = TAILQ_NEXT(move, link);
	return move != NULL;
}

void moves_finish(struct programs *programs)
{
	struct move *move;
	struct move *next;
	TAILQ_FOREACH (move, &programs->moves, link)
		transfer_cancel(move->transfer);
	jobs_destroy(programs->movers);
	for (move = TAILQ_FIRST(&programs->moves); move != NULL; move = next) {
		next = TAILQ_NEXT(move, link);
		finish(move);
	}
}
