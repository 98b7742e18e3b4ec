/* Runs restic, tar and other commands of clusterctl as children, alone or in a pipeline. */
#include "backup.h"

#include "executor/files/file_io.h"
#include "process/program.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#define BLOCK_SIZE 65536
#define DESCRIPTORS_MAX 256 /* more than clusterctl ever has open */
#define TAR_MAGIC_OFFSET 257
#define TAR_END_MARK_SIZE 1024 /* zeros that end an archive */
#define MESSAGES_EVERY_MS 200
#define COMMAND_NAME "the process"

struct child_process {
	struct program *program; /* NULL: it has not started, and `error` says why */
	struct error error;
	const char *purpose;
	int stall_seconds;
};

static int count_words(const char *const *words)
{
	int count = 0;
	while (words != NULL && words[count] != NULL)
		count++;
	return count;
}

int backup_command(struct backup *backup, struct backup_call call)
{
	const char *flags[FLAGS_MAX] = {NULL};
	size_t index = 0;
	while (index < command_count() && strcmp(command_at(index)->words, call.command) != 0)
		index++;
	assert(index < command_count());
	const struct command_line *command = command_at(index);
	for (int i = 0; i < count_words(call.options); i += 2)
		flags[flag_index(command->flags, call.options[i])] = call.options[i + 1];
	return command->run(backup->context, &(struct arguments){.command = command,
	                                                         .flags = flags,
	                                                         .values = call.words,
	                                                         .value_count = count_words(call.words),
	                                                         .rest = call.rest,
	                                                         .rest_count = count_words(call.rest)});
}

static void leave_parent(struct backup *backup)
{
	for (int i = 3; i < DESCRIPTORS_MAX; i++)
		close(i);
	backup->context->client = NULL;
	backup->context->form = OUTPUT_JSON;
}

pid_t backup_fork(struct backup *backup, int input, int output, int errors)
{
	const int wanted[] = {input, output, errors};
	pid_t parent = getpid();
	fflush(NULL);
	pid_t pid = fork();
	if (pid != 0)
		return pid;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
		_exit(EXIT_FAILED);
	int null = open("/dev/null", O_RDWR);
	for (int i = 0; i < 3; i++) {
		if (dup2(wanted[i] >= 0 ? wanted[i] : null, i) < 0)
			_exit(EXIT_FAILED);
	}
	leave_parent(backup);
	return 0;
}

struct forked_command {
	struct backup *backup;
	struct backup_call call;
};

static int run_in_child(void *context)
{
	const struct forked_command *forked = context;
	leave_parent(forked->backup);
	int code = backup_command(forked->backup, forked->call);
	client_close(forked->backup->context->client);
	return fflush(stdout) == 0 ? code : EXIT_FAILED;
}

/* `ends` says where its input and its output are. */
static struct child_process start(struct backup *backup, struct backup_call call, struct program_call ends)
{
	static const char *const command_name[] = {COMMAND_NAME, NULL};
	struct child_process child = {.purpose = call.purpose, .stall_seconds = call.stall_seconds};
	struct forked_command forked = {backup, call};
	ends.argv = call.command != NULL ? command_name : call.words;
	ends.function = call.command != NULL ? run_in_child : NULL;
	ends.message = call.command != NULL ? NULL : call.message != NULL ? call.message : program_print_message;
	ends.context = call.command != NULL ? &forked : NULL;
	ends.directory = call.directory;
	ends.in_foreground = true; /* ssh may ask for a password */
	ends.output_max = SIZE_MAX;
	unsetenv("TAR_OPTIONS");
	program_start(&ends, &child.program, &child.error);
	return child;
}

/* restic repeats a refused upload for many minutes, during which a service may be stopped. */
static void give_up(struct backup *backup, struct child_process child)
{
	program_stop(child.program, ERR_TIMEOUT,
	             backup_format(backup, "made no progress for %d s, so the repository may be full or unreachable",
	                           child.stall_seconds));
}

static int finish(struct backup *backup, struct child_process child, struct error *error)
{
	if (child.program == NULL)
		return error_set(error, child.error.code, "%s", child.error.text);
	if (child.stall_seconds > 0 && !program_wait(child.program, (msec)child.stall_seconds * 1000))
		give_up(backup, child);
	return program_finish(child.program, NULL, error);
}

static const char *without(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : text;
}

static int await(struct backup *backup, struct child_process child)
{
	struct error error;
	if (finish(backup, child, &error) == 0)
		return EXIT_DONE;
	return backup_fail("cannot %s: %s", child.purpose,
	                   without(without(error.text, COMMAND_NAME ": "), "clusterctl: "));
}

