/* Runs restic, and the streams between it, the cluster and the local disk. */
#include "backup/backup.h"

#include "executor/files/file_io.h"
#include "os/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define QUICK_MS 50000 /* newer versions of restic would try a wrong address for 15 minutes */
#define RETRIES 3
#define EXIT_KILLED 128
#define RETRY_DELAY_MS 500
#define LOCK_DELAY_MAX_MS 30000
#define MESSAGES_EVERY_MS 200
#define REFUSES_TO_DELETE "the repository refuses to delete; if it is append-only, configure with --no-prune"

/* A call that deletes has all of these, and any other those after the first three. */
static const struct program_rule rules[] = {
	{.text = "403 Forbidden", .code = ERR_UNSUPPORTED, .stops = true},
	{.text = "Access Denied", .code = ERR_UNSUPPORTED, .stops = true},
	{.text = "unable to remove", .code = ERR_UNSUPPORTED},
	{.text = "repository is already locked",
         .code = ERR_CONFLICT,
         .meaning = "another program uses the repository"},
	{.text = "no space left on device", .code = ERR_NO_SPACE, .stops = true},
	{.text = "wrong password", .code = ERR_DENIED},
	{.text = "(503)", .code = ERR_BUSY, .temporary = true},
	{.text = "(502)", .code = ERR_BUSY, .temporary = true},
	{0},
};

/* ---- Streams ---- */

static int write_file(struct backup *backup, struct backup_stream *stream, struct slice bytes)
{
	struct statvfs disk;
	if (stream->purpose != 0 && fstatvfs(stream->file, &disk) == 0 &&
	    !room_is_enough(room_spare_on(&disk, stream->purpose), bytes.size))
		return error_set(&backup->error, ERR_NO_SPACE,
		                 "the disk of the node that takes the backup is almost full");
	if (file_write_all(stream->file, bytes) != 0)
		return error_set(&backup->error, ERR_IO, "cannot write to %s: %s", backup->stage, strerror(errno));
	return 0;
}

/* restic repeats a refused upload for many minutes, during which a service may be stopped. */
static int write_pipe(struct backup *backup, struct backup_stream *stream, struct slice bytes)
{
	for (msec moved = monotonic_ms(); bytes.size > 0;) {
		ssize_t size = write(stream->file, bytes.data, bytes.size);
		if (size >= 0) {
			bytes = (struct slice){bytes.data + size, bytes.size - (size_t)size};
			moved = monotonic_ms();
			continue;
		}
		if ((errno != EAGAIN && errno != EINTR) || program_wait(stream->program, 0))
			return error_set(&backup->error, ERR_IO, "the program did not read all of its input");
		if (monotonic_ms() - moved >= BACKUP_STALL_MS)
			program_stop(stream->program, ERR_TIMEOUT, "made no progress for 300 s");
		poll(&(struct pollfd){.fd = stream->file, .events = POLLOUT}, 1, MESSAGES_EVERY_MS);
		if (stream->waiting != NULL)
			stream->waiting(stream->context);
	}
	return 0;
}

int backup_write(struct backup *backup, struct backup_stream *stream, struct slice bytes)
{
	int code = stream->program != NULL ? write_pipe(backup, stream, bytes) : write_file(backup, stream, bytes);
	stream->size += bytes.size;
	stream->broken = code != 0;
	return code;
}

size_t backup_read(struct backup_stream *stream, char *block, size_t capacity)
{
	size_t filled = 0;
	for (ssize_t size = 1; size != 0 && filled < capacity;) {
		size = read(stream->file, block + filled, capacity - filled);
		filled += size > 0 ? (size_t)size : 0;
		if (size < 0 && !program_wait(stream->program, 0))
			poll(&(struct pollfd){.fd = stream->file, .events = POLLIN}, 1, MESSAGES_EVERY_MS);
	}
	stream->size += filled;
	return filled;
}

/* ---- restic ---- */

struct attempt {
	const struct restic_call *call;
	bool kept;          /* restic could not remove a file */
	bool temporary;     /* of a failure */
	bool stream_failed; /* and not restic */
};

static void show_message(void *context, const char *line)
{
	struct attempt *attempt = context;
	attempt->kept = attempt->kept || strstr(line, "unable to remove") != NULL;
	if (!attempt->call->may_fail || strncmp(line, "Fatal:", strlen("Fatal:")) != 0)
		program_print_message(NULL, line);
}

/* restic 0.18 exits with 0 although it could not remove a snapshot. */
static int check_removal(void *context, struct error *error)
{
	const struct attempt *attempt = context;
	return attempt->kept && attempt->call->deletes ? error_set(error, ERR_UNSUPPORTED, REFUSES_TO_DELETE) : 0;
}

/* restic shares the position in the file. */
static int64_t input_read(void *context, struct error *error)
{
	(void)error;
	return lseek(((const struct attempt *)context)->call->input_file, 0, SEEK_CUR);
}

