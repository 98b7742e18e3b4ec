/* Reads one volume, from its node's files or from a command in its task. Whatever the method, the result is a tar archive
 * that `volume import` accepts, so a restore needs no running task and has only one case. */
#include "backup/backup.h"

#include "base/terminal.h"
#include "executor/files/tar_reader.h"
#include "os/clock.h"
#include "records/volume_stamp.h"

#include <errno.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOOK_MS 5 /* between two questions to a silent command; longer and longer, up to */
#define LOOK_MAX_MS 200
#define SIGN_MS 2000 /* a node ends a command for which nobody asks */
#define MESSAGES_KEPT 4096
#define CAUSE_SIZE 300

static int export_files(struct backup *backup, const struct backup_volume *volume, struct backup_stream *stream)
{
	Clusterd__Wire__ContinueVolume body = CLUSTERD__WIRE__CONTINUE_VOLUME__INIT;
	struct slice begun;
	int code = backup_ask_volume(backup, volume, VOLUME_ACTION(EXPORT), "", &begun);
	if (code != 0)
		return code;
	body.node = volume->node_id;
	body.transfer = strtoull(backup_member(backup, begun, "transfer"), NULL, 10);
	do {
		code = backup_ask_patiently(backup, BACKUP_REQUEST(CONTINUE_VOLUME, continue_volume, &body), SLICE(""));
		code = code != 0 ? code : backup_write(backup, stream, backup->payload);
		body.offset += backup->payload.size;
	} while (code == 0 && backup->payload.size > 0);
	if (stream->broken) { /* A wrong offset ends the export, which would keep the task away for a minute. */
		struct error cause = backup->error;
		body.offset = UINT64_MAX;
		backup_ask(backup, BACKUP_REQUEST(CONTINUE_VOLUME, continue_volume, &body), SLICE(""));
		backup->error = cause;
	}
	return code;
}

/* ---- Commands ---- */

struct command_run {
	struct backup *backup;
	Clusterd__Wire__ContinueExec next;
	struct backup_stream *stream;
	msec asked;
	msec printed;
	bool taken; /* the last reply has been used */
	bool ended;
	struct buffer out;      /* a copy of its output, since show_interest replaces the reply */
	struct buffer messages; /* the end of its standard error */
};

static int ask_again(struct command_run *run)
{
	run->asked = monotonic_ms();
	return backup_ask(run->backup, BACKUP_REQUEST(CONTINUE_EXEC, continue_exec, &run->next), SLICE(""));
}

/* The node sends the same answer again later. */
static void show_interest(void *context)
{
	struct command_run *run = context;
	if (monotonic_ms() - run->asked >= SIGN_MS)
		ask_again(run);
}

static int begin_command(struct command_run *run, const struct backup_volume *volume)
{
	struct backup *backup = run->backup;
	Clusterd__Wire__BeginExec body = CLUSTERD__WIRE__BEGIN_EXEC__INIT;
	struct slice exec = SLICE("[]");
	json_member(volume->plan.command, SLICE("exec"), &exec);
	body.argv = arena_alloc(&backup->arena, json_count(exec) * sizeof *body.argv);
	JSON_EACH (word, exec)
		body.argv[body.n_argv++] = BACKUP_FIELD(backup_text(backup, word));
	body.allocation = strtoull(volume->plan.allocation, NULL, 10);
	run->next.node = body.node = volume->node_id;
	if (getrandom(&body.exec, sizeof body.exec, 0) != sizeof body.exec)
		return error_set(&backup->error, ERR_IO, "cannot get random bytes: %s", strerror(errno));
	run->next.exec = body.exec |= 1;
	run->next.input_ended = true;
	run->asked = monotonic_ms();
	return backup_ask(backup, BACKUP_REQUEST(BEGIN_EXEC, begin_exec, &body), SLICE(""));
}