static void discard(struct child_process child)
{
	program_destroy(child.program);
}

static const char *take_output(struct backup *backup, struct buffer *output)
{
	const char *kept = arena_string(&backup->arena, slice_of(buffer_string(output)));
	buffer_finish(output);
	return kept;
}

int backup_call(struct backup *backup, struct backup_call call, const char **ret_output)
{
	struct buffer output = BUFFER_EMPTY;
	int code = await(backup,
	                 start(backup, call, (struct program_call){.output = ret_output != NULL ? &output : NULL}));
	if (ret_output != NULL)
		*ret_output = take_output(backup, &output);
	return code;
}

int backup_try(struct backup *backup, struct backup_call call, struct error *error)
{
	return finish(backup, start(backup, call, (struct program_call){0}), error);
}

/* Returns false if the descriptor has not become ready in time. 0 seconds are no limit. */
static bool await_descriptor(struct backup *backup, int file, short events, int seconds)
{
	for (msec waited = 0; seconds == 0 || waited < (msec)seconds * 1000; waited += MESSAGES_EVERY_MS) {
		if (poll(&(struct pollfd){.fd = file, .events = events}, 1, MESSAGES_EVERY_MS) != 0)
			return true;
		if (backup->reader != NULL)
			program_wait(backup->reader, 0);
	}
	return false;
}

enum feed_result { FEED_DONE, FEED_WRITER_FAILED, FEED_READER_GONE, FEED_READER_STALLED };

/* `reader` does not block. */
static enum feed_result write_block(struct backup *backup, int reader, struct slice block, int stall_seconds)
{
	while (block.size > 0) {
		ssize_t size = write(reader, block.data, block.size);
		if (size >= 0)
			block = (struct slice){block.data + size, block.size - (size_t)size};
		else if (errno != EAGAIN && errno != EINTR)
			return FEED_READER_GONE;
		else if (!await_descriptor(backup, reader, POLLOUT, stall_seconds))
			return FEED_READER_STALLED;
	}
	return FEED_DONE;
}

/* Applies the rules of `volume import` to an archive as it passes, so that none is saved that could not be restored. */
struct archive_check {
	struct child_process tar; /* lists the archive */
	int input;                /* of tar; -1: it takes no more */
	size_t zeros;             /* at the end of what has passed */
	FILE *listing;
};

static struct archive_check begin_check(struct backup *backup, const char *purpose)
{
	int ends[2] = {-1, -1};
	struct backup_call call = {.words = BACKUP_LIST_ARCHIVE, .purpose = purpose};
	struct archive_check check = {.tar = {.purpose = purpose}, .input = -1};
	check.listing = fopen(backup_format(backup, "%s/listing", backup->stage), "w+e");
	if (check.listing == NULL || pipe2(ends, O_CLOEXEC) != 0) {
		error_set(&check.tar.error, ERR_IO, "it cannot be checked: %s", strerror(errno));
		return check;
	}
	check.tar = start(backup, call,
	                  (struct program_call){.input_file = ends[0], .output_file = fileno(check.listing)});
	check.input = ends[1];
	close(ends[0]);
	return check;
}

static void check_block(struct archive_check *check, struct slice block)
{
	size_t end = block.size;
	while (end > 0 && block.data[end - 1] == '\0')
		end--;
	check->zeros = (end == 0 ? check->zeros : 0) + block.size - end;
	if (check->input >= 0 && file_write_all(check->input, block) != 0) {
		close(check->input);
		check->input = -1;
	}
}

/* `result` is that of the feed so far. tar accepts an archive that ends between two files, hence the end mark. */
static enum feed_result end_check(struct backup *backup, struct archive_check check, enum feed_result result)
{
	if (check.input >= 0)
		close(check.input);
	if (result != FEED_DONE) {
		discard(check.tar);
		return result;
	}
	if (await(backup, check.tar) != EXIT_DONE)
		return FEED_WRITER_FAILED;
	if (check.zeros >= TAR_END_MARK_SIZE)
		return FEED_DONE;
	backup_fail("cannot %s: it does not end with the mark of a tar archive", check.tar.purpose);
	return FEED_WRITER_FAILED;
}

/* Fills the block unless the output ends. Returns its size, or -1 with errno, which is ETIMEDOUT after a silence. */
static ssize_t read_block(struct backup *backup, int writer, char *block, int silence_seconds)
{
	ssize_t filled = 0;
	while (filled < BLOCK_SIZE) {
		bool ready = await_descriptor(backup, writer, POLLIN, silence_seconds);
		if (!ready)
			errno = ETIMEDOUT;
		ssize_t size = ready ? read(writer, block + filled, (size_t)(BLOCK_SIZE - filled)) : -1;
		if (size == 0)
			break;
		if (size < 0 && errno != EINTR)
			return -1;
		filled += size > 0 ? size : 0;
	}
	return filled;
}