/* restic sees the end of its input only if all of it was written, because it would save any part as a snapshot. */
static int run_with_stream(struct backup *backup, struct program_call how, struct attempt *attempt)
{
	const struct restic_call *call = attempt->call;
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return error_set(&backup->error, ERR_IO, "cannot create a pipe: %s", strerror(errno));
	bool feeds = call->feed != NULL;
	struct backup_stream stream = {.file = ends[feeds]};
	*(feeds ? &how.input_file : &how.output_file) = ends[!feeds];
	int code = program_start(&how, &stream.program, &backup->error);
	close(ends[!feeds]);
	fcntl(stream.file, F_SETFL, O_NONBLOCK);
	if (code == 0)
		code = (feeds ? call->feed : call->drain)(backup, call->context, &stream);
	if (code != 0 && !stream.broken) {
		attempt->stream_failed = true;
		program_destroy(stream.program);
		close(stream.file);
		return code;
	}
	close(stream.file);
	if (!program_wait(stream.program, BACKUP_STALL_MS))
		program_stop(stream.program, ERR_TIMEOUT, "made no progress for 300 s");
	int ended = program_finish(stream.program, &attempt->temporary, &backup->error);
	attempt->temporary = attempt->temporary && (feeds || stream.size == 0);
	return ended != 0 ? ended : code;
}

static int run_once(struct backup *backup, void *context)
{
	struct attempt *attempt = context;
	const struct restic_call *call = attempt->call;
	struct buffer output = BUFFER_EMPTY;
	struct program *program;
	size_t count = 0;
	int exit_code = 0;
	while (call->words[count++] != NULL)
		continue;
	const char **argv = arena_alloc(&backup->arena, (count + 1) * sizeof *argv);
	argv[0] = "restic";
	memcpy(argv + 1, call->words, count * sizeof *argv);
	struct program_call how = {.argv = argv,
	                           .directory = call->directory,
	                           .package = "restic",
	                           .in_foreground = true, /* ssh may ask for a password */
	                           .input_file = call->input_file,
	                           .output = call->ret_output != NULL ? &output : NULL,
	                           .output_max = SIZE_MAX,
	                           .time_limit = call->is_quick ? QUICK_MS : 0,
	                           .silence_limit = call->input_file != 0 ? BACKUP_STALL_MS : 0,
	                           .rules = call->deletes ? rules : rules + 3,
	                           .message = show_message,
	                           .progress = call->input_file != 0 ? input_read : NULL,
	                           .check = check_removal,
	                           .context = attempt,
	                           .ret_exit_code = &exit_code};
	int code;
	if (call->input_file != 0)
		lseek(call->input_file, 0, SEEK_SET);
	if (call->feed != NULL || call->drain != NULL)
		code = run_with_stream(backup, how, attempt);
	else if ((code = program_start(&how, &program, &backup->error)) == 0)
		code = program_finish(program, &attempt->temporary, &backup->error);
	if (call->ret_output != NULL)
		*call->ret_output = arena_string(&backup->arena, slice_of(buffer_string(&output)));
	buffer_finish(&output);
	attempt->temporary = attempt->temporary && exit_code < EXIT_KILLED; /* otherwise it has tried for long itself */
	return code == ERR_IO && exit_code == 1 ? ERR_CORRUPT : code;
}

/* restic removes only the locks whose process has ended on this machine, or that nobody has renewed for 30 minutes. */
static void remove_stale_locks(struct backup *backup)
{
	struct error cause = backup->error;
	run_once(backup, &(struct attempt){.call = &(struct restic_call){.words = WORDS("unlock"), .is_quick = true}});
	backup->error = cause;
}

int backup_try_restic(struct backup *backup, struct restic_call call)
{
	unsigned retries = 0;
	for (msec lock_delay = 0;;) {
		struct attempt attempt = {.call = &call};
		int code = backup_in_background(backup, run_once, &attempt);
		if (attempt.stream_failed)
			return code;
		if (code == ERR_CONFLICT && !call.is_urgent && monotonic_ms() + lock_delay < backup->lock_deadline) {
			fprintf(stderr, "waiting for the lock of the repository\n");
			backup_sleep(lock_delay);
			lock_delay = msec_earlier(2 * lock_delay + RETRY_DELAY_MS, LOCK_DELAY_MAX_MS);
			remove_stale_locks(backup);
		} else if (code != 0 && attempt.temporary && retries < RETRIES) {
			fprintf(stderr, "%s; trying again\n", backup->error.text);
			backup_sleep(RETRY_DELAY_MS << retries++);
		} else if (code == ERR_UNSUPPORTED && call.deletes) {
			remove_stale_locks(backup); /* restic may have been ended while it had the exclusive one */
			return error_set(&backup->error, code, REFUSES_TO_DELETE);
		} else {
			return code;
		}
	}
}

int backup_restic(struct backup *backup, struct restic_call call)
{
	return backup_try_restic(backup, call) == 0 ? EXIT_SUCCESS
	                                            : backup_fail("cannot %s: %s", call.purpose, backup->error.text);
}