/* Keeps them as one line that is safe to print. */
static void keep_messages(struct command_run *run, struct slice text)
{
	while (text.size > 0) {
		struct slice part = terminal_next(&text);
		for (size_t i = 0; i < part.size; i++)
			buffer_append_char(&run->messages, part.data[i] == '\n' ? ' ' : part.data[i]);
	}
	if (run->messages.size > 2 * MESSAGES_KEPT) {
		memmove(run->messages.data, run->messages.data + run->messages.size - MESSAGES_KEPT, MESSAGES_KEPT);
		run->messages.size = MESSAGES_KEPT;
	}
}

static int judge_end(struct command_run *run, const Clusterd__Wire__Exec *exec)
{
	struct buffer cause = BUFFER_EMPTY;
	if (exec->exit_code == 0 && exec->exit_signal == 0)
		return 0;
	while (run->messages.size > 0 && run->messages.data[run->messages.size - 1] == ' ')
		run->messages.size--;
	program_shorten(buffer_string(&run->messages), CAUSE_SIZE, &cause);
	if (cause.size == 0 && exec->exit_signal > 0)
		buffer_format(&cause, "it was killed by signal %u", (unsigned)exec->exit_signal);
	else if (cause.size == 0 && exec->exit_code > 0)
		buffer_format(&cause, "it exited with code %d and no message", (int)exec->exit_code);
	error_set(&run->backup->error, ERR_IO, "%s", cause.size > 0 ? buffer_string(&cause) : exec->text);
	buffer_finish(&cause);
	return ERR_IO;
}

static int take_reply(struct command_run *run)
{
	const Clusterd__Wire__Exec *exec = run->backup->response->exec;
	struct slice all = run->backup->payload;
	buffer_append(&run->out, all.data, exec->out_size < all.size ? exec->out_size : all.size);
	keep_messages(run, (struct slice){all.data + run->out.size, all.size - run->out.size});
	run->next.out_taken = exec->out_offset + run->out.size;
	run->next.err_taken = exec->err_offset + all.size - run->out.size;
	run->taken = true;
	run->ended = exec->ended;
	return run->ended ? judge_end(run, exec) : 0;
}

/* An archive_source that also writes the output to the stream. A command that hangs must leave time for the other volumes. */
static int next_output(void *context, struct slice *ret_bytes)
{
	struct command_run *run = context;
	struct backup *backup = run->backup;
	int code = 0;
	buffer_clear(&run->out);
	for (msec delay = 0; code == 0 && run->out.size == 0 && !run->ended;) {
		backup_sleep(delay);
		code = run->taken ? ask_again(run) : 0;
		code = code != 0 ? code : take_reply(run);
		if (code == 0 && run->out.size == 0 && !run->ended &&
		    monotonic_ms() - run->printed >= backup->time_limit / 4)
			code = error_set(&backup->error, ERR_TIMEOUT,
			                 "it has printed nothing for %lld s, a quarter of the backup's --time-limit",
			                 (long long)(backup->time_limit / 4 + 999) / 1000);
		delay = backup->payload.size > 0 ? 0 : msec_earlier(2 * delay + LOOK_MS, LOOK_MAX_MS);
	}
	*ret_bytes = buffer_slice(&run->out);
	code = code != 0 ? code : backup_write(backup, run->stream, *ret_bytes);
	run->printed = monotonic_ms();
	return code;
}

struct owner {
	uint64_t uid, gid;
};

/* With `archive_of`, the output must be an archive for a volume of that owner. */
static int run_command(struct backup *backup, const struct backup_volume *volume, struct backup_stream *stream,
                       const struct owner *archive_of)
{
	struct command_run run = {.backup = backup, .next = CLUSTERD__WIRE__CONTINUE_EXEC__INIT, .stream = stream};
	int code = begin_command(&run, volume);
	if (code != 0)
		return code;
	stream->waiting = show_interest;
	stream->context = &run;
	run.printed = monotonic_ms();
	if (archive_of != NULL)
		code = archive_check(backup, next_output, &run, archive_of->uid, archive_of->gid);
	while (code == 0 && !run.ended)
		code = next_output(&run, &(struct slice){0});
	stream->waiting = NULL;
	struct error cause = backup->error;
	run.next.over = true; /* which ends it, if it still runs */
	ask_again(&run);
	backup->error = cause;
	buffer_finish(&run.out);
	buffer_finish(&run.messages);
	return code;
}