/* `check` is NULL unless the call's output is an archive. */
static enum feed_result copy_output(struct backup *backup, struct backup_call call, int reader, int stall_seconds,
                                    struct archive_check *check)
{
	static char block[BLOCK_SIZE];
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0) {
		backup_fail("cannot %s: %s", call.purpose, strerror(errno));
		return FEED_WRITER_FAILED;
	}
	struct child_process writer = start(backup, call, (struct program_call){.output_file = ends[1]});
	close(ends[1]);
	ssize_t size = read_block(backup, ends[0], block, call.silence_seconds);
	bool fits = !call.is_archive ||
	            (size > TAR_MAGIC_OFFSET + 5 && memcmp(block + TAR_MAGIC_OFFSET, "ustar", 5) == 0);
	bool ended = size < BLOCK_SIZE;
	enum feed_result result = FEED_DONE;
	while (fits && size > 0 &&
	       (result = write_block(backup, reader, (struct slice){block, (size_t)size}, stall_seconds)) ==
	               FEED_DONE) {
		if (check != NULL)
			check_block(check, (struct slice){block, (size_t)size});
		size = read_block(backup, ends[0], block, call.silence_seconds);
	}
	bool silent = size < 0 && errno == ETIMEDOUT;
	close(ends[0]);
	if (silent) {
		discard(writer);
		backup_fail("cannot %s: it has printed nothing for %d s, a quarter of the backup's --time-limit",
		            call.purpose, call.silence_seconds);
		return FEED_WRITER_FAILED;
	}
	if (fits ? size != 0 : !ended)
		discard(writer);
	else if (await(backup, writer) != EXIT_DONE)
		return FEED_WRITER_FAILED;
	if (fits && size >= 0)
		return result;
	backup_fail("cannot %s: %s", call.purpose,
	            fits ? "its output cannot be read"
	                 : "the command's output is not an uncompressed tar archive; for any other output, add `file`");
	return FEED_WRITER_FAILED;
}

static enum feed_result feed(struct backup *backup, struct backup_call call, int reader, int stall_seconds)
{
	if (!call.is_archive)
		return copy_output(backup, call, reader, stall_seconds, NULL);
	struct archive_check check = begin_check(
		backup, backup_format(backup, "%s: the command's archive is incomplete or damaged", call.purpose));
	enum feed_result result = copy_output(backup, call, reader, stall_seconds, &check);
	result = end_check(backup, check, result);
	if (result == FEED_DONE && backup_check_listing(backup, check.listing, &call) != EXIT_DONE)
		result = FEED_WRITER_FAILED;
	if (check.listing != NULL)
		fclose(check.listing);
	return result;
}

int backup_call_into(struct backup *backup, struct backup_call call, int output)
{
	enum feed_result result = feed(backup, call, output, 0);
	if (result == FEED_READER_GONE)
		return backup_fail("cannot %s: its output cannot be written to %s, which may be full", call.purpose,
		                   backup->stage);
	return result == FEED_DONE ? EXIT_DONE : EXIT_FAILED;
}

int backup_pipe(struct backup *backup, const struct backup_call *writers, size_t count, struct backup_call reader,
                const char **ret_output)
{
	enum feed_result result = FEED_DONE;
	int ends[2];
	if (pipe2(ends, O_CLOEXEC) != 0)
		return backup_fail("cannot %s: %s", reader.purpose, strerror(errno));
	signal(SIGPIPE, SIG_IGN);
	struct buffer output = BUFFER_EMPTY;
	struct child_process child = start(backup, reader,
	                                   (struct program_call){.input_file = ends[0], .output = &output});
	close(ends[0]);
	fcntl(ends[1], F_SETFL, O_NONBLOCK);
	backup->reader = child.program;
	for (size_t i = 0; i < count && result == FEED_DONE; i++)
		result = feed(backup, writers[i], ends[1], reader.stall_seconds);
	backup->reader = NULL;
	if (result == FEED_WRITER_FAILED)
		discard(child);
	else if (result == FEED_READER_STALLED)
		give_up(backup, child);
	close(ends[1]);
	int code = result != FEED_WRITER_FAILED ? await(backup, child) : EXIT_FAILED;
	if (code == EXIT_DONE && result != FEED_DONE)
		code = backup_fail("cannot %s: the process did not read all of its input", reader.purpose);
	*ret_output = take_output(backup, &output);
	return code;
}