static const char zeros[2 * TAR_BLOCK];

/* The header of the file is written last, when the size is known. */
static int write_dump(struct backup *backup, const struct backup_volume *volume, struct backup_stream *stream,
                      uint64_t uid, uint64_t gid)
{
	struct buffer header = BUFFER_EMPTY;
	off_t at = (off_t)stream->size;
	int code = backup_write(backup, stream, (struct slice){zeros, TAR_BLOCK});
	code = code != 0 ? code : run_command(backup, volume, stream, NULL);
	uint64_t size = stream->size - (uint64_t)at - TAR_BLOCK;
	if (code == 0 && size == 0)
		code = error_set(&backup->error, ERR_INVALID, "it printed nothing; it must write to standard output");
	code = code != 0 ? code : backup_write(backup, stream, (struct slice){zeros, -size % TAR_BLOCK});
	/* An image's entry point may read it as another user. The volume's mode still applies. */
	backup_tar_header(&header, backup_member(backup, volume->plan.command, "file"), 0644, uid, gid, size);
	if (code == 0 && pwrite(stream->file, header.data, TAR_BLOCK, at) != TAR_BLOCK)
		code = error_set(&backup->error, ERR_IO, "cannot write to %s: %s", backup->stage, strerror(errno));
	buffer_finish(&header);
	return code;
}

/* The archive begins with a directory that has the volume's owner and mode. */
static int write_without_files(struct backup *backup, const struct backup_volume *volume, struct backup_stream *stream)
{
	struct buffer header = BUFFER_EMPTY;
	struct slice facts;
	int code = backup_ask_volume(backup, volume, VOLUME_ACTION(MEASURE), "", &facts);
	if (code != 0)
		return code;
	const char *doubt = backup_member(backup, facts, "doubt");
	if (doubt[0] != '\0' && volume->plan.method != BACKUP_SKIP)
		return error_set(&backup->error, ERR_CONFLICT, "the directory on its node %s; " VOLUME_DOUBT_REMEDY,
		                 doubt);
	unsigned mode = (unsigned)strtoul(backup_member(backup, facts, "mode"), NULL, 10) | S_IRWXU;
	uint64_t uid = strtoull(backup_member(backup, facts, "uid"), NULL, 10);
	uint64_t gid = strtoull(backup_member(backup, facts, "gid"), NULL, 10);
	backup_tar_header(&header, "", mode, uid, gid, 0);
	code = backup_write(backup, stream, buffer_slice(&header));
	buffer_finish(&header);
	if (code == 0 && *backup_member(backup, volume->plan.command, "file") != '\0')
		code = write_dump(backup, volume, stream, uid, gid);
	else if (code == 0 && volume->plan.method == BACKUP_COMMAND)
		return run_command(backup, volume, stream, &(struct owner){uid, gid});
	return code != 0 ? code : backup_write(backup, stream, (struct slice){zeros, sizeof zeros}); /* the end mark */
}

int backup_copy_volume(struct backup *backup, const struct backup_volume *volume, struct backup_stream *stream)
{
	enum backup_method method = volume->plan.method;
	int code = method == BACKUP_COMMAND || method == BACKUP_SKIP ? write_without_files(backup, volume, stream)
	                                                             : export_files(backup, volume, stream);
	if (code != 0)
		error_prefix(&backup->error, "cannot %s %s",
		             method == BACKUP_COMMAND ? "run the backup command of" : "read", volume->label);
	return code;
}
